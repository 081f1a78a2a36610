/* Reads login modules in Java's JAAS syntax. sasl.jaas.config has one module:
 *
 *     org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";
 *
 * A JAAS file has sections of them. KAFKA_OPTS names it, as -Djava.security.auth.login.config=FILE:
 *
 *     KafkaServer { MODULE; MODULE; };
 *
 * Memory: from the arena.
 * Errors: `why` never quotes an option's value, which may be a password. */
#pragma once
#include "base/containers/vector.h"
#include "base/err.h"

struct jaas_option {
    const char *name, *value;
};
struct jaas {
    const char *module;         /* the name of its class; NULL: there is no module */
    VECTOR(struct jaas_option); /* if a name occurs twice, the last one counts */
};

/* If it returns false, `why` has the reason. */
bool jaas_parse(const char *text, struct arena *a, struct jaas *out, char *why, size_t why_size);
const char *jaas_option(const struct jaas *j, const char *name); /* NULL: not given */
bool jaas_option_is_true(const struct jaas *j, const char *name);
bool jaas_is_module(const struct jaas *j, const char *class); /* PlainLoginModule, whatever its package */

/* A JAAS file as net/jaas_file.h has read it. */
struct jaas_file {
    const char *path;         /* NULL: there is none */
    const char *text;         /* NULL: it can't be read */
    enum err err;             /* why not */
    const char *java_options; /* KAFKA_OPTS; its -DNAME=VALUE replace ${NAME} in the file */
};

/* The file that these options of Java name. NULL: they name none, or java_options is NULL. */
const char *jaas_file_path(const char *java_options, struct arena *a);
/* Finds the module of a class. A listener uses the section <listener in lower case>.KafkaServer if the file has it, else KafkaServer.
 * A client, whose `listener` is NULL, uses KafkaClient. out->module is NULL if there is no file, section or such module. If it
 * returns false, `why` has the reason. */
bool jaas_file_find(const struct jaas_file *file, const char *listener, const char *class, struct arena *a,
                    struct jaas *out, char *why, size_t why_size);
