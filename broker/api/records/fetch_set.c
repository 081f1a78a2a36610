#include "broker/api/records/fetch_set.h"
#include "base/call.h"
#include "base/check.h"
#include "broker/data/replica/records.h"
#include "broker/data/replica/restoring.h"

enum {
    STEP_PARTS = 500, /* a sweep reads this many parts in one callback */
    LOADS_MAX = 64    /* partitions that the pool prepares for one shard at a time */
};

struct fetch_shard {
    struct fetch_set *set;
    struct fetch_shard *next;
    struct serving_loop *owner;
    bool has_wake; /* true while the wake is at home; only home uses this field */
    struct msg call, wake;
    /* The next fields belong to the owner during a sweep, and to home otherwise. */
    /* NULL if the owner has the wake from an earlier sweep, or the wake is on its way home. */
    struct msg *lent_wake;
    struct list unread, read; /* struct fetch_part.in_shard */
    /* Parts that the session has dropped; the owner removes their watches, and frees them. */
    struct list forgotten;
    struct fetch_found found;
    struct stopwatch stopwatch; /* a copy of the request's */
    bool is_watching;
    /* Used by the owner. */
    struct watcher watcher;
    int holds; /* one for each struct loading, and one while read_next_parts() goes on */
};

/* A part whose partition isn't ready yet. */
struct loading {
    struct msg call;
    struct fetch_part *part;
};

/* The thread pool's job that loads a part's records into the page cache. */
struct fetch_job {
    struct read_job warm;
    struct list link; /* in fetch_set.finished_jobs */
    struct fetch_set *set;
    struct fetch_part *part; /* NULL if the session has dropped the part meanwhile */
    int64_t offset;          /* the part's fetch offset when the job began */
    bool is_search;
};

void fetch_set_mark_unread(struct fetch_part *part)
{
    list_remove(&part->in_shard);
    list_add(&part->shard->unread, &part->in_shard);
}

/* ---- on a shard's owner ---- */

/* Returns true if the shard's partitions must be watched for changes. Without a session, watches serve only a
 * fetch that waits, and a fetch doesn't wait if this shard alone has min.bytes. A fetch without any records
 * may wait for the bucket, whatever its min.bytes is. */
static bool needs_watches(const struct fetch_shard *shard)
{
    const struct fetch_set *set = shard->set;
    const int64_t bytes = shard->found.bytes;

    if (set->is_session)
        return true;
    if (shard->found.is_urgent)
        return false;
    if (bytes < set->reader->min_bytes)
        return true;
    return bytes == 0 && shard->owner->node->bucket;
}

static void free_forgotten_parts(struct fetch_shard *shard)
{
    list_each_safe (it, &shard->forgotten) {
        struct fetch_part *part = container_of(it, struct fetch_part, in_shard);

        list_remove(it);
        watch_remove(&part->watch);
        heap_free(shard->set->heap, part);
    }
}

static void read_next_parts(struct msg *call);

/* Releases one of the shard's holds. After the last hold, reads the remaining parts, or returns the shard
 * home if there are none. */
static void release_sweep(struct fetch_shard *shard)
{
    if (--shard->holds > 0)
        return;
    if (!list_empty(&shard->unread)) { /* the reading has stopped at LOADS_MAX */
        shard->holds = 1;
        read_next_parts(&shard->call);
        return;
    }
    shard->is_watching = needs_watches(shard);
    if (!shard->is_watching)
        watcher_clear(&shard->watcher);
    else if (shard->lent_wake)
        watcher_wait(&shard->watcher, shard->lent_wake);
    stopwatch_enter(&shard->stopwatch, TIME_QUEUE, loop_clock(shard->owner->loop));
    loop_return(&shard->call);
}

static enum err find_partition(const struct fetch_part *part, struct partition **out)
{
    struct partitions *ps = part->shard->owner->partitions;

    if (part->shard->set->reader->may_read_followers)
        return partition_find_replica(ps, &part->id, out);
    return partition_find(ps, &part->id, out);
}

static void load_and_read(struct fetch_part *part);

/* Reads a part, and watches its partition. Both happen in one callback, so no change falls between them.
 * `err` is the result of the partition's lookup. */
