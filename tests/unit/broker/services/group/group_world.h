/* Test fixture: a group coordinator without a broker. Each step is decided, appended to an in-memory log and applied. Its responses are
 * sent at once. */
#pragma once
#include "broker/services/group/group.h"
#include "broker/services/share/group/share_task.h"
#include "broker/services/step/owner.h"
#include "metadata/image.h"
#include "proto/all_messages.h"
#include "tests/check.h"
#include "tests/wire/requests.h"

struct group_request {
    struct step_request r;
    struct arena arena;
    bool responded;
    bool committed; /* the response had to wait for the high watermark */
};

/* An entry of the log: a record or a transaction marker. */
struct group_log_entry {
    struct slice key, value, owner;
    int64_t producer_id; /* -1: in no transaction */
    enum { LOGGED_RECORD, LOGGED_COMMIT, LOGGED_ABORT } what;
};

struct group_world {
    struct heap *heap;
    struct heap *state; /* the child heap that the groups allocate from */
    struct groups *groups;
    struct group_config config;
    struct account *user; /* of the next requests */
    struct step_effects fx;
    struct step_time now;
    struct free_list free_list;
    struct image *image;
    struct arena arena; /* for requests and the log */
    struct group_log_entry *log;
    int log_n, log_capacity;
    const struct step_producer *producer; /* for the next OffsetCommits; NULL: no transaction */
    int64_t connected_ns;                 /* of the connection of the next requests */
    enum err append;                      /* the result of the next appends */
    int appends;
    struct allowance *allowance; /* memory limit of the next requests; NULL: none */
    void *next_out; /* the next request's response, as a handler has prepared it; NULL: defaults */
    const struct share_task *task; /* the one that is running; NULL: none */
    uint32_t ids;
    struct list requests; /* requests that have their response */
    int sent, responded;
    char last_event[EVENT_TEXT_BYTES];        /* its text */
    char last_event_member[EVENT_TEXT_BYTES]; /* the member that it names; empty if it names none */
};

void group_world_init(struct group_world *w);
/* Checks that every request got a response and nothing leaked. */
void group_world_drop(struct group_world *w);
/* Creates a topic or adds partitions to it. Its id begins with the first letter of its name. */
void group_world_topic(struct group_world *w, const char *name, int32_t partitions);
/* Deletes a topic. If it `is_undeletable`, the image keeps its entry. Like the next two functions, this tells the coordinator as the
 * broker does, and runs no tick. */
void group_world_delete_topic(struct group_world *w, const char *name, bool is_undeletable);
/* Creates a closed topic with the id `id` and two partitions, as the successor of the deleted topic. */
void group_world_undelete_topic(struct group_world *w, struct uuid deleted_id, const char *name,
                                struct uuid id);
void group_world_forget_topic(struct group_world *w, struct uuid deleted_id); /* removes the image's entry */
void group_world_topic_with_id(struct group_world *w, const char *name, struct uuid id, int32_t partitions);
/* Sends UndeleteOffsets, which may write `max_bytes`. */
const struct UndeleteOffsetsResponse_Coordinator *group_world_undelete_offsets(struct group_world *w,
                                                                               struct uuid deleted_id,
                                                                               struct uuid id,
                                                                               size_t max_bytes);
void group_world_log_in(struct group_world *w, const char *user); /* "admin" is a super user */
/* Advances the clock and runs each tick that becomes due. */
void group_world_run(struct group_world *w, int64_t ms);
/* Ends the running task. Its first partition gets `err`, and the others succeed. */
void group_world_end_task(struct group_world *w, enum err err);
/* Another broker loads the log. */
void group_world_failover(struct group_world *w);
/* Appends the commit or abort marker of a producer's transaction. */
void group_world_transaction_ended(struct group_world *w, int64_t producer_id, bool commit);
/* Sends a request. `in` must stay valid as long as the world. */
struct group_request *group_world_send(struct group_world *w, int16_t api, int16_t version, const void *in);
#define GROUP_OUT(request, type) ((const struct type##Response *)(request)->r.out)

/* Fields of a JoinGroup request. The default is a consumer with a session timeout of 10 s and a rebalance timeout of 30 s. */
struct group_member {
    const char *group, *id, *instance, *type;
    const char *protocols[4]; /* names; NULL: range */
    const char *topic;        /* the subscription; NULL: t */
    int32_t session_ms, rebalance_ms;
    int16_t version; /* 0: 9 */
};
struct group_request *group_world_join_as(struct group_world *w, struct group_member m);
#define JOIN(w, ...) group_world_join_as(w, (struct group_member){__VA_ARGS__})
/* Requests a member id, then joins with it. */
struct group_request *group_world_join_new(struct group_world *w, const char *group);

/* Sends SyncGroup. The leader gives every member the same assignment. */
struct group_request *group_world_sync(struct group_world *w, const char *group,
                                       const struct group_request *joined, const char *assignment);
int16_t group_world_heartbeat(struct group_world *w, const char *group, const char *member,
                              int32_t generation);
/* Creates a stable group of `n` members. Their JoinGroup responses are stored in `joined`. */
void group_world_stable(struct group_world *w, const char *group, struct group_request **joined, int n);
const char *group_world_state(struct group_world *w, const char *group);
const char *joined_member_id(const struct group_request *joined); /* its member id */
int16_t group_world_commit(struct group_world *w, const char *group, const char *topic, int32_t partition,
                           int64_t offset);
int64_t group_world_committed(struct group_world *w, const char *group, const char *topic, int32_t partition);
