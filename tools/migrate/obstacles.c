#include "tools/migrate/obstacles.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "cluster/roll.h"
#include "config/rows.h"
#include "metadata/features.h"
#include "metadata/topic_name.h"
#include "net/jaas.h"
#include "proto/schema/ApiVersions.h"
#include <ctype.h>

enum {
    FETCH_OF_KAFKA_3_9 = 17, /* nodes of weir need this version from each other */
    FETCH_MIN = 4,           /* Kafka 4.0 has dropped the versions below */
    RECENT_MAX = 1024,       /* how far back obstacle_add() looks for a repetition */
    /* From docs/limits.md and compatibility.md. MANY is half of what fits into 8 GB. */
    REPLICAS_MAX = 64,
    LARGE_BATCH_MIB = 32,
    MANY_PARTITIONS = 250000,
    MANY_GROUPS = 50000,
    MANY_TRANSACTIONAL_IDS = 300000,
};

#define ZOOKEEPER_ADVICE                                                                                     \
    "Move the cluster to KRaft with Kafka 3.9, remove the zookeeper.* settings, and run this check again. "  \
    "Or copy the cluster with MirrorMaker."
#define TIERED_ADVICE                                                                                        \
    "Turn it off for each topic, which gives up the records that are only in remote storage, and then on "   \
    "the nodes. To keep those records, move with MirrorMaker instead."
#define TOPIC_SETTINGS_ADVICE                                                                                \
    "Run the check again, as a user with the permission DescribeConfigs on all topics."
#define MEMORY_ADVICE "Compare the machines' memory with docs/limits.md."

/* ---- the list ---- */

void obstacle_add(struct obstacles *o, enum obstacle_level level, struct subject subject, const char *next,
                  const char *what, ...)
{
    struct obstacle *same = NULL;
    char text[2048];

    FORMAT_ARGUMENTS(text, what);
    /* An obstacle with the same words is listed once, with all its subjects. */
    for (int i = o->n - 1; !same && i >= 0 && i >= o->n - RECENT_MAX; i--)
        if (strcmp(o->v[i].what, text) == 0 && strcmp(o->v[i].next, next) == 0)
            same = &o->v[i];
    if (!same) {
        same = vector_add(o->arena, o);
        *same = (struct obstacle){
            .level = level, .what = arena_str(o->arena, SLICE(text)), .next = next, .kind = subject.kind};
    }
    if (!subject.name)
        return;
    for (int i = same->subjects.n - 1; i >= 0 && i >= same->subjects.n - RECENT_MAX; i--)
        if (strcmp(same->subjects.v[i], subject.name) == 0)
            return;
    *vector_add(o->arena, &same->subjects) = subject.name;
}

int obstacles_count(const struct obstacles *o, enum obstacle_level level)
{
    int n = 0;

    each (x, *o)
        n += x->level == level;
    return n;
}

static struct subject of_node(struct obstacles *o, const struct migration_node *n)
{
    return (struct subject){"node", migration_node_name(o->arena, n)};
}

static struct subject of_topic(struct obstacles *o, struct slice name)
{
    return (struct subject){"topic", arena_str(o->arena, name)};
}

/* ---- one setting ---- */

struct setting {
    struct subject owner;
    enum config_source source;
    const char *name;
    struct slice value; /* null if Kafka hides the value */
};

/* Returns the setting's row in config.def, or NULL if weir doesn't know the setting. */
static const struct config_row *row_of(const struct setting *s)
{
    const enum config_id id =
        config_find(s->source == CONFIG_FROM_TOPIC ? CONFIG_TOPIC : CONFIG_BROKER, SLICE(s->name));

    return id == CONFIG_COUNT ? config_override_row(SLICE(s->name)) : config_row(id);
}

/* Returns the arguments of `weir configs --entity-type` that select a dynamic setting from this source. */
static const char *entity_arguments(enum config_source source)
{
    if (source == CONFIG_FROM_TOPIC)
        return "topics --entity-name TOPIC";
    if (source == CONFIG_FROM_DYNAMIC_BROKER)
        return "brokers --entity-name NODE";
    return "brokers --entity-default";
}

