#include "base/call.h"
#include "broker/control/controller/control_internal.h"
#include "broker/events/partition_changes.h"
#include "broker/peer/leader_apis.h"
#include "proto/wire.h"

enum { FREE_LIST_STEP = 1000 }; /* how many unused nodes of old images one turn frees */

static void on_controller_turn(struct msg *msg);

void control_schedule_turn(struct control *c)
{
    if (c->turn_posted)
        return;
    c->turn_posted = true;
    loop_post(c->loop, &c->turn, on_controller_turn);
}

/* One turn decides some waiting requests and frees some memory of old images. The loop does other work
 * between turns. */
static void on_controller_turn(struct msg *msg)
{
    struct control *c = container_of(msg, struct control, turn);

    c->turn_posted = false;
    /* A quorum that is stopping accepts no more records. */
    bool more = !c->stopped && ctl_decide_waiting(c->ctl, io_wall_ms(c->node->io));

    more |= free_list_free_some(ctl_free_list(c->ctl), FREE_LIST_STEP);
    if (more)
        control_schedule_turn(c);
}

void control_submit(struct control *c, struct ctl_request *r)
{
    ctl_submit(c->ctl, r);
    control_schedule_turn(c);
}

static void on_observer_fetch(void *arg, int32_t node)
{
    const struct control *c = arg;

    controller_tasks_note_message(c->tasks, node);
}

static void on_submit(void *arg, struct ctl_request *r)
{
    control_submit(arg, r);
}

/* Hands the newest image to the other loops and the balancer. The loops are woken at once if a response waits
 * for them. */
static void publish_to_loops(struct control *c)
{
    partition_changes_report(c->node, publisher_image(c->publisher), ctl_image(c->ctl));
    publisher_publish(c->publisher, ctl_image(c->ctl));
    if (!list_empty(&c->waiting_for_image))
        publisher_wake_now(c->publisher);
    balancer_set_image(c->balancer, ctl_image(c->ctl), publisher_config(c->publisher));
    c->rules.hold_ms = balancer_hold_ms(c->balancer);
    c->rules.keep_deleted_ms = config_int(publisher_config(c->publisher), C_deleted_topic_retention_ms);
    c->ops.published(c->ops.arg, ctl_image(c->ctl));
}

void control_on_image_changed(struct control *c)
{
    image_trace(&c->image_trace, ctl_image(c->ctl));
    controller_tasks_set_image(c->tasks, ctl_image(c->ctl));
    if (image_feature(ctl_image(c->ctl), FEATURE_KRAFT) > 0)
        quorum_upgrade_kraft_version(c->quorum);
    /* A snapshot must cover an aborted metadata transaction, because Kafka would apply its records if Kafka
     * started on this log. */
    quorum_require_snapshot(c->quorum, ctl_image(c->ctl)->abort_end);
}

void control_publish_image(struct control *c)
{
    control_on_image_changed(c);
    if (c->publishing)
        publish_to_loops(c);
}

static void random_bytes(void *arg, uint8_t to[16])
{
    struct control *c = arg;
    io_random(c->node->io, to, 16);
}

/* ---- the first records of a new cluster ---- */

static void bootstrap_done(struct ctl_request *r, enum err err)
{
    struct control *c = container_of(r, struct control, bootstrap_request);

    (void)err; /* after E_NOT_CONTROLLER, the next leader writes the first records */
    c->bootstrapping = false;
}

void control_bootstrap(struct control *c)
{
    if (c->bootstrapping || image_feature(ctl_image(c->ctl), FEATURE_METADATA) > 0)
        return;
    c->bootstrapping = true;
    c->bootstrap.features = c->settings.features;
    c->bootstrap.users = c->settings.users;
    /* The balancer is on from the start only in a cluster that was set up in weir's own way. */
    c->bootstrap.balances =
        config_list(c->node->config, C_cluster_nodes).n > 0 || *config_str(c->node->config, C_cluster_pods);
    arena_reset(&c->bootstrap_arena);
    c->bootstrap_request = (struct ctl_request){.decide = decide_bootstrap,
                                                .in = &c->bootstrap,
                                                .arena = &c->bootstrap_arena,
                                                .done = bootstrap_done};
    control_submit(c, &c->bootstrap_request);
}

/* ---- start and stop ---- */

static void on_image_adopted(void *arg)
{
    send_visible_responses(arg);
}

static void on_no_memory(void *arg)
{
    struct control *c = arg;

    state_memory_report_refusal(&c->node->state_memory, c->node->io, c->loop, STATE_METADATA, SLICE_NULL);
}

static void on_record(void *arg, const struct ctl_request *r, const struct image *before,
                      const struct meta_record *record)
{
    decision_events_on_record(&((struct control *)arg)->events, r, before, record);
}

static void on_decided(void *arg, const struct ctl_request *r)
{
    decision_events_on_decided(&((struct control *)arg)->events, r);
}

static const struct ctl_ops ctl_ops = {.record = on_record,
                                       .decided = on_decided,
                                       .no_memory = on_no_memory,
                                       .propose = control_propose,
                                       .random = random_bytes};

