#include "base/reason.h"
#include "broker/data/storage/store_internal.h"
#include "log/dir/epoch_journal.h"
#include "metadata/election/witnesses.h"
#include "net/backoff.h"

enum { RETRY_MAX_MS = 1000 };

struct epoch_writer {
    struct node *node;
    const struct log_dirs *dirs;
    struct epoch_journal *journal;
    struct serving_loop *first; /* NULL: not started */
    struct pool_queue queue;
    struct list waiting;  /* epochs_write.link */
    int64_t image_offset; /* the newest one that a write has named */
    struct timer timer;   /* begins the next job */
    int64_t maintenance_due;
    int failures;    /* in a row */
    uint64_t n_done; /* jobs that have succeeded */
    _Atomic uint64_t awaited;
    struct msg *stopped;
    /* The job. It maintains the files if it has nothing to write. */
    struct pool_job job;
    struct published *held; /* NULL: none is running */
    bool is_image_current;  /* it knows each partition that has an entry */
    struct list writing;
    enum err err;
};

/* ---- in the pool ---- */

static bool needs_entry(const struct node *node, const struct image_partition *ip)
{
    return ip && ip->n_replicas > 1 && ids_has(partition_replicas(ip), node->id);
}

static bool is_gone(const void *arg, struct uuid topic_id, int32_t index)
{
    const struct epoch_writer *w = arg;
    const struct image_topic *topic = image_topic_by_id(w->held->image, topic_id);

    return w->is_image_current && !(topic && needs_entry(w->node, image_partition(topic, index)));
}

static void write_entries(struct pool_job *job)
{
    struct epoch_writer *w = container_of(job, struct epoch_writer, job);
    struct bytes entries;

    bytes_init(&entries, w->node->heap);
    list_each (it, &w->writing) {
        const struct epochs_write *e = container_of(it, struct epochs_write, link);

        epoch_journal_encode(&entries, e->id.topic_id, e->id.index, &e->epochs);
    }
    w->err =
        epoch_journal_append(w->journal, bytes_slice(&entries), (struct epoch_journal_filter){is_gone, w});
    if (w->err == E_FULL)
        log_dirs_update_reserve(w->node, w->dirs->metadata.path);
    bytes_drop(&entries);
}

static void maintain_files(struct pool_job *job)
{
    struct epoch_writer *w = container_of(job, struct epoch_writer, job);
    struct image_topics topics = image_topics_from(w->held->image, SLICE_NULL);
    const struct image_topic *topic;
    int n_replicas = 0;

    while ((topic = image_topics_next(&topics)))
        for (int32_t i = 0; i < (int32_t)topic->partitions.count; i++)
            n_replicas += needs_entry(w->node, image_partition(topic, i));
    w->err = epoch_journal_maintain(w->journal, n_replicas);
}

/* ---- on the first serving loop ---- */

static void return_writes(struct list *writes, bool are_stored)
{
    list_each_safe (it, writes) {
        struct epochs_write *e = container_of(it, struct epochs_write, link);

        list_remove(it);
        e->is_stored = are_stored;
        loop_return(&e->call);
    }
}

static void advance(struct epoch_writer *w)
{
    atomic_store(&w->awaited, list_empty(&w->waiting) && list_empty(&w->writing) ? 0 : w->n_done + 1);
    if (w->held)
        return;
    if (w->stopped) {
        timer_stop(&w->timer);
        return_writes(&w->writing, false);
        return_writes(&w->waiting, false);
        loop_return(w->stopped);
    } else if (w->first && list_empty(&w->writing)) { /* else a retry is scheduled */
        timer_set(w->first->loop, &w->timer,
                  list_empty(&w->waiting) ? w->maintenance_due : loop_now(w->first->loop));
    }
}

static void end_job(struct msg *call)
{
    struct epoch_writer *w = container_of(call, struct epoch_writer, job.call);
    struct loop *loop = w->first->loop;

    slot_release(&w->first->net->slot, w->held);
    w->held = NULL;
    if (w->err && w->failures == 0)
        TRACE(w->node->io, epoch_journal_failed, w->dirs->metadata.path, err_text(w->err));
    if (w->err) {
        timer_set(loop, &w->timer,
                  loop_now(loop) + backoff_ms(w->failures++, BACKOFF_FIRST_MS, RETRY_MAX_MS) * NS_PER_MS);
    } else {
        w->failures = 0;
        w->n_done++;
        return_writes(&w->writing, true);
    }
    advance(w);
}

