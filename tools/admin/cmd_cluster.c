/* `weir cluster`: prints the id, the endpoints and the APIs of a cluster, and unregisters a node that won't
 * come back. */
#include "tools/admin/cmd_cluster.h"
#include "cluster/balancer_status.h"
#include "proto/schema/UnregisterController.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/membership.h"
#include "tools/client/view_reader.h"

/* clang-format off */
const struct flag flags_cluster[] = {
    ACTION("cluster-id", "print the id of the cluster"),
    ACTION("list-endpoints", "list the nodes and their addresses"),
    ACTION("api-versions", "show which APIs and versions each broker or controller supports"),
    ACTION("unregister", "remove the registration of a broker that won't come back"),
    ACTION("unregister-controller", "remove the registration of a controller that won't come back"),
    {"id", 'i', FLAG_NUMBER, "ID", NULL, NULL, "unregister, unregister-controller: the id of the node"},
    {"include-fenced-brokers", 0, FLAG_BOOL, NULL, NULL, NULL, "list-endpoints: also list brokers that are registered but don't run"},
    {"config", 0, FLAG_TEXT, "FILE", NULL, NULL, "the older name of --command-config"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAG_CONTROLLERS,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { BROKERS = 1, CONTROLLERS = 2 }; /* the endpoint types of DescribeCluster */

const struct DescribeClusterResponse *cluster_describe(struct tool *t)
{
    struct DescribeClusterRequest *in = session_request(t, API_DescribeCluster);

    in->endpoint_type = t->to_controllers ? CONTROLLERS : BROKERS;
    in->include_fenced_brokers = flag_is_present(&t->flags, "include-fenced-brokers");
    const struct DescribeClusterResponse *out = session_send(t, client_any(), API_DescribeCluster, in);
    if (out && out->error_code) {
        tool_fail(t, "the cluster can't be described: %s",
                  tool_error_text(t, out->error_code, out->error_message));
        return NULL;
    }
    return out;
}

static void print_cluster_id(struct tool *t)
{
    const struct DescribeClusterResponse *out = cluster_describe(t);

    if (!out)
        return;
    row_begin(&t->rows, NULL);
    row_text(&t->rows, "clusterId", out->cluster_id);
    row_print(&t->rows, "Cluster ID: {clusterId}\n");
    row_end(&t->rows);
}

static void list_endpoints(struct tool *t)
{
    const struct DescribeClusterResponse *out = cluster_describe(t);
    const bool controllers = t->to_controllers;
    bool has_racks = false;
    struct rows *r = &t->rows;

    if (!out)
        return;
    each (broker, out->brokers)
        has_racks = has_racks || broker->rack.p;
    const struct column columns[] = {
        COLUMN("ID", "{id}", 10),
        COLUMN("HOST", "{host}", 1),
        COLUMN("PORT", "{port}", 10),
        COLUMN("RACK", "{rack|null}", has_racks ? 1 : 10),
        COLUMN("STATE", "{state}", 10, .hidden = controllers),
        COLUMN("ENDPOINT_TYPE", controllers ? "controller" : "broker", 15),
        {0},
    };
    const struct layout layout = {.columns = columns, .padding = PAD_WIDTHS};

    rows_begin(r, NULL, &layout);
    each (b, out->brokers) {
        row_begin(r, NULL);
        row_int(r, "id", b->broker_id);
        row_text(r, "host", b->host);
        row_int(r, "port", b->port);
        row_text(r, "rack", b->rack);
        if (!controllers)
            row_bool(r, "fenced", b->is_fenced);
        row_label(r, "state", "%s", b->is_fenced ? "fenced" : "unfenced");
        row_end(r);
    }
    rows_end(r);
}

static void print_api_versions(struct tool *t)
{
    const struct DescribeClusterResponse *out = cluster_describe(t);

    if (!out)
        return;
    struct MetadataResponse_MetadataResponseBroker *nodes = arena_array(&t->arena, *nodes, out->brokers.n);
    for (int i = 0; i < out->brokers.n; i++) {
        const struct DescribeClusterResponse_DescribeClusterBroker *b = &out->brokers.v[i];

        nodes[i] = (struct MetadataResponse_MetadataResponseBroker){
            .node_id = b->broker_id, .host = b->host, .port = b->port, .rack = b->rack};
        session_set_node_address(t, b->broker_id, b->host, (uint16_t)b->port);
    }
    nodes_print_api_versions(t, nodes, out->brokers.n);
}

static void unregister_broker(struct tool *t)
{
    int id = (int)flag_number(&t->flags, "id");

    if (!screen_confirm(
            t, CONFIRM_AT_TERMINAL,
            "Broker %d will be unregistered. Replicas that are still assigned to it stay offline until a "
            "broker %d starts again or they are reassigned.",
            id, id))
        return;
    const struct view v = view_read_balancer(t);
    if (!membership_unregister(t, id, ids_has(view_leaving_brokers(&v), id)))
        return;
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "unregistered", id);
    row_print(&t->rows, "Broker {unregistered} is no longer registered.\n");
    row_end(&t->rows);
}

bool controller_unregister(struct tool *t, int id)
{
    struct UnregisterControllerRequest *in = session_request(t, API_UnregisterController);

    in->controller_id = id;
    const struct UnregisterControllerResponse *out =
        session_send(t, session_controller_route(t), API_UnregisterController, in);
    if (out && out->error_code)
        tool_fail(t, "controller %d was not unregistered: %s", id,
                  tool_error_text(t, out->error_code, out->error_message));
    return out && !out->error_code;
}

static void unregister_controller(struct tool *t)
{
    int id = (int)flag_number(&t->flags, "id");

    if (!screen_confirm(t, CONFIRM_AT_TERMINAL,
                        "Controller %d will be unregistered. If it is a voter, it stays one.", id) ||
        !controller_unregister(t, id))
        return;
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "unregistered", id);
    row_print(&t->rows, "Controller {unregistered} is no longer registered.\n");
    row_end(&t->rows);
}

void cmd_cluster(struct tool *t)
{
    static const struct {
        const char *name;
        void (*run)(struct tool *t);
        bool needs_id;
    } actions[] = {{"cluster-id", print_cluster_id, false},
                   {"list-endpoints", list_endpoints, false},
                   {"api-versions", print_api_versions, false},
                   {"unregister", unregister_broker, true},
                   {"unregister-controller", unregister_controller, true}};

    flag_apply_alias(&t->flags, "config", "command-config");
    for (size_t i = 0; i < sizeof(actions) / sizeof(actions[0]); i++) {
        if (strcmp(actions[i].name, tool_first_argument(t)) != 0)
            continue;
        if (actions[i].needs_id && !flag_given(&t->flags, "id"))
            tool_usage(t, "%s needs the node's id: --id ID", actions[i].name);
        else if (session_begin(t))
            actions[i].run(t);
        return;
    }
    tool_usage(
        t, "cluster needs one of cluster-id, list-endpoints, api-versions, replace, resize, unregister and "
           "unregister-controller");
}
