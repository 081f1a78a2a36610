#include "broker/services/share/leader/share_session.h"
#include "broker/services/share/leader/shares_internal.h"
#include <stdlib.h>

/* A session may have partitions that don't exist, because this broker's metadata may lag. But it can't fill
 * the memory with them. */
enum { UNKNOWN_PARTITIONS_MAX = 1000 };
enum { FEW_SESSIONS = 32 }; /* from this number on, a user must leave room for others: see has_room() */

struct share_session {
    struct shares *home;
    struct slice key; /* see make_key() */
    struct account *user;
    struct heap *heap;         /* charged to the user */
    atomic_int *user_sessions; /* the node's count of this user's sessions */
    size_t group_id_len;       /* the key begins with the group id */
    uint64_t holder;           /* identifies the session in the locks of its records */
    int32_t next_epoch;
    /* The connection that has opened the session. The pointer is only compared, and never followed. */
    const struct conn_binding *connection;
    struct partition_ids partitions;
    /* While the session ends: the message that visits each loop, the call to return, and the current loop. */
    struct msg release, *ended;
    int at_loop;
};

int partition_id_compare(const void *a, const void *b)
{
    const struct partition_id *x = a;
    const struct partition_id *y = b;
    int order = memcmp(&x->topic_id, &y->topic_id, sizeof(x->topic_id));

    return order ? order : (x->index > y->index) - (x->index < y->index);
}

static struct session_counts *node_sessions(const struct shares *all)
{
    return &all->owner->node->serving->v[0]->shares->node_sessions;
}

/* ---- ending ---- */

/* Releases an ended session's records on one loop. Its partitions may belong to any loop, so the session goes
 * from loop to loop, and the last loop frees it. */
static void release_records(struct msg *msg)
{
    struct share_session *s = container_of(msg, struct share_session, release);
    const struct serving_loops *loops = s->home->owner->node->serving;
    struct heap *heap = s->heap;
    struct account *user = s->user;
    struct msg *ended = s->ended;

    if (s->partitions.n > 0)
        share_partitions_release(loops->v[s->at_loop]->shares, slice_of(s->key.p, s->group_id_len), s->holder,
                                 s->partitions.v, s->partitions.n);
    if (++s->at_loop < loops->n) {
        loop_post(loops->v[s->at_loop]->loop, msg, release_records);
        return;
    }
    vector_drop(heap, &s->partitions);
    heap_free(heap, s->key.p);
    heap_free(heap, s);
    shares_heap_drop(heap, user);
    loop_return(ended);
}

/* Removes the session, and returns `call` once its records are released on all loops. */
static void end_session(struct share_session *s, struct msg *call)
{
    map_remove(&s->home->sessions, s->key);
    atomic_fetch_sub(&node_sessions(s->home)->total, 1);
    atomic_fetch_sub(s->user_sessions, 1);
    s->ended = call;
    loop_post(s->home->owner->node->serving->v[0]->loop, &s->release, release_records);
}

/* Runs on the session's loop. Meanwhile the session may have ended, and another may have its key. */
static void close_session(struct msg *call)
{
    struct share_session_call *c = container_of(call, struct share_session_call, call);
    struct share_session *s = map_get(&c->home->sessions, c->key);

    if (s && s->holder == c->holder)
        end_session(s, call);
    else
        loop_return(call);
}

void share_session_close(struct request *r, struct share_session_call *c, msg_fn done)
{
    loop_call(r->net->loop, c->home->owner->loop, &c->call, close_session, done);
}

/* ---- connections that have opened sessions ---- */

struct share_connection {
    struct conn_binding binding;
    struct serving_loop *owner;
    struct msg call; /* once the connection has closed, this call goes to each loop in turn */
    int at_loop;
};

static void end_sessions_of_connection(struct msg *call)
{
    const struct share_connection *c = container_of(call, struct share_connection, call);
    struct serving_loop *here = c->owner->node->serving->v[c->at_loop];
    struct call_group *g = call_group_new(here->node->heap, here->loop, call);

    map_each (struct share_session, s, &here->shares->sessions)
        if (s->connection == &c->binding)
            end_session(s, call_group_add(g, NULL));
    call_group_close(g);
}

