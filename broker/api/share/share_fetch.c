/* The handlers of ShareFetch and ShareAcknowledge. They translate between the messages and
 * share_request.h. */
#include "broker/api/handlers.h"
#include "broker/api/records/fetch_part.h"
#include "broker/api/records/new_leaders.h"
#include "broker/api/share/share_request.h"
#include "broker/request/cost.h"
#include "broker/request/load.h"
#include "broker/request/net.h"
#include "broker/request/net_counts.h"
#include "broker/services/share/leader/share_settings.h"
#include "metadata/quota.h"
#include "proto/schema/ShareAcknowledge.h"
#include "proto/schema/ShareFetch.h"

enum acquire_mode { ACQUIRE_WHOLE_BATCHES, ACQUIRE_RECORD_LIMIT };

/* The most records in one response, although the last batch may exceed this. The reason: each record may take
 * two elements of the request that acknowledges it, and that request may have only CLIENT_ELEMENTS_MAX. */
enum { FETCH_RECORDS_MAX = 10000 };

/* The two APIs have the same fields in different types, hence the macros. */

/* Adds the partitions that a request names, with their acknowledgements. */
#define ADD_NAMED_PARTITIONS(q, in)                                                                          \
    for (int t_ = 0; t_ < (in)->topics.n; t_++) {                                                            \
        for (int i_ = 0; i_ < (in)->topics.v[t_].partitions.n; i_++) {                                       \
            auto p_ = &(in)->topics.v[t_].partitions.v[i_];                                                  \
            auto from_ = p_->acknowledgement_batches.v;                                                      \
            int n_ = p_->acknowledgement_batches.n;                                                          \
            struct ack_batch *to_ =                                                                          \
                share_request_add(q, (in)->topics.v[t_].topic_id, p_->partition_index, n_);                  \
                                                                                                             \
            for (; n_ > 0; n_--, from_++)                                                                    \
                *to_++ = (struct ack_batch){from_->first_offset, from_->last_offset,                         \
                                            from_->acknowledge_types.v, from_->acknowledge_types.n};         \
        }                                                                                                    \
    }

/* Adds a partition's response to the last of the topics, or to a new one. The responses lie in one array. */
#define ADD_TO_TOPICS(topics, id, response)                                                                  \
    do {                                                                                                     \
        if ((topics).n == 0 || !uuid_eq((topics).v[(topics).n - 1].topic_id, (id).topic_id)) {               \
            (topics).v[(topics).n].topic_id = (id).topic_id;                                                 \
            (topics).v[(topics).n++].partitions.v = (response);                                              \
        }                                                                                                    \
        (topics).v[(topics).n - 1].partitions.n++;                                                           \
        (response)->partition_index = (id).index;                                                            \
    } while (0)

/* Returns the value for a partition's field CurrentLeader. Without an error the field is all zero, as in
 * Kafka. Beside an error, some clients would take the zero for broker 0 and stall, so it is -1 then. */
static struct new_leader leader_hint(struct new_leaders *leaders, const struct share_part *part)
{
    const struct share_ticket *t = &part->ticket;

    if (t->fetch_err == E_NOT_LEADER_OR_FOLLOWER || t->ack_err == E_NOT_LEADER_OR_FOLLOWER)
        return new_leaders_look_up(leaders, &part->item.id.topic_id, part->item.id.index);
    if (t->fetch_err || t->ack_err || part->item.err)
        return (struct new_leader){-1, -1};
    return (struct new_leader){0};
}

/* ---- ShareFetch ---- */

static void fill_records(struct request *r, const struct share_part *part,
                         struct ShareFetchResponse_PartitionData *out)
{
    const struct share_records *records = &part->ticket.records;
    size_t len = 0;

