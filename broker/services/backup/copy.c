/* A "piece" is the part of a range that goes into one pack. One piece is read at a time, while the previous
 * pack may be uploading. advance() decides what comes next, and the rest of this file follows a piece and a
 * pack on their ways:
 *
 *     request's loop     advance() ─┬► read_piece() ─┐                                 on_piece_read() ─► advance()
 *     partition's loop              │                └► begin_piece() ─► on_exported() ─┘                    ▲
 *     pool                          └► upload_pack() ───────────────────────────────► on_pack_uploaded() ────┘ */
#include "broker/services/backup/copy.h"
#include "base/check.h"
#include "broker/data/replica/export.h"
#include "broker/data/replica/log_status.h"
#include "broker/request/request.h"
#include "bucket/format/pack.h"
#include "log/manifest.h"
#include "proto/schema/BackupCopy.h"

enum {
    UPLOADS_AT_ONCE = 2,
    /* A pack counts as full at this size. That leaves room for the last batch and the index, so that the
     * pack's buffer doesn't double once more. */
    PACK_FULL_BYTES = PACK_BYTES - 2 * BLOCK_BYTES,
    COMPACTION_DELAY_MAX_MS = 10000
};

/* The upload of one pack, which runs in the thread pool. */
struct pack_job {
    struct pool_job job;
    struct copy *copy;
    struct pack_writer *pack;
    struct bucket_call call;
    struct arena arena;
    struct runs runs;
    enum err err;
};

/* The piece that is being read. During the read, this struct and the pack belong to the partition's loop. */
struct piece {
    struct msg call;
    struct BackupCopyRequest_Range rest; /* the part of the range that isn't read yet */
    struct record_reader reader;         /* reads the chain's last batch from the log */
    struct batch_export export;
    int32_t rewrites; /* the log's count of rewrites when the piece began */
    struct BackupCopyResponse_Result *result;
};

/* The state of one request. */
struct copy {
    struct request *request;
    struct pool_queue queue;
    struct object_stamp stamp;
    int64_t deadline; /* no piece begins after this loop_now() */
    atomic_bool is_canceled;
    struct piece piece;
    bool is_reading;   /* a piece is being read, or the wait for the throttle after it hasn't ended */
    bool is_throttled; /* the timer `throttle` is running */
    bool has_rest;     /* the next piece continues the current range */
    struct timer throttle;
    int64_t rate;               /* backup.throttled.rate */
    int64_t throttled_until;    /* loop_now() at which the throttled bytes so far are within the rate */
    struct pack_writer *pack;   /* the pack that is being filled, or NULL */
    int n_uploads, n_uploading; /* the uploads that have begun, and those of them that haven't ended */
    struct pack_job uploads[COPY_PACKS_MAX];
};

static void advance(struct copy *c);
static void read_piece(struct copy *c);
static void begin_piece(struct msg *call);
static void continue_piece(struct record_reader *reader);
static void on_exported(struct batch_export *e);
static void end_piece(struct piece *piece, enum err err, const char *why);
static void on_piece_read(struct msg *call);
static void read_on(struct timer *throttle);
static void start_upload(struct copy *c);
static void upload_pack(struct pool_job *job);
static void on_pack_uploaded(struct msg *call);
static void respond(struct copy *c);

/* ---- 1. on the request's loop: what comes next ---- */

static bool is_valid(const struct BackupCopyRequest *in)
{
    each (range, in->ranges) {
        const bool has_valid_offsets = range->start_offset >= 0 && range->start_offset <= range->end_offset;

        if (range->index < 0 || range->leader_epoch < 0 || !has_valid_offsets)
            return false;
    }
    return in->ranges.n <= COPY_RANGES_MAX && in->max_ms >= 0;
}

/* Ends the request early, because its connection has closed or the node stops. */
static void cancel(struct request *r)
{
    struct copy *c = r->state;

    atomic_store(&c->is_canceled, true);
    if (c->is_throttled)
        timer_set(r->net->loop, &c->throttle, loop_now(r->net->loop));
}

