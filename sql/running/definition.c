/* The stored form is JSON (version 1). Sources are as in formats/source.h, and types as sql_type_text()
 * prints them.
 *
 *   {"version":1, "id":…, "stateTopic":…, "text":…, "creator":…, "creatorHost":…, "types":{name:type},
 *   "inputs":[source], "sink":source,
 *    "settings":{name:value}, "starts":[[input, partition, offset]], "acceptedGap":…, "wideTypes":true}
 *
 * "acceptedGap" may be missing. So may "wideTypes": see sql_definition.has_narrow_types. */
#include "sql/running/definition.h"
#include "base/text/text.h"
#include "metadata/topic_name.h"
#include "sql/common/report.h"
#include "sql/syntax/parse.h"
#include "sql/syntax/token.h"

enum { VERSION = 1 };

/* ---- planning ---- */

/* A resolver that gives the planner the definition's own copies of the sources, by their place in FROM. */
struct own_sources {
    struct sql_resolver resolver;
    const struct sql_definition *definition;
    const struct sql_froms *from;
};

static const struct sql_source *resolve_own(struct sql_resolver *r, const struct sql_from *from,
                                            struct sql_error *e)
{
    const struct own_sources *own = (struct own_sources *)r;

    for (int i = 0; i < own->from->n && i < own->definition->inputs.n; i++)
        if (from == &own->from->v[i])
            return own->definition->inputs.v[i];
    sql_fail(e, "the stored query lacks one of its sources");
    return NULL;
}

const struct sql_plan *sql_definition_plan(const struct sql_definition *d, struct sql_context *context,
                                           struct sql_error *e)
{
    const struct sql_statement *statement = sql_parse(context->arena, SLICE(d->text), &d->types, e);
    const struct sql_plan *plan = NULL;

    if (statement && statement->query && statement->query->from.n == d->inputs.n) {
        struct own_sources own = {{.resolve = resolve_own}, d, &statement->query->from};

        context->has_narrow_types = d->has_narrow_types;
        plan = sql_plan_query(context, statement->query, &own.resolver, SQL_FOR_TOPIC, e);
    } else if (statement) {
        sql_fail(e, "the stored statement is no query of its sources");
    }
    if (!plan)
        e->place = SLICE_NULL; /* The place points into the stored text, which the caller doesn't show. */
    return plan;
}

bool sql_definition_find_starts(struct sql_cluster *c, struct arena *a, struct sql_definition *d,
                                struct sql_error *e)
{
    const int64_t where = sql_starts_at_end(&d->settings) ? SQL_LAST_STABLE : SQL_LOG_START;

    for (int i = 0; i < d->inputs.n; i++) {
        struct sql_offsets offsets = {0};

        if (!d->inputs.v[i]->is_table &&
            !sql_cluster_list_offsets(c, a, d->inputs.v[i]->topic, where, &offsets, e))
            return false;
        for (int32_t k = 0; k < offsets.n; k++)
            *vector_add(a, &d->starts) = (struct sql_start){i, {k, offsets.v[k]}};
    }
    return true;
}

bool sql_is_insert_query(const struct sql_definition *d)
{
    return sql_token_is(sql_token_peek(SLICE(d->text)), "INSERT");
}

bool sql_definition_feeds(const struct sql_definition *writer, const struct sql_definition *reader)
{
    each_value (input, reader->inputs)
        if (strcmp(input->topic, writer->sink->topic) == 0)
            return true;
    return false;
}

bool sql_starts_at_end(const struct properties *settings)
{
    return slice_is_caseless(SLICE(properties_get(settings, "auto.offset.reset") ?: ""), "latest");
}

/* ---- replacing ---- */

static bool serdes_equal(const struct sql_serde *x, const struct sql_serde *y)
{
    return x->kind == y->kind && x->is_unwrapped == y->is_unwrapped && x->delimiter == y->delimiter;
}

static bool have_same_topic(const struct sql_source *x, const struct sql_source *y)
{
    return strcmp(x->topic, y->topic) == 0 && x->is_table == y->is_table;
}

static bool check_same_inputs(const struct sql_definition *x, const struct sql_definition *y,
                              struct sql_error *e)
{
    bool same = x->inputs.n == y->inputs.n;

    for (int i = 0; same && i < x->inputs.n; i++)
        same = have_same_topic(x->inputs.v[i], y->inputs.v[i]);
    return same || sql_fail(e, "a changed query must read the same streams and tables, in the same order");
}

/* Checks that the records of the new sink `y` fit beside those of the old sink `x`: the only allowed change
 * is further value columns at the end. */
