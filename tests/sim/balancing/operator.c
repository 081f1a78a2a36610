/* See operator.h. Each task is a client of its own, so that none waits for another's timeout. */
#include "operator.h"
#include "judge.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "tests/sim/clients/caller.h"

#define DOOMED_TOPIC "doomed"

struct operators {
    struct world *w;
    struct caller writer, setter, mover;
    bool has_filled, has_written, has_set, is_moving;
};

static void *ask_any_broker(struct world *w, struct caller *c, int version, const void *in)
{
    uint32_t ready = 0;

    for (int i = 1; i <= w->n; i++)
        ready |= w->nodes[i]->ready && broker_is_unfenced(w->image, i) ? NODE_BIT(i) : 0;
    return caller_request(c, balancing_draw_node(w, ready) ?: 1, version, in);
}

/* ---- topics ---- */

/* Returns numbered records, of about half of FETCH_BYTES. */
static struct slice build_batch(struct caller *c, struct history *h)
{
    struct arena *a = &c->ask.arena;
    VECTOR(struct batch_record) records = {0};
    uint8_t value[HISTORY_VALUE_MAX];

    for (size_t sum = 0, len; sum < FETCH_BYTES / 2; sum += len) {
        len = history_value(h, history_next_number(h), value, sizeof(value));
        *vector_add(a, &records) = (struct batch_record){.timestamp = io_wall_ms(c->io),
                                                         .value = arena_copy(a, slice_of(value, len))};
    }
    return wire_batch(a, NULL, records.v, records.n);
}

/* Returns true if a batch was acknowledged. */
static bool produce(struct world *w, struct caller *c, struct history *h)
{
    const struct image_topic *t = image_topic_by_name(w->image, SLICE(h->topic));
    const struct image_partition *p = t ? image_partition(t, h->partition) : NULL;
    struct ProduceRequest *in = wire_produce_in(&c->ask, -1, 2000);
    const uint32_t first = h->numbers + 1;

    if (!p || p->leader <= 0)
        return false;
    wire_produce_add(&c->ask, in, SLICE(h->topic), h->partition, build_batch(c, h));
    const int64_t offset = caller_produce(c, p->leader, 10, in);

    if (offset < 0)
        return false;
    for (uint32_t n = first; n <= h->numbers && strstr(h->topic, COLD_PREFIX); n++)
        history_record_seen(h, offset + n - first, n, PROMISED);
    return true;
}

static void fill_cold_topics(struct world *w, struct caller *c)
{
    struct history *v;

    for (int i = clients_histories(w->clients, &v); i-- > 0;)
        for (int left = strstr(v[i].topic, COLD_PREFIX) ? draw(w, 1, draw(w, 0, 3) ? 4 : 16) : 0; left > 0;
             left--)
            while (!produce(w, c, &v[i]))
                caller_sleep(c, 100 * NS_PER_MS);
}

static void delete_doomed_topic(struct world *w, struct caller *c, struct uuid id)
{
    (void)ask_any_broker(w, c, 6, WIRE_BUILD(&c->ask, DeleteTopics, .topic_id = id, .timeout_ms = 2000));
}

static void write_topics(struct caller *c)
{
    struct operators *o = container_of(c, struct operators, writer);
    struct world *w = o->w;
    struct history *doomed = arena_alloc(&w->arena, sizeof(*doomed));

    fill_cold_topics(w, c);
    o->has_filled = true;
    for (history_init(doomed, DOOMED_TOPIC, 0); !w->is_calm; caller_sleep(c, 100 * NS_PER_MS)) {
        const struct image_topic *t = image_topic_by_name(w->image, SLICE(DOOMED_TOPIC));

        if (!t) {
            caller_create_topic(c, DOOMED_TOPIC, 1, REPLICAS, "");
            for (int i = 0; i < 5; i++)
                (void)produce(w, c, doomed);
        } else if (image_partition(t, 0)->n_adding > 0) {
            delete_doomed_topic(w, c, t->id);
        }
    }
    history_drop(doomed);
    o->has_written = true;
}

/* ---- settings ---- */

/* The topic "" stands for the cluster. */
static void set(struct world *w, struct caller *c, struct slice topic, const char *name, const char *value)
{
    const void *in =
        WIRE_BUILD(&c->ask, IncrementalAlterConfigs, .type = topic.len ? CONFIG_TOPIC : CONFIG_BROKER,
                   .resource = arena_str(&c->ask.arena, topic), .name = name, .value = value);

    sim_note(w->s, "OPERATOR sets %s=%s %.*s", name, value, QUOTED(topic));
    (void)ask_any_broker(w, c, 1, in);
}

static void keep_setting(struct operators *o, const char *name, const char *value)
{
    if (slice_eq(balancing_setting(o->w, name), SLICE(value)))
        return;
    o->has_set = false;
    set(o->w, &o->setter, SLICE(""), name, value);
}

