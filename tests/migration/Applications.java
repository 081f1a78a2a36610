import java.io.FileReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Produced;

/** The Java clients of java_clients.py, in one process: Applications CLIENT_PROPERTIES GROUP...
 *  No client handles an error. The first error that reaches the application ends the process. */
class Applications {
    static final Properties common = new Properties();
    static final int LONG_MS = 900_000;

    static Properties settings(Map<String, Object> more) {
        var all = new Properties();
        all.putAll(common);
        all.putAll(more);
        return all;
    }

    static KafkaProducer<String, String> producer(Map<String, Object> more) {
        return new KafkaProducer<>(settings(more), new StringSerializer(), new StringSerializer());
    }

    static void print(String event, int partition, long offset, Object value) {
        System.out.println(event + " " + partition + " " + offset + " " + value);
    }

    static <T> T fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
        return null;
    }

    /** Writes 0, 1, 2, ... until the file `stop` exists. It pauses while the file `pause` exists. */
    static Void writeNumbers() throws Exception {
        try (var producer = producer(Map.of("delivery.timeout.ms", LONG_MS, "compression.type", "lz4"))) {
            for (int i = 0; !Files.exists(Path.of("stop")); i++) {
                int number = i;
                producer.send(new ProducerRecord<>("numbers", number % 3, "", "" + number), (place, error) -> {
                    if (error != null)
                        fail(error);
                    print("acked", place.partition(), place.offset(), number);
                });
                do
                    Thread.sleep(100);
                while (Files.exists(Path.of("pause")));
            }
        }
        System.out.println("stopped");
        return null;
    }

    /** Keeps transaction number N open until the file `end-N` exists. */
    static Void holdTransactions(String outcome) throws Exception {
        var producer = producer(Map.of("transactional.id", "held-" + outcome, "transaction.timeout.ms", LONG_MS));
        producer.initTransactions();
        for (int number = 0; !Files.exists(Path.of("stop")); number++) {
            producer.beginTransaction();
            for (int partition = 0; partition < 3; partition++)
                producer.send(new ProducerRecord<>("held", partition, outcome, "" + number)).get();
            System.out.println("opened " + number);
            while (!Files.exists(Path.of("end-" + number)))
                Thread.sleep(100);
            if (outcome.equals("commit"))
                producer.commitTransaction();
            else
                producer.abortTransaction();
        }
        return null;
    }

    static Void consume(String protocol) {
        var consumer = new KafkaConsumer<>(settings(Map.of("group.id", protocol, "group.protocol", protocol, "auto.offset.reset", "earliest",
            "enable.auto.commit", false)), new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of("numbers"));
        while (true) {
            var records = consumer.poll(Duration.ofSeconds(1));
            records.forEach(r -> print("read-" + protocol, r.partition(), r.offset(), r.value()));
            records.nextOffsets().forEach((partition, next) -> consumer.commitAsync(Map.of(partition, next), (offsets, error) -> {
                if (error == null)
                    print("done-" + protocol, partition.partition(), next.offset() - 1, "-");
            }));
        }
    }

    static Void consumeShared() {
        var consumer = new KafkaShareConsumer<>(settings(Map.of("group.id", "share")), new StringDeserializer(), new StringDeserializer());
        consumer.setAcknowledgementCommitCallback((partitions, error) -> {
            if (error == null)
                partitions.forEach((p, offsets) -> offsets.forEach(offset -> print("done-share", p.partition(), offset, "-")));
        });
        consumer.subscribe(List.of("numbers"));
        while (true)
            consumer.poll(Duration.ofSeconds(1)).forEach(r -> print("read-share", r.partition(), r.offset(), r.value()));
    }

    /** Kafka Streams counts the numbers by their last digit, and writes each new count to the topic that has the group's name. */
    static Void count(String group) {
        var text = Serdes.String();
        var builder = new StreamsBuilder();
        builder.stream("numbers", Consumed.with(text, text)).groupBy((key, n) -> n.substring(n.length() - 1), Grouped.with(text, text))
            .count().toStream().mapValues(String::valueOf).to(group, Produced.with(text, text));
        var streams = new KafkaStreams(builder.build(), settings(Map.of("application.id", group, "group.protocol", group.split("-")[1],
            "processing.guarantee", "exactly_once_v2", "state.dir", group, "replication.factor", 3, "commit.interval.ms", 500,
            "statestore.cache.max.bytes", 0, "transaction.timeout.ms", 60_000)));
        streams.setUncaughtExceptionHandler(Applications::fail);
        streams.start();
        return null;
    }

    static void start(Callable<Void> client) {
        new Thread(() -> {
            try {
                client.call();
            } catch (Throwable error) {
                fail(error);
            }
        }).start();
    }

    public static void main(String[] args) throws Exception {
        common.load(new FileReader(args[0]));
        start(Applications::writeNumbers);
        start(() -> holdTransactions("commit"));
        start(() -> holdTransactions("abort"));
        for (String group : List.of(args).subList(1, args.length))
            start(() -> group.startsWith("count-") ? count(group) : group.equals("share") ? consumeShared() : consume(group));
    }
}
