#include "judge.h"
#include "broker/control/controller/control_internal.h"

enum {
    ALONE_AFTER_MS = 5000,  /* a leader that has woken goes on without a controller after this time */
    HANDOVER_WAIT_MS = 900, /* a leader waits at least this long for its followers */
    BUSY_MS = 400,          /* so much work may keep a replica from a handover's wait */
    RETRANSMIT_MS = 200,    /* what TCP adds at least for a segment that a full queue has dropped */
    WRITE_STEPS = 8,        /* in a new epoch, leader and followers store that epoch, and then the record */
    QUIET_MS = 10000        /* longer than the timeouts that could begin another round of changes */
};
static const int64_t NEVER = SIM_FOREVER;

struct write {
    int node;
    int16_t acks;
    int64_t sent_ns, ended_ns;
    int64_t acknowledged_at[PARTITIONS]; /* the offset; -1: the record wasn't acknowledged */
    int64_t stored_at[PARTITIONS];       /* likewise, in the end */
};

struct absence {
    int node;
    enum absence_kind kind;
    int64_t from_ns, until_ns;
};

enum term_end {
    TERM_LASTS,
    TERM_FENCED,
    TERM_GAVE_WAY,   /* the controller took the leader for unhealthy */
    TERM_HANDED_OVER /* as planned */
};

/* The time for which one broker led a partition. */
struct term {
    int leader;
    int64_t from_ns, until_ns;
    enum term_end end;
    uint32_t isr, adding;              /* the last ones */
    int64_t added_ns[BROKERS_MAX + 1]; /* until when a move was adding that broker's replica; 0: none was */
};

/* What the judge knows of one node. */
struct watched_node {
    int64_t offset; /* of the node's own image */
    int32_t partition_epochs[PARTITIONS +
                             BALLAST_PARTITIONS_MAX]; /* in that image, plus 1; 0: it has no replica */
    int64_t works_until_ns;                           /* when it will have applied that image */
    VECTOR(struct sim_range) busy; /* the times in which it had BUSY_MS of such work or more */
    bool is_unfenced;
};

struct judge {
    struct sim_watcher watcher;
    struct world *w;
    VECTOR(struct write) requests;
    VECTOR(struct absence) absences;
    VECTOR(struct term) terms[PARTITIONS];
    struct watched_node nodes[BROKERS_MAX + 1];
    int64_t offset; /* of the newest image */
    bool is_whole;
    int controller;
    VECTOR(struct sim_range) vacancies; /* the times without an active controller */
    int32_t quorum_epoch;
    int64_t changed_ns;  /* by the scenario */
    int64_t active_ns;   /* the last metadata record or election */
    int64_t gave_way_ns; /* when a controller last said that it moves leaders off an unhealthy broker */
    int64_t acknowledged_ns[PARTITIONS];
};

static long long ms(int64_t ns)
{
    return ns / NS_PER_MS;
}

static int64_t later(int64_t a, int64_t b)
{
    return max(a, b);
}

/* ---- the bounds ---- */

int64_t slow_judge_step_ns(const struct world *w)
{
    return w->worst.sync_ns + w->worst.link.queue_ns;
}

/* The time in which the slowest broker applies a change of all its replicas. */
static int64_t apply_ns(const struct world *w)
{
    return w->change_all_ns * w->worst.slowdown;
}

/* The worst case is an active controller that vanishes, and leads partitions too. On fast machines that costs the timeouts of the quorum
 * and of the session, and a writer's pause. Slow machines add their steps, and apply up to three changes: the one before the fault, the
 * fencing, and the next ISR. With syncs of 500 ms, that is about 29 s. */
int64_t slow_judge_gap_ns(const struct world *w)
{
    enum {
        FAST_MS = 4000 + WRITER_PAUSE_MS_MAX,
        ELECTION_STEPS =
            4 * 8, /* four attempts, in which the candidate and then a voter store epoch and vote */
        COMMIT_STEPS = 2 * 4, /* the new controller's first record, and the fencing */
    };

    return FAST_MS * NS_PER_MS + (ELECTION_STEPS + COMMIT_STEPS + WRITE_STEPS) * slow_judge_step_ns(w) +
           3 * apply_ns(w);
}

