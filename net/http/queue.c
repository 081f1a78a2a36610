#include "net/http/queue.h"

enum { SAMPLE_MS = 250 }; /* how often a request with a turn is checked for a slow client */

struct queue_user {
    struct slice name;
    int n_turns, n_waiting;
    struct list waiting, running;
};

static struct queue_user *find_or_add_user(struct http_queue *q, struct slice name)
{
    struct queue_user *u = map_get(&q->users, name);

    if (u)
        return u;
    u = heap_alloc(q->users.heap, sizeof(*u) + name.len);
    u->name = slice_copy_to(u + 1, name);
    list_init(&u->waiting);
    list_init(&u->running);
    map_put(&q->users, u->name, u);
    return u;
}

static void remove_user_if_idle(struct http_queue *q, struct queue_user *u)
{
    if (u->n_turns == 0 && u->n_waiting == 0)
        heap_free(q->users.heap, map_remove(&q->users, u->name));
}

static bool have_same_name(const struct http_turn *a, const struct http_turn *b)
{
    return a->name.p && b->name.p && slice_eq(a->name, b->name);
}

static bool is_name_running(const struct http_turn *t)
{
    list_each (it, &t->user->running)
        if (have_same_name(t, container_of(it, struct http_turn, running)))
            return true;
    return false;
}

/* Returns the user's first waiting request that rule 5 of queue.h lets begin, or NULL. */
static struct http_turn *find_next_request(const struct queue_user *u)
{
    list_each (it, &u->waiting)
        if (!is_name_running(container_of(it, struct http_turn, link)))
            return container_of(it, struct http_turn, link);
    return NULL;
}

/* Gives the request a turn if rule 1 of queue.h allows that. */
static bool take_turn(struct http_queue *q, struct http_turn *t)
{
    struct queue_user *u = t->user;

    if (q->has_stopped || 3 * u->n_turns >= q->free_turns)
        return false;
    list_add(&u->running, &t->running);
    u->n_turns++;
    q->free_turns--;
    return true;
}

/* Returns the waiting user who holds the fewest turns, or NULL. Among equals, that is the least recently
 * served user. */
static struct queue_user *find_next_user(const struct http_queue *q)
{
    struct queue_user *next = NULL;

    map_each (struct queue_user, u, &q->users)
        if ((!next || u->n_turns < next->n_turns) && find_next_request(u))
            next = u;
    return next;
}

/* Samples whether the request is waiting for its client, and applies rule 4 of queue.h. */
static void close_if_slow(struct timer *timer)
{
    struct http_turn *t = container_of(timer, struct http_turn, timer);

    timer_set(t->queue->loop, timer, loop_now(t->queue->loop) + SAMPLE_MS * NS_PER_MS);
    if (!http_waits_for_client(t->request))
        return;
    const struct queue_user *next = find_next_user(t->queue);

    t->slow_ms += SAMPLE_MS;
    if (t->slow_ms >= HTTP_SLOW_MS && next && (next->n_turns == 0 || t->queue->mixes_clients))
        http_abort(t->request);
}

static void begin_turn(struct http_turn *t)
{
    t->timer = (struct timer){.fire = close_if_slow};
    timer_set(t->queue->loop, &t->timer, loop_now(t->queue->loop) + SAMPLE_MS * NS_PER_MS);
    t->begin(t);
}

/* Takes a request out of the waiting list. The request goes on in on_timer(), so that no callback runs inside
 * the caller. */
static void end_wait(struct http_turn *t)
{
    list_remove(&t->link);
    t->user->n_waiting--;
    t->queue->free_places++;
    timer_set(t->queue->loop, &t->timer, loop_now(t->queue->loop));
}

static void refuse_turn(struct http_turn *t)
{
    end_wait(t);
    remove_user_if_idle(t->queue, t->user);
    t->user = NULL;
}

/* If the request still waits, its time is up. Otherwise end_wait() has set the timer, and the request has got
 * a turn if it still has a user, or else is refused. */
