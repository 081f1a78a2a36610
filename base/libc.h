/* Supplies the few glibc functions and names that weir uses, and that the C library of macOS lacks or spells
 * differently. Include this file in place of <endian.h> and <malloc.h>. Differences between the kernels are
 * handled in base/system/system.h. */
#pragma once
#include <stddef.h>
#include <string.h>

#ifndef __APPLE__

#include <endian.h>
#include <malloc.h>

#define UTF8_LOCALE       "C.UTF-8"
#define CURL_LIBRARY      "libcurl.so.4"
#define KERBEROS_LIBRARY  "libgssapi_krb5.so.2"
#define ASM_READ_ONLY     ".section .rodata"
#define ASM_SYMBOL_PREFIX ""

#else

#include <libkern/OSByteOrder.h>
#include <malloc/malloc.h>
#include <sys/random.h> /* declares getentropy() */
#include <xlocale.h>

#define UTF8_LOCALE       "en_US.UTF-8" /* older versions of macOS lack C.UTF-8 */
#define CURL_LIBRARY      "libcurl.4.dylib"
/* This is MIT's Kerberos library. Apple's own library lacks functions that weir needs. */
#define KERBEROS_LIBRARY  "libgssapi_krb5.2.2.dylib"
#define ASM_READ_ONLY     ".const"
#define ASM_SYMBOL_PREFIX "_"

#define htobe64            OSSwapHostToBigInt64
#define be64toh            OSSwapBigToHostInt64
#define htole64            OSSwapHostToLittleInt64
#define le64toh            OSSwapLittleToHostInt64
#define htole32            OSSwapHostToLittleInt32
#define le32toh            OSSwapLittleToHostInt32
#define malloc_usable_size malloc_size

static inline void explicit_bzero(void *p, size_t len)
{
    memset(p, 0, len);
    __asm__ volatile("" : : "r"(p) : "memory");
}

static inline void *memrchr(const void *p, int c, size_t len)
{
    for (const unsigned char *bytes = p; len > 0; len--)
        if (bytes[len - 1] == (unsigned char)c)
            return (void *)&bytes[len - 1];
    return NULL;
}

/* Behaves like glibc's basename(), which doesn't change its argument. */
static inline char *basename(const char *path)
{
    const char *slash = strrchr(path, '/');

    return (char *)(slash ? slash + 1 : path);
}

#endif
