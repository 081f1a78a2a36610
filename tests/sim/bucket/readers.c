/* Consumers. They name the newest leader epoch, so a deposed leader can't respond with what it believes. */
#include "clients.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/ListOffsets.h"
#include "proto/schema/OffsetForLeaderEpoch.h"
#include "tests/sim/tally.h"

enum { EARLIEST = -2 };

/* ---- Fetch ---- */

/* As a consumer decides it. A marker takes its transaction off the list. */
static enum visibility find_visibility(const struct FetchResponse_PartitionData *p,
                                       const struct batch_view *v)
{
    enum visibility how = VISIBLE;

    for (int i = 0; i < p->aborted_transactions.n; i++) {
        struct FetchResponse_AbortedTransaction *t = &p->aborted_transactions.v[i];

        if (t->producer_id != v->producer_id || t->first_offset > v->last_offset)
            continue;
        how = ABORTED;
        if (v->attributes & BATCH_CONTROL)
            t->first_offset = INT64_MAX;
    }
    return how;
}

int64_t client_fetch(struct bucket_client *c, struct target to, struct reading *r, bool read_committed)
{
    const bool was_written = !r->cut && !r->is_restored && r->next < r->log->offsets.n;
    const int max_wait_ms = client_below(c, 500);
    const int bytes = r->cut ? 1 << 20 : 1 + client_below(c, 2000);
    struct FetchRequest *in = WIRE_BUILD(&c->caller.ask, Fetch, .topic_id = to.id, .partition = r->log->index,
                                         .offset = r->next, .max_wait_ms = max_wait_ms, .min_bytes = 1,
                                         .partition_max_bytes = bytes, .read_committed = read_committed);
    struct batch_view v;

    in->topics.v[0].partitions.v[0].current_leader_epoch = to.epoch;
    const struct FetchResponse *out = client_request(c, to.node, 13, in);
    const struct FetchResponse_PartitionData *p =
        out && out->responses.n ? out->responses.v[0].partitions.v : NULL;

    c->last_error = p ? p->error_code : -1;
    if (p && react(c->caller.s, IN_FETCH, p->error_code) == REACT_RESET && was_written)
        history_check_start(c->history, r->log, r->next + 1, "a leader that says OFFSET_OUT_OF_RANGE");
    if (c->last_error)
        return -1;
    if (!r->is_restored) /* its start is compared with the point's */
        history_check_start(c->history, r->log, p->log_start_offset, r->source);
    struct slice rest = bad_disks_trim_records(c->all->disks, to.node, c->caller.ask.asked, p->records);

    tally_add(TALLY_bucket_fetches_of_tiered_records, rest.len > 0 && r->next < r->log->tier_end);
    while (batch_next(&rest, &v) == E_OK && !(history_may_lose(c->history, r->log) &&
                                              (r->next >= r->log->tier_end || to.epoch != r->log->epoch)))
        history_read_batch(c->history, r, &v, read_committed ? find_visibility(p, &v) : UNDECIDED);
    return p->high_watermark;
}

/* ---- searches ---- */

/* Returns false after an error. */
static bool list_offset(struct bucket_client *c, struct target to, const struct known_log *log,
                        int64_t timestamp, int64_t *offset)
{
    struct ListOffsetsRequest *in =
        WIRE_BUILD(&c->caller.ask, ListOffsets, .topic = history_topic_name(log->topic),
                   .partition = log->index, .timestamp = timestamp, .timeout_ms = CLIENT_TIMEOUT_MS);

    in->topics.v[0].partitions.v[0].current_leader_epoch = to.epoch;
    const struct ListOffsetsResponse *out = client_request(c, to.node, 10, in);

    c->last_error = out ? out->topics.v[0].partitions.v[0].error_code : -1;
    *offset = out ? out->topics.v[0].partitions.v[0].offset : -1;
    return !c->last_error;
}

/* A damaged index misleads until it is found. A request that names the topic may meet its successor. */
static bool is_credible(struct bucket_client *c, struct target to, const struct known_log *log)
{
    return !bad_disks_was_damaged(c->all->disks, to.node, c->caller.ask.asked) && log->deleted_ns == NEVER;
}

