/* Starts and stops the parts of a SQL server, and reads the cluster's ACLs, by which those parts decide what
 * each caller may do. */
#include "tools/console/sql_serving.h"
#include "base/call.h"
#include "base/check.h"
#include "base/crypto/crypto.h"
#include "base/reason.h"
#include "base/system/threads.h"
#include "base/text/text.h"
#include "config/providers.h"
#include "metadata/acl.h"
#include "metadata/image.h"
#include "net/client/client_security.h"
#include "net/client_log.h"
#include "net/key_file.h"
#include "proto/schema/DescribeAcls.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/Metadata.h"
#include "sql/common/report.h"
#include "sql/server/commands.h"
#include "sql/server/routes.h"
#include "sql/service/service.h"
#include "tools/cli/connect_advice.h"
#include "tools/cli/settings.h"
#include "tools/client/session.h"
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

enum { TICK_MS = 100, RULES_MS = 1000, RETURN_MEMORY_MS = 10000 };

struct server {
    struct tool *tool;
    const struct sql_server_options *options;
    struct sql_routes routes;
    struct client_log refusals;
    struct addr at;
    struct tls_context *tls;
    struct properties tls_settings; /* as in the file, with references such as ${dir:…} */
    struct config_world tls_world;
    uint8_t tls_digest[DIGEST_MAX]; /* of all that tls_settings names, as it was last read */
    char rules_broker[272];         /* the address of the broker that was last asked for the ACLs */
    struct http *http;
    enum err listen_err;
    struct msg msg;
    struct system_semaphore loop_done;
};

static int64_t now_ms(const struct server *s)
{
    return sql_cluster_monotonic_ms(s->options->cluster);
}

/* ---- the rules of access ---- */

static const void *send_request(struct tool *t, struct client_route route, int16_t api, const void *in,
                                struct sql_error *e)
{
    const struct client_call *call = session_try(t, route, api, in);

    if (!call->err)
        return call->out;
    sql_fail(e, "%s",
             call->connect_error ? connect_advice(session_arena(t), call->connect_error, false)
                                 : "the cluster doesn't respond");
    e->retriable = !call->connect_error || !connect_problem_is_lasting(call->connect_error->problem);
    return NULL;
}

static bool fail_to_read_rules(struct sql_error *e, int code)
{
    return sql_fail(
        e,
        "the server can't learn its callers' rights (Kafka's error %d). Its user needs `weir acls --add "
        "--allow-principal SERVER --cluster --operation Describe --operation DescribeConfigs`",
        code);
}

/* Copies one of the two broker settings that affect access into `rules`. A setting without a value isn't set,
 * unless the broker hides it as sensitive; then its value is unknown. */
static void apply_setting(struct arena *a,
                          const struct DescribeConfigsResponse_DescribeConfigsResourceResult *c,
                          struct sql_access_rules *rules)
{
    if (slice_is(c->name, "super.users"))
        rules->super_users = arena_str(a, c->value);
    if (!slice_is(c->name, "allow.everyone.if.no.acl.found"))
        return;
    if (c->is_sensitive)
        rules->without_acl = SQL_NO_ACL_UNKNOWN;
    else
        rules->without_acl = slice_is_true(c->value) ? SQL_NO_ACL_ALLOWS : SQL_NO_ACL_DENIES;
}

static bool read_settings(struct tool *t, int32_t broker, struct sql_access_rules *rules, struct sql_error *e)
{
    struct arena *a = session_arena(t);
    struct slice names[] = {SLICE("super.users"), SLICE("allow.everyone.if.no.acl.found")};
    struct DescribeConfigsRequest_DescribeConfigsResource resource = {
        CONFIG_BROKER, SLICE(arena_printf(a, "%d", broker)), {names, 2}};
    const struct DescribeConfigsRequest in = {.resources = {&resource, 1}};
    const struct DescribeConfigsResponse *out =
        send_request(t, client_node(broker), API_DescribeConfigs, &in, e);

    if (!out)
        return false;
    if (out->results.n != 1 || out->results.v[0].error_code)
        return fail_to_read_rules(e, out->results.n == 1 ? out->results.v[0].error_code : -1);
    each (config, out->results.v[0].configs)
        apply_setting(a, config, rules);
    return true;
}

