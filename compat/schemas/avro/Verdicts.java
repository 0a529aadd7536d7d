import com.fasterxml.jackson.databind.JsonNode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintWriter;
import java.lang.reflect.Field;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import java.util.Set;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Judges pairs of schemas with Apache Avro. The arguments are an input and an output file.
 *
 * <p>An input line has a reader's and a writer's schema. Its output line has whether the reader can
 * read the writer's data, and the writer's schema as Avro prints it. Tabs separate the columns.
 */
public final class Verdicts {
    public static void main(String[] arguments) throws IOException, ReflectiveOperationException {
        try (BufferedReader input = Files.newBufferedReader(Path.of(arguments[0]));
                PrintWriter output = new PrintWriter(Files.newBufferedWriter(Path.of(arguments[1])))) {
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                String[] texts = line.split("\t");
                Schema reader = parse(texts[0]);
                Schema writer = parse(texts[1]);
                dropInvalidDefaults(reader, new HashSet<>());
                output.println(canRead(reader, writer) + "\t" + writer);
            }
        }
    }

    /** Defaults are not checked, as in Confluent's registry. */
    private static Schema parse(String text) {
        return new Schema.Parser().setValidateDefaults(false).parse(text);
    }

    /** Avro's verdict would rely on these defaults, but its readers fail on them. */
    private static void dropInvalidDefaults(Schema schema, Set<String> seen) throws ReflectiveOperationException {
        switch (schema.getType()) {
            case ARRAY -> dropInvalidDefaults(schema.getElementType(), seen);
            case MAP -> dropInvalidDefaults(schema.getValueType(), seen);
            case UNION -> {
                for (Schema branch : schema.getTypes()) {
                    dropInvalidDefaults(branch, seen);
                }
            }
            case RECORD -> {
                if (!seen.add(schema.getFullName())) {
                    return;
                }
                Field stored = Schema.Field.class.getDeclaredField("defaultValue");
                stored.setAccessible(true);
                for (Schema.Field field : schema.getFields()) {
                    dropInvalidDefaults(field.schema(), seen);
                    if (!isValid(field.schema(), (JsonNode) stored.get(field))) {
                        stored.set(field, null);
                    }
                }
            }
            default -> { }
        }
    }

    /** Avro's check passes any text for an enum, and does not end for a default that contains itself. */
    private static boolean isValid(Schema schema, JsonNode value) {
        try {
            return value != null && switch (schema.getType()) {
                case ENUM -> value.isTextual() && schema.hasEnumSymbol(value.textValue());
                case UNION -> schema.getTypes().stream().anyMatch(branch -> isValid(branch, value));
                default -> schema.isValidDefault(value);
            };
        } catch (StackOverflowError endless) {
            return false;
        }
    }

    /** Returns "true", "false", or "none" if Avro gives no verdict. */
    private static String canRead(Schema reader, Schema writer) {
        try {
            return String.valueOf(SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType()
                    == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE);
        } catch (RuntimeException refusal) {
            // Avro throws if the name and an alias of one field both match fields of a writer's
            // record, even of an unrelated branch of a union.
            if (!String.valueOf(refusal.getMessage()).contains("matches multiple fields")) {
                throw refusal;
            }
            return "none";
        }
    }
}
