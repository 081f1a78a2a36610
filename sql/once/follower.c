/* Keeps a server's local copy of a table up to date. Once a second, the thread asks where its topic ends, and
 * checks that the topic still has the same id. When the thread has read that far, the copy is known to be as
 * new as that check. After an outage or a change of the topic, the thread connects again, as it does after a
 * restart. */
#include "sql/once/follower.h"
#include "base/check.h"
#include "sql/common/disk.h"
#include "sql/once/cache.h"

enum {
    CHECK_INTERVAL_MS = 1000,
    SAVE_INTERVAL_MS = 1000,
    /* The time limit for requests. It is short, so that an outage is known before the rows are too old for
     * queries. */
    PATIENCE_MS = 3000,
    PAUSE_MS = 30000, /* A thread that has stood still for so long connects again. */
    RETRY_MS = 200,
    WAIT_MS = 100,
};

/* The state that only the copy's thread uses. */
struct follower {
    struct once_copy *copy;
    struct once_contents *contents;
    struct arena arena;   /* lasts for one connection to the topic */
    struct arena scratch; /* lasts for one follow_step() */
    struct sql_reader *reader;
    struct sql_decoder *decoder;
    struct sql_value *row;
    struct bytes key, packed;

    /* The topic's ranges of offsets at the last check, and the time at which that check began. */
    struct once_ranges checked;
    int64_t checked_ms, checked_wall_ms;
    int n_behind; /* partitions that haven't reached the ends of `checked` */
    int64_t save_due_ms;
    struct sql_error error;
};

static int64_t now_ms(const struct follower *f)
{
    return sql_cluster_monotonic_ms(f->copy->cluster);
}

/* Releases the copy's lock after a change of the file. Returns false if the file has failed. */
static bool unlock_file(struct follower *f)
{
    const bool has_failed = f->copy->file.database.has_failed;

    pthread_mutex_unlock(&f->copy->lock);
    return !has_failed || sql_fail(&f->error, "its file has failed");
}

/* ---- comparing the copy with the topic ---- */

/* Finds the topic's current ranges. The time is taken before the request, so the ranges cover all that was
 * committed by that time. */
static bool ask_for_ends(struct follower *f, struct arena *a, struct once_ranges *out)
{
    f->checked_ms = now_ms(f);
    f->checked_wall_ms = sql_cluster_wall_ms(f->copy->cluster);
    return once_ranges_find(f->copy->cluster, a, f->copy->source->topic, out, &f->error);
}

/* Returns true if the topic can be the one that the copy has read: it has the same id, and no partition is
 * missing or has gone backwards. */
static bool is_same_topic(const struct once_contents *c, struct uuid id, const struct once_ranges *now)
{
    bool is_same = uuid_eq(id, c->topic_id) && now->n >= c->read.n;

    for (int i = 0; is_same && i < c->read.n; i++)
        is_same = now->v[i].start >= c->read.v[i].start && now->v[i].end >= c->read.v[i].end;
    return is_same;
}

/* Sets *may_be_gone if compaction may have removed a tombstone that the copy hasn't read, so that the copy
 * would keep a deleted row. Such a tombstone stays for delete.retention.ms after the copy was last complete.
 * The copy's age counts twice, which leaves half of that time for catching up. */
static bool check_tombstones(struct follower *f, bool *may_be_gone)
{
    const struct once_contents *c = f->contents;
    bool has_unread = false;

    for (int i = 0; i < c->read.n; i++)
        has_unread |= f->checked.v[i].end > c->read.v[i].end;
    *may_be_gone = false;
    return !has_unread ||
           sql_cluster_may_expire_tombstones(f->copy->cluster, &f->arena, f->copy->source->topic,
                                             2 * (f->checked_wall_ms - c->time_ms), may_be_gone, &f->error);
}

/* Removes the rows that retention has removed from the topic, and counts the partitions with unread
 * records. */
