/* Tests of checking batches in pieces. */
#include "proto/batch_stream.h"
#include "proto/bigend.h"
#include "tests/check.h"

enum { BATCHES = 3, LEN = BATCH_HEAD + 20 };

static struct batch_stream check_in_pieces(struct slice all, size_t piece)
{
    struct batch_stream s = {0};

    for (size_t at = 0; at < all.len; at += piece)
        batch_stream_add(&s, slice_of(all.p + at, min(all.len - at, piece)));
    return s;
}

/* However the bytes are divided, a stream stops at the batch with a wrong CRC, and takes no good or incomplete batch for one. */
TEST(batch_stream, finds_the_first_wrong_crc)
{
    uint8_t batches[BATCHES][LEN] = {0};

    for (int i = 0; i < BATCHES; i++) {
        put_be64(batches[i], (uint64_t)i);
        put_be32(batches[i] + 8, LEN - BATCH_PREFIX);
        batches[i][BATCH_MAGIC_AT] = 2;
        put_be32(batches[i] + BATCH_MAGIC_AT + 1,
                 crc32c(0, batches[i] + BATCH_CRC_FROM, LEN - BATCH_CRC_FROM));
    }
    for (size_t piece = 1; piece <= sizeof(batches); piece++) {
        struct batch_stream good = check_in_pieces(slice_of(batches, sizeof(batches) - 1), piece), bad;

        batches[1][LEN - 1] ^= 1;
        bad = check_in_pieces(slice_of(batches, sizeof(batches)), piece);
        batches[1][LEN - 1] ^= 1;
        CHECK(!good.is_bad && good.next == BATCHES - 1 && bad.is_bad && bad.next == 1);
    }
}
