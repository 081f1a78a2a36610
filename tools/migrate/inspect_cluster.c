/* The part of inspect.h that asks a running cluster. */
#include "base/text/text.h"
#include "base/time.h"
#include "cluster/roll.h"
#include "net/client/client_security.h"
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/DescribeConfigs.h"
#include "tools/health/survey.h"
#include "tools/migrate/inspect.h"

enum { NODES_MAX = 1024, LISTING_TIMEOUT_S = 60 };

/* ---- asking nodes ---- */

static struct client_route node_route(const struct migration_node *n)
{
    return n->is_broker ? client_node(n->id) : client_address(n->host, n->port);
}

/* Queues a DescribeConfigs for all settings of the `n` named brokers or topics. */
static struct client_call *queue_settings(struct tool *t, struct client_route to, enum config_resource type,
                                          const struct slice *names, int n)
{
    struct DescribeConfigsRequest *in = session_request(t, API_DescribeConfigs);

    PROTO_ARRAY_NEW(session_arena(t), DescribeConfigsRequest_DescribeConfigsResource, in->resources, n);
    for (int i = 0; i < n; i++) {
        in->resources.v[i].resource_type = (int8_t)type;
        in->resources.v[i].resource_name = names[i];
        in->resources.v[i].configuration_keys.n = -1;
    }
    in->include_synonyms = type == CONFIG_BROKER;
    return session_queue_call(t, to, API_DescribeConfigs, in);
}

/* Asks the nodes from index `first` on for their API versions, which show the program, and then for their
 * settings. A controller that hasn't had a leader yet responds only to the first request. Returns the number
 * of nodes that have responded. */
static int nodes_ask(struct tool *t, struct migration *m, int first)
{
    struct arena *a = session_arena(t);
    struct client_call **calls = arena_array(a, struct client_call *, m->nodes.n + 1);
    int responses = 0;

    for (int i = first; i < m->nodes.n; i++) {
        const struct migration_node *n = &m->nodes.v[i];
        const bool can_be_asked = n->is_broker ? n->state == MIGRATION_NODE_RUNS : n->host.len > 0;

        if (can_be_asked)
            calls[i] = view_queue_versions(t, node_route(n));
    }
    session_wait(t);
    for (int i = first; i < m->nodes.n; i++) {
        struct migration_node *n = &m->nodes.v[i];
        const char *name = migration_node_name(a, n);

        if (view_program_of(calls[i])) {
            n->program = view_program_of(calls[i]);
            n->versions = calls[i]->out;
            n->state = MIGRATION_NODE_RUNS;
            responses++;
        } else if (calls[i] && calls[i]->connect_error &&
                   connect_problem_is_lasting(calls[i]->connect_error->problem)) {
            n->refusal = tool_call_error_text(t, calls[i]);
        }
        calls[i] = NULL;
        if (n->versions && n->id >= 0)
            calls[i] = queue_settings(t, node_route(n), CONFIG_BROKER, &SLICE(name), 1);
    }
    session_wait(t);
    for (int i = first; i < m->nodes.n; i++) {
        struct migration_node *n = &m->nodes.v[i];
        const struct DescribeConfigsResponse *out = calls[i] && !calls[i]->err ? calls[i]->out : NULL;

        if (out && out->results.n == 1 && !out->results.v[0].error_code)
            n->settings = &out->results.v[0];
        n->is_controller |= strstr(arena_str(a, migration_setting(n, "process.roles")), "controller") != NULL;
    }
    return responses;
}

/* Connects anew with t->options. The responses so far stay valid. */
static void reconnect(struct tool *t)
{
    arena_take(&t->arena, session_arena(t));
    session_restart(t, 0);
}

/* Asks the separate controllers with the client settings in the file `path`, and then connects again with the
 * settings for the brokers. */
static bool controllers_ask_with(struct tool *t, struct migration *m, const char *path)
{
    const struct client_options options = t->options;
    const struct properties settings = t->client_settings;

    t->options.security = NULL;
    t->client_settings = (struct properties){0};
    if (tool_read_client_file(t, path)) {
        reconnect(t);
        (void)nodes_ask(t, m, m->view.n_brokers);
    }
    client_security_unref(t->options.security);
    t->options = options;
    t->client_settings = settings;
    for (int i = m->view.n_brokers; i < m->nodes.n && !t->ended; i++)
        if (m->nodes.v[i].refusal)
            tool_fail(t, "--controller-config %s doesn't work: %s", path, m->nodes.v[i].refusal);
    if (t->ended)
        return false;
    reconnect(t);
    for (const struct migration_node *n = m->nodes.v; n < m->nodes.v + m->view.n_brokers; n++)
        if (n->host.len)
            session_set_node_address(t, n->id, n->host, n->port);
    return true;
}

