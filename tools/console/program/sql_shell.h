/* Runs statements for `weir sql`, and shows what they give: results on stdout; progress, notices and errors on stderr. */
#pragma once
#include "sql/client/client.h"
#include "sql/engine.h"
#include "tools/console/program/console.h"
#include "tools/console/sql_format.h"

struct sql_shell {
    struct console *console;
    struct sql_engine *engine;
    struct sql_client *client; /* with --server, in place of the engine */
    bool is_for_flink;
    enum sql_format format;
    bool at_prompt;
};

/* Runs statements on the engine or the server, and shows nothing. */
bool sql_shell_execute(struct sql_shell *shell, struct slice text, struct sql_output *output,
                       struct sql_error *e);

/* These return an exit code. An interruption is the normal end of continuous and persistent queries, and a failure of all others.
 * For a file, the code is EXIT_AGAIN if a later try may succeed. */
int sql_shell_run(struct sql_shell *shell, struct slice text);
int sql_shell_run_file(struct sql_shell *shell, const char *path); /* NULL: stdin */

/* The same. */
bool sql_read_script(struct arena *a, const char *path, struct slice *out, struct sql_error *e);

/* By the flags. False after console_usage(). */
bool sql_choose_format(struct console *c, enum sql_format *format);
/* Returns a path in the directory that systemd gives a service, or else in the user's. NULL: there is neither. */
const char *sql_state_path(struct arena *a, const char *name);

/* Reads statements from the terminal until the user leaves. history_path NULL: the history isn't saved. */
void sql_prompt_run(struct sql_shell *shell, const char *history_path);
