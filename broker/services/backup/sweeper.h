/* Runs the bucket's garbage collection (bucket/sweep/sweep.h) every few minutes, while this broker is the one
 * that writes the restore points (owner.h). It also reports the problems that the garbage collection meets.
 *
 * Loop: the first serving loop. On the other loops, and on a broker without a bucket, the sweeper is NULL. */
#pragma once
#include "broker/node/node.h"

struct sweeper *sweeper_new(struct serving_loop *serving);
void sweeper_on_new_image(struct sweeper *s, const struct published *old, const struct published *now);
void sweeper_stop(struct sweeper *s, struct msg *call);
void sweeper_drop(struct sweeper *s);
