/* Gives the tests of this folder the library of schema/. Each line of the input is a request in JSON, and gets one line of output.
 *
 *     {"op": "print", "type": "AVRO", "schema": S, "style": 0}      S is {"text": …, "imports": {name: S, …}, "stored": false, "normalize": false}
 *     {"op": "can_read", "type": …, "schema": S, "writer": S}
 *     {"op": "is_same", "type": …, "schema": S, "writer": S, "normalize": false}      `schema` is posted, and `writer` is stored
 *     {"op": "decode", "type": …, "schema": S, "hex": …}
 *     {"op": "encode", "type": …, "schema": S, "json": "…", "message": …}      its result is in hex
 *
 * The output is {"parsed": true, "ok": true, "result": "…", "why": "", "steps": 12}. */
#include "base/text/text.h"
#include "schema/identity.h"
#include "schema/work.h"
#include <stdio.h>
#include <stdlib.h>

static const struct schema *parse(struct schema_work *w, enum schema_type type, const struct doc *d)
{
    const struct doc *list = doc_get(d, "imports");
    const int n = list ? list->n : 0;
    struct schema_import *imports = arena_array(w->arena, struct schema_import, n);

    for (int i = 0; i < n; i++) {
        imports[i] = (struct schema_import){list->v[i].name, parse(w, type, &list->v[i])};
        if (!imports[i].schema)
            return NULL;
    }
    return schema_parse(
        w, type,
        &(struct schema_source){doc_string(doc_get(d, "text")), imports, n,
                                .is_stored = doc_is(doc_get(d, "stored"), DOC_TRUE),
                                .sender.asks_to_normalize = doc_is(doc_get(d, "normalize"), DOC_TRUE)});
}

static bool convert(struct schema_work *w, const struct schema *s, const struct doc *in, struct bytes *out)
{
    const struct slice op = doc_string(doc_get(in, "op")), hex = doc_string(doc_get(in, "hex"));
    struct bytes payload = {.heap = out->heap};
    int64_t style = SCHEMA_CANONICAL;
    bool ok;

    (void)doc_int(doc_get(in, "style"), 0, SCHEMA_SERIALIZED, &style);
    if (slice_is(op, "print"))
        return s->format->print(w, s, (enum schema_style)style, out);
    if (slice_is(op, "decode")) {
        for (size_t i = 0; i + 1 < hex.len; i += 2)
            *bytes_more(&payload, 1) = (uint8_t)(hex_digit(hex.p[i]) * 16 + hex_digit(hex.p[i + 1]));
        ok = s->format->decode(w, s, bytes_slice(&payload), out);
    } else {
        ok = s->format->encode(w, s, doc_string(doc_get(in, "message")), doc_string(doc_get(in, "json")),
                               &payload);
        for (size_t i = 0; i < payload.len; i++)
            bytes_printf(out, "%02x", payload.p[i]);
    }
    bytes_drop(&payload);
    return ok;
}

static bool compare(struct schema_work *w, const struct schema *s, const struct schema *writer,
                    const struct doc *in)
{
    if (slice_is(doc_string(doc_get(in, "op")), "can_read"))
        return schema_can_read(w, s, writer);
    return schema_is_same(w, &(struct schema_identity){.schema = s},
                          &(struct schema_identity){.schema = writer},
                          doc_is(doc_get(in, "normalize"), DOC_TRUE));
}

static void serve(struct arena *a, struct slice line, struct json *j)
{
    struct schema_work w = schema_work_begin(a, 1);
    const struct doc *in = schema_parse_json(&w, line), *other = doc_get(in, "writer");
    struct bytes result = {.heap = a->heap};
    const struct schema *s, *writer;
    enum schema_type type;
    bool ok;

    if (!schema_type_by_name(doc_string(doc_get(in, "type")), &type))
        abort();
    w = schema_work_begin(a, 1);
    s = parse(&w, type, doc_get(in, "schema"));
    writer = s && other ? parse(&w, type, other) : s;
    json_open(j, NULL, '{');
    json_bool(j, "parsed", writer);
    ok = writer && (other ? compare(&w, s, writer, in) : convert(&w, s, in, &result));
    json_bool(j, "ok", ok);
    json_text(j, "result", ok && result.p ? bytes_slice(&result) : SLICE(""));
    json_str(j, "why", schema_why(&w));
    json_int(j, "steps", SCHEMA_STEPS_MAX - w.steps_left);
    json_close(j, '}');
    bytes_drop(&result);
}

int main(void)
{
    struct heap *heap = heap_new(false);
    char *line = NULL;
    size_t capacity = 0;

    while (getline(&line, &capacity, stdin) > 0) {
        struct bytes out = {.heap = heap};
        struct arena arena;

        arena_init(&arena, heap, SIZE_MAX);
        serve(&arena, SLICE(line), &(struct json){.out = &out});
        printf("%.*s\n", STR(out));
        fflush(stdout);
        arena_drop(&arena);
        bytes_drop(&out);
    }
    free(line);
    heap_drop(heap);
    return 0;
}
