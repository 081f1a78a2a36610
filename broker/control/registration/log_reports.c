#include "broker/control/registration/log_reports.h"
#include "metadata/election/reported_logs.h"
#include "proto/wire.h"

struct log_reports {
    struct node *node;
    struct loop *loop;
    struct map logs;    /* partition id → struct log_report */
    struct list unsent; /* struct log_report.report.link */
    void (*due)(void *arg);
    void *arg;
};

static void mark_unsent(struct log_reports *l, struct log_report *r)
{
    if (list_empty(&r->report.link))
        list_add(&l->unsent, &r->report.link);
}

/* Stores or withdraws a partition's report. A repeated report keeps its place among the unsent reports, so
 * that every partition gets its turn. */
static void report_receive(struct msg *msg)
{
    struct log_report *r = container_of(msg, struct log_report, report.call);
    struct log_reports *l = r->report.receiver;
    struct log_report *known = map_get(&l->logs, partition_id_key(&r->partition));

    if (!known) {
        known = r;
        list_init(&r->report.link);
        map_put(&l->logs, partition_id_key(&r->partition), r);
    } else {
        known->log = r->log;
        known->is_withdrawn = r->is_withdrawn;
        heap_free(l->node->heap, r);
    }
    if (known->is_withdrawn) {
        list_remove(&known->report.link);
        heap_free(l->node->heap, map_remove(&l->logs, partition_id_key(&known->partition)));
    } else {
        mark_unsent(l, known);
        l->due(l->arg);
    }
}

bool log_reports_are_due(const struct log_reports *l)
{
    return !list_empty(&l->unsent);
}

void log_reports_repeat(struct log_reports *l)
{
    map_each (struct log_report, r, &l->logs)
        mark_unsent(l, r);
}

void log_reports_fill(struct log_reports *l, bool previous_epoch_matches, struct arena *a,
                      struct BrokerHeartbeatRequest *out)
{
    VECTOR(struct BrokerHeartbeatRequest_Log) logs = {0};
    struct log_report *r;

    while (logs.n < LOG_REPORTS_MAX && (r = list_first(&l->unsent, struct log_report, report.link))) {
        list_remove(&r->report.link);
        r->log.stopped_cleanly &= previous_epoch_matches;
        log_summary_write(&r->log, a, vector_add(a, &logs));
    }
    out->logs.v = logs.v;
    out->logs.n = logs.n;
}

/* Returns the end of the records that the log can serve. If the log's end is damaged, that is before the end
 * that its manifest claims. */
static int64_t readable_end(const struct log_summary *log)
{
    for (int i = 0; i < log->n_damage; i++)
        if (log->damage[i].end >= log->end)
            return log->damage[i].first;
    return log->end;
}

void log_reports_describe(const struct log_reports *l, const struct image *image, struct arena *a,
                          struct NodeStatusResponse *out)
{
    VECTOR(struct NodeStatusResponse_LeaderlessLog) logs = {0};

    map_each (struct log_report, r, &l->logs) {
        const struct log_summary *log = &r->log;

        if (logs.n < LOG_REPORTS_MAX && log_summary_is_current(log, image, l->node->id))
            *vector_add(a, &logs) = (struct NodeStatusResponse_LeaderlessLog){
                .topic = arena_copy(a, image_topic_by_id(image, log->topic)->name),
                .partition = log->index,
                .offline = log->offline,
                .damaged = log->damaged,
                .last_epoch = log->n_epochs > 0 ? log->epochs[log->n_epochs - 1].epoch : -1,
                .start_offset = log->start,
                .end_offset = readable_end(log)};
    }
    out->leaderless_logs.v = logs.v;
    out->leaderless_logs.n = logs.n;
}

/* ---- beginning and end ---- */

struct log_reports *log_reports_new(struct node *node, struct loop *control, void (*due)(void *arg),
                                    void *arg)
{
    struct log_reports *l = heap_alloc(node->heap, sizeof(*l));
    uint64_t seed;

    *l = (struct log_reports){.node = node, .loop = control, .due = due, .arg = arg};
    io_random(node->io, &seed, sizeof(seed));
    map_init(&l->logs, node->heap, seed);
    list_init(&l->unsent);
    return l;
}

struct report_inbox log_reports_inbox(struct log_reports *l)
{
    return (struct report_inbox){.loop = l->loop, .receive = report_receive, .receiver = l};
}

void log_reports_drop(struct log_reports *l)
{
    map_each (struct log_report, r, &l->logs)
        heap_free(l->node->heap, r);
    map_drop(&l->logs);
    heap_free(l->node->heap, l);
}
