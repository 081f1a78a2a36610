#include "base/mem.h"
#include "base/asan.h"
#include "base/check.h"
#include "base/containers/list.h"
#include "base/io.h"
#include "base/libc.h"
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

/* A root heap counts its bytes in several counters, called stripes, so that the threads don't contend for one
 * cache line at every allocation. A stripe may go below zero when one thread frees what another thread has
 * allocated, so only the sum has a meaning. */
enum { STRIPES = 16, STRIPE_SHIFT = 18 };

struct stripe {
    alignas(64) _Atomic int64_t bytes;
};

struct heap {
    struct heap *parent;  /* NULL for a root heap, which is the first field of a struct whole_heap */
    _Atomic int64_t used; /* Only a child heap counts its bytes here. */
    struct usage *usage;  /* the counter that heap_count_in() has set, or NULL */
};

/* A root heap, with the state that its child heaps share. */
struct whole_heap {
    struct heap heap;
    bool tracked;
    atomic_flag lock;   /* a spin lock for `blocks`, which is held for a few instructions */
    struct list blocks; /* all allocations, if the heap is tracked */
    struct stripe used[STRIPES];
};

/* The header of every block of a tracked heap. `unused` makes the size a multiple of 16, so that the bytes
 * behind the header are aligned. */
struct block {
    struct list link;
    size_t len;
    size_t unused;
};

int slice_cmp(struct slice a, struct slice b)
{
    const size_t common = min(a.len, b.len);
    const int order = common ? memcmp(a.p, b.p, common) : 0;

    return order ? order : (a.len > b.len) - (a.len < b.len);
}

struct slice slice_copy_to(void *to, struct slice s)
{
    io_populate_pages(to, s.len);
    if (s.len)
        memcpy(to, s.p, s.len);
    return slice_of(to, s.len);
}

static struct whole_heap *root_heap(const struct heap *h)
{
    while (h->parent)
        h = h->parent;
    return (struct whole_heap *)(void *)h;
}

struct heap *heap_new(bool tracked)
{
    struct whole_heap *w = aligned_alloc(64, sizeof(*w));

    ASSERT(w != NULL);
    memset(w, 0, sizeof(*w));
    w->tracked = tracked;
    atomic_flag_clear(&w->lock);
    list_init(&w->blocks);
    return &w->heap;
}

struct heap *heap_part(struct heap *h)
{
    struct heap *part = heap_alloc(h, sizeof(*part));

    part->parent = h;
    return part;
}

void heap_drop(struct heap *h)
{
    struct whole_heap *w = root_heap(h);

    if (w->tracked && !h->parent) {
        list_each_safe (it, &w->blocks)
            free(container_of(it, struct block, link));
    } else {
        ASSERT(heap_used(h) == 0);
    }
    if (h->parent)
        heap_free(h->parent, h);
    else
        free(w);
}

size_t heap_used(const struct heap *h)
{
    int64_t sum = atomic_load_explicit(&h->used, memory_order_relaxed);

    if (!h->parent)
        for (int i = 0; i < STRIPES; i++)
            sum += atomic_load_explicit(&root_heap(h)->used[i].bytes, memory_order_relaxed);
    return sum > 0 ? (size_t)sum : 0;
}

void usage_add(struct usage *u, int64_t amount)
{
    for (; u; u = u->total)
        atomic_fetch_add_explicit(&u->amount, amount, memory_order_relaxed);
}

size_t usage_amount(const struct usage *u)
{
    int64_t amount = atomic_load_explicit(&u->amount, memory_order_relaxed);

    return amount > 0 ? (size_t)amount : 0;
}

void heap_count_in(struct heap *part, struct usage *u)
{
    ASSERT(part->parent);
    usage_add(part->usage, -part->used);
    part->usage = u;
    usage_add(u, part->used);
}

/* Counts `bytes` in the heap and in all heaps above it. Each thread has its own stack, so the stack's address
 * selects a stripe of the root heap without a thread-local variable. */
