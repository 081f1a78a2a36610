/* Starts a node. START_STAGES has the order.
 *
 * Connections are accepted only when every loop has an image in which this broker is registered and unfenced,
 * so no client sees the state of a previous run. A node without the broker role has no partitions and doesn't
 * wait for its registration. A node without the controller role has no controller listener, and fetches the
 * metadata log from the voters. */
#include "base/check.h"
#include "base/compression/unpacker.h"
#include "base/pool.h"
#include "base/reason.h"
#include "base/text/ip.h"
#include "base/version.h"
#include "broker/api/handlers.h"
#include "broker/api/transactions/init_producer_id.h"
#include "broker/control/registration/tier_changes.h"
#include "broker/data/replica/copy_window.h"
#include "broker/node/bucket_health.h"
#include "broker/node/lost_brokers.h"
#include "broker/peer/channel.h"
#include "broker/peer/dial.h"
#include "broker/security/authorize.h"
#include "broker/security/quotas.h"
#include "broker/server/server_internal.h"
#include "bucket/store/bucket.h"
#include "net/client/client_security.h"
#include "net/seen_addresses.h"
#include <stdio.h>

#define COPY_METADATA_ADVICE                                                                                 \
    "if a restart doesn't help and other controllers work, set metadata.log.dir to a new directory (with "   \
    "secure=true, copy authority.pem into it), run `weir format --ignore-formatted` and start the node: "    \
    "it then copies the metadata from them"
enum {
    REMIND_MS = 10000,
    VOTE_WAIT_S = 30, /* the longest time for which a node that serves postpones saying that it is ready */
    VOTE_POLL_MS = 20
};

/* ---- loops ---- */

/* Checks the limit of open files first. Otherwise an unrelated step would fail later. */
static bool check_file_limit(struct server *s)
{
    int has = io_files_max(s->node.io);
    int needs = FILES_OF_NODE + FILES_OF_LOOP * (1 + serving_loop_count(&s->node));

    if (has < needs)
        return fail_because(
            s->log_dirs.why, sizeof(s->log_dirs.why),
            "this node needs %d open files at least, and may have %d: raise the limit (ulimit -n, or "
            "LimitNOFILE= of its service), or lower num.serving.threads",
            needs, has);
    return true;
}

static void serving_loops_start(struct server *s)
{
    struct node *n = &s->node;
    int wanted = serving_loop_count(n);
    struct serving_loops *t =
        heap_alloc(n->heap, sizeof(*t) + (size_t)wanted * sizeof(struct serving_loop *));

    n->throttles = heap_alloc(n->heap, sizeof(*n->throttles));
    n->throttles->copy_window = copy_window_new(n->heap);
    n->unpacker = unpacker_new(n->io, n->pool);
    n->state_memory.groups = heap_part(n->heap);
    n->state_memory.transactions = heap_part(n->heap);
    n->serving = t;
    t->n = wanted;
    n->net = heap_resize(n->heap, n->net, (size_t)(n->n_net + wanted) * sizeof(struct net_loop *));
    for (int i = 0; i < wanted; i++, n->n_net++) {
        n->net[n->n_net] = net_loop_start(s, n->n_net);
        t->v[i] = serving_loop_new(s, n->net[n->n_net]);
    }
}

/* Starts the NET loops of the controller listener, which are needed before the metadata is loaded. */
static void start_controller_net_loops(struct server *s)
{
    struct node *n = &s->node;

    n->net_shared = net_shared_new(n, &s->limits, handler_find);
    n->net = heap_array(n->heap, struct net_loop *, FIRST_SERVING_LOOP);
    for (; n->n_net < FIRST_SERVING_LOOP; n->n_net++)
        n->net[n->n_net] = net_loop_start(s, n->n_net);
    for (int i = 0; i < s->n_listeners; i++)
        if (s->listeners[i].config->controller)
            s->listeners[i].cluster = n->net[CLUSTER_LOOP];
}

/* ---- listeners ---- */

/* Returns a socket's buffer size if the operator has set one. Otherwise returns -1, because the kernel
 * chooses better sizes than Kafka's defaults. */
