#include "tools/schemas/registry_client.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "net/client/client_security.h"
#include "tools/client/session.h"
#include <ctype.h>

#define PREFIX     "schema.registry."
#define MEDIA_TYPE "application/vnd.schemaregistry.v1+json"

enum { RESPONSE_MAX = 32 << 20, RESPONSE_TREE_MAX = 512 << 20 /* a list of a million subjects fits */ };

bool registry_fail(struct registry_client *r, int status, const char *fmt, ...)
{
    FORMAT_ARGUMENTS(r->why, fmt);
    r->status = status;
    return false;
}

bool registry_is_unavailable(const struct registry_client *r)
{
    return r->status <= STATUS_UNREACHABLE || r->status == 401 || r->status == 408 || r->status == 429 ||
           r->status >= 500;
}

/* ---- settings ---- */

bool registry_is_client_setting(const char *name)
{
    return slice_starts_with(SLICE(name), PREFIX) || slice_starts_with(SLICE(name), "basic.auth.") ||
           slice_starts_with(SLICE(name), "bearer.auth.");
}

static const char *get_prefixed(const void *settings, const char *name)
{
    char prefixed[128];

    snprintf(prefixed, sizeof(prefixed), PREFIX "%s", name);
    return properties_get(settings, prefixed);
}

static char *get_login_setting(struct registry_client *r, const char *name)
{
    const char *value = properties_get(r->settings, name) ?: get_prefixed(r->settings, name);

    return value && *value ? arena_str(&r->arena, slice_trim(SLICE(value))) : NULL;
}

static bool has_tls_settings(const struct registry_client *r)
{
    each (setting, *r->settings)
        if (slice_starts_with(SLICE(setting->name), PREFIX "ssl."))
            return true;
    return false;
}

/* Fills r->access with the login and the TLS settings that the user has given for the registry. */
static bool apply_settings(struct registry_client *r)
{
    char *user_info = get_login_setting(r, "basic.auth.user.info");
    char why[512];
    struct tls_context *tls;

    r->access = (struct http_call){.token = get_login_setting(r, "bearer.auth.token"),
                                   .user = strsep(&user_info, ":")};
    r->access.password = user_info;
    if (r->access.user && !r->access.password)
        return registry_fail(r, STATUS_UNREACHABLE, "basic.auth.user.info must be USER:PASSWORD");
    if (!has_tls_settings(r))
        return true;
    if (tls_context_new(r->tool->io, &(struct security_settings){.get = get_prefixed, .arg = r->settings},
                        false, why, sizeof(why), &tls))
        return registry_fail(r, STATUS_UNREACHABLE, "the settings " PREFIX "ssl.* are invalid: %s", why);
    tls_context_export(tls, &r->arena, &r->access.tls);
    tls_context_unref(tls);
    return true;
}

void registry_client_init(struct registry_client *r, struct tool *t, const char *url,
                          const struct properties *settings)
{
    *r = (struct registry_client){.tool = t,
                                  .settings = settings,
                                  .urls = url ?: get_prefixed(settings, "url"),
                                  .timeout_ms = REGISTRY_TIMEOUT_MS};
    arena_init(&r->arena, t->heap, SIZE_MAX);
    io_random(t->io, &r->seed, sizeof(r->seed));
}

void registry_client_drop(struct registry_client *r)
{
    arena_drop(&r->arena);
}

void registry_run_command(struct tool *t, bool (*run)(struct registry_client *r))
{
    struct registry_client r;

    if (!tool_read_flag_properties(t, "command-config", "command-property", &t->client_settings))
        return;
    registry_client_init(&r, t, flag_text(&t->flags, "schema-registry"), &t->client_settings);
    t->world->interruptible(t->world->arg);
    if (!run(&r) && !t->ended)
        tool_fail(t, "%s", r.why);
    registry_client_drop(&r);
}

/* ---- finding the registry ---- */

