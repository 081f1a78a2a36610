/* The latest values of all series that clients have pushed, and their text for Prometheus. Pure; telemetry.c sets the limits.
 * Loop:   one at a time.
 * Order:  a scrape is written piece by piece, and the table may change between the pieces.
 * Always: a scrape has each metric in one block, and no series twice. It has every series that exists from its beginning to its end. */
#pragma once
#include "base/containers/list.h"
#include "base/containers/map.h"
#include "broker/services/telemetry/payload.h"

struct series_table {
    struct heap *heap;
    struct map series;   /* by name and labels */
    struct map families; /* the series of each metric, by its name */
    struct list scrapes;
    uint64_t serial; /* of the newest series */
    struct bytes key;
};

/* The series of one client. */
struct series_set {
    /* The labels that all its series begin with. No other set has them: {user="a",client_instance_id="b". */
    struct slice labels;
    struct list series;
    size_t bytes; /* the sum of their series_cost() */
};

void series_table_init(struct series_table *t, struct heap *heap, uint64_t seed);
void series_table_drop(struct series_table *t); /* all sets must be empty */

/* The memory of a series, on the assumption that its metric has no other series. */
size_t series_cost(const struct series_set *set, const struct sample *sample);
/* Gives the set the series of the samples, and removes its others. New series are added only while the set stays within `bytes_max`.
 * Returns the number of samples that were dropped for that reason. */
int series_replace(struct series_table *t, struct series_set *set, const struct samples *samples,
                   size_t bytes_max);
void series_clear(struct series_table *t, struct series_set *set);

struct scrape {
    struct series_table *table;
    struct list link;
    /* Newer series and families are left out: they may have been written before they were added again. */
    uint64_t serial;
    uint32_t family_at;  /* for map_next() */
    struct series *next; /* NULL: the next family */
};
void scrape_begin(struct scrape *s, struct series_table *t);
/* Appends about `len` bytes of complete lines. Returns false when all is written. */
bool scrape_write_next(struct scrape *s, struct bytes *to, size_t len);
void scrape_end(struct scrape *s);
