/* The value of share.auto.offset.reset. value.c parses it. */
#pragma once
#include "base/mem.h"

struct offset_reset {
    enum { RESET_TO_LATEST, RESET_TO_EARLIEST, RESET_BY_DURATION } to;
    int64_t ago_ms;
};
bool offset_reset_parse(struct slice text, struct offset_reset *out);
