/* `weir server`: runs a node. Its settings come from a file, or follow from --cluster or --join. Without any
 * of these, it is a single node on 127.0.0.1. Empty log directories are formatted first, but with a file only
 * if --format is given. */
#include "base/system/system.h"
#include "broker/server/forming.h"
#include "broker/server/server.h"
#include "log/dir/dir.h"
#include "quorum/initial_features.h"
#include "tools/cli/commands.h"
#include "tools/cli/profile.h"
#include "tools/cli/settings.h"
#include "tools/client/scram_users.h"
#include "tools/node/exit_with.h"
#include "tools/node/local_ports.h"
#include "tools/node/storage.h"
#include <errno.h>

/* clang-format off */
const struct flag flags_server[] = {
    {"config", 'c', FLAG_TEXT, "FILE", NULL, NULL, "the file server.properties; without it, --cluster and --join, this is a single node"},
    {"set", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "a setting, which overrides the file; may be repeated"},
    {"override", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "the name of --set in Kafka's script"},
    {"cluster", 0, FLAG_TEXT, "A,B,C", NULL, NULL, "form a cluster of these machines: pass the same list on each of them; the first one is node 1"},
    {"join", 0, FLAG_TEXT, "A,B,C", NULL, NULL, "join the cluster of these machines as a broker; needs --node-id"},
    {"node-id", 0, FLAG_NUMBER, "N", NULL, NULL, "the id of this node; with --cluster only needed if the machine isn't found in the list by its name or addresses"},
    {"secure", 0, FLAG_BOOL, NULL, NULL, NULL, "let in only clients that log in over TLS; the first start makes the certificates and the user admin"},
    {"format", 0, FLAG_BOOL, NULL, NULL, NULL, "with --config: first format log directories that are new; the cluster id comes from the other controllers"},
    {"check", 0, FLAG_BOOL, NULL, NULL, NULL, "check the settings, keys, log directories and the bucket, but start and change nothing; run it as the node's user"},
    {"issue-credentials", 0, FLAG_BOOL, NULL, NULL, NULL, "write this node's certificate and passwords into secure.credentials.dir, and start nothing; the node then needs no access to the authority's key"},
    {"data", 0, FLAG_TEXT, "DIR", "./data", NULL, "without --config: the directory for all data"},
    {"port", 0, FLAG_NUMBER, "N", "9092", NULL, "without --config: the port for clients; 0: any free port, and another one for a schema registry"},
    {"with-registry", 0, FLAG_BOOL, NULL, NULL, NULL, "serve a schema registry on 127.0.0.1: at port 8081, or at any free port if that is taken"},
    {"ready-line", 0, FLAG_TEXT, "TEXT", NULL, NULL, "print this line when the node is ready, for programs that wait for it"},
    {"exit-with", 0, FLAG_NUMBER, "PID", NULL, NULL, "for tests: kill the node when this process has ended"},
    {"daemon", 0, FLAG_BOOL, NULL, NULL, "Run weir as a systemd service", NULL},
    FLAGS_TOOL,
    {0},
};
/* clang-format on */

struct server {
    struct tool *tool;
    struct config *config;
    struct node_presets presets;
    bool embedded;        /* the node runs without a settings file */
    const char *registry; /* the URL of the node's schema registry; NULL if it has none */
};

