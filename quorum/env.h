/* What all modules of one quorum share. It doesn't change after quorum_start(). */
#pragma once
#include "base/check.h"
#include "base/trace.h"
#include "quorum/quorum.h"

struct quorum_env {
    struct io *io;
    struct heap *heap;
    struct loop *control;
    struct free_list *free_list; /* the control loop's */
    struct quorum_settings settings;
    struct quorum_ops ops;
};

/* Tells the broker of new voters, and of their addresses. */
static inline void announce_voters(const struct quorum_ops *ops, const struct voters *v)
{
    for (int i = 0; i < v->n && ops->address; i++)
        ops->address(ops->arg, v->v[i].node, &v->v[i].endpoint);
    if (ops->voters)
        ops->voters(ops->arg);
}
