#include "tests/unit/sql/memory_cluster.h"
#include "base/check.h"
#include "base/containers/map.h"
#include <stdlib.h>
#include <unistd.h>

struct memory_transaction {
    const char *transactional_id;
    bool is_committed;
    int64_t markers_ms; /* when readers learn its outcome */
};

struct sql_reader {
    struct sql_cluster *cluster;
    struct memory_topic *topic;
    VECTOR(struct cursor {
        struct sql_range range;
        int64_t caught_up_at;
        bool is_paused;
    })
    cursors;
    int current;
    bool has_caught_up;
    struct slice key, value; /* copies, so that AddressSanitizer finds a use after the next call */
};

struct sql_writer {
    struct sql_cluster *cluster;
    const char *transactional_id;
    struct memory_transaction *transaction;
    struct sql_offset last;
    bool is_fenced;
};

struct sql_cluster *memory_cluster_new(struct heap *heap, uint64_t seed)
{
    struct sql_cluster *c = heap_alloc(heap, sizeof(*c));

    *c = (struct sql_cluster){.heap = heap, .now_ms = MEMORY_START_MS, .record_bytes_max = 1 << 20};
    arena_init(&c->arena, heap, SIZE_MAX);
    c->root = c;
    c->lock = (pthread_mutex_t)PTHREAD_RECURSIVE_MUTEX_INITIALIZER_NP;
    test_random_init(&c->random, seed);
    return c;
}

void memory_cluster_drop(struct sql_cluster *c)
{
    arena_drop(&c->arena);
    heap_free(c->heap, c);
}

struct sql_cluster *memory_lock(struct sql_cluster *handle)
{
    pthread_mutex_lock(&handle->root->lock);
    return handle->root;
}

void memory_unlock(struct sql_cluster **root)
{
    pthread_mutex_unlock(&(*root)->lock);
}

struct sql_cluster *sql_cluster_fork(struct sql_cluster *c)
{
    struct sql_cluster *fork = heap_alloc(c->heap, sizeof(*fork));

    *fork = (struct sql_cluster){.heap = c->heap, .root = c->root};
    return fork;
}

void sql_cluster_close_fork(struct sql_cluster *fork)
{
    if (fork)
        heap_free(fork->heap, fork);
}

void sql_cluster_set_interrupted(struct sql_cluster *c, bool is_interrupted)
{
    c->interrupted = is_interrupted;
}

void sql_cluster_work_for(struct sql_cluster *c, struct sql_identity who)
{
    c->has_payer = who.principal != NULL;
}

int64_t sql_cluster_quota_wait_ms(struct sql_cluster *handle)
{
    MEMORY_LOCK(c, handle);

    return handle->has_payer && c->over_quota_until_ms > c->now_ms ? c->over_quota_until_ms - c->now_ms : 0;
}

/* Only sql_cluster_find_topic_id() waits. */
void sql_cluster_limit_waiting(struct sql_cluster *c, int limit_ms)
{
    c->limit_ms = limit_ms;
}

int64_t sql_cluster_wall_ms(struct sql_cluster *handle)
{
    MEMORY_LOCK(c, handle);

    return c->now_ms;
}

int64_t sql_cluster_monotonic_ms(struct sql_cluster *handle)
{
    MEMORY_LOCK(c, handle);

    return c->now_ms - MEMORY_START_MS + 1;
}

uint64_t sql_cluster_random(struct sql_cluster *handle)
{
    MEMORY_LOCK(c, handle);

    return test_random_next(&c->random);
}

bool sql_cluster_is_interrupted(struct sql_cluster *c)
{
    if (c->checks_until_interrupt > 0 && --c->checks_until_interrupt == 0)
        c->interrupted = true;
    return c->interrupted;
}

static bool fail_retriable(struct sql_error *e, const char *message)
{
    sql_fail(e, "%s", message);
    e->retriable = true;
    return false;
}

bool memory_call_succeeds(struct sql_cluster *handle, const char *function, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);
    bool fails = ++c->calls == c->failing_call || (c->on_call && !c->on_call(c, function));

    if (handle->interrupted)
        return sql_fail_interrupted(e);
    return !fails || fail_retriable(e, "the cluster is unavailable");
}

/* ---- topics ---- */

