/* Reports log directories to the controller: which directory this broker chose for a replica, which ones have
 * failed, and which are cordoned.
 * Loop:   the control loop. Choices and failures arrive in node.directory_inbox (node/reports.h).
 * Memory: one entry for each choice that the metadata doesn't have yet.
 * Order:  failed directories first, then choices in their order, DIRECTORY_REPORTS_MAX at a time.
 * Always:
 * 1. Nothing is sent before this broker has registered.
 * 2. A report that failed, for example because a disk is full, is sent again. So are all failures when the broker
 *    registers again, because a registration names the directories that worked at the start.
 * 3. If no controller accepts the report of a failed directory for log.dir.failure.timeout.ms, this node
 *    stops (`failed`), because it would stay the leader of partitions that it can't serve.
 *
 * Kafka has no request by which a replica resigns, and a directory that is reported as failed stays so until a restart. So a resignation
 * is a choice that is sent three times:
 *   LOSE_DIR     names the directory LOST. Kafka takes the replica out of the ISR, and elects another leader if it has led.
 *   RESTORE_DIR  names the real directory, so that the replica can lead again. After a kill, the next start does that.
 *   ELECT        names it once more. If the other replicas have failed meanwhile, Kafka now elects this one. */
#pragma once
#include "broker/node/node.h"

enum { DIRECTORY_REPORTS_MAX = 1000 };

struct directory_reports;
struct directory_reports_ops {
    void (*failed)(void *arg, enum err err, const char *what);
    void (*flushed)(void *arg); /* see directory_reports_flush() */
    void *arg;
};
struct directory_reports *directory_reports_new(struct node *node, struct loop *control,
                                                const struct directory_reports_ops *ops);
struct report_inbox directory_reports_inbox(struct directory_reports *d); /* for node.directory_inbox */
void directory_reports_set_epoch(struct directory_reports *d, int64_t broker_epoch);
/* Sends the controller the ids of all cordoned directories, because they differ from those in the
 * metadata. */
void report_directories_cordoned(struct directory_reports *d, const struct uuid *dirs, int n);
/* Call it before a clean stop. An operator may remove a directory next, and only the metadata tells which partitions it had.
 * `flushed` is called, perhaps inline, when the controller has all choices, a request has failed, or 5 s have passed. */
void directory_reports_flush(struct directory_reports *d);
/* Sends nothing more. A request in progress ends with control_end_calls(). */
void directory_reports_stop(struct directory_reports *d);
void directory_reports_drop(struct directory_reports *d);
