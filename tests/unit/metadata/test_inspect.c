/* Code for tools that read metadata written by others: decoding Kafka's records, checking records and images, and computing states. */
#include "metadata/image_check.h"
#include "metadata/states.h"
#include "proto/varint.h"
#include "proto/wire.h"
#include "tests/unit/metadata/meta_world.h"
#include "tests/wire/random.h"

struct world {
    struct heap *heap;
    struct free_list g;
    struct arena a;
    struct image *draft;
    struct test_random r;
};

static void world_start(struct world *w, uint64_t seed)
{
    *w = (struct world){.heap = heap_new(false)};
    free_list_init(&w->g, w->heap);
    arena_init(&w->a, w->heap, SIZE_MAX);
    test_random_init(&w->r, seed);
    w->draft = image_new(&w->g);
}

static void world_end(struct world *w)
{
    image_unref(w->draft, &w->g);
    free_list_drain(&w->g);
    arena_drop(&w->a);
    CHECK_EQ(heap_used(w->heap), 0);
    heap_drop(w->heap);
}

static const char *apply(struct world *w, const struct meta_record *r)
{
    const char *why = image_check_record(w->draft, r, &w->a);

    if (!why)
        image_replay(w->draft, &w->g, r);
    return why;
}

static struct meta_record broker(int32_t id, int64_t epoch, bool fenced)
{
    return (struct meta_record){.type = RECORD_REGISTER_BROKER,
                                .register_broker = {.id = id, .epoch = epoch, .fenced = fenced}};
}

static struct meta_record topic(const char *name, uint8_t id)
{
    return (struct meta_record){.type = RECORD_TOPIC, .topic = {.name = SLICE(name), .topic_id = {{id}}}};
}

static const int32_t BROKERS[] = {1, 2, 3};
static const struct uuid DIRS[] = {{{9}}, {{9}}, {{[15] = 2}}}; /* the third is DirectoryId.LOST */

static struct meta_record partition(uint8_t id, int32_t index, int32_t leader, int isr)
{
    return (struct meta_record){.type = RECORD_PARTITION,
                                .partition = {.topic = {{id}},
                                              .index = index,
                                              .leader = leader,
                                              .replicas = {BROKERS, 3},
                                              .isr = {BROKERS, isr},
                                              .dirs = {DIRS, 3}}};
}

/* ---- records ---- */

static struct slice value_of(struct world *w, const struct proto_type *t, int16_t key, int version,
                             const void *msg)
{
    uint8_t head[3 * VARINT32_MAX], *end = head;
    struct bytes out;
    struct slice s;

    end = varint_write(end, RECORD_FRAME);
    end = varint_write(end, (uint64_t)key);
    end = varint_write(end, (uint64_t)version);
    bytes_init(&out, w->heap);
    bytes_add(&out, head, (size_t)(end - head));
    CHECK_OK(proto_encode(t, version, msg, &out, NULL));
    s = arena_copy(&w->a, bytes_slice(&out));
    bytes_drop(&out);
    return s;
}

/* Every version of every metadata record decodes to the message that was encoded. */
TEST(record, each_version_is_read)
{
    struct world w;

    world_start(&w, 1);
    for (int i = 0; i < proto_metadata_n; i++) {
        const struct proto_type *t = proto_metadata[i].type;

        for (int v = t->versions.first; v <= t->versions.last; v++) {
            void *msg = proto_new(t, &w.a, 1);
            struct record_message m;

            wire_random(t, v, &w.r, &w.a, msg);
            CHECK_OK(record_message_decode(value_of(&w, t, proto_metadata[i].key, v, msg), &w.a, &m));
            CHECK(m.schema == t && m.version == v && proto_equal(t, m.v, msg));
        }
    }
    world_end(&w);
}

static uint8_t random_below_4(struct world *w)
{
    return (uint8_t)test_random_below(&w->r, 4);
}

