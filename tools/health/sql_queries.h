/* Lets `weir status` report on the persistent SQL queries that run on the cluster.
 *
 * Loop:   the main thread, in a session with the cluster.
 * Memory: from the session's arena. */
#pragma once
#include "cluster/view.h"
#include "sql/common/report.h"
#include "tools/client/session.h"

/* Reads and returns the status reports of all persistent SQL queries on the cluster. Adds the queries that
 * need attention to `v`, the facts from which `weir status` makes its diagnosis. Reports that can't be read
 * are left out. */
struct sql_reports sql_queries_survey(struct tool *t, struct view *v);
void sql_queries_print(struct tool *t, const struct sql_reports *reports);
