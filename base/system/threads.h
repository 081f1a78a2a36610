/* Threads and semaphores that behave the same on all operating systems, for the command-line tools and the
 * SQL engine. The plain POSIX calls don't: on macOS, sem_init() always fails, and a thread's default stack
 * has only 512 KiB. */
#pragma once
#include <pthread.h>

/* Starts a thread like pthread_create(), but with a stack of 8 MiB. Returns 0, or an errno value after an
 * error. */
int system_start_thread(pthread_t *thread, void *(*run)(void *), void *arg);

/* A counting semaphore, which begins at zero. A thread may drop the semaphore as soon as its own wait has
 * ended. */
struct system_semaphore {
    void *room[4]; /* storage for libuv's semaphore */
};
void system_semaphore_init(struct system_semaphore *s);
void system_semaphore_drop(struct system_semaphore *s);
void system_semaphore_post(struct system_semaphore *s);
/* Waits until the semaphore is above zero, and decrements it. A signal doesn't interrupt the wait. */
void system_semaphore_wait(struct system_semaphore *s);
bool system_semaphore_try_wait(struct system_semaphore *s);
