#include "broker/api/records/fetch_session.h"
#include "base/call.h"
#include "base/check.h"
#include <stdlib.h>

/* A partition of a session in the cache. */
struct session_part {
    struct fetch_part part;
    uint64_t rank; /* its place in the session's order */
    /* The offsets that the last response had. With an hw of -1, the next response must name the partition. */
    int64_t hw, log_start, copied_below;
    uint8_t key[]; /* partition_key() */
};

/* The sessions of all clients, or of all followers. */
struct cache {
    struct map owners;
    struct list lru; /* least recently used first */
    int n, slots;
    size_t bytes, bytes_max, owner_bytes_max;
};

/* A user who has sessions in a cache. */
struct fetch_owner {
    struct cache *cache;
    struct slice name;
    int n;
    size_t bytes;
};

struct fetch_sessions {
    struct heap *heap;
    uint64_t seed;
    int64_t eviction_ms;
    uint64_t evicted;
    struct map by_id;
    struct cache clients, followers;
    int n_closing;       /* sessions that have ended, but whose sets haven't closed yet */
    struct msg *stopped; /* fetch_sessions_stop() */
};

static void cache_init(struct fetch_sessions *s, struct cache *cache, int slots, size_t bytes_max,
                       size_t owner_bytes_max)
{
    *cache = (struct cache){.slots = slots, .bytes_max = bytes_max, .owner_bytes_max = owner_bytes_max};
    map_init(&cache->owners, s->heap, s->seed);
    list_init(&cache->lru);
}

struct fetch_sessions *fetch_sessions_new(struct heap *h, uint64_t seed, int loops, int slots,
                                          size_t clients_bytes, int64_t eviction_ms)
{
    struct fetch_sessions *s = heap_alloc(h, sizeof(*s));

    s->heap = h;
    s->seed = seed;
    s->eviction_ms = eviction_ms;
    map_init(&s->by_id, h, seed);
    cache_init(s, &s->clients, (slots + loops - 1) / loops, clients_bytes, clients_bytes / 2);
    cache_init(s, &s->followers, slots, FETCH_FOLLOWERS_BYTES, FETCH_FOLLOWERS_BYTES);
    return s;
}

static struct cache *cache_for_user(struct fetch_sessions *s, struct fetch_user user)
{
    return user.follower ? &s->followers : &s->clients;
}

static void set_session_bytes(struct fetch_session *session, size_t bytes)
{
    struct fetch_owner *o = session->owner;

    o->bytes = o->bytes - session->bytes + bytes;
    o->cache->bytes = o->cache->bytes - session->bytes + bytes;
    session->bytes = bytes;
}

/* Returns the memory of a session. A map doesn't shrink when partitions are forgotten, so its capacity is
 * counted. */
static size_t session_bytes(const struct fetch_session *session)
{
    const struct map *m = &session->partitions;

    return sizeof(*session) + sizeof(*session->owner) + session->owner->name.len + session->parts_bytes +
           session->set.shard_bytes + m->rows_capacity * sizeof(*m->rows) +
           (m->index_mask + 1) * sizeof(*m->index);
}

static struct slice id_key(const int32_t *id)
{
    return slice_of(id, sizeof(*id));
}

/* ---- the end of a session ---- */

static void return_stop_if_idle(struct fetch_sessions *s)
{
    if (!s->stopped || s->n_closing > 0)
        return;
    loop_return(s->stopped);
    s->stopped = NULL;
}

static void on_set_closed(struct fetch_set *set)
{
    struct fetch_session *session = container_of(set, struct fetch_session, set);
    struct fetch_sessions *s = session->sessions;

    map_each (struct session_part, p, &session->partitions)
        heap_free(s->heap, p);
    map_drop(&session->partitions);
    heap_free(s->heap, session);
    s->n_closing--;
    return_stop_if_idle(s);
}

static void remove_from_cache(struct fetch_sessions *s, struct fetch_session *session)
{
    struct fetch_owner *o = session->owner;

    map_remove(&s->by_id, id_key(&session->id));
    list_remove(&session->lru);
    set_session_bytes(session, 0);
    o->cache->n--;
    if (--o->n > 0)
        return;
    map_remove(&o->cache->owners, o->name);
    heap_free(s->heap, o);
}

