package weir.junit;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The nodes behind an {@code @EmbeddedKafka}. Applications don't use this class: it is public only for the stand-in that
 * {@link EmbeddedKafkaSwitch} installs, which is in a package of Kafka.
 */
public final class EmbeddedCluster {
    /** Kafka's defaults where a lab of several nodes has others, because the tests were written for Kafka. */
    private static final Map<String, String> DEFAULTS =
            Map.of("default.replication.factor", "1", "min.insync.replicas", "1", "broker.session.timeout.ms", "9000");
    /** Kafka's test kit overwrites these settings, so a test's values have never had an effect. */
    private static final Set<String> IGNORED =
            Set.of("process.roles", "node.id", "log.dir", "log.dirs", "metadata.log.dir", "controller.quorum.voters");
    /** These settings name the listeners of Kafka's test kit, which a lab doesn't have. */
    private static final Set<String> REFUSED = Set.of("listeners", "advertised.listeners", "listener.security.protocol.map",
            "inter.broker.listener.name", "security.inter.broker.protocol", "controller.listener.names");

    private final Lab lab;

    /**
     * Starts the nodes, and waits until they serve clients.
     *
     * @param nodes the number of brokers
     * @param brokerProperties the settings of the test, and those that Spring adds
     */
    public EmbeddedCluster(int nodes, Map<String, Object> brokerProperties) {
        Map<String, Object> settings = new HashMap<>(DEFAULTS);
        settings.putAll(brokerProperties);
        settings.keySet().removeAll(IGNORED);
        List<String> refused = settings.keySet().stream().filter(REFUSED::contains).sorted().toList();
        if (!refused.isEmpty()) {
            throw refusal("each broker has one listener, in plain text and on a free port, so the broker properties can't have " + refused);
        }
        List<String> flags = new ArrayList<>(List.of("--nodes=" + nodes, "--ignore-unknown-settings"));
        settings.forEach((name, value) -> flags.add("--set=" + name + "=" + value));
        lab = Lab.start(flags);
        System.getLogger(EmbeddedCluster.class.getName()).log(System.Logger.Level.INFO,
                "@EmbeddedKafka runs on weir at " + bootstrapServers() + "; the nodes' logs are in " + lab.get("dir"));
    }

    /**
     * Makes the exception for something that only Kafka's embedded broker can do.
     *
     * @param reason why weir can't do it
     * @return the exception to throw
     */
    public static UnsupportedOperationException refusal(String reason) {
        return new UnsupportedOperationException("With " + EmbeddedKafkaSwitch.PARAMETER + "=true, " + reason);
    }

    /**
     * Returns the value for a client's {@code bootstrap.servers}.
     *
     * @return HOST:PORT of each broker, separated by commas
     */
    public String bootstrapServers() {
        return lab.get("bootstrapServers");
    }

    /** Stops the nodes, and removes their files. */
    public void stop() {
        lab.stop();
    }
}
