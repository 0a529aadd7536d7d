import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.*;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.GroupType;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.state.HostInfo;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.tools.streams.StreamsGroupCommand;

/**
 * An application that counts the orders of each customer exactly once, while its group changes.
 *
 * <p>Each round writes one order for each customer, so the committed counts of a customer must be
 * 1, 2, 3 and so on. A lost offset or a task that runs twice repeats or skips a count.
 */
class StreamsSteps extends Checks {
    static final String GROUP = "shop", ORDERS = "orders", NAMES = "names", TOTALS = "totals", STORE = "counts";
    static final List<String> CUSTOMERS = List.of("a", "b", "c", "d", "e", "f", "g", "h");
    /** The repartition topic must get the number of the table, with which it is joined. */
    static final int ORDER_PARTITIONS = 3, NAME_PARTITIONS = 2;
    /** The numbers of the instances. Each announces its number as its port, and opens none. */
    static final int DYNAMIC = 1, STATIC = 2;

    private final Clients clients;
    private final Path state;
    private final Consumer<String, String> totals;
    private final Map<Integer, KafkaStreams> instances = new TreeMap<>();
    private final Map<String, Long> counts = new HashMap<>();
    private long rounds;

    StreamsSteps(Clients clients, Path state) {
        this.clients = clients;
        this.state = state;
        clients.create(ORDERS, ORDER_PARTITIONS, Map.of());
        clients.create(NAMES, NAME_PARTITIONS, Map.of());
        clients.create(TOTALS, 1, Map.of());
        totals = clients.reader(TOTALS);
    }

    void run() throws Exception {
        clients.configure(GROUP, Map.of("streams.num.standby.replicas", "1"));
        CUSTOMERS.forEach(it -> get(clients.producer().send(new ProducerRecord<>(NAMES, it, "name-" + it))));
        step("a new streams group", () -> continueAs(GroupType.STREAMS));
        step("its internal topics", this::requireInternalTopics);
        step("to a classic group", () -> continueAs(GroupType.CLASSIC));
        step("from a classic group", () -> continueAs(GroupType.STREAMS));
        step("a second instance, standby tasks and queries", this::addInstance);
        step("a static member restarts", this::restartStaticMember);
        step("kafka-streams-groups describes", this::describeWithTool);
        step("the coordinator is killed", this::killCoordinator);
        step("standby tasks take over", () -> {
            leave(DYNAMIC);
            playRound();
        });
        step("kafka-streams-groups resets and deletes", this::deleteWithTool);
        totals.close();
        System.out.println("result: Kafka Streams has counted " + rounds * CUSTOMERS.size() + " orders exactly once");
    }

    private static Topology topology() {
        var builder = new StreamsBuilder();
        builder.<String, String>stream(ORDERS)
            .selectKey((key, customer) -> customer)
            .repartition(Repartitioned.as("customers"))
            .groupByKey()
            .count(Materialized.as(STORE))
            .toStream()
            .join(builder.<String, String>table(NAMES, Materialized.as(NAMES)), (count, name) -> name + " " + count)
            .to(TOTALS);
        return builder.build();
    }

    private void start(int number, GroupType protocol) {
        var settings = new Properties();
        settings.putAll(Map.of(
            "bootstrap.servers", clients.bootstrap(),
            "application.id", GROUP,
            "application.server", "127.0.0.1:" + number,
            "group.protocol", protocol.name().toLowerCase(Locale.ROOT),
            "processing.guarantee", "exactly_once_v2",
            "state.dir", state.resolve("instance-" + number).toString(),
            "statestore.cache.max.bytes", 0,
            "default.key.serde", Serdes.StringSerde.class,
            "default.value.serde", Serdes.StringSerde.class));
        if (number == STATIC) settings.put("group.instance.id", "static");
        instances.put(number, new KafkaStreams(topology(), settings));
        instances.get(number).start();
    }

    private void leave(int number) {
        stop(number, CloseOptions.GroupMembershipOperation.LEAVE_GROUP);
    }

    private void stop(int number, CloseOptions.GroupMembershipOperation operation) {
        var options = CloseOptions.timeout(PATIENCE).withGroupMembershipOperation(operation);
        require(instances.remove(number).close(options), "instance " + number + " does not stop");
    }

    private void continueAs(GroupType protocol) throws Exception {
        if (instances.containsKey(DYNAMIC)) {
            leave(DYNAMIC);
            await("the group is empty", () -> listing().orElseThrow().groupState().orElseThrow() == GroupState.EMPTY);
        }
        start(DYNAMIC, protocol);
        playRound();
        require(listing().orElseThrow().type().orElseThrow() == protocol, "the group is " + listing());
    }

    private void requireInternalTopics() {
        Map.of("shop-customers-repartition", "delete", "shop-counts-changelog", "compact").forEach((name, policy) -> {
            var topic = get(clients.admin().describeTopics(List.of(name)).allTopicNames()).get(name);
            require(topic.partitions().size() == NAME_PARTITIONS, "wrong partitions: " + topic);
            var resource = new ConfigResource(ConfigResource.Type.TOPIC, name);
            var found = get(clients.admin().describeConfigs(List.of(resource)).all()).get(resource).get("cleanup.policy");
            require(found.value().equals(policy), name + " has " + found);
        });
    }

    private void addInstance() throws Exception {
        start(STATIC, GroupType.STREAMS);
        awaitSharedTasks();
        playRound();
        awaitQueries();
    }

