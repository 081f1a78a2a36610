/* Finds the disks behind the brokers' log directories, and accounts for their space. A broker itself chooses
 * the directory of a new replica, so the replica must fit into each one that the broker might choose. */
#include "cluster/plan/draft.h"
#include <stdlib.h>

enum { DIRS_MAX = 256 };        /* of one broker; more are ignored */
enum { NOISE_FRACTION = 1000 }; /* of a disk: two reports of it may differ by that much */
#define DISK_BYTES_MAX (INT64_MAX / 128)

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

/* Nothing names a file system. Two directories of a host are on one if they report the same, and that covers
 * the logs of both. */
static bool is_same_disk(const struct disk *x, const struct disk *y)
{
    return x->total == y->total && llabs(x->used - y->used) <= x->total / NOISE_FRACTION &&
           x->logs + y->logs <= x->used + x->used / 16;
}

static struct disk *find_earlier_disk(const struct draft *d, const struct candidate *c, int dir)
{
    for (const struct candidate *other = d->candidates; other <= c; other++) {
        if (other < c && (c->broker->host.len == 0 || !slice_eq(c->broker->host, other->broker->host)))
            continue;
        for (int i = 0; i < (other < c ? other->n_dirs : dir); i++)
            if (other->disk_of_dir[i] && is_same_disk(other->disk_of_dir[i], c->disk_of_dir[dir]))
                return other->disk_of_dir[i];
    }
    return NULL;
}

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
            disk->growth += p->v[i].seen->adding ? 0 : p->growth; /* disks_reserve() adds that */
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

/* With so many more bytes, which grow by so much in a day. */
static bool is_within(const struct disk *disk, int64_t bytes, int64_t growth, enum fill_limit limit)
{
    const int64_t used = disk->used + bytes;

    return used <= disk->total * limit / 100 &&
           (limit > FILL_TO_ALARM || used + disk->growth + growth <= disk->total * FILL_TO_ALARM / 100);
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
