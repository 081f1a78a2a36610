/* Checks those rules of the protobuf language that need resolved names. The registry refuses a file that
 * breaks one, because a client's library would refuse that file too. */
#include "schema/protobuf/stages.h"
#include "schema/protobuf/wire.h"

/* The numbers of standard options, in the options of a message, a field or an enum. */
enum {
    OPTION_MESSAGE_SET = 1,
    OPTION_MAP_ENTRY = 7,
    OPTION_PACKED = 2,
    OPTION_ALLOW_ALIAS = 2,
    OPTION_JSON_CONFLICTS = 11
};
enum { LIBRARY_NUMBER_MIN = 19000, LIBRARY_NUMBER_MAX = 19999, RANGES_PER_STEP = 4 };
static const char GOOGLE[] = ".google.protobuf.";

/* Returns a boolean option of the declaration, or `value` if the option isn't set. */
static bool option_flag(struct schema_work *w, const struct pb_node *n, int32_t option, bool value)
{
    struct slice rest = slice_of(n->options->data, n->options->len);

    for (struct pb_raw raw; pb_take_raw(w, &rest, &raw);)
        if (raw.tag == option && raw.wire == WIRE_VARINT)
            value = raw.number != 0;
    return value;
}

/* ---- types with their own form in JSON ---- */

/* Google's well-known types. A user may declare any type under such a name, so a type counts as well-known
 * only if its fields match too. */
static const struct well_known {
    const char *name;
    enum pb_form form;
    enum pb_label label; /* of all fields */
    uint8_t types[7];    /* of the fields with the numbers 1, 2 and so on, up to a 0 */
} WELL_KNOWN[] = {
    {"Any", FORM_ANY, PB_OPTIONAL, {PB_STRING, PB_BYTES}},
    {"Timestamp", FORM_TIMESTAMP, PB_OPTIONAL, {PB_INT64, PB_INT32}},
    {"Duration", FORM_DURATION, PB_OPTIONAL, {PB_INT64, PB_INT32}},
    {"FieldMask", FORM_FIELD_MASK, PB_REPEATED, {PB_STRING}},
    {"Value", FORM_VALUE, PB_OPTIONAL, {PB_ENUM, PB_DOUBLE, PB_STRING, PB_BOOL, PB_MESSAGE, PB_MESSAGE}},
    {"Struct", FORM_ONLY_FIELD, PB_REPEATED, {PB_MESSAGE}},
    {"ListValue", FORM_ONLY_FIELD, PB_REPEATED, {PB_MESSAGE}},
    {"DoubleValue", FORM_ONLY_FIELD, PB_OPTIONAL, {PB_DOUBLE}},
    {"FloatValue", FORM_ONLY_FIELD, PB_OPTIONAL, {PB_FLOAT}},
    {"Int64Value", FORM_ONLY_FIELD, PB_OPTIONAL, {PB_INT64}},
    {"UInt64Value", FORM_ONLY_FIELD, PB_OPTIONAL, {PB_UINT64}},
    {"Int32Value", FORM_ONLY_FIELD, PB_OPTIONAL, {PB_INT32}},
    {"UInt32Value", FORM_ONLY_FIELD, PB_OPTIONAL, {PB_UINT32}},
    {"BoolValue", FORM_ONLY_FIELD, PB_OPTIONAL, {PB_BOOL}},
    {"StringValue", FORM_ONLY_FIELD, PB_OPTIONAL, {PB_STRING}},
    {"BytesValue", FORM_ONLY_FIELD, PB_OPTIONAL, {PB_BYTES}},
};

static bool is_googles(const struct pb_node *n, const char *name)
{
    return slice_starts_with(SLICE(n->full_name), GOOGLE) && strcmp(n->full_name + strlen(GOOGLE), name) == 0;
}

static bool is_well_known(const struct pb_node *n, const struct well_known *known)
{
    if (!is_googles(n, known->name))
        return false;
    for (int i = 0; i < n->members.n; i++) {
        const PbField *f = n->members.v[i]->field;

        if (f->number != i + 1 || f->type != known->types[i] || f->label != (int)known->label)
            return false;
    }
    return known->types[n->members.n] == 0;
}

static bool is_entry_field(const struct pb_node *n, const char *name, int32_t number)
{
    return strcmp(n->name, name) == 0 && n->number == number && n->field->label == PB_OPTIONAL && !n->oneof &&
           !n->field->has_default_value;
}

/* Returns true if a message with the option map_entry is one that map<K, V> could have declared. */
static bool is_valid_entry(const struct pb_node *n)
{
    if (n->members.n != 2 || n->messages.n > 0 || (size_t)n->others.n > n->message->n_oneofs)
        return false;
    const enum pb_type key = n->members.v[0]->field->type;

    return is_entry_field(n->members.v[0], "key", 1) && is_entry_field(n->members.v[1], "value", 2) &&
           (key == PB_STRING || (pb_types[key].bits > 0 && key != PB_ENUM));
}

