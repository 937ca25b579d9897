package pgreplica.clustertests.support;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

import pgreplica.harness.Node;
import pgreplica.harness.run.Account;
import pgreplica.harness.run.Exec;

/** A file system of its own for a part of a node's data. */
public record SmallDisk(Node node, Path mount) implements AutoCloseable {
    public static SmallDisk underWal(Node node) throws IOException {
        var disk = mounted(node, "wal", 192);
        var wal = node.files().data().resolve("pg_wal");
        disk.take(wal);
        Exec.run(List.of("sh", "-c", "rmdir " + wal + " && ln -s " + disk.mount + " " + wal));
        return disk;
    }

    public static SmallDisk underData(Node node, int megabytes) throws IOException {
        return mountedAt(node.files().data(), node, megabytes);
    }

    public static SmallDisk underState(Node node, int megabytes) throws IOException {
        return mountedAt(node.files().state(), node, megabytes);
    }

    /** Without a symbolic link: pg_wal is the top of the file system. */
    public static SmallDisk atWal(Node node, int megabytes) throws IOException {
        return mountedAt(node.files().data().resolve("pg_wal"), node, megabytes);
    }

    private static SmallDisk mountedAt(Path directory, Node node, int megabytes) throws IOException {
        var disk = mounted(node, "disk", megabytes);
        disk.take(directory);
        Exec.run(List.of("mount", "--bind", disk.mount.toString(), directory.toString()));
        return disk;
    }

    private static SmallDisk mounted(Node node, String name, int megabytes) throws IOException {
        var mount = Files.createDirectory(node.files().home().resolve(name));
        Exec.run(List.of("mount", "-t", "tmpfs", "-o", "size=" + megabytes + "m,mode=0700", "tmpfs", mount.toString()));
        return new SmallDisk(node, mount);
    }

    private void take(Path directory) {
        Exec.run(List.of("sh", "-c",
                "for entry in " + directory + "/*; do [ ! -e $entry ] || mv $entry " + mount + "/; done"));
        Account.forServers().own(mount);
    }

    /** Some 400 MB, of which checkpoints remove what nobody needs any more. */
    public static void writeMuchWal(Node primary) {
        primary.sql("create table filler (line text)");
        for (int round = 0; round < 25; round++) {
            primary.sql("insert into filler select repeat(md5(i::text), 60) from generate_series(1, 8000) i");
            primary.sql("truncate filler");
            primary.sql("checkpoint");
        }
    }

    public void fill() {
        // dd ends with "no space left", as it should.
        Exec.attempt(List.of("dd", "if=/dev/zero", "of=" + filler(), "bs=64k"));
    }

    public void fillBut(int megabytes) {
        fill();
        Exec.run(List.of("truncate", "--size=-" + megabytes + "M", filler().toString()));
    }

    public void free() throws IOException {
        Files.delete(filler());
    }

    private Path filler() {
        return mount.resolve("filler");
    }

    @Override
    public void close() {
        node.kill();
        // Before the places where it is mounted once more, since a symbolic link may lead here from one of them.
        Exec.run(List.of("umount", "-l", mount.toString()));
        for (var place : List.of(node.files().data().resolve("pg_wal"), node.files().data(), node.files().state())) {
            Exec.attempt(List.of("umount", "-l", place.toString()));
        }
    }
}
