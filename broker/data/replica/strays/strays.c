/* A stray is in one of two lists, or is the current one that is being examined:
 *
 *     found ─► `due` ─► `current`: stray_decide() and its step, again and again ─┬─► removed
 *                ▲                                                               ├─► kept: in no list
 *                └──────────── after the back-off ◄──────────── `waiting` ◄──────┘ */
#include "broker/data/replica/strays/strays.h"
#include "base/check.h"
#include "base/cover.h"
#include "base/text/text.h"
#include "base/trace.h"
#include "base/whole_file.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/strays/stray_rules.h"
#include "broker/data/storage/store.h"
#include "broker/peer/channel.h"
#include "metadata/program.h"
#include "net/backoff.h"
#include "proto/schema/OffsetForLeaderEpoch.h"
#include "proto/schema/ReadReplica.h"
#include <stdlib.h>

enum {
    RETRY_FIRST_MS = 500,
    RETRY_MAX_MS = 30000,
    LARGE_BATCH_SHARE = 4 /* a response may take 1/4 of the memory, because its batch comes whole */
};

struct stray {
    struct list link;
    int dir; /* an index in log.dirs */
    char *path;
    const char *name; /* the end of `path` */
    int32_t index;    /* of the partition */
    bool is_listed;   /* used only by on_strays_listed() */
    bool is_kept;
    const char *why; /* the directory is still there, for the operator */
    /* What the directory contains. The pool reads these facts into struct examination, and the loop copies
     * them here. */
    struct stray_files {
        bool is_read;
        struct uuid topic_id; /* zero if it can't be read */
        int64_t bytes;
        struct stray_cut end;
    } files;
};

/* The work on one stray. During a job, only the pool uses this struct. */
struct examination {
    struct stray *stray; /* NULL if no stray is being examined */
    struct stray_case known;
    int32_t partition_epoch;       /* in which the answers in `known` were given */
    struct stray_removal *removal; /* the operator's request to remove the stray, or NULL */
    struct node_call call;
    struct arena arena; /* of the call */
    struct pool_job job;
    const char *dir;
    struct stray_files files;
    char *renamed;
    enum err err;
};

struct strays {
    struct serving_loop *owner;
    struct io *io;
    struct heap *heap;
    struct map by_path;
    struct list due, waiting; /* struct stray */
    struct list removals;     /* struct stray_removal */
    struct backoff retry;
    struct channel *channel; /* NULL until the first request is sent */
    struct examination current;
    bool is_stopping;
    struct msg *stopped; /* the call of strays_stop(), until the current examination has ended */
};

/* ---- the set of strays ---- */

/* Returns the topic's name from the directory's name, and sets *index to the partition. */
static struct slice topic_of(const struct stray *s, int32_t *index)
{
    enum log_dir_kind kind;
    struct slice topic;
    const bool is_partition = log_dir_parse(s->name, &kind, &topic, index);

    ASSERT(is_partition && kind == LOG_DIR_STRAY);
    return topic;
}

static struct stray *find_or_add(struct strays *all, int dir, const char *name)
{
    char *path = path_join(all->heap, store_dir_path(all->owner->store, dir), name);
    struct stray *s = map_get(&all->by_path, SLICE(path));

    if (s) {
        heap_free(all->heap, path);
        return s;
    }
    s = heap_alloc(all->heap, sizeof(*s));
    *s = (struct stray){.dir = dir,
                        .path = path,
                        .name = path + strlen(path) - strlen(name),
                        .why = "the broker hasn't compared it with the replicas yet"};
    (void)topic_of(s, &s->index);
    map_put(&all->by_path, SLICE(path), s);
    list_add(&all->due, &s->link);
    return s;
}

static void forget(struct strays *all, struct stray *s)
{
    list_remove(&s->link);
    map_remove(&all->by_path, SLICE(s->path));
    heap_free(all->heap, s->path);
    heap_free(all->heap, s);
}

static void examine_next(struct strays *all);
static void begin_removal(struct strays *all, struct stray_removal *removal);
static void begin_examination(struct strays *all, struct stray *s, struct stray_removal *removal);
static void continue_examination(struct strays *all);
static void start_job(struct strays *all, pool_fn work, msg_fn done);
static void read_files(struct pool_job *job);
static void on_files_read(struct msg *call);
static void ask_epoch_end(struct strays *all, const struct image_topic *topic,
                          const struct image_partition *ip);
