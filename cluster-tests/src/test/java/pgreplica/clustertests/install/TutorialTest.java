package pgreplica.clustertests.install;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;
import static pgreplica.clustertests.support.Guarantee.P3;
import static pgreplica.harness.Await.LIMIT;

import java.io.IOException;
import java.util.List;
import java.util.regex.Pattern;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;
import pgreplica.clustertests.support.Machine;
import pgreplica.clustertests.support.OnMachines;
import pgreplica.clustertests.support.PrintedOutput;
import pgreplica.clustertests.support.Readme;
import pgreplica.clustertests.support.Recipe;
import pgreplica.harness.Await;

/** docs/tutorial.md, step by step, on one machine. A package of this build stands in for that of ./dev deb. */
@Tag("cluster")
class TutorialTest extends OnMachines {
    private static final String PAGE = "tutorial.md";
    private Machine machine;

    @Test
    @Guards({P3, P11})
    @Tag("turn")
    void anApplicationSurvivesAFailover() throws IOException {
        assumeThisIsADebianWithItsServer();
        startMachines();
        offerPackage();
        machine = machines.getFirst();
        var install = Recipe.blocksIn(PAGE, "1. Install pg_replica").getFirst();
        assertThat(install).hasSize(2).startsWith("./dev deb");
        machine.run("root", "/shared", "ln -s . build");
        installPackage(machine, install.getLast());

        createCluster();
        awaitOutput("3. See that commits wait for a standby");
        var application = step("4. Start an application");
        asPostgres(machine, application.get(0));
        var pid = asPostgres(machine, "cat >/tmp/application <<'END'\n" + application.get(1)
                + "\nEND\nsetsid bash /tmp/application >/tmp/printed 2>&1 </dev/null & echo $!");
        awaitOrderOn("5441");

        var crash = step("5. Crash the primary");
        asPostgres(machine, crash.get(0));
        awaitOrderOn("544[23]");
        awaitOutput("5. Crash the primary");

        var back = step("6. Bring the former primary back");
        asPostgres(machine, back.get(0));
        awaitOutput("6. Bring the former primary back");
        assertOutput("7. Do a switchover");
        awaitOrderOn("5441");

        asPostgres(machine, "kill -TERM -" + pid);
        long last = Long.parseLong(lastOrder().split(" ")[1]);
        assertThat(asPostgres(machine, step("8. Check that nothing was lost").getFirst()))
                .isIn(last + "|" + last, (last + 1) + "|" + (last + 1));
        asPostgres(machine, step("9. Clean up").getFirst());
        assertThat(asPostgres(machine, "ls /var/lib/postgresql/15/")).isEqualTo("main");
        assertThat(asPostgres(machine, "psql -XAtc 'show shared_preload_libraries'")).as("the other server").isEmpty();
    }

    private void createCluster() throws IOException {
        var blocks = step("2. Create the cluster");
        assertThat(blocks).hasSize(5);
        asPostgres(machine, blocks.get(0));
        var answer = asPostgres(machine, blocks.get(1));
        assertThat(answer).as("without systemd").endsWith("pg_ctlcluster " + version + " n1 restart");
        var secret = Readme.secretIn(answer);
        assertThat(secret).startsWith(version + "-");
        // The reader's shell keeps its variable.
        var variable = blocks.get(1).lines().filter(line -> line.startsWith("nodes=")).findFirst().orElseThrow();
        asPostgres(machine, variable + "\n" + blocks.get(2));
        asPostgres(machine, blocks.get(3));
        awaitOutput("2. Create the cluster");
    }

    /** Each block of the step as a script that ends at its first failure. */
    private List<String> step(String heading) throws IOException {
        return Recipe.blocksIn(PAGE, Pattern.quote(heading)).stream()
                .map(lines -> "set -e\n" + String.join("\n", lines).replace(" 15 ", " " + version + " ")).toList();
    }

    /** Runs the step's last command once. */
    private void assertOutput(String heading) throws IOException {
        var printed = PrintedOutput.in(PAGE, Pattern.quote(heading)).getFirst();
        assertThat(asPostgres(machine, step(heading).getLast())).matches(printed::matches, printed.text());
    }

    /** Repeats the step's last command until it gives the printed output. */
    private void awaitOutput(String heading) throws IOException {
        var printed = PrintedOutput.in(PAGE, Pattern.quote(heading)).getFirst();
        var command = step(heading).getLast();
        Await.condition(command + " says\n" + printed.text(), LIMIT,
                () -> printed.matches(machine.attempt("postgres", "/", command).output()),
                () -> machine.attempt("postgres", "/", command).output() + logs());
    }

    private void awaitOrderOn(String port) {
        Await.condition("an order on port " + port, LIMIT, () -> lastOrder().matches("order \\d+ .* port " + port),
                () -> asPostgres(machine, "tail /tmp/printed") + "\n" + logs());
    }

    private String lastOrder() {
        return asPostgres(machine, "grep ^order /tmp/printed | tail -n 1");
    }
}
