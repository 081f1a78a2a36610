#include "broker/control/balancer/balancer.h"
#include "base/check.h"
#include "base/containers/map.h"
#include "base/trace.h"
#include "broker/control/balancer/round.h"
#include "broker/events/events.h"
#include "broker/peer/channel.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/NodeStatus.h"

enum { SURVEY_TIMEOUT_MS = 5000 };
enum {
    REPLICA_BYTES = 512
}; /* the most that one replica, with its topic, takes in a DescribeLogDirs response */
enum { SETTLE_MAX_MS = 60000 }; /* see settle_ms() */

/* One request of a round to one broker. */
struct survey_call {
    struct node_call call;
    struct arena arena; /* Each call has its own, because the loop of the connections decodes the response. */
    struct round *round;
};

struct round {
    struct balancer *balancer;
    struct arena arena;
    struct DescribeLogDirsRequest ask_dirs;
    struct NodeStatusRequest ask_status;
    struct survey_call *calls;
    int n_calls, n_pending;
    struct image *image; /* the image that is being planned on, with a reference; otherwise NULL */
    struct round_input input;
    struct pool_job job;
    bool is_outdated;  /* invariant 2 of balancer.h */
    uint64_t premises; /* hash_premises() of that image */
    int64_t began_planning_ms;
    struct round_plan plan;
    struct ctl_request ctl;
    struct balancing_done done;
};

struct balancer {
    struct balancer_options o;
    struct image *image; /* NULL before the first one */
    const struct config *config;
    bool leads, is_stopping;
    struct msg *stopped; /* the part of a stop that waits for the planning in the pool */
    struct broker_watch watch;
    /* The same brokers, watched since this node's start instead of since its election. Otherwise no broker would
     * become overdue in a cluster that elects a new controller every day. */
    struct broker_watch long_watch;
    struct channel *channel; /* NULL before the first round */
    struct pool_queue queue;
    struct round *current; /* the round in progress, or NULL */
    struct round *last;    /* the last round that was decided, whose plan the status shows, or NULL */
    struct timer next;
    enum round_urgency urgency;
    int64_t ended_ms, planning_ms; /* of the last round */
};

static int64_t now_ms(const struct balancer *b)
{
    return loop_now(b->o.loop) / NS_PER_MS;
}

static enum balancer_mode mode_of(const struct config *c)
{
    const char *mode = config_str(c, C_balancer_mode);

    if (strcmp(mode, "auto") == 0)
        mode = config_str(c, C_balancer_initial_mode);
    if (strcmp(mode, "on") == 0)
        return BALANCER_ON;
    return strcmp(mode, "propose") == 0 ? BALANCER_PROPOSE : BALANCER_OFF;
}

/* Returns true if this node should run rounds (invariant 3 of balancer.h). */
static bool has_work(const struct balancer *b)
{
    if (!b->leads || b->is_stopping || !b->image)
        return false;
    const bool may_balance = mode_of(b->config) != BALANCER_OFF && b->image->brokers.count > 1;

    return may_balance || own_moves_text(b->image).len > 0;
}

/* ---- between rounds ---- */

static void drop_responses(struct round *r)
{
    for (; r->n_calls > 0; r->n_calls--)
        arena_drop(&r->calls[r->n_calls - 1].arena);
}

static void drop_round(struct round **r)
{
    if (!*r)
        return;
    drop_responses(*r);
    arena_drop(&(*r)->arena);
    heap_free((*r)->balancer->o.node->heap, *r);
    *r = NULL;
}

/* Sets the timer for the next round. While a round runs, only the urgency is noted, for the round's end. */
static void schedule_round(struct balancer *b, enum round_urgency urgency)
{
    b->urgency = max(urgency, b->urgency);
    if (!has_work(b)) {
        timer_stop(&b->next);
        drop_round(&b->last);
    } else if (!b->current) {
        const int64_t rest_ms =
            watch_rest_ms(b->urgency, config_int(b->config, C_balancer_interval_ms), b->planning_ms);

        timer_set(b->o.loop, &b->next, (b->ended_ms + rest_ms) * NS_PER_MS);
    }
}

