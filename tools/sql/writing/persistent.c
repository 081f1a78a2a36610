#include "tools/sql/writing/persistent.h"
#include "base/utf8.h"
#include "metadata/topic_name.h"
#include "tools/sql/writing/definition.h"
#include "tools/sql/writing/positions.h"
#include "tools/sql/writing/sink.h"
#include <stdio.h>

#define STATE_PREFIX   "_weir-sql-"
#define DEFINITION_KEY "#definition"

enum {
    COMMIT_INTERVAL_MS = 100,
    OWNER_INTERVAL_MS = 1000,
    REPORTED_LAG_MIN = 10000,
    PAUSE_MS = 3000,
    LAG_INTERVAL_MS = 60000,
    RETRY_MIN_MS = 1000,
    RETRY_MAX_MS = 16000,
    NAME_LENGTH_MAX = 230
};

struct persistent_query {
    struct arena arena, scratch;
    struct sql_statement statement;
    const char *definition;
    VECTOR(const char *) inputs; /* all topics that it reads */
    const char *stream_topic;    /* one of them */
    bool has_topics;             /* it has created its topics, in this run or an earlier one */
    bool is_declared;
    struct sql_store store;
    struct sql_sink sink;

    /* These fields are set while the query is open. */
    struct sql_database *database;
    struct sql_continuous *continuous;
    struct sql_positions saved;
    int64_t commit_due_ms, owner_due_ms, lag_due_ms;
    int64_t watched_ms; /* when check_input_after_pause() last ran */
    /* The offsets of its input when the query that writes it had caught up; empty before. */
    struct sql_ranges history;
    bool has_caught_up; /* readers can see all results of that history */
};

/* Says in the error which query has failed. */
static bool fail_query(const struct persistent_query *q, struct sql_error *e)
{
    const struct sql_error cause = *e;

    if (!e->interrupted && !e->place.p)
        snprintf(e->message, sizeof(e->message), "%.200s: %.800s", q->statement.name, cause.message);
    return false;
}

static void close_query(struct persistent_query *q)
{
    sql_continuous_close(q->continuous);
    sql_database_close(q->database);
    sql_store_close(&q->store);
    q->continuous = NULL;
    q->database = NULL;
    q->history = (struct sql_ranges){0};
    q->has_caught_up = false;
}

/* True for a plain `SELECT *` of undeclared JSON. Its results keep the fields that the sample didn't have, too. */
static bool copies_value(const struct persistent_query *q)
{
    const struct sql_select *select = &q->statement.select;
    const struct sql_schema *schema = &q->database->sources.v[0]->schema;

    return select->columns.n == 1 && select->columns.v[0].is_star && select->from_items.n == 1 &&
           !q->statement.is_table && !q->statement.properties.is_delimited &&
           (schema->n == SQL_BUILT_IN_COLUMNS || schema->v[SQL_BUILT_IN_COLUMNS].is_sampled);
}

static bool prepare_query(struct persistent_query *q, struct sql_error *e)
{
    if (q->definition && !sql_definition_apply(q->database, q->definition, e))
        return false;
    q->continuous = sql_continuous_open(q->database, &q->statement, e);
    return q->continuous && sql_sink_init(&q->sink, &q->database->arena, &q->statement,
                                          sql_continuous_info(q->continuous), copies_value(q), e);
}

/* ---- checking ---- */

static bool check_statement(const struct persistent_query *q, struct sql_error *e)
{
    const struct sql_statement *s = &q->statement;
    const char *topic = q->sink.topic;

    if (s->limit >= 0)
        return sql_fail_at(e, s->name_text, "a persistent query never ends, so it can't have a LIMIT");
    if (s->columns.n > 0)
        return sql_fail_at(e, s->columns.v[0].text,
                           "name the columns of a persistent query with AS in its SELECT");
    if (!utf8_ok(s->query))
        return sql_fail_at(e, s->name_text, "the text of a persistent query must be UTF-8");
    if (!topic_name_ok(SLICE(topic)) || strlen(topic) > NAME_LENGTH_MAX ||
        strstr(topic, STATE_PREFIX) == topic)
        return sql_fail_at(e, s->name_text,
                           "this isn't a valid topic for results: its name may have up to %d letters, "
                           "digits, '.', '_' and '-', and must not begin with " STATE_PREFIX,
                           NAME_LENGTH_MAX);
    return true;
}

