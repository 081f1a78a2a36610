#include "base/crypto/authorities.h"
#include "broker/monitor/status.h"
#include "cluster/diagnosis.h"
#include "metadata/broker_health.h"
#include "metadata/election/election.h"
#include "proto/lag_codes.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/NodeStatus.h"
#include "tests/check.h"

/* Three brokers and one partition, which has a replica on each of them and min.insync.replicas=2. */
struct world {
    struct heap *heap;
    struct arena arena;
    struct view view;
    struct view_broker brokers[3];
    struct view_dir dirs[3];
    struct view_partition partition;
    struct view_replica replicas[3];
    struct view_voter voters[3];
};

static struct world *world_new(void)
{
    struct heap *heap = heap_new(true);
    struct world *w = heap_alloc(heap, sizeof(*w));

    w->heap = heap;
    arena_init(&w->arena, heap, SIZE_MAX);
    for (int i = 0; i < 3; i++) {
        w->dirs[i] = (struct view_dir){.path = SLICE("/d"), .total = 100, .usable = 50};
        w->brokers[i] =
            (struct view_broker){.id = i + 1, .host = SLICE("h"), .dirs = &w->dirs[i], .n_dirs = 1};
        w->replicas[i] = (struct view_replica){.broker = i + 1, .in_sync = true};
        w->voters[i].id = i + 1;
        w->voters[i].caught_up_ms = 100000;
    }
    w->partition =
        (struct view_partition){.topic = SLICE("t"), .leader = 1, .v = w->replicas, .n = 3, .min_isr = 2};
    w->view =
        (struct view){.brokers = w->brokers, .n_brokers = 3, .partitions = &w->partition, .n_partitions = 1};
    w->view.controller = 1;
    w->view.voters = w->voters;
    w->view.n_voters = 3;
    return w;
}

static void healthy(struct world *w)
{
}
static void no_leader(struct world *w)
{
    w->partition.leader = -1;
}
static void under_min_isr(struct world *w)
{
    w->replicas[0].in_sync = w->replicas[1].in_sync = false;
}
static void lone_replica(struct world *w)
{
    w->partition.n = 1;
}
static void replica_out_of_sync(struct world *w)
{
    w->replicas[2].in_sync = false;
}
static void replica_being_added(struct world *w)
{
    w->replicas[2].in_sync = false;
    w->replicas[2].adding = true;
    w->view.moving = 1;
}
static void disk_failed(struct world *w)
{
    w->dirs[1].error = 56;
}
static void disk_full(struct world *w)
{
    w->dirs[1].usable = 10;
}
static void disk_very_full(struct world *w)
{
    w->dirs[1].usable = 1;
}
static void no_controller(struct world *w)
{
    w->view.controller = -1;
}
static void controller_unknown(struct world *w)
{
    w->view.controller = -1;
    w->view.is_controller_unknown = true;
}
/* Broker 1 leads the topic, and knows its user. The disk of broker 2, a follower, is the first to fill. */
static void flood(struct world *w, int64_t seconds_left, bool is_refused)
{
    struct NodeStatusResponse_Flood *v = arena_array(&w->arena, *v, 2);

    v[0] = (struct NodeStatusResponse_Flood){
        .dir = SLICE("/d"), .topic = SLICE("t"), .user = SLICE("bob"), .seconds_left = 99999};
    v[1] = (struct NodeStatusResponse_Flood){.dir = SLICE("/d"),
                                             .topic = SLICE("t"),
                                             .bytes_per_second = 12000000,
                                             .seconds_left = seconds_left,
                                             .is_refused = is_refused};
    for (int i = 0; i < 2; i++) {
        w->brokers[i].floods = &v[i];
        w->brokers[i].n_floods = 1;
    }
}
static void topic_grows_slowly(struct world *w)
{
    flood(w, 7 * 3600, false);
}
static void topic_fills_disk(struct world *w)
{
    flood(w, 5 * 3600 + 60, false);
}
static void topic_refused(struct world *w)
{
    flood(w, 100000, true);
}
static void voter_down(struct world *w)
{
    w->voters[2].caught_up_ms = 1;
}
static void broker_unreachable(struct world *w)
{
    w->brokers[2].silent = true;
}