static void read_and_watch(struct fetch_part *part, struct partition *p, enum err err)
{
    struct fetch_shard *shard = part->shard;
    const struct fetch_read read = {.reader = shard->set->reader,
                                    .owner = shard->owner,
                                    .partition = p,
                                    .part = part,
                                    .found = &shard->found,
                                    .is_first = shard->set->sweeps == 1};

    if (!err && read.reader->replica < 0)
        err = partition_check_open(p);
    fetch_part_read(&read, err);
    if (part->err == E_PENDING) { /* the pool rebuilds an index first */
        load_and_read(part);
        return;
    }
    if (!part->err && needs_watches(shard))
        watcher_add(&shard->watcher, &part->watch, p, read.reader->kind->watches);
    list_add(&shard->read, &part->in_shard);
}

static void on_partition_loaded(struct msg *call)
{
    struct loading *loading = container_of(call, struct loading, call);
    struct fetch_part *part = loading->part;
    struct partition *p;
    enum err err = find_partition(part, &p);

    heap_free(part->shard->set->heap, loading);
    read_and_watch(part, p, err);
    release_sweep(part->shard);
}

static void load_and_read(struct fetch_part *part)
{
    struct fetch_shard *shard = part->shard;
    struct loading *loading = heap_alloc(shard->set->heap, sizeof(*loading));

    loading->part = part;
    shard->holds++;
    partition_prepare(shard->owner->partitions, &part->id, FOR_READING,
                      call_begin(shard->owner->loop, &loading->call, on_partition_loaded));
}

/* Returns true if the pool must prepare the partition before it can be read. The first test spares most reads
 * the lookup in partition_is_ready(). */
static bool must_prepare(const struct fetch_part *part, const struct partition *p, enum err err)
{
    if (!err && records_are_ready(p, part->offset))
        return false;
    return !partition_is_ready(part->shard->owner->partitions, &part->id, FOR_READING);
}

static void read_part(struct fetch_part *part)
{
    list_remove(&part->in_shard);
    watch_remove(&part->watch); /* first, or a follower's acknowledgement would wake its own fetch */
    if (part->is_refused)
        return;
    struct partition *p;
    const enum err err = find_partition(part, &p);

    if (must_prepare(part, p, err))
        load_and_read(part);
    else
        read_and_watch(part, p, err);
}

/* Reads up to STEP_PARTS unread parts, and then lets the loop serve other clients before it goes on. */
static void read_next_parts(struct msg *call)
{
    struct fetch_shard *shard = container_of(call, struct fetch_shard, call);

    for (int i = 0; i < STEP_PARTS && shard->holds <= LOADS_MAX && !list_empty(&shard->unread); i++)
        read_part(list_first(&shard->unread, struct fetch_part, in_shard));
    if (list_empty(&shard->unread) || shard->holds > LOADS_MAX)
        release_sweep(shard);
    else
        loop_post(shard->owner->loop, call, read_next_parts);
}

/* Begins a sweep on the shard's owner. The parts whose partitions have changed are read too. */
static void on_sweep_arrived(struct msg *call)
{
    struct fetch_shard *shard = container_of(call, struct fetch_shard, call);
    struct watch *watch;

    stopwatch_enter(&shard->stopwatch, TIME_LOCAL, loop_now(shard->owner->loop));
    free_forgotten_parts(shard);
    while ((watch = watcher_take_changed(&shard->watcher))) {
        struct fetch_part *part = container_of(watch, struct fetch_part, watch);

        if (list_empty(&part->in_shard))
            list_add(&shard->unread, &part->in_shard);
    }
    shard->holds = 1;
    read_next_parts(call);
}

/* Removes the shard's watches. A wake that was posted earlier arrives at home before this call returns, and
 * none is posted later. So home may then free the shard. */
static void stop_watching(struct msg *call)
{
    watcher_clear(&container_of(call, struct fetch_shard, call)->watcher);
    loop_return(call);
}

/* ---- events at home ---- */

/* Stores the result of a finished disk read in its part, unless the reader has meanwhile asked for another
 * offset. */
static void apply_job(struct fetch_job *job)
{
    struct fetch_part *part = job->part;

    part->job = NULL;
    if (part->offset != job->offset || job->warm.err == E_CANCELED)
        return;
    if (!job->warm.err && job->is_search) {
        fetch_set_mark_unread(part);
    } else if (!job->warm.err) {
        part->warmed = (uint32_t)job->warm.range.len;
    } else if (part->records) {
        part->err = E_KAFKA_STORAGE_ERROR;
        part->shard->found.is_urgent = true;
        fetch_part_drop_records(part, job->set->heap, &part->shard->found);
    }
}

