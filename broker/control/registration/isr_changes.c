#include "broker/control/registration/isr_changes.h"
#include "base/call.h"
#include "base/check.h"
#include "broker/control/controller/control.h"
#include "broker/node/reports.h"
#include "proto/schema/AlterPartition.h"

enum { BACKOFF_MS = 100 };

struct isr_changes {
    struct node *node;
    struct loop *control;
    int64_t broker_epoch; /* -1: not registered yet */
    struct list changes;
    int n_in_flight; /* how many changes, from the front of the list, are in the request in progress */
    bool backing_off, stopped;
    struct timer backoff;
    struct arena arena;
    struct control_call call;
};

static void send_changes(struct isr_changes *s);

static void finish_isr_change(struct isr_change *c, bool refused)
{
    list_remove(&c->report.link);
    c->refused = refused;
    loop_return(&c->report.call);
}

/* Returns true if the controller has rejected the change itself. Any other error means that the partition has
 * a newer state, which will arrive with the next image. */
static bool is_refusal(enum err err)
{
    return err == E_INELIGIBLE_REPLICA || err == E_INVALID_REQUEST || err == E_UNKNOWN_TOPIC_ID ||
           err == E_UNKNOWN_TOPIC_OR_PARTITION;
}

static void on_backoff_timer(struct timer *t)
{
    struct isr_changes *s = container_of(t, struct isr_changes, backoff);

    s->backing_off = false;
    send_changes(s);
}

/* Returns the error for the request's change `i`. Each change has a topic entry of its own. */
static enum err partition_error(const struct AlterPartitionResponse *out, int i)
{
    return out->topics.v[i].partitions.n == 1 ? err_of_wire(out->topics.v[i].partitions.v[0].error_code)
                                              : E_OK;
}

/* Returns true if the response comes from a Kafka controller that knows older epochs than this broker. Such a
 * controller reports NOT_CONTROLLER for the partition, and not for the whole request. */
static bool is_from_former_controller(const struct AlterPartitionResponse *out)
{
    for (int i = 0; i < out->topics.n; i++)
        if (partition_error(out, i) == E_NOT_CONTROLLER)
            return true;
    return false;
}

/* Returns the first change to its partition, with the response's entry `i`. Kafka's controller accepts an
 * unchanged ISR without raising the partition epoch. No new image would then end the partition's proposal, so
 * such a change counts as refused. */
static void finish_first_change(struct isr_changes *s, const struct AlterPartitionResponse *out, int i)
{
    struct isr_change *c = list_first(&s->changes, struct isr_change, report.link);
    const struct AlterPartitionResponse_TopicData *t = &out->topics.v[i];

    c->accepted = t->partitions.n == 1 && !partition_error(out, i);
    const bool is_unchanged = c->accepted && t->partitions.v[0].partition_epoch == c->partition_epoch;

    c->repeated &= !is_unchanged;
    finish_isr_change(c, is_unchanged || is_refusal(partition_error(out, i)));
}

/* Notes that the changes in flight are sent more than once. An earlier attempt may have taken effect, so a
 * refusal of such a change proves nothing. */
static void mark_repeated(struct isr_changes *s)
{
    struct list *it = s->changes.next;

    for (int i = 0; i < s->n_in_flight; i++, it = it->next)
        container_of(it, struct isr_change, report.link)->repeated = true;
}

static void on_response(struct control_call *call)
{
    struct isr_changes *s = container_of(call, struct isr_changes, call);
    const struct AlterPartitionResponse *out = call->out;

    if (s->stopped)
        return;
    const bool has_failed = call->err || out->error_code;
    const bool again = has_failed || out->topics.n != s->n_in_flight || is_from_former_controller(out);

    if (again || call->repeated)
        mark_repeated(s);
    for (int i = 0; i < s->n_in_flight && !again; i++)
        finish_first_change(s, out, i);
    s->n_in_flight = 0;
    if (!again) {
        send_changes(s);
    } else {
        s->backing_off = true;
        timer_set(s->control, &s->backoff, loop_now(s->control) + BACKOFF_MS * NS_PER_MS);
    }
}

