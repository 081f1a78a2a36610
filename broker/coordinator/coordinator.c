#include "broker/coordinator/coordinator.h"
#include "base/check.h"
#include "base/trace.h"

enum {
    STEP_BYTES = 256 << 10, /* records that one step of loading replays */
    RECORD_MAX = 128 << 20,
    LOAD_RETRY_MS = 1000
};

/* Partitions are loaded one after the other, in steps that post themselves; the loop's other work runs between them. */
struct coordinators {
    struct disk_loop *disk;
    const struct coordinator_kind *kind;
    void *arg;
    struct list list; /* struct coordinator.link */
    struct codec_cache *codecs;
    struct coordinator *loading; /* the one that is being loaded; NULL: none */
    struct msg load;
    struct timer retry; /* tries partitions again that couldn't be loaded */
    bool posted;
    bool stopped;
    bool registered; /* this process is, in the newest image */
    uint8_t *buf;    /* what was read from the log of `loading` */
    size_t room;
    struct slice rest; /* the part of it that isn't replayed yet */
};

static void load_step(struct msg *msg);
static void load_again(struct timer *t);

struct coordinators *coordinators_new(struct disk_loop *disk, const struct coordinator_kind *kind, void *arg)
{
    struct coordinators *cs = heap_alloc(disk->node->heap, sizeof(*cs));

    cs->disk = disk;
    cs->kind = kind;
    cs->arg = arg;
    cs->retry.fire = load_again;
    list_init(&cs->retry.link);
    cs->codecs = codec_cache_new(disk->node->heap);
    list_init(&cs->list);
    return cs;
}

struct coordinator *coordinators_next(struct coordinators *cs, struct coordinator *after)
{
    struct list *next = after ? after->link.next : cs->list.next;

    return next == &cs->list ? NULL : container_of(next, struct coordinator, link);
}

/* ---- loading ---- */

/* Returns the next partition to load. NULL: there is none now, but there may be one at *later. */
static struct coordinator *next_to_load(struct coordinators *cs, int64_t *later)
{
    *later = INT64_MAX;
    coordinators_each(c, cs)
    {
        if (c->phase != COORDINATOR_LOADING)
            continue;
        if (c->not_before_ns <= loop_now(cs->disk->loop))
            return c;
        *later = c->not_before_ns < *later ? c->not_before_ns : *later;
    }
    return NULL;
}

static void load_more(struct coordinators *cs)
{
    if (cs->posted || cs->stopped)
        return;
    cs->posted = true;
    loop_post(cs->disk->loop, &cs->load, load_step);
}

static void load_again(struct timer *t)
{
    load_more(container_of(t, struct coordinators, retry));
}

static void buffer_drop(struct coordinators *cs)
{
    heap_free(cs->disk->node->heap, cs->buf);
    cs->buf = NULL;
    cs->room = 0;
    cs->rest = SLICE_NULL;
}

static void load_end(struct coordinator *c, enum err err)
{
    struct coordinators *cs = c->all;
    struct io *io = cs->disk->node->io;

    buffer_drop(cs);
    cs->loading = NULL;
    if (err && !err_damaged(err)) { /* a full disk, say: there may be room later */
        TRACE(io, coordinator_loads_later, cs->kind->topic, c->partition, err_text(err));
        c->not_before_ns = loop_now(cs->disk->loop) + (int64_t)LOAD_RETRY_MS * NS_PER_MS;
        return;
    }
    c->phase = err ? COORDINATOR_FAILED : COORDINATOR_ACTIVE;
    if (err) {
        TRACE(io, coordinator_not_loaded, cs->kind->topic, c->partition, err_text(err));
        cs->kind->end(c->state);
        c->state = NULL;
        return;
    }
    if (c->end > 0)
        TRACE(io, coordinator_loaded, cs->kind->topic, c->partition, (long long)c->end,
              (long long)((loop_now(cs->disk->loop) - c->began_ns) / NS_PER_MS));
    if (c->unread > 0)
        TRACE(io, coordinator_unread, cs->kind->topic, c->partition, c->unread);
    cs->kind->loaded(c->state);
}