struct memory_topic *memory_find_topic(struct sql_cluster *handle, const char *name)
{
    MEMORY_LOCK(c, handle);

    for (int i = 0; i < c->topics.n; i++)
        if (!c->topics.v[i]->is_deleted && strcmp(c->topics.v[i]->name, name) == 0)
            return c->topics.v[i];
    return NULL;
}

static struct memory_topic *require_topic(struct sql_cluster *c, const char *name, struct sql_error *e)
{
    struct memory_topic *t = memory_find_topic(c, name);

    if (!t)
        sql_fail(e, "the topic %s doesn't exist", name);
    return t;
}

static bool check_right(const struct memory_topic *t, bool is_denied, struct sql_error *e)
{
    if (is_denied) {
        sql_fail(e, "no ACL lets this user do that with the topic %s", t->name);
        e->is_denied = true;
    }
    return !is_denied;
}

struct memory_topic *memory_create_topic(struct sql_cluster *handle, const char *name, int32_t partitions)
{
    MEMORY_LOCK(c, handle);
    struct memory_topic *t = memory_find_topic(c, name);

    if (!t) {
        int at = c->topics.n;

        while (at > 0 && strcmp(c->topics.v[at - 1]->name, name) > 0)
            at--;
        t = arena_alloc(&c->arena, sizeof(*t));
        *t = (struct memory_topic){.name = arena_str(&c->arena, SLICE(name)), .replicas = 1};
        *vector_insert(&c->arena, &c->topics, at) = t;
        memcpy(&t->id, &c->topics.n, sizeof(c->topics.n)); /* deleted topics stay in the list */
    }
    while (t->partitions.n < partitions)
        vector_add(&c->arena, &t->partitions);
    return t;
}

bool sql_cluster_list_topics(struct sql_cluster *handle, struct arena *a, struct sql_topics *out,
                             struct sql_error *e)
{
    MEMORY_LOCK(c, handle);

    *out = (struct sql_topics){0};
    for (int i = 0; i < c->topics.n; i++) {
        const struct memory_topic *t = c->topics.v[i];

        if (!t->is_deleted && c->now_ms >= t->listed_from_ms)
            *vector_add(a, out) = (struct sql_topic){t->name, t->partitions.n, .replicas = t->replicas};
    }
    return memory_call_succeeds(handle, __func__, e);
}

bool sql_cluster_count_partitions(struct sql_cluster *handle, const char *topic, int32_t *partitions,
                                  struct sql_error *e)
{
    MEMORY_LOCK(c, handle);
    struct memory_topic *t = memory_find_topic(c, topic);
    const bool is_hidden =
        t && t->hidden_from_count > 0 && ++t->counts >= t->hidden_from_count && c->now_ms < t->listed_from_ms;

    *partitions = t && !is_hidden ? t->partitions.n : 0;
    return memory_call_succeeds(handle, __func__, e);
}

bool sql_cluster_find_topic_id(struct sql_cluster *handle, const char *topic, enum sql_brokers asked,
                               struct sql_topic_id *id, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);
    const struct memory_topic *t = memory_find_topic(c, topic);

    if (t && asked == SQL_ALL_BROKERS && t->listed_from_ms > c->now_ms) {
        if (handle->limit_ms > 0 && t->listed_from_ms > c->now_ms + handle->limit_ms)
            return fail_retriable(e, "the brokers disagree");
        c->now_ms = t->listed_from_ms;
    }
    *id = t ? (struct sql_topic_id){t->id, t->is_restored} : (struct sql_topic_id){0};
    return memory_call_succeeds(handle, __func__, e);
}

bool sql_cluster_create_topic(struct sql_cluster *handle, const struct sql_topic *topic,
                              const struct properties *settings, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);

    if (!memory_call_succeeds(handle, __func__, e))
        return false;
    if (memory_find_topic(c, topic->name))
        return true;
    if (topic->partitions < 1 || topic->partitions > 10000)
        return sql_fail(e, "the number of partitions is invalid");

    struct memory_topic *t = memory_create_topic(c, topic->name, topic->partitions);

    t->replicas = topic->replicas < 0 ? 1 : topic->replicas;
    if (c->listing_delay_ms > 0)
        t->listed_from_ms = c->now_ms + c->listing_delay_ms;
    for (int i = 0; i < settings->n; i++)
        *vector_add(&c->arena, &t->settings) =
            (struct property){.name = arena_str(&c->arena, SLICE(settings->v[i].name)),
                              .value = arena_str(&c->arena, SLICE(settings->v[i].value))};
    return true;
}