static void on_timer(struct timer *timer)
{
    struct http_turn *t = container_of(timer, struct http_turn, timer);

    if (!list_empty(&t->link))
        refuse_turn(t);
    else if (t->user)
        begin_turn(t);
    else if (t->refuse)
        t->refuse(t);
    else
        http_respond_text(t->request, 503, "Too many requests are waiting. Try again.\n");
}

/* Returns the newest waiting request of the user's name with the most waiting requests. */
static struct http_turn *find_surplus_request(const struct queue_user *u)
{
    struct http_turn *surplus = NULL;

    list_each (it, &u->waiting) {
        struct http_turn *t = container_of(it, struct http_turn, link);

        if (!surplus || t->n_ahead >= surplus->n_ahead)
            surplus = t;
    }
    return surplus;
}

void http_queue_add(struct http_queue *q, struct slice user, struct http_turn *t)
{
    struct queue_user *u = find_or_add_user(q, user);

    t->queue = q;
    t->user = u;
    if (!is_name_running(t) && !find_next_request(u) && take_turn(q, t)) {
        begin_turn(t);
        return;
    }
    t->n_ahead = 0;
    list_each (it, &u->waiting)
        t->n_ahead += have_same_name(t, container_of(it, struct http_turn, link));
    list_add(&u->waiting, &t->link);
    u->n_waiting++;
    t->timer = (struct timer){.fire = on_timer};
    timer_set(q->loop, &t->timer, loop_now(q->loop) + HTTP_QUEUE_MS * NS_PER_MS);
    if (--q->free_places >= 0 && !q->has_stopped)
        return;
    /* Too many requests wait, or the queue has stopped: rule 2 of queue.h. */
    map_each (struct queue_user, other, &q->users)
        if (other->n_waiting > u->n_waiting)
            u = other;
    refuse_turn(find_surplus_request(u));
    /* A refused newcomer gets its 503 at once, so that a burst of them doesn't count as busy. */
    if (!t->user && !t->refuse) {
        timer_stop(&t->timer);
        on_timer(&t->timer);
    }
}

/* Moves the waiting requests with the name of `t` behind those of the user's other names. */
static void send_name_to_back(const struct http_turn *t)
{
    struct list *waiting = &t->user->waiting, *it = waiting->next;

    for (int n = t->name.p ? t->user->n_waiting : 0; n > 0; n--) {
        struct http_turn *other = container_of(it, struct http_turn, link);

        it = it->next;
        if (have_same_name(t, other)) {
            list_remove(&other->link);
            list_add(waiting, &other->link);
        }
    }
}

void http_turn_end(struct http_turn *t)
{
    struct http_queue *q = t->queue;

    timer_stop(&t->timer);
    q->free_turns++;
    t->user->n_turns--;
    list_remove(&t->running);
    send_name_to_back(t);
    remove_user_if_idle(q, t->user);
    for (struct queue_user *u; (u = find_next_user(q));) {
        struct http_turn *next = find_next_request(u);

        if (!take_turn(q, next))
            break;
        end_wait(next);
        /* This moves the user to the map's end, as the most recently served. */
        map_put(&q->users, u->name, map_remove(&q->users, u->name));
    }
}

void http_turn_cancel(struct http_turn *t)
{
    if (!list_empty(&t->link))
        refuse_turn(t);
    if (t->user)
        http_turn_end(t);
    timer_stop(&t->timer);
}

void http_queue_init(struct http_queue *q, struct io *io, struct loop *loop, int turns, int waiting_max)
{
    uint64_t seed;

    *q = (struct http_queue){.loop = loop, .free_turns = turns, .free_places = waiting_max};
    io_random(io, &seed, sizeof(seed));
    map_init(&q->users, io_heap(io), seed);
}

void http_queue_stop(struct http_queue *q)
{
    q->has_stopped = true;
    map_each (struct queue_user, u, &q->users)
        for (int n = u->n_waiting; n > 0; n--) /* The last refusal may free the user. */
            refuse_turn(container_of(u->waiting.prev, struct http_turn, link));
}

void http_queue_drop(struct http_queue *q)
{
    map_drop(&q->users);
}
