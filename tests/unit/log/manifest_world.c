#include "tests/unit/log/manifest_world.h"
#include <stdlib.h>

static void run_on_loop(struct loop *loop, void *arg)
{
    struct run *r = arg;

    CHECK_OK(world_start(&r->w, r->w.io));
    r->fn(r, &r->w);
    world_drop(&r->w);
}

bool run_process(struct run *r, void (*fn)(struct run *r, struct log_world *w), int cut_at)
{
    r->fn = fn;
    r->w.io = sim_node(r->sim, 1);
    sim_fail_at(r->sim, 1, cut_at, SIM_CRASH_POWER);
    return sim_call(r->sim, r->w.io, LOOP_DISK, run_on_loop, r);
}

void run_variants(void (*fn)(struct run *r, struct log_world *w), int n)
{
    for (int i = 0; i < n; i++) {
        struct run *r = calloc(1, sizeof(*r));

        r->variant = i;
        r->sim = sim_new(1);
        world_config(&r->w);
        CHECK(run_process(r, fn, 0));
        sim_drop(r->sim);
        free(r);
    }
}

void run_append_until(struct run *r, int n)
{
    for (int i = r->w.n; i < n; i++) {
        const int64_t size = log_size(r->w.log);

        CHECK_OK(world_append(&r->w));
        r->segment[i] = log_active(r->w.log)->base;
        r->at[i] = log_active(r->w.log)->size - (log_size(r->w.log) - size);
    }
}

void run_checkpoint_at(struct run *r, int n)
{
    run_append_until(r, n);
    CHECK_OK(log_finish(&r->w.log, 1));
    CHECK_OK(world_checkpoint(&r->w));
}

void world_kill_and_start(struct log_world *w)
{
    world_drop(w);
    CHECK_OK(world_start(w, w->io));
}

const char *run_path_of(struct run *r, int64_t base, const char *suffix)
{
    (void)snprintf(r->path, sizeof(r->path), DIR "/%020lld%s", (long long)base, suffix);
    return r->path;
}

const char *run_manifest_path(struct run *r)
{
    (void)snprintf(r->path, sizeof(r->path), DIR "/" MANIFEST_PREFIX "%lld.deleted",
                   (long long)log_manifest_tip(r->w.log)->generation);
    return r->path;
}

void run_flip(struct run *r, int batch, int byte, uint8_t mask)
{
    CHECK_OK(sim_file_flip(r->sim, 1, run_path_of(r, r->segment[batch], ".log"), r->at[batch] + byte, mask));
}

void world_check_whole(struct log_world *w, bool is_verified)
{
    CHECK_EQ(log_is_verified(w->log), is_verified);
    CHECK_EQ(log_end(w->log), w->base[w->n]);
    world_verify(w);
    CHECK_EQ(log_damage(w->log)->n, 0);
}

static void note_if_set_aside(void *found, const char *name, bool is_dir)
{
    struct set_aside_file file;

    if (set_aside_parse(name, &file))
        ((bool *)found)[file.state] = true;
}

bool world_has_set_aside(const struct log_world *w, enum set_aside_state state)
{
    bool found[SET_ASIDE_STATES] = {0};

    CHECK_OK(dir_list(w->io, WORLD_DIR, note_if_set_aside, found));
    return found[state];
}
