#include "broker/peer/user_channels.h"
#include "base/call.h"
#include "base/check.h"

struct channel_user {
    uint64_t user;
    int index, holds;
};

static struct slice user_key(const uint64_t *user)
{
    return slice_of(user, sizeof(*user));
}

void user_channels_init(struct user_channels *all, struct heap *heap)
{
    *all = (struct user_channels){0};
    map_init(&all->users, heap, 0);
}

int user_channels_hold(struct user_channels *all, uint64_t user)
{
    struct channel_user *u = map_get(&all->users, user_key(&user));

    if (!u) {
        u = heap_alloc(all->users.heap, sizeof(*u));
        u->user = user;
        for (int i = 1; i < USER_CHANNELS; i++)
            if (all->n_users[i] < all->n_users[u->index])
                u->index = i;
        all->n_users[u->index]++;
        map_put(&all->users, user_key(&u->user), u);
    }
    u->holds++;
    return u->index;
}

void user_channels_release(struct user_channels *all, uint64_t user)
{
    struct channel_user *u = map_get(&all->users, user_key(&user));

    ASSERT(u != NULL);
    if (--u->holds > 0)
        return;
    all->n_users[u->index]--;
    heap_free(all->users.heap, map_remove(&all->users, user_key(&user)));
}

int user_channels_count_holds(const struct user_channels *all, uint64_t user)
{
    const struct channel_user *u = map_get(&all->users, user_key(&user));

    return u ? u->holds : 0;
}

void user_channels_stop(struct user_channels *all, struct loop *home, struct msg *call)
{
    struct call_group *g = call_group_new(all->users.heap, home, call);

    for (int i = 0; i < USER_CHANNELS; i++)
        channel_stop(all->v[i], call_group_add(g, NULL));
    call_group_close(g);
}

void user_channels_drop(struct user_channels *all)
{
    ASSERT(all->users.count == 0);
    map_drop(&all->users);
}
