/* The group coordinator's entry in the table of coordinator kinds. It wraps the pure core in
 * broker/services/group/: it gives the core its settings and the metadata image, and resolves regular
 * expressions, which may take too long for one step. */
#include "base/call.h"
#include "base/fairness/turns.h"
#include "broker/request/net.h"
#include "broker/services/coordinator/calls.h"
#include "broker/services/coordinator/coordinator.h"
#include "broker/services/group/group.h"
#include "broker/services/group/share_hooks.h"
#include "broker/services/group/topic_search.h"
#include "config/topic_config.h"
#include "metadata/kinds/deleted_topics.h"
#include <strings.h>

enum {
    MS_PER_MINUTE = 60000,
    REGEX_REFRESH_MS = 600000 /* a subscription's regular expression is resolved at least this often */
};

/* State that the group coordinators of one serving loop share. */
struct group_shared {
    struct serving_loop *owner;
    struct share_tasks share_tasks;
    struct turns searches; /* struct searching_call.link; a turn is one step */
    struct timer search_turn;
    /* The finished search of the heartbeat that is being decided, or NULL if there is none. */
    const struct topic_search *finished;
};

/* A heartbeat that waits until the topics for its regular expression are found. */
struct searching_call {
    struct list link;
    struct coordinator_call *call;
    struct topic_search search;
};

/* ---- subscriptions by regular expression ---- */

static bool may_describe(const void *call, struct slice topic)
{
    return coordinator_call_may(call, OP_DESCRIBE, RES_TOPIC, topic);
}

/* Ends a search, and frees it. Without an error, the core now decides the heartbeat, and gets the topics from
 * get_matching_topics(). Otherwise the heartbeat is refused with `err`. */
static void search_end(struct group_shared *shared, struct searching_call *s, enum err err)
{
    if (err) {
        coordinator_call_return(s->call, err);
    } else {
        s->call->request.matched_earlier = s->search.image_offset != shared->owner->image->offset;
        shared->finished = &s->search;
        coordinator_call_decide(s->call);
        shared->finished = NULL;
    }
    topic_search_drop(&s->search);
    heap_free(shared->owner->node->heap, s);
}

static struct searching_call *take_first_search(struct group_shared *shared)
{
    return container_of(turns_take(&shared->searches), struct searching_call, link);
}

static void queue_search(struct group_shared *shared, struct searching_call *s)
{
    turns_add(&shared->searches, request_user_hash(s->call->calls->from), &s->link);
}

/* Runs one step of a search, and charges its time to the client's quota. An unfinished search queues up
 * again, so that the searches of different users take turns. */
static void advance_search(struct group_shared *shared, struct searching_call *s)
{
    const struct serving_loop *owner = shared->owner;
    const int64_t before_ns = loop_spent(owner->loop);
    const bool has_ended = topic_search_step(&s->search, owner->image, may_describe, s->call);

    coordinator_call_use_quota(s->call, before_ns);
    if (has_ended)
        search_end(shared, s, s->search.err == E_NOMEM ? E_COORDINATOR_NOT_AVAILABLE : E_OK);
    else
        queue_search(shared, s);
    if (!turns_empty(&shared->searches))
        timer_set(shared->owner->loop, &shared->search_turn, loop_now(shared->owner->loop));
}

/* Runs one step of one search, so that many searches don't block the loop. */
static void advance_next_search(struct timer *timer)
{
    struct group_shared *shared = container_of(timer, struct group_shared, search_turn);

    advance_search(shared, take_first_search(shared));
}

/* Starts matching topics against a heartbeat's regular expression if that is due. Returns true if the search
 * took over the call. */
static bool search_if_due(struct coordinator *c, struct coordinator_call *call)
{
    struct group_shared *shared = c->shared;
    struct heap *heap = c->owner->node->heap;

    if (shared->finished) /* this is the call of search_end(), which has the result */
        return false;
    const struct slice regex = groups_regex_due(c->core, &call->request, coordinator_now(c));
    if (regex.len == 0)
        return false;
    struct searching_call *s = heap_alloc(heap, sizeof(*s));
    s->call = call;
    topic_search_init(&s->search, heap, call->request.arena->allowance, regex, c->owner->image);
    if (turns_empty(&shared->searches))
        advance_search(shared, s);
    else
        queue_search(shared, s);
    return true;
}

/* Implements group_config.topics_matching. It doesn't search, but hands out the result of the search that
 * search_if_due() has begun for this heartbeat. */
static enum err get_matching_topics(void *arg, const struct image *image, struct slice regex,
                                    const struct step_request *by, struct arena *a, struct slice **topics,
                                    int32_t *n)
{
    struct group_shared *shared = arg;
    const struct topic_search *s = shared->finished;

    if (!image)
        return regex_is_valid(shared->owner->node->heap, regex, REGEX_RE2) ? E_OK
                                                                           : E_INVALID_REGULAR_EXPRESSION;
    if (!s || !slice_eq(s->text, regex))
        return E_PENDING;
    *topics = (struct slice *)(void *)s->found.p;
    *n = (int32_t)(s->found.len / sizeof(**topics));
    return s->err;
}

