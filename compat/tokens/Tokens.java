import java.io.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.token.delegation.*;
import org.apache.kafka.common.utils.internals.Exit;
import org.apache.kafka.tools.DelegationTokenCommand;

/**
 * Prints the answers to requests about delegation tokens, without ids and times of day.
 *
 * <p>Arguments: a plaintext address, the addresses for SASL, and whether the broker applies changes
 * only after it has answered.
 */
public class Tokens {
    static final long HOUR = 3_600_000;
    static final Map<String, Admin> clients = new LinkedHashMap<>();
    static String secured;
    static boolean lags;

    public static void main(String[] arguments) throws Exception {
        secured = arguments[1];
        lags = Boolean.parseBoolean(arguments[2]);
        clients.put("anonymous", Admin.create(Map.of("bootstrap.servers", arguments[0])));
        for (String name : List.of("root", "alice", "agent", "cron", "reader", "stranger")) {
            clients.put(name, Admin.create(password(name)));
        }
        allow("agent", AclOperation.CREATE_TOKENS, ResourceType.USER, "User:alice");
        allow("reader", AclOperation.DESCRIBE_TOKENS, ResourceType.USER, "User:alice");
        allow("alice", AclOperation.DESCRIBE, ResourceType.CLUSTER, "kafka-cluster");
        DelegationToken token = create("agent", "User:alice", "User:cron", -1);
        logins(token);
        clients.put("token", Admin.create(login("SCRAM-SHA-256", token.tokenInfo().tokenId(), token.hmacAsBase64String(), true)));
        rights(token);
        periods(token);
        tool();
        clients.values().forEach(Admin::close);
    }

    static void logins(DelegationToken token) throws Exception {
        String id = token.tokenInfo().tokenId(), hmac = token.hmacAsBase64String();
        Mac mac = Mac.getInstance("HmacSHA512");
        mac.init(new SecretKeySpec("the key of this suite".getBytes(), "HmacSHA512"));
        show("the HMAC follows from key and id", () -> Arrays.equals(mac.doFinal(id.getBytes()), token.hmac()));
        for (String mechanism : List.of("SCRAM-SHA-256", "SCRAM-SHA-512")) {
            show("login with " + mechanism, () -> operations(login(mechanism, id, hmac, true)));
        }
        show("login with a wrong HMAC", () -> operations(login("SCRAM-SHA-256", id, "wrong", true)));
        show("login with an unknown id", () -> operations(login("SCRAM-SHA-256", "unknown", hmac, true)));
        show("login without tokenauth", () -> operations(login("SCRAM-SHA-256", id, hmac, false)));
    }

    static void rights(DelegationToken token) throws Exception {
        for (String user : clients.keySet()) {
            show(user + " describes", () -> describe(user, null));
            show(user + " renews", () -> renew(user, token.hmac(), -1));
            show(user + " expires in 5 hours", () -> expire(user, token.hmac(), 5 * HOUR));
            show(user + " renews an unknown token", () -> renew(user, new byte[0], -1));
            show(user + " names a group as renewer", () -> text(create(user, "User:alice", "Group:g", -1)));
        }
        for (String owner : List.of("User:alice", "User:agent", "User:cron", "User:root", "Group:alice")) {
            show("tokens of " + owner, () -> describe("root", List.of(principal(owner))).size());
        }
        show("tokens of nobody", () -> describe("root", List.of()));
        allow("stranger", AclOperation.DESCRIBE, ResourceType.DELEGATION_TOKEN, token.tokenInfo().tokenId());
        show("stranger describes with a right on the token", () -> describe("stranger", null));
        clients.remove("token").close();
    }

    static void periods(DelegationToken token) throws Exception {
        for (long period : new long[] {2 * HOUR, 48 * HOUR, Long.MAX_VALUE, 0}) {
            show("create for " + period, () -> text(create("root", "User:root", "User:", period)));
            show("renew for " + period, () -> renew("alice", token.hmac(), period));
            show("expire in " + period, () -> expire("alice", token.hmac(), period));
        }
        for (String user : List.of("agent", "cron", "alice")) {
            show(user + " describes after the expiry", () -> describe(user, null));
            show(user + " renews after the expiry", () -> renew(user, token.hmac(), HOUR));
            show(user + " expires after the expiry", () -> expire(user, token.hmac(), HOUR));
            show(user + " removes", () -> expire(user, token.hmac(), -1));
        }
    }

    static void tool() throws Exception {
        run("--create", "--max-life-time-period", "-1", "--renewer-principal", "User:cron");
        String hmac = clients.get("alice").describeDelegationToken().delegationTokens().get().get(0).hmacAsBase64String();
        run("--renew", "--renew-time-period", "-1", "--hmac", hmac);
        run("--describe", "--owner-principal", "User:alice");
        run("--expire", "--expiry-time-period", "-1", "--hmac", hmac);
        run("--describe", "--owner-principal", "User:alice");
    }

