/* Output for a person at a terminal: tables that fit the screen, a confirmation prompt before destructive
 * actions, and progress.
 * In three cases the output is *plain* instead, and weir can't ask for confirmation: with --json, when weir
 * is called by the name of one of Kafka's scripts, and when stdout isn't a terminal.
 *
 * Loop: the main thread. Memory: text comes from t->arena. */
#pragma once
#include "tools/cli/tool.h"

void screen_choose_format(struct tool *t, bool json); /* sets the format of t->rows */
bool screen_is_redirected(const struct tool *t); /* true if text, not JSON, goes to a file or a program */
int screen_width(const struct tool *t);          /* the terminal's width; INT_MAX if the output is plain */
bool screen_is_terminal(const struct tool *t);   /* true if a person reads the output at a terminal */
void screen_print_wrapped(struct tool *t, const char *text); /* wraps the text on a narrow terminal */
/* Prints the label, padded to `width`, and the wrapped text beside it. Line breaks in the text are escaped,
 * so that a name with a line break can't look like a further line of the report. */
void screen_print_labeled(struct tool *t, const char *label, int width, const char *text);
/* Prints an item of a list: an indented bullet such as "-", and the text beside it. */
void screen_print_item(struct tool *t, int indent, const char *bullet, const char *text);

/* What happens to an action that needs confirmation, when weir can't ask because no person is at a
 * terminal. */
enum confirm {
    /* The action is refused unless --yes is given. This is for the commands and flags that weir adds to
     * Kafka's. */
    CONFIRM_REQUIRED,
    /* The action is carried out; for Kafka's commands, because existing scripts run them without --yes. */
    CONFIRM_AT_TERMINAL,
};
/* Asks the user to confirm an action that loses or moves data; every such action must use this function. The
 * formatted text says what will happen. Returns true if the user agrees, or has given --yes. Returns false
 * after printing an error, and also with --dry-run, which only prints the text. */
bool screen_confirm(struct tool *t, enum confirm confirm, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Shows a line of progress, which the next call replaces. After screen_progress_end(), the last line stays on
 * the screen. */
void screen_progress(struct tool *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void screen_progress_end(struct tool *t);
void screen_clear(struct tool *t); /* clears the screen; the next output begins at its top */
/* Overwrites the screen with t->out, without flicker. Text that doesn't fit the screen's width or height is
 * truncated. */
void screen_redraw(struct tool *t, int lines);
