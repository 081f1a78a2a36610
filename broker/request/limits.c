/* Computes the network limits from the settings: connections, their rate, their idle time, and request
 * sizes. */
#include "base/text/text.h"
#include "broker/request/http_port.h"
#include "broker/request/internal.h"

enum {
    IP_ADDRS_MAX = 8,
    CONTROLLER_FILES_PART = 16,
    REGISTRY_PART = 8, /* of the files and of the memory */
    REGISTRY_CONNS_MAX = 4096,
    BUDGET_USUAL = 384 << 20, /* a third of it holds the largest request that Kafka accepts by default */
    CONN_BYTES = 64 << 10     /* what a connection may hold outside the budgets, TLS included */
};

static void per_ip_add(struct heap *h, struct net_limits *l, const struct addr *at, int32_t max)
{
    struct ip_limit *v = heap_resize(h, (void *)l->per_ip, (size_t)(l->n_per_ip + 1) * sizeof(*v));

    memcpy(v[l->n_per_ip].ip, at->ip, sizeof(at->ip));
    v[l->n_per_ip++].max = max;
    l->per_ip = v;
}

/* Parses "host:count". The last colon counts, because the host may be an IPv6 address. */
static void override_add(struct io *io, struct heap *h, struct slice text, struct net_limits *l)
{
    char *one = heap_str(h, text);
    char *colon = strrchr(one, ':');
    struct addr addrs[IP_ADDRS_MAX];
    int n = 0;
    int64_t max = 0;
    enum err err = E_INVALID_CONFIG;

    if (colon && slice_int(slice_trim(SLICE(colon + 1)), 0, INT32_MAX, &max)) {
        one[slice_trim(slice_of(one, (size_t)(colon - one))).len] = '\0';
        err = addr_resolve(io, one, 0, addrs, IP_ADDRS_MAX, &n);
    }
    for (int i = 0; i < n && !err; i++)
        per_ip_add(h, l, &addrs[i], (int32_t)max);
    if (err)
        TRACE(io, net_override_ignored, one, err_text(err));
    heap_free(h, one);
}

/* As in Kafka, a controller counts its connections apart from the broker's, against the same settings. */
static struct listener_limit controller_limit(struct io *io, const struct config *c,
                                              const struct config_listener *l)
{
    const int32_t set = min(l->connections_max, (int32_t)config_int(c, C_max_connections));

    return (struct listener_limit){
        min(set, io_files_max(io) / CONTROLLER_FILES_PART),
        min(l->creation_rate, (int32_t)config_int(c, C_max_connection_creation_rate))};
}

/* The controller listeners come first, because that is the order in which a node opens its listeners. */
static void read_listener_limits(struct io *io, const struct config *c, struct net_limits *out)
{
    int n, at = 0;
    const struct config_listener *v = config_listeners(c, &n);

    for (int i = 0; i < n && at < NET_LISTENERS_MAX; i++)
        if (v[i].controller)
            out->listeners[at++] = controller_limit(io, c, &v[i]);
    for (int i = 0; i < n && at < NET_LISTENERS_MAX; i++)
        if (!v[i].controller)
            out->listeners[at++] = (struct listener_limit){v[i].connections_max, v[i].creation_rate};
}

/* By default, the budget is a quarter of a small machine's memory. On a large machine it is a smaller part,
 * which leaves more for the page cache. */
static int64_t request_budget(const struct config *c, int64_t memory)
{
    int64_t set = config_int(c, C_queued_max_request_bytes);

    if (set > 0)
        return set;
    return max(min(memory / 4, BUDGET_USUAL), memory / 64);
}

int registry_connections_max(struct io *io, const struct config *c)
{
    if (!config_is_broker(c) || !*config_str(c, C_schema_registry_listener))
        return 0;
    return min(REGISTRY_CONNS_MAX,
               min(io_files_max(io), (int32_t)(io_memory_max(io) / CONN_BYTES)) / REGISTRY_PART);
}

/* Half of the file descriptors are for connections; logs and the controller listener need the rest. */
static int32_t connections_max(struct io *io, const struct config *c)
{
    int64_t max = config_int(c, C_max_connections);
    const int64_t files = io_files_max(io) / 2 - registry_connections_max(io, c);
    const int64_t memory = io_memory_max(io) / CONN_BYTES;

    if (max == INT32_MAX && memory < max) /* max.connections isn't set, so the memory decides */
        max = memory;
    return (int32_t)min(max, files);
}

void net_limits_from_config(struct io *io, struct heap *h, const struct config *c, struct net_limits *out)
{
    int64_t idle_ms = config_int(c, C_connections_max_idle_ms);
    const char *overrides = config_str(c, C_max_connections_per_ip_overrides);

    *out = (struct net_limits){
        .request_bytes_max = (int32_t)config_int(c, C_socket_request_max_bytes),
        .queued_bytes_max = request_budget(c, io_memory_max(io)),
        .idle_ns = idle_ms < 0 || idle_ms > INT64_MAX / (2 * NS_PER_MS) ? 0 : idle_ms * NS_PER_MS,
        .backlog = (int32_t)config_int(c, C_socket_listen_backlog_size),
        .connections_max = connections_max(io, c),
        .per_ip_max = (int32_t)config_int(c, C_max_connections_per_ip),
        .creation_rate = (int32_t)config_int(c, C_max_connection_creation_rate),
    };
    read_listener_limits(io, c, out);
    for (struct slice rest = SLICE(overrides), one; slice_cut(&rest, ',', &one);)
        if (slice_trim(one).len > 0)
            override_add(io, h, slice_trim(one), out);
}
