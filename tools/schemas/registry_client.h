/* Sends requests to a schema registry, and waits for the responses. The registry is that of --schema-registry, or else of the setting
 * schema.registry.url, or else the one that a broker names. The first request looks for it.
 *
 * Loop:   one thread at a time, which is no loop.
 * Memory: a response lies in the caller's arena.
 * Errors: NULL or false, and `status` and `why` say why. Only invalid settings of Kafka's client are printed.
 * Always: 1. Kafka's login and certificate go only to a registry that a broker has named.
 *         2. Nobody who watches or redirects a connection learns a secret that Kafka's connection would have kept. */
#pragma once
#include "base/http_client.h"
#include "schema/work.h"
#include "tools/cli/tool.h"

enum { REGISTRY_TIMEOUT_MS = 30000 };

/* A status is that of HTTP, or one of these. */
enum {
    STATUS_NO_REGISTRY = 1, /* none was given, and the broker has none */
    STATUS_CANNOT_ASK,      /* none was given, and weir's client can't use the settings for the brokers */
    STATUS_UNREACHABLE,
    STATUS_INVALID, /* a response or a schema makes no sense */
};

struct registry_client {
    struct tool *tool;
    const struct properties *settings;
    const char *urls; /* with commas between them; NULL: a broker is asked */
    int timeout_ms;
    const char *header; /* a further one for each request, as "name:value"; NULL: none */
    uint64_t seed;      /* for hash maps */

    struct arena arena;             /* of the next two */
    VECTOR(const char *) addresses; /* the one that has responded last comes first */
    struct http_call access;        /* only its login and TLS */

    int status;
    char why[2048];
};

/* True for the settings of Confluent's serializers that say how to reach a registry. */
bool registry_is_client_setting(const char *name);
/* Borrows its arguments. url NULL: see above; a session is then opened with t->client_settings. */
void registry_client_init(struct registry_client *r, struct tool *t, const char *url,
                          const struct properties *settings);
void registry_client_drop(struct registry_client *r);
/* Runs a command with the registry that its flags name, and reports r->why if `run` returns false. */
void registry_run_command(struct tool *t, bool (*run)(struct registry_client *r));

/* body NULL: none. A response of another kind than `expected` is an error. */
const struct doc *registry_send(struct registry_client *r, struct arena *a, const char *method,
                                const char *path, const char *body, enum doc_kind expected);
/* Sets one setting, as in PUT /mode {"mode":"IMPORT"}. */
bool registry_put(struct registry_client *r, struct arena *a, const char *path, const char *name,
                  const char *value);
/* Joins the parts, and escapes the subject. */
const char *registry_path(struct arena *a, const char *before, const char *subject, const char *after);
bool registry_fail(struct registry_client *r, int status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4))); /* returns false */
/* True if the last error would hit any other request, too. */
bool registry_is_unavailable(const struct registry_client *r);
