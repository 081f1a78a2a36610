#include "tools/client/view_reader.h"
#include "base/text/text.h"
#include "base/version.h"
#include "cluster/balancer_status.h"
#include "metadata/image.h"
#include "metadata/topic_name.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/DescribeTopicPartitions.h"
#include "proto/schema/ListPartitionReassignments.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/NodeStatus.h"

/* ---- brokers and partitions ---- */

static void brokers_fill(struct tool *t, struct view *v, const struct DescribeClusterResponse *out)
{
    v->cluster_id = out->cluster_id;
    v->brokers = arena_array(session_arena(t), *v->brokers, out->brokers.n + 1);
    each (b, out->brokers) {
        v->brokers[v->n_brokers++] = (struct view_broker){.id = b->broker_id,
                                                          .host = b->host,
                                                          .port = b->port,
                                                          .epoch = b->broker_epoch,
                                                          .rack = b->rack,
                                                          .fenced = b->is_fenced};
    }
    view_sort(v);
}

static void partitions_fill(struct tool *t, struct view *v, const struct MetadataResponse *m)
{
    size_t n = 0;

    each (topic, m->topics)
        n += (size_t)topic->partitions.n;
    v->partitions = arena_array(session_arena(t), *v->partitions, n + 1);
    each (topic, m->topics)
        each (from, topic->partitions) {
            struct view_partition *p = &v->partitions[v->n_partitions++];

            *p = (struct view_partition){.topic = topic->name,
                                         .id = from->partition_index,
                                         .leader = from->leader_id,
                                         .n = from->replica_nodes.n};
            p->v = arena_array(session_arena(t), *p->v, p->n + 1);
            for (int r = 0; r < p->n; r++)
                p->v[r] = (struct view_replica){
                    .broker = from->replica_nodes.v[r],
                    .in_sync =
                        ids_has((struct ids){from->isr_nodes.v, from->isr_nodes.n}, from->replica_nodes.v[r]),
                    .size = -1};
        }
    view_sort(v);
}

/* Adds a broker of which only the id is known, unless the view has it. v->brokers must have room. */
static void broker_add(struct view *v, int32_t id, bool fenced)
{
    int at = v->n_brokers;

    if (view_broker(v, id))
        return;
    for (; at > 0 && v->brokers[at - 1].id > id; at--)
        v->brokers[at] = v->brokers[at - 1];
    v->brokers[at] = (struct view_broker){.id = id, .host = SLICE(""), .epoch = -1, .fenced = fenced};
    v->n_brokers++;
}

/* Adds, as fenced, the brokers that have replicas but that DescribeCluster hasn't listed. Before 4.0, Kafka
 * shows a fenced broker only as the id of its replicas. */
static void add_unlisted_brokers(struct tool *t, struct view *v)
{
    enum { UNLISTED_MAX = 256 };
    const int capacity = v->n_brokers + UNLISTED_MAX;

    v->brokers = memcpy(arena_array(session_arena(t), *v->brokers, capacity), v->brokers,
                        (size_t)v->n_brokers * sizeof(*v->brokers));
    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++)
        for (int r = 0; r < p->n && v->n_brokers < capacity; r++)
            broker_add(v, p->v[r].broker, true);
}

/* Reads all partitions into the view. Returns NULL, or the call that got no response. */
static const struct client_call *partitions_read(struct tool *t, struct client_route from, struct view *v)
{
    struct MetadataRequest *in = session_request(t, API_Metadata);

    in->topics.n = -1;
    in->allow_auto_topic_creation = false;
    const struct client_call *call = session_try(t, from, API_Metadata, in);
    if (call->err)
        return call;
    partitions_fill(t, v, call->out);
    return NULL;
}

/* Reads the brokers and the partitions into the view. Returns NULL, or the call that got no response. */
static const struct client_call *cluster_read(struct tool *t, struct client_route from, struct view *v)
{
    struct DescribeClusterRequest *brokers = session_request(t, API_DescribeCluster);

    brokers->include_fenced_brokers = true;
    const struct client_call *call = session_try(t, from, API_DescribeCluster, brokers);
    if (call->err == E_UNSUPPORTED_VERSION) { /* Kafka reports fenced brokers only since 4.0 */
        brokers->include_fenced_brokers = false;
        call = session_try(t, from, API_DescribeCluster, brokers);
    }
    if (call->err)
        return call;
    brokers_fill(t, v, call->out);
    const struct client_call *failed = partitions_read(t, from, v);
    if (failed)
        return failed;
    if (!brokers->include_fenced_brokers)
        add_unlisted_brokers(t, v);
    return NULL;
}