static enum err batch_replay(struct coordinator *c, const struct batch_view *v)
{
    struct coordinators *cs = c->all;
    bool pending = v->attributes & BATCH_TRANSACTIONAL && cs->kind->replay_pending;
    struct record_iter it;
    struct record r;
    struct marker m;
    enum err err;

    if (!batch_crc_ok(v))
        return E_CORRUPT_MESSAGE;
    if (v->attributes & BATCH_CONTROL) {
        if (pending && marker_read(v, &m))
            cs->kind->transaction_ended(c->state, m.producer_id, m.commit);
    } else {
        record_iter_open(&it, cs->disk->node->heap, cs->codecs, v, RECORD_MAX);
        while (!(err = record_next(&it, &r)))
            c->unread += (pending ? cs->kind->replay_pending(c->state, v->producer_id, r.key, r.value)
                                  : cs->kind->replay(c->state, r.key, r.value)) != E_OK;
        record_iter_close(&it);
        if (err != E_EOF)
            return err;
    }
    c->end = v->last_offset + 1;
    return E_OK;
}

/* Reads the next part of the log into the buffer. The log's end may lie after the last batch, because
 * compaction removes batches. */
static enum err stretch_read(struct coordinator *c, struct partition *p)
{
    struct coordinators *cs = c->all;
    struct log_limits limits = {.up_to = log_end(p->log),
                                .max_bytes = (size_t)config_int(cs->disk->config, cs->kind->load_buffer_size),
                                .min_one = true};
    struct log_range range;
    size_t got;
    enum err err = log_read(p->log, c->end, &limits, &range);

    if (err)
        return err;
    if (range.len == 0) {
        c->end = log_end(p->log);
        return E_OK;
    }
    if (range.len > cs->room) {
        buffer_drop(cs);
        cs->buf = heap_alloc(cs->disk->node->heap, range.len);
        cs->room = range.len;
    }
    err = file_read(range.file, range.at, cs->buf, range.len, &got);
    if (!err)
        cs->rest = slice_of(cs->buf, got);
    log_range_drop(&range);
    return err;
}

/* Replays batches from the buffer, as many as one step takes. The last one may be cut off; it is read
 * again. */
static enum err stretch_replay(struct coordinator *c)
{
    struct coordinators *cs = c->all;
    const uint8_t *from = cs->rest.p;
    uint64_t unpacked_max = codec_spent(cs->codecs) + STEP_BYTES;
    struct batch_view v;
    enum err err = E_OK;

    while (!err && cs->rest.len > 0 && cs->rest.p - from < STEP_BYTES &&
           codec_spent(cs->codecs) < unpacked_max) {
        err = batch_next(&cs->rest, &v);
        if (err == E_TRUNCATED && cs->rest.p != cs->buf) {
            cs->rest.len = 0;
            return E_OK;
        }
        if (!err)
            err = batch_replay(c, &v);
    }
    return err;
}

static void load_step(struct msg *msg)
{
    struct coordinators *cs = container_of(msg, struct coordinators, load);
    struct coordinator *c;
    struct partition *p;
    int64_t later;
    enum err err;

    cs->posted = false;
    if (cs->stopped)
        return;
    c = cs->loading ? cs->loading : next_to_load(cs, &later);
    if (!c) {
        if (later != INT64_MAX)
            timer_set(cs->disk->loop, &cs->retry, later);
        return;
    }
    cs->loading = c;
    err = partition_find(cs->disk->partitions, &c->topic_id, c->partition, &p);
    if (!err && c->end < log_start(p->log))
        c->end = log_start(p->log);
    if (!err && cs->rest.len == 0 && c->end < log_end(p->log))
        err = stretch_read(c, p);
    if (!err)
        err = stretch_replay(c);
    if (err || c->end == log_end(p->log))
        load_end(c, err);
    load_more(cs);
}

/* ---- coming and going ---- */

