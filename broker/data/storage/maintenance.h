/* Checks all partitions of a serving loop every log.retention.check.interval.ms: hands those with expired segments to retention.h, and
 * expires producers. It also closes unused files.
 * Loop:   the store's. The check takes short steps, and the loop's other messages run between them.
 * Memory: the check keeps only its position, so partitions may be added or removed meanwhile. */
#pragma once
#include "broker/data/storage/store.h"

struct maintenance;
struct maintenance *maintenance_new(struct store *st);
void maintenance_start(struct maintenance *m);
void maintenance_stop(struct maintenance *m, struct msg *call);
void maintenance_drop(struct maintenance *m);
