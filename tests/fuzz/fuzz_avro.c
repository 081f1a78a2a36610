/* Avro schemas and records. The input is a byte of flags, a schema, a NUL, a second schema, a NUL, and a record, which is tried both as
 * binary and as JSON. The system's JSON parser isn't instrumented, so the mutator brings in seeds, and puts them in the place of strings.
 * FUZZ_CANARY: a failure when an array with two items has been decoded. */
#include "base/text/text.h"
#include "fuzz.h"
#include "schema/schema.h"
#include "schema/work.h"
#include <stdio.h>

enum { IS_STORED = 1, SECOND_IMPORTS_FIRST = 2, STEPS = 50000 };

/* With ' for ". */
static const char *const SEEDS[] = {
    "'null'",
    "'long'",
    "[1,-2]",
    "12.50",
    "'2024-02-29'",
    "'13:05:00.25'",
    "'R'",
    "'a.R'",
    "'a.E'",
    "{'a':{'string':'x'},'b':[1.5,'2024-02-29T13:05:00.25+01:00']}",
    "['null','boolean','float','double','int','bytes','string']",
    "['int','string']",
    "{'type':'array','items':'int','x':[1e9,{'b':-0,'a':'\\b'}]} /**/",
    "{'type':'map','values':'string'}",
    "{'type':'record','name':'R','fields':[{'name':'a','type':['null','R'],'default':null}]}",
    "{'type':'record','name':'a.R','fields':[{'name':'a','type':'int'},{'name':'b','type':'int'}]}",
    "{'type':'error','name':'S','fields':[{'name':'b','type':'float','default':'1','aliases':['a']}]}",
    "{'type':'enum','name':'E','namespace':'a','symbols':['A','B'],'default':'A','aliases':['.F']}",
    "{'type':'fixed','name':'F','size':3,'logicalType':'decimal','precision':6,'scale':2}",
    "{'type':'fixed','name':'U','size':16,'logicalType':'uuid','doc':'d'}",
    "{'type':'fixed','name':'D','size':12,'logicalType':'duration'}",
    "{'type':'bytes','logicalType':'decimal','precision':200,'scale':101}",
    "{'type':'bytes','logicalType':'big-decimal'}",
    "{'type':'int','logicalType':'date'}",
    "{'type':'int','logicalType':'time-millis'}",
    "{'type':'long','logicalType':'timestamp-nanos'}",
    "{'type':'long','logicalType':'local-timestamp-millis'}",
};
enum { N_SEEDS = sizeof(SEEDS) / sizeof(SEEDS[0]) };

/* Replaces the bytes from `from` to `to`, if there is room. Returns the new length. */
static size_t put_seed(struct slice s, size_t max, size_t from, size_t to, unsigned random)
{
    const char *seed = SEEDS[random % N_SEEDS];
    const size_t n = strlen(seed);

    if (s.len + n > max)
        return s.len;
    memmove(s.p + from + n, s.p + to, s.len - to);
    for (size_t i = 0; i < n; i++)
        s.p[from + i] = seed[i] == '\'' ? '"' : (uint8_t)seed[i];
    return s.len + n - (to - from);
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    size_t from = (seed >> 12) % (len + 1), to;

    if (seed % 32 == 0 && max > 24) { /* two schemas, and small numbers or JSON */
        len = seed & 32 ? 24 : 3;
        for (size_t i = 0; i < len; i++)
            data[i] = i < 3 ? 0 : seed >> (i + 5) & 6;
        for (size_t at = len > 3 ? 2 : 3; at > 0; at--)
            len = put_seed(slice_of(data, len), max, at, at, seed >> 6 * at);
        return len;
    }
    while (from < len && data[from] != (seed % 2 ? '"' : 0))
        from++;
    for (to = from + 1; to < len && data[to] != data[from];)
        to++;
    if (to + 1 >= len || seed % 8 < 2)
        return LLVMFuzzerMutate(data, len, max);
    if (seed % 2)
        return put_seed(slice_of(data, len), max, from, to + 1, seed >> 5);
    return to + 1 + LLVMFuzzerMutate(data + to + 1, len - to - 1, max - to - 1); /* only the record */
}

