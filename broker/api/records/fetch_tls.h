/* TLS copies the records of a response through memory, so their CRCs are checked on the way. The reader still gets a damaged batch this
 * once, but the log learns of it. Loop: the request's. */
#pragma once
#include "broker/api/records/fetch_part.h"

/* Returns the observer for the records of `part`. It lives in the request's arena. */
struct part_observer *fetch_tls_observer(struct request *r, const struct fetch_part *part);
