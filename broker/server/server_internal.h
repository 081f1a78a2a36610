/* Shared by the files that start and stop a node: server.c starts it, register.c registers it, stop.c stops
 * it, threads.c creates its loops, limits.c updates its network limits, service.c tells the service manager.
 * Loop: the control loop, except for messages that name another one. */
#pragma once
#include "base/crypto.h"
#include "base/trace.h"
#include "broker/controller/control.h"
#include "broker/monitor/monitor.h"
#include "broker/net/listener_security.h"
#include "broker/net/net.h"
#include "broker/partition/checkpoint_rounds.h"
#include "broker/partition/log_dirs_open.h"
#include "broker/partition/partitions.h"
#include "broker/partition/throttle.h"
#include "broker/peer/dial.h"
#include "broker/registration/directory_reports.h"
#include "broker/registration/isr_changes.h"
#include "broker/registration/registration.h"
#include "broker/server/server.h"
#include "broker/voters/metadata_fetch_server.h"
#include "proto_gen.h"

enum {
    LISTENERS_MAX = 16,
    FILES_OF_NODE = 32, /* files that are always open */
    FILES_OF_NET_LOOP = 4,
    FILES_OF_DISK_LOOP = 4
};

enum phase { STARTING, RUNNING, STOPPING };

struct server {
    struct node node;
    struct server_options options;
    struct loop *control_loop;
    struct authorizer authorizer;
    struct boot boot;
    struct rounds *rounds;
    struct net_limits limits;
    struct listener_open listeners[LISTENERS_MAX];
    int n_listeners;
    enum err early_err, open_err;
    const struct config_listener *opening; /* the last one that was tried */
    struct registration *registration;
    struct BrokerRegistrationRequest broker_request;
    struct ControllerRegistrationRequest controller_request;
    struct arena arena;
    int64_t broker_epoch;
    int64_t kept_epoch; /* boot_kept_epoch() */
    enum phase phase;
    bool leaving;                /* a controlled shutdown is in progress */
    bool restarts;               /* the node stops to start again */
    bool serves;                 /* it has the broker role */
    struct net_loop *acceptor;   /* for use on that loop, because the array node.net grows during the start */
    int io_threads, net_threads; /* as set now; a change takes effect at the next start */
    int pending;                 /* loops that have not finished the current step of the stop */
    bool *dir_ok;                /* for each DISK loop, one value for each directory */
    enum err why;                /* the reason for the stop */
    char why_text[800];
    _Atomic int recovering;        /* loops that still scan their partitions after a power failure */
    bool scanned;                  /* none of them does any more */
    struct image_slot limits_slot; /* on the reader: limits.c */
    struct timer service_tick;     /* service.c */
    /* used by the reader: certificates.c */
    const struct config *certificates_config;
    uint8_t certificates[LISTENERS_MAX][DIGEST_MAX]; /* a digest of each listener's settings and files */
    uint8_t peer_certificates[2][DIGEST_MAX];        /* the same for each enum dial_to */
    bool certificates_known;
    struct timer certificates_tick;
    struct addr monitor_at; /* metrics.listener; port 0: there is none */
    int unanswered;         /* NET loops that the watchdog waits for */
    struct msg reader_stopping;
    struct msg begin, early, open, opened, signal, step, calls, recovered, monitor_ended;
};

static inline struct server *server_of(struct node *node)
{
    return container_of(node, struct server, node);
}

/* advice: what the operator can do; NULL: `what` says it. */
void server_fail(struct server *s, enum err err, const char *what, const char *advice);
void stop_begin(struct server *s, const char *why);
/* After a power cut: calls boot_recovered() once all partitions are scanned and this node is registered. */
void server_recovered(struct server *s);
/* Resolves the listener's host to its first address, and reads the listener's certificates. On a DISK loop. */
enum err listener_prepare(struct io *io, const struct config *c, const struct config_listener *l, char *why,
                          size_t room, struct listener_open *out);
/* service.c: what the service manager is told */
void service_starts(struct server *s);
void service_ready(struct server *s);
void service_stops(struct server *s);
/* register.c */
struct slice advertised_host_of(const struct config_listener *l);
void server_registration_new(struct server *s);
/* Reports the cordoned log directories to the controller if they differ from those in the image. */
void server_report_cordoned(struct server *s, const struct image *image);
void server_register(struct server *s); /* the listeners are open; `ready` follows */
/* Controlled shutdown: other brokers take over this one's partitions, then it stops. */
void server_leave(struct server *s);
/* threads.c */
struct disk_loop *disk_loop_start(struct server *s, int index);
struct net_loop *net_loop_start(struct server *s, int index);
void disk_loop_adopted(struct image_slot *slot, const struct published *old, const struct published *now);
void net_adopted(struct image_slot *slot, const struct published *old, const struct published *now);
void on_configured(void *arg, const struct config *config);
void loops_free(struct server *s);
void certificates_adopted(struct server *s, const struct config *config); /* on the reader: certificates.c */
/* On the reader: resolves changed network limits and sends them to the acceptor. */
void limits_adopted(struct image_slot *slot, const struct published *old, const struct published *now);
