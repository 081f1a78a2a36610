/* image_replay() applies a metadata record to a draft image. Each record type has its own function. No other
 * code changes an image. A record that doesn't fit the image fails an ASSERT, so records from disk or network
 * are checked first (image_check.h). */
#include "base/check.h"
#include "metadata/image.h"
#include "metadata/image_kinds.h"

static void replay_register_broker(struct image *i, struct free_list *g, const struct meta_record *r)
{
    pmap_put(&i->brokers, g, &image_broker_make(g, &r->register_broker)->ref);
}

static void replay_unregister_broker(struct image *i, struct free_list *g, const struct meta_record *r)
{
    uint8_t key[4];

    ASSERT(pmap_remove(&i->brokers, g, image_int_key(key, r->unregister_broker.broker_id)));
}

static void replay_broker_change(struct image *i, struct free_list *g, const struct meta_record *r)
{
    const struct record_broker_change *c = &r->broker_change;
    const struct image_broker *old = image_broker(i, c->id);
    struct record_register_broker reg;

    ASSERT(old && old->reg.epoch == c->epoch);
    reg = old->reg;
    if (c->fenced)
        reg.fenced = c->fenced > 0;
    if (c->in_controlled_shutdown)
        reg.in_controlled_shutdown = true;
    if (c->dirs.n >= 0)
        reg.dirs = c->dirs;
    if (c->cordoned.n >= 0)
        reg.cordoned = c->cordoned;
    pmap_put(&i->brokers, g, &image_broker_make(g, &reg)->ref);
}

static void replay_topic(struct image *i, struct free_list *g, const struct meta_record *r)
{
    const struct TopicRecord *t = &r->topic;
    uint8_t room[NAME_KEY_MAX];
    struct slice prefix;

    ASSERT(t->name.len < NAME_KEY_MAX / 2 && !image_topic_by_id(i, t->topic_id) &&
           !pmap_get(&i->names, t->name));
    pmap_put(&i->topics, g, &image_topic_make(g, t)->ref);
    pmap_put(&i->names, g, &image_name_make(g, t->name, t->name, t->topic_id)->ref);
    if (image_collision_prefix(t->name, room, &prefix)) {
        memcpy(prefix.p + prefix.len, t->name.p, t->name.len);
        prefix.len += t->name.len;
        pmap_put(&i->collisions, g, &image_name_make(g, prefix, t->name, t->topic_id)->ref);
    }
}

/* Removes a topic's settings, one at a time, because a removal invalidates the walk. */
static void remove_configs(struct image *i, struct free_list *g, enum config_resource type,
                           struct slice resource)
{
    for (;;) {
        struct image_configs w = image_configs_of(i, type, resource);
        const struct image_config *c = image_configs_next(&w);

        if (!c)
            return;
        ASSERT(pmap_remove(&i->configs, g, c->key));
    }
}

static void replay_remove_topic(struct image *i, struct free_list *g, const struct meta_record *r)
{
    const struct image_topic *t = image_topic_by_id(i, r->remove_topic.topic_id);
    uint8_t room[NAME_KEY_MAX];
    struct slice prefix;

    ASSERT(t != NULL);
    remove_configs(i, g, CONFIG_TOPIC, t->name);
    if (image_collision_prefix(t->name, room, &prefix)) {
        memcpy(prefix.p + prefix.len, t->name.p, t->name.len);
        prefix.len += t->name.len;
        ASSERT(pmap_remove(&i->collisions, g, prefix));
    }
    i->n_partitions -= t->partitions.count;
    ASSERT(pmap_remove(&i->names, g, t->name));
    ASSERT(pmap_remove(&i->topics, g, slice_of(r->remove_topic.topic_id.b, sizeof(struct uuid))));
}

static void put_partition(struct image *i, struct free_list *g, const struct record_partition *r)
{
    struct image_topic *t =
        (struct image_topic *)pmap_edit(&i->topics, g, slice_of(r->topic.b, sizeof(r->topic.b)));
    uint32_t before;

    ASSERT(t && r->index >= 0 && (uint32_t)r->index <= t->partitions.count);
    before = t->partitions.count;
    pmap_put(&t->partitions, g, &image_partition_make(g, r)->ref);
    i->n_partitions += t->partitions.count - before;
}

static void replay_partition(struct image *i, struct free_list *g, const struct meta_record *r)
{
    put_partition(i, g, &r->partition);
}

static void replay_partition_change(struct image *i, struct free_list *g, const struct meta_record *r)
{
    const struct record_partition_change *c = &r->partition_change;
    const struct image_topic *t = image_topic_by_id(i, c->topic);
    const struct image_partition *p = t ? image_partition(t, c->index) : NULL;
    struct meta_record now;

    ASSERT(p != NULL);
    partition_record(t, p, &now);
    partition_merge(&now.partition, c);
    put_partition(i, g, &now.partition);
}