struct control *control_start(struct node *node, const struct control_settings *settings,
                              const struct control_ops *ops)
{
    struct control *c = heap_alloc(node->heap, sizeof(*c));
    const struct config *cfg = settings->config;
    const struct controller_tasks_ops tasks_ops = {.submit = on_submit, .arg = c};
    const struct liveness_client_ops liveness_ops = {.voter_dead = control_set_voter_dead, .arg = c};
    c->node = node;
    c->loop = settings->loop;
    c->settings = *settings;
    c->ops = *ops;
    c->last_leader = -1;
    list_init(&c->decided);
    list_init(&c->held);
    list_init(&c->awaiting_successor);
    decision_events_init(&c->events, node);
    list_init(&c->waiting_for_image);
    for (int i = 0; i < CTL_FLIGHT_MAX; i++)
        c->flight[i].control = c;
    arena_init(&c->bootstrap_arena, node->heap, SIZE_MAX);
    config_rules(cfg, &c->rules);
    c->rules.cluster_id = node->cluster_id;
    c->rules.memory_max = state_memory_max(node->io, STATE_METADATA);
    c->ctl = ctl_new(node->heap, &c->rules, &ctl_ops, c);
    c->image_trace = (struct image_trace){.node = node, .free_list = ctl_free_list(c->ctl)};
    c->publisher = publisher_new(node, c->loop, ctl_free_list(c->ctl), cfg);
    publisher_on_adopted(c->publisher, on_image_adopted, c);
    c->channel = controller_channel_new(node, c->loop);
    c->forwarding = controller_channel_new(node, c->loop);
    c->liveness = liveness_client_new(node, c->loop, &liveness_ops);
    c->observers = observers_new(node, c->loop, on_observer_fetch, c);
    c->tasks = controller_tasks_new(node, c->loop, &tasks_ops);
    c->rules.health = controller_tasks_health(c->tasks);
    c->rules.logs = controller_tasks_logs(c->tasks);
    c->balancer = balancer_new(&(struct balancer_options){.node = node,
                                                          .loop = c->loop,
                                                          .free_list = ctl_free_list(c->ctl),
                                                          .health = c->rules.health,
                                                          .submit = on_submit,
                                                          .arg = c});
    control_quorum_start(c);
    if (config_is_controller(cfg) && config_bool(cfg, C_controller_quorum_auto_join_enable))
        c->auto_join = auto_join_new(node, c->loop, c->forwarding, &c->settings.metadata_dir_id);
    return c;
}

void control_add_image_slot(struct control *c, struct image_slot *slot, struct loop *loop,
                            bool serves_requests,
                            void (*adopted)(struct image_slot *, const struct published *,
                                            const struct published *))
{
    publisher_add_slot(c->publisher, slot, loop, serves_requests, adopted);
}

void control_start_publishing(struct control *c)
{
    c->publishing = true;
    publish_to_loops(c);
    controller_tasks_open(c->tasks, c->node->net[CLUSTER_LOOP]);
    controller_channel_open(c->channel, c->node->net[CLUSTER_LOOP]);
    controller_channel_open(c->forwarding, c->node->net[ACCEPTOR_LOOP]);
    liveness_client_open(c->liveness, c->node->net[CLUSTER_LOOP]);
}

void control_stop_publishing(struct control *c)
{
    c->publishing = false;
    publisher_stop(c->publisher);
}

struct raft_transport *control_transport(const struct control *c)
{
    return c ? c->transport : NULL;
}

struct observers *control_observers(const struct control *c)
{
    return c->observers;
}

struct controller_tasks *control_tasks(const struct control *c)
{
    return c->tasks;
}

struct balancer *control_balancer(const struct control *c)
{
    return c->balancer;
}

void control_set_broker_epoch(struct control *c, int64_t epoch)
{
    controller_tasks_set_own_epoch(c->tasks, epoch);
    liveness_client_set_epoch(c->liveness, epoch);
}

struct loop *control_loop(const struct control *c)
{
    return c->loop;
}

const struct image *control_image(const struct control *c)
{
    return ctl_image(c->ctl);
}

const struct config *control_config(const struct control *c)
{
    return publisher_config(c->publisher);
}

/* The last step of the stop. The log is closed, so the requests that still wait fail, and everything is
 * freed. */
static void on_quorum_stopped(struct msg *msg)
{
    struct control *c = container_of(msg, struct control, quorum_stopped);

    if (c->turn_posted) { /* the posted turn still needs c: run again after it */
        loop_post(c->loop, &c->quorum_stopped, on_quorum_stopped);
        return;
    }
    if (c->leads)
        ctl_on_leadership_lost(c->ctl);
    decision_events_on_leadership_lost(&c->events);
    auto_join_drop(c->auto_join);
    controller_channel_drop(c->channel);
    controller_channel_drop(c->forwarding);
    liveness_client_drop(c->liveness);
    balancer_drop(c->balancer);
    controller_tasks_drop(c->tasks);
    observers_drop(c->observers);
    image_trace_end(&c->image_trace);
    publisher_drop(c->publisher);
    free_list_drain(ctl_free_list(c->ctl));
    ctl_drop(c->ctl);
    arena_drop(&c->bootstrap_arena);
    loop_return(c->stopped);
}

void control_end_calls(struct control *c, struct msg *call)
{
    struct call_group *g = call_group_new(c->node->heap, c->loop, call);

    c->ending = true;
    leader_apis_end(c->node->leader_apis);
    if (c->auto_join)
        auto_join_stop(c->auto_join);
    controller_channel_stop(c->channel, call_group_add(g, NULL));
    controller_channel_stop(c->forwarding, call_group_add(g, NULL));
    controller_tasks_stop(c->tasks, call_group_add(g, NULL));
    balancer_stop(c->balancer, call_group_add(g, NULL));
    liveness_client_stop(c->liveness, call_group_add(g, NULL));
    observers_stop(c->observers);
    control_release_held(c, E_NOT_CONTROLLER);
    control_end_waits_for_successor(c);
    quorum_end_waits(c->quorum);
    send_waiting_responses(c); /* their clients' connections are about to close */
    call_group_close(g);
}

void control_stop(struct control *c, struct msg *call)
{
    c->stopped = call;
    quorum_stop(c->quorum, call_begin(c->loop, &c->quorum_stopped, on_quorum_stopped));
}
