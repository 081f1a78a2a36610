#include "quorum/snapshots.h"

enum {
    STOP_BYTES = 1 << 16,    /* a stop writes a snapshot if the log after the last one is longer than this */
    POSTPONE_MS = 60000,     /* the delay after a full disk */
    ENTRIES_MAX = 50000,     /* a snapshot is due when more entries than this are in memory */
    ENTRIES_TRAILING = 5000, /* entries kept in memory after a snapshot, for lagging followers */
    /* The trailing entries take as many bytes as the snapshot's records, within these two limits. */
    TRAILING_BYTES_MIN = 32 << 10,
    TRAILING_BYTES_MAX = 16 << 20,
    COMPRESSION_RATIO = 10 /* a snapshot's records are roughly this many times as large as its file */
};

static void take_snapshot(struct snapshots *s);
static void request_piece(struct snapshots *s);
static void on_piece_written(struct msg *call);
static void abandon_fetch(struct snapshots *s, enum err err);

bool snapshots_busy(const struct snapshots *s)
{
    return s->held || s->fetch.state != FETCH_NONE;
}

/* ---- writing this node's snapshots ---- */

/* Returns the bytes of the delivered log that the newest snapshot doesn't cover. */
static int64_t uncovered_bytes(const struct snapshots *s)
{
    return s->delivery->bytes - s->covered_bytes;
}

