#include "tools/migrate/migration.h"
#include "base/text/text.h"
#include "metadata/features.h"
#include "metadata/image.h"
#include "tools/roll/roll_run.h"

#define NO_LEADER "No controller leads, so no partition can change its leader."
#define TAKE_OVER "run `weir migrate take-over --config FILE` as Kafka's user, and start weir"

struct ApiVersionsResponse_ApiVersion versions_of_api(const struct ApiVersionsResponse *has, int16_t key)
{
    each (api_key, has->api_keys)
        if (api_key->api_key == key)
            return *api_key;
    return (struct ApiVersionsResponse_ApiVersion){.max_version = -1};
}

bool versions_show_zookeeper(const struct ApiVersionsResponse *has)
{
    return versions_of_api(has, API_DescribeQuorum).max_version < 0;
}

struct migration_node *migration_node(const struct migration *m, int32_t id)
{
    for (int i = 0; id >= 0 && i < m->nodes.n; i++)
        if (m->nodes.v[i].id == id)
            return &m->nodes.v[i];
    return NULL;
}

struct slice migration_setting(const struct migration_node *n, const char *name)
{
    for (int i = 0; n->settings && i < n->settings->configs.n; i++)
        if (slice_is(n->settings->configs.v[i].name, name))
            return n->settings->configs.v[i].value;
    return SLICE_NULL;
}

int migration_feature_level(const struct migration *m, const char *feature)
{
    int level = 0;

    each (node, m->nodes) {
        const struct ApiVersionsResponse *has = node->versions;

        if (!has)
            continue;
        each (finalized, has->finalized_features)
            if (slice_is(finalized->name, feature))
                level = max(level, finalized->max_version_level);
    }
    return level;
}

const char *migration_node_name(struct arena *a, const struct migration_node *n)
{
    if (n->id >= 0)
        return arena_printf(a, "%d", n->id);
    return arena_printf(a, "%s:%d", arena_str(a, n->host), n->port);
}

/* ---- which node runs what ---- */

struct node_set {
    int n;
    const char *names; /* "1, 2" */
    const char *text;  /* "nodes 1, 2" */
};

/* The nodes, sorted into the sets that the advice depends on and names. */
struct census {
    struct arena *a;
    const struct migration *m;
    /* Indexed by the nodes' program. A node that is both broker and controller counts as a controller. */
    struct node_set brokers[PROGRAM_WEIR + 1], controllers[PROGRAM_WEIR + 1];
    struct node_set all_controllers, controllers_down, combined, catching_up;
    bool has_quorum;
};

static void set_add(struct arena *a, struct node_set *s, const struct migration_node *n)
{
    const char *name = migration_node_name(a, n);

    s->names = s->n ? arena_printf(a, "%s, %s", s->names, name) : name;
    s->text = arena_printf(a, "node%s %s", s->n ? "s" : "", s->names);
    s->n++;
}

static struct census census_take(struct arena *a, const struct migration *m)
{
    struct census c = {
        .a = a, .m = m, .has_quorum = m->view.controller >= 0, .all_controllers.text = "all controllers"};

    each (n, m->nodes) {
        set_add(a, n->is_controller ? &c.controllers[n->program] : &c.brokers[n->program], n);
        if (n->is_controller)
            set_add(a, &c.all_controllers, n);
        if (n->is_controller && n->state != MIGRATION_NODE_RUNS)
            set_add(a, &c.controllers_down, n);
        if (n->is_controller && n->is_broker)
            set_add(a, &c.combined, n);
        if (n->replicas_in_sync < n->replicas && n->state == MIGRATION_NODE_RUNS)
            set_add(a, &c.catching_up, n);
    }
    return c;
}

/* ---- the steps, in words ---- */

/* Returns why there is no way back to Kafka, or NULL while there is one. */
static const char *closed_way_text(const struct census *c)
{
    const int level = migration_feature_level(c->m, FEATURE_WEIR);

    if (level <= 0)
        return NULL;
    return arena_printf(c->a,
                        "weir.version is %d, so Kafka can't read the metadata any more. Only a "
                        "copy to a new cluster leads back to Kafka, for example with MirrorMaker",
                        level);
}

/* Says what clients notice while all controllers are stopped. */
static const char *outage_text(const struct census *c)
{
    if (c->combined.n == 0)
        return "The brokers go on serving meanwhile, but no partition can change its leader.";
    if (c->combined.n == c->m->view.n_brokers)
        return "The cluster serves no clients meanwhile.";
    return arena_printf(c->a, "Partitions with a replica on %s can't be written meanwhile.",
                        c->combined.text);
}

