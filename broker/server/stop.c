/* Stops a node. On SIGTERM, server_leave() in register.c begins a controlled shutdown: the broker's
 * heartbeats ask for it (registration/broker_session.h), and the controller moves its leaderships to other
 * brokers (metadata/decide/heartbeat.c). Then, or at once after a fatal error, server_stop() runs
 * STOP_STAGES.
 * A node that leads the metadata quorum doesn't resign: the other voters hold an election as soon as its port
 * refuses connections. */
#include "base/pool.h"
#include "broker/security/quotas.h"
#include "broker/server/server_internal.h"
#include "bucket/store/bucket.h"
#include "metadata/election/witnesses.h"
#include "net/client/client_security.h"
#include <stdio.h>

/* Lets the followers copy the last records, but only if the stop was asked for. After a fatal error, the
 * sooner this broker is gone, the sooner its partitions get other leaders. */
static void hand_over_partitions(struct serving_loop *serving, struct msg *call)
{
    if (server_of(serving->node)->hands_over && serving->partitions)
        partitions_hand_over(serving->partitions, call);
    else
        loop_return(call);
}

static void stop_monitor(struct server *s, struct msg *call)
{
    if (s->node.monitor)
        monitor_stop(s->node.monitor, call);
    else
        loop_return(call);
}

static void close_listeners(struct server *s, struct msg *call)
{
    listeners_close(s->node.net_shared);
    loop_return(call);
}

static void stop_parts(struct node *n, struct loop *loop, enum part_owner of, void *owner, struct msg *call)
{
    struct call_group *g = call_group_new(n->heap, loop, call);

    parts_run(of, owner, (struct part_event){.kind = server_of(n)->stage->stops_parts, .stops = g});
    call_group_close(g);
}

static void stop_node_parts(struct server *s, struct msg *call)
{
    stop_parts(&s->node, s->control_loop, OF_NODE, &s->node, call);
}

static void stop_net_parts(struct net_loop *l, struct msg *call)
{
    stop_parts(l->node, l->loop, OF_NET_LOOP, l, call);
}

static void stop_serving_parts(struct serving_loop *serving, struct msg *call)
{
    stop_parts(serving->node, serving->loop, OF_SERVING_LOOP, serving, call);
}

static void end_controller_calls_and_parts(struct server *s, struct msg *call)
{
    struct call_group *g = call_group_new(s->node.heap, s->control_loop, call);

    if (s->node.control)
        control_end_calls(s->node.control, call_group_add(g, NULL));
    if (s->node.registry_port)
        registry_port_stop(s->node.registry_port, call_group_add(g, NULL));
    stop_node_parts(s, call_group_add(g, NULL));
    call_group_close(g);
}

/* Each closed connection has sent the acceptor a last message. This stage does nothing but queue behind those
 * messages. */
static void await_closed_connections(struct server *s, struct msg *call)
{
    loop_return(call);
}

static void disconnect_voters(struct server *s, struct msg *call)
{
    if (!s->node.control) {
        loop_return(call);
        return;
    }
    control_stop_publishing(s->node.control);
    control_disconnect(s->node.control, call);
}

static void end_net_loops(struct server *s, struct msg *call)
{
    struct call_group *g = call_group_new(s->node.heap, s->control_loop, call);

    if (s->node.monitor)
        monitor_stop_loop(s->node.monitor, call_group_add(g, NULL));
    for (int i = 0; i < s->node.n_net && i < FIRST_SERVING_LOOP; i++)
        loop_stop(s->node.net[i]->loop, call_group_add(g, NULL));
    call_group_close(g);
}

static void stop_reloader(struct server *s, struct msg *call)
{
    if (s->reloader)
        reloader_stop(s->reloader, call);
    else
        loop_return(call);
}

static void stop_watching_directories(struct server *s, struct msg *call)
{
    if (s->storage)
        log_storage_stop_watching(s->storage, call);
    else
        loop_return(call);
}

static void close_partitions(struct serving_loop *serving, struct msg *call)
{
    partitions_close(serving->partitions, call);
}

static void end_serving_loops(struct server *s, struct msg *call)
{
    struct call_group *g = call_group_new(s->node.heap, s->control_loop, call);

    for (int i = 0; s->node.serving && i < s->node.serving->n; i++)
        loop_stop(s->node.serving->v[i]->loop, call_group_add(g, NULL));
    call_group_close(g);
}

static void end_pool(struct server *s, struct msg *call)
{
    pool_stop(s->node.pool, s->control_loop, call);
}

static void mark_directories_clean(struct server *s, struct msg *call)
{
    if (s->storage)
        log_storage_mark_clean(s->storage, s->broker_epoch, s->may_lack_records);
    loop_return(call);
}

static void close_metadata_log(struct server *s, struct msg *call)
{
    if (s->node.control)
        control_stop(s->node.control, call);
    else
        loop_return(call);
}

