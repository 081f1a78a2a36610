/* Decides what stands in the way of replacing Kafka by weir, and what to do about it. No I/O, no clock.
 * Settings are judged by their rows in config/config.def, as a node judges them.
 *
 * Memory: from o->arena.
 * Always: no text has the value of a setting that may be secret. An obstacle that several nodes or topics have is listed once. */
#pragma once
#include "config/config.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/ListGroups.h"
#include "proto/schema/ListTransactions.h"
#include "tools/migrate/migration.h"

enum obstacle_level {
    OBSTACLE_BLOCKER, /* weir wouldn't start, would lock clients out, or would disregard what protects data */
    OBSTACLE_WARNING, /* the move works, but somebody may notice it */
    OBSTACLE_UNCHECKED,
    OBSTACLE_NOTE,
    OBSTACLE_LEVELS
};

struct subject {
    const char *kind, *name; /* "topic", "orders" */
};
#define NO_SUBJECT ((struct subject){0})

struct obstacle {
    enum obstacle_level level;
    const char *what; /* a sentence without its full stop */
    const char *next;
    const char *kind; /* of its subjects; NULL: it has none */
    VECTOR(const char *) subjects;
};

struct obstacles {
    struct arena *arena;
    VECTOR(struct obstacle);
};

void obstacle_add(struct obstacles *o, enum obstacle_level level, struct subject subject, const char *next,
                  const char *what, ...) __attribute__((format(printf, 5, 6)));
int obstacles_count(const struct obstacles *o, enum obstacle_level level);

/* Each of these adds what it finds. */
void obstacles_of_cluster(struct obstacles *o, const struct migration *m);
void obstacles_of_topic(struct obstacles *o,
                        const struct DescribeConfigsResponse_DescribeConfigsResult *topic);
/* A response is NULL if its request has failed. */
void obstacles_of_coordinators(struct obstacles *o, const struct migration_node *n,
                               const struct ListGroupsResponse *groups,
                               const struct ListTransactionsResponse *transactions);
/* Leaves out the faults that config_load() reports. Returns false if the node isn't in KRaft mode, so that nothing else is worth checking. */
struct properties;
bool obstacles_of_file(struct obstacles *o, const struct properties *file);
/* words: the command line of Kafka's JVM. kafka_opts: KAFKA_OPTS as weir gets it; may be NULL. */
void obstacles_of_jvm(struct obstacles *o, const char *const *words, int n, const char *kafka_opts);
