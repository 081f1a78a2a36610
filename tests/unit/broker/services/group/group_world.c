#include "group_world.h"
#include "metadata/kinds/deleted_topics.h"
#include "proto/bigend.h"
#include "proto/restore_codes.h"
#include "proto/schema/ConsumerProtocolSubscription.h"
#include "proto/schema/DescribeGroups.h"
#include "proto/schema/Heartbeat.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/OffsetFetch.h"
#include "proto/schema/SyncGroup.h"
#include "proto/undelete_codes.h"

void group_world_log_in(struct group_world *w, const char *user)
{
    account_unref(w->user);
    w->user = account_open(w->config.accounts, SLICE(user));
    account_set_super(w->user, strcmp(user, "admin") == 0);
}

void group_world_init(struct group_world *w)
{
    *w = (struct group_world){
        .heap = heap_new(false),
        .config = {.min_session_timeout_ms = 6000,
                   .max_session_timeout_ms = 1800000,
                   .initial_rebalance_delay_ms = 3000,
                   .max_size = INT32_MAX,
                   .offset_metadata_max_bytes = 4096,
                   .offsets_retention_ms = 7 * 86400000ll,
                   .offsets_retention_check_ms = 600000,
                   .consumer_max_size = INT32_MAX,
                   .consumer_assignors = {SLICE("uniform"), SLICE("range")},
                   .share_max_size = 200,
                   .timing = {{45000, 5000, 0}, {45000, 5000, 0}, {45000, 5000, 0}}},
        .now = {.ms = 1000, .wall_ms = 1700000000000},
    };
    w->state = heap_part(w->heap);
    w->config.new_id_max_bytes = INT16_MAX;
    w->config.accounts = accounts_new(w->heap, NULL, 1);
    group_world_log_in(w, ANONYMOUS_USER);
    arena_init(&w->arena, w->heap, SIZE_MAX);
    step_effects_init(&w->fx, w->heap);
    list_init(&w->requests);
    free_list_init(&w->free_list, w->heap);
    w->image = image_new(&w->free_list);
    image_seal(w->image);
    w->groups = groups_new(w->state, 7, &w->config);
    groups_adopt_image(w->groups, w->image);
    groups_loaded(w->groups, w->now, &w->fx);
}

static struct group_request *request_of(struct list *link)
{
    return container_of(link, struct group_request, r.link);
}

/* In the broker, the handler gives these responses their final layout, so they can't be encoded here. */
static bool is_unfinished(const struct step_request *r)
{
    return (r->api == API_OffsetFetch && r->version < 8) || r->api == API_StreamsGroupDescribe ||
           r->api == API_ListOwned || r->api == API_UndeleteOffsets;
}

static void take_responses(struct group_world *w, struct list *from)
{
    struct bytes frame;

    bytes_init(&frame, w->heap);
    list_each (it, from) {
        const struct step_request *r = &request_of(it)->r;
        frame.len = 0;
        if (!is_unfinished(r))
            CHECK_OK(proto_response_frame(proto_api(r->api), r->version, 1, r->out, &frame, NULL));
        CHECK(!request_of(it)->responded);
        request_of(it)->responded = true;
        w->responded++;
    }
    bytes_drop(&frame);
    list_take(&w->requests, from);
}

void group_world_drop(struct group_world *w)
{
    step_effects_reset(&w->fx);
    groups_close(w->groups, E_NOT_COORDINATOR, &w->fx);
    take_responses(w, &w->fx.responses);
    CHECK_EQ(w->responded, w->sent);
    list_each_safe (it, &w->requests)
        arena_drop(&request_of(it)->arena);
    step_effects_drop(&w->fx);
    account_unref(w->user);
    accounts_free(w->config.accounts);
    image_unref(w->image, &w->free_list);
    while (free_list_free_some(&w->free_list, 1000))
        ;
    heap_free(w->heap, w->log);
    arena_drop(&w->arena);
    heap_drop(w->state);
    heap_drop(w->heap); /* checks for leaks */
}