static int32_t buffer_bytes(const struct config *c, enum config_id id)
{
    return config_is_given(c, id) ? (int32_t)config_int(c, id) : -1;
}

enum err listener_prepare(struct io *io, const struct config *c, const struct config_listener *l, char *why,
                          size_t why_size, struct listener_open *out)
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
        err = addr_resolve(io, l->host, l->port, &out->at, 1, &found);
    out->at.port = l->port;
    if (err || !found)
        return error_because(err ? err : E_NOENT, why, why_size, "listener %s: no address for %s", l->name,
                             l->host);
    err = listener_security_new(io, c, l, reason, sizeof(reason), &out->security);
    if (err)
        return error_because(err, why, why_size, "listener %s: %s", l->name, reason);
    return E_OK;
}

/* If metrics.listener can't be opened, the node starts without it and logs an error. */
static void on_monitor_failed(void *arg, enum err err)
{
    struct server *s = arg;

    TRACE(s->node.io, monitor_not_open, config_str(s->node.config, C_metrics_listener), err_text(err));
}

/* Resolves a setting of the form host:port. *host is NULL if the setting is empty. */
static enum err resolve_setting(const struct node *node, enum config_id id, struct arena *a,
                                const char **host, struct addr *at)
{
    int found = 1;
    enum err err = E_OK;

    *host = NULL;
    if (config_address(node->config, id, a, host, &at->port) && **host)
        err = addr_resolve(node->io, *host, at->port, at, 1, &found);
    return !err && !found ? E_NOENT : err;
}

const char *metrics_listener_resolve(const struct node *node, struct arena *a, struct addr *at)
{
    const char *host;
    const enum err err = resolve_setting(node, C_metrics_listener, a, &host, at);

    if (!err)
        return host;
    TRACE(node->io, monitor_not_open, config_str(node->config, C_metrics_listener), err_text(err));
    at->port = 0;
    return NULL;
}

static enum err registry_listener_resolve(struct server *s)
{
    const enum err err =
        resolve_setting(&s->node, C_schema_registry_listener, &s->arena, &s->registry_host, &s->registry_at);

    if (err)
        return error_because(err, s->log_dirs.why, sizeof(s->log_dirs.why),
                             "schema.registry.listener: no address for %s", s->registry_host);
    return E_OK;
}

/* Logs a warning if a listener serves plain text on a public address without ACLs. It logs only one, because
 * the advice is the same for all listeners. */
static void warn_if_unprotected(const struct server *s)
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
    const struct config_listener *v = config_listeners(s->options.config, &n);

    if (n > LISTENERS_MAX)
        return error_because(E_INVALID_CONFIG, s->log_dirs.why, sizeof(s->log_dirs.why),
                             "listeners: a node can have at most %d", LISTENERS_MAX);
    for (int i = 0; i < n; i++) {
        enum err err = listener_prepare(s->node.io, s->options.config, &v[i], s->log_dirs.why,
                                        sizeof(s->log_dirs.why), &s->listeners[s->n_listeners]);

        if (err)
            return err;
        s->n_listeners++;
    }
    warn_if_unprotected(s);
    return E_OK;
}

/* On a broker: starts the serving loops and finds their partitions. */
static enum err partitions_start(struct server *s, const struct image *image)
{
    struct node *n = &s->node;
    enum err err = log_storage_new(n, s->control_loop, &s->log_dirs, image, &s->storage);

    if (err)
        return err;
    serving_loops_start(s);
    log_storage_find_partitions(s->storage, image);
    return E_OK;
}

/* ---- events of the control loop ---- */

static void on_topic_deleted(void *arg, const struct image_topic *topic)
{
    struct server *s = arg;

    if (s->serves)
        log_dirs_note_deleted(&s->log_dirs, topic);
}

static void on_loaded(void *arg, const struct image *image)
{
    struct server *s = arg;

    s->loaded = true;
    stage_resume(s);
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
    if (!server_check_place(arg))
        return;
    registration_set_image(((struct server *)arg)->registration, image);
    server_report_cordoned(arg, image);
}

static void on_dir_failed(void *arg, enum err err, const char *what)
{
    server_fail(arg, err, what, NULL);
}

