/* Tells the controller about this broker's log directories (KIP-858): which directory the broker has chosen
 * for a replica (a *choice*), which directories have failed, and which are cordoned.
 *
 * Loop:   the control loop. Choices and failures arrive from other loops in node.directory_inbox
 *         (node/reports.h).
 * Memory: one entry for each choice that the metadata doesn't have yet.
 * Order:  failed directories are reported first, then the choices in their order, DIRECTORY_REPORTS_MAX at a
 *         time.
 * Always:
 * 1. Nothing is sent before this broker has registered.
 * 2. A report that has failed, for example because a disk is full, is sent again. When the broker registers
 *    again, all failed directories are reported again, because a registration names the directories that
 *    worked at the start.
 * 3. If no controller accepts the report of a failed directory for log.dir.failure.timeout.ms, this node
 *    stops (ops.failed). Otherwise it would stay the leader of partitions that it can't serve.
 *
 * Under Kafka's controllers, an unhealthy replica *resigns*: it asks to be taken out of the ISR. Kafka has no
 * request for that, and a directory that is reported as failed stays failed until a restart. So a resignation
 * is sent as three choices in a row:
 *   LOSE_DIR     names the directory LOST. Kafka takes the replica out of the ISR, and elects
 *                another leader if the replica has led.
 *   RESTORE_DIR  names the real directory, so that the replica can lead again. If the broker is killed
 *                first, its next start does that.
 *   ELECT        names the real directory once more. If the other replicas have failed meanwhile, Kafka
 *                now elects this
 *   replica. */
#pragma once
#include "broker/node/node.h"

enum { DIRECTORY_REPORTS_MAX = 1000 };

struct directory_reports;
struct directory_reports_ops {
    void (*failed)(void *arg, enum err err, const char *what);
    void (*flushed)(void *arg); /* called when directory_reports_flush() has finished */
    void *arg;
};
struct directory_reports *directory_reports_new(struct node *node, struct loop *control,
                                                const struct directory_reports_ops *ops);
/* Returns the inbox through which other loops send their reports to this module. The caller stores it in
 * node.directory_inbox. */
struct report_inbox directory_reports_inbox(struct directory_reports *d);
void directory_reports_set_epoch(struct directory_reports *d, int64_t broker_epoch);
/* Sends the controller the ids of all cordoned log directories of this broker. Call it when these ids differ
 * from the cordoned directories that the metadata lists for this broker. */
void report_directories_cordoned(struct directory_reports *d, const struct uuid *dirs, int n);
/* Sends the controller all pending reports that say in which log directory a replica lies. Call it before a
 * clean stop, because an operator may remove a directory next, and then only the metadata tells which
 * partitions that directory had. ops.flushed is called, perhaps inside this call, when the controller has all
 * reports, when a request has failed, or after 5 s. */
void directory_reports_flush(struct directory_reports *d);
/* Stops sending reports to the controller. A request that is already in progress continues until the caller
 * calls control_end_calls(). */
void directory_reports_stop(struct directory_reports *d);
void directory_reports_drop(struct directory_reports *d);
