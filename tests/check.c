#include "check.h"
#include <errno.h>
#include <ftw.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

extern const struct test_row __start_weir_tests[] __attribute__((weak)),
    __stop_weir_tests[] __attribute__((weak));

[[noreturn]] void test_fail(const char *file, int line, const char *fmt, ...)
{
    va_list ap;
    fflush(stdout);
    fprintf(stderr, "%s:%d: ", file, line);
    va_start(ap, fmt);
    vfprintf(stderr, fmt, ap);
    va_end(ap);
    fprintf(stderr, "\n");
    _exit(1);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st, (void)type, (void)ftw;
    return remove(path);
}

static void remove_tree(const char *path)
{
    if (nftw(path, remove_one, 16, FTW_DEPTH | FTW_PHYS) != 0 && errno != ENOENT)
        perror(path);
}

static void dir_of(int pid, char *to, size_t len)
{
    const char *base = getenv("TEST_DIR");
    snprintf(to, len, "%s/weir-test-%d", base ? base : "/tmp", pid);
}

const char *test_dir(void)
{
    static char path[256];
    if (!path[0]) {
        dir_of(getpid(), path, sizeof(path));
        if (mkdir(path, 0700) != 0)
            test_fail(__FILE__, __LINE__, "%s: %s", path, strerror(errno));
    }
    return path;
}

void test_check_linear(clock_t (*step)(int n), int n, int slack_ms)
{
    clock_t small = LONG_MAX, large = LONG_MAX;

    for (int i = 0; i < 5; i++) {
        clock_t small_now = step(n / 16), large_now = step(n);

        small = small_now < small ? small_now : small;
        large = large_now < large ? large_now : large;
        if (large <= 64 * small + slack_ms * (CLOCKS_PER_SEC / 1000))
            return;
    }
    test_fail(__FILE__, __LINE__, "%ld ticks for %d, and %ld for a 16th of it", (long)large, n, (long)small);
}

enum { JOBS_MAX = 16, EXIT_USAGE = 2, EXIT_NO_MATCH = 5 };

/* Each test runs in a process of its own. */
struct runner {
    struct job {
        pid_t pid;
        char name[256];
        FILE *log; /* what the test writes to stderr; it is shown only if the test fails */
    } jobs[JOBS_MAX];
    int running, max_running;
    bool shows_times;
    int passed, failed;
};

static double seconds(struct timeval time)
{
    return (double)time.tv_sec + (double)time.tv_usec / 1e6;
}

static void await_test(struct runner *r)
{
    struct job *job = r->jobs;
    char path[256];
    struct rusage used;
    int status;
    pid_t pid = wait3(&status, 0, &used);

    if (pid < 0)
        test_fail(__FILE__, __LINE__, "wait: %s", strerror(errno));
    while (job->pid != pid)
        job++;
    dir_of(pid, path, sizeof(path));
    remove_tree(path);
    rewind(job->log);
    for (int c; status != 0 && (c = getc(job->log)) != EOF;)
        putchar(c);
    fclose(job->log);
    if (r->shows_times)
        printf("%9.3f s %s\n", seconds(used.ru_utime) + seconds(used.ru_stime), job->name);
    if (WIFSIGNALED(status))
        printf("FAIL %s (signal %d)\n", job->name, WTERMSIG(status));
    else if (status != 0)
        printf("FAIL %s\n", job->name);
    r->passed += status == 0;
    r->failed += status != 0;
    *job = r->jobs[--r->running];
}

static void start_test(struct runner *r, const struct test_row *t, int i)
{
    struct job *job;

    if (r->running == r->max_running)
        await_test(r);
    job = &r->jobs[r->running++];
    snprintf(job->name, sizeof(job->name), t->n > 1 ? "%s/%s#%d" : "%s/%s", t->group, t->name, i);
    job->log = tmpfile();
    if (!job->log)
        test_fail(__FILE__, __LINE__, "tmpfile: %s", strerror(errno));
    fflush(stdout);
    job->pid = fork();
    if (job->pid < 0)
        test_fail(__FILE__, __LINE__, "fork: %s", strerror(errno));
    if (job->pid == 0) {
        dup2(fileno(job->log), STDERR_FILENO);
        /* Only ends a test that hangs. A limit on processor time would make clock() count in whole ticks. */
        alarm(900);
        t->run(i);
        exit(0); /* LeakSanitizer checks for leaks here */
    }
}

/* unit [-l] [-j] [-q | -s] [-t] [-x] [PATTERN]: runs the tests whose group/name contains the pattern, or with -x equals it. -l only lists
 * them, -j runs one test on each core, -q leaves out the long tests, -s leaves out all others, and -t prints the processor time of each test.
 * Exits with 1 if a test failed, and with 5 if none matches. */
int main(int argc, char **argv)
{
    struct runner r = {.max_running = 1};
    bool list = false, quick = false, slow = false, exact = false, matched = false;
    int left_out = 0;
    const char *pattern;

    for (int flag; (flag = getopt(argc, argv, "ljqstx")) != -1;) {
        if (flag == '?')
            return EXIT_USAGE;
        list |= flag == 'l';
        quick |= flag == 'q';
        slow |= flag == 's';
        exact |= flag == 'x';
        r.shows_times |= flag == 't';
        if (flag == 'j')
            r.max_running = (int)MIN(sysconf(_SC_NPROCESSORS_ONLN), JOBS_MAX);
    }
    pattern = optind < argc ? argv[optind] : "";
    for (const struct test_row *t = __start_weir_tests; t < __stop_weir_tests; t++) {
        char name[256];
        snprintf(name, sizeof(name), "%s/%s", t->group, t->name);
        if (!strstr(name, pattern) || (strcmp(t->group, "root") == 0 && strncmp(pattern, "root/", 5) != 0))
            continue;
        if ((slow && !t->is_long) || (exact && strcmp(name, pattern) != 0))
            continue;
        matched = true;
        if (quick && t->is_long)
            left_out++;
        else if (list)
            printf("%s\n", name);
        else
            for (int i = 0; i < t->n; i++)
                start_test(&r, t, i);
    }
    while (r.running > 0)
        await_test(&r);
    if (!matched) {
        printf("%s: no test matches \"%s\"\n", argv[0], pattern);
        return EXIT_NO_MATCH;
    }
    if (!list && left_out)
        printf("%d long tests were left out; `make unit LONG=yes` also runs them\n", left_out);
    if (!list)
        printf("%d passed, %d failed\n", r.passed, r.failed);
    return r.failed != 0;
}
