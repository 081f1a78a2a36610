/* Writes the parts of a cluster's overview as JSON, which the script net/http/pages/overview.js displays. A
 * node writes this JSON for its status page, and `weir status --overview` writes it for `weir ui`.
 * broker/monitor/status.h describes the fields. Each function adds fields to a JSON object that the caller
 * has opened.
 *
 * Loop: any. The results depend only on the arguments. */
#pragma once
#include "base/text/json.h"
#include "cluster/diagnosis.h"

enum { OVERVIEW_MOVES_MAX = 50 };

/* Writes the cluster's problems as the JSON array "findings". `since_ms` has the time at which each kind of
 * problem began, or 0 if that is unknown. */
void overview_write_findings(struct json *j, const struct diagnosis *d,
                             const int64_t since_ms[FINDING_KINDS]);
void overview_write_balancer(struct json *j, struct arena *a, const struct BalancerStatus *s);
/* Writes the age of the newest complete restore point, if the cluster has a backup. */
void overview_write_backup(struct json *j, const struct view *v);
/* Writes the size and the free bytes of one disk, and whether the disk is short of space. */
void overview_write_space(struct json *j, int64_t size, int64_t free);
