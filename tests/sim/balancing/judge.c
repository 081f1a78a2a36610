/* The demands on each step of the balancer: see judge.h. */
#include "judge.h"
#include "decisions.h"
#include "metadata/election/witnesses.h"
#include "proto/records/ConfigRecord.h"

/* A round works on what the brokers have reported a moment ago. */
static const int64_t NOTICE_NS = 1000000000;
/* A throttle lets a copy catch up by one window, and a leader's lets it be half a window ahead. */
static const int64_t BURST_NS = 1500000000;

struct request_sent {
    const char *partition;
    struct ids replicas;
    bool is_over;
};

enum end { SENDER, RECEIVER, ENDS };

struct move {
    struct uuid topic;
    int32_t index, leader_epoch;
    enum { BY_BALANCER, BY_OPERATOR, BY_EITHER } by;
    bool is_over;
    int64_t began_ns;
    int64_t promised_end; /* when it began */
    int64_t cold_bytes;   /* that it has to copy for certain */
    int node[ENDS], life[ENDS];
    bool has_copied[ENDS]; /* that node has sent or received all of these bytes, in that life */
};

/* It counts only while the same controller reads the same clock. */
struct choice {
    struct uuid topic;
    int64_t ns;
    int32_t epoch;
};

struct judge {
    struct decisions decisions;
    struct world *w;
    struct arena scratch;
    VECTOR(struct request_sent) requests;
    VECTOR(struct move) moves;
    VECTOR(struct choice) choices;             /* of the operator's */
    int64_t serving_until[VIEW_NODES_MAX + 1]; /* when each broker was last unfenced, and not stopping */
    int64_t empty_until[VIEW_NODES_MAX +
                        1]; /* when it last had no replica; a new topic may give one to a fenced broker */
    int64_t last_change_ns;
    const char *ban;
};

/* A change of one partition's replicas. */
struct step {
    struct placed old;
    struct record_partition now;
    struct ids target;
    int from, to; /* 0: none */
    int64_t ns;
    const char *text;
};

#define DEMAND(step, cond, why, ...) SIM_CHECK(cond, "%s: " why, (step)->text, ##__VA_ARGS__)

const char *ids_as_digits(struct arena *a, struct ids ids)
{
    char *text = arena_alloc(a, (size_t)ids.n + 1);

    for (int i = 0; i < ids.n; i++)
        text[i] = (char)('0' + ids.v[i]);
    return text;
}

static const char *name_of(struct arena *a, const struct placed *p)
{
    return arena_printf(a, "%.*s-%d", QUOTED(p->topic->name), p->state.index);
}

/* ---- brokers ---- */

static bool is_serving(const struct judge *j, int node)
{
    const struct image_broker *b = image_broker(j->w->image, node);

    return b && !b->reg.fenced && !b->reg.in_controlled_shutdown;
}

bool judge_is_leaving(const struct judge *j, int node)
{
    const struct slice ids = balancing_setting(j->w, "balancer.leaving.brokers");

    return ids.len > 0 && memchr(ids.p, '0' + node, ids.len);
}

static bool may_be_gone(const struct judge *j, int node, int64_t ns)
{
    return !is_serving(j, node) && ns - j->serving_until[node] >= j->w->replace_after_ns;
}

static void check_pauses(const struct judge *j, const struct step *s)
{
    const struct world *w = j->w;
    uint32_t members = 0, down = 0;

    for (int i = 1; i <= w->n; i++) {
        if (!image_broker(w->image, i) || (!is_serving(j, i) && judge_is_leaving(j, i)))
            continue;
        members |= NODE_BIT(i);
        if (s->ns - j->serving_until[i] < NOTICE_NS || s->ns - j->empty_until[i] < NOTICE_NS)
            continue;
        down |= NODE_BIT(i);
        DEMAND(s, may_be_gone(j, i, s->ns), "broker %d is down, but not gone", i);
    }
    DEMAND(s, 2 * count_nodes(down) < count_nodes(members), "half of the brokers are down");
    DEMAND(s, balancing_count_racks(w, members & ~down) == balancing_count_racks(w, members),
           "a rack is down");
}

/* ---- the begin of a step ---- */

/* Nothing is copied without a leader, or to a replica that has every committed record. */
static int count_copies(const struct judge *j)
{
    int n = 0;

    for (int i = 0; i < j->moves.n; i++) {
        const struct move *m = &j->moves.v[i];

        if (m->is_over || m->by != BY_BALANCER)
            continue;
        const struct placed p = balancing_partition(image_topic_by_id(j->w->image, m->topic), m->index);
        n += p.state.leader > 0 && !is_witness_of(&p.state, m->node[RECEIVER]);
    }
    return n;
}

