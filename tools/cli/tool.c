#include "tools/cli/tool.h"
#include "base/check.h"
#include "base/reason.h"
#include "base/text/regex.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "base/time.h"
#include "base/whole_file.h"
#include "config/config.h"
#include "net/client/client_security.h"
#include "tools/cli/commands.h"
#include "tools/cli/connect_advice.h"
#include "tools/cli/empty_pipe.h"
#include "tools/cli/message.h"
#include "tools/cli/profile.h"
#include "tools/cli/settings.h"
#include <fcntl.h>
#include <stdlib.h>

/* The defaults of Kafka's default.api.timeout.ms, socket.connection.setup.timeout.ms and its .max.ms. */
enum { TIMEOUT_MS = 60000, SETUP_MS = 10000, SETUP_MAX_MS = 30000 };
enum { RESPONSE_MAX = 512 << 20 }; /* four times the metadata of a million partitions */

void tool_init(struct tool *t, struct io *io, const struct tool_world *world)
{
    *t = (struct tool){.io = io, .heap = io_heap(io), .world = world};
    arena_init(&t->arena, t->heap, SIZE_MAX);
    bytes_init(&t->out, t->heap);
    rows_init(&t->rows, &t->out, ROWS_PLAIN, 0);
}

/* Writes text with control characters escaped, because names and messages from brokers and files may contain
 * terminal escape sequences. */
static void write_escaped(struct tool *t, int fd, struct slice text)
{
    struct bytes safe;

    bytes_init(&safe, t->heap);
    utf8_escape(&safe, text, "\n\t");
    t->world->write(t->world->arg, fd, bytes_slice(&safe));
    bytes_drop(&safe);
}

__attribute__((format(printf, 3, 0))) static void write_to_stderr(struct tool *t, const char *before,
                                                                  const char *fmt, va_list args)
{
    enum { MESSAGE_BYTES_MAX = 4096 };
    struct bytes line = {.heap = t->heap};

    tool_flush(t); /* keeps stdout and stderr in order */
    bytes_printf(&line, "%s", before);
    message_vprintf(&line, fmt, args);
    line.len = min(line.len, (size_t)MESSAGE_BYTES_MAX);
    bytes_add(&line, "\n", 1);
    write_escaped(t, 2, bytes_slice(&line));
    bytes_drop(&line);
}

void tool_fail(struct tool *t, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    write_to_stderr(t, "weir: ", fmt, args);
    va_end(args);
    t->exit = EXIT_FAILED;
    t->ended = true;
}

void tool_usage(struct tool *t, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    write_to_stderr(t, "weir: ", fmt, args);
    va_end(args);
    t->exit = EXIT_USAGE;
    t->ended = true;
}

void tool_warn(struct tool *t, const char *fmt, ...)
{
    va_list args;

    va_start(args, fmt);
    write_to_stderr(t, "", fmt, args);
    va_end(args);
}

void tool_flush(struct tool *t)
{
    if (t->out.len && t->raw)
        t->world->write(t->world->arg, 1, bytes_slice(&t->out));
    else if (t->out.len)
        write_escaped(t, 1, bytes_slice(&t->out));
    t->out.len = 0;
}

void tool_flush_if_full(struct tool *t)
{
    enum { FLUSH_BYTES = 1 << 18 };

    if (t->out.len > FLUSH_BYTES)
        tool_flush(t);
}

void tool_write_terminal_codes(struct tool *t, struct slice sequences)
{
    tool_flush(t);
    t->world->write(t->world->arg, 1, sequences);
}

/* ---- Options of the client ---- */

/* Converts a number of milliseconds to ns. Returns 0 if the value is invalid. */
static int64_t timeout_ns(const char *value)
{
    int64_t ms;

    return slice_int(SLICE(value), 0, INT64_MAX / NS_PER_MS, &ms) ? ms * NS_PER_MS : 0;
}

