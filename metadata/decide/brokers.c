/* Decides BrokerRegistration, UnregisterBroker, ControllerRegistration, UnregisterController and
 * AllocateProducerIds, and the first records of a cluster. */
#include "base/check.h"
#include "metadata/balancing.h"
#include "metadata/decide/change.h"
#include "metadata/program.h"
#include "proto/records/ConfigRecord.h"
#include "proto/records/FeatureLevelRecord.h"
#include "proto/records/ProducerIdsRecord.h"
#include "proto/records/UnregisterBrokerRecord.h"
#include "proto/schema/AllocateProducerIds.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/ControllerRegistration.h"
#include "proto/schema/UnregisterBroker.h"
#include "proto/schema/UnregisterController.h"

enum { PRODUCER_IDS_BLOCK = 1000, FEATURES_MAX = 64 };

static void emit_feature(struct ctl_out *o, const char *name, int16_t level)
{
    if (level > 0)
        ctl_emit(o, RECORD_FEATURE, o->records.n > 0)->feature =
            (struct FeatureLevelRecord){.name = SLICE(name), .feature_level = level};
}

void decide_bootstrap(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct bootstrap *b = in;

    if (image_feature(tip, FEATURE_METADATA) > 0)
        return;
    for (const struct feature_row *f = FEATURES; f < FEATURES + FEATURE_COUNT; f++) {
        if (strcmp(f->name, FEATURE_ELR) == 0 && b->features.elr > 0)
            emit_elr_prerequisites(tip, o);
        emit_feature(o, f->name, initial_level(&b->features, f));
    }
    each_value (user, b->users)
        ctl_emit(o, RECORD_SCRAM, true)->scram = user;
    if (b->balances)
        ctl_emit(o, RECORD_CONFIG, true)->config =
            (struct ConfigRecord){.resource_type = CONFIG_BROKER,
                                  .resource_name = SLICE(""),
                                  .name = SLICE(SETTING_BALANCER_INITIAL_MODE),
                                  .value = SLICE("on")};
}

/* ---- BrokerRegistration ---- */

/* Kafka's nodes stop at a registration with a security protocol that they don't know. */
static bool has_known_protocols(const struct endpoint *endpoints, int n)
{
    enum { SASL_SSL = 3 };

    for (int i = 0; i < n; i++)
        if (endpoints[i].security_protocol < 0 || endpoints[i].security_protocol > SASL_SSL)
            return false;
    return true;
}

static enum err check_dirs(const struct image *tip, const struct BrokerRegistrationRequest *req)
{
    struct uuids dirs = {req->log_dirs.v, req->log_dirs.n};
    struct image_brokers w = image_brokers_all(tip);
    const struct image_broker *b;

    /* This metadata.version can't record the failure of one directory among several. */
    if (!directories_recorded(tip))
        return dirs.n > 1 ? E_UNSUPPORTED_VERSION : E_OK;
    if (dirs.n <= 0 || dirs.n > DIRS_MAX)
        return E_INVALID_REGISTRATION;
    for (int i = 0; i < dirs.n; i++)
        if (directory_is_reserved(&dirs.v[i]) || uuids_have((struct uuids){dirs.v, i}, dirs.v[i]))
            return E_INVALID_REGISTRATION;
    while ((b = image_brokers_next(&w)))
        for (int i = 0; b->reg.id != req->broker_id && i < dirs.n; i++)
            if (uuids_have(b->reg.dirs, dirs.v[i]))
                return E_INVALID_REGISTRATION;
    return E_OK;
}

static const struct BrokerRegistrationRequest_Feature *find_feature(
    const struct BrokerRegistrationRequest *req, struct slice name)
{
    each (feature, req->features)
        if (slice_eq(feature->name, name))
            return feature;
    return NULL;
}

/* The broker must support the current level of every feature. A feature that isn't finalized has level 0. */
static enum err check_features(const struct image *tip, const struct BrokerRegistrationRequest *req)
{
    struct image_features w = image_features_all(tip);
    const struct image_feature *f;

