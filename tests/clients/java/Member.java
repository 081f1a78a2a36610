import java.time.Duration;
import java.util.Collection;
import java.util.Collections;
import java.util.Properties;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import sun.misc.Signal;

/** A member of a consumer group, for test_groups.py: Member BOOTSTRAP GROUP TOPIC [NAME=VALUE...] */
class Member {
    static volatile boolean stopping;

    static void say(String what, Collection<TopicPartition> partitions) {
        System.out.println(what + partitions.stream().map(p -> " " + p.partition()).sorted().collect(Collectors.joining()));
    }

    public static void main(String[] args) throws Exception {
        Signal.handle(new Signal("TERM"), signal -> stopping = true);
        Properties p = new Properties();
        p.put("bootstrap.servers", args[0]);
        p.put("group.id", args[1]);
        p.put("auto.offset.reset", "earliest");
        for (int i = 3; i < args.length; i++)
            p.put(args[i].substring(0, args[i].indexOf('=')), args[i].substring(args[i].indexOf('=') + 1));
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer())) {
            ConsumerRebalanceListener listener = new ConsumerRebalanceListener() {
                public void onPartitionsAssigned(Collection<TopicPartition> v) { say("assigned", v); }
                public void onPartitionsRevoked(Collection<TopicPartition> v) { say("revoked", v); }
                public void onPartitionsLost(Collection<TopicPartition> v) { say("lost", v); }
            };
            if (!args[2].startsWith("^"))
                consumer.subscribe(Collections.singletonList(args[2]), listener);
            else if ("consumer".equals(p.get("group.protocol")))
                consumer.subscribe(new SubscriptionPattern(args[2]), listener);
            else
                consumer.subscribe(Pattern.compile(args[2]), listener);
            while (!stopping)
                for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofMillis(50)))
                    System.out.println("read " + r.value());
        }
    }
}
