/* sim SEEDS [FIRST [SCENARIO]] [-v | -t]: runs every scenario for every seed. -v prints the traces, -t the tallies and coverage marks.
 * A process runs seed after seed until one fails; the next process goes on with the seed after it.
 *
 * sim failover BROKERS PARTITIONS LOOPS[-LOOPS]: runs the scenario `failover` once at that size, and prints its figures. With a range, each
 * start of a broker draws its number of serving loops from it. */
#include "base/check.h"
#include "failover/failover.h"
#include "scenario.h"
#include "tally.h"
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

struct row {
    const char *name;
    void (*run)(struct sim *s);
};

static const struct row rows[] = {
#define SCENARIO(name) {#name, scenario_##name},
#include "scenarios.def"
#undef SCENARIO
};

enum { SECONDS_MAX = 120 }; /* of processor time, for one seed: a busy machine only needs longer */

struct run {
    const struct row *row;
    uint64_t seed, end; /* the range [seed, end) */
    bool print;
    const char *program;
};

static void run_seed(const struct run *run, uint64_t seed)
{
    const struct itimerval most = {.it_value.tv_sec = SECONDS_MAX};
    struct sim_options o = sim_swarm(seed);
    struct sim *s;

    ASSERT(setitimer(ITIMER_PROF, &most, NULL) == 0);
    o.print = run->print;
    s = sim_new_with(&o);
    run->row->run(s);
    if (run->print)
        printf("trace %016llx\n", (unsigned long long)sim_trace_hash(s));
    sim_drop(s);
}

/* Runs seeds in a child process until one fails. Returns how many passed. */
static uint64_t run_some(const struct run *run)
{
    uint64_t done, n = 0;
    int ends[2], status;
    pid_t pid;

    fflush(stdout);
    ASSERT(pipe(ends) == 0);
    pid = fork();
    ASSERT(pid >= 0);
    if (pid == 0) {
        close(ends[0]);
        for (uint64_t seed = run->seed; seed < run->end; seed++) {
            run_seed(run, seed);
            done = seed;
            ASSERT(write(ends[1], &done, sizeof(done)) == sizeof(done));
        }
        exit(0); /* LeakSanitizer checks for leaks here */
    }
    close(ends[1]);
    while (read(ends[0], &done, sizeof(done)) == sizeof(done))
        n++;
    close(ends[0]);
    ASSERT(waitpid(pid, &status, 0) == pid);
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGPROF)
        printf("seed %llu took more than %d s of processor time, so it probably never ends\n",
               (unsigned long long)(run->seed + n), SECONDS_MAX);
    if (status != 0 && n == run->end - run->seed)
        n--; /* all seeds passed, but the process failed when it exited: blame the last one */
    return n;
}

static int run_all(struct run run, uint64_t *passed)
{
    int failed = 0;

    while (run.seed < run.end) {
        uint64_t n = run_some(&run);
        *passed += n;
        run.seed += n;
        if (run.seed == run.end)
            break;
        struct sim_options o = sim_swarm(run.seed);
        printf("FAIL %s, ", run.row->name);
        sim_options_print(&o);
        printf("  again: %s 1 %llu %s -v\n", run.program, (unsigned long long)run.seed, run.row->name);
        failed++;
        run.seed++;
    }
    return failed;
}

static int usage(const char *program)
{
    fprintf(stderr, "usage: %s SEEDS [FIRST [SCENARIO]] [-v | -t]\n", program);
    fprintf(stderr, "       %s failover BROKERS PARTITIONS LOOPS[-LOOPS]\n", program);
    fprintf(stderr, "       with %d to %d brokers, and a multiple of %d partitions\n", FAILOVER_BROKERS_MIN,
            FAILOVER_BROKERS_MAX, FAILOVER_TOPIC_PARTITIONS);
    return 2;
}

/* Returns a number of cores with which a broker has that many serving loops by default. */
static long cores_for(long loops)
{
    return loops <= 4 ? 2 * loops : 8 * loops;
}

static int measure_failover(char **argv)
{
    struct sim_options o = sim_plain(1);
    char *range;
    long brokers = strtol(argv[2], NULL, 10), partitions = strtol(argv[3], NULL, 10);
    long loops = strtol(argv[4], &range, 10), loops_max = *range ? strtol(range + 1, NULL, 10) : loops;

    if (brokers < FAILOVER_BROKERS_MIN || brokers > FAILOVER_BROKERS_MAX || partitions < 1 ||
        partitions % FAILOVER_TOPIC_PARTITIONS != 0 || loops < 1 || loops_max < loops)
        return usage(argv[0]);
    o.cores = (struct sim_range){cores_for(loops), cores_for(loops_max) + 1};
    o.memory_max = INT64_C(16) << 30;
    struct sim *s = sim_new_with(&o);
    failover_measure(s, (int)brokers, (int)partitions);
    sim_drop(s);
    return 0;
}

int main(int argc, char **argv)
{
    bool print = argc > 1 && strcmp(argv[argc - 1], "-v") == 0;
    bool tallies = argc > 1 && strcmp(argv[argc - 1], "-t") == 0;
    int n = argc - print - tallies, failed = 0;
    uint64_t passed = 0;

    if (argc == 5 && strcmp(argv[1], "failover") == 0)
        return measure_failover(argv);
    if (n < 2 || n > 4)
        return usage(argv[0]);
    tally_share();
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct run run = {.row = &rows[i], .print = print, .program = argv[0]};
        run.seed = n > 2 ? strtoull(argv[2], NULL, 10) : 1;
        run.end = run.seed + strtoull(argv[1], NULL, 10);
        if (n < 4 || strcmp(argv[3], rows[i].name) == 0)
            failed += run_all(run, &passed);
    }
    if (tallies)
        tally_print();
    printf("%llu passed, %d failed\n", (unsigned long long)passed, failed);
    return failed != 0 || passed == 0;
}
