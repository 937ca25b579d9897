package pgreplica.harness.bench;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.Test;

import pgreplica.harness.HarnessException;

class SamplesTest {
    private static final String REPORT = """
            54.93%  [kernel.kallsyms]
                33.75%  postgres         \s
                 0.38%  pg_replica.so    \s
            """;

    @Test
    void theShareOfAFileIsFound() {
        assertThat(Samples.percentIn("pg_replica.so", REPORT)).isEqualTo(0.38);
        assertThat(Samples.percentIn("libm.so.6", REPORT)).isZero();
    }

    @Test
    void nothingSeenIsNoShareOfZero() {
        assertThatThrownBy(() -> Samples.percentIn("pg_replica.so", "")).isInstanceOf(HarnessException.class);
    }
}
