/* Tests the owner's side of a restore point (broker/services/backup/attempt.h), with a simulated bucket. The test plays broker 2, which
 * leads all partitions. */
#include "broker/services/backup/attempt.h"
#include "broker/services/backup/copy.h"
#include "proto/schema/BackupCopy.h"
#include "proto/schema/BackupCut.h"
#include "tests/unit/bucket/sample_bucket.h"

enum { LEADER = 2, TOPICS_MAX = 8 };

/* Topic i has the id {i + 1}. All its partitions are alike. */
static struct {
    struct BackupCutResponse_Partition marks[TOPICS_MAX];
    int n_topics;
    int64_t digest;   /* of any batch */
    int64_t copy_max; /* offsets of one range in one response; 0: no limit */
    enum err copy_err;
    bool has_other_bucket;
    void (*on_step)(enum cut_step step, struct BackupCutResponse *out); /* before it marks */
    void (*on_copy)(void);
    int n_holds;
    int64_t n_copied; /* offsets */
    struct draft draft;
    struct attempt attempt;
} x;

static void replay(struct meta_record r)
{
    image_replay(w.image, &w.free_list, &r);
}

static void add_topic(const char *name, int n_partitions, int64_t end)
{
    const struct uuid id = {{(uint8_t)(x.n_topics + 1)}};
    const struct ids ids = {(int32_t[]){LEADER}, 1};

    x.marks[x.n_topics++] =
        (struct BackupCutResponse_Partition){.topic_id = id, .end_offset = end, .is_trusted = true};
    replay((struct meta_record){RECORD_TOPIC, .topic = {.name = SLICE(name), .topic_id = id}});
    for (int i = 0; i < n_partitions; i++)
        replay((struct meta_record){
            RECORD_PARTITION,
            .partition = {
                .topic = id, .index = i, .leader = LEADER, .replicas = ids, .isr = ids, .dirs = {&id, 1}}});
}

static void raise_leader_epoch(void)
{
    struct record_partition_change change = partition_unchanged(x.marks[0].topic_id, 0);

    change.leader = LEADER;
    replay((struct meta_record){RECORD_PARTITION_CHANGE, .partition_change = change});
    x.marks[0].leader_epoch++;
}

static void *serve_cut(const struct BackupCutRequest *in, struct arena *a)
{
    struct BackupCutResponse *out = proto_new(&BackupCutResponse_type, a, 1);

    x.n_holds += in->step == CUT_HOLD;
    if (x.on_step)
        x.on_step(in->step, out);
    out->partitions.v = arena_alloc(a, w.image->n_partitions * sizeof(*out->partitions.v));
    for (int i = 0; i < x.n_topics; i++) {
        const struct image_topic *t = image_topic_by_id(w.image, x.marks[i].topic_id);

        if (t && (in->step <= CUT_KEEP || in->step == (int)cut_step_of(t->name)))
            for (x.marks[i].index = 0; x.marks[i].index < (int)t->partitions.count; x.marks[i].index++)
                out->partitions.v[out->partitions.n++] = x.marks[i];
    }
    return out;
}

static void *serve_copy(const struct BackupCopyRequest *in, struct arena *a)
{
    struct BackupCopyResponse *out = proto_new(&BackupCopyResponse_type, a, 1);
    struct pack_writer *pack = pack_writer_new(w.call.heap);
    struct runs runs = {0};

    if (x.on_copy)
        x.on_copy();
    PROTO_ARRAY_NEW(a, BackupCopyResponse_Result, out->results, in->ranges.n);
    for (int i = 0; i < in->ranges.n; i++) {
        const struct BackupCopyRequest_Range *r = &in->ranges.v[i];
        const int64_t asked = r->end_offset - r->start_offset,
                      n = x.copy_max && x.copy_max < asked ? x.copy_max : asked;

        out->results.v[i].last_digest = x.digest;
        out->results.v[i].error_code =
            err_wire(r->last_digest >= 0 && r->last_digest != x.digest ? E_SERIES_BROKEN : x.copy_err);
        if (!image_topic_by_id(w.image, r->topic_id))
            out->results.v[i].error_code = err_wire(E_UNKNOWN_TOPIC_OR_PARTITION);
        if (out->results.v[i].error_code || n == 0)
            continue;
        pack_begin_run(pack, r->topic_id, r->index, (uint64_t)r->series, r->start_offset);
        pack_end_run(pack, r->start_offset + n);
        x.n_copied += n;
    }
    CHECK_OK(pack_upload(&w.call, pack, stamp(), a, &runs));
    pack_writer_drop(pack);
    if (x.has_other_bucket)
        s3_server_remove(w.server, key_of(&runs.v[0].index.id));
    if (x.copy_max)
        io_sleep(w.io, 60 * (int64_t)NS_PER_S);
    w.bytes.len = 0;
    runs_encode(runs.v, runs.n, &w.bytes);
    out->runs = arena_copy(a, bytes_slice(&w.bytes));
    return out;
}

