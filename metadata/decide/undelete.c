/* Decides UndeleteTopic, with which `weir topics undelete` brings back a deleted topic.
 *
 * 1. The command asks the brokers which logs of the topic they have kept (KeptLogs).
 * 2. BEGIN creates the topic again, from the records in its entry (kinds/deleted_topics.h). The topic gets a
 *    new id, and is closed to clients by restore.point. Each partition keeps its replicas. Its witnesses
 *    (election/witnesses.h) are the old witnesses that have kept their logs, here called the "holders".
 * 3. The holders' brokers take their logs back. The partition has no leader, so the usual election compares
 *    these logs. All other replicas begin empty, because a replica that wasn't in sync may have records that
 *    were never committed.
 * 4. The command checks that each leader's log reaches the end offset that BEGIN has stored, has the open
 *    transactions aborted, and gives the groups their offsets.
 * 5. OPEN removes restore.point, and forgets the deleted topic.
 *
 * Why all committed records come back: each old witness had them. A holder that was in sync at the deletion
 * has noted its log's end then, so step 4 finds out if that log has lost records since. Without such a holder,
 * BEGIN demands what an election demands after a restart: two witnesses, or all of them.
 *
 * A holder's log may turn out to be short or damaged. So if the end offset is known, the old witnesses that are
 * down stay witnesses too, and take their logs back when they return. The election doesn't wait for them if a
 * holder's log is whole (broker/data/replica/leaderless.c). */
#include "base/check.h"
#include "base/text/text.h"
#include "metadata/decide/change.h"
#include "metadata/decide/decide.h"
#include "metadata/election/witnesses.h"
#include "metadata/image_check.h"
#include "metadata/invariant.h"
#include "metadata/kinds/deleted_topics.h"
#include "metadata/topic_name.h"
#include "proto/restore_codes.h"
#include "proto/schema/UndeleteTopic.h"
#include "proto/undelete_codes.h"
#include <stdlib.h>

typedef struct UndeleteTopicRequest request;
typedef struct UndeleteTopicRequest_Log kept_log;
typedef struct UndeleteTopicResponse response;

enum { LISTED_MAX = 1000 };

/* The state of one BEGIN. */
struct undeletion {
    const struct image *tip;
    const request *in;
    struct ctl_out *o;
    const struct image_deleted_topic *deleted;
    const struct image_topic *replaced; /* the topic that has the wanted name now, or NULL */
    VECTOR(struct meta_record) records; /* decoded from the entry */
    bool was_closed;                    /* the topic was still being restored or undeleted */
    const kept_log *logs;               /* those of the request, sorted by partition */
    int n_logs;
    struct uuid id;
    int32_t leader_epoch;
    int64_t *end_offsets;
};

/* ---- the entry ---- */

/* Decodes the entry's records. They come from a disk, so they must first give a valid topic in an empty image.
 * The controller asserts that the records of a decision are valid. */
static bool read_entry(struct undeletion *u)
{
    struct ctl_out *o = u->o;
    struct slice rest = arena_copy(o->work, u->deleted->records); /* BEGIN replaces the entry */
    struct free_list garbage;
    char why[REFUSAL_TEXT_MAX];
    bool is_valid = true;

    free_list_init(&garbage, o->work->heap);
    struct image *trial = image_new(&garbage);

    for (struct meta_record r; is_valid && deleted_topic_next_record(&rest, o->work, &r);) {
        const bool is_topic_setting = r.type == RECORD_CONFIG && r.config.resource_type == CONFIG_TOPIC;
        const bool is_part = r.type == RECORD_PARTITION || r.type == RECORD_TIER || is_topic_setting;

        is_valid =
            (is_part || u->records.n == 0) && !image_replay_checked(trial, &garbage, &r, 0, o->work, why);
        u->was_closed |= is_topic_setting && slice_is(r.config.name, SETTING_RESTORE_POINT);
        *vector_add(o->work, &u->records) = r;
    }
    const bool has_each_partition_once = trial->n_partitions == (uint32_t)u->deleted->n_partitions;

    is_valid = is_valid && rest.len == 0 && has_each_partition_once && trial->n_partitions > 0;
    image_unref(trial, &garbage);
    free_list_drain(&garbage);
    return is_valid;
}

