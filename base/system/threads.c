#include "base/system/threads.h"
#include "base/check.h"
#include <uv.h>

enum { STACK_BYTES = 8 << 20 };

static_assert(sizeof(uv_sem_t) <= sizeof(struct system_semaphore), "libuv's semaphore must fit");

int system_start_thread(pthread_t *thread, void *(*run)(void *), void *arg)
{
    pthread_attr_t attributes;

    ASSERT(pthread_attr_init(&attributes) == 0 && pthread_attr_setstacksize(&attributes, STACK_BYTES) == 0);
    const int error = pthread_create(thread, &attributes, run, arg);
    pthread_attr_destroy(&attributes);
    return error;
}

void system_semaphore_init(struct system_semaphore *s)
{
    ASSERT(uv_sem_init((uv_sem_t *)s, 0) == 0);
}

void system_semaphore_drop(struct system_semaphore *s)
{
    uv_sem_destroy((uv_sem_t *)s);
}

void system_semaphore_post(struct system_semaphore *s)
{
    uv_sem_post((uv_sem_t *)s);
}

void system_semaphore_wait(struct system_semaphore *s)
{
    uv_sem_wait((uv_sem_t *)s);
}

bool system_semaphore_try_wait(struct system_semaphore *s)
{
    return uv_sem_trywait((uv_sem_t *)s) == 0;
}
