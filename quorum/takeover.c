#include "quorum/takeover.h"
#include "base/whole_file.h"
#include <stdio.h>

enum {
    /* The bytes of batches or of a snapshot after which one message takes no more. */
    COPY_BYTES = 256 << 10,
    FETCH_RETRY_MS = 2000, /* the back-off after the fetch of a snapshot has failed */
    /* A takeover that waits logs the reason after EXPLAIN_FIRST_MS, and then every EXPLAIN_AGAIN_MS. */
    EXPLAIN_FIRST_MS = 2000,
    EXPLAIN_AGAIN_MS = 10000
};

static void on_tick(struct timer *timer);
static bool advance_takeover(struct takeover *t);
static void finish_as_leader(struct takeover *t);
static void finish_takeover(struct takeover *t);
static void broadcast_status(struct takeover *t);

static int64_t now_ms(const struct takeover *t)
{
    return loop_now(t->env->control) / NS_PER_MS;
}

static bool is_same_place(struct snapshot_id a, struct snapshot_id b)
{
    return a.offset == b.offset && a.epoch == b.epoch;
}

/* ---- `weir migrate take-over` ---- */

static void refuse_feature(struct quorum_files *d, const struct image_feature *f)
{
    char what[200];

    snprintf(what, sizeof(what), "the cluster has %.*s=%d, which this version of weir doesn't know",
             STR(f->name), f->level);
    (void)quorum_files_record_error(d, E_UNSUPPORTED_VERSION, what);
}

/* Stores the permission in Kafka's open log, unless that log can't be taken over. An error is in
 * log->files.err. */
static void permit_open_log(struct takeover_log *log)
{
    struct quorum_files *d = &log->files;
    const struct image_feature *unsupported = image_unsupported_feature(log->draft);
    const bool is_empty = takeover_log_end(log).offset == 0;
    const bool may_be_new_disk = d->settings->fixed || d->settings->joins;

    if (is_empty && log->voters.n == 1) {
        (void)quorum_files_record_error(d, E_NOENT, "looking for the only voter's metadata log");
    } else if (is_empty && may_be_new_disk) {
        /* An empty disk takes no part in the takeover, and only keeps Kafka's epoch (rule 3). */
        (void)quorum_files_record_error(d, kafka_state_write(d->io, d->path, log->epoch),
                                        "writing " KAFKA_STATE_FILE);
    } else if (unsupported) {
        refuse_feature(d, unsupported);
    } else {
        (void)takeover_log_store_epoch(log, log->epoch); /* which writes log->permission too */
    }
}

enum err takeover_permit(struct io *io, const struct quorum_settings *settings,
                         const struct takeover_permission *permission, struct takeover_report *out)
{
    char *path = path_join(io_heap(io), settings->dir, METADATA_LOG_NAME);
    enum kafka_state_owner owner;
    enum err err = kafka_state_owner(io, path, &owner);
    struct takeover_log log;

    heap_free(io_heap(io), path);
    *out = (struct takeover_report){0};
    const bool belongs_to_weir = owner == KAFKA_STATE_NONE || owner == KAFKA_STATE_WEIR;

    if (!err && belongs_to_weir)
        return E_EXISTS;
    if (!takeover_log_open(&log, io, settings)) {
        out->end = takeover_log_end(&log);
        out->voters = log.voters;
        log.permission.n_without = permission->n_without;
        memcpy(log.permission.without, permission->without, sizeof(permission->without));
        permit_open_log(&log);
    }
    err = takeover_log_close(&log);
    memcpy(out->what, log.files.what, sizeof(out->what));
    return err;
}

/* ---- the takeover, from its start to its end ---- */

void takeover_start(struct takeover *t)
{
    const struct quorum_settings *s = &t->env->settings;
    struct takeover_election *e = &t->election;

    t->running = true;
    t->finished = false;
    t->fetch = (struct takeover_fetch){0};
    t->ticker.fire = on_tick;
    t->explain_at_ms = now_ms(t) + EXPLAIN_FIRST_MS;
    if (!takeover_log_open(&t->log, t->env->io, s))
        TRACE(t->env->io, takeover_begins, (long long)takeover_log_end(&t->log).offset,
              takeover_log_end(&t->log).epoch);
    e->node = s->node_id;
    e->directory_id = s->directory_id;
    e->election_ms = s->election_ms;
    e->permission = t->log.permission;
    election_start(e, t->log.epoch);
    on_tick(&t->ticker); /* which also reports an error of the opening */
}

