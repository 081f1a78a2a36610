#include "broker/data/replica/repair/replica_server.h"
#include "broker/data/replica/repair/repair.h"
#include "log/clean/purges.h"
#include "proto/wire.h"

/* Larger reads of tiny batches block the serving loop for too long. */
enum { READ_BYTES_MAX = 1 << 20 };

static bool wants_headers_crc(const struct ReadReplicaRequest *in)
{
    return in->headers_end > in->offset;
}

static void continue_read(struct record_reader *reader);
static enum err find_replica(struct served_read *read, struct partition **p);
static void describe_replica(struct served_read *read, struct partition *p);
static bool answer_from_manifest(struct served_read *read, const struct log *log);
static enum err find_batches(struct served_read *read, struct partition *p);
static void describe_batches(struct record_reader *reader, struct slice batches, struct codec_cache *codecs);
static void on_batches_described(struct record_reader *reader);
static void end_read(struct served_read *read, enum err err);

void replica_serve_read(struct shard *shard)
{
    struct served_read *read = shard->scatter->state;

    read->shard = shard;
    read->reader = (struct record_reader){.owner = shard->owner, .resume = continue_read};
    continue_read(&read->reader);
}

/* Serves the request from the beginning. Runs again after each wait, because anything may have changed
 * meanwhile. */
static void continue_read(struct record_reader *reader)
{
    struct served_read *read = container_of(reader, struct served_read, reader);
    struct partition *p = NULL;
    enum err err = reader->err;

    if (!err)
        err = find_replica(read, &p);
    if (!err) {
        describe_replica(read, p);
        if (!answer_from_manifest(read, partition_log(p)))
            err = find_batches(read, p);
    }
    if (reader->range.file)
        records_process(reader, p, describe_batches, on_batches_described);
    else if (err != E_PENDING)
        end_read(read, err);
}

/* Finds this broker's replica, whatever its role. Waits at most once for the log to become ready. */
static enum err find_replica(struct served_read *read, struct partition **p)
{
    struct partitions *ps = read->shard->owner->partitions;

    if (read->has_prepared && !partition_is_ready(ps, &read->item.id, FOR_READING))
        return E_REPLICA_NOT_AVAILABLE; /* the log's load has failed, or other work came first */
    if (records_await_partition(&read->reader, &read->item.id)) {
        read->has_prepared = true;
        return E_PENDING;
    }
    const enum err err = partition_find_replica(ps, &read->item.id, p);
    const bool is_leaderless = err == E_NOT_LEADER_OR_FOLLOWER && *p;

    if (err && !is_leaderless)
        return err;
    return partition_epoch_check(*p, read->in->leader_epoch);
}

/* Puts the facts about this replica into the response, and holds its compaction if the request asks for
 * that. */
static void describe_replica(struct served_read *read, struct partition *p)
{
    const struct serving_loop *owner = read->shard->owner;
    const struct image_broker *self = image_broker(owner->image, owner->node->id);
    const struct replica_facts facts = partition_facts(owner->partitions, p);

    read->out->log_start_offset = facts.start;
    read->out->log_end_offset = facts.end;
    read->out->agrees_with_leader = facts.agrees;
    read->out->is_verified = replica_is_verified(&facts);
    read->out->doubt = (int8_t)facts.doubt;
    read->out->newest_timestamp = log_newest_timestamp(partition_log(p), read->in->offset);
    read->out->is_damaged = facts.is_damaged;
    read->out->may_be_compacted = facts.may_be_compacted;
    /* The count of rewrites begins anew when the broker restarts, so the broker epoch is mixed in. */
    read->out->generation =
        (int64_t)((uint64_t)(self ? self->reg.epoch : 0) << 24) ^ log_rewrites(partition_log(p));
    if (read->in->hold_compaction)
        partition_hold_compaction(owner->partitions, p);
}

/* Returns true if the request asks for the checksum of exactly one segment, and the manifest has supplied it.
 * Nothing needs to be read then. */
