package pgreplica.clustertests.clients;

import static org.assertj.core.api.Assertions.assertThat;
import static pgreplica.clustertests.support.Guarantee.P11;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.regex.Pattern;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

import pgreplica.clustertests.support.Guards;

/** This test reads every page. It has a class of its own, so that a change of a page repeats no other with it. */
@Tag("cluster")
class PrintedStringsTest {
    private static final Path DOCS = Path.of(System.getProperty("user.dir")).resolveSibling("docs");

    @Test
    @Guards(P11)
    void everyPrintedStringHasTheTimeouts() throws IOException {
        var lines = new ArrayList<>(Files.readAllLines(DOCS.resolveSibling("README.md")));
        try (var pages = Files.newDirectoryStream(DOCS, "*.md")) {
            for (var page : pages) lines.addAll(Files.readAllLines(page));
        }
        var parameters = ConnectionStringTest.parameters();
        assertThat(lines)
                .filteredOn(Pattern.compile("(?<!jdbc:)postgres(ql)?://(?!app@(proxy|10.0.0.100))").asPredicate())
                .hasSizeGreaterThan(6).allSatisfy(line -> assertThat(line).contains(parameters));
        assertThat(lines).filteredOn(Pattern.compile("host=.*target_session_attrs").asPredicate()).isNotEmpty()
                .allSatisfy(line -> assertThat(line).contains("tcp_user_timeout", "keepalives_idle"));
    }
}
