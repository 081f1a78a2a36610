/* Carries out a rolling restart, or *roll* (cluster/roll.h): looks at the cluster, restarts nodes, and
 * reports the progress. If the roll has to stop, it prints the command that resumes it.
 *
 * Loop:   the main thread.
 * Errors: reported by tool_fail(). */
#pragma once
#include "cluster/roll.h"
#include "tools/client/view_reader.h"

struct roll_options {
    struct ids nodes; /* the nodes to restart; all nodes if the list is empty */
    /* The nodes that the caller restarts after `nodes`. The command that resumes the roll names them too. */
    struct ids later;
    bool dry_run; /* only print the order, and the topics that would be unavailable */
    bool checks;  /* restart nothing, and only fail if one of the nodes is down */
    bool allow_unavailable;
    /* Whether the nodes must run weir or Kafka afterwards; if unknown, either will do. */
    enum node_program program;
    int64_t timeout_ms; /* the time limit for each step */
    const char *again;  /* the command line that resumes the roll, without --nodes */
    /* The shell command that restarts a node, with the placeholders {host} and {id}. If NULL, the callback
     * `restart` restarts the node. */
    const char *exec;
    /* Restarts a node, and waits until that is done. Returns NULL, or a message that says why the restart has
     * failed. */
    const char *(*restart)(void *arg, int32_t id);
    /* If not NULL, checks each node that is back. Returns false after printing an error, which stops the
     * roll. */
    bool (*verify)(void *arg, int32_t id);
    void *arg;
};

/* Connects to the cluster with the client options t->options. roll_run() does so itself if the command isn't
 * connected yet. Returns false after printing an error. */
bool roll_connect(struct tool *t);
void roll_run(struct tool *t, const struct roll_options *o);
/* If --exec was given, makes the roll restart nodes with that shell command. `command` has the words after
 * "weir" of the running command, from which o->again is built. Returns false after a usage error. */
bool roll_use_exec(struct tool *t, const char *command, struct roll_options *o);

/* clang-format off */
#define FLAGS_ROLL                                                                                                       \
    {"nodes", 0, FLAG_TEXT, "ID,...", NULL, NULL, "restart only these nodes"},                                           \
    {"dry-run", 0, FLAG_BOOL, NULL, NULL, NULL, "print the order, and the topics that would be unavailable"},            \
    {"allow-unavailable", 0, FLAG_BOOL, NULL, NULL, NULL, "restart nodes even if topics or the quorum become unavailable"}, \
    {"timeout", 0, FLAG_NUMBER, "SECONDS", "300", NULL, "stop if a node isn't back in time"}
/* clang-format on */
/* Reads the flags of FLAGS_ROLL into `out`. Returns false after printing an error. */
bool roll_parse_flags(struct tool *t, struct roll_options *out);
