/* The table of routes, the rules of access, and the routes that need no worker. */
#include "sql/server/routes.h"
#include "base/text/ip.h"
#include "base/text/text.h"
#include "base/version.h"
#include "sql/server/audit.h"
#include "sql/server/commands.h"
#include "sql/server/rest.h"
#include "sql/statements/settings.h"

enum {
    CONNS_MAX = 1024,
    HEAD_MAX = 16 << 10,
    GET_BODY_MAX = 16 << 10, /* ksqlDB's Java client sends JSON with each GET. No route reads that body. */
};

#define KSQL_VERSION "0.29.0" /* ksqlDB's clients choose their requests by this version. */

#define COMMAND_PATH  "/status/{object}/{name}/{action}"
#define PROPERTY_PATH "/is_valid_property/{name}"
#define HEADERS                                                                                              \
    "Content-Security-Policy: default-src 'none'; frame-ancestors 'none'\r\nCross-Origin-Resource-Policy: "  \
    "same-origin\r\n"

static void respond_json(struct http_request *r, int status, struct bytes *text)
{
    http_respond(r, status, "application/json", bytes_slice(text));
    bytes_drop(text);
}

static void respond_error(struct http_request *r, int code, const char *message)
{
    struct bytes text = {.heap = r->arena.heap};

    sql_rest_write_error(&(struct json){.out = &text}, NULL,
                         (struct sql_rest_error){code, .message = message});
    respond_json(r, code / 100, &text);
}

static void respond_text(struct http_request *r, int status, const char *text)
{
    const struct sql_routes *routes = r->arg;

    if (status == 401)
        sql_audit_failed_login(routes->shared.refusals, routes->shared.rights, r);
    respond_error(r, status * 100, text);
}

/* ---- routes without a worker; r->state is the principal ---- */

static bool are_rights_known(const struct sql_routes *routes, struct sql_error *e)
{
    return sql_rights_are_known(routes->shared.rights, sql_cluster_monotonic_ms(routes->shared.cluster), e);
}

static void serve_health(struct http_request *r)
{
    const struct sql_routes *routes = r->arg;
    const bool kafka = routes->reaches_cluster;
    const bool metastore = routes->runs_queries && are_rights_known(routes, &(struct sql_error){0});
    const bool is_healthy = kafka && metastore;
    struct bytes text = {.heap = r->arena.heap};

    bytes_printf(
        &text,
        "{\"isHealthy\":%s,\"details\":{\"metastore\":{\"isHealthy\":%s},\"kafka\":{\"isHealthy\":%s}}}",
        is_healthy ? "true" : "false", metastore ? "true" : "false", kafka ? "true" : "false");
    respond_json(r, is_healthy ? 200 : 503, &text);
}

static void serve_info(struct http_request *r)
{
    const struct sql_routes *routes = r->arg;
    struct json j = {.out = &(struct bytes){.heap = r->arena.heap}};

    json_open(&j, NULL, '{');
    json_open(&j, "KsqlServerInfo", '{');
    json_str(&j, "version", KSQL_VERSION);
    json_str(&j, "weirVersion", WEIR_VERSION_TEXT);
    json_str(&j, "kafkaClusterId", routes->cluster_id);
    json_str(&j, "ksqlServiceId", routes->shared.engine.service_id);
    json_str(&j, "serverStatus", "RUNNING");
    json_close(&j, '}');
    json_close(&j, '}');
    respond_json(r, 200, j.out);
}

static void write_cluster_ids(struct json *j, const char *name, const struct sql_routes *routes)
{
    json_open(j, name, '{');
    json_str(j, "id", "");
    json_open(j, "scope", '{');
    json_raw(j, "path", SLICE("[]"));
    json_open(j, "clusters", '{');
    json_str(j, "kafka-cluster", routes->cluster_id);
    json_str(j, "ksql-cluster", routes->shared.engine.service_id);
    json_close(j, '}');
    json_close(j, '}');
    json_close(j, '}');
}

static void serve_metadata(struct http_request *r)
{
    struct json j = {.out = &(struct bytes){.heap = r->arena.heap}};

    json_open(&j, NULL, '{');
    json_str(&j, "version", KSQL_VERSION);
    write_cluster_ids(&j, "clusterId", r->arg);
    json_close(&j, '}');
    respond_json(r, 200, j.out);
}

static void serve_cluster_ids(struct http_request *r)
{
    struct json j = {.out = &(struct bytes){.heap = r->arena.heap}};

    write_cluster_ids(&j, NULL, r->arg);
    respond_json(r, 200, j.out);
}

static void serve_commands(struct http_request *r)
{
    const struct sql_routes *routes = r->arg;
    struct json j = {.out = &(struct bytes){.heap = r->arena.heap}};

    sql_commands_write_all(routes->shared.commands, r->state, &j);
    respond_json(r, 200, j.out);
}

static const char *command_part(struct http_request *r, const char *name)
{
    return arena_str(&r->arena, http_path_part(r, COMMAND_PATH, name));
}

static void serve_command(struct http_request *r)
{
    const struct sql_routes *routes = r->arg;
    const char *id = arena_printf(&r->arena, "%s/%s/%s", command_part(r, "{object}"),
                                  command_part(r, "{name}"), command_part(r, "{action}"));
    struct json j = {.out = &(struct bytes){.heap = r->arena.heap}};

    if (sql_commands_write_one(routes->shared.commands, r->state, id, &j))
        respond_json(r, 200, j.out);
    else
        respond_text(r, 404, "You have lately sent this server no command with that id.");
}

