/* Builds long responses in pages. `small`, `waiting` and `large` are the lists of a loop's response_queue.
 *
 *   response ─► small ─ first page ─┬─► sent
 *                                 └─► waiting ─ fits in its user's share? ─► large ─ all other pages ─► sent
 *
 * Invariants:
 * 1. A response is in response_queue only while its request is the first of its connection and nothing is
 *    being sent there.
 * 2. A long response in progress holds the published image until it is complete.
 * 3. Each slot has at most one response in `large`, and no two there are identical. They take turns.
 * 4. The first page counts as memory of the request. From `large` on, all pages count in the user's share for
 *    responses, until no request uses them. The response that is kept for equal requests (`kept`) isn't
 *    counted while it is unused. */
#include "broker/request/long_response.h"
#include "broker/node/publisher.h"
#include "broker/request/internal.h"
#include "proto/field.h"

enum {
    PAGE_BYTES = 64 * 1024,
    PAGE_FIRST = 2 * 1024, /* later pages are larger */
    PAGE_LEFT = 4 * 1024,  /* begin the next page when less is left */
    /* The units of work in one callback, once for the small responses and once for a large one. */
    STEP_UNITS = 500,
    UNIT_BYTES = 32,  /* each piece costs one unit, plus one for this many bytes */
    BEGIN_UNITS = 20, /* the cost of beginning a response */
    LISTED_MIN = 64,  /* responses with fewer elements are encoded at once */
};

struct long_response {
    struct net *net;
    int users; /* the requests that are building or sending this response */
    bool kept;
    int16_t version;
    enum err err;
    int16_t first_error; /* the first error code in its elements, or 0 */
    int32_t n;           /* elements in the array */
    size_t len;          /* their size in bytes */
    VECTOR(struct bytes) pages;
    int work;          /* extra work in this step */
    bool open;         /* true between long_open() and long_close() */
    struct bytes tail; /* the rest of the open element */
    struct arena scratch;
    struct proto_explainer *explainer; /* of the request that builds it; only for encode_piece() */
    size_t max;                        /* the limit of len */
    struct share *share;               /* the share in which the pages count, or NULL */
    int64_t charged;

    bool shared; /* true if other requests may use it, provided that the next fields are equal */
    const struct handler *handler;
    const struct config_listener *listener;
    struct slice who_type, who_name;
    uint8_t ip[16]; /* zeros without an authorizer */
    const struct image *image;
    const struct config *config;
    uint32_t flags;
};

/* ---- pages ---- */

/* Returns a page with free space for the next piece. */
static struct bytes *page_with_space(struct long_response *response)
{
    struct bytes *last = response->pages.n > 0 ? &response->pages.v[response->pages.n - 1] : NULL;

    if (last && last->len <= PAGE_BYTES - PAGE_LEFT)
        return last;
    last = vector_add(response->net->heap, &response->pages);
    bytes_init(last, response->net->heap);
    (void)bytes_more(last, response->pages.n == 1 ? PAGE_FIRST : PAGE_BYTES);
    last->len = 0;
    return last;
}

/* Appends one struct to the pages. If it `opens` an element, the encoder reports a cut where the inner array
 * belongs, and the bytes after the cut are kept in a->tail. */
static void encode_piece(struct long_response *response, const struct proto_type *t, const void *msg,
                         bool opens)
{
    struct proto_cuts cuts = {.arena = opens ? &response->scratch : NULL,
                              .max = response->max - response->len,
                              .explainer = response->explainer};
    struct bytes *to = page_with_space(response);
    size_t before = to->len;

    response->err = proto_encode(t, response->version, msg, to, &cuts);
    if (!response->first_error)
        response->first_error = cuts.error;
    if (opens && !response->err) { /* long_close() adds what follows the cut */
        ASSERT(cuts.n == 1);
        bytes_add(&response->tail, to->p + cuts.v->at, to->len - cuts.v->at);
        to->len = cuts.v->at;
    }
    response->len += to->len - before;
    if (response->len >= response->max && !response->err)
        response->err = E_NOMEM;
}

void long_add(struct long_response *response, const struct proto_type *t, const void *msg)
{
    if (!response->open)
        response->n++;
    if (!response->err)
        encode_piece(response, t, msg, false);
}

void long_open(struct long_response *response, const struct proto_type *t, const void *msg)
{
    ASSERT(!response->open);
    response->open = true;
    response->n++;
    if (!response->err)
        encode_piece(response, t, msg, true);
}

