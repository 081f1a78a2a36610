/* Internals of the simulator. world.c has the clock and events, machine.c the nodes, and disk*.c the disk model. loop.c, file.c,
 * socket.c and net_*.c implement base/io.h. */
#pragma once
#include "base/check.h"
#include "disk.h"
#include "fiber.h"
#include "tests/sim/bottlenecks.h"
#include <stdarg.h>

/* Events are ordered by (at, seq), never by address. An event that may outlive its object must check for that itself. */
struct event {
    int64_t at;
    uint64_t seq;
    void (*run)(struct sim *s, void *arg, int64_t n);
    void *arg;
    int64_t n;
};

/* One direction of a machine's access link. */
struct link_queue {
    struct sim_access_link link; /* all zero: no limit */
    int64_t empty_at;            /* when the last queued segment has left */
};

/* A machine: its disk and its place in the network, whether a node runs on it or not. */
struct host {
    struct disk *disk; /* NULL: never started */
    struct io *io;     /* NULL: down */
    struct rng rng;
    bool powered;
    enum sim_crash crashed; /* the kind of the last crash */
    uint8_t boot_id[16];
    int64_t file_calls;
    const char *forbidden; /* sim_disk_forbid() */
    bool log_is_behind;
    struct log_progress log_progress;
    bool no_threads;
    int64_t sizes_until_failure; /* 0: never */
    int64_t fail_at;             /* the number of the file call; 0: never */
    enum sim_fault fault;
    const char *broken; /* sim_disk_break() */
    int64_t stall_until;
    struct {
        const char *below; /* NULL: none */
        int64_t takes_ns, until_ns;
    } slow; /* sim_disk_slow() */
    struct {
        const char *below; /* NULL: none */
        int64_t bytes_per_s, busy_until;
    } rate; /* sim_disk_rate() */
    struct {
        const char *below; /* NULL: none */
        bool all_calls;
    } hang; /* sim_disk_hang() */
    struct {
        uint16_t port; /* 0: none */
        int n;
    } cut;                  /* sim_partition_port() */
    int64_t calls_until;    /* when the last file call in progress ends */
    struct sim_range speed; /* of syncs and cold reads; max 0: use the options */
    uint16_t next_port;
    int slowdown; /* sim_processor(); 0: the loops share nothing */
    struct link_queue outgoing, incoming;
};

struct sim {
    int64_t spent_calls; /* calls of loop_spent(); each counts as 50 us */
    struct sim_options opt;
    int files_max; /* 0: the default */
    int64_t now;
    uint64_t seq;
    struct event *events; /* binary heap */
    size_t n_events, events_capacity;
    struct rng rng;
    uint64_t hash;
    struct host hosts[SIM_NODES_MAX];
    struct list ios;     /* every start of every node, dead ones too */
    struct loop *cur;    /* the loop whose callback is running */
    bool running;        /* inside sim_run or sim_call */
    struct io *crash_io; /* a node whose own callback has requested its crash */
    enum sim_crash crash_how;
    struct fibers fibers;
    struct list conns;
    struct list listeners;
    uint64_t next_conn;
    bool blocked[SIM_NODES_MAX][SIM_NODES_MAX];
    uint8_t link_at[SIM_NODES_MAX][SIM_NODES_MAX]; /* 1 + index into links; 0: default settings */
    struct sim_link links[SIM_LINKS_MAX];
    int n_links;
    struct {
        enum err found;
        int64_t takes_ns;
    } names[SIM_NODES_MAX];
    sim_tap tap;
    void *tap_arg;
    sim_web web;
    void *web_arg;
    sim_http http;
    void *http_arg;
    const char *const *env;
    sim_log_hook log_hook;
    void *log_hook_arg;
    sim_path_hook path_hook;
    void *path_hook_arg;
    struct list watchers;
};