/* Maps ids and names into a small range, so that random records often refer to the same things. */
static void narrow_ids(struct world *w, struct meta_record *r)
{
    switch (r->type) {
    case RECORD_REGISTER_BROKER:
        r->register_broker.id = random_below_4(w);
        r->register_broker.epoch = random_below_4(w);
        break;
    case RECORD_UNREGISTER_BROKER:
        r->unregister_broker.broker_id = random_below_4(w);
        break;
    case RECORD_BROKER_CHANGE:
        r->broker_change.id = random_below_4(w);
        r->broker_change.epoch = random_below_4(w);
        break;
    case RECORD_TOPIC:
        *r = topic(random_below_4(w) ? "a.b" : "a_b", random_below_4(w));
        break;
    case RECORD_REMOVE_TOPIC:
        r->remove_topic.topic_id = (struct uuid){{random_below_4(w)}};
        break;
    case RECORD_PARTITION:
        r->partition.topic = (struct uuid){{random_below_4(w)}};
        r->partition.index = random_below_4(w);
        if (random_below_4(w)) {
            struct record_partition sound =
                partition(random_below_4(w), random_below_4(w), random_below_4(w) - 1, random_below_4(w))
                    .partition;

            sound.elr = r->partition.elr;
            sound.last_elr = r->partition.last_elr;
            r->partition = sound;
        }
        break;
    case RECORD_PARTITION_CHANGE:
        r->partition_change.topic = (struct uuid){{random_below_4(w)}};
        r->partition_change.index = random_below_4(w);
        break;
    default:
        break;
    }
}

static void count_fault(void *arg, const char *sentence, bool note)
{
    CHECK(strlen(sentence) > 0);
    *(int *)arg += !note;
}

/* Random records in random order are either replayed or refused with a reason. None fails an assertion. */
TEST(record, random_records_fail_no_assertion)
{
    struct world w;
    int taken = 0, refused = 0, faults = 0;

    world_start(&w, 7);
    for (int i = 0; i < 20000; i++) {
        const struct proto_metadata *kind =
            &proto_metadata[test_random_below(&w.r, (uint64_t)proto_metadata_n)];
        int v = (int)test_random_below(&w.r, (uint64_t)kind->type->versions.last + 1);
        void *msg = proto_new(kind->type, &w.a, 1);
        struct meta_record r;
        struct slice s;

        wire_random(kind->type, v, &w.r, &w.a, msg);
        s = value_of(&w, kind->type, kind->key, v, msg);
        if (random_below_4(&w) == 0)
            s.p[test_random_below(&w.r, s.len)] ^= (uint8_t)(1u << test_random_below(&w.r, 8));
        if (!record_decode(s, &w.a, &r)) {
            narrow_ids(&w, &r);
            if (apply(&w, &r))
                refused++;
            else
                taken++;
        }
        if (i % 100 == 0)
            image_report_faults(w.draft, w.heap, count_fault, &faults);
        arena_reset(&w.a);
    }
    CHECK(taken > 1000 && refused > 1000 && faults > 0);
    world_end(&w);
}

/* ---- refusals ---- */

/* A record that contradicts the current metadata is refused with a message that explains the conflict, and changes nothing. */
TEST(image_check, contradicting_record_is_refused_with_a_reason)
{
    struct world w;
    struct meta_record r[] = {broker(1, 5, false), topic("a", 1), partition(1, 0, 1, 2)};
    struct meta_record ids = {.type = RECORD_PRODUCER_IDS, .producer_ids = {.next_producer_id = 1000}};

    world_start(&w, 1);
    for (int i = 0; i < 3; i++)
        CHECK(!apply(&w, &r[i]));
    CHECK(!apply(&w, &ids));
    CHECK_STR(apply(&w, &r[1]), "topic id AQAAAAAAAAAAAAAAAAAAAA is given to a, but it is in use");
    r[1].topic.topic_id.b[0] = 2;
    CHECK_STR(apply(&w, &r[1]), "topic a is created, but it exists");
    r[2].partition.index = -1;
    CHECK_STR(apply(&w, &r[2]), "a partition of a has the number -1");
    r[2].partition.index = 1;
    r[2].partition.dirs.n = 1;
    CHECK_STR(apply(&w, &r[2]), "a-1 has 3 replicas and 1 directories");
    r[2].partition.topic.b[0] = 7;
    CHECK_STR(apply(&w, &r[2]),
              "partition 1 belongs to topic id BwAAAAAAAAAAAAAAAAAAAA, which doesn't exist");
    ids.producer_ids.next_producer_id = 999;
    CHECK_STR(apply(&w, &ids), "the next producer id goes back from 1000 to 999");
    r[0].register_broker.epoch = 4;
    CHECK(!image_check_record(w.draft, &r[0], &w.a));
    CHECK_STR(image_check_regression(w.draft, &r[0], &w.a), "the epoch of broker 1 goes back from 5 to 4");
    CHECK_EQ(w.draft->n_partitions, 1);
    world_end(&w);
}