static const char *removal_advice(struct arena *a, const struct setting *s)
{
    if (s->source == CONFIG_FROM_FILE)
        return "Change or remove it in server.properties, and try that with Kafka first.";
    return arena_printf(
        a, "Change it, or remove it: `weir configs --alter --entity-type %s --delete-config %s`.",
        entity_arguments(s->source), s->name);
}

/* Reports a setting that weir doesn't know, or accepts without effect. A lost plug-in is a warning, and any
 * other setting without effect is only a note. */
static void check_unused_setting(struct obstacles *o, const struct setting *s)
{
    const struct config_row *row = row_of(s);
    const struct subject setting = {"setting", s->name};

    if (!row && !slice_starts_with(SLICE(s->name), PROVIDERS_PREFIX))
        obstacle_add(
            o, OBSTACLE_WARNING, setting,
            "They may belong to a plug-in, or to an older Kafka. Make sure that you can do without them.",
            "weir ignores settings of %s that it doesn't know",
            s->source == CONFIG_FROM_TOPIC ? "topics" : "nodes");
    if (!row || !row->idle || !s->value.p || config_judge(row, s->value, o->arena).outcome == SETTING_USED)
        return;
    if (row->type == CONFIG_CLASS || strstr(row->idle, "Java classes"))
        obstacle_add(o, OBSTACLE_WARNING, s->owner,
                     "Make sure that you can do without this plug-in. The setting may stay.",
                     "%s has no effect: %s", s->name, row->idle);
    else
        obstacle_add(o, OBSTACLE_NOTE, setting,
                     "They may stay. `weir settings NAME` gives the reason for each.",
                     "Some settings have no effect in weir");
}

/* Reports a setting whose value, or whose being dynamic, weir would refuse. */
static void check_refused_setting(struct obstacles *o, const struct setting *s)
{
    const struct config_row *row = row_of(s);
    const bool is_dynamic =
        s->source == CONFIG_FROM_DYNAMIC_BROKER || s->source == CONFIG_FROM_DYNAMIC_DEFAULT;

    if (row && row->refused && !s->value.p)
        obstacle_add(o, OBSTACLE_UNCHECKED, s->owner, "`weir settings` says which values weir accepts.",
                     "Kafka hides the value of %s", s->name);
    if (!row || !s->value.p || (row->idle && !row->builtin))
        return;
    const struct config_verdict v = config_judge(row, s->value, o->arena);
    if (is_dynamic && config_has_reference(s->value))
        obstacle_add(o, OBSTACLE_BLOCKER, s->owner, removal_advice(o->arena, s),
                     "%s refers to a config provider, which weir allows only in server.properties", s->name);
    else if (is_dynamic && config_at_start_only(config_find(CONFIG_BROKER, SLICE(s->name))))
        obstacle_add(o, OBSTACLE_BLOCKER, s->owner,
                     "Write its value into server.properties, restart Kafka, and remove it with `weir "
                     "configs --alter --delete-config`.",
                     "%s is set dynamically, but weir reads it only from server.properties", s->name);
    else if (row == config_row(T_remote_storage_enable) && slice_is_true(s->value))
        obstacle_add(
            o, OBSTACLE_BLOCKER, s->owner, TIERED_ADVICE,
            "%s: weir can't read Kafka's tiered storage, so the records that are only there would be lost",
            s->name);
    else if (v.outcome == SETTING_REFUSED)
        obstacle_add(o, OBSTACLE_BLOCKER, s->owner, removal_advice(o->arena, s), "%s: %s", s->name,
                     row->refused);
    else if (v.outcome == SETTING_INVALID && !config_has_reference(s->value))
        obstacle_add(o, OBSTACLE_BLOCKER, s->owner, removal_advice(o->arena, s),
                     "weir doesn't accept the value of %s: %s", s->name, v.why);
}

