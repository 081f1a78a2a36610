#include "faults.h"
#include "log/dir/reserve.h"
#include "weir_node.h"

enum { WALL_MS_MAX = 3600000 };

bool fault_cut(struct sim *s, int i, int n)
{
    bool out = sim_below(s, 3) > 0, in = !out || sim_below(s, 2);
    int spared = sim_below(s, 2) ? 1 + (int)sim_below(s, (uint64_t)n) : 0;

    for (int k = 1; k <= n; k++) {
        if (k == i || k == spared)
            continue;
        if (out)
            sim_partition(s, i, k, true);
        if (in)
            sim_partition(s, k, i, true);
    }
    return in && out;
}

void fault_link_slow(struct sim *s, int i, int n)
{
    struct sim_link link = sim_link_plain(s);

    link.net.max += (int64_t)sim_below(s, 500) * NS_PER_MS;
    if (sim_below(s, 2))
        link.bytes_per_s = 20000 + (int64_t)sim_below(s, 1000000);
    for (int k = 1; k <= n; k++)
        if (k != i && sim_below(s, 2))
            sim_link(s, i, k, &link);
}

void fault_resets(struct sim *s, int i, int n)
{
    for (int k = 1; k <= n; k++)
        if (k != i)
            sim_reset(s, i, k);
}

void fault_disk_slow(struct sim *s, int i)
{
    int64_t max = (int64_t)(20 + sim_below(s, 400)) * NS_PER_MS;
    struct sim_range speed = {max / 4, max};

    sim_disk_speed(s, i, &speed);
}

void fault_disk_stall(struct sim *s, int i)
{
    sim_disk_stall(s, i, sim_now(s) + (int64_t)sim_below(s, 1500) * NS_PER_MS);
}

void fault_directory_slow(struct sim *s, int i, int n_dirs)
{
    static const char *const dirs[] = {"/data/0", "/data/1", "/data/2", "/data/3"};
    const char *dir = dirs[sim_below(s, (uint64_t)n_dirs)];
    int64_t takes = sim_below(s, 2) ? SIM_FOREVER : (int64_t)sim_below(s, 2000) * NS_PER_MS;

    sim_disk_slow(s, i, dir, takes, sim_now(s) + (int64_t)sim_below(s, 10000) * NS_PER_MS);
}

void fault_disk_fill(struct sim *s, int i)
{
    int64_t left = (int64_t)sim_below(s, 20000), used = sim_disk_used(s, i);

    if (sim_below(s, 2) && used > LOG_RESERVE_BYTES)
        used -= LOG_RESERVE_BYTES;
    sim_disk_limit(s, i, used + left);
}

void fault_wall_jump(struct sim *s, int i)
{
    sim_wall_jump(s, i, (int64_t)sim_below(s, 2 * WALL_MS_MAX) - WALL_MS_MAX);
}

void fault_over(struct sim *s, int i)
{
    sim_disk_limit(s, i, -1);
    sim_disk_speed(s, i, NULL);
    sim_disk_stall(s, i, 0);
    sim_disk_slow(s, i, NULL, 0, 0);
    sim_fail_at(s, i, 0, SIM_EIO);
    if (sim_paused(s, i))
        sim_pause(s, i, false);
}

/* ---- lasting faults ---- */

struct lasting_fault lasting_fault_begin(struct sim *s, enum lasting_kind kind, int i, int n)
{
    struct lasting_fault f = {kind, i, sim_disk_used(s, i)};

    sim_note(s, "node %d: lasting fault %d begins", i, kind);
    if (kind == LASTING_FULL && sim_below(s, 2)) /* weir has filled it, and appends leave some space */
        f.disk_limit += LOG_KEEP_FREE_BYTES;
    else if (kind == LASTING_DIRECTORY_HANG || kind == LASTING_DISK_HANG)
        sim_disk_hang(s, i, kind == LASTING_DISK_HANG ? "/" : "/data/0", kind == LASTING_DISK_HANG);
    else if (kind == LASTING_CUT)
        sim_partition_port(s, i, n, WEIR_NODE_PORT);
    lasting_fault_renew(s, &f);
    return f;
}

struct lasting_fault lasting_fault_begin_random(struct sim *s, int n)
{
    enum lasting_kind kind = (enum lasting_kind)sim_below(s, LASTING_KINDS);

    return lasting_fault_begin(s, kind, 1 + (int)sim_below(s, (uint64_t)n), n);
}

void lasting_fault_renew(struct sim *s, const struct lasting_fault *f)
{
    if (f->node && f->kind == LASTING_FULL)
        sim_disk_limit(s, f->node, f->disk_limit);
}

void lasting_fault_end(struct sim *s, struct lasting_fault *f)
{
    if (!f->node)
        return;
    sim_note(s, "node %d: its lasting fault ends", f->node);
    sim_disk_limit(s, f->node, -1);
    sim_disk_hang(s, f->node, NULL, false);
    sim_partition_port(s, f->node, 0, 0);
    f->node = 0;
}
