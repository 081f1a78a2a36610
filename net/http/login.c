#include "net/http/login.h"
#include "base/crypto/crypto.h"
#include "base/text/text.h"

enum { CACHED_MAX = 4096 };

bool http_read_credentials(struct http_request *r, struct http_credentials *out)
{
    struct slice rest = http_header(r, "Authorization"), scheme;

    *out = (struct http_credentials){0};
    if (!slice_cut(&rest, ' ', &scheme) || rest.len == 0)
        return false;
    if (slice_is_caseless(scheme, "Bearer")) {
        out->token = slice_trim(rest);
        return true;
    }
    if (!slice_is_caseless(scheme, "Basic"))
        return false;
    out->password = base64_read(&r->arena, slice_trim(rest));
    return slice_cut(&out->password, ':', &out->user) && out->password.len > 0;
}

/* ---- the cache ---- */

static struct slice digest_of(const struct cached_login *login)
{
    return slice_of(login->digest, LOGIN_DIGEST_BYTES);
}

/* Computes a keyed digest of several parts. The digest of each part is the key for the next part. So no part
 * can be mistaken for another, and the password isn't copied. */
static void make_digest(const struct login_cache *cache, const struct slice *parts, size_t n,
                        struct cached_login *out)
{
    uint8_t key[LOGIN_DIGEST_BYTES];

    memcpy(key, cache->secret, sizeof(key));
    for (size_t i = 0; i < n; i++) {
        hmac_make(DIGEST_SHA256, slice_of(key, sizeof(key)), parts[i], out->digest);
        memcpy(key, out->digest, sizeof(key));
    }
}

bool login_cache_find(const struct login_cache *cache, const struct http_request *r,
                      const struct http_credentials *credentials, struct slice stored, int64_t now,
                      struct cached_login *out)
{
    const struct slice parts[] = {slice_of(r->peer.ip, sizeof(r->peer.ip)), credentials->user,
                                  credentials->password, stored};

    make_digest(cache, parts, sizeof(parts) / sizeof(parts[0]), out);

    const struct cached_login *found = map_get(&cache->logins, digest_of(out));

    if (found)
        *out = *found;
    return found && now < found->expires;
}

static void remove_oldest(struct map *logins, uint32_t n_kept)
{
    for (uint32_t at = 0; logins->count > n_kept;)
        heap_free(logins->heap, map_remove(logins, digest_of(map_next(logins, &at))));
}

void login_cache_add(struct login_cache *cache, const struct cached_login *login)
{
    struct map *logins = &cache->logins;
    struct cached_login *copy = heap_alloc(logins->heap, sizeof(*copy));

    *copy = *login;
    heap_free(logins->heap, map_put(logins, digest_of(copy), copy));
    remove_oldest(logins, CACHED_MAX);
}

void login_cache_init(struct login_cache *cache, struct io *io)
{
    map_init(&cache->logins, io_heap(io), 0); /* The map needs no seed, because no client knows its keys. */
    io_random(io, cache->secret, sizeof(cache->secret));
}

void login_cache_drop(struct login_cache *cache)
{
    remove_oldest(&cache->logins, 0);
    map_drop(&cache->logins);
}
