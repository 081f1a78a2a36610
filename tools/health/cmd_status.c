/* `weir status`: shows the problems of a cluster on one screen, the worst first. */
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/health/diagnosis.h"
#include "tools/health/survey.h"

/* clang-format off */
const struct flag flags_status[] = {
    {"watch", 0, FLAG_BOOL, NULL, NULL, NULL, "update the display every two seconds"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { WATCH_MS = 2000, TIMEOUT_MS = 5000 };

static const char *cluster_summary_text(struct tool *t, const struct view *v)
{
    int up = 0, topics = 0;
    int64_t bytes = 0;

    for (int i = 0; i < v->n_brokers; i++)
        up += !v->brokers[i].fenced;
    for (int i = 0; i < v->n_partitions; i++) {
        topics += i == 0 || !slice_eq(v->partitions[i].topic, v->partitions[i - 1].topic);
        for (int k = 0; k < v->partitions[i].n; k++)
            bytes += v->partitions[i].v[k].size > 0 ? v->partitions[i].v[k].size : 0;
    }
    return arena_printf(session_arena(t), "%d of %d brokers run; %d topic%s, %d partition%s, %s on disk", up,
                        v->n_brokers, topics, topics == 1 ? "" : "s", v->n_partitions,
                        v->n_partitions == 1 ? "" : "s", text_of_bytes(session_arena(t), bytes));
}

/* Adds this command's connection flags to the command that the advice names, so that it works as printed. */
static const char *advice_text(struct tool *t, const char *advice)
{
    const char *command = strstr(advice, "`weir "), *end = command ? strchr(command + 1, '`') : NULL;

    return end ? arena_printf(session_arena(t), "%.*s%s%s", (int)(end - advice), advice,
                              tool_connection_flags(t, session_arena(t)), end)
               : advice;
}

/* The first line is a summary, because a monitoring system shows only that. */
static void findings_print(struct tool *t, const struct view *v, const struct diagnosis *f)
{
    enum verdict worst = diagnosis_worst(f);
    struct rows *r = &t->rows;
    struct table table; /* two lines for each finding */

    row_begin(r, NULL);
    row_str(r, "status", verdict_name(worst));
    row_text(r, "clusterId", v->cluster_id);
    row_str(r, "summary", cluster_summary_text(t, v));
    if (worst == VERDICT_OK)
        screen_print_wrapped(t, arena_printf(session_arena(t), "OK: %s", cluster_summary_text(t, v)));
    else if (!screen_is_terminal(t))
        rows_printf(r, "%s: %s\n", verdict_name(worst), f->v[0].what);
    table_init(&table, t->heap, 2);
    rows_begin(r, "findings", NULL);
    for (int i = 0; i < f->n; i++) {
        const char *advice = advice_text(t, f->v[i].next);

        row_begin(r, NULL);
        row_str(r, "level", verdict_name(f->v[i].level));
        row_str(r, "what", f->v[i].what);
        row_str(r, "next", advice);
        row_end(r);
        table_cell(&table, "%s", verdict_name(f->v[i].level));
        table_cell(&table, "%s", f->v[i].what);
        table_cell(&table, "%s", "");
        table_cell(&table, "-> %s", advice);
    }
    rows_end(r);
    screen_print_table(t, &table);
    table_drop(&table);
    if (worst != VERDICT_OK)
        screen_print_wrapped(t, cluster_summary_text(t, v));
    row_end(r);
}

static void status_show(struct tool *t)
{
    struct view v;

    if (!survey_cluster(t, &v))
        return;
    struct diagnosis f = diagnose(session_arena(t), &v);
    if (flag_given(&t->flags, "watch"))
        screen_clear(t);
    findings_print(t, &v, &f);
    t->exit = (int)diagnosis_worst(&f);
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
