#include "broker/api/records/fetch_response.h"
#include "broker/api/records/fetch_tls.h"
#include "broker/api/records/new_leaders.h"
#include "broker/events/events.h"
#include "broker/request/cost.h"
#include "broker/request/load.h"
#include "broker/request/net.h"
#include "broker/request/net_counts.h"
#include "net/client_log.h"
#include "proto/schema/Fetch.h"
#include <stdio.h>

/* ---- max.bytes ---- */

/* What is left of a response's max.bytes. */
struct space {
    int64_t left;
    bool is_used; /* true once any partition has got bytes */
};

/* Returns how much of a part's range fits, and takes that from `space`. The first batch of a response always
 * fits: otherwise a client could never read a batch that is larger than its limits. */
static size_t take_space(struct space *space, const struct fetch_part *part, size_t len)
{
    const int64_t first_batch = (int64_t)part->records->range.first_len;
    const bool first_batch_fits = first_batch <= space->left && first_batch <= part->max_bytes;

    if (space->is_used && !first_batch_fits)
        return 0;
    if ((int64_t)len > space->left)
        len = (size_t)max(space->left, first_batch);
    space->left -= (int64_t)len;
    space->is_used = true;
    return len;
}

/* Returns how many bytes at the start of a part's range are in the page cache: either none, or at least a
 * whole batch. */
static size_t warm_len(const struct fetch_part *part)
{
    const struct log_range *range = &part->records->range;

    if (part->records->is_search)
        return 0;
    if (range->warm || part->warmed >= range->len)
        return range->len;
    return part->warmed >= range->first_len ? part->warmed : 0;
}

/* Returns how many bytes the pool must read for a part that isn't in the page cache. The bytes of a search
 * aren't sent, so they take no space. */
static size_t take_cold_space(struct space *space, const struct fetch_part *part)
{
    if (!part->records->is_search)
        return take_space(space, part, part->records->range.len);
    return !space->is_used || space->left > 0 ? part->records->range.len : 0;
}

struct fetch_division fetch_divide_max_bytes(struct fetch_session *session, int64_t max_bytes,
                                             bool skips_cold)
{
    struct space space = {.left = max_bytes};
    /* If cold records are skipped, they go into a later response, and so share that response's space. */
    struct space later = space;
    struct space *cold_space = skips_cold ? &later : &space;
    struct fetch_division d = {0};
    int ranges = fetch_set_found(&session->set).ranges;

    fetch_session_sort(session);
    for (struct list *it = session->set.active.next; ranges > 0; it = it->next) {
        struct fetch_part *part = container_of(it, struct fetch_part, active);
        struct fetch_records *records = part->records;

        if (!records)
            continue;
        ranges--;
        const size_t warm = warm_len(part);

        if (warm > 0) {
            records->len = take_space(&space, part, warm);
            d.bytes += (int64_t)records->len;
            d.throttled_bytes += records->is_throttled ? (int64_t)records->len : 0;
            d.backlog_bytes += records->is_backlog ? (int64_t)records->len : 0;
            continue;
        }
        records->len = 0;
        const size_t cold = take_cold_space(cold_space, part);

        if (cold > 0) {
            fetch_set_warm(&session->set, part, cold);
            d.has_cold = true;
        }
    }
    return d;
}

/* ---- the response ---- */

struct response {
    struct request *r;
    const struct fetch_reader *reader;
    int8_t isolation_level;
    /* True if the records' CRCs are checked while TLS copies them (fetch_tls.h). A follower checks the CRCs
     * itself, and tells its leader. */
    bool observes;
    struct new_leaders leaders;
    VECTOR(struct FetchResponse_FetchableTopicResponse) topics;
    const struct fetch_part *first; /* the first part of the last topic in `topics` */
};

/* Returns true if the error must come with a redirect to the leader. After an error alone, librdkafka stays
 * with a follower for up to five minutes, because the leader hasn't changed. An error about the leader epoch
 * needs no redirect: it ends when the consumer and this broker have the same metadata. */
static bool sends_back_to_leader(const struct response *x, const struct fetch_part *part)
{
    const bool is_about_epoch = part->err == E_FENCED_LEADER_EPOCH || part->err == E_UNKNOWN_LEADER_EPOCH;
    const bool may_have_been_redirected = x->reader->rack.len > 0 || part->nearest >= 0;

    return may_have_been_redirected && !part->is_refused && !is_about_epoch;
}

