#include "tools/ui/routes.h"
#include "base/containers/vector.h"
#include "base/crypto/crypto.h"
#include "base/text/json.h"
#include "base/text/text.h"
#include "metadata/topic_name.h"
#include "tools/ui/files.h"

enum { CONNS_MAX = 128, COMMANDS_MAX = 32 };
enum { HEAD_MAX = 64 << 10 }; /* browsers also send the cookies of all other servers on this host */

/* The page can run only its own files, can't turn text into HTML, talks only to this server, and can't be
 * embedded in another page. */
static const char HEADERS[] =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
    "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'\r\n"
    "Cross-Origin-Opener-Policy: same-origin\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\n"
    "Referrer-Policy: same-origin\r\n";

/* A parameter of a request becomes the command's flag of the same name. The command checks numbers and
 * dates. */
struct parameter {
    const char *name;
    enum { TEXT, NO_VALUE, TOPIC, TOPIC_PATTERN /* the flag takes a regular expression */ } kind;
    bool is_required;
    const char *otherwise; /* the flag to pass if the request lacks the parameter; NULL: none */
};

struct command {
    const char *words;
    enum { READS, WRITES, TAKES_READ_ONLY_FLAG } access;
    struct parameter parameters[9]; /* until one without a name */
    bool uses_registry;
    bool reads_body; /* as its stdin; matters only with READS */
};

/* ---- access ---- */

/* Checks the request's Host. A web site can point its own name at 127.0.0.1, so a server on that address
 * refuses other names. Any port is allowed, because an ssh tunnel may change the port. A server that listens
 * elsewhere can't know its names. There, such a site gets the page's files, but no data, because it lacks the
 * secret. */
static bool is_allowed_host(const struct ui_options *options, struct slice host)
{
    if (strcmp(options->host, UI_DEFAULT_HOST) != 0)
        return true;
    return slice_is(host, "127.0.0.1") || slice_is(host, "::1") || slice_is_caseless(host, "localhost");
}

/* Returns false for a request that another web site has caused. Browsers send Origin with every POST, and
 * other programs don't send it. https is accepted too, because a proxy may have added TLS. */
static bool is_same_origin(const struct http_request *r, struct arena *a)
{
    const struct slice origin = http_header(r, "Origin");
    const struct slice host = http_header(r, "Host");

    return !origin.p || slice_is(origin, arena_printf(a, "http://%.*s", STR(host))) ||
           slice_is(origin, arena_printf(a, "https://%.*s", STR(host)));
}

/* The secret is no cookie, because browsers send a cookie to every port of a host, and so to the servers of
 * other users. */
static bool has_secret(const struct http_request *r, const char *secret, struct arena *a)
{
    const char *expected = arena_printf(a, "Bearer %s", secret);

    return secret_eq(http_header(r, "Authorization"), SLICE(expected));
}

/* Decides from a request's head whether to read its body and serve it. */
static void admit(struct http_request *r)
{
    struct ui_options *options = r->arg;
    const struct command *command = r->route ? r->route->data : NULL;
    const bool needs_secret = command || strcmp(r->method, "POST") == 0;

    if (!is_allowed_host(options, http_host(r)))
        http_respond_text(r, 403, "Use the address 127.0.0.1.");
    else if (!is_same_origin(r, &r->arena))
        http_respond_text(r, 403, "Other web sites can't use this page.");
    else if (needs_secret && !has_secret(r, options->secret, &r->arena))
        http_respond_text(r, 403,
                          "The secret is missing or wrong. Open the address that `weir ui` has printed.");
    else if (command && options->read_only && command->access == WRITES)
        http_respond_text(r, 403, "Nothing can be changed, because `weir ui` runs with --read-only.");
    else if (command && options->count_commands(options) > COMMANDS_MAX)
        http_respond_text(r, 503, "Too many queries are running. Stop one, and try again.");
    else
        http_admit(r);
}

/* ---- routes ---- */

