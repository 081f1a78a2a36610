/* Decides AlterConfigs and IncrementalAlterConfigs with Kafka's rules and messages. The broker's ctl_rules
 * (controller.h) say which values are valid. All changes of one resource are checked before its first record
 * is written, so no resource is refused halfway. */
#include "base/check.h"
#include "base/containers/map.h"
#include "base/text/text.h"
#include "metadata/balancing.h"
#include "metadata/decide/decide.h"
#include "metadata/decide/walk.h"
#include "metadata/election/witnesses.h"
#include "metadata/kinds/tiers.h"
#include "metadata/list_value.h"
#include "metadata/mentions.h"
#include "proto/records/ConfigRecord.h"
#include "proto/restore_codes.h"
#include "proto/schema/AlterConfigs.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include <stdlib.h>

/* The operations of IncrementalAlterConfigs. The numbers are Kafka's. */
enum { CONFIG_SET, CONFIG_DELETE, CONFIG_APPEND, CONFIG_SUBTRACT };
/* Counting this many resources, or checking this many changes, costs as much as one record. */
enum { COUNTED_PER_COST = 16, CHECKED_PER_COST = 8 };

/* One resource of either request, with the changes of its settings. */
struct target {
    enum config_resource type;
    struct slice name;
    struct config_change *v;
    int n;
};

/* Checks that the resource's name has the form that its type needs. check_exists() checks whether there is
 * such a resource. */
static struct api_error check_resource_name(struct ctl_out *o, const struct target *t)
{
    int64_t id;

    if (t->name.len > INT16_MAX) /* more than a record can hold */
        return api_error(o, E_INVALID_REQUEST, "A resource's name can't have %zu bytes.", t->name.len);
    switch (t->type) {
    case CONFIG_TOPIC:
        if (t->name.len == 0)
            return api_error(o, E_INVALID_REQUEST, "Default topic resources are not allowed.");
        return check_topic_name(o, t->name);
    case CONFIG_BROKER:
        if (t->name.len && !slice_int(t->name, INT32_MIN, INT32_MAX, &id))
            return api_error(o, E_INVALID_REQUEST, "Unable to parse broker name as a base 10 number.");
        return API_OK;
    case CONFIG_CLIENT_METRICS:
        if (t->name.len == 0)
            return api_error(o, E_INVALID_REQUEST, "Subscription name can't be empty");
        return API_OK;
    case CONFIG_GROUP:
        if (t->name.len == 0)
            return api_error(o, E_INVALID_REQUEST, "Default group resources are not allowed.");
        return API_OK;
    default:
        return api_error(o, E_INVALID_REQUEST, "Unexpected resource type %s.",
                         t->type == CONFIG_BROKER_LOGGER ? "BROKER_LOGGER" : "UNKNOWN");
    }
}

/* Checks that the topic or the node exists. Groups and subscriptions needn't exist, and the empty broker name
 * stands for all brokers. */
static struct api_error check_exists(const struct image *tip, struct ctl_out *o, const struct target *t)
{
    int64_t id;

    if (t->type == CONFIG_TOPIC && !image_topic_by_name(tip, t->name))
        return api_error(o, E_UNKNOWN_TOPIC_OR_PARTITION, "The topic '%.*s' does not exist.",
                         QUOTED(t->name));
    if (t->type != CONFIG_BROKER || !slice_int(t->name, INT32_MIN, INT32_MAX, &id))
        return API_OK;
    if (!image_broker(tip, (int32_t)id) && !image_controller(tip, (int32_t)id))
        return api_error(o, E_BROKER_ID_NOT_REGISTERED, "No node with id %d found.", (int)id);
    return API_OK;
}

/* Builds the error for a refusal by one of the functions in ctl_rules. `why` is empty if that function gave
 * no message. */
static struct api_error rule_error(struct ctl_out *o, enum err err, const char *why)
{
    if (!why[0])
        return api_error_plain(err);
    return api_error(o, err, "%s", why);
}

/* Fills the new map `out` with the changes, by their names. A request may have too many changes to compare
 * each with all stored settings. */