/* Asks the next loop to end the closed connection's sessions, which may live on any loop. After the last
 * loop, frees the connection's struct. */
static void call_next_loop(struct msg *call)
{
    struct share_connection *c = container_of(call, struct share_connection, call);
    struct serving_loop *owner = c->owner;
    const struct serving_loops *loops = owner->node->serving;

    if (++c->at_loop < loops->n) {
        loop_call(owner->loop, loops->v[c->at_loop]->loop, call, end_sessions_of_connection, call_next_loop);
        return;
    }
    heap_free(owner->node->heap, c);
    shares_release(owner->shares);
}

static void on_connection_closed(struct conn_binding *binding)
{
    call_next_loop(&container_of(binding, struct share_connection, binding)->call);
}

/* Arranges that the closing of the request's connection ends the sessions that it has opened. Returns NULL if
 * the request has no connection that could end a session. */
static const struct conn_binding *bind_connection(struct request *r)
{
    if (r->conn && !request_is_bound(r)) {
        struct share_connection *c = heap_alloc(r->net->node->heap, sizeof(*c));

        *c = (struct share_connection){
            .binding.cut = on_connection_closed, .owner = r->net->serving, .at_loop = -1};
        request_bind_connection(r, &c->binding);
        shares_hold(c->owner->shares);
    }
    return request_binding(r, on_connection_closed);
}

/* ---- using ---- */

/* Returns true if group.share.max.share.sessions and the memory limit leave room for the call's user, given
 * the node's `other_sessions`. A user with few sessions may take any free one. A user with many must leave a
 * third of its own number free, so that it can't lock the others out. */
static bool has_room(const struct share_session_call *c, int other_sessions)
{
    const int64_t sessions_max = config_int(c->home->owner->config, C_group_share_max_share_sessions);
    const int own = atomic_load(c->user_sessions);
    const bool has_many = own >= FEW_SESSIONS;
    const int kept_free = has_many ? own / 3 : 0;

    return other_sessions + kept_free < sessions_max &&
           shares_may_grow(c->home, c->user, has_many, c->group_id);
}

static bool ids_contain(const struct partition_ids *ids, const struct partition_id *id)
{
    return ids->n > 0 && bsearch(id, ids->v, (size_t)ids->n, sizeof(*id), partition_id_compare);
}

static int count_unknown_partitions(const struct share_session_call *c)
{
    int n = 0;

    each (partition, c->partitions) {
        const struct partition_id *id = &partition->id;
        const struct image_topic *topic = image_topic_by_id(c->home->owner->image, id->topic_id);

        n += !topic || !image_partition(topic, id->index);
    }
    return n;
}

/* Compares a->v[i] with b->v[k], to merge two sorted lists. A list that has ended sorts last. */
static int merge_order(const struct partition_ids *a, int i, const struct partition_ids *b, int k)
{
    if (i == a->n)
        return 1;
    if (k == b->n)
        return -1;
    return partition_id_compare(&a->v[i], &b->v[k]);
}

/* Merges the call's changes into the session's partitions, and lists the result in c->partitions. Returns
 * false if the partitions are too many. */
static bool update_partitions(struct share_session *s, struct share_session_call *c)
{
    const struct partition_ids *old = &s->partitions;
    const struct partition_ids *added = &c->added;
    /* A request that opens the session names all its partitions, so the old ones are skipped. */
    const int first_old = c->epoch == SHARE_SESSION_OPEN ? old->n : 0;
    bool has_new = false;

    for (int i = first_old, k = 0; i < old->n || k < added->n;) {
        const int order = merge_order(old, i, added, k);
        struct session_partition p = {.id = order > 0 ? added->v[k] : old->v[i], .is_new = order > 0};

        i += order <= 0;
        k += order >= 0;
        has_new |= p.is_new;
        if (!ids_contain(&c->forgotten, &p.id))
            *vector_add(&c->arena, &c->partitions) = p;
    }
    if (has_new && (count_unknown_partitions(c) > UNKNOWN_PARTITIONS_MAX || !has_room(c, 0)))
        return false;
    s->partitions.n = 0;
    each (partition, c->partitions)
        *vector_add(s->heap, &s->partitions) = partition->id;
    return true;
}

