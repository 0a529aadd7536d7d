import io.apicurio.registry.utils.converter.avro.AvroData;
import java.io.IOException;
import java.util.Map;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.io.BinaryDecoder;
import org.apache.avro.io.DecoderFactory;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.errors.DataException;
import org.apache.kafka.connect.storage.Converter;

/** Reads Avro values of one configured schema. It replaces Confluent's converter, which Maven Central lacks. */
public final class OrderConverter implements Converter {
    /** The magic byte and the id of the schema. */
    private static final int PREFIX_BYTES = 5;
    private static final int CACHED_SCHEMAS = 100;

    private final AvroData avro = new AvroData(CACHED_SCHEMAS);
    private GenericDatumReader<Object> reader;
    private BinaryDecoder decoder;

    @Override
    public void configure(Map<String, ?> settings, boolean isKey) {
        reader = new GenericDatumReader<>(new org.apache.avro.Schema.Parser().parse((String) settings.get("schema")));
    }

    @Override
    public SchemaAndValue toConnectData(String topic, byte[] value) {
        decoder = DecoderFactory.get().binaryDecoder(value, PREFIX_BYTES, value.length - PREFIX_BYTES, decoder);
        try {
            return avro.toConnectData(reader.getSchema(), reader.read(null, decoder));
        } catch (IOException failure) {
            throw new DataException(failure);
        }
    }

    @Override
    public byte[] fromConnectData(String topic, Schema schema, Object value) {
        throw new DataException("this converter is only for sink connectors");
    }
}