static void clear_elr(struct image *i, struct free_list *g, struct uuid topic, bool leaderless_stay)
{
    const struct image_topic *t = image_topic_by_id(i, topic);
    int32_t n = (int32_t)t->partitions.count;

    for (int32_t index = 0; index < n; index++) {
        const struct image_partition *p = image_partition(image_topic_by_id(i, topic), index);
        struct record_partition_change none = partition_unchanged(topic, index);
        struct meta_record now;

        if ((p->n_elr == 0 && p->n_last_elr == 0) || (leaderless_stay && p->n_isr == 0))
            continue;
        partition_record(t, p, &now);
        none.elr = none.last_elr = (struct ids){0};
        partition_merge(&now.partition, &none);
        put_partition(i, g, &now.partition);
        t = image_topic_by_id(i, topic);
    }
}

/* The names don't change meanwhile, so the walk over them stays valid. */
static void replay_clear_elr(struct image *i, struct free_list *g, const struct meta_record *r)
{
    struct slice name = r->clear_elr.topic_name;
    struct pmap_iter it = pmap_from(&i->names, name);
    const struct image_name *n;

    while ((n = (const struct image_name *)pmap_next(&it)) && (name.len == 0 || slice_eq(n->name, name)))
        clear_elr(i, g, n->id, r->clear_elr.leaderless_stay);
}

static void replay_register_controller(struct image *i, struct free_list *g, const struct meta_record *r)
{
    pmap_put(&i->controllers, g, &image_controller_make(g, &r->register_controller)->ref);
}

static void replay_config(struct image *i, struct free_list *g, const struct meta_record *r)
{
    const struct ConfigRecord *c = &r->config;
    struct image_config *made = image_config_make(g, c);

    if (c->value.p) {
        pmap_put(&i->configs, g, &made->ref);
        return;
    }
    (void)pmap_remove(&i->configs, g, made->key);
    pval_unref(&image_config_kind, g, &made->ref);
}

static void replay_scram(struct image *i, struct free_list *g, const struct meta_record *r)
{
    pmap_put(&i->scrams, g, &image_scram_make(g, &r->scram)->ref);
}

static void replay_remove_scram(struct image *i, struct free_list *g, const struct meta_record *r)
{
    uint8_t key[SCRAM_KEY_MAX];

    (void)pmap_remove(&i->scrams, g, image_scram_key(key, r->remove_scram.name, r->remove_scram.mechanism));
}

static void replay_feature(struct image *i, struct free_list *g, const struct meta_record *r)
{
    if (r->feature.feature_level)
        pmap_put(&i->features, g, &image_feature_make(g, &r->feature)->ref);
    else
        (void)pmap_remove(&i->features, g, r->feature.name);
}

static void replay_acl(struct image *i, struct free_list *g, const struct meta_record *r)
{
    struct image_acl *acl = image_acl_make(g, &r->acl);

    ASSERT(!image_acl(i, r->acl.id));
    pmap_put(&i->acls, g, &acl->ref);
    pmap_put(&i->acl_rules, g, &acl->ref);
    pmap_put(&i->acl_names, g, &acl->ref);
}

static void replay_remove_acl(struct image *i, struct free_list *g, const struct meta_record *r)
{
    struct slice id = slice_of(r->remove_acl.id.b, sizeof(r->remove_acl.id.b));
    const struct image_acl *acl = image_acl(i, r->remove_acl.id);

    ASSERT(acl != NULL);
    ASSERT(pmap_remove(&i->acl_rules, g, acl->rule_key));
    ASSERT(pmap_remove(&i->acl_names, g, acl->name_key));
    ASSERT(pmap_remove(&i->acls, g, id)); /* the last reference: `acl` is gone */
}

static void replay_quota(struct image *i, struct free_list *g, const struct meta_record *r)
{
    struct image_quota *made = image_quota_make(g, &r->quota);

    if (!r->quota.remove) {
        pmap_put(&i->quotas, g, &made->ref);
        return;
    }
    (void)pmap_remove(&i->quotas, g, made->key);
    pval_unref(&image_quota_kind, g, &made->ref);
}

static void replay_producer_ids(struct image *i, struct free_list *g, const struct meta_record *r)
{
    ASSERT(r->producer_ids.next_producer_id >= i->next_producer_id);
    i->next_producer_id = r->producer_ids.next_producer_id;
}

static void replay_no_op(struct image *i, struct free_list *g, const struct meta_record *r)
{
}

static void replay_begin_transaction(struct image *i, struct free_list *g, const struct meta_record *r)
{
    struct image *before;

    ASSERT(!i->before);
    image_seal(i);
    before = image_draft(i, g);
    i->sealed = false;
    image_seal(before);
    i->before = before;
}

static void replay_end_transaction(struct image *i, struct free_list *g, const struct meta_record *r)
{
    ASSERT(i->before);
    image_unref(i->before, g);
    i->before = NULL;
}

static void replay_abort_transaction(struct image *i, struct free_list *g, const struct meta_record *r)
{
    ASSERT(i->before);
    image_return(i, i->before, g);
}

void image_replay(struct image *draft, struct free_list *g, const struct meta_record *r)
{
    ASSERT(!draft->sealed);
    switch (r->type) {
#define RECORD(NAME, name, message, number)                                                                  \
    case RECORD_##NAME:                                                                                      \
        replay_##name(draft, g, r);                                                                          \
        return;
#include "metadata/record.def"
#undef RECORD
    }
    ASSERT(false);
}