/* Reads min.insync.replicas of all topics. Returns NULL, or why that failed for a topic; the other topics
 * still get their value. */
static const char *min_isr_read(struct tool *t, struct client_route from, struct view *v)
{
    struct DescribeConfigsRequest *in = session_request(t, API_DescribeConfigs);
    struct slice key = SLICE(SETTING_MIN_ISR);
    const char *why = NULL;

    if (v->n_partitions == 0)
        return NULL;
    PROTO_ARRAY_NEW(session_arena(t), DescribeConfigsRequest_DescribeConfigsResource, in->resources,
                    v->n_partitions);
    in->resources.n = 0;
    for (int i = 0; i < v->n_partitions; i++) {
        if (i && slice_eq(v->partitions[i].topic, v->partitions[i - 1].topic))
            continue;
        struct DescribeConfigsRequest_DescribeConfigsResource *r = &in->resources.v[in->resources.n++];
        r->resource_type = CONFIG_TOPIC;
        r->resource_name = v->partitions[i].topic;
        r->configuration_keys.v = &key;
        r->configuration_keys.n = 1;
    }
    const struct client_call *call = session_try(t, from, API_DescribeConfigs, in);
    if (call->err)
        return tool_call_error_text(t, call);
    const struct DescribeConfigsResponse *out = call->out;
    each (r, out->results) {
        struct view_partition *p = view_partition(v, r->resource_name, 0);
        int64_t min_isr;

        if (r->error_code && r->error_code != err_wire(E_UNKNOWN_TOPIC_OR_PARTITION) && !why)
            why = arena_printf(session_arena(t), "the settings of topic %.*s: %s", STR(r->resource_name),
                               tool_error_text(t, r->error_code, r->error_message));
        if (r->configs.n != 1 || !slice_int(r->configs.v[0].value, 0, INT32_MAX, &min_isr))
            continue;
        for (; p && p < v->partitions + v->n_partitions && slice_eq(p->topic, r->resource_name); p++)
            p->min_isr = (int)min_isr;
    }
    return why;
}

/* ---- the replicas that leaderless partitions wait for ---- */

enum { ELIGIBLE_PAGES_MAX = 100 }; /* of 2,000 partitions each */

static void eligible_fill(
    struct view *v, const struct DescribeTopicPartitionsResponse_DescribeTopicPartitionsResponseTopic *topic)
{
    each (from, topic->partitions) {
        const struct ids elr = {from->eligible_leader_replicas.v, from->eligible_leader_replicas.n};
        const struct ids last_elr = {from->last_known_elr.v, from->last_known_elr.n};
        struct view_partition *p = view_partition(v, topic->name, from->partition_index);

        for (int r = 0; p && p->leader < 0 && r < p->n; r++)
            p->v[r].eligible = ids_has(elr, p->v[r].broker) || ids_has(last_elr, p->v[r].broker);
    }
}

/* Finds out, for each partition without a leader, which replicas are eligible to lead it, so that a diagnosis
 * can name the brokers that the partition waits for. Errors are ignored. */
static void eligible_read(struct tool *t, struct view *v)
{
    struct DescribeTopicPartitionsRequest *in = session_request(t, API_DescribeTopicPartitions);
    VECTOR(struct DescribeTopicPartitionsRequest_TopicRequest) topics = {0};

    for (const struct view_partition *p = v->partitions; p < v->partitions + v->n_partitions; p++)
        if (p->leader < 0 && (topics.n == 0 || !slice_eq(topics.v[topics.n - 1].name, p->topic)))
            vector_add(session_arena(t), &topics)->name = p->topic;
    in->topics.v = topics.v;
    in->topics.n = topics.n;
    for (int page = 0; topics.n > 0 && page < ELIGIBLE_PAGES_MAX; page++) {
        const struct client_call *call = session_try(t, client_any(), API_DescribeTopicPartitions, in);
        const struct DescribeTopicPartitionsResponse *out = call->err ? NULL : call->out;

        if (!out)
            return;
        each (topic, out->topics)
            eligible_fill(v, topic);
        if (!out->next_cursor)
            return;
        in->cursor = arena_alloc(session_arena(t), sizeof(*in->cursor));
        in->cursor->topic_name = out->next_cursor->topic_name;
        in->cursor->partition_index = out->next_cursor->partition_index;
    }
}

