/* `weir report`: writes an archive for a bug report. It contains the state of the cluster and the last log
 * lines of each node that responds. A node sends those since its start. For the cluster's nodes on this
 * machine, the archive also has what their log file or the journal holds, so it works for a node that doesn't
 * respond and has the lines before a restart. */
#include "base/http_client.h"
#include "base/text/text.h"
#include "base/text/units.h"
#include "cluster/diagnosis.h"
#include "config/config.h"
#include "net/client/client_security.h"
#include "proto/schema/ApiVersions.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/DescribeQuorum.h"
#include "proto/schema/ListPartitionReassignments.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/NodeLog.h"
#include "tools/cli/commands.h"
#include "tools/cli/screen.h"
#include "tools/health/archive.h"
#include "tools/health/survey.h"
#include "tools/node/local_nodes.h"
#include <errno.h>
#include <stdio.h>
#include <time.h>

/* clang-format off */
const struct flag flags_report[] = {
    {"output", 'o', FLAG_TEXT, "FILE", NULL, NULL, "the archive to write; the default is weir-report-TIME.tar.gz"},
    {"metrics-login", 0, FLAG_BOOL, NULL, NULL, NULL, "send the password, over TLS, to metrics ports that need a login"},
    FLAGS_CLIENT,
    {0},
};
/* clang-format on */

enum { TIMEOUT_MS = 5000, LOG_BYTES = 1 << 20, OF_BROKER = 4, HTTP_S = 3, HTTP_TOTAL_S = 60 };
enum { METRICS_MAX = 64 << 20 };

struct report {
    struct tool *t;
    struct archive archive;
    struct bytes text;
    const char *cluster_id; /* NULL if unknown */
    int responses;
    int logs;              /* nodes whose log lines are in the archive */
    bool brokers, metrics; /* the archive has the brokers' files, and some broker's metrics */
};

/* Adds r->text to the archive as a file, and empties r->text for the next file. */
static void archive_text_as_file(struct report *r, const char *name)
{
    if (r->text.len == 0)
        bytes_printf(&r->text, "\n");
    archive_add(&r->archive, name, bytes_slice(&r->text));
    r->text.len = 0;
}

/* Adds the response as JSON, or the reason why there is none. */
static void response_add(struct report *r, const struct client_call *call, const char *name)
{
    if (call->err)
        bytes_printf(&r->text, "%s failed: %s\n", call->api->name, err_text(call->err));
    else
        proto_json(call->api->response, call->version, call->out, &r->text);
    r->responses += !call->err;
    archive_text_as_file(r, name);
}

/* ---- each broker ---- */

/* Adds the settings as name=value lines, without secrets. */
static void settings_add(struct report *r, const struct client_call *call, const char *name)
{
    const struct DescribeConfigsResponse *out = call->err ? NULL : call->out;
    const bool has_result = out && out->results.n == 1;
    const char *why = NULL;

    if (!out)
        why = err_text(call->err);
    else if (!has_result)
        why = err_text(E_UNKNOWN_SERVER_ERROR);
    else if (out->results.v[0].error_code)
        why = tool_error_text(r->t, out->results.v[0].error_code, out->results.v[0].error_message);
    if (why)
        bytes_printf(&r->text, "# the settings can't be read: %s\n", why);
    if (has_result)
        each (c, out->results.v[0].configs) {
            struct slice value =
                c->is_sensitive ? SLICE("(hidden)") : config_value_for_log(CONFIG_BROKER, c->name, c->value);

            bytes_printf(&r->text, "%.*s=%.*s\n", STR(c->name), STR(value));
        }
    archive_text_as_file(r, name);
}

/* Returns a setting's value from a broker's DescribeConfigs response, or "" if the response lacks the
 * setting. */
static char *setting_value(const struct client_call *settings, const char *name, struct arena *a)
{
    const struct DescribeConfigsResponse *out = settings->err ? NULL : settings->out;

    if (out && out->results.n == 1)
        each (config, out->results.v[0].configs)
            if (slice_is(config->name, name))
                return arena_str(a, config->value);
    return "";
}

/* Gives the request for metrics this command's TLS settings, and with --metrics-login also its password. The
 * password leaves only over TLS, and so only to a server that this command's own settings trust. With SCRAM,
 * a broker would otherwise never learn the password, so the user must ask for that by the flag. */
