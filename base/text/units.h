/* Amounts as a person reads them. */
#pragma once
#include "base/mem.h"

const char *text_of_bytes(struct arena *a, int64_t bytes);      /* "1.5 GB" */
const char *text_of_duration(struct arena *a, int64_t seconds); /* "2 h 5 min" */
