#include "tools/cli/screen.h"
#include "base/reason.h"
#include "base/text/utf8.h"
#include <inttypes.h>
#include <limits.h>

/* Escape sequences of the terminal. While wrapping is off, a line that is too long is cut at the edge. */
#define CURSOR_TO_TOP        "\033[H"
#define ERASE_SCREEN         "\033[2J"
#define ERASE_REST_OF_SCREEN "\033[J"
#define ERASE_REST_OF_LINE   "\033[K"
#define WRAPPING_OFF         "\033[?7l"
#define WRAPPING_ON          "\033[?7h"

static int terminal_width(const struct tool *t)
{
    return t->world->terminal_columns ? t->world->terminal_columns(t->world->arg) : 0;
}

bool screen_is_terminal(const struct tool *t)
{
    return t->rows.format == ROWS_TERMINAL;
}

bool screen_is_redirected(const struct tool *t)
{
    return rows_are_text(&t->rows) && t->world->terminal_columns && terminal_width(t) == 0;
}

int screen_width(const struct tool *t)
{
    return screen_is_terminal(t) ? terminal_width(t) : INT_MAX;
}

void screen_choose_format(struct tool *t, bool json)
{
    t->rows.width = terminal_width(t);
    if (json)
        t->rows.format = ROWS_JSON;
    else if (!t->as_script && t->rows.width > 0)
        t->rows.format = ROWS_TERMINAL;
    else
        t->rows.format = ROWS_PLAIN;
}

void screen_print_labeled(struct tool *t, const char *label, int width, const char *text)
{
    struct bytes *out = rows_text_buffer(&t->rows);
    struct bytes safe;

    bytes_init(&safe, t->heap);
    utf8_escape(&safe, SLICE(text), "");
    bytes_add(&safe, "", 1);
    bytes_printf(out, "%-*s", width, label);
    text_print_wrapped((const char *)safe.p, width, screen_width(t), out);
    bytes_drop(&safe);
}

void screen_print_item(struct tool *t, int indent, const char *bullet, const char *text)
{
    char label[64];

    snprintf(label, sizeof(label), "%*s%s ", indent, "", bullet);
    screen_print_labeled(t, label, (int)strlen(label), text);
}

void screen_print_wrapped(struct tool *t, const char *text)
{
    text_print_wrapped(text, 0, screen_width(t), rows_text_buffer(&t->rows));
}

/* Whoever works with several clusters should see which of them is about to change. */
static void print_cluster(struct tool *t)
{
    const char *chosen = t->profile ? flag_text(&t->flags, "bootstrap-server") : NULL;

    if (!t->find_cluster_id) { /* without a session, as for a schema registry */
        if (t->profile)
            bytes_printf(&t->out, "Profile: %s\n", t->profile);
        return;
    }

    const char *id = t->find_cluster_id(t);

    bytes_printf(&t->out, "Cluster: ");
    if (chosen && strcmp(chosen, t->options.bootstrap) == 0) /* A file or a flag may have named others. */
        bytes_printf(&t->out, "profile %s, ", t->profile);
    bytes_printf(&t->out, "%s, id %s\n", t->options.bootstrap, id ?: "unknown");
}

/* Shows the text, and asks whether to go on. Returns false if nobody can answer. */
static bool ask_at_terminal(struct tool *t, const char *text, bool *agreed)
{
    char line[64] = "";

    if (!screen_is_terminal(t)) {
        tool_warn(t, "%s", text);
        return false;
    }
    bytes_printf(&t->out, "%s\n", text);
    print_cluster(t);
    bytes_printf(&t->out, "Go on? [y/N] ");
    tool_flush(t);
    if (!t->world->read_line(t->world->arg, line, sizeof(line))) {
        bytes_printf(&t->out, "\n");
        return false;
    }
    *agreed = line[0] == 'y' || line[0] == 'Y';
    return true;
}

bool screen_confirm(struct tool *t, enum confirm confirm, const char *fmt, ...)
{
    char text[1024];
    bool agreed = false;

    FORMAT_ARGUMENTS(text, fmt);
    if (flag_is_present(&t->flags, "dry-run")) {
        row_begin(&t->rows, NULL);
        row_bool(&t->rows, "dryRun", true);
        row_end(&t->rows);
        bytes_printf(rows_text_buffer(&t->rows), "%s\nNothing was changed, because of --dry-run.\n", text);
        t->ended = true;
        return false;
    }
    if (flag_given(&t->flags, "yes") || (confirm == CONFIRM_AT_TERMINAL && !screen_is_terminal(t)))
        return true;
    if (!ask_at_terminal(t, text, &agreed))
        tool_fail(t,
                  "nothing was changed, because weir can't ask for confirmation here; add --yes to confirm");
    else if (!agreed)
        tool_fail(t, "nothing was changed");
    return agreed;
}

void screen_progress(struct tool *t, const char *fmt, ...)
{
    char text[512];

    if (!screen_is_terminal(t))
        return;
    FORMAT_ARGUMENTS(text, fmt);
    /* Turns off line wrapping, so that a long line is truncated instead of leaving stale text on the
     * screen. */
    tool_write_terminal_codes(t, SLICE("\r" WRAPPING_OFF));
    bytes_printf(&t->out, "%s", text);
    tool_write_terminal_codes(t, SLICE(ERASE_REST_OF_LINE WRAPPING_ON));
}

void screen_progress_end(struct tool *t)
{
    if (screen_is_terminal(t))
        bytes_printf(&t->out, "\n");
}

void screen_clear(struct tool *t)
{
    t->rows.width = terminal_width(t); /* the window may have been resized */
    if (screen_is_terminal(t))
        tool_write_terminal_codes(t, SLICE(CURSOR_TO_TOP ERASE_SCREEN));
}

void screen_redraw(struct tool *t, int lines)
{
    const uint8_t *line = t->out.p;
    const uint8_t *end = line + t->out.len;
    struct bytes screen;

    bytes_init(&screen, t->heap);
    bytes_printf(&screen, CURSOR_TO_TOP WRAPPING_OFF);
    for (int n = 1; line < end && n < lines; n++) {
        const uint8_t *next = memchr(line, '\n', (size_t)(end - line));

        utf8_escape(&screen, slice_of(line, (size_t)(next - line)), "");
        bytes_printf(&screen, ERASE_REST_OF_LINE "\n");
        line = next + 1;
    }
    bytes_printf(&screen, ERASE_REST_OF_SCREEN WRAPPING_ON);
    t->out.len = 0;
    tool_write_terminal_codes(t, bytes_slice(&screen));
    bytes_drop(&screen);
}
