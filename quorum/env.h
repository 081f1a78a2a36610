/* The settings, callbacks and resources that all modules of one quorum share. None of them changes after
 * quorum_start(). */
#pragma once
#include "base/check.h"
#include "base/trace.h"
#include "quorum/quorum.h"

struct quorum_env {
    struct io *io;
    struct heap *heap;
    struct loop *control;
    struct free_list *free_list; /* where the control loop's old images wait to be freed */
    struct quorum_settings settings;
    struct quorum_ops ops;
};

/* Reports a new list of voters through the callbacks: first each voter's address, and then that the voters
 * have changed. */
static inline void announce_voters(const struct quorum_ops *ops, const struct voters *v)
{
    for (int i = 0; i < v->n && ops->address; i++)
        ops->address(ops->arg, v->v[i].node, &v->v[i].endpoint);
    if (ops->voters)
        ops->voters(ops->arg);
}
