#include "clients.h"
#include "base/check.h"
#include "base/err.h"
#include "producer.h"
#include "tests/sim/scenario.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    WRITERS = 3,
    PIPES = 2,
    TXNS_MAX = 8192, /* of one writer */
    BATCH_MAX = 5
};
static const char pipe_id[] = "pipe", group[] = "pipe";

#define IS(code, err) ((code) == err_wire(err))

/* MAYBE: a commit was requested, and its result isn't known. */
enum outcome { NOT_COMMITTED, MAYBE, COMMITTED };
struct txn {
    enum outcome outcome;
    uint16_t n[PARTS]; /* records */
};

struct writer {
    struct caller caller;
    struct tclients *all;
    uint8_t who;
    bool idle;
    int64_t since; /* ns: it writes nothing since then */
};
struct pipe {
    struct caller caller;
    struct tclients *all;
    struct items got;      /* what it copies next */
    int64_t at_end[PARTS]; /* ns: when it looked and there was no more to copy; 0: there was */
};

struct tclients {
    struct sim *s;
    struct io *io;
    struct loop *loop;
    int node;
    bool made, rest, judge, judged;
    struct txn txns[WRITERS][TXNS_MAX];
    uint32_t n_txns[WRITERS];
    struct writer writers[WRITERS];
    struct pipe pipes[PIPES];
    struct caller reader;
    int64_t position[PARTS], end[PARTS]; /* the reader's; the high watermark that it heard of … */
    int64_t at_end[PARTS];               /* … and, as of a pipe, when it had read all */
    struct tclients_tally tally;
};

/* ---- writers ---- */

/* Writes one transaction. true: the producer may begin the next one. */
static bool write_one(struct writer *w, struct tproducer *p)
{
    struct tclients *t = w->all;
    uint32_t number = t->n_txns[w->who]++;
    struct txn *txn = &t->txns[w->who][number];
    enum went how = WELL;

    JUDGE(number < TXNS_MAX, "transactions");
    for (int batches = 1 + (int)sim_below(t->s, 5); batches > 0 && how == WELL; batches--) {
        int part = (int)sim_below(t->s, PARTS), n = 1 + (int)sim_below(t->s, BATCH_MAX);
        struct item v[BATCH_MAX];

        for (int i = 0; i < n; i++)
            v[i] = (struct item){.writer = w->who, .txn = number, .nth = (uint16_t)(txn->n[part] + i)};
        how = tproducer_send(p, MADE, part, v, n);
        txn->n[part] = (uint16_t)(txn->n[part] + n);
        if (sim_below(t->s, 4) == 0)
            caller_sleep(p->c, (int64_t)sim_below(t->s, 500) * NS_PER_MS);
    }
    if (how == WELL && sim_below(t->s, 15) == 0) { /* dies with an open transaction */
        t->tally.left_open++;
        return false;
    }
    if (how == WELL && sim_below(t->s, 4) > 0) {
        txn->outcome = MAYBE;
        how = tproducer_end(p, true);
        if (how == WELL)
            txn->outcome = COMMITTED;
        t->tally.committed += how == WELL;
        t->tally.unknown += how != WELL;
        return how == WELL;
    }
    t->tally.fenced += how == ANEW;
    if (how == ANEW)
        return false;
    t->tally.aborted++;
    return tproducer_end(p, false) == WELL && how == WELL;
}

static void write_all(struct caller *c)
{
    struct writer *w = container_of(c, struct writer, caller);
    struct tclients *t = w->all;
    char id[16];

    snprintf(id, sizeof(id), "writer-%d", w->who);
    for (;;) {
        struct tproducer p = {.c = c, .id = id, .v2 = sim_below(t->s, 2), .gives_up = true};
        bool well = true;

        while (!t->made)
            caller_sleep(c, NS_PER_S);
        tproducer_begin(&p);
        while (well) {
            if (!t->rest) {
                w->idle = false;
                well = write_one(w, &p);
            } else if (!w->idle) {
                w->idle = true;
                w->since = loop_now(c->loop);
            }
            caller_sleep(c, 1 + (int64_t)sim_below(t->s, 100) * NS_PER_MS);
        }
    }
}

/* ---- pipes ---- */

/* Copies some records of a partition. false: the pipe must begin again, from the committed offsets. */
static bool copy_some(struct pipe *x, struct tproducer *p, int part, int64_t *position)
{
    int64_t next = *position, end, asked = loop_now(x->caller.loop);
    enum went how = WELL;

    x->got.n = 0;
    committed_read(&x->caller, MADE, part, &next, &end, 2000, &x->got);
    x->at_end[part] = next == *position && next == end ? asked : 0;
    if (next == *position)
        return true;
    for (int at = 0; at < x->got.n && how == WELL;) {
        int n = x->got.n - at < READ_MAX ? x->got.n - at : READ_MAX;
        how = tproducer_send(p, COPIED, part, x->got.v + at, n);
        at += n;
    }
    if (how == WELL)
        how = tproducer_commit_offset(p, group, part, next);
    if (how == WELL)
        how = tproducer_end(p, true);
    else if (how == ABORT)
        (void)tproducer_end(p, false);
    if (how != WELL)
        return false;
    x->all->tally.copied += (uint64_t)x->got.n;
    *position = next;
    return true;
}

