/* `weir reassign-partitions --balance` and `--replication-factor`: show which replicas would change, and then
 * change them. */
#include "base/text/units.h"
#include "cluster/balancer_status.h"
#include "tools/cli/screen.h"
#include "tools/reassign/cmd_reassign.h"
#include <errno.h>
#include <stdio.h>
#include <time.h>

enum { GUESSED_RATE = 100000000 }; /* bytes per second, to estimate the time without a throttle */

/* Adds the load of each broker. Text output shows it only if `before` is given, as a table that compares the
 * two. */
static void loads_print(struct tool *t, const char *key, const struct load *v, const struct load *before,
                        int n)
{
    static const struct column columns[] = {COLUMN("BROKER", "{broker}"),
                                            COLUMN("BYTES", "{bytes}"),
                                            COLUMN("REPLICAS", "{replicas}"),
                                            COLUMN("LEADERS", "{leaders}"),
                                            {0}};
    static const struct layout layout = {.columns = columns};
    struct rows *r = &t->rows;

    rows_begin(r, key, before ? &layout : NULL);
    for (int i = 0; i < n; i++) {
        row_begin(r, NULL);
        row_int(r, "broker", v[i].broker);
        row_int(r, "bytes", v[i].bytes);
        row_int(r, "replicas", v[i].replicas);
        row_int(r, "leaders", v[i].leaders);
        if (before) {
            row_label(r, "bytes", "%s -> %s", text_of_bytes(&t->arena, before[i].bytes),
                      text_of_bytes(&t->arena, v[i].bytes));
            row_label(r, "replicas", "%d -> %d", before[i].replicas, v[i].replicas);
            row_label(r, "leaders", "%d -> %d", before[i].leaders, v[i].leaders);
        }
        row_end(r);
    }
    rows_end(r);
}

/* Returns the bytes that the busiest broker receives. All brokers copy at the same time, so that broker
 * determines how long the moves take. */
static int64_t max_bytes_per_broker(struct tool *t, const struct view *v, const struct plan *plan)
{
    int64_t most = 0;
    int n;
    const struct copy *copies = moves_list_copies(t, v, &plan->moves, &n);

    for (int b = 0; b < v->n_brokers; b++) {
        int64_t bytes = 0;

        for (int i = 0; i < n; i++)
            if (replicas_contain(copies[i].targets, copies[i].n_targets, v->brokers[b].id))
                bytes += view_partition_size(view_partition(v, copies[i].topic, copies[i].partition));
        most = max(bytes, most);
    }
    return most;
}

static void cost_print(struct tool *t, const struct view *v, const struct plan *plan)
{
    const int64_t throttle = flag_number(&t->flags, "throttle");
    const int64_t rate = throttle > 0 ? throttle : GUESSED_RATE;

    rows_printf(&t->rows, "\n%d partition%s change%s. %d replica%s copied, %s in all", plan->moves.n,
                plan->moves.n == 1 ? "" : "s", plan->moves.n == 1 ? "s" : "", plan->copies,
                plan->copies == 1 ? " is" : "s are", text_of_bytes(&t->arena, plan->bytes));
    if (plan->bytes)
        rows_printf(&t->rows, ": about %s at %s a second for each broker",
                    text_of_duration(&t->arena, max_bytes_per_broker(t, v, plan) / rate + 1),
                    text_of_bytes(&t->arena, rate));
    rows_printf(&t->rows, ".\n");
}

static void plan_print(struct tool *t, const struct view *v, const struct plan *plan)
{
    struct rows *r = &t->rows;
    int n;
    const struct load *now = plan_loads(&t->arena, v, NULL, &n);
    const struct load *then = plan_loads(&t->arena, v, &plan->moves, &n);

    row_begin(r, NULL);
    row_int(r, "partitions", plan->moves.n);
    row_int(r, "bytes", plan->bytes);
    loads_print(t, "before", now, NULL, n);
    loads_print(t, "after", then, plan->moves.n ? now : NULL, n);
    row_json(r, "reassignment", SLICE(assignments_text(t, &plan->moves)));
    row_end(r);
    if (plan->moves.n)
        cost_print(t, v, plan);
    else if (flag_given(&t->flags, "balance"))
        rows_printf(r, "The brokers are in balance: nothing has to move.\n");
    else
        rows_printf(r, "All partitions have that many replicas: nothing has to change.\n");
}

