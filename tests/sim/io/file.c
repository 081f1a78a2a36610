/* Implements the file calls of base/io.h on disk.c. Each call is counted, may fail on demand or at random, and takes virtual time. It
 * takes effect at the end of that time, after whatever other loops did meanwhile. */
#include "sim_impl.h"
#include <stdio.h>
#include <stdlib.h>

static const int64_t HANG_POLL_NS = 100000000;

struct file {
    struct list link;
    struct io *io;
    struct inode *ino;
    char *path; /* as it was opened */
    int refs;
    bool writable;
    bool lock;
};

static struct host *host_of(struct io *io)
{
    return &io->s->hosts[io->node];
}

static struct disk *disk_of(struct io *io)
{
    return host_of(io)->disk;
}

enum cost {
    COST_FILE,  /* the page cache serves it */
    COST_NAMES, /* a call on a directory: as quick, unless sim_disk_slow() says otherwise */
    COST_DISK,
};

/* The outcome of a file call. */
struct outcome {
    enum err err; /* the injected error, or E_OK */
    bool crash;   /* the node crashes during the call */
    bool half;    /* the call takes partial effect before the crash */
    enum sim_crash how;
};

static struct loop *disk_loop(struct io *io)
{
    struct loop *l = io->s->cur;

    ASSERT(l && l->kind != LOOP_NET && l->io == io); /* only the node's own loops may make file calls */
    return l;
}

static int64_t call_cost(struct sim *s, const struct host *h, enum cost cost)
{
    if (cost == COST_DISK && h->speed.max > 0)
        return world_draw(s, h->speed);
    return world_draw(s, cost == COST_DISK ? s->opt.disk : s->opt.file);
}

static bool is_below(const char *path, const char *below)
{
    return below && strncmp(path, below, strlen(below)) == 0;
}

/* Returns when a call on `path` that is made now can begin. */
static int64_t call_delayed_until(const struct sim *s, const struct host *h, const char *path, enum cost cost)
{
    int64_t at = s->now;

    if (cost != COST_FILE && is_below(path, h->slow.below) && at < h->slow.until_ns)
        at = min(at + h->slow.takes_ns, h->slow.until_ns);
    return max(at, h->stall_until);
}

static struct outcome call_on(struct io *io, const char *path, const char *what, enum cost cost)
{
    struct loop *l = disk_loop(io);
    struct sim *s = io->s;
    struct host *h = host_of(io);
    struct outcome outcome = {0};
    int64_t at;

    h->file_calls++;
    processor_charge(l, FILE_CALL_NS);
    world_event(s, what, io->node, l->id, h->file_calls);
    if (h->fail_at == h->file_calls) {
        outcome.crash = h->fault <= SIM_CRASH_POWER;
        outcome.how = h->fault == SIM_CRASH_POWER ? SIM_POWER : SIM_PROCESS;
        outcome.half = outcome.crash && sim_below(s, 2);
        if (!outcome.crash)
            outcome.err = h->fault == SIM_FULL ? E_FULL : E_IO;
        h->fail_at = 0;
    }
    if (sim_chance(s, s->opt.disk_error_ppm))
        outcome.err = E_IO;
    at = call_delayed_until(s, h, path, cost) + call_cost(s, h, cost);
    if (sim_chance(s, s->opt.disk_stall_ppm))
        at += world_draw(s, s->opt.stall);
    if (h->calls_until < at)
        h->calls_until = at;
    loop_wait(l, at);
    while (is_below(path, h->hang.below) && (cost != COST_FILE || h->hang.all_calls))
        loop_wait(l, s->now + HANG_POLL_NS);
    if (outcome.crash && !outcome.half)
        sim_crash(s, io->node, outcome.how);
    if (!outcome.crash && is_below(path, h->broken))
        outcome.err = E_IO;
    return outcome;
}