static void coordinator_begin(struct coordinators *cs, const struct image_topic *topic,
                              const struct image_partition *ip)
{
    struct coordinator *c = heap_alloc(cs->disk->node->heap, sizeof(*c));

    c->all = cs;
    c->topic_id = topic->id;
    c->partition = partition_index(ip);
    c->leader_epoch = ip->leader_epoch;
    c->began_ns = loop_now(cs->disk->loop);
    c->state = cs->kind->begin(cs->arg, c);
    list_add(&cs->list, &c->link);
    load_more(cs);
}

static void coordinator_end(struct coordinator *c)
{
    struct coordinators *cs = c->all;

    if (c == cs->loading) {
        buffer_drop(cs);
        cs->loading = NULL;
    }
    list_remove(&c->link);
    if (c->state)
        cs->kind->end(c->state);
    heap_free(cs->disk->node->heap, c);
}

/* Before this process is registered, the image shows what the last process led. After a power cut its log may lack records that the other
 * replicas have. */
static const struct image_partition *led_here(const struct coordinators *cs, const struct image_topic *topic,
                                              int32_t index)
{
    const struct image_partition *ip = topic ? image_partition(topic, index) : NULL;

    return cs->registered && ip && ip->leader == cs->disk->node->id &&
                   disk_of(cs->disk->node, disk_key(topic->name, index)) == cs->disk
               ? ip
               : NULL;
}

static bool is_known(struct coordinators *cs, int32_t partition)
{
    coordinators_each(c, cs) if (c->partition == partition) return true;
    return false;
}

void coordinators_adopted(struct coordinators *cs, const struct published *old, const struct published *now)
{
    const struct image_topic *topic = image_topic_by_name(now->image, SLICE(cs->kind->topic));

    if (cs->stopped || (old && topic == image_topic_by_name(old->image, SLICE(cs->kind->topic)) &&
                        cs->registered == cs->disk->partitions->registered))
        return;
    cs->registered = cs->disk->partitions->registered;
    list_each_safe (it, &cs->list) {
        struct coordinator *c = container_of(it, struct coordinator, link);
        const struct image_partition *ip = led_here(cs, topic, c->partition);
        if (!ip || ip->leader_epoch != c->leader_epoch || !uuid_eq(topic->id, c->topic_id))
            coordinator_end(c);
    }
    for (int32_t i = 0; topic && i < (int32_t)topic->partitions.count; i++) {
        const struct image_partition *ip = led_here(cs, topic, i);
        if (ip && !is_known(cs, i))
            coordinator_begin(cs, topic, ip);
    }
}

void coordinators_stop(struct coordinators *cs)
{
    cs->stopped = true;
    timer_stop(&cs->retry);
    while (!list_empty(&cs->list))
        coordinator_end(list_first(&cs->list, struct coordinator, link));
}

void coordinators_drop(struct coordinators *cs)
{
    ASSERT(list_empty(&cs->list));
    codec_cache_drop(cs->codecs);
    heap_free(cs->disk->node->heap, cs);
}

/* ---- requests ---- */

enum err coordinator_ready(const struct coordinator *c)
{
    static const enum err as[] = {[COORDINATOR_LOADING] = E_COORDINATOR_LOAD_IN_PROGRESS,
                                  [COORDINATOR_ACTIVE] = E_OK,
                                  [COORDINATOR_FAILED] = E_NOT_COORDINATOR};

    return as[c->phase];
}

enum err coordinator_find(struct coordinators *cs, int32_t partition, struct coordinator **out)
{
    coordinators_each(c, cs) if (c->partition == partition)
    {
        *out = c;
        return coordinator_ready(c);
    }
    return E_NOT_COORDINATOR;
}

/* Translates errors of Produce, which a coordinator's clients don't expect. */
static enum err coordinator_err(enum err err)
{
    switch (err) {
    case E_OK:
        return E_OK;
    case E_NOT_ENOUGH_REPLICAS:
    case E_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
    case E_REQUEST_TIMED_OUT:
    case E_FULL:
        return E_COORDINATOR_NOT_AVAILABLE;
    case E_MESSAGE_TOO_LARGE:
    case E_RECORD_LIST_TOO_LARGE:
        return E_UNKNOWN_SERVER_ERROR;
    case E_INVALID_PRODUCER_EPOCH:
    case E_TRANSACTION_COORDINATOR_FENCED:
        return err;
    default:
        return E_NOT_COORDINATOR;
    }
}

