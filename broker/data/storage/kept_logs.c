/* Implements kept_logs.h. A check of one log directory has three steps: survey() in the pool, then
 * choose_logs() on the loop, and then condemn_logs() in the pool. */
#include "broker/data/storage/last_space.h"
#include "broker/data/storage/store_internal.h"
#include "log/dir/kept.h"
#include "log/dir/removals.h"
#include "log/dir/reserve.h"
#include "metadata/kinds/deleted_topics.h"

enum {
    CHECK_MS = 250,      /* the free space is checked at least this often, for other programs' files */
    LIST_EVERY_MS = 2000 /* a check lists the directory only this often, unless somebody needs the list */
};

struct kept_log {
    const char *name;
    struct kept_name parsed;
    int64_t bytes;
    bool is_due;   /* this check removes the log */
    char *renamed; /* the name that a log which is due has got; NULL if it hasn't been renamed */
};

/* The kept logs of one log directory at one moment. */
struct kept_list {
    struct arena arena;
    VECTOR(struct kept_log *) logs;
    struct map by_name;
};

struct kept_dir {
    struct kept_logs *all;
    const struct locked_dir *dir;
    struct pool_queue *queue;
    _Atomic int64_t bytes;
    atomic_bool addition_posted;
    struct msg addition;
    struct timer timer;
    bool has_news; /* a log may have been added since the last listing began */
    bool is_checking;
    int64_t listed_at;
    VECTOR(struct msg *) waiting; /* calls that wait for a listing; the running check serves `n_served` */
    int n_served;
    struct kept_list *list; /* the result of the last listing */
    /* The rest belongs to the pool during a job. */
    struct pool_job job;
    bool must_list;
    bool is_short; /* the disk is short of space (rule 2) */
    struct kept_list *fresh;
    enum err err;
};

struct kept_logs {
    struct node *node;
    /* The offset of the newest image for which any loop has kept a log. An older image may not know that
     * log's topic as deleted yet. */
    _Atomic int64_t needed_offset;
    struct msg *stopped;
    int n_checking;
    int n;
    struct kept_dir v[]; /* in the order of log.dirs */
};

static void begin_check(struct timer *t);
static void survey(struct pool_job *job);
static void choose_logs(struct msg *call);
static void condemn_logs(struct pool_job *job);
static void end_check(struct msg *call);

static struct serving_loop *owner_of(const struct kept_dir *d)
{
    return d->all->node->serving->v[0];
}

static struct kept_list *list_new(struct heap *heap)
{
    struct kept_list *list = heap_alloc(heap, sizeof(*list));

    arena_init(&list->arena, heap, SIZE_MAX);
    map_init(&list->by_name, heap, 0); /* the names have random digits */
    return list;
}

static void list_drop(struct heap *heap, struct kept_list *list)
{
    map_drop(&list->by_name);
    arena_drop(&list->arena);
    heap_free(heap, list);
}

/* Returns the deleted topic to which the log belongs, or NULL if the metadata has forgotten that topic. */
static const struct image_deleted_topic *topic_of(const struct kept_dir *d, const struct kept_log *log)
{
    return image_deleted_topic_by_prefix(owner_of(d)->image, slice_of(log->parsed.topic_id, KEPT_ID_BYTES));
}

/* Returns true if the controller should long have forgotten the topic. A controller that has run Kafka or an
 * older release meanwhile may lack the topic's entry, and so never tells the brokers to forget it. */
static bool is_overdue(const struct serving_loop *owner, const struct image_deleted_topic *topic)
{
    enum { MARGIN_MS = 10 * 60 * 1000 }; /* for clocks that differ, and for a time without a controller */
    const int64_t age_ms = io_wall_ms(owner->node->io) - topic->deleted_ms;

    if (deleted_topic_successor(owner->image, topic))
        return false;
    return age_ms > MARGIN_MS && age_ms - MARGIN_MS > config_int(owner->config, C_deleted_topic_retention_ms);
}

/* ---- a check begins ---- */

/* Has a check begin in `ms` milliseconds. During a check this does nothing, because end_check() schedules the
 * next one. */
static void schedule_check(struct kept_dir *d, int64_t ms)
{
    struct loop *loop = owner_of(d)->loop;

    if (!d->all->stopped && !d->is_checking)
        timer_set(loop, &d->timer, loop_now(loop) + ms * NS_PER_MS);
}

static void on_log_added(struct msg *msg)
{
    struct kept_dir *d = container_of(msg, struct kept_dir, addition);
    const bool is_asleep = !d->has_news && d->list->logs.n == 0;

    atomic_store(&d->addition_posted, false);
    d->has_news = true;
    if (is_asleep)
        schedule_check(d, 0);
}

void kept_logs_expect(struct kept_logs *all, int64_t image_offset)
{
    int64_t needed = atomic_load(&all->needed_offset);

    while (needed < image_offset && !atomic_compare_exchange_weak(&all->needed_offset, &needed, image_offset))
        continue;
}

