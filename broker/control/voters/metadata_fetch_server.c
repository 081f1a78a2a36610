#include "broker/control/voters/metadata_fetch_server.h"
#include "base/call.h"
#include "base/check.h"

struct known {
    struct known_observer who;
    int32_t sent_leader, sent_epoch; /* What the last response has said. A change is reported at once. */
};

struct observers {
    struct node *node;
    struct loop *control;
    void (*on_fetch)(void *arg, int32_t node);
    void *arg;
    struct quorum *quorum; /* NULL: not open yet */
    struct list waiting;   /* struct observer_fetch */
    int n_reading;
    bool ended;
    struct known known[OBSERVERS_MAX];
    int n;
};

/* ---- observers ---- */

static struct known *observer_find(struct observers *f, const struct observer_fetch *x)
{
    for (int i = 0; i < f->n; i++)
        if (f->known[i].who.replica == x->replica && uuid_eq(f->known[i].who.directory, x->directory))
            return &f->known[i];
    return NULL;
}

/* Remembers a new observer. In a full table, it replaces the observer that has been silent for longest. */
static struct known *observer_add(struct observers *f, const struct observer_fetch *x)
{
    struct known *k = &f->known[0];

    for (int i = 1; i < f->n; i++)
        if (f->known[i].who.fetched_ms < k->who.fetched_ms)
            k = &f->known[i];
    if (f->n < OBSERVERS_MAX)
        k = &f->known[f->n++];
    *k = (struct known){.who = {.replica = x->replica, .directory = x->directory, .caught_up_ms = -1},
                        .sent_epoch = INT32_MIN};
    return k;
}

/* Records the observer's progress. Returns true if the leader or epoch has changed since its last
 * response. */
static bool record_observer_progress(struct observers *f, const struct observer_fetch *x,
                                     const struct quorum_view *v)
{
    if (x->replica < 0) /* a tool, and no node */
        return false;
    f->on_fetch(f->arg, x->replica);
    if (f->quorum)
        quorum_note_directory(f->quorum, x->replica, &x->directory, DIRECTORY_FROM_FETCH);
    struct known *k = observer_find(f, x);

    if (!k)
        k = observer_add(f, x);
    k->who.end = x->offset;
    k->who.fetched_ms = io_wall_ms(f->node->io);
    if (x->offset >= v->committed)
        k->who.caught_up_ms = k->who.fetched_ms;
    return k->sent_leader != v->leader || k->sent_epoch != v->epoch;
}

int observers_count(const struct observers *f)
{
    return f->n;
}

const struct known_observer *observers_at(const struct observers *f, int i)
{
    ASSERT(i >= 0 && i < f->n);
    return &f->known[i].who;
}

/* ---- a fetch ---- */

static void fetch_deliver(struct msg *msg)
{
    struct observer_fetch *x = container_of(msg, struct observer_fetch, msg);

    x->done(x); /* may free x */
}

/* Returns the error if the fetch can be refused without reading the log, else E_OK. */
static enum err check_fetch(const struct observers *f, const struct observer_fetch *x,
                            const struct quorum_view *v)
{
    const bool is_no_voter = v->observes || (v->n_voters > 0 && quorum_view_voter(v, f->node->id) < 0);

    if (v->failed || is_no_voter)
        return E_NOT_LEADER_OR_FOLLOWER;
    if (x->leader_epoch < 0) /* only Kafka's brokers name an epoch, and get Kafka's rules */
        return E_OK;
    if (x->leader_epoch != v->epoch)
        return x->leader_epoch < v->epoch ? E_FENCED_LEADER_EPOCH : E_UNKNOWN_LEADER_EPOCH;
    return v->leader == f->node->id ? E_OK : E_NOT_LEADER_OR_FOLLOWER;
}

static void respond_to_fetch(struct observers *f, struct observer_fetch *x)
{
    struct quorum_view v = {.leader = -1, .epoch = -1};
    struct known *k = observer_find(f, x);

    if (f->quorum)
        v = quorum_view(f->quorum);
    timer_stop(&x->timer);
    if (!x->err && x->leader_epoch >= 0) /* this node may no longer lead */
        x->err = check_fetch(f, x, &v);
    x->leader = v.leader;
    x->epoch = v.epoch;
    if (k) {
        k->sent_leader = v.leader;
        k->sent_epoch = v.epoch;
    }
    loop_return(&x->msg); /* x may be freed from now on */
}

/* Returns true if the read of the log has a result for the observer, and false if the fetch must wait. Only
 * the leader may respond that an offset lies after the log's end, because another voter may just not have got
 * the records yet. */
static bool try_fill_response(const struct observers *f, struct observer_fetch *x)
{
    const struct quorum_read *r = &x->read;
    const bool outside = r->err == E_OFFSET_OUT_OF_RANGE;
    const bool is_before_start = outside && x->offset < r->log_start;
    const bool is_new_observer = x->offset == 0 && x->replica >= 0;
    /* An observer with an empty log starts faster from a snapshot than from the whole log. */
    const bool prefers_snapshot = !r->err && is_new_observer && r->newest.offset > 0;

    if (is_before_start || prefers_snapshot || r->needs_snapshot) {
        bytes_drop(&x->read.batches);
        x->begins_later = r->newest.offset > x->offset || r->needs_snapshot;
        x->err = x->begins_later ? E_OK : E_OFFSET_OUT_OF_RANGE;
        return true;
    }
    if (outside && quorum_view(f->quorum).leader != f->node->id)
        return false;
    x->err = r->err;
    return r->err || r->diverges || r->batches.len > 0;
}

