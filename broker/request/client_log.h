/* Rate-limits the log lines that any client can cause at will: refusals, failed logins, bad connections.
 *
 * 1. Each address gets CLIENT_LINES_MAX lines of each kind in CLIENT_LOG_S seconds from each loop. Then one line says how many were left
 *    out. The metrics count all events.
 * 2. No address uses up the lines of another: if the table is full, a new period begins early.
 *
 * Loop: that of the log. */
#pragma once
#include "base/text/ip.h"
#include "base/trace.h"

enum { CLIENT_LINES_MAX = 20, CLIENT_LOG_S = 10, CLIENT_LOG_ROWS = 256, CLIENT_NAME_MAX = 264 };

struct client_log {
    struct io *io;
    struct loop *loop;
    struct timer period; /* runs while there are rows */
    int n;
    struct client_lines {
        uint8_t ip[IP_BYTES];
        enum trace_id kind;
        int64_t events;
    } rows[CLIENT_LOG_ROWS];
};

/* Returns true if the caller shall write the line. If not, the event has been counted. */
bool client_log_admits(struct client_log *log, const struct addr *peer, enum trace_id kind);
void client_log_flush(struct client_log *log); /* ends the period */

/* TRACE() within that limit. The line begins with the address. */
#define TRACE_LIMITED(log, peer, name, ...)                                                                  \
    do {                                                                                                     \
        char ip_[IP_TEXT_MAX];                                                                               \
        if (client_log_admits(log, peer, TR_##name)) {                                                       \
            ip_text((peer)->ip, ip_);                                                                        \
            trace_about((log)->io, TR_##name, ip_, TR_FORMAT_##name, ##__VA_ARGS__);                         \
        }                                                                                                    \
    } while (0)
#define TRACE_CLIENT(net, ...) TRACE_LIMITED(net_client_log(net), __VA_ARGS__)
struct net;
struct client_log *net_client_log(struct net *net);

/* Formats a client's name for the log, so that it can't be mistaken for another name or for a part of the line. Unless it is one plain
 * word, it gets quotes and \xff escapes. A long name is truncated, and three dots follow its closing quote. Returns `to`. */
const char *client_name_text(char to[CLIENT_NAME_MAX], struct slice name);
