/* Converts the options of a declaration from their text to their binary encoding, and from there to their
 * canonical text. Because of that detour, all notations of a value end as the same text. */
#include "schema/protobuf/stages.h"
#include "schema/protobuf/tokens.h"
#include "schema/protobuf/wire.h"

enum { UNINTERPRETED_OPTION = 999 }; /* custom options have the numbers above it */

struct options {
    struct schema_work *work;
    struct pb_node *node;
    struct bytes out;
    struct pb_lexer lexer;
};

/* Returns the message whose fields are the standard options for this kind of declaration. */
static const struct pb_node *options_type(const struct options *o, const struct pb_file *standard)
{
    static const char *const NAMES[] = {
        [NODE_FILE] = "FileOptions",       [NODE_MESSAGE] = "MessageOptions",
        [NODE_FIELD] = "FieldOptions",     [NODE_EXTENSION] = "FieldOptions",
        [NODE_ONEOF] = "OneofOptions",     [NODE_EXTENSION_RANGE] = "ExtensionRangeOptions",
        [NODE_ENUM] = "EnumOptions",       [NODE_CONSTANT] = "EnumValueOptions",
        [NODE_SERVICE] = "ServiceOptions", [NODE_METHOD] = "MethodOptions"};

    return pb_resolve(o->work, standard->root, NAMES[o->node->kind], true);
}

/* Resolves the name of a custom option, from the scope around the declaration. */
static const struct pb_node *resolve(const struct options *o, const char *name)
{
    return pb_resolve(o->work, o->node->parent ?: o->node, name, false);
}

/* ---- encoding; the parser has checked the grammar ---- */

static bool encode_members(struct options *o, const struct pb_node *field, const struct pb_node *type);

/* Consumes a name, and returns that field of `type`, or NULL. A group is named by its type, and its field has
 * that name in lower case. */
static const struct pb_node *take_field(struct options *o, const struct pb_node *type)
{
    const char *name = pb_take_word(&o->lexer);
    const struct pb_node *field = pb_index_find(o->work, &type->index, name, BY_NAME);

    if (field)
        return field;
    field = pb_index_find(o->work, &type->index, pb_lower_case(o->work, name), BY_NAME);
    return field && field->field->type == PB_GROUP ? field : NULL;
}

/* Consumes a value, and appends it as the field. Returns false if the value doesn't fit the field's type. */
static bool encode_value(struct options *o, const struct pb_node *field)
{
    struct pb_lexer *l = &o->lexer;
    uint64_t number;

    if (pb_is_message(field))
        return encode_members(o, field, field->type);
    if (pb_at(l, "{") || (l->kind == TOKEN_STRING) == pb_is_numeric(field))
        return false;
    if (l->kind == TOKEN_STRING)
        pb_put_bytes(&o->out, field, pb_take_string(l));
    else if (pb_literal_read(o->work, field, pb_take_literal(l), &number))
        pb_put_number(&o->out, field, number);
    else
        return false;
    return true;
}

/* Encodes a member whose name is in brackets: an extension, or the content of an Any. The [ is consumed
 * already. */
static bool encode_bracketed(struct options *o, const struct pb_node *type)
{
    const char *key = pb_take_key(&o->lexer);
    const bool is_any = type->form == FORM_ANY;
    const struct pb_node *found =
        pb_find_global(o->work, o->node->file, SLICE(key), is_any ? NODE_MESSAGE : NODE_EXTENSION);

    pb_expect(&o->lexer, ":");
    if (is_any) {
        pb_put_bytes(&o->out, type->members.v[0], SLICE(key));
        return found && encode_members(o, type->members.v[1], found);
    }
    if (!found)
        found = resolve(o, key);
    return pb_extends(o->work, o->node->file, found, type) && encode_value(o, found);
}

/* Consumes a value like { a: 1, b: 2 }, and appends it as `field`, which holds a message of this type. */
static bool encode_members(struct options *o, const struct pb_node *field, const struct pb_node *type)
{
    struct pb_lexer *l = &o->lexer;
    const size_t opened = pb_open(&o->out, field);
    bool ok = pb_accept(l, "{");

    for (; ok && pb_until(l, "}"); pb_accept(l, ",")) {
        if (pb_accept(l, "[")) {
            ok = encode_bracketed(o, type);
        } else {
            const struct pb_node *member = take_field(o, type);

            ok = member && pb_accept(l, ":") && encode_value(o, member);
        }
    }
    return ok && pb_close(o->work, &o->out, field, opened);
}

/* Encodes an option like (a).b.c = 1, which is short for (a) = { b: { c: 1 } }. Each call consumes one part
 * of the name, which is a field of `type`, or in parentheses an extension. */
static bool encode_path(struct options *o, const struct pb_node *type, int depth)
{
    struct pb_lexer *l = &o->lexer;
    const struct pb_node *field;

    if (pb_accept(l, "("))
        field = resolve(o, pb_take_name(l));
    else
        field = take_field(o, type);
    if (!field || (pb_accept(l, ")") && !pb_extends(o->work, o->node->file, field, type)))
        return false;
    if (pb_accept(l, "="))
        return encode_value(o, field);
    const size_t opened = pb_open(&o->out, field);

    return depth < PB_NESTING_MAX && pb_is_message(field) && pb_accept(l, ".") &&
           encode_path(o, field->type, depth + 1) && pb_close(o->work, &o->out, field, opened);
}