bool sql_cluster_delete_topic(struct sql_cluster *handle, const char *topic, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);
    struct memory_topic *t = memory_find_topic(c, topic);

    if (!memory_call_succeeds(handle, __func__, e) || (t && !check_right(t, t->denies_writing, e)))
        return false;
    if (t)
        t->is_deleted = true;
    return true;
}

bool sql_cluster_topic_settings(struct sql_cluster *handle, const char *topic, struct arena *a,
                                struct properties *out, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);
    const struct memory_topic *t =
        memory_call_succeeds(handle, __func__, e) ? require_topic(c, topic, e) : NULL;

    *out = (struct properties){0};
    *vector_add(a, out) =
        (struct property){.name = "max.message.bytes", .value = arena_printf(a, "%zu", c->record_bytes_max)};
    for (int i = 0; t && i < t->settings.n; i++)
        *vector_add(a, out) = t->settings.v[i];
    return t != NULL;
}

bool memory_is_committed(const struct memory_record *r)
{
    return !r->transaction || r->transaction->is_committed;
}

static bool is_stable(const struct sql_cluster *c, const struct memory_record *r)
{
    return !r->transaction || r->transaction->markers_ms <= c->now_ms;
}

/* Returns the index of the first record at or after an offset. */
static int find_index(const struct memory_partition *p, int64_t offset)
{
    int low = 0, high = p->n;

    while (low < high) {
        int middle = (low + high) / 2;

        if (p->v[middle].record.offset < offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static int64_t find_offset(const struct sql_cluster *c, const struct memory_partition *p, int64_t time_ms)
{
    if (time_ms == SQL_LOG_START)
        return p->start;
    for (int i = find_index(p, p->start); i < p->n; i++) {
        if (!is_stable(c, &p->v[i]))
            return time_ms == SQL_LAST_STABLE ? p->v[i].record.offset : -1;
        if (time_ms != SQL_LAST_STABLE && p->v[i].record.timestamp >= time_ms)
            return p->v[i].record.offset;
    }
    return time_ms == SQL_LAST_STABLE ? p->end : -1;
}

bool sql_cluster_find_offsets(struct sql_cluster *handle, const char *topic, int32_t partitions,
                              int64_t time_ms, int64_t *offsets, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);
    const struct memory_topic *t =
        memory_call_succeeds(handle, __func__, e) ? require_topic(c, topic, e) : NULL;

    ASSERT(time_ms >= SQL_LOG_START);
    if (t && partitions > t->partitions.n)
        return sql_fail(e, "the topic %s has no partition %d", topic, partitions - 1);
    for (int i = 0; t && i < partitions; i++)
        offsets[i] = find_offset(c, &t->partitions.v[i], time_ms);
    return t != NULL;
}

void memory_compact(struct sql_cluster *handle, const char *topic, bool remove_tombstones)
{
    MEMORY_LOCK(c, handle);
    struct memory_topic *t = memory_find_topic(c, topic);

    for (struct memory_partition *p = t->partitions.v; p < t->partitions.v + t->partitions.n; p++) {
        struct map seen;

        map_init(&seen, c->heap, 0);
        for (int i = find_index(p, find_offset(c, p, SQL_LAST_STABLE)) - 1; i >= 0; i--)
            if (!memory_is_committed(&p->v[i]) || map_put(&seen, p->v[i].record.key, p) ||
                (remove_tombstones && !p->v[i].record.value.p)) {
                *vector_add(&c->arena, &p->compacted) = p->v[i].record.offset;
                vector_remove(p, i, 1);
            }
        map_drop(&seen);
    }
}

bool sql_cluster_has_all_offsets(struct sql_cluster *handle, const char *topic, struct sql_range range,
                                 bool *has_all, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);
    const struct memory_topic *t =
        memory_call_succeeds(handle, __func__, e) ? require_topic(c, topic, e) : NULL;

    if (!t)
        return false;

    const struct memory_partition *p = &t->partitions.v[range.partition];

    *has_all = range.start >= p->start;
    for (int i = 0; i < p->compacted.n; i++)
        *has_all &= p->compacted.v[i] < range.start || p->compacted.v[i] >= range.end;
    return true;
}

/* ---- reading ---- */

struct sql_reader *sql_reader_open(struct sql_cluster *handle, const char *topic,
                                   const struct sql_range *ranges, int n_ranges, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);
    struct memory_topic *t = memory_call_succeeds(handle, __func__, e) ? require_topic(c, topic, e) : NULL;

    if (!t || !check_right(t, t->denies_reading, e))
        return NULL;

    struct sql_reader *r = heap_alloc(c->heap, sizeof(*r));

    *r = (struct sql_reader){.cluster = handle, .topic = t};
    for (int i = 0; i < n_ranges; i++) {
        ASSERT(ranges[i].partition >= 0 && ranges[i].partition < t->partitions.n);
        *vector_add(c->heap, &r->cursors) = (struct cursor){.range = ranges[i], .caught_up_at = -1};
    }
    c->readers_opened++;
    return r;
}

