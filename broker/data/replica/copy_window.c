#include "broker/data/replica/copy_window.h"
#include "base/call.h"
#include "base/check.h"
#include "broker/data/storage/throttle.h"

enum {
    /* A response has a whole batch even if the request asks for less, and max.message.bytes allows this much
     * by default. */
    TURN_BYTES_MIN = 1 << 20,
    /* While the response to one request arrives, the source already reads the records for the other
     * request. */
    TURNS_PER_SHARE = 2
};

struct copy_window {
    struct list sources;
    int n_sources;
    int64_t granted; /* the bytes of all granted turns */
};

/* The turns of one source. The struct exists only while the source has a turn, granted or waiting. */
struct source_turns {
    struct list link;
    struct copy_source source;
    struct list waiting;
    int64_t granted;
};

/* A turn, as the window knows it. The ticket travels to the window's loop, returns when it is granted, and
 * goes there again to be freed. */
struct copy_ticket {
    struct msg call;
    const struct serving_loop *keeper; /* the window's loop */
    struct copy_turn *turn;
    struct copy_source source;
    int32_t wanted;
    int64_t granted;
    struct source_turns *of;
    struct list link;
};

/* ---- on the window's loop ---- */

static int64_t window_bytes(const struct serving_loop *keeper)
{
    return config_int(keeper->config, C_num_replica_fetchers) *
           config_int(keeper->config, C_replica_fetch_response_max_bytes);
}

/* Returns the size of a turn for the ticket, given its source's share of the window. A single serving loop
 * has only one request for a source, so that request may take the whole share. */
static int64_t turn_bytes(const struct copy_ticket *t, int64_t share)
{
    const int64_t most = t->keeper->node->serving->n > 1 ? share / TURNS_PER_SHARE : share;
    const int64_t bytes = min(t->wanted, most);

    return max(bytes, TURN_BYTES_MIN);
}

/* Grants the source's waiting turns, as far as invariants 1 and 2 of copy_window.h allow. */
static void grant_turns_of(struct copy_window *w, struct source_turns *s, int64_t window)
{
    const int64_t share = window / w->n_sources;
    struct copy_ticket *t;

    while ((t = list_first(&s->waiting, struct copy_ticket, link))) {
        const int64_t bytes = turn_bytes(t, share);
        const bool fits = s->granted + bytes <= share && w->granted + bytes <= window;

        if (s->granted > 0 && !fits)
            return;
        list_remove(&t->link);
        t->granted = bytes;
        s->granted += bytes;
        w->granted += bytes;
        loop_return(&t->call);
    }
}

static void grant_turns(const struct serving_loop *keeper)
{
    struct copy_window *w = keeper->node->throttles->copy_window;

    list_each (it, &w->sources)
        grant_turns_of(w, container_of(it, struct source_turns, link), window_bytes(keeper));
}

static struct source_turns *find_or_add_source(struct node *node, struct copy_source source)
{
    struct copy_window *w = node->throttles->copy_window;

    list_each (it, &w->sources) {
        struct source_turns *known = container_of(it, struct source_turns, link);

        if (known->source.broker == source.broker && known->source.is_repair == source.is_repair)
            return known;
    }

    struct source_turns *s = heap_alloc(node->heap, sizeof(*s));

    s->source = source;
    list_init(&s->waiting);
    list_add(&w->sources, &s->link);
    w->n_sources++;
    return s;
}

static void on_turn_asked(struct msg *call);
static void on_turn_granted(struct msg *call);
static void on_turn_ended(struct msg *call);

/* ---- the life of a turn ---- */

void copy_turn_ask(struct copy_turn *turn, const struct serving_loop *owner, struct copy_source source,
                   int32_t bytes, void (*granted)(struct copy_turn *turn))
{
    struct copy_ticket *t = heap_alloc(owner->node->heap, sizeof(*t));

    ASSERT(turn->state == TURN_IDLE);
    *t = (struct copy_ticket){
        .keeper = owner->node->serving->v[0], .turn = turn, .source = source, .wanted = bytes};
    *turn = (struct copy_turn){.state = TURN_WAITING, .ticket = t, .granted = granted};
    loop_call(owner->loop, t->keeper->loop, &t->call, on_turn_asked, on_turn_granted);
}

static void on_turn_asked(struct msg *call)
{
    struct copy_ticket *t = container_of(call, struct copy_ticket, call);

    t->of = find_or_add_source(t->keeper->node, t->source);
    list_add(&t->of->waiting, &t->link);
    grant_turns(t->keeper);
}

static void on_turn_granted(struct msg *call)
{
    const struct copy_ticket *t = container_of(call, struct copy_ticket, call);
    struct copy_turn *turn = t->turn;
    struct msg *awaited = turn->awaited;

    turn->state = TURN_GRANTED;
    turn->bytes = (int32_t)min(t->wanted, t->granted);
    turn->awaited = NULL;
    turn->granted(turn);
    if (awaited)
        loop_return(awaited);
}

void copy_turn_await(struct copy_turn *turn, struct msg *call)
{
    ASSERT(!turn->awaited);
    if (turn->state == TURN_WAITING)
        turn->awaited = call;
    else
        loop_return(call);
}

void copy_turn_end(struct copy_turn *turn)
{
    ASSERT(turn->state != TURN_WAITING);
    if (turn->state == TURN_GRANTED)
        loop_post(turn->ticket->keeper->loop, &turn->ticket->call, on_turn_ended);
    *turn = (struct copy_turn){.state = TURN_IDLE};
}

/* Takes a turn's bytes back, and grants them to the turns that wait. */
static void on_turn_ended(struct msg *call)
{
    struct copy_ticket *t = container_of(call, struct copy_ticket, call);
    struct node *node = t->keeper->node;
    struct copy_window *w = node->throttles->copy_window;
    struct source_turns *s = t->of;

    s->granted -= t->granted;
    w->granted -= t->granted;
    ASSERT(s->granted >= 0 && w->granted >= s->granted);
    if (s->granted == 0 && list_empty(&s->waiting)) {
        list_remove(&s->link);
        w->n_sources--;
        heap_free(node->heap, s);
    }
    grant_turns(t->keeper);
    heap_free(node->heap, t);
}

/* ---- start and stop ---- */

struct copy_window *copy_window_new(struct heap *heap)
{
    struct copy_window *w = heap_alloc(heap, sizeof(*w));

    list_init(&w->sources);
    return w;
}

void copy_window_drop(struct copy_window *w, struct heap *heap)
{
    ASSERT(w->n_sources == 0);
    heap_free(heap, w);
}
