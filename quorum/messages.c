#include "quorum/messages.h"
#include "base/cover.h"
#include "proto/batch.h"
#include "quorum/stamp.h"

enum {
    LIBRARY_VERSION = 2, /* of the library's messages: the one that has pre-votes */
    /* A message may raise this node's epoch by at most this much, so that one faulty message can't use up the
     * epochs. */
    EPOCH_JUMP_MAX = 1 << 20,
    RESEND_ENTRIES_MAX = 256 /* the most lost entries that are sent again in response to one refusal */
};

/* ---- sending ---- */

/* The receiver of a message, and the epoch that the message names. */
struct envelope {
    int32_t node; /* -1: not known */
    int32_t server;
    int32_t epoch;
};

bool message_send(const struct quorum_env *env, int32_t node, int32_t epoch, Quorum__Message out)
{
    struct bytes bytes;

    out.epoch = epoch;
    bytes_init(&bytes, env->heap);
    protobuf_encode(&out.base, &bytes);
    const bool sent = env->ops.send(env->ops.arg, node, bytes_slice(&bytes));

    bytes_drop(&bytes);
    return sent;
}

/* Sets the server ids in the message, and sends it. Returns false if the message was dropped. */
static bool send_message(struct messages *m, struct envelope to, Quorum__Message out)
{
    out.sender = m->core->server_id;
    out.receiver = to.server;
    return to.node >= 0 && message_send(m->env, to.node, to.epoch, out);
}

/* Sends the entries that an append of the library names, in several messages if they are too many for one
 * message. The entries are encoded straight from the log. An append without entries is a heartbeat. */
static void send_append(struct messages *m, struct envelope to, const struct raft_append_entries *append)
{
    const int voter = voters_index_by_server(&m->core->voters.now, to.server);
    uint64_t at = append->prev_log_index + 1; /* the next entry to send */
    uint64_t end = at + append->n_entries;
    ProtobufCBinaryData entries[APPEND_ENTRIES_MAX];
    const Quorum__Message out = MESSAGE_APPEND(.previous_epoch = (int32_t)append->prev_log_term,
                                               .commit_index = (int64_t)append->leader_commit,
                                               .round = m->peers->inquiry, .entries = entries);

    if (at < end && voter >= 0)
        end = peers_limit_append(m->peers, voter, at, end);
    if (at < end && voter >= 0 && peers_take_heartbeat_turn(m->peers, voter)) {
        out.append->previous_index = (int64_t)at - 1;
        send_message(m, to, out); /* a heartbeat, because `out` has no entries yet */
    }
    for (;;) {
        size_t n = 0;
        size_t len = 0;

        out.append->previous_index = (int64_t)at - 1;
        for (; at < end && n < APPEND_ENTRIES_MAX; at++) {
            struct slice batch = entries_at(&m->core->log, at)->batch;

            len += batch.len;
            if (n > 0 && len > APPEND_BYTES_MAX) /* a single larger entry is sent alone */
                break;
            entries[n++] = (ProtobufCBinaryData){.len = batch.len, .data = batch.p};
        }
        out.append->n_entries = n;
        if (!send_message(m, to, out) || at >= end)
            return;
        out.append->previous_epoch = core_position_after(m->core, at - 1).epoch;
    }
}

/* Responds to an append. The response repeats the number of the leader's newest inquiry
 * (peers_begin_inquiry()), but only within that leader's epoch. */
static void send_append_result(struct messages *m, struct envelope to,
                               const struct raft_append_entries_result *r)
{
    const int64_t inquiry = m->peers->leader.epoch == core_epoch(m->core) ? m->peers->leader.inquiry : 0;

    send_message(m, to,
                 MESSAGE_APPEND_RESULT(.last_index = (int64_t)r->last_log_index,
                                       .rejected_index = (int64_t)r->rejected, .round = inquiry,
                                       .on_reserve = m->storage->space.on_reserve));
}

/* Offers the snapshot that ends with entry `last_index`. The receiver fetches the file itself
 * (snapshots.h). */
static void send_install_snapshot(struct messages *m, struct envelope to, uint64_t last_index)
{
    const struct core_snapshot *newest = &m->storage->newest;

    if ((uint64_t)newest->voters.index != last_index)
        return; /* a newer snapshot has been written, and the library will learn of it */
    send_message(m, to,
                 MESSAGE_INSTALL_SNAPSHOT(.last_index = newest->voters.index, .last_epoch = newest->id.epoch,
                                          .end_offset = newest->id.offset));
}