/* Applies a property of --command-config, except for TLS and SASL. Properties that have no meaning for a tool
 * are ignored. `servers` names the flag that overrides the file's addresses; if `servers` is NULL, the file's
 * addresses are ignored. Returns false after printing an error. */
static bool apply_client_property(struct tool *t, const char *servers, const char *name, const char *value)
{
    const char *addresses = t->to_controllers ? "bootstrap.controllers" : "bootstrap.servers";

    if (servers && strcmp(name, addresses) == 0 && !flag_given(&t->flags, servers))
        t->options.bootstrap = value;
    else if (strcmp(name, "client.id") == 0)
        t->options.client_id = value;
    else if (strcmp(name, "default.api.timeout.ms") == 0 || strcmp(name, "request.timeout.ms") == 0)
        t->options.timeout_ns = timeout_ns(value);
    else if (strcmp(name, "socket.connection.setup.timeout.ms") == 0)
        t->options.setup_ns = timeout_ns(value);
    else if (strcmp(name, "socket.connection.setup.timeout.max.ms") == 0)
        t->options.setup_max_ns = timeout_ns(value);
    if (t->options.timeout_ns <= 0 || t->options.setup_ns <= 0 || t->options.setup_max_ns <= 0)
        tool_usage(t, "%s must be a number above 0, not \"%s\"", name, value);
    return !t->ended;
}

bool tool_read_file(struct tool *t, const char *path, struct slice *out)
{
    struct bytes text;

    bytes_init(&text, t->heap);
    enum err err = whole_file_read(t->io, path, SIZE_MAX, &text);
    *out = arena_copy(&t->arena, bytes_slice(&text));
    bytes_drop(&text);
    if (err)
        tool_fail(t, "%s can't be read: %s", path, err_text(err));
    return !err;
}

bool tool_read_properties(struct tool *t, const char *path, struct properties *out)
{
    struct slice text;

    if (!tool_read_file(t, path, &text))
        return false;
    if (text.len == 0 && path_is_pipe(path))
        tool_warn(t, "weir: " EMPTY_PIPE_WARNING, path);

    const char *fault = properties_parse(&t->arena, text, out);
    if (fault)
        tool_fail(t, "%s: %s", path, fault);
    return !fault;
}

bool tool_read_flag_properties(struct tool *t, const char *file_flag, const char *list_flag,
                               struct properties *out)
{
    const struct flag_value *pairs =
        flag_is_present(&t->flags, list_flag) ? flag_list(&t->flags, list_flag) : NULL;
    const char *path = flag_text(&t->flags, file_flag);

    *out = (struct properties){0};
    if (path && !tool_read_properties(t, path, out))
        return false;
    for (int i = 0; pairs && i < pairs->n; i++)
        if (!property_split(&t->arena, pairs->list[i], vector_add(&t->arena, out))) {
            tool_usage(t, "--%s takes NAME=VALUE, not \"%s\"", list_flag, pairs->list[i]);
            return false;
        }
    return tool_expand_settings(t, out);
}

static const char *property_find(const void *properties, const char *name)
{
    return properties_get(properties, name);
}

/* Sets up TLS and SASL from the client settings `p`, with Kafka's defaults. Returns false after printing an
 * error. */
static bool security_apply(struct tool *t, const struct properties *p)
{
    const struct security_settings settings = {
        .get = property_find, .arg = p, .java_options = t->world->env(t->world->arg, "KAFKA_OPTS")};
    const char *protocol = properties_get(p, "security.protocol") ?: "PLAINTEXT";
    const char *mechanism = properties_get(p, "sasl.mechanism") ?: "GSSAPI";
    char why[512];

    const enum err err =
        client_security_new(t->io, &settings, protocol, mechanism, why, sizeof(why), &t->options.security);
    if (!err)
        return !t->ended;
    if (properties_get(p, "sasl.username") && !properties_get(p, "sasl.jaas.config"))
        tool_usage(t, "the file of --command-config is in librdkafka's format: it has sasl.username. This "
                      "command needs Java's format, with sasl.jaas.config, as in client.properties");
    else
        tool_usage(t, "%s", why);
    return false;
}