/* A broker that returns needs three rounds of changes: it registers, joins the ISRs, and gets its leaderships back. The balancer needs as
 * many again. Each round may take as long as a failover. Copies must get a third of the slowest link. */
int64_t slow_judge_rest_ns(const struct world *w)
{
    const int rounds = w->has_balancer ? 6 : 3;
    const int64_t rate = w->worst.link.bytes_per_s;
    const int64_t copy_ns = rate > 0 ? 3 * w->ballast_bytes * NS_PER_S / rate : 0;

    return rounds * slow_judge_gap_ns(w) + copy_ns;
}

/* ---- absences ---- */

void slow_judge_note_change(struct judge *j)
{
    j->changed_ns = sim_now(j->w->s);
}

void slow_judge_begin_absence(struct judge *j, int node, enum absence_kind kind)
{
    slow_judge_note_change(j);
    *vector_add(j->w->heap, &j->absences) = (struct absence){node, kind, j->changed_ns, NEVER};
}

void slow_judge_end_absence(struct judge *j, int node)
{
    slow_judge_note_change(j);
    for (int i = 0; i < j->absences.n; i++)
        if (j->absences.v[i].node == node && j->absences.v[i].until_ns == NEVER)
            j->absences.v[i].until_ns = j->changed_ns;
}

/* Returns the node's last absence that overlaps that time, or NULL. */
static const struct absence *find_absence(const struct judge *j, int node, int64_t from_ns, int64_t until_ns)
{
    for (int i = j->absences.n; i-- > 0;) {
        const struct absence *a = &j->absences.v[i];

        if (a->node == node && a->from_ns <= until_ns && a->until_ns >= from_ns)
            return a;
    }
    return NULL;
}

/* ---- following the metadata ---- */

static enum term_end find_term_end(const struct judge *j, const struct image *image, int leader)
{
    const int64_t now = sim_now(j->w->s);
    const struct absence *a = find_absence(j, leader, now, now);
    const bool is_stopping = a && a->kind == ABSENCE_STOP;
    /* The fencing for an earlier stall may be committed just after the stop has begun. */
    const struct absence *before =
        is_stopping ? find_absence(j, leader, now - slow_judge_gap_ns(j->w), a->from_ns - 1) : NULL;
    const bool has_stalled = before && before->kind == ABSENCE_STALL;
    const bool leaves_by_plan =
        is_stopping && (!has_stalled || image_broker(image, leader)->reg.in_controlled_shutdown);

    if (!leaves_by_plan && !broker_is_unfenced(image, leader))
        return TERM_FENCED;
    if (!is_stopping && j->gave_way_ns > now - NS_PER_S - 4 * slow_judge_step_ns(j->w))
        return TERM_GAVE_WAY;
    return TERM_HANDED_OVER;
}

static void follow_leader(struct judge *j, const struct image *image, int partition,
                          const struct image_partition *p)
{
    struct term *last = j->terms[partition].n > 0 ? &j->terms[partition].v[j->terms[partition].n - 1] : NULL;
    const int64_t now = sim_now(j->w->s);

    for (int node = 1; last && node <= j->w->n; node++)
        if (last->adding & NODE_BIT(node))
            last->added_ns[node] = now;
    if (last && last->leader != p->leader && last->leader > 0) {
        last->until_ns = now;
        last->end = find_term_end(j, image, last->leader);
    }
    if (!last || last->leader != p->leader) {
        sim_note(j->w->s, "JUDGE: partition %d is led by %d", partition, p->leader);
        last = vector_add(j->w->heap, &j->terms[partition]);
        *last = (struct term){.leader = p->leader, .from_ns = now, .until_ns = NEVER};
    }
    last->isr = node_set_of(partition_isr(p));
    last->adding = node_set_of(partition_adding(p));
}

