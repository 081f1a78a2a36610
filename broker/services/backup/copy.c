/* A piece is the part of a range that goes into one pack. One piece is read at a time, while the other pack
 * may be on its way.
 *
 *     request's loop     advance() ─┬──────────────────────────────────────────────────► on_piece_read() ─► advance()
 *     partition's loop              ├► begin_piece() ─► export.h ─► on_exported() ───────┘                    ▲
 *     pool                          └► upload_pack() ──────────────────────────────────► on_pack_uploaded() ──┘ */
#include "broker/services/backup/copy.h"
#include "broker/data/replica/export.h"
#include "broker/data/replica/log_mark.h"
#include "broker/request/request.h"
#include "bucket/format/pack.h"
#include "log/manifest.h"
#include "proto/schema/BackupCopy.h"

enum {
    UPLOADS_AT_ONCE = 2,
    /* Leaves room for the last batch and the index, so that the pack's buffer doesn't double once more. */
    PACK_FULL_BYTES = PACK_BYTES - 2 * BLOCK_BYTES,
    COMPACTION_DELAY_MAX_MS = 10000
};

struct pack_job {
    struct pool_job job;
    struct copy *copy;
    struct pack_writer *pack;
    struct bucket_call call;
    struct arena arena;
    struct runs runs;
    enum err err;
};

/* The partition's loop uses it, and the pack, while it is being read. */
struct piece {
    struct msg call;
    struct BackupCopyRequest_Range rest; /* of the range */
    struct record_reader reader;         /* for the series' last batch */
    struct batch_export export;
    int32_t rewrites; /* of the log, when the piece began */
    struct BackupCopyResponse_Result *result;
};

struct copy {
    struct request *request;
    struct pool_queue queue;
    struct object_stamp stamp;
    int64_t deadline;
    atomic_bool is_canceled;
    struct piece piece;
    bool is_reading;   /* a piece, whose wait for the throttle is part of that */
    bool is_throttled; /* it waits */
    bool has_rest;
    struct timer throttle;
    int64_t rate;             /* backup.throttled.rate */
    int64_t throttled_until;  /* loop_now() at which the throttled bytes so far are within the rate */
    struct pack_writer *pack; /* that is being filled; NULL: none */
    int n_uploads, n_uploading;
    struct pack_job uploads[COPY_PACKS_MAX];
};

/* ---- on the partition's loop ---- */

static void end_piece(struct piece *x, enum err err, const char *why)
{
    x->result->error_code = err_wire(err);
    if (err)
        x->result->error_message = SLICE(why ? why : err_text(err));
    loop_return(&x->call);
}

static enum err find_leader(const struct piece *x, struct partition **p)
{
    const enum err err = partition_find(x->export.owner->partitions, &x->export.id, p);

    return err ? err : partition_epoch_check(*p, x->rest.leader_epoch);
}

/* A log that is in doubt may be the one that is wrong, so the series waits for its verification. */
static enum err refuse_series(const struct partition *p)
{
    return partition_mark(p).is_trusted ? E_SERIES_BROKEN : E_OFFSET_NOT_AVAILABLE;
}

static bool may_miss_purge(const struct piece *x, const struct partition *p, int32_t rewrites)
{
    return partition_mark(p).rewrites != rewrites && partition_may_have_purged_from(p, x->rest.start_offset);
}

static bool has_log_changed(const struct piece *x, const struct partition *p)
{
    const struct log_mark now = partition_mark(p);

    return now.amendments != x->rest.amendments ||
           (x->rest.compactions >= 0 && now.compactions != x->rest.compactions) ||
           may_miss_purge(x, p, x->rewrites);
}

/* A compaction would make a long base start over. The delay is shorter than the time between attempts that
 * fail. */
static void protect_base(const struct piece *x, struct partition *p)
{
    const int64_t ms = config_int(x->export.owner->config, C_backup_interval_ms) / 2;

    if (x->rest.start_offset < partition_purged_below(p))
        partition_delay_compaction(p, min(ms, COMPACTION_DELAY_MAX_MS));
}

static void on_exported(struct batch_export *e)
{
    struct piece *x = container_of(e, struct piece, export);
    struct partition *p;
    const enum err err = find_leader(x, &p);

    if (err || has_log_changed(x, p)) {
        pack_abandon_run(e->pack);
        end_piece(x, err ? err : E_LOG_CHANGED, err ? NULL : "it was compacted or repaired meanwhile");
        return;
    }
    if (e->offset > x->rest.start_offset) {
        pack_end_run(e->pack, e->offset);
        x->rest.start_offset = e->offset;
        x->rest.is_base = false;
        x->result->rewrites = x->rest.rewrites = x->rewrites;
        x->result->last_digest = e->last_digest;
        protect_base(x, p);
    } else {
        pack_abandon_run(e->pack);
    }
    end_piece(x, e->err, e->why);
}

static bool match_last_batch(void *arg, const struct batch_view *head, int64_t at)
{
    struct BackupCopyRequest_Range *rest = arg;

    if (head->last_offset + 1 == rest->start_offset && batch_digest(head) == rest->last_digest)
        rest->last_digest = -1;
    return false;
}

