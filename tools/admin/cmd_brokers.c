/* `weir log-dirs` and `weir api-versions`: commands that query each broker. */
#include "base/text/units.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/Metadata.h"
#include "tools/admin/cmd_cluster.h"
#include "tools/admin/stray_dirs.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/client/session.h"

/* clang-format off */
const struct flag flags_log_dirs[] = {
    {"describe", 0, FLAG_BOOL, NULL, NULL, NULL, "show the log directories; needed for compatibility"},
    {"broker-list", 0, FLAG_TEXT, "0,1,...", "", NULL, "only these brokers"},
    {"topic-list", 0, FLAG_TEXT, "T1,T2,...", "", NULL, "only partitions of these topics"},
    {"strays", 0, FLAG_BOOL, NULL, NULL, NULL, "instead show the directories of old partitions, whose names end in -stray, and why each is still there"},
    {"remove", 0, FLAG_BOOL, NULL, NULL, NULL, "with --strays: remove the directories that are shown"},
    FLAG_DRY_RUN,
    FLAG_YES,
    FLAGS_CLIENT,
    {0},
};
const struct flag flags_api_versions[] = {FLAGS_CLIENT, {0}};
/* clang-format on */

enum { OWN_API_KEYS = 0x7000 }; /* API keys from this one on are weir's own, not Kafka's */

typedef struct DescribeLogDirsResponse_DescribeLogDirsResult described_dir;

struct broker {
    const struct MetadataResponse_MetadataResponseBroker *node;
    struct client_call *call;
};
typedef VECTOR(struct broker) broker_list;

/* Begins the session, and finds the running brokers with these ids, or all if n_ids is 0. Returns false after
 * printing an error. */
static bool brokers_find(struct tool *t, const int32_t *ids, int n_ids, broker_list *out)
{
    if (!session_begin(t))
        return false;
    const struct MetadataResponse *m = session_list_brokers(t);
    if (!m)
        return false;
    each (broker, m->brokers) {
        bool wanted = n_ids == 0;

        for (int k = 0; k < n_ids; k++)
            wanted |= ids[k] == broker->node_id;
        if (wanted)
            vector_add(&t->arena, out)->node = broker;
    }
    for (int k = 0; k < n_ids && !t->ended; k++) {
        bool found = false;

        each (broker, *out)
            found |= broker->node->node_id == ids[k];
        if (!found)
            tool_fail(t, "there is no broker %d", ids[k]);
    }
    return !t->ended;
}

/* Sends the same request to each broker, and waits for all responses. */
static void send_to_each_broker(struct tool *t, const broker_list *brokers, int16_t api_key, const void *in)
{
    each (broker, *brokers)
        broker->call = session_queue_call(t, client_node(broker->node->node_id), api_key, in);
    session_wait(t);
}

/* ---- log-dirs ---- */

/* Adds a row for each replica in the directory, and returns their number. */
static int add_replica_rows(struct tool *t, struct rows *r, int32_t broker, const described_dir *dir,
                            const struct properties *topics)
{
    int n = 0;

    each (topic, dir->topics) {
        if (!names_select(topics, topic->name))
            continue;
        each (p, topic->partitions) {
            n++;
            row_begin(r, NULL);
            row_label(r, "broker", "%d", broker);
            row_str(r, "partition", arena_printf(&t->arena, "%.*s-%d", STR(topic->name), p->partition_index));
            row_int(r, "size", p->partition_size);
            row_label(r, "size", "%s", text_of_bytes(&t->arena, p->partition_size));
            row_int(r, "offsetLag", p->offset_lag);
            row_bool(r, "isFuture", p->is_future_key);
            row_label(r, "directory", "%.*s%s", STR(dir->log_dir), p->is_future_key ? " (moving to it)" : "");
            row_end(r);
        }
    }
    return n;
}

/* Returns the broker's response, or NULL if there is none. Either that or an error in the response fails the
 * command. */
static const struct DescribeLogDirsResponse *log_dirs_response(struct tool *t, const struct broker *b)
{
    const struct DescribeLogDirsResponse *out = tool_response_or_fail(t, b->call);

    if (out && out->error_code)
        tool_fail(t, "broker %d: %s", b->node->node_id, tool_error_text(t, out->error_code, SLICE_NULL));
    return out;
}

