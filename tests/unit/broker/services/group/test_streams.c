/* Streams groups in the pure core. tests/interop/test_streams_groups.py compares single responses with Kafka's. */
#include "broker/services/group/streams/streams_heartbeat.h"
#include "broker/services/group/streams/streams_topology.h"
#include "group_world.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/ListGroups.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "proto/schema/StreamsGroupDescribe.h"
#include "proto/schema/StreamsGroupHeartbeat.h"

enum { TASKS = 12, ALL_TASKS = (1 << TASKS) - 1, THREADS = 6, SESSION_MS = 45000, REBALANCE_MS = 10000 };

typedef struct StreamsGroupHeartbeatRequest_Subtopology request_subtopology;

/* A member. Its tasks are sets of partitions, one bit each. */
struct thread {
    const char *id, *process;
    int32_t epoch, endpoints_epoch;
    uint32_t active, standby;
};

/* The group "g", whose one subtopology reads the topic "in" and has the changelog "log". */
struct application {
    struct group_world w;
    struct streams_settings settings;
    struct StreamsGroupHeartbeatRequest_Topology topology;
    struct thread threads[THREADS];
};

static struct streams_settings settings_of(void *arg, struct slice group, struct arena *a)
{
    return ((struct application *)arg)->settings;
}

static struct slice *one_name(struct application *app, const char *name)
{
    struct slice *v = arena_alloc(&app->w.arena, sizeof(*v));

    *v = SLICE(name);
    return v;
}

/* Further subtopologies form a chain of repartition topics. */
static request_subtopology *set_topology(struct application *app, int n)
{
    struct arena *a = &app->w.arena;
    request_subtopology *v =
        PROTO_ARRAY_NEW(a, StreamsGroupHeartbeatRequest_Subtopology, app->topology.subtopologies, n);

    v[0].subtopology_id = SLICE("0");
    v[0].source_topics.v = one_name(app, "in");
    v[0].source_topics.n = 1;
    PROTO_ARRAY_NEW(a, StreamsGroupHeartbeatRequest_TopicInfo, v[0].state_changelog_topics, 1)->name =
        SLICE("log");
    for (int i = 1; i < n; i++) {
        struct slice *name = one_name(app, arena_printf(a, "%d", i));

        v[i].subtopology_id = *name;
        v[i - 1].repartition_sink_topics.v = name;
        v[i - 1].repartition_sink_topics.n = 1;
        PROTO_ARRAY_NEW(a, StreamsGroupHeartbeatRequest_TopicInfo, v[i].repartition_source_topics, 1)->name =
            *name;
    }
    return v;
}

static void application_init(struct application *app, int32_t tasks)
{
    *app = (struct application){.threads = {{.id = "a", .process = "p"},
                                            {.id = "b", .process = "q"},
                                            {.id = "c", .process = "r"},
                                            {.id = "d", .process = "p"},
                                            {.id = "e", .process = "q"},
                                            {.id = "f", .process = "p"}}};
    group_world_init(&app->w);
    app->w.config.streams_max_size = INT32_MAX;
    app->w.config.streams_settings_of = settings_of;
    app->w.config.arg = app;
    groups_configure(app->w.groups, &app->w.config);
    group_world_topic(&app->w, "in", tasks);
    group_world_topic(&app->w, "log", tasks);
    set_topology(app, 1);
}

static struct StreamsGroupHeartbeatRequest_TaskIds *ids_of(struct arena *a, uint32_t tasks, int32_t *n)
{
    struct StreamsGroupHeartbeatRequest_TaskIds *ids = arena_alloc(a, sizeof(*ids));

    ids->subtopology_id = SLICE("0");
    ids->partitions.v = arena_array(a, int32_t, TASKS);
    for (int i = 0; i < TASKS; i++)
        if (tasks >> i & 1)
            ids->partitions.v[ids->partitions.n++] = i;
    *n = tasks != 0;
    return ids;
}

