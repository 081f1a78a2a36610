#include "quorum/peers.h"

enum {
    TIMEOUT_ELECTIONS = 2, /* a node counts as absent after this many election timeouts of silence */
    BULK_BYTES = 1 << 16,  /* an append of this size to a lagging follower counts as large */
    BULK_WAIT_MS = 2000    /* how long the next large append waits for the response to the previous one */
};

/* ---- identities ---- */

static struct peer peer_new(int32_t server, bool dead)
{
    return (struct peer){.server = server,
                         .dead = dead,
                         .end_at_last_response = INT64_MAX,
                         .progress = {.end = -1, .heard_ms = -1, .caught_up_ms = -1}};
}

/* Call this for a voter `v` that was just added. If the voter's node has earlier reported another directory
 * id than the configuration has, that id is suspended: the node may have reported its new id only to other
 * voters. If the node fetches with the suspended id, the configuration is outdated, and that id counts
 * again. */
static void suspend_former_directory(struct peers *p, const struct voter *v)
{
    if (uuid_is_zero(v->directory_id))
        return;
    for (int i = 0; i < NODES_MAX; i++)
        if (p->nodes[i].id == v->node && !uuid_eq(p->nodes[i].directory_id, v->directory_id))
            p->nodes[i].is_suspended = true;
}

static const struct peer *find_peer(const struct peer peers[VOTERS_MAX], int32_t server)
{
    for (int i = 0; i < VOTERS_MAX; i++)
        if (peers[i].server == server)
            return &peers[i];
    return NULL;
}

bool peers_update(struct peers *p)
{
    const struct voters *v = &p->core->voters.now;
    const bool elected = core_leads(p->core) && p->led != core_epoch(p->core);
    const bool had_peers = p->v[0].server > 0;
    struct peer before[VOTERS_MAX];

    memcpy(before, p->v, sizeof(before));
    memset(p->v, 0, sizeof(p->v));
    for (int i = 0; i < v->n; i++) {
        const struct peer *known = find_peer(before, v->v[i].server_id);

        /* A new leader forgets the progress that it knew in an earlier epoch, but not which nodes are
         * dead. */
        if (known && !elected)
            p->v[i] = *known;
        else
            p->v[i] = peer_new(v->v[i].server_id, known && known->dead);
        if (!known && had_peers)
            suspend_former_directory(p, &v->v[i]);
    }
    if (elected) {
        p->led = core_epoch(p->core);
        p->elected_ns = loop_now(p->env->control);
    }
    return elected;
}

int32_t peers_node(const struct peers *p, int32_t server)
{
    const struct voters *known[] = {&p->core->voters.now, &p->core->voters.before};

    for (int i = 0; i < 2; i++) {
        int at = voters_index_by_server(known[i], server);

        if (at >= 0)
            return known[i]->v[at].node;
    }
    return p->unknown.server_id == server ? p->unknown.node : -1;
}

bool peers_set_directory(struct peers *p, int32_t node, const struct uuid *id, enum directory_source source)
{
    const int voter = voters_index_by_node(&p->core->voters.now, node);
    int at = 0; /* the node's slot, or the first free slot, or else the last slot */

    while (at < NODES_MAX - 1 && p->nodes[at].id != node && !uuid_is_zero(p->nodes[at].directory_id))
        at++;
    const bool is_known = p->nodes[at].id == node && uuid_eq(p->nodes[at].directory_id, *id);

    if (is_known && !p->nodes[at].is_suspended)
        return false;
    if (!is_known && source == DIRECTORY_FROM_FETCH) /* a fetch can only confirm a suspended id */
        return false;
    p->nodes[at].is_suspended = false;
    p->nodes[at].id = node;
    p->nodes[at].directory_id = *id;
    if (voter >= 0 && peers_directory_differs(p, voter)) /* the disk that had caught up is gone */
        p->v[voter].progress.caught_up_ms = -1;
    return true;
}

struct uuid peers_directory(const struct peers *p, int32_t node)
{
    if (node == p->env->settings.node_id)
        return p->env->settings.directory_id;
    for (int i = 0; i < NODES_MAX; i++)
        if (p->nodes[i].id == node && !p->nodes[i].is_suspended)
            return p->nodes[i].directory_id;
    return (struct uuid){0};
}

bool peers_directory_differs(const struct peers *p, int voter)
{
    const struct voter *v = &p->core->voters.now.v[voter];
    struct uuid reported = peers_directory(p, v->node);

    return !uuid_is_zero(v->directory_id) && !uuid_is_zero(reported) && !uuid_eq(v->directory_id, reported);
}

void peers_set_dead(struct peers *p, int32_t node, bool dead)
{
    int voter = voters_index_by_node(&p->core->voters.now, node);

    if (voter >= 0)
        p->v[voter].dead = dead;
}

int64_t peers_timeout_ns(const struct peers *p)
{
    return (int64_t)TIMEOUT_ELECTIONS * p->env->settings.election_ms * NS_PER_MS;
}

