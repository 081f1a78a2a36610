/* Reads lines from a terminal, with editing, history and completion (libedit). Prompts go to stdout, or to
 * stderr if stdout is redirected. */
#pragma once
#include "base/mem.h"

struct line_editor;
struct line_editor_options {
    const char *history_path; /* a file that only the user can read; NULL if the history isn't saved */
    bool multiline;           /* pasted text is inserted whole, with its line ends and tabs */
    /* Is called for the Tab key. The callback passes each completion to line_editor_offer(), and returns the
     * position in `line` at which the text to be replaced begins. */
    size_t (*complete)(void *arg, struct slice line, size_t cursor);
    void *arg;
};

struct line_editor *line_editor_new(struct heap *heap, const struct line_editor_options *options);
void line_editor_drop(struct line_editor *e);
/* Reads a line, which is valid until the next call. Returns NULL at the end of the input, or if
 * console_is_interrupted(). */
const char *line_editor_read(struct line_editor *e, const char *prompt);
void line_editor_remember(struct line_editor *e, struct slice text); /* adds the text to the history */
/* Offers a completion, from the `complete` callback. The word is copied. */
void line_editor_offer(struct line_editor *e, const char *word);
