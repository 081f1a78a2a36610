/* Strays: lists this broker's stray directories, or removes one. The first serving loop has them
 * (replica/strays/strays.h). */
#include "proto/schema/Strays.h"
#include "broker/api/handlers.h"
#include "broker/data/replica/scatter.h"
#include "broker/data/replica/strays/strays.h"

enum { STRAYS_PER_RESPONSE = 200 };

struct strays_call {
    struct shard *shard;
    struct stray_removal removal;
    struct stray_summary *listed;
    int n_listed;
};

static void on_removed(struct msg *call)
{
    shard_return(container_of(call, struct strays_call, removal.call)->shard);
}

static void visit_first_loop(struct shard *shard)
{
    const struct StraysRequest *in = shard->scatter->request->in;
    struct strays_call *c = shard->scatter->state;

    if (in->remove.p) {
        c->removal.path = in->remove;
        call_begin(shard->owner->loop, &c->removal.call, on_removed);
        strays_remove(shard->owner->strays, &c->removal);
        return;
    }
    c->n_listed =
        strays_list(shard->owner->strays, in->after, STRAYS_PER_RESPONSE, &shard->arena, &c->listed);
    shard_return(shard);
}

/* Translates the result of a removal into one of Kafka's errors. */
static enum err removal_error(enum err err)
{
    switch (err) {
    case E_OK:
        return E_OK;
    case E_NOENT:
        return E_LOG_DIR_NOT_FOUND;
    case E_CANCELED:
        return E_BROKER_NOT_AVAILABLE;
    default:
        return E_KAFKA_STORAGE_ERROR;
    }
}

static void respond(struct scatter *s)
{
    const struct strays_call *c = s->state;
    struct StraysResponse *out = s->request->out;

    out->error_code = err_wire(removal_error(c->removal.err));
    PROTO_ARRAY_NEW(&s->request->arena, StraysResponse_Stray, out->strays, c->n_listed);
    for (int i = 0; i < c->n_listed; i++)
        out->strays.v[i] = (struct StraysResponse_Stray){.path = c->listed[i].path,
                                                         .topic = c->listed[i].topic,
                                                         .partition = c->listed[i].index,
                                                         .size = c->listed[i].bytes,
                                                         .is_waiting = c->listed[i].is_waiting,
                                                         .reason = SLICE(c->listed[i].why)};
    request_respond(s->request);
}

void list_or_remove_strays(struct request *r)
{
    const struct StraysRequest *in = r->in;

    if (!authorize(r, in->remove.p ? OP_ALTER : OP_DESCRIBE, RES_CLUSTER, CLUSTER_NAME)) {
        ((struct StraysResponse *)r->out)->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        request_respond(r);
        return;
    }
    struct scatter *s = scatter_new(r, NULL, visit_first_loop, respond);
    struct strays_call *c = arena_alloc(&r->arena, sizeof(*c));

    s->state = c;
    c->shard = scatter_shard(s, r->net->node->serving->v[0]);
    scatter_send(s);
}
