/* What servers with logins share: the header Authorization, and a cache of the passwords that were right. A client of HTTP sends its
 * password with every request, and checking one takes milliseconds. Each server checks passwords in its own way.
 *
 * Loop:   the server's. Another loop may initialize and drop a cache.
 * Memory: credentials lie in their request. A cache has a keyed digest for each of its last 4096 logins, and no name or password.
 * Always: 1. a login is cached only for its client's address, so the cache lets no other machine guess faster
 *         2. no client knows a digest, so the time of a lookup tells it nothing */
#pragma once
#include "base/containers/map.h"
#include "net/http/server.h"

/* For the server's headers. */
#define HTTP_LOGIN_HEADER "WWW-Authenticate: Basic realm=\"weir\", charset=\"UTF-8\"\r\n"

struct http_credentials {
    struct slice user, password; /* of Basic (RFC 7617); the password isn't empty */
    struct slice token;          /* of Bearer (RFC 6750). Either the token or the password is null */
};
/* False: the request has no valid credentials. */
bool http_read_credentials(struct http_request *r, struct http_credentials *out);

enum { LOGIN_DIGEST_BYTES = 32 };

struct login_cache {
    struct map logins; /* by digest, the oldest first */
    uint8_t secret[LOGIN_DIGEST_BYTES];
};

struct cached_login {
    uint8_t digest[LOGIN_DIGEST_BYTES];
    int64_t expires; /* as loop_now() */
    int hint;        /* the server's own; it may speed up the next check */
};

void login_cache_init(struct login_cache *cache, struct io *io);
void login_cache_drop(struct login_cache *cache);

/* True if this client has logged in with this password, and that login hasn't expired. `stored` is what the server knows of the user's
 * password, or empty: once that changes, the older logins don't count. Sets the digest of `out`, and the rest if the cache has it. */
bool login_cache_find(const struct login_cache *cache, const struct http_request *r,
                      const struct http_credentials *credentials, struct slice stored, int64_t now,
                      struct cached_login *out);
/* Call it with the result of login_cache_find() and a new `expires`, when the password has proved right. */
void login_cache_add(struct login_cache *cache, const struct cached_login *login);
