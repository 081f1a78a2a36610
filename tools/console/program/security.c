/* Translates Kafka's settings of TLS and SASL into those of librdkafka, which knows neither trust stores nor
 * login modules. librdkafka gets certificates and keys as PEM text, whatever the format of the store. */
#include "base/text/text.h"
#include "net/sasl/sasl.h"
#include "net/tls.h"
#include "tools/console/program/console.h"
#include <stdlib.h>

/* These settings depend on each other, so they are translated when all are known. Some have no effect
 * here. */
static const char *const kept[] = {"sasl.jaas.config",
                                   "ssl.truststore.location",
                                   "ssl.truststore.password",
                                   "ssl.keystore.location",
                                   "ssl.keystore.password",
                                   "ssl.truststore.certificates",
                                   "ssl.keystore.key",
                                   "ssl.key.password",
                                   "ssl.keystore.certificate.chain",
                                   "ssl.truststore.type",
                                   "ssl.keystore.type",
                                   "ssl.enabled.protocols",
                                   "ssl.protocol",
                                   "ssl.client.auth",
                                   "ssl.provider",
                                   "ssl.keymanager.algorithm",
                                   "ssl.trustmanager.algorithm",
                                   "ssl.secure.random.implementation"};

bool console_security_save_setting(struct console *c, const char *name, const char *value)
{
    for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++)
        if (strcmp(name, kept[i]) == 0) {
            struct console_setting *s = arena_alloc(&c->arena, sizeof(*s));

            *s = (struct console_setting){.name = arena_str(&c->arena, SLICE(name)),
                                          .value = arena_str(&c->arena, SLICE(value)),
                                          .older = c->security};
            c->security = s;
            return true;
        }
    return false;
}

static const char *find_security_setting(const struct console *c, const char *name)
{
    for (const struct console_setting *s = c->security; s; s = s->older)
        if (strcmp(s->name, name) == 0 && s->value[0])
            return s->value;
    return NULL;
}

/* Reads the store of the given `kind`, "keystore" or "truststore", if the user has named one. Its
 * certificates and its key go as PEM text into the librdkafka settings `certificates_to` and `key_to`.
 * `key_to` may be NULL. */
static bool set_pem_from_store(struct console *c, const char *kind, const char *certificates_to,
                               const char *key_to)
{
    const char *location = arena_printf(&c->arena, "ssl.%s.location", kind);
    const char *password = arena_printf(&c->arena, "ssl.%s.password", kind);
    struct bytes certificates, key;
    struct slice store;
    char why[300];

    if (!find_security_setting(c, location))
        return true;
    if (!console_read_file(c, find_security_setting(c, location), &store))
        return false;
    bytes_init(&certificates, c->heap);
    bytes_init(&key, c->heap);
    bool ok = tls_store_as_pem(store, find_security_setting(c, password),
                               find_security_setting(c, "ssl.key.password"), &certificates,
                               key_to ? &key : NULL, why, sizeof(why));
    if (!ok)
        console_usage(c, "%s: %s", location, why);
    bytes_add(&certificates, "", 1);
    bytes_add(&key, "", 1);
    ok = ok && console_conf_set(c, certificates_to, (char *)certificates.p) &&
         (!key_to || console_conf_set(c, key_to, (char *)key.p));
    bytes_drop(&certificates);
    bytes_drop(&key);
    return ok;
}

static bool copy_setting_if_given(struct console *c, const char *from, const char *to)
{
    return !find_security_setting(c, from) || console_conf_set(c, to, find_security_setting(c, from));
}

static bool librdkafka_has_kerberos(const struct console *c)
{
    char features[512] = "";

    (void)rd_kafka_conf_get(c->conf, "builtin.features", features, &(size_t){sizeof(features)});
    return strstr(features, "sasl_gssapi") != NULL;
}

/* Sets the Kerberos options. librdkafka runs kinit with the keytab, which is turned off here if the ticket
 * cache is used. */