/* Applies t->client_settings to t->options. `path` names the settings' file in error messages, and `servers`
 * is as for apply_client_property(). */
static bool properties_apply(struct tool *t, const char *servers, const char *path)
{
    const struct properties p = t->client_settings;

    each (one, p) {
        char why[256];

        one->value = config_client_value(one->name, one->value, &t->arena, why, sizeof(why));
        if (!one->value)
            tool_usage(t, "%s: %s: %s", one->line ? path : "--command-property", one->name, why);
        if (!one->value || !apply_client_property(t, servers, one->name, one->value))
            return false;
    }
    return security_apply(t, &p);
}

void tool_init_client_options(struct tool *t, const char *bootstrap)
{
    const int timeout_ms = t->timeout_ms ?: TIMEOUT_MS;

    t->options = (struct client_options){.io = t->io,
                                         .bootstrap = bootstrap,
                                         .client_id = t->client_id ?: "weir-tools",
                                         .software_version = WEIR_VERSION_TEXT,
                                         .timeout_ns = timeout_ms * NS_PER_MS,
                                         .response_more = RESPONSE_MAX,
                                         .setup_ns = SETUP_MS * NS_PER_MS,
                                         .setup_max_ns = SETUP_MAX_MS * NS_PER_MS};
}

bool tool_read_client_options(struct tool *t, const char *servers)
{
    const char *path = flag_text(&t->flags, "command-config");

    tool_init_client_options(t, flag_text(&t->flags, servers));
    t->to_controllers = strcmp(servers, "bootstrap-controller") == 0;
    if (t->client_settings.n == 0 &&
        !tool_read_flag_properties(t, "command-config", "command-property", &t->client_settings))
        return false;
    return t->client_settings.n == 0 || properties_apply(t, servers, path);
}

bool tool_read_client_file(struct tool *t, const char *path)
{
    return tool_read_properties(t, path, &t->client_settings) &&
           tool_expand_settings(t, &t->client_settings) && properties_apply(t, NULL, path);
}

void tool_start_net_loop(struct tool *t)
{
    t->net = loop_start(t->io, LOOP_NET, "net");
    t->pool = pool_start(t->io);
    pool_queue_init(&t->dialing, t->pool, DIALING_JOBS);
    t->options.net = t->net;
    t->options.dialing = &t->dialing;
    t->running = true;
}

const char *tool_call_error_text(struct tool *t, const struct client_call *call)
{
    const char *at = client_bootstrap(t->client);
    const char *api = call->api->name;
    struct arena *a = &t->arena;

    if (call->connect_error)
        return connect_advice(a, call->connect_error, t->to_controllers);
    switch (call->err) {
    case E_TIMEOUT:
        return arena_printf(a, "%s didn't respond in time (%s); `weir status` shows what is down", at, api);
    case E_UNSUPPORTED_VERSION:
        if (t->to_controllers)
            return arena_printf(a, "the controller doesn't support %s; ask a broker with --bootstrap-server",
                                api);
        return arena_printf(
            a, "%s doesn't support %s; is that the port of a controller, or of an old version?", at, api);
    case E_BROKER_NOT_AVAILABLE:
        return arena_printf(
            a, "%s needs a broker that isn't running or doesn't exist; `weir status` shows what is down",
            api);
    default:
        return arena_printf(a, "%s failed: %s", api, err_text(call->err));
    }
}

const void *tool_response_or_fail(struct tool *t, const struct client_call *call)
{
    if (call->err && !t->ended)
        tool_fail(t, "%s", tool_call_error_text(t, call));
    return call->err ? NULL : call->out;
}

bool tool_response_check(struct tool *t, const struct client_call *call, bool matches)
{
    if (!matches)
        tool_fail(t, "the broker's response to %s doesn't match the request", call->api->name);
    return matches;
}