static void log_add(struct group_world *w, struct group_log_entry l)
{
    if (w->log_n == w->log_capacity) {
        w->log_capacity = w->log_capacity ? 2 * w->log_capacity : 64;
        w->log = heap_resize(w->heap, w->log, (size_t)w->log_capacity * sizeof(w->log[0]));
    }
    w->log[w->log_n++] = l;
}

/* Appends and applies the step's records and collects its responses, as the coordinator runtime does. */
static void finish_step(struct group_world *w)
{
    struct step_effects *fx = &w->fx;

    for (int i = 0; !w->append && i < fx->records.n; i++)
        log_add(w, (struct group_log_entry){
                       .key = arena_copy(&w->arena, fx->records.v[i].key),
                       .value = arena_copy(&w->arena, fx->records.v[i].value),
                       .owner = arena_copy(&w->arena, owner_of_step_record(&fx->records.v[i])),
                       .producer_id = fx->producer.id});
    w->appends += fx->records.n > 0;
    if (fx->records.n > 0)
        groups_appended(w->groups, fx, w->append, w->now);
    if (fx->tasks.n > 0) {
        CHECK(!w->task);
        w->task = fx->tasks.v[0];
    }
    take_responses(w, &fx->responses);
    list_each (it, &fx->responses_committed)
        request_of(it)->committed = true;
    take_responses(w, &fx->responses_committed);
    each (event, fx->events) {
        const struct slice member = event->n_names > 0 ? event->names[0] : SLICE("");

        (void)snprintf(w->last_event, sizeof(w->last_event), "%s", event->text);
        (void)snprintf(w->last_event_member, sizeof(w->last_event_member), "%.*s", STR(member));
    }
}

static void tick(struct group_world *w)
{
    while (groups_due(w->groups) <= w->now.ms) {
        step_effects_reset(&w->fx);
        groups_tick(w->groups, w->now, &w->fx);
        finish_step(w);
    }
}

void group_world_run(struct group_world *w, int64_t ms)
{
    int64_t end = w->now.ms + ms;

    tick(w);
    while (w->now.ms < end) {
        int64_t next = groups_due(w->groups) < end ? groups_due(w->groups) : end;
        w->now.wall_ms += next - w->now.ms;
        w->now.ms = next;
        tick(w);
    }
}

void group_world_end_task(struct group_world *w, enum err err)
{
    const struct share_task *task = w->task;

    CHECK(task);
    if (task->partitions.n > 0)
        task->results[0] = err;
    w->task = NULL;
    step_effects_reset(&w->fx);
    groups_share_task_done(w->groups, task, w->now, &w->fx);
    finish_step(w);
    tick(w);
}

void group_world_failover(struct group_world *w)
{
    w->task = NULL;
    step_effects_reset(&w->fx);
    groups_close(w->groups, E_NOT_COORDINATOR, &w->fx);
    take_responses(w, &w->fx.responses);
    w->groups = groups_new(w->state, 8, &w->config);
    groups_adopt_image(w->groups, w->image);
    for (int i = 0; i < w->log_n; i++) {
        const struct group_log_entry *l = &w->log[i];

        if (l->what != LOGGED_RECORD)
            groups_transaction_ended(w->groups, l->producer_id, l->what == LOGGED_COMMIT);
        else if (l->producer_id != -1)
            CHECK_OK(groups_replay_pending(w->groups, l->producer_id, l->key, l->value, l->owner));
        else
            CHECK_OK(groups_replay(w->groups, l->key, l->value, l->owner));
    }
    groups_loaded(w->groups, w->now, &w->fx);
}

void group_world_transaction_ended(struct group_world *w, int64_t producer_id, bool commit)
{
    log_add(w, (struct group_log_entry){.producer_id = producer_id,
                                        .what = commit ? LOGGED_COMMIT : LOGGED_ABORT});
    groups_transaction_ended(w->groups, producer_id, commit);
}