static void on_epoch_end(struct node_call *call);
static void find_shared_batch(struct pool_job *job);
static void on_shared_batch_found(struct msg *call);
static void ask_replica(struct strays *all, const struct image_partition *ip);
static void on_replica_read(struct node_call *call);
static void keep(struct strays *all, struct stray_step step);
static void write_note(struct pool_job *job);
static void on_note_written(struct msg *call);
static void remove_stray(struct pool_job *job);
static void on_stray_removed(struct msg *call);
static void end_step(struct strays *all, const char *failure);
static void end_with_name(struct strays *all);
static void end_examination(struct strays *all);
static void wait_and_retry(struct strays *all, struct stray *s, const char *why);

/* Takes the names of all strays in one log directory: adds the new strays, and forgets those that are gone. A
 * listing may be older than a rename. The next listing corrects that, or else the failed read of a stray that
 * is gone. */
static void on_strays_listed(void *arg, int dir, const char *const *names, int n)
{
    struct strays *all = arg;
    VECTOR(struct stray *) gone = {0};

    if (all->is_stopping)
        return;
    for (int i = 0; i < n; i++)
        find_or_add(all, dir, names[i])->is_listed = true;
    map_each (struct stray, s, &all->by_path) {
        if (s->dir == dir && !s->is_listed && s != all->current.stray)
            *vector_add(all->heap, &gone) = s;
        s->is_listed = false;
    }
    each_value (s, gone)
        forget(all, s);
    vector_drop(all->heap, &gone);
    examine_next(all);
}

/* ---- the metadata ---- */

/* Returns true if the replica must confirm its log. A follower that a move is still adding needn't have any
 * record yet. */
static bool is_asked(const struct image_partition *ip, int32_t id)
{
    return id == ip->leader || !ids_has(partition_adding(ip), id);
}

/* Returns the replica that sends its batch for the comparison, or -1 if there is none. That is the leader.
 * But a broker's call to itself can't carry records, so a follower stands in if this broker leads. */
static int32_t find_sender(const struct image_partition *ip, int32_t self)
{
    const struct ids replicas = partition_replicas(ip);

    if (ip->leader != self)
        return ip->leader;
    each_value (id, replicas)
        if (id != self && is_asked(ip, id))
            return id;
    return -1;
}

/* Returns the replica that is asked after `n` others. The sender comes last. */
static int32_t replica_to_ask(const struct image_partition *ip, int32_t sender, int n)
{
    const struct ids replicas = partition_replicas(ip);

    each_value (id, replicas)
        if (id != sender && is_asked(ip, id) && n-- == 0)
            return id;
    return sender;
}

static struct stray_partition describe_partition(const struct serving_loop *owner,
                                                 const struct image_partition *ip)
{
    struct stray_partition p = {.is_current = partitions_registered(owner->partitions), .exists = ip != NULL};

    if (!ip)
        return p;
    p.leader_epoch = ip->leader_epoch;
    p.unclean_epoch = ip->unclean_epoch;
    p.is_isr_full = ip->leader >= 0;
    p.is_only_here = find_sender(ip, owner->node->id) < 0;
    for (int i = 0; i < ip->n_replicas; i++) {
        const int32_t id = partition_replicas(ip).v[i];

        if (!is_asked(ip, id))
            continue;
        p.n_replicas++;
        p.is_isr_full &= ids_has(partition_isr(ip), id);
        p.has_kafka |= program_of_node(owner->image, id) == PROGRAM_KAFKA;
    }
    return p;
}

/* ---- an examination ---- */

/* Begins the next examination, unless one is under way. An examination may end at once, hence the loops. */
static void examine_next(struct strays *all)
{
    while (!all->current.stray && !list_empty(&all->removals))
        begin_removal(all, list_first(&all->removals, struct stray_removal, link));
    while (!all->current.stray && !all->is_stopping && !list_empty(&all->due))
        begin_examination(all, list_first(&all->due, struct stray, link), NULL);
    if (all->current.stray)
        return;
    if (list_empty(&all->waiting))
        backoff_reset(&all->retry);
    if (all->stopped) {
        loop_return(all->stopped);
        all->stopped = NULL;
    }
}

