/* Sends the ISR changes that this broker proposes, as the leader of its partitions, to the controller. The
 * partitions' loops report the changes (node/reports.h), and this module puts many changes into one
 * AlterPartition request.
 * Loop:   the control loop.
 * Always: a failed request is sent again until the controller responds or this broker stops. */
#pragma once
#include "broker/node/node.h"

enum { ISR_CHANGES_MAX = 1000 /* in one request */ };

struct isr_changes;
struct isr_changes *isr_changes_new(struct node *node, struct loop *control);
/* Returns the inbox through which other loops send ISR changes to this module. The caller stores it in
 * node.isr_inbox. */
struct report_inbox isr_changes_inbox(struct isr_changes *s);
void isr_changes_set_epoch(struct isr_changes *s, int64_t broker_epoch);
/* Stops sending ISR changes to the controller, and hands all pending changes back to the event loops that
 * proposed them. Those loops must still run. */
void isr_changes_stop(struct isr_changes *s);
void isr_changes_drop(struct isr_changes *s);
