#include "tools/ui/worker.h"
#include "tools/cli/commands.h"
#include "tools/client/session.h"
#include <stdlib.h>
#include <unistd.h>

/* Reads the next command's arguments into the arena. Returns their number, or 0 at the end of stdin. */
static int read_arguments(struct arena *a, char ***argv)
{
    VECTOR(char *) words = {0};
    char *word = NULL;
    size_t capacity = 0;
    ssize_t len;

    while ((len = getdelim(&word, &capacity, 0, stdin)) > 1)
        *vector_add(a, &words) = arena_str(a, SLICE(word));
    free(word);
    *vector_add(a, &words) = NULL;
    *argv = words.v;
    return len == 1 ? words.n - 1 : 0;
}

/* Returns false if the worker is to exit. */
static bool run_next_command(struct tool *t)
{
    struct tool guest;
    char **argv;

    tool_init(&guest, t->io, t->world);
    const int argc = read_arguments(&guest.arena, &argv);

    if (argc > 0) {
        session_lend(t, &guest);
        command_run(&guest, argc, argv);
        session_take_back(t, &guest);
        command_set_exit_code(&guest);
        tool_flush(&guest);
        t->exit = guest.exit;
    }
    tool_end(&guest);
    return argc > 0 && t->exit == EXIT_OK;
}

void ui_worker_run(struct tool *t)
{
    if (!session_begin(t))
        return;
    while (run_next_command(t))
        t->world->write(t->world->arg, STDOUT_FILENO, slice_of("", 1));
}