static void use_own_credentials(struct tool *t, const char *protocol, struct http_call *call)
{
    const struct tls_context *tls = client_security_tls(t->options.security);
    const struct sasl_login *login = client_security_login(t->options.security);

    if (!tls)
        return;
    tls_context_export(tls, &t->arena, &call->tls);
    if (login && !login->by_token && flag_given(&t->flags, "metrics-login") &&
        strcmp(protocol, "SASL_SSL") == 0) {
        call->user = login->user;
        call->password = login->password;
    }
}

/* Adds the metrics that the broker serves at metrics.listener (HOST:PORT). An empty or wildcard host means
 * the broker's advertised host. */
static void metrics_add(struct report *r, const struct view_broker *b, const struct client_call *settings,
                        const char *name)
{
    struct arena *a = &r->t->arena;
    const char *protocol = setting_value(settings, "metrics.security.protocol", a);
    char *host = setting_value(settings, "metrics.listener", a);
    char *colon = strrchr(host, ':');
    struct http_call call = {
        .timeout_ms = HTTP_S * 1000, .total_ms = HTTP_TOTAL_S * 1000, .body_max = METRICS_MAX};

    if (!colon)
        return;
    *colon = 0;
    if (!*host || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "[::]") == 0)
        host = arena_printf(a, memchr(b->host.p, ':', b->host.len) ? "[%.*s]" : "%.*s", STR(b->host));
    call.url =
        arena_printf(a, "%s://%s:%s/metrics", strstr(protocol, "SSL") ? "https" : "http", host, colon + 1);
    use_own_credentials(r->t, protocol, &call);

    const bool has_responded = http_call(r->t->io, &call, &r->text);
    if (!has_responded) {
        r->text.len = 0;
        bytes_printf(&r->text, "The metrics can't be read: %s\n", call.why);
    }
    r->metrics |= has_responded && call.status == 200;
    archive_text_as_file(r, name); /* the body of a refusal has its reason */
}

/* Adds the node's newest log lines, or the reason why they are missing. */
static void log_add(struct report *r, const struct client_call *call, const char *name)
{
    const struct NodeLogResponse *out = call->err ? NULL : call->out;

    if (call->err == E_UNSUPPORTED_VERSION)
        bytes_printf(&r->text, "This node runs Apache Kafka, which doesn't send its log lines.\n");
    else if (call->err)
        bytes_printf(&r->text, "The log lines can't be read: %s\n", err_text(call->err));
    else if (out->error_code)
        bytes_printf(&r->text, "The log lines can't be read without the permission ALTER on the cluster.\n");
    else
        bytes_add(&r->text, out->lines.p, out->lines.len);
    r->logs += out && !out->error_code;
    archive_text_as_file(r, name);
}

/* Adds each running broker's versions, settings, log directories, metrics and log lines. */
static void add_broker_files(struct report *r, const struct view *v)
{
    struct tool *t = r->t;
    struct arena *a = session_arena(t);
    struct broker_calls {
        struct client_call *versions, *settings, *dirs, *log;
    };
    struct broker_calls *calls = arena_array(a, struct broker_calls, v->n_brokers + 1);

    for (int i = 0; i < v->n_brokers; i++) {
        struct client_route to = client_node(v->brokers[i].id);
        struct ApiVersionsRequest *versions = session_request(t, API_ApiVersions);
        struct DescribeConfigsRequest *settings = session_request(t, API_DescribeConfigs);
        struct DescribeLogDirsRequest *dirs = session_request(t, API_DescribeLogDirs);

        if (v->brokers[i].fenced)
            continue;
        versions->client_software_name = SLICE("weir-tools");
        versions->client_software_version = SLICE(WEIR_VERSION_TEXT);
        PROTO_ARRAY_NEW(a, DescribeConfigsRequest_DescribeConfigsResource, settings->resources, 1);
        settings->resources.v[0].resource_type = OF_BROKER;
        settings->resources.v[0].resource_name = SLICE(arena_printf(a, "%d", v->brokers[i].id));
        settings->resources.v[0].configuration_keys.n = -1;
        dirs->topics.n = -1;
        calls[i].versions = session_queue_call(t, to, API_ApiVersions, versions);
        calls[i].settings = session_queue_call(t, to, API_DescribeConfigs, settings);
        calls[i].dirs = session_queue_call(t, to, API_DescribeLogDirs, dirs);
        calls[i].log = session_queue_call(t, to, API_NodeLog, session_request(t, API_NodeLog));
    }
    session_wait(t);
    for (int i = 0; i < v->n_brokers; i++) {
        int id = v->brokers[i].id;

        if (!calls[i].versions)
            continue;
        response_add(r, calls[i].versions, arena_printf(a, "report/broker-%d/versions.json", id));
        settings_add(r, calls[i].settings, arena_printf(a, "report/broker-%d/settings.properties", id));
        response_add(r, calls[i].dirs, arena_printf(a, "report/broker-%d/log-dirs.json", id));
        metrics_add(r, &v->brokers[i], calls[i].settings,
                    arena_printf(a, "report/broker-%d/metrics.txt", id));
        log_add(r, calls[i].log, arena_printf(a, "report/broker-%d/log.txt", id));
    }
}

