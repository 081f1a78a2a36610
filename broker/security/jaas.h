/* Reads a login module of sasl.jaas.config, as Kafka's settings write it:
 *
 *     org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";
 *
 * Memory: from the arena. */
#pragma once
#include "base/mem.h"

struct jaas_option {
    const char *name, *value;
};
struct jaas {
    const char *module; /* the name of its class */
    int n;
    struct jaas_option *options;
};

/* If it returns false, `why` has the reason. */
bool jaas_parse(const char *text, struct arena *a, struct jaas *out, char *why, size_t why_size);
const char *jaas_option(const struct jaas *j, const char *name); /* NULL: not given */
bool jaas_is_module(const struct jaas *j, const char *class);    /* PlainLoginModule, whatever its package */
