/* The key that signs requests to S3. It comes from the first of these that is configured, as in Amazon's libraries:
 *
 *   the settings      bucket.access.key, bucket.secret.key
 *   the environment   AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN
 *   a web identity    AWS_WEB_IDENTITY_TOKEN_FILE, AWS_ROLE_ARN
 *   the container     AWS_CONTAINER_CREDENTIALS_RELATIVE_URI (ECS) or AWS_CONTAINER_CREDENTIALS_FULL_URI (EKS)
 *   the instance      its metadata service, in version 2
 *
 * Loop:   as bucket.h.
 * Always: 1. a key of the last three is renewed when it is four minutes old. They give out none that expires within five, so no wall
 *            clock is involved
 *         2. while the source fails, the old key stays in use
 *         3. no proxy sees a request to the container's or the instance's service */
#pragma once
#include "base/http_client.h"
#include "bucket/store/bucket.h"
#include "bucket/store/signature.h"

struct credentials {                 /* only credentials.c uses the fields */
    const struct key_source *source; /* NULL: the key never changes */
    const char *region;
    /* Under io_lock(). */
    struct access_key key;
    struct arena memory; /* of the key */
    int64_t renew_at;
};

/* It sends no request. Call credentials_drop() after an error, too. */
enum err credentials_init(struct bucket_call *c, struct credentials *k, const struct config *settings,
                          const char *region);
void credentials_drop(struct credentials *k);
/* Copies the key into the arena. `http` has the options of requests to the bucket. */
enum err credentials_get(struct bucket_call *c, struct credentials *k, const struct http_call *http,
                         struct arena *a, struct access_key *out);
/* The server has refused the key. True: the next credentials_get() asks for a new one. */
bool credentials_expire(struct io *io, struct credentials *k);