static void add_to_bytes_used(struct heap *h, int64_t bytes)
{
    uintptr_t stack = (uintptr_t)__builtin_frame_address(0) >> STRIPE_SHIFT;

    for (; h->parent; h = h->parent) {
        atomic_fetch_add_explicit(&h->used, bytes, memory_order_relaxed);
        usage_add(h->usage, bytes);
    }
    atomic_fetch_add_explicit(&root_heap(h)->used[stack % STRIPES].bytes, bytes, memory_order_relaxed);
}

static void lock_block_list(struct heap *h)
{
    while (atomic_flag_test_and_set_explicit(&root_heap(h)->lock, memory_order_acquire))
        ;
}

static void unlock_block_list(struct heap *h)
{
    atomic_flag_clear_explicit(&root_heap(h)->lock, memory_order_release);
}

static void *check_allocation(void *p)
{
    if (!p)
        check_failed(__FILE__, __LINE__, "out of memory");
    return p;
}

/* Adds a block to a tracked heap, and returns the address of the `len` bytes behind the block's header. */
static void *track_block(struct heap *h, struct block *b, size_t len)
{
    b->len = len;
    lock_block_list(h);
    list_add(&root_heap(h)->blocks, &b->link);
    unlock_block_list(h);
    add_to_bytes_used(h, (int64_t)len);
    return b + 1;
}

static struct block *untrack_block(struct heap *h, void *p)
{
    struct block *b = (struct block *)p - 1;

    lock_block_list(h);
    list_remove(&b->link);
    unlock_block_list(h);
    add_to_bytes_used(h, -(int64_t)b->len);
    return b;
}

/* glibc keeps a cache of small free blocks for each thread, of up to 240 KiB. Only malloc() takes blocks out
 * of that cache: calloc() bypasses the cache, and realloc() fills the cache with remainders of all sizes.
 * calloc() and realloc() would therefore make resident memory creep up for hours, so they are used only for
 * large blocks. */
enum { SMALL_BYTES_MAX = 16 << 10 };

static void *allocate_zeros(size_t len)
{
    if (len > SMALL_BYTES_MAX)
        return check_allocation(calloc(1, len));
    void *p = check_allocation(malloc(len ? len : 1));
    explicit_bzero(p, len); /* The compiler would turn malloc() and memset() into calloc(). */
    return p;
}

static void *reallocate(void *old, size_t old_len, size_t len)
{
    if (len > SMALL_BYTES_MAX)
        return check_allocation(realloc(old, len));
    void *p = check_allocation(malloc(len ? len : 1));
    if (old)
        memcpy(p, old, min(old_len, len));
    free(old);
    return p;
}

void *heap_alloc(struct heap *h, size_t len)
{
    ASSERT(len < SIZE_MAX / 2);
    if (root_heap(h)->tracked)
        return track_block(h, check_allocation(calloc(1, sizeof(struct block) + len)), len);
    void *p = allocate_zeros(len);
    add_to_bytes_used(h, (int64_t)malloc_usable_size(p));
    return p;
}

void *heap_resize(struct heap *h, void *p, size_t len)
{
    ASSERT(len < SIZE_MAX / 2);
    if (root_heap(h)->tracked) {
        struct block *b = p ? untrack_block(h, p) : NULL;
        return track_block(h, check_allocation(realloc(b, sizeof(*b) + len)), len);
    }
    int64_t before = p ? (int64_t)malloc_usable_size(p) : 0;
    p = reallocate(p, (size_t)before, len);
    add_to_bytes_used(h, (int64_t)malloc_usable_size(p) - before);
    return p;
}

void heap_free(struct heap *h, void *p)
{
    if (!p)
        return;
    if (root_heap(h)->tracked) {
        free(untrack_block(h, p));
        return;
    }
    add_to_bytes_used(h, -(int64_t)malloc_usable_size(p));
    free(p);
}

char *heap_str(struct heap *h, struct slice s)
{
    char *p = heap_resize(h, NULL, s.len + 1);

    if (s.len)
        memcpy(p, s.p, s.len);
    p[s.len] = '\0';
    return p;
}

struct slice heap_copy(struct heap *h, struct slice s)
{
    return s.p ? slice_copy_to(heap_resize(h, NULL, s.len), s) : SLICE_NULL;
}

