/* Topics in an image, with their partitions and the two indexes of their names. */
#include "base/check.h"
#include "metadata/invariant.h"
#include "metadata/kinds/kinds.h"
#include "metadata/kinds/partition_sets.h"
#include "metadata/topic_name.h"
#include "proto/records/TopicRecord.h"

/* ---- values ---- */

static struct slice partition_key(const struct pval *v)
{
    return slice_of(((const struct image_partition *)v)->key, 4);
}

static const struct pmap_kind partition_values = {.key = partition_key};

/* Copies the list to *at, advances *at, and returns the list's length. */
static uint16_t put_ids(int32_t **at, struct ids ids)
{
    ASSERT(ids.n >= 0 && ids.n <= UINT16_MAX);
    if (ids.n)
        memcpy(*at, ids.v, (size_t)ids.n * sizeof(ids.v[0]));
    *at += ids.n;
    return (uint16_t)ids.n;
}

/* Allocates the image's value for a partition, in one block with the layout that image.h describes. A leader
 * that isn't one of the replicas becomes LEADER_NONE (guarantee 5 of image.h). */
static struct image_partition *partition_make(struct free_list *fl, const struct record_partition *r)
{
    const size_t n_ids =
        (size_t)(r->replicas.n + r->isr.n + r->removing.n + r->adding.n + r->elr.n + r->last_elr.n);
    const size_t dirs_bytes = (size_t)r->dirs.n * sizeof(struct uuid);

    ASSERT(r->dirs.n == r->replicas.n && r->owner.len <= UINT16_MAX);
    struct image_partition *p =
        heap_alloc(fl->heap, sizeof(*p) + n_ids * sizeof(int32_t) + dirs_bytes + r->owner.len);
    int32_t *at = p->ids;

    p->ref.refs = 1;
    put_be32(p->key, (uint32_t)r->index);
    p->leader = ids_has(r->replicas, r->leader) ? r->leader : LEADER_NONE;
    p->leader_epoch = r->leader_epoch;
    p->partition_epoch = r->partition_epoch;
    p->recovering = r->recovering;
    p->unclean_epoch = r->unclean_epoch;
    p->n_replicas = put_ids(&at, r->replicas);
    p->n_isr = put_ids(&at, r->isr);
    p->n_removing = put_ids(&at, r->removing);
    p->n_adding = put_ids(&at, r->adding);
    p->n_elr = put_ids(&at, r->elr);
    p->n_last_elr = put_ids(&at, r->last_elr);
    if (dirs_bytes)
        memcpy(at, r->dirs.v, dirs_bytes);
    p->owner_len = (uint16_t)r->owner.len;
    if (r->owner.len)
        memcpy((uint8_t *)at + dirs_bytes, r->owner.p, r->owner.len);
    return p;
}

/* A partition whose record has come before the record of a lower partition. Kafka lists partitions in the
 * order of a hash map when it copies them from ZooKeeper, and in a snapshot if a topic has more than 65,536.
 * Such a partition is kept outside its topic until all lower partitions have come, so that readers see no
 * gap. */
struct early_partition {
    struct pval ref;
    uint8_t key[PARTITION_KEY_BYTES];
    struct image_partition *partition;
};

struct slice partition_key_write(uint8_t to[PARTITION_KEY_BYTES], struct uuid topic, int32_t index)
{
    memcpy(to, topic.b, sizeof(topic.b));
    put_be32(to + sizeof(topic.b), (uint32_t)index);
    return slice_of(to, PARTITION_KEY_BYTES);
}

static struct slice early_partition_key(const struct pval *v)
{
    return slice_of(((const struct early_partition *)v)->key, PARTITION_KEY_BYTES);
}

static void early_partition_drop(struct free_list *fl, struct pval *v)
{
    pval_unref(&partition_values, fl, &((struct early_partition *)v)->partition->ref);
    heap_free(fl->heap, v);
}

const struct image_kind early_partition_kind = {
    .map = {.key = early_partition_key, .drop = early_partition_drop}};

static struct image_topic *topic_make(struct free_list *fl, const struct TopicRecord *r)
{
    struct image_topic *t = heap_alloc(fl->heap, sizeof(*t) + r->name.len + r->owner.len);
    struct packer p = {.to = (uint8_t *)t, .len = sizeof(*t)};

    t->ref.refs = 1;
    t->id = r->topic_id;
    t->name = pack_slice(&p, r->name);
    t->owner = pack_slice(&p, r->owner);
    t->partitions.kind = &partition_values;
    return t;
}

