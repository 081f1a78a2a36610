/* Runs statements for `weir sql`, and prints their results on stdout, and progress, notices and errors on
 * stderr. */
#pragma once
#include "sql/client/client.h"
#include "sql/engine.h"
#include "tools/console/program/console.h"
#include "tools/console/sql_format.h"

struct sql_shell {
    struct console *console;
    struct sql_engine *engine;
    struct sql_client *client; /* with --server, this client runs the statements in place of `engine` */
    bool is_for_flink;
    enum sql_format format;
    bool at_prompt;
};

/* Runs statements on the local engine or on the remote server. Results go to `output`; the function itself
 * prints nothing. */
bool sql_shell_execute(struct sql_shell *shell, struct slice text, struct sql_output *output,
                       struct sql_error *e);

/* sql_shell_run() and sql_shell_run_file() run the statements of a text or a file, print the results, and
 * return an exit code. An interruption is the normal end of a push query or a persistent query, and a failure
 * for all other statements. For a file, the code is EXIT_AGAIN if a later try may succeed. */
int sql_shell_run(struct sql_shell *shell, struct slice text);
int sql_shell_run_file(struct sql_shell *shell, const char *path); /* a NULL `path` means stdin */

/* Reads a file of statements into the arena. A NULL `path` means stdin. */
bool sql_read_script(struct arena *a, const char *path, struct slice *out, struct sql_error *e);

/* Sets *format to the output format that the flags ask for. Returns false after console_usage(). */
bool sql_choose_format(struct console *c, enum sql_format *format);
/* Returns the path of the file `name` in the state directory that systemd gives a service, or else in the
 * user's state directory. Returns NULL if there is neither directory. */
const char *sql_state_path(struct arena *a, const char *name);

/* Reads and runs statements from the terminal until the user quits. If `history_path` is NULL, the history
 * isn't saved. */
void sql_prompt_run(struct sql_shell *shell, const char *history_path);
