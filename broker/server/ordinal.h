/* The pods of a StatefulSet share their settings, and differ only in the number at the end of their names: their ordinal.
 * In a setting, {ordinal} stands for that number, and {N+ordinal} for its sum with N.
 * Loop:   any: functions of their arguments.
 * Memory: from the arena. */
#pragma once
#include "base/mem.h"

enum { ORDINAL_MAX = 9999 };

/* Replaces both forms. NULL: the text has any other brace. */
const char *ordinal_expand(struct arena *a, const char *text, int ordinal);
/* The number at the end of a host name without its domain. -1: there is none. */
int ordinal_of_host(const char *host);