static uint32_t bits_of(const struct StreamsGroupHeartbeatResponse_TaskIds *v, int32_t n)
{
    uint32_t tasks = 0;

    for (int32_t i = 0; n > 0 && i < v->partitions.n; i++)
        tasks |= 1u << v->partitions.v[i];
    return tasks;
}

static struct StreamsGroupHeartbeatRequest *heartbeat_of(struct application *app, const struct thread *m)
{
    struct arena *a = &app->w.arena;
    struct StreamsGroupHeartbeatRequest *in = proto_new(&StreamsGroupHeartbeatRequest_type, a, 1);

    in->group_id = SLICE("g");
    in->member_id = SLICE(m->id);
    in->member_epoch = m->epoch;
    in->endpoint_information_epoch = m->endpoints_epoch;
    in->process_id = SLICE(m->process);
    in->rebalance_timeout_ms = REBALANCE_MS;
    in->topology = m->epoch == 0 ? &app->topology : NULL;
    in->active_tasks.v = ids_of(a, m->active, &in->active_tasks.n);
    in->standby_tasks.v = ids_of(a, m->standby, &in->standby_tasks.n);
    in->warmup_tasks.n = 0;
    return in;
}

static const struct streams_heartbeat_result *send_heartbeat(struct application *app,
                                                             const struct StreamsGroupHeartbeatRequest *in)
{
    app->w.next_out = arena_alloc(&app->w.arena, sizeof(struct streams_heartbeat_result));
    proto_defaults(&StreamsGroupHeartbeatResponse_type, app->w.next_out);
    return group_world_send(&app->w, API_StreamsGroupHeartbeat, 1, in)->r.out;
}

/* Sends a heartbeat, and follows the response at once. */
static enum err beat(struct application *app, struct thread *m)
{
    const struct StreamsGroupHeartbeatResponse *out = &send_heartbeat(app, heartbeat_of(app, m))->response;
    enum err err = err_of_wire(out->error_code);

    if (m->epoch < 0 || err == E_FENCED_MEMBER_EPOCH || err == E_UNKNOWN_MEMBER_ID) {
        *m = (struct thread){.id = m->id, .process = m->process};
    } else if (!err) {
        m->epoch = out->member_epoch;
        m->endpoints_epoch = out->endpoint_information_epoch;
    }
    if (out->active_tasks.n >= 0) {
        m->active = bits_of(out->active_tasks.v, out->active_tasks.n);
        m->standby = bits_of(out->standby_tasks.v, out->standby_tasks.n);
    }
    return err;
}

static void leave(struct application *app, struct thread *m)
{
    m->epoch = -1;
    (void)beat(app, m);
}

static const char *group_state(struct application *app)
{
    struct StreamsGroupDescribeResponse_DescribedGroup *out =
        proto_new(&StreamsGroupDescribeResponse_DescribedGroup_type, &app->w.arena, 1);

    app->w.next_out = out;
    group_world_send(&app->w, API_StreamsGroupDescribe, 1, one_name(app, "g"));
    return arena_str(&app->w.arena, out->group_state);
}

/* The first n threads send heartbeats until the group is stable. */
static void settle(struct application *app, int n)
{
    for (int i = 0; i < 6 * n; i++)
        (void)beat(app, &app->threads[i % n]);
    CHECK_STR(group_state(app), "Stable");
}

/* ---- Tasks ---- */

static void check_no_task_is_shared(const struct application *app)
{
    for (const struct thread *x = app->threads; x < app->threads + THREADS; x++) {
        CHECK_EQ(x->active & x->standby, 0);
        for (const struct thread *y = app->threads; y < x; y++) {
            CHECK_EQ(x->active & y->active, 0);
            if (strcmp(x->process, y->process) == 0)
                CHECK_EQ((x->active | x->standby) & (y->active | y->standby), 0);
        }
    }
}

