/* Rounds of a sweeper on a simulated bucket. */
#include "bucket/sweep/discard.h"
#include "bucket/sweep/forgotten.h"
#include "bucket/sweep/hold.h"
#include "bucket/sweep/sweep.h"
#include "proto/batch.h"
#include "proto/records/ConfigRecord.h"
#include "tests/unit/bucket/sample_bucket.h"

enum { GRACE_MS = 4000, QUARTER_MS = GRACE_MS / 4, MINUTE_MS = 60000, HOUR_MS = 3600000, MANY = 12 };
#define YEAR_MS (INT64_C(8760) * HOUR_MS)

static struct sweep_settings settings = {GRACE_MS, MINUTE_MS, HOUR_MS};
static struct sweep_watch watch;

static struct sweep new_round(struct sweep_watch *of)
{
    return (struct sweep){
        .call = &w.call, .cluster_id = CLUSTER, .settings = settings, .watch = of, .began = io_clock(w.io)};
}

static enum err run_round(struct sweep_watch *of)
{
    struct sweep s = new_round(of);
    const enum err err = sweep_survey(&s, w.image) ?: sweep_conclude(&s, w.image);

    sweep_drop(&s);
    return err;
}

/* Returns the result of the last one. */
static enum err sweep_times(int n)
{
    enum err err = run_round(&watch);

    while (n-- > 0)
        err = bucket_wait(&w.call, QUARTER_MS) ?: run_round(&watch);
    return err;
}

static bool exists(struct object_id id)
{
    return stored(&id).p;
}

static struct object_id write_garbage(void)
{
    return sample_run(0, 1, 1).index.id;
}

static bool is_held(void)
{
    char reason[BUCKET_WHY_MAX];

    CHECK_OK(sweep_read_hold(&w.call, reason));
    return reason[0];
}

static void release(void)
{
    struct sweep s = new_round(NULL);

    CHECK_OK(sweep_preview(&s, w.image));
    CHECK_OK(sweep_release(&s, w.image));
    sweep_drop(&s);
}

#define REPLAY(...) image_replay(w.image, &w.free_list, &(struct meta_record){__VA_ARGS__})

static void create_topic(void)
{
    const struct ids one = {(int32_t[]){1}, 1};

    REPLAY(.type = RECORD_TOPIC, .topic = {.name = SLICE("t"), .topic_id = TOPIC_ID});
    REPLAY(.type = RECORD_PARTITION, .partition = {.topic = TOPIC_ID,
                                                   .replicas = one,
                                                   .isr = one,
                                                   .dirs = {(struct uuid[]){{{1}}}, 1},
                                                   .leader = 1});
}

static void turn_backup_off(void)
{
    settings.interval_ms = 0;
    REPLAY(.type = RECORD_CONFIG,
           .config = {CONFIG_BROKER, SLICE(""), SLICE("backup.interval.ms"), .value = SLICE("0")});
}

static void set_tier(const struct object_ref *catalog, int64_t end)
{
    uint8_t ref[OBJECT_REF_BYTES];

    object_ref_encode(catalog, ref);
    REPLAY(.type = RECORD_TIER,
           .tier = {.topic_id = TOPIC_ID, .end = end, .catalog = slice_of(ref, sizeof(ref))});
}

static void write_point_after(struct restore_point *point, struct object_id previous, int64_t later_ms)
{
    point->previous = previous;
    point->id = point_id_after(w.io, previous.stamp, &previous);
    point->id.stamp.ms += later_ms;
    CHECK_OK(point_write(&w.call, point, INT64_MAX));
}

/* Garbage goes at the seventh sweep, in spite of restarts and a clock that jumps. Needed and foreign objects stay. */
BUCKET_TEST(bucket_sweep, removes_only_garbage_and_only_in_time)
{
    const struct sample of_point = sample_objects(), of_tier = sample_objects();

    CHECK_OK(point_write(&w.call, &of_point.point, INT64_MAX));
    create_topic();
    set_tier(&of_tier.catalog_ref, 4);
    s3_server_put(w.server, CLUSTER "/packs/00/notes", SLICE("mine"));
    const int with_state = s3_server_count(w.server) + 1;
    for (int i = 0; i < 7; i++) {
        watch = (struct sweep_watch){0};
        sim_wall_jump(w.sim, 1, YEAR_MS);
        CHECK_OK(sweep_times(1));
        CHECK_EQ(s3_server_count(w.server), with_state - (i == 6 ? 3 : 0));
    }
    CHECK(!exists(of_tier.runs[2].index.id) && !exists(of_tier.point.pages.v[0].ref.id) &&
          !exists(of_tier.point.snapshot.v[0].id));
}

