/* Adds elements to the value of a setting of type LIST, or removes elements from it. These are the operations
 * APPEND and SUBTRACT of IncrementalAlterConfigs. Each operation reads the list only once.
 * Loop:   any.
 * Memory: the result is in the arena. */
#pragma once
#include "base/mem.h"

/* Returns the changed list. `list` and `items` are texts with commas between the elements, and `list` may be
 * null. If `add` is true, the elements of `items` that `list` lacks are appended. Otherwise the elements of
 * `items` are removed. All empty elements of `list` are dropped. Of `items`, only the empty elements at the
 * end are dropped, as Java's split() does. `seed` must be random, so that nobody can choose elements with
 * equal hashes. */
struct slice list_value_change(struct arena *a, uint64_t seed, struct slice list, struct slice items,
                               bool add);
/* Returns true if `list` has all elements of `items`. Blanks around elements are ignored. Both lists may be
 * null. */
bool list_value_includes(struct arena *a, uint64_t seed, struct slice list, struct slice items);