/* Begins the operator's removal, or refuses it at once. */
static void begin_removal(struct strays *all, struct stray_removal *removal)
{
    struct stray *s = all->is_stopping ? NULL : map_get(&all->by_path, removal->path);

    list_remove(&removal->link);
    removal->err = all->is_stopping ? E_CANCELED : E_NOENT;
    if (s)
        begin_examination(all, s, removal);
    else
        loop_return(&removal->call);
}

static void begin_examination(struct strays *all, struct stray *s, struct stray_removal *removal)
{
    list_remove(&s->link);
    all->current = (struct examination){.stray = s,
                                        .known.note = stray_note_of(s->name),
                                        .removal = removal,
                                        .dir = store_dir_path(all->owner->store, s->dir)};
    arena_init(&all->current.arena, all->heap, SIZE_MAX);
    if (removal)
        start_job(all, remove_stray, on_stray_removed);
    else
        continue_examination(all);
}

/* Brings the stray's case up to date, and carries out the step that stray_decide() names. That step starts a
 * job or a call, or else ends the examination. */
static void continue_examination(struct strays *all)
{
    struct examination *x = &all->current;
    const struct stray_files *files = &x->stray->files;
    const struct image_topic *topic = image_topic_by_id(all->owner->image, files->topic_id);
    const struct image_partition *ip = topic ? image_partition(topic, x->stray->index) : NULL;

    if (!ip || ip->partition_epoch != x->partition_epoch) /* the answers so far no longer count */
        x->known = (struct stray_case){.note = x->known.note};
    x->partition_epoch = ip ? ip->partition_epoch : -1;
    x->files = *files;
    x->known.partition = describe_partition(all->owner, ip);
    x->known.is_read = files->is_read;
    x->known.has_topic_id = !uuid_is_zero(files->topic_id);
    x->known.end = files->end;

    const struct stray_step step = stray_decide(&x->known);

    /* stray_decide() keeps the files of a partition that the metadata doesn't know, and asks nobody. */
    if (step.action == STRAY_ASK_EPOCH_END || step.action == STRAY_ASK_REPLICA)
        ASSERT(ip);
    switch (step.action) {
    case STRAY_READ:
        start_job(all, read_files, on_files_read);
        break;
    case STRAY_ASK_EPOCH_END:
        ask_epoch_end(all, topic, ip);
        break;
    case STRAY_FIND_SHARED:
        start_job(all, find_shared_batch, on_shared_batch_found);
        break;
    case STRAY_ASK_REPLICA:
        ask_replica(all, ip);
        break;
    case STRAY_WAIT:
        wait_and_retry(all, x->stray, step.why);
        end_examination(all);
        break;
    case STRAY_KEEP:
        keep(all, step);
        break;
    case STRAY_REMOVE:
        COVER(stray_is_removed);
        start_job(all, remove_stray, on_stray_removed);
        break;
    }
}

/* ---- jobs in the pool ---- */

static struct strays *strays_of_job(struct pool_job *job)
{
    return container_of(job, struct strays, current.job);
}

static struct strays *strays_of_call(struct msg *call)
{
    return container_of(call, struct strays, current.job.call);
}

static void start_job(struct strays *all, pool_fn work, msg_fn done)
{
    pool_call(all->owner->loop, store_background_queue(all->owner->store, all->current.stray->dir),
              &all->current.job, work, done);
}

static void end_job(struct strays *all)
{
    const enum err err = all->current.err;

    if (err == E_NOENT)
        end_with_name(all);
    else if (err == E_FULL)
        end_step(all, "its disk is too full for a copy of its last records, or for a rename");
    else if (err)
        end_step(all, "its files can't be read or renamed");
    else
        end_step(all, NULL);
}

/* ---- step 1: read the stray ---- */

