/* The consumer of clients.h. */
#include "base/check.h"
#include "clients_internal.h"
#include "proto/batch.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/ListOffsets.h"

enum { FETCH_VERSION = 12, WAIT_MS_MAX = 3000, PART_BYTES = 60000, LATEST = -1, EARLIEST = -2, BY_TIME = 0 };
/* Each kind of ListOffsets request uses its own version, so that the response handler can tell them apart. */
enum { LATEST_VERSION = 5, BY_TIME_VERSION, EARLIEST_VERSION };
static const int64_t REST_NS = 100000000;

static void fetch_done(struct wire_request *a);
static void offsets_done(struct wire_request *a);

/* Saves the state of the history when a request is sent, to check the response against it. */
static void reader_save_history(struct reader *r)
{
    r->server = r->link.server;
    for (int p = 0; p < r->n; p++) {
        r->durable[p] = r->histories[p]->durable;
        r->power_losses[p] = r->histories[p]->power_losses;
        r->promised[p] = r->histories[p]->promised_end;
    }
}

static void send_fetch_request(struct reader *r)
{
    struct FetchRequest *in =
        WIRE_BUILD(&r->ask, Fetch, .topic = r->topic, .partitions = r->n, .partition_max_bytes = PART_BYTES);
    struct sim *s = r->link.c->s;
    int n = 0;

    in->max_wait_ms = (int32_t)sim_below(s, WAIT_MS_MAX);
    in->min_bytes = sim_below(s, 4) ? 1 : (int32_t)sim_below(s, 20000);
    in->max_bytes = 1 + (int32_t)sim_below(s, 200000);
    in->session_id = r->session;
    in->session_epoch = r->session_epoch;
    for (int p = 0; p < r->n; p++) {
        struct FetchRequest_FetchPartition *fp = &in->topics.v[0].partitions.v[n];
        if (r->session && r->session_position[p] == r->position[p])
            continue;
        fp->partition = p;
        fp->fetch_offset = r->session_position[p] = r->position[p];
        fp->current_leader_epoch = r->fetched[p] = r->epoch[p] > 0 ? r->epoch[p] : -1;
        n++;
    }
    in->topics.v[0].partitions.n = n;
    if (n == 0)
        in->topics.n = 0;
    reader_save_history(r);
    r->ask.done = fetch_done;
    (void)wire_send(&r->link.wire, &r->ask, FETCH_VERSION, in);
}

/* Returns a timestamp close to that of a random record, or close to the current time. */
static int64_t random_timestamp(struct reader *r, int p)
{
    struct sim *s = r->link.c->s;
    const struct history *b = r->histories[p];
    int64_t time = history_timestamp(b, (int64_t)sim_below(s, (uint64_t)b->promised_end + 1));

    return (time < 0 ? io_wall_ms(r->link.c->io) : time) + (int64_t)sim_below(s, 5) - 2;
}

/* Sends ListOffsets for the start or end of each partition, or for the first record at a timestamp. */
static void send_offsets_request(struct reader *r, int64_t what)
{
    struct ListOffsetsRequest *in = WIRE_BUILD(&r->ask, ListOffsets, .topic = r->topic, .partitions = r->n);

    for (int p = 0; p < r->n; p++) {
        r->time[p] = what == BY_TIME ? random_timestamp(r, p) : what;
        in->topics.v[0].partitions.v[p].timestamp = r->time[p];
        r->asked[p] = what == LATEST && r->epoch[p] > 0 ? r->epoch[p] : -1;
        in->topics.v[0].partitions.v[p].current_leader_epoch = r->asked[p];
    }
    reader_save_history(r);
    r->ask.done = offsets_done;
    (void)wire_send(&r->link.wire, &r->ask,
                    what == LATEST     ? LATEST_VERSION
                    : what == EARLIEST ? EARLIEST_VERSION
                                       : BY_TIME_VERSION,
                    in);
}

