#include "tools/health/diagnosis.h"
#include "broker/api/node_status.h"
#include "tools/cli/screen.h"
#include <stdlib.h>

enum {
    FINDINGS_MAX = 24, /* more than there are kinds of findings */
    NAMES_MAX = 3,
    FULL_WARNING = 85, /* percent of a disk */
    FULL_CRITICAL = 95,
    VOTER_LATE_MS = 10000,
};

const char *verdict_name(enum verdict level)
{
    static const char *const names[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};

    return names[level];
}

enum verdict diagnosis_worst(const struct diagnosis *f)
{
    return f->n ? f->v[0].level : VERDICT_OK;
}

static void add(struct diagnosis *f, enum verdict level, const char *what, const char *next)
{
    f->v[f->n++] = (struct finding){level, what, next};
}

/* A list of names, of which only the first NAMES_MAX are shown. */
struct names {
    struct arena *a;
    const char *text;
    int n;
};

static void name_add(struct names *s, const char *name)
{
    if (s->n++ < NAMES_MAX)
        s->text = arena_printf(s->a, "%s%s%s", s->text ? s->text : "", s->text ? ", " : "", name);
}

static const char *names_text(const struct names *s)
{
    return s->n > NAMES_MAX ? arena_printf(s->a, "%s and %d more", s->text, s->n - NAMES_MAX) : s->text;
}

static const char *plural(int n)
{
    return n == 1 ? "" : "s";
}

/* ---- partitions ---- */

static bool is_up(const struct view *v, int32_t broker)
{
    const struct view_broker *b = view_broker(v, broker);

    return b && !b->fenced;
}

/* Marks the brokers that have a replica of this partition and don't run. */
static void missing_add(const struct view *v, const struct view_partition *p, bool *missing)
{
    for (int i = 0; i < p->n; i++) {
        const struct view_broker *b = view_broker(v, p->v[i].broker);

        if (b && b->fenced)
            missing[b - v->brokers] = true;
    }
}

static const char *start_text(struct arena *a, const struct view *v, const bool *missing,
                              const char *otherwise)
{
    struct names s = {.a = a};

    for (int i = 0; i < v->n_brokers; i++)
        if (missing[i])
            name_add(&s, arena_printf(a, "%d", v->brokers[i].id));
    return s.n ? arena_printf(a, "start broker%s %s", plural(s.n), names_text(&s)) : otherwise;
}

static int in_sync(const struct view_partition *p)
{
    int n = 0;

    for (int i = 0; i < p->n; i++)
        n += p->v[i].in_sync;
    return n;
}

enum trouble { FINE, BEHIND, TOO_FEW, NO_LEADER };

static enum trouble trouble_of(const struct view *v, const struct view_partition *p)
{
    bool moving = false;

    for (int i = 0; i < p->n; i++)
        moving = moving || p->v[i].adding || p->v[i].removing;
    if (p->leader < 0 || !is_up(v, p->leader))
        return NO_LEADER;
    /* If a partition has fewer replicas than min.insync.replicas says, all of them suffice. */
    if (in_sync(p) < (p->min_isr < p->n ? p->min_isr : p->n))
        return TOO_FEW;
    return in_sync(p) < p->n && !moving ? BEHIND : FINE;
}

static void partitions_judge(struct arena *a, const struct view *v, struct diagnosis *f)
{
    static const struct {
        enum trouble trouble;
        enum verdict level;
        const char *what, *otherwise;
    } kinds[] = {
        {NO_LEADER, VERDICT_CRITICAL, "no leader: nobody can write or read them",
         "look into the logs of the brokers that have them; if every replica in sync is lost for good, `weir "
         "leader-election --election-type unclean` elects another one, and loses the records that it lacks"},
        {TOO_FEW, VERDICT_CRITICAL,
         "fewer replicas in sync than min.insync.replicas: producers with acks=all are refused",
         "look into the logs of the brokers that have them: they say why a replica doesn't catch up"},
        {BEHIND, VERDICT_WARNING, "a replica that isn't in sync",
         "wait while replicas catch up; if it lasts, look into the logs of the brokers that have them"},
    };

    for (size_t k = 0; k < sizeof(kinds) / sizeof(kinds[0]); k++) {
        bool *missing = arena_alloc(a, (size_t)v->n_brokers + 1);
        struct names s = {.a = a};

        for (int i = 0; i < v->n_partitions; i++) {
            const struct view_partition *p = &v->partitions[i];

            if (trouble_of(v, p) != kinds[k].trouble)
                continue;
            name_add(&s, arena_printf(a, "%.*s-%d", (int)p->topic.len, p->topic.p, p->id));
            missing_add(v, p, missing);
        }
        if (s.n)
            add(f, kinds[k].level,
                arena_printf(a, "%d partition%s %s %s (%s)", s.n, plural(s.n), s.n == 1 ? "has" : "have",
                             kinds[k].what, names_text(&s)),
                start_text(a, v, missing, kinds[k].otherwise));
    }
}