/* An image from before this process has registered may be older than the entries of the last one. */
static bool is_image_current(const struct epoch_writer *w, const struct image *image)
{
    const struct image_broker *self = image_broker(image, w->node->id);

    return self && uuid_eq(self->reg.incarnation, w->node->incarnation) && image->offset >= w->image_offset;
}

static void begin_job(struct timer *timer)
{
    struct epoch_writer *w = container_of(timer, struct epoch_writer, timer);
    const int64_t interval_ms = config_int(w->first->config, C_log_flush_offset_checkpoint_interval_ms);

    /* One job at a time keeps the entries in order. */
    ASSERT(!w->held);
    w->held = slot_hold(&w->first->net->slot);
    w->is_image_current = is_image_current(w, w->held->image);
    list_take(&w->writing, &w->waiting);
    if (list_empty(&w->writing))
        w->maintenance_due = loop_now(w->first->loop) + interval_ms * NS_PER_MS;
    pool_call(w->first->loop, &w->queue, &w->job, list_empty(&w->writing) ? maintain_files : write_entries,
              end_job);
}

static void add_write(struct msg *call)
{
    struct epochs_write *e = container_of(call, struct epochs_write, call);
    struct epoch_writer *w = e->writer;

    ASSERT(!w->stopped);
    if (e->image_offset > w->image_offset)
        w->image_offset = e->image_offset;
    list_add(&w->waiting, &e->link);
    advance(w);
}

void epoch_writer_start(struct epoch_writer *w)
{
    w->first = w->node->serving->v[0];
    w->maintenance_due = loop_now(w->first->loop);
    advance(w);
}

void epoch_writer_stop(struct epoch_writer *w, struct msg *call)
{
    w->stopped = call;
    advance(w);
}

/* ---- on any serving loop ---- */

void store_find_epochs(const struct store *st, const struct partition_id *id, struct epochs *out)
{
    epoch_journal_find(st->epoch_writer->journal, id->topic_id, id->index, out);
}

bool store_is_journal_blocked(const struct store *st)
{
    return dir_watch_is_journal_blocked(st->watch);
}

void store_write_epochs(struct store *st, struct epochs_write *write, msg_fn done)
{
    write->writer = st->epoch_writer;
    write->image_offset = st->owner->image->offset;
    loop_call(st->owner->loop, st->owner->node->serving->v[0]->loop, &write->call, add_write, done);
}

/* ---- on the control loop ---- */

uint64_t epoch_writer_awaited(const struct epoch_writer *w)
{
    return atomic_load(&w->awaited);
}

static void encode_from_kafka(struct bytes *entries, const struct image_topic *topic, int32_t index)
{
    struct epoch_row row = {image_partition(topic, index)->leader_epoch, EPOCH_START_UNKNOWN};

    epoch_journal_encode(entries, topic->id, index, &(struct epochs){.v = &row, .n = 1});
}

/* Rule 5. */
static enum err open_journal(const struct node *node, const char *dir, const struct image *image,
                             struct epoch_journal **out)
{
    const struct image_broker *last = image_broker(image, node->id);
    struct image_topics topics = image_topics_from(image, SLICE_NULL);
    const struct image_topic *topic;
    struct bytes entries;
    enum err err;

    bytes_init(&entries, node->heap);
    while (last && !broker_reports_logs(last) && (topic = image_topics_next(&topics)))
        for (int32_t i = 0; i < (int32_t)topic->partitions.count; i++)
            if (needs_entry(node, image_partition(topic, i)))
                encode_from_kafka(&entries, topic, i);
    err = epoch_journal_open(node->io, dir, bytes_slice(&entries), out);
    bytes_drop(&entries);
    return err;
}

enum err epoch_writer_new(struct node *node, struct log_dirs *dirs, const struct image *image,
                          struct epoch_writer **out)
{
    struct epoch_journal *journal;
    struct epoch_writer *w;
    enum err err = open_journal(node, dirs->metadata.path, image, &journal);

    if (err)
        return error_because(err, dirs->why, sizeof(dirs->why), "%s/" EPOCH_JOURNAL_FILE ".*: %s",
                             dirs->metadata.path, err_text(err));
    *out = w = heap_alloc(node->heap, sizeof(*w));
    *w = (struct epoch_writer){.node = node, .dirs = dirs, .journal = journal, .timer.fire = begin_job};
    pool_queue_init(&w->queue, node->pool, 1);
    list_init(&w->waiting);
    list_init(&w->writing);
    list_init(&w->timer.link);
    return E_OK;
}

void epoch_writer_drop(struct epoch_writer *w)
{
    epoch_journal_drop(w->journal);
    heap_free(w->node->heap, w);
}