/* Reads the stray's topic id and size. Looks for its last batch only if the stray may be removed. */
static void read_files(struct pool_job *job)
{
    struct io *io = strays_of_job(job)->io;
    struct examination *x = &strays_of_job(job)->current;
    const char *name = x->stray->name;

    x->files = (struct stray_files){.is_read = true};
    x->err = log_dir_topic_id(io, x->dir, name, &x->files.topic_id);
    if (x->err == E_NOENT || x->err == E_MALFORMED) {
        x->files.topic_id = (struct uuid){0};
        x->err = E_OK;
    }
    if (!x->err)
        x->err = stray_size(io, x->dir, name, &x->files.bytes);
    if (!x->err && x->known.note.cause == STRAY_MOVED)
        x->err = stray_find_cut(io, x->dir, name, INT64_MAX, &x->files.end);
}

static void on_files_read(struct msg *call)
{
    struct examination *x = &strays_of_call(call)->current;

    if (!x->err)
        x->stray->files = x->files;
    end_job(strays_of_call(call));
}

/* ---- step 2: ask the leader where the stray's epoch ends ---- */

static void send_call(struct strays *all, int32_t broker, int16_t api_key, const void *in,
                      void (*done)(struct node_call *call))
{
    struct examination *x = &all->current;

    if (!all->channel)
        all->channel = channel_to_brokers(all->owner->net, "strays");
    x->call = (struct node_call){.to = to_node(broker),
                                 .api_key = api_key,
                                 .only_to_weir = true,
                                 .as_broker = true,
                                 .in = in,
                                 .arena = &x->arena,
                                 .records_max = (size_t)io_memory_max(all->io) / LARGE_BATCH_SHARE,
                                 .done = done};
    channel_send(all->channel, &x->call);
}

/* Asks the leader where the leader epoch of the stray's last batch ends. */
static void ask_epoch_end(struct strays *all, const struct image_topic *topic,
                          const struct image_partition *ip)
{
    struct examination *x = &all->current;
    struct OffsetForLeaderEpochRequest *in = proto_new(&OffsetForLeaderEpochRequest_type, &x->arena, 1);

    in->replica_id = all->owner->node->id;
    PROTO_ARRAY_NEW(&x->arena, OffsetForLeaderEpochRequest_OffsetForLeaderTopic, in->topics, 1);
    PROTO_ARRAY_NEW(&x->arena, OffsetForLeaderEpochRequest_OffsetForLeaderPartition,
                    in->topics.v[0].partitions, 1);
    in->topics.v[0].topic = arena_copy(&x->arena, topic->name);

    struct OffsetForLeaderEpochRequest_OffsetForLeaderPartition *part = in->topics.v[0].partitions.v;

    part->partition = x->stray->index;
    part->current_leader_epoch = ip->leader_epoch;
    part->leader_epoch = x->known.end.batch.leader_epoch;
    send_call(all, ip->leader, API_OffsetForLeaderEpoch, in, on_epoch_end);
}

static void on_epoch_end(struct node_call *call)
{
    struct strays *all = container_of(call, struct strays, current.call);
    const struct OffsetForLeaderEpochResponse *out = call->out;
    const bool has_one_partition = !call->err && out->topics.n == 1 && out->topics.v[0].partitions.n == 1;
    const struct OffsetForLeaderEpochResponse_EpochEndOffset *part =
        has_one_partition ? out->topics.v[0].partitions.v : NULL;
    struct stray_case *known = &all->current.known;

    known->has_leader_end = part && !part->error_code;
    if (known->has_leader_end)
        known->leader_end = (struct epoch_end){part->leader_epoch, part->end_offset};
    end_step(all, known->has_leader_end ? NULL : "the leader of its partition hasn't answered");
}

/* ---- step 3: find the shared batch ---- */

/* Reads the stray even if the shared batch is known to be its last batch, so that a removal rests on the
 * files as they are now. */
static void find_shared_batch(struct pool_job *job)
{
    struct examination *x = &strays_of_job(job)->current;

    x->err = stray_find_cut(strays_of_job(job)->io, x->dir, x->stray->name, x->known.leader_end.end,
                            &x->known.shared);
}

static void on_shared_batch_found(struct msg *call)
{
    strays_of_call(call)->current.known.has_shared = true;
    end_job(strays_of_call(call));
}

/* ---- step 4: ask each replica ---- */

/* Asks the next replica about its log. Only the sender is asked for a batch. Any other replica is asked for
 * an offset beyond its end, so that it reads nothing. */
