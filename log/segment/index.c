/* The two index files of a segment, .index and .timeindex. Rows are read through a few cached pages. New rows
 * gather in the segment's "tail" (struct segment_tail), in memory, and are written to the files together. So
 * an index consists of the rows in its file, followed by the rows in the tail. */
#include "base/check.h"
#include "log/log_internal.h"
#include "proto/bigend.h"

static uint32_t row_size(enum segment_file kind)
{
    return kind == SEGMENT_INDEX ? INDEX_ROW : TIME_ROW;
}

static uint32_t rows_per_page(enum segment_file kind)
{
    return INDEX_PAGE_BYTES / row_size(kind);
}

static uint32_t row_count(const struct segment *s, enum segment_file kind)
{
    return kind == SEGMENT_INDEX ? s->index_n : s->time_n;
}

static uint32_t rows_in_file(const struct segment *s, enum segment_file kind)
{
    if (!s->tail)
        return row_count(s, kind);
    return row_count(s, kind) - (kind == SEGMENT_INDEX ? s->tail->index_n : s->tail->time_n);
}

static uint8_t *tail_rows(const struct segment *s, enum segment_file kind)
{
    return kind == SEGMENT_INDEX ? s->tail->index : s->tail->time;
}

/* ---- cached pages ---- */

static void page_drop(struct index_page *page)
{
    struct log_env *env = page->segment->log->env;
    struct index_page **at = &page->segment->pages;

    while (*at != page)
        at = &(*at)->next;
    *at = page->next;
    list_remove(&page->link);
    heap_free(env->heap, page);
    env->pages_n--;
}

void index_pages_drop(struct segment *s)
{
    while (s->pages)
        page_drop(s->pages);
}

/* Makes the page the most recently used one, both of its segment and of the environment's cache. */
static void page_touch(struct index_page *page)
{
    struct segment *s = page->segment;
    struct index_page **at = &s->pages;

    if (s->pages == page)
        return;
    while (*at != page)
        at = &(*at)->next;
    *at = page->next;
    page->next = s->pages;
    s->pages = page;
    list_remove(&page->link);
    list_add(&s->log->env->pages, &page->link);
}

/* Reads a page of an index file into the cache. If the cache is full, the least recently used page goes. */
static enum err page_load(struct segment *s, enum segment_file kind, uint32_t number, struct index_page **out)
{
    struct log_env *env = s->log->env;
    const uint32_t page_bytes = rows_per_page(kind) * row_size(kind);
    struct file *file;
    uint8_t bytes[INDEX_PAGE_BYTES];
    size_t got;
    enum err err = segment_file(s, kind, &file);

    if (!err)
        err = cold_read(s, kind, file, (int64_t)number * page_bytes, bytes, page_bytes, &got);
    if (err)
        return err;

    struct index_page *page = heap_alloc(env->heap, sizeof *page + got);
    memcpy(page->bytes, bytes, got);
    page->segment = s;
    page->kind = kind;
    page->number = number;
    env->counters.index_reads++;
    page->rows = (uint32_t)got / row_size(kind);
    page->next = s->pages;
    s->pages = page;
    list_add(&env->pages, &page->link);
    env->pages_n++;
    if (env->pages_n > env->config.index_pages_max)
        page_drop(container_of(env->pages.next, struct index_page, link));
    *out = page;
    return E_OK;
}

static struct index_page *page_find(const struct segment *s, enum segment_file kind, uint32_t number)
{
    struct index_page *page = s->pages;

    while (page && (page->kind != kind || page->number != number))
        page = page->next;
    return page;
}

/* ---- reading rows ---- */

/* Points *out to the bytes of row i, in the tail or in a cached page. Returns E_MALFORMED if the file has
 * become shorter. */
static enum err row_find(struct segment *s, enum segment_file kind, uint32_t i, const uint8_t **out)
{
    const uint32_t n_in_file = rows_in_file(s, kind);

    ASSERT(i < row_count(s, kind));
    if (i >= n_in_file) {
        *out = tail_rows(s, kind) + (size_t)(i - n_in_file) * row_size(kind);
        return E_OK;
    }

    const uint32_t number = i / rows_per_page(kind);
    const uint32_t i_in_page = i % rows_per_page(kind);
    struct index_page *page = page_find(s, kind, number);
    enum err err = E_OK;
    if (page)
        page_touch(page);
    else
        err = page_load(s, kind, number, &page);
    if (err)
        return err;
    if (i_in_page >= page->rows)
        return E_MALFORMED;
    *out = page->bytes + (size_t)i_in_page * row_size(kind);
    return E_OK;
}

enum err index_load_row_counts(struct segment *s)
{
    int64_t index_bytes, time_bytes;

    if (s->index_n != INDEX_UNKNOWN)
        return E_OK;