static enum err prove_series(struct piece *x, const struct partition *p)
{
    const struct log_limits limits = {.up_to = partition_hw(p), .max_bytes = 1, .min_one = true};
    enum err err = records_find(&x->reader, p, x->rest.start_offset - 1, &limits);

    if (!err && x->reader.range.file)
        err = records_walk(&x->reader, p, match_last_batch, &x->rest);
    if (err || x->rest.last_digest < 0)
        return err;
    return refuse_series(p);
}

static void continue_piece(struct record_reader *reader)
{
    struct piece *x = container_of(reader, struct piece, reader);
    struct partition *p = NULL;
    enum err err = reader->err ? reader->err : find_leader(x, &p);

    if (!err && x->rest.last_digest >= 0)
        err = prove_series(x, p);
    if (!err && !x->rest.is_base && may_miss_purge(x, p, x->rest.rewrites))
        err = refuse_series(p);
    if (err == E_PENDING)
        return;
    if (err || x->rest.start_offset == x->rest.end_offset) {
        end_piece(x, err,
                  err == E_SERIES_BROKEN          ? "it needs a new base"
                  : err == E_OFFSET_NOT_AVAILABLE ? "its log isn't verified yet"
                                                  : NULL);
        return;
    }
    x->rewrites = partition_mark(p).rewrites;
    pack_begin_run(x->export.pack, x->rest.topic_id, x->rest.index, (uint64_t)x->rest.series,
                   x->rest.start_offset);
    export_start(&x->export);
}

static void begin_piece(struct msg *call)
{
    continue_piece(&container_of(call, struct piece, call)->reader);
}

/* ---- on the request's loop ---- */

static void advance(struct copy *c);

static void read_on(struct timer *throttle)
{
    struct copy *c = container_of(throttle, struct copy, throttle);

    c->is_reading = c->is_throttled = false;
    advance(c);
}

static int64_t throttled_rate(const struct copy *c)
{
    return c->piece.rest.is_throttled ? c->rate : INT64_MAX;
}

/* What the rate allows in a quarter of MaxMs. */
static size_t throttled_piece_bytes(const struct copy *c)
{
    const struct BackupCopyRequest *in = c->request->in;
    const double bytes = (double)throttled_rate(c) * max(in->max_ms, 1) / 4000;

    return bytes < PACK_BYTES ? (size_t)bytes + 1 : PACK_BYTES;
}

/* A single batch may take longer than MaxMs at a very low rate. The owner mustn't wait for ever, so the rate
 * is then exceeded. */
static void on_piece_read(struct msg *call)
{
    struct copy *c = container_of(call, struct copy, piece.call);
    const struct BackupCopyRequest *in = c->request->in;
    struct loop *loop = c->request->net->loop;
    const int64_t ns = (int64_t)c->piece.export.bytes * NS_PER_S / throttled_rate(c);

    c->has_rest = !c->piece.result->error_code && c->piece.rest.start_offset < c->piece.rest.end_offset;
    c->throttled_until += min(ns, (int64_t)in->max_ms * NS_PER_MS);
    c->is_throttled = c->throttled_until > loop_now(loop) && !atomic_load(&c->is_canceled);
    if (c->is_throttled)
        timer_set(loop, &c->throttle, c->throttled_until);
    else
        read_on(&c->throttle);
}

static void read_piece(struct copy *c)
{
    const struct BackupCopyRequest *in = c->request->in;
    struct BackupCopyResponse *out = c->request->out;
    struct net_loop *net = c->request->net;
    struct piece *x = &c->piece;

    if (!c->has_rest) {
        x->rest = in->ranges.v[out->results.n];
        x->result = &out->results.v[out->results.n++];
    }
    if (!c->pack)
        c->pack = pack_writer_new(net->node->heap);
    c->is_reading = true;
    x->export.bytes = 0;
    call_begin(net->loop, &x->call, on_piece_read);

    const struct image_topic *topic = image_topic_by_id(net->image, x->rest.topic_id);
    if (!topic || !image_partition(topic, x->rest.index)) {
        end_piece(x, E_UNKNOWN_TOPIC_OR_PARTITION, NULL);
        return;
    }
    x->export = (struct batch_export){.owner = partition_loop(net->node, topic->name, x->rest.index),
                                      .id = partition_id_of(topic, x->rest.index),
                                      .leader_epoch = x->rest.leader_epoch,
                                      .offset = x->rest.start_offset,
                                      .end = x->rest.end_offset,
                                      .max_bytes =
                                          min(PACK_FULL_BYTES - pack_size(c->pack), throttled_piece_bytes(c)),
                                      .pack = c->pack,
                                      .done = on_exported};
    x->reader = (struct record_reader){.owner = x->export.owner, .resume = continue_piece};
    loop_post(x->export.owner->loop, &x->call, begin_piece);
}

static void upload_pack(struct pool_job *job)
{
    struct pack_job *u = container_of(job, struct pack_job, job);

    u->err = pack_upload(&u->call, u->pack, u->copy->stamp, &u->arena, &u->runs);
    pack_writer_drop(u->pack);
}