static enum err leads_still(struct coordinator *c, struct partition **p)
{
    enum err err = partition_find(c->all->disk->partitions, &c->topic_id, c->partition, p);

    return !err && (*p)->rep.leader_epoch != c->leader_epoch ? E_NOT_LEADER_OR_FOLLOWER : err;
}

static enum err batch_append(struct coordinator *c, struct partition *p, struct slice batch,
                             int8_t transaction_version)
{
    struct partitions *ps = c->all->disk->partitions;
    struct log_append a = {.bytes = batch,
                           .origin = LOG_FROM_COORDINATOR,
                           .leader_epoch = c->leader_epoch,
                           .now_ms = io_wall_ms(ps->io),
                           .transaction_version = transaction_version};
    bool flush;
    enum err err;

    if (!replication_enough(&p->rep))
        return E_NOT_ENOUGH_REPLICAS;
    err = partition_append(ps, p, &a, &flush);
    if (err)
        return err;
    if (flush)
        partitions_flush(ps);
    c->end = a.last_offset + 1;
    return E_OK;
}

enum err coordinator_append(struct coordinator *c, const struct batch_record *v, int32_t n)
{
    return coordinator_append_for(c, -1, -1, v, n);
}

static bool too_large(const struct partition *p, const struct batch_record *v, int32_t n)
{
    size_t most = (size_t)log_settings(p->log)->max_message_bytes;

    for (int32_t i = 0; i < n; i++)
        if (v[i].key.len + v[i].value.len > most)
            return true;
    return false;
}

enum err coordinator_append_for(struct coordinator *c, int64_t producer_id, int16_t producer_epoch,
                                const struct batch_record *v, int32_t n)
{
    struct coordinators *cs = c->all;
    struct batch_spec spec;
    struct partition *p;
    struct bytes batch;
    enum err err = leads_still(c, &p);

    ASSERT(c->phase == COORDINATOR_ACTIVE);
    if (!err && too_large(p, v, n))
        err = E_MESSAGE_TOO_LARGE;
    if (err || n == 0)
        return coordinator_err(err);
    batch_spec_init(&spec);
    spec.codec = cs->kind->codec(cs->disk->config);
    spec.v = v;
    spec.n = n;
    spec.producer_id = producer_id;
    spec.producer_epoch = producer_epoch;
    if (producer_id != -1)
        spec.attributes = BATCH_TRANSACTIONAL;
    bytes_init(&batch, cs->disk->node->heap);
    batch_build(cs->codecs, &spec, &batch);
    err = batch_append(c, p, bytes_slice(&batch), 0);
    bytes_drop(&batch);
    return coordinator_err(err);
}

enum err coordinator_append_marker(struct coordinator *c, const struct marker *m, int8_t transaction_version)
{
    struct node *node = c->all->disk->node;
    struct partition *p;
    struct bytes batch;
    enum err err = leads_still(c, &p);

    ASSERT(c->phase == COORDINATOR_ACTIVE);
    if (err)
        return coordinator_err(err);
    bytes_init(&batch, node->heap);
    marker_build(m, io_wall_ms(node->io), &batch);
    err = batch_append(c, p, bytes_slice(&batch), transaction_version);
    bytes_drop(&batch);
    return coordinator_err(err);
}

static void committed(struct hw_wait *hw, enum err err)
{
    struct coordinator_wait *w = container_of(hw, struct coordinator_wait, hw);

    w->done(w, coordinator_err(err));
}

void coordinator_wait(struct coordinator *c, struct coordinator_wait *w)
{
    struct disk_loop *disk = c->all->disk;
    struct partition *p;
    enum err err = leads_still(c, &p);

    if (err || c->end <= p->rep.hw) {
        w->done(w, coordinator_err(err));
        return;
    }
    w->hw.last_offset = c->end - 1;
    w->hw.deadline =
        loop_now(disk->loop) + config_int(disk->config, c->all->kind->commit_timeout) * (int64_t)NS_PER_MS;
    w->hw.done = committed;
    partition_wait(disk->partitions, p, &w->hw);
}
