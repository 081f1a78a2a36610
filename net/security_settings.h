/* Gives TLS and SASL their settings, which have Kafka's names: those of a listener, or a client's properties. */
#pragma once
#include "net/jaas.h"

struct security_settings {
    const char *(*get)(const void *arg, const char *name); /* NULL: not set, and there is no default */
    const void *arg;
    const char *listener;     /* whose settings these are; NULL: a client's */
    const char *java_options; /* KAFKA_OPTS; NULL: not set */
    struct jaas_file jaas;    /* the file that it names, once that has been read */
};

static inline const char *security_setting(const struct security_settings *s, const char *name)
{
    return s->get(s->arg, name);
}
