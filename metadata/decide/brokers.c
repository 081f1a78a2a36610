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

enum {
    PRODUCER_IDS_BLOCK = 1000, /* a broker gets this many producer ids at a time, as in Kafka */
    FEATURES_MAX = 64          /* the most features that a broker's registration may list */
};

/* ---- the first records of a cluster ---- */

/* Writes a feature's first level, in the same batch as the records before it. Level 0 needs no record. */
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

/* Returns true if Kafka knows the security protocol of each endpoint. Kafka's nodes stop at a registration
 * with any other protocol. */
static bool has_known_protocols(const struct endpoint *endpoints, int n)
{
    enum { SASL_SSL = 3 };

    for (int i = 0; i < n; i++)
        if (endpoints[i].security_protocol < 0 || endpoints[i].security_protocol > SASL_SSL)
            return false;
    return true;
}

/* Checks the log directories of a registration. The metadata finds a replica's directory by its id, so no id
 * may be a reserved one, occur twice, or belong to another broker. */
static enum err check_dirs(const struct image *tip, const struct BrokerRegistrationRequest *req)
{
    const struct uuids dirs = {req->log_dirs.v, req->log_dirs.n};
    struct image_brokers brokers = image_brokers_all(tip);

    /* This metadata.version can't record the failure of one directory among several. */
    if (!directories_recorded(tip))
        return dirs.n > 1 ? E_UNSUPPORTED_VERSION : E_OK;
    if (dirs.n <= 0 || dirs.n > DIRS_MAX)
        return E_INVALID_REGISTRATION;
    for (int i = 0; i < dirs.n; i++)
        if (directory_is_reserved(&dirs.v[i]) || uuids_have((struct uuids){dirs.v, i}, dirs.v[i]))
            return E_INVALID_REGISTRATION;
    for (const struct image_broker *other; (other = image_brokers_next(&brokers));) {
        if (other->reg.id == req->broker_id)
            continue;
        each_value (dir, dirs)
            if (uuids_have(other->reg.dirs, dir))
                return E_INVALID_REGISTRATION;
    }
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

/* Checks that the broker supports the cluster's current level of every feature. A feature that isn't
 * finalized has level 0. */
static enum err check_features(const struct image *tip, const struct BrokerRegistrationRequest *req)
{
    struct image_features finalized = image_features_all(tip);

    if (req->features.n > FEATURES_MAX || !find_feature(req, SLICE(FEATURE_METADATA)))
        return E_INVALID_REGISTRATION;
    each (supported, req->features) {
        const int level = image_feature_slice(tip, supported->name);

        if (level < supported->min_supported_version || level > supported->max_supported_version)
            return E_UNSUPPORTED_VERSION;
    }
    /* The broker must also know every feature that is on, except kraft.version, which concerns only
     * voters. */
    for (const struct image_feature *f; (f = image_features_next(&finalized));)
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
 * disk of the old process, the old process has ended once its connections are closed. Otherwise the old
 * process may run on another machine, so its session must have ended too. */
static bool id_in_use(const struct image_broker *old, const struct broker_registration *in)
{
    if (!old || uuid_eq(old->reg.incarnation, in->request->incarnation_id))
        return false;
    if (in->connected)
        return true;
    return in->session && !shares_directory(old, in->request);
}

/* Returns the log directories that the broker's previous process had, and that the new process lacks. */
static struct uuids dirs_missing(const struct image_broker *old, const struct BrokerRegistrationRequest *req,
                                 struct ctl_out *o)
{
    if (!old)
        return (struct uuids){0};
    const struct uuids dirs = {req->log_dirs.v, req->log_dirs.n};
    struct uuid *missing = arena_array(o->work, struct uuid, old->reg.dirs.n + 1);
    int n = 0;

