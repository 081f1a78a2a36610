/* The pods of a Kubernetes StatefulSet share their settings, and differ only in the number at the end of
 * their names, which is called the ordinal. In the value of a setting, {ordinal} stands for that number, and
 * {N+ordinal} for its sum with N. For example, in the pod weir-2, {9092+ordinal} becomes 9094.
 * Loop:   any; the functions are pure.
 * Memory: from the arena. */
#pragma once
#include "base/mem.h"

enum { ORDINAL_MAX = 9999 };

/* Returns `text` with each {ordinal} and {N+ordinal} replaced by its number. Returns NULL if the text has any
 * other brace. */
const char *ordinal_expand(struct arena *a, const char *text, int ordinal);
/* Returns the number at the end of a host name, ignoring the domain: 2 for "weir-2.example". Returns -1 if
 * there is no such number. */
int ordinal_of_host(const char *host);
