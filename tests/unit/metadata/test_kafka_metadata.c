/* Metadata that only Kafka's controllers write, and metadata that weir's must not write because Kafka would fail on it. */
#include "metadata/image_check.h"
#include "metadata/voters.h"
#include "proto/records/ConfigRecord.h"
#include "proto/schema/AlterClientQuotas.h"
#include "proto/schema/AlterConfigs.h"
#include "proto/schema/AlterUserScramCredentials.h"
#include "proto/schema/VotersRecord.h"
#include "tests/unit/metadata/cluster_world.h"

#define LIST(...)                                                                                            \
    {                                                                                                        \
        (const int32_t[]){__VA_ARGS__}, sizeof((int32_t[]){__VA_ARGS__}) / sizeof(int32_t)                   \
    }

static const int32_t BROKERS[] = {1, 2, 3};
static const struct uuid MIGRATING[3];

/* Brokers 1 to 4, and a topic "t" on the first three. */
static void start(struct cluster *c)
{
    cluster_start(c);
    for (int i = 1; i <= 4; i++)
        cluster_join(c, i, NULL);
    cluster_place(c, "t", 3, BROKERS);
}

/* Another controller commits a batch, and then ours leads again. Returns why it refuses the batch, or "". */
static const char *inherit(struct cluster *c, const struct meta_record *v, int n)
{
    char *why = arena_alloc(&c->w.arena, REFUSAL_TEXT_MAX);
    struct batch_place at = {.base_offset = ctl_tip(c->w.c)->offset + 1, .epoch = 1};
    struct bytes values, batch;
    size_t ends[8];

    bytes_init(&values, c->w.heap);
    bytes_init(&batch, c->w.heap);
    for (int i = 0; i < n; i++) {
        record_encode(&v[i], &values);
        ends[i] = values.len;
    }
    batches_write_data(&at, bytes_slice(&values), ends, n, &c->w.arena, &batch);
    ctl_on_leadership_lost(c->w.c);
    if (!ctl_replay_batch(c->w.c, bytes_slice(&batch), why))
        CHECK_OK(ctl_replay_batch(c->follower, bytes_slice(&batch), why));
    ctl_become_leader(c->w.c, 1, ctl_tip(c->w.c)->offset + 1);
    bytes_drop(&values);
    bytes_drop(&batch);
    return why;
}

/* A partition of "t", with its number as leader epoch. */
static struct meta_record partition(struct cluster *c, int32_t index)
{
    return (struct meta_record){.type = RECORD_PARTITION,
                                .partition = {.topic = cluster_part(c, "t", 0)->topic,
                                              .index = index,
                                              .leader = 1,
                                              .leader_epoch = index,
                                              .replicas = {BROKERS, 3},
                                              .isr = {BROKERS, 3},
                                              .dirs = {MIGRATING, 3}}};
}

/* Runs the submitted requests up to their first batch, and returns it. */
static struct batch_content first_batch(struct cluster *c)
{
    struct batch_content content;
    size_t used;

    ctl_world_turns(&c->w);
    CHECK(c->w.n_proposed > 0);
    CHECK_OK(batches_read(bytes_slice(&c->w.proposed[0]->bytes), &c->w.arena, &content, &used));
    return content;
}

/* ---- from Kafka ---- */

/* The partitions of a topic may come in any order, also over the batches of a transaction, as in a migration from ZooKeeper. */
TEST(kafka_metadata, partitions_come_in_any_order)
{
    struct cluster c;

    start(&c);
    const struct meta_record v[] = {{.type = RECORD_BEGIN_TRANSACTION},
                                    partition(&c, 4),
                                    partition(&c, 2),
                                    partition(&c, 1),
                                    partition(&c, 3),
                                    {.type = RECORD_END_TRANSACTION}};
    CHECK_STR(inherit(&c, v + 1, 3), "topic t has partition 4, but no partition 3");
    CHECK_STR(inherit(&c, v, 3), "");
    CHECK_STR(inherit(&c, &(struct meta_record){.type = RECORD_ABORT_TRANSACTION}, 1), "");
    CHECK_STR(inherit(&c, v, 3), "");
    CHECK_STR(inherit(&c, v + 5, 1), "topic t has partition 2, but no partition 1");
    CHECK_STR(inherit(&c, v + 3, 3), "");
    for (int i = 0; i < 5; i++)
        CHECK_EQ(cluster_part(&c, "t", i)->leader_epoch, i);
    CHECK(!image_check_invariants(NULL, ctl_image(c.w.c), c.w.heap));
    cluster_stop(&c);
}

