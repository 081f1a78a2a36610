/* Signs requests to S3 with Amazon's Signature Version 4. libcurl can do that too, but some of its versions
 * sign query strings wrongly. These functions do no I/O. */
#pragma once
#include "base/mem.h"

struct access_key {
    const char *id, *secret;
    const char *token; /* the session token of a temporary key; "" for a permanent key */
};

enum { SIGNED_HEADERS_MAX = 9 };
struct signed_request {
    const char *method, *path; /* the path is already URL-encoded */
    const char *query;         /* URL-encoded, and sorted by the parameters' names */
    const char *payload_hash;  /* sha256_hex(), or UNSIGNED-PAYLOAD */
    /* Each header is "name:value", with the name in lower case. */
    const char *headers[SIGNED_HEADERS_MAX];
    int n_headers;
};

/* Signs the request. It adds up to four headers to `r`: the time, the payload's hash, the session token, and
 * last the signature. */
void signature_add(struct arena *a, struct signed_request *r, const struct access_key *key,
                   const char *region, int64_t now_ms);
const char *sha256_hex(struct arena *a, struct slice bytes);
const char *query_encode(struct arena *a, const char *value);