void peers_describe_voters(const struct peers *p, const struct voters *v, struct quorum_view *out)
{
    out->n_voters = v->n;
    out->kraft_version = v->kraft_version;
    for (int i = 0; i < v->n; i++) {
        out->voters[i] = v->v[i].node;
        out->progress[i] = p->v[i].progress;
        out->progress[i].directory_id = v->v[i].directory_id;
        out->progress[i].votes = v->v[i].role == VOTER_VOTES;
    }
}

/* ---- checking senders ---- */

bool peers_check_sender(struct peers *p, int32_t node, int32_t server)
{
    int voter = voters_index_by_server(&p->core->voters.now, server);

    if (voter < 0) {
        /* The sender is remembered, so that a response finds its node. */
        p->unknown = (struct voter){.server_id = server, .node = node};
        return server > 0;
    }
    if (p->core->voters.now.v[voter].node != node || peers_directory_differs(p, voter))
        return false;
    p->v[voter].dead = false;
    return true;
}

bool peers_is_trusted(const struct peers *p, int32_t server)
{
    const struct voters_log *l = &p->core->voters;

    if (voters_index_by_server(&l->now, server) >= 0 || voters_index_by_server(&l->before, server) >= 0)
        return true;
    /* A server that is in neither of the last two configurations may never have been a voter. But perhaps the
     * configuration that adds that server just hasn't arrived here. So the server is trusted if this node
     * follows it, or has had no leader for a while. */
    return core_leader(p->core) == server || peers_is_long_leaderless(p);
}

/* ---- the leader ---- */

/* Keeps the time without a leader from growing while this node leads. After a start, that time begins with
 * the first tick. */
void peers_tick(struct peers *p)
{
    if (core_leads(p->core) || p->leader_ns == 0)
        p->leader_ns = loop_now(p->env->control);
}

void peers_note_append(struct peers *p, int32_t node, int32_t epoch, uint64_t commit, int64_t inquiry)
{
    p->leader_ns = loop_now(p->env->control);
    p->leader.inquiry = inquiry;
    if (epoch == p->leader.epoch)
        return;
    p->leader.node = node;
    p->leader.epoch = epoch;
    p->leader.first_commit = commit;
}

int32_t peers_leader(const struct peers *p)
{
    /* After a candidate has raised the epoch, the library still returns the leader of the epoch before. */
    return core_leader(p->core) > 0 && p->leader.epoch == core_epoch(p->core) ? p->leader.node : -1;
}

bool peers_is_long_leaderless(const struct peers *p)
{
    return !core_leads(p->core) && p->leader_ns > 0 &&
           loop_now(p->env->control) - p->leader_ns >= peers_timeout_ns(p);
}

/* Returns true if the leader's process has ended, and this is the live voter with the lowest id. This node's
 * log must be on disk first, because a candidate's log counts only as far as it is stored. */
bool peers_should_replace_leader(const struct peers *p)
{
    const struct voters *v = &p->core->voters.now;
    int leader = voters_index_by_node(v, peers_leader(p));

    if (leader < 0 || !p->v[leader].dead || p->core->stored < core_last_index(p->core))
        return false;
    for (int i = 0; i < v->n; i++)
        if (!p->v[i].dead && v->v[i].role == VOTER_VOTES && v->v[i].server_id < p->core->server_id)
            return false;
    return true;
}

/* Call this after the core has handled the request. Returns true if the candidate's log is shorter than this
 * node's, and the candidate can't win without this node's vote. The former leader wouldn't vote for the
 * candidate either, because the leader's log is at least as long as this node's. */
bool peers_should_replace_candidate(const struct peers *p, const struct raft_request_vote *request)
{
    const struct core *c = p->core;
    const struct voters *v = &c->voters.now;
    const raft_term last_epoch = (raft_term)core_position_after(c, core_last_index(c)).epoch;
    const bool ends_in_older_epoch = request->last_log_term < last_epoch;
    const bool ends_earlier_in_epoch =
        request->last_log_term == last_epoch && request->last_log_index < core_last_index(c);
    /* disrupt_leader means that the candidate has stood at once, because the leader is dead or has handed
     * over. */
    const bool is_early_election = !request->pre_vote && request->disrupt_leader;

    if (!ends_in_older_epoch && !ends_earlier_in_epoch)
        return false;
    if (!is_early_election || (int32_t)request->term != core_epoch(c))
        return false;
    if (core_voted(c) != 0 || peers_leader(p) >= 0)
        return false;
    int possible_votes = 0;

    for (int i = 0; i < v->n; i++) {
        const bool can_vote = v->v[i].role == VOTER_VOTES && !p->v[i].dead;
        const bool would_refuse = v->v[i].server_id == c->server_id || v->v[i].node == p->leader.node;

        if (can_vote && !would_refuse)
            possible_votes++;
    }
    return possible_votes <= voters_count_voting(v) / 2;
}

/* ---- the followers ---- */

/* Updates what this leader knows of a voter from that voter's response `r` to an append. The times follow
 * Kafka's rules, because DescribeQuorum shows them. */