/* ---- directories and moves ---- */

static struct client_call *list_reassignments(struct tool *t, struct client_route to)
{
    struct ListPartitionReassignmentsRequest *in = session_request(t, API_ListPartitionReassignments);

    in->topics.n = -1;
    in->with_balancer = true;
    return session_try(t, to, API_ListPartitionReassignments, in);
}

/* Gives a partition other replicas. What is known of those that it has already is kept. */
static void set_replicas(struct tool *t, struct view_partition *p, struct ids brokers)
{
    struct view_replica *v = arena_array(session_arena(t), struct view_replica, brokers.n + 1);

    for (int i = 0; i < brokers.n; i++) {
        const struct view_replica *known = view_replica(p, brokers.v[i]);

        v[i] = known ? *known : (struct view_replica){.broker = brokers.v[i], .size = -1};
    }
    p->v = v;
    p->n = brokers.n;
}

static void moves_fill(struct tool *t, struct view *v, const struct ListPartitionReassignmentsResponse *out)
{
    v->balancer = balancer_status_decode(session_arena(t), out->balancer);
    each (topic, out->topics)
        each (move, topic->partitions) {
            struct view_partition *p = view_partition(v, topic->name, move->partition_index);

            v->moving++;
            if (!p)
                continue;
            set_replicas(t, p, (struct ids){move->replicas.v, move->replicas.n});
            for (int r = 0; r < p->n; r++) {
                p->v[r].adding =
                    ids_has((struct ids){move->adding_replicas.v, move->adding_replicas.n}, p->v[r].broker);
                p->v[r].removing = ids_has((struct ids){move->removing_replicas.v, move->removing_replicas.n},
                                           p->v[r].broker);
            }
        }
}

static struct ids brokers_of(struct tool *t, const struct view_partition *p)
{
    int32_t *v = arena_array(session_arena(t), int32_t, p->n + 1);

    for (int i = 0; i < p->n; i++)
        v[i] = p->v[i].broker;
    return (struct ids){v, p->n};
}

/* Brings `p` up to date if its replicas differ between the Metadata responses `before` and `after` the list
 * of moves. If that list doesn't have the new replicas either, a move has begun since, and its flags are
 * inferred: a new replica that is out of sync is being added. If the balancer runs, the last replica is then
 * being removed, because that is the replica which the balancer's moves replace. */
static void follow_change(struct tool *t, const struct view *v, struct view_partition *p,
                          const struct view_partition *before, const struct view_partition *after)
{
    const struct ids brokers = brokers_of(t, after);
    bool has_new = false;

    if (ids_equal(brokers_of(t, before), brokers))
        return;
    const bool is_as_listed = ids_equal(brokers_of(t, p), brokers);
    set_replicas(t, p, brokers);
    p->leader = after->leader;
    for (int i = 0; i < p->n; i++) {
        struct view_replica *r = &p->v[i];

        r->in_sync = after->v[i].in_sync;
        if (is_as_listed)
            continue;
        r->adding = !r->in_sync && !view_replica(before, r->broker);
        r->removing = has_new && !r->adding && i == p->n - 1 && view_balances_itself(v);
        has_new |= r->adding;
    }
}

/* Adds the moves in progress to a view that has its partitions. Returns the call that has listed the moves,
 * or a call that has failed. Moves may begin or end between two requests, and their partitions would then
 * seem to have a replica out of sync. So the partitions are read once more after the moves. */
static const struct client_call *moves_read(struct tool *t, struct client_route from, struct view *v)
{
    const struct client_call *call = list_reassignments(t, from);
    if (call->err)
        return call;
    struct view later = {0};
    const struct client_call *failed = partitions_read(t, from, &later);
    if (failed)
        return failed;
    const struct view_partition *before =
        (const void *)arena_copy(session_arena(t),
                                 slice_of(v->partitions, (size_t)v->n_partitions * sizeof(*before)))
            .p;
    moves_fill(t, v, call->out);
    for (int i = 0; i < v->n_partitions; i++) {
        const struct view_partition *after = view_partition(&later, before[i].topic, before[i].id);
        struct view_partition *p = &v->partitions[i];
        const bool was_listed = view_is_moving(p);

        if (after)
            follow_change(t, v, p, &before[i], after);
        /* Don't count a move that has ended since the list was read. But keep counting such a move of the
         * balancer: view_count_operator_moves() subtracts all moves that the balancer's status lists. */
        v->moving -= was_listed && !view_is_moving(p) && !view_is_moved_by_balancer(v, p);
    }
    return call;
}

