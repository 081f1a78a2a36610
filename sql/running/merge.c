/* Each input has one reader, whose records wait in a queue for each partition. Only the first record of a
 * queue is decoded, to learn its time. */
#include "sql/running/merge.h"
#include "base/check.h"
#include "base/compression/codec.h"

/* The limits for all queues of one input, and for one queue. Pausing a partition discards what was fetched
 * ahead, so a queue should hold a producer's largest batch. */
enum { INPUT_BYTES = 64 << 20, QUEUE_BYTES = 2 << 20 };

struct queued {
    struct queued *next;
    size_t size;
    struct sql_record record;
    struct sql_header headers[]; /* and then all bytes */
};

struct partition {
    struct input *input;
    int32_t number;
    struct sql_position position;
    int64_t fetched; /* all records before this offset have been queued */
    int64_t end;     /* the last stable offset, as last looked up */
    int64_t goal;    /* what `end` was at the input's goal_ms */
    bool is_awaited; /* The queue is empty, but there are unread records before `end`. */
    bool is_paused;
    struct queued *first, *last;
    size_t bytes;

    /* These fields are about `first`. */
    struct arena arena;
    struct sql_value *row;
    struct sql_merged merged;
    int64_t time_ms;
};

struct input {
    int index;
    const struct sql_source *source;
    struct sql_decoder *decoder;
    struct sql_reader *reader;
    int n_read; /* the partitions that the reader has */
    VECTOR(struct partition *) partitions;
    int n_awaited;
    /* All records that were committed before `complete_ms` have been returned. The same holds for `goal_ms`
     * as soon as all partitions have reached their goals. */
    int64_t complete_ms, goal_ms;
};

/* A partition that has records in its queue is `returned`, `undecoded`, or in `ready`. */
struct sql_merge {
    struct heap *heap;
    struct sql_cluster *cluster;
    struct arena arena, scratch;
    struct input *inputs;
    int n_inputs;
    struct partition *returned, *undecoded;
    VECTOR(struct partition *) ready; /* the earliest is last */
    bool has_returned;                /* A record was returned since the last SQL_READ_CAUGHT_UP. */
};

uint64_t sql_record_hash(const struct sql_record *record)
{
    return (xxh3_64(record->key) * 31 + xxh3_64(record->value)) * 31 + (uint64_t)record->timestamp;
}

/* ---- queues ---- */

/* Works out again whether the merge waits for the partition, and whether the partition is paused. Must follow
 * each change of the partition's queue or offsets. */
static void update_partition(struct partition *p)
{
    struct input *in = p->input;
    const size_t share = INPUT_BYTES / in->partitions.n;
    const size_t limit = min(share, QUEUE_BYTES);
    const bool is_awaited = !p->first && p->fetched < p->end;

    in->n_awaited += is_awaited - p->is_awaited;
    p->is_awaited = is_awaited;
    if (!p->first)
        p->position.next_offset = p->fetched;

    /* A paused partition resumes only at half the limit, so that it doesn't switch with each record. A single
     * record, however large, causes no pause. */
    const bool must_resume = p->is_paused && p->bytes <= limit / 2;
    const bool must_pause = !p->is_paused && p->bytes > limit && p->first != p->last;
    if (must_resume || must_pause) {
        p->is_paused = !p->is_paused;
        sql_reader_set_paused(in->reader, p->number, p->is_paused);
    }
}

/* Copies the bytes to *at, moves *at behind them, and returns the copy. A null slice stays null. */
static struct slice place_bytes(uint8_t **at, struct slice bytes)
{
    *at += bytes.len;
    return bytes.p ? slice_of(memcpy(*at - bytes.len, bytes.p, bytes.len), bytes.len) : SLICE_NULL;
}

/* Appends a copy of the record to the partition's queue, in a single allocation. */
static void enqueue(struct sql_merge *m, struct partition *p, const struct sql_record *r)
{
    size_t size = sizeof(struct queued) + r->key.len + r->value.len;

    for (int i = 0; i < r->n_headers; i++)
        size += sizeof(r->headers[i]) + r->headers[i].name.len + r->headers[i].value.len;

    struct queued *q = heap_resize(m->heap, NULL, size);
    uint8_t *at = (uint8_t *)(q->headers + r->n_headers);

    *q = (struct queued){.size = size, .record = *r};
    q->record.key = place_bytes(&at, r->key);
    q->record.value = place_bytes(&at, r->value);
    q->record.headers = q->headers;
    for (int i = 0; i < r->n_headers; i++) {
        q->headers[i].name = place_bytes(&at, r->headers[i].name);
        q->headers[i].value = place_bytes(&at, r->headers[i].value);
    }
    if (p->first)
        p->last->next = q;
    else
        p->first = q;
    p->last = q;
    p->bytes += size;
}

