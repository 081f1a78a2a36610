/* Splits a request into one part for each group, takes the parts to the DISK loops that coordinate the groups,
 * and brings the answers back. The handlers are in group_members.c, group_offsets.c and group_admin.c.
 *
 *   NET: group_ask() per group → scatter_go() ─► DISK: group coordinator, maybe for minutes ─► NET: done()
 *
 * Loop:   the request's NET loop.
 * Memory: `in` and `out` of a part are lent until done(); what the coordinator puts into `out` lasts as long as
 *         the request.
 * Always: a part's `out` has its result or its error, also where this broker isn't the coordinator. */
#pragma once
#include "broker/coordinator/group_coordinator.h"
#include "broker/net/request.h"

struct group_transaction; /* of an offset commit */

struct group_part {
    struct scatter_item item; /* item.partition: of __consumer_offsets */
    struct group_call call;
    struct shard *shard;
    struct group_transaction *transaction; /* NULL: none, or it isn't verified */
};

struct scatter *group_scatter_new(struct request *r, void (*done)(struct request *r));
/* Adds a part for the coordinator of `group`. `in` and `out` are structs of the request's API. Those of OffsetFetch always have
 * the form of version 8. For TxnOffsetCommit, pass those of OffsetCommit. */
void group_ask(struct scatter *s, struct slice group, const void *in, void *out);

/* Sends the request's `in` to every partition of __consumer_offsets that this broker leads. group_answer() has the answers. */
struct scatter *group_ask_all(struct request *r, void (*done)(struct request *r));
static inline const void *group_answer(const struct scatter_item *item)
{
    return container_of(item, const struct group_part, item)->call.request.out;
}

/* Is the new group protocol (KIP-848) on? group.version and group.coordinator.rebalance.protocols decide that. */
bool consumer_protocol_on(const struct request *r);
/* Fills `out` as Kafka does when all of the request fails. */
void group_request_refuse(struct request *r, const void *in, void *out, enum err err);
