/* Cleans up strays: the directories of replicas that the metadata no longer assigns to this broker
 * (log/dir/stray.h). The broker removes the strays that stray_rules.h declares safe to remove. It lists the
 * other strays for the operator, and removes them on request. storage/set_aside_files.h finds the strays. The
 * directories' names are the only stored state, so each start goes on where the last process stopped.
 *
 * Loop:   the first serving loop. On the other loops, struct strays does nothing. The thread pool reads and
 *         renames the directories.
 * Order:  one stray at a time, with one request or one job at a time, over one connection to each broker. The
 *         operator's removals go first.
 * Memory: a few hundred bytes for each stray, and one batch from a leader.
 * Always: the broker removes a stray only because of answers that were given in the partition's current
 *         epoch. */
#pragma once
#include "broker/node/node.h"

struct strays *strays_new(struct serving_loop *owner);
void strays_stop(struct strays *all, struct msg *call);
void strays_drop(struct strays *all);

struct stray_summary {
    struct slice path, topic;
    int32_t index;
    int64_t bytes;   /* -1 if the size isn't known yet */
    bool is_waiting; /* true if the broker may still remove the directory by itself */
    const char *why; /* why the directory hasn't been removed; a static string */
};
/* Lists at most `max` stray directories whose paths sort after `after`, in the order of their paths. Sets
 * *out to an array from the arena, and returns its length. */
int strays_list(const struct strays *all, struct slice after, int max, struct arena *a,
                struct stray_summary **out);

struct stray_removal {
    struct msg call;
    struct slice path;
    enum err err; /* the result: E_OK, E_NOENT if no stray has that path, or E_CANCELED if the node stops */
    struct list link;
};
/* Removes the stray directory at removal->path, whatever records it has, and completes removal->call. The
 * files are deleted a little later. */
void strays_remove(struct strays *all, struct stray_removal *removal);
