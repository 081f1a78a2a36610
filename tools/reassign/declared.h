/* The topics that a file declares, and the changes that a cluster needs to match the file. `weir apply` uses
 * both.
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
    int partitions; /* 0 for the cluster's default */
    int replicas;   /* 0 for the cluster's default */
    struct properties settings;
    /* The entry is from the output of `topics --describe`, so `settings` also has inherited settings. */
    bool lists_inherited;
};

struct declared {
    struct declared_topic *v; /* sorted by name */
    int n;
};

/* A setting that a topic in the cluster currently has. `struct present_topic` is such a topic. */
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
    /* The old and the new value as text; NULL where there is no value. */
    const char *from, *to;
    /* The setting's new value retains fewer records than the old value, or isn't known. */
    bool may_delete_records;
};

struct differences {
    struct difference *v; /* sorted by topic, but new topics come first and deleted ones last */
    int n;
    const char *why; /* NULL, or why the cluster can't be changed as the file says */
};

bool declared_parse(struct arena *a, struct slice json, struct declared *out, const char **why);
/* Writes a file that declares these topics, with each setting on its own line. The file has nothing that
 * changes by itself, such as leaders. */
void declared_write(const struct present_topic *have, int n, struct bytes *out);
/* Finds a topic in `have`, which must be sorted by name. Returns NULL if there is no such topic. */
const struct present_topic *present_topic_find(const struct present_topic *have, int n, const char *name);
/* Returns the changes that turn the cluster's topics `have`, sorted by name, into the declared topics `want`.
 * With `prune`, topics that aren't declared are deleted. */
struct differences differences_find(struct arena *a, const struct declared *want,
                                    const struct present_topic *have, int n, bool prune);