static void search_by_time(struct bucket_client *c, const struct known_log *log, int64_t timestamp)
{
    const struct target to = client_target(log);
    const int known = log->offsets.n;
    int64_t found, skipped = -1;

    if (!list_offset(c, to, log, timestamp, &found) || !is_credible(c, to, log))
        return;
    for (int i = 0; i < known && (found < 0 || i <= found); i++) {
        const struct sent_record *r = log->offsets.v[i].record;

        if (r && i == found)
            DEMAND(c->history, log->name, r->timestamp >= timestamp,
                   "a search by time finds offset %d, which is too old", i);
        else if (r && r->timestamp >= timestamp)
            skipped = i;
    }
    history_check_start(c->history, log, skipped + 1, "a search by time");
    tally_add(TALLY_bucket_searches_in_tiered_records, found >= 0 && found < log->tier_end);
}

/* As a consumer does that has read this offset, and learns of a new leader. */
static void validate_position(struct bucket_client *c, const struct known_log *log, int offset)
{
    const struct target to = client_target(log);
    const int32_t epoch = log->offsets.v[offset].epoch;
    struct OffsetForLeaderEpochRequest *in = caller_in(&c->caller, API_OffsetForLeaderEpoch);
    struct OffsetForLeaderEpochRequest_OffsetForLeaderPartition partition = {log->index, to.epoch, epoch};

    in->replica_id = -1;
    in->topics.v = &(struct OffsetForLeaderEpochRequest_OffsetForLeaderTopic){
        SLICE(history_topic_name(log->topic)), {&partition, 1}};
    in->topics.n = 1;
    const struct OffsetForLeaderEpochResponse *out = client_request(c, to.node, 4, in);

    if (!out || out->topics.v[0].partitions.v[0].error_code || !is_credible(c, to, log))
        return;
    const int64_t end = out->topics.v[0].partitions.v[0].end_offset;
    bool is_right = end > offset;

    for (int i = offset; i < min(end, log->offsets.n); i++)
        is_right &= log->offsets.v[i].epoch <= epoch || log->offsets.v[i].epoch > to.epoch;
    if (!is_right)
        history_check_start(c->history, log, offset + 1,
                            arena_printf(&c->history->arena,
                                         "node %d, by which epoch %d ends at %" PRId64 ",", to.node, epoch,
                                         end));
    tally_add(TALLY_bucket_tiered_epochs_validated, end < log->tier_end);
}

/* ---- readers ---- */

void client_read_at_random(struct bucket_client *c)
{
    for (struct bucket_history *h = c->history; !c->all->must_end; client_sleep(c, c->all->pause_ms)) {
        struct known_log *log = h->logs.v[client_below(c, h->logs.n)];
        const int offset = client_below(c, log->offsets.n + 1);
        struct reading r = {.log = log, .source = "a fetch", .next = offset};

        if (offset == log->offsets.n || log->deleted_ns != NEVER)
            continue;
        do
            (void)client_fetch(c, client_target(log), &r, client_below(c, 2));
        while (client_below(c, 2));
        if (log->topic > KEYED && log->offsets.v[offset].record && client_below(c, 2))
            search_by_time(c, log, log->offsets.v[offset].record->timestamp);
        else if (!log->is_compacted && log->offsets.v[offset].epoch >= 0)
            validate_position(c, log, offset);
    }
}

void client_read_whole(struct bucket_client *c, struct known_log *log, struct cut *cut, bool is_restored)
{
    struct reading r = {.log = log, .source = cut->name, .is_restored = is_restored, .cut = cut};
    struct cut_log *in = &cut->logs[log->number];
    const char *topic = history_topic_name(log->topic);

    c->name = log->name;
    for (in->end = -1; in->end < 0; client_sleep(c, in->end < 0 ? 300 : 1)) {
        struct target to = {.id = caller_topic_id(&c->caller, topic), .epoch = -1};

        to.node = caller_leader(&c->caller, topic, log->index);
        if (!list_offset(c, to, log, EARLIEST, &in->start))
            continue;
        r.next = in->start;
        do
            in->end = client_fetch(c, to, &r, true);
        while (r.next < in->end);
    }
    in->is_there = true;
}
