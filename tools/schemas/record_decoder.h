/* Turns a record's key or value into one line of JSON, if it is
 *   - Avro, protobuf or JSON with the id of its schema, in front of it or in a header,
 *   - Kafka Connect's envelope {"schema":…,"payload":…}, which becomes its payload, or
 *   - a key of 4 or 8 bytes that is no text, which is taken as one of Java's integers.
 * One of Java's longs may look like an id and three bytes. So 8 bytes need a schema of the topic's own subject, except for a value with
 * fields.
 *
 * Loop:   the main thread. It waits for the registry when it meets a new id.
 * Memory: the cache of schemas is emptied when it has grown beyond 32 MiB.
 * Always: after the first failure, an unavailable registry takes at most a tenth of the time. */
#pragma once
#include "proto/schema_id.h"
#include "tools/schemas/registry_client.h"

struct record_part {
    const char *topic;
    struct slice data;
    bool is_key;
    struct slice header; /* the value of the record's last schema header for this part; null: it has none */
};

/* All zero: the bytes need no decoding. */
struct decoded {
    struct slice json;
    const char *error;
    bool is_temporary; /* the registry is to blame for the error, and not the record */
};

struct record_decoder;
/* `get_registry` isn't called before a record needs a schema. */
struct record_decoder *record_decoder_new(struct heap *heap,
                                          struct registry_client *(*get_registry)(void *arg), void *arg);
void record_decoder_drop(struct record_decoder *d); /* NULL is fine */
/* The result lies in the arena. */
struct decoded record_decoder_run(struct record_decoder *d, struct record_part part, struct arena *a);
