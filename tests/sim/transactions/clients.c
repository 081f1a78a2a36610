#include "clients.h"
#include "base/check.h"
#include "base/err.h"
#include "proto/schema/CreateTopics.h"
#include "tests/sim/scenario.h"
#include <stdio.h>
#include <stdlib.h>

enum {
    WRITERS = 3,
    COPIERS = 2,
    TXNS_MAX = 8192, /* for each writer */
    BATCH_MAX = 5
};
static const char copier_id[] = "pipe", group[] = "pipe";

#define IS(code, err) ((code) == err_wire(err))

/* MAYBE: a commit was requested, and its result isn't known. */
enum outcome { NOT_COMMITTED, MAYBE, COMMITTED };
struct txn {
    enum outcome outcome;
    uint16_t n[PARTS]; /* records in each partition */
};

struct writer {
    struct caller caller;
    struct txn_clients *all;
    uint8_t who;
    bool idle;
    int64_t since; /* idle since then, in ns */
};
struct copier {
    struct caller caller;
    struct txn_clients *all;
    struct items got;      /* the records that it copies next */
    int64_t at_end[PARTS]; /* when it last found nothing more to copy, in ns; 0: there was more */
};

struct txn_clients {
    struct sim *s;
    struct io *io;
    struct loop *loop;
    int node;
    const struct bad_disks *injector;
    bool made, rest, check, checked;
    struct txn txns[WRITERS][TXNS_MAX];
    uint32_t n_txns[WRITERS];
    struct writer writers[WRITERS];
    struct copier copiers[COPIERS];
    struct caller reader;
    int64_t position[PARTS], end[PARTS]; /* the reader's position, and the last high watermark that it saw */
    int64_t at_end[PARTS]; /* when the reader last found nothing more to read; 0: there was more */
    struct txn_clients_tally tally;
};

/* ---- writers ---- */

/* Writes one transaction. true: the producer may begin the next one. */
static bool write_one(struct writer *w, struct txn_producer *p)
{
    struct txn_clients *t = w->all;
    uint32_t number = t->n_txns[w->who]++;
    struct txn *txn = &t->txns[w->who][number];
    enum step_result how = STEP_OK;

    SIM_CHECK(number < TXNS_MAX, "too many transactions");
    for (int batches = 1 + (int)sim_below(t->s, 5); batches > 0 && how == STEP_OK; batches--) {
        int part = (int)sim_below(t->s, PARTS), n = 1 + (int)sim_below(t->s, BATCH_MAX);
        struct item v[BATCH_MAX];

        for (int i = 0; i < n; i++)
            v[i] = (struct item){.writer = w->who, .txn = number, .nth = (uint16_t)(txn->n[part] + i)};
        how = txn_producer_send(p, MADE, part, v, n);
        txn->n[part] = (uint16_t)(txn->n[part] + n);
        if (sim_below(t->s, 4) == 0)
            caller_sleep(p->c, (int64_t)sim_below(t->s, 500) * NS_PER_MS);
    }
    if (how == STEP_OK && sim_below(t->s, 15) == 0) { /* dies with an open transaction */
        t->tally.left_open++;
        return false;
    }
    if (how == STEP_OK && sim_below(t->s, 4) > 0) {
        txn->outcome = MAYBE;
        how = txn_producer_end(p, true);
        if (how == STEP_OK)
            txn->outcome = COMMITTED;
        t->tally.committed += how == STEP_OK;
        t->tally.unknown += how != STEP_OK;
        return how == STEP_OK;
    }
    t->tally.fenced += how == STEP_REINIT;
    if (how == STEP_REINIT)
        return false;
    t->tally.aborted++;
    return txn_producer_end(p, false) == STEP_OK && how == STEP_OK;
}

static void write_all(struct caller *c)
{
    struct writer *w = container_of(c, struct writer, caller);
    struct txn_clients *t = w->all;
    char id[16];

    snprintf(id, sizeof(id), "writer-%d", w->who);
    for (;;) {
        struct txn_producer p = {.c = c, .id = id, .v2 = sim_below(t->s, 2), .gives_up = true};
        bool ok = true;

        while (!t->made)
            caller_sleep(c, NS_PER_S);
        txn_producer_begin(&p);
        while (ok) {
            if (!t->rest) {
                w->idle = false;
                ok = write_one(w, &p);
            } else if (!w->idle) {
                w->idle = true;
                w->since = loop_now(c->loop);
            }
            caller_sleep(c, 1 + (int64_t)sim_below(t->s, 100) * NS_PER_MS);
        }
    }
}

/* ---- copiers ---- */