static int32_t highest_deleted_epoch(const struct image_deleted_topic *d, struct arena *a)
{
    struct slice rest = d->records;
    int32_t epoch = 0;

    for (struct meta_record r; deleted_topic_next_record(&rest, a, &r);)
        if (r.type == RECORD_PARTITION)
            epoch = max(epoch, r.partition.leader_epoch);
    return epoch;
}

/* Returns the last life of the topic itself, and of all topics that have had its new name. A client that
 * remembers a leader epoch of such a life would ignore a leader with a lower epoch. */
static int32_t last_life(const struct undeletion *u)
{
    struct image_deleted_topics all = image_deleted_topics_all(u->tip);
    int32_t epoch = 0;

    for (const struct image_deleted_topic *d; (d = image_deleted_topics_next(&all));)
        if (d == u->deleted || slice_eq(d->name, u->in->name))
            epoch = max(epoch, highest_deleted_epoch(d, u->o->work));
    for (int32_t i = 0; u->replaced && i < (int32_t)u->replaced->partitions.count; i++)
        epoch = max(epoch, image_partition(u->replaced, i)->leader_epoch);
    return max(epoch / EPOCHS_PER_LIFE, image_last_life(u->tip, u->in->name));
}

/* ---- one partition ---- */

static int compare_logs(const void *a, const void *b)
{
    const kept_log *x = a;
    const kept_log *y = b;

    if (x->partition_index != y->partition_index)
        return x->partition_index < y->partition_index ? -1 : 1;
    return (x->broker_id > y->broker_id) - (x->broker_id < y->broker_id);
}

/* Returns the log that the broker has kept of the partition, or NULL. A broker that has stopped since it
 * responded counts as having none. */
static const kept_log *find_log(const struct undeletion *u, int32_t partition, int32_t broker)
{
    const kept_log key = {.partition_index = partition, .broker_id = broker};

    if (u->n_logs == 0 || !broker_is_active(u->tip, broker))
        return NULL;
    return bsearch(&key, u->logs, (size_t)u->n_logs, sizeof(key), compare_logs);
}

/* The replicas of one partition that take their logs back. */
struct holders {
    VECTOR(int32_t) ids;  /* the old leader first, because it alone may have the newest records of acks=1 */
    int64_t in_sync_end;  /* the lowest end that one of them has noted while in sync; -1 if none has */
    bool has_running_gap; /* the broker of another candidate runs, but has no log */
};

static struct holders find_holders(const struct undeletion *u, const struct record_partition *old,
                                   struct ids candidates)
{
    struct holders h = {.in_sync_end = -1};

    each_value (id, candidates) {
        const kept_log *log = find_log(u, old->index, id);

        h.has_running_gap |= !log && broker_is_active(u->tip, id);
        if (!log)
            continue;
        *vector_add(u->o->work, &h.ids) = id;
        if (id == old->leader) {
            h.ids.v[h.ids.n - 1] = h.ids.v[0];
            h.ids.v[0] = id;
        }
        if (log->in_sync_end >= 0)
            h.in_sync_end = h.in_sync_end < 0 ? log->in_sync_end : min(h.in_sync_end, log->in_sync_end);
    }
    return h;
}

static bool has_all_records(const struct holders *h, struct ids witnesses)
{
    const bool has_all_witnesses = h->ids.n > 0 && h->ids.n == witnesses.n;

    return h->in_sync_end >= 0 || h->ids.n >= 2 || has_all_witnesses;
}

/* Returns the error for a partition that lacks the logs that the request demands. */
static struct api_error explain_missing_logs(const struct undeletion *u, const struct record_partition *old,
                                             struct ids witnesses)
{
    const char *causes = "";

    each_value (id, witnesses) {
        const char *cause = broker_is_active(u->tip, id)
                                ? "doesn't respond, or has removed the files for lack of space"
                                : "is down, so start it";

        if (!find_log(u, old->index, id))
            causes = arena_printf(u->o->work, "%s%s broker %d %s", causes, causes[0] ? ";" : ":", id, cause);
    }
    return api_error(
        u->o, E_NOT_ENOUGH_REPLICAS,
        "Partition %d may lack acknowledged records, because too few of its in-sync replicas are "
        "left%s.",
        old->index, causes);
}

