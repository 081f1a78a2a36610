import java.io.File;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.serialization.*;

/**
 * The applications of the user `honest`, and a super user, for test_neighbour.py: Neighbour BOOTSTRAP
 *
 * Each application works in rounds, between `begun NAME` and `done NAME`, and checks their results. It repeats no call: an error that the
 * client lets through prints `failed NAME`, and ends the program. While the file `pause` exists, it prints `paused NAME` instead.
 */
class Neighbour {
    static final Duration POLL = Duration.ofMillis(20);
    static final int PARTITIONS = 2;
    static String bootstrap;

    interface Round { void run(int n) throws Exception; }

    static Map<String, Object> settings(String user, Object... more) {
        var all = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap, "security.protocol", "SASL_PLAINTEXT",
            "sasl.mechanism", "PLAIN", "retry.backoff.ms", 20, "retry.backoff.max.ms", 100, "reconnect.backoff.max.ms", 100,
            "fetch.max.wait.ms", 100, "metric.reporters", "", "allow.auto.create.topics", false, "sasl.jaas.config",
            "org.apache.kafka.common.security.plain.PlainLoginModule required username=" + user + " password=" + user + ";"));
        for (int i = 0; i < more.length; i += 2)
            all.put((String) more[i], more[i + 1]);
        return all;
    }

    static Producer<Integer, Integer> producer(String transactionalId) {
        var producer = new KafkaProducer<>(settings("honest", "transactional.id", transactionalId),
                                           new IntegerSerializer(), new IntegerSerializer());
        if (transactionalId != null)
            producer.initTransactions();
        return producer;
    }

    static Consumer<Integer, Integer> member(String protocol, String group, String topic) {
        var all = settings("honest", "group.protocol", protocol, "group.id", group, "enable.auto.commit", false,
                           "auto.offset.reset", "earliest", "isolation.level", "read_committed");
        if (protocol.equals("classic"))
            all.putAll(Map.of("heartbeat.interval.ms", 200, "session.timeout.ms", 300000));
        var consumer = new KafkaConsumer<>(all, new IntegerDeserializer(), new IntegerDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }

    /** The group's setting comes first, so that a broker which knows the topic knows the setting, too. */
    static String createQueue(Admin admin, String group, String topic) throws Exception {
        var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, group), List.of(earliest))).all().get();
        return createTopic(admin, topic);
    }

    static ShareConsumer<Integer, Integer> worker(String group, String topic) {
        var worker = new KafkaShareConsumer<>(settings("honest", "group.id", group), new IntegerDeserializer(), new IntegerDeserializer());
        worker.subscribe(List.of(topic));
        return worker;
    }

    static String createTopic(Admin admin, String name) throws Exception {
        admin.createTopics(List.of(new NewTopic(name, Optional.of(PARTITIONS), Optional.empty()))).all().get();
        return name;
    }

    static void expect(Object expected, Object got) {
        if (!expected.equals(got))
            throw new AssertionError("expected " + expected + ", got " + got);
    }

    static void write(Producer<Integer, Integer> producer, String topic, int n) throws Exception {
        producer.send(new ProducerRecord<>(topic, n % PARTITIONS, null, n)).get();
    }

    /** The next record must be n, and no other may follow. */
    static ConsumerRecords<Integer, Integer> read(java.util.function.Function<Duration, ConsumerRecords<Integer, Integer>> poll, int n) {
        var records = poll.apply(POLL);
        while (records.isEmpty())
            records = poll.apply(POLL);
        var values = new ArrayList<Integer>();
        records.forEach(record -> values.add(record.value()));
        expect(List.of(n), values);
        return records;
    }

    static void accept(ShareConsumer<Integer, Integer> worker, int n) {
        read(worker::poll, n);
        worker.commitSync().values().forEach(error -> expect(Optional.empty(), error));
    }

    /** Copies each number exactly once. For every third, a transaction is aborted first. */
    static Round transactions(Admin admin, Producer<Integer, Integer> source, String protocol) throws Exception {
        String name = "honest." + protocol, from = createTopic(admin, name), to = createTopic(admin, name + ".copy");
        var producer = producer(name);
        Consumer<Integer, Integer> input = member(protocol, name, from), output = member(protocol, to, to);
        var committed = new HashMap<TopicPartition, OffsetAndMetadata>();
        return n -> {
            write(source, from, n);
            var offsets = read(input::poll, n).nextOffsets();
            for (boolean commit : n % 3 == 2 ? List.of(false, true) : List.of(true)) {
                expect(committed, input.committed(committed.keySet()));
                producer.beginTransaction();
                write(producer, to, n);
                producer.sendOffsetsToTransaction(offsets, input.groupMetadata());
                if (commit)
                    producer.commitTransaction();
                else
                    producer.abortTransaction();
            }
            committed.putAll(offsets);
            read(output::poll, n);
            output.commitSync();
        };
    }

    /** A second member joins a group, gets its half, and leaves. */
    static Round rebalances(Admin admin, String protocol) throws Exception {
        String name = createTopic(admin, "honest." + protocol + ".rebalances");
        var first = member(protocol, name, name);
        return n -> {
            try (var second = member(protocol, name, name)) {
                while (first.assignment().size() != PARTITIONS / 2 || second.assignment().size() != PARTITIONS / 2)
                    expect(0, first.poll(POLL).count() + second.poll(POLL).count());
            }
            while (first.assignment().size() != PARTITIONS)
                first.poll(POLL);
        };
    }

    static Round queue(Admin admin, Producer<Integer, Integer> source) throws Exception {
        String name = createQueue(admin, "honest.share", "honest.share");
        var worker = worker(name, name);
        return n -> {
            write(source, name, n);
            accept(worker, n);
        };
    }

    /** New connections, and a new topic, transactional id, consumer group and share group. */
    static void newApplication(int n) throws Exception {
        String name = "honest.new-" + n;
        try (var admin = Admin.create(settings("honest")); var producer = producer(createQueue(admin, name + ".share", name))) {
            producer.beginTransaction();
            write(producer, name, n);
            producer.commitTransaction();
            try (var member = member(n % 2 == 0 ? "classic" : "consumer", name, name); var worker = worker(name + ".share", name)) {
                read(member::poll, n);
                member.commitSync();
                accept(worker, n);
            }
            var groups = admin.listGroups().all().get().stream().map(GroupListing::groupId).toList();
            expect(true, groups.containsAll(List.of("honest.new-0", name, name + ".share")));
            admin.deleteTopics(List.of(name)).all().get();
        }
    }

    static void administration(int n) throws Exception {
        String name = "other-" + n;
        try (var admin = Admin.create(settings("admin"))) {
            var deny = new AclBinding(new ResourcePattern(ResourceType.TOPIC, createTopic(admin, name), PatternType.LITERAL),
                                      new AccessControlEntry("User:" + name, "*", AclOperation.ALL, AclPermissionType.DENY));
            admin.createAcls(List.of(deny)).all().get();
            admin.alterClientQuotas(List.of(new ClientQuotaAlteration(new ClientQuotaEntity(Map.of("user", name)),
                List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1e6))))).all().get();
            admin.alterUserScramCredentials(List.of(
                new UserScramCredentialUpsertion(name, new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 4096), name))).all().get();
            admin.listGroups().all().get();
            expect(1, admin.deleteAcls(List.of(deny.toFilter())).all().get().size());
            admin.deleteTopics(List.of(name)).all().get();
        }
    }

    /** Between rounds it rests for `restMs`, or until the file `hurry NAME` appears. */
    static void start(String name, int restMs, Round round) {
        new Thread(() -> {
            try {
                for (int n = 0;;) {
                    boolean paused = new File("pause").exists();
                    System.out.println((paused ? "paused " : "begun ") + name);
                    if (!paused) {
                        round.run(n++);
                        System.out.println("done " + name);
                    }
                    int rested = 0;
                    do
                        Thread.sleep(100);
                    while ((rested += 100) < restMs && !new File("hurry " + name).delete());
                }
            } catch (Exception e) {
                throw new RuntimeException(e);
            }
        }, name).start();
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            System.out.println("failed " + thread.getName() + ": " + e);
            e.printStackTrace();
            System.exit(1);
        });
        bootstrap = args[0];
        var admin = Admin.create(settings("honest"));
        var source = producer(null);
        for (String protocol : List.of("classic", "consumer")) {
            start(protocol + " transactions", 200, transactions(admin, source, protocol));
            start(protocol + " rebalances", 3000, rebalances(admin, protocol));
        }
        start("queue", 100, queue(admin, source));
        start("new application", 3000, Neighbour::newApplication);
        start("administration", 3000, Neighbour::administration);
    }
}