static void map_changes_by_name(struct ctl_out *o, const struct config_change *v, int n, struct map *out)
{
    map_init(out, o->work->heap, ctl_random(o));
    for (int i = 0; i < n; i++)
        (void)map_put(out, v[i].name, (void *)&v[i]);
}

static int count_settings(const struct image *tip, enum config_resource type, struct slice resource)
{
    struct image_configs stored = image_configs_of(tip, type, resource);
    int n = 0;

    while (image_configs_next(&stored))
        n++;
    return n;
}

/* Checks that the resource's settings are valid in combination, as they will be after the `n` changes. Those
 * are the stored settings that no change names, and the changes that set a value. */
static struct api_error check_resulting_settings(const struct image *tip, struct ctl_out *o,
                                                 enum config_resource type, struct slice resource,
                                                 const struct config_change *v, int n)
{
    struct map changed;

    map_changes_by_name(o, v, n, &changed);
    const int capacity = count_settings(tip, type, resource) + n + 1;
    struct slice *names = arena_array(o->work, struct slice, capacity);
    struct slice *values = arena_array(o->work, struct slice, capacity);
    struct image_configs stored = image_configs_of(tip, type, resource);
    int count = 0;

    for (const struct image_config *c; (c = image_configs_next(&stored));) {
        if (map_get(&changed, c->name))
            continue;
        names[count] = c->name;
        values[count++] = c->value;
    }
    for (int i = 0; i < n; i++) {
        if (!v[i].value.p)
            continue;
        names[count] = v[i].name;
        values[count++] = v[i].value;
    }
    map_drop(&changed);

    char why[512] = "";
    const enum err err =
        o->rules->check_all(o->rules->arg, type, resource, names, values, count, why, sizeof(why));

    if (err)
        return rule_error(o, err, why);
    return API_OK;
}

/* Refuses a change of the two settings that only weir itself may write. A client may still repeat the stored
 * value, and may delete restore.point. */
static struct api_error check_reserved_setting(const struct image *tip, struct ctl_out *o,
                                               enum config_resource type, struct slice resource,
                                               const struct config_change *c)
{
    const bool sets_restore_point =
        type == CONFIG_TOPIC && slice_is(c->name, SETTING_RESTORE_POINT) && c->value.p;
    const bool names_own_moves =
        type == CONFIG_BROKER && resource.len == 0 && slice_is(c->name, SETTING_BALANCER_MOVES);

    if (sets_restore_point && !slice_eq(c->value, image_config_slice(tip, type, resource, c->name)))
        return api_error(o, E_INVALID_CONFIG, "Only `weir restore` sets " SETTING_RESTORE_POINT);
    if (names_own_moves && !slice_eq(c->value, own_moves_text(tip)))
        return api_error(o, E_INVALID_CONFIG, "Only the active controller changes " SETTING_BALANCER_MOVES);
    return API_OK;
}

struct api_error check_configs(const struct image *tip, struct ctl_out *o, enum config_resource type,
                               struct slice resource, const struct config_change *v, int n)
{
    char why[512] = "";

    for (const struct config_change *c = v; c < v + n; c++) {
        /* APPEND can make a list longer than a record can hold. */
        if (c->value.len > INT16_MAX)
            return api_error(o, E_INVALID_CONFIG, "The value of %.*s can't have %zu bytes.", QUOTED(c->name),
                             c->value.len);
        /* A restore stores whatever the old cluster had (restore.c). Readers ignore an invalid value. */
        if (o->is_restore)
            continue;
        const struct api_error e = check_reserved_setting(tip, o, type, resource, c);

        if (e.err)
            return e;
        /* A stored setting can always be deleted, even one that only a newer version knows. */
        if (!c->value.p && image_config_slice(tip, type, resource, c->name).p)
            continue;
        const enum err err =
            o->rules->check(o->rules->arg, type, resource, c->name, c->value, why, sizeof(why));

        if (err)
            return rule_error(o, err, why);
    }
    if (o->rules->check_all && !o->is_restore) {
        const struct api_error e = check_resulting_settings(tip, o, type, resource, v, n);

        if (e.err)
            return e;
    }
    return check_tiering(tip, o, type, resource, v, n);
}

