/* Checks whether a reader's .proto file can read a writer's records, by Confluent's rules of compatibility.
 * Messages are matched by name, and fields by number. These changes are refused:
 * 1. Another package, or a missing message.
 * 2. A type of another family, or a message of another name.
 * 3. Another label of a number, if both fields have a label in their text.
 * 4. A required field that only one side has.
 * 5. A oneof that loses some of its fields, or that joins fields which the writer can set together.
 * weir also refuses a single number where the writer packs a list, because the reader would drop it as an
 * unknown field. */
#include "base/containers/map.h"
#include "schema/protobuf/stages.h"

struct pair {
    const struct pb_node *reader, *writer;
};

struct comparison {
    struct schema_work *work;
    struct map seen;
    VECTOR(const struct pair *) pairs; /* of messages; each is compared once */
    bool ok;
};

/* Adds two messages to the list of pairs to compare, unless they are on it already. A list in place of
 * recursion copes with messages that contain themselves. */
static void compare_later(struct comparison *c, const struct pb_node *reader, const struct pb_node *writer)
{
    const struct pair pair = {reader, writer};

    if (reader == writer || !schema_step(c->work, 10) || map_get(&c->seen, slice_of(&pair, sizeof(pair))))
        return;
    const struct slice key = arena_copy(c->work->arena, slice_of(&pair, sizeof(pair)));

    map_put(&c->seen, key, key.p);
    *vector_add(c->work->arena, &c->pairs) = (const struct pair *)key.p;
}

static const char *name_in_package(const struct pb_node *type)
{
    return type->full_name + strlen(type->file->root->full_name);
}

/* Returns true if the types of two fields are compatible. For messages only the names are compared here, and
 * their fields are compared later. */
static bool types_match(struct comparison *c, const struct pb_node *reader, const struct pb_node *writer)
{
    if (pb_types[reader->field->type].family != pb_types[writer->field->type].family ||
        pb_is_map(reader) != pb_is_map(writer))
        return false;
    if (pb_is_map(reader))
        return types_match(c, reader->type->members.v[0], writer->type->members.v[0]) &&
               types_match(c, reader->type->members.v[1], writer->type->members.v[1]);
    if (!pb_is_message(reader))
        return true;
    if (strcmp(name_in_package(reader->type), name_in_package(writer->type)) != 0)
        return false;
    compare_later(c, reader->type, writer->type);
    return true;
}

static void compare_fields(struct comparison *c, const struct pb_node *reader, const struct pb_node *writer)
{
    const enum pb_label read = pb_written_label(reader);
    const enum pb_label written = pb_written_label(writer);
    struct schema_work *w = c->work;

    if (!types_match(c, reader, writer))
        c->ok = pb_fail(w, reader, "(field %d) is %s for the reader, but %s for the writer", reader->number,
                        pb_type_text(w, reader), pb_type_text(w, writer));
    else if (pb_is_numeric(reader) && read && written && read != written)
        c->ok = pb_fail(w, reader, "(field %d) is %s for the reader, but %s for the writer", reader->number,
                        pb_labels[read], pb_labels[written]);
    else if (writer->is_packed && !pb_is_repeated(reader))
        c->ok =
            pb_fail(w, reader, "(field %d) is one number for the reader, but a packed list for the writer",
                    reader->number);
}

/* Refuses a oneof of the reader if the writer's message can set two of its fields together, because the
 * reader would keep only one of them. */
static void check_readers_oneof(struct comparison *c, const struct pb_node *oneof,
                                const struct pb_node *writer)
{
    const struct pb_node *first = NULL;

    each_value (member, oneof->members) {
        const struct pb_node *field = pb_member(c->work, writer, member->number);

        if (field && first && (!field->oneof || field->oneof != first->oneof)) {
            c->ok =
                pb_fail(c->work, oneof, "is a oneof for the reader, but the writer can set both %s and %s",
                        first->name, field->name);
            return;
        }
        first = first ?: field;
    }
}

