/* Encodes and decodes the messages that weir's own .proto files define. This wraps protobuf-c, so that the
 * library allocates from the node's memory. */
#pragma once
#include "base/mem.h"
#include <protobuf-c/protobuf-c.h>

/* Returns a message of this type with its default values, allocated from the arena, which must have room. */
void *protobuf_new(const ProtobufCMessageDescriptor *type, struct arena *a);

/* Encodes the message, and appends the bytes to `out`. */
void protobuf_encode(const ProtobufCMessage *message, struct bytes *out);

/* Decodes `bytes` as a message of this type. The message is allocated from the arena, with copies of all its
 * strings and bytes, so the arena's limit bounds the memory that hostile input can take. Unknown fields are
 * kept without being parsed. Returns NULL if the bytes are malformed, or the arena is full. */
void *protobuf_decode(const ProtobufCMessageDescriptor *type, struct slice bytes, struct arena *a);
