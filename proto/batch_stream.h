/* Checks the CRCs of batches that pass by in pieces of any size. Pure. A stream begins zeroed, at the start of a batch. */
#pragma once
#include "proto/batch.h"

struct batch_stream {
    bool is_bad;  /* a batch has an invalid header or a wrong CRC; nothing after it is looked at */
    int64_t next; /* the offset after the last good batch; unchanged while there is none */
    size_t seen;  /* bytes of the current batch */
    uint32_t crc; /* of those */
    uint8_t head[BATCH_HEAD];
};

void batch_stream_add(struct batch_stream *s, struct slice bytes);
