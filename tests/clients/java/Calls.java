import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.TopicCollection;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionReplica;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** What Kafka's own client offers for what weir has: Calls BOOTSTRAP PREFIX. */
class Calls {
    static final int RECORDS = 600;
    static final long NOW = System.currentTimeMillis();

    final String bootstrap, prefix, a, b, late;
    final List<TopicPartition> parts = new ArrayList<>();
    final Set<String> called = new HashSet<>();
    final Admin admin;

    Calls(String bootstrap, String prefix) {
        this.bootstrap = bootstrap;
        this.prefix = prefix;
        a = prefix + "-a";
        b = prefix + "-b";
        late = prefix + "-late";
        for (int p = 0; p < 3; p++)
            parts.add(new TopicPartition(a, p));
        Admin real = Admin.create(settings());
        admin = (Admin) Proxy.newProxyInstance(Calls.class.getClassLoader(), new Class<?>[] {Admin.class}, (proxy, method, args) -> {
            called.add(method.getName());
            try {
                return method.invoke(real, args);
            } catch (InvocationTargetException e) {
                throw e.getCause();
            }
        });
    }

    /** Methods of Admin that ask no broker, and those that need more than a plain node: voters that can change, a share or streams group,
     *  a subscription to metrics, or a secret for tokens. Other tests cover their requests. */
    static final Set<String> LEFT_OUT = Set.of("close", "metrics", "registerMetricForSubscription", "unregisterMetricFromSubscription",
        "addRaftVoter", "removeRaftVoter", "clientInstanceId", "describeShareGroups", "alterShareGroupOffsets",
        "listShareGroupOffsets", "deleteShareGroupOffsets",
        "deleteShareGroups", "describeStreamsGroups", "alterStreamsGroupOffsets", "listStreamsGroupOffsets", "deleteStreamsGroupOffsets",
        "deleteStreamsGroups", "createDelegationToken", "renewDelegationToken", "expireDelegationToken", "describeDelegationToken");

    /** Fails where a method of Admin is neither called here nor left out above. */
    Object neverCalled() {
        Set<String> names = Arrays.stream(Admin.class.getMethods()).filter(m -> !Modifier.isStatic(m.getModifiers()))
            .map(Method::getName).collect(Collectors.toCollection(TreeSet::new));
        names.removeAll(called);
        names.removeAll(LEFT_OUT);
        if (!names.isEmpty())
            throw new IllegalStateException("add calls of " + names);
        return names;
    }

    Map<String, Object> settings(Object... more) {
        Map<String, Object> out = new HashMap<>(Map.of("bootstrap.servers", bootstrap));
        for (int i = 0; i < more.length; i += 2)
            out.put((String) more[i], more[i + 1]);
        return out;
    }

    /** A result as text: maps in the order of their keys, errors by name. */
    static String plain(Object x) throws Exception {
        if (x instanceof Future<?> f) {
            try {
                return plain(f.get());
            } catch (ExecutionException e) {
                return e.getCause().getClass().getSimpleName();
            }
        }
        if (x instanceof Map<?, ?> m) {
            Map<String, String> out = new TreeMap<>();
            for (Map.Entry<?, ?> e : m.entrySet())
                out.put(e.getKey().toString(), plain(e.getValue()));
            return out.toString();
        }
        if (x instanceof Collection<?> c) {
            List<String> out = new ArrayList<>();
            for (Object v : c)
                out.add(plain(v));
            if (x instanceof Set<?>)
                Collections.sort(out);
            return out.toString();
        }
        if (x instanceof TopicDescription d)
            return d.name() + " " + d.partitions() + " " + plain(d.authorizedOperations());
        if (x instanceof ConsumerGroupDescription d)
            return d.groupId() + " " + d.type() + " " + d.groupState() + " " + d.coordinator() + " " + d.members() + " "
                + plain(d.authorizedOperations());
        if (x instanceof Optional<?> o && o.isPresent())
            return plain(o.get());
        return x instanceof Throwable || x instanceof DeletedRecords ? x.getClass().getSimpleName() : String.valueOf(x);
    }

    /** Makes the call and prints its result; if `until` is named, makes it until the result has that text. */
    static void call(String name, String until, Callable<Object> call) throws InterruptedException {
        long end = System.currentTimeMillis() + 60_000;
        String result;
        do {
            try {
                result = plain(call.call());
            } catch (Exception e) {
                result = (e instanceof ExecutionException ? e.getCause() : e).getClass().getSimpleName();
            }
            if (until == null || result.contains(until))
                break;
            Thread.sleep(50);
        } while (System.currentTimeMillis() < end);
        System.out.println(name + "\t" + result.replace('\n', ' '));
    }