static struct slice topic_key(const struct pval *v)
{
    return slice_of(((const struct image_topic *)v)->id.b, sizeof(struct uuid));
}

static void topic_drop(struct free_list *fl, struct pval *v)
{
    pmap_drop(&((struct image_topic *)v)->partitions, fl);
    heap_free(fl->heap, v);
}

static struct pval *topic_copy(struct free_list *fl, const struct pval *v)
{
    const struct image_topic *old = (const struct image_topic *)v;
    struct image_topic *t =
        topic_make(fl, &(struct TopicRecord){.name = old->name, .topic_id = old->id, .owner = old->owner});

    t->partitions = pmap_ref(&old->partitions);
    return &t->ref;
}

static struct meta_record topic_record(const struct pval *v)
{
    const struct image_topic *t = (const struct image_topic *)v;

    return (struct meta_record){.type = RECORD_TOPIC,
                                .topic = {.name = t->name, .topic_id = t->id, .owner = t->owner}};
}

const struct image_kind topic_kind = {.map = {.key = topic_key, .drop = topic_drop, .copy = topic_copy},
                                      .record = topic_record};

/* Allocates an entry for the map `names` or `collisions`. In both maps, a key ends with the topic's name. */
static struct image_name *name_make(struct free_list *fl, struct slice key, struct slice name, struct uuid id)
{
    struct image_name *n = heap_alloc(fl->heap, sizeof(*n) + key.len);
    struct packer p = {.to = (uint8_t *)n, .len = sizeof(*n)};

    ASSERT(name.len <= key.len);
    n->ref.refs = 1;
    n->id = id;
    n->key = pack_slice(&p, key);
    n->name = slice_of(n->key.p + key.len - name.len, name.len);
    return n;
}

static struct slice name_key(const struct pval *v)
{
    return ((const struct image_name *)v)->key;
}

const struct image_kind name_kind = {.map = {.key = name_key}};

/* The prefix is the name with '_' in place of each '.', and then a NUL. */
bool image_collision_prefix(struct slice name, uint8_t to[NAME_KEY_MAX], struct slice *key)
{
    bool may_collide = false;

    if (name.len + 1 > NAME_KEY_MAX / 2) /* no topic has such a long name */
        return false;
    for (size_t i = 0; i < name.len; i++) {
        may_collide |= name.p[i] == '.' || name.p[i] == '_';
        to[i] = name.p[i] == '.' ? '_' : name.p[i];
    }
    to[name.len] = 0;
    *key = slice_of(to, name.len + 1);
    return may_collide;
}

/* Writes the topic's key for the map `collisions` to `to`, and returns that key: the prefix, and then the
 * name itself. Returns a null slice if the name can't collide, and so isn't in that map. */
static struct slice collision_key(struct slice name, uint8_t to[NAME_KEY_MAX])
{
    struct slice prefix;

    if (!image_collision_prefix(name, to, &prefix))
        return SLICE_NULL;
    memcpy(to + prefix.len, name.p, name.len);
    return slice_of(to, prefix.len + name.len);
}

/* ---- reading ---- */

const struct image_topic *image_topic_by_id(const struct image *i, struct uuid id)
{
    return (const struct image_topic *)pmap_get(&i->topics, slice_of(id.b, sizeof(id.b)));
}

const struct image_topic *image_topic_by_name(const struct image *i, struct slice name)
{
    const struct image_name *n = (const struct image_name *)pmap_get(&i->names, name);

    return n ? image_topic_by_id(i, n->id) : NULL;
}

struct slice image_name_collision(const struct image *i, struct slice name)
{
    uint8_t buffer[NAME_KEY_MAX];
    struct slice prefix;

    if (!image_collision_prefix(name, buffer, &prefix))
        return SLICE_NULL;
    /* All names that differ only in '.' and '_' have keys with the same prefix, and so follow each other. */
    struct pmap_iter it = pmap_from(&i->collisions, prefix);

    for (const struct image_name *n; (n = (const struct image_name *)pmap_next(&it));) {
        if (!key_has_prefix(n->key, prefix))
            break;
        if (!slice_eq(n->name, name))
            return n->name;
    }
    return SLICE_NULL;
}

struct image_topics image_topics_from(const struct image *i, struct slice name)
{
    return (struct image_topics){.it = pmap_from(&i->names, name), .image = i};
}