static void take_random_step(struct application *app, struct test_random *random)
{
    struct thread *m = &app->threads[test_random_below(random, THREADS)];
    uint64_t dice = test_random_below(random, 100);

    app->w.append = test_random_below(random, 20) == 0 ? E_COORDINATOR_NOT_AVAILABLE : E_OK;
    if (dice < 1)
        group_world_failover(&app->w);
    else if (dice < 4)
        app->settings.standbys = (int32_t)test_random_below(random, 3);
    else if (dice < 12)
        leave(app, m);
    else if (dice < 24)
        (void)send_heartbeat(app, heartbeat_of(app, m)); /* the response is lost */
    else
        (void)beat(app, m);
    app->w.append = E_OK;
}

/* Members come and go, responses are lost, appends fail and the coordinator moves. No task is ever active twice or open twice in one
 * process. In the end the active tasks are balanced, and each has its standbys. */
TEST(streams_group, tasks_are_never_shared_and_all_get_assigned)
{
    for (uint64_t seed = 1; seed <= 40; seed++) {
        struct test_random random;
        struct application app;
        int standbys = 0;

        test_random_init(&random, seed);
        application_init(&app, TASKS);
        for (int i = 0; i < 300; i++) {
            take_random_step(&app, &random);
            check_no_task_is_shared(&app);
        }
        settle(&app, THREADS);
        check_no_task_is_shared(&app);
        for (int i = 0; i < THREADS; i++) {
            CHECK_EQ(__builtin_popcount(app.threads[i].active), TASKS / THREADS);
            standbys += __builtin_popcount(app.threads[i].standby);
        }
        CHECK_EQ(standbys, TASKS * app.settings.standbys);
        group_world_drop(&app.w);
    }
}

/* A new member takes its share of the active tasks, and no task moves between the others. */
TEST(streams_group, only_the_new_members_tasks_move)
{
    struct application app;

    application_init(&app, TASKS);
    settle(&app, 1);
    for (int n = 1; n < THREADS; n++) {
        struct thread before[THREADS];

        memcpy(before, app.threads, sizeof(before));
        settle(&app, n + 1);
        for (int i = 0; i < n; i++)
            CHECK_EQ(app.threads[i].active & ~before[i].active, 0);
        CHECK_EQ(__builtin_popcount(app.threads[n].active), TASKS / (n + 1));
    }
    group_world_drop(&app.w);
}

static const int leavers[] = {0, 1, 2};
/* When a member leaves, its task becomes active where its standby is, in one heartbeat. */
TEST_EACH(streams_group, standby_takes_over, leavers)
{
    struct application app;
    struct thread *gone = &app.threads[*row], *heir = app.threads;
    uint32_t task;

    application_init(&app, 3);
    app.settings.standbys = 1;
    settle(&app, 3);
    task = gone->active;
    while (!(heir->standby & task))
        heir++;
    leave(&app, gone);
    CHECK_OK(beat(&app, heir));
    CHECK(heir->active & task);
    group_world_drop(&app.w);
}

/* When an application starts again, a task goes to the member that has the most of its state on disk. Nothing is assigned before the
 * initial delay has passed. */
TEST(streams_group, first_assignment_waits_and_follows_the_state_on_disk)
{
    struct application app;

    application_init(&app, 2);
    app.settings.initial_delay_ms = 3000;
    for (int i = 0; i < 2; i++) {
        struct StreamsGroupHeartbeatRequest *in = heartbeat_of(&app, &app.threads[i]);
        struct StreamsGroupHeartbeatRequest_TaskOffset offset = {.subtopology_id = SLICE("0"),
                                                                 .offset = 10 + i};

        in->task_offsets.v = &offset;
        in->task_offsets.n = 1;
        CHECK_EQ(send_heartbeat(&app, in)->response.status.v[0].status_code, STREAMS_ASSIGNMENT_DELAYED);
        group_world_run(&app.w, i == 0 ? 2999 : 1);
    }
    settle(&app, 2);
    CHECK(app.threads[0].active == 2 && app.threads[1].active == 1);
    group_world_drop(&app.w);
}

