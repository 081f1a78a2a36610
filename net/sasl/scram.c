#include "net/sasl/scram.h"
#include "base/text/text.h"

/* "biws" is "n,," in base64: the client uses no channel binding. */
static const char no_binding[] = "n,,";

static struct slice encode_base64(struct arena *a, struct slice in)
{
    struct bytes b;
    struct slice out;

    bytes_init(&b, a->heap);
    base64_add(&b, in);
    out = arena_copy(a, bytes_slice(&b));
    bytes_drop(&b);
    return out;
}

/* Takes the attribute `name`, as in n=value, off a message.
 * False: the next attribute is another one, or there is none. */
static bool take_attribute(struct slice *rest, char name, struct slice *value)
{
    uint8_t *end;
    size_t len;

    if (rest->len < 2 || rest->p[0] != (uint8_t)name || rest->p[1] != '=')
        return false;
    end = memchr(rest->p, ',', rest->len);
    len = end ? (size_t)(end - rest->p) : rest->len;
    *value = slice_of(rest->p + 2, len - 2);
    *rest = end ? slice_of(end + 1, rest->len - len - 1) : slice_of(rest->p + len, 0);
    return true;
}

static bool parse_iterations(struct slice s, int *out)
{
    int64_t n = 0;

    for (size_t i = 0; i < s.len; i++) {
        if (s.p[i] < '0' || s.p[i] > '9' || n > SCRAM_ITERATIONS_MAX * 1000)
            return false;
        n = n * 10 + (s.p[i] - '0');
    }
    *out = (int)n;
    return n > 0;
}

/* User names are escaped: a comma is =2C and an equals sign is =3D. */
static bool name_decode(struct arena *a, struct slice in, struct slice *out)
{
    *out = slice_of(arena_alloc(a, in.len + 1), 0);
    for (size_t i = 0; i < in.len; i++) {
        uint8_t c = in.p[i];

        if (c == '=') {
            if (in.len - i >= 3 && memcmp(in.p + i, "=2C", 3) == 0)
                c = ',';
            else if (!(in.len - i >= 3 && memcmp(in.p + i, "=3D", 3) == 0))
                return false;
            i += 2;
        }
        out->p[out->len++] = c;
    }
    return out->len > 0;
}

static struct slice name_encode(struct arena *a, struct slice in)
{
    struct slice out = slice_of(arena_alloc(a, 3 * in.len + 1), 0);

    for (size_t i = 0; i < in.len; i++) {
        const char *code = in.p[i] == ',' ? "=2C" : in.p[i] == '=' ? "=3D" : NULL;

        memcpy(out.p + out.len, code ? code : (char *)in.p + i, code ? 3 : 1);
        out.len += code ? 3 : 1;
    }
    return out;
}

static struct slice nonce_make(struct arena *a, const uint8_t *random)
{
    return encode_base64(a, slice_of(random, SCRAM_NONCE)); /* has no comma */
}

struct scram_credential scram_credential_make(enum digest d, struct slice salted, struct slice salt,
                                              int iterations, struct arena *a)
{
    uint8_t stored[DIGEST_MAX], server[DIGEST_MAX];
    size_t len = digest_len(d);

    scram_keys_make(d, salted, stored, server);
    return (struct scram_credential){.salt = arena_copy(a, salt),
                                     .stored_key = arena_copy(a, slice_of(stored, len)),
                                     .server_key = arena_copy(a, slice_of(server, len)),
                                     .iterations = iterations};
}

/* The text that both sides sign. */
static struct slice signed_text(const struct scram *s, struct slice client_final)
{
    return SLICE(arena_printf(s->arena, "%.*s,%.*s,%.*s", STR(s->client_first), STR(s->server_first),
                              STR(client_final)));
}

/* The message without its last attribute, the proof. */
static struct slice without_proof(struct slice client_final)
{
    for (size_t i = client_final.len; i > 2; i--)
        if (memcmp(client_final.p + i - 3, ",p=", 3) == 0)
            return slice_of(client_final.p, i - 3);
    return SLICE_NULL;
}

