#include "init_producer_id.h"
#include "base/check.h"
#include "broker/api/handlers.h"
#include "broker/api/transactions/transactions.h"
#include "broker/control/controller/control.h"
#include "proto/schema/AllocateProducerIds.h"
#include "proto/schema/InitProducerId.h"

/* A loop's block of producer ids. Requests queue in `waiting` while the next block is allocated. The limits
 * on requests bound the queue's length. */
struct producer_ids {
    struct net_loop *net;
    int64_t next;
    int64_t end;
    struct list waiting; /* struct producer_id_wait.link */
    bool allocating;
    struct control_call call;
    struct arena arena;
    struct AllocateProducerIdsRequest request;
    struct AllocateProducerIdsResponse response;
};

struct producer_ids *producer_ids_new(struct net_loop *net)
{
    struct producer_ids *ids = heap_alloc(net->node->heap, sizeof(*ids));

    ids->net = net;
    list_init(&ids->waiting);
    arena_init(&ids->arena, net->node->heap, SIZE_MAX);
    return ids;
}

void producer_ids_drop(struct producer_ids *ids)
{
    ASSERT(!ids->allocating);
    arena_drop(&ids->arena);
    heap_free(ids->net->node->heap, ids);
}

static void serve_waiting(struct producer_ids *ids);

/* A block may come from a Kafka controller, so its bounds aren't trusted. */
static bool is_block_valid(const struct AllocateProducerIdsResponse *block)
{
    return block->producer_id_start >= 0 && block->producer_id_len > 0 &&
           block->producer_id_start <= INT64_MAX - block->producer_id_len;
}

/* Serves the waiting requests from the new block. After a failure they all get an error, after which clients
 * retry. */
static void on_block_allocated(struct control_call *c)
{
    struct producer_ids *ids = c->arg;
    enum err err = c->err ? c->err : err_of_wire(ids->response.error_code);

    ids->allocating = false;
    if (!err && !is_block_valid(&ids->response))
        err = E_MALFORMED;
    if (!err) {
        ids->next = ids->response.producer_id_start;
        ids->end = ids->next + ids->response.producer_id_len;
        serve_waiting(ids);
        return;
    }
    list_each_safe (it, &ids->waiting) {
        struct producer_id_wait *w = container_of(it, struct producer_id_wait, link);
        list_remove(it);
        w->done(w, E_COORDINATOR_NOT_AVAILABLE, -1);
    }
}

static void request_id_block(struct producer_ids *ids)
{
    const struct image_broker *self = image_broker(ids->net->image, ids->net->node->id);

    ids->allocating = true;
    arena_reset(&ids->arena);
    proto_defaults(&AllocateProducerIdsRequest_type, &ids->request);
    proto_defaults(&AllocateProducerIdsResponse_type, &ids->response);
    ids->request.broker_id = ids->net->node->id;
    ids->request.broker_epoch = self ? self->reg.epoch : -1;
    ids->call = (struct control_call){.node = ids->net->node,
                                      .back = ids->net->loop,
                                      .api_key = API_AllocateProducerIds,
                                      .decide = decide_allocate_producer_ids,
                                      .in = &ids->request,
                                      .out = &ids->response,
                                      .arena = &ids->arena,
                                      .done = on_block_allocated,
                                      .arg = ids};
    control_start_call(&ids->call);
}

static void serve_waiting(struct producer_ids *ids)
{
    while (!list_empty(&ids->waiting) && ids->next < ids->end) {
        struct producer_id_wait *w = list_first(&ids->waiting, struct producer_id_wait, link);
        list_remove(&w->link);
        w->done(w, E_OK, ids->next++);
    }
    if (!list_empty(&ids->waiting) && !ids->allocating)
        request_id_block(ids);
}

void producer_ids_prefetch(struct producer_ids *ids)
{
    if (ids->next == ids->end && !ids->allocating)
        request_id_block(ids);
}

void producer_id_take(struct producer_ids *ids, struct producer_id_wait *w)
{
    list_add(&ids->waiting, &w->link);
    serve_waiting(ids);
}

/* ---- InitProducerId ---- */

struct init {
    struct producer_id_wait wait;
    struct request *request;
};

static void respond_with_producer_id(struct request *r, enum err err, int64_t id)
{
    struct InitProducerIdResponse *out = r->out;

    out->error_code = err_wire(err);
    out->producer_id = err ? -1 : id;
    out->producer_epoch = err ? -1 : 0;
    request_respond(r);
}

static void on_producer_id_taken(struct producer_id_wait *w, enum err err, int64_t id)
{
    respond_with_producer_id(container_of(w, struct init, wait)->request, err, id);
}

void init_producer_id(struct request *r)
{
    const struct InitProducerIdRequest *in = r->in;
    bool transactional = in->transactional_id.p != NULL;

    if (transactional && !authorize(r, OP_WRITE, RES_TRANSACTIONAL_ID, in->transactional_id)) {
        respond_with_producer_id(r, E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED, -1);
        return;
    }
    if (!transactional && !may_some(r, OP_WRITE, RES_TOPIC) &&
        !authorize(r, OP_IDEMPOTENT_WRITE, RES_CLUSTER, CLUSTER_NAME)) {
        respond_with_producer_id(r, E_CLUSTER_AUTHORIZATION_FAILED, -1);
        return;
    }
    const bool has_half_an_identity =
        r->version >= 3 && (in->producer_id == -1) != (in->producer_epoch == -1);
    const bool has_empty_id = transactional && in->transactional_id.len == 0;

    if (has_half_an_identity || has_empty_id) {
        respond_with_producer_id(r, E_INVALID_REQUEST, -1);
        return;
    }
    if (transactional) {
        transactional_producer_init(r);
        return;
    }
    struct init *init = arena_alloc(&r->arena, sizeof(*init));

    init->request = r;
    init->wait.done = on_producer_id_taken;
    producer_id_take(r->net->producer_ids, &init->wait);
}