static void end_round(struct balancer *b, enum round_urgency next)
{
    drop_round(&b->current);
    b->ended_ms = now_ms(b);
    schedule_round(b, next);
}

/* ---- the log ---- */

static const char *partition_name(struct round *r, const struct own_move *m)
{
    const struct image_topic *t = image_topic_by_id(r->balancer->image, m->topic);

    return t ? arena_printf(&r->arena, "%.*s-%d", STR(t->name), m->index) : "a deleted partition";
}

/* Logs a move that has begun, and adds it to the events. Moves between the same brokers for the same reason
 * are one streak of events, so that thousands of moves take only a few lines. */
static void tell_move(struct round *r, const struct own_move *m)
{
    struct node *node = r->balancer->o.node;
    const char *name = partition_name(r, m);
    const char *reason = balance_reason_text((enum balance_reason)m->reason);
    const struct image_topic *topic = image_topic_by_id(r->balancer->image, m->topic);
    struct event_topics topics = {0};
    struct event e = {.kind = EVENT_BALANCER,
                      .text = arena_printf(&r->arena,
                                           "the balancer moves replicas from broker %d to broker %d (%s)",
                                           m->from, m->to, reason),
                      .source = event_key(0, SLICE(EVENT_BALANCER))};

    TRACE(node->io, balancer_moves, name, m->from, m->to, reason);
    e.streak = event_key(0, SLICE(e.text));
    event_add_name(&e, SLICE(name));
    if (topic)
        event_topics_add(&topics, &r->arena, event_topic_hash(topic->name));
    events_add_about(node->events, &e, &topics);
}

static void log_decision(struct round *r)
{
    struct io *io = r->balancer->o.node->io;
    const struct balancing_done *d = &r->done;

    each (move, d->finished)
        TRACE(io, balancer_moved, partition_name(r, move), move->from, move->to);
    each (move, d->cancelled)
        TRACE(io, balancer_cancelled, partition_name(r, move), move->to);
    each (move, d->begun)
        tell_move(r, move);
    if (d->reordered > 0)
        TRACE(io, balancer_reordered, d->reordered);
    if (d->has_unregistered)
        TRACE(io, balancer_unregistered, r->plan.decision.retired);
}

static bool is_new_text(const char *old, const char *now)
{
    return now && (!old || strcmp(old, now) != 0);
}

/* Logs how the balancer's state differs from the previous round's, so that an unchanged state logs
 * nothing. */
static void log_changes(struct io *io, const struct round_plan *old, const struct round_plan *now)
{
    if (now->is_under_way && is_new_text(old->state.pause, now->state.pause))
        TRACE(io, balancer_pauses, now->state.pause);
    if (now->state.obstacle && !old->state.obstacle)
        TRACE(io, balancer_obstacle, now->state.obstacle);
    if (now->state.proposals.n > 0 && old->state.proposals.n == 0)
        TRACE(io, balancer_proposes, now->state.steps_left);
    if (old->is_under_way && !now->is_under_way)
        TRACE(io, balancer_rests);
}

/* ---- 3. decide ---- */

/* Returns a hash of the metadata on which all steps of a plan depend: the balancer's mode, the brokers that
 * are leaving, the holds, and the brokers that are running. */
static uint64_t hash_premises(const struct image *image)
{
    struct image_brokers brokers = image_brokers_all(image);
    uint64_t hash = map_hash(0, image_config(image, CONFIG_BROKER, SLICE(""), "balancer.mode"));

    hash = map_hash(hash, image_config(image, CONFIG_BROKER, SLICE(""), SETTING_BALANCER_LEAVING));
    hash = map_hash(hash, holds_text(image));
    for (const struct image_broker *b; (b = image_brokers_next(&brokers));)
        if (!b->reg.fenced && !b->reg.in_controlled_shutdown)
            hash = map_hash(hash, slice_of(b->key, sizeof(b->key)));
    return hash;
}

/* Turns the plan into metadata records, unless the plan's premises have changed. `tip` also has the changes
 * that haven't committed yet, so those outdate the plan too. Their commit then begins the next round. */
static void decide_round(const struct image *tip, const void *round, void *done, struct ctl_out *o)
{
    const struct round *r = round;

    if (hash_premises(tip) == r->premises)
        decide_balancing(tip, &r->plan.decision, done, o);
}

