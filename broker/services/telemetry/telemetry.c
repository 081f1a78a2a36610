#include "broker/services/telemetry/telemetry.h"
#include "base/containers/deadlines.h"
#include "base/fairness/account.h"
#include "base/text/prometheus.h"
#include "base/text/text.h"
#include <inttypes.h>
#include <stdlib.h>

enum { LIFETIME_MS_MIN = 60000, LIFETIME_INTERVALS = 3 };
enum { MEMORY_DIVISOR = 32, BYTES_MAX = 256 << 20 };

enum resource { CLIENTS, BYTES, RESOURCES };

struct user {
    uint64_t hash;
    struct list clients; /* by their last requests, the oldest first; never empty */
    struct share {
        struct user *user;
        size_t used;
        struct deadline rank; /* The queue is sorted by -used, so its first share is the largest. */
    } shares[RESOURCES];
};

/* The state for Kafka's rules on how often a client may send requests. It begins anew when the subscription
 * changes. */
struct pacing {
    int32_t subscription_id;
    int64_t due_at; /* one interval after the last request that was accepted */
    bool may_push;  /* The client may push before due_at, because its first push comes at a random time. */
    /* The client may subscribe early, because its last push had an outdated subscription. */
    bool may_subscribe;
    bool terminated;
};

struct client_instance {
    struct slice key; /* the beginning of series.labels: the user and the instance id */
    struct slice client_id, software_name, software_version;
    struct user *user;
    struct list link;
    struct pacing pacing;
    int64_t seen_at;
    struct deadline expiry;
    struct series_set series;
};

struct telemetry {
    struct heap *heap;
    uint64_t seed;
    struct map clients, users;
    struct deadlines expiries;
    struct limit {
        size_t used, max;
        struct deadlines ranks; /* of the users' shares */
    } limits[RESOURCES];
    struct series_table table;
    struct bytes text;
    uint64_t refused_pushes, dropped_samples, evicted_clients;
};

/* ---- users ---- */

static struct user *find_or_add_user(struct telemetry *t, const struct client_identity *id)
{
    const uint64_t hash = map_hash(t->seed, user_or_address(id->user, id->source.ip));
    struct user *u = map_get(&t->users, slice_of(&hash, sizeof(hash)));

    if (u)
        return u;
    u = heap_alloc(t->heap, sizeof(*u));
    u->hash = hash;
    u->shares[CLIENTS].user = u->shares[BYTES].user = u;
    list_init(&u->clients);
    map_put(&t->users, slice_of(&u->hash, sizeof(u->hash)), u);
    return u;
}

static void count_use(struct telemetry *t, struct user *u, enum resource r, int64_t change)
{
    struct share *s = &u->shares[r];

    t->limits[r].used += (size_t)change;
    s->used += (size_t)change;
    deadline_set(&t->limits[r].ranks, &s->rank, s->used > 0 ? -(int64_t)s->used : INT64_MAX);
}

/* Returns the share of the user who has most of the resource. Some of the resource must be in use. */
static struct share *largest_share(const struct telemetry *t, enum resource r)
{
    return container_of(deadlines_first(&t->limits[r].ranks), struct share, rank);
}

/* ---- clients ---- */

static void clear_series(struct telemetry *t, struct client_instance *c)
{
    count_use(t, c->user, BYTES, -(int64_t)c->series.bytes);
    series_clear(&t->table, &c->series);
}

static void remove_client(struct telemetry *t, struct client_instance *c)
{
    struct user *u = c->user;

    clear_series(t, c);
    count_use(t, u, CLIENTS, -1);
    list_remove(&c->link);
    if (list_empty(&u->clients))
        heap_free(t->heap, map_remove(&t->users, slice_of(&u->hash, sizeof(u->hash))));
    deadline_set(&t->expiries, &c->expiry, INT64_MAX);
    map_remove(&t->clients, c->key);
    heap_free(t->heap, c->series.labels.p);
    heap_free(t->heap, c->client_id.p);
    heap_free(t->heap, c->software_name.p);
    heap_free(t->heap, c->software_version.p);
    heap_free(t->heap, c);
}

/* Makes room by removing the longest-silent client of the user who has most of the resource. */
static void evict_client(struct telemetry *t, enum resource r)
{
    remove_client(t, list_first(&largest_share(t, r)->user->clients, struct client_instance, link));
    t->evicted_clients++;
}

static void expire_clients(struct telemetry *t, int64_t now)
{
    while (deadlines_due(&t->expiries) <= now)
        remove_client(t, container_of(deadlines_first(&t->expiries), struct client_instance, expiry));
}

