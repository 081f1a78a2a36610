/* Creates, replaces, pauses and ends persistent queries. This file only changes the catalog; service/ and
 * running/ run the queries. */
#include "base/containers/map.h"
#include "base/text/text.h"
#include "metadata/topic_name.h"
#include "sql/running/reporter.h"
#include "sql/running/sink.h"
#include "sql/service/service.h"
#include "sql/statements/statements.h"
#include "sql/syntax/parse.h"
#include <ctype.h>

enum { ID_LENGTH_MAX = 100 };

static const struct sql_stored_queries *all_queries(const struct sql_run *r)
{
    return &sql_catalog_image(r->session->catalog)->queries;
}

/* ---- ids and the names of state ---- */

static bool is_id_of_create(const char *id)
{
    return slice_starts_with(SLICE(id), "CSAS_") || slice_starts_with(SLICE(id), "CTAS_");
}

/* Turns text into a query's id, which needs no quotes, and can be part of a topic's name. */
static const char *make_id(struct arena *a, const char *text)
{
    char *id = arena_str(a, slice_head(SLICE(text), ID_LENGTH_MAX));

    for (char *c = id; *c; c++)
        *c = isascii(*c) && isalnum(*c) ? (char)toupper(*c) : '_';
    return id;
}

/* Returns the number at the end of a new query's id. The number rises with each change of the
 * declarations. */
static long long next_number(const struct sql_run *r)
{
    return r->session->is_private ? r->session->private_changes
                                  : sql_catalog_image(r->session->catalog)->version;
}

/* Returns true if the id begins like the ids that weir or ksqlDB generate. */
static bool is_reserved_id(const char *id)
{
    return is_id_of_create(id) || slice_starts_with(SLICE(id), "INSERTQUERY_") ||
           slice_starts_with(SLICE(id), "CST_");
}

/* Sets the id of an INSERT INTO … SELECT: its QUERY_ID, or else a generated one. */
static bool name_insert(struct sql_run *r, struct sql_definition *d)
{
    const struct sql_property *given = sql_find_property(r->statement, "QUERY_ID");

    if (r->statement->properties.n > (given != NULL))
        return sql_fail_at_name(r, "the only property of INSERT INTO is QUERY_ID");
    if (given)
        d->id = make_id(r->arena, given->value);
    else
        d->id = arena_printf(r->arena, "INSERTQUERY_%lld", next_number(r));
    if (given && (!d->id[0] || strcasecmp(d->id, given->value) != 0 || is_reserved_id(d->id)))
        return sql_fail_at(r->e, given->value_place,
                           "a QUERY_ID has up to %d letters, digits and '_', and doesn't begin with CSAS_, "
                           "CTAS_, CST_ or INSERTQUERY_",
                           ID_LENGTH_MAX);

    const struct sql_stored_query *other = sql_catalog_find_query(r->session->catalog, d->id);

    return !other || other->is_private != r->session->is_private ||
           sql_fail_at_name(r, "the query %s already exists", d->id);
}

/* Returns the name of the state topic for a query of a file. That name must stay the same when the file's
 * other statements change, so it can't have a generated id. It has the sink's topic instead, and for an
 * INSERT also the QUERY_ID or the first input. */
static const char *name_headless_state(struct sql_run *r, const struct sql_definition *d,
                                       const char *sink_topic)
{
    const struct sql_froms *from = &r->statement->query->from;

    if (!sql_is_insert_query(d))
        return arena_printf(r->arena, SQL_INTERNAL_PREFIX "%s", sink_topic);
    if (r->statement->properties.n > 0 || from->n == 0 || !from->v[0].name.text)
        return arena_printf(r->arena, SQL_INTERNAL_PREFIX "%s-%s", sink_topic, d->id);
    return arena_printf(r->arena, SQL_INTERNAL_PREFIX "%s-from-%s", sink_topic,
                        make_id(r->arena, from->v[0].name.text));
}

/* Names the state topic of a file's query, and sets r->first_run to the definition that an earlier run of the
 * file has stored there, if any. */
