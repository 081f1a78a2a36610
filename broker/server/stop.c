/* Stops a node step by step: listeners, coordinators, connections, partitions, and the metadata quorum last. */
#include "base/unpacker.h"
#include "broker/coordinator/group_coordinator.h"
#include "broker/coordinator/transaction_check.h"
#include "broker/coordinator/transaction_coordinator.h"
#include "broker/peer/client_security.h"
#include "broker/security/quotas.h"
#include "broker/server/server_internal.h"
#include <stdio.h>

enum { STOP_GRACE_NS = 2000000000 };

/* Stops the node after an error. Only the first reason is kept. It is logged at once, because a failed disk
 * may delay the end. */
void server_fail(struct server *s, enum err err, const char *what, const char *advice)
{
    if (s->why == E_OK) {
        s->why = err;
        snprintf(s->why_text, sizeof(s->why_text), "%.600s (%s)%s%s", what, err_text(err), advice ? ": " : "",
                 advice ? advice : "");
        TRACE(s->node.io, server_failed, s->why_text);
    }
    stop_begin(s, "fatal error");
}

/* ---- the steps of a stop: each waits for its loops, and the last loop to finish begins the next step ---- */

static void server_free(struct server *s)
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
    loops_free(s);
    for (int i = 0; i < s->n_listeners; i++)
        listener_security_unref(
            s->listeners[i].security); /* NULL if the listener was opened and took it over */
    client_security_unref(s->node.to_brokers);
    client_security_unref(s->node.to_controllers);
    quotas_free(s->node.quotas, s->node.heap);
    boot_drop(&s->boot);
    arena_drop(&s->arena);
    heap_free(heap, (void *)s->limits.per_ip);
    heap_free(heap, s->dir_ok);
    heap_free(heap, s);
    if (restarts)
        options.restart(options.arg);
    else
        options.stopped(options.arg, why, text);
    loop_stop(loop, NULL, NULL);
}

static void signals_ended(struct msg *msg)
{
    server_free(container_of(msg, struct server, step));
}

/* If a signal has come, its message runs before this one comes back. */
static void control_stopped(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, step);

    io_on_stop(s->node.io, NULL, NULL);
    s->step.run = signals_ended;
    loop_post(s->control_loop, &s->step);
}

static void control_end(struct server *s)
{
    s->step.run = control_stopped;
    control_stop(s->node.control, &s->step);
}

static void all_disks_stopped(struct server *s)
{
    if (--s->pending > 0)
        return;
    for (int i = 0; i < s->boot.n; i++)
        if (!s->boot.dirs[i].offline && boot_checkpoint(&s->boot, &s->node, i) != E_OK)
            s->dir_ok[i] = false;
    boot_clean(&s->boot, s->dir_ok, s->node.disks->n, s->broker_epoch > 0 ? s->broker_epoch : s->kept_epoch,
               s->node.incarnation);
    control_end(s);
}

static void disk_stopped(struct msg *msg)
{
    all_disks_stopped(server_of(container_of(msg, struct disk_loop, stopping)->node));
}

static void unpacker_stopped(struct msg *msg)
{
    all_disks_stopped(container_of(msg, struct server, step));
}

/* Every partition is closed and the reader has ended. Only now may a DISK loop end, because a directory that
 * fails on one loop is reported to all of them. */
static void all_partitions_closed(struct server *s)
{
    if (--s->pending > 0)
        return;
    s->pending = s->node.disks->n + 1;
    s->step.run = unpacker_stopped;
    unpacker_stop(s->node.unpacker, s->control_loop, &s->step);
    for (int i = 0; i < s->node.disks->n; i++) {
        s->node.disks->v[i]->stopping.run = disk_stopped;
        loop_stop(s->node.disks->v[i]->loop, s->control_loop, &s->node.disks->v[i]->stopping);
    }
}

static void reader_stopped(struct msg *msg)
{
    all_partitions_closed(container_of(msg, struct server, reader_stopping));
}

static void on_disk_closed(struct msg *msg)
{
    all_partitions_closed(server_of(container_of(msg, struct disk_loop, stopping)->node));
}

static void disk_closed(void *arg)
{
    struct disk_loop *d = arg;

    d->stopping.run = on_disk_closed;
    loop_post(server_of(d->node)->control_loop, &d->stopping);
}

static void disk_close(struct msg *msg)
{
    struct disk_loop *d = container_of(msg, struct disk_loop, stopping);
    struct server *s = server_of(d->node);

    partitions_close(d->partitions, s->dir_ok + d->index * s->boot.n, disk_closed, d);
}

static void rounds_over(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, step);

    s->pending = s->node.disks->n + 1;
    s->reader_stopping.run = reader_stopped;
    loop_stop(s->node.reader, s->control_loop, &s->reader_stopping);
    for (int i = 0; i < s->node.disks->n; i++) {
        s->node.disks->v[i]->stopping.run = disk_close;
        loop_post(s->node.disks->v[i]->loop, &s->node.disks->v[i]->stopping);
    }
}

static void rounds_end(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, step);

    s->step.run = rounds_over;
    rounds_stop(s->rounds, s->control_loop, &s->step);
}

static void reader_ended(struct msg *msg)
{
    control_end(container_of(msg, struct server, reader_stopping));
}

/* A node without partitions, or one that stops before it has found them. */
static void reader_end(struct server *s)
{
    s->reader_stopping.run = reader_ended;
    if (s->node.reader)
        loop_stop(s->node.reader, s->control_loop, &s->reader_stopping);
    else
        loop_post(s->control_loop, &s->reader_stopping);
}

