#include "world.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

static struct io *io;
static char names[256];

static const char *in_dir(const char *dir, const char *name)
{
    static char path[4][512];
    static int turn;

    turn = (turn + 1) % 4;
    snprintf(path[turn], sizeof(path[turn]), "%s/%s", dir, name);
    return path[turn];
}

static const char *at(const char *name)
{
    return in_dir(test_dir(), name);
}

static struct file *make(const char *path, const char *text)
{
    struct slice v = SLICE(text);
    struct file *f;

    CHECK_OK(file_open(io, path, FILE_WRITE | FILE_CREATE, &f));
    CHECK_OK(file_write(f, 0, &v, 1));
    return f;
}

static int64_t size_of(const struct file *f)
{
    int64_t size;

    CHECK_OK(file_size(f, &size));
    return size;
}

/* Data written in many pieces is read back unchanged. A read is short only at the end of the file, and growing a file adds zeros. */
TEST(file, reads_what_was_written)
{
    static uint8_t big[200000], back[300000];
    struct slice v[150];
    struct file *f;
    size_t got;

    io = io_uv_new();
    for (size_t k = 0; k < sizeof(big); k++)
        big[k] = (uint8_t)(k * 7 + k / 256);
    for (size_t k = 0, from = 0; k < 150; k++) {
        size_t len = k == 149 ? sizeof(big) - from : k * 10; /* the first is empty */
        v[k] = slice_of(big + from, len);
        from += len;
    }
    CHECK_OK(file_open(io, at("a"), FILE_WRITE | FILE_NEW, &f));
    CHECK_OK(file_write(f, 1000, v, 150));
    CHECK_EQ(size_of(f), 1000 + sizeof(big));
    CHECK_OK(file_read(f, 1000, back, sizeof(back), &got));
    CHECK(got == sizeof(big) && memcmp(back, big, got) == 0);
    CHECK_OK(file_read(f, 0, back, 1000, &got));
    CHECK(got == 1000 && back[0] == 0 && back[999] == 0);
    CHECK_OK(file_resize(f, 10));
    CHECK_OK(file_resize(f, 3000));
    CHECK_OK(file_read(f, 0, back, sizeof(back), &got));
    CHECK(got == 3000 && back[1500] == 0);
    CHECK_OK(file_read(f, 3000, back, 10, &got));
    CHECK_EQ(got, 0);
    file_unref(f);
    io_uv_drop(io);
}

/* Makes every non-blocking read fail as if the data weren't in the page cache. No system call evicts data on every file system. */
static void make_reads_cold(void)
{
    struct sock_filter rules[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_preadv2, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[5])),
        BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, RWF_NOWAIT, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EAGAIN),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    struct sock_fprog filter = {sizeof(rules) / sizeof(rules[0]), rules};

    CHECK(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
    CHECK(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0);
}

/* file_peek() reads from the page cache without blocking: it returns the data if it is cached, and E_COLD if it would have to wait for the
 * disk. */
TEST(file, peek_never_waits)
{
    static uint8_t big[1 << 20], back[1 << 20];
    struct slice v = slice_of(big, sizeof(big));
    size_t got;

    io = io_uv_new();
    struct file *f = make(at("a"), "hello");
    CHECK_OK(file_peek(f, 0, back, 100, &got));
    CHECK(got == 5 && memcmp(back, "hello", 5) == 0);
    CHECK_OK(file_peek(f, 5, back, 100, &got));
    CHECK_EQ(got, 0);
    CHECK_OK(file_write(f, 0, &v, 1));
    CHECK_OK(file_sync(&f, 1));
    int fd = open(at("a"), O_RDONLY);
    CHECK(fd >= 0 && posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED) == 0);
    close(fd);
    CHECK_OK(file_warm(f, 0, sizeof(big)));
    CHECK_OK(file_peek(f, 0, back, sizeof(back), &got));
    CHECK_EQ(got, sizeof(back));
    make_reads_cold();
    CHECK_EQ(file_peek(f, 0, back, sizeof(back), &got), E_COLD);
    file_unref(f);
    io_uv_drop(io);
}

/* Returns the bytes that this process has read so far. */
static int64_t bytes_read(void)
{
    char text[512] = {0};
    int fd = open("/proc/self/io", O_RDONLY);

    CHECK(fd >= 0 && read(fd, text, sizeof(text) - 1) > 0);
    close(fd);
    return strtoll(text + strlen("rchar:"), NULL, 10);
}

/* file_warm() reads no cached range, unless file_peek() has found the file cold. The kernel may refuse to peek at a cached page until
 * somebody has read it. */
