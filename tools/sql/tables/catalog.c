#include "tools/sql/tables/catalog.h"
#include "tools/cli/flags.h"
#include "tools/sql/tables/scan.h"
#include <stdlib.h>
#include <sys/param.h>

/* ---- declarations ---- */

static struct sql_source copy_source(struct arena *a, const struct sql_source *source)
{
    struct sql_source copy = *source;

    copy.name = arena_str(a, SLICE(source->name));
    copy.topic = arena_str(a, SLICE(source->topic));
    copy.schema = (struct sql_schema){.delimiter = source->schema.delimiter};
    for (int i = 0; i < source->schema.n; i++) {
        struct sql_column column = source->schema.v[i];

        column.name = arena_str(a, SLICE(column.name));
        *vector_add(a, &copy.schema) = column;
    }
    return copy;
}

bool sql_catalog_declare(struct sql_catalog *c, const struct sql_source *source, struct slice place,
                         struct sql_error *e)
{
    const struct sql_source *old = sql_catalog_find(c, source->name);

    if (old)
        return sql_fail_at(e, place, "%s is declared already; DROP %s forgets a declaration", old->name,
                           old->is_table ? "TABLE" : "STREAM");
    *vector_add(&c->arena, c) = copy_source(&c->arena, source);
    return true;
}

const struct sql_source *sql_catalog_find(const struct sql_catalog *c, const char *name)
{
    for (int i = 0; i < c->n; i++)
        if (sqlite3_stricmp(c->v[i].name, name) == 0)
            return &c->v[i];
    return NULL;
}

void sql_catalog_forget(struct sql_catalog *c, const char *name)
{
    const struct sql_source *source = sql_catalog_find(c, name);

    if (source)
        vector_remove(c, (int)(source - c->v), 1);
}

/* ---- names ---- */

bool sql_topic_check(struct sql_database *d, const char *topic, struct slice place, struct sql_error *e)
{
    struct sql_topics topics = {0};
    VECTOR(const char *) names = {0};
    int32_t partitions;

    if (!sql_cluster_count_partitions(d->cluster, topic, &partitions, e))
        return false;
    if (partitions > 0)
        return true;
    if (!sql_cluster_list_topics(d->cluster, &d->arena, &topics, e))
        return false;
    for (int i = 0; i < topics.n; i++)
        *vector_add(&d->arena, &names) = topics.v[i].name;
    for (int i = 0; i < d->catalog->n; i++)
        *vector_add(&d->arena, &names) = d->catalog->v[i].name;

    const char *similar = closest_spelling(topic, names.v, names.n);
    if (similar && strcmp(similar, topic) != 0)
        return sql_fail_at(e, place, "there is no topic %s; did you mean %s?", topic, similar);
    return sql_fail_at(e, place, "there is no topic %s; SHOW TOPICS lists the topics", topic);
}

struct sql_source *sql_source_find(struct sql_database *d, const char *name, struct slice place,
                                   struct sql_error *e)
{
    const struct sql_source *declared = sql_catalog_find(d->catalog, name);
    int32_t partitions = 0;

    for (int i = 0; i < d->sources.n; i++)
        if (strcmp(d->sources.v[i]->name, name) == 0)
            return d->sources.v[i];
    if (!declared && !sql_topic_check(d, name, place, e))
        return NULL;
    if (declared && strcmp(declared->name, name) != 0 && strcmp(declared->topic, name) != 0 &&
        !sql_cluster_count_partitions(d->cluster, name, &partitions, e))
        return NULL;

    struct sql_source *source = arena_alloc(&d->arena, sizeof(*source));
    name = arena_str(&d->arena, SLICE(name));
    if (declared && partitions == 0) {
        *source = copy_source(&d->arena, declared);
    } else {
        *source = (struct sql_source){.topic = name, .needs_sample = true};
        sql_schema_init(&d->arena, &source->schema);
    }
    source->name = name;
    return *vector_add(&d->arena, &d->sources) = source;
}

