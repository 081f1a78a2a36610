/* Share sessions. A session belongs to one member of one group. It remembers the partitions from which the member fetches, and it is the
 * holder of the member's records. It ends with a request of epoch -1, or when the connection that opened it closes. Its records are then
 * released. Other connections of the same user may use it too.
 *
 * Loop:   call from the request's loop. A session lives on the serving loop that the hash of its key selects.
 * Memory: the call and what it points to are lent until `done`. */
#pragma once
#include "broker/node/partition_id.h"
#include "broker/request/request.h"

enum { SHARE_SESSION_OPEN = 0, SHARE_SESSION_CLOSE = -1 }; /* special epochs */

struct partition_ids {
    VECTOR(struct partition_id); /* sorted by partition_id_compare() */
};
int partition_id_compare(const void *a, const void *b);

struct session_partition {
    struct partition_id id;
    bool is_new;
};

struct share_session_call {
    struct msg call;
    struct slice group_id, member_id;
    int32_t epoch;
    bool fetches;                          /* it changes the session's partitions, and needs their list */
    struct partition_ids added, forgotten; /* `added` has no duplicates */

    /* Results. E_SHARE_SESSION_NOT_FOUND, E_INVALID_SHARE_SESSION_EPOCH, E_SHARE_SESSION_LIMIT_REACHED */
    enum err err;
    struct account *user; /* of the request */
    uint64_t holder;
    VECTOR(struct session_partition) partitions; /* sorted */
    struct arena arena;                          /* has them; the caller takes it over */

    /* private */
    struct shares *home;
    struct slice key;
    atomic_int *user_sessions;
    const struct conn_binding *connection;
};

/* Opens the session, or checks and advances its epoch. `done` gets &c->call. */
void share_session_use(struct request *r, struct share_session_call *c, msg_fn done);
/* Ends the session that `c` has used. */
void share_session_close(struct request *r, struct share_session_call *c, msg_fn done);
