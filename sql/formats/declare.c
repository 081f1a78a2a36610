/* Makes a source from a CREATE statement and the properties of its WITH. */
#include "base/text/text.h"
#include "sql/formats/format.h"
#include "sql/syntax/parse.h"
#include <ctype.h>

/* The properties of WITH. Each KEY_ property directly follows its VALUE_ property, so that an enum
 * sql_column_part selects between the two: VALUE_FORMAT + SQL_IN_KEY is KEY_FORMAT. */
enum {
    KAFKA_TOPIC,
    PARTITIONS,
    REPLICAS,
    RETENTION_MS,
    TIMESTAMP,
    TIMESTAMP_FORMAT,
    FORMAT,
    WRAP_SINGLE_VALUE,
    VALUE_FORMAT,
    KEY_FORMAT,
    VALUE_DELIMITER,
    KEY_DELIMITER,
    VALUE_SCHEMA_ID,
    KEY_SCHEMA_ID,
    VALUE_SCHEMA_FULL_NAME,
    KEY_SCHEMA_FULL_NAME,
    VALUE_AVRO_SCHEMA_FULL_NAME,
    VALUE_PROTOBUF_NULLABLE_REPRESENTATION,
    KEY_PROTOBUF_NULLABLE_REPRESENTATION,
    WINDOW_TYPE,
    WINDOW_SIZE,
    CLEANUP_POLICY,
    N_PROPERTIES
};
#define NAMED(property) [property] = #property
static const char *const property_names[N_PROPERTIES] = {
    NAMED(KAFKA_TOPIC),
    NAMED(PARTITIONS),
    NAMED(REPLICAS),
    NAMED(RETENTION_MS),
    NAMED(TIMESTAMP),
    NAMED(TIMESTAMP_FORMAT),
    NAMED(FORMAT),
    NAMED(WRAP_SINGLE_VALUE),
    NAMED(VALUE_FORMAT),
    NAMED(KEY_FORMAT),
    NAMED(VALUE_DELIMITER),
    NAMED(KEY_DELIMITER),
    NAMED(VALUE_SCHEMA_ID),
    NAMED(KEY_SCHEMA_ID),
    NAMED(VALUE_SCHEMA_FULL_NAME),
    NAMED(KEY_SCHEMA_FULL_NAME),
    NAMED(VALUE_AVRO_SCHEMA_FULL_NAME),
    NAMED(VALUE_PROTOBUF_NULLABLE_REPRESENTATION),
    NAMED(KEY_PROTOBUF_NULLABLE_REPRESENTATION),
    NAMED(WINDOW_TYPE),
    NAMED(WINDOW_SIZE),
    NAMED(CLEANUP_POLICY),
};

/* A statement, and the source that is being built from it. */
struct declaration {
    struct sql_cluster *cluster;
    struct arena *arena;
    const struct sql_statement *statement;
    const struct properties *settings;
    struct sql_error *error;
    const struct sql_property *with[N_PROPERTIES]; /* NULL for a property that the statement lacks */
    struct sql_source source;
};

/* ---- single properties ---- */

static bool refuse(struct declaration *d, const struct sql_property *p, const char *why)
{
    return sql_fail_at(d->error, p->value_place, "%s %s", p->name.text, why);
}

static const char *get_setting(const struct declaration *d, const char *name)
{
    const char *value = d->settings ? properties_get(d->settings, name) : NULL;

    return value && *value ? value : NULL;
}

static struct sql_serde *serde_of(struct declaration *d, enum sql_column_part part)
{
    return part == SQL_IN_KEY ? &d->source.key : &d->source.value;
}

static struct sql_fields fields_of(struct declaration *d, enum sql_column_part part)
{
    return sql_part_fields(d->arena, &d->source, part, NULL);
}

