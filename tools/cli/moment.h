/* Dates (2026-11-21T10:15Z) and durations (PT1H30M) of ISO 8601, from the command line, in milliseconds.
 * Loop: any. Memory: allocates nothing. */
#pragma once
#include <stdbool.h>
#include <stdint.h>

/* 2026-11-21T10:15:02.123Z, 2026-11-21T10:15, 2026-11-21 (its first moment): UTC, unless a zone such as +02:00 follows the
 * time. In ms since 1970. */
bool date_parse(const char *text, int64_t *ms);
/* ISO 8601, as Java reads it: P2D, PT1H30M, PT0.5S, -PT5M. */
bool duration_parse(const char *text, int64_t *ms);
