/* Tells the service manager (systemd) by sd_notify(3) when the node is ready for clients, what it is doing,
 * and that its loops still run. The service is defined in `deploy/debian/weir.service`. */
#include "broker/server/server_internal.h"
#include <stdio.h>

/* The unit's watchdog kills a process that sends no notification for 60 s. */
#define TICK_NS (10 * NS_PER_S)
/* Each status notification during the start extends systemd's start timeout by this much. */
enum { START_MORE_S = 60 };

/* Counts the other nodes of the cluster in the newest image. */
static int count_other_nodes(const struct server *s, const struct image *image)
{
    struct image_brokers brokers = image_brokers_all(image);
    struct image_controllers controllers = image_controllers_all(image);
    const struct image_broker *b;
    const struct image_controller *c;
    int n = 0;
    int voters;

    while ((b = image_brokers_next(&brokers)))
        n += b->reg.id != s->node.id;
    while ((c = image_controllers_next(&controllers)))
        n += c->reg.id != s->node.id && !image_broker(image, c->reg.id);
    (void)config_voters(s->node.config, &voters);
    voters -= config_is_controller(s->node.config);
    return max(voters, n); /* a new cluster's other voters may not have registered yet */
}

static const char *describe_start(const struct server *s)
{
    if (!s->loaded)
        return "loading the metadata, or waiting for other controllers";
    return s->phase == STARTING ? "registering with the active controller" : "waiting to become a voter";
}

/* Sends the line that `systemctl status` shows. */
static void status_report(struct server *s)
{
    int unscanned = s->storage ? log_storage_unscanned(s->storage) : 0;
    char text[256], scanning[80] = "";

    if (!s->has_announced) {
        snprintf(text, sizeof(text), "EXTEND_TIMEOUT_USEC=%d000000\nSTATUS=Starting: %s", START_MORE_S,
                 describe_start(s));
    } else {
        int others = count_other_nodes(s, control_image(s->node.control));

        if (unscanned > 0)
            snprintf(scanning, sizeof(scanning), "; after a power cut, %d partitions are still to be scanned",
                     unscanned);
        if (others)
            snprintf(text, sizeof(text), "STATUS=Ready, in a cluster with %d other node%s%s", others,
                     others == 1 ? "" : "s", scanning);
        else /* weir.postinst looks for these words */
            snprintf(text, sizeof(text), "STATUS=Ready, a single node%s", scanning);
    }
    (void)io_notify(s->node.io, text);
}

/* ---- The watchdog checks that each loop with connections responds. The pool isn't checked: a restart wouldn't help a slow disk. ---- */

static void on_net_loops_alive(struct msg *call)
{
    struct server *s = container_of(call, struct server, watchdog);

    s->watchdog_waits = false;
    (void)io_notify(s->node.io, "WATCHDOG=1");
}

static void watchdog_check(struct server *s)
{
    struct call_group *g = call_group_new(s->node.heap, s->control_loop,
                                          call_begin(s->control_loop, &s->watchdog, on_net_loops_alive));

    s->watchdog_waits = true;
    for (int i = 0; i < s->node.n_net; i++)
        loop_post(s->node.net[i]->loop, call_group_add(g, NULL), loop_return);
    call_group_close(g);
}

static void on_service_timer(struct timer *timer)
{
    struct server *s = container_of(timer, struct server, service_tick);

    status_report(s);
    if (!s->watchdog_waits)
        watchdog_check(s);
    timer_set(s->control_loop, timer, loop_now(s->control_loop) + TICK_NS);
}

void service_notify_starting(struct server *s)
{
    s->service_tick.fire = on_service_timer;
    if (io_notify(s->node.io, "STATUS=Starting"))
        timer_set(s->control_loop, &s->service_tick, loop_now(s->control_loop) + TICK_NS);
}

void service_notify_ready(struct server *s)
{
    s->has_announced = true;
    if (io_notify(s->node.io, "READY=1"))
        status_report(s);
}

void service_notify_stopping(struct server *s)
{
    timer_stop(&s->service_tick);
    (void)io_notify(s->node.io,
                    s->restarts ? "WATCHDOG=1\nSTATUS=Restarting" : "STOPPING=1\nSTATUS=Stopping");
}
