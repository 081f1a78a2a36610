/* `weir sql`: its flags, and where its statements come from. */
#include "sql/service/service.h"
#include "sql/service/status.h"
#include "tools/console/program/sql_cluster.h"
#include "tools/console/program/sql_server.h"
#include <stdlib.h>
#include <unistd.h>

enum { COORDINATOR_WAIT_MS = 3000, BACK_OFF_MS = 50 };

struct command {
    struct sql_shell shell;
    struct sql_cluster *cluster;
    struct sql_options options;
    bool has_advised; /* the user has been told that no server is running */
};

bool sql_choose_format(struct console *c, enum sql_format *format)
{
    *format = SQL_FORMAT_TABLE;
    for (enum sql_format f = SQL_FORMAT_TABLE + 1; f < SQL_FORMAT_COUNT; f++) {
        if (!flag_is_present(&c->flags, sql_format_names[f]))
            continue;
        if (*format != SQL_FORMAT_TABLE) {
            console_usage(c, "give only one of --%s and --%s", sql_format_names[*format],
                          sql_format_names[f]);
            return false;
        }
        *format = f;
    }
    return true;
}

const char *sql_state_path(struct arena *a, const char *name)
{
    const char *service = getenv("STATE_DIRECTORY"); /* systemd's list, separated by colons */
    const char *user = getenv("XDG_STATE_HOME");
    const char *home = getenv("HOME");

    if (service && service[0] == '/')
        return arena_printf(a, "%.*s/%s", (int)strcspn(service, ":"), service, name);
    if (user && user[0] == '/')
        return arena_printf(a, "%s/weir/%s", user, name);
    if (home && access(home, W_OK) == 0)
        return arena_printf(a, "%s/.local/state/weir/%s", home, name);
    return NULL;
}

/* ---- queries without a server ---- */

/* Returns true if no SQL server is running, and false if one is, or if that can't be found out. The request
 * is repeated for a while, because in a new cluster the first request about a group only begins to set up the
 * group's coordinator. */
static bool lacks_server(struct command *command)
{
    struct sql_cluster *cluster = command->cluster;
    const int64_t deadline_ms = sql_cluster_monotonic_ms(cluster) + COORDINATOR_WAIT_MS;
    struct sql_servers servers = {0};
    struct sql_error e;

    while (!sql_status_list_servers(cluster, &command->shell.console->arena, command->options.service_id,
                                    &servers, &e)) {
        if (!e.retriable || sql_cluster_monotonic_ms(cluster) > deadline_ms)
            return false;
        sql_cluster_wait(cluster, BACK_OFF_MS);
    }
    each (server, servers)
        if (!server->is_prompt)
            return false;
    return true;
}

/* Tells the user, once, that a persistent query will stop with the prompt because no server is running. */
static void advise_server(void *user, struct sql_output *output)
{
    struct command *command = user;
    const char *id = command->options.service_id;
    const bool is_default = strcmp(id, SQL_DEFAULT_SERVICE_ID) == 0;

    if (command->has_advised || !lacks_server(command))
        return;
    command->has_advised = true;
    output->notice(output, arena_printf(&command->shell.console->arena,
                                        "no server is running, so persistent queries run only while a prompt "
                                        "of weir sql is open; `weir sql server%s%s` keeps them running",
                                        is_default ? "" : " --service-id ", is_default ? "" : id));
}

/* Runs the prompt. In the background, a service runs the catalog's queries whenever no server does. */
static void run_prompt(struct command *command)
{
    struct console *c = command->shell.console;
    const struct sql_service_options options = {.service_id = command->options.service_id,
                                                .name = arena_printf(&c->arena, "prompt:%d", getpid()),
                                                .state_dir = command->options.state_dir,
                                                .is_prompt = true};
    struct sql_service *service = NULL;
    struct sql_error e;

    if (command->cluster && !command->options.read_only && !command->options.is_headless) {
        service = sql_service_start(c->heap, command->cluster, &options, &e);
        if (!service)
            console_warn("weir", e.message);
    }
    sql_prompt_run(&command->shell, sql_state_path(&c->arena, "sql-history"));
    sql_service_stop(service);
}

