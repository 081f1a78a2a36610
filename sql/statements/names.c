/* Finds the stream, table or topic that a name means. No message names a topic that the caller may not
 * describe. */
#include "base/containers/list.h"
#include "base/text/text.h"
#include "sql/once/cache.h"
#include "sql/running/processing_log.h"
#include "sql/statements/session.h"
#include "sql/syntax/parse.h"

enum {
    CATALOG_WAIT_MS = 2000, /* how long a pull query waits for the catalog, if it can do without */
    SOURCES_MAX = 100,      /* in one statement; each source may cost a sample of its topic */
};

/* ---- topics ---- */

bool sql_list_topics(struct sql_run *r)
{
    struct sql_topics all = {0};
    bool is_visible;

    if (r->topics.n == 0 && !sql_cluster_list_topics(r->cluster, r->arena, &all, r->e))
        return false;
    each_value (topic, all) {
        if (!sql_ask_right(r, SQL_RIGHT_DESCRIBE, topic.name, &is_visible))
            return false;
        if (is_visible)
            *vector_add(r->arena, &r->topics) = topic;
    }
    return true;
}

bool sql_describe_topic(struct sql_run *r, const char *name, struct sql_topic *out)
{
    *out = (struct sql_topic){.name = name};
    if (!sql_check_right(r, SQL_RIGHT_DESCRIBE, name) || !sql_list_topics(r))
        return false;
    each (topic, r->topics)
        if (strcmp(topic->name, name) == 0)
            *out = *topic;
    return true;
}

static const char *as_written(struct sql_name name)
{
    return name.written ?: name.text;
}

/* Fails for an unknown name, and suggests a similar source or topic that the caller may describe. */
static void fail_unknown(struct sql_run *r, struct sql_name name)
{
    const struct sql_catalog_image *image = sql_catalog_image(r->session->catalog);
    VECTOR(const char *) topics = {0}, sources = {0};

    each (topic, r->topics)
        *vector_add(r->arena, &topics) = topic->name;
    each (stored, image->sources)
        if (strcmp(stored->source->name, name.text) != 0 &&
            sql_check_right(r, SQL_RIGHT_DESCRIBE, stored->source->topic))
            *vector_add(r->arena, &sources) = stored->source->name;

    const char *source = closest_spelling(name.text, sources.v, sources.n);
    const char *similar =
        source ? sql_quote_name(r->arena, source) : closest_spelling(as_written(name), topics.v, topics.n);

    if (similar)
        sql_fail_at(r->e, name.place, "there is no topic %.250s; did you mean %s?", as_written(name),
                    similar);
    else
        sql_fail_at(r->e, name.place,
                    "there is no topic %.250s; SHOW TOPICS, SHOW STREAMS and SHOW TABLES list what there is",
                    as_written(name));
}

const char *sql_find_topic(struct sql_run *r, struct sql_name name)
{
    const char *written = as_written(name);
    const char *found = NULL;
    struct sql_error refusal = {0};
    int32_t partitions = 0;
    int matches = 0;

    /* A denial for the exact spelling is kept for later, because the caller may mean another spelling. */
    if (!sql_check_right(r, SQL_RIGHT_DESCRIBE, written) ||
        !sql_cluster_count_partitions(r->cluster, written, &partitions, r->e)) {
        if (!r->e->is_denied)
            return NULL;
        refusal = *r->e;
    } else if (partitions > 0) {
        return written;
    }
    if (!sql_list_topics(r))
        return NULL;
    for (int i = 0; name.written && i < r->topics.n; i++)
        if (strcasecmp(r->topics.v[i].name, written) == 0 && matches++ == 0)
            found = r->topics.v[i].name;
    /* Before giving up, allow for a topic so new that not every broker knows it. */
    if (!found && !refusal.is_denied &&
        !sql_cluster_count_needed_partitions(r->cluster, written, &partitions, r->e))
        return NULL;
    if (partitions > 0)
        return written;
    if (matches > 1)
        sql_fail_at(r->e, name.place,
                    "several topics differ from %s only in case; spell one exactly, such as %s", written,
                    found);
    else if (!found && refusal.is_denied)
        *r->e = refusal;
    else if (!found)
        fail_unknown(r, name);
    return matches == 1 ? found : NULL;
}