static bool answer_from_manifest(struct served_read *read, const struct log *log)
{
    const struct ReadReplicaRequest *in = read->in;
    uint32_t crc;

    if (!wants_headers_crc(in) || in->headers_crc != 0 || log_is_lent(log))
        return false;
    if (!log_knows_headers_crc(log, (struct offset_range){in->offset, in->headers_end}, &crc))
        return false;
    read->out->headers_crc = crc;
    read->out->end_offset = in->headers_end;
    return true;
}

/* Returns the end of the offsets from `offset` on that the log can't serve. Returns `offset` itself if the
 * log can serve that offset. */
static int64_t lacking_until(const struct log *log, int64_t offset)
{
    struct offset_range damage = ranges_next(log_damage(log), offset);

    if (offset >= log_end(log))
        return INT64_MAX;
    if (offset < log_start(log))
        return log_start(log);
    return damage.first <= offset ? damage.end : offset;
}

/* Looks for the wanted batches. Either sets read->reader.range to them, or says in the response which offsets
 * this replica lacks or has no batch for. */
static enum err find_batches(struct served_read *read, struct partition *p)
{
    const struct ReadReplicaRequest *in = read->in;
    struct log *log = partition_log(p);
    struct log_limits limits = {.max_bytes = (size_t)min(in->max_bytes, READ_BYTES_MAX), .min_one = true};
    enum err err = E_OK;

    limits.checks_header = !(read->out->is_damaged && read->out->may_be_compacted);
    limits.up_to = log_end(log);
    if (wants_headers_crc(in)) {
        limits.max_bytes = READ_BYTES_MAX;
        limits.up_to = min(in->headers_end, limits.up_to);
        read->out->headers_crc = in->headers_crc;
    }
    if (lacking_until(log, in->offset) <= in->offset)
        err = records_find(&read->reader, p, in->offset, &limits);

    /* The search may have found new damage, so the log is asked again. */
    const int64_t damaged = ranges_next(log_damage(log), in->offset).first;

    read->out->end_offset = lacking_until(log, in->offset);
    read->out->is_lacking = read->out->end_offset > in->offset;
    read->out->is_damaged = log_damage(log)->n > 0;

    /* Damage is no error if the response can describe it. */
    const bool can_describe_damage = read->out->is_lacking || !limits.checks_header;

    if (err == E_CORRUPT_MESSAGE && damaged < limits.up_to && can_describe_damage)
        err = E_OK;
    if (err || read->reader.range.file || read->out->is_lacking)
        return err;
    read->out->end_offset = min(damaged, limits.up_to); /* compaction has left no batch before that offset */
    return E_OK;
}

/* Runs in the pool, with the batches whose CRCs are right. */
static void describe_batches(struct record_reader *reader, struct slice batches, struct codec_cache *codecs)
{
    struct served_read *read = container_of(reader, struct served_read, reader);
    struct batch_view v;

    if (wants_headers_crc(read->in))
        read->out->headers_crc = batches_headers_crc(read->in->headers_crc, batches, read->in->headers_end);
    while (!batch_next(&batches, &v))
        read->out->end_offset = v.last_offset + 1;
}

/* A damaged first batch doesn't fail the request. The response says that this replica lacks that batch. */
static void on_batches_described(struct record_reader *reader)
{
    struct served_read *read = container_of(reader, struct served_read, reader);
    enum err err = reader->err;

    if (err == E_CORRUPT_MESSAGE) {
        read->out->is_lacking = read->out->is_damaged = true;
        read->out->end_offset = reader->range.first_end;
        err = E_OK;
    }
    end_read(read, err);
}

/* Completes the response, and returns the request to its loop. */
static void end_read(struct served_read *read, enum err err)
{
    struct partitions *ps = read->shard->owner->partitions;
    struct partition *p = err ? NULL : partition_find_loaded(ps, &read->item.id);

    /* The read itself may have found damage among the deleted records of the first segment. That makes the
     * log unverified, which the response must say. */
    if (p && log_doubt_first_segment(partition_log(p))) {
        repair_check(p, false);
        describe_replica(read, p);
    }
    read->out->is_repairing = p && partition_is_repairing(p);
    if (err || wants_headers_crc(read->in))
        log_range_drop(&read->reader.range);
    read->item.err = err;
    shard_return(read->shard);
}