/* ---- The server ---- */

static bool has_token_extension(struct slice extensions)
{
    static const char name[] = "tokenauth=";
    const size_t name_len = sizeof(name) - 1;

    for (size_t from = 0, to = 0; to <= extensions.len; to++) {
        if (to < extensions.len && extensions.p[to] != ',')
            continue;
        if (to - from > name_len && memcmp(extensions.p + from, name, name_len) == 0)
            return slice_is_true(slice_of(extensions.p + from + name_len, to - from - name_len));
        from = to + 1;
    }
    return false;
}

enum err scram_parse_client_first(struct scram *s, struct slice client_first, struct slice *user)
{
    struct slice rest = client_first, name, other = SLICE_NULL, as = SLICE_NULL;

    if (rest.len < 3 || memchr(rest.p, 0, rest.len) || (rest.p[0] != 'n' && rest.p[0] != 'y') ||
        rest.p[1] != ',')
        return E_MALFORMED;
    rest = slice_of(rest.p + 2, rest.len - 2);
    if (!take_attribute(&rest, 'a', &other)) {
        if (rest.len == 0 || rest.p[0] != ',')
            return E_MALFORMED;
        rest = slice_of(rest.p + 1, rest.len - 1);
    }
    s->client_first = arena_copy(s->arena, rest);
    if (!take_attribute(&rest, 'n', &name) || !take_attribute(&rest, 'r', &s->nonce) || s->nonce.len == 0 ||
        !name_decode(s->arena, name, user) || (other.p && !name_decode(s->arena, other, &as)))
        return E_MALFORMED;
    s->nonce = arena_copy(s->arena, s->nonce);
    s->by_token = has_token_extension(rest);
    /* The authorization id must be the user itself, as in Kafka. */
    return as.p && !slice_eq(as, *user) ? E_SASL_AUTHENTICATION_FAILED : E_OK;
}

struct slice scram_challenge(struct scram *s, const struct scram_credential *c, const uint8_t *random)
{
    struct slice ours = nonce_make(s->arena, random), salt = encode_base64(s->arena, c->salt);

    s->credential = (struct scram_credential){.salt = arena_copy(s->arena, c->salt),
                                              .stored_key = arena_copy(s->arena, c->stored_key),
                                              .server_key = arena_copy(s->arena, c->server_key),
                                              .iterations = c->iterations};
    s->nonce = SLICE(arena_printf(s->arena, "%.*s%.*s", STR(s->nonce), STR(ours)));
    s->server_first =
        SLICE(arena_printf(s->arena, "r=%.*s,s=%.*s,i=%d", STR(s->nonce), STR(salt), c->iterations));
    return s->server_first;
}

void scram_set_token(struct scram *s, struct slice hmac)
{
    struct scram_credential *c = &s->credential;
    uint8_t salted[DIGEST_MAX];

    password_stretch(s->digest, encode_base64(s->arena, hmac), c->salt, c->iterations, salted);
    *c = scram_credential_make(s->digest, slice_of(salted, digest_len(s->digest)), c->salt, c->iterations,
                               s->arena);
}

enum err scram_verify(struct scram *s, struct slice client_final, struct slice *server_final)
{
    struct slice rest = client_final, binding, nonce, proof, of, signature;
    uint8_t client[DIGEST_MAX], server[DIGEST_MAX], stored[DIGEST_MAX];
    size_t len = digest_len(s->digest);