#define TELL_WATCHERS(s, callback, ...)                                                                      \
    do {                                                                                                     \
        list_each (it_, &(s)->watchers) {                                                                    \
            struct sim_watcher *w_ = container_of(it_, struct sim_watcher, link);                            \
            if (w_->callback)                                                                                \
                w_->callback(w_, ##__VA_ARGS__);                                                             \
        }                                                                                                    \
    } while (0)

/* One run of a node, from its start to its exit or crash. */
struct io {
    struct list link;
    struct sim *s;
    int node;
    bool dead;
    bool paused;
    struct heap *heap;
    struct trace *trace;
    struct bytes recent_log; /* the newest log lines */
    int64_t wall_base;       /* ms */
    struct list loops;
    struct list files;                   /* open */
    struct loop *call[LOOP_SERVING + 1]; /* of sim_call() */
    int n_loops;
    int cores; /* 0: not chosen yet */
    bool locked;
    int next_ticket;
    struct loop *stop_loop;
    struct msg *stop_msg;
};

/* A callback that a loop will run, embedded in the object that it is for. */
struct task {
    struct list link;
    void (*run)(struct task *task);
};

struct loop {
    struct list link;
    struct io *io;
    enum loop_kind kind;
    int id; /* within its node, in order of starts */
    bool stopping, stopped;
    bool in_callback; /* on a DISK loop, the callback may be blocked in a file call */
    bool turn_due;    /* an event will run its next callback */
    bool waited;      /* its file call ended while the node was paused */
    int64_t now;
    int64_t free_at;
    int64_t owed_ns, paid_ns;  /* processor.c */
    struct msg *first, **last; /* mailbox */
    int n_msgs;
    struct list timers; /* by due time, then by when they were set */
    int64_t *alarms;    /* times of the pending timer events, descending */
    int n_alarms, alarms_capacity;
    struct list tasks; /* callbacks of sockets and of sim_call */
    int n_socks;       /* sockets and listeners that are open */
    uint8_t *read_buffer;
    struct fiber *fiber;
    struct task *running; /* what the fiber is to run */
    struct msg *stop_call;
    struct msg stop_mark;
};

void *sim_alloc(size_t len); /* zeroed */

/* world.c */
void world_at(struct sim *s, int64_t at, void (*run)(struct sim *, void *, int64_t), void *arg, int64_t n);
int64_t world_draw(struct sim *s, struct sim_range r);
void world_fold(struct sim *s, uint64_t v);
void world_fold_bytes(struct sim *s, const void *p, size_t len);
/* Adds an event to the trace. The meaning of a and b depends on `what`. */
void world_event(struct sim *s, const char *what, int node, int64_t a, int64_t b);
bool world_step(struct sim *s); /* false: no events */
void world_crash(struct sim *s, int node, enum sim_crash how);

/* loop.c */
struct loop *loop_open(struct io *io, enum loop_kind kind);
void loop_task(struct loop *loop, struct task *task); /* queues it; nothing if it is queued already */
void loop_wait(struct loop *loop,
               int64_t until);       /* on the DISK loop itself: blocks until that virtual time */
void loop_kill(struct loop *loop);   /* stops all callbacks; not for the running loop */
void loop_resume(struct loop *loop); /* call it when the node's pause ends */
void loop_unwind(struct loop *loop); /* on the DISK loop itself: abandons the current callback */

/* processor.c. The costs on a real core add up to about those of docs/benchmarks.md. */
enum { CALLBACK_NS = 5000, FILE_CALL_NS = 3000, BYTE_NS = 1 };
void processor_charge(struct loop *loop, int64_t ns);
int64_t processor_pay(struct loop *loop); /* pays a part of what the loop owes; returns how long that takes */

/* file.c, socket.c */
void files_kill(struct io *io);
void net_kill(struct io *io, enum sim_crash how);
void net_drop(struct sim *s);
int64_t net_delayed_until(const struct sim *s); /* 0: nothing was ever sent */
void net_resume(struct io *io);
void net_close_loop(struct loop *loop); /* on the loop itself: closes its listeners and sockets */
/* Reads a file range as sendfile() would. Asserts that it is in the page cache. A short result means that the file was truncated. */
size_t file_send(struct file *f, int64_t at, void *to, size_t len);