/* Returns true if ACLs hide a topic from this user, which makes the view incomplete. The function asks by
 * name for some topics that the broker's directories have and the view lacks. The broker refuses a hidden
 * topic, but not one that was merely created or deleted a moment ago. */
static bool is_a_topic_hidden(struct tool *t, const struct view *v,
                              const struct DescribeLogDirsResponse *dirs)
{
    enum { ASKED_MAX = 10 }; /* each refusal is a line in the audit log */
    struct MetadataRequest *in = session_request(t, API_Metadata);

    in->allow_auto_topic_creation = false;
    PROTO_ARRAY_NEW(session_arena(t), MetadataRequest_MetadataRequestTopic, in->topics, ASKED_MAX);
    in->topics.n = 0;
    each (result, dirs->results)
        for (int k = 0; k < result->topics.n && in->topics.n < ASKED_MAX; k++)
            if (!view_partition(v, result->topics.v[k].name, 0))
                in->topics.v[in->topics.n++].name = result->topics.v[k].name;
    if (in->topics.n == 0)
        return false;
    const struct client_call *call = session_try(t, client_any(), API_Metadata, in);
    const struct MetadataResponse *out = call->err ? NULL : call->out;

    if (out)
        each (topic, out->topics)
            if (topic->error_code == err_wire(E_TOPIC_AUTHORIZATION_FAILED))
                return true;
    return false;
}

/* Asks all running brokers at once for their log directories, and adds those to the view. */
void view_read_dirs(struct tool *t, struct view *v)
{
    struct client_call **calls = arena_array(session_arena(t), struct client_call *, v->n_brokers + 1);

    for (int i = 0; i < v->n_brokers; i++) {
        struct DescribeLogDirsRequest *in = session_request(t, API_DescribeLogDirs);

        in->topics.n = -1;
        in->with_traffic = true;
        if (!v->brokers[i].fenced)
            calls[i] = session_queue_call(t, client_node(v->brokers[i].id), API_DescribeLogDirs, in);
    }
    session_wait(t);
    for (int i = 0; i < v->n_brokers; i++) {
        const struct DescribeLogDirsResponse *dirs = calls[i] && !calls[i]->err ? calls[i]->out : NULL;

        view_add_dirs(session_arena(t), v, &v->brokers[i], dirs);
        if (calls[i] && calls[i]->connect_error &&
            connect_problem_is_lasting(calls[i]->connect_error->problem))
            v->brokers[i].status_error = tool_call_error_text(t, calls[i]);
        if (dirs && !v->has_hidden_topics)
            v->has_hidden_topics = is_a_topic_hidden(t, v, dirs);
    }
}

static bool check_reassignments_response(struct tool *t, const struct ListPartitionReassignmentsResponse *out)
{
    if (out && out->error_code)
        tool_fail(t,
                  "the moves in progress can't be listed: %s; `weir status` shows whether a controller leads",
                  tool_error_text(t, out->error_code, out->error_message));
    return out && !out->error_code;
}

/* Reads the view from controllers, which report only the partitions that are being moved, and their
 * brokers. */
static bool read_view_from_controllers(struct tool *t, struct view *v)
{
    const struct ListPartitionReassignmentsResponse *out =
        tool_response_or_fail(t, list_reassignments(t, session_controller_route(t)));
    size_t partitions = 1;
    size_t replicas = 1;

    if (!check_reassignments_response(t, out))
        return false;
    each (topic, out->topics)
        each (move, topic->partitions) {
            partitions++;
            replicas += (size_t)move->replicas.n;
        }
    v->partitions = arena_array(session_arena(t), *v->partitions, partitions);
    v->brokers = arena_array(session_arena(t), *v->brokers, replicas);
    each (topic, out->topics)
        each (move, topic->partitions) {
            struct view_partition *p = &v->partitions[v->n_partitions++];

            *p = (struct view_partition){
                .topic = topic->name, .id = move->partition_index, .leader = -1, .n = move->replicas.n};
            p->v = arena_array(session_arena(t), *p->v, p->n + 1);
            for (int r = 0; r < p->n; r++) {
                p->v[r] = (struct view_replica){.broker = move->replicas.v[r], .size = -1};
                broker_add(v, move->replicas.v[r], false);
            }
        }
    view_sort(v);
    moves_fill(t, v, out);
    return true;
}