/* Copies some records of a partition. false: the copier must restart from the committed offsets. */
static bool copy_some(struct copier *x, struct txn_producer *p, int part, int64_t *position)
{
    int64_t next = *position, end, asked = loop_now(x->caller.loop);
    enum step_result how = STEP_OK;

    x->got.n = 0;
    committed_read(&x->caller, x->all->injector, MADE, part, &next, &end, 2000, &x->got);
    x->at_end[part] = next == *position && next == end ? asked : 0;
    if (next == *position)
        return true;
    for (int at = 0; at < x->got.n && how == STEP_OK;) {
        int n = min(x->got.n - at, READ_MAX);
        how = txn_producer_send(p, COPIED, part, x->got.v + at, n);
        at += n;
    }
    if (how == STEP_OK)
        how = txn_producer_commit_offset(p, group, part, next);
    if (how == STEP_OK)
        how = txn_producer_end(p, true);
    else if (how == STEP_ABORT)
        (void)txn_producer_end(p, false);
    if (how != STEP_OK)
        return false;
    x->all->tally.copied += (uint64_t)x->got.n;
    *position = next;
    return true;
}

static void copy_all(struct caller *c)
{
    struct copier *x = container_of(c, struct copier, caller);
    struct txn_clients *t = x->all;

    for (;;) {
        struct txn_producer p = {.c = c, .id = copier_id, .v2 = sim_below(t->s, 2)};
        int64_t position[PARTS];
        bool ok = true;

        memset(x->at_end, 0, sizeof(x->at_end));
        caller_sleep(c, (int64_t)sim_below(t->s, 20) * NS_PER_S);
        while (!t->made)
            caller_sleep(c, NS_PER_S);
        txn_producer_begin(&p);
        offsets_read(c, group, position);
        while (ok) {
            int part = (int)sim_below(t->s, PARTS);
            ok = copy_some(x, &p, part, &position[part]);
            if (ok && sim_below(t->s, 32) == 0) /* as after a rebalance */
                offsets_read(c, group, position);
            caller_sleep(c, 1 + (int64_t)sim_below(t->s, 50) * NS_PER_MS);
        }
    }
}

/* ---- the reader and its checks ---- */

static void topics_make(struct txn_clients *t)
{
    struct caller *c = &t->reader;

    for (int i = 0; i < TOPICS;) {
        const void *in =
            WIRE_BUILD(&c->ask, CreateTopics, .topic = topic_names[i], .partitions = PARTS, .replicas = 3,
                       .settings = "min.insync.replicas=2,segment.ms=5000", .timeout_ms = 5000);
        const struct CreateTopicsResponse *out = caller_request(c, 1 + i, 7, in);

        if (out && (!out->topics.v[0].error_code || IS(out->topics.v[0].error_code, E_TOPIC_ALREADY_EXISTS)))
            i++;
        else
            caller_sleep(c, NS_PER_S);
    }
    t->made = true;
}

static const struct txn *txn_of(const struct txn_clients *t, struct item it)
{
    SIM_CHECK(it.writer < WRITERS && it.txn < t->n_txns[it.writer],
              "writer %d, transaction %u: nobody wrote it", it.writer, it.txn);
    return &t->txns[it.writer][it.txn];
}

static void check_items(const struct txn_clients *t, int part, const struct items *v)
{
    for (int i = 0; i < v->n; i++)
        SIM_CHECK(txn_of(t, v->v[i])->outcome != NOT_COMMITTED,
                  "partition %d: a record of writer %d's transaction %u is read, which wasn't committed",
                  part, v->v[i].writer, v->v[i].txn);
}

/* Checks that each transaction is present completely, in order and once. It may be absent only if its commit wasn't acknowledged. */
static void check_atomicity(const struct txn_clients *t, const struct items made[PARTS])
{
    uint16_t(*n)[TXNS_MAX][PARTS] = calloc(WRITERS, sizeof(*n));

    for (int part = 0; part < PARTS; part++)
        for (int i = 0; i < made[part].n; i++) {
            struct item it = made[part].v[i];
            (void)txn_of(t, it);
            SIM_CHECK(n[it.writer][it.txn][part] == it.nth,
                      "partition %d: writer %d's transaction %u has record %d, but %d was expected", part,
                      it.writer, it.txn, it.nth, n[it.writer][it.txn][part]);
            n[it.writer][it.txn][part]++;
        }
    for (int w = 0; w < WRITERS; w++)
        for (uint32_t i = 0; i < t->n_txns[w]; i++) {
            const struct txn *txn = &t->txns[w][i];
            bool there = n[w][i][0] > 0 || n[w][i][1] > 0;
            SIM_CHECK(there || txn->outcome != COMMITTED,
                      "writer %d's transaction %u was committed and is lost", w, i);
            for (int part = 0; there && part < PARTS; part++)
                SIM_CHECK(n[w][i][part] == txn->n[part],
                          "partition %d: writer %d's transaction %u has %d records, %d were written", part, w,
                          i, n[w][i][part], txn->n[part]);
        }
    free(n);
}

