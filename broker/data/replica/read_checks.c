#include "broker/data/replica/read_checks.h"
#include "broker/data/replica/partitions_internal.h"

enum {
    PERIOD_NS = NS_PER_S,
    CHECK_BYTES = 1 << 20,  /* the usual size of a fetch */
    SEARCH_BYTES = 16 << 10 /* finding the first batch counts as reading this much */
};

void partition_check_batches(struct partitions *ps, struct partition *p, int64_t offset)
{
    const int64_t bytes = SEARCH_BYTES + log_check_batches(p->log, offset, CHECK_BYTES);

    /* The more the check has read, the longer the loop waits before its next check. */
    ps->read_checks.next_check_ns = loop_now(ps->owner->loop) + bytes * (NS_PER_S / READ_CHECK_BYTES_PER_S);
}

void partition_check_if_refetched(struct partitions *ps, struct partition *p, enum watch_kind reader,
                                  int64_t offset)
{
    struct partition_read_checks *c = &p->read_checks[reader];
    const int64_t now = loop_now(ps->owner->loop);

    if (now >= c->period_end_ns) {
        c->refetched_below = c->fetched_below;
        c->period_end_ns = now + PERIOD_NS;
    }
    if (offset >= c->fetched_below)
        c->fetched_below = offset + 1;
    if (offset < c->refetched_below && now >= ps->read_checks.next_check_ns) {
        c->refetched_below = 0; /* this period has had its check */
        partition_check_batches(ps, p, offset);
    }
}