static void throttle_left(struct world *w)
{
    w->brokers[1].throttles = "leader.replication.throttled.rate";
}
static void throttled_move(struct world *w)
{
    throttle_left(w);
    w->replicas[0].next = SLICE("/e");
}
static void throttled_move_delays_a_replica(struct world *w)
{
    throttle_left(w);
    replica_out_of_sync(w);
    w->view.moving = 1;
}
static void short_of_memory(struct world *w)
{
    w->brokers[1].limits_reached = LIMIT_REQUEST_MEMORY;
}
static void loop_overloaded(struct world *w)
{
    w->brokers[1].limits_reached = LIMIT_SERVING_LOOP;
}
static void directory_full(struct world *w)
{
    w->dirs[1].usable = 0;
    w->brokers[1].full_dirs = (struct view_names){&w->dirs[1].path, 1};
}
static void directory_hangs(struct world *w)
{
    w->brokers[1].silent = true;
    w->brokers[1].hanging_dirs = (struct view_names){&w->dirs[1].path, 1};
}
static void leader_unreachable(struct world *w)
{
    w->brokers[1].unreachable_leaders = (struct ids){&w->brokers[0].id, 1};
}
static void moves_paused(struct world *w)
{
    leader_unreachable(w);
    w->brokers[1].cut_wait = CUT_WAIT_MOST_ACCUSED;
}
static void moves_delayed(struct world *w)
{
    leader_unreachable(w);
    w->brokers[1].cut_wait = CUT_WAIT_BUDGET;
}
static void replica_in_repair(struct world *w)
{
    w->replicas[2].in_repair = true;
}
static void records_lost(struct world *w)
{
    *vector_add(&w->arena, &w->view.lost) = (struct view_loss){w->partition.topic, 0, 1470, 1499};
}
static void unconfirmed_set_aside(struct world *w)
{
    w->brokers[1].unconfirmed_set_aside = true;
}
static void records_set_aside(struct world *w)
{
    static struct slice partition;

    partition = SLICE("t-0");
    w->brokers[1].committed_set_aside = (struct view_names){&partition, 1};
}

#define REPORT_BUCKET(w, broker, ...)                                                                        \
    view_add_status(&(w)->arena, &(w)->view, &(w)->brokers[broker],                                          \
                    &(struct NodeStatusResponse){.bucket = {__VA_ARGS__}})
static void bucket_fails(struct world *w)
{
    REPORT_BUCKET(w, 1, .failure = SLICE("why"), .read_problem = SLICE("an effect"),
                  .seconds_until_full = 86400);
}
static void bucket_fails_and_a_follower_fills(struct world *w)
{
    bucket_fails(w);
    REPORT_BUCKET(w, 2, .seconds_until_full = 3600);
}
static void object_missing(struct world *w)
{
    REPORT_BUCKET(w, 1, .read_problem = SLICE("why"));
}
static void point_recent(struct world *w)
{
    REPORT_BUCKET(w, 0, .point_interval_ms = 60000, .point_age_ms = 240000);
}
static void point_broken(struct world *w)
{
    REPORT_BUCKET(w, 0, .point_interval_ms = 60000, .is_point_broken = true);
}
static void owner_has_backup_off(struct world *w)
{
    REPORT_BUCKET(w, 0, .point_interval_ms = 0);
    REPORT_BUCKET(w, 1, .point_interval_ms = 60000, .point_age_ms = 360000);
}
static void bucket_url_missing(struct world *w)
{
    REPORT_BUCKET(w, 1, .point_interval_ms = 60000);
    w->brokers[0].lacks_bucket = true;
}
static void point_old(struct world *w)
{
    REPORT_BUCKET(w, 0, .point_interval_ms = 60000, .point_age_ms = 360000, .point_problem = SLICE("why"));
}

static void metadata_damaged(struct world *w)
{
    w->brokers[1].metadata_damaged = true;
}
static void group_lags(struct world *w)
{
    *vector_add(&w->arena, &w->view.lagging) = (struct view_lagging_group){SLICE("billing"), 20000, false};
}
static void group_stuck_on_two_brokers(struct world *w)
{
    for (int i = 0; i < 2; i++)
        *vector_add(&w->arena, &w->view.late_groups) =
            (struct NodeStatusResponse_LateGroup){.group = SLICE("billing"), .is_stuck = true};
}
static void group_lost_records(struct world *w)
{
    *vector_add(&w->arena, &w->view.troubled) =
        (struct view_troubled_group){.id = SLICE("billing"), .retention_used = RETENTION_EXCEEDED};
}
static void hostile_group_lags(struct world *w)
{
    *vector_add(&w->arena, &w->view.lagging) = (struct view_lagging_group){SLICE("x; rm -r ~"), 20000, false};
}
static void purges_wait(struct world *w)
{
    for (int i = 0; i < 2; i++)
        view_add_status(&w->arena, &w->view, &w->brokers[i],
                        &(struct NodeStatusResponse){.purges_awaiting_backup = i,
                                                     .purges_awaiting_followers = 2,
                                                     .awaited_follower = 3});
}

