#include "log/damage/abort_check.h"
#include "base/containers/map.h"
#include "log/log_internal.h"
#include "log/producers/marker.h"
#include "log/producers/snapshot_files.h"
#include "log/segment/aborted.h"

/* An abort marker, and what the check has seen of its transaction. */
struct abort {
    /* The row that .txnindex should have. `first` is -1 if the check has seen no record of the
     * transaction. */
    struct aborted row;
    /* The check has also seen the producer's previous marker, and so all that the log has of the
     * transaction. */
    bool is_complete;
    bool may_abort_earlier; /* the transaction may have records before the offset at which the check began */
};

/* A commit marker. */
struct commit {
    int64_t producer_id, offset;
};

struct abort_check {
    struct heap *heap;
    int64_t from;               /* the offset at which the check began */
    bool has_earlier_batches;   /* the log has batches before `from` */
    struct producers producers; /* the state that the transactional batches since `from` give */
    struct map last_commits;    /* producer id → struct commit */
    /* The other fields are about the current stretch. */
    struct producers claimed; /* what the log's own state says about the producers in question */
    uint32_t n_last_batches;  /* how many of those producers' last batches the check has met */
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

/* Applies a transactional batch or a marker to c->producers, and notes the marker for the comparison with
 * .txnindex. */
static void add_transactional(struct abort_check *c, const struct batch_view *v, bool is_compacted)
{
    const struct producer *known = producers_get(&c->producers, v->producer_id);
    struct abort a = {.row = {.producer_id = v->producer_id,
                              .first = -1,
                              .last = v->last_offset,
                              .stable = v->last_offset + 1},
                      .is_complete = known && known->coordinator_epoch >= 0};
    struct producer_batch b;

    producer_batch_from_view(v, &b);
    if (!b.control && v->count == 0 && is_compacted) /* a header without records opens no transaction */
        return;
    a.may_abort_earlier = !a.is_complete && c->has_earlier_batches;

    /* In a compacted log, a marker whose records are all gone may have a row or not, so it isn't compared. */
    const bool aborts_seen_records = producers_describe_abort(&c->producers, &b, &a.row);
    const bool may_be_ignored = is_compacted && !a.may_abort_earlier;
    if (b.aborts && (aborts_seen_records || !may_be_ignored))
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
    if (claim && producer_ends_with(claim, &b))
        c->n_last_batches++;
    if (b.transactional || b.control)
        add_transactional(c, v, is_compacted);
}

/* True if the transaction of the marker `a` may have begun at the offset `first`, although the check has seen
 * no record there. */
static bool may_have_begun_at(const struct abort_check *c, const struct abort *a, int64_t first,
                              bool is_compacted)
{
    if (is_compacted && a->row.first >= 0) /* compaction may have removed the first records */
        return first < a->row.first;
    return first < c->from && !a->is_complete;
}

/* True if `row`, from .txnindex, describes the transaction of the marker `a`. A last stable offset that is
 * too low only makes searches longer. */
static bool is_row_of(const struct abort_check *c, const struct aborted *row, const struct abort *a,
                      bool is_compacted)
{
    if (row->producer_id != a->row.producer_id || row->stable > a->row.stable)
        return false;
    return row->first == a->row.first || may_have_begun_at(c, a, row->first, is_compacted);
}

/* Advances *i past the rows whose markers would be before `offset`, where the check has seen no further
 * marker. Returns false if there is such a row, unless compaction may have removed its marker. */
static bool skip_rows_without_marker(const struct aborted_list *rows, int *i, int64_t offset,
                                     bool is_compacted)
{
    for (; *i < rows->n && rows->v[*i].last < offset; ++*i)
        if (!is_compacted)
            return false;
    return true;
}

/* True if each of the rows before the offset `end` belongs to a marker of the stretch, and each marker that
 * may abort records has a row. Both lists are sorted by the marker's offset. */
static bool do_rows_match_aborts(const struct abort_check *c, const struct aborted_list *rows, int64_t end,
                                 bool is_compacted)
{
    int i = 0;

    each (marker, c->aborts) {
        if (!skip_rows_without_marker(rows, &i, marker->row.last, is_compacted))
            return false;

        const bool has_row = i < rows->n && rows->v[i].last == marker->row.last;
        const bool needs_row = marker->row.first >= 0 || marker->may_abort_earlier;
        if (!has_row && needs_row)
            return false;
        if (!has_row)
            continue;
        if (!is_row_of(c, &rows->v[i], marker, is_compacted))
            return false;
        i++;
    }
    return skip_rows_without_marker(rows, &i, end, is_compacted);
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

/* True if none of the rows before the offset `end` would hide committed records. Whatever compaction has left
 * of a row's transaction, the row must begin after its producer's last commit. This also adds the stretch's
 * commits to c->last_commits. */
static bool do_rows_spare_commits(struct abort_check *c, const struct aborted_list *rows, int64_t end)
{
    bool do_spare = true;
    int n_noted = 0;

    each (row, *rows) {
        if (row->last >= end)
            break;
        while (n_noted < c->commits.n && c->commits.v[n_noted].offset <= row->last)
            note_commit(c, c->commits.v[n_noted++]);

        const struct commit *last = find_last_commit(c, row->producer_id);
        if (last)
            do_spare &= row->first > last->offset;
        else /* a commit before the beginning of the check can't be ruled out */
            do_spare &= row->first >= c->from || !c->has_earlier_batches;
    }
    while (n_noted < c->commits.n)
        note_commit(c, c->commits.v[n_noted++]);
    return do_spare;
}

enum err abort_check_end_stretch(struct abort_check *c, struct segment *s, struct offset_range offsets,
                                 bool is_compacted)
{
    struct aborted_list rows = {.heap = c->heap};
    bool more;
    enum err err = E_OK;

    /* Find the rows as a consumer's fetch would, so that a row which hides later ones is noticed too. */
    if (s->aborted_n > 0)
        err = aborted_find(s, offsets.first, offsets.end, &rows, &more);

    const bool is_right = do_rows_spare_commits(c, &rows, offsets.end) &&
                          do_rows_match_aborts(c, &rows, offsets.end, is_compacted);
    c->aborts.n = c->commits.n = 0;
    vector_drop(c->heap, &rows);
    if (err)
        return err;
    return is_right ? E_OK : E_MALFORMED;
}

/* True if the producer's last batch ends within `offsets`. */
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

/* This holds for a compacted log too, because compaction keeps the header of a producer's last batch. */
bool abort_check_has_seen_last_batches(const struct abort_check *c, struct offset_range offsets)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < c->claimed.n; i++)
        if (ends_within(&c->claimed.rows[i], offsets))
            n++;
    return n == c->n_last_batches;
}

