#include "schema/identity.h"
#include "tests/check.h"

#define M(body)  "syntax = 'proto3'; message M { " body " }"
#define MAP      "map<string, string> tags = 1; "
#define FIELD    "repeated TagsEntry tags = 1; "
#define ENTRY    "message TagsEntry { option map_entry = true; string key = 1; string value = 2; } "
#define MESSAGES "message Paid { int64 cents = 1; } message Refunded { int64 refund = 1; } "

enum verdict { DIFFERENT, SAME_IF_NORMALIZED, SAME };

struct world {
    struct arena arena;
    struct schema_work work;
};

static void begin(struct world *w)
{
    arena_init(&w->arena, heap_new(true), SIZE_MAX);
    w->work = schema_work_begin(&w->arena, 1);
}

static void end(struct world *w)
{
    struct heap *heap = w->arena.heap;

    arena_drop(&w->arena);
    heap_drop(heap);
}

static const struct schema *parse(struct world *w, enum schema_type type, const char *text)
{
    const struct schema *s = schema_parse(&w->work, type, &(struct schema_source){.text = SLICE(text)});

    CHECK_STR(schema_why(&w->work), "");
    return s;
}

static const struct {
    enum schema_type type;
    const char *posted, *stored;
    enum verdict verdict;
} PAIRS[] = {
    {SCHEMA_AVRO, "{\"type\": \"int\"}", "\"int\"", SAME},
    {SCHEMA_AVRO, "\"long\"", "\"int\"", DIFFERENT},
    {SCHEMA_AVRO, "{\"type\":\"fixed\",\"name\":\"F\",\"size\":1,\"doc\":\"\"}",
     "{\"type\":\"fixed\",\"name\":\"F\",\"size\":1}", SAME_IF_NORMALIZED},
    {SCHEMA_JSON, "{\"minimum\": 1e-07}", "{\"minimum\":1E-7}", SAME},
    {SCHEMA_JSON, "{\"default\": 1}", "{\"default\": 1.0}", DIFFERENT},
    {SCHEMA_JSON, "{\"a\": 1, \"b\": 2}", "{\"b\": 2, \"a\": 1}", SAME_IF_NORMALIZED},
    {SCHEMA_JSON, "{\"a\": 1}", "{\"b\": 1}", DIFFERENT},
    {SCHEMA_JSON, "{\"enum\": [1, 2]}", "{\"enum\": [2, 1]}", DIFFERENT},
    /* Confluent stores the oneofs last, and its normal form sorts aliases by name. */
    {SCHEMA_PROTOBUF, M("oneof o { bool a = 1; } bool b = 2;"), M("bool b = 2; oneof o { bool a = 1; }"),
     SAME},
    {SCHEMA_PROTOBUF, M("oneof o { bool a = 1; } bool b = 2;"), M("bool a = 1; bool b = 2;"), DIFFERENT},
    {SCHEMA_PROTOBUF, M("bool b = 2; bool a = 1;"), M("bool a = 1; bool b = 2;"), SAME_IF_NORMALIZED},
    {SCHEMA_PROTOBUF, M("enum E { option allow_alias = true; B = 0; A = 0; }"),
     M("enum E { option allow_alias = true; A = 0; B = 0; }"), SAME_IF_NORMALIZED},
    /* Each message must have the same index. */
    {SCHEMA_PROTOBUF, M("message A {} message B {}"), M("message B {} message A {}"), DIFFERENT},
    {SCHEMA_PROTOBUF, M(FIELD ENTRY), M(MAP), SAME},
    {SCHEMA_PROTOBUF, M(FIELD MESSAGES ENTRY), M(MESSAGES MAP), SAME},
    {SCHEMA_PROTOBUF, M(FIELD ENTRY MESSAGES), M(MAP MESSAGES), DIFFERENT},
    {SCHEMA_PROTOBUF, M(MAP MESSAGES), M(FIELD ENTRY MESSAGES), DIFFERENT},
    {SCHEMA_PROTOBUF, M(FIELD ENTRY MESSAGES), M(MESSAGES MAP), DIFFERENT},
    {SCHEMA_PROTOBUF, M(MAP MESSAGES), M(MESSAGES MAP), DIFFERENT},
    {SCHEMA_PROTOBUF, M(MESSAGES MAP), M(MAP MESSAGES), SAME_IF_NORMALIZED},
};