static void report_share_group(struct world *w, int broker, struct NodeStatusResponse_ShareGroup group)
{
    group.group = SLICE("workers");
    view_add_status(&w->arena, &w->view, &w->brokers[broker],
                    &(struct NodeStatusResponse){.share_groups = {.v = &group, .n = 1}});
}
static void share_group_rejects(struct world *w)
{
    report_share_group(w, 1, (struct NodeStatusResponse_ShareGroup){.lag = -1, .rejected = 5});
}
static void share_group_lags(struct world *w)
{
    report_share_group(w, 0, (struct NodeStatusResponse_ShareGroup){.lag = 20000, .falls_behind = true});
    share_group_rejects(w);
}
static void query_fails(struct world *w)
{
    *vector_add(&w->arena, &w->view.stopped_queries) = (struct view_stopped_query){SLICE("CTAS_A_1"), "why"};
}

static void query_waits(struct world *w)
{
    vector_add(&w->arena, &w->view.stopped_queries)->id = SLICE("CTAS_A_1");
}

static void dead_letters_stuck(struct world *w)
{
    share_group_lags(w);
    for (int i = 1; i < 3; i++)
        report_share_group(w, i,
                           (struct NodeStatusResponse_ShareGroup){
                               .lag = -1, .stuck_records = i, .stuck_reason = SLICE("why")});
}
static void voter_missing(struct world *w)
{
    w->view.n_voters = 2;
    view_add_status(&w->arena, &w->view, &w->brokers[0], &(struct NodeStatusResponse){.expected_voters = 3});
}
static void report_version(struct world *w, int broker, const char *version)
{
    view_add_status(&w->arena, &w->view, &w->brokers[broker],
                    &(struct NodeStatusResponse){.software_version = SLICE(version)});
}
static void one_version_unknown(struct world *w)
{
    report_version(w, 0, "0.4.0");
    report_version(w, 2, "0.4.0");
}
static void half_upgraded(struct world *w)
{
    one_version_unknown(w);
    report_version(w, 1, "0.3.0");
}
static void drained_broker_down(struct world *w)
{
    w->brokers[2].fenced = true;
    w->partition.n = 2;
    w->view.n_voters = 1;
}
static void broker_of_hidden_topics_down(struct world *w)
{
    drained_broker_down(w);
    w->view.unlisted_replicas = 1;
}
#define REPORT(w, broker, ...)                                                                               \
    view_add_status(&(w)->arena, &(w)->view, &(w)->brokers[broker], &(struct NodeStatusResponse){__VA_ARGS__})
static void certificate_lasts(struct world *w)
{
    REPORT(w, 1, .certificate_listener = SLICE("A"), .certificate_seconds_left = 14 * 86400);
}
static void certificate_expires(struct world *w)
{
    REPORT(w, 1, .certificate_listener = SLICE("A"), .certificate_seconds_left = 2 * 86400);
}
static void certificate_ends(struct world *w)
{
    REPORT(w, 1, .certificate_listener = SLICE("A"), .certificate_seconds_left = 52);
}
static void certificate_has_ended(struct world *w)
{
    REPORT(w, 1, .certificate_listener = SLICE("A"), .certificate_seconds_left = -5);
}
/* Broker 1 reports `first`, and the other brokers report `others`. */
static void report_authority_steps(struct world *w, enum authority_step first, enum authority_step others)
{
    for (int i = 0; i < w->view.n_brokers; i++)
        REPORT(w, i, .software_version = SLICE("1"), .authority_step = (int8_t)(i == 0 ? first : others));
}
static void authority_is_being_added(struct world *w)
{
    report_authority_steps(w, AUTHORITY_ALONE, AUTHORITY_ADDED);
}
static void authority_was_added(struct world *w)
{
    report_authority_steps(w, AUTHORITY_ADDED, AUTHORITY_ADDED);
}
static void authority_is_being_switched(struct world *w)
{
    report_authority_steps(w, AUTHORITY_ADDED, AUTHORITY_SWITCHED);
}
static void authority_was_switched(struct world *w)
{
    report_authority_steps(w, AUTHORITY_SWITCHED, AUTHORITY_SWITCHED);
}
static void authority_is_being_ended(struct world *w)
{
    report_authority_steps(w, AUTHORITY_SWITCHED, AUTHORITY_ALONE);
}
static void transaction_hangs(struct world *w)
{
    REPORT(w, 1, .transaction_age_ms = 16 * 60000);
}
static void compaction_is_behind(struct world *w)
{
    REPORT(w, 1, .compaction_delay_ms = 7 * 3600000);
}
static void report_given_up(struct world *w, int minutes_ago)
{
    struct NodeStatusResponse_GivenUp row = {
        .partition = SLICE("t-0"), .reason = SLICE("why"), .age_ms = minutes_ago * 60000};

    for (int i = 0; i < 2; i++)
        REPORT(w, i, .given_up = {&row, 1});
}
static void records_given_up(struct world *w)
{
    report_given_up(w, 59);
}
static void records_given_up_earlier(struct world *w)
{
    report_given_up(w, 60);
}
static void records_given_up_yesterday(struct world *w)
{
    report_given_up(w, 24 * 60);
}
static void forbidden(struct world *w)
{
    w->view.forbidden = true;
    w->view.controller = -1;
}

