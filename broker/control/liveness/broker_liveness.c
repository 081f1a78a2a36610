#include "broker/control/liveness/broker_liveness.h"
#include "base/check.h"
#include "base/containers/vector.h"
#include "metadata/program.h"
#include "proto/wire.h"

enum { CHECKS_PER_SESSION = 6 };

/* What this controller knows of one broker epoch. The times are those of running_ms(). */
struct known_broker {
    int32_t id;
    int64_t epoch;
    struct liveness_evidence evidence;
    int n_open;     /* the broker's open connections to this controller */
    int64_t offset; /* the metadata offset from the broker's heartbeats, or -1 before the first */
    bool leaving;   /* the broker is in a controlled shutdown */
    /* The broker may shut down when all other brokers have the metadata up to this offset. */
    int64_t leaves_at;
    int64_t probed_ms;          /* the time of the last probe, or -LIVENESS_PROBE_MS before the first */
    int64_t reconnect_asked_ms; /* when the broker was last asked to reconnect, or -1 */
    bool silent;                /* the broker has sent nothing since it was asked to reconnect */
    int n_open_when_asked;      /* n_open at that time */
    bool probing, fencing;
    enum node_program program;
    bool in_image; /* in the newest image */
};

/* Connections from a broker epoch that this node's image doesn't have yet, because a follower's image lags a
 * little. */
struct early_connections {
    int32_t id;
    int64_t epoch;
    int n_open;
};

struct broker_liveness {
    struct heap *heap;
    int32_t self;
    int64_t self_epoch;
    struct liveness_rules rules;
    struct broker_liveness_ops ops;
    const struct image *image;           /* NULL before the first image */
    VECTOR(struct known_broker) brokers; /* sorted by id */
    VECTOR(struct early_connections) early;
    bool leads;
    int64_t leads_ms;
    int64_t due_ms;     /* when the next check is due, by the caller's clock, or INT64_MAX */
    int64_t stalled_ms; /* the sum of the times for which checks were overdue */
};

/* Converts the caller's time to a clock that stands still while a check is overdue (rule 6). */
static int64_t running_ms(struct broker_liveness *w, int64_t now_ms)
{
    if (now_ms > w->due_ms) {
        /* After a long pause, each broker gets a full session, as if it sent no fast heartbeats. */
        if (now_ms - w->due_ms > w->rules.session_min_ms)
            each (b, w->brokers)
                b->evidence.interval_ms = 0;
        w->stalled_ms += now_ms - w->due_ms;
        w->due_ms = now_ms;
    }
    return now_ms - w->stalled_ms;
}

/* Returns the index of the broker, or the index at which it would be inserted. */
static int broker_index(const struct broker_liveness *w, int32_t id)
{
    int from = 0, to = w->brokers.n;

    while (from < to) {
        int at = from + (to - from) / 2;

        if (w->brokers.v[at].id < id)
            from = at + 1;
        else
            to = at;
    }
    return from;
}

static struct known_broker *broker_find(const struct broker_liveness *w, int32_t id)
{
    int at = broker_index(w, id);

    return at < w->brokers.n && w->brokers.v[at].id == id ? &w->brokers.v[at] : NULL;
}

static struct known_broker *broker_find_epoch(const struct broker_liveness *w, int32_t id, int64_t epoch)
{
    struct known_broker *b = broker_find(w, id);

    return b && b->epoch == epoch ? b : NULL;
}

/* Takes the early connections of the broker's new epoch and forgets those of older ones. */
static int early_connections_take(struct broker_liveness *w, int32_t id, int64_t epoch)
{
    int n_open = 0, kept = 0;

    each (e, w->early) {
        if (e->id == id && e->epoch == epoch)
            n_open = e->n_open;
        if (e->id != id || e->epoch > epoch)
            w->early.v[kept++] = *e;
    }
    w->early.n = kept;
    return n_open;
}

/* Adds `by`, which is 1 or -1, to the early connections of that broker epoch. */
static void early_connections_adjust(struct broker_liveness *w, int32_t id, int64_t epoch, int by)
{
    each (e, w->early) {
        if (e->id != id || e->epoch != epoch)
            continue;
        e->n_open += by;
        if (e->n_open == 0)
            *e = w->early.v[--w->early.n];
        return;
    }
    if (by < 0) /* a connection of an older epoch */
        return;
    *vector_add(w->heap, &w->early) = (struct early_connections){.id = id, .epoch = epoch, .n_open = by};
}

