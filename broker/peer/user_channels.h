/* A few channels for work that a broker does for its users. Responses leave a connection in order, and a user can make its own late on
 * purpose, for example by writing faster than its followers copy. On a single channel all other users would wait for them.
 *
 * Loop:   the channels' home.
 * Memory: one entry for each user that holds a channel.
 * Always: 1. a user keeps its channel until it has released all its holds, so its calls keep their order
 *         2. a user gets the first of the channels that have the fewest users. So it shares one only if all are in use, and a sole
 *            user needs only the first */
#pragma once
#include "base/containers/map.h"
#include "broker/peer/channel.h"

enum { USER_CHANNELS = 4 };

struct user_channels {
    struct channel *v[USER_CHANNELS]; /* NULL until the caller needs and makes it */
    /* private */
    int n_users[USER_CHANNELS];
    struct map users;
};

void user_channels_init(struct user_channels *all, struct heap *heap);
int user_channels_hold(struct user_channels *all, uint64_t user); /* returns an index of `v` */
void user_channels_release(struct user_channels *all, uint64_t user);
int user_channels_count_holds(const struct user_channels *all, uint64_t user);
/* Like channel_stop(). */
void user_channels_stop(struct user_channels *all, struct loop *home, struct msg *call);
void user_channels_drop(struct user_channels *all); /* all holds must be released */
