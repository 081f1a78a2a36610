/* INCLUDE_FILE(name, path) puts a file into the program, and defines `struct slice name(void)`, which returns its bytes. The assembler
 * reads the file, so the Makefile must list it as a dependency.
 *
 * The labels must be declared hidden. Otherwise code for arm64 reads them from the global offset table, where the linker gives all local
 * labels of a section the same address, and every file is empty. */
#pragma once
#include "base/mem.h"

#define INCLUDE_FILE(name, path)                                                                             \
    __asm__(".section .rodata\n" #name "_begin:\n.incbin \"" path "\"\n" #name "_end:\n.byte 0\n.text\n");   \
    __attribute__((visibility("hidden"))) extern const uint8_t name##_begin[], name##_end[];                 \
    struct slice name(void)                                                                                  \
    {                                                                                                        \
        return slice_of(name##_begin, (size_t)(name##_end - name##_begin));                                  \
    }