/* ---- samples ---- */

/* The limits of one read. A broker sends up to a MiB for each partition, however few records are wanted. */
enum { SAMPLE_VALUES = 1000, SAMPLE_BYTES = 8 << 20, SAMPLE_PARTITIONS = 8, SAMPLE_TOMBSTONES = 100000 };

struct sample {
    struct arena arena;
    VECTOR(struct sql_record);
};

static bool read_sample(struct sql_database *d, const struct sql_ranges *ranges, struct sample *s,
                        struct sql_error *e)
{
    size_t bytes_max = s->arena.used + SAMPLE_BYTES;
    enum sql_read read = SQL_READ_END;
    struct sql_reader *reader;
    struct sql_record record;
    int tombstones = 0;

    if (!sql_scan_open(d, ranges, &reader, e))
        return false;
    while (s->n < SAMPLE_VALUES && s->arena.used < bytes_max && tombstones < SAMPLE_TOMBSTONES &&
           (read = sql_scan_next(d, reader, &record, e)) == SQL_READ_RECORD) {
        record.value = arena_copy(&s->arena, record.value);
        if (record.value.p)
            *vector_add(&s->arena, s) = record;
        else
            tombstones++;
    }
    sql_reader_close(reader);
    return read != SQL_READ_FAILED;
}

/* Reads both ends of a few partitions, which are spread evenly over those that have records. */
static bool read_ends(struct sql_database *d, const struct sql_ranges *all, struct sample *s,
                      struct sql_error *e)
{
    struct sql_ranges oldest = sql_ranges_copy(d, all), newest = sql_ranges_copy(d, all);
    int filled = 0;

    for (int i = 0; i < all->n; i++)
        filled += all->v[i].start < all->v[i].end;
    int step = howmany(filled, SAMPLE_PARTITIONS), share = SAMPLE_VALUES / 2 / howmany(filled, step);
    for (int i = 0, seen = 0; i < all->n; i++) {
        int64_t size = all->v[i].end - all->v[i].start;
        int64_t wanted = size > 0 && seen++ % step == 0 ? MIN(size, share) : 0;

        newest.v[i].start = all->v[i].end - wanted;
        oldest.v[i].end = all->v[i].start + MIN(wanted, size - wanted);
    }
    return read_sample(d, &oldest, s, e) && read_sample(d, &newest, s, e);
}

static int compare_positions(const void *left, const void *right)
{
    const struct sql_record *a = left, *b = right;

    if (a->offset != b->offset)
        return a->offset < b->offset ? -1 : 1;
    return a->partition - b->partition;
}

bool sql_source_sample(struct sql_database *d, struct sql_source *source, struct sql_error *e)
{
    struct sample sample = {0};
    struct sql_ranges all;

    if (!source->needs_sample)
        return true;
    if (!sql_ranges_find(d, source->topic, &all, e))
        return false;
    arena_init(&sample.arena, d->heap, SIZE_MAX);
    bool ok = sql_ranges_size(&all) <= SAMPLE_VALUES || read_ends(d, &all, &sample, e);
    if (ok && sample.n == 0) /* the topic is small, or its ends have only gaps and tombstones */
        ok = read_sample(d, &all, &sample, e);
    /* The order of the columns must not depend on which partition has arrived first. */
    if (sample.n > 0)
        qsort(sample.v, (size_t)sample.n, sizeof(*sample.v), compare_positions);
    for (int i = 0; ok && i < sample.n; i++)
        sql_schema_sample(&d->arena, &source->schema, sample.v[i].value);
    arena_drop(&sample.arena);
    source->needs_sample = !ok;
    if (source->schema.n > SQL_BUILT_IN_COLUMNS) /* or else it explains why there are no fields */
        d->undecoded.message[0] = 0;
    d->progress = (struct sql_progress){0};
    return ok;
}