void copy_serve(struct request *r)
{
    const struct BackupCopyRequest *in = r->in;
    struct BackupCopyResponse *out = r->out;
    struct node *node = r->net->node;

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

    struct copy *c = arena_alloc(&r->arena, sizeof(*c));
    r->state = c;
    r->on_close = cancel;
    r->on_shutdown = cancel;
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

static bool has_more_to_read(const struct copy *c)
{
    const struct BackupCopyRequest *in = c->request->in;
    const struct BackupCopyResponse *out = c->request->out;

    if (atomic_load(&c->is_canceled) || c->n_uploads == COPY_PACKS_MAX ||
        loop_now(c->request->net->loop) > c->deadline)
        return false;
    return c->has_rest || out->results.n < in->ranges.n;
}

/* Returns true if the pack that is being filled should be uploaded now. */
static bool is_pack_finished(const struct copy *c)
{
    const struct BackupCopyRequest *in = c->request->in;
    const struct BackupCopyResponse *out = c->request->out;

    /* A piece stops short of its range when the pack has no room for the next batch, or the throttle allows
     * no more. */
    if (c->has_rest || pack_size(c->pack) >= PACK_FULL_BYTES || !has_more_to_read(c))
        return true;
    /* A pack below 1 MiB is shared even with a range that asks for a new pack (chain.h). */
    return in->ranges.v[out->results.n].begins_pack && pack_size(c->pack) >= BLOCK_BYTES;
}

/* Uploads the pack if it is finished, and reads the next piece. Responds when nothing is left to read, and
 * all uploads have ended. */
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

static int64_t throttled_rate(const struct copy *c)
{
    return c->piece.rest.is_throttled ? c->rate : INT64_MAX;
}

/* Returns the size of a piece that the throttle allows in a quarter of MaxMs, so that the wait after a piece
 * stays well below MaxMs. */
static size_t throttled_piece_bytes(const struct copy *c)
{
    const struct BackupCopyRequest *in = c->request->in;
    const double bytes = (double)throttled_rate(c) * max(in->max_ms, 1) / 4000;

    return bytes < PACK_BYTES ? (size_t)bytes + 1 : PACK_BYTES;
}

/* Sends the next piece to its partition's loop. The piece is the rest of the current range, or begins the
 * next range. */
static void read_piece(struct copy *c)
{
    const struct BackupCopyRequest *in = c->request->in;
    struct BackupCopyResponse *out = c->request->out;
    struct net_loop *net = c->request->net;
    struct piece *piece = &c->piece;

    if (!c->has_rest) {
        piece->rest = in->ranges.v[out->results.n];
        piece->result = &out->results.v[out->results.n++];
    }
    if (!c->pack)
        c->pack = pack_writer_new(net->node->heap);
    c->is_reading = true;
    piece->export.bytes = 0;
    call_begin(net->loop, &piece->call, on_piece_read);

    const struct image_topic *topic = image_topic_by_id(net->image, piece->rest.topic_id);
    if (!topic || !image_partition(topic, piece->rest.index)) {
        end_piece(piece, E_UNKNOWN_TOPIC_OR_PARTITION, NULL);
        return;
    }
    const size_t max_bytes = min(PACK_FULL_BYTES - pack_size(c->pack), throttled_piece_bytes(c));
    piece->export = (struct batch_export){.owner = partition_loop(net->node, topic->name, piece->rest.index),
                                          .id = partition_id_of(topic, piece->rest.index),
                                          .leader_epoch = piece->rest.leader_epoch,
                                          .offset = piece->rest.start_offset,
                                          .end = piece->rest.end_offset,
                                          .max_bytes = max_bytes,
                                          .pack = c->pack,
                                          .done = on_exported};
    piece->reader = (struct record_reader){.owner = piece->export.owner, .resume = continue_piece};
    loop_post(piece->export.owner->loop, &piece->call, begin_piece);
}

/* ---- 2. on the partition's loop: read a piece ---- */

static void begin_piece(struct msg *call)
{
    continue_piece(&container_of(call, struct piece, call)->reader);
}

/* Finds the piece's partition. Returns an error unless this broker leads it in the range's epoch. */
static enum err find_leader(const struct piece *piece, struct partition **p)
{
    const enum err err = partition_find(piece->export.owner->partitions, &piece->export.id, p);

    if (err)
        return err;
    return partition_epoch_check(*p, piece->rest.leader_epoch);
}

/* Returns the error for a log that doesn't continue the chain. An unverified log may itself be what is wrong,
 * so the chain isn't given up before the log is verified. */
static enum err refuse_chain(const struct partition *p)
{
    return partition_log_status(p).is_trusted ? E_CHAIN_BROKEN : E_OFFSET_NOT_AVAILABLE;
}

/* Returns true if compaction may have purged a tombstone or a marker that the chain doesn't have yet, since
 * the log's count of rewrites was `rewrites`. A restore would then bring a deleted key back, or leave a
 * transaction open. */
static bool may_miss_purge(const struct piece *piece, const struct partition *p, int32_t rewrites)
{
    return partition_log_status(p).rewrites != rewrites &&
           partition_may_have_purged_from(p, piece->rest.start_offset);
}

/* Sets the range's last_digest to -1, which means "proven", if this batch is the chain's last batch. Only one
 * batch is looked at. */
static bool match_last_batch(void *arg, const struct batch_view *head, int64_t at)
{
    struct BackupCopyRequest_Range *rest = arg;

    if (head->last_offset + 1 == rest->start_offset && batch_digest(head) == rest->last_digest)
        rest->last_digest = -1;
    return false;
}

/* Checks that the log has the chain's last batch, directly before the range. Returns E_PENDING if the batch
 * must first be read from the disk, and continue_piece() is then called again. */
static enum err prove_chain(struct piece *piece, const struct partition *p)
{
    const struct log_limits limits = {.up_to = partition_hw(p), .max_bytes = 1, .min_one = true};
    enum err err = records_find(&piece->reader, p, piece->rest.start_offset - 1, &limits);

    if (!err && piece->reader.range.file)
        err = records_walk(&piece->reader, p, match_last_batch, &piece->rest);
    if (err || piece->rest.last_digest < 0)
        return err;
    return refuse_chain(p);
}

/* Returns the operator's text for an error of refuse_chain(), and NULL for most other errors. */
static const char *explain_refusal(enum err err)
{
    if (err == E_CHAIN_BROKEN)
        return "it needs a new base";
    if (err == E_OFFSET_NOT_AVAILABLE)
        return "its log isn't verified yet";
    return NULL;
}

/* Checks that the log continues the chain, and then starts to export the piece's batches into the pack. An
 * empty range only asks for that check. */
static void continue_piece(struct record_reader *reader)
{
    struct piece *piece = container_of(reader, struct piece, reader);
    struct partition *p = NULL;
    enum err err = reader->err;

    if (!err)
        err = find_leader(piece, &p);
    if (!err && piece->rest.last_digest >= 0)
        err = prove_chain(piece, p);
    if (!err && !piece->rest.is_base && may_miss_purge(piece, p, piece->rest.rewrites))
        err = refuse_chain(p);
    if (err == E_PENDING)
        return;
    if (err || piece->rest.start_offset == piece->rest.end_offset) {
        end_piece(piece, err, explain_refusal(err));
        return;
    }
    piece->rewrites = partition_log_status(p).rewrites;
    pack_begin_run(piece->export.pack, piece->rest.topic_id, piece->rest.index, (uint64_t)piece->rest.series,
                   piece->rest.start_offset);
    export_start(&piece->export);
}

/* Returns true if a repair or a compaction has changed the log in a way that makes the exported batches
 * useless (copy.h). */
static bool has_log_changed(const struct piece *piece, const struct partition *p)
{
    const struct log_status now = partition_log_status(p);
    const bool was_repaired = now.amendments != piece->rest.amendments;
    const bool was_compacted_since_cut =
        piece->rest.compactions >= 0 && now.compactions != piece->rest.compactions;

    return was_repaired || was_compacted_since_cut || may_miss_purge(piece, p, piece->rewrites);
}

/* Delays compaction while the upload is still among offsets at which compaction purges tombstones. A
 * compaction would make such a base start over, so a long base might never end. The delay is shorter than the
 * time between attempts that fail, so it can't stop compaction for good. */
static void protect_base(const struct piece *piece, struct partition *p)
{
    const int64_t ms = config_int(piece->export.owner->config, C_backup_interval_ms) / 2;

    if (piece->rest.start_offset < partition_purged_below(p))
        partition_delay_compaction(p, min(ms, COMPACTION_DELAY_MAX_MS));
}

/* Keeps the exported batches as a run of the pack. The leadership and the log are checked again first,
 * because the export has waited for the disk. Batches from before an error of the export are good, and are
 * kept too. */
static void on_exported(struct batch_export *e)
{
    struct piece *piece = container_of(e, struct piece, export);
    struct partition *p;
    const enum err err = find_leader(piece, &p);

    if (err) {
        pack_abandon_run(e->pack);
        end_piece(piece, err, NULL);
        return;
    }
    if (has_log_changed(piece, p)) {
        pack_abandon_run(e->pack);
        end_piece(piece, E_LOG_CHANGED, "it was compacted or repaired meanwhile");
        return;
    }
    if (e->offset > piece->rest.start_offset) {
        pack_end_run(e->pack, e->offset);
        piece->rest.start_offset = e->offset;
        piece->rest.is_base = false;
        piece->rest.rewrites = piece->rewrites;
        piece->result->rewrites = piece->rewrites;
        piece->result->last_digest = e->last_digest;
        protect_base(piece, p);
    } else {
        pack_abandon_run(e->pack);
    }
    end_piece(piece, e->err, e->why);
}

/* Sets the range's result, and returns to the request's loop. If `why` is NULL, the error's usual text
 * explains the error. */
static void end_piece(struct piece *piece, enum err err, const char *why)
{
    piece->result->error_code = err_wire(err);
    if (err)
        piece->result->error_message = refusal_message(err, why);
    loop_return(&piece->call);
}

/* ---- 3. on the request's loop again: wait for the throttle ---- */

/* Goes on after a piece, as soon as the throttle allows. At a very low rate, a single batch may be worth more
 * than MaxMs. The owner must not wait forever for the response, so the wait is at most MaxMs, and the rate is
 * then exceeded. */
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

static void read_on(struct timer *throttle)
{
    struct copy *c = container_of(throttle, struct copy, throttle);

    c->is_reading = false;
    c->is_throttled = false;
    advance(c);
}

/* ---- 4. upload a pack, and respond ---- */

static void start_upload(struct copy *c)
{
    ASSERT(c->n_uploads < COPY_PACKS_MAX && !c->is_reading);
    struct net_loop *net = c->request->net;
    struct pack_job *upload = &c->uploads[c->n_uploads++];

    *upload = (struct pack_job){
        .copy = c,
        .pack = c->pack,
        .call = {.bucket = net->node->bucket, .heap = net->node->heap, .canceled = &c->is_canceled}};
    arena_init(&upload->arena, net->node->heap, SIZE_MAX);
    c->pack = NULL;
    c->n_uploading++;
    pool_call(net->loop, &c->queue, &upload->job, upload_pack, on_pack_uploaded);
}

static void upload_pack(struct pool_job *job)
{
    struct pack_job *upload = container_of(job, struct pack_job, job);

    upload->err =
        pack_upload(&upload->call, upload->pack, upload->copy->stamp, &upload->arena, &upload->runs);
    pack_writer_drop(upload->pack);
}

/* A failed upload fails the whole request, because the runs of later packs would leave a gap. */
static void on_pack_uploaded(struct msg *call)
{
    struct pack_job *upload = container_of(call, struct pack_job, job.call);
    struct BackupCopyResponse *out = upload->copy->request->out;

    if (upload->err && !out->error_code) {
        out->error_code = err_wire(upload->err);
        out->error_message = SLICE(upload->call.why);
        atomic_store(&upload->copy->is_canceled, true);
    }
    upload->copy->n_uploading--;
    advance(upload->copy);
}

/* Responds with the runs of all uploaded packs, in the order in which they were read. */
static void respond(struct copy *c)
{
    struct request *r = c->request;
    struct BackupCopyResponse *out = r->out;
    struct bytes encoded = {.heap = r->net->node->heap};
    struct runs runs = {0};

    for (struct pack_job *upload = c->uploads; upload < c->uploads + c->n_uploads; upload++) {
        each_value (run, upload->runs)
            *vector_add(encoded.heap, &runs) = run;
        arena_drop(&upload->arena);
    }
    runs_encode(runs.v, runs.n, &encoded);
    out->runs = arena_copy(&r->arena, bytes_slice(&encoded));
    vector_drop(encoded.heap, &runs);
    bytes_drop(&encoded);
    atomic_store(&r->net->node->copies_for_backup, false);
    request_respond(r);
}
