#include "tools/health/diagnosis.h"
#include "base/vector.h"
#include "broker/api/admin/node_status.h"

enum { NAMES_MAX = 3 };

enum verdict diagnosis_worst(const struct diagnosis *f)
{
    return f->n ? f->v[0].level : VERDICT_OK;
}

/* ---- findings ---- */

/* The partitions, brokers or disks that a finding is about. Only the first NAMES_MAX are named. */
struct subjects {
    int n;
    const char *names;
    const char *detail;
    const char *advice; /* NULL: the default advice in findings.def */
};

static void subject_add(struct arena *a, struct subjects *s, const char *name)
{
    if (s->n++ < NAMES_MAX)
        s->names = s->names ? arena_printf(a, "%s, %s", s->names, name) : name;
}

static void add_node_subject(struct arena *a, struct subjects *s, int32_t id)
{
    subject_add(a, s, arena_printf(a, "%d", id));
}

/* Fills in the placeholders of a template, which findings.def describes. */
static const char *expand_template(struct arena *a, const char *template, const struct subjects *s)
{
    char *rest = arena_str(a, SLICE(template));
    const char *out = strsep(&rest, "{");

    while (rest) {
        char *many = strsep(&rest, "}");
        const char *key = strsep(&many, "|"), *value;

        if (many)
            value = s->n == 1 ? key : many;
        else if (strcmp(key, "n") == 0)
            value = arena_printf(a, "%d", s->n);
        else if (strcmp(key, "names") == 0)
            value =
                s->n > NAMES_MAX ? arena_printf(a, "%s and %d more", s->names, s->n - NAMES_MAX) : s->names;
        else
            value = s->detail;
        out = arena_printf(a, "%s%s%s", out, value, strsep(&rest, "{"));
    }
    return out;
}

/* Adds a finding unless it has no subjects. The list stays sorted by severity. */
static void add_finding(struct arena *a, struct diagnosis *f, enum finding_id id, const struct subjects *s)
{
    const struct finding_kind *kind = &finding_kinds[id];
    int at = 0;

    if (s->n == 0)
        return;
    while (at < f->n && f->v[at].level >= kind->severity)
        at++;
    *vector_insert(a, f, at) = (struct finding){kind->severity, expand_template(a, kind->text, s),
                                                s->advice ? s->advice : expand_template(a, kind->advice, s)};
}

/* ---- partitions ---- */

static bool is_broker_up(const struct view *v, int32_t broker)
{
    const struct view_broker *b = view_broker(v, broker);

    return b && !b->fenced;
}

/* Returns the partition's problem, or FINDING_KINDS if it is healthy. */
static enum finding_id partition_finding(const struct view *v, const struct view_partition *p)
{
    int in_sync = view_count_in_sync(p), adding = 0;

    for (int i = 0; i < p->n; i++)
        adding += p->v[i].adding;
    if (p->leader < 0 || !is_broker_up(v, p->leader))
        return FINDING_PARTITIONS_OFFLINE;
    /* The effective min.insync.replicas is at most the number of replicas. */
    if (in_sync < (p->min_isr < p->n ? p->min_isr : p->n))
        return FINDING_UNDER_MIN_ISR;
    return is_under_replicated(in_sync, p->n, adding) ? FINDING_UNDER_REPLICATED : FINDING_KINDS;
}

/* Reports the partitions that have the problem `id`. If some of their replicas are on fenced brokers, the advice is to start these
 * brokers. */
static void partitions_check(struct arena *a, const struct view *v, enum finding_id id, struct diagnosis *f)
{
    bool *needed = arena_alloc(a, (size_t)v->n_brokers + 1);
    struct subjects partitions = {0}, down = {0};

    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++) {
        if (partition_finding(v, p) != id)
            continue;
        subject_add(a, &partitions, arena_printf(a, "%.*s-%d", (int)p->topic.len, p->topic.p, p->id));
        for (int i = 0; i < p->n; i++) {
            const struct view_broker *b = view_broker(v, p->v[i].broker);

            if (b)
                needed[b - v->brokers] = true;
        }
    }
    for (int i = 0; i < v->n_brokers; i++)
        if (needed[i] && v->brokers[i].fenced)
            add_node_subject(a, &down, v->brokers[i].id);
    if (down.n)
        partitions.advice = expand_template(a, "start {broker|brokers} {names}", &down);
    add_finding(a, f, id, &partitions);
}

