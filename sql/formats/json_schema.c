/* The format JSON_SR: JSON with a JSON Schema. Kafka Connect's annotations, such as connect.type, tell the
 * types that JSON lacks. A record is read like other JSON, without validation. A new record gets the names
 * that its schema has, and must be valid against the schema. */
#include "base/text/json_scan.h"
#include "base/text/text.h"
#include "schema/json/model.h"
#include "schema/json/validate.h"
#include "sql/formats/format.h"
#include <stdlib.h>

#define CONNECT_TYPE(name) ",\"title\":\"org.apache.kafka.connect.data." name "\",\"connect.version\":1"

static const struct js_node *root_of(const struct sql_coding *c)
{
    return ((const struct js_schema *)c->schema)->root;
}

/* Returns the rule by which a schema refers to other schemas, or NULL. */
static const struct js_rule *find_reference(const struct js_node *node)
{
    const struct js_rule *rule = js_rule_of(node, KW_REF);

    if (!rule)
        rule = js_rule_of(node, KW_ONE_OF);
    if (!rule)
        rule = js_rule_of(node, KW_ANY_OF);
    return rule ?: js_rule_of(node, KW_ALL_OF);
}

/* Returns the schema that decides the type of `node`, by following references, and choices between null and
 * one other schema. A NULL `node` gives the schema that allows anything. */
static const struct js_node *resolve(struct sql_coding *c, const struct js_node *node)
{
    while (node && !js_rule_of(node, KW_PROPERTIES)) {
        const struct js_rule *r = find_reference(node);

        if (!r)
            break;
        const int at = r->n == 2 && r->v[0].node->types == JS_NULL; /* the index of the other schema */
        const bool has_one_target = r->n == 1 || (r->n == 2 && r->v[1 - at].node->types == JS_NULL);

        if (!has_one_target || !schema_step(&c->work, 1))
            break;
        node = r->v[at].node;
    }
    return node ?: &js_anything;
}

static const struct js_node *find_property(struct sql_coding *c, const struct js_node *node, const char *name)
{
    const struct js_entry *entry =
        js_find(&c->work, js_rule_of(resolve(c, node), KW_PROPERTIES), SLICE(name));

    return entry ? entry->node : NULL;
}

/* ---- from a schema to a type ---- */

static const struct sql_type *convert_type(struct sql_coding *c, const struct js_node *node,
                                           const struct sql_nesting *outer);

/* Orders properties by Kafka Connect's "connect.index". Those without one follow, in the order of the
 * text. */
static int compare_properties(const void *left, const void *right)
{
    const struct doc *const *x = left, *const *y = right;
    int64_t i, k;

    i = doc_int(doc_get(*x, "connect.index"), 0, INT32_MAX, &i) ? i : INT32_MAX;
    k = doc_int(doc_get(*y, "connect.index"), 0, INT32_MAX, &k) ? k : INT32_MAX;
    return (int)(i - k) ?: (int)(*x - *y);
}

static const struct sql_type *object_type(struct sql_coding *c, const struct js_node *node,
                                          const struct sql_nesting *here)
{
    const struct doc *properties = js_rule_of(node, KW_PROPERTIES)->source;
    const struct doc **sorted = arena_array(c->work.arena, const struct doc *, properties->n);
    struct sql_fields fields = {0};

    for (int i = 0; i < properties->n; i++)
        sorted[i] = &properties->v[i];
    qsort(sorted, (size_t)properties->n, sizeof(*sorted), compare_properties);
    for (int i = 0; i < properties->n; i++) {
        const char *name = (const char *)sorted[i]->name.p;

        sql_add_field(c, &fields, name, convert_type(c, find_property(c, node, name), here));
    }
    return sql_type_struct(c->work.arena, fields);
}

/* Returns a number among the schema's "connect.parameters", or -1. */
static int64_t find_parameter(const struct js_node *node, const char *name)
{
    const struct slice text = doc_string(doc_get(doc_get(node->source, "connect.parameters"), name));
    int64_t number;

    return slice_int(text, 0, INT32_MAX, &number) ? number : -1;
}

