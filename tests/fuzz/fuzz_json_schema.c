/* Two JSON schemas and a record. A printed schema prints as itself and means the same, a record survives a round trip, and a compatible
 * reader accepts what the writer accepts.
 *
 *     input   three lines: a schema, another one that may import it as "first", and the record
 *
 * FUZZ_CANARY: a caller that assumes that compatibility goes both ways. */
#include "base/text/text.h"
#include "fuzz.h"
#include "schema/schema.h"

enum { STEPS_MAX = 300000 };

/* A property can only be judged if no limit was exceeded. */
#define EXPECT(w, condition) ASSERT((condition) || (w)->exceeded)

static void check_printing(struct schema_work *w, const struct schema *s, struct schema_source source,
                           enum schema_style style)
{
    struct bytes text = {.heap = w->arena->heap}, again = text;
    const struct schema *copy;

    EXPECT(w, s->format->print(w, s, style, &text));
    source.text = bytes_slice(&text);
    copy = schema_parse(w, SCHEMA_JSON, &source);
    EXPECT(w, copy && s->format->print(w, copy, SCHEMA_CANONICAL, &again) &&
                  slice_eq(source.text, bytes_slice(&again)));
    EXPECT(w, copy && schema_can_read(w, copy, s));
    bytes_drop(&text);
    bytes_drop(&again);
}

static void check_record(struct schema_work *w, const struct schema *reader, const struct schema *writer,
                         struct slice record)
{
    const struct schema_format *f = &json_schema_format;
    struct bytes payload = {.heap = w->arena->heap}, json = payload, again = payload;
    const bool is_compatible = schema_can_read(w, reader, writer),
               is_json = f->decode(w, writer, record, &json);

    ASSERT(is_compatible || *schema_why(w));
#ifdef FUZZ_CANARY
    EXPECT(w, !is_compatible || schema_can_read(w, writer, reader));
#endif
    if (f->encode(w, writer, SLICE_NULL, record, &payload)) {
        EXPECT(w, is_json &&
                      f->encode(w, is_compatible ? reader : writer, SLICE_NULL, bytes_slice(&json), &again));
        EXPECT(w, slice_eq(bytes_slice(&payload), bytes_slice(&again)));
    }
    w->problems.n = 0;
    bytes_drop(&payload);
    bytes_drop(&json);
    bytes_drop(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    struct heap *h = heap_new(false);
    struct slice rest = slice_of(data, len);
    const struct schema *s[2] = {0};
    struct schema_work w;
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    w = schema_work_begin(&a, 1);
    w.steps_left = STEPS_MAX;
    for (int i = 0; i < 2; i++) {
        const struct schema_import first = {SLICE("first"), s[0]};
        struct schema_source source = {.imports = &first, .n_imports = i, .is_stored = len % 2};

        if (!slice_cut(&rest, '\n', &source.text) || !(s[i] = schema_parse(&w, SCHEMA_JSON, &source)))
            break;
        check_printing(&w, s[i], source, i ? SCHEMA_CANONICAL : SCHEMA_NORMALIZED);
    }
    for (int i = 0; s[1] && i < 2; i++)
        check_record(&w, s[i], s[1 - i], rest);
    arena_drop(&a);
    heap_drop(h);
    return 0;
}

/* Words to choose from, with ' for ". */
static const char MEMBERS[] =
    "'$schema':'/draft-04/' '$schema':'/2019-09/' '$schema':'/2020-12/' '$id':'x://h/a/../b' '$id':'#n' "
    "'$anchor':'n' '$dynamicAnchor':'n' '$dynamicRef':'#n' '$recursiveAnchor':true '$recursiveRef':'#' "
    "'$ref':'#' '$ref':'first' '$ref':'#/%61' '$ref':'#/oneOf/0' '$defs':{'a':{},'b':{}} 'type':'object' "
    "'type':'integer' 'type':['null','string'] 'type':['array','number'] 'enum':[1,'a',{}] 'const':1.0 "
    "'minimum':1 'exclusiveMaximum':2e0 'exclusiveMinimum':true 'multipleOf':0.5 'maxLength':1 "
    "'pattern':'^a+' 'minItems':1 'maxItems':1 'uniqueItems':true 'items':{} 'items':[{}] 'prefixItems':[{}] "
    "'additionalItems':false 'contains':{} 'maxContains':1 'unevaluatedItems':{} 'properties':{'a':{}} "
    "'patternProperties':{'^b':{}} 'additionalProperties':{} 'additionalProperties':false "
    "'unevaluatedProperties':false 'required':['a'] 'propertyNames':{} 'dependencies':{'a':['b']} "
    "'dependentSchemas':{'a':{}} 'allOf':[{},{}] 'anyOf':[{},{}] 'oneOf':[{},{}] 'not':{} "
    "'if':{},'then':{},'else':{} 'a':{}";
static const char RECORDS[] =
    "null true 1 1.0 2.5 'a' 'bb' [] [1,1] ['a',{}] [[1]] {} {'a':1} {'b':'a'} {'a':{'a':null},'b':[2]}";

static void add_word(struct test_random *r, const char *words, struct bytes *out)
{
    const char *at = words + test_random_below(r, strlen(words));

    while (at > words && at[-1] != ' ')
        at--;
    for (; *at && *at != ' '; at++)
        *bytes_more(out, 1) = *at == '\'' ? '"' : (uint8_t)*at;
}

/* Appends the line, often with one more member in one of its objects. */
static void add_schema(struct test_random *r, struct slice line, struct bytes *out)
{
    size_t from = test_random_below(r, 2 * line.len);

    for (size_t i = 0; i < line.len; i++) {
        if (i > from && line.p[i] == '}') {
            bytes_add(out, ",", line.p[i - 1] != '{');
            add_word(r, MEMBERS, out);
            from = line.len;
        }
        bytes_add(out, line.p + i, 1);
    }
    bytes_add(out, "\n", 1);
}

/* Most mutations keep the JSON valid, so that they get past the parser. */
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    struct slice rest = slice_of(data, len), lines[2];
    struct test_random r = {seed};

    if (seed % 4 == 0)
        return LLVMFuzzerMutate(data, len, max);
    struct heap *h = heap_new(true);
    struct bytes input = {.heap = h};
    for (int i = 0; i < 2; i++)
        if (!slice_cut(&rest, '\n', &lines[i]) || !slice_starts_with(lines[i], "{\""))
            lines[i] = seed & 4 ? SLICE("{}") : SLICE("{\"$schema\":\"/2020-12/\"}");
    for (int i = 0; i < 2; i++)
        add_schema(&r, lines[test_random_below(&r, 2)], &input);
    add_word(&r, RECORDS, &input);
    len = slice_head(bytes_slice(&input), max).len;
    memcpy(data, input.p, len);
    heap_drop(h);
    return len;
}
