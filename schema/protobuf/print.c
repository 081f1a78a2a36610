/* Prints a .proto file: its canonical text, its normalized text, or the "outline" by which two files are
 * compared. A record names its message by an index, so each message must keep its place in both texts, or
 * else printing fails. Only the entries of maps may swap places, because no record is such an entry. */
#include "schema/protobuf/stages.h"
#include "schema/protobuf/tokens.h"
#include <inttypes.h>
#include <stdlib.h>

struct printer {
    struct schema_work *work;
    struct bytes *out;
    size_t len_max;
    struct pb_layout layout;
    int depth;
    int next_index;              /* the index that the text gives to the next message of this scope */
    const struct pb_node *moved; /* the first message that has another index in the text */
};

#define PUT(p, ...)                (has_room(p) ? bytes_printf((p)->out, __VA_ARGS__) : (void)0)
#define BEGIN_LINE(p, format, ...) PUT(p, "%*s" format, 2 * (p)->depth, "", ##__VA_ARGS__)

static void print_block(struct printer *p, const struct pb_node *n);

static bool has_room(struct printer *p)
{
    return p->out->len <= p->len_max && schema_step(p->work, 3);
}

static const char *escape(struct printer *p, const char *text)
{
    return pb_escape(p->work, SLICE(text), PB_STRING);
}

/* ---- order ---- */

static int compare_numbers(const void *left, const void *right)
{
    const struct pb_node *a = *(struct pb_node *const *)left, *b = *(struct pb_node *const *)right;

    if (a->number != b->number)
        return a->number < b->number ? -1 : 1;
    return a->order - b->order;
}

static int compare_numbers_and_names(const void *left, const void *right)
{
    const struct pb_node *a = *(struct pb_node *const *)left, *b = *(struct pb_node *const *)right;

    return a->number == b->number ? strcmp(a->name, b->name) : compare_numbers(left, right);
}

static int compare_ranges(const void *left, const void *right)
{
    const PbRange *a = *(PbRange *const *)left, *b = *(PbRange *const *)right;

    if (a->start != b->start)
        return a->start < b->start ? -1 : 1;
    return (a->end > b->end) - (a->end < b->end);
}

