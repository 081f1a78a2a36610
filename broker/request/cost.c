#include "broker/request/cost.h"
#include "base/text/text.h"
#include "broker/request/internal.h"
#include "config/client_racks.h"

enum { REPORT_STEP_TOPICS = 1000 };

struct user_cost {
    struct cost_counter counter;
    struct slice name;
    uint8_t name_bytes[];
};

static int64_t clock_ms(const struct net *net)
{
    return loop_now(net->loop) / NS_PER_MS;
}

void cost_init(struct net *net, uint64_t seed)
{
    map_init(&net->cost.users, net->heap, seed);
}

void cost_drop(struct net *net)
{
    map_each (struct user_cost, user, &net->cost.users)
        heap_free(net->heap, user);
    map_drop(&net->cost.users);
}

/* Frees the users whose counters have no bytes of today or yesterday. */
static void forget_idle_users(struct net *net)
{
    struct net_cost *cost = &net->cost;

    map_each (struct load_counter, client, &net->client_load.counters)
        client->user_cost = NULL;
    map_each (struct user_cost, user, &cost->users)
        if (user->counter.day + 1 < cost->calendar.day)
            heap_free(net->heap, map_remove(&cost->users, user->name));
}

/* A loop serves nobody before its first image, so the first count begins here too. */
void cost_on_new_image(struct net *net)
{
    struct net_cost *cost = &net->cost;
    uint64_t hash = 0;

    each_value (range, config_list(net->owner->config, C_client_rack_ranges))
        hash = map_hash(hash, SLICE(range));
    if (cost->has_started && hash == cost->ranges_hash)
        return;
    if (!cost->has_started)
        cost->started_ms = clock_ms(net);
    cost->has_started = true;
    cost->ranges_hash = hash;
    cost_calendar_restart(&cost->calendar, clock_ms(net));
    forget_idle_users(net);
    net->client_load.generation++; /* each connection looks its zone up again */
}

/* Begins a new day if that is due. */
static void advance(struct net *net, int64_t now_ms)
{
    struct net_cost *cost = &net->cost;

    if (now_ms < cost->calendar.day_end_ms)
        return;
    cost_calendar_advance(&cost->calendar, now_ms);
    forget_idle_users(net);
}

/* ---- zones ---- */

static enum cost_zone zone_of_rack(const struct net *net, struct slice rack)
{
    const char *own = config_str(net->owner->config, C_broker_rack);

    if (rack.len == 0 || !own || !*own)
        return ZONE_UNKNOWN;
    return slice_is(rack, own) ? ZONE_SAME : ZONE_OTHER;
}

void cost_find_zone(struct conn *c)
{
    c->zone = zone_of_rack(c->net, config_client_rack(c->net->owner->config, c->peer.ip));
    c->has_fetched = false;
}

static bool is_rack_of_a_broker(const struct image *image, struct slice rack)
{
    struct image_brokers brokers = image_brokers_all(image);

    for (const struct image_broker *b; (b = image_brokers_next(&brokers));)
        if (slice_eq(b->reg.rack, rack))
            return true;
    return false;
}

/* A client.rack that no broker has says nothing, because it may be another name for any zone. */
static enum cost_zone zone_of_fetcher(const struct conn *c, int32_t follower, struct slice rack)
{
    const struct image *image = c->net->owner->image;
    const struct image_broker *broker = follower >= 0 ? image_broker(image, follower) : NULL;

    if (broker)
        return zone_of_rack(c->net, broker->reg.rack);
    if (c->zone == ZONE_UNKNOWN && rack.len > 0 && is_rack_of_a_broker(image, rack))
        return zone_of_rack(c->net, rack);
    return c->zone;
}

void cost_begin_fetch(struct request *r, int32_t follower, struct slice rack,
                      bool (*is_movable)(const struct request *r))
{
    struct net_request *q = container_of(r, struct net_request, r);
    struct conn *c = r->conn;

    if (follower >= 0)
        q->flow = FLOW_REPLICATION;
    else if (!slice_is(rack, COST_SAMPLE_RACK))
        q->flow = FLOW_CONSUMERS;
    if (!c)
        return;
    if (!c->has_fetched) {
        const bool can_have_rack = rack.len == 0 || is_rack_of_a_broker(r->net->image, rack);

        c->zone = zone_of_fetcher(c, follower, rack);
        c->is_movable = can_have_rack && is_movable(r);
        c->has_fetched = true;
    }
    q->is_movable = c->is_movable && q->flow == FLOW_CONSUMERS;
    q->zone = c->zone;
}

/* ---- counting ---- */

static struct cost_counter *find_user(struct net *net, struct slice name)
{
    struct map *users = &net->cost.users;
    struct user_cost *user = name.p ? map_get(users, name) : NULL;

    if (!user && (!name.p || users->count >= LOAD_COUNTERS_MAX)) {
        name = SLICE("(others)");
        user = map_get(users, name);
    }
    if (!user) {
        user = heap_alloc(net->heap, sizeof(*user) + name.len);
        user->name = slice_copy_to(user->name_bytes, name);
        (void)map_put(users, user->name, user);
    }
    return &user->counter;
}

