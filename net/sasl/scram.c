#include "net/sasl/scram.h"
#include "base/text/text.h"

/* The header with which a client says that it uses no channel binding. The final message repeats it in
 * base64, as "biws". */
static const char no_binding[] = "n,,";

static struct slice encode_base64(struct arena *a, struct slice in)
{
    struct bytes b;

    bytes_init(&b, a->heap);
    base64_add(&b, in);

    const struct slice out = arena_copy(a, bytes_slice(&b));

    bytes_drop(&b);
    return out;
}

/* Takes the attribute `name`, as in n=value, and the comma behind it off a message. Returns false if the
 * message doesn't continue with that attribute. */
static bool take_attribute(struct slice *rest, char name, struct slice *value)
{
    if (rest->len < 2 || rest->p[0] != (uint8_t)name || rest->p[1] != '=')
        return false;

    const uint8_t *comma = memchr(rest->p, ',', rest->len);
    const size_t len = comma ? (size_t)(comma - rest->p) : rest->len;
    const size_t taken = comma ? len + 1 : len;

    *value = slice_of(rest->p + 2, len - 2);
    *rest = slice_of(rest->p + taken, rest->len - taken);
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
            const struct slice rest = slice_of(in.p + i, in.len - i);

            if (slice_starts_with(rest, "=2C"))
                c = ',';
            else if (!slice_starts_with(rest, "=3D"))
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
        if (in.p[i] == ',' || in.p[i] == '=') {
            memcpy(out.p + out.len, in.p[i] == ',' ? "=2C" : "=3D", 3);
            out.len += 3;
        } else {
            out.p[out.len++] = in.p[i];
        }
    }
    return out;
}

static struct slice nonce_make(struct arena *a, const uint8_t *random)
{
    return encode_base64(a, slice_of(random, SCRAM_NONCE)); /* A nonce must have no comma. */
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

/* Returns the text that both sides sign: the first two messages, and the client's final message without its
 * proof. */
static struct slice signed_text(const struct scram *s, struct slice client_final)
{
    return SLICE(arena_printf(s->arena, "%.*s,%.*s,%.*s", STR(s->client_first), STR(s->server_first),
                              STR(client_final)));
}

/* Returns the client's final message without its last attribute, the proof. Returns a null slice if there is
 * no proof. */
static struct slice without_proof(struct slice client_final)
{
    for (size_t i = client_final.len; i > 2; i--)
        if (memcmp(client_final.p + i - 3, ",p=", 3) == 0)
            return slice_of(client_final.p, i - 3);
    return SLICE_NULL;
}

/* ---- The server ---- */

/* Returns true if the extensions, which are separated by commas, have tokenauth=true. */
static bool has_token_extension(struct slice extensions)
{
    static const char name[] = "tokenauth=";
    const size_t name_len = sizeof(name) - 1;
    struct slice one;

    while (slice_cut(&extensions, ',', &one))
        if (one.len > name_len && slice_starts_with(one, name))
            return slice_is_true(slice_of(one.p + name_len, one.len - name_len));
    return false;
}

/* The message is "n,[a=AUTHORIZATION_ID],n=USER,r=NONCE[,EXTENSIONS]". A client that could use channel
 * binding, but thinks that the server can't, begins with y in place of n. */
enum err scram_parse_client_first(struct scram *s, struct slice client_first, struct slice *user)
{
    struct slice rest = client_first;
    struct slice escaped_user;
    struct slice escaped_as = SLICE_NULL;
    struct slice as = SLICE_NULL;

    if (rest.len < 3 || memchr(rest.p, 0, rest.len))
        return E_MALFORMED;
    if (!slice_starts_with(rest, "n,") && !slice_starts_with(rest, "y,"))
        return E_MALFORMED;
    rest = slice_of(rest.p + 2, rest.len - 2);
    if (!take_attribute(&rest, 'a', &escaped_as)) {
        if (!slice_starts_with(rest, ","))
            return E_MALFORMED;
        rest = slice_of(rest.p + 1, rest.len - 1);
    }
    s->client_first = arena_copy(s->arena, rest);
    if (!take_attribute(&rest, 'n', &escaped_user) || !take_attribute(&rest, 'r', &s->nonce) ||
        s->nonce.len == 0)
        return E_MALFORMED;
    if (!name_decode(s->arena, escaped_user, user))
        return E_MALFORMED;
    if (escaped_as.p && !name_decode(s->arena, escaped_as, &as))
        return E_MALFORMED;
    s->nonce = arena_copy(s->arena, s->nonce);
    s->by_token = has_token_extension(rest);
    /* The authorization id must be the user itself, as in Kafka. */
    return as.p && !slice_eq(as, *user) ? E_SASL_AUTHENTICATION_FAILED : E_OK;
}

struct slice scram_challenge(struct scram *s, const struct scram_credential *c, const uint8_t *random)
{
    const struct slice ours = nonce_make(s->arena, random);
    const struct slice salt = encode_base64(s->arena, c->salt);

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

/* Returns true if the client's final nonce ends with the server's. librdkafka 2.0 repeats the client's part
 * of the nonce in front, and Kafka accepts that too. */
static bool is_right_nonce(const struct scram *s, struct slice nonce)
{
    return nonce.len >= s->nonce.len &&
           memcmp(nonce.p + nonce.len - s->nonce.len, s->nonce.p, s->nonce.len) == 0;
}

/* The proof is ClientKey XOR HMAC(StoredKey, text). So the server can recover ClientKey, whose digest must be
 * StoredKey. */
static bool is_right_proof(const struct scram *s, struct slice text, struct slice proof)
{
    uint8_t client_key[DIGEST_MAX];
    uint8_t stored_key[DIGEST_MAX];

    hmac_make(s->digest, s->credential.stored_key, text, client_key);
    for (size_t i = 0; i < proof.len; i++)
        client_key[i] ^= proof.p[i];
    digest_make(s->digest, slice_of(client_key, proof.len), stored_key);
    return secret_eq(slice_of(stored_key, proof.len), s->credential.stored_key);
}

enum err scram_verify(struct scram *s, struct slice client_final, struct slice *server_final)
{
    const size_t len = digest_len(s->digest);
    struct slice rest = client_final;
    struct slice binding, nonce;

