#include "metadata/controller.h"
#include "base/check.h"
#include "base/fairness/turns.h"
#include "metadata/batches.h"
#include "metadata/image_check.h"
#include "metadata/program.h"
#include "proto/wire.h"

/* Invariants, numbered as in controller.h:
 * 1. tip is sealed and equals the image of the newest batch in flight, or `image` if none is.
 * 2. `held` is sorted by `after`, and none of those offsets has committed yet.
 * 3. flight[first …] in order of offsets; next_offset follows the last of them.
 * 4. `current` is the request whose decision isn't complete or whose records aren't all in a batch; nothing
 *    else is decided meanwhile. Between turns a batch is open (`open_batch`) only while there is a current
 *    request.
 * 5. A controller that doesn't lead has nothing waiting, held or in flight.
 * 6. While it leads, a transaction is open in the tip only for `current`. One that an earlier leader left
 *    open is aborted before anything is decided. */

enum { DECISIONS_MAX = 64 }; /* in one turn */

/* A batch that is being filled. */
struct open_batch {
    struct image *draft; /* NULL: no record yet */
    struct bytes values;
    size_t ends[CTL_BATCH_MAX];
    int n;
    bool ends_with_abort; /* see can_use_transactions() */
};

struct controller {
    struct heap *heap;
    const struct ctl_rules *rules;
    const struct ctl_ops *ops;
    void *arg;
    struct free_list free_list;
    struct image *image;
    struct image *tip;
    bool leads;
    int32_t epoch;
    int64_t next_offset;
    int64_t committed;
    struct list waiting_nodes; /* their requests are decided first */
    struct turns waiting_clients;
    struct list held;
    struct ctl_batch flight[CTL_FLIGHT_MAX];
    int first;
    int n_flight;
    struct ctl_request *current;
    struct ctl_out out; /* the current decision; its records from `at` on aren't in a batch yet */
    int at;
    bool begun;  /* the current decision has begun a transaction */
    int written; /* records of the current decision that are in batches */
    struct arena work;
    struct open_batch open_batch;
    struct quota_spending spending; /* the mutation quota of the current request */
    struct quota_buckets buckets;
};

struct controller *ctl_new(struct heap *h, const struct ctl_rules *rules, const struct ctl_ops *ops,
                           void *arg)
{
    struct controller *c = heap_alloc(h, sizeof(*c));

    c->heap = h;
    c->rules = rules;
    c->ops = ops;
    c->arg = arg;
    c->committed = -1;
    free_list_init(&c->free_list, h);
    list_init(&c->waiting_nodes);
    turns_init(&c->waiting_clients, h);
    list_init(&c->held);
    arena_init(&c->work, h, SIZE_MAX);
    for (int i = 0; i < CTL_FLIGHT_MAX; i++) {
        c->flight[i].slot = i;
        bytes_init(&c->flight[i].bytes, h);
    }
    bytes_init(&c->open_batch.values, h);
    c->image = image_new(&c->free_list);
    image_seal(c->image);
    c->tip = image_ref(c->image);
    return c;
}

void ctl_drop(struct controller *c)
{
    ASSERT(ctl_is_idle(c));
    image_unref(c->tip, &c->free_list);
    image_unref(c->image, &c->free_list);
    free_list_drain(&c->free_list);
    for (int i = 0; i < CTL_FLIGHT_MAX; i++)
        bytes_drop(&c->flight[i].bytes);
    bytes_drop(&c->open_batch.values);
    turns_drop(&c->waiting_clients);
    arena_drop(&c->work);
    heap_free(c->heap, c);
}

struct free_list *ctl_free_list(struct controller *c)
{
    return &c->free_list;
}

struct image *ctl_image(const struct controller *c)
{
    return image_settled(c->image);
}

bool ctl_in_transaction(const struct controller *c)
{
    return c->image->before != NULL;
}

const struct image *ctl_tip(const struct controller *c)
{
    return c->tip;
}

static bool has_waiting(const struct controller *c)
{
    return !list_empty(&c->waiting_nodes) || !turns_empty(&c->waiting_clients);
}

static struct ctl_request *take_waiting(struct controller *c)
{
    struct list *link =
        list_empty(&c->waiting_nodes) ? turns_take(&c->waiting_clients) : c->waiting_nodes.next;

    list_remove(link);
    return container_of(link, struct ctl_request, link);
}

