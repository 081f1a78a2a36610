/* Parses the listeners and the voters, recognizes the settings of single listeners, and checks the rules
 * between settings. */
#include "base/reason.h"
#include "config/rows.h"
#include "config/topic_config.h"
#include <ctype.h>
#include <stdio.h>
#include <strings.h>

/* The names of listeners are case-insensitive, so they are kept in upper case. */
static const char *to_upper_case(struct arena *a, struct slice s)
{
    char *text = arena_str(a, s);

    for (char *p = text; *p; p++)
        *p = (char)toupper((unsigned char)*p);
    return text;
}

const char *config_controller_listener(const struct config *c)
{
    struct config_list names = config_list(c, C_controller_listener_names);

    return names.n > 0 ? names.v[0] : "";
}

static bool is_controller_listener(const struct config *c, const char *name)
{
    struct config_list names = config_list(c, C_controller_listener_names);

    each_value (controller, names)
        if (strcasecmp(controller, name) == 0)
            return true;
    return false;
}

/* Returns the listener's protocol from listener.security.protocol.map, or NULL if the map lacks the listener.
 * With the default map, a controller listener uses PLAINTEXT. */
static const char *listener_protocol(const struct config *c, const char *name, struct arena *a)
{
    struct slice rest = SLICE(config_str(c, C_listener_security_protocol_map)), one, who;

    while (slice_cut(&rest, ',', &one)) {
        if (!slice_cut(&one, ':', &who) || !one.p)
            continue;
        if (strcmp(to_upper_case(a, slice_trim(who)), name) == 0)
            return to_upper_case(a, slice_trim(one));
    }

    const bool is_default_map = !c->text[LAYER_FILE][C_listener_security_protocol_map];

    return is_default_map && is_controller_listener(c, name) ? "PLAINTEXT" : NULL;
}

/* Two listeners may share a port only if one has an IPv6 address and the other doesn't. The port 0 stands for
 * any free port. */
static bool ports_conflict(const struct config_listener *a, const struct config_listener *b)
{
    const bool is_a_v6 = strchr(a->host, ':') != NULL;
    const bool is_b_v6 = strchr(b->host, ':') != NULL;

    return a->port == b->port && a->port != 0 && is_a_v6 == is_b_v6;
}

static bool is_protocol(const char *name)
{
    return strcmp(name, "PLAINTEXT") == 0 || strcmp(name, "SSL") == 0 ||
           strcmp(name, "SASL_PLAINTEXT") == 0 || strcmp(name, "SASL_SSL") == 0;
}

/* Fills in c->listeners from the setting `listeners`. */
static bool read_listeners(struct config *c, char *why, size_t why_size)
{
    struct config_list texts = config_list(c, C_listeners);
    struct arena *a = &c->arena;
    struct config_endpoint ep;

    c->listeners = arena_array(a, *c->listeners, texts.n);
    c->n_listeners = 0;
    for (int i = 0; i < texts.n; i++) {
        struct config_listener *l = &c->listeners[i];
        if (!config_parse_endpoint(SLICE(texts.v[i]), &ep))
            return fail_because(why, why_size, "listeners: %s must be name://host:port", texts.v[i]);
        *l = (struct config_listener){.name = to_upper_case(a, ep.name),
                                      .host = arena_str(a, ep.host),
                                      .port = ep.port,
                                      .advertised_host = ""};
        l->controller = is_controller_listener(c, l->name);
        l->protocol = listener_protocol(c, l->name, a);
        if (!l->protocol)
            return fail_because(
                why, why_size, "listeners: listener.security.protocol.map names no protocol for %s", l->name);
        if (!is_protocol(l->protocol))
            return fail_because(
                why, why_size, "listeners: %s uses %s; it must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL",
                l->name, l->protocol);
        for (int j = 0; j < i; j++) {
            if (strcmp(c->listeners[j].name, l->name) == 0)
                return fail_because(why, why_size, "listeners: the name %s is used twice", l->name);
            if (ports_conflict(&c->listeners[j], l))
                return fail_because(why, why_size, "listeners: the port %u is used twice", l->port);
        }
        c->n_listeners++;
    }
    return true;
}

