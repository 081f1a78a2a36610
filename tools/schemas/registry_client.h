/* Sends requests to a schema registry, and waits for the responses. The registry is that of
 * --schema-registry, or else that of the setting schema.registry.url, or else the registry that a broker
 * names. The first request finds the registry.
 *
 * Loop:   one thread at a time, which must not be an event loop.
 * Memory: a response is allocated in the caller's arena.
 * Errors: a function returns NULL or false, and the fields `status` and `why` have the reason. Only errors in
 *         the settings of the Kafka client are printed.
 * Always: 1. The login and the certificate for Kafka are sent only to a registry that a broker has named.
 *         2. Someone who watches or redirects a connection to the registry learns no secret that the
 *            connection to Kafka would have protected. */
#pragma once
#include "base/http_client.h"
#include "schema/work.h"
#include "tools/cli/tool.h"

enum { REGISTRY_TIMEOUT_MS = 30000 };

/* The field `status` is an HTTP status, or one of these values. */
enum {
    STATUS_NO_REGISTRY = 1, /* the user has named no registry, and the broker has none */
    /* The user has named no registry, and weir's client can't use the given settings to ask a broker. */
    STATUS_CANNOT_ASK,
    STATUS_UNREACHABLE,
    STATUS_INVALID, /* a response or a schema is invalid */
};

struct registry_client {
    struct tool *tool;
    const struct properties *settings;
    const char *urls; /* the registry's URLs, separated by commas; if NULL, a broker is asked for the URL */
    int timeout_ms;
    const char *header; /* an extra HTTP header for each request, as "name:value"; may be NULL */
    uint64_t seed;      /* for hash maps */

    struct arena arena;             /* memory for `addresses` and `access` */
    VECTOR(const char *) addresses; /* the address that has responded last comes first */
    struct http_call access;        /* only the login and the TLS settings are used */

    int status;
    char why[2048];
};

/* True for the settings of Confluent's serializers that say how to reach a registry. */
bool registry_is_client_setting(const char *name);
/* Initializes the client. The arguments must outlive it. If `url` is NULL, the client uses the setting
 * schema.registry.url, or else asks a broker, in a session that it opens with t->client_settings. */
void registry_client_init(struct registry_client *r, struct tool *t, const char *url,
                          const struct properties *settings);
void registry_client_drop(struct registry_client *r);
/* Runs a command with the registry that its flags name, and reports r->why if `run` returns false. */
void registry_run_command(struct tool *t, bool (*run)(struct registry_client *r));

/* Sends a request, and returns the parsed JSON response. `body` may be NULL. A response whose JSON is of
 * another kind than `expected` is an error. */
const struct doc *registry_send(struct registry_client *r, struct arena *a, const char *method,
                                const char *path, const char *body, enum doc_kind expected);
/* Sets one of the registry's settings, as in PUT /mode {"mode":"IMPORT"}. */
bool registry_put(struct registry_client *r, struct arena *a, const char *path, const char *name,
                  const char *value);
/* Returns the URL path that consists of `before`, the escaped `subject`, and `after`. */
const char *registry_path(struct arena *a, const char *before, const char *subject, const char *after);
bool registry_fail(struct registry_client *r, int status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4))); /* always returns false */
/* Returns true if the last error would hit any other request too. */
bool registry_is_unavailable(const struct registry_client *r);