/* The fencing of an absent broker may be committed only when the broker is back. */
static void follow_fencing(struct judge *j, const struct image *image, int node)
{
    const int64_t now = sim_now(j->w->s);
    const bool is_unfenced = broker_is_unfenced(image, node);

    if (j->nodes[node].is_unfenced && !is_unfenced)
        SIM_CHECK(find_absence(j, node, now - slow_judge_gap_ns(j->w), now),
                  "broker %d is fenced at %lld ms, although it has been running all the time", node, ms(now));
    j->nodes[node].is_unfenced = is_unfenced;
    j->is_whole &= is_unfenced;
}

/* The partitions of TOPIC come first, and then those of BALLAST_TOPIC. Returns NULL if the topic doesn't exist yet. */
static const struct image_partition *nth_partition(const struct image *image, int nth)
{
    const struct image_topic *t = image_topic_by_name(image, SLICE(nth < PARTITIONS ? TOPIC : BALLAST_TOPIC));

    return t ? image_partition(t, nth < PARTITIONS ? nth : nth - PARTITIONS) : NULL;
}

static void follow_newest_image(struct judge *j, const struct image *image)
{
    j->offset = image->offset;
    j->active_ns = sim_now(j->w->s);
    j->is_whole = true;
    sim_note(j->w->s, "JUDGE: the metadata ends at %lld", (long long)j->offset);
    for (int node = 1; node <= j->w->n; node++)
        follow_fencing(j, image, node);
    for (int i = 0; i < PARTITIONS + j->w->ballast_partitions; i++) {
        const struct image_partition *p = nth_partition(image, i);

        j->is_whole &= p && p->leader > 0 && p->n_replicas == REPLICAS && p->n_isr == REPLICAS;
        if (p && i < PARTITIONS)
            follow_leader(j, image, i, p);
    }
}

/* Each simulated replica stands for many real ones. So the serving loops get the work that their share of the changes would cost. */
static void charge_for_image(struct judge *j, int node, const struct image *image)
{
    struct world *w = j->w;
    struct watched_node *n = &j->nodes[node];
    const int partitions = PARTITIONS + w->ballast_partitions;
    const int64_t replica_ns = w->change_all_ns * w->n / (partitions * REPLICAS), now = sim_now(w->s);
    int64_t work_ns = 0;

    for (int i = 0; i < partitions; i++) {
        const struct image_partition *p = nth_partition(image, i);
        const int32_t epoch = p && ids_has(partition_replicas(p), node) ? p->partition_epoch + 1 : 0;

        work_ns += epoch != n->partition_epochs[i] ? replica_ns : 0;
        n->partition_epochs[i] = epoch;
    }
    n->offset = image->offset;
    if (work_ns == 0)
        return;
    sim_processor_add_work(w->s, node, work_ns);
    n->works_until_ns =
        later(n->works_until_ns, now) + work_ns * (w->is_slow ? w->of_node[node].slowdown : 1);
    if (n->works_until_ns - now >= BUSY_MS * NS_PER_MS) {
        *vector_add(w->heap, &n->busy) = (struct sim_range){now, n->works_until_ns};
        sim_note(w->s, "JUDGE: node %d is busy for %lld ms", node, ms(n->works_until_ns - now));
    }
}

static void follow_vacancy(struct judge *j, bool has_controller)
{
    struct sim_range *last = &j->vacancies.v[j->vacancies.n - 1];

    if (has_controller && last->max == NEVER)
        last->max = sim_now(j->w->s);
    else if (!has_controller && last->max != NEVER)
        *vector_add(j->w->heap, &j->vacancies) = (struct sim_range){sim_now(j->w->s), NEVER};
}

static void after_event(struct sim_watcher *watcher)
{
    struct judge *j = container_of(watcher, struct judge, watcher);
    bool has_controller = false;

    for (int node = 1; node <= j->w->n; node++) {
        const struct weir_node *n = j->w->nodes[node];
        const struct control *c = weir_node_control(n);

        if (!c)
            continue;
        const struct image *image = ctl_image(c->ctl);

        if (c->leads && !sim_paused(j->w->s, node)) {
            has_controller = true;
            j->controller = node;
        }
        if (image->offset > j->offset)
            follow_newest_image(j, image);
        /* A loop that is busy skips all images but the newest (broker/node/publisher.c). */
        if (image->offset != j->nodes[node].offset && sim_now(j->w->s) > j->nodes[node].works_until_ns)
            charge_for_image(j, node, image);
    }
    follow_vacancy(j, has_controller);
}

