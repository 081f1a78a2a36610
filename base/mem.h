/* A node's memory.
 * heap    Every allocation of a node comes from its heap, so a simulated crash frees all of them in one call.
 *         Any thread may use it. Running out of memory ends the process. So memory for clients must be limited on input.
 * arena   Many small allocations that are freed together: those of a request, or of a decoded record. One
 *         thread at a time may use it.
 * slice   A pointer and a length. It doesn't own the bytes. p == NULL is Kafka's null; len == 0 with
 *         p != NULL is empty. */
#pragma once
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct slice {
    uint8_t *p;
    size_t len;
};

#define SLICE(str) ((struct slice){.p = (uint8_t *)(str), .len = strlen(str)})
#define SLICE_NULL ((struct slice){0})

static inline struct slice slice_of(const void *p, size_t len)
{
    return (struct slice){.p = (uint8_t *)p, .len = len};
}

static inline bool slice_eq(struct slice a, struct slice b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.p, b.p, a.len) == 0);
}

int slice_cmp(struct slice a, struct slice b);        /* bytewise; a prefix sorts first */
struct slice slice_copy_to(void *to, struct slice s); /* into new memory; returns the copy */

struct heap;
struct heap *heap_new(bool tracked); /* tracked: heap_drop() frees what is left; costs a lock and a header */
void heap_drop(struct heap *h);      /* a tracked heap frees its blocks; any other must be empty */
size_t heap_used(const struct heap *h);                 /* bytes currently allocated */
void *heap_alloc(struct heap *h, size_t len);           /* zeroed; never NULL */
void *heap_resize(struct heap *h, void *p, size_t len); /* added bytes aren't zeroed; p may be NULL */
void heap_free(struct heap *h, void *p);                /* NULL is fine */
char *heap_str(struct heap *h, struct slice s);         /* a copy, with a NUL at the end */
struct slice heap_copy(struct heap *h, struct slice s); /* a copy; null stays null */

/* Returns a child heap of `h`. Its blocks count in both heaps. Free all of them through the child before you drop it. */
struct heap *heap_part(struct heap *h);

/* A count that any thread may change. */
struct usage {
    _Atomic int64_t amount;
    struct usage *total; /* a count that includes this one; NULL: none */
};
void usage_add(struct usage *u, int64_t amount); /* NULL is fine */
size_t usage_amount(const struct usage *u);
/* The bytes of a child heap count in `u` too, and no longer in an earlier one. No other thread may use the heap during the call. */
void heap_count_in(struct heap *part, struct usage *u);

/* Limits all memory of one piece of work, such as a request, on any number of threads. Exceeding it fails no allocation, so
 * the code that allocates needs no checks. It only sets `exceeded`. The owner checks that flag between the steps of the work and
 * before the work changes anything. If the flag is set, the owner discards the result. */
struct allowance {
    bool (*count)(struct allowance *a, size_t bytes); /* always counts; false: over the limit */
    atomic_bool exceeded;
};
void allowance_count(struct allowance *a, size_t bytes);         /* a may be NULL: no limit */
static inline bool allowance_exceeded(const struct allowance *a) /* a may be NULL */
{
    return a && atomic_load(&a->exceeded);
}

/* Allocations are 16-byte aligned and zeroed, and a reset frees them. Past `max` bytes arena_alloc() returns NULL, which
 * limits decoders. All other users set max to SIZE_MAX and never get NULL.
 * An arena may count its memory in an allowance. Once that is exceeded, long copies and texts come out empty: one step of work could
 * otherwise copy the same megabyte a thousand times. */
struct arena_chunk;
struct arena {
    struct heap *heap;
    struct arena_chunk *chunks; /* newest first */
    size_t used;                /* bytes allocated since the last reset */
    size_t max;
    struct allowance *allowance; /* NULL: none */
};
void arena_init(struct arena *a, struct heap *h, size_t max);
/* Limits the arena to `more` further bytes, e.g. while decoding. Returns the old a->max, which the caller restores. */
size_t arena_limit(struct arena *a, size_t more);
void *arena_alloc(struct arena *a, size_t len);
struct slice arena_copy(struct arena *a, struct slice s);
char *arena_str(struct arena *a, struct slice s);
char *arena_printf(struct arena *a, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
size_t arena_size(const struct arena *a);              /* bytes in all its chunks, used or not */
void arena_take(struct arena *to, struct arena *from); /* moves all allocations of `from` to `to` */
void arena_reset(struct arena *a);                     /* keeps one chunk */
void arena_drop(struct arena *a);

/* A growing byte buffer. */
struct bytes {
    struct heap *heap;
    uint8_t *p;
    size_t len;
    size_t capacity;
};
void bytes_init(struct bytes *b, struct heap *h);
uint8_t *bytes_more(struct bytes *b, size_t len); /* appends len bytes, not zeroed, and returns them */
void bytes_add(struct bytes *b, const void *p, size_t len);
void bytes_printf(struct bytes *b, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Adds a line and its newline. Then drops the oldest lines if there is an eighth more than `keep` bytes, so that at least the newest
 * `keep` bytes stay. */
void bytes_add_line(struct bytes *b, struct slice line, size_t keep);
void bytes_drop(struct bytes *b);
static inline struct slice bytes_slice(const struct bytes *b)
{
    return slice_of(b->p, b->len);
}
