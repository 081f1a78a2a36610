/* Authorization for a request of any protocol. For Kafka's, request.h has shorter forms.
 * Loop:   that of `net`.
 * Always: rights come from the principal alone, never from the way in which a request has arrived. */
#pragma once
#include "broker/request/client_log.h"
#include "broker/security/authorize.h"

struct net_loop;

struct caller_identity {
    const struct net_loop *net; /* its image has the ACLs */
    struct client_log *log;     /* limits the lines about refusals */
    const struct principal *principal;
    const struct addr *peer;
    const char *request_name; /* for the audit log: an API, or a route's path */
};

/* The audit log gets each refusal, and each permission to create, delete or alter. Such a change is refused while its user has too many
 * lines waiting (audit_backlog.h), so only a loop that serves Kafka's requests may ask for one. */
bool caller_authorize(const struct caller_identity *c, enum acl_operation op, enum acl_resource type,
                      struct slice name);
/* The same without the audit log. */
bool caller_may(const struct caller_identity *c, enum acl_operation op, enum acl_resource type,
                struct slice name);
/* True if the caller may have other users pay for its requests (metadata/payer.h). */
bool caller_may_name_payer(const struct caller_identity *c);
/* caller_authorize() for all resources of a type at once. That takes a super user, or an ACL for the literal name "*". The ACLs of single
 * resources don't count, and neither does allow.everyone.if.no.acl.found. */
bool caller_authorize_all(const struct caller_identity *c, enum acl_operation op, enum acl_resource type);
