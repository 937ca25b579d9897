package pgreplica.clustertests.upgrade;

import java.nio.file.Path;
import java.util.List;

import pgreplica.harness.run.Exec;

/** Debian packages that apt takes for releases that follow each other. */
public final class Packages {
    private Packages() {}

    /** Writes the real package under a higher version; with a former library and its SQL, if their build is named. */
    public static void repack(Path real, int number, String formerBuild, Path result) {
        Exec.run(List.of("sh", "-ec", """
                files=$(mktemp -d)
                trap 'rm -r "$files"' EXIT
                dpkg-deb --raw-extract "$1" "$files"
                cd "$files"
                sed -i "s/^Version: .*/&+$2/" DEBIAN/control
                if [ -n "$3" ]; then
                    rm usr/share/postgresql/*/extension/*.sql
                    cp "$3/pg_replica.so" usr/lib/postgresql/*/lib
                    cp "$3/pg_replica.control" "$3"/*.sql usr/share/postgresql/*/extension
                fi
                dpkg-deb --build --root-owner-group -Znone . "$4"
                """, "sh", real.toString(), String.valueOf(number), formerBuild, result.toString()));
    }
}
