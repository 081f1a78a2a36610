/* `weir topics undelete`: brings back a deleted topic from the logs that the brokers have kept.
 * metadata/decide/undelete.c has the steps, and why they lose no record. All progress is in the cluster, so
 * the command may be interrupted at any moment, and the same command continues. */
#include "base/containers/map.h"
#include "proto/schema/ElectLeaders.h"
#include "proto/schema/ListTransactions.h"
#include "proto/schema/RestoreRecords.h"
#include "proto/undelete_codes.h"
#include "tools/admin/deleted_topics.h"
#include "tools/admin/undelete_offsets.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"

/* clang-format off */
const struct flag flags_topics_undelete[] = {
    {"as", 0, FLAG_TEXT, "NAME", NULL, NULL, "give the topic another name"},
    {"replace", 0, FLAG_BOOL, NULL, NULL, NULL, "delete the topic that has the name now; it can be undeleted in turn"},
    FLAG_DELETED_TOPIC_ID,
    {"accept-loss", 0, FLAG_BOOL, NULL, NULL, NULL, "take the records that are left, even if acknowledged ones may be missing"},
    FLAG_DRY_RUN,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum {
    ALL_LOGS_PATIENCE_MS = 5000,  /* how long the command waits for the log of each running replica */
    LEADERS_PATIENCE_MS = 300000, /* how long it waits while no further partition gets ready */
    WITNESS_PATIENCE_MS = 15000,  /* how long --accept-loss lets an election wait for a broker that is down */
    NOTICE_MS = 10000,            /* after so long without progress, the command says what it waits for */
    RETRY_MS = 100,
    PARTITIONS_PER_REQUEST = 500
};

/* How far a partition of the closed topic has got. */
enum stage {
    UNCHECKED,
    CHECKED, /* its leader has the records, and its open transactions are listed */
    READY    /* its open transactions are aborted, and its ISR has all of that */
};

struct open_transaction {
    int32_t partition;
    int64_t producer_id, first_offset;
};

struct undeletion {
    struct tool *t;
    bool accepts_loss;
    struct uuid deleted_id, id;
    struct slice name; /* the name that the topic gets */
    int32_t n_partitions;
    enum stage *stages;
    int64_t *end_offsets; /* of the partitions that have been checked */
    int32_t n_ready;
    const char *obstacle; /* why the first partition that isn't ready has to wait */
    VECTOR(struct open_transaction) transactions;
};

static bool begin(struct undeletion *u);
static bool prepare_partitions(struct undeletion *u);
static bool open_topic(struct undeletion *u);
static void report(struct undeletion *u);

void cmd_topics_undelete(struct tool *t)
{
    const deleted_topic *deleted = deleted_topic_choose(t);

    if (!deleted)
        return;
    const bool has_begun = !uuid_is_zero(deleted->undeleted_id);
    const struct slice usual_name = has_begun ? deleted->undeleted_name : deleted->name;
    const struct slice name = flag_given(&t->flags, "as") ? SLICE(flag_text(&t->flags, "as")) : usual_name;
    struct undeletion u = {.t = t,
                           .accepts_loss = flag_given(&t->flags, "accept-loss"),
                           .deleted_id = deleted->topic_id,
                           .name = arena_copy(&t->arena, name)};

    if (!begin(&u) || !prepare_partitions(&u))
        return;
    const struct UndeleteOffsetsRequest offsets = {
        .deleted_topic_id = u.deleted_id, .topic_id = u.id, .end_offsets = {u.end_offsets, u.n_partitions}};

    if (undelete_offsets(t, &offsets, u.name, u.accepts_loss) && open_topic(&u))
        report(&u);
}

/* ---- 1. create the topic again, closed to clients ---- */

/* Asks the brokers for their logs, and sends `in` to the controller with them. */
static const struct UndeleteTopicResponse *offer_logs(struct undeletion *u, struct UndeleteTopicRequest *in)
{
    struct broker_logs logs;

    if (!kept_logs_ask(u->t, u->deleted_id, &logs))
        return NULL;
    PROTO_ARRAY_NEW(session_arena(u->t), UndeleteTopicRequest_Log, in->logs, logs.n);
    for (int i = 0; i < logs.n; i++)
        in->logs.v[i] = (struct UndeleteTopicRequest_Log){.partition_index = logs.v[i].log.partition_index,
                                                          .broker_id = logs.v[i].broker,
                                                          .directory_id = logs.v[i].log.directory_id,
                                                          .in_sync_end = logs.v[i].log.in_sync_end};
    return deleted_topics_ask(u->t, in);
}

static void explain_refusal(struct undeletion *u, const struct UndeleteTopicResponse *out)
{
    struct tool *t = u->t;

    switch (err_of_wire(out->error_code)) {
    case E_TOPIC_ALREADY_EXISTS:
        tool_fail(
            t,
            "a topic %.*s exists again; a client may have created it automatically. --replace deletes that "
            "topic, which can be undeleted in turn, and --as NAME chooses another name",
            STR(u->name));
        break;
    case E_NOT_ENOUGH_REPLICAS:
        tool_fail(t, "nothing was undeleted. %.*s --accept-loss takes what is left", STR(out->error_message));
        break;
    default:
        tool_fail(t, "nothing was undeleted: %s", tool_error_text(t, out->error_code, out->error_message));
    }
}

static bool begin(struct undeletion *u)
{
    struct tool *t = u->t;
    const int64_t deadline = session_now(t) + ALL_LOGS_PATIENCE_MS * NS_PER_MS;
    const enum undelete_demand least = u->accepts_loss ? DEMAND_NOTHING : DEMAND_ALL_RECORDS;
    struct UndeleteTopicRequest in = {.action = UNDELETE_BEGIN,
                                      .topic_id = u->deleted_id,
                                      .name = u->name,
                                      .replaces = flag_given(&t->flags, "replace"),
                                      .replaces_undeleted = flag_given(&t->flags, "topic-id"),
                                      .demand = DEMAND_ALL_LOGS,
                                      .validate_only = flag_given(&t->flags, "dry-run")};
    const struct UndeleteTopicResponse *out;

    while ((out = offer_logs(u, &in)) && err_of_wire(out->error_code) == E_NOT_ENOUGH_REPLICAS) {
        if (in.demand != DEMAND_ALL_LOGS)
            break;
        session_reset_arena(t);
        session_pause(t, RETRY_MS);
        if (session_now(t) >= deadline)
            in.demand = (int8_t)least;
    }
    if (out && out->error_code)
        explain_refusal(u, out);
    if (t->ended)
        return false;
    if (in.validate_only)
        rows_printf(&t->rows, "The topic can be undeleted as %.*s.\n", STR(u->name));
    return !in.validate_only;
}

/* ---- 2. check each partition's log, and abort its open transactions ---- */

/* Returns the closed topic's partitions with their current leaders, or NULL after printing an error. */
static const struct UndeleteTopicResponse *describe_partitions(struct undeletion *u)
{
    const struct UndeleteTopicRequest in = {.action = UNDELETE_DESCRIBE, .topic_id = u->deleted_id};
    const struct UndeleteTopicResponse *out = deleted_topics_ask(u->t, &in);

    if (!out)
        return NULL;
    if (out->error_code) {
        tool_fail(u->t, "%s", tool_error_text(u->t, out->error_code, out->error_message));
        return NULL;
    }
    if (!u->stages && out->topics.n > 0) {
        u->id = out->topics.v->undeleted_id;
        u->n_partitions = out->partitions.n;
        u->stages = arena_array(&u->t->arena, enum stage, u->n_partitions + 1);
        u->end_offsets = arena_array(&u->t->arena, int64_t, u->n_partitions + 1);
    }
    const bool is_same_topic = out->topics.n > 0 && uuid_eq(out->topics.v->undeleted_id, u->id);

    if (is_same_topic && u->n_partitions > 0 && out->partitions.n == u->n_partitions)
        return out;
    tool_fail(u->t, "somebody else has opened or deleted %.*s meanwhile", STR(u->name));
    return NULL;
}

static void note_obstacle(struct undeletion *u, int32_t partition, const char *why)
{
    if (!u->obstacle)
        u->obstacle = arena_printf(session_arena(u->t), "partition %d %s", partition, why);
}

/* Checks that the leader's log has all acknowledged records, and tells the operator of its open transactions.
 * That happens before they are aborted, because a repeated command wouldn't find them any more. */
static void check_partition(struct undeletion *u, const struct RestoreRecordsRequest_Partition *asked,
                            const struct RestoreRecordsResponse_Partition *found)
{
    struct tool *t = u->t;

    if (found->lacks_kept_log && !u->accepts_loss) {
        tool_fail(t,
                  "the files of partition %d were removed while it was being undeleted, so its records may "
                  "be missing. %.*s stays closed to clients. The same command with --accept-loss opens it",
                  asked->index, STR(u->name));
        return;
    }
    if (found->next_offset < asked->end_offset && !u->accepts_loss) {
        tool_fail(
            t,
            "partition %d ends at offset %lld, but ended at %lld when it was deleted, so acknowledged "
            "records "
            "may be missing. %.*s stays closed to clients. The same command with --accept-loss opens it",
            asked->index, (long long)found->next_offset, (long long)asked->end_offset, STR(u->name));
        return;
    }
    if (found->next_offset < asked->end_offset)
        tool_warn(t, "partition %d has lost the offsets %lld to %lld", asked->index,
                  (long long)found->next_offset, (long long)asked->end_offset - 1);
    each (open, found->open_transactions) {
        *vector_add(&t->arena, &u->transactions) =
            (struct open_transaction){asked->index, open->producer_id, open->first_offset};
        tool_warn(t,
                  "partition %d: the transaction of producer %lld from offset %lld on has no marker, and is "
                  "aborted in this topic. It may be committed in other topics",
                  asked->index, (long long)open->producer_id, (long long)open->first_offset);
    }
    u->end_offsets[asked->index] = found->next_offset;
    u->stages[asked->index] = CHECKED;
}

static const char *obstacle_text(struct tool *t, enum err err)
{
    if (err == E_NOT_ENOUGH_REPLICAS || err == E_REQUEST_TIMED_OUT)
        return "waits until min.insync.replicas replicas have its records; if their brokers are down, start "
               "them "
               "or lower that setting of the topic";
    if (err == E_KAFKA_STORAGE_ERROR)
        return "has a damaged or offline log; `weir status` says whether another replica can repair it, and "
               "what to do if not";
    return err ? arena_printf(session_arena(t), "isn't ready: %s", err_text(err)) : "is being synced";
}

static void take_response(struct undeletion *u, const struct client_call *call)
{
    const struct RestoreRecordsRequest *in = call->in;
    const struct RestoreRecordsResponse *out = call->out;
    const enum err err = call->err ? call->err : err_of_wire(out->error_code);

    if (err || out->partitions.n != in->partitions.n) {
        note_obstacle(u, in->partitions.v->index, obstacle_text(u->t, err));
        return;
    }
    for (int i = 0; i < in->partitions.n && !u->t->ended; i++) {
        const struct RestoreRecordsResponse_Partition *found = &out->partitions.v[i];
        const int32_t index = in->partitions.v[i].index;

        if (!found->error_code && in->only_describes && found->is_described) {
            check_partition(u, &in->partitions.v[i], found);
        } else if (!found->error_code && !in->only_describes && found->is_complete) {
            u->stages[index] = READY;
            u->n_ready++;
        } else {
            note_obstacle(u, index, obstacle_text(u->t, err_of_wire(found->error_code)));
        }
    }
}

/* Returns the call to which the next partition of this leader belongs, which is new if need be. */
static struct RestoreRecordsRequest *request_for(struct undeletion *u, struct client_call *calls, int *n,
                                                 int32_t leader)
{
    struct arena *a = session_arena(u->t);

    for (int i = *n - 1; i >= 0; i--) {
        struct RestoreRecordsRequest *in = (struct RestoreRecordsRequest *)calls[i].in;

        if (calls[i].route.node == leader && in->partitions.n < PARTITIONS_PER_REQUEST)
            return in;
    }
    struct RestoreRecordsRequest *in = session_request(u->t, API_RestoreRecords);

    in->partitions.v = arena_array(a, struct RestoreRecordsRequest_Partition, PARTITIONS_PER_REQUEST);
    client_call_init(&calls[(*n)++], API_RestoreRecords, client_node(leader), in, a);
    calls[*n - 1].timeout_ns = 10 * NS_PER_S;
    calls[*n - 1].response_more = 16 << 20;
    return in;
}

/* Has the leaders take all partitions that are at `stage` to the next stage, as far as they can now. */
static void advance_partitions(struct undeletion *u, const struct UndeleteTopicResponse *topic,
                               enum stage stage)
{
    struct client_call *calls = arena_array(session_arena(u->t), struct client_call, u->n_partitions);
    int n = 0;

    for (int32_t index = 0; index < u->n_partitions; index++) {
        const struct UndeleteTopicResponse_Partition *p = &topic->partitions.v[index];

        if (u->stages[index] != stage)
            continue;
        if (p->leader_id < 0) {
            note_obstacle(u, index, "has no leader yet, and may need the log of a broker that is down");
            continue;
        }
        struct RestoreRecordsRequest *in = request_for(u, calls, &n, p->leader_id);

        in->only_describes = stage == UNCHECKED;
        in->accepts_loss = stage == CHECKED && u->accepts_loss;
        in->partitions.v[in->partitions.n++] = (struct RestoreRecordsRequest_Partition){
            .topic_id = u->id, .index = index, .end_offset = p->end_offset, .records = SLICE("")};
    }
    if (n > 0)
        session_call_all(u->t, calls, n);
    for (int i = 0; i < n && !u->t->ended; i++)
        take_response(u, &calls[i]);
}

/* Has the partitions without a leader elect one from the logs that are there. If the request fails, the next
 * round repeats it. */
static void force_elections(struct undeletion *u, const struct UndeleteTopicResponse *topic)
{
    enum { UNCLEAN = 1 };
    struct ElectLeadersRequest *in = session_request(u->t, API_ElectLeaders);
    struct ElectLeadersRequest_TopicPartitions leaderless = {
        .topic = u->name, .partitions.v = arena_array(session_arena(u->t), int32_t, u->n_partitions)};

    for (int32_t index = 0; index < u->n_partitions; index++)
        if (topic->partitions.v[index].leader_id < 0)
            leaderless.partitions.v[leaderless.partitions.n++] = index;
    in->election_type = UNCLEAN;
    in->topic_partitions.v = &leaderless;
    in->topic_partitions.n = 1;
    if (leaderless.partitions.n > 0)
        (void)session_try(u->t, client_any(), API_ElectLeaders, in);
}

static bool prepare_partitions(struct undeletion *u)
{
    struct tool *t = u->t;
    int64_t progress_at = session_now(t);
    bool has_told = false;

    for (;;) {
        const int32_t n_ready = u->n_ready;

        session_reset_arena(t);
        u->obstacle = NULL;
        const struct UndeleteTopicResponse *topic = describe_partitions(u);

        if (topic)
            advance_partitions(u, topic, UNCHECKED);
        if (!t->ended)
            advance_partitions(u, topic, CHECKED);
        if (t->ended || u->n_ready == u->n_partitions)
            break;
        if (u->n_ready > n_ready)
            progress_at = session_now(t);
        if (u->accepts_loss && session_now(t) - progress_at >= WITNESS_PATIENCE_MS * NS_PER_MS)
            force_elections(u, topic);
        if (session_now(t) - progress_at >= LEADERS_PATIENCE_MS * NS_PER_MS) {
            tool_fail(t,
                      "%s. %.*s stays closed to clients. Look at `weir status`, and then run the same "
                      "command again",
                      u->obstacle, STR(u->name));
            break;
        }
        if (!has_told && session_now(t) - progress_at >= NOTICE_MS * NS_PER_MS) {
            screen_progress_end(t);
            tool_warn(t, "%s", u->obstacle);
            has_told = true;
        }
        screen_progress(t, "%d of %d partitions are ready; %s", u->n_ready, u->n_partitions, u->obstacle);
        session_pause(t, RETRY_MS);
    }
    screen_progress_end(t);
    return !t->ended;
}

/* ---- 3. open the topic ---- */

static bool open_topic(struct undeletion *u)
{
    const struct UndeleteTopicRequest in = {.action = UNDELETE_OPEN, .topic_id = u->deleted_id};
    const struct UndeleteTopicResponse *out = deleted_topics_ask(u->t, &in);

    /* Opening makes the controller forget the deleted topic, so a repeated request finds none. */
    if (out && out->error_code && err_of_wire(out->error_code) != E_UNKNOWN_TOPIC_ID)
        tool_fail(u->t, "%.*s wasn't opened: %s", STR(u->name),
                  tool_error_text(u->t, out->error_code, out->error_message));
    return !u->t->ended;
}

/* Returns the transactional ids that the coordinators know for the aborted transactions' producers. The
 * operator may lack the right to see them, so a failure only leaves them out. */
static struct map find_transactional_ids(struct undeletion *u)
{
    struct tool *t = u->t;
    struct ListTransactionsRequest *in = session_request(t, API_ListTransactions);
    const struct client_call *listed =
        session_try(t, client_any(), API_Metadata, &(struct MetadataRequest){0});
    struct map ids;

    map_init(&ids, t->heap, 0);
    in->producer_id_filters.v = arena_array(session_arena(t), int64_t, u->transactions.n);
    each (open, u->transactions)
        in->producer_id_filters.v[in->producer_id_filters.n++] = open->producer_id;
    if (listed->err)
        return ids;
    each (broker, ((const struct MetadataResponse *)listed->out)->brokers) {
        const struct client_call *call =
            session_try(t, client_node(broker->node_id), API_ListTransactions, in);

        if (call->err)
            continue;
        each (known, ((struct ListTransactionsResponse *)call->out)->transaction_states)
            map_put(&ids, slice_of(&known->producer_id, sizeof(known->producer_id)),
                    &known->transactional_id);
    }
    return ids;
}

static void report_transactions(struct undeletion *u)
{
    static const struct column columns[] = {COLUMN("PARTITION", "{partition}"),
                                            COLUMN("FIRST-OFFSET", "{first_offset}"),
                                            COLUMN("PRODUCER-ID", "{producer_id}"),
                                            COLUMN("TRANSACTIONAL-ID", "{transactional_id|-}"),
                                            {0}};
    struct rows *rows = &u->t->rows;
    struct map ids = find_transactional_ids(u);

    rows_printf(rows, "These transactions are aborted in this topic, but may be committed elsewhere:\n");
    rows_begin(rows, "aborted_transactions", &(struct layout){.columns = columns});
    each (open, u->transactions) {
        const struct slice *id = map_get(&ids, slice_of(&open->producer_id, sizeof(open->producer_id)));

        row_begin(rows, NULL);
        row_int(rows, "partition", open->partition);
        row_int(rows, "first_offset", open->first_offset);
        row_int(rows, "producer_id", open->producer_id);
        row_text(rows, "transactional_id", id ? *id : SLICE_NULL);
        row_end(rows);
    }
    rows_end(rows);
    map_drop(&ids);
}

static void report(struct undeletion *u)
{
    struct rows *rows = &u->t->rows;
    char id[UUID_TEXT_LEN + 1];

    uuid_text(u->id, id);
    row_begin(rows, NULL);
    row_text(rows, "topic", u->name);
    row_str(rows, "id", id);
    row_int(rows, "partitions", u->n_partitions);
    if (u->transactions.n > 0)
        report_transactions(u);
    row_print(rows, "Topic {topic} is back, with the new id {id}. Its consumers and transactional producers "
                    "may need a restart.\n");
    row_end(rows);
}
