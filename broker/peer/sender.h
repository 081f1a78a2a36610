/* Takes items of work to the brokers that are responsible for them: it finds the broker, lets items share requests, and retries. The
 * markers of transactions are such items. A `struct sender_kind` says what differs from one use to the next.
 *
 *     sender_add() ──► IDLE ── sender_queue() ──► QUEUED ── sender_take(), or kind->failed() ──► IDLE
 *                       └── sender_retry() ──► BACKING_OFF ──┘ after its delay
 *
 * There is a queue for each broker and channel (user_channels.h), in which users take turns. Queues are sent at the end of the loop's
 * turn, as far as their limits allow. So the items that come meanwhile share requests.
 *
 * Loop:   one that has connections and an image. Only sender_flush() runs a callback inside a call.
 * Memory: an item is lent from sender_add() until sender_remove(), which may come at any time.
 * Always: 1. an item is sent only to the broker that the newest image names
 *         2. the kind may use an item's link only while the item is idle
 *         3. after sender_stop() no request leaves, and each item that is queued or retried fails */
#pragma once
#include "base/containers/deadlines.h"
#include "base/fairness/turns.h"
#include "broker/peer/user_channels.h"

struct send_queue;

struct send_item {
    enum { SEND_IDLE, SEND_QUEUED, SEND_BACKING_OFF } state;
    int failures; /* counted by sender_retry(); the kind may reset it */
    struct list link;
    struct sender *sender;
    uint64_t user;
    /* private */
    int channel;
    int32_t broker;
    int64_t image_offset; /* of the image that has named it */
    int64_t timeout_at_ms;
    struct deadline due; /* of its retry, or else of its timeout */
};

struct send_request {
    struct arena arena;
    struct node_call call; /* the kind fills it, except for `to`, `arena` and `done` */
    int64_t weight;        /* 1, unless the kind changes it before it is sent */
    struct list items;     /* for the kind, which empties it in responded() */
    void *state;           /* for the kind */
    struct send_queue *queue;
};

struct sender_kind {
    const char *purpose; /* a part of the client id */
    int64_t weight_max;  /* a queue waits while its requests in flight weigh this much */
    /* Kafka reads a connection's next request only when it has responded to the last one. If this is set, the queue of such a broker waits
     * while it has any request in flight, and so fills fewer and larger ones. */
    bool waits_for_kafka;
    bool has_one_channel;                           /* for all users */
    int32_t (*find_broker)(struct send_item *item); /* negative: none. Only an image changes it */
    void (*send)(struct send_queue *q); /* calls sender_take() at least once, and sends what it has taken */
    void (*responded)(struct send_request *r); /* also runs if the call fails; then `r` is freed */
    /* E_LEADER_NOT_AVAILABLE: it has no broker. E_TIMEOUT: the kind must remove it. E_CANCELED: the sender has stopped. */
    void (*failed)(struct send_item *item, enum err why);
};

struct sender {
    struct net_loop *net;
    bool has_stopped;
    /* private */
    const struct sender_kind *kind;
    struct user_channels channels;
    struct list queues;
    struct turns unrouted;   /* items that still need a broker */
    struct list backing_off; /* items */
    struct deadlines deadlines;
    struct timer timer;
    struct msg flush;
    bool is_flush_posted;
};

void sender_init(struct sender *s, struct net_loop *net, const struct sender_kind *kind);
void sender_stop(struct sender *s, struct msg *call); /* returns `call` when the connections have closed */
/* Returns an item that was still queued when the loop ended, or NULL. Remove each before sender_drop(). */
struct send_item *sender_late_item(struct sender *s);
void sender_drop(struct sender *s);

enum { SEND_NO_TIMEOUT = -1 };
void sender_add(struct sender *s, struct send_item *item, uint64_t user, int64_t timeout_ms);
int sender_count_items(const struct sender *s, uint64_t user); /* not with has_one_channel */
/* These four accept an item in any state, and first remove it from its list. */
void sender_queue(struct send_item *item);
/* Sends the item again, after a delay from backoff_ms(). */
void sender_retry(struct send_item *item, int64_t first_ms, int64_t max_ms);
void sender_withdraw(struct send_item *item); /* makes it idle */
void sender_remove(struct send_item *item);
/* Sends now instead of at the end of the turn. The kind's callbacks must not call it. */
void sender_flush(struct sender *s);

/* For the kind's send() and responded(). */
struct send_item *sender_take(struct send_queue *q); /* NULL: it is empty, or its next item has moved */
int64_t sender_room(const struct send_queue *q);     /* the weight that is left */
struct send_request *sender_new_request(struct send_queue *q);
void sender_send(struct send_request *r);
