/* Syncs many files at the same time, with Linux's asynchronous I/O. One by one, each fdatasync() waits for
 * its own flush of the disk's cache; together they share a few. syncfs() is as fast, but also waits for the
 * writes of all other programs.
 *
 * Destroying a context of asynchronous I/O takes some 30 ms, so a loop keeps its context between calls. But a
 * process that is killed destroys its contexts before it closes its sockets, which delays a failover. So a
 * loop destroys its context after CONTEXT_IDLE_MS without use. */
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

/* Destroys the loop's context on another thread, because the pool may give this loop a job at any moment. If
 * no thread can be started, the loop keeps the context until after its next use. */
static void on_context_idle(struct timer *t)
{
    struct loop *loop = container_of(t, struct loop, aio_idle);

    if (run_in_background(destroy_context, (void *)loop->aio))
        loop->aio = 0;
}

/* Creates the loop's context if there is none, and restarts the timer that destroys an idle context. Returns
 * false if the kernel refuses a context. */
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

static enum err end_sync(int fd, enum descriptor_kind kind, int error)
{
    if (error && kind == OF_FILES)
        mark_failed_write(fd);
    return err_of_errno(error);
}

/* Submits the syncs, and waits for them. Returns for how many of the first descriptors the kernel has
 * accepted a sync. The caller must sync the remaining descriptors. */
static int sync_asynchronously(struct loop *loop, const int *fds, int n, enum descriptor_kind kind,
                               enum err *errs)
{
    const uint16_t opcode = kind == OF_FILES ? IOCB_CMD_FDSYNC : IOCB_CMD_FSYNC;
    struct iocb requests[SYNCS_AT_ONCE], *pointers[SYNCS_AT_ONCE];
    struct io_event events[SYNCS_AT_ONCE];

    for (int i = 0; i < n; i++) {
        requests[i] =
            (struct iocb){.aio_data = (uint64_t)i, .aio_lio_opcode = opcode, .aio_fildes = (uint32_t)fds[i]};
        pointers[i] = &requests[i];
    }

    const long accepted = syscall(SYS_io_submit, loop->aio, (long)n, pointers);

    for (long left = accepted; left > 0;) {
        long got = syscall(SYS_io_getevents, loop->aio, 1L, left, events, NULL);

        ASSERT(got >= 0 || errno == EINTR);
        for (long i = 0; i < got; i++, left--)
            errs[events[i].data] = end_sync(fds[events[i].data], kind, (int)-events[i].res);
    }
    return accepted < 0 ? 0 : (int)accepted;
}

void sync_descriptors(const int *fds, int n, enum descriptor_kind kind, enum err *errs)
{
    struct loop *loop = loop_current();
    int done = 0;

    ASSERT(n <= SYNCS_AT_ONCE);
    if (n > 1 && loop && use_context(loop))
        done = sync_asynchronously(loop, fds, n, kind, errs);
    for (int i = done; i < n; i++) {
        const int result = kind == OF_FILES ? fdatasync(fds[i]) : fsync(fds[i]);

        errs[i] = end_sync(fds[i], kind, result == 0 ? 0 : errno);
    }
}
