/* INCLUDE_FILE(name, path) embeds a file in the program at build time. It defines the function `struct slice
 * name(void)`, which returns the file's bytes. The assembler reads the file, so the Makefile must list the
 * file as a dependency.
 *
 * The symbols name_begin and name_end have hidden visibility, so that the compiler addresses them directly.
 * Otherwise the compiler would use the global offset table on arm64. There the linker gives both symbols the
 * same address, so name() would return no bytes. */
#pragma once
#include "base/libc.h"
#include "base/mem.h"

#define INCLUDE_FILE(name, path)                                                                             \
    __asm__(ASM_READ_ONLY "\n" ASM_SYMBOL_PREFIX #name "_begin:\n.incbin \"" path                            \
                          "\"\n" ASM_SYMBOL_PREFIX #name "_end:\n.byte 0\n.text\n");                         \
    __attribute__((visibility("hidden"))) extern const uint8_t name##_begin[], name##_end[];                 \
    struct slice name(void)                                                                                  \
    {                                                                                                        \
        return slice_of(name##_begin, (size_t)(name##_end - name##_begin));                                  \
    }
