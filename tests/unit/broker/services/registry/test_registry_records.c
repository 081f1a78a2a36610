/* The records of _schemas: weir's own, and those of Confluent's server. The latter are written by hand, from its documented format. */
#include "proto/schema/Registry.h"
#include "registry_world.h"
#include "tests/check.h"

#define KEY(subject, version, magic)                                                                         \
    "{'keytype':'SCHEMA','subject':'" subject "','version':" #version ",'magic':" #magic "}"
#define VALUE(subject, version, id, rest)                                                                    \
    "{'subject':'" subject "','version':" #version ",'id':" #id "," rest "}"
#define LIVE(text)                          "'schema':'" text "','deleted':false"
#define GONE(text)                          "'schema':'" text "','deleted':true"
#define VERSION(subject, version, id, rest) KEY(subject, version, 1), VALUE(subject, version, id, rest)
#define OF_A(type)                          "{'keytype':'" type "','subject':'a','magic':0}"
#define OWN(last, deleted)                                                                                   \
    "{'keytype':'NOOP','subject':'weir','magic':0}",                                                         \
        "{'format':1,'lastId':" #last ",'lastDeletedId':" #deleted ",'lastInheritedId':0}"
#define REFERENCE "[{'name':'n','subject':'a','version':1}]"
#define RULES     "'metadata':{'tags':{'f':['PII']}},'ruleSet':{'domainRules':[{'type':'ENCRYPT'}]}"

static enum err append(struct registry_world *w, const char *key, const char *value)
{
    return registry_world_append(w, (struct logged_record){.key = registry_world_json(w, key),
                                                           .value = registry_world_json(w, value)});
}

/* Removes the log's first record, which must be this one. */
static void expect(struct registry_world *w, const char *key, const char *value)
{
    CHECK(w->log.n > 0 && !value == !w->log.v[0].value.p);
    CHECK_STR(arena_str(&w->arena, w->log.v[0].key), (char *)registry_world_json(w, key).p);
    if (value)
        CHECK_STR(arena_str(&w->arena, w->log.v[0].value), (char *)registry_world_json(w, value).p);
    vector_remove(&w->log, 0, 1);
}

/* Versions and their deletions are written with exactly these bytes. */
TEST(registry_records, bytes_of_versions)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    REGISTER(&w, "a", "\"x\"\n");
    expect(&w, VERSION("a", 1, 1, LIVE("\\'x\\'\\n")));
    expect(&w, OWN(1, 0));
    REGISTER(&w, "a", "y", .type = 1, .references = registry_world_json(&w, REFERENCE));
    expect(&w, VERSION("a", 2, 2, "'schemaType':'PROTOBUF','references':" REFERENCE "," LIVE("y")));
    expect(&w, OWN(2, 0));
    DELETE(&w, "a", .version = 2);
    expect(&w, VERSION("a", 2, 2, "'schemaType':'PROTOBUF','references':" REFERENCE "," GONE("y")));
    expect(&w, OWN(2, 0));
    DELETE(&w, "a", .version = 2, .permanent = true);
    expect(&w, KEY("a", 2, 1), NULL);
    expect(&w, OWN(2, 2));
    DELETE(&w, "a");
    expect(&w, OF_A("DELETE_SUBJECT"), "{'subject':'a','version':1}");
    expect(&w, OWN(2, 2));
    DELETE(&w, "a", .permanent = true);
    expect(&w, KEY("a", 1, 1), NULL);
    expect(&w, OF_A("DELETE_SUBJECT"), NULL);
    expect(&w, OWN(2, 2));
    REGISTER(&w, "é/\"", "z", .type = 2); /* a key is escaped as Java does it, or compaction would see two */
    expect(&w, VERSION("é/\\'", 1, 3, "'schemaType':'JSON'," LIVE("z")));
    registry_world_drop(&w);
}

