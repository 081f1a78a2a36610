#include "broker/data/replica/replication.h"
#include "base/check.h"
#include "base/cover.h"
#include "net/backoff.h"

enum {
    REFUSED_BACKOFF_MS = 500, /* rule 7: the first back-off after a refusal, which doubles */
    REFUSED_BACKOFF_MAX_MS = 4000,
    PROBATION_LAG_SHARE = 10, /* rule 6 */
    CONFIRMING_FETCHES = 2    /* see replication_confirm_end() */
};

/* A time that is longer ago than any lag limit, and that can be subtracted without an overflow. */
#define LONG_AGO_MS (INT64_MIN / 2)

void replication_init(struct replication *r, int32_t self, int64_t end, int64_t hw, int32_t lag_max_ms)
{
    *r = (struct replication){.self = self,
                              .leader = -1,
                              .previous_leader = -1,
                              .leader_epoch = -1,
                              .partition_epoch = -1,
                              .led_epoch = -1,
                              .end = end,
                              .hw = min(hw, end),
                              .min_isr = 1,
                              .lag_max_ms = lag_max_ms};
}

void replication_drop(struct replication *r, struct heap *h)
{
    heap_free(h, r->followers);
    r->followers = NULL;
    r->n = 0;
}

/* ---- queries ---- */

struct replica *replication_follower(const struct replication *r, int32_t id)
{
    for (int i = 0; i < r->n; i++)
        if (r->followers[i].id == id)
            return &r->followers[i];
    return NULL;
}

int replication_isr_size(const struct replication *r)
{
    int n = 1;

    for (int i = 0; i < r->n; i++)
        n += r->followers[i].in_isr;
    return n;
}

int64_t replication_low_watermark(const struct replication *r, int64_t log_start)
{
    int64_t low = log_start;

    for (int i = 0; i < r->n; i++)
        if (r->followers[i].active && r->followers[i].start < low)
            low = r->followers[i].start;
    return low;
}

int64_t replication_unacknowledged_offset(const struct replication *r, int64_t offset)
{
    const int64_t harmless = r->hw < r->epoch_start ? r->hw : r->epoch_start - 1;

    return min(offset, harmless);
}

/* Returns true if the follower's broker is active, and is still the process that has fetched (rule 4). A
 * follower that has restarted since its fetch may have lost records. */
static bool may_join_isr(const struct replica *f)
{
    return f->active && f->broker_epoch >= 0 && f->broker_epoch == f->image_epoch;
}

static bool is_caught_up(const struct replication *r, const struct replica *f, int64_t now_ms)
{
    return f->end == r->end || now_ms - f->caught_up_ms <= r->lag_max_ms;
}

/* Returns true if the follower has left the ISR, but the controller still believes that it has all committed
 * records (rule 8). */
static bool is_witness_outside_isr(const struct replica *f)
{
    return f->witness && !f->in_isr && !f->released;
}

bool replication_awaits_release(const struct replication *r)
{
    for (int i = 0; i < r->n; i++)
        if (is_witness_outside_isr(&r->followers[i]))
            return r->role == ROLE_LEADER && replication_enough(r);
    return false;
}

/* ---- the high watermark ---- */

/* Returns true if the controller has removed or refused the follower, and the follower hasn't shown yet that
 * it is quick enough to hold up writes again (rule 6). */
static bool is_on_probation(const struct replica *f, int64_t now_ms)
{
    return f->probation_ms > 0 &&
           now_ms - f->caught_up_ms >= (now_ms - f->probation_ms) / PROBATION_LAG_SHARE;
}

/* Returns true if a record is committed only once this follower has it (rule 2). A follower that is about to
 * join the ISR counts too. Otherwise the high watermark of a busy leader would always be ahead of that
 * follower, which could then never join. */
