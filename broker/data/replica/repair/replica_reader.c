#include "broker/data/replica/repair/replica_reader.h"
#include "base/call.h"
#include "broker/data/replica/partitions_internal.h"
#include "proto/schema/Fetch.h"

enum {
    LARGE_BATCH_SHARE = 4,   /* a response may take 1/4 of the memory, because its first batch comes whole */
    FETCH_WITH_TOPIC_ID = 13 /* the first version of Fetch that names topics by id */
};

static void on_turn_granted(struct copy_turn *turn);
static void on_response(struct node_call *call);
static void fetch_from_kafka(struct replica_reader *r);
static void on_fetched(struct node_call *call);
static void end_read(struct replica_reader *r);

/* ---- a read from weir ---- */

void replica_reader_send(struct replica_reader *r, const struct partition *p, struct replica_query query,
                         void (*done)(struct replica_reader *r))
{
    const struct serving_loop *owner = r->ps->owner;
    const bool copies_batches = query.max_bytes > 0 && query.headers_end == 0;

    ASSERT(!r->is_reading);
    if (!r->channel) {
        const struct channel_options o = {.home = owner->loop,
                                          .net = owner->net,
                                          .to = DIAL_BROKERS,
                                          .timeout_ms = REPLICA_READ_TIMEOUT_MS};

        r->channel = channel_new(&o, "broker-%d-repair-%d", owner->node->id, owner->index);
    }
    /* Below the high watermark, the log of a member of the ISR or the ELR equals the leader's. */
    r->is_eligible = partition_may_hand_over_to(r->ps, p, query.broker);
    r->is_topic_compacted = log_settings(p->log)->cleanup_compact;
    arena_reset(&r->arena);

    struct ReadReplicaRequest *in = proto_new(&ReadReplicaRequest_type, &r->arena, 1);

    r->in = in;
    in->topic_id = p->id.topic_id;
    in->partition = p->id.index;
    in->leader_epoch = p->rep.leader_epoch;
    in->offset = query.offset;
    in->max_bytes = query.max_bytes;
    in->hold_compaction = query.holds_compaction;
    in->headers_end = query.headers_end;
    in->headers_crc = query.headers_crc;
    in->accepts_uncommitted = true;
    r->call = (struct node_call){.to = to_node(query.broker),
                                 .api_key = API_ReadReplica,
                                 .in = in,
                                 .arena = &r->arena,
                                 .records_max = (size_t)io_memory_max(r->ps->io) / LARGE_BATCH_SHARE,
                                 .only_to_weir = true,
                                 .done = on_response};
    r->facts = (struct replica_facts){0};
    r->piece = (struct repair_piece){.end = INT64_MAX, .is_lacking = true};
    r->generation = 0;
    r->done = done;
    r->is_reading = true;
    if (copies_batches)
        copy_turn_ask(&r->turn, owner, (struct copy_source){.broker = query.broker, .is_repair = true},
                      query.max_bytes, on_turn_granted);
    else
        channel_send(r->channel, &r->call);
}

static void on_turn_granted(struct copy_turn *turn)
{
    struct replica_reader *r = container_of(turn, struct replica_reader, turn);

    if (r->channel)
        channel_send(r->channel, &r->call);
    else /* the reader was stopped */
        end_read(r);
}

/* A reason that this release doesn't know counts as a missing manifest. */
static enum log_doubt read_doubt(const struct ReadReplicaResponse *out)
{
    if (out->is_verified)
        return DOUBT_NONE;
    if (out->doubt <= DOUBT_NONE || out->doubt > DOUBT_UNEXPLAINED_GAP)
        return DOUBT_NO_MANIFEST;
    return (enum log_doubt)out->doubt;
}

static void take_response(struct replica_reader *r, const struct ReadReplicaResponse *out)
{
    r->generation = out->generation;
    r->piece =
        (struct repair_piece){.end = out->end_offset, .is_lacking = out->is_lacking, .batches = out->records};
    r->headers_crc = (uint32_t)out->headers_crc;
    r->facts = (struct replica_facts){.has_answered = true,
                                      .agrees = out->agrees_with_leader,
                                      .doubt = read_doubt(out),
                                      .is_damaged = out->is_damaged,
                                      .is_repairing = out->is_repairing,
                                      .may_be_compacted = out->may_be_compacted,
                                      .start = out->log_start_offset,
                                      .end = out->log_end_offset,
                                      .newest_ms = out->newest_timestamp};
}

static void on_response(struct node_call *call)
{
    struct replica_reader *r = container_of(call, struct replica_reader, call);
    const struct ReadReplicaResponse *out = call->out;

    if (call->err == E_UNSUPPORTED_VERSION && r->channel) {
        fetch_from_kafka(r);
        return;
    }
    if (!call->err && !out->error_code && out->log_start_offset >= 0 && out->end_offset > r->in->offset)
        take_response(r, out);
    end_read(r);
}

