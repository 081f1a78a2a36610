import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A member of a share group, for test_share_groups.py: Share BOOTSTRAP GROUP TOPIC */
class Share {
    public static void main(String[] args) {
        var consumer = new KafkaShareConsumer<>(Map.<String, Object>of("bootstrap.servers", args[0], "group.id", args[1]),
                                                new StringDeserializer(), new StringDeserializer());
        consumer.setAcknowledgementCommitCallback((partitions, error) -> {
            if (error == null)
                partitions.forEach((p, offsets) -> offsets.forEach(offset -> System.out.println("accepted " + p.partition() + " " + offset)));
        });
        consumer.subscribe(List.of(args[2]));
        while (true)
            for (var record : consumer.poll(Duration.ofMillis(200)))
                System.out.println("read " + record.partition() + " " + record.offset() + " " + record.value());
    }
}
