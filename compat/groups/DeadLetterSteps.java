import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.ListShareGroupOffsetsSpec;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A share consumer whose rejected and exhausted records go to a queue that is missing at first. */
class DeadLetterSteps extends Checks {
    static final String GROUP = "workers", JOBS = "jobs", QUEUE = "dlq.jobs";
    static final int RECORDS = 30, DELIVERY_LIMIT = 2;
    /** The acknowledgements of consecutive records. */
    static final List<AcknowledgeType> CYCLE = List.of(AcknowledgeType.ACCEPT, AcknowledgeType.REJECT, AcknowledgeType.RELEASE);

    private final Clients clients;

    DeadLetterSteps(Clients clients) {
        this.clients = clients;
    }

    void run() throws Exception {
        clients.configure(GROUP, Map.of(
            "share.auto.offset.reset", "earliest",
            "share.delivery.count.limit", "" + DELIVERY_LIMIT,
            "errors.deadletterqueue.topic.name", QUEUE,
            "errors.deadletterqueue.copy.record.enable", "true"));
        clients.create(JOBS, 1, Map.of());
        step("dead letters are held while their queue is missing", () -> {
            process(0);
            require(startOffset() <= 1, "the group has passed a record without a copy");
        });
        step("they are copied once it exists, without any consumer", () -> {
            clients.create(QUEUE, 1, Map.of("errors.deadletterqueue.group.enable", "true"));
            requireCopies(RECORDS);
        });
        step("later ones follow", () -> {
            process(RECORDS);
            requireCopies(2 * RECORDS);
        });
        System.out.println("result: each rejected or exhausted record is in its queue");
    }

    /** Writes records from this offset on, and acknowledges each until it is not delivered again. */
    private void process(long first) throws Exception {
        Set<Long> open = new HashSet<>();
        for (long offset = first; offset < first + RECORDS; offset++) {
            var record = new ProducerRecord<>(JOBS, "key " + offset, "value " + offset);
            record.headers().add("trace", bytes("trace " + offset));
            clients.producer().send(record);
            open.add(offset);
        }
        Map<String, Object> settings =
            Map.of("bootstrap.servers", clients.bootstrap(), "group.id", GROUP, "share.acknowledgement.mode", "explicit");
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(JOBS));
            until("all records are delivered", () -> {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    require(open.contains(record.offset()), "a finished record is delivered: " + record);
                    consumer.acknowledge(record, typeOf(record.offset()));
                    if (record.deliveryCount().orElseThrow() == deliveriesOf(record.offset())) open.remove(record.offset());
                }
                consumer.commitSync().values().forEach(error -> require(error.isEmpty(), "an acknowledgement fails: " + error));
                return open.isEmpty();
            });
        }
    }

    private void requireCopies(long end) throws Exception {
        until("the group has finished all records", () -> startOffset() == end);
        Set<Long> copied = new HashSet<>();
        try (var reader = clients.reader(QUEUE)) {
            until("two of three records are in the queue", () -> {
                reader.poll(Duration.ofMillis(200)).forEach(letter -> copied.add(check(letter)));
                return copied.size() == end * 2 / 3;
            });
        }
    }

    /** Checks a copy, and returns the offset of its original. */
    private static long check(ConsumerRecord<String, String> letter) {
        Map<String, String> headers = new HashMap<>();
        letter.headers().forEach(header -> headers.put(header.key(), text(header.value())));
        long offset = Long.parseLong(headers.get("__dlq.errors.offset"));
        var expected = Map.of(
            "trace", "trace " + offset,
            "__dlq.errors.topic", JOBS,
            "__dlq.errors.partition", "0",
            "__dlq.errors.group", GROUP,
            "__dlq.errors.delivery.count", "" + deliveriesOf(offset));
        require(typeOf(offset) != AcknowledgeType.ACCEPT, "an accepted record was copied: " + letter);
        require(("key " + offset).equals(letter.key()) && ("value " + offset).equals(letter.value()), "a wrong copy: " + letter);
        require(headers.entrySet().containsAll(expected.entrySet()), "wrong headers: " + headers);
        require(headers.containsKey("__dlq.errors.message"), "no cause: " + headers);
        return offset;
    }

    private long startOffset() {
        var offsets = clients.admin().listShareGroupOffsets(Map.of(GROUP, new ListShareGroupOffsetsSpec()));
        return get(offsets.partitionsToOffsetInfo(GROUP)).get(new TopicPartition(JOBS, 0)).startOffset();
    }

    private static AcknowledgeType typeOf(long offset) {
        return CYCLE.get((int) offset % CYCLE.size());
    }

    private static int deliveriesOf(long offset) {
        return typeOf(offset) == AcknowledgeType.RELEASE ? DELIVERY_LIMIT : 1;
    }
}
