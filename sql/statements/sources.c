/* CREATE, ALTER and DROP of streams, tables and types. */
#include "metadata/topic_name.h"
#include "sql/common/registry.h"
#include "sql/once/cache.h"
#include "sql/statements/statements.h"
#include "sql/syntax/parse.h"
#include <stdlib.h>

enum { DEFAULT_RETENTION_MS = 7 * 24 * 3600 * 1000 }; /* Kafka's default for retention.ms */

/* ---- upgrades ---- */

struct sql_columns sql_columns_in(struct arena *a, const struct sql_source *source, enum sql_column_part part)
{
    struct sql_columns columns = {0};

    each_value (column, source->columns)
        if (column.part == part)
            *vector_add(a, &columns) = column;
    return columns;
}

static bool texts_differ(const char *x, const char *y)
{
    return x && y ? strcmp(x, y) != 0 : x != y;
}

static bool serdes_differ(const struct sql_serde *x, const struct sql_serde *y)
{
    return x->kind != y->kind || x->delimiter != y->delimiter ||
           (x->is_unwrapped != y->is_unwrapped && x->kind != SQL_SERDE_DELIMITED);
}

/* Returns the name of the first thing that `source` changes and that may not change, or NULL. */
static const char *find_change(struct arena *a, const struct sql_source *old, const struct sql_source *source)
{
    if (old->is_table != source->is_table)
        return "kind";
    if (texts_differ(old->topic, source->topic))
        return "topic";
    if (serdes_differ(&old->key, &source->key) || serdes_differ(&old->value, &source->value))
        return "format";
    if (old->window.kind != source->window.kind || old->window.size_ms != source->window.size_ms)
        return "window";
    if (texts_differ(old->timestamp_column, source->timestamp_column) ||
        texts_differ(old->timestamp_format, source->timestamp_format))
        return "timestamp";
    for (enum sql_column_part part = SQL_IN_VALUE; part <= SQL_IN_HEADERS; part++) {
        const struct sql_columns before = sql_columns_in(a, old, part);
        const struct sql_columns after = sql_columns_in(a, source, part);

        if (part == SQL_IN_KEY && before.n != after.n)
            return "key";
        for (int i = 0; i < before.n; i++)
            if (i == after.n || texts_differ(before.v[i].field.name, after.v[i].field.name) ||
                texts_differ(before.v[i].header, after.v[i].header) ||
                !sql_type_equal(before.v[i].field.type, after.v[i].field.type))
                return arena_printf(a, "column %s", before.v[i].field.name);
    }
    return NULL;
}

bool sql_check_upgrade(struct sql_run *r, const struct sql_source *old, const struct sql_source *source)
{
    const char *change = find_change(r->arena, old, source);

    return !change ||
           sql_fail_at_name(r, "the %s of the %s %s can't change; only new columns at the end are possible",
                            change, sql_source_noun(old), old->name);
}

/* ---- topics ---- */

/* Sets *out to the retention.ms of a new topic; 0 means the cluster's default, and -1 for ever. Without
 * RETENTION_MS, a query's results are kept as long as its input. Windows are kept at least while they are
 * open, and for their RETENTION. */
static bool choose_retention(struct sql_run *r, const struct sql_source *source,
                             const struct sql_source *input, int64_t *out)
{
    struct properties settings = {0};

    *out = source->retention_ms;
    if (!input || (source->is_table && !source->window.kind))
        return true;
    if (*out == 0 && !sql_read_topic_settings(r, input->topic, &settings)) {
        if (!r->e->is_denied)
            return false;
        sql_notice(
            r,
            "%s gets the default retention, since this user may not see that of %s; RETENTION_MS chooses one",
            source->topic, input->topic);
    }

    const char *inherited = properties_get(&settings, "retention.ms");
    const int64_t lifetime_ms = sql_window_lifetime_ms(source, r->statement->query);

    if (inherited)
        *out = strtoll(inherited, NULL, 10);
    else if (*out == 0 && lifetime_ms > 0)
        *out = DEFAULT_RETENTION_MS;
    if (*out >= 0 && source->window.kind)
        *out = max(*out, max(lifetime_ms, source->window.retention_ms));
    if (source->retention_ms > 0 && *out > source->retention_ms)
        sql_notice(r, "%s gets a retention of %lld ms, because its windows need that", source->topic,
                   (long long)*out);
    return true;
}

