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

enum { UPGRADE = 1, SAFE_DOWNGRADE = 2, UNSAFE_DOWNGRADE = 3 }; /* the request's UpgradeType */

static struct api_error invalid_level_error(struct ctl_out *o, struct slice name, int level, const char *why)
{
    return api_error(o, E_INVALID_UPDATE_VERSION, "Invalid update version %d for feature %.*s. %s", level,
                     QUOTED(name), why);
}

/* Checks that `level` is in the range that one node supports. `role` and `id` name that node in the error. */
static struct api_error check_in_range(struct ctl_out *o, struct slice name, int level,
                                       struct feature_range range, const char *role, int32_t id)
{
    char why[320];

    if (level >= range.min && level <= range.max)
        return API_OK;
    if (range.max == 0)
        (void)snprintf(why, sizeof(why), "%s %d does not support this feature.", role, id);
    else
        (void)snprintf(why, sizeof(why), "%s %d only supports versions %d-%d", role, id, range.min,
                       range.max);
    return invalid_level_error(o, name, level, why);
}

/* Returns the levels of a feature that a node's registration lists. A node that doesn't list the feature
 * supports only level 0. */
static struct feature_range find_feature_range(const struct feature_range *v, int n, struct slice name)
{
    for (int i = 0; i < n; i++)
        if (slice_eq(v[i].name, name))
            return v[i];
    return (struct feature_range){0};
}

/* Checks that this controller, and every registered broker and controller, supports the level. A node would
 * stop at a level that it doesn't support. */
static struct api_error check_supported(const struct image *tip, struct ctl_out *o, struct slice name,
                                        int level)
{
    const struct feature_row *row = feature_find(name);
    struct image_brokers brokers = image_brokers_all(tip);
    struct image_controllers controllers = image_controllers_all(tip);
    struct feature_range range = {0};

    if (row)
        range = (struct feature_range){.min = row->min, .max = row->max};
    struct api_error e = check_in_range(o, name, level, range, "Local controller", o->rules->node_id);

    if (level == 0) /* the other nodes have no say in turning a feature off */
        return e;
    for (const struct image_broker *b; !e.err && (b = image_brokers_next(&brokers));) {
        range = find_feature_range(b->reg.features, b->reg.n_features, name);
        e = check_in_range(o, name, level, range, "Broker", b->reg.id);
    }
    for (const struct image_controller *c; !e.err && (c = image_controllers_next(&controllers));) {
        range = find_feature_range(c->reg.features, c->reg.n_features, name);
        e = check_in_range(o, name, level, range, "Controller", c->reg.id);
    }
    return e;
}

/* ---- dependencies between features ---- */

/* Returns the level that a feature will have when the whole request is done. */
static int level_after_request(const struct image *tip, const struct UpdateFeaturesRequest *req,
                               const char *name)
{
    each (feature_update, req->feature_updates)
        if (slice_eq(feature_update->feature, SLICE(name)))
            return feature_update->max_version_level;
    return image_feature(tip, name);
}

/* Checks that the metadata.version allows the feature's new level. The same request may raise the
 * metadata.version too. */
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

enum { LOST_LISTED_MAX = 1000 }; /* the most losses that one error message lists */

/* The list of what a downgrade would delete, for the error message. */
struct losses {
    struct bytes text;
    int n; /* also counts the losses that `text` doesn't list */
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

    for (const struct image_topic *t; (t = image_topics_next(&topics));) {
        struct image_partitions w = image_partitions_from(t, 0);

        for (const struct image_partition *p; (p = image_partitions_next(&w));)
            if (p->n_elr || p->n_last_elr)
                add_loss(l, "the eligible leaders of PARTITION %.*s-%d", QUOTED(t->name), partition_index(p));
    }
}

/* Refuses a safe downgrade that would delete metadata, and lists that metadata in the error. Only turning the
 * ELR feature off deletes any: the partitions' ELRs. */
static struct api_error check_downgrade_losses(const struct image *tip, struct slice name, int level,
                                               int type, struct ctl_out *o)
{
    struct api_error e = API_OK;
    struct losses losses = {0};

    bytes_init(&losses.text, o->work->heap);
    if (slice_eq(name, SLICE(FEATURE_ELR)) && type != UNSAFE_DOWNGRADE)
        list_elr_losses(tip, &losses);
    if (losses.n > LOST_LISTED_MAX)
        bytes_printf(&losses.text, " and %d more", losses.n - LOST_LISTED_MAX);
    if (losses.n)
        e = api_error(
            o, E_INVALID_UPDATE_VERSION,
            "Invalid update version %d for feature %.*s. Refusing to perform the requested downgrade "
            "because it would delete: %.*s",
            level, QUOTED(name), STR(losses.text));
    bytes_drop(&losses.text);
    return e;
}

/* Checks whether the feature may be lowered from the level `now` to `level`. kraft.version and weir.version
 * never may, and metadata.version only across levels that add no metadata. */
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

/* The ELR feature needs one min.insync.replicas for all brokers. So the common value is written to the
 * metadata, and each broker's own value is removed, also that of a broker that is no longer registered. */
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

/* Empties the partitions' ELRs when the ELR feature is turned off. Works in steps, and returns true when all
 * partitions are done. A partition with an empty ISR keeps its ELR, because no other replica may lead that
 * partition. That is why a ClearElrRecord, which empties all ELRs, can't be used. */
static bool clear_elrs(const struct image *tip, struct walk *w, struct ctl_out *o)
{
    walk_resume(w, tip, o);
    for (const struct image_partition *p; (p = walk_next(w));) {
        struct record_partition_change change = partition_unchanged(w->topic->id, partition_index(p));
        const bool has_elr = p->n_elr > 0 || p->n_last_elr > 0;

        change.elr = change.last_elr = (struct ids){0};
        if (has_elr && p->n_isr > 0)
            ctl_emit(o, RECORD_PARTITION_CHANGE, false)->partition_change = change;
    }
    return w->over;
}

