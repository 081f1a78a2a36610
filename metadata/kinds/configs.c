/* The settings of topics, brokers and other resources in an image. */
#include "base/check.h"
#include "metadata/kinds/kinds.h"
#include "proto/records/ConfigRecord.h"

enum { CONFIG_KEY_HEAD = 3 }; /* the resource's type, and two bytes for the length of its name */

/* Writes a setting's key to `to`, and returns it. The key has the resource's type, the length of the
 * resource's name, that name, and the setting's name. So the settings of one resource follow each other.
 * Returns a null slice if the key doesn't fit. */
static struct slice config_key_write(uint8_t *to, size_t capacity, enum config_resource type,
                                     struct slice resource, struct slice name)
{
    size_t len = CONFIG_KEY_HEAD + resource.len + name.len;

    if (resource.len > UINT16_MAX || len > capacity)
        return SLICE_NULL;
    to[0] = (uint8_t)type;
    put_be16(to + 1, (uint16_t)resource.len);
    if (resource.len)
        memcpy(to + CONFIG_KEY_HEAD, resource.p, resource.len);
    if (name.len)
        memcpy(to + CONFIG_KEY_HEAD + resource.len, name.p, name.len);
    return slice_of(to, len);
}

/* Allocates the image's value for a setting, in one block: the struct, the key, the value and the owner. The
 * names of the resource and of the setting point into the key. */
static struct image_config *config_make(struct free_list *fl, const struct ConfigRecord *r)
{
    const size_t key_len = CONFIG_KEY_HEAD + r->resource_name.len + r->name.len;
    struct image_config *c = heap_alloc(fl->heap, sizeof(*c) + key_len + r->value.len + r->owner.len);
    uint8_t *at = (uint8_t *)(c + 1);

    c->ref.refs = 1;
    c->type = r->resource_type;
    c->key = config_key_write(at, key_len, (enum config_resource)r->resource_type, r->resource_name, r->name);
    ASSERT(c->key.p != NULL); /* refuse_config() has checked the length of the resource's name */
    c->resource = slice_of(at + CONFIG_KEY_HEAD, r->resource_name.len);
    c->name = slice_of(at + CONFIG_KEY_HEAD + r->resource_name.len, r->name.len);
    c->value = slice_of(at + key_len, r->value.len);
    if (r->value.len)
        memcpy(at + key_len, r->value.p, r->value.len);
    c->owner = pack_slice(&(struct packer){.to = at, .len = key_len + r->value.len}, r->owner);
    return c;
}

static struct slice config_key(const struct pval *v)
{
    return ((const struct image_config *)v)->key;
}

struct metadata_amount config_amount(const struct image_config *c)
{
    return (struct metadata_amount){.bytes = sizeof(*c) + c->key.len + c->value.len + c->owner.len};
}

static struct meta_record config_record(const struct pval *v)
{
    const struct image_config *c = (const struct image_config *)v;

    return (struct meta_record){.type = RECORD_CONFIG,
                                .config = {.resource_type = c->type,
                                           .resource_name = c->resource,
                                           .name = c->name,
                                           .value = c->value,
                                           .owner = c->owner}};
}

const struct image_kind config_kind = {.map = {.key = config_key}, .record = config_record};

/* ---- reading ---- */

struct slice image_config_slice(const struct image *i, enum config_resource type, struct slice resource,
                                struct slice name)
{
    uint8_t buffer[1024];
    const struct slice key = config_key_write(buffer, sizeof(buffer), type, resource, name);

    if (key.p) {
        const struct image_config *c = (const struct image_config *)pmap_get(&i->configs, key);

        return c ? c->value : SLICE_NULL;
    }
    /* The key is too long for the buffer, which is rare. So all settings of the resource are compared. */
    struct image_configs w = image_configs_of(i, type, resource);

    for (const struct image_config *c; (c = image_configs_next(&w));)
        if (slice_eq(c->name, name))
            return c->value;
    return SLICE_NULL;
}

struct slice image_config(const struct image *i, enum config_resource type, struct slice resource,
                          const char *name)
{
    return image_config_slice(i, type, resource, SLICE(name));
}

struct image_configs image_configs_of(const struct image *i, enum config_resource type, struct slice resource)
{
    uint8_t buffer[CONFIG_KEY_HEAD + INT16_MAX];
    struct slice key = config_key_write(buffer, sizeof(buffer), type, resource, SLICE_NULL);

    if (!key.p) /* no record holds so long a name */
        return (struct image_configs){0};
    return (struct image_configs){
        .it = pmap_from(&i->configs, key), .type = (int8_t)type, .resource = resource};
}

struct image_configs image_configs_all(const struct image *i)
{
    return (struct image_configs){.it = pmap_first(&i->configs)};
}

struct image_configs image_configs_from(const struct image *i, enum config_resource type)
{
    return (struct image_configs){.it = image_configs_of(i, type, SLICE("")).it};
}

struct image_configs image_configs_from_key(const struct image *i, struct slice key)
{
    return (struct image_configs){.it = pmap_from(&i->configs, key)};
}

/* Compares the setting's resource with the iterator's resource, in the order of the keys: by type, by the
 * length of the name, and by name. */
static int compare_resources(const struct image_config *c, const struct image_configs *w)
{
    if (c->type != w->type)
        return c->type - w->type;
    if (c->resource.len != w->resource.len)
        return c->resource.len > w->resource.len ? 1 : -1;
    return slice_cmp(c->resource, w->resource);
}

const struct image_config *image_configs_next(struct image_configs *w)
{
    for (const struct image_config *c; (c = (const struct image_config *)pmap_next(&w->it));) {
        if (w->type == 0) /* the iterator is for all resources */
            return c;
        const int order = compare_resources(c, w);

        if (order == 0)
            return c;
        if (order > 0)
            break;
    }
    w->it.depth = 0; /* further calls return NULL too */
    return NULL;
}

/* ---- records ---- */

const char *refuse_config(const struct image *i, const struct meta_record *r, struct arena *a)
{
    const size_t len = r->config.resource_name.len;

    if (len > UINT16_MAX)
        return arena_printf(a, "a resource's name has %zu bytes", len);
    return NULL;
}

void image_remove_config(struct image *i, struct free_list *fl, const struct image_config *c)
{
    owner_subtract(i, fl, c->owner, config_amount(c));
    image_remove_existing(&i->configs, fl, c->key);
}

void replay_config(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    struct image_config *made = config_make(fl, &r->config);
    const struct image_config *old = (const struct image_config *)pmap_get(&i->configs, made->key);

    if (old)
        image_remove_config(i, fl, old);
    if (r->config.value.p) {
        owner_add(i, fl, made->owner, config_amount(made));
        pmap_put(&i->configs, fl, &made->ref);
    } else { /* a null value only removes the setting; `made` was needed for its key */
        pval_unref(&config_kind.map, fl, &made->ref);
    }
}

struct slice image_config_owner(const struct image *i, enum config_resource type, struct slice resource,
                                struct slice name)
{
    struct image_configs w = image_configs_of(i, type, resource);

    for (const struct image_config *c; (c = image_configs_next(&w));)
        if (slice_eq(c->name, name) && c->owner.len > 0)
            return c->owner;
    return SLICE_NULL;
}
