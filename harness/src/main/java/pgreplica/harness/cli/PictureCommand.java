package pgreplica.harness.cli;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.concurrent.Callable;
import pgreplica.harness.Await;
import pgreplica.harness.Cluster;
import pgreplica.harness.HealthPorts;
import pgreplica.harness.run.Browser;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** The page of a real cluster that has had a crash and a failover on request, for the manual. */
@Command(name = "picture", mixinStandardHelpOptions = true,
        description = "Take the manual's picture of the health port's page.")
public final class PictureCommand implements Callable<Integer> {
    private static final Duration LIMIT = Duration.ofSeconds(90);

    @Parameters(paramLabel = "FILE", description = "a PNG file, which is replaced")
    private Path file;

    @Override
    public Integer call() throws IOException {
        try (var cluster = Cluster.of(3).create()) {
            var pages = HealthPorts.give(cluster);
            cluster.startAll();
            cluster.awaitWhole().prepareLedger();
            for (var node : cluster.nodes()) {
                node.sql("alter system set pg_replica.zone = 'eu-1" + "abc".charAt(node.spec().number() - 1) + "'");
                node.sql("select pg_reload_conf()");
            }
            var first = cluster.awaitPrimary();
            first.kill();
            var second = cluster.awaitPrimaryOtherThan(first);
            first.start();
            cluster.awaitWhole();
            second.sql("select pg_replica.failover()");
            var third = cluster.awaitPrimaryOtherThan(second);
            cluster.awaitWhole();
            try (var browser = Browser.start()) {
                browser.resize(960, 700);
                browser.open(pages.get(third.spec().number() - 1));
                Await.condition("the page shows both standbys", LIMIT,
                        () -> browser.text("#members").split("streaming", -1).length == 3
                                && browser.text("#members").split("zone", -1).length == 4
                                && browser.text("#outlook").contains(" or ")
                                && browser.text("#headline").equals(third + " is the primary"),
                        () -> browser.text("main"));
                Files.write(file, browser.picture());
            }
        }
        System.out.println(file + ": " + Files.size(file) / 1000 + " kB");
        return 0;
    }
}
