/* Parses login modules in Java's JAAS syntax, which configure SASL. The setting sasl.jaas.config has one
 * module:
 *
 *     org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";
 *
 * A JAAS file has named sections, each with a list of modules. The environment variable KAFKA_OPTS names the
 * file, with -Djava.security.auth.login.config=FILE:
 *
 *     KafkaServer { MODULE; MODULE; };
 *
 * Memory: results are allocated from the arena.
 * Errors: the message in `why` never quotes an option's value, because the value may be a password. */
#pragma once
#include "base/containers/vector.h"
#include "base/err.h"

struct jaas_option {
    const char *name, *value;
};
struct jaas {
    const char *module;         /* the login module's class name, or NULL if there is no module */
    VECTOR(struct jaas_option); /* the module's options; if a name occurs twice, the last value is used */
};

/* Parses one login module, as in sasl.jaas.config. After an error, returns false and writes the reason to
 * `why`. */
bool jaas_parse(const char *text, struct arena *a, struct jaas *out, char *why, size_t why_size);
/* Returns the value of the module's option `name`, or NULL if the option isn't given. */
const char *jaas_option(const struct jaas *j, const char *name);
bool jaas_option_is_true(const struct jaas *j, const char *name);
/* Returns true if the module has this class name, such as "PlainLoginModule", in any Java package. */
bool jaas_is_module(const struct jaas *j, const char *class);

/* A JAAS file that jaas_file_read() has read (net/jaas_file.h). */
struct jaas_file {
    const char *path; /* NULL if no JAAS file is configured */
    const char *text; /* the file's content, or NULL if the file can't be read */
    enum err err;     /* the error if the file can't be read */
    /* The value of KAFKA_OPTS. Each -DNAME=VALUE in it replaces ${NAME} in the file. */
    const char *java_options;
};

/* Returns the VALUE of the last -DNAME=VALUE among Java's options, or a null slice if there is none. `options`
 * may be NULL. */
struct slice java_property(const char *options, struct slice name);
/* Returns the path of the JAAS file that the Java options name. Returns NULL if they name no such file, or if
 * `java_options` is NULL. */
const char *jaas_file_path(const char *java_options, struct arena *a);
/* Finds the login module of the class `class` in a JAAS file. For a listener, the section is <listener in
 * lower case>.KafkaServer if the file has that section, and otherwise KafkaServer. For a client, pass NULL as
 * `listener`, and the section is KafkaClient. out->module is NULL if there is no file, no such section or no
 * such module. After an error, returns false and writes the reason to `why`. */
bool jaas_file_find(const struct jaas_file *file, const char *listener, const char *class, struct arena *a,
                    struct jaas *out, char *why, size_t why_size);
