package pgreplica.http;

/** An HTTP response. Its own headers end with a line break each. */
record Answer(int status, String type, String headers, String body) {
    static Answer json(int status, String body) {
        return new Answer(status, "application/json", "", body + "\n");
    }

    static Answer refusal(int status, String reason) {
        return new Answer(status, "text/plain", status == 405 ? "Allow: GET, HEAD, OPTIONS\r\n" : "", reason + "\n");
    }

    /** No cache may keep an answer: it is about this moment. */
    String text(String method) {
        return "HTTP/1.1 " + status + " " + phrase() + "\r\nContent-Type: " + type + "\r\nContent-Length: "
                + (method.equals("OPTIONS") ? 0 : body.length())
                + "\r\nCache-Control: no-store\r\nConnection: close\r\n" + headers + "\r\n"
                + (method.equals("GET") ? body : "");
    }

    private String phrase() {
        return switch (status) {
            case 200 -> "OK";
            case 302 -> "Found";
            case 400 -> "Bad Request";
            case 404 -> "Not Found";
            case 405 -> "Method Not Allowed";
            case 431 -> "Request Header Fields Too Large";
            default -> "Service Unavailable";
        };
    }
}
