/* The share sessions of ShareFetch and ShareAcknowledge (KIP-932). A session belongs to one member of one
 * share group. The session remembers the partitions from which the member fetches, and holds the locks on the
 * member's records.
 *
 * A session ends with a request of epoch -1, or when the connection that opened it closes. The session's
 * records are then released. Other connections of the same user may use the session too.
 *
 * Loop:   call these functions from the request's loop. A session lives on the serving loop that a hash of
 *         its group, member and user selects.
 * Memory: a struct share_session_call, and what it points to, must stay valid until `done`. */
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
    /* True for a ShareFetch, which changes the session's partitions and needs their list. */
    bool fetches;
    /* The partitions that the request adds to and removes from the session; `added` has no duplicates. */
    struct partition_ids added, forgotten;

    /* The results. `err` may be E_SHARE_SESSION_NOT_FOUND, E_INVALID_SHARE_SESSION_EPOCH or
     * E_SHARE_SESSION_LIMIT_REACHED. */
    enum err err;
    struct account *user; /* the account of the request's user */
    uint64_t holder;
    VECTOR(struct session_partition) partitions; /* the session's partitions, sorted */
    struct arena arena;                          /* the memory of `partitions`; the caller takes it over */

    /* private */
    struct shares *home;
    struct slice key;
    atomic_int *user_sessions;
    const struct conn_binding *connection;
};

/* Opens the member's share session, or checks and advances the epoch of the existing session. Then calls
 * `done` with &c->call. */
void share_session_use(struct request *r, struct share_session_call *c, msg_fn done);
/* Ends the share session that share_session_use() has used for `c`. */
void share_session_close(struct request *r, struct share_session_call *c, msg_fn done);
