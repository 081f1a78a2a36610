/* Chooses the topics of a restore, adapts their settings to the cluster, and creates them. */
#include "base/text/properties.h"
#include "bucket/restore/internal.h"
#include "metadata/kinds/tiers.h"
#include "metadata/topic_name.h"
#include "proto/schema/RestoreMetadata.h"
#include <stdlib.h>

enum { REQUEST_PARTITIONS = 5000 }; /* in one request to the controller, unless a single topic has more */

/* ---- requests ---- */

/* Takes over what the controller reports of the cluster's topic with the name of `t`. */
static void note_topic_state(struct restore *r, struct restored_topic *t,
                             const struct RestoreMetadataResponse_Topic *now)
{
    const bool is_ours = slice_eq(now->point, r->label) && now->leaders.n >= t->wanted.num_partitions;
    const bool was_ours = t->state == TOPIC_RESTORING && uuid_eq(t->wanted.topic_id, now->topic_id);

    if (uuid_is_zero(now->topic_id))
        t->state = TOPIC_MISSING;
    else
        t->state = is_ours ? TOPIC_RESTORING : TOPIC_OTHER;
    t->wanted.topic_id = now->topic_id;
    t->has_old_epoch = now->leader_epoch >= RESTORE_LOST_EPOCHS;
    if (now->refusal.p)
        restore_fail_topic(r, t, E_INVALID_REQUEST, "The controller refuses to create the topic: %.*s",
                           STR(now->refusal));
    if (is_ours)
        t->is_tiered = now->is_tiered;
    if (is_ours && now->is_damaged && !r->o.skips_damaged)
        restore_fail_topic(
            r, t, E_INVALID_REQUEST,
            "This restore has skipped lost records, so it continues only with --skip-damaged.");
    for (int i = 0; i < t->wanted.num_partitions; i++) {
        t->partitions[i].leader = i < now->leaders.n ? now->leaders.v[i] : -1;
        if (is_ours && !was_ours) /* the topic may have been deleted, and created again by another command */
            t->partitions[i].is_complete = false;
    }
}

/* Returns how many of the `n_left` topics `v` go into the next request. A request that creates topics names
 * one owner for all of them. */
static int count_for_request(struct restored_topic *const *v, int n_left, enum restore_action action)
{
    int n_partitions = v[0]->wanted.num_partitions;
    int n = 1;

    for (; n < min(n_left, RESTORE_ITEMS_MAX); n++) {
        const bool needs_other_owner =
            action == RESTORE_CREATE && !slice_eq(v[n]->saved->owner, v[0]->saved->owner);

        n_partitions += v[n]->wanted.num_partitions;
        if (n_partitions > REQUEST_PARTITIONS || needs_other_owner)
            break;
    }
    return n;
}

/* Returns the stage to which an action belongs. The controller ignores a request of a stage that is over. */
static enum restore_stage stage_of_action(enum restore_action action)
{
    if (action == RESTORE_DESCRIBE)
        return RESTORE_NOT_BEGUN;
    return action == RESTORE_CREATE ? RESTORE_CREATING : RESTORE_OPENING;
}

bool restore_change_topics(struct restore *r, struct topic_list topics, enum restore_action action)
{
    for (int from = 0; from < topics.n;) {
        const int n = count_for_request(topics.v + from, topics.n - from, action);
        struct RestoreMetadataRequest in = {.stage = (int8_t)stage_of_action(action),
                                            .action = (int8_t)action,
                                            .leader_epoch = r->leader_epoch,
                                            .owner = topics.v[from]->saved->owner};

        arena_reset(&r->scratch);
        PROTO_ARRAY_NEW(&r->scratch, RestoreMetadataRequest_Topic, in.topics, n);
        for (int i = 0; i < n; i++)
            in.topics.v[i] = topics.v[from + i]->wanted;
        const struct RestoreMetadataResponse *out = restore_ask_controller(r, in);
        if (!out)
            return false;
        for (int i = 0; i < n; i++)
            note_topic_state(r, topics.v[from + i], &out->topics.v[i]);
        from += n;
    }
    return !r->err;
}

bool restore_update_topics(struct restore *r)
{
    return restore_change_topics(r, r->watched, RESTORE_DESCRIBE);
}

/* Returns true if the cluster has another topic with the name of `t`. Once topics have begun to open, an open
 * topic may also be the restored one. Only its high leader epoch then tells it from a topic that was there
 * before. */
