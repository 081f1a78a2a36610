/* Processors and links whose capacity is limited, so that one piece of work delays another. Without these calls, a simulated node has a
 * core for each loop and a link for each connection. Each limit belongs to a machine, and outlives the crashes of its node. */
#pragma once
#include "sim.h"

/* Replaces the options, except the seed and `print`. Call it before the first node starts. */
void sim_options_replace(struct sim *s, const struct sim_options *o);

/* Lets all loops of the node share one core, which is `slowdown` times slower than a real core. Callbacks, file calls, and the bytes of
 * files and sockets then cost processor time. The loops that have work get equal shares. */
void sim_processor(struct sim *s, int node, int slowdown);
/* Gives the serving loops of such a node further work, in equal parts. A real core would need `ns` for all of that work. Each loop
 * finishes its part before its next callback. */
void sim_processor_add_work(struct sim *s, int node, int64_t ns);

/* The link between a machine and the network. All connections of the machine share one queue in each direction, and a full queue drops
 * segments. A connection that passes such a link has TCP's congestion window and retransmission timeout. */
struct sim_access_link {
    int64_t bytes_per_s;
    int64_t queue_ns;    /* how long a segment waits in a full queue */
    int64_t standing_ns; /* the part of queue_ns that the traffic of other programs always fills */
};
void sim_access_link(struct sim *s, int node, const struct sim_access_link *link);
