#include "base/check.h"
#include "clients_internal.h"
#include <stdio.h>
#include <stdlib.h>

static const int64_t REDIAL_NS = 200000000, TIMEOUT_NS = 8000000000;

/* ---- links ---- */

static void link_again(struct timer *t)
{
    struct link *l = container_of(t, struct link, again);
    struct addr to = sim_addr(l->server, 9092);

    l->c->tally.dials++;
    wire_dial(&l->wire, &to);
}

static void link_lost(struct wire *w, enum err why)
{
    struct link *l = w->arg;

    if (l->c->brokers && !l->moving)
        l->server = 1 + (int)sim_below(l->c->s, (uint64_t)l->c->brokers);
    l->moving = false;
    link_dial(l);
}

void link_move(struct link *l, int32_t leader)
{
    if (!l->c->brokers || leader == l->server || l->moving)
        return;
    l->moving = leader > 0;
    if (leader > 0)
        l->server = leader;
    wire_cut(&l->wire);
}

static void link_opened(struct wire *w)
{
    struct link *l = w->arg;

    if (l->fresh)
        l->fresh(l);
    l->ticked(l);
}

static void link_ticked(struct timer *t)
{
    struct link *l = container_of(t, struct link, tick);

    if (l->wire.open)
        l->ticked(l);
}

void link_init(struct link *l, struct clients *c)
{
    l->c = c;
    l->server = c->server;
    wire_init(&l->wire, c->io, c->loop);
    l->wire.timeout = TIMEOUT_NS;
    l->wire.opened = link_opened;
    l->wire.lost = link_lost;
    l->wire.arg = l;
    list_init(&l->again.link);
    list_init(&l->tick.link);
    l->again.fire = link_again;
    l->tick.fire = link_ticked;
}

void link_dial(struct link *l)
{
    timer_set(l->c->loop, &l->again, loop_now(l->c->loop) + (int64_t)sim_below(l->c->s, (uint64_t)REDIAL_NS));
}

void link_tick(struct link *l, int64_t max_ns)
{
    timer_set(l->c->loop, &l->tick, loop_now(l->c->loop) + (int64_t)sim_below(l->c->s, (uint64_t)max_ns));
}

/* ---- the set of clients ---- */

struct clients *clients_new(struct sim *s, int node, int server)
{
    struct clients *c = calloc(1, sizeof(*c));

    c->s = s;
    c->node = node;
    c->server = server;
    c->slowness = 1;
    c->io = sim_node(s, node);
    c->loop = loop_start(c->io, LOOP_NET, "clients");
    return c;
}

struct history *clients_history(struct clients *c, const char *topic, int partition)
{
    for (int i = 0; i < c->n_histories; i++)
        if (strcmp(c->histories[i].topic, topic) == 0 && c->histories[i].partition == partition)
            return &c->histories[i];
    ASSERT(false);
}

int clients_histories(struct clients *c, struct history **v)
{
    *v = c->histories;
    return c->n_histories;
}

const struct clients_tally *clients_tally(const struct clients *c)
{
    return &c->tally;
}

/* log.durable must have been set during the whole request: the broker may have served it at any moment in between. */
enum promise promise_of(const struct history *b, int durable_then)
{
    return durable_then && b->durable == durable_then ? PROMISED_DURABLE : PROMISED;
}

void clients_add_topic(struct clients *c, const char *topic, int partitions, const char *settings)
{
    struct client_topic *t = &c->topics[c->n_topics++];

    ASSERT(c->n_topics <= TOPICS_MAX && partitions <= PARTS_MAX);
    snprintf(t->name, sizeof(t->name), "%s", topic);
    t->partitions = partitions;
    t->settings = settings;
    t->grown = partitions == 1;
    for (int i = 0; i < partitions; i++) {
        struct history *b = &c->histories[c->n_histories++];
        ASSERT(c->n_histories <= HISTORIES_MAX);
        history_init(b, topic, i);
        b->durable = strstr(settings, "log.durable=true") != NULL;
        b->stamped = strstr(settings, "LogAppendTime") != NULL;
        b->compacted = strstr(settings, "cleanup.policy=compact") != NULL;
        b->tombstones = strstr(settings, "delete.retention.ms") != NULL;
    }
}

bool topics_ready(const struct clients *c)
{
    for (int i = 0; i < c->n_topics; i++)
        if (!c->topics[i].made)
            return false;
    return true;
}

void clients_add_producer(struct clients *c, struct history *b, int16_t acks, bool idempotent)
{
    struct producer *m = heap_alloc(io_heap(c->io), sizeof(*m));

    ASSERT(c->n_producers < PRODUCERS_MAX);
    c->producers[c->n_producers++] = m;
    link_init(&m->link, c);
    m->history = b;
    m->acks = acks;
    m->idempotent = idempotent;
    m->id = m->leader_epoch = -1;
}