/* Returns the SQL type for a schema. A schema that allows several types becomes a STRING. */
static const struct sql_type *convert_type(struct sql_coding *c, const struct js_node *node,
                                           const struct sql_nesting *outer)
{
    node = resolve(c, node);
    const struct sql_nesting here = {outer, node};
    const struct sql_type *string = sql_type_of(SQL_STRING);
    const struct slice hint = doc_string(doc_get(node->source, "connect.type"));
    const struct slice title = doc_string(doc_get(node->source, "title"));
    const struct js_rule *properties = js_rule_of(node, KW_PROPERTIES);
    const unsigned types = node->types & ~(unsigned)JS_NULL;
    struct arena *a = c->work.arena;

    if (sql_nesting_ends(c, &here) || types == 0)
        return string;
    if (properties && properties->n > 0)
        return object_type(c, node, &here);
    if (types == JS_OBJECT)
        return sql_type_map(a, string, convert_type(c, js_child(node, KW_ADDITIONAL_PROPERTIES), &here));
    if (types == JS_ARRAY && slice_is(hint, "map"))
        return sql_type_map(a, string,
                            convert_type(c, find_property(c, js_child(node, KW_ITEMS), "value"), &here));
    if (types == JS_ARRAY)
        return sql_type_array(a, convert_type(c, js_child(node, KW_ITEMS), &here));
    if (types == JS_BOOLEAN)
        return sql_type_of(SQL_BOOLEAN);
    if (types & ~(unsigned)JS_NUMBER)
        return sql_type_of(slice_is(hint, "bytes") ? SQL_BYTES : SQL_STRING);
    /* Only numbers are left. Kafka Connect's decimal is a number with the connect.type "bytes". */
    if (slice_is(hint, "bytes"))
        return sql_connect_decimal(c, find_parameter(node, "connect.decimal.precision"),
                                   find_parameter(node, "scale"));
    if (slice_starts_with(hint, "int"))
        return sql_type_of(sql_connect_kind(title, slice_is(hint, "int64") ? SQL_BIGINT : SQL_INTEGER));
    return sql_type_of(types & JS_FRACTION ? SQL_DOUBLE : sql_connect_kind(title, SQL_BIGINT));
}

static const struct sql_type *type_of(struct sql_coding *c, struct slice data)
{
    return convert_type(c, root_of(c), NULL);
}

/* ---- from a type to a schema: the printers leave out the outer braces ---- */

static void print_type(struct bytes *out, const struct sql_type *t);

static void print_optional(struct bytes *out, const struct sql_type *t)
{
    bytes_printf(out, "\"oneOf\":[{\"type\":\"null\"},{");
    print_type(out, t);
    bytes_printf(out, "}]");
}

static void print_object(struct bytes *out, const struct sql_field *fields, int n)
{
    bytes_printf(out, "\"type\":\"object\",\"properties\":{");
    for (int i = 0; i < n && out->len <= SCHEMA_TEXT_MAX; i++) {
        bytes_add(out, ",", i > 0);
        json_quote(out, SLICE(fields[i].name));
        bytes_printf(out, ":{\"connect.index\":%d,", i);
        print_optional(out, fields[i].type);
        bytes_printf(out, "}");
    }
    bytes_printf(out, "}");
}

static void print_type(struct bytes *out, const struct sql_type *t)
{
    static const char *const beginnings[] = {
        [SQL_BOOLEAN] = "\"boolean\"",
        [SQL_INTEGER] = "\"integer\",\"connect.type\":\"int32\"",
        [SQL_BIGINT] = "\"integer\",\"connect.type\":\"int64\"",
        [SQL_DECIMAL] =
            "\"number\"" CONNECT_TYPE("Decimal") ",\"connect.type\":\"bytes\",\"connect.parameters\":{",
        [SQL_DOUBLE] = "\"number\",\"connect.type\":\"float64\"",
        [SQL_STRING] = "\"string\"",
        [SQL_BYTES] = "\"string\",\"connect.type\":\"bytes\"",
        [SQL_DATE] = "\"integer\"" CONNECT_TYPE("Date") ",\"connect.type\":\"int32\"",
        [SQL_TIME] = "\"integer\"" CONNECT_TYPE("Time") ",\"connect.type\":\"int32\"",
        [SQL_TIMESTAMP] = "\"integer\"" CONNECT_TYPE("Timestamp") ",\"connect.type\":\"int64\"",
        [SQL_ARRAY] = "\"array\",\"items\":{",
        [SQL_MAP] = "\"array\",\"connect.type\":\"map\",\"items\":{",
    };

    if (t->kind == SQL_STRUCT)
        print_object(out, t->fields.v, t->fields.n);
    else
        bytes_printf(out, "\"type\":%s", beginnings[t->kind]);
    if (t->kind == SQL_DECIMAL)
        bytes_printf(out, "\"scale\":\"%d\",\"connect.decimal.precision\":\"%d\"}", t->scale, t->precision);
    else if (t->kind == SQL_ARRAY)
        print_optional(out, t->element);
    else if (t->kind == SQL_MAP)
        print_object(out, (struct sql_field[]){{"key", t->key, false}, {"value", t->element, false}}, 2);
    bytes_add(out, "}", t->element != NULL);
}

static void print_schema(struct sql_coding *c, const struct sql_type *type)
{
    bytes_printf(c->out, "{");
    if (c->serde->is_unwrapped)
        print_optional(c->out, type);
    else
        print_type(c->out, type);
    bytes_printf(c->out, "}");
}

/* ---- records ---- */

static bool read_json_sr(struct sql_coding *c, struct slice data, const struct sql_shape *shape,
                         struct sql_value *out)
{
    return sql_json_format.read(c, data, shape, out);
}

static bool write_value(struct sql_coding *c, const struct js_node *node, const struct sql_value *v,
                        const struct sql_shape *shape);