static void reader_ticked(struct link *l)
{
    struct reader *r = container_of(l, struct reader, link);
    bool lost = false;

    if (r->ask.wire)
        return;
    if (!topics_ready(l->c)) {
        link_tick(l, REST_NS);
        return;
    }
    for (int p = 0; p < r->n; p++)
        lost |= r->needs_reset[p];
    if (lost)
        send_offsets_request(r, EARLIEST);
    else if (sim_below(l->c->s, 10) == 0)
        send_offsets_request(r, LATEST);
    else if (sim_below(l->c->s, 8) == 0)
        send_offsets_request(r, BY_TIME);
    else
        send_fetch_request(r);
}

static void reader_fresh(struct link *l)
{
    struct reader *r = container_of(l, struct reader, link);

    r->session = r->session_epoch = 0;
    for (int p = 0; p < r->n; p++)
        r->hw[p] = r->start[p] = -1;
}

/* ---- responses ---- */

/* The response must name the first record at or after the timestamp, even if the clock has jumped. This can't be checked if the start of
 * the log was deleted, or while an index or a batch header may be damaged. */
static void check_time(struct reader *r, int p,
                       const struct ListOffsetsResponse_ListOffsetsPartitionResponse *out)
{
    struct history *b = r->histories[p];
    bool found = out->offset >= 0;

    if (bad_disks_was_damaged(r->link.c->injector, r->server, r->ask.asked))
        return;
    SIM_CHECK(!found || out->timestamp >= r->time[p],
              "%s-%d: offset %lld has timestamp %lld, but %lld was requested", r->topic, p,
              (long long)out->offset, (long long)out->timestamp, (long long)r->time[p]);
    if (r->power_losses[p] != b->power_losses)
        return;
    if (found && history_timestamp(b, out->offset) >= 0)
        SIM_CHECK(history_timestamp(b, out->offset) == out->timestamp,
                  "%s-%d: offset %lld has timestamp %lld, not %lld", r->topic, p, (long long)out->offset,
                  (long long)history_timestamp(b, out->offset), (long long)out->timestamp);
    /* An old leader may lack the newest records. */
    if (!b->trimmed && !b->compacted && (found || !r->link.c->brokers))
        history_add_claim(b, r->time[p], found ? out->offset : r->promised[p]);
    r->link.c->tally.times += found;
}

/* Handles an error that says that the reader's leader epoch is older or newer than the broker's. Returns false for other codes. */
static bool epoch_refused(struct reader *r, int p, int16_t code)
{
    if (r->epoch[p] == 0 ||
        (code != err_wire(E_FENCED_LEADER_EPOCH) && code != err_wire(E_UNKNOWN_LEADER_EPOCH)))
        return false;
    if (code == err_wire(E_FENCED_LEADER_EPOCH))
        r->epoch[p]++;
    else
        link_move(&r->link, -1);
    r->session_position[p] = -1;
    return true;
}

static void note_leader_epoch(struct reader *r, int p, int32_t epoch)
{
    if (r->link.c->brokers && epoch > r->epoch[p])
        r->epoch[p] = epoch;
}

static void check_offset(struct reader *r, int p,
                         const struct ListOffsetsResponse_ListOffsetsPartitionResponse *out)
{
    struct history *b = r->histories[p];

    if (epoch_refused(r, p, out->error_code))
        return;
    if (react(r->link.c->s, IN_LIST_OFFSETS, out->error_code) != REACT_NONE) {
        check_error_has_cause(r->link.c, out->error_code);
        if (out->error_code == err_wire(E_NOT_LEADER_OR_FOLLOWER))
            link_move(&r->link, -1);
        return;
    }
    r->link.c->tally.offsets++;
    if (r->ask.version == BY_TIME_VERSION) {
        check_time(r, p, out);
    } else if (r->ask.version == EARLIEST_VERSION) {
        /* a power failure may lose the first segment file and keep the second */
        SIM_CHECK(b->trimmed || out->offset == 0 || (b->power_losses > 0 && !b->durable),
                  "%s-%d begins at %lld", r->topic, p, (long long)out->offset);
        if (r->needs_reset[p]) {
            r->position[p] = out->offset;
            r->from_start[p] = true;
        }
        r->needs_reset[p] = false;
    } else if (r->link.c->brokers) {
        SIM_CHECK(r->asked[p] < 0 || r->asked[p] == out->leader_epoch,
                  "%s-%d: the response has leader epoch %d, but the request had %d", r->topic, p,
                  out->leader_epoch, r->asked[p]);
        note_leader_epoch(r, p, out->leader_epoch);
        sim_note(r->link.c->s, "%s-%d ends at %lld, says node %d, leader in epoch %d", r->topic, p,
                 (long long)out->offset, r->link.server, out->leader_epoch);
        history_log_end_seen(b, out->leader_epoch, out->offset);
    } else if (r->power_losses[p] == b->power_losses) {
        SIM_CHECK(out->offset >= r->promised[p], "%s-%d: ends at %lld, promised %lld", r->topic, p,
                  (long long)out->offset, (long long)r->promised[p]);
    }
}

