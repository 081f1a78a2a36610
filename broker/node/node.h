/* A node is one running weir server: a broker, a controller, or both. This header has the structs through
 * which the node's event loops find each other and their state. A DISK loop may block on the disk; a NET loop
 * or a SERVING loop must not. The loops are:
 *
 *     control   DISK loop: the controller, the Raft quorum, images, dynamic settings (control/controller/)
 *     net[0]    NET loop of the cluster: Raft messages, liveness, heartbeats. It serves no client
 *               (control/voters/, control/liveness/, peer/)
 *     net[1]    NET loop that accepts connections. It also serves clients of the controller listener,
 *               and forwards the requests of clients to the active controller
 *     net[2…]   SERVING loops, also in serving[]. Each has a share of the connections (request/, api/)
 *               and a share of the partitions (data/, services/coordinator/)
 *     quorum    DISK loop: writes and reads the metadata log (quorum/storage.h)
 *     monitor   NET loop: the status page and /metrics (monitor/)
 *     pool      the thread pool: DISK loops, started on demand, for all work that may block or takes
 *               long (base/pool.h)
 *
 * The pool has these job queues:
 * - for each log directory: syncs, reads, opening logs, background work (data/storage/jobs.h);
 * - for each loop: name lookups, TLS handshakes, logins (net/host_lookup.h, request/internal.h);
 * - for the node: long work on records (base/compression/unpacker.h), writing the epoch journal
 *   (data/storage/epoch_writer.h), reloading certificates and limits (server/reload.c), and the monitor's
 *   look at the process and the disks (monitor/system.h).
 *
 * A request begins and ends on its connection's loop. The request stays on that thread unless another loop
 * owns one of its partitions.
 *
 * Loop:   only a loop itself uses its struct, except for the fields that never change after the start (io,
 *         heap, loops, ids).
 * Images: an image is the cluster's whole metadata at one moment. The control loop publishes each committed
 *         image to every loop (struct image_slot). When that message arrives, the loop "adopts" the image: it
 *         switches to the new image, calls its listeners with the old and the new image, and posts the old
 *         image back. A loop's fields `image` and `config` are what the loop has adopted, and are valid until
 *         the next adoption. So a handler that has waited for a message must read these fields again.
 * Start:  server/start.c and server/stop.c have the order of the start and of the stop. parts.def lists the
 *         components that they create and stop. */
#pragma once
#include "base/containers/map.h"
#include "base/io.h"
#include "broker/node/fenced_brokers.h"
#include "broker/node/lease.h"
#include "broker/node/state_memory.h"
#include "config/config.h"
#include "metadata/image.h"
#include "net/host_lookup.h"
#include <stdatomic.h>

struct accounts;
struct health_reports;
struct authorizer;
struct client_security;
struct control;
struct leader_apis;
struct monitor;
struct net_shared;
struct store;
struct throttles;
struct unpacker;
struct quotas;
struct node;
struct serving_loop;

/* All serving loops of a broker. partition_loop() in partition_id.h says which loop owns a partition. */
struct serving_loops {
    int n;
    struct serving_loop *v[];
};

/* A metadata image with the settings that result from it, as published to one loop. The publisher puts the
 * newest image into the loop's slot, and takes the previous image back if the loop hasn't adopted that yet.
 * So at most one image waits for each loop. */
struct published {
    const struct image *image;
    const struct config *config; /* this broker's settings, including the dynamic settings in `image` */
    /* Counts the metadata snapshots that this node has received and that may have come from a backup. If the
     * count has risen, a topic that the new image lacks may just be newer than the backup, and not
     * deleted. */
    uint32_t possible_restores;
};

