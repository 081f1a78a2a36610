#include "broker/peer/security_trial.h"
#include "base/reason.h"
#include "broker/request/listener_security.h"
#include "net/client/client_security.h"
#include <stdio.h>

enum { HANDSHAKE_FLIGHTS_MAX = 8, REASON_MAX = 400 };

struct trial {
    const struct node *node;
    const struct config *before, *after;
    char reason[REASON_MAX];
};

/* Both ends of a connection between nodes, as one set of settings configures them. */
struct ends {
    struct client_security *client;
    struct listener_security *server;
};

/* Runs a TLS handshake in memory, by handing each end's output to the other end. No host name is checked,
 * because other nodes may know this node by any name. */
static bool handshake_succeeds(struct trial *t, struct tls_context *client, struct tls_context *server)
{
    struct tls *ends[2] = {tls_new(client, t->node->io, NULL), tls_new(server, t->node->io, NULL)};
    bool failed = false;

    for (int i = 0; i < HANDSHAKE_FLIGHTS_MAX && !failed; i++) {
        struct tls *end = ends[i % 2];
        struct bytes *in = tls_output_buffer(ends[1 - i % 2]);

        tls_receive(end, bytes_slice(in));
        failed = tls_handshake(end) == TLS_FAILED;
        tls_receive_end(end);
        in->len = 0;
        if (failed)
            snprintf(t->reason, sizeof(t->reason),
                     "nodes could no longer connect to each other: %s. Trust stores must have both the old "
                     "and the new authority while key stores change",
                     tls_error_text(end));
    }
    tls_free(ends[0]);
    tls_free(ends[1]);
    return !failed;
}

/* Returns true if a node with the settings `from` could connect to a node with the settings `to`. */
static bool can_connect(struct trial *t, const struct ends *from, const struct ends *to)
{
    const struct sasl_login *login = client_security_login(from->client);

    if (login && !sasl_is_enabled(to->server->sasl, login->mechanism))
        return fail_because(
            t->reason, sizeof(t->reason),
            "nodes log in to each other with %s, so sasl.enabled.mechanisms must have it before and "
            "after the change",
            sasl_name(login->mechanism));
    return !to->server->tls || handshake_succeeds(t, client_security_tls(from->client), to->server->tls);
}

/* Returns true unless nodes log in with PLAIN, and the listener would refuse this node's own password. A user
 * has only one PLAIN password, so a new password needn't work with the old settings. */
static bool accepts_own_password(struct trial *t, const struct ends *e)
{
    const struct sasl_login *login = client_security_login(e->client);

    if (!login || login->mechanism != SASL_PLAIN ||
        sasl_is_plain_password(e->server->sasl, SLICE(login->user), SLICE(login->password)))
        return true;
    return fail_because(
        t->reason, sizeof(t->reason),
        "nodes could no longer log in to each other: sasl.jaas.config must have a user_NAME for its own "
        "username and password");
}

static bool ends_match(struct trial *t, const struct ends *e)
{
    return e->server && can_connect(t, e, e) && accepts_own_password(t, e);
}

/* Loads the client's and the listener's security from the settings `c`. out->server stays NULL if this node
 * doesn't have the listener to which it connects on other nodes. */
static bool read_ends(struct trial *t, const struct config *c, enum dial_to to, struct ends *out)
{
    const char *name = dial_peer_settings(t->node, to)->listener;
    int n;
    const struct config_listener *all = config_listeners(c, &n);
    enum err err = dial_read_credentials(t->node, c, to, t->reason, sizeof(t->reason), &out->client);

    for (int i = 0; name && i < n && !err; i++)
        if (strcmp(all[i].name, name) == 0)
            err = listener_security_new(t->node->io, c, &all[i], t->reason, sizeof(t->reason), &out->server);
    return !err;
}

static void ends_drop(struct ends *e)
{
    client_security_unref(e->client);
    listener_security_unref(e->server);
}

bool security_connects_to_itself(const struct node *node, const struct config *c, enum dial_to to, char *why,
                                 size_t why_size)
{
    struct trial t = {.node = node};
    struct ends ends = {0};
    const bool connects = read_ends(&t, c, to, &ends) && ends_match(&t, &ends);

    snprintf(why, why_size, "%s", t.reason);
    ends_drop(&ends);
    return connects;
}

/* Rule 2 of security_trial.h. Settings that didn't work before only have to load, or nobody could mend
 * them. */
static bool try_connections(struct trial *t, enum dial_to to)
{
    struct ends old = {0};
    struct ends new = {0};
    const bool worked = read_ends(t, t->before, to, &old) && ends_match(t, &old);
    bool passes = read_ends(t, t->after, to, &new);

    if (passes && worked)
        passes = ends_match(t, &new) && can_connect(t, &old, &new) && can_connect(t, &new, &old);

    ends_drop(&old);
    ends_drop(&new);
    return passes;
}

static struct slice listener_text(const struct config *c, const struct config_listener *l, const char *name)
{
    const char *value = config_listener_value(c, l->name, name);

    return SLICE(value ? value : "");
}

/* Returns true if the change sets a new path in the setting `file`, although the setting `text` has the store
 * itself. A store in the settings counts before a store in a file, so the new file would have no effect. */
static bool is_new_file_hidden(struct trial *t, const struct config_listener *l, const char *file,
                               const char *text)
{
    const struct slice path = listener_text(t->after, l, file);

    if (path.len == 0 || slice_eq(path, listener_text(t->before, l, file)) ||
        listener_text(t->after, l, text).len == 0)
        return false;
    snprintf(t->reason, sizeof(t->reason), "%s has no effect while %s is set", file, text);
    return true;
}

static bool try_listener(struct trial *t, const struct config_listener *l)
{
    struct listener_security *s;

    if (is_new_file_hidden(t, l, "ssl.keystore.location", "ssl.keystore.key") ||
        is_new_file_hidden(t, l, "ssl.truststore.location", "ssl.truststore.certificates") ||
        listener_security_new(t->node->io, t->after, l, t->reason, sizeof(t->reason), &s))
        return false;
    listener_security_unref(s);
    return true;
}

bool security_trial_passes(const struct node *node, const struct config *before, const struct config *after,
                           char *why, size_t why_size)
{
    struct trial t = {.node = node, .before = before, .after = after};
    int n;
    const struct config_listener *all = config_listeners(after, &n);

    for (int i = 0; i < n + HTTP_LISTENERS; i++) {
        const struct config_listener l =
            i < n ? all[i] : config_http_listener(after, (enum http_listener)(i - n));

        if (!try_listener(&t, &l))
            return fail_because(why, why_size, "Listener %s can't use these settings: %s", l.name, t.reason);
    }
    if (try_connections(&t, DIAL_BROKERS) && try_connections(&t, DIAL_CONTROLLERS))
        return true;
    return fail_because(why, why_size, "These settings can't be used: %s", t.reason);
}
