/* A transactional producer, and a reader of committed records, as sequential code (caller.h). They retry temporary errors.
 * Two topics: each record of `made` is one of a transaction; `copied` gets copies. */
#pragma once
#include "tests/sim/clients/caller.h"

enum { PARTS = 2, ITEMS_MAX = 65536 /* in one partition */, READ_MAX = 64 /* in a batch */ };
enum topic { MADE, COPIED, TOPICS };
extern const char *const topic_names[TOPICS];

/* A record: the nth that a writer's transaction has in this partition. */
struct item {
    uint8_t writer;
    uint32_t txn;
    uint16_t nth;
};

struct items {
    struct item *v;
    int n;
};

/* The result of a step of a transaction. */
enum went {
    WELL,
    ABORT, /* the transaction can't be committed */
    ANEW /* this producer is fenced, or doesn't know what became of its last step: it begins with InitProducerId */
};

struct tproducer {
    struct caller *c;
    const char *id;
    /* transaction.version 2: partitions are added by writing to them, and each transaction has its own epoch. */
    bool v2;
    bool gives_up; /* aborts if a batch gets no answer soon */
    int64_t producer_id;
    int16_t epoch;
    int32_t sequence[TOPICS][PARTS];
    bool added[TOPICS][PARTS];
    bool open;       /* the coordinator may know of a transaction */
    int coordinator; /* 0: to be looked for */
    int leader[TOPICS][PARTS];
};

/* Adds what has been committed after *position to `to`; *end: the high watermark. */
void committed_read(struct caller *c, enum topic topic, int part, int64_t *position, int64_t *end,
                    int32_t bytes, struct items *to);

void tproducer_begin(struct tproducer *p); /* InitProducerId: fences an earlier producer with that id */
/* One batch, of READ_MAX records at most. */
enum went tproducer_send(struct tproducer *p, enum topic topic, int part, const struct item *v, int n);
enum went tproducer_end(struct tproducer *p, bool commit);

/* The offsets of `made` that the group has committed; waits for those of open transactions. */
void offsets_read(struct caller *c, const char *group, int64_t position[PARTS]);
enum went tproducer_commit_offset(struct tproducer *p, const char *group, int part, int64_t offset);
