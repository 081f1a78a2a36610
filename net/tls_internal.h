/* The parsing of key stores, trust stores and certificate names. Only tls.c, tls_keys.c and tls_name.c
 * include this header. */
#pragma once
#include "net/tls.h"
#include <openssl/ssl.h>

struct tls_keys {
    X509 *certificate;
    EVP_PKEY *key;
    /* The intermediate certificates between `certificate` and its root authority. May be NULL. */
    STACK_OF(X509) * chain;
};

/* Parses a key store in the format JKS, PKCS#12 or PEM. After an error, returns false and writes the reason
 * to `why`. */
bool tls_keys_parse(struct slice store, const char *store_password, const char *key_password,
                    struct tls_keys *out, char *why, size_t why_size);
void tls_keys_drop(struct tls_keys *k);
/* Adds the certificates of a trust store to `to`. */
bool tls_trust_parse(struct slice store, const char *password, STACK_OF(X509) * to, char *why,
                     size_t why_size);
/* Writes the text of OpenSSL's newest error to `why`, and clears OpenSSL's queue of errors. */
void tls_error_take(char *why, size_t why_size);

void tls_name_print(X509_NAME *name, struct bytes *to);
