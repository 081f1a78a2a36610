#include "metadata/image_kinds.h"
#include "base/check.h"
#include "proto/bigend.h"

/* Each value is one block of memory: the struct, then what it points to. A packer runs twice over the same
 * calls: first with to == NULL to measure, then to copy. */
struct packer {
    uint8_t *to;
    size_t len;
};

static void *pack(struct packer *p, const void *from, size_t len, size_t align)
{
    size_t at = (p->len + align - 1) / align * align;
    uint8_t *to = p->to ? p->to + at : NULL;

    p->len = at + len;
    if (to && len)
        memcpy(to, from, len);
    return to;
}

static struct slice pack_slice(struct packer *p, struct slice s)
{
    return s.p ? slice_of(pack(p, s.p, s.len, 1), s.len) : SLICE_NULL;
}

static void simple_drop(struct free_list *g, struct pval *v)
{
    heap_free(g->heap, v);
}

/* For values that are replaced, never edited. */
static struct pval *never_copy(struct free_list *g, const struct pval *v)
{
    ASSERT(false);
    return NULL;
}

struct slice image_int_key(uint8_t to[4], int32_t n)
{
    put_be32(to, (uint32_t)n);
    return slice_of(to, 4);
}

/* ---- topics and their names ---- */

static struct slice topic_key(const struct pval *v)
{
    return slice_of(((const struct image_topic *)v)->id.b, sizeof(struct uuid));
}

static void topic_drop(struct free_list *g, struct pval *v)
{
    pmap_drop(&((struct image_topic *)v)->partitions, g);
    heap_free(g->heap, v);
}

struct image_topic *image_topic_make(struct free_list *g, const struct TopicRecord *r)
{
    struct image_topic *t = heap_alloc(g->heap, sizeof(*t) + r->name.len);
    struct packer p = {.to = (uint8_t *)t, .len = sizeof(*t)};

    t->ref.refs = 1;
    t->id = r->topic_id;
    t->name = pack_slice(&p, r->name);
    t->partitions.kind = &image_partition_kind;
    return t;
}

static struct pval *topic_copy(struct free_list *g, const struct pval *v)
{
    const struct image_topic *old = (const struct image_topic *)v;
    struct image_topic *t =
        image_topic_make(g, &(struct TopicRecord){.name = old->name, .topic_id = old->id});

    t->partitions = pmap_ref(&old->partitions);
    return &t->ref;
}

const struct pmap_kind image_topic_kind = {.key = topic_key, .drop = topic_drop, .copy = topic_copy};

static struct slice name_key(const struct pval *v)
{
    return ((const struct image_name *)v)->key;
}

const struct pmap_kind image_name_kind = {.key = name_key, .drop = simple_drop, .copy = never_copy};

struct image_name *image_name_make(struct free_list *g, struct slice key, struct slice name, struct uuid id)
{
    struct image_name *n = heap_alloc(g->heap, sizeof(*n) + key.len);
    struct packer p = {.to = (uint8_t *)n, .len = sizeof(*n)};

    ASSERT(name.len <= key.len);
    n->ref.refs = 1;
    n->id = id;
    n->key = pack_slice(&p, key);
    n->name = slice_of(n->key.p + key.len - name.len, name.len); /* keys end with the name */
    return n;
}

bool image_collision_prefix(struct slice name, uint8_t to[NAME_KEY_MAX], struct slice *key)
{
    bool has = false;

    if (name.len + 1 > NAME_KEY_MAX / 2)
        return false;
    for (size_t i = 0; i < name.len; i++) {
        has |= name.p[i] == '.' || name.p[i] == '_';
        to[i] = name.p[i] == '.' ? '_' : name.p[i];
    }
    to[name.len] = 0;
    *key = slice_of(to, name.len + 1);
    return has;
}

/* ---- partitions ---- */

static struct slice partition_key(const struct pval *v)
{
    return slice_of(((const struct image_partition *)v)->key, 4);
}

const struct pmap_kind image_partition_kind = {.key = partition_key, .drop = simple_drop, .copy = never_copy};

