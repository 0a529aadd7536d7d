import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.utils.converter.avro.AvroData;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.generic.GenericRecord;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.errors.DataException;
import org.apache.kafka.connect.errors.RetriableException;
import org.apache.kafka.connect.storage.Converter;

/** Writes structs as Avro with a schema id. It replaces Confluent's converter, which Maven Central lacks. */
public final class AvroConverter implements Converter {
    private static final int CACHED_SCHEMAS = 100;
    private static final ObjectMapper JSON = new ObjectMapper();

    private record Registration(String subject, org.apache.avro.Schema schema) {}

    private final AvroData avro = new AvroData(CACHED_SCHEMAS);
    private final Map<Registration, Integer> ids = new HashMap<>();
    private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private String registry;
    private String suffix;

    @Override
    public void configure(Map<String, ?> settings, boolean isKey) {
        registry = (String) settings.get("schema.registry.url");
        suffix = isKey ? "-key" : "-value";
    }

    @Override
    public byte[] fromConnectData(String topic, Schema schema, Object value) {
        if (value == null) {
            return null;
        }
        var struct = (GenericRecord) avro.fromConnectData(schema, value);
        int id = ids.computeIfAbsent(new Registration(topic + suffix, struct.getSchema()), this::register);
        var bytes = new ByteArrayOutputStream();
        bytes.writeBytes(ByteBuffer.allocate(5).put((byte) 0).putInt(id).array());
        try {
            new GenericDatumWriter<>(struct.getSchema()).write(struct, EncoderFactory.get().directBinaryEncoder(bytes, null));
        } catch (IOException failure) {
            throw new DataException(failure);
        }
        return bytes.toByteArray();
    }

    @Override
    public SchemaAndValue toConnectData(String topic, byte[] value) {
        throw new DataException("this converter is only for source connectors");
    }

    private int register(Registration wanted) {
        String body = JSON.createObjectNode().put("schema", wanted.schema().toString()).toString();
        var request = HttpRequest.newBuilder(URI.create(registry + "/subjects/" + wanted.subject() + "/versions"))
            .header("Content-Type", "application/vnd.schemaregistry.v1+json")
            .POST(HttpRequest.BodyPublishers.ofString(body));
        try {
            var response = http.send(request.build(), HttpResponse.BodyHandlers.ofString());
            if (response.statusCode() != 200) {
                throw new IOException("the registry answered " + response.body());
            }
            return JSON.readTree(response.body()).get("id").asInt();
        } catch (IOException | InterruptedException failure) {
            throw new RetriableException(failure);
        }
    }
}