static void note_rules_broker(struct server *s, const struct MetadataResponse *cluster)
{
    each (broker, cluster->brokers)
        if (broker->node_id == cluster->controller_id)
            snprintf(s->rules_broker, sizeof(s->rules_broker), "[%.*s]:%d", STR(broker->host), broker->port);
}

/* Reads the cluster's ACLs and the settings that go with them. rules->acls is NULL if the cluster has no
 * authorizer. The requests go to the broker that the cluster names for admin requests, which is alive and has
 * current metadata. */
static bool read_rules(struct server *s, struct sql_access_rules *rules, struct sql_error *e)
{
    struct tool *t = s->tool;
    const struct DescribeAclsRequest all = {.resource_type_filter = RES_ANY,
                                            .pattern_type_filter = ACL_ANY_PATTERN,
                                            .operation = OP_ANY,
                                            .permission_type = ACL_ANY_PERMISSION};
    const struct MetadataResponse *cluster =
        send_request(t, client_any(), API_Metadata, &(struct MetadataRequest){0}, e);

    s->routes.reaches_cluster = cluster != NULL;
    if (!cluster)
        return false;
    note_rules_broker(s, cluster);
    rules->acls = send_request(t, client_node(cluster->controller_id), API_DescribeAcls, &all, e);
    if (!rules->acls)
        return false;
    if (!s->routes.cluster_id)
        s->routes.cluster_id = arena_str(&t->arena, cluster->cluster_id);
    if (rules->acls->error_code == err_wire(E_SECURITY_DISABLED)) {
        rules->acls = NULL;
        return true;
    }
    if (rules->acls->error_code)
        return fail_to_read_rules(e, rules->acls->error_code);
    return read_settings(t, cluster->controller_id, rules, e);
}

static bool update_rights(struct server *s, struct sql_error *e)
{
    struct sql_access_rules rules = {0};
    const int64_t began_ms = now_ms(s);
    const bool ok =
        read_rules(s, &rules, e) && sql_rights_update(s->routes.shared.rights, &rules, began_ms, e);

    session_reset_arena(s->tool);
    return ok;
}

/* Returns true if the query's creator may still write its sink and read its inputs. A query without a creator
 * needs no rights, because it was stored by someone who may write the catalog itself. If the ACLs are
 * unknown, any query pauses, as if a right were missing. */
static bool check_creator(void *server, const struct sql_definition *d, struct sql_error *e)
{
    const struct server *s = server;
    struct sql_rights *rights = s->routes.shared.rights;
    const struct sql_identity who = {d->creator, d->creator_host};
    bool ok;

    if (d->creator)
        ok = sql_rights_check(rights, who, SQL_RIGHT_WRITE, d->sink->topic, now_ms(s), e);
    else
        ok = sql_rights_are_known(rights, now_ms(s), e);
    for (int i = 0; ok && d->creator && i < d->inputs.n; i++)
        ok = sql_rights_check(rights, who, SQL_RIGHT_READ, d->inputs.v[i]->topic, now_ms(s), e);
    e->retriable = false;
    return ok;
}

static void renew_certificates(struct server *s);
static void run_on_loop(struct server *s, msg_fn run);
static void choose_login_broker(struct msg *msg);

/* The main thread's work until the server stops: keeps the ACLs and certificates up to date, and frees
 * memory. If reading the ACLs takes long, they are read less often, so that this takes about a tenth of the
 * time. */
static void watch_cluster(struct server *s, const struct sql_service *service)
{
    struct sql_error logged = {0};
    int64_t memory_due_ms = 0;

    for (int64_t due_ms = 0; sql_cluster_sleep_until(s->options->cluster, now_ms(s) + TICK_MS);) {
        const int64_t began_ms = now_ms(s);
        struct sql_error e = {0};

        s->routes.runs_queries = sql_service_is_healthy(service);
        if (began_ms >= memory_due_ms) { /* otherwise malloc keeps the memory of finished queries */
            io_return_free_memory();
            memory_due_ms = began_ms + RETURN_MEMORY_MS;
        }
        if (began_ms < due_ms)
            continue;
        renew_certificates(s);

        const bool ok = update_rights(s, &e);

        if (ok)
            run_on_loop(s, choose_login_broker);
        if (strcmp(e.message, logged.message) != 0)
            s->options->log(NULL, ok ? "the cluster and its ACLs are in order again" : e.message);
        logged = e;
        due_ms = began_ms + RULES_MS + (ok ? min(10 * (now_ms(s) - began_ms), SQL_RIGHTS_MAX_AGE_MS / 3) : 0);
    }
}

