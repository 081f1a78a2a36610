#include "quorum/membership.h"
#include "base/reason.h"
#include <stdio.h>

enum {
    /* After a handover, a leader that only uses its reserve doesn't hand over again for this long. */
    HAND_OVER_AGAIN_MS = 30000,
    REPLACE_AGAIN_MS = 5000 /* the pause before a replaced disk that was too slow is added again */
};

/* ---- the state of the voters ---- */

/* Returns true if this node leads, the broker knows that, and the newest configuration has committed and was
 * delivered. Only then may the next configuration be written. */
static bool is_configuration_settled(const struct membership *m)
{
    return m->delivery->leads && core_may_configure(m->core) && m->core->voters.index <= m->delivery->index;
}

/* Returns the index of the voter that is being added, or -1. */
static int find_joining_voter(const struct voters *v)
{
    for (int i = 0; i < v->n; i++)
        if (v->v[i].role != VOTER_VOTES)
            return i;
    return -1;
}

bool membership_is_new_voter_running(const struct membership *m)
{
    const struct voters *v = &m->core->voters.now;
    const int at = find_joining_voter(v);

    if (at < 0 || m->peers->v[at].dead)
        return false;
    return uuid_eq(peers_directory(m->peers, v->v[at].node), v->v[at].directory_id);
}

/* True during a change that has several steps, or that a client has requested. */
static bool is_changing(const struct membership *m)
{
    return m->change || m->transfers || find_joining_voter(&m->core->voters.now) >= 0;
}

/* Counts the voters, including a fixed voter whose disk is being replaced. */
static int count_all_voters(const struct voters *v)
{
    return v->n + (v->awaited > 0);
}

/* Counts the voters that respond to this leader, except voter `without`. */
static int count_responsive(const struct membership *m, int without)
{
    int n = 0;

    for (int i = 0; i < m->core->voters.now.n; i++)
        if (i != without && peers_is_responsive(m->peers, i))
            n++;
    return n;
}

bool membership_accepts_removal(const struct membership *m, int32_t epoch, uint64_t index)
{
    const uint64_t ours = m->core->voters.index;

    if (core_leads(m->core))
        return false;
    if (ours <= index)
        return true;
    /* This node has a later configuration than the other node. That configuration counts for nothing if it
     * isn't known to have committed, and an entry of a later epoch has committed since. */
    return ours > m->delivery->index && core_position_after(m->core, ours).epoch < epoch;
}

/* ---- decisions ---- */

/* Returns a decision that needs no new list of voters. A transfer of the leadership counts as begun from here
 * on. */
static const struct core_event *make_core_event(struct membership *m, enum core_event_type type,
                                                int32_t server)
{
    m->decision = (struct core_event){.type = type, .server = server};
    m->transfers |= type == CORE_TRANSFER;
    return &m->decision;
}

/* Gives each voter in `v` the endpoint with which that voter has registered. Returns true if `v` has
 * changed. */
static bool update_endpoints(const struct membership *m, struct voters *v)
{
    const struct quorum_ops *ops = &m->env->ops;
    bool changed = false;

    if (v->kraft_version <= 0 || !ops->endpoint) /* the log has no endpoints of fixed voters */
        return false;
    each (voter, *v) {
        const struct voter_endpoint registered = ops->endpoint(ops->arg, voter->node);

        if (registered.port > 0 && memcmp(&registered, &voter->endpoint, sizeof(registered)) != 0) {
            voter->endpoint = registered;
            changed = true;
        }
    }
    return changed;
}

/* Returns the decision to append a configuration with the voters `next`, and with their current endpoints. */
static const struct core_event *propose_voters(struct membership *m, struct voters next)
{
    m->next = next;
    m->next.index = 0; /* only configurations of snapshots have an index */
    update_endpoints(m, &m->next);
    m->decision = (struct core_event){.type = CORE_CONFIGURE, .voters = &m->next};
    return &m->decision;
}

/* Proposes a configuration with a new voter, which has no vote until it has caught up. */
static const struct core_event *add_voter(struct membership *m, int32_t node, const struct uuid *directory_id)
{
    struct voters next = m->core->voters.now;

    next.awaited = 0;
    next.v[next.n++] = (struct voter){.server_id = voter_added_server_id(directory_id),
                                      .node = node,
                                      .directory_id = *directory_id,
                                      .role = VOTER_STANDBY};
    return propose_voters(m, next);
}

/* Proposes a configuration without the voter at index `at`. A fixed voter leaves only because its disk is
 * being replaced, so the configuration records that this voter is awaited. */
static const struct core_event *remove_voter(struct membership *m, int at)
{
    struct voters next = m->core->voters.now;

    next.awaited = next.kraft_version == 0 ? next.v[at].node + 1 : 0;
    next.n--;
    memmove(next.v + at, next.v + at + 1, (size_t)(next.n - at) * sizeof(next.v[0]));
    return propose_voters(m, next);
}

