/* How far a cluster has moved from Kafka to weir, and what comes next. No I/O, no clock, and no memory of earlier steps.
 *
 *     kafka ──► mixed ──► brokers-replaced ──► takeover ──► weir ──► final
 *
 * 1. Nodes that are only brokers are replaced first, one at a time. On the way back they come last.
 * 2. All controllers are replaced together, also those that are brokers too, because the two programs can't form one quorum.
 * 3. A broker that is down may be in the middle of its replacement. It comes before all others, in both directions.
 * 4. There is no way back once weir.version is above 0.
 *
 * Memory: from the arena. */
#pragma once
#include "broker/monitor/cluster_view.h"
#include "proto_gen.h"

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
    bool has_damage, moves_between_dirs;        /* one of its replicas does */
    const struct ApiVersionsResponse *versions; /* NULL: it hasn't responded */
    const struct DescribeConfigsResponse_DescribeConfigsResult
        *settings; /* NULL: the same, or it has refused */
};

struct migration {
    struct view view; /* has no brokers if only the controllers were asked */
    VECTOR(struct migration_node) nodes;
    const char *flags; /* for the commands in advice: how to reach the cluster, each flag after a blank */
};

/* NULL: there is no such node. */
struct migration_node *migration_node(const struct migration *m, int32_t id);
/* The value of a node's setting; null: it has none, hides it, or hasn't described its settings. */
struct slice migration_setting(const struct migration_node *n, const char *name);
/* The highest level of the feature that a node reports as finalized. */
int migration_feature_level(const struct migration *m, const char *feature);
/* Its id, or else its address. */
const char *migration_node_name(struct arena *a, const struct migration_node *n);

struct migration_advice {
    const char *
        phase; /* one of the above; "no-quorum" for an outage; "unknown" if the nodes that would tell haven't responded */
    const char *summary, *next, *undo;
};
struct migration_advice migration_advise(struct arena *a, const struct migration *m);

struct migration_choice {
    const char *nodes;   /* the brokers to replace, as "2,3"; NULL: none */
    const char *refusal; /* why none may be replaced, and what to do; NULL: they may */
    bool may_pass;       /* the refusal may end by itself within seconds */
};
/* Chooses the brokers that don't run `program` yet: of those in `only` if it has any, else all of them or the first. */
struct migration_choice migration_choose(struct arena *a, const struct migration *m,
                                         enum node_program program, struct ids only, bool all);

#define EXEC_TO_WEIR                                                                                         \
    "--exec 'ssh {host} \"sudo systemctl disable --now kafka && sudo systemctl enable --now weir\"'"
#define EXEC_TO_KAFKA                                                                                        \
    "--exec 'ssh {host} \"sudo systemctl disable --now weir && sudo systemctl enable --now kafka\"'"
