#include "tally.h"
#include "base/check.h"
#include "base/cover.h"
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

enum { MARKS_MAX = 1024 };

static const char *const tally_names[] = {
#define TALLY(name) #name,
#include "tally.def"
#undef TALLY
};

/* Shared with the child processes, which run one at a time. NULL: nothing is counted. */
static struct counts {
    uint64_t tallies[TALLIES];
    struct {
        const char *name; /* a literal, so it has the same address in each process */
        uint64_t reached;
    } marks[MARKS_MAX];
} * counts;

void tally_share(void)
{
    counts = mmap(NULL, sizeof(*counts), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ASSERT(counts != MAP_FAILED);
}

void tally_add(enum tally t, uint64_t n)
{
    if (counts)
        counts->tallies[t] += n;
}

void cover_reached(const char *name)
{
    int i = 0;

    if (!counts)
        return;
    while (counts->marks[i].name && strcmp(counts->marks[i].name, name) != 0)
        i++;
    ASSERT(i + 1 < MARKS_MAX);
    counts->marks[i].name = name;
    counts->marks[i].reached++;
}

uint64_t tally_of_mark(const char *name)
{
    for (int i = 0; counts->marks[i].name; i++)
        if (strcmp(counts->marks[i].name, name) == 0)
            return counts->marks[i].reached;
    return 0;
}

void tally_print(void)
{
    for (int i = 0; i < TALLIES; i++)
        printf("tally %-50s %12llu\n", tally_names[i], (unsigned long long)counts->tallies[i]);
    for (int i = 0; counts->marks[i].name; i++)
        printf("cover %-50s %12llu\n", counts->marks[i].name, (unsigned long long)counts->marks[i].reached);
}