    enum err err = segment_file_size(s, SEGMENT_INDEX, &index_bytes);
    if (!err)
        err = segment_file_size(s, SEGMENT_TIME, &time_bytes);
    if (err)
        return err;
    s->index_n = (uint32_t)(index_bytes / INDEX_ROW);
    s->time_n = (uint32_t)(time_bytes / TIME_ROW);
    return E_OK;
}

enum err index_get(struct segment *s, uint32_t i, struct index_row *out)
{
    const uint8_t *p;
    enum err err = row_find(s, SEGMENT_INDEX, i, &p);

    if (!err)
        *out = (struct index_row){.offset = s->base + get_be32(p), .at = get_be32(p + 4)};
    return err;
}

enum err time_get(struct segment *s, uint32_t i, struct time_row *out)
{
    const uint8_t *p;
    enum err err = row_find(s, SEGMENT_TIME, i, &p);

    if (!err)
        *out = (struct time_row){.timestamp = (int64_t)get_be64(p), .offset = s->base + get_be32(p + 8)};
    return err;
}

enum err index_load_last_rows(struct segment *s)
{
    struct index_row row = {.at = 0};
    struct time_row time = {.timestamp = -1};

    if (s->indexed_at >= 0)
        return E_OK;

    enum err err = index_load_row_counts(s);
    if (!err && s->index_n > 0)
        err = index_get(s, s->index_n - 1, &row);
    if (!err && s->time_n > 0)
        err = time_get(s, s->time_n - 1, &time);
    if (err && err != E_MALFORMED) /* an index that has lost rows must not stop appends */
        return err;

    const bool is_row_plausible = row.at < s->size && row.at <= INT32_MAX; /* the row may be damaged */
    s->indexed_at = is_row_plausible ? (int32_t)row.at : 0;
    s->max_indexed = time.timestamp >= s->max_timestamp;
    return E_OK;
}

/* ---- searching ---- */

/* The two columns of .index, and the two of .timeindex. Each column rises from row to row, so one binary
 * search serves all four. */
enum column { INDEX_OFFSET, INDEX_POSITION, TIME_TIMESTAMP, TIME_OFFSET };

static enum segment_file column_file(enum column column)
{
    return column == INDEX_OFFSET || column == INDEX_POSITION ? SEGMENT_INDEX : SEGMENT_TIME;
}

static enum err column_get(struct segment *s, enum column column, uint32_t i, int64_t *value)
{
    enum err err;

    if (column_file(column) == SEGMENT_INDEX) {
        struct index_row row = {0};

        err = index_get(s, i, &row);
        *value = column == INDEX_OFFSET ? row.offset : row.at;
    } else {
        struct time_row row = {0};

        err = time_get(s, i, &row);
        *value = column == TIME_OFFSET ? row.offset : row.timestamp;
    }
    return err;
}

/* Narrows the binary search for `offset` in .index to the tail, or to the most recently used page, if the
 * offset lies in one of those. A consumer that reads in order then needs no other page. */
static void narrow_search_range(const struct segment *s, int64_t offset, uint32_t *low, uint32_t *high)
{
    const struct index_page *page = s->pages;

    if (s->tail && s->tail->index_n > 0 && s->base + get_be32(s->tail->index) <= offset) {
        *low = rows_in_file(s, SEGMENT_INDEX) + 1;
        return;
    }
    if (!page || page->kind != SEGMENT_INDEX || page->rows == 0)
        return;

    const uint32_t first_row = page->number * rows_per_page(SEGMENT_INDEX);
    const int64_t first_offset = s->base + get_be32(page->bytes);
    const int64_t last_offset = s->base + get_be32(page->bytes + (size_t)(page->rows - 1) * INDEX_ROW);
    if (first_row + page->rows <= *high && first_offset <= offset && offset < last_offset) {
        *low = first_row + 1;
        *high = first_row + page->rows;
    }
}

/* Sets *n to the number of leading rows whose value in `column` is <= `max`. The last of those rows is <=
 * `max` even if the index is damaged. */
static enum err count_rows_up_to(struct segment *s, enum column column, int64_t max, uint32_t *n)
{
    enum err err = index_load_row_counts(s);

    if (err)
        return err;

    uint32_t low = 0;
    uint32_t high = row_count(s, column_file(column));
    if (max == INT64_MAX)
        low = high;
    else if (column == INDEX_OFFSET)
        narrow_search_range(s, max, &low, &high);
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        int64_t value;

        err = column_get(s, column, mid, &value);
        if (err)
            return err;
        if (value <= max)
            low = mid + 1;
        else
            high = mid;
    }
    *n = low;
    return E_OK;
}

