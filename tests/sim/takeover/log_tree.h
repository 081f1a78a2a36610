/* Every batch that Kafka or weir has ever written to a metadata log, as a tree: each batch points to the one before it. So a log is its
 * last batch, logs that diverge are branches, and what has committed is one path from the root.
 *
 * The metadata under test are markers: client metrics subscriptions, each with a name that is used once.
 *
 * Always: an epoch and an offset name one batch, with the same bytes and the same batches before it on every disk;
 *         the committed path only grows;
 *         a snapshot holds exactly the markers and the voters of the committed path up to its offset.
 * Memory: everything lives until log_tree_drop(). */
#pragma once
#include "base/containers/vector.h"
#include "metadata/batches.h"
#include "proto/batch.h"
#include "tests/sim/scenario.h"

#define METADATA_DIR "/data/0"
#define METADATA_LOG METADATA_DIR "/__cluster_metadata-0"
enum { CONTROLLERS_MAX = 5, MARKER_RESOURCE = 16 };

struct tree_batch {
    struct tree_batch *previous; /* NULL: this is the root, which stands for the empty log */
    struct tree_batch *child, *sibling;
    int64_t end; /* the offset after it */
    int32_t epoch;
    int32_t leader; /* of that epoch */
    bool written_by_kafka;
    bool is_lost; /* no other node has seen it, so its epoch may be used again */
    struct slice bytes;
    /* The metadata after this batch. */
    uint32_t voters;      /* a bit for each node id */
    uint64_t markers;     /* the sum of their names' hashes */
    uint64_t transaction; /* the same for those of the open transaction */
    bool in_transaction;
    int16_t metadata_version;
    uint64_t image_hash;    /* as weir has logged it; 0: it hasn't */
    uint64_t snapshot_hash; /* of the last snapshot file that was found correct */
};

struct log_tree {
    struct sim *s;
    struct heap *heap;
    struct arena arena;
    struct codec_cache *codecs;
    bool is_dynamic; /* kraft.version is 1 */
    struct tree_batch root;
    VECTOR(struct tree_batch *) batches;
    struct tree_batch *committed;
};

/* What Kafka finds in a directory when it starts. */
struct stored_log {
    struct tree_batch *last;
    struct tree_batch *snapshot; /* the last batch in the newest snapshot; the root: there is none */
    int64_t start;
    int32_t epoch, voted, leader; /* from quorum-state; -1: no vote, no leader */
};

void log_tree_init(struct log_tree *t, struct sim *s, uint32_t voters, bool is_dynamic);
void log_tree_drop(struct log_tree *t);
/* Returns the batch with these bytes, which is added if it is new. */
struct tree_batch *log_tree_add(struct log_tree *t, struct tree_batch *previous, struct slice bytes);
/* The node treats everything up to that batch as committed. */
void log_tree_commit(struct log_tree *t, int node, struct tree_batch *b);
/* Reads a directory by Kafka's rules, and fails if Kafka couldn't start on it. Its newest snapshot counts as committed. */
struct stored_log log_tree_read_log(struct log_tree *t, int node, const char *dir);

/* The last batch of the log that ends at or before that offset. */
struct tree_batch *log_tree_prefix(struct tree_batch *last, int64_t end);
bool log_tree_contains(struct tree_batch *last, const struct tree_batch *b);
bool is_majority_of(uint32_t nodes, uint32_t voters);
/* Returns a null slice if there is no such file. A NUL follows the bytes. */
struct slice log_tree_read_file(struct log_tree *t, struct arena *a, int node, const char *path);
char *log_tree_snapshot_path(struct arena *a, const char *dir, int64_t end, int32_t epoch);
