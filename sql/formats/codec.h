/* Decodes the Kafka records of a stream or table (a *source*) into SQL rows, and encodes rows into records.
 *
 * Memory: the source must outlive its decoder or encoder.
 * Errors: a retriable error or an interruption comes from a request to the schema registry. Any other error
 *         means that this record or row doesn't fit the source's columns or format. Its message names the
 *         column, and never contains the data. */
#pragma once
#include "sql/formats/source.h"

struct sql_decoder;
/* Creates a decoder for the records of a stream or table. `is_used` has a flag for each of the
 * sql_source_slots() values of a row, or is NULL to decode all values. The decoder doesn't set the unused
 * values, and doesn't fail if a record's fields for those values have the wrong type. */
struct sql_decoder *sql_decoder_new(struct heap *heap, struct sql_cluster *cluster,
                                    const struct sql_source *source, const bool *is_used);
void sql_decoder_drop(struct sql_decoder *d); /* Frees the decoder. `d` may be NULL. */
/* Decodes a record into the sql_source_slots() values of `row`. The values are allocated in the arena, or
 * point into the record. ROWTIME comes from the column that the source's TIMESTAMP property names, if there
 * is one. A record without a value is a tombstone, and the columns of its value are NULL. */
bool sql_decode(struct sql_decoder *d, const struct sql_record *record, struct arena *a,
                struct sql_value *row, bool *is_tombstone, struct sql_error *e);
/* Returns the id of the registry's schema with which the decoder has last read a key or a value, or 0. */
int32_t sql_decoder_schema_id(const struct sql_decoder *d, enum sql_column_part part);

/* Sets *out to the record's key. If a header names the key's schema, *out gets that schema's id in front, as
 * in Confluent's usual framing. So a key compares the same after its producer has moved the schema id into a
 * header. Fails only if the registry fails. */
bool sql_key_with_id(struct sql_cluster *c, struct arena *a, const struct sql_record *r, struct slice *out,
                     struct sql_error *e);

/* A field of a record for which the source has no column. That can happen if the columns were inferred from
 * sample records or from a schema subject. The query's result then lacks the field, if the query selects *
 * from the source, or selects the whole STRUCT around the field. Columns that a user has declared leave
 * fields out on purpose, so such fields don't count. */
struct sql_unknown_field {
    /* Where the field is, such as "the value" or "the column user"; NULL if there is no unknown field. */
    const char *place;
    /* The field's name, made printable; it is part of the record's data, so it must not be logged. */
    const char *name;
};
#define SQL_UNKNOWN_FIELD_ADVICE "to get such fields, declare them with CREATE STREAM or CREATE TABLE"
/* Makes the decoder look, from now on, for fields of a record that the used columns lack (struct
 * sql_unknown_field). `demands` says of which columns the query needs all fields; NULL means all columns.
 * Returns false if no record can have such a field. */
bool sql_decoder_watch(struct sql_decoder *d, const struct sql_demand *demands);
/* Returns the first field of the last decoded record for which the stream or table has no column. The
 * result's `place` is NULL if there is no such field. The result is valid as long as that record's row. */
struct sql_unknown_field sql_decoder_unknown_field(const struct sql_decoder *d);

/* A row on its way to a topic or a client. */
struct sql_change {
    const struct sql_value *values; /* one for each column */
    int64_t timestamp;
    int64_t window_start, window_end;
    bool is_tombstone;
    bool has_no_key; /* the record's key is null, which differs from a key whose columns are NULL */
    /* Only if a table's changes go to a client: bytes that identify the table's row, even if SELECT leaves
     * the key out. */
    struct slice group;
};

struct sql_encoder;
struct sql_encoder *sql_encoder_new(struct heap *heap, struct sql_cluster *cluster,
                                    const struct sql_source *source);
void sql_encoder_drop(struct sql_encoder *w); /* Frees the encoder. `w` may be NULL. */
/* Encodes a row into a record, which is valid until the next call. The record's partition is -1. Its
 * timestamp comes from the column that the source's TIMESTAMP property names, if there is one. */
bool sql_encode(struct sql_encoder *w, const struct sql_change *change, struct sql_record *out,
                struct sql_error *e);
/* Gives `out`, the result of the last sql_encode(), the headers of the input record `cause`. A header that
 * names the schema of the key or value is passed on only if that key or value was copied: it has the format
 * KAFKA, and the same bytes in both records. */
void sql_encoder_pass_headers(struct sql_encoder *w, const struct sql_record *cause, struct sql_record *out);
/* Removes the headers that name the schema of the record's key or value, unless that key or value was copied
 * unchanged. See schema_header_is_stale(). */
void sql_drop_stale_headers(struct arena *a, struct sql_record *r, bool copies_key, bool copies_value);
/* Returns true if the record has a header that names a schema. Only then does sql_encoder_pass_headers()
 * depend on the record's key and value. */
bool sql_has_schema_header(const struct sql_record *r);