/* Each of 1,000 members in 250 processes gets its share of 10,000 tasks. */
TEST(streams_group, large_group_is_balanced)
{
    struct application app;

    application_init(&app, 10000);
    app.settings = (struct streams_settings){.standbys = 2, .initial_delay_ms = 1};
    for (int i = 0; i < 2000; i++) {
        struct thread m = {.id = arena_printf(&app.w.arena, "%d", i % 1000),
                           .process = arena_printf(&app.w.arena, "%d", i % 250)};
        const struct StreamsGroupHeartbeatResponse *out =
            &send_heartbeat(&app, heartbeat_of(&app, &m))->response;

        if (i == 999)
            group_world_run(&app.w, 1);
        if (i >= 1000)
            CHECK(out->active_tasks.v[0].partitions.n == 10 && out->standby_tasks.v[0].partitions.n >= 19);
    }
    CHECK_STR(group_state(&app), "Stable");
    group_world_drop(&app.w);
}

/* A member that doesn't revoke its tasks in time is removed, and so is one that falls silent. */
TEST(streams_group, late_members_are_removed)
{
    struct application app;

    application_init(&app, TASKS);
    settle(&app, 1);
    CHECK_OK(beat(&app, &app.threads[1]));
    CHECK_OK(beat(&app, &app.threads[0]));
    group_world_run(&app.w, REBALANCE_MS);
    CHECK_OK(beat(&app, &app.threads[1]));
    CHECK_EQ(app.threads[1].active, ALL_TASKS);
    group_world_run(&app.w, SESSION_MS);
    CHECK_STR(group_state(&app), "Empty");
    group_world_drop(&app.w);
}

/* A new coordinator causes no rebalance. It sends the endpoints again, because a member's list may be out of date. */
TEST(streams_group, failover_only_resends_the_endpoints)
{
    struct application app;
    int records;

    application_init(&app, TASKS);
    app.settings.standbys = 1;
    settle(&app, THREADS);
    records = app.w.log_n;
    CHECK(send_heartbeat(&app, heartbeat_of(&app, app.threads))->response.partitions_by_user_endpoint.n < 0);
    group_world_failover(&app.w);
    CHECK(send_heartbeat(&app, heartbeat_of(&app, app.threads))->response.partitions_by_user_endpoint.n >= 0);
    settle(&app, THREADS);
    CHECK_EQ(app.w.log_n, records);
    group_world_drop(&app.w);
}

static const bool says_goodbye[] = {true, false};
/* When a member has gone, the others stop sending queries to it, even if their own tasks don't change. */
TEST_EACH(streams_group, endpoint_goes_with_its_member, says_goodbye)
{
    struct StreamsGroupHeartbeatRequest_Endpoint endpoint = {.host = SLICE("b"), .port = 1};
    struct StreamsGroupHeartbeatRequest *in;
    struct application app;

    application_init(&app, 1);
    app.settings.standbys = 1;
    settle(&app, 2);
    in = heartbeat_of(&app, &app.threads[1]);
    in->user_endpoint = &endpoint;
    CHECK_EQ(send_heartbeat(&app, in)->response.partitions_by_user_endpoint.n, 1);
    group_world_run(&app.w, SESSION_MS - 1);
    CHECK_OK(beat(&app, app.threads));
    if (*row)
        leave(&app, &app.threads[1]);
    group_world_run(&app.w, 1);
    CHECK_EQ(send_heartbeat(&app, heartbeat_of(&app, app.threads))->response.partitions_by_user_endpoint.n,
             0);
    group_world_drop(&app.w);
}

/* While a source topic has more partitions than its changelog, nobody has a task. */
TEST(streams_group, tasks_follow_the_partitions)
{
    struct application app;

    application_init(&app, 2);
    settle(&app, 1);
    group_world_topic(&app.w, "in", TASKS);
    CHECK_OK(beat(&app, app.threads));
    CHECK_EQ(app.threads[0].active, 0);
    CHECK_STR(group_state(&app), "NotReady");
    group_world_topic(&app.w, "log", TASKS);
    settle(&app, 1);
    CHECK_EQ(app.threads[0].active, ALL_TASKS);
    group_world_drop(&app.w);
}