/* The last step of a controlled shutdown. */
static void on_dirs_reported(void *arg)
{
    server_stop(arg, "asked to");
}

/* An error of the metadata directory, at the start or later. `advice` applies unless the disk has failed. */
static void fail_for_metadata_dir(struct server *s, enum err err, const char *what, const char *advice)
{
    bool disk = err == E_IO || err == E_ACCESS || err == E_READ_ONLY || err == E_KAFKA_STORAGE_ERROR;

    if (err == E_UNSUPPORTED_VERSION) /* this error's text is about requests, not files */
        server_fail_with_message(s, err, what);
    else
        server_fail(s, err, what, disk ? "replace the disk, or set metadata.log.dir to another one" : advice);
}

static void on_metadata_failed(void *arg, enum err err, const char *what)
{
    if (err ==
        E_DUPLICATE_BROKER_REGISTRATION) /* another machine is this node, and the directory is intact */
        server_fail_with_message(arg, E_INVALID_CONFIG, what);
    else
        fail_for_metadata_dir(arg, err, what, COPY_METADATA_ADVICE);
}

static void on_restart(void *arg, const char *why)
{
    struct server *s = arg;

    s->restarts |= s->phase != STOPPING;
    server_stop(s, why);
}

/* ---- the stages ---- */

static enum err initial_state_load(struct server *s)
{
    struct log_dirs *dirs = &s->log_dirs;

    return initial_state_read(s->node.io, dirs->metadata.path, &s->arena, &s->initial, dirs->why,
                              sizeof(dirs->why));
}

/* Reads the certificates, passwords and keytabs of the listeners and of this node's connections to others.
 * They are needed to get the metadata, so they come from the file, like the first connection limits. reload.c
 * then applies the dynamic settings. */
static enum err credentials_read(struct server *s)
{
    enum err err = listeners_resolve(s);

    if (!err && config_is_broker(s->node.config))
        err = registry_listener_resolve(s);
    for (enum http_listener i = 0; i < HTTP_LISTENERS && !err; i++)
        err = http_port_read_security(s->node.io, s->options.config, i, s->log_dirs.why,
                                      sizeof(s->log_dirs.why), &s->http_security[i]);
    if (!err)
        err = dial_load_credentials(&s->node, s->options.config, s->log_dirs.why, sizeof(s->log_dirs.why));
    return err;
}

/* Opens the bucket, if this is a broker with bucket.url. This sends no request, so a bucket that is down
 * doesn't stop the start. */
static enum err open_bucket(struct server *s, const char *folder)
{
    static_assert(sizeof(s->log_dirs.why) >= BUCKET_WHY_MAX, "bucket_open() writes its message there");
    struct node *n = &s->node;
    const char *url = config_str(n->config, C_bucket_url);

    if (!url || !*url || !config_is_broker(n->config))
        return E_OK;
    n->bucket = bucket_open(n->io, n->config, folder, s->log_dirs.why);
    if (!n->bucket)
        return E_INVALID_CONFIG;
    n->bucket_health = arena_alloc(&s->arena, sizeof(*n->bucket_health));
    n->bucket_health->point.ms = io_wall_ms(n->io);
    return E_OK;
}

/* Tests the access to the bucket, for server_check(). The test uses no cluster's folder, because a new node
 * has none yet. */
static enum err try_bucket(struct server *s)
{
    enum err err = open_bucket(s, "");
    struct bucket_call call = {.bucket = s->node.bucket, .heap = s->node.heap};

    if (call.bucket) {
        err = bucket_check(&call);
        if (err)
            snprintf(s->log_dirs.why, sizeof(s->log_dirs.why), "%s", call.why);
    }
    bucket_close(call.bucket);
    return err;
}

/* Returns true if the start may go on. Whatever can stop it here, server_check() must find as well. */
static bool prepare_start(struct server *s)
{
    if (!check_file_limit(s)) {
        server_fail(s, E_FILES, s->log_dirs.why, NULL);
        return false;
    }
    enum err err = log_dirs_open(&s->log_dirs, s->node.io, s->node.config);

    if (err) {
        fail_for_metadata_dir(s, err, s->log_dirs.why, NULL);
        return false;
    }
    err = initial_state_load(s);
    if (err) {
        on_metadata_failed(s, err, s->log_dirs.why);
        return false;
    }
    err = credentials_read(s);
    if (!err)
        err = open_bucket(s, s->log_dirs.metadata.meta.cluster_id);
    if (err)
        server_fail(s, err, s->log_dirs.why, NULL);
    return !err;
}