static void on_pack_uploaded(struct msg *call)
{
    struct pack_job *u = container_of(call, struct pack_job, job.call);
    struct BackupCopyResponse *out = u->copy->request->out;

    if (u->err && !out->error_code) {
        out->error_code = err_wire(u->err);
        out->error_message = SLICE(u->call.why);
        atomic_store(&u->copy->is_canceled, true);
    }
    u->copy->n_uploading--;
    advance(u->copy);
}

static void start_upload(struct copy *c)
{
    struct net_loop *net = c->request->net;
    struct pack_job *u = &c->uploads[c->n_uploads++];

    *u = (struct pack_job){
        .copy = c,
        .pack = c->pack,
        .call = {.bucket = net->node->bucket, .heap = net->node->heap, .canceled = &c->is_canceled}};
    arena_init(&u->arena, net->node->heap, SIZE_MAX);
    c->pack = NULL;
    c->n_uploading++;
    pool_call(net->loop, &c->queue, &u->job, upload_pack, on_pack_uploaded);
}

static void respond(struct copy *c)
{
    struct request *r = c->request;
    struct BackupCopyResponse *out = r->out;
    struct bytes encoded = {.heap = r->net->node->heap};
    struct runs runs = {0};

    for (struct pack_job *u = c->uploads; u < c->uploads + c->n_uploads; u++) {
        for (int i = 0; i < u->runs.n; i++)
            *vector_add(encoded.heap, &runs) = u->runs.v[i];
        arena_drop(&u->arena);
    }
    runs_encode(runs.v, runs.n, &encoded);
    out->runs = arena_copy(&r->arena, bytes_slice(&encoded));
    vector_drop(encoded.heap, &runs);
    bytes_drop(&encoded);
    atomic_store(&r->net->node->copies_for_backup, false);
    request_respond(r);
}

static bool has_more_to_read(const struct copy *c)
{
    const struct BackupCopyRequest *in = c->request->in;
    const struct BackupCopyResponse *out = c->request->out;

    if (atomic_load(&c->is_canceled) || c->n_uploads == COPY_PACKS_MAX ||
        loop_now(c->request->net->loop) > c->deadline)
        return false;
    return c->has_rest || out->results.n < in->ranges.n;
}

static bool is_pack_finished(const struct copy *c)
{
    const struct BackupCopyRequest *in = c->request->in;
    const struct BackupCopyResponse *out = c->request->out;

    /* A piece stops short of its range when the pack has no room for the next batch, or the throttle allows
     * no more. */
    if (c->has_rest || pack_size(c->pack) >= PACK_FULL_BYTES || !has_more_to_read(c))
        return true;
    return in->ranges.v[out->results.n].begins_pack && pack_size(c->pack) >= BLOCK_BYTES;
}

static void advance(struct copy *c)
{
    if (c->is_reading)
        return;
    if (c->pack && is_pack_finished(c))
        start_upload(c);
    if (has_more_to_read(c) && c->n_uploading < UPLOADS_AT_ONCE)
        read_piece(c);
    else if (c->n_uploading == 0)
        respond(c);
}

static void cancel(struct request *r)
{
    struct copy *c = r->state;

    atomic_store(&c->is_canceled, true);
    if (c->is_throttled)
        timer_set(r->net->loop, &c->throttle, loop_now(r->net->loop));
}

static bool is_valid(const struct BackupCopyRequest *in)
{
    each (x, in->ranges)
        if (x->index < 0 || x->leader_epoch < 0 || x->start_offset < 0 || x->start_offset > x->end_offset)
            return false;
    return in->ranges.n <= COPY_RANGES_MAX && in->max_ms >= 0;
}

void copy_serve(struct request *r)
{
    const struct BackupCopyRequest *in = r->in;
    struct BackupCopyResponse *out = r->out;
    struct node *node = r->net->node;
    struct copy *c;

    if (!is_valid(in)) {
        out->error_code = err_wire(E_INVALID_REQUEST);
        out->error_message = SLICE("the request has too many ranges, or an invalid range or time limit");
    } else if (atomic_exchange(&node->copies_for_backup, true)) {
        out->error_code = err_wire(E_OPERATION_NOT_ATTEMPTED);
        out->error_message = SLICE("its previous upload hasn't ended");
    }
    if (out->error_code) {
        request_respond(r);
        return;
    }
    r->state = c = arena_alloc(&r->arena, sizeof(*c));
    r->on_close = r->on_shutdown = cancel;
    c->request = r;
    c->stamp = object_stamp_now(node->io, node->cluster_id, r->net->image);
    c->deadline = loop_now(r->net->loop) + (int64_t)in->max_ms * NS_PER_MS;
    c->rate = config_int(r->net->config, C_backup_throttled_rate);
    c->throttled_until = loop_now(r->net->loop);
    c->throttle.fire = read_on;
    list_init(&c->throttle.link);
    pool_queue_init(&c->queue, node->pool, UPLOADS_AT_ONCE);
    out->results.v = proto_new(&BackupCopyResponse_Result_type, &r->arena, in->ranges.n);
    advance(c);
}
