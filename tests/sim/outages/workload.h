/* The clients of the scenario `outages`: for each partition a producer with acks=all and a consumer, and one administrator. They tell the
 * ledger what they do and see. They find leaders in the cluster_watch, and stay with one until it fails them. */
#pragma once
#include "ledger.h"

struct workload_plan {
    int partitions; /* the first ones of the view; each is a topic */
    /* The longest pause between two batches; a long one leaves leader epochs with one batch or none. */
    uint64_t pause_ms;
    bool transactions;
    bool broker_moves, directory_moves;
    bool forced_elections;
    int64_t expired_until_ns; /* until then, a trimmed topic gets records that retention may delete */
};

enum workload_phase {
    WORKLOAD_RUNS,
    WORKLOAD_RESTS,   /* nothing is written or read */
    WORKLOAD_RESCUES, /* the same, and the administrator gives up what the faults have destroyed */
    WORKLOAD_ENDS, /* each partition gets a last record, and is then read from its start to its end; each node tells its status */
};

struct workload *workload_new(const struct cluster_watch *view, struct ledger *ledger,
                              struct workload_plan plan);
void workload_drop(struct workload *w);
void workload_set_phase(struct workload *w, enum workload_phase phase);
bool workload_has_begun(void *workload); /* each partition has a record */
/* Returns what the last phase still waits for, or NULL. */
const char *workload_find_unfinished(struct workload *w);
