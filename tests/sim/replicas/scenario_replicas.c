/* Simulates three to five brokers that keep topics with three replicas, while clients produce and read. Meanwhile processes are killed,
 * machines lose power, nodes pause, links are cut in one or both directions, and disks are slow, stall and fill. Replicas move
 * between brokers and between log directories, with throttles.
 *
 * clients/ checks the responses against each partition's history. A record that was acknowledged by acks=all, or read, must
 * be read by every later reader, exactly once and at the same offset. When the faults have ended, every partition must get a leader
 * in time, and all replicas must have the same batches. */
#include "base/trace.h"
#include "proto/batch.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/node/faults.h"
#include "tests/sim/node/weir_node.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    VOTERS = 3,
    BROKERS_MAX = 5,
    CLIENTS = 20,
    REPLICAS = 3,
    ROUNDS = 25,
    ACTS = 2,
    GOAL = 5,
    POWER_CUTS = 6,
    SETS = 16,
    WORDS = 128
};
enum { OFFSETS_MAX = 1 << 16 };
static const int64_t ROUND_NS = 2500000000, LIVENESS_NS = 90000000000, STOP_NS = 60000000000, EQUAL_S = 240,
                     FLUSHED_NS = 10000000000;

struct world {
    struct sim *s;
    int n;
    bool durable; /* log.durable: any node may lose its power; otherwise only `weak` does */
    int weak;
    bool moves; /* replicas move; otherwise all machines lose their power at the end */
    struct weir_node *nodes[BROKERS_MAX + 1];
    struct clients *clients;
};

/* ---- nodes ---- */

static void nodes_make(struct world *w)
{
    char text[SETS][WORDS];
    const char *sets[SETS];
    int n = 0;

    snprintf(text[n++], WORDS, "controller.quorum.voters=1@10.0.0.1:9093,2@10.0.0.2:9093,3@10.0.0.3:9093");
    snprintf(text[n++], WORDS, "quorum.election.ms=%d", 200 + (int)sim_below(w->s, 500));
    if (sim_below(w->s, 2))
        snprintf(text[n++], WORDS, "broker.session.timeout.ms=%d", 3000 + (int)sim_below(w->s, 3000));
    snprintf(text[n++], WORDS, "replica.lag.time.max.ms=%d", 1000 + (int)sim_below(w->s, 5000));
    snprintf(text[n++], WORDS, "replica.fetch.max.bytes=%d", 1000 + (int)sim_below(w->s, 100000));
    snprintf(text[n++], WORDS, "replica.fetch.response.max.bytes=%d", 1000 + (int)sim_below(w->s, 200000));
    snprintf(text[n++], WORDS, "leader.imbalance.check.interval.seconds=%d", 1 + (int)sim_below(w->s, 15));
    snprintf(text[n++], WORDS, "replica.fetch.wait.max.ms=%d", 100 + (int)sim_below(w->s, 900));
    snprintf(text[n++], WORDS, "log.flush.offset.checkpoint.interval.ms=%d",
             300 + (int)sim_below(w->s, 3000));
    snprintf(text[n++], WORDS, "log.durable=%s", w->durable ? "true" : "false");
    snprintf(text[n++], WORDS, "log.cleaner.backoff.ms=%d", 500 + (int)sim_below(w->s, 5000));
    snprintf(text[n++], WORDS, "log.cleaner.dedupe.buffer.size=1048576");
    snprintf(text[n++], WORDS, "leader.replication.throttled.rate=%d", 20000 + (int)sim_below(w->s, 1000000));
    snprintf(text[n++], WORDS, "follower.replication.throttled.rate=%d",
             20000 + (int)sim_below(w->s, 1000000));
    snprintf(text[n++], WORDS, "replica.alter.log.dirs.io.max.bytes.per.second=%d",
             20000 + (int)sim_below(w->s, 1000000));
    for (int i = 0; i < n; i++)
        sets[i] = text[i];
    for (int i = 1; i <= w->n; i++)
        w->nodes[i] = weir_node_new_as(w->s, i, i <= VOTERS ? WEIR_NODE_BOTH : WEIR_NODE_BROKER,
                                       1 + (int)sim_below(w->s, 2), sets, n);
}

static bool is_down(struct world *w, int i)
{
    struct weir_node *n = w->nodes[i];

    if (!n->io)
        return true;
    if (!sim_up(w->s, i)) { /* sim_fail_at() has ended it */
        weir_node_crash(n, sim_crashed(w->s, i));
        return true;
    }
    return !sim_paused(w->s, i) && weir_node_over(n);
}