/* Gives the address in `text`, which is an element of advertised.listeners, to the listener that it names. */
static bool add_advertised_address(struct config *c, const char *text, char *why, size_t why_size)
{
    struct config_endpoint ep;

    if (!config_parse_endpoint(SLICE(text), &ep))
        return fail_because(why, why_size, "advertised.listeners: %s must be name://host:port", text);

    const char *name = to_upper_case(&c->arena, ep.name);

    if (slice_is(ep.host, "0.0.0.0"))
        return fail_because(
            why, why_size,
            "advertised.listeners: clients can't connect to 0.0.0.0; use an address that they can reach");
    for (int i = 0; i < c->n_listeners; i++) {
        struct config_listener *l = &c->listeners[i];
        if (strcmp(l->name, name) != 0)
            continue;
        l->advertised = !l->controller;
        l->advertised_host = arena_str(&c->arena, ep.host);
        l->advertised_port = ep.port;
        return true;
    }
    /* As in Kafka, a node may advertise the listeners of a role that it doesn't have. */
    if (is_controller_listener(c, name) || !config_is_broker(c))
        return true;
    return fail_because(why, why_size, "advertised.listeners: %s isn't in listeners", name);
}

#define OWN_PREFIX "listener.name."

/* Returns the SETTING of LISTENER.SETTING or LISTENER.MECHANISM.SETTING, or a null slice if that is no
 * security setting. */
static struct slice security_name(struct slice name)
{
    static const char *const begins[] = {".ssl.", ".sasl.", ".connections.max.reauth.ms",
                                         ".principal.builder.class", ".security.providers"};

    for (size_t i = 0; i < sizeof(begins) / sizeof(begins[0]); i++) {
        uint8_t *at = memmem(name.p, name.len, begins[i], strlen(begins[i]));

        if (at)
            return slice_of(at + 1, name.len - (size_t)(at + 1 - name.p));
    }
    return SLICE_NULL;
}

static bool ends_with(struct slice s, const char *end)
{
    size_t len = strlen(end);

    return s.len > len && memcmp(s.p + s.len - len, end, len) == 0;
}

enum config_own config_classify_override(struct slice name, struct slice *listener)
{
    static const struct {
        const char *end;
        enum config_own what;
    } known[] = {{".max.connections", OWN_CONNECTIONS},
                 {".max.connection.creation.rate", OWN_RATE},
                 {".num.network.threads", OWN_THREADS}};
    size_t prefix = strlen(OWN_PREFIX);

    if (name.len <= prefix || memcmp(name.p, OWN_PREFIX, prefix) != 0)
        return OWN_NONE;
    *listener = slice_of(name.p + prefix, name.len - prefix);
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
        if (ends_with(*listener, known[i].end)) {
            listener->len -= strlen(known[i].end);
            return known[i].what;
        }
    if (security_name(*listener).p) {
        listener->len -= security_name(*listener).len + 1;
        return OWN_SECURITY;
    }
    return OWN_OTHER;
}

static struct slice overridden_security_name(struct slice name)
{
    return security_name(slice_of(name.p + strlen(OWN_PREFIX), name.len - strlen(OWN_PREFIX)));
}

const struct config_row *config_override_row(struct slice name)
{
    struct slice listener;
    enum config_id id;

    switch (config_classify_override(name, &listener)) {
    case OWN_CONNECTIONS:
        return config_row(C_max_connections);
    case OWN_RATE:
        return config_row(C_max_connection_creation_rate);
    case OWN_THREADS:
        return config_row(C_num_network_threads);
    case OWN_SECURITY:
        id = config_find(CONFIG_BROKER, overridden_security_name(name));
        return id == CONFIG_COUNT ? NULL : config_row(id);
    default:
        return NULL;
    }
}

const char *config_normalize_security_override(struct slice name, struct slice value, struct arena *a)
{
    const struct config_row *row = config_override_row(name);
    char why[256];

    if (!row || !config_is_security(SLICE(row->name)))
        return NULL;
    return config_normalize(row, value, a, why, sizeof(why));
}