/* Settings are written with exactly these bytes. */
TEST(registry_records, bytes_of_settings)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    REQUEST(&w, SET_CONFIG, .level = COMPAT_FULL_TRANSITIVE);
    expect(&w, "{'keytype':'CONFIG','subject':null,'magic':0}", "{'compatibilityLevel':'FULL_TRANSITIVE'}");
    expect(&w, OWN(0, 0));
    REQUEST(&w, SET_CONFIG, .subject = SLICE("a"), .level = COMPAT_NONE, .normalize = NORMALIZE_YES);
    expect(&w, OF_A("CONFIG"), "{'subject':'a','compatibilityLevel':'NONE','normalize':true}");
    expect(&w, OWN(0, 0));
    REQUEST(&w, SET_CONFIG, .subject = SLICE("a"));
    expect(&w, OF_A("CONFIG"), NULL);
    expect(&w, OWN(0, 0));
    REQUEST(&w, SET_MODE, .subject = SLICE("a"), .mode = MODE_IMPORT);
    expect(&w, OF_A("MODE"), "{'subject':'a','mode':'IMPORT'}");
    expect(&w, OWN(0, 0));
    REQUEST(&w, SET_MODE, .subject = SLICE("a"));
    expect(&w, OF_A("MODE"), NULL);
    registry_world_drop(&w);
}

/* clang-format off */
static const struct {
    const char *versions;
    const char *records[6][2];
} topics[] = {
    {"a:1=7 ", {{KEY("a", 1, 0), VALUE("a", 1, 7, "'schema':'x'")}}},
    {"(a:1=7) ", {{KEY("a", 1, 0), VALUE("a", 1, 7, "'schema':'x'")}, {VERSION("a", 1, 7, GONE("x"))}}},
    {"", {{KEY("a", 1, 0), VALUE("a", 1, 7, GONE("x"))}, {KEY("a", 1, 1)}}},
    {"a:1=7 ", {{"{'subject':'a','version':1,'magic':0,'keytype':'SCHEMA'}", VALUE("a", 1, 7, "'schema':'x'")}}},
    {"a:1=7 ", {{VERSION("a", 1, 7, "'guid':'g','ts':1,'references':[],'metadata':null," LIVE("x"))}}},
    {"a:1=7 b:3=7 ", {{VERSION("a", 1, 7, LIVE("x"))}, {VERSION("b", 3, 7, LIVE("x"))}}},
    /* an import has replaced the text */
    {"a:1=7 ", {{VERSION("a", 1, 7, LIVE("x"))}, {VERSION("a", 1, 7, LIVE("y"))}}},
    {"a:1=7 ", {{"{'keytype':'CONTEXT','tenant':'default','context':'.c','magic':0}", "{'context':'.c'}"},
                {VERSION(":.c:a", 1, 7, LIVE("y"))}, {VERSION("a", 1, 7, LIVE("x"))}}},
    {"a:1=7 ", {{"{'keytype':'NOOP','magic':0}"}, {OF_A("NEWER"), "{}"}, {"no JSON", "["},
                {VERSION("a", 1, 7, LIVE("x"))}, {VERSION("b", 1, 6, "'schemaType':'XML'," LIVE("y"))}}},
    {"(a:1=6) a:2=7 ", {{VERSION("a", 1, 6, LIVE("x"))}, {OF_A("DELETE_SUBJECT"), "{'subject':'a','version':1}"},
                        {VERSION("a", 2, 7, LIVE("y"))}}},
    {"a:1=7 (b:1=6) ", {{VERSION("a", 2, 7, LIVE("x"))}, {VERSION("b", 1, 6, GONE("z"))},
                        {OF_A("DELETE_SUBJECT"), "{'subject':'a','version':2}"},
                        {OF_A("CLEAR_SUBJECT"), "{'subject':'a'}"}, {VERSION("a", 1, 7, LIVE("y"))}}},
    {"", {{VERSION("a", 1, 7, GONE("x"))}, {VERSION("b", 1, 6, GONE("y"))},
          {"{'keytype':'CLEAR_SUBJECT','subject':null,'magic':0}", "{}"}}},
};
/* clang-format on */

/* Another registry's topic is read as it was meant. After a take-over, compaction brings back no version, and no id is used again. */
TEST_EACH(registry_records, inherited_topic, topics)
{
    for (int deletes = 0; deletes < 2; deletes++) {
        struct registry_world w = {0};

        registry_world_init(&w);
        for (int i = 0; row->records[i][0]; i++)
            (void)!append(&w, row->records[i][0], row->records[i][1]);
        CHECK_STR(registry_world_versions(&w), row->versions);
        CHECK_EQ(REQUEST(&w, TAKE_OVER), 0);
        CHECK_STR(registry_world_versions(&w), row->versions);
        if (deletes) {
            DELETE(&w, "a");
            DELETE(&w, "a", .permanent = true);
            CHECK(!strchr(registry_world_versions(&w), 'a'));
        }
        registry_world_compact(&w, w.log.n);
        CHECK_EQ(REGISTER(&w, "c", "new"), 0);
        CHECK_EQ(w.out.entries.v[0].id, 8);
        registry_world_drop(&w);
    }
}

