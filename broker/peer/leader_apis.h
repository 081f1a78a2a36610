/* Keeps track of the API versions of the active controller. ApiVersions lists a forwarded API only in versions
 * that this node and the active controller share (api/api_versions.c). Requests in other versions get
 * UNSUPPORTED_VERSION.
 *
 *   net[0]: a connection to a controller is ready ──► control loop: versions by controller ◄── a new leader
 *                                                       │
 *   each of net[]:  net_loop.controller ◄── a copy ─────┘
 *
 * Source:  the ApiVersions response at the start of each connection, so it costs no extra request.
 * Default: this node's own versions, until those of a leader are known, and whenever this node leads. While
 *          there is no leader, or the versions of a new leader aren't known yet, those of the previous leader
 *          stay in force.
 * Memory:  the versions of up to LEADER_APIS_MAX controllers. The oldest are forgotten first. Each change
 *          sends one message to each loop of node.net. */
#pragma once
#include "broker/node/node.h"
#include "proto/schema/ApiVersions.h"

struct ApiVersionsResponse;
struct leader_apis;

enum { LEADER_APIS_MAX = 32 };

/* Call it before the loops of node.net start. */
struct leader_apis *leader_apis_new(struct node *node, struct loop *control);
/* channel_options.ready, on net[0]; arg: the struct leader_apis. */
void leader_apis_learn(void *arg, int32_t controller, const struct ApiVersionsResponse *has);
/* On the control loop; -1: no leader is known. */
void leader_apis_set_leader(struct leader_apis *r, int32_t leader);
/* Returns the versions in force, to initialize a new loop. Call it on the control loop. */
struct api_ranges leader_apis_current(const struct leader_apis *r);
/* Sends nothing more to the loops. Call it before the first of them stops. */
void leader_apis_end(struct leader_apis *r);
void leader_apis_drop(struct leader_apis *r); /* after the loops of node.net have stopped */

/* Any loop. Narrows [min, max] to the versions that the controller supports. False: none are left. */
bool leader_apis_intersect(const struct api_ranges *c, int16_t key, int16_t *min, int16_t *max);
