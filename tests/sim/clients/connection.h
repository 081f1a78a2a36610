/* The client side of a Kafka connection, for tests. It encodes requests, decodes responses, and retries nothing.
 * Loop:   call everything on the connection's loop; callbacks run there too.
 * Memory: a request is embedded in its owner. It and its response stay valid until wire_request_drop().
 * Order:  responses arrive in request order. `done` runs once per request: with E_OK and `out`, or with the connection's error. */
#pragma once
#include "proto/wire.h"
#include "tests/sim/sim.h"
#include "tests/wire/requests.h"

struct wire;

struct wire_request {
    struct list link; /* in the connection's list of pending requests */
    struct wire *wire;
    const struct proto_api *api;
    int16_t version;
    int32_t correlation;
    bool silent; /* acks=0: there is no response; done when the kernel has the bytes */
    bool sending, done_due;
    enum err err;
    struct arena arena; /* for the request's arrays and the response */
    struct bytes frame;
    void *out;
    size_t out_bytes; /* size of the response's frame */
    int64_t asked;    /* when it was sent, in ns */
    int64_t timeout;  /* in ns; 0: the connection's timeout */
    struct part part;
    struct out sent;
    void (*done)(struct wire_request *a);
    void *arg;
};

struct wire {
    struct sock sock;
    struct io *io;
    struct loop *loop;
    struct list asks;
    struct bytes in;
    uint8_t buffer[16384];
    int32_t next;
    bool dialled, open, closing;
    const char *client_id; /* NULL: "sim" */
    int opens;             /* how often it was opened */
    int64_t timeout;       /* the connection is closed if a response takes longer, in ns */
    struct timer timer;
    void (*opened)(struct wire *w); /* may be NULL */
    void (*lost)(struct wire *w,
                 enum err why); /* called after all pending requests have failed; may be NULL */
    void *arg;
};

void wire_init(struct wire *w, struct io *io, struct loop *loop);
void wire_dial(struct wire *w, const struct addr *to); /* it must not be connected or connecting */
void wire_cut(struct wire *w);                         /* closes the connection at once */
void wire_request_init(struct wire_request *a, struct io *io);
/* Returns a request body with default values. Frees the previous request and response of `a`. */
void *wire_in(struct wire_request *a, int16_t key);
/* Like wire_in(), but returns a request from a builder of tests/wire/requests.h. The options may allocate
 * from request->arena, but must not point into the previous response. `request` is evaluated twice. */
#define WIRE_BUILD(request, api, ...)                                                                        \
    (wire_in(request, API_##api), BUILD_REQUEST(&(request)->arena, api, __VA_ARGS__))
/* Sends the request. If the connection isn't open, returns false and `done` won't run. Version -1 is our newest stable version. */
bool wire_send(struct wire *w, struct wire_request *a, int version, const void *in);
void wire_request_drop(struct wire_request *a);
