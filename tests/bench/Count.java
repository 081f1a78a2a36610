import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.WindowedSerdes;

/** Kafka Streams counts the records of each key, exactly once. That is its best case: it parses and repartitions nothing.
 *      Count BOOTSTRAP NAME windows     for each minute, with the default cache
 *      Count BOOTSTRAP NAME BYTES       without windows, with a cache of that size
 *  It reads NAME-in, and writes NAME-out. */
class Count {
    public static void main(String[] args) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("application.id", args[1]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("commit.interval.ms", "1000"); // as weir while it is behind; the default of 100 costs more
        settings.put("state.dir", "state");
        settings.put("session.timeout.ms", "600000"); // the benchmark pauses this process
        settings.put("max.poll.interval.ms", "600000");
        settings.put("transaction.timeout.ms", "60000"); // as weir
        StreamsBuilder builder = new StreamsBuilder();
        var groups = builder.stream(args[1] + "-in", Consumed.with(Serdes.String(), Serdes.ByteArray())).groupByKey();
        if (args[2].equals("windows")) {
            groups.windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofMinutes(1))).count().toStream()
                .to(args[1] + "-out", Produced.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, 60000), Serdes.Long()));
        } else {
            settings.put("statestore.cache.max.bytes", args[2]);
            groups.count().toStream().to(args[1] + "-out", Produced.with(Serdes.String(), Serdes.Long()));
        }
        new KafkaStreams(builder.build(), settings).start();
    }
}