static bool kerberos_set(struct console *c, const struct jaas *module)
{
    const char *keytab = jaas_option(module, "keyTab");
    const char *principal = jaas_option(module, "principal");
    const char *use_tickets = jaas_option(module, "useTicketCache");
    const char *tickets = jaas_option(module, "ticketCache");
    const char *service = jaas_option(module, "serviceName");

    if (service && !console_conf_set(c, "sasl.kerberos.service.name", service))
        return false;
    if (use_tickets && slice_is_true(SLICE(use_tickets))) {
        if (tickets)
            (void)setenv("KRB5CCNAME", tickets, 1);
        return console_conf_set(c, "sasl.kerberos.min.time.before.relogin", "0");
    }
    return (!keytab || console_conf_set(c, "sasl.kerberos.keytab", keytab)) &&
           (!principal || console_conf_set(c, "sasl.kerberos.principal", principal));
}

static const char *get_security_setting(const void *console, const char *name)
{
    return find_security_setting(console, name);
}

/* Sets *out to the SASL mechanism with which the client logs in. Returns false if the client doesn't log in,
 * or if only librdkafka knows the mechanism. */
static bool find_mechanism(const struct console *c, enum sasl_mechanism *out)
{
    char protocol[32] = "", name[32] = "";

    (void)rd_kafka_conf_get(c->conf, "security.protocol", protocol, &(size_t){sizeof(protocol)});
    (void)rd_kafka_conf_get(c->conf, "sasl.mechanisms", name, &(size_t){sizeof(name)});
    return strncmp(protocol, "sasl", 4) == 0 && sasl_find(SLICE(name), out);
}

/* Applies the login module of sasl.jaas.config, or else that of the JAAS file. */
static bool apply_login_module(struct console *c)
{
    struct security_settings settings = {
        .get = get_security_setting, .arg = c, .jaas.java_options = getenv("KAFKA_OPTS")};
    enum sasl_mechanism mechanism;
    struct jaas module;
    struct slice text;
    char why[512];

    if (!find_mechanism(c, &mechanism))
        return true;
    if (mechanism == SASL_GSSAPI && !librdkafka_has_kerberos(c)) {
        console_usage(c, "this build of weir-console can't log in with Kerberos; use another sasl.mechanism, "
                         "or the weir-console of the Debian package or of `make install`");
        return false;
    }
    if (!find_security_setting(c, "sasl.jaas.config"))
        settings.jaas.path = jaas_file_path(settings.jaas.java_options, &c->arena);
    if (settings.jaas.path) {
        if (!console_read_file(c, settings.jaas.path, &text))
            return false;
        settings.jaas.text = arena_str(&c->arena, text);
    }
    if (sasl_module_read(&settings, mechanism, &c->arena, &module, why, sizeof(why))) {
        console_usage(c, "%s", why);
        return false;
    }
    if (mechanism == SASL_GSSAPI)
        return kerberos_set(c, &module);
    if (jaas_option_is_true(&module, "tokenauth")) {
        console_usage(
            c, "this command uses librdkafka, which can't log in with a delegation token; use a password");
        return false;
    }
    const char *user = jaas_option(&module, "username");
    const char *password = jaas_option(&module, "password");
    return (!user || console_conf_set(c, "sasl.username", user)) &&
           (!password || console_conf_set(c, "sasl.password", password));
}

bool console_security_apply(struct console *c)
{
    return set_pem_from_store(c, "truststore", "ssl.ca.pem", NULL) &&
           set_pem_from_store(c, "keystore", "ssl.certificate.pem", "ssl.key.pem") &&
           copy_setting_if_given(c, "ssl.truststore.certificates", "ssl.ca.pem") &&
           copy_setting_if_given(c, "ssl.keystore.certificate.chain", "ssl.certificate.pem") &&
           copy_setting_if_given(c, "ssl.keystore.key", "ssl.key.pem") &&
           (!find_security_setting(c, "ssl.keystore.key") ||
            copy_setting_if_given(c, "ssl.key.password", "ssl.key.password")) &&
           apply_login_module(c);
}
