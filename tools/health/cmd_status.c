/* `weir status`: shows the problems of a cluster on one screen, the worst first. */
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/health/diagnosis.h"
#include "tools/reassign/moves.h"

/* clang-format off */
const struct flag flags_status[] = {
    {"watch", 0, FLAG_BOOL, NULL, NULL, NULL, "update the display every two seconds"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { WATCH_MS = 2000, TIMEOUT_MS = 5000, OF_BROKER = 2 /* config_source: set for this broker alone */ };

static const char *throttles_text(struct tool *t, const struct DescribeConfigsResponse *out)
{
    const char *text = NULL;

    for (int i = 0; out->results.n == 1 && i < out->results.v[0].configs.n; i++) {
        const struct DescribeConfigsResponse_DescribeConfigsResourceResult *c =
            &out->results.v[0].configs.v[i];

        if (c->config_source == OF_BROKER)
            text = arena_printf(session_arena(t), "%s%s%.*s", text ? text : "", text ? "," : "",
                                (int)c->name.len, c->name.p);
    }
    return text;
}

/* Sets `throttles` of each broker that reports its settings. */
static void throttles_read(struct tool *t, struct view *v)
{
    struct client_call **calls =
        arena_alloc(session_arena(t), ((size_t)v->n_brokers + 1) * sizeof(struct client_call *));
    struct slice *keys = arena_alloc(session_arena(t), THROTTLE_RATES * sizeof(*keys));

    for (int i = 0; i < THROTTLE_RATES; i++)
        keys[i] = SLICE(throttle_rates[i]);
    for (int i = 0; i < v->n_brokers; i++) {
        struct DescribeConfigsRequest *in = session_request(t, API_DescribeConfigs);

        if (v->brokers[i].fenced || v->brokers[i].silent)
            continue;
        PROTO_ARRAY_NEW(session_arena(t), DescribeConfigsRequest_DescribeConfigsResource, in->resources, 1);
        in->resources.v[0].resource_type = SETTING_BROKER;
        in->resources.v[0].resource_name = SLICE(arena_printf(session_arena(t), "%d", v->brokers[i].id));
        in->resources.v[0].configuration_keys.v = keys;
        in->resources.v[0].configuration_keys.n = THROTTLE_RATES;
        calls[i] = session_queue_call(t, client_node(v->brokers[i].id), API_DescribeConfigs, in);
    }
    session_wait(t);
    for (int i = 0; i < v->n_brokers; i++)
        if (calls[i] && !calls[i]->err)
            v->brokers[i].throttles = throttles_text(t, calls[i]->out);
}

/* Sets `limits_reached` of each broker that reports it. Kafka's brokers don't. */
static void limits_read(struct tool *t, struct view *v)
{
    struct client_call **calls =
        arena_alloc(session_arena(t), ((size_t)v->n_brokers + 1) * sizeof(struct client_call *));

    for (int i = 0; i < v->n_brokers; i++) {
        struct NodeStatusRequest *in = session_request(t, API_NodeStatus);

        in->node_id = v->brokers[i].id;
        in->limits_only = true;
        if (!v->brokers[i].fenced && !v->brokers[i].silent)
            calls[i] = session_queue_call(t, client_node(in->node_id), API_NodeStatus, in);
    }
    session_wait(t);
    for (int i = 0; i < v->n_brokers; i++)
        if (calls[i] && !calls[i]->err)
            v->brokers[i].limits_reached = ((const struct NodeStatusResponse *)calls[i]->out)->limits_reached;
}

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
        row_begin(r, NULL);
        row_str(r, "level", verdict_name(f->v[i].level));
        row_str(r, "what", f->v[i].what);
        row_str(r, "next", f->v[i].next);
        row_end(r);
        table_cell(&table, "%s", verdict_name(f->v[i].level));
        table_cell(&table, "%s", f->v[i].what);
        table_cell(&table, "%s", "");
        table_cell(&table, "-> %s", f->v[i].next);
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

    if (!view_read_all(t, &v))
        return;
    throttles_read(t, &v);
    limits_read(t, &v);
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