static bool check_sink_extends(const struct sql_source *x, const struct sql_source *y, struct sql_error *e)
{
    if (!have_same_topic(x, y) || !serdes_equal(&x->key, &y->key) || !serdes_equal(&x->value, &y->value))
        return sql_fail(e, "a changed query must write to the same topic, in the same formats");
    for (int i = 0; i < x->columns.n; i++) {
        const struct sql_column *old = &x->columns.v[i];
        const struct sql_column *now = i < y->columns.n ? &y->columns.v[i] : NULL;

        if (!now || now->part != old->part || strcmp(now->field.name, old->field.name) != 0 ||
            !sql_type_equal(now->field.type, old->field.type))
            return sql_fail(e,
                            "a changed query may add columns at the end, but the column %s must keep its "
                            "name, type and place",
                            old->field.name);
    }
    for (int i = x->columns.n; i < y->columns.n; i++)
        if (y->columns.v[i].part == SQL_IN_KEY)
            return sql_fail(e, "a changed query can't add %s to its key", y->columns.v[i].field.name);
    return true;
}

/* Plans the query, and returns the text that describes the form of its state. Returns NULL if planning
 * fails. */
static const char *find_layout(struct arena *a, const struct sql_definition *d, struct sql_error *e)
{
    struct sql_context context;

    sql_context_init(&context, a, 0, 0);

    const struct sql_plan *plan = sql_definition_plan(d, &context, e);

    sql_context_drop(&context);
    return plan ? plan->state_layout : NULL;
}

static bool check_same_layout(struct arena *a, const struct sql_definition *earlier,
                              const struct sql_definition *later, struct sql_error *e)
{
    const char *old_layout = find_layout(a, earlier, e);
    if (!old_layout)
        return false;

    const char *layout = find_layout(a, later, e);
    if (!layout)
        return false;
    return strcmp(old_layout, layout) == 0 ||
           sql_fail(e, "a changed query must keep its joins, groups, windows and aggregates, "
                       "because it continues their state");
}

bool sql_definition_may_replace(struct heap *heap, const struct sql_definition *earlier,
                                const struct sql_definition *later, struct sql_error *e)
{
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);

    const bool ok = check_same_inputs(earlier, later, e) &&
                    check_sink_extends(earlier->sink, later->sink, e) &&
                    check_same_layout(&a, earlier, later, e);

    arena_drop(&a);
    return ok;
}

/* ---- copying and storing ---- */

static const char *copy_text(struct arena *a, const char *text)
{
    return text ? arena_str(a, SLICE(text)) : NULL;
}

struct sql_definition *sql_definition_copy(struct arena *a, const struct sql_definition *d)
{
    struct sql_definition *copy = arena_alloc(a, sizeof(*copy));

    copy->id = copy_text(a, d->id);
    copy->state_topic = copy_text(a, d->state_topic);
    copy->text = copy_text(a, d->text);
    copy->creator = copy_text(a, d->creator);
    copy->creator_host = copy_text(a, d->creator_host);
    copy->accepted_gap = copy_text(a, d->accepted_gap);
    copy->has_narrow_types = d->has_narrow_types;
    copy->sink = sql_source_copy(a, d->sink);
    each (type, d->types)
        *vector_add(a, &copy->types) =
            (struct sql_field){.name = copy_text(a, type->name), .type = sql_type_copy(a, type->type)};
    each_value (input, d->inputs)
        *vector_add(a, &copy->inputs) = sql_source_copy(a, input);
    each (setting, d->settings)
        *vector_add(a, &copy->settings) =
            (struct property){.name = copy_text(a, setting->name), .value = copy_text(a, setting->value)};
    each_value (start, d->starts)
        *vector_add(a, &copy->starts) = start;
    return copy;
}