void messages_send(struct messages *m, const struct raft_message *r)
{
    const int32_t server = (int32_t)r->server_id;
    /* All messages of the library begin with a version and the term. */
    const struct envelope to = {peers_node(m->peers, server), server, (int32_t)r->request_vote.term};

    switch (r->type) {
    case RAFT_APPEND_ENTRIES:
        send_append(m, to, &r->append_entries);
        break;
    case RAFT_APPEND_ENTRIES_RESULT:
        send_append_result(m, to, &r->append_entries_result);
        break;
    case RAFT_REQUEST_VOTE:
        send_message(m, to,
                     MESSAGE_VOTE(.last_index = (int64_t)r->request_vote.last_log_index,
                                  .last_epoch = (int32_t)r->request_vote.last_log_term,
                                  .pre_vote = r->request_vote.pre_vote,
                                  .disrupt_leader = r->request_vote.disrupt_leader));
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        send_message(m, to,
                     MESSAGE_VOTE_RESULT(.granted = r->request_vote_result.vote_granted,
                                         .pre_vote = r->request_vote_result.pre_vote));
        break;
    case RAFT_INSTALL_SNAPSHOT:
        send_install_snapshot(m, to, r->install_snapshot.last_index);
        break;
    case RAFT_TIMEOUT_NOW:
        send_message(m, to,
                     MESSAGE_TIMEOUT_NOW(.last_index = (int64_t)r->timeout_now.last_log_index,
                                         .last_epoch = (int32_t)r->timeout_now.last_log_term));
        break;
    }
}

/* Sends an append without entries, whose previous entry is `at`. The commit index doesn't go beyond that
 * entry, because the follower's later entries may differ from this log. */
static void send_heartbeat(struct messages *m, const struct voter *to, uint64_t at)
{
    const struct core *c = m->core;

    send_message(
        m, (struct envelope){to->node, to->server_id, core_epoch(c)},
        MESSAGE_APPEND(.previous_index = (int64_t)at, .previous_epoch = core_position_after(c, at).epoch,
                       .commit_index = (int64_t)min(core_committed(c), at), .round = m->peers->inquiry));
}

void messages_send_heartbeats(struct messages *m, uint64_t at)
{
    each (voter, m->core->voters.now)
        if (voter->server_id != m->core->server_id)
            send_heartbeat(m, voter, at);
}

void messages_send_commit(struct messages *m)
{
    const struct voters *voters = &m->core->voters.now;
    const uint64_t committed = core_committed(m->core);

    for (int i = 0; i < voters->n; i++) {
        if (peers_awaits_commit(m->peers, i)) {
            m->peers->v[i].commit_sent = committed;
            send_heartbeat(m, &voters->v[i], committed);
        }
    }
}

void messages_send_empty_disk(struct messages *m, int32_t node, bool wants_response)
{
    send_message(m, (struct envelope){.node = node, .server = voter_initial_server_id(node)},
                 MESSAGE_EMPTY_DISK(.wants_response = wants_response));
}

void messages_ask_if_removed(struct messages *m)
{
    const struct core *c = m->core;

    each (v, c->voters.now)
        send_message(m, (struct envelope){v->node, v->server_id, core_epoch(c)},
                     MESSAGE_VOTE(.pre_vote = true));
}

/* ---- checks that need no log ---- */

/* True if an entry with this index and epoch can be in the sender's log. */
static bool is_possible_entry(const Quorum__Message *in, int64_t index, int32_t epoch)
{
    return index >= 0 && epoch >= 0 && epoch <= in->epoch;
}

/* Returns true if a snapshot with this end offset and last epoch can be the sender's. */
static bool is_possible_snapshot(const Quorum__Message *in, int64_t end_offset, int32_t epoch)
{
    return end_offset > 0 && epoch > 0 && epoch <= in->epoch;
}

static bool is_valid_snapshot_piece(const Quorum__Message *in, const Quorum__TakeoverSnapshot *m)
{
    /* After a higher end offset, the log's offsets could overflow. */
    if (!is_possible_snapshot(in, m->end_offset, m->last_epoch) || m->end_offset > INT64_MAX / 2)
        return false;
    if (m->position < 0 || m->position >= m->size)
        return false;
    return m->piece.len > 0 && (int64_t)m->piece.len <= m->size - m->position;
}

