/* Keeps the positions of a persistent query in its store, and checks that it can continue from them. */
#pragma once
#include "tools/sql/running/merge.h"
#include "tools/sql/running/store.h"

bool sql_positions_load(struct sql_store *s, struct arena *a, int input, struct sql_positions *saved,
                        struct sql_error *e);
/* Puts those that differ from `saved`, and updates that. */
bool sql_positions_save(struct sql_store *s, struct arena *a, int input, const struct sql_positions *current,
                        struct sql_positions *saved, struct sql_error *e);
/* Fails if the topic has been replaced, or has lost unread records. */
bool sql_positions_check(struct sql_store *s, struct arena *a, const char *topic,
                         const struct sql_positions *positions, struct sql_error *e);