bool config_is_security(struct slice name)
{
    static const char *const begins[] = {"ssl.",       "sasl.",    "security.",
                                         "principal.", "listener", "connections.max.reauth.ms"};
    struct slice listener;
    enum config_own what = config_classify_override(name, &listener);

    if (what == OWN_CONNECTIONS || what == OWN_RATE)
        return false;
    for (size_t i = 0; i < sizeof(begins) / sizeof(begins[0]); i++)
        if (slice_starts_with(name, begins[i]))
            return true;
    return false;
}

struct config_verdict config_judge_override(struct slice name, struct slice value, struct arena *a)
{
    const struct config_row *row = config_override_row(name);
    struct slice listener;

    if (row)
        return config_judge_change(row, value, a);
    /* An unknown security setting is refused, because it may be misspelt, and was meant to protect the
     * listener. */
    if (config_classify_override(name, &listener) == OWN_SECURITY)
        return (struct config_verdict){SETTING_REFUSED,
                                       config_no_such_setting(overridden_security_name(name), a)};
    return (struct config_verdict){SETTING_UNKNOWN, "only max.connections, max.connection.creation.rate, "
                                                    "ssl.* and sasl.* can be set for a single listener"};
}

/* Returns true if `who` is the listener's name, or that name followed by a dot and a SASL mechanism. */
static bool names_listener(struct slice who, const char *name)
{
    size_t len = strlen(name);

    return slice_is_caseless(who, name) ||
           (who.len > len && who.p[len] == '.' && slice_is_caseless(slice_of(who.p, len), name));
}

void config_each_security_setting(const struct config *c, const char *listener,
                                  void (*visit)(void *arg, const char *name, const char *value), void *arg)
{
    struct slice who;

    for (enum config_id id = 0; id < CONFIG_COUNT; id++)
        if (config_is_given(c, id) && c->shown[id] && config_is_security(SLICE(config_row(id)->name)))
            visit(arg, config_row(id)->name, c->shown[id]);
    each (u, c->unknown)
        if (u->shown && config_classify_override(SLICE(u->name), &who) == OWN_SECURITY &&
            names_listener(who, listener))
            visit(arg, u->name, u->shown);
}

static const struct {
    const char *name, *prefix;
    enum config_id address, protocol;
} http_listeners[HTTP_LISTENERS] = {
    [HTTP_METRICS] = {"METRICS", "listener.name.metrics", C_metrics_listener, C_metrics_security_protocol},
    [HTTP_REGISTRY] = {"SCHEMA_REGISTRY", "listener.name.schema_registry", C_schema_registry_listener,
                       C_schema_registry_security_protocol}};

/* Returns true if the node opens this HTTP port. Only a broker runs the schema registry. */
static bool serves_http(const struct config *c, enum http_listener which)
{
    return *config_str(c, http_listeners[which].address) && (which == HTTP_METRICS || config_is_broker(c));
}

struct config_listener config_http_listener(const struct config *c, enum http_listener which)
{
    return (struct config_listener){
        .name = http_listeners[which].name,
        .protocol = serves_http(c, which) ? config_str(c, http_listeners[which].protocol) : "PLAINTEXT"};
}

const char *config_http_protocol_name(enum http_listener which)
{
    return config_row(http_listeners[which].protocol)->name;
}

bool config_uses_listener(const struct config *c, struct slice who)
{
    struct config_list names = config_list(c, C_controller_listener_names);

    for (int i = 0; i < c->n_listeners; i++)
        if (names_listener(who, c->listeners[i].name))
            return true;
    each_value (name, names)
        if (names_listener(who, name))
            return true;
    for (int i = 0; i < HTTP_LISTENERS; i++)
        if (names_listener(who, http_listeners[i].name))
            return strcmp(config_str(c, http_listeners[i].protocol), "PLAINTEXT") != 0;
    return false;
}

