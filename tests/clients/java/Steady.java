import java.time.Duration;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes and reads steadily with default settings, as tests/interop/rolling.py wants it: Steady BOOTSTRAP TOPIC PARTITIONS */
class Steady {
    static void say(String what, int partition) {
        System.out.println(what + " " + partition + " " + System.currentTimeMillis());
    }

    static void read(String bootstrap, String topic, int partitions) {
        KafkaConsumer<String, String> consumer =
            new KafkaConsumer<>(Map.of("bootstrap.servers", bootstrap), new StringDeserializer(), new StringDeserializer());
        consumer.assign(IntStream.range(0, partitions).mapToObj(p -> new TopicPartition(topic, p)).collect(Collectors.toList()));
        consumer.seekToEnd(consumer.assignment());
        for (;;)
            consumer.poll(Duration.ofSeconds(1)).forEach(r -> say("read", r.partition()));
    }

    public static void main(String[] args) throws Exception {
        int partitions = Integer.parseInt(args[2]);
        Thread reader = new Thread(() -> read(args[0], args[1], partitions));
        reader.setDaemon(true);
        reader.setUncaughtExceptionHandler((t, e) -> System.out.println("error reading " + e));
        reader.start();
        try (KafkaProducer<String, String> producer =
                 new KafkaProducer<>(Map.of("bootstrap.servers", args[0]), new StringSerializer(), new StringSerializer())) {
            for (; System.in.available() == 0; Thread.sleep(10))
                for (int i = 0; i < partitions; i++) {
                    int p = i;
                    producer.send(new ProducerRecord<>(args[1], p, null, "x"), (m, e) -> {
                        if (e == null)
                            say("written", p);
                        else
                            System.out.println("error writing " + e);
                    });
                }
        }
    }
}