static void dequeue(struct sql_merge *m, struct partition *p)
{
    struct queued *q = p->first;

    p->first = q->next;
    p->bytes -= q->size;
    heap_free(m->heap, q);
}

/* ---- partitions and their ends ---- */

static void add_partition(struct sql_merge *m, struct input *in, struct sql_position position)
{
    struct partition *p = arena_alloc(&m->arena, sizeof(*p));

    *p = (struct partition){
        .input = in, .number = in->partitions.n, .position = position, .fetched = position.next_offset};
    p->row = arena_array(&m->arena, *p->row, sql_source_slots(in->source));
    p->merged =
        (struct sql_merged){.arrival = {.input = in->index, .row = p->row}, .topic = in->source->topic};
    arena_init(&p->arena, m->heap, SIZE_MAX);
    *vector_add(&m->arena, &in->partitions) = p;
}

/* Opens a new reader for all known partitions of the input, at the first offsets that aren't queued. The old
 * reader stays if that fails. */
static bool replace_reader(struct sql_merge *m, struct input *in, struct sql_error *e)
{
    struct sql_range *ranges = arena_array(&m->scratch, struct sql_range, in->partitions.n);

    for (int i = 0; i < in->partitions.n; i++)
        ranges[i] = (struct sql_range){i, in->partitions.v[i]->fetched, SQL_NO_END};

    struct sql_reader *reader = sql_reader_open(m->cluster, in->source->topic, ranges, in->partitions.n, e);

    if (!reader)
        return false;
    sql_reader_close(in->reader);
    in->reader = reader;
    in->n_read = in->partitions.n;
    each_value (partition, in->partitions)
        partition->is_paused = false;
    return true;
}

/* Adds the topic's new partitions to the input, and makes sure that the reader has them all. Too few
 * partitions are no error, because this broker's metadata may be behind; if a partition is really gone, the
 * reader notices that. */
static bool find_partitions(struct sql_merge *m, struct input *in, struct sql_error *e)
{
    const char *topic = in->source->topic;
    int32_t partitions;

    if (!sql_cluster_count_partitions(m->cluster, topic, &partitions, e))
        return false;
    if (partitions == 0)
        return sql_fail(e, "the topic %s %s", topic, in->reader ? "was deleted" : "doesn't exist");
    if (partitions > in->partitions.n) {
        struct sql_offsets starts = {0};

        if (!sql_cluster_list_offsets(m->cluster, &m->scratch, topic, SQL_LOG_START, &starts, e))
            return false;
        for (int i = in->partitions.n; i < starts.n; i++)
            add_partition(m, in, (struct sql_position){.next_offset = starts.v[i], .last_offset = -1});
    }
    return (in->reader && in->n_read == in->partitions.n) || replace_reader(m, in, e);
}

static bool has_reached_goal(const struct input *in)
{
    each_value (partition, in->partitions)
        if (partition->position.next_offset < partition->goal)
            return false;
    return true;
}

/* If the input has reached its goal, makes the current ends its next goal. Those ends were looked up at
 * `asked_ms` or later. */
static void renew_goal(struct input *in, int64_t asked_ms)
{
    if (!has_reached_goal(in))
        return;
    in->complete_ms = in->goal_ms;
    in->goal_ms = asked_ms;
    each_value (partition, in->partitions)
        partition->goal = partition->end;
}

int64_t sql_merge_complete_ms(const struct sql_merge *m, int input)
{
    const struct input *in = &m->inputs[input];

    return has_reached_goal(in) ? in->goal_ms : in->complete_ms;
}

/* Looks up the end offsets of all inputs. Tables are asked last, so that their ends include all that was
 * written before any record within a stream's ends. */