static bool hw_waits_for(const struct replication *r, const struct replica *f, int64_t now_ms)
{
    if (f->in_isr || f->proposed || is_witness_outside_isr(f))
        return true;
    if (r->is_handing_over)
        return false;
    return may_join_isr(f) && !is_on_probation(f, now_ms) && is_caught_up(r, f, now_ms);
}

/* Returns true if the follower is in the ISR, or may be at any moment because the leader has proposed it. */
static bool may_be_in_isr(const struct replica *f)
{
    return f->in_isr || f->proposed;
}

bool replication_commits_alone(const struct replication *r, int64_t now_ms)
{
    for (int i = 0; i < r->n; i++)
        if (hw_waits_for(r, &r->followers[i], now_ms))
            return false;
    return r->role == ROLE_LEADER && replication_enough(r) && !r->owes_epoch;
}

bool replication_has_committed(const struct replication *r, int32_t leader_epoch, int64_t offset)
{
    if (r->role == ROLE_LEADER && leader_epoch == r->leader_epoch)
        return offset < r->hw;
    return leader_epoch == r->led_epoch && offset < r->led_hw;
}

bool replication_is_drained(const struct replication *r, int64_t log_end, uint64_t fenced)
{
    bool is_hw_stopped = !replication_enough(r); /* by rule 5, or by a fenced follower */

    if (r->hw >= log_end)
        return true;
    for (int i = 0; i < r->n; i++) {
        const struct replica *f = &r->followers[i];

        if (f->end >= log_end || !(may_be_in_isr(f) || is_witness_outside_isr(f)))
            continue;
        if (!(fenced >> i & 1))
            return false;
        is_hw_stopped = true;
    }
    return is_hw_stopped;
}

bool replication_awaits_first_fetch(const struct replication *r, int64_t wait_ms, int64_t now_ms)
{
    for (const struct replica *f = r->followers; f < r->followers + r->n; f++) {
        const bool is_missing = f->in_isr && f->broker_epoch < 0 && f->id != r->previous_leader;

        /* Before a follower's first fetch, caught_up_ms is the beginning of the epoch: see new_follower(). */
        if (is_missing && now_ms - f->caught_up_ms < wait_ms)
            return true;
    }
    return false;
}

/* Raises a leader's high watermark as far as rules 2, 5 and 9 allow. Returns true if it has risen. */
static bool hw_advance(struct replication *r, int64_t now_ms)
{
    const int64_t tiered = min(r->tiered_end, r->end);
    int64_t to = replication_enough(r) && !r->owes_epoch ? r->end : r->hw;

    if (r->role != ROLE_LEADER)
        return false;
    for (int i = 0; i < r->n; i++)
        if (r->followers[i].end < to && hw_waits_for(r, &r->followers[i], now_ms))
            to = r->followers[i].end;
    to = max(to, tiered);
    if (to <= r->hw)
        return false;
    ASSERT(to <= r->end); /* rule 1 */
    r->hw = to;
    return true;
}

/* ---- events ---- */

/* Begins the follower's probation (rule 6) at `from_ms`, which is the end of its back-off. So the high
 * watermark waits only for a follower that can be proposed. The follower's last fetch is forgotten, because
 * an unhealthy follower may not fetch again for a long time. */
static void begin_probation(struct replica *f, int64_t from_ms)
{
    f->probation_ms = from_ms;
    f->broker_epoch = -1;
}

