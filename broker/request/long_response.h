/* Long responses: a response with one array of perhaps thousands of elements is encoded in steps, so that the
 * loop can serve others in between. Requests for the same data can share the result.
 *
 *   handler ─ request_respond_long() ─► queue ─► begin() ─► step() … step() ─► encode the rest of the response ─► sent
 *                                                └── or use the cached response of an equal request ┘
 *
 * Loop:   the request's. One callback runs steps for about half a millisecond.
 * Memory: the encoded array lies in pages. They count in the limit of the request. From the second page on, a
 *         response waits for free memory in its user's share (budget.h). While others wait for that memory, a client that doesn't read
 *         its response loses its connection. The image and settings that begin() saw stay valid until the last step.
 *         A loop keeps the newest shared response, up to LONG_KEPT_BYTES and while its image is the newest; that isn't counted.
 * Order:  as for all responses. A long response is built only when its request is the first of its connection.
 * Lists:  request_respond() does the same when a handler has put many elements into r->out.
 * Ends:   step() isn't called after the connection has closed, so its state must lie in the request's arena. */
#pragma once
#include "broker/request/request.h"
#include "metadata/image.h"

struct long_response;

struct long_plan {
    void *array; /* the field of r->out for the elements: &out->topics */
    /* Adds one small piece (a partition, a topic without its partitions) or nothing. Returns false at the end. */
    bool (*step)(struct long_response *a, struct request *r, void *state);
    void *state;
    /* requests with the same API, version, listener, principal and flags get the same elements */
    bool shared;
    uint32_t flags;
};

/* Call it instead of request_respond(); the request may be freed then. begin() runs when it is the request's
 * turn, maybe at once, and fills r->out except for the array. The response to a local request is built in one step. */
void request_respond_long(struct request *r, void (*begin)(struct request *r, struct long_plan *plan));

/* ---- for step() ---- */

/* Adds an element. */
void long_add(struct long_response *a, const struct proto_type *t, const void *msg);
/* Adds an element whose own array follows piece by piece: the array has v == PROTO_ELSEWHERE and its n.
 * long_add() adds to it until long_close(). */
void long_open(struct long_response *a, const struct proto_type *t, const void *msg);
void long_close(struct long_response *a);
/* Counts this step as `steps` ordinary steps, each of which takes up to a microsecond. */
void long_count_work(struct long_response *a, int steps);
struct arena *long_scratch(struct long_response *a); /* empty at each step */
size_t long_bytes(const struct long_response *a);    /* size so far */