static void print_getting_started(struct server *s, unsigned port)
{
    struct tool *t = s->tool;
    const char *client = s->presets.secured.client;
    const char *host = s->presets.host;
    const char *at = arena_printf(&t->arena, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
    const char *to = client ? arena_printf(&t->arena, "%s --command-config %s", at, client) : at;
    const bool has_other_default = profile_of_environment(t) ||
                                   (t->world->env && t->world->env(t->world->arg, "WEIR_BOOTSTRAP_SERVERS"));
    const bool is_default = !client && port == NODE_PORT && !has_other_default;
    const char *flags = is_default ? "" : arena_printf(&t->arena, " -b %s", to);
    const char *page = config_str(s->config, C_metrics_listener);
    const char *program = t->as_script ? "weir" : system_invocation_name();

    rows_printf(&t->rows, "weir is ready at %s. ", at);
    if (client)
        rows_printf(&t->rows,
                    "It lets in only clients that log in over TLS. %s has what the user " SECURED_ADMIN
                    " needs for that: copy it to wherever you work, and keep it secret. For kcat and "
                    "librdkafka, " SECURED_LIBRDKAFKA_FILE " and " SECURED_CA_FILE " are beside it. ",
                    client);
    rows_printf(&t->rows,
                "In another terminal:\n\n"
                "  %s topics create hello --partitions 3%s\n"
                "  echo 'a first record' | %s produce hello%s\n"
                "  %s consume hello --from-beginning%s\n\n"
                "The last command keeps waiting for new records, until you press Ctrl-C there.\n",
                program, flags, program, flags, program, flags);
    if (*page) {
        const bool has_tls = strstr(config_http_listener(s->config, HTTP_METRICS).protocol, "SSL");
        const char *missing_host = *page == ':' ? "127.0.0.1" : "";

        rows_printf(&t->rows, "The status page is at %s://%s%s\n", has_tls ? "https" : "http", missing_host,
                    page);
    }
    if (s->registry)
        rows_printf(&t->rows, "The schema registry is at %s\n", s->registry);
    rows_printf(&t->rows, "Ctrl-C here stops the node; what it stores stays in %s.\n",
                flag_text(&t->flags, "data"));
}

/* Prints how to connect as admin. A single node started without --config prints print_getting_started()
 * instead. */
static void print_admin_hint(struct server *s)
{
    rows_printf(&s->tool->rows,
                "Only clients that log in over TLS are let in. The user " SECURED_ADMIN
                " connects with --command-config %s, or with " SECURED_LIBRDKAFKA_FILE " and " SECURED_CA_FILE
                " beside it; `weir users` adds users, `weir acls` says what they may do.\n",
                s->presets.secured.client);
}

static void on_registry_ready(void *arg, const char *url)
{
    ((struct server *)arg)->registry = url;
}

static void on_node_ready(void *arg, const struct addr *bound, int n_bound)
{
    struct server *s = arg;
    struct tool *t = s->tool;

    if (flag_given(&t->flags, "ready-line"))
        bytes_printf(&t->out, "%s\n", flag_text(&t->flags, "ready-line"));
    row_begin(&t->rows, NULL);
    rows_begin(&t->rows, "ports", NULL);
    for (int i = 0; i < n_bound; i++)
        row_int(&t->rows, NULL, bound[i].port);
    rows_end(&t->rows);
    if (s->registry)
        row_str(&t->rows, "schemaRegistry", s->registry);
    row_end(&t->rows);
    if (s->embedded && s->presets.kind == NODE_ALONE && n_bound)
        print_getting_started(s, bound[0].port);
    else if (s->presets.secured.client)
        print_admin_hint(s);
    tool_flush(t);
}

/* True if the node can't start until somebody has corrected its settings, its directories or its version. */
static bool is_misconfigured(struct tool *t, const struct config *c, enum err why)
{
    return why == E_INVALID_CONFIG || why == E_INCONSISTENT_CLUSTER_ID || why == E_UNSUPPORTED_VERSION ||
           (why == E_NOENT && !storage_is_formatted(t, c));
}

/* Chooses the exit code when the node has ended. The node has logged the reason itself. */
static void on_node_stopped(void *arg, enum err why, const char *text)
{
    struct server *s = arg;

    (void)text;
    if (!why)
        s->tool->exit = EXIT_OK;
    else
        s->tool->exit = is_misconfigured(s->tool, s->config, why) ? EXIT_CONFIG : EXIT_FAILED;
    config_drop(s->config);
}

static void on_restart_requested(void *arg)
{
    struct server *s = arg;

    s->tool->restart = true;
    config_drop(s->config);
}

static enum forming_way forming_way_of(const struct server *s)
{
    return forming_choose_way(s->config, s->presets.kind == NODE_ALONE);
}

/* With --secure, creates the first user, admin, who can then add other users. */
static bool admin_make(struct server *s, struct initial_users *out)
{
    const char *user =
        s->presets.secured.scram
            ? arena_printf(&s->tool->arena, "SCRAM-SHA-512=[name=" SECURED_ADMIN ",password=%s]",
                           s->presets.secured.password)
            : NULL;
    const struct flag_value users = {.list = &user, .n = user ? 1 : 0};

    return scram_users_parse(s->tool, &users, out);
}

/* Formats the log directories. If cluster_id is NULL, uses the id of an already formatted directory, or a new
 * one. */
static bool format_log_dirs(struct server *s, const char *cluster_id)
{
    struct storage_plan plan = {
        .cluster_id = cluster_id, .features = initial_features_of(METADATA_VERSION), .again = true};

    if (s->presets.kind == NODE_CLUSTER)
        plan.features.kraft = KRAFT_VERSION; /* so that voters can be replaced and added */
    if (forming_way_of(s) == FORMING_ALONE && config_list(s->config, C_controller_quorum_voters).n == 0)
        storage_make_standalone_voter(s->tool, s->config, &plan.first);
    return admin_make(s, &plan.users) && storage_format(s->tool, s->config, &plan);
}

static void start_node(struct server *s)
{
    struct server_options options = {.config = s->config,
                                     .ready = on_node_ready,
                                     .registry_ready = on_registry_ready,
                                     .stopped = on_node_stopped,
                                     .restart = on_restart_requested,
                                     .arg = s};

    if (system_caveat())
        tool_warn(s->tool, "%s", system_caveat());
    tool_flush(s->tool);
    s->tool->running = server_start(s->tool->io, &options) != NULL;
}

/* Formats the directories and starts the node, once the cluster's id is settled. An empty `cluster_id` leaves
 * the choice to format_log_dirs(). */
static void on_cluster_formed(void *arg, enum err err, const char *cluster_id)
{
    struct server *s = arg;

    if (!err && format_log_dirs(s, *cluster_id ? cluster_id : NULL)) {
        start_node(s);
        return;
    }
    if (err == E_CANCELED)
        s->tool->exit = EXIT_OK;
    else
        s->tool->exit = err ? EXIT_FAILED : EXIT_CONFIG; /* without `err`, the formatting has failed */
    config_drop(s->config);
}

/* True if at least one directory is already formatted for a cluster. The others are then new disks. */
static bool has_cluster(struct tool *t, const struct config *c)
{
    const char **dirs;
    struct log_meta meta;

    for (int i = storage_dirs(t, c, &dirs) - 1; i >= 0; i--)
        if (log_meta_read(t->io, dirs[i], &meta) != E_NOENT)
            return true;
    return false;
}

/* Fails if the node would wait for itself forever. */
static bool check_can_form(struct server *s)
{
    if (forming_way_of(s) != FORMING_BY_OPERATOR || has_cluster(s->tool, s->config))
        return true;
    tool_fail(s->tool,
              "this node has no data, and controller.quorum.bootstrap.servers names only itself (%s). To "
              "begin a new "
              "cluster, run `weir format --standalone` once with the same settings. If the cluster exists, "
              "name one of "
              "its other controllers there",
              config_list(s->config, C_controller_quorum_bootstrap_servers).v[0]);
    s->tool->exit = EXIT_CONFIG;
    return false;
}

/* A new node of a cluster must first agree on the cluster's id with the other nodes. A single node, or one
 * that already has a formatted directory, needn't. */
static void format_and_start(struct server *s)
{
    const struct forming_options forming = {.config = s->config, .done = on_cluster_formed, .arg = s};

    if (forming_way_of(s) == FORMING_ALONE || has_cluster(s->tool, s->config)) {
        on_cluster_formed(s, E_OK, "");
        return;
    }
    s->tool->running = true;
    forming_start(s->tool->io, &forming);
}

/* Implements --check. */
static void check_start(struct tool *t, const struct config *c, bool formats)
{
    const char *why = server_check(t->io, c, formats, &t->arena);
    const char *bucket = config_str(c, C_bucket_url);

    if (why) {
        tool_fail(t, "%s", why);
        t->exit = EXIT_CONFIG;
        return;
    }
    row_begin(&t->rows, NULL);
    row_bool(&t->rows, "valid", true);
    row_end(&t->rows);
    rows_printf(
        &t->rows,
        "The settings are valid. With the permissions of this user, a node can read its keys and write "
        "to its log directories.\n");
    if (bucket && *bucket && config_is_broker(c))
        rows_printf(&t->rows, "It can write, read, list and remove objects in %s.\n", bucket);
}

/* Implements --issue-credentials. Only the presets are computed, so the node itself reports a fault in its
 * other settings. */
static void issue_credentials(struct tool *t, const struct node_source *from)
{
    const struct config_world world = tool_config_world(t);
    struct node_presets presets;

    if (!node_presets_find(t->io, &world, &t->arena, from, &presets)) {
        tool_fail(t, "%s", presets.error.text);
        t->exit = EXIT_CONFIG;
        return;
    }
    row_begin(&t->rows, NULL);
    row_bool(&t->rows, "issued", true);
    row_print(&t->rows, "The node's certificate and passwords are in secure.credentials.dir.\n");
    row_end(&t->rows);
}

/* Translates --cluster, --join, --node-id, --secure and --with-registry into the settings that they stand
 * for. */
static const char **settings_from_flags(struct tool *t, int *n)
{
    enum { SHORTHAND_FLAGS = 5 };
    const struct flag_value *a = flag_list(&t->flags, "set");
    const struct flag_value *b = flag_list(&t->flags, "override");
    const char **all = arena_array(&t->arena, const char *, (size_t)a->n + (size_t)b->n + SHORTHAND_FLAGS);

    *n = 0;
    if (flag_given(&t->flags, "cluster"))
        all[(*n)++] = arena_printf(&t->arena, "cluster.nodes=%s", flag_text(&t->flags, "cluster"));
    if (flag_given(&t->flags, "join"))
        all[(*n)++] = arena_printf(&t->arena, "cluster.join=%s", flag_text(&t->flags, "join"));
    if (flag_given(&t->flags, "node-id"))
        all[(*n)++] = arena_printf(&t->arena, "node.id=%lld", (long long)flag_number(&t->flags, "node-id"));
    if (flag_given(&t->flags, "secure"))
        all[(*n)++] = "secure=true";
    if (flag_given(&t->flags, "with-registry"))
        all[(*n)++] = arena_printf(&t->arena, "schema.registry.listener=127.0.0.1:%d",
                                   are_ports_free(REGISTRY_PORT, REGISTRY_PORT + 1) ? REGISTRY_PORT : 0);
    memcpy(all + *n, a->list, (size_t)a->n * sizeof(*all));
    memcpy(all + *n + a->n, b->list, (size_t)b->n * sizeof(*all));
    *n += a->n + b->n;
    return all;
}

/* Implements --exit-with. */
static bool watch_process(struct tool *t)
{
    pid_t pid;

    if (!exit_with_read_flag(t, &pid))
        return false;
    const int err = pid ? exit_with_process(pid) : 0;
    if (err)
        tool_fail(t, "--exit-with can't watch the process %d: %s", (int)pid, strerror(err));
    return !err;
}

void cmd_server(struct tool *t)
{
    struct server *s = arena_alloc(&t->arena, sizeof(*s));
    const char *path = flag_text(&t->flags, "config");
    const bool checks = flag_given(&t->flags, "check");
    const bool issues = flag_given(&t->flags, "issue-credentials");
    int n;
    const char **sets = settings_from_flags(t, &n);

    if (!path && t->flags.n_rest) /* kafka-server-start.sh takes the file as a positional argument */
        path = t->flags.rest[0];
    s->tool = t;
    s->embedded = !path;
    if (path && (flag_given(&t->flags, "data") || flag_given(&t->flags, "port"))) {
        tool_usage(
            t, "--data and --port can't be combined with --config; set log.dirs and listeners in the file");
        return;
    }
    if (flag_number(&t->flags, "port") < 0 || flag_number(&t->flags, "port") > UINT16_MAX) {
        tool_usage(t, "--port must be from 0 to 65535");
        return;
    }
    if (checks && issues) {
        tool_usage(t, "--check changes nothing, so it can't be combined with --issue-credentials");
        return;
    }
    if (!watch_process(t))
        return;
    const struct node_source from = {.path = path,
                                     .sets = sets,
                                     .n_sets = n,
                                     .data = path ? NULL : flag_text(&t->flags, "data"),
                                     .port = path ? NODE_PORT : flag_number(&t->flags, "port"),
                                     .starts = !checks && !issues,
                                     .issues = issues,
                                     .strict = checks};
    if (issues) {
        issue_credentials(t, &from);
        return;
    }
    s->config = storage_load_node_config(t, &from, &s->presets);
    if (!s->config) {
        if (t->exit == EXIT_FAILED)
            t->exit = EXIT_CONFIG;
        return;
    }
    bool formats = s->embedded || flag_given(&t->flags, "format") || s->presets.kind == NODE_CLUSTER ||
                   s->presets.kind == NODE_JOINS;
    if (formats && !check_can_form(s)) {
        config_drop(s->config);
    } else if (checks) {
        check_start(t, s->config, formats);
        config_drop(s->config);
    } else if (formats && !storage_is_formatted(t, s->config)) {
        format_and_start(s);
    } else {
        start_node(s);
    }
}