static int compare_texts(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Returns a sorted copy of an array of pointers if the layout is sorted, or else the array itself. */
static void *in_order(struct printer *p, void *pointers, size_t n, int (*compare)(const void *, const void *))
{
    if (p->layout.is_sorted && n > 1) {
        pointers = memcpy(arena_array(p->work->arena, void *, n), pointers, n * sizeof(void *));
        qsort(pointers, n, sizeof(void *), compare);
    }
    return pointers;
}

/* Returns the nodes of one kind, in the order in which they are printed. Fields aren't sorted if one of them
 * is a group, because a group is also a message, and so must keep its place. */
static struct pb_nodes select_nodes(struct printer *p, const struct pb_nodes *from, enum pb_kind kind)
{
    struct pb_nodes list = {0};
    bool has_group = false;

    each_value (n, *from) {
        if (n->kind == kind) {
            *vector_add(p->work->arena, &list) = n;
            has_group |= n->type && n->field->type == PB_GROUP;
        }
    }
    if (!has_group)
        list.v = in_order(p, list.v, (size_t)list.n, compare_numbers);
    return list;
}

/* ---- parts of declarations ---- */

static void print_options(struct printer *p, const struct pb_node *n)
{
    each_value (option_text, n->option_texts)
        BEGIN_LINE(p, "option %s;\n", option_text);
}

/* Prints the options in brackets, if there are any. For a field, `f` is its descriptor, whose default and
 * unusual JSON name come first. Otherwise `f` is NULL. */
static void print_brackets(struct printer *p, const struct pb_node *n, const PbField *f)
{
    int count = 0;

    if (f && f->has_default_value) {
        const struct slice value = slice_of(f->default_value.data, f->default_value.len);
        const char *text =
            f->type == PB_STRING ? pb_escape(p->work, value, PB_STRING) : (const char *)value.p;

        if (pb_is_numeric(n))
            PUT(p, " [default = %s", pb_literal_in_text(p->work, text));
        else
            PUT(p, " [default = \"%s\"", text);
        count++;
    }
    if (f && strcmp(f->json_name, pb_camel_case(p->work, f->name)) != 0)
        PUT(p, "%sjson_name = \"%s\"", count++ ? ", " : " [", escape(p, f->json_name));
    each_value (option_text, n->option_texts)
        PUT(p, "%s%s", count++ ? ", " : " [", option_text);
    if (count > 0)
        PUT(p, "]");
}

static void print_range(struct printer *p, const char *word, const PbRange *r, enum pb_kind kind)
{
    const int64_t last = (int64_t)r->end - (kind == NODE_MESSAGE);

    BEGIN_LINE(p, "%s %d", word, r->start);
    if (last == (kind == NODE_MESSAGE ? PB_NUMBER_MAX : INT32_MAX))
        PUT(p, " to max");
    else if (last != r->start)
        PUT(p, " to %" PRId64, last);
}

static void print_reserved(struct printer *p, enum pb_kind kind, PbRange **ranges, size_t n_ranges,
                           char **names, size_t n_names)
{
    ranges = in_order(p, ranges, n_ranges, compare_ranges);
    names = in_order(p, names, n_names, compare_texts);
    for (size_t i = 0; i < n_ranges; i++) {
        print_range(p, "reserved", ranges[i], kind);
        PUT(p, ";\n");
    }
    for (size_t i = 0; i < n_names; i++)
        BEGIN_LINE(p, "reserved \"%s\";\n", escape(p, names[i]));
}

/* ---- declarations ---- */

/* Returns the map or group whose text declares this message, or NULL if the message is printed by itself. */
static const struct pb_node *declaring_field(const struct printer *p, const struct pb_node *message)
{
    return message->is_spelled_out && !p->layout.is_outline ? NULL : message->owner;
}

static void print_field(struct printer *p, const struct pb_node *n)
{
    const bool is_group = n->field->type == PB_GROUP;
    /* A map whose entry is printed as a message of its own becomes a repeated field of that type. */
    const bool is_list_of_entries = pb_is_map(n) && declaring_field(p, n->type) != n;
    const enum pb_label label = is_list_of_entries ? PB_REPEATED : pb_written_label(n);
    const char *type;

    if (is_group)
        type = "group";
    else if (is_list_of_entries)
        type = n->type->full_name;
    else
        type = pb_type_text(p->work, n);
    BEGIN_LINE(p, "%s%s%s %s = %d", pb_labels[label], label ? " " : "", type,
               is_group ? n->type->name : n->name, n->number);
    print_brackets(p, n, n->field);
    if (pb_is_map(n) && !is_list_of_entries)
        p->next_index++; /* map<K, V> declares its entry here */
    if (is_group)
        print_block(p, n->type);
    else
        PUT(p, ";\n");
}

static void print_method(struct printer *p, const struct pb_node *n)
{
    const PbMethod *m = n->method;

    BEGIN_LINE(p, "rpc %s(%s%s) returns (%s%s)", m->name, m->client_streaming ? "stream " : "", m->input_type,
               m->server_streaming ? "stream " : "", m->output_type);
    if (n->option_texts.n > 0)
        print_block(p, n);
    else
        PUT(p, ";\n");
}

static void print_node(struct printer *p, const struct pb_node *n)
{
    static const char *const WORDS[] = {
        [NODE_MESSAGE] = "message", [NODE_ONEOF] = "oneof", [NODE_ENUM] = "enum", [NODE_SERVICE] = "service"};

    if (p->depth == 0)
        PUT(p, "\n");
    if (n->kind == NODE_FIELD) {
        print_field(p, n);
    } else if (n->kind == NODE_EXTENSION) {
        BEGIN_LINE(p, "extend %s {\n", n->extendee->full_name);
        p->depth++;
        print_field(p, n);
        p->depth--;
        BEGIN_LINE(p, "}\n");
    } else if (n->kind == NODE_METHOD) {
        print_method(p, n);
    } else if (n->kind == NODE_CONSTANT || n->kind == NODE_EXTENSION_RANGE) {
        if (n->kind == NODE_CONSTANT)
            BEGIN_LINE(p, "%s = %d", n->name, n->number);
        else
            print_range(p, "extensions", n->range, NODE_MESSAGE);
        print_brackets(p, n, NULL);
        PUT(p, ";\n");
    } else {
        BEGIN_LINE(p, "%s %s", WORDS[n->kind], n->name);
        print_block(p, n);
    }
}

static void print_all(struct printer *p, const struct pb_nodes *from, enum pb_kind kind)
{
    const struct pb_nodes list = select_nodes(p, from, kind);

    each_value (n, list)
        print_node(p, n);
}

/* Prints an enum's constants. Even in a sorted text the first constant stays first, because it is the
 * default, and aliases keep their order. Confluent's normal form has lost both, so an outline keeps
 * neither. */
static void print_constants(struct printer *p, const struct pb_nodes *all)
{
    const int n_fixed = p->layout.is_outline ? 0 : 1;
    struct pb_node **rest = in_order(p, all->v + n_fixed, (size_t)(all->n - n_fixed),
                                     p->layout.is_outline ? compare_numbers_and_names : compare_numbers);

    for (int i = 0; i < all->n; i++)
        print_node(p, i < n_fixed ? all->v[i] : rest[i - n_fixed]);
}

/* Fields or extensions that are yet to be printed. A map or a group also declares a message, so it must wait
 * until the printer has come to that message's place among the other messages. */
struct queue {
    struct pb_nodes nodes;
    int next;
    int free_places;     /* how many messages the waiting fields may declare now */
    bool *is_oneof_done; /* by the index of the oneof */
};

/* Returns how many messages the text of a field or of a oneof declares, by its maps and groups. */
static int count_own_types(const struct pb_node *n)
{
    int count = n->type && n->type->owner == n && !n->type->is_spelled_out;

    each_value (member, n->members)
        count += count_own_types(member);
    return count;
}

/* Prints from the queue until a field has to wait for a free place. A oneof is printed whole, in the place of
 * its first field. */
static void print_ready(struct printer *p, struct queue *q)
{
    for (; q->next < q->nodes.n; q->next++) {
        const struct pb_node *field = q->nodes.v[q->next];
        const struct pb_node *n = field->oneof ?: field;

        if (field->oneof && q->is_oneof_done[field->field->oneof_index])
            continue;
        if (!schema_step(p->work, n->members.n) || count_own_types(n) > q->free_places)
            return;
        q->free_places -= count_own_types(n);
        print_node(p, n);
        if (field->oneof)
            q->is_oneof_done[field->field->oneof_index] = true;
    }
}

/* Prints a scope in Confluent's order: the plain fields, then the oneofs, and then the messages. A text that
 * Confluent has stored has lost any other order, so a comparison must not depend on it. */
static void print_outline(struct printer *p, const struct pb_node *n)
{
    const struct pb_nodes fields = select_nodes(p, &n->members, NODE_FIELD);
    struct queue oneofs = {.free_places = INT32_MAX,
                           .is_oneof_done = arena_alloc(p->work->arena, (size_t)n->others.n)};

    each_value (field, fields) {
        if (field->oneof)
            *vector_add(p->work->arena, &oneofs.nodes) = field;
        else
            print_node(p, field);
    }
    print_ready(p, &oneofs);
    each_value (message, n->messages)
        if (!message->owner)
            print_node(p, message);
    print_all(p, &n->others, NODE_ENUM);
    print_all(p, &n->others, NODE_EXTENSION);
}

/* Prints a scope so that each message keeps its index. Fields come as early as they can, but a map or a group
 * only once all messages before its own type are printed. */
static void print_in_places(struct printer *p, const struct pb_node *n)
{
    struct queue fields = {.nodes = select_nodes(p, &n->members, NODE_FIELD),
                           .is_oneof_done = arena_alloc(p->work->arena, (size_t)n->others.n)};
    struct queue extensions = {.nodes = select_nodes(p, &n->others, NODE_EXTENSION)};

    print_ready(p, &fields);
    each_value (message, n->messages) {
        const struct pb_node *owner = declaring_field(p, message);

        if (owner) {
            struct queue *q = owner->extendee ? &extensions : &fields;

            q->free_places++;
            print_ready(p, q);
        } else {
            print_node(p, message);
        }
    }
    print_all(p, &n->others, NODE_ENUM);
    print_ready(p, &extensions);
}

static void print_scope(struct printer *p, const struct pb_node *n)
{
    if (p->layout.is_outline)
        print_outline(p, n);
    else
        print_in_places(p, n);
}

/* Prints the braces and the contents of a message, an enum, a oneof, a service or a method. Notes the first
 * message whose index would change. */
static void print_block(struct printer *p, const struct pb_node *n)
{
    PUT(p, " {\n");
    p->depth++;
    print_options(p, n);
    if (n->kind == NODE_MESSAGE) {
        const PbMessage *m = n->message;
        const int index = p->next_index;

        if (index != n->number && !p->moved && !p->layout.is_outline)
            p->moved = n;
        print_reserved(p, n->kind, m->reserved_ranges, m->n_reserved_ranges, m->reserved_names,
                       m->n_reserved_names);
        print_all(p, &n->others, NODE_EXTENSION_RANGE);
        p->next_index = 0;
        print_scope(p, n);
        p->next_index = index + 1;
    } else if (n->kind == NODE_ENUM) {
        const PbEnum *e = n->enumeration;

        print_reserved(p, n->kind, e->reserved_ranges, e->n_reserved_ranges, e->reserved_names,
                       e->n_reserved_names);
        print_constants(p, &n->members);
    } else {
        print_all(p, &n->members, NODE_FIELD);
        print_all(p, &n->others, NODE_METHOD);
    }
    p->depth--;
    BEGIN_LINE(p, "}\n");
}

static void print_imports(struct printer *p, const PbFile *d)
{
    const char **lines = arena_array(p->work->arena, const char *, d->n_imports);

    for (size_t i = 0; i < d->n_weak_imports; i++)
        lines[d->weak_imports[i]] = "weak ";
    for (size_t i = 0; i < d->n_public_imports; i++)
        lines[d->public_imports[i]] = "public ";
    for (size_t i = 0; i < d->n_imports; i++)
        lines[i] = arena_printf(p->work->arena, "%s\"%s\"", lines[i] ?: "", escape(p, d->imports[i]));
    if ((p->layout.is_sorted || p->layout.is_outline) && d->n_imports > 1)
        qsort(lines, d->n_imports, sizeof(*lines), compare_texts);
    for (size_t i = 0; i < d->n_imports; i++)
        PUT(p, "%simport %s;\n", i == 0 ? "\n" : "", lines[i]);
}

bool pb_print(struct schema_work *w, const struct pb_file *file, struct pb_layout layout, struct bytes *out)
{
    struct printer p = {.work = w, .out = out, .len_max = out->len + SCHEMA_TEXT_MAX, .layout = layout};

    PUT(&p, "syntax = \"proto%d\";\n", file->is_proto3 ? 3 : 2);
    if (file->root->full_name[0])
        PUT(&p, "package %s;\n", file->root->full_name + 1);
    print_imports(&p, file->descriptor);
    if (file->root->option_texts.n > 0)
        PUT(&p, "\n");
    print_options(&p, file->root);
    print_scope(&p, file->root);
    print_all(&p, &file->root->others, NODE_SERVICE);
    if (!has_room(&p))
        return schema_fail(w, "its text has more than %d bytes", SCHEMA_TEXT_MAX);
    return !p.moved ||
           pb_fail(w, p.moved,
                   "would get another message index in the stored text, so records would be misread; "
                   "list the types of groups and maps in the order of their fields, as protoc does");
}