const struct config_listener *config_listener_with_protocol(const struct config *c, struct slice who)
{
    for (int i = 0; i < c->n_listeners; i++) {
        const struct config_listener *l = &c->listeners[i];
        const bool is_named =
            names_listener(who, l->protocol) || (names_listener(who, "SSL") && strstr(l->protocol, "SSL"));

        if (!l->controller && is_named)
            return l;
    }
    return NULL;
}

bool config_maps_listener(const struct config *c, struct slice who)
{
    struct slice rest = SLICE(config_str(c, C_listener_security_protocol_map)), one, name;
    char text[256];

    while (slice_cut(&rest, ',', &one) && slice_cut(&one, ':', &name)) {
        name = slice_trim(name);
        snprintf(text, sizeof(text), "%.*s", STR(name));
        if (names_listener(who, text))
            return true;
    }
    return false;
}

/* If `setting` is a valid connection limit of one of this node's listeners, gives the limit to that
 * listener. */
static void apply_listener_limit(struct config *c, const struct config_unknown *setting)
{
    struct slice who;
    const enum config_own what = config_classify_override(SLICE(setting->name), &who);
    int64_t limit;
    int at = 0;

    if (what != OWN_CONNECTIONS && what != OWN_RATE)
        return;
    while (at < c->n_listeners && !names_listener(who, c->listeners[at].name))
        at++;
    if (at == c->n_listeners || !slice_int(slice_trim(SLICE(setting->value)), 0, INT32_MAX, &limit))
        return;
    if (what == OWN_CONNECTIONS)
        c->listeners[at].connections_max = (int32_t)limit;
    else
        c->listeners[at].creation_rate = (int32_t)limit;
}

/* Reads the connection limits of single listeners. The file's layer comes first, so that dynamic limits
 * replace the file's. */
static void read_listener_limits(struct config *c)
{
    for (int i = 0; i < c->n_listeners; i++)
        c->listeners[i].connections_max = c->listeners[i].creation_rate = INT32_MAX;
    for (int layer = LAYER_COUNT - 1; layer >= 0; layer--)
        each (setting, c->unknown)
            if ((int)setting->layer == layer)
                apply_listener_limit(c, setting);
}

/* Parses controller.quorum.voters. A node that is the only voter never connects to that address, so it may
 * leave out the host, or name port 0 to get any free port. */
static bool read_voters(struct config *c, char *why, size_t why_size)
{
    struct config_list texts = config_list(c, C_controller_quorum_voters);

    if (texts.n > CONFIG_VOTERS_MAX)
        return fail_because(why, why_size, "controller.quorum.voters: there can be at most %d voters",
                            CONFIG_VOTERS_MAX);
    c->voters = arena_array(&c->arena, *c->voters, texts.n);
    c->n_voters = 0;
    for (int i = 0; i < texts.n; i++) {
        struct config_voter *v = &c->voters[i];
        struct slice rest = SLICE(texts.v[i]), id = SLICE_NULL, host;
        int64_t n;

        if (!slice_cut(&rest, '@', &id) || !slice_int(id, 0, INT32_MAX, &n) ||
            !config_parse_host_port(rest, &host, &v->port))
            return fail_because(why, why_size, "controller.quorum.voters: %s must be id@host:port",
                                texts.v[i]);
        if (texts.n > 1 && (host.len == 0 || v->port == 0))
            return fail_because(why, why_size, "controller.quorum.voters: %s isn't a valid address",
                                texts.v[i]);
        v->id = (int32_t)n;
        v->host = arena_str(&c->arena, host);
        for (int j = 0; j < i; j++)
            if (c->voters[j].id == v->id)
                return fail_because(why, why_size, "controller.quorum.voters: node %d is listed twice",
                                    v->id);
        c->n_voters++;
    }
    return true;
}

/* Returns the advertised listener whose name is `protocol`, the value of security.inter.broker.protocol. If
 * there is none and that setting has only its default, returns the first advertised listener. Otherwise
 * returns NULL. */
