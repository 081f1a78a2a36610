#include "broker/node/lease.h"

enum {
    ANY_METADATA = -1,
    METADATA_DELAY_MS = 500 /* rule 5: a loop has one to two times as long to get the controller's metadata */
};

void lease_init(struct lease *lease)
{
    *lease = (struct lease){.end_ms = INT64_MAX, .metadata_offset = ANY_METADATA};
}

static bool has_lost_patience(const struct lease *lease)
{
    return lease->missed_ms >= LEASE_PATIENCE_MS;
}

/* The offset is stored before the end, and lease_holds() loads the two in the opposite order. So a loop that
 * sees the new end also sees the new offset. */
void lease_renew(struct lease *lease, const struct lease_grant *grant, int64_t now_ms)
{
    const int64_t end_ms = grant->asked_ms + grant->length_ms;

    if (end_ms <= now_ms || end_ms <= lease->granted_end_ms)
        return;

    const bool had_ended = now_ms >= lease->granted_end_ms;
    const bool is_earlier_metadata_due = grant->asked_ms - lease->earlier.asked_ms >= METADATA_DELAY_MS;

    if (had_ended) { /* rule 2: the loops need this grant's metadata at once */
        atomic_store(&lease->metadata_offset, grant->metadata_offset);
        lease->earlier = *grant;
    } else if (is_earlier_metadata_due) { /* rule 5: this grant's metadata is demanded the next time */
        atomic_store(&lease->metadata_offset, lease->earlier.metadata_offset);
        lease->earlier = *grant;
    }
    atomic_store(&lease->end_ms, end_ms);
    lease->granted_end_ms = end_ms;
    lease->length_ms = grant->length_ms;
    lease->missed_ms = 0;
}

void lease_refuse(struct lease *lease)
{
    if (lease->length_ms == 0) /* rule 4 */
        return;
    atomic_store(&lease->end_ms, 0);
    lease->granted_end_ms = 0;
    lease->missed_ms = 0;
}

void lease_suspend(struct lease *lease, int64_t now_ms)
{
    atomic_store(&lease->suspended_until_ms, now_ms + LEASE_SUSPENSION_MS);
}

bool lease_tick(struct lease *lease, int64_t now_ms)
{
    const int64_t elapsed_ms = now_ms - lease->ticked_ms;
    const bool was_paused = elapsed_ms >= lease->length_ms;
    const bool was_missed = atomic_exchange(&lease->was_missed, false);
    const bool had_lost_patience = has_lost_patience(lease);

    lease->ticked_ms = now_ms;
    if (was_paused || !(was_missed || had_lost_patience))
        lease->missed_ms = 0;
    else
        lease->missed_ms += elapsed_ms;
    if (!has_lost_patience(lease))
        return false;
    /* The broker grants itself one lease after another, so that it still notices a pause. */
    atomic_store(&lease->suspended_until_ms, 0);
    atomic_store(&lease->metadata_offset, ANY_METADATA);
    atomic_store(&lease->end_ms, now_ms + lease->length_ms);
    return !had_lost_patience;
}

bool lease_holds(struct lease *lease, int64_t image_offset, int64_t now_ms)
{
    const bool is_running =
        now_ms >= atomic_load(&lease->suspended_until_ms) && now_ms < atomic_load(&lease->end_ms);

    if (is_running && image_offset >= atomic_load(&lease->metadata_offset))
        return true;
    atomic_store(&lease->was_missed, true);
    return false;
}