/* The tiered records of a deleted topic stay for as long as the topic can be undeleted, even beyond the grace period. */
BUCKET_TEST(bucket_sweep, spares_the_tiers_of_a_deleted_topic)
{
    const struct sample of_tier = sample_objects();

    create_topic();
    set_tier(&of_tier.catalog_ref, 4);
    REPLAY(.type = RECORD_NO_OP, .no_op = {.topic_id = TOPIC_ID, .deleted_ms = 1});
    REPLAY(.type = RECORD_REMOVE_TOPIC, .remove_topic.topic_id = TOPIC_ID);
    CHECK_OK(sweep_times(8));
    CHECK(exists(of_tier.catalog_ref.id) && exists(of_tier.runs[0].index.id));
    CHECK_EQ(discard_plan(&w.call, w.image, SLICE("t"), &w.arena, &(struct discard){0}), E_BUSY);
    REPLAY(.type = RECORD_NO_OP, .no_op.topic_id = TOPIC_ID);
    CHECK_OK(sweep_times(8));
    CHECK(!exists(of_tier.catalog_ref.id));
}

/* A sweep reports a pack that a tier or the newest point has lost, and removes nothing until neither needs it. */
BUCKET_TEST(bucket_sweep, notices_missing_packs)
{
    const struct sample damaged = sample_objects();
    struct sample fresh = sample_objects();
    const struct object_id garbage = write_garbage();

    CHECK_OK(point_write(&w.call, &damaged.point, INT64_MAX));
    s3_server_remove(w.server, key_of(&damaged.runs[2].index.id));
    CHECK(sweep_times(MANY) == E_NOENT && strstr(w.call.why, "uploaded again") && exists(garbage));
    write_point_after(&fresh.point, damaged.point.id, 1);
    CHECK(!sweep_times(6) && exists(garbage));
    CHECK(!sweep_times(1) && !exists(garbage));
    create_topic();
    set_tier(&fresh.catalog_ref, 4);
    s3_server_remove(w.server, key_of(&fresh.runs[0].index.id));
    CHECK(sweep_times(1) == E_NOENT && strstr(w.call.why, "tiered records"));
}

/* An object that was needed in between gets a whole new grace period. */
BUCKET_TEST(bucket_sweep, begins_anew_after_a_reference)
{
    const struct sample s = sample_objects();

    CHECK_OK(sweep_times(6));
    CHECK_OK(point_write(&w.call, &s.point, INT64_MAX));
    CHECK_OK(sweep_times(1));
    s3_server_remove(w.server, key_of(&s.point.id));
    CHECK(!sweep_times(6) && exists(s.runs[0].index.id));
    CHECK(!sweep_times(1) && s3_server_count(w.server) == 1);
}

/* Several sweepers that make rounds at any time don't shorten the grace period. */
BUCKET_TEST(bucket_sweep, is_no_faster_with_rivals)
{
    const struct object_id garbage = write_garbage();
    const int64_t began = io_clock(w.io);
    struct sweep_watch rivals[3] = {{0}};
    struct test_random random = {1};

    for (int i = 0; exists(garbage); i++)
        CHECK(i < 1000 && !bucket_wait(&w.call, 200) && !run_round(&rivals[test_random_below(&random, 3)]));
    CHECK(io_clock(w.io) - began >= 7 * QUARTER_MS * NS_PER_MS);
}

static void count_gets(void *arg, int node, enum s3_action action, const char *key, struct slice content)
{
    *(int *)arg += action == S3_GET && !strstr(key, "/points/") && !strstr(key, "/sweep/");
}