/* Warns if a setting that the user has left alone has another default in weir than in this Kafka. */
static void check_default(struct obstacles *o, const struct setting *s)
{
    const struct config_row *row = row_of(s);
    char why[256];

    if (!row || row->idle || row->refused || !row->preset || !s->value.len)
        return;
    const char *ours = config_normalize(row, SLICE(row->preset), o->arena, why, sizeof(why));
    const char *theirs = config_normalize(row, s->value, o->arena, why, sizeof(why));
    if (ours && theirs && strcmp(ours, theirs) != 0)
        obstacle_add(
            o, OBSTACLE_WARNING, NO_SUBJECT,
            arena_printf(o->arena,
                         "If you want Kafka's value, write it into server.properties. What it means: %s",
                         config_doc(row, o->arena)),
            "The default of %s is %s in weir, and %s in this Kafka", s->name, ours, theirs);
}

/* ---- the settings of a node together ---- */

static struct slice value_of(const struct properties *p, const char *name)
{
    const char *value = properties_get(p, name);

    return slice_trim(SLICE(value ? value : ""));
}

/* Returns true if the listener uses this security protocol. A listener that the map lacks is named after its
 * protocol. */
static bool has_protocol(const struct properties *p, struct slice listener, const char *protocol)
{
    for (struct slice rest = value_of(p, "listener.security.protocol.map"), pair, name;
         slice_cut(&rest, ',', &pair);)
        if (slice_cut(&pair, ':', &name) && slice_eq(slice_trim(name), listener))
            return slice_is_caseless(slice_trim(pair), protocol);
    return slice_is_caseless(listener, protocol);
}

/* Kafka applies ssl.client.auth to a SASL_SSL listener only if it is set with the listener's prefix, but weir
 * applies the general setting too. Reports each listener whose clients weir would lock out for that
 * reason. */
static void check_client_auth(struct obstacles *o, struct subject node, const struct properties *p)
{
    if (!slice_is_caseless(value_of(p, "ssl.client.auth"), "required"))
        return;
    for (struct slice rest = value_of(p, "listeners"), one; slice_cut(&rest, ',', &one);) {
        struct config_endpoint e;

        if (!config_parse_endpoint(slice_trim(one), &e) || !has_protocol(p, e.name, "SASL_SSL"))
            continue;
        char *own = arena_printf(o->arena, "listener.name.%s.ssl.client.auth", arena_str(o->arena, e.name));
        for (char *c = own; *c; c++)
            *c = (char)tolower((unsigned char)*c);
        if (!properties_get(p, own))
            obstacle_add(
                o, OBSTACLE_BLOCKER, node,
                arena_printf(o->arena,
                             "Add %s=none to server.properties, and restart Kafka; it behaves as before.",
                             own),
                "Unlike Kafka, weir applies ssl.client.auth=required to SASL_SSL listeners too, and would "
                "refuse their clients that have no certificate");
    }
}

/* Returns the value of a timeout, or its default. Returns -1 if the value is hidden, or no number. */
static int timeout_of(const struct properties *p, enum config_id id)
{
    const struct config_row *row = config_row(id);
    const struct slice text = properties_get(p, row->name) ? value_of(p, row->name) : SLICE(row->preset);
    int64_t ms;

    return slice_int(text, 0, INT32_MAX, &ms) ? (int)ms : -1;
}

/* weir's controllers give up on a silent node sooner than Kafka's, unless their settings say otherwise. */
static void check_controller_timeouts(struct obstacles *o, struct subject node, const struct properties *p)
{
    const int election_ms = timeout_of(p, C_quorum_election_ms);
    const int fetch_ms = timeout_of(p, C_controller_quorum_fetch_timeout_ms);
    const int session_ms = timeout_of(p, C_broker_session_timeout_ms);

    if (!properties_get(p, "quorum.election.ms") && election_ms < fetch_ms)
        obstacle_add(
            o, OBSTACLE_WARNING, node,
            arena_printf(o->arena,
                         "If your machines or network stall for that long, add quorum.election.ms=%d to the "
                         "settings of all controllers. Kafka ignores it.",
                         fetch_ms),
            "weir's controllers replace a silent leader after %d ms, not after the %d ms of "
            "controller.quorum.fetch.timeout.ms",
            election_ms, fetch_ms);
    if (!properties_get(p, "broker.session.timeout.ms") && election_ms > 0 &&
        election_ms < session_ms / LIVENESS_MIN_ELECTIONS)
        obstacle_add(o, OBSTACLE_WARNING, node,
                     arena_printf(o->arena,
                                  "If your machines or network stall for that long, add "
                                  "broker.session.timeout.ms=%d to the settings of all controllers.",
                                  session_ms),
                     "weir's controllers may fence a silent broker after %d ms, not after Kafka's %d ms",
                     LIVENESS_MIN_ELECTIONS * election_ms, session_ms);
}