static bool recall_first_run(struct sql_run *r, struct sql_definition *d, const char *sink_topic)
{
    const struct sql_stored_queries *queries = all_queries(r);

    d->state_topic = name_headless_state(r, d, sink_topic);
    if (!topic_name_ok(SLICE(d->state_topic)) ||
        strcmp(d->state_topic, sql_catalog_topic(r->session->catalog)) == 0 ||
        strcmp(d->state_topic, sql_report_topic(r->arena, r->session->options.service_id)) == 0)
        return sql_fail_at_name(
            r, "the query can't keep its state in a topic named %.300s; choose another KAFKA_TOPIC",
            d->state_topic);
    each (query, *queries) {
        const struct sql_definition *other = query->definition;

        if (strcmp(other->state_topic, d->state_topic) == 0 && strcmp(other->id, d->id) != 0)
            return sql_fail_at_name(r,
                                    "%s writes to %s too; in a file, the second such query must be an INSERT "
                                    "INTO … WITH (QUERY_ID='…')",
                                    other->id, sink_topic);
    }
    return sql_task_recall(r->cluster, r->arena, d->state_topic, sink_topic, &r->first_run, r->e);
}

/* Does recall_first_run() for a CREATE … AS, whose sink isn't derived yet, so its topic is worked out
 * here. */
static bool recall_create(struct sql_run *r, struct sql_definition *d)
{
    const struct sql_property *topic = sql_find_property(r->statement, "KAFKA_TOPIC");
    const char *prefix = properties_get(&r->settings, "ksql.output.topic.name.prefix");
    const struct sql_name name = r->statement->name;
    const struct sql_definition *unused;

    if (topic)
        return recall_first_run(r, d, topic->value);
    if (!recall_first_run(r, d, arena_printf(r->arena, "%s%s", prefix ?: "", name.text)))
        return false;
    /* weir 0.2.0 named the topic in the case in which the statement has it. A query of that release must not
     * silently go on in another topic, so its state is looked for, only to fail on it. */
    return r->first_run || !name.written ||
           sql_task_recall(r->cluster, r->arena, name_headless_state(r, d, name.written), name.written,
                           &unused, r->e) ||
           r->e->is_denied;
}

/* ---- planning ---- */

static const struct sql_source *derive_sink(struct sql_run *r, const struct sql_source *result)
{
    if (result->is_table == r->statement->is_table)
        return sql_source_derive(r->cluster, r->arena, r->statement, result, &r->settings, r->e);
    sql_fail_at_name(r, "the result of this query is a %s",
                     result->is_table ? "table; use CREATE TABLE" : "stream; use CREATE STREAM");
    return NULL;
}

static const char *list_columns(struct arena *a, const struct sql_columns *columns)
{
    const char *list = "";

    for (int i = 0; i < columns->n && strlen(list) < 400; i++)
        list = arena_printf(a, "%s%s%s %s%s", list, i > 0 ? ", " : "", columns->v[i].field.name,
                            sql_type_text(a, columns->v[i].field.type),
                            columns->v[i].part == SQL_IN_KEY ? " KEY" : "");
    return list;
}

/* Returns true if a result of the type `given` may go into a column of the type `wanted`. As in ksqlDB, any
 * DECIMAL takes an integer; a row whose integer is too large goes to the processing log. */
static bool type_fits(struct arena *a, const struct sql_type *given, const struct sql_type *wanted)
{
    const struct sql_type *common = sql_type_common(a, given, wanted);

    return (common && sql_type_equal(common, wanted)) ||
           (wanted->kind == SQL_DECIMAL && (given->kind == SQL_INTEGER || given->kind == SQL_BIGINT));
}

static bool column_fits(struct arena *a, const struct sql_column *given, const struct sql_column *wanted)
{
    const bool ignores_case = given->field.keeps_case || wanted->field.keeps_case;
    const bool has_same_name = ignores_case ? strcasecmp(given->field.name, wanted->field.name) == 0
                                            : strcmp(given->field.name, wanted->field.name) == 0;

    return given->part == wanted->part && has_same_name &&
           type_fits(a, given->field.type, wanted->field.type);
}

/* Checks that a query's result fits `sink`, a copy of the target of an INSERT. The copy's columns get the
 * order that the result has, with the key first. */