static const struct {
    int32_t leader;
    struct ids isr, adding, removing, elr;
    bool recovering;
    const char *after; /* broker 2 is fenced */
} ODD_PARTITIONS[] = {
    {1, LIST(2, 3), .after = "1 2 3/1 3 L1 E0"},
    {2, LIST(3), .after = "1 2 3/3 L3 E1"},
    {2, .elr = LIST(2, 9), .after = "1 2 3/2 L-1 E1"},
    {4, LIST(4, 2, 3), .after = "1 2 3/3 L3 E1"},
    {1, LIST(1, 1, 2, -1, 9), .after = "1 2 3/1 L1 E0"},
    {1, LIST(1, 2, 3), .recovering = true, .after = "1 2 3/1 3 L1 E0"},
    {1, LIST(1, 2), .adding = LIST(4), .removing = LIST(9), .after = "1 2 3/1 L1 E0"},
    {1, LIST(1, 2), .adding = LIST(3), .removing = LIST(3), .after = "1 2/1 L1 E1"},
};

/* A partition whose leader and lists contradict each other is replayed. The controller repairs it with its next change. */
TEST_EACH(kafka_metadata, contradicting_lists_are_repaired, ODD_PARTITIONS)
{
    struct meta_record r;
    struct cluster c;

    start(&c);
    r = partition(&c, 0);
    r.partition.leader = row->leader;
    r.partition.isr = row->isr;
    r.partition.adding = row->adding;
    r.partition.removing = row->removing;
    r.partition.elr = row->elr;
    r.partition.recovering = row->recovering;
    CHECK_STR(inherit(&c, &r, 1), "");
    CHECK(cluster_fence(&c, 2));
    CHECK_STR(cluster_text(&c, "t", 0), row->after);
    cluster_stop(&c);
}

/* Kafka omits the directories from a change of the replicas if their list stays the same. */
TEST(kafka_metadata, omitted_directories_stay)
{
    struct meta_record r = {.type = RECORD_PARTITION_CHANGE};
    struct cluster c;

    start(&c);
    r.partition_change = partition_unchanged(cluster_part(&c, "t", 0)->topic, 0);
    r.partition_change.replicas = (struct ids)LIST(1, 3, 2);
    CHECK_STR(inherit(&c, &r, 1), "");
    CHECK(uuid_eq(cluster_part(&c, "t", 0)->dirs.v[0], directory_for_new_replica(ctl_image(c.w.c), 1)));
    cluster_stop(&c);
}

/* A SCRAM user whose name is longer than weir's controller allows is found, and can be deleted. */
TEST(kafka_metadata, a_user_may_have_any_name)
{
    struct AlterUserScramCredentialsRequest_ScramCredentialDeletion deletion = {.mechanism = SCRAM_SHA_512};
    struct AlterUserScramCredentialsRequest req = {.deletions = {.v = &deletion, .n = 1}};
    struct AlterUserScramCredentialsResponse resp = {0};
    struct meta_record r = {
        .type = RECORD_SCRAM,
        .scram = {.salt = SLICE("s"), .stored_key = SLICE("k"), .server_key = SLICE("k")}};
    struct cluster c;

    start(&c);
    r.scram.name = deletion.name =
        slice_of(memset(arena_alloc(&c.w.arena, INT16_MAX), 'u', INT16_MAX), INT16_MAX);
    for (r.scram.mechanism = SCRAM_SHA_256; r.scram.mechanism <= SCRAM_SHA_512; r.scram.mechanism++)
        CHECK_STR(inherit(&c, &r, 1), "");
    cluster_call(&c, decide_alter_scram, &req, &resp, 0);
    CHECK(image_scram(ctl_image(c.w.c), r.scram.name, SCRAM_SHA_256));
    CHECK_EQ(ctl_image(c.w.c)->scrams.count, 1);
    cluster_stop(&c);
}

