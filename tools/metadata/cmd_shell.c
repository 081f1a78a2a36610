/* `weir metadata shell`: browses the cluster's metadata like a file system. This file runs one command from
 * the command line, or a script. Without either it starts weir-console, which reads commands from standard
 * input. */
#include "tools/metadata/cmd_metadata.h"
#include "tools/metadata/shell_program.h"

const struct flag flags_metadata_shell[] = {METADATA_SHELL_FLAGS, FLAGS_METADATA, {0}};

static void on_output_written(void *arg)
{
    tool_flush_if_full(arg);
}

static const char *path_from_flags(struct tool *t)
{
    const char *path = flag_text(&t->flags, "snapshot");

    return path ? path : flag_text(&t->flags, "directory");
}

bool metadata_shell_open(struct tool *t, struct metadata_shell *m)
{
    const char *at = flag_text(&t->flags, "at");
    const char *path = path_from_flags(t);
    struct meta_point point = META_END;
    const bool has_controller = flag_given(&t->flags, "bootstrap-controller");

    if (path && (has_controller || flag_given(&t->flags, "bootstrap-server"))) {
        tool_usage(t, "--bootstrap-%s replaces the path: give only one of them",
                   has_controller ? "controller" : "server");
        return false;
    }
    m->words = path ? 0 : meta_index_after_path(t);
    if (path && !meta_location_find(t, path, &m->place))
        return false;
    if (!path && !meta_open(t, &m->place))
        return false;
    if (at && !meta_point(t, at, &point))
        return false;
    if (!meta_walk_open(&m->walk, t, &m->place, point, false))
        return false;
    m->image = meta_walk_to(&m->walk, point);
    if (!m->image) {
        meta_walk_close(&m->walk);
        return false;
    }
    meta_shell_init(&m->shell, t->heap, m->image, &t->out, on_output_written, t);
    return true;
}

void metadata_shell_close(struct metadata_shell *m)
{
    meta_shell_drop(&m->shell);
    image_unref(m->image, &m->walk.state.free_list);
    meta_walk_close(&m->walk);
}

static void run_script(struct tool *t, struct meta_shell *s, const char *path)
{
    struct slice text;
    char *line;

    if (!tool_read_file(t, path, &text))
        return;
    char *rest = arena_str(&t->arena, text);
    while (!s->ended && (line = strsep(&rest, "\n")))
        meta_shell_run(s, line);
}

static const char *join_arguments(struct tool *t, int from)
{
    const char *line = "";

    for (int i = from; i < t->flags.n_rest; i++)
        line = arena_printf(&t->arena, "%s%s%s", line, i > from ? " " : "", t->flags.rest[i]);
    return line;
}

void cmd_metadata_shell(struct tool *t)
{
    const char *script = flag_text(&t->flags, "script");
    const int first_word = path_from_flags(t) ? 0 : meta_index_after_path(t);
    const bool has_command = t->flags.n_rest != first_word;
    struct metadata_shell m;

    if (!has_command && !script) {
        tool_exec(t, "weir-console", "metadata-shell");
        return;
    }
    if (!metadata_shell_open(t, &m))
        return;
    if (script)
        run_script(t, &m.shell, script);
    else
        meta_shell_run(&m.shell, join_arguments(t, m.words));
    if (m.shell.failed)
        t->exit = EXIT_FAILED;
    metadata_shell_close(&m);
}
