/* One run of one command: its arguments, its output (rows.h) and its errors. client/session.h lets it ask a broker.
 *
 * Loop:   the main thread. Only `weir server` prints from a loop, while the main thread waits.
 * Memory: all from t->arena, until tool_end().
 * Ends:   with an exit code. 0: success. 1: the command failed, and a sentence on stderr says why. 2: the arguments are
 *         wrong. 75: a server can't resolve a host name yet, and may start later. 78: the settings of a server are wrong,
 *         and trying again doesn't help. */
#pragma once
#include "base/io.h"
#include "broker/peer/client.h"
#include "proto_gen.h"
#include "tools/cli/flags.h"
#include "tools/cli/lists.h"
#include "tools/cli/rows.h"
#include <stdio.h>

enum { EXIT_OK = 0, EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_AGAIN = 75, EXIT_CONFIG = 78 };

/* What only main() can do: everything that touches the terminal, the environment and exec. */
struct tool_world {
    void (*write)(void *arg, int fd, struct slice bytes);
    const char *(*env)(void *arg, const char *name);
    int (*terminal_lines)(void *arg);   /* the height of the terminal; 0: stdout isn't a terminal */
    int (*terminal_columns)(void *arg); /* its width; 0: stdout isn't a terminal */
    /* Reads a line from the user. false: stdin isn't a terminal. */
    bool (*read_line)(void *arg, char *to, size_t size);
    void (*exec)(void *arg, const char *program,
                 char **argv); /* from this program's directory; returns only if that fails */
    void (*interruptible)(
        void *arg); /* long work on the main thread follows: Ctrl-C ends the process at once */
    /* Lets the loops run for a moment. Only the simulator needs it, whose loops have no threads; else NULL. */
    void (*yield)(void *arg);
    void *arg;
};

struct tool {
    struct io *io;
    struct heap *heap;
    const struct tool_world *world;
    const struct command *command;
    bool as_script; /* called by the name of one of Kafka's scripts: output and behaviour are Kafka's */
    int argc;       /* the arguments after the command's name */
    char **argv;
    struct flags flags;
    int exit;
    bool ended;   /* it has failed or was cancelled, and does nothing more */
    bool restart; /* start this program again with the same arguments */
    struct arena arena;
    struct bytes out; /* stdout, until tool_flush() */
    struct rows rows; /* prints to `out` */
    bool raw;         /* stdout is records for a file or a program, so nothing is escaped */
    /* while it asks a broker */
    bool running; /* loops have started: main() waits for them */
    struct loop *net;
    struct host_lookups names;
    struct client_options options;
    struct client *client;
    int timeout_ms; /* of a request, and of all retries together; 0: a minute */
    /* Called after the command, to close its session; may be NULL. */
    void (*cleanup)(struct tool *t, void *arg);
    void *cleanup_arg;
    struct pattern *patterns;
    struct session *session; /* session.h */
};

void tool_init(struct tool *t, struct io *io, const struct tool_world *world);
void tool_end(struct tool *t);

/* Prints a sentence for a person to stderr and ends the command with exit code 1 or 2. */
void tool_fail(struct tool *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void tool_usage(struct tool *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void tool_warn(struct tool *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Prints t->out. As in tool_warn(), control characters other than line feeds and tabs are escaped. */
void tool_flush(struct tool *t);
/* Prints t->out and then the tool's own escape sequences. The caller escapes any text between them. */
void tool_control(struct tool *t, struct slice sequences);

/* FLAGS_TOOL: flags of every command. FLAGS_CLIENT: flags of every command that asks a broker. */
/* clang-format off */
#define FLAGS_TOOL                                                                                             \
    {"json", 0, FLAG_BOOL, NULL, NULL, NULL, "print JSON"},                                                    \
    {"help", 'h', FLAG_BOOL, NULL, NULL, NULL, "print this text"},                                             \
    {"version", 0, FLAG_BOOL, NULL, NULL, NULL, "print the version of weir"}
#define FLAGS_CLIENT                                                                                           \
    {"bootstrap-server", 'b', FLAG_TEXT, "HOST:PORT,...", "localhost:9092", NULL,                              \
     "one or more brokers of the cluster; the environment variable WEIR_BOOTSTRAP_SERVERS sets the default"},  \
    {"command-config", 'c', FLAG_TEXT, "FILE", NULL, NULL, "a file with settings of the client, such as TLS and SASL"}, \
    FLAGS_TOOL
/* Commands that can ask controllers instead of brokers also have this row. */
#define FLAG_CONTROLLERS                                                                                       \
    {"bootstrap-controller", 'C', FLAG_TEXT, "HOST:PORT,...", NULL, NULL, "ask these controllers instead of brokers"}
/* Commands that change something also have one or both of these rows. */
#define FLAG_YES {"yes", 'y', FLAG_BOOL, NULL, NULL, NULL, "don't ask for confirmation"}
#define FLAG_DRY_RUN {"dry-run", 0, FLAG_BOOL, NULL, NULL, NULL, "show what would change, but change nothing"}
/* clang-format on */

/* Sets t->options from --command-config and the flag `servers`, which has the addresses. false after tool_fail() or
 * tool_usage(). */
bool tool_options(struct tool *t, const char *servers);
/* Sets t->options for a command that knows the addresses itself. */
void tool_options_at(struct tool *t, const char *bootstrap);
void tool_loops(struct tool *t); /* starts the loops that the client needs */
/* The response, or NULL after tool_fail(). */
const void *tool_answer(struct tool *t, const struct client_call *call);
/* A response must have one result for each thing that was asked. Returns `fits`, and calls tool_fail() if it is false. */
bool tool_answer_fits(struct tool *t, const struct client_call *call, bool fits);
/* The first argument that isn't a flag or its value; "": there is none. */
const char *tool_word(const struct tool *t);
/* A broker's error as a clause: the message that it has sent, or else the error's name. */
const char *tool_error(struct tool *t, int16_t code, struct slice message);
/* Reads a properties file. Only on the main thread. false after tool_fail(). */
bool tool_properties(struct tool *t, const char *path, struct properties *out);
/* Creates a file that doesn't exist yet, with FILE_MODE. NULL: errno says why. */
FILE *tool_file_create(const char *path);
void tool_exec(struct tool *t, const char *program, const char *command);

/* Java's regular expressions (base/regex.h); the whole name has to match. pattern_new() returns NULL after tool_usage().
 * pattern_matches() calls tool_fail() if it takes too long. */
struct pattern;
struct pattern *pattern_new(struct tool *t, const char *text);
bool pattern_matches(const struct pattern *p, struct slice name);

bool is_internal_topic(struct slice name); /* those that Kafka keeps for itself */