/* Begins a call that a serving loop must leave to the pool. */
static struct outcome blocking_call_on(struct io *io, const char *path, const char *what, enum cost cost)
{
    ASSERT(disk_loop(io)->kind == LOOP_DISK); /* a serving loop leaves this call to the pool */
    return call_on(io, path, what, cost);
}

/* Ends a file call after it has taken effect, and crashes the node if that was planned. */
static enum err call_end(struct io *io, struct outcome outcome, enum err err)
{
    if (outcome.crash)
        sim_crash(io->s, io->node, outcome.how);
    if (err)
        world_event(io->s, "failed", io->node, err, 0);
    return err;
}

/* ---- handles ---- */

static struct file *handle_new(struct io *io, const char *path, struct inode *ino, bool writable)
{
    struct file *f = heap_alloc(io->heap, sizeof(*f));

    *f = (struct file){.io = io, .ino = ino, .refs = 1, .writable = writable};
    f->path = heap_str(io->heap, SLICE(path));
    list_add(&io->files, &f->link);
    inode_open(ino);
    return f;
}

static void handle_close(struct file *f)
{
    list_remove(&f->link);
    if (f->lock)
        inode_lock(f->ino, false);
    inode_close(f->ino);
}

void files_kill(struct io *io)
{
    list_each_safe (it, &io->files)
        handle_close(container_of(it, struct file, link));
    disk_forget_lost_pages(disk_of(io));
}

struct file *file_ref(struct file *f)
{
    ASSERT(f->refs > 0);
    f->refs++;
    return f;
}

void file_unref(struct file *f)
{
    ASSERT(f->refs > 0);
    if (--f->refs > 0)
        return;
    handle_close(f);
    heap_free(f->io->heap, f->path);
    heap_free(f->io->heap, f);
}

static enum err open_ino(struct io *io, const char *path, int how, struct inode **out)
{
    if (is_below(path, host_of(io)->forbidden))
        return E_ACCESS;
    *out = disk_find(disk_of(io), path);
    if (*out && (how & FILE_NEW))
        return E_EXISTS;
    if (*out)
        return inode_is_dir(*out) ? E_ACCESS : E_OK;
    if (!(how & (FILE_CREATE | FILE_NEW)))
        return E_NOENT;
    return disk_create(disk_of(io), path, false, out);
}

enum err file_open(struct io *io, const char *path, int how, struct file **out)
{
    struct outcome outcome = call_on(io, path, "open", COST_FILE);
    struct inode *ino;
    enum err err = outcome.err;

    ASSERT((how & FILE_WRITE) || !(how & (FILE_CREATE | FILE_NEW)));
    if (err == E_OK)
        err = open_ino(io, path, how, &ino);
    err = call_end(io, outcome, err);
    if (err)
        return err;
    *out = handle_new(io, path, ino, (how & FILE_WRITE) != 0);
    return E_OK;
}

enum err path_lock(struct io *io, const char *path, struct file **out)
{
    struct outcome outcome = call_on(io, path, "lock", COST_FILE);
    struct inode *ino;
    enum err err = outcome.err;

    if (err == E_OK)
        err = open_ino(io, path, FILE_WRITE | FILE_CREATE, &ino);
    if (err == E_OK && inode_locked(ino))
        err = E_BUSY;
    err = call_end(io, outcome, err);
    if (err)
        return err;
    *out = handle_new(io, path, ino, true);
    (*out)->lock = true;
    inode_lock(ino, true);
    return E_OK;
}

enum err file_size(const struct file *f, int64_t *size)
{
    struct host *h = host_of(f->io);
    bool fails = h->sizes_until_failure > 0 && --h->sizes_until_failure == 0;

    ASSERT(f->refs > 0);
    *size = fails ? 0 : inode_size(f->ino);
    return fails ? E_IO : E_OK;
}

/* ---- bytes ---- */

static bool is_warm(const struct file *f, int64_t at, size_t len)
{
    for (int64_t i = at / DISK_PAGE * DISK_PAGE; i < at + (int64_t)len; i += DISK_PAGE)
        if (inode_page(f->ino, i) == PAGE_COLD)
            return false;
    return true;
}