/* Refuses a oneof of the writer of which the reader has lost some fields. Removing the whole oneof is
 * allowed. `namesake` is the reader's oneof with the same name, or NULL. */
static void check_writers_oneof(struct comparison *c, const struct pb_node *oneof,
                                const struct pb_node *reader, const struct pb_node *namesake)
{
    const struct pb_node *missing = NULL;
    bool is_kept = namesake && namesake->members.n > 0;

    each_value (member, oneof->members) {
        if (pb_member(c->work, reader, member->number))
            is_kept = true;
        else
            missing = member;
    }
    if (missing && is_kept)
        c->ok =
            pb_fail(c->work, missing, "(field %d) is in the oneof %s of the writer, but the reader lacks it",
                    missing->number, oneof->name);
}

/* Returns the declaration in `scope` that has the same name and kind as `n`, or NULL. */
static const struct pb_node *find_namesake(struct schema_work *w, const struct pb_node *scope,
                                           const struct pb_node *n)
{
    if (w->exceeded)
        return NULL;
    const char *full_name = arena_printf(w->arena, "%s.%s", scope->full_name, n->name);
    const struct pb_node *found = pb_index_find(w, &scope->file->symbols, full_name, BY_NAME);

    return found && found->kind == n->kind ? found : NULL;
}

/* Compares the fields and oneofs of two messages, and adds their nested messages to the list of pairs. The
 * two files are compared in the same way, as scopes without fields. */
static void compare_scopes(struct comparison *c, const struct pb_node *reader, const struct pb_node *writer)
{
    struct schema_work *w = c->work;

    schema_step(w, reader->others.n + writer->others.n);
    each_value (field, reader->members) {
        const struct pb_node *written = pb_member(w, writer, field->number);

        if (written)
            compare_fields(c, field, written);
        else if (field->field->label == PB_REQUIRED)
            c->ok = pb_fail(w, field, "(field %d) is required for the reader, but the writer lacks it",
                            field->number);
    }
    each_value (field, writer->members)
        if (!pb_member(w, reader, field->number) && field->field->label == PB_REQUIRED)
            c->ok = pb_fail(w, field, "(field %d) is required for the writer, but the reader lacks it",
                            field->number);
    each_value (other, reader->others)
        if (other->kind == NODE_ONEOF)
            check_readers_oneof(c, other, writer);
    each_value (other, writer->others)
        if (other->kind == NODE_ONEOF)
            check_writers_oneof(c, other, reader, find_namesake(w, reader, other));
    each_value (message, writer->messages) {
        const struct pb_node *read = find_namesake(w, reader, message);

        if (message->owner || message->form == FORM_MAP_ENTRY) /* it was compared with its field */
            continue;
        if (read)
            compare_later(c, read, message);
        else
            c->ok = pb_fail(w, message, "is a message of the writer, but the reader lacks it");
    }
}

bool pb_can_read(struct schema_work *w, const struct schema *reader, const struct schema *writer)
{
    const struct pb_file *read = (const struct pb_file *)reader;
    const struct pb_file *written = (const struct pb_file *)writer;
    struct comparison c = {.work = w, .ok = true};

    if (strcmp(pb_package(read->descriptor), pb_package(written->descriptor)) != 0)
        c.ok = schema_fail(w, "the package is \"%s\" for the reader, but \"%s\" for the writer",
                           pb_package(read->descriptor), pb_package(written->descriptor));
    map_init(&c.seen, w->arena->heap, w->seed);
    compare_later(&c, read->root, written->root);
    for (int i = 0; i < c.pairs.n && !w->exceeded && (c.ok || w->problems.n < SCHEMA_PROBLEMS_MAX); i++)
        compare_scopes(&c, c.pairs.v[i]->reader, c.pairs.v[i]->writer);
    map_drop(&c.seen);
    return c.ok && !w->exceeded;
}