/* ---- finding nodes ---- */

static enum migration_state broker_state(const struct view_broker *b)
{
    if (b->program)
        return MIGRATION_NODE_RUNS;
    return b->fenced ? MIGRATION_NODE_DOWN : MIGRATION_NODE_UNREACHABLE;
}

/* Adds the brokers of m->view to m->nodes, with what the view says about their replicas. */
static void brokers_add(struct arena *a, struct migration *m)
{
    const struct view *v = &m->view;

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        *vector_add(a, &m->nodes) = (struct migration_node){.id = b->id,
                                                            .host = b->host,
                                                            .port = (uint16_t)b->port,
                                                            .is_broker = true,
                                                            .is_controller = view_voter(v, b->id) != NULL,
                                                            .program = b->program,
                                                            .dirs_unknown = b->program && b->silent,
                                                            .state = broker_state(b)};
    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++)
        for (int r = 0; r < p->n; r++) {
            struct migration_node *n = migration_node(m, p->v[r].broker);

            if (n) {
                n->replicas++;
                n->replicas_in_sync += p->v[r].in_sync;
                n->has_damage |= p->v[r].in_repair;
                n->moves_between_dirs |= p->v[r].next.p != NULL;
            }
        }
    each (lost, v->lost) {
        const struct view_partition *p = view_partition(v, lost->topic, lost->partition);
        struct migration_node *leader = p ? migration_node(m, p->leader) : NULL;

        if (leader)
            leader->has_damage = true;
    }
}

static enum migration_state controller_state(const struct view *v, int32_t id)
{
    if (v->now_ms <= 0) /* no leader has described the quorum */
        return MIGRATION_NODE_UNREACHABLE;
    return roll_is_node_down(v, id) ? MIGRATION_NODE_DOWN : MIGRATION_NODE_RUNS;
}

/* Adds a controller to m->nodes, or marks a known broker as one. A controller's port is often closed to
 * tools, so its program is inferred: a voter that keeps up with the leader runs the leader's program. */
static void controller_add(struct arena *a, struct migration *m, int32_t id, struct slice host, uint16_t port)
{
    struct migration_node *known = migration_node(m, id);
    const enum migration_state state = controller_state(&m->view, id);

    if (known)
        known->is_controller = true;
    else if (m->nodes.n < NODES_MAX)
        *vector_add(a, &m->nodes) = (struct migration_node){
            .id = id,
            .host = host,
            .port = port,
            .is_controller = true,
            .state = state,
            .program = state == MIGRATION_NODE_RUNS ? m->view.controllers_program : PROGRAM_UNKNOWN};
}

/* Adds the controllers of a list of the form [ID@]HOST:PORT,… Returns false if the list has no valid
 * address. */
static bool controllers_add_from_list(struct arena *a, struct migration *m, struct slice list)
{
    bool found = false;

    for (struct slice one, number, host; slice_cut(&list, ',', &one);) {
        int64_t id = -1;
        uint16_t port;

        if (memchr(one.p, '@', one.len) && slice_cut(&one, '@', &number) &&
            !slice_int(slice_trim(number), 0, INT32_MAX, &id))
            continue;
        if (client_parse_address(slice_trim(one), &host, &port)) {
            controller_add(a, m, (int32_t)id, host, port);
            found = true;
        }
    }
    return found;
}

/* Adds the quorum's voters. Only the leader describes the quorum, so without a leader the addresses come from
 * a broker's settings. */
static void controllers_add(struct arena *a, struct migration *m)
{
    const struct view *v = &m->view;

    for (int i = 0; v->controller < 0 && i < v->n_brokers; i++)
        if (controllers_add_from_list(a, m, migration_setting(&m->nodes.v[i], "controller.quorum.voters")) ||
            controllers_add_from_list(
                a, m, migration_setting(&m->nodes.v[i], "controller.quorum.bootstrap.servers")))
            return;
    for (int i = 0; i < v->n_voters; i++)
        controller_add(a, m, v->voters[i].id, v->voters[i].host, v->voters[i].port);
}

