#include "quorum/messages.h"
#include "proto/batch.h"

enum {
    VERSION = 0,
    LIBRARY_VERSION = 2,        /* of the library's messages: the one that has pre-votes */
    APPEND_BYTES_MAX = 1 << 20, /* the library's longer appends are split into several messages */
    TERM_JUMP_MAX = 1 << 20
};

/* ---- out ---- */

/* node -1: not known. Returns false if the message was dropped. */
static bool send_to(struct messages *m, int32_t node, int32_t server, struct RaftMessage out)
{
    struct bytes bytes;
    bool sent;

    out.from = m->core->server_id;
    out.to = server;
    bytes_init(&bytes, m->env->heap);
    bytes_add(&bytes, (const uint8_t[]){VERSION}, 1);
    ASSERT(!proto_encode(&RaftMessage_type, VERSION, &out, &bytes, NULL));
    sent = node >= 0 && m->env->ops.send(m->env->ops.arg, node, bytes_slice(&bytes));
    bytes_drop(&bytes);
    return sent;
}

/* Sends the entries from `at` to `end`, in several messages if they are too long for one. */
static void send_append(struct messages *m, int32_t server, uint64_t at, uint64_t end, struct RaftMessage out)
{
    const int voter = voters_of_server(&m->core->voters.now, server);
    struct bytes records;
    bool sent;

    if (at < end && voter >= 0)
        end = peers_limit_append(m->peers, voter, at, end);
    out.round = m->peers->round;
    bytes_init(&records, m->env->heap);
    do {
        records.len = 0;
        out.index = (int64_t)at - 1;
        for (; at < end; at++) {
            struct slice b = entries_at(&m->core->log, at)->batch;

            if (records.len > 0 && records.len + b.len > APPEND_BYTES_MAX)
                break;
            bytes_add(&records, b.p, b.len);
        }
        out.records = bytes_slice(&records);
        sent = send_to(m, peers_node(m->peers, server), server, out);
        out.epoch = core_place(m->core, at - 1).epoch;
    } while (sent && at < end);
    bytes_drop(&records);
}

void messages_send(struct messages *m, const struct raft_message *message)
{
    const struct raft_append_entries *append = &message->append_entries;
    const struct core_snapshot *newest = &m->storage->newest;
    const int32_t server = (int32_t)message->server_id;
    /* All messages of the library begin with a version and the term. */
    struct RaftMessage out = {.kind = (int8_t)message->type, .term = (int32_t)message->request_vote.term};

    switch (message->type) {
    case RAFT_APPEND_ENTRIES:
        out.epoch = (int32_t)append->prev_log_term;
        out.commit_index = (int64_t)append->leader_commit;
        send_append(m, server, append->prev_log_index + 1, append->prev_log_index + 1 + append->n_entries,
                    out);
        return;
    case RAFT_APPEND_ENTRIES_RESULT:
        out.index = (int64_t)message->append_entries_result.last_log_index;
        out.rejected_index = (int64_t)message->append_entries_result.rejected;
        out.on_reserve = m->storage->space.on_reserve;
        out.round = m->peers->leader.epoch == core_epoch(m->core) ? m->peers->leader.round : 0;
        break;
    case RAFT_REQUEST_VOTE:
        out.index = (int64_t)message->request_vote.last_log_index;
        out.epoch = (int32_t)message->request_vote.last_log_term;
        out.disrupt_leader = message->request_vote.disrupt_leader;
        out.pre_vote = message->request_vote.pre_vote;
        break;
    case RAFT_REQUEST_VOTE_RESULT:
        out.granted = message->request_vote_result.vote_granted;
        out.pre_vote = message->request_vote_result.pre_vote;
        break;
    case RAFT_INSTALL_SNAPSHOT:
        if ((uint64_t)newest->voters.index != message->install_snapshot.last_index)
            return; /* a newer file has been written, and the library will hear of it */
        out.index = newest->voters.index;
        out.epoch = newest->id.epoch;
        out.offset = newest->id.offset;
        break;
    case RAFT_TIMEOUT_NOW:
        out.index = (int64_t)message->timeout_now.last_log_index;
        out.epoch = (int32_t)message->timeout_now.last_log_term;
        break;
    }
    send_to(m, peers_node(m->peers, server), server, out);
}

void messages_send_heartbeats(struct messages *m, uint64_t at, uint64_t least)
{
    const struct core *c = m->core;
    const struct RaftMessage out = {.kind = MESSAGE_APPEND,
                                    .term = core_epoch(c),
                                    .epoch = core_place(c, at).epoch,
                                    .commit_index =
                                        (int64_t)(core_committed(c) < at ? core_committed(c) : at)};

    for (const struct voter *v = c->voters.now.v; v < c->voters.now.v + c->voters.now.n; v++)
        if (v->server_id != c->server_id && core_match(c, v->server_id) >= least)
            send_append(m, v->server_id, at + 1, at + 1, out);
}

void messages_say_disk_is_empty(struct messages *m, int32_t node, bool asks)
{
    send_to(m, node, voter_server_first(node), (struct RaftMessage){.kind = MESSAGE_EMPTY, .asks = asks});
}

void messages_ask_if_removed(struct messages *m)
{
    const struct RaftMessage out = {.kind = MESSAGE_VOTE, .term = core_epoch(m->core), .pre_vote = true};
    const struct voters *v = &m->core->voters.now;

    for (int i = 0; i < v->n; i++)
        send_to(m, v->v[i].node, v->v[i].server_id, out);
}

/* ---- in ---- */

