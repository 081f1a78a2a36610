/* The simulator's TCP, with bounded buffers, split segments, latency, stalls, resets and partitions.
 * A connection has two ends and a pipe in each direction. A pipe's bytes are in one queue: first those in the receiver's kernel, then
 * those in flight, then those in the sender's kernel.
 * A connection is freed when both ends are gone and no event refers to it.
 * net_pipe.c moves the bytes, net_end.c has the ends and their callbacks, net_dial.c opens connections, and net_queue.c has the
 * links that connections share. */
#pragma once
#include "sim_impl.h"

enum end_state {
    END_DIALLING,
    END_WAITING, /* accepted, but not yet adopted */
    END_OPEN,
    END_CLOSING, /* after sock_close(): still sending queued data */
    END_ENDED,   /* only the final callbacks remain */
    END_GONE,    /* no socket refers to it */
};

/* What a sender knows of the queues on its way (net_queue.c). */
struct congestion {
    size_t window;    /* the most bytes in flight; 0: no segment has passed a queue yet */
    size_t threshold; /* up to this size, the window doubles in each round trip; 0: nothing was lost yet */
    size_t dropped;   /* bytes whose loss the sender has yet to notice */
    int timeouts;     /* retransmission timeouts in a row */
    bool awaits_timeout;
};

struct pipe {
    uint8_t *p;
    size_t head, len, capacity; /* the queue: p[head .. head + len) */
    size_t here,
        wire;       /* bytes of the queue at the receiver and in flight; the rest is in the sender's kernel */
    size_t held;    /* bytes in flight that a partition holds up */
    size_t unacked; /* bytes sent whose acknowledgement hasn't arrived */
    size_t acks_held; /* unacked bytes whose acknowledgement a partition holds up */
    size_t kernel_max, here_max;
    int64_t last_arrival;
    bool fin, fin_sent, fin_held, fin_here; /* the sender has closed */
    bool rst_held;
    int64_t silent_since; /* since when the receiver's machine has been silent; -1: it isn't */
    int64_t stuck_since;  /* since when a partition has held something up; -1: it doesn't */
    bool lost;            /* the sender has timed out, so nothing more arrives */
    struct congestion congestion;
};

struct end {
    struct task task;
    struct conn *conn;
    int side; /* it sends into conn->pipe[side] */
    int node;
    struct io *io; /* NULL: the node is gone */
    enum end_state state;
    enum err why;
    bool opened; /* open() is to be called */
    bool paused; /* get_buffer() returned an empty buffer */
    struct loop *loop;
    struct sock *sock;
    int ticket;
    struct out *outs,
        **outs_last; /* outputs not yet in the kernel; part and skip are the position in the first */
    int part;
    size_t skip;
    struct out *late, **late_last; /* sent after sock_close() */
    struct out *done, **done_last; /* outputs whose done() is pending */
    int n_ok;                      /* how many of `done` succeeded; the rest are canceled */
};

struct conn {
    struct list link;
    struct sim *s;
    uint64_t id;
    int refs; /* ends that aren't GONE, and events */
    uint16_t port;
    int64_t dialled_at;
    struct addr to;
    struct end end[2]; /* end[0] opened the connection */
    struct pipe pipe[2];
};

struct listening {
    struct list link;
    struct io *io;
    struct loop *loop;
    struct listener *l; /* NULL: closed */
    uint16_t port;
    struct task task;
    int *tickets;
    struct addr *peers;
    int n, capacity;
};

/* net_pipe.c. A side is the index of an end. is_partitioned() is true if a partition blocks the direction from that side. */
bool is_partitioned(const struct conn *c, int from_side);
void conn_unref(struct conn *c);
/* Schedules an event for a connection and takes a reference, which run() must release. n is passed to run(). */
void conn_at(struct conn *c, int64_t at, void (*run)(struct sim *, void *, int64_t), int64_t n);
int64_t draw_latency(struct conn *c, int from_side); /* a random one-way latency */
void pipe_init(struct conn *c, int side);
size_t kernel_len(const struct pipe *q);
void send_segments(struct conn *c, int side);      /* sends what the window allows */
void ack_send(struct conn *c, int side, size_t n); /* acknowledges n bytes that this side sent */
void reset_send(struct conn *c, int side);         /* sends a reset from this side to the other */
void unanswered(struct conn *c, int side);         /* the peer of this side is gone */

/* net_queue.c */
bool has_queues(const struct conn *c);               /* true if the connection passes a sim_access_link() */
int64_t queue_delay(const struct conn *c, int side); /* until all that is queued now has left */
/* Queues one segment of at most `bytes`, and returns its size. 0: the window is used up, or the segment was dropped. */
size_t queue_offer(struct conn *c, int side, size_t bytes);
void queue_delivered(struct conn *c, int side,
                     size_t n); /* a segment has arrived, so the side may send more */

/* net_end.c */
void end_init(struct conn *c, int side, int node);
void end_wake(struct end *e);
void end_gone(struct end *e);
void end_over(struct end *e, enum err why); /* cancels unsent outputs; `closed` follows */
void end_kill(struct end *e, enum sim_crash how);
void end_more(struct end *e); /* sock_resume_reading() */
/* Copies queued outputs into the kernel buffer, unless the process is paused. */
void fill_kernel_buffer(struct end *e);

/* net_dial.c */
void net_own_loop(const struct loop *l); /* asserts that the caller runs on this NET loop */
