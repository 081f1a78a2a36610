/* An intrusive, circular, doubly linked list. Each element embeds a `struct list` as its node, and the list's
 * head is a `struct list` too. After list_init() or list_remove(), a node points to itself. So list_empty()
 * on a node tells whether the node is on no list. */
#pragma once
#include <stddef.h>

#define container_of(ptr, type, member) ((type *)(void *)((char *)(ptr)-offsetof(type, member)))

struct list {
    struct list *next;
    struct list *prev;
};

static inline void list_init(struct list *l)
{
    l->next = l->prev = l;
}

static inline bool list_empty(const struct list *l)
{
    return l->next == l;
}

/* Inserts `node` before `at`. If `at` is the list's head, `node` becomes the last element. */
static inline void list_add(struct list *at, struct list *node)
{
    node->next = at;
    node->prev = at->prev;
    at->prev->next = node;
    at->prev = node;
}

static inline void list_add_first(struct list *head, struct list *node)
{
    list_add(head->next, node);
}

static inline void list_remove(struct list *node)
{
    node->prev->next = node->next;
    node->next->prev = node->prev;
    list_init(node);
}

/* Moves all elements of the list `from` to the end of the list `to`. */
static inline void list_take(struct list *to, struct list *from)
{
    if (list_empty(from))
        return;
    from->next->prev = to->prev;
    to->prev->next = from->next;
    from->prev->next = to;
    to->prev = from->prev;
    list_init(from);
}

#define list_first(head, type, member)                                                                       \
    (list_empty(head) ? (type *)NULL : container_of((head)->next, type, member))
#define list_last(head, type, member)                                                                        \
    (list_empty(head) ? (type *)NULL : container_of((head)->prev, type, member))
#define list_each(it, head) for (struct list *it = (head)->next; it != (head); it = it->next)
/* Like list_each(), but the loop's body may remove the current node `it` from the list. */
#define list_each_safe(it, head)                                                                             \
    for (struct list *it = (head)->next, *it##_next = it->next; it != (head);                                \
         it = it##_next, it##_next = it->next)