/* Applies `now`, which is what the metadata says about the follower `f`. */
static void update_follower(const struct replication *r, struct replica *f, const struct replica *now,
                            int64_t now_ms)
{
    const bool removed_by_controller =
        f->in_isr && f->proposed && !now->in_isr; /* the leader didn't ask for it */

    /* Earlier refusals say nothing about a follower whose state has changed. */
    if (f->in_isr != now->in_isr || f->active != now->active || f->image_epoch != now->image_epoch) {
        f->probation_ms = f->retry_ms = 0;
        f->refusals = 0;
    }
    /* A follower that has restarted or was fenced has to catch up again before the high watermark waits for it.
     * Its disk may be full now, or its machine overloaded. */
    if ((f->image_epoch != now->image_epoch || !now->active) && !now->in_isr) {
        if (f->end >= 0)
            COVER(restarted_follower_catches_up_again);
        f->caught_up_ms = LONG_AGO_MS;
        f->leader_end = INT64_MAX;
        f->dropped_at = -1;
    }
    if (removed_by_controller && now->active) {
        COVER(controller_removes_a_running_follower);
        begin_probation(f, now_ms + REFUSED_BACKOFF_MS);
    }
    f->in_isr = now->in_isr;
    f->witness = now->witness;
    f->active = now->active;
    f->image_epoch = now->image_epoch;
    if (!r->proposing)
        f->proposed = now->in_isr;
}

/* Returns the state of a follower that hasn't fetched in this leader epoch. A member of the ISR counts as
 * caught up, which gives it replica.lag.time.max.ms to begin fetching. `was_in_isr` comes from the previous
 * epoch, so that rule 6 also covers a leader that has given way. */
static struct replica new_follower(const struct replica *now, bool was_in_isr, int64_t now_ms)
{
    return (struct replica){.id = now->id,
                            .in_isr = was_in_isr,
                            .proposed = was_in_isr,
                            .broker_epoch = -1,
                            .end = -1,
                            .start = -1,
                            .dropped_at = -1,
                            .leader_end = INT64_MAX,
                            .caught_up_ms = now->in_isr ? now_ms : LONG_AGO_MS};
}

/* Replaces r->followers by the replicas of the metadata. What the leader knows of a follower lasts for one
 * leader epoch. */
static void update_followers(struct replication *r, struct heap *h, const struct replication_state *s,
                             bool new_epoch, int64_t now_ms)
{
    struct replica *followers = heap_array(h, struct replica, s->n + 1);

    for (int i = 0; i < s->n; i++) {
        const struct replica *now = &s->replicas[i];
        const struct replica *known = replication_follower(r, now->id);

        if (known && !new_epoch)
            followers[i] = *known;
        else
            followers[i] = new_follower(now, known && known->in_isr, now_ms);
        update_follower(r, &followers[i], now, now_ms);
        /* The back-off ends, because min.insync.replicas may need the follower now (rule 7). */
        if (s->partition_epoch > r->partition_epoch)
            followers[i].retry_ms = 0;
    }
    heap_free(h, r->followers);
    r->followers = followers;
    r->n = s->n;
}

static enum partition_role role_in(const struct replication_state *s, int32_t self)
{
    if (s->leader == self)
        return ROLE_LEADER;
    return s->leader >= 0 && s->is_replica ? ROLE_FOLLOWER : ROLE_NONE;
}

bool replication_apply_state(struct replication *r, struct heap *h, const struct replication_state *s,
                             int64_t now_ms)
{
    const enum partition_role role = role_in(s, r->self);
    /* Another leader counts as a new epoch, because an image may keep the number (metadata/image.h). */
    const bool new_epoch = s->leader_epoch != r->leader_epoch || s->leader != r->leader;
    const bool changed = new_epoch || role != r->role;

    if (s->leader_epoch < r->leader_epoch || s->partition_epoch < r->partition_epoch)
        return false;
    if (changed && r->role == ROLE_LEADER) {
        r->led_epoch = r->leader_epoch;
        r->led_hw = r->hw;
    }
    if (new_epoch || s->partition_epoch > r->partition_epoch) {
        r->proposing = false;
        r->release_retry_ms = 0;
    }
    update_followers(r, h, s, new_epoch, now_ms);
    if (role == ROLE_LEADER && new_epoch)
        r->epoch_start = s->log_end;
    if (new_epoch)
        r->end_asked = INT64_MAX;
    r->is_handing_over = false;
    r->in_isr = s->in_isr;
    r->tiered_end = s->tiered_end;
    r->owes_epoch = s->owes_epoch && role == ROLE_LEADER && s->n > 0;
    r->role = role;
    if (s->leader != r->leader)
        r->previous_leader = r->leader;
    r->leader = s->leader;
    r->leader_epoch = s->leader_epoch;
    r->partition_epoch = s->partition_epoch;
    r->min_isr = min(s->min_isr, s->n + 1);
    (void)hw_advance(r, now_ms);
    return changed;
}