static const char *check_text(const struct census *c)
{
    return arena_printf(
        c->a,
        "Run `weir migrate check%s`, and `weir migrate check --config server.properties` on each machine.",
        c->m->flags);
}

/* Says how to replace the controllers, or what must happen before that. */
static const char *take_over_text(const struct census *c)
{
    if (c->controllers_down.n)
        return arena_printf(
            c->a,
            "Start Kafka on %s, so that all controllers have the metadata before weir takes over. If you are "
            "stopping them for the takeover, stop the others too; then on each, " TAKE_OVER ".",
            c->controllers_down.text);
    if (c->catching_up.n)
        return arena_printf(c->a,
                            "Wait until all replicas on %s are in sync. Then this command says how to "
                            "replace the controllers.",
                            c->catching_up.text);
    return arena_printf(c->a, "Stop Kafka on %s. %s " TAKE_OVER ". %s", c->all_controllers.text,
                        c->all_controllers.n == 1 ? "There," : "When all have stopped, on each of them",
                        outage_text(c));
}

static const char *controllers_back_text(const struct census *c)
{
    const int level = migration_feature_level(c->m, FEATURE_METADATA);
    const char *version = "";

    if (level >= METADATA_VERSION_MIN && level <= METADATA_VERSION)
        version =
            arena_printf(c->a, ", in a version that knows metadata.version %s", metadata_version_name(level));
    return arena_printf(c->a, "Stop weir on %s. %s start Kafka there%s.", c->all_controllers.text,
                        c->all_controllers.n == 1 ? "Then" : "When all have stopped,", version);
}

static const char *brokers_back_text(const struct census *c)
{
    if (c->brokers[PROGRAM_WEIR].n == 0)
        return "There is nothing to undo.";
    return arena_printf(c->a, "`weir migrate back%s --exec COMMAND` returns %s to Kafka.", c->m->flags,
                        c->brokers[PROGRAM_WEIR].text);
}

/* ---- the phases ---- */

static struct migration_advice advise_split_controllers(const struct census *c)
{
    const char *kafka = c->controllers[PROGRAM_KAFKA].text;
    const char *weir = c->controllers[PROGRAM_WEIR].text;

    return (struct migration_advice){
        "takeover",
        arena_printf(
            c->a,
            "The controllers are split: Kafka runs on %s, and weir on %s. The two can't form one quorum.",
            kafka, weir),
        arena_printf(
            c->a,
            "To go on to weir: stop Kafka on %s. On each controller that doesn't run weir yet, " TAKE_OVER
            ".",
            kafka),
        arena_printf(
            c->a,
            "To go back to Kafka: stop weir on %s. Then start Kafka on each controller that doesn't run it.",
            weir)};
}

/* No leader may mean an outage, or that the user is replacing the controllers. So the advice covers the
 * takeover too, unless Kafka's brokers show that it isn't due yet. */
static struct migration_advice advise_without_quorum(const struct census *c)
{
    const struct node_set *missing = &c->controllers_down;
    struct migration_advice out = {
        "no-quorum", NO_LEADER " Stop no broker now.",
        .undo = "An outage needs no undo. To go back to Kafka's controllers, unless you have raised "
                "weir.version: stop weir on all controllers, and only then start Kafka on them."};

    if (c->all_controllers.n && !missing->n) {
        out.next = "All controllers run. If none leads within a minute, their logs say what they wait for.";
        return out;
    }
    out.next = arena_printf(c->a, "If this is an outage, start the program that ran last on %s.",
                            missing->n ? missing->text : "each controller");
    if (c->brokers[PROGRAM_KAFKA].n == 0 || c->controllers[PROGRAM_WEIR].n)
        out.next = arena_printf(c->a,
                                "%s If you are moving the controllers to weir, stop Kafka on all of them. "
                                "Then on each where weir doesn't run, " TAKE_OVER
                                ". If you have done that, their logs say what they wait for.",
                                out.next);
    return out;
}

static struct migration_advice advise_missing_brokers(const struct census *c)
{
    const char *missing = c->brokers[PROGRAM_UNKNOWN].text;

