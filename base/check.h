/* ASSERT(cond) stops the process at once if `cond` is false. Unlike assert(), it is active in every build. */
#pragma once

#define ASSERT(cond) (__builtin_expect(!(cond), 0) ? check_failed(__FILE__, __LINE__, #cond) : (void)0)

[[noreturn]] void check_failed(const char *file, int line, const char *what);
