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

enum { CONFIG_SET, CONFIG_DELETE, CONFIG_APPEND, CONFIG_SUBTRACT };

/* One resource of either request. */
struct target {
    enum config_resource type;
    struct slice name;
    struct config_change *v;
    int n;
};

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
        return t->name.len ? API_OK : api_error(o, E_INVALID_REQUEST, "Subscription name can't be empty");
    case CONFIG_GROUP:
        return t->name.len ? API_OK
                           : api_error(o, E_INVALID_REQUEST, "Default group resources are not allowed.");
    default:
        return api_error(o, E_INVALID_REQUEST, "Unexpected resource type %s.",
                         t->type == CONFIG_BROKER_LOGGER ? "BROKER_LOGGER" : "UNKNOWN");
    }
}

static struct api_error check_exists(const struct image *tip, struct ctl_out *o, const struct target *t)
{
    int64_t id;

    if (t->type == CONFIG_TOPIC && !image_topic_by_name(tip, t->name))
        return api_error(o, E_UNKNOWN_TOPIC_OR_PARTITION, "The topic '%.*s' does not exist.",
                         QUOTED(t->name));
    if (t->type == CONFIG_BROKER && slice_int(t->name, INT32_MIN, INT32_MAX, &id) &&
        !image_broker(tip, (int32_t)id) && !image_controller(tip, (int32_t)id))
        return api_error(o, E_BROKER_ID_NOT_REGISTERED, "No node with id %d found.", (int)id);
    return API_OK;
}

static struct api_error rule_error(struct ctl_out *o, enum err err, const char *why)
{
    return why[0] ? api_error(o, err, "%s", why) : api_error_plain(err);
}

/* The names of all changes, as a map: a request may have too many to compare each with all others. */
static void map_changes_by_name(struct ctl_out *o, const struct config_change *v, int n, struct map *out)
{
    map_init(out, o->work->heap, ctl_random(o));
    for (int i = 0; i < n; i++)
        (void)map_put(out, v[i].name, (void *)&v[i]);
}