const char *server_check(struct io *io, const struct config *config, bool formats, struct arena *a)
{
    struct server *s = heap_alloc(io_heap(io), sizeof(*s));
    enum err err = E_FILES;

    s->node.io = io;
    s->node.heap = io_heap(io);
    s->node.config = s->options.config = config;
    arena_init(&s->arena, s->node.heap, SIZE_MAX);
    if (check_file_limit(s))
        err = log_dirs_check(&s->log_dirs, io, config, formats);
    if (!err && s->log_dirs.metadata.path)
        err = initial_state_load(s);
    if (!err)
        err = credentials_read(s);
    if (!err)
        err = try_bucket(s);
    const char *why = err ? arena_str(a, SLICE(s->log_dirs.why)) : NULL;

    for (int i = 0; i < s->n_listeners; i++)
        listener_security_unref(s->listeners[i].security);
    for (int i = 0; i < HTTP_LISTENERS; i++)
        listener_security_unref(s->http_security[i]);
    client_security_unref(s->node.to_brokers);
    client_security_unref(s->node.to_controllers);
    arena_drop(&s->arena);
    heap_free(io_heap(io), s);
    return why;
}

static void read_directories_and_certificates(struct server *s, struct msg *call)
{
    service_notify_starting(s);
    if (prepare_start(s)) {
        net_limits_from_config(s->node.io, s->node.heap, s->options.config, &s->limits);
        log_dirs_update_reserves(&s->node, &s->log_dirs);
        snprintf(s->node.cluster_id, sizeof(s->node.cluster_id), "%s", s->log_dirs.metadata.meta.cluster_id);
        io_random(s->node.io, s->node.incarnation.b, sizeof(s->node.incarnation.b));
    }
    loop_return(call);
}

static void start_quorum(struct server *s, struct msg *call)
{
    const struct control_ops ops = {.topic_deleted = on_topic_deleted,
                                    .loaded = on_loaded,
                                    .leader = on_leader,
                                    .quorum_lost = on_quorum_lost,
                                    .published = on_published,
                                    .failed = on_metadata_failed,
                                    .restart = on_restart,
                                    .arg = s};
    const struct control_settings settings = {.loop = s->control_loop,
                                              .config = s->options.config,
                                              .metadata_dir_id = s->log_dirs.metadata.meta.directory_id,
                                              .features = s->initial.features,
                                              .users = s->initial.users,
                                              .formatted = &s->initial.voters};

    start_controller_net_loops(s);
    s->node.control = control_start(&s->node, &settings, &ops);
    parts_run(OF_NODE, &s->node, (struct part_event){.kind = PART_CREATE});
    const char *monitor_host = metrics_listener_resolve(&s->node, &s->arena, &s->monitor_at);
    if (s->monitor_at.port || s->serves)
        s->node.monitor = monitor_start(&s->node, s->control_loop, monitor_host, &s->monitor_at,
                                        s->http_security[HTTP_METRICS], on_monitor_failed, s);
    loop_return(call);
}

static void open_listeners(struct server *s, bool of_controllers)
{
    for (int i = 0; i < s->n_listeners && !s->start_err; i++) {
        const struct config_listener *l = s->listeners[i].config;

        if (l->controller != of_controllers)
            continue;
        s->start_err = listeners_add(s->node.net_shared, s->node.net[ACCEPTOR_LOOP], &s->listeners[i]);
        if (s->start_err)
            snprintf(s->start_why, sizeof(s->start_why), "listener %s://%s:%u could not be opened", l->name,
                     l->host, l->port);
    }
}

static void open_controller_listeners(struct server *s, struct msg *call)
{
    open_listeners(s, true);
    loop_return(call);
}

