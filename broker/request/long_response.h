/* Encodes a "long response" in steps, so that the loop can serve other clients in between. A long response
 * has one array of perhaps thousands of elements, such as the topics of a Metadata response. Requests for the
 * same data can share the encoded array.
 *
 *     handler ─ request_respond_long() ─► queue ─► begin() ─► step() … step() ─► encode the rest of the response ─► sent
 *                                                  └── or use the cached response of an equal request ┘
 *
 * Loop:   the request's loop, which runs steps for about half a millisecond at a time.
 * Memory: the encoded array is stored in pages, which count towards the request's memory limit. From the
 *         second page on, a response waits for free memory in its user's share (budget.h). While other
 *         responses wait for that memory, a client that doesn't read its response loses its connection. The
 *         image and settings that begin() saw stay valid until the last step. A loop caches the newest shared
 *         response, if that has at most LONG_KEPT_BYTES, until the metadata changes. The cache counts in no
 *         share.
 * Order:  responses keep the order of their requests. A long response is built only when its request is the
 *         oldest of its connection.
 * Lists:  request_respond() also encodes in steps, if a handler has put many elements into r->out.
 * Ends:   step() isn't called after the connection has closed, so step() can't free anything. Its state must
 *         be in the request's arena. */
#pragma once
#include "broker/request/request.h"
#include "metadata/image.h"

struct long_response;

struct long_plan {
    void *array; /* the array field of r->out that gets the elements, such as &out->topics */
    /* Adds one small piece to the response, such as a partition or a topic without its partitions, or adds
     * nothing. Returns false when the array is complete. */
    bool (*step)(struct long_response *a, struct request *r, void *state);
    void *state;
    /* True if all requests with the same API, version, listener, principal and `flags` get the same elements,
     * so that they can share one encoded array. */
    bool shared;
    uint32_t flags;
};

/* Builds and sends the response in steps, between which the event loop serves other clients. Call this
 * instead of request_respond(). The request may be freed by the time this returns. begin() runs when it is
 * the request's turn, perhaps at once. begin() fills in `plan`, and all of r->out except the long array. The
 * response to a request from this node itself is built without pauses. */
void request_respond_long(struct request *r, void (*begin)(struct request *r, struct long_plan *plan));

/* ---- for step() ---- */

/* Encodes `msg` as the next element of the long array. */
void long_add(struct long_response *a, const struct proto_type *t, const void *msg);
/* Begins an element that has a long array of its own, such as a topic with its partitions. In `msg`, that
 * inner array must have v == PROTO_ELSEWHERE, and its final count in n. Until long_close(), long_add() adds
 * elements to the inner array. */
void long_open(struct long_response *a, const struct proto_type *t, const void *msg);
void long_close(struct long_response *a);
/* Tells the loop that the current step is expensive: it counts as `steps` ordinary steps, each of which takes
 * up to a microsecond. */
void long_count_work(struct long_response *a, int steps);
struct arena *long_scratch(struct long_response *a); /* returns an arena that is emptied before each step */
/* Returns how many bytes of the response's array are encoded so far. */
size_t long_bytes(const struct long_response *a);
