/* Chooses the topics of a restore, adapts their settings to the cluster, creates them, and opens them to clients. */
#include "base/text/properties.h"
#include "bucket/restore/internal.h"
#include "metadata/kinds/tiers.h"
#include "metadata/topic_name.h"
#include "proto/schema/RestoreMetadata.h"
#include <stdlib.h>

enum { REQUEST_PARTITIONS = 5000, NAMES_SHOWN = 5 };

/* ---- requests ---- */

static void note_topic_state(struct restore *r, struct restored_topic *t,
                             const struct RestoreMetadataResponse_Topic *now)
{
    const bool is_ours = slice_eq(now->point, r->label) && now->leaders.n >= t->wanted.num_partitions;
    const bool was_ours = t->state == TOPIC_RESTORING && uuid_eq(t->wanted.topic_id, now->topic_id);

    t->state = uuid_is_zero(now->topic_id) ? TOPIC_MISSING : is_ours ? TOPIC_RESTORING : TOPIC_OTHER;
    t->wanted.topic_id = now->topic_id;
    if (is_ours)
        t->is_tiered = now->is_tiered;
    if (is_ours && now->is_damaged && !r->o.skips_damaged)
        restore_fail(r, E_INVALID_REQUEST,
                     "This restore has skipped lost records, so it continues only with --skip-damaged.");
    for (int i = 0; i < t->wanted.num_partitions; i++) {
        t->partitions[i].leader = i < now->leaders.n ? now->leaders.v[i] : -1;
        if (is_ours && !was_ours) /* it may have been deleted, and created again by another tool */
            t->partitions[i].is_complete = false;
    }
}

/* Returns how many topics one request takes. */
static int count_portion(const struct restore *r, int from, enum restore_action action)
{
    struct restored_topic *const *v = r->topics.v + from;
    int n = 1;

    for (int partitions = v[0]->wanted.num_partitions; n < at_most(r->topics.n - from, RESTORE_ITEMS_MAX);
         n++) {
        partitions += v[n]->wanted.num_partitions;
        if (partitions > REQUEST_PARTITIONS ||
            (action == RESTORE_CREATE && !slice_eq(v[n]->saved->owner, v[0]->saved->owner)))
            break;
    }
    return n;
}

static bool send_topics(struct restore *r, enum restore_action action, enum restore_stage stage)
{
    for (int from = 0, n; from < r->topics.n; from += n) {
        struct RestoreMetadataRequest in = {.stage = (int8_t)stage,
                                            .action = (int8_t)action,
                                            .leader_epoch = r->leader_epoch,
                                            .owner = r->topics.v[from]->saved->owner};
        const struct RestoreMetadataResponse *out;

        arena_reset(&r->scratch);
        n = count_portion(r, from, action);
        PROTO_ARRAY_NEW(&r->scratch, RestoreMetadataRequest_Topic, in.topics, n);
        for (int i = 0; i < n; i++) {
            in.topics.v[i] = r->topics.v[from + i]->wanted;
            /* The controller changes a topic by its id. One that isn't in our plan may be half filled by `weir restore --topic`. */
            if (!r->topics.v[from + i]->is_planned)
                in.topics.v[i].topic_id = (struct uuid){0};
        }
        if (!(out = restore_ask_controller(r, in)))
            return false;
        for (int i = 0; i < n; i++)
            note_topic_state(r, r->topics.v[from + i], &out->topics.v[i]);
    }
    return !r->err;
}

bool restore_update_topics(struct restore *r)
{
    return send_topics(r, RESTORE_DESCRIBE, RESTORE_NOT_BEGUN);
}

/* Only an empty _schemas may be in the way, because a registry creates that by itself. Returns it, or NULL. */
static const struct restored_topic *check_names(struct restore *r)
{
    const struct restored_topic *registry = NULL;

    for (int i = 0; i < r->topics.n && r->stage <= RESTORE_CREATING && !r->err; i++) {
        const struct restored_topic *t = r->topics.v[i];

        if (t->state != TOPIC_OTHER)
            continue;
        if (restore_is_empty_registry(r, t))
            registry = t;
        else
            restore_fail(r, E_TOPIC_ALREADY_EXISTS,
                         "The topic %.*s exists, and a restore overwrites no topic. %s", TEXT(t->wanted.name),
                         r->o.topic
                             ? "Choose another name with --as."
                             : "Stop its clients and delete it, or restore single topics with --topic.");
    }
    return r->err ? NULL : registry;
}

bool restore_create_topics(struct restore *r)
{
    enum { ATTEMPTS = 20 };
    const struct restored_topic *empty;

    restore_begin_step(r, "Creating topics", 0);
    for (int i = 0; send_topics(r, RESTORE_CREATE, RESTORE_CREATING) && (empty = check_names(r)); i++) {
        if (i == ATTEMPTS)
            return restore_fail(r, E_TOPIC_ALREADY_EXISTS,
                                "The registry's clients keep creating " REGISTRY_TOPIC ". Stop them.");
        if (!restore_remove_empty_registry(r, empty))
            return false;
    }
    return !r->err;
}

