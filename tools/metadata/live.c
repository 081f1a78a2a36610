#include "tools/metadata/live.h"
#include "base/check.h"
#include "proto/schema/DescribeQuorum.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/FetchSnapshot.h"
#include "quorum/metadata_messages.h"
#include "tools/client/view_reader.h"
#include <inttypes.h>

/* ---- one request ---- */

/* Sends a request to the controller. The response is allocated from `a`, not from the session, because
 * several sources may be open at once. If there is no response, l->why says why. */
static enum err controller_call(struct meta_live *l, int16_t api_key, const void *in, struct arena *a,
                                const void **out)
{
    struct client_call call;

    client_call_init(&call, api_key, l->node < 0 ? client_any() : client_node(l->node), in, a);
    if (api_key == API_Fetch)
        call.version_min = 13; /* older versions don't name topics by id */
    session_call(l->t, &call);
    *out = call.out;
    if (call.err == E_UNSUPPORTED_VERSION)
        l->why = arena_printf(&l->t->arena,
                              "%s can't fetch by topic id: it isn't a controller, or is older than Kafka 3.1",
                              l->at);
    else if (call.err)
        l->why = tool_call_error_text(l->t, &call);
    return call.err;
}

/* Explains an error in a response. */
static const char *error_explain(const struct meta_live *l, enum err err)
{
    struct arena *a = &l->t->arena;

    switch (err) {
    case E_UNKNOWN_TOPIC_ID:
    case E_UNKNOWN_TOPIC_OR_PARTITION:
        return arena_printf(
            a,
            "%s isn't a controller's listener: a broker responded, which doesn't serve "
            "__cluster_metadata; controller.quorum.bootstrap.servers (or .voters) has the port",
            l->at);
    case E_NOT_LEADER_OR_FOLLOWER:
    case E_FENCED_LEADER_EPOCH:
    case E_UNKNOWN_LEADER_EPOCH:
        return arena_printf(
            a, "no leader yet: the controllers at %s have elected none that responds within %d s", l->at,
            LIVE_TRIES * LIVE_PAUSE_MS / 1000);
    case E_CLUSTER_AUTHORIZATION_FAILED:
        return arena_printf(
            a, "%s refuses to show its metadata: that needs the permission CLUSTER_ACTION on the cluster",
            l->at);
    default:
        return arena_printf(a, "%s refuses: %s", l->at, err_text(err));
    }
}

/* Notes the leader and the epoch that a response names. Later requests go to that leader, if the response has
 * its address. Returns true if the leader or the epoch has changed. */
static bool update_leader(struct meta_live *l, int32_t leader, int32_t epoch, const struct FetchResponse *out)
{
    bool changed = epoch >= 0 && epoch != l->leader_epoch;

    if (epoch >= 0)
        l->leader_epoch = epoch;
    each (e, out->node_endpoints) {
        if (e->node_id != leader || leader < 0 || leader == l->node || e->port <= 0 || e->port > UINT16_MAX)
            continue;
        session_set_node_address(l->t, leader, e->host, (uint16_t)e->port);
        l->node = leader;
        changed = true;
    }
    return changed;
}

static const struct metadata_reader reader = {.node = -1};

static const struct FetchRequest *build_fetch_request(const struct meta_live *l, int64_t offset,
                                                      int32_t epoch, int32_t max, struct arena *a)
{
    struct FetchRequest *in = metadata_fetch_request(a, &reader, offset, epoch, max);

    in->topics.v[0].partitions.v[0].current_leader_epoch = l->leader_epoch;
    return in;
}

static bool is_temporary(enum err err)
{
    return err == E_NOT_LEADER_OR_FOLLOWER || err == E_FENCED_LEADER_EPOCH || err == E_UNKNOWN_LEADER_EPOCH ||
           err == E_REFUSED || err == E_RESET || err == E_EOF;
}

/* Repeats a Fetch until a leader responds. If the leader can't be reached, falls back to the controllers of
 * --bootstrap-controller. On failure, returns NULL and sets l->why. */
static const struct FetchResponse_PartitionData *fetch_from_leader(struct meta_live *l, int64_t offset,
                                                                   int32_t epoch, int32_t max,
                                                                   struct arena *a)
{
    enum err refusal = E_OK; /* the error in the latest response */

