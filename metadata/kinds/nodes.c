/* Registered brokers and controllers in an image. */
#include "base/check.h"
#include "metadata/kinds/kinds.h"
#include <inttypes.h>

/* Packs the array of endpoints, and then their texts. Returns the copy, or NULL while the packer only
 * measures. */
static const struct endpoint *pack_endpoints(struct packer *p, const struct endpoint *v, int32_t n)
{
    struct endpoint *copy = pack(p, v, (size_t)n * sizeof(*copy), alignof(struct endpoint));

    for (int32_t i = 0; i < n; i++) {
        const struct slice name = pack_slice(p, v[i].name);
        const struct slice host = pack_slice(p, v[i].host);

        if (copy) {
            copy[i].name = name;
            copy[i].host = host;
        }
    }
    return copy;
}

/* Like pack_endpoints(), for the features that a node supports. */
static const struct feature_range *pack_features(struct packer *p, const struct feature_range *v, int32_t n)
{
    struct feature_range *copy = pack(p, v, (size_t)n * sizeof(*copy), alignof(struct feature_range));

    for (int32_t i = 0; i < n; i++) {
        struct slice name = pack_slice(p, v[i].name);

        if (copy)
            copy[i].name = name;
    }
    return copy;
}

/* ---- brokers ---- */

static void broker_pack(struct packer *p, struct image_broker *b, const struct record_register_broker *r)
{
    b->reg.endpoints = pack_endpoints(p, r->endpoints, r->n_endpoints);
    b->reg.features = pack_features(p, r->features, r->n_features);
    b->reg.rack = pack_slice(p, r->rack);
    b->reg.dirs.v = pack(p, r->dirs.v, (size_t)r->dirs.n * sizeof(struct uuid), 1);
    b->reg.cordoned.v = pack(p, r->cordoned.v, (size_t)r->cordoned.n * sizeof(struct uuid), 1);
}

/* Allocates the image's value for a broker, with its lists and texts in the same block. The first
 * broker_pack() only measures that block. */
static struct image_broker *broker_make(struct free_list *fl, const struct record_register_broker *r)
{
    struct image_broker measure = {.reg = *r};
    struct packer p = {.len = sizeof(measure)};

    broker_pack(&p, &measure, r);
    struct image_broker *b = heap_alloc(fl->heap, p.len);

    b->ref.refs = 1;
    (void)image_int_key(b->key, r->id);
    b->reg = *r;
    p = (struct packer){.to = (uint8_t *)b, .len = sizeof(*b)};
    broker_pack(&p, b, r);
    return b;
}

static struct slice broker_key(const struct pval *v)
{
    return slice_of(((const struct image_broker *)v)->key, 4);
}

static struct meta_record broker_record(const struct pval *v)
{
    const struct image_broker *b = (const struct image_broker *)v;

    return (struct meta_record){.type = RECORD_REGISTER_BROKER, .register_broker = b->reg};
}

const struct image_kind broker_kind = {.map = {.key = broker_key}, .record = broker_record};

const struct image_broker *image_broker(const struct image *i, int32_t id)
{
    uint8_t key[4];

    return (const struct image_broker *)pmap_get(&i->brokers, image_int_key(key, id));
}

struct ids image_broker_ids(const struct image *i, struct arena *a)
{
    struct image_brokers all = image_brokers_all(i);
    int32_t *v = arena_array(a, int32_t, i->brokers.count);
    int32_t n = 0;

    for (const struct image_broker *b; (b = image_brokers_next(&all));)
        v[n++] = b->reg.id;
    return (struct ids){v, n};
}

bool broker_is_unfenced(const struct image *i, int32_t id)
{
    const struct image_broker *b = image_broker(i, id);

    return b && !b->reg.fenced;
}

bool broker_has_epoch(const struct image *i, int32_t id, int64_t epoch)
{
    const struct image_broker *b = image_broker(i, id);

    return b && b->reg.epoch == epoch;
}

const char *refuse_register_broker(const struct image *i, const struct meta_record *r, struct arena *a)
{
    if (r->register_broker.id < 0)
        return arena_printf(a, "broker id %d is negative", r->register_broker.id);
    return NULL;
}

