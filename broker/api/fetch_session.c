#include "fetch_session.h"
#include "base/check.h"
#include "metadata/topic_name.h"

/* The sessions of all clients, or of all followers. */
struct pool {
    struct map owners;
    struct list lru; /* least recently used first */
    int n, slots;
    size_t bytes, bytes_max, owner_bytes_max;
};

/* A user who has sessions in a pool. */
struct fetch_owner {
    struct pool *pool;
    struct slice name;
    int n;
    size_t bytes;
};

struct fetch_sessions {
    struct heap *heap;
    uint64_t seed;
    int64_t eviction_ms;
    struct map by_id;
    struct pool clients, followers;
};

static void pool_init(struct fetch_sessions *s, struct pool *p, int slots, size_t bytes_max,
                      size_t owner_bytes_max)
{
    *p = (struct pool){.slots = slots, .bytes_max = bytes_max, .owner_bytes_max = owner_bytes_max};
    map_init(&p->owners, s->heap, s->seed);
    list_init(&p->lru);
}

struct fetch_sessions *fetch_sessions_new(struct heap *h, uint64_t seed, int loops, int slots,
                                          size_t clients_bytes, int64_t eviction_ms)
{
    struct fetch_sessions *s = heap_alloc(h, sizeof(*s));

    s->heap = h;
    s->seed = seed;
    s->eviction_ms = eviction_ms;
    map_init(&s->by_id, h, seed);
    pool_init(s, &s->clients, (slots + loops - 1) / loops, clients_bytes, clients_bytes / 2);
    pool_init(s, &s->followers, slots, FETCH_FOLLOWERS_BYTES, FETCH_FOLLOWERS_BYTES);
    return s;
}

static struct pool *pool_for_user(struct fetch_sessions *s, struct fetch_user user)
{
    return user.follower ? &s->followers : &s->clients;
}

static void set_session_bytes(struct fetch_session *session, size_t bytes)
{
    struct fetch_owner *o = session->owner;

    o->bytes = o->bytes - session->bytes + bytes;
    o->pool->bytes = o->pool->bytes - session->bytes + bytes;
    session->bytes = bytes;
}

/* A map keeps its size when partitions are forgotten, so its capacity is counted. */
static size_t session_bytes(const struct fetch_session *session)
{
    const struct map *m = &session->partitions;

    return sizeof(*session) + sizeof(*session->owner) + session->owner->name.len + session->requested_bytes +
           m->rows_capacity * sizeof(*m->rows) + (m->index_mask + 1) * sizeof(*m->index);
}

static struct slice id_key(const int32_t *id)
{
    return slice_of(id, sizeof(*id));
}

static void free_partition(struct fetch_sessions *s, struct fetch_session *session,
                           struct requested_partition *w)
{
    map_remove(&session->partitions, w->key);
    list_remove(&w->link);
    session->requested_bytes -= sizeof(*w) + w->key.len;
    heap_free(s->heap, w);
}

static void session_free(struct fetch_sessions *s, struct fetch_session *session)
{
    struct fetch_owner *o = session->owner;

    ASSERT(!session->busy);
    list_take(&session->order, &session->idle);
    list_each_safe (it, &session->order)
        free_partition(s, session, container_of(it, struct requested_partition, link));
    map_drop(&session->partitions);
    map_remove(&s->by_id, id_key(&session->id));
    list_remove(&session->lru);
    set_session_bytes(session, 0);
    heap_free(s->heap, session);
    o->pool->n--;
    if (--o->n > 0)
        return;
    map_remove(&o->pool->owners, o->name);
    heap_free(s->heap, o);
}

void fetch_sessions_drop(struct fetch_sessions *s)
{
    map_each (struct fetch_session, session, &s->by_id) {
        session->busy = false;
        session_free(s, session);
    }
    map_drop(&s->clients.owners);
    map_drop(&s->followers.owners);
    map_drop(&s->by_id);
    heap_free(s->heap, s);
}

int fetch_sessions_count(const struct fetch_sessions *s)
{
    return (int)s->by_id.count;
}

void requested_partition_init(const struct FetchRequest_FetchTopic *topic,
                              const struct FetchRequest_FetchPartition *p, struct requested_partition *out)
{
    *out = (struct requested_partition){.topic_id = topic->topic_id,
                                        .topic = topic->topic,
                                        .partition = p->partition,
                                        .leader_epoch =
                                            p->current_leader_epoch < 0 ? -1 : p->current_leader_epoch,
                                        .last_fetched_epoch = p->last_fetched_epoch,
                                        .max_bytes = p->partition_max_bytes,
                                        .offset = p->fetch_offset,
                                        .own_start = p->log_start_offset,
                                        .known_hw = p->high_watermark,
                                        .hw = -1,
                                        .log_start = -1};
    list_init(&out->link);
}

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