static uint16_t put_ids(int32_t **at, struct ids ids)
{
    ASSERT(ids.n >= 0 && ids.n <= UINT16_MAX);
    if (ids.n)
        memcpy(*at, ids.v, (size_t)ids.n * sizeof(ids.v[0]));
    *at += ids.n;
    return (uint16_t)ids.n;
}

struct image_partition *image_partition_make(struct free_list *g, const struct record_partition *r)
{
    size_t n = (size_t)(r->replicas.n + r->isr.n + r->removing.n + r->adding.n + r->elr.n + r->last_elr.n);
    size_t dirs = (size_t)r->dirs.n * sizeof(struct uuid);
    struct image_partition *p;
    int32_t *at;

    ASSERT(r->dirs.n == r->replicas.n);
    p = heap_alloc(g->heap, sizeof(*p) + n * sizeof(int32_t) + dirs);
    p->ref.refs = 1;
    put_be32(p->key, (uint32_t)r->index);
    p->leader = r->leader;
    p->leader_epoch = r->leader_epoch;
    p->partition_epoch = r->partition_epoch;
    p->recovering = r->recovering;
    at = p->ids;
    p->n_replicas = put_ids(&at, r->replicas);
    p->n_isr = put_ids(&at, r->isr);
    p->n_removing = put_ids(&at, r->removing);
    p->n_adding = put_ids(&at, r->adding);
    p->n_elr = put_ids(&at, r->elr);
    p->n_last_elr = put_ids(&at, r->last_elr);
    if (dirs)
        memcpy(at, r->dirs.v, dirs);
    return p;
}

/* ---- brokers ---- */

static struct slice broker_key(const struct pval *v)
{
    return slice_of(((const struct image_broker *)v)->key, 4);
}

const struct pmap_kind image_broker_kind = {.key = broker_key, .drop = simple_drop, .copy = never_copy};

static const struct endpoint *pack_endpoints(struct packer *p, const struct endpoint *v, int32_t n)
{
    struct endpoint *e = pack(p, v, (size_t)n * sizeof(*e), _Alignof(struct endpoint));

    for (int32_t i = 0; i < n; i++) {
        struct slice name = pack_slice(p, v[i].name), host = pack_slice(p, v[i].host);

        if (e) {
            e[i].name = name;
            e[i].host = host;
        }
    }
    return e;
}

static const struct feature_range *pack_features(struct packer *p, const struct feature_range *v, int32_t n)
{
    struct feature_range *f = pack(p, v, (size_t)n * sizeof(*f), _Alignof(struct feature_range));

    for (int32_t i = 0; i < n; i++) {
        struct slice name = pack_slice(p, v[i].name);

        if (f)
            f[i].name = name;
    }
    return f;
}

static void broker_pack(struct packer *p, struct image_broker *b, const struct record_register_broker *r)
{
    b->reg.endpoints = pack_endpoints(p, r->endpoints, r->n_endpoints);
    b->reg.features = pack_features(p, r->features, r->n_features);
    b->reg.rack = pack_slice(p, r->rack);
    b->reg.dirs.v = pack(p, r->dirs.v, (size_t)r->dirs.n * sizeof(struct uuid), 1);
    b->reg.cordoned.v = pack(p, r->cordoned.v, (size_t)r->cordoned.n * sizeof(struct uuid), 1);
}

struct image_broker *image_broker_make(struct free_list *g, const struct record_register_broker *r)
{
    struct image_broker measure = {.reg = *r}, *b;
    struct packer p = {.len = sizeof(*b)};

    broker_pack(&p, &measure, r);
    b = heap_alloc(g->heap, p.len);
    b->ref.refs = 1;
    (void)image_int_key(b->key, r->id);
    b->reg = *r;
    p = (struct packer){.to = (uint8_t *)b, .len = sizeof(*b)};
    broker_pack(&p, b, r);
    return b;
}

static struct slice controller_key(const struct pval *v)
{
    return slice_of(((const struct image_controller *)v)->key, 4);
}