/* ---- sources ---- */

static bool is_once_on_server(const struct sql_run *r)
{
    return r->session->options.is_server && r->statement->kind == SQL_STATEMENT_QUERY &&
           r->statement->query->emit == SQL_EMIT_NONE;
}

/* Reads the newest declarations, unless the session's are recent enough. A server's pull query doesn't wait
 * long for an unavailable catalog: *recalled is then set to the table for which the server has a local copy,
 * and that copy decides whether it may answer. Otherwise *recalled stays NULL. */
static bool refresh_or_recall(struct sql_run *r, const char *name, const struct sql_source **recalled)
{
    bool is_late;

    if (!is_once_on_server(r))
        return sql_refresh(r);
    if (sql_cluster_monotonic_ms(r->cluster) < r->session->fresh_until_ms &&
        sql_catalog_find_source(r->session->catalog, name))
        return true;

    const struct sql_source *known =
        sql_table_cache_recall(r->session->options.table_cache, r->arena, name, &is_late);

    if (!known)
        return sql_refresh(r);
    sql_cluster_limit_waiting(r->cluster, CATALOG_WAIT_MS);

    const bool is_fresh = !is_late && sql_refresh(r);

    sql_cluster_limit_waiting(r->cluster, 0);
    *recalled = is_fresh ? NULL : known;
    return is_fresh || is_late || r->e->retriable;
}

static bool declare_processing_log(struct sql_run *r, struct sql_stored_source *out)
{
    out->text = arena_printf(r->arena,
                             "CREATE SOURCE STREAM " SQL_PROCESSING_LOG_STREAM
                             " (%s) WITH (KAFKA_TOPIC='%s', VALUE_FORMAT='JSON')",
                             SQL_PROCESSING_LOG_COLUMNS,
                             sql_processing_log_topic(r->arena, r->session->options.service_id));

    const struct sql_statement *s = sql_parse(r->arena, SLICE(out->text), NULL, r->e);

    if (!s)
        return false;
    out->source = sql_source_declare(r->cluster, r->arena, s, &(struct properties){0}, r->e);
    return out->source != NULL;
}

bool sql_find_declared(struct sql_run *r, const char *name, struct sql_stored_source *out)
{
    *out = (struct sql_stored_source){.text = ""};
    if (!refresh_or_recall(r, name, &out->source))
        return false;
    if (out->source)
        return true;

    const struct sql_stored_source *stored = sql_catalog_find_source(r->session->catalog, name);

    if (!stored)
        return strcmp(name, SQL_PROCESSING_LOG_STREAM) != 0 || declare_processing_log(r, out);
    *out = *stored;
    out->source = sql_source_copy(r->arena, stored->source);
    return true;
}

/* Decides whether an undeclared topic is read as a stream or as a table. LATEST() and RECORDS() say so; for a
 * plain name, a compacted topic is a table. */
static bool choose_kind(struct sql_run *r, const struct sql_from *from, struct sql_source *source)
{
    struct properties settings = {0};

    source->is_table = from->kind == SQL_FROM_LATEST;
    source->shows_tombstones = from->kind == SQL_FROM_RECORDS;
    if (from->kind != SQL_FROM_NAME)
        return true;
    if (!sql_read_topic_settings(r, source->topic, &settings)) {
        if (r->e->is_denied)
            sql_notice(r,
                       "%s is read as a stream, since this user may not see whether it is compacted; "
                       "LATEST('%s') and RECORDS('%s') choose",
                       source->topic, source->topic, source->topic);
        return r->e->is_denied;
    }

    const char *policy = properties_get(&settings, "cleanup.policy");

    source->is_table = policy && strstr(policy, "compact");
    if (source->is_table)
        sql_notice(r, "%s is compacted, so it is read as a table; RECORDS('%s') has all its records",
                   source->topic, source->topic);
    return true;
}