#define BROKER_LIST(...)                                                                                     \
    {                                                                                                        \
        (const int32_t[]){__VA_ARGS__}, sizeof((int32_t[]){__VA_ARGS__}) / sizeof(int32_t)                   \
    }

static const struct {
    int32_t leader;
    struct ids replicas, isr, elr;
    bool recovering;
    const char *rule; /* NULL: the partition is accepted */
} PARTITIONS[] = {
    {-1, .rule = "a-0 breaks rule 1:"},
    {1, BROKER_LIST(1, 1), BROKER_LIST(1), .rule = "a-0 breaks rule 1:"},
    {-2, BROKER_LIST(-2), BROKER_LIST(-2), .rule = "a-0 breaks rule 1:"},
    /* As Kafka writes them: a former replica in the ELR, an empty ISR, and an ISR without a leader. */
    {1, BROKER_LIST(1, 2), BROKER_LIST(1), .elr = BROKER_LIST(3)},
    {-1, BROKER_LIST(1, 2), .elr = BROKER_LIST(1)},
    {-1, BROKER_LIST(1, 2), BROKER_LIST(2), .recovering = true},
};

/* A metadata record that creates or changes a partition is refused if its list of replicas would be invalid.
 * The error names the broken rule. */
TEST_EACH(image_check, invalid_partition_is_refused, PARTITIONS)
{
    struct world w;
    struct meta_record first[] = {topic("a", 1), partition(1, 0, 1, 2)};
    struct meta_record r[] = {{.type = RECORD_PARTITION,
                               .partition = {.topic = {{1}},
                                             .leader = row->leader,
                                             .recovering = row->recovering,
                                             .replicas = row->replicas,
                                             .isr = row->isr,
                                             .elr = row->elr,
                                             .dirs = {DIRS, row->replicas.n}}},
                              {.type = RECORD_PARTITION_CHANGE,
                               .partition_change = {.topic = {{1}},
                                                    .leader = row->leader,
                                                    .recovering = row->recovering,
                                                    .replicas = row->replicas,
                                                    .isr = row->isr,
                                                    .elr = row->elr,
                                                    .dirs = {DIRS, row->replicas.n}}}};

    world_start(&w, 1);
    CHECK(!apply(&w, &first[0]) && !apply(&w, &first[1]));
    for (int i = 0; i < 2; i++) {
        const char *why = image_check_record(w.draft, &r[i], &w.a);

        CHECK(row->rule ? why && strstr(why, row->rule) : !why);
    }
    world_end(&w);
}

/* A topic named __cluster_metadata is refused. So is an ACL with an invalid resource type, pattern type, operation or permission. */
TEST(image_check, reserved_names_and_unknown_numbers_are_refused)
{
    const struct meta_record good = {.type = RECORD_ACL,
                                     .acl = {.resource_type = RES_TOPIC,
                                             .pattern_type = ACL_LITERAL,
                                             .operation = OP_READ,
                                             .permission_type = ACL_DENY}};
    struct meta_record bad[] = {topic("__cluster_metadata", 1), good, good, good, good};
    struct world w;

    bad[1].acl.resource_type = -1;
    bad[2].acl.pattern_type = ACL_MATCH;
    bad[3].acl.operation = 100;
    bad[4].acl.permission_type = ACL_ANY_PERMISSION;
    world_start(&w, 1);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++)
        CHECK(apply(&w, &bad[i]));
    CHECK(!apply(&w, &good));
    world_end(&w);
}

static void store_fault(void *arg, const char *sentence, bool note)
{
    (void)snprintf(arg, 160, "%s%s", note ? "note: " : "", sentence);
}

