#include "log/damage/abort_check.h"
#include "base/containers/map.h"
#include "log/log_internal.h"
#include "log/producers/marker.h"
#include "log/producers/snapshot_files.h"
#include "log/segment/aborted.h"

/* An abort marker, and what the check has seen of its transaction. */
struct abort {
    struct aborted row;     /* first is -1 if it has seen none of its records */
    bool complete;          /* it has also seen the producer's marker before it */
    bool may_abort_earlier; /* records before `from` */
};

struct commit {
    int64_t producer_id, offset;
};

struct abort_check {
    struct heap *heap;
    int64_t from;
    bool has_earlier_batches;
    struct producers producers;
    struct map last_commits; /* producer id → struct commit */
    /* Of the stretch. */
    struct producers claimed;
    uint32_t n_last_batches; /* of the claimed producers, as far as they were seen */
    VECTOR(struct abort) aborts;
    VECTOR(struct commit) commits;
};

struct abort_check *abort_check_new(const struct log *log, int64_t from)
{
    struct abort_check *c = heap_alloc(log->env->heap, sizeof(*c));

    *c = (struct abort_check){.heap = log->env->heap, .from = from, .has_earlier_batches = from > log->start};
    producers_init(&c->producers, c->heap, log->env->seed);
    producers_init(&c->claimed, c->heap, log->env->seed);
    map_init(&c->last_commits, c->heap, log->env->seed);
    return c;
}

static void add_transactional(struct abort_check *c, const struct batch_view *v, bool is_compacted)
{
    const struct producer *known = producers_get(&c->producers, v->producer_id);
    struct abort a = {.row = {.producer_id = v->producer_id,
                              .first = -1,
                              .last = v->last_offset,
                              .stable = v->last_offset + 1},
                      .complete = known && known->coordinator_epoch >= 0};
    struct producer_batch b;

    producer_batch_from_view(v, &b);
    if (!b.control && v->count == 0 && is_compacted)
        return;
    a.may_abort_earlier = !a.complete && c->has_earlier_batches;
    if (producers_describe_abort(&c->producers, &b, &a.row) ||
        (b.aborts && (!is_compacted || a.may_abort_earlier)))
        *vector_add(c->heap, &c->aborts) = a;
    if (b.control && !b.aborts && v->count > 0)
        *vector_add(c->heap, &c->commits) = (struct commit){v->producer_id, v->last_offset};
    producers_apply(&c->producers, &b);
    (void)producers_last_stable_offset(&c->producers, v->last_offset + 1); /* forgets ended transactions */
}

void abort_check_add(struct abort_check *c, const struct batch_view *v, bool is_compacted)
{
    const struct producer *claim = producers_get(&c->claimed, v->producer_id);
    struct producer_batch b;

    producer_batch_from_view(v, &b);
    c->n_last_batches += claim && producer_ends_with(claim, &b);
    if (b.transactional || b.control)
        add_transactional(c, v, is_compacted);
}

static bool is_row_of(const struct abort_check *c, const struct aborted *row, const struct abort *a,
                      bool is_compacted)
{
    bool may_begin_earlier =
        is_compacted && a->row.first >= 0 ? row->first < a->row.first : row->first < c->from && !a->complete;

    return row->producer_id == a->row.producer_id && row->stable <= a->row.stable &&
           (row->first == a->row.first || may_begin_earlier);
}

/* Each row must belong to a marker, and each marker that may abort records must have a row. Both lists are
 * sorted by the marker's offset. */
static bool do_rows_match_aborts(const struct abort_check *c, const struct aborted_list *rows, int64_t end,
                                 bool is_compacted)
{
    int i = 0;

    for (int j = 0; j <= c->aborts.n; j++) {
        const struct abort *a = j < c->aborts.n ? &c->aborts.v[j] : NULL;

        for (; i < rows->n && rows->v[i].last < (a ? a->row.last : end); i++)
            if (!is_compacted)
                return false;
        if (a && i < rows->n && rows->v[i].last == a->row.last) {
            if (!is_row_of(c, &rows->v[i++], a, is_compacted))
                return false;
        } else if (a && (a->row.first >= 0 || a->may_abort_earlier)) {
            return false;
        }
    }
    return true;
}

static struct commit *find_last_commit(const struct abort_check *c, int64_t producer_id)
{
    return map_get(&c->last_commits, slice_of(&producer_id, sizeof(producer_id)));
}

static void note_commit(struct abort_check *c, struct commit commit)
{
    struct commit *last = find_last_commit(c, commit.producer_id);

    if (!last) {
        last = heap_alloc(c->heap, sizeof(*last));
        last->producer_id = commit.producer_id;
        map_put(&c->last_commits, slice_of(&last->producer_id, sizeof(last->producer_id)), last);
    }
    last->offset = commit.offset;
}

