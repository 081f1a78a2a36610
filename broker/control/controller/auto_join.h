/* Implements controller.quorum.auto.join.enable (KIP-853). A controller that isn't a voter asks the active
 * controller to make it a voter (AddRaftVoter), and repeats that request until it is one. The voters may
 * still list this node with another metadata directory, which is lost. In that case, this node first asks to
 * remove that old entry (RemoveRaftVoter).
 *
 * A controller that was removed from the voters doesn't join again, because an operator may have removed it.
 * But the node may also have removed itself, in an earlier run on another directory, for example while its
 * disk wasn't mounted. So a removed controller does join again if it hasn't been a voter since its start, and
 * the cluster still counts on it. The cluster counts on it if controller.quorum.voters names it, or if the
 * voters include its node id.
 *
 * With cluster.nodes, a node removes only an old entry of its own machine. If the voter with its id is
 * another machine, that machine may return, or may be this machine's successor. So an operator must decide,
 * with `weir cluster replace`.
 *
 * Loop:   the control loop.
 * Memory: one request at a time. */
#pragma once
#include "broker/peer/controller_channel.h"

enum { JOIN_RETRY_MS = 1000 };

struct auto_join;
struct quorum_view;

struct auto_join *auto_join_new(struct node *node, struct loop *control, struct controller_channel *channel,
                                const struct uuid *directory_id);
/* Returns true if this controller should be a voter of the quorum. Returns false if this controller was
 * removed from the voters, and must not ask to join again. */
bool auto_join_wants_vote(const struct auto_join *j, const struct quorum_view *v);
bool is_voter_in_settings(const struct node *node);
/* Returns true if this node has cluster.nodes, and the voter with this node's id is another machine: it has
 * another directory than `directory_id`, and has registered with another address, which is written to `at`. */
bool is_place_taken(const struct node *node, const struct uuid *directory_id, char at[DIAL_TEXT_MAX]);
/* Stops asking the active controller to make this node a voter. A request that is already in progress
 * continues until the caller calls controller_channel_stop(). */
void auto_join_stop(struct auto_join *j);
void auto_join_drop(struct auto_join *j); /* NULL is allowed */
