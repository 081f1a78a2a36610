/* A log whose batches have known places, so that a test can damage its files and open it again. */
#pragma once
#include "log/log_internal.h"
#include "log/manifest_file.h"
#include "log/set_aside.h"
#include "tests/unit/log/log_world.h"

#define DIR WORLD_DIR "/" WORLD_LOG
enum { BATCHES = 34, FILE_MAX = 4096, LAST_OFFSET_BYTE = 7, EPOCH_AT = 12 };

struct run {
    struct log_world w;
    struct sim *sim;
    void (*fn)(struct run *r, struct log_world *w);
    int variant;
    int64_t segment[2 * BATCHES], at[2 * BATCHES]; /* where each batch is */
    char path[96];
};

/* The power is cut at file call `cut_at`; 0: never. Returns false if the process has crashed. */
bool run_process(struct run *r, void (*fn)(struct run *r, struct log_world *w), int cut_at);
void run_variants(void (*fn)(struct run *r, struct log_world *w), int n);
void run_append_until(struct run *r, int n);
void run_checkpoint_at(struct run *r, int n);
void world_kill_and_start(struct log_world *w);
const char *run_path_of(struct run *r, int64_t base, const char *suffix);
const char *run_manifest_path(struct run *r);
void run_flip(struct run *r, int batch, int byte, uint8_t mask);
void world_check_whole(struct log_world *w, bool is_verified);
bool world_has_set_aside(const struct log_world *w, enum set_aside_state state);
