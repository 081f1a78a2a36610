/* ASSERT TOPIC and ASSERT SCHEMA, with which a script waits for something that another program creates or
 * deletes. */
#include "base/text/text.h"
#include "sql/common/registry.h"
#include "sql/statements/statements.h"
#include <inttypes.h>

enum { DEFAULT_TIMEOUT_MS = 1000, RETRY_MS = 100 };

static const char *asserted_name(const struct sql_statement *s)
{
    return s->name.written ?: s->name.text;
}

/* Sets *mismatch to a message if the topic differs from the statement's PARTITIONS or REPLICAS. */
static bool compare_topic(struct sql_run *r, const struct sql_topic *topic, const char **mismatch)
{
    each (property, r->statement->properties) {
        const bool is_partitions = strcmp(property->name.text, "PARTITIONS") == 0;
        const int actual = is_partitions ? topic->partitions : topic->replicas;
        int64_t expected;

        if (!is_partitions && strcmp(property->name.text, "REPLICAS") != 0)
            return sql_fail_at(r->e, property->name.place, "ASSERT TOPIC takes only PARTITIONS and REPLICAS");
        if (!slice_int(SLICE(property->value), 1, INT32_MAX, &expected))
            return sql_fail_at(r->e, property->name.place, "%s takes a positive number", property->name.text);
        if (topic->partitions > 0 && actual != expected)
            *mismatch =
                arena_printf(r->arena, "the topic %s has %s=%d", topic->name, property->name.text, actual);
    }
    return true;
}

static bool look_for_topic(struct sql_run *r, bool *exists, const char **mismatch)
{
    struct sql_topic topic;

    if (!sql_describe_topic(r, asserted_name(r->statement), &topic))
        return false;
    *exists = topic.partitions > 0;
    return compare_topic(r, &topic, mismatch);
}

/* A server asks the registry with its own login. So the caller needs the right to describe the subject's
 * topic, such as `orders` for the subject orders-value. */
static bool look_for_schema(struct sql_run *r, bool *exists)
{
    const char *subject = asserted_name(r->statement);

    if (subject) {
        const char *dash = strrchr(subject, '-');
        const bool has_suffix = dash && (strcmp(dash, "-key") == 0 || strcmp(dash, "-value") == 0);
        const char *topic =
            has_suffix ? arena_printf(r->arena, "%.*s", (int)(dash - subject), subject) : subject;

        if (!sql_check_right(r, SQL_RIGHT_DESCRIBE, topic))
            return false;
    }
    return sql_registry_has(r->cluster, subject, r->statement->schema_id, exists, r->e);
}

/* Returns a text such as "the schema 7 of the subject orders-value". */
static const char *describe_asserted(struct arena *a, const struct sql_statement *s)
{
    if (s->kind == SQL_STATEMENT_ASSERT_TOPIC)
        return arena_printf(a, "the topic %s", asserted_name(s));
    if (!s->schema_id)
        return arena_printf(a, "the subject %s", asserted_name(s));
    if (!s->name.text)
        return arena_printf(a, "the schema %" PRId32, s->schema_id);
    return arena_printf(a, "the schema %" PRId32 " of the subject %s", s->schema_id, asserted_name(s));
}

/* Checks the assertion once, and sets *holds. The outcome's message says what was found. */
static bool check_assertion(struct sql_run *r, bool *holds)
{
    const struct sql_statement *s = r->statement;
    const char *mismatch = NULL;
    bool exists;

    if (!(s->kind == SQL_STATEMENT_ASSERT_TOPIC ? look_for_topic(r, &exists, &mismatch)
                                                : look_for_schema(r, &exists)))
        return false;
    *holds = s->is_negated ? !exists : exists && !mismatch;
    r->outcome->message =
        arena_printf(r->arena, exists ? "%s exists" : "%s does not exist", describe_asserted(r->arena, s));
    if (mismatch)
        r->outcome->message = mismatch;
    return true;
}

/* On a server, a request that waits mustn't keep a turn of the short requests, so it counts as a scan. */
static bool wait_for_next_attempt(struct sql_run *r)
{
    const struct sql_options *options = &r->session->options;

    if (options->before_scan && !options->before_scan(options->user, r->e))
        return false;
    r->output->progress(r->output, &(struct sql_progress){.records = -1, .total = -1});
    return sql_cluster_sleep_until(r->cluster, sql_cluster_monotonic_ms(r->cluster) + RETRY_MS) ||
           sql_fail_interrupted(r->e);
}

bool sql_run_assert(struct sql_run *r)
{
    const int64_t timeout_ms =
        r->statement->timeout_ms == SQL_UNSET ? DEFAULT_TIMEOUT_MS : r->statement->timeout_ms;
    const int64_t began_ms = sql_cluster_monotonic_ms(r->cluster);
    struct arena scratch; /* An assertion may wait for hours, and each attempt lists all topics. */
    bool holds = false;
    bool ok = true;

    arena_init(&scratch, r->arena->heap, SIZE_MAX);
    while (ok) {
        struct sql_run attempt = *r;

        arena_reset(&scratch);
        attempt.arena = &scratch;
        ok = check_assertion(&attempt, &holds);
        if (holds || sql_cluster_monotonic_ms(r->cluster) - began_ms >= timeout_ms)
            break;
        ok = ok && wait_for_next_attempt(r);
    }
    r->outcome->message = ok ? arena_str(r->arena, SLICE(r->outcome->message)) : NULL;
    r->outcome->is_assertion_false = ok && !holds;
    arena_drop(&scratch);
    return ok &&
           (holds || sql_fail_at(r->e, r->statement->text, "the assertion fails: %s", r->outcome->message));
}