void long_close(struct long_response *response)
{
    ASSERT(response->open);
    response->open = false;
    bytes_add(page_with_space(response), response->tail.p, response->tail.len);
    response->len += response->tail.len;
    response->tail.len = 0;
}

void long_count_work(struct long_response *response, int steps)
{
    response->work += steps;
}

struct arena *long_scratch(struct long_response *response)
{
    return &response->scratch;
}

size_t long_bytes(const struct long_response *response)
{
    return response->len;
}

/* ---- one response ---- */

static struct long_response *response_new(struct net *net, const struct request *r,
                                          const struct long_plan *plan)
{
    struct long_response *response = heap_alloc(net->heap, sizeof(*response));

    response->net = net;
    response->users = 1;
    response->version = r->version;
    response->explainer = refusal_explainer(r);
    response->shared = plan->shared;
    response->handler = r->handler;
    response->listener = r->listener;
    response->image = r->net->image;
    response->config = r->net->config;
    response->flags = plan->flags;
    if (net->owner->node->authorizer) /* an ACL may apply to one address only */
        memcpy(response->ip, r->peer->ip, sizeof(response->ip));
    response->who_type = heap_copy(net->heap, r->principal->type);
    response->who_name = heap_copy(net->heap, r->principal->name);
    bytes_init(&response->tail, net->heap);
    arena_init(&response->scratch, net->heap, SIZE_MAX);
    return response;
}

static void response_free(struct long_response *response)
{
    each (page, response->pages)
        bytes_drop(page);
    vector_drop(response->net->heap, &response->pages);
    heap_free(response->net->heap, response->who_type.p);
    heap_free(response->net->heap, response->who_name.p);
    bytes_drop(&response->tail);
    arena_drop(&response->scratch);
    heap_free(response->net->heap, response);
}

static bool has_same_content(const struct long_response *response, const struct long_response *b)
{
    if (!response->shared || !b->shared)
        return false;
    const bool is_same_request = response->handler == b->handler && response->version == b->version &&
                                 response->listener == b->listener && response->flags == b->flags;
    const bool is_same_state = response->image == b->image && response->config == b->config;

    if (!is_same_request || !is_same_state)
        return false;
    return slice_eq(response->who_type, b->who_type) && slice_eq(response->who_name, b->who_name) &&
           memcmp(response->ip, b->ip, sizeof(response->ip)) == 0;
}

/* Charges the new pages to the response's share. Returns false if they exceed the share's limit. */
static bool charge_new_pages(struct long_response *response)
{
    int64_t more = (int64_t)response->len - response->charged;

    if (!response->share)
        return true;
    response->charged += more;
    return share_charge(response->share, more);
}

void long_response_unref(struct long_response *response)
{
    ASSERT(response->users > 0);
    if (--response->users > 0)
        return;
    if (response->share)
        (void)share_charge(response->share, -response->charged);
    response->share = NULL;
    response->charged = 0;
    if (!response->kept)
        response_free(response);
}

void long_drop_cached(struct net *net)
{
    struct long_response *response = net->response_queue.kept;

    net->response_queue.kept = NULL;
    if (!response)
        return;
    response->kept = false;
    if (response->users == 0)
        response_free(response);
}

static void cache_if_shareable(struct net *net, struct long_response *response)
{
    if (!response->shared || response->err || response->len > LONG_KEPT_BYTES ||
        response->image != net->owner->image)
        return;
    long_drop_cached(net);
    response->kept = true;
    net->response_queue.kept = response;
}

int16_t long_first_error(const struct long_response *response)
{
    return response->first_error;
}

int long_page_count(const struct long_response *response)
{
    return response->pages.n;
}

size_t long_get_page(const struct long_response *response, int i, struct part *out)
{
    const struct bytes *b = &response->pages.v[i];

    *out = (struct part){.mem = bytes_slice(b), .len = b->len};
    return b->len;
}

/* ---- the queue of a loop ---- */

static void on_queue_scheduled(struct msg *msg);

static void schedule_queue(struct response_queue *l)
{
    if (l->posted)
        return;
    l->posted = true;
    loop_post(l->net->loop, &l->msg, on_queue_scheduled);
}

static void image_release(struct net_request *q)
{
    if (q->held)
        slot_release(&q->net->owner->slot, q->held);
    q->held = NULL;
}

/* The connection has closed. */
static void on_response_abandoned(struct request *r)
{
    struct net_request *q = container_of(r, struct net_request, r);

    image_release(q);
    list_remove(&q->turn);
    request_end_without_response(r);
}

