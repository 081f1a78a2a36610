/* The judge of the scenario `slow`. It sees what the writers were told, what the scenario did to the nodes, the committed metadata, and at
 * the end the replicas on the disks. It demands:
 *
 * 1. Writes go on. After each change by the scenario, and after each acknowledgement, every partition acknowledges a record with acks=all
 *    within slow_judge_gap_ns().
 * 2. The cluster comes to rest. Within slow_judge_rest_ns() of the last change, the last metadata record is written and the last election of
 *    the quorum has begun. And slow is not dead: a broker is fenced only if it was killed, stalled or stopped.
 * 3. A record that acks=all has acknowledged is never lost. With acks=1:
 *    a. A leader that has woken from a stall loses no record that was sent after the stall began. The exception is a leader that has been
 *       awake for 5 s, at some time without an active controller.
 *    b. A planned handover loses no record. It also stores no record without acknowledging it, because a producer would send that record
 *       again. The exception is a handover whose followers can't catch up within about a second: their disks or links are too slow
 *       for that, a member of the ISR is busy with a change of the metadata, or another node is down or stalled.
 *    c. Otherwise a record is lost only with a leader that was killed, or that the controller has replaced as unhealthy. */
#pragma once
#include "world.h"

enum { WRITER_PAUSE_MS_MAX = 800 };

enum absence_kind { ABSENCE_KILL, ABSENCE_STALL, ABSENCE_STOP };

struct judge *slow_judge_new(struct world *w);
void slow_judge_drop(struct judge *j);

/* ---- the bounds ---- */

/* A step is what one node needs to store something and tell another node: the slowest sync, and a full queue. */
int64_t slow_judge_step_ns(const struct world *w);
int64_t slow_judge_gap_ns(const struct world *w);
int64_t slow_judge_rest_ns(const struct world *w);

/* ---- what the scenario does ---- */

void slow_judge_note_change(struct judge *j);
/* These two are changes too. An absence ends when the node is started or continued. */
void slow_judge_begin_absence(struct judge *j, int node, enum absence_kind kind);
void slow_judge_end_absence(struct judge *j, int node);

/* ---- what the writers see. A request has a record for each partition, and the record's value is the request's number ---- */

int32_t slow_judge_begin_request(struct judge *j, int node, int16_t acks);
void slow_judge_acknowledged(struct judge *j, int32_t number, int partition, int64_t offset);
void slow_judge_end_request(struct judge *j, int32_t number);

/* ---- the verdicts ---- */

int slow_judge_controller(const struct judge *j); /* the last active one */
/* True if all brokers are unfenced, and each partition has a leader, a full ISR and no reassignment. */
bool slow_judge_is_whole(const struct judge *j);
void slow_judge_check_progress(struct judge *j); /* call it often, once the topics exist */
/* Call it often after the last change. Returns true once the cluster has been at rest for long enough. */
bool slow_judge_check_rest(struct judge *j);
void slow_judge_check_records(struct judge *j); /* call it when all replicas have the same records */