void takeover_note_connect(struct takeover *t, int32_t node, enum err result)
{
    enum address_state state = ADDRESS_SILENT;

    if (result == E_OK)
        state = ADDRESS_HAS_WEIR;
    else if (result == E_REFUSED)
        state = ADDRESS_REFUSES;
    else if (result == E_UNSUPPORTED_VERSION)
        state = ADDRESS_HAS_KAFKA;
    election_set_address(&t->election, node, state);
}

/* Logs what the takeover waits for, because the operator may have to stop Kafka or start a voter. */
static void explain_wait(struct takeover *t)
{
    const struct takeover_election *e = &t->election;
    const int32_t kafka = election_find_blocker(e, ADDRESS_HAS_KAFKA);
    const int32_t silent = election_find_blocker(e, ADDRESS_SILENT);
    char missing[VOTERS_MAX * 13] = ""; /* a comma, a blank and a node id take at most 13 characters */
    size_t len = 0;

    each (v, e->voters)
        if (!election_is_present(e, v, now_ms(t)))
            len += (size_t)snprintf(missing + len, sizeof(missing) - len, "%s%d", len ? ", " : "", v->node);
    if (kafka >= 0)
        TRACE(t->env->io, takeover_waits_for_kafka, kafka);
    else if (silent >= 0)
        TRACE(t->env->io, takeover_waits_for_address, silent, silent);
    else if (len > 0 && t->fetch.position == 0)
        TRACE(t->env->io, takeover_waits_for_majority, e->voters.n / 2 + 1, e->voters.n, missing);
    t->explain_at_ms = now_ms(t) + EXPLAIN_AGAIN_MS;
}

/* Sends this node's status to all controllers, once in each heartbeat interval. That repeats whatever was
 * lost. A fetch whose source has fallen silent is forgotten, so that another node may send its snapshot. */
static void on_tick(struct timer *timer)
{
    struct takeover *t = container_of(timer, struct takeover, ticker);

    if (!advance_takeover(t))
        return;
    if (now_ms(t) >= t->fetch.expires_ms)
        t->fetch = (struct takeover_fetch){0};
    broadcast_status(t);
    if (now_ms(t) >= t->explain_at_ms)
        explain_wait(t);
    timer_set(t->env->control, timer, loop_now(t->env->control) + t->env->settings.heartbeat_ms * NS_PER_MS);
}

/* Gives the election the log's current end and voters. If the voters have changed, the broker must connect to
 * them. */
static void update_election_from_log(struct takeover *t)
{
    struct takeover_election *e = &t->election;

    e->own.end = takeover_log_end(&t->log);
    e->was_voter = t->log.was_voter;
    if (memcmp(&e->voters, &t->log.voters, sizeof(e->voters)) == 0)
        return;
    memcpy(&e->voters, &t->log.voters, sizeof(e->voters));
    announce_voters(&t->env->ops, &e->voters);
}

/* Carries out what the election decides, until the election has to wait. Returns true then: this node's
 * status is on disk, and may be sent. Returns false if the takeover has finished or failed, and t->ended was
 * called. */
static bool advance_takeover(struct takeover *t)
{
    struct takeover_election *e = &t->election;

    while (!t->log.files.err && !t->finished) {
        uint32_t random;

        if (e->own.epoch > t->log.epoch && takeover_log_store_epoch(&t->log, e->own.epoch))
            break;
        update_election_from_log(t);
        io_random(t->env->io, &random, sizeof(random));
        switch (election_step(e, now_ms(t), random)) {
        case ELECTION_WAITS:
            return true;
        case ELECTION_STANDS: /* the next turn of this loop stores the new epoch */
            break;
        case ELECTION_WON:
            TRACE(t->env->io, takeover_leads, e->own.epoch, (long long)e->own.end.offset);
            (void)takeover_log_begin_epoch(&t->log);
            break;
        case ELECTION_COMMITTED:
            finish_as_leader(t);
        }
    }
    takeover_stop(t);
    t->ended(t, t->log.files.err, t->log.files.what);
    return false;
}

/* Replaces the leader's log, which a majority now has, with a snapshot, and ends the takeover (rule 4). On a
 * full disk, the leader resigns, so that another voter can try. Any other error is in t->log.files.err. */
static void finish_as_leader(struct takeover *t)
{
    const enum err err = takeover_log_write_snapshot(&t->log);

    if (!err) {
        finish_takeover(t);
    } else if (err == E_FULL) {
        TRACE(t->env->io, metadata_snapshot_postponed, err_text(err));
        election_resign(&t->election, now_ms(t));
    }
}

static void finish_takeover(struct takeover *t)
{
    t->finished = !takeover_log_finish(&t->log);
    if (t->finished)
        TRACE(t->env->io, takeover_finished, (long long)t->log.files.newest.offset,
              t->log.files.newest.epoch);
}

