import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/**
 * Judges pairs of schemas with Apache Avro. The arguments are an input and an output file.
 *
 * <p>An input line has a reader's and a writer's schema. Its output line has whether the reader can
 * read the writer's data, and the writer's schema as Avro prints it. Tabs separate the columns.
 */
public final class Verdicts {
    public static void main(String[] arguments) throws IOException {
        try (BufferedReader input = Files.newBufferedReader(Path.of(arguments[0]));
                PrintWriter output = new PrintWriter(Files.newBufferedWriter(Path.of(arguments[1])))) {
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                String[] texts = line.split("\t");
                Schema writer = parse(texts[1]);
                output.println(canRead(parse(texts[0]), writer) + "\t" + writer);
            }
        }
    }

    /** Defaults are not checked, as in Confluent's registry. */
    private static Schema parse(String text) {
        return new Schema.Parser().setValidateDefaults(false).parse(text);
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