/* ---- controllers ---- */

/* Works like view_describe_quorum(), but asks the node `from`. */
static const struct DescribeQuorumResponse *quorum_read(struct tool *t, struct client_route from,
                                                        const char **why)
{
    struct DescribeQuorumRequest *in = session_request(t, API_DescribeQuorum);
    struct arena *a = session_arena(t);

    PROTO_ARRAY_NEW(a, DescribeQuorumRequest_TopicData, in->topics, 1);
    in->topics.v[0].topic_name = SLICE(METADATA_TOPIC);
    PROTO_ARRAY_NEW(a, DescribeQuorumRequest_PartitionData, in->topics.v[0].partitions, 1);
    struct client_call *call = session_try(t, from, API_DescribeQuorum, in);
    if (call->err) {
        if (why)
            *why = tool_call_error_text(t, call);
        return NULL;
    }
    const struct DescribeQuorumResponse *out = call->out;
    int16_t code = out->error_code;
    struct slice message = out->error_message;
    if (!code && out->topics.n == 1 && out->topics.v[0].partitions.n == 1) {
        code = out->topics.v[0].partitions.v[0].error_code;
        message = out->topics.v[0].partitions.v[0].error_message;
        if (!code)
            return out;
    }
    if (why)
        *why = tool_error_text(t, code, message);
    return NULL;
}

const struct DescribeQuorumResponse *view_describe_quorum(struct tool *t, const char **why)
{
    return quorum_read(t, client_any(), why);
}

/* Reads the voters and the active controller into the view. The leader's own fetch time serves as the view's
 * clock. Returns NULL, or why the quorum can't be described. */
static const char *voters_read(struct tool *t, struct client_route from, struct view *v)
{
    const char *why;
    const struct DescribeQuorumResponse *out = quorum_read(t, from, &why);

    if (!out)
        return arena_printf(session_arena(t), "the quorum can't be described: %s", why);
    const struct DescribeQuorumResponse_PartitionData *q = &out->topics.v[0].partitions.v[0];
    v->controller = q->leader_id;
    v->voters = arena_array(session_arena(t), *v->voters, q->current_voters.n + 1);
    each (state, q->current_voters) {
        struct view_voter *voter = &v->voters[v->n_voters++];

        *voter =
            (struct view_voter){.id = state->replica_id, .caught_up_ms = state->last_caught_up_timestamp};
        if (voter->id == q->leader_id)
            v->now_ms = state->last_fetch_timestamp;
        each (node, out->nodes)
            if (node->node_id == voter->id && node->listeners.n > 0) {
                voter->host = node->listeners.v[0].host;
                voter->port = node->listeners.v[0].port;
            }
    }
    return v->now_ms > 0 ? NULL : "the quorum has no leader";
}

/* Returns the broker to ask for NodeStatus. Kafka doesn't know that request, so in a mixed cluster the broker
 * must be one of weir's. */
static struct client_route route_for_status(const struct view *v)
{
    const struct view_broker *weir = NULL;
    bool has_kafka = false;

    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++) {
        has_kafka |= b->program == PROGRAM_KAFKA;
        if (b->program == PROGRAM_WEIR)
            weir = b;
    }
    return weir && has_kafka ? client_node(weir->id) : client_any();
}

/* Asks a broker for its brief status. Returns NULL if the broker runs Kafka, or hasn't responded. */
static const struct NodeStatusResponse *status_read(struct tool *t, const struct view *v)
{
    struct NodeStatusRequest *in = session_request(t, API_NodeStatus);

    in->brief = true;
    const struct client_call *call = session_try(t, route_for_status(v), API_NodeStatus, in);
    return call->err ? NULL : call->out;
}

/* Reads the voters and the moves, which only the active controller knows, and finds out whether the
 * controllers run weir or Kafka. Without an active controller, a broker holds such requests back until they
 * time out. So a broker of weir's is first asked whether there is one; if not, that broker's status gives the
 * voters' ids. Only that broker's word proves that no controller is active, and a timeout doesn't. */