const struct pmap_kind image_controller_kind = {
    .key = controller_key, .drop = simple_drop, .copy = never_copy};

static void controller_pack(struct packer *p, struct image_controller *c,
                            const struct record_register_controller *r)
{
    c->reg.endpoints = pack_endpoints(p, r->endpoints, r->n_endpoints);
    c->reg.features = pack_features(p, r->features, r->n_features);
}

struct image_controller *image_controller_make(struct free_list *g,
                                               const struct record_register_controller *r)
{
    struct image_controller measure, *c;
    struct packer p = {.len = sizeof(*c)};

    controller_pack(&p, &measure, r);
    c = heap_alloc(g->heap, p.len);
    c->ref.refs = 1;
    (void)image_int_key(c->key, r->id);
    c->reg = *r;
    p = (struct packer){.to = (uint8_t *)c, .len = sizeof(*c)};
    controller_pack(&p, c, r);
    return c;
}

/* ---- configs and features ---- */

static struct slice config_key(const struct pval *v)
{
    return ((const struct image_config *)v)->key;
}

static size_t config_size(const struct pval *v)
{
    const struct image_config *c = (const struct image_config *)v;

    return sizeof(*c) + c->key.len + c->value.len;
}

const struct pmap_kind image_config_kind = {
    .key = config_key, .drop = simple_drop, .copy = never_copy, .size = config_size};

struct slice image_config_key(uint8_t *to, size_t room, enum config_resource type, struct slice resource,
                              struct slice name)
{
    size_t len = CONFIG_KEY_HEAD + resource.len + name.len;

    if (resource.len > UINT16_MAX || len > room)
        return SLICE_NULL;
    to[0] = (uint8_t)type;
    put_be16(to + 1, (uint16_t)resource.len);
    if (resource.len)
        memcpy(to + CONFIG_KEY_HEAD, resource.p, resource.len);
    if (name.len)
        memcpy(to + CONFIG_KEY_HEAD + resource.len, name.p, name.len);
    return slice_of(to, len);
}

struct image_config *image_config_make(struct free_list *g, const struct ConfigRecord *r)
{
    size_t key = CONFIG_KEY_HEAD + r->resource_name.len + r->name.len;
    struct image_config *c = heap_alloc(g->heap, sizeof(*c) + key + r->value.len);
    uint8_t *at = (uint8_t *)(c + 1);

    c->ref.refs = 1;
    c->type = r->resource_type;
    c->key = image_config_key(at, key, (enum config_resource)r->resource_type, r->resource_name, r->name);
    ASSERT(c->key.p != NULL);
    c->resource = slice_of(at + CONFIG_KEY_HEAD, r->resource_name.len);
    c->name = slice_of(at + CONFIG_KEY_HEAD + r->resource_name.len, r->name.len);
    c->value = slice_of(at + key, r->value.len);
    if (r->value.len)
        memcpy(at + key, r->value.p, r->value.len);
    return c;
}

static struct slice scram_key(const struct pval *v)
{
    return ((const struct image_scram *)v)->key;
}

static size_t scram_size(const struct pval *v)
{
    const struct image_scram *s = (const struct image_scram *)v;

    return sizeof(*s) + s->key.len + s->scram.salt.len + s->scram.stored_key.len + s->scram.server_key.len;
}

const struct pmap_kind image_scram_kind = {
    .key = scram_key, .drop = simple_drop, .copy = never_copy, .size = scram_size};

/* The user, then the mechanism. */
struct slice image_scram_key(uint8_t to[SCRAM_KEY_MAX], struct slice user, int8_t mechanism)
{
    ASSERT(user.len < SCRAM_KEY_MAX);
    if (user.len)
        memcpy(to, user.p, user.len);
    to[user.len] = (uint8_t)mechanism;
    return slice_of(to, user.len + 1);
}

struct image_scram *image_scram_make(struct free_list *g, const struct UserScramCredentialRecord *r)
{
    size_t len = r->name.len + 1 + r->salt.len + r->stored_key.len + r->server_key.len;
    struct image_scram *s = heap_alloc(g->heap, sizeof(*s) + len);
    struct packer p = {.to = (uint8_t *)s, .len = sizeof(*s)};
    uint8_t key[SCRAM_KEY_MAX];