static bool is_valid_append(const Quorum__Message *in, const Quorum__Append *m)
{
    if (!is_possible_entry(in, m->previous_index, m->previous_epoch))
        return false;
    if ((m->previous_index == 0) != (m->previous_epoch == 0)) /* only the log's beginning has the epoch 0 */
        return false;
    return m->commit_index >= 0 && m->round >= 0 && m->n_entries <= APPEND_ENTRIES_MAX;
}

/* Returns true if all numbers in the message are in their ranges, so that no later code has to check them. */
static bool is_valid_message(const Quorum__Message *in, int64_t our_epoch)
{
    if (in->kind_case == QUORUM__MESSAGE__KIND__NOT_SET) /* a newer kind looks like an unknown field */
        return in->base.n_unknown_fields > 0;
    if (in->epoch < 0 || in->epoch > our_epoch + EPOCH_JUMP_MAX || in->epoch == INT32_MAX)
        return false;
    switch (in->kind_case) {
    case QUORUM__MESSAGE__KIND_APPEND:
        return is_valid_append(in, in->append);
    case QUORUM__MESSAGE__KIND_APPEND_RESULT:
        return in->append_result->last_index >= 0 && in->append_result->rejected_index >= 0 &&
               in->append_result->round >= 0;
    case QUORUM__MESSAGE__KIND_VOTE:
        return is_possible_entry(in, in->vote->last_index, in->vote->last_epoch);
    case QUORUM__MESSAGE__KIND_INSTALL_SNAPSHOT:
        return in->install_snapshot->last_index > 0 &&
               is_possible_snapshot(in, in->install_snapshot->end_offset, in->install_snapshot->last_epoch);
    case QUORUM__MESSAGE__KIND_TIMEOUT_NOW:
        return is_possible_entry(in, in->timeout_now->last_index, in->timeout_now->last_epoch);
    case QUORUM__MESSAGE__KIND_REMOVED:
        return in->removed->voters_index > 0;
    case QUORUM__MESSAGE__KIND_TAKEOVER_STATUS:
        return is_possible_entry(in, in->takeover_status->end_offset, in->takeover_status->last_epoch) &&
               in->takeover_status->voted >= 0 && in->takeover_status->snapshot_position >= 0;
    case QUORUM__MESSAGE__KIND_TAKEOVER_LOG:
        return is_possible_entry(in, in->takeover_log->end_offset, in->takeover_log->last_epoch) &&
               is_possible_entry(in, in->takeover_log->diverging_offset, in->takeover_log->diverging_epoch);
    case QUORUM__MESSAGE__KIND_TAKEOVER_SNAPSHOT:
        return is_valid_snapshot_piece(in, in->takeover_snapshot);
    default: /* the other kinds have only flags */
        return true;
    }
}

const Quorum__Message *message_decode(struct slice bytes, int32_t our_epoch, struct arena *a)
{
    const size_t old_max = arena_limit(a, bytes.len + MESSAGE_OVERHEAD_MAX);
    const Quorum__Message *in = protobuf_decode(&quorum__message__descriptor, bytes, a);

    a->max = old_max;
    return in && is_valid_message(in, our_epoch) ? in : NULL;
}

bool message_read_entries(const Quorum__Message *in, struct entries *out)
{
    const Quorum__Append *append = in->append;
    int32_t epoch = append->previous_epoch;

    for (size_t i = 0; i < append->n_entries; i++) {
        const struct slice batch = slice_of(append->entries[i].data, append->entries[i].len);
        struct batch_view v;

        if (batch_view(batch, &v) || v.len != batch.len) /* not exactly one batch */
            return false;
        if (v.base_offset < 0 || v.leader_epoch > in->epoch)
            return false;
        if (i == 0)
            entries_restart(out, (uint64_t)append->previous_index + 1, v.base_offset);
        if (entries_read(out, batch, epoch) != E_EOF)
            return false;
        epoch = v.leader_epoch;
    }
    return true;
}

/* ---- receiving ---- */

/* Tells a candidate that it was removed, if the newest committed configuration doesn't list that candidate
 * (rule 3 of membership.h). */
