/* Makes the metadata records of a broken leader, for fuzz_requests.c. The records refer to things that exist in the image, so that
 * image_check_record() accepts many of them. Every reader of an image must handle the accepted ones (image.h). */
#pragma once
#include "metadata/decide/change.h"
#include "proto/records/ConfigRecord.h"
#include "valid.h"

/* Returns up to four broker ids, usually distinct and from 1 to 4. Only brokers 1 to 3 can be alive. */
static struct ids make_brokers(struct maker *m)
{
    int32_t *v = arena_alloc(m->arena, 4 * sizeof(*v));
    int64_t first = one_in(m, 2) ? 0 : between(m, 0, 3);

    for (int i = 0; i < 4; i++)
        v[i] = (int32_t)number_or_odd(m, 32, 1 + (first + i) % 4);
    return (struct ids){v, (int32_t)between(m, !one_in(m, 8), 4)};
}

/* Usually returns a part of `all`, and sometimes other brokers. */
static struct ids make_some(struct maker *m, struct ids all)
{
    int32_t n = (int32_t)between(m, 0, all.n);

    return one_in(m, 16) ? make_brokers(m) : (struct ids){all.v + between(m, 0, all.n - n), n};
}

static struct record_partition make_partition(struct maker *m, const struct image *tip,
                                              const struct image_topic *t)
{
    struct record_partition p = {.topic = t->id,
                                 .index = (int32_t)between(m, 0, t->partitions.count),
                                 .leader_epoch = (int32_t)between(m, 0, 3),
                                 .partition_epoch = (int32_t)number_or_odd(m, 32, between(m, 0, 3)),
                                 .recovering = one_in(m, 8),
                                 .replicas = make_brokers(m)};
    struct uuid *dirs = arena_alloc(m->arena, 4 * sizeof(*dirs));

    if (one_in(m, 8))
        p.leader_epoch = p.partition_epoch = PARTITION_EPOCH_MAX;
    p.isr = one_in(m, 2) ? p.replicas : make_some(m, p.replicas);
    p.leader = (int32_t)number_or_odd(m, 32, p.isr.n && !one_in(m, 8) ? p.isr.v[0] : LEADER_NONE);
    if (one_in(m, 3)) {
        p.adding = make_some(m, p.replicas);
        p.removing = make_some(m, p.replicas);
    }
    if (one_in(m, 3)) {
        p.elr = make_brokers(m);
        p.last_elr = make_brokers(m);
    }
    if (one_in(m, 8)) {
        p.isr = make_brokers(m);
        p.adding = make_brokers(m);
    }
    for (int i = 0; i < p.replicas.n; i++) {
        const struct image_broker *b = image_broker(tip, p.replicas.v[i]);

        if (b && b->reg.dirs.n > 0 && !one_in(m, 4))
            dirs[i] = b->reg.dirs.v[between(m, 0, b->reg.dirs.n - 1)];
        else
            dirs[i].b[15] = (uint8_t)magnitude(m, 7);
    }
    p.dirs = (struct uuids){dirs, p.replicas.n};
    return p;
}

static struct record_partition_change make_change(struct maker *m, const struct record_partition *p)
{
    struct record_partition_change c = partition_unchanged(p->topic, p->index);

    c.recovering = (int8_t)number_or_odd(m, 8, -1);
    if (one_in(m, 4))
        return c;
    c.leader = one_in(m, 4) ? LEADER_SAME : p->leader;
    c.isr = p->isr;
    c.elr = p->elr;
    c.last_elr = p->last_elr;
    if (one_in(m, 4))
        return c;
    c.replicas = p->replicas;
    c.dirs = p->dirs;
    c.adding = p->adding;
    c.removing = p->removing;
    return c;
}

static struct ConfigRecord make_config(struct maker *m)
{
    struct ConfigRecord c = {.owner = one_in(m, 4) ? SLICE("User:u") : SLICE_NULL};

    m->resource = one_in(m, 2) ? CONFIG_TOPIC : one_in(m, 4) ? CONFIG_GROUP : CONFIG_BROKER;
    c.resource_type = (int8_t)number_or_odd(m, 8, m->resource);
    c.resource_name = m->resource == CONFIG_TOPIC   ? text(topic_names[between(m, 0, TOPICS - 1)])
                      : m->resource == CONFIG_GROUP ? SLICE("g")
                                                    : one_of(m, "1 ", ' ');
    do /* a thousand threads are allowed, and would take all of the fuzzer's time */
        c.name = make_setting_name(m);
    while (strstr(m->setting->name, "threads"));
    if (is_odd(m)) /* the value of another setting */
        (void)make_setting_name(m);
    c.value = make_setting_value(m);
    return c;
}

/* Makes a record of any type from its schema. It never begins a transaction, because the leader would have to know of that. */
static void make_any_record(struct maker *m, const struct image *tip, struct meta_record *r)
{
    const struct proto_metadata *kind = &proto_metadata[between(m, 0, proto_metadata_n - 1)];
    void *msg = proto_new(kind->type, m->arena, 1);
    const struct image_broker *b = image_broker(tip, (int32_t)between(m, 1, 3));

    make_inner(m, kind->type, kind->type->versions.last, msg);
    if (record_of_message(&(struct record_message){.type = kind->key, .v = msg}, m->arena, r) ||
        r->type == RECORD_BEGIN_TRANSACTION)
        *r = (struct meta_record){.type = RECORD_NO_OP};
    if (r->type == RECORD_BROKER_CHANGE && b) {
        r->broker_change.id = b->reg.id;
        r->broker_change.epoch = b->reg.epoch;
    } else if (r->type == RECORD_REGISTER_BROKER && one_in(m, 4)) {
        r->register_broker.id = 1;
    } else if (r->type == RECORD_PARTITION) {
        r->partition.index = 0; /* the controller asserts that it leaves no gap */
    }
}

/* Makes a random record. A removed topic may be created again with its old id, or with another topic's. */
static void make_record(struct maker *m, const struct image *tip, struct meta_record *r)
{
    int topic = (int)between(m, 0, TOPICS - 1);
    const struct image_topic *t = image_topic_by_name(tip, SLICE(topic_names[topic]));

    *r = (struct meta_record){.type = RECORD_NO_OP};
    if (one_in(m, 3)) {
        make_any_record(m, tip, r);
    } else if (one_in(m, 4)) {
        *r = (struct meta_record){.type = RECORD_CONFIG, .config = make_config(m)};
    } else if (!t) {
        r->type = RECORD_TOPIC;
        r->topic.name = text(topic_names[topic]);
        r->topic.topic_id = m->known->topic_ids[one_in(m, 2) ? topic : between(m, 0, TOPICS - 1)];
        r->topic.topic_id.b[0] |= uuid_is_zero(r->topic.topic_id) ? 1 + topic : 0;
    } else if (one_in(m, 5)) {
        *r = (struct meta_record){.type = RECORD_REMOVE_TOPIC, .remove_topic.topic_id = t->id};
    } else if (one_in(m, 2)) {
        *r = (struct meta_record){.type = RECORD_PARTITION, .partition = make_partition(m, tip, t)};
    } else {
        struct record_partition p = make_partition(m, tip, t);

        *r = (struct meta_record){.type = RECORD_PARTITION_CHANGE, .partition_change = make_change(m, &p)};
    }
}
