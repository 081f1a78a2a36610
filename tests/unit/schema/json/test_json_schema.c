/* The texts that users see and registries store. To keep the rows readable, ` stands for ". */
#include "schema/schema.h"
#include "tests/check.h"

static struct arena arena;
static struct schema_work work;
static struct bytes out;

static void begin(void)
{
    bytes_init(&out, heap_new(true));
    arena_init(&arena, out.heap, SIZE_MAX);
    work = schema_work_begin(&arena, 1);
}

static const char *with_quotes(const char *text)
{
    char *copy = arena_str(&arena, SLICE(text));

    for (char *at = copy; (at = strchr(at, '`'));)
        *at = '"';
    return copy;
}

static const struct schema *parse(const char *text)
{
    return schema_parse(&work, SCHEMA_JSON, &(struct schema_source){.text = SLICE(with_quotes(text))});
}

static void finish(const char *text, const char *expected)
{
    CHECK_STR(text, with_quotes(expected));
    arena_drop(&arena);
    heap_drop(out.heap);
}

static const struct {
    enum schema_style style;
    const char *text;
} PRINTED[] = {
    {SCHEMA_CANONICAL, "{`title`:`é/\\n\\u000d`,`enum`:[2.50,1E3,{`b`:1,`a`:null}]}"},
    {SCHEMA_NORMALIZED, "{`enum`:[2.50,1E3,{`a`:null,`b`:1}],`title`:`é/\\n\\u000d`}"},
};

/* A schema's id depends on these texts, so they never change. */
TEST_EACH(json_schema, printed_text_is_stable, PRINTED)
{
    begin();
    CHECK(json_schema_format.print(
        &work, parse("{ `title`: `\\u00e9\\/\\n\\r`,\n `enum`: [2.50, 1E3, {`b`: 1, `a`: null}] }"),
        row->style, &out));
    finish(arena_str(&arena, bytes_slice(&out)), row->text);
}

static const struct {
    const char *schema, *why;
} INVALID[] = {
    {"[]", "$: it is [], but must be a schema: an object, true or false"},
    {"{`properties`:{`a`:{`required`:true}}}",
     "$.properties.a.required: it is true, but must be a list of names"},
    {"{`anyOf`:[{},{`minLength`:-1}]}",
     "$.anyOf[1].minLength: it is -1, but must be an integer of at least 0"},
    {"{`pattern`:`(`}", "$.pattern: the regular expression is invalid, too large, or not supported"},
    {"{`definitions`:{`a`:{`$ref`:`#/b`}}}", "the reference `#/b` points to no schema"},
    {"{`$ref`:`a.json`}", "the reference `a.json` names an unknown document. Nothing is fetched: register "
                          "that document, and list it in `references`"},
};

/* An invalid schema is refused with the place and the reason. */
TEST_EACH(json_schema, invalid_schema_is_explained, INVALID)
{
    begin();
    CHECK(!parse(row->schema));
    finish(schema_why(&work), row->why);
}

static const struct {
    const char *reader, *writer, *why;
} INCOMPATIBLE[] = {
    {"{`properties`:{`a`:{`type`:`string`}}}", "{}",
     "$.a: only the reader declares this property, and the writer's content model is open, so the writer may "
     "have put any value there. To add properties, give each version `additionalProperties`: false, or set "
     "the compatibility to FORWARD"},
    {"{`additionalProperties`:false}", "{`properties`:{`a`:{}},`additionalProperties`:false}",
     "$.a: the writer has this property, but the reader's content model is closed and lacks it. Declare it "
     "in the reader as an optional property"},
    {"{`items`:{`required`:[`a`]}}", "{}",
     "$[*].a: the reader requires it, but the writer may leave it out. Make it optional: a `default` isn't "
     "enough"},
    {"{`oneOf`:[{`type`:`null`},{`type`:`object`,`properties`:{`a`:{`maxLength`:3},`b`:{`enum`:[1]}}}]}",
     "{`oneOf`:[{`type`:`null`},{`type`:`object`,`properties`:{`a`:{`maxLength`:4},`b`:{`enum`:[1,2]}}}]}",
     "$.a: the reader demands `maxLength`: 3, but the writer has `maxLength`: 4; $.b: the writer allows the "
     "value 2, and the reader doesn't"},
    {"{`not`:{`$ref`:`#/$defs/a`},`$defs`:{`a`:{`type`:`string`}}}",
     "{`not`:{`$ref`:`#/$defs/a`},`$defs`:{`a`:{`type`:`integer`}}}",
     "$: the reader and the writer both have `not`: {`$ref`:`#/$defs/a`}, but differ in what it contains or "
     "refers to"},
    {"{`oneOf`:[{`required`:[`a`]},{`required`:[`b`]}]}", "{`type`:`object`,`required`:[`a`]}",
     "$: a value of the writer may match the alternatives 1 and 2 of the reader's `oneOf`, which allows only "
     "one match. Use `anyOf`, or tell them apart by a required property with a `const`"},
};

/* A refusal names the property and the reason, and gives advice for the common mistakes. */
TEST_EACH(json_schema, incompatibility_is_explained, INCOMPATIBLE)
{
    begin();
    CHECK(!schema_can_read(&work, parse(row->reader), parse(row->writer)));
    finish(schema_why(&work), row->why);
}

/* An invalid record is refused with the path to the value, also inside a nullable oneOf. */
TEST(json_schema, invalid_record_is_explained)
{
    begin();
    CHECK(!json_schema_format.encode(
        &work, parse("{`oneOf`:[{`type`:`null`},{`items`:{`properties`:{`a`:{`minimum`:0}}}}]}"), SLICE_NULL,
        SLICE("[{},{\"a\":-1}]"), &out));
    finish(schema_why(&work), "$[1].a: -1 doesn't satisfy `minimum`: 0");
}
