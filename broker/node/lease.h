/* A broker's lease is the time for which the controller has promised not to fence that broker. While the
 * lease holds, no other broker can have replaced this one as a leader, so it may acknowledge a record with
 * acks=1 alone. Without a lease, such a record waits until the ISR has the record, or the lease is renewed.
 *
 * For example, a leader is paused for 3 s, and the controller fences it after 1.2 s. When the leader
 * continues, the requests of those 3 s wait in its sockets. Its lease has ended, so it acknowledges none of
 * them, and refuses them when it has learned of its successor. The producers then send the records again.
 *
 * 1. The response to a fast heartbeat grants a lease (control/liveness/liveness_client.h). The lease counts
 *    from the time at which the heartbeat was sent, so a late response grants nothing.
 * 2. If the previous lease had ended, the broker may have been fenced and unfenced in between. So the new
 *    lease holds only on a loop whose metadata is as new as the controller's was at the grant.
 * 3. If records have needed a lease for LEASE_PATIENCE_MS in which the process ran and no controller granted or
 *    refused one, the broker goes on without a lease, as Kafka does without a controller. That lasts until the
 *    next grant or refusal, or the next pause.
 * 4. A broker that was never granted a lease needs none. Either it is the only voter, or its controllers run
 *    Kafka, or it sends no fast heartbeats and so has a session as long as Kafka's.
 * 5. The controller may also move a partition's leadership by plan, and the followers wait for the old leader
 *    only for a while (data/replica/handover.c). So the lease holds only on a loop whose metadata is as new as
 *    the controller's was about a second ago.
 * 6. The controller replaces a leader that reports a bad disk or damage without a handover, and that disk may
 *    delay the leader's metadata. So such a report suspends the lease for LEASE_SUSPENSION_MS, by when rule 5
 *    applies. The suspension doesn't outlast the patience of rule 3.
 *
 * Loop:  lease_holds() and lease_suspend() run on any loop. The other functions run on the loop that sends the heartbeats.
 * Times: milliseconds of one monotonic clock. */
#pragma once
#include <stdatomic.h>
#include <stdint.h>

enum { LEASE_PATIENCE_MS = 5000, LEASE_SUSPENSION_MS = 8000 };

struct lease_grant {
    int64_t asked_ms; /* when the heartbeat was sent */
    int64_t length_ms;
    int64_t metadata_offset;
};

struct lease {
    /* Shared with the serving loops. */
    _Atomic int64_t end_ms;
    _Atomic int64_t metadata_offset;    /* rules 2 and 5: the oldest image with which the lease holds */
    _Atomic int64_t suspended_until_ms; /* rule 6 */
    atomic_bool was_missed;             /* lease_holds() has returned false since the last tick */

    int64_t length_ms;          /* of the last grant; 0 if there was none */
    int64_t granted_end_ms;     /* of the last grant; under rule 3, `end_ms` is later */
    struct lease_grant earlier; /* rule 5: the grant whose metadata is demanded next */
    int64_t ticked_ms;
    int64_t missed_ms; /* for how long records have needed a lease without a break */
};

void lease_init(struct lease *lease);
void lease_renew(struct lease *lease, const struct lease_grant *grant, int64_t now_ms);
/* Call this if the active controller has refused a lease, because it has fenced this broker or is about to. */
void lease_refuse(struct lease *lease);
/* Call this before the controller can hear of a problem for which it may move leaders (rule 6). */
void lease_suspend(struct lease *lease, int64_t now_ms);
/* Call this at each interval of the fast heartbeats. Returns true if the broker has just begun to go on
 * without a lease (rule 3). */
bool lease_tick(struct lease *lease, int64_t now_ms);
/* Returns true if a loop whose image ends at `image_offset` may acknowledge records alone. A caller that gets
 * false must ask again several times in each interval of the heartbeats, for as long as its records wait. */
bool lease_holds(struct lease *lease, int64_t image_offset, int64_t now_ms);
