/* Finds a bucket and a cluster's folder in it, by the flags that all commands for a bucket share. No node has to run.
 *
 * Loop:   the main thread.
 * Errors: a function that returns false has reported one. */
#pragma once
#include "bucket/format/point.h"
#include "tools/cli/tool.h"

#define PACKAGED_SETTINGS "/etc/weir/server.properties"

/* clang-format off */
#define FLAGS_BUCKET                                                                                           \
    {"bucket", 0, FLAG_TEXT, "URL", NULL, NULL, "s3://BUCKET/PREFIX or file:///PATH; by default bucket.url of --config"}, \
    {"config", 0, FLAG_TEXT, "FILE", NULL, NULL, "a file with the bucket.* settings; by default " PACKAGED_SETTINGS}, \
    {"set", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "a setting, such as bucket.endpoint; AWS_* in the environment works too"}, \
    {"cluster-id", 0, FLAG_TEXT, "ID", NULL, NULL, "the cluster that has written the objects, if the bucket has several"}
#define FLAG_POINT                                                                                             \
    {"point", 0, FLAG_TEXT, "NUMBER|TIME", NULL, NULL,                                                         \
     "a restore point, or the last complete one before a time such as 2027-01-01T10:15Z or 15m (ago); by default the newest complete one"}
/* clang-format on */

/* Lines such as "bucket.region=eu-west-1". A later one overrides an earlier one. */
struct backup_settings {
    VECTOR(const char *);
};
/* Adds the settings for a bucket from a file, unless `path` is NULL, and then the values of a flag such as --set. */
bool backup_add_settings(struct tool *t, const char *path, const char *flag, struct backup_settings *to);
bool backup_add_source_settings(struct tool *t, struct backup_settings *to); /* those of FLAGS_BUCKET */
struct config *backup_load_settings(struct tool *t, const struct backup_settings *settings);
/* As bucket_open(), but requests wait for minutes while the server is overloaded or restarts, and the command says so. */
struct bucket *backup_open_folder(struct tool *t, const struct config *settings, const char *folder,
                                  char why[BUCKET_WHY_MAX]);

struct backup_source {
    struct tool *t;
    struct config *settings; /* only bucket.* and backup.* are the operator's */
    const char *cluster_id;
    struct bucket_call call; /* for that cluster's folder */
};
/* Without --cluster-id it takes the only folder. If `unlikely` names a cluster, that one and those without a point are passed over. After a
 * failure there is nothing to close. */
bool backup_source_open_except(struct tool *t, const char *unlikely, struct backup_source *out);
static inline bool backup_source_open(struct tool *t, struct backup_source *out)
{
    return backup_source_open_except(t, NULL, out);
}
void backup_source_close(struct backup_source *s);
/* The result of a function that got s->call. */
bool backup_source_check(struct backup_source *s, enum err err);

const char *backup_time_text(struct arena *a, int64_t ms); /* as --point takes it */