TEST(file, warming_reads_what_a_peek_has_missed)
{
    static uint8_t big[1 << 20];
    struct slice v = slice_of(big, sizeof(big));
    int64_t before;
    size_t got;

    io = io_uv_new();
    struct file *f = make(at("a"), "");
    CHECK_OK(file_write(f, 0, &v, 1));
    before = bytes_read();
    CHECK_OK(file_warm(f, 0, sizeof(big)));
    CHECK(bytes_read() - before < (int64_t)sizeof(big));
    make_reads_cold();
    CHECK_EQ(file_peek(f, 0, big, sizeof(big), &got), E_COLD);
    CHECK_OK(file_warm(f, 0, sizeof(big)));
    CHECK(bytes_read() - before >= (int64_t)sizeof(big));
    file_unref(f);
    io_uv_drop(io);
}

static int cached_pages(const char *path, size_t len)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    int fd = open(path, O_RDONLY), n = 0;
    void *p = mmap(NULL, len, PROT_READ, MAP_SHARED, fd, 0);
    uint8_t in[1024];

    CHECK(p != MAP_FAILED && len <= sizeof(in) * page && mincore(p, len, in) == 0);
    for (size_t i = 0; i * page < len; i++)
        n += in[i] & 1;
    CHECK(munmap(p, len) == 0 && close(fd) == 0);
    return n;
}

static void check_inspected(struct file *f, enum inspect how, struct slice content)
{
    static uint8_t back[1 << 20];
    const size_t starts[] = {0, 1, 4096, 70001, content.len - 1, content.len};
    size_t got;

    for (size_t i = 0; i < sizeof(starts) / sizeof(*starts); i++) {
        for (size_t len = 1; len <= sizeof(back); len *= 16) {
            size_t left = content.len - starts[i];

            CHECK_OK(file_inspect(f, how, (int64_t)starts[i], back, len, &got));
            CHECK(got == min(len, left) && memcmp(back, content.p + starts[i], got) == 0);
        }
    }
}

/* file_inspect() reads any range, and leaves the page cache as it was, whether the file is in it or not. */
TEST(file, inspecting_leaves_the_page_cache_alone)
{
    static uint8_t big[900001];
    const struct slice v = slice_of(big, sizeof(big));
    struct file *f;

    io = io_uv_new();
    for (size_t k = 0; k < sizeof(big); k++)
        big[k] = (uint8_t)(k * 7 + k / 256);
    CHECK_OK(file_open(io, at("a"), FILE_WRITE | FILE_NEW, &f));
    CHECK_OK(file_write(f, 0, &v, 1));
    for (int round = 0; round < 2; round++) {
        int before = cached_pages(at("a"), v.len), fd;

        check_inspected(f, INSPECT_AS_READ, v);
        check_inspected(f, INSPECT_DISK, v);
        CHECK_EQ(cached_pages(at("a"), v.len), before);
        CHECK_OK(file_sync(&f, 1));
        fd = open(at("a"), O_RDONLY);
        CHECK(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED) == 0 && close(fd) == 0);
    }
    file_unref(f);
    io_uv_drop(io);
}

static struct loop *serving;

static void close_large_deleted_file(void *arg)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    struct file *f;
    int other;

    CHECK_OK(path_lock(io, at("a"), &f));
    CHECK_OK(file_resize(f, 64 << 20));
    other = open(at("a"), O_RDWR);
    CHECK(other >= 0 && unlink(at("a")) == 0);
    file_unref(f);
    CHECK(fcntl(other, F_OFD_SETLKW, &lock) == 0); /* waits until `f` is closed */
    close(other);
    loop_stop(serving, NULL);
}

/* A serving loop leaves the closing of a large deleted file to another thread. The descriptor doesn't leak. */
TEST(file, a_large_deleted_file_is_closed)
{
    world_run(LOOP_SERVING, close_large_deleted_file, &io, &serving);
}

static void add_name(void *arg, const char *name, bool is_dir)
{
    strcat(names, name);
    strcat(names, is_dir ? "/ " : " ");
}