static bool find_ends(struct sql_merge *m, struct sql_error *e)
{
    arena_reset(&m->scratch);

    const int64_t asked_ms = sql_cluster_wall_ms(m->cluster);
    int64_t **ends = arena_array(&m->scratch, int64_t *, m->n_inputs);

    for (int is_table = 0; is_table <= 1; is_table++)
        for (struct input *in = m->inputs; in < m->inputs + m->n_inputs; in++) {
            if (in->source->is_table != is_table)
                continue;
            ends[in->index] = arena_array(&m->scratch, **ends, in->n_read);
            if (!sql_cluster_find_offsets(m->cluster, in->source->topic, in->n_read, SQL_LAST_STABLE,
                                          ends[in->index], e))
                return false;
        }
    for (int i = 0; i < m->n_inputs; i++) {
        for (int k = 0; k < m->inputs[i].n_read; k++) {
            struct partition *p = m->inputs[i].partitions.v[k];

            p->end = max(ends[i][k], p->fetched);
            update_partition(p);
        }
        renew_goal(&m->inputs[i], asked_ms);
    }
    return true;
}

bool sql_merge_refresh(struct sql_merge *m, struct sql_error *e)
{
    for (int i = 0; i < m->n_inputs; i++)
        if (!find_partitions(m, &m->inputs[i], e))
            return false;
    return find_ends(m, e);
}

struct sql_positions sql_merge_positions(const struct sql_merge *m, struct arena *a, int input)
{
    struct sql_positions positions = {0};

    each_value (partition, m->inputs[input].partitions)
        *vector_add(a, &positions) = partition->position;
    return positions;
}

int64_t sql_merge_lag(const struct sql_merge *m)
{
    int64_t lag = 0;

    for (int i = 0; i < m->n_inputs; i++)
        each_value (p, m->inputs[i].partitions)
            if (p->end > p->position.next_offset)
                lag += p->end - p->position.next_offset;
    return lag;
}

/* ---- merging ---- */

static bool comes_before(const struct partition *x, const struct partition *y)
{
    if (x->time_ms != y->time_ms)
        return x->time_ms < y->time_ms;
    if (x->input->source->is_table != y->input->source->is_table)
        return x->input->source->is_table;
    if (x->input != y->input)
        return x->input < y->input;
    return x->number < y->number;
}

/* Inserts the partition into m->ready, at the place for the time of its first record. */
static void make_ready(struct sql_merge *m, struct partition *p)
{
    int low = 0;
    int high = m->ready.n;

    while (low < high) {
        const int middle = (low + high) / 2;

        if (comes_before(p, m->ready.v[middle]))
            low = middle + 1;
        else
            high = middle;
    }
    *vector_insert(&m->arena, &m->ready, low) = p;
}

/* Decodes the first record of the partition m->undecoded, and makes that partition ready. A record that
 * doesn't fit gets the time -1, so that it is returned at once. After a failure, m->undecoded stays set for
 * the next try. */
static bool decode_first(struct sql_merge *m, struct sql_error *e)
{
    struct partition *p = m->undecoded;
    struct sql_merged *out = &p->merged;
    struct sql_error why;

    arena_reset(&p->arena);
    out->record = &p->first->record;
    out->arrival.has_no_key = !out->record->key.p;
    if (sql_decode(p->input->decoder, out->record, &p->arena, p->row, &out->arrival.is_tombstone, &why)) {
        p->time_ms = p->row[p->input->source->columns.n + SQL_ROWTIME].integer;
        out->misfit = p->time_ms < 0 ? "its time is missing, or before 1970" : NULL;
        out->unknown = sql_decoder_unknown_field(p->input->decoder);
    } else if (!sql_is_misfit(&why)) {
        *e = why;
        return false;
    } else {
        p->time_ms = -1;
        out->misfit = arena_str(&p->arena, SLICE(why.message));
    }
    m->undecoded = NULL;
    make_ready(m, p);
    return true;
}

/* Reads while a partition is awaited or no row is ready, and the reader has something. */
static bool read_input(struct sql_merge *m, struct input *in, struct sql_error *e)
{
    while (in->n_awaited > 0 || m->ready.n == 0) {
        struct sql_record record;
        const enum sql_read read = sql_reader_next(in->reader, &record, e);

        if (read != SQL_READ_RECORD && read != SQL_READ_CAUGHT_UP)
            return read != SQL_READ_FAILED;

        struct partition *p = in->partitions.v[record.partition];

        if (read == SQL_READ_RECORD) {
            m->undecoded = p->first ? NULL : p;
            enqueue(m, p, &record);
            p->fetched = record.offset + 1;
        } else if (record.offset > p->fetched) {
            p->fetched = record.offset;
        }
        update_partition(p);
        if (m->undecoded && !decode_first(m, e))
            return false;
    }
    return true;
}

