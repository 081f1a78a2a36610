/* Decides UpdateFeatures: all features of a request change, or none. A downgrade that would lose metadata is
 * refused. The error names what would be lost, except for metadata.version. kraft.version belongs to the
 * quorum: the decision only writes a record that asks for the new level. The leader of the quorum then raises
 * it (quorum_upgrade_kraft_version()). */
#include "base/containers/map.h"
#include "base/reason.h"
#include "metadata/decide/change.h"
#include "proto/records/ConfigRecord.h"
#include "proto/records/FeatureLevelRecord.h"
#include "proto/schema/UpdateFeatures.h"
#include <stdio.h>

enum { UPGRADE = 1, SAFE_DOWNGRADE = 2, UNSAFE_DOWNGRADE = 3 };

static struct api_error invalid_level_error(struct ctl_out *o, struct slice name, int level, const char *why)
{
    return api_error(o, E_INVALID_UPDATE_VERSION, "Invalid update version %d for feature %.*s. %s", level,
                     QUOTED(name), why);
}

static struct api_error unsupported_level_error(struct ctl_out *o, struct slice name, int level,
                                                const char *who, int min, int max)
{
    char why[320];

    if (max == 0)
        (void)snprintf(why, sizeof(why), "%s does not support this feature.", who);
    else
        (void)snprintf(why, sizeof(why), "%s only supports versions %d-%d", who, min, max);
    return invalid_level_error(o, name, level, why);
}

static struct feature_range find_feature_range(const struct feature_range *v, int n, struct slice name)
{
    for (int i = 0; i < n; i++)
        if (slice_eq(v[i].name, name))
            return v[i];
    return (struct feature_range){0};
}

/* Every registered broker and controller must support the level. */
static struct api_error check_supported(const struct image *tip, struct ctl_out *o, struct slice name,
                                        int level)
{
    const struct feature_row *row = feature_find(name);
    struct image_brokers brokers = image_brokers_all(tip);
    struct image_controllers controllers = image_controllers_all(tip);
    const struct image_broker *b;
    const struct image_controller *c;
    struct feature_range can;
    char who[48];

    (void)snprintf(who, sizeof(who), "Local controller %d", o->rules->node_id);
    if (level < (row ? row->min : 0) || level > (row ? row->max : 0))
        return unsupported_level_error(o, name, level, who, row ? row->min : 0, row ? row->max : 0);
    while (level != 0 && (b = image_brokers_next(&brokers))) {
        can = find_feature_range(b->reg.features, b->reg.n_features, name);
        (void)snprintf(who, sizeof(who), "Broker %d", b->reg.id);
        if (level < can.min || level > can.max)
            return unsupported_level_error(o, name, level, who, can.min, can.max);
    }
    while (level != 0 && (c = image_controllers_next(&controllers))) {
        can = find_feature_range(c->reg.features, c->reg.n_features, name);
        (void)snprintf(who, sizeof(who), "Controller %d", c->reg.id);
        if (level < can.min || level > can.max)
            return unsupported_level_error(o, name, level, who, can.min, can.max);
    }
    return API_OK;
}

/* ---- dependencies between features ---- */

/* The level that a feature will have when the whole request is done. */
static int level_after_request(const struct image *tip, const struct UpdateFeaturesRequest *req,
                               const char *name)
{
    each (feature_update, req->feature_updates)
        if (slice_eq(feature_update->feature, SLICE(name)))
            return feature_update->max_version_level;
    return image_feature(tip, name);
}

static struct api_error check_dependencies(const struct image *tip, const struct UpdateFeaturesRequest *req,
                                           struct slice name, int level, struct ctl_out *o)
{
    const struct feature_row *row = feature_find(name);
    char why[160];

    if (level == 0 || !row || level_after_request(tip, req, FEATURE_METADATA) >= row->needs_metadata)
        return API_OK;
    (void)snprintf(why, sizeof(why),
                   "%s could not be set to %d because it depends on " FEATURE_METADATA " level %d", row->name,
                   level, row->needs_metadata);
    return invalid_level_error(o, name, level, why);
}

/* ---- what a downgrade would lose ---- */

enum { LOST_LISTED_MAX = 1000 };

struct losses {
    struct bytes text;
    int n;
};

