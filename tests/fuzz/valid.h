/* Makes valid requests from their schemas, for fuzz_requests.c.
 *
 * Each value is either usual or odd. A usual value is one that a real client would send: a name from a small pool, a number from a
 * small range, or a value from a response. So most requests are accepted, and build on each other. An odd value is extreme,
 * negative, null, long or repeated. The fuzzer's input says which values are odd.
 *
 * A new API needs nothing here. The fuzzer gets deeper into it if the tables have usual values for its fields. */
#pragma once
#include "config/rows.h"
#include "fuzz.h"
#include "proto/field.h"
#include "proto/schema/ConsumerProtocolAssignment.h"
#include "proto/schema/ConsumerProtocolSubscription.h"
#include "proto/schema/DefaultPrincipalData.h"
#include "proto/stored_record.h"
#include "proto/varint.h"
#include <limits.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

enum { CLIENTS = 4, TOPICS = 6, FIRST_INTERNAL_TOPIC = 3, ODD_BYTES = 24, ODD_FROM = 128, FAKE_VOTER = 3 };
static const char *const topic_names[TOPICS] = {
    "a", "b", "c", "__consumer_offsets", "__transaction_state", "__share_group_state"};
static const char *const group_names[] = {"g", "h", "i", "j"};

/* What a client has learned from responses. */
struct client_state {
    int group;
    char member_id[80];
    int64_t generation, member_epoch, producer_id, producer_epoch, broker_epoch, session_id, leader_epoch,
        partition_epoch;
    int32_t sequences[TOPICS][2];
};

struct known {
    struct client_state clients[CLIENTS];
    struct uuid topic_ids[TOPICS];
};

/* Makes one request. Client 1 is idempotent, clients from 2 on are transactional, and client 3 is a static member. Each is also a
 * broker, with the id 2 + its number. */
struct maker {
    struct known *known;
    int client;
    struct test_random random;
    const uint8_t *odd; /* ODD_BYTES bytes; each value uses the next one to decide whether it is odd */
    unsigned values;
    int64_t now_ms;
    struct arena *arena;
    struct codec_cache *codecs;
    int16_t api;
    bool nested; /* a message inside of bytes is being made */
    /* What earlier fields have chosen. */
    int topic, partition, element;
    enum config_resource resource;
    const struct config_row *setting;
};

static void make_struct(struct maker *m, const struct proto_type *t, int version, void *msg);
static struct slice make_voter_message(struct maker *m); /* voter_message.h */

static void make_inner(struct maker *m, const struct proto_type *t, int version, void *msg)
{
    bool nested = m->nested;

    m->nested = true;
    make_struct(m, t, version, msg);
    m->nested = nested;
}

/* ---- Choices ---- */

static int64_t between(struct maker *m, int64_t min, int64_t max)
{
    return min + (int64_t)test_random_below(&m->random, (uint64_t)(max - min) + 1);
}

static bool one_in(struct maker *m, int n)
{
    return between(m, 1, n) == 1;
}

static bool is_odd(struct maker *m)
{
    uint8_t b = m->odd[m->values++ % ODD_BYTES];

    if (b >= ODD_FROM)
        m->random.state += b;
    return b >= ODD_FROM;
}

/* Up to 2^bits; each order of magnitude is as likely as any other. */
static int64_t magnitude(struct maker *m, int bits)
{
    int64_t most = INT64_C(1) << between(m, 0, bits);

    return between(m, most / 2, most);
}

static int64_t odd_number(struct maker *m, int bits, int64_t usual)
{
    int64_t max = INT64_MAX >> (64 - bits);

    switch (between(m, 0, 5)) {
    case 0:
        return (int64_t)((uint64_t)usual + (one_in(m, 2) ? 1 : UINT64_MAX));
    case 1:
        return between(m, -2, 2);
    case 2:
        return max - between(m, 0, 1);
    case 3:
        return -max - between(m, 0, 1);
    case 4:
        return -magnitude(m, bits - 2);
    default:
        return magnitude(m, bits - 2);
    }
}

static int64_t number_or_odd(struct maker *m, int bits, int64_t usual)
{
    return is_odd(m) ? odd_number(m, bits, usual) : usual;
}

static struct slice text(const char *s)
{
    return SLICE(s);
}

/* Returns a random one of the words, which are separated by `separator`. */
static struct slice one_of(struct maker *m, const char *words, char separator)
{
    int64_t n = 0;

