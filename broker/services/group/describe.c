#include "base/check.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "broker/services/group/group_internal.h"
#include "broker/services/step/owned_items.h"
#include "proto/schema/AlterShareGroupOffsets.h"
#include "proto/schema/ConsumerGroupDescribe.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/DeleteShareGroupOffsets.h"
#include "proto/schema/DescribeGroups.h"
#include "proto/schema/DescribeShareGroupOffsets.h"
#include "proto/schema/Heartbeat.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/LeaveGroup.h"
#include "proto/schema/ListGroups.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/OffsetDelete.h"
#include "proto/schema/OffsetFetch.h"
#include "proto/schema/ShareGroupDescribe.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "proto/schema/StreamsGroupDescribe.h"
#include "proto/schema/StreamsGroupHeartbeat.h"
#include "proto/schema/SyncGroup.h"
#include "proto/schema/UndeleteOffsets.h"

/* Decides ListGroups, and fills in the error responses of all group APIs. */

/* ---- ListGroups ---- */

/* Returns true if a ListGroups filter has `word`, in any case. An empty filter matches every word. */
static bool filter_matches(const struct slice *filter, int32_t n, const char *word)
{
    for (int32_t i = 0; i < n; i++)
        if (slice_is_caseless(slice_trim(filter[i]), word))
            return true;
    return n == 0;
}

/* Reduces a filter to the entries that are the name or a state of a group type. Each group is compared with
 * the filter, so a client's list of a million entries would otherwise hold up the loop. */
static void filter_shorten(struct arena *a, struct slice **filter, int32_t *n)
{
    VECTOR(struct slice) words = {0};

    if (*n <= 0)
        return;
    *vector_add(a, &words) = SLICE(""); /* an empty filter would match all groups */
    for (const struct group_type *const *type = group_types; *type; type++) {
        if (filter_matches(*filter, *n, (*type)->name))
            *vector_add(a, &words) = SLICE((*type)->name);
        for (const char *const *state = (*type)->states; *state; state++)
            if (filter_matches(*filter, *n, *state))
                *vector_add(a, &words) = SLICE(*state);
    }
    *filter = words.v;
    *n = words.n;
}

const struct ListGroupsRequest *groups_list_prepare(const struct ListGroupsRequest *in, struct arena *a)
{
    struct ListGroupsRequest *shorter = arena_alloc(a, sizeof(*shorter));

    *shorter = *in;
    filter_shorten(a, &shorter->states_filter.v, &shorter->states_filter.n);
    filter_shorten(a, &shorter->types_filter.v, &shorter->types_filter.n);
    return shorter;
}

enum { LISTED_PROTOCOL_TYPE_MAX = 64 };

size_t group_listed_bytes(struct slice id)
{
    return listed_bytes(id.len + LISTED_PROTOCOL_TYPE_MAX);
}

/* Returns the group's protocol type, cut after a whole UTF-8 character. A client chooses that text, and could
 * otherwise make its group take 32 KB of the list. */
static struct slice listed_protocol_type(const struct group *g)
{
    struct slice type = slice_head(g->type->protocol_type(g), LISTED_PROTOCOL_TYPE_MAX);

    while (type.len > 0 && !utf8_ok(type))
        type.len--;
    return type.p ? type : SLICE("");
}

void groups_list(struct step *s, struct step_request *r)
{
    const struct ListGroupsRequest *in = r->in;
    struct ListGroupsResponse *out = r->out;

    for (const struct group *g; (g = step_list_next(r, &s->gs->by_id));) {
        const char *state = g->type->state(g);

        if (!filter_matches(in->states_filter.v, in->states_filter.n, state) ||
            !filter_matches(in->types_filter.v, in->types_filter.n, g->type->name) ||
            (r->listing.may_see && !r->listing.may_see(r, g->id)))
            continue;
        out->groups.v =
            step_list_reserve(r, &s->gs->by_id, out->groups.v, out->groups.n, sizeof(*out->groups.v));
        out->groups.v[out->groups.n++] = (struct ListGroupsResponse_ListedGroup){
            .group_id = arena_copy(r->arena, g->id),
            .protocol_type = arena_copy(r->arena, listed_protocol_type(g)),
            .group_state = SLICE(state),
            .group_type = SLICE(g->type->name)};
    }
    step_list_respond(s->fx, r, group_refuse);
}