static void check_settings_together(struct obstacles *o, struct subject node, const struct properties *p)
{
    const struct slice persister = value_of(p, "group.share.persister.class.name");

    if (slice_is_true(value_of(p, "zookeeper.metadata.migration.enable")))
        obstacle_add(o, OBSTACLE_BLOCKER, node, ZOOKEEPER_ADVICE,
                     "The migration from ZooKeeper isn't finished");
    if (slice_is_true(value_of(p, "remote.log.storage.system.enable")))
        obstacle_add(o, OBSTACLE_BLOCKER, node, TIERED_ADVICE,
                     "remote.log.storage.system.enable: weir can't read Kafka's tiered storage");
    if (persister.len &&
        !slice_is(persister, "org.apache.kafka.server.share.persister.DefaultStatePersister"))
        obstacle_add(
            o, OBSTACLE_BLOCKER, node,
            "Let the share groups finish their records, and then remove the setting.",
            "group.share.persister.class.name keeps the state of share groups where weir can't read it");
    check_client_auth(o, node, p);
    if (strstr(arena_str(o->arena, value_of(p, "process.roles")), "controller"))
        check_controller_timeouts(o, node, p);
}

/* Checks each setting that the node has described, and then those that aren't defaults together. */
static void check_node_settings(struct obstacles *o, const struct migration_node *n)
{
    struct properties given = {0};
    const struct subject node = of_node(o, n);
    bool has_providers = false;
    bool has_hidden = false;

    each (c, n->settings->configs) {
        /* To find references to config providers, look at the first synonym: Kafka has replaced each ${...}
         * in the value, but not there. */
        const bool refers = c->config_source != CONFIG_FROM_FILE && c->synonyms.n > 0 &&
                            c->synonyms.v[0].value.len && config_has_reference(c->synonyms.v[0].value);
        const struct setting s = {node, (enum config_source)c->config_source, arena_str(o->arena, c->name),
                                  refers ? c->synonyms.v[0].value : c->value};

        if (s.source == CONFIG_FROM_DEFAULT) {
            check_default(o, &s);
            continue;
        }
        if (c->synonyms.n > 0 && !slice_eq(c->synonyms.v[0].name, c->name)) /* it is set under another name */
            continue;
        *vector_add(o->arena, &given) =
            (struct property){.name = s.name, .value = arena_str(o->arena, s.value)};
        has_providers |= slice_starts_with(SLICE(s.name), PROVIDERS_PREFIX);
        has_hidden |= c->is_sensitive && s.source != CONFIG_FROM_FILE;
        check_unused_setting(o, &s);
        check_refused_setting(o, &s);
    }
    if (has_providers && has_hidden)
        obstacle_add(
            o, OBSTACLE_UNCHECKED, node,
            "If one is a ${...}, move it to server.properties: weir applies config providers only there.",
            "Kafka hides the values of dynamic passwords");
    check_settings_together(o, node, &given);
}

bool obstacles_of_file(struct obstacles *o, const struct properties *file)
{
    if (value_of(file, "process.roles").len == 0) {
        obstacle_add(o, OBSTACLE_BLOCKER, NO_SUBJECT, ZOOKEEPER_ADVICE,
                     "The file has no process.roles, so this node uses ZooKeeper, or it isn't Kafka's "
                     "server.properties");
        return false;
    }
    each (property, *file)
        check_unused_setting(o, &(struct setting){NO_SUBJECT, CONFIG_FROM_FILE, property->name,
                                                  value_of(file, property->name)});
    check_settings_together(o, NO_SUBJECT, file);
    return true;
}

