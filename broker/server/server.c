/* Starts a node.
 *
 * 1. The control loop reads the directories.
 * 2. The NET loops of the cluster and of the acceptor start, and the controller listener opens. The quorum loads its
 *    log. If there are several voters, they talk to each other over that listener.
 * 3. The other loops start and find their partitions. The first metadata image is published to all loops.
 * 4. The other listeners open. The broker registers and is unfenced.
 * 5. When every loop has an image in which the broker is unfenced, waiting connections are accepted and
 *    `ready` is called.
 *
 * So no client sees the state of a previous run. A node without the broker role has no partitions. It is ready in
 * step 4 and doesn't wait for its registration. A node without the controller role has no controller listener and
 * fetches the metadata log from the voters. */
#include "base/check.h"
#include "base/ip.h"
#include "base/unpacker.h"
#include "broker/api/handlers.h"
#include "broker/liveness/lost_brokers.h"
#include "broker/partition/upkeep.h"
#include "broker/peer/dial.h"
#include "broker/security/authorize.h"
#include "broker/security/quotas.h"
#include "broker/server/server_internal.h"
#include <stdio.h>

/* ---- images reach the loops ---- */

/* When all loops have recovered, the id of this boot is written, and checkpoint rounds begin. */
static void all_recovered(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, recovered);
    enum err err = boot_recovered(&s->boot);

    if (err)
        TRACE(s->node.io, checkpoint_failed, "a log directory", s->boot.why);
    if (s->boot.scanning)
        TRACE(s->node.io, recovery_ends);
    rounds_run(s->rounds);
}

/* After boot_recovered(), the next process reports that no record is missing (boot_kept_epoch()). So this process must have
 * registered first, and told the controller that records may be missing. */
void server_recovered(struct server *s)
{
    if (!s->scanned || s->phase != RUNNING)
        return;
    s->recovered.run = all_recovered;
    loop_post(s->node.disks->v[0]->loop, &s->recovered);
}

static void on_disk_recovered(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, recovered);

    s->scanned = true;
    server_recovered(s);
}

static void disk_recovered(void *arg)
{
    struct server *s = server_of(((struct disk_loop *)arg)->node);

    if (atomic_fetch_sub(&s->recovering, 1) == 1)
        loop_post(s->control_loop,
                  &s->recovered); /* this message knows whether the first DISK loop still exists */
}

static void disk_adopted(struct image_slot *slot, const struct published *old, const struct published *now)
{
    struct disk_loop *d = container_of(slot, struct disk_loop, slot);

    disk_loop_adopted(slot, old, now);
    if (old)
        return;
    if (boot_must_recover(&server_of(d->node)->boot))
        upkeep_recover(d->partitions->upkeep, disk_recovered, d);
    else if (d->index == 0)
        rounds_run(server_of(d->node)->rounds);
}

/* ---- loops ---- */

/* Checks the limit of open files first. Otherwise an unrelated step would fail later. */
static bool files_enough(struct server *s)
{
    int has = io_files_max(s->node.io);
    int needs =
        FILES_OF_NODE +
        FILES_OF_NET_LOOP * (FIRST_CLIENT_LOOP + (int)config_int(s->node.config, C_num_network_threads)) +
        FILES_OF_DISK_LOOP * (int)config_int(s->node.config, C_num_io_threads);

    if (has < needs)
        snprintf(s->boot.why, sizeof(s->boot.why),
                 "this node needs %d open files at least, and may have %d: raise the limit (ulimit -n, or "
                 "LimitNOFILE= of "
                 "its service), or lower num.network.threads and num.io.threads",
                 needs, has);
    return has >= needs;
}

static void disk_loops_start(struct server *s)
{
    struct node *n = &s->node;
    int wanted = (int)config_int(control_config(n->control), C_num_io_threads);
    struct disk_loops *t = heap_alloc(n->heap, sizeof(*t) + (size_t)wanted * sizeof(struct disk_loop *));

    n->throttles = heap_alloc(n->heap, sizeof(*n->throttles));
    n->unpacker = unpacker_start(n->io);
    n->state_memory.groups = heap_part(n->heap);
    n->state_memory.transactions = heap_part(n->heap);
    n->disks = t;
    t->n = wanted;
    for (int i = 0; i < wanted; i++)
        t->v[i] = disk_loop_start(s, i);
}