void peers_note_response(struct peers *p, int voter, const struct raft_append_entries_result *r,
                         bool on_reserve, int64_t inquiry)
{
    const struct entries *log = &p->core->log;
    struct peer *peer = &p->v[voter];
    struct quorum_progress *progress = &peer->progress;
    int64_t now_ms = io_wall_ms(p->env->io);
    /* A new voter has caught up only when it has the entry that gives it its vote. */
    const int64_t goal = p->core->voters.now.v[voter].role == VOTER_VOTES ? entries_end(log) : INT64_MAX;

    const bool names_entry_in_memory =
        r->last_log_index + 1 >= log->first && r->last_log_index < entries_next(log);

    if (r->rejected == 0 && names_entry_in_memory) {
        progress->end = entries_offset(log, r->last_log_index + 1);
        /* Under steady appends, a voter never reaches the current end. But if the voter has reached what was
         * the end at its previous response, it counts as caught up at that time. */
        if (progress->end >= goal)
            progress->caught_up_ms = now_ms;
        else if (progress->end >= peer->end_at_last_response && progress->heard_ms > progress->caught_up_ms)
            progress->caught_up_ms = progress->heard_ms;
    }
    progress->heard_ms = now_ms;
    peer->end_at_last_response = goal;
    peer->responded_ns = loop_now(p->env->control);
    peer->bulk_until_ns = 0;
    peer->on_reserve = on_reserve;
    if (inquiry > peer->confirmed && inquiry <= p->inquiry)
        peer->confirmed = inquiry;
}

bool peers_is_responsive(const struct peers *p, int voter)
{
    const struct peer *peer = &p->v[voter];

    if (peer->server == p->core->server_id)
        return true;
    return !peer->dead && peer->responded_ns > 0 &&
           loop_now(p->env->control) - peer->responded_ns <= peers_timeout_ns(p);
}

bool peers_is_first_response_pending(const struct peers *p)
{
    bool awaited = false;

    for (int i = 0; i < p->core->voters.now.n; i++)
        awaited |= p->v[i].server != p->core->server_id && !p->v[i].dead && p->v[i].responded_ns == 0;
    return awaited &&
           loop_now(p->env->control) - p->elected_ns < (int64_t)p->env->settings.election_ms * NS_PER_MS;
}

/* The library sends all missing entries, and repeats them with each heartbeat. This limits an append to one
 * entry if it is a repetition, or if it is unknown where the voter's log matches. Otherwise, on a slow
 * connection, responses would always refer to older appends, and the library would never find the match. A
 * large entry is repeated only after a delay, so that copies don't pile up. */
uint64_t peers_limit_append(struct peers *p, int voter, uint64_t first, uint64_t end)
{
    struct peer *peer = &p->v[voter];
    bool is_probing = peer->probed == first || core_match(p->core, peer->server) == 0;
    int64_t now = loop_now(p->env->control);

    peer->probed = first;
    if (!is_probing)
        return end;
    if (entries_at(&p->core->log, first)->batch.len < BULK_BYTES)
        return first + 1;
    if (now < peer->bulk_until_ns)
        return first; /* a heartbeat is sent instead */
    peer->bulk_until_ns = now + (int64_t)BULK_WAIT_MS * NS_PER_MS;
    return first + 1;
}

bool peers_take_heartbeat_turn(struct peers *p, int voter)
{
    struct peer *peer = &p->v[voter];
    const int64_t now = loop_now(p->env->control);
    const int64_t interval_ns = p->env->settings.heartbeat_ms * NS_PER_MS;

    if (now - peer->responded_ns < interval_ns || now - peer->prompted_ns < interval_ns)
        return false;
    peer->prompted_ns = now;
    return true;
}

bool peers_awaits_commit(const struct peers *p, int voter)
{
    const struct core *c = p->core;
    const struct peer *peer = &p->v[voter];
    const uint64_t last = core_last_index(c);
    const bool leads_and_has_committed_all = core_barrier(c) > 0 && core_committed(c) == last;

    if (!leads_and_has_committed_all || peer->server == c->server_id)
        return false;
    return core_match(c, peer->server) == last && peer->commit_sent < last;
}

bool peers_any_awaits_commit(const struct peers *p)
{
    for (int i = 0; i < p->core->voters.now.n; i++)
        if (peers_awaits_commit(p, i))
            return true;
    return false;
}

void peers_begin_inquiry(struct peers *p)
{
    const int self = voters_index_by_server(&p->core->voters.now, p->core->server_id);

    ASSERT(self >= 0); /* a leader never removes itself */
    p->inquiry++;
    p->v[self].confirmed = p->inquiry;
}

int64_t peers_confirmed_inquiry(const struct peers *p)
{
    const struct voters *v = &p->core->voters.now;
    int64_t last = 0;

    /* The result is the number that some voter has confirmed last, so each voter's number is tried. */
    for (int i = 0; i < v->n; i++) {
        const int64_t inquiry = p->v[i].confirmed;
        int confirmations = 0;

        for (int k = 0; k < v->n; k++)
            if (v->v[k].role == VOTER_VOTES && p->v[k].confirmed >= inquiry)
                confirmations++;
        if (confirmations > voters_count_voting(v) / 2)
            last = max(last, inquiry);
    }
    return last;
}