/* ---- idle producers ---- */

static void *close_expired_producers(void *cluster)
{
    while (sql_cluster_sleep_until(cluster, sql_cluster_monotonic_ms(cluster) + TICK_MS))
        sql_cluster_expire_producer(cluster);
    return NULL;
}

/* Runs watch_cluster(), while another thread closes the expired producers. Closing a producer waits for the
 * producer's threads, and one of these may be waiting for a name server. If the main thread waited that long,
 * its copy of the ACLs would become too old, and the server would refuse all callers. */
static void watch_cluster_and_producers(struct server *s, const struct sql_service *service)
{
    struct sql_cluster *fork = sql_cluster_fork(s->options->cluster);
    sigset_t all, before;
    pthread_t closer;

    /* The new thread inherits the mask, so signals go only to the process's other threads. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = system_start_thread(&closer, close_expired_producers, fork);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (error) {
        tool_fail(s->tool, "can't start a thread that closes idle producers: %s", strerror(error));
    } else {
        watch_cluster(s, service);
        sql_cluster_set_interrupted(fork, true);
        pthread_join(closer, NULL);
    }
    sql_cluster_close_fork(fork);
}

/* ---- the NET loop ---- */

static void wake_main_thread(struct msg *msg)
{
    system_semaphore_post(&container_of(msg, struct server, msg)->loop_done);
}

/* The broker that has just sent the ACLs is alive, and knows the current passwords too. */
static void choose_login_broker(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, msg);

    if (s->routes.logins)
        sql_logins_choose_broker(s->routes.logins, s->rules_broker);
    wake_main_thread(msg);
}

static void start_listening(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, msg);

    s->listen_err = http_listen(s->http, &s->at);
    wake_main_thread(msg);
}

static void flush_refusals(struct msg *msg)
{
    client_log_flush(&container_of(msg, struct server, msg)->refusals);
    wake_main_thread(msg);
}

static void stop_serving(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, msg);
    struct call_group *parts =
        call_group_new(s->tool->heap, s->tool->net, call_begin(s->tool->net, msg, flush_refusals));

    http_stop(s->http, call_group_add(parts, NULL));
    sql_workers_stop(s->routes.workers, call_group_add(parts, NULL));
    if (s->routes.logins)
        sql_logins_stop(s->routes.logins);
    call_group_close(parts);
}

static void run_on_loop(struct server *s, msg_fn run)
{
    loop_post(s->tool->net, &s->msg, run);
    system_semaphore_wait(&s->loop_done);
}

/* ---- certificates ---- */

static const char *get_setting(const void *settings, const char *name)
{
    return properties_get(settings, name);
}

/* Returns true if `settings`, or a file that they name, have changed since the last call. */
static bool have_certificates_changed(struct server *s, const struct properties *settings)
{
    struct bytes all = {.heap = s->tool->heap};
    uint8_t digest[DIGEST_MAX] = {0};

    each (setting, *settings) {
        bytes_printf(&all, "%s\n", setting->value ?: "");
        if (strstr(setting->name, ".location") && setting->value)
            (void)key_file_read(s->tool->io, setting->value, &all); /* A failure is a change too. */
    }
    digest_make(DIGEST_SHA512, bytes_slice(&all), digest);
    bytes_drop(&all);

    const bool has_changed = memcmp(digest, s->tls_digest, DIGEST_MAX) != 0;

    memcpy(s->tls_digest, digest, DIGEST_MAX);
    return has_changed;
}

/* Sets *out to the certificates if they have changed since the last call. Returns false, with a reason, if the
 * changed certificates can't be used. References such as ${dir:…} are replaced anew, because the Helm chart
 * names the key and the certificate in that way. */
