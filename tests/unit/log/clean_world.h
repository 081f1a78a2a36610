/* Test fixture: a compacted log, and a model that keeps every record ever appended to it. */
#pragma once
#include "log/clean/clean.h"
#include "tests/check.h"
#include "tests/sim/sim.h"

enum { CLEAN_WORLD_KEYS = 16, CLEAN_WORLD_RECORDS = 6000 };

struct clean_world_record {
    int key;       /* 0 … CLEAN_WORLD_KEYS-1 */
    int64_t value; /* -1: tombstone */
    int64_t timestamp;
};

struct clean_world {
    struct io *io;
    struct codec_cache *codecs;
    struct log_env *env;
    struct log *log;
    struct log_config config;
    struct test_random random;
    int64_t now_ms;
    int64_t checkpoint;
    int64_t recovery;     /* recovery point; a restart doesn't scan the records below it */
    int64_t synced;       /* a power cut loses no record before it */
    bool same_boot;       /* only the process crashed */
    bool has_no_producer; /* if true, new batches have no producer id */
    int32_t sequence;
    enum codec codec;                   /* of batches appended from now on */
    struct clean_world_record *records; /* the model, indexed by offset; survives crashes of the node */
    int64_t n;
};

void clean_world_init(struct clean_world *w, struct clean_world_record *records, uint64_t seed);
/* These functions return the I/O errors that the simulator injects. */
enum err clean_world_open(struct clean_world *w, struct io *io); /* in a DISK loop */
enum err clean_world_close(struct clean_world *w);
/* Reopens the log after a crash, checks that no guaranteed record was lost, and removes the lost records from the model. */
void clean_world_reopen(struct clean_world *w);
/* Does one of these at random: syncs the log, syncs and checkpoints it, or advances the clock. */
void clean_world_maintenance(struct clean_world *w);
void clean_world_abandon(struct clean_world *w); /* frees everything without any file I/O */
enum err clean_world_append(struct clean_world *w, int n, int keys); /* one batch of random records */
enum err clean_world_fill(struct clean_world *w, int batches, int keys);
/* Like clean_find_range(), but loads missing timestamps first. */
enum err clean_world_find_range(struct clean_world *w, int64_t stable_end, struct clean_range *range);
enum err clean_world_step(struct clean_world *w, struct clean *c); /* advances it, and does its next work */
enum err clean_world_clean(struct clean_world *w,
                           uint64_t map_bytes); /* runs one compaction; moves the checkpoint */
/* Checks the log against the model: offsets increase, each record equals the one appended at its offset, and the last value of each key is
 * present. No record from `whole_from` on is missing. No key occurs twice below `clean_to`. */
void clean_world_check(struct clean_world *w, int64_t clean_to, int64_t whole_from);
