/* Delivers items of work to the brokers that are responsible for them, for example transaction markers to the
 * leaders of their partitions. The sender finds each item's broker, lets many items share a request, and
 * retries. Each use of a sender has a "kind": a struct sender_kind with the callbacks that build the requests
 * and read the responses. An item has these states:
 *
 *     sender_add() ──► IDLE ── sender_queue() ──► QUEUED ── sender_take(), or kind->failed() ──► IDLE
 *                       └── sender_retry() ──► BACKING_OFF ──┘ after its delay
 *
 * There is a queue for each broker and channel (user_channels.h), in which the items of different users take
 * turns. The queues are sent at the end of the loop's turn, as far as their limits allow. So the items that
 * arrive during one turn share requests.
 *
 * Loop:   any loop that has connections and a metadata image. Only sender_flush() runs a callback before it
 *         returns.
 * Memory: an item must stay valid from sender_add() until sender_remove(), which may be called at any time.
 * Always: 1. an item is sent only to the broker that the newest image names
 *         2. the kind may use an item's `link` only while the item is idle
 *         3. after sender_stop() no request leaves, and each item that is queued or retried fails */
#pragma once
#include "base/containers/deadlines.h"
#include "base/fairness/turns.h"
#include "broker/peer/user_channels.h"

struct send_queue;

struct send_item {
    enum { SEND_IDLE, SEND_QUEUED, SEND_BACKING_OFF } state;
    /* The failures that sender_retry() has counted, which lengthen the back-off. The code that owns the item
     * may reset this count. */
    int failures;
    struct list link;
    struct sender *sender;
    uint64_t user;
    /* private */
    int channel;
    int32_t broker;
    /* The offset in the metadata log at which the item's destination `broker` was looked up. */
    int64_t image_offset;
    int64_t timeout_at_ms;
    struct deadline due; /* the time of the item's next retry, or else of its timeout */
};

struct send_request {
    struct arena arena;
    struct node_call call; /* sender_kind.send() fills the call, except for `to`, `arena` and `done` */
    /* What the request counts against sender_kind.weight_max; 1 unless it is changed before sending. */
    int64_t weight;
    /* A list in which the callbacks of sender_kind may keep the request's items. responded() must empty the
     * list. */
    struct list items;
    void *state; /* free for use by the callbacks of sender_kind */
    struct send_queue *queue;
};

struct sender_kind {
    const char *purpose; /* A word for what the sender does, which becomes a part of its client id. */
    /* Limits the requests in flight to one broker on one channel. No further request is sent while their
     * weights (send_request.weight, usually 1 each) add up to this much. */
    int64_t weight_max;
    /* Kafka reads a connection's next request only when it has responded to the last request. If this flag is
     * set, the queue for a broker that runs Kafka waits while it has any request in flight, and so fills
     * fewer and larger requests. */
    bool waits_for_kafka;
    /* If true, the items of all users go over the same connection to a broker. Otherwise the users are spread
     * over several connections (user_channels.h). */
    bool has_one_channel;
    /* Returns the broker to which the item must go, or a negative number if there is none. The result may
     * change only with a new metadata image. */
    int32_t (*find_broker)(struct send_item *item);
    /* Builds a request from the items that are queued for one broker, and sends it to that broker. It must
     * call sender_take() at least once, and send the items that it has taken. */
    void (*send)(struct send_queue *q);
    /* Called with the response to a request, and also if the call has failed. `r` is freed afterwards. */
    void (*responded)(struct send_request *r);
    /* Called if an item can't be sent. `why` is E_LEADER_NOT_AVAILABLE if the item has no broker, E_CANCELED
     * if the sender has stopped, or E_TIMEOUT. After E_TIMEOUT the callback must call sender_remove(). */
    void (*failed)(struct send_item *item, enum err why);
};

struct sender {
    struct net_loop *net;
    bool has_stopped;
    /* private */
    const struct sender_kind *kind;
    struct user_channels channels;
    struct list queues;
    struct turns unrouted;   /* the items whose broker hasn't been looked up yet */
    struct list backing_off; /* the items that wait for a retry */
    struct deadlines deadlines;
    struct timer timer;
    struct msg flush;
    bool is_flush_posted;
};

void sender_init(struct sender *s, struct net_loop *net, const struct sender_kind *kind);
void sender_stop(struct sender *s, struct msg *call); /* Completes `call` when the connections have closed. */
/* Takes an item that was still queued when the event loop ended, and returns that item, or NULL if there is
 * none. Pass each such item to sender_remove() before sender_drop(). */
struct send_item *sender_late_item(struct sender *s);
void sender_drop(struct sender *s);

enum { SEND_NO_TIMEOUT = -1 };
void sender_add(struct sender *s, struct send_item *item, uint64_t user, int64_t timeout_ms);
/* Returns how many items of this user are in the sender. Don't call this if sender_kind.has_one_channel is
 * set. */
int sender_count_items(const struct sender *s, uint64_t user);
/* Queues the item for sending to its broker. This function, sender_retry(), sender_withdraw() and
 * sender_remove() accept an item in any state, and first remove the item from the list that it is in. */
void sender_queue(struct send_item *item);
/* Sends the item again after a delay, which grows from `first_ms` to `max_ms` with the item's failures
 * (backoff_ms()). */
void sender_retry(struct send_item *item, int64_t first_ms, int64_t max_ms);
void sender_withdraw(struct send_item *item); /* Makes the item idle, so that it isn't sent. */
void sender_remove(struct send_item *item);
/* Sends the queued items to their brokers now, instead of after the event loop has handled its current
 * events. The callbacks of sender_kind must not call this function. */
void sender_flush(struct sender *s);

/* ---- for the callbacks send() and responded() of a sender_kind ---- */
/* Takes the next item from a broker's queue. Returns NULL if the queue is empty. Also returns NULL if newer
 * metadata assigns the next item to another broker; that item is then queued again. */
struct send_item *sender_take(struct send_queue *q);
/* Returns how much more the queue may send now: sender_kind.weight_max minus the weights of the queue's
 * requests in flight. Returns 0 while the queue waits for a broker that runs Kafka
 * (sender_kind.waits_for_kafka). */
int64_t sender_room(const struct send_queue *q);
struct send_request *sender_new_request(struct send_queue *q);
void sender_send(struct send_request *r);
