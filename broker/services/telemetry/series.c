#include "broker/services/telemetry/series.h"
#include "base/check.h"
#include "base/text/prometheus.h"

enum { ENTRY_OVERHEAD = 80 }; /* the bytes that a map's row and the allocator add to each entry */

struct family {
    struct list series; /* the oldest first; never empty */
    uint64_t serial;
    bool is_counter;
    size_t len;
    char name[];
};

struct series {
    struct family *family;
    struct list in_family, in_set;
    uint64_t serial;
    double value;
    size_t cost, len;
    char text[]; /* name{labels} */
};

void series_table_init(struct series_table *t, struct heap *heap, uint64_t seed)
{
    *t = (struct series_table){.heap = heap};
    map_init(&t->series, heap, seed);
    map_init(&t->families, heap, seed);
    list_init(&t->scrapes);
    bytes_init(&t->key, heap);
}

void series_table_drop(struct series_table *t)
{
    ASSERT(t->series.count == 0 && list_empty(&t->scrapes));
    map_drop(&t->series);
    map_drop(&t->families);
    bytes_drop(&t->key);
}

size_t series_cost(const struct series_set *set, const struct sample *sample)
{
    return sizeof(struct family) + sizeof(struct series) + 2 * (ENTRY_OVERHEAD + sample->name.len) +
           set->labels.len + sample->labels.len;
}

static struct series *next_in_family(const struct series *s)
{
    return s->in_family.next == &s->family->series
               ? NULL
               : container_of(s->in_family.next, struct series, in_family);
}

/* Returns the series of this client's sample, or NULL. Either way, the series' text is left in t->key. */
static struct series *series_find(struct series_table *t, const struct series_set *set,
                                  const struct sample *sample)
{
    t->key.len = 0;
    bytes_add(&t->key, sample->name.p, sample->name.len);
    bytes_add(&t->key, set->labels.p, set->labels.len);
    bytes_add(&t->key, sample->labels.p, sample->labels.len);
    bytes_add(&t->key, "}", 1);
    return map_get(&t->series, bytes_slice(&t->key));
}

static struct series *series_add(struct series_table *t, struct series_set *set, const struct sample *sample,
                                 struct slice text)
{
    struct series *s = heap_alloc(t->heap, sizeof(*s) + text.len);
    struct family *f = map_get(&t->families, sample->name);

    t->serial++;
    if (!f) {
        f = heap_alloc(t->heap, sizeof(*f) + sample->name.len);
        *f = (struct family){.serial = t->serial, .is_counter = sample->is_counter, .len = sample->name.len};
        list_init(&f->series);
        memcpy(f->name, sample->name.p, f->len);
        map_put(&t->families, slice_of(f->name, f->len), f);
    }
    *s = (struct series){.family = f, .serial = t->serial, .cost = series_cost(set, sample), .len = text.len};
    memcpy(s->text, text.p, s->len);
    map_put(&t->series, slice_of(s->text, s->len), s);
    list_add(&f->series, &s->in_family);
    list_add(&set->series, &s->in_set);
    set->bytes += s->cost;
    return s;
}

static void series_remove(struct series_table *t, struct series_set *set, struct series *s)
{
    struct family *f = s->family;

    /* A running scrape may be about to write this series. */
    list_each (it, &t->scrapes) {
        struct scrape *scrape = container_of(it, struct scrape, link);

        if (scrape->next == s)
            scrape->next = next_in_family(s);
    }
    set->bytes -= s->cost;
    list_remove(&s->in_set);
    list_remove(&s->in_family);
    heap_free(t->heap, map_remove(&t->series, slice_of(s->text, s->len)));
    if (list_empty(&f->series))
        heap_free(t->heap, map_remove(&t->families, slice_of(f->name, f->len)));
}

void series_clear(struct series_table *t, struct series_set *set)
{
    list_each_safe (it, &set->series)
        series_remove(t, set, container_of(it, struct series, in_set));
}

int series_replace(struct series_table *t, struct series_set *set, const struct samples *samples,
                   size_t bytes_max)
{
    struct list kept;
    int dropped = 0;

    /* The series that have ended go first, so that their memory is free for new ones. */
    list_init(&kept);
    each (sample, *samples) {
        struct series *s = series_find(t, set, sample);

        if (s) {
            list_remove(&s->in_set);
            list_add(&kept, &s->in_set);
        }
    }
    series_clear(t, set);
    list_take(&set->series, &kept);

    each (sample, *samples) {
        struct series *s = series_find(t, set, sample);

        if (!s && set->bytes + series_cost(set, sample) <= bytes_max)
            s = series_add(t, set, sample, bytes_slice(&t->key));
        if (s)
            s->value = sample->is_delta ? s->value + sample->value : sample->value;
        else
            dropped++;
    }
    return dropped;
}

/* ---- scrapes ---- */

void scrape_begin(struct scrape *s, struct series_table *t)
{
    *s = (struct scrape){.table = t, .serial = t->serial};
    list_add(&t->scrapes, &s->link);
}

bool scrape_write_next(struct scrape *s, struct bytes *to, size_t len)
{
    for (const size_t end = to->len + len; to->len < end;) {
        /* A series or family that is newer than the scrape is left out, because the scrape may have written
         * an earlier one with the same text. */
        if (s->next && s->next->serial <= s->serial) {
            bytes_add(to, s->next->text, s->next->len);
            prometheus_write_value(to, s->next->value);
            s->next = next_in_family(s->next);
            continue;
        }
        const struct family *f = map_next(&s->table->families, &s->family_at);
        if (!f || f->serial > s->serial)
            return false;
        bytes_printf(to, "# TYPE %.*s %s\n", (int)f->len, f->name, f->is_counter ? "counter" : "gauge");
        s->next = list_first(&f->series, struct series, in_family);
    }
    return true;
}

void scrape_end(struct scrape *s)
{
    list_remove(&s->link);
}