    each_value (dir, old->reg.dirs)
        if (!uuids_have(dirs, dir))
            missing[n++] = dir;
    return (struct uuids){missing, n};
}

/* Returns true if the broker names its previous epoch. A broker does so if it has lost no records: it has
 * stopped cleanly, or its machine has kept running. */
static bool names_previous_epoch(const struct image_broker *old, const struct BrokerRegistrationRequest *req)
{
    if (req->previous_broker_epoch == old->reg.epoch)
        return true;
    /* A process may be killed while it registers, and its successor may read the metadata before that
     * registration commits. The successor then names an older epoch, but has lost no records either. */
    const bool names_older_epoch =
        req->previous_broker_epoch >= 0 && req->previous_broker_epoch < old->reg.epoch;

    return names_older_epoch && req->has_read_metadata;
}

/* The progress of begin_incarnation(), which walks over the partitions twice. */
struct incarnation_walks {
    struct walk dirs, isr;
};

/* Changes the partitions of a broker that has restarted, before its new process is registered. Works in
 * steps, and returns true when all partitions are done.
 *
 * The broker leaves every ISR, and also the ELR if it may have lost records. It stays the leader where it is
 * the only replica, because no other broker can have led meanwhile. Such a partition keeps its leader epoch
 * if the broker has lost no records. Otherwise a new epoch warns clients that offsets may now refer to other
 * records. */
static bool begin_incarnation(const struct image *tip, const struct image_broker *old,
                              const struct BrokerRegistrationRequest *req, struct ctl_out *o)
{
    if (!o->state)
        o->state = arena_alloc(o->arena, sizeof(struct incarnation_walks));
    struct incarnation_walks *walks = o->state;
    const struct uuids missing = dirs_missing(old, req, o);
    const bool has_all_records = old && missing.n == 0 && names_previous_epoch(old, req);
    struct changer c;

    changer_init(&c, tip, o, missing.n > 0);
    c.removed = req->broker_id;
    /* A replica whose directory is missing must not lead, even if it is the only replica. So those replicas
     * come first. */
    bool is_done = changer_walk_dirs(&c, &walks->dirs, missing);

    if (is_done) {
        c.unclean = has_all_records ? NOBODY : req->broker_id;
        c.has_lost_disk = missing.n > 0;
        c.alone = has_all_records ? ALONE_STAYS : ALONE_NEW_EPOCH;
        is_done = changer_walk(&c, &walks->isr, WALK_ISR);
    }
    changer_end(&c);
    return is_done;
}

/* Builds the registration's record without the broker's epoch, which the caller sets. A new process begins
 * fenced. `is_repeated` says that the registered process `old` has sent the request again; that process keeps
 * its state. */
static struct meta_record build_registration_record(const struct image *tip,
                                                    const struct BrokerRegistrationRequest *req,
                                                    const struct image_broker *old, bool is_repeated,
                                                    struct ctl_out *o)
{
    struct endpoint *endpoints = arena_array(o->work, struct endpoint, req->listeners.n + 1);
    struct feature_range *features = arena_array(o->work, struct feature_range, req->features.n + 1);
    struct meta_record r = {.type = RECORD_REGISTER_BROKER};

    for (int i = 0; i < req->listeners.n; i++)
        endpoints[i] = (struct endpoint){.name = req->listeners.v[i].name,
                                         .host = req->listeners.v[i].host,
                                         .port = req->listeners.v[i].port,
                                         .security_protocol = req->listeners.v[i].security_protocol};
    for (int i = 0; i < req->features.n; i++)
        features[i] = (struct feature_range){.name = req->features.v[i].name,
                                             .min = req->features.v[i].min_supported_version,
                                             .max = req->features.v[i].max_supported_version};
    r.register_broker = (struct record_register_broker){
        .id = req->broker_id,
        .incarnation = req->incarnation_id,
        .endpoints = endpoints,
        .n_endpoints = req->listeners.n,
        .features = features,
        .n_features = req->features.n,
        .rack = req->rack,
        .fenced = !is_repeated || old->reg.fenced,
        .in_controlled_shutdown = is_repeated && old->reg.in_controlled_shutdown,
        .dirs = {req->log_dirs.v, directories_recorded(tip) ? req->log_dirs.n : 0}};
    return r;
}

static enum err check_registration(const struct image *tip, const struct image_broker *old,
                                   const struct broker_registration *in, const struct ctl_rules *rules)
{
    const struct BrokerRegistrationRequest *req = in->request;

    if (!slice_eq(req->cluster_id, SLICE(rules->cluster_id)))
        return E_INCONSISTENT_CLUSTER_ID;
    if (id_in_use(old, in))
        return E_DUPLICATE_BROKER_REGISTRATION;
    if (req->is_migrating_zk_broker) /* weir takes no part in a migration from ZooKeeper */
        return E_BROKER_ID_NOT_REGISTERED;
    if (registration_is_too_old(req))
        return E_UNSUPPORTED_VERSION;
    if (req->broker_id < 0)
        return E_INVALID_REGISTRATION;
    const enum err err = check_dirs(tip, req);

    if (err)
        return err;
    return check_features(tip, req);
}

void decide_broker_registration(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct BrokerRegistrationRequest *req = ((const struct broker_registration *)in)->request;
    struct BrokerRegistrationResponse *resp = out;
    const struct image_broker *old = image_broker(tip, req->broker_id);
    bool is_repeated = old && uuid_eq(old->reg.incarnation, req->incarnation_id);
    struct meta_record r = build_registration_record(tip, req, old, is_repeated, o);
    enum err err = E_INVALID_REGISTRATION;

    if (record_fits(o, &r) && has_known_protocols(r.register_broker.endpoints, req->listeners.n))
        err = check_registration(tip, old, in, o->rules);
    resp->error_code = err_wire(err);
    resp->broker_epoch = -1;
    if (err)
        return;
    if (!is_repeated && !begin_incarnation(tip, old, req, o))
        return; /* another step follows */
    /* A new process's broker epoch is the offset of its registration in the metadata log. */
    resp->broker_epoch = is_repeated ? old->reg.epoch : o->base_offset + o->records.n;
    resp->previous_epoch_matches = old && !is_repeated && req->previous_broker_epoch == old->reg.epoch;
    r.register_broker.epoch = resp->broker_epoch;
    *ctl_emit(o, r.type, false) = r;
}

/* ---- UnregisterBroker ---- */

/* Takes the broker out of every ISR, in steps, and then removes its registration. Unlike in Kafka, the broker
 * leaves the ELR too, and no election waits for it, because the next broker with this id has other disks. */
void decide_unregister_broker(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    const struct UnregisterBrokerRequest *req = in;
    struct UnregisterBrokerResponse *resp = out;
    const struct image_broker *b = image_broker(tip, req->broker_id);
    struct changer c;

    if (!b) {
        api_error_set(api_error(o, E_BROKER_ID_NOT_REGISTERED, "Broker ID %d is not currently registered",
                                req->broker_id),
                      &resp->error_code, &resp->error_message);
        return;
    }
    changer_init(&c, tip, o, false);
    c.removed = c.unregistered = req->broker_id;
    const bool is_done = changer_walk(&c, walk_get_state(o), WALK_ISR);

    changer_end(&c);
    if (!is_done)
        return;
    ctl_emit(o, RECORD_UNREGISTER_BROKER, false)->unregister_broker =
        (struct UnregisterBrokerRecord){.broker_id = b->reg.id, .broker_epoch = b->reg.epoch};
}

/* ---- ControllerRegistration ---- */

/* Writes the record that registers a controller, or returns why the registration is refused. */
static struct api_error register_controller(const struct image *tip,
                                            const struct ControllerRegistrationRequest *req,
                                            struct ctl_out *o)
{
    struct endpoint *endpoints = arena_array(o->work, struct endpoint, req->listeners.n + 1);
    struct feature_range *features = arena_array(o->work, struct feature_range, req->features.n + 1);
    struct meta_record r = {.type = RECORD_REGISTER_CONTROLLER};