    for (const char *at = words; *at; at++)
        n += *at == separator;
    for (n = between(m, 0, n); n > 0; n--)
        words = strchr(words, separator) + 1;
    return slice_of(words, (size_t)(strchrnul(words, separator) - words));
}

/* True if the field's name is among the space-separated `names`. "Topic.name" matches `name` in any struct whose name contains Topic. */
static bool is_named(const struct proto_type *t, const struct proto_field *f, const char *names)
{
    size_t len = strlen(f->name);

    for (const char *at = strstr(names, f->name); at; at = strstr(at + 1, f->name)) {
        const char *word = at;

        while (word > names && word[-1] != ' ')
            word--;
        if ((at[len] == ' ' || !at[len]) &&
            (word == at ||
             (at[-1] == '.' && memmem(t->name, strlen(t->name), word, (size_t)(at - 1 - word)))))
            return true;
    }
    return false;
}

static struct slice finish(struct maker *m, struct bytes *b)
{
    struct slice s = arena_copy(m->arena, b->len > 0 ? bytes_slice(b) : SLICE(""));

    bytes_drop(b);
    return s;
}

/* ---- Numbers ---- */

static const struct usual_range {
    const char *names;
    int64_t min, max;
} usual_numbers[] = {
    {"sessionTimeoutMs sessionTimeout transactionTimeoutMs timeLeftMs", 6000, 10000},
    {"rebalanceTimeoutMs rebalanceTimeout", 100, 2000},
    {"timeoutMs maxWaitMs", 0, 500},
    {"shareSessionEpoch", -1, 2},
    {"maxRecords batchSize", 1, 10},
    {"acknowledgeTypes deliveryState deliveryCount", 0, 4},
    {"maxBytes partitionMaxBytes responsePartitionLimit currentMetadataOffset", 1 << 19, 1 << 20},
    {"TopicInfo.partitions sourceTopics", 0, 0},
    {"numPartitions count", 1, 4},
    {"replicationFactor voterId", 1, 1},
    {"acks", -1, 1},
    {"iterations", 4096, 4096},
    {"currentLeaderEpoch lastFetchedEpoch retentionTimeMs previousBrokerEpoch nextProducerId durationFilter",
     -1, -1},
    {"ListOffsets.timestamp", -6, 1},
    {"offset fetchOffset committedOffset logStartOffset position", 0, 8},
    {"brokerIds replicas newIsr BrokerState.brokerId", 1, 3},
    {"nodeId", FAKE_VOTER, FAKE_VOTER},
    {"port", 9092, 9093},
    {"minSupportedVersion securityProtocol leaderRecoveryState validateOnly wantFence wantShutDown "
     "isMigratingZkBroker "
     "keepPreparedTxn enable2Pc configOperation",
     0, 0},
    {"maxSupportedVersion", 100, 100},
    {"maxVersionLevel matchType transactionVersion clientTransactionVersion state", 0, 2},
    {"mechanism endpointType upgradeType", 1, 2},
    {"resourceType resourceTypeFilter operation", 2, 7},
    {"resourcePatternType patternType patternTypeFilter", 3, 4},
    {"permissionType", 2, 3},
    {"transactionStatus", 0, 5},
    {"Value.epoch assignmentEpoch", 1, 4},
};

static const struct usual_range usual_lengths[] = {
    {"CreatableTopic.assignments CreatePartitions.assignments offlineLogDirs cordonedLogDirs", 0, 0},
    {"forgottenTopicsData ownedPartitions statesFilter typesFilter stateFilters", 0, 1},
    {"sourceTopicRegex warmupTasks CopartitionGroup.repartitionSourceTopics", 0, 0},
    {"stateChangelogTopics repartitionSourceTopics repartitionSinkTopics copartitionGroups", 0, 1},
    {"logDirs listeners", 1, 1},
    {"features", 8, 8},
};

/* Fields whose values come from an earlier response. */
static const struct {
    const char *names;
    size_t at;
} learned_numbers[] = {
    {"generationId generation generationIdOrMemberEpoch", offsetof(struct client_state, generation)},
    {"memberEpoch previousMemberEpoch", offsetof(struct client_state, member_epoch)},
    {"producerId v3AndBelowProducerId", offsetof(struct client_state, producer_id)},
    {"producerEpoch v3AndBelowProducerEpoch", offsetof(struct client_state, producer_epoch)},
    {"brokerEpoch replicaEpoch", offsetof(struct client_state, broker_epoch)},
    {"sessionId", offsetof(struct client_state, session_id)},
    {"leaderEpoch", offsetof(struct client_state, leader_epoch)},
    {"partitionEpoch", offsetof(struct client_state, partition_epoch)},
};

