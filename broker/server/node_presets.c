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

/* One machine of the cluster, with its controller's port. */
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
    struct entry v[MACHINES_MAX]; /* from cluster.nodes, cluster.join or cluster.pods */
    int n;
    const char *protocol; /* for clients: PLAINTEXT or SASL_SSL */
};

static void set_error(struct presets_builder *builder, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
static void set_error(struct presets_builder *builder, const char *fmt, ...)
{
    char text[4096];

    FORMAT_ARGUMENTS(text, fmt);
    builder->out->error.text = arena_str(builder->arena, SLICE(text));
}

/* ---- the operator's settings ---- */

static bool settings_file_read(struct presets_builder *builder, const char *path)
{
    struct bytes text;

    bytes_init(&text, io_heap(builder->io));
    enum err err = whole_file_read(builder->io, path, SIZE_MAX, &text);
    const char *wrong = NULL;

    if (err)
        set_error(builder, "%s can't be read: %s", path, err_text(err));
    else
        wrong = properties_parse(builder->arena, bytes_slice(&text), &builder->given);
    if (wrong)
        set_error(builder, "%s: %s", path, wrong);
    bytes_drop(&text);
    return !builder->out->error.text;
}

static void set_arguments_read(struct presets_builder *builder)
{
    struct property p;

    for (int i = 0; i < builder->from->n_sets; i++)
        if (property_split(builder->arena, builder->from->sets[i], &p))
            *vector_add(builder->arena, &builder->given) = p;
}

/* Returns the text of a setting in the arguments or the file, after the config providers have expanded it.
 * Returns NULL if neither has the setting, or if a provider has failed, which config_load() reports. */
static const char *given_text(const struct presets_builder *builder, enum config_id id)
{
    const char *text = properties_get(&builder->given, config_row(id)->name);
    const char *fault;

    return text ? config_expand(builder->world, &builder->given, text, builder->arena, &fault) : NULL;
}

/* Like given_text(), but parsed as the node will parse it. Also returns NULL if the value is invalid. */
static const char *given_value(const struct presets_builder *builder, enum config_id id)
{
    const char *text = given_text(builder, id);
    char why[512];

    return text ? config_normalize(config_row(id), SLICE(text), builder->arena, why, sizeof(why)) : NULL;
}

static bool is_given(const struct presets_builder *builder, enum config_id id)
{
    const char *value = given_value(builder, id);

    return value && *value;
}

/* Returns the value of a list for slice_cut(), or null if the list is absent or empty. */
static struct slice given_list(const struct presets_builder *builder, enum config_id id)
{
    return is_given(builder, id) ? SLICE(given_value(builder, id)) : SLICE_NULL;
}

/* Fails if a config provider can't expand one of the settings from which the presets follow. Such a setting
 * would seem to be absent, and the node would write files that belong to other settings. */
static bool check_providers(struct presets_builder *builder)
{
    static const enum config_id needed[] = {C_cluster_pods,
                                            C_listeners,
                                            C_advertised_listeners,
                                            C_secure_authority_files,
                                            C_secure_admin_password_file,
                                            C_secure_credentials_dir};

    for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
        const char *name = config_row(needed[i])->name;
        const char *text = properties_get(&builder->given, name);
        const char *fault;

        if (text && !config_expand(builder->world, &builder->given, text, builder->arena, &fault)) {
            set_error(builder, "%s: %s", name, fault);
            return false;
        }
    }
    return true;
}

static void add_preset(struct presets_builder *builder, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));
static void add_preset(struct presets_builder *builder, const char *fmt, ...)
{
    char text[2048];

    ASSERT(builder->out->n < (int)(sizeof(builder->out->v) / sizeof(builder->out->v[0])));
    FORMAT_ARGUMENTS(text, fmt);
    builder->out->v[builder->out->n++] = arena_str(builder->arena, SLICE(text));
}

/* Reads host, host:port or [v6]:port, which is a part of the setting `id`. */
static bool read_machine(struct presets_builder *builder, enum config_id id, struct slice text,
                         struct entry *e)
{
    struct slice host;

