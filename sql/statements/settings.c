/* Which of ksqlDB's properties SET takes. Those that only tune Kafka Streams or ksqlDB's server are accepted
 * and forgotten. */
#include "sql/statements/settings.h"
#include "base/text/text.h"
#include "metadata/topic_name.h"
#include "sql/once/query.h"
#include "sql/syntax/parse.h"
#include <fnmatch.h>

enum { VARIABLES_MAX = 1000, NAME_BYTES_MAX = 255, ALL_VALUES_MIB = 1 };

#define FORMATS "KAFKA, DELIMITED, JSON, JSON_SR, AVRO, PROTOBUF, PROTOBUF_NOSR"

static const struct setting {
    const char *name, *initial;
    enum { CHOICE, NUMBER, TOPIC_PREFIX } kind;
    const char *choices;
} known[] = {
    {SQL_OFFSET_RESET, "earliest", CHOICE, "earliest, latest"},
    {"cache.max.bytes.buffering", "10000000", NUMBER, NULL},
    {"ksql.output.topic.name.prefix", "", TOPIC_PREFIX, NULL},
    {"ksql.persistence.default.format.key", "KAFKA", CHOICE, "NONE, " FORMATS},
    {"ksql.persistence.default.format.value", "", CHOICE, FORMATS},
    {"ksql.persistence.wrap.single.values", "", CHOICE, "true, false"},
    {SQL_OLD_ROWS, "false", CHOICE, "true, false"},
    {"ksql.variable.substitution.enable", "true", CHOICE, "true, false"},
    {0},
};

/* The properties that SET accepts and forgets. Each row has a pattern for the name, and the only value that
 * weir has for that property. Without a value, any is accepted, because none changes a result. */
static const char *const without_effect[][2] = {
    {"ksql.cast.strings.preserve.nulls", "true"},
    {"ksql.create.or.replace.enabled", "true"},
    {"ksql.fail.on.deserialization.error", "false"},
    {"ksql.fail.on.production.error", "false"},
    {"ksql.functions.substring.legacy.args", "false"},
    {"ksql.headers.columns.enabled", "true"},
    {"ksql.insert.into.values.enabled", "true"},
    {"ksql.lambdas.enabled", "true"},
    {"ksql.nested.error.set.null", "true"},
    {"ksql.pull.queries.enable", "true"},
    {"ksql.suppress.enabled", "true"},
    {"ksql.timestamp.throw.on.invalid", "false"},
    {"ksql.windowed.session.key.legacy", "false"},
    {"*isolation.level", "read_committed"},
    {"ksql.internal.topic.*"},
    {"ksql.new.query.planner.enabled", "false"},
    {"ksql.query.*"},
    {"ksql.runtime.*"},
    {"ksql.sink.window.*"},
    {"ksql.source.table.*"},
    {"ksql.suppress.buffer.*"},
    {"*.ms"},
    {"*.bytes"},
    {"*.size"},
    {"*acks"},
    {"*compression.type"},
    {"*max.poll.records"},
    {"*retries"},
    {"__emit.interval.ms.*"},
    {"buffered.records.per.partition"},
    {"num.standby.replicas"},
    {"num.stream.threads"},
    {"processing.guarantee"},
    {"replication.factor"},
    {"rocksdb.*"},
    {"topology.optimization"},
    {0},
};

static void remove_at(struct heap *heap, struct properties *list, int index)
{
    heap_free(heap, (char *)list->v[index].name);
    heap_free(heap, (char *)list->v[index].value);
    vector_remove(list, index, 1);
}

/* Sets a name's value in the list, or removes the name if `value` is null. */
static void put(struct heap *heap, struct properties *list, const char *name, struct slice value)
{
    for (int i = list->n - 1; i >= 0; i--)
        if (strcasecmp(list->v[i].name, name) == 0)
            remove_at(heap, list, i);
    if (value.p)
        *vector_add(heap, list) =
            (struct property){.name = heap_str(heap, SLICE(name)), .value = heap_str(heap, value)};
}

void sql_list_clear(struct heap *heap, struct properties *list)
{
    while (list->n > 0)
        remove_at(heap, list, list->n - 1);
    vector_drop(heap, list);
}

