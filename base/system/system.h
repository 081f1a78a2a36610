/* The operating-system functions for the command-line tools and the SQL engine for which Linux has a better
 * way than POSIX. This interface has two implementations: linux/system.c and posix/system.c. `make
 * SYSTEM=posix` chooses the second. Functions that only the event loops need are in io_uv_system.h.
 *
 * Any thread may call these functions. Every descriptor that they create is closed on exec(). A function that
 * returns a descriptor returns -1 after an error, and sets errno. */
#pragma once
#include "base/mem.h"
#include <limits.h>
#include <sys/types.h>

/* Returns a warning about this build's variant (Linux or POSIX), which a node logs when it starts. Returns
 * NULL if the variant is fit for production. */
const char *system_caveat(void);

/* system_read_boot_id() gets a UUID, as text, that changes at each reboot. The text is empty if the operating
 * system provides no such id. */
enum { SYSTEM_BOOT_ID_MAX = 40 };
void system_read_boot_id(char id[SYSTEM_BOOT_ID_MAX]);

/* ---- descriptors ---- */

int system_open_socket(int family, int type, bool is_nonblocking);
/* Sets after how many seconds of silence TCP's keepalive sends its first probe. */
void system_set_keepalive_idle(int fd, int seconds);
bool system_open_socket_pair(int fds[2]);
/* Opens a temporary file without a name. Other users can't read the file, and the file vanishes when it is
 * closed. */
int system_open_nameless_file(void);

/* A pair of descriptors with which any thread can wake a thread that polls read_fd. A library may also wake
 * that thread, by writing 8 bytes to write_fd. None of the system_wakeup functions blocks. */
struct system_wakeup {
    int read_fd, write_fd;
};
/* Opens the descriptors. After an error, returns false, sets errno, and sets both descriptors to -1. */
bool system_wakeup_open(struct system_wakeup *w);
bool system_wakeup_send(const struct system_wakeup *w);
void system_wakeup_clear(const struct system_wakeup *w);
void system_wakeup_close(const struct system_wakeup *w);

/* ---- this process ---- */

const char *system_invocation_name(void); /* Returns argv[0] of this process. */
/* Returns a path with which exec() runs this program again. On Linux the path works even after the program's
 * file has been replaced. */
const char *system_own_program(void);
/* Writes the absolute path of this program's file to `path`, with symbolic links resolved. Returns false if
 * the path isn't known. */
bool system_locate_own_program(char path[PATH_MAX]);
/* Changes this process to the user and the group, and leaves all supplementary groups. */
bool system_become_user(uid_t user, gid_t group);
/* Asks the kernel to kill this process when the parent's thread that has started it ends. Call this in a
 * child process, between fork() and exec(). Returns false after an error. The POSIX variant does nothing, and
 * returns true. */
bool system_die_with_parent(void);

/* The state for waiting until another process ends. That process needn't be a child of this process. */
struct system_watch {
    pid_t pid;
    int fd;         /* used only on Linux */
    bool is_parent; /* used only on POSIX */
};
/* Begins to watch the process `pid`. Returns 0, or an errno value after an error. */
int system_watch_begin(struct system_watch *w, pid_t pid);
void system_watch_wait(const struct system_watch *w);

/* ---- processes that outlive the command which has started them ----
 *
 * The kernel reuses pids, so a pid alone doesn't identify such a process. The process therefore also has
 * `own_file`: the path of a file that belongs to this process alone, such as its settings file. The Linux
 * variant looks for that path among the process's arguments. The POSIX variant can't see the arguments, so
 * there the process holds a lock on the file OWN_FILE.running. */

enum process_state { PROCESS_GONE, PROCESS_PAUSED, PROCESS_RUNS };
/* Prepares the start of a process, so that system_process_state() can later recognize that process even if
 * pids are reused. `own_file` is the path of a file that belongs to that process alone, such as its settings
 * file. The new process must inherit the descriptor *fd, and the caller then closes its own copy. *fd is -1
 * if no descriptor is needed. Returns 0, or an errno value after an error. */
int system_mark_process(const char *own_file, int *fd);
/* Records that a process was paused or resumed. Call this after sending SIGSTOP or SIGCONT. `own_file` is the
 * path that system_mark_process() got for that process. In a build with SYSTEM=posix, system_process_state()
 * can't ask the kernel whether a process is paused, and knows only of the recorded pauses. */
void system_note_pause(const char *own_file, bool is_paused);
/* Returns the state of the process that has this pid and this identifying file (`own_file`). A process that
 * is exiting still counts as running, because it holds its ports and locks until its last thread has
 * ended. */
enum process_state system_process_state(pid_t pid, const char *own_file);

/* ---- other processes of this machine; all results are allocated from the arena ---- */

struct system_process {
    int pid, n_words;
    /* The process's command line. On POSIX it is taken from the output of ps, so an argument that contains a
     * blank becomes several words. */
    char **words;
    struct system_process *next;
};
struct system_process *system_list_processes(struct arena *a);
/* Translates `path`, as the process `pid` sees it, into a path by which this process reaches the same file.
 * The other process may run in a container. Returns "" if there is no such path, as for a relative path on
 * POSIX. */
const char *system_path_in_process(struct arena *a, int pid, const char *path);
/* Returns a path to the stderr of the process `pid`. This function, system_find_open_file() and
 * system_process_listens() work only on Linux, and find nothing on POSIX. */
const char *system_path_of_stderr(struct arena *a, int pid);
/* Finds a file that the process `pid` has open and whose path ends in `suffix`. Returns that path without the
 * suffix, or NULL if there is no such file. */
const char *system_find_open_file(struct arena *a, int pid, const char *suffix);
bool system_process_listens(struct arena *a, int pid, uint16_t port);
