/* Shared by tls.c, tls_keys.c and tls_name.c; nobody else includes it. */
#pragma once
#include "net/tls.h"
#include <openssl/ssl.h>

struct tls_keys {
    X509 *certificate;
    EVP_PKEY *key;
    STACK_OF(X509) * chain; /* the certificates between it and the authority; may be NULL */
};

/* Reads a key store in JKS, PKCS#12 or PEM. If it returns false, `why` has the reason. */
bool tls_keys_parse(struct slice store, const char *store_password, const char *key_password,
                    struct tls_keys *out, char *why, size_t why_size);
void tls_keys_drop(struct tls_keys *k);
/* Adds the certificates of a trust store to `to`. */
bool tls_trust_parse(struct slice store, const char *password, STACK_OF(X509) * to, char *why,
                     size_t why_size);
/* Writes the text of OpenSSL's newest error to `why`, and clears its list of errors. */
void tls_error_take(char *why, size_t why_size);

void tls_name_print(X509_NAME *name, struct bytes *to);