/* Directories are listed in name order, and path_remove() deletes a whole tree. */
TEST(file, directories_are_listed_and_removed)
{
    io = io_uv_new();
    CHECK_OK(dir_make(io, at("d")));
    CHECK_EQ(dir_make(io, at("d")), E_EXISTS);
    CHECK_OK(dir_make(io, at("d/sub")));
    file_unref(make(at("d/zz"), "1"));
    file_unref(make(at("d/a"), "1"));
    file_unref(make(at("d/sub/x"), "1"));
    CHECK_OK(dir_list(io, at("d"), add_name, NULL));
    CHECK_STR(names, "a sub/ zz ");
    CHECK_OK(dir_sync(io, at("d")));
    CHECK_OK(path_move(io, at("d/a"), at("d/zz")));
    CHECK_OK(path_remove(io, at("d")));
    CHECK_EQ(dir_list(io, at("d"), add_name, NULL), E_NOENT);
    CHECK_EQ(path_remove(io, at("d")), E_NOENT);
    CHECK_EQ(path_move(io, at("d"), at("e")), E_NOENT);
    CHECK_EQ(dir_sync(io, at("d")), E_NOENT);
    io_uv_drop(io);
}

/* dirs_sync() has a result for each directory, so a missing one doesn't hide the others. */
TEST(file, each_synced_directory_has_its_own_result)
{
    enum { MISSING = 20 };
    char present[PATH_MAX], missing[PATH_MAX];
    const char *paths[DIRS_SYNC_MAX];
    enum err errs[DIRS_SYNC_MAX];

    io = io_uv_new();
    snprintf(present, sizeof(present), "%s", at("present"));
    snprintf(missing, sizeof(missing), "%s", at("missing"));
    CHECK_OK(dir_make(io, present));
    for (int i = 0; i < DIRS_SYNC_MAX; i++) {
        paths[i] = i == MISSING ? missing : present;
        errs[i] = E_IO;
    }
    dirs_sync(io, paths, DIRS_SYNC_MAX, errs);
    for (int i = 0; i < DIRS_SYNC_MAX; i++)
        CHECK_EQ(errs[i], i == MISSING ? E_NOENT : E_OK);
    io_uv_drop(io);
}

/* file_open() reports a missing file, a missing directory and a file that already exists. */
TEST(file, open_errors)
{
    struct file *f;

    io = io_uv_new();
    CHECK_EQ(file_open(io, at("a"), 0, &f), E_NOENT);
    CHECK_EQ(file_open(io, at("no/a"), FILE_WRITE | FILE_CREATE, &f), E_NOENT);
    CHECK_OK(file_open(io, at("a"), FILE_WRITE | FILE_NEW, &f));
    file_unref(file_ref(f));
    file_unref(f);
    CHECK_EQ(file_open(io, at("a"), FILE_WRITE | FILE_NEW, &f), E_EXISTS);
    io_uv_drop(io);
}

/* While a file is locked, a second attempt to lock it fails, from the same process or another. Closing the file releases the lock. */
TEST(file, lock_is_exclusive)
{
    struct file *f, *g;
    int status;

    io = io_uv_new();
    CHECK_OK(path_lock(io, at(".lock"), &f));
    CHECK_EQ(path_lock(io, at(".lock"), &g), E_BUSY);
    char path[512];
    snprintf(path, sizeof(path), "%s", at(".lock"));
    pid_t pid = fork();
    if (pid == 0)
        _exit(path_lock(io, path, &g) == E_BUSY ? 0 : 1);
    CHECK(waitpid(pid, &status, 0) == pid && WIFEXITED(status));
    CHECK_EQ(WEXITSTATUS(status), 0);
    file_unref(f);
    CHECK_OK(path_lock(io, at(".lock"), &f));
    file_unref(f);
    io_uv_drop(io);
}

/* Mounts a file system of 4 MiB on test_dir(). Only this process sees it. */
static void mount_small_disk(void)
{
    CHECK(unshare(CLONE_NEWNS) == 0);
    CHECK(mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0);
    CHECK(mount("tmpfs", test_dir(), "tmpfs", 0, "size=4m") == 0);
}

/* A full disk returns E_FULL, keeps earlier data, and accepts writes as soon as space is freed. */
TEST(root, full_disk_recovers)
{
    static uint8_t block[64 * 1024], back[16];
    struct slice v = slice_of(block, sizeof(block));
    int64_t size = 0, left, all;
    struct file *f;
    enum err err;
    size_t got;

    mount_small_disk();
    io = io_uv_new();
    file_unref(make(at("other"), "x"));
    CHECK_OK(file_open(io, at("other"), FILE_WRITE, &f));
    for (int k = 0; k < 16; k++)
        CHECK_OK(file_write(f, k * 65536, &v, 1));
    file_unref(f);
    f = make(at("log"), "first");
    for (size = 5; (err = file_write(f, size, &v, 1)) == E_OK; size += (int64_t)v.len)
        CHECK(size < 8 << 20);
    CHECK_EQ(err, E_FULL);
    CHECK_OK(path_space(io, test_dir(), &left, &all));
    CHECK(left < 65536 && all == 4 << 20);
    CHECK_OK(file_read(f, 0, back, 5, &got));
    CHECK(got == 5 && memcmp(back, "first", 5) == 0);
    CHECK_OK(file_resize(f, size)); /* truncates the partial write */
    CHECK_OK(file_sync(&f, 1));
    CHECK_OK(path_remove(io, at("other")));
    CHECK_OK(file_write(f, size, &v, 1));
    CHECK_EQ(size_of(f), size + (int64_t)v.len);
    file_unref(f);
    io_uv_drop(io);
}