    if (req->features.n > FEATURES_MAX || !find_feature(req, SLICE(FEATURE_METADATA)))
        return E_INVALID_REGISTRATION;
    each (b, req->features) {
        int level = image_feature_slice(tip, b->name);

        if (level < b->min_supported_version || level > b->max_supported_version)
            return E_UNSUPPORTED_VERSION;
    }
    while ((f = image_features_next(&w))) /* kraft.version concerns only voters */
        if (!find_feature(req, f->name) && !slice_eq(f->name, SLICE(FEATURE_KRAFT)))
            return E_UNSUPPORTED_VERSION;
    return E_OK;
}

static bool shares_directory(const struct image_broker *old, const struct BrokerRegistrationRequest *req)
{
    each_value (dir, old->reg.dirs)
        if (uuids_have((struct uuids){req->log_dirs.v, req->log_dirs.n}, dir))
            return true;
    return false;
}

bool broker_is_restarted(const struct image_broker *old, const struct BrokerRegistrationRequest *req)
{
    return !uuid_eq(old->reg.incarnation, req->incarnation_id) && shares_directory(old, req);
}

/* Returns true if another process holds this broker id and may still be running. If the new process has a
 * disk of the old one, the old one has ended once its connections are closed. Otherwise its session must have
 * ended too. */
static bool id_in_use(const struct image_broker *old, const struct broker_registration *in)
{
    if (!old || uuid_eq(old->reg.incarnation, in->request->incarnation_id))
        return false;
    return in->connected || (in->session && !shares_directory(old, in->request));
}

/* Directories that the old incarnation had and the new one doesn't. */
static struct uuids dirs_missing(const struct image_broker *old, const struct BrokerRegistrationRequest *req,
                                 struct ctl_out *o)
{
    const struct uuids dirs = {req->log_dirs.v, req->log_dirs.n};
    struct uuid *missing;
    int n = 0;

    if (!old)
        return (struct uuids){0};
    missing = arena_array(o->work, *missing, old->reg.dirs.n + 1);
    each_value (dir, old->reg.dirs)
        if (!uuids_have(dirs, dir))
            missing[n++] = dir;
    return (struct uuids){missing, n};
}

/* A broker names its previous epoch if it has lost no records: it stopped cleanly, or the machine kept
 * running. The epoch may be an old one if a process was killed while it registered, and its successor read
 * the metadata before that committed. No records are lost then. */
static bool names_previous_epoch(const struct image_broker *old, const struct BrokerRegistrationRequest *req)
{
    return req->previous_broker_epoch == old->reg.epoch ||
           (req->has_read_metadata && req->previous_broker_epoch >= 0 &&
            req->previous_broker_epoch < old->reg.epoch);
}

/* Removes a restarted broker from every ISR, and from the ELR if it may have lost records. It stays leader
 * where it is the only replica, because no other broker can have led meanwhile. It keeps the leader epoch if
 * it lost no records. Otherwise a new epoch warns clients that offsets may now refer to other records. It
 * doesn't lead partitions whose directory is missing. */
static bool begin_incarnation(const struct image *tip, const struct image_broker *old,
                              const struct BrokerRegistrationRequest *req, struct ctl_out *o)
{
    struct walks {
        struct walk dirs, isr;
    } *s = o->state ? o->state : (o->state = arena_alloc(o->arena, sizeof(*s)));
    struct uuids missing = dirs_missing(old, req, o);
    bool kept = old && missing.n == 0 && names_previous_epoch(old, req);
    struct changer c;
    bool over;

    changer_init(&c, tip, o, missing.n > 0);
    c.removed = req->broker_id;
    over = changer_walk_dirs(&c, &s->dirs, missing);
    if (over) {
        c.unclean = kept ? NOBODY : req->broker_id;
        c.has_lost_disk = missing.n > 0;
        c.alone = kept ? ALONE_STAYS : ALONE_NEW_EPOCH;
        over = changer_walk(&c, &s->isr, WALK_ISR);
    }
    changer_end(&c);
    return over;
}

/* Builds the record without the broker's epoch, which the caller sets. */
static struct meta_record build_registration_record(const struct image *tip,
                                                    const struct BrokerRegistrationRequest *req,
                                                    const struct image_broker *old, bool same,
                                                    struct ctl_out *o)
{
    struct endpoint *e = arena_array(o->work, struct endpoint, req->listeners.n + 1);
    struct feature_range *f = arena_array(o->work, struct feature_range, req->features.n + 1);
    struct meta_record r = {.type = RECORD_REGISTER_BROKER};

