/* `weir cluster`: prints the id and the endpoints of a cluster, and unregisters a broker that won't come back. */
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/session.h"

/* clang-format off */
const struct flag flags_cluster[] = {
    {"id", 'i', FLAG_NUMBER, "ID", NULL, NULL, "unregister: the id of the broker"},
    {"include-fenced-brokers", 0, FLAG_BOOL, NULL, NULL, NULL, "list-endpoints: also list brokers that are registered but don't run"},
    {"config", 0, FLAG_TEXT, "FILE", NULL, NULL, "the older name of --command-config"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAG_CONTROLLERS,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { BROKERS = 1, CONTROLLERS = 2 };

static const struct DescribeClusterResponse *cluster_describe(struct tool *t)
{
    struct DescribeClusterRequest *in = session_request(t, API_DescribeCluster);

    in->endpoint_type = session_is_controller(t) ? CONTROLLERS : BROKERS;
    in->include_fenced_brokers = flag_given(&t->flags, "include-fenced-brokers");
    const struct DescribeClusterResponse *out = session_ask(t, client_any(), API_DescribeCluster, in);
    if (out && out->error_code) {
        tool_fail(t, "the cluster can't be described: %s",
                  tool_error(t, out->error_code, out->error_message));
        return NULL;
    }
    return out;
}

static void cluster_id(struct tool *t)
{
    const struct DescribeClusterResponse *out = cluster_describe(t);
    struct json j = tool_json(t);

    if (!out)
        return;
    if (t->json) {
        json_open(&j, NULL, '{');
        json_text(&j, "clusterId", out->cluster_id);
        json_close(&j, '}');
        bytes_printf(&t->out, "\n");
    } else {
        bytes_printf(&t->out, "Cluster ID: %.*s\n", (int)out->cluster_id.len, out->cluster_id.p);
    }
}

static void endpoints_json(struct tool *t, const struct DescribeClusterResponse *out)
{
    struct json j = tool_json(t);

    json_open(&j, NULL, '[');
    for (int i = 0; i < out->brokers.n; i++) {
        const struct DescribeClusterResponse_DescribeClusterBroker *b = &out->brokers.v[i];

        json_open(&j, NULL, '{');
        json_int(&j, "id", b->broker_id);
        json_text(&j, "host", b->host);
        json_int(&j, "port", b->port);
        json_text(&j, "rack", b->rack);
        if (!session_is_controller(t))
            json_bool(&j, "fenced", b->is_fenced);
        json_close(&j, '}');
    }
    json_close(&j, ']');
    bytes_printf(&t->out, "\n");
}

static void list_endpoints(struct tool *t)
{
    bool controllers = session_is_controller(t);
    const struct DescribeClusterResponse *out = cluster_describe(t);
    struct table table;
    bool racks = false;

    if (!out)
        return;
    if (t->json) {
        endpoints_json(t, out);
        return;
    }
    for (int i = 0; i < out->brokers.n; i++)
        racks = racks || out->brokers.v[i].rack.p;
    const int widths[] = {10, 1, 10, racks ? 1 : 10, controllers ? 15 : 10, 15};
    table_init(&table, t->heap, controllers ? 5 : 6);
    table_cell(&table, "ID");
    table_cell(&table, "HOST");
    table_cell(&table, "PORT");
    table_cell(&table, "RACK");
    if (!controllers)
        table_cell(&table, "STATE");
    table_cell(&table, "ENDPOINT_TYPE");
    for (int i = 0; i < out->brokers.n; i++) {
        const struct DescribeClusterResponse_DescribeClusterBroker *b = &out->brokers.v[i];

        table_cell(&table, "%d", b->broker_id);
        table_cell(&table, "%.*s", (int)b->host.len, b->host.p);
        table_cell(&table, "%d", b->port);
        table_cell(&table, "%s", b->rack.p ? arena_str(&t->arena, b->rack) : "null");
        if (!controllers)
            table_cell(&table, "%s", b->is_fenced ? "fenced" : "unfenced");
        table_cell(&table, "%s", controllers ? "controller" : "broker");
    }
    screen_table_wide(t, &table, widths);
    table_drop(&table);
}

static void unregister(struct tool *t)
{
    struct UnregisterBrokerRequest *in = session_request(t, API_UnregisterBroker);
    int id = (int)flag_number(&t->flags, "id");

    if (!screen_confirm(
            t,
            "Broker %d will be unregistered. Replicas that are still assigned to it stay offline until a "
            "broker %d starts again or they are reassigned.",
            id, id))
        return;
    in->broker_id = id;
    const struct UnregisterBrokerResponse *out = session_ask(t, client_any(), API_UnregisterBroker, in);
    if (!out)
        return;
    if (out->error_code)
        tool_fail(
            t,
            "broker %d stays registered: %s; `weir cluster list-endpoints --include-fenced-brokers` shows "
            "the brokers",
            id, tool_error(t, out->error_code, out->error_message));
    else if (t->json)
        bytes_printf(&t->out, "{\"unregistered\":%d}\n", id);
    else
        bytes_printf(&t->out, "Broker %d is no longer registered.\n", id);
}

void cmd_cluster(struct tool *t)
{
    static const struct {
        const char *name;
        void (*run)(struct tool *t);
    } actions[] = {
        {"cluster-id", cluster_id}, {"list-endpoints", list_endpoints}, {"unregister", unregister}};

    flag_renamed(&t->flags, "config", "command-config");
    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++) {
        if (strcmp(actions[i].name, tool_word(t)) != 0)
            continue;
        if (actions[i].run == unregister && !flag_given(&t->flags, "id"))
            tool_usage(t, "which broker? --id ID");
        else if (session_begin(t))
            actions[i].run(t);
        return;
    }
    tool_usage(t, "cluster needs one of cluster-id, list-endpoints and unregister");
}
