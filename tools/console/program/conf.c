/* Translates Kafka's client settings into those of librdkafka. */
#include "base/system/io_uv_pipes.h"
#include "base/text/text.h"
#include "config/providers.h"
#include "tools/cli/empty_pipe.h"
#include "tools/cli/profile.h"
#include "tools/console/program/console.h"
#include <stdlib.h>

/* Kafka's name, librdkafka's name, and a divisor for the value. If librdkafka's name is NULL, the setting is
 * accepted but ignored. */
static const struct {
    const char *kafka, *name;
    int divide;
} names[] = {
    {"buffer.memory", "queue.buffering.max.kbytes", 1024},
    {"max.request.size", "message.max.bytes", 1},
    {"delivery.timeout.ms", "message.timeout.ms", 1},
    {"fetch.max.wait.ms", "fetch.wait.max.ms", 1},
    {"send.buffer.bytes", "socket.send.buffer.bytes", 1},
    {"receive.buffer.bytes", "socket.receive.buffer.bytes", 1},
    {"reconnect.backoff.max.ms", "reconnect.backoff.max.ms", 1},
    {"max.block.ms", NULL, 1},
    {"max.poll.records", NULL, 1},
    {"key.serializer", NULL, 1},
    {"value.serializer", NULL, 1},
    {"key.deserializer", NULL, 1},
    {"value.deserializer", NULL, 1},
};

bool console_conf_set(struct console *c, const char *name, const char *value)
{
    char why[256];

    value = config_client_value(name, value, &c->arena, why, sizeof(why));
    if (!value) {
        console_usage(c, "%s: %s", name, why);
        return false;
    }
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (strcmp(names[i].kafka, name) != 0)
            continue;
        if (!names[i].name)
            return true;
        name = names[i].name;
        if (names[i].divide > 1)
            value = arena_printf(&c->arena, "%lld", atoll(value) / names[i].divide);
        break;
    }
    if (strcmp(name, "default.api.timeout.ms") == 0) {
        if (slice_int(SLICE(value), 1, INT32_MAX, &c->api_timeout_ms))
            return true;
        console_usage(c, "%s=%s: it must be a number above 0", name, value);
        return false;
    }
    if (console_security_save_setting(c, name, value))
        return true;
    /* librdkafka opens files such as ssl.ca.location itself, and once for each client. */
    if (strcmp(strrchr(name, '.') ?: "", ".location") == 0 && pipe_replace_by_copy(&value)) {
        console_fail(c, "%s can't be read", value);
        return false;
    }
    if (strcmp(name, "ssl.endpoint.identification.algorithm") == 0 && !value[0])
        value = "none";
    if (strcmp(name, "group.id") == 0)
        c->group = arena_str(&c->arena, SLICE(value));
    c->transactional |= strcmp(name, "transactional.id") == 0;
    c->idempotence |= strcmp(name, "enable.idempotence") == 0;

    const rd_kafka_conf_res_t result = rd_kafka_conf_set(c->conf, name, value, why, sizeof(why));

    if (result == RD_KAFKA_CONF_UNKNOWN) /* The value of a misspelt setting may be a password. */
        console_usage(c, "%s: %s", name, why);
    else if (result != RD_KAFKA_CONF_OK)
        console_usage(c, "%s=%s: %s", name, value, why);
    return result == RD_KAFKA_CONF_OK;
}

bool console_conf_set_from_flag(struct console *c, const char *name, const char *flag)
{
    return !flag_given(&c->flags, flag) || console_conf_set(c, name, flag_text(&c->flags, flag));
}

bool console_conf_begin(struct console *c)
{
    c->conf = rd_kafka_conf_new();
    return console_conf_set(c, "client.id", "weir-console") &&
           console_conf_set(c, "socket.nagle.disable", "true"); /* else TLS can wait 40 ms for an ACK */
}

bool console_read_file(struct console *c, const char *path, struct slice *out)
{
    const char *file = path;
    FILE *f = pipe_replace_by_copy(&file) ? NULL : fopen(file, "r");
    struct bytes text = {.heap = c->heap};
    uint8_t block[4096];

    if (f)
        (void)fseek(f, 0, SEEK_SET); /* On macOS, all readers of a pipe's copy share one position. */
    while (f && !feof(f) && !ferror(f))
        bytes_add(&text, block, fread(block, 1, sizeof(block), f));

    const bool is_read = f && !ferror(f);

    if (f)
        fclose(f);
    *out = text.len > 0 ? arena_copy(&c->arena, bytes_slice(&text)) : SLICE("");
    bytes_drop(&text);
    if (!is_read)
        console_fail(c, "%s can't be read", path);
    return is_read;
}

