#include "broker/services/registry/validation/subject_cache.h"

struct subject_cache {
    struct net_loop *net;
};

struct subject_cache *subject_cache_new(struct net_loop *net)
{
    struct subject_cache *c = heap_alloc(net->node->heap, sizeof(*c));

    c->net = net;
    return c;
}

void subject_cache_stop(struct subject_cache *c, struct msg *call)
{
    loop_return(call);
}

void subject_cache_drop(struct subject_cache *c)
{
    heap_free(c->net->node->heap, c);
}