/* Returns the command's flag for a parameter of the request, or NULL if the value is invalid. */
static char *parameter_to_flag(const struct parameter *p, struct slice value, struct arena *a)
{
    const bool is_topic = p->kind == TOPIC || p->kind == TOPIC_PATTERN;

    if (memchr(value.p, 0, value.len) || (is_topic && !topic_name_ok(value)))
        return NULL;
    if (p->kind == NO_VALUE)
        return arena_printf(a, "--%s", p->name);
    /* The flag takes a regular expression. Of the characters in a topic's name, only '.' needs quoting. */
    if (p->kind == TOPIC_PATTERN && memchr(value.p, '.', value.len))
        return arena_printf(a, "--%s=\\Q%.*s\\E", p->name, STR(value));
    return arena_printf(a, "--%s=%.*s", p->name, STR(value));
}

/* A worker shares only its connections to the brokers, and gets its commands on stdin. Changes are rare, so they
 * gain nothing from a worker. */
static bool is_for_worker(const struct command *command)
{
    return command->access == READS && !command->uses_registry && !command->reads_body;
}

/* Builds the command line from the route's words, the request's parameters and the server's options, and runs
 * it. */
static void serve_command(struct http_request *r)
{
    const struct ui_options *options = r->arg;
    const struct command *command = r->route->data;
    struct arena *a = &r->arena;
    VECTOR(char *) argv = {0};

    for (char *words = arena_printf(a, "weir %s", command->words); words;)
        *vector_add(a, &argv) = strsep(&words, " ");
    for (const struct parameter *p = command->parameters; p->name; p++) {
        const struct slice value = http_parameter(r, p->name);
        char *flag = value.p ? parameter_to_flag(p, value, a) : (char *)p->otherwise;

        if (flag) {
            *vector_add(a, &argv) = flag;
        } else if (value.p || p->is_required) {
            http_respond_text(r, 400, arena_printf(a, "The request names no valid %s.", p->name));
            return;
        }
    }
    if (options->read_only && command->access == TAKES_READ_ONLY_FLAG)
        *vector_add(a, &argv) = "--read-only";
    *vector_add(a, &argv) = arena_printf(a, "--bootstrap-server=%s", options->bootstrap);
    if (options->command_config)
        *vector_add(a, &argv) = arena_printf(a, "--command-config=%s", options->command_config);
    if (options->registry && command->uses_registry)
        *vector_add(a, &argv) = arena_printf(a, "--schema-registry=%s", options->registry);
    if (options->sql_server && strcmp(argv.v[1], "sql") == 0)
        *vector_add(a, &argv) = arena_printf(a, "--server=%s", options->sql_server);
    else if (options->service_id && strcmp(argv.v[1], "sql") == 0)
        *vector_add(a, &argv) = arena_printf(a, "--service-id=%s", options->service_id);
    *vector_add(a, &argv) = NULL;
    options->run_command(r, argv.v, is_for_worker(command));
}

static void serve_description(struct http_request *r)
{
    const struct ui_options *options = r->arg;
    struct bytes text;
    struct json j = {.out = &text};

    bytes_init(&text, r->arena.heap);
    json_open(&j, NULL, '{');
    json_str(&j, "cluster", options->bootstrap);
    json_bool(&j, "readOnly", options->read_only);
    json_close(&j, '}');
    http_respond(r, 200, "application/json; charset=utf-8", bytes_slice(&text));
    bytes_drop(&text);
}

/* clang-format off */
#define COMMAND(path, ...) {"POST", path, serve_command, UI_BODY_MAX, &(const struct command){.words = __VA_ARGS__}}
#define TOP(table) COMMAND("/api/top-" table, "top " table " --json", READS, {{"sort", .kind = TEXT}, {"limit", .kind = TEXT}})

