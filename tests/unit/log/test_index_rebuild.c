/* Tests of rebuilding the indexes of old segments at startup. A crash must not leave a wrong index there, because no later recovery scans
 * these segments. */
#include "log/sync.h"
#include "tests/unit/log/fault_sweep.h"
#include "tests/unit/log/log_world.h"
#include <stdio.h>
#include <stdlib.h>

enum { BATCHES = 240, OLDER = 2, FILES = 2 * OLDER, INDEX_BYTES = 4096 };

struct rebuild_run {
    struct log_world w;
    char paths[FILES][128]; /* both indexes of the oldest segments */
    uint8_t original[FILES][INDEX_BYTES];
    size_t len[FILES];
    int n;
    bool missing; /* true: delete these indexes; false: damage the newest segment */
};

static bool is_index(const char *path)
{
    return strstr(path, ".index") || strstr(path, ".timeindex");
}

static void find_older(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct rebuild_run *r = arg;

    if (!is_dir && is_index(path) && r->n < FILES) {
        CHECK(size > 512 && size <= INDEX_BYTES && strlen(path) < sizeof(r->paths[0]));
        strcpy(r->paths[r->n++], path);
    }
}

static void last_log(void *arg, const char *path, bool is_dir, int64_t size)
{
    (void)size;
    if (!is_dir && strstr(path, ".log"))
        (void)snprintf(arg, sizeof(((struct rebuild_run *)0)->paths[0]), "%s", path);
}

static void damage_files(struct sweep *s, struct rebuild_run *r)
{
    char newest[sizeof(r->paths[0])] = "";

    if (!r->missing) { /* corrupt the magic byte of the last batch */
        struct bytes b;
        world_batch(io_heap(s->io), r->w.n - 1, 0, &b);
        sim_files(s->sim, 1, "/", last_log, newest);
        CHECK_OK(sim_file_flip(s->sim, 1, newest,
                               sim_file_size(s->sim, 1, newest) - (int64_t)b.len + BATCH_MAGIC_AT, 0x40));
        r->w.damaged = r->w.n - 1;
        bytes_drop(&b);
        return;
    }
    for (int i = 0; i < FILES; i++)
        CHECK_OK(path_remove(s->io, r->paths[i]));
    CHECK_OK(dir_sync(s->io, WORLD_DIR "/" WORLD_LOG));
}

static void rebuild_before(struct sweep *s)
{
    struct rebuild_run *r = s->arg;
    bool missing = r->missing;

    *r = (struct rebuild_run){.missing = missing};
    world_config(&r->w);
    r->w.config.segment_bytes = 24000;
    r->w.config.index_interval_bytes = 60;
    CHECK_OK(world_start(&r->w, s->io));
    for (int i = 0; i < BATCHES; i++)
        CHECK_OK(world_append(&r->w));
    CHECK_OK(world_stop(&r->w));
    sim_files(s->sim, 1, "/", find_older, r);
    CHECK_EQ(r->n, FILES);
    for (int i = 0; i < FILES; i++)
        CHECK_OK(sim_file_read(s->sim, 1, r->paths[i], 0, r->original[i], INDEX_BYTES, &r->len[i]));
    damage_files(s, r);
}

static void rebuild_act(struct sweep *s)
{
    struct rebuild_run *r = s->arg;
    struct log_world *w = &r->w;

    CHECK_OK(world_start(w, s->io));
    for (int i = 0; i < 3; i++)
        CHECK_OK(world_append(w));
    CHECK_OK(world_sync(w, LOG_SYNC_ALL));
    CHECK_OK(world_checkpoint(w));
}

static void rebuild_after(struct sweep *s)
{
    struct rebuild_run *r = s->arg;
    uint8_t actual[INDEX_BYTES];
    size_t len;

    if (s->acted) {
        world_drop(&r->w);
        return; /* no fault: the sweep is over */
    }
    CHECK_OK(world_start(&r->w, s->io));
    for (int i = 0; i < FILES; i++) {
        CHECK_OK(sim_file_read(s->sim, 1, r->paths[i], 0, actual, INDEX_BYTES, &len));
        if (len != r->len[i] || memcmp(actual, r->original[i], len) != 0)
            test_fail(__FILE__, __LINE__, "%s differs from the original", r->paths[i]);
    }
    world_adopt_end(&r->w);
    world_verify(&r->w);
    CHECK_OK(world_stop(&r->w));
}

static void crash_everywhere(bool missing, int min_faults)
{
    struct rebuild_run *r = calloc(1, sizeof(*r));
    struct sweep_case c = {.before = rebuild_before, .act = rebuild_act, .after = rebuild_after, .arg = r};

    r->missing = missing;
    int n = sweep_run(&c, SIM_CRASH_POWER, 1);
    if (n < min_faults)
        test_fail(__FILE__, __LINE__, "only %d faults were triggered", n);
    free(r);
}

/* If the power fails at any point during or after the rebuild of missing indexes, they are correct after the next startup. */
TEST_LONG(index_rebuild, missing_indexes_are_rebuilt_despite_power_cuts)
{
    crash_everywhere(true, 20);
}

/* If the newest segment is damaged after a clean shutdown, the indexes of older segments stay unchanged, whenever the power fails. */
TEST_LONG(index_rebuild, damaged_newest_segment_leaves_older_indexes_unchanged)
{
    crash_everywhere(false, 10);
}