/* ---- settings and the image ---- */

/* A group's own setting replaces the broker's, within the broker's bounds. */
struct bounded_setting {
    enum config_id group, broker, min, max;
};
#define BOUNDED(protocol, name)                                                                              \
    {                                                                                                        \
        G_##protocol##_##name, C_group_##protocol##_##name, C_group_##protocol##_min_##name,                 \
            C_group_##protocol##_max_##name                                                                  \
    }
#define TIMING(protocol)                                                                                     \
    {                                                                                                        \
        BOUNDED(protocol, session_timeout_ms), BOUNDED(protocol, heartbeat_interval_ms),                     \
            BOUNDED(protocol, assignment_interval_ms)                                                        \
    }

static const struct {
    struct bounded_setting session, heartbeat, assignment;
} TIMINGS[GROUP_PROTOCOLS] = {
    [PROTOCOL_CONSUMER] = TIMING(consumer),
    [PROTOCOL_SHARE] = TIMING(share),
    [PROTOCOL_STREAMS] = TIMING(streams),
};

/* Returns a group's setting, clamped to the broker's bounds, which may have changed since the group got
 * it. */
static int32_t read_bounded(const struct serving_loop *owner, struct slice group, struct bounded_setting id)
{
    const int64_t value = setting_int(settings_of(owner->config, owner->image, group), id.group);
    const int64_t lowest = config_int(owner->config, id.min);
    const int64_t highest = config_int(owner->config, id.max);

    if (value < lowest)
        return (int32_t)lowest;
    return (int32_t)min(value, highest);
}

static void read_group_timing(void *arg, enum group_protocol protocol, struct slice group,
                              struct group_timing *out)
{
    const struct group_shared *shared = arg;
    struct image_configs own = image_configs_of(shared->owner->image, CONFIG_GROUP, group);

    if (!image_configs_next(&own))
        return; /* the group has no settings of its own, so `out` keeps the broker's */
    out->session_timeout_ms = read_bounded(shared->owner, group, TIMINGS[protocol].session);
    out->heartbeat_interval_ms = read_bounded(shared->owner, group, TIMINGS[protocol].heartbeat);
    out->assignment_interval_ms = read_bounded(shared->owner, group, TIMINGS[protocol].assignment);
}

static struct group_timing read_broker_timing(const struct config *c, enum group_protocol protocol)
{
    return (struct group_timing){
        .session_timeout_ms = (int32_t)config_int(c, TIMINGS[protocol].session.broker),
        .heartbeat_interval_ms = (int32_t)config_int(c, TIMINGS[protocol].heartbeat.broker),
        .assignment_interval_ms = (int32_t)config_int(c, TIMINGS[protocol].assignment.broker)};
}

static struct streams_settings read_streams_settings(void *arg, struct slice group, struct arena *a)
{
    const struct group_shared *shared = arg;
    const struct config *c = shared->owner->config;
    const struct settings settings = settings_of(c, shared->owner->image, group);
    struct config_list tags = setting_list(settings, G_streams_rack_aware_assignment_tags, a);
    int64_t standbys = setting_int(settings, G_streams_num_standby_replicas);
    int64_t most = config_int(c, C_group_streams_max_standby_replicas);

    return (struct streams_settings){.standbys = (int32_t)min(standbys, most),
                                     .initial_delay_ms =
                                         (int32_t)setting_int(settings, G_streams_initial_rebalance_delay_ms),
                                     .tags = tags.v,
                                     .tags_n = tags.n};
}

static struct group_config read_group_config(struct group_shared *shared)
{
    const struct config *c = shared->owner->config;
    struct config_list assignors = config_list(c, C_group_consumer_assignors);
    const char *migration = config_str(c, C_group_consumer_migration_policy);
    bool both = strcasecmp(migration, "bidirectional") == 0;
    struct log_config log;

