/* Waits until a serving loop's copy of the metadata (its image) has everything that the active controller had
 * decided when it was asked.
 *
 * That has two limits. A deposed controller may still respond until it notices that it is deposed, which
 * takes two election timeouts. And Kafka's controllers can't be asked, so under them the loop's image counts
 * as fresh as it is.
 *
 * Loop: that serving loop. The part of the node that uses this must stop in the phase WITH_CONNECTIONS
 *       (node/parts.def), and must wait for `done`, which then comes soon. */
#pragma once
#include "broker/node/reports.h"

struct fresh_image {
    struct msg call;
    enum err err; /* the result */
    /* Only fresh_image.c uses these. */
    struct serving_loop *serving;
    struct tier_changes question;
    struct arena arena;
    struct timer poll;
    int polls;
};

/* Begins to wait until the serving loop's metadata has all changes that the active controller has decided by
 * now. `done` is then called with &f->call, and f->err has the result. */
void fresh_image_await(struct fresh_image *f, struct serving_loop *serving, msg_fn done);
