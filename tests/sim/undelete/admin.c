/* The administrator's client of the scenario `undelete`. It runs the scenario's errands, and in between it
 * deletes records, moves replicas and changes settings. */
#include "proto/bigend.h"
#include "proto/schema/AlterReplicaLogDirs.h"
#include "proto/schema/OffsetFetch.h"
#include "tests/sim/scenario.h"
#include "tests/sim/tally.h"
#include "world.h"
#include <stdlib.h>

enum { TIMEOUT_MS = 2000, TIERING_LEVEL = 2 };

/* ---- changes ---- */

static void allow_tiering(struct undelete_client *c)
{
    for (;; undelete_client_sleep(c, 100)) {
        const struct UpdateFeaturesResponse *out = undelete_request(
            c, 0, 2,
            WIRE_BUILD(&c->caller.ask, UpdateFeatures, .feature = "weir.version", .level = TIERING_LEVEL));

        if (out && !out->error_code)
            return;
    }
}

static void create_topic(struct undelete_client *c, int name)
{
    struct undelete_world *w = c->world;
    static const char *const kinds[] = {"cleanup.policy=delete", "cleanup.policy=compact",
                                        "retention.bytes=2000", "log.durable=true"};
    const bool is_tiered = w->tiers && undelete_below(w, 3) > 0;
    const char *kind =
        is_tiered ? "remote.storage.enable=true,local.retention.bytes=1" : kinds[undelete_below(w, 4)];
    const char *settings =
        arena_printf(&w->ledger.arena, "%s,internal.segment.bytes=%d", kind, 400 + undelete_below(w, 1500));
    const int partitions = 1 + undelete_below(w, PARTITIONS_MAX);
    int32_t only = 1 + undelete_below(w, w->n);
    const bool has_one_replica = undelete_below(w, 5) == 0 && only != w->weak_node && only != w->away_node;

    (void)undelete_request(c, 0, 7,
                           WIRE_BUILD(&c->caller.ask, CreateTopics, .topic = undelete_topic_names[name],
                                      .partitions = partitions, .replicas = 3,
                                      .brokers = {&only, has_one_replica}, .settings = settings,
                                      .timeout_ms = TIMEOUT_MS));
}

static void delete_records(struct undelete_client *c, const struct incarnation *t, int partition)
{
    struct undelete_ledger *l = &c->world->ledger;
    const int node = t->partitions[partition].leader;
    struct sent_deletion *d = arena_alloc(&l->arena, sizeof(*d));

    each (p, l->placements)
        if (p->incarnations >> t->number == 1 && l->records.v[p->record].partition == partition)
            d->before = p->offset / 2;
    if (node <= 0 || d->before == 0)
        return;
    d->window = window_open(l, t->name, node);
    d->partition = partition;
    d->forgetful = l->troubled;
    *vector_add(&l->arena, &l->deletions) = d;
    const struct DeleteRecordsResponse *out =
        undelete_request(c, node, 2,
                         WIRE_BUILD(&c->caller.ask, DeleteRecords, .topic = undelete_topic_names[t->name],
                                    .partition = partition, .before = d->before, .timeout_ms = TIMEOUT_MS));

    if (out)
        window_close(l, &d->window, node);
    if (out && !out->topics.v->partitions.v->error_code)
        d->acknowledged_ns = sim_now(l->s);
    sim_note(l->s, "CLIENT deletes the records of incarnation %d, partition %d, before %lld: %s", t->number,
             partition, (long long)d->before, d->acknowledged_ns ? "done" : "failed");
}

/* A request that comes late may hit a topic with one replica, and give it three. That does no harm. */
static void move_replica(struct undelete_client *c, const struct incarnation *t, int partition)
{
    struct undelete_world *w = c->world;
    const int first = undelete_below(w, w->n);
    int32_t brokers[] = {1 + first, 1 + (first + 1) % w->n, 1 + (first + 2) % w->n};

    if (__builtin_popcount(t->partitions[partition].replicas) < 3)
        return;
    (void)undelete_request(c, 0, 0,
                           WIRE_BUILD(&c->caller.ask, AlterPartitionReassignments,
                                      .topic = undelete_topic_names[t->name], .partition = partition,
                                      .brokers = {brokers, 3}, .timeout_ms = TIMEOUT_MS));
    tally_add(TALLY_undelete_reassignments, 1);
}

