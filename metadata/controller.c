#include "metadata/controller.h"
#include "base/check.h"
#include "base/fairness/turns.h"
#include "metadata/batches.h"
#include "metadata/image_check.h"
#include "metadata/program.h"
#include "proto/wire.h"

/* The sections of this file follow a request: it waits, is decided, its records fill a batch, that batch is
 * proposed, and the response is sent when the batch has committed.
 *
 * Invariants:
 * 1. `tip` is sealed. It is the image of the newest batch in flight, or `image` if no batch is in flight.
 * 2. `held` is sorted by ctl_request.after, and none of those offsets has committed yet.
 * 3. The batches in flight begin at flight[first], in the order of their offsets. next_offset follows the
 *    last of those batches.
 * 4. `current` is the request whose decision isn't complete, or whose records aren't all in a batch yet. No
 *    other request is decided meanwhile. Between two turns of the loop, `open_batch` has records only while
 *    there is a current request.
 * 5. A controller that doesn't lead has no request that waits or is held, and no batch in flight.
 * 6. While the controller leads, a transaction is open in the tip only for `current`. A transaction that an
 *    earlier leader has left open is aborted before any request is decided. */

enum { DECISIONS_MAX = 64 }; /* the most decisions, or steps of a decision, in one turn of the loop */

/* The batch that is being filled, and hasn't been proposed yet. */
struct open_batch {
    struct image *draft;        /* the tip with the batch's records applied; NULL while the batch is empty */
    struct bytes values;        /* the encoded records, one after the other */
    size_t ends[CTL_BATCH_MAX]; /* the position in `values` at which each record ends */
    int n;
    bool ends_with_abort; /* no record may follow in this batch; see can_use_transactions() */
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
    int64_t next_offset;       /* the offset of the first record in `open_batch` */
    int64_t committed;         /* the last offset that has committed */
    struct list waiting_nodes; /* requests of nodes, which are decided first */
    struct turns waiting_clients;
    struct list held;                        /* decided requests whose responses wait for a commit */
    struct ctl_batch flight[CTL_FLIGHT_MAX]; /* a ring of the batches in flight */
    int first;
    int n_flight;
    struct ctl_request *current;
    struct ctl_out out;         /* the output of the current decision's last step */
    int next_record;            /* the first record of `out` that isn't in a batch yet */
    bool has_begun_transaction; /* for the current decision */
    int written;                /* how many records of the current decision are in batches */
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

/* Removes the request that is to be decided next from its queue, and returns it. Some request must wait. */
static struct ctl_request *take_waiting(struct controller *c)
{
    struct list *link = c->waiting_nodes.next;

