import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The client that steady.py specifies. */
class Steady {
    static void read(Map<String, Object> settings, String topic, int partitions) {
        KafkaConsumer<String, String> consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.assign(IntStream.range(0, partitions).mapToObj(p -> new TopicPartition(topic, p)).toList());
        consumer.seekToBeginning(consumer.assignment());
        for (;;)
            consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println("read " + r.partition() + " " + r.value()));
    }

    public static void main(String[] args) throws Exception {
        int partitions = Integer.parseInt(args[2]);
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", args[0]));
        for (int i = 3; i < args.length; i++)
            settings.put(args[i].split("=")[0], args[i].split("=")[1]);
        Thread reader = new Thread(() -> read(settings, args[1], partitions));
        reader.setDaemon(true);
        reader.setUncaughtExceptionHandler((t, e) -> System.out.println("error reading " + e));
        reader.start();
        KafkaProducer<String, String> producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        for (int number = 0;; number++, Thread.sleep(10)) {
            String value = String.valueOf(number);
            for (int p = 0; p < partitions; p++)
                producer.send(new ProducerRecord<>(args[1], p, null, value),
                    (m, e) -> System.out.println(e == null ? "written " + m.partition() + " " + value : "error writing " + e));
        }
    }
}
