/* Finds the disks behind the brokers' log directories, and accounts for their space. A broker itself chooses
 * the directory of a new replica, so the replica must fit into each one that the broker might choose. */
#include "cluster/plan/draft.h"
#include <stdlib.h>

enum { DIRS_MAX = 256 }; /* The planner ignores a broker's further log directories. */
/* Two reports of one disk are made at different moments, so they may differ by this fraction of the disk. */
enum { NOISE_FRACTION = 1000 };
#define DISK_BYTES_MAX (INT64_MAX / 128) /* so that a size times a percentage doesn't overflow */

struct disk *disk_of_replica(const struct candidate *c, const struct view_replica *r)
{
    for (int i = 0; r && i < c->n_dirs; i++)
        if (c->n_dirs == 1 || slice_eq(c->broker->dirs[i].path, r->dir))
            return c->disk_of_dir[i];
    return NULL;
}

static void add_disk_for_each_dir(struct draft *d, struct candidate *c)
{
    const struct view_broker *b = c->broker;

    c->n_dirs = min(b->n_dirs, DIRS_MAX);
    c->disk_of_dir = arena_array(d->a, struct disk *, c->n_dirs + 1);
    for (int i = 0; i < c->n_dirs; i++) {
        const struct view_dir *dir = &b->dirs[i];

        if (dir->error || dir->usable < 0 || dir->total <= 0)
            continue;
        const int64_t total = min(dir->total, DISK_BYTES_MAX);
        c->disk_of_dir[i] = arena_alloc(d->a, sizeof(struct disk));
        *c->disk_of_dir[i] =
            (struct disk){.total = total, .used = dir->usable < total ? total - dir->usable : 0};
    }
}

/* Returns true if two log directories of one host seem to be on the same file system. DescribeLogDirs names
 * no file system, so the directories count as one disk if they report the same sizes, and if the used space
 * is enough for the logs of both. */
static bool is_same_disk(const struct disk *x, const struct disk *y)
{
    return x->total == y->total && llabs(x->used - y->used) <= x->total / NOISE_FRACTION &&
           x->logs + y->logs <= x->used + x->used / 16;
}

/* Returns the disk of an earlier directory that is the same disk as that of the broker's directory `dir`, or
 * NULL. The earlier directory may belong to this broker, or to an earlier broker on the same host. */
static struct disk *find_earlier_disk(const struct draft *d, const struct candidate *c, int dir)
{
    for (const struct candidate *other = d->candidates; other <= c; other++) {
        const bool shares_host = c->broker->host.len > 0 && slice_eq(c->broker->host, other->broker->host);
        const int n_earlier_dirs = other == c ? dir : other->n_dirs;

        if (other != c && !shares_host)
            continue;
        for (int i = 0; i < n_earlier_dirs; i++)
            if (other->disk_of_dir[i] && is_same_disk(other->disk_of_dir[i], c->disk_of_dir[dir]))
                return other->disk_of_dir[i];
    }
    return NULL;
}

/* Lets the broker's directories share a struct disk with earlier directories on the same file system, and
 * lists the disks on which the broker may put a new replica. */
static void merge_disks(struct draft *d, struct candidate *c)
{
    for (int i = 0; i < c->n_dirs; i++) {
        if (!c->disk_of_dir[i])
            continue;
        struct disk *same = find_earlier_disk(d, c, i);
        if (same) {
            same->logs += c->disk_of_dir[i]->logs;
            same->growth += c->disk_of_dir[i]->growth;
            c->disk_of_dir[i] = same;
        }
        if (!c->broker->dirs[i].cordoned)
            *vector_add(d->a, &c->open_disks) = c->disk_of_dir[i];
    }
}

/* Accounts for the bytes that a running reassignment has yet to add to its new disks, and to free on its old
 * disks. */
static void count_move_in_progress(struct draft *d, const struct planned *p)
{
    for (const struct view_replica *r = p->seen->v; r < p->seen->v + p->seen->n; r++) {
        struct candidate *c = draft_candidate(d, r->broker);
        struct disk *disk = disk_of_replica(c, r);

        if (r->adding)
            (void)disks_reserve(c, p, p->size - draft_limit_size(d, r->size), FILL_ON_REQUEST);
        if (r->removing && disk)
            disk->outgoing += draft_limit_size(d, r->size);
    }
}

void disks_find(struct draft *d)
{
    for (int i = 0; i < d->n_candidates; i++)
        add_disk_for_each_dir(d, &d->candidates[i]);
    for (const struct planned *p = d->parts; p < d->parts + d->n_parts; p++)
        for (int i = 0; i < p->n; i++) {
            struct disk *disk = disk_of_replica(p->v[i].on, p->v[i].seen);

            if (!disk)
                continue;
            disk->logs += draft_limit_size(d, p->v[i].seen->size);
            if (!p->v[i].seen->adding) /* disks_reserve() adds the growth of a replica that is being copied */
                disk->growth += p->growth;
        }
    for (int i = 0; i < d->n_candidates; i++)
        merge_disks(d, &d->candidates[i]);
    for (int i = 0; i < d->n_parts; i++)
        if (d->parts[i].is_moving)
            count_move_in_progress(d, &d->parts[i]);
}

static bool is_writable(const struct candidate *c)
{
    return c->broker->full_dirs.n == 0 && c->broker->hanging_dirs.n == 0;
}

/* Returns true if the disk stays within `limit` with `bytes` more, which grow by `growth` in a day. */
static bool is_within(const struct disk *disk, int64_t bytes, int64_t growth, enum fill_limit limit)
{
    const int64_t used = disk->used + bytes;
    const bool may_raise_alarm = limit > FILL_TO_ALARM;

    if (used > disk->total * limit / 100)
        return false;
    return may_raise_alarm || used + disk->growth + growth <= disk->total * FILL_TO_ALARM / 100;
}

bool disks_have_room(const struct candidate *c, const struct planned *p, enum fill_limit limit)
{
    each_value (open_disk, c->open_disks)
        if (!is_within(open_disk, open_disk->incoming + p->size, p->growth, limit))
            return false;
    return is_writable(c);
}

bool disks_fit_in_place(const struct candidate *c, const struct disk *source, int64_t bytes)
{
    each_value (open_disk, c->open_disks)
        if (open_disk != source)
            return false;
    return source && is_writable(c) && source->incoming + bytes <= (source->total - source->used) / 2;
}

static double fullness_with(const struct disk *disk, int64_t more)
{
    return (double)(disk->used + more) / (double)disk->total;
}

bool disks_stay_below(const struct candidate *c, const struct disk *source, const struct planned *p)
{
    if (!source || !disks_have_room(c, p, FILL_TO_ALARM))
        return false;
    const double limit = fullness_with(source, source->total / NOISE_FRACTION - source->outgoing);
    each_value (open_disk, c->open_disks)
        if (fullness_with(open_disk, open_disk->incoming + p->size) > limit)
            return false;
    return true;
}

bool disks_reserve(struct candidate *c, const struct planned *p, int64_t bytes, enum fill_limit limit)
{
    bool surely_fits = true;

    c->incoming += bytes;
    each_value (disk, c->open_disks) {
        surely_fits &= is_within(disk, c->incoming, p->growth, limit);
        disk->incoming += bytes / c->open_disks.n;
        disk->growth += p->growth / c->open_disks.n;
    }
    return surely_fits;
}
