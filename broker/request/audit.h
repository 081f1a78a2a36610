/* Writes a change to the audit log explicitly. That is needed for changes whose ACL operation isn't one that
 * creates, alters or deletes. All other changes are logged by authorize() (request.h). */
#pragma once
#include "metadata/acl.h"

struct caller_identity;
struct request;

/* Writes the request's user and fields to the audit log, unless authorize() has done that already. The
 * request's API must have the trait AUDITED. */
void audit_request(const struct request *r);
/* Consumers and coordinators send OffsetCommit and WriteTxnMarkers all day, but an administrator sends the
 * same requests to reset offsets and to abort a transaction. These functions log an allowed request unless it
 * is a routine commit (change_events.h), or comes from a broker. They return false if the request must be
 * refused for now, because its user has too many audit lines that aren't written yet. */
bool audit_offset_reset(const struct request *r);
bool audit_forced_markers(const struct request *r);
/* Returns true if the request seems to be a broker's, and not an administrator's. */
bool audit_sender_is_broker(const struct request *r);
/* Like audit_request(), for a request whose only field is a list, which may be long. Logs the list in steps,
 * between which the loop serves other connections, and then calls done(). */
void audit_list_request(struct request *r, void (*done)(struct request *r));

/* Returns true if the user may make another change now. Returns false if the change must be refused, because
 * the user has too many audit lines that aren't written yet. This function is for protocols other than
 * Kafka's, such as the schema registry's. Call it on a serving loop, before making the change. */
bool audit_admits_change(const struct caller_identity *c);
/* Writes `what` to the audit log, after the change was made. Format any name that a client has chosen with
 * client_name_text(). */
void audit_change(const struct caller_identity *c, const char *what);
/* Writes a denial to the audit log, within the rate limit for the caller's address. */
void audit_denial(const struct caller_identity *c, enum acl_operation op, enum acl_resource type,
                  struct slice name);
/* Returns the caller as the audit log names it, such as "User:ann from 192.0.2.8". */
const char *audit_caller_text(struct arena *a, const struct caller_identity *c);
