/* Reads lines from a terminal, with editing, history and completion (libedit). Prompts go to stdout, or to stderr if stdout is redirected. */
#pragma once
#include "base/mem.h"

struct line_editor;
struct line_editor_options {
    const char *history_path; /* a file that only the user can read; NULL: the history isn't saved */
    bool multiline;           /* pasted text is inserted whole, with its line ends and tabs */
    /* Called for the Tab key. Passes each candidate to line_editor_offer(), and returns where the text begins that they replace. */
    size_t (*complete)(void *arg, struct slice line, size_t cursor);
    void *arg;
};

struct line_editor *line_editor_new(struct heap *heap, const struct line_editor_options *options);
void line_editor_drop(struct line_editor *e);
/* The line is valid until the next call. NULL: the input has ended, or console_is_interrupted(). */
const char *line_editor_read(struct line_editor *e, const char *prompt);
void line_editor_remember(struct line_editor *e, struct slice text); /* adds it to the history */
void line_editor_offer(struct line_editor *e, const char *word);     /* copies it */