/* Describes a topic without which the statement fails. A topic that seems missing may have been created a
 * moment ago, so this waits for the brokers, and asks once more. */
static bool describe_needed_topic(struct sql_run *r, const char *name, struct sql_topic *out)
{
    if (!sql_describe_topic(r, name, out))
        return false;
    if (out->partitions > 0)
        return true;
    r->topics.n = 0; /* makes sql_list_topics() ask again */
    return sql_cluster_await_brokers(r->cluster, name, r->e) && sql_describe_topic(r, name, out);
}

/* Creates the source's topic. By default, a query's result gets the partitions and replicas of its
 * `input`. */
static bool create_topic(struct sql_run *r, const struct sql_source *source, const struct sql_source *input)
{
    const char *policy = sql_source_cleanup_policy(source);
    struct sql_topic model = {.replicas = -1};
    struct properties settings = {0};
    int64_t retention_ms;

    if (input && !describe_needed_topic(r, input->topic, &model))
        return false;
    if (input && model.partitions == 0)
        return sql_fail_at_name(r, "there is no topic %s, which %s needs", input->topic, input->name);
    if (!input && (source->partitions == 0 || source->is_read_only))
        return sql_fail_at_name(
            r, "there is no topic %s%s", source->topic,
            source->is_read_only ? "" : "; to create it, add PARTITIONS=1 or more to WITH (…)");
    if (!sql_check_right(r, SQL_RIGHT_CREATE, source->topic) ||
        !choose_retention(r, source, input, &retention_ms))
        return false;
    *vector_add(r->arena, &settings) = (struct property){.name = "cleanup.policy", .value = policy};
    if (retention_ms != 0)
        *vector_add(r->arena, &settings) = (struct property){
            .name = "retention.ms", .value = arena_printf(r->arena, "%lld", (long long)retention_ms)};

    const struct sql_topic topic = {source->topic, source->partitions ?: model.partitions,
                                    .replicas = source->replicas ?: model.replicas};

    return sql_cluster_create_topic(r->cluster, &topic, &settings, r->e) &&
           sql_cluster_await_brokers(r->cluster, topic.name, r->e);
}

/* Creates the source's topic if it is missing, and otherwise checks it against PARTITIONS and REPLICAS. */
static bool ensure_topic(struct sql_run *r, const struct sql_source *source, const struct sql_source *input)
{
    struct sql_topic topic;

    if (!topic_name_ok(SLICE(source->topic)))
        return sql_fail_at_name(r,
                                "'%.250s' can't be the name of a topic; give KAFKA_TOPIC up to %d letters, "
                                "digits, '.', '_' and '-'",
                                source->topic, TOPIC_NAME_MAX);
    const bool may_create = input || source->partitions > 0;

    if (may_create && !sql_describe_topic(r, source->topic, &topic))
        return false;
    if (!may_create && !describe_needed_topic(r, source->topic, &topic))
        return false;
    if (topic.partitions == 0)
        return create_topic(r, source, input);
    if ((source->partitions > 0 && source->partitions != topic.partitions) ||
        source->replicas > topic.replicas)
        return sql_fail_at_name(r, "the topic %s exists already, with PARTITIONS=%d and REPLICAS=%d",
                                topic.name, topic.partitions, topic.replicas);
    return true;
}

/* ---- CREATE and ALTER ---- */

/* Registers the source's schemas. A user who may not write the topic or its subjects can still declare the
 * topic, and leaves the schemas alone. A query needs its schemas, so a denial by the registry fails it. */
static bool register_schemas(struct sql_run *r, const struct sql_source *source)
{
    bool may_write;

    if (!sql_ask_right(r, SQL_RIGHT_WRITE, source->topic, &may_write))
        return false;
    if (!may_write || sql_source_register(r->cluster, r->arena, source, r->e))
        return true;
    return r->e->is_denied && !r->statement->query;
}

