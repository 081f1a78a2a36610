import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * The members of a share group, for shares.py: BOOTSTRAP TOPIC MEMBERS. For each number on standard input they poll until the brokers have
 * confirmed that many acknowledgements, and then it prints "done".
 */
class ShareMembers {
    static final String GROUP = "workers";
    static final Duration POLL = Duration.ofMillis(50);
    static final Duration JOIN = Duration.ofSeconds(16); // three heartbeats, after which each member has its assignment

    static void startAtEarliest(String bootstrap) throws Exception {
        try (Admin admin = Admin.create(Map.<String, Object>of("bootstrap.servers", bootstrap))) {
            var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, GROUP), List.of(earliest))).all().get();
        }
    }

    public static void main(String[] args) throws Exception {
        startAtEarliest(args[0]);
        AtomicLong left = new AtomicLong();
        long joined = System.nanoTime() + JOIN.toNanos();
        List<Callable<Void>> members = new ArrayList<>();
        for (int i = 0; i < Integer.parseInt(args[2]); i++) {
            var consumer = new KafkaShareConsumer<>(Map.<String, Object>of("bootstrap.servers", args[0], "group.id", GROUP),
                                                    new ByteArrayDeserializer(), new ByteArrayDeserializer());
            consumer.setAcknowledgementCommitCallback((partitions, error) -> {
                if (error == null)
                    partitions.values().forEach(offsets -> left.addAndGet(-offsets.size()));
            });
            consumer.subscribe(List.of(args[1]));
            members.add(() -> {
                while (left.get() > 0 || System.nanoTime() < joined)
                    consumer.poll(POLL);
                return null;
            });
        }
        ExecutorService threads = Executors.newCachedThreadPool();
        try (Scanner input = new Scanner(System.in)) {
            while (input.hasNextLong()) {
                left.set(input.nextLong());
                for (Future<Void> member : threads.invokeAll(members, 5, TimeUnit.MINUTES))
                    member.get();
                System.out.println("done");
            }
        } finally {
            threads.shutdownNow();
        }
    }
}