size_t configs_growth(const struct image *tip, struct slice owner, enum config_resource type,
                      struct slice resource, const struct config_change *v, int n)
{
    size_t before = 0;
    size_t after = 0;

    for (int i = 0; i < n; i++) {
        const struct slice stored = image_config_slice(tip, type, resource, v[i].name);
        const size_t overhead = sizeof(struct image_config) + resource.len + v[i].name.len + owner.len;

        if (stored.p)
            before += overhead + stored.len;
        if (v[i].value.p)
            after += overhead + v[i].value.len;
    }
    return growth_between(before, after);
}

/* Turns the request's value in `c` into the setting's new value, by the operation `op`. APPEND and SUBTRACT
 * start from the stored list, or from the default if the resource stores none. */
static struct api_error apply_config_operation(const struct image *tip, struct ctl_out *o,
                                               const struct target *t, int op, struct config_change *c)
{
    struct slice now = image_config_slice(tip, t->type, t->name, c->name);

    switch (op) {
    case CONFIG_SET:
        return API_OK;
    case CONFIG_DELETE:
        c->value = SLICE_NULL;
        return API_OK;
    case CONFIG_APPEND:
    case CONFIG_SUBTRACT:
        if (!o->rules->is_list(o->rules->arg, t->type, c->name))
            return api_error(o, E_INVALID_CONFIG, "Can't %s to key %.*s because its type is not LIST.",
                             op == CONFIG_APPEND ? "APPEND" : "SUBTRACT", QUOTED(c->name));
        if (!now.p)
            now = o->rules->fallback(o->rules->arg, t->type, c->name);
        c->value = list_value_change(o->arena, ctl_random(o), now, c->value, op == CONFIG_APPEND);
        return API_OK;
    default:
        return api_error(o, E_INVALID_REQUEST, "Unknown operation type %d", op);
    }
}

/* Empties the partition's ELR, because min.insync.replicas changes: the ELR's replicas may lack records that
 * are acknowledged under the new value. Those replicas stay witnesses, which Kafka's ClearElrRecord would
 * forget. The record also raises the partition epoch, and so voids a proposed ISR that was meant for the old
 * value. */
static void empty_elr(const struct image *tip, struct ctl_out *o, const struct image_topic *t,
                      const struct image_partition *p)
{
    struct record_partition_change change = partition_unchanged(t->id, partition_index(p));
    struct meta_record old;

    if (p->n_elr + p->n_last_elr == 0)
        return;
    /* A partition that waits for its only eligible replica acknowledges nothing without that replica. */
    if (p->n_isr == 0 && p->n_elr <= 1)
        return;
    partition_record(t, p, &old);
    struct record_partition now = old.partition;

    now.elr = change.elr = change.last_elr = (struct ids){0};
    if (witnesses_are_kept(tip, now.replicas))
        change.last_elr =
            witnesses_as_last_elr(o->work, witnesses_of(o->work, &old.partition), &old.partition, &now);
    ctl_emit(o, RECORD_PARTITION_CHANGE, false)->partition_change = change;
}

typedef void (*partition_fn)(const struct image *tip, struct ctl_out *o, const struct image_topic *t,
                             const struct image_partition *p);

/* Calls `visit` for each partition that a setting of the target applies to: those of one topic, or all
 * partitions for a broker's setting. Works in steps. Returns true when all those partitions are done; `w` is
 * then ready for another walk. */
static bool visit_partitions(const struct image *tip, struct ctl_out *o, const struct target *t,
                             struct walk *w, partition_fn visit)
{
    const bool is_one_topic = t->type == CONFIG_TOPIC;
    const struct image_partition *p;

    if (!w->begun && is_one_topic)
        w->name = t->name;
    walk_resume(w, tip, o);
    while ((p = walk_next(w))) {
        if (is_one_topic && !slice_eq(w->topic->name, t->name))
            break;
        visit(tip, o, w->topic, p);
    }
    if (!p && !w->over) /* the step has done enough work */
        return false;
    *w = (struct walk){0};
    return true;
}

/* Returns true if the change names a topic for dead letters, and another user has set that setting so far.
 * Dead letters are written with the rights of the user who has named their topic. So a user takes over by
 * naming the same topic again. */
