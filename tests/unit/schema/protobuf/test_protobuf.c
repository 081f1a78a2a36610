#include "schema/schema.h"
#include "tests/check.h"

#define P3       "syntax = \"proto3\";\n"
#define M2(body) "message M { " body " }"
#define M3(body) P3 M2(body)

struct world {
    struct arena arena;
    struct schema_work work;
    struct bytes out;
};

static void begin(struct world *w)
{
    arena_init(&w->arena, heap_new(true), SIZE_MAX);
    bytes_init(&w->out, w->arena.heap);
    w->work = schema_work_begin(&w->arena, 1);
}

/* Checks the output, or else the problems. */
static void end(struct world *w, bool ok, const char *expected)
{
    bytes_add(&w->out, "", 1);
    CHECK_STR(ok ? (const char *)w->out.p : schema_why(&w->work), expected);
    arena_drop(&w->arena);
    heap_drop(w->out.heap);
}

static const struct schema *parse(struct world *w, const char *text)
{
    return protobuf_format.parse(&w->work, &(struct schema_source){.text = SLICE(text)});
}

static const struct {
    const char *text;
    enum schema_style style;
    const char *expected;
} TEXTS[] = {
    {P3 "import 'confluent/meta.proto'; option go_package='x'; package a; enum E { Z=0; } service S { rpc "
        "R(stream M) returns (M) {} }"
        "message M { message N {} optional E e=2 [(confluent.field_meta).tags='PII', json_name='e']; "
        "map<string,N> m=1; oneof o { bool b=3; } }",
     SCHEMA_CANONICAL,
     P3 "package a;\n\nimport \"confluent/meta.proto\";\n\noption go_package = \"x\";\n\n"
        "message M {\n  optional .a.E e = 2 [(confluent.field_meta) = { tags: \"PII\" }];\n"
        "  message N {\n  }\n  map<string, .a.M.N> m = 1;\n  oneof o {\n    bool b = 3;\n  }\n}\n\n"
        "enum E {\n  Z = 0;\n}\n\nservice S {\n  rpc R(stream .a.M) returns (.a.M);\n}\n"},
    {M2("optional float b=2 [default=.50]; required bytes a=1 [default='\\xff']; reserved 7 to 8, 5; "
        "extensions 9 to max;") "extend M { optional group G=9 {} }",
     SCHEMA_NORMALIZED,
     "syntax = \"proto2\";\n\nmessage M {\n  reserved 5;\n  reserved 7 to 8;\n  extensions 9 to max;\n"
     "  required bytes a = 1 [default = \"\\377\"];\n  optional float b = 2 [default = 0.5];\n}\n\n"
     "extend .M {\n  optional group G = 9 {\n  }\n}\n"},
    /* Confluent's Java serializer writes maps like this. */
    {M3("repeated AEntry a=1; message AEntry { option map_entry=true; string key=1; M value=2; }"),
     SCHEMA_CANONICAL, P3 "\nmessage M {\n  map<string, .M> a = 1;\n}\n"},
    {M3("repeated AEntry a=1; message AEntry { option map_entry=true; string key=1; M value=2; } message N "
        "{}"),
     SCHEMA_CANONICAL,
     P3 "\nmessage M {\n  repeated .M.AEntry a = 1;\n  message AEntry {\n    option map_entry = true;\n"
        "    string key = 1;\n    .M value = 2;\n  }\n  message N {\n  }\n}\n"},
    /* Java's parser refuses 1e+10. */
    {M2("optional float a=1 [default=1e+10];"), SCHEMA_CANONICAL,
     "syntax = \"proto2\";\n\nmessage M {\n  optional float a = 1 [default = 1e10];\n}\n"},
    {P3 "option (not.imported)={a:[1,'x'] b<>};", SCHEMA_CANONICAL,
     P3 "\noption (not.imported) = { a: 1, a: \"x\", b: { } };\n"},
    /* Confluent's Go client writes infinity like this. */
    {M2("optional float a=1 [default=+Inf];"), SCHEMA_CANONICAL,
     "syntax = \"proto2\";\n\nmessage M {\n  optional float a = 1 [default = inf];\n}\n"},
    {"edition = '2023';", 0, "line 1: editions aren't supported; use proto2 or proto3"},
    {M3("int32 a = 1"), 0, "line 2: expected \";\", but found }"},
    {M3("N a = 1;"), 0, "M.a uses \"N\", which is no type of this file or its imports"},
    {"import 'a.proto';", 0, "it imports a.proto, but has no reference of that name"},
};

/* Equal texts get one id in all subjects, so these should never change. A refusal says where and why. */
TEST_EACH(protobuf, prints_the_golden_text, TEXTS)
{
    struct world w;

    begin(&w);
    const struct schema *s = parse(&w, row->text);

    end(&w, s && protobuf_format.print(&w.work, s, row->style, &w.out), row->expected);
}

/* What another registry has accepted stays usable. */
TEST(protobuf, stored_schema_may_have_flaws)
{
    const char *text = P3 "\nimport \"gone.proto\";\n\noption odd = 1;\n\nenum E {\n  A = 1;\n}\n";
    struct world w;

    begin(&w);
    const struct schema *s =
        protobuf_format.parse(&w.work, &(struct schema_source){.text = SLICE(text), .is_stored = true});

    end(&w, s && protobuf_format.print(&w.work, s, SCHEMA_CANONICAL, &w.out), text);
}