static void offsets_done(struct wire_request *a)
{
    struct reader *r = a->arg;
    const struct ListOffsetsResponse *out = a->out;

    if (a->err)
        return;
    SIM_CHECK(out->topics.n == 1 && out->topics.v[0].partitions.n == r->n,
              "the response has the wrong number of entries");
    for (int p = 0; p < r->n; p++)
        check_offset(r, p, &out->topics.v[0].partitions.v[p]);
    link_tick(&r->link, REST_NS);
}

/* The reader passes over the offsets from `from` to `end` of a compacted topic. */
static void check_gap(const struct history *b, int64_t from, int64_t end)
{
    for (int64_t o = from; o < end; o++)
        SIM_CHECK(!history_is_permanent(b, o), "%s-%d: a reader is moved past the record at %lld", b->topic,
                  b->partition, (long long)o);
}

/* Reads one batch of a response. It may begin before `next`, the offset that the reader expects. */
static void batch_read(struct reader *r, int p, const struct batch_view *v, int64_t next)
{
    struct history *b = r->histories[p];
    struct record_iter it;
    struct record rec;

    SIM_CHECK(batch_crc_ok(v), "%s-%d: a torn batch at %lld", r->topic, p, (long long)v->base_offset);
    record_iter_open(&it, io_heap(r->link.c->io), NULL, v, 1 << 20);
    while (record_next(&it, &rec) == E_OK) {
        uint32_t number = history_number_of(b, &rec);

        check_gap(b, next, rec.offset);
        next = next > rec.offset ? next : rec.offset + 1;
        r->link.c->tally.records++;
        if (r->power_losses[p] == b->power_losses) {
            history_record_seen(b, rec.offset, number, promise_of(b, r->durable[p]));
            history_timestamp_seen(b, rec.offset, rec.timestamp);
            note_leader_epoch(r, p, v->leader_epoch);
        }
    }
    record_iter_close(&it);
    check_gap(b, next, v->last_offset + 1);
}

static void records_read(struct reader *r, int p, struct slice rest, int64_t hw)
{
    bool gaps = r->histories[p]->compacted;
    int64_t at = r->position[p];
    struct batch_view v;
    int n = 0;

    while (batch_next(&rest, &v) == E_OK) {
        SIM_CHECK((n == 0 ? v.base_offset <= at : v.base_offset == at) || (gaps && v.base_offset > at),
                  "%s-%d: a batch of %lld..%lld where %lld was expected", r->topic, p,
                  (long long)v.base_offset, (long long)v.last_offset, (long long)at);
        SIM_CHECK(v.last_offset >= at, "%s-%d: a batch up to %lld where %lld was expected", r->topic, p,
                  (long long)v.last_offset, (long long)at);
        SIM_CHECK(v.last_offset < hw, "%s-%d: offset %lld is visible, but the high watermark is %lld",
                  r->topic, p, (long long)v.last_offset, (long long)hw);
        batch_read(r, p, &v, at);
        at = v.last_offset + 1;
        n++;
    }
    SIM_CHECK(n > 0 || rest.len == 0, "%s-%d: %zu bytes and no batch", r->topic, p, rest.len);
    r->position[p] = at;
}