/* Returns a feature's current level. For kraft.version, the quorum's level counts if it is higher, because a
 * quorum may start at a level that no feature record has. */
static int current_level(const struct image *tip, struct slice name, const struct ctl_out *o)
{
    const int level = image_feature_slice(tip, name);

    if (slice_eq(name, SLICE(FEATURE_KRAFT)))
        return max(level, o->rules->kraft_version);
    return level;
}

/* Returns false for a valid update that must not, or need not, be written to the metadata log. */
static bool needs_record(const struct image *tip, const struct UpdateFeaturesRequest_FeatureUpdateKey *u,
                         const struct ctl_out *o)
{
    if (!feature_find(u->feature)) /* a feature that this build doesn't know can only be turned off */
        return image_feature_slice(tip, u->feature) != 0;
    if (slice_eq(u->feature, SLICE(FEATURE_WEIR))) /* level 0 is never written (metadata/features.h) */
        return u->max_version_level != 0;
    if (slice_eq(u->feature, SLICE(FEATURE_KRAFT))) /* the quorum may have this level already */
        return u->max_version_level > current_level(tip, u->feature, o);
    return true;
}

/* Writes the records that the new levels require, in as many steps and batches as necessary. Then writes all
 * new levels, in one batch. */
static void emit_levels(const struct image *tip, const struct UpdateFeaturesRequest *req, struct walk *w,
                        struct ctl_out *o)
{
    const int elr_before = image_feature(tip, FEATURE_ELR);
    const int elr_after = level_after_request(tip, req, FEATURE_ELR);
    bool is_glued = false;

    if (elr_before == 0 && elr_after > 0)
        emit_elr_prerequisites(tip, o);
    if (elr_before > 0 && elr_after == 0) {
        o->together = "UpdateFeatures";
        if (!clear_elrs(tip, w, o))
            return;
    }
    each (u, req->feature_updates) {
        if (!needs_record(tip, u, o))
            continue;
        ctl_emit(o, RECORD_FEATURE, is_glued)->feature =
            (struct FeatureLevelRecord){.name = u->feature, .feature_level = u->max_version_level};
        is_glued = true;
    }
}

bool features_raised_kraft_version(const struct UpdateFeaturesRequest *req,
                                   const struct UpdateFeaturesResponse *resp)
{
    if (req->validate_only || resp->error_code)
        return false;
    for (int i = req->feature_updates.n - 1; i >= 0; i--) /* the last mention of a feature counts */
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

        if (!at) {
            at = &out.feature_updates.v[n++];
            (void)map_put(&seen, u->feature, at);
        }
        *at = *u;
    }
    map_drop(&seen);
    out.feature_updates.n = n;
    return out;
}

/* Returns the update's UpgradeType. Version 0 of the request has only a flag that allows a downgrade. */
static int upgrade_type(const struct UpdateFeaturesRequest_FeatureUpdateKey *u, int16_t version)
{
    if (version > 0)
        return u->upgrade_type;
    return u->allow_downgrade ? SAFE_DOWNGRADE : UPGRADE;
}

/* Checks the update of one feature: all nodes support the new level, the upgrade type fits the direction of
 * the change, the metadata.version allows the level, and no metadata is lost. */
static struct api_error check_update(const struct image *tip, const struct UpdateFeaturesRequest *req,
                                     const struct UpdateFeaturesRequest_FeatureUpdateKey *u,
                                     struct ctl_out *o)
{
    const int type = upgrade_type(u, o->version);
    const int level = u->max_version_level;
    const int now = current_level(tip, u->feature, o);

    if (type < UPGRADE || type > UNSAFE_DOWNGRADE)
        return invalid_level_error(o, u->feature, level,
                                   "The controller does not support the given upgrade type.");
    if (level < 0)
        return invalid_level_error(o, u->feature, level, "A feature version cannot be less than 0.");
    struct api_error e = check_supported(tip, o, u->feature, level);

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
    if (e.err)
        return e;
    return check_downgrade(tip, u->feature, now, level, type, o);
}

/* Checks all updates of the request, and fills the response. Returns true if all updates are valid. One
 * invalid update fails the whole request. */
static bool check_request(const struct image *tip, const struct UpdateFeaturesRequest *req,
                          struct UpdateFeaturesResponse *resp, struct ctl_out *o)
{
    struct api_error e = API_OK;

    for (int i = 0; i < req->feature_updates.n && !e.err; i++)
        e = check_update(tip, req, &req->feature_updates.v[i], o);
    resp->error_code = err_wire(e.err);
    if (e.err) {
        resp->error_message =
            api_error(o, e.err,
                      "The update failed for all features since the following feature had an "
                      "error: %.*s",
                      STR(e.text))
                .text;
    } else if (o->version <= 1) { /* later versions have no result for each feature */
        PROTO_ARRAY_NEW(o->arena, UpdateFeaturesResponse_UpdatableFeatureResult, resp->results,
                        req->feature_updates.n);
        for (int i = 0; i < resp->results.n; i++)
            resp->results.v[i].feature = req->feature_updates.v[i].feature;
    }
    return !e.err;
}

/* What the decision keeps between its steps. */
struct update {
    struct UpdateFeaturesRequest request; /* without duplicates */
    struct walk walk;
};

void decide_update_features(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    struct update *s = o->state;

    if (!s) {
        s = o->state = arena_alloc(o->arena, sizeof(*s));
        s->request = without_duplicates(in, o);
        if (!check_request(tip, &s->request, out, o) || s->request.validate_only)
            return;
    }
    emit_levels(tip, &s->request, &s->walk, o);
}
