#include "clients.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include <stdio.h>

enum { BATCH_MAX = 8, REUSED_KEYS = 4, TIMEOUT_MS = 2000 };

const struct queue_spec queue_specs[QUEUES] = {
    [QUEUE_TRANSACTIONAL] = {"made", PARTS, "segment.ms=5000"},
    [QUEUE_COMPACTED] = {"compacted", 1,
                         "segment.ms=900,cleanup.policy=compact,min.cleanable.dirty.ratio=0.01"},
    [QUEUE_TRIMMED] = {"trimmed", 1, "segment.ms=2000,retention.bytes=3000"},
    [QUEUE_RECREATED] = {"recreated", 1, "segment.ms=5000"},
};

static void pause_while_draining(struct share_clients *all, struct caller *c)
{
    all->busy_writers--;
    while (all->draining)
        sleep_up_to(c, 500);
    all->busy_writers++;
}

/* ---- transactions ---- */

/* true: the transaction has ended, and the producer may begin the next one. */
static bool write_transaction(struct share_clients *all, struct txn_producer *p)
{
    uint32_t number = judge_begin_transaction(all->judge);
    uint16_t nth = 0;

    do {
        struct item items[BATCH_MAX];
        int n = 1 + (int)sim_below(all->s, BATCH_MAX);

        for (int i = 0; i < n; i++)
            items[i] = (struct item){.txn = number, .nth = nth++};
        if (txn_producer_send(p, MADE, (int)sim_below(all->s, PARTS), items, n) != STEP_OK)
            return false;
        sleep_up_to(p->c, 600);
    } while (one_in(p->c, 2));
    if (one_in(p->c, 3))
        return !one_in(p->c, 5) && txn_producer_end(p, false) == STEP_OK;
    judge_set_outcome(all->judge, number, OUTCOME_UNKNOWN);
    if (txn_producer_end(p, true) != STEP_OK)
        return false;
    judge_set_outcome(all->judge, number, OUTCOME_COMMITTED);
    return true;
}

static void write_transactions(struct share_clients *all, struct caller *c, void *id)
{
    struct txn_producer p = {.c = c, .id = id, .v2 = true};

    all->busy_writers++;
    for (;;) {
        txn_producer_begin(&p);
        do
            pause_while_draining(all, c);
        while (write_transaction(all, &p));
    }
}

/* ---- the other topics ---- */

/* Compaction removes some of these batches, and parts of the others. */
static struct slice random_batch(struct caller *c)
{
    struct batch_record records[BATCH_MAX];
    uint64_t keys[BATCH_MAX], values[BATCH_MAX];
    bool reuses_all_keys = one_in(c, 2);
    const int n = 1 + (int)sim_below(c->s, BATCH_MAX);

    for (int i = 0; i < n; i++) {
        values[i] = sim_random(c->s);
        keys[i] = reuses_all_keys || one_in(c, 2) ? values[i] % REUSED_KEYS : values[i];
        records[i] = (struct batch_record){.timestamp = io_wall_ms(c->io),
                                           .key = slice_of(&keys[i], sizeof(keys[i])),
                                           .value = slice_of(&values[i], sizeof(values[i]))};
    }
    return wire_batch(&c->ask.arena, NULL, records, n);
}

/* Returns the offset of the batch; -1: it may not have been written. */
static int64_t write_batch(struct caller *c, int node, const char *topic)
{
    struct ProduceRequest *in = wire_produce_in(&c->ask, -1, TIMEOUT_MS);

    wire_produce_add(&c->ask, in, SLICE(topic), 0, random_batch(c));
    return caller_produce(c, node, 12, in);
}

static void delete_records(struct share_clients *all, struct caller *c, int node, const char *topic,
                           int64_t before)
{
    const void *in =
        WIRE_BUILD(&c->ask, DeleteRecords, .topic = topic, .before = before, .timeout_ms = TIMEOUT_MS);

    if (all->deleted_before < before)
        all->deleted_before = before;
    const struct DeleteRecordsResponse *out = caller_request(c, node, 2, in);

    tally_add(TALLY_shares_record_deletions, out && !out->topics.v[0].partitions.v[0].error_code);
}