    for (int i = 0; i < LIVE_TRIES; i++) {
        const struct FetchResponse_PartitionData *p = NULL;
        const void *out = NULL;
        bool changed = false;

        arena_reset(a);
        enum err err = controller_call(l, API_Fetch, build_fetch_request(l, offset, epoch, max, a), a, &out);
        if (err && (l->node < 0 || !is_temporary(err)))
            return NULL;
        if (err)
            l->node = -1;
        else
            refusal = err = metadata_fetch_read(out, &p);
        ASSERT(p || err);
        if (p)
            changed = update_leader(l, p->current_leader.leader_id, p->current_leader.leader_epoch, out);
        /* The first response sets the end of what is read, so it must know a leader and a high watermark. */
        if (!err && (l->end >= 0 || (p->current_leader.leader_id >= 0 && p->high_watermark >= 0)))
            return p;
        if (err && !is_temporary(err))
            break;
        if (!err)
            refusal = E_NOT_LEADER_OR_FOLLOWER;
        /* A new leader is asked at once, unless the controllers keep naming other leaders. */
        if (!changed || i > 3)
            session_pause(l->t, LIVE_PAUSE_MS);
    }
    if (refusal)
        l->why = error_explain(l, refusal);
    return NULL;
}

/* ---- finding the start and the end of the log ---- */

static bool redirects_to_snapshot(const struct FetchResponse_PartitionData *p)
{
    return p->snapshot_id.end_offset >= 0;
}

/* Moves l->start from the snapshot's end back to the start of the log, if the node still serves the records
 * from there, because they show more history. Returns false if the request fails. */
static bool find_start_offset(struct meta_live *l, int64_t log_start, struct arena *a)
{
    if (log_start < 0 || log_start >= l->start)
        return true;
    const struct FetchResponse_PartitionData *p = fetch_from_leader(l, log_start, 0, 1, a);
    if (!p)
        return false;
    if (!redirects_to_snapshot(p) && p->diverging_epoch.end_offset < 0 && p->records.len > 0) {
        l->start = log_start;
        l->start_epoch = 0;
    }
    return true;
}

bool meta_live_begin(struct meta_live *l, struct tool *t, const char *at, struct meta_location *out)
{
    struct meta_file *f = arena_array(&t->arena, struct meta_file, 2); /* the log, and the snapshot */
    struct arena a;

    *l = (struct meta_live){.t = t, .at = at, .node = -1, .end = -1};
    *out = (struct meta_location){.path = at, .logs = &f[0], .n_logs = 1};
    arena_init(&a, t->heap, SIZE_MAX);
    const struct FetchResponse_PartitionData *p = fetch_from_leader(l, 0, 0, LIVE_FETCH_BYTES, &a);
    if (p)
        l->end = p->high_watermark;
    if (p && redirects_to_snapshot(p)) {
        int64_t log_start = p->log_start_offset;

        l->start = p->snapshot_id.end_offset;
        l->start_epoch = p->snapshot_id.epoch;
        f[1] = (struct meta_file){.path = arena_printf(&t->arena, "%s/%020" PRId64 "-%010d.checkpoint", at,
                                                       l->start, l->start_epoch),
                                  .offset = l->start,
                                  .epoch = l->start_epoch,
                                  .live = l};
        out->checkpoints = &f[1];
        out->n_checkpoints = 1;
        if (!find_start_offset(l, log_start, &a))
            p = NULL;
    }
    f[0] = (struct meta_file){.path = at, .offset = l->start, .epoch = -1, .live = l};
    arena_drop(&a);
    return p != NULL;
}

/* Opens the session at the addresses of --bootstrap-controller, even if the command also has
 * --bootstrap-server for other requests. */
static bool open_at_controllers(struct tool *t)
{
    if (tool_read_client_options(t, "bootstrap-controller") && !session_open(t))
        tool_usage(t, "--bootstrap-controller takes host:port, or several separated by commas, not \"%s\"",
                   t->options.bootstrap);
    return !t->ended;
}

/* Moves the session from a broker to the controllers. Brokers don't serve the metadata log, but they know the
 * voters' addresses. */
