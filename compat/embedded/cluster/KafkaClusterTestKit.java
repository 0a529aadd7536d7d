package org.apache.kafka.common.test;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.stream.Collectors;
import kafka.server.BrokerServer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.utils.Utils;

/**
 * A cluster of Ailurus processes. It precedes Kafka's class of this name on the class path, and has
 * the methods that the two classes named EmbeddedKafkaCluster call.
 */
public class KafkaClusterTestKit implements AutoCloseable {
    /** The cluster has at least this many brokers, even if the test asks for fewer. */
    private static final int BROKERS_MIN = Integer.getInteger("ailurus.brokers");
    private static final long READY_MS = 60_000;
    /** Ports that were given to brokers, which may not listen yet. */
    private static final Set<Integer> PROMISED = new HashSet<>();

    private final Builder wish;
    private final TreeMap<Integer, BrokerServer> brokers = new TreeMap<>();
    private final Map<Integer, String> addresses = new TreeMap<>();
    /** The listeners without security. They are those of `addresses` unless the test secures these. */
    private final Map<Integer, String> plainAddresses = new TreeMap<>();
    private final Map<Integer, String> seeds = new TreeMap<>();
    private final Path folder;

    /** The size and the settings that a test asks for. */
    public static class Builder {
        private final TestKitNodes nodes;
        private final Map<String, String> settings = new HashMap<>();

        public Builder(TestKitNodes nodes) {
            this.nodes = nodes;
        }

        public Builder setConfigProp(String name, Object value) {
            settings.put(name, value instanceof Password secret ? secret.value() : value.toString());
            return this;
        }

        public KafkaClusterTestKit build() throws IOException {
            return new KafkaClusterTestKit(this);
        }
    }

    private KafkaClusterTestKit(Builder wish) throws IOException {
        this.wish = wish;
        this.folder = Files.createTempDirectory("ailurus-");
        for (int id = 0; id < Math.max(BROKERS_MIN, wish.nodes.brokerNodes().size()); id++) {
            plainAddresses.put(id, freeAddress());
            // The certificates of the tests have this name.
            addresses.put(id, isSecured() ? freeAddress().replace("127.0.0.1", "localhost") : plainAddresses.get(id));
            seeds.put(id, freeAddress());
            brokers.put(id, new BrokerServer(folder.resolve(id + ".properties")));
        }
    }

    /** Returns whether the test wants TLS or SASL on the listener that Kafka's class gives to clients. */
    private boolean isSecured() {
        return wish.settings.getOrDefault("listener.security.protocol.map", "").matches(".*EXTERNAL:(SSL|SASL).*");
    }

    /** Writes the settings of each broker. Ailurus formats its data directory at the first start. */
    public void format() throws IOException {
        for (int id : brokers.keySet()) {
            Map<String, String> settings = new TreeMap<>(wish.settings);
            TestKitNode node = wish.nodes.brokerNodes().get(id);
            if (node != null) settings.putAll(node.propertyOverrides());
            String listeners = "PLAINTEXT://" + plainAddresses.get(id);
            if (isSecured()) {
                listeners += ",EXTERNAL://" + addresses.get(id);
                Secured.adapt(settings, folder);
            }
            // Some tests write expired records, and read them before Kafka's first check of retention, which
            // comes after 30 s. Ailurus also checks retention at this interval, whose default is 15 s.
            settings.putIfAbsent("log.cleaner.backoff.ms", "30000");
            settings.putAll(Map.of(
                "node.id", "" + id,
                "log.dirs", folder.resolve("data-" + id).toString(),
                "listeners", listeners,
                "admin.listener", "",
                "cluster.listener", seeds.get(id),
                "cluster.seeds", String.join(",", seeds.values()),
                "shards", System.getProperty("ailurus.shards"),
                "shard.pin", "false"));
            Files.writeString(folder.resolve(id + ".properties"),
                settings.entrySet().stream().map(setting -> setting + "\n").collect(Collectors.joining()));
        }
    }

    public void startup() {
        brokers.values().forEach(BrokerServer::startup);
    }

    /** Waits until each broker knows all others. */
    public void waitForReadyBrokers() throws InterruptedException {
        for (String address : plainAddresses.values()) {
            try (Admin admin = Admin.create(Map.of("bootstrap.servers", address, "default.api.timeout.ms", 2000, "request.timeout.ms", 2000))) {
                long deadline = System.currentTimeMillis() + READY_MS;
                while (!knowsAll(admin)) {
                    brokers.values().forEach(BrokerServer::checkAlive);
                    if (System.currentTimeMillis() > deadline) throw new IllegalStateException(address + " does not know all brokers");
                    Thread.sleep(20);
                }
            }
        }
    }

    private boolean knowsAll(Admin admin) throws InterruptedException {
        try {
            return admin.describeCluster().nodes().get().size() == brokers.size();
        } catch (ExecutionException notYet) {
            return false;
        }
    }

    public String bootstrapServers() {
        return String.join(",", addresses.values());
    }

    /** Returns only the brokers that the test asked for, because the tests of Connect count them. */
    public Map<Integer, BrokerServer> brokers() {
        return brokers.headMap(wish.nodes.brokerNodes().size());
    }

    /** Returns a handler that nothing reports to. The callers only switch it off. */
    public MockFaultHandler nonFatalFaultHandler() {
        return new MockFaultHandler("unused");
    }

    /** Ends all brokers and deletes their data. Fails if a broker has ended by itself. */
    @Override
    public void close() throws IOException {
        try {
            brokers.values().forEach(BrokerServer::checkAlive);
        } finally {
            brokers.values().forEach(BrokerServer::shutdown);
            Utils.delete(folder.toFile());
        }
    }

    /** Returns an address whose port is below those that the kernel gives to connections. */
    private static synchronized String freeAddress() {
        while (true) {
            int port = new Random().nextInt(20_000, 32_000);
            try (ServerSocket probe = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
                if (PROMISED.add(port)) return "127.0.0.1:" + port;
            } catch (IOException inUse) {
                // The next round tries another port.
            }
        }
    }
}