static const struct {
    void (*what)(struct world *w);
    enum verdict level;
    const char *first, *next;
} CASES[] = {
    {healthy, VERDICT_OK, NULL, NULL},
    {certificate_lasts, VERDICT_OK, NULL, NULL},
    {certificate_expires, VERDICT_WARNING, "a certificate of node 2 (listener A) has ", "renew it"},
    {certificate_ends, VERDICT_CRITICAL, "a certificate of node 2 (listener A) has 52 s left",
     "renew it now"},
    {certificate_has_ended, VERDICT_CRITICAL, "has no time left", "renew it now"},
    {authority_is_being_added, VERDICT_OK, "in step 1 of 3 (add), which node 1 still lacks", "again"},
    {authority_was_added, VERDICT_OK, "after step 1 of 3", "give every client"},
    {authority_is_being_switched, VERDICT_OK, "in step 2 of 3 (switch), which node 1 still lacks", "again"},
    {authority_was_switched, VERDICT_OK, "after step 2 of 3", "step 3"},
    {authority_is_being_ended, VERDICT_OK, "in step 3 of 3 (finish), which node 1 still lacks", "again"},
    {transaction_hangs, VERDICT_WARNING, "a transaction has been open for 16 min on broker 2",
     "find-hanging"},
    {compaction_is_behind, VERDICT_WARNING, "a compaction on broker 2 has been due for 7 h",
     "log.cleaner.threads"},
    {records_given_up, VERDICT_WARNING, "acknowledged records of t-0 may be lost: 59 min ago, why",
     "`weir events --kind loss -b h:1`"},
    {records_given_up_earlier, VERDICT_OK, "within the last day, acknowledged records of t-0",
     "`weir events"},
    {records_given_up_yesterday, VERDICT_OK, NULL, NULL},
    {no_leader, VERDICT_CRITICAL, "1 partition has no leader: nobody can write or read it (topic t)",
     "look into the logs"},
    {under_min_isr, VERDICT_CRITICAL,
     "refuses writes with acks=all: fewer replicas than min.insync.replicas are in sync (topic t)",
     "look into the logs"},
    {lone_replica, VERDICT_OK, NULL, NULL},
    {replica_out_of_sync, VERDICT_WARNING, "1 partition has a replica that isn't in sync (topic t)", "wait"},
    {replica_being_added, VERDICT_OK, "1 partition is being moved",
     "`weir reassign-partitions --list -b h:1`"},
    {disk_failed, VERDICT_CRITICAL, "1 directory is offline: /d of broker 2", "replace the disk"},
    {disk_full, VERDICT_WARNING, "/d of broker 2 (90 %)", "retention"},
    {disk_very_full, VERDICT_CRITICAL, "/d of broker 2 (99 %)", "retention"},
    {no_controller, VERDICT_CRITICAL, "no controller is active", "controller.quorum.voters"},
    {controller_unknown, VERDICT_CRITICAL, "it is unknown whether one is active", "try again"},
    {topic_grows_slowly, VERDICT_OK, NULL, NULL},
    {topic_fills_disk, VERDICT_WARNING, "t (user bob, 12 MB/s on /d of broker 2, full in 5 h 1 min)",
     "retention"},
    {topic_refused, VERDICT_CRITICAL, "other topics go on: t (user bob, 12 MB/s on /d of broker 2)",
     "retention"},
    {voter_down, VERDICT_WARNING, "controller 3 is behind or down", "start controller 3"},
    {broker_unreachable, VERDICT_WARNING, "broker 3 (h:0) can't be reached from here",
     "advertised.listeners"},
    {throttle_left, VERDICT_WARNING, "is still set on broker 2",
     "--broker 2 --delete-config leader.replication.throttled.rate"},
    {throttled_move, VERDICT_OK, NULL, NULL},
    {throttled_move_delays_a_replica, VERDICT_WARNING, "a replica that isn't in sync",
     "the throttle of a move is set on broker 2"},
    {short_of_memory, VERDICT_WARNING, "had to wait for memory on broker 2", "queued.max.request.bytes"},
    {loop_overloaded, VERDICT_WARNING, "out of processor time on broker 2", "num.serving.threads"},
    {directory_full, VERDICT_CRITICAL, "1 log directory is full: /d of broker 2", "add space"},
    {directory_hangs, VERDICT_CRITICAL, "1 log directory hangs: /d of broker 2", "kernel's log"},
    {leader_unreachable, VERDICT_WARNING, "can't fetch records: broker 2 from broker 1", "network"},
    {moves_paused, VERDICT_WARNING, "moves no partitions for the reports of broker 2", "overloaded"},
    {moves_delayed, VERDICT_WARNING, "waits before it acts on the reports of broker 2", "ends by itself"},
    {replica_in_repair, VERDICT_WARNING, "is being repaired or waits for another replica (t-0 on broker 3)",
     "ends by itself"},
    {records_lost, VERDICT_CRITICAL, "offsets 1470-1499 of t-0",
     "`weir scrub --topic t --partition 0 --skip 1470-1499 -b h:1`"},
    {metadata_damaged, VERDICT_CRITICAL, "broker 2 found damage in its metadata log", "metadata.log.dir"},
    {purges_wait, VERDICT_OK,
     "compaction keeps expired tombstones or transaction markers in 5 partitions, and waits for broker 3 and "
     "the backup to copy them",
     "log.cleaner.purge.max.wait.ms"},
    {records_set_aside, VERDICT_CRITICAL,
     "broker 2 has set aside possibly acknowledged records that their partitions no longer have (t-0 on "
     "broker 2)",
     "weir-set-aside.committed.*"},
    {unconfirmed_set_aside, VERDICT_OK, "or when a copy replaces a log that has lost its manifest",
     "weir-set-aside.unconfirmed.*"},
    {bucket_fails, VERDICT_WARNING, "broker 2 can't use the bucket: why", "bucket.* settings"},
    {bucket_fails_and_a_follower_fills, VERDICT_CRITICAL, "broker 2 can't use the bucket",
     "bucket.* settings"},
    {object_missing, VERDICT_CRITICAL, "broker 2 can't read tiered records: why", "objects back"},
    {point_recent, VERDICT_OK, NULL, NULL},
    {point_old, VERDICT_WARNING, "no complete restore point for 6 min", "would lose"},
    {point_broken, VERDICT_WARNING, "has lost objects", "lifecycle rule"},
    {owner_has_backup_off, VERDICT_WARNING, "but has backup.interval.ms=0", "would lose"},
    {bucket_url_missing, VERDICT_WARNING, "no bucket.url", "the same bucket.* settings"},
    {group_lags, VERDICT_WARNING, "consumer group billing falls further behind",
     "`weir consumer-groups --describe --group billing -b h:1`"},
    {group_stuck_on_two_brokers, VERDICT_WARNING, "consumer group billing is stuck",
     "`weir consumer-groups --describe --group billing -b h:1`"},
    {group_lost_records, VERDICT_WARNING, "records were deleted before consumer group billing committed them",
     "`weir consumer-groups --describe --group billing -b h:1`"},
    {share_group_rejects, VERDICT_OK, NULL, NULL},
    {share_group_lags, VERDICT_WARNING, "share group workers falls further behind, and has 20000 records",
     "`weir share-groups --describe --group workers -b h:1`"},
    {dead_letters_stuck, VERDICT_WARNING, "share group workers can't write its dead letters: why (3 waiting)",
     "errors.deadletterqueue.topic.name"},
    {query_fails, VERDICT_WARNING, "SQL query CTAS_A_1 can't go on: why", "`weir status --json -b h:1`"},
    {query_waits, VERDICT_WARNING, "no process runs the SQL query CTAS_A_1", "`weir sql server -b h:1`"},
    {hostile_group_lags, VERDICT_WARNING, "group x; rm -r ~ falls",
     "`weir consumer-groups --describe --all-groups -b h:1`"},
    {voter_missing, VERDICT_WARNING, "only 2 of 3 voters (controller 1 and controller 2)", "add-controller"},
    {voter_missing, VERDICT_WARNING, "only 2 of 3 voters", "if you have begun weir cluster replace"},
    {one_version_unknown, VERDICT_OK, NULL, NULL},
    {half_upgraded, VERDICT_WARNING, "runs weir 0.4.0 (nodes 1 and 3) and 0.3.0 (node 2)", "same version"},
    {drained_broker_down, VERDICT_WARNING, "broker 3 (h:0) is down",
     "`weir cluster unregister --id 3 -b h:1`"},
    {broker_of_hidden_topics_down, VERDICT_WARNING, "broker 3 (h:0) is down", "`weir drain 3 -b h:1`"},
    {forbidden, VERDICT_UNKNOWN, "may not describe the cluster", "Describe"},
};

