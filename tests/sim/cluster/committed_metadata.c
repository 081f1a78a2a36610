#include "committed_metadata.h"
#include "proto/records/ClearElrRecord.h"
#include "proto/records/ConfigRecord.h"
#include "proto/records/FeatureLevelRecord.h"
#include "proto/records/TopicRecord.h"
#include "proto/records/UnregisterBrokerRecord.h"
#include "tests/sim/scenario.h"
#include <stdio.h>
#include <string.h>

void model_init(struct model *t, struct heap *h)
{
    *t = (struct model){.heap = h, .offset = -1};
    arena_init(&t->held_arena, h, SIZE_MAX);
}

static void text(char to[MODEL_NAME], struct slice s)
{
    snprintf(to, MODEL_NAME, "%.*s", STR(s));
}

/* Grows an array of n elements of `size` bytes, if necessary, so that one more fits. */
static void *grow_array(struct model *t, void *v, int n, int *capacity, size_t size)
{
    if (n < *capacity)
        return v;
    *capacity = *capacity ? 2 * *capacity : 16;
    return heap_resize(t->heap, v, (size_t)*capacity * size);
}

/* ---- topics ---- */

const struct model_topic *model_topic(const struct model *t, const char *name)
{
    for (int i = t->n_topics - 1; i >= 0; i--)
        if (strcmp(t->topics[i].name, name) == 0)
            return &t->topics[i];
    return NULL;
}

const struct model_topic *model_topic_id(const struct model *t, const struct uuid *id)
{
    for (int i = 0; i < t->n_topics; i++)
        if (uuid_eq(t->topics[i].id, *id))
            return &t->topics[i];
    return NULL;
}

static struct model_topic *existing_topic(struct model *t, const struct uuid *id, int64_t at)
{
    struct model_topic *topic = (struct model_topic *)model_topic_id(t, id);

    SIM_CHECK(topic && topic->gone == MODEL_NEVER, "offset %lld refers to a topic that doesn't exist",
              (long long)at);
    return topic;
}

static void topic_made(struct model *t, const struct TopicRecord *r)
{
    char name[MODEL_NAME];
    const struct model_topic *before;

    text(name, r->name);
    before = model_topic(t, name);
    SIM_CHECK(!before || (t->reuses_names && before->gone != MODEL_NEVER),
              "%s is created at %lld, but was already created at %lld", name, (long long)t->offset,
              (long long)before->made);
    SIM_CHECK(!model_topic_id(t, &r->topic_id), "%s has the id of another topic", name);
    t->topics = grow_array(t, t->topics, t->n_topics, &t->topics_capacity, sizeof(t->topics[0]));
    t->topics[t->n_topics] = (struct model_topic){.id = r->topic_id, .made = t->offset, .gone = MODEL_NEVER};
    memcpy(t->topics[t->n_topics++].name, name, sizeof(name));
}

/* ---- partitions ---- */

static uint32_t bits(struct ids ids)
{
    uint32_t v = 0;

    for (int32_t i = 0; i < ids.n; i++) {
        SIM_CHECK(ids.v[i] > 0 && ids.v[i] < MODEL_NODES && !(v >> ids.v[i] & 1), "replica %d", ids.v[i]);
        v |= 1u << ids.v[i];
    }
    return v;
}

