#include "disk_impl.h"
#include <stdlib.h>

void *disk_check_allocation(void *p)
{
    ASSERT(p);
    return p;
}

uint64_t rng_next(struct rng *c)
{
    uint64_t z = (c->state += 0x9e3779b97f4a7c15u);

    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

uint64_t rng_below(struct rng *c, uint64_t n)
{
    ASSERT(n > 0);
    return rng_next(c) % n;
}

bool rng_chance(struct rng *c, uint32_t ppm)
{
    return ppm > 0 && rng_below(c, 1000000) < ppm;
}

struct disk *disk_new(void)
{
    struct disk *d = disk_check_allocation(calloc(1, sizeof(*d)));

    d->limit = -1;
    d->root = inode_new(d, true);
    return d;
}

static void inode_free(struct disk *d, struct inode *ino)
{
    ASSERT(ino->opens == 0);
    d->used -= pages_used(&ino->live);
    while (ino->first)
        change_free(change_take(ino));
    pages_drop(&ino->live);
    pages_drop(&ino->durable);
    names_drop(&ino->live_names);
    names_drop(&ino->durable_names);
    free(ino);
}

void disk_drop(struct disk *d)
{
    for (struct inode *ino = d->inodes, *next; ino; ino = next) {
        next = ino->next;
        ino->opens = 0;
        inode_free(d, ino);
    }
    for (int i = 0; i < d->n_names; i++) {
        free(d->names[i].name);
        free(d->names[i].name2);
    }
    free(d->names);
    free(d);
}

static void mark_live(struct inode *ino)
{
    ino->seen_live = true;
    for (int i = 0; i < ino->live_names.n; i++)
        mark_live(ino->live_names.v[i].ino);
}

static void mark_reachable(struct inode *ino)
{
    if (!ino || ino->seen)
        return;
    ino->seen = true;
    for (int i = 0; i < ino->live_names.n; i++)
        mark_reachable(ino->live_names.v[i].ino);
    for (int i = 0; i < ino->durable_names.n; i++)
        mark_reachable(ino->durable_names.v[i].ino);
}

/* Frees the cached data of files that are deleted and closed, and the inodes that not even a power failure could bring back. */
void disk_collect(struct disk *d)
{
    d->garbage = 0;
    for (struct inode *ino = d->inodes; ino; ino = ino->next)
        ino->seen = ino->seen_live = false;
    mark_live(d->root);
    mark_reachable(d->root);
    for (int i = 0; i < d->n_names; i++) {
        mark_reachable(d->names[i].dir);
        mark_reachable(d->names[i].dir2);
        mark_reachable(d->names[i].ino);
    }
    for (struct inode **at = &d->inodes; *at;) {
        struct inode *ino = *at;
        if (!ino->seen_live && ino->opens == 0 && ino->live.n > 0) {
            d->used -= pages_used(&ino->live);
            pages_drop(&ino->live);
        }
        if (ino->seen || ino->opens > 0) {
            at = &ino->next;
            continue;
        }
        *at = ino->next;
        inode_free(d, ino);
    }
}

void disk_limit(struct disk *d, int64_t bytes)
{
    d->limit = bytes;
}

void disk_share(struct disk *d, int64_t size, int64_t foreign)
{
    d->size = size;
    d->foreign = foreign;
}

int64_t disk_used(struct disk *d)
{
    disk_collect(d);
    return d->limit >= 0 && d->used > d->limit ? d->limit : d->used;
}

void disk_space(struct disk *d, int64_t *bytes_free, int64_t *bytes)
{
    const int64_t used = disk_used(d) + (d->limit >= 0 ? 0 : d->foreign);

    *bytes = d->limit >= 0 ? d->limit : d->size > 0 ? d->size : INT64_C(1) << 40;
    *bytes_free = *bytes > used ? *bytes - used : 0;
}

/* A torn write: each of its sectors has the old content or the new one. */
static void tear(struct inode *ino, const struct change *c, struct rng *rng)
{
    for (size_t done = 0; done < c->len;) {
        size_t n = DISK_SECTOR - (size_t)((c->at + (int64_t)done) % DISK_SECTOR);
        if (n > c->len - done)
            n = c->len - done;
        if (rng_below(rng, 2))
            ASSERT(pages_write(&ino->durable, c->at + (int64_t)done, c->p + done, n, NULL, -1) == n);
        done += n;
    }
}

static void inode_power(struct inode *ino, struct rng *rng)
{
    uint64_t policy = rng_below(rng, 4); /* 0: all writes are lost; 1: all are kept; else: decided for each */

    while (ino->first) {
        struct change *c = change_take(ino);
        uint64_t outcome = policy < 2 ? policy : rng_below(rng, 3);
        if (outcome == 1)
            change_apply(ino, c);
        else if (outcome == 2 && c->p)
            tear(ino, c, rng);
        change_free(c);
    }
}

void disk_power(struct disk *d, struct rng *rng)
{
    uint64_t policy =
        rng_below(rng, 4); /* 0: all changes are lost; 1: all are kept; else: decided for each */

    moved_clear(d);
    for (int i = 0; i < d->n_names; i++) {
        struct name_change *nc = &d->names[i];
        bool kept = policy == 1 || (policy > 1 && rng_below(rng, 2));
        if (kept && !(nc->ino && nc->ino->moved))
            name_apply(nc);
        else if (nc->ino)
            nc->ino->moved = true; /* once a rename is lost, later renames of the same file are lost too */
        free(nc->name);
        free(nc->name2);
    }
    d->n_names = 0;
    d->used = 0;
    for (struct inode *ino = d->inodes; ino; ino = ino->next) {
        ASSERT(ino->opens == 0);
        ino->locked = ino->failed = false;
        inode_power(ino, rng);
        pages_copy(&ino->live, &ino->durable);
        names_copy(&ino->live_names, &ino->durable_names);
        d->used += pages_used(&ino->live);
    }
    disk_collect(d);
}
