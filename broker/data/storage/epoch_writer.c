#include "base/reason.h"
#include "broker/data/storage/store_internal.h"
#include "log/dir/epoch_journal.h"
#include "metadata/election/witnesses.h"
#include "metadata/kinds/partition_sets.h"
#include "net/backoff.h"

enum { RETRY_MAX_MS = 1000 }; /* the longest back-off after a failed job */

struct epoch_writer {
    struct node *node;
    const struct log_dirs *dirs;
    struct epoch_journal *journal;
    struct serving_loop *first; /* the first serving loop; NULL before epoch_writer_start() */
    struct pool_queue queue;
    struct list waiting;  /* the writes for the next job (epochs_write.link) */
    int64_t image_offset; /* the offset of the newest image that a loop had when it asked for a write */
    struct timer timer;   /* begins the next job */
    int64_t maintenance_due;
    int failures;             /* how many jobs in a row have failed */
    uint64_t n_done;          /* how many jobs have succeeded */
    _Atomic uint64_t awaited; /* see epoch_writer_awaited() */
    struct msg *stopped;
    /* The one job that runs at a time. A job that has nothing to write maintains the files. */
    struct pool_job job;
    struct published *held; /* the image that the job uses; NULL if no job is running */
    bool is_image_current;  /* that image knows each partition that has an entry in the journal */
    struct list writing;    /* the job's writes; they stay here until a job has succeeded */
    enum err err;
};

static void add_write(struct msg *call);
static void advance(struct epoch_writer *w);
static void write_entries(struct pool_job *job);
static void maintain_files(struct pool_job *job);
static void end_job(struct msg *call);

/* Returns true if the journal must have an entry for the partition, which may be NULL: this node has a
 * replica of it, and other nodes do too. */
static bool needs_entry(const struct node *node, const struct image_partition *ip)
{
    return ip && ip->n_replicas > 1 && ids_has(partition_replicas(ip), node->id);
}

/* ---- a write, on any serving loop ---- */

void store_write_epochs(struct store *st, struct epochs_write *write, msg_fn done)
{
    write->writer = st->epoch_writer;
    write->image_offset = st->owner->image->offset;
    loop_call(st->owner->loop, st->owner->node->serving->v[0]->loop, &write->call, add_write, done);
}

/* ---- then on the first serving loop ---- */

static void add_write(struct msg *call)
{
    struct epochs_write *e = container_of(call, struct epochs_write, call);
    struct epoch_writer *w = e->writer;

    ASSERT(!w->stopped);
    w->image_offset = max(w->image_offset, e->image_offset);
    list_add(&w->waiting, &e->link);
    advance(w);
}

static void return_writes(struct list *writes, bool are_stored)
{
    list_each_safe (it, writes) {
        struct epochs_write *e = container_of(it, struct epochs_write, link);

        list_remove(it);
        e->is_stored = are_stored;
        loop_return(&e->call);
    }
}

/* Sets the timer for the next job, or completes a stop. Call it after each change of the writer's state. */
static void advance(struct epoch_writer *w)
{
    const bool has_writes = !list_empty(&w->waiting) || !list_empty(&w->writing);

    atomic_store(&w->awaited, has_writes ? w->n_done + 1 : 0);
    if (w->held) /* end_job() calls again */
        return;
    if (w->stopped) {
        timer_stop(&w->timer);
        return_writes(&w->writing, false);
        return_writes(&w->waiting, false);
        loop_return(w->stopped);
        return;
    }
    const bool is_retry_scheduled = !list_empty(&w->writing);

    if (!w->first || is_retry_scheduled)
        return;
    timer_set(w->first->loop, &w->timer, has_writes ? loop_now(w->first->loop) : w->maintenance_due);
}

/* Returns true if the image knows each partition that has an entry in the journal. An image from before this
 * process has registered may be older than the entries of the previous process. And another loop may have
 * asked for a write with a newer image. */
static bool is_image_current(const struct epoch_writer *w, const struct image *image)
{
    const struct image_broker *self = image_broker(image, w->node->id);

    return self && uuid_eq(self->reg.incarnation, w->node->incarnation) && image->offset >= w->image_offset;
}

/* Hands all waiting writes to the pool, together with those of a failed job. */
static void begin_job(struct timer *timer)
{
    struct epoch_writer *w = container_of(timer, struct epoch_writer, timer);
    const int64_t interval_ms = config_int(w->first->config, C_log_flush_offset_checkpoint_interval_ms);

    /* One job at a time keeps the entries in order. */
    ASSERT(!w->held);
    w->held = slot_hold(&w->first->net->slot);
    w->is_image_current = is_image_current(w, w->held->image);
    list_take(&w->writing, &w->waiting);
    if (list_empty(&w->writing)) {
        w->maintenance_due = loop_now(w->first->loop) + interval_ms * NS_PER_MS;
        pool_call(w->first->loop, &w->queue, &w->job, maintain_files, end_job);
    } else {
        pool_call(w->first->loop, &w->queue, &w->job, write_entries, end_job);
    }
}