/* Sets n->form, which says how the type is written in JSON. Returns false for an invalid entry of a map. */
static bool find_form(struct schema_work *w, struct pb_node *n)
{
    if (n->kind == NODE_ENUM && is_googles(n, "NullValue"))
        n->form = FORM_NULL;
    if (n->kind != NODE_MESSAGE)
        return true;
    for (size_t i = 0; i < sizeof(WELL_KNOWN) / sizeof(*WELL_KNOWN); i++)
        if (is_well_known(n, &WELL_KNOWN[i]))
            n->form = WELL_KNOWN[i].form;
    if (!option_flag(w, n, OPTION_MAP_ENTRY, false))
        return true;
    if (!is_valid_entry(n))
        return pb_flaw(
            w, n,
            "is a map's entry, so it needs just a value, and a key that is an integer, a bool or a string");
    n->form = FORM_MAP_ENTRY;
    return true;
}

/* ---- numbers and names ---- */

/* The reserved numbers of a message or an enum, or the numbers that a message offers to extensions. */
struct ranges {
    PbRange **v;
    size_t n;
    bool excludes_end; /* a descriptor's ranges exclude their end in a message, and include it in an enum */
};

static struct ranges reserved_ranges(const struct pb_node *type)
{
    if (type->kind == NODE_ENUM)
        return (struct ranges){type->enumeration->reserved_ranges, type->enumeration->n_reserved_ranges,
                               false};
    return (struct ranges){type->message->reserved_ranges, type->message->n_reserved_ranges, true};
}

static struct ranges extension_ranges(const struct pb_node *type)
{
    if (type->kind == NODE_ENUM)
        return (struct ranges){0};
    return (struct ranges){type->message->extension_ranges, type->message->n_extension_ranges, true};
}

/* Returns how many of the ranges contain a number from `first` to `last`, both included. */
static int count_overlaps(struct schema_work *w, struct ranges r, int64_t first, int64_t last)
{
    int count = 0;

    if (!schema_step(w, (int64_t)r.n / RANGES_PER_STEP))
        return 0;
    for (size_t i = 0; i < r.n; i++)
        count += r.v[i]->start <= last && first + r.excludes_end <= r.v[i]->end;
    return count;
}

/* Returns how many reserved ranges and extension ranges of the type overlap these numbers. */
static int count_claims(struct schema_work *w, const struct pb_node *type, int64_t first, int64_t last)
{
    return count_overlaps(w, reserved_ranges(type), first, last) +
           count_overlaps(w, extension_ranges(type), first, last);
}

/* Refuses ranges that overlap. Each range overlaps itself, so a count of 1 is fine. */
static bool check_ranges(struct schema_work *w, const struct pb_node *type, struct ranges r)
{
    for (size_t i = 0; i < r.n; i++)
        if (count_claims(w, type, r.v[i]->start, (int64_t)r.v[i]->end - r.excludes_end) > 1)
            return pb_flaw(w, type, "has a range from %d on that overlaps another", r.v[i]->start);
    return true;
}

static bool check_reserved(struct schema_work *w, const struct pb_node *type, char **names, size_t n_names)
{
    for (size_t i = 0; i < n_names; i++)
        if (names[i][0] && pb_index_find(w, &type->index, names[i], BY_NAME))
            return pb_flaw(w, type, "uses the reserved name %s", names[i]);
    each_value (n, type->members)
        if (count_claims(w, type, n->number, n->number) > 0)
            return pb_flaw(w, n, "has the number %d, which is reserved", n->number);
    return check_ranges(w, type, reserved_ranges(type)) && check_ranges(w, type, extension_ranges(type));
}

/* ---- declarations ---- */

static bool check_enum(struct schema_work *w, const struct pb_node *n)
{
    const bool allows_alias = option_flag(w, n, OPTION_ALLOW_ALIAS, false);

    if (n->file->is_proto3 && n->members.v[0]->number != 0)
        return pb_flaw(w, n, "must begin with the value 0 in proto3");
    for (int i = 0; i < n->members.n && !allows_alias; i++)
        if (pb_member(w, n, n->members.v[i]->number) != n->members.v[i])
            return pb_flaw(w, n, "has the number %d twice, which needs the option allow_alias",
                           n->members.v[i]->number);
    return check_reserved(w, n, n->enumeration->reserved_names, n->enumeration->n_reserved_names);
}

