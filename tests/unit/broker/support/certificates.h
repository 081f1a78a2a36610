/* Makes certificates while a test runs. The simulator's clock begins in January 2026. */
#pragma once
#include "net/tls.h"

struct certificate {
    char *certificate; /* PEM */
    char *key;
    void *x509, *pkey;
};

enum { DAY_S = 24 * 3600 };

/* subject: "CN=broker,O=Example" in the order of the certificate. host: a DNS name or an address; NULL: none.
 * issuer NULL: makes a self-signed authority. The certificate is valid from `from` to `to` seconds after the simulator's start. */
struct certificate certificate_make(const char *subject, const char *host, const struct certificate *issuer,
                                    int64_t from, int64_t to);
void certificate_drop(struct certificate *c);

/* Takes settings as a list of name, value, …, NULL. */
struct security_settings settings_list(const char *const *v);