static void check_preferred_leaders(struct arena *a, const struct view *v, struct diagnosis *f)
{
    struct subjects s = {0};

    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++)
        s.n += p->n && p->leader >= 0 && p->leader != p->v[0].broker && p->v[0].in_sync;
    add_finding(a, f, FINDING_NOT_PREFERRED, &s);
}

static void damage_check(struct arena *a, const struct view *v, struct diagnosis *f)
{
    struct subjects in_repair = {0}, lost = {0};

    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++)
        for (int i = 0; i < p->n; i++)
            if (p->v[i].in_repair)
                subject_add(a, &in_repair,
                            arena_printf(a, "%.*s-%d on broker %d", (int)p->topic.len, p->topic.p, p->id,
                                         p->v[i].broker));
    for (int i = 0; i < v->lost.n; i++) {
        const struct view_partition *p = v->lost.v[i].partition;
        const char *offsets =
            arena_printf(a, "%lld-%lld", (long long)v->lost.v[i].first, (long long)v->lost.v[i].last);

        if (i == 0)
            lost.detail = arena_printf(a, "--topic %.*s --partition %d --skip %s", (int)p->topic.len,
                                       p->topic.p, p->id, offsets);
        subject_add(a, &lost,
                    arena_printf(a, "offsets %s of %.*s-%d", offsets, (int)p->topic.len, p->topic.p, p->id));
    }
    add_finding(a, f, FINDING_RECORDS_LOST, &lost);
    add_finding(a, f, FINDING_REPLICAS_IN_REPAIR, &in_repair);
}

/* ---- brokers and disks ---- */

static void brokers_check(struct arena *a, const struct view *v, struct diagnosis *f)
{
    struct subjects down = {0}, silent = {0}, cuts = {0};

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++) {
        if (b->fenced)
            add_node_subject(a, &down, b->id);
        else if (b->silent && b->hanging_dirs.n == 0)
            subject_add(a, &silent,
                        arena_printf(a, "%d at %.*s:%d", b->id, (int)b->host.len, b->host.p, b->port));
        for (int i = 0; i < b->unreachable_leaders.n; i++)
            subject_add(a, &cuts,
                        arena_printf(a, "broker %d from broker %d", b->id, b->unreachable_leaders.v[i]));
    }
    add_finding(a, f, FINDING_LEADER_UNREACHABLE, &cuts);
    add_finding(a, f, FINDING_BROKER_DOWN, &down);
    /* Without an active controller, a broker that has stopped isn't fenced. */
    add_finding(a, f, v->controller >= 0 ? FINDING_BROKER_UNREACHABLE : FINDING_BROKER_SILENT, &silent);
}

static const char *dir_name(struct arena *a, const struct view_broker *b, struct slice path)
{
    return arena_printf(a, "%.*s of broker %d", (int)path.len, path.p, b->id);
}

static bool paths_have(struct view_paths paths, struct slice path)
{
    for (int i = 0; i < paths.n; i++)
        if (slice_eq(paths.v[i], path))
            return true;
    return false;
}

static void ailing_dirs_check(struct arena *a, const struct view *v, struct diagnosis *f)
{
    struct subjects full = {0}, hanging = {0};

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++) {
        for (int i = 0; i < b->full_dirs.n; i++)
            subject_add(a, &full, dir_name(a, b, b->full_dirs.v[i]));
        for (int i = 0; i < b->hanging_dirs.n; i++)
            subject_add(a, &hanging, dir_name(a, b, b->hanging_dirs.v[i]));
    }
    add_finding(a, f, FINDING_DIRECTORY_HANGS, &hanging);
    add_finding(a, f, FINDING_DIRECTORY_FULL, &full);
}

