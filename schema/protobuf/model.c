#include "schema/protobuf/model.h"
#include "base/reason.h"
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

const struct pb_type_info pb_types[PB_TYPES] = {
    [PB_DOUBLE] = {"double", WIRE_FIXED64, PB_DOUBLE, 0, true},
    [PB_FLOAT] = {"float", WIRE_FIXED32, PB_FLOAT, 0, true},
    [PB_INT32] = {"int32", WIRE_VARINT, PB_INT64, 32, true},
    [PB_INT64] = {"int64", WIRE_VARINT, PB_INT64, 64, true},
    [PB_UINT32] = {"uint32", WIRE_VARINT, PB_INT64, 32, false},
    [PB_UINT64] = {"uint64", WIRE_VARINT, PB_INT64, 64, false},
    [PB_BOOL] = {"bool", WIRE_VARINT, PB_INT64, 1, false},
    [PB_ENUM] = {"enum", WIRE_VARINT, PB_INT64, 32, true},
    [PB_SINT32] = {"sint32", WIRE_VARINT, PB_SINT64, 32, true},
    [PB_SINT64] = {"sint64", WIRE_VARINT, PB_SINT64, 64, true},
    [PB_FIXED32] = {"fixed32", WIRE_FIXED32, PB_FIXED32, 32, false},
    [PB_SFIXED32] = {"sfixed32", WIRE_FIXED32, PB_FIXED32, 32, true},
    [PB_FIXED64] = {"fixed64", WIRE_FIXED64, PB_FIXED64, 64, false},
    [PB_SFIXED64] = {"sfixed64", WIRE_FIXED64, PB_FIXED64, 64, true},
    [PB_STRING] = {"string", WIRE_LENGTH, PB_BYTES, 0, false},
    [PB_BYTES] = {"bytes", WIRE_LENGTH, PB_BYTES, 0, false},
    [PB_MESSAGE] = {"message", WIRE_LENGTH, PB_MESSAGE, 0, false},
    [PB_GROUP] = {"group", WIRE_GROUP, PB_GROUP, 0, false},
};
const char *const pb_labels[PB_REPEATED + 1] = {"", "optional", "required", "repeated"};

/* ---- look-ups ---- */

void pb_index_add(struct schema_work *w, struct pb_index *index, const char *name, int32_t number,
                  struct pb_node *node)
{
    *vector_add(w->arena, index) = (struct pb_key){name, number, node};
}

static int compare_key(const struct pb_key *key, const char *name, int32_t number)
{
    if (key->number != number)
        return key->number < number ? -1 : 1;
    return strcmp(key->name, name);
}

static int compare_keys(const void *left, const void *right)
{
    const struct pb_key *a = left, *b = right;

    return compare_key(a, b->name, b->number) ?: a->node->order - b->node->order;
}

void pb_index_sort(struct schema_work *w, struct pb_index *index)
{
    if (index->n > 1 && schema_step(w, 4 * index->n))
        qsort(index->v, (size_t)index->n, sizeof(*index->v), compare_keys);
}

