#include "metadata/election/reported_logs.h"
#include "base/containers/map.h"
#include "metadata/decide/decide.h"
#include "metadata/election/witnesses.h"
#include "proto/wire.h"

struct replica_key {
    struct uuid topic;
    int32_t index, broker;
};

/* The report of one replica. */
struct entry {
    struct replica_key key;
    int64_t broker_epoch; /* in which the report was made */
    int64_t since_ms;     /* the report's age counts from this time (rule 3) */
    struct reported_log report;
};

/* When a broker was last active, or last made a new report (rule 4). */
struct sighting {
    int32_t broker;
    int64_t at_ms;
};

struct reported_logs {
    struct heap *heap;
    int64_t timeout_ms;
    struct map entries;   /* from struct replica_key to struct entry */
    struct map sightings; /* from a broker's id to its struct sighting, for one timeout */
};

/* ---- a summary ---- */

bool partition_awaits_comparison(const struct image *image, const struct image_partition *p)
{
    return p->leader == LEADER_NONE && witnesses_are_kept(image, partition_replicas(p));
}

bool log_summary_is_current(const struct log_summary *log, const struct image *image, int32_t broker)
{
    const struct image_topic *t = image_topic_by_id(image, log->topic);
    const struct image_partition *p = t && log->index >= 0 ? image_partition(t, log->index) : NULL;

    if (!p || !ids_has(partition_replicas(p), broker))
        return false;
    return p->leader == LEADER_NONE && p->leader_epoch == log->leader_epoch;
}

int summary_first_row(int n_epochs)
{
    return n_epochs > SUMMARY_EPOCHS_MAX ? n_epochs - SUMMARY_EPOCHS_MAX : 0;
}

void log_summary_write(const struct log_summary *log, struct arena *a, struct BrokerHeartbeatRequest_Log *out)
{
    *out = (struct BrokerHeartbeatRequest_Log){.topic_id = log->topic,
                                               .partition_index = log->index,
                                               .leader_epoch = log->leader_epoch,
                                               .followed_epoch = log->followed_epoch,
                                               .followed_end_offset = log->followed_end,
                                               .written_by_kafka = log->written_by_kafka,
                                               .offline = log->offline,
                                               .verified = log->verified,
                                               .damaged = log->damaged,
                                               .durable = log->durable,
                                               .was_in_sync = log->was_in_sync,
                                               .stopped_cleanly = log->stopped_cleanly,
                                               .start_offset = log->start,
                                               .high_watermark = log->hw,
                                               .end_offset = log->end};
    PROTO_ARRAY_NEW(a, BrokerHeartbeatRequest_Epoch, out->epochs, log->n_epochs);
    for (int i = 0; i < log->n_epochs; i++)
        out->epochs.v[i] = (struct BrokerHeartbeatRequest_Epoch){.epoch = log->epochs[i].epoch,
                                                                 .start_offset = log->epochs[i].start};
    PROTO_ARRAY_NEW(a, BrokerHeartbeatRequest_StoredEpoch, out->stored_epochs, log->n_stored);
    for (int i = 0; i < log->n_stored; i++)
        out->stored_epochs.v[i] = (struct BrokerHeartbeatRequest_StoredEpoch){
            .epoch = log->stored[i].epoch, .start_offset = log->stored[i].start};
    PROTO_ARRAY_NEW(a, BrokerHeartbeatRequest_Range, out->damage, log->n_damage);
    for (int i = 0; i < log->n_damage; i++)
        out->damage.v[i] = (struct BrokerHeartbeatRequest_Range){.first_offset = log->damage[i].first,
                                                                 .end_offset = log->damage[i].end};
}

/* Converts a heartbeat's description of a log. The lists in the heartbeat may have any length, so only the
 * newest epochs and the first damaged ranges are kept. */
static struct log_summary summary_read(const struct BrokerHeartbeatRequest_Log *in)
{
    struct log_summary log = {.topic = in->topic_id,
                              .index = in->partition_index,
                              .leader_epoch = in->leader_epoch,
                              .followed_epoch = in->followed_epoch,
                              .followed_end = in->followed_end_offset,
                              .written_by_kafka = in->written_by_kafka,
                              .offline = in->offline,
                              .verified = in->verified,
                              .damaged = in->damaged,
                              .durable = in->durable,
                              .was_in_sync = in->was_in_sync,
                              .stopped_cleanly = in->stopped_cleanly,
                              .start = in->start_offset,
                              .hw = in->high_watermark,
                              .end = in->end_offset};

    for (int i = summary_first_row(in->epochs.n); i < in->epochs.n; i++)
        log.epochs[log.n_epochs++] =
            (struct summary_epoch){in->epochs.v[i].epoch, in->epochs.v[i].start_offset};
    for (int i = summary_first_row(in->stored_epochs.n); i < in->stored_epochs.n; i++)
        log.stored[log.n_stored++] =
            (struct summary_epoch){in->stored_epochs.v[i].epoch, in->stored_epochs.v[i].start_offset};
    for (int i = 0; i < in->damage.n && i < SUMMARY_DAMAGE_MAX; i++)
        log.damage[log.n_damage++] =
            (struct summary_range){in->damage.v[i].first_offset, in->damage.v[i].end_offset};
    return log;
}

