import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicCollection;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Makes calls that fail, and prints `CALL<tab>TEXT` with the text of each exception. The arguments are the address of a node without an
 * authorizer, which has the topic "small", and that of a node that lets the client describe no settings.
 */
public class ErrorTexts {
    static void report(String call, Future<?> result) throws InterruptedException {
        try {
            result.get();
            System.out.println(call + "\tno error");
        } catch (ExecutionException e) {
            System.out.println(call + "\t" + e.getCause().getMessage());
        }
    }

    static List<NewTopic> topic(String name, int replicas, Map<String, String> settings) {
        return List.of(new NewTopic(name, 1, (short) replicas).configs(settings));
    }

    public static void main(String[] args) throws Exception {
        var small = new ConfigResource(ConfigResource.Type.TOPIC, "small");
        Map<String, Object> open = Map.of("bootstrap.servers", args[0]);
        try (var admin = Admin.create(open); var producer = new KafkaProducer<>(open, new StringSerializer(), new StringSerializer())) {
            report("create twice", admin.createTopics(topic("small", 1, Map.of())).all());
            report("create with too many replicas", admin.createTopics(topic("new", 3, Map.of())).all());
            report("create with an unknown setting", admin.createTopics(topic("new", 1, Map.of("odd", "1"))).all());
            report("set an unknown setting", admin.incrementalAlterConfigs(
                Map.of(small, List.of(new AlterConfigOp(new ConfigEntry("odd", "1"), AlterConfigOp.OpType.SET)))).all());
            report("add no partition", admin.createPartitions(Map.of("small", NewPartitions.increaseTo(1))).all());
            report("describe a missing topic", admin.describeTopics(List.of("none")).allTopicNames());
            report("grow a missing topic", admin.createPartitions(Map.of("none", NewPartitions.increaseTo(2))).all());
            report("delete a missing topic", admin.deleteTopics(List.of("none")).all());
            report("delete a missing id", admin.deleteTopics(TopicCollection.ofTopicIds(List.of(new Uuid(7, 7)))).all());
            report("describe a missing group", admin.describeConsumerGroups(List.of("none")).all());
            report("delete a missing group", admin.deleteConsumerGroups(List.of("none")).all());
            report("list ACLs without an authorizer", admin.describeAcls(AclBindingFilter.ANY).values());
            report("produce too much", producer.send(new ProducerRecord<>("small", "x".repeat(2000))));
        }
        try (var admin = Admin.create(Map.of("bootstrap.servers", args[1]))) {
            report("denied topic", admin.describeConfigs(List.of(small)).all());
            report("denied group", admin.describeConfigs(List.of(new ConfigResource(ConfigResource.Type.GROUP, "g"))).all());
            report("denied cluster", admin.describeConfigs(List.of(new ConfigResource(ConfigResource.Type.BROKER, "1"))).all());
        }
    }
}