/* ---- then in the pool ---- */

/* Returns true if the journal may drop the partition's entry, because this node no longer needs it. Nothing
 * is dropped on the word of an outdated image. */
static bool is_gone(const void *arg, struct uuid topic_id, int32_t index)
{
    const struct epoch_writer *w = arg;
    const struct image_topic *topic = image_topic_by_id(w->held->image, topic_id);
    const bool is_needed = topic && needs_entry(w->node, image_partition(topic, index));

    return w->is_image_current && !is_needed;
}

/* Appends the entries of all writes of this job to the journal, with one sync. Runs in the pool. */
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
    if (w->err == E_FULL) /* releases the reserve, for the next attempt */
        log_dirs_update_reserve(w->node, w->dirs->metadata.path);
    bytes_drop(&entries);
}

/* Checks the journal's files, and makes them large enough for all of this node's replicas (rule 4). Runs in
 * the pool. */
static void maintain_files(struct pool_job *job)
{
    struct epoch_writer *w = container_of(job, struct epoch_writer, job);
    struct set_partitions own = set_partitions_all(w->held->image, w->node->id);
    int n_replicas = 0;

    for (const struct image_partition *ip; (ip = set_partitions_next(&own));)
        n_replicas += needs_entry(w->node, ip);
    w->err = epoch_journal_maintain(w->journal, n_replicas);
}

/* ---- then on the first serving loop again ---- */

/* Completes the job's writes. After a failure they wait for the next attempt instead (rule 3), and only the
 * first failure in a row is logged. */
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

/* ---- questions, on any loop ---- */

void store_find_epochs(const struct store *st, const struct partition_id *id, struct epochs *out)
{
    epoch_journal_find(st->epoch_writer->journal, id->topic_id, id->index, out);
}

bool store_is_journal_blocked(const struct store *st)
{
    return dir_watch_is_journal_blocked(st->watch);
}

uint64_t epoch_writer_awaited(const struct epoch_writer *w)
{
    return atomic_load(&w->awaited);
}

/* ---- start and stop ---- */

/* Encodes an entry for each of this node's replicas, which says that Kafka has run up to the partition's
 * current leader epoch (rule 5). */
static void encode_from_kafka(const struct node *node, const struct image *image, struct bytes *entries)
{
    struct image_topics topics = image_topics_from(image, SLICE_NULL);
    const struct image_topic *topic;

    while ((topic = image_topics_next(&topics)))
        for (int32_t i = 0; i < (int32_t)topic->partitions.count; i++) {
            const struct image_partition *ip = image_partition(topic, i);

            if (!needs_entry(node, ip))
                continue;
            struct epoch_row row = {ip->leader_epoch, EPOCH_START_UNKNOWN};

            epoch_journal_encode(entries, topic->id, i, &(struct epochs){.v = &row, .n = 1});
        }
}

/* Opens the journal. If this broker last registered as a Kafka broker, the journal gets the entries of rule
 * 5. */
static enum err open_journal(const struct node *node, const char *dir, const struct image *image,
                             struct epoch_journal **out)
{
    const struct image_broker *registered = image_broker(image, node->id);
    const bool was_kafka = registered && !broker_reports_logs(registered);
    struct bytes entries;

    bytes_init(&entries, node->heap);
    if (was_kafka)
        encode_from_kafka(node, image, &entries);
    const enum err err = epoch_journal_open(node->io, dir, bytes_slice(&entries), out);

    bytes_drop(&entries);
    return err;
}

enum err epoch_writer_new(struct node *node, struct log_dirs *dirs, const struct image *image,
                          struct epoch_writer **out)
{
    struct epoch_journal *journal;
    enum err err = open_journal(node, dirs->metadata.path, image, &journal);

    if (err)
        return error_because(err, dirs->why, sizeof(dirs->why), "%s/" EPOCH_JOURNAL_FILE ".*: %s",
                             dirs->metadata.path, err_text(err));
    struct epoch_writer *w = heap_alloc(node->heap, sizeof(*w));

    *out = w;
    *w = (struct epoch_writer){.node = node, .dirs = dirs, .journal = journal, .timer.fire = begin_job};
    pool_queue_init(&w->queue, node->pool, 1);
    list_init(&w->waiting);
    list_init(&w->writing);
    list_init(&w->timer.link);
    return E_OK;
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

void epoch_writer_drop(struct epoch_writer *w)
{
    epoch_journal_drop(w->journal);
    heap_free(w->node->heap, w);
}