static bool encode_line(struct options *o, const struct pb_node *type, struct slice line)
{
    struct schema_work *w = o->work;
    struct pb_lexer start = pb_lexer_begin(w, line);
    const size_t len_before = o->out.len;

    o->lexer = start;
    if (encode_path(o, type, 0))
        return true;
    /* Confluent's registry accepts a custom option whose file isn't imported. Such an option stays in the
     * text as it is. */
    o->out.len = len_before;
    *vector_add(w->arena, &o->node->option_texts) = arena_str(w->arena, line);
    return (pb_accept(&start, "(") && !resolve(o, pb_take_name(&start))) ||
           pb_flaw(w, o->node, "has an option with a wrong name or value: %.*s", STR(line));
}

bool pb_options_encode(struct schema_work *w, const struct pb_file *standard, struct pb_node *node)
{
    struct options o = {.work = w, .node = node, .out.heap = w->arena->heap};
    const struct pb_node *type = options_type(&o, standard);
    struct slice rest = slice_of(node->options->data, node->options->len - 1), line;
    bool ok = type;

    while (ok && slice_cut(&rest, '\n', &line))
        ok = encode_line(&o, type, line) && !w->exceeded;
    const struct slice encoded = arena_copy(w->arena, bytes_slice(&o.out));

    *node->options = (ProtobufCBinaryData){encoded.len, encoded.p};
    *node->has_options = encoded.len > 0;
    bytes_drop(&o.out);
    return ok;
}

/* ---- describing ---- */

static bool read_values(struct options *o, const struct pb_node *type, struct slice bytes,
                        struct pb_values *out)
{
    return pb_read(o->work, o->node->file, type, bytes, out) &&
           (!out->has_overwritten || pb_flaw(o->work, o->node, "sets an option twice"));
}

static bool describe_value(struct options *o, struct pb_value v, int depth);

/* Appends the text of a value that is a message, like { a: 1, b: 2 }. The entry of a map always gets both its
 * key and its value, because some libraries encode their zeros and some don't. */
static bool describe_message(struct options *o, struct pb_value v, int depth)
{
    const bool is_entry = pb_is_map(v.field);
    struct pb_values members;

    if (!read_values(o, v.field->type, pb_bytes(v), &members))
        return false;
    bytes_printf(&o->out, "{");
    for (int i = 0; i < (is_entry ? 2 : members.n); i++) {
        const struct pb_value member =
            is_entry ? pb_value_of(&members, v.field->type->members.v[i]) : members.v[i];
        const struct pb_node *f = member.field;

        bytes_printf(&o->out, i > 0 ? ", " : " ");
        if (f->extendee)
            bytes_printf(&o->out, "[%s]: ", f->full_name + 1);
        else
            bytes_printf(&o->out, "%s: ", f->field->type == PB_GROUP ? f->type->name : f->name);
        if (!describe_value(o, member, depth + 1))
            return false;
    }
    bytes_printf(&o->out, " }");
    return true;
}

/* Appends the canonical text of an option's value. */
static bool describe_value(struct options *o, struct pb_value v, int depth)
{
    struct schema_work *w = o->work;

    if (depth > PB_NESTING_MAX || o->out.len > SCHEMA_TEXT_MAX)
        return pb_fail(w, o->node, "has an option that is too large, or is nested too deeply");
    if (pb_is_numeric(v.field)) {
        const char *text = pb_literal_in_text(w, pb_literal_text(w, v.field, v.number));

        /* A parser would read -0 as an integer, and lose the sign. */
        bytes_printf(&o->out, "%s", strcmp(text, "-0") == 0 ? "-0.0" : text);
    } else if (!pb_is_message(v.field)) {
        bytes_printf(&o->out, "\"%s\"", pb_escape(w, pb_bytes(v), v.field->field->type));
    } else if (!describe_message(o, v, depth)) {
        return false;
    }
    return schema_step(w, 5);
}

/* Refuses a custom option that no imported file declares: a descriptor has only the option's number, and the
 * stored text needs its name. Unknown standard options are tolerated, because a client may be newer than
 * weir. */
static bool check_declared(const struct options *o, const struct pb_node *type, struct slice rest)
{
    for (struct pb_raw raw; pb_take_raw(o->work, &rest, &raw);) {
        if (raw.tag == UNINTERPRETED_OPTION)
            return pb_flaw(o->work, o->node, "has an uninterpreted option; register the .proto text instead");
        if (raw.tag > UNINTERPRETED_OPTION && !pb_field(o->work, o->node->file, type, raw.tag))
            return pb_flaw(o->work, o->node, "has the custom option %d, which no imported file declares",
                           raw.tag);
    }
    return !o->work->exceeded;
}

bool pb_options_describe(struct schema_work *w, const struct pb_file *standard, struct pb_node *node)
{
    struct options o = {.work = w, .node = node, .out.heap = w->arena->heap};
    const struct pb_node *type = options_type(&o, standard);
    struct pb_values values;
    const struct slice bytes = slice_of(node->options->data, node->options->len);
    bool ok = type && read_values(&o, type, bytes, &values) && check_declared(&o, type, bytes);

    for (int i = 0; ok && i < values.n; i++) {
        const struct pb_node *f = values.v[i].field;

        o.out.len = 0;
        /* A custom option keeps the leading dot of its full name only if a nearer name would hide it. */
        if (f->extendee)
            bytes_printf(&o.out, "(%s) = ", f->full_name + (resolve(&o, f->full_name + 1) == f));
        else
            bytes_printf(&o.out, "%s = ", f->name);
        ok = describe_value(&o, values.v[i], 0);
        *vector_add(w->arena, &node->option_texts) = arena_str(w->arena, bytes_slice(&o.out));
    }
    bytes_drop(&o.out);
    return ok;
}
