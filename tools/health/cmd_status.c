/* `weir status`: shows the problems of a cluster on one screen: the worst cause first, with its effects and
 * what to do. */
#include "base/fairness/account.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "cluster/balancer_status.h"
#include "cluster/diagnosis.h"
#include "proto/schema/BalancerStatus.h"
#include "proto/schema/NodeStatus.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/health/sql_queries.h"
#include "tools/health/status_overview.h"
#include "tools/health/survey.h"
#include <stdlib.h>

/* clang-format off */
const struct flag flags_status[] = {
    {"watch", 0, FLAG_BOOL, NULL, NULL, NULL, "update the display every two seconds"},
    {"overview", 0, FLAG_BOOL, NULL, NULL, NULL, NULL}, /* for `weir ui` */
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { WATCH_MS = 2000, TIMEOUT_MS = 5000, LABEL_WIDTH = 10, SHARE_GROUPS_SHOWN = 5, MOVES_SHOWN = 8 };

static const char *cluster_summary_text(struct tool *t, const struct view *v)
{
    const int topics = view_count_topics(v);
    int up = 0;
    int64_t bytes = 0;

    for (int i = 0; i < v->n_brokers; i++)
        up += !is_broker_down(v, &v->brokers[i]);
    for (int i = 0; i < v->n_partitions; i++)
        each (replica, v->partitions[i])
            bytes += max(replica->size, 0);
    return arena_printf(session_arena(t), "%d of %d brokers run; %d topic%s, %d partition%s, %s on disk", up,
                        v->n_brokers, topics, topics == 1 ? "" : "s", v->n_partitions,
                        v->n_partitions == 1 ? "" : "s", text_of_bytes(session_arena(t), bytes));
}

static void finding_print(struct tool *t, const struct finding *f)
{
    const char *level = f->level == VERDICT_OK ? "NOTE" : verdict_name(f->level);
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    row_str(r, "level", verdict_name(f->level));
    row_str(r, "what", f->what);
    screen_print_labeled(t, arena_printf(session_arena(t), "%s:", level), LABEL_WIDTH, f->what);
    rows_begin(r, "effects", NULL);
    each (effect, f->effects) {
        row_str(r, NULL, effect->what);
        screen_print_item(t, LABEL_WIDTH, "-", effect->what);
    }
    rows_end(r);
    row_str(r, "next", f->next);
    screen_print_item(t, LABEL_WIDTH, "->", f->next);
    row_end(r);
}

static int largest_lag_first(const void *a, const void *b)
{
    const struct view_share_group *x = a, *y = b;

    return x->lag != y->lag ? (x->lag < y->lag) - (x->lag > y->lag) : slice_cmp(x->id, y->id);
}

/* Prints the share groups with the largest lag; JSON has all share groups. The function sorts the view's
 * list. */
static void share_groups_print(struct tool *t, struct view *v)
{
    struct arena *a = session_arena(t);
    struct rows *r = &t->rows;

    if (v->share_groups.n == 0)
        return;
    qsort(v->share_groups.v, (size_t)v->share_groups.n, sizeof(*v->share_groups.v), largest_lag_first);
    rows_begin(r, "shareGroups", NULL);
    for (int i = 0; i < v->share_groups.n; i++) {
        const struct view_share_group *g = &v->share_groups.v[i];

        row_begin(r, NULL);
        row_text(r, "group", g->id);
        row_optional(r, "lag", g->lag >= 0, g->lag);
        row_bool(r, "isLowerBound", g->is_lower_bound);
        row_int(r, "redelivered", g->redelivered);
        row_int(r, "rejected", g->rejected);
        row_int(r, "exhausted", g->exhausted);
        row_int(r, "deadLettersStuck", g->stuck);
        row_end(r);
        if (i < SHARE_GROUPS_SHOWN)
            screen_print_labeled(
                t, "", 0,
                arena_printf(
                    a,
                    "share group %.*s: lag %s; %lld redelivered, %lld rejected, %lld at the delivery limit",
                    STR(g->id), g->lag < 0 ? "unknown" : view_lag_text(a, g->lag, g->is_lower_bound),
                    (long long)g->redelivered, (long long)g->rejected, (long long)g->exhausted));
    }
    rows_end(r);
    if (v->share_groups.n > SHARE_GROUPS_SHOWN)
        rows_printf(r, "--json shows all %d share groups\n", v->share_groups.n);
}

/* Prints a line such as "Kafka runs on: brokers 2, 3; the controllers". */
static void program_print(struct tool *t, const struct view *v, enum node_program program, const char *key)
{
    struct arena *a = session_arena(t);
    const bool has_controllers = v->controllers_program == program;
    const char *ids = "";
    int n = 0;

    rows_begin(&t->rows, key, NULL);
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (b->program == program) {
            row_int(&t->rows, NULL, b->id);
            ids = arena_printf(a, "%s%s %d", ids, n++ ? "," : "", b->id);
        }
    rows_end(&t->rows);
    if (n > 0)
        ids = arena_printf(a, "broker%s%s%s", n == 1 ? "" : "s", ids, has_controllers ? "; " : "");
    if (n > 0 || has_controllers)
        screen_print_wrapped(t, arena_printf(a, "%s runs on: %s%s", node_program_name(program), ids,
                                             has_controllers ? "the controllers" : ""));
}

/* Says which node runs what, unless all run weir. */
static void programs_print(struct tool *t, const struct view *v)
{
    bool has_kafka_broker = false;

    for (int i = 0; i < v->n_brokers; i++)
        has_kafka_broker |= v->brokers[i].program == PROGRAM_KAFKA;
    if (!has_kafka_broker && v->controllers_program != PROGRAM_KAFKA)
        return;
    program_print(t, v, PROGRAM_WEIR, "weirBrokers");
    program_print(t, v, PROGRAM_KAFKA, "kafkaBrokers");
    row_str(&t->rows, "controllers", node_program_name(v->controllers_program));
    if (has_kafka_broker && v->share_groups.n > 0)
        rows_printf(&t->rows, "only weir's brokers report on share groups:\n");
}

/* Names the user who has the most of one kind of state on one broker. Nothing is printed for ANONYMOUS,
 * because without logins there are no users to tell apart. */
static void largest_user_print(struct tool *t, const struct view *v)
{
    const struct NodeStatusResponse_StateUse *most = NULL;
    struct arena *a = session_arena(t);
    int32_t broker = -1;

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        for (int i = 0; i < b->n_state; i++)
            if (b->state[i].largest_user.p && (!most || b->state[i].largest_bytes > most->largest_bytes)) {
                most = &b->state[i];
                broker = b->id;
            }
    if (!most || slice_is(most->largest_user, ANONYMOUS_USER))
        return;
    row_begin(&t->rows, "largestUser");
    row_text(&t->rows, "user", most->largest_user);
    row_str(&t->rows, "kind", stored_kind_name(most->kind));
    row_int(&t->rows, "bytes", most->largest_bytes);
    row_int(&t->rows, "broker", broker);
    row_end(&t->rows);
    screen_print_labeled(t, "", 0,
                         arena_printf(a, "largest user of memory: %s, with %s for %s on broker %d",
                                      arena_str(a, most->largest_user), text_of_bytes(a, most->largest_bytes),
                                      stored_kind_name(most->kind), broker));
}

static bool has_bucket(const struct view *v)
{
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (b->bucket && b->bucket->has_bucket)
            return true;
    return false;
}

static void backup_print(struct tool *t, const struct view *v)
{
    const struct NodeStatusResponse_BucketStatus *b = view_backup(v);

    if (!b && has_bucket(v))
        rows_printf(&t->rows, "the backup is off, because backup.interval.ms is 0\n");
    if (!b)
        return;
    row_optional(&t->rows, "restorePointAgeMs", b->has_point, b->point_age_ms);
    /* While the backup reports a problem, that point may lack the partitions that have no leader. */
    const char *which =
        b->point_problem.len > 0 ? "point that a restore would take" : "last complete restore point";
    if (b->has_point)
        rows_printf(&t->rows, "the %s is %s old\n", which,
                    text_of_duration(session_arena(t), b->point_age_ms / 1000));
    else
        rows_printf(&t->rows, "no restore point is known to be complete\n");
}

static const char *move_text(struct arena *a, const struct BalancerStatus_Move *m)
{
    const char *text = arena_printf(a, "%s-%d", arena_str(a, m->topic), m->partition);

    if (m->from < 0)
        text = arena_printf(a, "%s would be led by broker %d", text, m->to);
    else
        text = arena_printf(a, "%s %s from broker %d to %d", text, m->is_proposal ? "would move" : "moves",
                            m->from, m->to);
    text = arena_printf(a, "%s: %s", text, arena_str(a, m->reason));
    if (m->is_proposal)
        return text;
    text = arena_printf(a, "%s; began %s ago", text, text_of_duration(a, m->age_ms / 1000));
    if (m->bytes < 0 || m->copied < 0)
        return text;
    return arena_printf(a, "%s, %s of %s copied", text, text_of_bytes(a, m->copied),
                        text_of_bytes(a, m->bytes));
}

/* Prints the balancer's moves in progress, or with `proposals` those that it only proposes. */
static void moves_print(struct tool *t, const struct BalancerStatus *s, const char *key, bool proposals)
{
    struct rows *r = &t->rows;

    rows_begin(r, key, NULL);
    for (int i = 0; i < s->moves.n; i++) {
        const struct BalancerStatus_Move *m = &s->moves.v[i];

        if (m->is_proposal != proposals)
            continue;
        row_begin(r, NULL);
        row_text(r, "topic", m->topic);
        row_int(r, "partition", m->partition);
        row_optional(r, "from", m->from >= 0, m->from);
        row_int(r, "to", m->to);
        row_text(r, "reason", m->reason);
        row_optional(r, "ageMs", !proposals, m->age_ms);
        row_optional(r, "bytes", m->bytes >= 0, m->bytes);
        row_optional(r, "copied", !proposals && m->copied >= 0, m->copied);
        row_end(r);
        if (i < MOVES_SHOWN)
            screen_print_item(t, 2, "-", move_text(session_arena(t), m));
    }
    rows_end(r);
}

static void balancer_print(struct tool *t, const struct view *v)
{
    const struct BalancerStatus *s = v->balancer;
    struct arena *a = session_arena(t);
    struct rows *r = &t->rows;

    if (!s || v->n_brokers < 2)
        return;
    const int64_t seconds = balancer_status_seconds_left(s);
    screen_print_labeled(
        t, "", 0, arena_printf(a, "balancer (%s): %s", arena_str(a, s->mode), balancer_status_summary(a, s)));
    row_begin(r, "balancer");
    row_text(r, "mode", s->mode);
    row_ids(r, "leavingBrokers", s->leaving.v, s->leaving.n);
    row_optional(r, "stepsLeft", s->has_plan, s->steps_left);
    row_optional(r, "bytesLeft", s->has_plan, s->bytes_left);
    row_optional(r, "secondsLeft", seconds >= 0, seconds);
    row_text(r, "pause", s->pause.len > 0 ? s->pause : SLICE_NULL);
    row_text(r, "obstacle", s->obstacle.len > 0 ? s->obstacle : SLICE_NULL);
    row_text(r, "holds", s->holds.len > 0 ? s->holds : SLICE_NULL);
    moves_print(t, s, "moves", false);
    moves_print(t, s, "proposals", true);
    row_end(r);
    if (s->moves.n > MOVES_SHOWN)
        rows_printf(r, "--json shows %d more\n", s->moves.n - MOVES_SHOWN);
}

/* Prints the whole status. The first line begins with the verdict and says the most important thing, because
 * a monitoring system shows only that line. */
static void findings_print(struct tool *t, struct view *v, const struct diagnosis *d,
                           const struct sql_reports *queries)
{
    enum verdict worst = diagnosis_worst(d);
    const char *summary = cluster_summary_text(t, v);
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    row_str(r, "status", verdict_name(worst));
    row_text(r, "clusterId", v->cluster_id);
    row_str(r, "summary", summary);
    if (worst == VERDICT_OK)
        screen_print_wrapped(t, arena_printf(session_arena(t), "OK: %s", summary));
    rows_begin(r, "findings", NULL);
    each (finding, *d)
        finding_print(t, finding);
    rows_end(r);
    if (worst == VERDICT_WARNING || worst == VERDICT_CRITICAL)
        screen_print_wrapped(t, summary);
    balancer_print(t, v);
    backup_print(t, v);
    largest_user_print(t, v);
    programs_print(t, v);
    share_groups_print(t, v);
    sql_queries_print(t, queries);
    row_end(r);
}

static void status_show(struct tool *t)
{
    struct view v;

    if (!survey_cluster(t, &v))
        return;
    const struct sql_reports queries = sql_queries_survey(t, &v);
    struct diagnosis diagnosis = diagnose(session_arena(t), &v, tool_connection_flags(t, session_arena(t)));
    if (flag_given(&t->flags, "overview")) {
        status_overview_print(t, &v, &diagnosis);
        return;
    }
    if (flag_given(&t->flags, "watch"))
        screen_clear(t);
    findings_print(t, &v, &diagnosis, &queries);
    t->exit = (int)diagnosis_worst(&diagnosis);
}

void cmd_status(struct tool *t)
{
    t->timeout_ms = TIMEOUT_MS;
    if (!session_begin(t))
        return;
    status_show(t);
    while (flag_given(&t->flags, "watch")) {
        tool_flush(t);
        session_pause(t, WATCH_MS);
        session_reset_arena(t);
        t->ended = false; /* retry after an error: the cluster may recover */
        status_show(t);
    }
}
