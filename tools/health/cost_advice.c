#include "tools/health/cost_advice.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "metadata/topic_name.h"
#include "tools/cli/tool.h"
#include <stdlib.h>

#define SHARE_MIN 0.01 /* a smaller saving isn't worth an operator's time */
#define RATIO_MAX 0.8  /* records that shrink less aren't worth the brokers' processor time */

/* ---- the bill ---- */

/* If the leaders are spread evenly over the zones, a peer in any of them finds this share of the leaders in
 * other zones. */
static double share_in_other_zones(const struct cost_facts *f)
{
    return f->n_zones > 1 ? 1 - 1.0 / f->n_zones : 0;
}

double cost_crossing(const struct cost_facts *f, const struct cost_row *row, enum cost_flow flow)
{
    const double unknown = row->rates[cost_index(flow, ZONE_UNKNOWN)];

    return (row->rates[cost_index(flow, ZONE_OTHER)] + unknown * share_in_other_zones(f)) * COST_MONTH_S;
}

double cost_crossing_in_all(const struct cost_facts *f, const struct cost_row *row)
{
    double bytes = 0;

    for (enum cost_flow flow = 0; flow < COST_FLOWS; flow++)
        bytes += cost_crossing(f, row, flow);
    return bytes;
}

double cost_money(const struct cost_facts *f, struct bill bill)
{
    return (bill.traffic * max(f->prices.traffic, 0.0) + bill.disk * max(f->prices.disk, 0.0) +
            bill.bucket * max(f->prices.bucket, 0.0)) /
           1e9;
}

/* Returns the share of the cluster's traffic between zones, plus the share of its disks. */
static double share_of_bill(const struct cost_facts *f, struct bill bill)
{
    return bill.traffic / max(f->bill.traffic, 1.0) + bill.disk / max(f->bill.disk, 1.0);
}

/* Only prices make traffic and disks comparable. Without both prices, each counts as half of the bill. */
static double weigh(const struct cost_facts *f, struct bill bill)
{
    return f->prices.traffic >= 0 && f->prices.disk >= 0 ? cost_money(f, bill) : share_of_bill(f, bill);
}

/* A broker that is down reports no sizes, but its disks are still paid for. */
static double replica_size(const struct view_partition *p, const struct view_replica *r)
{
    return (double)(r->size >= 0 ? r->size : view_partition_size(p));
}

static int64_t uptime_of(const struct cost_facts *f, int32_t id)
{
    each (broker, f->brokers)
        if (broker->id == id)
            return broker->uptime_ms;
    return 0;
}

static struct cost_broker find_youngest_broker(const struct cost_facts *f, const struct cost_topic *topic)
{
    struct cost_broker youngest = {.id = -1};

    for (const struct view_partition *p = topic->partitions; p < topic->partitions + topic->n_partitions; p++)
        each (replica, *p) {
            const int64_t uptime_ms = uptime_of(f, replica->broker);

            if (youngest.id < 0 || uptime_ms < youngest.uptime_ms)
                youngest = (struct cost_broker){.id = replica->broker, .uptime_ms = uptime_ms};
        }
    return youngest;
}

/* Returns the time for which the brokers know of no read, or INT64_MAX if they know nothing of the topic. */
static int64_t find_quiet_ms(const struct cost_row *row)
{
    /* A new topic hasn't had the time to find readers. */
    const int64_t age_ms = row->known_ms >= 0 ? row->known_ms : INT64_MAX;

    return row->unread_ms >= 0 ? min(age_ms, row->unread_ms) : age_ms;
}

static void list_topics(struct cost_facts *f, const struct map *rows)
{
    struct cost_topic *topic = NULL;

    for (const struct view_partition *p = f->view.partitions; p < f->view.partitions + f->view.n_partitions;
         p++) {
        if (!topic || !slice_eq(topic->row.name, p->topic)) {
            const struct cost_row *row = map_get(rows, p->topic);
            const struct cost_row idle = {.name = p->topic, .known_ms = -1, .unread_ms = -1};

            topic = vector_add(f->arena, &f->topics);
            *topic = (struct cost_topic){.row = row ? *row : idle, .partitions = p};
        }
        topic->n_partitions++;
        each (replica, *p)
            topic->bill.disk += replica_size(p, replica);
    }
}

static int costliest_topic_first(const void *a, const void *b)
{
    const struct cost_topic *x = a, *y = b;

    return (x->weight < y->weight) - (x->weight > y->weight) ?: slice_cmp(x->row.name, y->row.name);
}

static int costliest_user_first(const void *a, const void *b)
{
    const struct cost_user *x = a, *y = b;

    return (x->traffic < y->traffic) - (x->traffic > y->traffic) ?: slice_cmp(x->row.name, y->row.name);
}