/* Uses Kafka's TLS settings and login for the registry that a broker has named, as far as that reveals
 * nothing new (invariant 2 in the header). If Kafka has TLS, the login is sent only over the same TLS. A
 * SCRAM password also needs a check of the host's name, because SCRAM shows no password even to a false
 * broker, and without TLS anybody may have forged the broker's response with the URL. */
static void reuse_kafka_security(struct registry_client *r, const char *url)
{
    const struct tls_context *tls = client_security_tls(r->tool->options.security);
    const struct sasl_login *login = client_security_login(r->tool->options.security);
    const bool has_same_tls = tls && slice_starts_with(SLICE(url), "https://") && !has_tls_settings(r);

    if (has_same_tls)
        tls_context_export(tls, &r->arena, &r->access.tls);
    if (!login || login->by_token || r->access.user || r->access.token || (tls && !has_same_tls))
        return;
    if (login->mechanism == SASL_OAUTHBEARER) {
        r->access.token = login->token;
    } else if (login->mechanism == SASL_PLAIN || (tls && !r->access.tls.accepts_any_host)) {
        r->access.user = login->user;
        r->access.password = login->password;
    }
}

/* Returns the URL of the registry that a broker names, or NULL after registry_fail(). */
static const char *ask_broker(struct registry_client *r, const char **cluster_id)
{
    struct tool *t = r->tool;
    const char *why;

    if (t->ended || (!t->session && !session_begin(t))) {
        registry_fail(r, STATUS_CANNOT_ASK,
                      "with these client settings, weir can't ask a broker for its schema registry; name it "
                      "with --schema-registry");
        return NULL;
    }
    const char *url = session_find_registry(t, cluster_id, &why);
    if (url)
        reuse_kafka_security(r, url);
    else if (why)
        registry_fail(r, STATUS_UNREACHABLE, "%s", why);
    else
        registry_fail(r, STATUS_NO_REGISTRY,
                      "the cluster has no schema registry; name one with --schema-registry, or set "
                      "schema.registry.listener on the brokers");
    session_reset_arena(t);
    return url;
}

/* Checks that the registry that a broker has named belongs to that broker's cluster. Through a tunnel, a
 * broker's 127.0.0.1 means this machine, where another registry may have that port. */
static bool check_cluster(struct registry_client *r, const char *cluster_id)
{
    const struct doc *d = registry_send(r, &r->arena, "GET", "/v1/metadata/id", NULL, DOC_OBJECT);

    if (slice_is(doc_string(doc_get(doc_get(doc_get(d, "scope"), "clusters"), "kafka-cluster")), cluster_id))
        return true;
    if (d || !registry_is_unavailable(r))
        registry_fail(
            r, STATUS_UNREACHABLE,
            "from here, %s isn't this cluster's schema registry; name the right one with --schema-registry",
            r->addresses.v[0]);
    r->addresses.n = 0;
    return false;
}

/* Fills r->addresses with all URLs that the user has given, or else with the first one that a broker
 * names. */
static bool find_addresses(struct registry_client *r)
{
    typeof(r->addresses) found = {0};
    char why[HTTP_WHY_MAX];
    const char *cluster_id = NULL;

    arena_reset(&r->arena);
    if (!apply_settings(r))
        return false;
    const char *urls = r->urls ?: ask_broker(r, &cluster_id);
    if (!urls)
        return false;
    for (struct slice rest = SLICE(urls), url; slice_cut(&rest, ',', &url) && (r->urls || found.n == 0);) {
        url = slice_trim(url);
        if (url.len > 0 && url.p[url.len - 1] == '/')
            url.len--;
        *vector_add(&r->arena, &found) = arena_str(&r->arena, url);
        if (!http_check_url(found.v[found.n - 1], why))
            return registry_fail(r, STATUS_UNREACHABLE, "the schema registry's URL can't be used: %s",
                                 strchr(urls, '@') ? "put its login into the setting basic.auth.user.info"
                                                   : why);
    }
    r->addresses = found;
    if (found.n == 0)
        return registry_fail(r, STATUS_UNREACHABLE, "the schema registry's URL is empty");
    return r->urls || check_cluster(r, cluster_id);
}