/* `weir status` reports each problem of a cluster with its severity, a description and advice for the operator. */
TEST_EACH(diagnosis, reports_each_problem_with_advice, CASES)
{
    struct world *w = world_new();

    row->what(w);
    struct diagnosis d = diagnose(&w->arena, &w->view, " -b h:1");
    CHECK_EQ(diagnosis_worst(&d), row->level);
    CHECK_EQ(d.n > 0, row->first != NULL);
    CHECK(!row->first || strstr(d.v[0].what, row->first));
    CHECK(!row->first || strstr(d.v[0].next, row->next));
    heap_drop(w->heap);
}

/* A controller that hasn't responded in time may work, so no advice leads to `weir quorum recover`. */
TEST(diagnosis, a_timeout_earns_no_advice_to_recover_the_quorum)
{
    struct world *w = world_new();

    controller_unknown(w);
    w->brokers[2].fenced = true;
    struct diagnosis d = diagnose(&w->arena, &w->view, "");
    each (finding, d) {
        CHECK(!strstr(finding->next, "recover"));
        each (effect, finding->effects)
            CHECK(!strstr(effect->what, "no controller is active"));
    }
    heap_drop(w->heap);
}

/* `weir status` lists the most severe problem first. */
TEST(diagnosis, worst_problem_is_first)
{
    struct world *w = world_new();

    replica_out_of_sync(w);
    broker_unreachable(w);
    disk_failed(w);
    struct diagnosis d = diagnose(&w->arena, &w->view, "");
    CHECK_EQ(d.n, 3);
    CHECK(strstr(d.v[0].what, "offline"));
    heap_drop(w->heap);
}

