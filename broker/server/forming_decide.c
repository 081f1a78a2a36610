#include "base/check.h"
#include "base/reason.h"
#include "base/text/ip.h"
#include "broker/server/forming.h"
#include "config/rows.h"
#include <stdio.h>
#include <string.h>

static void set_decision(struct forming_decision *out, enum forming_action action, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
static void set_decision(struct forming_decision *out, enum forming_action action, const char *fmt, ...)
{
    out->action = action;
    FORMAT_ARGUMENTS(out->why, fmt);
}

/* Decides for the case that the machine `member` belongs to a cluster. This node joins that cluster, unless
 * machines contradict each other or its node id is taken. A node that is no voter waits until a machine has
 * loaded the metadata, because only that shows whether its id is taken. */
static void decide_join(const struct machine *v, int n, int self, const struct machine *member,
                        struct forming_decision *out)
{
    const char *holder = NULL;
    const char *predecessor = NULL;
    bool loaded = false;

    for (int i = 0; i < n; i++) {
        if (i == self || v[i].state != MACHINE_MEMBER)
            continue;
        if (strcmp(v[i].cluster_id, member->cluster_id) != 0) {
            set_decision(
                out, FORMING_WAIT,
                "%s belongs to cluster %s, and %s to cluster %s. Stop the one that is wrong, and empty "
                "its data "
                "directory or move it away",
                member->name, member->cluster_id, v[i].name, v[i].cluster_id);
            return;
        }
        loaded |= v[i].loaded;
        if (v[i].holder)
            holder = v[i].holder;
        if (v[i].predecessor)
            predecessor = v[i].predecessor;
    }
    if (holder) {
        set_decision(out, FORMING_REFUSE, "another node of cluster %s, at %s, has this node's id; %s",
                     member->cluster_id, holder,
                     self < 0
                         ? "choose another with --node-id"
                         : "the id follows from this machine's place in cluster.nodes or "
                           "controller.quorum.voters, so put this machine in the place of the one that it "
                           "replaces, and correct node.id if that is set");
    } else if (predecessor && self >= 0) {
        set_decision(out, FORMING_WAIT,
                     "waits, because the machine at %s is node %d. If that machine is lost for good, run "
                     "`weir cluster replace %d --with %s`",
                     predecessor, self + 1, self + 1, v[self].name);
    } else if (self < 0 && !loaded) {
        set_decision(out, FORMING_WAIT, "waits until the controllers of cluster %s have elected a leader",
                     member->cluster_id);
    } else {
        out->action = FORMING_JOIN;
        out->cluster_id = member->cluster_id;
    }
}

void forming_decide(const struct machine *v, int n, int self, struct forming_decision *out)
{
    char silent[400] = "";
    size_t len = 0;

    ASSERT(n > 0 && self < n);
    *out = (struct forming_decision){.action = FORMING_WAIT};
    for (int i = 0; i < n; i++)
        if (i != self && v[i].state == MACHINE_MEMBER) {
            decide_join(v, n, self, &v[i], out);
            return;
        }
    for (int i = 0; i < n; i++)
        if (i != self && v[i].state == MACHINE_INCOMPATIBLE) {
            set_decision(out, FORMING_WAIT, "waits: %s %s", v[i].name, v[i].problem);
            return;
        }
    for (int i = 0; i < n && len < sizeof(silent); i++)
        if (i != self && v[i].state == MACHINE_SILENT)
            len += (size_t)snprintf(silent + len, sizeof(silent) - len, "%s%s", len ? ", " : "", v[i].name);
    if (len)
        set_decision(out, FORMING_WAIT, "waits for %s", silent);
    else if (self == 0)
        out->action = FORMING_BEGIN;
    else
        set_decision(out, FORMING_WAIT, "waits for %s to begin the cluster", v[0].name);
}

/* ---- whether to ask at all ---- */

/* Returns true if `host` is "localhost" or a loopback address. No other name is resolved: many machines
 * resolve their own name to a loopback address, although others reach them by that name. */
static bool loopback_address(struct slice host, uint8_t ip[IP_BYTES])
{
    return ip_parse(slice_is_caseless(host, "localhost") ? SLICE("127.0.0.1") : host, ip) &&
           ip_is_loopback(ip);
}

static bool listens_on(const struct config_listener *l, const uint8_t loopback[IP_BYTES])
{
    uint8_t ip[IP_BYTES];

    if (!*l->host || strcmp(l->host, "0.0.0.0") == 0 || strcmp(l->host, "::") == 0)
        return true;
    return loopback_address(SLICE(l->host), ip) && memcmp(ip, loopback, IP_BYTES) == 0;
}

enum forming_way forming_choose_way(const struct config *c, bool single)
{
    const struct config_list servers = config_list(c, C_controller_quorum_bootstrap_servers);
    int n, n_voters;
    const struct config_listener *l = config_listeners(c, &n);
    struct slice host;
    uint8_t ip[IP_BYTES];
    uint16_t port;

    (void)config_voters(c, &n_voters);
    if (!config_is_controller(c) || n_voters > 1)
        return FORMING_BY_ASKING;
    if (n_voters == 1) /* a controller is always among the voters */
        return FORMING_ALONE;
    if (servers.n != 1 || !config_parse_host_port(SLICE(servers.v[0]), &host, &port))
        return FORMING_BY_ASKING;
    for (int i = 0; i < n; i++) {
        if (!l[i].controller)
            continue;
        if (loopback_address(host, ip)) {
            const bool is_own_port = port == l[i].port && listens_on(&l[i], ip);

            if (single || is_own_port)
                return FORMING_ALONE;
        }
        /* The only bootstrap server is this node, under a name by which other machines can reach it too. */
        const bool is_bound_name = port == l[i].port && slice_is_caseless(host, l[i].host);
        const bool is_advertised_name =
            port == l[i].advertised_port && slice_is_caseless(host, l[i].advertised_host);

        if (is_bound_name || is_advertised_name)
            return FORMING_BY_OPERATOR;
    }
    return FORMING_BY_ASKING;
}