void group_world_topic(struct group_world *w, const char *name, int32_t partitions)
{
    group_world_topic_with_id(w, name, (struct uuid){{(uint8_t)name[0]}}, partitions);
}

void group_world_topic_with_id(struct group_world *w, const char *name, struct uuid id, int32_t partitions)
{
    static const int32_t broker = 1;
    static const struct uuid dir = {{1}};
    struct meta_record r = {.type = RECORD_TOPIC, .topic = {.name = SLICE(name), .topic_id = id}};
    struct image *old = w->image;
    const struct image_topic *have = image_topic_by_name(old, SLICE(name));

    w->image = image_draft(old, &w->free_list);
    if (!have)
        image_replay(w->image, &w->free_list, &r);
    for (int32_t i = have ? (int32_t)have->partitions.count : 0; i < partitions; i++) {
        r = (struct meta_record){.type = RECORD_PARTITION,
                                 .partition = {.topic = id,
                                               .index = i,
                                               .leader = 1,
                                               .replicas = {&broker, 1},
                                               .isr = {&broker, 1},
                                               .dirs = {&dir, 1}}};
        image_replay(w->image, &w->free_list, &r);
    }
    w->image->offset++;
    image_seal(w->image);
    groups_adopt_image(w->groups, w->image);
    image_unref(old, &w->free_list);
}

static void replay_metadata(struct group_world *w, struct meta_record r)
{
    struct image *old = w->image;

    w->image = image_draft(old, &w->free_list);
    image_replay(w->image, &w->free_list, &r);
    w->image->offset++;
    image_seal(w->image);
    groups_adopt_image(w->groups, w->image);
    image_unref(old, &w->free_list);
}

static void replay_entry(struct group_world *w, struct NoOpRecord entry)
{
    replay_metadata(w, (struct meta_record){.type = RECORD_NO_OP, .no_op = entry});
}

void group_world_delete_topic(struct group_world *w, const char *name, bool is_undeletable)
{
    const struct uuid id = image_topic_by_name(w->image, SLICE(name))->id;

    if (is_undeletable)
        replay_entry(w, (struct NoOpRecord){.topic_id = id, .deleted_ms = w->now.wall_ms});
    replay_metadata(w, (struct meta_record){.type = RECORD_REMOVE_TOPIC, .remove_topic = {.topic_id = id}});
    groups_topic_deleted(w->groups, SLICE(name), id);
}

void group_world_undelete_topic(struct group_world *w, struct uuid deleted_id, const char *name,
                                struct uuid id)
{
    char text[UUID_TEXT_LEN + 1];

    uuid_text(deleted_id, text);
    group_world_topic_with_id(w, name, id, 2);
    replay_metadata(w, (struct meta_record){
                           .type = RECORD_CONFIG,
                           .config = {.resource_type = CONFIG_TOPIC,
                                      .resource_name = SLICE(name),
                                      .name = SLICE(SETTING_RESTORE_POINT),
                                      .value = SLICE(arena_printf(&w->arena, UNDELETING_POINT "%s", text))}});
    replay_entry(
        w, (struct NoOpRecord){.topic_id = deleted_id, .deleted_ms = w->now.wall_ms, .undeleted_id = id});
}

void group_world_forget_topic(struct group_world *w, struct uuid deleted_id)
{
    const struct slice name = arena_copy(&w->arena, image_deleted_topic(w->image, deleted_id)->name);

    replay_entry(w, (struct NoOpRecord){.topic_id = deleted_id});
    groups_check_deleted_topic(w->groups, name, deleted_id);
}

const struct UndeleteOffsetsResponse_Coordinator *group_world_undelete_offsets(struct group_world *w,
                                                                               struct uuid deleted_id,
                                                                               struct uuid id,
                                                                               size_t max_bytes)
{
    const struct offsets_undeletion in = {.deleted_id = deleted_id, .topic_id = id, .max_bytes = max_bytes};

    w->next_out = proto_new(&UndeleteOffsetsResponse_Coordinator_type, &w->arena, 1);
    return group_world_send(w, API_UndeleteOffsets, 0, &in)->r.out;
}