static void broker_reset(struct broker_liveness *w, struct known_broker *b, int32_t id, int64_t epoch)
{
    *b = (struct known_broker){
        .id = id,
        .epoch = epoch,
        .n_open = early_connections_take(w, id, epoch),
        .evidence = {.heard_ms = w->leads_ms, .full_ms = w->leads_ms, .closed_ms = -1, .refused_ms = -1},
        .probed_ms = -LIVENESS_PROBE_MS,
        .reconnect_asked_ms = -1,
        .offset = -1};
}

static struct known_broker *broker_find_or_add(struct broker_liveness *w, int32_t id, int64_t epoch)
{
    int at = broker_index(w, id);

    if (at < w->brokers.n && w->brokers.v[at].id == id) {
        if (w->brokers.v[at].epoch != epoch)
            broker_reset(w, &w->brokers.v[at], id, epoch);
        return &w->brokers.v[at];
    }
    broker_reset(w, vector_insert(w->heap, &w->brokers, at), id, epoch);
    return &w->brokers.v[at];
}

void broker_liveness_set_image(struct broker_liveness *w, const struct image *image)
{
    struct image_brokers walk = image_brokers_all(image);
    const struct image_broker *b;
    int n = 0;

    w->image = image;
    each (broker, w->brokers)
        broker->in_image = false;
    while ((b = image_brokers_next(&walk))) {
        struct known_broker *k = broker_find_or_add(w, b->reg.id, b->reg.epoch);

        k->in_image = true;
        k->program = program_of_features(b->reg.features, b->reg.n_features);
        k->leaving &= !b->reg.fenced;
    }
    each (broker, w->brokers)
        if (broker->in_image)
            w->brokers.v[n++] = *broker;
    w->brokers.n = n;
}

/* Restarts a broker's session when this controller becomes active (rule 3 of broker_liveness.h). This
 * controller may itself have been cut off until now, so even a silent broker keeps half of its session. */
static void restart_session(const struct broker_liveness *w, struct liveness_evidence *e, int64_t now_ms)
{
    const int64_t earliest = e->interval_ms > 0 ? now_ms - liveness_session_ms(e, &w->rules) / 2 : now_ms;

    e->heard_ms = max(e->heard_ms, earliest);
    e->full_ms = now_ms;
    e->closed_ms = e->closed_ms < 0 ? -1 : now_ms;
    e->refused_ms = -1;
}

void broker_liveness_set_active(struct broker_liveness *w, bool leads, int64_t now_ms)
{
    now_ms = running_ms(w, now_ms);
    w->due_ms = INT64_MAX;
    w->leads = leads;
    w->leads_ms = now_ms;
    for (int i = 0; leads && i < w->brokers.n; i++) {
        struct known_broker *b = &w->brokers.v[i];

        restart_session(w, &b->evidence, now_ms);
        if (b->program == PROGRAM_KAFKA)
            b->evidence.closed_ms = -1;
        b->offset = -1;
        b->leaving = b->probing = b->fencing = b->silent = false;
    }
}

void broker_liveness_set_own_epoch(struct broker_liveness *w, int64_t epoch)
{
    w->self_epoch = epoch;
}

void broker_liveness_connected(struct broker_liveness *w, int32_t id, int64_t epoch)
{
    struct known_broker *b = broker_find(w, id);

    if (!b || b->epoch < epoch)
        early_connections_adjust(w, id, epoch, 1);
    if (!b || b->epoch != epoch)
        return;
    b->n_open++;
    b->evidence.closed_ms = b->evidence.refused_ms = -1;
}

void broker_liveness_disconnected(struct broker_liveness *w, int32_t id, int64_t epoch, int64_t now_ms)
{
    struct known_broker *b = broker_find_epoch(w, id, epoch);

    if (!b)
        early_connections_adjust(w, id, epoch, -1);
    else if (b->n_open > 0 && --b->n_open == 0)
        b->evidence.closed_ms = running_ms(w, now_ms);
}