void snapshots_take_if_due(struct snapshots *s, bool due_now)
{
    const struct quorum_settings *settings = &s->env->settings;
    const int64_t now = loop_now(s->env->control);
    const bool has_many_bytes =
        settings->snapshot_bytes > 0 && uncovered_bytes(s) >= settings->snapshot_bytes;
    const bool has_many_entries = s->delivery->index + 1 - s->core->log.first > ENTRIES_MAX;
    const bool is_required = s->required_offset > s->storage->newest.id.offset;
    const bool is_urgent = has_many_bytes || has_many_entries || is_required;
    const bool is_due_early = is_urgent && !s->postponed;

    if (due_now)
        s->due_ns = now;
    if (uncovered_bytes(s) == 0)
        return;
    if (s->due_ns == 0)
        s->due_ns = settings->snapshot_ms > 0 ? now + settings->snapshot_ms * NS_PER_MS : INT64_MAX;
    if (now >= s->due_ns || is_due_early)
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

/* Kafka's voters may have several listeners. A Kafka broker that starts on this node's snapshot needs the
 * listener that this node uses, so this function puts that listener's endpoints into `voters`. */
static void choose_endpoints_of_kafka_voters(const struct quorum_ops *ops, struct voters *voters)
{
    each (voter, *voters) {
        const struct voter_endpoint used = ops->endpoint(ops->arg, voter->node);

        if (used.port > 0 && strcmp(used.listener, voter->endpoint.listener) != 0)
            voter->endpoint = used;
    }
}

/* Begins to write a snapshot of everything that was delivered. Does nothing if that isn't possible now. */
static void take_snapshot(struct snapshots *s)
{
    const uint64_t index = s->delivery->index;
    uint64_t voters_index;
    struct core_snapshot place = {s->delivery->reached,
                                  *voters_log_at(&s->core->voters, index, &voters_index)};
    /* A new voter's core may not know yet of commits that the node saw as an observer. */
    const bool is_ahead_of_core = !s->core->observes && index > core_committed(s->core);
    /* Only the last two configurations are known, and both may be later than the snapshot. */
    const bool are_voters_unknown = voters_index > index;

    if (snapshots_busy(s) || !s->delivery->loaded)
        return;
    if (is_ahead_of_core || are_voters_unknown)
        return;
    s->held = s->env->ops.hold(s->env->ops.arg);
    if (!s->held) /* the next commit tries again */
        return;
    s->covered_bytes = s->delivery->bytes;
    place.voters.index = (int64_t)index;
    place.voters.configuration_index = (int64_t)voters_index;
    if (place.voters.written_by_kafka && s->env->ops.endpoint)
        choose_endpoints_of_kafka_voters(&s->env->ops, &place.voters);
    storage_write_snapshot(s->storage, s->held, &place);
}

void snapshots_on_written(struct snapshots *s, bool good)
{
    struct image *image = s->held;

    ASSERT(s->held && s->fetch.state == FETCH_NONE); /* one snapshot is written or fetched at a time */
    s->held = NULL;
    s->postponed = !good;
    s->due_ns = good ? 0 : loop_now(s->env->control) + (int64_t)POSTPONE_MS * NS_PER_MS;
    if (!good)
        s->covered_bytes--; /* keeps uncovered_bytes() above 0, so that the snapshot is tried again */
    s->env->ops.released(s->env->ops.arg, image);
}

unsigned snapshots_count_trailing_entries(const struct snapshots *s)
{
    const int32_t configured = s->env->settings.trailing_entries;
    const int32_t entries_max = configured > 0 ? configured : ENTRIES_TRAILING;
    /* A follower that lacks more records than the snapshot has is served faster by the snapshot. */
    const int64_t snapshot_bytes = s->storage->newest_bytes * COMPRESSION_RATIO;
    const int64_t bytes_max = min(max(snapshot_bytes, TRAILING_BYTES_MIN), TRAILING_BYTES_MAX);
    int64_t bytes = 0;
    int32_t n = 0;

    while (n < entries_max && bytes < bytes_max) {
        const struct entry *e = entries_at(&s->core->log, (uint64_t)(s->storage->newest.voters.index - n));

        if (!e)
            break;
        bytes += (int64_t)e->batch.len;
        n++;
    }
    return (unsigned)n;
}

/* ---- fetching the leader's snapshot ---- */

/* Returns false if this voter has meanwhile received the snapshot's entries by appends. The voter may have
 * acknowledged later entries, which the snapshot would remove. */
static bool is_snapshot_needed(const struct snapshots *s, uint64_t index, struct snapshot_id id)
{
    const struct snapshot_id ours = core_position_after(s->core, index);
    const bool has_last_entry = ours.offset == id.offset && ours.epoch == id.epoch;

    if (s->core->observes)
        return true;
    return index > s->delivery->index && !has_last_entry;
}

bool snapshots_fetch(struct snapshots *s, int32_t node, uint64_t index, struct snapshot_id id)
{
    /* A faulty node could offer a snapshot after which the offsets or the epochs would overflow. */
    const bool can_continue = id.offset <= INT64_MAX / 2 && id.epoch >= 0 && id.epoch < INT32_MAX;

    if (!can_continue || snapshots_busy(s) || !is_snapshot_needed(s, index, id))
        return false;
    s->fetch = (struct snapshot_fetch){.node = node, .index = index, .piece.id = id};
    TRACE(s->env->io, quorum_install, (long long)id.offset, id.epoch, node);
    request_piece(s);
    return true;
}

static void request_piece(struct snapshots *s)
{
    s->fetch.state = FETCH_REQUESTED;
    s->env->ops.fetch_snapshot(s->env->ops.arg, s->fetch.node, s->fetch.piece.id, s->fetch.piece.at);
}

/* Returns true if a piece of `len` bytes at position `at` lies within a file of `size` bytes, and the earlier
 * pieces have named the same size. */
static bool does_piece_fit(const struct snapshot_fetch *f, int64_t at, int64_t size, size_t len)
{
    if (len == 0 || size <= at || (int64_t)len > size - at)
        return false;
    return at <= 0 || f->piece.size == size;
}

void snapshots_on_piece(struct snapshots *s, struct snapshot_id id, int64_t at, int64_t size,
                        struct slice bytes, enum err err)
{
    struct snapshot_fetch *f = &s->fetch;
    const bool is_same_snapshot = f->piece.id.offset == id.offset && f->piece.id.epoch == id.epoch;

    if (f->state != FETCH_REQUESTED || !is_same_snapshot || f->piece.at != at)
        return; /* the response to an earlier request */
    if (err || !does_piece_fit(f, at, size, bytes.len)) {
        abandon_fetch(s, err ? err : E_MALFORMED);
        return;
    }
    f->state = FETCH_WRITING;
    f->piece.size = size;
    f->piece.bytes = heap_copy(s->env->heap, bytes);
    f->piece.last = at + (int64_t)bytes.len == size;
    storage_write_piece(s->storage, &f->piece, on_piece_written);
}

static void on_piece_written(struct msg *call)
{
    struct storage_piece *p = container_of(call, struct storage_piece, call);
    struct snapshots *s = container_of(p, struct snapshots, fetch.piece);

    ASSERT(s->fetch.state == FETCH_WRITING || s->fetch.state == FETCH_CANCELLED);
    ASSERT(!s->held);
    p->at += (int64_t)p->bytes.len;
    heap_free(s->env->heap, p->bytes.p);
    const bool has_become_useless = p->last && !is_snapshot_needed(s, s->fetch.index, p->id);

    if (s->fetch.state == FETCH_CANCELLED || has_become_useless) {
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

/* Ends the fetch without a snapshot. `err` is E_OK if the snapshot is merely not needed any more. */
static void abandon_fetch(struct snapshots *s, enum err err)
{
    if (err)
        TRACE(s->env->io, quorum_install_failed, (long long)s->fetch.piece.id.offset, err_text(err));
    s->fetch.state = FETCH_NONE;
    s->fetched(s, (struct snapshot_id){0});
}

void snapshots_cancel_fetch(struct snapshots *s)
{
    const bool is_writing = s->fetch.state == FETCH_WRITING || s->fetch.state == FETCH_CANCELLED;

    s->fetch.state = is_writing ? FETCH_CANCELLED : FETCH_NONE;
}
