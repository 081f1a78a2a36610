/* The short form of a command has words in the place of Kafka's flags:
 *
 *     weir COMMAND [ACTION] [NAME]    is    weir COMMAND --ACTION --topic NAME    (or --group NAME)
 *
 * Without an action and a name, the action is `list`. A table in short_form.c has a row for each form; parsing, help and error
 * messages follow from it. Kafka's scripts have no short forms.
 *
 * Loop:   any. Pure.
 * Memory: values point into argv; the rest comes from the arena.
 * Always: a topic that is named by a word is no regular expression, and only `topics create` creates it. */
#pragma once
#include "tools/cli/flags.h"

bool short_form_exists(const char *command);
/* As flags_parse(), for a command that has short forms. Sets the flags that the words stand for. */
bool short_form_parse(struct flags *f, const char *command, const struct flag *rows, int argc, char **argv,
                      struct arena *a, struct bytes *why);
/* After short_form_parse(): true if the topic or group was named by a word. */
bool short_form_has_name(const struct flags *f);

/* The delegate is the command to which this one passes unknown actions, as `groups` does to `consumer-groups`. NULL: none. */
const char *short_form_delegate(const char *command);
/* True if the arguments have an action that `command` doesn't know. `rows` are the flags of its delegate. */
bool short_form_is_delegated(const char *command, const struct flag *rows, int argc, char **argv,
                             struct arena *a);

/* Lists the forms of a command beside their meanings, without headings. The caller drops the table. */
void short_form_build_help_table(const char *command, struct table *out, struct arena *a);
/* Says that the topic doesn't exist, and suggests the most similar of `topics`. */
const char *missing_topic_text(struct arena *a, const char *name, const char *const *topics, int n);