/* ---- requests ---- */

/* Sends the call to one address after the other, and moves the one that responds to the front. If none
 * responds, the next request looks for the registry again, because another broker may serve it now. */
static bool try_addresses(struct registry_client *r, struct arena *a, struct http_call *call,
                          const char *path, struct bytes *response)
{
    for (int i = 0; i < r->addresses.n; i++) {
        const char *address = r->addresses.v[i];

        call->url = arena_printf(a, "%s%s", address, path);
        response->len = 0;
        if (http_call(r->tool->io, call, response)) {
            r->addresses.v[i] = r->addresses.v[0];
            r->addresses.v[0] = address;
            return true;
        }
        registry_fail(r, STATUS_UNREACHABLE, "the schema registry at %s can't be reached: %s", address,
                      call->why);
    }
    r->addresses.n = 0;
    return false;
}

/* Returns the parsed body of a successful response, or NULL after registry_fail(). */
static const struct doc *read_response(struct registry_client *r, struct arena *a, int status,
                                       struct slice body, enum doc_kind expected)
{
    struct schema_work w = schema_work_begin(a, r->seed);
    const char *address = r->addresses.v[0];

    w.bytes_max = a->used + RESPONSE_TREE_MAX;
    w.steps_left = INT64_MAX;
    const struct doc *d = schema_parse_json(&w, body);
    const char *message = (const char *)doc_string(doc_get(d, "message")).p;

    if (status == 200 && doc_is(d, expected))
        return d;
    if (status == 401)
        registry_fail(r, status,
                      "the schema registry at %s %s; set basic.auth.user.info=USER:PASSWORD or "
                      "bearer.auth.token in the client's settings",
                      address,
                      r->access.user || r->access.token ? "has refused the login"
                                                        : "needs a login of its own");
    else if (status >= 400 && message)
        registry_fail(r, status, "%s", message);
    else
        registry_fail(r, STATUS_UNREACHABLE, "%s doesn't respond like a schema registry (HTTP status %d)",
                      address, status);
    return NULL;
}

const struct doc *registry_send(struct registry_client *r, struct arena *a, const char *method,
                                const char *path, const char *body, enum doc_kind expected)
{
    struct bytes response = {.heap = a->heap};
    const struct doc *d = NULL;

    if (r->addresses.n == 0 && !find_addresses(r))
        return NULL;
    struct http_call call = r->access;

    call.method = method;
    call.accept = MEDIA_TYPE ", application/json";
    call.content_type = body ? MEDIA_TYPE : NULL;
    call.content = body ? SLICE(body) : SLICE_NULL;
    call.timeout_ms = call.total_ms = r->timeout_ms;
    call.headers = &r->header;
    call.n_headers = r->header != NULL;
    call.body_max = RESPONSE_MAX;
    if (try_addresses(r, a, &call, path, &response))
        d = read_response(r, a, call.status, bytes_slice(&response), expected);
    bytes_drop(&response);
    return d;
}

bool registry_put(struct registry_client *r, struct arena *a, const char *path, const char *name,
                  const char *value)
{
    struct bytes quoted = {.heap = a->heap};

    json_quote(&quoted, SLICE(value));
    const char *body = arena_printf(a, "{\"%s\":%.*s}", name, STR(quoted));
    bytes_drop(&quoted);
    return registry_send(r, a, "PUT", path, body, DOC_OBJECT);
}

const char *registry_path(struct arena *a, const char *before, const char *subject, const char *after)
{
    char *escaped = arena_alloc(a, 3 * strlen(subject) + 1), *end = escaped;

    for (const uint8_t *c = (const uint8_t *)subject; *c; c++)
        end += snprintf(end, sizeof("%FF"), isalnum(*c) || strchr("-_.", *c) ? "%c" : "%%%02X", *c);
    return arena_printf(a, "%s%s%s", before, escaped, after);
}