    if (client_final.len == 0 || memchr(client_final.p, 0, client_final.len))
        return E_MALFORMED;
    if (!take_attribute(&rest, 'c', &binding) || !take_attribute(&rest, 'r', &nonce))
        return E_MALFORMED;

    const struct slice head = without_proof(client_final);

    if (!head.p)
        return E_MALFORMED;

    const size_t proof_at = head.len + strlen(",p=");
    const struct slice proof =
        base64_read(s->arena, slice_of(client_final.p + proof_at, client_final.len - proof_at));

    if (!proof.p || proof.len != len || !base64_read(s->arena, binding).p)
        return E_MALFORMED;
    if (!is_right_nonce(s, nonce) || s->credential.stored_key.len != len)
        return E_SASL_AUTHENTICATION_FAILED;

    const struct slice text = signed_text(s, head);
    uint8_t server_signature[DIGEST_MAX];

    if (!is_right_proof(s, text, proof))
        return E_SASL_AUTHENTICATION_FAILED;
    hmac_make(s->digest, s->credential.server_key, text, server_signature);

    const struct slice signature = encode_base64(s->arena, slice_of(server_signature, len));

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

/* Returns the client's proof for `text` in base64, and notes the signature with which the server must
 * respond. `salted` is the stretched password. The names are those of RFC 5802. */
static struct slice make_proof(struct scram *s, struct slice salted, struct slice text)
{
    const size_t len = digest_len(s->digest);
    uint8_t client_key[DIGEST_MAX], stored_key[DIGEST_MAX], server_key[DIGEST_MAX];
    uint8_t proof[DIGEST_MAX], server_signature[DIGEST_MAX];

    hmac_make(s->digest, salted, SLICE("Client Key"), client_key);
    digest_make(s->digest, slice_of(client_key, len), stored_key);
    hmac_make(s->digest, slice_of(stored_key, len), text, proof);
    for (size_t i = 0; i < len; i++)
        proof[i] ^= client_key[i];

    const struct slice encoded = encode_base64(s->arena, slice_of(proof, len));

    hmac_make(s->digest, salted, SLICE("Server Key"), server_key);
    hmac_make(s->digest, slice_of(server_key, len), text, server_signature);
    s->signature = arena_copy(s->arena, slice_of(server_signature, len));
    return encoded;
}

enum err scram_prove(struct scram *s, struct slice server_first, struct slice password,
                     struct slice *client_final)
{
    struct slice rest = server_first;
    struct slice nonce, salt_text, iterations_text;
    uint8_t salted[DIGEST_MAX];
    int iterations;

    if (!take_attribute(&rest, 'r', &nonce) || !take_attribute(&rest, 's', &salt_text))
        return E_MALFORMED;
    if (!take_attribute(&rest, 'i', &iterations_text) || !parse_iterations(iterations_text, &iterations))
        return E_MALFORMED;

    const struct slice salt = base64_read(s->arena, salt_text);

    if (!salt.p)
        return E_MALFORMED;
    /* The server's nonce must extend the client's. */
    if (nonce.len <= s->nonce.len || memcmp(nonce.p, s->nonce.p, s->nonce.len) != 0)
        return E_SASL_AUTHENTICATION_FAILED;
    /* Too few iterations would let a false server guess the password, and too many would block a thread. */
    if (iterations < SCRAM_ITERATIONS_MIN || iterations > SCRAM_ITERATIONS_MAX)
        return E_SASL_AUTHENTICATION_FAILED;
    s->server_first = arena_copy(s->arena, server_first);
    password_stretch(s->digest, password, salt, iterations, salted);

    const struct slice head = SLICE(arena_printf(s->arena, "c=biws,r=%.*s", STR(nonce)));
    const struct slice proof = make_proof(s, slice_of(salted, digest_len(s->digest)), signed_text(s, head));

    *client_final = SLICE(arena_printf(s->arena, "%.*s,p=%.*s", STR(head), STR(proof)));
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