/* ---- a read from Kafka ---- */

/* Repeats the read as a consumer's Fetch, for a broker that doesn't know ReadReplica. */
static void fetch_from_kafka(struct replica_reader *r)
{
    struct FetchRequest *in = proto_new(&FetchRequest_type, &r->arena, 1);

    PROTO_ARRAY_NEW(&r->arena, FetchRequest_FetchTopic, in->topics, 1);
    PROTO_ARRAY_NEW(&r->arena, FetchRequest_FetchPartition, in->topics.v[0].partitions, 1);
    in->topics.v[0].topic_id = r->in->topic_id;

    struct FetchRequest_FetchPartition *part = in->topics.v[0].partitions.v;

    part->partition = r->in->partition;
    part->current_leader_epoch = r->in->leader_epoch;
    part->fetch_offset = r->in->offset;
    part->partition_max_bytes = r->in->max_bytes;
    r->call = (struct node_call){.to = r->call.to,
                                 .api_key = API_Fetch,
                                 .version_min = FETCH_WITH_TOPIC_ID,
                                 .in = in,
                                 .arena = &r->arena,
                                 .records_max = r->call.records_max,
                                 .done = on_fetched};
    channel_send(r->channel, &r->call);
}

/* Fills in the facts for a Kafka broker, which doesn't describe its replica. */
static void assume_facts(struct replica_reader *r)
{
    r->facts = (struct replica_facts){.has_answered = true,
                                      .agrees = r->is_eligible,
                                      .may_be_compacted = r->is_topic_compacted,
                                      .doubt = DOUBT_FROM_KAFKA,
                                      .newest_ms = INT64_MAX,
                                      .start = -1,
                                      .end = INT64_MAX};
}

/* Takes the intact batches at the start of Kafka's response. Kafka sends whatever its disk has, so the
 * batches are checked here. OFFSET_OUT_OF_RANGE counts as an answer that lacks the offset. Any other error
 * counts as no answer, and so does a first batch that is before the wanted offset or uncommitted. */
static void take_fetched(struct replica_reader *r, const struct FetchResponse_PartitionData *part)
{
    struct slice rest = part->records;
    struct batch_view v;

    if (part->error_code == err_wire(E_OFFSET_OUT_OF_RANGE))
        assume_facts(r);
    if (part->error_code || batch_view(rest, &v) != E_OK)
        return;
    if (v.last_offset < r->in->offset || v.last_offset >= part->high_watermark)
        return;
    assume_facts(r);
    r->facts.start = part->log_start_offset;
    r->piece = (struct repair_piece){.end = v.last_offset + 1, .batches = slice_of(rest.p, 0)};
    while (!batch_next(&rest, &v) && v.last_offset >= r->piece.end - 1 && batch_crc_ok(&v)) {
        r->piece.batches.len += v.len;
        r->piece.end = v.last_offset + 1;
    }
    r->piece.is_lacking = r->facts.is_damaged = r->piece.batches.len == 0;
    r->headers_crc = batches_headers_crc(r->in->headers_crc, r->piece.batches, r->in->headers_end);
}

static void on_fetched(struct node_call *call)
{
    struct replica_reader *r = container_of(call, struct replica_reader, call);
    const struct FetchResponse *out = call->out;

    const bool has_response = !call->err && !out->error_code;

    if (has_response && out->responses.n == 1 && out->responses.v[0].partitions.n == 1)
        take_fetched(r, out->responses.v[0].partitions.v);
    end_read(r);
}

/* ---- the end of a read ---- */

/* Derives the remaining facts from the response, if any, and calls the reader's owner. */
static void end_read(struct replica_reader *r)
{
    struct batch_view first;
    const bool has_batch_at_offset =
        batch_head(r->piece.batches, &first) == E_OK && first.base_offset <= r->in->offset;

    copy_turn_end(&r->turn);
    r->facts.id = r->call.to.node;
    r->facts.has_offset = !r->piece.is_lacking;
    r->facts.has_gap = r->facts.has_offset && !has_batch_at_offset;
    r->piece.may_diverge = !r->facts.agrees;
    r->is_reading = false;
    r->done(r);
}

/* ---- start and stop ---- */

void replica_reader_init(struct replica_reader *r, struct partitions *ps)
{
    *r = (struct replica_reader){.ps = ps};
    arena_init(&r->arena, ps->heap, SIZE_MAX);
}

void replica_reader_release(struct replica_reader *r)
{
    ASSERT(!r->is_reading);
    arena_drop(&r->arena);
}

void replica_reader_stop(struct replica_reader *r, struct msg *call)
{
    struct call_group *g = call_group_new(r->ps->heap, r->ps->owner->loop, call);

    copy_turn_await(&r->turn, call_group_add(g, NULL));
    channel_stop(r->channel, call_group_add(g, NULL));
    r->channel = NULL;
    call_group_close(g);
}
