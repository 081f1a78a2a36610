/* Gives the columns of a record. It parses a value once, and only if a field is asked for.
 *
 * A sampled field is what SQLite's `value ->> 'field'` gives. A declared field is converted to its type, and its name may have another
 * case in the value. If a value has a name twice, the first counts.
 * Delimited fields may be in double quotes, as in RFC 4180. An empty field without quotes is NULL.
 * `headers` is a JSON object with all headers in their order, even if names repeat. A value is text, null or {"hex":"00ff"}.
 * Memory: the schema must outlive the decoder, unchanged. */
#pragma once
#include "tools/sql/common/cluster.h"
#include "tools/sql/common/output.h"
#include "tools/sql/tables/schema.h"

/* What has become NULL. A decoder adds to these at most once for each sql_decoder_load(). Tombstones aren't counted. */
struct sql_bad_values {
    int64_t malformed; /* values that aren't JSON, or don't have the declared number of delimited fields */
    int64_t mistyped;  /* records with a field that doesn't fit its declared type */
};

struct sql_decoder;
struct sql_decoder *sql_decoder_new(struct heap *heap, const struct sql_schema *schema,
                                    struct sql_bad_values *bad); /* NULL: nothing is counted */
void sql_decoder_drop(struct sql_decoder *d);                    /* NULL is fine */
/* Borrows the record's bytes until the next call. */
void sql_decoder_load(struct sql_decoder *d, const struct sql_record *record);
/* The bytes of the result are valid until the next sql_decoder_load(). They don't end in a NUL. */
struct sql_value sql_decoder_column(struct sql_decoder *d, int column);
