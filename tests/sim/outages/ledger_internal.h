/* ledger_disks.c finds the copies of records, ledger_proofs.c what could confirm them, and ledger_nodes.c the nodes that are away.
 * ledger.c judges them. */
#pragma once
#include "ledger.h"
#include "log/damage/ranges.h"
#include "proto/schema/Fetch.h"
#include "tests/sim/damage/stored_files.h"

enum { BUCKETS = 1024 };
enum exception { NO_EXCEPTION, DESTROYED, RETURNED_LATE, UNCLEAN_ELECTION, BEYOND_PROOF };

/* A record that has been on a disk. */
struct entry {
    struct entry *next; /* in its bucket */
    int64_t offset, timestamp;
    int32_t epoch;
    uint64_t key, value; /* hashes */
    uint32_t forged_on;  /* the nodes on which a fault has made it up; 0: a leader wrote it */
    bool is_marker, is_misdirected;
    bool follows_coordinator_loss; /* it has appeared after __transaction_state had lost a record */
    /* Sets of nodes: */
    uint32_t holders; /* have a copy */
    uint32_t keepers; /* have had theirs ever since a moment at which they were in the ISR */
    /* A fault has taken their copy beyond the checkpoint, so their later records don't count. */
    uint32_t torn;
    /* Nodes that have the record only in an unfinished .cleaned file, which is no part of their log. */
    uint32_t outside_log_on;
    uint32_t destroyed_on;       /* a fault has ever taken their copy */
    uint32_t beside_misdirected; /* the last fault has left their copy in one file with a misdirected batch */
    uint32_t hidden_on;          /* the last fault has left nothing that leads to their copy */
    struct offset_range checksummed; /* with it, on the bad disk; empty: no checksum covers it */
    bool was_hit;                    /* a fault has destroyed a keeper's copy */
    bool was_replicated;             /* two members of the ISR have had it */
    uint32_t acknowledged_by;        /* the ISR; 0: it wasn't acknowledged */
    int64_t acknowledged_ns;
    const enum commit *commit;
    enum exception exception;
    bool is_loss;  /* an exception has applied to it, and it may have been committed */
    uint64_t seen; /* in which pass over some batches */
};

struct replica {
    bool has_changed;    /* since it was read */
    const char *removal; /* a file call since then that may have removed records */
    int torn_life;       /* how often the node had started when a fault last set entry.torn for it */
    uint32_t led_isr;    /* the last ISR with which it could acknowledge records */
    bool is_overruled;   /* since then, an unclean election may have chosen a node outside that ISR */
    enum alarm alarm;    /* that is due for what it has set aside */
    int64_t set_aside_ns;
    bool has_logged_set_aside;
    /* The two files that name its topic, and whether faults have hit them in this turn. */
    uint64_t id_hash, manifest_hash;
    bool has_two_logs; /* a move is about to end, or a power cut has undone its end */
    bool has_lost_id, has_lost_manifest;
};

struct account {
    struct viewed_partition *partition;
    struct partition_state state;
    uint32_t last_isr;   /* the last ISR that had at least min.insync.replicas members */
    int unclean_leader;  /* the node that a possibly unclean election has chosen since then; 0: none */
    uint32_t synced_isr; /* as last_isr, but not a leader that was only elected, and has proposed no ISR */
    int64_t leaderless_ns;
    VECTOR(struct entry *) entries;
    struct entry *buckets[BUCKETS]; /* by offset */
    struct replica replicas[VIEW_NODES_MAX + 1];
    int forced_elections;    /* requests that may still take effect */
    bool had_risky_election; /* one that may have been unclean, or without a late node */
    /* Members of the ISR that have lost power. What they fetch again counts only when they have left the ISR, and joined it anew. */
    uint32_t restarted;
    bool has_loss;
    bool has_unseen_loss; /* the only copy of a record may have gone into a file that a fault had removed */
};

struct presence {
    int stopped_life; /* the last of weir_node.lives in which the node was told to stop */
    int64_t heard_ns; /* when the controller has last been sure to hear of it */
    int64_t late_ns;  /* when it was last without a directory, or may have been silent for a whole timeout */
};

struct story_line {
    const struct account *account; /* NULL: it concerns all */
    const char *text;
};

struct ledger {
    struct sim_watcher watcher;
    struct sim *s;
    struct heap *heap;
    struct arena arena, scratch;
    struct bad_disks *disks;
    struct cluster_watch *view;
    struct ledger_rules rules;
    struct account accounts[VIEW_PARTITIONS_MAX], *accounts_end;
    const struct account *coordinator; /* __transaction_state, or NULL */
    VECTOR(struct story_line) story;
    uint64_t pass;
    bool awaits_backup;
    int64_t metadata_offset, next_look;
    uint32_t running, unreachable, absent, bad; /* sets of nodes */
    int64_t absent_ns[VIEW_NODES_MAX + 1];      /* when each node was last down or unreachable */
    int disks_when_whole[VIEW_NODES_MAX + 1];   /* weir_node.disks before its turn; each format adds one */
    struct presence presence[VIEW_NODES_MAX + 1];
};

/* The records that a replica has lost at one time. */
struct losses {
    VECTOR(struct entry *); /* those of which it was a keeper */
    int64_t first, last;
};

static inline bool is_intact(const struct ledger *l, int node)
{
    return !bad_disks_was_bad(l->disks, node, INT64_MAX);
}

static inline bool mentions(struct slice line, const char *text)
{
    return memmem(line.p, line.len, text, strlen(text));
}

static inline bool has_coordinator_loss(const struct ledger *l)
{
    return l->coordinator && l->coordinator->has_loss;
}

void ledger_see_absences(struct ledger *l);
uint32_t ledger_find_late_nodes(const struct ledger *l, const struct account *a);

/* Call it after a fault, for each segment on a bad disk. The next one begins at `end`. */
void ledger_see_evidence(struct ledger *l, struct account *a, int node, const char *path, int64_t end);
/* True if a checksum covers the bad disk's copy, and all other records that it covers survive somewhere. */
bool ledger_can_confirm(const struct account *a, const struct entry *e);
bool ledger_is_beyond_proof(const struct account *a, const struct entry *e,
                            uint32_t bad_nodes); /* exception 4 */

bool ledger_is_segment(const char *path);
bool ledger_is_smuggled(const struct batch_view *v);
bool ledger_is_listed_as_aborted(const struct FetchResponse_PartitionData *p, const struct batch_view *batch);
/* By its offset and value. NULL: no disk has had it. */
struct entry *ledger_find_record(struct account *a, const struct record *r);
/* True if no file has ever had one of these offsets, and only the bad disk has later records. Its node wrote into a file that was removed. */
bool ledger_has_unseen_offset(const struct ledger *l, struct account *a, int64_t first, int64_t last);
/* These mark records as seen in this pass, and enter new ones. ledger_see_replica() begins a pass. */
void ledger_see_batch(struct ledger *l, struct account *a, const struct batch_view *v, uint32_t forged_on);
void ledger_see_replica(struct ledger *l, struct account *a, int node, bool after_fault);
void ledger_see_topic_ids(struct ledger *l, struct account *a, int node, bool after_damage);
/* Call these after ledger_see_replica(). The first searches the files outside the log whose paths contain `part`. */
bool ledger_is_in_copy(struct ledger *l, struct account *a, const struct entry *e, int node,
                       const char *part);
struct losses ledger_update_holders(struct ledger *l, struct account *a, int node, bool after_fault);