static void notify_if_removed(struct messages *m, int32_t node, int32_t server)
{
    uint64_t voters_index;
    const struct voters *v = voters_log_at(&m->core->voters, m->delivery->index, &voters_index);
    const struct envelope to = {node, server, m->delivery->barrier_epoch};
    const bool knows_committed_voters = to.epoch > 0 && voters_index > 0 && v->n > 0;

    if (knows_committed_voters && voters_index_by_server(v, server) < 0)
        send_message(m, to, MESSAGE_REMOVED(.voters_index = (int64_t)voters_index));
}

/* Returns true if the message is of a known kind, for this server, and from a server that may send it. An
 * observer accepts only EmptyDisk and TakeoverStatus. A removed server that asks for a vote is also told of
 * its removal here, because every node must do that, even one that ignores the request. */
static bool should_accept_message(struct messages *m, int32_t node, const Quorum__Message *in)
{
    if (in->kind_case == QUORUM__MESSAGE__KIND_TAKEOVER_STATUS) /* its sender has no server id yet */
        return true;
    if (in->kind_case == QUORUM__MESSAGE__KIND_TAKEOVER_LOG ||
        in->kind_case == QUORUM__MESSAGE__KIND_TAKEOVER_SNAPSHOT)
        return false; /* this node's takeover has ended */
    if (in->kind_case == QUORUM__MESSAGE__KIND__NOT_SET || !peers_check_sender(m->peers, node, in->sender))
        return false;
    if (in->kind_case == QUORUM__MESSAGE__KIND_VOTE &&
        voters_index_by_server(&m->core->voters.now, in->sender) < 0)
        notify_if_removed(m, node, in->sender);
    if (in->receiver != m->core->server_id)
        return false;
    if (in->kind_case == QUORUM__MESSAGE__KIND_EMPTY_DISK)
        return true;
    return !m->core->observes && peers_is_trusted(m->peers, in->sender);
}

/* Checks that the append's entries begin at the offset where the preceding entry ends, if this node has that
 * entry. */
static bool continues_log(const struct core *c, const Quorum__Append *append, const struct entries *entries)
{
    const struct snapshot_id previous = core_position_after(c, (uint64_t)append->previous_index);

    if (append->n_entries == 0)
        return true;
    if (append->previous_index == 0 && entries->base != 0)
        return false;
    /* If this node lacks the preceding entry, the core refuses the append as usual. */
    const bool has_previous = previous.offset >= 0 && previous.epoch == append->previous_epoch;

    return !has_previous || entries->base == previous.offset;
}

/* Reads the entries of an append into `out`. Returns false unless they are intact, continue this node's log,
 * and have the right stamps. With a wrong stamp in its log, this node wouldn't start again. */
static bool read_and_check_entries(struct messages *m, const Quorum__Message *in, struct entries *out)
{
    if (!message_read_entries(in, out) || !continues_log(m->core, in->append, out))
        return false;
    each (entry, *out)
        if (!stamps_fit_log(entry->batch, m->env->settings.cluster_id))
            return false;
    return true;
}

/* Handles a follower's refusal of an append, in which the follower says that its log ends with entry `last`.
 * If the follower has confirmed more than that, its disk is back at an earlier state. The library never sends
 * confirmed entries again (rule 4 of core.c), so this function does. The follower refuses each heartbeat
 * until it has all of those entries.
 *
 * A new epoch would reset the library too. But in that election, the follower could vote for a log that lacks
 * committed entries. */
static void resend_lost_entries(struct messages *m, struct envelope to, uint64_t last)
{
    const struct core *c = m->core;
    const uint64_t confirmed = core_match(c, to.server);
    const struct snapshot_id previous = core_position_after(c, last);

    if (last >= confirmed)
        return;
    COVER(voter_gets_lost_entries_again);
    TRACE(m->env->io, voter_lost_entries, to.node);
    const bool lacks_next_entry = last + 1 < c->log.first;
    const bool lacks_previous_entry = last > 0 && previous.offset < 0;

    if (lacks_next_entry || lacks_previous_entry) { /* only the snapshot has them now */
        send_install_snapshot(m, to, (uint64_t)m->storage->newest.voters.index);
        return;
    }
    send_append(m, to,
                &(struct raft_append_entries){
                    .prev_log_index = last,
                    .prev_log_term = (raft_term)previous.epoch,
                    .leader_commit = core_committed(c),
                    .n_entries = (unsigned)min(confirmed - last, (uint64_t)RESEND_ENTRIES_MAX)});
}

