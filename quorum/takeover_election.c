#include "quorum/takeover_election.h"

enum {
    /* For this many election timeouts a status stays valid, and nobody stands against a leader or a
     * candidate. */
    TIMEOUT_ELECTIONS = 2,
    /* Each failed election adds one election timeout, up to this many, so that slow disks get enough time. */
    ATTEMPTS_MAX = 10,
    /* The first election skips this many epochs. An absent controller may have told Kafka's brokers of a
     * later epoch than the others know, and those brokers never accept a lower one. */
    EPOCHS_SKIPPED = 1000,
    EPOCH_MAX = INT32_MAX - 2 * EPOCHS_SKIPPED
};

bool log_end_reaches(struct snapshot_id end, struct snapshot_id other)
{
    return end.epoch != other.epoch ? end.epoch > other.epoch : end.offset >= other.offset;
}

/* ---- the other controllers ---- */

static int find_peer(const struct takeover_election *e, int32_t node)
{
    for (int i = 0; i < e->n_peers; i++)
        if (e->peers[i].node == node)
            return i;
    return -1;
}

/* Returns the peer with this node id, which is added if it is new. Returns NULL if there are too many
 * peers. */
static struct takeover_peer *find_or_add_peer(struct takeover_election *e, int32_t node)
{
    const int at = find_peer(e, node);

    if (at >= 0)
        return &e->peers[at];
    if (e->n_peers >= NODES_MAX)
        return NULL;
    e->peers[e->n_peers] = (struct takeover_peer){.node = node};
    return &e->peers[e->n_peers++];
}

void election_set_address(struct takeover_election *e, int32_t node, enum address_state state)
{
    struct takeover_peer *p = find_or_add_peer(e, node);

    if (!p)
        return;
    /* A machine that ran weir and then falls silent has failed. It doesn't block, so the others go on without
     * it. */
    const bool has_failed = p->address == ADDRESS_HAS_WEIR && state == ADDRESS_SILENT;

    if (!has_failed)
        p->address = state;
}

/* Returns true if the operator has declared the node gone, with `weir migrate take-over`. */
static bool is_declared_gone(const struct takeover_election *e, int32_t node)
{
    for (int i = 0; i < e->permission.n_without; i++)
        if (e->permission.without[i] == node)
            return true;
    return false;
}

int32_t election_find_blocker(const struct takeover_election *e, enum address_state state)
{
    each (v, e->voters) {
        const int at = find_peer(e, v->node);
        const enum address_state found = at < 0 ? ADDRESS_SILENT : e->peers[at].address;
        const bool is_excused = state == ADDRESS_SILENT && is_declared_gone(e, v->node);

        if (v->node != e->node && !is_excused && found == state)
            return v->node;
    }
    return -1;
}

bool election_is_blocked(const struct takeover_election *e)
{
    return election_find_blocker(e, ADDRESS_HAS_KAFKA) >= 0 || election_find_blocker(e, ADDRESS_SILENT) >= 0;
}

/* ---- majorities ---- */

static bool is_voter(const struct takeover_election *e)
{
    return voters_index_by_directory(&e->voters, e->node, &e->directory_id) >= 0;
}

/* Returns the voter's status. Returns NULL unless that status is recent, and comes from the voter's recorded
 * directory (rule 4). */
static const struct takeover_status *find_status(const struct takeover_election *e, const struct voter *v,
                                                 int64_t now_ms)
{
    int at = find_peer(e, v->node);

    if (v->node == e->node)
        return is_voter(e) ? &e->own : NULL;
    if (at < 0 || e->peers[at].present_until_ms <= now_ms ||
        voters_index_by_directory(&e->voters, v->node, &e->peers[at].directory_id) < 0)
        return NULL;
    return &e->peers[at].status;
}

bool election_is_present(const struct takeover_election *e, const struct voter *v, int64_t now_ms)
{
    return find_status(e, v, now_ms) != NULL;
}

static bool could_vote_for_us(const struct takeover_election *e, const struct takeover_status *s)
{
    return log_end_reaches(e->own.end, s->end);
}

static bool has_voted_for_us(const struct takeover_election *e, const struct takeover_status *s)
{
    return s->epoch == e->own.epoch && s->voted == e->node;
}

static bool has_our_log(const struct takeover_election *e, const struct takeover_status *s)
{
    return s->end.epoch == e->own.epoch && s->end.offset == e->own.end.offset;
}