/* Lets the property `given` stand for the property `meant`, as FORMAT does for KEY_FORMAT. */
static bool use_instead(struct declaration *d, int given, int meant)
{
    if (d->with[given] && d->with[meant])
        return refuse(d, d->with[given],
                      arena_printf(d->arena, "and %s exclude each other", property_names[meant]));
    d->with[meant] = d->with[meant] ?: d->with[given];
    return true;
}

/* Fills d->with from the statement. An unknown name is refused, with the most similar name as a hint. */
static bool sort_properties(struct declaration *d)
{
    each (p, d->statement->properties) {
        int nearest = 0;
        int distance = INT32_MAX;

        for (int k = 0; k < N_PROPERTIES; k++) {
            const int own = slice_edit_distance(SLICE(p->name.text), SLICE(property_names[k]));

            nearest = own < distance ? k : nearest;
            distance = min(own, distance);
        }
        if (distance > 0)
            return sql_fail_at(d->error, p->name.place, "there is no property %s; the most similar one is %s",
                               p->name.text, property_names[nearest]);
        d->with[nearest] = p;
    }
    return use_instead(d, FORMAT, KEY_FORMAT) && use_instead(d, FORMAT, VALUE_FORMAT) &&
           use_instead(d, VALUE_AVRO_SCHEMA_FULL_NAME, VALUE_SCHEMA_FULL_NAME);
}

/* Reads a property as a number other than 0. Sets *out to 0 if `p` is NULL. */
static bool read_number(struct declaration *d, const struct sql_property *p, int64_t min, int64_t max,
                        int64_t *out)
{
    *out = 0;
    return !p || (slice_int(slice_trim(SLICE(p->value)), min, max, out) && *out != 0) ||
           refuse(d, p,
                  arena_printf(d->arena, "must be %sa number from 1 to %lld", min < 0 ? "-1, or " : "",
                               (long long)max));
}

/* Sets *out to the position, from 1, of the property's value in `choices`, a list with commas. Leaves *out as
 * it is if `p` is NULL. */
static bool read_choice(struct declaration *d, const struct sql_property *p, const char *choices,
                        unsigned *out)
{
    struct slice rest = SLICE(choices), choice;

    if (!p)
        return true;
    for (*out = 1; slice_cut(&rest, ',', &choice); ++*out)
        if (slice_is_caseless(slice_trim(choice), p->value))
            return true;
    return refuse(d, p, arena_printf(d->arena, "must be one of %s", choices));
}

/* Reads the source's name, and the name and settings of its topic. */
static bool read_topic(struct declaration *d)
{
    struct sql_source *s = &d->source;
    const char *prefix = s->is_derived ? get_setting(d, "ksql.output.topic.name.prefix") : NULL;
    const char *policy = sql_source_cleanup_policy(s);
    int64_t partitions, replicas;

    s->name = d->statement->name.text;
    if (d->with[KAFKA_TOPIC])
        s->topic = d->with[KAFKA_TOPIC]->value;
    else
        s->topic = arena_printf(d->arena, "%s%s", prefix ?: "", s->name);
    if (!read_number(d, d->with[PARTITIONS], 1, INT32_MAX, &partitions) ||
        !read_number(d, d->with[REPLICAS], -1, INT16_MAX, &replicas) ||
        !read_number(d, d->with[RETENTION_MS], -1, INT64_MAX, &s->retention_ms))
        return false;
    s->partitions = (int32_t)partitions;
    s->replicas = replicas < 0 ? 0 : (int32_t)replicas;
    if (s->retention_ms && s->is_table && !s->window.kind)
        return refuse(d, d->with[RETENTION_MS], "is only for streams, and for tables with windows");
    return !d->with[CLEANUP_POLICY] || strcasecmp(d->with[CLEANUP_POLICY]->value, policy) == 0 ||
           refuse(d, d->with[CLEANUP_POLICY], arena_printf(d->arena, "can only be '%s' here", policy));
}