/* Makes the definition of an earlier run the query's. */
static bool adopt_definition(struct persistent_query *q, const char *stored, struct sql_error *e)
{
    bool matches;

    if (!sql_definition_compare(q->database, &q->statement, stored, &matches, e))
        return false;
    if (!matches)
        return sql_store_fail_for_good(&q->store, e,
                                       "this query, or a declaration that it uses, has changed since its "
                                       "first run. Undo the change, or write to another topic");
    q->definition = arena_str(&q->arena, SLICE(stored));
    q->has_topics = true;
    return true;
}

/* A query may read only the results of queries before it, so no record can go round in a circle. */
static bool check_inputs(const struct sql_persistent_queries *all, const struct persistent_query *q,
                         struct sql_error *e)
{
    for (int i = 0; i < all->n; i++) {
        const struct persistent_query *other = all->v[i];

        for (int k = 0; k < other->inputs.n; k++)
            if (strcmp(other->inputs.v[k], q->sink.topic) == 0 ||
                strcmp(other->inputs.v[k], q->store.topic) == 0)
                return sql_fail_at(e, q->statement.name_text, "a query can't write to %s, which %s reads",
                                   other->inputs.v[k], other == q ? "it" : "a query before it");
        if (other != q && strcmp(other->sink.topic, q->sink.topic) == 0)
            return sql_fail_at(e, q->statement.name_text, "another query writes to %s", q->sink.topic);
    }
    return true;
}

/* Describes a field of the results as a sample would. A column that is passed on unchanged is compared as it is in its source. */
static struct sql_column describe_field(const struct persistent_query *q, int index)
{
    const struct sql_select *select = &q->statement.select;
    struct sql_column column = sql_continuous_info(q->continuous)->columns[index];
    const char *table, *name = column.name;

    column.is_sampled = true;
    for (int i = 0; i < select->columns.n; i++)
        if (select->columns.v[i].alias && strcmp(select->columns.v[i].alias, column.name) == 0 &&
            !sql_parse_column(&q->database->arena, select->columns.v[i].expression, &table, &name))
            return column;
    for (int i = 0; i < q->database->sources.n && column.type == SQL_TYPE_ANY; i++) {
        const struct sql_schema *schema = &q->database->sources.v[i]->schema;
        const int found = sql_schema_find(schema, SLICE(name));

        if (found >= 0)
            column.type = schema->v[found].type;
    }
    return column;
}

/* Delimited results need a declaration by the user, because the types of their fields aren't known here. */
static bool declare_results(struct persistent_query *q, struct sql_error *e)
{
    const struct sql_encoder *encoder = &q->sink.encoder;
    struct sql_source source = {
        .name = q->statement.name, .topic = q->sink.topic, .is_table = q->statement.is_table};

    if (encoder->delimiter)
        return true;
    sql_schema_init(&q->arena, &source.schema);
    for (int i = 0; i < encoder->columns.n; i++)
        if (encoder->columns.v[i].role == SQL_ROLE_FIELD &&
            source.schema.n < SQL_BUILT_IN_COLUMNS + SQL_FIELDS_MAX)
            *vector_add(&q->arena, &source.schema) = describe_field(q, encoder->columns.v[i].index);
    if (q->sink.copies_value)
        source.schema = q->database->sources.v[0]->schema;
    q->is_declared = sql_catalog_declare(q->database->catalog, &source, q->statement.name_text, e);
    return q->is_declared;
}

static bool open_database(struct sql_persistent_queries *all, struct persistent_query *q, struct sql_error *e)
{
    if ((q->database = sql_database_open(all->session, e)))
        q->database->needs_registry = true;
    return q->database;
}

static bool check_query(struct sql_persistent_queries *all, struct persistent_query *q, struct sql_error *e)
{
    const char *stored;

    if (!check_statement(q, e) || !open_database(all, q, e) ||
        !sql_store_peek(&q->store, &q->database->arena, DEFINITION_KEY, &stored, e) ||
        (stored && !adopt_definition(q, stored, e)) || !prepare_query(q, e))
        return false;
    if (!stored)
        q->definition = arena_str(&q->arena, SLICE(sql_definition_format(q->database, &q->statement)));
    q->stream_topic = arena_str(&q->arena, SLICE(sql_continuous_info(q->continuous)->topic));
    for (int i = 0; i < q->database->sources.n; i++)
        *vector_add(&q->arena, &q->inputs) = arena_str(&q->arena, SLICE(q->database->sources.v[i]->topic));
    return check_inputs(all, q, e) && sql_sink_check_topic(&q->sink, q->database, !stored, e) &&
           declare_results(q, e);
}

