#include "broker/coordinator/group_coordinator.h"
#include "base/check.h"
#include "broker/config/topic_config.h"
#include "broker/coordinator/topic_search.h"
#include <strings.h>

enum {
    MS_PER_MINUTE = 60000,
    RETRY_MS = 1000,          /* after a timer's records couldn't be appended */
    REGEX_REFRESH_MS = 600000 /* how often a subscription's pattern is matched again at least */
};

struct group_coordinator {
    struct disk_loop *disk;
    struct coordinators *partitions;
    struct group_effects fx; /* of the step under way */
    struct list searches;    /* struct searching_call.link; they take turns */
    struct timer search_turn;
};

/* A heartbeat that waits until the topics for its regular expression are found. */
struct searching_call {
    struct list link;
    struct group_call *call;
    int32_t partition;
    struct topic_search search;
};

/* The groups of one partition. */
struct led_groups {
    struct group_coordinator *of;
    struct coordinator *partition;
    struct groups *groups;
    struct timer timer;
    /* struct deleted_topic.link: their committed offsets are still to be removed */
    struct list deleted_topics;
    int64_t deletion_due; /* the next step of that, in ms */
};

struct deleted_topic {
    struct list link;
    struct uuid id;
    struct slice name;
};

static struct group_time time_now(const struct group_coordinator *gc)
{
    return (struct group_time){.ms = loop_now(gc->disk->loop) / NS_PER_MS,
                               .wall_ms = io_wall_ms(gc->disk->node->io)};
}

/* ---- a step: decide, append, apply, wait, answer ---- */

static void call_committed(struct coordinator_wait *w, enum err err)
{
    struct group_call *call = container_of(w, struct group_call, wait);

    if (err)
        group_refuse(&call->request, err);
    call->answered(call); /* may free the call */
}

static void answers_send(struct led_groups *l)
{
    struct group_effects *fx = &l->of->fx;

    while (!list_empty(&fx->answers)) {
        struct group_call *call = container_of(fx->answers.next, struct group_call, request.link);
        list_remove(&call->request.link);
        call->answered(call);
    }
    while (!list_empty(&fx->answers_committed)) {
        struct group_call *call = container_of(fx->answers_committed.next, struct group_call, request.link);
        list_remove(&call->request.link);
        call->wait.done = call_committed;
        coordinator_wait(l->partition, &call->wait);
    }
}

/* Carries out what the core has decided. If the append fails, the core's state is unchanged. */
static enum err step_end(struct led_groups *l, struct group_time now)
{
    struct group_effects *fx = &l->of->fx;
    enum err err = E_OK;

    if (fx->records_n > 0) {
        err = allowance_exceeded(fx->allowance)
                  ? E_UNKNOWN_SERVER_ERROR
                  : coordinator_append_for(l->partition, fx->producer.id, fx->producer.epoch, fx->records,
                                           fx->records_n);
        groups_appended(l->groups, fx, err, now);
    }
    answers_send(l);
    return err;
}

static void timer_renew(struct led_groups *l, int64_t not_before_ms)
{
    int64_t due = groups_due(l->groups);

    if (!list_empty(&l->deleted_topics) && l->deletion_due < due)
        due = l->deletion_due;
    if (due == INT64_MAX)
        timer_stop(&l->timer);
    else
        timer_set(l->of->disk->loop, &l->timer, (due > not_before_ms ? due : not_before_ms) * NS_PER_MS);
}

static void deleted_topic_forget(struct led_groups *l, struct deleted_topic *t)
{
    list_remove(&t->link);
    heap_free(l->of->disk->node->heap, t);
}

/* If it fails, the groups go on, and it is tried again later. */
static void deleted_topic_step(struct led_groups *l, struct deleted_topic *t, struct group_time now)
{
    bool more = groups_topic_deleted(l->groups, t->name, t->id, &l->of->fx);

    if (step_end(l, now))
        l->deletion_due = now.ms + RETRY_MS;
    else if (!more)
        deleted_topic_forget(l, t);
}

/* Makes only one step, so that the loop's other work isn't held up. The timer is due again at once if there
 * is more. */
static void timer_fires(struct timer *timer)
{
    struct led_groups *l = container_of(timer, struct led_groups, timer);
    struct deleted_topic *t = list_first(&l->deleted_topics, struct deleted_topic, link);
    struct group_time now = time_now(l->of);
    enum err err = E_OK;

    group_effects_reset(&l->of->fx);
    if (t && l->deletion_due <= now.ms) {
        deleted_topic_step(l, t, now);
    } else {
        groups_tick(l->groups, now, &l->of->fx);
        err = step_end(l, now);
    }
    timer_renew(l, err ? now.ms + RETRY_MS : now.ms);
}

