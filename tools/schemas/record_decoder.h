/* Turns a record's key or value into one line of JSON, if the key or value is:
 * - Avro, protobuf or JSON with the id of its schema, in front of the data or in a header;
 * - Kafka Connect's envelope {"schema":…,"payload":…}, which becomes its payload; or
 * - a key of 4 or 8 bytes that isn't text, which is taken as a Java int or long.
 * The 8 bytes of a Java long may look like a schema id followed by three bytes of data. So 8 bytes are
 * decoded by a schema only if that schema belongs to the topic's own subject, or if they are a value that
 * decodes to an object with fields.
 *
 * Loop:   the main thread. The decoder waits for the registry when it meets a new schema id.
 * Memory: the cache of schemas is emptied when it has grown beyond 32 MiB.
 * Always: after the first failure, waiting for an unavailable registry takes at most a tenth of the decoder's
 *         time. */
#pragma once
#include "proto/schema_id.h"
#include "tools/schemas/registry_client.h"

struct record_part {
    const char *topic;
    struct slice data;
    bool is_key;
    /* The value of the record's last header that names this key's or value's schema; null if there is
     * none. */
    struct slice header;
};

/* The result of decoding a key or value. All zero means that the bytes need no decoding. */
struct decoded {
    struct slice json;
    const char *error;
    bool is_temporary; /* the registry is to blame for the error, and not the record */
};

struct record_decoder;
/* Creates a decoder. `get_registry` is called only when a record first needs a schema. */
struct record_decoder *record_decoder_new(struct heap *heap,
                                          struct registry_client *(*get_registry)(void *arg), void *arg);
void record_decoder_drop(struct record_decoder *d); /* Frees the decoder. `d` may be NULL. */
/* Decodes one key or value. The result is allocated in the arena. */
struct decoded record_decoder_run(struct record_decoder *d, struct record_part part, struct arena *a);
