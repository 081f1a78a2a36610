/* Turns a record's key or value into one line of JSON, if it is
 *   - Avro, protobuf or JSON after the id of its schema,
 *   - Kafka Connect's envelope {"schema":…,"payload":…}, which becomes its payload, or
 *   - a key of 4 or 8 bytes that is no text, which is taken as one of Java's integers.
 *
 * Loop:   the main thread. It waits for the registry when it meets a new id.
 * Memory: the cache of schemas is emptied when it has grown beyond 32 MiB.
 * Always: after the first failure, an unavailable registry takes at most a tenth of the time. */
#pragma once
#include "tools/schemas/registry_client.h"

enum record_part { PART_KEY, PART_VALUE };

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
struct decoded record_decoder_run(struct record_decoder *d, enum record_part part, struct slice data,
                                  struct arena *a);
