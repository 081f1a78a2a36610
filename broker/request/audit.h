/* The audit log, for changes that need no right to create, alter or delete. authorize() logs all others. */
#pragma once
#include <stdbool.h>

struct caller_identity;
struct request;

/* Logs the request's user and fields, unless authorize() has done that. Its API must be AUDITED. */
void audit_request(const struct request *r);
/* Like audit_request(), but lets the loop serve other connections meanwhile, and then calls done(). The request's only field must be
 * a list. */
void audit_list_request(struct request *r, void (*done)(struct request *r));

/* For other protocols, on a serving loop. Ask before a change: false says that its user has too many lines waiting. */
bool audit_admits_change(const struct caller_identity *c);
void audit_change(const struct caller_identity *c, const char *what); /* after it; see client_name_text() */
