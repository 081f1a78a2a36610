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
        "{'format':1,'lastId':" #last ",'lastDeletedId':" #deleted "}"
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
            (void)append(&w, row->records[i][0], row->records[i][1]);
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

/* Inherited rules reach clients, also after a soft deletion. What a new version can't inherit, it doesn't drop silently. */
TEST(registry_records, rules_are_kept)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    CHECK_OK(append(&w, VERSION("b", 1, 7, RULES "," LIVE("x"))));
    CHECK_OK(append(&w, OF_A("CONFIG"), "{'defaultRuleSet':{'domainRules':[{'type':'ENCRYPT'}]}}"));
    CHECK_OK(append(&w, VERSION("c", 1, 8, "'ruleSet':{'futureRules':[]}," LIVE("x"))));
    CHECK_OK(append(&w, VERSION("d", 1, 9, "'metadata':{'properties':{'__enc__':'true'}}," LIVE("x"))));
    CHECK_EQ(REQUEST(&w, TAKE_OVER), 0);
    CHECK_EQ(REGISTER(&w, "b", "x"), 0);
    CHECK_EQ(REGISTER(&w, "b", "y"), SR_INVALID_SCHEMA); /* the rule has no name */
    CHECK_EQ(REQUEST(&w, SET_CONFIG, .subject = SLICE("a"), .level = COMPAT_NONE), 0);
    CHECK_EQ(REGISTER(&w, "a", "y"), SR_INVALID_SCHEMA);
    CHECK_EQ(REGISTER(&w, "c", "y"), SR_INVALID_SCHEMA);
    CHECK_EQ(REGISTER(&w, "d", "y"), SR_INVALID_SCHEMA);
    CHECK_EQ(DELETE(&w, "b", .version = 1), 0);
    registry_world_compact(&w, w.log.n);
    CHECK_EQ(REQUEST(&w, GET_ID, .id = 7, .with_text = true, .with_deleted = true), 0);
    CHECK(slice_eq(w.out.entries.v[0].extras, registry_world_json(&w, RULES)));
    registry_world_drop(&w);
}

#define JSON(text) registry_world_json(&w, text)

/* These bytes are Confluent's. */
TEST(registry_records, contracts_have_confluents_format)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    CHECK_EQ(REQUEST(&w, SET_CONFIG, .subject = SLICE("a"),
                     .settings = JSON("{'defaultMetadata':{'sensitive':['p']}}")),
             0);
    expect(&w, OF_A("CONFIG"), "{'subject':'a','defaultMetadata':{'sensitive':['p']}}");
    expect(&w, OWN(0, 0));
    CHECK_EQ(REGISTER(&w, "a", "x", .extras = JSON("'ruleSet':{'domainRules':[{'name':'r','type':'T'}]}")),
             0);
    expect(&w,
           VERSION("a", 1, 1,
                   "'metadata':{'sensitive':['p']},'ruleSet':{'domainRules':[{'name':'r','kind':'TRANSFORM',"
                   "'mode':'WRITEREAD','type':'T','disabled':false}]}," LIVE("x")));
    expect(&w, OWN(1, 0));
    CHECK_EQ(REQUEST(&w, SET_MODE, .subject = SLICE("a"), .mode = MODE_IMPORT, .force = true), 0);
    w.log.n = 0;
    CHECK_EQ(REGISTER(&w, "a", "y", .id = 5, .guid = {{1}}), 0);
    expect(&w, VERSION("a", 2, 5, "'schema':'y','md5':'AQAAAAAAAAAAAAAAAAAAAA==','deleted':false"));
    registry_world_drop(&w);
}

/* The rule set that weir 0.4.0 adds to a record of settings reaches no schema, and no later record. */
TEST(registry_records, the_guard_of_0_4_0_is_no_setting)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    CHECK_OK(append(&w, OF_A("CONFIG"),
                    "{'subject':'a','compatibilityGroup':'g','overrideRuleSet':{'needsWeir':'0.4.0'}}"));
    CHECK_EQ(REQUEST(&w, TAKE_OVER), 0);
    w.log.n = 0;
    CHECK_EQ(REGISTER(&w, "a", "x"), 0);
    expect(&w, VERSION("a", 1, 1, LIVE("x")));
    registry_world_drop(&w);
}

/* All records of one id have the same text of its metadata and rules. */
TEST(registry_records, an_id_keeps_the_spelling_of_its_rules)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    CHECK_OK(append(&w, VERSION("a", 1, 7, "'metadata':{'sensitive':['q','p']}," LIVE("x"))));
    CHECK_EQ(REQUEST(&w, TAKE_OVER), 0);
    w.log.n = 0;
    CHECK_EQ(REGISTER(&w, "b", "x", .extras = JSON("'metadata':{'sensitive':['p','q']}")), 0);
    expect(&w, VERSION("b", 1, 7, "'metadata':{'sensitive':['q','p']}," LIVE("x")));
    registry_world_drop(&w);
}