static bool adopt_ranges(struct follower *f, const struct once_ranges *now)
{
    struct once_copy *c = f->copy;

    ASSERT(now->n == f->contents->read.n && now->n == f->checked.n);
    c->active_ms = now_ms(f);
    f->n_behind = 0;
    pthread_mutex_lock(&c->lock);
    for (int i = 0; i < now->n; i++) {
        struct sql_range *read = &f->contents->read.v[i];

        if (now->v[i].start > read->start)
            once_latest_trim(&c->file.latest, &now->v[i]);
        *read = (struct sql_range){i, now->v[i].start, max(read->end, now->v[i].start)};
        f->checked.v[i] = now->v[i];
        f->n_behind += read->end < now->v[i].end;
    }
    return unlock_file(f);
}

/* Empties the copy, so that it is built again from the start of the topic with this id. */
static void begin_anew(struct follower *f, struct uuid id)
{
    struct once_copy *c = f->copy;

    pthread_mutex_lock(&c->lock);
    c->complete_ms = ONCE_NEVER;
    once_copy_file_clear(&c->file);
    f->contents->topic_id = id;
    f->contents->time_ms = f->checked_wall_ms;
    pthread_mutex_unlock(&c->lock);
}

/* Compares the copy with its topic, empties the copy if its rows can't be kept (invariants 1 and 2), and
 * opens a reader at the first unread offsets. */
static bool connect_to_topic(struct follower *f)
{
    struct once_copy *c = f->copy;
    struct once_contents *contents = f->contents;
    struct sql_topic_id id;

    if (!sql_cluster_find_topic_id(c->cluster, c->source->topic, SQL_ALL_BROKERS, &id, &f->error) ||
        !ask_for_ends(f, &f->arena, &f->checked))
        return false;
    if (uuid_is_zero(id.uuid))
        return sql_fail(&f->error, "the topic has no id");

    bool must_rebuild = !is_same_topic(contents, id.uuid, &f->checked);
    if (!must_rebuild && !check_tombstones(f, &must_rebuild))
        return false;
    if (must_rebuild)
        begin_anew(f, id.uuid);
    /* A partition that is new to the copy is read from its start. */
    for (int i = contents->read.n; i < f->checked.n; i++)
        *vector_add(c->file.heap, &contents->read) =
            (struct sql_range){i, f->checked.v[i].start, f->checked.v[i].start};
    if (!adopt_ranges(f, &f->checked))
        return false;

    struct once_ranges unread = once_ranges_copy(&f->arena, &f->checked);

    for (int i = 0; i < unread.n; i++)
        unread.v[i].start = contents->read.v[i].end;
    c->records = 0;
    c->total = once_ranges_size(&unread);
    each (range, unread) /* The ends served only to show the progress. The reader never ends. */
        range->end = SQL_NO_END;
    f->reader = sql_reader_open(c->cluster, c->source->topic, unread.v, unread.n, &f->error);
    return f->reader != NULL;
}

/* ---- following ---- */

enum step { GO_ON, CONNECT_AGAIN, FAILED };

/* Asks for the topic's new ends, which the copy must reach next. Returns CONNECT_AGAIN if the topic was
 * replaced, has more partitions, or has lost unread records. */
static enum step check_topic(struct follower *f)
{
    struct once_copy *c = f->copy;
    struct once_ranges now;
    struct sql_topic_id id;

    if (!ask_for_ends(f, &f->scratch, &now) ||
        !sql_cluster_find_topic_id(c->cluster, c->source->topic, SQL_ANY_BROKER, &id, &f->error))
        return FAILED;
    if (now.n != f->checked.n || !is_same_topic(f->contents, id.uuid, &now))
        return CONNECT_AGAIN;
    /* If retention has overtaken the reader, the reader would return deleted records, or fail. */
    for (int i = 0; i < now.n; i++)
        if (now.v[i].start > f->contents->read.v[i].end)
            return CONNECT_AGAIN;
    return adopt_ranges(f, &now) ? GO_ON : FAILED;
}

