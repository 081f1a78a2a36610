/* Reads and changes single settings of topics and brokers.
 *
 * Loop:   the main thread, with a session (session.h).
 * Errors: a function returns false if it has reported an error. */
#pragma once
#include "tools/client/session.h"

enum setting_owner { SETTING_TOPIC = 2, SETTING_BROKER = 4 };

/* A new value for a setting of a topic or broker. A null value resets the setting to its default. */
struct setting_change {
    enum setting_owner type;
    struct slice of; /* the name of the topic, or the id of the broker; empty: all brokers */
    struct slice name, value;
};
/* Applies the changes, or only validates them if `validate_only` is true. Changes of the same topic or broker must be adjacent. */
bool settings_change(struct tool *t, const struct setting_change *v, int n, bool validate_only);
/* Like settings_change(), but doesn't call tool_fail(). Returns NULL, or a message that says which change was refused and why. */
const char *settings_try_change(struct tool *t, const struct setting_change *v, int n, bool validate_only);
/* Adds the items in c->value to a list, or takes them out of it. */
bool setting_change_list(struct tool *t, const struct setting_change *c, bool adds);

/* *value is null if it isn't set. It comes from the arena of the session. */
bool setting_read(struct tool *t, enum setting_owner type, struct slice of, const char *name,
                  struct slice *value);