static void mark_partition_active(struct fetch_session *session, struct requested_partition *w)
{
    if (!w->idle)
        return;
    w->idle = false;
    list_remove(&w->link);
    list_add(&session->order, &w->link);
}

void fetch_session_set_idle(struct fetch_session *session, struct requested_partition *w)
{
    w->idle = true;
    list_remove(&w->link);
    list_add(&session->idle, &w->link);
}

struct requested_partition *fetch_session_wake(struct fetch_session *session, struct uuid topic_id,
                                               int32_t partition)
{
    uint8_t buf[sizeof(topic_id.b) + sizeof(partition)];
    struct requested_partition *w =
        map_get(&session->partitions, partition_key(buf, true, topic_id, SLICE_NULL, partition));

    if (!w || !w->idle)
        return NULL;
    mark_partition_active(session, w);
    return w;
}

void fetch_session_wake_all(struct fetch_session *session, int64_t now_ms)
{
    list_each_safe (it, &session->idle)
        mark_partition_active(session, container_of(it, struct requested_partition, link));
    session->all_active_ms = now_ms;
}

/* Adds or updates a partition of the session. A name that is too long for a topic isn't stored. */
static void put_partition(struct fetch_sessions *s, struct fetch_session *session,
                          const struct FetchRequest_FetchTopic *t,
                          const struct FetchRequest_FetchPartition *p)
{
    uint8_t buf[TOPIC_NAME_MAX + sizeof(int32_t)];
    struct requested_partition now, *w;
    struct slice key;

    if (t->topic.len > TOPIC_NAME_MAX)
        return;
    requested_partition_init(t, p, &now);
    key = partition_key(buf, session->by_id, now.topic_id, now.topic, now.partition);
    w = map_get(&session->partitions, key);
    if (!w) {
        w = heap_alloc(s->heap, sizeof(*w) + key.len);
        *w = now;
        w->key = slice_of(w + 1, key.len);
        memcpy(w->key.p, key.p, key.len);
        w->topic = slice_of(w->key.p, session->by_id ? 0 : now.topic.len);
        list_init(&w->link);
        list_add(&session->order, &w->link);
        map_put(&session->partitions, w->key, w);
        session->requested_bytes += sizeof(*w) + key.len;
        return;
    }
    mark_partition_active(session, w);
    w->leader_epoch = now.leader_epoch;
    w->last_fetched_epoch = now.last_fetched_epoch;
    w->max_bytes = now.max_bytes;
    w->offset = now.offset;
    w->own_start = now.own_start;
    w->known_hw = now.known_hw;
}

static void put_request_partitions(struct fetch_sessions *s, struct fetch_session *session,
                                   const struct FetchRequest *in)
{
    for (int32_t i = 0; i < in->topics.n; i++)
        for (int32_t j = 0; j < in->topics.v[i].partitions.n; j++)
            put_partition(s, session, &in->topics.v[i], &in->topics.v[i].partitions.v[j]);
}

static void remove_forgotten_partitions(struct fetch_sessions *s, struct fetch_session *session,
                                        const struct FetchRequest *in)
{
    uint8_t buf[TOPIC_NAME_MAX + sizeof(int32_t)];

    for (int32_t i = 0; i < in->forgotten_topics_data.n; i++) {
        const struct FetchRequest_ForgottenTopic *t = &in->forgotten_topics_data.v[i];
        if (t->topic.len > TOPIC_NAME_MAX)
            continue;
        for (int32_t j = 0; j < t->partitions.n; j++) {
            struct slice key = partition_key(buf, session->by_id, t->topic_id, t->topic, t->partitions.v[j]);
            struct requested_partition *w = map_get(&session->partitions, key);
            if (w)
                free_partition(s, session, w);
        }
    }
}

/* The memory for the request's partitions if all are new to the session. A map has capacity for twice its rows. */
static size_t session_bytes_needed(const struct FetchRequest *in)
{
    const size_t each = sizeof(struct requested_partition) + sizeof(struct uuid) + sizeof(int32_t) +
                        2 * (sizeof(struct map_row) + 2 * sizeof(uint32_t));
    size_t bytes = 0;

    for (int32_t i = 0; i < in->topics.n; i++)
        bytes += (size_t)in->topics.v[i].partitions.n * (each + in->topics.v[i].topic.len);
    return bytes;
}

static bool pool_has_capacity(const struct pool *p, int slots, size_t bytes)
{
    return p->n + slots <= p->slots && p->bytes + bytes <= p->bytes_max;
}

static bool user_has_capacity(const struct pool *p, struct slice user, size_t bytes)
{
    const struct fetch_owner *o = map_get(&p->owners, user);

    return (o ? o->bytes : 0) + bytes <= p->owner_bytes_max;
}