static void start(struct world *w, int i)
{
    if (is_down(w, i))
        weir_node_start(w->nodes[i]);
}

static void crash(struct world *w, int i)
{
    bool power = (w->durable || i == w->weak) && sim_below(w->s, 2);

    if (is_down(w, i))
        return;
    tally_add(power ? TALLY_replicas_crashes_of_power : TALLY_replicas_crashes_of_process, 1);
    weir_node_crash(w->nodes[i], power ? SIM_POWER : SIM_PROCESS);
}

struct one {
    struct world *w;
    int i;
};

static bool one_down(void *arg)
{
    const struct one *x = arg;
    return is_down(x->w, x->i);
}

static bool one_up(void *arg)
{
    const struct one *x = arg;
    return weir_node_up(x->w->nodes[x->i]);
}

static void stop(struct world *w, int i)
{
    struct one x = {w, i};

    if (is_down(w, i) || sim_paused(w->s, i))
        return;
    tally_add(TALLY_replicas_clean_stops, 1);
    weir_node_stop(w->nodes[i]);
    if (!sim_run(w->s, one_down, &x, (int64_t)sim_below(w->s, (uint64_t)STOP_NS)) && !is_down(w, i))
        weir_node_crash(w->nodes[i], SIM_PROCESS);
}

/* ---- faults ---- */

static void rolling_restart(struct world *w)
{
    tally_add(TALLY_replicas_rolls, 1);
    for (int i = 1; i <= w->n; i++) {
        struct one x = {w, i};

        stop(w, i);
        start(w, i);
        (void)sim_run(w->s, one_up, &x, 4 * NS_PER_S);
    }
}

/* Kills all brokers one after the other, and starts them in another order. */
static void crash_all(struct world *w)
{
    tally_add(TALLY_replicas_crashes_of_all, 1);
    for (int i = 1 + (int)sim_below(w->s, 3), k = 0; k < w->n; k++, i = 1 + i % w->n) {
        crash(w, i);
        (void)sim_run(w->s, NULL, NULL, (int64_t)sim_below(w->s, (uint64_t)NS_PER_S));
    }
    for (int i = 1 + (int)sim_below(w->s, 3), k = 0, by = 1 + (int)sim_below(w->s, 2); k < w->n;
         k++, i = 1 + (i + by - 1) % w->n) {
        start(w, i);
        (void)sim_run(w->s, NULL, NULL, (int64_t)sim_below(w->s, 3 * (uint64_t)NS_PER_S));
    }
}

static void random_fault(struct world *w)
{
    int i = 1 + (int)sim_below(w->s, (uint64_t)w->n);

    switch (sim_below(w->s, 17)) {
    case 0:
    case 1:
    case 2:
    case 3:
        crash(w, i);
        break;
    case 4:
        if (!is_down(w, i))
            sim_fail_at(w->s, i, 1 + (int64_t)sim_below(w->s, 200),
                        w->durable || i == w->weak ? SIM_CRASH_POWER : SIM_CRASH_PROCESS);
        break;
    case 5:
    case 6:
        tally_add(TALLY_replicas_cuts, 1);
        (void)fault_cut(w->s, i, w->n);
        break;
    case 7:
        tally_add(TALLY_replicas_slow_links, 1);
        fault_link_slow(w->s, i, w->n);
        break;
    case 8:
        fault_resets(w->s, i, w->n);
        break;
    case 9:
        tally_add(TALLY_replicas_slow_disks, 1);
        fault_disk_slow(w->s, i);
        break;
    case 10:
        tally_add(TALLY_replicas_stalls, 1);
        fault_disk_stall(w->s, i);
        break;
    case 11:
        tally_add(TALLY_replicas_full_disks, 1);
        fault_disk_fill(w->s, i);
        break;
    case 12:
    case 13:
        if (!is_down(w, i) && !w->nodes[i]->stopped) {
            tally_add(TALLY_replicas_pauses, 1);
            sim_pause(w->s, i, true);
        }
        break;
    case 14:
        stop(w, i);
        break;
    case 15:
        tally_add(TALLY_replicas_slow_directories, 1);
        fault_directory_slow(w->s, i, w->nodes[i]->n_dirs);
        break;
    default:
        if (sim_below(w->s, 2))
            rolling_restart(w);
        else
            crash_all(w);
    }
}