/* Says whether a setting exists, which ksqlDB's CLI asks before each SET. The test removes the setting from
 * an empty list, which fails only for an unknown name. */
static void serve_property_check(struct http_request *r)
{
    const char *name = arena_str(&r->arena, http_path_part(r, PROPERTY_PATH, "{name}"));
    struct sql_error e;

    if (sql_settings_put(r->arena.heap, &(struct properties){0}, name, NULL, &e))
        http_respond(r, 200, "application/json", SLICE("true"));
    else
        respond_text(r, 400, e.message);
}

/* ---- access ---- */

/* The server has no pages, so every origin is another site. Browsers send Origin with every POST. */
static bool is_from_web_page(const struct http_request *r)
{
    const struct slice site = http_header(r, "Sec-Fetch-Site");

    return http_header(r, "Origin").p || (site.p && !slice_is(site, "none"));
}

/* Guards against DNS rebinding, by which a web site points its own name at this server. With logins that is
 * harmless, because the site has no password. On loopback, only IP addresses and localhost are allowed.
 * Elsewhere, programs use names that the server can't know, and some look like browsers; so there only the
 * paths that name queries are kept from browsers. */
static bool is_allowed_host(const struct sql_routes *routes, const struct http_request *r)
{
    const struct slice host = http_host(r);
    const bool names_queries =
        slice_starts_with(r->path, "/metrics") || slice_starts_with(r->path, "/status");
    uint8_t ip[IP_BYTES];

    if (routes->logins || !host.p || ip_parse(host, ip) || slice_is_caseless(host, "localhost"))
        return true;
    return !routes->is_on_loopback && !(names_queries && http_is_from_browser(r));
}

/* Admits the request of a known caller: at once, or in its turn if it needs a worker. Each POST needs a
 * worker, so the turns limit the connections that are busy. */
static void admit_caller(struct http_request *r, const char *principal)
{
    const struct sql_routes *routes = r->arg;
    const bool is_post = strcmp(r->method, "POST") == 0;
    struct sql_error e;

    r->state = (void *)principal;
    if (is_post && routes->is_headless)
        respond_text(r, 403, "This server runs the queries of a file, and takes no statements.");
    else if (!r->route || r->route->serve != sql_workers_serve)
        http_admit(r);
    else if (!are_rights_known(routes, &e))
        respond_text(r, 503, e.message);
    else
        sql_workers_admit(routes->workers, r, principal);
}

static void admit(struct http_request *r)
{
    const struct sql_routes *routes = r->arg;

    if (is_from_web_page(r))
        respond_text(r, 403, "Web pages can't call this server.");
    else if (!is_allowed_host(routes, r))
        respond_text(r, 403, "Use the name localhost, or an IP address.");
    else if (routes->logins && !(r->route && r->route->serve == serve_health))
        sql_log_in(routes->logins, r, admit_caller);
    else
        admit_caller(r, "User:ANONYMOUS");
}

/* clang-format off */
#define JOB(body_max, ...) sql_workers_serve, body_max, &(const struct sql_handler){.run = __VA_ARGS__}

static const struct http_route table[] = {
    {"GET", "/", serve_info, GET_BODY_MAX, NULL},
    {"GET", "/info", serve_info, GET_BODY_MAX, NULL},
    {"GET", "/v1/metadata", serve_metadata, GET_BODY_MAX, NULL},
    {"GET", "/v1/metadata/id", serve_cluster_ids, GET_BODY_MAX, NULL},
    {"GET", "/healthcheck", serve_health, GET_BODY_MAX, NULL},
    {"GET", "/status", serve_commands, GET_BODY_MAX, NULL},
    {"GET", COMMAND_PATH, serve_command, GET_BODY_MAX, NULL},
    {"GET", PROPERTY_PATH, serve_property_check, GET_BODY_MAX, NULL},
    {"GET", "/metrics", JOB(GET_BODY_MAX, sql_rest_metrics, .ends_with_client = true)},
    {"POST", "/ksql", JOB(SQL_REST_BODY_MAX, sql_rest_ksql)},
    {"POST", "/query", JOB(SQL_REST_BODY_MAX, sql_rest_query, .ends_with_client = true)},
    {"POST", "/query-stream", JOB(SQL_REST_BODY_MAX, sql_rest_query_stream, .ends_with_client = true)},
    {"POST", "/inserts-stream", JOB(HTTP_STREAMED, sql_rest_inserts_stream)},
    {"POST", "/close-query", JOB(SQL_REST_BODY_MAX, sql_rest_close_query)},
    {0},
};
/* clang-format on */

struct http_options sql_routes_http_options(struct sql_routes *routes, struct pool *pool)
{
    return (struct http_options){
        .routes = table,
        .admit = admit,
        .respond_text = respond_text,
        .arg = routes,
        .headers = routes->logins ? HEADERS HTTP_LOGIN_HEADER : HEADERS,
        .not_found = "There is no such endpoint. Statements go by POST to /ksql, and queries to /query or "
                     "/query-stream.",
        .conns_max = CONNS_MAX,
        .head_max = HEAD_MAX,
        .pool = pool,
        .http2 = &http2_protocol};
}