static bool fit_sink(struct sql_run *r, const struct sql_source *result, struct sql_source *sink)
{
    const struct sql_columns values = sql_columns_in(r->arena, sink, SQL_IN_VALUE);

    if (sink->is_table || result->is_table)
        return sql_fail_at_name(r, "INSERT INTO … SELECT writes a stream into a stream, but %s is a table",
                                sink->is_table ? sink->name : "its result");
    if (sql_columns_in(r->arena, sink, SQL_IN_HEADERS).n > 0)
        return sql_fail_at_name(r, "%s has columns of headers, which INSERT can't write", sink->name);
    if (sink->window.kind != result->window.kind ||
        (sink->window.kind != SQL_WINDOW_SESSION && sink->window.size_ms != result->window.size_ms))
        return sql_fail_at_name(r, "the keys of %s have other windows than those of the result", sink->name);
    sink->columns = sql_columns_in(r->arena, sink, SQL_IN_KEY);
    each_value (value, values)
        *vector_add(r->arena, &sink->columns) = value;

    bool fits = sink->columns.n == result->columns.n;

    for (int i = 0; fits && i < sink->columns.n; i++)
        fits = column_fits(r->arena, &result->columns.v[i], &sink->columns.v[i]);
    return fits || sql_fail_at_name(r, "the result has the columns (%.400s), but %s has (%.400s)",
                                    list_columns(r->arena, &result->columns), sink->name,
                                    list_columns(r->arena, &sink->columns));
}

/* Plans the query, and sets the inputs and the sink of `d`. `target` is the stream of an INSERT, or NULL if
 * the statement creates its sink. */
static bool plan_definition(struct sql_run *r, const struct sql_source *target, struct sql_definition *d)
{
    struct sql_source *sink = target ? sql_source_copy(r->arena, target) : NULL;
    struct sql_context context;

    r->resolved.n = 0;
    sql_open_context(r, &context);
    d->has_narrow_types |= r->first_run && r->first_run->has_narrow_types;
    context.has_narrow_types = d->has_narrow_types;

    const struct sql_plan *plan =
        sql_plan_query(&context, r->statement->query, &r->resolver, SQL_FOR_TOPIC, r->e);

    if (plan)
        d->sink = sink ?: derive_sink(r, &plan->result);
    const bool ok =
        plan && d->sink && (!sink || fit_sink(r, &plan->result, sink)) && sql_explain_plan(r, plan, d->sink);

    for (int i = 0; ok && i < plan->inputs.n; i++)
        *vector_add(r->arena, &d->inputs) = plan->inputs.v[i].source;
    sql_context_drop(&context);
    if (ok || !r->first_run || r->e->retriable || r->e->interrupted)
        return ok;
    /* The edited query may use a field that the first run's sample lacked, so try again with a new sample. */
    r->first_run = NULL;
    return plan_definition(r, target, d);
}

bool sql_explain_persistent(struct sql_run *r)
{
    struct sql_stored_source target = {0};

    if (r->statement->kind == SQL_STATEMENT_INSERT_QUERY) {
        if (!sql_find_declared(r, r->statement->name.text, &target))
            return false;
        if (!target.source)
            return sql_fail_at_name(r, "the stream %s does not exist", r->statement->name.text);
        if (!sql_check_right(r, SQL_RIGHT_DESCRIBE, target.source->topic))
            return false;
    }
    return plan_definition(r, target.source, &(struct sql_definition){0});
}

static const char *find_input_among(const struct sql_definition *d, const struct map *topics)
{
    each_value (input, d->inputs)
        if (map_get(topics, SLICE(input->topic)))
            return input->topic;
    return NULL;
}

/* Refuses a query that would read its own results, directly or through other queries. `reached` collects the
 * topics that the results flow into, until no query adds another. */