bool ctl_is_idle(const struct controller *c)
{
    return !has_waiting(c) && list_empty(&c->held) && !c->current && c->n_flight == 0;
}

static bool invariant_holds(const struct controller *c)
{
    const struct image *last =
        c->n_flight ? c->flight[(c->first + c->n_flight - 1) % CTL_FLIGHT_MAX].image : c->image;

    if (!c->leads && !ctl_is_idle(c))
        return false;
    return c->tip == last && c->tip->sealed &&
           (c->n_flight || !c->leads || c->committed == c->next_offset - 1);
}

static void replace_image(struct controller *c, struct image **at, struct image *by)
{
    image_unref(*at, &c->free_list);
    *at = by;
}

/* ---- the committed log ---- */

void ctl_load_image(struct controller *c, struct image *image)
{
    ASSERT(ctl_is_idle(c) && !c->leads);
    c->committed = image->offset;
    replace_image(c, &c->image, image);
    replace_image(c, &c->tip, image_ref(image));
}

void ctl_become_leader(struct controller *c, int32_t epoch, int64_t next_offset)
{
    ASSERT(ctl_is_idle(c));
    c->leads = true;
    c->epoch = epoch;
    c->next_offset = next_offset;
    c->committed = next_offset - 1;
}

/* The quorum has appended a control batch of its own, so the controller's next record gets `next_offset`. */
void ctl_skip_control_batch(struct controller *c, int64_t next_offset)
{
    int64_t skipped = next_offset - c->next_offset;

    ASSERT(c->leads && skipped > 0);
    list_each (it, &c->held) { /* requests in the open batch move after the control batch */
        struct ctl_request *r = container_of(it, struct ctl_request, link);

        if (r->after >= c->next_offset)
            r->after += skipped;
    }
    if (c->open_batch.n > 0)
        c->open_batch.draft->offset += skipped;
    c->next_offset = next_offset;
    if (c->n_flight == 0)
        c->committed = next_offset - 1;
    ASSERT(invariant_holds(c));
}

static void fail_all_requests(struct list *requests)
{
    while (!list_empty(requests)) {
        struct ctl_request *r = list_first(requests, struct ctl_request, link);

        list_remove(&r->link);
        r->done(r, E_NOT_CONTROLLER);
    }
}

static void open_batch_clear(struct open_batch *f)
{
    f->draft = NULL;
    f->values.len = 0;
    f->n = 0;
    f->ends_with_abort = false;
}

void ctl_on_leadership_lost(struct controller *c)
{
    struct list failed;

    list_init(&failed);
    list_take(&failed, &c->held);
    if (c->current)
        list_add(&failed, &c->current->link);
    while (has_waiting(c))
        list_add(&failed, &take_waiting(c)->link);
    c->leads = c->begun = false;
    c->current = NULL;
    if (c->open_batch.draft)
        image_unref(c->open_batch.draft, &c->free_list);
    open_batch_clear(&c->open_batch);
    for (; c->n_flight > 0; c->n_flight--) {
        image_unref(c->flight[c->first].image, &c->free_list);
        c->flight[c->first].busy = false;
        c->first = (c->first + 1) % CTL_FLIGHT_MAX;
    }
    replace_image(c, &c->tip, image_ref(c->image));
    arena_reset(&c->work);
    fail_all_requests(&failed);
    ASSERT(invariant_holds(c));
}

enum err ctl_replay_batch(struct controller *c, struct slice batch, char why[REFUSAL_TEXT_MAX])
{
    struct image *draft = image_draft(c->image, &c->free_list);
    enum err err;

    ASSERT(!c->leads);
    err = image_replay_batch(draft, &c->free_list, batch, &c->work, why);
    image_seal(draft);
    if (err) {
        image_unref(draft, &c->free_list);
    } else {
        c->committed = draft->offset;
        replace_image(c, &c->image, draft);
        replace_image(c, &c->tip, image_ref(draft));
    }
    arena_reset(&c->work);
    return err;
}

/* ---- deciding ---- */

void ctl_submit(struct controller *c, struct ctl_request *r)
{
    if (!c->leads)
        r->done(r, E_NOT_CONTROLLER);
    else if (r->of_client)
        turns_add(&c->waiting_clients, r->client ? map_hash(0, r->client->user) : 0, &r->link);
    else
        list_add(&c->waiting_nodes, &r->link);
}

/* Returns false if the request is being decided and can't be cancelled any more. */
bool ctl_cancel(struct controller *c, struct ctl_request *r)
{
    if (r == c->current)
        return false;
    list_remove(&r->link);
    return true;
}

