import static org.junit.jupiter.api.Assertions.*;

import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.config.ConfigResource;
import org.junit.jupiter.api.*;
import org.springframework.beans.factory.annotation.*;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.annotation.Configuration;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.test.*;
import org.springframework.kafka.test.context.EmbeddedKafka;

/** Tests with @EmbeddedKafka, which use no class of weir. The system property `program` says whether they must find weir or Kafka. */
class Embedded {
    /** What a client sees of a cluster, and of one of its topics. */
    record Seen(int brokers, int partitions, int replicas, Config settings) {
        static Seen at(String servers, String topic) throws Exception {
            try (Admin admin = Admin.create(Map.of("bootstrap.servers", servers))) {
                var brokers = admin.describeCluster().nodes().get();
                var partitions = admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions();
                var broker = new ConfigResource(ConfigResource.Type.BROKER, brokers.iterator().next().idString());
                Config settings = admin.describeConfigs(List.of(broker)).all().get().get(broker);
                assertEquals(System.getProperty("program"), settings.get("log.durable") == null ? "kafka" : "weir");
                return new Seen(brokers.size(), partitions.size(), partitions.getFirst().replicas().size(), settings);
            }
        }

        List<Integer> counts() {
            return List.of(brokers, partitions, replicas);
        }

        String setting(String name) {
            return settings.get(name).value();
        }
    }

    @SpringBootTest(properties = {"shop.topic=orders", "spring.kafka.consumer.auto-offset-reset=earliest",
                                  "spring.kafka.producer.transaction-id-prefix=shop-"})
    @EmbeddedKafka(topics = "${shop.topic}", brokerProperties = "transaction.state.log.min.isr=1")
    static class WithSpringBoot {
        @Configuration
        @EnableAutoConfiguration
        static class Shop {
            final BlockingQueue<String> orders = new LinkedBlockingQueue<>();

            @KafkaListener(topics = "orders", groupId = "shop")
            void receive(String order) {
                orders.add(order);
            }
        }

        @Test
        void aTransactionReachesAListener(@Autowired KafkaTemplate<String, String> kafka, @Autowired Shop shop,
                                          @Value("${spring.embedded.kafka.brokers}") String servers) throws Exception {
            kafka.executeInTransaction(transaction -> transaction.send("orders", "tea"));
            assertEquals("tea", shop.orders.poll(120, TimeUnit.SECONDS));
            assertEquals(List.of(1, 2, 1), Seen.at(servers, "orders").counts());
        }
    }

    @EmbeddedKafka(count = 3, partitions = 5, topics = "wide", bootstrapServersProperty = "wide.servers", adminTimeout = 120,
                   brokerProperties = {"log.cleanup.policy=compact,delete", "no.such.setting=1", "log.dirs=/dev/null/data"})
    static class WithoutAContext {
        @Test
        void theAnnotationShapesTheCluster(EmbeddedKafkaBroker broker) throws Exception {
            assertEquals(broker.getBrokersAsString(), System.getProperty("wide.servers"));
            Seen seen = Seen.at(broker.getBrokersAsString(), "wide");
            assertEquals(List.of(3, 5, 3), seen.counts());
            assertEquals("compact,delete", seen.setting("log.cleanup.policy"));
            assertEquals("1", seen.setting("default.replication.factor"));
            assertEquals("1", seen.setting("min.insync.replicas"));
        }
    }

    static class WithTheGlobalBroker {
        @Test
        void junitsParametersShapeTheCluster() throws Exception {
            assertEquals(List.of(1, 4, 1), Seen.at(System.getProperty("global.servers"), "global").counts());
        }
    }

    @Tag("weir")
    static class Refusals {
        static String reasonOfFailedStart(String name, String value) {
            EmbeddedKafkaBroker broker = new EmbeddedKafkaKraftBroker(1, 1).brokerProperties(Map.of(name, value));
            return assertThrows(IllegalStateException.class, broker::afterPropertiesSet).getCause().getMessage();
        }

        @Test
        void otherListenersAreRefused() {
            assertTrue(reasonOfFailedStart("listeners", "EXTERNAL://localhost:0").contains("can't have [listeners]"));
        }

        @Test
        void aWrongValueIsRefused() {
            assertTrue(reasonOfFailedStart("num.partitions", "many").contains("num.partitions"));
        }

        @Test
        void kafkasServerObjectsAreRefused() {
            var broker = new EmbeddedKafkaKraftBroker(1, 1);
            broker.afterPropertiesSet();
            assertTrue(assertThrows(UnsupportedOperationException.class, broker.getCluster()::brokers).getMessage().contains("WeirExtension"));
            broker.destroy();
        }
    }
}