/* Writes an empty partition in place of one of which no running broker has a log. */
static struct api_error emit_empty_partition(struct undeletion *u, const struct record_partition *old)
{
    struct ctl_out *o = u->o;
    struct ids replicas = ids_except(o->work, old->replicas, old->adding);

    if (replicas.n == 0 || !partition_emit(u->tip, o, u->id, old->index, replicas, old->owner, false)) {
        int32_t *placed = arena_array(o->work, int32_t, old->replicas.n);
        struct placer *placer;

        replicas = (struct ids){placed, max(replicas.n, 1)};
        const struct api_error e = placer_new(u->tip, o, replicas.n, &placer);

        if (e.err)
            return e;
        placer_next(placer, placed);
        if (!partition_emit(u->tip, o, u->id, old->index, replicas, old->owner, false))
            return api_error(o, E_BROKER_NOT_AVAILABLE, "No broker can take partition %d.", old->index);
    }
    struct record_partition *p = &o->records.v[o->records.n - 1].record.partition;

    p->leader_epoch = p->unclean_epoch = u->leader_epoch;
    return API_OK;
}

/* Returns true if the replica stays a witness although its broker is down. A broker that returns without the
 * log would count as a witness too, so an end offset has to prove the elected log. */
static bool is_awaited(const struct undeletion *u, const struct record_partition *old, int32_t broker)
{
    const bool is_down = image_broker(u->tip, broker) && !broker_is_active(u->tip, broker);

    return is_down && is_witness_of(old, broker) && u->end_offsets[old->index] > 0;
}

/* Returns the partition's new state, in which the holders are its witnesses. */
static struct record_partition revive_partition(const struct undeletion *u,
                                                const struct record_partition *old, struct ids holders)
{
    struct uuid *dirs = arena_array(u->o->work, struct uuid, old->replicas.n);
    struct record_partition p = {.topic = u->id,
                                 .index = old->index,
                                 .leader = LEADER_NONE,
                                 .leader_epoch = u->leader_epoch,
                                 .owner = old->owner,
                                 .replicas = old->replicas,
                                 .adding = old->adding,
                                 .removing = old->removing,
                                 .dirs = {dirs, old->replicas.n}};
    const bool names_dirs = image_feature(u->tip, FEATURE_METADATA) >= METADATA_VERSION_DIRECTORIES;

    for (int i = 0; i < old->replicas.n && names_dirs; i++) {
        const kept_log *log = find_log(u, old->index, old->replicas.v[i]);

        dirs[i] = log ? log->directory_id : directory_for_new_replica(u->tip, old->replicas.v[i]);
        if (is_awaited(u, old, old->replicas.v[i]) && i < old->dirs.n)
            dirs[i] = old->dirs.v[i];
    }
    if (witnesses_are_kept(u->tip, p.replicas)) {
        VECTOR(int32_t) witnesses = {0};

        each_value (id, holders)
            *vector_add(u->o->work, &witnesses) = id;
        each_value (id, old->replicas)
            if (is_awaited(u, old, id))
                *vector_add(u->o->work, &witnesses) = id;
        p.elr = (struct ids){witnesses.v, witnesses.n};
    } else { /* there is no comparison of logs, so the first holder leads */
        p.leader = holders.v[0];
        p.isr = (struct ids){holders.v, 1};
    }
    return p;
}

static struct api_error emit_partition(struct undeletion *u, const struct record_partition *old)
{
    const struct ids witnesses = witnesses_of(u->o->work, old);
    struct holders holders = find_holders(u, old, witnesses);
    const bool is_complete = has_all_records(&holders, witnesses);

    if (u->in->demand == DEMAND_ALL_LOGS && holders.has_running_gap)
        return explain_missing_logs(u, old, witnesses);
    if (u->in->demand != DEMAND_NOTHING && !is_complete)
        return explain_missing_logs(u, old, witnesses);
    u->end_offsets[old->index] = max(holders.in_sync_end, 0);
    if (holders.ids.n == 0) /* a replica that wasn't in sync is better than nothing */
        holders = find_holders(u, old, old->replicas);
    if (holders.ids.n == 0)
        return emit_empty_partition(u, old);

    struct record_partition p = revive_partition(u, old, (struct ids){holders.ids.v, holders.ids.n});

