/* `weir ui`: checks that the cluster can be reached, prints the address of the page, and serves it until
 * Ctrl-C. */
#include "base/text/ip.h"
#include "tools/cli/commands.h"
#include "tools/client/session.h"
#include "tools/ui/server.h"
#include "tools/ui/worker.h"
#include <inttypes.h>

/* clang-format off */
const struct flag flags_ui[] = {
    {"host", 0, FLAG_TEXT, "ADDRESS", UI_DEFAULT_HOST, NULL, "the IP address to listen on; in a container, use 0.0.0.0"},
    {"port", 0, FLAG_NUMBER, "PORT", NULL, NULL, "the port of the page; the default is any free port"},
    {"read-only", 0, FLAG_BOOL, NULL, NULL, NULL, "refuse everything that changes the cluster"},
    {"service-id", 0, FLAG_TEXT, "ID", "default_", NULL, "names the catalog of streams, tables and queries"},
    {"sql-server", 0, FLAG_TEXT, "URL", NULL, NULL, "let this `weir sql server` run the page's SQL"},
    {"worker", 0, FLAG_BOOL, NULL, NULL, NULL, NULL}, /* for the child processes of worker.h */
    FLAG_REGISTRY,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

static bool check_cluster(struct tool *t)
{
    if (!session_begin(t))
        return false;
    return session_list_brokers(t) != NULL;
}

static const char *make_secret(struct tool *t)
{
    uint64_t random[2];

    io_random(t->io, random, sizeof(random));
    return arena_printf(&t->arena, "%016" PRIx64 "%016" PRIx64, random[0], random[1]);
}

/* Browsers refuse 0.0.0.0 and ::, so these become 127.0.0.1. That also works for a container's published
 * port. */
static const char *host_for_browser(struct tool *t, const char *host)
{
    if (host[strspn(host, "0.:")] == 0)
        return UI_DEFAULT_HOST;
    return strchr(host, ':') ? arena_printf(&t->arena, "[%s]", host) : host;
}

/* The secret follows a '#', so that browsers keep it out of request lines and of the header Referer. */
static void print_address(struct tool *t, const struct ui_options *options, uint16_t port)
{
    const char *address = arena_printf(&t->arena, "http://%s:%d/#secret=%s",
                                       host_for_browser(t, options->host), port, options->secret);

    row_begin(&t->rows, NULL);
    row_text(&t->rows, "address", SLICE(address));
    row_print(&t->rows, "{address}\n");
    row_end(&t->rows);
    tool_warn(
        t,
        "Open this address in a browser. Keep it secret: it gives your access to the cluster. Ctrl-C stops.");
}

static void serve(struct tool *t, const char *host, struct addr at)
{
    const struct ui_options options = {.host = host,
                                       .secret = make_secret(t),
                                       .bootstrap = t->options.bootstrap,
                                       .command_config = flag_text(&t->flags, "command-config"),
                                       .registry = flag_text(&t->flags, "schema-registry"),
                                       .service_id = flag_text(&t->flags, "service-id"),
                                       .sql_server = flag_text(&t->flags, "sql-server"),
                                       .read_only = flag_given(&t->flags, "read-only")};
    struct ui_server *server;

    t->world->hand_down_pipes(); /* Each of the page's commands reads --command-config again. */

    const enum err err = ui_server_start(t, &options, &at, &server);

    if (err) {
        tool_fail(t, "port %d of %s can't be used: %s; choose another with --port or --host", at.port, host,
                  err == E_NOENT ? "this machine has no such address" : err_text(err));
        return;
    }
    print_address(t, &options, at.port);
    if (!ip_is_loopback(at.ip))
        tool_warn(t,
                  "The page listens on %s without TLS: whoever can watch that network can read the secret.",
                  host);
    ui_server_wait(server);
}

void cmd_ui(struct tool *t)
{
    const int64_t port = flag_number(&t->flags, "port");
    const char *host = flag_text(&t->flags, "host");
    struct addr at = {.port = (uint16_t)port};

    t->client_id = "weir-ui"; /* By this id, the page tells its own load from that of other clients. */
    if (flag_given(&t->flags, "worker"))
        ui_worker_run(t);
    else if (port < 0 || port > UINT16_MAX)
        tool_usage(t, "--port takes a number up to %d, not %" PRId64, UINT16_MAX, port);
    else if (!ip_parse(SLICE(host), at.ip))
        tool_usage(t, "--host takes an IP address, such as 0.0.0.0, not \"%s\"", host);
    else if (flag_given(&t->flags, "service-id") && flag_given(&t->flags, "sql-server"))
        tool_usage(t, "give only one of --service-id and --sql-server: a server has its own service id");
    else if (check_cluster(t))
        serve(t, host, at);
}