static void on_decided(struct ctl_request *ctl, enum err err)
{
    struct round *r = container_of(ctl, struct round, ctl);
    struct balancer *b = r->balancer;
    struct balancer_state *s = &r->plan.state;

    if (err) {
        end_round(b, ROUND_POLL);
        return;
    }
    if (r->done.stuck.n > 0 && !s->obstacle)
        s->obstacle = arena_printf(
            &r->arena,
            "the move of %s can't be cancelled, because too few of its other replicas are in sync and whole",
            partition_name(r, &r->done.stuck.v[0]));
    log_decision(r);
    log_changes(b->o.node->io, b->last ? &b->last->plan : &(struct round_plan){0}, &r->plan);
    b->current = b->last; /* so end_round() drops the previous round, and keeps this one */
    b->last = r;
    if (r->done.reordered > 0 || r->done.has_unregistered)
        end_round(b, ROUND_SOON);
    else
        end_round(b, r->plan.is_under_way || s->pause ? ROUND_POLL : ROUND_IDLE);
}

static void on_planned(struct msg *call)
{
    struct round *r = container_of(call, struct round, job.call);
    struct balancer *b = r->balancer;

    image_unref(r->image, b->o.free_list);
    r->image = NULL;
    b->planning_ms = now_ms(b) - r->began_planning_ms;
    if (b->stopped)
        loop_return(b->stopped);
    if (r->is_outdated || !has_work(b)) {
        end_round(b, ROUND_SOON);
        return;
    }
    r->ctl = (struct ctl_request){
        .decide = decide_round, .in = r, .out = &r->done, .arena = &r->arena, .done = on_decided};
    b->o.submit(b->o.arg, &r->ctl);
}

/* ---- 2. plan ---- */

/* Returns true if this node is only a controller, and no broker has told it the sizes of its logs. Such a
 * node calls brokers for nothing else, so the operator may not have given it a login for the brokers. */
static bool is_locked_out(const struct round *r)
{
    each (broker, r->input.brokers)
        if (broker->dirs && !broker->dirs->error_code)
            return false;
    return r->n_calls > 0 && !r->balancer->o.node->serving;
}

static void plan_in_pool(struct pool_job *job)
{
    struct round *r = container_of(job, struct round, job);

    r->plan = round_plan(&r->arena, &r->input);
    if (is_locked_out(r))
        r->plan.state.obstacle =
            "no broker tells the active controller its sizes: give the controllers "
            "inter.broker.listener.name, and the brokers' certificates and login for that listener";
    drop_responses(r);
}

static const void *find_response(const struct round *r, int32_t broker, int16_t api_key)
{
    for (int i = 0; i < r->n_calls; i++)
        if (r->calls[i].call.to.node == broker && r->calls[i].call.api_key == api_key &&
            !r->calls[i].call.err)
            return r->calls[i].call.out;
    return NULL;
}

/* Returns for how long a broker counts as just started, during which the balancer pauses. That time bridges
 * the gaps between the nodes of a rolling restart, which itself waits for dns.cache.ms. */
static int64_t settle_ms(const struct config *c)
{
    const int64_t interval_ms = config_int(c, C_balancer_interval_ms);

    return config_int(c, C_dns_cache_ms) + min(interval_ms, SETTLE_MAX_MS);
}

static void begin_planning(struct round *r)
{
    struct balancer *b = r->balancer;
    const struct config *c = b->config;
    const int64_t replace_after_ms = config_int(c, C_balancer_replace_after_ms);

    r->image = image_ref(b->image);
    r->is_outdated = false;
    r->premises = hash_premises(r->image);
    r->began_planning_ms = now_ms(b);
    r->input = (struct round_input){.image = r->image,
                                    .config = b->o.node->config,
                                    .mode = mode_of(c),
                                    .moves_max = (int)config_int(c, C_balancer_max_moves),
                                    .leader_rack =
                                        arena_copy(&r->arena, SLICE(config_str(c, C_balancer_leader_rack))),
                                    .is_under_way = b->last && b->last->plan.is_under_way};
    each (watched, b->watch) {
        const int32_t id = watched->id;
        const struct watched_broker *long_watched = &b->long_watch.v[watched - b->watch.v];

        ASSERT(long_watched->id == id);
        *vector_add(&r->arena, &r->input.brokers) =
            (struct round_broker){.id = id,
                                  .phase = watch_phase(watched, settle_ms(c), replace_after_ms, now_ms(b)),
                                  .is_overdue = watch_is_overdue(long_watched, now_ms(b)),
                                  .dirs = find_response(r, id, API_DescribeLogDirs),
                                  .status = find_response(r, id, API_NodeStatus),
                                  .damaged = health_copy_damaged(b->o.health, id, &r->arena)};
    }
    pool_call(b->o.loop, &b->queue, &r->job, plan_in_pool, on_planned);
}