/* ---- Errors ---- */

static void refuse_commit(struct step_request *r, int16_t code)
{
    const struct OffsetCommitRequest *in = r->in;
    struct OffsetCommitResponse *out = r->out;

    PROTO_ARRAY_NEW(r->arena, OffsetCommitResponse_OffsetCommitResponseTopic, out->topics, in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++) {
        struct OffsetCommitResponse_OffsetCommitResponseTopic *to = &out->topics.v[i];
        to->name = in->topics.v[i].name;
        to->topic_id = in->topics.v[i].topic_id;
        PROTO_ARRAY_NEW(r->arena, OffsetCommitResponse_OffsetCommitResponsePartition, to->partitions,
                        in->topics.v[i].partitions.n);
        for (int32_t j = 0; j < to->partitions.n; j++) {
            to->partitions.v[j].partition_index = in->topics.v[i].partitions.v[j].partition_index;
            to->partitions.v[j].error_code = code;
        }
    }
}

/* Before version 2, only partitions have an error code in the response. */
static void refuse_fetch_partitions(struct arena *a,
                                    const struct OffsetFetchRequest_OffsetFetchRequestGroup *in,
                                    struct OffsetFetchResponse_OffsetFetchResponseGroup *out, int16_t code)
{
    PROTO_ARRAY_NEW(a, OffsetFetchResponse_OffsetFetchResponseTopics, out->topics, max(in->topics.n, 0));
    for (int32_t i = 0; i < out->topics.n; i++) {
        struct OffsetFetchResponse_OffsetFetchResponseTopics *to = &out->topics.v[i];
        to->name = in->topics.v[i].name;
        PROTO_ARRAY_NEW(a, OffsetFetchResponse_OffsetFetchResponsePartitions, to->partitions,
                        in->topics.v[i].partition_indexes.n);
        for (int32_t j = 0; j < to->partitions.n; j++) {
            to->partitions.v[j].partition_index = in->topics.v[i].partition_indexes.v[j];
            to->partitions.v[j].committed_offset = -1;
            to->partitions.v[j].metadata = SLICE("");
            to->partitions.v[j].error_code = code;
        }
    }
}

static void refuse_fetch(struct step_request *r, int16_t code)
{
    const struct OffsetFetchRequest *in = r->in;
    struct OffsetFetchResponse *out = r->out;

    PROTO_ARRAY_NEW(r->arena, OffsetFetchResponse_OffsetFetchResponseGroup, out->groups, in->groups.n);
    for (int32_t i = 0; i < in->groups.n; i++) {
        out->groups.v[i].group_id = in->groups.v[i].group_id;
        if (r->version < 2)
            refuse_fetch_partitions(r->arena, &in->groups.v[i], &out->groups.v[i], code);
        else
            out->groups.v[i].error_code = code;
    }
}

static void refuse_describe(struct step_request *r, int16_t code)
{
    const struct DescribeGroupsRequest *in = r->in;
    struct DescribeGroupsResponse *out = r->out;

    PROTO_ARRAY_NEW(r->arena, DescribeGroupsResponse_DescribedGroup, out->groups, in->groups.n);
    for (int32_t i = 0; i < in->groups.n; i++) {
        out->groups.v[i].group_id = in->groups.v[i];
        out->groups.v[i].error_code = code;
    }
}

static void refuse_consumer_describe(struct step_request *r, int16_t code)
{
    const struct ConsumerGroupDescribeRequest *in = r->in;
    struct ConsumerGroupDescribeResponse *out = r->out;

    PROTO_ARRAY_NEW(r->arena, ConsumerGroupDescribeResponse_DescribedGroup, out->groups, in->group_ids.n);
    for (int32_t i = 0; i < in->group_ids.n; i++) {
        out->groups.v[i].group_id = in->group_ids.v[i];
        out->groups.v[i].error_code = code;
    }
}