    for (int i = 0; i < req->listeners.n; i++)
        e[i] = (struct endpoint){.name = req->listeners.v[i].name,
                                 .host = req->listeners.v[i].host,
                                 .port = req->listeners.v[i].port,
                                 .security_protocol = req->listeners.v[i].security_protocol};
    for (int i = 0; i < req->features.n; i++)
        f[i] = (struct feature_range){.name = req->features.v[i].name,
                                      .min = req->features.v[i].min_supported_version,
                                      .max = req->features.v[i].max_supported_version};
    r.register_broker = (struct record_register_broker){
        .id = req->broker_id,
        .incarnation = req->incarnation_id,
        .endpoints = e,
        .n_endpoints = req->listeners.n,
        .features = f,
        .n_features = req->features.n,
        .rack = req->rack,
        .fenced = !same || old->reg.fenced,
        .in_controlled_shutdown = same && old->reg.in_controlled_shutdown,
        .dirs = {req->log_dirs.v, directories_recorded(tip) ? req->log_dirs.n : 0}};
    return r;
}

static enum err check_registration(const struct image *tip, const struct image_broker *old,
                                   const struct broker_registration *in, const struct ctl_rules *rules)
{
    const struct BrokerRegistrationRequest *req = in->request;
    enum err err;

    if (!slice_eq(req->cluster_id, SLICE(rules->cluster_id)))
        return E_INCONSISTENT_CLUSTER_ID;
    if (id_in_use(old, in))
        return E_DUPLICATE_BROKER_REGISTRATION;
    if (req->is_migrating_zk_broker)
        return E_BROKER_ID_NOT_REGISTERED;
    if (registration_is_too_old(req))
        return E_UNSUPPORTED_VERSION;
    err = req->broker_id < 0 ? E_INVALID_REGISTRATION : check_dirs(tip, req);
    return err ? err : check_features(tip, req);
}

void decide_broker_registration(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct BrokerRegistrationRequest *req = ((const struct broker_registration *)in)->request;
    struct BrokerRegistrationResponse *resp = out;
    const struct image_broker *old = image_broker(tip, req->broker_id);
    bool same = old && uuid_eq(old->reg.incarnation, req->incarnation_id);
    struct meta_record r = build_registration_record(tip, req, old, same, o);
    bool is_valid = record_fits(o, &r) && has_known_protocols(r.register_broker.endpoints, req->listeners.n);
    enum err err = is_valid ? check_registration(tip, old, in, o->rules) : E_INVALID_REGISTRATION;

    resp->error_code = err_wire(err);
    resp->broker_epoch = -1;
    if (err)
        return;
    if (!same && !begin_incarnation(tip, old, req, o))
        return;
    resp->broker_epoch = same ? old->reg.epoch : o->base_offset + o->records.n;
    resp->previous_epoch_matches = old && !same && req->previous_broker_epoch == old->reg.epoch;
    r.register_broker.epoch = resp->broker_epoch;
    *ctl_emit(o, r.type, false) = r;
}

/* ---- UnregisterBroker ---- */

/* Unlike in Kafka, the broker leaves the ELR too, and no election waits for it: the next broker with this id
 * has other disks. */
void decide_unregister_broker(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct UnregisterBrokerRequest *req = in;
    struct UnregisterBrokerResponse *resp = out;
    const struct image_broker *b = image_broker(tip, req->broker_id);
    struct meta_record *r;
    struct changer c;
    bool over;

    if (!b) {
        api_error_set(api_error(o, E_BROKER_ID_NOT_REGISTERED, "Broker ID %d is not currently registered",
                                req->broker_id),
                      &resp->error_code, &resp->error_message);
        return;
    }
    changer_init(&c, tip, o, false);
    c.removed = c.unregistered = req->broker_id;
    over = changer_walk(&c, walk_get_state(o), WALK_ISR);
    changer_end(&c);
    if (!over)
        return;
    r = ctl_emit(o, RECORD_UNREGISTER_BROKER, false);
    r->unregister_broker =
        (struct UnregisterBrokerRecord){.broker_id = b->reg.id, .broker_epoch = b->reg.epoch};
}

/* ---- ControllerRegistration ---- */

