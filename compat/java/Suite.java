import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.serialization.*;

/**
 * Tests the Java client against the broker. The exit code is 0 if all checks succeed.
 *
 * <pre>
 *   Suite HOST:PORT                    the whole scenario
 *   Suite HOST:PORT TOPIC GROUP COUNT  one process of a group: consumes and commits COUNT records, prints their positions
 * </pre>
 *
 * Record n is sent to partition n % 4. The record at (partition, offset) is therefore number offset * 4 +
 * partition, and every consumer can check a record by its position alone.
 */
public class Suite extends Checks {
    static final int COUNT = 10_000;
    static final int PARTITIONS = 4;
    static final int BROKERS = Integer.getInteger("suite.brokers", 1);
    /** The default replication factor that the cluster must have. */
    static final short REPLICAS = (short) (BROKERS < 3 ? 1 : 3);
    static final long FIRST_TIMESTAMP = 1_700_000_000_000L;
    static final long STEP_MS = 10;
    /** The three ways in which a member takes part in a group. */
    static final Map<String, Object> EAGER =
        Map.of("partition.assignment.strategy", RangeAssignor.class.getName(), "heartbeat.interval.ms", 300);
    static final Map<String, Object> COOPERATIVE =
        with(EAGER, "partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
    static final Map<String, Object> CONSUMER = Map.of("group.protocol", "consumer");

    final String bootstrap;
    final Admin admin;
    final String run = "java-" + UUID.randomUUID().toString().substring(0, 6);

    Suite(String bootstrap) {
        this.bootstrap = bootstrap;
        this.admin = Admin.create(Map.of("bootstrap.servers", bootstrap));
    }

    public static void main(String[] args) throws Exception {
        Suite suite = new Suite(args[0]);
        if (args.length > 1) {
            suite.oneProcess(args[1], args[2], Integer.parseInt(args[3]));
            return;
        }
        try {
            suite.scenario();
        } catch (Throwable failure) {
            failure.printStackTrace();
            // Members that are still running must not keep the process alive.
            System.exit(1);
        }
        suite.admin.close();
    }

    void scenario() throws Exception {
        step("topics", this::topics);
        for (String codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) {
            step("10,000 records, " + codec, () -> codecRoundTrip(codec));
        }
        step("seek by offset", this::seekByOffset);
        step("seek by time", this::seekByTime);
        step("two members and a rebalance, eager", () -> rebalance("eager", EAGER, EAGER));
        step("two members and a rebalance, cooperative", () -> rebalance("cooperative", COOPERATIVE, COOPERATIVE));
        step("two members and a rebalance, KIP-848", () -> rebalance("uniform", CONSUMER, CONSUMER));
        step("a classic group is upgraded and downgraded, eager", () -> rebalance("up-eager", EAGER, CONSUMER));
        step("a classic group is upgraded and downgraded, cooperative", () -> rebalance("up", COOPERATIVE, CONSUMER));
        step("a classic member joins a group of KIP-848", () -> rebalance("mixed", CONSUMER, COOPERATIVE));
        step("static members", () -> staticMembers("static", EAGER));
        step("static members, KIP-848", () -> staticMembers("static-uniform", CONSUMER));
        step("a regular expression and the range assignor", this::regularExpression);
        step("commits resumed by another process", this::resume);
        step("idempotent production", this::idempotent);
        step("transactions", this::transactions);
        step("console producer and consumer", this::console);
        step("configs", this::configs);
        step("partitions and records", this::partitionsAndRecords);
        step("groups", this::groups);
        step("share group", this::shareGroup);
        step("cluster", this::cluster);
        step("special offsets", this::specialOffsets);
        step("what is not configured", this::notConfigured);
        step("reassignment by Kafka's tool", this::reassignment);
        step("delete topics", this::deleteTopics);
    }

    // -- records ---------------------------------------------------------------------------------------------------

    static byte[] key(int n) {
        return n % 50 == 49 ? null : bytes("key-" + n % 997);
    }

    static byte[] value(String name, int n) {
        if (n % 101 == 100 && key(n) != null) return null;
        return bytes(name + ":" + n + ":" + String.valueOf((char) ('a' + n % 26)).repeat(n * 7 % 200));
    }

    static List<Header> headers(int n) {
        if (n % 10 == 3) return List.of();
        byte[] raw = {(byte) n, 0, (byte) 255};
        return List.of(header("n", bytes("" + n)), header("n", bytes("again")), header("bin", raw), header("nil", null));
    }

    static Header header(String name, byte[] value) {
        return new RecordHeader(name, value);
    }

    static long timestamp(int n) {
        return FIRST_TIMESTAMP + n * STEP_MS;
    }

    static ProducerRecord<byte[], byte[]> record(String topic, String name, int n, boolean place) {
        Integer partition = place ? n % PARTITIONS : null;
        return new ProducerRecord<>(topic, partition, timestamp(n), key(n), value(name, n), headers(n));
    }

    /** Checks all parts of record n. */
    static void check(ConsumerRecord<byte[], byte[]> found, String name, int n) {
        String where = found.topic() + "-" + found.partition() + "@" + found.offset();
        require(Arrays.equals(found.key(), key(n)), where + ": key " + text(found.key()));
        require(Arrays.equals(found.value(), value(name, n)), where + ": value " + text(found.value()));
        require(found.timestamp() == timestamp(n), where + ": timestamp " + found.timestamp());
        require(Arrays.asList(found.headers().toArray()).equals(headers(n)), where + ": headers " + found.headers());
    }

    static int numberAt(ConsumerRecord<?, ?> found) {
        return (int) found.offset() * PARTITIONS + found.partition();
    }

    // -- steps -----------------------------------------------------------------------------------------------------

    void topics() throws Exception {
        admin.createTopics(List.of(new NewTopic(run, Optional.of(3), Optional.empty()))).all().get();
        until("the topic is listed", () -> names().contains(run));
        expect(TopicExistsException.class, () -> admin.createTopics(List.of(new NewTopic(run, 3, REPLICAS))).all().get());
        expect(InvalidTopicException.class, () -> create("not a name", 1));
        short tooMany = (short) (admin.describeCluster().nodes().get().size() + 1);
        expect(InvalidReplicationFactorException.class,
            () -> admin.createTopics(List.of(new NewTopic(run + "-many", 1, tooMany))).all().get());
        expect(InvalidPartitionsException.class, () -> create(run + "-none", 0));
        TopicDescription topic = describe(run);
        require(topic.partitions().size() == 3, "partitions: " + topic);
        require(!topic.topicId().equals(Uuid.ZERO_UUID), "no topic id");
        for (TopicPartitionInfo partition : topic.partitions()) {
            require(partition.leader() != null && partition.replicas().size() == REPLICAS, "" + partition);
        }
        until("all replicas are in sync", () -> describe(run).partitions().stream().allMatch(p -> p.isr().size() == REPLICAS));
    }

    void codecRoundTrip(String codec) throws Exception {
        String topic = create(run + "-" + codec, PARTITIONS);
        List<RecordMetadata> acked = produce(topic, codec, 0, COUNT, true,
            Map.of("compression.type", codec, "enable.idempotence", false));
        for (int n = 0; n < COUNT; n++) {
            RecordMetadata ack = acked.get(n);
            require(ack.partition() == n % PARTITIONS && ack.offset() == n / PARTITIONS, "record " + n + " is at " + ack);
        }
        try (Consumer<byte[], byte[]> consumer = consumer(null, Map.of())) {
            consumer.assign(partitions(topic));
            consumer.seekToBeginning(consumer.assignment());
            long[] next = new long[PARTITIONS];
            for (ConsumerRecord<byte[], byte[]> found : take(consumer, COUNT)) {
                require(found.offset() == next[found.partition()]++, "offset " + found.offset());
                check(found, codec, numberAt(found));
            }
            Collection<Long> ends = consumer.endOffsets(partitions(topic)).values();
            require(ends.stream().allMatch(end -> end == COUNT / PARTITIONS), "ends " + ends);
        }
    }

    void seekByOffset() {
        try (Consumer<byte[], byte[]> consumer = consumer(null, Map.of())) {
            consumer.assign(partitions(source()));
            consumer.pause(partitions(source()));
            for (int n : new int[] {0, 4321, 77, COUNT - 1}) {
                TopicPartition there = new TopicPartition(source(), n % PARTITIONS);
                consumer.resume(List.of(there));
                consumer.seek(there, n / PARTITIONS);
                check(take(consumer, 1).get(0), "none", n);
                consumer.pause(List.of(there));
            }
        }
        Map<String, Object> none = Map.of("auto.offset.reset", "none");
        try (Consumer<byte[], byte[]> consumer = consumer(null, none)) {
            consumer.assign(List.of(new TopicPartition(source(), 0)));
            consumer.seek(new TopicPartition(source(), 0), COUNT);
            try {
                take(consumer, 1);
            } catch (org.apache.kafka.clients.consumer.OffsetOutOfRangeException outOfRange) {
                return;
            }
        }
        throw new AssertionError("an offset beyond the end was served");
    }

    void seekByTime() throws Exception {
        try (Consumer<byte[], byte[]> consumer = consumer(null, Map.of())) {
            for (int n : new int[] {0, 1, 4321, COUNT - 1}) {
                for (long timestamp : new long[] {timestamp(n), timestamp(n) - STEP_MS / 2}) {
                    consumer.offsetsForTimes(byPartition(source(), p -> timestamp)).forEach((partition, found) -> {
                        int first = firstFrom(n, partition.partition());
                        if (first >= COUNT) {
                            require(found == null, partition + " has nothing from " + timestamp + " on, but " + found);
                        } else {
                            require(found.offset() == first / PARTITIONS, partition + " from " + timestamp + ": " + found);
                            require(found.timestamp() == timestamp(first), partition + ": " + found);
                        }
                    });
                }
            }
        }
        TopicPartition one = new TopicPartition(source(), 1);
        long newest = admin.listOffsets(Map.of(one, OffsetSpec.maxTimestamp())).all().get().get(one).offset();
        require(newest == COUNT / PARTITIONS - 1, "the newest record is at " + newest);
    }

    /** Returns the number of the first record from n on that is in this partition. */
    static int firstFrom(int n, int partition) {
        return n + Math.floorMod(partition - n, PARTITIONS);
    }

    void rebalance(String name, Map<String, Object> firstHow, Map<String, Object> secondHow) throws Exception {
        String group = run + "-" + name;
        Member first = new Member(group, firstHow);
        first.until(4);
        Member second = new Member(group, secondHow);
        first.until(2);
        second.until(2);
        require(Collections.disjoint(first.assigned, second.assigned), first.assigned + " and " + second.assigned);
        Set<Long> places = new ConcurrentSkipListSet<>();
        until("all records are consumed", () -> {
            places.addAll(first.places);
            places.addAll(second.places);
            return places.size() == COUNT;
        });
        requireType(group, firstHow == CONSUMER || secondHow == CONSUMER);
        second.leave();
        first.until(4);
        requireType(group, firstHow == CONSUMER);
        // Records that were not committed before their partition moved are consumed again.
        until("all records are committed", () -> get(admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata())
            .values().stream().mapToLong(OffsetAndMetadata::offset).sum() == COUNT);
        first.leave();
        Map<TopicPartition, OffsetAndMetadata> committed = committed(group);
        require(committed.values().stream().allMatch(at -> at.offset() == COUNT / PARTITIONS), "committed " + committed);
        require(committed.size() == PARTITIONS, "committed " + committed);
    }

    void requireType(String group, boolean assignedByBroker) throws Exception {
        ConsumerGroupDescription described = admin.describeConsumerGroups(List.of(group)).all().get().get(group);
        require(described.type() == (assignedByBroker ? GroupType.CONSUMER : GroupType.CLASSIC), "" + described);
    }

    /** The broker matches the expression, also with topics that appear or grow later. */
    void regularExpression() throws Exception {
        String group = run + "-matching";
        create(group + "-a", 1);
        try (Consumer<byte[], byte[]> consumer = consumer(group, with(CONSUMER, "group.remote.assignor", "range"))) {
            consumer.subscribe(new SubscriptionPattern(java.util.regex.Pattern.quote(group) + "-[ab]"));
            pollUntil(consumer, 1);
            create(group + "-ab", 5);
            create(group + "-b", 1);
            admin.createPartitions(Map.of(group + "-a", NewPartitions.increaseTo(2))).all().get();
            pollUntil(consumer, 3);
            ConsumerGroupDescription described = admin.describeConsumerGroups(List.of(group)).all().get().get(group);
            MemberDescription member = described.members().iterator().next();
            require(described.partitionAssignor().equals("range"), "" + described);
            require(member.assignment().topicPartitions().equals(consumer.assignment()), "" + described);
            expect(GroupNotEmptyException.class, () -> admin.deleteConsumerGroups(List.of(group)).all().get());
        }
        admin.deleteConsumerGroups(List.of(group)).all().get();
    }

    static void pollUntil(Consumer<?, ?> consumer, int partitions) throws Exception {
        until("the member has " + partitions + " partitions", () -> {
            consumer.poll(Duration.ofMillis(50));
            return consumer.assignment().size() == partitions;
        });
    }

    static Map<String, Object> with(Map<String, Object> config, String name, Object value) {
        Map<String, Object> more = new HashMap<>(config);
        more.put(name, value);
        return more;
    }

    /** A static member that returns gets its partitions back without a rebalance. */
    void staticMembers(String name, Map<String, Object> how) throws Exception {
        String group = run + "-" + name;
        Member first = new Member(group, with(how, "group.instance.id", "one"));
        first.until(4);
        Member second = new Member(group, with(how, "group.instance.id", "two"));
        first.until(2);
        second.until(2);
        int before = first.rebalances;
        Set<Integer> had = Set.copyOf(second.assigned);
        second.leave();
        Member again = new Member(group, with(how, "group.instance.id", "two"));
        again.until(2);
        require(again.assigned.equals(had), "had " + had + ", has " + again.assigned);
        require(first.rebalances == before, "the other member was disturbed");
        again.leave();
        List<MemberToRemove> gone = List.of(new MemberToRemove("two"));
        admin.removeMembersFromConsumerGroup(group, new RemoveMembersFromConsumerGroupOptions(gone)).all().get();
        first.until(4);
        first.leave();
    }

    void resume() throws Exception {
        String group = run + "-resumed";
        Set<String> places = new HashSet<>();
        for (int count : new int[] {4_000, COUNT - 4_000 - 7, 7}) {
            List<String> got = runTool(null, "Suite", bootstrap, source(), group, "" + count);
            require(got.size() == count, "asked for " + count + ", got " + got.size());
            got.forEach(place -> require(places.add(place), place + " came twice"));
        }
        require(places.size() == COUNT, places.size() + " places");
    }

    void oneProcess(String topic, String group, int count) {
        try (Consumer<byte[], byte[]> consumer = consumer(group, Map.of("max.poll.records", 100))) {
            consumer.subscribe(List.of(topic));
            List<ConsumerRecord<byte[], byte[]>> records = take(consumer, count);
            Map<TopicPartition, OffsetAndMetadata> next = new HashMap<>();
            for (ConsumerRecord<byte[], byte[]> found : records.subList(0, count)) {
                check(found, "none", numberAt(found));
                next.put(new TopicPartition(topic, found.partition()), new OffsetAndMetadata(found.offset() + 1, "mine"));
                System.out.println(found.partition() + " " + found.offset());
            }
            consumer.commitSync(next);
        }
    }

    /** Uses the client's defaults: idempotence, acks=all, five requests in flight. The client chooses the partition. */
    void idempotent() throws Exception {
        String topic = create(run + "-idempotent", PARTITIONS);
        List<RecordMetadata> acked = produce(topic, "once", 0, COUNT, false, Map.of("compression.type", "lz4"));
        Map<List<Long>, Integer> byPlace = new HashMap<>();
        Map<String, RecordMetadata> lastOfKey = new HashMap<>();
        for (int n = 0; n < COUNT; n++) {
            RecordMetadata ack = acked.get(n);
            require(byPlace.put(List.of((long) ack.partition(), ack.offset()), n) == null, "two records at " + ack);
            RecordMetadata before = key(n) == null ? null : lastOfKey.put(text(key(n)), ack);
            require(before == null || before.partition() == ack.partition() && before.offset() < ack.offset(), "order of " + ack);
        }
        try (Consumer<byte[], byte[]> consumer = consumer(null, Map.of())) {
            consumer.assign(partitions(topic));
            consumer.seekToBeginning(consumer.assignment());
            for (ConsumerRecord<byte[], byte[]> found : take(consumer, COUNT)) {
                Integer n = byPlace.remove(List.of((long) found.partition(), found.offset()));
                require(n != null, "nobody produced " + found);
                check(found, "once", n);
            }
            long total = consumer.endOffsets(partitions(topic)).values().stream().mapToLong(Long::longValue).sum();
            require(total == COUNT, "there are " + total);
        }
        var producers = admin.describeProducers(partitions(topic)).all().get().values();
        require(producers.stream().anyMatch(state -> !state.activeProducers().isEmpty()), "no producer is known");
    }

    /** Aborts a transaction, commits one, and fences the producer in the middle of a third one. */
    void transactions() throws Exception {
        String name = create(run + "-transactions", PARTITIONS);
        try (Producer<byte[], byte[]> first = transactional(name);
                Consumer<byte[], byte[]> reader = consumer(name, Map.of("isolation.level", "read_committed"))) {
            reader.assign(partitions(name));
            beginWith(first, name, 0, reader);
            require(reader.endOffsets(partitions(name)).equals(byPartition(name, p -> 0L)), "an open transaction is stable");
            require(committed(name).isEmpty(), "the offsets of an open transaction are visible");
            first.abortTransaction();
            beginWith(first, name, PARTITIONS, reader);
            first.commitTransaction();
            beginWith(first, name, 2 * PARTITIONS, reader);
            TransactionDescription open = get(admin.describeTransactions(List.of(name)).description(name));
            require(open.state() == TransactionState.ONGOING && open.topicPartitions().containsAll(partitions(name)), "" + open);
            require(get(admin.listTransactions().all()).stream().anyMatch(listed -> listed.transactionalId().equals(name)), "not listed");
            try (Producer<byte[], byte[]> second = transactional(name)) {
                expect(ProducerFencedException.class, first::commitTransaction);
                OffsetAndMetadata offset = reader.committed(Set.copyOf(partitions(name))).get(partitions(name).get(0));
                require(offset.offset() == PARTITIONS, "committed " + offset);
                beginWith(second, name, 3 * PARTITIONS, reader);
                second.commitTransaction();
            }
            partitions(name).forEach(partition -> reader.seek(partition, 0));
            int[] seen = new int[PARTITIONS];
            for (ConsumerRecord<byte[], byte[]> found : take(reader, 2 * PARTITIONS)) {
                int transaction = 1 + 2 * seen[found.partition()]++;
                check(found, name, transaction * PARTITIONS + found.partition());
            }
        }
    }

    /** Begins a transaction with the records from n on, one in each partition, and with the offset n for a group. */
    void beginWith(Producer<byte[], byte[]> producer, String topic, int n, Consumer<?, ?> member) {
        producer.beginTransaction();
        for (int p = 0; p < PARTITIONS; p++) get(producer.send(record(topic, topic, n + p, true)));
        producer.sendOffsetsToTransaction(Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(n)), member.groupMetadata());
    }

