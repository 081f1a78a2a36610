/* The logic of the KRaft controller (KIP-631), as a state machine without I/O. Requests such as CreateTopics
 * go in. Batches of metadata records, and responses, come out.
 *
 * Words:
 * - A *decision* is a pure function that handles one request: it reads the metadata, and writes records and a
 *   response.
 * - A batch is *in flight* from when it is proposed to the quorum until it has committed.
 * - `image` is the committed metadata (image.h). The *tip* is `image` plus all records that haven't committed
 *   yet.
 *
 *   ctl_submit ─► waiting ─► ctl_decide_waiting: decide, replay on the tip, ─► in flight ─► ctl_on_committed:
 *                            propose at most 1,000 records                                  advance `image`, send responses
 *
 * 1. Requests are decided on the tip. The tip includes all batches in flight, and the batch that is being
 *    filled.
 * 2. A response is sent only when all records of the tip that its decision saw have committed, even if the
 *    decision wrote nothing.
 * 3. At most CTL_FLIGHT_MAX batches are in flight. Each batch keeps the image that results from it, so a
 *    commit only moves a pointer.
 * 4. A decision that is larger than a batch is sent as several batches, each valid by itself, with no other
 *    decision in between. A long decision works in steps (ctl_pause), one step in each turn of the event
 *    loop, so that a turn ends within 2 ms.
 * 5. If the batches of a decision must apply together or not at all, they become a metadata transaction
 *    (KIP-868). The tip shows their changes at once, but `image` only when the end of the transaction has
 *    committed. A new leader first aborts a transaction that it finds open. There are no transactions below
 *    metadata.version 3.6, or while a Kafka broker is registered.
 * 6. A request that a broker sends again is decided again, as in Kafka: a repeated CreateTopics gets
 *    E_TOPIC_ALREADY_EXISTS.
 * 7. When this node stops leading the quorum, the tip falls back to `image`, and all waiting requests end
 *    with E_NOT_CONTROLLER.
 * 8. The requests of nodes are decided first, in the order of their arrival. Then come the requests of
 *    clients, whose users take turns.
 *
 * Loop:   the control loop. Callbacks run inside ctl_decide_waiting(), ctl_on_committed() and
 *         ctl_on_leadership_lost(). A callback may call ctl_submit(), but no other function of this file.
 * Memory: the caller owns a struct ctl_request. The request, with its `in`, `out` and `arena`, must stay
 *         valid until its `done` is called. */
#pragma once
#include "base/containers/list.h"
#include "base/containers/vector.h"
#include "base/fairness/growth.h"
#include "metadata/broker_health.h"
#include "metadata/features.h"
#include "metadata/image.h"
#include "metadata/quota.h"
#include "proto/records/UserScramCredentialRecord.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/BrokerRegistration.h"

enum { CTL_FLIGHT_MAX = 4, CTL_BATCH_MAX = 1000, CTL_STEP_MAX = 300, CTL_BATCH_BYTES = 1 << 20 };

struct ctl_out;
struct ctl_request;
struct reported_logs;

/* One setting of a topic in the response to CreateTopics. */
struct ctl_topic_config {
    struct slice name;
    struct slice value; /* the value from the static settings, or else the default; may be null */
    int8_t source;      /* where `value` comes from: 4 is STATIC_BROKER_CONFIG, 5 is DEFAULT_CONFIG */
    /* The name of the broker setting whose dynamic value serves as the default of this topic setting. NULL if
     * there is no such broker setting. */
    const char *broker_name;
    bool sensitive;
};

/* What the controller's decisions need to know beside the metadata: the node's settings, the rules for valid
 * settings, and the brokers' reports. The broker's code fills this struct. Its functions are pure. */