static int64_t *learned_number(struct client_state *c, const struct proto_type *t,
                               const struct proto_field *f)
{
    for (size_t i = 0; i < COUNT(learned_numbers); i++)
        if (is_named(t, f, learned_numbers[i].names))
            return (int64_t *)(void *)((char *)c + learned_numbers[i].at);
    return NULL;
}

static int64_t usual_number(struct maker *m, const struct proto_type *t, const struct proto_field *f)
{
    static const enum config_resource resources[] = {CONFIG_TOPIC,  CONFIG_TOPIC, CONFIG_BROKER,
                                                     CONFIG_BROKER, CONFIG_GROUP, CONFIG_CLIENT_METRICS};
    const int64_t *learned = learned_number(&m->known->clients[m->client], t, f);

    if (learned)
        return is_named(t, f, "HeartbeatRequest.memberEpoch") && one_in(m, 8) ? between(m, -2, 0) : *learned;
    if (is_named(t, f, "Config.resourceType"))
        return m->resource = resources[between(m, 0, COUNT(resources) - 1)];
    for (size_t i = 0; i < COUNT(usual_numbers); i++)
        if (is_named(t, f, usual_numbers[i].names))
            return between(m, usual_numbers[i].min, usual_numbers[i].max);
    if (is_named(t, f, "brokerId controllerId") || (is_named(t, f, "replicaId") && one_in(m, 3)))
        return 2 + m->client;
    if (is_named(t, f, "replicaId"))
        return -1;
    if (strcasestr(f->name, "timestamp"))
        return m->now_ms;
    if (is_named(t, f, "index partition partitionIndex"))
        return m->partition = m->topic < FIRST_INTERNAL_TOPIC && one_in(m, 4);
    return between(m, 0, 1);
}

static int64_t make_number(struct maker *m, const struct proto_type *t, const struct proto_field *f)
{
    int bits = 8 * (int)proto_kind_size(f->kind);
    int64_t n = number_or_odd(m, bits, usual_number(m, t, f));

    /* Nested messages are stored now and parsed later. The request is accepted even if they are invalid, so they get more odd numbers. */
    if (m->nested && one_in(m, 4))
        n = odd_number(m, bits, n);

    /* Thousands of partitions are allowed, and would take all of the fuzzer's time. */
    return is_named(t, f, "numPartitions count") && n > 0 && n < 1 << 20 ? n % 32 : n;
}

/* ---- Patterns and settings ---- */

static void add_pattern(struct maker *m, struct bytes *to, int depth)
{
    for (int64_t n = between(m, 1, 2); n > 0; n--) {
        struct slice s;

        if (depth < 3 && one_in(m, 2)) {
            bytes_add(to, "(", 1);
            add_pattern(m, to, depth + 1);
            bytes_add(to, ")", 1);
        } else {
            s = one_of(m, "a b . .* [a-c] [^a] \\w \\1 a|b ^ $ \\b (?i)", ' ');
            bytes_add(to, s.p, s.len);
        }
        if (one_in(m, 3)) {
            bytes_printf(to, "{%d}", (int)magnitude(m, 15));
        } else {
            s = one_of(m, "  ? * + +? {2,}", ' ');
            bytes_add(to, s.p, s.len);
        }
    }
}

static struct slice make_pattern(struct maker *m, const char *prefix)
{
    struct bytes b;

    bytes_init(&b, m->arena->heap);
    bytes_printf(&b, "%s", prefix);
    add_pattern(m, &b, 0);
    return finish(m, &b);
}

static struct slice make_setting_name(struct maker *m)
{
    do
        m->setting = config_row((enum config_id)between(m, 0, CONFIG_COUNT - 1));
    while (m->setting->resource != m->resource || m->setting->update == CONFIG_READ_ONLY);
    if (m->resource == CONFIG_BROKER && one_in(m, 8))
        return text(arena_printf(m->arena, "listener.name.plaintext.%s", m->setting->name));
    return SLICE(m->setting->name);
}

static struct slice make_setting_value(struct maker *m)
{
    const struct config_row *row = m->setting;
    int bits = row->type == CONFIG_LONG ? 64 : row->type == CONFIG_INT ? 32 : 16;