static void copy_all(struct caller *c)
{
    struct pipe *x = container_of(c, struct pipe, caller);
    struct tclients *t = x->all;

    for (;;) {
        struct tproducer p = {.c = c, .id = pipe_id, .v2 = sim_below(t->s, 2)};
        int64_t position[PARTS];
        bool well = true;

        memset(x->at_end, 0, sizeof(x->at_end));
        caller_sleep(c, (int64_t)sim_below(t->s, 20) * NS_PER_S);
        while (!t->made)
            caller_sleep(c, NS_PER_S);
        tproducer_begin(&p);
        offsets_read(c, group, position);
        while (well) {
            int part = (int)sim_below(t->s, PARTS);
            well = copy_some(x, &p, part, &position[part]);
            if (well && sim_below(t->s, 32) == 0) /* as if the group had given it its partitions anew */
                offsets_read(c, group, position);
            caller_sleep(c, 1 + (int64_t)sim_below(t->s, 50) * NS_PER_MS);
        }
    }
}

/* ---- the reader and its judgements ---- */

static void topics_make(struct tclients *t)
{
    struct caller *c = &t->reader;

    for (int i = 0; i < TOPICS;) {
        struct CreateTopicsRequest *in = caller_in(c, API_CreateTopics);
        const struct CreateTopicsResponse *out;

        PROTO_ARRAY_NEW(&c->ask.arena, CreateTopicsRequest_CreatableTopic, in->topics, 1);
        in->topics.v[0].name = SLICE(topic_names[i]);
        in->topics.v[0].num_partitions = PARTS;
        in->topics.v[0].replication_factor = 3;
        PROTO_ARRAY_NEW(&c->ask.arena, CreateTopicsRequest_CreatableTopicConfig, in->topics.v[0].configs, 2);
        in->topics.v[0].configs.v[0] =
            (struct CreateTopicsRequest_CreatableTopicConfig){SLICE("min.insync.replicas"), SLICE("2")};
        in->topics.v[0].configs.v[1] =
            (struct CreateTopicsRequest_CreatableTopicConfig){SLICE("segment.ms"), SLICE("5000")};
        in->timeout_ms = 5000;
        out = caller_ask(c, 1 + i, 7, in);
        if (out && (!out->topics.v[0].error_code || IS(out->topics.v[0].error_code, E_TOPIC_ALREADY_EXISTS)))
            i++;
        else
            caller_sleep(c, NS_PER_S);
    }
    t->made = true;
}

static const struct txn *txn_of(const struct tclients *t, struct item it)
{
    JUDGE(it.writer < WRITERS && it.txn < t->n_txns[it.writer], "writer %d, transaction %u: nobody wrote it",
          it.writer, it.txn);
    return &t->txns[it.writer][it.txn];
}

static void items_judge(const struct tclients *t, int part, const struct items *v)
{
    for (int i = 0; i < v->n; i++)
        JUDGE(txn_of(t, v->v[i])->outcome != NOT_COMMITTED,
              "partition %d: a record of writer %d's transaction %u is read, which wasn't committed", part,
              v->v[i].writer, v->v[i].txn);
}

/* Each transaction is there as a whole, in order and once; or not at all if its commit wasn't answered. */
static void whole_judge(const struct tclients *t, const struct items made[PARTS])
{
    uint16_t(*n)[TXNS_MAX][PARTS] = calloc(WRITERS, sizeof(*n));

    for (int part = 0; part < PARTS; part++)
        for (int i = 0; i < made[part].n; i++) {
            struct item it = made[part].v[i];
            (void)txn_of(t, it);
            JUDGE(n[it.writer][it.txn][part] == it.nth,
                  "partition %d: writer %d's transaction %u has record %d, %d was due", part, it.writer,
                  it.txn, it.nth, n[it.writer][it.txn][part]);
            n[it.writer][it.txn][part]++;
        }
    for (int w = 0; w < WRITERS; w++)
        for (uint32_t i = 0; i < t->n_txns[w]; i++) {
            const struct txn *txn = &t->txns[w][i];
            bool there = n[w][i][0] > 0 || n[w][i][1] > 0;
            JUDGE(there || txn->outcome != COMMITTED, "writer %d's transaction %u was committed and is lost",
                  w, i);
            for (int part = 0; there && part < PARTS; part++)
                JUDGE(n[w][i][part] == txn->n[part],
                      "partition %d: writer %d's transaction %u has %d records, %d were written", part, w, i,
                      n[w][i][part], txn->n[part]);
        }
    free(n);
}

