#include "broker/data/replica/floods.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/storage/flood_watch.h"
#include "log/producers/marker.h"

/* A follower's report counts for this long. That covers a restart, after which the follower would have to
 * copy all that the flooder has written meanwhile. But a broker that is gone must not stop a topic for
 * good. */
enum { FOLLOWER_REPORT_MS = 5 * 60 * 1000 };

/* One follower is enough to remember. If its disk gets room while that of another follower has none, the
 * other follower reports that again with its next fetch. */
void partition_note_follower_space(struct partition *p, int32_t follower, bool lacks_space)
{
    if (lacks_space)
        p->flood = (struct partition_flood){follower, partitions_now_ms(p->all) + FOLLOWER_REPORT_MS};
    else if (p->flood.follower == follower)
        p->flood.until_ms = 0;
}

static bool has_follower_without_room(const struct partition *p)
{
    if (partitions_now_ms(p->all) >= p->flood.until_ms)
        return false;
    return replication_follower(&p->rep, p->flood.follower) &&
           config_bool(p->all->owner->config, C_log_flood_protection_enable);
}

/* Returns false for the retry of a stored batch, and for a batch that the log will refuse anyway. */
static bool would_be_stored(const struct partition *p, struct slice batch)
{
    struct batch_view v;
    struct producer_batch b;
    struct producer_past past;

    if (batch_view(batch, &v) != E_OK || v.producer_id < 0)
        return true;
    producer_batch_from_view(&v, &b);
    return producers_check(log_producers(p->log), &b, FROM_CLIENT, &past) == E_OK;
}

int32_t partition_broker_without_room(const struct partition *p, struct slice batch)
{
    int32_t broker = -1;

    if (open_log_lacks_space(p->open))
        broker = p->rep.self;
    else if (has_follower_without_room(p))
        broker = p->flood.follower;
    return broker >= 0 && would_be_stored(p, batch) ? broker : -1;
}

void partition_note_writer(struct partition *p, struct account *user, size_t bytes)
{
    open_log_note_writer(p->open, user, bytes);
}
