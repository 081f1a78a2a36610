/* When a partition has no leader, its brokers describe their logs in their heartbeats, so that the active
 * controller can elect the best log (election.h). This module keeps those reports, in memory only. The
 * controller's decisions read them through ctl_rules.logs. Brokers repeat their reports, so a new controller
 * learns them too.
 *
 * 1. A report counts only in the broker epoch and the leader epoch in which it was made. So a report does no
 *    harm, however late it arrives.
 * 2. There is at most one report for each replica of a partition that awaits a comparison of logs.
 * 3. A report's age counts from its first arrival, and only while its broker is active (unfenced, and not
 *    shutting down).
 * 4. After a broker was last active or made a new report, elections expect that broker back for one timeout,
 *    however old the reports of the other brokers are.
 *
 * Loop:  the control loop.
 * Times: milliseconds of one monotonic clock. */
#pragma once
#include "metadata/election/election.h"
#include "proto/schema/BrokerHeartbeat.h"

struct BrokerHeartbeatRequest_Log;
struct reported_logs;

struct reported_log {
    struct log_summary log;
    /* `timed_out` is set once this report of a log is older than leader.election.timeout.ms. `is_overdue` is
     * set once the report is LOADING_TIMEOUTS times that old. */
    bool timed_out, is_overdue;
};

struct reported_logs *reported_logs_new(struct heap *h, uint64_t seed, int64_t timeout_ms);
void reported_logs_drop(struct reported_logs *all);
void reported_logs_clear(struct reported_logs *all);

/* Stores the descriptions of logs of leaderless partitions that a broker's heartbeat carries. Returns true if
 * the heartbeat describes a replica for which no description was stored yet. `image` is the committed
 * metadata. */
bool reported_logs_note(struct reported_logs *all, const struct image *image,
                        const struct BrokerHeartbeatRequest *beat, int64_t now_ms);
/* Forgets the reports whose broker epoch or leader epoch is outdated, and marks the reports that have timed
 * out. Returns true if any report is left. */
bool reported_logs_age(struct reported_logs *all, const struct image *image, int64_t now_ms);
size_t reported_logs_count(const struct reported_logs *all);
/* Returns the broker's current report of its log of partition `p`, or NULL if there is no such report. `all`
 * may be NULL. */
const struct reported_log *reported_logs_find(const struct reported_logs *all,
                                              const struct record_partition *p,
                                              const struct image_broker *broker);
/* Returns true if elections should still wait for this broker to report its logs. That is so if, within the
 * last leader.election.timeout.ms, the broker was active (unfenced, and not shutting down) or made a new
 * report (rule 4). `all` may be NULL. */
bool reported_logs_expect(const struct reported_logs *all, int32_t broker);

/* ---- also for the brokers ---- */

bool partition_awaits_comparison(const struct image *image, const struct image_partition *p);
/* Returns true if the report `log` is still of use: the partition still has no leader, its leader epoch is
 * unchanged, and `broker` is one of its replicas. */
bool log_summary_is_current(const struct log_summary *log, const struct image *image, int32_t broker);
/* A struct log_summary holds only the newest SUMMARY_EPOCHS_MAX of a log's `n_epochs` leader epochs. Returns
 * the index of the first epoch that it holds. */
int summary_first_row(int n_epochs);
void log_summary_write(const struct log_summary *log, struct arena *a,
                       struct BrokerHeartbeatRequest_Log *out);