static struct sql_source *source_without_columns(struct arena *a, const char *topic)
{
    const struct sql_serde unknown = {SQL_SERDE_JSON, .is_sampled = true};
    struct sql_source *source = arena_alloc(a, sizeof(*source));

    *source = (struct sql_source){
        .name = topic, .topic = topic, .is_undeclared = true, .key = unknown, .value = unknown};
    return source;
}

/* Returns the source for an undeclared topic. A query that has run before keeps the columns that were
 * inferred then, because a new sample could give other columns, which its state wouldn't fit. */
static const struct sql_source *resolve_topic(struct sql_run *r, const struct sql_from *from)
{
    const char *topic = sql_find_topic(r, from->name);

    if (!topic || !sql_check_right(r, SQL_RIGHT_READ, topic))
        return NULL;
    for (int i = 0; r->first_run && i < r->first_run->inputs.n; i++) {
        const struct sql_source *old = r->first_run->inputs.v[i];

        if (old->is_undeclared && strcmp(old->topic, topic) == 0 &&
            old->shows_tombstones == (from->kind == SQL_FROM_RECORDS) &&
            (old->is_table || from->kind != SQL_FROM_LATEST) && i >= r->resolved.n)
            return old;
    }

    struct sql_source *source;

    if (r->resolver.needs_no_sample)
        source = source_without_columns(r->arena, topic);
    else
        source = sql_source_infer(r->cluster, r->arena, topic, r->e);
    return source && choose_kind(r, from, source) ? source : NULL;
}

/* Returns true if the source has more columns than its CREATE statement declares. */
static bool has_inferred_columns(struct sql_run *r, const struct sql_stored_source *stored)
{
    const struct sql_statement *s = sql_parse(r->arena, SLICE(stored->text), NULL, r->e);

    return s && s->kind == SQL_STATEMENT_CREATE && s->columns.n < stored->source->columns.n;
}

/* Returns the declared source or the topic that FROM names, if the caller may read it. As in resolve_topic(),
 * inferred columns stay those of the query's first run. */
static const struct sql_source *resolve(struct sql_run *r, const struct sql_from *from)
{
    struct sql_stored_source stored = {0};

    if (from->kind == SQL_FROM_NAME && !sql_find_declared(r, from->name.text, &stored))
        return NULL;
    if (!stored.source)
        return resolve_topic(r, from);
    if (!sql_check_right(r, SQL_RIGHT_READ, stored.source->topic))
        return NULL;
    for (int i = 0; r->first_run && i < r->first_run->inputs.n; i++) {
        const struct sql_source *old = r->first_run->inputs.v[i];

        if (strcmp(old->name, stored.source->name) == 0 && strcmp(old->topic, stored.source->topic) == 0 &&
            has_inferred_columns(r, &stored))
            return old;
    }
    return stored.source;
}

/* A name that occurs twice in a statement gets the same source both times, unless the first had no columns
 * and the second needs them. */
const struct sql_source *sql_resolve(struct sql_resolver *resolver, const struct sql_from *from,
                                     struct sql_error *e)
{
    struct sql_run *r = container_of(resolver, struct sql_run, resolver);

    each (resolved, r->resolved) {
        const struct sql_from *seen = &resolved->from;

        if (seen->kind == from->kind && strcmp(seen->name.text, from->name.text) == 0 &&
            strcmp(as_written(seen->name), as_written(from->name)) == 0 &&
            (resolver->needs_no_sample || resolved->source->columns.n > 0))
            return resolved->source;
    }
    if (r->resolved.n == SOURCES_MAX) {
        sql_fail_at(e, from->name.place, "a statement may read at most %d streams, tables and topics",
                    SOURCES_MAX);
        return NULL;
    }
    const struct sql_source *source = resolve(r, from);

    if (source)
        *vector_add(r->arena, &r->resolved) = (struct sql_resolved){*from, source};
    else
        *e = *r->e;
    return source;
}