/* One file_sync() call can fsync many files, a few or none, even if they are on different file systems. */
TEST(file, many_sync_at_once)
{
    struct file *v[64];

    io = io_uv_new();
    for (int k = 0; k < 64; k++) {
        char name[32];
        snprintf(name, sizeof(name), "weir-%d-%d", getpid(), k);
        v[k] = make(k % 5 ? at(name) : in_dir("/dev/shm", name), "text");
    }
    CHECK_OK(file_sync(v, 64));
    CHECK_OK(file_sync(v, 3));
    CHECK_OK(file_sync(v, 0));
    for (int k = 0; k < 64; k++) {
        char name[32];
        snprintf(name, sizeof(name), "weir-%d-%d", getpid(), k);
        if (k % 5 == 0)
            CHECK_OK(path_remove(io, in_dir("/dev/shm", name)));
        file_unref(v[k]);
    }
    io_uv_drop(io);
}

/* Every write that completed before a process was killed can be read afterwards. */
TEST(file, kill_keeps_what_was_written)
{
    char path[512];
    struct file *f;

    snprintf(path, sizeof(path), "%s", at("log"));
    for (int round = 0; round < 20; round++) {
        int reported[2];
        CHECK(pipe(reported) == 0);
        pid_t pid = fork();
        if (pid == 0) {
            io = io_uv_new();
            CHECK_OK(file_open(io, path, FILE_WRITE | FILE_CREATE, &f));
            for (int64_t k = 0;; k++) {
                int64_t record[64] = {k, [63] = k};
                struct slice v[2] = {slice_of(record, 40), slice_of(&record[5], sizeof(record) - 40)};
                CHECK_OK(file_write(f, k * (int64_t)sizeof(record), v, 2));
                CHECK(write(reported[1], &k, sizeof(k)) == sizeof(k));
            }
        }
        close(reported[1]);
        int64_t last = -1, record[64];
        while (last < 100 * (round + 1))
            CHECK(read(reported[0], &last, sizeof(last)) == sizeof(last));
        CHECK(kill(pid, SIGKILL) == 0 && waitpid(pid, NULL, 0) == pid);
        while (read(reported[0], &last, sizeof(last)) == sizeof(last))
            ;
        close(reported[0]);
        io = io_uv_new();
        size_t got;
        CHECK_OK(file_open(io, path, FILE_WRITE, &f));
        for (int64_t k = 0; k <= last; k++) {
            CHECK_OK(file_read(f, k * (int64_t)sizeof(record), record, sizeof(record), &got));
            CHECK(got == sizeof(record) && record[0] == k && record[63] == k);
        }
        CHECK_OK(file_resize(f, 0));
        file_unref(f);
        io_uv_drop(io);
    }
}

/* addr_resolve() resolves IPv4 and IPv6 loopback addresses, and fails for an invalid host name. */
TEST(file, host_addresses_are_resolved)
{
    static const uint8_t local[16] = {[10] = 0xff, [11] = 0xff, [12] = 127, [15] = 1};
    struct addr v[4];
    int n;

    io = io_uv_new();
    CHECK_OK(addr_resolve(io, "127.0.0.1", 9092, v, 4, &n));
    CHECK(n == 1 && v[0].port == 9092 && memcmp(v[0].ip, local, 16) == 0);
    CHECK_OK(addr_resolve(io, "::1", 9092, v, 4, &n));
    CHECK(n == 1 && v[0].ip[15] == 1 && v[0].ip[10] == 0);
    CHECK(addr_resolve(io, "no-such-host.invalid", 1, v, 4, &n) != E_OK && n == 0);
    io_uv_drop(io);
}

/* Even with a umask of 0, files are created with mode 0640 and directories with 0750, so other users can't read them. */
TEST(file, is_hidden_from_other_users)
{
    struct stat st;

    io = io_uv_new();
    umask(0);
    file_unref(make(at("a"), "x"));
    CHECK(stat(at("a"), &st) == 0 && (st.st_mode & 0777) == 0640);
    CHECK_OK(dir_make(io, at("d")));
    CHECK(stat(at("d"), &st) == 0 && (st.st_mode & 0777) == 0750);
    io_uv_drop(io);
}