static const char *default_broker_listener(const struct config *c, const char *protocol,
                                           bool is_protocol_given)
{
    for (int i = 0; i < c->n_listeners; i++)
        if (strcmp(c->listeners[i].name, protocol) == 0 && c->listeners[i].advertised)
            return protocol;
    if (is_protocol_given)
        return NULL;
    for (int i = 0; i < c->n_listeners; i++)
        if (c->listeners[i].advertised)
            return c->listeners[i].name;
    return NULL;
}

/* Fills in c->brokers, which says how this node connects to brokers: on the listener
 * inter.broker.listener.name if that is set. */
static bool choose_broker_listener(struct config *c, char *why, size_t why_size)
{
    const char *name = config_str(c, C_inter_broker_listener_name);
    const char *protocol = config_str(c, C_security_inter_broker_protocol);
    const bool is_protocol_given = c->text[LAYER_FILE][C_security_inter_broker_protocol] != NULL;

    c->brokers = (struct config_peers){.listener = name ? to_upper_case(&c->arena, SLICE(name)) : NULL,
                                       .protocol = protocol,
                                       .mechanism = C_sasl_mechanism_inter_broker_protocol};
    if (name && is_protocol_given)
        return fail_because(
            why, why_size,
            "only one of inter.broker.listener.name and security.inter.broker.protocol can be set");
    if (!name)
        c->brokers.listener = default_broker_listener(c, protocol, is_protocol_given);
    for (int i = 0; i < c->n_listeners; i++)
        if (c->brokers.listener && strcmp(c->listeners[i].name, c->brokers.listener) == 0)
            c->brokers.protocol = c->listeners[i].protocol;
    /* A node that is only a controller doesn't have the brokers' listener, but its map may name the
     * protocol. */
    if (name && !config_is_broker(c) && listener_protocol(c, c->brokers.listener, &c->arena))
        c->brokers.protocol = listener_protocol(c, c->brokers.listener, &c->arena);
    if (!c->brokers.listener && config_is_broker(c))
        return fail_because(why, why_size,
                            "security.inter.broker.protocol: no advertised listener has the name %s",
                            protocol);
    return true;
}

/* Completes c->controllers, which says how this node connects to controllers: on the first listener of
 * controller.listener.names. */
static bool choose_controller_listener(struct config *c, char *why, size_t why_size)
{
    const struct config_list names = config_list(c, C_controller_listener_names);

    if (names.n > 0) {
        c->controllers.listener = to_upper_case(&c->arena, SLICE(names.v[0]));
        c->controllers.protocol = listener_protocol(c, c->controllers.listener, &c->arena) ?: "PLAINTEXT";
    }

    /* SCRAM credentials are in the metadata, but controllers must connect to each other before they have any
     * metadata. */
    const bool logs_in_to_voters =
        c->n_voters > 1 && config_is_controller(c) && strncmp(c->controllers.protocol, "SASL", 4) == 0;

    if (logs_in_to_voters && strncmp(config_str(c, c->controllers.mechanism), "SCRAM", 5) == 0)
        return fail_because(why, why_size,
                            "sasl.mechanism.controller.protocol=%s: the passwords are in the metadata, which "
                            "controllers can't read before they have logged in to each other; use PLAIN "
                            "between them",
                            config_str(c, c->controllers.mechanism));
    return true;
}

/* Decides which listeners are advertised, and with which addresses. Without advertised.listeners, each
 * listener for clients is advertised with its own address. */
static bool read_advertised_addresses(struct config *c, char *why, size_t why_size)
{
    const struct config_list advertised = config_list(c, C_advertised_listeners);
    int n_advertised = 0;

    each_value (text, advertised)
        if (!add_advertised_address(c, text, why, why_size))
            return false;
    for (int i = 0; i < c->n_listeners; i++) {
        struct config_listener *l = &c->listeners[i];

        if (config_is_null(c, C_advertised_listeners) && !l->controller) {
            if (strcmp(l->host, "0.0.0.0") == 0)
                return fail_because(
                    why, why_size,
                    "listeners: clients can't connect to 0.0.0.0; set advertised.listeners for %s", l->name);
            l->advertised = true;
            l->advertised_host = l->host;
            l->advertised_port = l->port;
        }
        n_advertised += l->advertised;
    }
    if (n_advertised == 0 && config_is_broker(c))
        return fail_because(
            why, why_size,
            "listeners: no listener is for clients; all are in controller.listener.names or not advertised");
    return true;
}

