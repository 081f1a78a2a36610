/* The simulator runs many nodes, their disks, their network and one virtual clock in one process, from one seed. It is a strict
 * implementation of base/io.h: what io.h forbids fails an assertion, and what io.h leaves open is random.
 * Thread: one. Call everything below from outside of loops, unless it is marked "anywhere".
 * Order:  events run by (time, sequence). The same seed, options and calls give the same trace, byte for byte.
 * Time:   passes only in sim_run() and sim_call(). A file call takes virtual time, during which other loops run. Each callback has a
 *         cost, which delays the next callback of its loop.
 * Memory: sim_drop() frees the simulator's memory. A node's comes from its heap, which is dropped when the node ends. */
#pragma once
#include "base/io.h"

struct sim;

struct sim_range {
    int64_t min, max; /* in ns, uniformly distributed, both inclusive */
};

/* Probabilities are in parts per million, per operation. */
struct sim_options {
    uint64_t seed;
    bool print;              /* print the trace to stdout */
    struct sim_range cost;   /* the duration of a callback */
    struct sim_range post;   /* from posting a message to waking an idle loop */
    struct sim_range file;   /* a file call served by the page cache */
    struct sim_range disk;   /* a sync or an uncached read */
    struct sim_range net;    /* the one-way latency of a TCP segment */
    struct sim_range skew;   /* the offset of a node's wall clock, chosen at its start */
    struct sim_range stall;  /* the duration of a disk stall or network stall */
    struct sim_range cores;  /* of a node, chosen at each of its starts */
    int64_t tcp_timeout;     /* a connection attempt or unacknowledged bytes fail with E_TIMEOUT after this */
    uint32_t disk_stall_ppm; /* a file call is stalled */
    uint32_t disk_error_ppm; /* a file call fails with E_IO */
    uint32_t cold_ppm;       /* file_peek() finds that a written page has left the page cache */
    uint32_t net_reset_ppm;  /* a segment resets its connection */
    uint32_t net_stall_ppm;  /* a segment is lost and retransmitted after a stall */
    uint32_t buffer_min;     /* a socket's kernel buffer in bytes, chosen for each connection */
    uint32_t buffer_max;
    int64_t memory_max; /* of each node, in bytes; 0: 2 GiB */
};

/* Options with tiny latencies and no faults. Written pages stay in the page cache. */
struct sim_options sim_plain(uint64_t seed);
/* Options with latencies, faults and buffer sizes derived from the seed. Scenarios use these. */
struct sim_options sim_swarm(uint64_t seed);
void sim_options_print(const struct sim_options *o);

struct sim *sim_new(uint64_t seed); /* with sim_plain() options */
struct sim *sim_new_with(const struct sim_options *o);
void sim_drop(struct sim *s);
/* Ends random faults, so that a scenario can expect progress. Anywhere. */
void sim_calm(struct sim *s);
/* Returns the time by which all bytes in flight have arrived and all file calls in progress have ended. Faults that are over may still
 * delay them. Bytes that a partition holds up don't count. */
int64_t sim_delayed_until(const struct sim *s);
/* The simulation's random numbers. Anywhere. */
uint64_t sim_random(struct sim *s);
uint64_t sim_below(struct sim *s, uint64_t n); /* 0 .. n-1 */
bool sim_chance(struct sim *s, uint32_t ppm);
int64_t sim_now(const struct sim *s); /* ns since the start */
uint64_t sim_trace_hash(const struct sim *s);
uint64_t sim_hash(struct slice bytes); /* fast, and the same in every process */
void sim_note(struct sim *s, const char *fmt, ...)
    __attribute__((format(printf, 2, 3))); /* adds a line to the trace */

/* Nodes: 1 .. SIM_NODES_MAX - 1, at 10.0.0.<node>. Each has a disk of its own that outlives its crashes. */
enum { SIM_NODES_MAX = 250 };
enum sim_crash {
    SIM_PROCESS, /* what was written stays; peers see EOF or RESET */
    SIM_POWER,   /* unsynced changes are kept, lost or torn; the boot id changes; peers see silence */
};
struct io *sim_node(struct sim *s, int node); /* starts the node, which must be down */
struct sim *sim_of(struct io *io);
bool sim_up(const struct sim *s, int node);
/* Stops the node's callbacks and drops its heap. A callback may call it too. */
void sim_crash(struct sim *s, int node, enum sim_crash how);
/* Returns the kind of the node's last crash. A crash inside a file call is of the kind that was set when the call began. */
enum sim_crash sim_crashed(const struct sim *s, int node);
void sim_signal(struct sim *s, int node); /* SIGTERM: posts the message given to io_on_stop() */
/* SIGSTOP and SIGCONT. While the node is paused, none of its callbacks runs or continues after a file call. But its
 * kernel accepts connections, receives, sends what is in its buffers, and acknowledges. Not from its own callbacks. */