static bool changes_owner(const struct image *tip, const struct ctl_out *o, const struct target *t,
                          const struct config_change *c)
{
    return c->value.p && slice_eq(c->name, SLICE(SETTING_DEAD_LETTERS)) &&
           !slice_eq(image_config_owner(tip, t->type, t->name, c->name), o->user.name);
}

/* Returns true if the change needs a record. A broker's setting gets a record even if its value stays,
 * because that makes the brokers load their certificates again. */
static bool needs_record(const struct image *tip, const struct ctl_out *o, const struct target *t,
                         const struct config_change *c)
{
    const struct slice stored = image_config_slice(tip, t->type, t->name, c->name);
    const bool was_set = stored.p != NULL;
    const bool will_be_set = c->value.p != NULL;
    const bool changes_value = was_set && will_be_set ? !slice_eq(stored, c->value) : was_set != will_be_set;

    return changes_value || t->type == CONFIG_BROKER || changes_owner(tip, o, t, c);
}

static bool turns_tiering_off(const struct image *tip, const struct target *t, const struct config_change *c)
{
    if (t->type != CONFIG_TOPIC || !slice_is(c->name, SETTING_TIERED))
        return false;
    return !slice_is_true(c->value) && topic_is_tiered(tip, t->name);
}

/* Writes the record of one change, if it needs one. Two settings first need records for the partitions that
 * they apply to, which may take several steps. Returns false if the function must be called again in the next
 * step. */
static bool emit_config(const struct image *tip, struct ctl_out *o, const struct target *t,
                        const struct config_change *c, struct walk *walk)
{
    if (!needs_record(tip, o, t, c))
        return true;
    const bool outdates_elr =
        slice_eq(c->name, SLICE(SETTING_MIN_ISR)) && image_feature(tip, FEATURE_ELR) > 0;

    if (outdates_elr && !visit_partitions(tip, o, t, walk, empty_elr))
        return false;
    if (turns_tiering_off(tip, t, c) && !visit_partitions(tip, o, t, walk, emit_tier_removal))
        return false;
    ctl_emit(o, RECORD_CONFIG, false)->config = (struct ConfigRecord){.resource_type = (int8_t)t->type,
                                                                      .resource_name = t->name,
                                                                      .name = c->name,
                                                                      .value = c->value,
                                                                      .owner = o->user.name};
    return true;
}

/* ELR needs one min.insync.replicas for all brokers. So with ELR on, the common value can't be removed, and a
 * single broker can't have its own. */
static struct api_error check_min_isr(const struct image *tip, struct ctl_out *o, const struct target *t)
{
    if (t->type != CONFIG_BROKER || image_feature(tip, FEATURE_ELR) == 0)
        return API_OK;
    each (change, *t) {
        if (!slice_eq(change->name, SLICE(SETTING_MIN_ISR)))
            continue;
        if (t->name.len)
            return api_error(o, E_INVALID_CONFIG,
                             "Broker-level min.insync.replicas cannot be altered while ELR is enabled.");
        if (!change->value.p)
            return api_error(o, E_INVALID_CONFIG,
                             "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.");
    }
    return API_OK;
}

/* Refuses cordoned.log.dirs while the metadata.version can't record cordoned directories, because the broker
 * would still get new replicas. */
static struct api_error check_cordoned(const struct image *tip, struct ctl_out *o, const struct target *t)
{
    if (t->type != CONFIG_BROKER || image_feature(tip, FEATURE_METADATA) >= METADATA_VERSION_CORDONED)
        return API_OK;
    each (change, *t)
        if (change->value.p && slice_is(change->name, SETTING_CORDONED))
            return api_error(o, E_INVALID_CONFIG,
                             "cordoned.log.dirs needs metadata.version 4.3-IV0 or later.");
    return API_OK;
}

/* Checks the changes of one resource against the metadata, and reserves the memory that those changes add. */
static struct api_error check_resource(const struct image *tip, struct ctl_out *o, const struct target *t)
{
    struct api_error e = check_min_isr(tip, o, t);