/* ---- a partition comes and goes ---- */

static int32_t within(int64_t value, int64_t min, int64_t max)
{
    return (int32_t)(value < min ? min : value > max ? max : value);
}

/* A group's own settings replace the broker's defaults, within the broker's bounds. */
static void consumer_config_of(void *arg, struct slice group, struct group_consumer_config *out)
{
    const struct group_coordinator *gc = arg;
    const struct config *c = gc->disk->config;
    const struct image *image = gc->disk->image;
    struct image_configs own = image_configs_of(image, CONFIG_GROUP, group);
    struct heap *heap = gc->disk->node->heap;

    if (!image_configs_next(&own))
        return;
    out->session_timeout_ms = within(group_setting(c, image, group, G_consumer_session_timeout_ms, heap),
                                     config_int(c, C_group_consumer_min_session_timeout_ms),
                                     config_int(c, C_group_consumer_max_session_timeout_ms));
    out->heartbeat_interval_ms =
        within(group_setting(c, image, group, G_consumer_heartbeat_interval_ms, heap),
               config_int(c, C_group_consumer_min_heartbeat_interval_ms),
               config_int(c, C_group_consumer_max_heartbeat_interval_ms));
    out->assignment_interval_ms =
        within(group_setting(c, image, group, G_consumer_assignment_interval_ms, heap),
               config_int(c, C_group_consumer_min_assignment_interval_ms),
               config_int(c, C_group_consumer_max_assignment_interval_ms));
}

static enum err topics_matching(void *arg, const struct image *image, struct slice regex,
                                const struct group_request *by, struct arena *a, struct slice **topics,
                                int32_t *n)
{
    struct group_coordinator *gc = arg;
    const struct group_call *call = container_of(by, const struct group_call, request);
    const struct topic_search *s = call->search;

    if (!image)
        return regex_is_valid(gc->disk->node->heap, regex, REGEX_RE2) ? E_OK : E_INVALID_REGULAR_EXPRESSION;
    if (!s || !slice_eq(s->text, regex))
        return E_BUSY;
    *topics = (struct slice *)(void *)s->found.p;
    *n = (int32_t)(s->found.len / sizeof(**topics));
    return s->err;
}

static struct group_config group_config_of(struct group_coordinator *gc)
{
    const struct config *c = gc->disk->config;
    struct config_list assignors = config_list(c, C_group_consumer_assignors);
    const char *migration = config_str(c, C_group_consumer_migration_policy);
    bool both = strcasecmp(migration, "bidirectional") == 0;
    struct log_config log;

    topic_log_config(c, gc->disk->image, SLICE("__consumer_offsets"), &log);
    return (struct group_config){
        .min_session_timeout_ms = (int32_t)config_int(c, C_group_min_session_timeout_ms),
        .max_session_timeout_ms = (int32_t)config_int(c, C_group_max_session_timeout_ms),
        .initial_rebalance_delay_ms = (int32_t)config_int(c, C_group_initial_rebalance_delay_ms),
        .max_size = (int32_t)config_int(c, C_group_max_size),
        .offset_metadata_max_bytes = (int32_t)config_int(c, C_offset_metadata_max_bytes),
        .offsets_retention_ms = config_int(c, C_offsets_retention_minutes) * MS_PER_MINUTE,
        .offsets_retention_check_ms = config_int(c, C_offsets_retention_check_interval_ms),
        .memory_max = state_memory_max(gc->disk->node->io, STATE_GROUPS),
        .record_max_bytes = (int32_t)log.max_message_bytes,
        .consumer_max_size = (int32_t)config_int(c, C_group_consumer_max_size),
        .upgrade = both || strcasecmp(migration, "upgrade") == 0,
        .downgrade = both || strcasecmp(migration, "downgrade") == 0,
        .consumer_assignors = {assignors.n > 0 ? SLICE(assignors.v[0]) : SLICE_NULL,
                               assignors.n > 1 ? SLICE(assignors.v[1]) : SLICE_NULL},
        .consumer = {.session_timeout_ms = (int32_t)config_int(c, C_group_consumer_session_timeout_ms),
                     .heartbeat_interval_ms = (int32_t)config_int(c, C_group_consumer_heartbeat_interval_ms),
                     .assignment_interval_ms =
                         (int32_t)config_int(c, C_group_consumer_assignment_interval_ms)},
        .regex_refresh_ms = REGEX_REFRESH_MS,
        .topics_matching = topics_matching,
        .consumer_of = consumer_config_of,
        .arg = gc};
}