struct group_request *group_world_send(struct group_world *w, int16_t api, int16_t version, const void *in)
{
    struct group_request *a = arena_alloc(&w->arena, sizeof(*a));

    arena_init(&a->arena, w->heap, SIZE_MAX);
    a->arena.allowance = w->allowance;
    a->r = (struct step_request){.api = api,
                                 .user = w->user,
                                 .version = version,
                                 .client_id = SLICE("client"),
                                 .client_host = SLICE("/127.0.0.1"),
                                 .producer = w->producer,
                                 .connected_ns = w->connected_ns,
                                 .in = in,
                                 .out = proto_new(proto_api(api)->response, &a->arena, 1),
                                 .arena = &a->arena};
    put_be32(a->r.random.b, ++w->ids);
    if (w->next_out)
        a->r.out = w->next_out;
    w->next_out = NULL;
    w->sent++;
    do {
        list_init(&w->fx.again);
        step_effects_reset(&w->fx);
        groups_request(w->groups, &a->r, w->now, &w->fx);
        finish_step(w);
    } while (!list_empty(&w->fx.again));
    tick(w);
    return a;
}

/* ---- Members ---- */

static struct slice text(const char *s)
{
    return s ? SLICE(s) : SLICE_NULL;
}

static struct slice subscription(struct group_world *w, const char *topic)
{
    struct ConsumerProtocolSubscription s;
    struct bytes out;
    struct slice copy;

    proto_defaults(&ConsumerProtocolSubscription_type, &s);
    s.topics.v = &(struct slice){.p = (uint8_t *)topic, .len = strlen(topic)};
    s.topics.n = 1;
    bytes_init(&out, w->heap);
    put_be16(bytes_more(&out, 2), 3);
    CHECK_OK(proto_encode(&ConsumerProtocolSubscription_type, 3, &s, &out, NULL));
    copy = arena_copy(&w->arena, bytes_slice(&out));
    bytes_drop(&out);
    return copy;
}

struct group_request *group_world_join_as(struct group_world *w, struct group_member m)
{
    struct JoinGroupRequest *in = proto_new(&JoinGroupRequest_type, &w->arena, 1);
    int n = 0;

    if (!m.protocols[0])
        m.protocols[0] = "range";
    while (n < 4 && m.protocols[n])
        n++;
    in->group_id = text(m.group ? m.group : "g");
    in->member_id = text(m.id ? m.id : "");
    in->group_instance_id = text(m.instance);
    in->protocol_type = text(m.type ? m.type : "consumer");
    in->session_timeout_ms = m.session_ms ? m.session_ms : 10000;
    in->rebalance_timeout_ms = m.rebalance_ms ? m.rebalance_ms : 30000;
    PROTO_ARRAY_NEW(&w->arena, JoinGroupRequest_JoinGroupRequestProtocol, in->protocols, n);
    for (int i = 0; i < n; i++) {
        in->protocols.v[i].name = text(m.protocols[i]);
        in->protocols.v[i].metadata = subscription(w, m.topic ? m.topic : "t");
    }
    return group_world_send(w, API_JoinGroup, m.version ? m.version : 9, in);
}

const char *joined_member_id(const struct group_request *joined)
{
    struct slice id = GROUP_OUT(joined, JoinGroup)->member_id;

    return arena_str((struct arena *)&joined->arena, id);
}

struct group_request *group_world_join_new(struct group_world *w, const char *group)
{
    struct group_request *first = JOIN(w, .group = group);

    CHECK_EQ(GROUP_OUT(first, JoinGroup)->error_code, err_wire(E_MEMBER_ID_REQUIRED));
    return JOIN(w, .group = group, .id = joined_member_id(first));
}

