/* Limits how many HTTP requests are processed at a time, and shares that capacity fairly among users. A
 * "turn" is the permission for one request to proceed. A request without a turn waits in the server's admit()
 * step, before its body is read.
 *
 * Loop:   the server's loop. Another loop may initialize a queue.
 * Memory: a struct http_turn is allocated from its request's arena.
 * Order:  the requests of one user begin in the order of their arrival. A free turn goes to the user who
 *         holds the fewest turns.
 *
 * 1. A user gets a turn only while the free turns are more than three times the turns that this user holds.
 *    So one user holds at most about a quarter of the turns, and leaves room for others.
 * 2. If too many requests wait, the queue drops the newest request of the user who has the most waiting
 *    requests.
 * 3. A request that is dropped, or has waited for HTTP_QUEUE_MS, gets the status 503.
 * 4. A slow client can't keep its turn while a user without any turn waits. If the slow client's request has
 *    waited for that client for HTTP_SLOW_MS in all, its connection is closed.
 * 5. A user's requests may have names. Requests with the same name run one at a time, the user's names take
 *    turns, and rule 2 drops a request of the name with the most waiting requests. */
#pragma once
#include "base/containers/map.h"
#include "net/http/server.h"

enum { HTTP_QUEUE_MS = 20000, HTTP_SLOW_MS = 2000 };

struct http_queue {
    struct loop *loop;
    int free_turns, free_places;
    struct map users; /* The users who have a running or a waiting request, least recently served first. */
    bool has_stopped;
    /* Set this after http_queue_init() if the queue tells users apart by IP address, so that one "user" may
     * be a proxy with many clients. Usually a slow client's connection is closed only to make room for a user
     * who has no running request (rule 4 above). With this flag, the connection is closed whenever any
     * request waits, even a request of the same user. */
    bool mixes_clients;
};

struct http_turn {
    struct http_request *request;
    struct slice name; /* for rule 5, or null */
    /* Runs when the queue lets the request proceed. The caller must call http_turn_end() when it has finished
     * with the request. */
    void (*begin)(struct http_turn *turn);
    /* An optional callback that responds to a refused request, in place of the default 503. */
    void (*refuse)(struct http_turn *turn);
    /* ---- queue.c's own ---- */
    struct http_queue *queue;
    struct queue_user *user; /* the request's user, or NULL if the request is refused */
    struct list link;        /* the node in the list of waiting requests */
    struct list running;     /* the node in the user's list of requests that hold a turn */
    int n_ahead;             /* how many requests with the same name were waiting when this one arrived */
    struct timer timer;
    /* How long the server has waited in all for this request's client to send or to read, measured by
     * sampling. */
    int slow_ms;
};

void http_queue_init(struct http_queue *q, struct io *io, struct loop *loop, int turns, int waiting_max);
/* Refuses all waiting requests, and all requests that are added later. */
void http_queue_stop(struct http_queue *q);
void http_queue_drop(struct http_queue *q); /* Frees the queue. Call this after the last request has ended. */

/* Queues a request of `user`. The queue later either refuses the request or calls turn->begin(). Both may
 * also happen inside this call. */
void http_queue_add(struct http_queue *q, struct slice user, struct http_turn *turn);
/* Removes a waiting request from the queue. Call this only before `begin` or `refuse` has run. Neither of
 * them runs afterwards. */
void http_turn_cancel(struct http_turn *turn);
/* Ends the request's turn (its permission to proceed), so that the queue can let another request begin. No
 * callback runs inside this function. */
void http_turn_end(struct http_turn *turn);