static struct schema_work begin_work(struct arena *a)
{
    struct schema_work w = schema_work_begin(a, 1);

    w.steps_left = STEPS;
    return w;
}

/* Exactly the failures have a reason. */
static bool check_result(struct schema_work *w, bool ok)
{
    ASSERT(w->depth == 0 && ok == !*schema_why(w));
    return ok;
}

/* The printed text is a schema that means the same, and prints as itself. */
static void check_text(struct arena *a, const struct schema *s, struct schema_source source,
                       enum schema_style style)
{
    struct bytes text = {.heap = a->heap}, again = text;
    struct schema_work w = begin_work(a);
    const struct schema *copy;

    if (!check_result(&w, avro_format.print(&w, s, style, &text)))
        return;
    source.text = bytes_slice(&text);
    copy = schema_parse(&w, SCHEMA_AVRO, &source);
    ASSERT((copy && avro_format.print(&w, copy, SCHEMA_CANONICAL, &again) &&
            slice_eq(source.text, bytes_slice(&again)) &&
            schema_can_read(&w, s, copy) == schema_can_read(&w, s, s)) ||
           w.exceeded);
}

static struct slice sort_members(struct schema_work *w, const struct bytes *json)
{
    const struct doc *d = schema_parse_json(w, bytes_slice(json));
    struct bytes sorted = {.heap = json->heap};

    if (d)
        doc_write(&(struct json){.out = &sorted}, NULL, d, DOC_SORTED);
    return bytes_slice(&sorted);
}

/* What was decoded can be encoded, and then has the same value. */
static void check_payload(struct arena *a, const struct schema *s, struct slice payload)
{
    struct bytes json = {.heap = a->heap}, encoded = json, again = json;
    struct schema_work w = begin_work(a);

    if (!check_result(&w, avro_format.decode(&w, s, payload, &json))) {
        if (sscanf(schema_why(&w), "the value ends after %zu", &payload.len) == 1) /* repairs the length */
            check_payload(a, s, payload);
        return;
    }
#ifdef FUZZ_CANARY
    ASSERT(json.p[0] != '[' || !memchr(json.p, ',', json.len));
#endif
    if (!avro_format.encode(&w, s, SLICE_NULL, bytes_slice(&json), &encoded)) {
        ASSERT(w.exceeded || strstr(schema_why(&w), "\\u0000 isn't allowed")); /* in the key of a map */
        return;
    }
    ASSERT((avro_format.decode(&w, s, bytes_slice(&encoded), &again) &&
            slice_eq(sort_members(&w, &json), sort_members(&w, &again))) ||
           w.exceeded);
}

static const struct schema *check_schema(struct arena *a, struct schema_source source, struct slice record)
{
    struct schema_work w = begin_work(a);
    const struct schema *s = schema_parse(&w, SCHEMA_AVRO, &source);
    struct bytes encoded = {.heap = a->heap};

    if (!check_result(&w, s))
        return NULL;
    check_text(a, s, source, SCHEMA_CANONICAL);
    check_text(a, s, source, SCHEMA_NORMALIZED);
    check_payload(a, s, record);
    if (check_result(&w, avro_format.encode(&w, s, SLICE_NULL, record, &encoded)))
        check_payload(a, s, bytes_slice(&encoded));
    return s;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    struct slice rest = len > 0 ? slice_of(data + 1, len - 1) : SLICE_NULL, texts[2];
    struct schema_import first = {.name = SLICE("R")};
    const struct schema *second;
    struct schema_work w;
    struct arena a;

    if (!slice_cut(&rest, 0, &texts[0]) || !slice_cut(&rest, 0, &texts[1]))
        return 0;
    arena_init(&a, heap_new(true), SIZE_MAX);
    first.schema =
        check_schema(&a, (struct schema_source){texts[0], NULL, 0, .is_stored = data[0] & IS_STORED}, rest);
    second =
        check_schema(&a,
                     (struct schema_source){texts[1], &first, first.schema && data[0] & SECOND_IMPORTS_FIRST,
                                            .is_stored = false},
                     rest);
    w = begin_work(&a);
    if (first.schema && second)
        check_result(&w, schema_can_read(&w, first.schema, second));
    heap_drop(a.heap);
    return 0;
}
