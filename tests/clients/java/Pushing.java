import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Pushing BOOTSTRAP TOPIC RECORDS: a producer with the default settings writes ten records a second, and then stays connected. */
public class Pushing {
    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "client.id", "checkout");
        var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());

        for (int i = 0; i < Integer.parseInt(arguments[2]); i++) {
            producer.send(new ProducerRecord<>(arguments[1], "a record")).get();
            Thread.sleep(100);
        }
        Thread.currentThread().join();
    }
}
