/* The topics that a file declares, and the changes that a cluster needs to match the file. `weir apply` uses both.
 *
 *     [{"topic": "orders", "partitions": 6, "replicationFactor": 3, "configs": {"retention.ms": "86400000"}}]
 *
 * `weir apply --export` writes such a file. The output of `weir topics --describe --json` is accepted, too.
 * It has a list of partitions instead of their number.
 *
 * Loop:   any: functions of their arguments.
 * Memory: from the arena that is given. */
#pragma once
#include "tools/cli/lists.h"

struct declared_topic {
    const char *name;
    int partitions; /* 0: the cluster's default */
    int replicas;   /* 0: the cluster's default */
    struct properties settings;
    bool lists_inherited; /* from `topics --describe`, which lists inherited settings too */
};

struct declared {
    struct declared_topic *v; /* sorted by name */
    int n;
};

/* The topics and settings that the cluster currently has. */
struct present_setting {
    const char *name, *value;
    bool own; /* set for this topic, not inherited from the broker or the default */
};
struct present_topic {
    const char *name;
    int partitions, replicas;
    struct present_setting *settings; /* sorted by name */
    int n_settings;
};

struct difference {
    enum { TOPIC_CREATE, TOPIC_GROW, SETTING_SET, SETTING_UNSET, TOPIC_DELETE } kind;
    const char *topic;
    const struct declared_topic *declared; /* for TOPIC_CREATE and TOPIC_GROW */
    const char *name;                      /* the setting, for SETTING_SET and SETTING_UNSET */
    const char *from, *to;                 /* the old and the new value as text; NULL: none */
    bool may_delete_records;               /* the new value of the setting keeps less, or isn't known */
};

struct differences {
    struct difference *v; /* sorted by topic, but new topics come first and deleted ones last */
    int n;
    const char *why; /* NULL, or why the cluster can't be changed as the file says */
};

bool declared_parse(struct arena *a, struct slice json, struct declared *out, const char **why);
/* Writes the file that declares these topics, with one setting on a line. It has nothing that changes by itself, such as leaders. */
void declared_write(const struct present_topic *have, int n, struct bytes *out);
/* `have` is sorted by name. NULL: it has no such topic. */
struct present_topic *present_topic_find(const struct present_topic *have, int n, const char *name);
/* `have` is sorted by name. prune: delete the topics that the file doesn't name. */
struct differences differences_find(struct arena *a, const struct declared *want,
                                    const struct present_topic *have, int n, bool prune);