    if (!is_complete)
        p.unclean_epoch = p.leader_epoch;
    if (!partition_is_valid(&p))
        return api_error(u->o, E_INVALID_REQUEST, "The metadata of partition %d is invalid.", p.index);
    ctl_emit(u->o, RECORD_PARTITION, false)->partition = p;
    return API_OK;
}

/* ---- BEGIN ---- */

static int64_t min_isr_of_entry(const struct undeletion *u)
{
    struct slice text = topic_setting(u->tip, u->o->rules, SLICE(""), SETTING_MIN_ISR);
    int64_t min_isr;

    each (r, u->records)
        if (r->type == RECORD_CONFIG && slice_is(r->config.name, SETTING_MIN_ISR))
            text = r->config.value;
    return slice_int(slice_trim(text), 1, INT32_MAX, &min_isr) ? min_isr : 1;
}

/* A partition with too few running replicas commits nothing, so the topic would stay closed. That is still the
 * safest place for its records. But a topic that works must not be replaced by it. */
static struct api_error check_can_open(const struct undeletion *u)
{
    const int64_t min_isr = min_isr_of_entry(u);

    each (r, u->records) {
        int n_running = 0;

        if (r->type != RECORD_PARTITION)
            continue;
        each_value (id, r->partition.replicas)
            n_running += broker_is_active(u->tip, id);
        if (n_running > 0 && n_running < min(min_isr, r->partition.replicas.n))
            return api_error(
                u->o, E_REPLICA_NOT_AVAILABLE,
                "Partition %d has fewer running replicas than min.insync.replicas, so the topic "
                "couldn't open. Start the brokers that are down, or use --as in place of --replace.",
                r->partition.index);
    }
    return API_OK;
}

static struct api_error check_wanted_name(const struct undeletion *u)
{
    if (!u->replaced)
        return check_new_name(u->tip, u->o, u->in->name);
    if (!u->o->rules->delete_topics)
        return api_error(u->o, E_TOPIC_DELETION_DISABLED,
                         "No topic can be replaced, because delete.topic.enable is false.");
    /* After one exchange, the same command would find the newer topic, and exchange the two again. */
    const struct image_partition *first = image_partition(u->replaced, 0);

    if (first && first->leader_epoch >= EPOCHS_PER_LIFE && !u->in->replaces_undeleted)
        return api_error(
            u->o, E_POLICY_VIOLATION,
            "The topic %.*s that exists now was itself undeleted, so an earlier command may have "
            "finished. To replace it all the same, name the deleted topic with --topic-id.",
            QUOTED(u->in->name));
    const struct api_error e = check_deletion_protection(u->tip, u->o, u->replaced);

    return e.err ? e : check_can_open(u);
}

static struct api_error check_undeletion(struct undeletion *u)
{
    const request *in = u->in;
    struct ctl_out *o = u->o;

    if (!read_entry(u))
        return api_error(o, E_INVALID_REQUEST, "The deleted topic's metadata can't be read.");
    if (topic_is_internal(u->deleted->name) || topic_is_internal(in->name) ||
        slice_is(in->name, METADATA_TOPIC))
        return api_error(o, E_INVALID_TOPIC_EXCEPTION, "An internal topic can't be undeleted or replaced.");
    const struct api_error e = check_wanted_name(u);

    if (e.err)
        return e;
    if (u->was_closed && in->demand != DEMAND_NOTHING)
        return api_error(o, E_NOT_ENOUGH_REPLICAS,
                         "The topic may lack records, because it was deleted while it was being restored or "
                         "undeleted.");
    const int32_t life = last_life(u) + 1;

    if (life >= PARTITION_EPOCH_MAX / EPOCHS_PER_LIFE)
        return api_error(o, E_INVALID_REQUEST, "The leader epochs of this topic or name are used up.");
    u->leader_epoch = life * EPOCHS_PER_LIFE;

    const struct metadata_amount amount =
        topics_amount(1, (size_t)u->deleted->n_partitions, u->deleted->owner);

    o->is_restore = true;
    return reserve_memory(u->tip, o, (struct growth){.bytes = image_memory_for(u->tip, amount)});
}