/* Holds the response until everything that it was decided on has committed, up to offset `last`. */
static void hold_response(struct controller *c, struct ctl_request *r, int64_t last)
{
    r->after = last;
    r->changed = c->written > 0;
    list_add(&c->held, &r->link);
    if (c->ops->decided)
        c->ops->decided(c->arg, r);
}

static void release_responses(struct controller *c)
{
    struct ctl_request *r;

    while ((r = list_first(&c->held, struct ctl_request, link)) && r->after <= c->committed) {
        list_remove(&r->link);
        r->done(r, r->err);
    }
}

static const struct image *newest_image(const struct controller *c)
{
    return c->open_batch.draft ? c->open_batch.draft : c->tip;
}

/* Decisions refuse what metadata.version lacks, each with Kafka's error. If one forgets that, its records
 * still don't reach the log, where they would stop Kafka's nodes and older ones of weir. */
static bool metadata_version_allows_records(const struct controller *c)
{
    int level = image_feature(newest_image(c), FEATURE_METADATA);

    for (int i = 0; i < c->out.records.n && level > 0; i++) /* 0: these are the cluster's first records */
        if (record_metadata_version(&c->out.records.v[i].record) > level)
            return false;
    return true;
}

/* Runs the next step of the current decision on the newest state. Its records wait in c->out. */
static void continue_decision(struct controller *c)
{
    struct ctl_request *r = c->current;

    arena_reset(&c->work);
    c->out.epoch = c->epoch;
    c->out.base_offset = c->next_offset + c->open_batch.n;
    memset(&c->out.records, 0, sizeof(c->out.records));
    c->out.cost = 0;
    c->out.reserved = 0;
    c->out.more = false;
    c->at = 0;
    r->decide(newest_image(c), r->in, r->out, &c->out);
    if (allowance_exceeded(r->arena->allowance))
        r->err = E_NOMEM;
    else if (!metadata_version_allows_records(c))
        r->err = E_UNSUPPORTED_VERSION;
    if (r->err) {
        c->out.records.n = 0;
        c->out.more = false;
    }
    if (c->out.no_memory && !c->out.more && c->ops->no_memory)
        c->ops->no_memory(c->arg);
}

/* The client's quota controller_mutation_rate. NULL: it has none. */
static struct quota_spending *client_mutation_quota(struct controller *c, const struct ctl_request *r,
                                                    int64_t now_ms)
{
    struct quota_limit limit;

    if (!r->client || !quota_of_client(newest_image(c), r->client, QUOTA_MUTATIONS, &limit))
        return NULL;
    c->spending = (struct quota_spending){
        .bucket = quota_bucket_of(&c->buckets, r->client, &limit, c->rules->mutation_burst_s, now_ms),
        .per_second = limit.per_second,
        .permissive = r->quota_permissive,
        .strict = r->quota_strict};
    return &c->spending;
}

static void begin_next_decision(struct controller *c, int64_t now_ms)
{
    struct ctl_request *r = take_waiting(c);

    c->current = r;
    c->out = (struct ctl_out){.rules = c->rules,
                              .user = r->user,
                              .arena = r->arena,
                              .work = &c->work,
                              .now_ms = now_ms,
                              .version = r->version,
                              .quota = client_mutation_quota(c, r, now_ms)};
    c->at = c->written = 0;
    r->err = E_OK;
    c->ops->random(c->arg, c->out.seed);
    continue_decision(c);
}

/* A transaction shows all of its records at once, so they may be in different batches. */
static bool is_glued_to_previous(const struct controller *c, int i)
{
    return c->out.records.v[i].glued && !c->begun;
}

/* How many of the current records fit into `max` without separating glued ones. */
static int records_that_fit(const struct controller *c, int max)
{
    int left = c->out.records.n - c->at;
    int n = min(left, max);

    while (n > 0 && n < left && is_glued_to_previous(c, c->at + n))
        n--;
    return n;
}

