/* A request that a broker sends to itself. The Kafka client encodes the request as usual, but passes the
 * bytes to one of the broker's event loops instead of writing them to a socket. */
#pragma once
#include "base/io.h"

struct local_server {
    int32_t node; /* the broker's id */
    /* The event loop that handles the requests. NULL if the client isn't part of a broker. */
    struct loop *loop;
    /* The function that handles a request, on `loop`. Its argument points to the field `call` of a struct
     * local_request. When the response is ready, the function passes that argument to loop_return()
     * (base/call.h). */
    msg_fn run;
    void *server;
};

struct local_request {
    struct msg call;
    void *server;
    /* The request has the ACLs, quotas and memory account either of `user`, or of the broker itself if
     * `as_broker` is set. Exactly one of the two fields must be set, or the request fails with
     * E_CLUSTER_AUTHORIZATION_FAILED. */
    struct slice user;
    bool as_broker;
    /* The encoded request and the encoded response, each with its length prefix. */
    struct bytes frame, response;
    /* The result. E_BROKER_NOT_AVAILABLE if this broker doesn't serve requests yet, or no longer does.
     * E_RESET if the handler gave no response. Other errors come from decoding or encoding. */
    enum err err;
};
