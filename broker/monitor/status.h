/* Writes the data of the status page as JSON. page.js reads it.
 *
 *   {"now":MS, "node":1, "cluster":"ID", "version":"…",
 *    "findings":{"DISK_FULL":{"severity":"CRITICAL", "limit":95, "text":"…", "advice":"…"}},      findings.def
 *    "offlineSince":MS, "behindSince":MS,    since when partitions are offline, or under-replicated; 0: there are none
 *    "quorum":{"leader":1, "epoch":5, "voters":[{"id":1, "lag":0}]},      lag -1: only the active controller knows
 *    "brokers":[{"id":1, "host":"a", "port":9092, "rack":null, "fenced":false, "since":MS}],
 *    "topics":[{"name":"a", "partitions":3, "replicas":3, "offline":0, "behind":0}], "topicCount":1, "partitionCount":3,
 *    "moves":[{"topic":"a", "partition":0, "to":[4], "from":[1]}], "moveCount":1,
 *    "nodes":[{"id":1, …}]}                  from status_write_node(); {"id":2, "error":"…"}: the node doesn't respond
 *
 * Loop:   the monitor's.
 * Memory: long lists are truncated at the limits below; topics with a problem come first. */
#pragma once
#include "base/json.h"
#include "broker/monitor/cluster_health.h"
#include "broker/monitor/numbers.h"

enum { STATUS_TOPICS_MAX = 500, STATUS_MOVES_MAX = 50, STATUS_GROUPS_MAX = 500, STATUS_GROUP_TOPICS_MAX = 4 };
enum { STATUS_BYTES_MAX = 16 << 20 }; /* of another node's status */

/* Writes the cluster's state from its metadata. The array `nodes` is left open for status_write_node(). */
void status_write_cluster(struct json *j, const struct numbers *n, const struct health *health);
/* Writes the numbers of this node. */
void status_write_node(struct json *j, const struct numbers *n);
