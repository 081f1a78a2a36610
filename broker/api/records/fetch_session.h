/* Incremental fetch sessions (KIP-227): the broker remembers which partitions a consumer or follower fetches.
 * The first request of a session names all partitions, later ones only what has changed. No I/O, no clock, no
 * metadata image.
 *
 * Loop:   a session belongs to the loop that created it. A client that reconnects to another loop gets
 *         FETCH_SESSION_ID_NOT_FOUND, as after a restart, and starts a new session.
 * Owner:  a session belongs to the user who began it. For every other user it doesn't exist. All anonymous
 *         clients are one user.
 * Memory: clients and followers have separate caches, so neither evicts the other. Each has a limit in sessions
 *         (max.incremental.fetch.session.cache.slots) and in bytes. One user's sessions may take half of the
 *         clients' bytes. If there is no space, the response has no session.
 * Idle:   a session may have thousands of partitions, and few of them change. The others are idle, and cost a request nothing. A
 *         partition becomes active when a request names it or when it changes, and stays so until its reader has everything.
 * Order:  the response has the partitions in the order of the session. Those that had data move to its end, so that
 *         none starves. */
#pragma once
#include "base/containers/map.h"
#include "broker/api/records/fetch_set.h"
#include "proto/schema/Fetch.h"

enum { FETCH_SESSION_INITIAL = 0, FETCH_SESSION_FINAL = -1 };
enum {
    FETCH_CLIENTS_BYTES = 64 << 20,   /* divided among the loops */
    FETCH_FOLLOWERS_BYTES = 77 << 20, /* on each loop, because one connection may fetch 200,000 partitions */
};

/* The sender of a Fetch request. */
struct fetch_user {
    struct slice name;
    bool follower; /* the request has a replica id, and the user has CLUSTER_ACTION */
};

/* What decides the result of a read, besides its partition. A partition is idle only as long as this stays the same. */
struct fetch_terms {
    uint64_t access_version; /* net_loop.access_version */
    int64_t replica_epoch;
    int64_t period; /* counts up as time passes */
    int32_t replica;
    int16_t version;
    int8_t isolation_level;
    bool is_malformed;
    uint8_t ip[16]; /* ACLs may name hosts */
};
_Static_assert(sizeof(struct fetch_terms) == 48, "no padding, so that its bytes can be compared");

struct fetch_session {
    int32_t id; /* 0: it serves one request that has no session, and isn't in the cache */
    struct fetch_set set;
    struct fetch_terms terms; /* of the last request */

    /* Only fetch_session.c uses these. */
    struct fetch_sessions *sessions;
    struct fetch_owner *owner;
    struct map partitions;
    size_t parts_bytes;
    size_t bytes;  /* its total memory, as charged to its owner */
    int32_t epoch; /* expected in the next request */
    bool by_id;
    bool busy; /* a request is in progress; only one at a time */
    int64_t used_ms;
    uint64_t next_rank;
    struct list lru;
};

/* For one of `loops`. Its clients get their part of `slots`. Its followers get all, because each broker has a session on every loop. */
struct fetch_sessions *fetch_sessions_new(struct heap *h, uint64_t seed, int loops, int slots,
                                          size_t clients_bytes, int64_t eviction_ms);
/* Ends all sessions. The loop's requests must have ended, and all serving loops must run until `call` is returned. */
void fetch_sessions_stop(struct fetch_sessions *s, struct msg *call);
void fetch_sessions_drop(struct fetch_sessions *s); /* after it has stopped */
int fetch_sessions_count(const struct fetch_sessions *s);

/* Finds the session of a request and applies the request's changes to it. `new_id` is the id of the session that it may begin.
 * E_OK: *out, or NULL if the request has no session and names all its partitions.
 * E_FETCH_SESSION_ID_NOT_FOUND, E_INVALID_FETCH_SESSION_EPOCH, E_FETCH_SESSION_TOPIC_ID_ERROR: for the whole request */
enum err fetch_session_open(struct fetch_sessions *s, struct fetch_user user, const struct FetchRequest *in,
                            int version, int32_t new_id, int64_t now_ms, struct fetch_session **out);
/* A session with id 0 that has the partitions of `in`, in their order. Its memory counts in `allowance`. */
struct fetch_session *fetch_session_for_request(struct fetch_sessions *s, const struct FetchRequest *in,
                                                struct allowance *allowance);
/* Ends the current request of the session, so that the next one is accepted. May free the session. */
void fetch_session_close(struct fetch_session *session);

bool fetch_session_is_empty(const struct fetch_session *session);
void fetch_session_activate_all(struct fetch_session *session);
void fetch_session_sort(struct fetch_session *session); /* brings the active parts into the session's order */
/* Returns true if the response must contain this active part. Remembers it as sent, and deactivates it if it is idle. */
bool fetch_session_must_send(struct fetch_session *session, struct fetch_part *part, bool has_records);
