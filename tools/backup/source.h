/* Finds the bucket with the backups, and a cluster's folder in that bucket, from the flags that all bucket
 * commands share. No node has to be running.
 *
 * Loop:   the main thread.
 * Errors: a function that returns false has printed an error. */
#pragma once
#include "bucket/format/point.h"
#include "tools/cli/tool.h"

#define PACKAGED_SETTINGS "/etc/weir/server.properties"

/* clang-format off */
/* `default_text` says which bucket the command uses without --bucket. */
#define FLAGS_BUCKET(default_text)                                                                             \
    {"bucket", 0, FLAG_TEXT, "URL", NULL, NULL, "s3://BUCKET/PREFIX or file:///PATH; by default " default_text}, \
    {"config", 0, FLAG_TEXT, "FILE", NULL, NULL, "a file with the bucket.* settings; by default " PACKAGED_SETTINGS}, \
    {"set", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "a setting, such as bucket.endpoint; AWS_* in the environment works too"}, \
    {"cluster-id", 0, FLAG_TEXT, "ID", NULL, NULL, "the cluster that has written the objects, if the bucket has several"}
#define FLAG_POINT                                                                                             \
    {"point", 0, FLAG_TEXT, "NUMBER|TIME", NULL, NULL,                                                         \
     "a restore point, or a time such as 2027-01-01T10:15Z or 15m (ago); by default the newest point that is complete or nearly complete"}
/* clang-format on */

/* Settings as lines such as "bucket.region=eu-west-1". A later line overrides an earlier line. */
struct backup_settings {
    VECTOR(const char *);
};
/* Adds to `to` the bucket's settings from the file `path`, unless `path` is NULL. Then adds the values of
 * `flag`, such as --set. */
bool backup_add_settings(struct tool *t, const char *path, const char *flag, struct backup_settings *to);
/* Adds to `to` the bucket's settings that the flags --bucket, --config and --set give. */
bool backup_add_source_settings(struct tool *t, struct backup_settings *to);
/* True if the command line has --bucket, --config or --set bucket.url. */
bool backup_flags_name_bucket(struct tool *t);
struct config *backup_load_settings(struct tool *t, const struct backup_settings *settings);
/* Like bucket_open(), but requests keep waiting for minutes while the S3 server is overloaded or restarts,
 * and the command tells the user so. */
struct bucket *backup_open_folder(struct tool *t, const struct config *settings, const char *folder,
                                  char why[BUCKET_WHY_MAX]);

struct backup_source {
    struct tool *t;
    struct config *settings; /* only bucket.* and backup.* have values from the operator */
    const char *cluster_id;
    struct bucket_call call; /* for requests to that cluster's folder */
};
/* Opens a cluster's folder in the bucket: that of --cluster-id, or else the only folder. If `unlikely` is a
 * cluster id, the search skips that cluster, and all clusters without a restore point. After a failure, there
 * is nothing to close. */
bool backup_source_open_except(struct tool *t, const char *unlikely, struct backup_source *out);
static inline bool backup_source_open(struct tool *t, struct backup_source *out)
{
    return backup_source_open_except(t, NULL, out);
}
void backup_source_close(struct backup_source *s);
/* Checks `err`, the result of a bucket function that was given s->call. If it is an error, prints the reason
 * and returns false. */
bool backup_source_check(struct backup_source *s, enum err err);

const char *backup_time_text(struct arena *a, int64_t ms); /* Formats a time so that --point accepts it. */
