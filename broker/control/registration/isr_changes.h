/* Receives the ISR changes of the partitions that this broker leads (node/reports.h), and sends them to the controller, many in
 * one AlterPartition request.
 * Loop:   the control loop.
 * Always: a failed request is sent again until the controller responds or this broker stops. */
#pragma once
#include "broker/node/node.h"

enum { ISR_CHANGES_MAX = 1000 /* in one request */ };

struct isr_changes;
struct isr_changes *isr_changes_new(struct node *node, struct loop *control);
struct report_inbox isr_changes_inbox(struct isr_changes *s); /* for node.isr_inbox */
void isr_changes_set_epoch(struct isr_changes *s, int64_t broker_epoch);
/* Returns all changes to their senders, whose loops must still run. */
void isr_changes_stop(struct isr_changes *s);
void isr_changes_drop(struct isr_changes *s);