struct ctl_rules {
    const void *arg;
    const char *cluster_id;     /* from meta.properties */
    int32_t node_id;            /* this node's id: its dynamic broker settings serve as defaults for topics */
    int32_t default_partitions; /* num.partitions */
    int32_t default_replication_factor;
    bool delete_topics;       /* delete.topic.enable */
    int64_t keep_deleted_ms;  /* the current deleted.topic.retention.ms */
    int kraft_version;        /* the quorum's current kraft.version */
    int32_t mutation_burst_s; /* controller.quota.window.num times controller.quota.window.size.seconds */
    /* The most bytes of memory that the metadata may take on one node, or 0 for no limit. reserve_memory() in
     * decide.h enforces it. */
    size_t memory_max;
    int64_t hold_ms; /* the current balancer.hold.ms; 0 if the cluster doesn't use the balancer */
    /* What brokers currently report about their disks and replicas. It may change between the steps of a
     * decision. */
    const struct broker_health *health;
    /* What brokers currently report about their logs of leaderless partitions. The reports may change between
     * the steps of a decision. */
    const struct reported_logs *logs;
    /* Checks that the resource type has this setting, and that the value is valid. A null value means that
     * the setting is being unset. After an error such as E_INVALID_CONFIG or E_INVALID_REQUEST, `why` has
     * Kafka's message. */
    enum err (*check)(const void *arg, enum config_resource type, struct slice resource, struct slice name,
                      struct slice value, char *why, size_t capacity);
    /* True if the setting is a list, for which APPEND and SUBTRACT are allowed. */
    bool (*is_list)(const void *arg, enum config_resource type, struct slice name);
    /* Returns the value of the setting `name` that applies if the resource itself doesn't set one: the value
     * from the node's static settings, or else the default. May return a null slice. */
    struct slice (*fallback)(const void *arg, enum config_resource type, struct slice name);
    /* Checks that all `n` settings of a resource are valid in combination. This callback may be NULL. */
    enum err (*check_all)(const void *arg, enum config_resource type, struct slice resource,
                          const struct slice *names, const struct slice *values, int n, char *why,
                          size_t capacity);
    /* Describes topic setting number `row` in `out`. The settings are numbered in the order of their names.
     * Returns false if there is no such row. */
    bool (*topic_config)(const void *arg, int row, struct ctl_topic_config *out);
};

struct ctl_record {
    struct meta_record record;
    bool glued; /* true if this record must be in the same batch as the previous record */
};

/* The user who is charged for the memory of the metadata that a request adds, such as a new topic
 * (kinds/owners.c). */
struct ctl_user {
    struct slice name; /* null if no user is charged; the memory then counts in a common account */
    enum user_rank rank;
};

/* The context of one decision of the controller. It has the inputs other than the metadata and the request,
 * such as the time, and it collects the records that the decision writes. */
struct ctl_out {
    const struct ctl_rules *rules;
    struct ctl_user user;
    struct arena *arena; /* the request's arena, for the response */
    struct arena *work;  /* for records and temporary data; emptied before each step */
    int64_t now_ms;      /* the time on the wall clock */
    int64_t base_offset; /* the offset that the first record of this step gets in the metadata log */
    int32_t epoch;       /* the quorum's leader epoch */
    int16_t version;     /* the API version of the request */
    uint8_t seed[16];    /* random bytes, new for each decision; topic ids are made from them */
    uint64_t drawn;
    VECTOR(struct ctl_record) records; /* the records that this step has written; allocated in `work` */
    /* The work that the decision has done in this step, apart from writing records. One unit is as much work
     * as writing one record. */
    int cost;
    /* The bytes of memory that reserve_memory() has granted for the records of the decision's current step.
     * They are counted here because the metadata that the decision reads doesn't include those records
     * yet. */
    size_t reserved;
    bool no_memory;  /* a change was refused for lack of memory */
    bool is_restore; /* the decision restores a backup, so it may store any setting, and use all memory */
    /* What a long decision keeps between its steps; allocated in `arena`. */
    void *state;
    bool more; /* the decision isn't finished, and is to be called for another step */
    /* The client's controller_mutation_rate quota; NULL if the client has none. */
    struct quota_spending *quota;
    /* NULL, or the name of a metadata transaction (KIP-868), which says what the records are for. A decision
     * sets this field in its first step if all its records must apply together or not at all, even if they
     * need several batches. Below METADATA_VERSION_BEGIN_END there are no transactions, and each batch
     * applies by itself. */
    const char *together;
};
/* Lets a long decision (the controller's handling of one request) work in short steps. Returns true if the
 * current step has done enough work, and the decision's function must now return. The controller calls that
 * function again later, with metadata that includes the records written so far. Between the steps, only
 * o->state is kept. */
static inline bool ctl_pause(struct ctl_out *o)
{
    o->more = o->records.n + o->cost >= CTL_STEP_MAX;
    return o->more;
}
/* Adds a zeroed record to the decision's output, and returns it for the caller to fill. The pointer is valid
 * until the next call. If `glued` is true, the record must be in the same batch as the previous record. */
