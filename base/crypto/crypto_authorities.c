/* Implements authorities.h. */
#include "base/check.h"
#include "base/crypto/authorities.h"
#include "base/crypto/crypto.h"
#include "base/text/text.h"
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>

/* Words above an authority's key. The file records that choice, because all nodes have the file. */
#define BY_PLAIN      "logs in by PLAIN"
#define KEY_LABEL_END "PRIVATE KEY-----"

enum { PASSWORD_BYTES = 16, ID_BYTES = 8, DAY_S = 24 * 3600 };

static bool has_text(struct slice s, const char *text)
{
    return s.len > 0 && memmem(s.p, s.len, text, strlen(text));
}

static struct slice move_to_arena(struct arena *a, struct bytes *b)
{
    const struct slice copy = SLICE(arena_str(a, bytes_slice(b)));

    bytes_drop(b);
    return copy;
}

static const char *hex_text(struct arena *a, const uint8_t *bytes, int n)
{
    char *text = arena_alloc(a, 2 * (size_t)n + 1);

    for (int i = 0; i < n; i++)
        (void)snprintf(text + 2 * i, 3, "%02x", bytes[i]);
    return text;
}

/* ---- the text ---- */

/* Appends the authority of `key`, whose certificates are somewhere in `text`. */
static bool add_authority_of_key(struct arena *a, struct authorities *all, struct slice key,
                                 struct slice text, bool admin_is_plain)
{
    struct bytes chain = {.heap = a->heap};

    /* authority_chain() takes the first key of its text. */
    authority_chain(SLICE(arena_printf(a, "%.*s\n%.*s", STR(key), STR(text))), &chain);
    const struct slice certificates = move_to_arena(a, &chain);

    if (certificates.len == 0 || all->n == 2)
        return false;
    all->v[all->n++] =
        (struct authority){SLICE(arena_printf(a, "%.*s\n%.*s", STR(key), STR(certificates))), admin_is_plain};
    return true;
}

bool authorities_parse(struct arena *a, struct slice text, struct authorities *out)
{
    const uint8_t *key_begin = NULL;
    bool admin_is_plain = false;

    *out = (struct authorities){0};
    for (struct slice rest = text, line; slice_cut(&rest, '\n', &line);) {
        admin_is_plain |= has_text(line, BY_PLAIN);
        if (!has_text(line, KEY_LABEL_END))
            continue;
        if (!key_begin) {
            key_begin = line.p;
            continue;
        }
        const struct slice key = slice_of(key_begin, (size_t)(line.p + line.len - key_begin));

        if (!add_authority_of_key(a, out, key, text, admin_is_plain))
            return false;
        key_begin = NULL;
        admin_is_plain = false;
    }
    return out->n > 0 && !key_begin;
}

struct slice authorities_text(struct arena *a, const struct authorities *all)
{
    struct bytes text = {.heap = a->heap};

    bytes_printf(&text, "The certificate authority of a cluster of weir. All its nodes have this file. "
                        "Whoever has it may do everything.\n");
    each (authority, *all) {
        const bool is_first = authority == all->v;

        if (!is_first)
            bytes_printf(&text, "While the authority is being replaced, the nodes also accept this one.\n");
        /* 0.4.0 applies the sentence with "The user" to the first authority, wherever the sentence stands. */
        if (authority->admin_is_plain)
            bytes_printf(&text,
                         "%s " SECURED_ADMIN " " BY_PLAIN ", because there was data before this authority.\n",
                         is_first ? "The user" : "With it,");
        bytes_add(&text, authority->pem.p, authority->pem.len);
    }
    return move_to_arena(a, &text);
}

/* ---- what follows from the authorities ---- */

const char *authorities_certificates(struct arena *a, const struct authorities *all)
{
    struct bytes text = {.heap = a->heap};

    each (authority, *all)
        ASSERT(authority_certificate(authority->pem, &text));
    return (const char *)move_to_arena(a, &text).p;
}

const char *authority_password(struct arena *a, const struct authority *from, const char *user)
{
    uint8_t secret[DIGEST_MAX];

    ASSERT(authority_derive_secret(from->pem, user, secret));
    return hex_text(a, secret, PASSWORD_BYTES);
}

struct certificate_facts {
    struct slice id; /* empty if there is no such certificate */
    int64_t valid_from_s;
};

/* Reads the first two certificates of PEM text. */
static void read_certificates(struct arena *a, struct slice text, struct certificate_facts out[2])
{
    BIO *in = BIO_new_mem_buf(text.p, (int)text.len);
    ASN1_TIME *epoch = ASN1_TIME_set(NULL, 0);

    out[0] = out[1] = (struct certificate_facts){.id = SLICE("")};
    for (int i = 0; in && epoch && i < 2; i++) {
        X509 *x = PEM_read_bio_X509(in, NULL, NULL, (void *)""); /* the empty password avoids a prompt */
        uint8_t digest[EVP_MAX_MD_SIZE];
        int days, seconds;

        if (x && X509_pubkey_digest(x, EVP_sha256(), digest, &(unsigned){0}) &&
            ASN1_TIME_diff(&days, &seconds, epoch, X509_get0_notBefore(x)))
            out[i] = (struct certificate_facts){SLICE(hex_text(a, digest, ID_BYTES)),
                                                (int64_t)days * DAY_S + seconds};
        X509_free(x);
    }
    ASN1_TIME_free(epoch);
    BIO_free(in);
    ERR_clear_error();
}

struct authority_state authority_state_of(struct arena *a, struct slice certificates)
{
    struct certificate_facts v[2];

    read_certificates(a, certificates, v);
    struct authority_state state = {.used = v[0].id, .other = v[1].id, .step = AUTHORITY_ALONE};

    if (state.other.len > 0)
        state.step = v[0].valid_from_s > v[1].valid_from_s ? AUTHORITY_SWITCHED : AUTHORITY_ADDED;
    return state;
}

void authorities_add_new(struct arena *a, struct authorities *all, bool admin_is_plain, int64_t now_s)
{
    struct bytes pem = {.heap = a->heap};
    const char *name = "weir authority";

    ASSERT(all->n < 2);
    if (all->n == 1) {
        struct certificate_facts old[2];

        read_certificates(a, SLICE(authorities_certificates(a, all)), old);
        /* The new certificate must become valid after the old one, and authority_create() dates it back by a
         * day. The name differs too, because some clients look for an issuer only by its name. */
        now_s = max(now_s, old[0].valid_from_s + DAY_S + 1);
        name = arena_printf(a, "%s %lld", name, (long long)now_s);
    }
    authority_create(name, now_s, &pem);
    all->v[all->n++] = (struct authority){move_to_arena(a, &pem), admin_is_plain};
}
