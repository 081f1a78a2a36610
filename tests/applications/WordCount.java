import java.util.Arrays;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.KStream;

/** Kafka Streams: counts the words of the topic `text` into the topic `counts`, each new count as a record.
 *  With application.server, it keeps printing where interactive queries would go.
 *      WordCount BOOTSTRAP [SETTING VALUE]... */
class WordCount {
    public static void main(String[] args) throws InterruptedException {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[0]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("application.id", "word-count");
        settings.put("state.dir", "state");
        settings.put("replication.factor", "3");
        settings.put("commit.interval.ms", "100");
        settings.put("statestore.cache.max.bytes", "0"); // which would leave counts out
        settings.put("default.key.serde", Serdes.StringSerde.class.getName());
        settings.put("default.value.serde", Serdes.StringSerde.class.getName());
        settings.put("auto.offset.reset", "earliest");
        for (int i = 1; i < args.length; i += 2)
            settings.put(args[i], args[i + 1]);
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> text = builder.stream("text");
        text.flatMapValues(line -> Arrays.asList(line.split(" "))).groupBy((key, word) -> word).count()
            .toStream().mapValues(String::valueOf).to("counts");
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
        while (settings.containsKey("application.server")) {
            Thread.sleep(500);
            if (streams.state() == KafkaStreams.State.RUNNING)
                System.out.println("partitions by port: " + streams.metadataForAllStreamsClients().stream()
                    .map(instance -> instance.port() + "=" + instance.topicPartitions().size()).sorted().toList());
        }
    }
}