static void emit_restore_point(struct ctl_out *o, struct slice topic, struct slice value, bool glued)
{
    ctl_emit(o, RECORD_CONFIG, glued)->config = (struct ConfigRecord){.resource_type = CONFIG_TOPIC,
                                                                      .resource_name = topic,
                                                                      .name = SLICE(SETTING_RESTORE_POINT),
                                                                      .value = value};
}

/* Writes the topic with its settings, in one batch with the deletion of the topic that it replaces. So no
 * client can create the name in between. */
static void emit_closed_topic(struct undeletion *u)
{
    struct ctl_out *o = u->o;
    const struct slice name = u->in->name;
    char deleted_id[UUID_TEXT_LEN + 1];

    ASSERT(u->records.n > 0); /* read_entry() has found the topic's record */
    if (u->replaced)
        emit_topic_removal(u->tip, o, u->replaced);
    ctl_emit(o, RECORD_TOPIC, u->replaced != NULL)->topic =
        (struct TopicRecord){.name = name, .topic_id = u->id, .owner = u->records.v[0].topic.owner};
    uuid_text(u->deleted->id, deleted_id);
    emit_restore_point(o, name, SLICE(arena_printf(o->work, UNDELETING_POINT "%s", deleted_id)), true);
    ctl_emit(o, RECORD_NO_OP, true)->no_op =
        (struct NoOpRecord){.topic_id = u->deleted->id,
                            .deleted_ms = u->deleted->deleted_ms,
                            .deleted_by = arena_copy(o->work, u->deleted->deleted_by),
                            .undeleted_id = u->id,
                            .end_offsets = {u->end_offsets, u->deleted->n_partitions}};
    ctl_emit(o, RECORD_NO_OP, false)->no_op =
        last_life_record(u->tip, name, u->leader_epoch / EPOCHS_PER_LIFE, o->work);
    each (r, u->records) {
        if (r->type != RECORD_CONFIG || slice_is(r->config.name, SETTING_RESTORE_POINT))
            continue;
        r->config.resource_name = name;
        *ctl_emit(o, RECORD_CONFIG, false) = *r;
    }
}

static struct api_error begin_undeletion(const struct image *tip, const request *in,
                                         const struct image_deleted_topic *deleted, struct ctl_out *o)
{
    kept_log *logs = arena_array(o->work, kept_log, in->logs.n + 1);
    struct undeletion u = {.tip = tip,
                           .in = in,
                           .o = o,
                           .deleted = deleted,
                           .replaced = in->replaces ? image_topic_by_name(tip, in->name) : NULL,
                           .logs = logs,
                           .n_logs = in->logs.n,
                           .id = ctl_random_uuid(o),
                           .end_offsets = arena_array(o->work, int64_t, deleted->n_partitions + 1)};
    struct api_error e = check_undeletion(&u);

    if (e.err)
        return e;
    for (int i = 0; i < in->logs.n; i++)
        logs[i] = in->logs.v[i];
    qsort(logs, (size_t)in->logs.n, sizeof(*logs), compare_logs);

    emit_closed_topic(&u);
    each (r, u.records) {
        if (r->type == RECORD_PARTITION && !e.err)
            e = emit_partition(&u, &r->partition);
        if (r->type == RECORD_TIER) {
            r->tier.topic_id = u.id;
            *ctl_emit(o, RECORD_TIER, false) = *r;
        }
    }
    if (e.err || in->validate_only)
        o->records.n = 0;
    else
        o->together = "UndeleteTopic";
    return e;
}

/* ---- the response ---- */

static int compare_newest_first(const void *a, const void *b)
{
    const struct image_deleted_topic *x = *(const struct image_deleted_topic *const *)a;
    const struct image_deleted_topic *y = *(const struct image_deleted_topic *const *)b;

    if (x->deleted_ms != y->deleted_ms)
        return x->deleted_ms > y->deleted_ms ? -1 : 1;
    return memcmp(x->id.b, y->id.b, sizeof(x->id.b));
}

static void describe_topic(const struct image *tip, const struct image_deleted_topic *d, struct ctl_out *o,
                           struct UndeleteTopicResponse_Topic *out)
{
    const struct image_topic *successor = deleted_topic_successor(tip, d);