struct image_slot {
    struct loop *loop;
    /* If true, the response to a request that changes the metadata waits until the slot's event loop has the
     * metadata image with that change. */
    bool serves_requests;
    _Atomic(struct published *) newest;
    struct msg adopt; /* posted to the loop when an image is put into the empty slot */
    void (*adopted)(struct image_slot *s, const struct published *old, const struct published *now);
    struct published *now; /* the image that the loop uses now */
    /* The metadata offset of the image that the loop uses, or -1 before the first image. Kept only if
     * `serves_requests` is set, and used by the control loop. */
    int64_t adopted_offset;
};

/* slot_hold() returns the event loop's current metadata image and settings, and keeps them valid until
 * slot_release(), for work that continues in later callbacks. Call both functions on the slot's loop. */
struct published *slot_hold(struct image_slot *s);
void slot_release(struct image_slot *s, struct published *p);

enum { FORWARDED_APIS_MAX = 24 };
struct api_range {
    int16_t key, min, max;
};

/* The versions that the active controller supports of the APIs that brokers forward to it
 * (peer/leader_apis.h). */
struct api_ranges {
    bool known; /* if false, only this node's own versions limit the APIs */
    int n;
    struct api_range v[FORWARDED_APIS_MAX];
};

enum { CLUSTER_LOOP, ACCEPTOR_LOOP, FIRST_SERVING_LOOP }; /* indexes of node.net */

/* The state of one event loop that has network connections. */
struct net_loop {
    struct node *node;
    struct loop *loop;
    int index;
    char name[16];
    /* This event loop's state for partitions; NULL on the loops that own no partitions, CLUSTER_LOOP and
     * ACCEPTOR_LOOP. */
    struct serving_loop *serving;
    struct image_slot slot;
    const struct image *image;
    const struct config *config;
    /* The API versions that the active controller supports (peer/leader_apis.h). */
    struct api_ranges controller;
    /* The thread pool's queue for the name lookups of connections that this event loop opens
     * (net/host_lookup.h). */
    struct pool_queue dialing;
    /* The connections that brokers have opened to this loop (control/controller/controller_tasks.c). */
    struct list broker_connections;
    struct fenced_brokers fenced;
    uint64_t access_version; /* grows when topics, partitions or ACLs change */
#define NET_PART(field, type, ...) struct type *field;
#include "broker/node/parts.def"
};

/* The state of one serving loop: an event loop that owns some of the broker's partitions. */
struct serving_loop {
    struct node *node;
    struct loop *loop;
    int index;
    struct net_loop *net; /* the same loop's state for connections */
    const struct image *image;
    const struct config *config;
    /* The parts of requests for this event loop's partitions (shards, data/replica/scatter.h) that wait for
     * the thread pool or take several steps, and the parts that are queued behind them. */
    struct list long_shards;
    struct list broker_channels; /* this loop's channels to other brokers (peer/channel.c) */
    struct store *store;         /* this loop's logs (data/storage/store.h) */
#define SERVING_PART(field, type, ...) struct type *field;
#include "broker/node/parts.def"
};

/* Says where the code that serves partitions sends one kind of report for the controller, such as ISR changes
 * (reports.h): the event loop, the function and the object that receive the report. */
struct report_inbox {
    struct loop *loop;
    msg_fn receive;
    void *receiver;
};

/* A node's identity, and pointers to its components. Only server/ sets these fields, while the node starts.
 * Each component is changed only through the header that its comment names. */
struct node {
    struct io *io;
    struct heap *heap;
    const struct config *config; /* only the read-only settings; the dynamic ones come with each image */
    int32_t id;
    struct uuid incarnation; /* identifies this process in its registration as a broker */
    char cluster_id[64];

    /* the loops */
    /* The event loops with connections. The array is reallocated once, before the first metadata image is
     * published. */
    struct net_loop **net;
    int n_net;
    struct serving_loops *serving; /* NULL if the node is no broker, or if the metadata isn't loaded yet */
    struct pool *pool;
    /* Decompresses records in the pool (base/compression/unpacker.h); NULL if `serving` is NULL. */
    struct unpacker *unpacker;
    /* The S3 bucket or shared directory (bucket/store/bucket.h); NULL if the node is no broker, or if
     * bucket.url isn't set. */
    struct bucket *bucket;
    /* The counters and problems of tiered storage and the backup (node/bucket_health.h); NULL if `bucket` is
     * NULL. */
    struct bucket_health *bucket_health;

