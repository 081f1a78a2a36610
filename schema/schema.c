#include "schema/schema.h"
#include "base/text/text.h"

static const char *const NAMES[SCHEMA_TYPES] = {"AVRO", "PROTOBUF", "JSON"};
static const struct schema_format *const FORMATS[SCHEMA_TYPES] = {&avro_format, &protobuf_format,
                                                                  &json_schema_format};

const char *schema_type_name(enum schema_type type)
{
    return NAMES[type];
}

bool schema_type_by_name(struct slice name, enum schema_type *out)
{
    for (*out = 0; *out < SCHEMA_TYPES; (*out)++)
        if (slice_is_caseless(name, NAMES[*out]))
            return true;
    return false;
}

static bool check_source(struct schema_work *w, enum schema_type type, const struct schema_source *source)
{
    if (source->text.len > SCHEMA_TEXT_MAX)
        return schema_fail(w, "it has more than %d bytes", SCHEMA_TEXT_MAX);
    for (int i = 0; i < source->n_imports; i++) {
        const struct schema_import *import = &source->imports[i];

        if (import->schema->format != FORMATS[type])
            return schema_fail(w, "the reference %.*s isn't of the type %s", STR(import->name), NAMES[type]);
    }
    return true;
}

const struct schema *schema_parse(struct schema_work *w, enum schema_type type,
                                  const struct schema_source *source)
{
    if (!check_source(w, type, source))
        return NULL;
    const struct schema *s = FORMATS[type]->parse(w, source);

    return w->exceeded ? NULL : s;
}

bool schema_can_read(struct schema_work *w, const struct schema *reader, const struct schema *writer)
{
    if (reader->format != writer->format)
        return schema_fail(w, "the reader and the writer have different schema types");
    return reader->format->can_read(w, reader, writer) && !w->exceeded;
}

struct schema_frame schema_frame_read(struct slice data, struct slice header, struct arena *a)
{
    const struct slice from = header.p ? header : data;
    const struct schema_id id = schema_id_read(from, header.p);
    const size_t id_bytes = id.number ? SCHEMA_NUMBER_BYTES : SCHEMA_GUID_BYTES;

    if (!data.p || schema_id_is_none(id))
        return (struct schema_frame){0};

    const struct slice rest = slice_of(from.p + id_bytes, from.len - id_bytes);

    if (!header.p)
        return (struct schema_frame){.id = id, .payload = rest, .may_be_long = data.len == sizeof(int64_t)};
    if (rest.len == 0)
        return (struct schema_frame){.id = id, .payload = data};

    /* The header has protobuf's message indexes behind the id. The decoder expects them before the
     * message. */
    uint8_t *joined = arena_alloc(a, rest.len + data.len);

    slice_copy_to(joined, rest);
    slice_copy_to(joined + rest.len, data);
    return (struct schema_frame){.id = id, .payload = slice_of(joined, rest.len + data.len)};
}

void schema_frame_add(struct bytes *out, int32_t id)
{
    const uint8_t frame[SCHEMA_NUMBER_BYTES] = {0, (uint8_t)(id >> 24), (uint8_t)(id >> 16),
                                                (uint8_t)(id >> 8), (uint8_t)id};

    bytes_add(out, frame, sizeof(frame));
}
