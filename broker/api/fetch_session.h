/* Incremental fetch sessions (KIP-227): the broker remembers which partitions a consumer or follower fetches.
 * The first request of a session names all partitions, later ones only what has changed. No I/O, no clock, no
 * metadata image.
 *
 * Loop:   a session belongs to the NET loop that created it. A client that reconnects to another loop gets
 *         FETCH_SESSION_ID_NOT_FOUND, as after a restart, and starts a new session.
 * Owner:  a session belongs to the user who began it. For every other user it doesn't exist. All anonymous
 *         clients are one user.
 * Memory: clients and followers have separate pools, so neither evicts the other. Each has a limit in sessions
 *         (max.incremental.fetch.session.cache.slots) and in bytes. One user's sessions may take half of the
 *         clients' bytes. If there is no space, the response has no session.
 * Idle:   a follower's session may have thousands of partitions, and few of them change. The others are idle: a
 *         fetch reads them only if they have changed since the last one. Their serving loop knows that, so a fetch lends
 *         it the session.
 * Order:  the response has the partitions in the order of the session. Those that had data move to its end, so that
 *         none starves. */
#pragma once
#include "base/list.h"
#include "base/map.h"
#include "proto/uuid.h"
#include "proto_gen.h"

struct serving_loop;

enum { FETCH_SESSION_INITIAL = 0, FETCH_SESSION_FINAL = -1 };
enum {
    FETCH_CLIENTS_BYTES = 64 << 20,   /* divided among the loops */
    FETCH_FOLLOWERS_BYTES = 48 << 20, /* on each loop, because one connection may fetch 200,000 partitions */
};

/* The sender of a Fetch request. */
struct fetch_user {
    struct slice name;
    bool follower; /* the request has a replica id, and the user has CLUSTER_ACTION */
};

/* A partition that a client fetches, in a session or in a single request. */
struct requested_partition {
    struct list link;     /* in the session's order */
    struct slice key;     /* topic id or name, and the index; built from the fields below */
    struct uuid topic_id; /* zero before version 13 */
    struct slice topic;   /* empty from version 13 on */
    int32_t partition;
    int32_t leader_epoch;
    int32_t last_fetched_epoch;
    int32_t max_bytes;
    int64_t offset;
    int64_t own_start; /* where the follower's log starts */
    int64_t known_hw;  /* the high watermark that the follower knows; INT64_MAX: unknown */
    /* The values in the last response. */
    int64_t hw;
    int64_t log_start;
    bool reported;
    bool idle; /* linked in the session's idle list */
    /* For a follower: this broker is known to lead the partition as long as the loop's topics_version has this value. */
    uint64_t led_version;
    struct serving_loop *owner; /* the loop that owns the partition */
};

struct fetch_session {
    struct fetch_owner *owner;
    size_t requested_bytes;
    size_t bytes; /* its total memory, as charged to its owner */
    int32_t id;
    int32_t epoch; /* expected in the next request */
    bool by_id;
    bool busy; /* a request is in progress; only one at a time */
    int64_t used_ms;
    struct list lru;
    struct list order;     /* struct requested_partition: what the next fetch reads */
    struct list idle;      /* partitions that are read only after a change; all on one serving loop */
    uint64_t seen;         /* that loop's partitions_news_count() at the last read */
    int64_t all_active_ms; /* when fetch_session_wake_all() last ran */
    struct map partitions;
};

struct fetch_sessions;
/* For one of `loops`. Its clients get their part of `slots`. Its followers get all, because each broker has a session on every loop. */
struct fetch_sessions *fetch_sessions_new(struct heap *h, uint64_t seed, int loops, int slots,
                                          size_t clients_bytes, int64_t eviction_ms);
void fetch_sessions_drop(struct fetch_sessions *s);
int fetch_sessions_count(const struct fetch_sessions *s);

/* Finds the session of a request and applies the request's changes to it.
 * E_OK: *out, or NULL if the request has no session and names all its partitions.
 * E_FETCH_SESSION_ID_NOT_FOUND, E_INVALID_FETCH_SESSION_EPOCH, E_FETCH_SESSION_TOPIC_ID_ERROR: for the whole request */
enum err fetch_session_open(struct fetch_sessions *s, struct fetch_user user, const struct FetchRequest *in,
                            int version, int32_t new_id, int64_t now_ms, struct fetch_session **out);
/* Marks an unchanged partition as idle, so that fetches skip it. */
void fetch_session_set_idle(struct fetch_session *session, struct requested_partition *w);
/* Reactivates an idle partition that has changed, and returns it. NULL: it isn't idle, or not in the session. */
struct requested_partition *fetch_session_wake(struct fetch_session *session, struct uuid topic_id,
                                               int32_t partition);
void fetch_session_wake_all(struct fetch_session *session, int64_t now_ms);
/* Ends the current request of the session, so that the next one is accepted. */
void fetch_session_close(struct fetch_sessions *s, struct fetch_session *session);

/* Returns true if the response must contain this partition. Remembers the values as sent. */
bool fetch_session_must_send(struct fetch_session *session, struct requested_partition *w, int16_t error,
                             int64_t hw, int64_t log_start, bool has_records, bool diverging);
void requested_partition_init(const struct FetchRequest_FetchTopic *topic,
                              const struct FetchRequest_FetchPartition *p, struct requested_partition *out);
