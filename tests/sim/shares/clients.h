/* The clients of the `shares` scenario, as sequential code (caller.h). They report to the judge.
 *
 *     writers.c   creates the topics and writes to them; deletes records, and deletes a topic and creates it again
 *     members.c   the members of the share group
 *     auditor.c   reads the topics and the dead-letter queue with Fetch, and asks the judge about each record */
#pragma once
#include "judge.h"
#include "tests/sim/node/three_nodes.h"
#include "tests/sim/transactions/producer.h"

#define SHARE_GROUP       "workers"
#define DEAD_LETTER_TOPIC "dlq.workers"
enum { LOCK_MS = 2000, SHARE_MEMBERS = 3 };

/* The topics that the group subscribes to. */
enum queue { QUEUE_TRANSACTIONAL, QUEUE_COMPACTED, QUEUE_TRIMMED, QUEUE_RECREATED, QUEUES };
extern const struct queue_spec {
    const char *name;
    int partitions;
    const char *settings;
} queue_specs[QUEUES];

struct assigned_partition {
    struct uuid topic_id;
    int32_t index;
    unsigned members; /* a bit for each that has it now */
};

struct share_clients {
    struct sim *s;
    struct io *io;
    struct heap *heap;
    struct loop *loop;
    struct share_rules rules;
    struct judge *judge;
    const struct bad_disks *injector;
    VECTOR(struct share_client *) started;
    VECTOR(struct assigned_partition) partitions; /* only grows */
    int64_t deleted_before;                       /* the highest offset of any DeleteRecords */
    bool topics_exist;
    bool draining;    /* the writers pause, and the members acknowledge without delay */
    int busy_writers; /* that haven't paused */
    bool drained;     /* the auditor has found nothing left to do */
    /* Otherwise, the first record that it waits for. */
    struct debt {
        struct ledger *ledger;
        const char *topic, *why;
        int64_t offset;
    } debt;
};

struct share_client {
    struct caller caller;
    struct share_clients *all;
    void (*run)(struct share_clients *all, struct caller *c, void *arg);
    void *arg;
};

void share_client_start(struct share_clients *all,
                        void (*run)(struct share_clients *all, struct caller *c, void *arg), void *arg);
void share_writers_start(struct share_clients *all);
void share_members_start(struct share_clients *all);
void share_auditor_start(struct share_clients *all);

static inline bool one_in(struct caller *c, uint64_t n)
{
    return sim_below(c->s, n) == 0;
}

static inline void sleep_up_to(struct caller *c, uint64_t ms)
{
    caller_sleep(c, 1 + (int64_t)sim_below(c->s, ms * NS_PER_MS));
}