    each (piece, records->pieces) {
        out->records = request_attach_range(
            r, &(struct part){.file = file_ref(piece->file), .at = piece->at, .len = piece->len});
        len += piece->len;
    }
    out->records.len = len;
    PROTO_ARRAY_NEW(&r->arena, ShareFetchResponse_AcquiredRecords, out->acquired_records,
                    records->acquisition.ranges.n);
    for (int i = 0; i < out->acquired_records.n; i++) {
        const struct acquired_range *range = &records->acquisition.ranges.v[i];

        out->acquired_records.v[i].first_offset = range->first;
        out->acquired_records.v[i].last_offset = range->end - 1;
        out->acquired_records.v[i].delivery_count = range->delivery_count;
    }
    struct topic_row *topic =
        net_counts_add_to_topic(net_counts(r->net->net), r->net->image, &part->item.id.topic_id,
                                &(struct topic_counts){.read_bytes = len});
    cost_add_records(r, topic, len);
    load_add_read(r, &part->item.id, len);
    /* Unlike a Fetch, a response over the quota keeps its records, because they are locked. The member waits
     * afterwards. */
    request_use_quota(r, QUOTA_FETCH, (int64_t)len);
}

/* A member that finds no records is a reader all the same, so `weir cost` must not call its topic unread. */
static void count_empty_read(struct request *r, const struct share_part *part)
{
    if (part->ticket.fetches && !part->ticket.fetch_err)
        cost_add_records(r, net_counts_topic(net_counts(r->net->net), r->net->image, &part->item.id.topic_id),
                         0);
}

static void fill_fetch_response(struct share_request *q)
{
    struct request *r = q->r;
    struct ShareFetchResponse *out = r->out;
    struct new_leaders leaders = {.request = r};

    out->error_code = err_wire(q->session.err);
    if (q->session.err)
        return;
    out->acquisition_lock_timeout_ms = share_lock_duration_ms(r->net->serving, q->session.group_id);
    out->responses.v = proto_new(&ShareFetchResponse_ShareFetchableTopicResponse_type, &r->arena, q->parts.n);
    struct ShareFetchResponse_PartitionData *next =
        proto_new(&ShareFetchResponse_PartitionData_type, &r->arena, q->parts.n);

    each_value (part, q->parts) {
        const struct share_ticket *t = &part->ticket;
        struct new_leader leader = leader_hint(&leaders, part);
        /* A blocked loop may have delayed the response until the records were given to another member. */
        bool has_records = t->records.pieces.n > 0 && loop_now(r->net->loop) < t->locks_end;

        if (!has_records)
            count_empty_read(r, part);
        if (!has_records && !t->fetch_err && !t->is_new && !part->has_acks)
            continue;
        ADD_TO_TOPICS(out->responses, part->item.id, next);
        next->error_code = err_wire(t->fetch_err);
        next->error_message = refusal_message(t->fetch_err, NULL);
        next->acknowledge_error_code = err_wire(t->ack_err);
        next->acknowledge_error_message = refusal_message(t->ack_err, t->ack_message);
        next->current_leader.leader_id = leader.id;
        next->current_leader.leader_epoch = leader.epoch;
        next->records = SLICE("");
        if (has_records)
            fill_records(r, part, next);
        next++;
    }
    NEW_LEADERS_FILL(&leaders, ShareFetchResponse_NodeEndpoint, out->node_endpoints);
}

static enum err check_fetch(const struct request *r, const struct ShareFetchRequest *in)
{
    const bool asks_for_records = in->max_bytes || in->min_bytes || in->max_records || in->max_wait_ms;

    if (in->is_renew_ack && asks_for_records)
        return request_explain(r, E_INVALID_REQUEST,
                               "a ShareFetch that renews locks must not ask for records or wait");
    for (int t = 0; in->share_session_epoch == SHARE_SESSION_OPEN && t < in->topics.n; t++)
        each (partition, in->topics.v[t].partitions)
            if (partition->acknowledgement_batches.n > 0)
                return request_explain(r, E_INVALID_REQUEST,
                                       "a ShareFetch that opens a session must not acknowledge records");
    if (in->share_acquire_mode != ACQUIRE_WHOLE_BATCHES && in->share_acquire_mode != ACQUIRE_RECORD_LIMIT)
        return request_explain(r, E_INVALID_REQUEST, "ShareAcquireMode must be 0 or 1");
    return E_OK;
}

