/* What the files that start and stop a node share. The start and the stop are each a table of stages, in
 * start.c and stop.c, which stages.c runs one after the other. register.c registers the node with the
 * controller, threads.c creates the node's loops, reload.c applies changed settings, and service.c reports to
 * the service manager (systemd).
 * Loop: the control loop, unless a stage or a comment names another loop. */
#pragma once
#include "base/call.h"
#include "base/crypto/crypto.h"
#include "base/trace.h"
#include "broker/control/controller/control.h"
#include "broker/control/controller/initial_state.h"
#include "broker/control/registration/directory_reports.h"
#include "broker/control/registration/health_reports.h"
#include "broker/control/registration/isr_changes.h"
#include "broker/control/registration/registration.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/storage/log_storage.h"
#include "broker/data/storage/throttle.h"
#include "broker/monitor/monitor.h"
#include "broker/peer/dial.h"
#include "broker/peer/leader_apis.h"
#include "broker/request/listener_security.h"
#include "broker/request/net.h"
#include "broker/server/server.h"
#include "broker/services/registry/registry_port.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/ControllerRegistration.h"

enum {
    LISTENERS_MAX = 16,
    FILES_OF_NODE = 32, /* the files that a node always has open */
    FILES_OF_LOOP = 8
};

enum phase { STARTING, RUNNING, STOPPING };

struct reloader;
struct server;

enum part_owner { OF_NODE, OF_NET_LOOP, OF_SERVING_LOOP };
struct part_event {
    enum part_event_kind {
        PART_CREATE,
        PART_IMAGE,
        PART_STOP_WITH_CONNECTIONS,
        PART_STOP_AFTER_REQUESTS,
        PART_STOP_NEVER,
        PART_DROP
    } kind;
    const struct published *old, *now; /* with PART_IMAGE, the previous and the new metadata image */
    struct call_group *stops;          /* each component that begins to stop adds a call to this group */
};

/* One stage of a node's start or stop. The name of each field says on which event loops its function runs.
 * The next stage begins when the functions have completed `call` on all of these loops. A table of stages
 * ends with a zeroed entry. */
struct stage {
    void (*control)(struct server *s, struct msg *call);
    void (*acceptor)(struct server *s, struct msg *call);
    /* Runs on the loop that serves the schema registry's port. */
    void (*registry)(struct server *s, struct msg *call);
    void (*each_net)(struct net_loop *l, struct msg *call);
    void (*each_serving)(struct serving_loop *d, struct msg *call);
    /* Says which components of node/parts.def stop, if this stage's functions stop components. */
    enum part_event_kind stops_parts;
};
extern const struct stage STOP_STAGES[];

struct server {
    struct node node;
    struct server_options options;
    struct loop *control_loop;
    struct authorizer authorizer;
    struct log_dirs log_dirs;
    struct initial_state initial;
    struct log_storage *storage; /* NULL if the node is no broker, or if its storage isn't started yet */
    struct net_limits limits;
    struct listener_open listeners[LISTENERS_MAX];
    int n_listeners;
    const struct stage *stages; /* the table of stages that is running, or ran last */
    const struct stage *stage;  /* the current row of `stages`; NULL once the start is complete */
    struct msg stage_call;
    /* The call of a stage of the start or stop that waits for an event; stage_resume() completes the call. */
    struct msg *waiting_stage;
    /* Set by a stage that fails on another loop; the node stops when that stage has ended. */
    enum err start_err;
    char start_why[400];
    bool loaded; /* the metadata has been loaded */
    struct registration *registration;
    struct isr_changes *isr_changes;
    struct directory_reports *directory_reports;
    struct BrokerRegistrationRequest broker_request;
    struct ControllerRegistrationRequest controller_request;
    struct arena arena;
    int64_t broker_epoch;
    enum phase phase;
    bool leaving;    /* a controlled shutdown is in progress */
    bool hands_over; /* the stop was asked for, so it first lets the followers copy the last records */
    /* True if this broker's logs may have lacked records when the stop began (server_may_lack_records()). The
     * value is stored in the marker file of the clean shutdown. */
    bool may_lack_records;
    bool restarts; /* true if the node stops in order to start again */
    bool serves;   /* true if the node has the broker role */
    enum err why;  /* the reason for the stop */
    char why_text[800];
    struct reloader *reloader; /* NULL until the first metadata image is published */
    struct timer reminder;     /* logs or checks what the start or the stop is waiting for */
    int64_t vote_deadline_ns;  /* when the start stops waiting for this controller's vote */
    bool has_announced;        /* the node has told the service manager that it is ready */
    struct timer service_tick; /* the timer for the periodic notifications of service.c */
    struct addr monitor_at;    /* the address of metrics.listener; port 0 if that isn't set */
    struct addr registry_at;
    const char *registry_host; /* NULL if the node serves no schema registry */
    /* The security settings of the HTTP listeners, as read at the start; each may be NULL. */
    struct listener_security *http_security[HTTP_LISTENERS];
    /* True while the watchdog of service.c waits for the loops of node.net to respond. */
    bool watchdog_waits;
    struct msg watchdog, signal;
};