void kept_logs_note_added(struct kept_logs *all, int dir)
{
    struct kept_dir *d = &all->v[dir];

    if (!atomic_exchange(&d->addition_posted, true))
        loop_post(owner_of(d)->loop, &d->addition, on_log_added);
}

void kept_logs_note_growth(struct kept_logs *all, int dir)
{
    if (all->v[dir].list->logs.n > 0)
        schedule_check(&all->v[dir], 0);
}

static void begin_check(struct timer *t)
{
    struct kept_dir *d = container_of(t, struct kept_dir, timer);
    struct loop *loop = owner_of(d)->loop;

    ASSERT(!d->is_checking);
    d->is_checking = true;
    d->all->n_checking++;
    d->n_served = d->waiting.n;
    d->must_list = d->n_served > 0 || loop_now(loop) >= d->listed_at + LIST_EVERY_MS * NS_PER_MS;
    if (d->must_list) {
        d->has_news = false;
        d->listed_at = loop_now(loop);
    }
    pool_call(loop, d->queue, &d->job, survey, choose_logs);
}

/* ---- 1. in the pool: look at the disk ---- */

static void add_if_kept(void *arg, const char *name, bool is_dir)
{
    struct kept_list *list = arg;
    struct kept_name parsed;

    if (!is_dir || !kept_name_parse(name, &parsed))
        return;
    struct kept_log *log = arena_alloc(&list->arena, sizeof(*log));

    *log = (struct kept_log){.name = arena_str(&list->arena, SLICE(name)), .parsed = parsed};
    *vector_add(&list->arena, &list->logs) = log;
    map_put(&list->by_name, SLICE(log->name), log);
}

static bool is_short_of_space(struct io *io, const char *path)
{
    int64_t bytes_free, bytes;

    if (path_space(io, path, &bytes_free, &bytes))
        return false;
    return bytes_free < 2 * max(last_space_bytes(bytes), LOG_KEEP_FREE_BYTES);
}

static void survey(struct pool_job *job)
{
    struct kept_dir *d = container_of(job, struct kept_dir, job);
    struct io *io = d->all->node->io;

    d->err = E_OK;
    d->is_short = is_short_of_space(io, d->dir->path);
    if (!d->must_list && !d->is_short)
        return;
    d->fresh = list_new(d->all->node->heap);
    d->err = dir_list(io, d->dir->path, add_if_kept, d->fresh);
    each_value (log, d->fresh->logs) { /* a kept log doesn't change, so it is measured only once */
        const struct kept_log *known = map_get(&d->list->by_name, SLICE(log->name));

        if (known)
            log->bytes = known->bytes;
        else if (stray_size(io, d->dir->path, log->name, &log->bytes))
            log->bytes = 0; /* an undeletion has just taken the log back */
    }
}

/* ---- 2. on the loop: choose the logs to remove ---- */

static void choose_logs(struct msg *call)
{
    struct kept_dir *d = container_of(call, struct kept_dir, job.call);
    const struct serving_loop *owner = owner_of(d);
    const bool is_image_current = owner->image->offset >= atomic_load(&d->all->needed_offset);
    const struct kept_log *first_given_up = NULL;
    int n_given_up = 0;
    bool has_due = false;

    if (!d->fresh || d->err) {
        end_check(call);
        return;
    }
    each_value (log, d->fresh->logs) {
        const struct image_deleted_topic *topic = topic_of(d, log);
        const bool is_remembered = topic && !is_overdue(owner, topic);

        log->is_due = d->is_short || (!is_remembered && is_image_current);
        has_due |= log->is_due;
        if (log->is_due && is_remembered && n_given_up++ == 0)
            first_given_up = log;
    }
    if (first_given_up)
        TRACE(owner->node->io, kept_logs_given_up, d->dir->path, n_given_up,
              STR(topic_of(d, first_given_up)->name));
    if (has_due)
        pool_call(owner->loop, d->queue, &d->job, condemn_logs, end_check);
    else
        end_check(call);
}

/* ---- 3. in the pool: take their names away (rule 3); then the check ends on the loop ---- */

static void condemn_logs(struct pool_job *job)
{
    struct kept_dir *d = container_of(job, struct kept_dir, job);
    struct arena *a = &d->fresh->arena;
    struct io *io = d->all->node->io;

    each_value (log, d->fresh->logs) {
        if (!log->is_due)
            continue;
        char *name = log_dir_unique_name(io, arena_printf(a, "purged-%d", log->parsed.index), "-delete");

        if (!log_removals_rename_directory(io, arena_printf(a, "%s/%s", d->dir->path, log->name),
                                           arena_printf(a, "%s/%s", d->dir->path, name)))
            log->renamed = arena_str(a, SLICE(name));
        heap_free(io_heap(io), name);
    }
    /* Only a full or failing disk can't sync. The files then go all the same, and an undeletion would find
     * their log too short. */
    (void)dir_sync(io, d->dir->path);
}