static bool is_name_taken(const struct restore *r, const struct restored_topic *t)
{
    const bool may_have_opened = r->stage > RESTORE_CREATING && t->has_old_epoch;

    return t->state == TOPIC_OTHER && !may_have_opened;
}

/* Returns true if the name of `t` is taken by an empty _schemas, which a registry creates by itself. While
 * the restore looks at that topic, another command may replace it. The look is then repeated for the new
 * topic. */
static bool is_taken_by_empty_registry(struct restore *r, const struct restored_topic *t)
{
    struct uuid seen = {0};

    while (!r->err && is_name_taken(r, t) && !uuid_eq(seen, t->wanted.topic_id)) {
        seen = t->wanted.topic_id;
        if (restore_is_empty_registry(r, t))
            return true;
    }
    return false;
}

const struct restored_topic *restore_check_names(struct restore *r)
{
    const struct restored_topic *registry = NULL;

    for (int i = 0; i < r->topics.n && !r->err; i++) {
        struct restored_topic *t = r->topics.v[i];
        const bool is_empty = is_taken_by_empty_registry(r, t);

        if (is_empty && r->stage <= RESTORE_CREATING)
            registry = t;
        else if (is_name_taken(r, t))
            restore_fail_topic(r, t, E_TOPIC_ALREADY_EXISTS,
                               "The topic %.*s exists, and a restore overwrites no topic.%s",
                               STR(t->wanted.name), r->o.topic ? " Choose another name with --as." : "");
    }
    return r->err ? NULL : registry;
}

/* Returns true if _schemas still has to be created, for example because another command has just deleted the
 * empty one. */
static bool lacks_registry(const struct restore *r)
{
    const struct restored_topic *t = restore_find_topic(r, SLICE(REGISTRY_TOPIC));

    if (!t || t->failure)
        return false;
    return t->state == TOPIC_MISSING && r->stage <= RESTORE_CREATING;
}

/* All topics are created, even those that this command won't fill, so that no client can create one of them.
 * An empty _schemas is deleted first. The registry's clients may create it again at once, so that may take
 * several attempts. */
bool restore_create_topics(struct restore *r)
{
    enum { ATTEMPTS = 20 };

    restore_begin_step(r, "Creating topics", 0);
    for (int attempt = 0; restore_change_topics(r, r->topics, RESTORE_CREATE); attempt++) {
        const struct restored_topic *empty_registry = restore_check_names(r);
        const bool is_done = !empty_registry && !lacks_registry(r);

        if (r->err || is_done)
            break;
        if (attempt == ATTEMPTS)
            return restore_fail(r, E_TOPIC_ALREADY_EXISTS,
                                "The registry's clients keep creating " REGISTRY_TOPIC ". Stop them.");
        if (empty_registry && !restore_remove_empty_registry(r, empty_registry))
            break;
    }
    return !r->err;
}

/* ---- settings ---- */

/* One sentence of the plan, and the topics to which it applies. */
struct remark {
    const char *text;
    struct topic_list topics;
};

/* The state of restore_plan_topics(). */
struct planner {
    struct restore *r;
    /* The brokers' defaults for topic settings, in the restore point and in the target cluster. */
    struct properties old_defaults, new_defaults;
    VECTOR(struct remark) remarks;
    bool is_silent; /* the current topic needn't be created, so it gets no remarks */
};

/* Notes that `text` applies to the topic. Topics with the same text share one sentence of the plan. */
static void add_remark(struct planner *p, struct restored_topic *t, const char *text)
{
    struct arena *a = &p->r->arena;
    int i = 0;

    if (p->is_silent)
        return;
    while (i < p->remarks.n && strcmp(p->remarks.v[i].text, text) != 0)
        i++;
    if (i == p->remarks.n)
        *vector_add(a, &p->remarks) = (struct remark){.text = arena_str(a, SLICE(text))};
    *vector_add(a, &p->remarks.v[i].topics) = t;
}

/* Returns the value that a setting of the topic had in the old cluster: the topic's own value, or else the
 * old brokers' default, or else "". */
static struct slice old_value(const struct planner *p, const struct restored_topic *t, const char *name)
{
    const struct slice own = image_config(p->r->image, CONFIG_TOPIC, t->saved->name, name);
    const char *preset = properties_get(&p->old_defaults, name) ?: "";

    return own.p ? slice_trim(own) : SLICE(preset);
}

