/* Keeps track of the API versions that the active controller (the quorum's leader) supports. A broker
 * forwards some requests, such as CreateTopics, to the active controller. So the broker's ApiVersions
 * response lists a forwarded API only in the versions that both this node and the active controller support
 * (api/api_versions.c). Requests in other versions get UNSUPPORTED_VERSION.
 *
 *     net[0]: a connection to a controller is ready ──► control loop: versions by controller ◄── a new leader
 *                                                         │
 *     each of net[]:  net_loop.controller ◄── a copy ─────┘
 *
 * Source:  the ApiVersions response at the start of each connection to a controller, so no extra request is
 *          needed.
 * Default: this node's own versions count until a leader's versions are known, and whenever this node is the
 *          leader. While there is no leader, or the versions of a new leader aren't known yet, the previous
 *          leader's versions stay in force.
 * Memory:  the versions of up to LEADER_APIS_MAX controllers. The oldest are forgotten first. Each change
 *          sends one message to each loop of node.net. */
#pragma once
#include "broker/node/node.h"
#include "proto/schema/ApiVersions.h"

struct ApiVersionsResponse;
struct leader_apis;

enum { LEADER_APIS_MAX = 32 };

/* Creates the state that tracks which API versions the active controller supports. Call it before the event
 * loops in node.net start. */
struct leader_apis *leader_apis_new(struct node *node, struct loop *control);
/* Notes the API versions of a controller to which a connection has become ready. This is a callback for
 * channel_options.ready. It runs on net[0], the event loop for traffic with the controllers, and `arg` is the
 * struct leader_apis. */
void leader_apis_learn(void *arg, int32_t controller, const struct ApiVersionsResponse *has);
/* Sets the node that is the active controller; `leader` is -1 if none is known. Call it on the control
 * loop. */
void leader_apis_set_leader(struct leader_apis *r, int32_t leader);
/* Returns the API versions that the active controller is currently taken to support, to initialize a new
 * event loop's copy. Call it on the control loop. */
struct api_ranges leader_apis_current(const struct leader_apis *r);
/* Stops sending changes of the active controller's API versions to the node's event loops. Call it before the
 * first loop in node.net stops. */
void leader_apis_end(struct leader_apis *r);
/* Frees the struct. Call it after the event loops in node.net have stopped. */
void leader_apis_drop(struct leader_apis *r);

/* Narrows the range [*lowest, *highest] of versions of the API `key` to the versions that the active controller
 * supports. Returns false if no version is left. May be called on any loop. */
bool leader_apis_intersect(const struct api_ranges *c, int16_t key, int16_t *lowest, int16_t *highest);