/* Reads WINDOW_TYPE and WINDOW_SIZE, which describe the windows in the topic's keys. */
static bool read_window(struct declaration *d)
{
    const struct sql_property *size = d->with[WINDOW_SIZE];
    unsigned kind = SQL_WINDOW_NONE;
    int64_t count = 1, unit_ms = 1; /* the gap of sessions isn't known, and their keys don't need it */

    if (!read_choice(d, d->with[WINDOW_TYPE], "TUMBLING, HOPPING, SESSION", &kind))
        return false;
    const bool needs_size = kind == SQL_WINDOW_TUMBLING || kind == SQL_WINDOW_HOPPING;

    if (size && !needs_size)
        return refuse(d, size, "is only for the WINDOW_TYPE 'TUMBLING' or 'HOPPING'");
    if (!size && needs_size)
        return refuse(d, d->with[WINDOW_TYPE], "needs a WINDOW_SIZE here, such as '10 SECONDS'");
    if (size) {
        struct slice unit = slice_trim(SLICE(size->value)), number;
        const bool has_unit = slice_cut(&unit, ' ', &number) && unit.len > 0;

        unit_ms = has_unit ? sql_unit_ms(slice_trim(unit)) : 0;
        if (!unit_ms || !slice_int(number, 1, (INT64_C(1) << 53) / unit_ms, &count))
            return refuse(d, size, "must be a duration, such as '10 SECONDS'");
    }
    if (kind)
        d->source.window =
            (struct sql_window){kind, count * unit_ms, count * unit_ms, SQL_UNSET, SQL_UNSET, SLICE_NULL};
    return true;
}

/* Reads TIMESTAMP and TIMESTAMP_FORMAT. TIMESTAMP names a column as a query does: exactly in quotes, and
 * otherwise in any case. If no column fits, sql_source_check() refuses the name later. */
static void read_timestamp(struct declaration *d)
{
    struct sql_source *s = &d->source;
    enum sql_fit best = SQL_FIT_NONE;

    s->timestamp_format = d->with[TIMESTAMP_FORMAT] ? d->with[TIMESTAMP_FORMAT]->value : NULL;
    if (!d->with[TIMESTAMP])
        return;
    const struct slice given = SLICE(d->with[TIMESTAMP]->value);
    const bool has_quotes = given.len > 2 && strchr("`\"", *given.p) && given.p[given.len - 1] == *given.p;
    char *text = arena_str(d->arena, has_quotes ? slice_of(given.p + 1, given.len - 2) : given);
    const struct sql_name name = {.text = text, .written = has_quotes ? NULL : d->with[TIMESTAMP]->value};

    for (char *p = text; *p && !has_quotes; p++)
        *p = (char)toupper((uint8_t)*p);
    s->timestamp_column = text;
    each (column, s->columns) {
        const enum sql_fit fit = sql_name_fit(name, &column->field);

        if (fit > best) {
            best = fit;
            s->timestamp_column = column->field.name;
        }
    }
}

/* ---- formats ---- */

static bool read_delimiter(struct declaration *d, const struct sql_property *p, struct sql_serde *serde)
{
    if (serde->kind != SQL_SERDE_DELIMITED)
        return !p || refuse(d, p, "is only for the format DELIMITED");
    serde->delimiter = serde->delimiter ?: ',';
    if (!p)
        return true;
    const char *text = p->value;
    if (strcmp(text, "TAB") == 0)
        text = "\t";
    else if (strcmp(text, "SPACE") == 0)
        text = " ";
    serde->delimiter = *text;
    return (strlen(text) == 1 && isascii(*text) && !strchr("\"\r\n", *text)) ||
           refuse(d, p, "must be 'TAB', 'SPACE', or one ASCII character that is no quote");
}

/* Returns the name that ksqlDB gives the Avro record of a source's key: PageViewsKey for PAGE_VIEWS. */
static const char *name_avro_key(struct arena *a, const char *source_name)
{
    char *name = arena_str(a, SLICE(source_name)), *to = name;

    for (const uint8_t *p = (const uint8_t *)source_name; *p; p++)
        if (to == name ? isalpha(*p) : isalnum(*p)) {
            *to = (char)(to == name || p[-1] == '_' ? toupper(*p) : tolower(*p));
            to++;
        }
    return arena_printf(a, "io.confluent.ksql.avro_schemas.%.*sKey", (int)(to - name), name);
}