static bool check_no_cycle(struct sql_run *r, const struct sql_definition *d)
{
    const struct sql_stored_queries *queries = all_queries(r);
    struct map reached;

    map_init(&reached, r->session->heap, sql_cluster_random(r->cluster));
    map_put(&reached, SLICE(d->sink->topic), r);
    map_put(&reached, SLICE(d->state_topic), r);
    for (uint32_t count = 0; count < reached.count;) {
        count = reached.count;
        each (query, *queries) {
            const struct sql_definition *other = query->definition;

            if (find_input_among(other, &reached)) {
                map_put(&reached, SLICE(other->sink->topic), r);
                map_put(&reached, SLICE(other->state_topic), r);
            }
        }
    }

    const char *topic = find_input_among(d, &reached);

    map_drop(&reached);
    return !topic ||
           sql_fail_at_name(
               r, "this query would make a cycle: its results reach the topic %s, which it reads", topic);
}

/* ---- creating ---- */

/* Fills in the parts of a definition that don't depend on the plan, and checks that the session may create
 * queries. */
static bool begin_definition(struct sql_run *r, struct sql_definition *d)
{
    const struct sql_session *session = r->session;

    d->text = arena_str(r->arena, r->statement->text);
    d->creator = sql_principal(r);
    d->creator_host = session->caller ? session->caller->host : NULL;
    /* A statement that doesn't parse by itself uses types from CREATE TYPE, so the definition gets copies. */
    if (!sql_parse(r->arena, r->statement->text, NULL, r->e))
        d->types = sql_types_in(session, r->arena, r->statement->text);
    d->settings = r->settings;
    d->state_topic = arena_printf(r->arena, SQL_INTERNAL_PREFIX "%s-%s-%08x", session->options.service_id,
                                  d->id, (unsigned)sql_cluster_random(r->cluster));
    r->outcome->query_id = d->id;
    if (session->options.read_only)
        return sql_check_right(r, SQL_RIGHT_CREATE, d->state_topic);
    return !session->is_private || session->options.is_headless ||
           sql_fail_at_name(r, "this user may not write the catalog; create the query with `weir sql "
                               "--server URL`, or run it with `weir sql --file`");
}

/* Writes the query to the catalog. For a new shared query, first fixes its start offsets, and prepares its
 * state. */
static bool commit_query(struct sql_run *r, struct sql_definition *d, bool is_new)
{
    struct sql_session *session = r->session;
    const bool needs_state = is_new && !session->is_private;
    /* A private query runs at once, so it can find the beginning of its streams by itself. */
    const bool needs_starts = needs_state || (is_new && sql_starts_at_end(&d->settings));
    struct sql_error ignored;

    if (needs_starts && !sql_definition_find_starts(r->cluster, r->arena, d, r->e))
        return false;
    if (needs_state &&
        !sql_service_prepare_query(session->heap, r->cluster, session->options.service_id, d, r->e))
        return false;
    sql_add_edit(r, (struct sql_edit){SQL_EDIT_QUERY, d->id, .definition = d});
    if (sql_commit(r, arena_printf(r->arena, "Created query with ID %s", d->id)))
        return true;
    /* The state is removed only if the commit has surely failed. After a timeout, the query may exist. */
    const bool is_surely_absent = r->must_retry || !(r->e->retriable || r->e->interrupted);

    if (needs_state && is_surely_absent)
        sql_service_remove_query(session->heap, r->cluster, session->options.service_id, d, &ignored);
    return false;
}

/* Sets *out to the query that has created the source `name`, and leaves *out alone if there is none. Fails if
 * an INSERT writes to the source. */
static bool find_replaced_query(struct sql_run *r, const char *name, const struct sql_definition **out)
{
    const struct sql_stored_queries *queries = all_queries(r);

    each (query, *queries) {
        const struct sql_definition *d = query->definition;

        if (query->is_private != r->session->is_private || !sql_query_writes(d, name))
            continue;
        if (sql_is_insert_query(d))
            return sql_fail_at_name(r, "%s can't be replaced while the query %s inserts into it", name,
                                    d->id);
        *out = sql_definition_copy(r->arena, d);
    }
    return true;
}

/* The topic for a new query's results may exist already. Fails if that topic's retention is too short for the
 * query's windows, and tells the user if it has old records. */