/* It never ends, because a request that has timed out may take effect later. */
static void keep_settings(struct caller *c)
{
    struct operators *o = container_of(c, struct operators, setter);

    for (;; caller_sleep(c, 100 * NS_PER_MS)) {
        char ids[2 * VIEW_NODES_MAX + 1] = "", *end = ids;

        for (int i = 1; i <= o->w->n; i++)
            if (o->w->leaving & NODE_BIT(i)) {
                *end++ = ',';
                *end++ = (char)('0' + i);
            }
        o->has_set = true;
        keep_setting(o, "balancer.leaving.brokers", ids + 1);
        keep_setting(o, "balancer.mode", o->w->mode);
        keep_setting(o, "log.repair.io.max.bytes.per.second", o->w->repairs_slowly ? "1000" : "67108864");
    }
}

/* ---- moves ---- */

/* It ignores the racks. */
static void reassign(struct world *w, struct caller *c, const struct placed *p, bool cancels)
{
    uint32_t unused = balancing_staying(w);
    int32_t replicas[REPLICAS];

    for (int i = 0; i < REPLICAS; i++) {
        replicas[i] = balancing_draw_node(w, unused);
        unused &= ~NODE_BIT(replicas[i]);
    }
    const struct ids brokers = {replicas, cancels ? 0 : REPLICAS};
    const void *in =
        WIRE_BUILD(&c->ask, AlterPartitionReassignments, .topic = arena_str(&c->ask.arena, p->topic->name),
                   .partition = p->state.index, .brokers = brokers);

    judge_expect_request(w->judge, p, brokers);
    const struct AlterPartitionReassignmentsResponse *out = ask_any_broker(w, c, 0, in);

    if (out && !out->error_code)
        judge_forget_request(w->judge);
}

static void meddle(struct world *w, struct caller *c, struct placement all)
{
    const struct placed *p = &all.v[draw(w, 0, all.n - 1)];
    const bool is_leader = draw(w, 0, 1);

    for (int i = 0; i < all.n; i++)
        if (is_moving(&all.v[i].state) && draw(w, 0, 2) == 0)
            p = &all.v[i];
    if (draw(w, 0, 2))
        reassign(w, c, p, is_moving(&p->state) && draw(w, 0, 1));
    else if (draw(w, 0, 2))
        set(w, c, p->topic->name,
            is_leader ? "leader.replication.throttled.replicas" : "follower.replication.throttled.replicas",
            OPERATOR_THROTTLED);
    else
        set(w, c, SLICE(""),
            is_leader ? "leader.replication.throttled.rate" : "follower.replication.throttled.rate",
            OPERATOR_THROTTLE);
}

/* An operator's move to a broker that never returns can't end, and the balancer must leave it alone. */
static const struct placed *find_stuck_move(const struct world *w, struct placement all)
{
    for (int i = 0; i < all.n; i++)
        if (judge_is_operators_move(w->judge, &all.v[i]) &&
            all.v[i].replicas & ~node_set_of(all.v[i].state.removing) & w->view->absent)
            return &all.v[i];
    return NULL;
}

static void move_partitions(struct caller *c)
{
    struct operators *o = container_of(c, struct operators, mover);
    struct world *w = o->w;
    const bool meddles = draw(w, 0, 2);

    for (;; caller_sleep(c, draw(w, 1, 4000) * NS_PER_MS)) {
        const struct placement all = balancing_partitions(w, &w->arena);
        const struct placed *stuck = find_stuck_move(w, all);

        o->is_moving = true;
        if (w->is_calm && stuck)
            reassign(w, c, stuck, false);
        else if (!w->is_calm && meddles && o->has_filled)
            meddle(w, c, all);
        o->is_moving = false;
    }
}

/* ---- all of them ---- */

struct operators *operators_start(struct world *w)
{
    struct operators *o = arena_alloc(&w->arena, sizeof(*o));
    struct io *io = sim_node(w->s, OPERATOR_NODE);
    struct loop *loop = loop_start(io, LOOP_NET, "operator");

    o->w = w;
    caller_start(&o->writer, w->s, io, loop, w->n, write_topics);
    caller_start(&o->setter, w->s, io, loop, w->n, keep_settings);
    caller_start(&o->mover, w->s, io, loop, w->n, move_partitions);
    return o;
}

bool operators_have_filled_topics(void *operators)
{
    return ((const struct operators *)operators)->has_filled;
}

bool operators_are_done(const struct operators *o)
{
    return o->has_written && o->has_set && !o->is_moving;
}

void operators_drop(struct operators *o)
{
    sim_crash(o->w->s, OPERATOR_NODE, SIM_PROCESS);
    caller_drop(&o->writer);
    caller_drop(&o->setter);
    caller_drop(&o->mover);
}