/* Writes the labels that identify a client, its user and instance id, into t->text. */
static void write_key(struct telemetry *t, const struct client_identity *id)
{
    char instance[UUID_TEXT_LEN + 1];

    t->text.len = 0;
    bytes_add(&t->text, "{", 1);
    prometheus_write_label(&t->text, "user", slice_head(id->user, SAMPLE_TEXT_MAX));
    if (id->user.len > SAMPLE_TEXT_MAX) { /* a hash before the closing quote keeps long names apart */
        t->text.len--;
        bytes_printf(&t->text, "~%016" PRIx64 "\"", map_hash(t->seed, id->user));
    }
    uuid_text(id->instance, instance);
    prometheus_write_label(&t->text, "client_instance_id", SLICE(instance));
}

static struct client_instance *find_or_add_client(struct telemetry *t, const struct client_identity *id)
{
    struct client_instance *c;

    write_key(t, id);
    c = map_get(&t->clients, bytes_slice(&t->text));
    if (c)
        return c;
    if (t->limits[CLIENTS].used == t->limits[CLIENTS].max)
        evict_client(t, CLIENTS);
    c = heap_alloc(t->heap, sizeof(*c));
    c->key.len = t->text.len;
    c->client_id = heap_copy(t->heap, slice_head(id->client_id, SAMPLE_TEXT_MAX));
    c->software_name = heap_copy(t->heap, id->software_name);
    c->software_version = heap_copy(t->heap, id->software_version);
    prometheus_write_label(&t->text, "client_id", c->client_id);
    prometheus_write_label(&t->text, "client_software_name", c->software_name);
    prometheus_write_label(&t->text, "client_software_version", c->software_version);
    c->series.labels = heap_copy(t->heap, bytes_slice(&t->text));
    c->key.p = c->series.labels.p;
    list_init(&c->series.series);
    map_put(&t->clients, c->key, c);
    c->user = find_or_add_user(t, id);
    list_add(&c->user->clients, &c->link);
    count_use(t, c->user, CLIENTS, 1);
    return c;
}

/* ---- requests ---- */

/* Returns the client, and notes that it was just seen. */
static struct client_instance *begin_request(struct telemetry *t, const struct client_identity *id,
                                             const struct subscription *s, int64_t now)
{
    const int64_t lifetime = (int64_t)LIFETIME_INTERVALS * s->interval_ms;
    struct client_instance *c;

    expire_clients(t, now);
    c = find_or_add_client(t, id);
    if (c->pacing.subscription_id != s->id)
        c->pacing = (struct pacing){.subscription_id = s->id};
    if (s->metrics.n == 0)
        clear_series(t, c);
    c->seen_at = now;
    list_remove(&c->link);
    list_add(&c->user->clients, &c->link);
    deadline_set(&t->expiries, &c->expiry, now + max(lifetime, LIFETIME_MS_MIN));
    return c;
}

enum err telemetry_subscribe(struct telemetry *t, const struct client_identity *client,
                             const struct subscription *s, int64_t now)
{
    struct pacing *p = &begin_request(t, client, s, now)->pacing;

    if (now < p->due_at && !p->may_subscribe)
        return E_THROTTLING_QUOTA_EXCEEDED;
    p->due_at = now + s->interval_ms;
    p->may_push = true;
    p->may_subscribe = false;
    return E_OK;
}

static enum err pace_push(struct pacing *p, const struct push *push, int32_t interval_ms, int64_t now)
{
    if (p->terminated)
        return E_INVALID_REQUEST;
    if (now < p->due_at && !p->may_push && !push->terminating)
        return E_THROTTLING_QUOTA_EXCEEDED;
    p->due_at = now + interval_ms;
    p->may_push = false;
    p->terminated = push->terminating;
    return push->err;
}

/* Replaces the client's series. If memory is short, clients of users who have more are evicted. The user's
 * own clients are never evicted for this, or their counters would begin anew all the time. */
static void store_samples(struct telemetry *t, struct client_instance *c, const struct samples *samples)
{
    const struct limit *limit = &t->limits[BYTES];
    size_t wanted = 0;

    each (sample, *samples)
        wanted += series_cost(&c->series, sample);
    count_use(t, c->user, BYTES, -(int64_t)c->series.bytes);
    while (limit->used > 0 && limit->used + wanted > limit->max &&
           largest_share(t, BYTES)->used > c->user->shares[BYTES].used + wanted)
        evict_client(t, BYTES);
    t->dropped_samples += (uint64_t)series_replace(&t->table, &c->series, samples, limit->max - limit->used);
    count_use(t, c->user, BYTES, (int64_t)c->series.bytes);
}

