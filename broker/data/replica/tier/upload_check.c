#include "broker/data/replica/tier/upload_check.h"
#include "broker/data/replica/partitions_internal.h"
#include "log/damage/compare.h"
#include "log/extents.h"

enum { FETCH_BYTES = 256 << 10 };

static void ask_next(struct upload_check *c);
static void fetch_from_next(struct upload_check *c);

static void confirm_below(struct upload_check *c, int64_t offset)
{
    struct batch_view v;

    for (struct slice rest = c->batches; !batch_next(&rest, &v) && v.base_offset < offset;)
        c->batches = rest;
    c->left.first = offset;
    c->n_failed = c->n_excused = 0;
}

/* The replica that has failed goes last, also for later checks. */
static void pass_over_replica(struct upload_check *c)
{
    const int32_t first = c->replicas[0];

    memmove(c->replicas, c->replicas + 1, (size_t)(c->n_replicas - 1) * sizeof(first));
    c->replicas[c->n_replicas - 1] = first;
    c->n_failed++;
}

static void on_response(struct replica_reader *r)
{
    struct upload_check *c = container_of(r, struct upload_check, reader);
    const struct partition *p = partition_find_loaded(c->ps, &c->id);
    const bool counts = r->facts.is_verified && !replica_suspects(&r->facts, c->asked);
    const bool has_crc =
        counts && !r->piece.is_lacking && r->piece.has_headers_crc && r->piece.end <= c->asked.end;

    if (c->asks_for_segment && r->facts.has_answered) {
        c->is_segment_confirmed =
            has_crc && r->piece.end == c->segment.end && r->piece.headers_crc == c->segment_crc;
    } else if (has_crc && r->piece.headers_crc == batches_headers_crc(c->batches, r->piece.end)) {
        confirm_below(c, r->piece.end);
    } else {
        const bool is_compacted = r->facts.may_be_compacted || (p && log_was_compacted(p->log));

        c->n_excused += counts && (r->facts.start > c->left.first || (has_crc && is_compacted));
        pass_over_replica(c);
    }
    replica_reader_release(r);
    ask_next(c);
}

/* True if the offset has reached another segment, whose row can be compared. */
static bool enter_segment(struct upload_check *c, const struct log *log)
{
    struct extent s;

    if (log_is_lent(log) || (c->segment.first <= c->left.first && c->left.first < c->segment.end))
        return false;
    s = log_extent_at(log, c->left.first);
    c->segment = (struct offset_range){s.base, s.end};
    c->is_segment_confirmed = false;
    return s.base <= c->left.first && c->left.end < s.end &&
           log_knows_headers_crc(log, c->segment, &c->segment_crc);
}

static void ask_next(struct upload_check *c)
{
    const struct partition *p = partition_find_loaded(c->ps, &c->id);
    const bool is_confirmed =
        c->left.first >= c->left.end || c->n_excused == c->n_replicas ||
        (c->is_segment_confirmed && c->segment.first <= c->left.first && c->left.end <= c->segment.end);

    if (is_confirmed || !p || c->is_stopped || c->n_failed == c->n_replicas) {
        c->done(c, is_confirmed);
    } else if (!broker_is_unfenced(c->ps->owner->image, c->replicas[0])) {
        pass_over_replica(c);
        ask_next(c);
    } else {
        c->asks_for_segment = enter_segment(c, p->log);
        c->asked = c->asks_for_segment ? c->segment : c->left;
        replica_reader_send(&c->reader, p,
                            (struct replica_query){.broker = c->replicas[0],
                                                   .offset = c->asked.first,
                                                   .max_bytes = 1,
                                                   .headers_end = c->asked.end},
                            on_response);
    }
}

void upload_check_start(struct upload_check *c, struct offset_range offsets, struct slice batches,
                        void (*done)(struct upload_check *c, bool is_confirmed))
{
    c->left = offsets;
    c->batches = batches;
    c->n_failed = c->n_excused = 0;
    c->done = done;
    ask_next(c);
}

static void on_fetched(struct replica_reader *r)
{
    struct upload_check *c = container_of(r, struct upload_check, reader);
    struct slice rest =
        r->facts.agrees && replica_vouches_for(&r->facts, c->left) ? r->piece.batches : SLICE_NULL;
    struct batch_view v;

    while (c->fetched_end < c->left.end && rest.len > 0 && !batch_next(&rest, &v) && batch_crc_ok(&v) &&
           v.base_offset <= c->fetched_end && c->fetched_end <= v.last_offset) {
        bytes_add(c->fetched, v.p, v.len);
        c->fetched_end = v.last_offset + 1;
    }
    c->n_excused += r->facts.start > c->left.first;
    if (c->fetched->len == 0)
        pass_over_replica(c);
    replica_reader_release(r);
    fetch_from_next(c);
}

static void fetch_from_next(struct upload_check *c)
{
    const struct partition *p = partition_find_loaded(c->ps, &c->id);

    c->is_deleted_everywhere = c->n_excused == c->n_replicas;
    if (c->fetched->len > 0 || !p || c->is_stopped || c->n_failed == c->n_replicas)
        c->done(c, c->fetched->len > 0);
    else
        replica_reader_send(&c->reader, p,
                            (struct replica_query){
                                .broker = c->replicas[0], .offset = c->left.first, .max_bytes = FETCH_BYTES},
                            on_fetched);
}

void upload_check_fetch(struct upload_check *c, struct offset_range offsets, struct bytes *to,
                        void (*done)(struct upload_check *c, bool has_fetched))
{
    c->left = offsets;
    c->fetched = to;
    c->fetched_end = offsets.first;
    c->n_failed = c->n_excused = 0;
    c->done = done;
    to->len = 0;
    fetch_from_next(c);
}

void upload_check_reset(struct upload_check *c, const struct partition *p)
{
    int n_in_sync = 0, last = p->rep.n;

    c->id = p->id;
    c->segment = (struct offset_range){0};
    c->n_replicas = p->rep.n;
    for (int i = 0; i < p->rep.n; i++)
        c->replicas[p->rep.followers[i].in_isr ? n_in_sync++ : --last] = p->rep.followers[i].id;
}

void upload_check_init(struct upload_check *c, struct partitions *ps)
{
    c->ps = ps;
    replica_reader_init(&c->reader, ps);
}

void upload_check_stop(struct upload_check *c, struct msg *call)
{
    c->is_stopped = true;
    replica_reader_stop(&c->reader, call);
}
