/* What the clients of the scenario `bucket` have written and seen. All batches are compared with it, whether they come from a
 * fetch, from tiered storage, from a restore point or from a restored cluster.
 *
 * Demands: 1. an offset has one record for ever, and a record has one offset
 *          2. only compaction leaves out offsets
 *          3. a transaction has one outcome, which is the one that its producer was told
 *          4. a start rises only by DeleteRecords, by retention, or because tiering is turned off
 * Of a cut: 5. it has every record and every commit that was acknowledged before it began
 *           6. it has each transaction whole or not at all; that of the copier only with its input and its offset
 *           7. each compacted key has the value that it had at the cut's end
 * Stale partitions are spared demands 5 to 7. A partial cut is spared demand 6 and the commits of demand 5 in all partitions. A point that
 * lacks only partitions without a leader isn't a partial cut.
 *
 * RISKY may lose records whenever its leader changes, except those that are tiered.
 * Memory: everything stays until the heap is dropped. */
#pragma once
#include "proto/schema/AlterTier.h"
#include "tests/sim/scenario.h"
#include "tests/sim/transactions/producer.h"
#include <inttypes.h>

/* These follow MADE and COPIED, which have the transactions. They have one partition. */
enum {
    KEYED = TOPICS, /* compacted, with tombstones */
    TRIMMED,        /* by retention and DeleteRecords */
    SWITCHED,       /* its tiering is turned on and off */
    RECREATED,      /* deleted, and created again */
    RISKY,          /* has unclean elections */
    LONE,           /* has one replica */
    ALL_TOPICS
};
enum { KEYS = 64, LOGS_MAX = 32 };
#define NEVER        INT64_MAX
#define COPIER_GROUP "copier"

enum outcome { OUTCOME_OPEN, OUTCOME_COMMIT_SENT, OUTCOME_COMMITTED, OUTCOME_ABORTED };
struct transaction {
    enum outcome outcome;
    int64_t acked_ns; /* its commit */
    const struct sent_record *first;
    /* The copier has read these offsets, and commits `to`. */
    const struct known_log *input;
    int64_t from, to;
};

/* Its number is in its value (struct item), or in the header of a tombstone. */
struct sent_record {
    int number;
    struct known_log *log;
    struct transaction *transaction; /* may be NULL */
    int key;                         /* in KEYED */
    bool is_tombstone;
    int64_t timestamp, bytes; /* only outside of transactions; the last record has the bytes of its batch */
    int64_t offset;           /* -1: unknown */
    int64_t acked_ns;
};

struct known_offset {
    const struct sent_record *record; /* NULL: unknown, or a marker */
    int32_t epoch;                    /* -1: unknown */
};

/* What a leader has sent to the controller. */
struct past_upload {
    int32_t leader;
    struct AlterTierRequest_Change change;
    int64_t committed_ns;
};

/* A partition of the original cluster. A topic that is created again has a new one. */
struct known_log {
    int number, topic, index;
    const char *name; /* such as "made-1" */
    bool is_compacted;
    VECTOR(struct known_offset) offsets;
    int64_t deletable_below, deleted_below; /* as requested, and as acknowledged */
    bool has_other_settings;                /* from settings.c, so it may keep its segments on the disks */
    bool is_abandoned;                      /* its only replica stays away */
    /* From the committed metadata. */
    struct uuid id;
    int32_t leader, epoch;
    int64_t created_ns, elected_ns, deleted_ns;
    int64_t stuck_until_ns; /* until when it couldn't commit; 0: it always could; NEVER: it can't now */
    int64_t tier_start, tier_end, tier_removed_ns;
    int64_t left_out_until_ns; /* by backup.enable=false; NEVER: it still is */
    VECTOR(struct past_upload) uploads;
};

struct story_line {
    const char *about, *text;
    int64_t ns;
};

struct bucket_history {
    struct sim *s;
    struct arena arena;
    bool compacts_copies;
    int64_t retention_bytes; /* of TRIMMED; -1: none */
    bool is_settled;         /* RISKY loses no more records */
    bool bars_writers;       /* topics may have settings by which they refuse any record */
    VECTOR(struct sent_record *) records;
    VECTOR(struct known_log *) logs;
    struct known_log *current[ALL_TOPICS][PARTS]; /* NULL: there has been none */
    VECTOR(struct story_line) story;
};

const char *history_topic_name(int topic);
int history_partitions(int topic);
struct known_log *history_add_log(struct bucket_history *h, int topic, int index, struct uuid id);
struct known_log *history_find_log(const struct bucket_history *h, struct uuid id,
                                   int index); /* NULL: none */
bool history_may_lose(const struct bucket_history *h, const struct known_log *log);

/* Adds a line to the trace and to the story. about: the name of a partition, or "" for all. */
void history_tell(struct bucket_history *h, const char *about, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void history_print(const struct bucket_history *h, const char *about);
/* A check that prints the story before it fails. */
#define DEMAND(h, about, cond, ...)                                                                          \
    ((cond) ? (void)0 : (history_print(h, about), sim_check_failed(__FILE__, __LINE__, about, __VA_ARGS__)))

/* ---- what clients do; `source` says who has claimed something ---- */

struct transaction *history_add_transaction(struct bucket_history *h);
struct sent_record *history_add_record(struct bucket_history *h, struct known_log *log,
                                       struct transaction *t);
void history_note_ack(struct bucket_history *h, struct sent_record *r, int64_t offset);
void history_note_outcome(struct bucket_history *h, struct transaction *t, bool is_committed,
                          const char *source);
void history_check_start(struct bucket_history *h, const struct known_log *log, int64_t start,
                         const char *source);

/* ---- what is read ---- */

enum visibility { UNSEEN, UNDECIDED, ABORTED, VISIBLE };

/* Some partitions, each read from its start to its end. */
struct cut {
    const char *name;
    int64_t began_ns;
    bool is_partial;
    struct cut_log {
        bool is_there;
        int64_t start, end;
        bool is_stale;
    } logs[LOGS_MAX];
    uint8_t *records; /* enum visibility, by their numbers */
    bool has_group;
    int64_t group_offsets[PARTS];
};
/* No record may be added while a cut is in use. */
struct cut history_begin_cut(struct bucket_history *h, const char *name, int64_t began_ns);
void history_check_cut(struct bucket_history *h, const struct cut *cut);

struct reading {
    struct known_log *log;
    const char *source;
    int64_t next;
    bool is_restored; /* the batches have new leader epochs, and later commits are undone */
    struct cut *cut;  /* may be NULL */
};
/* Checks the next batch, and advances r->next. */
void history_read_batch(struct bucket_history *h, struct reading *r, const struct batch_view *v,
                        enum visibility how);