/* A page that is in the page cache hides its bad sector. */
static bool meets_bad_sector(const struct file *f, int64_t at, size_t len)
{
    for (int64_t i = at / DISK_PAGE * DISK_PAGE; i < at + (int64_t)len; i += DISK_PAGE)
        if (inode_is_spoiled(f->ino, i, 1) && inode_page(f->ino, i) == PAGE_COLD)
            return true;
    return false;
}

enum err file_read(struct file *f, int64_t at, void *to, size_t len, size_t *got)
{
    ASSERT(f->refs > 0 && at >= 0);
    struct outcome outcome =
        blocking_call_on(f->io, f->path, "read", is_warm(f, at, len) ? COST_FILE : COST_DISK);

    *got = 0;
    if (meets_bad_sector(f, at, len))
        outcome.err = E_IO;
    if (outcome.err == E_OK) {
        *got = inode_read(f->ino, at, to, len);
        inode_page_set(f->ino, at, *got, PAGE_WARM);
        processor_charge(disk_loop(f->io), (int64_t)*got * BYTE_NS);
    }
    return call_end(f->io, outcome, outcome.err);
}

enum err file_inspect(struct file *f, enum inspect how, int64_t at, void *to, size_t len, size_t *got)
{
    ASSERT(f->refs > 0 && at >= 0);
    struct outcome outcome = blocking_call_on(
        f->io, f->path, "inspect", how == INSPECT_AS_READ && is_warm(f, at, len) ? COST_FILE : COST_DISK);

    if (how == INSPECT_DISK ? inode_is_spoiled(f->ino, at, len) : meets_bad_sector(f, at, len))
        outcome.err = E_IO;
    *got = outcome.err ? 0 : inode_read(f->ino, at, to, len);
    return call_end(f->io, outcome, outcome.err);
}

/* The page cache and the disk never differ here, except by writes that aren't synced yet. */
void file_drop_differing_cache(struct file *f, int64_t end)
{
    ASSERT(f->refs > 0);
}

static size_t total(const struct slice *v, int n)
{
    size_t len = 0;

    for (int i = 0; i < n; i++)
        len += v[i].len;
    return len;
}

/* Writes the first `most` bytes of v. Returns false if the disk is full. */
static bool write_some(struct file *f, int64_t at, const struct slice *v, int n, size_t most)
{
    for (int i = 0; i < n && most > 0; i++) {
        struct slice part = {.p = v[i].p, .len = v[i].len < most ? v[i].len : most};
        size_t done = inode_write(disk_of(f->io), f->ino, at, part);
        world_fold_bytes(f->io->s, part.p, done);
        if (done < part.len)
            return false;
        at += (int64_t)done;
        most -= done;
    }
    return true;
}

enum err file_write(struct file *f, int64_t at, const struct slice *v, int n)
{
    ASSERT(f->refs > 0 && f->writable && at >= 0 && n >= 0);
    struct outcome outcome = call_on(f->io, f->path, "write", COST_FILE);
    size_t len = total(v, n);

    if (outcome.crash || outcome.err) /* a failed write stores a random prefix */
        len = (size_t)sim_below(f->io->s, len + 1);
    processor_charge(disk_loop(f->io), (int64_t)len * BYTE_NS);
    world_event(f->io->s, "bytes", f->io->node, at, (int64_t)len);
    if (inode_failed(f->ino))
        return call_end(f->io, outcome, E_IO);
    TELL_WATCHERS(f->io->s, before_change, f->io->node, f->path, SIM_WRITES);
    if (!write_some(f, at, v, n, len) && !outcome.err)
        outcome.err = E_FULL;
    if (inode_is_spoiled(f->ino, at, len))
        inode_spoil(f->ino, 0, 0);
    return call_end(f->io, outcome, outcome.err);
}

