import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.function.IntSupplier;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.internals.Exit;
import org.apache.kafka.tools.ClusterTool;
import org.apache.kafka.tools.FeatureCommand;

/**
 * Runs Kafka's tools and Java clients many times in one JVM.
 *
 * <p>Each line of the input is a command: its name, the address of a broker, and its arguments. The
 * output of a command ends with a line that has only a full stop.
 */
public class Clients {
    static final Duration PATIENCE = Duration.ofSeconds(60), POLL = Duration.ofMillis(20);
    static final Map<List<String>, KafkaProducer<String, String>> producers = new HashMap<>();

    public static void main(String[] arguments) throws Exception {
        Exit.setExitProcedure((code, message) -> System.out.println("exit code " + code));
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            List<String> words = List.of(line.split(" "));
            try {
                run(words.get(0), words.get(1), words.subList(2, words.size()));
            } catch (KafkaException failure) {
                failure.printStackTrace();
                Throwable cause = failure;
                while (cause.getCause() != null) cause = cause.getCause();
                System.out.println(cause.getClass().getSimpleName());
            }
            System.out.println(".");
        }
    }

    static void run(String command, String address, List<String> words) throws Exception {
        switch (command) {
            case "kafka-features" -> tool(() -> FeatureCommand.main(arguments(address, words, 0)));
            case "kafka-cluster" -> tool(() -> ClusterTool.main(arguments(address, words, 1)));
            case "errors" -> errors();
            case "offsets" -> offsets(address, words.get(0), words.get(1), Long.parseLong(words.get(2)));
            case "consume" -> consume(address, words.get(0), words.get(1), words.get(2), Integer.parseInt(words.get(3)));
            case "share" -> share(address, words.get(0), words.get(1));
            case "begin" -> begin(address, words.get(0), words.get(1));
            case "commit" -> commit(address, words.get(0));
            default -> throw new IllegalArgumentException(command);
        }
    }

    /** Returns the arguments of a tool that expects the address of the broker at `place`. */
    static String[] arguments(String address, List<String> words, int place) {
        List<String> all = new ArrayList<>(words);
        all.addAll(place, List.of("--bootstrap-server", address));
        return all.toArray(String[]::new);
    }

    /** Prints the output of a tool, its errors, and its exit code. */
    static void tool(Runnable main) {
        PrintStream errors = System.err;
        System.setErr(System.out);
        try {
            main.run();
        } finally {
            System.setErr(errors);
        }
    }

    /** Prints the error codes that the client knows. */
    static void errors() {
        for (Errors error : Errors.values()) {
            System.out.println(error.code() + " " + error + (error.exception() instanceof RetriableException ? " retriable" : " final"));
        }
    }

    /** Commits an offset of the group `id` in a transaction, and prints the offset that the group has then. */
    static void offsets(String address, String topic, String id, long offset) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "group.id", id, "enable.auto.commit", false);
        var partition = new TopicPartition(topic, 0);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            begin(address, topic, id);
            producers.get(List.of(address, id)).sendOffsetsToTransaction(Map.of(partition, new OffsetAndMetadata(offset)), consumer.groupMetadata());
            commit(address, id);
            System.out.println(consumer.committed(Set.of(partition)).get(partition).offset());
        }
    }

    /** Reads `count` committed records from the beginning of a topic, and prints their values. */
    static void consume(String address, String topic, String group, String protocol, int count) {
        Map<String, Object> settings = Map.of(
                "bootstrap.servers", address, "group.id", group, "group.protocol", protocol, "enable.auto.commit", false,
                "auto.offset.reset", "earliest", "isolation.level", "read_committed", "fetch.max.wait.ms", 20);
        List<String> values = new ArrayList<>();
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            pollUntil(count, () -> {
                consumer.poll(POLL).forEach(record -> values.add(record.value()));
                return values.size();
            });
        }
        System.out.println(String.join(" ", values));
    }

    /** Prints the value of the first record that a member of a share group gets. */
    static void share(String address, String topic, String group) {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "group.id", group, "fetch.max.wait.ms", 20);
        List<String> values = new ArrayList<>();
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            pollUntil(1, () -> {
                consumer.poll(POLL).forEach(record -> values.add(record.value()));
                return values.size();
            });
        }
        System.out.println(values.get(0));
    }

    static void pollUntil(int count, IntSupplier poll) {
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        while (poll.getAsInt() < count) {
            if (System.nanoTime() > deadline) throw new AssertionError("fewer than " + count + " records in time");
        }
    }

    /** Starts a producer, and leaves a transaction open that has the transactional id as its record. */
    static void begin(String address, String topic, String id) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", address, "transactional.id", id, "retry.backoff.ms", 10);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        producers.put(List.of(address, id), producer);
        producer.initTransactions();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(topic, id)).get();
    }

    static void commit(String address, String id) {
        try (var producer = producers.remove(List.of(address, id))) {
            producer.commitTransaction();
        }
    }
}