/* confluent:version has the version's number, once a request has asked for it. A repeated request adds no version. */
TEST(registry_records, versions_are_numbered_on_request)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    CHECK_EQ(REGISTER(&w, "a", "x"), 0);
    for (int i = 0; i < 2; i++)
        CHECK_EQ(REGISTER(&w, "a", "y", .version = 2, .extras = JSON("'metadata':{'properties':{'p':'1'}}")),
                 0);
    for (int i = 0; i < 2; i++)
        CHECK_EQ(REGISTER(&w, "a", "z"), 0);
    for (int i = 0; i < 2; i++)
        CHECK_EQ(REGISTER(&w, "a", "y", .latest_only = true), 0);
    CHECK(slice_eq(w.out.entries.v[0].extras,
                   JSON("'metadata':{'properties':{'confluent:version':'4','p':'1'}}")));
    CHECK_STR(registry_world_versions(&w), "a:1=1 a:2=2 a:3=3 a:4=4 ");
    CHECK_EQ(REQUEST(&w, LOOK_UP, .subject = SLICE("a"), .text = SLICE("y"),
                     .extras = JSON("'metadata':{'properties':{'confluent:version':'2','p':'1'}}")),
             0);
    CHECK_EQ(w.out.entries.v[0].version, 2);
    registry_world_drop(&w);
}

/* Confluent's client for Java has computed these, for the schema "int" with these further members. */
static const struct {
    const char *guid, *members;
} GUIDS[] = {
    {"ef524ea1-b91e-7317-3d93-8ade36c1db32", ""},
    {"1d1d1f70-2ee5-5e03-8ce5-4f3b6703c50f", ",'metadata':{}"},
    {"c13ff6ca-ddd0-23d3-47d1-a46c7334d0c6", ",'ruleSet':{'enableAt':'CLIENT'}"},
    {"e6206f8b-adfc-6965-e217-57f1e2e367c7", ",'references':[{'name':'n','subject':'s','version':1}]"},
    {"2e8e2cf8-d140-b26d-5d03-46fc257398b0", ",'metadata':{'sensitive':['z','b'],'properties':{'\\uff5e':'1',"
                                             "'\\ud83d\\ude00':'2','b':''},'tags':{'y':['Q','P'],'x':[]}}"},
    {"8a4d8934-dc66-25be-8601-7c86f533bf0f",
     ",'ruleSet':{'encodingRules':[{'name':'e','type':'E','disabled':true}],'domainRules':[{'nam"
     "e':'z','doc':'d','kind':'CONDITION','type':'CEL','tags':['Q','P'],'params':{'b':'1','a':'2"
     "'},'expr':'x','onSuccess':'NONE','onFailure':'DLQ,ERROR'},{'name':'a','type':'T'}],'migrat"
     "ionRules':[{'name':'m','mode':'UPGRADE','type':'J'}]}"},
};

/* A record's GUID is the one that Confluent's registry has given to the serializers, which have put it into their records' headers. */
TEST_EACH(registry_records, guids_are_confluents, GUIDS)
{
    struct registry_world w = {0};
    char text[GUID_TEXT_LEN + 1];

    registry_world_init(&w);
    CHECK_OK(
        append(&w, KEY("a", 1, 1), arena_printf(&w.arena, "{'id':1,'schema':'\\'int\\''%s}", row->members)));
    CHECK_EQ(REQUEST(&w, GET_ID, .id = 1), 0);
    guid_text(w.out.entries.v[0].guid, text);
    CHECK_STR(text, row->guid);
    registry_world_drop(&w);
}

/* A GUID means one schema. It finds that schema as long as any of the schema's ids is left. */
TEST(registry_records, a_guid_means_one_schema)
{
    struct registry_world w = {0};

    registry_world_init(&w);
    CHECK_EQ(REGISTER(&w, "a", "x", .extras = JSON("'metadata':{'properties':{'ab':'c'}}")), 0);
    CHECK_EQ(REGISTER(&w, "b", "x", .extras = JSON("'metadata':{'properties':{'a':'bc'}}")),
             SR_NOT_PERMITTED);
    CHECK_EQ(REQUEST(&w, SET_MODE, .mode = MODE_IMPORT, .force = true), 0);
    CHECK_EQ(REGISTER(&w, "b", "x", .id = 9, .extras = JSON("'metadata':{'properties':{'ab':'c'}}")), 0);

    const struct uuid guid = w.out.entries.v[0].guid;

    CHECK_EQ(REQUEST(&w, GET_ID, .guid = guid), 0);
    CHECK(w.out.entries.n == 2 && w.out.entries.v[0].id == 1);
    for (const char *const *name = (const char *[]){"a", "b", NULL}; *name; name++) {
        CHECK_EQ(REQUEST(&w, GET_ID, .guid = guid), 0);
        CHECK_EQ(DELETE(&w, *name), 0);
        CHECK_EQ(DELETE(&w, *name, .permanent = true), 0);
    }
    CHECK_EQ(REQUEST(&w, GET_ID, .guid = guid), SR_NO_SCHEMA);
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