static void on_log_line(struct sim_watcher *watcher, int node, struct slice line)
{
    static const char gave_way[] = "ISRs, first because broker";
    struct judge *j = container_of(watcher, struct judge, watcher);

    if (memmem(line.p, line.len, gave_way, strlen(gave_way)))
        j->gave_way_ns = sim_now(j->w->s);
}

struct judge *slow_judge_new(struct world *w)
{
    struct judge *j = heap_alloc(w->heap, sizeof(*j));

    *j = (struct judge){
        .watcher = {.after_event = after_event, .log_line = on_log_line}, .w = w, .gave_way_ns = -NEVER};
    *vector_add(w->heap, &j->vacancies) = (struct sim_range){0, NEVER};
    sim_watch(w->s, &j->watcher);
    return j;
}

void slow_judge_drop(struct judge *j)
{
    list_remove(&j->watcher.link);
}

int slow_judge_controller(const struct judge *j)
{
    return j->controller;
}

bool slow_judge_is_whole(const struct judge *j)
{
    return j->is_whole;
}

/* ---- 1. writes go on ---- */

int32_t slow_judge_begin_request(struct judge *j, int node, int16_t acks)
{
    struct write *r = vector_add(j->w->heap, &j->requests);

    *r = (struct write){.node = node, .acks = acks, .sent_ns = sim_now(j->w->s)};
    for (int p = 0; p < PARTITIONS; p++)
        r->acknowledged_at[p] = r->stored_at[p] = -1;
    return j->requests.n - 1;
}

void slow_judge_acknowledged(struct judge *j, int32_t number, int partition, int64_t offset)
{
    struct write *r = &j->requests.v[number];

    sim_note(j->w->s, "WRITE %d with acks=%d: node %d has it in partition %d at %lld", number, r->acks,
             r->node, partition, (long long)offset);
    r->acknowledged_at[partition] = offset;
    if (r->acks == -1)
        j->acknowledged_ns[partition] = sim_now(j->w->s);
}

void slow_judge_end_request(struct judge *j, int32_t number)
{
    j->requests.v[number].ended_ns = sim_now(j->w->s);
}

void slow_judge_check_progress(struct judge *j)
{
    for (int p = 0; p < PARTITIONS; p++) {
        const int64_t since = later(j->acknowledged_ns[p], j->changed_ns);

        SIM_CHECK(sim_now(j->w->s) - since <= slow_judge_gap_ns(j->w),
                  "partition %d has acknowledged nothing from %lld ms on, for %lld ms", p, ms(since),
                  ms(slow_judge_gap_ns(j->w)));
    }
}

/* ---- 2. the cluster comes to rest ---- */

static void follow_elections(struct judge *j)
{
    for (int node = 1; node <= VOTERS; node++) {
        const struct control *c = weir_node_control(j->w->nodes[node]);
        const int32_t epoch = c ? quorum_view(c->quorum).epoch : 0;

        if (epoch > j->quorum_epoch) {
            j->quorum_epoch = epoch;
            j->active_ns = sim_now(j->w->s);
        }
    }
}

/* Work that a change has left may cause the next change. So the quiet time begins when all nodes have done that work. */
bool slow_judge_check_rest(struct judge *j)
{
    const int64_t now = sim_now(j->w->s), due = j->changed_ns + slow_judge_rest_ns(j->w);

    follow_elections(j);
    SIM_CHECK(j->active_ns <= due,
              "the last change was at %lld ms, but the cluster isn't at rest %lld ms later",
              ms(j->changed_ns), ms(now - j->changed_ns));
    SIM_CHECK(j->is_whole || now <= due,
              "the last change was at %lld ms, but the cluster isn't whole %lld ms later", ms(j->changed_ns),
              ms(now - j->changed_ns));
    int64_t quiet_since = later(j->active_ns, j->changed_ns);

    for (int node = 1; node <= j->w->n; node++)
        quiet_since = later(quiet_since, j->nodes[node].works_until_ns);
    for (int p = 0; p < PARTITIONS; p++)
        if (j->acknowledged_ns[p] < quiet_since)
            return false;
    return j->is_whole && now - quiet_since >= QUIET_MS * NS_PER_MS;
}