struct meta_record *ctl_emit(struct ctl_out *o, enum record_type type, bool glued);
uint64_t ctl_random(struct ctl_out *o);
struct uuid ctl_random_uuid(struct ctl_out *o);

/* A decision: a pure function that handles one request. It reads the request `in` (a generated struct) and
 * `tip`, which is the newest metadata, including uncommitted records. It fills in the response `out`, which
 * arrives with its default values, and adds metadata records to `o`. */
typedef void (*ctl_decide_fn)(const struct image *tip, const void *in, void *out, struct ctl_out *o);

struct ctl_request {
    struct list link;
    ctl_decide_fn decide;
    const void *in;
    void *out;
    int16_t version;
    struct ctl_user user;
    /* The client whose controller_mutation_rate applies; NULL if no quota applies. */
    const struct quota_client *client;
    const uint8_t *client_ip; /* the 16 bytes of the client's IP address */
    /* Why the controller has made this request itself, for example why it fences a broker. The text appears
     * in `weir events`. May be NULL. */
    const char *cause;
    /* The request comes from a client, so it waits behind the requests of nodes. */
    bool of_client;
    /* The work that it takes to read the request. One unit is as much work as writing one metadata record. */
    int cost;
    /* If true, the request's changes count against the client's controller_mutation_rate quota, but are made
     * even if the quota is used up. */
    bool quota_permissive;
    /* If true, a request whose controller_mutation_rate quota is used up is refused in every version of the
     * API. If false, old versions of the request are carried out, and the client is only throttled.
     * `quota_permissive` overrides this field. */
    bool quota_strict;
    struct arena *arena; /* memory for the response */
    /* Called when the request has ended. `err` is one of these:
     * - E_OK: `out` holds the response.
     * - E_NOT_CONTROLLER: this node isn't the active controller, or no longer is.
     * - E_NOMEM: the request's arena has exceeded its memory allowance.
     * - E_UNSUPPORTED_VERSION: the request needs a record that the cluster's metadata.version doesn't allow.
     * After the last two errors, the step of the decision that failed writes no records. If earlier steps
     * have begun a metadata transaction, that transaction is aborted. */
    void (*done)(struct ctl_request *r, enum err err);
    /* The controller sets the fields below. */
    enum err err;  /* the result that `done` gets */
    int64_t after; /* the response waits until this offset of the metadata log has committed */
    bool changed;  /* the decision has written records; images from offset `after` on include them */
};

/* A batch of metadata records that was proposed to the quorum, and hasn't committed yet. `bytes` is one Kafka
 * record batch, whose base offset and epoch are already set. */
struct ctl_batch {
    int64_t base_offset;
    int64_t last_offset;
    struct bytes bytes;
    struct image *image; /* the metadata with this batch applied */
    /* A number from 0 to CTL_FLIGHT_MAX - 1 that no other uncommitted batch has. The caller uses it as an
     * index into its own array of struct quorum_entry. */
    int slot;
    bool busy;
};

struct ctl_ops {
    /* Asks the quorum to append and commit the batch. The batch's bytes stay valid until ctl_on_committed()
     * or ctl_on_leadership_lost(). */
    void (*propose)(void *arg, struct ctl_batch *b);
    void (*random)(void *arg, uint8_t seed[16]);
    void (*no_memory)(void *arg); /* called when a request was refused for lack of memory; may be NULL */
    /* An optional callback, which runs for each metadata record that the controller writes for the request
     * `r`, so that the caller can observe the changes. `before` is the metadata that the record is about to
     * change. */
    void (*record)(void *arg, const struct ctl_request *r, const struct image *before,
                   const struct meta_record *record);
    /* Called when a request is decided, before its records have committed. r->err is set, and the records end
     * at offset r->after. May be NULL. */
    void (*decided)(void *arg, const struct ctl_request *r);
};

struct controller;
struct controller *ctl_new(struct heap *h, const struct ctl_rules *rules, const struct ctl_ops *ops,
                           void *arg);
void ctl_drop(struct controller *c); /* allowed only while ctl_is_idle() */
/* Returns the list of the memory of old metadata images that is still to be freed. When the event loop is
 * idle, the caller should free a part of it with free_list_free_some(list, 1000). */
struct free_list *ctl_free_list(struct controller *c);

/* Returns the committed metadata, without the changes of an open metadata transaction. The controller holds a
 * reference to that image until the next commit. Before ctl_load_image(), the image is empty. */
struct image *ctl_image(const struct controller *c);
const struct image *ctl_tip(const struct controller *c);