static void check_hold(const struct judge *j, const struct step *s)
{
    for (const struct choice *c = j->choices.v; c < j->choices.v + j->choices.n; c++)
        DEMAND(s,
               !uuid_eq(c->topic, s->now.topic) || s->ns - c->ns > HOLD_MS * NS_PER_MS - NOTICE_NS ||
                   c->epoch != j->decisions.epoch || c->ns <= j->w->clock_jump_ns,
               "the operator has reassigned its topic at %lld ms", (long long)(c->ns / NS_PER_MS));
}

/* The balancer stops one percent below the alarm. That covers what the clients have written since its round began. The fault that fills a
 * disk also makes it report another size. */
static void check_room(const struct judge *j, const struct step *s)
{
    const struct world *w = j->w;

    if (!w->foreign[s->to] || w->filled & NODE_BIT(s->to) || judge_is_leaving(j, s->from))
        return;
    const int64_t used = w->foreign[s->to] + sim_disk_used(w->s, s->to) +
                         balancing_replica_bytes(w, &s->old, s->old.state.leader);

    DEMAND(s, used <= TIGHT_DISK_BYTES / 100 * 85, "it takes the disk to %lld bytes", (long long)used);
    tally_add(TALLY_balancing_moves_to_tight_disks, 1);
}

static void check_step(struct judge *j, const struct step *s)
{
    const struct world *w = j->w;
    const uint32_t target = node_set_of(s->target);
    const int giver = s->from ?: s->old.state.replicas.v[0];
    const bool must_go = judge_is_leaving(j, giver) || may_be_gone(j, giver, s->ns);

    DEMAND(s, !j->ban, "%s", j->ban);
    DEMAND(s, slice_eq(balancing_setting(w, "balancer.mode"), SLICE("on")), "the mode isn't on");
    DEMAND(s, s->target.n == s->old.state.replicas.n && count_nodes(target & ~s->old.replicas) <= 1,
           "it does more than replace a replica");
    DEMAND(s, balancing_count_racks(w, target) >= balancing_count_racks(w, s->old.replicas),
           "it loses a rack");
    DEMAND(s, must_go || !is_pinned(&s->old), "the topic is pinned");
    DEMAND(s, must_go || is_serving(j, giver), "broker %d isn't gone yet", giver);
    if (!(judge_is_leaving(j, giver) && !is_serving(j, giver)) && !(w->filled & NODE_BIT(s->from)))
        check_pauses(j, s);
    if (!must_go && !(w->filled & NODE_BIT(s->from)) && !w->foreign[s->from] &&
        balancing_count_racks(w, target) == balancing_count_racks(w, s->old.replicas))
        check_hold(j, s);
    if (!s->to) {
        tally_add(TALLY_balancing_reorders, 1);
        return;
    }
    DEMAND(s, is_serving(j, s->to) && !judge_is_leaving(j, s->to), "the new broker is down, or is to leave");
    DEMAND(s, count_copies(j) < w->max_moves, "%d moves copy already", w->max_moves);
    check_room(j, s);
    tally_add(TALLY_balancing_moves_off_leaving_brokers, judge_is_leaving(j, s->from));
    tally_add(TALLY_balancing_moves_off_gone_brokers, must_go && !judge_is_leaving(j, s->from));
    tally_add(TALLY_balancing_moves_off_full_disks, s->from == w->crowded);
    tally_add(TALLY_balancing_moves_to_more_racks,
              balancing_count_racks(w, target) > balancing_count_racks(w, s->old.replicas));
    tally_add(TALLY_balancing_moves_of_pinned_topics, is_pinned(&s->old));
    tally_add(TALLY_balancing_moves_beside_a_bad_disk,
              (bad_disks_nodes(w->injector) & node_set_of(s->now.replicas)) != 0);
}

static const struct history *find_history(const struct world *w, const struct placed *p)
{
    struct history *v;

    for (int i = clients_histories(w->clients, &v); i-- > 0;)
        if (slice_eq(p->topic->name, SLICE(v[i].topic)) && v[i].partition == p->state.index)
            return &v[i];
    return NULL;
}

static struct move *add_move(struct judge *j, const struct step *s)
{
    struct world *w = j->w;
    const struct history *h = find_history(w, &s->old);
    const int leader = s->now.leader;
    struct move *m = vector_add(&w->arena, &j->moves);