static bool check_old_topic(struct sql_run *r, const struct sql_source *sink)
{
    struct properties settings = {0};
    struct sql_offsets ends;
    struct sql_topic found;

    if (!sql_describe_topic(r, sink->topic, &found))
        return false;
    if (found.partitions == 0)
        return true;
    if (!sql_cluster_list_offsets(r->cluster, r->arena, sink->topic, SQL_LAST_STABLE, &ends, r->e))
        return false;
    if (sink->window.kind && !sql_read_topic_settings(r, sink->topic, &settings) && !r->e->is_denied)
        return false;

    const char *warning = sql_sink_check_retention(r->arena, sink, r->statement->query, &settings);

    if (warning)
        return sql_fail_at_name(r, "%s", warning);
    if (ends.sum > 0)
        sql_notice(r, "the topic %s isn't new; its old records stay among the results", sink->topic);
    return true;
}

bool sql_run_create_as(struct sql_run *r)
{
    const struct sql_statement *s = r->statement;
    const struct sql_definition *replaced = NULL;
    const struct sql_source *old;
    struct sql_definition d = {0};

    if (!sql_begin_create(r, &old))
        return false;
    if (r->outcome->is_warning)
        return true;
    if (old && !find_replaced_query(r, old->name, &replaced))
        return false;
    if (replaced)
        d.id = replaced->id;
    else
        d.id = arena_printf(r->arena, "%s_%s_%lld", s->is_table ? "CTAS" : "CSAS",
                            make_id(r->arena, s->name.text), next_number(r));
    if (!begin_definition(r, &d) || (r->session->is_private && !recall_create(r, &d)))
        return false;
    if (replaced) {
        d.state_topic = replaced->state_topic;
        d.starts = replaced->starts;
        d.accepted_gap = replaced->accepted_gap;
        r->first_run = replaced;
    }

    const bool has_run = r->first_run;

    if (!plan_definition(r, NULL, &d) || !sql_check_right(r, SQL_RIGHT_WRITE, d.sink->topic))
        return false;
    if (!sql_check_share(r, replaced ? 0 : d.inputs.n) || !check_no_cycle(r, &d))
        return false;
    if (old && !sql_check_upgrade(r, old, d.sink))
        return false;
    if (replaced && !sql_definition_may_replace(r->session->heap, replaced, &d, r->e))
        return false;
    if (!has_run && !check_old_topic(r, d.sink))
        return false;
    return sql_add_source(r, d.sink, d.inputs.v[0]) && commit_query(r, &d, !replaced);
}

bool sql_run_insert_query(struct sql_run *r)
{
    struct sql_stored_source target;
    struct sql_definition d = {0};

    if (!sql_find_declared(r, r->statement->name.text, &target))
        return false;
    if (!target.source)
        return sql_copy_to_topic(r);
    if (!sql_check_insertable(r, target.source) || !name_insert(r, &d) || !begin_definition(r, &d))
        return false;
    if (r->session->is_private && !recall_first_run(r, &d, target.source->topic))
        return false;
    return plan_definition(r, target.source, &d) && check_no_cycle(r, &d) && sql_check_share(r, d.inputs.n) &&
           commit_query(r, &d, true);
}

/* ---- PAUSE, RESUME and TERMINATE ---- */

const struct sql_stored_query *sql_find_query(struct sql_run *r)
{
    const char *id = r->statement->name.text;

    if (!sql_refresh(r))
        return NULL;
    const struct sql_stored_query *query = sql_catalog_find_query(r->session->catalog, id);

    if (!query)
        sql_fail_at_name(r, "there is no query %s; SHOW QUERIES lists them", id);
    return query;
}

bool sql_commit_removals(struct sql_run *r, const char *message)
{
    struct sql_session *session = r->session;
    VECTOR(const struct sql_definition *) removed = {0};

    /* The definitions are copied first, because the commit frees them. */
    for (int i = 0; i < r->edits.n && !session->is_private; i++)
        if (r->edits.v[i].kind == SQL_EDIT_QUERY)
            *vector_add(r->arena, &removed) = sql_definition_copy(
                r->arena, sql_catalog_find_query(session->catalog, r->edits.v[i].name)->definition);
    if (!sql_commit(r, message))
        return false;
    each_value (d, removed)
        if (!sql_service_remove_query(session->heap, r->cluster, session->options.service_id, d, r->e))
            sql_notice(r, "%s has ended, but its state may be left in the topic %s: %s", d->id,
                       d->state_topic, r->e->message);
    return true;
}

