/* Makes a node for each declaration, and then resolves the names that declarations use. */
#include "schema/protobuf/stages.h"
#include "schema/protobuf/tokens.h"

struct linker {
    struct schema_work *work;
    struct pb_file *file;
    bool ok;
};

/* A template for declare(), with the members that the descriptors of all kinds have in common. */
#define NODE_OF(k, d, its_name)                                                                              \
    (&(struct pb_node){.kind = k,                                                                            \
                       .name = its_name,                                                                     \
                       .descriptor = d,                                                                      \
                       .options = &(d)->options,                                                             \
                       .has_options = &(d)->has_options})

/* Returns the list in which `parent` keeps its declarations of this kind. */
static struct pb_nodes *list_for(struct pb_node *parent, enum pb_kind kind)
{
    if (kind == NODE_FIELD || kind == NODE_CONSTANT)
        return &parent->members;
    return kind == NODE_MESSAGE ? &parent->messages : &parent->others;
}

/* Makes a node from the template, and adds it to the file, to its parent and to the file's symbols. The node
 * is returned even if its name is invalid, which only clears l->ok. */
static struct pb_node *declare(struct linker *l, struct pb_node *parent, const struct pb_node *template)
{
    struct schema_work *w = l->work;
    struct pb_node *n = arena_alloc(w->arena, sizeof(*n));

    *n = *template;
    n->file = l->file;
    n->parent = parent;
    n->order = l->file->nodes.n;
    n->full_name = parent ? parent->full_name : "";
    *vector_add(w->arena, &l->file->nodes) = n;
    if (!parent)
        return n;
    struct pb_nodes *list = list_for(parent, n->kind);

    *vector_add(w->arena, list) = n;
    l->ok = l->ok && schema_step(w, 10);
    if (!n->name)
        return n;
    /* As in C, a constant belongs to the scope around its enum. */
    n->full_name = arena_printf(w->arena, "%s.%s",
                                (n->kind == NODE_CONSTANT ? parent->parent : parent)->full_name, n->name);
    pb_index_add(w, &l->file->symbols, n->full_name, BY_NAME, n);
    if (!pb_is_word(SLICE(n->name)))
        l->ok = schema_fail(w, "\"%.100s\" isn't a valid name", pb_escape(w, SLICE(n->name), PB_BYTES));
    else if (strlen(n->full_name) > PB_NAME_MAX)
        l->ok = pb_fail(w, n, "has a name of %d characters or more", PB_NAME_MAX);
    return n;
}

/* Lets the parent find a field or a constant by its number, its name and its JSON name. */
static void index_member(struct linker *l, struct pb_node *n)
{
    pb_index_add(l->work, &n->parent->index, "", n->number, n);
    pb_index_add(l->work, &n->parent->index, n->name, BY_NAME, n);
    if (n->kind == NODE_FIELD && n->field->json_name[0])
        pb_index_add(l->work, &n->parent->index, n->field->json_name, BY_JSON_NAME, n);
}

static void declare_fields(struct linker *l, struct pb_node *parent, enum pb_kind kind, PbField **fields,
                           size_t count)
{
    for (size_t i = 0; i < count && l->ok; i++) {
        PbField *f = fields[i];
        struct pb_node *n = declare(l, parent, NODE_OF(kind, f, f->name));

        n->number = f->number;
        if (!f->json_name || kind == NODE_EXTENSION)
            f->json_name = pb_camel_case(l->work, f->name);
        if (kind == NODE_EXTENSION)
            continue;
        index_member(l, n);
        parent->n_required += f->label == PB_REQUIRED;
        if (f->has_oneof_index &&
            ((size_t)f->oneof_index >= parent->message->n_oneofs || f->label != PB_OPTIONAL)) {
            l->ok = pb_fail(l->work, n, "can't be in the oneof %d", f->oneof_index);
        } else if (f->has_oneof_index && !f->proto3_optional) {
            n->oneof = parent->others.v[f->oneof_index]; /* the oneofs are declared first */
            *vector_add(l->work->arena, &n->oneof->members) = n;
        }
    }
}