    e->port = CONTROLLER_PORT;
    if (!config_parse_host_port(text, &host, &e->port))
        host = text;
    if (host.len > 2 && host.p[0] == '[' && host.p[host.len - 1] == ']')
        host = slice_of(host.p + 1, host.len - 2);
    if (host.len == 0 || host.len > DIAL_HOST_MAX || e->port == 0 || memchr(host.p, '/', host.len)) {
        set_error(
            builder,
            "%s must be host names or addresses, separated by commas, each with :PORT if the controller "
            "there doesn't listen on %d; \"%.*s\" is neither",
            config_row(id)->name, CONTROLLER_PORT, STR(text));
        return false;
    }
    e->host = arena_str(builder->arena, host);
    return true;
}

static bool read_machine_list(struct presets_builder *builder, enum config_id id)
{
    struct slice rest = given_list(builder, id), one;

    while (slice_cut(&rest, ',', &one)) {
        if (!read_machine(builder, id, slice_trim(one), &builder->v[builder->n]))
            return false;
        if (++builder->n == MACHINES_MAX) {
            set_error(builder, "%s can have at most %d machines; others join the cluster with cluster.join",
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

/* Returns this machine's position in the list, counted from 1, by its name. Returns 0 unless exactly one
 * entry matches. */
static int position_by_name(const struct presets_builder *builder)
{
    char own[256];
    int place = 0, found = 0;

    host_name(builder->io, own, sizeof(own));
    for (int i = 0; i < builder->n; i++)
        if (host_names_match(own, builder->v[i].host)) {
            place = i + 1;
            found++;
        }
    return found == 1 ? place : 0;
}

/* Like position_by_name(), but compares addresses. Sets *unknown to an entry whose name can't be resolved at
 * the moment, if there is one. */
static int position_by_address(const struct presets_builder *builder, const char **unknown)
{
    int place = 0, found = 0;

    for (int i = 0; i < builder->n; i++) {
        struct addr v[ADDRESSES_MAX];
        bool own = false;
        int n;

        if (addr_resolve(builder->io, builder->v[i].host, builder->v[i].port, v, ADDRESSES_MAX, &n))
            *unknown = builder->v[i].host;
        for (int j = 0; j < n; j++)
            own |= is_own_address(builder->io, &v[j]);
        if (own) {
            place = i + 1;
            found++;
        }
    }
    return found == 1 ? place : 0;
}

/* Returns where the metadata is: metadata.log.dir, or else the first of log.dirs. NULL means Kafka's
 * default. */
static const char *metadata_directory(const struct presets_builder *builder)
{
    const char *dir = given_value(builder, C_metadata_log_dir);
    const char *dirs = given_value(builder, C_log_dirs);

    if (!dirs)
        dirs = given_value(builder, C_log_dir);
    if (!dir && dirs)
        dir = arena_str(builder->arena, slice_of(dirs, strcspn(dirs, ",")));
    return dir ? dir : builder->from->data;
}

/* Returns the id that an earlier start has written to the log directory, or 0. */
static int32_t stored_node_id(const struct presets_builder *builder)
{
    const char *dir = metadata_directory(builder);
    struct log_meta meta;

    return dir && log_meta_read(builder->io, dir, &meta) == E_OK ? meta.node_id : 0;
}

/* Returns this node's id, which is its position in the list, or 0 after set_error(). The operator's node.id
 * counts first, then the machine's name, then the id of an earlier start, and last the machine's addresses,
 * which need a name server. */
static int32_t find_node_id(struct presets_builder *builder)
{
    const char *text = given_value(builder, C_node_id);
    const char *list = given_value(builder, C_cluster_nodes);
    const char *unknown = NULL;

    if (!text)
        text = given_value(builder, C_broker_id);
    if (text) {
        const int32_t given = atoi(text);

        if (given >= 1 && given <= builder->n)
            return given;
        set_error(builder,
                  "node.id is the place of this machine in cluster.nodes: it must be from 1 to %d, not %s. "
                  "Machines that aren't in the list join with --join",
                  builder->n, text);
        return 0;
    }
    int32_t id = builder->n == 1 ? 1 : position_by_name(builder);

    if (!id)
        id = stored_node_id(builder);
    if (!id)
        id = position_by_address(builder, &unknown);
    if (id >= 1 && id <= builder->n)
        return id;
    if (unknown)
        set_error(
            builder,
            "this machine isn't found in the list %s, and %s can't be resolved; --node-id N gives its place",
            list, unknown);
    else
        set_error(
            builder,
            "this machine's name and addresses don't identify one entry of the list %s; --node-id N gives "
            "its place",
            list);
    if (unknown)
        builder->out->error.temporary = true;
    return 0;
}

/* ---- presets ---- */

static const char *host_port(struct presets_builder *builder, const char *host, unsigned port)
{
    return arena_printf(builder->arena, strchr(host, ':') ? "[%s]:%u" : "%s:%u", host, port);
}

/* Kafka's defaults for the internal topics need three brokers. This lowers them to what `n` machines can
 * give. */
static void add_replication_presets(struct presets_builder *builder, int n)
{
    const int copies = min(n, 3);
    const int needed = min(n, 2);

    add_preset(builder, "offsets.topic.replication.factor=%d", copies);
    add_preset(builder, "transaction.state.log.replication.factor=%d", copies);
    add_preset(builder, "transaction.state.log.min.isr=%d", needed);
    add_preset(builder, "share.coordinator.state.topic.replication.factor=%d", copies);
    add_preset(builder, "share.coordinator.state.topic.min.isr=%d", needed);
}

static const char *ip_string(struct presets_builder *builder, const struct addr *a)
{
    char *text = arena_alloc(builder->arena, IP_TEXT_MAX);

    ip_text(a->ip, text);
    return text;
}

/* Returns the address by which other machines most likely reach this one: the source address of its default
 * route. The destinations used to find it are reserved for documentation, and nothing is sent to them. */
static const char *public_address(struct presets_builder *builder)
{
    static const char *const outside[] = {"192.0.2.1", "2001:db8::1"};

    for (int i = 0; i < 2; i++) {
        struct addr to = {.port = CONTROLLER_PORT}, from;

        if (ip_parse(SLICE(outside[i]), to.ip) && addr_local_for_peer(builder->io, &to, &from) == E_OK)
            return ip_string(builder, &from);
    }
    return "localhost";
}

static void add_single_node_presets(struct presets_builder *builder)
{
    const bool secure = strcmp(builder->protocol, "PLAINTEXT") != 0;
    /* Without a settings file, several single nodes may run on one machine, so each takes any free port. */
    const unsigned controller = builder->from->path ? CONTROLLER_PORT : 0;

    add_preset(builder, "process.roles=broker,controller");
    if (!is_given(builder, C_broker_id))
        add_preset(builder, "node.id=1");
    add_preset(builder, "controller.quorum.bootstrap.servers=127.0.0.1:%d", CONTROLLER_PORT);
    add_preset(builder, "listeners=%s://%s:%u,CONTROLLER://127.0.0.1:%u", builder->protocol,
               secure ? "" : "127.0.0.1", (unsigned)builder->from->port, controller);
    builder->out->host = secure ? public_address(builder) : "127.0.0.1";
    if (secure && !is_given(builder, C_listeners))
        add_preset(builder, "advertised.listeners=%s://%s", builder->protocol,
                   host_port(builder, builder->out->host, (unsigned)builder->from->port));
    /* As in the server.properties that comes with Kafka. */
    add_preset(builder, "group.initial.rebalance.delay.ms=0");
    if (builder->from->data && builder->from->port == 0 &&
        !is_given(builder, C_listeners)) /* a node for a test */
        add_preset(builder, "schema.registry.listener=127.0.0.1:0");
    add_replication_presets(builder, 1);
}

static void add_topic_presets(struct presets_builder *builder)
{
    add_preset(builder, "default.replication.factor=%d", min(builder->n, 3));
    if (builder->n >= 3)
        add_preset(builder, "min.insync.replicas=2");
    add_replication_presets(builder, builder->n);
}

static void add_voter_presets(struct presets_builder *builder)
{
    const char *voters = "";

    for (int i = 0; i < builder->n; i++)
        voters = arena_printf(builder->arena, "%s%s%d@%s", voters, i ? "," : "", i + 1,
                              host_port(builder, builder->v[i].host, builder->v[i].port));
    add_preset(builder, "process.roles=broker,controller");
    add_preset(builder, "controller.quorum.voters=%s", voters);
    add_preset(builder, "controller.quorum.auto.join.enable=true");
}

static void add_observer_presets(struct presets_builder *builder)
{
    const char *servers = "";

    for (int i = 0; i < builder->n; i++)
        servers = arena_printf(builder->arena, "%s%s%s", servers, i ? "," : "",
                               host_port(builder, builder->v[i].host, builder->v[i].port));
    add_preset(builder, "process.roles=broker");
    add_preset(builder, "controller.quorum.bootstrap.servers=%s", servers);
}

static bool add_cluster_presets(struct presets_builder *builder)
{
    if (!read_machine_list(builder, C_cluster_nodes))
        return false;
    const int32_t id = find_node_id(builder);

    if (!id)
        return false;
    const struct entry *self = &builder->v[id - 1];

    builder->out->place = id;
    if (builder->from->port == self->port && !is_given(builder, C_listeners)) {
        set_error(builder,
                  "clients and controllers can't share port %u: in cluster.nodes, a port is the controller's",
                  self->port);
        return false;
    }
    add_voter_presets(builder);
    add_preset(builder, "node.id=%d", id);
    add_preset(builder, "listeners=%s://:%u,CONTROLLER://:%u", builder->protocol,
               (unsigned)builder->from->port, self->port);
    builder->out->host = self->host;
    if (!is_given(builder, C_listeners))
        add_preset(builder, "advertised.listeners=%s://%s,CONTROLLER://%s", builder->protocol,
                   host_port(builder, self->host, (unsigned)builder->from->port),
                   host_port(builder, self->host, self->port));
    add_topic_presets(builder);
    return true;
}

/* Returns the address from which this machine's connections to the cluster come, or NULL after
 * set_error(). */
static const char *own_address(struct presets_builder *builder)
{
    bool are_all_gone = true;

    for (int i = 0; i < builder->n; i++) {
        struct addr to, from;
        int n;
        const enum err err = addr_resolve(builder->io, builder->v[i].host, builder->v[i].port, &to, 1, &n);

        if (!err && addr_local_for_peer(builder->io, &to, &from) == E_OK)
            return ip_string(builder, &from);
        are_all_gone &= err == E_NOENT;
    }
    /* The listed machines may all have been replaced. A broker that has joined before finds their successors
     * in its copy of the metadata. */
    if (are_all_gone && stored_node_id(builder) > 0 && strcmp(public_address(builder), "localhost") != 0)
        return public_address(builder);
    set_error(builder, "cluster.join: %s can't be resolved", builder->v[0].host);
    builder->out->error.temporary = true;
    return NULL;
}

static bool add_join_presets(struct presets_builder *builder)
{
    if (!read_machine_list(builder, C_cluster_join))
        return false;
    if (!is_given(builder, C_node_id) && !is_given(builder, C_broker_id)) {
        set_error(builder, "a node that joins a cluster needs an id that no other node has: --node-id N");
        return false;
    }
    add_observer_presets(builder);
    add_preset(builder, "listeners=%s://:%u", builder->protocol, (unsigned)builder->from->port);
    add_preset(builder, "default.replication.factor=3");
    if (is_given(builder, C_listeners) || is_given(builder, C_advertised_listeners))
        return true;
    const char *own = own_address(builder);

    builder->out->host = own;
    if (own)
        add_preset(builder, "advertised.listeners=%s://%s", builder->protocol,
                   host_port(builder, own, (unsigned)builder->from->port));
    return own != NULL;
}

/* ---- cluster.pods ---- */

/* Replaces the operator's value of a setting, both for the node and for the rest of this file. */
static void override(struct presets_builder *builder, enum config_id id, const char *value)
{
    *vector_add(builder->arena, &builder->given) =
        (struct property){.name = config_row(id)->name, .value = value};
    *vector_add(builder->arena, &builder->out->overrides) =
        arena_printf(builder->arena, "%s=%s", config_row(id)->name, value);
}

/* Reads the name of the pod with this ordinal from the pattern in cluster.pods. */
static bool read_pod(struct presets_builder *builder, int ordinal, struct entry *e)
{
    const char *pattern = given_value(builder, C_cluster_pods);
    const char *text = ordinal_expand(builder->arena, pattern, ordinal);

    if (text && strcmp(text, pattern) != 0 && !strchr(text, ','))
        return read_machine(builder, C_cluster_pods, SLICE(text), e);
    set_error(builder,
              "cluster.pods must be one host name with {ordinal} in it, such as weir-{ordinal}.weir-nodes");
    return false;
}

/* Returns this pod's ordinal, or -1 after set_error(). Without node.id the ordinal comes from the host name.
 * That name must then be one of cluster.pods, because an ordinary machine's name may end with a number
 * too. */
static int find_ordinal(struct presets_builder *builder, struct entry *self)
{
    const char *id = given_value(builder, C_node_id) ?: given_value(builder, C_broker_id);
    char own[256];

    host_name(builder->io, own, sizeof(own));
    own[strcspn(own, ".")] = '\0';
    const int64_t ordinal = id ? atoll(id) - 1 : ordinal_of_host(own);
    if (ordinal >= 0 && ordinal <= ORDINAL_MAX && read_pod(builder, (int)ordinal, self)) {
        if (id || host_names_match(own, self->host))
            return (int)ordinal;
    }
    if (id)
        set_error(builder, "with cluster.pods, node.id is the pod's ordinal plus one, so it can't be %s", id);
    else
        set_error(builder,
                  "the host name %s isn't one of cluster.pods, %s; set node.id to the pod's ordinal plus one",
                  own, given_value(builder, C_cluster_pods));
    return -1;
}

static bool insert_ordinal(struct presets_builder *builder, int ordinal)
{
    static const enum config_id ids[] = {C_listeners, C_advertised_listeners,
                                         C_schema_registry_advertised_listener, C_secure_host_names};

    for (size_t i = 0; i < sizeof(ids) / sizeof(ids[0]); i++) {
        const char *text = given_text(builder, ids[i]);

        if (!text)
            continue;
        const char *expanded = ordinal_expand(builder->arena, text, ordinal);

        if (!expanded) {
            set_error(builder, "%s: only {ordinal} and {NUMBER+ordinal} may be in braces",
                      config_row(ids[i])->name);
            return false;
        }
        override(builder, ids[i], expanded);
    }
    return true;
}

/* Puts a listener at the front of the setting `id`, unless the setting has a listener of this name already.
 * Returns the port that the listener has in the setting. */
static unsigned complete_listeners(struct presets_builder *builder, enum config_id id, const char *name,
                                   const char *host, unsigned port)
{
    const char *others = given_text(builder, id) ?: "";
    struct slice rest = SLICE(others), one;
    struct config_endpoint ep;

    while (slice_cut(&rest, ',', &one))
        if (config_parse_endpoint(slice_trim(one), &ep) && slice_is_caseless(ep.name, name))
            return ep.port;
    override(builder, id,
             arena_printf(builder->arena, "%s://%s%s%s", name, host_port(builder, host, port),
                          *others ? "," : "", others));
    return port;
}

static void add_pod_listener(struct presets_builder *builder, const char *name, unsigned port)
{
    port = complete_listeners(builder, C_listeners, name, "", port);
    (void)complete_listeners(builder, C_advertised_listeners, name, builder->out->host, port);
}

/* The first cluster.voters pods are brokers and voters. Further pods are only brokers. */
static bool add_pod_presets(struct presets_builder *builder)
{
    const int voters = atoi(given_value(builder, C_cluster_voters) ?: config_row(C_cluster_voters)->preset);
    struct entry self;

    if (is_given(builder, C_cluster_nodes) || is_given(builder, C_cluster_join)) {
        set_error(builder, "cluster.pods can't be combined with cluster.nodes or cluster.join");
        return false;
    }
    for (; builder->n < voters; builder->n++)
        if (!read_pod(builder, builder->n, &builder->v[builder->n]))
            return false;
    const int ordinal = find_ordinal(builder, &self);
    if (ordinal < 0 || !insert_ordinal(builder, ordinal))
        return false;
    builder->out->host = self.host;
    if (ordinal < voters) {
        builder->out->place = ordinal + 1;
        add_voter_presets(builder);
        add_pod_listener(builder, "CONTROLLER", self.port);
    } else {
        builder->out->kind = NODE_JOINS;
        add_observer_presets(builder);
    }
    add_preset(builder, "node.id=%d", ordinal + 1);
    if (voters > 1) /* a single pod has no other that could serve its clients meanwhile */
        add_preset(builder, "dns.cache.ms=30000");
    add_pod_listener(builder, builder->protocol, (unsigned)builder->from->port);
    add_topic_presets(builder);
    return true;
}

/* ---- secure=true ---- */

static void host_add(struct presets_builder *builder, const char **list, struct slice host)
{
    uint8_t ip[IP_BYTES];

    if (host.len)
        *list =
            arena_printf(builder->arena, "%s,%s:%.*s", *list, ip_parse(host, ip) ? "IP" : "DNS", STR(host));
}

/* Returns all names by which a client or another node may connect, for this node's certificate. */
static const char *certificate_host_names(struct presets_builder *builder)
{
    static const enum config_id named[] = {C_listeners, C_advertised_listeners};
    static const enum config_id of_registry[] = {C_schema_registry_listener,
                                                 C_schema_registry_advertised_listener};
    const char *list = "DNS:localhost,IP:127.0.0.1,IP:::1";
    char own[256];

    host_name(builder->io, own, sizeof(own));
    host_add(builder, &list, SLICE(own));
    if (builder->out->host)
        host_add(builder, &list, SLICE(builder->out->host));
    for (struct slice rest = given_list(builder, C_secure_host_names), one; slice_cut(&rest, ',', &one);)
        host_add(builder, &list, slice_trim(one));
    for (int i = 0; i < 2; i++) {
        struct slice rest = given_list(builder, named[i]), one;
        struct config_endpoint ep;

        while (slice_cut(&rest, ',', &one))
            if (config_parse_endpoint(slice_trim(one), &ep))
                host_add(builder, &list, ep.host);
    }
    for (int i = 0; i < 2; i++) {
        const char *value = given_value(builder, of_registry[i]);
        struct slice host;

        if (value && config_parse_host_port(SLICE(value), &host, &(uint16_t){0}))
            host_add(builder, &list, host);
    }
    return list;
}

/* An operator's super.users overrides the preset. Fails if it lacks the nodes' own user, because that would
 * lock the nodes out. */
static bool check_super_users(struct presets_builder *builder)
{
    const char *users = given_value(builder, C_super_users);

    if (!users || strstr(users, "User:" SECURED_NODE))
        return true;
    set_error(builder, "super.users: with secure=true it must also name User:" SECURED_NODE
                       ", the user that the nodes use to log in to each other");
    return false;
}

/* Returns NULL if the setting is absent or empty. */
static const char *given_path(const struct presets_builder *builder, enum config_id id)
{
    return is_given(builder, id) ? given_value(builder, id) : NULL;
}

static bool add_security_presets(struct presets_builder *builder)
{
    const char *dir = metadata_directory(builder);
    /* The first machine of a cluster creates its certificate authority. */
    const bool is_first = builder->out->kind == NODE_CLUSTER && builder->out->place == 1;
    const bool creates = builder->out->kind == NODE_ALONE || is_first;
    const struct secured_node node = {.io = builder->io,
                                      .arena = builder->arena,
                                      .error = &builder->out->error,
                                      .dir = dir ? dir : config_row(C_log_dir)->preset,
                                      .creator = creates ? NULL : builder->v[0].host,
                                      .hosts = certificate_host_names(builder),
                                      .authority_files = given_list(builder, C_secure_authority_files),
                                      .password_file = given_path(builder, C_secure_admin_password_file),
                                      .credentials_dir = given_path(builder, C_secure_credentials_dir),
                                      .issues = builder->from->issues,
                                      .writes = builder->from->starts};
    struct secured *s = &builder->out->secured;

    if (!check_super_users(builder) || !secured_prepare(&node, s))
        return false;
    for (int i = 0; i < s->n; i++)
        builder->out->v[builder->out->n++] = s->v[i];
    add_preset(builder, "schema.registry.security.protocol=SASL_SSL");
    if (!is_given(builder, C_inter_broker_listener_name))
        add_preset(builder, "security.inter.broker.protocol=SASL_SSL");
    return true;
}

/* Whoever names these files expects a login, so the node must not start without one. */
static bool has_secret_files(const struct presets_builder *builder)
{
    return is_given(builder, C_secure_authority_files) || is_given(builder, C_secure_admin_password_file) ||
           is_given(builder, C_secure_credentials_dir);
}

static bool wants_security(const struct presets_builder *builder)
{
    const char *value = given_value(builder, C_secure);

    return value && strcmp(value, "true") == 0;
}

/* Gives each listener that isn't named after a protocol the node's protocol. */
static void add_protocol_map(struct presets_builder *builder)
{
    const char *map = arena_printf(
        builder->arena,
        ",PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:%s",
        builder->protocol);
    struct slice rest = given_list(builder, C_listeners), one;
    struct config_endpoint ep;

    while (slice_cut(&rest, ',', &one) && config_parse_endpoint(slice_trim(one), &ep)) {
        const char *key = arena_printf(builder->arena, ",%s:", arena_str(builder->arena, ep.name));

        if (!strcasestr(map, key))
            map = arena_printf(builder->arena, "%s%s%s", map, key, builder->protocol);
    }
    add_preset(builder, "listener.security.protocol.map=%s", map + 1);
}

static bool add_presets_for_kind(struct presets_builder *builder)
{
    switch (builder->out->kind) {
    case NODE_ALONE:
        add_single_node_presets(builder);
        return true;
    case NODE_CLUSTER:
        if (is_given(builder, C_cluster_pods))
            return add_pod_presets(builder);
        return add_cluster_presets(builder);
    default:
        return add_join_presets(builder);
    }
}

bool node_presets_find(struct io *io, const struct config_world *world, struct arena *arena,
                       const struct node_source *from, struct node_presets *out)
{
    struct presets_builder builder = {.io = io, .world = world, .arena = arena, .from = from, .out = out};

    *out = (struct node_presets){.kind = NODE_GIVEN};
    if (from->path && !settings_file_read(&builder, from->path))
        return false;
    set_arguments_read(&builder);
    if (is_given(&builder, C_cluster_nodes) || is_given(&builder, C_cluster_pods))
        out->kind = NODE_CLUSTER;
    else if (is_given(&builder, C_cluster_join))
        out->kind = NODE_JOINS;
    else if (from->data || (from->path && !is_given(&builder, C_process_roles)))
        out->kind = NODE_ALONE;
    if (out->kind == NODE_GIVEN && wants_security(&builder))
        set_error(&builder, "secure=true chooses the listeners itself, so it needs cluster.nodes or "
                            "cluster.join, or a single node without process.roles. With listeners of your "
                            "own, leave out secure=true, and set ssl.* and sasl.*");
    if (has_secret_files(&builder) && !is_given(&builder, C_secure))
        set_error(
            &builder,
            "secure.authority.files, secure.admin.password.file and secure.credentials.dir need secure=true");
    if (from->issues && !(wants_security(&builder) && is_given(&builder, C_secure_credentials_dir)))
        set_error(&builder, "--issue-credentials needs secure=true and secure.credentials.dir");
    if (out->kind == NODE_GIVEN || out->error.text)
        return !out->error.text;
    if (!check_providers(&builder))
        return false;
    builder.protocol = wants_security(&builder) ? "SASL_SSL" : "PLAINTEXT";
    add_preset(&builder, "controller.listener.names=CONTROLLER");
    if (from->data)
        add_preset(&builder, "log.dirs=%s", from->data);
    /* A node on a non-default port is probably a second node on this machine, where the first already has the
     * status page's port. */
    if (from->data && from->port == NODE_PORT)
        add_preset(&builder, "metrics.listener=127.0.0.1:%d", PAGE_PORT);
    if (!add_presets_for_kind(&builder))
        return false;
    if (wants_security(&builder) || is_given(&builder, C_cluster_pods))
        add_protocol_map(&builder);
    return !wants_security(&builder) || add_security_presets(&builder);
}