void cost_facts_sum_up(struct cost_facts *f, const struct map *users, const struct map *topics)
{
    f->n_zones = view_count_racks(&f->view);
    map_each (const struct cost_row, user, users) {
        *vector_add(f->arena, &f->users) = (struct cost_user){*user, cost_crossing_in_all(f, user)};
        for (int i = 0; i < COST_RATES; i++)
            f->total.rates[i] += user->rates[i];
    }
    f->bill.traffic = cost_crossing_in_all(f, &f->total);
    list_topics(f, topics);
    each (topic, f->topics)
        f->bill.disk += topic->bill.disk;
    each (topic, f->topics) {
        topic->bill.traffic = cost_crossing_in_all(f, &topic->row);
        topic->weight = weigh(f, topic->bill);
        /* A broker forgets its readers when it restarts, and any replica may have served a reader that reads
         * only that partition. So every replica must have been watched. */
        topic->youngest = find_youngest_broker(f, topic);
        topic->unread_ms = min(find_quiet_ms(&topic->row), topic->youngest.uptime_ms);
    }
    if (f->topics.n > 0)
        qsort(f->topics.v, (size_t)f->topics.n, sizeof(*f->topics.v), costliest_topic_first);
    if (f->users.n > 0)
        qsort(f->users.v, (size_t)f->users.n, sizeof(*f->users.v), costliest_user_first);
}

/* ---- the advice ---- */

static bool may_be_changed(const struct cost_topic *topic)
{
    const struct slice name = topic->row.name;

    /* The name goes into a command for a shell, so it must be a valid one. */
    return topic->has_settings && topic_name_ok(name) && !topic_is_internal(name) &&
           !slice_is(name, REGISTRY_TOPIC);
}

/* A compacted topic may be an application's state, which is read only after a failure. */
static bool may_be_unused(const struct cost_topic *topic)
{
    return may_be_changed(topic) && !topic->is_compacted;
}

bool cost_lacks_watching(const struct cost_facts *f, const struct cost_topic *topic)
{
    const bool was_read = topic->row.unread_ms >= 0 && topic->row.unread_ms < f->unread_after_ms;

    return may_be_unused(topic) && !was_read && topic->youngest.uptime_ms < f->unread_after_ms;
}

bool cost_wants_sample(const struct cost_topic *topic)
{
    double written = 0;

    for (enum cost_zone zone = 0; zone < COST_ZONES; zone++)
        written += topic->row.rates[cost_index(FLOW_PRODUCERS, zone)];
    return may_be_changed(topic) && topic->keeps_codec && written > 0;
}

bool cost_wants_old_bytes(const struct cost_topic *topic)
{
    const bool keeps_long = topic->retention_ms < 0 || topic->retention_ms > COST_LOCAL_MS;
    const bool may_be_tiered = !topic->is_compacted && !topic->is_tiered;

    return may_be_changed(topic) && may_be_tiered && keeps_long;
}

/* A replica deletes only whole segments, and never its newest. */
void cost_add_old_segments(struct cost_topic *topic, const struct view_partition *p, double old_share)
{
    const int64_t size = view_partition_size(p), segment = max(topic->segment_bytes, (int64_t)1);
    const double old = min((double)size * old_share, (double)size - 1);
    const double bytes = old > 0 ? (double)(uint64_t)(old / (double)segment) * (double)segment : 0;

    topic->old_bytes_once += bytes;
    topic->old_bytes += bytes * p->n;
}

/* Returns the share of the traffic of the topic's consumers between zones that ends if consumers read in
 * their zone. That is all of it, unless some zones lack a replica. */
static double share_saved_by_near_reads(const struct cost_facts *f, const struct cost_topic *topic)
{
    double further_zones = 0; /* beside the leader's */

    for (const struct view_partition *p = topic->partitions; p < topic->partitions + topic->n_partitions; p++)
        for (int i = 1; i < p->n; i++) {
            const struct view_broker *broker = view_broker(&f->view, p->v[i].broker);
            bool is_further = broker && broker->rack.len > 0;

            for (int k = 0; k < i && is_further; k++) {
                const struct view_broker *earlier = view_broker(&f->view, p->v[k].broker);

                is_further = !earlier || !slice_eq(earlier->rack, broker->rack);
            }
            further_zones += is_further;
        }
    return min(further_zones / topic->n_partitions / (f->n_zones - 1), 1.0);
}

/* Returns a value for client.rack.ranges, in which the operator has yet to fill in the addresses. */
static const char *blank_ranges(const struct cost_facts *f)
{
    const struct view_broker *brokers = f->view.brokers;
    const char *text = "";

    for (const struct view_broker *b = brokers; b < brokers + f->view.n_brokers; b++) {
        const struct view_broker *first = brokers;

        while (!slice_eq(first->rack, b->rack))
            first++;
        if (first == b && b->rack.len > 0)
            text = arena_printf(f->arena, "%s%sSUBNET=%.*s", text, *text ? "," : "", STR(b->rack));
    }
    return text;
}