    if (row->words)
        return one_of(m, row->words, ',');
    if (row->type == CONFIG_BOOLEAN)
        return one_of(m, "true false", ' ');
    if (row->type == CONFIG_DOUBLE)
        return one_of(m, "0 1 0.5 1e-300 1e308 -1 NaN Infinity", ' ');
    if (row->type == CONFIG_LONG || row->type == CONFIG_INT || row->type == CONFIG_SHORT)
        return text(arena_printf(m->arena, "%lld",
                                 (long long)odd_number(m, bits, row->min > 0 ? (int64_t)row->min : 0)));
    if (row->rules & CLIENT_MATCH)
        return make_pattern(m, "client_id=");
    if (one_in(m, 4))
        return make_pattern(m, "");
    if (row->preset && one_in(m, 4))
        return SLICE(row->preset);
    return one_of(
        m,
        " * 0:1 0:1,1:2 2147483648:1 /data/0 /data/1 10.0.0.9:1 [::1]:0 PLAINTEXT://:9092,CONTROLLER://:9093 "
        "PLAINTEXT:SSL by_duration:P1DT2.5S by_duration:P99999999999999999999D RULE:^(.*)$/$1/L DEFAULT "
        "PLAIN",
        ' ');
}

/* ---- Strings and ids ---- */

static const struct {
    const char *names, *words;
} usual_strings[] = {
    {"protocolType", "consumer"},
    {"protocolName protocol Protocol.name", "range"},
    {"serverAssignor", "uniform uniform uniform range"},
    {"subtopologyId", "0 0 0 1"},
    {"clusterId", "sim-cluster"},
    {"Registration.host Hello.host Voter.host", "10.0.0.3"},
    {"host hostFilter", "* 10.0.0.9"},
    {"Listener.name", "PLAINTEXT CONTROLLER"},
    {"path", "/data/0 /data/1"},
    {"principal principalFilter", "User:ANONYMOUS User:* User:u"},
    {"Principal.type", "User"},
    {"entityType", "user client-id ip"},
    {"entityName match Principal.name Scram.name", "ANONYMOUS u __admin_client 10.0.0.9"},
    {"Quotas.key", "producer_byte_rate consumer_byte_rate request_percentage controller_mutation_rate "
                   "connection_creation_rate"},
    {"resourceName resourceNameFilter", "a g t2 kafka-cluster *"},
    {"mechanism", "PLAIN SCRAM-SHA-256"},
    {"statesFilter stateFilters typesFilter", "Stable Empty Ongoing consumer classic"},
    {"clientSoftwareName clientSoftwareVersion clientId clientHost", "x"},
};

static const char *const features[] = {"metadata.version",
                                       "kraft.version",
                                       "transaction.version",
                                       "group.version",
                                       "eligible.leader.replicas.version",
                                       "share.version",
                                       "streams.version",
                                       "weir.version"};

static int choose_topic(struct maker *m)
{
    return m->topic =
               one_in(m, 3)
                   ? (int)between(
                         m, 0, m->api == API_Produce || one_in(m, 4) ? TOPICS - 1 : FIRST_INTERNAL_TOPIC - 1)
                   : 0;
}

static struct slice make_member_id(struct maker *m, const struct proto_type *t)
{
    int client = strchr(t->name, '_') && one_in(m, 3) ? (int)between(m, 0, CLIENTS - 1) : m->client;
    const char *id = m->known->clients[client].member_id;

    if (!id[0] && (m->api == API_ConsumerGroupHeartbeat || m->api == API_ShareGroupHeartbeat ||
                   m->api == API_ShareFetch || m->api == API_ShareAcknowledge ||
                   m->api == API_StreamsGroupHeartbeat || m->api == API_Produce))
        return text(arena_printf(m->arena, "m%d", client));
    return arena_copy(m->arena, SLICE(id));
}

