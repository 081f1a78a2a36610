/* Makes a `struct tool` from a `struct console`. */
#include "tools/console/program/tool.h"
#include "base/system/io_uv.h"
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

enum { BROKER_TIMEOUT_MS = 5000 };

static void print_output(void *arg, int fd, struct slice bytes)
{
    (void)dprintf(fd, "%.*s", (int)bytes.len, (const char *)bytes.p ?: "");
}

static void discard_output(void *arg, int fd, struct slice bytes)
{
}

static const char *get_variable(void *arg, const char *name)
{
    return getenv(name);
}

static void unblock_signals(void *arg)
{
    sigset_t none;

    sigemptyset(&none);
    (void)pthread_sigmask(SIG_SETMASK, &none, NULL);
}

static void add_setting(struct tool *t, const char *name, const char *value)
{
    if (value)
        *vector_add(&t->arena, &t->client_settings) = (struct property){.name = name, .value = value};
}

static void add_file(struct tool *t, const char *name, const char *path)
{
    struct slice text;

    if (path && tool_read_file(t, path, &text))
        add_setting(t, name, arena_str(&t->arena, text));
}

/* Gives the console's settings to weir's own client, which knows only Java's names. The console also accepts
 * librdkafka's names, so those are translated. The settings with Java's names are added later, and so win. */
static void copy_settings(struct tool *t, const struct properties *p)
{
    const char *user = properties_get(p, "sasl.username"), *password = properties_get(p, "sasl.password");
    const char *mechanism = properties_get(p, "sasl.mechanisms") ?: properties_get(p, "sasl.mechanism");
    const char *host_check = properties_get(p, "ssl.endpoint.identification.algorithm");
    struct bytes jaas = {.heap = t->heap};

    if (user && password && mechanism) {
        bytes_printf(&jaas, "org.apache.kafka.common.security.%sLoginModule required username=",
                     strcmp(mechanism, "PLAIN") == 0 ? "plain.Plain" : "scram.Scram");
        json_quote(&jaas, SLICE(user));
        bytes_printf(&jaas, " password=");
        json_quote(&jaas, SLICE(password));
        add_setting(t, "sasl.jaas.config", arena_printf(&t->arena, "%.*s;", STR(jaas)));
        bytes_drop(&jaas);
    }
    add_setting(t, "sasl.mechanism", mechanism);
    add_setting(t, "ssl.truststore.location", properties_get(p, "ssl.ca.location"));
    add_setting(t, "ssl.truststore.certificates", properties_get(p, "ssl.ca.pem"));
    add_file(t, "ssl.keystore.certificate.chain", properties_get(p, "ssl.certificate.location"));
    add_file(t, "ssl.keystore.key", properties_get(p, "ssl.key.location"));
    each (setting, *p)
        add_setting(t, setting->name, setting->value);
    if (host_check && strcmp(host_check, "none") == 0)
        add_setting(t, "ssl.endpoint.identification.algorithm", "");
}

void console_tool_open(struct console *c, struct tool *t, bool is_silent)
{
    static const struct tool_world printing = {
        .write = print_output, .env = get_variable, .interruptible = unblock_signals};
    static const struct tool_world silent = {
        .write = discard_output, .env = get_variable, .interruptible = unblock_signals};

    tool_init(t, io_uv_new(), is_silent ? &silent : &printing);
    rows_init(&t->rows, &t->out, c->rows.format, 0);
    t->flags = c->flags;
    t->timeout_ms = BROKER_TIMEOUT_MS;
    copy_settings(t, &c->settings);
    unblock_signals(NULL); /* io_uv_new() has blocked them */
}

void console_tool_close(struct tool *t, int exit_code)
{
    if (t->cleanup)
        t->cleanup(t);
    if (t->lookup_hangs)
        _exit(exit_code);
    if (t->running)
        io_uv_run(t->io);
    tool_end(t);
    io_uv_drop(t->io);
}
