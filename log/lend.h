/* Lets an event loop hand ("lend") a whole log to another thread, for calls that wait for the disk, such as a
 * truncation. The other thread gets a "fork": a temporary log_env of its own.
 *
 *     fork = log_env_fork(env);  lent = log_lend(log, fork);  ──►  log_truncate(lent, …)  ──►  log_env_join(fork);
 *                  on the loop                                     on the other thread         on the loop
 *
 * Between log_lend() and log_env_join(), only the other thread uses `fork` and `lent`. The loop may go on
 * using `log`, with limits:
 * - The accessors return what they returned before, except that the log has no producers.
 * - log_read() returns E_PENDING, and other calls that need the log's files return E_LENT.
 * - The loop must not free `log`. If the other thread frees `lent` (log_close(), log_delete()), the loop
 *   calls log_abandon(log) after log_env_join(). */
#pragma once
#include "log/log.h"

struct log_env *log_env_fork(struct log_env *env);
struct log *log_lend(struct log *log, struct log_env *fork);
/* Takes back the logs that log_lend() has handed to another thread, and frees `fork`, that thread's temporary
 * environment. The original environment also takes over the files that wait for removal, and learns of a log
 * directory that has failed or filled up meanwhile. */
void log_env_join(struct log_env *fork);
