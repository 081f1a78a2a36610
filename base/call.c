#include "base/call.h"

struct call_group {
    struct heap *heap;
    struct loop *here;
    struct msg *call;
    int pending; /* calls that haven't returned, plus one until call_group_close() */
};

/* One call of a group. */
struct member {
    struct msg call;
    struct call_group *group;
    void *arg;
};

struct call_group *call_group_new(struct heap *heap, struct loop *here, struct msg *call)
{
    struct call_group *g = heap_alloc(heap, sizeof(*g));

    *g = (struct call_group){.heap = heap, .here = here, .call = call, .pending = 1};
    return g;
}

/* The group's creator and each member call this once. The last of them completes the outer call. */
void call_group_close(struct call_group *g)
{
    struct msg *call = g->call;

    if (--g->pending > 0)
        return;
    heap_free(g->heap, g);
    loop_return(call);
}

static void on_member_returned(struct msg *call)
{
    struct member *m = container_of(call, struct member, call);
    struct call_group *g = m->group;

    heap_free(g->heap, m);
    call_group_close(g);
}

struct msg *call_group_add(struct call_group *g, void *arg)
{
    struct member *m = heap_alloc(g->heap, sizeof(*m));

    m->group = g;
    m->arg = arg;
    g->pending++;
    return call_begin(g->here, &m->call, on_member_returned);
}

void *call_arg(struct msg *call)
{
    return container_of(call, struct member, call)->arg;
}
