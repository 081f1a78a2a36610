/* The interface through which the TLS and SASL code reads its settings, by their Kafka names. The settings
 * are either those of a broker's listener, or a client's properties. */
#pragma once
#include "net/jaas.h"

struct security_settings {
    /* Returns the value of a setting, or NULL if the setting isn't set and has no default. */
    const char *(*get)(const void *arg, const char *name);
    const void *arg;
    /* The name of the listener whose settings these are. NULL for a client's settings. */
    const char *listener;
    const char *java_options; /* the value of KAFKA_OPTS, or NULL if that variable isn't set */
    struct jaas_file jaas;    /* the JAAS file that KAFKA_OPTS names, once the file has been read */
};

static inline const char *security_setting(const struct security_settings *s, const char *name)
{
    return s->get(s->arg, name);
}
