/* Keeps the balancer from undoing a reassignment that an operator has just made.
 *
 * An operator reassigns partitions for a reason that the balancer can't see: a broker is sick, or is about to
 * be switched off. A *hold* tells the balancer to leave a topic or a broker alone for balancer.hold.ms. Each
 * reassignment by an operator begins holds:
 *
 * - The reassigned topics are held. The balancer doesn't change a held topic just to even out the brokers.
 * - A broker is held if it loses all its replicas, or all its leaderships, among the partitions that the
 *   request names. The balancer gives a held broker no replicas or leaderships of other topics.
 *
 * No hold delays an urgent step, such as the replacement of a dead broker. The setting balancer.holds lists
 * the holds. Its value is the version of the format, and then one entry for each hold:
 *
 *     v1 TOPIC_ID:BEGIN_MS BROKER_ID:BEGIN_MS *:BEGIN_MS …
 *
 * Loop:   any.
 * Always:
 * 1. A hold counts for as long as it is listed. Each round of the balancer removes the holds that have
 *    expired.
 * 2. There are at most HOLDS_MAX holds. If more topics are held, the entry `*` holds all topics.
 * 3. A list with another version counts as empty, and a malformed entry counts as absent. So an operator ends
 *    all holds by setting the value "none". */
#pragma once
#include "metadata/controller.h"

#define SETTING_BALANCER_HOLDS "balancer.holds"

enum { HOLDS_MAX = 512 };

struct hold {
    enum hold_kind { HOLD_TOPIC, HOLD_ALL_TOPICS, HOLD_BROKER } kind;
    struct uuid topic; /* zero unless `kind` is HOLD_TOPIC */
    int32_t broker;    /* 0 unless `kind` is HOLD_BROKER */
    int64_t begin_ms;  /* when the hold began, on the wall clock */
};
struct holds {
    VECTOR(struct hold);
};

/* Returns the value of the setting balancer.holds, which lists the topics and brokers that the balancer
 * leaves alone after an operator's reassignment. The value is empty or null if there are none. */
struct slice holds_text(const struct image *image);
struct holds holds_decode(struct arena *a, struct slice text);
/* Returns the value of balancer.holds that lists these holds, or a null slice if there are no holds. */
struct slice holds_encode(struct arena *a, struct holds holds);
struct ids holds_list_brokers(struct arena *a, struct holds holds);
/* Returns the milliseconds until the hold expires, or 0 if it has expired. A hold makes the balancer leave a
 * topic or a broker alone for `hold_ms`. After the clock was set back, a hold may seem to begin in the
 * future. If it begins more than `hold_ms` from now, the hold counts as expired too. */
int64_t hold_ms_left(const struct hold *h, int64_t now_ms, int64_t hold_ms);

/* ---- decisions ---- */

/* Collects the holds that result from one reassignment request of an operator, until holds_emit() writes them
 * to the metadata. A hold makes the balancer leave a topic or a broker alone for a time. The struct's memory
 * is in the arena out->work. */
struct hold_changes {
    struct ctl_out *out;
    const struct image *tip;
    struct holds holds;
    VECTOR(struct broker_share) shares;
};
/* Returns a struct hold_changes that starts with the unexpired holds in the metadata `tip`. A hold makes the
 * balancer leave a topic or a broker alone for a time. */
struct hold_changes holds_begin(const struct image *tip, struct ctl_out *o);
/* Notes that an operator reassigns one partition of `topic` from the replicas `had` to the replicas `target`,
 * so that the balancer will leave the topic alone for a time. Two kinds of reassignment are ignored: those
 * that take a replica off a broker that is leaving the cluster, and those that add replicas when a cluster of
 * one node grows. */
void holds_note_reassignment(struct hold_changes *c, struct uuid topic, struct ids had, struct ids target);
/* Writes a metadata record that stores the collected holds in the setting balancer.holds, unless that
 * setting's value is unchanged. */
void holds_emit(struct hold_changes *c);
