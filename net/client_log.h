/* Rate-limits the log lines that any client can cause at will: refusals, failed logins, bad connections.
 *
 * 1. In a period of CLIENT_LOG_S seconds, each loop logs at most CLIENT_LINES_MAX lines of each kind for each
 *    client address. Then one line says how many lines were left out. The metrics count all events.
 * 2. No address uses up the lines of another address: if the table of addresses is full, a new period begins
 *    early.
 *
 * Loop: the loop that is named in the struct client_log. */
#pragma once
#include "base/text/ip.h"
#include "base/trace.h"

enum { CLIENT_LINES_MAX = 20, CLIENT_LOG_S = 10, CLIENT_LOG_ROWS = 256, CLIENT_NAME_MAX = 264 };

struct client_log {
    struct io *io;
    struct loop *loop;
    struct timer period; /* ends the current period of the rate limit; runs while `rows` has entries */
    int n;
    struct client_lines {
        uint8_t ip[IP_BYTES];
        enum trace_id kind;
        int64_t events;
    } rows[CLIENT_LOG_ROWS];
};

/* Returns true if the caller shall write a log line of this kind about the client `peer`. Returns false if
 * that address has reached its limit; the line is then only counted. */
bool client_log_admits(struct client_log *log, const struct addr *peer, enum trace_id kind);
/* Ends the current period of the rate limit, and logs how many lines about clients were left out in that
 * period. */
void client_log_flush(struct client_log *log);

/* Like TRACE(), but within the rate limit for the address `peer`. The line begins with that address. */
#define TRACE_LIMITED(log, peer, name, ...)                                                                  \
    do {                                                                                                     \
        char ip_[IP_TEXT_MAX];                                                                               \
        if (client_log_admits(log, peer, TR_##name)) {                                                       \
            ip_text((peer)->ip, ip_);                                                                        \
            trace_about((log)->io, TR_##name, ip_, TR_FORMAT_##name, ##__VA_ARGS__);                         \
        }                                                                                                    \
    } while (0)

/* Formats a name that a client has chosen, so that in the log it can't be mistaken for another name or for a
 * part of the line. Unless the name is one plain word, it gets quotes and \xff escapes. A long name is
 * truncated, and three dots follow the closing quote. Returns `to`. */
const char *client_name_text(char to[CLIENT_NAME_MAX], struct slice name);
