/* Describes the active controller's changes of the metadata in readable lines, which `weir events` shows
 * (broker/events). There is one line for each cause, however many metadata records it has led to:
 *
 *     broker 2 is down, because its port refuses connections; 400 partitions got new leaders
 *     ann (192.0.2.8, client adminclient-1) changed the settings of topic orders: retention.ms=1000 (was not set)
 *     partitions have no leader: clicks-0
 *     broker 3 fell out of sync: orders-0, orders-3
 *
 * The balancer and the controller's periodic elections know their reasons better, so they report their own
 * events.
 *
 * Loop:   the control loop.
 * Memory: at most DECISION_LINES_MAX lines for each decision that hasn't committed yet.
 * Always: a decision is reported when its records have committed. If the controller loses its leadership
 *         before that, the lines say that the outcome is unknown. */
#pragma once
#include "broker/node/node.h"
#include "metadata/controller.h"

enum { DECISION_LINES_MAX = 1000 };

struct decision_events {
    struct node *node;
    /* The event lines that describe the request which the controller is deciding right now. NULL while that
     * request has changed nothing worth reporting. */
    struct told_decision *current;
    struct list uncommitted;
};

void decision_events_init(struct decision_events *d, struct node *node);
/* decision_events_on_record() adds one metadata record to the event lines that describe the request `r`.
 * decision_events_on_decided() finishes those lines when the controller has written all records of the
 * request; the lines then wait for the commit. Call the two functions from the callbacks `record` and
 * `decided` of struct ctl_ops. */
void decision_events_on_record(struct decision_events *d, const struct ctl_request *r,
                               const struct image *before, const struct meta_record *record);
void decision_events_on_decided(struct decision_events *d, const struct ctl_request *r);
void decision_events_on_committed(struct decision_events *d, int64_t offset);
/* Reports each change of the metadata that hasn't committed yet as an event with an unknown outcome, and
 * frees all memory. Call it when this node stops being the active controller. */
void decision_events_on_leadership_lost(struct decision_events *d);