void replication_begin_handover(struct replication *r)
{
    ASSERT(r->role == ROLE_LEADER);
    r->is_handing_over = true;
}

void replication_follow_next_epoch(struct replication *r)
{
    ASSERT(r->role == ROLE_FOLLOWER);
    r->leader_epoch++;
}

void replication_on_epoch_stored(struct replication *r)
{
    r->owes_epoch = false;
}

bool replication_set_log_end(struct replication *r, int64_t end, int64_t now_ms)
{
    ASSERT(end >= r->end || r->role != ROLE_LEADER);
    r->end = end;
    if (r->hw > end) { /* after an unclean election a follower may have had more than the new leader */
        COVER(high_watermark_falls_with_the_end);
        r->hw = end;
    }
    return hw_advance(r, now_ms);
}

bool replication_on_follower_fetch(struct replication *r, struct replica *f, int64_t broker_epoch,
                                   int64_t log_start, int64_t offset, int64_t now_ms)
{
    ASSERT(r->role == ROLE_LEADER);
    /* A follower of a busy leader may never reach the log's end. But if the follower has reached the end that
     * the log had at its previous fetch, it counts as caught up at that time. */
    if (offset >= r->end)
        f->caught_up_ms = now_ms;
    else if (offset >= f->leader_end && f->fetched_ms > f->caught_up_ms)
        f->caught_up_ms = f->fetched_ms;
    f->broker_epoch = broker_epoch;
    f->start = log_start;
    f->end = offset;
    f->leader_end = r->end;
    f->fetched_ms = now_ms;
    if (f->fetches_owed > 0)
        f->fetches_owed--;
    return hw_advance(r, now_ms);
}

bool replication_follow_leader_hw(struct replication *r, int64_t leader_hw)
{
    int64_t to = min(leader_hw, r->end);

    ASSERT(r->role != ROLE_LEADER);
    if (to <= r->hw)
        return false;
    r->hw = to;
    return true;
}

/* ---- the end of the log ---- */

static bool awaits_fetches(const struct replication *r)
{
    for (int i = 0; i < r->n; i++)
        if (may_be_in_isr(&r->followers[i]) && r->followers[i].fetches_owed > 0)
            return true;
    return false;
}

bool replication_confirm_end(struct replication *r, int64_t offset, int64_t valid_ms, int64_t now_ms)
{
    ASSERT(r->role == ROLE_LEADER);
    if (offset < r->end_asked || now_ms - r->end_asked_ms > valid_ms) {
        r->end_asked = offset;
        r->end_asked_ms = now_ms;
        for (int i = 0; i < r->n; i++)
            r->followers[i].fetches_owed = CONFIRMING_FETCHES;
    }
    return replication_enough(r) && !awaits_fetches(r);
}

/* ---- the ISR ---- */

/* Returns true if the follower was dropped for its lag, and has copied nothing since (rule 4). Such a
 * follower may hold the high watermark at its own end, and so has always reached the high watermark. Without
 * this rule it would join the ISR, and be dropped again, over and over. */
static bool stands_still(const struct replication *r, const struct replica *f, int64_t now_ms)
{
    return f->end == f->dropped_at && !is_caught_up(r, f, now_ms);
}

/* A member stays as long as it keeps up. Any other follower joins by rule 4. */
static bool belongs_in_isr(const struct replication *r, const struct replica *f, int64_t now_ms)
{
    if (f->in_isr)
        return is_caught_up(r, f, now_ms);
    const bool has_committed_records = f->end >= r->hw && f->end >= r->epoch_start;

    return may_join_isr(f) && has_committed_records && !stands_still(r, f, now_ms);
}

