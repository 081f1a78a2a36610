#include "log/epochs.h"
#include "base/check.h"
#include "base/whole_file.h"

enum { EPOCHS_FILE_MAX = 16 << 20 };

void epochs_init(struct epochs *e, struct heap *h)
{
    *e = (struct epochs){.heap = h};
}

void epochs_drop(struct epochs *e)
{
    vector_drop(e->heap, e);
}

/* Checks only the first row and the last two, because each change touches one end of the array. */
static void assert_epochs_valid(const struct epochs *e)
{
    if (e->n)
        ASSERT(e->v[0].epoch >= 0 && e->v[0].start >= 0);
    if (e->n > 1) {
        const struct epoch_row *last = &e->v[e->n - 1];
        ASSERT(last[-1].epoch < last->epoch && last[-1].start < last->start);
    }
}

bool epochs_assign(struct epochs *e, int32_t epoch, int64_t start)
{
    ASSERT(epoch >= 0 && start >= 0);
    if (e->n) {
        const struct epoch_row *last = &e->v[e->n - 1];
        if (epoch == last->epoch && start >= last->start)
            return false;
    }
    /* Epochs and start offsets must rise, so remove the rows that the new one contradicts. */
    while (e->n && (epochs_latest(e) >= epoch || e->v[e->n - 1].start >= start))
        e->n--;
    *vector_add(e->heap, e) = (struct epoch_row){.epoch = epoch, .start = start};
    assert_epochs_valid(e);
    return true;
}

bool epochs_truncate_end(struct epochs *e, int64_t end)
{
    int had = e->n;

    while (e->n && e->v[e->n - 1].start >= end)
        e->n--;
    assert_epochs_valid(e);
    return e->n != had;
}

bool epochs_truncate_start(struct epochs *e, int64_t start)
{
    int n_before = 0; /* rows at or before `start` */

    while (n_before < e->n && e->v[n_before].start <= start)
        n_before++;
    if (n_before == 0)
        return false;
    if (n_before == 1 && e->v[0].start == start)
        return false;
    e->v[n_before - 1].start = start; /* the last of those rows has the epoch of the record at `start` */
    vector_remove(e, 0, n_before - 1);
    assert_epochs_valid(e);
    return true;
}

void epochs_merge(struct epochs *e, const struct epochs *more)
{
    struct epochs own = *e;

    epochs_init(e, own.heap);
    /* Take the rows of both arrays in the order of their start offsets. */
    for (int i = 0, k = 0; i < own.n || k < more->n;) {
        const int64_t more_start = k < more->n ? more->v[k].start : INT64_MAX;
        struct epoch_row row;

        if (i < own.n && own.v[i].start <= more_start)
            row = own.v[i++];
        else
            row = more->v[k++];
        if (row.epoch > epochs_latest(e))
            (void)epochs_assign(e, row.epoch, row.start);
    }
    epochs_drop(&own);
}

bool epochs_are_equal(const struct epochs *a, const struct epochs *b)
{
    bool same = a->n == b->n;

    for (int i = 0; i < a->n && same; i++)
        same = a->v[i].epoch == b->v[i].epoch && a->v[i].start == b->v[i].start;
    return same;
}

int32_t epochs_latest(const struct epochs *e)
{
    return e->n ? e->v[e->n - 1].epoch : -1;
}

/* Counts the rows whose epoch (or start offset, unless by_epoch) is <= `key`. */
static int count_up_to(const struct epochs *e, int64_t key, bool by_epoch)
{
    int lo = 0;
    int hi = e->n;

    while (lo < hi) {
        int mid = lo + (hi - lo) / 2;
        int64_t at = by_epoch ? e->v[mid].epoch : e->v[mid].start;
        if (at <= key)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

int32_t epochs_at(const struct epochs *e, int64_t offset)
{
    int n = count_up_to(e, offset, false);
    return n ? e->v[n - 1].epoch : -1;
}

struct epoch_end epochs_end_of(const struct epochs *e, int32_t epoch, int64_t log_end)
{
    if (epoch < 0 || epoch > epochs_latest(e))
        return (struct epoch_end){.epoch = -1, .end = -1};
    if (epoch == epochs_latest(e))
        return (struct epoch_end){.epoch = epoch, .end = log_end};

    const int n = count_up_to(e, epoch, true); /* row n is the first later epoch */
    ASSERT(n < e->n);
    return (struct epoch_end){.epoch = n ? e->v[n - 1].epoch : epoch, .end = e->v[n].start};
}

/* Takes a decimal number of at most `max` from the start of *s, and the separator `after` that must follow
 * it. Returns false if *s doesn't begin that way. */
static bool take_number(struct slice *s, char after, int64_t max, int64_t *out)
{
    int64_t v = 0;
    size_t i = 0;

    for (; i < s->len && s->p[i] >= '0' && s->p[i] <= '9'; i++) {
        int64_t digit = s->p[i] - '0';
        if (digit > max || v > (max - digit) / 10)
            return false;
        v = v * 10 + digit;
    }
    if (i == 0 || i == s->len || s->p[i] != (uint8_t)after)
        return false;
    *s = slice_of(s->p + i + 1, s->len - i - 1);
    *out = v;
    return true;
}

/* Adds the rows of leader-epoch-checkpoint to `e`. Returns false if the text is malformed, or its rows don't
 * rise. */
static bool parse_epochs_file(struct epochs *e, struct slice s)
{
    int64_t version, n, epoch, start;

    if (!take_number(&s, '\n', 0, &version) || !take_number(&s, '\n', INT32_MAX, &n))
        return false;
    for (int64_t i = 0; i < n; i++) {
        if (!take_number(&s, ' ', INT32_MAX, &epoch) || !take_number(&s, '\n', INT64_MAX, &start))
            return false;

        const bool rises = e->n == 0 || (epoch > epochs_latest(e) && start > e->v[e->n - 1].start);
        if (!rises)
            return false;
        (void)epochs_assign(e, (int32_t)epoch, start);
    }
    return s.len == 0;
}

enum err epochs_load(struct epochs *e, struct io *io, const char *dir)
{
    struct bytes text;
    char *path = path_join(e->heap, dir, EPOCHS_FILE);

    e->n = 0;
    bytes_init(&text, e->heap);
    enum err err = whole_file_read(io, path, EPOCHS_FILE_MAX, &text);
    if (!err && !parse_epochs_file(e, bytes_slice(&text)))
        err = E_MALFORMED;
    if (err)
        e->n = 0;
    bytes_drop(&text);
    heap_free(e->heap, path);
    return err;
}

void epochs_encode(const struct epochs *e, struct bytes *out)
{
    bytes_printf(out, "0\n%d\n", e->n);
    each (row, *e)
        bytes_printf(out, "%d %lld\n", row->epoch, (long long)row->start);
}