/* Deletes by id, so that a late request can't delete the next topic of that name. */
static void recreate_topic(struct caller *c, const struct queue_spec *q)
{
    struct uuid id = caller_topic_id(c, q->name);

    for (;; sleep_up_to(c, 300)) {
        const void *in = WIRE_BUILD(&c->ask, DeleteTopics, .topic_id = id, .timeout_ms = TIMEOUT_MS);
        const struct DeleteTopicsResponse *out = caller_request(c, 1 + (int)sim_below(c->s, THREE), 6, in);

        if (out && (!out->responses.v[0].error_code ||
                    out->responses.v[0].error_code == err_wire(E_UNKNOWN_TOPIC_ID)))
            break;
    }
    caller_create_topic(c, q->name, q->partitions, THREE, q->settings);
    tally_add(TALLY_shares_topics_recreated, 1);
}

static void write_batches(struct share_clients *all, struct caller *c, void *spec)
{
    const struct queue_spec *q = spec;

    all->busy_writers++;
    for (int node = 0;; sleep_up_to(c, 600)) {
        pause_while_draining(all, c);
        node = node ? node : caller_leader(c, q->name, 0);
        int64_t offset = write_batch(c, node, q->name);

        if (offset < 0)
            node = 0;
        else if (q == &queue_specs[QUEUE_TRIMMED] && offset > BATCH_MAX && one_in(c, 20))
            delete_records(all, c, node, q->name, offset - (int64_t)sim_below(c->s, BATCH_MAX));
        else if (q == &queue_specs[QUEUE_RECREATED] && one_in(c, 60))
            recreate_topic(c, q);
    }
}

/* ---- the beginning ---- */

static void set_group_setting(struct caller *c, const char *name, const char *value)
{
    for (;; sleep_up_to(c, 300)) {
        const void *in = WIRE_BUILD(&c->ask, IncrementalAlterConfigs, .type = CONFIG_GROUP,
                                    .resource = SHARE_GROUP, .name = name, .value = value);
        const struct IncrementalAlterConfigsResponse *out = caller_request(c, 1, 1, in);

        if (out && !out->responses.v[0].error_code)
            return;
    }
}

static void set_group_number(struct caller *c, const char *name, int value)
{
    char text[16];

    snprintf(text, sizeof(text), "%d", value);
    set_group_setting(c, name, text);
}

/* The settings come first, so a broker that knows a topic knows them too. */
static void set_up(struct share_clients *all, struct caller *c, void *arg)
{
    if (all->rules.dead_letters) {
        caller_create_topic(c, DEAD_LETTER_TOPIC, 1, THREE, "errors.deadletterqueue.group.enable=true");
        set_group_setting(c, "errors.deadletterqueue.topic.name", DEAD_LETTER_TOPIC);
        set_group_setting(c, "errors.deadletterqueue.copy.record.enable", one_in(c, 3) ? "false" : "true");
    }
    set_group_setting(c, "share.auto.offset.reset", "earliest");
    set_group_setting(c, "share.isolation.level",
                      all->rules.read_committed ? "read_committed" : "read_uncommitted");
    set_group_number(c, "share.delivery.count.limit", all->rules.delivery_limit);
    set_group_number(c, "share.record.lock.duration.ms", LOCK_MS);
    set_group_number(c, "share.partition.max.record.locks", 100);
    for (const struct queue_spec *q = queue_specs; q < queue_specs + QUEUES; q++) {
        caller_create_topic(c, q->name, q->partitions, THREE, q->settings);
        if (q != &queue_specs[QUEUE_TRANSACTIONAL])
            share_client_start(all, write_batches, (void *)q);
    }
    share_client_start(all, write_transactions, (void *)"first");
    share_client_start(all, write_transactions, (void *)"second");
    all->topics_exist = true;
}

void share_writers_start(struct share_clients *all)
{
    share_client_start(all, set_up, NULL);
}
