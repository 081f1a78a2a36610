#include "net/client_log.h"
#include "base/text/utf8.h"
#include <stdio.h>

void client_log_flush(struct client_log *log)
{
    char ip[IP_TEXT_MAX];

    for (const struct client_lines *row = log->rows; row < log->rows + log->n; row++) {
        if (row->events <= CLIENT_LINES_MAX)
            continue;
        ip_text(row->ip, ip);
        trace_about(log->io, TR_lines_left_out, ip, TR_FORMAT_lines_left_out,
                    (long long)(row->events - CLIENT_LINES_MAX), trace_name(row->kind), CLIENT_LOG_S);
    }
    log->n = 0;
    timer_stop(&log->period);
}

static void on_log_period_over(struct timer *timer)
{
    client_log_flush(container_of(timer, struct client_log, period));
}

/* Returns the counter for one kind of line about one address. If the table is full, the period ends early. */
static struct client_lines *find_or_add_row(struct client_log *log, const struct addr *peer,
                                            enum trace_id kind)
{
    struct client_lines *row;

    for (row = log->rows; row < log->rows + log->n; row++)
        if (row->kind == kind && memcmp(row->ip, peer->ip, IP_BYTES) == 0)
            return row;
    if (log->n == CLIENT_LOG_ROWS)
        client_log_flush(log);
    if (log->n == 0) {
        log->period.fire = on_log_period_over;
        timer_set(log->loop, &log->period, loop_now(log->loop) + CLIENT_LOG_S * NS_PER_S);
    }
    row = &log->rows[log->n++];
    *row = (struct client_lines){.kind = kind};
    memcpy(row->ip, peer->ip, IP_BYTES);
    return row;
}

bool client_log_admits(struct client_log *log, const struct addr *peer, enum trace_id kind)
{
    if (trace_is_enabled(log->io, kind) && ++find_or_add_row(log, peer, kind)->events <= CLIENT_LINES_MAX)
        return true;
    trace_count_only(log->io, kind);
    return false;
}

static bool needs_no_quotes(struct slice name)
{
    static const bool special[128] = {
        ['"'] = true, ['\\'] = true, ['['] = true, [']'] = true, ['{'] = true, ['}'] = true};

    for (size_t i = 0; i < name.len; i++)
        if (name.p[i] <= ' ' || name.p[i] > '~' || special[name.p[i]])
            return false;
    return name.len > 0;
}

const char *client_name_text(char to[CLIENT_NAME_MAX], struct slice name)
{
    size_t len = 0;
    size_t i = 0;

    if (name.len < CLIENT_NAME_MAX && needs_no_quotes(name)) {
        memcpy(to, name.p, name.len);
        to[name.len] = 0;
        return to;
    }
    if (name.len > CLIENT_NAME_MAX) /* the rest isn't shown, so it needs no scan */
        name.len = CLIENT_NAME_MAX;
    to[len++] = '"';
    /* `printable` is where the current run of printable UTF-8 ends. The loop leaves room for one more escaped
     * byte, the quote and the dots. */
    for (size_t printable = 0; i < name.len && len + sizeof("\\xff\"...") <= CLIENT_NAME_MAX; i++) {
        if (i >= printable)
            printable = i + utf8_printable_len(slice_of(name.p + i, name.len - i));
        if (i < printable && name.p[i] != '"' && name.p[i] != '\\')
            to[len++] = (char)name.p[i];
        else
            len += (size_t)snprintf(to + len, CLIENT_NAME_MAX - len, "\\x%02x", name.p[i]);
    }
    (void)snprintf(to + len, CLIENT_NAME_MAX - len, "\"%s", i < name.len ? "..." : "");
    return to;
}
