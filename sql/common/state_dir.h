/* The directory for the state of persistent queries, and for a server's copies of tables. */
#pragma once
#include "sql/common/error.h"

/* Creates it and its parents, for this user alone, unless they exist. Fails if no file can be made in it. */
bool sql_make_state_dir(const char *directory, struct sql_error *e);