void sql_definition_save(struct json *j, const char *name, const struct sql_definition *d)
{
    struct arena a;

    arena_init(&a, j->out->heap, SIZE_MAX);
    json_open(j, name, '{');
    json_int(j, "version", VERSION);
    json_str(j, "id", d->id);
    json_str(j, "stateTopic", d->state_topic);
    json_str(j, "text", d->text);
    json_str(j, "creator", d->creator);
    json_str(j, "creatorHost", d->creator_host);
    json_open(j, "types", '{');
    each (type, d->types)
        json_str(j, type->name, sql_type_text(&a, type->type));
    json_close(j, '}');
    json_open(j, "inputs", '[');
    each_value (input, d->inputs)
        sql_source_save(j, NULL, input);
    json_close(j, ']');
    sql_source_save(j, "sink", d->sink);
    json_open(j, "settings", '{');
    each (setting, d->settings)
        json_str(j, setting->name, setting->value);
    json_close(j, '}');
    json_open(j, "starts", '[');
    each (start, d->starts) {
        json_open(j, NULL, '[');
        json_int(j, NULL, start->input);
        json_int(j, NULL, start->at.partition);
        json_int(j, NULL, start->at.offset);
        json_close(j, ']');
    }
    json_close(j, ']');
    if (d->accepted_gap)
        json_str(j, "acceptedGap", d->accepted_gap);
    if (!d->has_narrow_types)
        json_bool(j, "wideTypes", true);
    json_close(j, '}');
    arena_drop(&a);
}

static bool fail_damaged(struct sql_error *e)
{
    return sql_fail(e, "the stored query is damaged");
}

static bool load_properties(struct arena *a, const struct doc *saved, struct properties *out,
                            struct sql_error *e)
{
    for (int i = 0; doc_is(saved, DOC_OBJECT) && i < saved->n; i++) {
        const char *value = copy_text(a, doc_str(&saved->v[i]));

        if (!value)
            return fail_damaged(e);
        *vector_add(a, out) = (struct property){.name = arena_str(a, saved->v[i].name), .value = value};
    }
    return true;
}

/* Loads the definition's types, settings, inputs and start offsets. */
static bool load_lists(struct arena *a, const struct doc *saved, struct sql_definition *d,
                       struct sql_error *e)
{
    struct properties types = {0};
    const struct doc *item;

    if (!load_properties(a, doc_get(saved, "types"), &types, e) ||
        !load_properties(a, doc_get(saved, "settings"), &d->settings, e))
        return false;
    each (declared, types) {
        const struct sql_type *type = sql_parse_type(a, SLICE(declared->value), e);

        if (!type)
            return fail_damaged(e);
        *vector_add(a, &d->types) = (struct sql_field){.name = declared->name, .type = type};
    }
    for (int i = 0; (item = doc_at(doc_get(saved, "inputs"), i)); i++) {
        const struct sql_source **input = vector_add(a, &d->inputs);

        *input = sql_source_load(a, item, e);
        if (!*input)
            return false;
    }
    for (int i = 0; (item = doc_at(doc_get(saved, "starts"), i)); i++) {
        int64_t input, partition, offset;

        if (doc_length(item) != 3 || !doc_int(&item->v[0], 0, INT32_MAX, &input) || input >= d->inputs.n ||
            !doc_int(&item->v[1], 0, INT32_MAX, &partition) || !doc_int(&item->v[2], 0, INT64_MAX, &offset))
            return fail_damaged(e);
        *vector_add(a, &d->starts) = (struct sql_start){(int)input, {(int32_t)partition, offset}};
    }
    return d->inputs.n > 0 || fail_damaged(e);
}

struct sql_definition *sql_definition_load(struct arena *a, const struct doc *saved, struct sql_error *e)
{
    struct sql_definition *d = arena_alloc(a, sizeof(*d));
    const int64_t version = doc_int_or_zero(doc_get(saved, "version"));

    d->id = copy_text(a, doc_str(doc_get(saved, "id")));
    d->state_topic = copy_text(a, doc_str(doc_get(saved, "stateTopic")));
    d->text = copy_text(a, doc_str(doc_get(saved, "text")));
    d->creator = copy_text(a, doc_str(doc_get(saved, "creator")));
    d->creator_host = copy_text(a, doc_str(doc_get(saved, "creatorHost")));
    d->accepted_gap = copy_text(a, doc_str(doc_get(saved, "acceptedGap")));
    d->has_narrow_types = !doc_is(doc_get(saved, "wideTypes"), DOC_TRUE);
    if (version > VERSION) {
        sql_fail(e, "a newer version of weir has stored this query; use that version");
        return NULL;
    }

    /* The state's topic names a file, and is deleted with the query, so it must not be just any name. */
    const bool has_valid_topic = d->state_topic && topic_name_ok(SLICE(d->state_topic)) &&
                                 slice_starts_with(SLICE(d->state_topic), SQL_INTERNAL_PREFIX);
    if (version < VERSION || !d->id || !d->text || !has_valid_topic) {
        fail_damaged(e);
        return NULL;
    }
    d->sink = sql_source_load(a, doc_get(saved, "sink"), e);
    if (!d->sink || !load_lists(a, saved, d, e))
        return NULL;
    return d;
}