/* Returns true if retention may delete some of the topic's records as soon as the topic opens. */
static bool has_expired_records(const struct planner *p, const struct restored_topic *t)
{
    int64_t ms;

    if (!slice_int(old_value(p, t, "retention.ms"), 0, INT64_MAX, &ms) ||
        !strstr(arena_str(&p->r->scratch, old_value(p, t, "cleanup.policy")), "delete"))
        return false;
    const int64_t limit = io_wall_ms(p->r->o.io) - ms;
    for (int32_t i = 0; i < t->wanted.num_partitions; i++)
        if (t->partitions[i].oldest_ms >= 0 && t->partitions[i].oldest_ms < limit)
            return true;
    return false;
}

/* Returns true if the topic has used the old brokers' default `old`, and would get another default in the
 * target cluster. */
static bool loses_default(const struct planner *p, const struct restored_topic *t, const struct property *old)
{
    const char *new_value = properties_get(&p->new_defaults, old->name);
    const char *of_brokers = arena_printf(&p->r->scratch, "log.%s", old->name);
    const char *of_cleaner = arena_printf(&p->r->scratch, "log.cleaner.%s", old->name);
    const struct image *image = p->r->image;

    if (!new_value || strcmp(new_value, old->value) == 0)
        return false;
    if (image_config(image, CONFIG_TOPIC, t->saved->name, old->name).p)
        return false;
    if (p->r->o.topic)
        return true;

    /* The restore of a whole cluster brings back the cluster-wide settings, and with them such a default. */
    const bool was_cluster_wide = image_config(image, CONFIG_BROKER, SLICE(""), of_brokers).p ||
                                  image_config(image, CONFIG_BROKER, SLICE(""), of_cleaner).p;
    return !was_cluster_wide;
}

/* Returns the value that the topic's own setting `c` gets in the target cluster, or a null slice if the
 * setting is left out. */
static struct slice adapt_setting(struct planner *p, struct restored_topic *t, const struct image_config *c)
{
    const enum config_id id = config_find(CONFIG_TOPIC, c->name);
    struct restore *r = p->r;
    int64_t n;

    /* CONFIG_COUNT is a setting that weir doesn't know. The lists of throttled replicas name the old
     * brokers. */
    if (id == CONFIG_COUNT || id == T_leader_replication_throttled_replicas ||
        id == T_follower_replication_throttled_replicas) {
        add_remark(p, t, arena_printf(&r->scratch, "The setting %.*s is left out", STR(c->name)));
        return SLICE_NULL;
    }
    if (id == T_remote_storage_enable && slice_is_true(c->value) && !t->is_tiered) {
        add_remark(p, t, "This cluster has no tiered storage, so all records go to the brokers' disks");
        return SLICE_NULL;
    }
    /* With more required replicas than brokers, the topic would accept no records. */
    if (id == T_min_insync_replicas && slice_int(slice_trim(c->value), r->n_brokers + 1, INT32_MAX, &n)) {
        const char *value = arena_printf(&r->arena, "%d", r->n_brokers);

        add_remark(p, t, arena_printf(&r->scratch, SETTING_MIN_ISR " is lowered to %s", value));
        return SLICE(value);
    }
    return c->value;
}

/* Sets the settings with which the topic is created. If two entries have the same name, the controller takes
 * the last. */
static void plan_topic_settings(struct planner *p, struct restored_topic *t)
{
    typedef struct RestoreMetadataRequest_Config entry;
    struct restore *r = p->r;
    struct image_configs it = image_configs_of(r->image, CONFIG_TOPIC, t->saved->name);
    VECTOR(entry) all = {0};

    for (const struct image_config *c; (c = image_configs_next(&it));) {
        const struct slice value = adapt_setting(p, t, c);

        if (value.p)
            *vector_add(&r->arena, &all) = (entry){c->name, value};
    }
    each (old, p->old_defaults) {
        if (!loses_default(p, t, old))
            continue;
        *vector_add(&r->arena, &all) = (entry){SLICE(old->name), SLICE(old->value)};
        add_remark(p, t,
                   arena_printf(&r->scratch, "The old brokers' default %s=%s becomes a setting of the topic",
                                old->name, old->value));
    }
    if (has_expired_records(p, t)) {
        if (r->o.keeps_expired) {
            *vector_add(&r->arena, &all) = (entry){SLICE("retention.ms"), SLICE("-1")};
            /* With remote.log.copy.disable, both retentions must be equal. Otherwise the controller would
             * refuse every later change of the topic's settings. */
            if (slice_is_true(old_value(p, t, "remote.log.copy.disable")))
                *vector_add(&r->arena, &all) = (entry){SLICE("local.retention.ms"), SLICE("-1")};
            add_remark(p, t, "retention.ms becomes -1, to keep expired records");
        } else {
            add_remark(p, t,
                       "Records older than retention.ms will soon be deleted, unless you add --keep-expired");
        }
    }
    t->wanted.configs.v = all.v;
    t->wanted.configs.n = all.n;
}

