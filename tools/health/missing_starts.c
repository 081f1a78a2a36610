#include "tools/health/missing_starts.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/ListOffsets.h"
#include "proto/schema/Scrub.h"
#include "proto/scrub_codes.h"
#include "tools/cli/screen.h"
#include "tools/client/view_reader.h"

enum { PARTITIONS_AT_ONCE = 200, POLL_MS = 200 };

/* A partition goes through these stages in order, and may leave for one of the last two at any time. */
enum stage {
    UNCHECKED,
    DAMAGED,   /* the leader's log has damage somewhere */
    MISSING,   /* no replica has the partition's oldest offsets */
    CONFIRMED, /* the operator has agreed to give those offsets up */
    DELETING,  /* the leader gets DeleteRecords */
    SKIPPING,  /* the leader has refused DeleteRecords, and gets SCRUB_SKIP */
    GIVEN_UP,
    NOT_MISSING,
    LEFT, /* the command can't finish the partition; `reason` says why */
};

struct replica {
    int32_t broker;
    struct client_call *damage, *start, *end, *tiered;
};

/* A selected partition. */
struct target {
    struct slice topic;
    int32_t partition;
    int32_t leader;
    VECTOR(struct replica) replicas; /* the leader first */
    enum stage stage;
    int64_t first, end; /* the missing offsets; `end` is exclusive */
    const char *reason;
    enum err check_err;       /* the error with which the leader has refused SCRUB_CHECK_STARTS */
    struct client_call *call; /* the latest request to the leader */
};

struct run {
    struct tool *t;
    VECTOR(struct target) targets;
    VECTOR(int32_t) reachable; /* the running brokers, except those that have failed to respond */
};

typedef void (*step_fn)(struct run *run, struct target *p);

static void leave(struct target *p, const char *reason)
{
    p->stage = LEFT;
    p->reason = reason;
}

static void leave_for_error(struct run *run, struct target *p, enum err err)
{
    leave(p, arena_printf(&run->t->arena, "the request to its leader has failed (%s)", err_text(err)));
}

/* ---- requests ---- */

/* Queues a request to the broker. Returns NULL if the broker isn't reachable. */
static struct client_call *queue_call(struct run *run, int32_t broker, int16_t api_key, const void *in)
{
    each_value (reachable, run->reachable)
        if (reachable == broker)
            return session_queue_call(run->t, client_node(broker), api_key, in);
    return NULL;
}

/* Asks a broker for the partition's damage. In the stage SKIPPING, the request gives up the missing
 * offsets. */
static struct client_call *queue_scrub(struct run *run, const struct target *p, int32_t broker)
{
    struct ScrubRequest *in = session_request(run->t, API_Scrub);

    in->topic = p->topic;
    in->partition = p->partition;
    in->action = SCRUB_STATUS;
    if (p->stage == SKIPPING) {
        in->action = SCRUB_SKIP;
        in->first_offset = p->first;
        in->last_offset = p->end - 1;
    }
    return queue_call(run, broker, API_Scrub, in);
}

static struct client_call *queue_list_offset(struct run *run, const struct target *p, int32_t broker,
                                             int64_t which)
{
    enum { ANY_REPLICA = -2 }; /* a follower answers too, about its own log */
    struct ListOffsetsRequest *in = session_request(run->t, API_ListOffsets);
    struct arena *a = session_arena(run->t);

    in->replica_id = ANY_REPLICA;
    PROTO_ARRAY_NEW(a, ListOffsetsRequest_ListOffsetsTopic, in->topics, 1);
    PROTO_ARRAY_NEW(a, ListOffsetsRequest_ListOffsetsPartition, in->topics.v[0].partitions, 1);
    in->topics.v[0].name = p->topic;
    in->topics.v[0].partitions.v[0].partition_index = p->partition;
    in->topics.v[0].partitions.v[0].timestamp = which;
    return queue_call(run, broker, API_ListOffsets, in);
}

/* Returns the error of a Scrub call; `call` is NULL for a broker that wasn't asked. A broker that hasn't
 * responded counts as unreachable from now on, so that it costs only one timeout. */
static enum err read_scrub_error(struct run *run, int32_t broker, const struct client_call *call)
{
    if (!call)
        return E_BROKER_NOT_AVAILABLE;
    if (!call->err)
        return err_of_wire(((const struct ScrubResponse *)call->out)->error_code);
    for (int i = 0; i < run->reachable.n && call->err != E_UNSUPPORTED_VERSION; i++)
        if (run->reachable.v[i] == broker)
            run->reachable.v[i] = run->reachable.v[--run->reachable.n];
    return call->err;
}

