import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.WindowedSerdes;

/** Kafka Streams counts the records of each key and minute, exactly once. That is its best case: it parses and repartitions nothing.
 *      WindowedCount BOOTSTRAP */
class WindowedCount {
    public static void main(String[] args) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("application.id", "windowed-count");
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("commit.interval.ms", "1000"); // as weir while it is behind; the default of 100 costs more
        settings.put("state.dir", "state");
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("streams-in", Consumed.with(Serdes.String(), Serdes.ByteArray())).groupByKey()
            .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMinutes(1), Duration.ofMinutes(1))).count().toStream()
            .to("streams-out", Produced.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, 60000), Serdes.Long()));
        new KafkaStreams(builder.build(), settings).start();
    }
}