static bool is_valid(struct sql_coding *c, const struct js_node *node, const struct doc *value)
{
    struct js_patterns patterns = {.work = &c->work};
    const bool ok = value && js_validate(&patterns, node, value);

    js_patterns_drop(&patterns);
    return ok;
}

/* Writes the name of an object's member, after a comma unless the member is the first. */
static void write_name(struct sql_coding *c, struct slice name)
{
    bytes_add(c->out, ",", c->out->p[c->out->len - 1] != '{');
    json_quote(c->out, name);
    bytes_add(c->out, ":", 1);
}

/* Writes a STRUCT's members, with the names as the schema spells them. A NULL is left out if its property
 * can't be null. */
static bool write_struct(struct sql_coding *c, const struct js_node *node, const struct sql_value *v,
                         const struct sql_shape *shape)
{
    const struct js_rule *properties = js_rule_of(node, KW_PROPERTIES);
    struct js_entry *by_member = arena_array(c->work.arena, struct js_entry, shape->n_members);

    for (int i = 0; properties && i < properties->n && schema_step(&c->work, 1); i++) {
        const struct sql_member *m = sql_shape_find(shape, properties->v[i].name);

        if (m && !by_member[m->index].node)
            by_member[m->index] = properties->v[i];
    }
    for (int i = 0; i < shape->n_members; i++) {
        const struct js_entry *p = &by_member[i];

        if (v->items.v[i].kind == SQL_NULL && p->node &&
            !is_valid(c, p->node, &(struct doc){.kind = DOC_NULL}))
            continue;
        write_name(c, p->node ? p->name : shape->members[i].name);
        if (!write_value(c, p->node, &v->items.v[i], shape->members[i].shape))
            return sql_misfit_in(c, &shape->members[i]);
    }
    return true;
}

/* Writes a MAP's entry: as an object's member, or if `is_in_array` as {"key":…,"value":…}. */
static bool write_entry(struct sql_coding *c, const struct js_node *node, bool is_in_array,
                        const struct sql_value entry[2], const struct sql_shape *map)
{
    if (!is_in_array) {
        if (entry[0].kind != SQL_STRING)
            return sql_misfit(c, "the key of a MAP can't be NULL");
        json_quote(c->out, entry[0].bytes);
        bytes_add(c->out, ":", 1);
        return write_value(c, js_child(node, KW_ADDITIONAL_PROPERTIES), &entry[1], map->element);
    }
    bytes_add(c->out, "{", 1);
    for (int i = 0; i < 2; i++) {
        const char *name = i ? "value" : "key";

        write_name(c, SLICE(name));
        if (!write_value(c, find_property(c, js_child(node, KW_ITEMS), name), &entry[i],
                         i ? map->element : map->key))
            return false;
    }
    bytes_add(c->out, "}", 1);
    return true;
}

static bool write_value(struct sql_coding *c, const struct js_node *node, const struct sql_value *v,
                        const struct sql_shape *shape)
{
    node = resolve(c, node);
    /* A STRING column holds JSON where SQL has no better type. So valid JSON is written as it is, unless the
     * schema accepts the text as a string. */
    if (v->kind == SQL_STRING && node->types != JS_STRING && json_check(v->bytes).p &&
        !is_valid(c, node, &(struct doc){DOC_STRING, .text = SLICE(arena_str(c->work.arena, v->bytes))})) {
        bytes_add(c->out, v->bytes.p, v->bytes.len);
        return true;
    }
    if (v->kind < SQL_ARRAY)
        return sql_json_format.write(c, v, shape);
    const bool is_array = v->kind == SQL_ARRAY || (v->kind == SQL_MAP && !(node->types & JS_OBJECT));

    bytes_add(c->out, is_array ? "[" : "{", 1);
    bool ok = schema_step(&c->work, 1) && (shape->element || write_struct(c, node, v, shape));

    for (int i = 0; ok && shape->element && i < v->items.n; i += shape->key ? 2 : 1) {
        bytes_add(c->out, ",", i > 0);
        if (shape->key)
            ok = write_entry(c, node, is_array, &v->items.v[i], shape);
        else
            ok = write_value(c, js_child(node, KW_ITEMS), &v->items.v[i], shape->element);
    }
    bytes_add(c->out, is_array ? "]" : "}", 1);
    return ok;
}

static bool write_json_sr(struct sql_coding *c, const struct sql_value *value, const struct sql_shape *shape)
{
    const size_t start = c->out->len;

    return write_value(c, root_of(c), value, shape) &&
           is_valid(c, root_of(c),
                    schema_parse_json(&c->work, slice_of(c->out->p + start, c->out->len - start)));
}

const struct sql_format sql_json_sr_format = {
    .name = "JSON_SR",
    .can_wrap = true,
    .can_unwrap = true,
    .uses_registry = true,
    .schema_type = SCHEMA_JSON,
    .read = read_json_sr,
    .write = write_json_sr,
    .type_of = type_of,
    .print_schema = print_schema,
};