/* Adds the log lines of the controllers that aren't brokers. */
static void add_controller_logs(struct report *r, const struct view *v,
                                const struct DescribeQuorumResponse *q)
{
    struct tool *t = r->t;
    struct arena *a = session_arena(t);
    struct client_call **calls = arena_array(a, struct client_call *, q->nodes.n + 1);

    for (int i = 0; i < q->nodes.n; i++) {
        const struct DescribeQuorumResponse_Node *node = &q->nodes.v[i];

        if (view_broker(v, node->node_id) || node->listeners.n == 0)
            continue;
        session_set_node_address(t, node->node_id, node->listeners.v[0].host, node->listeners.v[0].port);
        calls[i] =
            session_queue_call(t, client_node(node->node_id), API_NodeLog, session_request(t, API_NodeLog));
    }
    session_wait(t);
    for (int i = 0; i < q->nodes.n; i++)
        if (calls[i])
            log_add(r, calls[i], arena_printf(a, "report/controller-%d/log.txt", q->nodes.v[i].node_id));
}

/* ---- the cluster ---- */

/* Adds the responses about the whole cluster. If any broker responds, the diagnosis of `weir status` and the
 * files of each node follow. */
static void add_cluster_files(struct report *r)
{
    enum { METADATA = 1 };
    static const struct {
        int16_t api;
        const char *name;
    } requests[] = {{API_DescribeCluster, "report/cluster.json"},
                    [METADATA] = {API_Metadata, "report/topics.json"},
                    {API_ListPartitionReassignments, "report/reassignments.json"},
                    {API_ListGroups, "report/groups.json"},
                    {API_ListTransactions, "report/transactions.json"}};
    struct client_call *calls[sizeof(requests) / sizeof(requests[0])];
    struct tool *t = r->t;
    struct view v;

    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
        void *in = session_request(t, requests[i].api);

        if (requests[i].api == API_Metadata)
            ((struct MetadataRequest *)in)->topics.n = -1;
        if (requests[i].api == API_ListPartitionReassignments)
            ((struct ListPartitionReassignmentsRequest *)in)->topics.n = -1;
        calls[i] = session_queue_call(t, client_any(), requests[i].api, in);
    }
    session_wait(t);
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++)
        response_add(r, calls[i], requests[i].name);
    if (r->responses == 0)
        tool_warn(t, "weir: %s", tool_call_error_text(t, calls[METADATA]));
    const struct MetadataResponse *metadata = calls[METADATA]->err ? NULL : calls[METADATA]->out;
    if (metadata && metadata->cluster_id.len)
        r->cluster_id = arena_str(&t->arena, metadata->cluster_id);
    if (r->responses == 0 || !survey_cluster(t, &v))
        return;
    const struct DescribeQuorumResponse *q = view_describe_quorum(t, NULL);
    const struct diagnosis d = diagnose(session_arena(t), &v, "");
    each (f, d) {
        bytes_printf(&r->text, "%s: %s\n", verdict_name(f->level), f->what);
        each (effect, f->effects)
            bytes_printf(&r->text, "  - %s\n", effect->what);
    }
    archive_text_as_file(r, "report/status.txt");
    if (q)
        proto_json(proto_api(API_DescribeQuorum)->response, 2, q, &r->text);
    archive_text_as_file(r, "report/quorum.json");
    r->brokers = true;
    add_broker_files(r, &v);
    if (q)
        add_controller_logs(r, &v, q);
}

