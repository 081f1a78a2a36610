/* Remembers the offsets and file positions of a segment's latest batches. Followers, and consumers that keep
 * up, read exactly those batches, and so find them without a system call. These functions do no I/O. A zeroed
 * struct recent is empty. */
#pragma once
#include "proto/batch.h"

enum { RECENT_BATCHES = 16 };
/* Appended bytes are assumed to stay in the page cache for RECENT_MS, unless more than RECENT_BYTES follow
 * them. */
enum { RECENT_MS = 15000, RECENT_BYTES = 16 << 20 };

struct recent {
    int64_t end; /* file position after the newest batch */
    uint64_t n;  /* batches added so far; the newest RECENT_BATCHES are in the ring */
    struct recent_batch {
        int64_t base_offset;
        uint32_t last_offset_delta;
        uint32_t len;
    } ring[RECENT_BATCHES];
    /* Two samples of when bytes were appended: all bytes from the file position `at` on were appended at the
     * wall-clock time `ms` or later. The two samples are at least RECENT_MS apart. */
    struct recent_sample {
        int64_t at;
        int64_t ms;
    } newer, older;
};

/* Adds the batch at the file position `at`. The batch must directly follow the batch that was added last. */
void recent_add(struct recent *r, int64_t base_offset, int64_t last_offset, int64_t at, size_t len,
                int64_t now_ms);
/* Finds the first batch whose last offset is >= `offset`. Sets *at to its file position, and sets
 * base_offset, last_offset and len of *head. Returns false if that batch isn't among the remembered ones. */
bool recent_find(const struct recent *r, int64_t offset, int64_t *at, struct batch_view *head);
/* True if the bytes from position `at` on are almost certainly in the page cache. */
bool recent_is_warm(const struct recent *r, int64_t at, int64_t now_ms);