    /** Runs kafka-delegation-tokens, and prints its exit code and the principals in its output. */
    static void run(String... words) throws Exception {
        Path config = Files.createTempFile("tokens", ".properties");
        try (Writer file = Files.newBufferedWriter(config)) {
            password("alice").store(file, null);
        }
        List<String> line = new ArrayList<>(List.of("--bootstrap-server", secured, "--command-config", config.toString()));
        line.addAll(List.of(words));
        PrintStream out = System.out;
        ByteArrayOutputStream output = new ByteArrayOutputStream();
        Exit.setExitProcedure((code, message) -> {
            List<String> named = Arrays.stream(output.toString().split("\\s+")).filter(it -> it.startsWith("User:")).toList();
            out.println("kafka-delegation-tokens " + words[0] + ": " + code + " " + named);
        });
        System.setOut(new PrintStream(output, true));
        DelegationTokenCommand.main(line.toArray(String[]::new));
        System.setOut(out);
        Files.delete(config);
        applied(null);
    }

    static DelegationToken create(String user, String owner, String renewer, long lifetime) throws Exception {
        var options = new CreateDelegationTokenOptions().owner(principal(owner)).renewers(List.of(principal(renewer)));
        return applied(clients.get(user).createDelegationToken(options.maxLifetimeMs(lifetime)).delegationToken().get());
    }

    static String renew(String user, byte[] hmac, long period) throws Exception {
        var options = new RenewDelegationTokenOptions().renewTimePeriodMs(period);
        return applied(hours(clients.get(user).renewDelegationToken(hmac, options).expiryTimestamp().get()));
    }

    static String expire(String user, byte[] hmac, long period) throws Exception {
        var options = new ExpireDelegationTokenOptions().expiryTimePeriodMs(period);
        return applied(hours(clients.get(user).expireDelegationToken(hmac, options).expiryTimestamp().get()));
    }

    static List<String> describe(String user, List<KafkaPrincipal> owners) throws Exception {
        var found = clients.get(user).describeDelegationToken(new DescribeDelegationTokenOptions().owners(owners));
        return found.delegationTokens().get().stream().map(Tokens::text).sorted().toList();
    }

    /** Returns the rights of a login on the cluster, which show its principal. */
    static Set<AclOperation> operations(Properties login) throws Exception {
        try (Admin admin = Admin.create(login)) {
            return admin.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true)).authorizedOperations().get();
        }
    }

    /** Creates an ACL, and waits until a broker has it. */
    static void allow(String user, AclOperation operation, ResourceType type, String name) throws Exception {
        var entry = new AccessControlEntry("User:" + user, "*", operation, AclPermissionType.ALLOW);
        var acl = new AclBinding(new ResourcePattern(type, name, PatternType.LITERAL), entry);
        clients.get("root").createAcls(List.of(acl)).all().get();
        while (clients.get("root").describeAcls(acl.toFilter()).values().get().isEmpty()) Thread.sleep(10);
    }

    /** Waits until the broker has all changes so far. It applies them in order. */
    static <T> T applied(T result) throws Exception {
        if (lags) allow("marker", AclOperation.READ, ResourceType.GROUP, UUID.randomUUID().toString());
        return result;
    }

    static Properties password(String user) {
        return login("PLAIN", user, "secret", false);
    }

    static Properties login(String mechanism, String user, String password, boolean isToken) {
        String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
        String jaas = "org.apache.kafka.common.security.%s required username=\"%s\" password=\"%s\" tokenauth=\"%b\";";
        Properties properties = new Properties();
        properties.putAll(Map.of("bootstrap.servers", secured, "security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", mechanism));
        properties.put("sasl.jaas.config", jaas.formatted(module, user, password, isToken));
        return properties;
    }

    static KafkaPrincipal principal(String text) {
        String[] parts = text.split(":", 2);
        return new KafkaPrincipal(parts[0], parts[1]);
    }

    static String text(DelegationToken token) {
        TokenInformation it = token.tokenInfo();
        String times = hours(it.expiryTimestamp()) + " of " + hours(it.maxTimestamp());
        return it.owner() + " from " + it.tokenRequester() + " with " + it.renewers() + ", " + times;
    }

    static String hours(long time) {
        return Math.round((time - System.currentTimeMillis()) / (double) HOUR) + " h";
    }

    static void show(String name, Callable<Object> request) throws Exception {
        try {
            System.out.println(name + ": " + request.call());
        } catch (ExecutionException refusal) {
            System.out.println(name + ": " + refusal.getCause().getClass().getSimpleName());
        }
    }
}
