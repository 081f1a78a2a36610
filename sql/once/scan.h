/* A *scan* is the step of a one-time query (step.h) that reads the rows of a stream or table from its topic.
 * The scan fills one slot for each column and pseudo column.
 *
 * Always: a query reads no record twice. If a query has several scans of one topic, the first scan that
 *         starts stores the rows for all of them. */
#pragma once
#include "sql/once/step.h"

extern const struct once_kind once_scan;
/* Creates a scan, which is the step of a query that reads a stream or table from its topic. Adds the source's
 * columns to the scope, so that expressions can name them. */
struct once_step *once_scan_new(struct once_query *q, const struct sql_source *source, const char *qualifier,
                                struct sql_scope *scope);
int once_scan_slot(const struct once_step *s, enum sql_pseudo_column column);
/* Lets the scan skip rows for which the condition can't hold. */
void once_scan_narrow(struct once_step *s, const struct sql_scope *scope, const struct sql_node *condition);

/* Fixes the ranges of offsets that the query will read from its topics. Call it after once_complete(), and
 * before once_scans_end(), once_scan_count_streamed() and the functions for slices. */
bool once_scans_begin(struct once_query *q);
/* Gives the user a notice about the records that couldn't be decoded. */
void once_scans_end(struct once_query *q);

/* Returns how many offsets the scan reads straight from the topic, without storing their rows. */
int64_t once_scan_count_streamed(const struct once_step *s);
/* Makes the scan read its topic piece by piece, in *slices* of offsets. From now on, each once_start() of the
 * scan reads only the next slice: the lowest of the remaining offsets, or the highest with `is_descending`.
 * Returns false if this scan can't do that. */
bool once_scan_cut_slices(struct once_step *s, bool is_descending);
bool once_scan_has_slice(const struct once_step *s);
