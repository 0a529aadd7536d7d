import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The program of the suite. Its arguments are the brokers, a folder for state, and the parts to run. */
class Groups {
    public static void main(String[] args) {
        Map<String, Object> brokers = Map.of("bootstrap.servers", args[0]);
        List<String> parts = List.of(args).subList(2, args.length);
        try (var admin = Admin.create(brokers);
             var producer = new KafkaProducer<>(brokers, new StringSerializer(), new StringSerializer())) {
            var clients = new Clients(args[0], admin, producer);
            if (parts.contains("dead-letters")) new DeadLetterSteps(clients).run();
            if (parts.contains("streams")) new StreamsSteps(clients, Path.of(args[1])).run();
        } catch (Exception | AssertionError failure) {
            failure.printStackTrace();
            // The threads of Kafka Streams would keep the process alive.
            System.exit(1);
        }
    }
}
