/* The stores that keytool made; tests/harness/stores/make.sh says what each holds. Only one file of a program may include this. */
#pragma once
#include "base/mem.h"

/* KEYTOOL_STORE(server, jks) defines server_jks(), which returns the bytes of server.jks. */
#define KEYTOOL_STORE(name, type)                                                                            \
    __asm__(".pushsection .data\n"                                                                           \
            ".globl " #name #type "_begin, " #name #type "_end\n" #name #type                                \
            "_begin: .incbin \"tests/harness/stores/" #name "." #type "\"\n" #name #type                     \
            "_end:\n.popsection");                                                                           \
    static inline struct slice name##_##type(void)                                                           \
    {                                                                                                        \
        extern uint8_t name##type##_begin[], name##type##_end[];                                             \
        return slice_of(name##type##_begin, (size_t)(name##type##_end - name##type##_begin));                \
    }

KEYTOOL_STORE(server, jks)
KEYTOOL_STORE(server, p12)
KEYTOOL_STORE(legacy, p12)
KEYTOOL_STORE(umlaut, jks)
KEYTOOL_STORE(several, jks)
KEYTOOL_STORE(several, p12)
KEYTOOL_STORE(trust, jks)
KEYTOOL_STORE(trust, p12)
KEYTOOL_STORE(open, p12)