static const struct {
    enum quota_entity type;
    const char *name, *key;
} INVALID_QUOTAS[] = {{QUOTA_IP, "localhost", QUOTA_CONNECTS},
                      {QUOTA_USER, "", QUOTA_PRODUCE},
                      {QUOTA_CLIENT, "", QUOTA_PRODUCE}};

/* A stored quota for a host name or for the empty name can be removed, but not set again. */
TEST_EACH(kafka_metadata, a_quota_with_an_invalid_name_can_be_removed, INVALID_QUOTAS)
{
    struct AlterClientQuotasRequest_EntityData entity = {.entity_type = SLICE(quota_entity_name(row->type)),
                                                         .entity_name = SLICE(row->name)};
    struct AlterClientQuotasRequest_OpData op = {.key = SLICE(row->key), .value = 1, .remove = true};
    struct AlterClientQuotasRequest_EntryData entry = {.entity = {.v = &entity, .n = 1},
                                                       .ops = {.v = &op, .n = 1}};
    struct AlterClientQuotasRequest req = {.entries = {.v = &entry, .n = 1}};
    struct AlterClientQuotasResponse resp = {0};
    struct meta_record r = {.type = RECORD_QUOTA, .quota = {.name = op.key, .value = 1}};
    struct cluster c;

    r.quota.of[row->type] = (struct quota_part){QUOTA_NAMED, entity.entity_name};
    start(&c);
    CHECK_STR(inherit(&c, &r, 1), "");
    cluster_call(&c, decide_alter_client_quotas, &req, &resp, 0);
    CHECK_EQ(ctl_image(c.w.c)->quotas.count, 0);
    op.remove = false;
    cluster_call(&c, decide_alter_client_quotas, &req, &resp, 0);
    CHECK_EQ(ctl_image(c.w.c)->quotas.count, 0);
    cluster_stop(&c);
}

/* An ACL with the operation UNKNOWN is replayed. */
TEST(kafka_metadata, an_acl_may_have_an_unknown_operation)
{
    const struct meta_record r = {.type = RECORD_ACL,
                                  .acl = {.resource_type = RES_TOPIC,
                                          .resource_name = SLICE("t"),
                                          .pattern_type = ACL_LITERAL,
                                          .principal = SLICE("User:a"),
                                          .host = SLICE("*"),
                                          .permission_type = ACL_ALLOW}};
    struct cluster c;

    start(&c);
    CHECK_STR(inherit(&c, &r, 1), "");
    cluster_stop(&c);
}

/* Of more voters than weir supports, the first ones are read. */
TEST(kafka_metadata, a_quorum_may_have_nine_voters)
{
    struct VotersRecord_Voter nine[9] = {{0}};
    struct VotersRecord r = {.voters = {.v = nine, .n = 9}};
    struct control_record record;
    struct batch_content batch = {.is_control = true, .control = &record, .n = 1};
    struct voters voters;
    struct ctl_world w;

    ctl_world_start(&w);
    for (int i = 0; i < 9; i++)
        nine[i].voter_id = i;
    record = control_record_of(CONTROL_KRAFT_VOTERS, &VotersRecord_type, &r, &w.arena);
    CHECK_OK(voters_read_kafka(&batch, &w.arena, &voters));
    CHECK(voters.n == VOTERS_MAX && voters.is_partial);
    ctl_world_stop(&w);
}

/* ---- for Kafka ---- */

