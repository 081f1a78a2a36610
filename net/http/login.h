/* Helpers for HTTP servers that require a login: a parser of the Authorization header, and a cache of
 * successful logins. The cache is needed because an HTTP client sends its password with every request, and
 * checking a password takes milliseconds. Each server checks passwords in its own way.
 *
 * Loop:   the server's loop. Another loop may initialize and drop a cache.
 * Memory: parsed credentials are valid as long as their request. A cache keeps a keyed digest for each of its
 *         last 4096 logins, and keeps no user name or password.
 * Always: 1. A login is cached only for the client's IP address. So the cache doesn't let another
 *            machine guess passwords faster.
 *         2. No client knows a digest, so the duration of a lookup in the cache reveals nothing. */
#pragma once
#include "base/containers/map.h"
#include "net/http/server.h"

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

void login_cache_init(struct login_cache *cache, struct io *io);
void login_cache_drop(struct login_cache *cache);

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
