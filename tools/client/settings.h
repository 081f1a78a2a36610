/* Reads and changes single settings of topics and brokers.
 *
 * Loop:   the main thread, in a session with the cluster (session.h).
 * Errors: a function that returns false has printed an error. */
#pragma once
#include "tools/client/session.h"

enum setting_owner { SETTING_TOPIC = 2, SETTING_BROKER = 4 };

/* A new value for a setting of a topic or broker. A null value resets the setting to its default. */
struct setting_change {
    enum setting_owner type;
    struct slice of; /* the topic's name or the broker's id; empty for the default of all brokers */
    struct slice name, value;
};
/* Applies the changes, or only validates them if `validate_only` is true. Changes of the same topic or broker
 * must be adjacent. */
bool settings_change(struct tool *t, const struct setting_change *v, int n, bool validate_only);
/* Like settings_change(), but doesn't call tool_fail(). Returns NULL, or a message that says which change was
 * refused and why. */
const char *settings_try_change(struct tool *t, const struct setting_change *v, int n, bool validate_only);
/* For a setting that is a list: appends the items in c->value if `adds` is true, and otherwise removes
 * them. */
bool setting_change_list(struct tool *t, const struct setting_change *c, bool adds);

/* Reads one setting of a topic or broker. *value is allocated in the session's arena, and is null if the
 * setting isn't set. */
bool setting_read(struct tool *t, enum setting_owner type, struct slice of, const char *name,
                  struct slice *value);