void takeover_stop(struct takeover *t)
{
    if (!t->running)
        return;
    t->running = false;
    timer_stop(&t->ticker);
    (void)takeover_log_close(&t->log); /* everything has been synced before */
}

/* ---- sending ---- */

static void send_status(struct takeover *t, int32_t node)
{
    const struct takeover_status *own = &t->election.own;

    message_send(t->env, node, own->epoch,
                 MESSAGE_TAKEOVER_STATUS(.end_offset = own->end.offset, .last_epoch = own->end.epoch,
                                         .has_voted = own->voted >= 0, .voted = max(own->voted, 0),
                                         .leads = own->leads, .blocked = election_is_blocked(&t->election),
                                         .snapshot_source = t->fetch.source,
                                         .snapshot_offset = t->fetch.id.offset,
                                         .snapshot_position = t->fetch.position));
}

static void broadcast_status(struct takeover *t)
{
    for (int i = 0; i < t->election.n_peers; i++)
        send_status(t, t->election.peers[i].node);
}

/* Sends `node` the piece of the snapshot `id` that the node needs next according to its `status`.
 * `ends_takeover` is true if this node already runs weir's Raft. Otherwise this node leads the takeover in
 * `epoch`. */
static void send_snapshot_piece(const struct quorum_env *env, struct snapshot_id id, int32_t node,
                                const Quorum__TakeoverStatus *status, int32_t epoch, bool ends_takeover)
{
    const bool fetches_from_other_node =
        status->snapshot_position > 0 && status->snapshot_source != env->settings.node_id;

    if (fetches_from_other_node)
        return;
    const int64_t at = status->snapshot_offset == id.offset ? status->snapshot_position : 0;
    char *path = path_join(env->heap, env->settings.dir, METADATA_LOG_NAME);
    ProtobufCBinaryData piece = {.data = heap_alloc(env->heap, COPY_BYTES)};
    struct file *file = NULL;
    int64_t size = 0;
    enum err err = metadata_snapshot_open(env->io, path, id, &file);

    if (!err) {
        err = file_size(file, &size);
        if (!err && at < size)
            err = file_read(file, at, piece.data, COPY_BYTES, &piece.len);
        file_unref(file);
    }
    if (err)
        TRACE(env->io, takeover_snapshot_unreadable, (long long)id.offset, node, err_text(err));
    else if (piece.len > 0)
        message_send(env, node, epoch,
                     MESSAGE_TAKEOVER_SNAPSHOT(.end_offset = id.offset, .last_epoch = id.epoch,
                                               .position = at, .size = size, .piece = piece,
                                               .ends_takeover = ends_takeover));
    heap_free(env->heap, piece.data);
    heap_free(env->heap, path);
}

/* True if a log that ends at `end` can't contain the last batch of the snapshot. */
static bool needs_snapshot(struct snapshot_id end, struct snapshot_id snapshot)
{
    return end.offset < snapshot.offset || end.epoch < snapshot.epoch;
}

/* The leader responds to a status as Kafka's would to a fetch: with its snapshot, with the end of a diverging
 * epoch, or with batches. */
static void serve_follower(struct takeover *t, int32_t node, const Quorum__TakeoverStatus *status)
{
    const struct snapshot_id theirs = {status->end_offset, status->last_epoch};
    const struct snapshot_id ours = takeover_log_epoch_end(&t->log, theirs.epoch);
    const bool diverges = ours.epoch != theirs.epoch || ours.offset < theirs.offset;
    const struct entries *log = &t->log.entries;
    struct bytes batches;

    if (needs_snapshot(theirs, t->log.files.newest)) {
        send_snapshot_piece(t->env, t->log.files.newest, node, status, t->log.epoch, false);
        return;
    }
    bytes_init(&batches, t->env->heap);
    for (int i = 0; i < log->n && !diverges && batches.len < COPY_BYTES; i++)
        if (log->v[i].last_offset >= theirs.offset)
            bytes_add(&batches, log->v[i].batch.p, log->v[i].batch.len);
    if (diverges || batches.len > 0)
        message_send(t->env, node, t->log.epoch,
                     MESSAGE_TAKEOVER_LOG(.end_offset = theirs.offset, .last_epoch = theirs.epoch,
                                          .batches = {batches.len, batches.p}, .diverging_epoch = ours.epoch,
                                          .diverging_offset = ours.offset));
    bytes_drop(&batches);
}

/* ---- receiving ---- */