static void session_free(struct fetch_sessions *s, struct fetch_session *session)
{
    ASSERT(!session->busy);
    if (session->id)
        remove_from_cache(s, session);
    s->n_closing++;
    fetch_set_close(&session->set, on_set_closed);
}

void fetch_sessions_stop(struct fetch_sessions *s, struct msg *call)
{
    map_each (struct fetch_session, session, &s->by_id)
        session_free(s, session);
    s->stopped = call;
    return_stop_if_idle(s);
}

void fetch_sessions_drop(struct fetch_sessions *s)
{
    ASSERT(s->by_id.count == 0 && s->n_closing == 0);
    map_drop(&s->clients.owners);
    map_drop(&s->followers.owners);
    map_drop(&s->by_id);
    heap_free(s->heap, s);
}

uint64_t fetch_sessions_evicted(const struct fetch_sessions *s)
{
    return s->evicted;
}

int fetch_sessions_count(const struct fetch_sessions *s)
{
    return (int)s->by_id.count;
}

/* ---- the partitions of a session ---- */

/* Writes the key into the caller's buffer: the topic's id or name, and the index. */
static struct slice partition_key(uint8_t *buf, bool by_id, struct uuid id, struct slice topic,
                                  int32_t partition)
{
    size_t len = by_id ? sizeof(id.b) : topic.len;

    if (len > 0)
        memcpy(buf, by_id ? id.b : topic.p, len);
    memcpy(buf + len, &partition, sizeof(partition));
    return slice_of(buf, len + sizeof(partition));
}

/* Adds or updates a partition of the session. A name that is too long for a topic isn't stored. */
static void put_partition(struct fetch_sessions *s, struct fetch_session *session,
                          const struct FetchRequest_FetchTopic *t,
                          const struct FetchRequest_FetchPartition *in)
{
    uint8_t buf[TOPIC_NAME_MAX + sizeof(int32_t)];

    if (t->topic.len > TOPIC_NAME_MAX)
        return;
    const struct slice key = partition_key(buf, session->by_id, t->topic_id, t->topic, in->partition);
    struct session_part *p = map_get(&session->partitions, key);

    if (!p) {
        p = heap_alloc(s->heap, sizeof(*p) + key.len);
        memcpy(p->key, key.p, key.len);
        fetch_part_init(&p->part, slice_of(p->key, t->topic.len), t->topic_id, in->partition);
        p->rank = session->next_rank++;
        p->hw = p->log_start = -1;
        map_put(&session->partitions, slice_of(p->key, key.len), p);
        session->parts_bytes += sizeof(*p) + key.len;
    }
    fetch_part_ask(&p->part, in);
    fetch_set_activate(&session->set, &p->part);
}

static void put_request_partitions(struct fetch_sessions *s, struct fetch_session *session,
                                   const struct FetchRequest *in)
{
    each (topic, in->topics)
        each (partition, topic->partitions)
            put_partition(s, session, topic, partition);
}

static void remove_forgotten_partitions(struct fetch_session *session, const struct FetchRequest *in)
{
    uint8_t buf[TOPIC_NAME_MAX + sizeof(int32_t)];

    each (t, in->forgotten_topics_data) {
        if (t->topic.len > TOPIC_NAME_MAX)
            continue;
        each_value (partition, t->partitions) {
            struct slice key = partition_key(buf, session->by_id, t->topic_id, t->topic, partition);
            struct session_part *p = map_remove(&session->partitions, key);

            if (!p)
                continue;
            session->parts_bytes -= sizeof(*p) + key.len;
            fetch_set_forget(&session->set, &p->part);
        }
    }
}

bool fetch_session_is_empty(const struct fetch_session *session)
{
    return session->partitions.count == 0 && session->set.n_active == 0;
}

void fetch_session_activate_all(struct fetch_session *session)
{
    map_each (struct session_part, p, &session->partitions)
        fetch_set_activate(&session->set, &p->part);
}

static int compare_ranks(const void *a, const void *b)
{
    const struct session_part *const *x = a, *const *y = b;

    return (*x)->rank < (*y)->rank ? -1 : (*x)->rank > (*y)->rank;
}

