#include "quorum/snapshots.h"

enum {
    STOP_BYTES = 1 << 16,    /* a stop writes a snapshot if the log after the last one is longer than this */
    POSTPONE_MS = 60000,     /* the delay after a full disk */
    ENTRIES_MAX = 50000,     /* a snapshot is due when more entries than this are in memory */
    ENTRIES_TRAILING = 5000, /* entries kept in memory after a snapshot, for lagging followers */
    TRAILING_BYTES_MIN =
        32 << 10, /* they take as many bytes as the snapshot's records, within these limits */
    TRAILING_BYTES_MAX = 16 << 20,
    COMPRESSION_RATIO = 10 /* of a snapshot's file, roughly */
};

bool snapshots_busy(const struct snapshots *s)
{
    return s->held || s->fetch.state != FETCH_NONE;
}

/* ---- writing this node's snapshots ---- */

/* Bytes of log that the newest snapshot doesn't cover. */
static int64_t uncovered_bytes(const struct snapshots *s)
{
    return s->delivery->bytes - s->covered_bytes;
}

static void take_snapshot(struct snapshots *s)
{
    uint64_t index = s->delivery->index, at;
    struct core_snapshot place = {s->delivery->reached, *voters_log_at(&s->core->voters, index, &at)};
    /* A new voter's core may not know yet of commits that the node saw as an observer. Also, only the last
     * two configurations are known. */
    bool early = (!s->core->observes && index > core_committed(s->core)) || at > index;

    if (snapshots_busy(s) || !s->delivery->loaded || early)
        return;
    s->held = s->env->ops.hold(s->env->ops.arg);
    if (!s->held) /* the next commit tries again */
        return;
    s->covered_bytes = s->delivery->bytes;
    place.voters.index = (int64_t)index;
    place.voters.configuration_index = (int64_t)at;
    /* Kafka's voters may have several listeners. A Kafka broker that starts on this snapshot needs the one
     * that this node uses. */
    for (int i = 0; i < place.voters.n && place.voters.written_by_kafka && s->env->ops.endpoint; i++) {
        struct voter *v = &place.voters.v[i];
        struct voter_endpoint used = s->env->ops.endpoint(s->env->ops.arg, v->node);

        if (used.port > 0 && strcmp(used.listener, v->endpoint.listener) != 0)
            v->endpoint = used;
    }
    storage_write_snapshot(s->storage, s->held, &place);
}

void snapshots_take_if_due(struct snapshots *s, bool due_now)
{
    const struct quorum_settings *settings = &s->env->settings;
    int64_t now = loop_now(s->env->control);
    bool log_is_long = (settings->snapshot_bytes > 0 && uncovered_bytes(s) >= settings->snapshot_bytes) ||
                       s->delivery->index + 1 - s->core->log.first > ENTRIES_MAX;
    bool is_required = s->required_offset > s->storage->newest.id.offset;

    if (due_now)
        s->due_ns = now;
    if (uncovered_bytes(s) == 0)
        return;
    if (s->due_ns == 0)
        s->due_ns = settings->snapshot_ms > 0 ? now + settings->snapshot_ms * NS_PER_MS : INT64_MAX;
    if (now >= s->due_ns || ((log_is_long || is_required) && !s->postponed))
        take_snapshot(s);
}

bool snapshots_take_last(struct snapshots *s)
{
    if (uncovered_bytes(s) < STOP_BYTES)
        return false;
    take_snapshot(s);
    s->covered_bytes = s->delivery->bytes; /* don't try again */
    return s->held;
}

void snapshots_on_written(struct snapshots *s, bool good)
{
    struct image *image = s->held;

    s->held = NULL;
    s->postponed = !good;
    s->due_ns = good ? 0 : loop_now(s->env->control) + (int64_t)POSTPONE_MS * NS_PER_MS;
    if (!good)
        s->covered_bytes--; /* keeps uncovered_bytes() above 0, so that it is tried again */
    s->env->ops.released(s->env->ops.arg, image);
}