/* Whatever compaction has left of its transaction, a row begins after its producer's last commit. */
static bool do_rows_spare_commits(struct abort_check *c, const struct aborted_list *rows, int64_t end)
{
    bool do_spare = true;
    int n_noted = 0;

    for (int i = 0; i < rows->n && rows->v[i].last < end; i++) {
        const struct aborted *row = &rows->v[i];
        const struct commit *last;

        while (n_noted < c->commits.n && c->commits.v[n_noted].offset <= row->last)
            note_commit(c, c->commits.v[n_noted++]);
        last = find_last_commit(c, row->producer_id);
        do_spare &= last ? row->first > last->offset : row->first >= c->from || !c->has_earlier_batches;
    }
    while (n_noted < c->commits.n)
        note_commit(c, c->commits.v[n_noted++]);
    return do_spare;
}

/* It finds the rows as a consumer's fetch would. */
enum err abort_check_end_stretch(struct abort_check *c, struct segment *s, struct offset_range offsets,
                                 bool is_compacted)
{
    struct aborted_list rows = {.heap = c->heap};
    bool more;
    const enum err err = s->aborted_n ? aborted_find(s, offsets.first, offsets.end, &rows, &more) : E_OK;
    const bool is_right = do_rows_spare_commits(c, &rows, offsets.end) &&
                          do_rows_match_aborts(c, &rows, offsets.end, is_compacted);

    c->aborts.n = c->commits.n = 0;
    vector_drop(c->heap, &rows);
    return err || is_right ? err : E_MALFORMED;
}

static bool ends_within(const struct producer *r, struct offset_range offsets)
{
    return producer_last_offset(r) >= offsets.first && producer_last_offset(r) < offsets.end;
}

void abort_check_note_producers(struct abort_check *c, const struct log *log, struct offset_range offsets)
{
    c->n_last_batches = 0;
    producers_clear(&c->claimed, log->end);
    for (uint32_t i = 0; i < log->producers.n; i++)
        if (log->producers.rows[i].txn_first >= 0 || ends_within(&log->producers.rows[i], offsets))
            producers_put(&c->claimed, &log->producers.rows[i]);
}

/* Compaction keeps the header of a producer's last batch. */
bool abort_check_has_seen_last_batches(const struct abort_check *c, struct offset_range offsets)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < c->claimed.n; i++)
        n += ends_within(&c->claimed.rows[i], offsets);
    return n == c->n_last_batches;
}

/* `is_outdated`: compaction may have removed records of the transactions that were open then. */
static bool are_open_as_claimed(const struct abort_check *c, bool is_outdated)
{
    uint32_t n_covered = 0;

    for (uint32_t i = 0; i < c->claimed.n; i++) {
        const struct producer *claim = &c->claimed.rows[i], *seen = producers_get(&c->producers, claim->id);
        const struct commit *last = find_last_commit(c, claim->id);
        const int64_t first = seen ? seen->txn_first : -1;
        const bool has_marker = seen && seen->coordinator_epoch >= 0;

        if (claim->txn_first < 0)
            continue;
        if (last && claim->txn_first <= last->offset)
            return false;
        if (claim->txn_first != first && !is_outdated && (claim->txn_first >= c->from || has_marker))
            return false;
        n_covered += claim->txn_first <= first;
    }
    return n_covered == c->producers.open_n;
}

/* A snapshot that can't be read is never loaded either. */
enum err abort_check_end_segment(struct abort_check *c, const struct log *view, bool is_compacted)
{
    const bool is_current = c->claimed.end == view->end;
    enum err err = E_OK;

    if (!is_current) {
        char *dir = log_path(view);

        producers_clear(&c->claimed, 0);
        err = snapshot_read(&c->claimed, view->env->io, dir, view->end);
        heap_free(c->heap, dir);
    }
    return err || are_open_as_claimed(c, is_compacted && !is_current) ? E_OK : E_MALFORMED;
}

bool abort_check_is_full(const struct abort_check *c)
{
    return c->producers.n >= PRODUCERS_MAX;
}

void abort_check_drop(struct abort_check *c)
{
    if (!c)
        return;
    map_each (struct commit, commit, &c->last_commits)
        heap_free(c->heap, commit);
    map_drop(&c->last_commits);
    vector_drop(c->heap, &c->aborts);
    vector_drop(c->heap, &c->commits);
    producers_drop(&c->claimed);
    producers_drop(&c->producers);
    heap_free(c->heap, c);
}
