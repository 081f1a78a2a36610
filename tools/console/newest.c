#include "tools/console/newest.h"
#include <stdlib.h>

enum { WIDENING = 4 }; /* Each window is this many times as wide as the one before. */

void newest_init(struct newest *n, struct heap *heap, int wanted)
{
    *n = (struct newest){.heap = heap, .wanted = wanted};
}

static void free_texts(struct newest *n, const struct newest_record *v, int count)
{
    for (int i = 0; i < count; i++)
        heap_free(n->heap, (void *)v[i].text.p);
}

void newest_drop(struct newest *n)
{
    each (part, n->parts) {
        free_texts(n, part->window.v, part->window.n);
        vector_drop(n->heap, &part->window);
        vector_drop(n->heap, &part->recent);
    }
    free_texts(n, n->records.v, n->records.n);
    vector_drop(n->heap, &n->records);
    vector_drop(n->heap, &n->parts);
}

void newest_add_partition(struct newest *n, int64_t begin, int64_t end)
{
    *vector_add(n->heap, &n->parts) = (struct newest_part){
        .from = end, .to = end, .first = end, .begin = min(begin, end), .oldest_ms = INT64_MAX};
}

/* Returns the greatest timestamp of this record and of those in the NEWEST_LOOK_BACK offsets before it.
 * Remembers the record for the next call. */
static int64_t look_back(struct newest *n, struct newest_part *p, int64_t offset, int64_t time_ms)
{
    *vector_add(n->heap, &p->recent) = (struct newest_record){.offset = offset, .time_ms = time_ms};
    while (p->recent.v[0].offset < offset - NEWEST_LOOK_BACK)
        vector_remove(&p->recent, 0, 1);
    each (recent, p->recent)
        time_ms = max(time_ms, recent->time_ms);
    return time_ms;
}

void newest_add(struct newest *n, struct newest_record record)
{
    struct newest_part *p = &n->parts.v[record.part];

    record.time_ms = look_back(n, p, record.offset, record.time_ms);
    if (record.offset < p->first)
        return;
    /* A wide window may be full of records, but only its last `wanted` ones can be among the newest. */
    if (p->window.n == 2 * n->wanted) {
        free_texts(n, p->window.v, n->wanted);
        vector_remove(&p->window, 0, n->wanted);
    }
    record.text = heap_copy(n->heap, record.text);
    *vector_add(n->heap, &p->window) = record;
}

static int record_order(const void *left, const void *right)
{
    const struct newest_record *a = left, *b = right;

    if (a->time_ms != b->time_ms)
        return a->time_ms < b->time_ms ? -1 : 1;
    if (a->part != b->part)
        return a->part - b->part;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

/* Moves the window's records to the candidates, the last record first. A record counts as no newer than those
 * after it, so that sorting by time keeps the order of the partition's offsets. */
static void merge_window(struct newest *n, struct newest_part *p)
{
    while (p->window.n > 0) {
        struct newest_record record = p->window.v[--p->window.n];

        p->oldest_ms = min(p->oldest_ms, record.time_ms);
        record.time_ms = p->oldest_ms;
        *vector_add(n->heap, &n->records) = record;
    }
}

/* Drops all candidates but the newest n->wanted. A partition needs no more reading if one of its records is
 * dropped or is the oldest that stays, because its unread records are older still. */
static void keep_newest(struct newest *n)
{
    const int excess = n->records.n - n->wanted;

    if (n->records.n > 0)
        qsort(n->records.v, (size_t)n->records.n, sizeof(*n->records.v), record_order);
    for (int i = 0; i <= excess; i++) {
        struct newest_part *p = &n->parts.v[n->records.v[i].part];

        p->begin = p->first;
    }
    if (excess > 0) {
        free_texts(n, n->records.v, excess);
        vector_remove(&n->records, 0, excess);
    }
}

bool newest_next_windows(struct newest *n)
{
    bool more = false;

    each (part, n->parts)
        merge_window(n, part);
    keep_newest(n);
    if (n->width == 0 && n->parts.n > 0)
        n->width = n->wanted / n->parts.n + 2; /* an equal share, rounded up, and a transaction marker */
    else if (n->width < INT64_MAX / WIDENING)
        n->width *= WIDENING;
    each (p, n->parts) {
        p->to = p->first;
        p->first = max(p->begin, p->to - n->width);
        p->from = max(p->begin, p->first - NEWEST_LOOK_BACK);
        p->recent.n = 0;
        more |= p->from < p->to;
    }
    return more;
}
