/* For tests of decisions with many brokers: an active controller, and a second one that follows its log. After each batch the image
 * must keep every invariant, and the follower's image must equal the leader's. */
#pragma once
#include "metadata/decide/change.h"
#include "metadata/election/reported_logs.h"
#include "metadata/invariant.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "tests/unit/metadata/meta_world.h"

struct cluster {
    struct ctl_world w;
    struct controller *follower;
    struct broker_health *health;
    struct reported_logs *logs;
    int64_t now_ms;       /* for their ages, and for the budget of moves */
    struct image *before; /* the image before the last decision */
    uint8_t incarnations;
    int dirs;             /* log directories of each broker; 1 by default */
    int dirs_gone;        /* skips this many directory ids, as if the disks were replaced */
    int32_t kafka_broker; /* it registers as Kafka does */
    int takeovers;
    bool midway; /* a takeover left a decision unfinished; the test clears this flag */
};

void cluster_start(struct cluster *c);
void cluster_start_at(struct cluster *c, int16_t metadata_version);
void cluster_stop(struct cluster *c);
/* Decides a request, commits its records, replays them on the follower and checks both images. Any error is in `out`. */
void cluster_call(struct cluster *c, ctl_decide_fn decide, const void *in, void *out, int16_t version);
/* Like cluster_call(), but the controller loses its leadership after `batches` batches have committed, and the follower takes over. */
void cluster_takeover(struct cluster *c, ctl_decide_fn decide, const void *in, void *out, int16_t version,
                      int batches);

/* Like cluster_call(), for the requests that were already submitted to c->w. */
void cluster_settle(struct cluster *c);

/* Registers a new incarnation of a broker. E_OK: its epoch is in the image. kept: the broker reports that it lost no records. */
enum err cluster_register(struct cluster *c, int32_t id, const char *rack, bool kept);
/* Sends `beat` as the heartbeat of a broker that has caught up. Fills in the broker's id, epoch and metadata offset. The
 * controller notes its health problems, but doesn't run decide_give_way() by itself. */
struct BrokerHeartbeatResponse cluster_beat(struct cluster *c, int32_t id,
                                            struct BrokerHeartbeatRequest *beat);
void cluster_join(struct cluster *c, int32_t id, const char *rack); /* registers, unfences */
struct gave_way cluster_give_way(struct cluster *c);
/* The broker reports `log` for each of its leaderless partitions, and the controller compares the logs. */
void cluster_report_logs(struct cluster *c, int32_t id, struct log_summary log);
void cluster_time_out(struct cluster *c); /* leader.election.timeout.ms passes */
/* The leader of t-0 proposes an ISR, given as digits. */
enum err cluster_propose(struct cluster *c, const char *isr);
bool cluster_fence(struct cluster *c, int32_t id);
int16_t cluster_create(struct cluster *c, const char *name, int partitions, int factor);
/* Creates a topic with one partition on these brokers. */
void cluster_place(struct cluster *c, const char *name, int n, const int32_t *replicas);
void cluster_set(struct cluster *c, enum config_resource type, const char *resource, const char *name,
                 const char *value);
int16_t cluster_feature(struct cluster *c, const char *name, int level, int8_t type);

const struct record_partition *cluster_part(struct cluster *c, const char *topic, int32_t index);
/* Returns a partition as text. "1 2 3/1 2 L1 E0" shows replicas, ISR, leader and leader epoch. " elr 2", " last 1", " adding 3", "
 * removing 1" and " recovering" follow where they apply. */
const char *cluster_text(struct cluster *c, const char *topic, int32_t index);