    s->ref.refs = 1;
    s->key = pack_slice(&p, image_scram_key(key, r->name, r->mechanism));
    s->scram = (struct UserScramCredentialRecord){.name = slice_of(s->key.p, r->name.len),
                                                  .mechanism = r->mechanism,
                                                  .iterations = r->iterations,
                                                  .salt = pack_slice(&p, r->salt),
                                                  .stored_key = pack_slice(&p, r->stored_key),
                                                  .server_key = pack_slice(&p, r->server_key)};
    return s;
}

static struct slice feature_key(const struct pval *v)
{
    return ((const struct image_feature *)v)->name;
}

const struct pmap_kind image_feature_kind = {.key = feature_key, .drop = simple_drop, .copy = never_copy};

struct image_feature *image_feature_make(struct free_list *g, const struct FeatureLevelRecord *r)
{
    struct image_feature *f = heap_alloc(g->heap, sizeof(*f) + r->name.len);
    struct packer p = {.to = (uint8_t *)f, .len = sizeof(*f)};

    f->ref.refs = 1;
    f->level = r->feature_level;
    f->name = pack_slice(&p, r->name);
    return f;
}

/* ---- quotas ---- */

static struct slice quota_key(const struct pval *v)
{
    return ((const struct image_quota *)v)->key;
}

static size_t quota_size(const struct pval *v)
{
    const struct image_quota *q = (const struct image_quota *)v;

    return sizeof(*q) + q->key.len;
}

const struct pmap_kind image_quota_kind = {
    .key = quota_key, .drop = simple_drop, .copy = never_copy, .size = quota_size};

/* The key has the kinds of the entities, then their names with their lengths, then the quota's name. So
 * quotas of the same entities follow each other. */
struct slice image_quota_key(uint8_t *to, size_t room, const struct quota_part of[QUOTA_ENTITIES],
                             struct slice name)
{
    size_t len = 3 * QUOTA_ENTITIES + name.len;
    uint8_t *at = to;

    for (int i = 0; i < QUOTA_ENTITIES; i++)
        len += of[i].name.len;
    if (len > room)
        return SLICE_NULL;
    for (int i = 0; i < QUOTA_ENTITIES; i++) {
        ASSERT(of[i].name.len <= UINT16_MAX);
        *at++ = (uint8_t)of[i].how;
        put_be16(at, (uint16_t)of[i].name.len);
        at += 2;
        if (of[i].name.len)
            memcpy(at, of[i].name.p, of[i].name.len);
        at += of[i].name.len;
    }
    if (name.len)
        memcpy(at, name.p, name.len);
    return slice_of(to, len);
}

bool image_quota_is(const struct image_quota *q, const struct quota_part of[QUOTA_ENTITIES],
                    struct slice name)
{
    for (int i = 0; i < QUOTA_ENTITIES; i++)
        if (q->quota.of[i].how != of[i].how || !slice_eq(q->quota.of[i].name, of[i].name))
            return false;
    return slice_eq(q->quota.name, name);
}

struct image_quota *image_quota_make(struct free_list *g, const struct record_quota *r)
{
    size_t len = 3 * QUOTA_ENTITIES + r->name.len;
    struct image_quota *q;
    uint8_t *at;

    for (int i = 0; i < QUOTA_ENTITIES; i++)
        len += r->of[i].name.len;
    q = heap_alloc(g->heap, sizeof(*q) + len);
    q->ref.refs = 1;
    q->key = image_quota_key((uint8_t *)(q + 1), len, r->of, r->name);
    q->quota = *r;
    at = q->key.p;
    for (int i = 0; i < QUOTA_ENTITIES; i++) {
        if (r->of[i].name.p)
            q->quota.of[i].name.p = at + 3;
        at += 3 + r->of[i].name.len;
    }
    q->quota.name.p = at;
    return q;
}