/* A source's name hides any other topic of that name from everybody's statements. The source's creator could
 * then forge what others read, and see what they insert. So the creator needs the rights to write and to read
 * each hidden topic. */
static bool check_hidden_topics(struct sql_run *r, const struct sql_source *source)
{
    struct sql_topics all = {0};

    if (!sql_cluster_list_topics(r->cluster, r->arena, &all, r->e))
        return false;
    each (listed, all) {
        const char *topic = listed->name;

        if (strcasecmp(topic, source->name) != 0 || strcmp(topic, source->topic) == 0)
            continue;
        if (r->session->caller &&
            (!sql_check_right(r, SQL_RIGHT_WRITE, topic) || !sql_check_right(r, SQL_RIGHT_READ, topic)))
            return false;
        sql_notice(r, "the name %s hides the topic %s; RECORDS('%s') still reads that", source->name, topic,
                   topic);
    }
    return true;
}

bool sql_add_source(struct sql_run *r, const struct sql_source *source, const struct sql_source *input)
{
    sql_add_edit(r, (struct sql_edit){SQL_EDIT_SOURCE, source->name, .source = source,
                                      .text = arena_str(r->arena, r->statement->text),
                                      .creator = sql_principal(r)});
    return check_hidden_topics(r, source) && ensure_topic(r, source, input) && register_schemas(r, source);
}

/* Returns the source that the statement names, or NULL. The CREATE and DROP statements of a file see only
 * what that file has declared. */
static const struct sql_stored_source *find_named_source(const struct sql_run *r)
{
    const struct sql_stored_source *stored =
        sql_catalog_find_source(r->session->catalog, r->statement->name.text);

    return stored && (stored->is_private || !r->session->options.is_headless) ? stored : NULL;
}

bool sql_begin_create(struct sql_run *r, const struct sql_source **old)
{
    if (!sql_refresh(r))
        return false;

    const struct sql_statement *s = r->statement;
    const struct sql_stored_source *stored = find_named_source(r);

    *old = stored ? stored->source : NULL;
    if (s->replaces && (s->is_source || (stored && stored->source->is_read_only)))
        return sql_fail_at_name(r, "CREATE OR REPLACE doesn't apply to a SOURCE stream or table");
    if (stored && (!s->replaces || s->is_conditional))
        return sql_leave_unchanged(
            r, arena_printf(r->arena, "the %s %s already exists", sql_source_noun(*old), s->name.text));
    /* A new source of this name would hide the built-in stream, so only an administrator may create it. */
    if (!stored && strcmp(s->name.text, SQL_PROCESSING_LOG_STREAM) == 0)
        return sql_check_owner(r, s->name.text, NULL, r->session->is_private);
    return !stored || sql_check_owner(r, s->name.text, stored->creator, stored->is_private);
}

/* Fails if a CREATE … AS has made the source that the statement names. */
static bool check_not_a_result(struct sql_run *r)
{
    const struct sql_stored_queries *queries = &sql_catalog_image(r->session->catalog)->queries;

    each (query, *queries) {
        const struct sql_definition *d = query->definition;

        if (query->is_private == r->session->is_private && sql_query_writes(d, r->statement->name.text) &&
            !sql_is_insert_query(d))
            return sql_fail_at_name(
                r, "%s is the result of a query; change it with CREATE OR REPLACE … AS SELECT",
                d->sink->name);
    }
    return true;
}

/* Returns the topic of a CREATE, and adds it to `s` as KAFKA_TOPIC if that is missing. So the topic whose
 * right is checked is surely the one that is sampled. */
static const char *name_topic(struct sql_run *r, struct sql_statement *s)
{
    const struct sql_property *given = sql_find_property(s, "KAFKA_TOPIC");

    if (given)
        return given->value;

    const char *topic = sql_find_property(s, "PARTITIONS") ? s->name.text : sql_find_topic(r, s->name);

    s->properties.capacity = s->properties.n; /* Adding then copies the list, which r->statement shares. */
    *vector_add(r->arena, &s->properties) =
        (struct sql_property){{.text = "KAFKA_TOPIC"}, topic, s->name.place};
    return topic;
}

