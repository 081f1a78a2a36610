/* Chooses the topics of a restore, adapts their settings to the cluster, and creates them. */
#include "base/text/properties.h"
#include "bucket/restore/internal.h"
#include "metadata/kinds/tiers.h"
#include "metadata/topic_name.h"
#include "proto/schema/RestoreMetadata.h"
#include <stdlib.h>

enum { REQUEST_PARTITIONS = 5000 };

/* ---- requests ---- */

static void note_topic_state(struct restore *r, struct restored_topic *t,
                             const struct RestoreMetadataResponse_Topic *now)
{
    const bool is_ours = slice_eq(now->point, r->label) && now->leaders.n >= t->wanted.num_partitions;
    const bool was_ours = t->state == TOPIC_RESTORING && uuid_eq(t->wanted.topic_id, now->topic_id);

    t->state = uuid_is_zero(now->topic_id) ? TOPIC_MISSING : is_ours ? TOPIC_RESTORING : TOPIC_OTHER;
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
        if (is_ours && !was_ours) /* it may have been deleted, and created again by another tool */
            t->partitions[i].is_complete = false;
    }
}

/* Returns how many of the topics one request takes. */
static int count_for_request(struct restored_topic *const *v, int left, enum restore_action action)
{
    int n = 1;

    for (int partitions = v[0]->wanted.num_partitions; n < at_most(left, RESTORE_ITEMS_MAX); n++) {
        partitions += v[n]->wanted.num_partitions;
        if (partitions > REQUEST_PARTITIONS ||
            (action == RESTORE_CREATE && !slice_eq(v[n]->saved->owner, v[0]->saved->owner)))
            break;
    }
    return n;
}

bool restore_change_topics(struct restore *r, struct topic_list topics, enum restore_action action)
{
    const enum restore_stage stage = action == RESTORE_DESCRIBE ? RESTORE_NOT_BEGUN
                                     : action == RESTORE_CREATE ? RESTORE_CREATING
                                                                : RESTORE_OPENING;

    for (int from = 0, n; from < topics.n; from += n) {
        struct RestoreMetadataRequest in = {.stage = (int8_t)stage,
                                            .action = (int8_t)action,
                                            .leader_epoch = r->leader_epoch,
                                            .owner = topics.v[from]->saved->owner};
        const struct RestoreMetadataResponse *out;

        arena_reset(&r->scratch);
        n = count_for_request(topics.v + from, topics.n - from, action);
        PROTO_ARRAY_NEW(&r->scratch, RestoreMetadataRequest_Topic, in.topics, n);
        for (int i = 0; i < n; i++)
            in.topics.v[i] = topics.v[from + i]->wanted;
        if (!(out = restore_ask_controller(r, in)))
            return false;
        for (int i = 0; i < n; i++)
            note_topic_state(r, topics.v[from + i], &out->topics.v[i]);
    }
    return !r->err;
}

bool restore_update_topics(struct restore *r)
{
    return restore_change_topics(r, r->watched, RESTORE_DESCRIBE);
}

/* Once topics open, only its leader epoch tells a restored topic from one that was there before. */
static bool is_name_taken(const struct restore *r, const struct restored_topic *t)
{
    return t->state == TOPIC_OTHER && (r->stage <= RESTORE_CREATING || !t->has_old_epoch);
}

/* A registry creates _schemas by itself. Looking at that topic may show that another command has just
 * replaced it. */
const struct restored_topic *restore_check_names(struct restore *r)
{
    const struct restored_topic *registry = NULL;

    for (int i = 0; i < r->topics.n && !r->err; i++) {
        struct restored_topic *t = r->topics.v[i];
        bool is_empty = false;

        for (struct uuid seen = {0};
             !is_empty && is_name_taken(r, t) && !uuid_eq(seen, t->wanted.topic_id) && !r->err;) {
            seen = t->wanted.topic_id;
            is_empty = restore_is_empty_registry(r, t);
        }
        if (is_empty && r->stage <= RESTORE_CREATING)
            registry = t;
        else if (is_name_taken(r, t))
            restore_fail_topic(r, t, E_TOPIC_ALREADY_EXISTS,
                               "The topic %.*s exists, and a restore overwrites no topic.%s",
                               STR(t->wanted.name), r->o.topic ? " Choose another name with --as." : "");
    }
    return r->err ? NULL : registry;
}

static bool lacks_registry(const struct restore *r)
{
    const struct restored_topic *t = restore_find_topic(r, SLICE(REGISTRY_TOPIC));

    return t && t->state == TOPIC_MISSING && !t->failure && r->stage <= RESTORE_CREATING;
}

