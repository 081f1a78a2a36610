#include "tools/ui/routes.h"
#include "base/crypto.h"
#include "base/json.h"
#include "base/text.h"
#include "metadata/topic_name.h"
#include "net/http/server.h"
#include "tools/ui/files.h"

/* A parameter of a request becomes the command's flag of the same name. The command checks numbers and dates. */
struct parameter {
    const char *name;
    enum { TEXT, NO_VALUE, TOPIC, TOPIC_PATTERN /* the flag takes a regular expression */ } kind;
    bool is_required;
    const char *otherwise; /* the flag to pass if the request lacks the parameter; NULL: none */
};

struct route {
    const char *path;
    const char *command;
    enum { READS, WRITES, TAKES_READ_ONLY_FLAG } access;
    struct parameter parameters[8]; /* until one without a name */
};

/* clang-format off */
static const struct route routes[] = {
    {"/api/topics", "topics --json --describe", READS,
     {{"topic", .kind = TOPIC_PATTERN}}},
    {"/api/offsets", "get-offsets --json", READS,
     {{"time", .is_required = true}, {"topic", .kind = TOPIC_PATTERN}}},
    {"/api/configs", "configs --json --describe --all", READS,
     {{"topic", TOPIC, .is_required = true}}},
    {"/api/create-topic", "topics --json --create", WRITES,
     {{"topic", TOPIC, .is_required = true}, {"partitions", .kind = TEXT}, {"replication-factor", .kind = TEXT},
      {"config", .kind = TEXT}}},
    {"/api/alter-configs", "configs --json --alter", WRITES,
     {{"topic", TOPIC, .is_required = true}, {"add-config", .kind = TEXT}, {"delete-config", .kind = TEXT}}},
    {"/api/apply-preview", "apply /proc/self/fd/0 --json --dry-run", .access = READS},
    {"/api/groups", "groups --json --list", .access = READS},
    {"/api/consumer-groups", "consumer-groups --json --describe", READS,
     {{"group", .otherwise = "--all-groups"}}},
    {"/api/reset-preview", "consumer-groups --json --reset-offsets --dry-run", READS,
     {{"group", .is_required = true}, {"topic", TOPIC, .otherwise = "--all-topics"},
      {"to-earliest", .kind = NO_VALUE}, {"to-latest", .kind = NO_VALUE},
      {"to-offset", .kind = TEXT}, {"shift-by", .kind = TEXT}, {"to-datetime", .kind = TEXT}}},
    {"/api/reset", "consumer-groups --json --reset-offsets --execute --from-file=/proc/self/fd/0", WRITES,
     {{"group", .is_required = true}}},
    {"/api/sql", "sql --events", .access = TAKES_READ_ONLY_FLAG},
};
/* clang-format on */

struct ui_response ui_refusal(int status, const char *sentence)
{
    return (struct ui_response){.status = status, .type = "text/plain", .text = SLICE(sentence)};
}

/* ---- access ---- */

/* A web site can point its own name at 127.0.0.1, so other names are refused. The port is free, because an ssh tunnel may change it.
 * A server that listens elsewhere can't know its names. There such a site gets the page's files, but no data: it lacks the secret. */
static bool is_allowed_host(const struct ui_options *options, struct slice host)
{
    if (strcmp(options->host, UI_DEFAULT_HOST) != 0)
        return true;
    return slice_is(host, "127.0.0.1") || slice_is(host, "::1") || slice_is_caseless(host, "localhost");
}

/* Browsers send Origin with every POST. Other programs don't send it. A proxy may have added TLS. */
static bool is_same_origin(const struct http_request *r, struct arena *a)
{
    const struct slice origin = http_header(r, "Origin"), host = http_header(r, "Host");

    return !origin.p || slice_is(origin, arena_printf(a, "http://%.*s", (int)host.len, host.p)) ||
           slice_is(origin, arena_printf(a, "https://%.*s", (int)host.len, host.p));
}

/* The secret is no cookie, because browsers send a cookie to every port of a host, and so to the servers of other users. */
static bool has_secret(const struct http_request *r, const char *secret, struct arena *a)
{
    const char *expected = arena_printf(a, "Bearer %s", secret);

    return secret_eq(http_header(r, "Authorization"), SLICE(expected));
}

/* ---- commands ---- */

