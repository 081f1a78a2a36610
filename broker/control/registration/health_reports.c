#include "broker/control/registration/health_reports.h"
#include "base/call.h"
#include "base/containers/vector.h"
#include "base/trace.h"
#include "metadata/broker_health.h"
#include "proto/wire.h"

struct unreachable_leader {
    int32_t id;
    int n_loops; /* how many of this broker's loops can't fetch from the leader */
};

struct health_reports {
    struct io *io;
    struct heap *heap;
    struct loop *loop;
    VECTOR(struct directory_health) directories;
    VECTOR(struct unreachable_leader) leaders;
    int8_t cut_wait; /* from the last response to a heartbeat */
    VECTOR(struct set_aside_report) set_aside;
    VECTOR(struct flood) floods;
    struct map damaged;    /* partition id → struct damage_report, oldest first */
    struct map unverified; /* likewise */
    struct map offline;    /* partition_id → struct offline_report */
    /* The callers that wait until the controller has accepted a heartbeat with the current problems. */
    VECTOR(struct health_wait) waits;
    int n_waits_sent; /* how many of those were already waiting when the last heartbeat was sent */
    bool is_busy;
    bool is_stopped;
    void (*changed)(void *arg);
    void *arg;
};

/* ---- waiting for the controller ---- */

static void end_waits(struct health_reports *a, int n, enum err result)
{
    for (; n > 0; n--) {
        *a->waits.v[0].result = result;
        loop_return(a->waits.v[0].call);
        vector_remove(&a->waits, 0, 1);
    }
    a->n_waits_sent = 0;
}

void health_reports_on_heartbeat_sent(struct health_reports *a)
{
    a->n_waits_sent = a->waits.n;
}

void health_reports_on_heartbeat_accepted(struct health_reports *a,
                                          const struct BrokerHeartbeatResponse *response)
{
    if (response->cut_wait != a->cut_wait && response->cut_wait != CUT_WAIT_NONE)
        TRACE(a->io, cuts_wait,
              response->cut_wait == CUT_WAIT_MOST_ACCUSED ? "most brokers seem cut off"
                                                          : "it has just moved many");
    a->cut_wait = response->cut_wait;
    end_waits(a, a->n_waits_sent, E_OK);
}

void health_reports_stop(struct health_reports *a)
{
    a->is_stopped = true;
    end_waits(a, a->waits.n, E_REPLICA_NOT_AVAILABLE);
}

/* ---- receiving ---- */

static void set_directory(struct health_reports *a, const struct directory_health *health)
{
    for (int i = 0; i < a->directories.n; i++)
        if (uuid_eq(a->directories.v[i].dir, health->dir))
            vector_remove(&a->directories, i, 1);
    if (health->full || health->hanging || health->blocked)
        *vector_add(a->heap, &a->directories) = *health;
}

static void set_leader(struct health_reports *a, const struct leader_health *health)
{
    int i = 0;

    while (i < a->leaders.n && a->leaders.v[i].id != health->id)
        i++;
    if (i == a->leaders.n) {
        vector_add(a->heap, &a->leaders)->id = health->id;
        TRACE(a->io, leader_unreachable, health->id);
    }
    a->leaders.v[i].n_loops += health->unreachable ? 1 : -1;
    if (a->leaders.v[i].n_loops == 0) {
        vector_remove(&a->leaders, i, 1);
        TRACE(a->io, leader_reachable, health->id);
    }
}

static void note_set_aside(struct health_reports *a, const struct set_aside_report *now)
{
    int i = 0;

    while (i < a->set_aside.n && a->set_aside.v[i].dir != now->dir)
        i++;
    if (i == a->set_aside.n)
        (void)vector_add(a->heap, &a->set_aside);
    heap_free(a->heap, a->set_aside.v[i].partitions);
    a->set_aside.v[i] = *now;
}

static void set_floods(struct health_reports *a, struct flood_report *now)
{
    for (int i = a->floods.n - 1; i >= 0; i--)
        if (a->floods.v[i].dir == now->dir)
            vector_remove(&a->floods, i, 1);
    each (flood, now->floods)
        *vector_add(a->heap, &a->floods) = *flood;
    vector_drop(a->heap, &now->floods);
}

/* Adds the replica to the list or updates its entry if it `belongs` there, and otherwise removes it. */
static void list_replica(struct health_reports *a, struct map *list, const struct damage_report *now,
                         bool belongs)
{
    struct damage_report *known = map_get(list, partition_id_key(&now->partition));

    if (!belongs) {
        heap_free(a->heap, map_remove(list, partition_id_key(&now->partition)));
    } else if (known) {
        known->damage = now->damage;
    } else {
        known = heap_alloc(a->heap, sizeof(*known));
        *known = *now;
        map_put(list, partition_id_key(&known->partition), known);
    }
}

