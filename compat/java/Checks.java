import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.concurrent.*;
import java.util.function.BooleanSupplier;
import org.apache.kafka.common.KafkaFuture;

/** The steps, assertions and waits of which {@link Suite} is made. */
class Checks {
    static final Duration PATIENCE = Duration.ofSeconds(60);

    interface Step {
        void run() throws Exception;
    }

    static void step(String name, Step step) throws Exception {
        long started = System.nanoTime();
        System.out.println(name + " ...");
        step.run();
        System.out.printf("%s: ok, %.1f s%n", name, (System.nanoTime() - started) / 1e9);
    }

    static void require(boolean holds, String what) {
        if (!holds) throw new AssertionError(what);
    }

    static void expect(Class<? extends Exception> wanted, Step step) throws Exception {
        try {
            step.run();
        } catch (Exception failure) {
            Throwable cause = failure instanceof ExecutionException ? failure.getCause() : failure;
            require(wanted.isInstance(cause), "not " + wanted.getSimpleName() + " but " + cause);
            return;
        }
        throw new AssertionError("no " + wanted.getSimpleName());
    }

    static void until(String what, BooleanSupplier condition) throws Exception {
        long deadline = System.nanoTime() + PATIENCE.toNanos();
        while (!condition.getAsBoolean()) {
            require(System.nanoTime() < deadline, "not in time: " + what);
            Thread.sleep(20);
        }
    }

    /** Returns the value of a future, or throws the original exception. */
    static <T> T get(Future<T> future) {
        try {
            return future.get(PATIENCE.toSeconds(), TimeUnit.SECONDS);
        } catch (ExecutionException failure) {
            if (failure.getCause() instanceof RuntimeException cause) throw cause;
            throw new AssertionError(failure.getCause());
        } catch (InterruptedException | java.util.concurrent.TimeoutException failure) {
            throw new AssertionError(failure);
        }
    }

    static <T> T get(KafkaFuture<T> future) {
        return get(future.toCompletionStage().toCompletableFuture());
    }

    static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    static String text(byte[] raw) {
        return raw == null ? "null" : new String(raw, StandardCharsets.UTF_8);
    }
}
