/* A "hold" is an object in a cluster's folder that stops the sweeper. While the hold exists, no object is
 * removed from the folder, and no restore point expires. Anybody may set a hold, but only the operator
 * releases it.
 *
 * Loop: these functions block (store/bucket.h). */
#pragma once
#include "bucket/store/bucket.h"

/* Sets a hold, which stops all removal of objects from the cluster's folder. `reason` is a clause for the
 * operator, such as "the metadata has gone back in time". */
enum err sweep_hold(struct bucket_call *c, const char *reason);
/* Downloads the reason why the removal of objects from the cluster's folder is stopped (a hold). `reason` is
 * empty if there is no hold. */
enum err sweep_read_hold(struct bucket_call *c, char reason[BUCKET_WHY_MAX]);
/* Removes the object that stops the bucket's garbage collection (the hold), and does nothing else. To end a
 * hold properly, use sweep_release() in sweep.h. */
enum err sweep_remove_hold(struct bucket_call *c);
