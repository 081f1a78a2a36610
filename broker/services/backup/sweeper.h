/* Runs the rounds of bucket/sweep/sweep.h while this broker owns the backup (owner.h), and reports their problems.
 *
 * Loop: the first serving loop. On the others, and without a bucket, the sweeper is NULL. */
#pragma once
#include "broker/node/node.h"

struct sweeper *sweeper_new(struct serving_loop *serving);
void sweeper_on_new_image(struct sweeper *s, const struct published *old, const struct published *now);
void sweeper_stop(struct sweeper *s, struct msg *call);
void sweeper_drop(struct sweeper *s);