static enum attempt_outcome run_attempt(void)
{
    const struct node node = {
        .io = w.io, .heap = w.call.heap, .config = w.config, .id = 1, .cluster_id = CLUSTER};
    const struct published metadata = {.image = w.image, .config = w.config};
    struct attempt *a = &x.attempt;

    x.draft.heap = w.call.heap;
    *a = (struct attempt){.node = &node,
                          .draft = &x.draft,
                          .bucket = w.call,
                          .began_ns = io_clock(w.io),
                          .n_given_up = a->problem[0] != 0,
                          .metadata = &metadata,
                          .is_metadata_fresh = true};
    for (enum attempt_need need; (need = attempt_continue(a)) != NEED_NOTHING;) {
        struct node_call *call = &a->leaders.v[0].call;

        if (need == NEED_RESPONSES)
            call->out = call->api_key == API_BackupCut ? serve_cut(call->in, call->arena)
                                                       : serve_copy(call->in, call->arena);
    }
    attempt_drop(a);
    return a->outcome;
}

/* Also checks that its runs are complete. */
static struct restore_point expect_point(void)
{
    struct restore_point point;
    struct runs *runs;

    run_attempt();
    CHECK_STR(x.attempt.problem, "");
    CHECK_EQ(x.attempt.outcome, ATTEMPT_WRITTEN);
    CHECK_OK(point_read(&w.call, &x.draft.newest_point, &w.arena, &point));
    CHECK_OK(point_read_runs(&w.call, &point, NULL, 0, &w.arena, &runs));
    return point;
}

static void expect_problem(const char *text)
{
    const struct object_id before = x.draft.newest_point;

    CHECK_EQ(run_attempt(), ATTEMPT_GIVEN_UP);
    if (!strstr(x.attempt.problem, text))
        CHECK_STR(x.attempt.problem, text);
    CHECK(object_id_eq(&before, &x.draft.newest_point));
}

static void end_owner(void)
{
    draft_close(&x.draft);
}

static void move_all_offsets(enum cut_step step, struct BackupCutResponse *out)
{
    for (int i = 0; i < x.n_topics; i++) {
        x.marks[i].start_offset++;
        x.marks[i].end_offset++;
    }
}

/* The starts are read first, then the groups' ends, the data's and the schemas'. __transaction_state is left out. */
BUCKET_TEST(backup_attempt, cuts_in_order)
{
    add_topic("__consumer_offsets", 1, 0);
    add_topic("__share_group_state", 1, 0);
    add_topic("t", 1, 0);
    add_topic("_schemas", 1, 0);
    add_topic("__transaction_state", 1, 0);
    x.on_step = move_all_offsets;
    const struct restore_point point = expect_point();
    const struct point_partition *p = point.partitions.v;
    CHECK_EQ(point.partitions.n, 4);
    CHECK(p[2].start < p[0].end && p[0].end == p[1].end && p[1].end < p[2].end && p[2].end < p[3].end);
    end_owner();
}

static void depose_leader(enum cut_step step, struct BackupCutResponse *out)
{
    if (step == CUT_RELEASE)
        raise_leader_epoch();
}

static void break_hold(enum cut_step step, struct BackupCutResponse *out)
{
    out->error_code = err_wire(step == CUT_RELEASE ? E_CONCURRENT_TRANSACTIONS : E_OK);
}

/* No point rests on the word of a deposed leader, or on a broken hold. */
BUCKET_TEST(backup_attempt, gives_up_a_cut_in_doubt)
{
    add_topic("t", 1, 10);
    x.on_step = depose_leader;
    expect_problem("t-0 on broker 2: its leader has changed");
    x.on_step = break_hold;
    expect_problem("broker 2: concurrent transactions");
    end_owner();
}

