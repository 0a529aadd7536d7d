import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.avro.Schema;
import org.everit.json.schema.ValidationException;
import org.everit.json.schema.loader.SchemaLoader;
import org.json.JSONArray;
import org.json.JSONObject;

/**
 * Reads schemas with Avro's parser and with everit-json-schema. The arguments are an input and an
 * output file, with one JSON object in each line. The output is empty for a refused schema.
 */
public final class Judge {
    private Judge() {}

    public static void main(String[] arguments) throws IOException {
        try (PrintWriter output = new PrintWriter(Files.newBufferedWriter(Path.of(arguments[1])))) {
            for (String line : Files.readAllLines(Path.of(arguments[0]))) {
                JSONObject given = new JSONObject(line);
                try {
                    output.println(given.getString("format").equals("AVRO") ? avro(given) : json(given));
                } catch (RuntimeException refusal) {
                    output.println("{}");
                }
            }
        }
    }

    /** Returns the text of a generated class, and whether all defaults are valid. */
    private static JSONObject avro(JSONObject given) {
        JSONObject verdict = new JSONObject().put("written_out", parse(given, false).toString());
        try {
            parse(given, true);
            return verdict.put("has_valid_defaults", true);
        } catch (RuntimeException refusal) {
            return verdict.put("has_valid_defaults", false);
        }
    }

    private static Schema parse(JSONObject given, boolean validatesDefaults) {
        Schema.Parser parser = new Schema.Parser().setValidateDefaults(validatesDefaults);
        JSONObject references = given.getJSONObject("references");
        references.keySet().stream().sorted().forEach(name -> parser.parse(references.getString(name)));
        return parser.parse(given.getString("text"));
    }

    /** Returns whether each of the given values is valid. */
    private static JSONObject json(JSONObject given) {
        SchemaLoader.SchemaLoaderBuilder loader = SchemaLoader.builder().draftV7Support().schemaClient(url -> {
            throw new IllegalArgumentException("only references are read");
        });
        JSONObject references = given.getJSONObject("references");
        for (String name : references.keySet()) {
            // A reference is a schema of the registry too, even if nothing uses it.
            SchemaLoader.builder().draftV7Support().schemaJson(new JSONObject(references.getString(name))).build().load();
            loader.registerSchemaByURI(java.net.URI.create(name), new JSONObject(references.getString(name)));
        }
        org.everit.json.schema.Schema schema = loader.schemaJson(new JSONObject(given.getString("text"))).build().load().build();
        JSONArray verdicts = new JSONArray();
        for (Object value : given.getJSONArray("values")) {
            try {
                schema.validate(value);
                verdicts.put(true);
            } catch (ValidationException mismatch) {
                verdicts.put(false);
            }
        }
        return new JSONObject().put("valid", verdicts);
    }
}