static bool read_offset(const struct client_call *call, int64_t *offset)
{
    const struct ListOffsetsResponse *out = call && !call->err ? call->out : NULL;

    if (!out || out->topics.n != 1 || out->topics.v[0].partitions.n != 1)
        return false;
    *offset = out->topics.v[0].partitions.v[0].offset;
    return !out->topics.v[0].partitions.v[0].error_code;
}

/* ---- finding the missing starts ---- */

/* Has all brokers check the starts of their logs now. Otherwise a running broker would notice a removed file
 * only when it opens that file. */
static void begin_checks(struct run *run, struct slice topic, int32_t partition)
{
    struct ScrubRequest *in = session_request(run->t, API_Scrub);
    VECTOR(struct replica) asked = {0};

    in->action = SCRUB_CHECK_STARTS;
    in->topic = topic;
    in->partition = partition;
    each_value (broker, run->reachable) {
        *vector_add(&run->t->arena, &asked) =
            (struct replica){.broker = broker, .damage = queue_call(run, broker, API_Scrub, in)};
    }
    session_wait(run->t);
    each (replica, asked) {
        const enum err err = read_scrub_error(run, replica->broker, replica->damage);

        each (target, run->targets)
            if (target->leader == replica->broker)
                target->check_err = err;
    }
}

static bool is_checking(const struct client_call *scrub)
{
    return scrub && !scrub->err && ((const struct ScrubResponse *)scrub->out)->starts_left > 0;
}

static void send_scrub(struct run *run, struct target *p)
{
    p->call = queue_scrub(run, p, p->leader);
}

/* Decides from the leader's response whether the partition is damaged. The partition stays UNCHECKED while
 * the leader still checks. A leader that runs Kafka misses no start, because its log begins at its first
 * segment by itself. */
static void read_leader_damage(struct run *run, struct target *p)
{
    const enum err err = read_scrub_error(run, p->leader, p->call);

    if (p->leader < 0)
        leave(p, "it has no leader");
    else if (err == E_UNSUPPORTED_VERSION)
        p->stage = NOT_MISSING;
    else if (err)
        leave_for_error(run, p, err);
    else if (((const struct ScrubResponse *)p->call->out)->findings.n > 0)
        p->stage = DAMAGED;
    else if (p->check_err)
        leave_for_error(run, p, p->check_err);
    else if (!is_checking(p->call))
        p->stage = NOT_MISSING;
}

static void ask_replicas(struct run *run, struct target *p)
{
    enum { LATEST = -1, EARLIEST = -2, LATEST_TIERED = -5 };

    each (r, p->replicas) {
        r->damage = queue_scrub(run, p, r->broker);
        r->start = queue_list_offset(run, p, r->broker, EARLIEST);
        r->end = queue_list_offset(run, p, r->broker, LATEST);
        r->tiered = queue_list_offset(run, p, r->broker, LATEST_TIERED);
    }
}

/* What a replica says about its log. */
struct answer {
    int64_t start, end;
    int64_t readable; /* the first offset that the replica can read; `end` or more if there is none */
    bool is_lost;     /* the replica's repair of the offsets before `readable` has failed */
};

/* Reads a replica's responses, and finds the first offset from `from` on that isn't damaged. Records in the
 * bucket count as readable. Returns false if the replica hasn't answered. */
static bool read_answer(struct run *run, const struct replica *r, int64_t from, struct answer *a)
{
    int64_t last_tiered;

    *a = (struct answer){0};
    if (read_scrub_error(run, r->broker, r->damage) || !read_offset(r->start, &a->start) || a->start < 0 ||
        !read_offset(r->end, &a->end) || !read_offset(r->tiered, &last_tiered))
        return false;
    const struct ScrubResponse *out = r->damage->out;
    a->readable = max(from, a->start);
    if (last_tiered >= 0)
        return true;
    each (f, out->findings) {
        const bool covers_readable = f->first_offset <= a->readable && a->readable <= f->last_offset;

        if (f->outcome != SCRUB_REPAIRED && covers_readable && f->last_offset < a->end) {
            a->readable = f->last_offset + 1;
            a->is_lost = f->outcome == SCRUB_LOST;
        }
    }
    return true;
}

/* Works out which offsets at the partition's start no replica can read, and advances the stage. This runs
 * before the confirmation and again after it; the second run can only shrink the range. The partition stays
 * in its stage while a replica still checks its start, or the leader still tries a repair. */