void obstacles_of_jvm(struct obstacles *o, const char *const *words, int n, const char *kafka_opts)
{
    static const struct {
        const char *prefix, *next;
    } flags[] = {
        {"--override", "Move these settings to server.properties, and run this check again."},
        {"-Djava.security.krb5.conf", "Put that flag into KAFKA_OPTS for weir's service."},
        {"-Djavax.net.ssl.trustStore", "Set ssl.truststore.location in server.properties."},
        {"-Dcom.sun.management.jmxremote.port",
         "weir has no JMX. Set metrics.listener and metrics.kafka.names=true, and have your monitoring read "
         "/metrics."},
        {"-javaagent",
         "If the agent exports metrics, give metrics.listener its port, and set metrics.kafka.names=true, or "
         "your alerts stay silent. docs/metrics.md has the names."},
    };
    /* The JAAS files that weir and Kafka get. */
    const char *ours = jaas_file_path(kafka_opts, o->arena);
    const char *theirs = NULL;

    for (int i = 0; i < n; i++) {
        if (jaas_file_path(words[i], o->arena))
            theirs = jaas_file_path(words[i], o->arena);
        for (size_t k = 0; k < sizeof(flags) / sizeof(flags[0]); k++)
            if (slice_starts_with(SLICE(words[i]), flags[k].prefix))
                obstacle_add(o, OBSTACLE_WARNING, NO_SUBJECT, flags[k].next,
                             "Kafka runs with %s, which weir won't get", flags[k].prefix);
    }
    if (!theirs)
        return;
    const bool is_known = ours && strcmp(ours, theirs) == 0;
    obstacle_add(o, is_known ? OBSTACLE_WARNING : OBSTACLE_BLOCKER, NO_SUBJECT,
                 arena_printf(o->arena,
                              "Set KAFKA_OPTS=-Djava.security.auth.login.config=%s for weir's service%s.",
                              theirs, is_known ? " too" : ", and for this check"),
                 "Kafka has its logins in a JAAS file that only a flag of its JVM names");
}

/* ---- versions ---- */

static void add_zookeeper(struct obstacles *o, struct subject node)
{
    obstacle_add(o, OBSTACLE_BLOCKER, node, ZOOKEEPER_ADVICE,
                 "Kafka runs with ZooKeeper, and weir needs KRaft");
}

static bool is_kafka_3(const struct migration_node *n)
{
    return n->versions && versions_of_api(n->versions, API_Fetch).min_version < FETCH_MIN;
}

/* Checks that the node's release of Kafka, and the cluster's feature levels, are in the range that weir
 * supports. */
static void check_versions(struct obstacles *o, const struct migration_node *n)
{
    const struct ApiVersionsResponse *has = n->versions;

    if (versions_show_zookeeper(has))
        add_zookeeper(o, of_node(o, n));
    if (versions_of_api(has, API_Fetch).max_version < FETCH_OF_KAFKA_3_9)
        obstacle_add(o, OBSTACLE_BLOCKER, of_node(o, n),
                     "Upgrade all brokers and controllers to Kafka 3.9 or later.", "Kafka is older than 3.9");
    else if (n->is_broker && is_kafka_3(n))
        obstacle_add(
            o, OBSTACLE_WARNING, NO_SUBJECT,
            "Upgrade them first. Kafka's metric DeprecatedRequestsPerSec shows whether you have any.",
            "Kafka 3 serves clients older than 2.1, which weir refuses as Kafka 4 does");
    each (supported_feature, has->supported_features)
        if (slice_is(supported_feature->name, FEATURE_METADATA) &&
            supported_feature->max_version > METADATA_VERSION)
            obstacle_add(o, OBSTACLE_WARNING, of_node(o, n),
                         "Use a newer weir if there is one. Else rehearse with `weir lab`, and raise no "
                         "feature level.",
                         "Kafka is newer than %s, the last version that this weir was tested with",
                         metadata_version_name(METADATA_VERSION));
    each (finalized_feature, has->finalized_features) {
        const struct feature_row *f = feature_find(finalized_feature->name);
        const char *name = arena_str(o->arena, finalized_feature->name);
        const int level = finalized_feature->max_version_level;
        const int max = f ? f->max : 0;

        if (level > max)
            obstacle_add(o, OBSTACLE_BLOCKER, NO_SUBJECT,
                         arena_printf(o->arena,
                                      "Use a newer weir, or try `weir features downgrade --feature %s=%d`.",
                                      name, max),
                         "The cluster has %s %d, and this weir supports at most %d", name, level, max);
        else if (f && level < f->min)
            obstacle_add(o, OBSTACLE_BLOCKER, NO_SUBJECT,
                         arena_printf(o->arena, "Run `weir features upgrade --feature %s=%d`.", name, f->min),
                         "The cluster has %s %d, and weir needs at least %d", name, level, f->min);
    }
}