    *m = (struct move){.topic = s->now.topic,
                       .index = s->now.index,
                       .leader_epoch = s->now.leader_epoch,
                       .began_ns = s->ns,
                       .promised_end = h ? h->promised_end : 0,
                       .node = {leader, s->to}};
    if (!h || !strstr(h->topic, COLD_PREFIX) || leader <= 0 || !s->to ||
        bad_disks_was_bad(w->injector, leader, s->ns))
        return m;
    m->cold_bytes = balancing_replica_bytes(w, &s->old, leader) - balancing_replica_bytes(w, &s->old, s->to);
    for (enum end e = 0; e < ENDS; e++)
        m->life[e] = w->nodes[m->node[e]]->lives;
    return m;
}

/* ---- the end of a move ---- */

/* Looks at each time from the begin of an earlier move until now. */
static void check_rate(const struct judge *j, const struct step *s, const struct move *last, enum end e)
{
    const struct world *w = j->w;
    int64_t bytes = 0;

    for (int i = j->moves.n; i-- > 0;) {
        const struct move *m = &j->moves.v[i];
        const int64_t ns = s->ns - m->began_ns;

        if (!m->has_copied[e] || m->node[e] != last->node[e] || m->life[e] != last->life[e])
            continue;
        bytes += m->cold_bytes;
        DEMAND(s, bytes <= w->bytes_per_s * (ns + BURST_NS) / NS_PER_S + w->max_moves * FETCH_BYTES,
               "broker %d has %s %lld bytes in %lld ms, at a throttle of %lld", m->node[e],
               e == SENDER ? "sent" : "received", (long long)bytes, (long long)(ns / NS_PER_MS),
               (long long)w->bytes_per_s);
    }
    tally_add(TALLY_balancing_rates_measured, 1);
}

static void check_new_replica(struct judge *j, const struct step *s, struct move *m)
{
    const struct world *w = j->w;
    const struct history *h = find_history(w, &s->old);
    const int to = m->node[RECEIVER];

    /* The same record may take the new replica out of the ISR for its bad disk, but only if the move costs the ISR no other member. */
    DEMAND(s,
           ids_has(s->now.isr, to) ||
               (s->old.isr & NODE_BIT(to) && !(s->old.isr & ~node_set_of(s->now.replicas))),
           "the new replica isn't in sync");
    tally_add(TALLY_balancing_moves_completed, 1);
    if (!h || h->compacted || bad_disks_was_bad(w->injector, to, m->began_ns) || to == w->lost)
        return;
    for (enum end e = 0; e < ENDS && m->cold_bytes > 0; e++) {
        m->has_copied[e] = m->life[e] == w->nodes[m->node[e]]->lives &&
                           (e == RECEIVER || m->leader_epoch == s->old.state.leader_epoch);
        if (m->has_copied[e])
            check_rate(j, s, m, e);
    }
    if (!w->nodes[to]->ready || !sim_up(w->s, to)) /* it may have lost its power since it was in sync */
        return;
    const struct partition_name name = {.topic = h->topic, .index = h->partition};
    const struct replica_files r = replica_files_read(w->s, &j->scratch, to, &name);

    DEMAND(s, r.end >= m->promised_end, "the new replica ends at %lld, before %lld", (long long)r.end,
           (long long)m->promised_end);
    DEMAND(s, !r.flaw || w->filled & NODE_BIT(to), "%s", r.flaw); /* a full disk tears a write */
}

static void check_isr_stays(const struct step *s)
{
    DEMAND(s, s->now.isr.n >= 2 || !(s->old.isr & ~node_set_of(s->now.replicas)),
           "it drops a replica that the ISR needs");
}

static void check_cancellation(const struct step *s, const struct move *m)
{
    DEMAND(s, m->by != BY_OPERATOR, "that move was the operator's");
    DEMAND(s,
           node_set_of(s->now.replicas) == (s->old.replicas & ~node_set_of(s->old.state.adding)) &&
               !is_moving(&s->now),
           "it redirects a move");
    check_isr_stays(s);
    tally_add(TALLY_balancing_moves_cancelled, 1);
}

/* ---- whose change it is ---- */

static struct move *find_move(const struct judge *j, const struct record_partition *p)
{
    for (int i = 0; i < j->moves.n; i++)
        if (!j->moves.v[i].is_over && uuid_eq(j->moves.v[i].topic, p->topic) &&
            j->moves.v[i].index == p->index)
            return &j->moves.v[i];
    return NULL;
}