/* The offsets of a source topic don't expire while the group has members. Afterwards they do, and the group ends with them. */
TEST(streams_group, offsets_expire_once_the_group_is_empty)
{
    struct application app;

    application_init(&app, TASKS);
    app.w.config.offsets_retention_ms = app.w.config.offsets_retention_check_ms = 1000;
    group_world_failover(&app.w);
    CHECK_EQ(group_world_commit(&app.w, "g", "in", 0, 7), 0);
    CHECK_EQ(group_world_commit(&app.w, "g", "log", 0, 7), 0);
    settle(&app, 1);
    group_world_run(&app.w, 5000);
    CHECK_EQ(group_world_committed(&app.w, "g", "in", 0), 7);
    CHECK_EQ(group_world_committed(&app.w, "g", "log", 0), -1);
    leave(&app, app.threads);
    group_world_run(&app.w, 5000);
    group_world_failover(&app.w);
    CHECK_STR(group_state(&app), "");
    group_world_drop(&app.w);
}

/* ---- Hostile input ---- */

static const struct {
    int subtopologies;
    int32_t partitions;    /* of the first repartition topic */
    int16_t copartitioned; /* the index of a source topic */
    size_t memory_max;
    enum err err;
} topologies[] = {
    {2, 0, 0, 0, E_OK},
    {4000, 0, 0, 0, E_OK},
    {4000, 0, 0, 1 << 20, E_COORDINATOR_NOT_AVAILABLE},
    {7000, 1, 0, 0, E_STREAMS_INVALID_TOPOLOGY},
    {4000, INT32_MAX, 0, 0, E_STREAMS_INVALID_TOPOLOGY},
    {2, TOPOLOGY_TASKS_MAX, 0, 0, E_STREAMS_INVALID_TOPOLOGY},
    {2, INT32_MIN, 0, 0, E_STREAMS_INVALID_TOPOLOGY},
    {2, 0, -1, 0, E_STREAMS_INVALID_TOPOLOGY},
    {2, 0, 1, 0, E_STREAMS_INVALID_TOPOLOGY},
};
/* A topology beyond the limits is refused, and nothing of it is stored. The topics of a large one are created in portions. */
TEST_EACH(streams_group, topologies_are_bounded, topologies)
{
    int16_t index = row->copartitioned;
    struct StreamsGroupHeartbeatRequest_CopartitionGroup join = {.source_topics = {&index, 1}};
    const struct streams_heartbeat_result *result;
    struct application app;
    request_subtopology *v;

    application_init(&app, TASKS);
    app.w.config.memory_max = row->memory_max;
    groups_configure(app.w.groups, &app.w.config);
    v = set_topology(&app, row->subtopologies);
    v[0].copartition_groups.v = &join;
    v[0].copartition_groups.n = 1;
    v[1].repartition_source_topics.v[0].partitions = row->partitions;
    result = send_heartbeat(&app, heartbeat_of(&app, app.threads));
    CHECK_EQ(result->response.error_code, err_wire(row->err));
    if (row->err)
        CHECK_EQ(app.w.log_n, 0);
    else
        CHECK(result->missing.topics.n > 0 && result->missing.topics.n * TASKS <= 10000);
    group_world_drop(&app.w);
}

/* A topic has one reader, so a small topology can't multiply a few partitions into many tasks. */
TEST(streams_group, two_subtopologies_cannot_read_one_topic)
{
    struct application app;
    request_subtopology *v;

    application_init(&app, TASKS);
    v = set_topology(&app, 2);
    v[1].source_topics = v[0].source_topics;
    CHECK_EQ(beat(&app, app.threads), E_STREAMS_INVALID_TOPOLOGY);
    group_world_drop(&app.w);
}

