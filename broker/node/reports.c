#include "broker/node/reports.h"
#include "base/call.h"

void report_isr_change(struct isr_change *change, msg_fn done)
{
    const struct report_inbox *inbox = &change->sender->node->isr_inbox;

    change->report.receiver = inbox->receiver;
    loop_call(change->sender->loop, inbox->loop, &change->report.call, inbox->receive, done);
}

void report_tier_changes(struct node *node, struct loop *here, struct tier_changes *changes, msg_fn done)
{
    changes->report.receiver = node->tier_inbox.receiver;
    loop_call(here, node->tier_inbox.loop, &changes->report.call, node->tier_inbox.receive, done);
}

static void post_report(const struct report_inbox *inbox, struct report *report)
{
    report->receiver = inbox->receiver;
    loop_post(inbox->loop, &report->call, inbox->receive);
}

/* The controller may answer a report by replacing this broker as a leader, without a handover. */
static void expect_other_leaders(struct node *node)
{
    lease_suspend(&node->lease, io_clock(node->io) / NS_PER_MS);
}

static void report_directory(struct node *node, struct directory_report content)
{
    struct directory_report *r = heap_alloc(node->heap, sizeof(*r));

    *r = content;
    post_report(&node->directory_inbox, &r->report);
}

void report_directory_chosen(struct node *node, struct partition_id partition, struct uuid dir)
{
    report_directory(node, (struct directory_report){.dir = dir, .partition = partition});
}

void report_directory_failed(struct node *node, struct uuid dir)
{
    report_directory(node, (struct directory_report){.dir = dir, .failed = true});
}

void report_resignation(struct node *node, struct partition_id partition, struct uuid dir)
{
    expect_other_leaders(node);
    report_directory(
        node, (struct directory_report){.dir = dir, .partition = partition, .step = RESIGNATION_LOSE_DIR});
}

void report_log(struct node *node, struct partition_id partition, const struct log_summary *log)
{
    struct log_report *r = heap_alloc(node->heap, sizeof(*r));

    r->partition = partition;
    r->is_withdrawn = !log;
    if (log)
        r->log = *log;
    post_report(&node->log_inbox, &r->report);
}

static void report_problem(struct node *node, struct health_report content)
{
    struct health_report *r = heap_alloc(node->heap, sizeof(*r));

    *r = content;
    post_report(&node->health_inbox, &r->report);
}

void report_directory_health(struct node *node, struct directory_health health)
{
    if (health.full || health.hanging || health.blocked)
        expect_other_leaders(node);
    report_problem(node, (struct health_report){.about = ABOUT_DIRECTORY, .directory = health});
}

void report_busy(struct node *node, bool is_busy)
{
    report_problem(node, (struct health_report){.about = ABOUT_BUSY, .is_busy = is_busy});
}

void report_leader_health(struct node *node, struct leader_health health)
{
    report_problem(node, (struct health_report){.about = ABOUT_LEADER, .leader = health});
}

void report_replica_damage(struct node *node, struct partition_id partition, enum replica_damage damage)
{
    if (damage >= REPLICA_DAMAGED)
        expect_other_leaders(node);
    report_problem(node, (struct health_report){.about = ABOUT_REPLICA, .replica = {partition, damage}});
}

void report_offline_replica(struct node *node, struct partition_id partition, struct slice name)
{
    report_problem(node, (struct health_report){.about = ABOUT_OFFLINE,
                                                .offline = {partition, heap_copy(node->heap, name)}});
}

void report_set_aside(struct node *node, const char *dir, struct slice partitions)
{
    report_problem(node, (struct health_report){.about = ABOUT_SET_ASIDE,
                                                .set_aside = {dir, heap_str(node->heap, partitions)}});
}

void report_floods(struct node *node, struct flood_report report)
{
    report_problem(node, (struct health_report){.about = ABOUT_FLOODS, .floods = report});
}

void report_await_health(struct node *node, enum err *result, struct msg *call)
{
    report_problem(node, (struct health_report){.about = ABOUT_WAIT, .wait = {call, result}});
}