/* ---- 1. ask the brokers ---- */

static void on_response(struct node_call *call)
{
    struct round *r = container_of(call, struct survey_call, call)->round;

    if (--r->n_pending > 0)
        return;
    if (has_work(r->balancer))
        begin_planning(r);
    else
        end_round(r->balancer, ROUND_SOON);
}

static void ask_broker(struct round *r, int32_t id, int16_t api_key, const void *in)
{
    const struct balancer *b = r->balancer;
    struct survey_call *s = &r->calls[r->n_calls++];

    s->round = r;
    arena_init(&s->arena, b->o.node->heap, SIZE_MAX);
    s->call = (struct node_call){.to = to_node(id),
                                 .api_key = api_key,
                                 .only_to_weir = true,
                                 .as_broker = true,
                                 .in = in,
                                 .arena = &s->arena,
                                 .response_more = (size_t)b->image->n_partitions * REPLICA_BYTES,
                                 .done = on_response};
    r->n_pending++;
    channel_send(b->channel, &s->call);
}

/* Opens the balancer's channel. The brokers' responses may be large, so the channel doesn't use the loop that
 * carries Raft's messages. */
static void prepare_first_round(struct balancer *b)
{
    const struct node *node = b->o.node;
    const struct channel_options o = {.home = b->o.loop,
                                      .net = node->net[node->serving ? FIRST_SERVING_LOOP : ACCEPTOR_LOOP],
                                      .to = DIAL_BROKERS,
                                      .timeout_ms = SURVEY_TIMEOUT_MS};

    b->channel = channel_new(&o, "broker-%d-balancer", node->id);
    pool_queue_init(&b->queue, node->pool, 1);
}

static void begin_round(struct timer *timer)
{
    struct balancer *b = container_of(timer, struct balancer, next);
    struct round *r = heap_alloc(b->o.node->heap, sizeof(*r));

    ASSERT(!b->current && has_work(b));
    if (!b->channel)
        prepare_first_round(b);
    b->current = r;
    b->urgency = ROUND_IDLE;
    r->balancer = b;
    arena_init(&r->arena, b->o.node->heap, SIZE_MAX);
    r->ask_dirs.topics.n = -1; /* null asks for all topics */
    r->ask_dirs.with_traffic = true;
    proto_defaults(&NodeStatusRequest_type, &r->ask_status);
    r->ask_status.brief = true;
    r->calls = arena_array(&r->arena, struct survey_call, 2 * b->watch.n);
    each (broker, b->watch)
        if (!broker->fenced) {
            ask_broker(r, broker->id, API_DescribeLogDirs, &r->ask_dirs);
            ask_broker(r, broker->id, API_NodeStatus, &r->ask_status);
        }
    if (r->n_pending == 0)
        begin_planning(r);
}

/* ---- events ---- */

/* Returns true if the metadata still lists a move of the balancer that is no longer running. */
static bool has_ended_move(const struct balancer *b)
{
    struct arena a;
    bool has_ended = false;

    arena_init(&a, b->o.node->heap, SIZE_MAX);
    const struct own_moves listed = own_moves_decode(&a, own_moves_text(b->image));
    each (move, listed)
        has_ended |= !own_move_is_running(b->image, move);
    arena_drop(&a);
    return has_ended;
}

/* Runs after each change. A change of the brokers outdates the running round, and makes the next round
 * urgent. */