static bool belongs_to_cluster(const struct report *r, const struct local_node *node)
{
    if (!node->cluster_id) /* the node's cluster hasn't formed yet */
        return local_node_listens_at(r->t, node, r->t->options.bootstrap);
    return r->cluster_id && strcmp(node->cluster_id, r->cluster_id) == 0;
}

/* Adds the log files of the cluster's nodes on this machine. If no broker has told the cluster's id, the
 * cluster is that of the local node which listens at a bootstrap address. */
static void add_local_logs(struct report *r)
{
    struct tool *t = r->t;
    const struct local_node *first = local_nodes_find(t);

    for (const struct local_node *node = first; node && !r->cluster_id; node = node->next)
        if (local_node_listens_at(t, node, t->options.bootstrap))
            r->cluster_id = node->cluster_id;
    for (const struct local_node *node = first; node; node = node->next) {
        if (!belongs_to_cluster(r, node))
            continue;
        local_node_read_log(t, node, LOG_BYTES, &r->text);
        archive_text_as_file(r,
                             arena_printf(&t->arena, "report/log-of-node-%.20s-%d.txt", node->id, node->pid));
        r->logs++;
    }
}

static const char *output_path(struct tool *t)
{
    const char *path = flag_text(&t->flags, "output");
    time_t now = (time_t)(io_wall_ms(t->io) / 1000);
    struct tm tm;
    char name[64];

    if (path)
        return path;
    gmtime_r(&now, &tm);
    strftime(name, sizeof(name), "weir-report-%Y%m%d-%H%M%S.tar.gz", &tm);
    return arena_str(&t->arena, SLICE(name));
}

/* Describes the archive's contents for the final message. */
static const char *contents_summary(const struct report *r)
{
    if (!r->brokers)
        return "only log lines, and the reasons why no broker responded";
    return arena_printf(&r->t->arena, "versions, settings without secrets, topics%s%s",
                        r->metrics ? ", metrics" : "",
                        r->logs ? " and log lines" : ", but no log lines, because no node sent them");
}

static void result_print(const struct report *r, const char *path, size_t bytes)
{
    struct tool *t = r->t;

    row_begin(&t->rows, NULL);
    row_str(&t->rows, "file", path);
    row_int(&t->rows, "bytes", (int64_t)bytes);
    rows_printf(&t->rows,
                "%s (%s) contains %s. It has the names of topics, groups and hosts, so look at it before you "
                "send it to anybody.\n",
                path, text_of_bytes(&t->arena, (int64_t)bytes), contents_summary(r));
    row_end(&t->rows);
}

static void write_archive_file(struct report *r)
{
    struct tool *t = r->t;
    const char *path = output_path(t);
    struct bytes gzip;

    bytes_init(&gzip, t->heap);
    archive_finish(&r->archive, &gzip);
    FILE *f = tool_file_create(path);
    bool ok = f && fwrite(gzip.p, 1, gzip.len, f) == gzip.len;
    int error = errno;
    if (f && fclose(f) != 0)
        ok = false;
    if (!ok)
        tool_fail(t, "%s can't be written: %s; --output names another place", path, strerror(error));
    else
        result_print(r, path, gzip.len);
    bytes_drop(&gzip);
}

void cmd_report(struct tool *t)
{
    struct report r = {.t = t};

    t->timeout_ms = TIMEOUT_MS;
    if (!session_begin(t))
        return;
    archive_init(&r.archive, t->heap, io_wall_ms(t->io) / 1000);
    bytes_init(&r.text, t->heap);
    bytes_printf(&r.text, "weir %s (as Kafka %s)\nasked: %s\n", WEIR_VERSION_TEXT, KAFKA_VERSION_TEXT,
                 t->options.bootstrap);
    archive_text_as_file(&r, "report/tool.txt");
    add_cluster_files(&r);
    add_local_logs(&r);
    if (r.responses == 0 && r.logs == 0)
        tool_fail(t,
                  "there is nothing to report: no broker responds at %s, and no node on this machine listens "
                  "there; if one does, run this as its user",
                  t->options.bootstrap);
    else
        write_archive_file(&r);
    bytes_drop(&r.text);
    archive_drop(&r.archive);
}