/* ---- 3. the records ---- */

/* Returns the last term of the request's broker that began before the request ended. */
static const struct term *find_term(const struct judge *j, const struct write *r, int partition)
{
    for (int i = j->terms[partition].n; i-- > 0;) {
        const struct term *t = &j->terms[partition].v[i];

        if (t->leader == r->node && t->from_ns <= r->ended_ns)
            return t;
    }
    SIM_CHECK(false, "broker %d has taken a record for partition %d, which it has never led", r->node,
              partition);
    return NULL;
}

static bool overlaps_any(const struct sim_range *v, int n, int64_t from_ns, int64_t until_ns)
{
    for (int i = 0; i < n; i++)
        if (v[i].min <= until_ns && v[i].max >= from_ns)
            return true;
    return false;
}

/* The leader may wait before or after the handover's record is committed. */
static struct sim_range handover_time(const struct judge *j, const struct term *t)
{
    const int64_t margin_ns = HANDOVER_WAIT_MS * NS_PER_MS + 2 * slow_judge_step_ns(j->w);

    return (struct sim_range){t->until_ns - margin_ns, t->until_ns + margin_ns};
}

/* A replica that a move adds syncs its copy before it joins the ISR, and may be in the middle of another such sync when it has joined. */
static bool is_replica_new(const struct judge *j, const struct term *t, int node)
{
    return t->added_ns[node] > 0 && t->until_ns - t->added_ns[node] < 4 * slow_judge_step_ns(j->w);
}

/* Returns how long a record may need to be committed, because this replica is slow. A follower needs two round trips. With log.durable,
 * the leader and then the follower may each wait for two syncs. And a follower needs as many to store the epoch of a new leader, or
 * to learn the newest metadata from a new controller, or to sync a new replica. */
static int64_t catch_up_ns(const struct judge *j, const struct term *t, int node)
{
    const struct slowness *slow = &j->w->of_node[node];
    const bool may_drop = j->w->ballast_bytes > 0 && slow->link.bytes_per_s > 0;
    const int64_t queue_ns =
        may_drop ? slow->link.queue_ns + RETRANSMIT_MS * NS_PER_MS : slow->link.standing_ns;
    const bool is_leader_new = t->until_ns - t->from_ns < WRITE_STEPS * slow_judge_step_ns(j->w);
    const bool is_controller_new =
        overlaps_any(j->vacancies.v, j->vacancies.n, handover_time(j, t).min, t->until_ns);
    const bool has_other_syncs = is_leader_new || is_controller_new || is_replica_new(j, t, node);

    return 4 * queue_ns + 4 * slow->sync_ns * (j->w->is_durable + has_other_syncs);
}

static bool lets_followers_catch_up(const struct judge *j, const struct term *t, int node)
{
    const struct sim_range time = handover_time(j, t);
    const struct watched_node *n = &j->nodes[node];
    const struct absence *a = find_absence(j, node, time.min, time.max);
    const bool is_stopping_leader = a && a->kind == ABSENCE_STOP && node == t->leader;

    if (a && !is_stopping_leader) /* the replicas may wait for that node, or fetch their metadata from it */
        return false;
    if (!(t->isr & NODE_BIT(node)) && !is_replica_new(j, t, node))
        return true;
    return !overlaps_any(n->busy.v, n->busy.n, time.min, time.max) &&
           catch_up_ns(j, t, node) < HANDOVER_WAIT_MS * NS_PER_MS;
}

static bool was_handed_over_in_time(const struct judge *j, const struct term *t)
{
    for (int node = 1; node <= j->w->n; node++)
        if (!lets_followers_catch_up(j, t, node))
            return false;
    return t->end == TERM_HANDED_OVER;
}

/* A follower may never hear of a term that ends within moments, and the term's leader then can't commit its last records. They aren't
 * lost, but their producers get an error (docs/limitations.md). */
