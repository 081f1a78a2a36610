/* Which of ksqlDB's properties SET takes. Those that only tune Kafka Streams or ksqlDB's server are accepted
 * and forgotten. */
#include "sql/statements/settings.h"
#include "base/text/text.h"
#include "metadata/topic_name.h"
#include "sql/once/query.h"
#include "sql/syntax/parse.h"
#include <fnmatch.h>
#include <stdio.h>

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

/* The other properties that ksqlDB knows, as patterns. The first row that matches a name counts. */

/* These switches are accepted with the one value that describes what weir does. */
static const char *const switches[][2] = {
    {"*isolation.level", "read_committed"},
    {"ksql.cast.strings.preserve.nulls", "true"},
    {"ksql.create.or.replace.enabled", "true"},
    {"ksql.create.topic.inherit.source.replicas.enabled", "true"},
    {"ksql.fail.on.deserialization.error", "false"},
    {"ksql.fail.on.production.error", "false"},
    {"ksql.functions.substring.legacy.args", "false"},
    {"ksql.headers.columns.enabled", "true"},
    {"ksql.insert.into.values.enabled", "true"},
    {"ksql.json_sr.converter.deserializer.enabled", "true"},
    {"ksql.lambdas.enabled", "true"},
    {"ksql.nested.error.set.null", "true"},
    {"ksql.new.query.planner.enabled", "false"},
    {"ksql.pull.queries.enable", "true"},
    {"ksql.suppress.enabled", "true"},
    {"ksql.timestamp.throw.on.invalid", "false"},
    {"ksql.windowed.session.key.legacy", "false"},
    {0},
};

static const struct {
    enum sql_property_use use;
    const char *patterns;
} without_effect[] = {
    /* In ksqlDB, these would change which records are read, what a query computes, or where it writes. */
    {SQL_PROPERTY_CHECKED,
     "*timestamp.extractor *exception.handler* *interceptor.classes *serde* *serializer "
     "*partitioner.class *partitioner.ignore.keys processor.wrapper.class "
     "default.client.supplier errors.dead.letter.* ksql.functions.*"},
    /* These would restrict the server's users, for which weir has only ACLs. */
    {SQL_PROPERTY_CHECKED, "ksql.hidden.topics ksql.readonly.topics ksql.properties.overrides.*list "
                           "ksql.security.extension.class"},
    {SQL_PROPERTY_IGNORED, "*.ms *.bytes *.size *.seconds"},
    {SQL_PROPERTY_OF_SERVER, "*bootstrap.servers *security.* *sasl.* *ssl.* config.providers* enable.fips* "
                             "ksql.access.* ksql.schema.registry.* ksql.service.id"},
    /* Kafka's clients */
    {SQL_PROPERTY_IGNORED, "*acks *retries *compression.* *max.poll.records admin.* *.consumer.* client.* "
                           "allow.* buffer.memory* check.crcs enable.* exclude.internal.topics group.* "
                           "internal.* max.in.flight.* metadata.* metric* partition.* partitioner.* share.* "
                           "transaction*"},
    /* Kafka Streams */
    {SQL_PROPERTY_IGNORED, "__emit.* acceptable.recovery.lag application.* buffered.records.per.partition "
                           "built.in.* *dsl.store* ensure.* max.warmup.replicas num.* processing.guarantee "
                           "rack.* replication.factor rocksdb.* state.dir task.* topic.* topology.* "
                           "upgrade.from"},
    /* ksqlDB's own machinery */
    {SQL_PROPERTY_IGNORED, "ksql.authorization.cache.* ksql.client.* ksql.connect.* ksql.deployment.type "
                           "ksql.endpoint.* ksql.error.* ksql.extension.dir ksql.internal.* ksql.kafka.* "
                           "ksql.metastore.* ksql.metrics.* ksql.persistent.prefix ksql.properties.* "
                           "ksql.proxy.* ksql.query* ksql.resource.* ksql.runtime.* ksql.shared.* "
                           "ksql.sink.window.* ksql.source.table.* ksql.suppress.buffer.* ksql.transient.* "
                           "ksql.udf* request.ksql.*"},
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

/* Returns the name without the prefixes that hand a property on to Kafka Streams and to its clients. */
static const char *plain_name(const char *name)
{
    static const char *const prefixes[] = {"ksql.streams.", "main.consumer.", "consumer.", "producer.", NULL};
    const char *plain = name;

    for (const char *const *prefix = prefixes; *prefix; prefix++)
        plain = skip_prefix(plain, *prefix);
    return strcasecmp(plain, "statestore.cache.max.bytes") == 0 ? "cache.max.bytes.buffering" : plain;
}

static const struct setting *find_setting(const char *name)
{
    for (const struct setting *s = known; s->name; s++)
        if (strcasecmp(s->name, plain_name(name)) == 0)
            return s;
    return NULL;
}

/* Returns the only value that a switch may have, or NULL if the property is no switch. */
static const char *value_of_switch(const char *name)
{
    for (int i = 0; switches[i][0]; i++)
        if (fnmatch(switches[i][0], plain_name(name), FNM_CASEFOLD) == 0)
            return switches[i][1];
    return NULL;
}

enum sql_property_use sql_property_use(const char *name)
{
    char pattern[64];

    if (find_setting(name) || value_of_switch(name))
        return SQL_PROPERTY_CHECKED;
    for (int i = 0; without_effect[i].patterns; i++)
        for (struct slice rest = SLICE(without_effect[i].patterns), word; slice_cut(&rest, ' ', &word);) {
            snprintf(pattern, sizeof(pattern), "%.*s", STR(word));
            if (fnmatch(pattern, plain_name(name), FNM_CASEFOLD) == 0)
                return without_effect[i].use;
        }
    return SQL_PROPERTY_UNKNOWN;
}

bool sql_settings_put(struct heap *heap, struct properties *settings, const char *name, const char *value,
                      struct sql_error *e)
{
    const struct setting *setting = find_setting(name);
    const char *only_value = value_of_switch(name);
    struct slice checked = value ? SLICE(value) : SLICE_NULL;

    if (setting) {
        if (value && !check_value(setting, &checked, e))
            return false;
        put(heap, settings, setting->name, checked);
        return true;
    }
    if (only_value)
        return !value || strcasecmp(value, only_value) == 0 ||
               sql_fail(e, "'%.200s' is always '%s' in weir", name, only_value);
    return sql_property_use(name) == SQL_PROPERTY_IGNORED ||
           sql_fail(e,
                    "the property '%.200s' isn't supported; SHOW PROPERTIES lists those that have an effect",
                    name);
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