/* Does inspect_nodes() for --bootstrap-controller: asks only the controllers at the given addresses. */
static bool inspect_controllers(struct tool *t, struct migration *m)
{
    const struct client_call *call = session_list_controllers(t);
    const struct DescribeClusterResponse *out = call->err ? NULL : call->out;

    m->view.controller = out && !out->error_code ? out->controller_id : -1;
    (void)controllers_add_from_list(session_arena(t), m, SLICE(t->options.bootstrap));
    const int responses = nodes_ask(t, m, 0);
    if (out && out->error_code == err_wire(E_MISMATCHED_ENDPOINT_TYPE))
        tool_fail(t, "%s is a broker; give it as --bootstrap-server", t->options.bootstrap);
    else if (!responses && call->connect_error && connect_problem_is_lasting(call->connect_error->problem))
        (void)tool_response_or_fail(t, call);
    else if (out && out->error_code == err_wire(E_CLUSTER_AUTHORIZATION_FAILED))
        tool_fail(t, "the controllers don't describe the cluster to this user");
    else if (responses && call->connect_error && call->connect_error->problem == CONNECT_WANTS_LOGIN)
        tool_warn(t, "A controller has closed the connection. Either it hasn't had a leader yet, or it needs "
                     "a login. In that case, give --command-config, and don't trust the lines below.");
    return !t->ended;
}

bool inspect_nodes(struct tool *t, struct migration *m)
{
    struct arena *a = session_arena(t);

    *m = (struct migration){.flags = tool_connection_flags(t, a)};
    if (t->to_controllers)
        return inspect_controllers(t, m);
    const struct client_call *versions = view_queue_versions(t, client_any());
    session_wait(t);
    if (!tool_response_or_fail(t, versions))
        return false;
    m->uses_zookeeper = view_program_of(versions) == PROGRAM_KAFKA && versions_show_zookeeper(versions->out);
    if (m->uses_zookeeper) /* such a Kafka may be too old for the other requests */
        return true;
    if (!survey_cluster(t, &m->view))
        return false;
    if (m->view.n_brokers == 0 || m->view.n_brokers > NODES_MAX) {
        tool_fail(t, "the cluster lists %d brokers, and this command needs 1 to %d", m->view.n_brokers,
                  NODES_MAX);
        return false;
    }
    brokers_add(a, m);
    (void)nodes_ask(t, m, 0);
    controllers_add(a, m);
    if (flag_is_present(&t->flags, "controller-config"))
        return controllers_ask_with(t, m, flag_text(&t->flags, "controller-config"));
    (void)nodes_ask(t, m, m->view.n_brokers);
    return true;
}

/* ---- topics, groups and transactions ---- */

static void inspect_topics(struct tool *t, const struct view *v, struct obstacles *o)
{
    VECTOR(struct slice) names = {0};

    for (int i = 0; i < v->n_partitions; i++)
        if (i == 0 || !slice_eq(v->partitions[i].topic, v->partitions[i - 1].topic))
            *vector_add(session_arena(t), &names) = v->partitions[i].topic;
    if (names.n == 0)
        return;
    struct client_call *call = queue_settings(t, client_any(), CONFIG_TOPIC, names.v, names.n);
    call->timeout_ns = LISTING_TIMEOUT_S * NS_PER_S;
    session_wait(t);
    const struct DescribeConfigsResponse *out = call->err ? NULL : call->out;
    if (!out)
        obstacle_add(o, OBSTACLE_UNCHECKED, NO_SUBJECT, "Run the check again.", "The settings of topics: %s",
                     tool_call_error_text(t, call));
    for (int i = 0; out && i < out->results.n; i++)
        obstacles_of_topic(o, &out->results.v[i]);
}

static void inspect_coordinators(struct tool *t, const struct migration_node *n, struct obstacles *o)
{
    struct client_call *groups =
        session_queue_call(t, node_route(n), API_ListGroups, session_request(t, API_ListGroups));
    struct client_call *ids =
        session_queue_call(t, node_route(n), API_ListTransactions, session_request(t, API_ListTransactions));

    groups->timeout_ns = ids->timeout_ns = LISTING_TIMEOUT_S * NS_PER_S;
    session_wait(t);
    obstacles_of_coordinators(o, n, groups->err ? NULL : groups->out, ids->err ? NULL : ids->out);
}

void inspect_cluster(struct tool *t, const struct migration *m, struct obstacles *o)
{
    obstacles_of_cluster(o, m);
    inspect_topics(t, &m->view, o);
    each (node, m->nodes)
        if (node->is_broker && node->program == PROGRAM_KAFKA)
            inspect_coordinators(t, node, o);
}