/* The message of a signal that has already arrived runs before this call returns. */
static void stop_handling_signals(struct server *s, struct msg *call)
{
    heap_free(s->node.heap, s->node.control); /* the stage before has stopped it */
    s->node.control = NULL;
    io_on_stop(s->node.io, NULL, NULL, NULL);
    loop_return(call);
}

const struct stage STOP_STAGES[] = {
    /* Let the followers copy the last records, while they can still connect. */
    {.each_serving = hand_over_partitions},
    /* Take no new work. */
    {.control = stop_monitor},
    {.acceptor = close_listeners},
    /* Respond to the requests that wait, and close the connections. This is one stage, so that a slow disk or
     * name server keeps no connection open. */
    {.stops_parts = PART_STOP_WITH_CONNECTIONS,
     .control = end_controller_calls_and_parts,
     .each_serving = stop_serving_parts,
     .each_net = stop_net_parts},
    {.acceptor = await_closed_connections},
    {.stops_parts = PART_STOP_AFTER_REQUESTS,
     .control = stop_node_parts,
     .each_serving = stop_serving_parts,
     .each_net = stop_net_parts},
    /* End the network. */
    {.control = disconnect_voters},
    {.control = end_net_loops},
    /* Close the logs. All serving loops keep running until every one has closed its logs, because a directory
     * failure on one is reported to all. */
    {.control = stop_watching_directories, .each_serving = log_storage_stop},
    {.each_serving = close_partitions},
    {.control = end_serving_loops},
    {.control = stop_reloader},
    {.control = end_pool},
    {.control = mark_directories_clean},
    {.control = close_metadata_log},
    {.control = stop_handling_signals},
    {0}, /* server_free() follows */
};

bool server_may_lack_records(const struct server *s)
{
    bool began_clean = registration_continues_last_epoch(s->registration);

    if (!s->storage)
        return false;
    for (int i = 0; i < s->log_dirs.n; i++)
        began_clean &= s->log_dirs.dirs[i].past.is_complete;
    return !began_clean &&
           witnesses_may_predate(control_image(s->node.control), s->node.id, s->node.incarnation);
}

void server_stop(struct server *s, const char *why)
{
    if (s->phase == STOPPING)
        return;
    if (!s->leaving)
        s->may_lack_records = server_may_lack_records(s);
    s->hands_over = s->leaving && s->phase == RUNNING && s->why == E_OK;
    s->phase = STOPPING;
    service_notify_stopping(s);
    if (s->node.bucket)
        bucket_cancel(s->node.bucket);
    isr_changes_stop(s->isr_changes);
    directory_reports_stop(s->directory_reports);
    registration_stop(s->registration);
    TRACE(s->node.io, server_stopping, why);
    if (s->stage)
        stage_resume(s);
    else
        stages_run(s, STOP_STAGES);
}

/* Only the first reason is kept. It is logged at once, because a failed disk may delay the end. */
void server_fail_with_message(struct server *s, enum err err, const char *message)
{
    if (s->why == E_OK) {
        s->why = err;
        snprintf(s->why_text, sizeof(s->why_text), "%s", message);
        TRACE(s->node.io, server_failed, s->why_text);
    }
    server_stop(s, "fatal error");
}

void server_fail(struct server *s, enum err err, const char *what, const char *advice)
{
    char message[sizeof(s->why_text)];

    snprintf(message, sizeof(message), "%.600s (%s)%s%s", what, err_text(err), advice ? ": " : "",
             advice ? advice : "");
    server_fail_with_message(s, err, message);
}

void server_free(struct server *s)
{
    struct heap *heap = s->node.heap;
    struct loop *loop = s->control_loop;
    struct server_options options = s->options;
    enum err why = s->why;
    bool restarts = s->restarts && !why;
    char text[sizeof(s->why_text)];

    memcpy(text, s->why_text, sizeof(text));
    TRACE(s->node.io, server_stopped);
    registration_drop(s->registration);
    heap_free(heap, s->reloader);
    loops_free(s);
    bucket_close(s->node.bucket);
    for (int i = 0; i < s->n_listeners; i++) /* NULL if the listener was opened and took it over */
        listener_security_unref(s->listeners[i].security);
    for (int i = 0; i < HTTP_LISTENERS; i++)
        listener_security_unref(s->http_security[i]);
    client_security_unref(s->node.to_brokers);
    client_security_unref(s->node.to_controllers);
    accounts_free(s->node.accounts);
    quotas_free(s->node.quotas, s->node.heap);
    log_dirs_drop(&s->log_dirs);
    arena_drop(&s->arena);
    heap_free(heap, (void *)s->limits.per_ip);
    heap_free(heap, s);
    if (restarts)
        options.restart(options.arg);
    else
        options.stopped(options.arg, why, text);
    loop_stop(loop, NULL);
}
