/* The files of segments in a process that runs out of descriptors, which the simulator never does. */
#include "log/log_internal.h"
#include "world.h"
#include <sys/resource.h>
#include <unistd.h>

enum { SEGMENTS = 2 * SEGMENT_FILES };

/* Makes the next open() fail, unless a descriptor is closed before. Returns the old limit. */
static struct rlimit use_up_descriptors(void)
{
    struct rlimit old;
    int lowest_free = dup(STDERR_FILENO);

    CHECK(lowest_free >= 0 && close(lowest_free) == 0 && getrlimit(RLIMIT_NOFILE, &old) == 0);
    CHECK(setrlimit(RLIMIT_NOFILE, &(struct rlimit){(rlim_t)lowest_free, old.rlim_max}) == 0);
    return old;
}

/* Compaction has just renamed a segment from .swap, and a reader has to close other files before it can open it. It finds the records, and
 * creates no empty .swap file, which the next start would put in their place. */
TEST(segment_files, a_renamed_swap_file_is_found_without_a_free_descriptor)
{
    struct io *io = io_uv_new();
    struct log_env *env =
        log_env_new(&(struct log_env_config){.io = io, .files_max = 100, .index_pages_max = 1});
    struct log_config config = {0};
    struct log *log = log_new(env, log_env_dir(env, test_dir()), ".", &(struct uuid){0}, &config);
    struct slice text = SLICE("records");
    struct rlimit limit;
    struct file *file;
    int64_t size;

    for (int base = 0; base < SEGMENTS; base++) {
        log_segment_push(log, segment_new(log, base, ""));
        CHECK_OK(segment_file(log_active(log), SEGMENT_LOG, &file));
        CHECK_OK(file_write(file, 0, &text, 1));
    }
    segment_files_close(log_active(log));
    log_active(log)->suffix = ".swap";
    limit = use_up_descriptors();
    CHECK_OK(segment_file_size(log_active(log), SEGMENT_LOG, &size));
    CHECK(setrlimit(RLIMIT_NOFILE, &limit) == 0);
    CHECK_EQ(size, text.len);
    log_abandon(log);
    log_env_drop(env);
    io_uv_drop(io);
}
