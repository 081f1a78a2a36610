#include "group_world.h"
#include "proto/schema/DescribeGroups.h"
#include "proto/schema/Heartbeat.h"
#include "proto/schema/ListGroups.h"
#include "proto/schema/OffsetFetch.h"

static int list(struct group_world *w, const char *state, const char *type,
                const struct ListGroupsResponse **out)
{
    struct ListGroupsRequest *in = proto_new(&ListGroupsRequest_type, &w->arena, 1);
    struct slice *filters = arena_array(&w->arena, struct slice, 2);

    filters[0] = SLICE(state);
    filters[1] = SLICE(type);
    in->states_filter.v = filters;
    in->states_filter.n = state[0] != 0;
    in->types_filter.v = filters + 1;
    in->types_filter.n = type[0] != 0;
    *out = GROUP_OUT(group_world_send(w, API_ListGroups, 5, in), ListGroups);
    return (*out)->groups.n;
}

/* ListGroups reports each group's state and type, and its filters for both ignore case. */
TEST(group, list_groups_filters_by_state_and_type)
{
    struct group_world w;
    struct group_request *a[1];
    const struct ListGroupsResponse *out;

    group_world_init(&w);
    (void)group_world_commit(&w, "simple", "t", 0, 5);
    group_world_stable(&w, "live", a, 1);
    CHECK_EQ(list(&w, "", "", &out), 2);
    CHECK_EQ(list(&w, " stable", "Classic", &out), 1);
    CHECK(slice_eq(out->groups.v[0].group_id, SLICE("live")));
    CHECK(slice_eq(out->groups.v[0].group_state, SLICE("Stable")));
    CHECK(slice_eq(out->groups.v[0].protocol_type, SLICE("consumer")));
    CHECK_EQ(list(&w, "EMPTY", "", &out), 1);
    CHECK(slice_eq(out->groups.v[0].protocol_type, SLICE("")));
    CHECK_EQ(list(&w, "", "consumer", &out), 0);
    CHECK_EQ(list(&w, "Dead", "", &out), 0);
    group_world_drop(&w);
}

/* DescribeGroups reports a stable group's protocol, and each member's client id, host and assignment. */
TEST(group, description_has_the_members)
{
    struct group_world w;
    struct group_request *a;
    struct slice names[2] = {SLICE("g"), SLICE("nobody")};
    struct DescribeGroupsRequest in = {.groups = {names, 2}};
    const struct DescribeGroupsResponse_DescribedGroup *out;
    const struct DescribeGroupsResponse_DescribedGroupMember *m;

    group_world_init(&w);
    a = JOIN(&w, .instance = "i");
    group_world_run(&w, 3000);
    (void)group_world_sync(&w, "g", a, "p0");
    out = GROUP_OUT(group_world_send(&w, API_DescribeGroups, 6, &in), DescribeGroups)->groups.v;
    CHECK(slice_eq(out[0].protocol_data, SLICE("range")));
    CHECK_EQ(out[0].members.n, 1);
    m = out[0].members.v;
    CHECK(slice_eq(m->group_instance_id, SLICE("i")));
    CHECK(slice_eq(m->client_id, SLICE("client")));
    CHECK(slice_eq(m->client_host, SLICE("/127.0.0.1")));
    CHECK(slice_eq(m->member_assignment, SLICE("p0")));
    CHECK(m->member_metadata.len > 0);
    CHECK_EQ(out[1].error_code, err_wire(E_GROUP_ID_NOT_FOUND));
    CHECK(slice_eq(out[1].error_message, SLICE("Group nobody not found.")));
    out = GROUP_OUT(group_world_send(&w, API_DescribeGroups, 5, &in), DescribeGroups)->groups.v;
    CHECK_EQ(out[1].error_code, 0);
    CHECK(slice_eq(out[1].group_state, SLICE("Dead")));
    group_world_drop(&w);
}

/* If the group coordinator is unavailable or loading, the error depends on the API, so that clients can recover: OffsetFetch gets
 * NOT_COORDINATOR if it is unavailable, and Heartbeat succeeds while it loads. */
TEST(group, unavailable_error_depends_on_the_api)
{
    struct group_world w;
    int32_t partition = 7;
    struct OffsetFetchRequest_OffsetFetchRequestTopics t = {.name = SLICE("t"),
                                                            .partition_indexes = {&partition, 1}};
    struct OffsetFetchRequest_OffsetFetchRequestGroup g = {.group_id = SLICE("g"), .topics = {&t, 1}};
    struct OffsetFetchRequest fetch = {.groups = {&g, 1}};
    struct HeartbeatRequest heartbeat = {.group_id = SLICE("g"), .member_id = SLICE("m")};
    struct group_request *a;

    group_world_init(&w);
    a = group_world_send(&w, API_OffsetFetch, 9, &fetch);
    group_refuse(&a->r, E_COORDINATOR_NOT_AVAILABLE);
    CHECK_EQ(GROUP_OUT(a, OffsetFetch)->groups.v[0].error_code, err_wire(E_NOT_COORDINATOR));
    CHECK_EQ(GROUP_OUT(a, OffsetFetch)->groups.v[0].topics.n, 0);
    a = group_world_send(&w, API_OffsetFetch, 1, &fetch); /* version 1 has no group-level error */
    group_refuse(&a->r, E_COORDINATOR_LOAD_IN_PROGRESS);
    CHECK_EQ(GROUP_OUT(a, OffsetFetch)->groups.v[0].topics.v[0].partitions.v[0].error_code,
             err_wire(E_COORDINATOR_LOAD_IN_PROGRESS));
    a = group_world_send(&w, API_Heartbeat, 4, &heartbeat);
    group_refuse(&a->r, E_COORDINATOR_LOAD_IN_PROGRESS);
    CHECK_EQ(GROUP_OUT(a, Heartbeat)->error_code, 0);
    group_world_drop(&w);
}
