package kafka.server;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Path;
import org.apache.kafka.metadata.BrokerState;

/**
 * An Ailurus process. It precedes Kafka's broker class on the class path, so no test can start a
 * broker of Apache Kafka by accident.
 */
public class BrokerServer {
    private static final File LOG = new File(System.getProperty("ailurus.log"));

    private final Path settings;
    /** Null while the broker is meant to be down. */
    private Process process;

    public BrokerServer(Path settings) {
        this.settings = settings;
    }

    public synchronized void startup() {
        try {
            process = new ProcessBuilder(System.getProperty("ailurus.bin"), "start", "--config", settings.toString())
                .redirectErrorStream(true).redirectOutput(Redirect.appendTo(LOG)).start();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** Kills the broker with SIGKILL, which is harder on it than the orderly stop that the tests expect. */
    public synchronized void shutdown() {
        if (process == null) return;
        process.destroyForcibly().onExit().join();
        process = null;
    }

    /** Returns at once, because {@link #shutdown} has waited. */
    public void awaitShutdown() {}

    public synchronized BrokerState brokerState() {
        return process != null && process.isAlive() ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
    }

    /** Fails if the broker has ended by itself. */
    public synchronized void checkAlive() {
        if (process != null && !process.isAlive()) {
            throw new IllegalStateException("a broker ended with " + process.exitValue() + "; see " + LOG);
        }
    }
}
