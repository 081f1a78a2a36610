/* The functions on JSON in strings. They work on the text itself, so numbers keep all their digits. */
#include "base/text/json_scan.h"
#include "sql/functions/builtin.h"
#include <stdlib.h>

enum { PATH_STEPS_MAX = 50 }; /* each step may read the whole text again */

/* Returns the JSON in the text, without white space around it. Returns a null slice for a blank text, and
 * also fails the call for invalid JSON. As in ksqlDB, anything may follow an object or an array. */
static struct slice read_json(struct sql_computation *c, struct slice text)
{
    const struct slice first = json_first(text);
    const struct slice json = first.p && strchr("[{", first.p[0]) ? first : json_check(text);

    if (!json.p && slice_trim(text).len)
        sql_give_error(c, "the text isn't JSON");
    return json;
}

static bool is_array(struct slice json)
{
    return json.len && json.p[0] == '[';
}

static bool is_object(struct slice json)
{
    return json.len && json.p[0] == '{';
}

static struct sql_value as_json(struct sql_computation *c, struct slice json)
{
    return SQL_BYTES_VALUE(SQL_STRING, json_compact(c->arena, json));
}

static struct sql_value as_text(struct sql_computation *c, struct slice json)
{
    return json.p[0] == '"' ? SQL_BYTES_VALUE(SQL_STRING, json_unquote(c->arena, json)) : as_json(c, json);
}

struct sql_value sql_scalar_is_json(struct sql_computation *c)
{
    return sql_give_exact(c, c->v->kind != SQL_NULL && json_check(c->v->bytes).p);
}

/* Takes one step from the front of a JSON path: .name, [0] or ["any name"]. A backslash escapes the next
 * character. Returns false if the step is malformed. */
static bool take_step(struct sql_computation *c, struct slice *path, struct slice *step)
{
    const bool is_quoted = sql_slice_take(path, "[\"");
    const char *closer = "";

    if (is_quoted)
        closer = "\"]";
    else if (sql_slice_take(path, "["))
        closer = "]";
    else if (!sql_slice_take(path, "."))
        return false;
    while (path->len && !strchr(is_quoted ? "\"" : ".[]*?(),'\" ", path->p[0])) {
        if (path->len > 1)
            sql_slice_take(path, "\\");
        sql_add_bytes(c, slice_head(*path, 1));
        *path = sql_slice_from(*path, 1);
    }
    *step = sql_finish_text(c);
    return (is_quoted || step->len) && sql_slice_take(path, closer);
}

/* Returns the element or member of `json` that a step names, or a null slice. Of members with the same name,
 * the last one counts. */
static struct slice follow_step(struct sql_computation *c, struct slice json, struct slice step)
{
    struct slice found = SLICE_NULL, rest = json, name, value;
    int64_t index;

    if (is_array(json) && slice_int(step, 0, INT32_MAX, &index))
        while (json_next(c->arena, &rest, NULL, &value))
            if (index-- == 0)
                return value;
    while (is_object(json) && json_next(c->arena, &rest, &name, &value))
        if (slice_eq(name, step))
            found = value;
    return found;
}

struct sql_value sql_scalar_json_extract(struct sql_computation *c)
{
    struct slice json = read_json(c, c->v[0].bytes);
    struct slice path = c->v[1].bytes;
    struct slice step;

    if (!sql_slice_take(&path, "$"))
        return sql_give_error(c, "a path begins with $");
    for (int i = 0; path.len; i++) {
        if (i == PATH_STEPS_MAX || !take_step(c, &path, &step))
            return sql_give_error(c, "a path has at most %d steps, each like .name, [0] or [\"any name\"]",
                                  PATH_STEPS_MAX);
        c->cache->work += json.len;
        json = follow_step(c, json, step);
    }
    return json.p ? as_text(c, json) : SQL_NULL_VALUE;
}

/* Returns true if a JSON scalar equals the SQL value. As in ksqlDB, 1 and 1.0 differ. */
static bool json_equals(struct sql_computation *c, struct slice json, const struct sql_value *x)
{
    int64_t integer;
    const bool is_whole = slice_int(json, INT64_MIN, INT64_MAX, &integer);
    double real;

    switch (x->kind) {
    case SQL_NULL:
        return slice_is(json, "null");
    case SQL_BOOLEAN:
        return slice_is(json, x->integer ? "true" : "false");
    case SQL_INTEGER:
    case SQL_BIGINT:
        return is_whole && integer == x->integer;
    case SQL_DECIMAL:
    case SQL_DOUBLE:
        return !is_whole && sql_double_parse(json, &real) &&
               real == (x->kind == SQL_DOUBLE ? x->real : sql_decimal_to_double(x));
    default:
        return x->kind == SQL_STRING && json.p[0] == '"' && slice_eq(as_text(c, json).bytes, x->bytes);
    }
}

struct sql_value sql_scalar_json_array_contains(struct sql_computation *c)
{
    const struct slice json = c->v->kind == SQL_NULL ? SLICE_NULL : json_check(c->v->bytes);

    for (struct slice rest = json, element; is_array(json) && json_next(c->arena, &rest, NULL, &element);)
        if (json_equals(c, element, &c->v[1]))
            return sql_give_exact(c, true);
    return sql_give_exact(c, false);
}

struct sql_value sql_scalar_json_array_length(struct sql_computation *c)
{
    struct slice rest = read_json(c, c->v->bytes), element;
    int n = 0;