    if (client_final.len == 0 || memchr(client_final.p, 0, client_final.len) ||
        !take_attribute(&rest, 'c', &binding) || !take_attribute(&rest, 'r', &nonce) ||
        !(of = without_proof(client_final)).p)
        return E_MALFORMED;
    proof = base64_read(s->arena, slice_of(client_final.p + of.len + 3, client_final.len - of.len - 3));
    if (!proof.p || proof.len != len || !base64_read(s->arena, binding).p)
        return E_MALFORMED;
    /* librdkafka 2.0 repeats the client's part of the nonce in front. Kafka accepts that, too. */
    if (nonce.len < s->nonce.len ||
        memcmp(nonce.p + nonce.len - s->nonce.len, s->nonce.p, s->nonce.len) != 0 ||
        s->credential.stored_key.len != len)
        return E_SASL_AUTHENTICATION_FAILED;
    of = signed_text(s, of);
    hmac_make(s->digest, s->credential.stored_key, of, client);
    for (size_t i = 0; i < len; i++)
        client[i] ^= proof.p[i];
    digest_make(s->digest, slice_of(client, len), stored);
    if (!secret_eq(slice_of(stored, len), s->credential.stored_key))
        return E_SASL_AUTHENTICATION_FAILED;
    hmac_make(s->digest, s->credential.server_key, of, server);
    signature = encode_base64(s->arena, slice_of(server, len));
    *server_final = SLICE(arena_printf(s->arena, "v=%.*s", STR(signature)));
    return E_OK;
}

/* ---- The client ---- */

struct slice scram_begin(struct scram *s, struct slice user, const uint8_t *random)
{
    struct slice name = name_encode(s->arena, user);

    s->nonce = nonce_make(s->arena, random);
    s->client_first = SLICE(arena_printf(s->arena, "n=%.*s,r=%.*s%s", STR(name), STR(s->nonce),
                                         s->by_token ? ",tokenauth=true" : ""));
    return SLICE(arena_printf(s->arena, "%s%.*s", no_binding, STR(s->client_first)));
}

enum err scram_prove(struct scram *s, struct slice server_first, struct slice password,
                     struct slice *client_final)
{
    struct slice rest = server_first, nonce, salt, iterations, of, proof;
    uint8_t salted[DIGEST_MAX], key[DIGEST_MAX], stored[DIGEST_MAX], server[DIGEST_MAX];
    size_t len = digest_len(s->digest);
    int n;

    if (!take_attribute(&rest, 'r', &nonce) || !take_attribute(&rest, 's', &salt) ||
        !take_attribute(&rest, 'i', &iterations) || !parse_iterations(iterations, &n) ||
        !(salt = base64_read(s->arena, salt)).p)
        return E_MALFORMED;
    if (nonce.len <= s->nonce.len || memcmp(nonce.p, s->nonce.p, s->nonce.len) != 0 ||
        n < SCRAM_ITERATIONS_MIN || n > SCRAM_ITERATIONS_MAX)
        return E_SASL_AUTHENTICATION_FAILED;
    s->server_first = arena_copy(s->arena, server_first);
    password_stretch(s->digest, password, salt, n, salted);
    hmac_make(s->digest, slice_of(salted, len), SLICE("Client Key"), key);
    digest_make(s->digest, slice_of(key, len), stored);
    hmac_make(s->digest, slice_of(salted, len), SLICE("Server Key"), server);
    *client_final = SLICE(arena_printf(s->arena, "c=biws,r=%.*s", STR(nonce)));
    of = signed_text(s, *client_final);
    hmac_make(s->digest, slice_of(stored, len), of, stored);
    for (size_t i = 0; i < len; i++)
        key[i] ^= stored[i];
    proof = encode_base64(s->arena, slice_of(key, len));
    hmac_make(s->digest, slice_of(server, len), of, server);
    s->signature = arena_copy(s->arena, slice_of(server, len));
    *client_final = SLICE(arena_printf(s->arena, "%.*s,p=%.*s", STR(*client_final), STR(proof)));
    return E_OK;
}

enum err scram_check_server(struct scram *s, struct slice server_final)
{
    struct slice rest = server_final, signature;

    if (!take_attribute(&rest, 'v', &signature))
        return E_SASL_AUTHENTICATION_FAILED;
    signature = base64_read(s->arena, signature);
    return signature.p && secret_eq(signature, s->signature) ? E_OK : E_SASL_AUTHENTICATION_FAILED;
}