const struct image_topic *image_topics_next(struct image_topics *w)
{
    const struct image_name *n = (const struct image_name *)pmap_next(&w->it);

    return n ? image_topic_by_id(w->image, n->id) : NULL;
}

const struct image_partition *image_partition(const struct image_topic *t, int32_t n)
{
    uint8_t key[4];

    return (const struct image_partition *)pmap_get(&t->partitions, image_int_key(key, n));
}

struct image_partitions image_partitions_from(const struct image_topic *t, int32_t n)
{
    uint8_t key[4];

    return (struct image_partitions){.it = pmap_from(&t->partitions, image_int_key(key, n))};
}

const struct image_partition *image_partitions_next(struct image_partitions *w)
{
    return (const struct image_partition *)pmap_next(&w->it);
}

struct uuids partition_dirs(const struct image_partition *p)
{
    int n = p->n_replicas + p->n_isr + p->n_removing + p->n_adding + p->n_elr + p->n_last_elr;

    return (struct uuids){.v = (const struct uuid *)(const void *)(p->ids + n), .n = p->n_replicas};
}

struct slice partition_owner(const struct image_partition *p)
{
    return p->owner_len ? slice_of(partition_dirs(p).v + p->n_replicas, p->owner_len) : SLICE_NULL;
}

struct metadata_amount topics_amount(size_t topics, size_t partitions, struct slice owner)
{
    return (struct metadata_amount){topics, partitions, .bytes = (topics + partitions) * owner.len};
}

struct uuid partition_dir_of(const struct image_partition *p, int32_t broker)
{
    struct uuids dirs = partition_dirs(p);

    for (int i = 0; i < p->n_replicas && i < dirs.n; i++)
        if (p->ids[i] == broker)
            return dirs.v[i];
    return (struct uuid){{0}};
}

/* Kafka's DirectoryId: MIGRATING 0, UNASSIGNED 1, LOST 2. */
const struct uuid DIR_UNASSIGNED = {{[15] = 1}};
const struct uuid DIR_LOST = {{[15] = 2}};

bool directory_is_reserved(const struct uuid *u)
{
    enum { RESERVED = 100 };

    for (int i = 0; i < 15; i++)
        if (u->b[i])
            return false;
    return u->b[15] < RESERVED;
}

static struct ids next_ids(const int32_t **at, int n)
{
    struct ids ids = {.v = *at, .n = n};

    *at += n;
    return ids;
}

void partition_record(const struct image_topic *t, const struct image_partition *p, struct meta_record *out)
{
    struct record_partition *r = &out->partition;
    const int32_t *at = p->ids;

    memset(out, 0, sizeof(*out));
    out->type = RECORD_PARTITION;
    r->topic = t->id;
    r->index = partition_index(p);
    r->leader = p->leader;
    r->leader_epoch = p->leader_epoch;
    r->partition_epoch = p->partition_epoch;
    r->recovering = p->recovering;
    r->unclean_epoch = p->unclean_epoch;
    r->replicas = next_ids(&at, p->n_replicas);
    r->isr = next_ids(&at, p->n_isr);
    r->removing = next_ids(&at, p->n_removing);
    r->adding = next_ids(&at, p->n_adding);
    r->elr = next_ids(&at, p->n_elr);
    r->last_elr = next_ids(&at, p->n_last_elr);
    r->dirs = partition_dirs(p);
    r->owner = partition_owner(p);
}

struct record_partition_change partition_unchanged(struct uuid topic, int32_t index)
{
    return (struct record_partition_change){.topic = topic,
                                            .index = index,
                                            .leader = LEADER_SAME,
                                            .recovering = -1,
                                            .replicas = IDS_SAME,
                                            .isr = IDS_SAME,
                                            .removing = IDS_SAME,
                                            .adding = IDS_SAME,
                                            .elr = IDS_SAME,
                                            .last_elr = IDS_SAME,
                                            .dirs = UUIDS_SAME};
}

