/* The decisions of `weir migrate`: the phase and its advice, the brokers to replace, and the obstacles. */
#include "base/text/properties.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/DescribeConfigs.h"
#include "tests/check.h"
#include "tools/metadata/words.h"
#include "tools/migrate/obstacles.h"
#include "tools/roll/roll_run.h"
#include <ctype.h>

struct world {
    struct heap *heap;
    struct arena arena;
    struct migration m;
    struct obstacles o;
    struct view_voter voters[8];
    /* All nodes that run share these responses. */
    struct ApiVersionsResponse_ApiVersion apis[2];
    struct ApiVersionsResponse_FinalizedFeatureKey feature;
    struct ApiVersionsResponse versions;
    struct DescribeConfigsResponse_DescribeConfigsResourceResult entries[2];
    struct DescribeConfigsResponse_DescribeConfigsResult settings;
};

static void setting_put(struct world *w, enum config_source source, const char *name, const char *value)
{
    w->entries[w->settings.configs.n++] = (struct DescribeConfigsResponse_DescribeConfigsResourceResult){
        .name = SLICE(name), .value = SLICE(value), .config_source = (int8_t)source};
}

/* Two letters for each node, from id 1 on. Its roles: b, c, or x for both; a capital leads the quorum. What it runs: k, w, - if it is
 * down, or ? if it doesn't respond. */
static void world_init(struct world *w, const char *nodes)
{
    *w = (struct world){
        .heap = heap_new(true),
        .m = {.view = {.controller = -1, .voters = w->voters}, .flags = ""},
        .o.arena = &w->arena,
        .apis = {{.api_key = API_Fetch, .min_version = 4, .max_version = 17},
                 {.api_key = API_DescribeQuorum}},
        .feature = {.name = SLICE("metadata.version"), .max_version_level = 21},
        .versions = {.api_keys = {.v = w->apis, .n = 2}, .finalized_features = {.v = &w->feature, .n = 1}},
        .settings = {.resource_name = SLICE("orders"), .configs.v = w->entries}};
    arena_init(&w->arena, w->heap, SIZE_MAX);
    setting_put(w, CONFIG_FROM_FILE, "controller.quorum.voters", "1@a:9093");
    for (size_t i = 0; i < strlen(nodes); i += 3) {
        const char role = nodes[i], runs = nodes[i + 1];
        struct migration_node n = {
            .id = w->m.nodes.n + 1, .is_broker = tolower(role) != 'c', .is_controller = role != 'b'};

        if (isalpha(runs)) {
            n.program = runs == 'k' ? PROGRAM_KAFKA : PROGRAM_WEIR;
            n.versions = &w->versions;
            n.settings = &w->settings;
        } else {
            n.state = runs == '-' ? MIGRATION_NODE_DOWN : MIGRATION_NODE_UNREACHABLE;
        }
        if (isupper(role))
            w->m.view.controller = n.id;
        if (n.is_controller)
            w->voters[w->m.view.n_voters++].id = n.id;
        w->m.view.n_brokers += n.is_broker;
        *vector_add(&w->arena, &w->m.nodes) = n;
    }
}

static void world_drop(struct world *w)
{
    arena_drop(&w->arena);
    heap_drop(w->heap);
}

static void check_has(const char *text, const char *words)
{
    if (!text || !strstr(text, words))
        test_fail(__FILE__, __LINE__, "\"%s\" lacks \"%s\"", text ? text : "", words);
}

/* ---- the steps ---- */

