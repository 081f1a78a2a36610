/* COVER(name) marks a rare branch on which a guarantee depends. The simulator counts how often each mark is reached, and `make soak` fails
 * on one that no seed reaches. In other programs a mark does nothing. */
#pragma once

#define COVER(name) (cover_reached ? cover_reached(#name) : (void)0)

__attribute__((weak)) void cover_reached(const char *name); /* only the simulator defines it */