static void judge_answers(struct run *run, struct target *p)
{
    int32_t silent = -1;
    struct answer leader, other;

    each (replica, p->replicas)
        if (is_checking(replica->damage))
            return;
    if (!read_answer(run, &p->replicas.v[0], 0, &leader)) {
        leave(p, "its leader doesn't say where the log starts");
        return;
    }
    p->first = leader.start;
    p->end = p->stage == CONFIRMED ? min(p->end, leader.readable) : leader.readable;
    for (const struct replica *r = p->replicas.v + 1; r < p->replicas.v + p->replicas.n; r++) {
        if (!read_answer(run, r, p->first, &other))
            silent = r->broker;
        else if (other.readable < other.end)
            p->end = min(p->end, other.readable);
    }
    if (p->end <= p->first)
        p->stage = NOT_MISSING;
    else if (silent >= 0)
        leave(p, arena_printf(&run->t->arena, "broker %d may have the records, and can't be asked", silent));
    else if (leader.is_lost)
        p->stage = p->stage == CONFIRMED ? DELETING : MISSING;
}

/* ---- giving them up ---- */

/* Queues DeleteRecords up to the end of the missing offsets. The request doesn't wait for the followers,
 * because that would hold up the requests for all other partitions. */
static void send_deletion(struct run *run, struct target *p)
{
    struct DeleteRecordsRequest *in = session_request(run->t, API_DeleteRecords);
    struct arena *a = session_arena(run->t);

    in->timeout_ms = 0;
    PROTO_ARRAY_NEW(a, DeleteRecordsRequest_DeleteRecordsTopic, in->topics, 1);
    PROTO_ARRAY_NEW(a, DeleteRecordsRequest_DeleteRecordsPartition, in->topics.v[0].partitions, 1);
    in->topics.v[0].name = p->topic;
    in->topics.v[0].partitions.v[0].partition_index = p->partition;
    in->topics.v[0].partitions.v[0].offset = p->end;
    p->call = queue_call(run, p->leader, API_DeleteRecords, in);
}

/* Reads the result of DeleteRecords. After REQUEST_TIMED_OUT, the next attempt asks again. The offsets are
 * skipped instead if the topic is compacted or internal, or if the damage holds the high watermark back,
 * which gives OFFSET_OUT_OF_RANGE. */
static void read_deletion(struct run *run, struct target *p)
{
    enum err err = p->call ? p->call->err : E_BROKER_NOT_AVAILABLE;
    const struct DeleteRecordsResponse *out = err ? NULL : p->call->out;

    if (out)
        err = out->topics.n == 1 && out->topics.v[0].partitions.n == 1
                  ? err_of_wire(out->topics.v[0].partitions.v[0].error_code)
                  : E_MALFORMED;
    if (!err)
        p->stage = GIVEN_UP;
    else if (err == E_POLICY_VIOLATION || err == E_INVALID_TOPIC_EXCEPTION || err == E_OFFSET_OUT_OF_RANGE)
        p->stage = SKIPPING;
    else if (err != E_REQUEST_TIMED_OUT)
        leave_for_error(run, p, err);
}

/* Reads the result of SCRUB_SKIP. The request is repeated until the leader finds no damage at those offsets,
 * which it reports as INVALID_REQUEST. */
static void read_skip(struct run *run, struct target *p)
{
    const enum err err = read_scrub_error(run, p->leader, p->call);

    if (err == E_INVALID_REQUEST)
        p->stage = GIVEN_UP;
    else if (err && err != E_OPERATION_NOT_ATTEMPTED)
        leave_for_error(run, p, err);
}

/* ---- all partitions ---- */

static int count_in_stage(const struct run *run, enum stage stage)
{
    int n = 0;

    each (target, run->targets)
        n += target->stage == stage;
    return n;
}

/* Calls `send` for each partition in this stage, waits for the responses, and calls `read`. */
static void attempt_stage(struct run *run, enum stage stage, step_fn send, step_fn read)
{
    for (int first = 0; first < run->targets.n; first += PARTITIONS_AT_ONCE) {
        struct target *end = run->targets.v + min(first + PARTITIONS_AT_ONCE, run->targets.n);

        session_reset_arena(run->t);
        for (struct target *p = run->targets.v + first; p < end; p++)
            if (p->stage == stage)
                send(run, p);
        session_wait(run->t);
        for (struct target *p = run->targets.v + first; p < end; p++)
            if (p->stage == stage)
                read(run, p);
    }
}

/* Repeats attempts until all partitions have left the stage. After --timeout, the remaining partitions are
 * LEFT. */