static bool move_to_controllers(struct tool *t)
{
    const char *why = "it lists none";
    const char *list = NULL;
    const struct DescribeQuorumResponse *q = view_describe_quorum(t, &why);

    for (int i = 0; q && i < q->nodes.n; i++) {
        const struct DescribeQuorumResponse_Listener *l = q->nodes.v[i].listeners.v;

        if (q->nodes.v[i].listeners.n == 0)
            continue;
        const bool is_ipv6 = l->host.len > 0 && memchr(l->host.p, ':', l->host.len);
        const char *address =
            arena_printf(&t->arena, is_ipv6 ? "[%.*s]:%d" : "%.*s:%d", STR(l->host), l->port);
        list = list ? arena_printf(&t->arena, "%s,%s", list, address) : address;
    }
    if (!list)
        tool_fail(t,
                  "the broker doesn't name the controllers: %s; give --bootstrap-controller HOST:PORT, or a "
                  "node's metadata.log.dir",
                  why);
    return list && session_move(t, list, true);
}

bool meta_live_open(struct tool *t, struct meta_location *out)
{
    struct meta_live *l = arena_alloc(&t->arena, sizeof(*l));

    if (flag_text(&t->flags, "bootstrap-controller")) {
        if (!open_at_controllers(t))
            return false;
    } else if (!session_begin(t) || !move_to_controllers(t)) {
        return false;
    }
    if (!meta_live_begin(l, t, t->options.bootstrap, out))
        tool_fail(t, "%s", l->why);
    return !t->ended;
}

/* ---- the log ---- */

struct live {
    struct meta_source source;
    struct meta_live *l;
    const struct meta_file *file;
    struct arena arena; /* holds the current response */
    int64_t position;   /* the number of bytes returned so far */
    /* Used when reading the log. */
    struct slice rest; /* the unread part of the response */
    int64_t from;      /* batches before this offset are skipped */
    int64_t next;      /* the offset of the next Fetch */
    int32_t epoch;     /* of the batch before `next` */
    int32_t max;       /* the bytes to ask for */
    /* Used when reading a snapshot. */
    struct bytes have;
    size_t used;  /* bytes of `have` that were returned already */
    int64_t size; /* of the whole snapshot; -1 before the first response */
};

static enum err live_fail(struct live *s, const char *why)
{
    s->source.why = why;
    return E_IO;
}

/* Fetches the records from s->next on into s->rest. Fails if they don't continue the records read so far. */
static enum err log_fetch(struct live *s)
{
    struct meta_live *l = s->l;
    const struct FetchResponse_PartitionData *p = fetch_from_leader(l, s->next, s->epoch, s->max, &s->arena);

    if (!p)
        return live_fail(s, l->why);
    if (redirects_to_snapshot(p) || p->log_start_offset > s->next)
        return live_fail(s, arena_printf(&l->t->arena,
                                         "%s: the records from offset %" PRId64
                                         " on were deleted meanwhile; run the command again",
                                         l->at, s->next));
    if (p->diverging_epoch.end_offset >= 0)
        return live_fail(s, arena_printf(&l->t->arena,
                                         "%s: %s has different records before offset %" PRId64
                                         " from those read so far: the logs have diverged",
                                         l->at, l->node < 0 ? "it" : "the new leader", s->next));
    s->rest = p->records;
    return E_OK;
}

/* Returns the next batch. If the response has no complete one, sends a larger request. If it has no records,
 * waits a moment, because a new leader may be behind the controller that responded first. */
static enum err read_log_batch(struct live *s, struct batch_view *v)
{
    struct meta_live *l = s->l;
    enum err err;

    for (int tries = 0; (err = batch_next(&s->rest, v)) == E_EOF || err == E_TRUNCATED; tries++) {
        if (tries == LIVE_TRIES || s->max > META_BATCH_MAX)
            return live_fail(s, arena_printf(&l->t->arena,
                                             "%s sent no complete batch from offset %" PRId64 " on", l->at,
                                             s->next));
        if (tries > 0 && err == E_TRUNCATED)
            s->max *= 2;
        else if (tries > 0)
            session_pause(l->t, LIVE_PAUSE_MS);
        err = log_fetch(s);
        if (err)
            return err;
    }
    return err;
}

static enum err next_log_batch(struct meta_source *source, struct meta_batch *out)
{
    struct live *s = container_of(source, struct live, source);

    while (s->next < s->l->end) {
        out->where = s->file->path;
        out->position = s->position;
        out->file = 0;
        const enum err err = read_log_batch(s, &out->view);
        if (err)
            return err;
        if (out->view.last_offset >= s->l->end)
            break;
        s->position += (int64_t)out->view.len;
        if (out->view.last_offset < s->next)
            continue;
        s->next = out->view.last_offset + 1;
        s->epoch = out->view.leader_epoch;
        if (out->view.last_offset >= s->from)
            return E_OK;
    }
    return E_EOF;
}