static void add_loss(struct losses *l, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void add_loss(struct losses *l, const char *fmt, ...)
{
    char one[400];

    FORMAT_ARGUMENTS(one, fmt);
    if (l->n++ < LOST_LISTED_MAX)
        bytes_printf(&l->text, "%s%s", l->n > 1 ? ", " : "", one);
}

static void list_elr_losses(const struct image *tip, struct losses *l)
{
    struct image_topics topics = image_topics_from(tip, SLICE_NULL);
    const struct image_topic *t;
    const struct image_partition *p;

    while ((t = image_topics_next(&topics))) {
        struct image_partitions w = image_partitions_from(t, 0);

        while ((p = image_partitions_next(&w)))
            if (p->n_elr || p->n_last_elr)
                add_loss(l, "the eligible leaders of PARTITION %.*s-%d", QUOTED(t->name), partition_index(p));
    }
}

static struct api_error check_downgrade_losses(const struct image *tip, struct slice name, int level,
                                               int type, struct ctl_out *o)
{
    struct api_error e = API_OK;
    struct losses l = {0};

    bytes_init(&l.text, o->work->heap);
    if (slice_eq(name, SLICE(FEATURE_ELR)) && type != UNSAFE_DOWNGRADE)
        list_elr_losses(tip, &l);
    if (l.n > LOST_LISTED_MAX)
        bytes_printf(&l.text, " and %d more", l.n - LOST_LISTED_MAX);
    if (l.n)
        e = api_error(
            o, E_INVALID_UPDATE_VERSION,
            "Invalid update version %d for feature %.*s. Refusing to perform the requested downgrade "
            "because it would delete: %.*s",
            level, QUOTED(name), STR(l.text));
    bytes_drop(&l.text);
    return e;
}

static struct api_error check_downgrade(const struct image *tip, struct slice name, int now, int level,
                                        int type, struct ctl_out *o)
{
    if (level >= now)
        return API_OK;
    if (slice_eq(name, SLICE(FEATURE_KRAFT)))
        return invalid_level_error(o, name, level, "Can't downgrade the version of this feature.");
    if (slice_eq(name, SLICE(FEATURE_WEIR)) && level == 0)
        return invalid_level_error(
            o, name, level, "Level 0 promises that Kafka can read the metadata log, which is no longer so.");
    if (slice_eq(name, SLICE(FEATURE_WEIR)))
        return invalid_level_error(o, name, level,
                                   "The metadata log may have records that an older weir can't read.");
    if (!slice_eq(name, SLICE(FEATURE_METADATA)))
        return check_downgrade_losses(tip, name, level, type, o);
    if (!metadata_version_downgrade_loses(now, level))
        return API_OK;
    return api_error(
        o, E_INVALID_UPDATE_VERSION, "Unsupported metadata.version downgrade from %d to %d. %s", now, level,
        type == UNSAFE_DOWNGRADE ? "Unsafe metadata downgrade is not supported in this version."
                                 : "Refusing to perform the requested downgrade because it might "
                                   "delete metadata information.");
}

/* ---- records ---- */

static void emit_min_isr(struct ctl_out *o, struct slice broker, struct slice value)
{
    ctl_emit(o, RECORD_CONFIG, false)->config = (struct ConfigRecord){.resource_type = CONFIG_BROKER,
                                                                      .resource_name = broker,
                                                                      .name = SLICE(SETTING_MIN_ISR),
                                                                      .value = value};
}

/* ELR needs one min.insync.replicas for all brokers. So the common value is written down, and each broker's
 * own is removed, also that of a broker that isn't registered any more. */
void emit_elr_prerequisites(const struct image *tip, struct ctl_out *o)
{
    struct image_configs w = image_configs_all(tip);
    const struct image_config *c;

    if (!image_config(tip, CONFIG_BROKER, SLICE(""), SETTING_MIN_ISR).p)
        emit_min_isr(o, SLICE(""), o->rules->fallback(o->rules->arg, CONFIG_TOPIC, SLICE(SETTING_MIN_ISR)));
    while ((c = image_configs_next(&w)))
        if (c->type == CONFIG_BROKER && c->resource.len && slice_eq(c->name, SLICE(SETTING_MIN_ISR)))
            emit_min_isr(o, c->resource, SLICE_NULL);
}

/* When ELR is switched off, empties the ELRs, in steps; true: all are done. A partition with an empty ISR
 * keeps its ELR, because no other replica may lead it. That is why CLEAR_ELR can't be used. */
static bool clear_elrs(const struct image *tip, struct walk *w, struct ctl_out *o)
{
    const struct image_partition *p;

    walk_resume(w, tip, o);
    while ((p = walk_next(w))) {
        struct record_partition_change c = partition_unchanged(w->topic->id, partition_index(p));

        c.elr = c.last_elr = (struct ids){0};
        if (p->n_isr > 0 && (p->n_elr > 0 || p->n_last_elr > 0))
            ctl_emit(o, RECORD_PARTITION_CHANGE, false)->partition_change = c;
    }
    return w->over;
}

/* Returns a feature's current level. For kraft.version, the quorum's level counts if it is higher, because a
 * quorum may start at a level that no feature record has. */
static int current_level(const struct image *tip, struct slice name, const struct ctl_out *o)
{
    int level = image_feature_slice(tip, name);

    return slice_eq(name, SLICE(FEATURE_KRAFT)) && o->rules->kraft_version > level ? o->rules->kraft_version
                                                                                   : level;
}

/* Writes what the new levels require, in as many batches as necessary, and then all levels in one batch. */
static void emit_levels(const struct image *tip, const struct UpdateFeaturesRequest *req, struct walk *w,
                        struct ctl_out *o)
{
    int now = image_feature(tip, FEATURE_ELR), then = level_after_request(tip, req, FEATURE_ELR), n = 0;

    if (now == 0 && then > 0)
        emit_elr_prerequisites(tip, o);
    if (now > 0 && then == 0) {
        o->together = "UpdateFeatures";
        if (!clear_elrs(tip, w, o))
            return;
    }
    each (u, req->feature_updates) {
        if (!feature_find(u->feature) && image_feature_slice(tip, u->feature) == 0) /* it stays disabled */
            continue;
        if (slice_eq(u->feature, SLICE(FEATURE_WEIR)) && u->max_version_level == 0)
            continue;
        /* The quorum has this level already. */
        if (slice_eq(u->feature, SLICE(FEATURE_KRAFT)) &&
            u->max_version_level <= current_level(tip, u->feature, o))
            continue;
        ctl_emit(o, RECORD_FEATURE, n++ > 0)->feature =
            (struct FeatureLevelRecord){.name = u->feature, .feature_level = u->max_version_level};
    }
}

bool features_raised_kraft_version(const struct UpdateFeaturesRequest *req,
                                   const struct UpdateFeaturesResponse *resp)
{
    if (req->validate_only || resp->error_code)
        return false;
    for (int i = req->feature_updates.n - 1; i >= 0; i--)
        if (slice_eq(req->feature_updates.v[i].feature, SLICE(FEATURE_KRAFT)))
            return req->feature_updates.v[i].max_version_level > 0;
    return false;
}

/* Returns the request without duplicate features; the last mention counts. This limits the number of records,
 * which must fit into one batch. */
static struct UpdateFeaturesRequest without_duplicates(const struct UpdateFeaturesRequest *req,
                                                       struct ctl_out *o)
{
    struct UpdateFeaturesRequest out = *req;
    struct map seen; /* name → its place in out */
    int n = 0;

    PROTO_ARRAY_NEW(o->arena, UpdateFeaturesRequest_FeatureUpdateKey, out.feature_updates,
                    req->feature_updates.n);
    map_init(&seen, o->work->heap, ctl_random(o));
    each (u, req->feature_updates) {
        struct UpdateFeaturesRequest_FeatureUpdateKey *at = map_get(&seen, u->feature);

        if (!at)
            (void)map_put(&seen, u->feature, at = &out.feature_updates.v[n++]);
        *at = *u;
    }
    map_drop(&seen);
    out.feature_updates.n = n;
    return out;
}

static struct api_error check_update(const struct image *tip, const struct UpdateFeaturesRequest *req,
                                     const struct UpdateFeaturesRequest_FeatureUpdateKey *u, int type,
                                     struct ctl_out *o)
{
    int level = u->max_version_level, now = current_level(tip, u->feature, o);
    struct api_error e;

    if (type < UPGRADE || type > UNSAFE_DOWNGRADE)
        return invalid_level_error(o, u->feature, level,
                                   "The controller does not support the given upgrade type.");
    if (level < 0)
        return invalid_level_error(o, u->feature, level, "A feature version cannot be less than 0.");
    e = check_supported(tip, o, u->feature, level);
    if (e.err)
        return e;
    if (level < now && type == UPGRADE)
        return invalid_level_error(
            o, u->feature, level,
            "Can't downgrade the version of this feature without setting the upgrade type to either safe "
            "or unsafe downgrade.");
    if (level > now && type != UPGRADE)
        return invalid_level_error(o, u->feature, level, "Can't downgrade to a newer version.");
    e = check_dependencies(tip, req, u->feature, level, o);
    return e.err ? e : check_downgrade(tip, u->feature, now, level, type, o);
}

/* Fills the response. True: all updates are valid. */
static bool check_request(const struct image *tip, const struct UpdateFeaturesRequest *req,
                          struct UpdateFeaturesResponse *resp, struct ctl_out *o)
{
    struct api_error e = API_OK;

    for (int i = 0; i < req->feature_updates.n && !e.err; i++) {
        const struct UpdateFeaturesRequest_FeatureUpdateKey *u = &req->feature_updates.v[i];
        int type = o->version > 0 ? u->upgrade_type : u->allow_downgrade ? SAFE_DOWNGRADE : UPGRADE;

        e = check_update(tip, req, u, type, o);
    }
    resp->error_code = err_wire(e.err);
    if (e.err) {
        resp->error_message =
            api_error(o, e.err,
                      "The update failed for all features since the following feature had an "
                      "error: %.*s",
                      STR(e.text))
                .text;
    } else if (o->version <= 1) {
        PROTO_ARRAY_NEW(o->arena, UpdateFeaturesResponse_UpdatableFeatureResult, resp->results,
                        req->feature_updates.n);
        for (int i = 0; i < resp->results.n; i++)
            resp->results.v[i].feature = req->feature_updates.v[i].feature;
    }
    return !e.err;
}

void decide_update_features(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    struct update {
        struct UpdateFeaturesRequest request;
        struct walk walk;
    } *s = o->state;

    if (!s) {
        s = o->state = arena_alloc(o->arena, sizeof(*s));
        s->request = without_duplicates(in, o);
        if (!check_request(tip, &s->request, out, o) || s->request.validate_only)
            return;
    }
    emit_levels(tip, &s->request, &s->walk, o);
}
