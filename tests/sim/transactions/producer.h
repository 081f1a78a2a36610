/* A transactional producer, and a reader of committed records, as sequential code (caller.h). They follow reactions.def.
 * Two topics: writers fill `made`, and `copied` gets copies of its records. */
#pragma once
#include "tests/sim/clients/caller.h"
#include "tests/sim/damage/bad_disks.h"

enum { PARTS = 2, ITEMS_MAX = 65536 /* in one partition */, READ_MAX = 64 /* in a batch */ };
enum topic { MADE, COPIED, TOPICS };
extern const char *const topic_names[TOPICS];

/* Identifies a record: the nth of a writer's transaction in this partition. */
struct item {
    uint8_t writer;
    uint32_t txn;
    uint16_t nth;
};

struct item item_read(struct slice value); /* of a record */

struct items {
    struct item *v;
    int n;
};

/* The result of a step of a transaction. */
enum step_result {
    STEP_OK,
    STEP_ABORT, /* the transaction can't be committed */
    STEP_REINIT /* the producer is fenced, or its last result is unknown: it must send InitProducerId */
};

struct txn_producer {
    struct caller *c;
    const char *id;
    /* transaction.version 2: partitions are added by writing to them, and each transaction has its own epoch. */
    bool v2;
    bool gives_up;  /* aborts if a batch gets no response soon */
    bool has_keys;  /* each record has its value as its key */
    int64_t offset; /* of the last batch that was acknowledged */
    int64_t producer_id;
    int16_t epoch;
    int32_t sequence[TOPICS][PARTS];
    bool added[TOPICS][PARTS];
    bool open;             /* the coordinator may know of a transaction */
    bool has_repeated_end; /* an EndTxn got no response, and may still arrive */
    int coordinator;       /* 0: unknown */
    int leader[TOPICS][PARTS];
};

/* Fetches committed records from *position on, appends them to `to`, and advances *position. *end: the high watermark.
 * It stops at a batch that the injector has damaged. */
void committed_read(struct caller *c, const struct bad_disks *j, enum topic topic, int part,
                    int64_t *position, int64_t *end, int32_t bytes, struct items *to);

void txn_producer_begin(struct txn_producer *p); /* InitProducerId: fences an earlier producer with that id */
/* Sends one batch of at most READ_MAX records. */
enum step_result txn_producer_send(struct txn_producer *p, enum topic topic, int part, const struct item *v,
                                   int n);
enum step_result txn_producer_end(struct txn_producer *p, bool commit);

/* Fetches the group's committed offsets of `made`. Waits while open transactions have pending offsets. */
void offsets_read(struct caller *c, const char *group, int64_t position[PARTS]);
enum step_result txn_producer_commit_offset(struct txn_producer *p, const char *group, int part,
                                            int64_t offset);
