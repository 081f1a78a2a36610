/* Reads the commands of `weir metadata shell`. At a terminal, lines can be edited and have history and
 * completion (libedit). If the input isn't a terminal, plain lines are read. */
#include "tools/console/program/shell.h"
#include "base/system/io_uv.h"
#include "tools/console/program/line_editor.h"
#include "tools/metadata/shell_program.h"
#include <stdlib.h>
#include <unistd.h>

struct session {
    struct tool tool;
    struct metadata_shell m;
    struct line_editor *editor;
};

static void terminal_write(void *arg, int fd, struct slice bytes)
{
    (void)arg;
    while (bytes.len) {
        ssize_t n = write(fd, bytes.p, bytes.len);

        if (n <= 0)
            _exit(EXIT_FAILED);
        bytes = slice_of(bytes.p + n, bytes.len - (size_t)n);
    }
}

static const char *get_variable(void *arg, const char *name)
{
    (void)arg;
    return getenv(name);
}

static void do_nothing(void *arg)
{
    (void)arg;
}

static void run_line(struct session *s, const char *line)
{
    meta_shell_run(&s->m.shell, line);
    tool_flush(&s->tool);
}

static void offer_word(void *editor, const char *word)
{
    line_editor_offer(editor, word);
}

static size_t complete_line(void *arg, struct slice line, size_t cursor)
{
    struct session *s = arg;
    char *typed = heap_str(s->tool.heap, slice_of(line.p, cursor));
    size_t start;

    meta_shell_complete(&s->m.shell, typed, &start, offer_word, s->editor);
    heap_free(s->tool.heap, typed);
    return start;
}

static void run_interactive_shell(struct session *s)
{
    const char *line;

    s->editor =
        line_editor_new(s->tool.heap, &(struct line_editor_options){.complete = complete_line, .arg = s});
    while (!s->m.shell.ended && (line = line_editor_read(s->editor, "metadata> "))) {
        line_editor_remember(s->editor, SLICE(line));
        run_line(s, line);
    }
    line_editor_drop(s->editor);
}

static void run_lines_from_stdin(struct session *s)
{
    char *line = NULL;
    size_t capacity = 0;

    while (!s->m.shell.ended && getline(&line, &capacity, stdin) > 0)
        run_line(s, line);
    free(line);
    if (s->m.shell.failed)
        s->tool.exit = EXIT_FAILED;
}

int console_metadata_shell(int argc, char **argv, const char *default_brokers)
{
    static const struct flag flags[] = {METADATA_SHELL_FLAGS, FLAGS_METADATA, {0}};
    static const struct tool_world world = {
        .write = terminal_write, .env = get_variable, .interruptible = do_nothing};
    struct io *io = io_uv_new();
    struct session s = {0};
    struct bytes why;

    tool_init(&s.tool, io, &world);
    bytes_init(&why, s.tool.heap);
    s.tool.argc = argc;
    s.tool.argv = argv;

    const bool is_parsed = flags_parse(&s.tool.flags, flags, argc, argv, 1, &s.tool.arena, &why);

    if (is_parsed)
        flag_set_default(&s.tool.flags, "bootstrap-server", default_brokers);
    if (!is_parsed) {
        tool_usage(&s.tool, "%.*s", STR(why));
    } else if (metadata_shell_open(&s.tool, &s.m)) {
        if (isatty(0))
            run_interactive_shell(&s);
        else
            run_lines_from_stdin(&s);
        metadata_shell_close(&s.m);
    }
    if (s.tool.cleanup)
        s.tool.cleanup(&s.tool);
    if (s.tool.running)
        io_uv_run(io);
    bytes_drop(&why);
    tool_flush(&s.tool);
    tool_end(&s.tool);
    io_uv_drop(io);
    return s.tool.exit;
}