void sim_pause(struct sim *s, int node, bool on);
bool sim_paused(const struct sim *s, int node);
/* Moves the wall clock of a node that is up, forward or back. The next start chooses a new offset. */
void sim_wall_jump(struct sim *s, int node, int64_t ms);
int64_t sim_wall_ms(const struct sim *s, int node); /* the node must be up */
/* Ends the node's process normally. Asserts that all its loops have stopped, no file is open, and its heap is empty. */
void sim_exit(struct sim *s, int node);

/* Runs fn as a callback on a loop of that kind, and runs the simulation until fn returns. Calls with the same io and kind share one
 * loop, which keeps running in sim_run(), so its files, timers and messages stay usable. Returns false if the node crashed inside fn. */
bool sim_call(struct sim *s, struct io *io, enum loop_kind kind, void (*fn)(struct loop *loop, void *arg),
              void *arg);
/* Runs events until the condition holds or `bound_ns` have passed, and returns whether it holds. The condition is tested after each
 * event and at the end. If it is NULL, the whole time passes. */
bool sim_run(struct sim *s, bool (*until)(void *arg), void *arg, int64_t bound_ns);

/* Disk faults. A "file call" is any function that io.h lists for DISK loops, except addr_resolve(). */
enum sim_fault { SIM_CRASH_PROCESS, SIM_CRASH_POWER, SIM_EIO, SIM_FULL };
void sim_fail_at(struct sim *s, int node, int64_t nth,
                 enum sim_fault fault);                /* nth file call from now; 0: never */
int64_t sim_file_calls(const struct sim *s, int node); /* so far */
/* Makes the nth file_size() from now fail; it isn't counted as a file call. Returns true if an earlier such failure was still pending. */
bool sim_size_fail_at(struct sim *s, int node, int64_t nth);
void sim_disk_limit(struct sim *s, int node,
                    int64_t bytes); /* counted in pages of 4 KiB; E_FULL beyond; -1: no limit */
/* While it has no limit, the disk reports this size, of which other programs take `foreign` bytes. No write fails for that. 0 ends it. */
void sim_disk_share(struct sim *s, int node, int64_t size, int64_t foreign);
void sim_disk_errors(struct sim *s, uint32_t ppm); /* sets the option disk_error_ppm */
/* Makes every file call below that path fail with E_IO. NULL ends this. The string isn't copied. */
void sim_disk_break(struct sim *s, int node, const char *below);
/* Likewise, but only opening a file fails, with E_ACCESS. */
void sim_disk_forbid(struct sim *s, int node, const char *below);
int64_t sim_disk_used(const struct sim *s, int node);
/* Replaces the disk of a node that is down with an empty one. */
void sim_disk_new(struct sim *s, int node);
void sim_disk_stall(struct sim *s, int node,
                    int64_t until_ns); /* delays all file calls until then, even cached ones */
/* Slows down the disk of one directory. Below that path, each call that waits for the disk takes `takes_ns` longer, but no longer than
 * until `until_ns`. These are syncs, uncached reads, and listing, making and removing directories; what the page cache serves stays
 * quick. With SIM_FOREVER as `takes_ns` the disk hangs, and as `until_ns` it stays slow. NULL ends this for later calls. The string
 * isn't copied. */
#define SIM_FOREVER (INT64_MAX / 2)
void sim_disk_slow(struct sim *s, int node, const char *below, int64_t takes_ns, int64_t until_ns);
/* Limits how fast syncs and write-backs write below that path. NULL ends this. The string isn't copied. */
void sim_disk_rate(struct sim *s, int node, const char *below, int64_t bytes_per_s);
/* Lets the calls below that path hang until it is called with NULL: all of them, or only those that wait for the disk. The string isn't
 * copied. */
void sim_disk_hang(struct sim *s, int node, const char *below, bool all_calls);
/* Drops the files below that path from the page cache. */
void sim_cache_drop(struct sim *s, int node, const char *below);
/* Sets how long the node's syncs and uncached reads take; NULL: as in the options. */
void sim_disk_speed(struct sim *s, int node, const struct sim_range *disk);
void sim_log_behind(struct sim *s, int node, bool is); /* io_log_progress() shows no more lines as written */
void sim_no_threads(struct sim *s, int node, bool is); /* loop_try_start() fails */
void sim_files_max(struct sim *s, int n); /* sets what io_files_max() returns; nothing enforces it */
int sim_files_open(const struct sim *s, int node);

/* Direct access to a node's disk, for checks and test setup. Anywhere; it takes no virtual time. */
enum err sim_file_read(struct sim *s, int node, const char *path, int64_t at, void *to, size_t len,
                       size_t *got);
