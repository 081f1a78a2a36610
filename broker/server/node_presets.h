/* Computes a node's presets: the Kafka settings, such as its roles and listeners, that the node gets if its
 * operator hasn't set them. The presets follow from one of the settings cluster.nodes, cluster.join or
 * cluster.pods. Without these settings and without process.roles, the node is a single node on 127.0.0.1.
 *
 * On Kubernetes, all pods have the same settings. So for a pod, some of the operator's settings are also
 * overridden: the pod's number (ordinal.h) and its own listeners are filled in. No host name is resolved for
 * that, because the names of new pods don't exist yet.
 *
 * Loop:   the main thread, before any loop runs. node_presets_find() may ask a name server.
 * Memory: from the arena. */
#pragma once
#include "base/containers/vector.h"
#include "broker/server/secured.h"
#include "config/config.h"

enum { NODE_PORT = 9092 }; /* the default port for clients */

enum node_kind {
    /* The operator has given complete settings, as in Kafka, so the node derives no default settings. */
    NODE_GIVEN,
    NODE_ALONE,   /* a single node */
    NODE_CLUSTER, /* one of cluster.nodes, or a pod that is a voter of the quorum */
    NODE_JOINS,   /* a broker that joins the cluster in cluster.join, or a pod that is no voter */
};
struct node_source {
    const char *path;        /* the path of server.properties; NULL if there is no such file */
    const char *const *sets; /* settings as "name=value", which override the file */
    int n_sets;
    /* The value for log.dirs if neither the file nor `sets` has one; NULL for Kafka's default. */
    const char *data;
    int64_t port; /* the port for clients; 0 for any free port */
    /* True if the node is about to start; with secure=true, missing security files are then written. */
    bool starts;
    /* True to write the node's credentials into secure.credentials.dir, for a later start. */
    bool issues;
    bool strict; /* if true, a setting with an unknown name is an error, and not a warning */
};
struct node_presets {
    enum node_kind kind;
    const char *v[38]; /* the default settings that the node has derived, as "name=value" */
    int n;
    VECTOR(const char *) overrides; /* settings as "name=value", which replace the operator's values */
    int place;                      /* this node's position in cluster.nodes, counted from 1 */
    const char *host;               /* the advertised host, if the derived default settings set it */
    struct secured secured;         /* the results of secure=true; empty without that setting */
    struct presets_error error;
};
/* Computes the default settings (presets), such as roles and listeners, for the node whose own settings
 * `from` describes. `world` gives the config providers their access to the outside, such as files. Returns
 * false on failure, and then out->error says why. */
bool node_presets_find(struct io *io, const struct config_world *world, struct arena *arena,
                       const struct node_source *from, struct node_presets *out);
