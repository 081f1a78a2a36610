/* Parses the text of a .proto file into a descriptor, by recursive descent. No function here returns an
 * error: after the first one, the lexer acts as if the text had ended (tokens.h), so all loops end. */
#include "base/containers/map.h"
#include "base/text/utf8.h"
#include "proto/protobuf.h"
#include "schema/protobuf/stages.h"
#include "schema/protobuf/tokens.h"

/* Adds an element to a repeated field of a descriptor, and returns its address. */
#define ADD(l, owner, list)                                                                                  \
    ((owner)->list = pb_grow((l)->work, (owner)->list, (owner)->n_##list, 1, sizeof(*(owner)->list)),        \
     &(owner)->list[(owner)->n_##list++])
/* Adds a new message of that type, and returns it. */
#define ADD_NEW(l, owner, list, type) (*ADD(l, owner, list) = new_message(l, &pb_##type##__descriptor))

/* The place to which the parser adds declarations. The file, too, collects its declarations in a message. */
struct scope {
    PbMessage *message;
    bool is_proto3;
    int depth;
    bool is_oneof;  /* the fields belong to the message's latest oneof */
    char *extendee; /* within `extend`, the name of the extended message; otherwise NULL */
};

static void parse_message(struct pb_lexer *l, struct scope outer, char *name);

static void *new_message(struct pb_lexer *l, const ProtobufCMessageDescriptor *type)
{
    return protobuf_new(type, l->work->arena);
}

/* Consumes a string literal that is used as a name, such as that of an imported file. */
static char *take_text(struct pb_lexer *l)
{
    const struct slice s = pb_take_string(l);

    if (memchr(s.p, 0, s.len) || !utf8_ok(s))
        pb_refuse(l, "a name must be valid UTF-8 without zero bytes");
    return arena_str(l->work->arena, s);
}

static int32_t take_number(struct pb_lexer *l, int32_t min, int32_t max)
{
    uint64_t n;

    if (pb_integer_read(pb_take_literal(l), 0, PB_INT32, &n) && (int32_t)n >= min && (int32_t)n <= max)
        return (int32_t)n;
    pb_refuse(l, arena_printf(l->work->arena, "expected a number from %d to %d", min, max));
    return min;
}

/* Consumes an option or an empty statement, which most blocks allow. Returns false if neither is next. */
static bool accept_option(struct pb_lexer *l, ProtobufCBinaryData *options)
{
    if (!pb_accept(l, "option"))
        return pb_accept(l, ";");
    pb_take_option(l, options);
    pb_expect(l, ";");
    return true;
}

static void parse_default(struct pb_lexer *l, PbField *f)
{
    struct slice value;

    /* A descriptor has the default of a string unescaped, and that of bytes escaped. */
    if (f->type == PB_STRING) {
        value = pb_take_string(l);
    } else if (f->type == PB_BYTES) {
        const char *escaped = pb_escape(l->work, pb_take_string(l), PB_BYTES);

        value = SLICE(escaped);
    } else {
        const char *literal = pb_take_literal(l);

        value = SLICE(literal);
    }
    f->has_default_value = true;
    f->default_value = (ProtobufCBinaryData){value.len, value.p};
}

/* Parses a list of options in brackets, if one is next. `f` is NULL unless the options are those of a field.
 * A field's `default` and `json_name` look like options, but have their own places in the descriptor. */
static void parse_brackets(struct pb_lexer *l, ProtobufCBinaryData *options, PbField *f)
{
    if (!pb_accept(l, "["))
        return;
    do {
        if (f && ((f->has_default_value && pb_at(l, "default")) || (f->json_name && pb_at(l, "json_name")))) {
            pb_refuse(l, "an option is set twice");
        } else if (f && pb_accept(l, "default")) {
            pb_expect(l, "=");
            parse_default(l, f);
        } else if (f && pb_accept(l, "json_name")) {
            pb_expect(l, "=");
            f->json_name = take_text(l);
        } else {
            pb_take_option(l, options);
        }
    } while (pb_accept(l, ","));
    pb_expect(l, "]");
}

/* ---- fields ---- */

/* Parses a field's type. For the name of a message or an enum, f->type ends as 0, and the linker sets it. */
static void parse_type(struct pb_lexer *l, PbField *f)
{
    for (f->type = PB_TYPES - 1; f->type > 0; f->type--)
        if (f->type != PB_MESSAGE && f->type != PB_ENUM && pb_accept(l, pb_types[f->type].name))
            return;
    f->type_name = pb_take_name(l);
}

/* Parses the `K, V>` of a map, and adds the message for the map's entries, which the caller names. */
static PbMessage *parse_map_entry(struct pb_lexer *l, PbMessage *parent)
{
    static const char OPTIONS[] = "map_entry = true\n";
    PbMessage *entry = ADD_NEW(l, parent, messages, message);

    entry->options = (ProtobufCBinaryData){strlen(OPTIONS), (uint8_t *)OPTIONS};
    for (int number = 1; number <= 2; number++) {
        PbField *f = ADD_NEW(l, entry, fields, field);

        f->name = number == 1 ? "key" : "value";
        f->number = number;
        parse_type(l, f);
        pb_expect(l, number == 1 ? "," : ">");
    }
    return entry;
}

/* Parses a field, an extension, a map or a group. The last two also declare a message. */
static void parse_field(struct pb_lexer *l, struct scope s)
{
    PbField *f;
    PbMessage *entry = NULL;
    int label = PB_REPEATED; /* becomes 0 if the text has no label */

    if (s.extendee)
        f = ADD_NEW(l, s.message, extensions, field);
    else
        f = ADD_NEW(l, s.message, fields, field);
    while (label > 0 && !pb_accept(l, pb_labels[label]))
        label--;
    parse_type(l, f);
    if (f->type_name && strcmp(f->type_name, "map") == 0 && pb_accept(l, "<"))
        entry = parse_map_entry(l, s.message);
    if (entry && (s.is_oneof || s.extendee))
        pb_refuse(l, "a map can't be in a oneof, or be an extension");
    if (label && (entry || s.is_oneof))
        pb_refuse(l, "a map or a field of a oneof can't be optional, required or repeated");
    if (!label && !entry && !s.is_oneof && !s.is_proto3)
        pb_refuse(l, "in proto2, a field must be optional, required or repeated");
    if (entry)
        f->label = PB_REPEATED;
    else
        f->label = label ?: PB_OPTIONAL;
    f->has_label = label != 0;
    f->has_proto3_optional = f->proto3_optional = s.is_proto3 && label == PB_OPTIONAL;
    f->extendee = s.extendee;
    f->has_oneof_index = s.is_oneof;
    f->oneof_index = (int32_t)s.message->n_oneofs - 1;
    f->name = pb_take_word(l);
    if (entry)
        f->type_name = entry->name = pb_entry_name(l->work, f->name);
    pb_expect(l, "=");
    f->number = take_number(l, 1, PB_NUMBER_MAX);
    parse_brackets(l, &f->options, f);
    if (f->type == PB_GROUP) {
        f->type_name = f->name;
        f->name = pb_lower_case(l->work, f->name);
        parse_message(l, s, f->type_name);
    } else {
        pb_expect(l, ";");
    }
}

static void parse_oneof(struct pb_lexer *l, struct scope s)
{
    PbOneof *oneof = ADD_NEW(l, s.message, oneofs, oneof);
    const size_t n_before = s.message->n_fields;

    oneof->name = pb_take_word(l);
    s.is_oneof = true;
    for (pb_expect(l, "{"); pb_until(l, "}");)
        if (!accept_option(l, &oneof->options))
            parse_field(l, s);
    if (s.message->n_fields == n_before)
        pb_refuse(l, "a oneof needs a field");
}

/* In a descriptor, each `optional` field of proto3 has a oneof of its own. As in protoc, the oneof of the
 * field `id` is named _id, with an X in front for as long as that name is taken. */
static void add_synthetic_oneofs(struct pb_lexer *l, PbMessage *m)
{
    struct schema_work *w = l->work;
    struct map names;

    map_init(&names, w->arena->heap, w->seed);
    for (size_t i = 0; i < m->n_fields; i++)
        map_put(&names, SLICE(m->fields[i]->name), m);
    for (size_t i = 0; i < m->n_oneofs; i++)
        map_put(&names, SLICE(m->oneofs[i]->name), m);
    for (size_t i = 0; i < m->n_fields; i++) {
        PbField *f = m->fields[i];

        if (!f->proto3_optional)
            continue;
        char *name = arena_printf(w->arena, "_%s", f->name + (f->name[0] == '_'));

        while (map_put(&names, SLICE(name), m) && schema_step(w, 4))
            name = arena_printf(w->arena, "X%s", name);
        f->has_oneof_index = true;
        f->oneof_index = (int32_t)m->n_oneofs;
        ADD_NEW(l, m, oneofs, oneof)->name = name;
    }
    map_drop(&names);
}

/* ---- types ---- */

/* Parses numbers like `5`, `5 to 9` or `5 to max`, for a message or an enum. */
static PbRange *parse_range(struct pb_lexer *l, enum pb_kind kind)
{
    const int32_t max = kind == NODE_ENUM ? INT32_MAX : PB_NUMBER_MAX;
    PbRange *r = new_message(l, &pb_range__descriptor);

    r->end = r->start = take_number(l, kind == NODE_ENUM ? INT32_MIN : 1, max);
    if (pb_accept(l, "to"))
        r->end = pb_accept(l, "max") ? max : take_number(l, r->start, max);
    if (kind == NODE_MESSAGE) /* a descriptor excludes the end of a message's range, but not of an enum's */
        r->end++;
    return r;
}

/* Parses the reserved names or numbers of the message `m` or of the enum `e`. The other one is NULL. */
static void parse_reserved(struct pb_lexer *l, PbMessage *m, PbEnum *e)
{
    do {
        if (l->kind == TOKEN_STRING && m)
            *ADD(l, m, reserved_names) = take_text(l);
        else if (l->kind == TOKEN_STRING)
            *ADD(l, e, reserved_names) = take_text(l);
        else if (m)
            *ADD(l, m, reserved_ranges) = parse_range(l, NODE_MESSAGE);
        else
            *ADD(l, e, reserved_ranges) = parse_range(l, NODE_ENUM);
    } while (pb_accept(l, ","));
    pb_expect(l, ";");
}

static void parse_extension_ranges(struct pb_lexer *l, PbMessage *m)
{
    const size_t first = m->n_extension_ranges;
    ProtobufCBinaryData options = {0};

    do
        *ADD(l, m, extension_ranges) = parse_range(l, NODE_MESSAGE);
    while (pb_accept(l, ","));
    parse_brackets(l, &options, NULL);
    for (size_t i = first; i < m->n_extension_ranges; i++)
        m->extension_ranges[i]->options = options;
    pb_expect(l, ";");
}

static void parse_enum(struct pb_lexer *l, PbEnum *e)
{
    e->name = pb_take_word(l);
    for (pb_expect(l, "{"); pb_until(l, "}");) {
        if (pb_accept(l, "reserved")) {
            parse_reserved(l, NULL, e);
        } else if (!accept_option(l, &e->options)) {
            PbConstant *c = ADD_NEW(l, e, constants, constant);

            c->name = pb_take_word(l);
            pb_expect(l, "=");
            c->number = take_number(l, INT32_MIN, INT32_MAX);
            parse_brackets(l, &c->options, NULL);
            pb_expect(l, ";");
        }
    }
}

/* Consumes a statement that both a file and a message may have. Returns false if no such statement is
 * next. */
static bool accept_declaration(struct pb_lexer *l, struct scope s)
{
    if (pb_accept(l, "message")) {
        parse_message(l, s, pb_take_word(l));
    } else if (pb_accept(l, "enum")) {
        parse_enum(l, ADD_NEW(l, s.message, enums, enum));
    } else if (pb_accept(l, "extend")) {
        s.extendee = pb_take_name(l);
        for (pb_expect(l, "{"); pb_until(l, "}");)
            if (!pb_accept(l, ";"))
                parse_field(l, s);
    } else {
        return accept_option(l, &s.message->options);
    }
    return true;
}

static void parse_message(struct pb_lexer *l, struct scope outer, char *name)
{
    PbMessage *m = ADD_NEW(l, outer.message, messages, message);
    const struct scope s = {.message = m, .is_proto3 = outer.is_proto3, .depth = outer.depth + 1};

    m->name = name;
    if (s.depth >= PB_NESTING_MAX) /* the last level is for the entries of maps */
        pb_refuse(l, "messages are nested too deeply");
    for (pb_expect(l, "{"); pb_until(l, "}");) {
        if (pb_accept(l, "oneof"))
            parse_oneof(l, s);
        else if (pb_accept(l, "reserved"))
            parse_reserved(l, m, NULL);
        else if (pb_accept(l, "extensions"))
            parse_extension_ranges(l, m);
        else if (!accept_declaration(l, s))
            parse_field(l, s);
    }
    if (s.is_proto3)
        add_synthetic_oneofs(l, m);
}

/* ---- the file ---- */

/* Parses a method's request or response, like `(stream Order)`. Returns true for a stream. */
static bool parse_argument(struct pb_lexer *l, char **type)
{
    pb_expect(l, "(");
    const bool is_stream = pb_accept(l, "stream");

    *type = pb_take_name(l);
    pb_expect(l, ")");
    return is_stream;
}

static void parse_method(struct pb_lexer *l, PbMethod *m)
{
    pb_expect(l, "rpc");
    m->name = pb_take_word(l);
    m->has_client_streaming = m->client_streaming = parse_argument(l, &m->input_type);
    pb_expect(l, "returns");
    m->has_server_streaming = m->server_streaming = parse_argument(l, &m->output_type);
    if (pb_accept(l, ";"))
        return;
    for (pb_expect(l, "{"); pb_until(l, "}");)
        if (!accept_option(l, &m->options))
            pb_expected(l, "an option");
}

static void parse_service(struct pb_lexer *l, PbService *s)
{
    s->name = pb_take_word(l);
    for (pb_expect(l, "{"); pb_until(l, "}");)
        if (!accept_option(l, &s->options))
            parse_method(l, ADD_NEW(l, s, methods, method));
}

static void parse_import(struct pb_lexer *l, PbFile *file)
{
    if (pb_accept(l, "public"))
        *ADD(l, file, public_imports) = (int32_t)file->n_imports;
    else if (pb_accept(l, "weak"))
        *ADD(l, file, weak_imports) = (int32_t)file->n_imports;
    *ADD(l, file, imports) = take_text(l);
    pb_expect(l, ";");
}

PbFile *pb_parse(struct schema_work *w, struct slice text)
{
    struct pb_lexer lexer = pb_lexer_begin(w, text);
    struct pb_lexer *l = &lexer;
    PbFile *file = new_message(l, &pb_file__descriptor);
    PbMessage top = PB_MESSAGE__INIT;

    if (pb_at(l, "edition"))
        pb_refuse(l, "editions aren't supported; use proto2 or proto3");
    if (pb_accept(l, "syntax")) {
        pb_expect(l, "=");
        char *syntax = take_text(l);

        if (strcmp(syntax, "proto3") == 0)
            file->syntax = syntax;
        else if (strcmp(syntax, "proto2") != 0)
            pb_refuse(l, "the syntax must be proto2 or proto3");
        pb_expect(l, ";");
    }
    const struct scope s = {.message = &top, .is_proto3 = pb_has_syntax(file, "proto3")};

    while (l->kind != TOKEN_END) {
        if (!pb_package(file)[0] && pb_accept(l, "package")) {
            file->package = pb_take_name(l);
            pb_expect(l, ";");
        } else if (pb_accept(l, "import")) {
            parse_import(l, file);
        } else if (pb_accept(l, "service")) {
            parse_service(l, ADD_NEW(l, file, services, service));
        } else if (!accept_declaration(l, s)) {
            pb_expected(l, "a declaration such as a message");
        }
    }
    file->name = "default"; /* clients need a name, and this is Confluent's */
    file->options = top.options;
    file->messages = top.messages;
    file->n_messages = top.n_messages;
    file->enums = top.enums;
    file->n_enums = top.n_enums;
    file->extensions = top.extensions;
    file->n_extensions = top.n_extensions;
    return l->failed ? NULL : file;
}
