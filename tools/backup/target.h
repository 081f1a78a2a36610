/* During a restore, tiered records are copied into the new cluster's own folder in a bucket. This module
 * finds that *target* folder, which may be on another S3 server than the restore point (the *source*).
 *
 * The settings of one of the new cluster's brokers say where the folder is. The access key and the other
 * settings are those of the source. The flags below override everything. The source's access key is sent to
 * another server only if the user asks for that, or if the new cluster itself uses that key there.
 *
 * Loop:   the main thread, in a session with the cluster.
 * Errors: a function that returns false has printed an error. */
#pragma once
#include "tools/backup/source.h"

/* clang-format off */
#define FLAGS_TARGET                                                                                           \
    {"target-config", 0, FLAG_TEXT, "FILE", NULL, NULL, "a file with the new cluster's bucket.* settings, if tiered records go to another server"}, \
    {"target-set", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "one such setting, such as bucket.access.key"}
/* clang-format on */

struct backup_target {
    struct tool *t;
    const char *cluster_id;
    int32_t broker;          /* the broker whose settings have named the folder */
    struct config *settings; /* for backup_open_folder(); NULL if the folder wasn't looked for */
};

/* Finds the new cluster's folder in the bucket, and tests the access key with a list request. Writes nothing.
 * Call backup_target_drop() even after an error. */
bool backup_target_find(const struct backup_source *source, const char *cluster_id,
                        struct backup_target *out);
/* Checks that the broker sees the same folder as this command, by writing a small object and asking the
 * broker to read it. The same URL can lead to different storage on another machine.
 * A full bucket is no error, but sets *is_full. The check has then proven nothing, and nothing may be written
 * to the folder. */
bool backup_target_probe(const struct backup_target *target, bool *is_full);
void backup_target_drop(struct backup_target *target);

/* For a command that knows brokers: returns true if no flag names the bucket, so that the brokers are to be
 * asked. The packaged settings win over WEIR_BOOTSTRAP_SERVERS, but not over -b, because the command must work
 * on a node while the cluster is down. After an error, t->ended is set. */
bool backup_needs_url_of_cluster(struct tool *t);
/* Makes the id of the session's cluster the default of --cluster-id. With `takes_url`, also makes the
 * cluster's bucket.url the default of --bucket. */
bool backup_take_folder_of_cluster(struct tool *t, bool takes_url);