/* A sweep reads the pages and catalogs that points share once, and those of the newest point again for its audit. */
BUCKET_TEST(bucket_sweep, reads_shared_objects_once)
{
    struct sample s = sample_objects();
    static int gets;

    for (int i = 0; i < 400; i++)
        CHECK_OK(page_write(&w.call, stamp(), s.runs, 1, vector_add(&w.arena, &s.point.pages)));
    for (int i = 0; i < 20; i++)
        write_point_after(&s.point, s.point.id, 1);
    s3_server_watch(w.server, count_gets, &gets);
    CHECK_OK(sweep_times(1));
    CHECK_EQ(gets, 2 * 403 + 1); /* and its receipt */
}

/* While a root is damaged nothing goes. Deleting the damaged point ends that. */
BUCKET_TEST(bucket_sweep, stops_at_a_damaged_root)
{
    const struct sample s = sample_objects();
    const struct object_id garbage = write_garbage(),
                           roots[] = {s.catalog.pages.v[0].ref.id, s.catalog_ref.id,
                                      s.point.pages.v[0].ref.id, s.point.id};

    CHECK_OK(point_write(&w.call, &s.point, INT64_MAX));
    for (int i = 0; i < 4; i++) {
        stored(&roots[i]).p[20] ^= 1;
        CHECK_EQ(sweep_times(MANY), E_CORRUPT_MESSAGE);
        CHECK(exists(garbage) && strstr(w.call.why, "weir backup delete --point 1"));
    }
    s3_server_remove(w.server, key_of(&s.point.id));
    CHECK(!sweep_times(7) && !exists(garbage));
}

/* Failed requests and damaged lists delay the removal, but cost no needed object and cause no hold. */
BUCKET_TEST(bucket_sweep, withstands_a_bad_server)
{
    struct object_id previous = point_id_after(w.io, stamp(), NULL);

    for (int i = 0; i < 3; i++) {
        struct sample s = sample_objects();

        write_point_after(&s.point, previous, 1);
        previous = s.point.id;
    }
    const int with_state = s3_server_count(w.server) + 1;
    write_garbage();
    *s3_server_faults(w.server) = (struct s3_faults){
        .error_ppm = 50000, .lost_ppm = 50000, .damage_ppm = 50000, .list_damage_ppm = 500000};
    int doubts = 0;
    for (int i = 0; i < 100; i++)
        doubts += sweep_times(1) && strstr(w.call.why, "doesn't list it");
    CHECK(doubts > 0);
    s3_server_calm(w.server);
    CHECK(!sweep_times(MANY) && !is_held());
    CHECK_EQ(s3_server_count(w.server), with_state);
}

/* An expired point keeps its objects for the grace period. The newest expires only when the backup has long been off. */
BUCKET_TEST(bucket_sweep, expires_points)
{
    struct sample old = sample_objects(), newest = sample_objects();

    settings.retention_ms = 3 * QUARTER_MS;
    CHECK_OK(point_write(&w.call, &old.point, INT64_MAX));
    write_point_after(&newest.point, old.point.id, MINUTE_MS);
    CHECK(!sweep_times(1) && !exists(old.point.id));
    CHECK(!sweep_times(5) && exists(old.runs[2].index.id));
    CHECK(!sweep_times(1) && !exists(old.runs[2].index.id));
    turn_backup_off();
    CHECK(!sweep_times(2) && exists(newest.point.id));
    CHECK(!sweep_times(MANY) && s3_server_count(w.server) == 1);
}

/* backup.interval.ms=0 in the file of the one broker that sweeps may be a mistake, and costs no point. */
BUCKET_TEST(bucket_sweep, ends_no_backup_on_the_word_of_one_file)
{
    const struct sample s = sample_objects();

    settings = (struct sweep_settings){GRACE_MS, 0, QUARTER_MS};
    CHECK_OK(point_write(&w.call, &s.point, INT64_MAX));
    CHECK(!sweep_times(MANY) && exists(s.point.id));
}

/* However long partial points go on, the last complete one stays, with its objects. The next complete one ends that. */
BUCKET_TEST(bucket_sweep, keeps_the_last_complete_point)
{
    struct sample complete = sample_objects(), partial = sample_objects();

    settings.retention_ms = MINUTE_MS;
    CHECK_OK(point_write(&w.call, &complete.point, INT64_MAX));
    partial.point.partial_why = SLICE("why");
    partial.point.last_complete = complete.point.id;
    write_point_after(&partial.point, complete.point.id, MINUTE_MS);
    const struct object_id first_partial = partial.point.id;
    write_point_after(&partial.point, partial.point.id, MINUTE_MS);
    CHECK(!sweep_times(MANY) && !exists(first_partial));
    CHECK(exists(complete.point.id) && exists(complete.runs[2].index.id));
    partial.point.partial_why = SLICE_NULL;
    write_point_after(&partial.point, partial.point.id, MINUTE_MS);
    CHECK(!sweep_times(MANY) && !exists(complete.runs[2].index.id));
}

