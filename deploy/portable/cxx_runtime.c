/* Linked only into the portable programs: the few functions of a C++ runtime that snappy needs. The Itanium C++ ABI
 * defines their names and meanings, on Linux and on macOS. */
#include "base/check.h"
#include <stdint.h>
#include <stdlib.h>

void *_Znwm(size_t size), *_Znam(size_t size);
void _ZdlPv(void *p), _ZdaPv(void *p);
int __cxa_guard_acquire(uint8_t *is_done);
void __cxa_guard_release(uint8_t *is_done);
void __cxa_pure_virtual(void);

/* operator new */
void *_Znwm(size_t size)
{
    void *p = malloc(size ? size : 1);

    ASSERT(p);
    return p;
}

/* operator new[] */
void *_Znam(size_t size)
{
    return _Znwm(size);
}

/* operator delete */
void _ZdlPv(void *p)
{
    free(p);
}

/* operator delete[] */
void _ZdaPv(void *p)
{
    free(p);
}

/* One thread at a time initializes a static variable of a function. snappy has one, a table of 16 bytes, so the others spin. */
static bool is_initializing;

/* Returns 1 if the caller has to initialize the variable, and then call __cxa_guard_release(). */
int __cxa_guard_acquire(uint8_t *is_done)
{
    while (__atomic_test_and_set(&is_initializing, __ATOMIC_ACQUIRE))
        continue;
    if (!__atomic_load_n(is_done, __ATOMIC_RELAXED))
        return 1;
    __atomic_clear(&is_initializing, __ATOMIC_RELEASE);
    return 0;
}

void __cxa_guard_release(uint8_t *is_done)
{
    __atomic_store_n(is_done, 1, __ATOMIC_RELEASE);
    __atomic_clear(&is_initializing, __ATOMIC_RELEASE);
}

void __cxa_pure_virtual(void)
{
    abort();
}