    Producer<byte[], byte[]> transactional(String id) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "transactional.id", id);
        Producer<byte[], byte[]> producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
        producer.initTransactions();
        return producer;
    }

    void console() throws Exception {
        String topic = create(run + "-console", 1);
        String lines = IntStream.range(0, 500).mapToObj(n -> "h:" + n + "\tk" + n + "\tvalue " + n + "\n").collect(Collectors.joining());
        runTool(lines, "org.apache.kafka.tools.ConsoleProducer", "--bootstrap-server", bootstrap, "--topic", topic,
            "--reader-property", "parse.key=true", "--reader-property", "parse.headers=true", "--compression-codec", "zstd");
        List<String> got = runTool(null, "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", bootstrap,
            "--topic", topic, "--from-beginning", "--max-messages", "500", "--group", run + "-console",
            "--formatter-property", "print.key=true", "--formatter-property", "print.headers=true",
            "--formatter-property", "print.offset=true");
        List<String> wanted = IntStream.range(0, 500)
            .mapToObj(n -> "Offset:" + n + "\th:" + n + "\tk" + n + "\tvalue " + n).toList();
        require(got.equals(wanted), "the console consumer printed " + got.stream().limit(3).toList() + " ...");
    }

    void configs() throws Exception {
        String topic = run + "-configs";
        NewTopic wish = new NewTopic(topic, 1, REPLICAS).configs(Map.of("retention.ms", "123456"));
        admin.createTopics(List.of(wish)).all().get();
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        ConfigEntry retention = config(resource, "retention.ms");
        require(retention.value().equals("123456"), "" + retention);
        require(retention.source() == ConfigEntry.ConfigSource.DYNAMIC_TOPIC_CONFIG, "" + retention);
        require(retention.type() == ConfigEntry.ConfigType.LONG && !retention.isReadOnly() && !retention.isSensitive(), "" + retention);
        require(config(resource, "max.message.bytes").isDefault(), "" + config(resource, "max.message.bytes"));
        synonyms(resource, "max.message.bytes", "message.max.bytes=1048588 DEFAULT_CONFIG");
        synonyms(resource, "retention.ms", "retention.ms=123456 DYNAMIC_TOPIC_CONFIG");
        synonyms(resource, "segment.ms");
        synonyms(resource, "leader.replication.throttled.replicas");
        alter(resource, "max.message.bytes", "2000", AlterConfigOp.OpType.SET);
        alter(resource, "retention.ms", "", AlterConfigOp.OpType.DELETE);
        alter(resource, "cleanup.policy", "compact", AlterConfigOp.OpType.APPEND);
        until("the configs are changed", () -> config(resource, "max.message.bytes").value().equals("2000")
            && config(resource, "retention.ms").isDefault() && config(resource, "cleanup.policy").value().equals("delete,compact"));
        expect(InvalidConfigurationException.class, () -> alter(resource, "no.such.config", "1", AlterConfigOp.OpType.SET));
        expect(InvalidConfigurationException.class, () -> alter(resource, "retention.ms", "soon", AlterConfigOp.OpType.SET));
        expect(RecordTooLargeException.class, () -> produceOne(topic, new byte[5000]));
        ConfigResource broker = new ConfigResource(ConfigResource.Type.BROKER, "" + node().id());
        require(config(broker, "num.partitions").value().equals("4"), "" + config(broker, "num.partitions"));
        require(config(broker, "num.partitions").isReadOnly(), "" + config(broker, "num.partitions"));
        synonyms(broker, "num.partitions", "num.partitions=4 STATIC_BROKER_CONFIG", "num.partitions=1 DEFAULT_CONFIG");
        require(config(broker, "log.retention.ms").value() == null, "" + config(broker, "log.retention.ms"));
        for (String name : List.of("log.cleaner.backoff.ms", "log.cleaner.dedupe.buffer.size")) {
            alter(broker, name, "2000000", AlterConfigOp.OpType.SET);
            until(name + " is changed", () -> config(broker, name).value().equals("2000000"));
            require(config(broker, name).source() == ConfigEntry.ConfigSource.DYNAMIC_BROKER_CONFIG, "" + config(broker, name));
            alter(broker, name, "", AlterConfigOp.OpType.DELETE);
        }
        expect(UnknownTopicOrPartitionException.class,
            () -> config(new ConfigResource(ConfigResource.Type.TOPIC, run + "-missing"), "retention.ms"));
        admin.deleteTopics(List.of(topic)).all().get();
    }

    /** Checks the synonyms of a setting, in order of precedence. */
    void synonyms(ConfigResource resource, String name, String... wanted) {
        DescribeConfigsOptions all = new DescribeConfigsOptions().includeSynonyms(true).includeDocumentation(true);
        ConfigEntry entry = get(admin.describeConfigs(List.of(resource), all).all()).get(resource).get(name);
        List<String> found = entry.synonyms().stream().map(s -> s.name() + "=" + s.value() + " " + s.source()).toList();
        require(found.equals(List.of(wanted)), name + " has the synonyms " + found);
        require(entry.documentation() != null && !entry.documentation().isEmpty(), name + " has no documentation");
    }

    void partitionsAndRecords() throws Exception {
        String topic = create(run + "-grown", 1);
        for (int n = 0; n < 10; n++) produceOne(topic, bytes("value " + n));
        admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(3))).all().get();
        until("there are three partitions", () -> describe(topic).partitions().size() == 3);
        expect(InvalidPartitionsException.class,
            () -> admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(2))).all().get());
        TopicPartition zero = new TopicPartition(topic, 0);
        long low = admin.deleteRecords(Map.of(zero, RecordsToDelete.beforeOffset(6))).lowWatermarks().get(zero).get().lowWatermark();
        require(low == 6, "the low watermark is " + low);
        expect(org.apache.kafka.common.errors.OffsetOutOfRangeException.class,
            () -> admin.deleteRecords(Map.of(zero, RecordsToDelete.beforeOffset(60))).all().get());
        try (Consumer<byte[], byte[]> consumer = consumer(null, Map.of())) {
            consumer.assign(List.of(zero));
            consumer.seekToBeginning(List.of(zero));
            require(text(take(consumer, 4).get(0).value()).equals("value 6"), "the first record left");
            require(consumer.beginningOffsets(List.of(zero)).get(zero) == 6, "the beginning");
        }
        admin.deleteTopics(List.of(topic)).all().get();
    }

    void groups() throws Exception {
        String group = run + "-groups";
        TopicPartition zero = new TopicPartition(source(), 0);
        Member member = new Member(group, Map.of());
        member.until(4);
        until("it has committed", () -> committed(group).size() == 4);
        GroupDescription busy = new GroupDescription(admin.describeClassicGroups(List.of(group)).all().get().get(group));
        require(busy.state.equals("STABLE") && busy.members == 1 && busy.partitions == 4, "" + busy);
        expect(GroupNotEmptyException.class, () -> admin.deleteConsumerGroups(List.of(group)).all().get());
        expect(GroupSubscribedToTopicException.class,
            () -> admin.deleteConsumerGroupOffsets(group, Set.of(zero)).all().get());
        member.leave();
        until("the group is listed", () -> get(admin.listGroups().all()).stream().anyMatch(g -> g.groupId().equals(group)));
        admin.alterConsumerGroupOffsets(group, Map.of(zero, new OffsetAndMetadata(17, "seventeen"))).all().get();
        OffsetAndMetadata altered = committed(group).get(zero);
        require(altered.offset() == 17 && altered.metadata().equals("seventeen"), "altered to " + altered);
        admin.deleteConsumerGroupOffsets(group, Set.of(zero)).all().get();
        require(committed(group).get(zero) == null, "the offset is still there");
        admin.deleteConsumerGroups(List.of(group)).all().get();
        require(get(admin.listGroups().all()).stream().noneMatch(g -> g.groupId().equals(group)), "the group is still there");
    }

    /** The parts of a group's description that are checked, for both kinds of groups. */
    record GroupDescription(String state, int members, int partitions) {
        GroupDescription(ClassicGroupDescription found) {
            this(found.state().name(), found.members().size(),
                found.members().stream().mapToInt(member -> member.assignment().topicPartitions().size()).sum());
        }
    }

    void cluster() throws Exception {
        // One node for each broker, or one for each shard.
        Set<Integer> nodes = admin.describeCluster().nodes().get().stream().map(Node::id).collect(Collectors.toSet());
        require(!admin.describeCluster().clusterId().get().isEmpty(), "cluster id");
        require(nodes.contains(admin.describeCluster().controller().get().id()), "the controller is no node");
        long size = 0;
        Map<Integer, Set<Integer>> places = new TreeMap<>();
        for (var node : admin.describeLogDirs(nodes).allDescriptions().get().entrySet()) {
            for (LogDirDescription dir : node.getValue().values()) {
                for (var replica : dir.replicaInfos().entrySet()) {
                    if (replica.getKey().topic().equals(source())) {
                        Set<Integer> holders = places.computeIfAbsent(replica.getKey().partition(), p -> new TreeSet<>());
                        require(holders.add(node.getKey()), replica.getKey() + " is twice on " + node.getKey());
                        size += replica.getValue().size();
                    }
                }
            }
        }
        Map<Integer, Set<Integer>> assigned = new TreeMap<>();
        describe(source()).partitions().forEach(partition -> assigned.put(partition.partition(), Set.copyOf(replicas(partition))));
        require(places.equals(assigned), "the logs are on " + places + ", but assigned to " + assigned);
        require(size > REPLICAS * 100 * COUNT / 10, source() + " takes " + size + " bytes on disk");
        require(admin.listPartitionReassignments().reassignments().get().isEmpty(), "reassignments");
        var elected = admin.electLeaders(ElectionType.PREFERRED, Set.of(new TopicPartition(source(), 0))).partitions().get();
        elected.values().forEach(outcome -> require(
            outcome.isEmpty() || outcome.get() instanceof ElectionNotNeededException, "election: " + outcome));
        require(admin.describeFeatures().featureMetadata().get() != null, "features");
    }

    void specialOffsets() {
        TopicPartition zero = new TopicPartition(source(), 0);
        long end = COUNT / PARTITIONS;
        Map<OffsetSpec, Long> wanted = Map.of(OffsetSpec.earliest(), 0L, OffsetSpec.latest(), end,
            OffsetSpec.maxTimestamp(), end - 1, OffsetSpec.earliestLocal(), 0L, OffsetSpec.latestTiered(), -1L,
            OffsetSpec.earliestPendingUpload(), -1L);
        wanted.forEach((spec, offset) -> {
            long found = get(admin.listOffsets(Map.of(zero, spec)).all()).get(zero).offset();
            require(found == offset, spec.getClass().getSimpleName() + " is at " + found);
        });
    }

    /** Admin calls about security and quotas, which are not configured. */
    void notConfigured() throws Exception {
        QuorumInfo quorum = admin.describeMetadataQuorum().quorumInfo().get();
        require(quorum.voters().size() >= REPLICAS && quorum.voters().size() + quorum.observers().size() == BROKERS, "" + quorum);
        List<Integer> current = quorum.voters().stream().filter(voter -> voter.logEndOffset() >= quorum.highWatermark())
            .map(QuorumInfo.ReplicaState::replicaId).toList();
        require(current.contains(quorum.leaderId()) && current.size() > quorum.voters().size() / 2, "" + quorum);
        require(quorum.nodes().containsKey(quorum.leaderId()), "" + quorum);
        require(admin.describeFeatures().featureMetadata().get().finalizedFeatures().containsKey("metadata.version"), "features");
        var resources = admin.listConfigResources(Set.of(ConfigResource.Type.TOPIC), new ListConfigResourcesOptions()).all().get();
        require(resources.contains(new ConfigResource(ConfigResource.Type.TOPIC, source())), "" + resources);
        var types = Set.of(ConfigResource.Type.GROUP, ConfigResource.Type.CLIENT_METRICS);
        var others = List.copyOf(admin.listConfigResources(types, new ListConfigResourcesOptions()).all().get());
        require(others.equals(List.of(new ConfigResource(ConfigResource.Type.GROUP, run + "-share"))), "" + others);
        require(admin.describeClientQuotas(org.apache.kafka.common.quota.ClientQuotaFilter.all()).entities().get().isEmpty(), "quotas");
        require(admin.describeUserScramCredentials().users().get().isEmpty(), "SCRAM users");
        expect(ResourceNotFoundException.class, () -> admin.describeUserScramCredentials(List.of("nobody")).description("nobody").get());
        expect(SecurityDisabledException.class,
            () -> admin.describeAcls(org.apache.kafka.common.acl.AclBindingFilter.ANY).values().get());
        int leader = describe(source()).partitions().get(0).leader().id();
        TopicPartitionReplica replica = new TopicPartitionReplica(source(), 0, leader);
        String here = admin.describeLogDirs(List.of(leader)).allDescriptions().get().get(leader).keySet().iterator().next();
        admin.alterReplicaLogDirs(Map.of(replica, here)).all().get();
        expect(LogDirNotFoundException.class, () -> admin.alterReplicaLogDirs(Map.of(replica, here + "-other")).all().get());
    }

    /** Sets throttles, moves a partition to its current place, and removes the throttles. */
    void reassignment() throws Exception {
        TopicPartitionInfo zero = describe(source()).partitions().get(0);
        java.nio.file.Path plan = java.nio.file.Files.createTempFile("reassign", ".json");
        java.nio.file.Files.writeString(plan, String.format(
            "{\"version\":1,\"partitions\":[{\"topic\":\"%s\",\"partition\":0,\"replicas\":%s}]}", source(), replicas(zero)));
        try {
            String done = "Reassignment of partition " + source() + "-0 is completed.";
            reassign(plan, "Successfully started", "--execute", "--throttle", "1000000",
                "--replica-alter-log-dirs-throttle", "1000000");
            reassign(plan, done, "--verify");
            reassign(plan, "None of the specified partition reassignments are active", "--cancel");
        } finally {
            java.nio.file.Files.delete(plan);
        }
        ConfigResource broker = new ConfigResource(ConfigResource.Type.BROKER, "" + zero.leader().id());
        for (ConfigResource resource : List.of(broker, new ConfigResource(ConfigResource.Type.TOPIC, source()))) {
            for (ConfigEntry entry : get(admin.describeConfigs(List.of(resource)).all()).get(resource).entries()) {
                boolean isThrottle = entry.name().contains("throttled") || entry.name().startsWith("replica.alter.log.dirs.io");
                require(!isThrottle || entry.isDefault(), "left behind: " + entry);
            }
        }
    }

    void reassign(java.nio.file.Path plan, String expected, String... words) throws Exception {
        List<String> command = new ArrayList<>(List.of("org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
            "--bootstrap-server", bootstrap, "--reassignment-json-file", plan.toString()));
        command.addAll(List.of(words));
        List<String> lines = runTool(null, command.toArray(String[]::new));
        require(lines.stream().anyMatch(line -> line.contains(expected)), words[0] + " printed " + lines);
    }

    void deleteTopics() throws Exception {
        List<String> mine = names().stream().filter(name -> name.startsWith(run)).toList();
        admin.deleteTopics(mine).all().get();
        until("the topics are gone", () -> Collections.disjoint(names(), mine));
        expect(UnknownTopicOrPartitionException.class, () -> admin.deleteTopics(List.of(run)).all().get());
    }

    // -- a member of a group ---------------------------------------------------------------------------------------

    /** A consumer in its own thread. It checks the received records and commits after each poll. */
    class Member implements ConsumerRebalanceListener {
        final Set<Integer> assigned = new ConcurrentSkipListSet<>();
        final Set<Long> places = new ConcurrentSkipListSet<>();
        final AtomicBoolean leaving = new AtomicBoolean();
        final ExecutorService thread = Executors.newSingleThreadExecutor();
        final Future<?> end;
        volatile int rebalances;

        Member(String group, Map<String, Object> how) {
            this.end = thread.submit(() -> consume(group, how));
            thread.shutdown();
        }

        void consume(String group, Map<String, Object> how) {
            try (Consumer<byte[], byte[]> consumer = consumer(group, how)) {
                consumer.subscribe(List.of(source()), this);
                while (!leaving.get()) {
                    for (ConsumerRecord<byte[], byte[]> found : consumer.poll(Duration.ofMillis(50))) {
                        check(found, "none", numberAt(found));
                        places.add((long) numberAt(found));
                    }
                    commit(consumer);
                }
            }
        }

        void commit(Consumer<?, ?> consumer) {
            try {
                consumer.commitSync();
            } catch (RebalanceInProgressException | CommitFailedException moved) {
                // The new owner of the partitions receives the records again.
            }
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            partitions.forEach(partition -> assigned.add(partition.partition()));
            rebalances++;
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            partitions.forEach(partition -> assigned.remove(partition.partition()));
        }

        void until(int partitions) throws Exception {
            Suite.until("a member has " + partitions + " partitions", () -> {
                if (end.isDone()) get(end);
                return assigned.size() == partitions;
            });
        }

        void leave() throws Exception {
            leaving.set(true);
            get(end);
        }
    }

    // -- share groups ----------------------------------------------------------------------------------------------

    void shareGroup() throws Exception {
        String group = run + "-share";
        alter(new ConfigResource(ConfigResource.Type.GROUP, group), "share.auto.offset.reset", "earliest", AlterConfigOp.OpType.SET);
        try (var whole = shareConsumer(group, "batch_optimized"); var strict = shareConsumer(group, "record_limit")) {
            Set<Integer> accepted = new HashSet<>();
            until("all records are accepted", () -> {
                acceptOrRelease(whole, accepted);
                require(acceptOrRelease(strict, accepted) <= 300, "record_limit exceeds max.poll.records");
                return accepted.size() == COUNT;
            });
            require(get(admin.describeShareGroups(List.of(group)).all()).get(group).groupState() == GroupState.STABLE, "not stable");
            expect(GroupNotEmptyException.class, () -> admin.deleteShareGroups(List.of(group)).all().get());
        }
        require(shareOffsets(group).equals(byPartition(source(), p -> List.of((long) COUNT / PARTITIONS, 0L))), "" + shareOffsets(group));
        get(admin.alterShareGroupOffsets(group, byPartition(source(), p -> COUNT / PARTITIONS - 1L)).all());
        try (var again = shareConsumer(group, "batch_optimized")) {
            Set<Integer> accepted = new HashSet<>();
            until("the last records come again", () -> acceptOrRelease(again, accepted) >= 0 && accepted.size() >= PARTITIONS);
            require(Collections.min(accepted) == COUNT - PARTITIONS, "after the reset: " + accepted);
        }
        require(get(admin.listGroups(ListGroupsOptions.forShareGroups()).all()).stream().anyMatch(it -> it.groupId().equals(group)), "not listed");
        get(admin.deleteShareGroupOffsets(group, Set.of(source())).all());
        require(shareOffsets(group).isEmpty(), "offsets are left");
        get(admin.deleteShareGroups(List.of(group)).all());
    }

    ShareConsumer<byte[], byte[]> shareConsumer(String group, String mode) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", group, "fetch.max.wait.ms", 50,
            "share.acknowledgement.mode", "explicit", "share.acquire.mode", mode, "max.poll.records", 300);
        var consumer = new KafkaShareConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(source()));
        return consumer;
    }

    /** Polls once, and returns the number of records. Every 100th record is accepted only at its second delivery. */
    static int acceptOrRelease(ShareConsumer<byte[], byte[]> consumer, Set<Integer> accepted) {
        ConsumerRecords<byte[], byte[]> records = consumer.poll(Duration.ofMillis(50));
        for (ConsumerRecord<byte[], byte[]> found : records) {
            int n = numberAt(found);
            check(found, "none", n);
            boolean releases = n % 100 == 0 && found.deliveryCount().orElseThrow() == 1;
            consumer.acknowledge(found, releases ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
            require(releases || accepted.add(n), "record " + n + " came after its acceptance");
        }
        consumer.commitSync().forEach((partition, error) -> require(error.isEmpty(), partition + ": " + error));
        return records.count();
    }

    /** Returns the start offset and the lag of each partition. */
    Map<TopicPartition, List<Long>> shareOffsets(String group) {
        var listed = admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec())).partitionsToOffsetInfo(group);
        return get(listed).entrySet().stream().collect(
            Collectors.toMap(Map.Entry::getKey, it -> List.of(it.getValue().startOffset(), it.getValue().lag().orElse(-1L))));
    }

    // -- helpers of the steps --------------------------------------------------------------------------------

    String source() {
        return run + "-none";
    }

    String create(String topic, int partitions) throws Exception {
        // The records have old timestamps. Without this setting, the broker would correctly delete them.
        NewTopic wish = new NewTopic(topic, partitions, REPLICAS).configs(Map.of("retention.ms", "-1"));
        admin.createTopics(List.of(wish)).all().get();
        // Wait for the leaders. A partition without a leader refuses batches, and a producer without idempotence
        // would then reorder them.
        Map<TopicPartition, OffsetSpec> ends = IntStream.range(0, partitions).boxed()
            .collect(Collectors.toMap(p -> new TopicPartition(topic, p), p -> OffsetSpec.latest()));
        until("the partitions of " + topic + " are led", () -> isAnswered(admin.listOffsets(ends).all()));
        return topic;
    }

    static boolean isAnswered(KafkaFuture<?> future) {
        try {
            get(future);
            return true;
        } catch (RetriableException notYet) {
            return false;
        }
    }

    Set<String> names() {
        return get(admin.listTopics().names());
    }

    TopicDescription describe(String topic) {
        return get(admin.describeTopics(List.of(topic)).allTopicNames()).get(topic);
    }

    static List<Integer> replicas(TopicPartitionInfo partition) {
        return partition.replicas().stream().map(Node::id).toList();
    }

    Node node() {
        return get(admin.describeCluster().nodes()).iterator().next();
    }

    ConfigEntry config(ConfigResource resource, String name) {
        return get(admin.describeConfigs(List.of(resource)).all()).get(resource).get(name);
    }

    void alter(ConfigResource resource, String name, String value, AlterConfigOp.OpType how) {
        AlterConfigOp change = new AlterConfigOp(new ConfigEntry(name, value), how);
        get(admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all());
    }

    Map<TopicPartition, OffsetAndMetadata> committed(String group) {
        return get(admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata());
    }

    List<TopicPartition> partitions(String topic) {
        return IntStream.range(0, PARTITIONS).mapToObj(p -> new TopicPartition(topic, p)).toList();
    }

    <T> Map<TopicPartition, T> byPartition(String topic, java.util.function.IntFunction<T> what) {
        return partitions(topic).stream().collect(Collectors.toMap(p -> p, p -> what.apply(p.partition())));
    }

    Consumer<byte[], byte[]> consumer(String group, Map<String, Object> more) {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest",
            "enable.auto.commit", false));
        if (group != null) config.put("group.id", group);
        config.putAll(more);
        return new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    List<ConsumerRecord<byte[], byte[]>> take(Consumer<byte[], byte[]> consumer, int count) {
        List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        while (records.size() < count) {
            require(System.nanoTime() < deadline, records.size() + " of " + count + " records");
            consumer.poll(Duration.ofMillis(200)).forEach(records::add);
        }
        return records;
    }

    List<RecordMetadata> produce(String topic, String name, int from, int to, boolean place, Map<String, Object> more)
            throws Exception {
        Map<String, Object> config = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "acks", "all", "linger.ms", 5));
        config.putAll(more);
        try (Producer<byte[], byte[]> producer =
                new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            List<Future<RecordMetadata>> sent = new ArrayList<>();
            for (int n = from; n < to; n++) sent.add(producer.send(record(topic, name, n, place)));
            producer.flush();
            return sent.stream().map(ack -> get(ack)).toList();
        }
    }

    void produceOne(String topic, byte[] value) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap);
        try (Producer<byte[], byte[]> producer =
                new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            producer.send(new ProducerRecord<>(topic, value)).get();
        }
    }

    /** Runs another Java process with the same class path, and returns the lines of its output. */
    List<String> runTool(String input, String... words) throws Exception {
        List<String> command = new ArrayList<>(List.of(ProcessHandle.current().info().command().orElse("java"),
            "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", System.getProperty("java.class.path")));
        command.addAll(List.of(words));
        Process process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        try (var into = process.outputWriter()) {
            if (input != null) into.write(input);
        }
        List<String> lines = process.inputReader().lines().toList();
        require(process.waitFor() == 0, words[0] + " ended with " + process.exitValue());
        return lines;
    }
}