static inline struct server *server_of(struct node *node)
{
    return container_of(node, struct server, node);
}

/* stages.c */
void stages_run(struct server *s, const struct stage *stages);
/* Lets the start or the stop continue, if a stage waits for an event: completes s->waiting_stage. */
void stage_resume(struct server *s);
/* stop.c */
void server_stop(struct server *s, const char *why);
/* Stops the node after an error. `what` says what has failed. `advice` says what the operator can do, and is
 * NULL if `what` says that already. */
void server_fail(struct server *s, enum err err, const char *what, const char *advice);
/* Like server_fail(), but uses `message` as it is, without adding the text of `err`. */
void server_fail_with_message(struct server *s, enum err err, const char *message);
/* Frees the server, calls options.stopped or options.restart, and ends the control loop. Call it after the
 * last stage of the stop. */
void server_free(struct server *s);
/* start.c */
/* Resolves the listener's host to its first address, and reads the listener's certificates. May block. */
enum err listener_prepare(struct io *io, const struct config *c, const struct config_listener *l, char *why,
                          size_t why_size, struct listener_open *out);
/* Sets *at to the address of metrics.listener, and returns that listener's host. If the setting is empty,
 * sets the port to 0 and returns NULL. May block. */
const char *metrics_listener_resolve(const struct node *node, struct arena *a, struct addr *at);
/* service.c: notifications to the service manager */
void service_notify_starting(struct server *s);
void service_notify_ready(struct server *s);
void service_notify_stopping(struct server *s);
/* register.c */
void server_registration_new(struct server *s);
/* Reports the directories in cordoned.log.dirs to the controller, if they differ from those that the metadata
 * has for this broker. */
void server_report_cordoned(struct server *s, const struct image *image);
/* Stops the node and returns false if another machine has taken this node's place in cluster.nodes. This node
 * must not register then, because that would take the replicas away from the other machine. */
bool server_check_place(struct server *s);
/* A stage of the start: registers the node with the controller, and completes `call` once the node may
 * serve. */
void server_register(struct server *s, struct msg *call);
/* Begins a controlled shutdown: other brokers take over this broker's partitions, and then this broker
 * stops. */
void server_leave(struct server *s);
/* parts.c */
/* Passes the event `e`, such as creation, a new metadata image or a stop, to all components (node/parts.def)
 * of `owner`. `of` says whether `owner` is the node or one of its event loops. */
void parts_run(enum part_owner of, void *owner, struct part_event e);
/* threads.c */
int serving_loop_count(const struct node *n);
struct serving_loop *serving_loop_new(struct server *s, struct net_loop *net);
struct net_loop *net_loop_start(struct server *s, int index);
void net_loop_on_image(struct image_slot *slot, const struct published *old, const struct published *now);
void loops_free(struct server *s);
/* reload.c */
struct reloader *reloader_start(struct server *s);
/* Completes `call` when the newest settings are applied. */
void reloader_await(struct reloader *r, struct msg *call);
/* Stops the periodic reloading of settings and certificates, and completes `call` when the newest settings
 * are applied. The caller frees the reloader with heap_free(), after control_stop(). */
void reloader_stop(struct reloader *r, struct msg *call);
/* Returns true if this broker's logs may lack records: this process began after a crash or from an older copy
 * of the disk, and some of its replicas haven't caught up since. A clean stop must record that. Otherwise the
 * controller believes that the logs are complete, and may elect one of them without comparing it with a
 * second replica (metadata/election/election.h). Call it before a controlled shutdown, which takes all
 * replicas out of their ISRs. */
bool server_may_lack_records(const struct server *s);
