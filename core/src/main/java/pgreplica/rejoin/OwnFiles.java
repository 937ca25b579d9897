package pgreplica.rejoin;

import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * The entries at the top of the data directory that belong to this node and not to the data.
 *
 * <p>Configuration, keys and logs stay where they are when the data is replaced; everything else comes from the source.
 * A node's own file is known by its name, or because a setting or a configuration file of this node names it.
 */
final class OwnFiles {
    private static final int INCLUDE_DEPTH = 10;
    private static final String BLANKS = " \t";

    private static final List<String> ALWAYS = List.of("postgresql.conf", "pg_hba.conf", "pg_ident.conf",
            "postgresql.auto.conf", "postgresql.auto.conf.tmp", "postmaster.pid", "postmaster.opts", "standby.signal",
            "recovery.signal", "current_logfiles", "current_logfiles.tmp", "lost+found");

    /** Each holds a path, a list of paths, or a command with some in it. */
    private static final List<String> SETTINGS = List.of("ssl_cert_file", "ssl_key_file", "ssl_ca_file", "ssl_crl_file",
            "ssl_crl_dir", "ssl_dh_params_file", "ssl_passphrase_command", "krb_server_keyfile", "log_directory",
            "external_pid_file", "unix_socket_directories", "archive_command", "archive_cleanup_command",
            "restore_command", "recovery_end_command", "pg_replica.secret_file", "pg_replica.passfile",
            "pg_replica.conninfo_options", "pg_replica.other_cluster", "pg_replica.health_check_command",
            "pg_replica.role_change_command", "pg_replica.clone_command", "pg_replica.trace_file");

    private final Disk disk;
    private final String dataDirectory;
    private final String realDataDirectory;
    private final String logDirectory;
    private final Set<String> named = new TreeSet<>();

    /** Looks at the settings and at the configuration files, which may include others. */
    OwnFiles(Job job) {
        disk = job.disk;
        dataDirectory = job.dataDirectory;
        realDataDirectory = disk.resolve(".");
        logDirectory = job.setting("log_directory");
        for (var setting : List.of("config_file", "hba_file", "ident_file")) takeFile(job.setting(setting), 0);
        // A tablespace inside the data directory is moved with the other tablespaces.
        for (var data : List.of(".", Layout.REWIND, Layout.CLONE)) {
            var links = data + "/" + Layout.LINKS;
            for (var link : disk.ifAny(Call.LIST, links)) take(links + "/" + link);
        }
        for (var setting : SETTINGS) {
            var value = job.setting(setting);
            take(value);
            for (var word : Scan.words(value, " \t\n'\",;|&<>()=:")) take(word);
        }
    }

    /**
     * The source's logs are its own, also where this server has none yet. Hidden files are of a person or a program on
     * this machine.
     */
    boolean contains(String name) {
        return ALWAYS.contains(name) || name.startsWith("pg_replica.") || name.startsWith(".s.PGSQL.")
                || name.equals(logDirectory) || (name.startsWith(".") || named.contains(name)) && disk.exists(name);
    }

    /** Notes a path as it is written, and also where its links lead. */
    private void take(String path) {
        takeTop(path, dataDirectory);
        takeTop(path, realDataDirectory);
        takeTop(disk.target(Call.RESOLVE, path), realDataDirectory);
    }

    /** Notes the part of the path that lies at the top of the data directory, if it is there. */
    private void takeTop(String path, String data) {
        boolean isAbsolute = path.startsWith("/");
        if (isAbsolute && !path.startsWith(data + "/")) return;
        for (var name : Scan.words(isAbsolute ? path.substring(data.length()) : path, "/")) {
            if (name.equals(".")) continue;
            if (!name.equals("..") && !Layout.DIRECTORIES.contains(name) && disk.exists(name)) named.add(name);
            return;
        }
    }

    /** Notes a configuration file and what it includes, or a directory of such files. */
    private void takeFile(String path, int depth) {
        take(path);
        if (depth > INCLUDE_DEPTH) return;
        for (var name : disk.ifAny(Call.LIST, path)) {
            if (name.endsWith(".conf") && !name.equals(".conf")) takeFile(path + "/" + name, depth);
        }
        for (var line : disk.ifAny(Call.READ, path)) {
            var text = line.substring(Scan.span(line, 0, BLANKS));
            if (isInclude(text)) takeIncluded(path, included(text), depth);
            else if (!text.startsWith("#")) takeListed(path, text, depth);
        }
    }

    private static boolean isInclude(String line) {
        var word = "include";
        for (int i = 0; i < word.length(); i++) {
            // This bit makes a capital letter a small one.
            if (i == line.length() || (line.charAt(i) | ' ') != word.charAt(i)) return false;
        }
        return true;
    }

    /** The name in "include 'x'", also with an equals sign, in any configuration file. */
    private static String included(String line) {
        int begin = Scan.span(line, Scan.until(line, 0, " \t="), " \t=");
        boolean isQuoted = line.startsWith("'", begin) || line.startsWith("\"", begin);
        return isQuoted ? line.substring(begin + 1, Scan.until(line, begin + 1, line.substring(begin, begin + 1)))
                : line.substring(begin, Scan.until(line, begin, " \t#"));
    }

    /**
     * Takes each name in {@code @x} or {@code @"x y"}, as files for authentication have them. In a setting's value that
     * is no file's name, or it does no harm that the file stays.
     */
    private void takeListed(String file, String line, int depth) {
        for (int at = line.indexOf('@'); at >= 0; at = line.indexOf('@', at + 1)) {
            if (at > 0 && " \t,".indexOf(line.charAt(at - 1)) < 0) continue;
            boolean isQuoted = line.startsWith("\"", at + 1);
            int begin = isQuoted ? at + 2 : at + 1;
            takeIncluded(file, line.substring(begin, Scan.until(line, begin, isQuoted ? "\"" : " \t,")), depth);
        }
    }

    /** A relative name is relative to the file that includes it. */
    private void takeIncluded(String file, String name, int depth) {
        if (name.isEmpty()) return;
        takeFile(name.startsWith("/") ? name : file.substring(0, file.lastIndexOf('/') + 1) + name, depth + 1);
    }
}