static void end_some_faults(struct world *w)
{
    if (sim_below(w->s, 2))
        sim_heal(w->s);
    for (int i = 1; i <= w->n; i++) {
        if (sim_below(w->s, 2))
            fault_over(w->s, i);
        if (sim_below(w->s, 3) > 0)
            start(w, i);
    }
}

static void heal(struct world *w)
{
    sim_heal(w->s);
    for (int i = 1; i <= w->n; i++) {
        fault_over(w->s, i);
        start(w, i);
    }
}

/* ---- progress ---- */

static bool reached(void *arg)
{
    const struct world *w = arg;

    return clients_reached(w->clients);
}

static void await_recovery(struct world *w)
{
    int64_t began = sim_now(w->s);

    heal(w);
    clients_goal(w->clients, GOAL);
    while (!sim_run(w->s, reached, w, 3 * NS_PER_S)) {
        if (sim_now(w->s) > began + LIVENESS_NS) {
            clients_print_progress(w->clients);
            for (int i = 1; i <= w->n; i++)
                fprintf(stderr, "node %d: %s%s\n", i, w->nodes[i]->io ? "up" : "down",
                        w->nodes[i]->ready ? ", ready" : "");
            SIM_CHECK(false, "the faults have ended, but the clients make no progress");
        }
        for (int i = 1; i <= w->n; i++)
            start(w, i);
    }
    tally_add(TALLY_replicas_seconds_to_heal, (uint64_t)((sim_now(w->s) - began) / NS_PER_S));
}

/* ---- the replicas on disk ---- */

enum { PRODUCERS_MAX = 512 };

struct sequence { /* the sequence number that a producer's next batch must have */
    int64_t producer;
    int16_t epoch;
    int32_t next;
};

struct copy {
    struct sim *s;
    int node;
    const struct history *history;
    int64_t start, end; /* offsets; -1: the node has no replica */
    uint32_t *crc;      /* by base offset */
    uint32_t *newest;   /* of a compacted topic, by key: offset + 1 */
    struct sequence sequences[PRODUCERS_MAX];
    int n_sequences;
};

/* Checks that a producer's batches are in the order sent, without gaps or duplicates. */
static void check_sequence(struct copy *c, const struct batch_view *v)
{
    struct sequence *q = NULL;

    if (v->producer_id < 0)
        return;
    for (int i = 0; i < c->n_sequences && !q; i++)
        if (c->sequences[i].producer == v->producer_id)
            q = &c->sequences[i];
    if (!q) {
        SIM_CHECK(c->n_sequences < PRODUCERS_MAX, "too many producers");
        q = &c->sequences[c->n_sequences++];
    } else {
        SIM_CHECK(q->epoch != v->producer_epoch || q->next == v->base_sequence,
                  "%s-%d on node %d: producer %lld has sequence %d at %lld, but %d was expected",
                  c->history->topic, c->history->partition, c->node, (long long)v->producer_id,
                  v->base_sequence, (long long)v->base_offset, q->next);
    }
    *q = (struct sequence){v->producer_id, v->producer_epoch, v->base_sequence + v->last_offset_delta + 1};
}

static void keys_read(struct copy *c, const struct batch_view *v)
{
    struct record_iter it;
    struct record r;

    record_iter_open(&it, NULL, NULL, v, v->len);
    while (record_next(&it, &r) == E_OK) {
        uint32_t *newest = &c->newest[history_key(history_number_of(c->history, r.value))];

        *newest = *newest > r.offset ? *newest : (uint32_t)r.offset + 1;
    }
    record_iter_close(&it);
}

/* Compaction may be replacing segments at this moment: then the new one ends in .swap. */
static bool is_segment(const char *path)
{
    const char *end = strstr(path, ".log");

    return end && (!end[4] || strcmp(end, ".log.swap") == 0);
}

static void copy_file(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct copy *c = arg;
    size_t got = 0;
    struct batch_view v;
    struct slice rest;
    uint8_t *p;

    if (is_dir || !is_segment(path))
        return;
    p = malloc((size_t)size + 1);
    if (sim_file_read(c->s, c->node, path, 0, p, (size_t)size, &got) == E_OK) {
        rest = slice_of(p, got);
        while (batch_next(&rest, &v) == E_OK && v.last_offset < OFFSETS_MAX) {
            if (c->history->compacted) {
                keys_read(c, &v);
            } else {
                check_sequence(c, &v);
                c->crc[v.base_offset] = v.crc;
            }
            if (c->end < 0)
                c->start = v.base_offset;
            c->end = c->end > v.last_offset ? c->end : v.last_offset + 1;
        }
    }
    free(p);
}

