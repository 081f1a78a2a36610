/* Checks the CRCs of a sequence of record batches that arrives in pieces of any size. It does no I/O. Begin
 * with a zeroed struct batch_stream, at the start of a batch. */
#pragma once
#include "proto/batch.h"

struct batch_stream {
    bool is_bad; /* True once a batch had an invalid header or a wrong CRC. All later bytes are ignored. */
    /* The offset after the last valid batch. It keeps its initial value until a batch has proved valid. */
    int64_t next;
    size_t seen;  /* bytes of the current batch that have arrived so far */
    uint32_t crc; /* the CRC of the current batch so far */
    uint8_t head[BATCH_HEAD];
};

void batch_stream_add(struct batch_stream *s, struct slice bytes);
