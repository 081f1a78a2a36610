/* How far a cluster has moved from Kafka to weir, and what comes next. No I/O, no clock, and no memory of earlier steps.
 *
 *     kafka ──► mixed ──► brokers-replaced ──► takeover ──► weir ──► final
 *
 * At any point, the phase may be no-quorum, or unknown because a node doesn't respond. No node can tell whether that is a step of the
 * move or an outage, so the advice must be safe in both cases.
 *
 * 1. Nodes that are only brokers are replaced first, one at a time. On the way back they come last.
 * 2. All controllers are replaced together, also those that are brokers too, because the two programs can't form one quorum.
 * 3. A broker that is down may be in the middle of its replacement. It comes before all others, in both directions.
 * 4. There is no way back once weir.version is above 0.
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
    MIGRATION_NODE_UNREACHABLE /* it hasn't responded, and the cluster doesn't say that it is down */
};

struct migration_node {
    int32_t id;        /* -1: only its address is known */
    struct slice host; /* empty: unknown */
    uint16_t port;
    bool is_broker, is_controller;
    enum migration_state state;
    enum node_program program;
    int replicas, replicas_in_sync;
    bool dirs_unknown;                          /* it responds, but hasn't described its log directories */
    bool has_damage, moves_between_dirs;        /* one of its replicas does */
    const char *refusal;                        /* why TLS or the login has failed; or NULL */
    const struct ApiVersionsResponse *versions; /* NULL: it hasn't responded */
    /* NULL: it hasn't responded, or has refused. */
    const struct DescribeConfigsResponse_DescribeConfigsResult *settings;
};

struct migration {
    bool uses_zookeeper; /* then nothing else is known */
    struct view view;    /* has no brokers if only the controllers were asked */
    VECTOR(struct migration_node) nodes;
    const char *flags; /* for the commands in advice: how to reach the cluster, each flag after a blank */
};

/* max_version -1: the node lacks that API. */
struct ApiVersionsResponse_ApiVersion versions_of_api(const struct ApiVersionsResponse *has, int16_t key);
bool versions_show_zookeeper(const struct ApiVersionsResponse *has);

/* NULL: there is no such node. */
struct migration_node *migration_node(const struct migration *m, int32_t id);
/* The value of a node's setting; null: it has none, hides it, or hasn't described its settings. */
struct slice migration_setting(const struct migration_node *n, const char *name);
/* The highest level of the feature that a node reports as finalized. */
int migration_feature_level(const struct migration *m, const char *feature);
/* Its id, or else its address. */
const char *migration_node_name(struct arena *a, const struct migration_node *n);

struct migration_advice {
    const char *phase, *summary, *next, *undo;
};
struct migration_advice migration_advise(struct arena *a, const struct migration *m);
/* True if the cluster looks as it does just after the controllers' start. The advice may then ask for what has been done already. */
bool migration_quorum_may_be_forming(struct arena *a, const struct migration *m);

struct migration_choice {
    VECTOR(int32_t) brokers;
    const char *refusal; /* why none may be replaced, and what to do; NULL: they may */
    bool is_temporary;   /* the refusal may end by itself within seconds */
};
/* Chooses brokers that don't run o->program yet: those in o->nodes if it has any, else all of them or only the first. */
struct migration_choice migration_choose(struct arena *a, const struct migration *m,
                                         const struct roll_options *o, bool all);
