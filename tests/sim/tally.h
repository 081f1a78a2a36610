/* Counts the events of tally.def and the coverage marks of the product (base/cover.h) over all seeds of a run. */
#pragma once
#include <stdint.h>

enum tally {
#define TALLY(name) TALLY_##name,
#include "tally.def"
#undef TALLY
    TALLIES
};
void tally_share(void); /* call it before fork() */
void tally_add(enum tally t, uint64_t n);
void tally_print(void);
