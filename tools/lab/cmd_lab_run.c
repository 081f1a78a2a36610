/* `weir lab run`: a cluster for one test. The fixtures in packages/ are built on this command.
 *
 *     the test ──stdin──► weir lab run ──a pipe──► the cleaner
 *                              └──► the nodes
 *
 * The command ends when its stdin has a line or is closed, as it is when the test's process dies. The cleaner
 * waits for the end of the pipe, and then kills the nodes and deletes their directory. The cleaner is a
 * process in a session of its own, so it also does its work after Ctrl-C, and after `kill -9` of the command
 * or of the test's whole process group. */
#include "base/check.h"
#include "tools/cli/commands.h"
#include "tools/cli/message.h"
#include "tools/lab/lab.h"
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

/* clang-format off */
const struct flag flags_lab_run[] = {
    {"nodes", 0, FLAG_NUMBER, "N", "1", NULL, "the number of brokers; with 0, there is only the temporary directory"},
    {"set", 0, FLAG_LIST, "NAME=VALUE", NULL, NULL, "a setting for all nodes"},
    {"ignore-unknown-settings", 0, FLAG_BOOL, NULL, NULL, NULL, "start also if --set names an unknown setting, as Kafka does"},
    FLAGS_TOOL, {0}};
/* clang-format on */

enum { REMOVE_TRIES = 20, REMOVE_PAUSE_MS = 50 };

static void wait_for_line_or_end(int fd)
{
    for (;;) {
        char c = 0;
        const ssize_t n = read(fd, &c, 1);

        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0 || c == '\n')
            return;
    }
}

/* The cleaner's work: kills the nodes, and deletes their directory. */
static void remove_lab(struct tool *t, const char *dir)
{
    struct lab lab = {.n = 0};

    /* This may fail at a node that is only half created. Such a node has never run, so it needn't be
     * killed. */
    (void)lab_open_dir(&lab, t, dir);
    each (n, lab)
        if (n->state != PROCESS_GONE)
            process_signal(n->pid, SIGKILL);
    each (n, lab)
        while (process_get_state(n->pid, n->settings) != PROCESS_GONE)
            process_sleep(1);
    /* If the command was killed before it had noted a node's pid, that node may create files until it notices
     * the command's end. */
    for (int i = 0; i < REMOVE_TRIES && path_remove(t->io, dir) != E_OK; i++)
        process_sleep(REMOVE_PAUSE_MS);
}

struct cleaner {
    pid_t pid;
    int pipe; /* the cleaner begins its work when this end is closed */
};

/* Starts the cleaner's process. Call this before any thread starts, because it forks. Returns 0, or an
 * errno. */
static int cleaner_start(struct tool *t, const char *dir, struct cleaner *out)
{
    int ends[2];

    if (pipe(ends) != 0 || fcntl(ends[1], F_SETFD, FD_CLOEXEC) != 0)
        return errno;
    out->pid = fork();
    if (out->pid < 0)
        return errno;
    if (out->pid > 0) {
        close(ends[0]);
        out->pipe = ends[1];
        return 0;
    }
    close(ends[1]);
    setsid();
    /* Nobody may be left to read a message, and a write to a closed pipe would end the cleaner. */
    const int null = open("/dev/null", O_RDWR);
    for (int fd = STDIN_FILENO; null >= 0 && fd <= STDERR_FILENO; fd++)
        dup2(null, fd);
    wait_for_line_or_end(ends[0]);
    remove_lab(t, dir);
    _exit(EXIT_OK);
}

/* Returns the settings that suit a test, followed by the values of --set, which override them. */
static struct flag_value test_settings(struct tool *t)
{
    const struct flag_value *given = flag_list(&t->flags, "set");
    const char **all = arena_array(&t->arena, const char *, given->n + 1);

    /* With telemetry, each client of librdkafka would print a line about its instance id. */
    all[0] = "telemetry.max.bytes=0";
    for (int i = 0; i < given->n; i++)
        all[i + 1] = given->list[i];
    return (struct flag_value){.list = all, .n = given->n + 1};
}

static bool start_lab(struct lab *lab, int nodes)
{
    const struct flag_value sets = test_settings(lab->t);
    const uint16_t port = lab_take_free_ports(lab);

    /* Nobody reads the warnings of a test that passes. */
    lab->is_strict = !flag_given(&lab->t->flags, "ignore-unknown-settings");
    if (!port || !lab_create(lab, nodes, 0, port, &sets))
        return false;
    each (n, *lab) {
        n->exit_with = getpid();
        if (!lab_node_start(lab, n))
            return false;
    }
    return lab_wait_until_ready(lab);
}

static void print_addresses(const struct lab *lab)
{
    struct tool *t = lab->t;
    const char *registries = "";

    each (n, *lab) {
        const char *url = lab_registry(lab, n);

        if (url)
            registries = arena_printf(&t->arena, "%s%s%s", registries, *registries ? "," : "", url);
    }
    row_begin(&t->rows, NULL);
    row_str(&t->rows, "bootstrapServers", lab_bootstrap(lab));
    row_str(&t->rows, "schemaRegistry", registries);
    row_str(&t->rows, "dir", lab->dir);
    row_print(&t->rows, "Clients connect to {bootstrapServers}\n"
                        "The schema registry is at {schemaRegistry}\n"
                        "The other commands of `weir lab` need --dir {dir}\n"
                        "Enter or Ctrl-C ends the cluster, and deletes its data.\n");
    row_end(&t->rows);
    tool_flush(t);
}

void cmd_lab_run(struct tool *t)
{
    const int64_t nodes = flag_number(&t->flags, "nodes");
    const char *tmp = t->world->env(t->world->arg, "TMPDIR");
    const char *parent = tmp && *tmp ? tmp : "/tmp";
    char *dir = (char *)arena_printf(&t->arena, "%s/weir-lab-XXXXXX", parent);
    struct cleaner cleaner = {0};
    struct lab lab = {.n = 0};

    if (nodes < 0 || nodes > LAB_NODES_MAX) {
        tool_usage(t, "--nodes must be from 0 to %d", LAB_NODES_MAX);
        return;
    }
    if (strpbrk(parent, ",\\")) {
        tool_fail(t, "TMPDIR is %s, but the path of a node's data can't have a comma or a backslash", parent);
        return;
    }
    if (!mkdtemp(dir)) {
        tool_fail(t, "no directory can be created in %s: %s; TMPDIR names another place", parent,
                  strerror(errno));
        return;
    }
    const int err = cleaner_start(t, dir, &cleaner);
    if (err) {
        tool_fail(t, "no process can be started: %s", strerror(err));
        rmdir(dir);
        return;
    }
    ASSERT(signal(SIGCHLD, SIG_IGN) != SIG_ERR); /* a node that `weir lab kill` has killed leaves no zombie */
    if (lab_open_dir(&lab, t, dir) && (nodes == 0 || start_lab(&lab, (int)nodes))) {
        print_addresses(&lab);
        wait_for_line_or_end(STDIN_FILENO);
    } else {
        each (node, lab)
            message_warn_lines(t, SLICE(arena_printf(&t->arena, "The log of node %d:\n%s", node->id,
                                                     lab_log_tail(&lab, node, LAB_LOG_LINES))));
    }
    close(cleaner.pipe);
    (void)process_wait(cleaner.pid);
    if (access(dir, F_OK) == 0)
        tool_fail(t, "%s can't be deleted", dir);
}