/* Prints one table of all replicas, for a terminal. A directory without replicas has a row of its own. */
static void print_dirs_table(struct tool *t, const broker_list *brokers, const struct properties *topics)
{
    static const struct column columns[] = {
        COLUMN("BROKER", "{broker}"),   COLUMN("PARTITION", "{partition|-}"), COLUMN("SIZE", "{size|-}"),
        COLUMN("LAG", "{offsetLag|-}"), COLUMN("DIRECTORY", "{directory}"),   {0},
    };
    static const struct layout layout = {.columns = columns};
    struct rows *r = &t->rows;

    rows_begin(r, NULL, &layout);
    each (b, *brokers) {
        const struct DescribeLogDirsResponse *out = log_dirs_response(t, b);

        if (!out)
            continue;
        each (dir, out->results) {
            if (add_replica_rows(t, r, b->node->node_id, dir, topics))
                continue;
            row_begin(r, NULL);
            row_int(r, "broker", b->node->node_id);
            row_str(r, "partition", NULL);
            row_str(r, "size", NULL);
            row_str(r, "offsetLag", NULL);
            if (dir->error_code)
                row_label(r, "directory", "%.*s: %s", STR(dir->log_dir),
                          tool_error_text(t, dir->error_code, SLICE_NULL));
            else
                row_label(r, "directory", "%.*s", STR(dir->log_dir));
            row_end(r);
        }
    }
    rows_end(r);
}

/* Prints the log directories as JSON, which Kafka's tool does even without a flag. */
static void dirs_print_json(struct tool *t, const broker_list *brokers, const struct properties *topics)
{
    struct rows json;
    struct rows *r = &json;

    rows_init(r, &t->out, ROWS_JSON, 0);
    row_begin(r, NULL);
    rows_begin(r, "brokers", NULL);
    each (b, *brokers) {
        const struct DescribeLogDirsResponse *out = log_dirs_response(t, b);

        row_begin(r, NULL);
        row_int(r, "broker", b->node->node_id);
        rows_begin(r, "logDirs", NULL);
        for (int k = 0; out && k < out->results.n; k++) {
            const described_dir *dir = &out->results.v[k];

            row_begin(r, NULL);
            rows_begin(r, "partitions", NULL);
            add_replica_rows(t, r, b->node->node_id, dir, topics);
            rows_end(r);
            row_str(r, "error", dir->error_code ? tool_error_text(t, dir->error_code, SLICE_NULL) : NULL);
            row_text(r, "logDir", dir->log_dir);
            row_end(r);
        }
        rows_end(r);
        row_end(r);
    }
    rows_end(r);
    row_int(r, "version", 1);
    row_end(r);
    rows_drop(r);
}

void cmd_log_dirs(struct tool *t)
{
    const char *list = flag_text(&t->flags, "broker-list");
    struct properties topics;
    broker_list brokers = {0};
    int32_t *ids = NULL, n_ids = 0;

    properties_parse_names(&t->arena, flag_text(&t->flags, "topic-list"), &topics);
    if (*list && !ids_parse(&t->arena, list, ',', &ids, &n_ids))
        tool_usage(t, "--broker-list takes numbers separated by commas, not \"%s\"", list);
    else if (flag_given(&t->flags, "remove") && !flag_given(&t->flags, "strays"))
        tool_usage(t, "--remove is only for --strays");
    if (t->ended || !brokers_find(t, ids, n_ids, &brokers))
        return;
    if (flag_given(&t->flags, "strays")) {
        ids = arena_array(&t->arena, *ids, brokers.n);
        for (int i = 0; i < brokers.n; i++)
            ids[i] = brokers.v[i].node->node_id;
        stray_dirs_run(t, ids, brokers.n, &topics);
        return;
    }
    struct DescribeLogDirsRequest *in = session_request(t, API_DescribeLogDirs);
    in->topics.n = -1;
    send_to_each_broker(t, &brokers, API_DescribeLogDirs, in);
    if (screen_is_terminal(t)) {
        print_dirs_table(t, &brokers, &topics);
        return;
    }
    rows_printf(&t->rows, "Querying brokers for log directories information\n"
                          "Received log directory information from brokers ");
    for (int i = 0; i < brokers.n; i++)
        rows_printf(&t->rows, "%s%d", i ? "," : "", brokers.v[i].node->node_id);
    rows_printf(&t->rows, "\n");
    dirs_print_json(t, &brokers, &topics);
}

