/* How a loop has another thread make the calls that wait for the disk.
 *
 *     fork = log_env_fork(env);  lent = log_lend(log, fork);  ──►  log_truncate(lent, …)  ──►  log_env_join(fork);
 *
 * Only the borrower uses `fork` and `lent` in between. The loop may go on using `log`: its accessors return what they did before,
 * except that it has no producers. log_read() returns E_PENDING, and other calls that need its files return E_LENT. The loop must not
 * free it. If the borrower frees `lent` (log_close(), log_delete()), the loop calls log_abandon(log) after the join. */
#pragma once
#include "log/log.h"

struct log_env *log_env_fork(struct log_env *env);
struct log *log_lend(struct log *log, struct log_env *fork);
/* Returns the logs, passes on the files to remove and a failed or full directory, and frees `fork`. */
void log_env_join(struct log_env *fork);
