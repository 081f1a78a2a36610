/* Test fixture: two replicas of one partition in one log directory, and what a read_committed consumer must find in them. All calls run
 * inside sim_call() on a DISK loop. */
#pragma once
#include "log/damage/repair.h"
#include "tests/check.h"
#include "tests/sim/sim.h"

enum { REPAIR_KEYS = 12, REPAIR_BATCHES_MAX = 1024 };

struct repair_world {
    struct sim *sim;
    struct io *io;
    struct codec_cache *codecs;
    struct log_env *env;
    struct log *logs[2];
    struct log_config config;
    struct test_random random;
    int64_t now_ms;
    int64_t compacted_below[2];
    int64_t recovery_point[2];
    struct manifest_tip tips[2];
    int64_t start;            /* for the next repair_world_open() */
    struct offset_range skip; /* the operator's */
    int32_t epoch, sequence;
    enum codec codec;
    bool rolls_before_marker;                   /* in repair_world_transact() */
    void (*tamper)(struct repair_piece *piece); /* changes each piece before the pass gets it; may be NULL */
    enum repair_method method;                  /* of the last pass */
    enum repair_outcome outcome;
    /* The model, which survives crashes. */
    int64_t values[REPAIR_KEYS]; /* the offset of each key's last committed value; -1: it is deleted */
    int n;
    int64_t base[REPAIR_BATCHES_MAX + 1]; /* base[i + 1] is the end of batch i */
};

void repair_world_init(struct repair_world *w, struct sim *s, uint64_t seed, bool compacted);
enum err repair_world_open(struct repair_world *w, struct io *io, bool clean);
void repair_world_close(struct repair_world *w);
void repair_world_abandon(struct repair_world *w);
/* Appends a batch to both replicas. A key that is negative gives a tombstone for -key. */
void repair_world_put(struct repair_world *w, const int *keys, int n);
/* The same in a transaction, followed by its marker. */
void repair_world_transact(struct repair_world *w, const int *keys, int n, bool commit);
/* Appends n random batches or transactions to both replicas, with new leader epochs now and then. */
void repair_world_fill(struct repair_world *w, int n);
void repair_world_roll(struct repair_world *w);
void repair_world_compact(struct repair_world *w, int i);
/* Flips a bit in the first batch from `offset` on. Returns that batch's offsets. */
struct offset_range repair_world_flip(struct repair_world *w, int i, int64_t offset);
/* The same, and notes the damage as a reader would. */
struct offset_range repair_world_damage(struct repair_world *w, int i, int64_t offset);
enum err repair_world_run_pass(struct repair_world *w, int i, const struct repair_order *order);
/* One round for replica i with the other one as its source. Damage may remain. */
enum err repair_world_repair(struct repair_world *w, int i);
/* Checks that the replica is whole, and that a consumer ends up with the model's values. */
void repair_world_check(struct repair_world *w, int i);
void repair_world_check_equal(struct repair_world *w); /* both have the same batches and leader epochs */
