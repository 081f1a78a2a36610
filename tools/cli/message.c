#include "tools/cli/message.h"
#include "base/text/text.h"
#include "tools/cli/tool.h"

static void add_escaped_byte(struct bytes *out, uint8_t byte)
{
    if (byte == '\n')
        bytes_printf(out, "\\u000a");
    else
        bytes_add(out, &byte, 1);
}

static size_t count_line_feeds(struct slice text)
{
    size_t n = 0;

    for (size_t i = 0; i < text.len; i++)
        n += text.p[i] == '\n';
    return n;
}

void message_add_name(struct bytes *out, struct slice text)
{
    if (count_line_feeds(text) == 0) {
        bytes_add(out, text.p, text.len);
        return;
    }
    for (size_t i = 0; i < text.len; i++)
        add_escaped_byte(out, text.p[i]);
}

/* To tell the format's line feeds from those of the arguments, the text is formatted a second time, with
 * blanks for the format's line feeds. Only the arguments' line feeds are then in both results. */
void message_vprintf(struct bytes *out, const char *fmt, va_list args)
{
    const size_t start = out->len;
    va_list again;

    va_copy(again, args);
    bytes_vprintf(out, fmt, args);
    if (out->len > start &&
        count_line_feeds(slice_of(out->p + start, out->len - start)) > count_line_feeds(SLICE(fmt))) {
        const struct slice text = heap_copy(out->heap, slice_of(out->p + start, out->len - start));
        char *flat_format = heap_str(out->heap, SLICE(fmt));
        struct bytes flat = {.heap = out->heap};

        for (char *feed = flat_format; (feed = strchr(feed, '\n'));)
            *feed = ' ';
        bytes_vprintf(&flat, flat_format, again);
        out->len = start;
        for (size_t i = 0; i < text.len; i++)
            if (text.p[i] == flat.p[i])
                add_escaped_byte(out, text.p[i]);
            else
                bytes_add(out, "\n", 1);
        bytes_drop(&flat);
        heap_free(out->heap, flat_format);
        heap_free(out->heap, text.p);
    }
    va_end(again);
}

void message_warn_lines(struct tool *t, struct slice lines)
{
    for (struct slice line; slice_cut(&lines, '\n', &line);)
        if (line.len > 0)
            tool_warn(t, "%.*s", STR(line));
}

void message_fail_lines(struct tool *t, struct slice lines)
{
    struct slice first = SLICE("");

    (void)slice_cut(&lines, '\n', &first);
    tool_fail(t, "%.*s", STR(first));
    message_warn_lines(t, lines);
}