/* Returns true if a message with a part of a log comes from this node's leader. Only the leader of an epoch
 * sends its log in that epoch. */
static bool is_from_leader(const struct takeover *t, const Quorum__Message *in)
{
    return in->epoch == t->election.own.epoch && !t->election.own.leads;
}

/* Handles the leader's response to a status: appends the leader's batches, or truncates what differs from the
 * leader's log. Returns true if the log has changed. */
static bool receive_log(struct takeover *t, const Quorum__Message *in)
{
    const Quorum__TakeoverLog *m = in->takeover_log;
    const struct snapshot_id end = takeover_log_end(&t->log);
    const bool answers_current_status =
        is_same_place(end, (struct snapshot_id){m->end_offset, m->last_epoch});

    if (!is_from_leader(t, in) || !answers_current_status)
        return false;
    if (m->batches.len > 0)
        return !takeover_log_append(&t->log, slice_of(m->batches.data, m->batches.len));
    /* The logs can agree only as far as both have the leader's diverging epoch. */
    const int64_t common =
        min(takeover_log_epoch_end(&t->log, m->diverging_epoch).offset, m->diverging_offset);

    if (common >= end.offset)
        return false;
    TRACE(t->env->io, quorum_truncated, (long long)common);
    return !takeover_log_truncate(&t->log, common);
}

/* Loads the fetched snapshot once, so that only a readable snapshot replaces the log. A snapshot that ends
 * the takeover must have Raft indexes. */
static enum err check_fetched_snapshot(struct takeover *t, struct snapshot_id id, bool ends_takeover)
{
    struct image *image;
    struct voters voters;
    enum err err = quorum_files_load_snapshot(&t->log.files, id, true, &image, &voters);

    if (err)
        return err;
    image_unref(image, &t->log.files.free_list);
    free_list_drain(&t->log.files.free_list);
    return ends_takeover && !voters_have_raft_place(&voters) ? E_MALFORMED : E_OK;
}

/* Returns true if the piece continues the fetch `f`, or begins a fetch. One source is used at a time, and
 * that source may begin again with a newer snapshot. */
static bool is_next_piece(const struct takeover_fetch *f, int32_t node, const Quorum__TakeoverSnapshot *m)
{
    if (f->position > 0 && node != f->source)
        return false;
    if (is_same_place(f->id, (struct snapshot_id){m->end_offset, m->last_epoch}))
        return m->position == f->position && m->size == f->size;
    return m->position == 0;
}

/* Returns true if a fetch has failed so recently that the pieces of `node` are ignored. The source of the
 * failed fetch waits twice as long as the other nodes, because its file may be damaged. */
static bool is_backing_off(const struct takeover *t, int32_t node)
{
    const int64_t head_start_ms = node == t->failed_source ? 0 : FETCH_RETRY_MS / 2;

    return now_ms(t) < t->retry_at_ms - head_start_ms;
}

/* Returns true if the snapshot `id`, of which the message has a piece, may replace this node's log. */
static bool may_replace_log(const struct takeover *t, const Quorum__Message *in, struct snapshot_id id)
{
    const struct snapshot_id end = takeover_log_end(&t->log);

    if (id.offset < t->log.files.newest.offset)
        return false;
    if (in->takeover_snapshot->ends_takeover) /* rule 5 */
        return log_end_reaches(id, end);
    return is_from_leader(t, in) && needs_snapshot(end, id);
}

/* Writes a piece of another node's snapshot, and installs the snapshot after its last piece. Returns true if
 * the piece was stored. The log may change during a fetch, so may_replace_log() is asked anew for each
 * piece. */
static bool receive_snapshot_piece(struct takeover *t, int32_t node, const Quorum__Message *in)
{
    const Quorum__TakeoverSnapshot *m = in->takeover_snapshot;
    const struct snapshot_id id = {m->end_offset, m->last_epoch};
    struct takeover_fetch *f = &t->fetch;

    if (!may_replace_log(t, in, id) || !is_next_piece(f, node, m) || is_backing_off(t, node))
        return false;
    if (m->position == 0)
        TRACE(t->env->io, quorum_install, (long long)id.offset, id.epoch, node);
    election_postpone(&t->election, now_ms(t));
    *f = (struct takeover_fetch){.source = node,
                                 .id = id,
                                 .position = m->position + (int64_t)m->piece.len,
                                 .size = m->size,
                                 .expires_ms = t->election.quiet_until_ms};
    enum err err = metadata_snapshot_part_write(t->env->io, t->log.files.path, id, m->position, m->size,
                                                slice_of(m->piece.data, m->piece.len));

    if (!err && f->position < m->size)
        return true;
    *f = (struct takeover_fetch){0};
    if (!err)
        err = check_fetched_snapshot(t, id, m->ends_takeover);
    if (err) {
        TRACE(t->env->io, quorum_install_failed, (long long)id.offset, err_text(err));
        t->failed_source = node;
        t->retry_at_ms = now_ms(t) + FETCH_RETRY_MS;
    } else if (!takeover_log_install(&t->log, id) && m->ends_takeover) {
        finish_takeover(t);
    }
    return !err;
}