    /* shared by the control plane and the data plane */
    struct net_shared *net_shared; /* request/net.h: listeners, limits and the table of APIs */
    /* Checks ACLs (security/authorize.h); NULL if everything is allowed. */
    const struct authorizer *authorizer;
    struct accounts *accounts; /* the memory that each user holds (base/fairness/account.h) */
    struct quotas *quotas;     /* the clients' use of their quotas (security/quotas.h) */
    /* Certificates and login for connections to brokers (peer/dial.h); NULL for plain text. */
    struct client_security *to_brokers;
    /* Certificates and login for connections to controllers (peer/dial.h); NULL for plain text. */
    struct client_security *to_controllers;
    /* The API versions that the active controller supports (peer/leader_apis.h). */
    struct leader_apis *leader_apis;
    /* The brokers that have probably just died (node/lost_brokers.h). */
    struct lost_brokers *lost_brokers;
    struct seen_addresses *seen_addresses; /* net/seen_addresses.h */
    /* The memory for state that clients create, such as groups (node/state_memory.h). */
    struct state_memory state_memory;
    /* Says whether this broker may have been fenced, and so replaced as a leader (node/lease.h). */
    struct lease lease;
    /* This broker's reports about its logs of partitions without a leader; only the control loop uses this
     * field. */
    struct log_reports *log_reports;
    /* Where to send reports for the controller about ISR changes, log directories, and the logs of partitions
     * without a leader (node/reports.h). */
    struct report_inbox isr_inbox, directory_inbox, log_inbox;
    /* Where to send reports for the controller about health problems and tiered storage (node/reports.h). */
    struct report_inbox health_inbox, tier_inbox;

    struct control *control;       /* the control plane: controller/control.h */
    struct health_reports *health; /* this broker's health problems: registration/health_reports.h */
    /* The replication throttles, which the serving loops share (data/storage/throttle.h). */
    struct throttles *throttles;
    /* Serves the status page and the metrics (monitor/monitor.h); NULL if the node is no broker and
     * metrics.listener isn't set. */
    struct monitor *monitor;
    /* The schema registry's HTTP server (services/registry/registry_port.h); NULL if the node serves no
     * schema registry. */
    struct registry_port *registry_port;
#define NODE_PART(field, type, ...) struct type *field;
#include "broker/node/parts.def"
    /* The bytes of truncated records that replicas have saved in separate files, and how many of these were
     * committed (data/storage/set_aside_files.h). */
    _Atomic int64_t set_aside_bytes, set_aside_committed_bytes;
    /* The logs of deleted topics (data/storage/kept_logs.h); NULL until the broker has its storage. */
    struct kept_logs *_Atomic kept_logs;
    /* The numbers of partition directories that the metadata doesn't know, and of -stray directories
     * (data/storage/set_aside_files.h). */
    _Atomic int32_t unknown_partitions, stray_partitions;
    /* True while this broker uploads records for the backup (services/backup/copy.c). */
    atomic_bool copies_for_backup;
    /* How often a directory has released its reserved disk space (log/dir/reserve.h). The count is for the
     * whole node, because directories may share a disk. */
    atomic_uint reserve_releases;
    /* When a failure to make a secure connection to another node was last logged; 0 if never (peer/channel.h). */
    _Atomic int64_t untrusted_at;
    /* Of the partitions that this broker leads: in how many does compaction keep expired tombstones because
     * the backup hasn't copied them, and in how many because a follower hasn't. `awaited_follower` is one
     * such follower. Set by data/storage/cleaner.c. */
    _Atomic int32_t purges_awaiting_backup, purges_awaiting_followers, awaited_follower;
};
