#include "broker/request/change_events.h"
#include "base/text/text.h"
#include "broker/events/events.h"
#include "broker/request/audit.h"
#include "broker/request/internal.h"
#include "proto/schema/AlterShareGroupOffsets.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/DeleteShareGroupOffsets.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/OffsetDelete.h"
#include "proto/schema/WriteTxnMarkers.h"

/* What one request has changed. */
struct change {
    const struct request *request;
    struct arena arena;
    struct event event;
    struct event_topics topics;
};

static void add_topic(struct change *c, struct slice topic, struct slice name)
{
    event_add_name(&c->event, name);
    event_topics_add(&c->topics, &c->arena, event_topic_hash(topic));
}

/* Adds a partition to the event. With a `relation`, the name is like "orders-0 before offset 500". */
static void add_partition(struct change *c, struct slice topic, int32_t index, const char *relation,
                          int64_t offset)
{
    const char *name = "";

    if (event_wants_name(&c->event)) {
        const char *suffix = "";

        if (relation && offset >= 0)
            suffix = arena_printf(&c->arena, " %s offset %" PRId64, relation, offset);
        name = arena_printf(&c->arena, "%.*s-%d%s", STR(topic), index, suffix);
    }
    add_topic(c, topic, SLICE(name));
}

/* Records the event "<user> (<address>, client <id>) <deed><group>". `group` may be null. A program may
 * repeat a change all day, so the same text is one streak. */
static void tell(struct change *c, const char *deed, struct slice group)
{
    const struct request *r = c->request;
    char user[CLIENT_NAME_MAX], ip[IP_TEXT_MAX], client[CLIENT_NAME_MAX], name[CLIENT_NAME_MAX];
    struct event *e = &c->event;

    ip_text(r->peer->ip, ip);
    e->kind = EVENT_CHANGE;
    e->text = arena_printf(&c->arena, "%s (%s, client %s) %s%s", client_name_text(user, r->principal->name),
                           ip, client_name_text(client, r->client_id), deed,
                           group.p ? client_name_text(name, group) : "");
    e->user = r->principal->name;
    e->group = group;
    e->source = event_key(0, user_or_address(e->user, r->peer->ip));
    e->streak = event_key(0, SLICE(e->text));
    events_add_about(r->net->node->events, e, &c->topics);
}

static void tell_if_any(struct change *c, const char *deed, struct slice group)
{
    if (c->event.count > 0)
        tell(c, deed, group);
}

/* ---- records and transactions ---- */

/* Each Kafka Streams application deletes what it has read from these topics twice a minute, which is worth no
 * event. */
static bool is_repartition_topic(struct slice topic)
{
    const struct slice suffix = SLICE("-repartition");

    return topic.len > suffix.len && slice_eq(slice_of(topic.p + topic.len - suffix.len, suffix.len), suffix);
}

/* A timeout counts as a deletion too: the leader has deleted the records, and only a follower is late. */
static void tell_deleted_records(struct change *c, const struct DeleteRecordsResponse *out)
{
    each (t, out->topics) {
        if (is_repartition_topic(t->name))
            continue;
        each (p, t->partitions)
            if (!p->error_code || p->error_code == err_wire(E_REQUEST_TIMED_OUT))
                add_partition(c, t->name, p->partition_index, "before", p->low_watermark);
    }
    tell_if_any(c, "deleted records", SLICE_NULL);
}

/* Reports transactions that an operator has ended by force. Coordinators end every transaction with the same
 * request, so the requests of brokers are left out. */
static void tell_ended_transactions(struct change *c, const struct WriteTxnMarkersRequest *in,
                                    const struct WriteTxnMarkersResponse *out)
{
    bool commits = false;

    if (audit_sender_is_broker(c->request))
        return;
    each (marker, in->markers)
        commits |= marker->transaction_result;
    each (marker, out->markers)
        each (topic, marker->topics)
            each (partition, topic->partitions)
                if (!partition->error_code)
                    add_partition(c, topic->name, partition->partition_index, NULL, 0);
    tell_if_any(c, commits ? "committed a transaction by force" : "aborted a transaction by force",
                SLICE_NULL);
}

/* ---- groups ---- */

static void tell_deleted_groups(struct change *c, const struct DeleteGroupsResponse *out)
{
    int n = 0;

    each (result, out->results)
        if (!result->error_code && n++ < REQUEST_EVENTS_MAX)
            tell(c, "deleted group ", result->group_id);
    if (n > REQUEST_EVENTS_MAX)
        tell(c, "deleted further groups with the same request", SLICE_NULL);
}

