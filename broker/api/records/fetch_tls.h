/* Checks the CRCs of the batches in a Fetch response that goes over TLS. TLS has to copy the records through
 * memory anyway, so they are checked on the way. The client still gets a damaged batch this once, but the
 * partition's log learns of the damage.
 * Loop: the request's loop. */
#pragma once
#include "broker/api/records/fetch_part.h"

/* Returns a callback object that checks the CRCs of one partition's batches (`part`) while TLS copies them
 * for sending. The object is allocated from the request's arena. */
struct part_observer *fetch_tls_observer(struct request *r, const struct fetch_part *part);
