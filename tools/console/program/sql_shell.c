#include "tools/console/program/sql_shell.h"
#include "base/containers/list.h"
#include "tools/console/program/sql_events.h"
#include <errno.h>
#include <inttypes.h>
#include <unistd.h>

enum {
    TEXT_MAX_MIB = 64,
    FLUSH_BYTES = 64 << 10,
    SLOW_US = 500 * 1000, /* a query shows progress, and the rows that it has so far, after this time */
    REDRAW_US = 100 * 1000,
};

/* Prints what the engine reports while it runs one text of statements. */
struct printer {
    struct sql_output output;
    struct sql_shell *shell;
    struct sql_formatter *formatter; /* NULL between results */
    struct bytes notices;            /* held back, so that they don't split a table; each ends with NUL */
    int screen_width;                /* of stdout; 0: it is no terminal */
    bool may_show_progress;
    int progress_len; /* of the line that is on the screen */
    int64_t began_us, drawn_us, rows;
    bool is_continuous, has_shortened;
    bool has_result; /* a result has ended, and its summary isn't printed yet */
    int64_t took_us;
};

/* ---- progress ---- */

static void erase_progress(struct printer *p)
{
    if (p->progress_len > 0)
        fprintf(stderr, "\r%*s\r", p->progress_len + (int)strlen("^C"), "");
    p->progress_len = 0;
}

/* Overwrites the line of progress on stderr. The line leaves room for the "^C" that the terminal may echo, so
 * that it never wraps. */
static void draw_progress(struct printer *p, const struct sql_progress *progress)
{
    int room = console_terminal_width(STDERR_FILENO) - (int)sizeof("^C");
    char state[40] = "", line[128];

    if (progress->total < 0)
        snprintf(state, sizeof(state), ", waiting for more");
    else if (progress->total > 0)
        snprintf(state, sizeof(state), " (%d%%)",
                 (int)min(100, 100.0 * (double)progress->records / (double)progress->total));
    int len;
    if (progress->records < 0)
        len = snprintf(line, sizeof(line), "waiting for the server; Ctrl-C ends the query");
    else
        len = snprintf(line, sizeof(line), "%" PRId64 " record%s read%s; Ctrl-C ends the query",
                       progress->records, progress->records == 1 ? "" : "s", state);
    p->progress_len = min(max(p->progress_len, len), max(room, 1));
    fprintf(stderr, "\r%-*.*s", p->progress_len, p->progress_len, line);
}

/* ---- results ---- */

static void write_rows(struct printer *p)
{
    if (p->shell->console->out.len == 0)
        return;
    erase_progress(p);
    /* If stdout is a pipe (lseek() fails), its reader may print our rows on the same terminal, where a line
     * of progress would garble them. */
    if (p->screen_width == 0)
        p->may_show_progress &= lseek(STDOUT_FILENO, 0, SEEK_CUR) >= 0;
    console_flush(p->shell->console);
}

static void print_notices(struct printer *p)
{
    erase_progress(p);
    for (size_t at = 0; at < p->notices.len; at += strlen((char *)p->notices.p + at) + 1)
        console_warn("weir", (char *)p->notices.p + at);
    p->notices.len = 0;
}

static void print_summary(struct printer *p)
{
    if (!p->has_result || p->screen_width == 0)
        return;
    fprintf(stderr, "(%" PRId64 " row%s in %.2f s", p->rows, p->rows == 1 ? "" : "s",
            (double)p->took_us / 1e6);
    if (p->has_shortened)
        fprintf(stderr, "; %s shows whole values", p->shell->at_prompt ? ".mode vertical" : "--vertical");
    fprintf(stderr, ")\n");
}

static void on_begin(struct sql_output *o, const struct sql_result *result)
{
    struct printer *p = container_of(o, struct printer, output);
    struct bytes *out = &p->shell->console->out;

    erase_progress(p);
    print_summary(p);
    if (p->has_result && p->shell->format != SQL_FORMAT_JSON)
        bytes_add(out, "\n", 1);
    p->formatter = sql_formatter_new(out, result, p->shell->format, p->screen_width);
    p->is_continuous = result->is_continuous;
    p->rows = 0;
}

static void on_row(struct sql_output *o, const struct sql_row *row)
{
    struct printer *p = container_of(o, struct printer, output);

    p->rows++;
    sql_formatter_add(p->formatter, row);
    if (p->shell->console->out.len >= FLUSH_BYTES)
        write_rows(p);
}

static void on_end(struct sql_output *o)
{
    struct printer *p = container_of(o, struct printer, output);

    p->has_shortened = sql_formatter_end(p->formatter);
    p->formatter = NULL;
    p->has_result = true;
    p->took_us = console_now_us() - p->began_us;
    p->began_us += p->took_us;
    if (p->screen_width > 0 && console_is_interrupted())
        fprintf(stderr, "\r"); /* the next line overwrites the terminal's ^C */
    write_rows(p);
    print_notices(p);
}