/* A sample doesn't recur, so a month must not be projected from it. Only the metrics count its bytes. */
static bool is_sample(const struct net_request *q)
{
    return q->r.handler->key == API_Fetch && q->flow == FLOW_OTHER;
}

void cost_end_request(struct net_request *q, struct slice user, int64_t now_ms)
{
    struct net *net = q->net;
    const int index = cost_index(q->flow, q->zone);
    const size_t bytes = q->request_bytes + q->response_bytes;

    net->counts.zone_bytes[index] += bytes;
    if (is_sample(q))
        return;
    advance(net, now_ms);
    if (!q->is_between_nodes && !q->load->user_cost)
        q->load->user_cost = find_user(net, user);
    cost_counter_add(q->is_between_nodes ? &net->cost.brokers : q->load->user_cost, &net->cost.calendar,
                     index, bytes);
}

void cost_add_records(const struct request *r, struct topic_row *topic, size_t bytes)
{
    const struct net_request *q = container_of(r, struct net_request, r);
    const int64_t now_ms = clock_ms(q->net);

    if (!q->load) /* the broker has sent the request to itself */
        return;
    if (q->zone == ZONE_OTHER)
        topic->counts.cross_zone_bytes += bytes;
    if (is_sample(q))
        return;
    advance(q->net, now_ms);
    cost_counter_add(&topic->cost, &q->net->cost.calendar, cost_index(q->flow, q->zone), bytes);
    if (q->is_movable)
        cost_counter_add(&topic->cost, &q->net->cost.calendar, cost_index(FLOW_MOVABLE, q->zone), bytes);
    if (topic->first_ms == 0)
        topic->first_ms = now_ms;
    if (q->flow == FLOW_CONSUMERS)
        topic->read_ms = now_ms;
}

static void on_partition_changed(void *arg, const struct image_topic *topic,
                                 const struct image_partition *before, const struct image_partition *after)
{
    struct net *net = arg;
    const int32_t self = net->owner->node->id;
    const bool had_replica = before && ids_has(partition_replicas(before), self);
    const bool has_replica = after && ids_has(partition_replicas(after), self);
    /* A new partition has had no readers, and an idle topic shouldn't take memory here. An undeleted partition
     * begins with a higher leader epoch. */
    const bool is_new = !before && after && after->leader_epoch == 0;

    if (has_replica && !had_replica && !is_new)
        net_counts_topic(&net->counts, net->owner->image, &topic->id)->read_ms = clock_ms(net);
}

/* One loop is enough, because the report takes the newest read of all loops. */
void cost_note_new_replicas(struct net *net, const struct image *old)
{
    const struct serving_loop *serving = net->owner->serving;

    if (serving && serving->index == 0)
        image_diff(old, net->owner->image,
                   &(struct image_diff){.partition = on_partition_changed, .arg = net});
}

/* ---- the report ---- */

void cost_report_init(struct cost_report *report, struct arena *a, uint64_t seed)
{
    *report = (struct cost_report){.arena = a, .observed_ms = INT64_MAX, .uptime_ms = INT64_MAX};
    map_init(&report->users, a->heap, seed);
    map_init(&report->topics, a->heap, seed);
}

void cost_report_drop(struct cost_report *report)
{
    map_drop(&report->users);
    map_drop(&report->topics);
}

static void report_topic(const struct net *net, struct cost_report *report, const struct topic_row *t)
{
    const struct image_topic *topic = image_topic_by_id(net->owner->image, t->topic_id);
    const int64_t now_ms = clock_ms(net);

    if (!topic)
        return;
    struct cost_row row = {.name = topic->name,
                           .known_ms = t->first_ms ? now_ms - t->first_ms : -1,
                           .unread_ms = t->read_ms ? now_ms - t->read_ms : -1};

    cost_counter_rates(&t->cost, &net->cost.calendar, now_ms, &row);
    cost_sum_add(&report->topics, report->arena, &row);
}

static void report_user(const struct net *net, struct cost_report *report, struct slice name,
                        const struct cost_counter *counter)
{
    struct cost_row row = {.name = name, .known_ms = -1, .unread_ms = -1};

    cost_counter_rates(counter, &net->cost.calendar, clock_ms(net), &row);
    cost_sum_add(&report->users, report->arena, &row);
}

bool cost_report_step(struct net *net, struct cost_report *report)
{
    const int64_t now_ms = clock_ms(net);
    const struct topic_row *topic = NULL;

    if (!net->cost.has_started)
        return true;
    advance(net, now_ms);
    for (int i = 0; i < REPORT_STEP_TOPICS && (topic = map_next(&net->counts.topics, &report->next_topic));
         i++)
        report_topic(net, report, topic);
    if (topic)
        return false;
    report->next_topic = 0;
    map_each (const struct user_cost, user, &net->cost.users)
        report_user(net, report, user->name, &user->counter);
    report_user(net, report, SLICE("(brokers)"), &net->cost.brokers);
    report->observed_ms = min(report->observed_ms, now_ms - net->cost.calendar.since_ms);
    report->uptime_ms = min(report->uptime_ms, now_ms - net->cost.started_ms);
    return true;
}