/* Layout never counts, an order without a meaning counts only without normalization, and the index of a message always counts. */
TEST_EACH(schema_identity, only_meaning_counts, PAIRS)
{
    struct world w;

    begin(&w);
    const struct schema_identity posted = {.schema = parse(&w, row->type, row->posted)},
                                 stored = {.schema = parse(&w, row->type, row->stored)};

    CHECK_EQ(schema_is_same(&w.work, &posted, &stored, false), row->verdict == SAME);
    CHECK_EQ(schema_is_same(&w.work, &posted, &stored, true), row->verdict != DIFFERENT);
    end(&w);
}

static const struct {
    enum schema_type type;
    const char *text;
} FORMATS[] = {{SCHEMA_AVRO, "\"int\""}, {SCHEMA_PROTOBUF, M("")}, {SCHEMA_JSON, "{}"}};

/* The order of references doesn't count, but each name, subject and version does. A summary says the same. */
TEST_EACH(schema_identity, references_may_have_any_order, FORMATS)
{
    const struct reference a = {SLICE("a"), SLICE("s"), 1}, b = {SLICE("b"), SLICE("t"), 2};
    struct reference lists[][2] = {{a, b},
                                   {b, a},
                                   {a, {b.name, b.subject, 1}},
                                   {a, {b.name, a.subject, 2}},
                                   {a, {SLICE("c"), b.subject, 2}}};
    struct world w;

    begin(&w);
    const struct schema *s = parse(&w, row->type, row->text);
    const struct schema_identity stored = {s, {{.v = lists[0], .n = 2}}};

    for (size_t i = 0; i < sizeof(lists) / sizeof(*lists); i++) {
        const struct schema_identity posted = {s, {{.v = lists[i], .n = 2}}};

        CHECK_EQ(schema_is_same(&w.work, &posted, &stored, false), i < 2);
        CHECK_EQ(schema_may_be_same(schema_summarize(row->type, &posted.references, 1),
                                    schema_summarize(row->type, &stored.references, 1)),
                 i < 2);
    }
    end(&w);
}

#define NO_MESSAGE "the record's message indexes name no message of the schema"
#define AMBIGUOUS                                                                                            \
    "the message index 1 may mean M.Paid or M.Refunded, because a map is declared before them, and only "    \
    "some clients count maps; declare the maps after the messages"

static const struct {
    const char *text;
    const char *read[3]; /* the indexes 0, 1 and 2 within M */
    int paid, refunded;  /* the indexes that weir writes; -1: it refuses */
} INDEXES[] = {
    {M(FIELD ENTRY MESSAGES), {NO_MESSAGE, "{\"cents\":\"7\"}", "{\"refund\":\"7\"}"}, 1, 2},
    {M(MESSAGES MAP), {"{\"cents\":\"7\"}", "{\"refund\":\"7\"}", NO_MESSAGE}, 0, 1},
    {M(MAP MESSAGES), {"{\"cents\":\"7\"}", AMBIGUOUS, "{\"refund\":\"7\"}"}, -1, 2},
};

static int written_index(struct world *w, const struct schema *s, const char *message)
{
    struct bytes out = {.heap = w->arena.heap};
    const int index = s->format->encode(&w->work, s, SLICE(message), SLICE("{}"), &out) ? out.p[2] / 2 : -1;

    bytes_drop(&out);
    return index;
}

/* weir neither reads nor writes an index that one client means as one message, and another client as another. */
TEST_EACH(schema_identity, an_index_names_one_message_or_none, INDEXES)
{
    struct world w;

    begin(&w);
    const struct schema *s = parse(&w, SCHEMA_PROTOBUF, row->text);

    for (int i = 0; i < 3; i++) {
        const uint8_t record[] = {4, 0, (uint8_t)(2 * i), 8, 7};
        struct bytes out = {.heap = w.arena.heap};
        const bool ok = s->format->decode(&w.work, s, slice_of(record, sizeof(record)), &out);

        CHECK_STR(ok ? arena_str(&w.arena, bytes_slice(&out)) : schema_why(&w.work), row->read[i]);
        w.work.problems.n = 0;
        bytes_drop(&out);
    }
    CHECK_EQ(written_index(&w, s, "M.Paid"), row->paid);
    CHECK_EQ(written_index(&w, s, "M.Refunded"), row->refunded);
    end(&w);
}