static void on_progress(struct sql_output *o, const struct sql_progress *progress)
{
    struct printer *p = container_of(o, struct printer, output);
    int64_t now_us = console_now_us();
    bool is_slow = now_us - p->began_us >= SLOW_US;

    /* Show the rows that a table holds back, if the query is slow or waits for new records. But not for a
     * one-time result that goes to a file, whose layout must not depend on timing. */
    const bool shows_rows =
        p->is_continuous ? is_slow || progress->total < 0 : is_slow && p->screen_width > 0;
    if (p->formatter && shows_rows)
        sql_formatter_flush(p->formatter);
    write_rows(p);
    if (now_us - p->drawn_us < REDRAW_US)
        return;
    p->drawn_us = now_us;
    console_check_reader(p->shell->console);
    if (p->may_show_progress && is_slow)
        draw_progress(p, progress);
}

static void on_notice(struct sql_output *o, const char *text)
{
    struct printer *p = container_of(o, struct printer, output);

    bytes_add(&p->notices, text, strlen(text) + 1);
    if (!p->formatter || p->is_continuous)
        print_notices(p);
}

/* ---- statements ---- */

static void print_error(struct heap *heap, const struct sql_error *e, struct slice text, const char *path)
{
    struct bytes message;

    bytes_init(&message, heap);
    sql_format_error(&message, e, text, path);
    fprintf(stderr, "weir: %.*s", STR(message));
    bytes_drop(&message);
}

static bool print_for_flink(struct sql_shell *shell, struct slice text, struct sql_output *output,
                            struct sql_error *e)
{
    struct console *c = shell->console;
    const char *exported = sql_engine_export(shell->engine, &c->arena, text, output, e);

    if (exported)
        bytes_printf(&c->out, "%s", exported);
    console_flush(c);
    return exported;
}

bool sql_shell_execute(struct sql_shell *shell, struct slice text, struct sql_output *output,
                       struct sql_error *e)
{
    if (shell->is_for_flink)
        return print_for_flink(shell, text, output, e);
    if (shell->client)
        return sql_client_run(shell->client, text, output, e);
    return sql_engine_run(shell->engine, text, output, e);
}

/* Runs the statements, prints their results or their error, and returns the exit code. `path` is the file
 * that `text` came from, or NULL. */
static int run_text(struct sql_shell *shell, struct slice text, const char *path)
{
    struct sql_error e = {0};
    struct printer p = {
        .output =
            {.begin = on_begin, .row = on_row, .end = on_end, .progress = on_progress, .notice = on_notice},
        .shell = shell,
        .screen_width = console_terminal_width(STDOUT_FILENO),
        .may_show_progress = tcgetpgrp(STDERR_FILENO) == getpgrp(), /* a terminal, and no background job */
        .began_us = console_now_us(),
    };

    if (flag_is_present(&shell->console->flags, "events"))
        return sql_events_run(shell, text);
    bytes_init(&p.notices, shell->console->heap);
    bool ok = sql_shell_execute(shell, text, &p.output, &e);
    bytes_drop(&p.notices);
    erase_progress(&p);
    if (ok ||
        (shell->client ? shell->client->stopped_normally : sql_engine_stopped_normally(shell->engine))) {
        print_summary(&p);
        return EXIT_OK;
    }
    if (!shell->console->pipe_closed)
        print_error(shell->console->heap, &e, text, path);
    return e.retriable && path ? EXIT_AGAIN : EXIT_FAILED;
}

int sql_shell_run(struct sql_shell *shell, struct slice text)
{
    return run_text(shell, text, NULL);
}

/* Appends the rest of the file to `text`. Returns 0, or an errno. */
static int read_to_end(FILE *file, struct bytes *text)
{
    while (!feof(file)) {
        char block[BUFSIZ];
        size_t len = fread(block, 1, sizeof(block), file);

        if (ferror(file))
            return errno;
        bytes_add(text, block, len);
        if (text->len > (size_t)TEXT_MAX_MIB << 20)
            return EFBIG;
    }
    return 0;
}

bool sql_read_script(struct arena *a, const char *path, struct slice *out, struct sql_error *e)
{
    struct bytes text = {.heap = a->heap};
    FILE *file = path ? fopen(path, "r") : stdin;
    int error = file ? read_to_end(file, &text) : errno;

    if (file && path)
        fclose(file);
    *out = text.len > 0 ? arena_copy(a, bytes_slice(&text)) : SLICE("");
    bytes_drop(&text);
    return !error || sql_fail(e, "%s can't be read: %s", path ? path : "stdin", strerror(error));
}

int sql_shell_run_file(struct sql_shell *shell, const char *path)
{
    struct arena arena;
    struct slice text;
    struct sql_error e;
    int code = EXIT_FAILED;

    arena_init(&arena, shell->console->heap, SIZE_MAX);
    if (sql_read_script(&arena, path, &text, &e))
        code = run_text(shell, text, path);
    else
        console_warn("weir", e.message);
    arena_drop(&arena);
    return code;
}