/* Notes a replica's state. Returns true if the controller should learn of the change at once. A replica that
 * was merely verified can wait for the next periodic heartbeat, unless it is the last one, because after an
 * upgrade thousands of replicas are verified one by one. */
static bool set_replica(struct health_reports *a, const struct damage_report *now)
{
    const uint32_t n_damaged = a->damaged.count;

    list_replica(a, &a->damaged, now, now->damage >= REPLICA_DAMAGED);
    list_replica(a, &a->unverified, now, now->damage == REPLICA_UNVERIFIED);
    return now->damage != REPLICA_WHOLE || a->damaged.count != n_damaged || a->unverified.count == 0;
}

static void free_offline(struct health_reports *a, struct offline_report *r)
{
    if (r)
        heap_free(a->heap, r->name.p);
    heap_free(a->heap, r);
}

/* A report without a name says that the replica is no longer offline. */
static void set_offline(struct health_reports *a, const struct offline_report *now)
{
    free_offline(a, map_remove(&a->offline, partition_id_key(&now->partition)));
    if (!now->name.p)
        return;
    struct offline_report *kept = heap_alloc(a->heap, sizeof(*kept));

    *kept = *now;
    map_put(&a->offline, partition_id_key(&kept->partition), kept);
}

static void report_receive(struct msg *msg)
{
    struct health_report *r = container_of(msg, struct health_report, report.call);
    struct health_reports *a = r->report.receiver;
    bool is_urgent = true;

    switch (r->about) {
    case ABOUT_DIRECTORY:
        set_directory(a, &r->directory);
        break;
    case ABOUT_BUSY:
        a->is_busy = r->is_busy;
        break;
    case ABOUT_LEADER:
        set_leader(a, &r->leader);
        break;
    case ABOUT_REPLICA:
        is_urgent = set_replica(a, &r->replica);
        break;
    case ABOUT_OFFLINE:
        set_offline(a, &r->offline);
        break;
    case ABOUT_SET_ASIDE:
        note_set_aside(a, &r->set_aside);
        is_urgent = false;
        break;
    case ABOUT_FLOODS:
        set_floods(a, &r->floods);
        is_urgent = false;
        break;
    case ABOUT_WAIT:
        *vector_add(a->heap, &a->waits) = r->wait;
        if (a->is_stopped)
            health_reports_stop(a);
        break;
    }
    heap_free(a->heap, r);
    if (is_urgent)
        a->changed(a->arg);
}

/* ---- reading ---- */

bool health_reports_any(const struct health_reports *a)
{
    return a->directories.n > 0 || a->leaders.n > 0 || a->damaged.count > 0 || a->unverified.count > 0 ||
           a->offline.count > 0;
}

static void fill_directories(const struct health_reports *a, struct arena *arena,
                             struct BrokerHeartbeatRequest *out)
{
    out->full_log_dirs.v = arena_array(arena, struct uuid, a->directories.n);
    out->hanging_log_dirs.v = arena_array(arena, struct uuid, a->directories.n);
    each (d, a->directories) {
        if (d->full)
            out->full_log_dirs.v[out->full_log_dirs.n++] = d->dir;
        if (d->hanging || d->blocked)
            out->hanging_log_dirs.v[out->hanging_log_dirs.n++] = d->dir;
    }
}

static int32_t *copy_leader_ids(const struct health_reports *a, struct arena *arena)
{
    int32_t *ids = arena_array(arena, int32_t, a->leaders.n);

    for (int i = 0; i < a->leaders.n; i++)
        ids[i] = a->leaders.v[i].id;
    return ids;
}

/* Lists the offline replicas and then the damaged replicas, so that the worse problems fit if the list is too
 * long. */
static void fill_replicas(const struct health_reports *a, struct arena *arena,
                          struct BrokerHeartbeatRequest *out)
{
    VECTOR(struct BrokerHeartbeatRequest_DamagedReplica) all = {0};