static bool is_requested(struct judge *j, const struct step *s)
{
    for (int i = 0; i < j->requests.n; i++) {
        const struct request_sent *r = &j->requests.v[i];

        if (!r->is_over && strcmp(r->partition, name_of(&j->scratch, &s->old)) == 0 &&
            (r->replicas.n ? ids_equal(r->replicas, s->target)
                           : is_moving(&s->old.state) && !is_moving(&s->now)))
            return true;
    }
    return false;
}

static bool changes_setting(const struct batch_content *b, const char *name)
{
    for (int i = 0; i < b->n; i++)
        if (b->records[i].type == RECORD_CONFIG && slice_eq(b->records[i].config.name, SLICE(name)))
            return true;
    return false;
}

static struct step read_step(struct judge *j, const struct record_partition_change *c, int64_t ns)
{
    struct arena *a = &j->scratch;
    struct step s = {.old = balancing_partition(image_topic_by_id(j->w->image, c->topic), c->index),
                     .ns = ns};

    s.now = s.old.state;
    partition_merge(&s.now, c);
    s.target = ids_except(a, s.now.replicas, s.now.removing);
    s.from = s.now.removing.n ? s.now.removing.v[0] : 0;
    s.to = s.now.adding.n ? s.now.adding.v[0] : 0;
    s.text =
        arena_printf(a, "at %lld ms %s (leader %d, ISR %s) goes from %s to %s", (long long)(ns / NS_PER_MS),
                     name_of(a, &s.old), s.old.state.leader, ids_as_digits(a, s.old.state.isr),
                     ids_as_digits(a, s.old.state.replicas), ids_as_digits(a, s.target));
    return s;
}

/* By the metadata, as the controller decides. The operator may have just changed its mind. */
static bool has_leaving_replica(const struct judge *j, const struct placed *p)
{
    for (int i = 0; i < p->state.replicas.n; i++)
        if (judge_is_leaving(j, p->state.replicas.v[i]))
            return true;
    return false;
}

static void note_choice(struct judge *j, const struct step *s)
{
    *vector_add(&j->w->arena, &j->choices) = (struct choice){s->now.topic, s->ns, j->decisions.epoch};
    tally_add(TALLY_balancing_choices_of_the_operator, 1);
}

static void judge_change(struct judge *j, const struct decision *d, const struct record_partition_change *c)
{
    const struct step s = read_step(j, c, d->ns);
    struct move *m = find_move(j, &s.now);
    const bool keeps_target =
        ids_equal(s.target, ids_except(&j->scratch, s.old.state.replicas, s.old.state.removing));

    if (keeps_target && is_moving(&s.now) == is_moving(&s.old.state))
        return;
    const bool is_operators = is_requested(j, &s);

    sim_note(j->w->s, "JUDGE %s: %s", s.text,
             keeps_target   ? "done"
             : is_operators ? "the operator"
                            : "the balancer");
    j->last_change_ns = sim_now(j->w->s);
    if (m)
        m->is_over = true;
    if (keeps_target) {
        if (m && m->by == BY_BALANCER) {
            check_isr_stays(&s);
            check_new_replica(j, &s, m);
        }
    } else if (is_operators) {
        tally_add(TALLY_balancing_moves_overridden_by_the_operator, m && m->by == BY_BALANCER);
        if (is_moving(&s.now) && !has_leaving_replica(j, &s.old) &&
            changes_setting(&d->batch, "balancer.holds"))
            note_choice(j, &s);
        if (is_moving(&s.now))
            add_move(j, &s)->by =
                !m && changes_setting(&d->batch, "balancer.moves") ? BY_EITHER : BY_OPERATOR;
    } else {
        DEMAND(&s, s.old.state.leader > 0, "it has no leader");
        DEMAND(&s, !(node_set_of(s.now.replicas) & ~s.old.replicas) || s.to, "it doesn't wait for the copy");
        if (m)
            check_cancellation(&s, m);
        else
            check_step(j, &s);
        if (is_moving(&s.now))
            add_move(j, &s)->by = BY_BALANCER;
    }
}

/* ---- other records ---- */

/* A request for just the target that a move has already changes no partition. */
static void note_takeovers(struct judge *j)
{
    for (int i = 0; i < j->moves.n; i++) {
        struct move *m = &j->moves.v[i];
        const struct record_partition_change none = partition_unchanged(m->topic, m->index);

        if (m->is_over || m->by != BY_BALANCER)
            continue;
        const struct step s = read_step(j, &none, 0);
        m->by = is_requested(j, &s) ? BY_EITHER : BY_BALANCER;
    }
}

