/* The requests of `weir topics undelete` (metadata/decide/undelete.c). They need ALTER on the cluster, as those
 * of `weir restore` do, because they show and bring back the topics of all users. */
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/data/replica/scatter.h"
#include "broker/data/storage/store.h"
#include "proto/schema/KeptLogs.h"
#include "proto/schema/UndeleteTopic.h"

static void set_undelete_error(struct request *r, enum err err)
{
    struct UndeleteTopicResponse *out = r->out;

    out->error_code = err_wire(err);
}

void undelete_topic(struct request *r)
{
    cluster_authorize_and_decide(r, OP_ALTER, decide_undelete_topic, set_undelete_error);
}

/* ---- KeptLogs, which the first serving loop answers ---- */

struct kept_logs_call {
    struct shard *shard;
    struct msg refreshed;
    VECTOR(struct KeptLogsResponse_Log) logs;
};

static void add_if_requested(void *arg, const struct kept_summary *log)
{
    struct kept_logs_call *c = arg;
    const struct KeptLogsRequest *in = c->shard->scatter->request->in;

    if (!uuid_is_zero(in->topic_id) && !uuid_eq(in->topic_id, log->id.topic_id))
        return;
    *vector_add(&c->shard->arena, &c->logs) = (struct KeptLogsResponse_Log){.topic_id = log->id.topic_id,
                                                                            .partition_index = log->id.index,
                                                                            .directory_id = log->dir_id,
                                                                            .in_sync_end = log->in_sync_end,
                                                                            .bytes = log->bytes};
}

static void collect_logs(struct msg *call)
{
    struct kept_logs_call *c = container_of(call, struct kept_logs_call, refreshed);

    store_visit_kept_logs(c->shard->owner->store, add_if_requested, c);
    shard_return(c->shard);
}

static void refresh_logs(struct shard *shard)
{
    struct kept_logs_call *c = shard->scatter->state;

    store_refresh_kept_logs(shard->owner->store, call_begin(shard->owner->loop, &c->refreshed, collect_logs));
}

static void respond_with_logs(struct scatter *s)
{
    const struct kept_logs_call *c = s->state;
    struct KeptLogsResponse *out = s->request->out;

    out->logs.v = c->logs.v;
    out->logs.n = c->logs.n;
    request_respond(s->request);
}

void list_kept_logs(struct request *r)
{
    /* may() keeps the allowed requests, which change nothing, out of the audit log. */
    if (!may(r, OP_ALTER, RES_CLUSTER, CLUSTER_NAME) && !authorize(r, OP_ALTER, RES_CLUSTER, CLUSTER_NAME)) {
        ((struct KeptLogsResponse *)r->out)->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        request_respond(r);
        return;
    }
    struct scatter *s = scatter_new(r, NULL, refresh_logs, respond_with_logs);
    struct kept_logs_call *c = arena_alloc(&r->arena, sizeof(*c));

    s->state = c;
    c->shard = scatter_shard(s, r->net->node->serving->v[0]);
    scatter_send(s);
}
