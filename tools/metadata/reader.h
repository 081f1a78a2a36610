/* Reads metadata records one by one from a source of batches, whether weir or Apache Kafka wrote them.
 *
 * Loop:   the main thread.
 * Memory: one batch. What an item points to lives until the next call.
 * Always: a batch's checksum is checked before its records are decoded. Damaged input is an error, and never
 *         fails an assertion. After an error, `why` names the file and the position, and no more records
 *         come. */
#pragma once
#include "metadata/batches.h"
#include "tools/metadata/source.h"

enum { META_RECORD_MAX = 16 << 20 }; /* the largest record that is decompressed */

struct meta_item {
    struct meta_batch batch;
    int64_t offset;
    int64_t time_ms;
    int32_t epoch;
    bool first, last; /* the record is the first, or the last, of its batch */
    bool is_control;
    struct slice key, value;       /* the record's bytes, as they are stored */
    struct record_message message; /* the decoded value, unless is_control */
};

struct meta_reader {
    struct tool *t;
    struct meta_source *source;
    struct codec_cache *codecs;
    struct meta_batch batch;
    struct record_iter it;
    bool in_batch;
    int32_t seen; /* records read from this batch so far */
    struct arena arena;
    bool torn;       /* the error is that a file ends inside a batch */
    const char *why; /* the error message; NULL if there was no error */
};
/* Prepares `r` for reading the metadata records in the batches of `source`. The reader takes ownership of
 * `source`. */
void meta_reader_open(struct meta_reader *r, struct tool *t, struct meta_source *source);
/* Reads the next record. Returns false at the end, or after an error, which is then in r->why. */
bool meta_reader_next(struct meta_reader *r, struct meta_item *out);
void meta_reader_close(struct meta_reader *r);

/* Converts the item into a record that can be applied to the metadata image. Returns false if the item
 * doesn't change the image. */
bool meta_item_record(const struct meta_item *i, struct arena *a, struct meta_record *out);
enum control_type meta_control_type(const struct meta_item *i);
/* Returns the item's location for messages: "FILE, position 1234, offset 56". */
const char *meta_item_where(const struct meta_item *i, struct arena *a);
/* meta_item_name() returns the record type as Kafka prints it, such as "TOPIC_RECORD". meta_item_json()
 * appends the content as one line of JSON, without secrets. */
const char *meta_item_name(const struct meta_item *i, struct arena *a);
void meta_item_json(const struct meta_item *i, struct arena *a, struct bytes *out);