/* ---- the command ---- */

static bool define_variable(struct sql_shell *shell, const struct property *variable, struct sql_error *e)
{
    if (shell->client)
        return sql_client_define(shell->client, variable->name, variable->value, e);
    return sql_engine_define(shell->engine, variable->name, variable->value, e);
}

static bool define_variables(struct sql_shell *shell)
{
    struct console *c = shell->console;
    const struct flag_value *list = flag_list(&c->flags, "define");
    struct sql_error e = {.message = "--define takes NAME=VALUE"};
    struct property variable;

    for (int i = 0; i < list->n; i++) {
        if (!property_split(&c->arena, list->list[i], &variable) || !define_variable(shell, &variable, &e)) {
            console_usage(c, "%s", e.message);
            return false;
        }
    }
    return true;
}

/* Runs the statements of --file, then those of the argument, and then those of stdin or the prompt. Stdin is
 * read only if there is neither a file nor an argument, or with --interactive. Returns the exit code. */
static int run_statements(struct sql_shell *shell)
{
    struct console *c = shell->console;
    const char *path = flag_text(&c->flags, "file");
    const char *argument = c->flags.n_rest > 0 ? c->flags.rest[0] : NULL;
    const bool reads_stdin = (!path && !argument) || flag_given(&c->flags, "interactive");
    int code = EXIT_OK;

    if (!define_variables(shell))
        code = c->exit;
    else if (path)
        code = sql_shell_run_file(shell, path);
    if (code == EXIT_OK && argument)
        code = sql_shell_run(shell, SLICE(argument));
    if (code != EXIT_OK || !reads_stdin)
        return code;
    if (!isatty(STDIN_FILENO))
        return sql_shell_run_file(shell, NULL);
    run_prompt(container_of(shell, struct command, shell));
    return EXIT_OK;
}

int console_sql(struct console *c)
{
    const char *state_dir = flag_text(&c->flags, "state-dir");
    struct command command = {.shell = {.console = c, .is_for_flink = flag_given(&c->flags, "flink")}};
    struct sql_error e;

    command.options = (struct sql_options){
        .service_id = flag_text(&c->flags, "service-id"),
        .read_only = flag_given(&c->flags, "read-only") || command.shell.is_for_flink,
        .is_headless = flag_given(&c->flags, "file"),
        .state_dir = state_dir ? state_dir : sql_state_path(&c->arena, "sql"),
        /* With --events the statements come from a web page, which must not read this machine's files. */
        .read_script = flag_given(&c->flags, "events") ? NULL : sql_read_script,
        .on_query = advise_server,
        .user = &command,
    };
    if (!sql_check_service_id(command.options.service_id, &e)) {
        console_usage(c, "%s", e.message);
        return c->exit;
    }
    if (command.shell.is_for_flink && flag_given(&c->flags, "server")) {
        console_usage(c, "--flink can't be used with --server");
        return c->exit;
    }
    if (!sql_choose_format(c, &command.shell.format) || !sql_conf_begin(c) ||
        !console_conf_end(c, "command-config", NULL, "command-property", NULL))
        return c->exit;
    if (flag_given(&c->flags, "server"))
        return sql_shell_use_server(&command.shell, run_statements);
    if (command.shell.is_for_flink)
        command.options.flink_brokers = flag_text(&c->flags, "bootstrap-server");
    command.cluster = sql_cluster_open(c);
    if (!command.cluster)
        return c->exit;
    command.shell.engine = sql_engine_new(c->heap, command.cluster, &command.options);
    int code = run_statements(&command.shell);
    sql_engine_drop(command.shell.engine);
    sql_cluster_close(command.cluster);
    return code;
}