/* ---- the snapshot ---- */

/* Kafka's controllers need the current leader epoch in the request. */
static const struct FetchSnapshotRequest *build_snapshot_request(struct live *s, struct snapshot_id id,
                                                                 int64_t at)
{
    struct FetchSnapshotRequest *in = snapshot_fetch_request(&s->arena, &reader, id, at, LIVE_FETCH_BYTES);

    in->topics.v[0].partitions.v[0].current_leader_epoch = s->l->leader_epoch;
    return in;
}

static enum err append_snapshot_piece(struct live *s, const struct FetchSnapshotResponse *out,
                                      struct snapshot_id id, int64_t at)
{
    struct slice piece;
    enum err err = snapshot_piece_read(out, id, at, &s->size, &piece);

    if (!err && piece.len == 0)
        return E_MALFORMED;
    if (!err)
        bytes_add(&s->have, piece.p, piece.len);
    return err;
}

/* Drops the bytes that were used, and appends the next piece of the snapshot. */
static enum err fetch_snapshot_piece(struct live *s)
{
    struct meta_live *l = s->l;
    size_t left = s->have.len - s->used;
    int64_t at = s->position + (int64_t)left;
    struct snapshot_id id = {s->file->offset, s->file->epoch};
    enum err err = E_OK;

    if (s->used > 0)
        memmove(s->have.p, s->have.p + s->used, left);
    s->have.len = left;
    s->used = 0;
    for (int i = 0; i < LIVE_TRIES; i++) {
        const void *out;

        arena_reset(&s->arena);
        err = controller_call(l, API_FetchSnapshot, build_snapshot_request(s, id, at), &s->arena, &out);
        if (err)
            return live_fail(s, l->why);
        err = append_snapshot_piece(s, out, id, at);
        if (!is_temporary(err))
            break;
        session_pause(l->t, LIVE_PAUSE_MS);
    }
    if (!err)
        return E_OK;
    if (err != E_SNAPSHOT_NOT_FOUND)
        return live_fail(s, error_explain(l, err));
    return live_fail(s, arena_printf(&l->t->arena,
                                     "%s: a newer snapshot has replaced this one; run the command again",
                                     s->file->path));
}

/* Returns the snapshot's next batch. Pieces end anywhere, so further pieces are fetched until the batch is
 * complete. */
static enum err next_snapshot_batch(struct meta_source *source, struct meta_batch *out)
{
    struct live *s = container_of(source, struct live, source);
    enum err err;

    out->where = s->file->path;
    out->position = s->position;
    out->file = 0;
    for (;;) {
        struct slice rest = slice_of(s->have.p + s->used, s->have.len - s->used);
        const bool has_all = s->size >= 0 && s->position + (int64_t)rest.len >= s->size;

        err = batch_next(&rest, &out->view);
        const bool needs_more = err == E_EOF || err == E_TRUNCATED;
        if (!needs_more || has_all || rest.len > META_BATCH_MAX)
            break;
        err = fetch_snapshot_piece(s);
        if (err)
            return err;
    }
    if (!err) {
        s->used += out->view.len;
        s->position += (int64_t)out->view.len;
    }
    return err;
}

/* ---- opening and closing a source ---- */

static void live_close(struct meta_source *source)
{
    struct live *s = container_of(source, struct live, source);

    arena_drop(&s->arena);
    bytes_drop(&s->have);
    heap_free(s->l->t->heap, s);
}

struct meta_source *meta_live_source(const struct meta_file *f, int64_t from)
{
    struct meta_live *l = f->live;
    struct live *s = heap_alloc(l->t->heap, sizeof(*s));
    bool is_log = f->epoch < 0;

    ASSERT(l->end >= 0);
    *s = (struct live){.source = {.next = is_log ? next_log_batch : next_snapshot_batch, .close = live_close},
                       .l = l,
                       .file = f,
                       .from = from,
                       .next = l->start,
                       .epoch = l->start_epoch,
                       .max = LIVE_FETCH_BYTES,
                       .size = -1};
    arena_init(&s->arena, l->t->heap, SIZE_MAX);
    bytes_init(&s->have, l->t->heap);
    return &s->source;
}
