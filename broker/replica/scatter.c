#include "broker/replica/scatter.h"
#include "base/call.h"
#include "base/check.h"

enum { STEP_NS = 2 * NS_PER_MS };

struct scatter *scatter_new(struct request *r, void (*each)(struct shard *, struct scatter_item *),
                            void (*pass)(struct shard *), void (*done)(struct scatter *))
{
    const struct disk_loops *disks = r->net->node->disks;
    struct scatter *s = arena_alloc(&r->arena, sizeof(*s));

    s->request = r;
    s->sender =
        r->conn ? (const void *)r->conn : r; /* a request without a connection isn't ordered with others */
    s->each = each;
    s->pass = pass;
    s->done = done;
    s->n_shards = disks->n;
    s->shards = arena_alloc(&r->arena, (size_t)disks->n * sizeof(*s->shards));
    for (int i = 0; i < disks->n; i++) {
        s->shards[i].scatter = s;
        s->shards[i].disk = disks->v[i];
        list_init(&s->shards[i].link);
        arena_init(&s->shards[i].arena, r->arena.heap, SIZE_MAX);
        s->shards[i].arena.allowance = r->arena.allowance;
    }
    return s;
}

void scatter_set_destination(const struct request *r, struct scatter_item *item,
                             const struct image_topic *topic)
{
    item->id.topic_id = topic->id;
    item->disk = partition_loop(r->net->node, topic->name, item->id.index);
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
    shard_add(&s->shards[item->disk->index], item);
}

/* ---- on the DISK loop ---- */

/* The first shard in long_shards that came on this connection. */
static struct shard *find_long_shard(struct disk_loop *disk, const void *sender)
{
    list_each (it, &disk->long_shards)
        if (container_of(it, struct shard, link)->scatter->sender == sender)
            return container_of(it, struct shard, link);
    return NULL;
}

static void process_shard_items(struct msg *call)
{
    struct shard *shard = container_of(call, struct shard, call), *behind;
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
            loop_post(shard->disk->loop, call, process_shard_items);
            return;
        }
    }
    if (!list_empty(&shard->link)) {
        list_remove(&shard->link);
        if ((behind = find_long_shard(shard->disk, s->sender)))
            loop_post(shard->disk->loop, &behind->call, process_shard_items);
    }
    s->pass(shard);
}

static void on_shard_arrived(struct msg *call)
{
    struct shard *shard = container_of(call, struct shard, call);

    shard->current = shard->first;
    shard->holds = 1;
    if (find_long_shard(shard->disk, shard->scatter->sender))
        list_add(&shard->disk->long_shards, &shard->link);
    else
        process_shard_items(call);
}

/* ---- on the NET loop ---- */

static bool is_out_of_memory(const struct scatter *s)
{
    return !s->must_finish && allowance_exceeded(s->request->arena.allowance);
}

/* May end the request. */
static void scatter_end(struct scatter *s)
{
    for (int i = 0; i < s->n_shards; i++)
        if (s->shards[i].arena.chunks)
            arena_take(&s->request->arena, &s->shards[i].arena);
    if (is_out_of_memory(s))
        request_respond(s->request);
    else
        s->done(s);
}

static void on_shard_returned(struct msg *call)
{
    struct scatter *s = container_of(call, struct shard, call)->scatter;

    ASSERT(s->pending > 0);
    if (--s->pending == 0)
        scatter_end(s);
}

static void end_empty_scatter(struct msg *msg)
{
    scatter_end(container_of(msg, struct scatter, empty));
}

void scatter_send_to_all(struct scatter *s)
{
    for (int i = 0; i < s->n_shards; i++)
        s->shards[i].wanted = true;
    scatter_send(s);
}

void scatter_send(struct scatter *s)
{
    ASSERT(s->pending == 0);
    for (int i = 0; i < s->n_shards; i++)
        s->pending += s->shards[i].wanted;
    if (s->pending == 0 || is_out_of_memory(s)) {
        s->pending = 0;
        loop_post(s->request->net->loop, &s->empty, end_empty_scatter);
        return;
    }
    for (struct shard *shard = s->shards; shard < s->shards + s->n_shards; shard++)
        if (shard->wanted)
            loop_call(s->request->net->loop, shard->disk->loop, &shard->call, on_shard_arrived,
                      on_shard_returned);
}

/* ---- from the DISK loop ---- */

void shard_return(struct shard *shard)
{
    loop_return(&shard->call);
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
    loop_return_quietly(&shard->call);
}
