/* The directory for the state of persistent queries, and for a server's copies of tables. */
#pragma once
#include "sql/common/error.h"

/* Creates the directory and its parents unless they exist, with access for this user only. Fails if no file
 * can be created in the directory. */
bool sql_make_state_dir(const char *directory, struct sql_error *e);