static void check_everything(struct txn_clients *t)
{
    struct items all[TOPICS][PARTS];

    for (int topic = 0; topic < TOPICS; topic++)
        for (int part = 0; part < PARTS; part++) {
            struct items *to = &all[topic][part];
            int64_t at = 0, end;
            *to = (struct items){.v = calloc(ITEMS_MAX, sizeof(*to->v))};
            do
                committed_read(&t->reader, t->injector, topic, part, &at, &end, 100000, to);
            while (at < end);
            check_items(t, part, to);
        }
    check_atomicity(t, all[MADE]);
    for (int part = 0; part < PARTS; part++) {
        const struct items *a = &all[MADE][part], *b = &all[COPIED][part];
        for (int i = 0; i < a->n && i < b->n; i++)
            SIM_CHECK(a->v[i].writer == b->v[i].writer && a->v[i].txn == b->v[i].txn &&
                          a->v[i].nth == b->v[i].nth,
                      "partition %d: record %d is %d/%u/%d, its copy %d/%u/%d", part, i, a->v[i].writer,
                      a->v[i].txn, a->v[i].nth, b->v[i].writer, b->v[i].txn, b->v[i].nth);
        SIM_CHECK(a->n == b->n, "partition %d: %d records, and %d copies", part, a->n, b->n);
    }
    for (int i = 0; i < TOPICS * PARTS; i++)
        free(all[i / PARTS][i % PARTS].v);
}

static void read_all(struct caller *c)
{
    struct txn_clients *t = container_of(c, struct txn_clients, reader);
    struct items got = {.v = calloc(ITEMS_MAX, sizeof(*got.v))};

    topics_make(t);
    while (!t->check)
        for (int part = 0; part < PARTS; part++) {
            int64_t at = loop_now(c->loop);
            got.n = 0;
            committed_read(c, t->injector, MADE, part, &t->position[part], &t->end[part], 20000, &got);
            t->at_end[part] = t->position[part] == t->end[part] ? at : 0;
            check_items(t, part, &got);
            t->tally.read += (uint64_t)got.n;
        }
    free(got.v);
    check_everything(t);
    t->checked = true;
}

/* ---- the set of clients ---- */

struct txn_clients *txn_clients_new(struct sim *s, int node, int servers, struct bad_disks *j)
{
    const uint32_t *absent = &bad_disks_view(j)->absent;
    struct txn_clients *t = calloc(1, sizeof(*t));

    t->s = s;
    t->node = node;
    t->injector = j;
    t->io = sim_node(s, node);
    t->loop = loop_start(t->io, LOOP_NET, "clients");
    t->reader.absent = absent;
    caller_start(&t->reader, s, t->io, t->loop, servers, read_all);
    for (int i = 0; i < WRITERS; i++) {
        t->writers[i].all = t;
        t->writers[i].who = (uint8_t)i;
        t->writers[i].caller.absent = absent;
        caller_start(&t->writers[i].caller, s, t->io, t->loop, servers, write_all);
    }
    for (int i = 0; i < COPIERS; i++) {
        t->copiers[i].all = t;
        t->copiers[i].got.v = calloc(ITEMS_MAX, sizeof(*t->copiers[i].got.v));
        t->copiers[i].caller.absent = absent;
        caller_start(&t->copiers[i].caller, s, t->io, t->loop, servers, copy_all);
    }
    return t;
}

void txn_clients_set_idle(struct txn_clients *t, bool rest)
{
    t->rest = rest;
}

static bool is_later(const int64_t at_end[PARTS], int64_t than)
{
    return at_end[0] > than && at_end[1] > than;
}

bool txn_clients_settled(void *txn_clients)
{
    const struct txn_clients *t = txn_clients;
    int64_t since = 0;

    for (int i = 0; i < WRITERS; i++) {
        if (!t->writers[i].idle)
            return false;
        since = max(t->writers[i].since, since);
    }
    return is_later(t->at_end, since) &&
           (is_later(t->copiers[0].at_end, since) || is_later(t->copiers[1].at_end, since));
}

void txn_clients_print_progress(const struct txn_clients *t)
{
    for (int i = 0; i < WRITERS; i++)
        fprintf(stderr, "writer %d: %u transactions, %s\n", i, t->n_txns[i],
                t->writers[i].idle ? "idle" : "has one open");
    for (int i = 0; i < PARTS; i++)
        fprintf(stderr, "reader of partition %d: at %lld of %lld\n", i, (long long)t->position[i],
                (long long)t->end[i]);
    for (int i = 0; i < COPIERS; i++)
        fprintf(stderr, "copier %d: %s\n", i,
                is_later(t->copiers[i].at_end, 0) ? "at the end" : "not at the end");
}

void txn_clients_check(struct txn_clients *t)
{
    t->check = true;
}

bool txn_clients_checked(void *txn_clients)
{
    return ((const struct txn_clients *)txn_clients)->checked;
}

const struct txn_clients_tally *txn_clients_tally(const struct txn_clients *t)
{
    return &t->tally;
}

void txn_clients_drop(struct txn_clients *t)
{
    sim_crash(t->s, t->node, SIM_PROCESS);
    caller_drop(&t->reader);
    for (int i = 0; i < WRITERS; i++)
        caller_drop(&t->writers[i].caller);
    for (int i = 0; i < COPIERS; i++) {
        caller_drop(&t->copiers[i].caller);
        free(t->copiers[i].got.v);
    }
    free(t);
}
