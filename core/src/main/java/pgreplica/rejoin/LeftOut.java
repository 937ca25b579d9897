package pgreplica.rejoin;

/**
 * Recognises files that PostgreSQL leaves out of a copy with only a warning: symbolic links that are no tablespaces,
 * such as that of a database on another disk.
 *
 * <p>The warning is in the server's language, so it is known by the path in it. Other warnings about a file have a
 * number behind the path, of a page or of failures; one that has none, "further failures will not be reported", comes
 * after such.
 */
final class LeftOut implements Program.Watcher {
    private static final String IN_PATHS = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_./";

    private final String versionDirectory;
    private String numbered = "";

    LeftOut(String versionDirectory) {
        this.versionDirectory = versionDirectory;
    }

    @Override
    public String read(String line) {
        int begin = line.indexOf(versionDirectory + "/");
        if (begin < 0 && line.contains("./")) begin = line.indexOf("./") + 2;
        // An error of the program ends it anyway.
        if (begin < 0 || line.startsWith("pg_basebackup: ")) return "";
        int end = Scan.span(line, begin, IN_PATHS);
        var path = line.substring(begin, end);
        if (Scan.until(line, end, "0123456789") < line.length()) numbered = path;
        return path.equals(numbered) || !isNeeded(Scan.top(path)) ? ""
                : "\"" + path + "\" is a symbolic link there, which PostgreSQL does not copy: "
                        + "put the directory in its place, or use a tablespace";
    }

    /** A server does without its statistics. */
    private boolean isNeeded(String top) {
        return top.equals(versionDirectory) || Layout.DIRECTORIES.contains(top) && !top.equals("pg_stat");
    }
}