/* ---- the plan ---- */

struct restored_partition *restore_find_partitions(struct restore *r, const struct image_topic *saved)
{
    struct restored_partition *v =
        arena_array(&r->arena, struct restored_partition, saved->partitions.count + 1);

    for (int32_t i = 0; i < (int32_t)saved->partitions.count; i++) {
        const struct point_partition *found = point_find_partition(&r->point, saved->id, i);

        v[i] = (struct restored_partition){.saved = {.topic = saved->id, .index = i},
                                           .index_in_point = -1,
                                           .oldest_ms = -1,
                                           .queue.heap = r->heap};
        if (!found)
            continue;
        v[i].saved = *found;
        v[i].index_in_point = (int)(found - r->point.partitions.v);
    }
    return v;
}

static int compare_saved_name(const void *name, const void *topic)
{
    return slice_cmp(*(const struct slice *)name, (*(struct restored_topic *const *)topic)->saved->name);
}

struct restored_topic *restore_find_topic(const struct restore *r, struct slice saved_name)
{
    if (r->topics.n == 0)
        return NULL;
    struct restored_topic **found =
        bsearch(&saved_name, r->topics.v, (size_t)r->topics.n, sizeof(r->topics.v[0]), compare_saved_name);
    return found ? *found : NULL;
}

static int compare_topics(const void *a, const void *b)
{
    return compare_saved_name(&(*(struct restored_topic *const *)a)->saved->name, b);
}

void restore_add_partitions(struct restore *r, struct restored_topic *t, struct partition_list *to)
{
    for (int32_t i = 0; i < t->wanted.num_partitions; i++)
        *vector_add(&r->arena, to) = &t->partitions[i];
}

/* Returns whether and how urgently the operator wants the topic. Records are of no use without their schemas,
 * so each command begins with _schemas, unless that topic is excluded. */
static enum restore_wish find_wish(const struct restore *r, struct slice name)
{
    enum restore_wish wish = RESTORE_WANTED;

    if (r->o.host.wish_for && !r->o.topic)
        wish = r->o.host.wish_for(r->o.host.arg, name);
    return slice_is(name, REGISTRY_TOPIC) && wish != RESTORE_EXCLUDED ? RESTORE_URGENT : wish;
}

/* Returns true if the topic was closed for a restore when the point was written. The point then has none of
 * its records. */
static bool was_being_restored(const struct restore *r, const struct image_topic *saved)
{
    return image_config(r->image, CONFIG_TOPIC, saved->name, SETTING_RESTORE_POINT).len > 0;
}

/* Adds a topic of the point to r->topics. All restored partitions begin with the same leader epoch,
 * r->leader_epoch, which must be above every epoch that a client may remember. */
static void add_topic(struct restore *r, const struct image_topic *saved)
{
    struct restored_topic *t = arena_alloc(&r->arena, sizeof(*t));

    *vector_add(&r->arena, &r->topics) = t;
    *t = (struct restored_topic){.saved = saved,
                                 .wanted = {.name = r->o.topic ? SLICE(r->o.new_name) : saved->name,
                                            .num_partitions = (int32_t)saved->partitions.count},
                                 .partitions = restore_find_partitions(r, saved),
                                 .wish = find_wish(r, saved->name)};
    for (int32_t i = 0; i < t->wanted.num_partitions; i++) {
        const int32_t epoch =
            min(image_partition(saved, i)->leader_epoch, PARTITION_EPOCH_MAX - RESTORE_LOST_EPOCHS);

        t->partitions[i].topic = t;
        r->leader_epoch = max(r->leader_epoch, epoch + RESTORE_LOST_EPOCHS);
    }
}

static bool is_part_of_restore(const struct restore *r, const struct image_topic *saved)
{
    if (r->o.topic && !slice_is(saved->name, r->o.topic))
        return false;
    return !topic_is_internal(saved->name) && saved->partitions.count > 0 && !was_being_restored(r, saved);
}

void restore_list_topics(struct restore *r)
{
    struct image_topics it = image_topics_from(r->image, SLICE_NULL);

    r->topics.n = 0;
    for (const struct image_topic *saved; (saved = image_topics_next(&it));)
        if (is_part_of_restore(r, saved))
            add_topic(r, saved);
    if (r->topics.n > 1)
        qsort(r->topics.v, (size_t)r->topics.n, sizeof(r->topics.v[0]), compare_topics);
    r->watched = r->topics;
}