static void response_complete(struct net_request *q)
{
    struct long_response *response = q->response;
    enum err err = response->err;

    if (!err)
        err = request_encode_long(q, response->n, response->len); /* uses the image once more */
    list_remove(&q->turn);
    image_release(q);
    request_finish_encoded(q, err);
}

/* Finishes the request with the cached response, if that is identical. Returns true if it has. */
static bool reuse_cached_response(struct response_queue *l, struct net_request *q)
{
    if (!l->kept || !has_same_content(l->kept, q->response))
        return false;
    long_response_unref(q->response);
    q->response = l->kept;
    if (q->response->users++ == 0) {
        q->response->share = &q->slot->responses;
        (void)charge_new_pages(q->response);
    }
    response_complete(q);
    return true;
}

static void begin_response(struct response_queue *l, struct net_request *q)
{
    struct image_slot *slot = &l->net->owner->slot;

    q->begin(&q->r, &q->plan);
    q->held = slot->now ? slot_hold(slot) : NULL;
    q->response = response_new(l->net, &q->r, &q->plan);
    q->response->max = request_growth_left(q);
}

/* Runs the handler's steps until the units of work are used up. Returns true if the response is complete, or
 * has failed. */
static bool continue_building(struct net_request *q, int *units)
{
    struct long_response *response = q->response;
    bool more = true;

    while (more && *units > 0) {
        size_t before = response->len;

        more = q->plan.step(response, &q->r, q->plan.state) && !response->err;
        arena_reset(&response->scratch);
        *units -= 1 + response->work + (int)((response->len - before) / UNIT_BYTES);
        response->work = 0;
    }
    if (!charge_new_pages(response) || allowance_exceeded(&q->allowance))
        response->err = E_NOMEM;
    return !more || response->err;
}

static void cache_and_complete(struct response_queue *l, struct net_request *q)
{
    ASSERT(q->response->err || !q->response->open);
    cache_if_shareable(l->net, q->response);
    response_complete(q);
}

/* Moves a waiting response to `large` if it may grow now. */
static void try_promote_to_large(struct response_queue *l, struct net_request *q)
{
    list_each (it, &l->large) {
        const struct net_request *other = container_of(it, struct net_request, turn);

        if (other->slot == q->slot || has_same_content(other->response, q->response))
            return;
    }
    if (!share_try_reserve(&q->slot->responses, 0, loop_now(l->net->loop))) {
        atomic_store(&l->net->shared->waited_at, loop_now(l->net->loop));
        return;
    }
    q->response->share = &q->slot->responses;
    list_remove(&q->turn);
    list_add(&l->large, &q->turn);
}

static void promote_waiting_responses(struct response_queue *l)
{
    list_each_safe (it, &l->waiting)
        try_promote_to_large(l, container_of(it, struct net_request, turn));
}

/* Builds the first page of the queued responses, within one callback's units of work. A response that needs
 * more pages goes on to wait for memory. */
static void build_small_responses(struct response_queue *l)
{
    struct net_request *q;
    int units = STEP_UNITS;

    while (units > 0 && (q = list_first(&l->small, struct net_request, turn))) {
        if (!q->response) {
            units -= BEGIN_UNITS;
            begin_response(l, q);
            if (reuse_cached_response(l, q))
                continue;
        }
        const bool complete = continue_building(q, &units);

        if (complete || q->response->pages.n > 1)
            allowance_count(&q->allowance, q->response->len);
        if (allowance_exceeded(&q->allowance))
            q->response->err = E_NOMEM;
        if (complete || q->response->err) {
            cache_and_complete(l, q);
        } else if (q->response->pages.n > 1) {
            list_remove(&q->turn);
            list_add(&l->waiting, &q->turn);
            try_promote_to_large(l, q);
        }
    }
}

/* Gives one large response its turn, and moves that response to the end of the list. */
static void build_next_large_response(struct response_queue *l)
{
    struct net_request *q = list_first(&l->large, struct net_request, turn);
    int units = STEP_UNITS;

    if (!q)
        return;
    if (!reuse_cached_response(l, q)) {
        list_remove(&q->turn);
        list_add(&l->large, &q->turn);
        if (!continue_building(q, &units))
            return;
        cache_and_complete(l, q);
    }
    promote_waiting_responses(l);
}

static void build_queued_responses(struct response_queue *l)
{
    l->running = true;
    build_small_responses(l);
    build_next_large_response(l);
    l->running = false;
    if (!list_empty(&l->small) || !list_empty(&l->large))
        schedule_queue(l);
    if (!list_empty(&l->waiting) && list_empty(&l->retry.link))
        timer_set(l->net->loop, &l->retry, loop_now(l->net->loop) + MEMORY_RETRY_NS);
}

