/* The background work of a serving loop: retention, expiry of producers, closing of unused files, and
 * deletion of renamed files after their delay.
 * Loop:   the store's.
 * Memory: a list of the logs that wait for the next step of retention. A walk over all partitions keeps only its
 *         position, so partitions may be added or removed meanwhile.
 * Always: the timer is set to what is due first. All work is cut into short steps, and the loop's other messages run between them. */
#pragma once
#include "base/list.h"
#include "broker/storage/store.h"

/* Part of each open log. */
struct log_maintenance {
    /* ---- maintenance.c's own ---- */
    struct list to_retain; /* while it has more segments to delete */
    bool appended;         /* records were appended since the last retention check */
};

struct maintenance;
struct maintenance *maintenance_new(struct store *st);
void maintenance_start(struct maintenance *m);
void maintenance_stop(struct maintenance *m, struct msg *call);
void maintenance_drop(struct maintenance *m);

void maintenance_init_log(struct open_log *o);
void maintenance_loaded(struct maintenance *m, struct open_log *o);
void maintenance_forget(struct open_log *o);
void maintenance_appended(struct maintenance *m, struct open_log *o);
/* Deletes the segments that have expired or lie before the log start offset: the first ones now, the others in later steps. */
enum err maintenance_apply_retention(struct maintenance *m, struct open_log *o);
void maintenance_files_renamed(struct maintenance *m); /* schedules the deletion of renamed files */