static void check_in_sync(const struct model *t, const struct model_topic *topic, int32_t index,
                          const struct model_part *p, uint32_t joined)
{
    SIM_CHECK((p->isr & ~p->replicas) == 0, "%s-%d: at %lld its ISR is %x, its replicas %x", topic->name,
              index, (long long)t->offset, p->isr, p->replicas);
    SIM_CHECK((p->elr & ~p->replicas) == 0 && (p->elr & p->isr) == 0,
              "%s-%d: at %lld %x are eligible, the ISR is %x, the replicas %x", topic->name, index,
              (long long)t->offset, p->elr, p->isr, p->replicas);
    SIM_CHECK(p->leader == LEADER_NONE ||
                  (p->leader > 0 && p->leader < MODEL_NODES && p->isr >> p->leader & 1),
              "%s-%d: at %lld %d leads, the ISR is %x", topic->name, index, (long long)t->offset, p->leader,
              p->isr);
    for (int i = 1; i < MODEL_NODES; i++)
        SIM_CHECK(!(joined >> i & 1) || (t->brokers[i].registered && !t->brokers[i].fenced),
                  "%s-%d: at %lld broker %d joins the ISR while it is fenced", topic->name, index,
                  (long long)t->offset, i);
}

static void part_add(struct model *t, struct model_topic *topic, int32_t index, struct model_part p)
{
    int n = topic->n_part[index];

    p.from = t->offset;
    check_in_sync(t, topic, index, &p, n > 0 ? p.isr & ~topic->part[index][n - 1].isr : p.isr);
    p.ever_replicas = p.replicas;
    p.preferred_led = p.leader == p.preferred;
    if (n > 0 &&
        topic->part[index][n - 1].from == p.from) { /* the same batch, so no image shows the earlier state */
        p.ever_replicas |= topic->part[index][n - 1].ever_replicas;
        p.preferred_led |= topic->part[index][n - 1].preferred_led;
        topic->part[index][n - 1] = p;
        return;
    }
    if ((n & (n - 1)) == 0)
        topic->part[index] =
            heap_resize(t->heap, topic->part[index], (size_t)(n ? 2 * n : 1) * sizeof(struct model_part));
    topic->part[index][n] = p;
    topic->n_part[index]++;
}

static void part_made(struct model *t, const struct record_partition *r)
{
    struct model_topic *topic = existing_topic(t, &r->topic, t->offset);

    SIM_CHECK(r->index == topic->n_parts && r->index < MODEL_PARTS,
              "%s-%d: the topic had %d partitions before it", topic->name, r->index, topic->n_parts);
    topic->n_parts++;
    topic->parts_from[r->index] = t->offset;
    part_add(t, topic, r->index,
             (struct model_part){.leader = r->leader,
                                 .leader_epoch = r->leader_epoch,
                                 .partition_epoch = r->partition_epoch,
                                 .preferred = r->replicas.v[0],
                                 .isr = bits(r->isr),
                                 .elr = bits(r->elr),
                                 .last_elr = bits(r->last_elr),
                                 .replicas = bits(r->replicas)});
}

static struct model_part *part_now(const struct model_topic *topic, int32_t index)
{
    return &topic->part[index][topic->n_part[index] - 1];
}

/* A replica may lead if its log extends the best witness's, so that witness must be back. The metadata doesn't show the logs: the scenarios
 * with replicated records judge the choice by what survives. */
static bool can_compare_logs(const struct model *t, const struct model_part *p)
{
    for (int i = 1; i < MODEL_NODES && p->isr == 0; i++)
        if ((p->elr | p->last_elr) >> i & 1 && model_unfenced(t, 1u << i))
            return true;
    return false;
}

/* The replica that completes a reassignment joins the ISR in the same record. It may lead only if the old leader is removed. */
static void check_election(const struct model *t, const struct model_topic *topic, int32_t index,
                           const struct model_part *now)
{
    const struct model_part *was = part_now(topic, index);
    bool is_leader_removed = was->leader > 0 && !(now->replicas >> was->leader & 1);

    SIM_CHECK(now->leader <= 0 || now->leader == was->leader || now->recovering ||
                  (was->isr | was->elr) >> now->leader & 1 || is_leader_removed || can_compare_logs(t, was),
              "%s-%d: at %lld %d is elected, the ISR was %x, eligible were %x", topic->name, index,
              (long long)t->offset, now->leader, was->isr, was->elr);
}

