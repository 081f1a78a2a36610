#include "net/http/login.h"
#include "base/crypto/crypto.h"
#include "base/text/text.h"

enum { CACHED_MAX = 4096 };
enum { TURNS_MAX = 16 }; /* By rule 1 of queue.h, one address gets four of these. */
static_assert((int)LOGIN_DIGEST_BYTES == (int)HTTP_PROOF_BYTES);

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
                        uint8_t digest[LOGIN_DIGEST_BYTES])
{
    uint8_t key[LOGIN_DIGEST_BYTES];

    memcpy(key, cache->secret, sizeof(key));
    for (size_t i = 0; i < n; i++) {
        hmac_make(DIGEST_SHA256, slice_of(key, sizeof(key)), parts[i], digest);
        memcpy(key, digest, sizeof(key));
    }
}

bool login_cache_find(const struct login_cache *cache, const struct http_request *r,
                      const struct http_credentials *credentials, struct slice stored, int64_t now,
                      struct cached_login *out)
{
    const struct slice parts[] = {slice_of(r->peer.ip, sizeof(r->peer.ip)), credentials->user,
                                  credentials->password, stored};

    make_digest(cache, parts, sizeof(parts) / sizeof(parts[0]), out->digest);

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

/* ---- the gate ---- */

void login_gate_enter(struct login_gate *gate, struct login_turn *t, const struct http_credentials *given)
{
    const struct http_request *r = t->turn.request;
    const struct slice parts[] = {given->user, given->password, given->token};
    const struct slice digest = slice_of(t->digest, LOGIN_DIGEST_BYTES);
    uint8_t *proof = http_connection_proof(r);

    make_digest(&gate->cache, parts, sizeof(parts) / sizeof(parts[0]), t->digest);

    const bool is_proven = slice_eq(digest, slice_of(proof, HTTP_PROOF_BYTES));

    /* A proxy may carry a guesser's requests on its victim's connection. If the proof outlasted a wrong guess,
     * the guesser could go on at once, until the right guess skips the queue. */
    if (!is_proven)
        memset(proof, 0, HTTP_PROOF_BYTES);
    t->turn.name =
        given->token.p ? digest : given->user; /* A token names its user only once it is checked. */
    http_queue_add(is_proven ? &gate->proven : &gate->unproven, slice_of(r->peer.ip, sizeof(r->peer.ip)),
                   &t->turn);
}

void login_gate_leave(struct login_turn *t, bool is_valid)
{
    uint8_t *proof = http_connection_proof(t->turn.request);

    if (is_valid)
        memcpy(proof, t->digest, HTTP_PROOF_BYTES);
    else
        memset(proof, 0, HTTP_PROOF_BYTES);
    http_turn_end(&t->turn);
}

void login_gate_init(struct login_gate *gate, struct io *io, struct loop *loop, int conns_max)
{
    const int quarter = conns_max / 4;

    http_queue_init(&gate->unproven, io, loop, min(quarter, TURNS_MAX), quarter);
    http_queue_init(&gate->proven, io, loop, min(quarter, TURNS_MAX), quarter);
    map_init(&gate->cache.logins, io_heap(io), 0); /* The map needs no seed: no client knows its keys. */
    io_random(io, gate->cache.secret, sizeof(gate->cache.secret));
}

void login_gate_stop(struct login_gate *gate)
{
    http_queue_stop(&gate->unproven);
    http_queue_stop(&gate->proven);
}

void login_gate_drop(struct login_gate *gate)
{
    http_queue_drop(&gate->unproven);
    http_queue_drop(&gate->proven);
    remove_oldest(&gate->cache.logins, 0);
    map_drop(&gate->cache.logins);
}