static void fill_error(struct response *x, const struct fetch_part *part,
                       struct FetchResponse_PartitionData *out)
{
    const bool is_isolation_valid = x->isolation_level == 0 || x->isolation_level == 1;
    const bool was_read = !part->is_refused && is_isolation_valid;
    const bool is_outside_log =
        part->err == E_OFFSET_OUT_OF_RANGE || part->err == E_OFFSET_MOVED_TO_TIERED_STORAGE;
    const bool has_other_leader = part->err == E_NOT_LEADER_OR_FOLLOWER || part->err == E_FENCED_LEADER_EPOCH;

    out->error_code = err_wire(part->err);
    out->aborted_transactions.n = was_read ? -1 : 0; /* null or empty, as in Kafka */
    /* Only a follower whose offset is outside the log gets the offsets, which it needs to start again. */
    if (!is_outside_log || x->reader->replica < 0)
        out->high_watermark = out->last_stable_offset = out->log_start_offset = -1;
    if (sends_back_to_leader(x, part)) /* the id is -1 on the leader itself */
        out->preferred_read_replica = new_leaders_look_up(&x->leaders, &part->id.topic_id, part->id.index).id;
    if (x->r->version >= 12 && has_other_leader) {
        struct new_leader now = new_leaders_look_up(&x->leaders, &part->id.topic_id, part->id.index);

        out->current_leader.leader_id = now.id;
        out->current_leader.leader_epoch = now.epoch;
    }
}

/* Records an event for a consumer that asks for deleted records. The consumer usually resets its offset at
 * once, so its group's coordinator may never see the loss. */
static void tell_of_deleted_records(const struct request *r, const struct fetch_part *part)
{
    const struct image_topic *topic = image_topic_by_id(r->net->image, part->id.topic_id);
    const struct slice user = request_payer(r);
    char text[4 * CLIENT_NAME_MAX], user_text[CLIENT_NAME_MAX], client[CLIENT_NAME_MAX], ip[IP_TEXT_MAX];

    if (!topic)
        return;
    ip_text(r->peer->ip, ip);
    (void)snprintf(
        text, sizeof(text),
        "%s (%s, client %s) asked for offset %lld of %.*s-%d, but the records before offset %lld are deleted",
        client_name_text(user_text, user), ip, client_name_text(client, r->client_id),
        (long long)part->offset, STR(topic->name), part->id.index, (long long)part->log_start);
    events_add(r->net->node->events,
               &(struct event){.kind = EVENT_CLIENT,
                               .is_warning = true,
                               .text = text,
                               .user = user,
                               .topic = topic->name,
                               .source = request_user_hash(r),
                               .streak = event_key(event_key(0, topic->name), r->client_id)});
}

static void fill_partition(struct response *x, const struct fetch_part *part,
                           struct FetchResponse_PartitionData *out)
{
    out->partition_index = part->id.index;
    out->high_watermark = part->hw;
    out->last_stable_offset = part->last_stable;
    out->log_start_offset = part->log_start;
    out->aborted_transactions.n = x->isolation_level == 1 ? 0 : -1;
    out->records = SLICE(""); /* clients before Kafka 2.0 can't read null */
    if (part->err) {
        const bool is_consumer = x->reader->replica < 0;
        const bool is_deleted =
            part->err == E_OFFSET_OUT_OF_RANGE && part->offset >= 0 && part->offset < part->log_start;

        if (is_consumer)
            load_add_error(x->r, &part->id, part->err);
        if (is_consumer && is_deleted)
            tell_of_deleted_records(x->r, part);
        fill_error(x, part, out);
        return;
    }
    out->preferred_read_replica = part->nearest;
    out->has_reached_epoch = part->has_reached_epoch;
    out->copied_below = part->copied_below;
    if (part->diverging.epoch >= 0) {
        out->diverging_epoch.epoch = part->diverging.epoch;
        out->diverging_epoch.end_offset = part->diverging.end;
    }
}

/* Lists the aborted transactions in the response. The consumer skips their records. */
static void fill_aborted_transactions(struct request *r, const struct aborted_list *aborted,
                                      struct FetchResponse_PartitionData *out)
{
    PROTO_ARRAY_NEW(&r->arena, FetchResponse_AbortedTransaction, out->aborted_transactions, aborted->n);
    for (int i = 0; i < aborted->n; i++) {
        out->aborted_transactions.v[i].producer_id = aborted->v[i].producer_id;
        out->aborted_transactions.v[i].first_offset = aborted->v[i].first;
    }
}

