/* Lets code tell AddressSanitizer which bytes must not be accessed ("poisoned" bytes), with both gcc and
 * clang. WITH_ASAN is defined in builds with AddressSanitizer. In other builds, the two poisoning macros do
 * nothing. */
#pragma once

#if defined(__SANITIZE_ADDRESS__)
#define WITH_ASAN 1
#elif defined(__has_feature) /* clang's way to test for AddressSanitizer */
#if __has_feature(address_sanitizer)
#define WITH_ASAN 1
#endif
#endif

#ifdef WITH_ASAN
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(p, len)   ((void)(p), (void)(len))
#define ASAN_UNPOISON_MEMORY_REGION(p, len) ((void)(p), (void)(len))
#endif