/* Reads the format of the key or the value, and that format's properties. If a query's result keeps the
 * format of its input, it inherits what it inherits in ksqlDB: the delimiter of DELIMITED, the schema's name
 * of PROTOBUF, and the representation of NULLs of PROTOBUF_NOSR. */
static bool read_serde(struct declaration *d, enum sql_column_part part, const char *default_format)
{
    const struct sql_property *const *with = d->with + part; /* For the key, VALUE_… now selects KEY_…. */
    const struct sql_property *format = with[VALUE_FORMAT];
    const struct sql_property *name = with[VALUE_SCHEMA_FULL_NAME];
    const struct sql_property *nullables = with[VALUE_PROTOBUF_NULLABLE_REPRESENTATION];
    const char *format_name = format ? format->value : default_format;
    struct sql_serde *serde = serde_of(d, part);
    enum sql_serde_kind kind;
    int64_t id;

    if (!sql_serde_by_name(format_name, &kind))
        return sql_fail_at(d->error, format ? format->value_place : SLICE_NULL,
                           "there is no format %s; use JSON, JSON_SR, AVRO, PROTOBUF, PROTOBUF_NOSR, "
                           "DELIMITED, KAFKA or NONE",
                           format_name);
    if (kind != serde->kind)
        *serde = (struct sql_serde){.kind = kind};
    if ((name || with[VALUE_SCHEMA_ID]) && !sql_format_of(kind)->uses_registry)
        return refuse(d, name ?: with[VALUE_SCHEMA_ID], "is only for the formats AVRO, PROTOBUF and JSON_SR");
    if (nullables && kind != SQL_SERDE_PROTOBUF && kind != SQL_SERDE_PROTOBUF_NOSR)
        return refuse(d, nullables, "is only for the formats PROTOBUF and PROTOBUF_NOSR");
    if (name && slice_trim(SLICE(name->value)).len == 0)
        return refuse(d, name, "can't be empty");
    if (!read_number(d, with[VALUE_SCHEMA_ID], 1, INT32_MAX, &id))
        return false;
    serde->schema_id = (int32_t)id;
    if (name)
        serde->schema_name = arena_str(d->arena, slice_trim(SLICE(name->value)));
    else if (kind == SQL_SERDE_AVRO && part == SQL_IN_KEY)
        serde->schema_name = name_avro_key(d->arena, d->source.name);
    else if (kind != SQL_SERDE_PROTOBUF || id)
        serde->schema_name = NULL;
    if (kind == SQL_SERDE_PROTOBUF)
        serde->nullables = SQL_NULL_AS_ZERO;
    return read_delimiter(d, with[VALUE_DELIMITER], serde) &&
           read_choice(d, nullables, "OPTIONAL, WRAPPER", &serde->nullables);
}

/* Decides whether the key or the value is its only column itself, or an object around that column. A part
 * without columns is treated like one with a single column, because its schema may still give it one. */
static bool choose_wrapping(struct declaration *d, enum sql_column_part part)
{
    enum { WRAPPED = 1, UNWRAPPED }; /* the positions in "true, false" */
    struct sql_serde *serde = serde_of(d, part);
    const struct sql_format *format = sql_format_of(serde->kind);
    const struct sql_fields fields = fields_of(d, part);
    const struct sql_property *p = part == SQL_IN_VALUE ? d->with[WRAP_SINGLE_VALUE] : NULL;
    const char *setting = fields.n == 1 ? get_setting(d, "ksql.persistence.wrap.single.values") : NULL;
    unsigned choice = part == SQL_IN_KEY || !format->can_wrap || (setting && !slice_is_true(SLICE(setting)))
                          ? UNWRAPPED
                          : WRAPPED;

    if (!read_choice(d, p, "true, false", &choice))
        return false;
    if (p && !(choice == WRAPPED ? format->can_wrap : format->can_unwrap))
        return refuse(d, p, arena_printf(d->arena, "can't be %s in the format %s", p->value, format->name));
    if (p && fields.n > 1)
        return refuse(d, p, "is only for a value with a single column");
    /* A DELIMITED line is the same either way. Protobuf has only messages, so only a STRUCT can be
     * unwrapped. */
    serde->is_unwrapped =
        choice == UNWRAPPED && format->can_unwrap && fields.n <= 1 && serde->kind != SQL_SERDE_DELIMITED &&
        (serde->kind != SQL_SERDE_PROTOBUF_NOSR || (fields.n == 1 && fields.v[0].type->kind == SQL_STRUCT));
    return true;
}