/* Attaches the partition's records to the response as a range of their file. */
static void fill_records(struct response *x, struct fetch_part *part, struct FetchResponse_PartitionData *out)
{
    struct request *r = x->r;
    const struct fetch_records *records = part->records;
    const struct part range = {.file = file_ref(records->range.file),
                               .at = records->range.at,
                               .len = records->len,
                               .observer = x->observes ? fetch_tls_observer(r, part) : NULL};

    out->purged_below = records->purged_below;
    out->records = request_attach_range(r, &range);
    if (records->aborted.n > 0)
        fill_aborted_transactions(r, &records->aborted, out);
    if (x->reader->replica < 0)
        load_add_read(r, &part->id, records->len);
    part->warmed = 0; /* the pages may be evicted before the reader asks for these records again */
}

/* Returns false for the errors that a reader meets in normal operation, as when a leader has changed. Kafka
 * doesn't count those errors as failures either. */
static bool is_failure(enum err err)
{
    switch (err_of_wire(err_wire(err))) {
    case E_OK:
    case E_UNKNOWN_TOPIC_OR_PARTITION:
    case E_UNKNOWN_TOPIC_ID:
    case E_INCONSISTENT_TOPIC_ID:
    case E_NOT_LEADER_OR_FOLLOWER:
    case E_UNKNOWN_LEADER_EPOCH:
    case E_FENCED_LEADER_EPOCH:
    case E_REPLICA_NOT_AVAILABLE:
    case E_KAFKA_STORAGE_ERROR:
    case E_OFFSET_OUT_OF_RANGE:
    case E_OFFSET_NOT_AVAILABLE:
    case E_OFFSET_MOVED_TO_TIERED_STORAGE:
        return false;
    default:
        return true;
    }
}

/* Counts the read of a partition in its topic's metrics. `sent` is the bytes of records in the response. */
static void count_read(const struct response *x, const struct fetch_part *part, size_t sent)
{
    const bool is_follower = x->reader->replica >= 0;
    const struct topic_counts read = {.fetches = 1,
                                      .failed_fetches = part->err && is_failure(part->err),
                                      .read_bytes = is_follower ? 0 : sent,
                                      .replicated_bytes = is_follower ? sent : 0};
    struct topic_row *topic =
        net_counts_add_to_topic(net_counts(x->r->net->net), x->r->net->image, &part->id.topic_id, &read);

    cost_add_records(x->r, topic, sent);
}

/* Adjacent partitions of the same topic share one topic entry. */
static void add_to_topic(struct response *x, const struct fetch_part *part,
                         struct FetchResponse_PartitionData *out)
{
    if (!x->first || !fetch_parts_share_topic(x->first, part)) {
        struct FetchResponse_FetchableTopicResponse *topic = vector_add(&x->r->arena, &x->topics);

        topic->topic = arena_copy(&x->r->arena, part->topic); /* the session may end first */
        topic->topic_id = part->id.topic_id;
        topic->partitions.v = out;
        x->first = part;
    }
    x->topics.v[x->topics.n - 1].partitions.n++;
}

void fetch_build_response(struct request *r, struct fetch_session *session, const struct fetch_reader *reader,
                          bool has_records)
{
    const struct FetchRequest *in = r->in;
    struct FetchResponse *out = r->out;
    struct response x = {.r = r,
                         .reader = reader,
                         .isolation_level = in->isolation_level,
                         .observes =
                             !reader->is_broker && r->listener && strstr(r->listener->protocol, "SSL"),
                         .leaders = {.request = r}};
    struct FetchResponse_PartitionData *next =
        proto_new(&FetchResponse_PartitionData_type, &r->arena, session->set.n_active);

    list_each_safe (it, &session->set.active) {
        struct fetch_part *part = container_of(it, struct fetch_part, active);
        bool sends = has_records && part->records && part->records->len > 0;

        if (!part->is_refused)
            count_read(&x, part, sends ? part->records->len : 0);
        if (!fetch_session_must_send(session, part, sends))
            continue;
        add_to_topic(&x, part, next);
        fill_partition(&x, part, next);
        if (sends)
            fill_records(&x, part, next);
        next++;
    }
    held_files_add(reader->files, r->ranges.n);
    out->session_id = session->id;
    out->responses.v = x.topics.v;
    out->responses.n = x.topics.n;
    if (r->version >= 16 && x.leaders.n > 0)
        NEW_LEADERS_FILL(&x.leaders, FetchResponse_NodeEndpoint, out->node_endpoints);
}