/* Checks that the query has stopped at the gap in its input that `name` names. Only the running query knows
 * its gap, so this looks for the name in the query's last reported error. A file's query has no report before
 * it starts, and isn't checked here. */
static bool check_gap_name(struct sql_run *r, const struct sql_definition *d, const char *name)
{
    struct sql_reports reports;

    if (r->session->is_private)
        return true;
    if (!sql_reports_read(r->cluster, r->arena, r->session->options.service_id, &reports, r->e))
        return r->e->is_denied;
    return strstr(sql_status_find(&reports, d->state_topic)->error ?: "",
                  arena_printf(r->arena, "ACCEPT GAP '%s'", name)) ||
           sql_fail_at(r->e, r->statement->text,
                       "%s hasn't stopped at a gap named '%s'; copy the statement from the query's error, "
                       "which SHOW QUERIES shows. A paused query needs a plain RESUME first",
                       d->id, name);
}

/* Runs RESUME … ACCEPT GAP, which stores the gap's name in the definition. The change makes the query start
 * again, and the query then checks the name once more. */
static bool accept_gap(struct sql_run *r)
{
    const char *name = r->statement->value;
    const struct sql_stored_query *query = sql_find_query(r);

    if (!query || !sql_check_owner(r, query->definition->id, query->definition->creator, query->is_private))
        return false;
    if (strlen(name) != SQL_GAP_NAME_LEN || strspn(name, "0123456789abcdef") != SQL_GAP_NAME_LEN)
        return sql_fail_at(
            r->e, r->statement->text,
            "that is no gap's name; copy the statement from the query's error, which SHOW QUERIES shows");

    struct sql_definition *d = sql_definition_copy(r->arena, query->definition);

    if (!check_gap_name(r, d, name))
        return false;
    d->accepted_gap = name;
    sql_add_edit(r, (struct sql_edit){SQL_EDIT_QUERY, d->id, .definition = d});
    sql_add_edit(r, (struct sql_edit){.kind = SQL_EDIT_RESUME, .name = d->id});
    return sql_commit(r, arena_printf(r->arena,
                                      "Query resumed. It goes on if '%s' is the gap at which it has stopped.",
                                      name));
}

/* What PAUSE, RESUME or TERMINATE does to a query, and the word for that in the statement's message. */
struct control {
    enum sql_edit_kind edit;
    const char *verb;
};

static struct control control_of(const struct sql_statement *s)
{
    if (s->kind == SQL_STATEMENT_PAUSE)
        return (struct control){SQL_EDIT_PAUSE, "paused"};
    if (s->kind == SQL_STATEMENT_RESUME)
        return (struct control){SQL_EDIT_RESUME, "resumed"};
    /* An edit without a definition removes the query. */
    return (struct control){SQL_EDIT_QUERY, "terminated"};
}

bool sql_run_control(struct sql_run *r)
{
    const struct sql_statement *s = r->statement;
    const struct control control = control_of(s);
    const struct sql_stored_queries *queries = all_queries(r);
    const struct sql_stored_query *named = NULL;

    if (s->value)
        return accept_gap(r);
    if (r->session->options.is_headless)
        return sql_fail_at(
            r->e, s->text,
            "the queries of --file run as long as its process; this statement is for those of the catalog");
    if (!sql_refresh(r))
        return false;
    if (s->name.text) { /* Without a name, the statement is for ALL queries. */
        named = sql_find_query(r);
        if (!named)
            return false;
    }
    each (query, *queries) {
        const struct sql_definition *d = query->definition;

        if (named && named != query)
            continue;
        if (!sql_check_owner(r, named ? d->id : "each query", d->creator, false))
            return false;
        sql_add_edit(r, (struct sql_edit){.kind = control.edit, .name = d->id});
    }
    if (r->edits.n == 1)
        return sql_commit_removals(r, arena_printf(r->arena, "Query %s.", control.verb));
    return sql_commit_removals(r, arena_printf(r->arena, "%d queries %s.", r->edits.n, control.verb));
}