void partition_merge(struct record_partition *p, const struct record_partition_change *c)
{
    if (c->leader != LEADER_SAME) {
        p->leader = c->leader;
        p->leader_epoch += p->leader_epoch < PARTITION_EPOCH_MAX;
    }
    if (c->recovering >= 0)
        p->recovering = c->recovering > 0;
    if (p->recovering) /* only a leader from an unclean election recovers */
        p->unclean_epoch = p->leader_epoch;
    if (c->unclean_epoch > 0)
        p->unclean_epoch = c->unclean_epoch;
    if (c->isr.n >= 0)
        p->isr = c->isr;
    if (c->removing.n >= 0)
        p->removing = c->removing;
    if (c->adding.n >= 0)
        p->adding = c->adding;
    if (c->elr.n >= 0)
        p->elr = c->elr;
    if (c->last_elr.n >= 0)
        p->last_elr = c->last_elr;
    if (c->replicas.n >= 0)
        p->replicas = c->replicas;
    /* A record that omits the directories has one zero in `dirs` for each new replica. The old directories
     * then stay, unless the number of replicas changes. */
    const bool keeps_dirs = c->omits_dirs && c->dirs.n == p->dirs.n;

    if (c->dirs.n >= 0 && !keeps_dirs)
        p->dirs = c->dirs;
    p->partition_epoch += p->partition_epoch < PARTITION_EPOCH_MAX;
}

/* ---- records of topics ---- */

const char *refuse_topic(const struct image *i, const struct meta_record *r, struct arena *a)
{
    const struct TopicRecord *t = &r->topic;

    if (t->name.len == 0 || t->name.len >= NAME_KEY_MAX / 2)
        return arena_printf(a, "a topic's name has %zu bytes", t->name.len);
    /* The name becomes part of a directory's name, so it must be neither a path nor the metadata log's
     * name. */
    if (!topic_name_ok(t->name) || slice_eq(t->name, SLICE(METADATA_TOPIC)))
        return arena_printf(a, "a topic can't be named %.*s", STR_HEAD(t->name, SHOWN_BYTES_MAX));
    if (image_topic_by_id(i, t->topic_id))
        return arena_printf(a, "topic id %s is given to %.*s, but it is in use", id_text(t->topic_id, a),
                            STR_HEAD(t->name, SHOWN_BYTES_MAX));
    if (image_topic_by_name(i, t->name))
        return arena_printf(a, "topic %.*s is created, but it exists", STR_HEAD(t->name, SHOWN_BYTES_MAX));
    return NULL;
}

void replay_topic(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    const struct TopicRecord *t = &r->topic;
    uint8_t buffer[NAME_KEY_MAX];

    ASSERT(t->name.len < NAME_KEY_MAX / 2 && !image_topic_by_id(i, t->topic_id) &&
           !pmap_get(&i->names, t->name));
    owner_add(i, fl, t->owner, topics_amount(1, 0, t->owner));
    pmap_put(&i->topics, fl, &topic_make(fl, t)->ref);
    pmap_put(&i->names, fl, &name_make(fl, t->name, t->name, t->topic_id)->ref);
    const struct slice key = collision_key(t->name, buffer);

    if (key.p)
        pmap_put(&i->collisions, fl, &name_make(fl, key, t->name, t->topic_id)->ref);
}

const char *refuse_remove_topic(const struct image *i, const struct meta_record *r, struct arena *a)
{
    struct uuid id = r->remove_topic.topic_id;

    if (!image_topic_by_id(i, id))
        return arena_printf(a, "topic id %s, which doesn't exist, is removed", id_text(id, a));
    return NULL;
}

/* Removes all settings of a resource. Each removal invalidates the iterator, so the search begins anew for
 * each setting. */
static void remove_configs(struct image *i, struct free_list *fl, enum config_resource type,
                           struct slice resource)
{
    for (;;) {
        struct image_configs w = image_configs_of(i, type, resource);
        const struct image_config *c = image_configs_next(&w);

        if (!c)
            return;
        image_remove_config(i, fl, c);
    }
}

/* Takes the partition off its owner's account. */
static void uncount_partition(struct image *i, struct free_list *fl, const struct image_partition *p)
{
    owner_subtract(i, fl, partition_owner(p), topics_amount(0, 1, partition_owner(p)));
}

/* Removes the topic with everything that belongs to it: its settings, its entries in the indexes, its
 * partitions' tiered storage, and its share of the users' accounts. */