enum err file_resize(struct file *f, int64_t size)
{
    ASSERT(f->refs > 0 && f->writable && size >= 0);
    struct outcome outcome = call_on(f->io, f->path, "resize", COST_FILE);

    if (inode_failed(f->ino) && !outcome.err)
        outcome.err = E_IO;
    TELL_WATCHERS(f->io->s, before_change, f->io->node, f->path, SIM_RESIZES);
    if (!outcome.err)
        inode_resize(disk_of(f->io), f->ino, size);
    return call_end(f->io, outcome, outcome.err);
}

enum err file_skip_hole(struct file *f, int64_t at, int64_t *out)
{
    *out = inode_skip_hole(f->ino, at);
    return *out < inode_size(f->ino) ? E_OK : E_EOF;
}

enum err file_warm(struct file *f, int64_t at, size_t len)
{
    ASSERT(f->refs > 0 && at >= 0);
    struct outcome outcome =
        blocking_call_on(f->io, f->path, "warm", is_warm(f, at, len) ? COST_FILE : COST_DISK);

    if (meets_bad_sector(f, at, len))
        outcome.err = E_IO;
    if (!outcome.err)
        inode_page_set(f->ino, at, len, PAGE_WARM);
    return call_end(f->io, outcome, outcome.err);
}

/* The writes to a disk with a rate queue behind each other. A file is written from its start to `end`, and each byte only once. */
static void await_transfer(const struct file *f, int64_t end)
{
    enum { WRITE_MAX = 256 << 10 };
    struct host *h = host_of(f->io);
    struct transfer *t = inode_transfer(f->ino);

    while (t->begin < end && is_below(f->path, h->rate.below) && !is_below(f->path, h->broken)) {
        const int64_t now = f->io->s->now, len = min(end - t->end, WRITE_MAX);

        if (t->done_at > now) {
            loop_wait(disk_loop(f->io), t->done_at);
        } else if (len > 0) {
            if (h->rate.busy_until < now)
                h->rate.busy_until = now;
            h->rate.busy_until += len * NS_PER_S / h->rate.bytes_per_s;
            *t = (struct transfer){t->end, t->end + len, h->rate.busy_until};
        } else {
            t->begin = t->end;
        }
    }
}

enum err file_write_back(const struct file_range *v, int n)
{
    ASSERT(n > 0);
    struct io *io = v[0].file->io;
    struct outcome outcome = blocking_call_on(io, v[0].file->path, "write back", COST_DISK);

    for (int i = 0; i < n; i++) {
        ASSERT(v[i].file->refs > 0 && v[i].at >= 0 && v[i].len > 0);
        await_transfer(v[i].file, v[i].at + v[i].len);
        if (outcome.err && (i == 0 || sim_below(io->s, 2)))
            inode_write_back_failed(v[i].file->ino, &host_of(io)->rng);
        else
            inode_write_back(v[i].file->ino, &host_of(io)->rng);
    }
    return call_end(io, outcome, outcome.err ? E_IO : E_OK);
}

enum { SYNC_MAX = 4096 };

enum err file_sync(struct file *const *v, int n)
{
    ASSERT(n > 0 && n <= SYNC_MAX);
    struct io *io = v[0]->io;
    struct rng *rng = &host_of(io)->rng;
    const struct file *slowest = v[0];
    uint64_t *marks = heap_array(io->heap, uint64_t, n);
    enum err err = E_OK;