/* Checks all that can be checked without this node's log. */
static bool is_valid(const struct RaftMessage *in, int64_t our_epoch)
{
    if (in->term < 0 || in->term > our_epoch + TERM_JUMP_MAX || in->term == INT32_MAX || in->epoch < 0 ||
        in->epoch > in->term || in->index < 0 || in->commit_index < 0 || in->rejected_index < 0)
        return false;
    if (in->kind == MESSAGE_APPEND && (in->index == 0) != (in->epoch == 0))
        return false;
    if (in->kind == MESSAGE_INSTALL)
        return in->index > 0 && in->epoch > 0 && in->offset > 0;
    if (in->kind == MESSAGE_REMOVED)
        return in->index > 0;
    return in->kind >= MESSAGE_APPEND && in->kind <= MESSAGE_EMPTY;
}

/* Tells a candidate that it was removed, if the newest committed configuration doesn't have it. */
static void answer_removed(struct messages *m, int32_t node, int32_t server)
{
    uint64_t at;
    const struct voters *v = voters_log_at(&m->core->voters, m->delivery->index, &at);
    struct RaftMessage out = {
        .kind = MESSAGE_REMOVED, .term = m->delivery->barrier_epoch, .index = (int64_t)at};

    if (out.term > 0 && at > 0 && v->n > 0 && voters_of_server(v, server) < 0)
        send_to(m, node, server, out);
}

/* Returns true if the message is for this server, and from a server that may send it. An observer accepts only MESSAGE_EMPTY. */
static bool is_accepted(struct messages *m, int32_t node, const struct RaftMessage *in)
{
    if (!peers_check_sender(m->peers, node, in->from))
        return false;
    if (in->kind == MESSAGE_VOTE && voters_of_server(&m->core->voters.now, in->from) < 0)
        answer_removed(m, node, in->from);
    if (in->to != m->core->server_id)
        return false;
    return in->kind == MESSAGE_EMPTY || (!m->core->observes && peers_is_trusted(m->peers, in->from));
}

/* Reads the entries of an append. Returns false unless they are complete and valid
 * batches that can continue this node's log, and no epoch is above the sender's. */
static bool read_entries(const struct core *c, const struct RaftMessage *in, struct entries *out)
{
    struct snapshot_id prev = core_place(c, (uint64_t)in->index);
    struct batch_view v;

    if (in->records.len == 0)
        return true;
    if (batch_view(in->records, &v) || v.base_offset < 0 || (in->index == 0 && v.base_offset != 0) ||
        (prev.offset >= 0 && prev.epoch == in->epoch && v.base_offset != prev.offset))
        return false;
    entries_restart(out, (uint64_t)in->index + 1, v.base_offset);
    return entries_read(out, in->records, in->epoch) == E_EOF && out->v[out->n - 1].epoch <= in->term;
}

/* The reverse of messages_send(). Also notes what the message says of its sender. */
static void translate(struct messages *m, int32_t node, const struct RaftMessage *in, struct received *out)
{
    const int voter = voters_of_server(&m->core->voters.now, in->from);
    struct raft_message *r = &out->raft;

    r->type = (enum raft_message_type)in->kind;
    r->server_id = (raft_id)in->from;
    r->request_vote.version = LIBRARY_VERSION; /* every kind begins with these two */
    r->request_vote.term = (raft_term)in->term;
    switch (in->kind) {
    case MESSAGE_APPEND:
        r->append_entries.prev_log_index = (raft_index)in->index;
        r->append_entries.prev_log_term = (raft_term)in->epoch;
        r->append_entries.leader_commit = (raft_index)in->commit_index;
        r->append_entries.n_entries = (unsigned)out->entries.n;
        if (in->term >= core_epoch(m->core))
            peers_note_append(m->peers, node, in->term, (uint64_t)in->commit_index, in->round);
        break;
    case MESSAGE_APPEND_RESULT:
        r->append_entries_result.last_log_index = (raft_index)in->index;
        r->append_entries_result.rejected = (raft_index)in->rejected_index;
        if (voter >= 0 && core_leads(m->core) && in->term == core_epoch(m->core))
            peers_note_answer(m->peers, voter, &r->append_entries_result, in->on_reserve, in->round);
        break;
    case MESSAGE_VOTE:
        r->request_vote.candidate_id = r->server_id;
        r->request_vote.last_log_index = (raft_index)in->index;
        r->request_vote.last_log_term = (raft_term)in->epoch;
        r->request_vote.disrupt_leader = in->disrupt_leader;
        r->request_vote.pre_vote = in->pre_vote;
        break;
    case MESSAGE_VOTE_RESULT:
        r->request_vote_result.vote_granted = in->granted;
        r->request_vote_result.pre_vote = in->pre_vote;
        break;
    case MESSAGE_TIMEOUT_NOW:
        r->timeout_now.last_log_index = (raft_index)in->index;
        r->timeout_now.last_log_term = (raft_term)in->epoch;
        break;
    }
    out->fields = *in;
}

bool messages_receive(struct messages *m, int32_t node, struct slice bytes, struct received *out)
{
    struct RaftMessage in;
    struct arena a;
    bool ok;

    *out = (struct received){0};
    entries_init(&out->entries, m->env->heap);
    arena_init(&a, m->env->heap, SIZE_MAX);
    ok = node != m->env->settings.node_id && bytes.len > 0 &&
         !proto_decode(&RaftMessage_type, bytes.p[0], slice_of(bytes.p + 1, bytes.len - 1), &a, &in) &&
         is_valid(&in, m->core->observes ? m->delivery->barrier_epoch : core_epoch(m->core));
    if (ok && is_accepted(m, node, &in)) {
        ok = read_entries(m->core, &in, &out->entries);
        if (ok)
            translate(m, node, &in, out);
    }
    arena_drop(&a);
    if (!ok)
        TRACE(m->env->io, quorum_message_bad, node);
    return ok;
}
