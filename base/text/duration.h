/* Parses durations that are written in settings and on the command line. */
#pragma once
#include <stdint.h>

/* Parses an ISO 8601 duration as Java does: P2D, PT1H30M, PT0.5S, -PT5M. */
bool duration_parse(const char *text, int64_t *ms);
/* Parses a whole number with a unit, as people type it: 90s, 15m, 12h or 7d. */
bool duration_parse_short(const char *text, int64_t *ms);