    for (int i = 0; i < n; i++) {
        ASSERT(v[i]->refs > 0 && v[i]->io == io && v[i]->writable);
        marks[i] = inode_mark(v[i]->ino);
        if (is_below(v[i]->path, host_of(io)->slow.below) || is_below(v[i]->path, host_of(io)->hang.below))
            slowest = v[i];
    }
    struct outcome outcome = blocking_call_on(io, slowest->path, "sync", COST_DISK);
    for (int i = 0; i < n; i++)
        await_transfer(v[i], inode_size(v[i]->ino));
    for (int i = 0; i < n; i++)
        if (!outcome.crash && is_below(v[i]->path, host_of(io)->broken))
            outcome.err = E_IO;
    int some = outcome.half ? (int)sim_below(io->s, (uint64_t)n + 1) : n;
    for (int i = 0; i < some; i++) {
        if (inode_failed(v[i]->ino) || inode_has_lost_pages(v[i]->ino))
            err = E_IO;
        else if (outcome.err && (i == 0 || sim_below(io->s, 2)))
            inode_sync_failed(v[i]->ino, rng);
        else
            inode_sync(v[i]->ino, marks[i]);
    }
    heap_free(io->heap, marks);
    return call_end(io, outcome, outcome.err ? E_IO : err);
}

enum err file_peek(struct file *f, int64_t at, void *to, size_t len, size_t *got)
{
    struct sim *s = f->io->s;
    bool cold = false;

    ASSERT(f->refs > 0 && at >= 0 && s->cur && s->cur->io == f->io);
    for (int64_t i = at / DISK_PAGE * DISK_PAGE; i < at + (int64_t)len; i += DISK_PAGE) {
        enum page_state st = inode_page(f->ino, i);
        if (st == PAGE_WRITTEN)
            st = sim_chance(s, s->opt.cold_ppm) ? PAGE_EVICTED : PAGE_WARM;
        if (i < inode_size(f->ino))
            inode_page_set(f->ino, i, 1, st);
        cold = cold || st != PAGE_WARM;
    }
    *got = 0;
    if (cold)
        return E_COLD;
    *got = inode_read(f->ino, at, to, len);
    return E_OK;
}

size_t file_send(struct file *f, int64_t at, void *to, size_t len)
{
    ASSERT(f->refs > 0);
    ASSERT(is_warm(f, at,
                   len)); /* a loop with sockets never waits for a disk: file_peek() or file_warm() first */
    return inode_read(f->ino, at, to, len);
}

/* ---- directories and paths ---- */

struct name {
    char *name;
    bool is_dir;
};

enum err dir_list(struct io *io, const char *path, dir_cb visit, void *arg)
{
    struct outcome outcome = blocking_call_on(io, path, "list", COST_NAMES);
    struct inode *dir = disk_find(disk_of(io), path), *ino;
    enum err err = outcome.err;
    struct name *v;
    int n;

    if (!err && (!dir || !inode_is_dir(dir)))
        err = dir ? E_IO : E_NOENT;
    err = call_end(io, outcome, err);
    if (err)
        return err;
    n = inode_names(dir); /* take a copy, because visit() may change the directory */
    v = heap_array(io->heap, *v, n + 1);
    for (int i = 0; i < n; i++) {
        v[i].name = heap_str(io->heap, SLICE(inode_name(dir, i, &ino)));
        v[i].is_dir = inode_is_dir(ino);
    }
    for (int i = 0; i < n; i++) {
        visit(arg, v[i].name, v[i].is_dir);
        heap_free(io->heap, v[i].name);
    }
    heap_free(io->heap, v);
    return E_OK;
}

enum err dir_make(struct io *io, const char *path)
{
    struct outcome outcome = blocking_call_on(io, path, "mkdir", COST_NAMES);
    struct inode *ino;

    if (!outcome.err)
        outcome.err = disk_create(disk_of(io), path, true, &ino);
    return call_end(io, outcome, outcome.err);
}

enum err dir_sync(struct io *io, const char *path)
{
    struct outcome outcome = blocking_call_on(io, path, "dirsync", COST_DISK);
    struct inode *dir = disk_find(disk_of(io), path);

    if (!outcome.err && !dir)
        outcome.err = E_NOENT;
    if (!outcome.err)
        disk_sync_dir(disk_of(io), dir);
    return call_end(io, outcome, outcome.err);
}