/* Makes space for `slots` more sessions and `bytes` more bytes. If necessary, evicts sessions that have been idle for eviction_ms. */
static bool make_capacity(struct fetch_sessions *s, struct fetch_user user, int slots, size_t bytes,
                          int64_t now_ms)
{
    struct pool *p = pool_for_user(s, user);

    list_each_safe (it, &p->lru) {
        struct fetch_session *old = container_of(it, struct fetch_session, lru);

        if (now_ms - old->used_ms <= s->eviction_ms)
            break;
        bool must_evict = user_has_capacity(p, user.name, bytes) ? !pool_has_capacity(p, slots, bytes)
                                                                 : slice_eq(old->owner->name, user.name);
        if (must_evict && !old->busy)
            session_free(s, old);
    }
    return pool_has_capacity(p, slots, bytes) && user_has_capacity(p, user.name, bytes);
}

/* Returns NULL if there is no such session, or it belongs to another user. */
static struct fetch_session *session_find(struct fetch_sessions *s, struct fetch_user user, int32_t id)
{
    struct fetch_session *session = map_get(&s->by_id, id_key(&id));

    return session && session->owner->pool == pool_for_user(s, user) &&
                   slice_eq(session->owner->name, user.name)
               ? session
               : NULL;
}

static struct fetch_owner *find_or_add_owner(struct fetch_sessions *s, struct fetch_user user)
{
    struct pool *p = pool_for_user(s, user);
    struct fetch_owner *o = map_get(&p->owners, user.name);

    if (o)
        return o;
    o = heap_alloc(s->heap, sizeof(*o) + user.name.len);
    o->pool = p;
    o->name = slice_of(o + 1, user.name.len);
    memcpy(o->name.p, user.name.p, user.name.len);
    map_put(&p->owners, o->name, o);
    return o;
}

static struct fetch_session *session_new(struct fetch_sessions *s, struct fetch_owner *owner, int32_t id,
                                         bool by_id, int64_t now_ms)
{
    struct fetch_session *session = heap_alloc(s->heap, sizeof(*session));

    owner->n++;
    owner->pool->n++;
    session->owner = owner;
    session->id = id;
    session->epoch = 1;
    session->by_id = by_id;
    session->used_ms = now_ms;
    list_init(&session->order);
    list_init(&session->idle);
    list_init(&session->lru);
    map_init(&session->partitions, s->heap, s->seed);
    map_put(&s->by_id, id_key(&session->id), session);
    list_add(&owner->pool->lru, &session->lru);
    return session;
}

static enum err replace_session(struct fetch_sessions *s, struct fetch_user user,
                                const struct FetchRequest *in, int version, int32_t new_id, int64_t now_ms,
                                struct fetch_session **out)
{
    struct fetch_session *old = session_find(s, user, in->session_id);
    size_t bytes = session_bytes_needed(in);

    if (old && !old->busy)
        session_free(s, old);
    if (in->session_epoch == FETCH_SESSION_FINAL || bytes == 0 || !make_capacity(s, user, 1, bytes, now_ms) ||
        map_get(&s->by_id, id_key(&new_id)))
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
    struct fetch_session *session;

    *out = NULL;
    if (in->session_epoch == FETCH_SESSION_FINAL || in->session_epoch == FETCH_SESSION_INITIAL)
        return replace_session(s, user, in, version, new_id, now_ms, out);
    session = session_find(s, user, in->session_id);
    if (!session)
        return E_FETCH_SESSION_ID_NOT_FOUND;
    if (session->epoch != in->session_epoch || session->busy)
        return E_INVALID_FETCH_SESSION_EPOCH;
    if (session->by_id != (version >= 13))
        return E_FETCH_SESSION_TOPIC_ID_ERROR;
    session->used_ms = now_ms;
    list_remove(&session->lru);
    list_add(&session->owner->pool->lru, &session->lru);
    if (!make_capacity(s, user, 0, session_bytes_needed(in), now_ms)) {
        session_free(s, session);
        return E_FETCH_SESSION_ID_NOT_FOUND;
    }
    remove_forgotten_partitions(s, session, in);
    put_request_partitions(s, session, in);
    set_session_bytes(session, session_bytes(session));
    session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
    session->busy = true;
    *out = session;
    return E_OK;
}

void fetch_session_close(struct fetch_sessions *s, struct fetch_session *session)
{
    ASSERT(session->busy);
    session->busy = false;
    if (session->partitions.count == 0)
        session_free(s, session);
}

bool fetch_session_must_send(struct fetch_session *session, struct requested_partition *w, int16_t error,
                             int64_t hw, int64_t log_start, bool has_records, bool diverging)
{
    bool changed = !session || !w->reported || error != 0 || has_records || diverging || w->hw != hw ||
                   w->log_start != log_start;

    w->hw = hw;
    w->log_start = log_start;
    w->reported = error == 0; /* an error is repeated in the next response */
    if (session && has_records) {
        list_remove(&w->link);
        list_add(&session->order, &w->link);
    }
    return changed;
}