/* Returns the usual value of a string field, which may be null. */
static struct slice usual_string(struct maker *m, const struct proto_type *t, const struct proto_field *f)
{
    if (is_named(t, f, "memberId leader"))
        return make_member_id(m, t);
    if (is_named(t, f, "groupId groupIds group groups groupsNames FindCoordinator.key coordinatorKeys"))
        return text(group_names[m->known->clients[m->client].group]);
    if (is_named(t, f, "groupInstanceId instanceId"))
        return m->client == 3 ? SLICE("i") : SLICE_NULL;
    if (is_named(t, f, "transactionalId transactionalIds v3AndBelowTransactionalId"))
        return m->client < 2 ? SLICE_NULL : m->client == 2 ? SLICE("t2") : SLICE("t3");
    if (is_named(t, f, "subscribedTopicRegex regularExpression transactionalIdPattern"))
        return one_in(m, 6) ? make_pattern(m, "") : SLICE_NULL;
    if (is_named(t, f, "Config.name configurationKeys"))
        return make_setting_name(m);
    if (is_named(t, f, "Config.value") && m->setting)
        return make_setting_value(m);
    if (is_named(t, f, "Config.resourceName"))
        return one_of(m,
                      m->resource == CONFIG_BROKER  ? "1 "
                      : m->resource == CONFIG_TOPIC ? "a a b"
                                                    : "g",
                      ' ');
    if (is_named(t, f, "Feature.name feature"))
        return text(features[f->name[0] == 'n' ? m->element % (int)COUNT(features)
                                               : between(m, 0, COUNT(features) - 1)]);
    for (size_t i = 0; i < COUNT(usual_strings); i++)
        if (is_named(t, f, usual_strings[i].names))
            return one_of(m, usual_strings[i].words, ' ');
    if (is_named(
            t, f,
            "name topic topics topicName topicNames subscribedTopicNames sourceTopics repartitionSinkTopics"))
        return text(topic_names[choose_topic(m)]);
    return one_in(m, 2) ? SLICE("x") : SLICE_NULL;
}

static struct slice repeated(struct maker *m, int byte, int64_t len)
{
    return slice_of(memset(arena_alloc(m->arena, (size_t)len), byte, (size_t)len), (size_t)len);
}

static struct slice make_string(struct maker *m, const struct proto_type *t, const struct proto_field *f)
{
    struct slice usual = usual_string(m, t, f);

    if (!is_odd(m))
        return usual;
    switch (between(m, 0, 5)) {
    case 0:
        return SLICE_NULL;
    case 1:
        return repeated(m, 'x', one_in(m, 2) ? PROTO_STRING_MAX - magnitude(m, 6) : magnitude(m, 10));
    case 2:
        return repeated(m, (int)between(m, 0, 1) * 0xff, between(m, 0, 3));
    case 3:
        return make_member_id(m, t);
    default:
        return one_of(m, " a g i t2 m0 roundrobin connect . .. ../a %s%n -1 \xc3\xa4 __cluster_metadata",
                      ' ');
    }
}

static struct uuid make_uuid(struct maker *m, const struct proto_type *t, const struct proto_field *f)
{
    struct uuid id = {0};

    if (is_odd(m)) {
        id.b[15] = (uint8_t)between(m, 0, 3); /* none, the metadata log's, reserved ones */
    } else if (is_named(t, f, "topicId")) {
        id = m->known->topic_ids[choose_topic(m)];
    } else {
        memset(id.b, 0x11, sizeof(id.b)); /* a node's first directory, as weir_node_dir() makes it */
        id.b[0] += m->api == API_RaftHello ? FAKE_VOTER - 1 : 1 + m->client;
    }
    return id;
}

/* ---- Record batches ---- */

static void add_varint(struct bytes *to, int64_t n)
{
    varint_write(bytes_more(to, varint_size(zigzag(n))), zigzag(n));
}

static void add_sized(struct bytes *to, struct slice s)
{
    add_varint(to, s.p ? (int64_t)s.len : -1);
    bytes_add(to, s.p, s.len);
}

/* Makes a record of a coordinator's internal topic. The coordinator loads it at the next restart. */
static struct batch_record make_stored_record(struct maker *m)
{
    const struct proto_record *row;
    struct batch_record r;
    struct bytes scratch;
    void *key, *value;
    int version;

    do
        row = &proto_records[between(m, 0, proto_records_n - 1)];
    while (strcmp(row->topic, topic_names[m->topic]) != 0);
    version = (int)between(m, row->value->versions.first, row->value->versions.last);
    make_struct(m, row->key, row->key->versions.first, key = arena_alloc(m->arena, row->key->size));
    make_inner(m, row->value, version, value = arena_alloc(m->arena, row->value->size));
    bytes_init(&scratch, m->arena->heap);
    r = stored_record(row, key, version, one_in(m, 8) ? NULL : value, m->arena, &scratch);
    bytes_drop(&scratch);
    return r;
}

/* A count or a length in a record. The largest is rare, because it takes long. */
static int64_t large(struct maker *m)
{
    return one_in(m, 8) ? 1 << 20 : magnitude(m, 14);
}