static void move_to_directory(struct undelete_client *c, const struct incarnation *t, int32_t partition)
{
    struct AlterReplicaLogDirsRequest *in = caller_in(&c->caller, API_AlterReplicaLogDirs);
    struct AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic topic = {SLICE(undelete_topic_names[t->name]),
                                                                       {&partition, 1}};
    struct AlterReplicaLogDirsRequest_AlterReplicaLogDir dir = {
        SLICE(undelete_below(c->world, 2) ? "/data/0" : "/data/1"), {&topic, 1}};

    in->dirs.v = &dir;
    in->dirs.n = 1;
    (void)undelete_request(c, 0, 2, in);
}

static bool change_setting(struct undelete_client *c, enum config_resource type, const char *resource,
                           const char *name, int value)
{
    const char *text = arena_printf(&c->world->ledger.arena, "%d", value);
    const struct IncrementalAlterConfigsResponse *out =
        undelete_request(c, 0, 1,
                         WIRE_BUILD(&c->caller.ask, IncrementalAlterConfigs, .type = type,
                                    .resource = resource, .name = name, .value = text));

    return out && !out->responses.v->error_code;
}

static void change_something(struct undelete_client *c)
{
    struct undelete_world *w = c->world;
    const struct incarnation *t = w->ledger.current[undelete_below(w, NAMES)];
    const int kind = undelete_below(w, 20);

    if (!t || w->clients_must_end)
        return;
    const int partition = undelete_below(w, t->n_partitions);

    if (kind < 2)
        delete_records(c, t, partition);
    else if (kind < 4 && w->moves)
        move_replica(c, t, partition);
    else if (kind < 7 && w->moves && w->n_dirs > 1)
        move_to_directory(c, t, partition);
    else if (kind == 7)
        (void)change_setting(c, CONFIG_TOPIC, undelete_topic_names[t->name], CHANGING_SETTING,
                             100000 + (int)(sim_now(w->s) / NS_PER_MS));
}

/* ---- reading a topic ---- */

/* Adds the response's records to the reading, as a consumer with read_committed sees them. */
static void take_records(struct undelete_ledger *l, struct reading *r,
                         const struct FetchResponse_PartitionData *p)
{
    bool *is_over = arena_array(&l->arena, bool, max(p->aborted_transactions.n, 0) + 1);
    struct slice rest = p->records;

    for (struct batch_view v; batch_next(&rest, &v) == E_OK && batch_crc_ok(&v);) {
        int64_t aborted_from = -1;
        struct record_iter it;

        for (int i = 0; i < p->aborted_transactions.n && v.attributes & BATCH_TRANSACTIONAL; i++) {
            const struct FetchResponse_AbortedTransaction *aborted = &p->aborted_transactions.v[i];

            if (is_over[i] || aborted->producer_id != v.producer_id || aborted->first_offset > v.last_offset)
                continue;
            aborted_from = aborted->first_offset;
            is_over[i] = v.attributes & BATCH_CONTROL;
        }
        record_iter_open(&it, NULL, NULL, &v, v.len);
        for (struct record record; !(v.attributes & BATCH_CONTROL) && record_next(&it, &record) == E_OK;)
            if (record.offset >= r->end)
                *vector_add(&l->arena, &r->records) = (struct read_record){
                    record.offset, (int)get_be32(record.value.p), v.leader_epoch, aborted_from};
        record_iter_close(&it);
        r->end = max(r->end, v.last_offset + 1);
    }
}

static const struct FetchResponse_PartitionData *fetch(struct undelete_client *c, const struct reading *r)
{
    const struct FetchResponse *out = undelete_request(
        c, max(r->topic->partitions[r->partition].leader, 0), 13,
        WIRE_BUILD(&c->caller.ask, Fetch, .topic_id = r->topic->id, .partition = r->partition,
                   .offset = r->end, .max_wait_ms = 200, .min_bytes = 1, .read_committed = true));

    return out && out->responses.n == 1 ? out->responses.v->partitions.v : NULL;
}

/* Asks the leader for an offset of the partition. Returns -1 if that fails. */
static int64_t list_offset(struct undelete_client *c, const struct reading *r, int64_t timestamp)
{
    struct undelete_ledger *l = &c->world->ledger;
    const int node = r->topic->partitions[r->partition].leader;

    if (node <= 0)
        return -1;
    const struct window window = window_open(l, r->topic->name, node);
    const struct ListOffsetsResponse *out = undelete_request(
        c, node, 7,
        WIRE_BUILD(&c->caller.ask, ListOffsets, .topic = undelete_topic_names[r->topic->name],
                   .partition = r->partition, .timestamp = timestamp));
    const bool is_right_topic = window_incarnations(l, window) == UINT64_C(1) << r->topic->number;

    return is_right_topic && out && !out->topics.v->partitions.v->error_code
               ? out->topics.v->partitions.v->offset
               : -1;
}