/* Whoever continues the restore must know the holes too, or it would change a producer's id within a transaction (download.c). */
bool restore_mark_damaged_topics(struct restore *r)
{
    return r->plan.losses == 0 || send_topics(r, RESTORE_MARK_DAMAGED, RESTORE_FILLING);
}

bool restore_open_topics(struct restore *r)
{
    restore_begin_step(r, "Opening topics", 0);
    for (int i = 0; i < r->topics.n; i++)
        if (r->topics.v[i]->state == TOPIC_MISSING)
            restore_note(r, "The topic %.*s was deleted during the restore.",
                         TEXT(r->topics.v[i]->wanted.name));
    return send_topics(r, RESTORE_OPEN, RESTORE_FILLING);
}

/* ---- settings ---- */

/* One sentence of the plan, and the topics to which it applies. */
struct remark {
    const char *text, *names;
    int n;
};

struct planner {
    struct restore *r;
    struct properties old_defaults, new_defaults;
    VECTOR(struct remark) remarks;
};

static void add_remark(struct planner *p, struct slice topic, const char *text)
{
    struct arena *a = &p->r->arena;
    int i = 0;

    while (i < p->remarks.n && strcmp(p->remarks.v[i].text, text) != 0)
        i++;
    if (i == p->remarks.n)
        *vector_add(a, &p->remarks) = (struct remark){.text = arena_str(a, SLICE(text)), .names = ""};
    struct remark *m = &p->remarks.v[i];
    if (m->n++ < NAMES_SHOWN)
        m->names = arena_printf(a, "%s%s%.*s", m->names, m->n > 1 ? ", " : "", TEXT(topic));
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

/* True if the topic would get another default than it had. The restore of a whole cluster also brings back cluster-wide settings. */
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
static struct slice adapt_setting(struct planner *p, const struct restored_topic *t,
                                  const struct image_config *c)
{
    const enum config_id id = config_find(CONFIG_TOPIC, c->name);
    struct restore *r = p->r;
    int64_t n;

    if (id == CONFIG_COUNT || id == T_leader_replication_throttled_replicas ||
        id == T_follower_replication_throttled_replicas) {
        add_remark(p, t->wanted.name,
                   arena_printf(&r->scratch, "The setting %.*s is left out", TEXT(c->name)));
        return SLICE_NULL;
    }
    if (id == T_remote_storage_enable && slice_is_true(c->value) && !t->is_tiered) {
        add_remark(p, t->wanted.name,
                   "This cluster has no tiered storage, so all records go to the brokers' disks");
        return SLICE_NULL;
    }
    if (id == T_min_insync_replicas && slice_int(slice_trim(c->value), r->n_brokers + 1, INT32_MAX, &n)) {
        const char *value = arena_printf(&r->arena, "%d", r->n_brokers);

        add_remark(p, t->wanted.name, arena_printf(&r->scratch, SETTING_MIN_ISR " is lowered to %s", value));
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
    for (int i = 0; i < p->old_defaults.n; i++) {
        const struct property *old = &p->old_defaults.v[i];

        if (!loses_default(p, t, old))
            continue;
        *vector_add(&r->arena, &all) = (entry){SLICE(old->name), SLICE(old->value)};
        add_remark(p, t->wanted.name,
                   arena_printf(&r->scratch, "The old brokers' default %s=%s becomes a setting of the topic",
                                old->name, old->value));
    }
    if (has_expired_records(p, t)) {
        if (r->o.keeps_expired)
            *vector_add(&r->arena, &all) = (entry){SLICE("retention.ms"), SLICE("-1")};
        add_remark(
            p, t->wanted.name,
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
    struct restored_partition *v = arena_alloc(&r->arena, (saved->partitions.count + 1) * sizeof(*v));

    for (int32_t i = 0; i < (int32_t)saved->partitions.count; i++) {
        const struct point_partition *found = point_find_partition(&r->point, saved->id, i);

        v[i] = (struct restored_partition){
            .saved = {.topic = saved->id, .index = i}, .oldest_ms = -1, .queue.heap = r->heap};
        if (!found) /* it was created during the cut */
            continue;
        v[i].saved = *found;
        v[i].runs = r->runs[found - r->point.partitions.v];
        if (v[i].runs.n > 0)
            v[i].oldest_ms = v[i].runs.v[0].max_timestamp;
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

static void add_topic(struct planner *p, const struct image_topic *saved)
{
    struct restore *r = p->r;
    struct restored_topic *t;

    if (topic_is_internal(saved->name) || saved->partitions.count == 0)
        return;
    if (image_config(r->image, CONFIG_TOPIC, saved->name, SETTING_RESTORE_POINT).len > 0) {
        add_remark(p, saved->name, "The point lacks the topics that were themselves being restored");
        return;
    }
    t = *vector_add(&r->arena, &r->topics) = arena_alloc(&r->arena, sizeof(*t));
    *t = (struct restored_topic){.saved = saved,
                                 .wanted = {.name = r->o.topic ? SLICE(r->o.new_name) : saved->name,
                                            .num_partitions = (int32_t)saved->partitions.count},
                                 .partitions = restore_find_partitions(r, saved),
                                 .is_tiered = r->can_tier && topic_is_tiered(r->image, saved->name)};
}

static void add_partitions(struct restore *r, struct restored_topic *t)
{
    t->is_planned = true;
    for (int32_t i = 0; i < t->wanted.num_partitions; i++) {
        const int32_t epoch =
            at_most(image_partition(t->saved, i)->leader_epoch + RESTORE_LOST_EPOCHS, PARTITION_EPOCH_MAX);

        t->partitions[i].topic = t;
        *vector_add(&r->arena, &r->partitions) = &t->partitions[i];
        if (r->leader_epoch < epoch)
            r->leader_epoch = epoch;
    }
}

static void plan_topic(struct planner *p, struct restored_topic *t)
{
    const struct image_partition *first = image_partition(t->saved, 0);
    const int factor = first->n_replicas > first->n_adding ? first->n_replicas - first->n_adding : 1;
    struct restore *r = p->r;

    for (const struct restored_partition *part = t->partitions;
         part < t->partitions + t->wanted.num_partitions; part++) {
        *(t->is_tiered ? &r->plan.tiered_bytes : &r->plan.local_bytes) += part->tiered_bytes;
        for (int i = 0; i < part->runs.n; i++)
            r->plan.local_bytes += part->runs.v[i].bytes;
    }
    r->plan.topics++;
    r->plan.partitions += t->wanted.num_partitions;
    t->wanted.replication_factor = (int16_t)at_most(factor, r->n_brokers);
    if (t->state == TOPIC_RESTORING) /* it has its settings */
        return;
    if (factor > r->n_brokers)
        add_remark(p, t->wanted.name,
                   arena_printf(&r->scratch, "The replication factor is lowered to %d", r->n_brokers));
    if (slice_is_caseless(old_value(p, t, "backup.enable"), "false"))
        add_remark(p, t->wanted.name, "With backup.enable=false, the point has no records");
    plan_topic_settings(p, t);
}

static bool is_still_to_do(const struct restore *r, const struct restored_topic *t)
{
    return r->stage <= RESTORE_CREATING || t->state == TOPIC_RESTORING;
}

bool restore_plan_topics(struct restore *r)
{
    struct image_topics it = image_topics_from(r->image, SLICE_NULL);
    struct planner p = {.r = r};

    properties_parse(&r->arena, r->point.topic_defaults, &p.old_defaults);
    properties_parse(&r->arena, r->topic_defaults, &p.new_defaults);
    for (const struct image_topic *saved; (saved = image_topics_next(&it));)
        if (!r->o.topic || slice_is(saved->name, r->o.topic))
            add_topic(&p, saved);
    if (r->o.topic && r->topics.n == 0)
        return restore_fail(r, E_UNKNOWN_TOPIC_OR_PARTITION,
                            "This point has no topic %s that can be restored.", r->o.topic);
    if (r->topics.n > 1)
        qsort(r->topics.v, (size_t)r->topics.n, sizeof(r->topics.v[0]), compare_topics);
    if (restore_update_topics(r) && check_names(r))
        restore_note(r, "The empty topic " REGISTRY_TOPIC " of this cluster is replaced.");
    for (int i = 0; i < r->topics.n; i++)
        if (is_still_to_do(r, r->topics.v[i]))
            add_partitions(r, r->topics.v[i]);
    if (r->err || !restore_find_losses(r, r->partitions.v, r->partitions.n) || !restore_plan_tiers(r))
        return false;
    for (int i = 0; i < r->topics.n && !r->err; i++) {
        arena_reset(&r->scratch);
        if (is_still_to_do(r, r->topics.v[i]) && restore_plan_schemas(r, r->topics.v[i]))
            plan_topic(&p, r->topics.v[i]);
    }
    for (int i = 0; i < p.remarks.n; i++) {
        const struct remark *m = &p.remarks.v[i];

        restore_note(r, "%s: %s%s.", m->text, m->names,
                     m->n > NAMES_SHOWN ? arena_printf(&r->scratch, " and %d more", m->n - NAMES_SHOWN) : "");
    }
    return !r->err;
}
