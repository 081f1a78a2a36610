#include "quorum/takeover.h"
#include "base/whole_file.h"
#include <stdio.h>

enum {
    COPY_BYTES = 256 << 10, /* of batches or of a snapshot in one message, unless a single batch is larger */
    FETCH_RETRY_MS = 2000,
    EXPLAIN_FIRST_MS = 2000,
    EXPLAIN_AGAIN_MS = 10000
};

/* ---- `weir migrate take-over` ---- */

static void refuse_feature(struct quorum_files *d, const struct image_feature *f)
{
    char what[200];

    snprintf(what, sizeof(what), "the cluster has %.*s=%d, which this version of weir doesn't know",
             STR(f->name), f->level);
    (void)!quorum_files_record_error(d, E_UNSUPPORTED_VERSION, what);
}

enum err takeover_permit(struct io *io, const struct quorum_settings *settings,
                         const struct takeover_permission *permission, struct takeover_report *out)
{
    char *path = path_join(io_heap(io), settings->dir, METADATA_LOG_NAME);
    enum kafka_state_owner owner;
    enum err err = kafka_state_owner(io, path, &owner);
    struct takeover_log log;
    const struct image_feature *unsupported;

    heap_free(io_heap(io), path);
    *out = (struct takeover_report){0};
    if (!err && (owner == KAFKA_STATE_NONE || owner == KAFKA_STATE_WEIR))
        return E_EXISTS;
    if (!takeover_log_open(&log, io, settings)) {
        out->end = takeover_log_end(&log);
        out->voters = log.voters;
        log.permission.n_without = permission->n_without;
        memcpy(log.permission.without, permission->without, sizeof(permission->without));
        unsupported = image_unsupported_feature(log.draft);
        if (out->end.offset == 0 && log.voters.n == 1)
            (void)!quorum_files_record_error(&log.files, E_NOENT,
                                             "looking for the only voter's metadata log");
        else if (out->end.offset == 0 && (settings->fixed || settings->joins))
            (void)!quorum_files_record_error(&log.files, kafka_state_write(io, log.files.path, log.epoch),
                                             "writing " KAFKA_STATE_FILE);
        else if (unsupported)
            refuse_feature(&log.files, unsupported);
        else
            (void)!takeover_log_store_epoch(&log, log.epoch);
    }
    err = takeover_log_close(&log);
    memcpy(out->what, log.files.what, sizeof(out->what));
    return err;
}

/* ---- sending ---- */

static int64_t now_ms(const struct takeover *t)
{
    return loop_now(t->env->control) / NS_PER_MS;
}

static bool is_same_place(struct snapshot_id a, struct snapshot_id b)
{
    return a.offset == b.offset && a.epoch == b.epoch;
}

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