/* True if the open transactions in c->claimed agree with those that the batches show. `is_outdated` says that
 * compaction may have removed records of those transactions since the claim was stored. */
static bool are_open_as_claimed(const struct abort_check *c, bool is_outdated)
{
    uint32_t n_covered = 0; /* open transactions of the batches, all of whose records a claim includes */

    for (uint32_t i = 0; i < c->claimed.n; i++) {
        const struct producer *claim = &c->claimed.rows[i];

        if (claim->txn_first < 0)
            continue;

        const struct commit *last_commit = find_last_commit(c, claim->id);
        if (last_commit && claim->txn_first <= last_commit->offset) /* that transaction was committed */
            return false;

        const struct producer *seen = producers_get(&c->producers, claim->id);
        const int64_t seen_first = seen ? seen->txn_first : -1;
        const bool has_seen_marker = seen && seen->coordinator_epoch >= 0;
        const bool must_have_seen_first = claim->txn_first >= c->from || has_seen_marker;
        if (claim->txn_first != seen_first && must_have_seen_first && !is_outdated)
            return false;
        if (claim->txn_first <= seen_first)
            n_covered++;
    }
    return n_covered == c->producers.open_n;
}

enum err abort_check_end_segment(struct abort_check *c, const struct log *view, bool is_compacted)
{
    const bool is_current =
        c->claimed.end == view->end; /* the state in memory is that at the segment's end */

    if (!is_current) {
        char *dir = log_path(view);

        producers_clear(&c->claimed, 0);

        const enum err err = snapshot_read(&c->claimed, view->env->io, dir, view->end);
        heap_free(c->heap, dir);
        if (err) /* a snapshot that can't be read is never loaded either, so it does no harm */
            return E_OK;
    }
    return are_open_as_claimed(c, is_compacted && !is_current) ? E_OK : E_MALFORMED;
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