/* Returns NULL if the value is invalid. */
static char *parameter_to_flag(const struct parameter *p, struct slice value, struct arena *a)
{
    const bool is_topic = p->kind == TOPIC || p->kind == TOPIC_PATTERN;

    if (memchr(value.p, 0, value.len) || (is_topic && !topic_name_ok(value)))
        return NULL;
    if (p->kind == NO_VALUE)
        return arena_printf(a, "--%s", p->name);
    if (p->kind == TOPIC_PATTERN &&
        memchr(value.p, '.', value.len)) /* a name has no other special character */
        return arena_printf(a, "--%s=\\Q%.*s\\E", p->name, (int)value.len, value.p);
    return arena_printf(a, "--%s=%.*s", p->name, (int)value.len, value.p);
}

static struct ui_response build_command(const struct ui_options *options, const struct route *route,
                                        const struct http_request *r, struct arena *a)
{
    struct ui_response out = {.status = 200, .type = "application/x-ndjson"};
    const struct slice length = http_header(r, "Content-Length");

    if (options->read_only && route->access == WRITES)
        return ui_refusal(403, "Nothing can be changed, because `weir ui` runs with --read-only.");
    if (http_header(r, "Transfer-Encoding").p ||
        (length.p && !slice_int(length, 0, INT64_MAX, &out.input_len)))
        return ui_refusal(400, "A request with a body needs a valid Content-Length.");
    if (out.input_len > UI_BODY_MAX)
        return ui_refusal(413, arena_printf(a, "A request may have at most %d MiB.", UI_BODY_MAX >> 20));

    for (char *words = arena_printf(a, "weir %s", route->command); words;)
        *vector_add(a, &out.argv) = strsep(&words, " ");
    for (const struct parameter *p = route->parameters; p->name; p++) {
        const struct slice value = http_parameter(r, p->name, a);
        char *flag = value.p ? parameter_to_flag(p, value, a) : (char *)p->otherwise;

        if (flag)
            *vector_add(a, &out.argv) = flag;
        else if (value.p || p->is_required)
            return ui_refusal(400, arena_printf(a, "The request names no valid %s.", p->name));
    }
    if (options->read_only && route->access == TAKES_READ_ONLY_FLAG)
        *vector_add(a, &out.argv) = "--read-only";
    *vector_add(a, &out.argv) = arena_printf(a, "--bootstrap-server=%s", options->bootstrap);
    if (options->command_config)
        *vector_add(a, &out.argv) = arena_printf(a, "--command-config=%s", options->command_config);
    *vector_add(a, &out.argv) = NULL;
    return out;
}

static struct ui_response describe_server(const struct ui_options *options, struct arena *a)
{
    struct ui_response out = {.status = 200, .type = "application/json"};
    struct bytes text;
    struct json j = {.out = &text};

    bytes_init(&text, a->heap);
    json_open(&j, NULL, '{');
    json_str(&j, "cluster", options->bootstrap);
    json_bool(&j, "readOnly", options->read_only);
    json_close(&j, '}');
    out.text = arena_copy(a, bytes_slice(&text));
    bytes_drop(&text);
    return out;
}

struct ui_response ui_route(const struct ui_options *options, struct slice head, struct arena *a)
{
    struct http_request r;

    if (!http_request_parse(head, &r))
        return ui_refusal(400, "This isn't an HTTP request.");
    if (!is_allowed_host(options, r.host))
        return ui_refusal(403, "Use the address 127.0.0.1.");
    if (!is_same_origin(&r, a))
        return ui_refusal(403, "Other web sites can't use this page.");
    if (slice_is(r.method, "GET")) {
        struct ui_response file = {.status = 200};

        file.text = ui_find_file(r.path, &file.type);
        return file.text.p ? file : ui_refusal(404, "There is no such file.");
    }
    if (!slice_is(r.method, "POST"))
        return ui_refusal(405, "Only GET and POST are supported.");
    if (!has_secret(&r, options->secret, a))
        return ui_refusal(403,
                          "The secret is missing or wrong. Open the address that `weir ui` has printed.");
    if (slice_is(r.path, "/api/server"))
        return describe_server(options, a);
    for (size_t i = 0; i < sizeof(routes) / sizeof(routes[0]); i++)
        if (slice_is(r.path, routes[i].path))
            return build_command(options, &routes[i], &r, a);
    return ui_refusal(404, "There is no such request.");
}