static bool has_operator_moved(const struct judge *j, const struct image_topic *t)
{
    for (int i = 0; t && i < j->moves.n; i++)
        if (uuid_eq(j->moves.v[i].topic, t->id) && j->moves.v[i].by != BY_BALANCER)
            return true;
    return false;
}

/* The operator removes no throttle. The controller removes a topic's list of replicas after the moves that it was set for. */
static void check_throttle(const struct judge *j, const struct ConfigRecord *c)
{
    if (!memmem(c->name.p, c->name.len, "throttled", strlen("throttled")))
        return;
    SIM_CHECK(c->value.p ? slice_eq(c->value, SLICE(OPERATOR_THROTTLE)) ||
                               slice_eq(c->value, SLICE(OPERATOR_THROTTLED))
                         : has_operator_moved(j, image_topic_by_name(j->w->image, c->resource_name)),
              "the balancer has changed %.*s of '%.*s'", QUOTED(c->name), QUOTED(c->resource_name));
    tally_add(TALLY_balancing_throttles_of_the_operator, 1);
}

static void end_moves_of(struct judge *j, struct uuid topic)
{
    for (int i = 0; i < j->moves.n; i++) {
        struct move *m = &j->moves.v[i];

        if (!m->is_over && uuid_eq(m->topic, topic)) {
            tally_add(TALLY_balancing_topics_deleted_in_a_move, m->by == BY_BALANCER);
            m->is_over = true;
        }
    }
}

static void check_unregistration(const struct judge *j, int node)
{
    SIM_CHECK(judge_is_leaving(j, node) && !broker_is_unfenced(j->w->image, node) &&
                  !(balancing_holders(j->w) & NODE_BIT(node)),
              "broker %d is unregistered, but it stays, runs or has replicas", node);
    tally_add(TALLY_balancing_brokers_unregistered, 1);
}

static void on_record(struct decisions *all, const struct decision *d, const struct meta_record *r)
{
    struct judge *j = container_of(all, struct judge, decisions);
    const uint32_t holders = balancing_holders(j->w);

    arena_reset(&j->scratch);
    for (int i = 1; i <= j->w->n; i++) {
        if (is_serving(j, i) || !image_broker(all->image, i))
            j->serving_until[i] = d->ns;
        if (!(holders & NODE_BIT(i)))
            j->empty_until[i] = d->ns;
    }
    if (r->type == RECORD_PARTITION_CHANGE)
        judge_change(j, d, &r->partition_change);
    else if (r->type == RECORD_CONFIG && slice_eq(r->config.name, SLICE("balancer.moves")))
        note_takeovers(j);
    else if (r->type == RECORD_CONFIG)
        check_throttle(j, &r->config);
    else if (r->type == RECORD_REMOVE_TOPIC)
        end_moves_of(j, r->remove_topic.topic_id);
    else if (r->type == RECORD_UNREGISTER_BROKER)
        check_unregistration(j, r->unregister_broker.broker_id);
}

/* ---- the judge ---- */

struct judge *judge_begin(struct world *w)
{
    struct judge *j = arena_alloc(&w->arena, sizeof(*j));

    *j = (struct judge){.decisions = {.s = w->s, .nodes = w->nodes, .on_record = on_record}, .w = w};
    arena_init(&j->scratch, w->arena.heap, SIZE_MAX);
    decisions_follow(&j->decisions, w->arena.heap);
    w->image = j->decisions.image;
    return j;
}

void judge_end(struct judge *j)
{
    decisions_end(&j->decisions);
}

void judge_expect_request(struct judge *j, const struct placed *p, struct ids replicas)
{
    struct arena *a = &j->w->arena;

    *vector_add(a, &j->requests) = (struct request_sent){name_of(a, p), ids_copy(a, replicas), false};
}

void judge_forget_request(struct judge *j)
{
    j->requests.v[j->requests.n - 1].is_over = true;
}

void judge_forbid_steps(struct judge *j, const char *reason)
{
    j->ban = reason;
}

bool judge_is_operators_move(const struct judge *j, const struct placed *p)
{
    const struct move *m = find_move(j, &p->state);

    return m && m->by != BY_BALANCER;
}

int judge_controller(const struct judge *j)
{
    return j->decisions.controller;
}

int judge_count_moves(const struct judge *j)
{
    int n = 0;

    for (int i = 0; i < j->moves.n; i++)
        n += !j->moves.v[i].is_over && j->moves.v[i].by == BY_BALANCER;
    return n;
}

int64_t judge_last_change_ns(const struct judge *j)
{
    return j->last_change_ns;
}