/* Checks all settings of the resource together, as they will be after the change. */
static struct api_error check_resulting_settings(const struct image *tip, struct ctl_out *o,
                                                 enum config_resource type, struct slice resource,
                                                 const struct config_change *v, int n)
{
    struct image_configs w = image_configs_of(tip, type, resource);
    const struct image_config *c;
    struct slice *names, *values;
    char why[512] = "";
    struct map changed;
    int count = 0;
    enum err err;

    map_changes_by_name(o, v, n, &changed);
    while (image_configs_next(&w))
        count++;
    names = arena_array(o->work, *names, count + n + 1);
    values = arena_array(o->work, *values, count + n + 1);
    w = image_configs_of(tip, type, resource);
    for (count = 0; (c = image_configs_next(&w));) {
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
    err = o->rules->check_all(o->rules->arg, type, resource, names, values, count, why, sizeof(why));
    return err ? rule_error(o, err, why) : API_OK;
}

struct api_error check_configs(const struct image *tip, struct ctl_out *o, enum config_resource type,
                               struct slice resource, const struct config_change *v, int n)
{
    char why[512] = "";
    struct api_error e;

    for (int i = 0; i < n; i++) {
        enum err err;

        if (v[i].value.len > INT16_MAX) /* more than a record can hold: a list that has been appended to */
            return api_error(o, E_INVALID_CONFIG, "The value of %.*s can't have %zu bytes.",
                             QUOTED(v[i].name), v[i].value.len);
        if (o->is_restore) /* see restore.c; readers pass over an invalid value */
            continue;
        if (type == CONFIG_TOPIC && slice_is(v[i].name, SETTING_RESTORE_POINT) && v[i].value.p &&
            !slice_eq(v[i].value, image_config_slice(tip, type, resource, v[i].name)))
            return api_error(o, E_INVALID_CONFIG, "Only `weir restore` sets " SETTING_RESTORE_POINT);
        if (type == CONFIG_BROKER && resource.len == 0 && slice_is(v[i].name, SETTING_BALANCER_MOVES) &&
            !slice_eq(v[i].value, own_moves_text(tip)))
            return api_error(o, E_INVALID_CONFIG,
                             "Only the active controller changes " SETTING_BALANCER_MOVES);
        /* A stored setting can always be deleted, even one that only a newer version knows. */
        if (!v[i].value.p && image_config_slice(tip, type, resource, v[i].name).p)
            continue;
        err = o->rules->check(o->rules->arg, type, resource, v[i].name, v[i].value, why, sizeof(why));
        if (err)
            return rule_error(o, err, why);
    }
    e = o->rules->check_all && !o->is_restore ? check_resulting_settings(tip, o, type, resource, v, n)
                                              : API_OK;
    return e.err ? e : check_tiering(tip, o, type, resource, v, n);
}

size_t configs_growth(const struct image *tip, struct slice owner, enum config_resource type,
                      struct slice resource, const struct config_change *v, int n)
{
    size_t before = 0, after = 0;

    for (int i = 0; i < n; i++) {
        struct slice now = image_config_slice(tip, type, resource, v[i].name);
        size_t entry = sizeof(struct image_config) + resource.len + v[i].name.len + owner.len;

        before += now.p ? entry + now.len : 0;
        after += v[i].value.p ? entry + v[i].value.len : 0;
    }
    return growth_between(before, after);
}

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

/* A new min.insync.replicas empties the ELR, because its replicas may lack records that are acknowledged
 * under the new value. They stay witnesses, which Kafka's ClearElrRecord would forget. The record also voids
 * a proposed ISR that was meant for the old value. A partition that waits for its only eligible replica
 * acknowledges nothing without it, and stays as it is. */
static void empty_elr(const struct image *tip, struct ctl_out *o, const struct image_topic *t,
                      const struct image_partition *p)
{
    struct record_partition_change change = partition_unchanged(t->id, partition_index(p));
    struct meta_record old;
    struct record_partition now;

    if (p->n_elr + p->n_last_elr == 0 || (p->n_isr == 0 && p->n_elr <= 1))
        return;
    partition_record(t, p, &old);
    now = old.partition;
    now.elr = change.elr = change.last_elr = (struct ids){0};
    if (witnesses_are_kept(tip, now.replicas))
        change.last_elr =
            witnesses_as_last_elr(o->work, witnesses_of(o->work, &old.partition), &old.partition, &now);
    ctl_emit(o, RECORD_PARTITION_CHANGE, false)->partition_change = change;
}

typedef void (*partition_fn)(const struct image *tip, struct ctl_out *o, const struct image_topic *t,
                             const struct image_partition *p);

/* Works in steps. true: all partitions of the target are done, and `w` is ready for the next one. */
static bool visit_partitions(const struct image *tip, struct ctl_out *o, const struct target *t,
                             struct walk *w, partition_fn visit)
{
    const bool is_one_topic = t->type == CONFIG_TOPIC;
    const struct image_partition *p;

    if (!w->begun && is_one_topic)
        w->name = t->name;
    walk_resume(w, tip, o);
    while ((p = walk_next(w)) && (!is_one_topic || slice_eq(w->topic->name, t->name)))
        visit(tip, o, w->topic, p);
    if (!p && !w->over)
        return false;
    *w = (struct walk){0};
    return true;
}

/* Dead letters need the rights of the user who has named their topic. Another user takes over by naming it
 * again. */
static bool changes_owner(const struct image *tip, const struct ctl_out *o, const struct target *t,
                          const struct config_change *c)
{
    return c->value.p && slice_eq(c->name, SLICE(SETTING_DEAD_LETTERS)) &&
           !slice_eq(image_config_owner(tip, t->type, t->name, c->name), o->user.name);
}

/* Writes a record if the value changes. For BROKER it always writes one, so that brokers load their
 * certificates again. false: call it again in the next step. */
static bool emit_config(const struct image *tip, struct ctl_out *o, const struct target *t,
                        const struct config_change *c, struct walk *walk)
{
    struct slice now = image_config_slice(tip, t->type, t->name, c->name);
    const bool is_same = now.p && c->value.p ? slice_eq(now, c->value) : !now.p && !c->value.p;

    if (t->type != CONFIG_BROKER && is_same && !changes_owner(tip, o, t, c))
        return true;
    if (slice_eq(c->name, SLICE(SETTING_MIN_ISR)) && image_feature(tip, FEATURE_ELR) > 0 &&
        !visit_partitions(tip, o, t, walk, empty_elr))
        return false;
    if (t->type == CONFIG_TOPIC && slice_is(c->name, SETTING_TIERED) && !slice_is_true(c->value) &&
        topic_is_tiered(tip, t->name) && !visit_partitions(tip, o, t, walk, emit_tier_removal))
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
    for (int i = 0; i < t->n; i++) {
        if (!slice_eq(t->v[i].name, SLICE(SETTING_MIN_ISR)))
            continue;
        if (t->name.len)
            return api_error(o, E_INVALID_CONFIG,
                             "Broker-level min.insync.replicas cannot be altered while ELR is enabled.");
        if (!t->v[i].value.p)
            return api_error(o, E_INVALID_CONFIG,
                             "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.");
    }
    return API_OK;
}

/* Older metadata can't say that a directory is cordoned, so the broker would still get new replicas. */
static struct api_error check_cordoned(const struct image *tip, struct ctl_out *o, const struct target *t)
{
    if (t->type != CONFIG_BROKER || image_feature(tip, FEATURE_METADATA) >= METADATA_VERSION_CORDONED)
        return API_OK;
    for (int i = 0; i < t->n; i++)
        if (t->v[i].value.p && slice_is(t->v[i].name, SETTING_CORDONED))
            return api_error(o, E_INVALID_CONFIG,
                             "cordoned.log.dirs needs metadata.version 4.3-IV0 or later.");
    return API_OK;
}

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
    return type == CONFIG_TOPIC || type == CONFIG_BROKER || type == CONFIG_BROKER_LOGGER ||
           type == CONFIG_CLIENT_METRICS || type == CONFIG_GROUP;
}

