import java.io.IOException;
import java.io.PrintStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs the JUnit tests of one class, and writes one line for each to a file: the outcome, the name
 * and a reason, separated by tabs.
 *
 * <pre>
 *   Runner CLASS RESULTS
 * </pre>
 *
 * The name of a test is {@code Class.method}, followed by {@code (arguments)} if it has any. The
 * property {@code runner.only} is a regular expression for the methods to run. The property {@code
 * runner.skip} names a file whose lines have a regular expression for names, a tab and a reason.
 * If {@code ailurus.brokers} is above one, a name followed by {@code " with more brokers"} matches too.
 */
public class Runner implements ExecutionCondition {
    static final Pattern ONLY = Pattern.compile(System.getProperty("runner.only"));
    static final String NOT_SELECTED = "not selected";
    static final String SUFFIX = Integer.getInteger("ailurus.brokers") > 1 ? " with more brokers" : "";
    /** A test class that needs all partitions of a produce request in one fetch; see README.md. */
    static final String NEEDS_ONE_SHARD = "KTableKTableForeignKeyJoinDistributedTest";
    static String testClass;

    public static void main(String[] args) throws IOException {
        testClass = args[0].substring(args[0].lastIndexOf('.') + 1);
        if (testClass.equals(NEEDS_ONE_SHARD)) {
            System.setProperty("ailurus.shards", "1");
        }
        Thread.currentThread().setContextClassLoader(new PluginSources());
        try (PrintStream results = new PrintStream(args[1])) {
            LauncherFactory.create().execute(
                LauncherDiscoveryRequestBuilder.request()
                    .selectors(DiscoverySelectors.selectClass(args[0]))
                    .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
                    .configurationParameter("junit.jupiter.params.displayname.default", "{arguments}")
                    .build(),
                new Report(results));
        }
        // A failed test may leave threads and brokers behind.
        ProcessHandle.current().descendants().forEach(ProcessHandle::destroyForcibly);
        Runtime.getRuntime().halt(0);
    }

    static String name(String method, String displayName) {
        boolean hasArguments = !displayName.startsWith(method + "(");
        return testClass + "." + method + (hasArguments ? "(" + displayName + ")" : "");
    }

    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        if (context.getTestMethod().isEmpty()) return ConditionEvaluationResult.enabled("a class");
        String method = context.getRequiredTestMethod().getName();
        if (!ONLY.matcher(method).matches()) return ConditionEvaluationResult.disabled(NOT_SELECTED);
        String name = name(method, context.getDisplayName());
        return skipped().stream().map(line -> line.split("\t"))
            .filter(rule -> name.matches(rule[0]) || (name + SUFFIX).matches(rule[0])).findFirst()
            .map(rule -> ConditionEvaluationResult.disabled(rule[1]))
            .orElse(ConditionEvaluationResult.enabled("selected"));
    }

    static List<String> skipped() {
        try {
            return Files.readAllLines(Path.of(System.getProperty("runner.skip")));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** Writes the outcomes of tests, and the failures of the code before and after them. */
    record Report(PrintStream results) implements TestExecutionListener {
        @Override
        public void executionStarted(TestIdentifier test) {
            if (test.isTest()) System.out.println("=== started " + nameOf(test));
        }

        @Override
        public void executionSkipped(TestIdentifier test, String reason) {
            if (!reason.equals(NOT_SELECTED)) write("skipped", test, reason);
        }

        @Override
        public void executionFinished(TestIdentifier test, TestExecutionResult result) {
            result.getThrowable().ifPresent(failure -> failure.printStackTrace(System.out));
            String reason = result.getThrowable().map(Throwable::toString).orElse("");
            switch (result.getStatus()) {
                case FAILED -> write("failed", test, reason);
                case ABORTED -> write("skipped", test, reason);
                case SUCCESSFUL -> {
                    if (test.isTest()) write("passed", test, reason);
                }
            }
        }

        void write(String outcome, TestIdentifier test, String reason) {
            System.out.println("=== " + outcome + " " + nameOf(test));
            results.println(outcome + "\t" + nameOf(test).replaceAll("\\s", " ") + "\t" + reason.replaceAll("\\s+", " "));
        }

        static String nameOf(TestIdentifier test) {
            return test.getSource().orElse(null) instanceof MethodSource source
                ? name(source.getMethodName(), test.getDisplayName())
                : testClass;
        }
    }
}