static void part_changed(struct model *t, const struct record_partition_change *r)
{
    struct model_topic *topic = existing_topic(t, &r->topic, t->offset);
    struct model_part p;

    SIM_CHECK(r->index >= 0 && r->index < topic->n_parts, "%s-%d changes but was never created", topic->name,
              r->index);
    p = *part_now(topic, r->index);
    p.partition_epoch++;
    if (r->leader != LEADER_SAME) {
        p.leader = r->leader;
        p.leader_epoch++;
    }
    if (r->isr.n >= 0)
        p.isr = bits(r->isr);
    if (r->replicas.n >= 0) {
        p.replicas = bits(r->replicas);
        p.preferred = r->replicas.v[0];
    }
    if (r->elr.n >= 0)
        p.elr = bits(r->elr);
    if (r->last_elr.n >= 0)
        p.last_elr = bits(r->last_elr);
    if (r->recovering >= 0)
        p.recovering = r->recovering > 0;
    check_election(t, topic, r->index, &p);
    part_add(t, topic, r->index, p);
}

/* Empties the ELR of one topic, or of all. */
static void elr_cleared(struct model *t, const struct ClearElrRecord *r)
{
    for (int i = 0; i < t->n_topics; i++) {
        struct model_topic *topic = &t->topics[i];
        bool is = topic->gone == MODEL_NEVER &&
                  (r->topic_name.len == 0 || slice_eq(r->topic_name, SLICE(topic->name)));

        for (int32_t k = 0; is && k < topic->n_parts; k++) {
            struct model_part p = *part_now(topic, k);

            p.partition_epoch += p.elr || p.last_elr;
            p.elr = p.last_elr = 0;
            part_add(t, topic, k, p);
        }
    }
}

/* Was version k of the partition still its state at `since`, or later? */
static bool holds_since(const struct model_topic *t, int part, int k, int64_t since)
{
    return k + 1 == t->n_part[part] || t->part[part][k + 1].from > since;
}

bool model_elected(const struct model_topic *t, int part, int64_t since)
{
    for (int k = 0; k < t->n_part[part]; k++)
        if (t->part[part][k].from > since ||
            (holds_since(t, part, k, since) && t->part[part][k].preferred_led))
            return true;
    return false;
}

bool model_replicated(const struct model_topic *t, int part, uint32_t replicas, int64_t since)
{
    for (int k = 0; k < t->n_part[part]; k++)
        if (holds_since(t, part, k, since) && (t->part[part][k].ever_replicas & replicas) == replicas)
            return true;
    return false;
}

/* ---- brokers ---- */

static struct model_broker *broker(struct model *t, int32_t id)
{
    SIM_CHECK(id > 0 && id < MODEL_NODES, "broker %d", id);
    return &t->brokers[id];
}

static bool has_dir(const struct record_register_broker *r, const struct uuid *dir)
{
    for (int32_t i = 0; i < r->dirs.n; i++)
        if (uuid_eq(r->dirs.v[i], *dir))
            return true;
    return false;
}

static bool other_disks(const struct model_broker *b, const struct record_register_broker *r)
{
    for (int i = 0; i < b->n_dirs; i++)
        if (!has_dir(r, &b->dirs[i]))
            return true;
    return false;
}

static void check_new_disk(const struct model *t, int32_t id)
{
    for (int i = 0; i < t->n_topics; i++) {
        const struct model_topic *topic = &t->topics[i];
        for (int p = 0; p < topic->n_parts && topic->gone == MODEL_NEVER; p++) {
            const struct model_part *part = part_now(topic, p);
            SIM_CHECK(part->replicas == 1u << id || !((part->isr | part->elr) >> id & 1),
                      "%s-%d: broker %d registers with new disks at %lld, but is in ISR %x or ELR %x",
                      topic->name, p, id, (long long)t->offset, part->isr, part->elr);
        }
    }
}

