#include "sql/server/audit.h"
#include "metadata/acl.h"
#include "net/http/login.h"
#include <stdio.h>
#include <time.h>

enum { WHO_MAX = CLIENT_NAME_MAX + 64, UNWRITTEN_LINES_MAX = 16384, LOG_CHECK_NS = 10 * 1000 * 1000 };

static const char *caller_text(char to[WHO_MAX], const struct sql_caller *caller)
{
    const struct principal who = principal_split(SLICE(caller->principal));
    char name[CLIENT_NAME_MAX];

    (void)snprintf(to, WHO_MAX, "%.*s:%s from %s", STR(who.type), client_name_text(name, who.name),
                   caller->host);
    return to;
}

/* ---- changes ---- */

static void wait_for_slow_log(struct io *io)
{
    for (struct log_progress p; p = io_log_progress(io), p.added - p.written > UNWRITTEN_LINES_MAX;)
        nanosleep(&(struct timespec){.tv_nsec = LOG_CHECK_NS}, NULL);
}

void sql_audit_right(struct io *io, const struct sql_caller *caller, enum sql_right right, const char *topic)
{
    char who[WHO_MAX], name[CLIENT_NAME_MAX];

    if (right != SQL_RIGHT_CREATE && right != SQL_RIGHT_DELETE)
        return;
    TRACE_ALWAYS(io, audit_allowed, caller_text(who, caller), right == SQL_RIGHT_CREATE ? "CREATE" : "DELETE",
                 "TOPIC", client_name_text(name, SLICE(topic)), "SQL");
    wait_for_slow_log(io);
}

static const char *edit_words(const struct sql_edit *edit)
{
    switch (edit->kind) {
    case SQL_EDIT_SOURCE:
        return edit->source ? "DECLARE SOURCE" : "DROP SOURCE";
    case SQL_EDIT_TYPE:
        return edit->type ? "DECLARE TYPE" : "DROP TYPE";
    case SQL_EDIT_QUERY:
        return edit->definition ? "STORE QUERY" : "TERMINATE QUERY";
    default:
        return edit->kind == SQL_EDIT_PAUSE ? "PAUSE QUERY" : "RESUME QUERY";
    }
}

/* Returns the topic of the source that the edit declares, or that the edit's query writes. May be NULL. */
static const char *edit_topic(const struct sql_edit *edit)
{
    if (edit->source)
        return edit->source->topic;
    return edit->definition ? edit->definition->sink->topic : NULL;
}

void sql_audit_edits(struct io *io, const struct sql_caller *caller, const struct sql_edits *edits,
                     bool is_confirmed)
{
    char who[WHO_MAX], name[CLIENT_NAME_MAX], topic_name[CLIENT_NAME_MAX], what[3 * CLIENT_NAME_MAX];

    each (edit, *edits) {
        const char *topic = edit_topic(edit);

        (void)snprintf(what, sizeof(what), "%s %s%s%s%s", edit_words(edit),
                       client_name_text(name, SLICE(edit->name)), topic ? " topic=" : "",
                       topic ? client_name_text(topic_name, SLICE(topic)) : "",
                       is_confirmed ? "" : " (unconfirmed)");
        TRACE_ALWAYS(io, audit_changed, caller_text(who, caller), what);
    }
    wait_for_slow_log(io);
}

/* ---- refusals ---- */

void sql_audit_denial(struct client_log *log, const struct sql_caller *caller, const char *reason)
{
    char who[WHO_MAX], quoted[CLIENT_NAME_MAX];
    struct addr peer = {0};

    (void)ip_parse(SLICE(caller->host), peer.ip);
    if (client_log_admits(log, &peer, TR_audit_denied))
        trace_emit(log->io, TR_audit_denied, "denied: %s: %s (SQL)", caller_text(who, caller),
                   client_name_text(quoted, SLICE(reason)));
}

/* Somebody may have typed a password in place of the name, so the line has only a name that an ACL has too. */
void sql_audit_failed_login(struct client_log *log, struct sql_rights *rights, struct http_request *r)
{
    struct http_credentials given;
    char name[CLIENT_NAME_MAX];

    if (http_read_credentials(r, &given))
        TRACE_LIMITED(log, &r->peer, net_refused_login, "SQL",
                      sql_rights_name_user(rights, given.user) ? client_name_text(name, given.user)
                                                               : "(unknown)",
                      "HTTP", "the login was refused");
}