static bool read_changed_certificates(struct server *s, char *why, size_t why_size, struct tls_context **out)
{
    struct properties expanded = s->tls_settings;
    const struct security_settings settings = {.get = get_setting, .arg = &expanded};
    struct arena scratch;
    bool ok = true;

    arena_init(&scratch, s->tool->heap, SIZE_MAX);

    const char *fault = config_expand_client(&s->tls_world, &expanded, &scratch);

    if (have_certificates_changed(s, &expanded))
        ok = fault ? fail_because(why, why_size, "%s", fault)
                   : tls_context_new(s->tool->io, &settings, true, why, why_size, out) == E_OK;
    arena_drop(&scratch);
    return ok;
}

static void use_certificates(struct msg *msg)
{
    struct server *s = container_of(msg, struct server, msg);

    http_set_tls(s->http, s->tls);
    wake_main_thread(msg);
}

/* Gives new connections the certificates that the files have now. If those can't be used, for example because
 * a file is half written, the old ones stay until the files change again. */
static void renew_certificates(struct server *s)
{
    struct tls_context *old = s->tls, *renewed = NULL;
    char why[512], line[700];

    if (old && !read_changed_certificates(s, why, sizeof(why), &renewed)) {
        snprintf(line, sizeof(line), "the changed certificates can't be used, so the old ones stay: %s", why);
        s->options->log(NULL, line);
        return;
    }
    if (!renewed)
        return;
    s->tls = renewed;
    run_on_loop(s, use_certificates);
    tls_context_unref(old);
    s->options->log(NULL, "new connections use the changed certificates");
}

/* ---- the start ---- */

static void print_url(struct server *s)
{
    struct tool *t = s->tool;
    const char *host = flag_text(&t->flags, "host");
    const char *scheme = s->tls ? "https" : "http";
    const char *url =
        arena_printf(&t->arena, strchr(host, ':') ? "%s://[%s]:%d" : "%s://%s:%d", scheme, host, s->at.port);

    row_begin(&t->rows, NULL);
    row_text(&t->rows, "url", SLICE(url));
    row_int(&t->rows, "port", s->at.port);
    row_print(&t->rows, "The SQL server listens on {url}\n");
    row_end(&t->rows);
    tool_flush(t);
}

static void run_service(struct server *s)
{
    const struct sql_server_options *o = s->options;
    char machine[256] = "";
    struct sql_error e;

    (void)gethostname(machine, sizeof(machine) - 1);
    const struct sql_service_options options = {
        .service_id = o->service_id,
        .name = arena_printf(&s->tool->arena, "%s:%d", machine, s->at.port),
        .state_dir = o->state_dir,
        .table_cache = s->routes.shared.engine.table_cache,
        .definitions = o->definitions,
        .n_definitions = o->n_definitions,
        .user = s,
        .check_rights = check_creator,
        .rights_interval_ms = RULES_MS,
        .notice = o->log};
    struct sql_service *service = sql_service_start(o->heap, o->cluster, &options, &e);

    if (!service) {
        tool_fail(s->tool, "%s", e.message);
        return;
    }
    print_url(s);
    watch_cluster_and_producers(s, service);
    sql_service_stop(service);
}

/* Creates the server's parts, listens, and runs until the server is interrupted. Then stops and frees the
 * parts. */
static void serve(struct server *s)
{
    struct tool *t = s->tool;
    const struct sql_server_options *o = s->options;
    struct sql_shared *shared = &s->routes.shared;

    s->refusals = (struct client_log){.io = t->io, .loop = t->net};
    shared->refusals = &s->refusals;
    shared->commands = sql_commands_new(shared->heap);
    if (!s->routes.is_headless)
        shared->engine.table_cache = sql_table_cache_new(
            shared->heap, shared->cluster,
            o->state_dir ? arena_printf(&t->arena, "%s/tables-%s", o->state_dir, o->service_id) : NULL);
    s->routes.workers = sql_workers_new(t->io, t->net, shared);
    s->routes.logins = shared->has_logins ? sql_logins_new(&t->options) : NULL;
    const struct http_options http = sql_routes_http_options(&s->routes, t->pool);

    s->http = http_new(t->io, t->net, &http);
    http_set_tls(s->http, s->tls);
    system_semaphore_init(&s->loop_done);
    run_on_loop(s, choose_login_broker);
    run_on_loop(s, start_listening);
    if (s->listen_err)
        tool_fail(t, "port %d of %s can't be used: %s; choose another with --port or --host", s->at.port,
                  flag_text(&t->flags, "host"),
                  s->listen_err == E_NOENT ? "this machine has no such address" : err_text(s->listen_err));
    else
        run_service(s);
    run_on_loop(s, stop_serving);
    http_drop(s->http);
    if (s->routes.logins)
        sql_logins_drop(s->routes.logins);
    sql_workers_drop(s->routes.workers);
    sql_table_cache_drop(shared->engine.table_cache);
    sql_commands_drop(shared->commands);
}