static void leaders_judge(struct arena *a, const struct view *v, struct diagnosis *f)
{
    int n = 0;

    for (int i = 0; i < v->n_partitions; i++) {
        const struct view_partition *p = &v->partitions[i];

        n += p->n && p->leader >= 0 && p->leader != p->v[0].broker && p->v[0].in_sync;
    }
    if (n)
        add(f, VERDICT_OK,
            arena_printf(a, "%d partition%s led by another replica than the preferred one", n,
                         n == 1 ? " is" : "s are"),
            "the cluster corrects this by itself; `weir leader-election --election-type preferred "
            "--all-topic-partitions` does it at once");
}

/* ---- brokers and disks ---- */

/* controlled: a controller leads. Else nobody notices that a broker stops, so it may still count as running. */
static void brokers_judge(struct arena *a, const struct view *v, bool controlled, struct diagnosis *f)
{
    struct names down = {.a = a}, silent = {.a = a};

    for (int i = 0; i < v->n_brokers; i++) {
        const struct view_broker *b = &v->brokers[i];

        if (b->fenced)
            name_add(&down, arena_printf(a, "%d", b->id));
        else if (b->silent)
            name_add(&silent, arena_printf(a, "%d at %.*s:%d", b->id, (int)b->host.len, b->host.p, b->port));
    }
    if (down.n)
        add(f, VERDICT_WARNING,
            arena_printf(a, "broker%s %s %s registered and not running", plural(down.n), names_text(&down),
                         down.n == 1 ? "is" : "are"),
            "start it; if it won't come back, `weir drain ID` moves its replicas to other brokers");
    if (silent.n)
        add(f, VERDICT_WARNING,
            arena_printf(a, "broker%s %s can't be reached from here%s", plural(silent.n), names_text(&silent),
                         controlled ? ", but the cluster can reach it" : ""),
            controlled ? "check advertised.listeners and the network between this machine and the broker"
                       : "start it if it is down");
}

static void disks_judge(struct arena *a, const struct view *v, struct diagnosis *f)
{
    struct names failed = {.a = a}, full = {.a = a};
    int64_t fullest = 0;

    for (int i = 0; i < v->n_brokers; i++)
        for (int k = 0; k < v->brokers[i].n_dirs; k++) {
            const struct view_dir *d = &v->brokers[i].dirs[k];
            int64_t percent = d->total > 0 ? 100 - d->usable * 100 / d->total : 0;
            const char *name =
                arena_printf(a, "%.*s of broker %d", (int)d->path.len, d->path.p, v->brokers[i].id);

            if (d->error)
                name_add(&failed, name);
            else if (percent >= FULL_WARNING)
                name_add(&full, arena_printf(a, "%s, %lld %%", name, (long long)percent));
            fullest = !d->error && percent > fullest ? percent : fullest;
        }
    if (failed.n)
        add(f, VERDICT_CRITICAL,
            arena_printf(a, "%d director%s offline: %s", failed.n, failed.n == 1 ? "y is" : "ies are",
                         names_text(&failed)),
            "repair or replace the disk, then restart the broker: it copies the replicas from other brokers");
    if (full.n)
        add(f, fullest >= FULL_CRITICAL ? VERDICT_CRITICAL : VERDICT_WARNING,
            arena_printf(a, "%d disk%s nearly full: %s", full.n, full.n == 1 ? " is" : "s are",
                         names_text(&full)),
            "lower retention.ms or retention.bytes of large topics, or move replicas by `weir "
            "reassign-partitions --balance`");
}

/* A move that is being watched removes its throttle. If the tool was killed, the throttle would slow down replicas for good. */
static void throttles_judge(struct arena *a, const struct view *v, struct diagnosis *f)
{
    struct names on = {.a = a};
    const struct view_broker *first = NULL;
    bool moving = v->moving > 0;

    for (int i = 0; i < v->n_partitions; i++)
        for (int k = 0; k < v->partitions[i].n; k++)
            moving = moving || v->partitions[i].v[k].next.p;
    for (int i = 0; i < v->n_brokers; i++)
        if (v->brokers[i].throttles) {
            name_add(&on, arena_printf(a, "%d", v->brokers[i].id));
            first = first ? first : &v->brokers[i];
        }
    if (on.n && !moving)
        add(f, VERDICT_WARNING,
            arena_printf(a,
                         "the throttle of a move is still set on broker%s %s, and no replica is being moved",
                         plural(on.n), names_text(&on)),
            arena_printf(a, "`weir configs --alter --broker %d --delete-config %s` removes it%s", first->id,
                         first->throttles, on.n > 1 ? "; do the same for the others" : ""));
}