/* The last nearly complete point stays too, because a restore takes it. It doesn't replace the last complete one. */
BUCKET_TEST(bucket_sweep, keeps_the_last_nearly_complete_point)
{
    struct sample complete = sample_objects(), nearly = sample_objects(), partial = sample_objects();

    settings.retention_ms = MINUTE_MS;
    CHECK_OK(point_write(&w.call, &complete.point, INT64_MAX));
    nearly.point.partial_why = SLICE(NEARLY_COMPLETE_WHY);
    nearly.point.last_complete = complete.point.id;
    write_point_after(&nearly.point, complete.point.id, MINUTE_MS);
    const struct object_id first_nearly = nearly.point.id;
    write_point_after(&nearly.point, nearly.point.id, MINUTE_MS);
    partial.point.partial_why = SLICE("why");
    partial.point.last_complete = nearly.point.id;
    write_point_after(&partial.point, nearly.point.id, MINUTE_MS);
    write_point_after(&partial.point, partial.point.id, MINUTE_MS);
    CHECK(!sweep_times(MANY) && !exists(first_nearly));
    CHECK(exists(nearly.point.id) && exists(nearly.runs[2].index.id));
    CHECK(exists(complete.point.id) && exists(complete.runs[2].index.id));
}

/* A new report of `weir backup verify` makes the next cycle audit, once. */
BUCKET_TEST(bucket_sweep, audits_after_a_report_of_verify)
{
    const struct sample s = sample_objects();
    struct backup_damage damage;

    CHECK_OK(point_write(&w.call, &s.point, INT64_MAX));
    CHECK_OK(
        damage_write(&w.call, FOUND_BY_VERIFY, stamp().cluster, &(struct backup_damage){.why = SLICE("1")}));
    CHECK_OK(run_round(&watch));
    s3_server_remove(w.server, key_of(&s.runs[2].index.id));
    CHECK_OK(run_round(&watch));
    CHECK_OK(
        damage_write(&w.call, FOUND_BY_VERIFY, stamp().cluster, &(struct backup_damage){.why = SLICE("2")}));
    CHECK_EQ(run_round(&watch), E_NOENT);
    CHECK_OK(damage_read(&w.call, FOUND_BY_AUDIT, stamp().cluster, &w.arena, &damage));
    CHECK(damage.why.len > 0);
}

/* The last complete point stays even if the writer of the partial points didn't know of it. */
BUCKET_TEST(bucket_sweep, keeps_a_complete_point_that_is_not_named)
{
    struct sample complete = sample_objects(), partial = sample_objects();

    settings.retention_ms = MINUTE_MS;
    CHECK_OK(point_write(&w.call, &complete.point, INT64_MAX));
    partial.point.partial_why = SLICE("why");
    write_point_after(&partial.point, complete.point.id, MINUTE_MS);
    const struct object_id first_partial = partial.point.id;
    write_point_after(&partial.point, partial.point.id, MINUTE_MS);
    CHECK(!sweep_times(MANY) && !exists(first_partial));
    CHECK(exists(complete.point.id) && exists(complete.runs[2].index.id));
}

/* Removal goes on when the operator has deleted the last complete point, although the partial points still name it. */
BUCKET_TEST(bucket_sweep, goes_on_without_a_deleted_complete_point)
{
    struct sample complete = sample_objects(), partial = sample_objects();

    CHECK_OK(point_write(&w.call, &complete.point, INT64_MAX));
    partial.point.partial_why = SLICE("why");
    partial.point.last_complete = complete.point.id;
    write_point_after(&partial.point, complete.point.id, MINUTE_MS);
    s3_server_remove(w.server, key_of(&complete.point.id));
    CHECK(!sweep_times(MANY) && !exists(complete.runs[2].index.id));
}