void fetch_session_sort(struct fetch_session *session)
{
    struct fetch_set *set = &session->set;

    if (!session->id || set->n_active < 2)
        return;
    struct session_part **v = heap_array(set->heap, *v, set->n_active);
    size_t n = 0;

    list_each (it, &set->active)
        v[n++] = container_of(it, struct session_part, part.active);
    qsort(v, n, sizeof(*v), compare_ranks);
    list_init(&set->active);
    for (size_t i = 0; i < n; i++)
        list_add(&set->active, &v[i]->part.active);
    heap_free(set->heap, v);
}

bool fetch_session_must_send(struct fetch_session *session, struct fetch_part *part, bool has_records)
{
    if (!session->id)
        return true;
    struct session_part *p = container_of(part, struct session_part, part);
    const bool has_instruction = part->diverging.epoch >= 0 || part->nearest >= 0 || part->has_reached_epoch;
    const bool has_new_offsets =
        p->hw != part->hw || p->log_start != part->log_start || p->copied_below != part->copied_below;
    const bool changed = part->err || has_records || has_instruction || has_new_offsets;

    p->hw = part->err ? -1 : part->hw; /* after an error, the next response has the partition again */
    p->log_start = part->log_start;
    p->copied_below = part->copied_below;
    if (has_records)
        p->rank = session->next_rank++;
    if (part->is_idle)
        fetch_set_deactivate(&session->set, part);
    return changed;
}

/* ---- limits ---- */

/* Returns the memory for the request's partitions if all are new to the session. A map may have capacity for
 * twice its rows. */
static size_t session_bytes_needed(const struct FetchRequest *in)
{
    const size_t part_bytes = sizeof(struct session_part) + sizeof(struct uuid) + sizeof(int32_t) +
                              2 * (sizeof(struct map_row) + 2 * sizeof(uint32_t));
    size_t bytes = 0;

    each (topic, in->topics)
        bytes += (size_t)topic->partitions.n * (part_bytes + topic->topic.len);
    return bytes;
}

static bool cache_has_capacity(const struct cache *cache, int slots, size_t bytes)
{
    return cache->n + slots <= cache->slots && cache->bytes + bytes <= cache->bytes_max;
}

static bool user_has_capacity(const struct cache *cache, struct slice user, size_t bytes)
{
    const struct fetch_owner *o = map_get(&cache->owners, user);

    return (o ? o->bytes : 0) + bytes <= cache->owner_bytes_max;
}

/* Makes space for `slots` more sessions and `bytes` more bytes, and returns false if there is none. If
 * necessary, evicts sessions that have been idle for eviction_ms. Idle sessions of followers are always
 * evicted: a follower never pauses for so long, and each restart or cut network leaves a session behind. */
static bool make_capacity(struct fetch_sessions *s, struct fetch_user user, int slots, size_t bytes,
                          int64_t now_ms)
{
    struct cache *cache = cache_for_user(s, user);

    list_each_safe (it, &cache->lru) {
        struct fetch_session *old = container_of(it, struct fetch_session, lru);

        if (now_ms - old->used_ms <= s->eviction_ms)
            break;
        /* If the user is at its own limit, only the eviction of that user's sessions helps. */
        const bool must_evict = user_has_capacity(cache, user.name, bytes)
                                    ? !cache_has_capacity(cache, slots, bytes)
                                    : slice_eq(old->owner->name, user.name);
        const bool should_evict = must_evict || user.follower;

        if (!should_evict || old->busy)
            continue;
        s->evicted += must_evict;
        session_free(s, old);
    }
    return cache_has_capacity(cache, slots, bytes) && user_has_capacity(cache, user.name, bytes);
}

/* ---- a request ---- */

/* Returns NULL if there is no such session, or it belongs to another user. */
static struct fetch_session *session_find(struct fetch_sessions *s, struct fetch_user user, int32_t id)
{
    struct fetch_session *session = map_get(&s->by_id, id_key(&id));

    if (!session || session->owner->cache != cache_for_user(s, user))
        return NULL;
    return slice_eq(session->owner->name, user.name) ? session : NULL;
}

static struct fetch_owner *find_or_add_owner(struct fetch_sessions *s, struct fetch_user user)
{
    struct cache *cache = cache_for_user(s, user);
    struct fetch_owner *o = map_get(&cache->owners, user.name);

    if (o)
        return o;
    o = heap_alloc(s->heap, sizeof(*o) + user.name.len);
    o->cache = cache;
    o->name = slice_of(o + 1, user.name.len);
    memcpy(o->name.p, user.name.p, user.name.len);
    map_put(&cache->owners, o->name, o);
    return o;
}

