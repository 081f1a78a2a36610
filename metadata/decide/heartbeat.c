/* Decides BrokerHeartbeat: whether a broker is fenced, unfenced or in controlled shutdown, and when it may
 * stop. It also fences a broker that the controller has found dead.
 *
 *     fenced         ── has read its own registration ────────────────► unfenced
 *     fenced         ── wants to stop ────────────────────────────────► fenced, may stop
 *     unfenced       ── wants to be fenced ───────────────────────────► fenced
 *     unfenced       ── wants to stop, leads no partition ────────────► fenced, may stop
 *     unfenced       ── wants to stop, leads partitions ──────────────► shutting down
 *     shutting down  ── leads no partition, all brokers know that ────► fenced, may stop
 *
 * The records that remove a broker from every ISR come before the record that fences it, so a fenced broker
 * never leads, even if the controller fails in between. */
#include "metadata/decide/change.h"
#include "metadata/program.h"
#include "proto/schema/BrokerHeartbeat.h"

static struct record_broker_change empty_broker_change(const struct image_broker *b)
{
    return (struct record_broker_change){
        .id = b->reg.id, .epoch = b->reg.epoch, .dirs = UUIDS_SAME, .cordoned = UUIDS_SAME};
}

/* Takes the broker out of every ISR, and then fences it. Like the next two functions, this one works in
 * steps, and returns false if it must be called again in the next step. */
static bool fence_broker(struct changer *c, const struct image_broker *b, struct walk *w)
{
    struct record_broker_change r = empty_broker_change(b);

    c->removed = b->reg.id;
    if (!changer_walk(c, w, WALK_ISR))
        return false;
    r.fenced = 1;
    if (!b->reg.fenced)
        ctl_emit(c->out, RECORD_BROKER_CHANGE, false)->broker_change = r;
    return true;
}

/* Unfences the broker in the first step, and then elects leaders for the leaderless partitions, some of which
 * the broker may lead now. */
static bool unfence_broker(struct changer *c, const struct image_broker *b, struct walk *w)
{
    struct record_broker_change r = empty_broker_change(b);

    r.fenced = -1;
    if (!w->begun)
        ctl_emit(c->out, RECORD_BROKER_CHANGE, false)->broker_change = r;
    c->added = b->reg.id;
    return changer_walk(c, w, WALK_NO_LEADER);
}

/* Begins the broker's controlled shutdown in the first step, and then moves its leaderships away and takes it
 * out of every ISR. */
static bool begin_shutdown(struct changer *c, const struct image_broker *b, struct walk *w)
{
    struct record_broker_change r = empty_broker_change(b);

    r.in_controlled_shutdown = 1;
    if (!w->begun && !b->reg.in_controlled_shutdown)
        ctl_emit(c->out, RECORD_BROKER_CHANGE, false)->broker_change = r;
    c->removed = b->reg.id;
    return changer_walk(c, w, WALK_ISR);
}

/* ---- BrokerHeartbeat ---- */

enum state { FENCED, UNFENCED, SHUTTING_DOWN, MAY_STOP };

/* The progress of a heartbeat's decision. Each of its stages may take several steps. */
struct beat {
    enum {
        SEARCH,     /* finds out whether the broker leads a partition, and chooses the next state */
        TRANSITION, /* fences, unfences or shuts down the broker */
        DIRS,       /* handles the log directories that have failed */
        FINISH
    } stage;
    struct walk search, transition_walk, dirs; /* one for each stage */
    bool leads;                                /* the search has found a partition that the broker leads */
    enum state next;
    enum { STAY, FENCE, UNFENCE, SHUT_DOWN } transition;
};

/* Returns true if the decision depends on whether the broker leads any partition. Only then are the
 * partitions searched. */
static bool needs_leader_search(const struct image_broker *b, const struct broker_heartbeat *in)
{
    if (b->reg.fenced)
        return false;
    if (in->leaving)
        return true;
    return in->request->want_shut_down && !in->request->want_fence;
}

/* Searches for a partition that the broker leads, and sets s->leads. Returns true when the search has
 * ended. */
