/* What all clients of clients.h share. */
#include "clients.h"

void bucket_clients_boot(struct bucket_clients *all)
{
    all->io = sim_node(all->history->s, CLIENTS_NODE);
    all->loop = loop_start(all->io, LOOP_NET, "clients");
}

void bucket_clients_drop(struct bucket_clients *all)
{
    sim_crash(all->history->s, CLIENTS_NODE, SIM_PROCESS);
    for (int i = 0; i < all->all.n; i++)
        caller_drop(&all->all.v[i]->caller);
}

static void run_client(struct caller *caller)
{
    struct bucket_client *c = container_of(caller, struct bucket_client, caller);

    for (int node = 1; node <= caller->n; node++)
        caller->wires[node].timeout = (CLIENT_TIMEOUT_MS + 500) * NS_PER_MS;
    c->run(c);
    c->name = NULL;
}

void bucket_client_start(struct bucket_clients *all, const char *name, void (*run)(struct bucket_client *c),
                         void *arg)
{
    struct bucket_history *h = all->history;
    struct bucket_client *c = arena_alloc(&h->arena, sizeof(*c));

    *c = (struct bucket_client){.all = all, .history = h, .name = name, .run = run, .arg = arg};
    *vector_add(&h->arena, &all->all) = c;
    caller_start(&c->caller, h->s, all->io, all->loop, all->nodes, run_client);
}

const struct bucket_client *bucket_clients_find_running(const struct bucket_clients *all)
{
    const struct known_log *lone = all->history->current[LONE][0];

    each_value (c, all->all) {
        const bool waits_for_ever = c->run == client_involve_lone_topic && lone->is_abandoned;

        if (c->name && !waits_for_ever)
            return c;
    }
    return NULL;
}

int client_below(struct bucket_client *c, int64_t n)
{
    return (int)sim_below(c->caller.s, (uint64_t)n);
}

void client_sleep(struct bucket_client *c, int up_to_ms)
{
    caller_sleep(&c->caller, (1 + client_below(c, up_to_ms)) * NS_PER_MS);
}

struct target client_target(const struct known_log *log)
{
    return (struct target){log->id, max(log->leader, 0), log->epoch};
}

const void *client_request(struct bucket_client *c, int node, int version, const void *in)
{
    return node ? caller_request(&c->caller, node, version, in) : NULL;
}

const void *client_ask_any(struct bucket_client *c, int version, const void *in)
{
    return client_request(c, 1 + client_below(c, c->caller.n), version, in);
}