/* *budget: how many more bytes the batch may spend on large values and on headers. */
static void add_record(struct maker *m, struct bytes *to, int32_t delta, int64_t *budget)
{
    struct batch_record r = {.key = one_in(m, 2) ? SLICE("k")
                                                 : text(arena_printf(m->arena, "%d", (int)between(m, 0, 99))),
                             .value = one_in(m, 3) ? SLICE_NULL : SLICE("value")};
    int64_t headers = is_odd(m) ? large(m) : between(m, 0, 1);
    int64_t value_len = is_odd(m) ? large(m) : 0;
    int topic = m->topic;
    struct bytes b;

    if (topic >= FIRST_INTERNAL_TOPIC)
        r = make_stored_record(m);
    m->topic = topic;
    if (2 * headers + value_len > *budget)
        headers = value_len = 0;
    *budget -= 2 * headers + value_len;
    bytes_init(&b, m->arena->heap);
    bytes_add(&b, "", 1);
    add_varint(&b, number_or_odd(m, 64, delta));
    add_varint(&b, is_odd(m) && one_in(m, 4) ? odd_number(m, 32, delta) : delta);
    add_sized(&b, r.key);
    add_sized(&b, value_len > 0 ? repeated(m, 'v', value_len) : r.value);
    add_varint(&b, headers);
    memset(bytes_more(&b, 2 * (size_t)headers), 0, 2 * (size_t)headers); /* empty keys and values */
    add_sized(to, bytes_slice(&b));
    bytes_drop(&b);
}

static struct slice make_batch(struct maker *m)
{
    struct client_state *c = &m->known->clients[m->client];
    int32_t *sequence = &c->sequences[m->topic][m->partition];
    int32_t count =
        (int32_t)(is_odd(m) ? magnitude(m, m->topic < FIRST_INTERNAL_TOPIC ? 10 : 4) : between(m, 1, 4));
    enum codec codec = (enum codec)between(m, CODEC_NONE, CODEC_ZSTD);
    bool idempotent = m->client > 0 && c->producer_id >= 0;
    int64_t budget = 3 << 20;
    struct bytes plain, b;

    bytes_init(&plain, m->arena->heap);
    bytes_init(&b, m->arena->heap);
    for (int32_t i = 0; i < count; i++)
        add_record(m, &plain, i, &budget);
    memset(bytes_more(&b, BATCH_HEAD), 0, BATCH_HEAD);
    if (codec == CODEC_NONE || count == 0)
        bytes_add(&b, plain.p, plain.len);
    else
        codec_compress(m->codecs, codec, codec == CODEC_GZIP ? 1 : INT_MIN, bytes_slice(&plain), &b);
    bytes_drop(&plain);
    put_be16(b.p + 21, (uint16_t)(codec | (idempotent && m->client >= 2 ? BATCH_TRANSACTIONAL : 0) |
                                  (is_odd(m) ? 1 << between(m, 3, 6) : 0)));
    put_be32(b.p + 23, (uint32_t)number_or_odd(m, 32, count - 1));
    put_be64(b.p + 27, (uint64_t)number_or_odd(m, 64, m->now_ms));
    put_be64(b.p + 35, (uint64_t)number_or_odd(m, 64, m->now_ms + count - 1));
    put_be64(b.p + 43, (uint64_t)number_or_odd(m, 64, idempotent ? c->producer_id : -1));
    put_be16(b.p + 51, (uint16_t)number_or_odd(m, 16, idempotent ? c->producer_epoch : -1));
    put_be32(b.p + 53, (uint32_t)number_or_odd(m, 32, idempotent ? *sequence : -1));
    put_be32(b.p + 57, (uint32_t)number_or_odd(m, 32, count));
    fuzz_batches_repair(b.p, b.len, 7);
    *sequence += count;
    return finish(m, &b);
}

/* ---- Messages inside of bytes ---- */

/* Encodes a random message of type `t`, preceded by its version. */
static struct slice make_nested(struct maker *m, const struct proto_type *t)
{
    int version = (int)between(m, t->versions.first, t->versions.last);
    void *msg = arena_alloc(m->arena, t->size);
    uint8_t head[2];
    struct bytes b;

    make_inner(m, t, version, msg);
    put_be16(head, (uint16_t)number_or_odd(m, 16, version));
    bytes_init(&b, m->arena->heap);
    bytes_add(&b, head, sizeof(head));
    ASSERT(!proto_encode(t, version, msg, &b, NULL));
    return finish(m, &b);
}

