/* `weir metadata-quorum`: shows the controllers and their lag, and adds or removes one. */
#include "base/text/text.h"
#include "config/rows.h"
#include "log/dir/dir.h"
#include "proto/schema/AddRaftVoter.h"
#include "proto/schema/DescribeCluster.h"
#include "proto/schema/DescribeQuorum.h"
#include "proto/schema/RemoveRaftVoter.h"
#include "tools/admin/cmd_cluster.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/view_reader.h"
#include "tools/node/storage.h"
#include <ctype.h>
#include <strings.h>

/* clang-format off */
const struct flag flags_metadata_quorum[] = {
    ACTION("describe", "show the controllers, and how far each node has copied the metadata"),
    ACTION("add-controller", "make a controller a voter; --command-config names its server.properties"),
    ACTION("remove-controller", "remove a voter from the quorum"),
    {"status", 0, FLAG_BOOL, NULL, NULL, NULL, "describe: the active controller, and the lag of the slowest voter"},
    {"replication", 0, FLAG_BOOL, NULL, NULL, NULL, "describe: the offset and the lag of each node"},
    {"human-readable", 0, FLAG_BOOL, NULL, NULL, NULL, "with --replication: show how long ago something happened instead of timestamps"},
    {"controller-id", 'i', FLAG_NUMBER, "ID", NULL, NULL, "remove-controller: the id of the controller"},
    {"controller-directory-id", 'd', FLAG_TEXT, "ID", NULL, NULL, "remove-controller: the id of its metadata directory"},
    {"unregister", 0, FLAG_BOOL, NULL, NULL, NULL, "remove-controller: also remove its registration, as `weir cluster unregister-controller` does"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAG_CONTROLLERS,
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { TIMEOUT_MS = 60000 };
typedef struct DescribeQuorumResponse_PartitionData quorum;
typedef struct DescribeQuorumResponse_ReplicaState replica;

/* ---- describe ---- */

static const replica *find_quorum_leader(const quorum *q)
{
    each (current_voter, q->current_voters)
        if (current_voter->replica_id == q->leader_id)
            return current_voter;
    return NULL;
}

/* Formats a listener as NAME://host:port, with an IPv6 address in brackets. */
static const char *endpoint_text(struct tool *t, struct slice name, struct slice host, uint16_t port)
{
    if (memchr(host.p, ':', host.len))
        return arena_printf(&t->arena, "%.*s://[%.*s]:%u", STR(name), STR(host), port);
    return arena_printf(&t->arena, "%.*s://%.*s:%u", STR(name), STR(host), port);
}

/* Prints voters or observers as the list that Kafka's tool prints, which looks like JSON. */
static void nodes_print(struct tool *t, const struct DescribeQuorumResponse *out, const replica *v, int n)
{
    struct rows *r = &t->rows;

    rows_printf(r, "[");
    for (int i = 0; i < n; i++) {
        char id[UUID_TEXT_LEN + 1];
        bool has_endpoints = false;

        uuid_text(v[i].replica_directory_id, id);
        rows_printf(r, "%s{\"id\": %d, \"directoryId\": ", i ? ", " : "", v[i].replica_id);
        rows_printf(r, uuid_is_zero(v[i].replica_directory_id) ? "null" : "\"%s\"", id);
        each (node, out->nodes) {
            if (node->node_id != v[i].replica_id)
                continue;
            each (listener, node->listeners) {
                rows_printf(r, "%s\"%s\"", has_endpoints ? ", " : ", \"endpoints\": [",
                            endpoint_text(t, listener->name, listener->host, listener->port));
                has_endpoints = true;
            }
        }
        rows_printf(r, "%s}", has_endpoints ? "]" : "");
    }
    rows_printf(r, "]");
}

/* Prints the text of --status. The lag is that of the voter with the shortest log. */
static void status_print(struct tool *t, const struct DescribeQuorumResponse *out, struct slice cluster_id)
{
    struct rows *r = &t->rows;
    const quorum *q = &out->topics.v[0].partitions.v[0];
    const replica *leader = find_quorum_leader(q);
    const replica *slowest = leader;
    int64_t lag_ms = 0;

    each (current_voter, q->current_voters)
        if (current_voter->log_end_offset < slowest->log_end_offset)
            slowest = current_voter;
    if (slowest != leader)
        lag_ms = leader->last_caught_up_timestamp < 0 || slowest->last_caught_up_timestamp < 0
                     ? -1
                     : leader->last_caught_up_timestamp - slowest->last_caught_up_timestamp;
    rows_printf(r, "ClusterId:              %.*s\n", STR(cluster_id));
    rows_printf(r, "LeaderId:               %d\n", q->leader_id);
    rows_printf(r, "LeaderEpoch:            %d\n", q->leader_epoch);
    rows_printf(r, "HighWatermark:          %lld\n", (long long)q->high_watermark);
    rows_printf(r, "MaxFollowerLag:         %lld\n",
                (long long)(leader->log_end_offset - slowest->log_end_offset));
    rows_printf(r, "MaxFollowerLagTimeMs:   %lld\n", (long long)lag_ms);
    rows_printf(r, "CurrentVoters:          ");
    nodes_print(t, out, q->current_voters.v, q->current_voters.n);
    rows_printf(r, "\nCurrentObservers:       ");
    nodes_print(t, out, q->observers.v, q->observers.n);
    rows_printf(r, "\n");
}

static void add_timestamp_field(struct tool *t, const char *key, int64_t ms)
{
    row_int(&t->rows, key, ms);
    if (ms >= 0 && flag_given(&t->flags, "human-readable"))
        row_label(&t->rows, key, "%lld ms ago", (long long)(io_wall_ms(t->io) - ms));
}

static void print_replica_row(struct tool *t, const replica *leader, const replica *node, const char *role)
{
    struct rows *r = &t->rows;
    char id[UUID_TEXT_LEN + 1];

    uuid_text(node->replica_directory_id, id);
    row_begin(r, NULL);
    row_int(r, "id", node->replica_id);
    row_str(r, "directoryId", uuid_is_zero(node->replica_directory_id) ? NULL : id);
    row_label(r, "directoryId", "%s", id);
    row_str(r, "role", role);
    row_label(r, "role", "%c%s", toupper(*role), role + 1);
    row_int(r, "logEndOffset", node->log_end_offset);
    row_label(r, "lag", "%lld", (long long)(leader->log_end_offset - node->log_end_offset));
    add_timestamp_field(t, "lastFetchTimestamp", node->last_fetch_timestamp);
    add_timestamp_field(t, "lastCaughtUpTimestamp", node->last_caught_up_timestamp);
    row_end(r);
}

static void print_quorum_row(struct tool *t, const quorum *q, bool with_table)
{
    static const struct column columns[] = {
        COLUMN("NodeId", "{id}"),
        COLUMN("DirectoryId", "{directoryId}"),
        COLUMN("LogEndOffset", "{logEndOffset}"),
        COLUMN("Lag", "{lag}"),
        COLUMN("LastFetchTimestamp", "{lastFetchTimestamp}"),
        COLUMN("LastCaughtUpTimestamp", "{lastCaughtUpTimestamp}"),
        COLUMN("Status", "{role}"),
        {0},
    };
    static const struct layout table = {.columns = columns, .padding = PAD_TABS};
    const replica *leader = find_quorum_leader(q);
    struct rows *r = &t->rows;

    row_begin(r, NULL);
    row_int(r, "leaderId", q->leader_id);
    row_int(r, "leaderEpoch", q->leader_epoch);
    row_int(r, "highWatermark", q->high_watermark);
    rows_begin(r, "nodes", with_table ? &table : NULL);
    print_replica_row(t, leader, leader, "leader");
    each (current_voter, q->current_voters)
        if (current_voter != leader)
            print_replica_row(t, leader, current_voter, "follower");
    each (observer, q->observers)
        print_replica_row(t, leader, observer, "observer");
    rows_end(r);
    row_end(r);
}

static void print_quorum_description(struct tool *t)
{
    const bool status = flag_given(&t->flags, "status");
    const bool replication = flag_given(&t->flags, "replication");
    const char *why;

    if (status == replication && rows_are_text(&t->rows)) {
        tool_usage(t, "describe needs one of --status and --replication");
        return;
    }
    if (status && flag_given(&t->flags, "human-readable")) {
        tool_usage(t, "--human-readable needs --replication");
        return;
    }
    if (!session_begin(t))
        return;
    const struct DescribeClusterResponse *cluster = cluster_describe(t); /* for its id */
    if (!cluster)
        return;
    const struct DescribeQuorumResponse *out = view_describe_quorum(t, &why);
    if (!out) {
        tool_fail(t, "the quorum can't be described: %s", why);
        return;
    }
    const quorum *q = &out->topics.v[0].partitions.v[0];
    if (!find_quorum_leader(q)) {
        tool_fail(t, "there is no active controller at the moment; try again in a second");
        return;
    }
    print_quorum_row(t, q, replication);
    if (status)
        status_print(t, out, cluster->cluster_id);
}

/* ---- add-controller ---- */

static const char *endpoints_text(struct tool *t, const struct AddRaftVoterRequest *in)
{
    const char *text = "";

    each (listener, in->listeners)
        text = arena_printf(&t->arena, "%s%s%s", text, *text ? ", " : "",
                            endpoint_text(t, listener->name, listener->host, listener->port));
    return text;
}

/* Returns the setting's value without blanks around it, or NULL if the setting is missing or empty. */
static const char *find_setting(struct tool *t, const struct properties *settings, const char *name)
{
    const struct slice value = slice_trim(SLICE(properties_get(settings, name) ?: ""));

    return value.len > 0 ? arena_str(&t->arena, value) : NULL;
}

/* Finds the listener `name` in a list such as the setting `listeners`. Returns zeros if the list lacks it. */
static struct config_endpoint find_endpoint(const char *list, struct slice name)
{
    struct config_endpoint found;

    for (struct slice rest = SLICE(list ?: ""), one; slice_cut(&rest, ',', &one);)
        if (config_parse_endpoint(slice_trim(one), &found) && found.name.len == name.len &&
            strncasecmp((const char *)found.name.p, (const char *)name.p, name.len) == 0)
            return found;
    return (struct config_endpoint){0};
}

/* Adds the controller listener `name` to the request, with the address that the node itself advertises. */
static void add_voter_listener(struct tool *t, const struct properties *settings, struct slice name,
                               struct AddRaftVoterRequest *in)
{
    const struct config_endpoint bound = find_endpoint(find_setting(t, settings, "listeners"), name);
    const struct config_endpoint advertised =
        find_endpoint(find_setting(t, settings, "advertised.listeners"), name);
    struct slice host = advertised.host.len > 0 ? advertised.host : bound.host;
    char machine[256];

    if (!bound.name.p && !advertised.name.p) {
        tool_usage(t,
                   "neither listeners nor advertised.listeners has %.*s://HOST:PORT, which "
                   "controller.listener.names asks for",
                   STR(name));
        return;
    }
    if (host.len == 0 || slice_is(host, "0.0.0.0") || slice_is(host, "::")) {
        host_full_name(t->io, machine, sizeof(machine));
        host = SLICE(machine);
    }

    struct AddRaftVoterRequest_Listener *to = &in->listeners.v[in->listeners.n++];

    to->name = arena_copy(&t->arena, name);
    for (size_t i = 0; i < name.len; i++)
        to->name.p[i] = (uint8_t)toupper(name.p[i]);
    to->host = arena_copy(&t->arena, host);
    to->port = advertised.port ?: bound.port;
}

/* Returns metadata.log.dir, or else the first log directory. */
static const char *find_metadata_dir(struct tool *t, const struct properties *settings)
{
    const char *dirs = find_setting(t, settings, "log.dirs") ?: find_setting(t, settings, "log.dir");

    dirs = dirs ?: config_default(CONFIG_BROKER, SLICE("log.dir"));
    return find_setting(t, settings, "metadata.log.dir")
               ?: arena_str(&t->arena, slice_trim(slice_of(dirs, strcspn(dirs, ","))));
}

/* Fills the request with the id, directory id and listeners of this machine's controller. As in Kafka's tool,
 * no other setting matters, so the file needn't be one with which a node could start. Returns false after
 * printing an error. */
static bool voter_describe(struct tool *t, const struct properties *settings, struct AddRaftVoterRequest *in)
{
    const char *names = find_setting(t, settings, "controller.listener.names");
    const char *id_text = find_setting(t, settings, "node.id") ?: find_setting(t, settings, "broker.id");
    const char *dir = find_metadata_dir(t, settings);
    struct log_meta meta;
    int64_t id;

    if (!strstr(find_setting(t, settings, "process.roles") ?: "", "controller"))
        tool_usage(t, "the settings aren't those of a controller: process.roles must contain controller");
    else if (!slice_int(SLICE(id_text ?: ""), 0, INT32_MAX, &id))
        tool_usage(t, "the settings need the controller's node.id, which is a number from 0 on");
    else if (!names)
        tool_usage(t, "the settings lack controller.listener.names");
    if (t->ended)
        return false;

    const enum err err = log_meta_read(t->io, dir, &meta);

    if (err) {
        tool_fail(
            t,
            "meta.properties in %s can't be read: %s. `weir storage format --no-initial-controllers` writes "
            "that file",
            dir, err_text(err));
        return false;
    }
    in->timeout_ms = TIMEOUT_MS;
    in->voter_id = (int32_t)id;
    in->voter_directory_id = meta.directory_id;
    PROTO_ARRAY_NEW(&t->arena, AddRaftVoterRequest_Listener, in->listeners, (int)strlen(names) + 1);
    in->listeners.n = 0;
    for (struct slice rest = SLICE(names), name; !t->ended && slice_cut(&rest, ',', &name);)
        if (slice_trim(name).len > 0)
            add_voter_listener(t, settings, slice_trim(name), in);
    return !t->ended;
}

static void add_controller(struct tool *t)
{
    const char *path = flag_text(&t->flags, "command-config");
    bool dry = flag_given(&t->flags, "dry-run");
    struct properties settings;
    char id[UUID_TEXT_LEN + 1];

    if (!flag_given(&t->flags, "command-config")) {
        tool_usage(t, "run add-controller on the machine of the new controller, with --command-config and "
                      "its server.properties");
        return;
    }
    if (!storage_read_node_settings(t, path, &settings) || !session_begin(t))
        return;
    struct AddRaftVoterRequest *in = session_request(t, API_AddRaftVoter);
    if (!voter_describe(t, &settings, in))
        return;
    in->cluster_id = SLICE_NULL;
    uuid_text(in->voter_directory_id, id);
    if (!dry) {
        const struct AddRaftVoterResponse *out =
            session_send(t, session_controller_route(t), API_AddRaftVoter, in);

        if (!out)
            return;
        if (out->error_code) {
            tool_fail(t, "controller %d was not added: %s", in->voter_id,
                      tool_error_text(t, out->error_code, out->error_message));
            return;
        }
    }
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "controller", in->voter_id);
    row_str(&t->rows, "directoryId", id);
    row_bool(&t->rows, "added", !dry);
    rows_printf(&t->rows, "%s controller %d with directory id %s and endpoints: %s\n",
                dry ? "DRY RUN of adding" : "Added", in->voter_id, id, endpoints_text(t, in));
    row_end(&t->rows);
}

/* ---- remove-controller ---- */

/* Sends RemoveRaftVoter. An active controller that is asked to remove itself only hands over its leadership.
 * With --bootstrap-controller, no broker repeats the request at the successor, so this function schedules a
 * retry. */
static void request_removal(struct tool *t, int id, const struct uuid *directory_id)
{
    struct RemoveRaftVoterRequest *in = session_request(t, API_RemoveRaftVoter);

    in->cluster_id = SLICE_NULL;
    in->voter_id = id;
    in->voter_directory_id = *directory_id;
    const struct RemoveRaftVoterResponse *out =
        session_send(t, session_controller_route(t), API_RemoveRaftVoter, in);
    if (out && out->error_code && !session_retry_if_leader_moved(t, out->error_code))
        tool_fail(t, "controller %d was not removed: %s", id,
                  tool_error_text(t, out->error_code, out->error_message));
}

static void remove_controller(struct tool *t)
{
    const char *directory = flag_text(&t->flags, "controller-directory-id");
    bool dry = flag_given(&t->flags, "dry-run");
    int id = (int)flag_number(&t->flags, "controller-id");
    struct uuid uuid;

    if (!flag_given(&t->flags, "controller-id") || !directory) {
        tool_usage(t, "remove-controller needs --controller-id and --controller-directory-id, which "
                      "`weir metadata-quorum describe --replication` shows");
        return;
    }
    if (id < 0 || !uuid_parse(SLICE(directory), &uuid)) {
        tool_usage(t, id < 0 ? "--controller-id must be at least 0"
                             : "--controller-directory-id must be an id of 22 characters");
        return;
    }
    if (!session_begin(t))
        return;
    if (!dry) {
        if (!screen_confirm(t, CONFIRM_AT_TERMINAL, "Controller %d will be removed from the quorum.", id))
            return;
        do
            request_removal(t, id, &uuid);
        while (session_should_repeat(t));
        if (t->ended)
            return;
    }
    row_begin(&t->rows, NULL);
    row_int(&t->rows, "controller", id);
    row_str(&t->rows, "directoryId", directory);
    row_bool(&t->rows, "removed", !dry);
    rows_printf(&t->rows, "%s KRaft controller %d with directory id %s\n",
                dry ? "DRY RUN of removing" : "Removed", id, directory);
    if (flag_given(&t->flags, "unregister") && (dry || controller_unregister(t, id))) {
        row_bool(&t->rows, "unregistered", !dry);
        rows_printf(&t->rows, "%s KRaft controller %d\n", dry ? "DRY RUN of unregistering" : "Unregistered",
                    id);
    }
    row_end(&t->rows);
}

void cmd_metadata_quorum(struct tool *t)
{
    const char *word = tool_first_argument(t);

    if (strcmp(word, "describe") == 0)
        print_quorum_description(t);
    else if (strcmp(word, "add-controller") == 0)
        add_controller(t);
    else if (strcmp(word, "remove-controller") == 0)
        remove_controller(t);
    else
        tool_usage(t, "metadata-quorum needs one of describe, add-controller and remove-controller");
}
