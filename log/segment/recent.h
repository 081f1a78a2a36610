/* What a segment remembers of its latest appends. Followers, and consumers that keep up, read exactly those batches, and find them here
 * without a system call. Pure. A zeroed struct is empty. */
#pragma once
#include "proto/batch.h"

enum { RECENT_BATCHES = 16 };
/* Appended bytes are assumed to stay in the page cache for RECENT_MS, unless more than RECENT_BYTES follow them. */
enum { RECENT_MS = 15000, RECENT_BYTES = 16 << 20 };

struct recent {
    int64_t end; /* file position after the newest batch */
    uint64_t n;  /* batches added so far; the newest RECENT_BATCHES are in the ring */
    struct recent_batch {
        int64_t base_offset;
        uint32_t last_offset_delta;
        uint32_t len;
    } ring[RECENT_BATCHES];
    /* All bytes from `at` on were appended at the wall time `ms` or later. The marks are at least RECENT_MS apart. */
    struct recent_mark {
        int64_t at;
        int64_t ms;
    } newer, older;
};

/* Adds the batch at position `at`, which directly follows the one added last. */
void recent_add(struct recent *r, int64_t base_offset, int64_t last_offset, int64_t at, size_t len,
                int64_t now_ms);
/* Finds the first batch whose last offset is >= `offset`, and sets base_offset, last_offset and len of *head. Returns false if that batch
 * isn't known. */
bool recent_find(const struct recent *r, int64_t offset, int64_t *at, struct batch_view *head);
/* True if the bytes from position `at` on are almost certainly in the page cache. */
bool recent_is_warm(const struct recent *r, int64_t at, int64_t now_ms);
