#include "world.h"
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

/* From now on, that system call hangs until the returned descriptor is closed. */
static int hold_system_call(uint32_t number)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {.len = sizeof(code) / sizeof(code[0]), .filter = code};

    CHECK(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &filter);
}

static void sync_many_files(void *io)
{
    enum { FILES = 16 };
    struct file *v[FILES];
    char path[512];

    for (int i = 0; i < FILES; i++) {
        snprintf(path, sizeof(path), "%s/%d", test_dir(), i);
        CHECK_OK(file_open(io, path, FILE_WRITE | FILE_CREATE, &v[i]));
    }
    CHECK_OK(file_sync(v, FILES));
    for (int i = 0; i < FILES; i++)
        file_unref(v[i]);
}

/* A loop's next sync doesn't wait while the kernel destroys the context of its last one. */
TEST(sync, goes_on_while_a_context_is_destroyed)
{
    const int held = hold_system_call(SYS_io_destroy);
    struct io *io = io_uv_new();
    struct loop *loop = loop_start(io, LOOP_DISK, "test");
    struct call first, next;

    call_post(loop, &first, sync_many_files, io);
    CHECK(ioctl(held, SECCOMP_IOCTL_NOTIF_RECV, &(struct seccomp_notif){0}) == 0);
    call_post(loop, &next, sync_many_files, io);
    loop_stop(loop, NULL);
    io_uv_run(io);
    io_uv_drop(io);
    close(held);
}