/* ---- handing over ---- */

/* Chooses the next leader: the responsive voter with the longest log, which must reach entry `least_index`.
 * With `needs_space`, a voter that uses its reserve is left out. Returns the chosen voter's server id, or
 * -1. */
static int32_t choose_successor(const struct membership *m, uint64_t least_index, bool needs_space)
{
    const struct voters *v = &m->core->voters.now;
    int32_t best = -1;

    for (int i = 0; i < v->n; i++) {
        const int32_t server = v->v[i].server_id;
        const uint64_t match = core_match(m->core, server);
        const bool is_other_voter = v->v[i].role == VOTER_VOTES && server != m->core->server_id;
        const bool lacks_space = needs_space && m->peers->v[i].on_reserve;

        if (!is_other_voter || !peers_is_responsive(m->peers, i))
            continue;
        if (match < least_index || lacks_space)
            continue;
        if (best < 0 || match > core_match(m->core, best))
            best = server;
    }
    return best;
}

const struct core_event *membership_hand_over(struct membership *m, bool fails)
{
    const int64_t now = loop_now(m->env->control);
    const bool has_handed_over_recently =
        m->handed_over_ns > 0 && now - m->handed_over_ns < (int64_t)HAND_OVER_AGAIN_MS * NS_PER_MS;
    int32_t to = -1;

    if (!core_leads(m->core) || m->transfers)
        return NULL;
    if (fails) {
        /* A leader commits only what is on its own disk, so a voter that has stored more takes over. If there
         * is no such voter, the other disks are no better. */
        to = choose_successor(m, m->core->stored + 1, false);
    } else if (!has_handed_over_recently) {
        /* The leader only uses its reserve, so a voter with free space takes over. That isn't repeated soon,
         * because two nearly full disks could pass the leadership back and forth. */
        to = choose_successor(m, core_committed(m->core), true);
    }
    if (to < 0)
        return NULL;
    m->handed_over_ns = now;
    TRACE(m->env->io, quorum_hands_over, peers_node(m->peers, to));
    return make_core_event(m, CORE_TRANSFER, to);
}

/* ---- changes that clients request ---- */

static enum err check_add_voter(const struct voters *voters, struct quorum_change *c)
{
    int32_t server = voter_added_server_id(&c->directory_id);

    if (c->node < 0 || uuid_is_zero(c->directory_id))
        return error_because(E_INVALID_REQUEST, c->why, sizeof(c->why),
                             "a voter needs a node id and a directory id");
    each (v, *voters)
        if (v->node == c->node || uuid_eq(v->directory_id, c->directory_id) || v->server_id == server)
            return error_because(E_DUPLICATE_VOTER, c->why, sizeof(c->why), "node %d is a voter%s", v->node,
                                 v->node == c->node ? " already"
                                                    : ", and its directory id collides with this one");
    if (voters->n == VOTERS_MAX)
        return error_because(E_INVALID_REQUEST, c->why, sizeof(c->why), "there can't be more than %d voters",
                             VOTERS_MAX);
    return E_OK;
}

/* Checks that a majority of the remaining voters responds. `at` is the index of the voter to remove, or -1 if
 * there is no such voter. */
static enum err check_remove_voter(const struct membership *m, struct quorum_change *c, int at)
{
    const int left = voters_count_voting(&m->core->voters.now) - 1;
    const int responsive = count_responsive(m, at);

    if (at < 0)
        return E_VOTER_NOT_FOUND;
    if (left == 0)
        return error_because(E_INVALID_REQUEST, c->why, sizeof(c->why), "node %d is the only voter", c->node);
    if (responsive <= left / 2)
        return error_because(
            E_INVALID_REQUEST, c->why, sizeof(c->why),
            "without node %d the majority would be lost: %d of the %d remaining voters respond", c->node,
            responsive, left);
    return E_OK;
}

/* Returns the error with which the change is refused now, or E_OK. `at` is the index of the voter that the
 * change names, or -1. */
static enum err check_change(const struct membership *m, struct quorum_change *c, int at)
{
    const struct voters *v = &m->core->voters.now;
    const bool busy = is_changing(m) || !is_configuration_settled(m);
    const bool is_upgrade = c->kind == QUORUM_UPGRADE;
    const bool changes_fixed_voters = !is_upgrade && v->kraft_version == 0;
    /* While a change is under way, the configuration with kraft.version 1 may not have committed yet. */
    const bool repeats_upgrade = is_upgrade && v->kraft_version != 0 && !busy;