    if (!e.err)
        e = check_cordoned(tip, o, t);
    if (!e.err)
        e = check_resource_name(o, t);
    if (!e.err)
        e = check_configs(tip, o, t->type, t->name, t->v, t->n);
    if (!e.err)
        e = check_exists(tip, o, t);
    if (e.err)
        return e;
    /* A group needn't exist to have settings, so they always count as new state. */
    return reserve_memory(
        tip, o,
        (struct growth){.bytes = configs_growth(tip, o->user.name, t->type, t->name, t->v, t->n),
                        .is_new = t->type == CONFIG_GROUP});
}

/* ---- shared by AlterConfigs and IncrementalAlterConfigs ---- */

static bool is_known_resource_type(int8_t type)
{
    switch (type) {
    case CONFIG_TOPIC:
    case CONFIG_BROKER:
    case CONFIG_BROKER_LOGGER:
    case CONFIG_CLIENT_METRICS:
    case CONFIG_GROUP:
        return true;
    default:
        return false;
    }
}

/* The progress of a decision between its steps. The decision first counts all resources of the request, to
 * find duplicates. Then it checks and writes one resource after the other. */
struct alter_state {
    struct mentions seen; /* how often the request names each resource */
    int counted;          /* resources that are counted in `seen` */
    int at;               /* the index of the current resource */
    bool emits;           /* the current resource, `target`, is valid, and its changes are being written */
    struct target target;
    int next; /* the next change of `target` to write */
    struct walk walk;
};

static struct alter_state *alter_state_new(struct ctl_out *o, int n)
{
    struct alter_state *s = o->state = arena_alloc(o->arena, sizeof(*s));

    mentions_init(&s->seen, o->arena, ctl_random(o), n);
    return s;
}

static struct slice resource_key(struct arena *a, int8_t type, struct slice name)
{
    struct slice key = {.p = arena_alloc(a, name.len + 1), .len = name.len + 1};

    key.p[0] = (uint8_t)type;
    if (name.len)
        memcpy(key.p + 1, name.p, name.len);
    return key;
}

/* Counts the request's next resource. Returns false, without counting, if this step has done enough work. */
static bool count_resource_mention(struct alter_state *s, struct ctl_out *o, int8_t type, struct slice name)
{
    if (ctl_pause(o))
        return false;
    mentions_add(&s->seen, resource_key(o->arena, type, name));
    o->cost += s->counted % COUNTED_PER_COST == 0;
    s->counted++;
    return true;
}

static int times_named(const struct alter_state *s, struct ctl_out *o, int8_t type, struct slice name)
{
    return *mentions_find_count(&s->seen, resource_key(o->work, type, name));
}

/* Ends the checks of the current resource, whose result is `err`. The changes of a valid resource are written
 * next. After an error, the decision goes on to the next resource. */
static void finish_resource_check(struct alter_state *s, struct ctl_out *o, struct target t, enum err err)
{
    o->cost += 1 + t.n / CHECKED_PER_COST;
    if (t.type == CONFIG_CLIENT_METRICS) /* the check has compiled the subscription's regular expressions */
        o->cost += CTL_STEP_MAX / 2;
    s->target = t;
    s->next = 0;
    s->emits = !err;
    if (err)
        s->at++;
}

/* Continues to write the changes of the current resource, if there are any, and then goes on to the next
 * resource. Returns false if the step has ended before that. */
static bool emit_resource_changes(const struct image *tip, struct alter_state *s, struct ctl_out *o)
{
    if (!s->emits)
        return true;
    for (; s->next < s->target.n; s->next++)
        if (ctl_pause(o) || !emit_config(tip, o, &s->target, &s->target.v[s->next], &s->walk))
            return false;
    s->at++;
    s->emits = false;
    return true;
}

static int compare_change_names(const void *a, const void *b)
{
    return slice_cmp(((const struct config_change *)a)->name, ((const struct config_change *)b)->name);
}

/* Checks that the request names no setting of the resource twice, and that each value is present unless the
 * setting is being deleted. `ops` has the operation of each change, or is NULL for AlterConfigs. */