static void *groups_begin(void *arg, struct coordinator *c)
{
    struct group_coordinator *gc = arg;
    struct led_groups *l = heap_alloc(gc->disk->node->heap, sizeof(*l));
    struct group_config config = group_config_of(gc);
    uint64_t seed;

    io_random(gc->disk->node->io, &seed, sizeof(seed));
    l->of = gc;
    l->partition = c;
    l->groups = groups_new(gc->disk->node->state_memory.groups, seed, &config);
    groups_adopt_image(l->groups, gc->disk->image);
    l->timer.fire = timer_fires;
    list_init(&l->timer.link);
    list_init(&l->deleted_topics);
    return l;
}

static enum err record_replay(void *state, struct slice key, struct slice value)
{
    struct led_groups *l = state;

    return groups_replay(l->groups, key, value);
}

static enum err pending_record_replay(void *state, int64_t producer_id, struct slice key, struct slice value)
{
    struct led_groups *l = state;

    return groups_replay_pending(l->groups, producer_id, key, value);
}

static void transaction_ended(void *state, int64_t producer_id, bool commit)
{
    struct led_groups *l = state;

    groups_transaction_ended(l->groups, producer_id, commit);
}

static void loaded(void *state)
{
    struct led_groups *l = state;

    groups_loaded(l->groups, time_now(l->of));
    timer_renew(l, 0);
}

static void groups_end(void *state)
{
    struct led_groups *l = state;

    timer_stop(&l->timer);
    while (!list_empty(&l->deleted_topics))
        deleted_topic_forget(l, list_first(&l->deleted_topics, struct deleted_topic, link));
    group_effects_reset(&l->of->fx);
    groups_close(l->groups, E_NOT_COORDINATOR, &l->of->fx);
    answers_send(l);
    heap_free(l->of->disk->node->heap, l);
}

static enum codec codec(const struct config *c)
{
    return (enum codec)config_int(c, C_offsets_topic_compression_codec);
}

static const struct coordinator_kind kind = {.topic = "__consumer_offsets",
                                             .load_buffer_size = C_offsets_load_buffer_size,
                                             .commit_timeout = C_offsets_commit_timeout_ms,
                                             .codec = codec,
                                             .begin = groups_begin,
                                             .replay = record_replay,
                                             .replay_pending = pending_record_replay,
                                             .transaction_ended = transaction_ended,
                                             .loaded = loaded,
                                             .end = groups_end};

/* NULL: this loop isn't the partition's coordinator now, and the call has been answered. */
static struct led_groups *led_groups_find(struct group_coordinator *gc, int32_t partition,
                                          struct group_call *call)
{
    struct coordinator *c;
    enum err err = coordinator_find(gc->partitions, partition, &c);

    if (!err)
        return c->state;
    group_refuse(&call->request, err);
    call->answered(call);
    return NULL;
}

static void call_decide(struct led_groups *l, struct group_call *call)
{
    struct group_time now = time_now(l->of);

    group_effects_reset(&l->of->fx);
    groups_request(l->groups, &call->request, now, &l->of->fx);
    if (l->of->fx.no_memory_for.p)
        state_memory_refused(&l->of->disk->node->state_memory, l->of->disk->node->io, l->of->disk->loop,
                             STATE_GROUPS, l->of->fx.no_memory_for);
    (void)step_end(l, now); /* on an error, the requests have been refused */
    timer_renew(l, 0);
}

/* ---- subscriptions by regular expression ---- */

static bool is_visible(const void *arg, struct slice topic)
{
    const struct group_call *call = arg;

    return call->may_describe(call, topic);
}

static void search_end(struct group_coordinator *gc, struct searching_call *s)
{
    struct led_groups *l = led_groups_find(gc, s->partition, s->call);

    if (l && s->search.err == E_NOMEM) {
        group_refuse(&s->call->request, E_COORDINATOR_NOT_AVAILABLE);
        s->call->answered(s->call);
    } else if (l) {
        s->call->search = &s->search;
        s->call->request.matched_earlier = s->search.image_offset != gc->disk->image->offset;
        call_decide(l, s->call);
    }
    topic_search_drop(&s->search);
    heap_free(gc->disk->node->heap, s);
}

static struct searching_call *search_take(struct group_coordinator *gc)
{
    struct searching_call *s = list_first(&gc->searches, struct searching_call, link);

    list_remove(&s->link);
    return s;
}

