/* Counts how often a node reads one setting. The linker routes the calls of the accessors here (WRAPPED in the Makefile). */
#pragma once
#include "tests/sim/node/weir_node.h"

/* Call it just before the setting is changed. */
void setting_reads_begin(const struct weir_node *node, enum config_id id);
/* Returns how often the node has read the changed value since. Checks of the change don't count. */
int setting_reads_end(void);