static const struct {
    const char *reader, *writer, *why;
} PAIRS[] = {
    {M3("bool x=1; bytes y=2; M c=3;"), M3("uint64 a=1; repeated string b=2; float d=4;"), ""},
    {M3("int32 a=1;"), M3("E a=1; enum E { Z=0; } map<int32,M> b=2;"), ""},
    {M3("map<int64,bytes> b=1;"), M3("map<int32,string> a=1;"), ""},
    {M3("repeated int32 a=1;"), M3("int32 a=1;"), ""},
    {M3("oneof o { M a=1; M b=2; }"), M3("optional M a=1; oneof gone { M c=3; }"), ""},
    {M3("M a=1; M b=2;"), M3("oneof o { M a=1; M b=2; }"), ""},
    {"message N {} message M {}", "message M {}", ""},
    {"package a;", "package b;", "the package is \"a\" for the reader, but \"b\" for the writer"},
    {M3(""), M3("message N {}"), "M.N is a message of the writer, but the reader lacks it"},
    {M3("sint32 a=1;"), M3("int32 a=1;"), "M.a (field 1) is sint32 for the reader, but int32 for the writer"},
    {M3("N a=1; message N {}"), M3("M a=1;"), "M.a (field 1) is .M.N for the reader, but .M for the writer"},
    {M3("map<bool,M> a=1;"), M3("map<bool,bytes> a=1;"),
     "M.a (field 1) is map<bool, .M> for the reader, but map<bool, bytes> for the writer"},
    {M3("int32 a=1;"), M3("repeated int32 a=1 [packed=false];"), ""},
    {M3("int32 a=1;"), M3("repeated int32 a=1;"),
     "M.a (field 1) is one number for the reader, but a packed list for the writer"},
    {M2("optional bool a=1;"), M2("repeated bool a=1;"),
     "M.a (field 1) is optional for the reader, but repeated for the writer"},
    {M2("required M a=1;"), M2(""), "M.a (field 1) is required for the reader, but the writer lacks it"},
    {M2(""), M2("required M a=1;"), "M.a (field 1) is required for the writer, but the reader lacks it"},
    {M3("oneof o { M a=1; }"), M3("oneof o { M a=1; M b=2; }"),
     "M.b (field 2) is in the oneof o of the writer, but the reader lacks it"},
    {M3("oneof o { M a=1; M b=2; }"), M3("M a=1; M b=2;"),
     "M.o is a oneof for the reader, but the writer can set both a and b"},
    {M3("oneof o { M a=1; M b=2; }"), M3("oneof o { M a=1; } M b=2;"),
     "M.o is a oneof for the reader, but the writer can set both a and b"},
};

/* Each of Confluent's rules holds, and a refusal names the field. */
TEST_EACH(protobuf, follows_confluents_rules, PAIRS)
{
    struct world w;

    begin(&w);
    const bool ok = protobuf_format.can_read(&w.work, parse(&w, row->reader), parse(&w, row->writer));

    CHECK_EQ(ok, !row->why[0]);
    end(&w, ok, row->why);
}

/* A reference replaces the built-in file of its name, and changes in imported messages count. */
TEST(protobuf, reference_replaces_a_built_in_file)
{
    const char *text = P3 "import 'google/type/date.proto';" M2("google.type.Date d=1;");
    struct world w;

    begin(&w);
    const struct schema_import date = {SLICE("google/type/date.proto"),
                                       parse(&w, P3 "package google.type; message Date { string year=1; }")};
    const struct schema *reader =
        protobuf_format.parse(&w.work, &(struct schema_source){SLICE(text), &date, .n_imports = 1});

    end(&w, protobuf_format.can_read(&w.work, reader, parse(&w, text)),
        "google.type.Date.year (field 1) is string for the reader, but int32 for the writer");
}

static const struct {
    const char *json, *expected;
} RECORDS[] = {
    {"{\"f\":\"1.5\",\"bigId\":1e19,\"a\":null}", "{\"big_id\":\"10000000000000000000\",\"f\":1.5}"},
    {"{\"any\":{\"@type\":\"x/Y\",\"@value\":\"CAE=\"}}",
     "{\"any\":{\"@type\":\"x/Y\",\"@value\":\"CAE=\"}}"},
    {"{\"big_id\":-1}", "M.big_id needs a value of the type uint64"},
    {"{\"big_id\":1.5}", "M.big_id needs a value of the type uint64"},
    {"{\"big_id\":1,\"bigId\":1}", "M.big_id is given twice"},
    {"{\"a\":{},\"f\":1}", "M.o is a oneof, so only one of its fields can be given"},
    {"{\"x\":1}", "M has no field \"x\""},
};

/* JSON that people write is encoded without loss, or is refused with the field's name. */
TEST_EACH(protobuf, encodes_or_names_the_field, RECORDS)
{
    struct world w;

    begin(&w);
    const struct schema *s =
        parse(&w, P3 "import 'google/protobuf/any.proto';" M2(
                      "uint64 big_id=1; oneof o { M a=2; float f=3; } google.protobuf.Any any=4;"));
    struct bytes payload = {.heap = w.out.heap};

    end(&w,
        protobuf_format.encode(&w.work, s, SLICE_NULL, SLICE(row->json), &payload) &&
            protobuf_format.decode(&w.work, s, bytes_slice(&payload), &w.out),
        row->expected);
}