/* The progress of a decision between its steps. */
struct alter_state {
    struct mentions seen; /* how often the request names each resource */
    int counted;
    int at;     /* the current resource */
    bool emits; /* it has passed the checks; its changes from `next` on must still be written */
    struct target target;
    int next;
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

/* Counts one resource. false: this step has done enough work. */
static bool count_resource_mention(struct alter_state *s, struct ctl_out *o, int8_t type, struct slice name)
{
    if (ctl_pause(o))
        return false;
    mentions_add(&s->seen, resource_key(o->arena, type, name));
    o->cost += s->counted++ % 16 == 0;
    return true;
}

static int times_named(const struct alter_state *s, struct ctl_out *o, int8_t type, struct slice name)
{
    return *mentions_find_count(&s->seen, resource_key(o->work, type, name));
}

/* After the checks of a resource: begins to write its changes, or goes on to the next resource if there was
 * an error. */
static void finish_resource_check(struct alter_state *s, struct ctl_out *o, struct target t, enum err err)
{
    o->cost += 1 + t.n / 8;
    if (t.type == CONFIG_CLIENT_METRICS) /* the check has compiled its regular expressions */
        o->cost += CTL_STEP_MAX / 2;
    s->target = t;
    s->next = 0;
    s->emits = !err;
    s->at += err != E_OK;
}

/* Writes changes of the current resource. true: none are left. */
static bool emit_resource_changes(const struct image *tip, struct alter_state *s, struct ctl_out *o)
{
    for (; s->emits && s->next < s->target.n; s->next++)
        if (ctl_pause(o) || !emit_config(tip, o, &s->target, &s->target.v[s->next], &s->walk))
            return false;
    s->at += s->emits;
    s->emits = false;
    return true;
}

static int compare_change_names(const void *a, const void *b)
{
    return slice_cmp(((const struct config_change *)a)->name, ((const struct config_change *)b)->name);
}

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
    for (int i = 0; i < t->n; i++)
        if (!t->v[i].value.p && !(ops && ops[i] == CONFIG_DELETE))
            bytes_printf(&nulls, "%s%.*s", nulls.len ? ", " : "", QUOTED(t->v[i].name));
    if (nulls.len)
        e = api_error(o, E_INVALID_REQUEST, "Null value not supported for : %.*s", STR(nulls));
    bytes_drop(&nulls);
    return e;
}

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

static struct api_error check_changes(const struct image *tip, const inc_resource *r, int count,
                                      struct ctl_out *o, struct target *t)
{
    int8_t *ops = arena_alloc(o->work, (size_t)r->configs.n + 1);
    struct api_error e;

