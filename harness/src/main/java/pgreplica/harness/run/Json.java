package pgreplica.harness.run;

import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;

import com.google.gson.Gson;
import com.google.gson.GsonBuilder;
import com.google.gson.JsonParseException;
import com.google.gson.JsonPrimitive;
import com.google.gson.JsonSerializer;
import com.google.gson.Strictness;
import com.google.gson.ToNumberPolicy;

import pgreplica.harness.HarnessException;

/** JSON as maps, lists, strings, booleans, longs and doubles. */
public final class Json {
    private static final JsonSerializer<Object> AS_TEXT = (value, _, _) -> new JsonPrimitive(value.toString());
    /** A measurement without values has a median for which JSON has no number. */
    private static final JsonSerializer<Double> IF_FINITE = (value, _, _) -> Double.isFinite(value)
            ? new JsonPrimitive(value)
            : new JsonPrimitive(value.toString());
    private static final Gson GSON = new GsonBuilder().setStrictness(Strictness.STRICT)
            .setObjectToNumberStrategy(ToNumberPolicy.LONG_OR_DOUBLE).registerTypeAdapter(Double.class, IF_FINITE)
            .registerTypeHierarchyAdapter(Path.class, AS_TEXT).serializeNulls().disableHtmlEscaping()
            .setPrettyPrinting().create();

    private Json() {}

    public static String write(Object value) {
        return GSON.toJson(value) + "\n";
    }

    /** An object's members in their order. */
    public static Map<String, Object> readObject(String text) {
        try {
            if (GSON.fromJson(text, Object.class) instanceof Map<?, ?> members) return object(members);
            throw new HarnessException("JSON text is not an object");
        } catch (JsonParseException malformed) {
            throw new HarnessException("malformed JSON: " + malformed.getMessage(), malformed);
        }
    }

    /** A member that is itself an object. */
    public static Map<String, Object> object(Object value) {
        var typed = new LinkedHashMap<String, Object>();
        ((Map<?, ?>) value).forEach((name, member) -> typed.put((String) name, member));
        return typed;
    }
}