    if (image_feature(tip, FEATURE_METADATA) < METADATA_VERSION_CONTROLLERS)
        return api_error(o, E_UNSUPPORTED_VERSION,
                         "The current MetadataVersion is too old to support controller registrations.");
    if (req->controller_id < 0)
        return api_error(o, E_INVALID_REQUEST, "No controller can have the id %d.", req->controller_id);
    for (int i = 0; i < req->listeners.n; i++)
        endpoints[i] = (struct endpoint){.name = req->listeners.v[i].name,
                                         .host = req->listeners.v[i].host,
                                         .port = req->listeners.v[i].port,
                                         .security_protocol = req->listeners.v[i].security_protocol};
    for (int i = 0; i < req->features.n; i++)
        features[i] = (struct feature_range){.name = req->features.v[i].name,
                                             .min = req->features.v[i].min_supported_version,
                                             .max = req->features.v[i].max_supported_version};
    r.register_controller = (struct record_register_controller){.id = req->controller_id,
                                                                .incarnation = req->incarnation_id,
                                                                .endpoints = endpoints,
                                                                .n_endpoints = req->listeners.n,
                                                                .features = features,
                                                                .n_features = req->features.n};
    if (!has_known_protocols(endpoints, req->listeners.n))
        return api_error(o, E_INVALID_REGISTRATION, "A listener has an unknown security protocol.");
    if (!record_fits(o, &r))
        return api_error(o, E_INVALID_REGISTRATION, "The listeners and features are too large.");
    *ctl_emit(o, r.type, false) = r;
    return API_OK;
}

void decide_controller_registration(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    struct ControllerRegistrationResponse *resp = out;
    const struct api_error e = register_controller(tip, in, o);

    if (e.err)
        api_error_set(e, &resp->error_code, &resp->error_message);
}

/* ---- UnregisterController ---- */

/* Removes a controller's registration. Nothing checks that the controller has stopped, because a controller
 * that still runs registers again. */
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
    ctl_emit(o, RECORD_PRODUCER_IDS, false)->producer_ids =
        (struct ProducerIdsRecord){.broker_id = req->broker_id,
                                   .broker_epoch = req->broker_epoch,
                                   .next_producer_id = tip->next_producer_id + PRODUCER_IDS_BLOCK};
}