static struct loop *disk;

static void sync_with_one_failure(void *arg)
{
    enum { FILES = 300, FAILING = 100 };
    struct file *v[FILES];

    for (int k = 0; k < FILES; k++) {
        char name[16];

        snprintf(name, sizeof(name), "%d", k);
        v[k] = make(k == FAILING ? "/dev/null" : at(name), "text"); /* a device can't be synced */
    }
    CHECK_EQ(file_sync(v, FILES), E_IO);
    CHECK_EQ(file_sync(&v[FAILING], 1), E_IO);
    CHECK_OK(file_sync(v, FAILING));
    CHECK_OK(file_sync(v + FAILING + 1, FILES - FAILING - 1));
    for (int k = 0; k < FILES; k++)
        file_unref(v[k]);
    loop_stop(disk, NULL);
}

/* If one of many files that a loop syncs at the same time fails, the call fails, and the other files stay usable. */
TEST(file, one_of_many_syncs_may_fail)
{
    world_run(LOOP_DISK, sync_with_one_failure, &io, &disk);
}

/* If the kernel can't report a file's size, the caller gets an error. */
TEST(file, size_may_fail)
{
    int64_t size;

    io = io_uv_new();
    int fd = dup(STDERR_FILENO); /* the file gets this descriptor */
    close(fd);
    struct file *f = make(at("a"), "x");
    CHECK(close(fd) == 0);
    CHECK(file_size(f, &size) == E_IO && file_write_back(&(struct file_range){f, 0, 1}, 1) == E_IO);
    file_unref(f);
    io_uv_drop(io);
}

/* After a failed write-back, a sync of that file fails even through a descriptor that the kernel tells nothing. Other files stay usable. */
TEST(file, a_failed_write_back_fails_the_syncs_of_later_descriptors)
{
    io = io_uv_new();
    int fd = dup(STDERR_FILENO); /* the file gets this descriptor */
    close(fd);
    struct file *f = make(at("a"), "x"), *other = make(at("b"), "x");
    const struct file_range both[] = {{other, 0, 1}, {f, 0, 1}};
    CHECK(file_write_back(both, 2) == E_OK && file_sync(&f, 1) == E_OK);

    int unusable = open(at("a"), O_PATH);
    CHECK(dup2(unusable, fd) == fd && close(unusable) == 0);
    CHECK(file_write_back(both, 2) == E_IO);
    file_unref(f);
    CHECK_OK(path_move(io, at("a"), at("renamed")));
    CHECK_OK(file_open(io, at("renamed"), FILE_WRITE, &f));
    CHECK(file_sync(&f, 1) == E_IO && file_sync(&other, 1) == E_OK);
    file_unref(f);
    file_unref(other);
    io_uv_drop(io);
}

static void forbid_system_call(uint32_t number)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, number, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog filter = {sizeof(code) / sizeof(*code), code};

    CHECK(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
    CHECK(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0);
}

/* A serving loop does this when a segment rolls, and XFS would make it wait for the disk. */
TEST(file, a_resize_to_the_same_size_truncates_nothing)
{
    forbid_system_call(SYS_ftruncate);
    io = io_uv_new();
    struct file *f = make(at("a"), "x");
    CHECK(file_resize(f, 1) == E_OK && file_resize(f, 0) == E_ACCESS);
    file_unref(f);
    io_uv_drop(io);
}

/* A sandbox that forbids the system call for write-back doesn't make a disk look failed. */
TEST(file, a_forbidden_write_back_is_no_error)
{
    forbid_system_call(SYS_sync_file_range);
    io = io_uv_new();
    struct file *f = make(at("a"), "x");
    CHECK(file_write_back(&(struct file_range){f, 0, 1}, 1) == E_OK && file_sync(&f, 1) == E_OK);
    file_unref(f);
    io_uv_drop(io);
}

/* A name that is too long, or a directory in place of a file, says nothing about the device. */
TEST(file, a_wrong_name_is_no_error_of_the_device)
{
    char name[257] = {0};
    struct file *f;

    io = io_uv_new();
    memset(name, 'x', sizeof(name) - 1);
    CHECK_EQ(dir_make(io, name), E_UNSUITABLE);
    CHECK_EQ(file_open(io, ".", FILE_WRITE, &f), E_UNSUITABLE);
    io_uv_drop(io);
}