static void on_memory_retry_timer(struct timer *timer)
{
    struct response_queue *l = container_of(timer, struct response_queue, retry);

    promote_waiting_responses(l);
    build_queued_responses(l);
}

static void on_queue_scheduled(struct msg *msg)
{
    struct response_queue *l = container_of(msg, struct response_queue, msg);

    l->posted = false;
    build_queued_responses(l);
}

void long_start_if_first(struct conn *c)
{
    struct response_queue *l = &c->net->response_queue;
    struct net_request *q = list_first(&c->requests, struct net_request, r.link);

    if (!q || !q->begin || !list_empty(&q->turn))
        return;
    stopwatch_enter(&q->r.stopwatch, TIME_LOCAL, loop_now(c->net->loop));
    list_add(&l->small, &q->turn);
    if (!l->running && l->small.next == &q->turn)
        build_queued_responses(l); /* a short response is sent at once */
    else
        schedule_queue(l);
}

/* A request of this node itself has no connection on which it could wait for its turn. */
static void build_and_respond_locally(struct net_request *q)
{
    int units;

    begin_response(&q->net->response_queue, q);
    do
        units = STEP_UNITS;
    while (!continue_building(q, &units));
    q->local->err = q->response->err;
    if (!q->local->err)
        q->local->err = request_encode_long(q, q->response->n, q->response->len);
    for (int i = 0; !q->local->err && i < q->n_parts; i++)
        bytes_add(&q->local->response, q->parts[i].mem.p, q->parts[i].len);
    image_release(q);
    request_end_local(q, q->error);
}

void request_respond_long(struct request *r, void (*begin_fn)(struct request *r, struct long_plan *plan))
{
    struct net_request *q = container_of(r, struct net_request, r);

    ASSERT(!r->ended && r->out && !q->outer_request);
    q->begin = begin_fn;
    if (q->local) {
        build_and_respond_locally(q);
        return;
    }
    if (!r->conn) {
        request_end_without_response(r);
        return;
    }
    request_charge_to_conn(q);
    request_enter_phase(r, TIME_RESPONSE_QUEUE);
    r->on_close = on_response_abandoned;
    conn_flush(r->conn);
}

/* ---- responses whose elements exist already ---- */

struct listed {
    const struct proto_type *type;
    const char *v;
    int32_t n, at;
};

/* Returns the response's longest array of structs, or NULL if no array has LISTED_MIN elements. */
static const struct proto_field *find_long_array(const struct request *r)
{
    const struct proto_field *longest = NULL;
    int32_t n = LISTED_MIN - 1;

    for (int i = 0; i < r->handler->out->n_fields; i++) {
        const struct proto_field *f = &r->handler->out->fields[i];
        const struct proto_array *array = (const void *)((const char *)r->out + f->offset);
        const bool is_array_of_structs = f->flags & PROTO_ARRAY && f->kind == PROTO_STRUCT;

        if (!is_array_of_structs || !proto_in(f->versions, r->version))
            continue;
        if (proto_in(f->tagged, r->version) || array->n <= n)
            continue;
        longest = f;
        n = array->n;
    }
    return longest;
}

/* The step of a response whose elements exist already. Returns false if no element was left. */
static bool encode_next_element(struct long_response *response, struct request *r, void *state)
{
    struct listed *listed = state;

    if (listed->at == listed->n)
        return false;
    long_add(response, listed->type, listed->v + (size_t)listed->at++ * listed->type->size);
    return true;
}

static void plan_array_response(struct request *r, struct long_plan *plan)
{
    const struct proto_field *f = find_long_array(r);
    struct proto_array *array = (void *)((char *)r->out + f->offset);
    struct listed *listed = arena_alloc(&r->arena, sizeof(*listed));

    *listed = (struct listed){.type = f->sub, .v = array->v, .n = array->n};
    *plan = (struct long_plan){.array = array, .step = encode_next_element, .state = listed};
}

bool request_respond_if_long_array(struct request *r)
{
    if (r->ranges.n > 0 || !find_long_array(r))
        return false;
    request_respond_long(r, plan_array_response);
    return true;
}

void response_queue_init(struct response_queue *l, struct net *net)
{
    l->net = net;
    list_init(&l->small);
    list_init(&l->large);
    list_init(&l->waiting);
    list_init(&l->retry.link);
    l->retry.fire = on_memory_retry_timer;
}
