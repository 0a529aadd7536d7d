import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.Stores;

/**
 * Adds the numbers in the topic {@code amounts} by key, exactly once, and writes each intermediate
 * sum to {@code sums}.
 *
 * <p>The arguments are the addresses of the brokers, a folder, and what a fatal error does:
 * {@code exit} or {@code replace-thread}. The store is in memory, so each start restores it from the
 * changelog. SIGTERM ends the application in an orderly way.
 */
public final class Totals {
    public static void main(String[] arguments) {
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("amounts")
            .groupByKey()
            .reduce(Totals::add, Materialized.as(Stores.inMemoryKeyValueStore("sums")))
            .toStream()
            .to("sums");
        KafkaStreams streams = new KafkaStreams(builder.build(), settings(arguments[0], arguments[1]));
        boolean replacesThread = arguments[2].equals("replace-thread");
        streams.setUncaughtExceptionHandler(failure -> {
            failure.printStackTrace();
            if (!replacesThread) {
                Runtime.getRuntime().halt(1);
            }
            return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(() -> streams.close(Duration.ofSeconds(60))));
        streams.start();
    }

    private static String add(String sum, String amount) {
        return Long.toString(Long.parseLong(sum) + Long.parseLong(amount));
    }

    private static Properties settings(String bootstrap, String folder) {
        Properties settings = new Properties();
        settings.put("application.id", "totals");
        settings.put("bootstrap.servers", bootstrap);
        settings.put("state.dir", folder);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        // Without a cache, each input has one output.
        settings.put("statestore.cache.max.bytes", 0);
        settings.put("enable.metrics.push", false);
        return settings;
    }
}
