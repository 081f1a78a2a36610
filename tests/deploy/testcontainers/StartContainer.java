import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

public class StartContainer {
    public static void main(String[] words) throws Exception {
        var kafka = new KafkaContainer(DockerImageName.parse(words[0]).asCompatibleSubstituteFor("apache/kafka"));
        kafka.start();
        System.out.println("bootstrap server: " + kafka.getBootstrapServers());
        Thread.currentThread().join();
    }
}
