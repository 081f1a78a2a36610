#include "tools/cli/connect_advice.h"

#define SECURED_EXAMPLE "such as the client.properties that a node with secure=true writes"

/* Returns the advice for a server that couldn't be reached, and may not be there at all. `at` names the
 * server. The advice depends on where the address came from: the user gives a bootstrap server, but the
 * cluster advertises the address of a node. */
static const char *advice_for_unreachable(struct arena *a, const struct connect_error *e, const char *at,
                                          bool to_controller)
{
    const char *role = to_controller ? "controller" : "broker";
    const bool is_advertised = e->node >= 0;
    const char *check_node = "is it up, and can this machine reach what it has in advertised.listeners?";
    const char *check_bootstrap = to_controller
                                      ? "a controller's port is usually 9093"
                                      : "`weir server` starts one; --bootstrap-server or the variable "
                                        "WEIR_BOOTSTRAP_SERVERS names another";

    switch (e->problem) {
    case CONNECT_REFUSED:
        return arena_printf(a, "no %s listens at %s; %s", role, at,
                            is_advertised ? check_node : check_bootstrap);
    case CONNECT_NO_HOST:
        return arena_printf(a,
                            "the host name in %s can't be resolved; check %s, and this machine's name server",
                            at, is_advertised ? "advertised.listeners on that node" : "its spelling");
    case CONNECT_TIMEOUT:
        return arena_printf(a, "%s didn't respond in time; %s", at,
                            is_advertised ? check_node
                                          : "is it up, and does a firewall let this machine in?");
    case CONNECT_CLOSED:
        return arena_printf(a, "%s closed the connection; if it isn't restarting, its log says why", at);
    case CONNECT_NOT_KAFKA:
        return arena_printf(a, "%s doesn't speak Kafka's protocol; is that the port of a %s?", at, role);
    default:
        return arena_printf(a, "the connection to %s failed: %s", at,
                            e->detail[0] ? e->detail : err_text(e->err));
    }
}

/* Returns the advice for a problem with TLS or SASL, or NULL for any other problem. */
static const char *advice_for_security(struct arena *a, const struct connect_error *e, const char *at)
{
    switch (e->problem) {
    case CONNECT_WANTS_TLS:
        return arena_printf(
            a,
            "%s closed the connection without a response, so it probably expects TLS. Give --command-config "
            "a file with security.protocol=SSL or SASL_SSL, " SECURED_EXAMPLE,
            at);
    case CONNECT_HAS_NO_TLS:
        return arena_printf(a,
                            "%s didn't answer the TLS handshake, so it probably doesn't use TLS. Choose its "
                            "port for TLS, or set security.protocol to PLAINTEXT or SASL_PLAINTEXT",
                            at);
    case CONNECT_TLS_FAILED:
        return arena_printf(
            a,
            "TLS with %s failed: %s. Compare the ssl.* settings of both sides; the server's log may say more",
            at, e->detail);
    case CONNECT_UNTRUSTED:
        return arena_printf(
            a,
            "the certificate of %s isn't from an authority that this client trusts. Name that authority in "
            "ssl.truststore.location; with secure=true, copy client.properties from a node of this cluster",
            at);
    case CONNECT_WRONG_HOST:
        return arena_printf(a,
                            "the certificate of %s is for another host name. Connect by a name that is in "
                            "the certificate, or give the node a certificate with this one; with "
                            "secure=true, put the name in advertised.listeners",
                            at);
    case CONNECT_WANTS_LOGIN:
        return arena_printf(a,
                            "%s closed the connection at the first request, so it probably expects a login. "
                            "Give --command-config a file with security.protocol=SASL_SSL or SASL_PLAINTEXT, "
                            "sasl.mechanism and sasl.jaas.config, " SECURED_EXAMPLE,
                            at);
    case CONNECT_HAS_NO_LOGIN:
        return arena_printf(a,
                            "%s doesn't take a login on this port. Choose its port for SASL, or set "
                            "security.protocol to SSL or PLAINTEXT",
                            at);
    case CONNECT_WRONG_MECHANISM:
        return arena_printf(a, "%s refused the SASL mechanism: %s. Set sasl.mechanism to one that it accepts",
                            at, e->detail);
    case CONNECT_LOGIN_FAILED:
        return arena_printf(a,
                            "the login at %s failed: %s. Check the user name, the password and "
                            "sasl.mechanism; the server's log may say more",
                            at, e->detail);
    default:
        return NULL;
    }
}

const char *connect_advice(struct arena *a, const struct connect_error *e, bool to_controller)
{
    const char *at = e->node >= 0 ? arena_printf(a, "%s (node %d)", e->address, e->node) : e->address;
    const char *text = advice_for_security(a, e, at);

    if (!text)
        text = advice_for_unreachable(a, e, at, to_controller);
    return e->has_others ? arena_printf(a, "%s (no other server of the list works either)", text) : text;
}