const char *tool_first_argument(const struct tool *t)
{
    return t->flags.n_rest ? t->flags.rest[0] : "";
}

const char *tool_error_text(struct tool *t, int16_t code, struct slice message)
{
    if (message.len)
        return arena_printf(&t->arena, "%.*s (%s)", STR(message), err_wire_name(code));
    return arena_printf(&t->arena, "%s (%s)", err_text(err_of_wire(code)), err_wire_name(code));
}

FILE *tool_file_create(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, FILE_MODE);

    return fd < 0 ? NULL : fdopen(fd, "w");
}

/* Returns true if the user has typed the flag. A flag that a profile has set is given too, but not typed. */
static bool is_typed(const struct flags *f, const char *name)
{
    return flag_is_defined(f, name) && flag_list(f, name)->times > 0;
}

const char *tool_connection_flags(struct tool *t, struct arena *a)
{
    static const char *const names[] = {"profile", "bootstrap-server", "command-config", NULL};
    const char *text = "";

    for (const char *const *name = names; *name; name++)
        if (is_typed(&t->flags, *name))
            text = arena_printf(a, "%s --%s %s", text, *name, shell_word(a, flag_text(&t->flags, *name)));
    return text;
}

void tool_exec(struct tool *t, const char *program, const char *command)
{
    const char *servers = flag_text(&t->flags, "bootstrap-server");
    const char *settings = flag_text(&t->flags, "command-config");
    /* There is room for the program, the command, the two connection flags and the closing NULL. */
    char **argv = arena_array(&t->arena, char *, t->argc + 5);
    int n = 0;

    argv[n++] = arena_str(&t->arena, SLICE(program));
    argv[n++] = arena_str(&t->arena, SLICE(command));
    /* Values that come from a profile or from the environment are passed as flags, so that the program needn't
     * know those sources. A default address stays a default, because the settings may name other brokers. */
    if (servers && !flag_given(&t->flags, "bootstrap-server"))
        argv[n++] = arena_printf(&t->arena, DEFAULT_BROKERS_ARGUMENT "%s", servers);
    else if (servers && !is_typed(&t->flags, "bootstrap-server"))
        argv[n++] = arena_printf(&t->arena, "--bootstrap-server=%s", servers);
    if (settings && !is_typed(&t->flags, "command-config"))
        argv[n++] = arena_printf(&t->arena, "--command-config=%s", settings);
    for (int i = 0; i < t->argc; i++)
        argv[n++] = t->argv[i];
    t->world->exec(t->world->arg, program, argv);
    tool_fail(t, "%s can't be run; it must be in the same directory as weir, where `make install` puts it",
              program);
}

/* ---- Names ---- */

struct pattern {
    struct tool *tool;
    const char *text;
    struct regex *regex;
    struct pattern *next;
};

struct pattern *pattern_new(struct tool *t, const char *text)
{
    struct pattern *p = arena_alloc(&t->arena, sizeof(*p));

    *p = (struct pattern){.tool = t, .text = arena_str(&t->arena, SLICE(text)), .next = t->patterns};
    if (regex_new(t->heap, SLICE(text), REGEX_JAVA, &p->regex)) {
        tool_usage(t, "\"%s\" is an invalid or unsupported regular expression", text);
        return NULL;
    }
    t->patterns = p;
    return p;
}

void tool_end(struct tool *t)
{
    for (struct pattern *p = t->patterns; p; p = p->next)
        regex_drop(p->regex);
    client_security_unref(t->options.security);
    rows_drop(&t->rows);
    bytes_drop(&t->out);
    arena_drop(&t->arena);
}

bool pattern_matches(const struct pattern *p, struct slice name)
{
    struct regex_matcher *m = regex_matcher_new(p->tool->heap);
    bool matches = !p->tool->ended && regex_matches(m, p->regex, name);

    if (regex_gave_up(m))
        tool_fail(p->tool, "the regular expression \"%s\" takes too long to match; simplify it", p->text);
    regex_matcher_drop(m);
    return matches;
}