    static void call(String name, Callable<Object> call) throws InterruptedException {
        call(name, null, call);
    }

    /** Sends without waiting; tells where the last records went. */
    Object produce(String topic, int count, Object... more) throws Exception {
        List<Future<RecordMetadata>> sent = new ArrayList<>();
        try (KafkaProducer<byte[], byte[]> producer =
                 new KafkaProducer<>(settings(more), new ByteArraySerializer(), new ByteArraySerializer())) {
            for (int i = 0; i < count; i++)
                sent.add(producer.send(new ProducerRecord<>(topic, topic.equals(a) ? i % 3 : 0, NOW + i, null, new byte[4000])));
        }
        return sent.subList(Math.max(0, count - 3), count);
    }

    KafkaConsumer<byte[], byte[]> consumer(Object... more) {
        return new KafkaConsumer<>(settings(more), new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    /** A consumer asks for a topic that isn't there yet, with large answers under way, and gets its first record. */
    Object startEarly() throws Exception {
        try (KafkaConsumer<byte[], byte[]> c = consumer("auto.offset.reset", "earliest", "metadata.max.age.ms", "500")) {
            Map<String, Integer> counts = new TreeMap<>(Map.of(a, 0, late, 0));
            List<TopicPartition> all = new ArrayList<>(parts);
            all.add(new TopicPartition(late, 0));
            c.assign(parts);
            c.position(parts.get(0)); // from here on it knows the leader, so it fetches at once
            c.assign(all);
            ConsumerRecords<byte[], byte[]> got = c.poll(Duration.ZERO);
            produce(late, 1);
            for (;;) {
                for (ConsumerRecord<byte[], byte[]> r : got)
                    counts.merge(r.topic(), 1, Integer::sum);
                if (counts.get(a) == RECORDS && counts.get(late) == 1)
                    return List.of(counts, c.position(parts.get(0)), c.currentLag(parts.get(0)));
                got = c.poll(Duration.ofSeconds(20));
                if (got.isEmpty())
                    return "stuck " + counts;
            }
        }
    }

    Object consumerAsks() throws Exception {
        try (KafkaConsumer<byte[], byte[]> c = consumer()) {
            return List.of(c.partitionsFor(a), c.listTopics().get(b), c.beginningOffsets(parts), c.endOffsets(parts),
                c.offsetsForTimes(Map.of(parts.get(0), NOW + 100, parts.get(1), 1L << 45)));
        }
    }

    /** Many requests of several kinds before the first answer. */
    Object atOnce() throws Exception {
        List<Future<?>> asked = new ArrayList<>();
        for (int i = 0; i < 30; i++)
            Collections.addAll(asked, admin.describeCluster().nodes(), admin.listTopics().names(), offsets(OffsetSpec.latest()),
                admin.describeTopics(List.of(a)).allTopicNames(), admin.describeLogDirs(List.of(1)).allDescriptions());
        for (Future<?> f : asked)
            f.get();
        return asked.size();
    }

    Future<?> offsets(OffsetSpec spec) {
        return admin.listOffsets(parts.stream().collect(Collectors.toMap(Function.identity(), p -> spec))).all();
    }

    Object alter(ConfigResource.Type type, String name, OpType operation, String setting, String value) {
        AlterConfigOp op = new AlterConfigOp(new ConfigEntry(setting, value), operation);
        return admin.incrementalAlterConfigs(Map.of(new ConfigResource(type, name), List.of(op))).all();
    }

    /** The settings that were changed. */
    Object configs(ConfigResource.Type type, String name) throws Exception {
        ConfigResource r = new ConfigResource(type, name);
        return admin.describeConfigs(List.of(r)).all().get().get(r).entries().stream()
            .filter(e -> e.source().name().startsWith("DYNAMIC")).collect(Collectors.toMap(ConfigEntry::name, ConfigEntry::value));
    }

    Uuid id(String topic) throws Exception {
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).topicId();
    }

    Object own(Set<String> names) {
        return names.stream().filter(t -> t.startsWith(prefix)).collect(Collectors.toSet());
    }

    void describing() throws Exception {
        call("create", () -> admin.createTopics(List.of(new NewTopic(a, 3, (short) 1).configs(Map.of("retention.ms", "-1")),
            new NewTopic(b, Optional.empty(), Optional.empty()))).values());
        call("create again", () -> admin.createTopics(List.of(new NewTopic(a, 3, (short) 1))).all());
        call("create, only tried", () -> admin.createTopics(List.of(new NewTopic(prefix + "-c", 1, (short) 1)),
            new CreateTopicsOptions().validateOnly(true)).numPartitions(prefix + "-c"));
        call("list", b, () -> own(admin.listTopics().names().get()));
        call("describe", () -> admin.describeTopics(List.of(a, b, "none"),
            new DescribeTopicsOptions().includeAuthorizedOperations(true).partitionSizeLimitPerResponse(2)).topicNameValues());
        call("describe by id", () -> admin.describeTopics(TopicCollection.ofTopicIds(List.of(id(a)))).topicIdValues());
        call("describe by unknown id", () -> admin.describeTopics(TopicCollection.ofTopicIds(List.of(Uuid.ONE_UUID))).allTopicIds());
        DescribeClusterOptions operations = new DescribeClusterOptions().includeAuthorizedOperations(true).includeFencedBrokers(true);
        call("describe cluster", () -> {
            DescribeClusterResult r = admin.describeCluster(operations);
            return List.of(r.clusterId(), r.controller(), r.nodes(), r.authorizedOperations());
        });
        call("produce", () -> produce(a, RECORDS, "linger.ms", "0"));
        call("produce without acks", () -> produce(b, 100, "acks", "0", "enable.idempotence", "false"));
        call("many at once", this::atOnce);
        for (OffsetSpec spec : List.of(OffsetSpec.earliest(), OffsetSpec.latest(), OffsetSpec.maxTimestamp(),
                OffsetSpec.forTimestamp(NOW + 100), OffsetSpec.earliestLocal(), OffsetSpec.latestTiered()))
            call("offsets " + spec.getClass().getSimpleName(), () -> offsets(spec));
        call("producers", () -> admin.describeProducers(parts).all().get().get(parts.get(0)).activeProducers().stream()
            .map(p -> p.producerEpoch() + " " + p.lastSequence()).toList());
        call("directories", () -> admin.describeLogDirs(List.of(1)).allDescriptions().get().get(1).values().iterator().next()
            .replicaInfos().entrySet().stream().filter(e -> e.getKey().topic().startsWith(prefix))
            .collect(Collectors.toMap(Map.Entry::getKey, e -> e.getValue().size() > 0 && !e.getValue().isFuture())));
        TopicPartitionReplica replica = new TopicPartitionReplica(a, 0, 1);
        call("replica's directory", () -> admin.describeReplicaLogDirs(List.of(replica)).all().get().get(replica)
            .getCurrentReplicaLogDir() != null);
        call("consumer asks", this::consumerAsks);
        call("start before the topic", this::startEarly);
    }

    void administering() throws Exception {
        ConfigResource.Type topic = ConfigResource.Type.TOPIC, broker = ConfigResource.Type.BROKER;
        call("set", () -> alter(topic, a, OpType.SET, "max.message.bytes", "12345"));
        call("append", () -> alter(topic, a, OpType.APPEND, "cleanup.policy", "compact"));
        call("configs", "compact", () -> configs(topic, a));
        call("subtract", () -> alter(topic, a, OpType.SUBTRACT, "cleanup.policy", "compact"));
        call("delete setting", () -> alter(topic, a, OpType.DELETE, "max.message.bytes", null));
        call("configs then", "{cleanup.policy=delete, ret", () -> configs(topic, a));
        call("set broker's", () -> alter(broker, "1", OpType.SET, "message.max.bytes", "1048599"));
        call("set all brokers'", () -> alter(broker, "", OpType.SET, "log.retention.ms", "604800001"));
        call("broker's configs", "604800001", () -> configs(broker, "1"));
        call("delete broker's", () -> alter(broker, "1", OpType.DELETE, "message.max.bytes", null));
        call("delete all brokers'", () -> alter(broker, "", OpType.DELETE, "log.retention.ms", null));
        call("resources", () -> admin.listConfigResources(Set.of(broker), new ListConfigResourcesOptions()).all());
        call("features", () -> admin.describeFeatures().featureMetadata().get().finalizedFeatures().get("metadata.version"));
        call("update a feature", () -> admin.updateFeatures(Map.of("metadata.version",
            new FeatureUpdate((short) 99, FeatureUpdate.UpgradeType.UPGRADE)), new UpdateFeaturesOptions().validateOnly(true)).all());
        call("quorum", () -> admin.describeMetadataQuorum().quorumInfo().get().leaderId());
        call("unregister nobody", () -> admin.unregisterBroker(99).all());
        call("more partitions", () -> admin.createPartitions(Map.of(b, NewPartitions.increaseTo(4))).all());
        call("fewer partitions", () -> admin.createPartitions(Map.of(b, NewPartitions.increaseTo(2))).all());
        call("elect", () -> admin.electLeaders(ElectionType.PREFERRED, Set.of(parts.get(0), new TopicPartition(a, 9))).partitions());
        call("reassign", () -> admin.alterPartitionReassignments(Map.of(
            parts.get(0), Optional.of(new NewPartitionReassignment(List.of(1))),
            parts.get(1), Optional.of(new NewPartitionReassignment(List.of(9))), parts.get(2), Optional.empty())).values());
        call("reassignments", () -> admin.listPartitionReassignments().reassignments());
        call("delete records", () -> admin.deleteRecords(Map.of(parts.get(0), RecordsToDelete.beforeOffset(50),
            parts.get(1), RecordsToDelete.beforeOffset(1L << 40))).lowWatermarks());
        call("earliest then", () -> offsets(OffsetSpec.earliest()));
        call("delete by id", () -> admin.deleteTopics(TopicCollection.ofTopicIds(List.of(id(a)))).all());
        call("delete", () -> admin.deleteTopics(List.of(b, late)).all());
        call("list then", "[]", () -> own(admin.listTopics().names().get()));
    }

    void groups() throws Exception {
        String group = prefix + "-group";
        TopicPartition nowhere = new TopicPartition("none", 0);
        call("set offsets", "{", () -> {
            AlterConsumerGroupOffsetsResult r = admin.alterConsumerGroupOffsets(group,
                Map.of(parts.get(0), new OffsetAndMetadata(5, "five"), parts.get(1), new OffsetAndMetadata(6),
                    nowhere, new OffsetAndMetadata(7)));
            return Map.of("there", r.partitionResult(parts.get(0)), "nowhere", r.partitionResult(nowhere), "all", r.all());
        });
        call("offsets of groups", () -> admin.listConsumerGroupOffsets(Map.of(group, new ListConsumerGroupOffsetsSpec(),
            "none", new ListConsumerGroupOffsetsSpec().topicPartitions(List.of(parts.get(0))))).all());
        call("groups", () -> admin.listGroups().all().get().stream().filter(g -> g.groupId().equals(group)).toList());
        call("consumer groups", () -> admin.listConsumerGroups().all().get().stream().filter(g -> g.groupId().equals(group)).toList());
        call("describe groups", () -> admin.describeConsumerGroups(List.of(group, "none"),
            new DescribeConsumerGroupsOptions().includeAuthorizedOperations(true)).describedGroups());
        call("describe classic groups", () -> admin.describeClassicGroups(List.of(group, "none")).describedGroups());
        call("remove members", () -> admin.removeMembersFromConsumerGroup(group, new RemoveMembersFromConsumerGroupOptions()).all());
        call("remove a member", () -> admin.removeMembersFromConsumerGroup(group,
            new RemoveMembersFromConsumerGroupOptions(Set.of(new MemberToRemove("nobody")))).all());
        call("delete offsets", () -> {
            DeleteConsumerGroupOffsetsResult r = admin.deleteConsumerGroupOffsets(group, Set.of(parts.get(0), nowhere));
            return Map.of("there", r.partitionResult(parts.get(0)), "nowhere", r.partitionResult(nowhere), "all", r.all());
        });
        call("delete groups", () -> admin.deleteConsumerGroups(List.of(group, "none")).deletedGroups());
        call("set a group's setting", () -> alter(ConfigResource.Type.GROUP, group, OpType.SET, "consumer.session.timeout.ms", "46000"));
        call("group's configs", "46000", () -> configs(ConfigResource.Type.GROUP, group));
        call("delete a group's setting", () -> alter(ConfigResource.Type.GROUP, group, OpType.DELETE, "consumer.session.timeout.ms", null));
    }

    void transactions() throws Exception {
        String id = prefix + "-transaction";
        call("transact", () -> {
            try (KafkaProducer<byte[], byte[]> p =
                     new KafkaProducer<>(settings("transactional.id", id), new ByteArraySerializer(), new ByteArraySerializer())) {
                p.initTransactions();
                p.beginTransaction();
                p.send(new ProducerRecord<>(a, 0, null, new byte[10])).get();
                p.commitTransaction();
                return "done";
            }
        });
        call("transactions", "Complete", () -> admin.listTransactions().all().get().stream().filter(t -> t.transactionalId().equals(id))
            .map(TransactionListing::state).toList());
        call("describe transactions", () -> admin.describeTransactions(List.of(id)).all().get().get(id).state());
        call("describe no transaction", () -> admin.describeTransactions(List.of("none")).all());
        call("fence producers", () -> admin.fenceProducers(List.of(id)).fencedProducers().keySet());
        call("fence", () -> admin.fenceProducers(List.of(id)).all());
        call("abort nothing", () -> admin.abortTransaction(new AbortTransactionSpec(parts.get(0), 12345, (short) 0, 0)).all());
        call("abort nowhere", () -> admin.abortTransaction(new AbortTransactionSpec(new TopicPartition(a, 9), 12345, (short) 0, 0),
            new AbortTransactionOptions().timeoutMs(2000)).all());
        call("end by force", () -> admin.forceTerminateTransaction(id).result());
    }

    /** A node without authorizer and without passwords. */
    void security() throws Exception {
        AclBinding acl = new AclBinding(new ResourcePattern(ResourceType.TOPIC, a, PatternType.LITERAL),
            new AccessControlEntry("User:al", "*", AclOperation.READ, AclPermissionType.ALLOW));
        call("create an ACL", () -> admin.createAcls(List.of(acl)).values());
        call("ACLs", () -> admin.describeAcls(AclBindingFilter.ANY).values());
        call("delete ACLs", () -> admin.deleteAcls(List.of(acl.toFilter())).all());
        String user = prefix + "-user";
        call("set passwords", () -> admin.alterUserScramCredentials(List.of(
            new UserScramCredentialUpsertion(user, new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_256, 8192), "secret"),
            new UserScramCredentialUpsertion(user + "-2", new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 10), "secret"),
            new UserScramCredentialDeletion("none", ScramMechanism.SCRAM_SHA_256))).values());
        call("users", "{", () -> admin.describeUserScramCredentials(List.of(user)).all());
        call("describe nobody", () -> admin.describeUserScramCredentials(List.of("none")).description("none"));
        call("delete a password", () -> admin.alterUserScramCredentials(List.of(
            new UserScramCredentialDeletion(user, ScramMechanism.SCRAM_SHA_256))).all());
        ClientQuotaEntity client = new ClientQuotaEntity(Map.of("client-id", prefix)), wrong = new ClientQuotaEntity(Map.of("shoe", "42"));
        call("set quotas", () -> admin.alterClientQuotas(List.of(
            new ClientQuotaAlteration(client, List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1e9))),
            new ClientQuotaAlteration(wrong, List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1e9))))).values());
        ClientQuotaFilter own = ClientQuotaFilter.containsOnly(List.of(ClientQuotaFilterComponent.ofEntity("client-id", prefix)));
        call("quotas", "byte_rate", () -> admin.describeClientQuotas(own).entities());
        call("delete quotas", () -> admin.alterClientQuotas(List.of(
            new ClientQuotaAlteration(client, List.of(new ClientQuotaAlteration.Op("producer_byte_rate", null))))).all());
    }

    void machines() throws Exception {
        String dir = admin.describeLogDirs(List.of(1)).allDescriptions().get().get(1).keySet().iterator().next();
        TopicPartitionReplica there = new TopicPartitionReplica(a, 0, 1), nowhere = new TopicPartitionReplica("none", 0, 1);
        call("change directories", () -> admin.alterReplicaLogDirs(Map.of(there, dir, nowhere, dir)).values());
        call("change to no directory", () -> admin.alterReplicaLogDirs(Map.of(there, "/none")).all());
        call("unregister no controller", () -> admin.unregisterController(99).all());
        call("client metrics", () -> admin.listClientMetricsResources().all());
    }

    public static void main(String[] args) throws Exception {
        Calls c = new Calls(args[0], args[1]);
        c.describing();
        c.groups();
        c.transactions();
        c.security();
        c.machines();
        c.administering();
        call("methods without a call", c::neverCalled);
        System.exit(0);
    }
}
