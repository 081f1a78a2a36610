/* What the tools and the status page make of the balancer's report. */
#include "cluster/balancer_status.h"
#include "cluster/diagnosis.h"
#include "proto/schema/BalancerStatus.h"
#include "tests/check.h"

/* The report keeps its bytes. Its moves and pauses are no findings, and an obstacle is one only while the balancer is on. */
TEST(balancer_status, warns_only_of_an_obstacle)
{
    static const char golden[] = "\3on\1"                               /* Mode, Leaving */
                                 "\2\2t\0\0\0\0\0\0\0\1\0\0\0\4\4why\0" /* t-0 moves from 1 to 4 */
                                 "\0\0\0\0\0\0\0\5\0\0\0\0\0\0\0\6"     /* AgeMs, Bytes */
                                 "\0\0\0\0\0\0\0\2\0"                   /* Copied */
                                 "\1\0\0\0\3"                           /* HasPlan, StepsLeft */
                                 "\0\0\0\0\0\0\0\x64\0\0\0\0\0\0\0\x0a" /* BytesLeft, BytesPerSecond */
                                 "\1\1\0";                              /* Pause, Obstacle */
    struct heap *heap = heap_new(true);
    struct arena a;

    arena_init(&a, heap, SIZE_MAX);
    CHECK(!balancer_status_decode(&a, slice_of(golden, sizeof(golden) - 2)));
    struct BalancerStatus s = *balancer_status_decode(&a, slice_of(golden, sizeof(golden) - 1));
    const struct view v = {.controller = 1, .moving = 1, .balancer = &s};
    CHECK(strcmp(balancer_status_summary(&a, &s), "3 steps and 100 B are left, about 10 s") == 0);
    s.pause = SLICE("a roll");
    CHECK(strcmp(balancer_status_summary(&a, &s), "3 steps and 100 B are left; paused: a roll") == 0);
    CHECK_EQ(diagnose(&a, &v, "").n, 0);
    s.obstacle = SLICE("too few brokers");
    const struct diagnosis d = diagnose(&a, &v, "");
    CHECK(diagnosis_worst(&d) == VERDICT_WARNING && strstr(d.v[0].what, "too few brokers"));
    s.mode = SLICE("propose");
    CHECK_EQ(diagnose(&a, &v, "").n, 0);
    arena_drop(&a);
    heap_drop(heap);
}
