/* Test fixture: a log directory with one log, managed as a broker would, and a model of its content. Batch i always has the same records,
 * so the model mainly stores the offset at which each batch begins. All calls run inside sim_call() on a DISK loop. */
#pragma once
#include "log/dir/checkpoint.h"
#include "log/log.h"
#include "log/read.h"
#include "log/sync.h"
#include "tests/check.h"
#include "tests/sim/sim.h"

enum { WORLD_BATCHES_MAX = 2048, WORLD_T0 = 1000000 };
#define WORLD_DIR "data"
#define WORLD_LOG "events-0"

struct log_world {
    struct io *io;
    struct codec_cache *codecs;
    struct log_env *env;
    struct log_dir *dir;
    struct log_config config;
    struct log *log;
    int offline;   /* how often a directory failed */
    int reindexed; /* how often a read has asked for log_reindex(), which then runs at once */
    /* The model, which survives crashes: */
    int n;
    int64_t base[WORLD_BATCHES_MAX + 1]; /* base[i + 1] is the end of batch i */
    int32_t epoch[WORLD_BATCHES_MAX];    /* the leader epoch of batch i */
    int32_t terms; /* increment whenever batches may be lost, so that their replacements get a higher epoch */
    int64_t attempted; /* end offset of the last attempted append */
    int64_t written;   /* end offset of the last successful append */
    int64_t promised;  /* end offset at the last successful sync */
    bool replicated;   /* as log_start.is_replicated */
    bool never_wait;   /* as on a serving loop */
    bool transactions; /* three producers write in transactions, which overlap; some are aborted */
    bool idempotent;   /* four idempotent producers with skewed clocks write the batches */
    int32_t sequence[WORLD_BATCHES_MAX]; /* with `idempotent`: the base sequence of batch i */
    int64_t hw;  /* the high watermark, as last passed to log_last_stable(); restored at startup */
    int damaged; /* index of the damaged batch; 0: none */
};

void world_config(struct log_world *w); /* small segments, dense indexes */
/* Opens the log as a starting broker does, after reading the clean-shutdown marker and the recovery checkpoint. */
enum err world_start(struct log_world *w, struct io *io);
enum err world_stop(struct log_world *w); /* a clean shutdown */
void world_drop(struct log_world *w);     /* frees everything without syncing */
enum err world_checkpoint(struct log_world *w);
void world_remove_manifest(struct log_world *w); /* as Kafka does when it opens the log */
void world_batch(struct heap *h, int i, int64_t base, struct bytes *out);
int64_t world_time(int i);                  /* the timestamp of all records in batch i */
enum err world_append(struct log_world *w); /* the model's next batch */
enum err world_sync(struct log_world *w, enum log_sync_how how);
/* Checks that every batch in the log equals the model's, and can be found by each of its offsets and by its timestamp. */
void world_verify(struct log_world *w);
/* With w->transactions: checks that a read_committed consumer that fetches from batch i skips exactly the aborted batches. */
void world_verify_aborted(struct log_world *w, int i, size_t max_bytes);
/* With w->transactions: advances the high watermark, and checks that the last stable offset exposes no open transaction. */
void world_replicated(struct log_world *w, int64_t hw);
/* With w->idempotent: checks that resending each producer's last five batches stores nothing, and that a sequence gap is rejected. */
void world_verify_producers(struct log_world *w);
/* Truncates the model to the log's end offset. */
void world_adopt_end(struct log_world *w);
/* Calls log_read() again after E_COLD and E_PENDING. */
enum err world_read(struct log *log, int64_t offset, const struct log_limits *limits, struct log_range *out);
/* Returns the first record at or after `timestamp`. With WORLD_LARGEST, returns the record with the largest timestamp. */
enum { WORLD_LARGEST = -3 };
struct log_at world_search(struct log *log, int64_t timestamp, int64_t up_to);