void clients_add_reader(struct clients *c, const char *topic)
{
    struct reader *r = heap_alloc(io_heap(c->io), sizeof(*r));

    ASSERT(c->n_readers < READERS_MAX);
    c->readers[c->n_readers++] = r;
    link_init(&r->link, c);
    snprintf(r->topic, sizeof(r->topic), "%s", topic);
    for (int i = 0; i < c->n_histories; i++)
        if (strcmp(c->histories[i].topic, topic) == 0)
            r->histories[r->n++] = &c->histories[i];
}

void clients_add_admin(struct clients *c)
{
    c->admin = heap_alloc(io_heap(c->io), sizeof(*c->admin));
    link_init(&c->admin->link, c);
}

void clients_clock(struct clients *c, int64_t ahead_ms)
{
    if (c->ahead_ms < -AFTER_MAX_MS / 2)
        c->behind_until = sim_now(c->s);
    c->clock_changed = sim_now(c->s);
    c->ahead_ms = ahead_ms;
}

static void start_run(struct msg *msg)
{
    struct clients *c = container_of(msg, struct clients, start);

    admin_start(c->admin);
    for (int i = 0; i < c->n_producers; i++)
        producer_start(c->producers[i]);
    for (int i = 0; i < c->n_readers; i++)
        reader_start(c->readers[i]);
}

void clients_use_one_broker(struct clients *c)
{
    c->one_of_several = true;
}

void clients_move_replicas(struct clients *c)
{
    c->moves = true;
}

void clients_slow_down(struct clients *c, int factor)
{
    c->slowness = factor;
}

void clients_expect_damage(struct clients *c, const struct bad_disks *j)
{
    c->injector = j;
}

void clients_of_cluster(struct clients *c, int brokers, int replicas)
{
    c->one_of_several = true;
    c->brokers = brokers;
    c->replicas = replicas;
}

void check_error_has_cause(const struct clients *c, int16_t code)
{
    const enum err err = err_of_wire(code);

    SIM_CHECK(
        c->brokers || err == E_KAFKA_STORAGE_ERROR ||
            err == E_NOT_LEADER_OR_FOLLOWER || /* the partition's log directory is offline */
            (c->one_of_several && (err == E_UNKNOWN_TOPIC_OR_PARTITION || err == E_LEADER_NOT_AVAILABLE)),
        "a partition with one replica returns %s", err_name(err));
}

void clients_clear_goal(struct clients *c)
{
    c->to_goal = false;
}

void clients_start(struct clients *c)
{
    loop_post(c->loop, &c->start, start_run);
}

void clients_goal(struct clients *c, int n)
{
    for (int i = 0; i < c->n_producers; i++)
        c->producers[i]->goal = n;
    for (int i = 0; i < c->n_readers; i++)
        for (int p = 0; p < c->readers[i]->n; p++) {
            c->readers[i]->done[p] = c->readers[i]->from_start[p] = false;
            c->readers[i]->needs_reset[p] = true;
        }
    c->admin->goal = c->admin->rounds + 20;
    c->admin->all_led = false;
    c->to_goal = true;
}

bool clients_reached(const struct clients *c)
{
    for (int i = 0; i < c->n_producers; i++)
        if (c->producers[i]->goal > 0)
            return false;
    for (int i = 0; i < c->n_readers; i++)
        for (int p = 0; p < c->readers[i]->n; p++)
            if (!c->readers[i]->done[p])
                return false;
    return c->admin->rounds >= c->admin->goal && (!c->brokers || c->admin->all_led);
}

void clients_print_progress(const struct clients *c)
{
    for (int i = 0; i < c->n_producers; i++)
        fprintf(stderr, "producer %d of %s-%d (acks %d%s): %d to go, %d in flight%s\n", i,
                c->producers[i]->history->topic, c->producers[i]->history->partition, c->producers[i]->acks,
                c->producers[i]->idempotent ? ", idempotent" : "", c->producers[i]->goal,
                c->producers[i]->flight, c->producers[i]->link.wire.open ? "" : ", not connected");
    for (int i = 0; i < c->n_readers; i++)
        for (int p = 0; p < c->readers[i]->n; p++)
            fprintf(stderr, "reader %d of %s-%d at %lld of %lld%s%s\n", i, c->readers[i]->topic, p,
                    (long long)c->readers[i]->position[p],
                    (long long)c->readers[i]->histories[p]->promised_end,
                    c->readers[i]->from_start[p] ? ", from the start" : "",
                    c->readers[i]->done[p] ? ", done" : "");
    fprintf(stderr, "admin: %d of %d rounds%s\n", c->admin->rounds, c->admin->goal,
            c->brokers && !c->admin->all_led ? ", and some partition has no leader or lacks a replica in sync"
                                             : "");
}

void clients_drop(struct clients *c)
{
    for (int i = 0; i < c->n_producers; i++)
        SIM_CHECK(!c->producers[i]->wrongly_refused,
                  "%s-%d: number %u got OUT_OF_ORDER_SEQUENCE_NUMBER without a cause",
                  c->producers[i]->history->topic, c->producers[i]->history->partition,
                  c->producers[i]->wrongly_refused);
    for (int i = 0; i < c->n_histories; i++)
        history_drop(&c->histories[i]);
    sim_crash(c->s, c->node, SIM_PROCESS);
    free(c);
}
