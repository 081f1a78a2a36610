/* The persistent queries of `weir sql`, for `weir status`.
 *
 * Loop:   the main thread, with a session.
 * Memory: from the session's arena. */
#pragma once
#include "cluster/view.h"
#include "sql/common/report.h"
#include "tools/client/session.h"

/* Reads the reports of all service ids, and adds the queries that need attention to the view. It leaves out what can't be read. */
struct sql_reports sql_queries_survey(struct tool *t, struct view *v);
void sql_queries_print(struct tool *t, const struct sql_reports *reports);
