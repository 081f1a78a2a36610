/* `weir ui`: checks that the cluster can be reached, prints the address of the page, and serves it until Ctrl-C. */
#include "tools/cli/commands.h"
#include "tools/client/session.h"
#include "tools/ui/server.h"
#include <errno.h>
#include <inttypes.h>

/* clang-format off */
const struct flag flags_ui[] = {
    {"port", 0, FLAG_NUMBER, "PORT", NULL, NULL, "the port of the page on 127.0.0.1; the default is any free port"},
    {"read-only", 0, FLAG_BOOL, NULL, NULL, NULL, "refuse everything that changes the cluster"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

static bool check_cluster(struct tool *t)
{
    if (!session_begin(t))
        return false;
    struct MetadataRequest *in = session_request(t, API_Metadata);

    in->topics.n = 0;
    return session_send(t, client_any(), API_Metadata, in) != NULL;
}

static const char *make_secret(struct tool *t)
{
    uint64_t random[2];

    io_random(t->io, random, sizeof(random));
    return arena_printf(&t->arena, "%016" PRIx64 "%016" PRIx64, random[0], random[1]);
}

/* The secret follows a '#', so that browsers keep it out of request lines and of the header Referer. */
static void print_address(struct tool *t, uint16_t port, const char *secret)
{
    const char *address = arena_printf(&t->arena, "http://127.0.0.1:%d/#secret=%s", port, secret);

    row_begin(&t->rows, NULL);
    row_text(&t->rows, "address", SLICE(address));
    row_print(&t->rows, "{address}\n");
    row_end(&t->rows);
    tool_warn(
        t,
        "Open this address in a browser. Keep it secret: it gives your access to the cluster. Ctrl-C stops.");
}

static void serve(struct tool *t, uint16_t port)
{
    const struct ui_options options = {.secret = make_secret(t),
                                       .bootstrap = t->options.bootstrap,
                                       .command_config = flag_text(&t->flags, "command-config"),
                                       .read_only = flag_given(&t->flags, "read-only")};
    struct ui_server *server = ui_server_new(t->heap, &options, &port);

    if (!server) {
        tool_fail(t, "port %d of 127.0.0.1 can't be used: %s; choose another with --port", port,
                  strerror(errno));
        return;
    }
    print_address(t, port, options.secret);
    ui_server_run(server);
    ui_server_drop(server);
}

void cmd_ui(struct tool *t)
{
    const int64_t port = flag_number(&t->flags, "port");

    if (port < 0 || port > UINT16_MAX)
        tool_usage(t, "--port takes a number up to %d, not %" PRId64, UINT16_MAX, port);
    else if (check_cluster(t))
        serve(t, (uint16_t)port);
}