/* Applies the finished jobs, and calls on_event(), which may free the set. During a sweep the parts belong to
 * the owners, so both wait for the last shard's return. */
static void report_event(struct fetch_set *set)
{
    if (set->calls > 0)
        return;
    list_each_safe (it, &set->finished_jobs) {
        struct fetch_job *job = container_of(it, struct fetch_job, link);

        if (job->part)
            apply_job(job);
        list_remove(it);
        heap_free(set->heap, job);
        set->jobs--;
    }
    if (set->on_event)
        set->on_event(set->arg);
}

static void on_wake(struct msg *wake)
{
    struct fetch_shard *shard = container_of(wake, struct fetch_shard, wake);

    shard->has_wake = true;
    report_event(shard->set);
}

static void on_shard_returned(struct msg *call)
{
    struct fetch_shard *shard = container_of(call, struct fetch_shard, call);

    list_each_safe (it, &shard->read) {
        list_remove(it);
        fetch_set_activate(shard->set, container_of(it, struct fetch_part, in_shard));
    }
    if (shard->set->reader)
        *shard->set->reader->stopwatch = shard->stopwatch;
    shard->set->calls--;
    report_event(shard->set);
}

/* ---- parts ---- */

void fetch_set_activate(struct fetch_set *set, struct fetch_part *part)
{
    if (!list_empty(&part->active))
        return;
    list_add(&set->active, &part->active);
    set->n_active++;
}

void fetch_set_deactivate(struct fetch_set *set, struct fetch_part *part)
{
    if (!list_empty(&part->active))
        set->n_active--;
    list_remove(&part->active);
}

void fetch_set_forget(struct fetch_set *set, struct fetch_part *part)
{
    fetch_set_deactivate(set, part);
    if (part->job)
        part->job->part = NULL;
    list_remove(&part->in_shard);
    if (part->shard)
        list_add(&part->shard->forgotten, &part->in_shard);
    else
        heap_free(set->heap, part);
}

static struct fetch_shard *shard_new(struct fetch_set *set, struct serving_loop *owner)
{
    struct fetch_shard *shard = heap_alloc(set->heap, sizeof(*shard));

    shard->set = set;
    shard->owner = owner;
    shard->has_wake = true;
    list_init(&shard->unread);
    list_init(&shard->read);
    list_init(&shard->forgotten);
    watcher_init(&shard->watcher);
    shard->next = set->shards;
    set->shards = shard;
    set->shard_bytes += sizeof(*shard);
    return shard;
}

/* Returns the shard of a loop. Many fetches need only one loop, so the table `by_loop` is allocated with the
 * second shard. */
static struct fetch_shard *find_or_add_shard(struct fetch_set *set, struct serving_loop *owner)
{
    if (!set->shards)
        return shard_new(set, owner);
    if (set->shards->owner == owner)
        return set->shards;
    if (!set->by_loop) {
        size_t bytes = (size_t)owner->node->serving->n * sizeof(*set->by_loop);

        set->by_loop = heap_alloc(set->heap, bytes);
        set->by_loop[set->shards->owner->index] = set->shards;
        set->shard_bytes += bytes;
    }
    if (!set->by_loop[owner->index])
        set->by_loop[owner->index] = shard_new(set, owner);
    return set->by_loop[owner->index];
}

void fetch_set_place(struct fetch_set *set, struct fetch_part *part, struct serving_loop *owner)
{
    if (!part->shard) /* a partition's loop never changes */
        part->shard = find_or_add_shard(set, owner);
}

/* ---- a request ---- */

static bool has_work(const struct fetch_shard *shard)
{
    return !list_empty(&shard->unread) || !list_empty(&shard->forgotten);
}

void fetch_set_read(struct fetch_set *set)
{
    ASSERT(set->calls == 0);
    set->sweeps++;
    for (struct fetch_shard *shard = set->shards; shard; shard = shard->next) {
        if (!shard->has_wake && !has_work(shard))
            continue;
        shard->lent_wake = NULL;
        if (shard->has_wake)
            shard->lent_wake = call_begin(set->home, &shard->wake, on_wake);
        shard->has_wake = false;
        shard->stopwatch = *set->reader->stopwatch;
        stopwatch_enter(&shard->stopwatch, TIME_QUEUE, loop_now(set->home));
        set->calls++;
        loop_call(set->home, shard->owner->loop, &shard->call, on_sweep_arrived, on_shard_returned);
    }
}