bool sql_run_create(struct sql_run *r)
{
    struct sql_statement s = *r->statement;
    const struct sql_source *old;

    if (!sql_begin_create(r, &old))
        return false;
    if (r->outcome->is_warning)
        return true;
    const char *topic = name_topic(r, &s);

    if (!topic || !sql_check_right(r, SQL_RIGHT_READ, topic))
        return false;
    const struct sql_source *source = sql_source_declare(r->cluster, r->arena, &s, &r->settings, r->e);

    if (!source)
        return false;
    if (old && (!check_not_a_result(r) || !sql_check_upgrade(r, old, source)))
        return false;
    return sql_check_share(r, 0) && sql_add_source(r, source, NULL) &&
           sql_commit(r, s.is_table ? "Table created" : "Stream created");
}

/* Begins an ALTER or a DROP: sets *out to the source, and checks that the caller may change it. *out is NULL
 * if IF EXISTS has applied, and the statement is done. */
static bool begin_change(struct sql_run *r, const struct sql_stored_source **out)
{
    const struct sql_statement *s = r->statement;

    if (!sql_refresh(r))
        return false;
    *out = find_named_source(r);
    if (!*out)
        return sql_leave_unchanged(r, arena_printf(r->arena, "the %s %s does not exist%s",
                                                   s->is_table ? "table" : "stream", s->name.text,
                                                   r->session->options.is_headless ? " in this file" : ""));
    if ((*out)->source->is_table != s->is_table)
        return sql_fail_at_name(r, "%s is a %s", s->name.text,
                                s->is_table ? "stream; write STREAM" : "table; write TABLE");
    return sql_check_owner(r, s->name.text, (*out)->creator, (*out)->is_private);
}

bool sql_run_alter(struct sql_run *r)
{
    const struct sql_statement *s = r->statement;
    const struct sql_stored_source *old;

    if (!begin_change(r, &old) || !check_not_a_result(r))
        return false;
    if (old->source->is_read_only)
        return sql_fail_at_name(r, "a SOURCE %s can't be altered", sql_source_noun(old->source));

    struct sql_source *source = sql_source_copy(r->arena, old->source);
    const char *text = arena_printf(r->arena, "%s;\n%s", old->text, arena_str(r->arena, s->text));

    each (column, s->columns) {
        if (column->constraint != SQL_PLAIN)
            return sql_fail_at(r->e, column->name.place, "ALTER adds columns only to the value");
        vector_add(r->arena, &source->columns)->field =
            (struct sql_field){.name = column->name.text, .type = column->type};
    }
    sql_add_edit(r, (struct sql_edit){SQL_EDIT_SOURCE, source->name, .source = source, .text = text,
                                      .creator = old->creator});
    return sql_check_share(r, 0) && sql_source_check(r->arena, source, r->e) &&
           sql_source_choose_readers(r->cluster, r->arena, source, r->e) && register_schemas(r, source) &&
           sql_commit(
               r, arena_printf(r->arena, "%s %s altered", s->is_table ? "Table" : "Stream", source->name));
}

/* ---- DROP ---- */

/* Adds the edit that ends the query which has created the source. Fails if any other query uses the
 * source. */
static bool end_its_query(struct sql_run *r, const char *name)
{
    const struct sql_stored_queries *queries = &sql_catalog_image(r->session->catalog)->queries;

    each (query, *queries) {
        const struct sql_definition *d = query->definition;
        const bool writes = sql_query_writes(d, name);

        if (query->is_private != r->session->is_private)
            continue;
        if (writes && !sql_is_insert_query(d))
            sql_add_edit(r, (struct sql_edit){.kind = SQL_EDIT_QUERY, .name = d->id});
        else if (writes || sql_query_reads(d, name))
            return sql_fail_at_name(r,
                                    "%s can't be dropped, because the query %s %s it; TERMINATE that first",
                                    name, d->id, writes ? "writes to" : "reads");
    }
    return true;
}

