/* The folder of the cluster that is restored into. It gets the copies of tiered records, and may be on another server than the point.
 *
 * A broker's settings say where the folder is. The key and the other settings are those of the source, and the flags below override
 * everything. Another server never gets the source's key unasked, unless the cluster itself uses that key there.
 *
 * Loop:   the main thread, with a session.
 * Errors: a function that returns false has reported one. */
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
    int32_t broker;          /* that has told its settings */
    struct config *settings; /* for backup_open_folder(); NULL: the folder wasn't looked for */
};

/* Finds the folder, and tries the key with a list. It writes nothing. Drop the target also after an error. */
bool backup_target_find(const struct backup_source *source, const char *cluster_id,
                        struct backup_target *out);
/* Writes a small object, and asks the broker to read it. The same URL can lead to other storage on another machine. */
/* A full bucket is no error, but sets *is_full. Then nothing is proven, and nothing may be written to the folder. */
bool backup_target_probe(const struct backup_target *target, bool *is_full);
void backup_target_drop(struct backup_target *target);