static const struct {
    const char *nodes, *phase, *next, *undo;
} PHASES[] = {
    {"Ck bk bk", "kafka", "replaces the first broker", "nothing to undo"},
    {"C? bk bk", "kafka", "replaces the first broker", "nothing to undo"},
    {"Ck bw bk", "mixed", "Watch node 2", "returns node 2 to Kafka"},
    {"Ck bw b-", "unknown", "starts weir on a broker that is down", "replacing node 3"},
    {"Ck ck bw", "brokers-replaced", "brokers go on serving", "returns node 3"},
    {"Ck ck c- bw", "brokers-replaced", "Start Kafka on node 3", "returns node 4"},
    {"Xk", "kafka", "Stop Kafka on node 1. There, run `weir migrate take-over", "nothing to undo"},
    {"Xk xk xk", "kafka", "serves no clients", "nothing to undo"},
    {"Xk ck bw", "brokers-replaced", "a replica on node 1 can't be written", "returns node 3"},
    {"c? bk bw", "no-quorum", "outage, start the program that ran last on node 1", "needs no undo"},
    {"c? c? ck bw", "no-quorum", "If you are moving the controllers to weir, stop Kafka", "start Kafka"},
    {"cw c? c? bw", "no-quorum", "outage, start the program that ran last on nodes 2, 3", "needs no undo"},
    {"cw cw cw bw", "no-quorum", "their logs say", "needs no undo"},
    {"ck ck ck bw", "no-quorum", "their logs say", "needs no undo"},
    {"cw Ck ck bw", "takeover", "stop Kafka on nodes 2, 3", "stop weir on node 1"},
    {"Cw cw c- bw", "unknown", "Start weir on node 3", "Stop weir on nodes 1, 2, 3"},
    {"Cw bk", "mixed", "replaces the next broker", "Stop weir on node 1"},
    {"Cw bw", "weir", "Nothing is left", "metadata.version 3.9-IV0"},
};

/* Each state of a cluster has a next step and an undo. */
TEST_EACH(tools_migrate, advises_in_each_phase, PHASES)
{
    struct world w;

    world_init(&w, row->nodes);
    const struct migration_advice advice = migration_advise(&w.arena, &w.m);
    CHECK_STR(advice.phase, row->phase);
    check_has(advice.next, row->next);
    check_has(advice.undo, row->undo);
    world_drop(&w);
}

static const struct {
    const char *nodes;
    bool waits;
} STARTS[] = {{"c? c? c? bw", true},  {"cw c? c? bw", true},  {"Cw cw c- bw", true},
              {"ck ck c? bk", true},  {"Cw cw cw bw", false}, {"Ck ck c- bw", false},
              {"ck c? c? bw", false}, {"c? bk bw", false},    {"cw c?", false}};

/* The status waits in each state that a takeover passes through by itself, also if no controller responds to it. */
TEST_EACH(tools_migrate, waits_for_controllers_that_may_be_starting, STARTS)
{
    struct world w;

    world_init(&w, row->nodes);
    CHECK_EQ(migration_quorum_may_be_forming(&w.arena, &w.m), row->waits);
    world_drop(&w);
}

/* No replica can join an ISR without a controller, so the controllers stop only when the last broker has caught up. */
TEST(tools_migrate, advises_the_takeover_only_when_all_replicas_are_in_sync)
{
    struct world w;

    world_init(&w, "Ck bw");
    w.m.nodes.v[1].replicas = 1;
    check_has(migration_advise(&w.arena, &w.m).next, "Wait until all replicas on node 2");
    world_drop(&w);
}

/* Once the way back is closed, the advice for an outage names only weir. */
TEST(tools_migrate, advises_in_an_outage_after_the_way_back_is_closed)
{
    struct world w;

    world_init(&w, "c? bw");
    w.feature.name = SLICE("weir.version");
    check_has(migration_advise(&w.arena, &w.m).next, "Start weir");
    check_has(migration_advise(&w.arena, &w.m).undo, "There is none");
    world_drop(&w);
}

static const struct {
    const char *nodes;
    enum node_program program;
    bool all;
    int32_t only;
    const char *chosen, *refusal;
} CHOICES[] = {
    {"Xk bw bk bk", PROGRAM_WEIR, .chosen = "3"},
    {"Xk bw bk bk", PROGRAM_WEIR, .all = true, .chosen = "3,4"},
    {"Xk bw bk bk", PROGRAM_WEIR, .only = 4, .chosen = "4"},
    {"Xk bw bk bk", PROGRAM_WEIR, .only = 2},
    {"Ck bk b-", PROGRAM_WEIR, .chosen = "3"},
    {"Ck bw bk b-", PROGRAM_KAFKA, .all = true, .chosen = "4,2"},
    {"Ck bw b?", PROGRAM_KAFKA, .only = 3, .chosen = "3"},
    {"Ck bk b?", PROGRAM_WEIR, .refusal = "node 3 doesn't respond"},
    {"Xk bk", PROGRAM_WEIR, .only = 1, .refusal = "is a controller"},
    {"Xk bk", PROGRAM_WEIR, .only = 9, .refusal = "no node 9"},
    {"c? bk", PROGRAM_WEIR, .refusal = "no controller leads"},
    {"Cw bw", PROGRAM_KAFKA, .refusal = "they go back first"},
};

