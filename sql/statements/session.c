/* A statement's rights, and its access to the catalog. */
#include "sql/statements/session.h"
#include "base/text/text.h"
#include "metadata/topic_name.h"
#include "sql/running/processing_log.h"
#include "sql/syntax/token.h"
#include <ctype.h>

enum {
    FRESH_MS = 200, /* how long a server's one-time queries may use the catalog without reading it again */
    SHARE_MIB = 4,  /* the memory that one user's declarations may take */
    SHARE_INPUTS = 100, /* the inputs that one user's persistent queries may have together */
};

const struct sql_property *sql_find_property(const struct sql_statement *s, const char *name)
{
    each (property, s->properties)
        if (strcmp(property->name.text, name) == 0)
            return property;
    return NULL;
}

struct sql_once sql_once_of(struct sql_run *r)
{
    return (struct sql_once){.heap = r->session->heap,
                             .cluster = r->cluster,
                             .resolver = &r->resolver,
                             .output = r->output,
                             .cache = r->session->options.table_cache,
                             .before_scan = r->session->options.before_scan,
                             .user = r->session->options.user,
                             .accepts_old_rows =
                                 strcmp(properties_get(&r->settings, SQL_OLD_ROWS) ?: "", "true") == 0};
}

void sql_open_context(struct sql_run *r, struct sql_context *context)
{
    sql_context_init(context, r->arena, sql_cluster_wall_ms(r->cluster), sql_cluster_random(r->cluster));
}

/* ---- rights ---- */

const char *sql_principal(const struct sql_run *r)
{
    return r->session->caller ? r->session->caller->principal : NULL;
}

#define deny(r, ...) (sql_fail_at_name(r, __VA_ARGS__), (r)->e->is_denied = true, false)

bool sql_is_internal_topic(const char *topic)
{
    return slice_starts_with(SLICE(topic), SQL_INTERNAL_PREFIX) || topic_is_internal(SLICE(topic)) ||
           strcmp(topic, "_schemas") == 0;
}

bool sql_check_right(struct sql_run *r, enum sql_right right, const char *topic)
{
    struct sql_caller *caller = r->session->caller;

    if (right == SQL_RIGHT_WRITE || right == SQL_RIGHT_CREATE || right == SQL_RIGHT_DELETE) {
        if (r->session->options.read_only)
            return deny(r, "this statement changes the cluster, which --read-only forbids");
        if (sql_is_internal_topic(topic) ||
            strcmp(topic, sql_processing_log_topic(r->arena, r->session->options.service_id)) == 0)
            return deny(r, "%s is an internal topic, which no statement may change", topic);
    }
    return !caller || caller->check(caller, right, topic, r->e);
}

bool sql_ask_right(struct sql_run *r, enum sql_right right, const char *topic, bool *is_allowed)
{
    *is_allowed = sql_check_right(r, right, topic);
    return *is_allowed || r->e->is_denied;
}

bool sql_read_topic_settings(struct sql_run *r, const char *topic, struct properties *out)
{
    return sql_check_right(r, SQL_RIGHT_DESCRIBE_CONFIGS, topic) &&
           sql_cluster_topic_settings(r->cluster, topic, r->arena, out, r->e);
}

/* Returns why the session's changes can't go to the shared catalog. */
static const char *why_private(const struct sql_session *session)
{
    if (session->options.read_only)
        return "--read-only forbids changes of the catalog";
    if (session->options.is_headless)
        return "the statements of --file don't change the catalog";
    return "this user may not write the catalog; `weir sql --server URL` lets a server do that";
}

bool sql_check_owner(struct sql_run *r, const char *name, const char *creator, bool is_private)
{
    bool is_admin;

    if (r->session->is_private && !is_private)
        return deny(r, "%s is shared with others, and %s", name, why_private(r->session));
    if (creator && sql_principal(r) && strcmp(creator, sql_principal(r)) == 0)
        return true;
    return sql_ask_right(r, SQL_RIGHT_ADMIN, NULL, &is_admin) &&
           (is_admin || deny(r, "only its creator or an administrator may change %s", name));
}

