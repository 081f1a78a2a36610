#include "broker/monitor/process.h"
#include "base/process_usage.h"
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    TICKS_A_SECOND = 100, /* /proc counts times in 1/100 s */
    FILE_BYTES = 1024
};

/* Reads the file's first bytes into `text`, which is empty if the file can't be read. */
static void read_text(struct io *io, const char *path, char text[FILE_BYTES])
{
    struct file *f;
    size_t len = 0;

    text[0] = 0;
    if (file_open(io, path, 0, &f) != E_OK)
        return;
    if (file_read(f, 0, text, FILE_BYTES - 1, &len) != E_OK)
        len = 0;
    text[len] = 0;
    file_unref(f);
}

/* Returns the field `n` of a `stat` file, counted from 1 as in proc(5). The second field is a name in
 * parentheses, which may contain blanks, so the count begins after it. */
static double stat_field(const char *text, int n)
{
    const char *at = strrchr(text, ')');

    for (int i = 2; at && i < n; i++)
        at = strchr(at + 1, ' ');
    return at ? strtod(at, NULL) : 0;
}

static double cpu_seconds_from_stat(const char *stat)
{
    return (stat_field(stat, 14) + stat_field(stat, 15)) / TICKS_A_SECOND; /* user and system time */
}

/* Returns the number behind `key` in the text of /proc/self/io, or NAN if the text lacks the key. */
static double io_field(const char *text, const char *key)
{
    const char *at = strstr(text, key);

    return at ? strtod(at + strlen(key), NULL) : (double)NAN;
}

struct task_walk {
    struct io *io;
    struct process_reading *out;
};

/* Adds the processor time of one thread. Threads with the same name, such as those of the pool, are added
 * up. */
static void read_thread_cpu(void *arg, const char *name, bool is_dir)
{
    const struct task_walk *w = arg;
    struct process_reading *out = w->out;
    char path[64];
    char text[FILE_BYTES];
    struct thread_reading *t = out->threads;

    snprintf(path, sizeof(path), "/proc/self/task/%.20s/stat", name);
    read_text(w->io, path, text);
    const char *open = strchr(text, '(');
    const char *close = strrchr(text, ')');

    if (!open || !close || close < open)
        return;
    struct slice thread = slice_of(open + 1, (size_t)(close - open - 1));

    while (t < out->threads + out->n_threads && !slice_eq(thread, SLICE(t->name)))
        t++;
    if (t == out->threads + THREADS_MAX)
        return;
    if (t == out->threads + out->n_threads) {
        out->n_threads++;
        snprintf(t->name, sizeof(t->name), "%.*s", STR(thread));
        t->cpu_seconds = 0;
    }
    t->cpu_seconds += cpu_seconds_from_stat(text);
}

/* Without /proc, the virtual size is 0, and there are no threads. */
void process_read(struct io *io, struct process_reading *out)
{
    const struct process_usage usage = io_process_usage(io);
    struct task_walk walk = {io, out};
    char stat[FILE_BYTES], disk[FILE_BYTES];

    read_text(io, "/proc/self/io", disk);
    read_text(io, "/proc/self/stat", stat);
    out->process = (struct process_numbers){.cpu_seconds = usage.cpu_seconds,
                                            .virtual_bytes = (int64_t)stat_field(stat, 23),
                                            .resident_bytes = usage.resident_bytes,
                                            .start_time = (double)(usage.started_at_ms / 1000),
                                            .files = usage.files,
                                            .files_max = io_files_max(io),
                                            .disk_read_bytes = io_field(disk, "\nread_bytes:"),
                                            .disk_written_bytes = io_field(disk, "\nwrite_bytes:")};
    out->n_threads = 0;
    if (dir_list(io, "/proc/self/task", read_thread_cpu, &walk) != E_OK)
        out->n_threads = 0;
}
