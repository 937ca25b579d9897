package pgreplica.harness.wire;

import static com.ongres.scram.common.ScramMechanism.SCRAM_SHA_256;
import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.IOException;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;

import com.ongres.scram.client.ScramClient;
import com.ongres.scram.common.ScramFunctions;
import com.ongres.scram.common.ServerFirstMessage;
import com.ongres.scram.common.StringPreparation;
import com.ongres.scram.common.exception.ScramException;

/** One login by SCRAM-SHA-256, without channel binding. */
public final class Scram {
    static final String MECHANISM = SCRAM_SHA_256.getName();

    /** Deriving a key takes some milliseconds of CPU, and clients that reconnect often would measure just that. */
    private static final Map<String, byte[]> DERIVED = new ConcurrentHashMap<>();

    private final String password;
    private final String nonce = UUID.randomUUID().toString();
    private ScramClient client;

    Scram(String password) {
        this.password = password;
    }

    /**
     * The password as a server stores it, derived in one round instead of 4096. The client repeats these rounds at each
     * login, which is nothing for a person and much for tests that start a thousand standbys.
     */
    public static String cheapVerifier(String password) {
        var base64 = Base64.getEncoder();
        var salt = base64.encodeToString("pg_replica tests".getBytes(US_ASCII));
        var salted = salted(password, salt, 1);
        var stored = ScramFunctions.storedKey(SCRAM_SHA_256, ScramFunctions.clientKey(SCRAM_SHA_256, salted));
        return MECHANISM + "$1:" + salt + "$" + base64.encodeToString(stored) + ":"
                + base64.encodeToString(ScramFunctions.serverKey(SCRAM_SHA_256, salted));
    }

    /** The first message does not depend on the key, whose salt only the server's answer tells. */
    byte[] first() {
        return begin(new byte[32]);
    }

    byte[] answer(byte[] challenge) throws IOException {
        var text = new String(challenge, US_ASCII);
        try {
            var asked = ServerFirstMessage.parseFrom(text, nonce);
            begin(salted(password, asked.getSalt(), asked.getIterationCount()));
            client.serverFirstMessage(text);
            return client.clientFinalMessage().toString().getBytes(US_ASCII);
        } catch (ScramException malformed) {
            throw new IOException("malformed SCRAM challenge: " + text, malformed);
        }
    }

    /** A server that does not know the password is not the server. */
    void verify(byte[] serverFinal) throws IOException {
        try {
            client.serverFinalMessage(new String(serverFinal, US_ASCII));
        } catch (ScramException wrong) {
            throw new IOException("the server's SCRAM signature is wrong", wrong);
        }
    }

    private byte[] begin(byte[] salted) {
        client = ScramClient.builder().advertisedMechanisms(List.of(MECHANISM)).username("*").saltedPassword(salted)
                .nonceSupplier(() -> nonce).build();
        return client.clientFirstMessage().toString().getBytes(US_ASCII);
    }

    private static byte[] salted(String password, String salt, int iterations) {
        return DERIVED.computeIfAbsent(password + " " + salt + " " + iterations,
                _ -> ScramFunctions.saltedPassword(SCRAM_SHA_256, StringPreparation.POSTGRESQL_PREPARATION,
                        password.toCharArray(), Base64.getDecoder().decode(salt), iterations));
    }
}