static void controller_read(struct tool *t, struct view *v)
{
    const struct NodeStatusResponse *status = status_read(t, v);

    if (!status || !status->lacks_quorum) {
        (void)voters_read(t, client_any(), v);
        if (v->controller < 0 && status) /* the broker may have given up on the controller meanwhile */
            status = status_read(t, v);
        v->is_controller_unknown = v->controller < 0 && !(status && status->lacks_quorum);
    }
    if (v->controller >= 0) {
        (void)moves_read(t, client_any(), v);
        if (status && status->follows_kafka) /* weir may have taken over while the requests were held back */
            status = status_read(t, v);
    } else if (status && status->voters.n > 0) {
        v->n_voters = status->voters.n;
        v->voters = arena_array(session_arena(t), *v->voters, v->n_voters);
        for (int i = 0; i < v->n_voters; i++)
            v->voters[i] = (struct view_voter){.id = status->voters.v[i], .caught_up_ms = -1};
    }
    if (status && !status->error_code)
        v->controllers_program = status->follows_kafka ? PROGRAM_KAFKA : PROGRAM_WEIR;
    for (const struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        if (b->program && view_voter(v, b->id))
            v->controllers_program = b->program;
}

/* ---- weir or Kafka ---- */

struct client_call *view_queue_versions(struct tool *t, struct client_route to)
{
    struct ApiVersionsRequest *in = session_request(t, API_ApiVersions);

    in->client_software_name = SLICE("weir-tools");
    in->client_software_version = SLICE(WEIR_VERSION_TEXT);
    return session_queue_call(t, to, API_ApiVersions, in);
}

enum node_program view_program_of(const struct client_call *versions)
{
    const struct ApiVersionsResponse *out = versions && !versions->err ? versions->out : NULL;

    return !out || out->error_code ? PROGRAM_UNKNOWN : program_of_peer(out);
}

/* Asks each running broker whether it runs weir or Kafka. With `with_dirs`, the directories are read at the
 * same time, so that a broker that hangs costs only one timeout. */
static void programs_read(struct tool *t, struct view *v, bool with_dirs)
{
    struct client_call **calls = arena_array(session_arena(t), struct client_call *, v->n_brokers + 1);

    for (int i = 0; i < v->n_brokers; i++)
        if (!v->brokers[i].fenced)
            calls[i] = view_queue_versions(t, client_node(v->brokers[i].id));
    if (with_dirs)
        view_read_dirs(t, v);
    session_wait(t);
    for (int i = 0; i < v->n_brokers; i++)
        v->brokers[i].program = view_program_of(calls[i]);
}

/* ---- reading a view ---- */

bool view_read_replicas(struct tool *t, struct view *v)
{
    *v = (struct view){.controller = -1};
    const struct client_call *failed = cluster_read(t, client_any(), v);
    return !failed || tool_response_or_fail(t, failed);
}

bool view_read(struct tool *t, struct view *v)
{
    *v = (struct view){.controller = -1};
    if (t->to_controllers)
        return read_view_from_controllers(t, v);
    if (!view_read_replicas(t, v) ||
        !check_reassignments_response(t, tool_response_or_fail(t, moves_read(t, client_any(), v))))
        return false;
    view_read_dirs(t, v);
    for (struct view_broker *b = v->brokers; b < v->brokers + v->n_brokers; b++)
        for (int i = 0; i < b->n_dirs; i++)
            b->dirs[i].cordoned |= ids_has(view_leaving_brokers(v), b->id);
    return true;
}

bool view_read_all(struct tool *t, struct view *v)
{
    if (!view_read_replicas(t, v))
        return false;
    (void)min_isr_read(t, client_any(), v);
    eligible_read(t, v);
    programs_read(t, v, true);
    controller_read(t, v);
    return true;
}

struct view view_read_balancer(struct tool *t)
{
    const struct client_call *call = list_reassignments(t, session_controller_route(t));
    struct view v = {.controller = -1};

    if (!call->err)
        moves_fill(t, &v, call->out);
    return v;
}

const char *view_poll(struct tool *t, struct client_route from, struct view *v)
{
    *v = (struct view){.controller = -1};
    const char *why = voters_read(t, from, v);
    if (why)
        return why;
    const struct client_call *failed = cluster_read(t, from, v);
    if (failed)
        return tool_call_error_text(t, failed);
    (void)moves_read(t, from, v);
    programs_read(t, v, false);
    return v->n_brokers ? min_isr_read(t, from, v) : "the response lists no brokers";
}