/* Converts a message to the library's form, the reverse of messages_send(). Also updates what is known about
 * the sender. */
static void convert_to_raft_message(struct messages *m, int32_t node, const Quorum__Message *in,
                                    struct raft_message *r)
{
    const int voter = voters_index_by_server(&m->core->voters.now, in->sender);

    r->server_id = (raft_id)in->sender;
    r->request_vote.version = LIBRARY_VERSION; /* every kind begins with these two */
    r->request_vote.term = (raft_term)in->epoch;
    switch (in->kind_case) {
    case QUORUM__MESSAGE__KIND_APPEND:
        r->type = RAFT_APPEND_ENTRIES;
        r->append_entries.prev_log_index = (raft_index)in->append->previous_index;
        r->append_entries.prev_log_term = (raft_term)in->append->previous_epoch;
        r->append_entries.leader_commit = (raft_index)in->append->commit_index;
        r->append_entries.n_entries = (unsigned)in->append->n_entries;
        if (in->epoch >= core_epoch(m->core))
            peers_note_append(m->peers, node, in->epoch, r->append_entries.leader_commit, in->append->round);
        break;
    case QUORUM__MESSAGE__KIND_APPEND_RESULT:
        r->type = RAFT_APPEND_ENTRIES_RESULT;
        r->append_entries_result.last_log_index = (raft_index)in->append_result->last_index;
        r->append_entries_result.rejected = (raft_index)in->append_result->rejected_index;
        if (voter >= 0 && core_leads(m->core) && in->epoch == core_epoch(m->core))
            peers_note_response(m->peers, voter, &r->append_entries_result, in->append_result->on_reserve,
                                in->append_result->round);
        break;
    case QUORUM__MESSAGE__KIND_VOTE:
        r->type = RAFT_REQUEST_VOTE;
        r->request_vote.candidate_id = r->server_id;
        r->request_vote.last_log_index = (raft_index)in->vote->last_index;
        r->request_vote.last_log_term = (raft_term)in->vote->last_epoch;
        r->request_vote.disrupt_leader = in->vote->disrupt_leader;
        r->request_vote.pre_vote = in->vote->pre_vote;
        break;
    case QUORUM__MESSAGE__KIND_VOTE_RESULT:
        r->type = RAFT_REQUEST_VOTE_RESULT;
        r->request_vote_result.vote_granted = in->vote_result->granted;
        r->request_vote_result.pre_vote = in->vote_result->pre_vote;
        break;
    case QUORUM__MESSAGE__KIND_TIMEOUT_NOW:
        r->type = RAFT_TIMEOUT_NOW;
        r->timeout_now.last_log_index = (raft_index)in->timeout_now->last_index;
        r->timeout_now.last_log_term = (raft_term)in->timeout_now->last_epoch;
        break;
    default: /* the core doesn't get the other kinds */
        break;
    }
}

/* Logs that the node has sent an invalid message. Always returns false. */
static bool report_invalid(struct messages *m, int32_t node)
{
    TRACE(m->env->io, quorum_message_bad, node);
    return false;
}

bool messages_receive(struct messages *m, int32_t node, struct slice bytes, struct received *out)
{
    const int32_t our_epoch = m->core->observes ? m->delivery->barrier_epoch : core_epoch(m->core);

    *out = (struct received){0};
    entries_init(&out->entries, m->env->heap);
    arena_init(&out->arena, m->env->heap, SIZE_MAX);
    const Quorum__Message *in = message_decode(bytes, our_epoch, &out->arena);

    if (!in || node == m->env->settings.node_id)
        return report_invalid(m, node);
    if (!should_accept_message(m, node, in))
        return true;
    if (in->kind_case == QUORUM__MESSAGE__KIND_APPEND && !read_and_check_entries(m, in, &out->entries))
        return report_invalid(m, node);
    convert_to_raft_message(m, node, in, &out->raft);
    const bool is_refusal =
        in->kind_case == QUORUM__MESSAGE__KIND_APPEND_RESULT && in->append_result->rejected_index > 0;

    if (is_refusal && core_leads(m->core) && in->epoch == our_epoch)
        resend_lost_entries(m, (struct envelope){node, in->sender, our_epoch},
                            (uint64_t)in->append_result->last_index);
    out->message = in;
    return true;
}

void received_drop(struct received *r)
{
    entries_drop(&r->entries);
    arena_drop(&r->arena);
}