/* Stores a record's row or tombstone in the copy. A record that doesn't fit is only counted. Decoding happens
 * outside the lock, which queries wait for. */
static bool apply_record(struct follower *f, const struct sql_record *record)
{
    struct once_copy *c = f->copy;
    const enum once_decoded decoded =
        once_decode(f->decoder, c->source, record, &f->scratch, f->row, &f->error);

    if (decoded == ONCE_FAILED)
        return false;
    f->packed.len = 0;
    for (int i = 0; decoded == ONCE_ROW && i < c->source->columns.n + ONCE_COPIED_PSEUDO_COLUMNS; i++)
        sql_value_pack(&f->packed, &f->row[i]);
    c->records++;
    pthread_mutex_lock(&c->lock);
    once_count_loss(&f->contents->losses, decoded, f->decoder, record, &f->error);
    if (decoded != ONCE_MISFIT) {
        once_latest_key(&f->key, c->source, record, f->row);
        once_latest_put(&c->file.latest, bytes_slice(&f->key), record,
                        decoded == ONCE_ROW ? bytes_slice(&f->packed) : SLICE_NULL);
    }
    return unlock_file(f);
}

/* Notes that the copy has read the partition up to `offset`, and whether the partition has thereby reached
 * its checked end. */
static void advance(struct follower *f, int32_t partition, int64_t offset, int64_t time_ms)
{
    int64_t *position = &f->contents->read.v[partition].end;
    const int64_t end = f->checked.v[partition].end;

    if (offset <= *position)
        return;
    if (*position < end && offset >= end)
        f->n_behind--;
    *position = offset;
    f->copy->active_ms = time_ms;
}

/* Tells queries how new the copy is, when it has reached the checked ends. Saves the file then, and at
 * intervals. A new file isn't saved until it is whole or closed, because it is filled faster in one
 * transaction. */
static bool publish_progress(struct follower *f, int64_t time_ms)
{
    struct once_copy *c = f->copy;
    const bool is_complete = f->n_behind == 0 && c->complete_ms != f->checked_ms;

    ASSERT(f->n_behind >= 0);
    if (!is_complete && (!f->contents->is_whole || time_ms < f->save_due_ms))
        return true;
    pthread_mutex_lock(&c->lock);
    if (is_complete) {
        f->contents->is_whole = true;
        f->contents->time_ms = f->checked_wall_ms;
        c->complete_ms = f->checked_ms;
    }
    once_copy_file_save(&c->file);
    f->save_due_ms = time_ms + SAVE_INTERVAL_MS;
    return unlock_file(f);
}

/* Applies the next record, or waits briefly if there is none. Also checks the topic's ends when that is
 * due. */
static enum step follow_step(struct follower *f)
{
    struct once_copy *c = f->copy;
    struct sql_record record;
    const enum sql_read read = sql_reader_next(f->reader, &record, &f->error);
    const int64_t time_ms = now_ms(f);

    if (!sql_disk_check(&f->error))
        return FAILED;
    if (time_ms - c->active_ms >= PAUSE_MS)
        return CONNECT_AGAIN;
    if (read == SQL_READ_FAILED || (read == SQL_READ_RECORD && !apply_record(f, &record)))
        return FAILED;
    if (read == SQL_READ_RECORD || read == SQL_READ_CAUGHT_UP)
        advance(f, record.partition, record.offset + (read == SQL_READ_RECORD), time_ms);
    if (!publish_progress(f, time_ms))
        return FAILED;
    if (f->n_behind == 0 && time_ms - f->checked_ms >= CHECK_INTERVAL_MS)
        return check_topic(f);
    if (read != SQL_READ_WAIT)
        return GO_ON;
    sql_cluster_wait(c->cluster, WAIT_MS);

    if (time_ms - c->active_ms < CHECK_INTERVAL_MS || f->n_behind == 0)
        return GO_ON;

