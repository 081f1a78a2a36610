/* Implements base/kerberos.h with fake tickets of the form "PRINCIPAL SERVICE". A server accepts tickets for its own service. A keytab
 * exists if its directory does. Sealing prefixes a message with "S". */
#include "base/kerberos.h"
#include "base/check.h"
#include <stdio.h>

/* Checks nothing; the first login looks for the keytab. Tests create listeners on NET loops, which can't read files. */
enum err kerberos_check(struct io *io, const struct kerberos_login *login, struct bytes *why)
{
    (void)io;
    (void)login;
    (void)why;
    return E_OK;
}

static enum err keytab_find(const struct kerberos *k, struct bytes *why)
{
    struct file *f;

    if (file_open(k->io, k->login->keytab, FILE_WRITE | FILE_CREATE, &f)) {
        bytes_printf(why, "the keytab %s can't be read", k->login->keytab);
        return E_SASL_AUTHENTICATION_FAILED;
    }
    file_unref(f);
    return E_OK;
}

enum err kerberos_step(struct kerberos *k, struct slice token, struct bytes *out, bool *ready,
                       struct bytes *why)
{
    const char *own = k->login->principal;
    size_t service = strcspn(own, "/@");
    uint8_t *space = token.len ? memchr(token.p, ' ', token.len) : NULL;
    enum err err = keytab_find(k, why);

    if (err)
        return err;
    *ready = true;
    if (k->service) {
        bytes_printf(out, "%s %s", own, k->service);
        return E_OK;
    }
    if (!space || (size_t)(token.p + token.len - space) <= service + 1 ||
        memcmp(space + 1, own, service) != 0 || space[service + 1] != '@') {
        bytes_printf(why, "the ticket isn't for %s", own);
        return E_SASL_AUTHENTICATION_FAILED;
    }
    k->impl = heap_str(io_heap(k->io), slice_of(token.p, (size_t)(space - token.p)));
    return E_OK;
}

enum err kerberos_seal(struct kerberos *k, struct slice message, struct bytes *out, struct bytes *why)
{
    (void)k;
    (void)why;
    bytes_add(out, "S", 1);
    bytes_add(out, message.p, message.len);
    return E_OK;
}

enum err kerberos_unseal(struct kerberos *k, struct slice sealed, struct bytes *out, struct bytes *why)
{
    (void)k;
    if (sealed.len == 0 || sealed.p[0] != 'S') {
        bytes_printf(why, "the message isn't sealed");
        return E_SASL_AUTHENTICATION_FAILED;
    }
    bytes_add(out, sealed.p + 1, sealed.len - 1);
    return E_OK;
}

void kerberos_client(struct kerberos *k, struct bytes *principal, struct bytes *realm)
{
    bytes_printf(principal, "%s", (char *)k->impl);
    bytes_printf(realm, "SIM");
}

void kerberos_end(struct kerberos *k)
{
    if (k->impl)
        heap_free(io_heap(k->io), k->impl);
    k->impl = NULL;
}