static bool check_message(struct schema_work *w, const struct pb_node *n)
{
    const bool has_unique_json = n->file->is_proto3 && !option_flag(w, n, OPTION_JSON_CONFLICTS, false);

    if (option_flag(w, n, OPTION_MESSAGE_SET, false))
        return pb_flaw(w, n, "uses message_set_wire_format, which isn't supported");
    if (n->file->is_proto3 && n->message->n_extension_ranges > 0)
        return pb_flaw(w, n, "can't have extensions in proto3");
    for (int i = 0; i < n->members.n && has_unique_json; i++) {
        const char *name = n->members.v[i]->field->json_name;

        if (name[0] && pb_index_find(w, &n->index, name, BY_JSON_NAME) != n->members.v[i])
            return pb_flaw(w, n, "has two fields whose name in JSON is %s", name);
    }
    return check_reserved(w, n, n->message->reserved_names, n->message->n_reserved_names);
}

static bool check_extension(struct schema_work *w, const struct pb_node *n)
{
    if (n->field->label == PB_REQUIRED)
        return pb_fail(w, n, "is an extension, so it can't be required");
    if (count_overlaps(w, extension_ranges(n->extendee), n->number, n->number) == 0)
        return pb_flaw(w, n, "has the number %d, which %s doesn't offer to extensions", n->number,
                       n->extendee->name);
    if (n->file->is_proto3 && !slice_starts_with(SLICE(n->extendee->full_name), GOOGLE))
        return pb_flaw(w, n, "is an extension, which proto3 allows only for options");
    return pb_field(w, n->file, n->extendee, n->number) == n ||
           pb_flaw(w, n, "has the number of another extension");
}

/* Returns true if map<K, V> can declare the field together with its entry type. Protoc names the entry of
 * the field `tags` TagsEntry, but Confluent's library names it tagsEntry. No record depends on that name, so
 * the case doesn't count, unless protoc's name belongs to another declaration. */
static bool has_own_entry(struct schema_work *w, const struct pb_node *field)
{
    const char *name = pb_entry_name(w, field->name);

    if (!slice_is_caseless(SLICE(field->type->name), name))
        return false;
    const char *full_name = arena_printf(w->arena, "%s.%s", field->parent->full_name, name);
    const struct pb_node *named = pb_index_find(w, &field->file->symbols, full_name, BY_NAME);

    return !named || named == field->type;
}

/* The text of a group or a map declares both a field and its type. If the field `n` is such a field, this
 * makes it the owner of its type, so that the two are printed together again. A type can have only one owner,
 * in the same scope, whose name fits the type's name. */
static bool claim_type(struct schema_work *w, struct pb_node *n)
{
    struct pb_node *type = n->type;
    const bool is_free = type && type->parent == n->parent && !type->owner;

    if (n->field->type == PB_GROUP) {
        if (!is_free || type->name[0] > 'Z' || strcmp(pb_lower_case(w, type->name), n->name) != 0)
            return pb_fail(w, n,
                           "is a group, so it needs its own type, whose name begins with a capital letter");
        type->owner = n;
    } else if (is_free && pb_is_map(n) && !n->extendee && has_own_entry(w, n)) {
        type->owner = n;
    }
    return true;
}

static bool check_field(struct schema_work *w, struct pb_node *n)
{
    const PbField *f = n->field;
    const bool can_pack = pb_is_repeated(n) && pb_is_numeric(n);
    const bool is_proto3 = n->file->is_proto3;

    n->is_packed = can_pack && option_flag(w, n, OPTION_PACKED, is_proto3);
    if (!claim_type(w, n) || (n->extendee && !check_extension(w, n)))
        return false;
    if (!n->extendee && pb_member(w, n->parent, n->number) != n)
        return pb_fail(w, n, "has the number %d, like another field", n->number);
    if (n->number >= LIBRARY_NUMBER_MIN && n->number <= LIBRARY_NUMBER_MAX)
        return pb_flaw(w, n, "has the number %d, which protobuf keeps for itself", n->number);
    if (!can_pack && option_flag(w, n, OPTION_PACKED, false))
        return pb_flaw(w, n, "can't be packed, because it is no repeated number");
    if (is_proto3 && (f->label == PB_REQUIRED || f->type == PB_GROUP || f->has_default_value))
        return pb_flaw(w, n, "can't be required, be a group or have a default in proto3");
    if (is_proto3 && !n->extendee && f->type == PB_ENUM && !n->type->file->is_proto3)
        return pb_flaw(w, n, "can't use an enum of proto2 in proto3");
    return true;
}

bool pb_check(struct schema_work *w, struct pb_file *file)
{
    bool ok = true;

    /* The forms come first, because the check of a field asks whether its type is the entry of a map. */
    for (int i = 0; i < file->nodes.n && ok; i++)
        ok = find_form(w, file->nodes.v[i]);
    for (int i = 0; i < file->nodes.n && ok; i++) {
        struct pb_node *n = file->nodes.v[i];

        if (n->kind == NODE_MESSAGE)
            ok = check_message(w, n);
        else if (n->kind == NODE_ENUM)
            ok = check_enum(w, n);
        else if (n->kind == NODE_FIELD || n->kind == NODE_EXTENSION)
            ok = check_field(w, n);
    }
    return ok && !w->exceeded;
}
