/* Declares the flags and the function of each command. tools/commands.c, which stands above all folders, runs them. */
#pragma once
#include "base/version.h"
#include "tools/cli/tool.h"

#define KAFKA_VERSION_TEXT "4.3.1"

struct command {
    const char *name;   /* weir NAME */
    const char *second; /* … SECOND; NULL: one word is enough */
    const char *script; /* Kafka's script that does the same; NULL: it has none */
    int words;          /* the maximum number of arguments that aren't flags */
    const struct flag *flags;
    void (*run)(struct tool *t);
    const char *summary;
    const char *details; /* its actions or arguments, for its own help; may be NULL */
};

#define HEADING(text)
#define COMMAND(name, second, script, words, id, summary, details)                                           \
    extern const struct flag flags_##id[];                                                                   \
    void cmd_##id(struct tool *t);
#include "tools/cli/commands.def"
#undef COMMAND
#undef HEADING

/* Finds the command, parses its flags and runs it. If t->running is true after that, the caller has to run the loops until they end. */
void command_run(struct tool *t, int argc, char **argv);
/* Call this after the command has ended: sets t->exit to the code that scripts and monitoring systems expect. */
void command_settle(struct tool *t);