static bool search_leaderships(struct beat *s, const struct image *tip, int32_t id, struct ctl_out *o)
{
    walk_resume_set(&s->search, tip, o, id);
    for (const struct image_partition *p; (p = walk_next(&s->search));)
        if (p->leader == id) {
            s->leads = true;
            return true;
        }
    return s->search.over;
}

/* Returns the broker's state after this heartbeat, by the table at the head of this file. `leads` says
 * whether the broker leads any partition. */
static enum state next_state(const struct image_broker *b, const struct broker_heartbeat *in, bool leads)
{
    const struct BrokerHeartbeatRequest *req = in->request;

    if (b->reg.fenced) {
        /* A broker's epoch is the offset of its registration in the metadata log. */
        const bool has_read_registration = req->current_metadata_offset >= b->reg.epoch;

        if (req->want_shut_down)
            return MAY_STOP;
        return has_read_registration && !req->want_fence ? UNFENCED : FENCED;
    }
    if (in->leaving) {
        const bool all_know_new_leaders = in->lowest_offset >= in->leaves_at;

        return !leads && all_know_new_leaders ? MAY_STOP : SHUTTING_DOWN;
    }
    if (req->want_fence)
        return req->want_shut_down ? MAY_STOP : FENCED;
    if (req->want_shut_down)
        return leads ? SHUTTING_DOWN : MAY_STOP;
    return UNFENCED;
}

static bool is_fenced_in(enum state state)
{
    return state == FENCED || state == MAY_STOP;
}

/* Chooses what must be done to bring the broker into the state s->next. `leaving` says that its controlled
 * shutdown has already begun. */
static void choose_transition(struct beat *s, const struct image_broker *b, bool leaving)
{
    if (s->next == UNFENCED && b->reg.fenced)
        s->transition = UNFENCE;
    else if (s->next == SHUTTING_DOWN && !leaving)
        s->transition = SHUT_DOWN;
    else if (is_fenced_in(s->next) && !b->reg.fenced)
        s->transition = FENCE;
}

/* Continues to fence, unfence or shut down the broker. Returns true when that is complete. */
static bool run_transition(struct beat *s, struct changer *c, const struct image_broker *b)
{
    switch (s->transition) {
    case FENCE:
        return fence_broker(c, b, &s->transition_walk);
    case UNFENCE:
        return unfence_broker(c, b, &s->transition_walk);
    case SHUT_DOWN:
        return begin_shutdown(c, b, &s->transition_walk);
    case STAY:
        break;
    }
    return true;
}

/* Handles the log directories that the broker reports as `offline`. The replicas in those directories leave
 * their ISRs, and then the directories are removed from the broker's registration. Works in steps, and
 * returns true when that is done. */
static bool handle_failed_dirs(struct changer *c, const struct image_broker *b, struct walk *w,
                               struct uuids offline)
{
    struct uuid *left = arena_array(c->out->work, struct uuid, b->reg.dirs.n + 1);
    struct uuid *lost = arena_array(c->out->work, struct uuid, b->reg.dirs.n + 1);
    struct record_broker_change r = empty_broker_change(b);
    int n_left = 0;
    int n_lost = 0;

    each_value (dir, b->reg.dirs) {
        if (uuids_have(offline, dir))
            lost[n_lost++] = dir;
        else
            left[n_left++] = dir;
    }
    if (n_lost == 0)
        return true;
    c->removed = b->reg.id;
    c->added = NOBODY; /* the same heartbeat may have unfenced the broker */
    if (!changer_walk_dirs(c, w, (struct uuids){lost, n_lost}))
        return false;
    r.dirs = (struct uuids){left, n_left};
    if (n_left > 0) /* a broker without any directory is about to stop, so its registration stays as it is */
        ctl_emit(c->out, RECORD_BROKER_CHANGE, false)->broker_change = r;
    return true;
}

/* Writes a record with the broker's cordoned log directories, unless its registration already has those, in
 * any order. */