/* Returns true if a majority of the voters is present, with a status for which `holds` returns true. */
static bool holds_for_majority(const struct takeover_election *e, int64_t now_ms,
                               bool (*holds)(const struct takeover_election *,
                                             const struct takeover_status *))
{
    int n = 0;

    each (voter, e->voters) {
        const struct takeover_status *s = find_status(e, voter, now_ms);

        if (s && holds(e, s))
            n++;
    }
    return n > e->voters.n / 2;
}

/* ---- events ---- */

static void enter_epoch(struct takeover_election *e, int32_t epoch, bool may_vote)
{
    e->own = (struct takeover_status){.epoch = epoch, .voted = -1, .end = e->own.end};
    e->may_vote = may_vote;
}

void election_start(struct takeover_election *e, int32_t epoch)
{
    enter_epoch(e, epoch, false);
    e->attempts = 0;
    e->quiet_until_ms = e->stand_at_ms = 0;
}

static int64_t timeout_ms(const struct takeover_election *e)
{
    return (int64_t)(TIMEOUT_ELECTIONS + e->attempts) * e->election_ms;
}

void election_postpone(struct takeover_election *e, int64_t now_ms)
{
    e->quiet_until_ms = now_ms + timeout_ms(e);
    e->stand_at_ms = 0;
}

void election_resign(struct takeover_election *e, int64_t now_ms)
{
    ASSERT(e->own.leads);
    enter_epoch(e, e->own.epoch, false);
    e->attempts = ATTEMPTS_MAX;
    election_postpone(e, now_ms);
}

static void vote_for(struct takeover_election *e, int32_t node, int64_t now_ms)
{
    ASSERT(e->may_vote && e->own.voted < 0); /* rule 2 */
    e->own.voted = node;
    e->may_vote = false;
    election_postpone(e, now_ms);
}

void election_receive(struct takeover_election *e, int32_t node, struct uuid directory_id,
                      const struct takeover_status *status, int64_t now_ms)
{
    struct takeover_peer *p = find_or_add_peer(e, node);

    if (!p)
        return;
    *p = (struct takeover_peer){node, ADDRESS_HAS_WEIR, directory_id, *status, now_ms + timeout_ms(e)};
    if (status->epoch > e->own.epoch)
        enter_epoch(e, status->epoch, true);
    if (status->epoch < e->own.epoch)
        return;
    if (status->leads) {
        election_postpone(e, now_ms);
        return;
    }
    const bool asks_for_votes = status->voted == node;
    const bool deserves_vote = asks_for_votes && log_end_reaches(status->end, e->own.end); /* rule 3 */

    if (deserves_vote && e->may_vote && election_find_blocker(e, ADDRESS_HAS_KAFKA) < 0)
        vote_for(e, node, now_ms);
}

/* Returns true if this node may stand for election now. A node stands only if it could win, so epochs don't
 * rise while the voters wait. */
static bool may_stand(const struct takeover_election *e, int64_t now_ms)
{
    if (!is_voter(e) && !e->was_voter)
        return false;
    if (election_is_blocked(e) || now_ms < e->quiet_until_ms)
        return false;
    if (e->own.end.offset == 0 || e->own.epoch >= EPOCH_MAX)
        return false;
    return holds_for_majority(e, now_ms, could_vote_for_us);
}

/* Returns how long this node waits before it stands for election. */
static int64_t choose_delay_ms(const struct takeover_election *e, uint32_t random)
{
    int64_t delay_ms = 0;

    if (!is_voter(e)) /* a former voter lets the others go first */
        delay_ms += timeout_ms(e);
    if (e->voters.n > 1) /* a random delay keeps the votes from being split */
        delay_ms += random % (timeout_ms(e) / TIMEOUT_ELECTIONS);
    return delay_ms;
}

enum election_result election_step(struct takeover_election *e, int64_t now_ms, uint32_t random)
{
    if (e->own.leads)
        return holds_for_majority(e, now_ms, has_our_log) ? ELECTION_COMMITTED : ELECTION_WAITS;
    if (e->own.voted == e->node && !election_is_blocked(e) &&
        holds_for_majority(e, now_ms, has_voted_for_us)) {
        e->own.leads = true;
        return ELECTION_WON;
    }
    if (!may_stand(e, now_ms)) {
        e->stand_at_ms = 0;
        return ELECTION_WAITS;
    }
    if (e->stand_at_ms == 0)
        e->stand_at_ms = now_ms + choose_delay_ms(e, random);
    if (now_ms < e->stand_at_ms)
        return ELECTION_WAITS;
    enter_epoch(e, e->own.epoch + (e->attempts == 0 ? EPOCHS_SKIPPED : 1), true);
    vote_for(e, e->node, now_ms);
    if (e->attempts < ATTEMPTS_MAX)
        e->attempts++;
    return ELECTION_STANDS;
}