static bool must_acknowledge_all(const struct judge *j, const struct term *t)
{
    const int64_t settling_ns = HANDOVER_WAIT_MS * NS_PER_MS + WRITE_STEPS * slow_judge_step_ns(j->w);

    return was_handed_over_in_time(j, t) && t->until_ns - t->from_ns >= settling_ns;
}

static bool may_go_on_alone(const struct judge *j, const struct write *r, const struct absence *stall)
{
    return r->ended_ns >= stall->until_ns + ALONE_AFTER_MS * NS_PER_MS &&
           overlaps_any(j->vacancies.v, j->vacancies.n, stall->until_ns, r->ended_ns);
}

/* Returns why the record must not be lost, or NULL if it may be. */
static const char *find_broken_promise(const struct judge *j, const struct write *r, const struct term *t)
{
    if (r->acks == -1)
        return "with acks=all";
    if (t->end == TERM_LASTS)
        return "by a broker that still leads";
    if (t->end != TERM_FENCED)
        return was_handed_over_in_time(j, t) ? "in a planned handover" : NULL;
    const struct absence *a =
        find_absence(j, r->node, 0, t->until_ns); /* follow_fencing() has demanded one */
    const bool was_sent_before = r->sent_ns < a->from_ns;

    if (was_sent_before || a->kind != ABSENCE_STALL || may_go_on_alone(j, r, a))
        return NULL;
    return "after a stall";
}

static void check_record(const struct judge *j, int32_t number, int partition)
{
    const struct write *r = &j->requests.v[number];
    const int64_t acknowledged_at = r->acknowledged_at[partition], stored_at = r->stored_at[partition];

    if (acknowledged_at == stored_at)
        return;
    const struct term *t = find_term(j, r, partition);

    if (acknowledged_at < 0) {
        SIM_CHECK(!must_acknowledge_all(j, t) || r->ended_ns < handover_time(j, t).min,
                  "write %d to partition %d with acks=%d would be stored twice: broker %d stored it in a "
                  "planned handover, but didn't "
                  "acknowledge it. Sent at %lld ms, handed over at %lld ms",
                  number, partition, r->acks, r->node, ms(r->sent_ns), ms(t->until_ns));
        return;
    }
    const char *broken_promise = stored_at < 0 ? find_broken_promise(j, r, t) : "at another offset";

    SIM_CHECK(!broken_promise,
              "write %d to partition %d is lost, but was acknowledged %s. Sent to broker %d at %lld ms, "
              "acknowledged at %lld ms, "
              "next leader at %lld ms",
              number, partition, broken_promise, r->node, ms(r->sent_ns), ms(r->ended_ns), ms(t->until_ns));
    tally_add(TALLY_slow_acks_1_lost_as_allowed, 1);
}

static void read_partition(struct judge *j, int partition, struct arena *a)
{
    const struct viewed_partition *p = &j->w->view.partitions[partition];
    const struct replica_files files = replica_files_read(j->w->s, a, p->state.leader, &p->name);

    for (int i = 0; i < files.batches.n; i++) {
        struct record_iter records;
        struct record record;
        int32_t number;

        record_iter_open(&records, j->w->heap, NULL, &files.batches.v[i].view, INT32_MAX);
        SIM_CHECK(record_next(&records, &record) == E_OK && record.value.len == sizeof(number),
                  "partition %d has a foreign batch", partition);
        memcpy(&number, record.value.p, sizeof(number));
        record_iter_close(&records);
        SIM_CHECK(j->requests.v[number].stored_at[partition] < 0,
                  "write %d was sent once, but is twice in partition %d", number, partition);
        j->requests.v[number].stored_at[partition] = record.offset;
    }
}

void slow_judge_check_records(struct judge *j)
{
    struct arena a;

    arena_init(&a, j->w->heap, SIZE_MAX);
    for (int p = 0; p < PARTITIONS; p++) {
        read_partition(j, p, &a);
        for (int32_t number = 0; number < j->requests.n; number++)
            check_record(j, number, p);
        for (int i = 0; i < j->terms[p].n; i++)
            tally_add(TALLY_slow_judged_handovers, was_handed_over_in_time(j, &j->terms[p].v[i]));
    }
    arena_drop(&a);
}