    *t = (struct target){.type = (enum config_resource)r->resource_type,
                         .name = r->resource_name,
                         .n = r->configs.n,
                         .v = arena_array(o->arena, *t->v, r->configs.n + 1)};
    for (int i = 0; i < t->n; i++) {
        t->v[i] = (struct config_change){r->configs.v[i].name, r->configs.v[i].value};
        ops[i] = r->configs.v[i].config_operation;
    }
    e = check_target(o, t, r->resource_type, count, ops);
    for (int i = 0; i < t->n && !e.err; i++)
        e = apply_config_operation(tip, o, t, ops[i], &t->v[i]);
    return e.err ? e : check_resource(tip, o, t);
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
    struct alter_state *s = o->state ? o->state : incremental_begin(req, resp, o);
    const inc_resource *r = req->resources.v;

    while (s->counted < req->resources.n)
        if (!count_resource_mention(s, o, r[s->counted].resource_type, r[s->counted].resource_name))
            return;
    while (emit_resource_changes(tip, s, o) && s->at < req->resources.n && !ctl_pause(o)) {
        struct IncrementalAlterConfigsResponse_AlterConfigsResourceResponse *a;
        struct api_error e;
        struct target t;

        r = &req->resources.v[s->at];
        if (r->resource_type == CONFIG_BROKER_LOGGER) {
            s->at++;
            continue;
        }
        a = &resp->responses.v[resp->responses.n++];
        e = check_changes(tip, r, times_named(s, o, r->resource_type, r->resource_name), o, &t);
        a->resource_type = r->resource_type;
        a->resource_name = r->resource_name;
        api_error_set(e, &a->error_code, &a->error_message);
        finish_resource_check(s, o, t, e.err);
    }
    if (req->validate_only)
        o->records.n = 0;
}

/* ---- AlterConfigs: settings that it doesn't name return to their defaults ---- */

typedef struct AlterConfigsRequest_AlterConfigsResource legacy_resource;

static struct api_error check_legacy_resource(const struct image *tip, const legacy_resource *r, int count,
                                              struct ctl_out *o, struct target *t)
{
    struct image_configs w = image_configs_of(tip, (enum config_resource)r->resource_type, r->resource_name);
    size_t capacity = (size_t)r->configs.n + 1;
    const struct image_config *c;
    struct api_error e;
    struct map named;

    while (image_configs_next(&w))
        capacity++;
    *t = (struct target){.type = (enum config_resource)r->resource_type,
                         .name = r->resource_name,
                         .n = r->configs.n,
                         .v = arena_array(o->arena, *t->v, capacity)};
    for (int i = 0; i < t->n; i++)
        t->v[i] = (struct config_change){r->configs.v[i].name, r->configs.v[i].value};
    e = check_target(o, t, r->resource_type, count, NULL);
    if (e.err)
        return e;
    map_changes_by_name(o, t->v, t->n, &named);
    w = image_configs_of(tip, t->type, t->name);
    while ((c = image_configs_next(&w))) /* a restore and the balancer go on */
        if (!map_get(&named, c->name) && !slice_starts_with(c->name, "restore.") &&
            !setting_is_balancer_state(c->name))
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
    struct alter_state *s = o->state ? o->state : legacy_begin(req, resp, o);
    const legacy_resource *r = req->resources.v;

    while (s->counted < req->resources.n)
        if (!count_resource_mention(s, o, r[s->counted].resource_type, r[s->counted].resource_name))
            return;
    while (emit_resource_changes(tip, s, o) && s->at < req->resources.n && !ctl_pause(o)) {
        struct AlterConfigsResponse_AlterConfigsResourceResponse *a = &resp->responses.v[s->at];
        struct api_error e;
        struct target t;

        r = &req->resources.v[s->at];
        e = check_legacy_resource(tip, r, times_named(s, o, r->resource_type, r->resource_name), o, &t);
        a->resource_type = r->resource_type;
        a->resource_name = r->resource_name;
        api_error_set(e, &a->error_code, &a->error_message);
        finish_resource_check(s, o, t, e.err);
    }
    if (req->validate_only)
        o->records.n = 0;
}
