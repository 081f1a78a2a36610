/* The threads on which a command waits for the bucket. */
#pragma once
#include "base/mem.h"

/* For bucket_call.run_at_once. Work for which no thread can be started runs on the caller's thread, after work(state, 0). */
void threads_run_at_once(struct heap *heap, void (*work)(void *state, int i), void *state, int n);
