package weir.junit;

import java.io.IOException;
import java.io.InputStream;
import java.lang.invoke.MethodHandles;
import java.util.List;
import org.junit.platform.launcher.LauncherDiscoveryListener;
import org.junit.platform.launcher.LauncherDiscoveryRequest;

/**
 * Runs the tests with Spring's {@code @EmbeddedKafka} on weir, if JUnit's configuration has {@code weir.embedded.kafka=true}.
 * JUnit finds this listener by itself.
 *
 * <p>Spring has no hook for another broker: all its ways to start one end in Kafka's class {@code KafkaClusterTestKit}. So before
 * the first test, this listener gives the class loader a stand-in for that class. The jar keeps the stand-in where no class loader
 * looks, so the order of the class path doesn't matter, and without the parameter Kafka's own class runs.
 */
public final class EmbeddedKafkaSwitch implements LauncherDiscoveryListener {
    static final String PARAMETER = "weir.embedded.kafka";
    private static final List<String> STAND_INS = List.of("KafkaClusterTestKit", "KafkaClusterTestKit$Builder");

    /** A build tool may discover tests several times in one JVM. */
    private static boolean isOn;

    /** Creates the listener. */
    public EmbeddedKafkaSwitch() {}

    /** Discovery comes before Spring's global broker starts, and an exception here fails the run, unlike one in a later listener. */
    @Override
    public void launcherDiscoveryStarted(LauncherDiscoveryRequest request) {
        boolean isAsked = request.getConfigurationParameters().getBoolean(PARAMETER).orElse(false);
        // One parameter may reach all modules of a build, also those without Spring.
        boolean hasSpring = getClass().getResource("/org/springframework/kafka/test/context/EmbeddedKafka.class") != null;
        if (isAsked && hasSpring) {
            turnOn();
        }
    }

    private static synchronized void turnOn() {
        if (isOn) {
            return;
        }
        try {
            Class<?> neighbour = Class.forName("org.apache.kafka.common.test.TestKitNodes");
            MethodHandles.Lookup kafkasPackage = MethodHandles.privateLookupIn(neighbour, MethodHandles.lookup());
            for (String name : STAND_INS) {
                try (InputStream bytes = EmbeddedKafkaSwitch.class.getResourceAsStream(name + ".stand-in")) {
                    kafkasPackage.defineClass(bytes.readAllBytes());
                }
            }
        } catch (ReflectiveOperationException | LinkageError | IOException e) {
            throw new IllegalStateException(PARAMETER + " is true, but weir can't take the place of Kafka's KafkaClusterTestKit. That needs "
                    + "spring-kafka-test 4 on the class path, and no embedded Kafka may have started before JUnit", e);
        }
        isOn = true;
    }
}