void replay_remove_topic(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    const struct image_topic *t = image_topic_by_id(i, r->remove_topic.topic_id);
    uint8_t buffer[NAME_KEY_MAX];

    ASSERT(t != NULL);
    remove_configs(i, fl, CONFIG_TOPIC, t->name);
    const struct slice key = collision_key(t->name, buffer);

    if (key.p)
        image_remove_existing(&i->collisions, fl, key);
    struct image_partitions partitions = image_partitions_from(t, 0);

    for (const struct image_partition *p; (p = image_partitions_next(&partitions));) {
        uncount_partition(i, fl, p);
        partition_sets_update(i, fl, t->name, p, NULL);
        image_remove_tier(i, fl, t->id, partition_index(p));
    }
    owner_subtract(i, fl, t->owner, topics_amount(1, 0, t->owner));
    i->n_partitions -= t->partitions.count;
    image_remove_existing(&i->names, fl, t->name);
    /* The topic itself goes last, because that may free `t`. */
    image_remove_existing(&i->topics, fl, slice_of(r->remove_topic.topic_id.b, sizeof(struct uuid)));
}

/* ---- records of partitions ---- */

/* Returns why an image can't hold a partition in the state `p`, or NULL if it can. `p` is the state after the
 * record that is being checked. Lists that disagree with each other are accepted, because Kafka's controllers
 * write such lists. */
static const char *partition_state_error(const struct image_topic *t, struct record_partition p,
                                         struct arena *a)
{
    const struct ids lists[] = {p.replicas, p.isr, p.removing, p.adding, p.elr, p.last_elr};

    for (size_t n = 0; n < sizeof(lists) / sizeof(lists[0]); n++)
        if (lists[n].n < 0 || lists[n].n > UINT16_MAX)
            return arena_printf(a, "%.*s-%d names %d brokers in one list", STR_HEAD(t->name, SHOWN_BYTES_MAX),
                                p.index, lists[n].n);
    if (p.leader_epoch > PARTITION_EPOCH_MAX || p.partition_epoch > PARTITION_EPOCH_MAX)
        return arena_printf(a, "%.*s-%d has leader epoch %d and partition epoch %d",
                            STR_HEAD(t->name, SHOWN_BYTES_MAX), p.index, p.leader_epoch, p.partition_epoch);
    if (p.dirs.n != p.replicas.n)
        return arena_printf(a, "%.*s-%d has %d replicas and %d directories",
                            STR_HEAD(t->name, SHOWN_BYTES_MAX), p.index, p.replicas.n, p.dirs.n);
    const char *rule = partition_basic_fault(&p);

    if (rule)
        return arena_printf(a, "%.*s-%d breaks rule %s", STR_HEAD(t->name, SHOWN_BYTES_MAX), p.index, rule);
    return NULL;
}

/* Moves the partitions that have come early into their topic, for as long as the next higher partition is
 * among them. */
static void adopt_early_partitions(struct image *i, struct free_list *fl, struct image_topic *t)
{
    for (;;) {
        uint8_t buffer[PARTITION_KEY_BYTES];
        const struct slice key = partition_key_write(buffer, t->id, (int32_t)t->partitions.count);
        const struct early_partition *next =
            (const struct early_partition *)pmap_get(&i->early_partitions, key);

        if (!next)
            return;
        const struct slice owner = partition_owner(next->partition);

        owner_add(i, fl, owner, topics_amount(0, 1, owner));
        partition_sets_update(i, fl, t->name, NULL, next->partition);
        next->partition->ref.refs++;
        pmap_put(&t->partitions, fl, &next->partition->ref);
        image_remove_existing(&i->early_partitions, fl, key);
    }
}

/* Stores the partition in its topic, in place of its old state or as the topic's next partition. The topic
 * may be copied for that, so earlier pointers to the topic are outdated afterwards. */
static void put_partition(struct image *i, struct free_list *fl, const struct record_partition *r)
{
    struct image_topic *t =
        (struct image_topic *)pmap_edit(&i->topics, fl, slice_of(r->topic.b, sizeof(r->topic.b)));

    ASSERT(t && r->index >= 0 && (uint32_t)r->index <= t->partitions.count);
    const uint32_t before = t->partitions.count;
    struct image_partition *p = partition_make(fl, r);

    partition_sets_update(i, fl, t->name, image_partition(t, r->index), p);
    pmap_put(&t->partitions, fl, &p->ref);
    adopt_early_partitions(i, fl, t);
    i->n_partitions += t->partitions.count - before;
}

const char *refuse_partition(const struct image *i, const struct meta_record *r, struct arena *a)
{
    const struct record_partition *p = &r->partition;
    const struct image_topic *t = image_topic_by_id(i, p->topic);

    if (!t)
        return arena_printf(a, "partition %d belongs to topic id %s, which doesn't exist", p->index,
                            id_text(p->topic, a));
    if (p->index < 0)
        return arena_printf(a, "a partition of %.*s has the number %d", STR_HEAD(t->name, SHOWN_BYTES_MAX),
                            p->index);
    return partition_state_error(t, *p, a);
}