/* Only brokers that don't run the program yet are replaced, one that is down first, and never a controller. */
TEST_EACH(tools_migrate, chooses_the_brokers_to_replace, CHOICES)
{
    struct world w;

    world_init(&w, row->nodes);
    const struct roll_options o = {.program = row->program, .nodes = {&row->only, row->only > 0}};
    const struct migration_choice c = migration_choose(&w.arena, &w.m, &o, row->all);
    CHECK_STR(meta_ids_text((struct ids){c.brokers.v, c.brokers.n}, &w.arena),
              row->chosen ? row->chosen : "none");
    if (row->refusal)
        check_has(c.refusal, row->refusal);
    else
        CHECK(!c.refusal);
    world_drop(&w);
}

static const char *refusal(struct world *w, enum node_program program)
{
    return migration_choose(&w->arena, &w->m, &(struct roll_options){.program = program}, true).refusal;
}

/* Settings that can't be read may hide a blocker. That doesn't matter on the way back. */
TEST(tools_migrate, replaces_no_broker_without_seeing_its_settings)
{
    struct world w;

    world_init(&w, "Ck bk bw");
    w.m.nodes.v[1].settings = NULL;
    check_has(refusal(&w, PROGRAM_WEIR), "DescribeConfigs");
    CHECK(!refusal(&w, PROGRAM_KAFKA));
    world_drop(&w);
}

/* A broker doesn't go back to Kafka in the middle of work that only weir can finish. */
TEST(tools_migrate, keeps_a_broker_that_repairs_or_moves_replicas)
{
    struct world w;

    world_init(&w, "Ck bw");
    w.m.nodes.v[1].moves_between_dirs = true;
    check_has(refusal(&w, PROGRAM_KAFKA), "directories");
    w.m.nodes.v[1].has_damage = true;
    check_has(refusal(&w, PROGRAM_KAFKA), "damaged");
    world_drop(&w);
}

/* ---- obstacles ---- */

/* Checks that this is the only obstacle, and drops the world. words NULL: there is none. */
static void end_with(struct world *w, enum obstacle_level level, const char *words)
{
    CHECK_EQ(w->o.n, words != NULL);
    if (words) {
        check_has(arena_printf(&w->arena, "%s %s", w->o.v[0].what, w->o.v[0].next), words);
        CHECK_EQ(w->o.v[0].level, level);
    }
    world_drop(w);
}