void allowance_count(struct allowance *a, size_t bytes)
{
    if (a && !a->count(a, bytes))
        atomic_store(&a->exceeded, true);
}

/* Chunk sizes double from CHUNK_FIRST to CHUNK_LAST. A larger allocation gets its own chunk. */
enum { ALIGN = 16, CHUNK_FIRST = 1024, CHUNK_LAST = 64 * 1024 };

/* AddressSanitizer knows only the chunks, and not the allocations ("pieces") within them. To let it find
 * overruns, all bytes of a chunk that are in no piece are poisoned, and a gap follows each piece. The gaps
 * don't count in arena.used, so that number is the same in every build. */
#ifdef WITH_ASAN
enum { GAP = 16 };
#else
enum { GAP = 0 };
#endif

struct arena_chunk {
    struct arena_chunk *older;
    size_t capacity;
    size_t used;
    alignas(ALIGN) uint8_t bytes[];
};

void arena_init(struct arena *a, struct heap *h, size_t max)
{
    *a = (struct arena){.heap = h, .max = max};
}

size_t arena_limit(struct arena *a, size_t more)
{
    size_t was = a->max;

    if (more < a->max - a->used)
        a->max = a->used + more;
    return was;
}

/* Adds a chunk with room for at least `len` bytes. The sizes that double include the chunk's header. */
static struct arena_chunk *chunk_add(struct arena *a, size_t len)
{
    const size_t header = sizeof(struct arena_chunk);
    const size_t doubled = a->chunks ? 2 * (a->chunks->capacity + header) : CHUNK_FIRST;
    const size_t capacity = max(min(doubled, CHUNK_LAST) - header, len);
    struct arena_chunk *c = heap_resize(a->heap, NULL, sizeof(*c) + capacity);

    *c = (struct arena_chunk){.older = a->chunks, .capacity = capacity};
    ASAN_POISON_MEMORY_REGION(c->bytes, capacity);
    a->chunks = c;
    allowance_count(a->allowance, capacity);
    return c;
}

/* Allocates `len` bytes without zeroing them. Returns NULL if the arena's limit doesn't allow that many. */
static void *take_piece(struct arena *a, size_t len)
{
    struct arena_chunk *c = a->chunks;

    if (len > SIZE_MAX / 4) /* The sums below must not overflow. */
        return NULL;
    size_t aligned = (len + ALIGN - 1) & ~(size_t)(ALIGN - 1);
    if (aligned > a->max - a->used)
        return NULL;
    if (!c || aligned + GAP > c->capacity - c->used)
        c = chunk_add(a, aligned + GAP);
    uint8_t *p = c->bytes + c->used;
    c->used += aligned + GAP;
    a->used += aligned;
    ASAN_UNPOISON_MEMORY_REGION(p, len);
    return p;
}

void *arena_alloc(struct arena *a, size_t len)
{
    void *p = take_piece(a, len);

    return p ? memset(p, 0, len) : NULL;
}

/* Returns how many of `len` bytes the arena may copy. Once the allowance is exceeded, long copies become
 * empty. Short copies, such as names and ids, stay complete. */
static size_t allowed_copy_len(const struct arena *a, size_t len)
{
    enum { SHORT = 256 };

    return len > SHORT && allowance_exceeded(a->allowance) ? 0 : len;
}

struct slice arena_copy(struct arena *a, struct slice s)
{
    s.len = allowed_copy_len(a, s.len);
    void *p = s.p ? take_piece(a, s.len) : NULL;

    return p ? slice_copy_to(p, s) : SLICE_NULL;
}

char *arena_str(struct arena *a, struct slice s)
{
    s.len = allowed_copy_len(a, s.len);
    char *p = arena_alloc(a, s.len + 1);

    if (p && s.len)
        memcpy(p, s.p, s.len);
    return p;
}

