import java.time.Duration;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.api.connector.source.util.ratelimit.RateLimiterStrategy;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.RestartStrategyOptions;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.datagen.source.DataGeneratorSource;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Writes the numbers below COUNT with Flink's exactly-once sink, in a local cluster whose tasks fail.
 *
 * <pre>
 *   Job HOST:PORT,... TOPIC COUNT INCREMENTING|POOLING
 * </pre>
 */
public class Job {
    static final int RECORDS_PER_SECOND = 100;
    static final int CHECKPOINT_INTERVAL_MS = 500;
    /** Includes the restarts that killed brokers cause. A job that restarts more often fails. */
    static final int RESTARTS_MAX = 30;

    public static void main(String[] args) throws Exception {
        Configuration config = new Configuration()
            .set(RestartStrategyOptions.RESTART_STRATEGY, "fixed-delay")
            .set(RestartStrategyOptions.RESTART_STRATEGY_FIXED_DELAY_ATTEMPTS, RESTARTS_MAX)
            .set(RestartStrategyOptions.RESTART_STRATEGY_FIXED_DELAY_DELAY, Duration.ofMillis(200));
        StreamExecutionEnvironment flink = StreamExecutionEnvironment.createLocalEnvironment(2, config);
        flink.enableCheckpointing(CHECKPOINT_INTERVAL_MS);
        DataGeneratorSource<String> numbers = new DataGeneratorSource<>(
            Object::toString, Long.parseLong(args[2]), RateLimiterStrategy.perSecond(RECORDS_PER_SECOND), Types.STRING);
        KafkaSink<String> sink = KafkaSink.<String>builder()
            .setBootstrapServers(args[0])
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder().setTopic(args[1])
                .setKeySerializationSchema(new SimpleStringSchema()).setValueSerializationSchema(new SimpleStringSchema()).build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("flink")
            .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(args[3]))
            // The sink's default of one hour is above the default limit of brokers.
            .setProperty("transaction.timeout.ms", "600000")
            .build();
        flink.fromSource(numbers, WatermarkStrategy.noWatermarks(), "numbers").map(new Failing()).sinkTo(sink);
        flink.execute();
    }

    /** The state of the sink's transaction at a failure. */
    enum Moment {
        /** The transaction is in no checkpoint. The recovery must abort it. */
        OPEN,
        /** The transaction is in a complete checkpoint. The recovery must commit it with a new producer. */
        PREPARED,
        /** The transaction is committed, but still in the latest checkpoint. The recovery commits it again. */
        COMMITTED,
    }

    /** Passes records on, and fails the first task twice at each moment. It shares a thread with the sink. */
    static class Failing extends RichMapFunction<String, String> implements CheckpointedFunction, CheckpointListener {
        static final int FAILURES = 2 * Moment.values().length;
        /** Checkpoints that a task completes before it fails. */
        static final int CHECKPOINTS_MIN = 2;
        /** Counts across restarts, because all tasks run in this process. */
        static final AtomicInteger failures = new AtomicInteger();

        int checkpoints;
        boolean isPrepared;

        @Override
        public String map(String value) throws InterruptedException {
            if (isPrepared && isDue(Moment.PREPARED)) {
                // The checkpoint completes meanwhile, but this thread cannot tell the sink to commit.
                Thread.sleep(2 * CHECKPOINT_INTERVAL_MS);
                fail(Moment.PREPARED);
            }
            if (!isPrepared && isDue(Moment.OPEN)) fail(Moment.OPEN);
            return value;
        }

        @Override
        public void snapshotState(FunctionSnapshotContext context) {
            isPrepared = true;
        }

        /** Flink notifies the operators of a task from the last to the first, so the sink has committed. */
        @Override
        public void notifyCheckpointComplete(long id) {
            isPrepared = false;
            checkpoints++;
            if (isDue(Moment.COMMITTED)) fail(Moment.COMMITTED);
        }

        @Override
        public void initializeState(FunctionInitializationContext context) {}

        boolean isDue(Moment moment) {
            boolean isFirstTask = getRuntimeContext().getTaskInfo().getIndexOfThisSubtask() == 0;
            boolean isNext = failures.get() < FAILURES && failures.get() % Moment.values().length == moment.ordinal();
            return isFirstTask && isNext && checkpoints >= CHECKPOINTS_MIN;
        }

        static void fail(Moment moment) {
            System.out.println("planned failure " + failures.incrementAndGet() + ": " + moment);
            throw new IllegalStateException("a planned failure");
        }
    }
}