/* ---- the cluster ---- */

/* Returns true if an entry ID@HOST:PORT of controller.quorum.voters names one of the present voters. */
static bool names_voter(const struct view *v, struct slice entry)
{
    struct slice number;
    int64_t id;

    return slice_cut(&entry, '@', &number) && slice_int(slice_trim(number), 0, INT32_MAX, &id) &&
           view_voter(v, (int32_t)id);
}

/* Warns if the node's settings name fewer controllers than the quorum has. The entries of
 * controller.quorum.bootstrap.servers have no ids, so they are just counted. */
static void check_voter_list(struct obstacles *o, const struct view *v, const struct migration_node *n)
{
    const struct slice voters = migration_setting(n, "controller.quorum.voters");
    struct slice rest = voters.len ? voters : migration_setting(n, "controller.quorum.bootstrap.servers");
    int named = 0;

    for (struct slice entry; slice_cut(&rest, ',', &entry);)
        named += !voters.len || names_voter(v, entry);
    if (named < v->n_voters)
        obstacle_add(
            o, OBSTACLE_WARNING, of_node(o, n),
            "List all of them in server.properties before weir starts there.",
            "controller.quorum.%s doesn't name all %d controllers, so weir may not find the one that leads",
            voters.len ? "voters" : "bootstrap.servers", v->n_voters);
}

/* Reports a type of group that this Kafka serves because of a setting for early access. weir serves such
 * groups only if the feature's level is above 0. */
static void check_early_access(struct obstacles *o, const struct migration *m, const struct migration_node *n)
{
    static const struct {
        const char *name, *word, *feature;
        bool only_kafka_3; /* in later releases, the word is the setting's default */
    } rows[] = {
        {"group.coordinator.new.enable", "true", FEATURE_GROUP, true},
        {"group.coordinator.rebalance.protocols", "consumer", FEATURE_GROUP, true},
        {"group.share.enable", "true", FEATURE_SHARE, false},
    };

    for (size_t i = 0; n->is_broker && i < sizeof(rows) / sizeof(rows[0]); i++)
        if (strcasestr(arena_str(o->arena, migration_setting(n, rows[i].name)), rows[i].word) &&
            migration_feature_level(m, rows[i].feature) == 0 && (!rows[i].only_kafka_3 || is_kafka_3(n)))
            obstacle_add(o, OBSTACLE_BLOCKER, of_node(o, n),
                         "Delete those groups and remove the setting, or upgrade Kafka and raise that level.",
                         "%s turns on an early form of groups, which weir doesn't serve while %s is 0",
                         rows[i].name, rows[i].feature);
}