/* The directories share one wait. A crash in that wait leaves a random part of them synced. */
void dirs_sync(struct io *io, const char *const *paths, int n, enum err *errs)
{
    const struct host *h = host_of(io);
    const char *slowest = paths[0];

    ASSERT(n > 0 && n <= DIRS_SYNC_MAX);
    for (int i = 0; i < n; i++)
        if (is_below(paths[i], h->slow.below) || is_below(paths[i], h->hang.below))
            slowest = paths[i];
    const struct outcome outcome = blocking_call_on(io, slowest, "dirsync", COST_DISK);

    for (int i = 0; i < n; i++) {
        struct inode *dir = disk_find(disk_of(io), paths[i]);
        const bool is_too_late = outcome.crash && n > 1 && sim_below(io->s, 2);

        errs[i] = is_below(paths[i], h->broken) ? E_IO : outcome.err;
        if (!errs[i] && !dir)
            errs[i] = E_NOENT;
        if (!errs[i] && !is_too_late)
            disk_sync_dir(disk_of(io), dir);
    }
    (void)call_end(io, outcome, errs[0]);
}

enum err path_move(struct io *io, const char *from, const char *to)
{
    struct outcome outcome = call_on(io, from, "move", COST_FILE);

    TELL_WATCHERS(io->s, before_change, io->node, from, SIM_RENAMES);
    if (!outcome.err)
        outcome.err = disk_move(disk_of(io), from, to);
    if (io->s->path_hook)
        io->s->path_hook(io->s->path_hook_arg, io->node, from);
    return call_end(io, outcome, outcome.err);
}

/* A crash or an error leaves a random part of the tree. */
enum err path_remove(struct io *io, const char *path)
{
    struct outcome outcome = blocking_call_on(io, path, "remove", COST_NAMES);
    int64_t names = disk_names(disk_of(io), path);
    enum err err;

    if (names > 0 && (outcome.err || outcome.half))
        names = (int64_t)sim_below(io->s, (uint64_t)names);
    TELL_WATCHERS(io->s, before_change, io->node, path, SIM_REMOVES);
    err = disk_remove(disk_of(io), path, names);
    if (io->s->path_hook)
        io->s->path_hook(io->s->path_hook_arg, io->node, path);
    return call_end(io, outcome, outcome.err ? outcome.err : err);
}

enum err path_space(struct io *io, const char *path, int64_t *bytes_free, int64_t *bytes)
{
    struct outcome outcome = call_on(io, path, "space", COST_FILE);

    if (!outcome.err && !disk_find(disk_of(io), path))
        outcome.err = E_NOENT;
    if (!outcome.err)
        disk_space(disk_of(io), bytes_free, bytes);
    return call_end(io, outcome, outcome.err);
}

enum err path_check_writable(struct io *io, const char *path)
{
    struct outcome outcome = blocking_call_on(io, path, "access", COST_FILE);

    if (!outcome.err && !disk_find(disk_of(io), path))
        outcome.err = E_NOENT;
    return call_end(io, outcome, outcome.err);
}

/* ---- direct access for tests ---- */

static struct disk *disk_at(struct sim *s, int node)
{
    ASSERT(node > 0 && node < SIM_NODES_MAX && s->hosts[node].disk);
    return s->hosts[node].disk;
}

enum err sim_file_read(struct sim *s, int node, const char *path, int64_t at, void *to, size_t len,
                       size_t *got)
{
    struct inode *ino = disk_find(disk_at(s, node), path);

    *got = 0;
    if (!ino || inode_is_dir(ino))
        return E_NOENT;
    *got = inode_read(ino, at, to, len);
    return E_OK;
}

int64_t sim_file_size(struct sim *s, int node, const char *path)
{
    struct inode *ino = disk_find(disk_at(s, node), path);

    return ino && !inode_is_dir(ino) ? inode_size(ino) : -1;
}

struct look {
    void (*visit)(void *arg, const char *path, bool is_dir, int64_t size);
    void *arg;
};

