/* A `struct tool` is the state of one run of a command-line tool: its arguments, its output (rows.h) and its
 * errors. To send requests to a cluster, a command uses client/session.h.
 *
 * Loop:   the main thread. Only `weir server` prints from an event loop, while the main thread waits.
 * Memory: everything comes from t->arena, and lasts until tool_end().
 * Ends:   with one of the codes in exit_codes.h. */
#pragma once
#include "base/io.h"
#include "net/client/client.h"
#include "proto/keys.h"
#include "proto/wire.h"
#include "tools/cli/exit_codes.h"
#include "tools/cli/flags.h"
#include "tools/cli/lists.h"
#include "tools/cli/rows.h"
#include <stdio.h>

/* Callbacks for access to the terminal, the environment and exec(). main() provides them, and tests replace
 * them. */
struct tool_world {
    void (*write)(void *arg, int fd, struct slice bytes);
    /* Makes one attempt to write to stdout, and returns the number of bytes written, or -errno. Unlike
     * `write` above, it doesn't end the process after an error. If `bytes` is empty, it returns -EPIPE if
     * nobody reads stdout any more. */
    ssize_t (*try_write)(void *arg, struct slice bytes);
    const char *(*env)(void *arg, const char *name);
    int (*terminal_lines)(void *arg);   /* the terminal's height; 0 if stdout isn't a terminal */
    int (*terminal_columns)(void *arg); /* the terminal's width; 0 if stdout isn't a terminal */
    /* Reads a line from the user. Returns false if stdin isn't a terminal. */
    bool (*read_line)(void *arg, char *to, size_t size);
    /* Prints the prompt, and reads a line that the terminal doesn't show. Returns false if stdin isn't a
     * terminal. */
    bool (*read_password)(const char *prompt, char *to, size_t size);
    void (*hand_down_pipes)(void); /* see pipe_hand_down_copies() */
    /* Replaces this process by another program from the same directory. Returns only if that fails. */
    void (*exec)(void *arg, const char *program, char **argv);
    /* Is called before long work on the main thread. From then on, Ctrl-C ends the process at once. */
    void (*interruptible)(void *arg);
    int (*socket_ticket)(struct io *io, int fd); /* see io_uv_socket_ticket() */
    /* Lets the event loops run briefly. NULL except in the simulator, where loops have no threads of their
     * own. */
    void (*yield)(void *arg);
    void *arg;
};

struct tool {
    struct io *io;
    struct heap *heap;
    const struct tool_world *world;
    const struct command *command;
    /* Weir was called by the name of one of Kafka's scripts, so output and behaviour are Kafka's. */
    bool as_script;
    int argc; /* the arguments after the command's name */
    char **argv;
    struct flags flags;
    int exit;
    bool ended;   /* the command has failed or was cancelled, and must stop */
    bool restart; /* when the command has ended, this program starts again with the same arguments */
    struct arena arena;
    struct bytes out; /* buffers stdout until tool_flush() */
    struct rows rows; /* prints to `out` */
    bool raw;         /* stdout carries record data to a file or pipe, so it isn't escaped */
    /* The following fields are used only by commands that send requests. */
    bool running; /* event loops have been started, so main() waits for them */
    /* A DNS lookup hasn't returned yet, so the event loops can't stop. main() exits without waiting for
     * them. */
    bool lookup_hangs;
    bool to_controllers; /* the client's bootstrap servers are controllers */
    struct loop *net;
    struct pool *pool;
    struct pool_queue dialing;
    struct client_options options;
    struct properties client_settings; /* from --command-config and --command-property */
    const char *client_id;             /* the default of client.id; NULL means weir-tools */
    struct client *client;
    int timeout_ms; /* the timeout of a request, and of all its retries together; 0 means a minute */
    /* Called after the command, to close its session; may be NULL. */
    void (*cleanup)(struct tool *t);
    /* Asks for the id of the session's cluster, and returns it or NULL. Is NULL itself without a session. */
    const char *(*find_cluster_id)(struct tool *t);
    const char *profile; /* the name of the profile in use (profile.h); NULL if there is none */
    struct pattern *patterns;
    struct session *session; /* see client/session.h */
};

void tool_init(struct tool *t, struct io *io, const struct tool_world *world);
void tool_end(struct tool *t);

/* tool_fail(), tool_usage() and tool_warn() print a message to stderr. tool_fail() also marks the command as
 * ended (t->ended) with exit code 1, and tool_usage() with exit code 2. */