enum err telemetry_push(struct telemetry *t, const struct client_identity *client,
                        const struct subscription *s, const struct push *push, int64_t now)
{
    struct client_instance *c = begin_request(t, client, s, now);
    const enum err err = pace_push(&c->pacing, push, s->interval_ms, now);

    c->pacing.may_subscribe = err == E_UNKNOWN_SUBSCRIPTION_ID || err == E_UNSUPPORTED_COMPRESSION_TYPE;
    if (c->pacing.terminated)
        deadline_set(&t->expiries, &c->expiry, now + LIFETIME_MS_MIN);
    if (err) {
        t->refused_pushes++;
        return err;
    }
    t->dropped_samples += push->samples.dropped;
    if (push->samples.n > 0) /* a client that fails to collect its metrics pushes none */
        store_samples(t, c, &push->samples);
    return E_OK;
}

/* ---- reading ---- */

void telemetry_begin_scrape(struct telemetry *t, struct scrape *scrape, int64_t now)
{
    expire_clients(t, now);
    scrape_begin(scrape, &t->table);
}

struct telemetry_numbers telemetry_numbers(struct telemetry *t, int64_t now)
{
    expire_clients(t, now);
    return (struct telemetry_numbers){.clients = t->clients.count,
                                      .series = t->table.series.count,
                                      .bytes = t->limits[BYTES].used,
                                      .refused_pushes = t->refused_pushes,
                                      .dropped_samples = t->dropped_samples,
                                      .evicted_clients = t->evicted_clients};
}

static int compare_summaries(const void *a, const void *b)
{
    const struct client_summary *x = a, *y = b;
    int order = slice_cmp(x->client_id, y->client_id);

    if (order == 0)
        order = slice_cmp(x->software_name, y->software_name);
    if (order == 0)
        order = slice_cmp(x->software_version, y->software_version);
    return order;
}

struct client_summaries telemetry_summarize(const struct telemetry *t, struct arena *a)
{
    struct client_summaries all = {0};
    int last = 0;

    map_each (const struct client_instance, c, &t->clients)
        if (!c->pacing.terminated)
            *vector_add(a, &all) = (struct client_summary){.client_id = c->client_id,
                                                           .software_name = c->software_name,
                                                           .software_version = c->software_version,
                                                           .instances = 1,
                                                           .pushing = c->series.bytes > 0,
                                                           .seen_at = c->seen_at};
    if (all.n == 0)
        return all;
    qsort(all.v, (size_t)all.n, sizeof(all.v[0]), compare_summaries);
    for (int i = 1; i < all.n; i++) {
        struct client_summary *sum = &all.v[last];

        if (compare_summaries(sum, &all.v[i]) != 0) {
            all.v[++last] = all.v[i];
            continue;
        }
        sum->instances++;
        sum->pushing += all.v[i].pushing;
        sum->seen_at = max(all.v[i].seen_at, sum->seen_at);
    }
    all.n = last + 1;
    return all;
}

/* ---- start and stop ---- */

size_t telemetry_bytes_max(uint64_t node_memory)
{
    return (size_t)min(node_memory / MEMORY_DIVISOR, BYTES_MAX);
}

struct telemetry *telemetry_new(struct heap *heap, uint64_t seed, size_t clients_max, size_t bytes_max)
{
    struct telemetry *t = heap_alloc(heap, sizeof(*t));

    *t = (struct telemetry){
        .heap = heap, .seed = seed, .limits = {[CLIENTS].max = clients_max, [BYTES].max = bytes_max}};
    map_init(&t->clients, heap, seed);
    map_init(&t->users, heap, seed);
    deadlines_init(&t->expiries, heap);
    for (int r = 0; r < RESOURCES; r++)
        deadlines_init(&t->limits[r].ranks, heap);
    series_table_init(&t->table, heap, seed);
    bytes_init(&t->text, heap);
    return t;
}

void telemetry_drop(struct telemetry *t)
{
    if (!t)
        return;
    map_each (struct client_instance, c, &t->clients)
        remove_client(t, c);
    map_drop(&t->clients);
    map_drop(&t->users);
    deadlines_drop(&t->expiries);
    for (int r = 0; r < RESOURCES; r++)
        deadlines_drop(&t->limits[r].ranks);
    series_table_drop(&t->table);
    bytes_drop(&t->text);
    heap_free(t->heap, t);
}
