/* Tracks the brokers that have probably just died: their connections broke within the last second, and the
 * controller hasn't fenced them yet.
 *
 * When a leader dies, its clients ask another broker for the new leader within a millisecond. The election
 * needs a few milliseconds more. If the response still named the old leader, the client would wait a second
 * before it asks again. So while a broker has probably just died, the response to a Metadata request waits
 * until the election is over, but no longer than a second.
 *
 * Loop: any. */
#pragma once
#include "broker/node/node.h"

struct lost_brokers;
struct lost_brokers *lost_brokers_new(struct heap *h);
/* Notes that a connection from or to the broker `id` has ended unexpectedly. */
void lost_brokers_add(struct lost_brokers *l, int32_t id, int64_t now);
/* Stops counting the broker `id` as probably dead. Call it when that broker has shown that it is alive. */
void lost_brokers_remove(struct lost_brokers *l, int32_t id);
/* Returns true if any broker has probably just died and isn't fenced yet, so that the metadata will change
 * soon. */
bool lost_brokers_any_unfenced(struct lost_brokers *l, const struct image *image, int64_t now);