    topic_log_config(c, shared->owner->image, SLICE(group_coordinator.topic), &log);
    return (struct group_config){
        .min_session_timeout_ms = (int32_t)config_int(c, C_group_min_session_timeout_ms),
        .max_session_timeout_ms = (int32_t)config_int(c, C_group_max_session_timeout_ms),
        .initial_rebalance_delay_ms = (int32_t)config_int(c, C_group_initial_rebalance_delay_ms),
        .max_size = (int32_t)config_int(c, C_group_max_size),
        .offset_metadata_max_bytes = (int32_t)config_int(c, C_offset_metadata_max_bytes),
        .offsets_retention_ms = config_int(c, C_offsets_retention_minutes) * MS_PER_MINUTE,
        .offsets_retention_check_ms = config_int(c, C_offsets_retention_check_interval_ms),
        .accounts = shared->owner->node->accounts,
        .new_id_max_bytes = (size_t)config_int(c, C_max_new_id_bytes),
        .request_max = (size_t)net_memory(shared->owner->node->net_shared).request_max,
        .memory_max = state_memory_max(shared->owner->node->io, STATE_GROUPS),
        .record_max_bytes = (int32_t)log.max_message_bytes,
        .consumer_max_size = (int32_t)config_int(c, C_group_consumer_max_size),
        .upgrade = both || strcasecmp(migration, "upgrade") == 0,
        .downgrade = both || strcasecmp(migration, "downgrade") == 0,
        .consumer_assignors = {assignors.n > 0 ? SLICE(assignors.v[0]) : SLICE_NULL,
                               assignors.n > 1 ? SLICE(assignors.v[1]) : SLICE_NULL},
        .timing = {read_broker_timing(c, PROTOCOL_CONSUMER), read_broker_timing(c, PROTOCOL_SHARE),
                   read_broker_timing(c, PROTOCOL_STREAMS)},
        .share_max_size = (int32_t)config_int(c, C_group_share_max_size),
        .regex_refresh_ms = REGEX_REFRESH_MS,
        .topics_matching = get_matching_topics,
        .timing_of = read_group_timing,
        .streams_max_size = (int32_t)config_int(c, C_group_streams_max_size),
        .streams_settings_of = read_streams_settings,
        .arg = shared};
}

static enum codec offsets_topic_codec(const struct config *c)
{
    return (enum codec)config_int(c, C_offsets_topic_compression_codec);
}

/* Has the groups' offsets for a topic deleted when the topic is deleted, which is when `after` is NULL. */
static void on_topic_changed(void *arg, const struct image_topic *before, const struct image_topic *after)
{
    struct group_shared *shared = arg;

    if (after)
        return;
    coordinators_each(c, shared->owner, &group_coordinator)
        groups_topic_deleted(c->core, before->name, before->id);
}

static void on_deleted_topic_changed(void *arg, const struct image_deleted_topic *before,
                                     const struct image_deleted_topic *after)
{
    struct group_shared *shared = arg;
    const struct image_deleted_topic *topic = after ? after : before;

    coordinators_each(c, shared->owner, &group_coordinator)
        groups_check_deleted_topic(c->core, topic->name, topic->id);
}

static void on_new_image(void *arg, const struct published *old, const struct published *now)
{
    struct group_shared *shared = arg;
    struct image_diff ops = {
        .topic = on_topic_changed, .deleted_topic = on_deleted_topic_changed, .arg = shared};
    struct group_config config = read_group_config(shared);

    coordinators_each(c, shared->owner, &group_coordinator)
    {
        groups_adopt_image(c->core, now->image);
        groups_configure(c->core, &config);
    }
    if (old)
        image_diff(old->image, now->image, &ops);
}

/* ---- the coordinator kind ---- */

static void *open_groups(struct coordinator *c, uint64_t seed)
{
    struct group_config config = read_group_config(c->shared);
    struct groups *gs = groups_new(c->owner->node->state_memory.groups, seed, &config);

    groups_adopt_image(gs, c->owner->image);
    return gs;
}

static void *shared_new(struct serving_loop *owner)
{
    struct group_shared *shared = heap_alloc(owner->node->heap, sizeof(*shared));

    shared->owner = owner;
    list_init(&shared->share_tasks.running);
    turns_init(&shared->searches, owner->node->heap);
    list_init(&shared->search_turn.link);
    shared->search_turn.fire = advance_next_search;
    return shared;
}

static void start_task(struct coordinator *c, const void *task)
{
    share_task_start(&((struct group_shared *)c->shared)->share_tasks, c, task);
}

static void cancel_tasks(struct coordinator *c)
{
    share_tasks_cancel(&((struct group_shared *)c->shared)->share_tasks, c);
}

static void stop_searches(void *arg, struct msg *call)
{
    struct group_shared *shared = arg;

    timer_stop(&shared->search_turn);
    while (!turns_empty(&shared->searches))
        search_end(shared, take_first_search(shared), E_NOT_COORDINATOR);
    loop_return(call);
}

static void shared_drop(void *arg)
{
    struct group_shared *shared = arg;

    turns_drop(&shared->searches);
    heap_free(shared->owner->node->heap, shared);
}

const struct coordinator_kind group_coordinator = {
    .topic = "__consumer_offsets",
    .load_buffer_size = C_offsets_load_buffer_size,
    .commit_timeout = C_offsets_commit_timeout_ms,
    .codec = offsets_topic_codec,
    .memory = STATE_GROUPS,

    .open = open_groups,
    .replay = groups_replay,
    .loaded = groups_loaded,
    .request = groups_request,
    .due = groups_due,
    .tick = groups_tick,
    .appended = groups_appended,
    .refuse = group_refuse,
    .close = groups_close,
    .replay_pending = groups_replay_pending,
    .transaction_ended = groups_transaction_ended,

    .shared_new = shared_new,
    .adopted = on_new_image,
    .defer = search_if_due,
    .start_task = start_task,
    .cancel_tasks = cancel_tasks,
    .stop = stop_searches,
    .shared_drop = shared_drop,
};
