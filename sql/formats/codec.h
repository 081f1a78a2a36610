/* Turns the records of a source into rows, and rows into records.
 *
 * Memory: the source must outlive its decoder or encoder.
 * Errors: one that is retriable or an interruption is about the registry. Any other means that this record or row doesn't fit; its
 *         message names the column, and never has a value. */
#pragma once
#include "sql/formats/source.h"

struct sql_decoder;
/* `is_used` has a flag for each slot, or is NULL for all. The other slots are left alone, and needn't fit. */
struct sql_decoder *sql_decoder_new(struct heap *heap, struct sql_cluster *cluster,
                                    const struct sql_source *source, const bool *is_used);
void sql_decoder_drop(struct sql_decoder *d); /* NULL is fine */
/* Fills sql_source_slots() values, which lie in the arena or point into the record. ROWTIME follows the TIMESTAMP property. A record
 * without a value is a tombstone, and its value's columns are NULL. */
bool sql_decode(struct sql_decoder *d, const struct sql_record *record, struct arena *a,
                struct sql_value *row, bool *is_tombstone, struct sql_error *e);

/* The record's key as it is, or as it would be with its schema's id in front if a header names that schema. So a key stays the same when
 * its producer moves the id into a header. Fails only if the registry does. */
bool sql_key_with_id(struct sql_cluster *c, struct arena *a, const struct sql_record *r, struct slice *out,
                     struct sql_error *e);

/* Columns that come from a sample or a subject may lack fields of a record. A query misses such a field if it has a star for the source, or
 * takes the STRUCT around the field as a whole. Columns that a user has declared leave fields out on purpose. */
struct sql_unknown_field {
    const char *place; /* such as "the value" or "the column user"; NULL: there is no such field */
    const char *name;  /* printable. It is a part of the record, so it doesn't belong into a log */
};
#define SQL_UNKNOWN_FIELD_ADVICE "to get such fields, declare them with CREATE STREAM or CREATE TABLE"
/* From now on the decoder looks for the fields that a query with these demands misses, in the used columns. NULL: for all. Returns whether
 * there can be any. */
bool sql_decoder_watch(struct sql_decoder *d, const struct sql_demand *demands);
/* The first such field of the record that was decoded last. It is valid as long as that record's row. */
struct sql_unknown_field sql_decoder_unknown_field(const struct sql_decoder *d);

/* A row on its way to a topic or a client. */
struct sql_change {
    const struct sql_value *values; /* one for each column */
    int64_t timestamp;
    int64_t window_start, window_end;
    bool is_tombstone;
    bool has_no_key; /* which differs from a key whose columns are NULL */
    /* Only for a client of a table: bytes that name the row, even if SELECT leaves its key out. */
    struct slice group;
};

struct sql_encoder;
struct sql_encoder *sql_encoder_new(struct heap *heap, struct sql_cluster *cluster,
                                    const struct sql_source *source);
void sql_encoder_drop(struct sql_encoder *w); /* NULL is fine */
/* The record is valid until the next call. Its partition is -1, and its timestamp follows the TIMESTAMP property. */
bool sql_encode(struct sql_encoder *w, const struct sql_change *change, struct sql_record *out,
                struct sql_error *e);
/* Gives the record of the last sql_encode() the headers of the record that has caused it. A key or a value counts as copied if it has the
 * format KAFKA, and the same bytes in both records. */
void sql_encoder_pass_headers(struct sql_encoder *w, const struct sql_record *cause, struct sql_record *out);
/* Leaves out the headers that schema_header_is_stale() names. */
void sql_drop_stale_headers(struct arena *a, struct sql_record *r, bool copies_key, bool copies_value);
/* Whether the result of sql_encoder_pass_headers() can depend on the key and the value of this cause. */
bool sql_has_schema_header(const struct sql_record *r);
