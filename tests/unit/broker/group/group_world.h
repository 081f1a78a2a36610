/* A coordinator without a broker around it: each step is decided, appended to a log in memory and applied, and its responses are sent at once. */
#pragma once
#include "broker/group/group.h"
#include "metadata/image.h"
#include "proto_gen.h"
#include "tests/check.h"

struct group_ask {
    struct step_request r;
    struct arena arena;
    bool answered;
    bool committed; /* … when all that was appended before had committed */
};

/* What the log has: records, and ends of transactions. */
struct group_logged {
    struct slice key, value;
    int64_t producer_id; /* -1: in no transaction */
    enum { LOGGED_RECORD, LOGGED_COMMIT, LOGGED_ABORT } what;
};

struct group_world {
    struct heap *heap;
    struct heap *state; /* the part of it that the groups have */
    struct groups *groups;
    struct group_config config;
    struct step_effects fx;
    struct step_time now;
    struct free_list free_list;
    struct image *image;
    struct arena arena; /* of requests and of the log */
    struct group_logged *log;
    int log_n, log_room;
    const struct step_producer *producer; /* of the next OffsetCommits; NULL: they are in no transaction */
    enum err append;                      /* what the next appends end with */
    int appends;
    struct allowance *allowance; /* of the next requests; NULL: none */
    uint32_t ids;
    struct list asks; /* answered ones */
    int asked, answered;
};

void group_world_init(struct group_world *w);
void group_world_drop(struct group_world *w); /* every request has its response then, and no memory is left */
/* A topic that is made, or grows. Its id begins with the first letter of its name. */
void group_world_topic(struct group_world *w, const char *name, int32_t partitions);
/* Time passes, deadline by deadline. */
void group_world_run(struct group_world *w, int64_t ms);
/* Another broker loads the log. */
void group_world_failover(struct group_world *w);
/* The marker of a producer's transaction arrives. */
void group_world_transaction_ended(struct group_world *w, int64_t producer_id, bool commit);
/* `in` lasts as long as the world. */
struct group_ask *group_world_ask(struct group_world *w, int16_t api, int16_t version, const void *in);
#define GROUP_OUT(ask, type) ((const struct type##Response *)(ask)->r.out)

/* The usual member: a consumer with a session of 10 s and a rebalance timeout of 30 s. */
struct group_member {
    const char *group, *id, *instance, *type;
    const char *protocols[4]; /* names; NULL: range */
    const char *topic;        /* that it subscribes to, t */
    int32_t session_ms, rebalance_ms;
    int16_t version; /* 0: 9 */
};
struct group_ask *group_world_join_as(struct group_world *w, struct group_member m);
#define JOIN(w, ...) group_world_join_as(w, (struct group_member){__VA_ARGS__})
/* Gets an id, then joins. */
struct group_ask *group_world_enter(struct group_world *w, const char *group);

/* The leader assigns the same to everyone. */
struct group_ask *group_world_sync(struct group_world *w, const char *group, const struct group_ask *joined,
                                   const char *assignment);
int16_t group_world_heartbeat(struct group_world *w, const char *group, const char *member,
                              int32_t generation);
/* A group of `n` members that is stable; their responses to JoinGroup are in `joined`. */
void group_world_stable(struct group_world *w, const char *group, struct group_ask **joined, int n);
const char *group_world_state(struct group_world *w, const char *group);
const char *ask_member(const struct group_ask *joined); /* its member id */
int16_t group_world_commit(struct group_world *w, const char *group, const char *topic, int32_t partition,
                           int64_t offset);
int64_t group_world_committed(struct group_world *w, const char *group, const char *topic, int32_t partition);