/* Returns the SQL type of the key's or the value's schema in the registry, or NULL with an error. */
static const struct sql_type *fetch_type(struct declaration *d, enum sql_column_part part)
{
    struct sql_serde *serde = serde_of(d, part);
    const char *which = serde->schema_id ? arena_printf(d->arena, "with the id %d", serde->schema_id)
                                         : arena_printf(d->arena, "in the subject %s",
                                                        sql_part_subject(d->arena, &d->source, part));
    struct sql_schema schema;

    if (!sql_schema_find(d->cluster, d->arena, &d->source, part, &schema, d->error))
        return NULL;
    if (!schema.parsed)
        sql_fail(d->error, "the registry has no schema %s; register one, or declare the columns of the %s",
                 which, sql_part_name(part));
    else if (sql_serde_for_schema(schema.type) != serde->kind)
        sql_fail(d->error, "the schema %s is for the format %s, and not for %s", which,
                 sql_serde_name(sql_serde_for_schema(schema.type)), sql_serde_name(serde->kind));
    else
        return sql_schema_type(d->arena, &schema, serde, SLICE_NULL, d->error);
    return NULL;
}

/* Checks the complete source, and returns a copy of it. A schema that is to be made from the columns is tried
 * here, so that the statement fails, and not the first record. */
static struct sql_source *finish(struct declaration *d)
{
    read_timestamp(d);
    if (!sql_source_check(d->arena, &d->source, d->error))
        return NULL;
    for (enum sql_column_part part = SQL_IN_VALUE; part <= SQL_IN_KEY; part++) {
        const struct sql_serde *serde = serde_of(d, part);
        const struct sql_format *format = sql_format_of(serde->kind);
        const bool needs_own_schema =
            format->print_schema && !serde->schema_id && (d->source.is_derived || !format->uses_registry);

        if (needs_own_schema && !sql_schema_make(d->arena, &d->source, part, d->error))
            return NULL;
    }
    return sql_source_copy(d->arena, &d->source);
}

/* ---- CREATE STREAM and CREATE TABLE ---- */

static bool add_declared_columns(struct declaration *d)
{
    each (c, d->statement->columns) {
        const bool is_key = c->constraint == SQL_KEY || c->constraint == SQL_PRIMARY_KEY;

        if (is_key && d->source.is_table != (c->constraint == SQL_PRIMARY_KEY))
            return sql_fail_at(
                d->error, c->name.place,
                "the key of a table is declared with PRIMARY KEY, and that of a stream with KEY");
        enum sql_column_part part = SQL_IN_HEADERS;

        if (is_key)
            part = SQL_IN_KEY;
        else if (c->constraint == SQL_PLAIN)
            part = SQL_IN_VALUE;
        *vector_add(d->arena, &d->source.columns) = (struct sql_column){
            .field = {.name = c->name.text, .type = c->type}, .part = part, .header = c->header};
    }
    return true;
}

