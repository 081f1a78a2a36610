import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Kafka's Java clients, which stay warm from turn to turn: KIND BOOTSTRAP TOPIC COUNT [NAME=VALUE...]. Each line of standard input is a turn,
 * with a number of seconds and an amount of work. The clients work until both are reached, and then it prints the amount that they have done.
 */
class Clients {
    static final Duration POLL = Duration.ofMillis(50);
    static final int RECORDS_PER_TRANSACTION = 10;
    static final AtomicLong done = new AtomicLong();

    /** Reads the topic again and again, and counts bytes. */
    static Runnable consumer(Map<String, Object> settings, String topic) {
        var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        var partitions = consumer.partitionsFor(topic).stream().map(p -> new TopicPartition(topic, p.partition())).toList();
        var ends = consumer.endOffsets(partitions);
        consumer.assign(partitions);
        consumer.seekToBeginning(partitions);
        return () -> {
            var records = consumer.poll(POLL);
            records.forEach(record -> done.addAndGet(record.value().length));
            for (var partition : records.partitions())
                if (consumer.position(partition) > ends.get(partition) * 9 / 10) // a fetch at the end would wait
                    consumer.seek(partition, 0);
        };
    }

    /** A member of the share group that has the topic's name. Counts the acknowledgements that the brokers have confirmed. */
    static Runnable shareMember(Map<String, Object> settings, String topic) {
        settings.put("group.id", topic);
        var consumer = new KafkaShareConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
        consumer.setAcknowledgementCommitCallback((partitions, error) -> {
            if (error == null)
                partitions.values().forEach(offsets -> done.addAndGet(offsets.size()));
        });
        consumer.subscribe(List.of(topic));
        return () -> consumer.poll(POLL);
    }

    /** Counts committed transactions. */
    static Runnable transactions(Map<String, Object> settings, String topic, int number) {
        settings.put("transactional.id", topic + number);
        var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
        int partitions = producer.partitionsFor(topic).size();
        byte[] value = new byte[1024];
        producer.initTransactions();
        return () -> {
            producer.beginTransaction();
            for (int i = 0; i < RECORDS_PER_TRANSACTION; i++)
                producer.send(new ProducerRecord<>(topic, (number + i) % partitions, null, value));
            producer.commitTransaction();
            done.incrementAndGet();
        };
    }

    static void turn(ExecutorService threads, List<Runnable> steps, double seconds, long amount) throws Exception {
        long end = System.nanoTime() + (long) (seconds * 1e9);
        List<Callable<Object>> loops = steps.stream().map(step -> Executors.callable(() -> {
            while (done.get() < amount || System.nanoTime() < end)
                step.run();
        })).toList();
        for (Future<Object> loop : threads.invokeAll(loops))
            loop.get();
    }

    public static void main(String[] args) throws Exception {
        List<Runnable> steps = new ArrayList<>();
        for (int i = 0; i < Integer.parseInt(args[3]); i++) {
            Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", args[1]));
            for (String setting : List.of(args).subList(4, args.length))
                settings.put(setting.split("=")[0], setting.split("=")[1]);
            steps.add(switch (args[0]) {
                case "consumer" -> consumer(settings, args[2]);
                case "shares" -> shareMember(settings, args[2]);
                case "transactions" -> transactions(settings, args[2], i);
                default -> throw new IllegalArgumentException(args[0]);
            });
        }
        ExecutorService threads = Executors.newCachedThreadPool();
        try (Scanner input = new Scanner(System.in)) {
            while (input.hasNext()) {
                turn(threads, steps, Double.parseDouble(input.next()), input.nextLong());
                System.out.println(done.getAndSet(0));
            }
        } finally {
            threads.shutdownNow();
        }
    }
}