bool sql_check_share(struct sql_run *r, int new_inputs)
{
    bool is_admin;

    if (!sql_cluster_await_quota(r->cluster, r->e) || !sql_ask_right(r, SQL_RIGHT_ADMIN, NULL, &is_admin))
        return false;
    if (is_admin)
        return true;
    const struct sql_catalog_share share = sql_catalog_share_of(r->session->catalog, sql_principal(r));
    if (share.memory > SHARE_MIB << 20)
        return sql_fail_at_name(r, "one user may fill %d MiB of the catalog; DROP what you no longer need",
                                SHARE_MIB);
    return new_inputs == 0 || share.inputs + new_inputs <= SHARE_INPUTS ||
           sql_fail_at_name(r,
                            "the queries of one user may have %d inputs in all; TERMINATE some, or let an "
                            "administrator create this one",
                            SHARE_INPUTS);
}

/* ---- the catalog ---- */

/* A user who may not read the catalog can still work, with declarations that last for the session. For a
 * server that isn't headless, that is an error. */
bool sql_session_refresh(struct sql_session *session, struct sql_error *e)
{
    const int64_t began_ms = sql_cluster_monotonic_ms(session->cluster);

    if (sql_catalog_refresh(session->catalog, e))
        session->fresh_until_ms = began_ms + FRESH_MS;
    else if (e->is_denied && (!session->options.is_server || session->options.is_headless))
        session->is_private = true;
    else
        return false;
    return true;
}

bool sql_refresh(struct sql_run *r)
{
    if (!r->is_fresh)
        r->is_fresh = sql_session_refresh(r->session, r->e);
    return r->is_fresh;
}

struct sql_fields sql_types_in(const struct sql_session *session, struct arena *a, struct slice text)
{
    const struct sql_catalog_image *image = sql_catalog_image(session->catalog);
    bool *is_taken = arena_alloc(a, image->types.n + 1);
    struct sql_fields types = {0};

    for (struct sql_token t; image->types.n > 0 && (t = sql_token_next(&text)).kind != SQL_TOKEN_END;) {
        if (!sql_token_is_name(t))
            continue;
        char *name = sql_token_value(a, t);
        for (char *c = name; t.kind == SQL_TOKEN_WORD && *c; c++)
            *c = (char)toupper((uint8_t)*c);

        const struct sql_stored_type *type = sql_catalog_find_type(session->catalog, name);

        if (type && !is_taken[type - image->types.v]) {
            is_taken[type - image->types.v] = true;
            *vector_add(a, &types) =
                (struct sql_field){.name = name, .type = sql_type_copy(a, type->field.type)};
        }
    }
    return types;
}

void sql_add_edit(struct sql_run *r, struct sql_edit edit)
{
    edit.name = arena_str(r->arena, SLICE(edit.name));
    *vector_add(r->arena, &r->edits) = edit;
}

bool sql_commit(struct sql_run *r, const char *message)
{
    struct sql_session *session = r->session;

    r->outcome->message = message;
    if (r->edits.n == 0)
        return true;
    if (session->is_private) {
        /* A server's session serves many callers, who would all see the private declaration. */
        if (session->options.is_server && !session->options.is_headless)
            return deny(r, "%s", why_private(session));
        if (session->private_changes++ == 0 && !session->options.is_headless)
            sql_notice(r, "declarations last only for this session, because %s", why_private(session));
        return sql_catalog_commit_privately(session->catalog, &r->edits, r->e);
    }

    const enum sql_commit result = sql_catalog_commit(session->catalog, &r->edits, r->e);

    if (result != SQL_COMMIT_CONFLICT && session->caller && session->caller->on_change)
        session->caller->on_change(session->caller, &r->edits, result == SQL_COMMIT_DONE);
    if (result == SQL_COMMIT_CONFLICT) {
        sql_fail(r->e, "others are changing the catalog all the time; try again");
        r->e->retriable = r->must_retry = true;
    } else if (result == SQL_COMMIT_FAILED && r->e->is_denied && !session->options.is_server) {
        /* The user may not write the catalog, so the statement runs again as a private one. */
        session->is_private = r->must_retry = true;
    }
    return result == SQL_COMMIT_DONE;
}

bool sql_leave_unchanged(struct sql_run *r, const char *why)
{
    r->outcome->message = why;
    r->outcome->is_warning = true;
    return r->statement->is_conditional || sql_fail_at_name(r, "%s", why);
}

bool sql_query_reads(const struct sql_definition *d, const char *source_name)
{
    each_value (input, d->inputs)
        if (!input->is_undeclared && strcmp(input->name, source_name) == 0)
            return true;
    return false;
}

bool sql_query_writes(const struct sql_definition *d, const char *source_name)
{
    return strcmp(d->sink->name, source_name) == 0;
}
