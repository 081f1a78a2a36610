/* The basic types for memory:
 * - A "heap" is a general allocator. Every allocation of a node comes from the node's heap, so a simulated
 *   crash frees all allocations in one call. Any thread may use a heap. Running out of memory ends the
 *   process, so code that accepts input from clients must limit the memory for that input.
 * - An "arena" has many small allocations that are freed together, such as those of one request or of one
 *   decoded record. Only one thread at a time may use an arena.
 * - A "slice" is a pointer and a length, and doesn't own its bytes. A slice with p == NULL stands for null in
 *   Kafka's protocol. A slice with len == 0 and p != NULL is empty, but not null. */
#pragma once
#include "base/words.h"
#include <stdarg.h>
#include <stdatomic.h>
#include <stdckdint.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct slice {
    uint8_t *p;
    size_t len;
};

static inline struct slice slice_of_text(const char *text)
{
    return (struct slice){.p = (uint8_t *)text, .len = strlen(text)};
}

/* The slice of a text, without its NUL. The text is evaluated once, and &SLICE("a") is a list of one slice. */
#define SLICE(text) ((struct slice[]){slice_of_text(text)}[0])
#define SLICE_NULL  ((struct slice){0})

/* The two arguments with which "%.*s" prints a slice: printf("topic %.*s", STR(name)). STR_HEAD() prints at
 * most `limit` bytes, for text that a client has chosen. Both evaluate the slice twice. */
#define STR(s)             (int)(s).len, (const char *)(s).p
#define STR_HEAD(s, limit) (int)min((s).len, (size_t)(limit)), (const char *)(s).p

static inline struct slice slice_of(const void *p, size_t len)
{
    return (struct slice){.p = (uint8_t *)p, .len = len};
}

static inline bool slice_eq(struct slice a, struct slice b)
{
    return a.len == b.len && (a.len == 0 || memcmp(a.p, b.p, a.len) == 0);
}

/* Compares two slices byte by byte, like memcmp(). A prefix sorts before the longer slice. */
int slice_cmp(struct slice a, struct slice b);
/* Copies the bytes of `s` to `to`, which is newly allocated memory. Returns a slice of the copy. */
struct slice slice_copy_to(void *to, struct slice s);

/* Returns the bytes of `n` elements. A product that overflows, as that of a negative count does, becomes
 * SIZE_MAX, which no allocation grants. */
static inline size_t array_bytes(size_t n, size_t element_bytes)
{
    size_t bytes;

    return ckd_mul(&bytes, n, element_bytes) ? SIZE_MAX : bytes;
}

/* Allocate `n` zeroed elements, as heap_alloc() and arena_alloc() do, and return a pointer of the right type.
 * `element` is a type or an example of that type:
 *
 *     int32_t *ids = heap_array(heap, int32_t, n);
 *     out->topics.v = arena_array(arena, *out->topics.v, n); */
#define heap_array(heap, element, n)                                                                         \
    ((typeof(element) *)heap_alloc(heap, array_bytes((size_t)(n), sizeof(element))))
#define arena_array(arena, element, n)                                                                       \
    ((typeof(element) *)arena_alloc(arena, array_bytes((size_t)(n), sizeof(element))))

struct heap;
/* Creates a heap. A `tracked` heap keeps a list of its allocations, so that heap_drop() can free those that
 * are left. Tracking costs a lock, and a header for each allocation. */
struct heap *heap_new(bool tracked);
/* Destroys the heap. A tracked heap frees its remaining allocations. Any other heap must have no allocations
 * left. */
void heap_drop(struct heap *h);
/* Returns the bytes that are currently allocated from the heap. */
size_t heap_used(const struct heap *h);
/* Allocates `len` zeroed bytes. Never returns NULL. */
void *heap_alloc(struct heap *h, size_t len);
/* Works like realloc(): `p` may be NULL, and added bytes aren't zeroed. */
void *heap_resize(struct heap *h, void *p, size_t len);
void heap_free(struct heap *h, void *p); /* `p` may be NULL */
/* Returns a copy of `s` as a NUL-terminated string. */
char *heap_str(struct heap *h, struct slice s);
/* Returns a copy of `s` that is allocated from the heap. The copy of a null slice is a null slice. */
struct slice heap_copy(struct heap *h, struct slice s);

/* Creates a child heap of `h`, to measure the memory of one component. The child's allocations count as used
 * in both heaps. Free all of them through the child before you drop the child. */
