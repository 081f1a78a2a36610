#include "broker/control/registration/directory_reports.h"
#include "base/check.h"
#include "broker/control/controller/control.h"
#include "broker/control/registration/health_reports.h"
#include "broker/node/reports.h"
#include "metadata/decide/change.h"
#include "net/backoff.h"
#include "proto/schema/AssignReplicasToDirs.h"
#include "proto/schema/BrokerHeartbeat.h"

enum { FLUSH_TIMEOUT_S = 5 };

struct directory_reports {
    struct node *node;
    struct loop *control;
    struct directory_reports_ops ops;
    int64_t broker_epoch; /* -1 while the broker isn't registered */
    struct list choices;
    struct list failures; /* the failed directories that weren't reported in this broker epoch yet */
    /* The failed directories that the controller knows. It forgets them when the broker registers again. */
    struct list reported;
    struct uuids cordoned;     /* the cordoned directories to report; n is -1 if there is nothing to report */
    struct timer report_timer; /* runs while failed directories are unreported */
    struct timer flush_timer;  /* runs during directory_reports_flush() */
    /* How many reports the request in progress has. They are the first reports of their list. */
    int n_in_flight;
    bool sending_failures, sending_cordoned;
    bool flushing, stopped;
    struct backoff backoff;
    struct arena arena;
    struct broker_heartbeat heartbeat;
    struct control_call call;
    const int16_t *response_err; /* points to the error code in the response of the request in progress */
    int64_t sent_epoch;
};

static void send_next_report(struct directory_reports *d);

static void reports_drop(struct directory_reports *d, struct list *from)
{
    while (!list_empty(from)) {
        struct directory_report *t = list_first(from, struct directory_report, report.link);
        list_remove(&t->report.link);
        heap_free(d->node->heap, t);
    }
}

static void on_report_timeout(struct timer *timer)
{
    const struct directory_reports *d = container_of(timer, struct directory_reports, report_timer);

    d->ops.failed(
        d->ops.arg, E_REQUEST_TIMED_OUT,
        "a failed log directory could not be reported to the controller within log.dir.failure.timeout.ms");
}

static void end_flush(struct timer *timer)
{
    struct directory_reports *d = container_of(timer, struct directory_reports, flush_timer);

    d->flushing = false;
    timer_stop(timer);
    d->ops.flushed(d->ops.arg);
}

static void mark_failures_reported(struct directory_reports *d, int n)
{
    while (n-- > 0) {
        struct list *first = d->failures.next;
        list_remove(first);
        list_add(&d->reported, first);
    }
}

/* Removes the first `n` choices, which the controller has accepted. A resignation only advances to its next
 * step, and keeps its place, so that a later choice for the same partition can't overtake it. */
static void finish_choices(struct directory_reports *d, int n)
{
    list_each_safe (it, &d->choices) {
        struct directory_report *t = container_of(it, struct directory_report, report.link);

        if (n-- == 0)
            break;
        if (t->step > RESIGNATION_ELECT) {
            t->step--;
        } else {
            list_remove(it);
            heap_free(d->node->heap, t);
        }
    }
}

static void on_response(struct control_call *c)
{
    struct directory_reports *d = container_of(c, struct directory_reports, call);
    const bool is_current = d->sent_epoch == d->broker_epoch; /* false if the broker has registered again */
    enum err err = c->err ? c->err : err_of_wire(*d->response_err);

    d->sending_cordoned = false;
    if (is_current && (err == E_STALE_BROKER_EPOCH || err == E_BROKER_ID_NOT_REGISTERED))
        d->broker_epoch = -1; /* the controller doesn't know this registration: wait for the next one */
    else if (is_current && !err && d->sending_failures)
        mark_failures_reported(d, d->n_in_flight);
    else if (is_current && !err) /* the controller refuses only partitions that don't exist any more */
        finish_choices(d, d->n_in_flight);
    if (list_empty(&d->failures))
        timer_stop(&d->report_timer);
    d->n_in_flight = 0;
    if (!err) {
        backoff_reset(&d->backoff);
        send_next_report(d);
    } else if (!d->stopped) {
        backoff_wait(&d->backoff, d->control);
    }
    if (d->flushing && !d->stopped && (err || list_empty(&d->choices)))
        end_flush(&d->flush_timer);
}

static void on_retry(struct timer *timer)
{
    send_next_report(container_of(timer, struct directory_reports, backoff.timer));
}