bool sql_persistent_add(struct sql_persistent_queries *all, struct slice text, struct sql_error *e)
{
    const struct sql_session *session = all->session;
    struct persistent_query *q = heap_alloc(session->heap, sizeof(*q));

    *vector_add(session->heap, all) = q;
    arena_init(&q->arena, session->heap, SIZE_MAX);
    arena_init(&q->scratch, session->heap, SIZE_MAX);
    if (!sql_statement_parse(&q->arena, text, &q->statement, e))
        return false;

    const char *topic =
        q->statement.properties.kafka_topic ? q->statement.properties.kafka_topic : q->statement.name;

    q->sink = (struct sql_sink){.topic = topic, .store = &q->store, .scratch = &q->scratch};
    q->store =
        (struct sql_store){.heap = session->heap,
                           .cluster = session->cluster,
                           .output = all->output,
                           .topic = arena_printf(&q->arena, STATE_PREFIX "%s", topic),
                           .results_topic = topic,
                           .directory = all->state_dir,
                           .owner = all->n > 1 ? all->v[0]->store.owner : sql_owner_new(session->cluster)};

    const bool ok = check_query(all, q, e) || fail_query(q, e);

    close_query(q);
    return ok;
}

void sql_persistent_clear(struct sql_persistent_queries *all)
{
    for (int i = 0; i < all->n; i++) {
        struct persistent_query *q = all->v[i];

        if (q->is_declared)
            sql_catalog_forget(all->session->catalog, q->statement.name);
        arena_drop(&q->arena);
        arena_drop(&q->scratch);
        heap_free(all->session->heap, q);
    }
    vector_drop(all->session->heap, all);
}

/* ---- starting ---- */

/* The broker that was asked may not know a new topic yet. */
static bool fail_missing(const char *topic, struct sql_error *e)
{
    sql_fail(e, "there is no topic %s", topic);
    e->retriable = true;
    return false;
}

/* Unless the statement says otherwise, the results have as many partitions and replicas as the input. */
static bool create_topics(struct persistent_query *q, struct sql_error *e)
{
    const struct sql_topic_properties *given = &q->statement.properties;
    struct property policy = {.name = "cleanup.policy",
                              .value = q->statement.is_table ? "compact" : "delete"};
    struct sql_topics topics = {0};
    struct sql_topic results = {0};

    if (!sql_cluster_list_topics(q->store.cluster, &q->scratch, &topics, e))
        return false;
    for (int i = 0; i < topics.n; i++)
        if (strcmp(topics.v[i].name, q->stream_topic) == 0)
            results = (struct sql_topic){q->sink.topic,
                                         given->partitions ? given->partitions : topics.v[i].partitions,
                                         given->replicas ? given->replicas : topics.v[i].replicas};
    arena_reset(&q->scratch);
    if (!results.name)
        return fail_missing(q->stream_topic, e);
    q->has_topics =
        sql_cluster_create_topic(q->store.cluster, &results, &(struct properties){.v = &policy, .n = 1}, e) &&
        sql_store_create_topic(&q->store, results.replicas, e);
    return q->has_topics;
}

/* The checks of check_query() are repeated, because only now no other process can change the state. A new definition gets a transaction
 * of its own, so that it is the first row in the topic, and is there before any result. */
static bool settle_definition(struct persistent_query *q, struct sql_error *e)
{
    const char *stored;

    if (!sql_store_get(&q->store, &q->database->arena, DEFINITION_KEY, &stored, e) ||
        !sql_sink_check_topic(&q->sink, q->database, !stored, e))
        return false;
    if (!stored)
        return sql_store_put(&q->store, DEFINITION_KEY, q->definition, e) && sql_store_commit(&q->store, e);
    return strcmp(stored, q->definition) == 0 || adopt_definition(q, stored, e);
}

