import static java.time.Duration.ofMillis;

import java.lang.reflect.Field;
import java.util.Properties;
import java.util.Scanner;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.TopologyTestDriver;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.processor.internals.ProcessorNode;
import org.apache.kafka.streams.processor.internals.ProcessorTopology;

/** Kafka Streams: reads lines "TOPIC KEY VALUE TIME", and prints each result of the queries of test_late_records.py after their name. */
class LateRecords {
    static void print(String name, KTable<Windowed<String>, Long> counts) {
        counts.toStream().foreach((key, n) -> System.out.println(name + " " + key.key() + " " + key.window().start() + " " + n));
    }

    static void print(String name, KStream<String, String> pairs) {
        pairs.foreach((key, pair) -> System.out.println(name + " " + key + " " + pair));
    }

    /** With its default retention, Kafka Streams forgets some windows before it has emitted them, and a session 1 ms before it closes. */
    static <S extends StateStore> Materialized<String, Long, S> retained(long ms) {
        return Materialized.<String, Long, S>with(Serdes.String(), Serdes.Long()).withRetention(ofMillis(ms));
    }

    static Field field(Class<?> owner, String name) throws Exception {
        Field field = owner.getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    /**
     * To save time, a join looks for closed windows only if that of `minTime` has closed. That should be its oldest waiting record, but each
     * look leaves the last one that it has seen there. So records of other keys decide whether an outer result comes: the lines
     * "a w 1 100", "a x 2 150", "a y 3 190", "a z 4 191", "b q 5 241", "b x 6 160" give "x 2 null" only if the first is left out.
     * This turns the shortcut off, as the settings below do with the one by the real time.
     */
    static void lookForClosedWindows(TopologyTestDriver driver) throws Exception {
        Class<?> join = Class.forName("org.apache.kafka.streams.kstream.internals.KStreamKStreamJoin$KStreamKStreamJoinProcessor");
        for (Object node : ((ProcessorTopology) field(TopologyTestDriver.class, "processorTopology").get(driver)).processors()) {
            Object processor = field(ProcessorNode.class, "processor").get(node);
            if (join.isInstance(processor)) {
                Object times = field(join, "sharedTimeTracker").get(processor);
                field(times.getClass(), "minTime").setLong(times, 0);
            }
        }
    }

    public static void main(String[] args) throws Exception {
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> a = builder.stream("a"), b = builder.stream("b");
        TimeWindows tumbling = TimeWindows.ofSizeAndGrace(ofMillis(100), ofMillis(50));
        SessionWindows session = SessionWindows.ofInactivityGapAndGrace(ofMillis(40), ofMillis(50));
        for (String emit : new String[] {"CHANGES", "FINAL"}) {
            EmitStrategy strategy = emit.equals("FINAL") ? EmitStrategy.onWindowClose() : EmitStrategy.onWindowUpdate();
            print("TUMBLING_" + emit, a.groupByKey().windowedBy(tumbling).emitStrategy(strategy).count(retained(60_000)));
            print("HOPPING_" + emit, a.groupByKey().windowedBy(tumbling.advanceBy(ofMillis(30))).emitStrategy(strategy).count(retained(60_000)));
            print("SESSION_" + emit, a.groupByKey().windowedBy(session).emitStrategy(strategy).count(retained(40 + 50 + 1)));
        }
        JoinWindows within = JoinWindows.ofTimeDifferenceAndGrace(ofMillis(40), ofMillis(50));
        ValueJoiner<String, String, String> pair = (x, y) -> x + " " + y;
        print("INNER_JOIN", a.join(b, pair, within));
        print("LEFT_JOIN", a.leftJoin(b, pair, within));
        print("FULL_JOIN", a.outerJoin(b, pair, within));

        Properties settings = new Properties();
        settings.put("state.dir", "state");
        settings.put("statestore.cache.max.bytes", "0");
        settings.put("__emit.interval.ms.kstreams.windowed.aggregation__", "0");
        settings.put("__emit.interval.ms.kstreams.outer.join.spurious.results.fix__", "0");
        settings.put("default.key.serde", Serdes.StringSerde.class.getName());
        settings.put("default.value.serde", Serdes.StringSerde.class.getName());
        try (TopologyTestDriver driver = new TopologyTestDriver(builder.build(), settings); Scanner in = new Scanner(System.in)) {
            while (in.hasNext()) {
                lookForClosedWindows(driver);
                driver.createInputTopic(in.next(), new StringSerializer(), new StringSerializer()).pipeInput(in.next(), in.next(), in.nextLong());
            }
        }
    }
}
