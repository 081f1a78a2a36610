import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Consumes numbers, doubles them and produces them, in transactions: Loop BOOTSTRAP FROM TO. After an error it begins anew. */
class Loop {
    static void run(KafkaConsumer<String, String> in, KafkaProducer<String, String> out, String from, String to) {
        out.initTransactions();
        in.subscribe(List.of(from));
        for (;;) {
            ConsumerRecords<String, String> records = in.poll(Duration.ofMillis(100));
            if (records.isEmpty())
                continue;
            out.beginTransaction();
            for (ConsumerRecord<String, String> r : records)
                out.send(new ProducerRecord<>(to, r.partition(), r.key(), String.valueOf(2 * Long.parseLong(r.value()))));
            out.sendOffsetsToTransaction(records.nextOffsets(), in.groupMetadata());
            out.commitTransaction();
        }
    }

    public static void main(String[] args) {
        Map<String, Object> consumer = Map.of("bootstrap.servers", args[0], "group.id", args[2], "auto.offset.reset", "earliest",
            "enable.auto.commit", "false", "isolation.level", "read_committed", "session.timeout.ms", "6000");
        Map<String, Object> producer = Map.of("bootstrap.servers", args[0], "transactional.id", args[2]);
        for (;;) {
            try (KafkaConsumer<String, String> in = new KafkaConsumer<>(consumer, new StringDeserializer(), new StringDeserializer());
                 KafkaProducer<String, String> out = new KafkaProducer<>(producer, new StringSerializer(), new StringSerializer())) {
                run(in, out, args[1], args[2]);
            } catch (KafkaException e) {
                e.printStackTrace();
            }
        }
    }
}
