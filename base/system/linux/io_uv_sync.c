/* Syncs many files at the same time, with Linux's asynchronous I/O. One by one, each fdatasync() waits for
 * its own flush of the disk's cache; together they share a few. syncfs() is as fast, but also waits for the
 * writes of all other programs.
 *
 * Destroying a context takes some 30 ms, so a loop keeps its context between calls. But a process that is
 * killed destroys its contexts before it closes its sockets, which delays a failover. So a loop keeps it only
 * while it is in use. */
#include "base/system/io_uv_system.h"
#include <errno.h>
#include <linux/aio_abi.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { CONTEXT_IDLE_MS = 1000 };

static void *destroy_context(void *context)
{
    (void)syscall(SYS_io_destroy, context);
    return NULL;
}

/* The pool may give this loop a job at any moment, so it must not wait. Without a thread it keeps the context
 * until after its next use. */
static void on_context_idle(struct timer *t)
{
    struct loop *loop = container_of(t, struct loop, aio_idle);

    if (run_in_background(destroy_context, (void *)loop->aio))
        loop->aio = 0;
}

/* Returns false if the kernel has no context for us. */
static bool use_context(struct loop *loop)
{
    if (!loop->aio) {
        if (syscall(SYS_io_setup, SYNCS_AT_ONCE, &loop->aio) != 0)
            return false;
        list_init(&loop->aio_idle.link);
        loop->aio_idle.fire = on_context_idle;
    }
    timer_set(loop, &loop->aio_idle, loop_now(loop) + loop_spent(loop) + CONTEXT_IDLE_MS * NS_PER_MS);
    return true;
}

static enum err end_sync(int fd, int error)
{
    if (error)
        mark_failed_write(fd);
    return err_of_errno(error);
}

/* Returns how many of the first descriptors the kernel has accepted. Their syncs have ended. */
static int sync_asynchronously(struct loop *loop, const int *fds, int n, enum err *errs)
{
    struct iocb requests[SYNCS_AT_ONCE], *pointers[SYNCS_AT_ONCE];
    struct io_event events[SYNCS_AT_ONCE];
    long accepted;

    for (int i = 0; i < n; i++) {
        requests[i] = (struct iocb){
            .aio_data = (uint64_t)i, .aio_lio_opcode = IOCB_CMD_FDSYNC, .aio_fildes = (uint32_t)fds[i]};
        pointers[i] = &requests[i];
    }
    accepted = syscall(SYS_io_submit, loop->aio, (long)n, pointers);
    for (long left = accepted; left > 0;) {
        long got = syscall(SYS_io_getevents, loop->aio, 1L, left, events, NULL);

        ASSERT(got >= 0 || errno == EINTR);
        for (long i = 0; i < got; i++, left--)
            errs[events[i].data] = end_sync(fds[events[i].data], (int)-events[i].res);
    }
    return accepted < 0 ? 0 : (int)accepted;
}

void sync_descriptors(const int *fds, int n, enum err *errs)
{
    struct loop *loop = loop_current();
    int done = 0;

    ASSERT(n <= SYNCS_AT_ONCE);
    if (n > 1 && loop && use_context(loop))
        done = sync_asynchronously(loop, fds, n, errs);
    for (int i = done; i < n; i++)
        errs[i] = end_sync(fds[i], fdatasync(fds[i]) == 0 ? 0 : errno);
}