static void set_dirs(struct model_broker *b, struct uuids dirs)
{
    for (b->n_dirs = 0; b->n_dirs < dirs.n && b->n_dirs < MODEL_DIRS; b->n_dirs++)
        b->dirs[b->n_dirs] = dirs.v[b->n_dirs];
}

static void registered(struct model *t, const struct record_register_broker *r)
{
    struct model_broker *b = broker(t, r->id);

    bool again = b->registered && uuid_eq(b->incarnation, r->incarnation);

    SIM_CHECK(again ? r->epoch == b->epoch : r->epoch > b->epoch,
              "broker %d registers with epoch %lld after %lld", r->id, (long long)r->epoch,
              (long long)b->epoch);
    if (b->n_dirs > 0 && other_disks(b, r) && model_level(t, MODEL_ELR, 1, t->offset))
        check_new_disk(t, r->id);
    set_dirs(b, r->dirs);
    b->registered = true;
    b->fenced = r->fenced;
    b->epoch = r->epoch;
    b->incarnation = r->incarnation;
    b->registrations += !again;
}

static void broker_changed(struct model *t, const struct record_broker_change *r)
{
    struct model_broker *b = broker(t, r->id);

    SIM_CHECK(b->registered && r->epoch == b->epoch, "broker %d of epoch %lld changes in epoch %lld", r->id,
              (long long)b->epoch, (long long)r->epoch);
    b->fencings += r->fenced > 0 && !b->fenced;
    b->unfencings += r->fenced < 0 && b->fenced;
    b->leavings += r->in_controlled_shutdown > 0;
    if (r->dirs.n > 0) /* one has failed, and no controller elects a replica in it */
        set_dirs(b, r->dirs);
    if (r->fenced)
        b->fenced = r->fenced > 0;
}

/* The broker's entry stays, because the next registration needs a higher epoch. */
static void unregistered(struct model *t, const struct UnregisterBrokerRecord *r)
{
    struct model_broker *b = broker(t, r->broker_id);

    SIM_CHECK(b->registered && r->broker_epoch == b->epoch,
              "broker %d of epoch %lld is removed in epoch %lld", r->broker_id, (long long)b->epoch,
              (long long)r->broker_epoch);
    b->registered = false;
    b->removed_at = t->offset;
    b->removals++;
}

bool model_unfenced(const struct model *t, uint32_t brokers)
{
    for (int i = 1; i < MODEL_NODES; i++)
        if (brokers >> i & 1 && (!t->brokers[i].registered || t->brokers[i].fenced))
            return false;
    return true;
}

/* ---- settings and features ---- */

static void level_set(struct model *t, const struct FeatureLevelRecord *r)
{
    t->levels = grow_array(t, t->levels, t->n_levels, &t->levels_capacity, sizeof(t->levels[0]));
    t->levels[t->n_levels] = (struct model_level){.level = r->feature_level, .from = t->offset};
    text(t->levels[t->n_levels++].name, r->name);
}

bool model_level(const struct model *t, const char *name, int level, int64_t since)
{
    int at = 0; /* the level of a feature that was never set */
    bool was = false;

    for (int i = 0; i < t->n_levels; i++) {
        if (strcmp(t->levels[i].name, name) != 0)
            continue;
        was |= t->levels[i].from > since && at == level;
        at = t->levels[i].level;
    }
    return was || at == level;
}

static void config_set(struct model *t, const struct ConfigRecord *r)
{
    struct model_config *c;

    t->configs = grow_array(t, t->configs, t->n_configs, &t->configs_capacity, sizeof(t->configs[0]));
    c = &t->configs[t->n_configs++];
    *c = (struct model_config){.type = r->resource_type, .at = t->offset};
    text(c->resource, r->resource_name);
    text(c->name, r->name);
    text(c->value, r->value.p ? r->value : SLICE(""));
}