/* Checks that DROP … DELETE TOPIC may delete the source's topic: no other source or query may use it. */
static bool check_deletion(struct sql_run *r, const struct sql_source *source)
{
    const struct sql_catalog_image *image = sql_catalog_image(r->session->catalog);
    const char *user = NULL;

    if (source->is_read_only)
        return sql_fail_at_name(r, "the topic of a SOURCE %s can't be deleted", sql_source_noun(source));
    each (other, image->sources)
        if (other->source != source && strcmp(other->source->topic, source->topic) == 0)
            user = other->source->name;
    each (query, image->queries) {
        const struct sql_definition *d = query->definition;

        /* A private name may hide the sink of a shared query, so the loop above may have missed that sink. */
        if (query->is_private != r->session->is_private && strcmp(d->sink->topic, source->topic) == 0)
            user = d->id;
        each_value (input, d->inputs)
            if (strcmp(input->topic, source->topic) == 0)
                user = d->id;
    }
    return sql_check_right(r, SQL_RIGHT_DELETE, source->topic) &&
           (!user || sql_fail_at_name(r, "the topic %s can't be deleted, because %s uses it too",
                                      source->topic, user));
}

static bool delete_subject(struct sql_run *r, const char *topic, const char *part, enum sql_serde_kind kind)
{
    return (kind != SQL_SERDE_JSON_SR && kind != SQL_SERDE_AVRO && kind != SQL_SERDE_PROTOBUF) ||
           sql_registry_delete(r->cluster, arena_printf(r->arena, "%s-%s", topic, part), r->e);
}

/* The topic is deleted after the commit, because only then it is sure that nothing else has begun to use
 * it. */
bool sql_run_drop(struct sql_run *r)
{
    const bool deletes_topic = r->statement->deletes_topic;
    const struct sql_stored_source *stored;

    if (!begin_change(r, &stored))
        return false;
    if (!stored)
        return true;

    const struct sql_source *source = sql_source_copy(r->arena, stored->source);

    sql_add_edit(r, (struct sql_edit){.kind = SQL_EDIT_SOURCE, .name = source->name});
    if (!end_its_query(r, source->name) || (deletes_topic && !check_deletion(r, stored->source)) ||
        !sql_commit_removals(r, arena_printf(r->arena, "Dropped %s; its topic %s %s", source->name,
                                             source->topic, deletes_topic ? "was deleted" : "stays")))
        return false;
    if (deletes_topic)
        sql_table_cache_forget(r->session->options.table_cache, source->topic);
    if (deletes_topic && (!sql_cluster_delete_topic(r->cluster, source->topic, r->e) ||
                          !delete_subject(r, source->topic, "key", source->key.kind) ||
                          !delete_subject(r, source->topic, "value", source->value.kind)))
        return sql_fail(r->e, "%s was dropped, but its topic %s or its schemas may be left: %s", source->name,
                        source->topic, r->e->message);
    return true;
}

/* ---- types ---- */

static const struct sql_stored_type *find_named_type(const struct sql_run *r)
{
    const struct sql_stored_type *stored =
        sql_catalog_find_type(r->session->catalog, r->statement->name.text);

    return stored && (stored->is_private || !r->session->options.is_headless) ? stored : NULL;
}

bool sql_run_create_type(struct sql_run *r)
{
    const char *name = r->statement->name.text;

    if (sql_parse_type(r->arena, SLICE(name), r->e))
        return sql_fail_at_name(r, "%s is a built-in type", name);
    if (!sql_refresh(r))
        return false;
    if (find_named_type(r))
        return sql_leave_unchanged(r, arena_printf(r->arena, "the type %s already exists", name));
    sql_add_edit(
        r, (struct sql_edit){SQL_EDIT_TYPE, name, .type = r->statement->type, .creator = sql_principal(r)});
    return sql_check_share(r, 0) && sql_commit(r, "Type created");
}

bool sql_run_drop_type(struct sql_run *r)
{
    const char *name = r->statement->name.text;

    if (!sql_refresh(r))
        return false;
    const struct sql_stored_type *stored = find_named_type(r);

    if (!stored)
        return sql_leave_unchanged(r, arena_printf(r->arena, "the type %s does not exist", name));
    sql_add_edit(r, (struct sql_edit){.kind = SQL_EDIT_TYPE, .name = name});
    return sql_check_owner(r, name, stored->creator, stored->is_private) && sql_commit(r, "Type dropped");
}