/* A request that a broker forwards to the controller. */
static struct slice make_forwarded(struct maker *m)
{
    const struct proto_api *api;
    struct slice frame;
    struct bytes b;
    int version;
    void *msg;

    do
        api = &proto_apis[between(m, 0, proto_apis_n - 1)];
    while (api->listeners != (PROTO_ON_BROKER | PROTO_ON_CONTROLLER));
    version = (int)between(m, api->version_min, api->version_max);
    make_struct(m, api->request, version, msg = arena_alloc(m->arena, api->request->size));
    bytes_init(&b, m->arena->heap);
    ASSERT(!proto_request_frame(api, version, 1, SLICE("x"), msg, &b, NULL));
    frame = finish(m, &b);
    return slice_of(frame.p + 4, frame.len - 4);
}

static struct slice usual_bytes(struct maker *m, const struct proto_type *t, const struct proto_field *f)
{
    if (f->kind == PROTO_RECORDS)
        return m->api == API_Produce || one_in(m, 4) ? make_batch(m) : SLICE_NULL;
    if (is_named(t, f, "metadata subscription"))
        return make_nested(m, &ConsumerProtocolSubscription_type);
    if (is_named(t, f, "assignment"))
        return make_nested(m, &ConsumerProtocolAssignment_type);
    if (is_named(t, f, "message"))
        return make_voter_message(m);
    if (is_named(t, f, "requestPrincipal"))
        return make_nested(m, &DefaultPrincipalData_type);
    if (is_named(t, f, "requestData"))
        return make_forwarded(m);
    if (is_named(t, f, "userData"))
        return SLICE_NULL;
    return repeated(m, 10, is_named(t, f, "clientHostAddress") ? 4 : 32 * between(m, 1, 2));
}

static struct slice make_bytes(struct maker *m, const struct proto_type *t, const struct proto_field *f)
{
    struct slice s = usual_bytes(m, t, f);
    uint8_t frame_header[10] = {0};

    if (!is_odd(m))
        return s;
    if (s.len == 0 || one_in(m, 3))
        return one_in(m, 2) ? SLICE_NULL : repeated(m, 0xff, magnitude(m, 8));
    if (s.len >= BATCH_HEAD + sizeof(frame_header))
        memcpy(frame_header, s.p + BATCH_HEAD, sizeof(frame_header));
    if (one_in(m, 2))
        s.len = (size_t)between(m, 0, (int64_t)s.len - 1);
    else
        s.p[between(m, 0, (int64_t)s.len - 1)] = (uint8_t)odd_number(m, 8, 0);
    if (f->kind == PROTO_RECORDS) {
        /* A zstd frame may request a window of 128 MiB, as in Kafka. Keep its header intact, so that this isn't reported as a finding. */
        if (s.len >= BATCH_HEAD + sizeof(frame_header))
            memcpy(s.p + BATCH_HEAD, frame_header, sizeof(frame_header));
        fuzz_batches_repair(s.p, s.len, 7);
    }
    return s;
}

/* ---- Structs ---- */

static void make_value(struct maker *m, const struct proto_type *t, const struct proto_field *f, int version,
                       void *at)
{
    static const double odd_doubles[] = {0, -1, 1e-300, 1e308, __builtin_inf(), __builtin_nan("")};
    struct slice s;
    int64_t n;

    switch ((enum proto_kind)f->kind) {
    case PROTO_STRUCT:
        make_struct(m, f->sub, version, at);
        break;
    case PROTO_BOOL:
        *(bool *)at = usual_number(m, t, f) != is_odd(m);
        break;
    case PROTO_FLOAT64:
        *(double *)at =
            is_odd(m) ? odd_doubles[between(m, 0, COUNT(odd_doubles) - 1)] : (double)magnitude(m, 30);
        break;
    case PROTO_UUID:
        *(struct uuid *)at = make_uuid(m, t, f);
        break;
    case PROTO_STRING:
    case PROTO_BYTES:
    case PROTO_RECORDS:
        s = f->kind == PROTO_STRING ? make_string(m, t, f) : make_bytes(m, t, f);
        *(struct slice *)at =
            s.p || (proto_in(f->nullable, version) && !(f->flags & PROTO_ARRAY)) ? s : SLICE("");
        break;
    default:
        n = make_number(m, t, f);
        memcpy(at, &n, proto_kind_size(f->kind));
    }
}

