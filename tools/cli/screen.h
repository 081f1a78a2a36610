/* Output for a person at a terminal: tables that fit the screen, a question before anything is lost, and progress.
 * With --json, under the name of one of Kafka's scripts, or if stdout isn't a terminal, the output is plain, and nothing is
 * asked.
 *
 * Loop: the main thread. Memory: text comes from t->arena. */
#pragma once
#include "tools/cli/tool.h"

void screen_choose_format(struct tool *t, bool json); /* sets the format of t->rows */
bool screen_is_redirected(const struct tool *t); /* true if text, not JSON, goes to a file or a program */
int screen_width(const struct tool *t); /* the columns of that terminal; INT_MAX if the output is plain */
bool screen_is_terminal(const struct tool *t); /* true if a person reads the output at a terminal */
/* For a table that has no JSON form: fits it to the terminal. Plain output is that of table_print(). */
void screen_table(struct tool *t, const struct table *table);
void screen_text(struct tool *t, const char *text); /* wraps the text on a narrow terminal */
/* Prints a sentence that says what is about to be lost, and asks "Go on? [y/N]". True if the answer is yes, with --yes, and if
 * the output is plain. false after tool_fail(), and with --dry-run, which only prints the sentence. */
bool screen_confirm(struct tool *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Shows a line that the next call replaces. After screen_progress_end(), the last line stays. */
void screen_progress(struct tool *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void screen_progress_end(struct tool *t);
void screen_clear(struct tool *t); /* clears the screen; the next output begins at its top */

const char *text_of_bytes(struct arena *a, int64_t bytes);      /* "1.5 GB" */
const char *text_of_duration(struct arena *a, int64_t seconds); /* "2 h 5 min" */