static void tell_deleted_offsets(struct change *c, const struct OffsetDeleteRequest *in,
                                 const struct OffsetDeleteResponse *out)
{
    if (out->error_code)
        return;
    each (topic, out->topics)
        each (partition, topic->partitions)
            if (!partition->error_code)
                add_partition(c, topic->name, partition->partition_index, NULL, 0);
    tell_if_any(c, "deleted offsets of group ", in->group_id);
}

struct last_commit last_commit_of(const struct request *r)
{
    const struct OffsetCommitRequest *in = r->in;

    return (struct last_commit){event_key(0, in->group_id), loop_now(r->net->loop)};
}

bool commit_is_routine(const struct request *r, struct last_commit *last)
{
    const struct OffsetCommitRequest *in = r->in;

    if (in->generation_id_or_member_epoch >= 0)
        return true;
    const struct last_commit now = last_commit_of(r);

    if (now.group != last->group || now.at - last->at > (int64_t)ROUTINE_COMMIT_MINUTES * 60 * NS_PER_S)
        return false;
    *last = now;
    return true;
}

/* Reports a commit from a client that isn't a member of the group, such as a tool that resets offsets. A
 * consumer that assigns its partitions itself commits in the same way, but all the time. So further commits
 * of a connection for the same group are routine, and get no event. The response has the topics and
 * partitions in the order of the request. */
static void tell_commit(struct change *c, const struct OffsetCommitRequest *in,
                        const struct OffsetCommitResponse *out)
{
    const struct request *r = c->request;

    if (!r->conn || commit_is_routine(r, &r->conn->effective_commit))
        return;
    for (int32_t i = 0; i < out->topics.n; i++) {
        const struct OffsetCommitRequest_OffsetCommitRequestTopic *t = &in->topics.v[i];
        const struct image_topic *by_id = image_topic_by_id(r->net->image, t->topic_id);

        for (int32_t j = 0; j < out->topics.v[i].partitions.n; j++)
            if (!out->topics.v[i].partitions.v[j].error_code)
                add_partition(c, by_id ? by_id->name : t->name, t->partitions.v[j].partition_index, "to",
                              t->partitions.v[j].committed_offset);
    }
    if (c->event.count == 0) /* the client may try again */
        return;
    r->conn->effective_commit = last_commit_of(r);
    tell(c, "set the offsets of group ", in->group_id);
}

static void tell_altered_share_offsets(struct change *c, const struct AlterShareGroupOffsetsRequest *in,
                                       const struct AlterShareGroupOffsetsResponse *out)
{
    for (int32_t i = 0; i < out->responses.n && !out->error_code; i++) {
        const struct AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestTopic *t = &in->topics.v[i];

        for (int32_t j = 0; j < out->responses.v[i].partitions.n; j++)
            if (!out->responses.v[i].partitions.v[j].error_code)
                add_partition(c, t->topic_name, t->partitions.v[j].partition_index, "to",
                              t->partitions.v[j].start_offset);
    }
    tell_if_any(c, "set the offsets of share group ", in->group_id);
}

static void tell_deleted_share_offsets(struct change *c, const struct DeleteShareGroupOffsetsRequest *in,
                                       const struct DeleteShareGroupOffsetsResponse *out)
{
    if (out->error_code)
        return;
    each (topic, out->responses)
        if (!topic->error_code)
            add_topic(c, topic->topic_name, topic->topic_name);
    tell_if_any(c, "deleted offsets of share group ", in->group_id);
}

static void tell_changes(const struct request *r)
{
    struct change c = {.request = r};

    arena_init(&c.arena, r->net->node->heap, SIZE_MAX);
    switch (r->handler->key) {
    case API_DeleteRecords:
        tell_deleted_records(&c, r->out);
        break;
    case API_WriteTxnMarkers:
        tell_ended_transactions(&c, r->in, r->out);
        break;
    case API_DeleteGroups:
        tell_deleted_groups(&c, r->out);
        break;
    case API_OffsetDelete:
        tell_deleted_offsets(&c, r->in, r->out);
        break;
    case API_OffsetCommit:
        tell_commit(&c, r->in, r->out);
        break;
    case API_AlterShareGroupOffsets:
        tell_altered_share_offsets(&c, r->in, r->out);
        break;
    case API_DeleteShareGroupOffsets:
        tell_deleted_share_offsets(&c, r->in, r->out);
        break;
    default:
        break;
    }
    arena_drop(&c.arena);
}

void change_events_on_response(const struct request *r)
{
    const struct handler *h = r->handler;

    if (!r->in)
        return;
    if (h->traits & AUDITED || h->key == API_OffsetCommit || h->key == API_WriteTxnMarkers)
        tell_changes(r);
}