static void report_metadata_awaited(struct timer *timer)
{
    struct server *s = container_of(timer, struct server, reminder);

    if (channels_are_untrusted(&s->node, loop_now(s->control_loop)))
        TRACE(s->node.io, metadata_awaited_untrusted);
    else
        TRACE(s->node.io, metadata_awaited, s->node.cluster_id, s->log_dirs.metadata.path);
    timer_set(s->control_loop, timer, loop_now(s->control_loop) + REMIND_MS * NS_PER_MS);
}

static void await_metadata(struct server *s, struct msg *call)
{
    s->reminder.fire = report_metadata_awaited;
    timer_set(s->control_loop, &s->reminder, loop_now(s->control_loop) + REMIND_MS * NS_PER_MS);
    s->waiting_stage = call;
    if (s->loaded)
        stage_resume(s);
}

static void start_loops_and_publish(struct server *s, struct msg *call)
{
    struct node *n = &s->node;
    enum err err = E_OK;

    if (s->serves)
        err = partitions_start(s, control_image(n->control));
    if (err) {
        server_fail(s, err, s->log_dirs.why, NULL);
        loop_return(call);
        return;
    }
    if (s->registry_host)
        n->registry_port = registry_port_new(n->net[FIRST_SERVING_LOOP], s->registry_host, &s->registry_at,
                                             s->http_security[HTTP_REGISTRY]);
    s->reloader = reloader_start(s);
    for (int i = 0; i < n->n_net; i++)
        control_add_image_slot(n->control, &n->net[i]->slot, n->net[i]->loop, true, net_loop_on_image);
    if (n->monitor)
        monitor_subscribe_to_images(n->monitor);
    control_start_publishing(n->control);
    monitor_set_stage(n->monitor, NODE_REGISTERS);
    loop_return(call);
}

static void open_client_listeners(struct server *s, struct msg *call)
{
    open_listeners(s, false);
    loop_return(call);
}

static void open_registry(struct server *s, struct msg *call)
{
    s->start_err = http_port_open(registry_http_port(s->node.registry_port));
    if (s->start_err)
        snprintf(s->start_why, sizeof(s->start_why), "schema.registry.listener=%s could not be opened",
                 config_str(s->node.config, C_schema_registry_listener));
    loop_return(call);
}

static void serve_registry(struct server *s, struct msg *call)
{
    registry_port_serve(s->node.registry_port);
    loop_return(call);
}

/* Starts to accept clients. Until now their connections have waited in the kernel's backlog. */
static void accept_clients(struct server *s, struct msg *call)
{
    listeners_set_net_loops(s->node.net_shared, s->node.net + FIRST_SERVING_LOOP,
                            s->node.n_net - FIRST_SERVING_LOOP);
    loop_return(call);
}

/* Waits until the dynamic settings are applied, so that no client logs in with a password or a certificate
 * that such a setting has replaced. */
static void await_dynamic_settings(struct server *s, struct msg *call)
{
    reloader_await(s->reloader, call);
}

static void prefetch_ids_on_loop(struct msg *call)
{
    producer_ids_prefetch(call_arg(call));
    loop_return(call);
}

/* While a Kafka controller leads, each serving loop gets a block of producer ids in advance. Kafka's
 * controllers may soon be stopped for a takeover, and new producers shouldn't have to wait for their ids
 * then. */
static void prefetch_producer_ids(struct server *s, struct msg *call)
{
    struct call_group *g = call_group_new(s->node.heap, s->control_loop, call);
    const bool is_needed = s->serves && control_quorum_view(s->node.control).leader_program == PROGRAM_KAFKA;

    for (int i = FIRST_SERVING_LOOP; is_needed && i < s->node.n_net; i++)
        loop_post(s->node.net[i]->loop, call_group_add(g, s->node.net[i]->producer_ids),
                  prefetch_ids_on_loop);
    call_group_close(g);
}

static void check_vote(struct timer *timer)
{
    struct server *s = container_of(timer, struct server, reminder);
    const int64_t now = loop_now(s->control_loop);

    if (s->leaving) /* the node is not to say that it is ready; server_stop() ends the stage */
        return;
    if (!control_expects_vote(s->node.control)) {
        stage_resume(s);
    } else if (now >= s->vote_deadline_ns) {
        TRACE(s->node.io, vote_awaited_in_vain, VOTE_WAIT_S);
        stage_resume(s);
    } else {
        timer_set(s->control_loop, timer, now + VOTE_POLL_MS * NS_PER_MS);
    }
}