/* Handles a valid message, and lets the election go on. This node sends its own status in response only if
 * that status has changed. Otherwise each duplicate that the ticker causes would begin another stream of
 * messages. */
static void handle_message(struct takeover *t, int32_t node, const Quorum__Message *in)
{
    const struct takeover_status before = t->election.own;
    const struct takeover_status *own = &t->election.own;
    const Quorum__TakeoverStatus *status = NULL;
    bool copied = false;

    if (in->kind_case == QUORUM__MESSAGE__KIND_TAKEOVER_STATUS) {
        status = in->takeover_status;
        election_receive(&t->election, node, peers_directory(t->peers, node),
                         &(struct takeover_status){.epoch = in->epoch,
                                                   .voted = status->has_voted ? status->voted : -1,
                                                   .leads = status->leads,
                                                   .end = {status->end_offset, status->last_epoch}},
                         now_ms(t));
    } else if (in->kind_case == QUORUM__MESSAGE__KIND_TAKEOVER_LOG) {
        copied = receive_log(t, in);
    } else if (in->kind_case == QUORUM__MESSAGE__KIND_TAKEOVER_SNAPSHOT) {
        copied = receive_snapshot_piece(t, node, in);
    }
    if (!advance_takeover(t))
        return;
    if (status && own->leads && in->epoch == own->epoch)
        serve_follower(t, node, status);
    if (own->epoch != before.epoch || own->voted != before.voted || own->leads != before.leads)
        broadcast_status(t);
    else if (copied)
        send_status(t, node);
}

bool takeover_deliver(struct takeover *t, int32_t node, struct slice bytes)
{
    struct arena a;

    arena_init(&a, t->env->heap, SIZE_MAX);
    const Quorum__Message *in = message_decode(bytes, t->election.own.epoch, &a);
    const bool valid = in && node != t->env->settings.node_id;

    if (valid)
        handle_message(t, node, in);
    else
        TRACE(t->env->io, quorum_message_bad, node);
    arena_drop(&a);
    return valid;
}

/* ---- after this node's own takeover ---- */

/* Returns true if this node may follow rule 7. A log that has only the first configuration counts as empty. A
 * fixed voter's new disk must have become a voter first, because Kafka's rules would take it for the old
 * disk. */
static bool may_take_part(const struct core *c)
{
    const struct voters *v = &c->voters.now;
    const int at = voters_index_by_server(v, c->server_id);
    const bool has_vote = at >= 0 && v->v[at].role == VOTER_VOTES;

    if (c->observes || core_last_index(c) <= 1)
        return false;
    return v->kraft_version > 0 || has_vote;
}

bool takeover_assist(struct takeover *t, int32_t node, const Quorum__TakeoverStatus *status,
                     struct takeover_permission *permission)
{
    const struct snapshot_id theirs = {status->end_offset, status->last_epoch};
    const struct snapshot_id newest = t->snapshots->storage->newest.id;
    const struct voters *v = &t->peers->core->voters.now;
    /* The sender may have this very snapshot, and be following rule 7. An observer must not end that again
     * and again. */
    const bool withholds = t->peers->core->observes && is_same_place(newest, theirs);

    if (newest.offset > 0 && log_end_reaches(newest, theirs) && !withholds) {
        send_snapshot_piece(t->env, newest, node, status, newest.epoch, true);
        return false;
    }
    if (log_end_reaches(t->snapshots->delivery->reached, theirs)) /* a new snapshot would be new enough */
        snapshots_take_if_due(t->snapshots, true);
    /* Rule 7 is the last resort: it applies only if neither a snapshot nor a leader can be expected. */
    const bool is_snapshot_coming = status->snapshot_position > 0 || snapshots_busy(t->snapshots);

    if (status->blocked || is_snapshot_coming)
        return false;
    if (!peers_is_long_leaderless(t->peers) || !may_take_part(t->peers->core))
        return false;
    TRACE(t->env->io, takeover_needed, node);
    permission->n_without = v->n; /* the other node has checked the addresses */
    for (int i = 0; i < v->n; i++)
        permission->without[i] = v->v[i].node;
    return true;
}
