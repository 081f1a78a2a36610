/* controller.quorum.auto.join.enable: a controller that isn't a voter asks the active controller to make it
 * one (AddRaftVoter), and repeats that until it is a voter. If the voters still contain this node with
 * another metadata directory, which is lost, it first asks to remove that voter (RemoveRaftVoter).
 *
 * A controller that was removed from the voters stays out, because an operator may have done that. But this node may have done it
 * itself, in a run on another directory, as when its disk wasn't mounted. So it joins again if it hasn't voted since its start, and the
 * cluster still counts on it: controller.quorum.voters names it, or the voters have its node id.
 * Loop:   the control loop.
 * Memory: one request at a time. */
#pragma once
#include "broker/peer/controller_channel.h"

enum { JOIN_RETRY_MS = 1000 };

struct auto_join;
struct quorum_view;

struct auto_join *auto_join_new(struct node *node, struct loop *control, struct controller_channel *channel,
                                const struct uuid *directory_id);
bool auto_join_wants_vote(const struct auto_join *j, const struct quorum_view *v); /* false: it stays out */
bool is_voter_in_settings(const struct node *node);
/* Sends no more requests. One in progress ends with controller_channel_stop(). */
void auto_join_stop(struct auto_join *j);
void auto_join_drop(struct auto_join *j); /* NULL is allowed */