/* Takes the columns of the key or the value from the schema registry, if the statement declares none. */
static bool add_registered_columns(struct declaration *d, enum sql_column_part part)
{
    struct sql_serde *serde = serde_of(d, part);

    if (fields_of(d, part).n > 0)
        return !serde->schema_id ||
               refuse(d, d->with[VALUE_SCHEMA_ID + part], "gives the columns, so they can't be declared too");
    if (!sql_format_of(serde->kind)->uses_registry)
        return true;
    const struct sql_type *type = fetch_type(d, part);

    if (!type)
        return false;
    if (!serde->is_unwrapped && type->fields.n == 0)
        return sql_fail(
            d->error,
            "the schema of the %s has no fields; WRAP_SINGLE_VALUE=false makes a whole value one column",
            sql_part_name(part));
    sql_part_add_columns(d->arena, &d->source, part, type);
    serde->is_from_subject = !serde->schema_id;
    return true;
}

/* Takes the value's columns from sample records, except for names that are declared. A statement without any
 * column also gets ROWKEY, the sample's first column, unless it names the key's format or a window. */
static bool add_sampled_columns(struct declaration *d)
{
    struct sql_source *s = &d->source;
    const bool takes_key = s->columns.n == 0 && !d->with[KEY_FORMAT] && !s->window.kind;
    const struct sql_source *found = sql_source_infer(d->cluster, d->arena, s->topic, d->error);
    const int n_declared = s->columns.n;

    if (!found || found->value.kind == SQL_SERDE_KAFKA)
        return found;
    s->value = found->value;
    s->key = takes_key ? found->key : s->key;
    for (int i = takes_key ? 0 : 1; i < found->columns.n; i++) {
        int at = 0;

        while (at < n_declared &&
               strcasecmp(s->columns.v[at].field.name, found->columns.v[i].field.name) != 0)
            at++;
        if (at == n_declared)
            *vector_add(d->arena, &s->columns) = found->columns.v[i];
    }
    return true;
}

static bool declare_part(struct declaration *d, enum sql_column_part part, const char *default_format)
{
    const char *setting =
        get_setting(d, arena_printf(d->arena, "ksql.persistence.default.format.%s", sql_part_name(part)));

    return read_serde(d, part, setting ?: default_format) && choose_wrapping(d, part) &&
           add_registered_columns(d, part);
}

struct sql_source *sql_source_declare(struct sql_cluster *c, struct arena *a,
                                      const struct sql_statement *statement,
                                      const struct properties *settings, struct sql_error *e)
{
    struct declaration d = {
        c,        a, statement,
        settings, e, .source = {.is_table = statement->is_table, .is_read_only = statement->is_source}};

    if (!sort_properties(&d) || !read_window(&d) || !read_topic(&d) || !add_declared_columns(&d) ||
        !declare_part(&d, SQL_IN_KEY, "KAFKA") || !declare_part(&d, SQL_IN_VALUE, "JSON"))
        return NULL;
    if (d.source.value.kind == SQL_SERDE_JSON && fields_of(&d, SQL_IN_VALUE).n == 0 &&
        !add_sampled_columns(&d))
        return NULL;
    if (fields_of(&d, SQL_IN_VALUE).n == 0 && d.source.value.kind == SQL_SERDE_JSON)
        d.source.value.is_unwrapped = false; /* Otherwise each row would be written as a tombstone. */
    if (d.source.columns.n > 0)
        return sql_source_choose_readers(c, a, &d.source, e) ? finish(&d) : NULL;
    sql_fail_at(
        e, statement->name.place,
        "declare the columns of %s; they can only be left out if its topic has schemas or JSON records",
        d.source.name);
    return NULL;
}

/* ---- CREATE … AS SELECT ---- */

/* Checks that the schema which KEY_SCHEMA_ID or VALUE_SCHEMA_ID names has room for the query's columns. */
static bool check_given_schema(struct declaration *d, enum sql_column_part part)
{
    const struct sql_serde *serde = serde_of(d, part);

    if (!serde->schema_id)
        return true;
    const struct sql_type *whole = fetch_type(d, part);
    const struct sql_type *own = sql_part_type(d->arena, serde, fields_of(d, part));

    return whole && (sql_type_covers(d->arena, whole, own) ||
                     sql_fail(d->error, "the query's %s is %s, but the schema with the id %d has %s",
                              sql_part_name(part), sql_type_text(d->arena, own), serde->schema_id,
                              sql_type_text(d->arena, whole)));
}

