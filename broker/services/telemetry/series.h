/* Keeps the latest value of each metric that clients have pushed, and writes the values as text for
 * Prometheus. As in Prometheus, a "series" is a metric's name with one set of labels, a "family" is all
 * series of one metric, and a "scrape" is one reading of all series. This code does no I/O, and telemetry.c
 * sets its limits.
 * Loop:   only one loop at a time may use a table.
 * Order:  a scrape is written piece by piece, and the table may change between the pieces.
 * Always: a scrape has each metric in one block, and no series twice. A scrape has every series that exists
 *         from the scrape's beginning to its end. */
#pragma once
#include "base/containers/list.h"
#include "base/containers/map.h"
#include "broker/services/telemetry/payload.h"

struct series_table {
    struct heap *heap;
    struct map series;   /* by name and labels */
    struct map families; /* the series of each metric, by its name */
    struct list scrapes;
    uint64_t serial; /* the serial number of the newest series */
    struct bytes key;
};

/* The series of one client. */
struct series_set {
    /* The text with which the labels of all this client's series begin, such as
     * {user="a",client_instance_id="b". No other client has the same text. */
    struct slice labels;
    struct list series;
    size_t bytes; /* the sum of series_cost() over the client's series */
};

void series_table_init(struct series_table *t, struct heap *heap, uint64_t seed);
void series_table_drop(struct series_table *t); /* every series_set must be empty by then */

/* Returns the memory that a series for `sample` takes, on the assumption that its metric has no other
 * series. */
size_t series_cost(const struct series_set *set, const struct sample *sample);
/* Replaces a client's series with those of `samples`: series that aren't among the samples are removed. New
 * series are added only while the set stays within `bytes_max`. Returns the number of samples that were
 * dropped because of that limit. */
int series_replace(struct series_table *t, struct series_set *set, const struct samples *samples,
                   size_t bytes_max);
void series_clear(struct series_table *t, struct series_set *set);

struct scrape {
    struct series_table *table;
    struct list link;
    /* The table's serial number when the scrape began. Newer series and metrics are left out, because the
     * scrape may have written them already, before they were removed and added again. */
    uint64_t serial;
    uint32_t family_at;  /* the cursor of map_next() in the table's `families` */
    struct series *next; /* the next series to write; NULL to go on to the next metric */
};
void scrape_begin(struct scrape *s, struct series_table *t);
/* Appends about `len` bytes of the clients' metrics to `to`, as complete lines of text for Prometheus.
 * Returns false when all metrics are written. */
bool scrape_write_next(struct scrape *s, struct bytes *to, size_t len);
void scrape_end(struct scrape *s);
