/* Writes and reads the reports of common/report.h. */
#pragma once
#include "sql/common/cluster.h"
#include "sql/common/report.h"

bool sql_reports_create_topic(struct sql_cluster *c, struct arena *a, const char *service_id,
                              struct sql_error *e);
bool sql_reports_read(struct sql_cluster *c, struct arena *a, const char *service_id, struct sql_reports *out,
                      struct sql_error *e);

/* Several threads may share a reporter, if nothing else uses its handle. */
struct sql_reporter;
struct sql_reporter *sql_reporter_new(struct heap *heap, struct sql_cluster *c, const char *service_id);
/* Waits for what was sent; only briefly if the handle is interrupted. */
void sql_reporter_drop(struct sql_reporter *r);
/* Doesn't wait for the broker, and loses the report after an error. `report` NULL: the query is gone. */
void sql_reporter_send(struct sql_reporter *r, const char *state_topic, const struct sql_report *report);
/* The same, for a record that is no report. Its key begins with '#'. */
void sql_reporter_send_record(struct sql_reporter *r, const char *key, struct slice value);