/* All topics are created, also those that this command won't fill, so that no client creates one of them. */
bool restore_create_topics(struct restore *r)
{
    enum { ATTEMPTS = 20 };

    restore_begin_step(r, "Creating topics", 0);
    for (int i = 0; restore_change_topics(r, r->topics, RESTORE_CREATE); i++) {
        const struct restored_topic *empty = restore_check_names(r);

        if (r->err || (!empty && !lacks_registry(r)))
            break;
        if (i == ATTEMPTS)
            return restore_fail(r, E_TOPIC_ALREADY_EXISTS,
                                "The registry's clients keep creating " REGISTRY_TOPIC ". Stop them.");
        if (empty && !restore_remove_empty_registry(r, empty))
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

struct planner {
    struct restore *r;
    struct properties old_defaults, new_defaults;
    VECTOR(struct remark) remarks;
    bool is_silent; /* about the current topic, which needn't be created */
};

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

static struct slice old_value(const struct planner *p, const struct restored_topic *t, const char *name)
{
    const struct slice own = image_config(p->r->image, CONFIG_TOPIC, t->saved->name, name);
    const char *preset = properties_get(&p->old_defaults, name);

    return own.p ? slice_trim(own) : SLICE(preset ? preset : "");
}

/* True if retention may delete some of its records as soon as the topic opens. */
static bool has_expired_records(const struct planner *p, const struct restored_topic *t)
{
    int64_t ms;

    if (!slice_int(old_value(p, t, "retention.ms"), 0, INT64_MAX, &ms) ||
        !strstr(arena_str(&p->r->scratch, old_value(p, t, "cleanup.policy")), "delete"))
        return false;
    const int64_t limit = io_wall_ms(p->r->o.io) - ms;
    for (const struct restored_partition *part = t->partitions;
         part < t->partitions + t->wanted.num_partitions; part++) {
        if (part->oldest_ms >= 0 && part->oldest_ms < limit)
            return true;
    }
    return false;
}

/* True if the topic would get another default than it had. The restore of a whole cluster also brings back
 * cluster-wide settings. */
static bool loses_default(const struct planner *p, const struct restored_topic *t, const struct property *old)
{
    const char *now = properties_get(&p->new_defaults, old->name);
    const char *of_brokers = arena_printf(&p->r->scratch, "log.%s", old->name),
               *of_cleaner = arena_printf(&p->r->scratch, "log.cleaner.%s", old->name);
    const struct image *image = p->r->image;

    if (!now || strcmp(now, old->value) == 0 ||
        image_config(image, CONFIG_TOPIC, t->saved->name, old->name).p)
        return false;
    return p->r->o.topic || !(image_config(image, CONFIG_BROKER, SLICE(""), of_brokers).p ||
                              image_config(image, CONFIG_BROKER, SLICE(""), of_cleaner).p);
}

/* Returns the value for the new topic, or null. */
static struct slice adapt_setting(struct planner *p, struct restored_topic *t, const struct image_config *c)
{
    const enum config_id id = config_find(CONFIG_TOPIC, c->name);
    struct restore *r = p->r;
    int64_t n;

    if (id == CONFIG_COUNT || id == T_leader_replication_throttled_replicas ||
        id == T_follower_replication_throttled_replicas) {
        add_remark(p, t, arena_printf(&r->scratch, "The setting %.*s is left out", STR(c->name)));
        return SLICE_NULL;
    }
    if (id == T_remote_storage_enable && slice_is_true(c->value) && !t->is_tiered) {
        add_remark(p, t, "This cluster has no tiered storage, so all records go to the brokers' disks");
        return SLICE_NULL;
    }
    if (id == T_min_insync_replicas && slice_int(slice_trim(c->value), r->n_brokers + 1, INT32_MAX, &n)) {
        const char *value = arena_printf(&r->arena, "%d", r->n_brokers);

        add_remark(p, t, arena_printf(&r->scratch, SETTING_MIN_ISR " is lowered to %s", value));
        return SLICE(value);
    }
    return c->value;
}

/* Of two entries with one name, the controller takes the last. */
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
        if (r->o.keeps_expired)
            *vector_add(&r->arena, &all) = (entry){SLICE("retention.ms"), SLICE("-1")};
        /* Or else no later change of the topic's settings would be accepted. */
        if (r->o.keeps_expired && slice_is_true(old_value(p, t, "remote.log.copy.disable")))
            *vector_add(&r->arena, &all) = (entry){SLICE("local.retention.ms"), SLICE("-1")};
        add_remark(
            p, t,
            r->o.keeps_expired
                ? "retention.ms becomes -1, to keep expired records"
                : "Records older than retention.ms will soon be deleted, unless you add --keep-expired");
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
    struct restored_topic **found = r->topics.n ? bsearch(&saved_name, r->topics.v, (size_t)r->topics.n,
                                                          sizeof(r->topics.v[0]), compare_saved_name)
                                                : NULL;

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

/* Records are of no use without their schemas, so each command begins with those. */
static enum restore_wish find_wish(const struct restore *r, struct slice name)
{
    const enum restore_wish wish =
        r->o.host.wish_for && !r->o.topic ? r->o.host.wish_for(r->o.host.arg, name) : RESTORE_WANTED;

    return slice_is(name, REGISTRY_TOPIC) && wish != RESTORE_EXCLUDED ? RESTORE_URGENT : wish;
}

static bool was_being_restored(const struct restore *r, const struct image_topic *saved)
{
    return image_config(r->image, CONFIG_TOPIC, saved->name, SETTING_RESTORE_POINT).len > 0;
}

static void add_topic(struct restore *r, const struct image_topic *saved)
{
    struct restored_topic *t = *vector_add(&r->arena, &r->topics) = arena_alloc(&r->arena, sizeof(*t));

    *t = (struct restored_topic){.saved = saved,
                                 .wanted = {.name = r->o.topic ? SLICE(r->o.new_name) : saved->name,
                                            .num_partitions = (int32_t)saved->partitions.count},
                                 .partitions = restore_find_partitions(r, saved),
                                 .wish = find_wish(r, saved->name)};
    for (int32_t i = 0; i < t->wanted.num_partitions; i++) {
        const int32_t epoch =
            at_most(image_partition(saved, i)->leader_epoch, PARTITION_EPOCH_MAX - RESTORE_LOST_EPOCHS);

        t->partitions[i].topic = t;
        if (r->leader_epoch < epoch + RESTORE_LOST_EPOCHS)
            r->leader_epoch = epoch + RESTORE_LOST_EPOCHS;
    }
}

void restore_list_topics(struct restore *r)
{
    struct image_topics it = image_topics_from(r->image, SLICE_NULL);

    r->topics.n = 0;
    for (const struct image_topic *saved; (saved = image_topics_next(&it));)
        if ((!r->o.topic || slice_is(saved->name, r->o.topic)) && !topic_is_internal(saved->name) &&
            saved->partitions.count > 0 && !was_being_restored(r, saved))
            add_topic(r, saved);
    if (r->topics.n > 1)
        qsort(r->topics.v, (size_t)r->topics.n, sizeof(r->topics.v[0]), compare_topics);
    r->watched = r->topics;
}

static void note_unrestorable_topics(struct restore *r)
{
    struct image_topics it = image_topics_from(r->image, SLICE_NULL);

    for (const struct image_topic *saved; !r->o.topic && (saved = image_topics_next(&it));)
        if (was_being_restored(r, saved))
            restore_note(r, "The point lacks the topic %.*s, which was itself being restored.",
                         STR(saved->name));
}

static void count_topic(struct restore *r, struct restored_topic *t)
{
    for (const struct restored_partition *part = t->partitions;
         part < t->partitions + t->wanted.num_partitions; part++) {
        *(t->is_tiered ? &t->tiered_bytes : &t->local_bytes) += part->tiered_bytes;
        t->local_bytes += part->saved.bytes;
    }
    r->plan.topics++;
    r->plan.partitions += t->wanted.num_partitions;
    r->plan.local_bytes += t->local_bytes;
    r->plan.tiered_bytes += t->tiered_bytes;
}

/* Also for a topic that exists: the operator may delete it before agreeing to the plan. */
static void plan_creation(struct planner *p, struct restored_topic *t)
{
    const struct image_partition *first = image_partition(t->saved, 0);
    const int factor = first->n_replicas > first->n_adding ? first->n_replicas - first->n_adding : 1;
    struct restore *r = p->r;

    t->wanted.replication_factor = (int16_t)at_most(factor, r->n_brokers);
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

/* A topic that was begun may have got its records before their object was lost, so it is tried. */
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
    for (int i = 0; i < r->topics.n; i++) {
        choose_topic(&p, r->topics.v[i]);
        if (r->topics.v[i]->is_planned)
            restore_add_partitions(r, r->topics.v[i], &planned);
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