static void read_log(struct observers *f, struct observer_fetch *x);

static void read_done(struct msg *call)
{
    struct quorum_read *r = container_of(call, struct quorum_read, call);
    struct observer_fetch *x = container_of(r, struct observer_fetch, read);
    struct observers *f = x->observers;

    f->n_reading--;
    if (try_fill_response(f, x) || x->last_try || f->ended) {
        respond_to_fetch(f, x);
        return;
    }
    const struct quorum_view v = quorum_view(f->quorum);

    if (v.committed > r->committed) { /* more has committed meanwhile */
        read_log(f, x);
    } else if (v.leader != x->leader || v.epoch != x->epoch) {
        respond_to_fetch(f, x);
    } else {
        list_add(&f->waiting, &x->link);
    }
}

static void read_log(struct observers *f, struct observer_fetch *x)
{
    x->read = (struct quorum_read){.offset = x->offset,
                                   .last_epoch = x->last_epoch,
                                   .max_bytes = x->max_bytes,
                                   .truncates = x->leader_epoch >= 0};
    call_begin(f->control, &x->read.call, read_done);
    f->n_reading++;
    quorum_read(f->quorum, &x->read);
}

static void on_timeout(struct timer *timer)
{
    struct observer_fetch *x = container_of(timer, struct observer_fetch, timer);

    x->last_try = true;
    if (list_empty(&x->link)) /* the log is being read for this fetch, and read_done() will respond */
        return;
    list_remove(&x->link);
    respond_to_fetch(x->observers, x);
}

static void start_observer_fetch(struct msg *msg)
{
    struct observer_fetch *x = container_of(msg, struct observer_fetch, msg);
    struct observers *f = x->observers;
    struct quorum_view v = {.leader = -1, .epoch = -1};
    int64_t ms = min(x->wait_ms, OBSERVER_WAIT_MAX_MS);

    list_init(&x->link);
    x->timer = (struct timer){.fire = on_timeout};
    if (f->quorum)
        v = quorum_view(f->quorum);
    const bool changed = record_observer_progress(f, x, &v);

    x->leader = v.leader;
    x->epoch = v.epoch;
    x->err = check_fetch(f, x, &v);
    x->last_try = ms <= 0 || changed;
    if (x->err || f->ended) {
        respond_to_fetch(f, x);
        return;
    }
    if (ms > 0)
        timer_set(f->control, &x->timer, loop_now(f->control) + ms * NS_PER_MS);
    if (f->quorum && v.n_voters > 0) /* the quorum knows its voters once its files are open */
        read_log(f, x);
    else if (x->last_try)
        respond_to_fetch(f, x);
    else
        list_add(&f->waiting, &x->link);
}

void observers_fetch(struct loop *here, struct observer_fetch *x)
{
    bytes_init(&x->read.batches, io_heap(x->observers->node->io));
    x->begins_later = false;
    loop_call(here, x->observers->control, &x->msg, start_observer_fetch, fetch_deliver);
}

/* ---- commits and leader changes ---- */

void observers_wake(struct observers *f)
{
    struct quorum_view v;
    struct list all;

    if (!f->quorum)
        return;
    v = quorum_view(f->quorum);
    list_init(&all);
    list_take(&all, &f->waiting);
    list_each_safe (it, &all) {
        struct observer_fetch *x = container_of(it, struct observer_fetch, link);

        list_remove(it);
        if (v.failed) {
            x->err = E_NOT_LEADER_OR_FOLLOWER;
            respond_to_fetch(f, x);
        } else if (v.committed > x->offset) {
            read_log(f, x);
        } else if (v.leader != x->leader || v.epoch != x->epoch) {
            respond_to_fetch(f, x);
        } else {
            list_add(&f->waiting, it);
        }
    }
}

/* ---- start and stop ---- */

struct observers *observers_new(struct node *node, struct loop *control,
                                void (*on_fetch)(void *arg, int32_t node), void *arg)
{
    struct observers *f = heap_alloc(node->heap, sizeof(*f));

    f->node = node;
    f->control = control;
    f->on_fetch = on_fetch;
    f->arg = arg;
    list_init(&f->waiting);
    return f;
}

void observers_open(struct observers *f, struct quorum *q)
{
    f->quorum = q;
}

void observers_stop(struct observers *f)
{
    f->ended = true;
    list_each_safe (it, &f->waiting) {
        list_remove(it);
        respond_to_fetch(f, container_of(it, struct observer_fetch, link));
    }
}

void observers_drop(struct observers *f)
{
    ASSERT(list_empty(&f->waiting) && f->n_reading == 0);
    heap_free(f->node->heap, f);
}
