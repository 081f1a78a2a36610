#include "broker/request/load.h"
#include "base/text/text.h"
#include "broker/events/events.h"
#include "broker/request/cost.h"
#include "broker/request/internal.h"
#include <stdio.h>

/* A client's key is its address, the length of its user, that user, a zero, and its client id. Longer names
 * are cut. */
enum {
    USER_MAX = 100,
    CLIENT_ID_MAX = 150,
    USER_AT = IP_BYTES + 1,
    KEY_MAX = USER_AT + USER_MAX + 1 + CLIENT_ID_MAX
};

struct partition_key {
    struct uuid topic_id;
    int32_t index;
};

static int64_t advance(struct net *net, struct load_meter *m)
{
    const int64_t now_ms = loop_now(net->loop) / NS_PER_MS;

    load_meter_advance(m, now_ms);
    return now_ms;
}

/* ---- clients ---- */

/* key_user() and key_client_id() return null if the key lacks that part. */
static struct slice key_user(struct slice key)
{
    return key.len > 0 ? slice_of(key.p + USER_AT, key.p[IP_BYTES]) : SLICE_NULL;
}

static struct slice key_client_id(struct slice key)
{
    const size_t at = USER_AT + key_user(key).len + 1;

    return key.len >= at ? slice_of(key.p + at, key.len - at) : SLICE_NULL;
}

/* Returns the counter of a client. If there are too many counters, the client shares that of its address and
 * user, which is the start of the key. */
static struct load_counter *find_client(struct load_meter *m, const struct conn *c, struct slice user,
                                        struct slice client_id)
{
    const size_t owner_len = USER_AT + user.len;
    uint8_t key[KEY_MAX];

    memcpy(key, c->peer.ip, IP_BYTES);
    key[IP_BYTES] = (uint8_t)user.len;
    (void)slice_copy_to(key + USER_AT, user);
    key[owner_len] = 0;
    (void)slice_copy_to(key + owner_len + 1, client_id);

    struct load_counter *counter =
        load_meter_find(m, slice_of(key, owner_len + 1 + client_id.len), owner_len);
    if (c->software.name[0] && !counter->software[0] && counter->key.len > owner_len)
        (void)snprintf(counter->software, sizeof(counter->software), "%.30s %.32s", c->software.name,
                       c->software.version);
    return counter;
}

/* A connection remembers its last counter, so that most requests compare two short names and hash nothing. */
void load_begin_request(struct net_request *q)
{
    const struct request *r = &q->r;
    struct conn *c = r->conn;
    struct load_meter *m = &q->net->client_load;
    const struct slice user = slice_head(request_payer(r), USER_MAX);
    const struct slice client_id = slice_head(r->client_id, CLIENT_ID_MAX);

    if (!q->net->owner->serving)
        return;
    (void)advance(q->net, m);
    if (c->load_generation != m->generation || !slice_eq(key_user(c->load->key), user) ||
        !slice_eq(key_client_id(c->load->key), client_id)) {
        c->load = find_client(m, c, user, client_id);
        c->load_generation = m->generation;
        cost_find_zone(c);
    }
    q->zone = c->zone;
    q->is_movable = false;
    q->flow = r->handler->key == API_Produce ? FLOW_PRODUCERS : FLOW_OTHER;
    if (r->handler->key == API_ShareFetch)
        q->flow = FLOW_CONSUMERS;
    q->load = c->load;
    q->load->pins++;
    q->request_bytes = r->frame.len;
}

static void tell_of_quota(const struct net_request *q)
{
    const struct slice key = q->load->key;
    const struct slice user = request_payer(&q->r);
    char text[3 * CLIENT_NAME_MAX], user_text[CLIENT_NAME_MAX], client[CLIENT_NAME_MAX], ip[IP_TEXT_MAX];

    ip_text(q->peer.ip, ip);
    (void)snprintf(text, sizeof(text),
                   "%s (%s, client %s) exceeds a quota, and has to wait after %s requests",
                   client_name_text(user_text, user), ip, client_name_text(client, key_client_id(key)),
                   proto_api(q->r.handler->key)->name);
    events_add(q->r.net->node->events,
               &(struct event){.kind = EVENT_CLIENT,
                               .text = text,
                               .user = user,
                               .source = event_key(0, user_or_address(user, q->peer.ip)),
                               .streak = event_key(0, key)});
}

/* Returns true for the two errors that a healthy client gets too: at its first join, and when it finds out
 * which protocol a group uses. */
static bool is_step_of_protocol(const struct net_request *q)
{
    if (q->error == err_wire(E_GROUP_ID_NOT_FOUND))
        return q->r.handler->key == API_ConsumerGroupDescribe || q->r.handler->key == API_DescribeGroups;
    return q->error == err_wire(E_MEMBER_ID_REQUIRED);
}