    private void restartStaticMember() throws Exception {
        var before = describe();
        stop(STATIC, CloseOptions.GroupMembershipOperation.REMAIN_IN_GROUP);
        start(STATIC, GroupType.STREAMS);
        awaitSharedTasks();
        playRound();
        requireSameTasks(before);
        require(describe().groupEpoch() == before.groupEpoch(), "the group has rebalanced: " + before + " and " + describe());
        awaitQueries();
    }

    private void killCoordinator() throws Exception {
        var before = describe();
        writeRound();
        System.out.println("kill broker " + before.coordinator().id());
        await("another broker coordinates", () -> describe().coordinator().id() != before.coordinator().id());
        playRound();
        awaitSharedTasks();
        awaitQueries();
    }

    private void describeWithTool() {
        tool("--list --state", "shop +Stable");
        tool("--describe --group shop --state --verbose", "shop .* Stable .* 2");
        tool("--describe --group shop --members --verbose", "shop .*ACTIVE: .*STANDBY: .*");
        tool("--describe --group shop --offsets", "shop +orders +2 +0");
    }

    private void deleteWithTool() throws Exception {
        leave(STATIC);
        await("the group is empty", () -> describe().groupState() == GroupState.EMPTY);
        tool("--reset-offsets --group shop --input-topic orders --to-offset 1 --execute", "shop +orders +2 +1");
        tool("--delete-offsets --group shop --input-topic names", "names +1 +Successful");
        tool("--delete --group shop --delete-all-internal-topics", ".*'shop'.*successful.*");
        require(listing().isEmpty(), "the group still exists");
        await("the internal topics are deleted",
            () -> get(clients.admin().listTopics().names()).stream().noneMatch(name -> name.startsWith(GROUP)));
    }

    /** Runs kafka-streams-groups, which must print a line that matches {@code expected}. */
    private void tool(String words, String expected) {
        PrintStream console = System.out;
        var output = new ByteArrayOutputStream();
        System.setOut(new PrintStream(output, true));
        int code = StreamsGroupCommand.execute((words + " --bootstrap-server " + clients.bootstrap()).split(" "));
        System.setOut(console);
        System.out.print(output);
        require(code == 0, words + " ends with " + code);
        require(output.toString().lines().anyMatch(line -> line.strip().matches(expected)), words + " prints no " + expected);
    }

    private void writeRound() {
        rounds++;
        for (int place = 0; place < CUSTOMERS.size(); place++) {
            clients.producer().send(new ProducerRecord<>(ORDERS, place % ORDER_PARTITIONS, null, CUSTOMERS.get(place)));
        }
        clients.producer().flush();
    }

    /** Writes a round, and checks each result up to its end. */
    private void playRound() throws Exception {
        writeRound();
        await("round " + rounds + " is counted", () -> {
            for (var total : totals.poll(Duration.ofMillis(200))) {
                long count = counts.merge(total.key(), 1L, Long::sum);
                require(count <= rounds && total.value().equals("name-" + total.key() + " " + count), "result " + count + " is " + total);
            }
            return CUSTOMERS.stream().allMatch(customer -> counts.getOrDefault(customer, 0L) == rounds);
        });
    }

    private void awaitSharedTasks() throws Exception {
        await("both instances run active tasks", () -> {
            if (instances.values().stream().anyMatch(it -> it.state() != KafkaStreams.State.RUNNING)) return false;
            var group = describe();
            long busy = group.members().stream().filter(member -> !member.assignment().activeTasks().isEmpty()).count();
            return group.groupState() == GroupState.STABLE && busy == instances.size();
        });
    }

    private void requireSameTasks(StreamsGroupDescription before) {
        var after = describe();
        var tasks = Stream.of(before, after).flatMap(it -> it.members().stream()).map(it -> List.of(it.processId(), it.assignment()));
        require(tasks.distinct().count() == instances.size(), "tasks have moved: " + before + " and " + after);
    }

    /** Waits until each instance leads a query to an active task and a standby with the right count. */
    private void awaitQueries() throws Exception {
        for (KafkaStreams asked : instances.values()) {
            for (String customer : CUSTOMERS) {
                await("a query finds both copies of " + customer, () -> {
                    var found = asked.queryMetadataForKey(STORE, customer, new StringSerializer());
                    return found != null && found.standbyHosts().size() == 1 && !found.standbyHosts().contains(found.activeHost())
                        && hasCount(found.activeHost(), customer, false)
                        && hasCount(found.standbyHosts().iterator().next(), customer, true);
                });
            }
        }
    }

    private boolean hasCount(HostInfo host, String customer, boolean isStandby) {
        var query = StoreQueryParameters.fromNameAndType(STORE, QueryableStoreTypes.<String, Long>keyValueStore());
        KafkaStreams owner = instances.get(host.port());
        try {
            return owner != null && Objects.equals(owner.store(isStandby ? query.enableStaleStores() : query).get(customer), rounds);
        } catch (InvalidStateStoreException restoring) {
            return false;
        }
    }

    /** Like {@link #until}, but fails as soon as an instance has failed. */
    private void await(String what, BooleanSupplier condition) throws Exception {
        until(what, () -> {
            instances.forEach((number, it) -> require(it.state().isRunningOrRebalancing(), "instance " + number + " is " + it.state()));
            return condition.getAsBoolean();
        });
    }

    private StreamsGroupDescription describe() {
        return get(clients.admin().describeStreamsGroups(List.of(GROUP)).all()).get(GROUP);
    }

    private Optional<GroupListing> listing() {
        return get(clients.admin().listGroups().all()).stream().filter(it -> it.groupId().equals(GROUP)).findAny();
    }
}