/* Returns the host that the settings give for reaching the listener. Returns NULL if the listener is on every
 * address, and advertised.listeners names no host. */
static const char *given_host(const struct config_listener *l)
{
    const char *host = l->advertised_host[0] ? l->advertised_host : l->host;
    const bool is_every_address = !*host || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;

    return is_every_address ? NULL : host;
}

/* With cluster.nodes, a controller listener without a host is advertised as this node's entry in that list.
 * The machine's own name may be unknown to the other nodes, or missing from the node's certificate. */
static void advertise_own_entry(struct config *c)
{
    const struct config_voter *own = NULL;

    for (int i = 0; i < c->n_voters && config_list(c, C_cluster_nodes).n > 0; i++)
        if (c->voters[i].id == config_int(c, C_node_id))
            own = &c->voters[i];
    for (int i = 0; own && i < c->n_listeners; i++)
        if (c->listeners[i].controller && !given_host(&c->listeners[i]))
            c->listeners[i].advertised_host = own->host;
}

bool config_listeners_resolve(struct config *c, char *why, size_t why_size)
{
    if (!read_listeners(c, why, why_size) || !read_voters(c, why, why_size))
        return false;
    read_listener_limits(c);
    if (!read_advertised_addresses(c, why, why_size))
        return false;
    advertise_own_entry(c);
    c->controllers =
        (struct config_peers){.protocol = "PLAINTEXT", .mechanism = C_sasl_mechanism_controller_protocol};
    return choose_broker_listener(c, why, why_size) && choose_controller_listener(c, why, why_size);
}

bool config_needs_machine_name(const struct config *c)
{
    for (int i = 0; i < c->n_listeners; i++)
        if ((c->listeners[i].advertised || c->listeners[i].controller) && !given_host(&c->listeners[i]))
            return true;
    return false;
}

const char *config_advertised_host(const struct config *c, const struct config_listener *l)
{
    const char *host = given_host(l);

    if (host)
        return host;
    return c->machine_name[0] ? c->machine_name : "localhost";
}

/* If controller.quorum.voters is set, a controller must be in it, and a node that is only a broker must
 * not. */
static bool check_voter_role(const struct config *c, char *why, size_t why_size)
{
    long long self = (long long)config_int(c, C_node_id);
    bool votes = false;

    for (int i = 0; i < c->n_voters; i++)
        votes |= c->voters[i].id == self;
    if (c->n_voters == 0 || votes == config_is_controller(c))
        return true;
    if (votes)
        return fail_because(why, why_size,
                            "controller.quorum.voters: this node (%lld) is a voter, but process.roles lacks "
                            "controller",
                            self);
    return fail_because(why, why_size, "controller.quorum.voters: this node (%lld) is missing", self);
}

/* A controller needs a controller listener, and a node must have no listener for a role that it lacks. */
static bool check_role_listeners(const struct config *c, char *why, size_t why_size)
{
    const bool serves = config_is_broker(c);
    const bool controls = config_is_controller(c);
    int of_controllers = 0;

    for (int i = 0; i < c->n_listeners; i++)
        of_controllers += c->listeners[i].controller;
    if (controls && of_controllers == 0)
        return fail_because(why, why_size, "controller.listener.names must name one of listeners");
    if (!controls && of_controllers > 0)
        return fail_because(
            why, why_size,
            "controller.listener.names: it names one of listeners, but process.roles lacks controller");
    if (!serves && of_controllers < c->n_listeners)
        return fail_because(
            why, why_size,
            "listeners: if process.roles is controller, all must be in controller.listener.names");
    return true;
}