/* ends_takeover: this node is a voter of weir's; otherwise it leads the takeover in `epoch`. */
static void send_snapshot_piece(const struct quorum_env *env, struct snapshot_id id, int32_t node,
                                const Quorum__TakeoverStatus *status, int32_t epoch, bool ends_takeover)
{
    const int64_t at = status->snapshot_offset == id.offset ? status->snapshot_position : 0;
    ProtobufCBinaryData piece = {0};
    struct file *file = NULL;
    int64_t size = 0;
    char *path;
    enum err err;

    if (status->snapshot_position > 0 && status->snapshot_source != env->settings.node_id)
        return;
    path = path_join(env->heap, env->settings.dir, METADATA_LOG_NAME);
    piece.data = heap_alloc(env->heap, COPY_BYTES);
    err = metadata_snapshot_open(env->io, path, id, &file);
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

/* ---- steps ---- */

static void finish_takeover(struct takeover *t)
{
    t->finished = !takeover_log_finish(&t->log);
    if (t->finished)
        TRACE(t->env->io, takeover_finished, (long long)t->log.files.newest.offset,
              t->log.files.newest.epoch);
}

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

/* Carries out what the election decides. Returns false if the takeover has ended. Otherwise the status is on
 * disk, and may be sent. */
static bool advance_takeover(struct takeover *t)
{
    struct takeover_election *e = &t->election;
    uint32_t random;
    enum err err;

    while (!t->log.files.err && !t->finished) {
        if (e->own.epoch > t->log.epoch && takeover_log_store_epoch(&t->log, e->own.epoch))
            break;
        update_election_from_log(t);
        io_random(t->env->io, &random, sizeof(random));
        switch (election_step(e, now_ms(t), random)) {
        case ELECTION_WAITS:
            return true;
        case ELECTION_STANDS:
            break;
        case ELECTION_WON:
            TRACE(t->env->io, takeover_leads, e->own.epoch, (long long)e->own.end.offset);
            (void)!takeover_log_begin_epoch(&t->log);
            break;
        case ELECTION_COMMITTED:
            err = takeover_log_write_snapshot(&t->log);
            if (!err) {
                finish_takeover(t);
            } else if (err == E_FULL) {
                TRACE(t->env->io, metadata_snapshot_postponed, err_text(err));
                election_resign(e, now_ms(t));
            }
        }
    }
    takeover_stop(t);
    err = t->log.files.err;
    t->ended(t, err, t->log.files.what);
    return false;
}

static void explain_wait(struct takeover *t)
{
    const struct takeover_election *e = &t->election;
    const int32_t kafka = election_find_blocker(e, ADDRESS_HAS_KAFKA);
    const int32_t silent = election_find_blocker(e, ADDRESS_SILENT);
    char missing[VOTERS_MAX * 13] = "";
    size_t len = 0;

    for (const struct voter *v = e->voters.v; v < e->voters.v + e->voters.n; v++)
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

/* ---- receiving ---- */

/* Only the leader of an epoch sends its log in that epoch. */
static bool is_from_leader(const struct takeover *t, const Quorum__Message *in)
{
    return in->epoch == t->election.own.epoch && !t->election.own.leads;
}

/* Returns true if the log has changed. */
static bool receive_log(struct takeover *t, const Quorum__Message *in)
{
    const Quorum__TakeoverLog *m = in->takeover_log;
    const struct snapshot_id end = takeover_log_end(&t->log);
    int64_t common = takeover_log_epoch_end(&t->log, m->diverging_epoch).offset;

    if (!is_from_leader(t, in) || !is_same_place(end, (struct snapshot_id){m->end_offset, m->last_epoch}))
        return false;
    if (m->batches.len > 0)
        return !takeover_log_append(&t->log, slice_of(m->batches.data, m->batches.len));
    if (common > m->diverging_offset)
        common = m->diverging_offset;
    if (common >= end.offset)
        return false;
    TRACE(t->env->io, quorum_truncated, (long long)common);
    return !takeover_log_truncate(&t->log, common);
}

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

/* One source is used at a time, and it may begin again with a newer snapshot. */
static bool is_next_piece(const struct takeover_fetch *f, int32_t node, const Quorum__TakeoverSnapshot *m)
{
    if (f->position > 0 && node != f->source)
        return false;
    if (is_same_place(f->id, (struct snapshot_id){m->end_offset, m->last_epoch}))
        return m->position == f->position && m->size == f->size;
    return m->position == 0;
}

/* The source of a failed fetch waits longer than the others, because its file may be damaged. */
static bool is_backing_off(const struct takeover *t, int32_t node)
{
    return now_ms(t) < t->retry_at_ms - (node == t->failed_source ? 0 : FETCH_RETRY_MS / 2);
}

/* Returns true if the piece was stored. Whether the snapshot may replace the log is decided anew for each
 * piece. */
static bool receive_snapshot_piece(struct takeover *t, int32_t node, const Quorum__Message *in)
{
    const Quorum__TakeoverSnapshot *m = in->takeover_snapshot;
    const struct snapshot_id id = {m->end_offset, m->last_epoch}, end = takeover_log_end(&t->log);
    const bool replaces =
        m->ends_takeover ? log_end_reaches(id, end) : is_from_leader(t, in) && needs_snapshot(end, id);
    struct takeover_fetch *f = &t->fetch;
    enum err err;

    if (!replaces || id.offset < t->log.files.newest.offset || !is_next_piece(f, node, m) ||
        is_backing_off(t, node))
        return false;
    if (m->position == 0)
        TRACE(t->env->io, quorum_install, (long long)id.offset, id.epoch, node);
    election_postpone(&t->election, now_ms(t));
    *f = (struct takeover_fetch){node, id, m->position + (int64_t)m->piece.len, m->size,
                                 t->election.quiet_until_ms};
    err = metadata_snapshot_part_write(t->env->io, t->log.files.path, id, m->position, m->size,
                                       slice_of(m->piece.data, m->piece.len));
    if (!err && f->position < m->size)
        return true;
    *f = (struct takeover_fetch){0};
    if (err || (err = check_fetched_snapshot(t, id, m->ends_takeover))) {
        TRACE(t->env->io, quorum_install_failed, (long long)id.offset, err_text(err));
        t->failed_source = node;
        t->retry_at_ms = now_ms(t) + FETCH_RETRY_MS;
    } else if (!takeover_log_install(&t->log, id) && m->ends_takeover) {
        finish_takeover(t);
    }
    return !err;
}

/* This node responds only if its status has changed. Otherwise each duplicate that the ticker causes would
 * begin another stream of messages. */
static void handle_message(struct takeover *t, int32_t node, const Quorum__Message *in)
{
    const struct takeover_status before = t->election.own, *own = &t->election.own;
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
    const Quorum__Message *in;
    struct arena a;
    bool valid;

    arena_init(&a, t->env->heap, SIZE_MAX);
    in = message_decode(bytes, t->election.own.epoch, &a);
    valid = in && node != t->env->settings.node_id;
    if (valid)
        handle_message(t, node, in);
    else
        TRACE(t->env->io, quorum_message_bad, node);
    arena_drop(&a);
    return valid;
}

void takeover_note_connect(struct takeover *t, int32_t node, enum err result)
{
    const enum address_state state = result == E_OK                    ? ADDRESS_HAS_WEIR
                                     : result == E_REFUSED             ? ADDRESS_REFUSES
                                     : result == E_UNSUPPORTED_VERSION ? ADDRESS_HAS_KAFKA
                                                                       : ADDRESS_SILENT;

    election_set_address(&t->election, node, state);
}

/* ---- after this node's own takeover ---- */

/* Returns true if this node may follow rule 7. A log that has only the first configuration counts as empty. A
 * fixed voter's new disk must have become a voter first, because Kafka's rules would take it for the old
 * disk. */
static bool may_take_part(const struct core *c)
{
    const struct voters *v = &c->voters.now;
    const int at = voters_index_by_server(v, c->server_id);

    return !c->observes && core_last_index(c) > 1 &&
           (v->kraft_version > 0 || (at >= 0 && v->v[at].role == VOTER_VOTES));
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
    if (log_end_reaches(t->snapshots->delivery->reached, theirs))
        snapshots_take_if_due(t->snapshots, true);
    if (status->blocked || status->snapshot_position > 0 || snapshots_busy(t->snapshots) ||
        !peers_is_long_leaderless(t->peers) || !may_take_part(t->peers->core))
        return false;
    TRACE(t->env->io, takeover_needed, node);
    permission->n_without = v->n; /* the other node has checked the addresses */
    for (int i = 0; i < v->n; i++)
        permission->without[i] = v->v[i].node;
    return true;
}

/* ---- start and stop ---- */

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
    on_tick(&t->ticker);
}

void takeover_stop(struct takeover *t)
{
    if (!t->running)
        return;
    t->running = false;
    timer_stop(&t->ticker);
    (void)!takeover_log_close(&t->log); /* everything has been synced before */
}