static void emit_cordoned_dirs(struct ctl_out *o, const struct image_broker *b, struct uuids cordoned)
{
    struct record_broker_change r = empty_broker_change(b);
    bool same = cordoned.n == b->reg.cordoned.n;

    for (int i = 0; i < cordoned.n && same; i++)
        same = uuids_have(b->reg.cordoned, cordoned.v[i]);
    r.cordoned = cordoned;
    if (!same)
        ctl_emit(o, RECORD_BROKER_CHANGE, false)->broker_change = r;
}

/* Runs the stages of a heartbeat's decision. Returns true when all are done, false if it needs another
 * step. */
static bool advance_heartbeat(struct beat *s, struct changer *c, const struct image_broker *b,
                              const struct broker_heartbeat *in)
{
    const struct BrokerHeartbeatRequest *req = in->request;

    if (s->stage == SEARCH) {
        if (needs_leader_search(b, in) && !search_leaderships(s, c->tip, b->reg.id, c->out))
            return false;
        c->out->more = false; /* the search is over, however much work it has done */
        s->next = next_state(b, in, s->leads);
        choose_transition(s, b, in->leaving);
        s->stage = TRANSITION;
    }
    if (s->stage == TRANSITION) {
        if (!run_transition(s, c, b))
            return false;
        s->stage = DIRS;
    }
    if (s->stage == DIRS) {
        if (!handle_failed_dirs(c, b, &s->dirs,
                                (struct uuids){req->offline_log_dirs.v, req->offline_log_dirs.n}))
            return false;
        s->stage = FINISH;
    }
    if (req->cordoned_log_dirs.n >= 0 && image_feature(c->tip, FEATURE_METADATA) >= METADATA_VERSION_CORDONED)
        emit_cordoned_dirs(c->out, b, (struct uuids){req->cordoned_log_dirs.v, req->cordoned_log_dirs.n});
    return true;
}

void decide_broker_heartbeat(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct broker_heartbeat *beat = in;
    const struct BrokerHeartbeatRequest *req = beat->request;
    struct BrokerHeartbeatResponse *resp = out;
    const struct image_broker *b = image_broker(tip, req->broker_id);
    struct changer c;

    resp->is_fenced = true;
    if (!b || b->reg.epoch != req->broker_epoch) {
        resp->error_code = err_wire(E_STALE_BROKER_EPOCH);
        return;
    }
    if (req->offline_log_dirs.n > DIRS_MAX || req->cordoned_log_dirs.n > DIRS_MAX) {
        resp->error_code = err_wire(E_INVALID_REQUEST);
        return;
    }
    if (!o->state)
        o->state = arena_alloc(o->arena, sizeof(struct beat));
    struct beat *s = o->state;

    /* With failed directories, the transition and the directories may both change the same partition. */
    changer_init(&c, tip, o, req->offline_log_dirs.n > 0);
    const bool is_done = advance_heartbeat(s, &c, b, beat);

    changer_end(&c);
    if (!is_done)
        return;
    resp->is_caught_up = req->current_metadata_offset >= b->reg.epoch;
    resp->is_fenced = is_fenced_in(s->next);
    resp->should_shut_down = s->next == MAY_STOP;
    /* Only weir's brokers know these two fields. */
    if (program_of_features(b->reg.features, b->reg.n_features) == PROGRAM_WEIR) {
        resp->metadata_max_bytes = (int64_t)o->rules->memory_max;
        resp->cut_wait = (int8_t)health_cut_wait(o->rules->health, b->reg.id);
    }
}

/* ---- brokers that the controller found dead ---- */

void decide_fence_broker(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct broker_fence *f = in;
    const struct image_broker *b = image_broker(tip, f->id);
    const bool is_same_process = b && b->reg.epoch == f->epoch;
    struct changer c;

    *(bool *)out = is_same_process;
    if (!is_same_process) /* the broker was unregistered meanwhile, or a new process has registered */
        return;
    changer_init(&c, tip, o, false);
    (void)fence_broker(&c, b, walk_get_state(o)); /* o->more says whether there is more to do */
    changer_end(&c);
}
