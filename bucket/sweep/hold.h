/* While a cluster's folder has a hold, nothing is removed from it and no point expires. Anybody may set one, and only the operator
 * releases it.
 *
 * Loop: these functions wait (store/bucket.h). */
#pragma once
#include "bucket/store/bucket.h"

/* `reason` is a clause for the operator, such as "the metadata has gone back in time". */
enum err sweep_hold(struct bucket_call *c, const char *reason);
enum err sweep_read_hold(struct bucket_call *c, char reason[BUCKET_WHY_MAX]); /* empty: there is none */
enum err sweep_remove_hold(struct bucket_call *c);                            /* see sweep_release() */