void broker_liveness_fast_heartbeat(struct broker_liveness *w, const struct BrokerHeartbeatRequest *in,
                                    int64_t now_ms)
{
    struct known_broker *b = broker_find_epoch(w, in->broker_id, in->broker_epoch);

    if (!b)
        return;
    liveness_note_fast_heartbeat(&b->evidence, in->heartbeat_interval_ms, running_ms(w, now_ms));
    b->silent = false;
}

void broker_liveness_other_message(struct broker_liveness *w, int32_t id, int64_t now_ms)
{
    struct known_broker *b = broker_find(w, id);

    if (b)
        liveness_note_message(&b->evidence, running_ms(w, now_ms));
}

int64_t broker_liveness_lease_ms(const struct broker_liveness *w, int32_t id, int64_t epoch,
                                 int32_t active_controller)
{
    const struct known_broker *b = broker_find_epoch(w, id, epoch);
    const bool may_promise = w->leads || id == active_controller;

    if (!may_promise)
        return 0;
    if (!b || b->fencing || image_broker(w->image, id)->reg.fenced)
        return w->leads ? -1 : 0;
    return liveness_session_ms(&b->evidence, &w->rules);
}

void broker_liveness_probed(struct broker_liveness *w, int32_t id, int64_t epoch, bool refused,
                            int64_t now_ms)
{
    struct known_broker *b = broker_find_epoch(w, id, epoch);

    if (!b)
        return;
    b->probing = false;
    if (refused)
        b->evidence.refused_ms = running_ms(w, now_ms);
}

void broker_liveness_fence_done(struct broker_liveness *w, int32_t id)
{
    struct known_broker *b = broker_find(w, id);

    if (b)
        b->fencing = false;
}

/* ---- deciding who is dead ---- */

static bool is_self(const struct broker_liveness *w, const struct known_broker *b)
{
    return b->id == w->self && b->epoch == w->self_epoch;
}

/* A new active controller soon suspects a broker that has no connection here, as if its connection had just
 * closed. Returns when that is due, or INT64_MAX. */
static int64_t suspect_if_silent(const struct broker_liveness *w, struct known_broker *b, int64_t now_ms)
{
    int64_t due = w->leads_ms + LIVENESS_PROBE_MS;

    if (b->program == PROGRAM_KAFKA || b->n_open > 0 || b->evidence.closed_ms >= 0)
        return INT64_MAX;
    if (now_ms < due)
        return due;
    b->evidence.closed_ms = due;
    return INT64_MAX;
}

/* Fences the broker if it is dead, and probes it if it is suspected. Returns the time of its next check. */
static int64_t check_broker(struct broker_liveness *w, struct known_broker *b, const struct image_broker *in,
                            int64_t now_ms)
{
    int64_t due = suspect_if_silent(w, b, now_ms);
    /* Regular checks let running_ms() notice a pause of this controller (rule 6 of broker_liveness.h). */
    const int64_t regular = now_ms + w->rules.session_min_ms / CHECKS_PER_SESSION + 1;
    struct liveness_result j = liveness_evaluate(&b->evidence, &w->rules, now_ms);

    if (j.verdict == LIVENESS_DEAD) {
        if (!b->fencing) {
            b->fencing = true;
            w->ops.fence(w->ops.arg, b->id, b->epoch, j.why);
        }
        return INT64_MAX;
    }
    if (j.verdict == LIVENESS_SUSPECTED && !b->probing && now_ms >= b->probed_ms + LIVENESS_PROBE_MS) {
        b->probing = true;
        b->probed_ms = now_ms;
        w->ops.probe(w->ops.arg, in);
    }
    due = min(due, j.check_at_ms);
    return min(due, regular);
}

int64_t broker_liveness_check(struct broker_liveness *w, int64_t now_ms)
{
    int64_t next = INT64_MAX;

    if (!w->leads || !w->image)
        return next;
    now_ms = running_ms(w, now_ms);
    for (int i = 0; i < w->brokers.n; i++) {
        const struct image_broker *in = image_broker(w->image, w->brokers.v[i].id);

        ASSERT(in && in->reg.epoch == w->brokers.v[i].epoch);
        if (in->reg.fenced || is_self(w, &w->brokers.v[i]))
            continue;
        next = min(check_broker(w, &w->brokers.v[i], in, now_ms), next);
    }
    w->due_ms = next == INT64_MAX ? next : next + w->stalled_ms;
    return w->due_ms;
}

