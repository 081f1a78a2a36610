/* The certificate authorities of a cluster with secure=true, and the text of authority.pem that has them.
 *
 * A cluster has one authority, or two while it replaces the authority. A node *uses* the first authority: for
 * its own certificate, and for the password with which it logs in. The node *accepts* the certificates and
 * the passwords of both. The replacement has three steps, and each step restarts the nodes one at a time:
 *
 *     before    old
 *     step 1    old, new    now the clients get the new certificate, for as long as that takes
 *     step 2    new, old
 *     step 3    new
 *
 * Loop:   any.
 * Memory: from the arena.
 * Always: two nodes that are at most one step apart accept what the other node uses. */
#pragma once
#include "base/mem.h"

#define SECURED_ADMIN "admin"
#define SECURED_NODE  "weir-node" /* the user that nodes use to log in to each other */

struct authority {
    struct slice pem; /* the key and the certificates, for the functions of crypto.h */
    /* True if the nodes' settings have this authority's password of admin, for SASL PLAIN. False if the
     * metadata has that password, for SCRAM. Only a cluster's first start can put it there. */
    bool admin_is_plain;
};
struct authorities {
    struct authority v[2];
    int n;
};

/* Reads PEM text with one or two private keys, and their certificates in any order. Returns false if there
 * are fewer or more keys, or if a key has no certificate of an authority. */
bool authorities_parse(struct arena *a, struct slice text, struct authorities *out);
/* Returns the text of authority.pem. A version of weir that knows only one authority reads the first. */
struct slice authorities_text(struct arena *a, const struct authorities *all);
/* Creates an authority, and appends it to `all`, which must have room. */
void authorities_add_new(struct arena *a, struct authorities *all, bool admin_is_plain, int64_t now_s);
/* Returns the certificates that nodes trust, in the order of `all`. Nodes send their password to whomever
 * they trust, so the result has no authority above the cluster's own. */
const char *authorities_certificates(struct arena *a, const struct authorities *all);
/* Derives a user's password from the authority's key, so that all nodes have the same password. */
const char *authority_password(struct arena *a, const struct authority *from, const char *user);

enum authority_step {
    AUTHORITY_ALONE,    /* before step 1, and after step 3 */
    AUTHORITY_ADDED,    /* step 1 */
    AUTHORITY_SWITCHED, /* step 2 */
};
/* What a node tells about its authorities. Nothing in it is secret. */
struct authority_state {
    struct slice used, other; /* hashes of the public keys; empty if there is no such authority */
    /* Of two authorities, the new one is that whose certificate has become valid later. */
    enum authority_step step;
};
/* `certificates` is a result of authorities_certificates(). */
struct authority_state authority_state_of(struct arena *a, struct slice certificates);