static void note_unrestorable_topics(struct restore *r)
{
    struct image_topics it = image_topics_from(r->image, SLICE_NULL);

    if (r->o.topic)
        return;
    for (const struct image_topic *saved; (saved = image_topics_next(&it));)
        if (was_being_restored(r, saved))
            restore_note(r, "The point lacks the topic %.*s, which was itself being restored.",
                         STR(saved->name));
}

/* Adds the topic to the plan's totals. Tiered records go to the brokers' disks if the topic won't be tiered
 * in the target cluster. */
static void count_topic(struct restore *r, struct restored_topic *t)
{
    for (int32_t i = 0; i < t->wanted.num_partitions; i++) {
        const struct restored_partition *p = &t->partitions[i];

        t->local_bytes += p->saved.bytes;
        if (t->is_tiered)
            t->tiered_bytes += p->tiered_bytes;
        else
            t->local_bytes += p->tiered_bytes;
    }
    r->plan.topics++;
    r->plan.partitions += t->wanted.num_partitions;
    r->plan.local_bytes += t->local_bytes;
    r->plan.tiered_bytes += t->tiered_bytes;
}

/* Decides the replication factor and the settings with which the topic is created. That is also done for a
 * topic that exists, because the operator may delete that topic before agreeing to the plan. */
static void plan_creation(struct planner *p, struct restored_topic *t)
{
    const struct image_partition *first = image_partition(t->saved, 0);
    const int factor = max(first->n_replicas - first->n_adding, 1); /* without those that a move was adding */
    struct restore *r = p->r;

    t->wanted.replication_factor = (int16_t)min(factor, r->n_brokers);
    p->is_silent = t->was_begun || t->err == E_TOPIC_ALREADY_EXISTS || r->stage > RESTORE_CREATING;
    if (factor > r->n_brokers)
        add_remark(p, t, arena_printf(&r->scratch, "The replication factor is lowered to %d", r->n_brokers));
    if (slice_is_caseless(old_value(p, t, "backup.enable"), "false"))
        add_remark(p, t,
                   topic_is_tiered(r->image, t->saved->name)
                       ? "With backup.enable=false, the point has only tiered records"
                       : "With backup.enable=false, the point has no records");
    plan_topic_settings(p, t);
}

/* Decides whether this command fills the topic. A topic with a lost object fails at once, unless an earlier
 * command has begun it. That command may have restored the object's records before the object was lost. */
static void choose_topic(struct planner *p, struct restored_topic *t)
{
    struct restore *r = p->r;
    const bool is_to_do = r->stage <= RESTORE_CREATING || t->state == TOPIC_RESTORING;

    t->was_begun = t->state == TOPIC_RESTORING;
    if (!t->was_begun)
        t->is_tiered = r->can_tier && topic_is_tiered(r->image, t->saved->name);
    if (is_to_do && t->lost_object && !t->was_begun)
        restore_fail_topic(r, t, E_NOENT, "%s", t->lost_object);
    if (is_to_do && !is_chosen(t) && t->err != E_TOPIC_ALREADY_EXISTS)
        add_remark(p, t, "These topics aren't chosen, and stay closed");
    t->is_planned = is_to_do && is_chosen(t) && !t->failure;
}

bool restore_plan_topics(struct restore *r)
{
    struct partition_list planned = {0};
    struct planner p = {.r = r};

    properties_parse(&r->arena, r->point.topic_defaults, &p.old_defaults);
    properties_parse(&r->arena, r->topic_defaults, &p.new_defaults);
    note_unrestorable_topics(r);
    restore_note_interrupted_restore(r);
    if (restore_update_topics(r) && restore_check_names(r))
        restore_note(r, "The empty topic " REGISTRY_TOPIC " of this cluster is replaced.");
    each_value (t, r->topics) {
        choose_topic(&p, t);
        if (t->is_planned)
            restore_add_partitions(r, t, &planned);
    }
    if (r->err || !restore_find_losses(r, planned) || !restore_plan_tiers(r))
        return false;
    for (int i = 0; i < r->topics.n && !r->err; i++) {
        struct restored_topic *t = r->topics.v[i];

        arena_reset(&r->scratch);
        if (t->is_planned && restore_plan_schemas(r, t) && !t->failure)
            count_topic(r, t);
        plan_creation(&p, t);
    }
    each (remark, p.remarks)
        restore_note(r, "%s: %s.", remark->text, restore_list_names(r, &remark->topics));
    return !r->err;
}
