#include "tools/cli/partitions_file.h"
#include <jansson.h>

static void parse_partition_entry(struct tool *t, const char *path, json_t *row, bool with_offset,
                                  struct named_partitions *out)
{
    const char *topic;
    json_int_t partition, offset = -1;

    if (json_unpack(row, "{s:s, s:I}", "topic", &topic, "partition", &partition) ||
        (with_offset && json_unpack(row, "{s:I}", "offset", &offset))) {
        tool_fail(t, "%s: each entry of \"partitions\" needs a topic%s", path,
                  with_offset ? ", a partition and an offset" : " and a partition");
        return;
    }
    for (int i = 0; i < out->n; i++)
        if (slice_eq(out->v[i].topic, SLICE(topic)) && out->v[i].partition == partition) {
            tool_fail(t, "%s names %s-%d twice", path, topic, (int)partition);
            return;
        }
    out->v[out->n++] = (struct named_partition){
        .topic = arena_copy(&t->arena, SLICE(topic)), .partition = (int32_t)partition, .offset = offset};
}

static void parse_partitions_json(struct tool *t, const char *path, struct slice text, bool with_offset,
                                  struct named_partitions *out)
{
    json_error_t fault;
    json_t *root = json_loadb((const char *)text.p, text.len, 0, &fault), *list, *version;

    if (!root) {
        tool_fail(t, "%s:%d: invalid JSON: %s", path, fault.line, fault.text);
        return;
    }
    list = json_object_get(root, "partitions");
    version = json_object_get(root, "version");
    if (version && json_integer_value(version) != 1)
        tool_fail(t, "%s: \"version\" must be 1", path);
    else if (!json_is_array(list))
        tool_fail(t, "%s: there is no list \"partitions\"", path);
    out->v = arena_alloc(&t->arena, (json_array_size(list) + 1) * sizeof(*out->v));
    for (size_t i = 0; !t->ended && i < json_array_size(list); i++)
        parse_partition_entry(t, path, json_array_get(list, i), with_offset, out);
    json_decref(root);
}

bool partitions_file_read(struct tool *t, const char *path, bool with_offset, struct named_partitions *out)
{
    struct slice text;

    *out = (struct named_partitions){0};
    if (tool_read_file(t, path, &text))
        parse_partitions_json(t, path, text, with_offset, out);
    return !t->ended;
}