/* After any record of another registry, weir writes nothing until the operator takes the topic over. It still finds known schemas. */
TEST(registry_records, a_foreign_topic_is_only_read)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    CHECK_EQ(REGISTER(&w, "a", "x"), 0);
    CHECK_OK(append(&w, "{'keytype':'NOOP','magic':0}", NULL));
    CHECK_EQ(REGISTER(&w, "a", "x"), 0);
    CHECK_EQ(REGISTER(&w, "a", "y"), SR_NOT_PERMITTED);
    CHECK_EQ(DELETE(&w, "a"), SR_NOT_PERMITTED);
    CHECK_EQ(REQUEST(&w, SET_CONFIG, .level = COMPAT_NONE), SR_NOT_PERMITTED);
    CHECK_EQ(REQUEST(&w, SET_MODE, .mode = MODE_READWRITE), SR_NOT_PERMITTED);
    CHECK(w.log.n == 3 && !registry_owns_topic(w.core));
    CHECK_EQ(REQUEST(&w, TAKE_OVER), 0);
    registry_world_compact(&w, w.log.n);
    CHECK_EQ(REGISTER(&w, "a", "y"), 0);
    registry_world_drop(&w);
}

/* A topic in which one id has two schemas isn't taken over, because weir's deletions would change which of them counts. */
TEST(registry_records, an_ambiguous_id_stops_the_take_over)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    CHECK_OK(append(&w, VERSION("a", 1, 7, LIVE("x"))));
    CHECK(append(&w, VERSION("b", 2, 7, LIVE("y"))));
    CHECK_EQ(REQUEST(&w, TAKE_OVER), SR_NOT_PERMITTED);
    CHECK(strstr(arena_str(&w.arena, w.out.message), "Version 2 of the subject 'b'"));
    CHECK_OK(append(&w, KEY("b", 2, 1), NULL));
    CHECK_EQ(REQUEST(&w, TAKE_OVER), 0);
    registry_world_drop(&w);
}

/* Inherited rules reach clients, also after a soft deletion. No new version or setting drops them silently. */
TEST(registry_records, rules_are_kept)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    CHECK_OK(append(&w, VERSION("b", 1, 7, RULES "," LIVE("x"))));
    CHECK_OK(append(&w, OF_A("CONFIG"), "{'defaultRuleSet':{'domainRules':[{'type':'ENCRYPT'}]}}"));
    CHECK_EQ(REQUEST(&w, TAKE_OVER), 0);
    CHECK_EQ(REGISTER(&w, "b", "y"), SR_NOT_PERMITTED);
    CHECK_EQ(REGISTER(&w, "a", "y"), SR_NOT_PERMITTED);
    CHECK_EQ(REQUEST(&w, SET_CONFIG, .subject = SLICE("a"), .level = COMPAT_NONE), SR_NOT_PERMITTED);
    CHECK_EQ(DELETE(&w, "b", .version = 1), 0);
    registry_world_compact(&w, w.log.n);
    CHECK_EQ(REQUEST(&w, GET_ID, .id = 7, .with_text = true, .with_deleted = true), 0);
    CHECK(slice_eq(w.out.entries.v[0].extras, registry_world_json(&w, RULES)));
    registry_world_drop(&w);
}

/* In random histories, no compaction changes what clients see, and an id never gets a second text. */
TEST(registry_records, compaction_changes_nothing)
{
    enum { SEEDS = 60, STEPS = 500 };

    for (int seed = 0; seed < SEEDS; seed++) {
        struct RegistryResponse_Entry first[STEPS] = {0};
        struct test_random random = {(uint64_t)seed};
        struct registry_world w = {0};

        registry_world_init(&w);
        for (int step = 1; step <= STEPS; step++) {
            registry_world_request(&w, registry_world_any_request(&w, test_random_next(&random)));
            REQUEST(&w, LIST, .with_text = true);
            for (int i = 0; i < w.out.entries.n; i++) {
                struct RegistryResponse_Entry *e = &w.out.entries.v[i], *old = &first[e->id];

                CHECK(!old->id || (old->type == e->type && slice_eq(old->text, e->text) &&
                                   slice_eq(old->references, e->references)));
                *old = *e;
            }
            if (step % 20 == 0)
                registry_world_compact(&w, (int)test_random_below(&random, (uint64_t)w.log.n + 1));
        }
        registry_world_drop(&w);
    }
}