/* Writes the present assignment to --rollback-file, or to a file that is named after the time. No file is
 * overwritten, because an earlier move may need it. Returns the path, or NULL after printing an error. */
static const char *rollback_write(struct tool *t, const struct assignments *before)
{
    const char *path = flag_text(&t->flags, "rollback-file");
    struct bytes text;
    char name[64];

    if (!path) {
        time_t now = (time_t)(io_wall_ms(t->io) / 1000);
        struct tm tm;

        gmtime_r(&now, &tm);
        strftime(name, sizeof(name), "rollback-%Y%m%d-%H%M%S.json", &tm);
        path = arena_str(&t->arena, SLICE(name));
    }
    FILE *f = tool_file_create(path);
    bytes_init(&text, t->heap);
    assignments_write_json(before, &text);
    bytes_add(&text, "\n", 1);
    bool ok = f && fwrite(text.p, 1, text.len, f) == text.len;
    int error = errno;
    if (f && fclose(f) != 0)
        ok = false;
    bytes_drop(&text);
    if (!ok)
        tool_fail(
            t,
            "nothing was moved, because the rollback file %s can't be written: %s; --rollback-file names "
            "another place",
            path, strerror(error));
    return ok ? path : NULL;
}

static void execute_plan(struct tool *t, const struct view *v, const struct plan *plan)
{
    struct waiting waiting = {.deadline = INT64_MAX};
    const char *path = rollback_write(t, &plan->before);

    if (!path || !moves_throttle_and_start(t, v, &plan->moves, flag_given(&t->flags, "balance")))
        return;
    rows_printf(&t->rows,
                "The moves have begun. The first command stops them, the second reverts them after they "
                "have ended:\n"
                "  weir reassign-partitions --cancel --reassignment-json-file %s\n"
                "  weir reassign-partitions --execute --reassignment-json-file %s\n",
                path, path);
    if (!screen_is_terminal(t))
        return;
    rows_printf(&t->rows, "Ctrl-C ends this display, not the moves.\n");
    if (moves_wait_until_done(t, &plan->moves, &waiting))
        rows_printf(&t->rows, "All replicas are in place.\n");
}

static struct plan plan_from_flags(struct tool *t, const struct view *v)
{
    const struct flag_value *topics = flag_list(&t->flags, "topic");
    int64_t replicas = flag_number(&t->flags, "replication-factor");

    if (flag_given(&t->flags, "balance"))
        return plan_balance(&t->arena, v);
    if (replicas < 1 || replicas > INT16_MAX)
        return (struct plan){.why = "--replication-factor must be 1 or more"};
    for (int i = 0; i < topics->n; i++)
        if (!view_partition(v, SLICE(topics->list[i]), 0))
            return (struct plan){.why = arena_printf(&t->arena, "there is no topic %s", topics->list[i])};
    return plan_replicas(&t->arena, v, (int)replicas, topics->list, topics->n);
}

void reassign_plan_and_execute(struct tool *t)
{
    struct view v;

    if (!view_read(t, &v))
        return;
    if (flag_given(&t->flags, "balance") && view_balances_itself(&v)) {
        row_begin(&t->rows, NULL);
        row_str(&t->rows, "balancer", balancer_status_summary(&t->arena, v.balancer));
        row_print(&t->rows, "This cluster balances itself: {balancer}. `weir status` shows its moves.\n");
        row_end(&t->rows);
        return;
    }
    if (view_count_operator_moves(&v) > 0) {
        tool_fail(
            t, "%d partitions are being moved already; try again when the moves that --list shows are done",
            view_count_operator_moves(&v));
        return;
    }
    view_undo_balancer_moves(&v);
    struct plan plan = plan_from_flags(t, &v);
    if (plan.why) {
        tool_fail(t, "%s", plan.why);
        return;
    }
    plan_print(t, &v, &plan);
    if (plan.moves.n == 0 || flag_given(&t->flags, "dry-run") ||
        !screen_confirm(
            t, CONFIRM_REQUIRED,
            "\nThe cluster will now copy the new replicas, and delete those that it no longer needs."))
        return;
    execute_plan(t, &v, &plan);
}
