/* Client quotas: how much a user, a client id or an IP address may use per second.
 *
 * A quota is set for a user, a client id, a pair of both, or an address. A default quota applies to all
 * users, client ids or addresses that have no quota of their own. As in Kafka, a client gets the first of
 * these quotas that exists:
 *
 *   1. its user and its client id          5. the default user and the default client id
 *   2. its user and the default client id  6. the default user
 *   3. its user                            7. its client id
 *   4. the default user and its client id  8. the default client id
 *
 * Loop: any loop, while somebody holds a reference to the metadata image. */
#pragma once
#include "metadata/image.h"

#define QUOTA_PRODUCE   "producer_byte_rate"
#define QUOTA_FETCH     "consumer_byte_rate"
#define QUOTA_REQUESTS  "request_percentage"
#define QUOTA_MUTATIONS "controller_mutation_rate"
#define QUOTA_CONNECTS  "connection_creation_rate"

/* The most quotas that one entity can have: one for each of the five names above. */
enum { QUOTAS_OF_ENTITY_MAX = 5 };

struct quota_client {
    struct slice user;
    struct slice client_id; /* may be null */
};
struct quota_limit {
    double per_second;
    /* Which clients share the quota. With of_user, all clients of the same user do. With of_client_id, all
     * clients with the same client id do. With both, only the clients that have the same user and the same
     * client id do. */
    bool of_user, of_client_id;
};
/* Finds the quota `name`, such as QUOTA_PRODUCE, that applies to the client. Returns false if the client has
 * no such limit. */
bool quota_of_client(const struct image *i, const struct quota_client *c, const char *name,
                     struct quota_limit *out);
/* Like quota_of_client(), but for an IP address. `ip` is the address as text, in the form that ip_text()
 * writes. */
bool quota_of_ip(const struct image *i, struct slice ip, const char *name, struct quota_limit *out);

/* Returns how many milliseconds a client must wait until its average rate has fallen to `per_second`, if it
 * has used the amount `used` in the last `elapsed_ms`. */
int32_t quota_delay_ms(double used, double per_second, int64_t elapsed_ms);

/* A token bucket for the quota controller_mutation_rate (KIP-599). The bucket fills at the quota's rate, and
 * holds at most the tokens of `burst_s` seconds. A change takes one token for each partition, and may make
 * the balance negative. Further changes are refused until the balance is back at zero. */
struct quota_bucket {
    double tokens;
    int64_t at_ms; /* when `tokens` was computed; 0 means that the bucket is full */
};
void quota_bucket_fill(struct quota_bucket *b, double per_second, double burst_s, int64_t now_ms);
int32_t quota_bucket_delay_ms(const struct quota_bucket *b, double per_second);

/* The number of slots in the table of the clients' token buckets. A full bucket needn't be remembered, so
 * another client may take its slot. */
enum { QUOTA_BUCKETS = 1024 };
struct quota_buckets {
    struct quota_slot {
        uint64_t key; /* identifies the clients that share the bucket; 0 if the slot is free */
        double per_second;
        struct quota_bucket bucket;
    } v[QUOTA_BUCKETS + 1]; /* the last slot is shared by the clients that find no free slot */
};
/* Returns the client's token bucket, after adding the tokens that have accrued until `now_ms`. The pointer is
 * valid until the next call. */
struct quota_bucket *quota_bucket_of(struct quota_buckets *all, const struct quota_client *c,
                                     const struct quota_limit *limit, double burst_s, int64_t now_ms);

/* The client's controller_mutation_rate quota, as one decision of the controller sees it: the token bucket
 * and its rate. */
struct quota_spending {
    struct quota_bucket *bucket;
    double per_second;
    bool permissive; /* changes take tokens, but are never refused */
    /* If true, a request is refused when the quota is used up, in every version of the API. If false, only
     * the newer versions are refused, and older versions are throttled. `permissive` overrides this field. */
    bool strict;
};
