/* `weir sql server`, and the connection of `weir sql --server` to one. */
#include "tools/console/program/sql_server.h"
#include "base/text/ip.h"
#include "base/text/text.h"
#include "net/client/client_security.h"
#include "sql/common/state_dir.h"
#include "sql/statements/settings.h"
#include "tools/console/program/sql_cluster.h"
#include "tools/console/program/tool.h"
#include "tools/console/sql_serving.h"

/* ---- the server ---- */

static void log_line(void *unused, const char *text)
{
    console_warn("weir", text);
}

static int serve(struct console *c, const struct sql_server_options *options)
{
    struct tool tool;

    console_warn_with_time();
    console_tool_open(c, &tool, false);
    sql_server_run(&tool, options);
    const int code = tool.exit;

    console_tool_close(&tool, code);
    return code;
}

/* Runs the file's statements in a private catalog, and then serves only the persistent queries that they have
 * defined. Returns the exit code. */
static int serve_file(struct console *c, struct sql_server_options options, const char *path)
{
    const struct sql_options headless = {.service_id = options.service_id,
                                         .is_headless = true,
                                         .is_server = true,
                                         .defaults = options.defaults,
                                         .read_script = sql_read_script};
    struct sql_shell shell = {.console = c, .engine = sql_engine_new(c->heap, options.cluster, &headless)};
    int code = sql_choose_format(c, &shell.format) ? sql_shell_run_file(&shell, path) : c->exit;
    const struct sql_stored_queries *queries = &sql_catalog_image(sql_engine_catalog(shell.engine))->queries;
    VECTOR(const struct sql_definition *) own = {0};

    each (query, *queries)
        if (query->is_private)
            *vector_add(&c->arena, &own) = sql_definition_copy(&c->arena, query->definition);
    sql_engine_drop(shell.engine);
    if (code != EXIT_OK || console_is_interrupted())
        return code;
    if (own.n == 0) {
        console_fail(c, "%s has no persistent query for a server to run", path);
        return c->exit;
    }
    options.definitions = own.v;
    options.n_definitions = own.n;
    return serve(c, &options);
}

/* Reads --config and --set. The file may come from a ksqlDB server, and so have the addresses and logins of
 * that server, and the settings of its plug-ins. Such lines are skipped with a warning. */
static bool read_defaults(struct console *c, struct sql_server_options *options)
{
    struct properties given = {0};
    const char *skipped = NULL;
    struct sql_error e;

    if (!console_read_properties(c, "config", "set", NULL, &given))
        return false;
    each (property, given) {
        const char *value = arena_str(&c->arena, slice_trim(SLICE(property->value)));
        const enum sql_property_use use = sql_property_use(property->name);
        const bool is_in_file = property->line > 0;

        if (strcmp(property->name, "ksql.service.id") == 0) {
            if (!flag_given(&c->flags, "service-id"))
                options->service_id = value;
        } else if (is_in_file && (use == SQL_PROPERTY_OF_SERVER || use == SQL_PROPERTY_UNKNOWN)) {
            skipped = skipped ? arena_printf(&c->arena, "%s, %s", skipped, property->name) : property->name;
        } else if (!sql_settings_put(c->heap, &options->defaults, property->name, value, &e)) {
            console_usage(c, "%s: %s", is_in_file ? flag_text(&c->flags, "config") : "--set", e.message);
            return false;
        }
    }
    if (skipped)
        log_line(NULL,
                 arena_printf(&c->arena,
                              "these properties of --config have no effect: %s. Give addresses, TLS and "
                              "logins with the server's flags and --command-config",
                              skipped));
    return true;
}

static int connect_and_serve(struct console *c, struct sql_server_options options)
{
    const char *path = flag_text(&c->flags, "file");
    struct sql_error e;

    if (!sql_check_service_id(options.service_id, &e) ||
        (options.state_dir && !sql_make_state_dir(options.state_dir, &e))) {
        console_usage(c, "%s", e.message);
        return c->exit;
    }
    if (!sql_conf_begin(c) || !console_conf_end(c, "command-config", NULL, "command-property", NULL))
        return c->exit;
    options.cluster = sql_cluster_open(c);
    if (!options.cluster)
        return c->exit;
    const int code = path ? serve_file(c, options, path) : serve(c, &options);

    sql_cluster_close(options.cluster);
    return code;
}

int console_sql_server(struct console *c)
{
    struct sql_server_options options = {.heap = c->heap,
                                         .service_id = flag_text(&c->flags, "service-id"),
                                         .state_dir = flag_text(&c->flags, "state-dir")
                                                          ?: sql_state_path(&c->arena, "sql"),
                                         .log = log_line};
    const int code = read_defaults(c, &options) ? connect_and_serve(c, options) : c->exit;

    sql_list_clear(c->heap, &options.defaults);
    return code;
}

/* ---- its client ---- */

/* Returns true if a password that is sent to `url` is encrypted, or doesn't leave this machine. */
static bool keeps_secrets(const char *url)
{
    const char *at = strstr(url, "://") + 3;
    const struct slice host =
        *at == '[' ? slice_of(at + 1, strcspn(at + 1, "]")) : slice_of(at, strcspn(at, ":/"));
    uint8_t ip[IP_BYTES];

    return strncasecmp(url, "https:", 6) == 0 || slice_is_caseless(host, "localhost") ||
           (ip_parse(host, ip) && ip_is_loopback(ip));
}

/* Fills `access` with the URL of --server, and with the TLS settings and the login that the user has for the
 * cluster. */
static bool read_access(struct tool *t, struct http_call *access)
{
    const char *url = flag_text(&t->flags, "server");

    if (!http_check_url(url, access->why))
        tool_usage(t, "--server: %s", access->why);
    if (t->ended || !tool_read_client_options(t, "bootstrap-server"))
        return false;
    const struct tls_context *tls = client_security_tls(t->options.security);
    const struct sasl_login *login = client_security_login(t->options.security);
    const int len = (int)strlen(url);

    access->url = arena_printf(&t->arena, "%.*s", len - (url[len - 1] == '/'), url);
    if (tls)
        tls_context_export(tls, &t->arena, &access->tls);
    if (!login)
        return true;
    if (!login->password || login->by_token)
        tool_usage(t, "a SQL server takes only a user's name and password, of SCRAM or PLAIN");
    else if (!keeps_secrets(url))
        tool_usage(t, "--server needs https, so that your password doesn't cross the network unencrypted");
    access->user = login->user;
    access->password = login->password;
    return !t->ended;
}

int sql_shell_use_server(struct sql_shell *shell, int (*run)(struct sql_shell *shell))
{
    struct console *c = shell->console;
    struct sql_client client = {.heap = c->heap,
                                .read_only = flag_given(&c->flags, "read-only"),
                                .is_interrupted = console_is_interrupted};
    struct tool tool;

    console_tool_open(c, &tool, false);
    client.io = tool.io;
    shell->client = &client;
    const int code = read_access(&tool, &client.access) ? run(shell) : tool.exit;

    shell->client = NULL;
    sql_client_drop(&client);
    console_tool_close(&tool, code);
    return code;
}