/* Reads from the inputs until no partition is awaited and a row is ready. Returns SQL_READ_RECORD then, and
 * the last of m->ready has the earliest row of all. Returns SQL_READ_WAIT or SQL_READ_CAUGHT_UP if the
 * readers have nothing more for now. */
static enum sql_read fill_queues(struct sql_merge *m, struct sql_error *e)
{
    bool must_wait = false;

    if (m->undecoded && !decode_first(m, e))
        return SQL_READ_FAILED;
    for (int i = 0; i < m->n_inputs; i++) {
        if (m->inputs[i].n_awaited > 0 && !read_input(m, &m->inputs[i], e))
            return SQL_READ_FAILED;
        must_wait |= m->inputs[i].n_awaited > 0;
    }
    if (must_wait)
        return SQL_READ_WAIT;
    for (int i = 0; i < m->n_inputs && m->ready.n == 0; i++)
        if (!read_input(m, &m->inputs[i], e))
            return SQL_READ_FAILED;
    return m->ready.n > 0 ? SQL_READ_RECORD : SQL_READ_CAUGHT_UP;
}

/* Asserts that no earlier row can still arrive: each partition with unread records has its first one in
 * m->ready. */
static void assert_none_is_awaited(const struct sql_merge *m)
{
    ASSERT(!m->returned && !m->undecoded);
    for (int i = 0; i < m->n_inputs; i++)
        ASSERT(m->inputs[i].n_awaited == 0);
}

enum sql_read sql_merge_next(struct sql_merge *m, const struct sql_merged **out, struct sql_error *e)
{
    enum sql_read read;

    if (m->returned) {
        dequeue(m, m->returned);
        update_partition(m->returned);
        m->undecoded = m->returned->first ? m->returned : NULL;
        m->returned = NULL;
    }
    while ((read = fill_queues(m, e)) == SQL_READ_RECORD) {
        struct partition *p = m->ready.v[m->ready.n - 1];
        const struct sql_record *record = &p->first->record;

        if (record->offset < p->end) {
            assert_none_is_awaited(m);
            p->position = (struct sql_position){record->offset + 1, record->offset, sql_record_hash(record)};
            m->ready.n--;
            m->returned = p;
            m->has_returned = true;
            *out = &p->merged;
            break;
        }
        /* The record is newer than the known ends, so the ends must be looked up again. First the caller
         * learns that it has caught up, and so decides how often that happens. */
        if (m->has_returned) {
            read = SQL_READ_CAUGHT_UP;
            break;
        }
        if (!find_ends(m, e))
            return SQL_READ_FAILED;
    }
    if (read == SQL_READ_CAUGHT_UP)
        m->has_returned = false;
    return read;
}

/* ---- opening and closing ---- */

struct sql_merge *sql_merge_open(struct sql_cluster *c, const struct sql_plan *plan,
                                 const struct sql_positions *starts, struct sql_error *e)
{
    struct sql_merge *m = heap_alloc(plan->context->heap, sizeof(*m));

    *m = (struct sql_merge){.heap = plan->context->heap, .cluster = c, .n_inputs = plan->inputs.n};
    arena_init(&m->arena, m->heap, SIZE_MAX);
    arena_init(&m->scratch, m->heap, SIZE_MAX);
    m->inputs = arena_array(&m->arena, *m->inputs, m->n_inputs);
    for (int i = 0; i < m->n_inputs; i++) {
        const struct sql_input *planned = &plan->inputs.v[i];

        m->inputs[i] =
            (struct input){.index = i,
                           .source = planned->source,
                           .decoder = sql_decoder_new(m->heap, c, planned->source, planned->is_used)};
        (void)sql_decoder_watch(m->inputs[i].decoder, planned->demands);
        each_value (start, starts[i])
            add_partition(m, &m->inputs[i], start);
    }
    if (sql_merge_refresh(m, e))
        return m;
    sql_merge_close(m);
    return NULL;
}

void sql_merge_close(struct sql_merge *m)
{
    if (!m)
        return;
    for (struct input *in = m->inputs; in < m->inputs + m->n_inputs; in++) {
        each_value (p, in->partitions) {
            while (p->first)
                dequeue(m, p);
            arena_drop(&p->arena);
        }
        sql_reader_close(in->reader);
        sql_decoder_drop(in->decoder);
    }
    arena_drop(&m->scratch);
    arena_drop(&m->arena);
    heap_free(m->heap, m);
}