static bool has_room_for(enum sql_serde_kind kind, struct sql_fields fields)
{
    each (field, fields)
        if (sql_format_of(kind)->refused_kinds >> field->type->kind & 1)
            return false;
    return kind != SQL_SERDE_KAFKA || fields.n <= 1;
}

/* Sets *is_kept if the query's result passes on a sampled, unwrapped key or value as it was, and so can keep
 * its format. Such a column is recognized by the type of its schema, or without a schema by its name. */
static bool check_kept(struct declaration *d, enum sql_column_part part, bool *is_kept)
{
    const struct sql_serde *serde = serde_of(d, part);
    const struct sql_fields fields = fields_of(d, part);
    const bool is_chosen = d->with[VALUE_FORMAT + part] || d->with[VALUE_SCHEMA_ID + part] ||
                           (part == SQL_IN_VALUE && d->with[WRAP_SINGLE_VALUE]);

    *is_kept = false;
    if (is_chosen || !serde->is_sampled || !serde->is_unwrapped || fields.n != 1 ||
        !has_room_for(serde->kind, fields))
        return true;
    if (!serde->schema_id) {
        *is_kept = strstr(fields.v[0].name, part == SQL_IN_KEY ? "ROWKEY" : "ROWVAL") != NULL;
        return true;
    }
    const struct sql_type *type = fetch_type(d, part);

    if (!type)
        return false;
    *is_kept = sql_type_equal(type, fields.v[0].type);
    return true;
}

/* Chooses the format of the result's key or value, which by default is the input's format. No user has chosen
 * a sampled format, so such a format gives way to one that has room for the columns. */
static bool derive_part(struct declaration *d, enum sql_column_part part)
{
    struct sql_serde *serde = serde_of(d, part);
    const struct sql_fields fields = fields_of(d, part);
    const bool is_key = part == SQL_IN_KEY;
    const char *format = sql_serde_name(serde->kind);
    bool is_kept;

    serde->is_from_subject = false;
    memset(serde->reader_ids, 0, sizeof(serde->reader_ids));
    if (!check_kept(d, part, &is_kept))
        return false;
    if (is_kept)
        return true;
    if (serde->is_sampled && is_key)
        format = has_room_for(SQL_SERDE_KAFKA, fields) ? "KAFKA" : "JSON";
    else if (serde->is_sampled && serde->kind == SQL_SERDE_KAFKA)
        format = "JSON";
    else if (is_key && serde->kind == SQL_SERDE_NONE && fields.n > 0)
        format = get_setting(d, "ksql.persistence.default.format.key") ?: "KAFKA";
    serde->is_sampled = false;
    serde->envelope = NULL;
    return read_serde(d, part, format) && choose_wrapping(d, part) && check_given_schema(d, part);
}

struct sql_source *sql_source_derive(struct sql_cluster *c, struct arena *a,
                                     const struct sql_statement *statement, const struct sql_source *result,
                                     const struct properties *settings, struct sql_error *e)
{
    struct declaration d = {c,
                            a,
                            statement,
                            settings,
                            e,
                            .source = {.is_table = result->is_table,
                                       .is_derived = true,
                                       .columns = result->columns,
                                       .key = result->key,
                                       .value = result->value,
                                       .window = result->window}};

    if (!sort_properties(&d))
        return NULL;
    const struct sql_property *window = d.with[WINDOW_TYPE] ?: d.with[WINDOW_SIZE];
    const bool ok =
        (!window || refuse(&d, window, "can't be set here, because the query decides on the windows")) &&
        read_topic(&d) && derive_part(&d, SQL_IN_KEY) && derive_part(&d, SQL_IN_VALUE);

    return ok ? finish(&d) : NULL;
}
