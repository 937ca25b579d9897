package pgreplica.warm;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** The budget by the kernel's files, on a host with much free memory. Amounts are bytes. */
class RoomTest {
    private final Machine machine = new Machine();

    private void group(String path, String most, int used, int inactive, int active) {
        var files = "/sys/fs/cgroup" + path + "/memory.";
        machine.texts.put(files + "max", most + "\n");
        machine.texts.put(files + "high", "max\n");
        machine.texts.put(files + "current", used + "\n");
        machine.texts.put(files + "stat", "anon 5\ninactive_file " + inactive + "\nactive_file " + active + "\n");
    }

    private long budget(long held) {
        return new Room(machine, held).budgetBytes;
    }

    @Test
    void theHostSparesThreeQuartersOfWhatIsUnusedOrHeld() {
        machine.memory(100, 300, 1000);
        assertThat(budget(0)).isEqualTo(300L * Machine.PAGE);
        assertThat(budget(400L * Machine.PAGE)).isEqualTo(600L * Machine.PAGE);
        assertThat(budget(9000L * Machine.PAGE)).isEqualTo(1050L * Machine.PAGE);
        assertThat(new Room(machine, 400L * Machine.PAGE).spareBytes).isEqualTo(300L * Machine.PAGE);
    }

    @Test
    void theTightestCgroupAboveTheServerCounts() {
        machine.texts.put("/proc/self/cgroup", "0::/system.slice/postgresql.service\n");
        group("/system.slice/postgresql.service", "max", 100, 0, 0);
        group("/system.slice", "5000", 2000, 1000, 700);
        assertThat(budget(0)).isEqualTo(3000);
        assertThat(budget(400)).isEqualTo(3300);
        machine.texts.put("/sys/fs/cgroup/system.slice/postgresql.service/memory.high", "500\n");
        assertThat(budget(0)).isEqualTo(300);
    }

    @Test
    void aContainerWithVersion1SeesItsCgroupAtTheRoot() {
        machine.texts.put("/proc/self/cgroup", "5:cpu:/docker/a\n4:memory:/docker/a\n0::/docker/a\n");
        machine.texts.put("/sys/fs/cgroup/memory/memory.usage_in_bytes", "2000\n");
        machine.texts.put("/sys/fs/cgroup/memory/memory.stat", "inactive_file 1\ntotal_inactive_file 1000\n");
        machine.texts.put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "5000\n");
        assertThat(budget(0)).isEqualTo(3000);
        machine.texts.put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
        assertThat(budget(0)).isGreaterThan(1L << 40);
    }

    @Test
    void aPodWithoutALimitStaysWithinItsRequest() {
        machine.texts.put("/proc/self/cgroup", "0::/pod/server\n");
        group("/pod/server", "max", 2000, 1000, 0);
        group("/pod", "max", 9000, 0, 0);
        machine.texts.put("KUBERNETES_SERVICE_HOST", "10.0.0.1");
        assertThat(budget(0)).as("the request is not known").isZero();
        machine.texts.put("PGREPLICA_MEMORY_REQUEST", "5000");
        assertThat(budget(0)).isEqualTo(3000);
        group("/pod/server", "9000", 2000, 1000, 0);
        assertThat(budget(0)).isEqualTo(6000);
    }

    @Test
    void withoutTheKernelsWordNothingIsSpare() {
        machine.texts.clear();
        assertThat(budget(1000)).isZero();
    }
}