    *out = (struct UndeleteTopicResponse_Topic){
        .topic_id = d->id,
        .name = arena_copy(o->arena, d->name),
        .num_partitions = d->n_partitions,
        .deleted_ms = d->deleted_ms,
        .deleted_by = arena_copy(o->arena, d->deleted_by),
        .expires_ms = d->deleted_ms + min(o->rules->keep_deleted_ms, INT64_MAX - d->deleted_ms),
        .undeleted_name = SLICE("")};
    if (successor) {
        out->undeleted_id = successor->id;
        out->undeleted_name = arena_copy(o->arena, successor->name);
    }
}

/* Tells the command which leaders it has to check, and which offsets their logs have to reach. */
static void describe_partitions(const struct image_deleted_topic *d, const struct image_topic *successor,
                                struct ctl_out *o, response *out)
{
    PROTO_ARRAY_NEW(o->arena, UndeleteTopicResponse_Partition, out->partitions, d->n_end_offsets);
    for (int i = 0; i < d->n_end_offsets; i++) {
        const struct image_partition *p = image_partition(successor, i);

        out->partitions.v[i].leader_id = p ? p->leader : LEADER_NONE;
        out->partitions.v[i].end_offset = d->end_offsets[i];
    }
}

static void describe(const struct image *tip, const request *in, struct ctl_out *o, response *out)
{
    const struct image_deleted_topic *named = image_deleted_topic(tip, in->topic_id);
    struct image_deleted_topics all = image_deleted_topics_all(tip);
    VECTOR(const struct image_deleted_topic *) found = {0};

    if (named)
        *vector_add(o->work, &found) = named;
    for (const struct image_deleted_topic *d;
         uuid_is_zero(in->topic_id) && (d = image_deleted_topics_next(&all));)
        if (!in->name.p || slice_eq(d->name, in->name))
            *vector_add(o->work, &found) = d;
    if (found.n > 1)
        qsort(found.v, (size_t)found.n, sizeof(*found.v), compare_newest_first);
    PROTO_ARRAY_NEW(o->arena, UndeleteTopicResponse_Topic, out->topics, min(found.n, LISTED_MAX));
    out->omitted = found.n - out->topics.n;
    for (int i = 0; i < out->topics.n; i++)
        describe_topic(tip, found.v[i], o, &out->topics.v[i]);
    if (named && deleted_topic_successor(tip, named))
        describe_partitions(named, deleted_topic_successor(tip, named), o, out);
}

/* ---- the request ---- */

static struct api_error apply_action(const struct image *tip, const request *in, struct ctl_out *o)
{
    if (in->action == UNDELETE_DESCRIBE)
        return API_OK;
    const struct image_deleted_topic *deleted = image_deleted_topic(tip, in->topic_id);

    if (!deleted)
        return api_error(o, E_UNKNOWN_TOPIC_ID, "The deleted topic has expired, or was purged or undeleted.");
    const struct image_topic *successor = deleted_topic_successor(tip, deleted);

    switch (in->action) {
    case UNDELETE_BEGIN:
        if (successor && slice_eq(successor->name, in->name)) /* the request is repeated */
            return API_OK;
        if (!successor)
            return begin_undeletion(tip, in, deleted, o);
        break;
    case UNDELETE_OPEN:
        if (!successor)
            return api_error(o, E_INVALID_REQUEST, "Somebody has deleted or opened the topic meanwhile.");
        emit_restore_point(o, arena_copy(o->work, successor->name), SLICE_NULL, false);
        emit_forgetting(o, deleted->id, true);
        return API_OK;
    case UNDELETE_PURGE:
        if (successor)
            break;
        emit_forgetting(o, deleted->id, false);
        return API_OK;
    default:
        return api_error(o, E_INVALID_REQUEST, "The request has an unknown action.");
    }
    return api_error(o, E_INVALID_REQUEST, "The topic is being undeleted as %.*s.", QUOTED(successor->name));
}

void decide_undelete_topic(const struct image *tip, const void *in, void *response_out, struct ctl_out *o)
{
    response *out = response_out;

    if (!o->state) {
        o->state = out; /* only marks that the first step is over */
        api_error_set(apply_action(tip, in, o), &out->error_code, &out->error_message);
    }
    /* The response describes the cluster after the change, and only the next step's tip has this step's
     * records. */
    o->more = o->records.n > 0;
    if (!o->more)
        describe(tip, in, o, out);
}