static void create_topic(enum cut_step step, struct BackupCutResponse *out)
{
    if (step == CUT_HOLD)
        add_topic(x.n_holds == 1 ? "empty" : "written", 1, x.n_holds - 1);
}

/* A topic that is created during the cut is in the point, with its records. */
BUCKET_TEST(backup_attempt, misses_no_new_topic)
{
    add_topic("t", 1, 10);
    x.on_step = create_topic;
    CHECK_EQ(expect_point().partitions.n, 2);
    CHECK_EQ(expect_point().partitions.v[2].end, 1);
    end_owner();
}

static void delete_last_topic(void)
{
    replay((struct meta_record){RECORD_REMOVE_TOPIC, .remove_topic = {x.marks[--x.n_topics].topic_id}});
}

static void delete_until_data(enum cut_step step, struct BackupCutResponse *out)
{
    if (step <= CUT_DATA)
        delete_last_topic();
}

/* A topic may be deleted at any step, and during the copy. But a leader's word isn't enough to leave it out. */
BUCKET_TEST(backup_attempt, leaves_out_deleted_topics)
{
    for (int i = 0; i < 7; i++)
        add_topic(arena_printf(&w.arena, "t%d", i), 1, 10);
    x.on_step = delete_until_data;
    x.on_copy = delete_last_topic;
    CHECK_EQ(expect_point().partitions.n, 1);
    x.on_step = NULL;
    x.on_copy = NULL;
    x.marks[0].end_offset++;
    x.copy_err = E_UNKNOWN_TOPIC_OR_PARTITION;
    expect_problem("t0-0");
    x.marks[0].error_code = err_wire(E_UNKNOWN_TOPIC_OR_PARTITION);
    expect_problem("t0-0");
    end_owner();
}

static void change_leader_once(void)
{
    raise_leader_epoch();
    x.on_copy = NULL;
}

/* A change of leaders during a long upload doesn't spoil the cut after it. */
BUCKET_TEST(backup_attempt, cuts_by_a_recent_image)
{
    add_topic("idle", 1, 0);
    add_topic("busy", 1, 10);
    x.marks[1].bytes = 1 << 30;
    x.on_copy = change_leader_once;
    expect_point();
    end_owner();
}

static void disable_backup(const char *topic)
{
    replay((struct meta_record){RECORD_CONFIG, .config = {.resource_type = CONFIG_TOPIC,
                                                          .resource_name = SLICE(topic),
                                                          .name = SLICE("backup.enable"),
                                                          .value = SLICE("false")}});
}

/* backup.enable=false lets points go on without a partition's leader. Its offsets stay. */
BUCKET_TEST(backup_attempt, needs_no_leader_of_what_it_leaves_out)
{
    add_topic("lost", 1, 10);
    add_topic("t", 1, 10);
    expect_point();
    struct record_partition_change change = partition_unchanged(x.marks[0].topic_id, 0);
    change.leader = -1;
    replay((struct meta_record){RECORD_PARTITION_CHANGE, .partition_change = change});
    expect_problem("lost-0 has no leader");
    disable_backup("lost");
    const struct point_partition *p = expect_point().partitions.v;
    CHECK(p[0].start == 10 && p[0].end == 10);
    end_owner();
}

/* A fault that lasts holds commits at most once. */
BUCKET_TEST(backup_attempt, holds_no_commits_in_vain)
{
    add_topic("t", 1, 10);
    x.copy_err = E_CORRUPT_MESSAGE;
    for (int i = 0; i < 3; i++)
        expect_problem("t-0 on broker 2: checksum");
    x.marks[0].error_code = err_wire(E_OFFSET_NOT_AVAILABLE);
    expect_problem("waits for the followers");
    CHECK_EQ(x.n_holds, 1);
    end_owner();
}

/* A long base is uploaded once, before the cut, even if the owner changes at each step. */
BUCKET_TEST(backup_attempt, keeps_the_progress_of_a_base)
{
    add_topic("t", 1, 100);
    x.marks[0].bytes = (int64_t)1 << 40;
    x.copy_max = 10;
    for (int i = 0; i < 10; i++) {
        CHECK_EQ(run_attempt(), ATTEMPT_CATCHING_UP);
        end_owner();
    }
    CHECK_EQ(x.n_holds, 0);
    CHECK_EQ(expect_point().partitions.v[0].end, 100);
    CHECK_EQ(x.n_copied, 100);
    end_owner();
}