static struct api_error check_keys(struct ctl_out *o, const struct target *t, const int8_t *ops)
{
    struct config_change *sorted = arena_array(o->work, struct config_change, t->n + 1);
    struct bytes nulls;
    struct api_error e = API_OK;

    if (t->n)
        memcpy(sorted, t->v, (size_t)t->n * sizeof(*sorted));
    qsort(sorted, (size_t)t->n, sizeof(*sorted), compare_change_names);
    for (int i = 1; i < t->n; i++)
        if (slice_eq(sorted[i].name, sorted[i - 1].name))
            return api_error(o, E_INVALID_REQUEST, "Error due to duplicate config keys");
    bytes_init(&nulls, o->work->heap);
    for (int i = 0; i < t->n; i++) {
        const bool is_deleted = ops && ops[i] == CONFIG_DELETE;

        if (!t->v[i].value.p && !is_deleted)
            bytes_printf(&nulls, "%s%.*s", nulls.len ? ", " : "", QUOTED(t->v[i].name));
    }
    if (nulls.len)
        e = api_error(o, E_INVALID_REQUEST, "Null value not supported for : %.*s", STR(nulls));
    bytes_drop(&nulls);
    return e;
}

/* Makes those checks of a resource that need no metadata. `count` is how often the request names that
 * resource. */
static struct api_error check_target(struct ctl_out *o, const struct target *t, int8_t raw_type, int count,
                                     const int8_t *ops)
{
    if (count > 1)
        return api_error(o, E_INVALID_REQUEST, "Each resource must appear at most once.");
    if (!is_known_resource_type(raw_type))
        return api_error(o, E_UNSUPPORTED_VERSION, "Unknown resource type %d.", raw_type);
    return check_keys(o, t, ops);
}

/* ---- IncrementalAlterConfigs ---- */

typedef struct IncrementalAlterConfigsRequest_AlterConfigsResource inc_resource;

/* Fills `t` with the new values that the request's operations give to the resource's settings, and checks
 * those values. `count` is how often the request names the resource. */
static struct api_error check_changes(const struct image *tip, const inc_resource *r, int count,
                                      struct ctl_out *o, struct target *t)
{
    int8_t *ops = arena_alloc(o->work, (size_t)r->configs.n + 1);

    *t = (struct target){.type = (enum config_resource)r->resource_type,
                         .name = r->resource_name,
                         .n = r->configs.n,
                         .v = arena_array(o->arena, *t->v, r->configs.n + 1)};
    for (int i = 0; i < t->n; i++) {
        t->v[i] = (struct config_change){r->configs.v[i].name, r->configs.v[i].value};
        ops[i] = r->configs.v[i].config_operation;
    }
    struct api_error e = check_target(o, t, r->resource_type, count, ops);

    for (int i = 0; i < t->n && !e.err; i++)
        e = apply_config_operation(tip, o, t, ops[i], &t->v[i]);
    if (e.err)
        return e;
    return check_resource(tip, o, t);
}

static struct alter_state *incremental_begin(const struct IncrementalAlterConfigsRequest *req,
                                             struct IncrementalAlterConfigsResponse *resp, struct ctl_out *o)
{
    PROTO_ARRAY_NEW(o->arena, IncrementalAlterConfigsResponse_AlterConfigsResourceResponse, resp->responses,
                    req->resources.n);
    resp->responses.n = 0;
    return alter_state_new(o, req->resources.n);
}

void decide_incremental_alter_configs(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct IncrementalAlterConfigsRequest *req = in;
    struct IncrementalAlterConfigsResponse *resp = out;
    struct alter_state *s = o->state;

    if (!s)
        s = incremental_begin(req, resp, o);
    while (s->counted < req->resources.n) {
        const inc_resource *r = &req->resources.v[s->counted];

        if (!count_resource_mention(s, o, r->resource_type, r->resource_name))
            return;
    }
    /* Each iteration writes the changes of the resource that was checked last, and then checks the next
     * resource. */
    while (emit_resource_changes(tip, s, o) && s->at < req->resources.n && !ctl_pause(o)) {
        const inc_resource *r = &req->resources.v[s->at];

        if (r->resource_type == CONFIG_BROKER_LOGGER) { /* the broker handles and answers these itself */
            s->at++;
            continue;
        }
        struct IncrementalAlterConfigsResponse_AlterConfigsResourceResponse *result =
            &resp->responses.v[resp->responses.n++];
        const int count = times_named(s, o, r->resource_type, r->resource_name);
        struct target t;
        const struct api_error e = check_changes(tip, r, count, o, &t);

        result->resource_type = r->resource_type;
        result->resource_name = r->resource_name;
        api_error_set(e, &result->error_code, &result->error_message);
        finish_resource_check(s, o, t, e.err);
    }
    if (req->validate_only)
        o->records.n = 0;
}

