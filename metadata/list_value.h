/* The values of LIST settings: adds elements, or removes them (APPEND and SUBTRACT of
 * IncrementalAlterConfigs). Each takes one pass over the list.
 * Loop: any. Memory: the result is in the arena. */
#pragma once
#include "base/mem.h"

/* add: appends those of `items` that `list` lacks; `list` may be null. Otherwise removes `items` from `list`.
 * Empty elements of `list` are dropped, and of `items` those at the end, as Java splits texts. seed: random,
 * so that nobody can choose elements with equal hashes. */
struct slice list_value_change(struct arena *a, uint64_t seed, struct slice list, struct slice items,
                               bool add);
/* True if `list` has all of `items`. Blanks around elements don't count, and both may be null. */
bool list_value_includes(struct arena *a, uint64_t seed, struct slice list, struct slice items);
