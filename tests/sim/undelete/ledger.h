/* What the clients of the scenario `undelete` were told, and the demands on a topic that has come back.
 *
 * An "incarnation" is a topic with one id. An undeleted topic is a new incarnation, whose "parent" is the
 * deleted one. Its "lineage" is the incarnation itself with all ancestors. The ledger follows the
 * incarnations in the committed metadata, so it also knows what a killed command or a late request has done.
 *
 * The demands, unless the operator has given --accept-loss:
 * 1. Each record that was acknowledged or read in the lineage is at its offset. Only retention, DeleteRecords
 *    and compaction may remove it. What an acknowledged DeleteRecords has removed stays away.
 * 2. A committed record is readable, unless the command has listed its transaction.
 * 3. Each group has its last offset of the lineage, unless the command has printed that offset.
 * And always:
 * 4. No record and no offset is from another lineage. No record of an aborted transaction is readable. No
 *    incarnation stores an idempotent producer's record twice.
 * 5. The topic has its settings and partitions again, and its leader epochs exceed all that its name has had.
 * 6. A deleted topic is remembered until it is undeleted or purged, or has expired. */
#pragma once
#include "tests/sim/damage/cluster_watch.h"

enum { NAMES = 2, PARTITIONS_MAX = 3, INCARNATIONS_MAX = 64, GROUPS = 3, GROUP_WITH_MEMBER = 0 };
extern const char *const undelete_topic_names[NAMES];
extern const char *const undelete_group_names[GROUPS];

#define STILL            INT64_MAX
#define CHANGING_SETTING "max.message.bytes" /* each change gives it a value of its own */

/* Most requests name a topic, and no incarnation. So the ledger notes the offsets of the metadata between
 * which the broker may have handled a request. A request without a response may arrive at any later time. */
struct window {
    int name;
    int64_t from, to;
};

/* A set of nodes has a bit for each. */
struct last_state {
    uint32_t replicas, isr, witnesses;
    uint32_t put_away; /* these have kept their logs as being in sync, and have had power since */
    int32_t leader;
};

struct incarnation {
    int number, name;
    struct uuid id;
    struct incarnation *parent;
    int64_t born_after, gone_by; /* offsets of the metadata */
    int64_t deleted_ns;
    int n_partitions;
    struct last_state partitions[PARTITIONS_MAX];
    int32_t first_epoch, last_epoch;
    const char *settings; /* except CHANGING_SETTING */
    int64_t changing_value;
    bool is_compacted, is_trimmed, is_tiered;
    bool is_closed;     /* the undeletion hasn't finished */
    bool is_remembered; /* it is deleted, and listed as such */
    bool may_be_purged;
    bool is_loss_accepted; /* a command with --accept-loss has named this deleted topic */
    /* A command with --accept-loss has named it, although all committed records are promised. */
    bool gives_up_uncommitted;
    bool may_lack_records; /* of its ancestors */
    int64_t isr_grown_ns;  /* when a replica last joined an ISR */
    uint32_t unfenced_at_birth;
    uint32_t harmed;      /* the nodes on which a fault may have destroyed some of its files */
    uint32_t undisturbed; /* the nodes that met no fault around its deletion */
    struct bytes output;  /* of all commands that have tried to undelete it */
};

enum outcome { OUTCOME_OPEN_OR_ABORTED, OUTCOME_UNKNOWN, OUTCOME_COMMITTED };

struct sent_record {
    struct window window; /* of all attempts */
    int partition;
    int key; /* -1: no other record has its key */
    int64_t producer_id;
    const enum outcome *transaction; /* NULL: it is in none */
};

enum visibility { NOT_READ, READ_COMMITTED, READ_ABORTED };

/* A record is at this offset in one of these incarnations. */
struct placement {
    int record;
    int64_t offset;
    uint64_t incarnations;
    enum visibility visibility;
};

struct sent_deletion {
    struct window window;
    int partition;
    int64_t before, acknowledged_ns; /* 0: it wasn't acknowledged */
    uint32_t forgetful;              /* the nodes that may never have stored it */
};

struct sent_commit {
    struct window window;
    int group, partition;
    int64_t offset;
    bool is_acknowledged;
};

struct undelete_ledger {
    struct sim_watcher watcher;
    struct sim *s;
    struct arena arena;
    struct weir_node *const *nodes;
    int n_nodes;

    int64_t offset;         /* of the newest metadata */
    uint32_t unfenced;      /* the brokers that are active there */
    bool remembers_topics;  /* it has a deleted topic */
    bool lacks_coordinator; /* a partition of __consumer_offsets has no leader there */
    bool may_expire;        /* the retention of deleted topics has been shortened */
    uint32_t troubled;      /* the nodes that have a fault now; the scenario sets this and the next field */
    uint32_t short_of_space;
    struct incarnation all[INCARNATIONS_MAX];
    int n;
    struct incarnation *current[NAMES];
    int32_t highest_epoch[NAMES];

    VECTOR(struct sent_record) records; /* a record's value has its index */
    VECTOR(struct placement) placements;
    VECTOR(struct sent_deletion *) deletions;
    VECTOR(struct sent_commit *) commits; /* a commit's metadata has its index */
};

void undelete_ledger_init(struct undelete_ledger *l, struct sim *s, struct weir_node *const *nodes, int n);
void undelete_ledger_drop(struct undelete_ledger *l);
/* Tells the ledger of a fault at these nodes. */
void undelete_ledger_note_fault(struct undelete_ledger *l, uint32_t nodes);
void undelete_ledger_note_crash(struct undelete_ledger *l, int node, enum sim_crash how, bool is_durable);
void undelete_ledger_note_harm(struct undelete_ledger *l, int node);

/* Call the first function before a request is sent to the node, and the second when its response has come. */
struct window window_open(const struct undelete_ledger *l, int name, int node);
void window_close(const struct undelete_ledger *l, struct window *w, int node);
/* Returns a bit for each incarnation that a request with this window may have reached. */
uint64_t window_incarnations(const struct undelete_ledger *l, struct window w);
struct incarnation *incarnation_by_id(struct undelete_ledger *l, struct uuid id);

/* ---- judge.c ---- */

/* Returns true if a record of this partition has been acknowledged in the topic's lineage. */
bool lineage_has_records(const struct undelete_ledger *l, const struct incarnation *t, int partition);

struct read_record {
    int64_t offset;
    int record;
    int32_t leader_epoch;
    int64_t aborted_from; /* the first offset of its aborted transaction; -1: it is readable */
};

/* What a consumer with read_committed has found in one partition. */
struct reading {
    const struct incarnation *topic;
    int partition;
    int n_placements; /* that the ledger had when the consumer began */
    int64_t began_ns;
    int64_t start, end, high_watermark;
    VECTOR(struct read_record) records;
};

void judge_reading(struct undelete_ledger *l, const struct reading *r);
/* Judges a group's committed offset. `commit` is the index from its metadata, or -1 if the group has no
 * offset. The first `n_commits` commits had ended when the offset was asked for. */
void judge_group_offset(struct undelete_ledger *l, const struct incarnation *topic, int group, int partition,
                        int commit, int64_t offset, int n_commits);
