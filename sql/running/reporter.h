/* Writes the status reports of persistent queries (common/report.h) to their topic, and reads them back. */
#pragma once
#include "sql/common/cluster.h"
#include "sql/common/report.h"

bool sql_reports_create_topic(struct sql_cluster *c, struct arena *a, const char *service_id,
                              struct sql_error *e);
bool sql_reports_read(struct sql_cluster *c, struct arena *a, const char *service_id, struct sql_reports *out,
                      struct sql_error *e);

/* A producer of status reports. Several threads may share a reporter, if nothing else uses the reporter's
 * `struct sql_cluster`. */
struct sql_reporter;
struct sql_reporter *sql_reporter_new(struct heap *heap, struct sql_cluster *c, const char *service_id);
/* Waits until the sent reports are delivered, and frees the reporter. If the reporter's cluster handle is
 * interrupted, the wait is only brief. */
void sql_reporter_drop(struct sql_reporter *r);
/* Sends a query's report without waiting for the broker. After an error, the report is lost. A NULL `report`
 * says that the query no longer exists. */
void sql_reporter_send(struct sql_reporter *r, const char *state_topic, const struct sql_report *report);
/* Like sql_reporter_send(), for a record of the same topic that is no report. `key` must begin with '#'. */
void sql_reporter_send_record(struct sql_reporter *r, const char *key, struct slice value);