struct group_request *group_world_sync(struct group_world *w, const char *group,
                                       const struct group_request *joined, const char *assignment)
{
    const struct JoinGroupResponse *j = GROUP_OUT(joined, JoinGroup);
    struct SyncGroupRequest *in = proto_new(&SyncGroupRequest_type, &w->arena, 1);

    CHECK(joined->responded);
    in->group_id = text(group);
    in->member_id = j->member_id;
    in->generation_id = j->generation_id;
    in->protocol_type = j->protocol_type;
    in->protocol_name = j->protocol_name;
    PROTO_ARRAY_NEW(&w->arena, SyncGroupRequest_SyncGroupRequestAssignment, in->assignments, j->members.n);
    for (int i = 0; i < j->members.n; i++) {
        in->assignments.v[i].member_id = j->members.v[i].member_id;
        in->assignments.v[i].assignment = text(assignment);
    }
    return group_world_send(w, API_SyncGroup, 5, in);
}

int16_t group_world_heartbeat(struct group_world *w, const char *group, const char *member,
                              int32_t generation)
{
    struct HeartbeatRequest *in = proto_new(&HeartbeatRequest_type, &w->arena, 1);

    in->group_id = text(group);
    in->member_id = text(member);
    in->generation_id = generation;
    return GROUP_OUT(group_world_send(w, API_Heartbeat, 4, in), Heartbeat)->error_code;
}

void group_world_stable(struct group_world *w, const char *group, struct group_request **joined, int n)
{
    for (int i = 0; i < n; i++)
        joined[i] = group_world_join_new(w, group);
    group_world_run(w, 6000);
    for (int i = 0; i < n; i++)
        (void)group_world_sync(w, group, joined[i], "some partitions");
    CHECK_STR(group_world_state(w, group), "Stable");
}

const char *group_world_state(struct group_world *w, const char *group)
{
    struct DescribeGroupsRequest *in = proto_new(&DescribeGroupsRequest_type, &w->arena, 1);
    struct group_request *a;

    in->groups.v = arena_alloc(&w->arena, sizeof(struct slice));
    in->groups.v[0] = text(group);
    in->groups.n = 1;
    a = group_world_send(w, API_DescribeGroups, 6, in);
    return arena_str(&a->arena, GROUP_OUT(a, DescribeGroups)->groups.v[0].group_state);
}

/* ---- Offsets ---- */

int16_t group_world_commit(struct group_world *w, const char *group, const char *topic, int32_t partition,
                           int64_t offset)
{
    const void *in = BUILD_REQUEST(&w->arena, OffsetCommit, .group = group, .topic = topic,
                                   .partition = partition, .offset = offset);

    return GROUP_OUT(group_world_send(w, API_OffsetCommit, 9, in), OffsetCommit)
        ->topics.v[0]
        .partitions.v[0]
        .error_code;
}

int64_t group_world_committed(struct group_world *w, const char *group, const char *topic, int32_t partition)
{
    struct OffsetFetchRequest *in = proto_new(&OffsetFetchRequest_type, &w->arena, 1);
    struct OffsetFetchRequest_OffsetFetchRequestTopics *t;

    PROTO_ARRAY_NEW(&w->arena, OffsetFetchRequest_OffsetFetchRequestGroup, in->groups, 1);
    in->groups.v[0].group_id = text(group);
    PROTO_ARRAY_NEW(&w->arena, OffsetFetchRequest_OffsetFetchRequestTopics, in->groups.v[0].topics, 1);
    t = &in->groups.v[0].topics.v[0];
    t->name = text(topic);
    t->partition_indexes.v = arena_alloc(&w->arena, sizeof(int32_t));
    t->partition_indexes.v[0] = partition;
    t->partition_indexes.n = 1;
    return GROUP_OUT(group_world_send(w, API_OffsetFetch, 9, in), OffsetFetch)
        ->groups.v[0]
        .topics.v[0]
        .partitions.v[0]
        .committed_offset;
}