static const struct {
    enum config_source source;
    const char *name, *value;
    enum obstacle_level level;
    const char *words;
} SETTINGS[] = {
    {CONFIG_FROM_FILE, "authorizer.class.name",
     .value = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
    {CONFIG_FROM_DEFAULT, "num.partitions", .value = "1"},
    {CONFIG_FROM_FILE, "authorizer.class.name", "x.Y", OBSTACLE_BLOCKER, "server.properties"},
    {CONFIG_FROM_DYNAMIC_BROKER, "listener.name.a.principal.builder.class", "x.Y", OBSTACLE_BLOCKER,
     "--delete-config"},
    {CONFIG_FROM_DYNAMIC_BROKER, "listeners", "A://:1", OBSTACLE_BLOCKER, "only from server.properties"},
    {CONFIG_FROM_DYNAMIC_BROKER, "ssl.keystore.location", "${env:A}", OBSTACLE_BLOCKER, "config provider"},
    {CONFIG_FROM_TOPIC, "remote.storage.enable", "true", OBSTACLE_BLOCKER, "MirrorMaker"},
    {CONFIG_FROM_TOPIC, "retention.ms", "-7", OBSTACLE_BLOCKER, "doesn't accept"},
    {CONFIG_FROM_TOPIC, "max.message.bytes", "100000000", OBSTACLE_WARNING, "limits"},
    {CONFIG_FROM_TOPIC, "confluent.value.schema.validation", "true", OBSTACLE_WARNING, "its own registry"},
    {CONFIG_FROM_DYNAMIC_DEFAULT, "metric.reporters", "x.Y", OBSTACLE_WARNING, "plug-in"},
    {CONFIG_FROM_FILE, "vendor.license", "x", OBSTACLE_WARNING, "doesn't know"},
    {CONFIG_FROM_DEFAULT, "broker.heartbeat.interval.ms", "2000", OBSTACLE_WARNING, "200 in weir"},
    {CONFIG_FROM_FILE, "num.io.threads", "3", OBSTACLE_NOTE, "no effect"},
};

/* A setting is a blocker only if weir would refuse it or fall back to another value. It is listed once for all nodes. */
TEST_EACH(tools_migrate, judges_a_setting, SETTINGS)
{
    struct world w;

    world_init(&w, "Xk bk");
    setting_put(&w, row->source, row->name, row->value);
    if (row->source == CONFIG_FROM_TOPIC)
        obstacles_of_topic(&w.o, &w.settings);
    else
        obstacles_of_cluster(&w.o, &w.m);
    end_with(&w, row->level, row->words);
}

static const struct {
    int apis;
    int16_t fetch, level;
    const char *feature, *words;
} VERSIONS[] = {
    {1, 17, 21, "metadata.version", "ZooKeeper"},       {2, 16, 20, "metadata.version", "older than 3.9"},
    {2, 17, 6, "metadata.version", "needs at least 7"}, {2, 17, 999, "metadata.version", "supports at most"},
    {2, 17, 1, "future.version", "future.version=0"},
};

/* ZooKeeper, an old Kafka, and a feature level that weir lacks are blockers. */
TEST_EACH(tools_migrate, judges_versions, VERSIONS)
{
    struct world w;

    world_init(&w, "Xk bk");
    w.versions.api_keys.n = row->apis;
    w.apis[0].max_version = row->fetch;
    w.feature.name = SLICE(row->feature);
    w.feature.max_version_level = row->level;
    obstacles_of_cluster(&w.o, &w.m);
    end_with(&w, OBSTACLE_BLOCKER, row->words);
}

/* Kafka shows that a dynamic setting refers to a config provider only in the setting's synonym. */
TEST(tools_migrate, finds_a_config_provider_behind_a_resolved_value)
{
    struct DescribeConfigsResponse_DescribeConfigsSynonym raw = {.name = SLICE("ssl.keystore.location"),
                                                                 .value = SLICE("${env:A}")};
    struct world w;

    world_init(&w, "Xk");
    setting_put(&w, CONFIG_FROM_DYNAMIC_BROKER, "ssl.keystore.location", "/keys");
    w.entries[1].synonyms.v = &raw;
    w.entries[1].synonyms.n = 1;
    obstacles_of_cluster(&w.o, &w.m);
    end_with(&w, OBSTACLE_BLOCKER, "config provider");
}

/* A list of voters that lacks one gets a warning. */
TEST(tools_migrate, finds_an_incomplete_list_of_voters)
{
    struct world w;

    world_init(&w, "Ck ck bk");
    obstacles_of_cluster(&w.o, &w.m);
    end_with(&w, OBSTACLE_WARNING, "doesn't name all 2 controllers");
}

/* The check says how to reach a controller that refuses the brokers' login. */
TEST(tools_migrate, asks_for_the_login_of_the_controllers)
{
    struct world w;

    world_init(&w, "C? bk");
    w.m.nodes.v[0].refusal = "the login failed";
    obstacles_of_cluster(&w.o, &w.m);
    end_with(&w, OBSTACLE_UNCHECKED, "--controller-config");
}

/* Missing permissions give no blocker, and aren't passed over in silence. */
TEST(tools_migrate, says_what_it_may_not_see)
{
    struct world w;

    world_init(&w, "bk");
    w.m.view.forbidden = true;
    w.m.nodes.v[0].settings = NULL;
    w.settings.error_code = err_wire(E_TOPIC_AUTHORIZATION_FAILED);
    obstacles_of_cluster(&w.o, &w.m);
    obstacles_of_topic(&w.o, &w.settings);
    CHECK(w.o.n == 3 && obstacles_count(&w.o, OBSTACLE_UNCHECKED) == 3);
    world_drop(&w);
}

static const struct {
    int replicas, min_isr;
    const char *words;
} TOPICS[] = {{1, 1, "one replica"}, {2, 2, "needs all replicas"}, {2, 1, NULL}};

/* A topic that can't spare a replica gets a warning. */
TEST_EACH(tools_migrate, warns_of_topics_that_would_be_unavailable, TOPICS)
{
    struct view_replica replicas[] = {{.broker = 1, .in_sync = true}, {.broker = 2, .in_sync = true}};
    struct view_partition p = {
        .topic = SLICE("t"), .v = replicas, .n = row->replicas, .min_isr = row->min_isr};
    struct world w;

    world_init(&w, "Xk bk");
    w.m.view.partitions = &p;
    w.m.view.n_partitions = 1;
    obstacles_of_cluster(&w.o, &w.m);
    end_with(&w, OBSTACLE_WARNING, row->words);
}

#define CLIENT_AUTH "ssl.client.auth=required\nlisteners=OUT://:1\nlistener.security.protocol.map=OUT:"
static const struct {
    const char *text;
    int blockers;
} FILES[] = {
    {"zookeeper.metadata.migration.enable=true", 1},
    {"group.share.persister.class.name=x.Y", 1},
    {CLIENT_AUTH "SASL_SSL", 1},
    {CLIENT_AUTH "SASL_SSL\nlistener.name.out.ssl.client.auth=none", 0},
    {CLIENT_AUTH "SSL", 0},
};

/* Some settings are blockers although weir would start with them. */
TEST_EACH(tools_migrate, finds_blockers_that_the_start_would_accept, FILES)
{
    struct properties file = {0};
    struct world w;

    world_init(&w, "");
    CHECK(!properties_parse(&w.arena, SLICE(arena_printf(&w.arena, "process.roles=broker\n%s", row->text)),
                            &file));
    CHECK(obstacles_of_file(&w.o, &file));
    CHECK_EQ(obstacles_count(&w.o, OBSTACLE_BLOCKER), row->blockers);
    world_drop(&w);
}

#define LONG_SESSION "controller\nbroker.session.timeout.ms=9000\n"
static const struct {
    const char *text, *words;
} TIMEOUTS[] = {
    {"broker", NULL},
    {LONG_SESSION, "add quorum.election.ms=2000"},
    {LONG_SESSION "quorum.election.ms=400", NULL},
    {"broker,controller\nquorum.election.ms=1000", "after 3000 ms, not after Kafka's 9000 ms"},
    {"controller\nquorum.election.ms=3000", NULL},
};

/* A controller's timeout that becomes shorter gets a warning, until the operator has chosen a value. */
TEST_EACH(tools_migrate, warns_of_shorter_timeouts, TIMEOUTS)
{
    struct properties file = {0};
    struct world w;

    world_init(&w, "");
    CHECK(!properties_parse(&w.arena, SLICE(arena_printf(&w.arena, "process.roles=%s", row->text)), &file));
    CHECK(obstacles_of_file(&w.o, &file));
    end_with(&w, OBSTACLE_WARNING, row->words);
}

/* A JAAS file in the flags of Kafka's JVM is a blocker until KAFKA_OPTS names it. */
TEST(tools_migrate, needs_the_jaas_file_of_the_jvm)
{
    const char *const words[] = {"java", "-Djava.security.auth.login.config=/etc/jaas", "kafka.Kafka"};
    struct world w;

    for (int named = 0; named < 2; named++) {
        world_init(&w, "");
        obstacles_of_jvm(&w.o, words, 3, named ? words[1] : NULL);
        end_with(&w, named ? OBSTACLE_WARNING : OBSTACLE_BLOCKER, "/etc/jaas");
    }
}

/* Share groups that Kafka serves without share.version are a blocker. */
TEST(tools_migrate, finds_groups_in_early_access)
{
    struct world w;

    world_init(&w, "Xk");
    setting_put(&w, CONFIG_FROM_FILE, "group.share.enable", "true");
    obstacles_of_cluster(&w.o, &w.m);
    CHECK_EQ(obstacles_count(&w.o, OBSTACLE_BLOCKER), 1);
    world_drop(&w);
}
