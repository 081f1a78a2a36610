/* Checks the ACLs for a request of any protocol, such as HTTP. For requests of Kafka's protocol, request.h
 * has shorter forms of these functions.
 * Loop:   the loop of `net`.
 * Always: permissions come from the principal alone, never from the way in which a request has arrived. */
#pragma once
#include "broker/security/authorize.h"
#include "net/client_log.h"

struct net_loop;

struct caller_identity {
    const struct net_loop *net; /* the event loop whose metadata image has the ACLs */
    struct client_log *log;     /* limits the rate of log lines about denials */
    const struct principal *principal;
    const struct addr *peer;
    /* Names the request in the audit log: the name of a Kafka API, or the path of an HTTP route. */
    const char *request_name;
};

/* Returns true if the caller may do `op` to the resource. Each denial is written to the audit log, and so is
 * each permission to create, delete or alter. Such a change is refused while the user has too many audit
 * lines that aren't written yet (audit_backlog.h). Only loops that serve Kafka's requests track those lines,
 * so only they may ask about a change. */
bool caller_authorize(const struct caller_identity *c, enum acl_operation op, enum acl_resource type,
                      struct slice name);
/* Like caller_authorize(), but writes nothing to the audit log. */
bool caller_may(const struct caller_identity *c, enum acl_operation op, enum acl_resource type,
                struct slice name);
/* Returns true if the caller may have its requests charged to other users' quotas and accounts, as a SQL
 * server does (metadata/payer.h). */
bool caller_may_name_payer(const struct caller_identity *c);
/* Like caller_authorize(), for all resources of a type at once. Only a super user passes, or a user with an
 * ACL for the literal name "*". The ACLs of single resources don't count, and neither does
 * allow.everyone.if.no.acl.found. */
bool caller_authorize_all(const struct caller_identity *c, enum acl_operation op, enum acl_resource type);

/* Like TRACE_LIMITED(), with the rate limit of the serving loop `net`. */
#define TRACE_CLIENT(net, ...) TRACE_LIMITED(net_client_log(net), __VA_ARGS__)
struct net;
struct client_log *net_client_log(struct net *net);
