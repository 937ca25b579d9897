package pgreplica.http;

/**
 * The page that shows the cluster to people. Script and style are part of it, and the browser runs them by a nonce that
 * only this answer has. So text of the cluster that gets into the page runs nothing.
 *
 * @param html  extension/src/http/page.html
 * @param nonce random for each answer; without one the browser shows bare text
 */
public record Page(String html, String nonce) {
    /** The page may ask this server for /overview, and do nothing else. */
    Answer answer() {
        var ours = "'nonce-" + nonce + "'";
        return new Answer(200, "text/html; charset=utf-8",
                "Content-Security-Policy: default-src 'none'; script-src " + ours + "; style-src " + ours
                        + "; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; "
                        + "frame-ancestors 'none'\r\nX-Content-Type-Options: nosniff\r\n"
                        + "Referrer-Policy: no-referrer\r\n",
                html.replace("NONCE", nonce));
    }
}