static const struct http_route routes[] = {
    {"GET", "/*", ui_serve_file, 0, NULL},
    {"POST", "/api/server", serve_description, 0, NULL},
    COMMAND("/api/status", "status --overview", .access = READS),
    TOP("clients"), TOP("users"), TOP("topics"), TOP("partitions"),
    COMMAND("/api/cost", "cost --json", READS,
     {{"price-traffic", .kind = TEXT}, {"price-disk", .kind = TEXT}, {"price-bucket", .kind = TEXT}}),
    COMMAND("/api/events", "events --json", READS,
     {{"since", .kind = TEXT}, {"until", .kind = TEXT}, {"limit", .kind = TEXT}, {"kind", .kind = TEXT},
      {"warnings", .kind = NO_VALUE}, {"topic", .kind = TOPIC}, {"group", .kind = TEXT}, {"user", .kind = TEXT}}),
    COMMAND("/api/log-dirs", "log-dirs --json --describe", READS,
     {{"topic-list", .kind = TOPIC}}),
    COMMAND("/api/acls", "acls --json --list", .access = READS),
    COMMAND("/api/accounts", "accounts --json", .access = READS),
    COMMAND("/api/scram-users", "configs --json --describe --entity-type=users --scram", .access = READS),
    COMMAND("/api/user-quotas", "configs --json --describe --entity-type=users", .access = READS),
    COMMAND("/api/client-quotas", "configs --json --describe --entity-type=clients", .access = READS),
    COMMAND("/api/user-client-quotas", "configs --json --describe --entity-type=users --entity-type=clients", .access = READS),
    COMMAND("/api/topics", "topics --json --describe", READS,
     {{"topic", .kind = TOPIC_PATTERN}}),
    COMMAND("/api/offsets", "get-offsets --json", READS,
     {{"time", .is_required = true}, {"topic", .kind = TOPIC_PATTERN}}),
    COMMAND("/api/configs", "configs --json --describe --all", READS,
     {{"topic", TOPIC, .is_required = true}}),
    COMMAND("/api/create-topic", "topics --json --create", WRITES,
     {{"topic", TOPIC, .is_required = true}, {"partitions", .kind = TEXT}, {"replication-factor", .kind = TEXT},
      {"config", .kind = TEXT}}),
    COMMAND("/api/alter-configs", "configs --json --alter", WRITES,
     {{"topic", TOPIC, .is_required = true}, {"add-config", .kind = TEXT}, {"delete-config", .kind = TEXT}}),
    COMMAND("/api/apply-preview", "apply /proc/self/fd/0 --json --dry-run", .access = READS, .reads_body = true),
    COMMAND("/api/groups", "groups --json --list", .access = READS),
    COMMAND("/api/consumer-groups", "consumer-groups --json --describe", READS,
     {{"group", .otherwise = "--all-groups"}}),
    COMMAND("/api/reset-preview", "consumer-groups --json --reset-offsets --dry-run", READS,
     {{"group", .is_required = true}, {"topic", TOPIC, .otherwise = "--all-topics"},
      {"to-earliest", .kind = NO_VALUE}, {"to-latest", .kind = NO_VALUE},
      {"to-offset", .kind = TEXT}, {"shift-by", .kind = TEXT}, {"to-datetime", .kind = TEXT}}),
    COMMAND("/api/reset", "consumer-groups --json --reset-offsets --execute --from-file=/proc/self/fd/0", WRITES,
     {{"group", .is_required = true}}),
    COMMAND("/api/sql", "sql --events", TAKES_READ_ONLY_FLAG, .uses_registry = true),
    COMMAND("/api/subjects", "schemas list --json", READS,
     {{"subject", .kind = TEXT}}, .uses_registry = true),
    COMMAND("/api/schema", "schemas show --json", READS,
     {{"subject", .is_required = true}, {"version", .kind = TEXT}}, .uses_registry = true),
    COMMAND("/api/schema-diff", "schemas diff --json", READS,
     {{"subject", .is_required = true}, {"from", .kind = TEXT}, {"to", .kind = TEXT}}, .uses_registry = true),
    COMMAND("/api/compatibility", "schemas compatibility --json", READS,
     {{"subject", .kind = TEXT}}, .uses_registry = true),
    {0},
};
/* clang-format on */

struct http_options ui_http_options(struct ui_options *options)
{
    return (struct http_options){.routes = routes,
                                 .admit = admit,
                                 .arg = options,
                                 .headers = HEADERS,
                                 .not_found = "There is no such request.",
                                 .conns_max = CONNS_MAX,
                                 .head_max = HEAD_MAX,
                                 .waits_for_data = true};
}
