/* Prepares the files and settings of a node with secure=true. Such a node lets in only clients that log in
 * over TLS, and a client may do only what ACLs allow. The first start writes these files beside the metadata,
 * readable only by their owner:
 *
 *     authority.pem           the key and the certificate of the cluster's own certificate authority; all
 *                             nodes of a cluster have the same file
 *     client.properties       how the user admin connects, for --command-config and Java's clients
 *     librdkafka.properties   the same for librdkafka and kcat
 *     ca.pem                  the authority's certificate without its key, which clients trust
 *
 * The last three files are written again if they are missing, or if the authority has been replaced. At each
 * start, the node derives the rest from the authority: a certificate for the names that the machine has then,
 * and the password with which nodes log in to each other. So a machine may change its address, and there is
 * nothing to renew. While the authority is being replaced, authority.pem and ca.pem have two authorities
 * (base/crypto/authorities.h).
 *
 * The operator may supply the authority and admin's password in files, which the node only reads. With such a
 * password, admin is no user in the metadata. Instead, admin is a user in each node's settings, and logs in
 * by SASL PLAIN. So a new password replaces the old password as the nodes restart, and the last three files
 * always have the current password.
 *
 * A node's credentials are all that the node takes from the authority: its key and certificate, the
 * authority's certificates, and the passwords. Another process, such as an init container, may issue the
 * credentials into a directory before the start. The node then reads only that directory, and never has the
 * authority's key.
 *
 * Loop:   the main thread, before any loop runs.
 * Memory: from the arena. */
#pragma once
#include "base/crypto/authorities.h"
#include "base/io.h"

#define SECURED_AUTHORITY_FILE  "authority.pem"
#define SECURED_CLIENT_FILE     "client.properties"
#define SECURED_LIBRDKAFKA_FILE "librdkafka.properties"
#define SECURED_CA_FILE         "ca.pem"

/* Why the default settings of a node (node_presets.h) couldn't be computed. */
struct presets_error {
    const char *text; /* a sentence for the operator; NULL if there was no error */
    bool temporary;   /* true if a later start may succeed with the same settings */
};

struct secured_node {
    struct io *io;
    struct arena *arena;
    struct presets_error *error;
    const char *dir; /* the metadata directory */
    /* The machine that creates the cluster's certificate authority; NULL if that is this machine. */
    const char *creator;
    /* The names for this node's certificate, such as "DNS:a.example,IP:10.0.0.1". */
    const char *hosts;
    /* The paths of the PEM files with the key and the certificate of the cluster's certificate authority,
     * separated by commas. If the slice is null, the node uses authority.pem in `dir`. */
    struct slice authority_files;
    /* The file with admin's password; NULL if the password is derived from the authority. */
    const char *password_file;
    /* The directory with the node's credentials; if NULL, they are issued at each start and stay in
     * memory. */
    const char *credentials_dir;
    /* If true, the credentials are written to `credentials_dir`, instead of read from it. */
    bool issues;
    bool writes; /* if false, no file is created in `dir` */
};
struct secured {
    const char *v[12]; /* the settings that secure=true implies, as "name=value" */
    int n;
    const char *client;   /* the path of client.properties */
    const char *password; /* the password of the user admin */
    /* True if a new cluster needs admin as a SCRAM user in its metadata; false if the settings have that
     * user. */
    bool scram;
};
/* Reads or creates the security files, and fills `out` with the resulting settings. Returns false on failure,
 * and then node->error says why. */
bool secured_prepare(const struct secured_node *node, struct secured *out);
