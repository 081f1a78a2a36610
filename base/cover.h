/* COVER(name) marks a rare branch on which a guarantee depends, to prove that the tests reach the branch. The
 * simulator counts how often each mark is reached, and `make soak` fails if no simulated run reaches a mark.
 * Outside the simulator, a mark does nothing. */
#pragma once

#define COVER(name) (cover_reached ? cover_reached(#name) : (void)0)

/* Counts that the mark `name` was reached. Only the simulator defines this function. */
__attribute__((weak)) void cover_reached(const char *name);