/* Sets the committed metadata when the node starts. The controller takes over the caller's reference to
 * `image`. */
void ctl_load_image(struct controller *c, struct image *image);
/* Tells the controller that this node now leads the quorum, and that the next record gets the offset
 * `next_offset`. */
void ctl_become_leader(struct controller *c, int32_t epoch, int64_t next_offset);
/* Tells the controller that the quorum has appended a control batch of its own to the metadata log, so that
 * the controller's next record gets the offset `next_offset`. Don't call this inside a callback of the
 * controller. */
void ctl_skip_control_batch(struct controller *c, int64_t next_offset);
void ctl_on_leadership_lost(struct controller *c);

/* Queues the request for a decision. If this node isn't the active controller, the request's `done` may run
 * inside this call. */
void ctl_submit(struct controller *c, struct ctl_request *r);
/* Withdraws a submitted request, so that its callback `done` never runs. Metadata records that were already
 * written for the request stay. Returns false if the controller is in the middle of deciding the request:
 * then the request isn't withdrawn, and `done` will run. */
bool ctl_cancel(struct controller *c, struct ctl_request *r);
/* Turns waiting requests into metadata records and responses, and proposes at most one batch of records to
 * the quorum. Returns true if work is left: then call it again in a later iteration of the event loop. */
bool ctl_decide_waiting(struct controller *c, int64_t now_ms);
/* Tells the controller that the metadata log has committed up to `offset`, and sends the responses that
 * waited for that. Returns true if ctl_image() has changed; the caller must then publish the new image. */
bool ctl_on_committed(struct controller *c, int64_t offset);
/* Returns true while a metadata transaction is open. ctl_image() then lacks the records of that transaction,
 * even those that have committed. */
bool ctl_in_transaction(const struct controller *c);
/* Applies a committed batch that another leader of the quorum has written, which may change ctl_image().
 * After an error, ctl_image() is unchanged, and `why` explains the error. */
enum err ctl_replay_batch(struct controller *c, struct slice batch, char why[REFUSAL_TEXT_MAX]);
bool ctl_is_idle(const struct controller *c); /* true if no request waits and no batch is uncommitted */

/* ---- Decisions (decide/) ----
 * Each function handles one API. `in` and `out` are the generated structs of that API's request and response.
 * The caller has authorized every resource in the request, and itself writes the responses for the resources
 * that aren't allowed. */