static struct copy copy_read(struct world *w, int node, const struct history *b)
{
    struct copy c = {.s = w->s,
                     .node = node,
                     .history = b,
                     .start = -1,
                     .end = -1,
                     .crc = calloc(OFFSETS_MAX, sizeof(uint32_t)),
                     .newest = calloc(OFFSETS_MAX, sizeof(uint32_t))};
    char dir[64];

    for (int i = 0; i < w->nodes[node]->n_dirs; i++) {
        snprintf(dir, sizeof(dir), "/data/%d/%s-%d", i, b->topic, b->partition);
        sim_files(w->s, node, dir, copy_file, &c);
    }
    return c;
}

static void copy_drop(struct copy *c)
{
    free(c->crc);
    free(c->newest);
}

/* Checks that the replica has every promised record, or, if it is compacted, the newest record of each key. */
static void check_promises(const struct copy *c)
{
    const struct history *b = c->history;

    SIM_CHECK(c->end >= b->promised_end && (c->start == 0 || b->compacted),
              "%s-%d on node %d: %lld to %lld, but records up to %lld were promised", b->topic, b->partition,
              c->node, (long long)c->start, (long long)c->end, (long long)b->promised_end);
    for (int64_t o = 0; b->compacted && o < b->promised_end; o++)
        SIM_CHECK(b->kept[o] == NOT_PROMISED || c->newest[history_key(b->at[o])] > o,
                  "%s-%d on node %d: %lld was promised, and the newest of its key is at %lld", b->topic,
                  b->partition, c->node, (long long)o, (long long)c->newest[history_key(b->at[o])] - 1);
}

/* True if all replicas have the same batches and the same end. Compacted replicas may be compacted to different degrees. */
static bool copies_agree(struct world *w, const struct history *b, char why[WORDS])
{
    struct copy v[BROKERS_MAX];
    bool same = true;
    int n = 0;

    for (int i = 1; i <= w->n; i++) {
        v[n] = copy_read(w, i, b);
        if (v[n].end < 0)
            copy_drop(&v[n]);
        else
            n++;
    }
    for (int i = 1; i < n; i++) {
        for (int64_t o = 0; o < v[0].end && o < v[i].end; o++)
            SIM_CHECK(v[0].crc[o] == v[i].crc[o] || o >= b->promised_end,
                      "%s-%d: nodes %d and %d differ at %lld, but records up to %lld were promised", b->topic,
                      b->partition, v[0].node, v[i].node, (long long)o, (long long)b->promised_end);
        if (v[i].end != v[0].end) {
            same = false;
            snprintf(why, WORDS, "%s-%d ends at %lld on node %d, at %lld on node %d", b->topic, b->partition,
                     (long long)v[0].end, v[0].node, (long long)v[i].end, v[i].node);
        }
    }
    for (int i = 0; i < n; i++) {
        if (same)
            check_promises(&v[i]);
        copy_drop(&v[i]);
    }
    return same && (n >= REPLICAS || b->promised_end == 0);
}

static void check_copies(struct world *w)
{
    struct history *histories;
    int n = clients_histories(w->clients, &histories);
    char why[WORDS] = "a replica is missing";

    for (int64_t second = 0; second < EQUAL_S; second++) {
        bool same = true;

        for (int i = 0; i < n && same; i++)
            same = copies_agree(w, &histories[i], why);
        if (same)
            return;
        (void)sim_run(w->s, NULL, NULL, NS_PER_S);
    }
    SIM_CHECK(false, "replicas don't become equal: %s", why);
}

/* All machines lose power, again several times while they start, and one never returns. The others must still have everything that was
 * flushed, even if the lost machine was the leader. */
static void all_lose_power(struct world *w)
{
    int gone = 1 + (int)sim_below(w->s, (uint64_t)w->n), n;
    struct history *histories;

    (void)sim_run(w->s, NULL, NULL, FLUSHED_NS);
    for (int cut = 0; cut < POWER_CUTS; cut++) {
        for (int i = 1; i <= w->n; i++)
            if (!is_down(w, i))
                weir_node_crash(w->nodes[i], SIM_POWER);
        for (int i = 1; i <= w->n; i++)
            if (i != gone)
                start(w, i);
        (void)sim_run(w->s, NULL, NULL,
                      cut == POWER_CUTS - 1 ? FLUSHED_NS : (int64_t)sim_below(w->s, 2 * (uint64_t)NS_PER_S));
    }
    n = clients_histories(w->clients, &histories);
    for (int b = 0; b < n; b++) {
        int copies = 0;

        for (int i = 1; i <= w->n; i++) {
            struct copy c = copy_read(w, i, &histories[b]);

            if (c.end >= 0 && i != gone) {
                check_promises(&c);
                copies++;
            }
            copy_drop(&c);
        }
        SIM_CHECK(copies >= REPLICAS - 1 || histories[b].promised_end == 0, "%s-%d: %d copies are left",
                  histories[b].topic, histories[b].partition, copies);
    }
}