/* No point of an older lineage expires: not before the new lineage's first point, not after it, and not with the backup turned off. */
BUCKET_TEST(bucket_sweep, expires_nothing_of_an_older_lineage)
{
    struct sample old = sample_objects(), fork = sample_objects();

    settings.retention_ms = QUARTER_MS;
    CHECK_OK(point_write(&w.call, &old.point, INT64_MAX));
    const struct object_id oldest = old.point.id;
    write_point_after(&old.point, oldest, MINUTE_MS);
    w.image->opening.ms++;
    release();
    CHECK(!sweep_times(1) && exists(oldest));
    fork.point.lineage = 3;
    fork.point.previous = old.point.id;
    fork.point.id = point_id_after(w.io, stamp(), &old.point.id);
    CHECK_OK(point_write(&w.call, &fork.point, INT64_MAX));
    turn_backup_off();
    CHECK(!sweep_times(MANY) && !exists(fork.point.id));
    CHECK(exists(oldest) && exists(old.point.id) && exists(old.runs[2].index.id));
}

/* A new cluster without a backup writes no point that would begin its lineage. In time its metadata passes that of the old cluster. */
BUCKET_TEST(bucket_sweep, remembers_a_fork_without_a_point)
{
    struct sample old = sample_objects();

    settings.retention_ms = QUARTER_MS;
    turn_backup_off();
    CHECK_OK(point_write(&w.call, &old.point, INT64_MAX));
    w.image->opening.ms++;
    release();
    w.image->opening = (struct epoch_opening){++w.image->epoch, ++w.image->offset, 77};
    CHECK(!sweep_times(MANY) && !is_held());
    CHECK(exists(old.point.id) && exists(old.runs[2].index.id));
}

/* An archived pack can't be restored, although it is listed. The writer learns which chain has lost it, until no point needs it. */
BUCKET_TEST(bucket_sweep, takes_an_archived_pack_for_lost)
{
    const struct sample s = sample_objects();
    struct sample fresh = sample_objects();
    struct backup_damage damage;

    CHECK_OK(point_write(&w.call, &s.point, INT64_MAX));
    s3_server_archive(w.server, key_of(&s.runs[2].index.id), true);
    CHECK(sweep_times(1) == E_NOENT &&
          !damage_read(&w.call, FOUND_BY_AUDIT, stamp().cluster, &w.arena, &damage));
    CHECK(damage.point == 1 && damage_has_chain(&damage, 9));
    write_point_after(&fresh.point, s.point.id, 1);
    CHECK(!run_round(&watch) && !damage_read(&w.call, FOUND_BY_AUDIT, stamp().cluster, &w.arena, &damage) &&
          !damage.why.len);
}

/* Points are partial while a tiered object is noted as lost. So the note ends when the object is back, also during a hold. */
BUCKET_TEST(bucket_sweep, ends_damage_during_a_hold)
{
    const struct sample s = sample_objects();
    struct backup_damage damage;

    create_topic();
    set_tier(&s.catalog_ref, 4);
    s3_server_archive(w.server, key_of(&s.runs[0].index.id), true);
    CHECK_EQ(sweep_times(1), E_NOENT);
    CHECK_OK(sweep_hold(&w.call, "by hand"));
    s3_server_archive(w.server, key_of(&s.runs[0].index.id), false);
    CHECK(!sweep_times(MANY) && !damage_read(&w.call, FOUND_BY_AUDIT, stamp().cluster, &w.arena, &damage));
    CHECK_EQ(damage.tiers.n, 0);
    CHECK(is_held() && exists(s.runs[2].index.id));
}

static uint32_t report_point_7(const struct sweep *s)
{
    return 7;
}

/* The point that the brokers report may itself be lost. */
BUCKET_TEST(bucket_sweep, misses_the_reported_point)
{
    CHECK(!sweep_times(1) && !bucket_wait(&w.call, QUARTER_MS));
    struct sweep s = new_round(&watch);
    s.find_reported_point = report_point_7;
    CHECK(!sweep_survey(&s, w.image) && sweep_conclude(&s, w.image) == E_NOENT && s.damage.point == 7);
    sweep_drop(&s);
}

static uint32_t report_point_1(const struct sweep *s)
{
    return 1;
}

