/* Starts and signals other processes, for `weir lab`, `weir roll` and `weir ui`.
 * Loop: one thread, which outlives the children of process_start_self(). */
#pragma once
#include "base/system/system.h"
#include <sys/types.h>

/* Starts argv[0] in a session of its own, so that the new process outlives this process. Its output is
 * appended to the file `output`. `identity` identifies the new process later: it must be one of the
 * arguments, and the path of a file that belongs to that process alone (base/system/system.h). Returns 0 or
 * an errno. After the return, process_get_state() finds the process unless it has ended. */
int process_start(char *const *argv, const char *identity, const char *output, pid_t *out);
/* process_run() runs argv[0], waits for it, and returns its exit code. The code is PROCESS_NOT_RUN if the
 * program can't be run, and 128 or more if a signal has ended it. The program's output is appended to the
 * file `output`, or goes to this terminal if `output` is NULL. */
enum { PROCESS_NOT_RUN = 127 };
int process_run(char *const *argv, const char *output);
/* Runs the command in a shell on this terminal. */
int process_run_shell(const char *command);
/* Starts this program again, with `fds` as its stdin, stdout and stderr. On Linux, the kernel kills the child
 * when this process ends in any way. Returns 0 or an errno. */
int process_start_self(char *const *argv, const int fds[3], pid_t *out);
int process_wait(pid_t pid); /* Waits for a child, and returns its exit code as process_run() does. */

/* Returns the state of a process that process_start() has started. The kernel may have reused the pid, so a
 * process that wasn't started with the argument `identity` counts as PROCESS_GONE. */
enum process_state process_get_state(pid_t pid, const char *identity);
bool process_signal(pid_t pid, int signal);
void process_sleep(int ms);