int64_t sim_file_size(struct sim *s, int node, const char *path); /* -1: no such file */
/* Calls visit() with the full path of every file and directory below `path`, depth first, in name order. */
void sim_files(struct sim *s, int node, const char *path,
               void (*visit)(void *arg, const char *path, bool is_dir, int64_t size), void *arg);
/* Writes a file durably, and creates missing parent directories. */
enum err sim_file_put(struct sim *s, int node, const char *path, const void *p, size_t len);
enum err sim_file_flip(struct sim *s, int node, const char *path, int64_t at, uint8_t bits); /* bit rot */
/* Bad sectors: reading these pages from the disk fails with E_IO, until one of them is written. The page cache keeps its copies. */
enum err sim_file_spoil(struct sim *s, int node, const char *path, int64_t at, size_t len);
bool sim_file_is_spoiled(struct sim *s, int node, const char *path, int64_t at, size_t len);
bool sim_file_is_synced(struct sim *s, int node, const char *path);
/* These two are durable at once. */
enum err sim_file_cut(struct sim *s, int node, const char *path, int64_t size);
enum err sim_file_remove(struct sim *s, int node, const char *path); /* also a directory with its files */

/* The network. Anywhere. */
struct addr sim_addr(int node, uint16_t port);
void sim_partition(struct sim *s, int from, int to, bool on); /* blocks or unblocks one direction */
/* Blocks the connections to that port between the node and the other nodes 1 .. n, whichever end opens them. Only port 0 ends this. */
void sim_partition_port(struct sim *s, int node, int n, uint16_t port);
/* The settings of one direction between two nodes. They override the options. */
struct sim_link {
    struct sim_range net;
    uint32_t reset_ppm, stall_ppm;
    int64_t bytes_per_s; /* for each connection; 0: no limit */
};
enum { SIM_LINKS_MAX = 64 };
struct sim_link sim_link_plain(const struct sim *s); /* the settings from the options */
void sim_link(struct sim *s, int from, int to, const struct sim_link *link);
/* From now on, a DNS lookup of `node<n>` takes takes_ns and returns `found`. */
void sim_name(struct sim *s, int node, enum err found, int64_t takes_ns);
void sim_heal(struct sim *s);                       /* ends all partitions and resets all link settings */
void sim_reset(struct sim *s, int a, int b);        /* resets every connection between them */
int sim_connections(const struct sim *s, int node); /* that are open at this node */
/* A tap sees the bytes that `from` passes to its kernel, in order, and may change them. dialler: `from` opened the connection. */
typedef void (*sim_tap)(void *arg, uint64_t conn, int from, int to, uint16_t port, bool dialler,
                        struct slice bytes);
void sim_tap_set(struct sim *s, sim_tap tap, void *arg);

/* Responds to each http_call(): sets the body and returns the status. 0: the server stays silent. */
typedef int (*sim_web)(void *arg, const char *url, struct slice *body);
void sim_web_set(struct sim *s, sim_web web, void *arg);
/* Replaces http_call() for the calls that have a session. It runs on the caller's loop, and may sleep. */
struct http_call;
typedef bool (*sim_http)(void *arg, struct io *io, struct http_call *call, struct bytes *body);
void sim_http_set(struct sim *s, sim_http http, void *arg);
/* The environment of all nodes: "NAME=value", and NULL at the end. It isn't copied. */
void sim_env_set(struct sim *s, const char *const *env);

/* A callback for every line that any node logs. */
typedef void (*sim_log_hook)(void *arg, int node, struct slice line);
void sim_log_hook_set(struct sim *s, sim_log_hook log_hook, void *arg);
/* A callback after each path_move() and path_remove(), which sees the disk as a kill would leave it. `path` is the old name. */
typedef void (*sim_path_hook)(void *arg, int node, const char *path);
void sim_path_hook_set(struct sim *s, sim_path_hook path_hook, void *arg);

/* A watcher follows the whole simulation. Each callback may be NULL. */
enum sim_change { SIM_WRITES, SIM_RESIZES, SIM_RENAMES, SIM_REMOVES };
struct sim_watcher {
    struct list link;                           /* list_remove() ends the watch */
    void (*after_event)(struct sim_watcher *w); /* outside of loops */
    /* A node is about to change that path. An open file has the path by which it was opened. */
    void (*before_change)(struct sim_watcher *w, int node, const char *path, enum sim_change change);
    /* A power cut or damage changes the node's disk between these two. */
    void (*before_fault)(struct sim_watcher *w, int node);
    void (*after_fault)(struct sim_watcher *w, int node, const char *damage); /* NULL: a power cut */
    void (*log_line)(struct sim_watcher *w, int node, struct slice line);
};
void sim_watch(struct sim *s, struct sim_watcher *w);
/* Call these around damage, to tell the watchers. */
void sim_damage_begin(struct sim *s, int node);
void sim_damage_end(struct sim *s, int node, const char *damage);