/* ---- the brokers that are expected back ---- */

static struct slice id_bytes(const int32_t *broker)
{
    return slice_of(broker, sizeof(*broker));
}

static void note_sighting(struct reported_logs *all, int32_t broker, int64_t now_ms)
{
    struct sighting *s = map_get(&all->sightings, id_bytes(&broker));

    if (!s) {
        s = heap_alloc(all->heap, sizeof(*s));
        s->broker = broker;
        (void)map_put(&all->sightings, id_bytes(&s->broker), s);
    }
    s->at_ms = now_ms;
}

static void forget_sightings(struct reported_logs *all, int64_t until_ms)
{
    map_each (struct sighting, s, &all->sightings)
        if (s->at_ms <= until_ms)
            heap_free(all->heap, map_remove(&all->sightings, id_bytes(&s->broker)));
}

bool reported_logs_expect(const struct reported_logs *all, int32_t broker)
{
    return all && map_get(&all->sightings, id_bytes(&broker));
}

/* ---- the reports ---- */

static struct slice key_bytes(const struct replica_key *key)
{
    return slice_of(key, sizeof(*key));
}

/* Stores the report of one log. Returns true if the report is new. A repeated report replaces the old
 * description of the log, but keeps its age (rule 3). */
static bool note_log(struct reported_logs *all, const struct BrokerHeartbeatRequest *beat,
                     const struct log_summary *log, int64_t now_ms)
{
    const struct replica_key key = {log->topic, log->index, beat->broker_id};
    struct entry *e = map_get(&all->entries, key_bytes(&key));

    if (e && e->broker_epoch == beat->broker_epoch && e->report.log.leader_epoch == log->leader_epoch) {
        e->report.log = *log;
        return false;
    }
    e = heap_alloc(all->heap, sizeof(*e));
    *e = (struct entry){
        .key = key, .broker_epoch = beat->broker_epoch, .since_ms = now_ms, .report.log = *log};
    heap_free(all->heap, map_put(&all->entries, key_bytes(&e->key), e));
    return true;
}

bool reported_logs_note(struct reported_logs *all, const struct image *image,
                        const struct BrokerHeartbeatRequest *beat, int64_t now_ms)
{
    bool has_news = false;

    if (!broker_has_epoch(image, beat->broker_id, beat->broker_epoch))
        return false;
    each (described, beat->logs) {
        const struct log_summary log = summary_read(described);

        if (log_summary_is_current(&log, image, beat->broker_id))
            has_news |= note_log(all, beat, &log, now_ms);
    }
    if (has_news || broker_is_active(image, beat->broker_id))
        note_sighting(all, beat->broker_id, now_ms);
    return has_news;
}

bool reported_logs_age(struct reported_logs *all, const struct image *image, int64_t now_ms)
{
    map_each (struct entry, e, &all->entries) {
        if (!broker_is_active(image, e->key.broker)) /* the report's age starts again (rule 3) */
            e->since_ms = now_ms;
        e->report.timed_out = now_ms - e->since_ms >= all->timeout_ms;
        e->report.is_overdue = now_ms - e->since_ms >= LOADING_TIMEOUTS * all->timeout_ms;
        if (!broker_has_epoch(image, e->key.broker, e->broker_epoch) ||
            !log_summary_is_current(&e->report.log, image, e->key.broker))
            heap_free(all->heap, map_remove(&all->entries, key_bytes(&e->key)));
    }
    forget_sightings(all, now_ms - all->timeout_ms);
    return all->entries.count > 0;
}

size_t reported_logs_count(const struct reported_logs *all)
{
    return all->entries.count;
}

const struct reported_log *reported_logs_find(const struct reported_logs *all,
                                              const struct record_partition *p,
                                              const struct image_broker *broker)
{
    const struct replica_key key = {p->topic, p->index, broker->reg.id};
    const struct entry *e = all ? map_get(&all->entries, key_bytes(&key)) : NULL;

    if (!e || e->broker_epoch != broker->reg.epoch || e->report.log.leader_epoch != p->leader_epoch)
        return NULL;
    return &e->report;
}

/* ---- start and end ---- */

struct reported_logs *reported_logs_new(struct heap *h, uint64_t seed, int64_t timeout_ms)
{
    struct reported_logs *all = heap_alloc(h, sizeof(*all));

    *all = (struct reported_logs){.heap = h, .timeout_ms = timeout_ms};
    map_init(&all->entries, h, seed);
    map_init(&all->sightings, h, seed);
    return all;
}

void reported_logs_clear(struct reported_logs *all)
{
    forget_sightings(all, INT64_MAX);
    map_each (struct entry, e, &all->entries)
        heap_free(all->heap, map_remove(&all->entries, key_bytes(&e->key)));
}

void reported_logs_drop(struct reported_logs *all)
{
    reported_logs_clear(all);
    map_drop(&all->entries);
    map_drop(&all->sightings);
    heap_free(all->heap, all);
}