static void look_each(void *arg, const char *path, struct inode *ino)
{
    struct look *look = arg;

    look->visit(look->arg, path, inode_is_dir(ino), inode_size(ino));
}

void sim_files(struct sim *s, int node, const char *path,
               void (*visit)(void *arg, const char *path, bool is_dir, int64_t size), void *arg)
{
    struct look look = {.visit = visit, .arg = arg};

    disk_walk(disk_at(s, node), path, look_each, &look);
}

static void cache_drop_each(void *arg, const char *path, struct inode *ino)
{
    if (!inode_is_dir(ino))
        inode_page_set(ino, 0, (size_t)inode_size(ino), PAGE_COLD);
}

void sim_cache_drop(struct sim *s, int node, const char *below)
{
    disk_walk(disk_at(s, node), below, cache_drop_each, NULL);
}

/* Creates missing parent directories, and makes everything durable. */
enum err sim_file_put(struct sim *s, int node, const char *path, const void *p, size_t len)
{
    struct disk *d = disk_at(s, node);
    struct inode *ino = disk_find(d, "/"), *dir = ino;
    char part[1024];

    ASSERT(strlen(path) < sizeof(part));
    for (size_t i = 1; i <= strlen(path); i++) {
        if (path[i] && path[i] != '/')
            continue;
        memcpy(part, path, i);
        part[i] = 0;
        dir = ino;
        ino = disk_find(d, part);
        if (ino)
            continue;
        enum err err = disk_create(d, part, path[i] != 0, &ino);
        if (err)
            return err;
        disk_sync_dir(d, dir);
    }
    if (inode_is_dir(ino))
        return E_EXISTS;
    inode_resize(d, ino, 0);
    size_t n = inode_write(d, ino, 0, slice_of(p, len));
    inode_sync(ino, inode_mark(ino));
    return n == len ? E_OK : E_FULL;
}

enum err sim_file_flip(struct sim *s, int node, const char *path, int64_t at, uint8_t bits)
{
    struct inode *ino = disk_find(disk_at(s, node), path);

    if (!ino || inode_is_dir(ino) || at >= inode_size(ino))
        return E_NOENT;
    inode_flip(ino, at, bits);
    return E_OK;
}

enum err sim_file_spoil(struct sim *s, int node, const char *path, int64_t at, size_t len)
{
    struct inode *ino = disk_find(disk_at(s, node), path);

    if (!ino || inode_is_dir(ino) || at + (int64_t)len > inode_size(ino))
        return E_NOENT;
    inode_spoil(ino, at, len);
    return E_OK;
}

bool sim_file_is_spoiled(struct sim *s, int node, const char *path, int64_t at, size_t len)
{
    struct inode *ino = disk_find(disk_at(s, node), path);

    return ino && inode_is_spoiled(ino, at, len);
}

bool sim_file_is_synced(struct sim *s, int node, const char *path)
{
    struct inode *ino = disk_find(disk_at(s, node), path);

    return ino && inode_is_synced(ino);
}

enum err sim_file_cut(struct sim *s, int node, const char *path, int64_t size)
{
    struct inode *ino = disk_find(disk_at(s, node), path);

    if (!ino || inode_is_dir(ino) || size > inode_size(ino))
        return E_NOENT;
    inode_resize(disk_at(s, node), ino, size);
    inode_sync(ino, inode_mark(ino));
    return E_OK;
}

enum err sim_file_remove(struct sim *s, int node, const char *path)
{
    struct disk *d = disk_at(s, node);
    char parent[1024];
    enum err err = disk_remove(d, path, INT64_MAX);

    snprintf(parent, sizeof(parent), "%.*s", (int)(strrchr(path, '/') - path), path);
    if (!err)
        disk_sync_dir(d, disk_find(d, parent));
    return err;
}

int sim_files_open(const struct sim *s, int node)
{
    struct io *io = s->hosts[node].io;
    int n = 0;

    if (io)
        list_each (it, &io->files)
            n++;
    return n;
}
