/* What clang's analyzer is told about base/ and glibc, before each file that it reads. See test_analyzer.py. Nothing is built with this header. */
#pragma once
#include "base/containers/list.h"
#include "base/mem.h"
#include <stdarg.h>
#include <stdlib.h>
#include <sys/socket.h>

/* The analyzer finds leaks and uses after a free only for the allocator of the C library. */
#define heap_alloc(heap, len) ((void)(heap), calloc(1, len))
#define heap_str(...)         strdup(heap_str(__VA_ARGS__))
#define heap_free(heap, p)    ((void)(heap), free(p))

/* With C23's own va_start(), the analyzer takes every va_list for uninitialized. It understands the older built-in function. */
#undef va_start
#define va_start(arguments, ...) __builtin_va_start(arguments, 0)

/* dirfd() can't fail for an open directory. Under another name, the analyzer doesn't assume that it does. */
#define dirfd descriptor_of_directory

/* glibc passes an address in a transparent union, and the analyzer doesn't see that these functions write through one. */
struct sockaddr *written_address(struct sockaddr *address);
#define accept4(fd, address, len, flags) accept4(fd, written_address(address), len, flags)
#define getpeername(fd, address, len)    getpeername(fd, written_address(address), len)

/* The analyzer doesn't know that list_remove() of the first element changes the head. It would report a use after a free in each loop that
 * frees the first element until the list is empty. */
void *unknown_element(const struct list *head);
#undef list_first
#undef list_last
#undef list_each
#define list_first(head, type, member) ((type *)unknown_element(head))
#define list_last(head, type, member)  ((type *)unknown_element(head))
#define list_each(it, head)            for (struct list *it = unknown_element(head); it != (head); it = it->next)