static void add_record_to_batch(struct controller *c, const struct meta_record *r, int64_t now_ms)
{
    struct open_batch *f = &c->open_batch;

    ASSERT(f->n < CTL_BATCH_MAX);
    if (!f->draft)
        f->draft = image_draft(c->tip, &c->free_list);
    f->draft->epoch = c->epoch;
    f->draft->append_ms = now_ms;
    f->draft->offset = c->next_offset + f->n - 1;
    /* Such a record would stop every node at every start. */
    ASSERT(!image_check_record(f->draft, r, &c->work));
    if (c->current && c->ops->record)
        c->ops->record(c->arg, c->current, f->draft, r);
    image_replay(f->draft, &c->free_list, r);
    ASSERT(f->draft->early_partitions.count == 0);
    record_encode(r, &f->values);
    f->ends[f->n] = f->values.len;
    f->ends_with_abort = r->type == RECORD_ABORT_TRANSACTION;
    f->draft->offset = c->next_offset + f->n++;
}

/* Returns true if the batch is full. Its size is limited because voters receive nothing else from the leader
 * while it is sent. During a very large batch they would consider the leader dead. */
static bool is_batch_full(const struct controller *c)
{
    return c->open_batch.n == CTL_BATCH_MAX || c->open_batch.values.len >= CTL_BATCH_BYTES ||
           c->open_batch.ends_with_abort;
}

/* Puts up to n records into the batch until it is full, and returns how many. Glued records stay together. */
static int fill_batch(struct controller *c, int n, int64_t now_ms)
{
    int i = 0;

    while (i < n && (!is_batch_full(c) || is_glued_to_previous(c, c->at + i)))
        add_record_to_batch(c, &c->out.records.v[c->at + i++].record, now_ms);
    c->at += i;
    c->written += i;
    return i;
}

/* ---- transactions ---- */

/* Aborts a transaction that another leader left open. */
static void abort_inherited_transaction(struct controller *c, int64_t now_ms)
{
    struct meta_record r = {.type = RECORD_ABORT_TRANSACTION,
                            .abort_transaction.reason = SLICE("its controller doesn't lead any more")};

    if (!c->current && newest_image(c)->before)
        add_record_to_batch(c, &r, now_ms);
}

/* Returns true if the records of the current step don't fit into the batch. */
static bool exceeds_batch(struct controller *c)
{
    struct bytes b;
    bool over = c->out.records.n > CTL_BATCH_MAX - c->open_batch.n;

    bytes_init(&b, c->heap);
    for (int i = 0; i < c->out.records.n && !over; i++) {
        record_encode(&c->out.records.v[i].record, &b);
        over = c->open_batch.values.len + b.len > CTL_BATCH_BYTES;
    }
    bytes_drop(&b);
    return over;
}

/* Kafka applies an aborted transaction if it reads the abort together with a later record. So there are no
 * transactions while one of its brokers is registered. For the nodes of Kafka that come later, each abort is
 * followed by a snapshot (image.abort_end). */
static bool can_use_transactions(const struct image *i)
{
    struct image_brokers w = image_brokers_all(i);
    const struct image_broker *b;

    while ((b = image_brokers_next(&w)))
        if (program_of_features(b->reg.features, b->reg.n_features) == PROGRAM_KAFKA)
            return false;
    return image_feature(i, FEATURE_METADATA) >= METADATA_VERSION_BEGIN_END;
}

/* Returns true before a decision's first record, if all its records must apply together and may not fit into
 * the batch. */
static bool needs_transaction(struct controller *c)
{
    return c->out.together && !c->begun && !c->written && c->out.records.n > 0 &&
           (c->out.more || exceeds_batch(c));
}

static void begin_transaction_if_possible(struct controller *c, int64_t now_ms)
{
    struct meta_record r = {.type = RECORD_BEGIN_TRANSACTION,
                            .begin_transaction.name = SLICE(c->out.together)};

    c->begun = can_use_transactions(newest_image(c));
    if (c->begun)
        add_record_to_batch(c, &r, now_ms);
}

static void end_transaction_if_begun(struct controller *c, int64_t now_ms)
{
    struct meta_record end = {.type = RECORD_END_TRANSACTION};
    struct meta_record abort = {.type = RECORD_ABORT_TRANSACTION,
                                .abort_transaction.reason = SLICE("its request has failed")};

    if (c->begun)
        add_record_to_batch(c, c->current->err ? &abort : &end, now_ms);
    c->begun = false;
}

