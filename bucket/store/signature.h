/* Amazon's Signature Version 4, for S3. libcurl has it too, but some versions sign queries wrongly. The functions are pure. */
#pragma once
#include "base/mem.h"

struct access_key {
    const char *id, *secret;
    const char *token; /* "": the key isn't temporary */
};

enum { SIGNED_HEADERS_MAX = 9 };
struct signed_request {
    const char *method, *path; /* the path is encoded */
    const char *query;         /* encoded, and sorted by name */
    const char *payload_hash;  /* sha256_hex(), or UNSIGNED-PAYLOAD */
    /* "name:value", with the name in lower case. */
    const char *headers[SIGNED_HEADERS_MAX];
    int n_headers;
};

/* Adds up to four headers: the time, the payload's hash, the token, and at the end the signature. */
void signature_add(struct arena *a, struct signed_request *r, const struct access_key *key,
                   const char *region, int64_t now_ms);
const char *sha256_hex(struct arena *a, struct slice bytes);
const char *query_encode(struct arena *a, const char *value);