static enum sql_read read_cursor(struct sql_reader *r, struct cursor *cursor, struct sql_record *out,
                                 struct sql_error *e)
{
    struct sql_range *range = &cursor->range;
    struct memory_partition *p = &r->topic->partitions.v[range->partition];
    int i = find_index(p, range->start);

    if (range->start >= range->end)
        return SQL_READ_END;
    if (cursor->is_paused)
        return SQL_READ_WAIT;
    if (r->topic->is_deleted || range->start < p->start || range->start > p->end) {
        sql_fail(e, "records of %s were deleted before they were read", r->topic->name);
        return SQL_READ_FAILED;
    }
    while (i < p->n && is_stable(r->cluster->root, &p->v[i]) && !memory_is_committed(&p->v[i]))
        i++;
    range->start = i < p->n ? p->v[i].record.offset : p->end;
    if (range->start >= range->end)
        return SQL_READ_END;
    if (i < p->n && is_stable(r->cluster->root, &p->v[i])) {
        *out = p->v[i].record;
        range->start++;
        return SQL_READ_RECORD;
    }
    if (i == p->n && p->repeats_last) {
        p->repeats_last = false;
        *out = p->v[i - 1].record;
        return SQL_READ_RECORD;
    }
    if (range->end != SQL_NO_END || cursor->caught_up_at == range->start)
        return SQL_READ_WAIT;
    cursor->caught_up_at = range->start;
    r->has_caught_up = true;
    *out = (struct sql_record){.partition = range->partition, .offset = range->start};
    return SQL_READ_CAUGHT_UP;
}

static void free_copies(struct sql_reader *r)
{
    heap_free(r->cluster->heap, r->key.p);
    heap_free(r->cluster->heap, r->value.p);
    r->key = r->value = SLICE_NULL;
}

enum sql_read sql_reader_next(struct sql_reader *r, struct sql_record *out, struct sql_error *e)
{
    MEMORY_LOCK(c, r->cluster);
    enum sql_read result = SQL_READ_END;

    free_copies(r);
    if (!memory_call_succeeds(r->cluster, __func__, e))
        return SQL_READ_FAILED;
    /* A query that has caught up sees the next record at once, so that a test can feed it step by step. */
    if (!r->has_caught_up && test_random_below(&c->random, 16) == 0) {
        r->cluster->reader_was_delayed = true;
        return SQL_READ_WAIT;
    }
    if (r->cursors.n > 0 && test_random_below(&c->random, 4) == 0)
        r->current = (int)test_random_below(&c->random, r->cursors.n);
    for (int i = 0; i < r->cursors.n; i++, r->current = (r->current + 1) % r->cursors.n) {
        enum sql_read read = read_cursor(r, &r->cursors.v[r->current], out, e);

        if (read == SQL_READ_RECORD) {
            out->key = r->key = heap_copy(c->heap, out->key);
            out->value = r->value = heap_copy(c->heap, out->value);
            r->topic->records_read++;
            c->now_ms += ++c->records_read % 100 == 0;
            c->idle_waits = 0;
        }
        if (read == SQL_READ_WAIT)
            result = read;
        else if (read != SQL_READ_END)
            return read;
    }
    return result;
}