static void declare_enums(struct linker *l, struct pb_node *parent, PbEnum **enums, size_t count)
{
    for (size_t i = 0; i < count && l->ok; i++) {
        struct pb_node *e = declare(l, parent, NODE_OF(NODE_ENUM, enums[i], enums[i]->name));

        for (size_t k = 0; k < enums[i]->n_constants && l->ok; k++) {
            PbConstant *c = enums[i]->constants[k];
            struct pb_node *n = declare(l, e, NODE_OF(NODE_CONSTANT, c, c->name));

            n->number = c->number;
            index_member(l, n);
        }
        pb_index_sort(l->work, &e->index);
        if (enums[i]->n_constants == 0)
            l->ok = pb_fail(l->work, e, "has no values");
    }
}

static void declare_messages(struct linker *l, struct pb_node *parent, PbMessage **messages, size_t count)
{
    for (size_t i = 0; i < count && l->ok; i++) {
        PbMessage *m = messages[i];
        struct pb_node *n = declare(l, parent, NODE_OF(NODE_MESSAGE, m, m->name));

        n->number = (int32_t)i;
        for (size_t k = 0; k < m->n_oneofs && l->ok; k++)
            declare(l, n, NODE_OF(NODE_ONEOF, m->oneofs[k], m->oneofs[k]->name));
        for (size_t k = 0; k < m->n_extension_ranges && l->ok; k++)
            declare(l, n, NODE_OF(NODE_EXTENSION_RANGE, m->extension_ranges[k], NULL))->number =
                m->extension_ranges[k]->start;
        declare_fields(l, n, NODE_FIELD, m->fields, m->n_fields);
        declare_fields(l, n, NODE_EXTENSION, m->extensions, m->n_extensions);
        declare_enums(l, n, m->enums, m->n_enums);
        declare_messages(l, n, m->messages, m->n_messages);
        pb_index_sort(l->work, &n->index);
    }
}

/* Declares all that the file contains. Each part of its package is a symbol too, because a name may begin
 * with it: the package a.b declares .a and .a.b. */
static void declare_file(struct linker *l)
{
    PbFile *d = l->file->descriptor;
    struct pb_node *root = declare(l, NULL, NODE_OF(NODE_FILE, d, NULL));
    struct slice rest = SLICE(pb_package(d));
    struct slice part;

    l->file->root = root;
    while (pb_package(d)[0] && l->ok && slice_cut(&rest, '.', &part)) {
        const struct pb_node package = {.kind = NODE_PACKAGE, .name = arena_str(l->work->arena, part)};

        root->full_name = declare(l, root, &package)->full_name;
    }
    declare_messages(l, root, d->messages, d->n_messages);
    declare_enums(l, root, d->enums, d->n_enums);
    declare_fields(l, root, NODE_EXTENSION, d->extensions, d->n_extensions);
    for (size_t i = 0; i < d->n_services && l->ok; i++) {
        PbService *s = d->services[i];
        struct pb_node *n = declare(l, root, NODE_OF(NODE_SERVICE, s, s->name));

        for (size_t k = 0; k < s->n_methods && l->ok; k++)
            declare(l, n, NODE_OF(NODE_METHOD, s->methods[k], s->methods[k]->name));
    }
    pb_index_sort(l->work, &l->file->symbols);
}

/* ---- resolving ---- */

/* Returns the type that the declaration `user` means by *name, and replaces *name by the type's full name.
 * Returns NULL if there is no such type. */
static struct pb_node *resolve_type(struct schema_work *w, const struct pb_node *user, char **name,
                                    bool may_be_enum)
{
    struct pb_node *type = *name ? pb_resolve(w, user->parent, *name, true) : NULL;

    if (type && (type->kind == NODE_MESSAGE || (may_be_enum && type->kind == NODE_ENUM))) {
        *name = type->full_name;
        return type;
    }
    pb_fail(w, user, "uses \"%.200s\", which is no %s of this file or its imports", *name ?: "",
            may_be_enum ? "type" : "message");
    return NULL;
}