    if (list_empty(&c->waiting_nodes))
        link = turns_take(&c->waiting_clients);
    list_remove(link);
    return container_of(link, struct ctl_request, link);
}

bool ctl_is_idle(const struct controller *c)
{
    const bool has_requests = has_waiting(c) || c->current || !list_empty(&c->held);

    return !has_requests && c->n_flight == 0;
}

/* Checks invariants 1 and 5, and that a leader without batches in flight has committed all its offsets. */
static bool invariant_holds(const struct controller *c)
{
    const struct image *newest =
        c->n_flight ? c->flight[(c->first + c->n_flight - 1) % CTL_FLIGHT_MAX].image : c->image;

    if (c->tip != newest || !c->tip->sealed)
        return false;
    if (!c->leads)
        return ctl_is_idle(c);
    return c->n_flight > 0 || c->committed == c->next_offset - 1;
}

/* Releases the image *at, and stores `by` there. Takes over the caller's reference to `by`. */
static void replace_image(struct controller *c, struct image **at, struct image *by)
{
    image_unref(*at, &c->free_list);
    *at = by;
}

/* ---- loading, following and leading ---- */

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

void ctl_skip_control_batch(struct controller *c, int64_t next_offset)
{
    const int64_t skipped = next_offset - c->next_offset;

    ASSERT(c->leads && skipped > 0);
    /* The open batch now lands behind the control batch, so the responses that wait for its records wait for
     * higher offsets. */
    list_each (it, &c->held) {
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

static void open_batch_clear(struct open_batch *batch)
{
    batch->draft = NULL;
    batch->values.len = 0;
    batch->n = 0;
    batch->ends_with_abort = false;
}

void ctl_on_leadership_lost(struct controller *c)
{
    struct list failed;

    /* The requests are failed last, when the state is consistent again, because a callback may submit a new
     * request. */
    list_init(&failed);
    list_take(&failed, &c->held);
    if (c->current)
        list_add(&failed, &c->current->link);
    while (has_waiting(c))
        list_add(&failed, &take_waiting(c)->link);
    c->leads = c->has_begun_transaction = false;
    c->current = NULL;

    /* The records that haven't committed are forgotten. If the next leader commits them after all, they come
     * back through ctl_replay_batch(). */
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
    ASSERT(!c->leads);
    struct image *draft = image_draft(c->image, &c->free_list);
    const enum err err = image_replay_batch(draft, &c->free_list, batch, &c->work, why);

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

/* ---- 1. a request waits ---- */

void ctl_submit(struct controller *c, struct ctl_request *r)
{
    if (!c->leads)
        r->done(r, E_NOT_CONTROLLER);
    else if (r->of_client)
        turns_add(&c->waiting_clients, r->client ? map_hash(0, r->client->user) : 0, &r->link);
    else
        list_add(&c->waiting_nodes, &r->link);
}

bool ctl_cancel(struct controller *c, struct ctl_request *r)
{
    if (r == c->current)
        return false;
    list_remove(&r->link);
    return true;
}

/* ---- 2. the request is decided ---- */

/* Returns the metadata with all records so far, including those of the open batch. */
static const struct image *newest_image(const struct controller *c)
{
    return c->open_batch.draft ? c->open_batch.draft : c->tip;
}

/* Returns true if the cluster's metadata.version knows all records of the current step. Each decision itself
 * refuses what that version lacks, with Kafka's error. If a decision forgets that, this check keeps its
 * records out of the log, where they would stop Kafka's nodes and older nodes of weir. */
static bool metadata_version_allows_records(const struct controller *c)
{
    const int level = image_feature(newest_image(c), FEATURE_METADATA);

    if (level <= 0) /* these are the cluster's first records, which set the version */
        return true;
    each (emitted, c->out.records)
        if (record_metadata_version(&emitted->record) > level)
            return false;
    return true;
}

/* Runs the next step of the current decision on the newest metadata. The step's records then wait in c->out,
 * until fill_batch() takes them. A step that fails writes no records, and ends its decision. */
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
    c->next_record = 0;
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

/* Returns the client's quota controller_mutation_rate for the decision to charge, or NULL if the client has
 * no such quota. */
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

/* Makes the next waiting request the current one, and runs the first step of its decision. */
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
    c->next_record = c->written = 0;
    r->err = E_OK;
    c->ops->random(c->arg, c->out.seed);
    continue_decision(c);
}

/* ---- 3. the decision's records fill the open batch ---- */

/* Returns true if record `i` of the current step must be in the same batch as the record before it. A
 * transaction shows all of its records at once, so those may be in different batches. */
static bool is_glued_to_previous(const struct controller *c, int i)
{
    return c->out.records.v[i].glued && !c->has_begun_transaction;
}

static int records_left(const struct controller *c)
{
    return c->out.records.n - c->next_record;
}

/* Returns how many of the current step's remaining records can be taken, if at most `max` are taken and glued
 * records stay together. */
static int records_that_fit(const struct controller *c, int max)
{
    const int left = records_left(c);
    int n = min(left, max);

    while (n > 0 && n < left && is_glued_to_previous(c, c->next_record + n))
        n--;
    return n;
}

/* Returns how many of the current step's remaining records go into the batch in one go. That is at most
 * CTL_STEP_MAX, so that the turn stays short, unless more records than that are glued together. */
static int records_to_add(const struct controller *c)
{
    const int room = CTL_BATCH_MAX - c->open_batch.n;
    int n = records_that_fit(c, min(room, CTL_STEP_MAX));

    if (n == 0)
        n = records_that_fit(c, room);
    /* No decision glues more records together than an empty batch can hold. */
    ASSERT(n > 0 || c->open_batch.n > 0 || records_left(c) == 0);
    return n;
}

/* Encodes the record into the open batch. Also applies the record to that batch's draft, so that the next
 * decision sees the record. */
static void add_record_to_batch(struct controller *c, const struct meta_record *r, int64_t now_ms)
{
    struct open_batch *batch = &c->open_batch;
    const int64_t offset = c->next_offset + batch->n;

    ASSERT(c->leads && batch->n < CTL_BATCH_MAX);
    if (!batch->draft)
        batch->draft = image_draft(c->tip, &c->free_list);
    batch->draft->epoch = c->epoch;
    batch->draft->append_ms = now_ms;
    batch->draft->offset = offset - 1; /* replay expects the offset of the previous record */

    /* An invalid record in the log would stop every node at every start. It is better that only this node
     * stops. */
    ASSERT(!image_check_record(batch->draft, r, &c->work));
    if (c->current && c->ops->record)
        c->ops->record(c->arg, c->current, batch->draft, r);
    image_replay(batch->draft, &c->free_list, r);
    ASSERT(batch->draft->early_partitions.count == 0); /* decisions create partitions in their order */
    batch->draft->offset = offset;

    record_encode(r, &batch->values);
    batch->ends[batch->n++] = batch->values.len;
    batch->ends_with_abort = r->type == RECORD_ABORT_TRANSACTION;
}

/* Returns true if the open batch is full. A batch's size is limited because the voters receive nothing else
 * from the leader while the batch is sent. During a very large batch, the voters would consider the leader
 * dead. */
static bool is_batch_full(const struct controller *c)
{
    return c->open_batch.n == CTL_BATCH_MAX || c->open_batch.values.len >= CTL_BATCH_BYTES ||
           c->open_batch.ends_with_abort;
}

/* Puts up to `n` records of the current step into the open batch, until that batch is full, and returns how
 * many. A glued record follows its predecessor even into a batch that has enough bytes. */
static int fill_batch(struct controller *c, int n, int64_t now_ms)
{
    int added = 0;

    for (; added < n; added++) {
        const int i = c->next_record + added;

        if (is_batch_full(c) && !is_glued_to_previous(c, i))
            break;
        add_record_to_batch(c, &c->out.records.v[i].record, now_ms);
    }
    c->next_record += added;
    c->written += added;
    return added;
}

/* ---- a large decision becomes a transaction ---- */

/* Aborts a transaction that an earlier leader has left open (invariant 6). */
static void abort_inherited_transaction(struct controller *c, int64_t now_ms)
{
    struct meta_record r = {.type = RECORD_ABORT_TRANSACTION,
                            .abort_transaction.reason = SLICE("its controller doesn't lead any more")};

    if (!c->current && newest_image(c)->before)
        add_record_to_batch(c, &r, now_ms);
}

/* Returns true if the records of the current step don't fit into the open batch, by their number or by their
 * bytes. */
static bool exceeds_batch(struct controller *c)
{
    struct bytes encoded;
    bool exceeds = c->out.records.n > CTL_BATCH_MAX - c->open_batch.n;

    bytes_init(&encoded, c->heap);
    for (int i = 0; i < c->out.records.n && !exceeds; i++) {
        record_encode(&c->out.records.v[i].record, &encoded);
        exceeds = c->open_batch.values.len + encoded.len > CTL_BATCH_BYTES;
    }
    bytes_drop(&encoded);
    return exceeds;
}

/* Returns true if all brokers can handle a metadata transaction. Kafka applies an aborted transaction if it
 * reads the abort together with a later record. So there are no transactions while a Kafka broker is
 * registered. For Kafka's nodes that join later, each abort ends its batch, and is followed by a snapshot
 * (image.abort_end). */
static bool can_use_transactions(const struct image *i)
{
    struct image_brokers brokers = image_brokers_all(i);

    for (const struct image_broker *b; (b = image_brokers_next(&brokers));)
        if (program_of_features(b->reg.features, b->reg.n_features) == PROGRAM_KAFKA)
            return false;
    return image_feature(i, FEATURE_METADATA) >= METADATA_VERSION_BEGIN_END;
}

/* Returns true if a transaction must begin now: the current decision is about to write its first record, all
 * its records must apply together, and those records may not fit into the open batch. */
static bool needs_transaction(struct controller *c)
{
    const bool is_at_first_record = !c->has_begun_transaction && c->written == 0 && c->out.records.n > 0;

    if (!c->out.together || !is_at_first_record)
        return false;
    return c->out.more || exceeds_batch(c);
}

static void begin_transaction_if_possible(struct controller *c, int64_t now_ms)
{
    struct meta_record r = {.type = RECORD_BEGIN_TRANSACTION,
                            .begin_transaction.name = SLICE(c->out.together)};

    c->has_begun_transaction = can_use_transactions(newest_image(c));
    if (c->has_begun_transaction)
        add_record_to_batch(c, &r, now_ms);
}

static void end_transaction_if_begun(struct controller *c, int64_t now_ms)
{
    struct meta_record end = {.type = RECORD_END_TRANSACTION};
    struct meta_record abort = {.type = RECORD_ABORT_TRANSACTION,
                                .abort_transaction.reason = SLICE("its request has failed")};

    if (c->has_begun_transaction)
        add_record_to_batch(c, c->current->err ? &abort : &end, now_ms);
    c->has_begun_transaction = false;
}

/* ---- 4. the batch is proposed ---- */

/* Hands the open batch to the quorum. The batch is in flight from now on, and its image becomes the tip. */
static void propose_batch(struct controller *c, int64_t now_ms)
{
    struct open_batch *filled = &c->open_batch;
    struct ctl_batch *b = &c->flight[(c->first + c->n_flight) % CTL_FLIGHT_MAX];
    const struct batch_place place = {.base_offset = c->next_offset, .epoch = c->epoch, .now_ms = now_ms};
    struct arena a;

    ASSERT(!b->busy && c->n_flight < CTL_FLIGHT_MAX);
    ASSERT(filled->n > 0 && filled->n <= CTL_BATCH_MAX); /* followers apply a batch in one turn */
    image_seal(filled->draft);
    b->busy = true;
    b->base_offset = c->next_offset;
    b->last_offset = c->next_offset + filled->n - 1;
    b->image = filled->draft;
    b->bytes.len = 0;
    arena_init(&a, c->heap, SIZE_MAX);
    batches_write_data(&place, bytes_slice(&filled->values), filled->ends, filled->n, &a, &b->bytes);
    arena_drop(&a);
    replace_image(c, &c->tip, image_ref(filled->draft));
    c->next_offset += filled->n;
    open_batch_clear(filled);
    c->n_flight++;
    c->ops->propose(c->arg, b);
}

/* ---- 5. the response waits for the commit ---- */

/* Holds the request's response until the log has committed up to offset `last`. The decision has seen the
 * records up to there, so an earlier response could tell of a change that is then lost. */
static void hold_response(struct controller *c, struct ctl_request *r, int64_t last)
{
    r->after = last;
    r->changed = c->written > 0;
    list_add(&c->held, &r->link);
    if (c->ops->decided)
        c->ops->decided(c->arg, r);
}

/* Ends the held requests whose records have committed. */
static void release_responses(struct controller *c)
{
    struct ctl_request *r;

    while ((r = list_first(&c->held, struct ctl_request, link))) {
        if (r->after > c->committed)
            break;
        list_remove(&r->link);
        r->done(r, r->err);
    }
}

/* ---- what drives steps 2 to 5 ---- */

/* Returns true if the current decision has run its last step, and all its records are in batches. A
 * transaction also needs room in the open batch for the record that ends it. */
static bool can_finish_decision(const struct controller *c)
{
    if (records_left(c) > 0 || c->out.more)
        return false;
    return !c->has_begun_transaction || c->open_batch.n < CTL_BATCH_MAX;
}

/* Decides requests, and puts their records into the open batch, until the work of one turn of the loop is
 * done. Returns true if that batch must be proposed before any more records can be written. */
static bool decide_and_fill_batch(struct controller *c, int64_t now_ms)
{
    const bool continues_decision = c->current != NULL;
    int work = 0;

    for (int i = 0; i < DECISIONS_MAX && work < CTL_STEP_MAX; i++) {
        if (is_batch_full(c))
            return true;
        if (!c->current) {
            if (!has_waiting(c))
                return false;
            begin_next_decision(c, now_ms);
            work += c->current->cost;
        } else if (records_left(c) == 0 && c->out.more) {
            continue_decision(c);
        }
        if (needs_transaction(c)) {
            /* A transaction begins a new batch, because Kafka 3.9 may write a snapshot that ends where a
             * transaction begins. */
            if (c->open_batch.n > 0)
                return true;
            begin_transaction_if_possible(c, now_ms);
        }
        const int added = fill_batch(c, records_to_add(c), now_ms);

        if (added == 0 && records_left(c) > 0) /* the next records are glued, and need an emptier batch */
            return true;
        work += added + c->out.cost;
        if (!can_finish_decision(c))
            continue;
        end_transaction_if_begun(c, now_ms);
        hold_response(c, c->current, c->next_offset + c->open_batch.n - 1);
        c->current = NULL;
        /* A decision of several turns has kept the batch open. Another such decision would delay the batch
         * again. */
        if (continues_decision)
            break;
    }
    return is_batch_full(c);
}

bool ctl_decide_waiting(struct controller *c, int64_t now_ms)
{
    if (!c->leads || c->n_flight == CTL_FLIGHT_MAX)
        return false;
    abort_inherited_transaction(c, now_ms);
    const bool is_full = decide_and_fill_batch(c, now_ms);

    /* The batch stays open for an unfinished decision only if that decision has begun to write. Otherwise the
     * earlier decisions in the batch needn't wait for it. */
    const bool has_begun_writing = c->written > 0 || c->has_begun_transaction;
    const bool stays_open = !is_full && c->current && has_begun_writing;

    if (c->open_batch.draft && !stays_open)
        propose_batch(c, now_ms);
    release_responses(c);
    ASSERT(invariant_holds(c));
    const bool has_work = c->current || has_waiting(c);

    return has_work && c->n_flight < CTL_FLIGHT_MAX;
}

bool ctl_on_committed(struct controller *c, int64_t offset)
{
    /* The reference keeps the old image's address from being reused before the comparison below. */
    struct image *before = image_ref(ctl_image(c));

    while (c->n_flight > 0 && c->flight[c->first].last_offset <= offset) {
        struct ctl_batch *b = &c->flight[c->first];

        c->committed = b->last_offset;
        replace_image(c, &c->image, b->image);
        b->busy = false;
        c->first = (c->first + 1) % CTL_FLIGHT_MAX;
        c->n_flight--;
    }
    const bool has_changed = ctl_image(c) != before;

    image_unref(before, &c->free_list);
    if (c->n_flight == 0 && c->leads)
        c->committed = c->next_offset - 1; /* only control batches can follow our last batch */
    release_responses(c);
    ASSERT(invariant_holds(c));
    return has_changed;
}
