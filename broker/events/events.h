/* Collects the events of this node for `weir events`, in a history in memory (history.h). The history is
 * saved in the file weir-events of the metadata directory.
 *
 * Nothing waits for an event, and nothing depends on an event. So the file is written a second later, in the
 * thread pool, and appends aren't synced. A write that fails, or that would nearly fill the disk, is tried
 * again a minute later.
 *
 * Loop:   the control loop, except for events_add().
 * Memory: at most events.max.bytes. The file has at most about twice as much.
 * Ends:   events that come after events_stop() are dropped. New events are also dropped while thousands are
 *         queued for a control loop that hangs. Events of the kind EVENT_CLIENT are dropped first, because
 *         clients without a login can cause them. */
#pragma once
#include "broker/events/event.h"
#include "broker/node/node.h"
#include "proto/event_topics.h"
#include "proto/schema/NodeEvents.h"

#define EVENTS_FILE "weir-events"
enum { EVENTS_SAVE_MS = 1000 };

/* Creates the node's history, and loads the saved events from the file. `loop` is the control loop. */
struct events *events_new(struct node *node, struct loop *loop);
void events_stop(struct events *all, struct msg *call); /* saves the events that aren't in the file yet */
void events_drop(struct events *all);

/* Records an event. May be called on any thread. Does nothing if `all` is NULL. */
void events_add(struct events *all, const struct event *e);
/* Records an event that concerns partitions or several topics, which `topics` lists. Otherwise the same as
 * events_add(). */
void events_add_about(struct events *all, const struct event *e, const struct event_topics *topics);
/* Fills a NodeEvents response with the events that the request asks for, as event_history_read() does. */
void events_read(const struct events *all, const struct NodeEventsRequest *in, struct arena *a,
                 struct NodeEventsResponse *out);
/* Returns the partitions whose records may have been given up recently enough for a finding. The history is
 * saved, so a restart forgets none. */
struct given_up_list events_given_up(const struct events *all, struct arena *a);