static void change_write(struct isr_changes *s, const struct isr_change *c,
                         struct AlterPartitionRequest_TopicData *t)
{
    t->topic_id = c->partition.topic_id;
    PROTO_ARRAY_NEW(&s->arena, AlterPartitionRequest_PartitionData, t->partitions, 1);
    struct AlterPartitionRequest_PartitionData *p = &t->partitions.v[0];

    p->partition_index = c->partition.index;
    p->leader_epoch = c->leader_epoch;
    p->partition_epoch = c->partition_epoch;
    PROTO_ARRAY_NEW(&s->arena, AlterPartitionRequest_BrokerState, p->new_isr_with_epochs, c->n);
    for (int i = 0; i < c->n; i++)
        p->new_isr_with_epochs.v[i] = (struct AlterPartitionRequest_BrokerState){
            .broker_id = c->isr[i].id,
            .broker_epoch = c->isr[i].id == s->node->id ? s->broker_epoch : c->isr[i].epoch};
}

/* Sends the waiting changes in one request. Only one request is in progress, so changes gather while it
 * is. */
static void send_changes(struct isr_changes *s)
{
    const bool may_send = s->n_in_flight == 0 && !s->backing_off && !s->stopped;
    int n = 0;

    if (!may_send || s->broker_epoch < 0 || list_empty(&s->changes))
        return;
    arena_reset(&s->arena);
    struct AlterPartitionRequest *in = proto_new(&AlterPartitionRequest_type, &s->arena, 1);

    in->broker_id = s->node->id;
    in->broker_epoch = s->broker_epoch;
    list_each (it, &s->changes)
        if (++n == ISR_CHANGES_MAX)
            break;
    PROTO_ARRAY_NEW(&s->arena, AlterPartitionRequest_TopicData, in->topics, n);
    list_each (it, &s->changes) {
        change_write(s, container_of(it, struct isr_change, report.link), &in->topics.v[s->n_in_flight]);
        if (++s->n_in_flight == n)
            break;
    }
    s->call = (struct control_call){.node = s->node,
                                    .back = s->control,
                                    .api_key = API_AlterPartition,
                                    .decide = decide_alter_partition,
                                    .in = in,
                                    .out = proto_new(&AlterPartitionResponse_type, &s->arena, 1),
                                    .version = AlterPartitionRequest_type.versions.last,
                                    .arena = &s->arena,
                                    .done = on_response};
    control_start_call(&s->call);
}

static void change_receive(struct msg *call)
{
    struct isr_change *c = container_of(call, struct isr_change, report.call);
    struct isr_changes *s = c->report.receiver;

    list_add(&s->changes, &c->report.link);
    if (s->stopped)
        finish_isr_change(c, false);
    else
        send_changes(s);
}

/* ---- start and stop ---- */

struct isr_changes *isr_changes_new(struct node *node, struct loop *control)
{
    struct isr_changes *s = heap_alloc(node->heap, sizeof(*s));

    s->node = node;
    s->control = control;
    s->broker_epoch = -1;
    s->backoff.fire = on_backoff_timer;
    list_init(&s->backoff.link);
    list_init(&s->changes);
    arena_init(&s->arena, node->heap, SIZE_MAX);
    return s;
}

struct report_inbox isr_changes_inbox(struct isr_changes *s)
{
    return (struct report_inbox){.loop = s->control, .receive = change_receive, .receiver = s};
}

void isr_changes_set_epoch(struct isr_changes *s, int64_t broker_epoch)
{
    s->broker_epoch = broker_epoch;
    send_changes(s);
}

void isr_changes_stop(struct isr_changes *s)
{
    s->stopped = true;
    timer_stop(&s->backoff);
    list_each_safe (it, &s->changes)
        finish_isr_change(container_of(it, struct isr_change, report.link), false);
}

void isr_changes_drop(struct isr_changes *s)
{
    ASSERT(list_empty(&s->changes));
    arena_drop(&s->arena);
    heap_free(s->node->heap, s);
}
