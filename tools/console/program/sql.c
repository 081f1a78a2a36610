/* `weir sql`: its flags, and where its statements come from. */
#include "tools/console/program/sql_cluster.h"
#include "tools/console/program/sql_shell.h"
#include <stdlib.h>
#include <unistd.h>

static bool choose_format(struct console *c, enum sql_format *format)
{
    *format = SQL_FORMAT_TABLE;
    for (enum sql_format f = SQL_FORMAT_TABLE + 1; f < SQL_FORMAT_COUNT; f++) {
        if (!flag_given(&c->flags, sql_format_names[f]))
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

/* Returns a path in the directory that systemd gives a service, or else in the user's. NULL: there is neither. */
static const char *state_path(struct arena *a, const char *name)
{
    const char *service = getenv("STATE_DIRECTORY"), *user = getenv("XDG_STATE_HOME"), *home = getenv("HOME");

    if (service && service[0] == '/')
        return arena_printf(a, "%.*s/%s", (int)strcspn(service, ":"), service, name);
    if (user && user[0] == '/')
        return arena_printf(a, "%s/weir/%s", user, name);
    if (home && access(home, W_OK) == 0)
        return arena_printf(a, "%s/.local/state/weir/%s", home, name);
    return NULL;
}

static int run_statements(struct sql_shell *shell)
{
    struct console *c = shell->console;
    const char *path = flag_text(&c->flags, "file"),
               *argument = c->flags.n_rest > 0 ? c->flags.rest[0] : NULL;
    bool reads_stdin = (!path && !argument) || flag_given(&c->flags, "interactive");
    int code = path ? sql_shell_run_file(shell, path) : EXIT_OK;

    if (code == EXIT_OK && argument)
        code = sql_shell_run(shell, SLICE(argument));
    if (code != EXIT_OK || !reads_stdin)
        return code;
    if (!isatty(STDIN_FILENO))
        return sql_shell_run_file(shell, NULL);
    sql_prompt_run(shell, state_path(&c->arena, "sql-history"));
    return EXIT_OK;
}

int console_sql(struct console *c)
{
    struct sql_shell shell = {.console = c};
    struct sql_options options = {
        .read_only = flag_given(&c->flags, "read-only"),
        .is_raw = flag_given(&c->flags, "raw"),
        .state_dir = flag_text(&c->flags, "state-dir"),
    };

    if (!options.state_dir)
        options.state_dir = state_path(&c->arena, "sql");
    if (!choose_format(c, &shell.format) || !console_conf_begin(c) ||
        !console_conf_end(c, "command-config", NULL, "command-property", NULL))
        return c->exit;
    struct sql_cluster *cluster = sql_cluster_open(c);
    if (!cluster)
        return c->exit;
    console_start_decoding(c);
    shell.engine = sql_engine_new(c->heap, cluster, &options);
    int code = run_statements(&shell);
    sql_engine_drop(shell.engine);
    sql_cluster_close(cluster);
    return code;
}
