/* The part of the diagnosis that concerns the bucket: tiered storage, the backup, and a running restore. */
#include "base/text/units.h"
#include "cluster/examination.h"

/* Returns the broker's description of the problem `id`, which is empty if the broker doesn't have that
 * problem. If the whole bucket fails, failed reads, uploads and sweeps are only effects, and aren't
 * reported. */
static struct slice bucket_problem(const struct NodeStatusResponse_BucketStatus *b, enum finding_id id)
{
    if (id == FINDING_BUCKET_FAILS)
        return b->failure;
    if (id == FINDING_REMOVAL_HELD)
        return b->hold_reason;
    if (b->failure.len > 0)
        return SLICE_NULL;
    if (id == FINDING_TIER_UNREADABLE)
        return b->read_problem;
    return id == FINDING_TIER_UPLOADS_STUCK ? b->upload_problem : b->sweep_problem;
}

/* Reports the brokers that have the problem `id`, with the first broker's description. Returns false if no
 * broker has the problem. */
static bool add_bucket_problem(struct examination *x, enum finding_id id)
{
    const struct view *v = x->view;
    struct subjects s = {0};
    const char *why = NULL;

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (b->bucket && bucket_problem(b->bucket, id).len > 0) {
            SUBJECT_PRINTF(x, &s, "%d", b->id);
            if (!why)
                why = arena_str(x->arena, bucket_problem(b->bucket, id));
        }
    add_cause(x, id, &s, why);
    return s.n > 0;
}

/* Reports how soon the first disk will be full while uploads fail. Followers count as well as leaders,
 * because no replica deletes records that aren't in the bucket yet. */
static void add_disk_forecast(struct examination *x, enum finding_id cause)
{
    const struct view *v = x->view;
    struct values values = {.n = 1};
    enum finding_id id = FINDING_DISKS_LAST;
    int64_t seconds = INT64_MAX;

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++) {
        if (!b->bucket || b->bucket->seconds_until_full <= 0 || b->bucket->seconds_until_full >= seconds)
            continue;
        seconds = b->bucket->seconds_until_full;
        id = seconds < finding_kinds[FINDING_DISKS_FILL_SOON].limit * 3600 ? FINDING_DISKS_FILL_SOON
                                                                           : FINDING_DISKS_FILL;
        values.names = arena_printf(x->arena, "%d", b->id);
        values.detail = text_of_duration(x->arena, seconds);
    }
    add_finding(x, cause, id, values);
}

static void bucket_check(struct examination *x)
{
    const bool fails = add_bucket_problem(x, FINDING_BUCKET_FAILS);

    if (add_bucket_problem(x, FINDING_TIER_UPLOADS_STUCK) || fails)
        add_disk_forecast(x, fails ? FINDING_BUCKET_FAILS : FINDING_TIER_UPLOADS_STUCK);
    (void)add_bucket_problem(x, FINDING_TIER_UNREADABLE);
    (void)add_bucket_problem(x, FINDING_SWEEP_FAILS);
    (void)add_bucket_problem(x, FINDING_REMOVAL_HELD);
}

static bool add_brokers_without_bucket(struct examination *x)
{
    const struct view *v = x->view;
    struct subjects s = {0};

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (!b->fenced && b->lacks_bucket)
            SUBJECT_PRINTF(x, &s, "%d", b->id);
    add_cause(x, FINDING_BROKER_LACKS_BUCKET, &s, NULL);
    return s.n > 0;
}

/* Explains why there is no recent restore point, although no attempt has failed. Of the running brokers with a
 * bucket, that with the lowest id writes the points, so that broker's settings may be the reason. */
static const char *explain_lack_of_points(struct examination *x)
{
    const struct view_broker *b = x->view->brokers, *end = b + x->view->n_brokers;

    while (b < end && (b->fenced || b->lacks_bucket))
        b++;
    if (b == end || !b->bucket || b->bucket->point_interval_ms > 0)
        return "records are still being uploaded";
    return arena_printf(x->arena,
                        "broker %d should write the points, but has backup.interval.ms=0, unlike the others",
                        b->id);
}

/* Reports a newest restore point that is broken or too old, or a failed attempt at the next one. */
static void backup_check(struct examination *x)
{
    const struct NodeStatusResponse_BucketStatus *b = view_backup(x->view);

    if (!b)
        return;
    enum finding_id cause = NO_FINDING;

    if (add_brokers_without_bucket(x))
        cause = FINDING_BROKER_LACKS_BUCKET;
    else if (x->causes[FINDING_BUCKET_FAILS].what)
        cause = FINDING_BUCKET_FAILS;
    const bool is_given_up = b->point_problem.len > 0;
    const struct values values = {1, text_of_duration(x->arena, b->point_age_ms / 1000),
                                  is_given_up ? arena_str(x->arena, b->point_problem)
                                              : explain_lack_of_points(x)};

    if (b->is_point_broken)
        add_finding(x, cause, FINDING_RESTORE_POINT_BROKEN, values);
    else if (b->point_age_ms / finding_kinds[FINDING_RESTORE_POINT_OLD].limit > b->point_interval_ms)
        add_finding(x, cause, FINDING_RESTORE_POINT_OLD, values);
    else if (is_given_up)
        add_finding(x, cause, FINDING_RESTORE_POINT_GIVEN_UP, values);
}

/* Reports an unfinished restore. Every broker knows of it from the metadata, so the first report is
 * enough. */
static void restore_check(struct examination *x)
{
    const struct view *v = x->view;

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (!b->fenced && b->restoring_topics > 0) {
            add_finding(x, NO_FINDING, FINDING_RESTORE_UNFINISHED,
                        (struct values){.n = b->restoring_topics,
                                        .names = arena_str(x->arena, b->first_restoring_topic)});
            return;
        }
}

void examine_bucket(struct examination *x)
{
    bucket_check(x);
    backup_check(x);
    restore_check(x);
}