/* A new leader continues a series only if it has its last batch, even if the offsets haven't changed. */
BUCKET_TEST(backup_attempt, takes_a_new_base_after_a_loss)
{
    add_topic("t", 1, 10);
    expect_point();
    raise_leader_epoch();
    expect_point();
    CHECK_EQ(x.n_copied, 10);
    raise_leader_epoch();
    x.digest++;
    expect_point();
    CHECK_EQ(x.n_copied, 20);
    end_owner();
}

/* After a damaged point the backup continues the one before, and after a damaged page it begins anew. */
BUCKET_TEST(backup_attempt, outlives_damaged_objects)
{
    add_topic("t", 1, 10);
    expect_point();
    const struct restore_point point = expect_point();
    s3_server_put(w.server, key_of(&point.id), SLICE("damaged"));
    end_owner();
    expect_point();
    CHECK_EQ(x.n_copied, 10);
    s3_server_put(w.server, key_of(&point.pages.v[0].ref.id), SLICE("damaged"));
    for (int i = 0; i < 3; i++)
        expect_problem("pages/");
    expect_point();
    CHECK_EQ(x.n_copied, 20);
    end_owner();
}

/* No point refers to packs that the owner can't see. */
BUCKET_TEST(backup_attempt, notices_different_buckets)
{
    add_topic("t", 1, 10);
    x.has_other_bucket = true;
    expect_problem("broker 1 can't see what broker 2 has uploaded");
    CHECK_EQ(draft_count_runs(&x.draft), 0);
    end_owner();
}

static void pause_for_a_day(enum cut_step step, struct BackupCutResponse *out)
{
    if (step == CUT_END)
        io_sleep(w.io, 86400 * (int64_t)NS_PER_S);
}

/* Packs that the sweeper may have removed by now are uploaded again. */
BUCKET_TEST(backup_attempt, publishes_nothing_after_the_grace_period)
{
    add_topic("t", 1, 10);
    x.on_step = pause_for_a_day;
    expect_problem("bucket.grace.ms");
    x.on_step = NULL;
    expect_point();
    CHECK_EQ(x.n_copied, 20);
    end_owner();
}

/* Pages stay few, a slow partition's runs stay bounded, and those of a deleted topic go. */
BUCKET_TEST(backup_attempt, keeps_points_small)
{
    add_topic("slow", 8, 0);
    add_topic("idle", 1, 10);
    for (int i = 0; i < 600; i++) {
        x.marks[0].end_offset++;
        CHECK(expect_point().pages.n <= 6);
        arena_reset(&w.arena);
    }
    CHECK(draft_count_runs(&x.draft) < 8 * 350);
    replay((struct meta_record){RECORD_REMOVE_TOPIC, .remove_topic = {x.marks[0].topic_id}});
    for (int i = 0; i < 6; i++)
        expect_point();
    CHECK_EQ(draft_count_runs(&x.draft), 1);
    end_owner();
}

/* Tiered records aren't uploaded again, and with backup.enable=false none are. */
BUCKET_TEST(backup_attempt, leaves_out_records)
{
    const struct object_ref catalog = sample_objects().catalog_ref;
    uint8_t encoded[OBJECT_REF_BYTES];

    add_topic("tiered", 1, 10);
    add_topic("off", 1, 10);
    object_ref_encode(&catalog, encoded);
    replay((struct meta_record){
        RECORD_TIER,
        .tier = {.topic_id = x.marks[0].topic_id, .end = 4, .catalog = slice_of(encoded, sizeof(encoded))}});
    disable_backup("off");
    const struct point_partition *p = expect_point().partitions.v;
    CHECK(p[0].start == 0 && p[0].runs_from == 4 && object_id_eq(&p[0].catalog.id, &catalog.id));
    CHECK(p[1].start == 10 && p[1].end == 10);
    CHECK_EQ(x.n_copied, 6);
    end_owner();
}

/* 50,000 busy partitions need a few objects for each point. */
BUCKET_TEST(backup_attempt, needs_few_objects_for_many_partitions)
{
    add_topic("t", 50000, 10);
    CHECK_EQ(expect_point().partitions.n, 50000);
    CHECK(s3_server_count(w.server) <= 10);
    end_owner();
}