/* Reads up to the high watermark, so a transaction that stays open makes the scenario fail. */
static void read_partition(struct undelete_client *c, const struct incarnation *t, int partition)
{
    struct undelete_ledger *l = &c->world->ledger;
    struct reading r = {t, partition, l->placements.n, sim_now(l->s), .start = -1};
    int64_t goal = -1;

    for (; t->gone_by == STILL; undelete_client_sleep(c, 30)) {
        if (goal < 0 && (goal = list_offset(c, &r, TIMESTAMP_OF_LATEST)) < 0)
            continue;
        if (r.start < 0 && (r.end = r.start = list_offset(c, &r, TIMESTAMP_OF_EARLIEST)) < 0)
            continue;
        const struct FetchResponse_PartitionData *p = fetch(c, &r);

        if (p && err_of_wire(p->error_code) == E_OFFSET_OUT_OF_RANGE) {
            r.start = -1;
            r.records.n = 0;
        }
        if (!p || p->error_code)
            continue;
        take_records(l, &r, p);
        r.high_watermark = p->high_watermark;
        if (r.end >= max(goal, p->last_stable_offset)) {
            judge_reading(l, &r);
            return;
        }
    }
}

static void read_group_offsets(struct undelete_client *c, const struct incarnation *t, int group)
{
    struct undelete_ledger *l = &c->world->ledger;
    const int n_commits = max(l->commits.n - 1, 0); /* the last one may be on its way */
    int32_t partitions[PARTITIONS_MAX] = {0, 1, 2};
    struct OffsetFetchRequest_OffsetFetchRequestTopic topic = {SLICE(undelete_topic_names[t->name]),
                                                               {partitions, t->n_partitions}};

    for (; t->gone_by == STILL; undelete_client_sleep(c, 100)) {
        const int node = caller_coordinator(&c->caller, 0, undelete_group_names[group]);
        const struct window window = window_open(l, t->name, node);
        struct OffsetFetchRequest *in = caller_in(&c->caller, API_OffsetFetch);

        in->group_id = SLICE(undelete_group_names[group]);
        in->topics.v = &topic;
        in->topics.n = 1;
        const struct OffsetFetchResponse *out = undelete_request(c, node, 7, in);

        if (!out || out->error_code || window_incarnations(l, window) != UINT64_C(1) << t->number)
            continue;
        each (p, out->topics.v->partitions) {
            const int commit = p->committed_offset < 0 ? -1 : atoi(arena_str(&l->arena, p->metadata));

            judge_group_offset(l, t, group, p->partition_index, commit, p->committed_offset, n_commits);
        }
        return;
    }
}

static void read_topic(struct undelete_client *c, const struct incarnation *t)
{
    sim_note(c->world->s, "JUDGE reads incarnation %d", t->number);
    for (int group = 0; group < GROUPS; group++)
        read_group_offsets(c, t, group);
    for (int partition = 0; partition < t->n_partitions; partition++)
        read_partition(c, t, partition);
}

/* ---- errands ---- */

static void run_errand(struct undelete_client *c)
{
    struct undelete_world *w = c->world;
    const struct incarnation *t = w->ledger.current[w->errand_name];

    if (w->errand == ERRAND_CREATE)
        for (const int n = w->ledger.n; !t && w->ledger.n == n; undelete_client_sleep(c, 50))
            create_topic(c, w->errand_name);
    if (w->errand == ERRAND_DELETE)
        for (; t && t->gone_by == STILL; undelete_client_sleep(c, 50))
            (void)undelete_request(
                c, 0, 6,
                WIRE_BUILD(&c->caller.ask, DeleteTopics, .topic_id = t->id, .timeout_ms = TIMEOUT_MS));
    if (w->errand == ERRAND_READ && t && !t->is_closed)
        read_topic(c, t);
    if (w->errand == ERRAND_SHORTEN_RETENTION)
        while (!change_setting(c, CONFIG_BROKER, NULL, "deleted.topic.retention.ms", 1000))
            undelete_client_sleep(c, 100);
    w->errand = ERRAND_NONE;
}

void undelete_run_admin(struct undelete_client *c)
{
    if (c->world->tiers)
        allow_tiering(c);
    for (;; undelete_client_sleep(c, 100)) {
        if (c->world->errand)
            run_errand(c);
        else
            change_something(c);
    }
}