static void broker_down(struct world *w)
{
    w->brokers[2].fenced = true;
    w->voters[2].caught_up_ms = 1;
    replica_out_of_sync(w);
}
static void spare_broker_down(struct world *w)
{
    w->brokers[1].fenced = true;
    w->replicas[1].in_sync = false;
    w->partition.n = 2;
}
/* Broker 2 can't be fenced any more, and stays in the ISR. */
static void two_brokers_down(struct world *w)
{
    broker_down(w);
    no_controller(w);
    w->brokers[1].silent = true;
    w->brokers[0].unreachable_leaders = (struct ids){&w->brokers[1].id, 1};
    w->partition.min_isr = 1;
}
static void eligible_replica_down(struct world *w)
{
    broker_down(w);
    under_min_isr(w);
    no_leader(w);
    w->replicas[2].eligible = true;
}
static void second_witness_down(struct world *w)
{
    struct NodeStatusResponse_LeaderlessLog log = {
        .topic = SLICE("t"), .last_epoch = 4, .end_offset = 10, .damaged = true};

    eligible_replica_down(w);
    view_add_status(&w->arena, &w->view, &w->brokers[0],
                    &(struct NodeStatusResponse){.leaderless_logs = {&log, 1}});
}
static void too_many_logs_to_list(struct world *w)
{
    struct NodeStatusResponse status = {0};

    second_witness_down(w);
    PROTO_ARRAY_NEW(&w->arena, NodeStatusResponse_LeaderlessLog, status.leaderless_logs, LOG_REPORTS_MAX);
    view_add_status(&w->arena, &w->view, &w->brokers[1], &status);
}
static void disk_takes_a_replica(struct world *w)
{
    disk_failed(w);
    w->replicas[1].in_sync = false;
}
static void error_takes_a_replica(struct world *w)
{
    struct slice *name = arena_alloc(&w->arena, sizeof(*name));

    *name = SLICE("t-0");
    w->brokers[1].offline_replicas = (struct view_names){name, 1};
    w->replicas[1].in_sync = false;
}
static void cut_refuses_writes(struct world *w)
{
    leader_unreachable(w);
    w->replicas[1].in_sync = false;
    w->partition.min_isr = 3;
}

