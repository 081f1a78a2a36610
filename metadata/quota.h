/* Client quotas: how much a user, a client id or an IP address may use per second.
 *
 *   A quota is set for a user, a client id, a pair of both, or an address. A default quota applies to all users, client
 *   ids or addresses that have none of their own. The first of these that exists applies to a client, as in Kafka:
 *
 *     its user and client id > its user, any client id > its user > any user, its client id > any user, any client id
 *       > any user > its client id > any client id
 *
 * Loop: any loop, on an image that is held. */
#pragma once
#include "metadata/image.h"

#define QUOTA_PRODUCE   "producer_byte_rate"
#define QUOTA_FETCH     "consumer_byte_rate"
#define QUOTA_REQUESTS  "request_percentage"
#define QUOTA_MUTATIONS "controller_mutation_rate"
#define QUOTA_CONNECTS  "connection_creation_rate"

enum { QUOTAS_OF_ENTITY_MAX = 5 }; /* the number of quota names */

struct quota_client {
    struct slice user;
    struct slice client_id; /* may be null */
};
struct quota_limit {
    double per_second;
    /* The clients that share the quota: all of that user, of that client id, or of both. */
    bool of_user, of_client_id;
};
/* false: there is no limit. */
bool quota_of_client(const struct image *i, const struct quota_client *c, const char *name,
                     struct quota_limit *out);
/* ip: as ip_text() writes it. */
bool quota_of_ip(const struct image *i, struct slice ip, const char *name, struct quota_limit *out);

/* How long a client that has used `used` in the last `elapsed_ms` must wait until its average is `per_second`. */
int32_t quota_delay_ms(double used, double per_second, int64_t elapsed_ms);

/* A token bucket for controller_mutation_rate. It fills at the quota's rate and holds at most `burst_s` seconds of tokens. A change
 * takes one token per partition, and may make the balance negative. Further changes are refused until it is back at zero. */
struct quota_bucket {
    double tokens;
    int64_t at_ms; /* when `tokens` was computed; 0: the bucket is full */
};
void quota_bucket_fill(struct quota_bucket *b, double per_second, double burst_s, int64_t now_ms);
int32_t quota_bucket_delay_ms(const struct quota_bucket *b, double per_second);

/* The clients' buckets. A full bucket needn't be remembered, so another client may take its place. */
enum { QUOTA_BUCKETS = 1024 };
struct quota_buckets {
    struct quota_slot {
        uint64_t key; /* 0: free */
        double per_second;
        struct quota_bucket bucket;
    } v[QUOTA_BUCKETS + 1]; /* the last one is for clients that find no other */
};
/* The client's bucket, filled up to now. Valid until the next call. */
struct quota_bucket *quota_bucket_of(struct quota_buckets *all, const struct quota_client *c,
                                     const struct quota_limit *limit, double burst_s, int64_t now_ms);

/* The bucket and the rate for one decision of the controller. */
struct quota_spending {
    struct quota_bucket *bucket;
    double per_second;
    bool permissive; /* nothing is refused */
    bool strict;     /* otherwise the version of the request doesn't matter */
};