/* ---- AlterConfigs ---- */

typedef struct AlterConfigsRequest_AlterConfigsResource legacy_resource;

/* Returns true for the settings that record the progress of a restore or of the balancer, or the declared users.
 * Those must stay even if a client replaces all other settings. */
static bool is_kept_unless_named(struct slice name)
{
    return slice_starts_with(name, "restore.") || slice_starts_with(name, "declared.") ||
           setting_is_balancer_state(name);
}

/* Fills `t` with the changes of one resource, and checks those changes. AlterConfigs replaces all settings of
 * a resource, so each stored setting that the request doesn't name is deleted. `count` is how often the
 * request names the resource. */
static struct api_error check_legacy_resource(const struct image *tip, const legacy_resource *r, int count,
                                              struct ctl_out *o, struct target *t)
{
    const enum config_resource type = (enum config_resource)r->resource_type;
    const size_t capacity = (size_t)r->configs.n + (size_t)count_settings(tip, type, r->resource_name) + 1;

    *t = (struct target){.type = type,
                         .name = r->resource_name,
                         .n = r->configs.n,
                         .v = arena_array(o->arena, *t->v, capacity)};
    for (int i = 0; i < t->n; i++)
        t->v[i] = (struct config_change){r->configs.v[i].name, r->configs.v[i].value};
    const struct api_error e = check_target(o, t, r->resource_type, count, NULL);

    if (e.err)
        return e;
    struct image_configs stored = image_configs_of(tip, t->type, t->name);
    struct map named;

    map_changes_by_name(o, t->v, t->n, &named);
    for (const struct image_config *c; (c = image_configs_next(&stored));)
        if (!map_get(&named, c->name) && !is_kept_unless_named(c->name))
            t->v[t->n++] = (struct config_change){.name = arena_copy(o->arena, c->name)};
    map_drop(&named);
    return check_resource(tip, o, t);
}

static struct alter_state *legacy_begin(const struct AlterConfigsRequest *req,
                                        struct AlterConfigsResponse *resp, struct ctl_out *o)
{
    PROTO_ARRAY_NEW(o->arena, AlterConfigsResponse_AlterConfigsResourceResponse, resp->responses,
                    req->resources.n);
    return alter_state_new(o, req->resources.n);
}

void decide_alter_configs(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct AlterConfigsRequest *req = in;
    struct AlterConfigsResponse *resp = out;
    struct alter_state *s = o->state;

    if (!s)
        s = legacy_begin(req, resp, o);
    while (s->counted < req->resources.n) {
        const legacy_resource *r = &req->resources.v[s->counted];

        if (!count_resource_mention(s, o, r->resource_type, r->resource_name))
            return;
    }
    /* Each iteration writes the changes of the resource that was checked last, and then checks the next
     * resource. */
    while (emit_resource_changes(tip, s, o) && s->at < req->resources.n && !ctl_pause(o)) {
        const legacy_resource *r = &req->resources.v[s->at];
        struct AlterConfigsResponse_AlterConfigsResourceResponse *result = &resp->responses.v[s->at];
        const int count = times_named(s, o, r->resource_type, r->resource_name);
        struct target t;
        const struct api_error e = check_legacy_resource(tip, r, count, o, &t);

        result->resource_type = r->resource_type;
        result->resource_name = r->resource_name;
        api_error_set(e, &result->error_code, &result->error_message);
        finish_resource_check(s, o, t, e.err);
    }
    if (req->validate_only)
        o->records.n = 0;
}