static const struct {
    void (*what)(struct world *w);
    enum verdict level;
    const char *cause, *effects[3];
    const char *advice_end;
} CAUSES[] = {
    {broker_down,
     VERDICT_WARNING,
     "broker 3 (h:0) is down",
     {"if one more controller fails", "isn't in sync (topic t)"},
     "weir cluster replace 3 --with NAME"},
    {spare_broker_down,
     VERDICT_CRITICAL,
     "broker 2 (h:0) is down",
     {"refuses writes", "if one more controller fails"},
     "`weir drain 2` moves its replicas to other brokers"},
    {two_brokers_down,
     VERDICT_CRITICAL,
     "brokers 2 (h:0) and 3 (h:0) are down",
     {"no controller is active", "takes no writes"},
     "run weir quorum recover there"},
    {eligible_replica_down,
     VERDICT_CRITICAL,
     "broker 3 (h:0) is down",
     {"broker 3 had all its records", "if one more controller fails"},
     "loses the records that they lack"},
    {second_witness_down,
     VERDICT_CRITICAL,
     "broker 3 (h:0) is down",
     {"broker 3 had all its records", "if one more controller fails"},
     "of t-0, broker 1 has offsets 0-9 (last epoch 4, damaged) and broker 2 has not reported its log"},
    {too_many_logs_to_list,
     VERDICT_CRITICAL,
     "broker 3 (h:0) is down",
     {"broker 3 had all its records", "if one more controller fails"},
     "broker 2 has too many such logs to list them all"},
    {disk_takes_a_replica,
     VERDICT_CRITICAL,
     "1 directory is offline: /d of broker 2",
     {"isn't in sync"},
     "from other brokers"},
    {error_takes_a_replica,
     VERDICT_CRITICAL,
     "1 replica is offline because of an error in its files: t-0 on broker 2",
     {"isn't in sync"},
     "where they can"},
    {cut_refuses_writes,
     VERDICT_CRITICAL,
     "a follower can't fetch records: broker 2 from broker 1",
     {"refuses writes"},
     "where they can"},
};

/* One fault gives one finding, which is as severe as its worst effect and lists each effect once. It advises a drain or an unclean
 * election only where that can work. */
TEST_EACH(diagnosis, a_cause_comes_once_and_before_its_effects, CAUSES)
{
    struct world *w = world_new();
    int n = 0;

    row->what(w);
    struct diagnosis d = diagnose(&w->arena, &w->view, "");
    CHECK_EQ(d.n, 1);
    CHECK_EQ(d.v[0].level, row->level);
    CHECK(strcmp(d.v[0].what, row->cause) == 0);
    for (; row->effects[n]; n++)
        CHECK(n < d.v[0].effects.n && strstr(d.v[0].effects.v[n].what, row->effects[n]));
    CHECK_EQ(d.v[0].effects.n, n);
    const char *advice = strstr(d.v[0].next, row->advice_end);
    CHECK(advice && strcmp(advice, row->advice_end) == 0);
    heap_drop(w->heap);
}

/* If an election may come by itself, the advice to wait for it comes before that to force one. */
TEST(diagnosis, advises_waiting_while_an_eligible_replica_runs)
{
    struct world *w = world_new();

    eligible_replica_down(w);
    CHECK(!strstr(diagnose(&w->arena, &w->view, "").v[0].next, "wait"));
    w->replicas[0].eligible = true;
    const char *advice = strstr(diagnose(&w->arena, &w->view, "").v[0].next, "wait before you force");
    CHECK(advice && strstr(advice, "still has its manifest") && strstr(advice, "unclean"));
    heap_drop(w->heap);
}