static void run_stage(struct run *run, enum stage stage, step_fn send, step_fn read)
{
    struct tool *t = run->t;
    const int64_t until = session_now(t) + flag_number(&t->flags, "timeout") * NS_PER_S;

    attempt_stage(run, stage, send, read);
    while (count_in_stage(run, stage) > 0 && session_now(t) < until) {
        session_pause(t, POLL_MS);
        attempt_stage(run, stage, send, read);
    }
    each (p, run->targets) {
        if (p->stage == stage && stage < DELETING)
            leave(p, "the brokers still check it, or try to repair it");
        else if (p->stage == stage)
            leave(p, arena_printf(&t->arena, "the brokers are still giving up offsets %lld-%lld",
                                  (long long)p->first, (long long)p->end - 1));
    }
}

/* Adds a partition to the targets, with its leader as the first replica. */
static void add_target(struct run *run, const struct view_partition *from)
{
    struct arena *a = &run->t->arena;
    struct target *p = vector_add(a, &run->targets);

    *p = (struct target){.topic = arena_copy(a, from->topic), .partition = from->id, .leader = from->leader};
    *vector_add(a, &p->replicas) = (struct replica){.broker = from->leader};
    for (int i = 0; i < from->n; i++)
        if (from->v[i].broker != from->leader)
            *vector_add(a, &p->replicas) = (struct replica){.broker = from->v[i].broker};
}

static void print_stage(struct run *run, enum stage stage, const char *key, const char *line)
{
    const struct layout layout = {.line = line};
    struct rows *r = &run->t->rows;

    rows_begin(r, key, &layout);
    each (p, run->targets) {
        if (p->stage != stage)
            continue;
        row_begin(r, NULL);
        row_text(r, "topic", p->topic);
        row_int(r, "partition", p->partition);
        if (stage == LEFT) {
            row_str(r, "reason", p->reason);
        } else {
            row_int(r, "firstOffset", p->first);
            row_int(r, "lastOffset", p->end - 1);
        }
        row_end(r);
    }
    rows_end(r);
}

/* Shows the missing offsets, and asks the user. Returns true if the command may go on. */
static bool confirm(struct run *run)
{
    struct tool *t = run->t;
    const int n = count_in_stage(run, MISSING);
    const bool shows_plan = !flag_given(&t->flags, "yes") || flag_given(&t->flags, "dry-run");

    each (p, run->targets)
        if (shows_plan && p->stage == MISSING)
            rows_printf(&t->rows, "%.*s-%d: no replica has offsets %lld-%lld\n", STR(p->topic), p->partition,
                        (long long)p->first, (long long)p->end - 1);
    if (n > 0 &&
        !screen_confirm(t, CONFIRM_REQUIRED, "The missing start of %d partition%s will be given up for good.",
                        n, n == 1 ? "" : "s"))
        return false;
    each (target, run->targets)
        if (target->stage == MISSING)
            target->stage = CONFIRMED;
    return true;
}

static void print_results(struct run *run)
{
    struct rows *r = &run->t->rows;
    const int n = count_in_stage(run, GIVEN_UP);

    row_begin(r, NULL);
    print_stage(run, GIVEN_UP, "givenUp",
                "{topic}-{partition}: gave up offsets {firstOffset}-{lastOffset}\n");
    print_stage(run, LEFT, "incomplete", "{topic}-{partition} isn't done: {reason}\n");
    rows_printf(r, "Accepted the missing start of %d partition%s.\n", n, n == 1 ? "" : "s");
    if (count_in_stage(run, LEFT) > 0)
        rows_printf(r, "Run the command again for the others. `weir status` shows brokers that are down.\n");
    row_end(r);
    run->t->exit = count_in_stage(run, LEFT) > 0 ? EXIT_FAILED : EXIT_OK;
}

void missing_starts_accept(struct tool *t, struct slice topic, int32_t partition)
{
    struct run run = {.t = t};
    struct view v;

    if (!view_read_replicas(t, &v))
        return;
    for (int i = 0; i < v.n_brokers; i++)
        if (!v.brokers[i].fenced)
            *vector_add(&t->arena, &run.reachable) = v.brokers[i].id;
    for (const struct view_partition *p = v.partitions; p < v.partitions + v.n_partitions; p++)
        if (!topic.p || (slice_eq(p->topic, topic) && (partition < 0 || p->id == partition)))
            add_target(&run, p);
    begin_checks(&run, topic, partition);
    run_stage(&run, UNCHECKED, send_scrub, read_leader_damage);
    run_stage(&run, DAMAGED, ask_replicas, judge_answers);
    if (!confirm(&run))
        return;
    run_stage(&run, CONFIRMED, ask_replicas, judge_answers);
    run_stage(&run, DELETING, send_deletion, read_deletion);
    run_stage(&run, SKIPPING, send_scrub, read_skip);
    print_results(&run);
}
