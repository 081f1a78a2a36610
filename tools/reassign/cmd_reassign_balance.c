/* `weir reassign-partitions --balance` and `--replication-factor`: show which replicas would change, and then change them. */
#include "tools/cli/screen.h"
#include "tools/reassign/cmd_reassign.h"
#include <errno.h>
#include <stdio.h>
#include <time.h>

enum { GUESSED_RATE = 100000000 }; /* bytes per second, to estimate the time without a throttle */

static void loads_print(struct tool *t, const struct view *v, const struct plan *plan)
{
    int n;
    const struct load *now = plan_loads(&t->arena, v, NULL, &n),
                      *then = plan_loads(&t->arena, v, &plan->moves, &n);
    struct table table;

    table_init(&table, t->heap, 4);
    table_cell(&table, "BROKER");
    table_cell(&table, "BYTES");
    table_cell(&table, "REPLICAS");
    table_cell(&table, "LEADERS");
    for (int i = 0; i < n; i++) {
        table_cell(&table, "%d", now[i].broker);
        table_cell(&table, "%s -> %s", text_of_bytes(&t->arena, now[i].bytes),
                   text_of_bytes(&t->arena, then[i].bytes));
        table_cell(&table, "%d -> %d", now[i].replicas, then[i].replicas);
        table_cell(&table, "%d -> %d", now[i].leaders, then[i].leaders);
    }
    screen_table(t, &table);
    table_drop(&table);
}

static void loads_json(struct json *j, const char *name, const struct load *v, int n)
{
    json_open(j, name, '[');
    for (int i = 0; i < n; i++) {
        json_open(j, NULL, '{');
        json_int(j, "broker", v[i].broker);
        json_int(j, "bytes", v[i].bytes);
        json_int(j, "replicas", v[i].replicas);
        json_int(j, "leaders", v[i].leaders);
        json_close(j, '}');
    }
    json_close(j, ']');
}

static void plan_json(struct tool *t, const struct view *v, const struct plan *plan)
{
    struct json j = tool_json(t);
    int n;
    const struct load *now = plan_loads(&t->arena, v, NULL, &n),
                      *then = plan_loads(&t->arena, v, &plan->moves, &n);

    json_open(&j, NULL, '{');
    json_int(&j, "partitions", plan->moves.n);
    json_int(&j, "bytes", plan->bytes);
    loads_json(&j, "before", now, n);
    loads_json(&j, "after", then, n);
    bytes_printf(&t->out, ",\"reassignment\":");
    assignments_json(&plan->moves, &t->out);
    json_close(&j, '}');
    bytes_printf(&t->out, "\n");
}

/* The bytes that the busiest broker receives. All brokers copy at the same time, so this determines how long it takes. */
static int64_t most_received(struct tool *t, const struct view *v, const struct plan *plan)
{
    int64_t most = 0;
    int n;
    const struct copy *copies = moves_copies(t, v, &plan->moves, &n);

    for (int b = 0; b < v->n_brokers; b++) {
        int64_t bytes = 0;

        for (int i = 0; i < n; i++)
            if (replicas_contain(copies[i].targets, copies[i].n_targets, v->brokers[b].id))
                bytes += view_partition_size(view_partition(v, copies[i].topic, copies[i].partition));
        most = bytes > most ? bytes : most;
    }
    return most;
}

static void plan_print(struct tool *t, const struct view *v, const struct plan *plan)
{
    int64_t rate = flag_number(&t->flags, "throttle");

    if (t->json) {
        plan_json(t, v, plan);
        return;
    }
    loads_print(t, v, plan);
    bytes_printf(&t->out, "\n%d partition%s change%s. %d replica%s copied, %s in all", plan->moves.n,
                 plan->moves.n == 1 ? "" : "s", plan->moves.n == 1 ? "s" : "", plan->copies,
                 plan->copies == 1 ? " is" : "s are", text_of_bytes(&t->arena, plan->bytes));
    if (plan->bytes)
        bytes_printf(
            &t->out, ": about %s at %s a second for each broker",
            text_of_duration(&t->arena, most_received(t, v, plan) / (rate > 0 ? rate : GUESSED_RATE) + 1),
            text_of_bytes(&t->arena, rate > 0 ? rate : GUESSED_RATE));
    bytes_printf(&t->out, ".\n");
}

/* Writes the present assignment to --rollback-file. Never overwrites a file, because an earlier move may need it. */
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
    assignments_json(before, &text);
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

static void start(struct tool *t, const struct view *v, const struct plan *plan)
{
    int64_t rate = flag_number(&t->flags, "throttle");
    const char *path = rollback_write(t, &plan->before);

    if (!path || (rate >= 0 && !moves_throttle(t, v, &plan->moves, rate)) ||
        !moves_start(t, &plan->moves, flag_given(&t->flags, "balance")))
        return;
    if (!t->json)
        bytes_printf(&t->out,
                     "The moves have begun. The first command stops them, the second reverts them after they "
                     "have ended:\n"
                     "  weir reassign-partitions --cancel --reassignment-json-file %s\n"
                     "  weir reassign-partitions --execute --reassignment-json-file %s\n",
                     path, path);
    if (!screen_shown(t))
        return;
    bytes_printf(&t->out, "Ctrl-C ends this display, not the moves.\n");
    if (moves_follow(t, &plan->moves))
        bytes_printf(&t->out, "All replicas are in place.\n");
}

static struct plan plan_asked_for(struct tool *t, const struct view *v)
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

void reassign_planned(struct tool *t)
{
    struct view v;

    if (!view_read(t, &v))
        return;
    if (v.moving) {
        tool_fail(
            t, "%d partitions are being moved already; try again when the moves that --list shows are done",
            v.moving);
        return;
    }
    struct plan plan = plan_asked_for(t, &v);
    if (plan.why) {
        tool_fail(t, "%s", plan.why);
        return;
    }
    if (plan.moves.n == 0) {
        if (t->json)
            plan_json(t, &v, &plan);
        else
            bytes_printf(&t->out, flag_given(&t->flags, "balance")
                                      ? "The brokers are in balance: nothing has to move.\n"
                                      : "All partitions have that many replicas: nothing has to change.\n");
        return;
    }
    plan_print(t, &v, &plan);
    if (flag_given(&t->flags, "dry-run") || !screen_confirm(t, "\nThe cluster will copy these replicas now."))
        return;
    start(t, &v, &plan);
}
