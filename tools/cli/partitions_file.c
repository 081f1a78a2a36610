#include "tools/cli/partitions_file.h"
#include "base/text/json_doc.h"

static void parse_partition_entry(struct tool *t, const char *path, const struct doc *row, bool with_offset,
                                  struct named_partitions *out)
{
    const char *topic = doc_str(doc_get(row, "topic"));
    int64_t partition, offset = -1;

    if (!topic || !doc_int(doc_get(row, "partition"), INT32_MIN, INT32_MAX, &partition) ||
        (with_offset && !doc_int(doc_get(row, "offset"), INT64_MIN, INT64_MAX, &offset))) {
        tool_fail(t, "%s: each entry of \"partitions\" needs a topic%s", path,
                  with_offset ? ", a partition and an offset" : " and a partition");
        return;
    }
    each (earlier, *out)
        if (slice_eq(earlier->topic, SLICE(topic)) && earlier->partition == partition) {
            tool_fail(t, "%s names %s-%d twice", path, topic, (int)partition);
            return;
        }
    out->v[out->n++] =
        (struct named_partition){.topic = SLICE(topic), .partition = (int32_t)partition, .offset = offset};
}

static void parse_partitions_json(struct tool *t, const char *path, struct slice text, bool with_offset,
                                  struct named_partitions *out)
{
    struct doc_outcome outcome;
    const struct doc *root = doc_parse(&t->arena, text, NULL, &outcome);
    const struct doc *list = doc_get(root, "partitions");
    const struct doc *version = doc_get(root, "version");

    if (!root) {
        tool_fail(t, "%s:%d: invalid JSON: %s", path, outcome.line, outcome.why);
        return;
    }
    if (version && doc_int_or_zero(version) != 1)
        tool_fail(t, "%s: \"version\" must be 1", path);
    else if (!doc_is(list, DOC_ARRAY))
        tool_fail(t, "%s: there is no list \"partitions\"", path);
    out->v = arena_array(&t->arena, *out->v, doc_length(list));
    for (int i = 0; !t->ended && i < doc_length(list); i++)
        parse_partition_entry(t, path, doc_at(list, i), with_offset, out);
}

bool partitions_file_read(struct tool *t, const char *path, bool with_offset, struct named_partitions *out)
{
    struct slice text;

    *out = (struct named_partitions){0};
    if (tool_read_file(t, path, &text))
        parse_partitions_json(t, path, text, with_offset, out);
    return !t->ended;
}
