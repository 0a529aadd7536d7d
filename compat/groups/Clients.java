import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.Producer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The clients that all steps share. */
record Clients(String bootstrap, Admin admin, Producer<String, String> producer) {
    void create(String topic, int partitions, Map<String, String> settings) {
        Checks.get(admin.createTopics(List.of(new NewTopic(topic, partitions, (short) -1).configs(settings))).all());
    }

    void configure(String group, Map<String, String> settings) {
        var changes = settings.entrySet().stream()
            .map(it -> new AlterConfigOp(new ConfigEntry(it.getKey(), it.getValue()), AlterConfigOp.OpType.SET))
            .toList();
        Checks.get(admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), changes)).all());
    }

    /** Returns a consumer of the committed records of a topic with one partition. */
    KafkaConsumer<String, String> reader(String topic) {
        Map<String, Object> settings =
            Map.of("bootstrap.servers", bootstrap, "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        var reader = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        reader.assign(List.of(new TopicPartition(topic, 0)));
        return reader;
    }
}