static void read_tls_config(struct server *s, const char *path)
{
    char why[512];

    s->tls_world = tool_config_world(s->tool);
    if (tool_read_properties(s->tool, path, &s->tls_settings) &&
        !read_changed_certificates(s, why, sizeof(why), &s->tls))
        tool_usage(s->tool, "%s: %s", path, why);
}

static bool read_listener_flags(struct server *s)
{
    struct tool *t = s->tool;
    const char *host = flag_text(&t->flags, "host"), *tls_path = flag_text(&t->flags, "tls-config");
    const int64_t port = flag_number(&t->flags, "port");

    s->at.port = (uint16_t)port;
    if (port != s->at.port)
        tool_usage(t, "--port takes a number up to %d", UINT16_MAX);
    else if (!ip_parse(SLICE(host), s->at.ip))
        tool_usage(t, "--host takes an IP address, such as 0.0.0.0, not \"%s\"", host);
    else if (tls_path)
        read_tls_config(s, tls_path);
    s->routes.is_on_loopback = ip_is_loopback(s->at.ip);
    return !t->ended;
}

/* Refuses to listen beyond loopback without logins, or with logins but without TLS, unless a flag allows
 * it. */
static bool check_exposure(struct server *s)
{
    struct tool *t = s->tool;
    const bool has_logins = client_security_login(t->options.security) != NULL;

    s->routes.shared.has_logins = has_logins;
    if (s->routes.is_on_loopback)
        return true;
    if (!has_logins && !flag_given(&t->flags, "allow-anonymous"))
        tool_usage(t, "the cluster has no logins, so everybody who reaches this address could read and "
                      "change its topics. Leave --host out, or add --allow-anonymous if the network is "
                      "private, as in a container");
    else if (has_logins && !s->tls && !flag_given(&t->flags, "allow-plain-http"))
        tool_usage(t, "callers would send their passwords over the network unencrypted. Add --tls-config, or "
                      "--allow-plain-http if a proxy adds TLS");
    return !t->ended;
}

/* Returns the users that SQL servers log in as, separated by semicolons: this server's own, and those of
 * --server-principal. */
static const char *list_server_principals(struct tool *t)
{
    const struct sasl_login *login = client_security_login(t->options.security);
    const struct flag_value *others = flag_list(&t->flags, "server-principal");
    const char *list =
        login && login->user && !login->by_token ? arena_printf(&t->arena, "User:%s", login->user) : "";

    for (int i = 0; i < others->n; i++)
        list = arena_printf(&t->arena, "%s;%s", list, others->list[i]);
    return list;
}

void sql_server_run(struct tool *t, const struct sql_server_options *options)
{
    struct server s = {.tool = t, .options = options, .routes.is_headless = options->definitions != NULL};
    struct sql_shared *shared = &s.routes.shared;
    struct sql_error e;

    *shared = (struct sql_shared){
        .heap = options->heap,
        .cluster = options->cluster,
        .request_seconds = flag_number(&t->flags, "max-request-seconds"),
        .engine = {.service_id = options->service_id, .is_server = true, .defaults = options->defaults}};
    if (read_listener_flags(&s) && session_begin(t) && check_exposure(&s)) {
        shared->rights =
            sql_rights_new(shared->heap, list_server_principals(t),
                           arena_printf(&t->arena, SQL_INTERNAL_PREFIX "%s-", options->service_id));
        if (update_rights(&s, &e)) {
            serve(&s);
        } else {
            tool_fail(t, "%s", e.message);
            t->exit = e.retriable ? EXIT_AGAIN : EXIT_CONFIG;
        }
        sql_rights_drop(shared->rights);
    }
    tls_context_unref(s.tls);
}