static void check_node(struct obstacles *o, const struct migration *m, const struct migration_node *n)
{
    if (n->state == MIGRATION_NODE_DOWN) {
        obstacle_add(o, OBSTACLE_UNCHECKED, of_node(o, n),
                     "Start it, or remove it from the cluster if it is gone for good.", "A node is down");
        return;
    }
    if (n->dirs_unknown && !m->view.forbidden)
        obstacle_add(o, OBSTACLE_UNCHECKED, of_node(o, n), "Run the check again; `weir status` says more.",
                     "A broker doesn't describe its log directories");
    if (n->settings)
        check_voter_list(o, &m->view, n);
    if (n->program == PROGRAM_WEIR)
        return;
    if (n->versions)
        check_versions(o, n);
    check_early_access(o, m, n);
    if (n->settings)
        check_node_settings(o, n);
    else if (n->versions)
        obstacle_add(o, OBSTACLE_UNCHECKED, of_node(o, n),
                     "Run the check as a user with the permission DescribeConfigs on the cluster.",
                     "The settings of a node can't be read");
    else if (n->refusal && !n->is_broker)
        obstacle_add(o, OBSTACLE_UNCHECKED, of_node(o, n),
                     "Run the check with --controller-config FILE, which has a client's settings for the "
                     "controllers' listener.",
                     "A controller doesn't respond to this client, because it needs another login or other "
                     "TLS settings than the brokers");
    else
        obstacle_add(o, OBSTACLE_UNCHECKED, of_node(o, n),
                     "Make sure that it runs Kafka 3.9 or later. `weir migrate check --config` on its "
                     "machine checks its settings.",
                     "%s",
                     n->is_broker ? "A broker doesn't respond"
                                  : "A controller doesn't respond to this client, which is usual if its port "
                                    "is closed to clients");
}

/* Returns false for an assignment that Kafka accepts by hand, but weir refuses in its metadata: a negative or
 * repeated broker, no replica at all, or a gap before this partition's number. */
static bool is_assignment_valid(const struct view *v, const struct view_partition *p)
{
    for (int r = 0; r < p->n && r < REPLICAS_MAX; r++)
        if (p->v[r].broker < 0 || view_replica(p, p->v[r].broker) != &p->v[r])
            return false;
    return p->n > 0 && (p->id == 0 || (p->id > 0 && view_partition(v, p->topic, p->id - 1)));
}

static void check_partition(struct obstacles *o, const struct view *v, const struct view_partition *p)
{
    const struct subject topic = of_topic(o, p->topic);

    if (p->n == 1)
        obstacle_add(o, OBSTACLE_WARNING, topic,
                     "Add replicas with `weir reassign-partitions`, or accept it with `weir migrate run "
                     "--allow-unavailable`.",
                     "A topic with one replica is unavailable while its broker is replaced, and has no "
                     "second copy if that goes wrong. If a transaction ends meanwhile, Kafka may leave it "
                     "hanging there");
    else if (p->n > 0 && roll_makes_unavailable(p, p->v[0].broker))
        obstacle_add(o, OBSTACLE_WARNING, topic,
                     "Add a replica, lower min.insync.replicas, or accept it with `weir migrate run "
                     "--allow-unavailable`.",
                     "A topic whose min.insync.replicas needs all replicas can't be written while one of its "
                     "brokers is replaced");
    else if (p->min_isr == 0)
        obstacle_add(o, OBSTACLE_UNCHECKED, topic, TOPIC_SETTINGS_ADVICE,
                     "min.insync.replicas of a topic can't be read");
    if (view_count_in_sync(p) < p->n)
        obstacle_add(o, OBSTACLE_WARNING, topic, "Let them catch up first; `weir status` says more.",
                     "Some replicas aren't in sync");
    if (slice_is(p->topic, METADATA_TOPIC) || !is_assignment_valid(v, p))
        obstacle_add(o, OBSTACLE_BLOCKER, topic, "Copy its records to a new topic, and delete it.",
                     "A topic has a gap in its partition numbers, an invalid list of replicas, or the "
                     "name " METADATA_TOPIC);
    if (p->n > REPLICAS_MAX)
        obstacle_add(o, OBSTACLE_BLOCKER, topic, "Remove replicas with `weir reassign-partitions`.",
                     "weir supports at most %d replicas of a partition", REPLICAS_MAX);
}