static bool start_query(struct sql_persistent_queries *all, struct persistent_query *q, struct sql_error *e)
{
    struct sql_cluster *cluster = q->store.cluster;
    int32_t input_partitions, partitions;

    if (!open_database(all, q, e) || (!q->has_topics && !create_topics(q, e)) ||
        !sql_store_open(&q->store, e) || !settle_definition(q, e) || !prepare_query(q, e) ||
        !sql_positions_load(&q->store, &q->database->arena, q->stream_topic, &q->saved, e) ||
        !sql_cluster_count_partitions(cluster, q->stream_topic, &input_partitions, e) ||
        !sql_cluster_count_partitions(cluster, q->sink.topic, &partitions, e))
        return false;
    if (partitions == 0 || input_partitions == 0)
        return fail_missing(partitions == 0 ? q->sink.topic : q->stream_topic, e);
    q->watched_ms = sql_cluster_monotonic_ms(cluster);
    q->sink.same_partitions = partitions == input_partitions ? partitions : 0;

    const struct sql_continuous_options options = {
        .state = q->store.db, .positions = q->saved, .emit = sql_sink_write, .arg = &q->sink};

    if (!sql_continuous_start(q->continuous, &options, e))
        return false;
    all->output->notice(
        all->output, arena_printf(&q->database->arena, "%s: running from %s; the results go to the topic %s",
                                  q->statement.name,
                                  q->saved.n > 0 ? "where it had stopped" : "the beginning", q->sink.topic));
    return true;
}

/* ---- running ---- */

static bool is_input_behind(const struct sql_persistent_queries *all, const struct persistent_query *q)
{
    for (int i = 0; i < all->n; i++)
        if (strcmp(all->v[i]->sink.topic, q->stream_topic) == 0)
            return !all->v[i]->has_caught_up;
    return false;
}

static bool feeds_another_query(const struct sql_persistent_queries *all, const struct persistent_query *q)
{
    for (int i = 0; i < all->n; i++)
        if (strcmp(all->v[i]->stream_topic, q->sink.topic) == 0)
            return true;
    return false;
}

/* Sets `has_caught_up` if the last commit has completed the history. Brokers may confirm a commit before readers can see its records,
 * but they accept the next transaction only afterwards. That is why this function commits once more. */
static bool update_caught_up(struct persistent_query *q, struct sql_error *e)
{
    if (q->history.n == 0 && !sql_ranges_find(q->database, q->stream_topic, &q->history, e))
        return false;
    for (int i = 0; i < q->history.n; i++) {
        const int64_t next_offset = i < q->saved.n ? q->saved.v[i].next_offset : 0;

        if (next_offset >= 0 && next_offset < q->history.v[i].end)
            return true;
    }
    q->has_caught_up = true;
    return sql_store_commit(&q->store, e);
}

/* A reader notices that its topic is deleted, unless the topic is created and filled again while the process is paused or cut off. */
static bool check_input_after_pause(struct persistent_query *q, struct sql_error *e)
{
    const bool ok = sql_cluster_monotonic_ms(q->store.cluster) - q->watched_ms < PAUSE_MS ||
                    sql_positions_check(&q->store, &q->scratch, q->stream_topic, &q->saved, e);

    arena_reset(&q->scratch);
    q->watched_ms = sql_cluster_monotonic_ms(q->store.cluster);
    return ok;
}

/* Every result has moved a position or changed a group. So a store without changes has no results to commit either. */
static bool commit_query(struct persistent_query *q, struct sql_error *e)
{
    if (!sql_positions_save(&q->store, &q->database->arena, sql_continuous_positions(q->continuous),
                            &q->saved, e))
        return false;
    if (sql_store_has_changes(&q->store)) {
        if (!sql_store_commit(&q->store, e))
            return false;
        q->commit_due_ms = sql_cluster_monotonic_ms(q->store.cluster) + COMMIT_INTERVAL_MS;
    } else if (sql_cluster_monotonic_ms(q->store.cluster) < q->owner_due_ms) {
        return true;
    } else if (!sql_store_check_owner(&q->store, e)) {
        return false;
    }
    q->owner_due_ms = sql_cluster_monotonic_ms(q->store.cluster) + OWNER_INTERVAL_MS;
    return true;
}

