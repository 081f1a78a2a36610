/* Decides how far a cluster has migrated from Kafka to weir, and which step comes next. This module uses no
 * I/O and no clock, and remembers no earlier steps. These are the phases:
 *
 *     kafka ──► mixed ──► brokers-replaced ──► takeover ──► weir ──► final
 *
 * At any point, the phase may also be no-quorum, or unknown because a node doesn't respond. No node can tell
 * whether that is a step of the migration or an outage, so the advice must be safe in both cases.
 *
 * 1. Nodes that are only brokers are replaced first, one at a time. On the way back to Kafka, they come last.
 * 2. All controllers are replaced together, including those that are also brokers, because Kafka and weir
 *    can't form one quorum.
 * 3. A broker that is down may be in the middle of its replacement. So that broker comes before all others,
 *    in both directions.
 * 4. There is no way back to Kafka once the feature level weir.version is above 0.
 *
 * Memory: from the arena. */
#pragma once
#include "cluster/view.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/DescribeConfigs.h"

struct roll_options;

enum migration_state {
    MIGRATION_NODE_RUNS,
    MIGRATION_NODE_DOWN,
    MIGRATION_NODE_UNREACHABLE /* the node hasn't responded, but the cluster doesn't say that it is down */
};

struct migration_node {
    int32_t id;        /* -1 if only the node's address is known */
    struct slice host; /* empty if unknown */
    uint16_t port;
    bool is_broker, is_controller;
    enum migration_state state;
    enum node_program program;
    int replicas, replicas_in_sync;
    /* The node responds, but hasn't described its log directories. */
    bool dirs_unknown;
    /* One of the node's replicas is damaged, or is moving between log directories. */
    bool has_damage, moves_between_dirs;
    const char *refusal;                        /* why TLS or the login has failed; NULL if neither has */
    const struct ApiVersionsResponse *versions; /* NULL if the node hasn't responded */
    /* The node's settings. NULL if the node hasn't responded to DescribeConfigs, or has refused the
     * request. */
    const struct DescribeConfigsResponse_DescribeConfigsResult *settings;
};

struct migration {
    bool uses_zookeeper; /* if true, the other fields aren't filled */
    struct view view;    /* has no brokers if only the controllers were asked */
    VECTOR(struct migration_node) nodes;
    /* The command-line flags for connecting to this cluster, each after a blank. They are appended to the
     * commands that the user is advised to run. */
    const char *flags;
};

/* Returns the versions that a node supports of the API `key`. `max_version` is -1 if the node lacks that
 * API. */
struct ApiVersionsResponse_ApiVersion versions_of_api(const struct ApiVersionsResponse *has, int16_t key);
bool versions_show_zookeeper(const struct ApiVersionsResponse *has);

/* Returns NULL if there is no node with this id. */
struct migration_node *migration_node(const struct migration *m, int32_t id);
/* Returns the value of a node's setting. The result is null if the node has no such setting, hides its value,
 * or hasn't described its settings. */
struct slice migration_setting(const struct migration_node *n, const char *name);
/* Returns the highest level of the feature that any node reports as finalized. */
int migration_feature_level(const struct migration *m, const char *feature);
/* Returns the node's id as text, or its address if the id is unknown. */
const char *migration_node_name(struct arena *a, const struct migration_node *n);

struct migration_advice {
    const char *phase, *summary, *next, *undo;
};
struct migration_advice migration_advise(struct arena *a, const struct migration *m);
/* Returns true if the cluster looks as it does just after the controllers have started. migration_advise()
 * may then ask for a step that has been done already. */
bool migration_quorum_may_be_forming(struct arena *a, const struct migration *m);

struct migration_choice {
    VECTOR(int32_t) brokers;
    /* Why no broker may be replaced now, and what to do; NULL if the brokers may be replaced. */
    const char *refusal;
    bool is_temporary; /* the refusal may end by itself within seconds */
};
/* Chooses which brokers to replace next, among those that don't run o->program yet. If o->nodes isn't empty,
 * it names the brokers. Otherwise the choice is all such brokers with `all`, and only the first without. */
struct migration_choice migration_choose(struct arena *a, const struct migration *m,
                                         const struct roll_options *o, bool all);
