/* Tests the owner's side of a restore point (broker/services/backup/attempt.h), with a simulated bucket. The test plays broker 2, which
 * leads all partitions. */
#include "broker/services/backup/attempt.h"
#include "broker/services/backup/copy.h"
#include "bucket/sweep/discard.h"
#include "bucket/sweep/sweep.h"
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
    bool may_be_partial;
    int n_catching_up, n_holds, n_lost_tiers;
    struct BackupCutRequest last_cut;
    struct BackupCopyRequest_Range last_ranges[TOPICS_MAX];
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
    x.n_lost_tiers += in->lost_tiers.n;
    x.last_cut = *in;
    if (x.on_step)
        x.on_step(in->step, out);
    out->partitions.v = arena_array(a, *out->partitions.v, w.image->n_partitions);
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

        if (i < TOPICS_MAX)
            x.last_ranges[i] = *r;
        out->results.v[i].last_digest = x.digest;
        out->results.v[i].error_code =
            err_wire(r->last_digest >= 0 && r->last_digest != x.digest ? E_CHAIN_BROKEN : x.copy_err);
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
                          .n_catching_up = x.n_catching_up,
                          .may_be_partial = x.may_be_partial,
                          .rest_bytes_max = REST_BYTES_MIN,
                          .metadata = &metadata,
                          .is_metadata_fresh = true};
    for (enum attempt_need need; (need = attempt_continue(a)) != NEED_NOTHING;) {
        struct node_call *call = a->leaders.n > 0 ? &a->leaders.v[0].call : NULL;

        if (need == NEED_RESPONSES && call && call->in)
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

static struct restore_point expect_partial_point(const char *why)
{
    struct restore_point point;
    struct runs *runs;

    x.may_be_partial = true;
    CHECK_EQ(run_attempt(), ATTEMPT_PARTIAL);
    x.may_be_partial = false;
    CHECK_OK(point_read(&w.call, &x.draft.newest_point, &w.arena, &point));
    CHECK_OK(point_read_runs(&w.call, &point, NULL, 0, &w.arena, &runs));
    if (!strstr(arena_str(&w.arena, point.partial_why), why))
        CHECK_STR(arena_str(&w.arena, point.partial_why), why);
    return point;
}

static int count_points(void)
{
    struct point_ids points;

    CHECK_OK(points_list(&w.call, &w.arena, &points));
    return points.n;
}

static int64_t count_runs(void)
{
    int64_t n = x.draft.new_runs.n;

    for (int i = 0; i < x.draft.pages.n; i++)
        n += x.draft.pages.v[i].n_runs;
    return n;
}

static void expect_problem(const char *text)
{
    const int before = count_points();

    CHECK_EQ(run_attempt(), ATTEMPT_GIVEN_UP);
    if (!strstr(x.attempt.problem, text))
        CHECK_STR(x.attempt.problem, text);
    CHECK_EQ(count_points(), before);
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
    expect_problem("broker 2: the previous transaction is still ending");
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

static void lose_leader(void)
{
    struct record_partition_change change = partition_unchanged(x.marks[0].topic_id, 0);

    change.leader = -1;
    replay((struct meta_record){RECORD_PARTITION_CHANGE, .partition_change = change});
    x.marks[0].leader_epoch++;
}

static void set_config(enum config_resource type, const char *resource, const char *name, const char *value)
{
    replay((struct meta_record){RECORD_CONFIG, .config = {.resource_type = type,
                                                          .resource_name = SLICE(resource),
                                                          .name = SLICE(name),
                                                          .value = SLICE(value)}});
}

static void disable_backup(const char *topic)
{
    set_config(CONFIG_TOPIC, topic, "backup.enable", "false");
}

/* backup.enable=false lets points go on without a partition's leader. Its offsets stay. */
BUCKET_TEST(backup_attempt, needs_no_leader_of_what_it_leaves_out)
{
    add_topic("lost", 1, 10);
    add_topic("t", 1, 10);
    expect_point();
    lose_leader();
    CHECK(expect_point().partitions.v[0].is_stale);
    disable_backup("lost");
    const struct restore_point point = expect_point();
    CHECK(!point_is_partial(&point));
    CHECK(point.partitions.v[0].start == 10 && point.partitions.v[0].end == 10);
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

/* A new leader continues a chain only if it has its last batch, even if the offsets haven't changed. */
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

/* After a damaged point the backup continues the one before, and after a damaged page it uploads the partitions again that had runs there. */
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
    CHECK_EQ(count_runs(), 0);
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
    CHECK(count_runs() < 8 * 350);
    replay((struct meta_record){RECORD_REMOVE_TOPIC, .remove_topic = {x.marks[0].topic_id}});
    for (int i = 0; i < 6; i++)
        expect_point();
    CHECK_EQ(count_runs(), 1);
    end_owner();
}

/* The first topic gets the tiered offsets 0 to 3. */
static struct sample add_tier(void)
{
    const struct sample sample = sample_objects();
    uint8_t encoded[OBJECT_REF_BYTES];

    object_ref_encode(&sample.catalog_ref, encoded);
    replay((struct meta_record){
        RECORD_TIER,
        .tier = {.topic_id = x.marks[0].topic_id, .end = 4, .catalog = slice_of(encoded, sizeof(encoded))}});
    return sample;
}

/* Tiered records aren't uploaded again, and with backup.enable=false none are. But a point always names the tiered ones. */
BUCKET_TEST(backup_attempt, leaves_out_records)
{
    add_topic("tiered", 1, 10);
    add_topic("off", 1, 10);
    const struct object_ref catalog = add_tier().catalog_ref;
    disable_backup("off");
    const struct point_partition *p = expect_point().partitions.v;
    CHECK(p[0].start == 0 && p[0].runs_from == 4 && object_id_eq(&p[0].catalog.id, &catalog.id));
    CHECK(p[1].start == 10 && p[1].end == 10);
    CHECK_EQ(x.n_copied, 6);
    disable_backup("tiered");
    p = expect_point().partitions.v;
    CHECK(p[0].start == 0 && p[0].end == 4 && object_id_eq(&p[0].catalog.id, &catalog.id));
    end_owner();
}

static void refuse_hold(enum cut_step step, struct BackupCutResponse *out)
{
    out->error_code = err_wire(step == CUT_HOLD ? E_CONCURRENT_TRANSACTIONS : E_OK);
}

/* A user's partition without a leader is stale, and keeps what it had. For the others, commits are held as ever, so the point is the one
 * that counts. It stays that when worse points follow, also for the next owner. */
BUCKET_TEST(backup_attempt, skips_a_partition_without_a_leader)
{
    add_topic("lost", 1, 10);
    add_topic("t", 1, 10);
    const struct object_id complete = expect_point().id;
    lose_leader();
    for (int i = 0; i < 2; i++, end_owner()) {
        const int n_holds = x.n_holds;

        x.marks[1].end_offset++;
        x.on_step = NULL;
        const struct restore_point point = expect_point();
        const struct point_partition *p = point.partitions.v;

        CHECK(point_is_nearly_complete(&point));
        CHECK_EQ(x.n_holds, n_holds + 1);
        CHECK(p[0].is_stale && p[0].end == 10 && !p[1].is_stale && p[1].end == 11 + i);
        CHECK(object_id_eq(&point.last_complete, &complete));
        CHECK_EQ(x.attempt.complete.number, point_number(&point.id));

        x.on_step = refuse_hold;
        end_owner();
        const struct restore_point worse = expect_partial_point("broker 2");
        CHECK(object_id_eq(&worse.last_complete, &point.id));
        CHECK_EQ(x.attempt.complete.number, point_number(&point.id));
    }
}

/* Adds a topic whose second replica isn't in sync. */
static void add_topic_with_one_copy(const char *name, const char *min_isr)
{
    add_topic(name, 1, 10);
    struct record_partition_change change = partition_unchanged(x.marks[x.n_topics - 1].topic_id, 0);

    change.replicas = (struct ids){(int32_t[]){LEADER, 3}, 2};
    change.dirs = (typeof(change.dirs)){(struct uuid[]){{{1}}, {{2}}}, 2};
    replay((struct meta_record){RECORD_PARTITION_CHANGE, .partition_change = change});
    set_config(CONFIG_TOPIC, name, "min.insync.replicas", min_isr);
}

/* Below min.insync.replicas, a new leader's high watermark never becomes certain. Only then is the partition skipped. */
BUCKET_TEST(backup_attempt, skips_a_partition_below_its_min_isr_if_it_fails)
{
    add_topic_with_one_copy("careless", "2");
    add_topic("t", 1, 10);
    struct restore_point point = expect_point();
    CHECK(!point_is_partial(&point));

    x.marks[0].error_code = err_wire(E_OFFSET_NOT_AVAILABLE);
    x.marks[1].end_offset++;
    point = expect_point();
    const struct point_partition *p = point.partitions.v;
    CHECK(point_is_nearly_complete(&point));
    CHECK_EQ(x.n_holds, 2);
    CHECK(p[0].is_stale && p[0].end == 10 && !p[1].is_stale && p[1].end == 11);
    CHECK_STR(x.attempt.skipped, "careless-0 has too few in-sync replicas");

    set_config(CONFIG_TOPIC, "careless", "min.insync.replicas", "1");
    expect_problem("its new leader waits for the followers");
    end_owner();
}

BUCKET_TEST(backup_attempt, skips_no_internal_partition_below_its_min_isr)
{
    add_topic_with_one_copy("__consumer_offsets", "2");
    x.marks[0].error_code = err_wire(E_OFFSET_NOT_AVAILABLE);
    expect_problem("its new leader waits for the followers");
    end_owner();
}

static void elect_leader_at_hold(enum cut_step step, struct BackupCutResponse *out)
{
    if (step == CUT_HOLD)
        raise_leader_epoch();
}

/* The cut hasn't waited for the markers of a skipped partition. So no point is complete with that partition, even if a leader comes. */
BUCKET_TEST(backup_attempt, takes_no_skipped_partition_back)
{
    add_topic("lost", 1, 10);
    add_topic("t", 1, 10);
    lose_leader();
    x.on_step = elect_leader_at_hold;
    expect_problem("lost-0");
    end_owner();
}

/* Without a leader an internal partition is stale, and keeps what it had. The others go on, no commit is held, and the last complete point
 * stays the one that counts, also for the next owner. */
BUCKET_TEST(backup_attempt, writes_partial_points_without_a_leader)
{
    add_topic("_schemas", 1, 10);
    add_topic("t", 1, 10);
    const struct object_id complete = expect_point().id;
    lose_leader();
    for (int i = 0; i < 2; i++, end_owner()) {
        x.marks[1].end_offset++;
        const struct restore_point point = expect_partial_point("_schemas-0 has no leader");
        const struct point_partition *p = point.partitions.v;

        CHECK(p[0].is_stale && p[0].end == 10 && !p[1].is_stale && p[1].end == 11 + i);
        CHECK(object_id_eq(&point.last_complete, &complete));
        CHECK_EQ(x.attempt.complete.number, point_number(&complete));
    }
    CHECK_EQ(x.n_holds, 1);
    raise_leader_epoch();
    expect_point();
    CHECK_EQ(x.n_copied, 22);
    end_owner();
}

static void refuse_all_steps(enum cut_step step, struct BackupCutResponse *out)
{
    out->error_code = err_wire(E_INVALID_CONFIG);
    x.n_topics = 0;
}

/* A partition whose leader doesn't take part is stale, also if nothing of it was ever uploaded. */
BUCKET_TEST(backup_attempt, takes_no_silent_partition_for_empty)
{
    add_topic("t", 1, 10);
    x.on_step = refuse_all_steps;
    CHECK(expect_partial_point("broker 2").partitions.v[0].is_stale);
    end_owner();
}

/* A cluster has no complete point until its restore has ended. */
BUCKET_TEST(backup_attempt, writes_partial_points_during_a_restore)
{
    add_topic("t", 1, 10);
    set_config(CONFIG_BROKER, "", "restore.progress", "filling x");
    expect_partial_point("restore");
    set_config(CONFIG_BROKER, "", "restore.progress", "finished x");
    expect_point();
    end_owner();
}

/* A large base is uploaded after the other partitions' records, in packs of its own, and only it is throttled. */
BUCKET_TEST(backup_attempt, lets_no_large_base_hold_up_the_others)
{
    add_topic("large", 1, 1000);
    add_topic("small", 1, 10);
    x.marks[0].bytes = (int64_t)1 << 40;
    x.copy_max = 10;
    CHECK_EQ(run_attempt(), ATTEMPT_CATCHING_UP);
    CHECK(uuid_eq(x.last_ranges[0].topic_id, x.marks[1].topic_id) && !x.last_ranges[0].is_throttled);
    CHECK(x.last_ranges[1].is_throttled && x.last_ranges[1].begins_pack);
    x.n_catching_up = 3;
    const struct point_partition *p = expect_partial_point("MiB left to upload").partitions.v;
    CHECK(p[0].is_stale && p[0].end == 20 && !p[1].is_stale && x.attempt.hurries);
    end_owner();
}

/* Topics whose records expire at very different times begin packs of their own, the short-lived ones first. */
BUCKET_TEST(backup_attempt, packs_by_lifetime)
{
    add_topic("for-ever", 1, 10);
    add_topic("week", 2, 10);
    add_topic("hour", 1, 10);
    set_config(CONFIG_TOPIC, "for-ever", "retention.ms", "-1");
    set_config(CONFIG_TOPIC, "hour", "retention.ms", "3600000");
    expect_point();
    const struct BackupCopyRequest_Range *r = x.last_ranges;
    CHECK(r[0].topic_id.b[0] == 3 && r[1].topic_id.b[0] == 2 && r[3].topic_id.b[0] == 1);
    CHECK(r[1].begins_pack && !r[2].begins_pack && r[3].begins_pack);
    end_owner();
}

static struct object_id last_pack_of(const struct restore_point *point, int partition)
{
    struct runs *runs;

    CHECK_OK(point_read_runs(&w.call, point, &partition, 1, &w.arena, &runs));
    return runs->v[runs->n - 1].index.id;
}

/* A large topic begins and ends a pack, although its neighbours have the same lifetime. */
BUCKET_TEST(backup_attempt, gives_a_large_topic_its_own_packs)
{
    add_topic("small", 1, 10);
    add_topic("large", 2, 10);
    add_topic("also-small", 1, 10);
    x.marks[1].bytes = BLOCK_BYTES;
    expect_point();
    const struct BackupCopyRequest_Range *r = x.last_ranges;
    CHECK(r[0].topic_id.b[0] == 2 && !r[1].begins_pack && r[2].begins_pack && !r[3].begins_pack);
    end_owner();
}

/* Giving up a deleted topic removes the packs that only it has, and none that a topic of the cluster shares or has tiered. */
BUCKET_TEST(backup_attempt, discards_only_what_no_other_topic_needs)
{
    struct discard d;

    add_topic("gone", 1, 10);
    add_topic("stays", 1, 10);
    const struct sample tier = add_tier();
    expect_point();
    x.marks[0].end_offset++;
    const struct restore_point point = expect_point();
    const struct object_id own = last_pack_of(&point, 0);
    replay((struct meta_record){RECORD_REMOVE_TOPIC, .remove_topic = {x.marks[0].topic_id}});
    CHECK(!discard_plan(&w.call, w.image, SLICE("mistyped"), &w.arena, &d) && d.packs.n == 0);
    CHECK(!discard_plan(&w.call, w.image, SLICE("gone"), &w.arena, &d) && d.packs.n == 3 &&
          d.shared_bytes > 0);
    uint8_t catalog[OBJECT_REF_BYTES];
    object_ref_encode(&tier.catalog_ref, catalog);
    replay((struct meta_record){
        RECORD_TIER,
        .tier = {.topic_id = x.marks[1].topic_id, .end = 4, .catalog = slice_of(catalog, sizeof(catalog))}});
    CHECK(!discard_plan(&w.call, w.image, SLICE("gone"), &w.arena, &d) && !discard_run(&w.call, &d));
    CHECK(d.packs.n == 1 && !stored(&own).p);
    end_owner();
}

/* An old draft stays in the bucket until the next sweep. A deleted topic in that draft may also be in later points, so freeing another
 * topic must spare its packs. */
BUCKET_TEST(backup_attempt, discards_no_other_deleted_topic)
{
    struct discard d;

    add_topic("deleted-by-mistake", 1, 20);
    x.marks[0].bytes = (int64_t)1 << 40;
    x.copy_max = 10;
    CHECK_EQ(run_attempt(), ATTEMPT_CATCHING_UP);
    x.copy_max = 0;
    expect_point();
    delete_last_topic();
    expect_point();
    CHECK_OK(discard_plan(&w.call, w.image, SLICE("other"), &w.arena, &d));
    CHECK_EQ(d.packs.n, 0);
    end_owner();
}

static enum err sweep_once(struct sweep_watch *watch)
{
    enum err err = E_OK;

    for (int i = 0; i < 2; i++) {
        CHECK_OK(bucket_wait(&w.call, 1000));
        struct sweep s = {.call = &w.call,
                          .cluster_id = CLUSTER,
                          .settings = {4000, 60000, INT32_MAX},
                          .watch = watch,
                          .began = io_clock(w.io)};
        err = sweep_survey(&s, w.image) ?: sweep_conclude(&s, w.image);
        sweep_drop(&s);
    }
    return err;
}

/* After a sweep has missed a pack, no owner reports a complete point until the one partition concerned is uploaded again. */
BUCKET_TEST(backup_attempt, takes_a_new_base_after_a_lost_pack)
{
    struct sweep_watch watch = {0};

    add_topic("t", 1, 10);
    add_topic("other", 1, 100);
    expect_point();
    x.marks[0].end_offset++;
    const struct restore_point point = expect_point();
    const struct object_id pack = last_pack_of(&point, 0);
    s3_server_remove(w.server, key_of(&pack));
    CHECK_EQ(sweep_once(&watch), E_NOENT);
    x.copy_err = E_CORRUPT_MESSAGE;
    for (int i = 0; i < 2; i++, end_owner()) {
        expect_partial_point("t-0");
        CHECK(x.attempt.complete.state == POINT_BROKEN && x.last_cut.point_state == POINT_BROKEN);
    }
    x.copy_err = E_OK;
    expect_point();
    CHECK(x.last_cut.step == CUT_REPORT && x.last_cut.point_state == POINT_KNOWN);
    CHECK_EQ(x.n_copied, 111 + 11);
    CHECK_OK(sweep_once(&watch));
    end_owner();
}

/* The topic "down" loses its leader. The bucket loses an object with records of "down" if `topic_of_pack` is 0, or of "up" if it is 1. */
static void lose_pack_and_leader(int topic_of_pack)
{
    add_topic("down", 1, 10);
    add_topic("up", 1, 10);
    expect_point();
    x.marks[topic_of_pack].end_offset++;
    const struct restore_point point = expect_point();
    const struct object_id pack = last_pack_of(&point, topic_of_pack);
    s3_server_remove(w.server, key_of(&pack));
    CHECK_EQ(sweep_once(&(struct sweep_watch){0}), E_NOENT);
    lose_leader();
}

/* The bucket has lost a partition's records, and the partition has no leader that could upload them again. So the backup stays reported as
 * broken. The points are still nearly complete, so that a restore of the other topics takes them. */
BUCKET_TEST(backup_attempt, stays_broken_while_a_lost_partition_is_skipped)
{
    lose_pack_and_leader(0);
    for (int i = 0; i < 2; i++, end_owner()) {
        const struct restore_point point = expect_point();

        CHECK(point_is_nearly_complete(&point));
        CHECK_EQ(x.attempt.complete.state, POINT_BROKEN);
    }
}

BUCKET_TEST(backup_attempt, is_mended_although_another_partition_is_skipped)
{
    lose_pack_and_leader(1);
    const struct restore_point point = expect_point();
    CHECK(point_is_nearly_complete(&point));
    CHECK_EQ(x.attempt.complete.state, POINT_KNOWN);
    end_owner();
}

/* The next point doesn't refer to a snapshot that a sweep has missed, although the metadata is the same. */
BUCKET_TEST(backup_attempt, replaces_a_lost_snapshot)
{
    add_topic("t", 1, 10);
    const struct object_id snapshot = expect_point().snapshot.v[0].id;
    s3_server_remove(w.server, key_of(&snapshot));
    CHECK_EQ(sweep_once(&(struct sweep_watch){0}), E_NOENT);
    CHECK(stored(&expect_point().snapshot.v[0].id).p);
    end_owner();
}

/* While a tiered object is missing, points are partial, and the leader is asked to upload it again. */
BUCKET_TEST(backup_attempt, calls_no_point_complete_without_its_tiered_records)
{
    struct sweep_watch watch = {0};

    add_topic("tiered", 1, 10);
    const struct object_id pack = add_tier().runs[1].index.id;
    const struct slice content = arena_copy(&w.arena, stored(&pack));
    expect_point();
    s3_server_remove(w.server, key_of(&pack));
    CHECK_EQ(sweep_once(&watch), E_NOENT);
    CHECK(expect_partial_point("lost some of its tiered records").partitions.v[0].is_stale);
    CHECK_EQ(x.n_lost_tiers, 1);
    s3_server_put(w.server, key_of(&pack), content);
    CHECK_OK(sweep_once(&watch));
    expect_point();
    end_owner();
}

/* A backup that begins anew, as after a change of backup.generation, can't bring a tiered object back. */
BUCKET_TEST(backup_attempt, calls_no_first_point_complete_without_its_tiered_records)
{
    add_topic("tiered", 1, 10);
    const struct object_id pack = add_tier().runs[1].index.id;
    s3_server_remove(w.server, key_of(&pack));
    CHECK_EQ(sweep_once(&(struct sweep_watch){0}), E_NOENT);
    expect_partial_point("lost some of its tiered records");
    end_owner();
}

/* An empty cluster with the id of a burnt one begins a new lineage, and claims no point of the old one. An election begins none. */
BUCKET_TEST(backup_attempt, begins_a_lineage_after_a_fork)
{
    add_topic("_schemas", 1, 10);
    expect_point();
    end_owner();
    w.image->opening = (struct epoch_opening){++w.image->epoch, ++w.image->offset, 77};
    CHECK_EQ(expect_point().lineage, 0);
    end_owner();
    w.image->opening.ms++;
    lose_leader();
    const struct restore_point first = expect_partial_point("no leader");
    CHECK(first.lineage == 3 && !first.last_complete.kind && x.attempt.complete.state == POINT_UNKNOWN);
    end_owner();
    raise_leader_epoch();
    CHECK_EQ(expect_point().lineage, 3);
    end_owner();
}

static void register_leader(uint8_t disk)
{
    replay((struct meta_record){
        RECORD_REGISTER_BROKER,
        .register_broker = {.id = LEADER, .epoch = disk, .dirs = {&(struct uuid){{disk}}, 1}}});
}

/* A new cluster whose metadata has already passed the old one's last point is known by its disks. */
BUCKET_TEST(backup_attempt, begins_a_lineage_on_other_disks)
{
    add_topic("t", 1, 10);
    register_leader(1);
    for (int i = 0; i < 2; i++, end_owner())
        CHECK_EQ(expect_point().lineage, 0);
    register_leader(2);
    for (int i = 0; i < 2; i++)
        CHECK_EQ(expect_point().lineage, 3);
    end_owner();
}

static void count_gets(void *arg, int node, enum s3_action action, const char *key, struct slice content)
{
    *(int *)arg += action == S3_GET;
}

/* One request finds the last point of a deleted topic, that of its namesake, or that no point has the name. */
BUCKET_TEST(backup_attempt, remembers_deleted_topics)
{
    struct topic_search found;
    struct point_ids points;
    static int gets;

    for (int i = 0; i < 2; i++, end_owner()) {
        add_topic("gone", 1, 10);
        expect_point();
        expect_point();
        replay((struct meta_record){RECORD_REMOVE_TOPIC, .remove_topic = {x.marks[i].topic_id}});
        expect_point();
    }
    CHECK_OK(points_list(&w.call, &w.arena, &points));
    s3_server_watch(w.server, count_gets, &gets);
    CHECK_OK(points_find_topic(&w.call, &points, SLICE("gone"), &found));
    CHECK(found.newest == 4 && found.namesake == 1);
    CHECK_OK(points_find_topic(&w.call, &points, SLICE("mistyped"), &found));
    CHECK(found.newest == -1 && found.n_unknown == 0 && gets == 2);
}

/* 50,000 busy partitions need a few objects for each point. */
BUCKET_TEST(backup_attempt, needs_few_objects_for_many_partitions)
{
    add_topic("t", 50000, 10);
    CHECK_EQ(expect_point().partitions.n, 50000);
    CHECK(s3_server_count(w.server) <= 10);
    end_owner();
}