/* ---- the scenario ---- */

static void clients_make(struct world *w)
{
    static const char *const topics[] = {"exact", "plain", "fast", "latest"};
    struct clients *c = w->clients = clients_new(w->s, CLIENTS, 1);

    clients_of_cluster(c, w->n, REPLICAS);
    if (w->moves)
        clients_move_replicas(c);
    clients_add_topic(c, "exact", 2, "min.insync.replicas=2,segment.ms=1900");
    clients_add_topic(c, "plain", 1, "min.insync.replicas=2");
    clients_add_topic(c, "fast", 1, "min.insync.replicas=2,segment.ms=2500");
    clients_add_topic(
        c, "latest", 1,
        "min.insync.replicas=2,segment.ms=900,cleanup.policy=compact,min.cleanable.dirty.ratio=0.01");
    clients_add_producer(c, clients_history(c, "exact", 0), -1, true);
    clients_add_producer(c, clients_history(c, "exact", 1), -1, true);
    clients_add_producer(c, clients_history(c, "latest", 0), -1, true);
    clients_add_producer(c, clients_history(c, "plain", 0), -1, false);
    clients_add_producer(c, clients_history(c, "fast", 0), 1, false);
    clients_add_producer(c, clients_history(c, "fast", 0), -1, true);
    for (int i = 0; i < 4; i++)
        clients_add_reader(c, topics[i]);
    clients_add_admin(c);
    clients_start(c);
}

static void report_tallies(const struct world *w)
{
    const struct clients_tally *t = clients_tally(w->clients);

    tally_add(TALLY_replicas_seeds, 1);
    tally_add(TALLY_replicas_virtual_seconds, (uint64_t)(sim_now(w->s) / NS_PER_S));
    tally_add(TALLY_replicas_batches_answered, t->answered);
    tally_add(TALLY_replicas_batches_refused, t->refused);
    tally_add(TALLY_replicas_batches_retried, t->retried);
    tally_add(TALLY_replicas_records_read, t->records);
}

static void on_log_line(void *arg, int node, struct slice line)
{
    char text[256];

    snprintf(text, sizeof(text), "%.*s", (int)(line.len < 250 ? line.len : 250), (const char *)line.p);
    tally_add(TALLY_replicas_truncations, strstr(text, "truncating to offset") != NULL);
    tally_add(TALLY_replicas_directory_moves, strstr(text, "moved to the log directory") != NULL);
    tally_add(TALLY_replicas_deletions, strstr(text, "is deleted") != NULL);
    tally_add(TALLY_replicas_isr_changes, strstr(text, "requesting an ISR") != NULL);
}

void scenario_replicas(struct sim *s)
{
    struct world w = {.s = s, .n = VOTERS + (int)sim_below(s, 3)};

    w.durable = sim_below(s, 3) == 0;
    w.weak = 1 + (int)sim_below(s, (uint64_t)w.n);
    w.moves = sim_below(s, 3) > 0;
    sim_disk_errors(s, 0);
    sim_log_hook_set(s, on_log_line, &w);
    nodes_make(&w);
    clients_make(&w);
    heal(&w);
    for (int act = 1; act <= ACTS; act++) {
        for (int round = 0; round < ROUNDS; round++) {
            end_some_faults(&w);
            (void)sim_run(s, NULL, NULL, (int64_t)sim_below(s, (uint64_t)ROUND_NS));
            random_fault(&w);
        }
        if (act == ACTS)
            sim_calm(s);
        await_recovery(&w);
        if (act < ACTS)
            clients_clear_goal(w.clients);
    }
    check_copies(&w);
    if (!w.moves)
        all_lose_power(&w);
    report_tallies(&w);
    clients_drop(w.clients);
    for (int i = 1; i <= w.n; i++)
        weir_node_drop(w.nodes[i]);
}