static void look_again(struct balancer *b, bool is_outdated)
{
    if (b->image)
        (void)watch_set_image(&b->long_watch, b->o.node->heap, b->image, now_ms(b));
    if (b->leads && b->image)
        is_outdated |= watch_set_image(&b->watch, b->o.node->heap, b->image, now_ms(b));
    if (b->current && is_outdated)
        b->current->is_outdated = true;
    const bool is_urgent = is_outdated || (has_work(b) && has_ended_move(b));

    schedule_round(b, is_urgent ? ROUND_SOON : ROUND_IDLE);
}

void balancer_set_image(struct balancer *b, struct image *image, const struct config *config)
{
    const bool has_new_settings = config != b->config;

    image_ref(image);
    if (b->image)
        image_unref(b->image, b->o.free_list);
    b->image = image;
    b->config = config;
    look_again(b, has_new_settings);
}

/* Holds are also recorded while the balancer is off, because an operator who turns it off for a reassignment
 * expects the hold afterwards. Only a cluster that has never used the balancer records none. */
int64_t balancer_hold_ms(const struct balancer *b)
{
    const bool is_unused =
        mode_of(b->config) == BALANCER_OFF && strcmp(config_str(b->config, C_balancer_mode), "auto") == 0;

    return is_unused ? 0 : config_int(b->config, C_balancer_hold_ms);
}

void balancer_set_active(struct balancer *b, bool leads)
{
    b->leads = leads;
    b->ended_ms = now_ms(b);
    watch_clear(&b->watch, b->o.node->heap);
    look_again(b, true);
}

/* ---- the state ---- */

/* Copies a running move's progress from the last plan, because the metadata doesn't have it. */
static void add_sizes(struct balancer_move *m, const struct balancer_state *planned)
{
    each (move, planned->moves)
        if (move->partition == m->partition && slice_eq(move->topic, m->topic)) {
            m->bytes = move->bytes;
            m->copied = move->copied;
        }
}

struct balancer_state balancer_state(const struct balancer *b, struct arena *a)
{
    struct balancer_state s = {0};

    if (!b->image)
        return s;
    s.mode = mode_of(b->config);
    const struct own_moves listed = own_moves_decode(a, own_moves_text(b->image));
    each (move, listed)
        if (own_move_is_running(b->image, move))
            *vector_add(a, &s.moves) = round_describe_move(a, b->image, move);
    s.holds = round_describe_holds(a, b->image, io_wall_ms(b->o.node->io), balancer_hold_ms(b));
    if (!b->last || b->last->plan.state.mode != s.mode)
        return s;
    const struct balancer_state *planned = &b->last->plan.state;
    each (move, s.moves)
        add_sizes(move, planned);
    for (int i = 0; i < planned->proposals.n; i++) {
        *vector_add(a, &s.proposals) = planned->proposals.v[i];
        s.proposals.v[i].topic = arena_copy(a, planned->proposals.v[i].topic);
    }
    s.has_plan = true;
    s.steps_left = planned->steps_left;
    s.bytes_left = planned->bytes_left;
    s.pause = planned->pause ? arena_str(a, SLICE(planned->pause)) : NULL;
    s.obstacle = planned->obstacle ? arena_str(a, SLICE(planned->obstacle)) : NULL;
    return s;
}

/* ---- start and stop ---- */

struct balancer *balancer_new(const struct balancer_options *options)
{
    struct balancer *b = heap_alloc(options->node->heap, sizeof(*b));

    b->o = *options;
    b->next.fire = begin_round;
    return b;
}

void balancer_stop(struct balancer *b, struct msg *call)
{
    struct call_group *g = call_group_new(b->o.node->heap, b->o.loop, call);

    b->is_stopping = true;
    look_again(b, true);
    if (b->current && b->current->image)
        b->stopped = call_group_add(g, NULL);
    channel_stop(b->channel, call_group_add(g, NULL));
    call_group_close(g);
}

void balancer_drop(struct balancer *b)
{
    ASSERT(!b->current && !b->last);
    if (b->image)
        image_unref(b->image, b->o.free_list);
    watch_clear(&b->watch, b->o.node->heap);
    watch_clear(&b->long_watch, b->o.node->heap);
    heap_free(b->o.node->heap, b);
}
