/* Shared by the files that start and stop a node. start.c and stop.c each have a table of stages, which stages.c runs.
 * register.c registers the node, threads.c creates its loops, reload.c applies changed settings, and service.c
 * reports to the service manager.
 * Loop: the control loop, unless a stage or a comment names another one. */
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
    FILES_OF_NODE = 32, /* files that are always open */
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
    const struct published *old, *now; /* of PART_IMAGE */
    struct call_group *stops;          /* each part that stops adds a call */
};

/* One stage of the start or the stop. A field says on which loops its function runs. The next stage begins when
 * `call` has been returned on all of these loops. A table ends with an empty row. */
struct stage {
    void (*control)(struct server *s, struct msg *call);
    void (*acceptor)(struct server *s, struct msg *call);
    void (*registry)(struct server *s, struct msg *call); /* that of the schema registry's port */
    void (*each_net)(struct net_loop *l, struct msg *call);
    void (*each_serving)(struct serving_loop *d, struct msg *call);
    enum part_event_kind stops_parts; /* for the functions that stop the rows of node/parts.def */
};
extern const struct stage STOP_STAGES[];

struct server {
    struct node node;
    struct server_options options;
    struct loop *control_loop;
    struct authorizer authorizer;
    struct log_dirs log_dirs;
    struct initial_state initial;
    struct log_storage *storage; /* NULL: not a broker, or not started yet */
    struct net_limits limits;
    struct listener_open listeners[LISTENERS_MAX];
    int n_listeners;
    const struct stage *stages; /* the table that runs, or ran last */
    const struct stage *stage;  /* its current row; NULL: the start is complete */
    struct msg stage_call;
    struct msg *waiting_stage; /* the call of a stage that waits for an event: see stage_resume() */
    enum err start_err;        /* set by a stage on another loop: the node stops when that stage has ended */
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
    bool leaving; /* a controlled shutdown is in progress */
    /* What server_may_lack_records() said when the stop began. It goes into the clean-shutdown marker. */
    bool may_lack_records;
    bool restarts; /* the node stops to start again */
    bool serves;   /* it has the broker role */
    enum err why;  /* the reason for the stop */
    char why_text[800];
    struct reloader *reloader; /* NULL: no image has been published yet */
    struct timer reminder;     /* logs what `waiting_stage` waits for */
    struct timer service_tick; /* service.c */
    struct addr monitor_at;    /* metrics.listener; port 0: there is none */
    struct addr registry_at;
    const char *registry_host;                               /* NULL: it serves no schema registry */
    struct listener_security *http_security[HTTP_LISTENERS]; /* at the start; may be NULL */
    bool watchdog_waits;                                     /* for the loops of node.net */
    struct msg watchdog, signal;
};

static inline struct server *server_of(struct node *node)
{
    return container_of(node, struct server, node);
}

/* stages.c */
void stages_run(struct server *s, const struct stage *stages);
void stage_resume(struct server *s); /* returns s->waiting_stage, if there is one */
/* stop.c */
void server_stop(struct server *s, const char *why);
/* Stops the node after an error. advice: what the operator can do; NULL: `what` says it. */
void server_fail(struct server *s, enum err err, const char *what, const char *advice);
/* The same, but the error's own text isn't added to the message. */
void server_fail_with_message(struct server *s, enum err err, const char *message);
void server_free(struct server *s); /* after the last stage of the stop */
/* start.c */
/* Resolves the listener's host to its first address, and reads the listener's certificates. It may block. */
enum err listener_prepare(struct io *io, const struct config *c, const struct config_listener *l, char *why,
                          size_t why_size, struct listener_open *out);
/* Sets `at` to the address of metrics.listener, and returns its host. If there is none, the port is 0 and it returns NULL. It may block. */
const char *metrics_listener_resolve(const struct node *node, struct arena *a, struct addr *at);
/* service.c: notifications to the service manager */
void service_notify_starting(struct server *s);
void service_notify_ready(struct server *s);
void service_notify_stopping(struct server *s);
/* register.c */
void server_registration_new(struct server *s);
/* Reports the cordoned log directories to the controller if they differ from those in the image. */
void server_report_cordoned(struct server *s, const struct image *image);
/* A stage: returns `call` once the node may serve. */
void server_register(struct server *s, struct msg *call);
/* Controlled shutdown: other brokers take over this one's partitions, then it stops. */
void server_leave(struct server *s);
/* parts.c */
/* Passes the event to all parts of that owner. */
void parts_run(enum part_owner of, void *owner, struct part_event e);
/* threads.c */
int serving_loop_count(const struct node *n);
struct serving_loop *serving_loop_new(struct server *s, struct net_loop *net);
struct net_loop *net_loop_start(struct server *s, int index);
void net_loop_on_image(struct image_slot *slot, const struct published *old, const struct published *now);
void loops_free(struct server *s);
/* reload.c */
struct reloader *reloader_start(struct server *s);
/* Returns `call` when the newest settings are applied. */
void reloader_await(struct reloader *r, struct msg *call);
void reloader_stop(struct reloader *r, struct msg *call); /* heap_free() frees it, after control_stop() */
/* After a clean stop the controller believes that a broker's logs are complete, and may elect one without comparing it with a second
 * (metadata/election/election.h). True if that would be wrong: this process began after a crash or from an older disk, and some of its replicas
 * haven't caught up since. Call it before a controlled shutdown, which takes all replicas out of their ISRs. */
bool server_may_lack_records(const struct server *s);
