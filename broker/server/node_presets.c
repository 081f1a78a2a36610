#include "broker/server/node_presets.h"
#include "base/check.h"
#include "base/reason.h"
#include "base/text/ip.h"
#include "base/text/properties.h"
#include "base/whole_file.h"
#include "broker/peer/dial.h"
#include "broker/server/ordinal.h"
#include "config/rows.h"
#include "log/dir/dir.h"
#include "net/own_address.h"
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

enum { CONTROLLER_PORT = 9093, PAGE_PORT = 9404, MACHINES_MAX = 9, ADDRESSES_MAX = 8 };

struct entry {
    const char *host;
    uint16_t port;
};
struct presets_builder {
    struct io *io;
    const struct config_world *world;
    struct arena *arena;
    const struct node_source *from;
    struct properties given; /* the file, and then --set */
    struct node_presets *out;
    struct entry v[MACHINES_MAX];
    int n;
    const char *protocol; /* for clients: PLAINTEXT or SASL_SSL */
};

static void set_error(struct presets_builder *f, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void set_error(struct presets_builder *f, const char *fmt, ...)
{
    char text[4096];

    FORMAT_ARGUMENTS(text, fmt);
    f->out->error.text = arena_str(f->arena, SLICE(text));
}

/* ---- the operator's settings ---- */

static bool settings_file_read(struct presets_builder *f, const char *path)
{
    const char *wrong;
    struct bytes text;

    bytes_init(&text, io_heap(f->io));
    enum err err = whole_file_read(f->io, path, SIZE_MAX, &text);
    if (err)
        set_error(f, "%s can't be read: %s", path, err_text(err));
    else if ((wrong = properties_parse(f->arena, bytes_slice(&text), &f->given)))
        set_error(f, "%s: %s", path, wrong);
    bytes_drop(&text);
    return !f->out->error.text;
}

static void set_arguments_read(struct presets_builder *f)
{
    struct property p;

    for (int i = 0; i < f->from->n_sets; i++)
        if (property_split(f->arena, f->from->sets[i], &p))
            *vector_add(f->arena, &f->given) = p;
}

/* The text of a setting in the arguments or the file, after the config providers. NULL: neither has it, or a
 * provider has failed, which config_load() reports. */
static const char *given_text(const struct presets_builder *f, enum config_id id)
{
    const char *text = properties_get(&f->given, config_row(id)->name), *fault;

    return text ? config_expand(f->world, &f->given, text, f->arena, &fault) : NULL;
}

/* The same, parsed as the node will parse it. NULL also if it is invalid. */
static const char *given_value(const struct presets_builder *f, enum config_id id)
{
    const char *text = given_text(f, id);
    char why[512];

    return text ? config_normalize(config_row(id), SLICE(text), f->arena, why, sizeof(why)) : NULL;
}

static bool is_given(const struct presets_builder *f, enum config_id id)
{
    const char *value = given_value(f, id);

    return value && *value;
}

/* The elements of a list, for slice_cut(). */
static struct slice given_list(const struct presets_builder *f, enum config_id id)
{
    return is_given(f, id) ? SLICE(given_value(f, id)) : SLICE_NULL;
}

/* Without its value, such a setting would seem to be absent, and the node would write files for other
 * settings. */
static bool check_providers(struct presets_builder *f)
{
    static const enum config_id needed[] = {C_cluster_pods,
                                            C_listeners,
                                            C_advertised_listeners,
                                            C_secure_authority_files,
                                            C_secure_admin_password_file,
                                            C_secure_credentials_dir};

    for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
        const char *name = config_row(needed[i])->name, *text = properties_get(&f->given, name), *fault;

        if (text && !config_expand(f->world, &f->given, text, f->arena, &fault)) {
            set_error(f, "%s: %s", name, fault);
            return false;
        }
    }
    return true;
}