void replay_register_broker(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    pmap_put(&i->brokers, fl, &broker_make(fl, &r->register_broker)->ref);
}

const char *refuse_unregister_broker(const struct image *i, const struct meta_record *r, struct arena *a)
{
    int32_t id = r->unregister_broker.broker_id;

    if (!image_broker(i, id))
        return arena_printf(a, "broker %d is removed, but it isn't registered", id);
    return NULL;
}

void replay_unregister_broker(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    uint8_t key[4];

    image_remove_existing(&i->brokers, fl, image_int_key(key, r->unregister_broker.broker_id));
}

const char *refuse_broker_change(const struct image *i, const struct meta_record *r, struct arena *a)
{
    const struct record_broker_change *c = &r->broker_change;
    const struct image_broker *b = image_broker(i, c->id);

    if (!b)
        return arena_printf(a, "broker %d changes, but it isn't registered", c->id);
    if (b->reg.epoch != c->epoch)
        return arena_printf(a, "a change of broker %d names epoch %" PRId64 ", but it has %" PRId64, c->id,
                            c->epoch, b->reg.epoch);
    return NULL;
}

void replay_broker_change(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    const struct record_broker_change *c = &r->broker_change;
    const struct image_broker *old = image_broker(i, c->id);

    ASSERT(old && old->reg.epoch == c->epoch);
    /* Other images may share the old value, so a changed copy replaces it. */
    struct record_register_broker reg = old->reg;

    if (c->fenced)
        reg.fenced = c->fenced > 0;
    if (c->in_controlled_shutdown)
        reg.in_controlled_shutdown = true;
    if (c->dirs.n >= 0)
        reg.dirs = c->dirs;
    if (c->cordoned.n >= 0)
        reg.cordoned = c->cordoned;
    pmap_put(&i->brokers, fl, &broker_make(fl, &reg)->ref);
}

/* ---- controllers ---- */

static void controller_pack(struct packer *p, struct image_controller *c,
                            const struct record_register_controller *r)
{
    c->reg.endpoints = pack_endpoints(p, r->endpoints, r->n_endpoints);
    c->reg.features = pack_features(p, r->features, r->n_features);
}

/* Like broker_make(), for a controller. */
static struct image_controller *controller_make(struct free_list *fl,
                                                const struct record_register_controller *r)
{
    struct image_controller measure;
    struct packer p = {.len = sizeof(measure)};

    controller_pack(&p, &measure, r);
    struct image_controller *c = heap_alloc(fl->heap, p.len);

    c->ref.refs = 1;
    (void)image_int_key(c->key, r->id);
    c->reg = *r;
    p = (struct packer){.to = (uint8_t *)c, .len = sizeof(*c)};
    controller_pack(&p, c, r);
    return c;
}

static struct slice controller_key(const struct pval *v)
{
    return slice_of(((const struct image_controller *)v)->key, 4);
}

static struct meta_record controller_record(const struct pval *v)
{
    const struct image_controller *c = (const struct image_controller *)v;

    return (struct meta_record){.type = RECORD_REGISTER_CONTROLLER, .register_controller = c->reg};
}

const struct image_kind controller_kind = {.map = {.key = controller_key}, .record = controller_record};

const struct image_controller *image_controller(const struct image *i, int32_t id)
{
    uint8_t key[4];

    return (const struct image_controller *)pmap_get(&i->controllers, image_int_key(key, id));
}

const char *refuse_register_controller(const struct image *i, const struct meta_record *r, struct arena *a)
{
    int32_t id = r->register_controller.id;

    if (id < 0)
        return arena_printf(a, "controller id %d is negative", id);
    return NULL;
}

void replay_register_controller(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    pmap_put(&i->controllers, fl, &controller_make(fl, &r->register_controller)->ref);
}

const char *refuse_unregister_controller(const struct image *i, const struct meta_record *r, struct arena *a)
{
    int32_t id = r->unregister_controller.controller_id;

    if (!image_controller(i, id))
        return arena_printf(a, "controller %d is removed, but it isn't registered", id);
    return NULL;
}

void replay_unregister_controller(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    uint8_t key[4];

    image_remove_existing(&i->controllers, fl, image_int_key(key, r->unregister_controller.controller_id));
}
