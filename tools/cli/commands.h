/* Declares the flags and the function of each command. tools/commands.c runs them. */
#pragma once
#include "base/version.h"
#include "tools/cli/tool.h"

#define KAFKA_VERSION_TEXT "4.4.0"

struct command {
    const char *name;   /* weir NAME */
    const char *second; /* the subcommand, as in weir NAME SECOND; NULL if there is none */
    const char *script; /* Kafka's equivalent script; NULL if there is none */
    int words;          /* the maximum number of arguments that aren't flags */
    const struct flag *flags;
    void (*run)(struct tool *t);
    const char *summary;
    const char *details; /* extra text for the command's --help; may be NULL */
};

#define HEADING(text)
#define COMMAND(name, second, script, words, id, summary, details)                                           \
    extern const struct flag flags_##id[];                                                                   \
    void cmd_##id(struct tool *t);
#include "tools/cli/commands.def"
#undef COMMAND
#undef HEADING

/* Finds the command, parses its flags and runs it. If t->running is true afterwards, the command has started
 * event loops, and the caller has to run those loops until they end. */
void command_run(struct tool *t, int argc, char **argv);
/* Adjusts t->exit, after the command has ended, to the code that scripts and monitoring systems expect. For
 * example, under the name of one of Kafka's scripts, wrong arguments give 1 instead of 2. */
void command_set_exit_code(struct tool *t);