/* Checks a setting's value. A choice is also replaced by its usual spelling. */
static bool check_value(const struct setting *s, struct slice *value, struct sql_error *e)
{
    int64_t number;

    if (s->kind == NUMBER)
        return slice_int(*value, 0, INT64_MAX, &number) ||
               sql_fail(e, "'%s' takes a number that isn't negative", s->name);
    if (s->kind == TOPIC_PREFIX)
        return value->len == 0 || topic_name_ok(*value) ||
               sql_fail(e, "'%s' takes letters, digits, '.', '_' and '-'", s->name);
    for (struct slice rest = SLICE(s->choices), choice; slice_cut(&rest, ',', &choice);)
        if (slice_is_caseless(slice_trim(choice), (const char *)value->p)) {
            *value = slice_trim(choice);
            return true;
        }
    return sql_fail(e, "'%s' takes one of: %s", s->name, s->choices);
}

static const char *skip_prefix(const char *name, const char *prefix)
{
    return strncasecmp(name, prefix, strlen(prefix)) == 0 ? name + strlen(prefix) : name;
}

bool sql_settings_put(struct heap *heap, struct properties *settings, const char *name, const char *value,
                      struct sql_error *e)
{
    const char *plain = skip_prefix(skip_prefix(name, "ksql.streams."), "consumer.");
    struct slice checked = value ? SLICE(value) : SLICE_NULL;

    if (strcasecmp(plain, "statestore.cache.max.bytes") == 0)
        plain = "cache.max.bytes.buffering";
    for (const struct setting *s = known; s->name; s++) {
        if (strcasecmp(s->name, plain) != 0)
            continue;
        if (value && !check_value(s, &checked, e))
            return false;
        put(heap, settings, s->name, checked);
        return true;
    }
    for (int i = 0; without_effect[i][0]; i++) {
        const char *only = without_effect[i][1];

        if (fnmatch(without_effect[i][0], plain, FNM_CASEFOLD) == 0)
            return !value || !only || strcasecmp(value, only) == 0 ||
                   sql_fail(e, "'%.200s' is always '%s' in weir", name, only);
    }
    return sql_fail(
        e, "the property '%.200s' isn't supported; SHOW PROPERTIES lists those that have an effect", name);
}

bool sql_variables_put(struct heap *heap, struct properties *variables, const char *name, const char *value,
                       struct sql_error *e)
{
    size_t bytes = strlen(value ?: "");

    each (variable, *variables)
        bytes += strlen(variable->value);
    if (value &&
        (variables->n >= VARIABLES_MAX || strlen(name) > NAME_BYTES_MAX || bytes > ALL_VALUES_MIB << 20))
        return sql_fail(e,
                        "there may be at most %d variables, with names of %d bytes, and %d MiB in all values",
                        VARIABLES_MAX, NAME_BYTES_MAX, ALL_VALUES_MIB);
    put(heap, variables, name, value ? SLICE(value) : SLICE_NULL);
    return true;
}

bool sql_run_assignment(struct heap *heap, struct properties *settings, struct properties *variables,
                        const struct sql_statement *s, struct sql_error *e)
{
    const char *name = s->name.written ?: s->name.text;
    bool ok;

    if (s->kind == SQL_STATEMENT_SET)
        ok = sql_settings_put(heap, settings, name, s->value, e);
    else
        ok = sql_variables_put(heap, variables, name, s->value, e);
    if (!ok)
        e->place = s->name.place;
    return ok;
}

struct slice sql_variables_replace(struct arena *a, struct slice text, const struct properties *settings,
                                   const struct properties *variables, struct sql_error *e)
{
    const char *substitutes = properties_get(settings, "ksql.variable.substitution.enable");
    const struct slice plain =
        substitutes && strcmp(substitutes, "false") == 0 ? text : sql_substitute(a, text, variables);

    if (!plain.p)
        sql_fail_at(e, text, "with its variables, this statement is too long");
    return plain;
}

struct properties sql_settings_with_defaults(struct arena *a, const struct properties *settings)
{
    struct properties all = {0};

    for (const struct setting *s = known; s->name; s++) {
        const char *value = properties_get(settings, s->name);

        *vector_add(a, &all) = (struct property){.name = s->name, .value = value ?: s->initial};
    }
    return all;
}