static void search_step(struct group_coordinator *gc, struct searching_call *s)
{
    if (topic_search_step(&s->search, gc->disk->image, is_visible, s->call))
        search_end(gc, s);
    else
        list_add(&gc->searches, &s->link);
    if (!list_empty(&gc->searches))
        timer_set(gc->disk->loop, &gc->search_turn, loop_now(gc->disk->loop));
}

/* Runs one step of one search, so that many searches don't block the loop. */
static void search_turn_fires(struct timer *timer)
{
    struct group_coordinator *gc = container_of(timer, struct group_coordinator, search_turn);

    search_step(gc, search_take(gc));
}

static void search_start(struct group_coordinator *gc, int32_t partition, struct group_call *call,
                         struct slice regex)
{
    struct searching_call *s = heap_alloc(gc->disk->node->heap, sizeof(*s));

    s->call = call;
    s->partition = partition;
    topic_search_init(&s->search, gc->disk->node->heap, call->request.arena->allowance, regex,
                      gc->disk->image);
    search_step(gc, s);
}

/* ---- the coordinator ---- */

struct group_coordinator *group_coordinator_new(struct disk_loop *disk)
{
    struct group_coordinator *gc = heap_alloc(disk->node->heap, sizeof(*gc));

    gc->disk = disk;
    gc->partitions = coordinators_new(disk, &kind, gc);
    group_effects_init(&gc->fx, disk->node->heap);
    list_init(&gc->searches);
    list_init(&gc->search_turn.link);
    gc->search_turn.fire = search_turn_fires;
    return gc;
}

/* Removes the offsets of a deleted topic. A partition that is loading does so once it is loaded, because its
 * log may still have offsets from before the deletion. */
static void topic_changed(void *arg, const struct image_topic *before, const struct image_topic *after)
{
    struct group_coordinator *gc = arg;

    if (after)
        return;
    coordinators_each(c, gc->partitions)
    {
        struct led_groups *l = c->state;
        struct deleted_topic *t;
        if (!l)
            continue;
        t = heap_alloc(gc->disk->node->heap, sizeof(*t) + before->name.len);
        t->id = before->id;
        t->name = slice_of(t + 1, before->name.len);
        memcpy(t->name.p, before->name.p, before->name.len);
        list_add(&l->deleted_topics, &t->link);
        if (c->phase == COORDINATOR_ACTIVE)
            timer_renew(l, 0);
    }
}

void group_coordinator_adopted(struct group_coordinator *gc, const struct published *old,
                               const struct published *now)
{
    struct image_diff ops = {.topic = topic_changed, .arg = gc};
    struct group_config config = group_config_of(gc);

    coordinators_each(c, gc->partitions)
    {
        struct led_groups *l = c->state;
        if (!l)
            continue;
        groups_adopt_image(l->groups, now->image);
        groups_configure(l->groups, &config);
    }
    coordinators_adopted(gc->partitions, old, now);
    if (old)
        image_diff(old->image, now->image, &ops);
}

void group_coordinator_stop(struct group_coordinator *gc)
{
    coordinators_stop(gc->partitions);
    timer_stop(&gc->search_turn);
    while (!list_empty(&gc->searches))
        search_end(gc, search_take(gc));
}

void group_coordinator_drop(struct group_coordinator *gc)
{
    coordinators_drop(gc->partitions);
    group_effects_drop(&gc->fx);
    heap_free(gc->disk->node->heap, gc);
}

const struct groups *group_coordinator_groups(struct group_coordinator *gc, int32_t partition)
{
    struct coordinator *c;

    return coordinator_find(gc->partitions, partition, &c) ? NULL
                                                           : ((const struct led_groups *)c->state)->groups;
}

/* ---- requests ---- */

void group_coordinator_call(struct group_coordinator *gc, int32_t partition, struct group_call *call)
{
    struct led_groups *l = led_groups_find(gc, partition, call);
    struct slice regex = l ? groups_regex_due(l->groups, &call->request, time_now(gc)) : SLICE_NULL;

    if (regex.len > 0)
        search_start(gc, partition, call, regex);
    else if (l)
        call_decide(l, call);
}

void group_coordinator_end_transaction(struct group_coordinator *gc, int32_t partition,
                                       const struct marker *m, int8_t transaction_version,
                                       struct coordinator_wait *w)
{
    struct coordinator *c;
    enum err err = coordinator_find(gc->partitions, partition, &c);

    if (!err)
        err = coordinator_append_marker(c, m, transaction_version);
    if (err) {
        w->done(w, err);
        return;
    }
    transaction_ended(c->state, m->producer_id, m->commit);
    coordinator_wait(c, w);
}