static void refuse_delete(struct step_request *r, int16_t code)
{
    const struct DeleteGroupsRequest *in = r->in;
    struct DeleteGroupsResponse *out = r->out;

    PROTO_ARRAY_NEW(r->arena, DeleteGroupsResponse_DeletableGroupResult, out->results, in->groups_names.n);
    for (int32_t i = 0; i < in->groups_names.n; i++) {
        out->results.v[i].group_id = in->groups_names.v[i];
        out->results.v[i].error_code = code;
    }
}

/* Puts the error into the response of an API whose `out` is one entry, and not a whole response.
 * Returns false for any other API. */
static bool refuse_entry(struct step_request *r, int16_t code)
{
    if (r->api == API_ShareGroupDescribe) {
        struct ShareGroupDescribeResponse_DescribedGroup *out = r->out;

        proto_defaults(&ShareGroupDescribeResponse_DescribedGroup_type, out);
        out->group_id = *(const struct slice *)r->in;
        out->error_code = code;
        return true;
    }
    if (r->api == API_StreamsGroupDescribe) {
        proto_defaults(&StreamsGroupDescribeResponse_DescribedGroup_type, r->out);
        ((struct StreamsGroupDescribeResponse_DescribedGroup *)r->out)->error_code = code;
        return true;
    }
    if (r->api == API_UndeleteOffsets) {
        ((struct UndeleteOffsetsResponse_Coordinator *)r->out)->error_code = code;
        return true;
    }
    if (r->api == API_DescribeShareGroupOffsets) {
        struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponseGroup *out = r->out;

        out->topics.n = 0;
        out->error_code = code;
        return true;
    }
    return false;
}

void group_refuse(struct step_request *r, enum err err)
{
    const struct proto_api *api = proto_api(r->api);
    int16_t code = err_wire(err);

    if (refuse_entry(r, code) || owned_refuse(r, code))
        return;
    proto_defaults(api->response, r->out);
    switch (r->api) {
    case API_JoinGroup:
        ((struct JoinGroupResponse *)r->out)->error_code = code;
        if (r->version >= 7)
            ((struct JoinGroupResponse *)r->out)->protocol_name = SLICE_NULL;
        break;
    case API_SyncGroup:
        ((struct SyncGroupResponse *)r->out)->error_code = code;
        break;
    case API_Heartbeat: /* a member needn't know that its group is being loaded */
        ((struct HeartbeatResponse *)r->out)->error_code = err == E_COORDINATOR_LOAD_IN_PROGRESS ? 0 : code;
        break;
    case API_LeaveGroup:
        ((struct LeaveGroupResponse *)r->out)->error_code = code;
        break;
    case API_ShareGroupHeartbeat:
        ((struct ShareGroupHeartbeatResponse *)r->out)->error_code = code;
        break;
    case API_AlterShareGroupOffsets:
        ((struct AlterShareGroupOffsetsResponse *)r->out)->error_code = code;
        break;
    case API_DeleteShareGroupOffsets:
        ((struct DeleteShareGroupOffsetsResponse *)r->out)->error_code = code;
        break;
    case API_ListGroups:
        ((struct ListGroupsResponse *)r->out)->error_code = code;
        break;
    case API_OffsetDelete:
        ((struct OffsetDeleteResponse *)r->out)->error_code = code;
        break;
    case API_OffsetCommit:
        refuse_commit(r, code);
        break;
    case API_OffsetFetch: /* consumers before 3.9 don't retry after COORDINATOR_NOT_AVAILABLE */
        refuse_fetch(r, err == E_COORDINATOR_NOT_AVAILABLE ? err_wire(E_NOT_COORDINATOR) : code);
        break;
    case API_ConsumerGroupHeartbeat:
        ((struct ConsumerGroupHeartbeatResponse *)r->out)->error_code = code;
        break;
    case API_ConsumerGroupDescribe:
        refuse_consumer_describe(r, code);
        break;
    case API_DescribeGroups:
        refuse_describe(r, code);
        break;
    case API_StreamsGroupHeartbeat:
        ((struct StreamsGroupHeartbeatResponse *)r->out)->error_code = code;
        break;
    case API_DeleteGroups:
        refuse_delete(r, code);
        break;
    default:
        ASSERT(!"an API of groups");
    }
}