/* ---- what the controller's decisions need to know ---- */

/* True if a new process that registers with this broker's directories must wait. Fast heartbeats show whether
 * the old process is alive. Without them its connections are closed, so that it has to reconnect. If none
 * could be closed, its silence proves nothing. */
static bool blocks_registration(struct broker_liveness *w, struct known_broker *b, bool connected,
                                int64_t now_ms)
{
    int64_t silent_ms = now_ms - max(b->evidence.heard_ms, w->leads_ms);

    if (b->evidence.interval_ms > 0)
        return connected && silent_ms < 2 * (int64_t)b->evidence.interval_ms + LIVENESS_RECONNECT_MS;
    if (b->silent)
        return now_ms - b->reconnect_asked_ms < LIVENESS_RECONNECT_MS ||
               (connected && b->n_open >= b->n_open_when_asked);
    if (!connected)
        return false;
    b->reconnect_asked_ms = now_ms;
    b->silent = true;
    b->n_open_when_asked = b->n_open;
    w->ops.reconnect(w->ops.arg, b->id, b->epoch);
    return true;
}

void broker_liveness_before_registration(struct broker_liveness *w, struct broker_registration *r,
                                         int64_t now_ms)
{
    struct known_broker *b = broker_find(w, r->request->broker_id);
    const struct image_broker *in = b ? image_broker(w->image, b->id) : NULL;
    int64_t running = running_ms(w, now_ms);
    bool heard = b && running - b->evidence.heard_ms < w->rules.session_ms;

    r->connected = heard && b->n_open > 0;
    if (b && is_self(w, b))
        r->connected = true;
    else if (b && broker_is_restarted(in, r->request))
        r->connected = blocks_registration(w, b, r->connected, running);
    r->session = r->connected || (heard && !in->reg.fenced);
}

/* Returns the lowest metadata offset that the active brokers have reported. The broker of this process counts
 * with the committed offset. */
static int64_t lowest_offset(const struct broker_liveness *w)
{
    int64_t lowest = INT64_MAX;

    each (b, w->brokers) {
        const struct image_broker *in = image_broker(w->image, b->id);
        int64_t offset = is_self(w, b) ? w->image->offset : b->offset;

        if (!in->reg.fenced && !in->reg.in_controlled_shutdown && offset < lowest)
            lowest = offset;
    }
    return lowest;
}

void broker_liveness_before_heartbeat(struct broker_liveness *w, struct broker_heartbeat *b, int64_t now_ms)
{
    struct known_broker *k = broker_find_epoch(w, b->request->broker_id, b->request->broker_epoch);

    b->leaving = false;
    b->lowest_offset = INT64_MAX;
    if (!k) /* a stale or unknown epoch: the heartbeat will be refused */
        return;
    k->evidence.heard_ms = k->evidence.full_ms = running_ms(w, now_ms);
    k->silent = false;
    k->offset = max(k->offset, b->request->current_metadata_offset);
    b->leaving = k->leaving;
    b->leaves_at = k->leaves_at;
    b->lowest_offset = lowest_offset(w);
}

void broker_liveness_after_heartbeat(struct broker_liveness *w, const struct broker_heartbeat *b,
                                     const struct BrokerHeartbeatResponse *out, int64_t after)
{
    struct known_broker *k = broker_find_epoch(w, b->request->broker_id, b->request->broker_epoch);

    if (!k || out->error_code || k->leaving)
        return;
    const bool begins_shutdown = b->request->want_shut_down && !out->is_fenced && !out->should_shut_down;

    if (!begins_shutdown)
        return;
    k->leaving = true;
    k->leaves_at = after;
}

struct broker_liveness *broker_liveness_new(struct heap *h, int32_t self, const struct liveness_rules *rules,
                                            const struct broker_liveness_ops *ops)
{
    struct broker_liveness *w = heap_alloc(h, sizeof(*w));

    w->heap = h;
    w->self = self;
    w->self_epoch = -1;
    w->due_ms = INT64_MAX;
    w->rules = *rules;
    w->ops = *ops;
    return w;
}

void broker_liveness_drop(struct broker_liveness *w)
{
    vector_drop(w->heap, &w->brokers);
    vector_drop(w->heap, &w->early);
    heap_free(w->heap, w);
}
