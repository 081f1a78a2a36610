/* The parsed value of a share group's setting share.auto.offset.reset, which says where the group begins to
 * read. The parser is in value.c. */
#pragma once
#include "base/mem.h"

struct offset_reset {
    enum { RESET_TO_LATEST, RESET_TO_EARLIEST, RESET_BY_DURATION } to;
    int64_t ago_ms;
};
bool offset_reset_parse(struct slice text, struct offset_reset *out);