/* Postpones saying "ready" until this controller votes. Automation takes "ready" as its permission to stop
 * the next node. If this node has a new disk and doesn't vote yet, that stop can end the quorum. The node
 * already serves clients while it waits. */
static void await_vote(struct server *s, struct msg *call)
{
    if (s->options.serving)
        s->options.serving(s->options.arg);
    s->waiting_stage = call;
    s->vote_deadline_ns = loop_now(s->control_loop) + VOTE_WAIT_S * NS_PER_S;
    s->reminder.fire = check_vote;
    check_vote(&s->reminder);
}

static void announce_ready(struct server *s, struct msg *call)
{
    struct addr bound[LISTENERS_MAX];

    for (int i = 0; i < s->n_listeners; i++)
        bound[i] = s->listeners[i].at;
    if (s->node.registry_port) {
        const char *url = registry_port_url(s->node.registry_port, SLICE("127.0.0.1"), &s->arena);

        TRACE(s->node.io, registry_listens, url);
        if (s->options.registry_ready)
            s->options.registry_ready(s->options.arg, url);
    }
    TRACE(s->node.io, server_started, WEIR_VERSION_TEXT, s->node.id, s->node.cluster_id,
          s->serves ? "ready for clients" : "ready as a controller");
    service_notify_ready(s);
    s->options.ready(s->options.arg, bound, s->n_listeners);
    loop_return(call);
}

static const struct stage START_STAGES[] = {
    {.control = read_directories_and_certificates},
    /* Load the metadata. Several voters need each other's controller listeners for that. */
    {.control = start_quorum},
    {.acceptor = open_controller_listeners},
    {.control = await_metadata},
    /* Start the loops of partitions and clients, and send each of them the first image. */
    {.control = start_loops_and_publish},
    /* Join the cluster. The registration names the ports, so they are opened first. */
    {.acceptor = open_client_listeners},
    {.registry = open_registry},
    {.control = server_register},
    {.control = await_dynamic_settings},
    {.control = prefetch_producer_ids, .acceptor = accept_clients, .registry = serve_registry},
    {.control = await_vote},
    {.control = announce_ready},
    {0},
};

static void run_start_stages(struct msg *msg)
{
    stages_run(container_of(msg, struct server, stage_call), START_STAGES);
}

static void on_signal(struct msg *msg)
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
    arena_init(&s->arena, n->heap, SIZE_MAX);
    n->config = config_read_only_view(options->config, &s->arena);
    n->id = (int32_t)config_int(n->config, C_node_id);
    s->serves = config_is_broker(n->config);
    io_random(io, &seed, sizeof(seed));
    n->accounts = accounts_new(n->heap, io, seed);
    n->quotas = quotas_new(n->heap, n->config, seed);
    if (authorizer_init(&s->authorizer, n->config))
        n->authorizer = &s->authorizer;
    s->options = *options;
    s->control_loop = loop_start(io, LOOP_DISK, "control");
    n->pool = pool_start(io);
    s->directory_reports = directory_reports_new(
        n, s->control_loop,
        &(struct directory_reports_ops){.failed = on_dir_failed, .flushed = on_dirs_reported, .arg = s});
    n->seen_addresses = heap_alloc(n->heap, sizeof(*n->seen_addresses));
    n->lost_brokers = lost_brokers_new(n->heap);
    lease_init(&n->lease);
    s->isr_changes = isr_changes_new(n, s->control_loop);
    n->tier_inbox = tier_changes_inbox(n, s->control_loop);
    n->isr_inbox = isr_changes_inbox(s->isr_changes);
    n->directory_inbox = directory_reports_inbox(s->directory_reports);
    server_registration_new(s);
    n->leader_apis = leader_apis_new(n, s->control_loop);
    loop_post(s->control_loop, &s->stage_call, run_start_stages);
    io_on_stop(io, s->control_loop, &s->signal, on_signal);
    return n;
}