static void add_preset(struct presets_builder *f, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static void add_preset(struct presets_builder *f, const char *fmt, ...)
{
    char text[2048];

    ASSERT(f->out->n < (int)(sizeof(f->out->v) / sizeof(f->out->v[0])));
    FORMAT_ARGUMENTS(text, fmt);
    f->out->v[f->out->n++] = arena_str(f->arena, SLICE(text));
}

/* Reads host, host:port or [v6]:port, which is a part of the setting `id`. */
static bool read_machine(struct presets_builder *f, enum config_id id, struct slice text, struct entry *e)
{
    struct slice host;

    e->port = CONTROLLER_PORT;
    if (!config_parse_host_port(text, &host, &e->port))
        host = text;
    if (host.len > 2 && host.p[0] == '[' && host.p[host.len - 1] == ']')
        host = slice_of(host.p + 1, host.len - 2);
    if (host.len == 0 || host.len > DIAL_HOST_MAX || e->port == 0 || memchr(host.p, '/', host.len)) {
        set_error(
            f,
            "%s must be host names or addresses, separated by commas, each with :PORT if the controller "
            "there doesn't listen on %d; \"%.*s\" is neither",
            config_row(id)->name, CONTROLLER_PORT, STR(text));
        return false;
    }
    e->host = arena_str(f->arena, host);
    return true;
}

static bool read_machine_list(struct presets_builder *f, enum config_id id)
{
    struct slice rest = given_list(f, id), one;

    while (slice_cut(&rest, ',', &one)) {
        if (!read_machine(f, id, slice_trim(one), &f->v[f->n]))
            return false;
        if (++f->n == MACHINES_MAX) {
            set_error(f, "%s can have at most %d machines; others join the cluster with cluster.join",
                      config_row(id)->name, MACHINES_MAX - 1);
            return false;
        }
    }
    return true;
}

/* ---- find this machine in the list ---- */

/* True if the names are equal, or if one of them only lacks the domain. */
static bool host_names_match(const char *a, const char *b)
{
    size_t len = strcspn(a, ".");

    if (strcasecmp(a, b) == 0)
        return true;
    return len == strcspn(b, ".") && strncasecmp(a, b, len) == 0 && (!a[len] || !b[len]);
}

/* Returns this machine's position in the list, counted from 1, by its name. 0: no entry or several entries
 * match. */
static int position_by_name(const struct presets_builder *f)
{
    char own[256];
    int place = 0, found = 0;

    host_name(f->io, own, sizeof(own));
    for (int i = 0; i < f->n; i++)
        if (host_names_match(own, f->v[i].host)) {
            place = i + 1;
            found++;
        }
    return found == 1 ? place : 0;
}

/* Finds this machine by its addresses. *unknown: an entry whose name can't be resolved at the moment. */
static int position_by_address(const struct presets_builder *f, const char **unknown)
{
    int place = 0, found = 0;

    for (int i = 0; i < f->n; i++) {
        struct addr v[ADDRESSES_MAX];
        bool own = false;
        int n;

        if (addr_resolve(f->io, f->v[i].host, f->v[i].port, v, ADDRESSES_MAX, &n))
            *unknown = f->v[i].host;
        for (int j = 0; j < n; j++)
            own |= is_own_address(f->io, &v[j]);
        if (own) {
            place = i + 1;
            found++;
        }
    }
    return found == 1 ? place : 0;
}

/* Where the metadata is: metadata.log.dir, else the first of log.dirs. NULL: Kafka's default. */
static const char *metadata_directory(const struct presets_builder *f)
{
    const char *dir = given_value(f, C_metadata_log_dir), *dirs = given_value(f, C_log_dirs);

    if (!dirs)
        dirs = given_value(f, C_log_dir);
    if (!dir && dirs)
        dir = arena_str(f->arena, slice_of(dirs, strcspn(dirs, ",")));
    return dir ? dir : f->from->data;
}

/* The id that an earlier start has written to the log directory. 0: there was none. */
static int32_t stored_node_id(const struct presets_builder *f)
{
    const char *dir = metadata_directory(f);
    struct log_meta meta;

    return dir && log_meta_read(f->io, dir, &meta) == E_OK ? meta.node_id : 0;
}

/* Returns this node's id, which is its position in the list; 0 after set_error(). */
static int32_t find_node_id(struct presets_builder *f)
{
    const char *text = given_value(f, C_node_id), *unknown = NULL, *list = given_value(f, C_cluster_nodes);
    int32_t id;

    if (!text)
        text = given_value(f, C_broker_id);
    if (text) {
        id = atoi(text);
        if (id < 1 || id > f->n)
            set_error(
                f,
                "node.id is the place of this machine in cluster.nodes: it must be from 1 to %d, not %s. "
                "Machines that aren't in the list join with --join",
                f->n, text);
        return id < 1 || id > f->n ? 0 : id;
    }
    id = f->n == 1 ? 1 : position_by_name(f);
    if (!id)
        id = stored_node_id(f);
    if (!id)
        id = position_by_address(f, &unknown);
    if (id >= 1 && id <= f->n)
        return id;
    if (unknown)
        set_error(
            f,
            "this machine isn't found in the list %s, and %s can't be resolved; --node-id N gives its place",
            list, unknown);
    else
        set_error(
            f,
            "this machine's name and addresses don't identify one entry of the list %s; --node-id N gives "
            "its place",
            list);
    if (unknown)
        f->out->error.temporary = true;
    return 0;
}

/* ---- presets ---- */

static const char *host_port(struct presets_builder *f, const char *host, unsigned port)
{
    return arena_printf(f->arena, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
}

static void add_replication_presets(struct presets_builder *f, int n)
{
    const int copies = min(n, 3), needed = min(n, 2);

    add_preset(f, "offsets.topic.replication.factor=%d", copies);
    add_preset(f, "transaction.state.log.replication.factor=%d", copies);
    add_preset(f, "transaction.state.log.min.isr=%d", needed);
    add_preset(f, "share.coordinator.state.topic.replication.factor=%d", copies);
    add_preset(f, "share.coordinator.state.topic.min.isr=%d", needed);
}

static const char *ip_string(struct presets_builder *f, const struct addr *a)
{
    char *text = arena_alloc(f->arena, IP_TEXT_MAX);

    ip_text(a->ip, text);
    return text;
}

/* Returns the address by which other machines most likely reach this one: the source address of its default
 * route. The destinations used to find it are reserved for documentation, and nothing is sent to them. */
static const char *public_address(struct presets_builder *f)
{
    static const char *const outside[] = {"192.0.2.1", "2001:db8::1"};

    for (int i = 0; i < 2; i++) {
        struct addr to = {.port = CONTROLLER_PORT}, from;

        if (ip_parse(SLICE(outside[i]), to.ip) && addr_local_for_peer(f->io, &to, &from) == E_OK)
            return ip_string(f, &from);
    }
    return "localhost";
}

static void add_single_node_presets(struct presets_builder *f)
{
    const bool secure = strcmp(f->protocol, "PLAINTEXT") != 0;
    /* Without a settings file, several single nodes may run on one machine, so each takes any free port. */
    const unsigned controller = f->from->path ? CONTROLLER_PORT : 0;

    add_preset(f, "process.roles=broker,controller");
    if (!is_given(f, C_broker_id))
        add_preset(f, "node.id=1");
    add_preset(f, "controller.quorum.bootstrap.servers=127.0.0.1:%d", CONTROLLER_PORT);
    add_preset(f, "listeners=%s://%s:%u,CONTROLLER://127.0.0.1:%u", f->protocol, secure ? "" : "127.0.0.1",
               (unsigned)f->from->port, controller);
    f->out->host = secure ? public_address(f) : "127.0.0.1";
    if (secure && !is_given(f, C_listeners))
        add_preset(f, "advertised.listeners=%s://%s", f->protocol,
                   host_port(f, f->out->host, (unsigned)f->from->port));
    add_preset(f,
               "group.initial.rebalance.delay.ms=0"); /* as in the server.properties that comes with Kafka */
    if (f->from->data && f->from->port == 0 && !is_given(f, C_listeners)) /* a node for a test */
        add_preset(f, "schema.registry.listener=127.0.0.1:0");
    add_replication_presets(f, 1);
}

static void add_topic_presets(struct presets_builder *f)
{
    add_preset(f, "default.replication.factor=%d", min(f->n, 3));
    if (f->n >= 3)
        add_preset(f, "min.insync.replicas=2");
    add_replication_presets(f, f->n);
}

static void add_voter_presets(struct presets_builder *f)
{
    const char *voters = "";

    for (int i = 0; i < f->n; i++)
        voters = arena_printf(f->arena, "%s%s%d@%s", voters, i ? "," : "", i + 1,
                              host_port(f, f->v[i].host, f->v[i].port));
    add_preset(f, "process.roles=broker,controller");
    add_preset(f, "controller.quorum.voters=%s", voters);
    add_preset(f, "controller.quorum.auto.join.enable=true");
}

static void add_observer_presets(struct presets_builder *f)
{
    const char *servers = "";

    for (int i = 0; i < f->n; i++)
        servers =
            arena_printf(f->arena, "%s%s%s", servers, i ? "," : "", host_port(f, f->v[i].host, f->v[i].port));
    add_preset(f, "process.roles=broker");
    add_preset(f, "controller.quorum.bootstrap.servers=%s", servers);
}

static bool add_cluster_presets(struct presets_builder *f)
{
    const struct entry *self;
    int32_t id;

    if (!read_machine_list(f, C_cluster_nodes) || !(id = find_node_id(f)))
        return false;
    self = &f->v[id - 1];
    f->out->place = id;
    if (f->from->port == self->port && !is_given(f, C_listeners)) {
        set_error(f,
                  "clients and controllers can't share port %u: in cluster.nodes, a port is the controller's",
                  self->port);
        return false;
    }
    add_voter_presets(f);
    add_preset(f, "node.id=%d", id);
    add_preset(f, "listeners=%s://:%u,CONTROLLER://:%u", f->protocol, (unsigned)f->from->port, self->port);
    f->out->host = self->host;
    if (!is_given(f, C_listeners))
        add_preset(f, "advertised.listeners=%s://%s,CONTROLLER://%s", f->protocol,
                   host_port(f, self->host, (unsigned)f->from->port), host_port(f, self->host, self->port));
    add_topic_presets(f);
    return true;
}

/* The address of this machine that its connections to the cluster come from. */
static const char *own_address(struct presets_builder *f)
{
    for (int i = 0; i < f->n; i++) {
        struct addr to, from;
        int n;

        if (addr_resolve(f->io, f->v[i].host, f->v[i].port, &to, 1, &n) == E_OK &&
            addr_local_for_peer(f->io, &to, &from) == E_OK)
            return ip_string(f, &from);
    }
    set_error(f, "cluster.join: %s can't be resolved", f->v[0].host);
    f->out->error.temporary = true;
    return NULL;
}

static bool add_join_presets(struct presets_builder *f)
{
    const char *own;

    if (!read_machine_list(f, C_cluster_join))
        return false;
    if (!is_given(f, C_node_id) && !is_given(f, C_broker_id)) {
        set_error(f, "a node that joins a cluster needs an id that no other node has: --node-id N");
        return false;
    }
    add_observer_presets(f);
    add_preset(f, "listeners=%s://:%u", f->protocol, (unsigned)f->from->port);
    add_preset(f, "default.replication.factor=3");
    if (is_given(f, C_listeners) || is_given(f, C_advertised_listeners))
        return true;
    own = own_address(f);
    f->out->host = own;
    if (own)
        add_preset(f, "advertised.listeners=%s://%s", f->protocol,
                   host_port(f, own, (unsigned)f->from->port));
    return own != NULL;
}

/* ---- cluster.pods ---- */

static void override(struct presets_builder *f, enum config_id id, const char *value)
{
    *vector_add(f->arena, &f->given) = (struct property){.name = config_row(id)->name, .value = value};
    *vector_add(f->arena, &f->out->overrides) = arena_printf(f->arena, "%s=%s", config_row(id)->name, value);
}

static bool read_pod(struct presets_builder *f, int ordinal, struct entry *e)
{
    const char *pattern = given_value(f, C_cluster_pods), *text = ordinal_expand(f->arena, pattern, ordinal);

    if (text && strcmp(text, pattern) != 0 && !strchr(text, ','))
        return read_machine(f, C_cluster_pods, SLICE(text), e);
    set_error(f,
              "cluster.pods must be one host name with {ordinal} in it, such as weir-{ordinal}.weir-nodes");
    return false;
}

/* Returns this pod's ordinal; -1 after set_error(). The host name must fit, because that of a machine may end
 * with a number too. */
static int find_ordinal(struct presets_builder *f, struct entry *self)
{
    const char *id = given_value(f, C_node_id) ?: given_value(f, C_broker_id);
    char own[256];

    host_name(f->io, own, sizeof(own));
    own[strcspn(own, ".")] = '\0';
    const int64_t ordinal = id ? atoll(id) - 1 : ordinal_of_host(own);
    if (ordinal >= 0 && ordinal <= ORDINAL_MAX && read_pod(f, (int)ordinal, self) &&
        (id || host_names_match(own, self->host)))
        return (int)ordinal;
    if (id)
        set_error(f, "with cluster.pods, node.id is the pod's ordinal plus one, so it can't be %s", id);
    else
        set_error(f,
                  "the host name %s isn't one of cluster.pods, %s; set node.id to the pod's ordinal plus one",
                  own, given_value(f, C_cluster_pods));
    return -1;
}

static bool insert_ordinal(struct presets_builder *f, int ordinal)
{
    static const enum config_id ids[] = {C_listeners, C_advertised_listeners,
                                         C_schema_registry_advertised_listener, C_secure_host_names};

    for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++) {
        const char *text = given_text(f, ids[i]);

        if (text && !(text = ordinal_expand(f->arena, text, ordinal))) {
            set_error(f, "%s: only {ordinal} and {NUMBER+ordinal} may be in braces",
                      config_row(ids[i])->name);
            return false;
        }
        if (text)
            override(f, ids[i], text);
    }
    return true;
}

/* Puts a listener at the front of the list `id`, unless that has one of this name. Returns the port of the
 * one in the list. */
static unsigned complete_listeners(struct presets_builder *f, enum config_id id, const char *name,
                                   const char *host, unsigned port)
{
    const char *others = given_text(f, id) ?: "";
    struct slice rest = SLICE(others), one;
    struct config_endpoint ep;

    while (slice_cut(&rest, ',', &one))
        if (config_parse_endpoint(slice_trim(one), &ep) && slice_is_caseless(ep.name, name))
            return ep.port;
    override(
        f, id,
        arena_printf(f->arena, "%s://%s%s%s", name, host_port(f, host, port), *others ? "," : "", others));
    return port;
}

static void add_pod_listener(struct presets_builder *f, const char *name, unsigned port)
{
    port = complete_listeners(f, C_listeners, name, "", port);
    (void)complete_listeners(f, C_advertised_listeners, name, f->out->host, port);
}

static bool add_pod_presets(struct presets_builder *f)
{
    const int voters = atoi(given_value(f, C_cluster_voters) ?: config_row(C_cluster_voters)->preset);
    struct entry self;

    if (is_given(f, C_cluster_nodes) || is_given(f, C_cluster_join)) {
        set_error(f, "cluster.pods can't be combined with cluster.nodes or cluster.join");
        return false;
    }
    for (; f->n < voters; f->n++)
        if (!read_pod(f, f->n, &f->v[f->n]))
            return false;
    const int ordinal = find_ordinal(f, &self);
    if (ordinal < 0 || !insert_ordinal(f, ordinal))
        return false;
    f->out->host = self.host;
    if (ordinal < voters) {
        f->out->place = ordinal + 1;
        add_voter_presets(f);
        add_pod_listener(f, "CONTROLLER", self.port);
    } else {
        f->out->kind = NODE_JOINS;
        add_observer_presets(f);
    }
    add_preset(f, "node.id=%d", ordinal + 1);
    if (voters > 1) /* a single pod has no other that could serve its clients meanwhile */
        add_preset(f, "dns.cache.ms=30000");
    add_pod_listener(f, f->protocol, (unsigned)f->from->port);
    add_topic_presets(f);
    return true;
}

/* ---- secure=true ---- */

static void host_add(struct presets_builder *f, const char **list, struct slice host)
{
    uint8_t ip[IP_BYTES];

    if (host.len)
        *list = arena_printf(f->arena, "%s,%s:%.*s", *list, ip_parse(host, ip) ? "IP" : "DNS", STR(host));
}

/* All names by which a client or another node may connect. */
static const char *certificate_host_names(struct presets_builder *f)
{
    static const enum config_id named[] = {C_listeners, C_advertised_listeners};
    static const enum config_id of_registry[] = {C_schema_registry_listener,
                                                 C_schema_registry_advertised_listener};
    const char *list = "DNS:localhost,IP:127.0.0.1,IP:::1";
    char own[256];

    host_name(f->io, own, sizeof(own));
    host_add(f, &list, SLICE(own));
    if (f->out->host)
        host_add(f, &list, SLICE(f->out->host));
    for (struct slice rest = given_list(f, C_secure_host_names), one; slice_cut(&rest, ',', &one);)
        host_add(f, &list, slice_trim(one));
    for (int i = 0; i < 2; i++) {
        struct slice rest = given_list(f, named[i]), one;
        struct config_endpoint ep;

        while (slice_cut(&rest, ',', &one))
            if (config_parse_endpoint(slice_trim(one), &ep))
                host_add(f, &list, ep.host);
    }
    for (int i = 0; i < 2; i++) {
        const char *value = given_value(f, of_registry[i]);
        struct slice host;

        if (value && config_parse_host_port(SLICE(value), &host, &(uint16_t){0}))
            host_add(f, &list, host);
    }
    return list;
}

/* An operator's super.users overrides the preset. Fails if it lacks the nodes' own user, because that would
 * lock the nodes out. */
static bool check_super_users(struct presets_builder *f)
{
    const char *users = given_value(f, C_super_users);

    if (!users || strstr(users, "User:" SECURED_NODE))
        return true;
    set_error(f, "super.users: with secure=true it must also name User:" SECURED_NODE
                 ", the user that the nodes use to log in to each other");
    return false;
}

/* NULL: the setting is absent or empty. */
static const char *given_path(const struct presets_builder *f, enum config_id id)
{
    return is_given(f, id) ? given_value(f, id) : NULL;
}

static bool add_security_presets(struct presets_builder *f)
{
    const char *dir = metadata_directory(f);
    const bool creates = f->out->kind == NODE_ALONE || (f->out->kind == NODE_CLUSTER && f->out->place == 1);
    const struct secured_node node = {.io = f->io,
                                      .arena = f->arena,
                                      .error = &f->out->error,
                                      .dir = dir ? dir : config_row(C_log_dir)->preset,
                                      .creator = creates ? NULL : f->v[0].host,
                                      .hosts = certificate_host_names(f),
                                      .authority_files = given_list(f, C_secure_authority_files),
                                      .password_file = given_path(f, C_secure_admin_password_file),
                                      .credentials_dir = given_path(f, C_secure_credentials_dir),
                                      .issues = f->from->issues,
                                      .writes = f->from->starts};
    struct secured *s = &f->out->secured;

    if (!check_super_users(f) || !secured_prepare(&node, s))
        return false;
    for (int i = 0; i < s->n; i++)
        f->out->v[f->out->n++] = s->v[i];
    add_preset(f, "schema.registry.security.protocol=SASL_SSL");
    if (!is_given(f, C_inter_broker_listener_name))
        add_preset(f, "security.inter.broker.protocol=SASL_SSL");
    return true;
}

/* Whoever names these files expects a login, so the node must not start without one. */
static bool has_secret_files(const struct presets_builder *f)
{
    return is_given(f, C_secure_authority_files) || is_given(f, C_secure_admin_password_file) ||
           is_given(f, C_secure_credentials_dir);
}

static bool wants_security(const struct presets_builder *f)
{
    const char *value = given_value(f, C_secure);

    return value && strcmp(value, "true") == 0;
}

/* Each listener that isn't named after a protocol gets that of the node. */
static void add_protocol_map(struct presets_builder *f)
{
    const char *map = arena_printf(
        f->arena,
        ",PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:%s",
        f->protocol);
    struct slice rest = given_list(f, C_listeners), one;
    struct config_endpoint ep;

    while (slice_cut(&rest, ',', &one) && config_parse_endpoint(slice_trim(one), &ep)) {
        const char *key = arena_printf(f->arena, ",%s:", arena_str(f->arena, ep.name));

        if (!strcasestr(map, key))
            map = arena_printf(f->arena, "%s%s%s", map, key, f->protocol);
    }
    add_preset(f, "listener.security.protocol.map=%s", map + 1);
}

static bool add_presets_for_kind(struct presets_builder *f)
{
    switch (f->out->kind) {
    case NODE_ALONE:
        add_single_node_presets(f);
        return true;
    case NODE_CLUSTER:
        return is_given(f, C_cluster_pods) ? add_pod_presets(f) : add_cluster_presets(f);
    default:
        return add_join_presets(f);
    }
}

bool node_presets_find(struct io *io, const struct config_world *world, struct arena *arena,
                       const struct node_source *from, struct node_presets *out)
{
    struct presets_builder f = {.io = io, .world = world, .arena = arena, .from = from, .out = out};

    *out = (struct node_presets){.kind = NODE_GIVEN};
    if (from->path && !settings_file_read(&f, from->path))
        return false;
    set_arguments_read(&f);
    if (is_given(&f, C_cluster_nodes) || is_given(&f, C_cluster_pods))
        out->kind = NODE_CLUSTER;
    else if (is_given(&f, C_cluster_join))
        out->kind = NODE_JOINS;
    else if (from->data || (from->path && !is_given(&f, C_process_roles)))
        out->kind = NODE_ALONE;
    if (out->kind == NODE_GIVEN && wants_security(&f))
        set_error(&f, "secure=true chooses the listeners itself: leave out process.roles, or set "
                      "listeners, ssl.* and sasl.* instead");
    if (has_secret_files(&f) && !is_given(&f, C_secure))
        set_error(
            &f,
            "secure.authority.files, secure.admin.password.file and secure.credentials.dir need secure=true");
    if (from->issues && !(wants_security(&f) && is_given(&f, C_secure_credentials_dir)))
        set_error(&f, "--issue-credentials needs secure=true and secure.credentials.dir");
    if (out->kind == NODE_GIVEN || out->error.text)
        return !out->error.text;
    if (!check_providers(&f))
        return false;
    f.protocol = wants_security(&f) ? "SASL_SSL" : "PLAINTEXT";
    add_preset(&f, "controller.listener.names=CONTROLLER");
    if (from->data)
        add_preset(&f, "log.dirs=%s", from->data);
    /* A node on a non-default port is probably a second node on this machine, where the first already has the
     * status page's port. */
    if (from->data && from->port == NODE_PORT)
        add_preset(&f, "metrics.listener=127.0.0.1:%d", PAGE_PORT);
    if (!add_presets_for_kind(&f))
        return false;
    if (wants_security(&f) || is_given(&f, C_cluster_pods))
        add_protocol_map(&f);
    return !wants_security(&f) || add_security_presets(&f);
}