/* Returns true if the leader should propose its ISR even if nothing has changed (rule 8): either to release a
 * witness, or because the metadata still lists a witness that was released. */
static bool is_release_due(const struct replication *r, int64_t now_ms)
{
    if (replication_awaits_release(r))
        return now_ms >= r->release_retry_ms;
    for (int i = 0; i < r->n; i++)
        if (r->followers[i].witness && r->followers[i].released)
            return replication_enough(r) && now_ms - r->proposed_ms >= r->lag_max_ms / 2;
    return false;
}

/* Returns true if the leader may propose nothing, because it owes its epoch (rule 3). But if its disk can't
 * store the epoch, the leader admits a follower that could take over. */
static bool awaits_stored_epoch(const struct replication *r, int64_t now_ms)
{
    for (int i = 0; i < r->n && r->cannot_store_epoch; i++) {
        const struct replica *f = &r->followers[i];
        const bool could_join = !f->in_isr && now_ms >= f->retry_ms && belongs_in_isr(r, f, now_ms);

        if (could_join)
            return false;
    }
    return r->owes_epoch;
}

/* Remembers where each lagging follower stands when the leader is about to shrink the ISR, for
 * stands_still(). The lagging followers outside the ISR count as dropped too, because they would be no better
 * in the member's place. */
static void note_dropped_followers(struct replication *r, int64_t now_ms)
{
    bool has_lagging_member = false;

    for (int i = 0; i < r->n; i++)
        has_lagging_member |= r->followers[i].in_isr && !is_caught_up(r, &r->followers[i], now_ms);
    for (int i = 0; i < r->n && has_lagging_member; i++)
        if (!is_caught_up(r, &r->followers[i], now_ms))
            r->followers[i].dropped_at = r->followers[i].end;
}

bool replication_propose_isr(struct replication *r, int64_t now_ms)
{
    if (r->role != ROLE_LEADER || r->proposing || awaits_stored_epoch(r, now_ms))
        return false;
    note_dropped_followers(r, now_ms);
    for (int i = 0; i < r->n; i++) {
        struct replica *f = &r->followers[i];
        const bool is_in_back_off = now_ms < f->retry_ms;
        const bool is_kept_out = f->is_barred && !f->in_isr;

        f->proposed = is_in_back_off || is_kept_out ? f->in_isr : belongs_in_isr(r, f, now_ms);
        r->proposing |= f->proposed != f->in_isr;
        f->released &= !f->proposed;
    }
    r->proposing |= is_release_due(r, now_ms);
    if (r->proposing)
        r->proposed_ms = now_ms;
    return r->proposing;
}

void replication_release_witness(struct replication *r, struct replica *f, int size)
{
    f->released |= size >= r->min_isr && !f->in_isr && !f->proposed;
}

bool replication_repeats_proposal(const struct replication *r)
{
    for (int i = 0; i < r->n; i++)
        if (r->followers[i].proposed != r->followers[i].in_isr && r->followers[i].refusals == 0)
            return false;
    return true;
}

void replication_on_proposal_refused(struct replication *r, int64_t now_ms)
{
    r->proposing = false;
    r->release_retry_ms = now_ms + REFUSED_BACKOFF_MS;
    for (int i = 0; i < r->n; i++) {
        struct replica *f = &r->followers[i];

        if (f->proposed == f->in_isr)
            continue;
        /* The controller may have refused only this follower's change, so a release needn't wait. */
        r->release_retry_ms = 0;
        f->proposed = f->in_isr;
        f->retry_ms = now_ms + backoff_ms(f->refusals++, REFUSED_BACKOFF_MS, REFUSED_BACKOFF_MAX_MS);
        if (!f->in_isr)
            begin_probation(f, f->retry_ms);
    }
}
