#include "broker/node/reports.h"
#include "base/call.h"

void report_isr_change(struct isr_change *change, msg_fn done)
{
    const struct report_inbox *inbox = &change->sender->node->isr_inbox;

    change->report.receiver = inbox->receiver;
    loop_call(change->sender->loop, inbox->loop, &change->report.call, inbox->receive, done);
}

static void report_directory(struct node *node, struct directory_report content)
{
    const struct report_inbox *inbox = &node->directory_inbox;
    struct directory_report *r = heap_alloc(node->heap, sizeof(*r));

    *r = content;
    r->report.receiver = inbox->receiver;
    loop_post(inbox->loop, &r->report.call, inbox->receive);
}

void report_directory_chosen(struct node *node, struct partition_id partition, struct uuid dir)
{
    report_directory(node, (struct directory_report){.dir = dir, .partition = partition});
}

void report_directory_failed(struct node *node, struct uuid dir)
{
    report_directory(node, (struct directory_report){.dir = dir, .failed = true});
}

void report_replica_damage(struct node *node, struct partition_id partition, enum replica_damage damage)
{
}
