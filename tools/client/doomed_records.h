/* Shows a person at a terminal which records a change would destroy: how many bytes, and which groups haven't
 * read them. The command then asks, with screen_confirm().
 *
 * Nothing is measured or shown with --yes, or where weir can't ask (cli/screen.h), so scripts send no further
 * requests. The figures are estimates. What the cluster doesn't tell is called unknown, and never fails the
 * command.
 *
 * Loop:   the main thread, in a session with the cluster.
 * Memory: from session_arena(). */
#pragma once
#include "tools/client/positions.h"
#include "tools/client/settings.h"

/* Shows what the deletion of these topics would destroy. Returns true if it has warned that an undeletion
 * won't work. */
bool doomed_show_topics(struct tool *t, const struct slice *names, int n);
/* Shows what the deletion of the records before these positions would destroy. The offset -1 stands for the
 * end of the log. The function sorts `before`. */
void doomed_show_records(struct tool *t, struct positions *before);
/* Shows what the changes would destroy by shortening the retention of topics, by compacting them, or by turning
 * their tiering off. Changes of the brokers' defaults count too. Returns true if it has shown something. */
bool doomed_show_settings(struct tool *t, const struct setting_change *v, int n);
/* Like doomed_show_settings(), but then asks. Returns true if the changes may be made. With --dry-run it only
 * shows. */
bool doomed_confirm_settings(struct tool *t, const struct setting_change *v, int n);