char *arena_printf(struct arena *a, const char *fmt, ...)
{
    char text[256]; /* Most texts fit, and are then formatted only once. */
    va_list ap;

    va_start(ap, fmt);
    int len = vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    ASSERT(len >= 0);
    size_t capacity = allowed_copy_len(a, (size_t)len) + 1;
    char *p = arena_alloc(a, capacity);
    if (p && capacity <= sizeof(text)) {
        memcpy(p, text, capacity - 1);
        p[capacity - 1] = 0;
    } else if (p) {
        va_start(ap, fmt);
        vsnprintf(p, capacity, fmt, ap);
        va_end(ap);
    }
    return p;
}

size_t arena_size(const struct arena *a)
{
    size_t size = 0;

    for (const struct arena_chunk *c = a->chunks; c; c = c->older)
        size += c->capacity;
    return size;
}

void arena_take(struct arena *to, struct arena *from)
{
    struct arena_chunk **oldest = &to->chunks;

    ASSERT(to->heap == from->heap);
    while (*oldest)
        oldest = &(*oldest)->older;
    *oldest = from->chunks;
    to->used += from->used;
    from->chunks = NULL;
    from->used = 0;
}

/* Keeps the largest chunk of up to CHUNK_LAST bytes, so that reusing the arena needs no allocation. */
void arena_reset(struct arena *a)
{
    struct arena_chunk *keep = NULL;

    for (struct arena_chunk *c = a->chunks, *next; c; c = next) {
        next = c->older;
        if (c->capacity <= CHUNK_LAST && (!keep || c->capacity > keep->capacity)) {
            heap_free(a->heap, keep);
            keep = c;
        } else {
            heap_free(a->heap, c);
        }
    }
    if (keep) {
        ASAN_POISON_MEMORY_REGION(keep->bytes, keep->used);
        *keep = (struct arena_chunk){.capacity = keep->capacity};
    }
    a->chunks = keep;
    a->used = 0;
}

void arena_drop(struct arena *a)
{
    arena_reset(a);
    heap_free(a->heap, a->chunks);
    a->chunks = NULL;
}

enum { BYTES_CAPACITY_MIN = 64 };

void bytes_init(struct bytes *b, struct heap *h)
{
    *b = (struct bytes){.heap = h};
}

uint8_t *bytes_more(struct bytes *b, size_t len)
{
    ASSERT(len < SIZE_MAX / 4);
    if (len > b->capacity - b->len) {
        const size_t grown = max(b->capacity + b->capacity / 2, b->len + len);

        b->capacity = max(grown, BYTES_CAPACITY_MIN);
        b->p = heap_resize(b->heap, b->p, b->capacity);
    }
    b->len += len;
    return len > 0 ? b->p + b->len - len : b->p;
}

void bytes_add(struct bytes *b, const void *p, size_t len)
{
    if (len)
        memcpy(bytes_more(b, len), p, len);
}

void bytes_vprintf(struct bytes *b, const char *fmt, va_list arguments)
{
    va_list for_length;

    ASSERT(fmt != NULL);
    va_copy(for_length, arguments);
    const int len = vsnprintf(NULL, 0, fmt, for_length);
    va_end(for_length);
    ASSERT(len >= 0);
    vsnprintf((char *)bytes_more(b, (size_t)len + 1), (size_t)len + 1, fmt, arguments);
    b->len--; /* The NUL stays behind the text, but isn't counted. */
}

void bytes_printf(struct bytes *b, const char *fmt, ...)
{
    va_list arguments;

    va_start(arguments, fmt);
    bytes_vprintf(b, fmt, arguments);
    va_end(arguments);
}

void bytes_add_line(struct bytes *b, struct slice line, size_t keep)
{
    bytes_add(b, line.p, line.len);
    bytes_add(b, "\n", 1);
    if (b->len <= keep + keep / 8)
        return;

    /* The buffer must begin with a whole line, so the cut moves back to the start of its line. */
    size_t from = b->len - keep;
    while (from > 0 && b->p[from - 1] != '\n')
        from--;
    b->len -= from;
    memmove(b->p, b->p + from, b->len);
}

void bytes_drop(struct bytes *b)
{
    heap_free(b->heap, b->p);
    *b = (struct bytes){.heap = b->heap};
}