static void handle_out_of_range(struct reader *r, int p)
{
    struct history *b = r->histories[p];

    r->link.c->tally.out_of_range++;
    SIM_CHECK(b->trimmed || r->power_losses[p] != b->power_losses || (b->power_losses > 0 && !b->durable) ||
                  r->position[p] > r->promised[p],
              "%s-%d: %lld is out of range, %lld was promised", r->topic, p, (long long)r->position[p],
              (long long)r->promised[p]);
    r->needs_reset[p] = true;
}

static void check_part(struct reader *r, const struct FetchResponse_PartitionData *out)
{
    int p = out->partition_index;
    struct history *b = r->histories[p];

    SIM_CHECK(p >= 0 && p < r->n, "partition %d", p);
    if (out->error_code) /* the broker may have lost this replica and replicated it again */
        r->hw[p] = r->start[p] = -1;
    if (r->needs_reset[p] ||
        epoch_refused(r, p, out->error_code)) /* the reader must first find its position again */
        return;
    if (react(r->link.c->s, IN_FETCH, out->error_code) == REACT_RESET) {
        handle_out_of_range(r, p);
        return;
    }
    if (out->error_code) {
        check_error_has_cause(r->link.c, out->error_code);
        if (out->error_code == err_wire(E_NOT_LEADER_OR_FOLLOWER))
            link_move(&r->link, out->current_leader.leader_id);
        return;
    }
    SIM_CHECK(out->high_watermark >= r->hw[p] && out->log_start_offset >= r->start[p],
              "%s-%d: high watermark %lld after %lld, start %lld after %lld", r->topic, p,
              (long long)out->high_watermark, (long long)r->hw[p], (long long)out->log_start_offset,
              (long long)r->start[p]);
    if (r->link.c->brokers && r->fetched[p] >= 0)
        history_high_watermark_seen(b, r->fetched[p], out->high_watermark);
    r->hw[p] = out->high_watermark;
    r->start[p] = out->log_start_offset;
    records_read(r, p, bad_disks_trim_records(r->link.c->injector, r->server, r->ask.asked, out->records),
                 out->high_watermark);
    if (r->from_start[p] && r->position[p] >= b->promised_end)
        r->done[p] = true;
}

/* Sometimes rewinds, to read known records again. */
static void reader_maybe_rewind(struct reader *r)
{
    struct sim *s = r->link.c->s;
    int p = (int)sim_below(s, (uint64_t)r->n);

    if (!r->link.c->to_goal && sim_below(s, 8) == 0 && r->position[p] > 0) {
        r->position[p] = (int64_t)sim_below(s, (uint64_t)r->position[p]);
        if (r->histories[p]->trimmed)
            r->needs_reset[p] = sim_below(s, 2);
    }
}

static void fetch_done(struct wire_request *a)
{
    struct reader *r = a->arg;
    const struct FetchResponse *out = a->out;

    if (a->err)
        return;
    r->link.c->tally.fetched++;
    if (react(r->link.c->s, IN_SESSION, out->error_code) == REACT_RESET) {
        r->session = r->session_epoch = 0;
    } else if (out->session_id) {
        r->link.c->tally.sessions += !r->session;
        r->session = out->session_id;
        r->session_epoch++;
    }
    for (int32_t t = 0; t < out->responses.n; t++)
        for (int32_t p = 0; p < out->responses.v[t].partitions.n; p++)
            check_part(r, &out->responses.v[t].partitions.v[p]);
    r->link.c->tally.waited += loop_now(r->link.c->loop) - a->asked > 100000000;
    reader_maybe_rewind(r);
    link_tick(&r->link, REST_NS);
}

void reader_start(struct reader *r)
{
    r->link.ticked = reader_ticked;
    r->link.fresh = reader_fresh;
    wire_request_init(&r->ask, r->link.c->io);
    r->ask.arg = r;
    link_dial(&r->link);
}
