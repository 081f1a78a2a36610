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