static void all_nets_stopped(struct server *s)
{
    if (--s->pending > 0)
        return;
    if (!s->node.disks) {
        reader_end(s);
        return;
    }
    s->step.run = rounds_end;
    loop_post(s->node.disks->v[0]->loop, &s->step);
}

static void net_stopped(struct msg *msg)
{
    all_nets_stopped(server_of(container_of(msg, struct net_loop, stopping)->node));
}

static void monitor_ended(struct msg *msg)
{
    all_nets_stopped(container_of(msg, struct server, monitor_ended));
}

static void voters_disconnected(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, step);

    s->pending = s->node.n_net + (s->node.monitor != NULL);
    s->monitor_ended.run = monitor_ended;
    if (s->node.monitor)
        monitor_end(s->node.monitor, &s->monitor_ended);
    for (int i = 0; i < s->node.n_net; i++) {
        s->node.net[i]->stopping.run = net_stopped;
        loop_stop(s->node.net[i]->loop, s->control_loop, &s->node.net[i]->stopping);
    }
}

/* All connections have closed and the acceptor knows it: the loops send each other nothing more. */
static void acceptor_finished(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, step);

    control_publish_end(s->node.control);
    s->step.run = voters_disconnected;
    control_disconnect(s->node.control, &s->step);
}

static void acceptor_run_last(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, step);

    s->step.run = acceptor_finished;
    loop_post(s->control_loop, &s->step);
}

static void all_drained(struct server *s)
{
    if (--s->pending > 0)
        return;
    s->step.run = acceptor_run_last;
    loop_post(s->node.net[ACCEPTOR_LOOP]->loop, &s->step);
}

static void on_net_drained(struct msg *msg)
{
    all_drained(server_of(container_of(msg, struct net_loop, stopping)->node));
}

static void net_drained(void *arg)
{
    struct net_loop *l = arg;

    l->stopping.run = on_net_drained;
    loop_post(server_of(l->node)->control_loop, &l->stopping);
}

static void checks_stopped(void *arg)
{
    struct net_loop *l = arg;
    net_stop(l->net, STOP_GRACE_NS, net_drained, l);
}

/* Produces that wait for another coordinator are answered before their connections close. */
static void net_drain(struct msg *msg)
{
    struct net_loop *l = container_of(msg, struct net_loop, stopping);
    transaction_checks_stop(l->transaction_checks, checks_stopped, l);
}

static void calls_ended(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, calls);

    all_drained(s);
}

static void on_fetchers_ended(struct msg *msg)
{
    all_drained(server_of(container_of(msg, struct disk_loop, stopping)->node));
}

static void fetchers_ended(void *arg)
{
    struct disk_loop *d = arg;

    d->stopping.run = on_fetchers_ended;
    loop_post(server_of(d->node)->control_loop, &d->stopping);
}

static void coordinators_ended(void *arg)
{
    struct disk_loop *d = arg;

    partitions_end_waits(d->partitions);
    fetchers_stop(d->partitions->fetchers, fetchers_ended, d);
}

static void coordinators_end(struct msg *msg)
{
    struct disk_loop *d = container_of(msg, struct disk_loop, stopping);

    group_coordinator_stop(d->groups); /* members that wait would hold up the end of the NET loops */
    transaction_coordinator_stop(d->transactions, coordinators_ended, d);
}

static void listeners_closed(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, step);
    int n_disks = s->node.disks ? s->node.disks->n : 0;

    s->pending = s->node.n_net + n_disks + 1;
    for (int i = 0; i < n_disks; i++) {
        s->node.disks->v[i]->stopping.run = coordinators_end;
        loop_post(s->node.disks->v[i]->loop, &s->node.disks->v[i]->stopping);
    }
    s->calls.run = calls_ended;
    control_await_calls(s->node.control, &s->calls);
    for (int i = 0; i < s->node.n_net; i++) {
        s->node.net[i]->stopping.run = net_drain;
        loop_post(s->node.net[i]->loop, &s->node.net[i]->stopping);
    }
}

static void listeners_end(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, step);

    listeners_close(s->node.net_shared);
    s->step.run = listeners_closed;
    loop_post(s->control_loop, &s->step);
}

static void monitor_stopped(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, step);

    s->step.run = listeners_end;
    loop_post(s->node.net[ACCEPTOR_LOOP]->loop, &s->step);
}

void stop_begin(struct server *s, const char *why)
{
    int n_disks;

    if (s->phase == STOPPING)
        return;
    s->phase = STOPPING;
    service_stops(s);
    isr_changes_stop(s->node.isr_changes);
    directory_reports_stop(s->node.directory_reports);
    registration_stop(s->registration);
    TRACE(s->node.io, server_stopping, why);
    if (!s->node.control) {
        s->step.run = control_stopped;
        loop_post(s->control_loop, &s->step);
        return;
    }
    control_end_waiting(s->node.control);
    n_disks = s->node.disks ? s->node.disks->n : 0;
    s->dir_ok = heap_alloc(s->node.heap, (size_t)(s->boot.n * n_disks));
    memset(s->dir_ok, true, (size_t)(s->boot.n * n_disks));
    s->step.run = monitor_stopped;
    if (s->node.monitor)
        monitor_stop(s->node.monitor, &s->step);
    else
        loop_post(s->control_loop, &s->step);
}
