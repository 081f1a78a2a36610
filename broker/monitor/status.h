/* Writes /status.json, the data of the status page, which page.js reads. cluster/overview.h writes the parts
 * that `weir ui` has too.
 *
 *     {"now":MS, "node":1, "cluster":"ID", "version":"…", "quorum":{"leader":1, "epoch":5, "voters":[{"id":1, "lag":0}]},
 *      "findings":[{"id":"BROKER_DOWN", "level":"CRITICAL", "what":"…", "next":"…", "since":MS,      diagnosis.h; since 0: unknown
 *                   "topics":["a"], "groups":["g"], "effects":[{"id":…}]}],
 *      "brokers":[{"id":1, "host":"a", "port":9092, "rack":null, "down":false, "leaving":false}],
 *      "topics":[{"name":"a", "partitions":3, "replicas":3, "offline":0, "refusing":0, "behind":0}], "topicCount":1, "partitionCount":3,
 *      "moves":[{"topic":"a", "partition":0, "to":[4], "from":[1]}], "moveCount":1,
 *      "balancer":{"mode":"on", "summary":"…", "moves":[{"topic":"a", "partition":0, "from":1, "to":4, "reason":"…",
 *                  "proposed":false, "age":MS, "bytes":9, "copied":1}]},                             BalancerStatus.msg; may be missing
 *      "backup":{"age":MS, "interval":MS},     of the newest complete restore point; age -1: there is none. May be missing
 *      "nodes":[{"id":1, …}]}                  from status_write_node(); {"id":2, "error":"…", "kafka":false}: the node doesn't respond
 *
 * A voter's lag is -1 unless this node is the active controller. A node that hasn't loaded the metadata
 * writes only the fields of the first line.
 *
 * /status.json?topic=a&from=0 adds up to STATUS_PARTITIONS_MAX partitions of the topic, and the output of
 * status_write_replicas() for each node:
 *
 *      "topic":{"name":"a", …, "from":0, "step":100, "settings":[{"name":"retention.ms", "value":"5", "own":true}],
 *               "rows":[{"partition":0, "leader":1, "replicas":[1,2], "isr":[1], "eligible":[], "problem":"behind"}]}
 *
 * /status.json?group=g adds "coordinator" with the id of the group's coordinator, or -1 if there is none.
 * That node's entry gets the output of group_details_write().
 *
 * Loop:   the monitor's loop.
 * Memory: long lists are truncated at the STATUS_*_MAX limits. Topics with a problem come first. */
#pragma once
#include "base/text/json.h"
#include "broker/monitor/cluster_health.h"
#include "broker/monitor/page_view.h"
#include "cluster/findings.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/NodeStatus.h"

enum { STATUS_TOPICS_MAX = 500, STATUS_GROUPS_MAX = 500, STATUS_GROUP_TOPICS_MAX = 4 };
enum { STATUS_PARTITIONS_MAX = 100, STATUS_CLIENTS_MAX = 200, STATUS_TEXT_MAX = 256 };
enum { STATUS_BYTES_MAX = 16 << 20 }; /* the largest status that is accepted from another node */

struct DescribeLogDirsResponse;
struct NodeStatusRequest;

/* Writes the whole JSON document of the status page. If `wanted` names a topic or a group, the details of
 * that topic or group are added. */
void status_write(struct json *j, const struct numbers *n, const struct health *health,
                  const struct NodeStatusRequest *wanted, const struct node_response *nodes, int n_nodes);
/* Writes the numbers of this node into a JSON object that the caller has opened. */
void status_write_node(struct json *j, const struct numbers *n);
/* Makes a substitute NodeStatus response for a node that runs Kafka, which lacks that API. Its JSON is
 * {"id":2, "kafka":true, "dirs":[…]}. `dirs` may be NULL. */
struct NodeStatusResponse *status_of_kafka_node(struct arena *a, int32_t node,
                                                const struct DescribeLogDirsResponse *dirs);
/* Adds to the JSON the clients that have asked this node which metrics to push
 * (services/telemetry/telemetry.h):
 *     "clients":[{"name":"billing", "software":"librdkafka", "version":"2.15.0", "instances":3, "pushing":3, "idle":MS}], "clientCount":1 */
void status_write_clients(struct json *j, const struct telemetry *t, int64_t now_ms);
/* Adds to the JSON what this node knows about one topic, for the topic's view on the status page:
 *     "topic":{"size":9, "in":9, "records":1, "out":0, "led":[{"partition":0, "start":0, "end":1, "size":9}],
 *              "groups":[{"name":"g", "state":"Stable", "lag":1, "isLowerBound":false}]} */
void status_write_replicas(struct json *j, const struct numbers *n, struct slice topic,
                           int32_t first_partition);
/* Writes a text that a client has chosen, truncated at STATUS_TEXT_MAX bytes. */
void status_write_short(struct json *j, const char *name, struct slice text);
