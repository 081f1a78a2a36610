/* Finds and renews the access key that signs requests to S3. As in Amazon's libraries, the key comes from the
 * first of these sources that is configured:
 *
 *   the settings      bucket.access.key, bucket.secret.key
 *   the environment   AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN
 *   a web identity    AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN
 *   the container     AWS_CONTAINER_CREDENTIALS_RELATIVE_URI (ECS) or AWS_CONTAINER_CREDENTIALS_FULL_URI (EKS)
 *   the instance      its metadata service, in version 2
 *
 * Loop:   calls may block, as in bucket.h.
 * Always:
 * 1. A key from one of the last three sources is renewed when it is four minutes old. Those sources give out
 *    no key that expires within five minutes, so no wall clock is needed.
 * 2. While the source fails, the old key stays in use.
 * 3. A request to the container's or the instance's service never goes through a proxy. */
#pragma once
#include "base/http_client.h"
#include "bucket/store/bucket.h"
#include "bucket/store/signature.h"

struct credentials {                 /* only credentials.c uses the fields */
    const struct key_source *source; /* where the key is renewed; NULL if the key never changes */
    const char *region;
    /* io_lock() guards the fields from here on. */
    struct access_key key;
    struct arena memory; /* holds the strings of `key` */
    int64_t renew_at;
};

/* Chooses the source of the access key, without sending a request. Call credentials_drop() afterwards, even
 * after an error. */
enum err credentials_init(struct bucket_call *c, struct credentials *k, const struct config *settings,
                          const char *region);
void credentials_drop(struct credentials *k);
/* Copies the current access key to *out, with its strings in the arena. It first renews the key if that is
 * due. `http` has the HTTP options that requests to the bucket use. */
enum err credentials_get(struct bucket_call *c, struct credentials *k, const struct http_call *http,
                         struct arena *a, struct access_key *out);
/* Marks the access key as expired, because the S3 server has refused it. Returns true if the key can be
 * renewed, which the next credentials_get() then does. */
bool credentials_expire(struct io *io, struct credentials *k);