struct pb_node *pb_index_find(struct schema_work *w, const struct pb_index *index, const char *name,
                              int32_t number)
{
    int low = 0;
    int high = index->n;

    if (!schema_step(w, 2 + (int64_t)strlen(name) / 32))
        return NULL;
    while (low < high) {
        const int middle = (low + high) / 2;

        if (compare_key(&index->v[middle], name, number) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < index->n && compare_key(&index->v[low], name, number) == 0 ? index->v[low].node : NULL;
}

struct pb_node *pb_find(struct schema_work *w, const struct pb_files *files, const char *full_name)
{
    struct pb_node *found = NULL;

    for (int i = 0; i < files->n && !found && !w->exceeded; i++)
        found = pb_index_find(w, &files->v[i]->symbols, full_name, BY_NAME);
    return found;
}

const struct pb_node *pb_find_global(struct schema_work *w, const struct pb_file *file, struct slice name,
                                     enum pb_kind kind)
{
    const char *text = arena_str(w->arena, name);
    const char *slash = strrchr(text, '/');
    const struct pb_node *found =
        pb_find(w, &file->reachable, arena_printf(w->arena, ".%s", slash ? slash + 1 : text));

    return found && found->kind == kind ? found : NULL;
}

struct pb_node *pb_resolve(struct schema_work *w, const struct pb_node *scope, const char *name,
                           bool only_types)
{
    const struct pb_files *files = &scope->file->visible;
    const size_t len = strlen(name);
    const size_t first_len = strcspn(name, ".");
    char path[2 * PB_NAME_MAX + 2];

    if (name[0] == '.' || len > PB_NAME_MAX)
        return pb_find(w, files, name);
    /* The innermost scope that has the name's first part decides. For the name B.C in the scope .a.M, this
     * looks for .a.M.B, .a.B and .B. If .a.B is found first, the result is .a.B.C or nothing. */
    for (int at = snprintf(path, sizeof(path), "%s.", scope->full_name); at > 0; at--) {
        if (path[at - 1] != '.')
            continue;
        memcpy(path + at, name, len + 1);
        path[(size_t)at + first_len] = 0;
        struct pb_node *found = pb_find(w, files, path);
        const bool is_type = found && (found->kind == NODE_MESSAGE || found->kind == NODE_ENUM);

        if (found && first_len == len && (is_type || !only_types))
            return found;
        if (found && first_len < len &&
            (is_type || found->kind == NODE_PACKAGE || found->kind == NODE_SERVICE)) {
            path[(size_t)at + first_len] = '.';
            return pb_find(w, files, path);
        }
    }
    return NULL;
}

const struct pb_node *pb_member(struct schema_work *w, const struct pb_node *type, int32_t number)
{
    return pb_index_find(w, &type->index, "", number);
}

const struct pb_node *pb_field(struct schema_work *w, const struct pb_file *file,
                               const struct pb_node *message, int32_t number)
{
    const struct pb_node *found = pb_member(w, message, number);

    /* Extensions are found by the message's name. Two versions of a message may be reachable, of which only
     * one can have extensions, so this version is checked first. */
    if (message->file->is_proto3 || message->form != FORM_PLAIN)
        return found;
    for (int i = 0; i < file->reachable.n && !found; i++)
        found = pb_index_find(w, &file->reachable.v[i]->extensions, message->full_name, number);
    return found;
}

bool pb_extends(struct schema_work *w, const struct pb_file *file, const struct pb_node *extension,
                const struct pb_node *message)
{
    if (!extension || extension->kind != NODE_EXTENSION)
        return false;
    const struct pb_node *found = pb_field(w, file, message, extension->number);

    return found && strcmp(found->full_name, extension->full_name) == 0;
}

/* ---- fields ---- */

bool pb_is_repeated(const struct pb_node *field)
{
    return field->field->label == PB_REPEATED;
}

bool pb_is_map(const struct pb_node *field)
{
    return pb_is_repeated(field) && field->field->type == PB_MESSAGE && field->type->form == FORM_MAP_ENTRY;
}

bool pb_is_message(const struct pb_node *field)
{
    return field->type && field->type->kind == NODE_MESSAGE;
}

bool pb_is_numeric(const struct pb_node *field)
{
    return !pb_is_message(field) && pb_types[field->field->type].wire != WIRE_LENGTH;
}

bool pb_has_presence(const struct pb_node *field)
{
    return pb_is_message(field) || !field->file->is_proto3 || field->extendee ||
           field->field->has_oneof_index;
}

enum pb_label pb_written_label(const struct pb_node *field)
{
    const PbField *f = field->field;

    if (field->oneof || (pb_is_map(field) && field->type->owner == field))
        return 0;
    return field->file->is_proto3 && f->label == PB_OPTIONAL && !f->proto3_optional ? 0 : f->label;
}

const char *pb_type_text(struct schema_work *w, const struct pb_node *field)
{
    if (!pb_is_map(field) || field->type->owner != field)
        return field->type ? field->type->full_name : pb_types[field->field->type].name;
    return arena_printf(w->arena, "map<%s, %s>", pb_type_text(w, field->type->members.v[0]),
                        pb_type_text(w, field->type->members.v[1]));
}

/* ---- names ---- */

char *pb_camel_case(struct schema_work *w, const char *name)
{
    char *result = arena_alloc(w->arena, strlen(name) + 1);
    char *to = result;

    for (const char *c = name; *c; c++) {
        const bool begins_word = c > name && c[-1] == '_';

        if (*c != '_')
            *to++ = begins_word && islower((uint8_t)*c) ? *c - 'a' + 'A' : *c;
    }
    return result;
}

char *pb_lower_case(struct schema_work *w, const char *name)
{
    char *result = arena_str(w->arena, SLICE(name));

    for (char *c = result; *c; c++)
        if (isupper((uint8_t)*c))
            *c += 'a' - 'A';
    return result;
}

char *pb_entry_name(struct schema_work *w, const char *field_name)
{
    return pb_camel_case(w, arena_printf(w->arena, "_%sEntry", field_name));
}

bool pb_fail(struct schema_work *w, const struct pb_node *node, const char *fmt, ...)
{
    char text[SCHEMA_PROBLEM_LEN_MAX];

    FORMAT_ARGUMENTS(text, fmt);
    return schema_fail(w, "%.200s %s", node->kind == NODE_FILE ? "the file" : node->full_name + 1, text);
}