struct heap *heap_part(struct heap *h);

/* An atomic counter of a resource's use, which any thread may change. */
struct usage {
    _Atomic int64_t amount;
    struct usage *total; /* A parent counter to which every change is also added, or NULL. */
};
/* Adds `amount` to the counter and to its parents. Does nothing if `u` is NULL. */
void usage_add(struct usage *u, int64_t amount);
size_t usage_amount(const struct usage *u);
/* Makes the counter `u` include the bytes that are allocated from the child heap `part` (see heap_part()). If
 * another counter has included those bytes so far, they are subtracted from that counter. No other thread may
 * use the heap during the call. */
void heap_count_in(struct heap *part, struct usage *u);

/* An allowance is a soft limit on all memory of one piece of work, such as a request, on any number of
 * threads. An allocation that exceeds the allowance doesn't fail, so the code that allocates needs no checks.
 * Such an allocation only sets the flag `exceeded`. The work's owner checks that flag between the steps of
 * the work, and before the work changes any state. If the flag is set, the owner discards the result. */
struct allowance {
    /* Adds `bytes` to the memory in use, even if that exceeds the limit. Returns false if the limit is
     * exceeded. */
    bool (*count)(struct allowance *a, size_t bytes);
    atomic_bool exceeded;
};
/* Counts `bytes` against the allowance, which is a soft limit on the memory of one request or job. Sets
 * a->exceeded if the limit is now exceeded. `a` may be NULL, which means no limit. */
void allowance_count(struct allowance *a, size_t bytes);
static inline bool allowance_exceeded(const struct allowance *a) /* `a` may be NULL */
{
    return a && atomic_load(&a->exceeded);
}

/* An arena has allocations that are all freed together, by arena_reset() or arena_drop(). The allocations are
 * 16-byte aligned and zeroed. arena_alloc() returns NULL beyond `max` bytes, which is how the memory of a
 * decoder is limited. All other code sets `max` to SIZE_MAX, and never gets NULL.
 *
 * An arena may also count its memory in a struct allowance. Once that allowance is exceeded, the arena
 * returns empty results for long copies and long strings. Otherwise one step of work could copy the same
 * megabyte a thousand times. */
struct arena_chunk;
struct arena {
    struct heap *heap;
    struct arena_chunk *chunks; /* the blocks of heap memory that the arena has, newest first */
    size_t used;                /* bytes allocated since the last reset */
    size_t max;
    struct allowance *allowance; /* The soft limit against which the arena's memory also counts, or NULL. */
};
void arena_init(struct arena *a, struct heap *h, size_t max);
/* Limits the arena to `more` further bytes, for example while a message is decoded. Returns the old a->max,
 * which the caller restores afterwards. */
size_t arena_limit(struct arena *a, size_t more);
void *arena_alloc(struct arena *a, size_t len);
struct slice arena_copy(struct arena *a, struct slice s);
char *arena_str(struct arena *a, struct slice s);
char *arena_printf(struct arena *a, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Returns the bytes that the arena has taken from its heap, whether they are in use or not. */
size_t arena_size(const struct arena *a);
/* Makes the arena `to` the owner of all allocations of the arena `from`. */
void arena_take(struct arena *to, struct arena *from);
/* Frees all allocations. The arena keeps one chunk of heap memory for reuse. */
void arena_reset(struct arena *a);
void arena_drop(struct arena *a);

/* A growing byte buffer. */
struct bytes {
    struct heap *heap;
    uint8_t *p;
    size_t len;
    size_t capacity;
};
void bytes_init(struct bytes *b, struct heap *h);
/* Appends `len` uninitialized bytes to the buffer, and returns a pointer to them. */
uint8_t *bytes_more(struct bytes *b, size_t len);
void bytes_add(struct bytes *b, const void *p, size_t len);
void bytes_printf(struct bytes *b, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void bytes_vprintf(struct bytes *b, const char *fmt, va_list arguments) __attribute__((format(printf, 2, 0)));
/* Appends a line and a newline to a buffer of recent lines. When the buffer exceeds `keep` bytes by an
 * eighth, its oldest lines are dropped, but at least the newest `keep` bytes stay. */
void bytes_add_line(struct bytes *b, struct slice line, size_t keep);
void bytes_drop(struct bytes *b);
static inline struct slice bytes_slice(const struct bytes *b)
{
    return slice_of(b->p, b->len);
}
