package pgreplica.harness.run;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import pgreplica.harness.HarnessException;
import pgreplica.harness.Trees;

/**
 * Chromium without a window, through its ChromeDriver, which speaks the WebDriver protocol. It reaches the hosts that
 * it was started for, and nothing else.
 */
public final class Browser implements AutoCloseable {
    private static final Duration LIMIT = Duration.ofSeconds(60);
    private static final Pattern STARTED = Pattern.compile("successfully on port (\\d+)");
    private static final List<String> ARGUMENTS = List.of("--headless", "--no-first-run", "--disable-gpu",
            "--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync",
            "--disable-default-apps", "--hide-scrollbars",
            // Tests run as root, for whom Chromium has no sandbox. The pages are our own.
            "--no-sandbox", "--disable-dev-shm-usage");

    private final HttpClient client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    /** The directory for the files that the browser leaves behind when it is killed. */
    private final Path directory;
    private final Process driver;
    private String session = "";

    private Browser() throws IOException {
        directory = Files.createTempDirectory("pg_replica-browser");
        // With --port=0 the driver takes a port that is free for IPv6, and fails if it is in use for IPv4.
        int port = Ports.reserve(1, directory).getFirst();
        driver = Exec.builder(List.of("chromedriver", "--port=" + port, "--log-level=SEVERE"),
                Map.of("TMPDIR", directory.toString())).redirectErrorStream(true).start();
        Runtime.getRuntime().addShutdownHook(new Thread(this::close));
    }

    public static boolean isInstalled() {
        return Exec.attempt(List.of("sh", "-c", "command -v chromium && command -v chromedriver")).ok();
    }

    public static Browser start() {
        return start(List.of("127.0.0.1"));
    }

    public static Browser start(List<String> hosts) {
        try {
            var browser = new Browser();
            try {
                browser.begin(hosts);
                return browser;
            } catch (IOException | RuntimeException failure) {
                browser.close();
                throw failure;
            }
        } catch (IOException failure) {
            throw new HarnessException("cannot start ChromeDriver: " + failure.getMessage(), failure);
        }
    }

    private void begin(List<String> hosts) throws IOException {
        var arguments = new ArrayList<>(ARGUMENTS);
        arguments.add("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE " + String.join(", EXCLUDE ", hosts));
        var said = new StringBuilder();
        var output = driver.inputReader(StandardCharsets.UTF_8);
        for (var line = output.readLine(); line != null; line = output.readLine()) {
            var started = STARTED.matcher(line);
            if (started.find()) {
                session = "http://127.0.0.1:" + started.group(1) + "/session";
                var options = Map.of("args", arguments);
                var wanted = Map.of("goog:chromeOptions", options, "goog:loggingPrefs", Map.of("performance", "ALL"));
                var begun = Json.object(ask("", Map.of("capabilities", Map.of("alwaysMatch", wanted))));
                session += "/" + begun.get("sessionId");
                return;
            }
            said.append(line).append('\n');
        }
        throw new HarnessException("ChromeDriver ended:\n" + said);
    }

    public void open(String address) {
        ask("/url", Map.of("url", address));
    }

    /** Shows pages as on a telephone or a desktop of this many CSS pixels. */
    public void resize(int width, int height) {
        command("Emulation.setDeviceMetricsOverride",
                Map.of("width", width, "height", height, "deviceScaleFactor", 1, "mobile", true));
    }

    /** Shows pages as to somebody who prefers dark colours, or light ones. */
    public void prefer(boolean dark) {
        command("Emulation.setEmulatedMedia",
                Map.of("features", List.of(Map.of("name", "prefers-color-scheme", "value", dark ? "dark" : "light"))));
    }

    /** Runs the body of a JavaScript function and returns its result, which may be a promise. */
    public Object run(String body) {
        return ask("/execute/sync", Map.of("script", body, "args", List.of()));
    }

    /** The visible text of the element. */
    public String text(String selector) {
        return (String) run("return document.querySelector('" + selector + "').innerText");
    }

    /** The addresses of all that pages asked for since this was called last. */
    public List<String> requests() {
        return ((List<?>) ask("/se/log", Map.of("type", "performance"))).stream()
                .map(entry -> Json.object(Json.readObject((String) Json.object(entry).get("message")).get("message")))
                .filter(message -> message.get("method").equals("Network.requestWillBeSent"))
                .map(message -> (String) Json.object(Json.object(message.get("params")).get("request")).get("url"))
                .toList();
    }

    /** The whole page as PNG. */
    public byte[] picture() {
        var picture = command("Page.captureScreenshot", Map.of("format", "png", "captureBeyondViewport", true));
        return Base64.getDecoder().decode((String) Json.object(picture).get("data"));
    }

    /** Sends a command of the DevTools protocol, for things that WebDriver cannot do. */
    private Object command(String name, Map<String, Object> parameters) {
        return ask("/goog/cdp/execute", Map.of("cmd", name, "params", parameters));
    }

    private Object ask(String path, Map<String, Object> body) {
        var request = HttpRequest.newBuilder(URI.create(session + path)).timeout(LIMIT)
                .POST(HttpRequest.BodyPublishers.ofString(Json.write(body))).build();
        try {
            var response = client.send(request, HttpResponse.BodyHandlers.ofString());
            if (response.statusCode() == 200) return Json.readObject(response.body()).get("value");
            throw new HarnessException("ChromeDriver answers " + path + " with " + response.body());
        } catch (IOException failure) {
            throw new HarnessException("ChromeDriver does not answer: " + failure.getMessage(), failure);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new HarnessException("interrupted while the browser worked", interrupted);
        }
    }

    @Override
    public void close() {
        // The browser is a child of the driver, and its processes are children of each other.
        var all = driver.descendants().toList();
        driver.destroyForcibly();
        all.forEach(ProcessHandle::destroyForcibly);
        all.forEach(process -> process.onExit().join());
        Ports.release(directory);
        Trees.delete(directory);
    }
}
