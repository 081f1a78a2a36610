/* Waits until a serving loop's image has all that the active controller had decided when it was asked. A deposed controller may still
 * respond until it notices, which takes two election timeouts. Kafka's controllers can't be asked; there the image counts as it is.
 *
 * Loop: that serving loop. Its owner must stop WITH_CONNECTIONS (node/parts.def) and wait for `done`, which then comes soon. */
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

/* `done` gets f->call. */
void fresh_image_await(struct fresh_image *f, struct serving_loop *serving, msg_fn done);
