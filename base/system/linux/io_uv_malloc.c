/* Limits how much freed memory malloc keeps. A thread keeps a few MiB, so that a large request doesn't fault
 * in new pages each time. But if each thread kept its memory for ever, resident memory would creep up to the
 * sum of all threads' peaks. So every TRIM_MS the free memory is returned to the kernel:
 * 1. The main thread calls malloc_trim(), which returns the free pages between the blocks of all arenas.
 * 2. malloc_trim() leaves out the end of a thread's arena, which only free() returns. So each loop trims the
 *    arena of the thread that runs the loop. A thread that no serving loop needs any more trims its own
 *    arena. */
#include "base/system/linux/io_uv_malloc.h"
#include "base/system/io_uv_system.h"
#include <malloc.h>
#include <sys/mman.h>

#ifndef MADV_POPULATE_WRITE /* before glibc 2.35 */
#define MADV_POPULATE_WRITE 23
#endif

enum {
    MMAP_FROM_BYTES = 4 << 20,
    TOP_PAD_BYTES = 128 << 10, /* glibc's default */
    TRIMMING_BYTES = 64 << 10  /* free() looks at the end of the arena only after a block of this size */
};

static atomic_bool never_trims;

static void keep_free_memory(bool keep)
{
    mallopt(M_TRIM_THRESHOLD, keep ? 2 * MMAP_FROM_BYTES : 0);
    mallopt(M_TOP_PAD, keep ? TOP_PAD_BYTES : 0);
}

void configure_malloc(void)
{
    mallopt(M_MMAP_THRESHOLD, MMAP_FROM_BYTES);
    keep_free_memory(true);
}

/* New pages for each pack of a restore cost more than downloading and checking the pack. All threads share
 * one arena, because each arena would keep its own peak. */
void io_keep_free_memory(void)
{
    enum { MMAP_THRESHOLD_MAX = 32 << 20 };

    never_trims = true;
    mallopt(M_ARENA_MAX, 1);
    mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD_MAX);
    mallopt(M_TRIM_THRESHOLD, -1);
}

void io_return_free_memory(void)
{
    malloc_trim(0);
}

/* Frees a large block while malloc is set to keep nothing, which makes free() return the end of this thread's
 * arena. malloc's settings apply to all threads. So if two threads are here at once, one of them may trim
 * nothing until its next call. */
void trim_arena(void)
{
    if (never_trims)
        return;
    void *volatile block = malloc(TRIMMING_BYTES); /* volatile: the compiler would remove both calls */

    keep_free_memory(false);
    free(block);
    keep_free_memory(true);
}

static void on_trim_due(struct timer *t)
{
    trim_arena();
    trim_arena_later(container_of(t, struct loop, trim));
}

void trim_arena_later(struct loop *loop)
{
    loop->trim.fire = on_trim_due;
    timer_set(loop, &loop->trim, loop_now(loop) + TRIM_MS * (int64_t)NS_PER_MS);
}

/* A large new block has no pages yet. Asking for all pages at once takes a third less time than a page fault
 * for each. madvise() needs an address at the start of a page. */
void io_populate_pages(void *p, size_t len)
{
    enum { LARGE_BYTES = 2 << 20, PAGE_BYTES_MAX = 64 << 10 };
    const size_t before_page = -(uintptr_t)p % PAGE_BYTES_MAX;

    if (len >= LARGE_BYTES) /* before Linux 5.14 this fails, which does no harm */
        (void)madvise((uint8_t *)p + before_page, len - before_page, MADV_POPULATE_WRITE);
}