static void limits_judge(struct arena *a, const struct view *v, struct diagnosis *f)
{
    static const struct {
        enum node_limit limit;
        const char *what, *next;
    } limits[] = {
        {LIMIT_REQUEST_MEMORY, "requests had to wait for memory",
         "if clients are too slow, raise queued.max.request.bytes or give the broker more memory"},
        {LIMIT_REQUEST_SIZE, "a request was refused as too large",
         "the broker's log names the client's address and the limit"},
        {LIMIT_GROUPS, "there was no memory for more groups or offsets",
         "delete groups that aren't used, or give the broker more memory"},
        {LIMIT_TRANSACTIONS, "there was no memory for more transactional ids",
         "lower transactional.id.expiration.ms, or give the broker more memory"},
        {LIMIT_METADATA, "there was no memory for more partitions, settings or ACLs",
         "delete topics that aren't used, or give the controllers more memory"},
    };

    for (size_t k = 0; k < sizeof(limits) / sizeof(limits[0]); k++) {
        struct names on = {.a = a};

        for (int i = 0; i < v->n_brokers; i++)
            if (v->brokers[i].limits_reached & (int32_t)limits[k].limit)
                name_add(&on, arena_printf(a, "%d", v->brokers[i].id));
        if (on.n)
            add(f, VERDICT_WARNING,
                arena_printf(a, "%s on broker%s %s in the last %d minutes", limits[k].what, plural(on.n),
                             names_text(&on), LIMITS_RECENT_MINUTES),
                limits[k].next);
    }
}

/* ---- controllers ---- */

static void quorum_judge(struct arena *a, const struct DescribeQuorumResponse_PartitionData *q,
                         struct diagnosis *f)
{
    struct names late = {.a = a};
    int64_t now = 0;

    if (!q || q->leader_id < 0) {
        add(f, VERDICT_CRITICAL,
            "no controller leads: topics, settings and leaders of partitions can't change",
            "start the controllers that are down: more than half of controller.quorum.voters must run");
        return;
    }
    for (int i = 0; i < q->current_voters.n; i++)
        if (q->current_voters.v[i].last_caught_up_timestamp > now)
            now = q->current_voters.v[i].last_caught_up_timestamp;
    for (int i = 0; i < q->current_voters.n; i++)
        if (now - q->current_voters.v[i].last_caught_up_timestamp > VOTER_LATE_MS)
            name_add(&late, arena_printf(a, "%d", q->current_voters.v[i].replica_id));
    if (!late.n)
        return;
    int spare = (q->current_voters.n - 1) / 2 - late.n;
    add(f, VERDICT_WARNING,
        arena_printf(a, "controller%s %s %s behind or down; %s", plural(late.n), names_text(&late),
                     late.n == 1 ? "is" : "are",
                     spare > 0 ? "the cluster can still lose another one"
                               : "if one more fails, the metadata can't change any more"),
        "start it, or look into its log if it runs");
}

/* ---- all ---- */

struct diagnosis diagnose(struct arena *a, const struct view *v,
                          const struct DescribeQuorumResponse_PartitionData *quorum)
{
    struct diagnosis all = {.v = arena_alloc(a, FINDINGS_MAX * sizeof(struct finding))}, sorted = all;

    quorum_judge(a, quorum, &all);
    partitions_judge(a, v, &all);
    disks_judge(a, v, &all);
    brokers_judge(a, v, quorum && quorum->leader_id >= 0, &all);
    throttles_judge(a, v, &all);
    limits_judge(a, v, &all);
    if (v->moving)
        add(&all, VERDICT_OK,
            arena_printf(a, "%d partition%s being moved", v->moving, v->moving == 1 ? " is" : "s are"),
            "`weir reassign-partitions --list` shows them");
    leaders_judge(a, v, &all);
    sorted.v = arena_alloc(a, FINDINGS_MAX * sizeof(struct finding));
    for (int level = VERDICT_CRITICAL; level >= VERDICT_OK; level--)
        for (int i = 0; i < all.n; i++)
            if ((int)all.v[i].level == level)
                sorted.v[sorted.n++] = all.v[i];
    return sorted;
}