    return (struct migration_advice){
        "unknown",
        arena_printf(c->a, "There is no response from %s, so a replacement may be unfinished.", missing),
        arena_printf(c->a,
                     "If %s should be running, read the log there. `weir migrate run%s --exec COMMAND` "
                     "starts weir on a broker that is down before it stops any other. `weir cluster "
                     "unregister` removes a broker that is gone for good.",
                     missing, c->m->flags),
        arena_printf(c->a, "If you were replacing %s, stop the new program there, and start the old one.",
                     missing)};
}

static struct migration_advice advise_kafka_brokers(const struct census *c)
{
    const struct node_set *kafka = &c->brokers[PROGRAM_KAFKA], *weir = &c->brokers[PROGRAM_WEIR];
    const char *run = arena_printf(c->a, "`weir migrate run%s --exec COMMAND`", c->m->flags);

    if (c->controllers[PROGRAM_WEIR].n)
        return (struct migration_advice){
            "mixed", arena_printf(c->a, "The controllers run weir, but Kafka still runs on %s.", kafka->text),
            arena_printf(c->a, "%s replaces the next broker.", run), controllers_back_text(c)};
    if (weir->n == 0)
        return (struct migration_advice){
            "kafka", "All brokers run Kafka.",
            arena_printf(c->a, "%s Then %s replaces the first broker.", check_text(c), run),
            brokers_back_text(c)};
    return (struct migration_advice){
        "mixed",
        arena_printf(c->a, "weir runs on %d of %d brokers. The cluster may stay like this.", weir->n,
                     c->m->view.n_brokers),
        arena_printf(c->a,
                     "Watch %s for as long as you like. Then %s replaces the next broker, and with --all "
                     "each one that is left.",
                     weir->text, run),
        brokers_back_text(c)};
}

static struct migration_advice advise_weir(const struct census *c)
{
    struct migration_advice out = {"weir", "All nodes run weir.",
                                   "Nothing is left to do. The way back stays open while weir.version is 0.",
                                   arena_printf(c->a, "%s %s", controllers_back_text(c), outage_text(c))};

    if (c->brokers[PROGRAM_WEIR].n)
        out.undo = arena_printf(c->a, "%s After that, %s", out.undo, brokers_back_text(c));
    if (c->controllers_down.n) {
        out.phase = "unknown";
        out.summary = arena_printf(c->a, "weir has taken over the quorum, but there is no response from %s.",
                                   c->controllers_down.text);
        out.next = arena_printf(
            c->a, "Start weir on %s. If it says that the metadata log belongs to Kafka, " TAKE_OVER " again.",
            c->controllers_down.text);
    }
    return out;
}

struct migration_advice migration_advise(struct arena *a, const struct migration *m)
{
    const struct census c = census_take(a, m);
    const bool weir_controls = c.controllers[PROGRAM_WEIR].n > 0;
    const bool kafka_controls = c.controllers[PROGRAM_KAFKA].n > 0;

    if (closed_way_text(&c) && !c.has_quorum)
        return (struct migration_advice){"no-quorum", NO_LEADER,
                                         "Start weir on each controller where it doesn't run.",
                                         arena_printf(a, "There is none: %s.", closed_way_text(&c))};
    if (closed_way_text(&c))
        return (struct migration_advice){
            "final", "The move is complete, and final.",
            "Nothing is left to do. `weir status` shows whether the cluster is healthy.",
            arena_printf(a, "There is none: %s.", closed_way_text(&c))};
    if (weir_controls && kafka_controls)
        return advise_split_controllers(&c);
    if (!c.has_quorum)
        return advise_without_quorum(&c);
    if (m->view.n_brokers == 0)
        return (struct migration_advice){
            "unknown", arena_printf(a, "Controller %d leads.", m->view.controller),
            "That depends on the brokers: ask one with --bootstrap-server.",
            weir_controls ? controllers_back_text(&c) : "The controllers have nothing to undo."};
    if (c.brokers[PROGRAM_UNKNOWN].n)
        return advise_missing_brokers(&c);
    if (c.brokers[PROGRAM_KAFKA].n)
        return advise_kafka_brokers(&c);
    if (weir_controls)
        return advise_weir(&c);
    if (!kafka_controls)
        return (struct migration_advice){"unknown", "No node has said which program the controllers run.",
                                         "Ask them with --bootstrap-controller.",
                                         "That depends on the controllers."};
    if (c.brokers[PROGRAM_WEIR].n == 0)
        return (struct migration_advice){
            "kafka",
            m->nodes.n == 1
                ? "The only node runs Kafka."
                : "The cluster runs Kafka. Each broker is a controller too, so all are replaced at once.",
            arena_printf(a, "%s Remove what blocks the move. %s", check_text(&c), take_over_text(&c)),
            brokers_back_text(&c)};
    return (struct migration_advice){"brokers-replaced",
                                     "Only the controllers still run Kafka. The cluster may stay like this.",
                                     take_over_text(&c), brokers_back_text(&c)};
}