    /* The records that the copy waits for don't come. A reader reports no outage, so ask for the offsets,
     * which fails if a partition has no leader. */
    struct once_ranges unused = {0};
    return once_ranges_find(c->cluster, &f->scratch, c->source->topic, &unused, &f->error) ? GO_ON : FAILED;
}

/* Connects to the topic, and follows it until the copy ends, a call fails or the topic changes. Once an
 * outage is known, the requests for connecting may take their usual time, so that a slow cluster gets a copy
 * too. */
static enum step connect_and_follow(struct follower *f)
{
    struct once_copy *c = f->copy;
    enum step step = FAILED;

    sql_cluster_limit_waiting(c->cluster, c->is_unavailable ? 0 : PATIENCE_MS);
    if (connect_to_topic(f)) {
        c->is_unavailable = false;
        sql_cluster_limit_waiting(c->cluster, PATIENCE_MS);
        for (step = GO_ON; step == GO_ON && !c->has_ended; arena_reset(&f->scratch))
            step = follow_step(f);
    }
    sql_reader_close(f->reader);
    f->reader = NULL;
    arena_reset(&f->arena);
    return step;
}

/* Follows the topic. During an outage, tells queries the reason, and keeps trying. Any other error ends the
 * copy (invariant 3). */
static void follow_until_ended(struct follower *f)
{
    struct once_copy *c = f->copy;

    while (!c->has_ended) {
        if (connect_and_follow(f) != FAILED)
            continue;
        if (!f->error.retriable)
            return;
        pthread_mutex_lock(&c->lock);
        c->error = f->error;
        c->is_unavailable = true;
        pthread_mutex_unlock(&c->lock);
        sql_cluster_sleep_until(c->cluster, now_ms(f) + RETRY_MS);
    }
}

/* Opens the copy's file, after the table's previous copy has closed it. The wait counts as activity, so that
 * queries don't take this copy for stuck. */
static void open_file(struct follower *f)
{
    struct once_copy *c = f->copy;

    while (c->previous && !c->previous->is_closed) {
        once_nap();
        c->active_ms = now_ms(f);
    }
    once_copy_release(c->previous);
    pthread_mutex_lock(&c->lock);
    once_copy_file_open(&c->file);
    pthread_mutex_unlock(&c->lock);
}

void *once_follow_topic(void *copy)
{
    struct once_copy *c = copy;
    struct heap *heap = c->arena.heap;
    struct follower f = {.copy = c, .contents = &c->file.contents, .key.heap = heap, .packed.heap = heap};
    const size_t n_slots = (size_t)sql_source_slots(c->source);
    bool *is_used = heap_alloc(heap, n_slots);
    struct sql_disk_use disk_use;

    memset(is_used, true, (size_t)c->source->columns.n + ONCE_COPIED_PSEUDO_COLUMNS);
    f.decoder = sql_decoder_new(heap, c->cluster, c->source, is_used);
    (void)sql_decoder_watch(f.decoder, NULL);
    f.row = heap_array(heap, *f.row, n_slots);
    arena_init(&f.arena, heap, SIZE_MAX);
    arena_init(&f.scratch, heap, SIZE_MAX);
    sql_disk_begin(&disk_use, "copies of tables"); /* All callers share the copies, so they are one user. */
    open_file(&f);
    follow_until_ended(&f);
    c->has_ended = true;
    pthread_mutex_lock(&c->lock);
    once_copy_file_close(&c->file);
    pthread_mutex_unlock(&c->lock);
    sql_disk_end(&disk_use);
    sql_decoder_drop(f.decoder);
    heap_free(heap, f.row);
    heap_free(heap, is_used);
    bytes_drop(&f.key);
    bytes_drop(&f.packed);
    arena_drop(&f.scratch);
    arena_drop(&f.arena);
    c->is_closed = true;
    return NULL;
}