static bool check_quorum_settings(const struct config *c, char *why, size_t why_size)
{
    struct config_list voters = config_list(c, C_controller_quorum_voters);
    struct config_list servers = config_list(c, C_controller_quorum_bootstrap_servers);

    if (config_is_null(c, C_process_roles) || config_is_null(c, C_node_id))
        return fail_because(why, why_size, "process.roles and node.id must be given");
    if (config_int(c, C_broker_id) != -1 && config_int(c, C_broker_id) != config_int(c, C_node_id))
        return fail_because(why, why_size, "broker.id and node.id must be the same");
    if (config_is_null(c, C_controller_listener_names))
        return fail_because(why, why_size, "controller.listener.names must be given");
    if (!check_role_listeners(c, why, why_size))
        return false;
    if (voters.n == 0 && servers.n == 0)
        return fail_because(
            why, why_size,
            "If using process.roles, either controller.quorum.bootstrap.servers must contain the set of "
            "bootstrap controllers or controller.quorum.voters must contain a parseable set of "
            "controllers.");
    return check_voter_role(c, why, why_size);
}

static bool check_log_times(const struct config *c, char *why, size_t why_size)
{
    if (c->value[T_retention_ms].i == 0)
        return fail_because(why, why_size,
                            "log.retention.ms (or minutes, hours) must be at least 1, or -1 for no limit");
    if (c->value[T_segment_ms].i < 1)
        return fail_because(why, why_size, "log.roll.ms must be at least 1");
    if (c->value[T_segment_jitter_ms].i < 0)
        return fail_because(why, why_size, "log.roll.jitter.ms must be at least 0");
    return true;
}

/* Returns the value of sasl.oauthbearer.<begin>.<claim> for one listener, or "" if the value is null. The
 * listener's setting for the mechanism OAUTHBEARER comes first. */
static const char *token_setting(const struct config *c, const char *listener, const char *begin,
                                 const char *claim)
{
    char name[80];

    snprintf(name, sizeof(name), "OAUTHBEARER.sasl.oauthbearer.%s.%s", begin, claim);

    const char *value = config_listener_value(c, listener, name);

    if (!value)
        value = config_listener_value(c, listener, strchr(name, '.') + 1);
    return value ? value : "";
}

/* The same keys may sign tokens for other services, so a listener must check the issuer and the audience. */
static bool check_oauth_claims(const struct config *c, const struct config_listener *l, char *why,
                               size_t why_size)
{
    static const char *const claims[] = {"issuer", "audience"};
    const char *mechanisms = config_listener_value(c, l->name, "sasl.enabled.mechanisms");

    if (strncmp(l->protocol, "SASL", 4) != 0 || !mechanisms || !strstr(mechanisms, "OAUTHBEARER"))
        return true;
    for (int i = 0; i < 2; i++)
        if (!*token_setting(c, l->name, "expected", claims[i]) &&
            strcmp(token_setting(c, l->name, "allow.unverified", claims[i]), "true") != 0)
            return fail_because(
                why, why_size,
                "listener %s: OAUTHBEARER needs sasl.oauthbearer.expected.%s, or else a token for another "
                "service could log in; sasl.oauthbearer.allow.unverified.%s=true allows that",
                l->name, claims[i], claims[i]);
    return true;
}

/* Checks that an HTTP port with a login has a mechanism that works over HTTP. Passwords work on both ports,
 * and bearer tokens only at the schema registry. */
static bool check_http_login(const struct config *c, enum http_listener which, char *why, size_t why_size)
{
    const struct config_listener l = config_http_listener(c, which);
    const char *mechanisms = config_listener_value(c, l.name, "sasl.enabled.mechanisms");

    if (which == HTTP_REGISTRY && mechanisms && strstr(mechanisms, "OAUTHBEARER"))
        return check_oauth_claims(c, &l, why, why_size);

    const bool takes_passwords = mechanisms && (strstr(mechanisms, "PLAIN") || strstr(mechanisms, "SCRAM"));

    if (!strstr(l.protocol, "SASL") || takes_passwords)
        return true;
    return fail_because(
        why, why_size,
        "%s: a login needs %sPLAIN, SCRAM-SHA-256 or SCRAM-SHA-512 in %s.sasl.enabled.mechanisms",
        config_http_protocol_name(which), which == HTTP_REGISTRY ? "OAUTHBEARER, " : "",
        http_listeners[which].prefix);
}

