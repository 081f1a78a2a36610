#include "proto/protobuf.h"

void *protobuf_new(const ProtobufCMessageDescriptor *type, struct arena *a)
{
    void *message = arena_alloc(a, type->sizeof_message);

    protobuf_c_message_init(type, message);
    return message;
}

void protobuf_encode(const ProtobufCMessage *message, struct bytes *out)
{
    protobuf_c_message_pack(message, bytes_more(out, protobuf_c_message_get_packed_size(message)));
}

static void *allocate_in_arena(void *arena, size_t len)
{
    return arena_alloc(arena, len);
}

static void ignore_free(void *arena, void *p)
{
}

void *protobuf_decode(const ProtobufCMessageDescriptor *type, struct slice bytes, struct arena *a)
{
    ProtobufCAllocator allocator = {.alloc = allocate_in_arena, .free = ignore_free, .allocator_data = a};

    return protobuf_c_message_unpack(type, &allocator, bytes.len, bytes.p);
}