static void propose_batch(struct controller *c, int64_t now_ms)
{
    struct open_batch *f = &c->open_batch;
    struct ctl_batch *b = &c->flight[(c->first + c->n_flight) % CTL_FLIGHT_MAX];
    struct batch_place at = {.base_offset = c->next_offset, .epoch = c->epoch, .now_ms = now_ms};
    struct arena a;

    ASSERT(!b->busy && c->n_flight < CTL_FLIGHT_MAX);
    ASSERT(f->n > 0 && f->n <= CTL_BATCH_MAX); /* followers apply a batch in one turn */
    image_seal(f->draft);
    b->busy = true;
    b->base_offset = c->next_offset;
    b->last_offset = c->next_offset + f->n - 1;
    b->image = f->draft;
    b->bytes.len = 0;
    arena_init(&a, c->heap, SIZE_MAX);
    batches_write_data(&at, bytes_slice(&f->values), f->ends, f->n, &a, &b->bytes);
    arena_drop(&a);
    replace_image(c, &c->tip, image_ref(f->draft));
    c->next_offset += f->n;
    open_batch_clear(f);
    c->n_flight++;
    c->ops->propose(c->arg, b);
}

/* Decides requests and fills the batch, up to the work limit of one turn. Returns true if the batch is
 * full. */
static bool decide_and_fill_batch(struct controller *c, int64_t now_ms)
{
    const bool continues_decision = c->current != NULL;
    int work = 0;

    for (int i = 0; i < DECISIONS_MAX && work < CTL_STEP_MAX; i++) {
        int n;

        if (is_batch_full(c))
            return true;
        if (!c->current) {
            if (!has_waiting(c))
                return false;
            begin_next_decision(c, now_ms);
            work += c->current->cost;
        } else if (c->at == c->out.records.n && c->out.more) {
            continue_decision(c);
        }
        if (needs_transaction(c)) {
            if (c->open_batch.n > 0) /* Kafka 3.9 may write a snapshot that ends where a transaction begins */
                return true;
            begin_transaction_if_possible(c, now_ms);
        }
        n = records_that_fit(c, c->open_batch.n + CTL_STEP_MAX < CTL_BATCH_MAX
                                    ? CTL_STEP_MAX
                                    : CTL_BATCH_MAX - c->open_batch.n);
        if (n == 0) /* glued records may be more than one step */
            n = records_that_fit(c, CTL_BATCH_MAX - c->open_batch.n);
        ASSERT(n > 0 || c->open_batch.n > 0 ||
               c->out.records.n == c->at); /* otherwise the glued records fit into no batch */
        n = fill_batch(c, n, now_ms);
        if (n == 0 && c->at < c->out.records.n)
            return true;
        work += n + c->out.cost;
        if (c->at < c->out.records.n || c->out.more || (c->begun && c->open_batch.n == CTL_BATCH_MAX))
            continue;
        end_transaction_if_begun(c, now_ms);
        hold_response(c, c->current, c->next_offset + c->open_batch.n - 1);
        c->current = NULL;
        if (continues_decision) /* another long one would keep the batch open again */
            break;
    }
    return is_batch_full(c);
}

/* Decides waiting requests for one turn of the loop and proposes their records. Returns true if more can be
 * done at once. */
bool ctl_decide_waiting(struct controller *c, int64_t now_ms)
{
    bool full;

    if (!c->leads || c->n_flight == CTL_FLIGHT_MAX)
        return false;
    abort_inherited_transaction(c, now_ms);
    full = decide_and_fill_batch(c, now_ms);
    /* Earlier decisions wait for a long one only if it has records in their batch. */
    if (c->open_batch.draft && (full || !c->current || (c->written == 0 && !c->begun)))
        propose_batch(c, now_ms);
    release_responses(c);
    ASSERT(invariant_holds(c));
    return c->n_flight < CTL_FLIGHT_MAX && (c->current || has_waiting(c));
}

/* The log has committed up to `offset`: sends the responses that waited for it. Returns true if the image has
 * changed. */
bool ctl_on_committed(struct controller *c, int64_t offset)
{
    struct image *before = image_ref(ctl_image(c));
    bool moved;

    while (c->n_flight > 0 && c->flight[c->first].last_offset <= offset) {
        struct ctl_batch *b = &c->flight[c->first];

        c->committed = b->last_offset;
        replace_image(c, &c->image, b->image);
        b->busy = false;
        c->first = (c->first + 1) % CTL_FLIGHT_MAX;
        c->n_flight--;
    }
    moved = ctl_image(c) != before;
    image_unref(before, &c->free_list);
    if (c->n_flight == 0 && c->leads)
        c->committed = c->next_offset - 1; /* only control batches can follow our last batch */
    release_responses(c);
    ASSERT(invariant_holds(c));
    return moved;
}