void decide_controller_registration(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct ControllerRegistrationRequest *req = in;
    struct ControllerRegistrationResponse *resp = out;
    struct endpoint *e = arena_array(o->work, struct endpoint, req->listeners.n + 1);
    struct feature_range *f = arena_array(o->work, struct feature_range, req->features.n + 1);
    struct meta_record r = {.type = RECORD_REGISTER_CONTROLLER};

    if (image_feature(tip, FEATURE_METADATA) < METADATA_VERSION_CONTROLLERS) {
        api_error_set(
            api_error(o, E_UNSUPPORTED_VERSION,
                      "The current MetadataVersion is too old to support controller registrations."),
            &resp->error_code, &resp->error_message);
        return;
    }
    if (req->controller_id < 0) {
        api_error_set(
            api_error(o, E_INVALID_REQUEST, "No controller can have the id %d.", req->controller_id),
            &resp->error_code, &resp->error_message);
        return;
    }
    for (int i = 0; i < req->listeners.n; i++)
        e[i] = (struct endpoint){.name = req->listeners.v[i].name,
                                 .host = req->listeners.v[i].host,
                                 .port = req->listeners.v[i].port,
                                 .security_protocol = req->listeners.v[i].security_protocol};
    for (int i = 0; i < req->features.n; i++)
        f[i] = (struct feature_range){.name = req->features.v[i].name,
                                      .min = req->features.v[i].min_supported_version,
                                      .max = req->features.v[i].max_supported_version};
    r.register_controller = (struct record_register_controller){.id = req->controller_id,
                                                                .incarnation = req->incarnation_id,
                                                                .endpoints = e,
                                                                .n_endpoints = req->listeners.n,
                                                                .features = f,
                                                                .n_features = req->features.n};
    if (!has_known_protocols(e, req->listeners.n))
        api_error_set(api_error(o, E_INVALID_REGISTRATION, "A listener has an unknown security protocol."),
                      &resp->error_code, &resp->error_message);
    else if (record_fits(o, &r))
        *ctl_emit(o, r.type, false) = r;
    else
        api_error_set(api_error(o, E_INVALID_REGISTRATION, "The listeners and features are too large."),
                      &resp->error_code, &resp->error_message);
}

/* ---- UnregisterController ---- */

/* A controller that still runs registers again. */
void decide_unregister_controller(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct UnregisterControllerRequest *req = in;
    struct UnregisterControllerResponse *resp = out;
    struct api_error e = API_OK;

    if (req->controller_id == o->rules->node_id)
        e = api_error(o, E_INVALID_REQUEST, "Controller cannot unregister itself while it is active.");
    else if (image_feature(tip, FEATURE_METADATA) < METADATA_VERSION_UNREGISTER)
        e = api_error(o, E_UNSUPPORTED_VERSION, "Unregistering a controller needs metadata.version %s.",
                      metadata_version_name(METADATA_VERSION_UNREGISTER));
    else if (!image_controller(tip, req->controller_id))
        e = api_error(o, E_CONTROLLER_ID_NOT_REGISTERED, "Controller ID %d is not currently registered.",
                      req->controller_id);
    else
        ctl_emit(o, RECORD_UNREGISTER_CONTROLLER, false)->unregister_controller.controller_id =
            req->controller_id;
    api_error_set(e, &resp->error_code, &resp->error_message);
}

/* ---- AllocateProducerIds ---- */

void decide_allocate_producer_ids(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct AllocateProducerIdsRequest *req = in;
    struct AllocateProducerIdsResponse *resp = out;
    struct meta_record *r;

    if (!broker_has_epoch(tip, req->broker_id, req->broker_epoch)) {
        resp->error_code = err_wire(E_STALE_BROKER_EPOCH);
        return;
    }
    if (tip->next_producer_id > INT64_MAX - PRODUCER_IDS_BLOCK) {
        resp->error_code = err_wire(E_UNKNOWN_SERVER_ERROR);
        return;
    }
    resp->producer_id_start = tip->next_producer_id;
    resp->producer_id_len = PRODUCER_IDS_BLOCK;
    r = ctl_emit(o, RECORD_PRODUCER_IDS, false);
    r->producer_ids =
        (struct ProducerIdsRecord){.broker_id = req->broker_id,
                                   .broker_epoch = req->broker_epoch,
                                   .next_producer_id = tip->next_producer_id + PRODUCER_IDS_BLOCK};
}