static bool properties_read(struct console *c, const char *path, struct properties *out)
{
    struct slice text;

    if (!console_read_file(c, path, &text))
        return false;
    if (text.len == 0 && path_is_pipe(path))
        console_warn("weir", arena_printf(&c->arena, EMPTY_PIPE_WARNING, path));

    const char *fault = properties_parse(&c->arena, text, out);
    if (fault)
        console_usage(c, "%s: %s", path, fault);
    return !fault;
}

/* Adds the NAME=VALUE arguments of a flag to `out`. The values aren't trimmed, because a blank may be the
 * whole value, as in key.separator=' '. */
static bool properties_add(struct console *c, const char *flag, struct properties *out)
{
    const struct flag_value *list = flag_list(&c->flags, flag);

    for (int i = 0; i < list->n; i++)
        if (!property_split(&c->arena, list->list[i], vector_add(&c->arena, out))) {
            console_usage(c, "--%s takes name=value, not \"%s\"", flag, list->list[i]);
            return false;
        }
    return true;
}

bool console_read_properties(struct console *c, const char *file_flag, const char *list_flag,
                             const char *older_list_flag, struct properties *out)
{
    const char *path = flag_text(&c->flags, file_flag);

    *out = (struct properties){0};
    if (path && !properties_read(c, path, out))
        return false;
    return (!older_list_flag || properties_add(c, older_list_flag, out)) && properties_add(c, list_flag, out);
}

static const char *get_variable(void *arg, const char *name)
{
    return getenv(name);
}

static enum err read_for_provider(void *arg, const char *path, struct bytes *to)
{
    struct slice text;

    if (!console_read_file(arg, path, &text))
        return E_NOENT;
    bytes_add(to, text.p, text.len);
    return E_OK;
}

/* Replaces references to config providers, such as ${env:PASSWORD}, in c->settings. */
static bool expand_settings(struct console *c)
{
    const struct config_world world = {.env = get_variable, .read = read_for_provider, .arg = c};
    const char *fault = config_expand_client(&world, &c->settings, &c->arena);

    if (fault && !c->failed)
        console_usage(c, "%s", fault);
    return !fault;
}

/* As in Kafka's tools, --bootstrap-server wins over the settings, which only replace the flag's default.
 * Afterwards the flag has the one address that all clients of the command use. */
static bool choose_brokers(struct console *c)
{
    const char *brokers = flag_text(&c->flags, "bootstrap-server");

    each (setting, c->settings)
        if (is_brokers_setting(setting->name) && !flag_given(&c->flags, "bootstrap-server"))
            brokers = setting->value;
    (void)flag_set(&c->flags, "bootstrap-server", brokers, NULL);
    return console_conf_set(c, "bootstrap.servers", brokers);
}

bool console_conf_end(struct console *c, const char *file_flag, const char *older_file_flag,
                      const char *list_flag, const char *older_list_flag)
{
    struct properties *all = &c->settings;
    struct properties later;
    const char *path = older_file_flag ? flag_text(&c->flags, older_file_flag) : NULL;

    if (path && !properties_read(c, path, all))
        return false;
    if (!console_read_properties(c, file_flag, list_flag, older_list_flag, &later))
        return false;
    each_value (setting, later)
        *vector_add(&c->arena, all) = setting;
    if (!expand_settings(c))
        return false;
    each (setting, *all)
        if (!registry_is_client_setting(setting->name) && !console_conf_set(c, setting->name, setting->value))
            return false;
    return choose_brokers(c) && console_security_apply(c);
}

bool console_conf_prefer_idempotence(struct console *c)
{
    /* The values of settings that rule idempotence out. */
    static const struct {
        const char *name, *value;
    } rules[] = {{"acks", "0"}, {"acks", "1"}, {"retries", "0"}};
    char value[32];

    if (c->idempotence)
        return true;
    for (size_t i = 0; i < sizeof(rules) / sizeof(rules[0]); i++) {
        size_t len = sizeof(value);

        if (!rd_kafka_conf_get(c->conf, rules[i].name, value, &len) && strcmp(value, rules[i].value) == 0)
            return true;
    }
    return console_conf_set(c, "enable.idempotence", "true");
}