    if (!is_array(rest))
        return SQL_NULL_VALUE;
    while (json_next(c->arena, &rest, NULL, &element))
        n++;
    return sql_give_exact(c, n);
}

/* Adds the elements of an array, or the names and values of an object. */
static void add_contents(struct sql_computation *c, struct slice json,
                         struct sql_value (*convert)(struct sql_computation *c, struct slice json))
{
    struct slice rest = json, name = SLICE_NULL, value;

    while (!c->failed && json_next(c->arena, &rest, is_object(json) ? &name : NULL, &value)) {
        if (is_object(json))
            sql_add_item(c, SQL_BYTES_VALUE(SQL_STRING, name));
        sql_add_item(c, convert(c, value));
    }
}

struct sql_value sql_scalar_json_items(struct sql_computation *c)
{
    const struct slice json = read_json(c, c->v->bytes);

    if (!is_array(json))
        return SQL_NULL_VALUE;
    add_contents(c, json, as_json);
    return sql_give_items(c);
}

/* JSON_RECORDS, which gives an object's members as a MAP, and JSON_KEYS, which gives only their names. Both
 * build the MAP, because that removes repeated names. */
struct sql_value sql_scalar_json_members(struct sql_computation *c)
{
    const struct slice json = read_json(c, c->v->bytes);

    if (!is_object(json))
        return SQL_NULL_VALUE;
    add_contents(c, json, as_text);
    const struct sql_value members = sql_give_map(c);

    if (c->failed || c->call->type->kind == SQL_MAP)
        return members;
    for (c->items.n = 0; c->items.n < members.items.n / 2; c->items.n++)
        c->items.v[c->items.n] = members.items.v[2 * c->items.n];
    return sql_give_items(c);
}

/* If all arguments are objects, merges their members, and the last of a name counts. Otherwise makes one
 * array of the arrays' elements and of the other arguments. */
struct sql_value sql_scalar_json_concat(struct sql_computation *c)
{
    bool are_objects = true;

    for (int i = 0; i < c->n; i++)
        are_objects &= is_object(slice_trim(c->v[i].bytes));
    for (int i = 0; i < c->n && !c->failed; i++) {
        const struct slice json = read_json(c, c->v[i].bytes);

        if (!json.p)
            return SQL_NULL_VALUE;
        if (are_objects || is_array(json))
            add_contents(c, json, as_json);
        else
            sql_add_item(c, as_json(c, json));
    }
    const struct sql_value all =
        are_objects ? sql_give_map(c) : SQL_ITEMS_VALUE(SQL_ARRAY, c->items.v, c->items.n);

    sql_add_character(c, are_objects ? '{' : '[');
    for (int i = 0; !c->failed && i < all.items.n; i++) {
        if (i > 0)
            sql_add_character(c, ',');
        if (are_objects) {
            json_quote(c->text, all.items.v[i++].bytes);
            sql_add_character(c, ':');
        }
        sql_add_bytes(c, all.items.v[i].bytes);
    }
    sql_add_character(c, are_objects ? '}' : ']');
    return sql_give_text(c);
}

/* ---- values as JSON ---- */

struct member {
    struct slice name;
    int item; /* the index of the member's value among the items of the STRUCT, MAP or ARRAY */
};

static int compare_members(const void *x, const void *y)
{
    return slice_cmp(((const struct member *)x)->name, ((const struct member *)y)->name);
}

/* Returns a MAP's key as text. The end of c->text serves as a buffer, and is given back. */
static struct slice name_of_key(struct sql_computation *c, const struct sql_value *key,
                                const struct sql_type *type)
{
    const size_t start = c->text->len;

    sql_value_print(c->text, key, type);
    const struct slice name = arena_copy(c->arena, sql_slice_from(bytes_slice(c->text), start));

    c->text->len = start;
    return name;
}

/* Appends a value as JSON, with the members of each object sorted by name. */
static void add_sorted_json(struct sql_computation *c, const struct sql_value *value,
                            const struct sql_type *type)
{
    const bool has_names = value->kind != SQL_ARRAY;
    VECTOR(struct member) members = {0};

    if (value->kind < SQL_ARRAY) {
        sql_value_print_json(&(struct json){.out = c->text}, NULL, value, type);
        return;
    }
    sql_add_character(c, has_names ? '{' : '[');
    for (int i = 0; i < value->items.n; i++) {
        struct member *member = vector_add(c->arena->heap, &members);

        if (value->kind == SQL_MAP)
            member->name = name_of_key(c, &value->items.v[i++], type->key);
        else if (has_names)
            member->name = SLICE(type->fields.v[i].name);
        member->item = i;
    }
    if (has_names && members.n > 1)
        qsort(members.v, (size_t)members.n, sizeof(*members.v), compare_members);
    for (int i = 0; i < members.n && !c->failed; i++) {
        if (i > 0)
            sql_add_character(c, ',');
        if (has_names) {
            json_quote(c->text, members.v[i].name);
            sql_add_character(c, ':');
        }
        add_sorted_json(c, &value->items.v[members.v[i].item], sql_type_of_item(type, members.v[i].item));
    }
    sql_add_character(c, has_names ? '}' : ']');
    vector_drop(c->arena->heap, &members);
}

struct sql_value sql_scalar_to_json(struct sql_computation *c)
{
    if (sql_check_size(c, sql_value_text_size(c->v, c->call->arguments[0].type)))
        add_sorted_json(c, c->v, c->call->arguments[0].type);
    return sql_give_text(c);
}
