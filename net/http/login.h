/* Helpers for HTTP servers that require a login: a parser of the Authorization header, the queues in which
 * logins wait for their check, and a cache of successful logins. The cache is needed because an HTTP client sends its password with every request, and
 * checking a password takes milliseconds. Each server checks passwords in its own way.
 *
 * Loop:   the server's loop. Another loop may initialize and drop a gate.
 * Memory: parsed credentials are valid as long as their request. A cache keeps a keyed digest for each of its
 *         last 4096 logins, and keeps no user name or password.
 * Always: 1. A login is cached only for the client's IP address. So the cache doesn't let another
 *            machine guess passwords faster.
 *         2. No client knows a digest, so the duration of a lookup in the cache reveals nothing.
 *         3. Guessing is slow. An address has at most four logins in progress, and one for each name, and a
 *            wrong login keeps its turn until its delayed refusal. A cached password needs a turn too, or a
 *            guesser could tell a right password by the quick response, and never wait for a refusal.
 *         4. Wrong passwords don't delay a request whose credentials are *proven*: the last login on its
 *            connection had the same credentials, and has succeeded. */
#pragma once
#include "base/containers/map.h"
#include "net/http/queue.h"

/* The response header that asks a client to log in. Add it to http_options.headers. */
#define HTTP_LOGIN_HEADER "WWW-Authenticate: Basic realm=\"weir\", charset=\"UTF-8\"\r\n"

struct http_credentials {
    struct slice user, password; /* from Basic authentication (RFC 7617); the password isn't empty */
    /* From Bearer authentication (RFC 6750). Either the token or the password is null. */
    struct slice token;
};
/* Parses the request's Authorization header. Returns false if the request has no well-formed credentials. */
bool http_read_credentials(struct http_request *r, struct http_credentials *out);

enum { LOGIN_DIGEST_BYTES = 32 };

struct login_cache {
    struct map logins; /* the cached logins by their digest, oldest first */
    uint8_t secret[LOGIN_DIGEST_BYTES];
};

struct cached_login {
    uint8_t digest[LOGIN_DIGEST_BYTES];
    int64_t expires; /* when the cached login expires, on the clock of loop_now() */
    /* A number that the server may store to speed up the next check of this password, such as which SASL
     * mechanism has worked. */
    int hint;
};

/* Returns true if a client at this IP address has logged in with these credentials before, and that cached
 * login hasn't expired. `stored` is what the server has stored about the user's password, or is empty. Once
 * `stored` changes, the earlier logins no longer match. Always sets out->digest, and sets the other fields of
 * *out if the cache has an entry, even an expired entry. */
bool login_cache_find(const struct login_cache *cache, const struct http_request *r,
                      const struct http_credentials *credentials, struct slice stored, int64_t now,
                      struct cached_login *out);
/* Caches a login whose password has proved right. Pass the struct that login_cache_find() has filled in, with
 * a new `expires`. */
void login_cache_add(struct login_cache *cache, const struct cached_login *login);

/* All logins of one port pass its gate. Proven credentials have a queue of their own, which no guesser can
 * enter. They too are checked each time, because a password may have changed, or a token expired. */
struct login_gate {
    struct http_queue unproven, proven;
    struct login_cache cache;
};

struct login_turn {
    struct http_turn turn;              /* The caller sets `request` and `begin`. */
    uint8_t digest[LOGIN_DIGEST_BYTES]; /* of the credentials */
};

/* `conns_max` is the port's limit on connections. Unproven logins take at most half of those. */
void login_gate_init(struct login_gate *gate, struct io *io, struct loop *loop, int conns_max);
void login_gate_stop(struct login_gate *gate); /* Refuses the logins that wait, and all later ones. */
void login_gate_drop(struct login_gate *gate);
/* Queues a login. The gate either refuses the request with 503, or calls t->turn.begin(), perhaps inside this
 * call. The server then checks the credentials, and calls login_gate_leave() just before it accepts or refuses
 * the request. */
void login_gate_enter(struct login_gate *gate, struct login_turn *t, const struct http_credentials *given);
void login_gate_leave(struct login_turn *t, bool is_valid);
