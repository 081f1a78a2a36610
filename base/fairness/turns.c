#include "base/fairness/turns.h"
#include "base/check.h"

/* The items of one user. If the caller's list_remove() takes out the last item, the empty queue stays until
 * the user's next turn. */
struct user_queue {
    uint64_t user;
    struct list items;
};

static struct slice user_key(const uint64_t *user)
{
    return slice_of(user, sizeof(*user));
}

void turns_init(struct turns *t, struct heap *heap)
{
    map_init(&t->users, heap, 0);
}

void turns_drop(struct turns *t)
{
    ASSERT(turns_empty(t));
    map_each (struct user_queue, q, &t->users)
        heap_free(t->users.heap, q);
    map_drop(&t->users);
}

void turns_add(struct turns *t, uint64_t user, struct list *item)
{
    struct user_queue *q = map_get(&t->users, user_key(&user));

    if (!q) {
        q = heap_alloc(t->users.heap, sizeof(*q));
        q->user = user;
        list_init(&q->items);
        map_put(&t->users, user_key(&q->user), q);
    }
    list_add(&q->items, item);
}

struct list *turns_take(struct turns *t)
{
    return turns_take_if(t, NULL, NULL);
}

struct list *turns_take_if(struct turns *t, bool (*may_go)(uint64_t user, void *arg), void *arg)
{
    struct list *item = NULL;

    for (uint32_t at = 0; !item;) {
        struct user_queue *q = map_next(&t->users, &at);

        if (!q)
            break;
        if (may_go && !may_go(q->user, arg))
            continue;
        /* The map keeps the order of insertion, so removing a user and adding it again sends it to the
         * back. */
        map_remove(&t->users, user_key(&q->user));
        if (!list_empty(&q->items)) {
            item = q->items.next;
            list_remove(item);
        }
        if (list_empty(&q->items))
            heap_free(t->users.heap, q);
        else
            map_put(&t->users, user_key(&q->user), q);
    }
    return item;
}

bool turns_empty(const struct turns *t)
{
    map_each (const struct user_queue, q, &t->users)
        if (!list_empty(&q->items))
            return false;
    return true;
}