/* The loops of the controller listener. They start before there is anything to serve to clients. */
static void net_first_start(struct server *s)
{
    struct node *n = &s->node;

    n->net_shared = net_shared_new(n, &s->limits);
    n->net = heap_alloc(n->heap, FIRST_CLIENT_LOOP * sizeof(struct net_loop *));
    for (; n->n_net < FIRST_CLIENT_LOOP; n->n_net++)
        n->net[n->n_net] = net_loop_start(s, n->n_net);
    s->acceptor = n->net[ACCEPTOR_LOOP];
    for (int i = 0; i < s->n_listeners; i++)
        if (s->listeners[i].config->controller)
            s->listeners[i].cluster = n->net[CLUSTER_LOOP];
}

static void net_loops_start(struct server *s)
{
    struct node *n = &s->node;
    int wanted = FIRST_CLIENT_LOOP + (int)config_int(control_config(n->control), C_num_network_threads);

    n->net = heap_resize(n->heap, n->net, (size_t)wanted * sizeof(struct net_loop *));
    for (; n->n_net < wanted; n->n_net++)
        n->net[n->n_net] = net_loop_start(s, n->n_net);
}

/* ---- start ---- */

static void listener_failed(struct server *s, enum err err)
{
    const struct config_listener *l = s->opening;

    snprintf(s->boot.why, sizeof(s->boot.why), "listener %s://%s:%u could not be opened", l->name, l->host,
             l->port);
    server_fail(s, err, s->boot.why, NULL);
}

static void listeners_opened(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, opened);

    if (s->phase == STOPPING)
        return;
    if (s->open_err) {
        listener_failed(s, s->open_err);
        return;
    }
    server_register(s);
}

/* Opens the listeners of controllers, or all others, on the acceptor's loop. */
static enum err listeners_of(struct server *s, bool controllers)
{
    enum err err = E_OK;

    for (int i = 0; i < s->n_listeners && !err; i++)
        if (s->listeners[i].config->controller == controllers) {
            s->opening = s->listeners[i].config;
            err = listeners_open(s->node.net_shared, s->acceptor, &s->listeners[i], 1);
        }
    return err;
}

static void listeners_run(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, open);

    s->open_err = listeners_of(s, false);
    s->opened.run = listeners_opened;
    loop_post(s->control_loop, &s->opened);
}

static void early_opened(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, early);

    if (s->phase != STOPPING && s->early_err)
        listener_failed(s, s->early_err);
}

static void early_run(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, early);

    s->early_err = listeners_of(s, true);
    s->early.run = early_opened;
    loop_post(s->control_loop, &s->early);
}

/* Sets buffer sizes only if the settings name them; the kernel chooses better ones. */
static int32_t buffer_bytes(const struct config *c, enum config_id id)
{
    return config_is_given(c, id) ? (int32_t)config_int(c, id) : -1;
}

enum err listener_prepare(struct io *io, const struct config *c, const struct config_listener *l, char *why,
                          size_t room, struct listener_open *out)
{
    int found = 1;
    enum err err = E_OK;
    char reason[400];
    const char *between = config_brokers(c)->listener;

    *out = (struct listener_open){.config = l,
                                  .between_brokers = between && strcmp(between, l->name) == 0,
                                  .serve = l->controller ? handler_find_controller : handler_find_broker,
                                  .send_bytes = buffer_bytes(c, C_socket_send_buffer_bytes),
                                  .receive_bytes = buffer_bytes(c, C_socket_receive_buffer_bytes)};
    if (l->host[0])
        err = addr_find(io, l->host, l->port, &out->at, 1, &found);
    out->at.port = l->port;
    if (err || !found) {
        snprintf(why, room, "listener %s: no address for %s", l->name, l->host);
        return err ? err : E_NOENT;
    }
    err = listener_security_new(io, c, l, reason, sizeof(reason), &out->security);
    if (err)
        snprintf(why, room, "listener %s: %s", l->name, reason);
    return err;
}