static void send_request(struct directory_reports *d, int16_t api_key, ctl_decide_fn decide, const void *in,
                         const void *sent, void *out)
{
    d->sent_epoch = d->broker_epoch;
    d->call = (struct control_call){.node = d->node,
                                    .back = d->control,
                                    .api_key = api_key,
                                    .decide = decide,
                                    .in = in,
                                    .sent = sent,
                                    .out = out,
                                    .version = proto_api(api_key)->request->versions.last,
                                    .arena = &d->arena,
                                    .done = on_response};
    control_start_call(&d->call);
}

/* Failed and cordoned directories travel in a BrokerHeartbeat. Each heartbeat replaces the controller's list
 * of this broker's health problems, so this one must have that list too. */
static void send_heartbeat(struct directory_reports *d, struct BrokerHeartbeatRequest *in)
{
    struct BrokerHeartbeatResponse *out = proto_new(&BrokerHeartbeatResponse_type, &d->arena, 1);

    in->broker_id = d->node->id;
    in->broker_epoch = d->broker_epoch;
    in->current_metadata_offset = d->broker_epoch;
    health_reports_fill(d->node->health, &d->arena, in);
    d->heartbeat = (struct broker_heartbeat){.request = in, .lowest_offset = INT64_MAX};
    d->response_err = &out->error_code;
    send_request(d, API_BrokerHeartbeat, decide_broker_heartbeat, &d->heartbeat, in, out);
}

static int list_length_up_to(const struct list *l, int max)
{
    int n = 0;

    list_each (it, l)
        if (++n == max)
            break;
    return n;
}

static void send_failures(struct directory_reports *d)
{
    struct BrokerHeartbeatRequest *in = proto_new(&BrokerHeartbeatRequest_type, &d->arena, 1);
    int n = list_length_up_to(&d->failures, DIRECTORY_REPORTS_MAX);

    in->offline_log_dirs.v = arena_array(&d->arena, struct uuid, n);
    list_each (it, &d->failures)
        if (in->offline_log_dirs.n < n)
            in->offline_log_dirs.v[in->offline_log_dirs.n++] =
                container_of(it, struct directory_report, report.link)->dir;
    d->n_in_flight = n;
    d->sending_failures = true;
    send_heartbeat(d, in);
}

/* Returns how many choices go into the next request. A request must name no partition twice, because Kafka
 * compares each entry with the state before the request, and so would miss a move back. */
static int count_choices_to_send(const struct directory_reports *d)
{
    int n = 0;

    list_each (it, &d->choices) {
        const struct directory_report *t = container_of(it, struct directory_report, report.link);

        for (const struct list *earlier = d->choices.next; earlier != it; earlier = earlier->next) {
            const struct directory_report *e = container_of(earlier, struct directory_report, report.link);

            if (e->partition.index == t->partition.index &&
                uuid_eq(e->partition.topic_id, t->partition.topic_id))
                return n;
        }
        if (++n == DIRECTORY_REPORTS_MAX)
            break;
    }
    return n;
}

/* Sends the directories chosen for replicas. Each choice gets its own directory, topic and partition entry,
 * because their order matters. */
static void send_directory_choices(struct directory_reports *d)
{
    struct AssignReplicasToDirsRequest *in = proto_new(&AssignReplicasToDirsRequest_type, &d->arena, 1);
    struct AssignReplicasToDirsResponse *out = proto_new(&AssignReplicasToDirsResponse_type, &d->arena, 1);
    const int n = count_choices_to_send(d);
    int at = 0;

    in->broker_id = d->node->id;
    in->broker_epoch = d->broker_epoch;
    PROTO_ARRAY_NEW(&d->arena, AssignReplicasToDirsRequest_DirectoryData, in->directories, n);
    list_each (it, &d->choices) {
        const struct directory_report *t = container_of(it, struct directory_report, report.link);
        struct AssignReplicasToDirsRequest_DirectoryData *dir = &in->directories.v[at];
        if (at++ == n)
            break;
        dir->id = t->step == RESIGNATION_LOSE_DIR ? DIR_LOST : t->dir;
        PROTO_ARRAY_NEW(&d->arena, AssignReplicasToDirsRequest_TopicData, dir->topics, 1);
        dir->topics.v[0].topic_id = t->partition.topic_id;
        PROTO_ARRAY_NEW(&d->arena, AssignReplicasToDirsRequest_PartitionData, dir->topics.v[0].partitions, 1);
        dir->topics.v[0].partitions.v[0].partition_index = t->partition.index;
    }
    d->n_in_flight = n;
    d->sending_failures = false;
    d->response_err = &out->error_code;
    send_request(d, API_AssignReplicasToDirs, decide_assign_replicas, in, in, out);
}