bool model_had(const struct model *t, int8_t type, const char *resource, const char *name, const char *value)
{
    for (int i = 0; i < t->n_configs; i++) {
        const struct model_config *c = &t->configs[i];
        if (c->type == type && strcmp(c->resource, resource) == 0 && strcmp(c->name, name) == 0 &&
            strcmp(c->value, value) == 0)
            return true;
    }
    return false;
}

/* ---- batches ---- */

static void record(struct model *t, const struct meta_record *r)
{
    switch (r->type) {
    case RECORD_TOPIC:
        topic_made(t, &r->topic);
        break;
    case RECORD_REMOVE_TOPIC:
        existing_topic(t, &r->remove_topic.topic_id, t->offset)->gone = t->offset;
        break;
    case RECORD_PARTITION:
        part_made(t, &r->partition);
        break;
    case RECORD_PARTITION_CHANGE:
        part_changed(t, &r->partition_change);
        break;
    case RECORD_REGISTER_BROKER:
        registered(t, &r->register_broker);
        break;
    case RECORD_BROKER_CHANGE:
        broker_changed(t, &r->broker_change);
        break;
    case RECORD_UNREGISTER_BROKER:
        unregistered(t, &r->unregister_broker);
        break;
    case RECORD_CLEAR_ELR:
        elr_cleared(t, &r->clear_elr);
        break;
    case RECORD_FEATURE:
        level_set(t, &r->feature);
        break;
    case RECORD_CONFIG:
        config_set(t, &r->config);
        break;
    default:
        break;
    }
}

static void hold_record(struct model *t, const struct meta_record *r)
{
    struct bytes encoded;

    bytes_init(&encoded, t->heap);
    record_encode(r, &encoded);
    SIM_CHECK(record_decode(arena_copy(&t->held_arena, bytes_slice(&encoded)), &t->held_arena,
                            vector_add(&t->held_arena, &t->held)) == E_OK,
              "%s can't be decoded", record_name(r->type));
    bytes_drop(&encoded);
}

/* The records of a transaction take effect at its end. */
static void apply_or_hold(struct model *t, const struct meta_record *r)
{
    if (r->type == RECORD_BEGIN_TRANSACTION) {
        SIM_CHECK(!t->in_transaction, "a transaction begins inside another at %lld", (long long)t->offset);
        t->in_transaction = true;
    } else if (r->type == RECORD_END_TRANSACTION || r->type == RECORD_ABORT_TRANSACTION) {
        SIM_CHECK(t->in_transaction, "no transaction is open at %lld", (long long)t->offset);
        for (int i = 0; i < t->held.n && r->type == RECORD_END_TRANSACTION; i++)
            record(t, &t->held.v[i]);
        t->held.n = 0;
        t->in_transaction = false;
    } else if (t->in_transaction) {
        hold_record(t, r);
    } else {
        record(t, r);
    }
}

static void check_leaders(const struct model *t)
{
    for (int i = 0; i < t->n_topics; i++) {
        const struct model_topic *topic = &t->topics[i];
        for (int p = 0; p < topic->n_parts && topic->gone == MODEL_NEVER; p++) {
            const struct model_part *part = part_now(topic, p);
            const struct model_broker *b = &t->brokers[part->leader > 0 ? part->leader : 0];
            bool alone = part->replicas == 1u << max(part->leader, 0);
            SIM_CHECK(part->leader == LEADER_NONE || (b->registered && (!b->fenced || alone)),
                      "%s-%d: at %lld %d leads and is fenced", topic->name, p, (long long)t->offset,
                      part->leader);
        }
    }
}

void model_batch(struct model *t, const struct batch_content *c)
{
    SIM_CHECK(c->last_offset > t->offset, "offset %lld behind %lld", (long long)c->last_offset,
              (long long)t->offset);
    if (c->is_control)
        return;
    t->offset = c->last_offset;
    for (int i = 0; i < c->n; i++)
        apply_or_hold(t, &c->records[i]);
    check_leaders(t);
}