void replay_partition(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    const struct record_partition *p = &r->partition;
    const struct image_topic *t = image_topic_by_id(i, p->topic);

    /* If the record replaces a partition, the old partition may have had another owner. */
    if ((uint32_t)p->index < t->partitions.count)
        uncount_partition(i, fl, image_partition(t, p->index));
    if ((uint32_t)p->index <= t->partitions.count) {
        owner_add(i, fl, p->owner, topics_amount(0, 1, p->owner));
        put_partition(i, fl, p);
        return;
    }
    /* A lower partition is still missing, so this partition waits outside its topic. */
    struct early_partition *early = heap_alloc(fl->heap, sizeof(*early));

    early->ref.refs = 1;
    (void)partition_key_write(early->key, p->topic, p->index);
    early->partition = partition_make(fl, p);
    pmap_put(&i->early_partitions, fl, &early->ref);
}

const char *image_find_partition_gap(const struct image *i, struct arena *a)
{
    struct pmap_iter it = pmap_first(&i->early_partitions);
    const struct early_partition *early = (const struct early_partition *)pmap_next(&it);
    struct uuid id;

    if (!early)
        return NULL;
    memcpy(id.b, early->key, sizeof(id.b)); /* the key begins with the topic's id */
    const struct image_topic *t = image_topic_by_id(i, id);

    if (!t)
        return "a topic that lacks a partition is removed";
    return arena_printf(a, "topic %.*s has partition %d, but no partition %u",
                        STR_HEAD(t->name, SHOWN_BYTES_MAX), partition_index(early->partition),
                        t->partitions.count);
}

const char *refuse_partition_change(const struct image *i, const struct meta_record *r, struct arena *a)
{
    const struct record_partition_change *c = &r->partition_change;
    const struct image_topic *t = image_topic_by_id(i, c->topic);
    const struct image_partition *p = t ? image_partition(t, c->index) : NULL;
    struct meta_record now;

    if (!t)
        return arena_printf(a, "partition %d of topic id %s changes, but that topic doesn't exist", c->index,
                            id_text(c->topic, a));
    if (!p)
        return arena_printf(a, "%.*s-%d changes, but it doesn't exist", STR_HEAD(t->name, SHOWN_BYTES_MAX),
                            c->index);
    partition_record(t, p, &now);
    partition_merge(&now.partition, c);
    return partition_state_error(t, now.partition, a);
}

void replay_partition_change(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    const struct record_partition_change *c = &r->partition_change;
    const struct image_topic *t = image_topic_by_id(i, c->topic);
    const struct image_partition *p = t ? image_partition(t, c->index) : NULL;
    struct meta_record now;

    ASSERT(p != NULL);
    partition_record(t, p, &now);
    partition_merge(&now.partition, c);
    put_partition(i, fl, &now.partition);
}

const char *refuse_clear_elr(const struct image *i, const struct meta_record *r, struct arena *a)
{
    return NULL;
}

/* Empties the ELR and the last known ELR of each of the topic's partitions. */
static void clear_elr(struct image *i, struct free_list *fl, struct uuid topic)
{
    const int32_t n = (int32_t)image_topic_by_id(i, topic)->partitions.count;

    for (int32_t index = 0; index < n; index++) {
        const struct image_topic *t = image_topic_by_id(i, topic); /* put_partition() may have copied it */
        const struct image_partition *p = image_partition(t, index);
        struct record_partition_change change = partition_unchanged(topic, index);
        struct meta_record now;

        if (p->n_elr == 0 && p->n_last_elr == 0)
            continue;
        partition_record(t, p, &now);
        change.elr = change.last_elr = (struct ids){0};
        partition_merge(&now.partition, &change);
        put_partition(i, fl, &now.partition);
    }
}

/* The record names one topic, or all topics with an empty name. clear_elr() doesn't change the map of names,
 * so the iterator over that map stays valid. */
void replay_clear_elr(struct image *i, struct free_list *fl, const struct meta_record *r)
{
    const struct slice name = r->clear_elr.topic_name;
    struct pmap_iter it = pmap_from(&i->names, name);

    for (const struct image_name *n; (n = (const struct image_name *)pmap_next(&it));) {
        if (name.len > 0 && !slice_eq(n->name, name))
            break;
        clear_elr(i, fl, n->id);
    }
}
