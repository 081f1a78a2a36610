/* Checks that a topic whose name the user has typed exists, and otherwise suggests a similar name.
 * Loop: the main thread, in a session with the cluster. */
#pragma once
#include "tools/client/session.h"

/* Reports that the topic doesn't exist, and suggests a similar one. */
void topic_report_missing(struct tool *t, const char *name);
/* Asks the broker whether the topic exists, without creating it. If it doesn't exist, calls
 * topic_report_missing(). Returns false after printing an error. */
bool topic_check_exists(struct tool *t, const char *name);
