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
    STEP_UNITS =
        500, /* the units of work in one callback, once for small responses and once for a large one */
    UNIT_BYTES = 32, /* each piece costs one unit, plus one for this many bytes */
    BEGIN_UNITS = 20,
    LISTED_MIN = 64, /* responses with fewer elements are encoded at once */
};

struct long_response {
    struct net *net;
    int users; /* requests, while it is built or sent */
    bool kept;
    int16_t version;
    enum err err;
    int16_t first_error; /* the first error code in its elements; 0: none */
    int32_t n;           /* elements in the array */
    size_t len;          /* their size in bytes */
    VECTOR(struct bytes) pages;
    int work; /* extra work in this step */
    bool open;
    struct bytes tail; /* the rest of the open element */
    struct arena scratch;
    struct proto_explainer *explainer; /* of the request that builds it; only for encode_piece() */
    size_t max;                        /* the limit of len */
    struct share *share;               /* counts the pages; NULL: none does */
    int64_t charged;

    bool shared; /* other requests may use it; the next fields say which */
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
static struct bytes *page_with_space(struct long_response *a)
{
    struct bytes *last = a->pages.n > 0 ? &a->pages.v[a->pages.n - 1] : NULL;

    if (last && last->len <= PAGE_BYTES - PAGE_LEFT)
        return last;
    last = vector_add(a->net->heap, &a->pages);
    bytes_init(last, a->net->heap);
    (void)bytes_more(last, a->pages.n == 1 ? PAGE_FIRST : PAGE_BYTES);
    last->len = 0;
    return last;
}

static void encode_piece(struct long_response *a, const struct proto_type *t, const void *msg, bool opens)
{
    struct proto_cuts cuts = {
        .arena = opens ? &a->scratch : NULL, .max = a->max - a->len, .explainer = a->explainer};
    struct bytes *to = page_with_space(a);
    size_t before = to->len;

    a->err = proto_encode(t, a->version, msg, to, &cuts);
    if (!a->first_error)
        a->first_error = cuts.error;
    if (opens && !a->err) { /* long_close() adds what follows the cut */
        ASSERT(cuts.n == 1);
        bytes_add(&a->tail, to->p + cuts.v->at, to->len - cuts.v->at);
        to->len = cuts.v->at;
    }
    a->len += to->len - before;
    if (a->len >= a->max && !a->err)
        a->err = E_NOMEM;
}

void long_add(struct long_response *a, const struct proto_type *t, const void *msg)
{
    a->n += !a->open;
    if (!a->err)
        encode_piece(a, t, msg, false);
}

void long_open(struct long_response *a, const struct proto_type *t, const void *msg)
{
    ASSERT(!a->open);
    a->open = true;
    a->n++;
    if (!a->err)
        encode_piece(a, t, msg, true);
}

void long_close(struct long_response *a)
{
    ASSERT(a->open);
    a->open = false;
    bytes_add(page_with_space(a), a->tail.p, a->tail.len);
    a->len += a->tail.len;
    a->tail.len = 0;
}

void long_count_work(struct long_response *a, int steps)
{
    a->work += steps;
}

struct arena *long_scratch(struct long_response *a)
{
    return &a->scratch;
}

size_t long_bytes(const struct long_response *a)
{
    return a->len;
}

/* ---- one response ---- */

static struct long_response *response_new(struct net *net, const struct request *r,
                                          const struct long_plan *plan)
{
    struct long_response *a = heap_alloc(net->heap, sizeof(*a));

    a->net = net;
    a->users = 1;
    a->version = r->version;
    a->explainer = refusal_explainer(r);
    a->shared = plan->shared;
    a->handler = r->handler;
    a->listener = r->listener;
    a->image = r->net->image;
    a->config = r->net->config;
    a->flags = plan->flags;
    if (net->owner->node->authorizer) /* an ACL may apply to one address only */
        memcpy(a->ip, r->peer->ip, sizeof(a->ip));
    a->who_type = heap_copy(net->heap, r->principal->type);
    a->who_name = heap_copy(net->heap, r->principal->name);
    bytes_init(&a->tail, net->heap);
    arena_init(&a->scratch, net->heap, SIZE_MAX);
    return a;
}

static void response_free(struct long_response *a)
{
    each (page, a->pages)
        bytes_drop(page);
    vector_drop(a->net->heap, &a->pages);
    heap_free(a->net->heap, a->who_type.p);
    heap_free(a->net->heap, a->who_name.p);
    bytes_drop(&a->tail);
    arena_drop(&a->scratch);
    heap_free(a->net->heap, a);
}

static bool has_same_content(const struct long_response *a, const struct long_response *b)
{
    return a->shared && b->shared && a->handler == b->handler && a->version == b->version &&
           a->listener == b->listener && a->flags == b->flags && a->image == b->image &&
           a->config == b->config && slice_eq(a->who_type, b->who_type) &&
           slice_eq(a->who_name, b->who_name) && memcmp(a->ip, b->ip, sizeof(a->ip)) == 0;
}

/* Charges the new pages to the share. False: they exceed its limit. */
static bool charge_new_pages(struct long_response *a)
{
    int64_t more = (int64_t)a->len - a->charged;

    if (!a->share)
        return true;
    a->charged += more;
    return share_charge(a->share, more);
}

void long_response_unref(struct long_response *a)
{
    ASSERT(a->users > 0);
    if (--a->users > 0)
        return;
    if (a->share)
        (void)share_charge(a->share, -a->charged);
    a->share = NULL;
    a->charged = 0;
    if (!a->kept)
        response_free(a);
}

void long_drop_cached(struct net *net)
{
    struct long_response *a = net->response_queue.kept;

    net->response_queue.kept = NULL;
    if (!a)
        return;
    a->kept = false;
    if (a->users == 0)
        response_free(a);
}

static void cache_if_shareable(struct net *net, struct long_response *a)
{
    if (!a->shared || a->err || a->len > LONG_KEPT_BYTES || a->image != net->owner->image)
        return;
    long_drop_cached(net);
    a->kept = true;
    net->response_queue.kept = a;
}

int16_t long_first_error(const struct long_response *a)
{
    return a->first_error;
}

int long_page_count(const struct long_response *a)
{
    return a->pages.n;
}

size_t long_get_page(const struct long_response *a, int i, struct part *out)
{
    const struct bytes *b = &a->pages.v[i];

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
    struct long_response *a = q->response;
    enum err err = a->err ? a->err : request_encode_long(q, a->n, a->len); /* uses the image once more */

    list_remove(&q->turn);
    image_release(q);
    request_finish_encoded(q, err);
}

/* Uses the cached response if it is identical. True: the request is finished. */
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

/* True: the response is complete. */
static bool continue_building(struct net_request *q, int *units)
{
    struct long_response *a = q->response;
    bool more = true;

    while (more && *units > 0) {
        size_t before = a->len;

        more = q->plan.step(a, &q->r, q->plan.state) && !a->err;
        arena_reset(&a->scratch);
        *units -= 1 + a->work + (int)((a->len - before) / UNIT_BYTES);
        a->work = 0;
    }
    if (!charge_new_pages(a) || allowance_exceeded(&q->allowance))
        a->err = E_NOMEM;
    return !more || a->err;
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

static void build_small_responses(struct response_queue *l)
{
    struct net_request *q;
    int units = STEP_UNITS;

    while (units > 0 && (q = list_first(&l->small, struct net_request, turn))) {
        bool complete;

        if (!q->response) {
            units -= BEGIN_UNITS;
            begin_response(l, q);
            if (reuse_cached_response(l, q))
                continue;
        }
        complete = continue_building(q, &units);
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
    q->local->err =
        q->response->err ? q->response->err : request_encode_long(q, q->response->n, q->response->len);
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

/* Finds the response's longest array of structs. NULL: none is long. */
static const struct proto_field *find_long_array(const struct request *r)
{
    const struct proto_field *longest = NULL;
    int32_t n = LISTED_MIN - 1;

    for (int i = 0; i < r->handler->out->n_fields; i++) {
        const struct proto_field *f = &r->handler->out->fields[i];
        const struct proto_array *a = (const void *)((const char *)r->out + f->offset);

        if (!(f->flags & PROTO_ARRAY) || f->kind != PROTO_STRUCT || !proto_in(f->versions, r->version) ||
            proto_in(f->tagged, r->version) || a->n <= n)
            continue;
        longest = f;
        n = a->n;
    }
    return longest;
}

/* False: no element was left. */
static bool encode_next_element(struct long_response *a, struct request *r, void *state)
{
    struct listed *l = state;

    if (l->at == l->n)
        return false;
    long_add(a, l->type, l->v + (size_t)l->at++ * l->type->size);
    return true;
}

static void plan_array_response(struct request *r, struct long_plan *plan)
{
    const struct proto_field *f = find_long_array(r);
    struct proto_array *a = (void *)((char *)r->out + f->offset);
    struct listed *l = arena_alloc(&r->arena, sizeof(*l));

    *l = (struct listed){.type = f->sub, .v = a->v, .n = a->n};
    *plan = (struct long_plan){.array = a, .step = encode_next_element, .state = l};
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