/* The writer continues a point that has lost its receipt. So it must learn which of that point's records are lost too. */
BUCKET_TEST(bucket_sweep, audits_the_reported_point_without_its_receipt)
{
    const struct sample lost = sample_objects();
    const struct object_id receipt = point_receipt(&lost.point.id);

    CHECK_OK(point_write(&w.call, &lost.point, INT64_MAX));
    CHECK(!sweep_times(1) && !bucket_wait(&w.call, QUARTER_MS));
    s3_server_remove(w.server, key_of(&receipt));
    s3_server_remove(w.server, key_of(&lost.runs[2].index.id));
    struct sweep s = new_round(&watch);
    s.find_reported_point = report_point_1;
    CHECK(!sweep_survey(&s, w.image) && damage_has_chain(&s.damage, 9));
    sweep_drop(&s);
}

/* A clock that jumps ahead by a year costs an eighth of the points, and one that jumps back none. */
TEST(bucket_sweep, expires_little_after_a_jump)
{
    struct object_id v[100];
    const struct point_ids points = {.v = v, .n = 100};

    for (int i = 0; i < 100; i++)
        v[i].stamp.ms = YEAR_MS + i * MINUTE_MS;
    CHECK_EQ(count_expired_points(&points, &settings, 0), 40);
    v[99].stamp.ms = 2 * YEAR_MS;
    CHECK_EQ(count_expired_points(&points, &settings, 0), 46);
    v[99].stamp.ms = 0;
    CHECK_EQ(count_expired_points(&points, &settings, 0), 39);
}

/* A draft keeps its objects for any time, until a point follows it. */
BUCKET_TEST(bucket_sweep, keeps_the_newest_draft)
{
    struct sample draft = sample_objects();

    draft.point.id.kind = OBJECT_DRAFT;
    CHECK_OK(point_write(&w.call, &draft.point, INT64_MAX));
    CHECK(!sweep_times(MANY) && exists(draft.point.id) && exists(draft.runs[2].index.id));
    struct sample next = sample_objects();
    write_point_after(&next.point, draft.point.id, 1);
    CHECK(!sweep_times(1) && !exists(draft.point.id) && exists(draft.runs[2].index.id));
    CHECK(!sweep_times(6) && !exists(draft.runs[2].index.id));
}

/* A point that arrives after its objects have gone is no point. It doesn't stop the sweeper, and expires no other. */
BUCKET_TEST(bucket_sweep, ignores_a_late_point)
{
    struct sample old = sample_objects(), late = sample_objects();
    struct point_ids listed;

    CHECK_OK(point_write(&w.call, &old.point, INT64_MAX));
    CHECK(!sweep_times(MANY) && !exists(late.runs[2].index.id));
    late.point.id = point_id_after(w.io, old.point.id.stamp, &old.point.id);
    late.point.id.stamp.ms += YEAR_MS;
    s3_server_faults(w.server)->latency.min = s3_server_faults(w.server)->latency.max = 20 * NS_PER_MS;
    CHECK_EQ(point_write(&w.call, &late.point, io_clock(w.io) + 10 * NS_PER_MS), E_TIMEOUT);
    CHECK(exists(late.point.id) && !sweep_times(MANY));
    CHECK_OK(points_list(&w.call, &w.arena, &listed));
    CHECK(listed.n == 1 && object_id_eq(&listed.v[0], &old.point.id));
}

static void lose_receipt(const struct object_id *point)
{
    const struct object_id receipt = point_receipt(point);

    s3_server_remove(w.server, key_of(&receipt));
}

/* No command can give up a point without a receipt. So it must not stop the sweeper, even if it is damaged. */
BUCKET_TEST(bucket_sweep, goes_on_without_a_receipt)
{
    struct sample old = sample_objects(), next = sample_objects();
    struct object_id garbage = write_garbage();

    CHECK_OK(point_write(&w.call, &old.point, INT64_MAX));
    CHECK_OK(sweep_times(1));
    lose_receipt(&old.point.id);
    write_point_after(&next.point, old.point.id, 1);
    CHECK(!sweep_times(MANY) && !exists(garbage) && exists(old.runs[2].index.id));
    garbage = write_garbage();
    stored(&old.point.id).p[20] ^= 1;
    CHECK(!sweep_times(MANY) && !exists(garbage) && exists(next.runs[2].index.id));
}

