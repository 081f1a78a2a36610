/* BackupCut and BackupCopy: the requests of the broker that writes restore points
 * (services/backup/README.md). */
#include "broker/api/handlers.h"
#include "broker/services/backup/copy.h"
#include "broker/services/backup/cut.h"
#include "proto/schema/BackupCopy.h"
#include "proto/schema/BackupCut.h"

/* Returns true if the sender is a broker and this node has a bucket. Otherwise responds with an error. */
static bool admit(struct request *r, int16_t *error_code, struct slice *message)
{
    if (!authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME)) {
        *error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
    } else if (!r->net->node->bucket) {
        *error_code = err_wire(E_INVALID_CONFIG);
        *message = SLICE("it has no bucket.url");
    } else {
        request_exempt_from_quota(r);
        return true;
    }
    request_respond(r);
    return false;
}

void backup_cut(struct request *r)
{
    struct BackupCutResponse *out = r->out;

    if (admit(r, &out->error_code, &out->error_message))
        cut_serve(r);
}

void backup_copy(struct request *r)
{
    struct BackupCopyResponse *out = r->out;

    if (admit(r, &out->error_code, &out->error_message))
        copy_serve(r);
}