enum err index_count_rows_below(struct segment *s, int64_t offset, uint32_t *index_n, uint32_t *time_n)
{
    enum err err = count_rows_up_to(s, INDEX_OFFSET, offset - 1, index_n);

    return err ? err : count_rows_up_to(s, TIME_OFFSET, offset - 1, time_n);
}

enum err index_floor(struct segment *s, int64_t offset, struct index_row *out)
{
    uint32_t n;
    enum err err = count_rows_up_to(s, INDEX_OFFSET, offset, &n);

    *out = (struct index_row){.offset = s->base};
    if (err || n == 0)
        return err;
    return index_get(s, n - 1, out);
}

enum err index_count_rows_before(struct segment *s, int64_t at, uint32_t *n)
{
    return count_rows_up_to(s, INDEX_POSITION, at - 1, n);
}

enum err time_floor(struct segment *s, int64_t timestamp, struct time_row *out)
{
    uint32_t n;
    enum err err = count_rows_up_to(s, TIME_TIMESTAMP, timestamp, &n);

    *out = (struct time_row){.timestamp = -1, .offset = s->base};
    if (err || n == 0)
        return err;
    return time_get(s, n - 1, out);
}

/* ---- adding and removing rows ---- */

/* Moves the *n rows that the tail has of one index to its file. After an error they stay in the tail. */
static enum err rows_write(struct segment *s, enum segment_file kind, uint32_t *n)
{
    uint32_t first = rows_in_file(s, kind);
    struct slice rows = slice_of(tail_rows(s, kind), (size_t)*n * row_size(kind));
    struct file *file;
    enum err err = segment_file(s, kind, &file);

    if (err || *n == 0)
        return err;
    err = file_write(file, (int64_t)first * row_size(kind), &rows, 1);
    s->unsynced |= (uint8_t)(1 << kind);

    struct index_page *outdated = page_find(s, kind, first / rows_per_page(kind)); /* it lacks the new rows */
    if (outdated)
        page_drop(outdated);
    if (!err)
        *n = 0;
    return err;
}

enum err segment_tail_write(struct segment *s)
{
    struct segment_tail *t = s->tail;

    if (!t)
        return E_OK;
    if (t->index_n == 0 && t->time_n == 0)
        return E_OK;

    const enum err err = rows_write(s, SEGMENT_INDEX, &t->index_n);
    return err ? err : rows_write(s, SEGMENT_TIME, &t->time_n);
}

enum err index_row_add(struct segment *s, struct index_row row)
{
    struct segment_tail *t = segment_tail(s);

    if (t->index_n == INDEX_TAIL_MAX) {
        const enum err err = segment_tail_write(s);

        if (err)
            return err;
    }

    uint8_t *p = t->index + (size_t)t->index_n++ * INDEX_ROW;
    put_be32(p, (uint32_t)(row.offset - s->base));
    put_be32(p + 4, (uint32_t)row.at);
    s->index_n++;
    s->indexed_at = (int32_t)row.at;
    return E_OK;
}

enum err time_row_add(struct segment *s)
{
    if (s->max_indexed || s->max_timestamp < 0)
        return E_OK;

    struct segment_tail *t = segment_tail(s);
    if (t->time_n == INDEX_TAIL_MAX) {
        const enum err err = segment_tail_write(s);

        if (err)
            return err;
    }

    uint8_t *p = t->time + (size_t)t->time_n++ * TIME_ROW;
    put_be64(p, (uint64_t)s->max_timestamp);
    put_be32(p + 8, (uint32_t)(s->max_timestamp_offset - s->base));
    s->time_n++;
    s->max_indexed = true;
    return E_OK;
}

/* Cuts an index file after its first `n` rows. */
static enum err rows_keep(struct segment *s, enum segment_file kind, uint32_t n)
{
    const int64_t bytes = (int64_t)n * row_size(kind);
    int64_t size;
    struct file *file;
    enum err err = segment_file(s, kind, &file);

    if (!err)
        err = file_size(file, &size);
    if (!err && size != bytes)
        err = file_resize(file, bytes);
    s->unsynced |= (uint8_t)(1 << kind);
    return err;
}

enum err index_keep_rows(struct segment *s, uint32_t index_n, uint32_t time_n)
{
    enum err err = rows_keep(s, SEGMENT_INDEX, index_n);

    if (!err)
        err = rows_keep(s, SEGMENT_TIME, time_n);
    segment_indexes_forget(s);
    if (!err) {
        s->index_n = index_n;
        s->time_n = time_n;
    }
    return err;
}

enum err index_truncate(struct segment *s, int64_t offset)
{
    uint32_t index_n, time_n;
    enum err err = segment_tail_write(s);

    if (!err)
        err = index_count_rows_below(s, offset, &index_n, &time_n);
    return err ? err : index_keep_rows(s, index_n, time_n);
}
