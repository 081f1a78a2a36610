/* The two index files of a segment, .index and .timeindex. Rows are read through a few cached pages, and
 * added through the segment's tail. */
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
    const struct segment_tail *t = s->tail;

    return row_count(s, kind) - (!t ? 0 : kind == SEGMENT_INDEX ? t->index_n : t->time_n);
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

/* Marks a page as the one used last. */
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

static enum err page_load(struct segment *s, enum segment_file kind, uint32_t number, struct index_page **out)
{
    struct log_env *env = s->log->env;
    struct index_page *page;
    struct file *file;
    uint8_t bytes[INDEX_PAGE_BYTES];
    size_t got;
    enum err err = segment_file(s, kind, &file);

    if (!err)
        err = cold_read(s, kind, file, (int64_t)number * rows_per_page(kind) * row_size(kind), bytes,
                        (size_t)rows_per_page(kind) * row_size(kind), &got);
    if (err)
        return err;
    page = heap_alloc(env->heap, sizeof *page + got);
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

/* Returns the bytes of row i. E_MALFORMED: the file has become shorter. */
static enum err row_find(struct segment *s, enum segment_file kind, uint32_t i, const uint8_t **out)
{
    uint32_t number = i / rows_per_page(kind), in_file = rows_in_file(s, kind);
    struct index_page *page;
    enum err err = E_OK;

    ASSERT(i < row_count(s, kind));
    if (i >= in_file) {
        *out = tail_rows(s, kind) + (size_t)(i - in_file) * row_size(kind);
        return E_OK;
    }
    page = page_find(s, kind, number);
    if (page)
        page_touch(page);
    else
        err = page_load(s, kind, number, &page);
    if (err)
        return err;
    i %= rows_per_page(kind);
    if (i >= page->rows)
        return E_MALFORMED;
    *out = page->bytes + (size_t)i * row_size(kind);
    return E_OK;
}

enum err index_load_row_counts(struct segment *s)
{
    int64_t index_bytes, time_bytes;
    enum err err;

    if (s->index_n != INDEX_UNKNOWN)
        return E_OK;
    err = segment_file_size(s, SEGMENT_INDEX, &index_bytes);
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
    enum err err;

    if (s->indexed_at >= 0)
        return E_OK;
    err = index_load_row_counts(s);
    if (!err && s->index_n > 0)
        err = index_get(s, s->index_n - 1, &row);
    if (!err && s->time_n > 0)
        err = time_get(s, s->time_n - 1, &time);
    if (err && err != E_MALFORMED) /* an index that has lost rows must not stop appends */
        return err;
    s->indexed_at =
        row.at < s->size && row.at <= INT32_MAX ? (int32_t)row.at : 0; /* the row may be damaged */
    s->max_indexed = time.timestamp >= s->max_timestamp;
    return E_OK;
}

/* ---- searching ---- */

/* Each column of both indexes rises from row to row. */
enum column { INDEX_OFFSET, INDEX_POSITION, TIME_TIMESTAMP, TIME_OFFSET };

static enum err column_get(struct segment *s, enum column column, uint32_t i, int64_t *value)
{
    struct index_row row = {0};
    struct time_row time = {0};
    enum err err = column < TIME_TIMESTAMP ? index_get(s, i, &row) : time_get(s, i, &time);

    *value = (const int64_t[]){row.offset, row.at, time.timestamp, time.offset}[column];
    return err;
}

/* Narrows a search for `offset` to the tail or to the most recently used page, if it lies in one of them. */
static void narrow_search_range(const struct segment *s, int64_t offset, uint32_t *low, uint32_t *high)
{
    const struct index_page *page = s->pages;
    uint32_t first;

    if (s->tail && s->tail->index_n > 0 && s->base + get_be32(s->tail->index) <= offset) {
        *low = rows_in_file(s, SEGMENT_INDEX) + 1;
        return;
    }
    if (!page || page->kind != SEGMENT_INDEX || page->rows == 0)
        return;
    first = page->number * rows_per_page(SEGMENT_INDEX);
    if (first + page->rows <= *high && s->base + get_be32(page->bytes) <= offset &&
        offset < s->base + get_be32(page->bytes + (size_t)(page->rows - 1) * INDEX_ROW)) {
        *low = first + 1;
        *high = first + page->rows;
    }
}

/* Counts the leading rows whose value in `column` is <= `max`. The last of them is <= `max` even if the index
 * is damaged. */
static enum err count_rows_up_to(struct segment *s, enum column column, int64_t max, uint32_t *n)
{
    uint32_t low = 0, high;
    enum err err = index_load_row_counts(s);

    if (err)
        return err;
    high = column < TIME_TIMESTAMP ? s->index_n : s->time_n;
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
    return err || n == 0 ? err : index_get(s, n - 1, out);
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
    return err || n == 0 ? err : time_get(s, n - 1, out);
}

/* ---- adding and removing rows ---- */

/* Moves the *n rows that the tail has of one index to its file. After an error they stay in the tail. */
static enum err rows_write(struct segment *s, enum segment_file kind, uint32_t *n)
{
    uint32_t first = rows_in_file(s, kind);
    struct slice rows = slice_of(tail_rows(s, kind), (size_t)*n * row_size(kind));
    struct index_page *last;
    struct file *file;
    enum err err = segment_file(s, kind, &file);

    if (err || *n == 0)
        return err;
    err = file_write(file, (int64_t)first * row_size(kind), &rows, 1);
    s->unsynced |= (uint8_t)(1 << kind);
    last = page_find(s, kind, first / rows_per_page(kind));
    if (last)
        page_drop(last);
    if (!err)
        *n = 0;
    return err;
}

enum err segment_tail_write(struct segment *s)
{
    struct segment_tail *t = s->tail;
    enum err err;

    if (!t || (t->index_n == 0 && t->time_n == 0))
        return E_OK;
    err = rows_write(s, SEGMENT_INDEX, &t->index_n);
    return err ? err : rows_write(s, SEGMENT_TIME, &t->time_n);
}

enum err index_row_add(struct segment *s, struct index_row row)
{
    struct segment_tail *t = segment_tail(s);
    enum err err = t->index_n == INDEX_TAIL_MAX ? segment_tail_write(s) : E_OK;
    uint8_t *p;

    if (err)
        return err;
    p = t->index + (size_t)t->index_n++ * INDEX_ROW;
    put_be32(p, (uint32_t)(row.offset - s->base));
    put_be32(p + 4, (uint32_t)row.at);
    s->index_n++;
    s->indexed_at = (int32_t)row.at;
    return E_OK;
}

enum err time_row_add(struct segment *s)
{
    struct segment_tail *t;
    enum err err;
    uint8_t *p;

    if (s->max_indexed || s->max_timestamp < 0)
        return E_OK;
    t = segment_tail(s);
    err = t->time_n == INDEX_TAIL_MAX ? segment_tail_write(s) : E_OK;
    if (err)
        return err;
    p = t->time + (size_t)t->time_n++ * TIME_ROW;
    put_be64(p, (uint64_t)s->max_timestamp);
    put_be32(p + 8, (uint32_t)(s->max_timestamp_offset - s->base));
    s->time_n++;
    s->max_indexed = true;
    return E_OK;
}

static enum err rows_keep(struct segment *s, enum segment_file kind, uint32_t n)
{
    int64_t size, bytes = (int64_t)n * row_size(kind);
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