/* If metrics.listener can't be opened, the node starts without it and logs an error. */
static void monitor_failed(void *arg, enum err err)
{
    struct server *s = arg;

    TRACE(s->node.io, monitor_not_open, config_str(s->node.config, C_metrics_listener), err_text(err));
}

/* Sets s->monitor_at to the address of metrics.listener, and returns its host.
 * If there is none, sets the port to 0 and returns NULL. */
static const char *monitor_resolve(struct server *s)
{
    const char *host;
    int found = 1;
    enum err err = E_OK;

    if (!config_metrics_listener(s->node.config, &s->arena, &host, &s->monitor_at.port))
        return NULL;
    if (host[0])
        err = addr_find(s->node.io, host, s->monitor_at.port, &s->monitor_at, 1, &found);
    if (!err && found)
        return host;
    monitor_failed(s, err ? err : E_NOENT);
    s->monitor_at.port = 0;
    return NULL;
}

/* Warns of plain text on a public address without ACLs: once, because the advice is the same for each listener. */
static void unprotected_warn(const struct server *s)
{
    struct authorizer rules;

    if (authorizer_init(&rules, s->node.config))
        return;
    for (int i = 0; i < s->n_listeners; i++) {
        const struct listener_open *o = &s->listeners[i];

        if (strcmp(o->config->protocol, "PLAINTEXT") == 0 && !ip_is_loopback(o->at.ip)) {
            TRACE(s->node.io, listener_unprotected, o->config->name, o->config->port);
            return;
        }
    }
}

static enum err listeners_resolve(struct server *s)
{
    int n;
    const struct config_listener *v = config_listeners(s->node.config, &n);

    for (int i = 0; i < n && s->n_listeners < LISTENERS_MAX; i++) {
        enum err err = listener_prepare(s->node.io, s->node.config, &v[i], s->boot.why, sizeof(s->boot.why),
                                        &s->listeners[s->n_listeners]);

        if (err)
            return err;
        s->n_listeners++;
    }
    unprotected_warn(s);
    return E_OK;
}

/* Finds the partitions and starts their maintenance, on a broker. */
static void partitions_start(struct server *s, const struct image *image)
{
    struct node *n = &s->node;

    disk_loops_start(s);
    s->rounds = rounds_new(n, &s->boot);
    s->recovering = n->disks->n;
    s->recovered.run = on_disk_recovered;
    s->kept_epoch = boot_kept_epoch(&s->boot, image_broker(image, n->id));
    boot_find(&s->boot, n, image);
    for (int i = 0; i < n->disks->n; i++)
        control_slot(n->control, &n->disks->v[i]->slot, n->disks->v[i]->loop, LOOP_DISK, disk_adopted);
}

static void on_loaded(void *arg, const struct image *image)
{
    struct server *s = arg;
    struct node *n = &s->node;
    enum err err;

    if (s->phase == STOPPING)
        return;
    if (s->serves &&
        ((err = boot_begins(&s->boot, image)) != E_OK || (err = boot_running(&s->boot)) != E_OK)) {
        server_fail(s, err, s->boot.why, NULL);
        return;
    }
    if (s->serves)
        partitions_start(s, image);
    n->reader = loop_start(n->io, LOOP_DISK, "reader");
    net_loops_start(s);
    control_slot(n->control, &s->limits_slot, n->reader, LOOP_DISK, limits_adopted);
    for (int i = 0; i < n->n_net; i++)
        control_slot(n->control, &n->net[i]->slot, n->net[i]->loop, LOOP_NET, net_adopted);
    if (s->node.monitor)
        monitor_adopt(s->node.monitor);
    control_publish(n->control);
    atomic_store(&n->stage, NODE_REGISTERS);
    s->open.run = listeners_run;
    loop_post(n->net[ACCEPTOR_LOOP]->loop, &s->open);
}

static void on_leader(void *arg, bool self)
{
    registration_set_leader(((struct server *)arg)->registration, self);
}

static void on_quorum_lost(void *arg, bool is)
{
    struct server *s = arg;

    registration_set_quorum_lost(s->registration, is);
    if (s->node.monitor && s->phase != STOPPING)
        monitor_set_quorum_lost(s->node.monitor, is);
}

