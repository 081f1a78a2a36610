/* Limits the bytes that this broker has asked other brokers for, and hasn't received yet, to catch up or to
 * repair replicas. Without a limit, each serving loop would copy from each leader at once. So many
 * connections overflow the queue of a slow link, heartbeats get lost there, and healthy brokers are fenced.
 * Replicas in the ISR don't use the window.
 *
 * The "window" is that limit, for all serving loops together: num.replica.fetchers times
 * replica.fetch.response.max.bytes. The default of 10 MiB fills 25 Gbit/s at a round trip of 3 ms. Each
 * request needs a "turn", which is a part of the window, from before the request is sent until its response
 * has arrived. The "sources" that have turns, or wait for turns, get equal shares of the window. A source is
 * one broker's responses either to fetches or to repairs.
 *
 * A turn's states:  IDLE ──► WAITING ──► GRANTED ──► IDLE
 *
 * Loop:   a turn belongs to its owner's serving loop. The window belongs to the first serving loop.
 * Order:  the turns of one source are granted in the order of their arrival.
 * Always: 1. A source without a granted turn gets one at once. So a slow or dead source stalls no other
 *            source, and a batch of any size can pass.
 *         2. Any further turn fits both into its source's share and into the window. */
#pragma once
#include "broker/node/node.h"

struct copy_source {
    int32_t broker;
    bool is_repair; /* repairs don't wait behind the fetches from the same broker */
};

struct copy_turn {
    enum { TURN_IDLE, TURN_WAITING, TURN_GRANTED } state;
    int32_t bytes; /* the most that the request may ask for, once the turn is granted */
    /* private */
    struct copy_ticket *ticket;
    void (*granted)(struct copy_turn *turn);
    struct msg *awaited;
};

/* Asks for a turn for a request of up to `bytes`. Runs granted() later, on the loop `owner`. The turn must
 * stay valid until then. */
void copy_turn_ask(struct copy_turn *turn, const struct serving_loop *owner, struct copy_source source,
                   int32_t bytes, void (*granted)(struct copy_turn *turn));
/* Gives a granted turn back to the window. Does nothing if the turn is idle. */
void copy_turn_end(struct copy_turn *turn);
/* Completes `call` when the turn doesn't wait any more, and granted() has run. A stop of the broker waits for
 * this. That wait is short, because the stop ends all granted turns. */
void copy_turn_await(struct copy_turn *turn, struct msg *call);

struct copy_window *copy_window_new(struct heap *heap);
void copy_window_drop(struct copy_window *w, struct heap *heap);