/* Opens a session, or returns NULL if there is no room for it. */
static struct share_session *session_new(const struct share_session_call *c)
{
    struct shares *all = c->home;
    /* Count the session first, so that two loops can't both take the last free one. */
    const int other_sessions = atomic_fetch_add(&node_sessions(all)->total, 1);

    if (!has_room(c, other_sessions)) {
        atomic_fetch_sub(&node_sessions(all)->total, 1);
        return NULL;
    }
    struct heap *heap = shares_heap_new(all, c->user);
    struct share_session *s = heap_alloc(heap, sizeof(*s));
    s->heap = heap;
    s->user = c->user;
    s->home = all;
    s->user_sessions = c->user_sessions;
    atomic_fetch_add(s->user_sessions, 1);
    s->key = heap_copy(heap, c->key);
    s->group_id_len = c->group_id.len;
    /* No other session of this process has the same number. */
    s->holder = ++all->sessions_opened * (uint64_t)all->owner->node->serving->n + (uint64_t)all->owner->index;
    map_put(&all->sessions, s->key, s);
    return s;
}

/* Finds the call's session and checks its epoch, or opens the session if the epoch says so. A member that
 * opens its session again keeps its records. */
static enum err find_or_open_session(const struct share_session_call *c, struct share_session **out)
{
    struct share_session *s = map_get(&c->home->sessions, c->key);

    if (c->epoch == SHARE_SESSION_OPEN) {
        if (!c->connection) /* nothing would end the session if its member vanished */
            return E_SHARE_SESSION_LIMIT_REACHED;
        if (!s)
            s = session_new(c);
        if (!s)
            return E_SHARE_SESSION_LIMIT_REACHED;
        s->connection = c->connection;
    } else if (!s) {
        return E_SHARE_SESSION_NOT_FOUND;
    } else if (c->epoch != SHARE_SESSION_CLOSE && c->epoch != s->next_epoch) {
        return E_INVALID_SHARE_SESSION_EPOCH;
    }
    s->next_epoch = c->epoch == INT32_MAX ? 1 : c->epoch + 1;
    *out = s;
    return E_OK;
}

/* The part of share_session_use() that runs on the session's loop. A session with too many partitions is
 * ended. */
static void use_session(struct msg *call)
{
    struct share_session_call *c = container_of(call, struct share_session_call, call);
    struct share_session *s = NULL;

    c->err = find_or_open_session(c, &s);
    if (!c->err && c->fetches && !update_partitions(s, c)) {
        c->err = E_SHARE_SESSION_LIMIT_REACHED;
        end_session(s, call);
        return;
    }
    c->holder = c->err ? 0 : s->holder;
    loop_return(call);
}

/* The key begins with the group id. It includes the user, because member ids are no secret: a user who may
 * not read a topic could otherwise close the sessions of others until their records reach the delivery
 * limit. */
static struct slice make_key(struct request *r, const struct share_session_call *c)
{
    const uint64_t tail[] = {c->member_id.len, map_hash(0, r->principal->name)};
    size_t len = c->group_id.len + c->member_id.len + sizeof(tail);
    uint8_t *key = arena_alloc(&r->arena, len);

    memcpy(key, c->group_id.p, c->group_id.len);
    memcpy(key + c->group_id.len, c->member_id.p, c->member_id.len);
    memcpy(key + len - sizeof(tail), tail, sizeof(tail));
    return slice_of(key, len);
}

void share_session_use(struct request *r, struct share_session_call *c, msg_fn done)
{
    const struct serving_loops *loops = r->net->node->serving;

    c->user = request_account(r);
    c->key = make_key(r, c);
    c->home = loops->v[map_hash(0, c->key) % (uint64_t)loops->n]->shares;
    c->user_sessions = &node_sessions(c->home)->by_user[request_user_hash(r) % SESSION_USERS];
    c->connection = c->epoch == SHARE_SESSION_OPEN ? bind_connection(r) : NULL;
    arena_init(&c->arena, r->arena.heap, SIZE_MAX);
    c->arena.allowance = r->arena.allowance;
    loop_call(r->net->loop, c->home->owner->loop, &c->call, use_session, done);
}
