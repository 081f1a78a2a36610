/* A request of a broker to itself. The client encodes it as usual, but passes it to one of the broker's loops instead of a socket. */
#pragma once
#include "base/io.h"

struct local_server {
    int32_t node;      /* the broker's id */
    struct loop *loop; /* NULL: the client is no part of a broker */
    msg_fn run;        /* gets local_request.call on that loop, and returns it (base/call.h) */
    void *server;
};

struct local_request {
    struct msg call;
    void *server;
    /* Whose rights, quotas and account the request has. Unless exactly one is set, it gets E_CLUSTER_AUTHORIZATION_FAILED. */
    struct slice user;
    bool as_broker;
    struct bytes frame, response; /* each with its length */
    /* E_BROKER_NOT_AVAILABLE: this broker doesn't serve requests yet, or no longer. E_RESET: the handler gave no response. Or an error
     * of decoding or encoding. */
    enum err err;
};