/* Nothing goes while a topic is being restored, and the stamps of the other cluster cause no hold. */
BUCKET_TEST(bucket_sweep, waits_for_a_restore)
{
    struct ConfigRecord setting = {.resource_type = CONFIG_TOPIC,
                                   .resource_name = SLICE("t"),
                                   .name = SLICE("restore.point"),
                                   .value = SLICE("1")};
    struct object_ref copy;

    CHECK_OK(object_write(&w.call, OBJECT_PACK,
                          object_stamp_now(w.io, "two", &(struct image){.offset = 9999, .epoch = 2}),
                          SLICE("x"), &copy));
    create_topic();
    REPLAY(.type = RECORD_CONFIG, .config = setting);
    CHECK(!sweep_times(MANY) && exists(copy.id));
    setting.value = SLICE_NULL;
    REPLAY(.type = RECORD_CONFIG, .config = setting);
    CHECK(!sweep_times(7) && !exists(copy.id));
}

/* A sweeper that was paused before its removals heeds a hold from meanwhile. */
BUCKET_TEST(bucket_sweep, heeds_a_hold_after_a_pause)
{
    const struct object_id garbage = write_garbage();

    CHECK(!sweep_times(6) && !bucket_wait(&w.call, QUARTER_MS));
    struct sweep paused = new_round(&watch);
    CHECK(!sweep_survey(&paused, w.image) && paused.doomed.n == 1);
    CHECK_OK(sweep_hold(&w.call, "of a test"));
    CHECK(!sweep_conclude(&paused, w.image) && exists(garbage));
    sweep_drop(&paused);
}

static void move_image(struct epoch_opening opening, int64_t offset)
{
    w.image->opening = opening;
    w.image->epoch = opening.epoch;
    w.image->offset = offset;
}

/* What follows epoch 3, which had the offsets 50 to 100. */
static const struct sequel {
    struct epoch_opening opening;
    int64_t offset;
    bool holds;
} SEQUELS[] = {
    {{4, 101, 77}, 500, false},   /* an election */
    {{3, 0, 0}, 500, false},      /* a broker that has started from a snapshot */
    {{1003, 101, 77}, 500, true}, /* a recovery that has lost nothing */
    {{4, 100, 77}, 500, true},    /* an old disk, which has since passed the lost offsets */
    {{3, 50, 77}, 500, true},     /* one from before that epoch */
    {{2, 10, 77}, 20, true},      /* a much older one */
    {{3, 50, 1234}, 90, true},    /* a machine that was set back with its memory */
};
static const struct sequel *sequel;

static void play_sequel(void)
{
    const struct object_id object = write_garbage();

    move_image(sequel->opening, sequel->offset);
    CHECK(!run_round(&watch) && is_held() == sequel->holds);
    w.image->offset += 1000;
    CHECK(!sweep_times(MANY) && exists(object) == sequel->holds);
    release();
    CHECK(!sweep_times(7) && !exists(object));
    move_image((struct epoch_opening){w.image->epoch + 1, w.image->offset, 88}, 9999);
    CHECK(!run_round(&watch) && is_held());
}

/* Metadata that has gone back sets a hold at once, which lasts until its release. The next time sets one again. */
TEST_EACH(bucket_sweep, holds_after_a_rollback, SEQUELS)
{
    sequel = row;
    with_bucket(play_sequel);
}

/* Old metadata whose catalog is gone gets the newest one, unless a pack of that is missing. */
BUCKET_TEST(bucket_sweep, finds_forgotten_records)
{
    struct sample s = sample_objects();
    struct forgotten_tiers found;
    struct object_ref newer;

    create_topic();
    set_tier(&s.catalog_ref, 4);
    CHECK(!forgotten_tiers_find(&w.call, w.image, &w.arena, &found) && found.n == 0);
    *vector_add(&w.arena, &s.catalog.tail) = s.runs[2];
    s.catalog.end = 6;
    CHECK_OK(tier_catalog_write(&w.call, stamp(), &w.arena, &s.catalog, &newer));
    for (int i = 0; i < 2; i++, s3_server_remove(w.server, key_of(&s.catalog_ref.id))) {
        CHECK(!forgotten_tiers_find(&w.call, w.image, &w.arena, &found) && found.n == 1);
        CHECK(found.v[0].end == 6 && found.v[0].catalog.checksum == newer.checksum);
    }
    CHECK_OK(forgotten_tier_check(&w.call, &found.v[0]));
    s3_server_remove(w.server, key_of(&s.runs[2].index.id));
    CHECK_EQ(forgotten_tier_check(&w.call, &found.v[0]), E_NOENT);
}