void share_fetch(struct request *r)
{
    const struct ShareFetchRequest *in = r->in;
    enum err err = share_request_check(r, in->group_id, in->member_id);

    if (!err)
        err = check_fetch(r, in);
    if (err) {
        ((struct ShareFetchResponse *)r->out)->error_code = err_wire(err);
        request_respond(r);
        return;
    }
    struct share_request *q = arena_alloc(&r->arena, sizeof(*q));

    *q = (struct share_request){
        .r = r,
        .session = {.group_id = in->group_id,
                    .member_id = in->member_id,
                    .epoch = in->share_session_epoch,
                    .fetches = in->share_session_epoch != SHARE_SESSION_CLOSE},
        .renews = in->is_renew_ack,
        .budget = {.bytes = fetch_consumer_max_bytes(r, in->max_bytes), .files = request_held_files(r)},
        .terms = {.batch_size = in->batch_size, .is_exact = in->share_acquire_mode == ACQUIRE_RECORD_LIMIT},
        .max_wait_ms = in->max_wait_ms,
        .fill_response = fill_fetch_response};
    /* A member that is over its quota gets nothing, even on a new connection. */
    request_use_quota(r, QUOTA_FETCH, 0);
    if (r->throttle_ms == 0)
        q->budget.records = min(in->max_records, FETCH_RECORDS_MAX);
    q->budget.min_bytes = min(in->min_bytes, q->budget.bytes);
    ADD_NAMED_PARTITIONS(q, in);
    for (int t = 0; in->share_session_epoch != SHARE_SESSION_OPEN && t < in->forgotten_topics_data.n; t++) {
        const struct ShareFetchRequest_ForgottenTopic *topic = &in->forgotten_topics_data.v[t];

        for (int i = 0; i < topic->partitions.n && !allowance_exceeded(r->arena.allowance); i++)
            *vector_add(&r->arena, &q->session.forgotten) =
                (struct partition_id){topic->topic_id, topic->partitions.v[i]};
    }
    share_request_run(q);
}

/* ---- ShareAcknowledge ---- */

static void fill_acknowledge_response(struct share_request *q)
{
    struct request *r = q->r;
    struct ShareAcknowledgeResponse *out = r->out;
    struct new_leaders leaders = {.request = r};

    out->error_code = err_wire(q->session.err);
    if (q->session.err)
        return;
    out->acquisition_lock_timeout_ms = share_lock_duration_ms(r->net->serving, q->session.group_id);
    out->responses.v =
        proto_new(&ShareAcknowledgeResponse_ShareAcknowledgeTopicResponse_type, &r->arena, q->parts.n);
    struct ShareAcknowledgeResponse_PartitionData *next =
        proto_new(&ShareAcknowledgeResponse_PartitionData_type, &r->arena, q->parts.n);

    each_value (part, q->parts) {
        struct new_leader leader = leader_hint(&leaders, part);

        if (!part->has_acks && !part->item.err)
            continue;
        ADD_TO_TOPICS(out->responses, part->item.id, next);
        next->error_code = err_wire(part->has_acks ? part->ticket.ack_err : part->item.err);
        next->error_message = refusal_message(part->ticket.ack_err, part->ticket.ack_message);
        next->current_leader.leader_id = leader.id;
        next->current_leader.leader_epoch = leader.epoch;
        next++;
    }
    NEW_LEADERS_FILL(&leaders, ShareAcknowledgeResponse_NodeEndpoint, out->node_endpoints);
}

void share_acknowledge(struct request *r)
{
    const struct ShareAcknowledgeRequest *in = r->in;
    enum err err = share_request_check(r, in->group_id, in->member_id);

    if (!err && in->share_session_epoch == SHARE_SESSION_OPEN) /* only a ShareFetch opens a session */
        err = E_INVALID_SHARE_SESSION_EPOCH;
    if (err) {
        ((struct ShareAcknowledgeResponse *)r->out)->error_code = err_wire(err);
        request_respond(r);
        return;
    }
    struct share_request *q = arena_alloc(&r->arena, sizeof(*q));

    *q = (struct share_request){
        .r = r,
        .session = {.group_id = in->group_id, .member_id = in->member_id, .epoch = in->share_session_epoch},
        .renews = in->is_renew_ack,
        .fill_response = fill_acknowledge_response};
    ADD_NAMED_PARTITIONS(q, in);
    share_request_run(q);
}