static void ask_replica(struct strays *all, const struct image_partition *ip)
{
    struct examination *x = &all->current;
    const int32_t sender = find_sender(ip, all->owner->node->id);
    const int32_t broker = replica_to_ask(ip, sender, x->known.n_answers);
    struct ReadReplicaRequest *in = proto_new(&ReadReplicaRequest_type, &x->arena, 1);

    in->topic_id = x->stray->files.topic_id;
    in->partition = x->stray->index;
    in->leader_epoch = ip->leader_epoch;
    in->offset = broker == sender ? x->known.shared.batch.last_offset : INT64_MAX - 1;
    in->max_bytes = 1; /* the first batch comes whole */
    in->accepts_uncommitted = true;
    send_call(all, broker, API_ReadReplica, in, on_replica_read);
}

static void on_replica_read(struct node_call *call)
{
    struct strays *all = container_of(call, struct strays, current.call);
    const struct ReadReplicaResponse *out = call->out;
    struct stray_case *known = &all->current.known;

    if (call->err || out->error_code) {
        end_step(all, "a replica of its partition hasn't answered");
        return;
    }
    known->n_answers++;
    known->answer =
        (struct replica_answer){.is_whole = out->is_verified && !out->is_damaged && out->agrees_with_leader,
                                .may_be_compacted = out->may_be_compacted,
                                .start = out->log_start_offset,
                                .end = out->log_end_offset};
    known->answer.has_batch = !batch_head(out->records, &known->answer.batch);
    end_step(all, NULL);
}

/* ---- step 5: keep or remove the stray ---- */

/* Keeps the stray for good. A new cause is first written into the directory's name. */
static void keep(struct strays *all, struct stray_step step)
{
    struct examination *x = &all->current;

    x->stray->why = step.why;
    if (step.cause != x->known.note.cause) {
        x->known.note.cause = step.cause;
        start_job(all, write_note, on_note_written);
        return;
    }
    x->stray->is_kept = true;
    end_examination(all);
}

/* Renames the directory so that its name says why it is kept, which then survives a restart. */
static void write_note(struct pool_job *job)
{
    struct io *io = strays_of_job(job)->io;
    struct examination *x = &strays_of_job(job)->current;

    x->err = stray_rename(io, x->dir, x->stray->name, x->known.note, &x->renamed);
    if (!x->err)
        x->err = dir_sync(io, x->dir);
}

static void on_note_written(struct msg *call)
{
    struct strays *all = strays_of_call(call);
    struct examination *x = &all->current;

    if (x->err) {
        end_job(all);
        return;
    }
    TRACE(all->io, stray_kept, x->dir, x->renamed, x->stray->why);
    find_or_add(all, x->stray->dir, x->renamed)->files = x->stray->files;
    end_with_name(all);
}

/* Saves the stray's tail, if it has one, and renames the directory for deletion. */
static void remove_stray(struct pool_job *job)
{
    struct io *io = strays_of_job(job)->io;
    struct examination *x = &strays_of_job(job)->current;

    if (x->known.shared.bytes_after > 0) {
        COVER(tail_of_a_stray_is_set_aside);
        x->err = stray_set_rest_aside(io, x->dir, x->stray->name, x->files.topic_id, &x->known.shared);
    }
    if (!x->err)
        x->err = stray_mark_deleted(io, x->dir, x->stray->name, &x->renamed);
}

static void on_stray_removed(struct msg *call)
{
    struct strays *all = strays_of_call(call);
    struct examination *x = &all->current;

    if (x->err) {
        end_job(all);
        return;
    }
    if (x->removal)
        TRACE(all->io, stray_removed_on_request, x->stray->path);
    else
        TRACE(all->io, stray_removed, x->stray->path);
    store_delete_renamed(all->owner->store, x->stray->dir, x->renamed);
    end_with_name(all);
}

/* ---- the end of a step, and of an examination ---- */

/* Ends a step that has waited for a job or a call. If `failure` is NULL, the examination goes on. Otherwise
 * `failure` says why the stray has to wait. */
static void end_step(struct strays *all, const char *failure)
{
    if (all->is_stopping || failure) {
        wait_and_retry(all, all->current.stray, failure ? failure : "the broker is stopping");
        end_examination(all);
    } else {
        continue_examination(all);
    }
    examine_next(all);
}

