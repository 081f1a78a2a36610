/* Searches and truncates the two index files of a segment, .index and .timeindex, through a few cached pages.
 * segment.c appends to them. */
#include "base/check.h"
#include "log/log_internal.h"
#include "proto/bigend.h"

static uint32_t row_size(enum segment_file kind)
{
    return kind == SEGMENT_INDEX ? INDEX_ROW : TIME_ROW;
}

static uint32_t rows_per_page(enum segment_file kind)
{
    return (uint32_t)sizeof((struct index_page *)0)->bytes / row_size(kind);
}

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
    size_t got;
    enum err err = segment_file(s, kind, &file);

    if (err)
        return err;
    page = heap_alloc(env->heap, sizeof *page);
    page->segment = s;
    page->kind = kind;
    page->number = number;
    err = file_read(file, (int64_t)number * rows_per_page(kind) * row_size(kind), page->bytes,
                    (size_t)rows_per_page(kind) * row_size(kind), &got);
    if (err) {
        heap_free(env->heap, page);
        return err;
    }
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

/* Returns the bytes of row i, which must be in the file and not in the tail. */
static enum err row_find(struct segment *s, enum segment_file kind, uint32_t i, const uint8_t **out)
{
    uint32_t number = i / rows_per_page(kind);
    struct index_page *page = s->pages;
    enum err err;

    while (page && (page->kind != kind || page->number != number))
        page = page->next;
    if (page)
        page_touch(page);
    else {
        err = page_load(s, kind, number, &page);
        if (err)
            return err;
    }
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
    uint32_t in_file = s->index_n - (s->tail ? s->tail->index_n : 0);
    const uint8_t *p;
    enum err err;

    ASSERT(i < s->index_n);
    if (i >= in_file) {
        *out = s->tail->index[i - in_file];
        return E_OK;
    }
    err = row_find(s, SEGMENT_INDEX, i, &p);
    if (!err)
        *out = (struct index_row){.offset = s->base + get_be32(p), .at = get_be32(p + 4)};
    return err;
}

enum err time_get(struct segment *s, uint32_t i, struct time_row *out)
{
    uint32_t in_file = s->time_n - (s->tail ? s->tail->time_n : 0);
    const uint8_t *p;
    enum err err;

    ASSERT(i < s->time_n);
    if (i >= in_file) {
        *out = s->tail->time[i - in_file];
        return E_OK;
    }
    err = row_find(s, SEGMENT_TIME, i, &p);
    if (!err)
        *out = (struct time_row){.timestamp = (int64_t)get_be64(p), .offset = s->base + get_be32(p + 8)};
    return err;
}

/* Narrows the binary search to the tail or to the most recently used page, if `offset` lies in one of them. */
static void narrow_search_range(const struct segment *s, int64_t offset, uint32_t *low, uint32_t *high)
{
    const struct index_page *page = s->pages;
    uint32_t first;

    if (s->tail && s->tail->index_n > 0 && s->tail->index[0].offset <= offset) {
        *low = s->index_n - s->tail->index_n;
        return;
    }
    if (!page || page->kind != SEGMENT_INDEX || page->rows == 0)
        return;
    first = page->number * rows_per_page(SEGMENT_INDEX);
    if (first + page->rows <= *high && s->base + get_be32(page->bytes) <= offset &&
        offset < s->base + get_be32(page->bytes + (size_t)(page->rows - 1) * INDEX_ROW)) {
        *low = first;
        *high = first + page->rows;
    }
}

enum err index_floor(struct segment *s, int64_t offset, struct index_row *out)
{
    uint32_t low = 0, high;
    struct index_row row;
    enum err err = index_load_row_counts(s);

    *out = (struct index_row){.offset = s->base};
    if (err)
        return err;
    high = s->index_n;
    narrow_search_range(s, offset, &low, &high);
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;

        err = index_get(s, mid, &row);
        if (err)
            return err;
        if (row.offset <= offset) {
            *out = row;
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return E_OK;
}

enum err index_offset_at_position(struct segment *s, int64_t at, int64_t *offset)
{
    uint32_t low = 0, high;
    struct index_row row;
    enum err err = index_load_row_counts(s);

    *offset = INT64_MAX;
    for (high = err ? 0 : s->index_n; low < high;) {
        uint32_t mid = low + (high - low) / 2;

        err = index_get(s, mid, &row);
        if (err)
            return err;
        if (row.at < at) {
            low = mid + 1;
        } else {
            *offset = row.offset;
            high = mid;
        }
    }
    return err;
}

enum err time_floor(struct segment *s, int64_t timestamp, struct time_row *out)
{
    uint32_t low = 0, high;
    struct time_row row;
    enum err err = index_load_row_counts(s);

    *out = (struct time_row){.timestamp = -1, .offset = s->base};
    if (err)
        return err;
    high = s->time_n;
    while (low < high) {
        uint32_t mid = low + (high - low) / 2;

        err = time_get(s, mid, &row);
        if (err)
            return err;
        if (row.timestamp <= timestamp) {
            *out = row;
            low = mid + 1;
        } else {
            high = mid;
        }
    }
    return E_OK;
}

/* Counts the leading rows whose offset is below `offset`. The time index is sorted by offset too. */
static enum err count_rows_below(struct segment *s, enum segment_file kind, int64_t offset, uint32_t *n)
{
    uint32_t low = 0, high = kind == SEGMENT_INDEX ? s->index_n : s->time_n;

    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        struct index_row row = {0};
        struct time_row time = {0};
        enum err err = kind == SEGMENT_INDEX ? index_get(s, mid, &row) : time_get(s, mid, &time);

        if (err)
            return err;
        if ((kind == SEGMENT_INDEX ? row.offset : time.offset) < offset)
            low = mid + 1;
        else
            high = mid;
    }
    *n = low;
    return E_OK;
}

enum err index_truncate(struct segment *s, int64_t offset)
{
    struct file *file;
    uint32_t index_n = 0, time_n = 0;
    enum err err = segment_tail_write(s);

    if (!err)
        err = index_load_row_counts(s);
    if (!err)
        err = count_rows_below(s, SEGMENT_INDEX, offset, &index_n);
    if (!err)
        err = count_rows_below(s, SEGMENT_TIME, offset, &time_n);
    index_pages_drop(s);
    if (!err)
        err = segment_file(s, SEGMENT_INDEX, &file);
    if (!err)
        err = file_resize(file, (int64_t)index_n * INDEX_ROW);
    if (!err)
        err = segment_file(s, SEGMENT_TIME, &file);
    if (!err)
        err = file_resize(file, (int64_t)time_n * TIME_ROW);
    if (err)
        return err;
    s->index_n = index_n;
    s->time_n = time_n;
    s->unsynced |= 1 << SEGMENT_INDEX | 1 << SEGMENT_TIME;
    heap_free(s->log->env->heap, s->tail); /* its time_last is stale now */
    s->tail = NULL;
    return E_OK;
}