    if (!m->delivery->leads)
        return E_NOT_CONTROLLER;
    if (changes_fixed_voters || repeats_upgrade)
        return error_because(E_UNSUPPORTED_VERSION, c->why, sizeof(c->why), "kraft.version is %d",
                             v->kraft_version);
    if (busy)
        return error_because(E_REQUEST_TIMED_OUT, c->why, sizeof(c->why),
                             "another change of the voters is under way");
    if (is_upgrade)
        return E_OK;
    if (c->kind == QUORUM_ADD)
        return check_add_voter(v, c);
    return check_remove_voter(m, c, at);
}

/* Returns true if the reason for the refusal `err` ends by itself within a round trip, so that the change
 * should wait. That is common under a new leader, which records the voters' endpoints and directories, and
 * may be asked to remove its predecessor before any voter has responded. */
static bool is_too_early(const struct membership *m, const struct quorum_change *c, enum err err)
{
    if (err == E_REQUEST_TIMED_OUT)
        return c->kind != QUORUM_UPGRADE && !is_changing(m);
    return err == E_INVALID_REQUEST && c->kind == QUORUM_REMOVE && peers_is_first_response_pending(m->peers);
}

const struct core_event *membership_change(struct membership *m, struct quorum_change *c)
{
    int at = voters_index_by_directory(&m->core->voters.now, c->node, &c->directory_id);
    enum err err = check_change(m, c, at);

    if (is_too_early(m, c, err)) {
        c->why[0] = '\0';
        m->change = c;
        m->postponed = true;
        return NULL;
    }
    if (err) {
        c->done(c, err);
        return NULL;
    }
    m->change = c; /* membership_continue() completes it */
    if (c->kind == QUORUM_ADD)
        return add_voter(m, c->node, &c->directory_id);
    if (c->kind == QUORUM_UPGRADE) {
        membership_raise_version(m);
        return membership_continue(m);
    }
    if (m->core->voters.now.v[at].server_id != m->core->server_id)
        return remove_voter(m, at);
    /* A leader can't remove itself, so it hands over. A successor exists, because a majority responds. */
    return make_core_event(m, CORE_TRANSFER, choose_successor(m, 0, false));
}

void membership_raise_version(struct membership *m)
{
    m->raises_version = true;
}

void membership_end_change(struct membership *m, enum err err)
{
    struct quorum_change *c = m->change;
    /* A leader that is to be removed hands over, and its successor gets the request. Nothing has failed. */
    const bool is_handed_over = m->transfers && err == E_NOT_CONTROLLER;

    m->transfers = m->postponed = false;
    m->change = NULL;
    if (!c)
        return;
    if (err && !is_handed_over)
        TRACE(m->env->io, quorum_change_failed, c->node, err_text(err));
    if (!err)
        TRACE(m->env->io, quorum_changed, voters_count_voting(&m->core->voters.now), c->node);
    c->done(c, err); /* may free `c` */
}

/* ---- replaced disks ---- */

/* Puts off the replacement of disks (rule 3 of continue_disk_replacement()). If the node is a voter with a
 * new disk, also tells the operator, and warns if too many disks are lost for a majority. */
void membership_directory_reported(struct membership *m, int32_t node)
{
    const struct voters *v = &m->core->voters.now;
    const int voter = voters_index_by_node(v, node);

    m->disk_replace_ns = loop_now(m->env->control) + 2 * peers_timeout_ns(m->peers);
    if (voter < 0 || !peers_directory_differs(m->peers, voter))
        return;
    TRACE(m->env->io, quorum_other_disk, node);
    const int all = count_all_voters(v);
    int lost = v->awaited > 0 ? 1 : 0;

    for (int i = 0; i < v->n; i++)
        if (v->v[i].role != VOTER_VOTES || peers_directory_differs(m->peers, i))
            lost++;
    if (v->kraft_version == 0 && all - lost <= all / 2)
        TRACE(m->env->io, voter_disks_lost, lost, all);
}

/* Returns the next step in replacing a voter's disk, or NULL. A fixed voter (kraft.version 0) that has come
 * back with another directory, because its disk was emptied or replaced, is a new server for Raft. The leader
 * removes the old server. From then on the voter is `awaited`, and the leader adds the new server, again and
 * again if that server is too slow.
 *
 *  1. One voter is replaced at a time: while one is awaited, no other is removed.
 *  2. A voter is removed or added only while a majority of all voters responds, because a configuration that
 *     can't commit would leave the leader stuck. The awaited voter is counted in "all voters".
 *  3. Nothing is replaced right after a node has reported a new directory, because another voter may have
 *     failed unnoticed. */