/* If the only replica's broker runs and doesn't lead, its log directory is missing. No timeout changes that. */
TEST(diagnosis, advises_no_waiting_for_a_single_replica)
{
    struct world *w = world_new();

    no_leader(w);
    w->partition.n = 1;
    w->replicas[0].eligible = true;
    CHECK(!strstr(diagnose(&w->arena, &w->view, "").v[0].next, "wait"));
    heap_drop(w->heap);
}

/* `weir status` reports a disk's usage as a warning, and then as critical, exactly from the defined percentages on. */
TEST(diagnosis, disk_severity_follows_the_thresholds)
{
    struct world *w = world_new();

    for (int used = 0; used <= 100; used++) {
        w->dirs[1].usable = 100 - used;
        struct diagnosis d = diagnose(&w->arena, &w->view, " -b h:1");
        CHECK_EQ(diagnosis_worst(&d), used >= finding_kinds[FINDING_DISK_FULL].limit ? VERDICT_CRITICAL
                                      : used >= finding_kinds[FINDING_DISK_ALMOST_FULL].limit
                                          ? VERDICT_WARNING
                                          : VERDICT_OK);
    }
    heap_drop(w->heap);
}

/* A broker that runs Kafka is no problem in itself, but its failed disk is. */
TEST(diagnosis, a_broker_of_kafka_is_judged_by_its_disks)
{
    struct world *w = world_new();
    struct DescribeLogDirsResponse_DescribeLogDirsResult dir = {
        .log_dir = SLICE("/k"), .total_bytes = 100, .usable_bytes = 50};
    const struct DescribeLogDirsResponse dirs = {.results = {.v = &dir, .n = 1}};

    view_add_status(&w->arena, &w->view, &w->brokers[1], status_of_kafka_node(&w->arena, 2, &dirs));
    CHECK_EQ(diagnose(&w->arena, &w->view, "").n, 0);
    dir.error_code = err_wire(E_KAFKA_STORAGE_ERROR);
    view_add_status(&w->arena, &w->view, &w->brokers[1], status_of_kafka_node(&w->arena, 2, &dirs));
    const struct diagnosis d = diagnose(&w->arena, &w->view, "");
    CHECK(d.n == 1 && strcmp(d.v[0].what, "1 directory is offline: /k of broker 2") == 0);
    heap_drop(w->heap);
}

/* Near a memory limit, the finding names the largest user if the node has told it. */
TEST(diagnosis, short_memory_names_the_largest_user)
{
    struct world *w = world_new();
    struct NodeStatusResponse_StateUse use = {.used_bytes = 60, .max_bytes = 100, .largest_bytes = 50};

    w->brokers[1].state = &use;
    w->brokers[1].n_state = 1;
    CHECK_EQ(diagnose(&w->arena, &w->view, "").n, 0);
    use.used_bytes = 70;
    CHECK_STR(diagnose(&w->arena, &w->view, "").v[0].what,
              "memory is running short for groups on node 2 (70% used)");
    use.largest_user = SLICE("eve");
    CHECK(strstr(diagnose(&w->arena, &w->view, "").v[0].what, "(70% used, 50% by user eve)"));
    heap_drop(w->heap);
}

static const struct {
    const char *racks; /* of the brokers 1 to 4, of which the last is no voter and has no replica */
    int replicas;
    const char *found;
} RACKS[] = {{"abcc", 3, ""},
             {"aaaa", 3, ""},
             {"aabc", 3, "VOTERS_SHARE_A_RACK REPLICAS_SHARE_A_RACK "},
             {"aabc", 2, "VOTERS_SHARE_A_RACK "}, /* it doesn't survive the loss of a broker either */
             {"aabb", 3, "TOO_FEW_RACKS "}};

/* Status warns if the loss of one rack would stop the quorum or a partition. It only notes what two racks can't do better. */
TEST_EACH(diagnosis, the_loss_of_a_rack_is_foreseen, RACKS)
{
    struct world *w = world_new();
    struct view_broker brokers[4];
    const char *found = "";

    for (int i = 0; i < 4; i++) {
        brokers[i] = w->brokers[i % 3];
        brokers[i].id = i + 1;
        brokers[i].rack = slice_of(row->racks + i, 1);
    }
    w->view.brokers = brokers;
    w->view.n_brokers = 4;
    w->partition.n = row->replicas;
    const struct diagnosis d = diagnose(&w->arena, &w->view, "");
    for (int i = 0; i < d.n; i++)
        found = arena_printf(&w->arena, "%s%s ", found, finding_kinds[d.v[i].id].name);
    CHECK_STR(found, row->found);
    heap_drop(w->heap);
}
