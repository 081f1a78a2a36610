/* Prints records for `weir consume` and `weir share-consume`: as Kafka's formatter properties say, or as
 * JSON.
 * Loop: any. Memory: a format borrows the values of its properties. */
#pragma once
#include "base/text/properties.h"
#include "tools/cli/flags.h"
#include "tools/cli/rows.h"
#include "tools/schemas/record_decoder.h"

struct record_format {
    bool timestamp, partition, offset, delivery, epoch, headers, key, value;
    const char *key_separator, *line_separator, *headers_separator, *null_literal;
};

struct printed_record {
    const char *topic;
    int32_t partition;
    int64_t offset, timestamp;
    enum { TIMESTAMP_NONE, TIMESTAMP_CREATE, TIMESTAMP_APPEND } timestamp_type;
    int delivery_count;      /* 0 if the record wasn't read through a share group */
    struct slice key, value; /* `p` is NULL for a null key or value */
    struct decoded decoded_key, decoded_value;
    /* Takes the next header from `headers`. Returns false if there are no more headers. */
    bool (*next_header)(void *headers, struct slice *key, struct slice *value);
    void *headers;
};

/* Fills `f` from the formatter properties, and also checks --key-deserializer and --value-deserializer.
 * Returns NULL, or an error message that is allocated in the arena. */
const char *record_format_init(struct record_format *f, const struct properties *p, const struct flags *flags,
                               struct arena *a);
void record_format_print(const struct record_format *f, struct rows *r, const struct printed_record *record);