static void on_published(void *arg, const struct image *image)
{
    registration_set_image(((struct server *)arg)->registration, image);
    server_report_cordoned(arg, image);
}

static void on_dir_failed(void *arg, enum err err, const char *what)
{
    server_fail(arg, err, what, NULL);
}

/* An error of the metadata directory, at the start or later. The advice depends on whether the disk has
 * failed. */
static void on_failed(void *arg, enum err err, const char *what)
{
    bool disk = err == E_IO || err == E_ACCESS || err == E_READ_ONLY || err == E_KAFKA_STORAGE_ERROR;

    server_fail(arg, err, what, disk ? "replace the disk, or set metadata.log.dir to another one" : NULL);
}

static void on_restart(void *arg, const char *why)
{
    struct server *s = arg;

    s->restarts |= s->phase != STOPPING;
    stop_begin(s, why);
}

static void server_begin(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, begin);
    const struct control_ops ops = {.loaded = on_loaded,
                                    .leader = on_leader,
                                    .quorum_lost = on_quorum_lost,
                                    .published = on_published,
                                    .configured = on_configured,
                                    .failed = on_failed,
                                    .restart = on_restart,
                                    .arg = s};
    struct control_settings settings = {.loop = s->control_loop, .config = s->node.config};
    enum err err;

    service_starts(s);
    if (!files_enough(s)) {
        server_fail(s, E_FILES, s->boot.why, NULL);
        return;
    }
    err = boot_open(&s->boot, s->node.io, s->node.config);
    if (err) {
        on_failed(s, err, s->boot.why);
        return;
    }
    err = listeners_resolve(s);
    if (!err)
        err = dial_security(&s->node, s->boot.why, sizeof(s->boot.why));
    if (err) {
        server_fail(s, err, s->boot.why, NULL);
        return;
    }
    net_limits_of(s->node.io, s->node.heap, s->node.config, &s->limits);
    boot_reserve(&s->boot);
    snprintf(s->node.cluster_id, sizeof(s->node.cluster_id), "%s", s->boot.metadata.meta.cluster_id);
    io_random(s->node.io, s->node.incarnation.b, sizeof(s->node.incarnation.b));
    settings.metadata_dir_id = s->boot.metadata.meta.directory_id;
    settings.features = s->boot.features;
    settings.users = s->boot.users;
    settings.formatted = &s->boot.formatted;
    net_first_start(s);
    s->node.control = control_start(&s->node, &settings, &ops);
    const char *monitor_host = monitor_resolve(s);
    if (s->monitor_at.port)
        s->node.monitor =
            monitor_start(&s->node, s->control_loop, monitor_host, &s->monitor_at, monitor_failed, s);
    s->early.run = early_run;
    loop_post(s->node.net[ACCEPTOR_LOOP]->loop, &s->early);
}

static void signal_came(struct msg *msg)
{
    server_leave(container_of(msg, struct server, signal));
}

struct node *server_start(struct io *io, const struct server_options *options)
{
    struct server *s = heap_alloc(io_heap(io), sizeof(*s));
    struct node *n = &s->node;
    uint64_t seed;

    n->io = io;
    n->heap = io_heap(io);
    n->config = options->config;
    n->id = (int32_t)config_int(n->config, C_node_id);
    s->serves = config_serves(n->config);
    n->handler_of = handler_find;
    io_random(io, &seed, sizeof(seed));
    n->quotas = quotas_new(n->heap, n->config, seed);
    if (authorizer_init(&s->authorizer, n->config))
        n->authorizer = &s->authorizer;
    s->options = *options;
    arena_init(&s->arena, n->heap, SIZE_MAX);
    s->control_loop = loop_start(io, LOOP_DISK, "control");
    n->directory_reports = directory_reports_new(
        n, s->control_loop, &(struct directory_reports_ops){.failed = on_dir_failed, .arg = s});
    n->lost_brokers = lost_brokers_new(n->heap);
    n->isr_changes = isr_changes_new(n, s->control_loop);
    server_registration_new(s);
    n->observers = observers_new(n, s->control_loop);
    s->begin.run = server_begin;
    s->signal.run = signal_came;
    io_on_stop(io, s->control_loop, &s->signal);
    loop_post(s->control_loop, &s->begin);
    return n;
}
