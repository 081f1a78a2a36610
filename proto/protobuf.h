/* Encodes and decodes the messages of .proto files. protobuf-c does the work, with the node's memory. */
#pragma once
#include "base/mem.h"
#include <protobuf-c/protobuf-c.h>

/* Adds the encoded message to `out`. */
void protobuf_encode(const ProtobufCMessage *message, struct bytes *out);

/* Returns a message of that type. It lies in the arena, with copies of all its bytes, so the arena's limit bounds what hostile input
 * can take. Unknown fields are kept without being parsed. NULL: the bytes are malformed, or the arena is full. */
void *protobuf_decode(const ProtobufCMessageDescriptor *type, struct slice bytes, struct arena *a);
