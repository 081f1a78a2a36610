/* Golden texts and messages. JSON is written with ` for ". tests/schemas/test_avro.py compares with Java. */
#include "base/text/text.h"
#include "schema/schema.h"
#include "tests/check.h"

#define RECORD(name, fields) "{`type`:`record`,`name`:`" name "`,`fields`:[" fields "]}"
#define FIELD(name, type)    "{`name`:`" name "`,`type`:" type "}"
#define ENUM(symbols)        "{`type`:`enum`,`name`:`E`,`symbols`:[" symbols "]}"
#define LOGICAL(type, name)  "{`type`:`" type "`,`logicalType`:`" name "`}"
#define MONEY                "{`type`:`bytes`,`logicalType`:`decimal`,`precision`:4,`scale`:2}"

enum action { PRINT, PRINT_STORED, NORMALIZE, READ, DECODE, ENCODE };

struct example {
    enum action action;
    const char *schema, *input, *expected; /* the result, or the reason for a failure; payloads are in hex */
};

static struct slice with_quotes(struct arena *a, const char *text)
{
    const struct slice s = slice_of(arena_str(a, SLICE(text)), strlen(text));

    for (size_t i = 0; i < s.len; i++)
        s.p[i] = s.p[i] == '`' ? '"' : s.p[i];
    return s;
}

static const struct schema *parse(struct schema_work *w, const char *text, bool is_stored)
{
    return schema_parse(w, SCHEMA_AVRO,
                        &(struct schema_source){with_quotes(w->arena, text), .is_stored = is_stored});
}

static bool act(struct schema_work *w, const struct schema *s, const struct example *e, struct bytes *out)
{
    struct bytes payload = {.heap = out->heap};

    switch (e->action) {
    case READ:
        return schema_can_read(w, s, parse(w, e->input, false));
    case DECODE:
        for (const uint8_t *hex = (const uint8_t *)e->input; *hex; hex += 2)
            *bytes_more(&payload, 1) = (uint8_t)(hex_digit(hex[0]) * 16 + hex_digit(hex[1]));
        return avro_format.decode(w, s, bytes_slice(&payload), out);
    case ENCODE:
        if (!avro_format.encode(w, s, SLICE_NULL, with_quotes(w->arena, e->input), &payload))
            return false;
        for (size_t i = 0; i < payload.len; i++)
            bytes_printf(out, "%02x", payload.p[i]);
        return true;
    default:
        return avro_format.print(w, s, e->action == NORMALIZE ? SCHEMA_NORMALIZED : SCHEMA_CANONICAL, out);
    }
}

static void check_example(const struct example *e)
{
    struct bytes out = {.heap = heap_new(true)};
    const struct schema *s;
    struct schema_work w;
    struct arena a;

    arena_init(&a, out.heap, SIZE_MAX);
    w = schema_work_begin(&a, 1);
    s = parse(&w, e->schema, e->action == PRINT_STORED);
    CHECK_STR(s && act(&w, s, e, &out) ? arena_str(&a, bytes_slice(&out)) : schema_why(&w),
              (const char *)with_quotes(&a, e->expected).p);
    heap_drop(out.heap);
}

static const struct example TEXTS[] = {
    {PRINT, "{`type`: `int`, `doc`: `lost`} // comment", NULL, "`int`"},
    {PRINT, "{`aliases`:[`a.Q`],`z`:[1e7,0.50,2e23],`doc`:`\\u001b\\r`,`name`:`a.F`,`size`:1,`type`:`fixed`}",
     NULL,
     "{`type`:`fixed`,`name`:`F`,`namespace`:`a`,`doc`:`\\u001B\\r`,`size`:1,`z`:[1.0E7,0.5,2.0E23],`aliases`"
     ":[`Q`]}"},
    {NORMALIZE, RECORD("R", FIELD("f", "`int`,`z`:{`b`:1,`a`:2},`y`:0,`aliases`:[`h`,`g`]")), NULL,
     RECORD("R", FIELD("f", "`int`,`aliases`:[`g`,`h`],`y`:0,`z`:{`a`:2,`b`:1}"))},
    {PRINT_STORED, RECORD("a-b", FIELD("1", "{`type`:`a-b`},`default`:null")), NULL,
     RECORD("a-b", FIELD("1", "`a-b`,`default`:null"))},
    {PRINT, "[" ENUM("") "," RECORD("a.E", FIELD("f", "`a.E`")) "]", NULL,
     "[" ENUM("") "," RECORD("E`,`namespace`:`a", FIELD("f", "`a.E`")) "]"},
};

/* Ids depend on these texts, so no release may change them. */
TEST_EACH(avro, canonical_text_never_changes, TEXTS)
{
    check_example(row);
}