/* Gives notice if the query is behind. That is only information, so an error is ignored. */
static void report_lag(struct persistent_query *q, struct sql_output *output)
{
    int64_t *ends = arena_alloc(&q->scratch, q->saved.n * sizeof(*ends));
    struct sql_error ignored;
    long long lag = 0;

    if (sql_cluster_find_offsets(q->store.cluster, q->stream_topic, q->saved.n, SQL_LAST_STABLE, ends,
                                 &ignored))
        for (int i = 0; i < q->saved.n; i++)
            lag += q->saved.v[i].next_offset < 0 ? 0 : ends[i] - q->saved.v[i].next_offset;
    if (lag >= REPORTED_LAG_MIN)
        output->notice(output, arena_printf(&q->scratch, "%s: about %lld records of %s are still to be read",
                                            q->statement.name, lag, q->stream_topic));
    q->lag_due_ms = sql_cluster_monotonic_ms(q->store.cluster) + LAG_INTERVAL_MS;
}

static enum sql_step step_query(struct sql_persistent_queries *all, struct persistent_query *q,
                                struct sql_error *e)
{
    const bool is_behind = is_input_behind(all, q);
    const enum sql_step step = sql_continuous_step(q->continuous, is_behind, e);

    if (step == SQL_STEP_FAILED || sql_cluster_monotonic_ms(q->store.cluster) < q->commit_due_ms)
        return step;
    if (!check_input_after_pause(q, e) || !commit_query(q, e))
        return SQL_STEP_FAILED;
    if (!is_behind && !q->has_caught_up && feeds_another_query(all, q) && !update_caught_up(q, e))
        return SQL_STEP_FAILED;
    sql_continuous_report(q->continuous, all->output, false);
    if (sql_cluster_monotonic_ms(q->store.cluster) >= q->lag_due_ms)
        report_lag(q, all->output);
    return step;
}

/* Returns only with an error. */
static bool run_queries(struct sql_persistent_queries *all, struct sql_error *e)
{
    struct sql_cluster *cluster = all->session->cluster;

    for (int i = 0; i < all->n; i++)
        if (!start_query(all, all->v[i], e))
            return fail_query(all->v[i], e);
    while (!sql_cluster_is_interrupted(cluster)) {
        bool has_more = false;

        for (int i = 0; i < all->n; i++) {
            const enum sql_step step = step_query(all, all->v[i], e);

            if (step == SQL_STEP_FAILED)
                return fail_query(all->v[i], e);
            has_more |= step == SQL_STEP_MORE;
        }
        if (!has_more)
            sql_cluster_wait(cluster, COMMIT_INTERVAL_MS);
    }
    return sql_fail_interrupted(e);
}

static bool wait_to_retry(struct sql_persistent_queries *all, int delay_ms, struct sql_error *e)
{
    struct sql_cluster *cluster = all->session->cluster;
    const int64_t end_ms = sql_cluster_monotonic_ms(cluster) + delay_ms;
    char notice[sizeof(e->message) + 40];

    snprintf(notice, sizeof(notice), "%s; trying again in %d s", e->message, delay_ms / 1000);
    all->output->notice(all->output, notice);
    while (!sql_cluster_is_interrupted(cluster) && sql_cluster_monotonic_ms(cluster) < end_ms)
        sql_cluster_wait(cluster, COMMIT_INTERVAL_MS);
    return !sql_cluster_is_interrupted(cluster) || sql_fail_interrupted(e);
}

bool sql_persistent_run(struct sql_persistent_queries *all, struct sql_error *e)
{
    struct sql_cluster *cluster = all->session->cluster;
    int delay_ms = 0;

    if (all->n == 0)
        return true;
    do {
        const int64_t began_ms = sql_cluster_monotonic_ms(cluster);

        run_queries(all, e);
        for (int i = 0; i < all->n; i++) {
            if (all->v[i]->continuous && e->interrupted)
                sql_continuous_report(all->v[i]->continuous, all->output, true);
            close_query(all->v[i]);
        }
        if (delay_ms == 0 || sql_cluster_monotonic_ms(cluster) - began_ms > RETRY_MAX_MS)
            delay_ms = RETRY_MIN_MS;
        else if (delay_ms < RETRY_MAX_MS)
            delay_ms *= 2;
    } while (e->retriable && wait_to_retry(all, delay_ms, e));
    return false;
}
