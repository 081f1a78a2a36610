/* Incremental fetch sessions (KIP-227): the broker remembers which partitions a consumer or a follower
 * fetches. The first request of a session names all partitions, and later requests name only what has
 * changed. This module uses no I/O, no clock and no metadata image.
 *
 * Loop:   a session belongs to the loop that created it. A client that reconnects to another loop gets
 *         FETCH_SESSION_ID_NOT_FOUND, as after a restart, and starts a new session.
 * Owner:  a session belongs to the user who began it. For every other user the session doesn't exist. All
 *         anonymous clients count as one user.
 * Memory: clients and followers have separate caches of sessions, so neither evicts the other's sessions.
 *         Each cache has a limit in sessions (max.incremental.fetch.session.cache.slots) and in bytes. One
 *         user's sessions may take half of the bytes for clients. If there is no space, the response has no
 *         session.
 * Idle:   a session may have thousands of partitions, of which few change. The other partitions are "idle",
 *         and cost a request no work. A partition becomes "active" when a request names it or when it
 *         changes, and stays active until the reader has all that is new.
 * Order:  the response has the partitions in the order of the session. The partitions that had records move
 *         to the end of that order, so that no partition starves. */
#pragma once
#include "base/containers/map.h"
#include "broker/api/records/fetch_set.h"
#include "proto/schema/Fetch.h"

enum { FETCH_SESSION_INITIAL = 0, FETCH_SESSION_FINAL = -1 };
enum {
    /* The memory for the fetch sessions of clients, which is divided among the broker's event loops. */
    FETCH_CLIENTS_BYTES = 64 << 20,
    /* The memory for the fetch sessions of followers on each event loop. It is this large because one
     * connection may fetch 200,000 partitions. */
    FETCH_FOLLOWERS_BYTES = 77 << 20,
};

/* The sender of a Fetch request. */
struct fetch_user {
    struct slice name;
    bool follower; /* true if the request has a replica id, and the user has the right CLUSTER_ACTION */
};

/* Everything besides the partition itself that decides the result of a read. A session skips its unchanged
 * partitions only as long as these values stay the same from one request to the next. */
struct fetch_terms {
    uint64_t access_version; /* net_loop.access_version, which grows when topics, partitions or ACLs change */
    int64_t replica_epoch;
    int64_t period; /* counts up as time passes, so that even unchanged partitions are read now and then */
    int32_t replica;
    int16_t version;
    int8_t isolation_level;
    bool is_malformed;
    uint8_t ip[16]; /* the client's address, because ACLs may name hosts */
};
static_assert(sizeof(struct fetch_terms) == 48, "no padding, so that its bytes can be compared");

struct fetch_session {
    int32_t id; /* 0 if the struct only serves one request without a session; it is then not in the cache */
    struct fetch_set set;
    /* The values that decided the last request's reads. If they change, all partitions are read again. */
    struct fetch_terms terms;

    /* Only fetch_session.c uses the remaining fields. */
    struct fetch_sessions *sessions;
    struct fetch_owner *owner;
    struct map partitions;
    size_t parts_bytes;
    size_t bytes;  /* The session's total memory, as charged to the user who began the session. */
    int32_t epoch; /* the session epoch that the next request must have */
    bool by_id;
    bool busy; /* true while a request is in progress; a session serves one request at a time */
    int64_t used_ms;
    uint64_t next_rank;
    struct list lru;
};

/* Creates the cache of fetch sessions for one of the broker's `loops` event loops. `slots` is the broker's
 * limit on the number of sessions. This loop may have slots / loops sessions of clients. It may also have
 * `slots` sessions of followers, because each following broker has a session on every loop. */
struct fetch_sessions *fetch_sessions_new(struct heap *h, uint64_t seed, int loops, int slots,
                                          size_t clients_bytes, int64_t eviction_ms);
/* Ends all fetch sessions of this event loop, and then completes the asynchronous call `call`. This loop's
 * requests must have ended. All event loops that own partitions must keep running until `call` is
 * completed. */
void fetch_sessions_stop(struct fetch_sessions *s, struct msg *call);
/* Frees the cache of fetch sessions. Call it after fetch_sessions_stop() has completed. */
void fetch_sessions_drop(struct fetch_sessions *s);
int fetch_sessions_count(const struct fetch_sessions *s);
/* Returns how many sessions were evicted to make room for other sessions. */
uint64_t fetch_sessions_evicted(const struct fetch_sessions *s);

/* Finds the session of a Fetch request, or begins one with the id `new_id`, and applies the request's changes
 * to the session. With E_OK, *out is the session, or NULL if the request has no session and names all its
 * partitions. The errors apply to the whole request: E_FETCH_SESSION_ID_NOT_FOUND,
 * E_INVALID_FETCH_SESSION_EPOCH and E_FETCH_SESSION_TOPIC_ID_ERROR. */
enum err fetch_session_open(struct fetch_sessions *s, struct fetch_user user, const struct FetchRequest *in,
                            int version, int32_t new_id, int64_t now_ms, struct fetch_session **out);
/* Returns a temporary session, with id 0, for a request that has no session. It has the partitions of `in`,
 * in their order. Its memory is charged to `allowance`. */
struct fetch_session *fetch_session_for_request(struct fetch_sessions *s, const struct FetchRequest *in,
                                                struct allowance *allowance);
/* Ends the session's current request, so that the session accepts the next request. May free the session. */
void fetch_session_close(struct fetch_session *session);

bool fetch_session_is_empty(const struct fetch_session *session);
void fetch_session_activate_all(struct fetch_session *session);
/* Sorts the partitions that may go into the response (session->set.active) into the session's order, in which
 * the partitions that had records most recently come last. */
void fetch_session_sort(struct fetch_session *session);
/* Returns true if the Fetch response must contain the partition `part`, because it has records, an error or
 * changed offsets. Without a session, the result is always true. The session remembers the offsets that are
 * sent. If another read would find nothing new (part->is_idle), later requests skip the partition until it
 * changes. */
bool fetch_session_must_send(struct fetch_session *session, struct fetch_part *part, bool has_records);
