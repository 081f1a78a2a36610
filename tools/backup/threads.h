/* Runs a command's blocking requests to the bucket on several threads at once. */
#pragma once
#include "base/mem.h"

/* Implements bucket_call.run_at_once: runs work(state, 0) on the caller's thread, and work(state, 1) to
 * work(state, n - 1) on new threads. If a thread can't be started, its work runs on the caller's thread,
 * after work(state, 0). */
void threads_run_at_once(struct heap *heap, void (*work)(void *state, int i), void *state, int n);