static struct fetch_session *session_new(struct fetch_sessions *s, struct fetch_owner *owner, int32_t id,
                                         bool by_id, int64_t now_ms)
{
    struct fetch_session *session = heap_alloc(s->heap, sizeof(*session));

    owner->n++;
    owner->cache->n++;
    session->owner = owner;
    session->id = id;
    session->epoch = 1;
    session->by_id = by_id;
    session->used_ms = now_ms;
    session->sessions = s;
    fetch_set_init(&session->set, s->heap, true);
    list_init(&session->lru);
    map_init(&session->partitions, s->heap, s->seed);
    map_put(&s->by_id, id_key(&session->id), session);
    list_add(&owner->cache->lru, &session->lru);
    return session;
}

/* Handles a full fetch: ends the session that the request names, and begins a new session if the request asks
 * for one. If there is no space, or `new_id` is taken, the request is served without a session. */
static enum err replace_session(struct fetch_sessions *s, struct fetch_user user,
                                const struct FetchRequest *in, int version, int32_t new_id, int64_t now_ms,
                                struct fetch_session **out)
{
    struct fetch_session *old = session_find(s, user, in->session_id);
    size_t bytes = session_bytes_needed(in);

    if (old && !old->busy)
        session_free(s, old);
    const bool wants_session = in->session_epoch != FETCH_SESSION_FINAL && bytes > 0;

    if (!wants_session || !make_capacity(s, user, 1, bytes, now_ms) || map_get(&s->by_id, id_key(&new_id)))
        return E_OK;
    *out = session_new(s, find_or_add_owner(s, user), new_id, version >= 13, now_ms);
    put_request_partitions(s, *out, in);
    set_session_bytes(*out, session_bytes(*out));
    (*out)->busy = true;
    return E_OK;
}

enum err fetch_session_open(struct fetch_sessions *s, struct fetch_user user, const struct FetchRequest *in,
                            int version, int32_t new_id, int64_t now_ms, struct fetch_session **out)
{
    *out = NULL;
    if (in->session_epoch == FETCH_SESSION_FINAL || in->session_epoch == FETCH_SESSION_INITIAL)
        return replace_session(s, user, in, version, new_id, now_ms, out);
    struct fetch_session *session = session_find(s, user, in->session_id);

    if (!session)
        return E_FETCH_SESSION_ID_NOT_FOUND;
    if (session->epoch != in->session_epoch || session->busy)
        return E_INVALID_FETCH_SESSION_EPOCH;
    if (session->by_id != (version >= 13))
        return E_FETCH_SESSION_TOPIC_ID_ERROR;
    session->used_ms = now_ms;
    list_remove(&session->lru);
    list_add(&session->owner->cache->lru, &session->lru);
    if (!make_capacity(s, user, 0, session_bytes_needed(in), now_ms)) {
        session_free(s, session);
        return E_FETCH_SESSION_ID_NOT_FOUND;
    }
    remove_forgotten_partitions(session, in);
    put_request_partitions(s, session, in);
    set_session_bytes(session, session_bytes(session));
    session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
    session->busy = true;
    *out = session;
    return E_OK;
}

struct fetch_session *fetch_session_for_request(struct fetch_sessions *s, const struct FetchRequest *in,
                                                struct allowance *allowance)
{
    size_t bytes = sizeof(struct fetch_session); /* the parts follow the session, in the same allocation */

    each (topic, in->topics)
        bytes += (size_t)topic->partitions.n * sizeof(struct fetch_part);
    allowance_count(allowance, bytes);
    struct fetch_session *session = heap_alloc(s->heap, bytes);
    struct fetch_part *part = (struct fetch_part *)(session + 1);

    session->sessions = s;
    fetch_set_init(&session->set, s->heap, false);
    map_init(&session->partitions, s->heap, s->seed);
    each (topic, in->topics)
        each (requested, topic->partitions) {
            fetch_part_init(part, topic->topic, topic->topic_id, requested->partition);
            fetch_part_ask(part, requested);
            fetch_set_activate(&session->set, part);
            part++;
        }
    return session;
}

void fetch_session_close(struct fetch_session *session)
{
    session->busy = false;
    if (session->partitions.count == 0)
        session_free(session->sessions, session);
    else
        set_session_bytes(session, session_bytes(session)); /* it may have new shards */
}