static void send_cordoned(struct directory_reports *d)
{
    struct BrokerHeartbeatRequest *in = proto_new(&BrokerHeartbeatRequest_type, &d->arena, 1);

    in->cordoned_log_dirs.n = d->cordoned.n;
    in->cordoned_log_dirs.v = arena_array(&d->arena, struct uuid, d->cordoned.n + 1);
    if (d->cordoned.n > 0)
        memcpy(in->cordoned_log_dirs.v, d->cordoned.v, (size_t)d->cordoned.n * sizeof(struct uuid));
    d->cordoned.n = -1; /* after a lost request, server_report_cordoned() asks for another one */
    d->n_in_flight = 0;
    d->sending_cordoned = true;
    send_heartbeat(d, in);
}

static void send_next_report(struct directory_reports *d)
{
    const bool is_sending = d->n_in_flight > 0 || d->sending_cordoned;

    if (is_sending || d->broker_epoch < 0 || d->stopped)
        return;
    arena_reset(&d->arena);
    /* With an old metadata.version, the metadata has no place for the replicas' directories. */
    if (!directories_recorded(control_image(d->node->control)))
        reports_drop(d, &d->choices);
    if (!list_empty(&d->failures))
        send_failures(d);
    else if (!list_empty(&d->choices))
        send_directory_choices(d);
    else if (d->cordoned.n >= 0)
        send_cordoned(d);
}

/* Starts the timeout for reporting failed directories. Call it before a failure is queued. */
static void report_timer_start(struct directory_reports *d)
{
    if (list_empty(&d->failures) && !d->stopped)
        timer_set(d->control, &d->report_timer,
                  loop_now(d->control) +
                      config_int(d->node->config, C_log_dir_failure_timeout_ms) * NS_PER_MS);
}

static void report_receive(struct msg *msg)
{
    struct directory_report *t = container_of(msg, struct directory_report, report.call);
    struct directory_reports *d = t->report.receiver;

    /* Only Kafka's controllers need a resignation. weir's controllers act on the health problems in the
     * heartbeats. */
    if (t->step != RESIGNATION_NONE &&
        (d->stopped || control_quorum_view(d->node->control).leader_program != PROGRAM_KAFKA)) {
        heap_free(d->node->heap, t);
        return;
    }
    if (t->failed)
        report_timer_start(d);
    list_add(t->failed ? &d->failures : &d->choices, &t->report.link);
    send_next_report(d);
}

struct directory_reports *directory_reports_new(struct node *node, struct loop *control,
                                                const struct directory_reports_ops *ops)
{
    struct directory_reports *d = heap_alloc(node->heap, sizeof(*d));

    d->node = node;
    d->control = control;
    d->ops = *ops;
    d->report_timer.fire = on_report_timeout;
    d->flush_timer.fire = end_flush;
    d->broker_epoch = -1;
    d->cordoned.n = -1;
    backoff_init(&d->backoff, on_retry);
    list_init(&d->choices);
    list_init(&d->failures);
    list_init(&d->reported);
    arena_init(&d->arena, node->heap, SIZE_MAX);
    return d;
}

struct report_inbox directory_reports_inbox(struct directory_reports *d)
{
    return (struct report_inbox){.loop = d->control, .receive = report_receive, .receiver = d};
}

void directory_reports_set_epoch(struct directory_reports *d, int64_t broker_epoch)
{
    d->broker_epoch = broker_epoch;
    if (!list_empty(&d->reported))
        report_timer_start(d);
    list_take(&d->failures, &d->reported);
    send_next_report(d);
}

void report_directories_cordoned(struct directory_reports *d, const struct uuid *dirs, int n)
{
    heap_free(d->node->heap, (void *)d->cordoned.v);
    d->cordoned.v =
        (const struct uuid *)heap_copy(d->node->heap, slice_of(dirs, (size_t)n * sizeof(*dirs))).p;
    d->cordoned.n = n;
    send_next_report(d);
}

void directory_reports_flush(struct directory_reports *d)
{
    d->flushing = true;
    if (list_empty(&d->choices) || d->broker_epoch < 0 || d->stopped)
        end_flush(&d->flush_timer);
    else
        timer_set(d->control, &d->flush_timer, loop_now(d->control) + FLUSH_TIMEOUT_S * NS_PER_S);
}

void directory_reports_stop(struct directory_reports *d)
{
    d->stopped = true;
    backoff_reset(&d->backoff);
    timer_stop(&d->report_timer);
    timer_stop(&d->flush_timer);
}

void directory_reports_drop(struct directory_reports *d)
{
    ASSERT(d->n_in_flight == 0 && !d->sending_cordoned);
    heap_free(d->node->heap, (void *)d->cordoned.v);
    reports_drop(d, &d->choices);
    reports_drop(d, &d->failures);
    reports_drop(d, &d->reported);
    arena_drop(&d->arena);
    heap_free(d->node->heap, d);
}