/* Whatever records of a group are damaged, repeated or deleted, its coordinator keeps responding and frees all memory. */
TEST(streams_group, forged_records_are_harmless)
{
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct test_random random;
        struct application app;

        test_random_init(&random, seed);
        application_init(&app, TASKS);
        app.settings.standbys = 1;
        settle(&app, 2);
        for (int i = 0; i < 10; i++) {
            struct group_log_entry *record = &app.w.log[test_random_below(&random, (uint64_t)app.w.log_n)];
            struct slice value = test_random_below(&random, 5) ? record->value : SLICE_NULL;

            if (value.len > 0)
                value.p[test_random_below(&random, value.len)] = (uint8_t)test_random_next(&random);
            (void)groups_replay(app.w.groups, record->key, value, SLICE_NULL);
            (void)group_state(&app);
            (void)send_heartbeat(&app, heartbeat_of(&app, &app.threads[i % 3]));
        }
        group_world_run(&app.w, SESSION_MS);
        group_world_drop(&app.w);
    }
}

/* ---- One id, several types ---- */

/* A member of any type joins "g", or all members time out, or an admin deletes the group. */
static void use_id_at_random(struct application *app, struct test_random *random)
{
    struct slice *group = one_name(app, "g"), *topic = one_name(app, "in");
    struct ShareGroupHeartbeatRequest share = {
        .group_id = *group, .member_id = SLICE("a"), .subscribed_topic_names = {topic, 1}};
    struct ConsumerGroupHeartbeatRequest consumer = {
        .group_id = *group, .member_id = SLICE("a"), .subscribed_topic_names = {topic, 1}};
    struct DeleteGroupsRequest deletion = {.groups_names = {group, 1}};
    uint64_t dice = test_random_below(random, 9);

    if (dice == 0)
        (void)send_heartbeat(app, heartbeat_of(app, app->threads));
    else if (dice == 1)
        group_world_send(&app->w, API_ShareGroupHeartbeat, 1, &share);
    else if (dice == 2)
        group_world_send(&app->w, API_ConsumerGroupHeartbeat, 1, &consumer);
    else if (dice == 3)
        JOIN(&app->w, .group = "g");
    else if (dice < 7)
        group_world_run(&app->w, SESSION_MS);
    else
        group_world_send(&app->w, API_DeleteGroups, 2, &deletion);
    if (app->w.task)
        group_world_end_task(&app->w, E_OK);
}

static const char *type_and_state(struct group_world *w)
{
    static const struct ListGroupsRequest all;
    const struct ListGroupsResponse *out = group_world_send(w, API_ListGroups, 5, &all)->r.out;

    if (out->groups.n == 0)
        return "";
    return arena_printf(&w->arena, "%s %s", arena_str(&w->arena, out->groups.v->group_type),
                        arena_str(&w->arena, out->groups.v->group_state));
}

/* Removes those of the first `end` records whose key has a later record. */
static void compact_log(struct group_world *w, int end)
{
    int n = 0;

    for (int i = 0; i < w->log_n; i++) {
        bool replaced = false;

        for (int j = i + 1; i < end && j < w->log_n; j++)
            replaced |= slice_eq(w->log[i].key, w->log[j].key);
        if (!replaced)
            w->log[n++] = w->log[i];
    }
    w->log_n = n;
}

/* Whatever types an id has had, a compacted log gives its last group. The same records in a forged order do no harm. */
TEST(streams_group, id_may_change_its_type)
{
    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct test_random random;
        struct application app;
        const char *before;

        test_random_init(&random, seed);
        application_init(&app, TASKS);
        for (int i = 0; i < 50; i++)
            use_id_at_random(&app, &random);
        before = type_and_state(&app.w);
        compact_log(&app.w, (int)test_random_below(&random, 2 * (uint64_t)app.w.log_n));
        group_world_failover(&app.w);
        CHECK_STR(type_and_state(&app.w), before);
        for (int i = 0; i < 50; i++) {
            struct group_log_entry record = app.w.log[test_random_below(&random, (uint64_t)app.w.log_n)];

            (void)groups_replay(app.w.groups, record.key, record.value, SLICE_NULL);
            use_id_at_random(&app, &random);
        }
        group_world_drop(&app.w);
    }
}