/* Checks a field's default, and rewrites it in the one notation that protoc uses: 0x10 becomes 16, for
 * example. */
static bool resolve_default(struct schema_work *w, const struct pb_node *n)
{
    PbField *f = n->field;
    const struct slice given = slice_of(f->default_value.data, f->default_value.len);
    const char *text = given.len > 0 ? arena_str(w->arena, given) : "";
    uint64_t number;

    if (pb_is_repeated(n) || pb_is_message(n))
        return pb_fail(w, n, "can't have a default, because it is repeated or a message");
    if (f->type == PB_STRING)
        return true;
    if (f->type == PB_BYTES) {
        const struct slice bytes = pb_unescape(w, given);

        text = bytes.p ? pb_escape(w, bytes, PB_BYTES) : NULL;
    } else if (!pb_literal_read(w, n, text, &number) || (f->type == PB_ENUM && !pb_is_word(given))) {
        text = NULL;
    } else if (f->type != PB_ENUM) {
        text = pb_literal_text(w, n, number);
    }
    if (!text)
        return pb_fail(w, n, "has a default that is no %s", pb_type_text(w, n));
    f->default_value = (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
    return true;
}

/* Resolves a field's type, its default, and the message that it extends. The parser leaves the type 0 for a
 * name, because it can't tell a message from an enum. */
static bool resolve_field(struct schema_work *w, struct pb_file *file, struct pb_node *n)
{
    PbField *f = n->field;

    if (f->type < 0 || f->type >= PB_TYPES || f->label < PB_OPTIONAL || f->label > PB_REPEATED)
        return pb_fail(w, n, "has an unknown type or label");
    /* Only map<K, V> is repeated without a label. */
    n->has_map_syntax = f->label == PB_REPEATED && !f->has_label;
    f->has_type = f->has_label = true;
    if (f->type == 0 || f->type == PB_MESSAGE || f->type == PB_ENUM || f->type == PB_GROUP) {
        n->type = resolve_type(w, n, &f->type_name, f->type != PB_GROUP);
        if (!n->type)
            return false;
        if (f->type != PB_GROUP)
            f->type = n->type->kind == NODE_ENUM ? PB_ENUM : PB_MESSAGE;
    }
    if (n->kind == NODE_EXTENSION) {
        n->extendee = resolve_type(w, n, &f->extendee, false);
        if (!n->extendee)
            return false;
        pb_index_add(w, &file->extensions, f->extendee, f->number, n);
    }
    return !f->has_default_value || resolve_default(w, n);
}

/* Refuses a name that the file or one of its imports declares already. Only a package may be in several
 * files. */
static bool check_unique(struct schema_work *w, const struct pb_node *n)
{
    const struct pb_files imports = {{.v = n->file->visible.v + 1, .n = n->file->visible.n - 1}};
    const struct pb_node *other = pb_find(w, &imports, n->full_name);

    if (pb_index_find(w, &n->file->symbols, n->full_name, BY_NAME) != n)
        return (n->kind == NODE_CONSTANT && n->file->is_stored) || pb_fail(w, n, "is declared twice");
    return !other || (other->kind == NODE_PACKAGE && n->kind == NODE_PACKAGE) ||
           pb_flaw(w, n, "is declared in an imported file too");
}

bool pb_link(struct schema_work *w, struct pb_file *file)
{
    struct linker l = {w, file, true};

    declare_file(&l);
    for (int i = 0; i < file->nodes.n && l.ok; i++) {
        struct pb_node *n = file->nodes.v[i];

        if (n->name && !check_unique(w, n))
            return false;
        if (n->kind == NODE_FIELD || n->kind == NODE_EXTENSION)
            l.ok = resolve_field(w, file, n);
        else if (n->kind == NODE_METHOD)
            l.ok = resolve_type(w, n, &n->method->input_type, false) &&
                   resolve_type(w, n, &n->method->output_type, false);
    }
    pb_index_sort(w, &file->extensions);
    return l.ok && !w->exceeded;
}