/* Ends the examination of a stray whose directory was renamed or has vanished, and forgets the old name. */
static void end_with_name(struct strays *all)
{
    if (!all->current.err)
        store_list_strays_again(all->owner->store, all->current.stray->dir);
    forget(all, all->current.stray);
    end_examination(all);
    examine_next(all);
}

static void end_examination(struct strays *all)
{
    struct examination *x = &all->current;

    if (x->removal) {
        x->removal->err = x->err;
        loop_return(&x->removal->call);
    }
    heap_free(all->heap, x->renamed);
    arena_drop(&x->arena);
    x->stray = NULL;
}

/* Has the stray examined again after the back-off, which all waiting strays share. */
static void wait_and_retry(struct strays *all, struct stray *s, const char *why)
{
    s->why = why;
    list_add(&all->waiting, &s->link);
    if (!all->is_stopping && !backoff_is_waiting(&all->retry))
        backoff_wait(&all->retry, all->owner->loop);
}

static void retry_waiting(struct timer *timer)
{
    struct strays *all = container_of(timer, struct strays, retry.timer);

    list_each_safe (it, &all->waiting) {
        list_remove(it);
        list_add(&all->due, it);
    }
    examine_next(all);
}

/* ---- for the operator ---- */

static int compare_paths(const void *a, const void *b)
{
    return strcmp((*(struct stray *const *)a)->path, (*(struct stray *const *)b)->path);
}

int strays_list(const struct strays *all, struct slice after, int max, struct arena *a,
                struct stray_summary **out)
{
    VECTOR(const struct stray *) found = {0};

    map_each (struct stray, s, &all->by_path)
        if (slice_cmp(SLICE(s->path), after) > 0)
            *vector_add(all->heap, &found) = s;
    if (found.n > 1)
        qsort(found.v, (size_t)found.n, sizeof(*found.v), compare_paths);

    const int n = min(found.n, max);

    *out = arena_array(a, **out, n);
    for (int i = 0; i < n; i++) {
        const struct stray *s = found.v[i];
        const struct image_topic *topic = image_topic_by_id(all->owner->image, s->files.topic_id);
        int32_t index;
        const struct slice in_name = topic_of(s, &index); /* a long topic name is cut short there */

        (*out)[i] = (struct stray_summary){.path = arena_copy(a, SLICE(s->path)),
                                           .topic = arena_copy(a, topic ? topic->name : in_name),
                                           .index = index,
                                           .bytes = s->files.is_read ? s->files.bytes : -1,
                                           .is_waiting = !s->is_kept,
                                           .why = s->why};
    }
    vector_drop(all->heap, &found);
    return n;
}

void strays_remove(struct strays *all, struct stray_removal *removal)
{
    list_add(&all->removals, &removal->link);
    examine_next(all);
}

/* ---- start and stop ---- */

struct strays *strays_new(struct serving_loop *owner)
{
    struct strays *all = heap_alloc(owner->node->heap, sizeof(*all));

    *all = (struct strays){.owner = owner, .io = owner->node->io, .heap = owner->node->heap};
    map_init(&all->by_path, all->heap, 0);
    list_init(&all->due);
    list_init(&all->waiting);
    list_init(&all->removals);
    backoff_init(&all->retry, retry_waiting);
    all->retry.first_ms = RETRY_FIRST_MS;
    all->retry.max_ms = RETRY_MAX_MS;
    if (owner->index == 0)
        store_watch_strays(owner->store, on_strays_listed, all);
    return all;
}

void strays_stop(struct strays *all, struct msg *call)
{
    struct call_group *g = call_group_new(all->heap, all->owner->loop, call);

    all->is_stopping = true;
    all->stopped = call_group_add(g, NULL);
    backoff_reset(&all->retry);
    channel_stop(all->channel, call_group_add(g, NULL));
    call_group_close(g);
    examine_next(all);
}

void strays_drop(struct strays *all)
{
    map_each (struct stray, s, &all->by_path) {
        heap_free(all->heap, s->path);
        heap_free(all->heap, s);
    }
    map_drop(&all->by_path);
    heap_free(all->heap, all);
}