/* ---- Stored bytes ---- */

static const char *hex(struct arena *a, struct slice bytes)
{
    const char *text = "";

    for (size_t i = 0; i < bytes.len; i++)
        text = arena_printf(a, "%s%02x", text, bytes.p[i]);
    return text;
}

/* The records of a new group have these bytes, so that later versions can read them. */
TEST(streams_group, records_have_golden_bytes)
{
    static const char *const golden[][2] = {
        {"0017000167", "0000000000000202300203696e0102046c6f6700000000000001000101010000"},
        {"0013000167000161", "0000000007636c69656e740b2f3132372e302e302e3100002710000000000270ff0100"},
        {"0011000167",
         "000000000002d4ba7b004ad8f5d002000400000000011902156e756d2e7374616e6462792e7265706c69636173023000"},
        {"0015000167000161", "0000020230020000000000010100"},
        {"0014000167", "0000000000020100080000018bcfe56800"},
        {"0016000167000161", "000000000002000000000102023002000000000100050200000002010101010100"},
    };
    struct application app;

    application_init(&app, 1);
    settle(&app, 1);
    CHECK_EQ(app.w.log_n, 6);
    for (int i = 0; i < app.w.log_n; i++) {
        CHECK_STR(hex(&app.w.arena, app.w.log[i].key), golden[i][0]);
        CHECK_STR(hex(&app.w.arena, app.w.log[i].value), golden[i][1]);
    }
    group_world_drop(&app.w);
}

/* A group that release 0.1.0 has stored, with its own hash of the topics, keeps its epoch. */
TEST(streams_group, hash_of_release_0_1_0_is_accepted)
{
    struct application app;

    application_init(&app, 1);
    settle(&app, 1);
    memcpy(app.w.log[2].value.p + 6, "\x20\x5c\xbd\x06\x37\x42\x6e\x6a", 8);
    group_world_failover(&app.w);
    CHECK_OK(beat(&app, &app.threads[0]));
    CHECK_EQ(app.threads[0].epoch, 2);
    group_world_drop(&app.w);
}

/* Client tags are stored sorted and without repeated keys, as in Kafka. So their order in a heartbeat changes nothing. */
TEST(streams_group, client_tags_are_a_map)
{
    struct StreamsGroupHeartbeatRequest_KeyValue tags[] = {
        {SLICE("z"), SLICE("")}, {SLICE("a"), SLICE("")}, {SLICE("z"), SLICE("")}};
    struct StreamsGroupHeartbeatRequest *in;
    struct application app;
    int n_records;

    application_init(&app, 1);
    in = heartbeat_of(&app, &app.threads[0]);
    in->client_tags.v = tags;
    in->client_tags.n = 3;
    (void)send_heartbeat(&app, in);
    n_records = app.w.log_n;
    in->client_tags.v = tags + 1;
    in->client_tags.n = 2;
    (void)send_heartbeat(&app, in);
    CHECK(n_records > 0 && app.w.log_n == n_records);
    group_world_drop(&app.w);
}

/* The event of a rebalance names the client of the member that has joined, left or fallen silent. */
TEST(streams_group, events_name_the_client)
{
    struct application app;

    application_init(&app, 2);
    settle(&app, 2);
    CHECK(strstr(app.w.last_event, "a member joined"));
    CHECK_STR(app.w.last_event_member, "client client at 127.0.0.1");
    app.threads[1].epoch = -1;
    CHECK_OK(beat(&app, &app.threads[1]));
    CHECK(strstr(app.w.last_event, "a member left"));
    CHECK_STR(app.w.last_event_member, "client client at 127.0.0.1");
    group_world_failover(&app.w);
    group_world_run(&app.w, 2 * SESSION_MS);
    CHECK(strstr(app.w.last_event, "has no members any more"));
    CHECK_STR(app.w.last_event_member, "client client at 127.0.0.1");
    group_world_drop(&app.w);
}