/* Writes a catalog of one run, which has a batch for each offset. */
static struct tier_catalog write_catalog(int64_t start, int64_t end, const char *value)
{
    struct tier_catalog x = {.topic = TOPIC_ID, .start = start, .end = end};
    struct pack_writer *pack = pack_writer_new(w.call.heap);
    struct bytes batches = {.heap = w.call.heap};
    struct batch_spec spec;

    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.value = SLICE(value)};
    spec.n = 1;
    for (spec.base_offset = start; spec.base_offset < end; spec.base_offset++)
        batch_build(NULL, &spec, &batches);
    pack_begin_run(pack, x.topic, 0, 0, start);
    pack_add_batches(pack, bytes_slice(&batches));
    pack_end_run(pack, end);
    CHECK_OK(pack_upload(&w.call, pack, stamp(), &w.arena, &x.tail));
    CHECK_OK(tier_catalog_write(&w.call, stamp(), &w.arena, &x, &(struct object_ref){0}));
    pack_writer_drop(pack);
    bytes_drop(&batches);
    return x;
}

static struct forgotten_tier find_for_start(int64_t start, bool is_first)
{
    struct forgotten_tiers found;

    REPLAY(.type = RECORD_TIER, .tier = {.topic_id = TOPIC_ID,
                                         .start = start,
                                         .end = start,
                                         .catalog = SLICE(""),
                                         .is_first_start = is_first});
    CHECK(!forgotten_tiers_find(&w.call, w.image, &w.arena, &found) && found.n == 1);
    return found.v[0];
}

/* Two tiers of a partition are joined inside a run, also at a second attempt. */
BUCKET_TEST(bucket_sweep, joins_two_tiers)
{
    create_topic();
    const int64_t batch_bytes = write_catalog(0, 5, "v").tail.v->bytes / 5;
    (void)write_catalog(3, 9, "v");
    for (int attempt = 0; attempt < 2; attempt++) {
        struct forgotten_tier f = find_for_start(3, true);

        CHECK(!forgotten_tier_join(&w.call, &f) && !forgotten_tier_check(&w.call, &f));
        CHECK(f.start == 0 && f.end == 9 && f.bytes == 9 * batch_bytes);
    }
}

/* Records don't count as forgotten if the metadata or a later catalog shows that they were deleted. */
BUCKET_TEST(bucket_sweep, deleted_records_stay_deleted)
{
    struct tier_catalog x = write_catalog(0, 5, "v");

    create_topic();
    CHECK_EQ(find_for_start(3, false).start, 3);
    x.start = 3;
    CHECK_OK(tier_catalog_write(&w.call, stamp(), &w.arena, &x, &(struct object_ref){0}));
    CHECK_EQ(find_for_start(3, true).start, 3);
}

/* An older catalog that ends before the tier's start isn't joined to the tier, because the offsets between them would be a hole. */
BUCKET_TEST(bucket_sweep, joins_no_tiers_with_a_hole_between)
{
    create_topic();
    (void)write_catalog(0, 2, "v");
    (void)write_catalog(3, 9, "v");
    CHECK_EQ(find_for_start(3, true).start, 3);
}

/* A shorter catalog in other packs is listed only if its records differ. */
BUCKET_TEST(bucket_sweep, finds_a_fork)
{
    struct tier_catalog x = write_catalog(0, 9, "v");
    struct forgotten_tiers found;
    struct object_ref ref;

    create_topic();
    CHECK_OK(tier_catalog_write(&w.call, stamp(), &w.arena, &x, &ref));
    set_tier(&ref, 9);
    (void)write_catalog(0, 7, "v");
    CHECK(!forgotten_tiers_find(&w.call, w.image, &w.arena, &found) && found.n == 0);
    (void)write_catalog(0, 5, "w");
    CHECK(!forgotten_tiers_find(&w.call, w.image, &w.arena, &found) && found.n == 1);
    CHECK(found.v->has_forked && found.v->end == 5);
}
