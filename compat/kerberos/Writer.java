import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.Reader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes one record for each line of its input, and prints "ok" or the error. A line has a topic
 * and the file with the properties of a new producer. Without a file, the last producer is used.
 */
public final class Writer {
    private static KafkaProducer<String, String> producer;

    private Writer() {}

    public static void main(String[] arguments) throws IOException, InterruptedException {
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ", 2);
            try {
                if (words.length == 2) {
                    replaceProducer(Path.of(words[1]));
                }
                producer.send(new ProducerRecord<>(words[0], "java")).get();
                System.out.println("ok");
            } catch (ExecutionException | KafkaException error) {
                System.out.println(causes(error).replace('\n', ' '));
            }
        }
    }

    private static void replaceProducer(Path file) throws IOException {
        // Producers that overlap would share their tickets.
        if (producer != null) {
            producer.close();
        }
        var properties = new Properties();
        try (Reader reader = Files.newBufferedReader(file)) {
            properties.load(reader);
        }
        producer = new KafkaProducer<>(properties, new StringSerializer(), new StringSerializer());
    }

    private static String causes(Throwable error) {
        return error.getCause() == null ? error.toString() : error + ": " + causes(error.getCause());
    }
}
