/* The logs of leaderless partitions, as brokers have reported them to the active controller. They live in memory only, and are an input of
 * decisions (ctl_rules.logs). Brokers repeat their reports, so a new controller learns them too.
 *
 * 1. A report counts only in the broker epoch and the leader epoch in which it was made. So it may be delayed for any time.
 * 2. There is at most one report for each replica of a partition that awaits a comparison of logs.
 * 3. A report's age counts from its first arrival, and only while its broker is active.
 * 4. A broker that has been active or made a new report is expected back for one timeout, however old the reports of the others are.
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
    bool timed_out, is_overdue; /* as in struct log_election */
};

struct reported_logs *reported_logs_new(struct heap *h, uint64_t seed, int64_t timeout_ms);
void reported_logs_drop(struct reported_logs *all);
void reported_logs_clear(struct reported_logs *all);

/* Returns true if the heartbeat has the first report of some replica. `image` is the committed one. */
bool reported_logs_note(struct reported_logs *all, const struct image *image,
                        const struct BrokerHeartbeatRequest *beat, int64_t now_ms);
/* Forgets the reports that count no more, and marks those that have timed out. Returns true if any is left. */
bool reported_logs_age(struct reported_logs *all, const struct image *image, int64_t now_ms);
size_t reported_logs_count(const struct reported_logs *all);
/* NULL: there is none. `all` may be NULL. */
const struct reported_log *reported_logs_find(const struct reported_logs *all,
                                              const struct record_partition *p,
                                              const struct image_broker *broker);
bool reported_logs_expect(const struct reported_logs *all, int32_t broker); /* rule 4. `all` may be NULL */

/* ---- also for the brokers ---- */

bool partition_awaits_comparison(const struct image *image, const struct image_partition *p);
/* True if the partition still waits for this log of that broker. */
bool log_summary_is_current(const struct log_summary *log, const struct image *image, int32_t broker);
int summary_first_row(int n_epochs); /* a summary has only the newest ones */
void log_summary_write(const struct log_summary *log, struct arena *a,
                       struct BrokerHeartbeatRequest_Log *out);