void tool_fail(struct tool *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void tool_usage(struct tool *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void tool_warn(struct tool *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Prints t->out. As in tool_warn(), control characters other than line feeds and tabs are escaped. */
void tool_flush(struct tool *t);
void tool_flush_if_full(struct tool *t); /* flushes only if t->out has grown large */
/* Prints t->out, and then `sequences` without escaping, so that the tool can send its own escape sequences to
 * the terminal. The caller must escape any other text within `sequences`. */
void tool_write_terminal_codes(struct tool *t, struct slice sequences);

/* FLAGS_TOOL: flags of every command. FLAGS_CLIENT: flags of every command that connects to a cluster. */
/* clang-format off */
#define FLAGS_OUTPUT                                                                                           \
    {"json", 0, FLAG_BOOL, NULL, NULL, NULL, "print JSON"},                                                    \
    {"help", 'h', FLAG_BOOL, NULL, NULL, NULL, "print this text"}
#define FLAGS_TOOL FLAGS_OUTPUT, {"version", 0, FLAG_BOOL, NULL, NULL, NULL, "print the version of weir"}
#define FLAG_PROFILE                                                                                           \
    {"profile", 0, FLAG_TEXT, "NAME", NULL, NULL,                                                              \
     "connect with the address and the settings that `weir profiles` has saved; WEIR_PROFILE sets the default"}
#define FLAGS_CONNECTION                                                                                       \
    {"bootstrap-server", 'b', FLAG_TEXT, "HOST:PORT,...", "localhost:9092", NULL,                              \
     "one or more brokers of the cluster; the environment variable WEIR_BOOTSTRAP_SERVERS sets the default"},  \
    {"command-config", 'c', FLAG_TEXT, "FILE", NULL, NULL,                                                     \
     "a file with settings of the client, such as TLS and SASL; WEIR_COMMAND_CONFIG sets the default"},        \
    FLAG_PROFILE
#define FLAGS_CLIENT FLAGS_CONNECTION, FLAGS_TOOL
#define FLAG_REGISTRY                                                                                          \
    {"schema-registry", 0, FLAG_TEXT, "URL", NULL, NULL,                                                       \
     "the schema registry; by default that of the setting schema.registry.url, or else the cluster's own"}
/* The flag of commands that can connect to controllers instead of brokers. */
#define FLAG_CONTROLLERS                                                                                       \
    {"bootstrap-controller", 'C', FLAG_TEXT, "HOST:PORT,...", NULL, NULL, "connect to these controllers instead of brokers"}
/* Commands that change something have one or both of these flags. */
#define FLAG_YES {"yes", 'y', FLAG_BOOL, NULL, NULL, NULL, "confirm in advance, so that weir doesn't ask"}
#define FLAG_DRY_RUN {"dry-run", 0, FLAG_BOOL, NULL, NULL, NULL, "show what would change, but change nothing"}
/* clang-format on */

/* Returns --bootstrap-server, --command-config and --profile as the user gave them, each after a blank. The
 * text is for appending to a command that is printed for the user to run. */
const char *tool_connection_flags(struct tool *t, struct arena *a);
/* Sets t->options from --command-config, and from the flag named `servers`, which has the addresses. If
 * t->client_settings isn't empty, those settings are used in place of the --command-config file. Returns
 * false after printing an error. */
bool tool_read_client_options(struct tool *t, const char *servers);
/* Sets t->options for a command that knows the addresses itself. */
void tool_init_client_options(struct tool *t, const char *bootstrap);
/* After tool_init_client_options(): adds the client settings of a file to t->options, except for the file's
 * addresses. Returns false after printing an error. */
bool tool_read_client_file(struct tool *t, const char *path);
void tool_start_net_loop(struct tool *t); /* Starts the event loops that the Kafka client needs. */
/* Returns a message that says why a request has failed, and what to do. */
const char *tool_call_error_text(struct tool *t, const struct client_call *call);
/* Returns the response of a finished call. If the call failed, reports the error by tool_fail() and returns
 * NULL. */
const void *tool_response_or_fail(struct tool *t, const struct client_call *call);
/* Validates a response. The caller passes as `matches` whether the response has the results that the request
 * asked for. If not, the function calls tool_fail(). Returns `matches`. */
bool tool_response_check(struct tool *t, const struct client_call *call, bool matches);
/* Returns the first positional argument, or "" if there is none. */
const char *tool_first_argument(const struct tool *t);
/* Formats a broker's error for use in a message: the broker's own text or else a default text, and the
 * error's name. */
const char *tool_error_text(struct tool *t, int16_t code, struct slice message);
/* tool_read_file() reads a file into t->arena, and tool_read_properties() also parses it as properties. Call
 * them only on the main thread. They return false after printing an error. */
bool tool_read_file(struct tool *t, const char *path, struct slice *out);
bool tool_read_properties(struct tool *t, const char *path, struct properties *out);
/* Reads settings from the file that the flag `file_flag` names, if there is one. Then adds the NAME=VALUE
 * pairs of the flag `list_flag`, if the command has that flag. References such as ${env:NAME} are replaced in
 * both. */
bool tool_read_flag_properties(struct tool *t, const char *file_flag, const char *list_flag,
                               struct properties *out);
/* Creates a file that must not exist yet, with the permissions FILE_MODE. Returns NULL and sets errno on
 * failure. */
FILE *tool_file_create(const char *path);
void tool_exec(struct tool *t, const char *program, const char *command);

/* A regular expression in Java's syntax (base/text/regex.h), which must match a whole name. pattern_new()
 * returns NULL after printing an error. pattern_matches() calls tool_fail() if matching takes too long. */
struct pattern;
struct pattern *pattern_new(struct tool *t, const char *text);
bool pattern_matches(const struct pattern *p, struct slice name);