/* Returns the length of an array, or -1 for null. */
static int32_t make_length(struct maker *m, const struct proto_type *t, const struct proto_field *f,
                           int version)
{
    bool nullable = proto_in(f->nullable, version);

    if (is_odd(m))
        return (int32_t)between(m, nullable ? -1 : 0, m->values < 200 ? 5 : 1);
    if (is_named(t, f, "Heartbeat.topicPartitions Heartbeat.activeTasks Heartbeat.standbyTasks"))
        return m->known->clients[m->client].member_epoch == 0 ? 0 : (int32_t)between(m, -1, 1);
    for (size_t i = 0; i < COUNT(usual_lengths); i++)
        if (is_named(t, f, usual_lengths[i].names))
            return (int32_t)between(m, usual_lengths[i].min, usual_lengths[i].max);
    return nullable && one_in(m, 8) ? -1 : 1 + one_in(m, 8);
}

static void make_struct(struct maker *m, const struct proto_type *t, int version, void *msg)
{
    proto_defaults(t, msg);
    for (const struct proto_field *f = t->fields; f < t->fields + t->n_fields; f++) {
        void *at = (char *)msg + f->offset;

        if (!proto_in(f->versions, version))
            continue;
        if (f->flags & PROTO_ARRAY) {
            struct proto_array *a = at;

            a->n = make_length(m, t, f, version);
            a->v = a->n > 0 ? arena_alloc(m->arena, (size_t)a->n * proto_item_size(f)) : NULL;
            for (int32_t i = 0; i < a->n; i++) {
                m->element = i;
                make_value(m, t, f, version, (char *)a->v + (size_t)i * proto_item_size(f));
            }
        } else if (!(f->flags & PROTO_POINTER)) {
            make_value(m, t, f, version, at);
        } else if (proto_in(f->nullable, version) && one_in(m, 2)) {
            *(proto_pointer *)at = NULL;
        } else {
            make_struct(m, f->sub, version, *(proto_pointer *)at = arena_alloc(m->arena, f->sub->size));
        }
    }
}

/* ---- Learning from responses ---- */

static void learn_number(struct client_state *c, const struct proto_type *t, const struct proto_field *f,
                         const void *at)
{
    int64_t *to = learned_number(c, t, f);
    int64_t n = f->kind == PROTO_INT16   ? *(const int16_t *)at
                : f->kind == PROTO_INT32 ? *(const int32_t *)at
                                         : *(const int64_t *)at;

    if (!to || (n < 0 && to != &c->member_epoch))
        return;
    if (to == &c->producer_epoch)
        memset(c->sequences, 0, sizeof(c->sequences));
    if (to == &c->member_epoch)
        c->generation = n = n < 0 ? 0 : n;
    *to = n;
}

static void forget_membership(struct client_state *c)
{
    c->member_id[0] = '\0';
    c->member_epoch = 0;
}

static void learn(struct known *k, struct client_state *c, const struct proto_type *t, const void *msg)
{
    bool own = !strchr(t->name, '_'); /* nested structs describe other members and producers */
    int topic = -1;

    for (const struct proto_field *f = t->fields; f < t->fields + t->n_fields; f++) {
        const void *at = (const char *)msg + f->offset;
        const struct proto_array *a = at;
        const struct slice *s = at;

        if (f->flags & PROTO_ARRAY) {
            for (int32_t i = 0; f->kind == PROTO_STRUCT && i < a->n; i++)
                learn(k, c, f->sub, (const char *)a->v + (size_t)i * f->sub->size);
        } else if (f->flags & PROTO_ERROR_CODE) {
            if (own && *(const int16_t *)at == err_wire(E_UNKNOWN_MEMBER_ID)) {
                forget_membership(c);
                return;
            }
        } else if (f->kind == PROTO_STRING && own && is_named(t, f, "memberId") && s->len > 0) {
            snprintf(c->member_id, sizeof(c->member_id), "%.*s", (int)s->len, (const char *)s->p);
        } else if (f->kind == PROTO_STRING && is_named(t, f, "name")) {
            for (topic = TOPICS - 1; topic >= 0 && !slice_eq(*s, SLICE(topic_names[topic]));)
                topic--;
        } else if (f->kind == PROTO_UUID && topic >= 0 &&
                   !uuid_eq(*(const struct uuid *)at, (struct uuid){0})) {
            k->topic_ids[topic] = *(const struct uuid *)at;
        } else if ((f->kind == PROTO_INT16 || f->kind == PROTO_INT32 || f->kind == PROTO_INT64) &&
                   (own || is_named(t, f, "leaderEpoch partitionEpoch"))) {
            learn_number(c, t, f, at);
        }
    }
}
