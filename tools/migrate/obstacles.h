/* Finds the *obstacles* to a migration: what stands in the way of replacing Kafka by weir, and what to do
 * about it. This module uses no I/O and no clock. Settings are validated by their rows in config/config.def,
 * as a weir node would validate them.
 *
 * Memory: from o->arena.
 * Always: no message contains the value of a setting that may be secret. An obstacle that several nodes or
 *         topics have is listed once. */
#pragma once
#include "config/config.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/ListGroups.h"
#include "proto/schema/ListTransactions.h"
#include "tools/migrate/migration.h"

enum obstacle_level {
    /* Weir wouldn't start, would lock clients out, or would ignore something that protects data. */
    OBSTACLE_BLOCKER,
    OBSTACLE_WARNING, /* the migration works, but somebody may notice a difference */
    OBSTACLE_UNCHECKED,
    OBSTACLE_NOTE,
    OBSTACLE_LEVELS
};

struct subject {
    const char *kind, *name; /* what an obstacle concerns, such as the kind "topic" and the name "orders" */
};
#define NO_SUBJECT ((struct subject){0})

struct obstacle {
    enum obstacle_level level;
    const char *what; /* describes the obstacle, as a sentence without its full stop */
    const char *next;
    const char *kind; /* the kind of `subjects`, such as "topic"; NULL if there are no subjects */
    VECTOR(const char *) subjects;
};

struct obstacles {
    struct arena *arena;
    VECTOR(struct obstacle);
};

void obstacle_add(struct obstacles *o, enum obstacle_level level, struct subject subject, const char *next,
                  const char *what, ...) __attribute__((format(printf, 5, 6)));
int obstacles_count(const struct obstacles *o, enum obstacle_level level);

/* Each obstacles_of_…() function looks for things that hinder a migration from Kafka to weir, and adds them
 * to `o`. */
void obstacles_of_cluster(struct obstacles *o, const struct migration *m);
void obstacles_of_topic(struct obstacles *o,
                        const struct DescribeConfigsResponse_DescribeConfigsResult *topic);
/* Adds to `o` what hinders a migration from Kafka to weir among a node's groups and transactions. `groups` or
 * `transactions` is NULL if that request has failed. */
void obstacles_of_coordinators(struct obstacles *o, const struct migration_node *n,
                               const struct ListGroupsResponse *groups,
                               const struct ListTransactionsResponse *transactions);
/* obstacles_of_file() adds the obstacles in a node's settings file, except for the errors that config_load()
 * reports. It returns false if the node isn't in KRaft mode, in which case nothing else is worth checking. */
struct properties;
bool obstacles_of_file(struct obstacles *o, const struct properties *file);
/* Adds to `o` what hinders a migration to weir in `words`, the command line of Kafka's JVM. `kafka_opts` is
 * the value of KAFKA_OPTS that weir will get, and may be NULL. */
void obstacles_of_jvm(struct obstacles *o, const char *const *words, int n, const char *kafka_opts);
