import static org.junit.jupiter.api.Assertions.*;

import java.io.IOException;
import java.net.*;
import java.util.*;
import java.util.stream.*;
import org.junit.jupiter.api.*;
import org.junit.jupiter.api.extension.RegisterExtension;
import weir.junit.WeirExtension;

class Promises {
    static boolean isListening(String address) {
        String[] parts = address.split(":");
        try (Socket socket = new Socket(parts[0], Integer.parseInt(parts[1]))) {
            return true;
        } catch (IOException e) {
            return false;
        }
    }

    @Tag("passing")
    static class ThreeNodes {
        @RegisterExtension
        final WeirExtension weir = new WeirExtension().nodes(3);

        @Test
        void oneIsKilled() throws Exception {
            String[] brokers = weir.bootstrapServers().split(","), registries = weir.schemaRegistry().split(",");
            assertEquals(3, registries.length);
            for (String url : registries) {
                assertEquals(200, ((HttpURLConnection) URI.create(url + "/schemas/types").toURL().openConnection()).getResponseCode());
            }
            weir.kill(2);
            assertEquals(List.of(true, false, true), Stream.of(brokers).map(Promises::isListening).toList());
            weir.restart(2);
            assertTrue(isListening(brokers[1]));
            weir.pause(3);
            assertTrue(weir.log().contains("node 3 (paused)"));
            weir.resume(3);
            assertTrue(weir.log().contains("node 3 (running)"));
            assertTrue(assertThrows(IllegalStateException.class, () -> weir.kill(4)).getMessage().contains("no node 4"));
        }
    }

    @Tag("passing")
    static class Lifetimes {
        @RegisterExtension
        static final WeirExtension shared = new WeirExtension();
        @RegisterExtension
        final WeirExtension own = new WeirExtension();
        static final Set<String> sharedAddresses = new HashSet<>();
        static String lastOwnAddress;

        @RepeatedTest(2)
        void onlyTheStaticFieldKeepsItsCluster() {
            sharedAddresses.add(shared.bootstrapServers());
            assertEquals(1, sharedAddresses.size());
            assertTrue(lastOwnAddress == null || lastOwnAddress.equals(own.bootstrapServers()) || !isListening(lastOwnAddress));
            lastOwnAddress = own.bootstrapServers();
        }

        @Test
        void aWrongSettingIsReported() {
            WeirExtension wrong = new WeirExtension().set("num.partitions", "many");
            assertTrue(assertThrows(IllegalStateException.class, wrong::bootstrapServers).getMessage().contains("num.partitions"));
        }
    }

    static class OneNode {
        @RegisterExtension
        final WeirExtension weir = new WeirExtension();

        @Test
        @Tag("failing")
        void fails() {
            fail("on purpose");
        }

        @Test
        @Tag("killed")
        void isKilled() throws Exception {
            System.out.println("about to be killed");
            new ProcessBuilder("sh", "-c", "kill -9 " + ProcessHandle.current().pid()).start().waitFor();
        }
    }
}
