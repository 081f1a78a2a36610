#include "tools/admin/undelete_offsets.h"
#include "base/containers/map.h"
#include "base/time.h"
#include "bucket/restore/restore.h"
#include "tools/client/session.h"

enum {
    PATIENCE_S = 60,     /* the command gives up after this long without progress */
    CALL_TIMEOUT_S = 15, /* after which the partitions of a silent broker may have other leaders */
    RETRY_MS = 200,
};

/* What the brokers have responded so far. */
struct progress {
    struct tool *t;
    const struct UndeleteOffsetsRequest *request;
    struct slice name;
    int32_t partition_count; /* of __consumer_offsets; -1 until a broker has responded */
    /* For each partition's number, its last struct UndeleteOffsetsResponse_Coordinator without an error. */
    struct map results;
    int32_t finished; /* the partitions in which nothing remains to be done */
    int64_t restored;
    bool has_advanced; /* in the current round of requests */
    const char *why;   /* the last failure */
};

static void warn_of_busy_group(struct progress *p, const struct UndeleteOffsetsResponse_BusyGroup *group)
{
    struct bytes offsets = {.heap = p->t->heap};

    each (offset, group->offsets)
        bytes_printf(&offsets, " %d,%lld", offset->partition, (long long)offset->offset);
    tool_warn(p->t, "%s",
              restore_lost_offsets_text(&p->t->arena, "consumer", group->group_id, p->name, "it has members",
                                        bytes_slice(&offsets), tool_connection_flags(p->t, &p->t->arena)));
    bytes_drop(&offsets);
}

static void take_result(struct progress *p, struct UndeleteOffsetsResponse_Coordinator *result)
{
    const struct slice key = slice_of(&result->partition, sizeof(result->partition));
    const struct UndeleteOffsetsResponse_Coordinator *last = map_get(&p->results, key);

    if (last && last->remaining <= 0)
        return;
    if (result->error_code) {
        p->why = tool_error_text(p->t, result->error_code, SLICE_NULL);
        return;
    }
    p->has_advanced |= !last || result->remaining < last->remaining;
    (void)map_put(&p->results, key, result);
    if (result->remaining > 0) {
        p->why = "a share group waits for __share_group_state";
        return;
    }
    p->finished++;
    p->restored += result->restored;
    each (group, result->busy_groups)
        warn_of_busy_group(p, group);
    each (pending, result->pending_offsets)
        tool_warn(
            p->t,
            "The group %.*s was committing offset %lld of partition %d in a transaction, and doesn't get "
            "that offset back. If the transaction has committed, set the offset before the group starts, "
            "or the group processes records twice.",
            STR(pending->group_id), (long long)pending->offset, pending->partition);
}

static void take_response(struct progress *p, const struct client_call *call)
{
    const struct UndeleteOffsetsResponse *out = call->out;

    if (call->err) {
        p->why = tool_call_error_text(p->t, call);
    } else if (out->error_code) {
        p->why = tool_error_text(p->t, out->error_code, SLICE_NULL);
        if (out->error_code != err_wire(E_UNKNOWN_TOPIC_ID)) /* otherwise the broker's metadata lags */
            tool_fail(p->t, "the groups can't get their offsets back: %s", p->why);
    } else {
        p->partition_count = out->partition_count;
        each (result, out->coordinators)
            if (result->partition >= 0 && result->partition < out->partition_count)
                take_result(p, result);
    }
}

/* Sends the request to every broker that runs. */
static void ask_brokers(struct progress *p)
{
    struct tool *t = p->t;
    struct MetadataRequest *in = session_request(t, API_Metadata);
    VECTOR(struct client_call *) calls = {0};

    in->topics.n = 0;
    const struct client_call *listing = session_try(t, client_any(), API_Metadata, in);
    if (listing->err) {
        p->why = tool_call_error_text(t, listing);
        return;
    }
    each (broker, ((const struct MetadataResponse *)listing->out)->brokers) {
        struct client_call *call =
            session_queue_call(t, client_node(broker->node_id), API_UndeleteOffsets, p->request);

        call->timeout_ns = CALL_TIMEOUT_S * NS_PER_S;
        *vector_add(session_arena(t), &calls) = call;
    }
    session_wait(t);
    each_value (call, calls)
        if (!t->ended)
            take_response(p, call);
}

static void give_up(struct progress *p, bool accepts_loss)
{
    if (accepts_loss)
        tool_warn(p->t, "some groups may not have their offsets back: %s", p->why);
    else
        tool_fail(
            p->t,
            "not all groups have their offsets back: %s. %.*s stays closed to clients. Look at `weir "
            "status`, and then run the same command again; with --accept-loss, it gives those offsets up",
            p->why, STR(p->name));
}

bool undelete_offsets(struct tool *t, const struct UndeleteOffsetsRequest *request, struct slice name,
                      bool accepts_loss)
{
    struct progress p = {.t = t, .request = request, .name = name, .partition_count = -1};
    int64_t advanced_ns = session_now(t);

    map_init(&p.results, t->heap, 0);
    while (!t->ended) {
        p.has_advanced = false;
        p.why = "a partition of __consumer_offsets has no leader";
        ask_brokers(&p);
        if (p.partition_count >= 0 && p.finished >= p.partition_count)
            break;
        if (p.has_advanced) {
            advanced_ns = session_now(t);
        } else if (session_now(t) - advanced_ns < PATIENCE_S * NS_PER_S) {
            session_pause(t, RETRY_MS);
        } else {
            give_up(&p, accepts_loss);
            break;
        }
    }
    map_drop(&p.results);
    if (!t->ended)
        rows_printf(&t->rows, "Gave %lld group%s offsets back.\n", (long long)p.restored,
                    p.restored == 1 ? " its" : "s their");
    return !t->ended;
}