bool migration_quorum_may_be_forming(struct arena *a, const struct migration *m)
{
    const struct census c = census_take(a, m);
    const bool most_run = c.all_controllers.n > 2 * c.controllers_down.n;
    const bool sees_only_weir =
        m->view.n_brokers > 0 && c.brokers[PROGRAM_KAFKA].n + c.controllers[PROGRAM_KAFKA].n == 0;

    if (c.has_quorum)
        return sees_only_weir && c.controllers_down.n > 0;
    return sees_only_weir || most_run;
}

/* ---- the brokers to replace ---- */

/* Returns a reason against replacing any broker that won't go away by waiting for a moment, or NULL. */
static const char *find_lasting_refusal(const struct census *c, const struct roll_options *o)
{
    if (o->program == PROGRAM_KAFKA && closed_way_text(c))
        return arena_printf(c->a, "the way back is closed: %s", closed_way_text(c));
    if (o->program == PROGRAM_KAFKA && c->controllers[PROGRAM_WEIR].n)
        return arena_printf(c->a, "the controllers run weir, and they go back first. %s %s",
                            controllers_back_text(c), outage_text(c));
    each_value (node, o->nodes) {
        const struct migration_node *n = migration_node(c->m, node);

        if (!n)
            return arena_printf(c->a, "the cluster has no node %d", node);
        if (n->is_controller)
            return arena_printf(c->a,
                                "node %d is a controller, and all controllers are replaced together; "
                                "`weir migrate status` says how",
                                n->id);
    }
    each (n, c->m->nodes) {
        if (n->program == o->program || (o->nodes.n && !ids_has(o->nodes, n->id)))
            continue;
        if (n->has_damage)
            return arena_printf(
                c->a, "node %d has damaged records, which Kafka can't repair; `weir scrub` says what to do",
                n->id);
        if (n->moves_between_dirs)
            return arena_printf(
                c->a, "node %d is moving replicas between its directories; let that finish first", n->id);
    }
    return NULL;
}

/* Returns a reason against replacing any broker that may go away within seconds, or NULL. */
static const char *find_temporary_refusal(const struct census *c, const struct roll_options *o)
{
    if (!c->has_quorum)
        return "no controller leads; `weir migrate status` says what to do";
    each (n, c->m->nodes) {
        if (n->is_broker && n->state == MIGRATION_NODE_UNREACHABLE && o->nodes.n == 0)
            return arena_printf(c->a,
                                "node %d doesn't respond at %s:%d, although it isn't fenced; this "
                                "command must reach each broker to see what it runs",
                                n->id, arena_str(c->a, n->host), n->port);
        if (n->is_broker && n->program == PROGRAM_KAFKA && !n->settings && o->program == PROGRAM_WEIR)
            return arena_printf(c->a,
                                "the settings of node %d can't be checked; that needs the permission "
                                "DescribeConfigs on the cluster",
                                n->id);
    }
    if (c->m->view.unlisted_replicas && !o->allow_unavailable)
        return "the brokers have topics that this user can't see, which may become unavailable; give it the "
               "permission Describe on all topics, or accept that with --allow-unavailable";
    return NULL;
}

struct migration_choice migration_choose(struct arena *a, const struct migration *m,
                                         const struct roll_options *o, bool all)
{
    const struct census c = census_take(a, m);
    /* A broker whose program is unknown is down, perhaps in the middle of its replacement, so it comes
     * first. */
    const enum node_program order[] = {PROGRAM_UNKNOWN,
                                       o->program == PROGRAM_WEIR ? PROGRAM_KAFKA : PROGRAM_WEIR};
    struct migration_choice out = {.refusal = find_lasting_refusal(&c, o)};

    if (!out.refusal)
        out = (struct migration_choice){.refusal = find_temporary_refusal(&c, o), .is_temporary = true};
    for (int k = 0; k < 2 && !out.refusal; k++)
        each (n, m->nodes) {
            const bool is_wanted = o->nodes.n ? ids_has(o->nodes, n->id) : all || out.brokers.n == 0;

            if (!n->is_controller && n->program == order[k] && is_wanted)
                *vector_add(a, &out.brokers) = n->id;
        }
    return out;
}
