#include "broker/partition/scatter.h"
#include "base/check.h"

enum { STEP_NS = 2000000 };

struct scatter *scatter_new(struct request *r, void (*each)(struct lane *, struct scatter_item *),
                            void (*visit)(struct lane *), void (*done)(struct scatter *))
{
    const struct disk_loops *disks = r->net->node->disks;
    struct scatter *s = arena_alloc(&r->arena, sizeof(*s));

    s->request = r;
    s->sender = r->conn;
    s->each = each;
    s->visit = visit;
    s->done = done;
    s->n_lanes = disks->n;
    s->lanes = arena_alloc(&r->arena, (size_t)disks->n * sizeof(*s->lanes));
    for (int i = 0; i < disks->n; i++) {
        s->lanes[i].scatter = s;
        s->lanes[i].disk = disks->v[i];
        list_init(&s->lanes[i].commit);
        list_init(&s->lanes[i].link);
        arena_init(&s->lanes[i].arena, r->arena.heap, SIZE_MAX);
        s->lanes[i].arena.allowance = r->arena.allowance;
    }
    return s;
}

void scatter_aim(struct scatter_item *item, const struct image_topic *topic)
{
    item->topic_id = topic->id;
    item->key = disk_key(topic->name, item->partition);
}

void lane_add(struct lane *lane, struct scatter_item *item)
{
    item->next = NULL;
    if (lane->last)
        lane->last->next = item;
    else
        lane->first = item;
    lane->last = item;
    lane->wanted = true;
}

void scatter_add(struct scatter *s, struct scatter_item *item)
{
    ASSERT(s->pending == 0);
    lane_add(&s->lanes[disk_of(s->request->net->node, item->key)->index], item);
}

/* ---- on the DISK loop ---- */

/* The first lane in long_lanes that came on this connection. */
static struct lane *long_lane_of(struct disk_loop *disk, const void *sender)
{
    list_each (it, &disk->long_lanes)
        if (container_of(it, struct lane, link)->scatter->sender == sender)
            return container_of(it, struct lane, link);
    return NULL;
}

static void lane_step(struct msg *msg)
{
    struct lane *lane = container_of(msg, struct lane, msg), *behind;
    const struct scatter *s = lane->scatter;
    int64_t until =
        s->each && lane->current && lane->current->next ? loop_spent(lane->disk->loop) + STEP_NS : 0;
    struct scatter_item *item;

    while (s->each && (item = lane->current)) {
        lane->current = item->next;
        if (allowance_exceeded(lane->arena.allowance))
            item->err = E_NOMEM;
        else
            s->each(lane, item);
        if (lane->current && loop_spent(lane->disk->loop) > until) {
            if (list_empty(&lane->link))
                list_add(&lane->disk->long_lanes, &lane->link);
            loop_post(lane->disk->loop, msg, msg->run);
            return;
        }
    }
    if (!list_empty(&lane->link)) {
        list_remove(&lane->link);
        if ((behind = long_lane_of(lane->disk, s->sender)))
            loop_post(lane->disk->loop, &behind->msg, behind->msg.run);
    }
    s->visit(lane);
}

static void lane_arrived(struct msg *msg)
{
    struct lane *lane = container_of(msg, struct lane, msg);

    lane->current = lane->first;
    lane->holds = 1;
    msg->run = lane_step;
    if (long_lane_of(lane->disk, lane->scatter->sender))
        list_add(&lane->disk->long_lanes, &lane->link);
    else
        lane_step(msg);
}

/* ---- on the NET loop ---- */

static bool has_failed(const struct scatter *s)
{
    return !s->must_finish && allowance_exceeded(s->request->arena.allowance);
}

/* May end the request. */
static void scatter_end(struct scatter *s)
{
    for (int i = 0; i < s->n_lanes; i++)
        if (s->lanes[i].arena.chunks)
            arena_take(&s->request->arena, &s->lanes[i].arena);
    if (has_failed(s))
        request_reply(s->request);
    else
        s->done(s);
}

static void lane_answered(struct msg *msg)
{
    struct scatter *s = container_of(msg, struct lane, msg)->scatter;

    ASSERT(s->pending > 0);
    if (--s->pending == 0)
        scatter_end(s);
}

static void nothing_visited(struct msg *msg)
{
    scatter_end(container_of(msg, struct scatter, empty));
}

void scatter_go_all(struct scatter *s)
{
    for (int i = 0; i < s->n_lanes; i++)
        s->lanes[i].wanted = true;
    scatter_go(s);
}

void scatter_go(struct scatter *s)
{
    ASSERT(s->pending == 0);
    for (int i = 0; i < s->n_lanes; i++)
        s->pending += s->lanes[i].wanted;
    if (s->pending == 0 || has_failed(s)) {
        s->pending = 0;
        loop_post(s->request->net->loop, &s->empty, nothing_visited);
        return;
    }
    for (int i = 0; i < s->n_lanes; i++) {
        if (!s->lanes[i].wanted)
            continue;
        loop_post(s->lanes[i].disk->loop, &s->lanes[i].msg, lane_arrived);
    }
}

/* ---- from the DISK loop ---- */

void lane_answer(struct lane *lane)
{
    loop_post(lane->scatter->request->net->loop, &lane->msg, lane_answered);
}

void lane_hold(struct lane *lane)
{
    lane->holds++;
}

void lane_release(struct lane *lane)
{
    ASSERT(lane->holds > 0);
    if (--lane->holds == 0)
        lane_answer(lane);
}

void lane_answer_quietly(struct lane *lane)
{
    loop_post_quietly(lane->scatter->request->net->loop, &lane->msg, lane_answered);
}
