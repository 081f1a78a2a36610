/* schema/protobuf. The first byte says what the rest is: a .proto file, a descriptor, a record or JSON. A file or a descriptor may be
 * followed by "~~" and a record of its own. */
#include "base/crypto/crypto.h"
#include "schema/schema.h"
#include "tests/fuzz/fuzz.h"

enum input { TEXT, STORED_TEXT, DESCRIPTOR, RECORD, JSON, INPUTS };

static const char *const FILES[] = {
    "package google.protobuf; import 'google/protobuf/any.proto'; import 'google/protobuf/struct.proto';"
    "import 'google/protobuf/timestamp.proto'; import 'google/protobuf/duration.proto';"
    "import 'google/protobuf/field_mask.proto'; import 'google/protobuf/wrappers.proto';"
    "message M { optional M m=1; repeated sint32 n=2 [packed=true]; map<bool,E> e=3; optional Any a=4;"
    "oneof o { float f=5; bytes b=6; group G=7 { required fixed64 r=1; } } repeated Value v=8;"
    "optional Timestamp t=9; optional Duration d=10; optional FieldMask k=11; optional Int64Value i=12;"
    "extensions 13 to max; } enum E { A=0; B=-1; } extend M { repeated string x=13; }",
    "syntax='proto3'; package a.b; import public 'google/type/date.proto'; message M { message N {}"
    "optional N a=2 [json_name='x']; map<string,M> b=1; oneof o { E e=3; uint64 u=4; } reserved 7 to 9; }"
    "enum E { option allow_alias=true; A=0; B=0; reserved 'C'; } service S { rpc R(stream M) returns (M); }",
    "package google.protobuf; message M { optional double d=1 [default=-1e3, (o).m.d=inf]; optional M m=2;"
    "optional bytes b=3 [default='\\x01\\u20ac', (o)={ G<> k:[{key:1}] b:'' }]; repeated group G=4 {}"
    "map<int32,M> k=5; } message FieldOptions { extensions 99; } extend FieldOptions { optional M o=99; }",
};
static const char RECORD_JSON[] =
    "{\"m\":{\"g\":{\"r\":1e3}},\"n\":[1,-2],\"e\":{\"true\":\"B\"},\"f\":0.1,\"v\":[null,{\"a\":[1]}],"
    "\"a\":{\"@type\":\"/google.protobuf.M\",\"b\":\"AA==\"},\"t\":\"2024-02-29T13:05:00.5Z\","
    "\"d\":\"-1.5s\",\"k\":\"aB,c\",\"i\":\"7\",\"[google.protobuf.x]\":[\"x\"]}";

static struct arena lasting, arena;
static struct schema_work work;
static struct bytes out;
static const struct schema *fixed;

static const struct schema *parse(struct slice text, bool is_stored)
{
    return protobuf_format.parse(&work, &(struct schema_source){.text = text, .is_stored = is_stored});
}

static void begin(void)
{
    if (!fixed) {
        bytes_init(&out, heap_new(false));
        arena_init(&lasting, out.heap, SIZE_MAX);
        arena_init(&arena, out.heap, SIZE_MAX);
        work = schema_work_begin(&lasting, 1);
        fixed = parse(SLICE(FILES[0]), false);
    }
    arena_reset(&arena);
    work = schema_work_begin(&arena, 1);
}

/* Returns null after a failure, which must have a reason. */
static struct slice take_output(bool ok)
{
    const struct slice result = ok ? arena_copy(&arena, bytes_slice(&out)) : SLICE_NULL;

    ASSERT(work.depth == 0 && (ok || schema_why(&work)[0]));
    out.len = 0;
    return result;
}

static struct slice print(const struct schema *s, enum schema_style style)
{
    return take_output(s && protobuf_format.print(&work, s, style, &out));
}

static struct slice encode(const struct schema *s, struct slice json)
{
    return take_output(protobuf_format.encode(&work, s, SLICE_NULL, json, &out));
}

static struct slice decode(const struct schema *s, struct slice payload)
{
    return take_output(payload.p && protobuf_format.decode(&work, s, payload, &out));
}

/* The JSON of the first message can be encoded, and then decodes as itself. Only a NUL in the key of a map is refused. */
static void check_record(const struct schema *s, struct slice payload)
{
    const struct slice json = decode(s, payload);

    if (!json.p || payload.len == 0 || payload.p[0] != 0)
        return;
    work.problems.n = 0;
    ASSERT(slice_eq(decode(s, encode(s, json)), json) || work.exceeded ||
           strstr(schema_why(&work), "\\u0000 isn't allowed"));
#ifdef FUZZ_CANARY
    ASSERT(!memmem(json.p, json.len, "\"n\":", 4) || memmem(json.p, json.len, "[1,-2]", 6));
#endif
}

/* Each style can be parsed again and is compatible with the original, and a text prints as itself. */
static void check_schema(const struct schema *s, bool is_stored)
{
    for (enum schema_style style = SCHEMA_CANONICAL; style <= SCHEMA_SERIALIZED; style++) {
        const struct slice text = print(s, style);

        if (!text.p)
            return;
        const struct schema *again = parse(text, is_stored);

        ASSERT((again && protobuf_format.can_read(&work, again, s)) || work.exceeded);
        ASSERT(style == SCHEMA_SERIALIZED || slice_eq(print(again, SCHEMA_CANONICAL), text) || work.exceeded);
    }
    take_output(protobuf_format.can_read(&work, s, fixed));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
    if (len == 0)
        return 0;
    const enum input kind = data[0] % INPUTS;
    const uint8_t *mark = memmem(data + 1, len - 1, "~~", 2);
    struct slice input = slice_of(data + 1, (mark ? (size_t)(mark - data) : len) - 1);

    begin();
    if (kind == JSON) {
        input = encode(fixed, input);
        ASSERT(!input.p || decode(fixed, input).p || work.exceeded);
    } else if (kind == DESCRIPTOR) {
        base64_add(&out, input);
        input = take_output(true);
    }
    if (kind == JSON || kind == RECORD) {
        check_record(fixed, input);
        return 0;
    }
    const struct schema *s = parse(input, kind == STORED_TEXT);

    check_schema(s, kind == STORED_TEXT);
    if (s && mark)
        check_record(s, slice_of(mark + 2, len - (size_t)(mark + 2 - data)));
    return 0;
}

/* Now and then it begins again with a valid input. */
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t len, size_t max, unsigned seed)
{
    if (seed % 64 != 0)
        return LLVMFuzzerMutate(data, len, max);
    const enum input kind = seed / 64 % INPUTS;
    struct slice input =
        SLICE(kind >= RECORD ? RECORD_JSON : FILES[seed / 1024 % (sizeof(FILES) / sizeof(*FILES))]);

    begin();
    if (kind == DESCRIPTOR)
        input = base64_read(&arena, print(parse(input, false), SCHEMA_SERIALIZED));
    else if (kind == RECORD)
        input = encode(fixed, input);
    ASSERT(input.len > 0);
    if (input.len + 6 > max)
        return len;
    data[0] = kind;
    memcpy(data + 1, input.p, input.len);
    memcpy(data + 1 + input.len, "~~\0\n\0", 5);
    return input.len + 6;
}
