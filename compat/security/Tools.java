import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.lang.reflect.InvocationTargetException;
import java.util.*;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's tools one after the other in one JVM, because each start of a JVM takes seconds.
 *
 * <p>Each line of input is a JSON list: the class of a tool, and its arguments. The response is a
 * line with a JSON list of the exit code and the output.
 */
public class Tools {
    /** Ends a tool instead of the process. It is an error, so that tools do not handle it. */
    static class Ended extends Error {}

    /** The first exit code that the running tool has given. */
    static Integer code;

    public static void main(String[] arguments) throws Exception {
        Exit.setExitProcedure((status, message) -> {
            if (code == null) code = status;
            throw new Ended();
        });
        PrintStream responses = System.out;
        ObjectMapper json = new ObjectMapper();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; ) {
            responses.println(json.writeValueAsString(run(json.readValue(line, String[].class))));
        }
    }

    static List<Object> run(String[] words) throws ReflectiveOperationException {
        ByteArrayOutputStream output = new ByteArrayOutputStream();
        System.setOut(new PrintStream(output, true));
        System.setErr(System.out);
        code = null;
        try {
            Object arguments = Arrays.copyOfRange(words, 1, words.length);
            Class.forName("org.apache.kafka.tools." + words[0]).getMethod("main", String[].class).invoke(null, arguments);
        } catch (InvocationTargetException failure) {
            if (!(failure.getCause() instanceof Ended)) return List.of(1, output + failure.getCause().toString());
        }
        return List.of(code == null ? 0 : code, output.toString());
    }
}
