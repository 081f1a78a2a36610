/* The step that reads a stream or a table. Its slots are those of the source's row.
 *
 * Always: a query reads no record twice. If it has several scans of a topic, the first that starts stores the rows for all of them. */
#pragma once
#include "sql/once/step.h"

extern const struct once_kind once_scan;
/* Adds its columns to the scope. */
struct once_step *once_scan_new(struct once_query *q, const struct sql_source *source, const char *qualifier,
                                struct sql_scope *scope);
int once_scan_slot(const struct once_step *s, enum sql_pseudo_column column);
/* Lets the scan skip rows for which the condition can't hold. */
void once_scan_narrow(struct once_step *s, const struct sql_scope *scope, const struct sql_node *condition);

/* Fixes which records the query sees. It comes after once_complete(), and before all that follows. */
bool once_scans_begin(struct once_query *q);
/* Gives notice of the records that didn't fit. */
void once_scans_end(struct once_query *q);

/* The offsets that it reads without storing them. */
int64_t once_scan_count_streamed(const struct once_step *s);
/* From now on, each start reads only the highest or lowest of the offsets that are left. False: this scan can't do that. */
bool once_scan_cut_slices(struct once_step *s, bool is_descending);
bool once_scan_has_slice(const struct once_step *s);