void sql_reader_set_paused(struct sql_reader *r, int32_t partition, bool is_paused)
{
    for (int i = 0; i < r->cursors.n; i++)
        if (r->cursors.v[i].range.partition == partition)
            r->cursors.v[i].is_paused = is_paused;
}

void sql_reader_close(struct sql_reader *r)
{
    if (!r)
        return;
    free_copies(r);
    vector_drop(r->cluster->heap, &r->cursors);
    heap_free(r->cluster->heap, r);
}

void sql_cluster_wait(struct sql_cluster *handle, int wait_ms)
{
    if (handle != handle->root && !handle->reader_was_delayed)
        usleep(1000);

    MEMORY_LOCK(c, handle);

    if (handle->reader_was_delayed) {
        handle->reader_was_delayed = false;
        c->now_ms++;
        return;
    }
    if (handle != c) {
        c->now_ms += min(wait_ms, 10);
        return;
    }
    c->now_ms += wait_ms;
    if (c->on_idle)
        c->on_idle(c);
    else if (++c->idle_waits % 10 == 0)
        c->interrupted = true;
}

/* ---- writing ---- */

int32_t sql_partition_of_key(struct slice key, int32_t partitions)
{
    return map_hash(0, key) % partitions;
}

static struct memory_record *append(struct sql_cluster *c, struct memory_topic *t, struct sql_record r)
{
    struct sql_header *headers = arena_array(&c->arena, struct sql_header, r.n_headers);

    for (int i = 0; i < r.n_headers; i++)
        headers[i] = (struct sql_header){arena_copy(&c->arena, r.headers[i].name),
                                         arena_copy(&c->arena, r.headers[i].value)};
    r.headers = headers;
    r.key = arena_copy(&c->arena, r.key);
    r.value = arena_copy(&c->arena, r.value);
    if (r.timestamp == -1)
        r.timestamp = c->now_ms;
    if (r.partition == -1)
        r.partition = r.key.p ? sql_partition_of_key(r.key, t->partitions.n)
                              : (int32_t)(test_random_next(&c->random) % t->partitions.n);
    ASSERT(r.partition >= 0 && r.partition < t->partitions.n);

    struct memory_partition *p = &t->partitions.v[r.partition];
    struct memory_record *added = vector_add(&c->arena, p);

    r.offset = p->end++;
    added->record = r;
    return added;
}

int64_t memory_append_record(struct sql_cluster *handle, const char *topic, const struct sql_record *record)
{
    MEMORY_LOCK(c, handle);

    return append(c, memory_find_topic(c, topic), *record)->record.offset;
}

int64_t memory_append(struct sql_cluster *c, const char *topic, int32_t partition, int64_t timestamp,
                      const char *key, const char *value)
{
    struct sql_record record = {.partition = partition,
                                .timestamp = timestamp,
                                .key = key ? SLICE(key) : SLICE_NULL,
                                .value = value ? SLICE(value) : SLICE_NULL};

    return memory_append_record(c, topic, &record);
}

static bool has_records_of(const struct memory_partition *p, const struct memory_transaction *transaction)
{
    for (int i = p->n - 1; i >= 0; i--)
        if (p->v[i].transaction == transaction)
            return true;
    return false;
}

/* A marker takes an offset in each partition of the transaction. */
static void end_transaction(struct sql_writer *w, bool commit)
{
    MEMORY_LOCK(c, w->cluster);

    if (!w->transaction)
        return;
    for (int i = 0; i < c->ended.n; i++) /* a transaction can't end before the last one of its id has */
        if (strcmp(c->ended.v[i]->transactional_id, w->transactional_id) == 0) {
            c->ended.v[i]->markers_ms = 0;
            vector_remove(&c->ended, i, 1);
        }
    *vector_add(&c->arena, &c->ended) = w->transaction;
    w->transaction->transactional_id = w->transactional_id;
    w->transaction->is_committed = commit;
    w->transaction->markers_ms = c->now_ms + 10 * (int)test_random_below(&c->random, 2);
    for (int i = 0; i < c->topics.n; i++) {
        struct memory_topic *t = c->topics.v[i];

        for (int k = 0; k < t->partitions.n; k++)
            t->partitions.v[k].end += has_records_of(&t->partitions.v[k], w->transaction);
    }
    w->transaction = NULL;
}

