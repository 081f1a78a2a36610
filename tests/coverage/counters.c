/* Keeps gcc's coverage counters in files that are mapped into memory. Only the programs of `make coverage` link this file.
 *
 * By itself, a program would update one .gcda file for each source when it exits. That is too slow for thousands of unit tests, each in
 * its own process, and a node that is killed or calls _exit() would count nothing. So counters.ld puts all counters side by side, and
 * each process maps a file over them: PROGRAM.counters/0, or /1 if another process has locked that one, and so on. Later processes go on
 * counting in the same files. In the end, `WRITE_COVERAGE=1 PROGRAM` adds up the files, and writes the .gcda files once.
 *
 * Threads share their counters without a lock, and may be killed anywhere. So the counts of a real node can be off by a few. */
#include "base/check.h"
#include <fcntl.h>
#include <gcov.h>
#include <limits.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <unistd.h>

extern int64_t counters_begin[], counters_end[];
static char program[PATH_MAX];

static size_t counters_size(void)
{
    return (size_t)(counters_end - counters_begin) * sizeof(*counters_begin);
}

static int open_counters(int number, int flags)
{
    char path[PATH_MAX + 32];

    snprintf(path, sizeof(path), "%s.counters/%d", program, number);
    return open(path, flags | O_CLOEXEC, 0666);
}

/* The lock lasts as long as the mapping. A process that can't open a file, such as a copy of the program, isn't measured. */
static void map_free_file(void)
{
    bool is_locked = false;

    for (int number = 0, fd; !is_locked && (fd = open_counters(number, O_RDWR | O_CREAT)) >= 0; number++) {
        is_locked = flock(fd, LOCK_EX | LOCK_NB) == 0;
        if (is_locked) {
            ASSERT(ftruncate(fd, (off_t)counters_size()) == 0);
            ASSERT(mmap(counters_begin, counters_size(), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd,
                        0) != MAP_FAILED);
        }
        close(fd);
    }
}

static void write_gcda_files(void)
{
    int64_t *counts = malloc(counters_size());

    for (int number = 0, fd; (fd = open_counters(number, O_RDONLY)) >= 0; number++) {
        const ssize_t len = read(fd, counts, counters_size());

        for (ssize_t i = 0; i < len / (ssize_t)sizeof(*counts); i++)
            counters_begin[i] += counts[i];
        close(fd);
    }
    free(counts);
    __gcov_dump();
}

__attribute__((constructor)) static void start_counting(void)
{
    ASSERT(readlink("/proc/self/exe", program, sizeof(program) - 1) > 0);
    if (getenv("WRITE_COVERAGE")) {
        write_gcda_files();
        _exit(0);
    }
    map_free_file();
    ASSERT(pthread_atfork(NULL, NULL, map_free_file) == 0);
}

/* Takes the place of the function that writes the .gcda files at each exit. */
void __wrap___gcov_exit(void);
void __wrap___gcov_exit(void)
{
}
