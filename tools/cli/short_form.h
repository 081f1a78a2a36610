/* Parses the *short forms* of commands, which have plain words in place of Kafka's flags:
 *
 *     weir COMMAND [ACTION] [NAME]    is    weir COMMAND --ACTION --topic NAME    (or --group NAME)
 *
 * Without an action and a name, the action is `list`. A table in short_form.c has a row for each form;
 * parsing, help and error messages follow from that table. When weir is called by the name of one of Kafka's
 * scripts, there are no short forms.
 *
 * Loop:   any. This module does no I/O.
 * Memory: values point into argv; the rest comes from the arena.
 * Always: a topic's name in a short form is never taken as a regular expression, and only `topics create`
 *         creates that topic. */
#pragma once
#include "tools/cli/flags.h"

bool short_form_exists(const char *command);
/* Parses the command line of a command that also accepts plain words in place of flags, as in `topics create
 * orders`. Sets the flags that the words stand for, and otherwise works like flags_parse(). */
bool short_form_parse(struct flags *f, const char *command, const struct flag *rows, int argc, char **argv,
                      struct arena *a, struct bytes *why);
/* After short_form_parse(): returns true if the topic or group was named by a plain word, and not by a
 * flag. */
bool short_form_has_name(const struct flags *f);

/* Returns the command to which `command` passes the actions that it doesn't know, or NULL if there is none.
 * For example, `groups` passes them to `consumer-groups`. */
const char *short_form_delegate(const char *command);
/* Returns true if the arguments have an action that `command` doesn't know, and so passes on. `rows` are the
 * flags of the command that short_form_delegate() names. */
bool short_form_is_delegated(const char *command, const struct flag *rows, int argc, char **argv,
                             struct arena *a);

/* Builds a table for --help, with each short form of the command beside its meaning, and no headings. The
 * caller drops the table. */
void short_form_build_help_table(const char *command, struct table *out, struct arena *a);
/* Returns a message that says that the topic `name` doesn't exist, and suggests the most similar of
 * `topics`. */
const char *missing_topic_text(struct arena *a, const char *name, const char *const *topics, int n);