struct sql_writer *sql_writer_open_limited(struct sql_cluster *handle, const char *transactional_id,
                                           int32_t batch_bytes, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);

    if (!memory_call_succeeds(handle, __func__, e))
        return NULL;

    struct sql_writer *w = heap_alloc(c->heap, sizeof(*w));

    w->cluster = handle;
    if (!transactional_id)
        return w;
    w->transactional_id = arena_str(&c->arena, SLICE(transactional_id));
    for (int i = 0; i < c->writers.n; i++)
        if (strcmp(c->writers.v[i]->transactional_id, transactional_id) == 0) {
            end_transaction(c->writers.v[i], false);
            c->writers.v[i]->is_fenced = true;
        }
    *vector_add(&c->arena, &c->writers) = w;
    return w;
}

static bool may_write(struct sql_writer *w, const char *function, struct sql_error *e)
{
    return memory_call_succeeds(w->cluster, function, e) &&
           (!w->is_fenced || fail_retriable(e, "the producer was fenced"));
}

bool sql_writer_send(struct sql_writer *w, const char *topic, const struct sql_record *record,
                     struct sql_error *e)
{
    MEMORY_LOCK(c, w->cluster);
    struct memory_topic *t = may_write(w, __func__, e) ? require_topic(c, topic, e) : NULL;

    if (!t || !check_right(t, t->denies_writing, e))
        return false;

    const char *own_limit = properties_get(&t->settings, "max.message.bytes");

    if (record->partition >= t->partitions.n)
        return sql_fail(e, "the topic %s has no partition %d", topic, record->partition);
    if (record->key.len + record->value.len >
        (own_limit ? strtoul(own_limit, NULL, 10) : c->record_bytes_max))
        return sql_fail(e, "a record is too large for the topic %s", topic);
    if (w->transactional_id && !w->transaction) {
        w->transaction = arena_alloc(&c->arena, sizeof(*w->transaction));
        w->transaction->markers_ms = INT64_MAX;
    }

    struct memory_record *added = append(c, t, *record);

    added->transaction = w->transaction;
    w->last = (struct sql_offset){added->record.partition, added->record.offset};
    return true;
}

bool sql_writer_commit(struct sql_writer *w, struct sql_error *e)
{
    MEMORY_LOCK(c, w->cluster);

    if (!may_write(w, __func__, e))
        return false;
    end_transaction(w, true);
    return memory_call_succeeds(w->cluster, __func__, e);
}

struct sql_offset sql_writer_last_written(const struct sql_writer *w)
{
    return w->last;
}

void sql_writer_close(struct sql_writer *w)
{
    if (!w)
        return;

    MEMORY_LOCK(c, w->cluster);

    end_transaction(w, false);
    for (int i = 0; i < c->writers.n; i++)
        if (c->writers.v[i] == w)
            vector_remove(&c->writers, i, 1);
    heap_free(c->heap, w);
}

/* ---- groups ---- */

struct sql_membership {
    struct sql_cluster *cluster;
    const char *group, *name;
};

struct sql_membership *sql_group_join(struct sql_cluster *handle, const char *group, const char *topic,
                                      const char *name, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);

    if (!memory_call_succeeds(handle, __func__, e) || !require_topic(c, topic, e))
        return NULL;

    struct sql_membership *m = arena_alloc(&c->arena, sizeof(*m));

    *m = (struct sql_membership){handle, group, name};
    *vector_add(&c->arena, &c->members) = m;
    return m;
}

bool sql_group_stay(struct sql_membership *m, struct sql_error *e)
{
    return memory_call_succeeds(m->cluster, __func__, e);
}

void sql_group_leave(struct sql_membership *m)
{
    if (!m)
        return;

    MEMORY_LOCK(c, m->cluster);

    for (int i = 0; i < c->members.n; i++)
        if (c->members.v[i] == m)
            vector_remove(&c->members, i, 1);
}

bool sql_group_list_members(struct sql_cluster *handle, const char *group, struct arena *a,
                            struct sql_members *out, struct sql_error *e)
{
    MEMORY_LOCK(c, handle);

    *out = (struct sql_members){0};
    for (int i = 0; i < c->members.n; i++)
        if (strcmp(c->members.v[i]->group, group) == 0)
            *vector_add(a, out) = arena_str(a, SLICE(c->members.v[i]->name));
    return memory_call_succeeds(handle, __func__, e);
}
