import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.*;

/** The probe of the Java client. cases.py describes probes. */
public class Probe {
    static final Duration PATIENCE = Duration.ofSeconds(60);
    static final String SECURITY = "org.apache.kafka.common.security.";

    public record Case(String name, String address, String protocol, String topic, String group, String ca,
        String keystore, String mechanism, String user, String password, String token, String transaction,
        int pause_ms, int partitions) {}

    /** The folder for the files from which the client reads its tokens. */
    static Path folder;

    public static void main(String[] arguments) throws Exception {
        ObjectMapper json = new ObjectMapper();
        Case[] cases = json.readValue(new File(arguments[0]), Case[].class);
        folder = Path.of(arguments[0]).getParent();
        List<String> urls = new ArrayList<>();
        for (Case c : cases) {
            if (!c.token.isEmpty()) urls.add("file:" + Files.writeString(tokenFile(c), c.token));
        }
        System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", String.join(",", urls));
        ExecutorService threads = Executors.newCachedThreadPool();
        Map<String, Future<String>> running = new HashMap<>();
        for (Case c : cases) running.put(c.name, threads.submit(() -> outcome(c)));
        Map<String, String> outcomes = new HashMap<>();
        for (var entry : running.entrySet()) outcomes.put(entry.getKey(), entry.getValue().get());
        System.out.println(json.writeValueAsString(outcomes));
        System.exit(0);
    }

    static Path tokenFile(Case c) {
        return folder.resolve(c.name + ".token");
    }

    static String outcome(Case c) throws InterruptedException {
        String step = "write";
        try {
            write(c);
            step = "read";
            read(c);
            return "ok";
        } catch (KafkaException | ExecutionException | TimeoutException failure) {
            StringBuilder text = new StringBuilder(step);
            for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
                if (!(cause instanceof ExecutionException)) text.append(": ").append(cause);
            }
            return text.toString();
        }
    }

    static Map<String, Object> settings(Case c) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", c.address, "security.protocol", c.protocol,
            "ssl.truststore.type", "PEM", "ssl.truststore.location", c.ca, "enable.metrics.push", false, "metric.reporters", ""));
        if (!c.keystore.isEmpty()) settings.putAll(Map.of("ssl.keystore.type", "PEM", "ssl.keystore.location", c.keystore));
        if (c.mechanism.isEmpty()) return settings;
        settings.put("sasl.mechanism", c.mechanism);
        if (c.token.isEmpty()) {
            String module = c.mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
            settings.put("sasl.jaas.config", "%s%s required username=\"%s\" password=\"%s\";".formatted(SECURITY, module, c.user, c.password));
        } else {
            settings.put("sasl.jaas.config", SECURITY + "oauthbearer.OAuthBearerLoginModule required;");
            settings.put("sasl.login.callback.handler.class", SECURITY + "oauthbearer.OAuthBearerLoginCallbackHandler");
            settings.put("sasl.oauthbearer.token.endpoint.url", "file:" + tokenFile(c));
        }
        return settings;
    }

    static void write(Case c) throws InterruptedException, ExecutionException, TimeoutException {
        Map<String, Object> settings = settings(c);
        boolean isTransactional = !c.transaction.isEmpty();
        if (isTransactional) settings.put("transactional.id", c.transaction);
        if (c.pause_ms > 0) settings.put("retries", 0);
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        try {
            if (isTransactional) {
                producer.initTransactions();
                producer.beginTransaction();
            }
            writeToEachPartition(c, producer);
            if (isTransactional) producer.commitTransaction();
            if (c.pause_ms > 0) {
                Thread.sleep(c.pause_ms);
                writeToEachPartition(c, producer);
            }
        } finally {
            producer.close(Duration.ZERO);
        }
    }

    static void writeToEachPartition(Case c, Producer<String, String> producer) throws InterruptedException, ExecutionException, TimeoutException {
        for (int partition = 0; partition < c.partitions; partition++) {
            producer.send(new ProducerRecord<>(c.topic, partition, null, c.name)).get(PATIENCE.toSeconds(), TimeUnit.SECONDS);
        }
    }

    static void read(Case c) throws TimeoutException {
        Map<String, Object> settings = settings(c);
        settings.putAll(Map.of("group.id", c.group, "auto.offset.reset", "earliest"));
        int missing = c.partitions * (c.pause_ms > 0 ? 2 : 1);
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(c.topic));
            while (missing > 0) {
                if (System.nanoTime() > deadline) throw new TimeoutException(missing + " records are missing");
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    if (record.value().equals(c.name)) missing--;
                }
            }
        }
    }
}