/* Returns true if the listener identifies its clients, by SASL or by their certificates. */
static bool has_login(const struct config *c, const struct config_listener *l)
{
    const char *client_auth = config_listener_value(c, l->name, "ssl.client.auth");

    return strstr(l->protocol, "SASL") ||
           (strcmp(l->protocol, "SSL") == 0 && client_auth && strcasecmp(client_auth, "none") != 0);
}

/* If the Kafka listeners have a login, the schema registry must not be open to everybody just by default. The
 * operator has to choose that. */
static bool check_registry_protocol(const struct config *c, char *why, size_t why_size)
{
    const struct config_listener registry = config_http_listener(c, HTTP_REGISTRY);

    if (!serves_http(c, HTTP_REGISTRY) || has_login(c, &registry) ||
        config_is_given(c, C_schema_registry_security_protocol))
        return true;
    for (const struct config_listener *l = c->listeners; l < c->listeners + c->n_listeners; l++)
        if (!l->controller && has_login(c, l))
            return fail_because(
                why, why_size,
                "schema.registry.security.protocol must be set, because the listener %s has a login: "
                "to %s for a login at the schema registry too, or to PLAINTEXT for none",
                l->name, l->protocol);
    return true;
}

/* On a broker, inter.broker.listener.name must name an advertised listener. */
static bool check_inter_broker_listener(const struct config *c, char *why, size_t why_size)
{
    const char *name = config_str(c, C_inter_broker_listener_name);

    if (!name || !config_is_broker(c))
        return true;
    for (int i = 0; i < c->n_listeners; i++)
        if (strcasecmp(c->listeners[i].name, name) == 0 && c->listeners[i].advertised)
            return true;
    return fail_because(why, why_size, "inter.broker.listener.name: %s isn't an advertised listener", name);
}

static bool check_logins(const struct config *c, char *why, size_t why_size)
{
    if (!check_http_login(c, HTTP_METRICS, why, why_size) ||
        !check_http_login(c, HTTP_REGISTRY, why, why_size) || !check_registry_protocol(c, why, why_size))
        return false;
    for (int i = 0; i < c->n_listeners; i++)
        if (!check_oauth_claims(c, &c->listeners[i], why, why_size))
            return false;
    return true;
}

bool config_check_consistency(const struct config *c, char *why, size_t why_size)
{
    const int64_t threads = config_int(c, C_log_cleaner_threads);
    const int64_t bytes = config_int(c, C_queued_max_request_bytes);

    if (!check_quorum_settings(c, why, why_size) || !check_log_times(c, why, why_size))
        return false;
    if (!check_logins(c, why, why_size) || !check_inter_broker_listener(c, why, why_size))
        return false;
    if (bytes > 0 && bytes < config_int(c, C_socket_request_max_bytes))
        return fail_because(why, why_size,
                            "queued.max.request.bytes must be at least socket.request.max.bytes");
    if (config_bool(c, C_remote_log_storage_system_enable) && !config_has_bucket(c))
        return fail_because(
            why, why_size,
            "remote.log.storage.system.enable: tiered storage needs bucket.url. weir can't read what Kafka's "
            "plug-ins have stored, so those records would be lost");
    if (config_int(c, C_max_connections_per_ip) == 0 && !*config_str(c, C_max_connections_per_ip_overrides))
        return fail_because(
            why, why_size,
            "max.connections.per.ip can be 0 only where max.connections.per.ip.overrides is set");
    if (config_int(c, C_log_cleaner_dedupe_buffer_size) / max(threads, 1) < 1024 * 1024)
        return fail_because(
            why, why_size,
            "log.cleaner.dedupe.buffer.size must be at least 1 MiB for each of log.cleaner.threads");
    return true;
}

bool config_address(const struct config *c, enum config_id id, struct arena *a, const char **host,
                    uint16_t *port)
{
    const char *text = config_str(c, id);
    struct slice name;

    if (!text || !text[0] || !config_parse_host_port(SLICE(text), &name, port))
        return false;
    *host = arena_str(a, name);
    return true;
}
