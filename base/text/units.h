/* Formats sizes and durations for people to read. */
#pragma once
#include "base/mem.h"

const char *text_of_bytes(struct arena *a, int64_t bytes);      /* returns a text such as "1.5 GB" */
const char *text_of_duration(struct arena *a, int64_t seconds); /* returns a text such as "2 h 5 min" */
