/* Spreads the calls that a broker makes for different users over a few channels, so that one user can't delay
 * the others. Responses leave a connection in order, and a user can make its own responses late on purpose,
 * for example by writing faster than the followers copy. On a single channel, all other users would wait for
 * those responses.
 *
 * A user holds a channel from user_channels_hold() until the matching user_channels_release().
 *
 * Loop:   the loop on which the channels are called.
 * Memory: one entry for each user that holds a channel.
 * Always: 1. a user keeps its channel until it has released all its holds, so the user's calls keep their
 *            order
 *         2. a new user gets the first of the channels that have the fewest users. So users share a channel
 *            only if all channels are in use, and a sole user needs only the first channel */
#pragma once
#include "base/containers/map.h"
#include "broker/peer/channel.h"

enum { USER_CHANNELS = 4 };

struct user_channels {
    /* The channels (sets of connections to other nodes). Each is NULL until the caller needs that channel and
     * creates it. */
    struct channel *v[USER_CHANNELS];
    /* private */
    int n_users[USER_CHANNELS];
    struct map users;
};

void user_channels_init(struct user_channels *all, struct heap *heap);
/* Assigns one of the channels (sets of connections to other nodes) to the user, and returns its index in
 * all->v. The user keeps that channel until each call of this function has been matched by
 * user_channels_release(). */
int user_channels_hold(struct user_channels *all, uint64_t user);
void user_channels_release(struct user_channels *all, uint64_t user);
int user_channels_count_holds(const struct user_channels *all, uint64_t user);
/* Calls channel_stop() for all channels, and completes `call` when all have stopped. */
void user_channels_stop(struct user_channels *all, struct loop *home, struct msg *call);
/* Frees the struct's memory. Each user_channels_hold() must have been matched by user_channels_release()
 * before. */
void user_channels_drop(struct user_channels *all);
