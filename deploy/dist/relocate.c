/* Linked only into the programs of the archive that runs on other Linux systems. The libraries in its lib/
 * come from Debian and look for their modules and certificates in Debian's places. This file points them at
 * the archive's modules and at the system's certificates. */
#include <limits.h>
#include <openssl/provider.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char modules_of_openssl[PATH_MAX + 32];

/* The linker sends weir's calls of OSSL_PROVIDER_load() here. The variable OPENSSL_MODULES would be simpler,
 * but programs that weir starts, such as ssh, would inherit it and miss the modules of their own OpenSSL. */
__typeof__(OSSL_PROVIDER_load) __real_OSSL_PROVIDER_load, __wrap_OSSL_PROVIDER_load;

OSSL_PROVIDER *__wrap_OSSL_PROVIDER_load(OSSL_LIB_CTX *library, const char *name)
{
    if (modules_of_openssl[0] && !OSSL_PROVIDER_set_default_search_path(library, modules_of_openssl))
        return NULL;
    return __real_OSSL_PROVIDER_load(library, name);
}

/* For a client that has no trust store of its own. */
static void use_certificates_of_system(void)
{
    static const char *const files[] = {
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch, Gentoo */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, Red Hat, Amazon */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem"};

    if (getenv("SSL_CERT_FILE") || getenv("SSL_CERT_DIR"))
        return;
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++)
        if (access(files[i], R_OK) == 0) {
            (void)setenv("SSL_CERT_FILE", files[i], 0);
            return;
        }
}

__attribute__((constructor)) static void relocate(void)
{
    char bin[PATH_MAX], modules_of_sasl[PATH_MAX + 32];
    char *program;

    use_certificates_of_system();
    if (!realpath("/proc/self/exe", bin))
        return;
    program = strrchr(bin, '/');
    *program++ = '\0';
    (void)snprintf(modules_of_openssl, sizeof(modules_of_openssl), "%s/../lib/ossl-modules", bin);
    (void)snprintf(modules_of_sasl, sizeof(modules_of_sasl), "%s/../lib/sasl2", bin);
    if (strcmp(program, "weir-console") == 0) /* only librdkafka uses them */
        (void)setenv("SASL_PATH", modules_of_sasl, 0);
}