void obstacles_of_cluster(struct obstacles *o, const struct migration *m)
{
    const struct view *v = &m->view;

    if (m->uses_zookeeper) {
        add_zookeeper(o, NO_SUBJECT);
        return;
    }
    each (node, m->nodes)
        check_node(o, m, node);
    if (v->forbidden)
        obstacle_add(o, OBSTACLE_UNCHECKED, NO_SUBJECT,
                     "Run the check as a user with the permission Describe on the cluster and on all topics.",
                     "This user can't see the controllers, and perhaps not all topics");
    else if (v->controller < 0)
        obstacle_add(o, OBSTACLE_BLOCKER, NO_SUBJECT, "`weir migrate status` says what to do.",
                     "No controller leads");
    if (v->unlisted_replicas)
        obstacle_add(
            o, OBSTACLE_UNCHECKED, NO_SUBJECT,
            "Run the check again, as a user with the permission Describe on all topics.",
            "The brokers have topics that this user can't see, or that were just created or deleted");
    if (v->n_voters > CONFIG_VOTERS_MAX)
        obstacle_add(o, OBSTACLE_BLOCKER, NO_SUBJECT,
                     "Remove controllers with `weir metadata-quorum remove-controller`.",
                     "The quorum has %d voters, and weir supports %d", v->n_voters, CONFIG_VOTERS_MAX);
    if (v->moving)
        obstacle_add(o, OBSTACLE_WARNING, NO_SUBJECT,
                     "Let that finish first; `weir reassign-partitions --list` shows them.",
                     "Partitions are being reassigned");
    if (v->n_partitions > MANY_PARTITIONS)
        obstacle_add(o, OBSTACLE_WARNING, NO_SUBJECT, MEMORY_ADVICE,
                     "The cluster has %d partitions, and weir limits the memory for them", v->n_partitions);
    for (int i = 0; i < v->n_partitions; i++)
        check_partition(o, v, &v->partitions[i]);
}

void obstacles_of_topic(struct obstacles *o,
                        const struct DescribeConfigsResponse_DescribeConfigsResult *topic)
{
    const struct subject owner = of_topic(o, topic->resource_name);
    int64_t bytes;

    if (topic->error_code && topic->error_code != err_wire(E_UNKNOWN_TOPIC_OR_PARTITION))
        obstacle_add(o, OBSTACLE_UNCHECKED, owner, TOPIC_SETTINGS_ADVICE,
                     "The settings of a topic can't be read (%s)%s%s", err_wire_name(topic->error_code),
                     topic->error_message.len ? ": " : "", arena_str(o->arena, topic->error_message));
    each (c, topic->configs) {
        if (c->config_source == CONFIG_FROM_TOPIC) {
            const struct setting s = {owner, CONFIG_FROM_TOPIC, arena_str(o->arena, c->name), c->value};

            check_unused_setting(o, &s);
            check_refused_setting(o, &s);
        }
        if ((slice_is(c->name, "confluent.key.schema.validation") ||
             slice_is(c->name, "confluent.value.schema.validation")) &&
            slice_is_true(c->value))
            obstacle_add(
                o, OBSTACLE_WARNING, owner,
                "Turn the topic's schema validation off until all brokers run weir with "
                "schema.registry.listener.",
                "weir checks schema ids only with its own registry, and takes no such records without it");
        if (slice_is(c->name, "max.message.bytes") &&
            slice_int(c->value, (LARGE_BATCH_MIB << 20) + 1, INT64_MAX, &bytes))
            obstacle_add(
                o, OBSTACLE_WARNING, owner,
                "If producers send such batches, read the limits on requests and records in docs/limits.md.",
                "max.message.bytes allows more than %d MiB, where limits of weir's own begin",
                LARGE_BATCH_MIB);
    }
}

void obstacles_of_coordinators(struct obstacles *o, const struct migration_node *n,
                               const struct ListGroupsResponse *groups,
                               const struct ListTransactionsResponse *transactions)
{
    if (!groups || groups->error_code || !transactions || transactions->error_code)
        obstacle_add(o, OBSTACLE_UNCHECKED, of_node(o, n), "Run the check again.",
                     "Groups and transactional ids can't be counted now");
    else if (groups->groups.n > MANY_GROUPS || transactions->transaction_states.n > MANY_TRANSACTIONAL_IDS)
        obstacle_add(o, OBSTACLE_WARNING, of_node(o, n), MEMORY_ADVICE,
                     "A broker coordinates more than %d groups or %d transactional ids, and weir limits the "
                     "memory for them",
                     MANY_GROUPS, MANY_TRANSACTIONAL_IDS);
}