static struct cost_advice advise_zones(const struct cost_facts *f)
{
    const char *setting = arena_printf(f->arena, "client.rack.ranges=[%s]", blank_ranges(f));
    struct cost_advice advice = {
        .kind = "zones",
        .text = "Let consumers read in their own zone. Replace each SUBNET with the addresses of that zone's "
                "clients, such as 10.0.16.0/20. The estimate leaves out the consumers whose libraries aren't "
                "redirected.",
        .command =
            arena_printf(f->arena, "configs --alter --entity-type brokers --entity-default --add-config %s",
                         shell_quote(f->arena, setting))};

    each (topic, f->topics)
        advice.saves.traffic +=
            cost_crossing(f, &topic->row, FLOW_MOVABLE) * share_saved_by_near_reads(f, topic);
    return advice;
}

/* The leader compresses, so the way from the producer stays as it is. The disks gain only if the old records
 * expire by their age. */
static struct cost_advice advise_compression(const struct cost_facts *f, const struct cost_topic *topic)
{
    const double ratio = topic->sample_compressed / topic->sample_bytes;
    const double onward =
        cost_crossing(f, &topic->row, FLOW_REPLICATION) + cost_crossing(f, &topic->row, FLOW_CONSUMERS);
    const bool expires_by_age =
        !topic->is_compacted && topic->retention_ms >= 0 && topic->retention_bytes < 0;

    return (struct cost_advice){
        .kind = "compression",
        .topic = topic->row.name,
        .text = arena_printf(
            f->arena,
            "Compress %.*s: a sample of %s shrank to %.0f %%.%s Its consumers must support zstd. If "
            "its producers compress instead, their traffic shrinks too.",
            STR(topic->row.name), text_of_bytes(f->arena, (int64_t)topic->sample_bytes), 100 * ratio,
            expires_by_age ? " The disks gain as today's records expire." : ""),
        .command = arena_printf(f->arena, "configs --alter --topic %.*s --add-config compression.type=zstd",
                                STR(topic->row.name)),
        .saves = {.traffic = onward * (1 - ratio),
                  .disk = expires_by_age ? topic->bill.disk * (1 - ratio) : 0}};
}

static struct cost_advice advise_tiering(const struct cost_facts *f, const struct cost_topic *topic)
{
    return (struct cost_advice){
        .kind = "tiering",
        .topic = topic->row.name,
        .text = arena_printf(f->arena,
                             "Keep only a day of %.*s on the disks, and its older records in the bucket.%s%s",
                             STR(topic->row.name), f->has_bucket ? "" : " All nodes first need bucket.url.",
                             f->allows_tiers ? "" : " The cluster first needs weir.version 2."),
        .command = arena_printf(
            f->arena,
            "configs --alter --topic %.*s --add-config remote.storage.enable=true,local.retention.ms=%d",
            STR(topic->row.name), COST_LOCAL_MS),
        .saves = {.disk = topic->old_bytes, .bucket = -topic->old_bytes_once}};
}

static struct cost_advice advise_deletion(const struct cost_facts *f, const struct cost_topic *topic)
{
    return (struct cost_advice){
        .kind = "unread",
        .topic = topic->row.name,
        .text = arena_printf(
            f->arena,
            "Nobody has read %.*s for at least %s. Ask its owner, because a rare job may need it. If "
            "not, stop its producers, and delete it.",
            STR(topic->row.name), text_of_duration(f->arena, topic->unread_ms / 1000)),
        .command = arena_printf(f->arena, "topics delete %.*s", STR(topic->row.name)),
        .saves = topic->bill};
}

static void offer(const struct cost_facts *f, struct cost_advice_list *list, struct cost_advice advice,
                  const char *flags)
{
    /* The bucket may cost more than the disks that it frees. */
    const bool loses_money = f->prices.disk >= 0 && cost_money(f, advice.saves) < 0;

    advice.weight = weigh(f, advice.saves);
    advice.command = arena_printf(f->arena, "weir %s%s", advice.command, flags);
    if (share_of_bill(f, advice.saves) >= SHARE_MIN && advice.weight > 0 && !loses_money)
        *vector_add(f->arena, list) = advice;
}

static int best_advice_first(const void *a, const void *b)
{
    const struct cost_advice *x = a, *y = b;

    return (x->weight < y->weight) - (x->weight > y->weight) ?: strcmp(x->command, y->command);
}

struct cost_advice_list cost_advise(const struct cost_facts *f, const char *flags)
{
    struct cost_advice_list list = {0};

    if (f->n_zones > 1 && !f->has_rack_ranges)
        offer(f, &list, advise_zones(f), flags);
    each (topic, f->topics) {
        if (may_be_unused(topic) && topic->unread_ms >= f->unread_after_ms)
            offer(f, &list, advise_deletion(f, topic), flags);
        if (topic->sample_bytes > 0 && topic->sample_compressed <= RATIO_MAX * topic->sample_bytes)
            offer(f, &list, advise_compression(f, topic), flags);
        if (topic->old_bytes > 0)
            offer(f, &list, advise_tiering(f, topic), flags);
    }
    if (list.n > 0)
        qsort(list.v, (size_t)list.n, sizeof(*list.v), best_advice_first);
    return list;
}
