/* The periodic check of all partitions of one serving loop, every log.retention.check.interval.ms. The check
 * hands the logs with expired segments to retention.h, and expires the state of idle producers. This module
 * also closes unused files.
 * Loop:   the store's serving loop. The check takes short steps, and the loop's other messages run between
 *         the steps.
 * Memory: the check keeps only its position among the partitions, so partitions may be added or removed
 *         during a check. */
#pragma once
#include "broker/data/storage/store.h"

struct maintenance;
struct maintenance *maintenance_new(struct store *st);
void maintenance_start(struct maintenance *m);
void maintenance_stop(struct maintenance *m, struct msg *call);
void maintenance_drop(struct maintenance *m);