void load_end_request(struct net_request *q)
{
    struct load_meter *m = &q->net->client_load;
    struct load_counter *c = q->load;
    const int64_t now_ms = advance(q->net, m);

    c->pins--;
    cost_end_request(q, key_user(c->key), now_ms);
    if (q->is_between_nodes)
        return;
    c->now.requests++;
    c->now.bytes_in += (int64_t)q->request_bytes;
    c->now.bytes_out += (int64_t)q->response_bytes;
    if (q->error && !is_step_of_protocol(q)) {
        c->now.errors++;
        c->last_error = q->error;
    }
    if (q->paused_ms == 0)
        return;
    c->is_over_quota = !q->waits_for_disk;
    if (c->is_over_quota && c->before.throttle_ms + c->now.throttle_ms == 0)
        tell_of_quota(q);
    load_counter_add_pause(m, c, now_ms, q->paused_ms);
}

/* ---- partitions ---- */

static struct load_counter *find_partition(const struct request *r, const struct partition_id *id)
{
    struct net *net = r->net->net;
    const struct partition_key key = {id->topic_id, id->index};

    (void)advance(net, &net->partition_load);
    return load_meter_find(&net->partition_load, slice_of(&key, sizeof(key)), sizeof(key.topic_id));
}

void load_add_written(const struct request *r, const struct partition_id *id, size_t bytes)
{
    struct load_counter *c = find_partition(r, id);

    c->now.requests++;
    c->now.bytes_in += (int64_t)bytes;
    cost_add_records(r, net_counts_topic(&r->net->net->counts, r->net->image, &id->topic_id), bytes);
}

void load_add_read(const struct request *r, const struct partition_id *id, size_t bytes)
{
    if (bytes == 0)
        return;
    struct load_counter *c = find_partition(r, id);

    c->now.requests++;
    c->now.bytes_out += (int64_t)bytes;
}

void load_add_error(const struct request *r, const struct partition_id *id, enum err err)
{
    const struct image_topic *topic = image_topic_by_id(r->net->image, id->topic_id);

    if (!topic || !image_partition(topic, id->index))
        return;
    struct load_counter *c = find_partition(r, id);

    c->now.errors++;
    c->last_error = err_wire(err);
}

/* ---- the report ---- */

/* Copies a counter's rates into a row. Returns false if the counter has counted nothing. */
static bool fill_rates(load_row *row, const struct load_meter *m, const struct load_counter *c,
                       int64_t now_ms)
{
    const struct load_rates rates = load_counter_rates(m, c, now_ms);

    row->requests = rates.requests;
    row->bytes_in = rates.bytes_in;
    row->bytes_out = rates.bytes_out;
    row->errors = rates.errors;
    row->last_error = rates.errors > 0 ? c->last_error : 0;
    row->throttled = rates.throttled;
    row->is_over_quota = rates.throttled > 0 && c->is_over_quota;
    return rates.requests + rates.errors + rates.throttled > 0;
}

static void report_clients(struct net *net, struct load_sum *to)
{
    const int64_t now_ms = advance(net, &net->client_load);
    char ip[IP_TEXT_MAX];

    map_each (const struct load_counter, c, &net->client_load.counters) {
        load_row row = {.view = LOAD_CLIENTS,
                        .user = key_user(c->key),
                        .client_id = key_client_id(c->key),
                        .partition = -1,
                        .software = c->software[0] ? SLICE(c->software) : SLICE_NULL};

        if (c->key.len > 0) {
            ip_text(c->key.p, ip);
            row.address = SLICE(ip);
        }
        if (fill_rates(&row, &net->client_load, c, now_ms))
            load_sum_add_with_parent(to, &row);
    }
}

static void report_partitions(struct net *net, struct load_sum *to)
{
    const int64_t now_ms = advance(net, &net->partition_load);

    map_each (const struct load_counter, c, &net->partition_load.counters) {
        struct partition_key key = {.index = -1};

        (void)slice_copy_to(&key, c->key);
        const struct image_topic *topic = image_topic_by_id(net->owner->image, key.topic_id);
        load_row row = {
            .view = LOAD_PARTITIONS, .topic = topic ? topic->name : SLICE_NULL, .partition = key.index};

        const bool is_deleted = !topic && c->key.len > 0; /* the empty key is the counter for all the rest */

        if (!is_deleted && fill_rates(&row, &net->partition_load, c, now_ms))
            load_sum_add_with_parent(to, &row);
    }
}

void load_report(struct net *net, struct load_sum *to)
{
    report_clients(net, to);
    report_partitions(net, to);
}