static const struct core_event *continue_disk_replacement(struct membership *m)
{
    const struct voters *v = &m->core->voters.now;

    if (v->kraft_version > 0 || loop_now(m->env->control) < m->disk_replace_ns ||
        count_responsive(m, -1) <= count_all_voters(v) / 2)
        return NULL;
    if (v->awaited > 0) {
        const int32_t node = v->awaited - 1;
        const struct uuid directory = peers_directory(m->peers, node);

        if (uuid_is_zero(directory)) /* the node hasn't come back yet */
            return NULL;
        return add_voter(m, node, &directory);
    }
    int at = 0;

    while (at < v->n && !peers_directory_differs(m->peers, at))
        at++;
    if (at == v->n)
        return NULL;
    char old_directory[UUID_TEXT_LEN + 1];
    char new_directory[UUID_TEXT_LEN + 1];

    uuid_text(v->v[at].directory_id, old_directory);
    uuid_text(peers_directory(m->peers, v->v[at].node), new_directory);
    TRACE(m->env->io, voter_disk_removed, v->v[at].node, new_directory, old_directory);
    return remove_voter(m, at);
}

/* ---- the next step ---- */

const struct core_event *membership_record_endpoints(struct membership *m)
{
    struct voters next = m->core->voters.now;

    if (!is_configuration_settled(m) || is_changing(m))
        return NULL;
    if (!update_endpoints(m, &next))
        return NULL;
    return propose_voters(m, next);
}

/* Returns true if a voter has reported a directory id that isn't recorded yet, or kraft.version is to be
 * raised. */
static bool is_configuration_outdated(const struct membership *m)
{
    const struct voters *v = &m->core->voters.now;

    each (voter, *v)
        if (uuid_is_zero(voter->directory_id) && !uuid_is_zero(peers_directory(m->peers, voter->node)))
            return true;
    return m->raises_version && v->kraft_version == 0;
}

/* Proposes the configuration that mends what is_configuration_outdated() has found. */
static const struct core_event *update_configuration(struct membership *m)
{
    struct voters next = m->core->voters.now;

    if (m->raises_version) {
        next.kraft_version = 1;
        next.awaited = 0;
    }
    each (voter, next)
        if (uuid_is_zero(voter->directory_id))
            voter->directory_id = peers_directory(m->peers, voter->node);
    return propose_voters(m, next);
}

/* Lets the new voter at index `at` catch up, and then gives it its vote. Removes the voter if it is too slow.
 * Returns NULL while the voter catches up. */
static const struct core_event *promote_or_drop_new_voter(struct membership *m, struct voters next, int at)
{
    const struct voter *v = &next.v[at];
    int state = core_catch_up_status(m->core, v->server_id);

    if (state == RAFT_CATCH_UP_RUNNING)
        return NULL;
    /* The voter may have caught up while another node led. CORE_CATCH_UP is skipped then, because the library
     * would wait for the next entry. */
    if (state == RAFT_CATCH_UP_NONE && core_match(m->core, v->server_id) < core_last_index(m->core))
        return make_core_event(m, CORE_CATCH_UP, v->server_id);
    if (state == RAFT_CATCH_UP_ABORTED) {
        if (m->change)
            snprintf(m->change->why, sizeof(m->change->why), "node %d didn't catch up in time", v->node);
        TRACE(m->env->io, voter_late, v->node);
        m->disk_replace_ns = loop_now(m->env->control) + (int64_t)REPLACE_AGAIN_MS * NS_PER_MS;
        return remove_voter(m, at);
    }
    next.v[at].role = VOTER_VOTES;
    if (next.kraft_version == 0)
        TRACE(m->env->io, voter_disk_replaced, v->node, voters_count_voting(&next));
    return propose_voters(m, next);
}

const struct core_event *membership_continue(struct membership *m)
{
    const struct quorum_change *c = m->change;
    const struct voters *v = &m->core->voters.now;

    if (!core_leads(m->core))
        membership_end_change(m, E_NOT_CONTROLLER);
    /* The transfer was refused, or the successor wasn't elected in time. This node has already told the
     * broker that it doesn't lead, so its epoch must end. */
    if (m->transfers && !core_is_transferring(m->core))
        return make_core_event(m, CORE_STEP_DOWN, 0);
    if (!is_configuration_settled(m))
        return NULL;
    if (m->postponed) {
        struct quorum_change *postponed = m->change;

        m->postponed = false;
        m->change = NULL;
        return membership_change(m, postponed);
    }
    const int joining = find_joining_voter(v);

    if (joining >= 0)
        return promote_or_drop_new_voter(m, *v, joining);
    if (is_configuration_outdated(m))
        return update_configuration(m);
    /* No step is left, so the client's change has ended. An added voter that isn't listed was too slow. */
    const bool was_dropped =
        c && c->kind == QUORUM_ADD && voters_index_by_directory(v, c->node, &c->directory_id) < 0;

    membership_end_change(m, was_dropped ? E_REQUEST_TIMED_OUT : E_OK);
    return continue_disk_replacement(m);
}