static void everything_judge(struct tclients *t)
{
    struct items all[TOPICS][PARTS];

    for (int topic = 0; topic < TOPICS; topic++)
        for (int part = 0; part < PARTS; part++) {
            struct items *to = &all[topic][part];
            int64_t at = 0, end;
            *to = (struct items){.v = calloc(ITEMS_MAX, sizeof(*to->v))};
            do
                committed_read(&t->reader, topic, part, &at, &end, 100000, to);
            while (at < end);
            items_judge(t, part, to);
        }
    whole_judge(t, all[MADE]);
    for (int part = 0; part < PARTS; part++) {
        const struct items *a = &all[MADE][part], *b = &all[COPIED][part];
        for (int i = 0; i < a->n && i < b->n; i++)
            JUDGE(a->v[i].writer == b->v[i].writer && a->v[i].txn == b->v[i].txn &&
                      a->v[i].nth == b->v[i].nth,
                  "partition %d: record %d is %d/%u/%d, its copy %d/%u/%d", part, i, a->v[i].writer,
                  a->v[i].txn, a->v[i].nth, b->v[i].writer, b->v[i].txn, b->v[i].nth);
        JUDGE(a->n == b->n, "partition %d: %d records, and %d copies", part, a->n, b->n);
    }
    for (int i = 0; i < TOPICS * PARTS; i++)
        free(all[i / PARTS][i % PARTS].v);
}

static void read_all(struct caller *c)
{
    struct tclients *t = container_of(c, struct tclients, reader);
    struct items got = {.v = calloc(ITEMS_MAX, sizeof(*got.v))};

    topics_make(t);
    while (!t->judge)
        for (int part = 0; part < PARTS; part++) {
            int64_t at = loop_now(c->loop);
            got.n = 0;
            committed_read(c, MADE, part, &t->position[part], &t->end[part], 20000, &got);
            t->at_end[part] = t->position[part] == t->end[part] ? at : 0;
            items_judge(t, part, &got);
            t->tally.read += (uint64_t)got.n;
        }
    free(got.v);
    everything_judge(t);
    t->judged = true;
}

/* ---- all of them ---- */

struct tclients *tclients_new(struct sim *s, int node, int servers)
{
    struct tclients *t = calloc(1, sizeof(*t));

    t->s = s;
    t->node = node;
    t->io = sim_node(s, node);
    t->loop = loop_start(t->io, LOOP_NET, "clients");
    caller_start(&t->reader, s, t->io, t->loop, servers, read_all);
    for (int i = 0; i < WRITERS; i++) {
        t->writers[i].all = t;
        t->writers[i].who = (uint8_t)i;
        caller_start(&t->writers[i].caller, s, t->io, t->loop, servers, write_all);
    }
    for (int i = 0; i < PIPES; i++) {
        t->pipes[i].all = t;
        t->pipes[i].got.v = calloc(ITEMS_MAX, sizeof(*t->pipes[i].got.v));
        caller_start(&t->pipes[i].caller, s, t->io, t->loop, servers, copy_all);
    }
    return t;
}

void tclients_rest(struct tclients *t, bool rest)
{
    t->rest = rest;
}

static bool is_later(const int64_t at_end[PARTS], int64_t than)
{
    return at_end[0] > than && at_end[1] > than;
}

bool tclients_settled(void *tclients)
{
    const struct tclients *t = tclients;
    int64_t since = 0;

    for (int i = 0; i < WRITERS; i++) {
        if (!t->writers[i].idle)
            return false;
        since = t->writers[i].since > since ? t->writers[i].since : since;
    }
    return is_later(t->at_end, since) &&
           (is_later(t->pipes[0].at_end, since) || is_later(t->pipes[1].at_end, since));
}

void tclients_say(const struct tclients *t)
{
    for (int i = 0; i < WRITERS; i++)
        fprintf(stderr, "writer %d: %u transactions, %s\n", i, t->n_txns[i],
                t->writers[i].idle ? "rests" : "has one open");
    for (int i = 0; i < PARTS; i++)
        fprintf(stderr, "reader of partition %d: at %lld of %lld\n", i, (long long)t->position[i],
                (long long)t->end[i]);
    for (int i = 0; i < PIPES; i++)
        fprintf(stderr, "pipe %d: %s\n", i,
                is_later(t->pipes[i].at_end, 0) ? "at the end" : "not at the end");
}

void tclients_judge(struct tclients *t)
{
    t->judge = true;
}

bool tclients_judged(void *tclients)
{
    return ((const struct tclients *)tclients)->judged;
}

const struct tclients_tally *tclients_tally(const struct tclients *t)
{
    return &t->tally;
}

void tclients_drop(struct tclients *t)
{
    sim_crash(t->s, t->node, SIM_PROCESS);
    caller_drop(&t->reader);
    for (int i = 0; i < WRITERS; i++)
        caller_drop(&t->writers[i].caller);
    for (int i = 0; i < PIPES; i++) {
        caller_drop(&t->pipes[i].caller);
        free(t->pipes[i].got.v);
    }
    free(t);
}