static void begin_first_sweep(struct msg *msg)
{
    struct fetch_set *set = container_of(msg, struct fetch_set, begin);

    set->calls--;
    fetch_set_read(set);
    report_event(set);
}

/* The first sweep is posted behind the wakes that are queued already, so that it finds all records that were
 * acknowledged before the request came. */
void fetch_set_begin(struct fetch_set *set, struct loop *home, const struct fetch_reader *reader,
                     void (*on_event)(void *arg), void *arg)
{
    set->home = home;
    set->reader = reader;
    set->on_event = on_event;
    set->arg = arg;
    set->sweeps = 0;
    atomic_store(&set->is_abandoned, false);
    set->calls++;
    loop_post(home, &set->begin, begin_first_sweep);
}

void fetch_set_end(struct fetch_set *set)
{
    ASSERT(set->calls == 0);
    list_each (it, &set->active) {
        struct fetch_part *part = container_of(it, struct fetch_part, active);

        if (part->records)
            fetch_part_drop_records(part, set->heap, &part->shard->found);
    }
    for (struct fetch_shard *shard = set->shards; shard; shard = shard->next) {
        ASSERT(shard->found.ranges == 0);
        shard->found.is_urgent = shard->found.has_remote = false;
    }
    set->reader = NULL;
    set->on_event = NULL;
}

bool fetch_set_is_reading(const struct fetch_set *set)
{
    return set->calls > 0;
}

struct fetch_found fetch_set_found(const struct fetch_set *set)
{
    struct fetch_found all = {0};

    for (const struct fetch_shard *shard = set->shards; shard; shard = shard->next) {
        all.bytes += shard->found.bytes;
        all.ranges += shard->found.ranges;
        all.searches += shard->found.searches;
        all.has_remote |= shard->found.has_remote;
        all.is_urgent |= shard->found.is_urgent;
    }
    return all;
}

bool fetch_set_has_unread(const struct fetch_set *set)
{
    for (const struct fetch_shard *shard = set->shards; shard; shard = shard->next)
        if (has_work(shard))
            return true;
    return false;
}

/* ---- cold ranges ---- */

static void on_range_warmed(struct msg *call)
{
    struct fetch_job *job = container_of(call, struct fetch_job, warm.pool.call);

    list_add(&job->set->finished_jobs, &job->link);
    report_event(job->set);
}

void fetch_set_warm(struct fetch_set *set, struct fetch_part *part, size_t len)
{
    const struct fetch_records *records = part->records;
    struct log_range range = records->range;

    if (part->job)
        return;
    struct fetch_job *job = heap_alloc(set->heap, sizeof(*job));

    part->job = job;
    *job = (struct fetch_job){.set = set,
                              .part = part,
                              .offset = part->offset,
                              .warm.canceled = &set->is_abandoned,
                              .is_search = records->is_search};
    set->jobs++;
    range.len = len;
    read_job_start(&job->warm, set->home, &range, on_range_warmed);
}

void fetch_set_abandon_jobs(struct fetch_set *set)
{
    atomic_store(&set->is_abandoned, true);
}

/* ---- beginning and end ---- */

void fetch_set_init(struct fetch_set *set, struct heap *heap, bool is_session)
{
    *set = (struct fetch_set){.heap = heap, .is_session = is_session};
    list_init(&set->active);
    list_init(&set->finished_jobs);
}

/* The on_event() of a set that is closing: frees the set's memory once the pool has returned all jobs. */
static void finish_closing(void *arg)
{
    struct fetch_set *set = arg;

    if (set->jobs > 0)
        return;
    for (struct fetch_shard *shard = set->shards, *next; shard; shard = next) {
        next = shard->next;
        free_forgotten_parts(shard);
        heap_free(set->heap, shard);
    }
    heap_free(set->heap, set->by_loop);
    set->on_closed(set);
}

void fetch_set_close(struct fetch_set *set, void (*closed)(struct fetch_set *set))
{
    ASSERT(set->calls == 0);
    set->on_closed = closed;
    set->on_event = finish_closing;
    set->arg = set;
    fetch_set_abandon_jobs(set);
    for (struct fetch_shard *shard = set->shards; shard; shard = shard->next) {
        if (!shard->is_watching)
            continue;
        set->calls++;
        loop_call(set->home, shard->owner->loop, &shard->call, stop_watching, on_shard_returned);
    }
    report_event(set);
}
