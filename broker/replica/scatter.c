#include "broker/replica/scatter.h"
#include "base/check.h"

enum { STEP_NS = 2000000 };

struct scatter *scatter_new(struct request *r, void (*each)(struct shard *, struct scatter_item *),
                            void (*pass)(struct shard *), void (*done)(struct scatter *))
{
    const struct disk_loops *disks = r->net->node->disks;
    struct scatter *s = arena_alloc(&r->arena, sizeof(*s));

    s->request = r;
    s->sender = r->conn ? (const void *)r->conn : r; /* without a connection it waits behind no other */
    s->each = each;
    s->pass = pass;
    s->done = done;
    s->n_shards = disks->n;
    s->shards = arena_alloc(&r->arena, (size_t)disks->n * sizeof(*s->shards));
    for (int i = 0; i < disks->n; i++) {
        s->shards[i].scatter = s;
        s->shards[i].disk = disks->v[i];
        list_init(&s->shards[i].commit);
        list_init(&s->shards[i].link);
        arena_init(&s->shards[i].arena, r->arena.heap, SIZE_MAX);
        s->shards[i].arena.allowance = r->arena.allowance;
    }
    return s;
}

void scatter_aim(struct scatter_item *item, const struct image_topic *topic)
{
    item->topic_id = topic->id;
    item->key = disk_key(topic->name, item->partition);
}

void shard_add(struct shard *shard, struct scatter_item *item)
{
    item->next = NULL;
    if (shard->last)
        shard->last->next = item;
    else
        shard->first = item;
    shard->last = item;
    shard->wanted = true;
}

void scatter_add(struct scatter *s, struct scatter_item *item)
{
    ASSERT(s->pending == 0);
    shard_add(&s->shards[disk_of(s->request->net->node, item->key)->index], item);
}

/* ---- on the DISK loop ---- */

/* The first shard in long_shards that came on this connection. */
static struct shard *long_shard_of(struct disk_loop *disk, const void *sender)
{
    list_each (it, &disk->long_shards)
        if (container_of(it, struct shard, link)->scatter->sender == sender)
            return container_of(it, struct shard, link);
    return NULL;
}

static void shard_step(struct msg *msg)
{
    struct shard *shard = container_of(msg, struct shard, msg), *behind;
    const struct scatter *s = shard->scatter;
    int64_t until =
        s->each && shard->current && shard->current->next ? loop_spent(shard->disk->loop) + STEP_NS : 0;
    struct scatter_item *item;

    while (s->each && (item = shard->current)) {
        shard->current = item->next;
        if (allowance_exceeded(shard->arena.allowance))
            item->err = E_NOMEM;
        else
            s->each(shard, item);
        if (shard->current && loop_spent(shard->disk->loop) > until) {
            if (list_empty(&shard->link))
                list_add(&shard->disk->long_shards, &shard->link);
            loop_post(shard->disk->loop, msg, msg->run);
            return;
        }
    }
    if (!list_empty(&shard->link)) {
        list_remove(&shard->link);
        if ((behind = long_shard_of(shard->disk, s->sender)))
            loop_post(shard->disk->loop, &behind->msg, behind->msg.run);
    }
    s->pass(shard);
}

static void shard_arrived(struct msg *msg)
{
    struct shard *shard = container_of(msg, struct shard, msg);

    shard->current = shard->first;
    shard->holds = 1;
    msg->run = shard_step;
    if (long_shard_of(shard->disk, shard->scatter->sender))
        list_add(&shard->disk->long_shards, &shard->link);
    else
        shard_step(msg);
}

/* ---- on the NET loop ---- */

static bool has_failed(const struct scatter *s)
{
    return !s->must_finish && allowance_exceeded(s->request->arena.allowance);
}

/* May end the request. */
static void scatter_end(struct scatter *s)
{
    for (int i = 0; i < s->n_shards; i++)
        if (s->shards[i].arena.chunks)
            arena_take(&s->request->arena, &s->shards[i].arena);
    if (has_failed(s))
        request_reply(s->request);
    else
        s->done(s);
}

static void shard_returned(struct msg *msg)
{
    struct scatter *s = container_of(msg, struct shard, msg)->scatter;

    ASSERT(s->pending > 0);
    if (--s->pending == 0)
        scatter_end(s);
}

static void no_shards(struct msg *msg)
{
    scatter_end(container_of(msg, struct scatter, empty));
}

void scatter_go_all(struct scatter *s)
{
    for (int i = 0; i < s->n_shards; i++)
        s->shards[i].wanted = true;
    scatter_go(s);
}

void scatter_go(struct scatter *s)
{
    ASSERT(s->pending == 0);
    for (int i = 0; i < s->n_shards; i++)
        s->pending += s->shards[i].wanted;
    if (s->pending == 0 || has_failed(s)) {
        s->pending = 0;
        loop_post(s->request->net->loop, &s->empty, no_shards);
        return;
    }
    for (int i = 0; i < s->n_shards; i++) {
        if (!s->shards[i].wanted)
            continue;
        loop_post(s->shards[i].disk->loop, &s->shards[i].msg, shard_arrived);
    }
}

/* ---- from the DISK loop ---- */

void shard_return(struct shard *shard)
{
    loop_post(shard->scatter->request->net->loop, &shard->msg, shard_returned);
}

void shard_hold(struct shard *shard)
{
    shard->holds++;
}

void shard_release(struct shard *shard)
{
    ASSERT(shard->holds > 0);
    if (--shard->holds == 0)
        shard_return(shard);
}

void shard_return_quietly(struct shard *shard)
{
    loop_post_quietly(shard->scatter->request->net->loop, &shard->msg, shard_returned);
}
