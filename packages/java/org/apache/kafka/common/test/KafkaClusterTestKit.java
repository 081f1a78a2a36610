package org.apache.kafka.common.test;

import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import weir.junit.EmbeddedCluster;

/**
 * The stand-in that weir.junit.EmbeddedKafkaSwitch installs for Kafka's class of this name. Spring is compiled against Kafka's class, so
 * the methods must keep Kafka's signatures. A test that calls any other method gets a NoSuchMethodError with the method's name.
 */
public class KafkaClusterTestKit implements AutoCloseable {
    public static class Builder {
        private final int brokers;
        private final Map<String, Object> settings = new HashMap<>();

        public Builder(TestKitNodes nodes) {
            brokers = nodes.brokerNodes().size();
        }

        public Builder setConfigProp(String name, Object value) {
            settings.put(name, value);
            return this;
        }

        /** The nodes start here already, because Spring would repeat a failed startup(), and a wrong setting stays wrong. */
        public KafkaClusterTestKit build() {
            return new KafkaClusterTestKit(new EmbeddedCluster(brokers, settings));
        }
    }

    private final EmbeddedCluster cluster;

    private KafkaClusterTestKit(EmbeddedCluster cluster) {
        this.cluster = cluster;
    }

    public void format() {}

    public void startup() {}

    public void waitForReadyBrokers() {}

    public String bootstrapServers() {
        return cluster.bootstrapServers();
    }

    /** Spring Kafka 4.0 and 4.1 call this in place of bootstrapServers(). */
    public Properties clientProperties() {
        Properties properties = new Properties();
        properties.put("bootstrap.servers", bootstrapServers());
        return properties;
    }

    public Map<Integer, ?> brokers() {
        throw noServersInJava();
    }

    public Map<Integer, ?> controllers() {
        throw noServersInJava();
    }

    private static UnsupportedOperationException noServersInJava() {
        return EmbeddedCluster.refusal("the nodes are processes of weir, and no Java objects. To kill and restart one, use WeirExtension");
    }

    @Override
    public void close() {
        cluster.stop();
    }
}