/* ---- api-versions ---- */

static const struct ApiVersionsResponse_ApiVersion *find_api_versions(const struct ApiVersionsResponse *out,
                                                                      int16_t key)
{
    each (api_key, out->api_keys)
        if (api_key->api_key == key)
            return api_key;
    return NULL;
}

/* Returns the highest version that both the broker and this tool support, or -1 if there is none. */
static int16_t usable_version(const struct proto_api *api, const struct ApiVersionsResponse_ApiVersion *v)
{
    const int16_t highest = min(api->stable_max, v->max_version);
    const int16_t lowest = max(api->version_min, v->min_version);

    return highest < lowest ? -1 : highest;
}

/* Prints the versions of one API in Kafka's words. `v` is NULL if the broker lacks the API, and `api` is NULL
 * if this tool doesn't know it. */
static void versions_print(struct rows *r, const struct proto_api *api,
                           const struct ApiVersionsResponse_ApiVersion *v)
{
    if (!v) {
        rows_printf(r, "UNSUPPORTED");
        return;
    }
    if (v->min_version == v->max_version)
        rows_printf(r, "%d", v->min_version);
    else
        rows_printf(r, "%d to %d", v->min_version, v->max_version);
    if (api && usable_version(api, v) >= 0)
        rows_printf(r, " [usable: %d]", usable_version(api, v));
    else if (api)
        rows_printf(r, " [unusable: node too %s]", v->min_version > api->stable_max ? "new" : "old");
}

/* Prints a broker's API versions. The text output also lists Kafka's APIs that the broker doesn't support. */
static void print_broker_api_versions(struct rows *r, const struct broker *b,
                                      const struct ApiVersionsResponse *out)
{
    const char *comma = "";

    row_begin(r, NULL);
    row_int(r, "broker", b->node->node_id);
    row_text(r, "host", b->node->host);
    row_int(r, "port", b->node->port);
    struct slice rack = b->node->rack.p ? b->node->rack : SLICE("null");
    row_label(r, "rack", "%.*s", STR(rack));
    row_print(r, "{host}:{port} (id: {broker} rack: {rack} isFenced: false) -> (");
    rows_begin(r, "apis", NULL);
    for (int key = 0; key <= INT16_MAX; key++) {
        const struct proto_api *api = proto_api((int16_t)key);
        const struct ApiVersionsResponse_ApiVersion *v = find_api_versions(out, (int16_t)key);

        const bool is_kafka_broker_api = api && (api->listeners & PROTO_ON_BROKER) && key < OWN_API_KEYS;
        if (!v && !is_kafka_broker_api)
            continue;
        rows_printf(r, "%s\n\t%s(%d): ", comma, api ? api->name : "UNKNOWN", key);
        versions_print(r, api, v);
        comma = ",";
        if (!v)
            continue;
        row_begin(r, NULL);
        row_str(r, "name", api ? api->name : NULL);
        row_int(r, "key", key);
        row_int(r, "min", v->min_version);
        row_int(r, "max", v->max_version);
        row_end(r);
    }
    rows_end(r);
    row_print(r, "\n)\n");
    row_end(r);
}

static void api_versions_print(struct tool *t, const broker_list *brokers)
{
    struct ApiVersionsRequest *in = session_request(t, API_ApiVersions);
    in->client_software_name = SLICE("weir-tools");
    in->client_software_version = SLICE(WEIR_VERSION_TEXT);
    send_to_each_broker(t, brokers, API_ApiVersions, in);
    rows_begin(&t->rows, NULL, NULL);
    each (broker, *brokers) {
        const struct ApiVersionsResponse *out = tool_response_or_fail(t, broker->call);

        if (out)
            print_broker_api_versions(&t->rows, broker, out);
    }
    rows_end(&t->rows);
}

void nodes_print_api_versions(struct tool *t, const struct MetadataResponse_MetadataResponseBroker *nodes,
                              int n)
{
    broker_list list = {0};

    for (int i = 0; i < n; i++)
        vector_add(&t->arena, &list)->node = &nodes[i];
    api_versions_print(t, &list);
}

void cmd_api_versions(struct tool *t)
{
    broker_list brokers = {0};

    if (brokers_find(t, NULL, 0, &brokers))
        api_versions_print(t, &brokers);
}