/* A follower that lacks more records than the snapshot has is served faster by the snapshot. */
unsigned snapshots_count_trailing_entries(const struct snapshots *s)
{
    int32_t n = 0, max = s->env->settings.trailing_entries > 0 ? s->env->settings.trailing_entries
                                                               : ENTRIES_TRAILING;
    const struct entry *e;
    int64_t bytes = 0, size = s->storage->newest_bytes * COMPRESSION_RATIO;

    while (n < max && (bytes < TRAILING_BYTES_MIN || bytes < size) && bytes < TRAILING_BYTES_MAX &&
           (e = entries_at(&s->core->log, (uint64_t)(s->storage->newest.voters.index - n)))) {
        bytes += (int64_t)e->batch.len;
        n++;
    }
    return (unsigned)n;
}

/* ---- fetching the leader's snapshot ---- */

static void request_piece(struct snapshots *s)
{
    s->fetch.state = FETCH_REQUESTED;
    s->env->ops.fetch_snapshot(s->env->ops.arg, s->fetch.node, s->fetch.piece.id, s->fetch.piece.at);
}

static void abandon_fetch(struct snapshots *s, enum err err)
{
    if (err)
        TRACE(s->env->io, quorum_install_failed, (long long)s->fetch.piece.id.offset, err_text(err));
    s->fetch.state = FETCH_NONE;
    s->fetched(s, (struct snapshot_id){0});
}

/* Returns false if this node has meanwhile received the snapshot's entries by appends. It may have
 * acknowledged later ones. */
static bool is_snapshot_needed(const struct snapshots *s, uint64_t index, struct snapshot_id id)
{
    struct snapshot_id have = core_position_after(s->core, index);

    return s->core->observes ||
           (index > s->delivery->index && (have.offset != id.offset || have.epoch != id.epoch));
}

static void on_piece_written(struct msg *call)
{
    struct storage_piece *p = container_of(call, struct storage_piece, call);
    struct snapshots *s = container_of(p, struct snapshots, fetch.piece);

    p->at += (int64_t)p->bytes.len;
    heap_free(s->env->heap, p->bytes.p);
    if (s->fetch.state == FETCH_CANCELLED || (p->last && !is_snapshot_needed(s, s->fetch.index, p->id))) {
        abandon_fetch(s, E_OK);
    } else if (p->err) {
        abandon_fetch(s, p->err);
    } else if (p->last) {
        s->fetch.state = FETCH_NONE;
        s->covered_bytes = s->delivery->bytes;
        s->fetched(s, p->id);
    } else {
        request_piece(s);
    }
}

void snapshots_on_piece(struct snapshots *s, struct snapshot_id id, int64_t at, int64_t size,
                        struct slice bytes, enum err err)
{
    struct snapshot_fetch *f = &s->fetch;

    if (f->state != FETCH_REQUESTED || f->piece.id.offset != id.offset || f->piece.id.epoch != id.epoch ||
        f->piece.at != at)
        return;
    if (err || bytes.len == 0 || size <= at || (int64_t)bytes.len > size - at ||
        (at > 0 && f->piece.size != size)) {
        abandon_fetch(s, err ? err : E_MALFORMED);
        return;
    }
    f->state = FETCH_WRITING;
    f->piece.size = size;
    f->piece.bytes = heap_copy(s->env->heap, bytes);
    f->piece.last = at + (int64_t)bytes.len == size;
    storage_write_piece(s->storage, &f->piece, on_piece_written);
}

bool snapshots_fetch(struct snapshots *s, int32_t node, uint64_t index, struct snapshot_id id)
{
    bool can_continue = id.offset <= INT64_MAX / 2 && id.epoch >= 0 && id.epoch < INT32_MAX;

    if (!can_continue || snapshots_busy(s) || !is_snapshot_needed(s, index, id))
        return false;
    s->fetch = (struct snapshot_fetch){.node = node, .index = index, .piece.id = id};
    TRACE(s->env->io, quorum_install, (long long)id.offset, id.epoch, node);
    request_piece(s);
    return true;
}

void snapshots_cancel_fetch(struct snapshots *s)
{
    s->fetch.state = s->fetch.state >= FETCH_WRITING ? FETCH_CANCELLED : FETCH_NONE;
}