    map_each (struct offline_report, r, &a->offline)
        if (all.n < DAMAGED_REPLICAS_MAX)
            *vector_add(arena, &all) = (struct BrokerHeartbeatRequest_DamagedReplica){
                .topic_id = r->partition.topic_id, .partition_index = r->partition.index, .offline = true};
    map_each (struct damage_report, r, &a->damaged)
        if (all.n < DAMAGED_REPLICAS_MAX && !map_get(&a->offline, partition_id_key(&r->partition)))
            *vector_add(arena, &all) = (struct BrokerHeartbeatRequest_DamagedReplica){
                .topic_id = r->partition.topic_id,
                .partition_index = r->partition.index,
                .blocks_follower = r->damage == REPLICA_BLOCKS_FOLLOWER};
    out->damaged_replicas.v = all.v;
    out->damaged_replicas.n = all.n;
}

static struct BrokerHeartbeatRequest_Replica *copy_replicas(const struct map *list, struct arena *arena,
                                                            int32_t *n)
{
    uint32_t at = 0;

    *n = (int32_t)min(list->count, UNVERIFIED_REPLICAS_MAX);
    struct BrokerHeartbeatRequest_Replica *v = arena_array(arena, struct BrokerHeartbeatRequest_Replica, *n);

    for (int i = 0; i < *n; i++) {
        const struct damage_report *r = map_next(list, &at);

        v[i] = (struct BrokerHeartbeatRequest_Replica){.topic_id = r->partition.topic_id,
                                                       .partition_index = r->partition.index};
    }
    return v;
}

void health_reports_fill(const struct health_reports *a, struct arena *arena,
                         struct BrokerHeartbeatRequest *out)
{
    out->busy = a->is_busy;
    if (!health_reports_any(a))
        return;
    fill_directories(a, arena, out);
    fill_replicas(a, arena, out);
    out->unverified_replicas.v = copy_replicas(&a->unverified, arena, &out->unverified_replicas.n);
    out->unreachable_leaders.v = copy_leader_ids(a, arena);
    out->unreachable_leaders.n = a->leaders.n;
}

struct health_summary health_reports_summary(const struct health_reports *a, struct arena *arena)
{
    struct directory_health *dirs = arena_array(arena, struct directory_health, a->directories.n);
    struct flood *floods = arena_array(arena, struct flood, a->floods.n);
    const char *set_aside = "";
    VECTOR(struct slice) offline = {0};

    map_each (struct offline_report, r, &a->offline)
        if (offline.n < DAMAGED_REPLICAS_MAX)
            *vector_add(arena, &offline) = arena_copy(arena, r->name);
    each (report, a->set_aside)
        set_aside = arena_printf(arena, "%s%s", set_aside, report->partitions);
    for (int i = 0; i < a->directories.n; i++)
        dirs[i] = a->directories.v[i];
    for (int i = 0; i < a->floods.n; i++)
        floods[i] = a->floods.v[i];
    return (struct health_summary){.dirs = dirs,
                                   .n_dirs = a->directories.n,
                                   .offline_replicas = offline.v,
                                   .n_offline_replicas = offline.n,
                                   .set_aside = SLICE(set_aside),
                                   .floods = {floods, a->floods.n},
                                   .unreachable_leaders = {copy_leader_ids(a, arena), a->leaders.n},
                                   .cut_wait = a->cut_wait};
}

/* ---- beginning and end ---- */

struct health_reports *health_reports_new(struct node *node, struct loop *control, void (*changed)(void *arg),
                                          void *arg)
{
    struct health_reports *a = heap_alloc(node->heap, sizeof(*a));
    uint64_t seed;

    *a = (struct health_reports){
        .io = node->io, .heap = node->heap, .loop = control, .changed = changed, .arg = arg};
    io_random(node->io, &seed, sizeof(seed));
    map_init(&a->offline, a->heap, seed);
    map_init(&a->damaged, a->heap, seed);
    map_init(&a->unverified, a->heap, seed);
    return a;
}

struct report_inbox health_reports_inbox(struct health_reports *a)
{
    return (struct report_inbox){.loop = a->loop, .receive = report_receive, .receiver = a};
}

static void drop_replicas(struct health_reports *a, struct map *list)
{
    map_each (struct damage_report, r, list)
        heap_free(a->heap, r);
    map_drop(list);
}

void health_reports_drop(struct health_reports *a)
{
    drop_replicas(a, &a->damaged);
    drop_replicas(a, &a->unverified);
    each (report, a->set_aside)
        heap_free(a->heap, report->partitions);
    vector_drop(a->heap, &a->set_aside);
    vector_drop(a->heap, &a->floods);
    map_each (struct offline_report, r, &a->offline)
        free_offline(a, r);
    map_drop(&a->offline);
    vector_drop(a->heap, &a->directories);
    vector_drop(a->heap, &a->leaders);
    vector_drop(a->heap, &a->waits);
    heap_free(a->heap, a);
}
