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
uint64_t tally_of_mark(const char *name); /* how often COVER(name) was reached since tally_share() */
void tally_print(void);
