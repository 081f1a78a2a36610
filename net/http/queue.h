/* Limits how many requests go on at a time. The others wait in admit(), where they have no body yet.
 *
 * Loop:   the server's. Another loop may initialize a queue.
 * Memory: a turn lies in its request's arena.
 * Order:  the requests of one user begin in their order. A free turn goes to the user who has the fewest.
 * Always: 1. a user gets a turn only while more than three times its own are free. So it has at most a quarter, and leaves room for others
 *         2. one waiting request too many displaces the newest of the user who has the most
 *         3. a request that is displaced, or has waited for HTTP_QUEUE_MS, gets a 503
 *         4. while a user who has no turn waits, a turn that has waited HTTP_SLOW_MS in all for its client loses its connection */
#pragma once
#include "base/containers/map.h"
#include "net/http/server.h"

enum { HTTP_QUEUE_MS = 20000, HTTP_SLOW_MS = 2000 };

struct http_queue {
    struct loop *loop;
    int free_turns, free_places;
    struct map users; /* that have a turn or wait; the least recently served first */
    bool has_stopped;
    /* a user is an address, perhaps a proxy's. Then rule 4 applies while any request waits. Set it after init */
    bool mixes_clients;
};

struct http_turn {
    struct http_request *request;
    void (*begin)(struct http_turn *turn);  /* http_turn_end() must follow */
    void (*refuse)(struct http_turn *turn); /* takes the place of the 503; NULL: none */
    /* ---- queue.c's own ---- */
    struct http_queue *queue;
    struct queue_user *user; /* NULL: it is refused */
    struct list link;        /* while it waits */
    struct timer timer;
    int slow_ms; /* how long it has waited for its client, by samples */
};

void http_queue_init(struct http_queue *q, struct io *io, struct loop *loop, int turns, int waiting_max);
void http_queue_stop(struct http_queue *q); /* refuses the requests that wait, and later ones */
void http_queue_drop(struct http_queue *q); /* after the last request */

/* Either refuses the request or calls `begin`, perhaps inside this call. */
void http_queue_add(struct http_queue *q, struct slice user, struct http_turn *turn);
bool http_queue_has_user(const struct http_queue *q, struct slice user); /* it has a turn, or waits */
void http_turn_cancel(struct http_turn *turn); /* before `begin` or `refuse`; neither follows */
void http_turn_end(struct http_turn *turn);    /* calls nothing back */
