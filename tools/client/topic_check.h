/* Checks a topic's name that a person has typed. Loop: the main thread, with a session. */
#pragma once
#include "tools/client/session.h"

/* Reports that the topic doesn't exist, and suggests a similar one. */
void topic_report_missing(struct tool *t, const char *name);
/* Does that if the broker doesn't know the topic, and never creates it. Returns false if it has reported an error. */
bool topic_check_exists(struct tool *t, const char *name);
