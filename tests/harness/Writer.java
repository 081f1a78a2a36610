import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.HexFormat;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** A producer with the default settings, for JavaProducer in kafka.py. Its argument is the bootstrap servers.
 *  For each line `ID TOPIC PARTITION HEX_VALUE` it sends a record, and later prints `ID OFFSET` or `ID -1 ERROR`. */
class Writer {
    public static void main(String[] args) throws Exception {
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", args[0]), new ByteArraySerializer(),
            new ByteArraySerializer());
        System.out.println("ready");
        new BufferedReader(new InputStreamReader(System.in)).lines().map(line -> line.split(" ")).forEach(words ->
            producer.send(new ProducerRecord<>(words[1], Integer.parseInt(words[2]), null, HexFormat.of().parseHex(words[3])),
                (stored, error) -> System.out.println(words[0] + " " + (error == null ? stored.offset() : "-1 " + error))));
    }
}