/* Makes the fresh listing the current one, and has the files of the renamed logs removed. */
static void adopt_listing(struct kept_dir *d)
{
    struct store *st = owner_of(d)->store;
    int64_t bytes = 0;

    list_drop(st->heap, d->list);
    d->list = d->fresh;
    each_value (log, d->list->logs) {
        if (log->renamed && !st->stopping)
            store_delete_renamed(st, (int)(d - d->all->v), log->renamed);
        if (!log->is_due)
            bytes += log->bytes;
    }
    atomic_store(&d->bytes, bytes);
}

static void return_calls(struct kept_dir *d, int n)
{
    for (int i = 0; i < n; i++)
        loop_return(d->waiting.v[i]);
    d->waiting.n -= n;
    if (d->waiting.n > 0)
        memmove(d->waiting.v, d->waiting.v + n, (size_t)d->waiting.n * sizeof(*d->waiting.v));
}

/* Schedules the next check. A directory without kept logs waits for kept_logs_note_added(). */
static void end_check(struct msg *call)
{
    struct kept_dir *d = container_of(call, struct kept_dir, job.call);
    const bool is_offline = store_dir_is_offline(owner_of(d)->store, (int)(d - d->all->v));

    if (d->fresh && !d->err)
        adopt_listing(d);
    else if (d->fresh)
        list_drop(d->all->node->heap, d->fresh);
    d->fresh = NULL;
    d->has_news |= d->err != E_OK;
    d->is_checking = false;
    return_calls(d, d->all->stopped ? d->waiting.n : d->n_served);
    if (d->waiting.n > 0)
        schedule_check(d, 0);
    else if (!is_offline && (d->has_news || d->list->logs.n > 0))
        schedule_check(d, CHECK_MS);
    if (--d->all->n_checking == 0 && d->all->stopped)
        loop_return(d->all->stopped);
}

/* ---- what others may know ---- */

enum err usable_space(struct node *node, const char *path, int64_t *bytes_free, int64_t *bytes)
{
    const struct kept_logs *all = atomic_load(&node->kept_logs);
    const enum err err = path_space(node->io, path, bytes_free, bytes);

    if (err || !all)
        return err;
    each (d, *all)
        if (strcmp(d->dir->path, path) == 0)
            *bytes_free = min(*bytes_free + atomic_load(&d->bytes), *bytes);
    return E_OK;
}

void store_refresh_kept_logs(struct store *st, struct msg *call)
{
    struct call_group *g = call_group_new(st->heap, st->owner->loop, call);

    for (int i = 0; i < st->n_dirs && !st->kept->stopped; i++) {
        if (store_dir_is_offline(st, i))
            continue;
        *vector_add(st->heap, &st->kept->v[i].waiting) = call_group_add(g, NULL);
        schedule_check(&st->kept->v[i], 0);
    }
    call_group_close(g);
}

void store_visit_kept_logs(const struct store *st, kept_log_fn visit, void *arg)
{
    for (int i = 0; i < st->n_dirs; i++) {
        const struct kept_dir *d = &st->kept->v[i];

        each_value (log, d->list->logs) {
            const struct image_deleted_topic *topic = topic_of(d, log);

            if (topic && !log->is_due && !store_dir_is_offline(st, i))
                visit(arg, &(struct kept_summary){.id = {topic->id, log->parsed.index},
                                                  .dir_id = st->dirs[i].id,
                                                  .in_sync_end = log->parsed.in_sync_end,
                                                  .bytes = log->bytes});
        }
    }
}

/* ---- start and stop ---- */

struct kept_logs *kept_logs_new(struct node *node, const struct log_dirs *dirs, struct pool_queue *queues)
{
    struct kept_logs *all = heap_alloc(node->heap, sizeof(*all) + (size_t)dirs->n * sizeof(*all->v));

    all->node = node;
    all->n = dirs->n;
    for (int i = 0; i < all->n; i++) {
        all->v[i] = (struct kept_dir){.all = all,
                                      .dir = &dirs->dirs[i],
                                      .queue = &queues[i * DIR_WORK_KINDS + DIR_BACKGROUND],
                                      .timer.fire = begin_check,
                                      .has_news = true,
                                      .listed_at = INT64_MIN,
                                      .list = list_new(node->heap)};
        list_init(&all->v[i].timer.link);
    }
    atomic_store(&node->kept_logs, all);
    return all;
}

void kept_logs_start(struct kept_logs *all)
{
    each (d, *all)
        if (!d->dir->offline)
            schedule_check(d, 0);
}

void kept_logs_stop(struct kept_logs *all, struct msg *call)
{
    all->stopped = call;
    each (d, *all) {
        timer_stop(&d->timer);
        if (!d->is_checking)
            return_calls(d, d->waiting.n);
    }
    if (all->n_checking == 0)
        loop_return(call);
}

void kept_logs_drop(struct kept_logs *all)
{
    atomic_store(&all->node->kept_logs, NULL);
    each (d, *all) {
        list_drop(all->node->heap, d->list);
        vector_drop(all->node->heap, &d->waiting);
    }
    heap_free(all->node->heap, all);
}