static const struct {
    int32_t leader;
    int isr;
    bool fenced, leaves; /* broker 1 */
    const char *sentence;
} FAULTS[] = {{1, 2, false, false, ""},
              {1, 2, true, false, "a-0: its leader 1 is fenced, but broker 2 could lead"},
              {1, 2, false, true,
               "note: 1 partitions are led by a broker that is about to shut down, but others could lead: "
               "this is normal while it shuts down"},
              {1, 1, true, false, ""},
              {1, 1, false, true, ""},
              {-1, 1, true, false, ""},
              {-1, 1, false, true, ""},
              {-1, 1, false, false,
               "note: 1 partitions have no leader, but one broker could lead: this is normal while it is "
               "being fenced, stopped or unfenced"},
              {-1, 2, false, false, "a-0: it has no leader, but broker 1 of the ISR could lead"},
              {-1, 2, true, false, "a-0: it has no leader, but broker 2 of the ISR could lead"}};

/* The consistency check of the metadata reports an impossible state as a fault, and a state that is normal in the middle of a change as
 * a note. It reports nothing for healthy metadata. */
TEST_EACH(image_check, faults_and_notes_are_reported, FAULTS)
{
    struct world w;
    struct meta_record r[] = {broker(1, 5, row->fenced), broker(2, 6, false), broker(3, 7, false),
                              topic("a", 1), partition(1, 0, row->leader, row->isr)};
    char got[160] = "";

    r[0].register_broker.in_controlled_shutdown = row->leaves;
    world_start(&w, 1);
    for (int i = 0; i < 5; i++)
        CHECK(!apply(&w, &r[i]));
    image_report_faults(w.draft, w.heap, store_fault, got);
    CHECK_STR(got, row->sentence);
    world_end(&w);
}

/* ---- states ---- */

/* Whether a partition or replica is New, Online, Offline or Nonexistent is computed from the leader, the brokers and the log directories
 * in the metadata. */
TEST(states, states_are_computed_from_the_metadata)
{
    static const int32_t adding[] = {2};
    struct world w;
    struct meta_record r[] = {broker(1, 5, false),   broker(2, 6, false),   broker(3, 7, false),
                              topic("a", 1),         partition(1, 0, 1, 1), partition(1, 1, -1, 0),
                              partition(1, 2, -1, 0)};
    const struct image_topic *t;

    r[4].partition.adding = (struct ids){adding, 1};
    r[6].partition.leader_epoch = 3;
    world_start(&w, 1);
    for (int i = 0; i < 7; i++)
        CHECK(!apply(&w, &r[i]));
    t = image_topic_by_name(w.draft, SLICE("a"));
    CHECK_EQ(partition_state(w.draft, image_partition(t, 0)), PARTITION_ONLINE);
    CHECK_EQ(partition_state(w.draft, image_partition(t, 1)), PARTITION_NEW);
    CHECK_EQ(partition_state(w.draft, image_partition(t, 2)), PARTITION_OFFLINE);
    CHECK_EQ(partition_state(w.draft, image_partition(t, 3)), PARTITION_NONEXISTENT);
    CHECK_EQ(replica_state(w.draft, image_partition(t, 0), 1), REPLICA_ONLINE);
    CHECK_EQ(replica_state(w.draft, image_partition(t, 0), 2), REPLICA_NEW);     /* being added */
    CHECK_EQ(replica_state(w.draft, image_partition(t, 0), 3), REPLICA_OFFLINE); /* its directory is lost */
    CHECK_EQ(replica_state(w.draft, image_partition(t, 0), 4), REPLICA_NONEXISTENT);
    CHECK_EQ(replica_state(w.draft, image_partition(t, 1), 1), REPLICA_NEW);
    CHECK_EQ(replica_state(w.draft, NULL, 1), REPLICA_NONEXISTENT);
    r[0].register_broker.fenced = true;
    CHECK(!apply(&w, &r[0]));
    t = image_topic_by_name(w.draft, SLICE("a"));
    CHECK_EQ(partition_state(w.draft, image_partition(t, 0)), PARTITION_OFFLINE);
    CHECK_EQ(replica_state(w.draft, image_partition(t, 0), 1), REPLICA_OFFLINE);
    CHECK_STR(partition_state_name(PARTITION_NEW), "New");
    CHECK_STR(replica_state_name(REPLICA_NONEXISTENT), "Nonexistent");
    world_end(&w);
}