static const struct example REFUSALS[] = {
    {PRINT, RECORD("a.R", FIELD("f", "`Money`")), NULL,
     "the type a.Money isn't defined in the schema or its references"},
    {PRINT, RECORD("R", FIELD("f", "`int`,`default`:null")), NULL,
     "field f of R: the default isn't a valid int"},
    {PRINT, RECORD("R", FIELD("f", "[`int`,`int`]")), NULL,
     "field f: the branches of a union have int twice"},
    {READ, RECORD("R", FIELD("f", "[" RECORD("S", FIELD("g", "`int`")) "]") "," FIELD("h", "`int`")),
     RECORD("R", FIELD("f", RECORD("S", FIELD("g", "`long`")))),
     "field f.g: the reader's int can't read the writer's long; "
     "field h: the writer doesn't have it, and the reader has no default for it"},
    {READ, ENUM("`A`"), ENUM("`A`,`B`"),
     "the reader's enum E lacks the writer's symbol B, and has no default"},
    {READ, "[`int`]", "[`null`,`int`]", "the reader's union has no branch for the writer's null"},
    {DECODE, RECORD("R", FIELD("f", "`string`")), "0461", "field f: the data ends too early"},
    {DECODE, "`int`", "0000", "the value ends after 1 of 2 bytes"},
    {DECODE, "`int`", "8080808010", "the data has an invalid int"},
    {ENCODE, RECORD("R", FIELD("f", "[`null`,`int`]")), "{`f`:`1`}", "field f: `1` isn't a valid int"},
    {ENCODE, RECORD("R", FIELD("f", "`int`")), "{}", "field f: it is missing, and has no default"},
    {ENCODE, RECORD("R", ""), "{`g`:1}", "the record R has no field g"},
    {ENCODE, MONEY, "1.005", "1.005 isn't a decimal with at most 2 digits before the point and 2 after it"},
    {ENCODE, MONEY, "100", "100 isn't a decimal with at most 2 digits before the point and 2 after it"},
    {ENCODE, LOGICAL("int", "date"), "`2023-02-29`", "`2023-02-29` isn't a date like `2024-02-29`"},
};

/* A refusal says where the problem is, and what it is. */
TEST_EACH(avro, refusal_names_field_and_reason, REFUSALS)
{
    check_example(row);
}

static const struct example RECORDS[] = {
    {DECODE, "`bytes`", "61ff", "`a\\u00ff`"},
    {ENCODE, "`bytes`", "`a\\u00ff`", "61ff"},
    {DECODE, MONEY, "fb", "-0.05"},
    {ENCODE, MONEY, "`128e-2`", "0080"},
    {DECODE, LOGICAL("long", "timestamp-millis"), "01", "`1969-12-31T23:59:59.999Z`"},
    {DECODE, LOGICAL("long", "timestamp-millis"), "feffffffffffffff7f", "4611686018427387903"},
    {ENCODE, LOGICAL("long", "timestamp-millis"), "`1970-01-01T01:00:00.001+01:00`", "02"},
    {ENCODE, LOGICAL("long", "timestamp-millis"), "1", "02"},
    {ENCODE, "[`bytes`,`string`]", "{`string`:`x`}", "020278"},
    {ENCODE, "[`null`," RECORD("a.R", FIELD("f", "`int`,`default`:3")) "]", "{`a.R`:{}}", "0206"},
    {ENCODE, "[`int`,{`type`:`map`,`values`:`int`}]", "{`int`:1}", "020206696e740200"},
    {ENCODE, "[`double`,`long`]", "1", "0202"},
    {ENCODE, "[`float`,`double`]", "0.10", "029a9999999999b93f"},
};

/* Top-level bytes, logical types and unions have the forms that the README gives. */
TEST_EACH(avro, records_have_their_documented_forms, RECORDS)
{
    check_example(row);
}

#define INNER FIELD("c", RECORD("a.C", FIELD("back", "[`null`,`a.T`]")))

/* C seems readable while the branch a.T is tried. That branch fails, so C isn't readable, although b.T saves the union. */
TEST(avro, failed_branch_leaves_no_verdict_behind)
{
    check_example(&(struct example){
        READ,
        RECORD("R", FIELD("u", "[" RECORD("a.T", INNER "," FIELD("new", "`int`")) "," RECORD(
                                   "b.T", "") "]") "," FIELD("v", "`a.C`")),
        RECORD("R", FIELD("u", RECORD("a.T", INNER)) "," FIELD("v", "`a.C`")),
        "field v.back: the reader's a.T can't read the writer's a.T"});
}
