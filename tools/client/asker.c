#include "tools/client/asker.h"
#include "tools/client/session.h"

struct link {
    struct asker asker;
    struct tool *t;
};

static enum err link_ask(struct asker *q, int32_t node, int16_t api_key, const void *in, struct arena *a,
                         const void **out)
{
    struct client_call call;

    client_call_init(&call, api_key, node < 0 ? client_any() : client_node(node), in, a);
    if (api_key == API_Fetch)
        call.version_min = 13; /* older versions don't name topics by id */
    session_call(container_of(q, struct link, asker)->t, &call);
    *out = call.out;
    return call.err;
}

static void link_place(struct asker *q, int32_t node, struct slice host, uint16_t port)
{
    session_place(container_of(q, struct link, asker)->t, node, host, port);
}

static void link_pause(struct asker *q, int ms)
{
    session_pause(container_of(q, struct link, asker)->t, ms);
}

struct asker *asker_open(struct tool *t)
{
    struct link *k = arena_alloc(&t->arena, sizeof(*k));

    k->t = t;
    k->asker = (struct asker){.ask = link_ask, .place = link_place, .pause = link_pause};
    return session_open(t) ? &k->asker : NULL;
}