void decide_create_topics(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_delete_topics(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_create_partitions(const struct image *tip, const void *in, void *out, struct ctl_out *o);
/* Decides AlterConfigs. The broker that got the request has already checked that a BROKER resource names that
 * broker or all brokers. That broker also handles BROKER_LOGGER resources itself. */
void decide_alter_configs(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_incremental_alter_configs(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_create_acls(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_delete_acls(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_alter_client_quotas(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_update_features(const struct image *tip, const void *in, void *out, struct ctl_out *o);
struct UpdateFeaturesRequest;
struct UpdateFeaturesResponse;
/* Returns true if this UpdateFeatures request has set kraft.version. Such a request isn't complete until the
 * quorum has raised its own kraft.version too. */
bool features_raised_kraft_version(const struct UpdateFeaturesRequest *req,
                                   const struct UpdateFeaturesResponse *resp);
void decide_allocate_producer_ids(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_unregister_broker(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_controller_registration(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_unregister_controller(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_alter_partition(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_alter_tier(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_assign_replicas(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_elect_leaders(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_alter_reassignments(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_alter_scram(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_restore(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_undelete_topic(const struct image *tip, const void *in, void *out, struct ctl_out *o);
void decide_list_reassignments(const struct image *tip, const void *in, void *out, struct ctl_out *o);

/* The input of decide_broker_registration(): the request, and what the active controller knows from its
 * connections about the process that is already registered under that broker id. The metadata doesn't have
 * that knowledge. */
struct broker_registration {
    const struct BrokerRegistrationRequest *request;
    /* True if the process that is already registered under this broker id still has a session, and a
     * connection for its heartbeats. If the new process has a log directory of the old one
     * (broker_is_restarted()), the controller has first asked the old process to reconnect, and this field
     * shows whether it did. */
    bool connected;
    bool session; /* the already registered process has a session, with or without a connection */
};
void decide_broker_registration(const struct image *tip, const void *in, void *out, struct ctl_out *o);
/* Returns true if the registration request comes from a restart of the registered broker `old`: from a new
 * process that has one of the log directories of `old`. */
bool broker_is_restarted(const struct image_broker *old, const struct BrokerRegistrationRequest *req);

/* The input of decide_broker_heartbeat(): the request, and what is needed for a controlled shutdown. A broker
 * may shut down once all active brokers have the metadata records that moved its leaderships away. Those
 * records end at offset `leaves_at`.
 *
 * The caller remembers `leaves_at` between heartbeats. It is ctl_request.after of the first heartbeat that
 * asked for a shutdown and got a response with neither is_fenced nor should_shut_down. The caller also
 * remembers the metadata offset that each broker has last reported. */
struct broker_heartbeat {
    const struct BrokerHeartbeatRequest *request;
    bool leaving; /* true if `leaves_at` is set */
    int64_t leaves_at;
    /* The lowest metadata offset that an active broker reports; INT64_MAX if none does. */
    int64_t lowest_offset;
};
void decide_broker_heartbeat(const struct image *tip, const void *in, void *out, struct ctl_out *o);

/* The input of decide_fence_broker(), which fences a broker that the caller has found dead. That decision's
 * `out` is a bool, which is true if the broker was fenced. */
struct broker_fence {
    int32_t id;
    int64_t epoch; /* the broker epoch of the process that was found dead */
};
void decide_fence_broker(const struct image *tip, const void *in, void *out, struct ctl_out *o);

/* The input of decide_balance_leaders(), which gives partitions back to their preferred leaders. One decision
 * elects at most `max` leaders, and its `out` is a struct balance_done. `percent` is Kafka's
 * leader.imbalance.per.broker.percentage: a broker gets its partitions back only if others lead more than
 * this percentage of them. With 0, all preferred leaders are elected. */
struct balance {
    int32_t max;
    int32_t percent;
    /* Brokers with this broker epoch or a later one have registered too recently to be elected as preferred
     * leaders. With 0, no broker is left out. */
    int64_t new_from_epoch;
};
struct balance_done {
    int32_t elected;
    /* How many of the elected leaders were chosen only after a timeout, because a replica that had all
     * committed records didn't report its log (election/election.h). */
    int32_t timed_out;
    bool more; /* more leaders are left to elect: submit the decision again */
};
void decide_balance_leaders(const struct image *tip, const void *in, void *out, struct ctl_out *o);
/* Elects leaders for the leaderless partitions of topics that allow unclean elections. `in` is a struct
 * balance, and `out` a struct balance_done. */
void decide_unclean_leaders(const struct image *tip, const void *in, void *out, struct ctl_out *o);
/* Elects leaders for partitions that have no leader, although one of their replicas may lead. That happens
 * after brokers have reported their logs for a comparison (election/reported_logs.h), or after a controller
 * has failed in the middle of fencing or unfencing a broker. `in` is unused. `out` is a zeroed struct
 * balance_done. */
void decide_stranded_leaders(const struct image *tip, const void *in, void *out, struct ctl_out *o);

/* Forgets the deleted topics that have been kept long enough, or that exceed the limit on their memory. `in`
 * and `out` are unused. */
void decide_forget_deleted_topics(const struct image *tip, const void *in, void *out, struct ctl_out *o);

/* The result of decide_give_way(). That decision moves leaderships from unhealthy replicas to healthier ones,
 * takes unhealthy replicas out of ISRs, and completes the reassignments that have waited for a repair
 * (decide/change.h). Its `in` is unused, and its `out` is this struct, zeroed. */
struct gave_way {
    int32_t leaders, isrs;      /* how many leaders and how many ISRs have changed */
    int32_t for_cuts;           /* how many partitions have changed because of a cut (broker_health.h) */
    int32_t broker;             /* the broker of the first replica that lost its leadership or left an ISR */
    enum replica_health health; /* the health of the replica on `broker` */
};
void decide_give_way(const struct image *tip, const void *in, void *out, struct ctl_out *o);

/* The SCRAM users of a new cluster: `weir format --add-scram`. */
struct initial_users {
    const struct UserScramCredentialRecord *v;
    int n;
};
struct bootstrap {
    struct initial_features features;
    struct initial_users users;
    bool balances; /* the setting balancer.initial.mode is on */
};
/* Writes the first records of a new cluster. `in` is a struct bootstrap, and `out` is unused. Writes nothing
 * if the cluster already has a metadata.version. */
void decide_bootstrap(const struct image *tip, const void *in, void *out, struct ctl_out *o);
