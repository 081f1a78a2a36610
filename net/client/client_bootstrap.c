/* Finds a bootstrap server for the calls that may go to any node. The servers race, so a server that hangs
 * delays the calls only briefly.
 *
 * 1. The first server of the list begins alone. All others begin when it has failed, or after HEAD_START_MS.
 * 2. The first connection that is ready, login included, gets the waiting calls, and also later calls until
 *    it ends. The other connections are closed.
 * 3. The calls fail when all servers have failed, or CONNECT_GRACE_MS after the first problem that a retry
 *    won't fix. The calls get the most informative of the errors. */
#include "net/client/client_connection.h"

enum { HEAD_START_MS = 250 };

/* Lets the first `n` servers of the list race, as far as they haven't begun yet. */
static void start_servers(struct bootstrap *b, int n)
{
    while (b->started < n) {
        struct peer *p = b->servers.v[b->started++];

        p->racing = true;
        p->has_error = false;
        if (p->state == PEER_IDLE)
            peer_start(p);
    }
}

/* Closes the connections that are still racing, unless calls wait for them. */
static void end_race(struct bootstrap *b)
{
    timer_stop(&b->timer);
    b->started = 0;
    b->in_grace = false;
    each_value (p, b->servers) {
        if (p->racing && list_empty(&p->waiting))
            peer_fail(p, E_CANCELED);
        p->racing = false;
    }
}

/* Returns the most informative error of the servers that have begun. A server that is still racing counts as
 * timed out. */
static const struct connect_error *choose_error(struct bootstrap *b)
{
    struct connect_error *best = NULL;

    ASSERT(b->started > 0); /* calls wait only during a race */
    for (int i = 0; i < b->started; i++) {
        struct peer *p = b->servers.v[i];

        if (p->racing)
            peer_record_error(p, E_TIMEOUT, SLICE_NULL);
        if (!best || p->error.problem > best->problem)
            best = &p->error;
    }
    best->has_others = b->started > 1;
    return best;
}

static void give_up(struct bootstrap *b)
{
    const struct connect_error *error = choose_error(b);

    end_race(b);
    calls_fail(&b->waiting, error->err, error);
}

static void on_timer(struct timer *timer)
{
    struct bootstrap *b = container_of(timer, struct bootstrap, timer);

    if (b->in_grace)
        give_up(b);
    else
        start_servers(b, b->servers.n);
}

static void set_timer(struct client *c, int ms)
{
    c->bootstrap.timer.fire = on_timer;
    timer_set(c->o.net, &c->bootstrap.timer, loop_now(c->o.net) + ms * NS_PER_MS);
}

void bootstrap_add_call(struct client *c, struct client_call *call)
{
    struct bootstrap *b = &c->bootstrap;

    if (b->servers.n == 0) {
        call_end(call, E_BROKER_NOT_AVAILABLE);
        return;
    }
    if (b->winner && b->winner->was_ready && b->winner->state != PEER_CLOSING) {
        peer_add_call(b->winner, call);
        return;
    }
    list_remove(&call->link);
    list_add(&b->waiting, &call->link);
    call->stage = CALL_BOOTSTRAP;
    if (b->started)
        return;
    set_timer(c, HEAD_START_MS);
    start_servers(b, 1);
}

void bootstrap_expire_call(struct client *c, struct client_call *call)
{
    struct bootstrap *b = &c->bootstrap;

    call->connect_error = choose_error(b);
    list_remove(&call->link);
    if (list_empty(&b->waiting))
        end_race(b);
    call_end(call, call->connect_error->err);
}

void bootstrap_on_ready(struct peer *p)
{
    struct bootstrap *b = &p->client->bootstrap;

    b->winner = p;
    p->racing = false;
    end_race(b);
    while (!list_empty(&b->waiting))
        peer_add_call(p, list_first(&b->waiting, struct client_call, link));
}

void bootstrap_on_failed(struct peer *p)
{
    struct bootstrap *b = &p->client->bootstrap;
    bool any_racing = false;

    p->racing = false;
    start_servers(b, b->servers.n);
    each_value (server, b->servers)
        any_racing |= server->racing;
    if (!any_racing) {
        give_up(b);
    } else if (connect_problem_is_lasting(p->error.problem) && !b->in_grace) {
        b->in_grace = true;
        set_timer(p->client, CONNECT_GRACE_MS);
    }
}