/* A record that removes the only replica with a known directory lists the directories. Kafka would keep the old list, which is too long. */
TEST(kafka_metadata, unknown_directories_are_listed)
{
    const struct uuid dirs[3] = {[2] = DIR_UNASSIGNED};
    const struct record_partition_change *change;
    struct broker_fence fence = {.id = 3};
    struct meta_record r;
    struct ctl_call call;
    struct cluster c;
    bool fenced;

    start(&c);
    r = partition(&c, 0);
    r.partition.dirs.v = dirs;
    r.partition.removing = (struct ids)LIST(3);
    CHECK_STR(inherit(&c, &r, 1), "");
    fence.epoch = image_broker(ctl_image(c.w.c), 3)->reg.epoch;
    ctl_world_submit(&c.w, &call, decide_fence_broker, &fence, &fenced, 0);
    change = &first_batch(&c).records[0].partition_change;
    CHECK(change->dirs.n == 2 && !change->omits_dirs);
    cluster_settle(&c);
    cluster_stop(&c);
}

/* Settings are refused for a broker id that Java can't parse. Kafka's controllers would stop at the record. */
TEST(kafka_metadata, a_broker_id_has_only_digits)
{
    struct AlterConfigsRequest_AlterConfigsResource v[] = {
        {.resource_type = CONFIG_BROKER, .resource_name = SLICE("\t1")},
        {.resource_type = CONFIG_BROKER, .resource_name = slice_of("1\0x", 3)}};
    struct AlterConfigsRequest req = {.resources = {.v = v, .n = 2}};
    struct AlterConfigsResponse resp = {0};
    struct cluster c;

    start(&c);
    cluster_call(&c, decide_alter_configs, &req, &resp, 0);
    for (int i = 0; i < 2; i++)
        CHECK_EQ(resp.responses.v[i].error_code, err_wire(E_INVALID_REQUEST));
    cluster_stop(&c);
}

/* Writes *in settings of 30 kB, which are to apply together. */
static void decide_settings(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    enum { BYTES = 30000 };
    struct slice value = slice_of(memset(arena_alloc(o->work, BYTES), 'v', BYTES), BYTES);

    o->together = "test";
    for (int i = 0; i < *(const int *)in; i++)
        ctl_emit(o, RECORD_CONFIG, false)->config =
            (struct ConfigRecord){CONFIG_GROUP, SLICE("g"), SLICE("x"), value, .owner = SLICE_NULL};
}

/* A transaction doesn't begin in the middle of a batch. */
TEST(kafka_metadata, a_transaction_begins_a_batch)
{
    struct ctl_call small, large;
    struct cluster c;

    start(&c);
    ctl_world_submit(&c.w, &small, decide_settings, &(int){1}, NULL, 0);
    ctl_world_submit(&c.w, &large, decide_settings, &(int){100}, NULL, 0);
    CHECK_EQ(first_batch(&c).n, 1);
    ctl_world_commit(&c.w);
    CHECK_EQ(first_batch(&c).records[0].type, RECORD_BEGIN_TRANSACTION);
    ctl_world_settle(&c.w);
    cluster_stop(&c);
}

/* While a Kafka broker is registered, a large decision is no transaction. Its batches stay far below Kafka's limit of 8 MiB. */
TEST(kafka_metadata, a_kafka_broker_gets_no_transactions)
{
    struct ctl_call call;
    struct cluster c;

    start(&c);
    CHECK_STR(inherit(&c, &(struct meta_record){.type = RECORD_REGISTER_BROKER, .register_broker.id = 5}, 1),
              "");
    ctl_world_submit(&c.w, &call, decide_settings, &(int){CTL_STEP_MAX}, NULL, 0);
    CHECK_EQ(first_batch(&c).records[0].type, RECORD_CONFIG);
    cluster_settle(&c);
    CHECK(c.w.largest < 2 * CTL_BATCH_BYTES);
    cluster_stop(&c);
}