static void disks_check(struct arena *a, const struct view *v, struct diagnosis *f)
{
    struct subjects failed = {0}, full = {0}, almost_full = {0};

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        for (int i = 0; i < b->n_dirs; i++) {
            const struct view_dir *d = &b->dirs[i];
            int64_t percent = d->total > 0 ? 100 - d->usable * 100 / d->total : 0;
            const char *name = dir_name(a, b, d->path);

            if (d->error)
                subject_add(a, &failed, name);
            else if (percent >= finding_kinds[FINDING_DISK_ALMOST_FULL].limit &&
                     !paths_have(b->full_dirs, d->path))
                subject_add(a, percent >= finding_kinds[FINDING_DISK_FULL].limit ? &full : &almost_full,
                            arena_printf(a, "%s, %lld %%", name, (long long)percent));
        }
    add_finding(a, f, FINDING_DISK_FAILED, &failed);
    add_finding(a, f, FINDING_DISK_FULL, &full);
    add_finding(a, f, FINDING_DISK_ALMOST_FULL, &almost_full);
}

/* Reports throttles that are set although no move is in progress. A tool that was killed during a move leaves its throttle behind,
 * which slows down replication permanently. */
static void throttles_check(struct arena *a, const struct view *v, struct diagnosis *f)
{
    struct subjects s = {0};
    bool moving = v->moving > 0;

    for (int i = 0; i < v->n_partitions; i++)
        for (int k = 0; k < v->partitions[i].n; k++)
            moving = moving || v->partitions[i].v[k].next.p;
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers && !moving; b++) {
        if (!b->throttles)
            continue;
        if (s.n == 0)
            s.detail = arena_printf(a, "--broker %d --delete-config %s", b->id, b->throttles);
        add_node_subject(a, &s, b->id);
    }
    add_finding(a, f, FINDING_THROTTLE_LEFT, &s);
}

static void limits_check(struct arena *a, const struct view *v, struct diagnosis *f)
{
    static const struct {
        enum node_limit limit;
        enum finding_id finding;
    } limits[] = {{LIMIT_REQUEST_MEMORY, FINDING_REQUEST_MEMORY},
                  {LIMIT_REQUEST_SIZE, FINDING_REQUEST_SIZE},
                  {LIMIT_GROUPS, FINDING_GROUP_MEMORY},
                  {LIMIT_TRANSACTIONS, FINDING_TRANSACTION_MEMORY},
                  {LIMIT_METADATA, FINDING_METADATA_MEMORY}};

    for (size_t k = 0; k < sizeof(limits) / sizeof(limits[0]); k++) {
        struct subjects s = {.detail = arena_printf(a, "%d", LIMITS_RECENT_MINUTES)};

        for (int i = 0; i < v->n_brokers; i++)
            if (v->brokers[i].limits_reached & (int32_t)limits[k].limit)
                add_node_subject(a, &s, v->brokers[i].id);
        add_finding(a, f, limits[k].finding, &s);
    }
}

/* ---- controllers ---- */

static void quorum_check(struct arena *a, const struct view *v, struct diagnosis *f)
{
    struct subjects late = {0};
    int64_t now = 0;

    if (v->controller < 0) {
        add_finding(a, f, FINDING_NO_CONTROLLER, &(struct subjects){.n = 1});
        return;
    }
    for (int i = 0; i < v->n_voters; i++)
        if (v->voters[i].caught_up_ms > now)
            now = v->voters[i].caught_up_ms;
    for (int i = 0; i < v->n_voters; i++)
        if (now - v->voters[i].caught_up_ms > finding_kinds[FINDING_VOTER_BEHIND].limit)
            add_node_subject(a, &late, v->voters[i].id);
    late.detail = (v->n_voters - 1) / 2 > late.n ? "the cluster can still lose another one"
                                                 : "if one more fails, the metadata can't change any more";
    add_finding(a, f, FINDING_VOTER_BEHIND, &late);
}

/* ---- all ---- */

struct diagnosis diagnose(struct arena *a, const struct view *v)
{
    struct diagnosis f = {0};

    quorum_check(a, v, &f);
    partitions_check(a, v, FINDING_PARTITIONS_OFFLINE, &f);
    partitions_check(a, v, FINDING_UNDER_MIN_ISR, &f);
    partitions_check(a, v, FINDING_UNDER_REPLICATED, &f);
    damage_check(a, v, &f);
    ailing_dirs_check(a, v, &f);
    disks_check(a, v, &f);
    brokers_check(a, v, &f);
    throttles_check(a, v, &f);
    limits_check(a, v, &f);
    add_finding(a, &f, FINDING_MOVING, &(struct subjects){.n = v->moving});
    check_preferred_leaders(a, v, &f);
    return f;
}
