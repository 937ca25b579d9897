package pgreplica.node;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import pgreplica.base.NodeId;
import pgreplica.base.Secrets;
import pgreplica.node.message.Action;
import pgreplica.node.message.Event;
import pgreplica.node.message.PeerMessage;
import pgreplica.node.message.ServerStart;
import pgreplica.node.server.OwnServer;

/** The Raft port is not encrypted, so no message to another node quotes what may be a password. */
class SentSecretsTest {
    @Test
    void noKindOfMessageQuotesAValue() {
        for (var text : List.of("invalid sslmode value: \"prefer&sslpassword=Phrase\"",
                "missing \"=\" after \"/Phrase\" in connection info string", "invalid value: \"a\"Phrase\",Phrase\"",
                "syntax error in file \"/conf\" line 3, near token \"'a Phrase'\"", "cut short: \"a Phrase",
                "root certificate file \"/ca,sslpassword=Phrase\" does not exist", "host name \"me:Phrase@db\"",
                "pg_replica.clone_command failed: key Phrase is wrong", "fehlendes ??=?? nach ??Phrase??")) {
            var cluster = SmallCluster.founded(3);
            cluster.give("n2", new Event.ServerWaits(new ServerStart(1, List.of(), "start: " + text), true));
            cluster.inside("n2", turn -> {
                turn.send(new NodeId("n1"), new PeerMessage.RequestReply(1, false, "reply: " + text));
                OwnServer.hold(turn, "held: " + text);
            });
            cluster.give("n2", new Event.PeerConnected(new NodeId("n1")));
            cluster.give("n3", new Event.WorkProgress(Event.Work.CLONE, text, 0, 0));
            cluster.run(1000);
            assertThat(cluster.done.stream().filter(it -> it.action() instanceof Action.Send).toList().toString())
                    .contains("start: ", "reply: ", "held: ", "clone: ").doesNotContain("Phrase");
        }
    }

    @Test
    void namesAndPathsStay() {
        for (var text : List.of("could not access file \"x\": No such file", "could not rename \"/data/a b\": Busy",
                "connection to server at \"db1\", port 5432 failed: authentication failed for user \"replicator\"",
                "its list is n1=db1:5432/7432. Is the server running?"))
            assertThat(Secrets.removedFrom(text)).isEqualTo(text);
    }
}
