#include "broker/services/share/leader/in_flight.h"
#include "base/check.h"

/* ---- ranges ---- */

static int64_t range_len(const struct record_range *r)
{
    return r->end - r->first;
}

static bool is_finished(const struct record_range *r)
{
    return r->state == DELIVERY_ACKNOWLEDGED || r->state == DELIVERY_ARCHIVED;
}

/* Returns true if two ranges differ only in their offsets, so that neighbours can be joined. */
static bool are_alike(const struct record_range *a, const struct record_range *b)
{
    return a->state == b->state && a->delivery_count == b->delivery_count && a->holder == b->holder &&
           a->reservation == b->reservation && a->lock_ends_ms == b->lock_ends_ms &&
           a->failed_with == b->failed_with && a->storage == b->storage && a->is_rejected == b->is_rejected;
}

/* Appends a range that begins where the last one ends. Joins the two if they are alike. */
static void append_range(struct heap *heap, struct record_ranges *to, struct record_range r)
{
    if (to->n > 0 && are_alike(&to->v[to->n - 1], &r))
        to->v[to->n - 1].end = r.end;
    else if (r.first < r.end)
        *vector_add(heap, to) = r;
}

/* Returns the index of the first range that ends after `offset`, or f->ranges.n if there is none. */
static int find_range(const struct in_flight *f, int64_t offset)
{
    int low = 0;
    int high = f->ranges.n;

    while (low < high) {
        int middle = (low + high) / 2;

        if (f->ranges.v[middle].end > offset)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

/* Makes sure that no range reaches across `offset`. Returns the index of the first range from there on. */
static int split_at(struct in_flight *f, int64_t offset)
{
    int i = find_range(f, offset);

    if (i == f->ranges.n || f->ranges.v[i].first >= offset)
        return i;
    (void)vector_insert(f->heap, &f->ranges, i);
    f->ranges.v[i] = f->ranges.v[i + 1];
    f->ranges.v[i].end = f->ranges.v[i + 1].first = offset;
    return i + 1;
}

/* Makes the ranges reach to `end`. The added records are available, and were never delivered. */
static void extend_to(struct in_flight *f, int64_t end)
{
    if (end <= f->end)
        return;
    append_range(f->heap, &f->ranges, (struct record_range){.first = f->end, .end = end});
    f->end = end;
}

/* Moves f->start past the finished records at the front, and forgets their ranges. */
static void advance_start(struct in_flight *f)
{
    int n = 0;

    while (n < f->ranges.n && is_finished(&f->ranges.v[n]))
        f->start = f->ranges.v[n++].end;
    if (n > 0)
        vector_remove(&f->ranges, 0, n);
}

/* Checks invariants 1 to 3 of in_flight.h. */
static bool invariants_hold(const struct in_flight *f)
{
    int64_t next = f->start;

    if (f->ranges.n > 0 && is_finished(&f->ranges.v[0]))
        return false;
    each (r, f->ranges) {
        if (r->first != next || r->end <= r->first)
            return false;
        if ((r->state == DELIVERY_ACQUIRED) != (r->holder != 0))
            return false;
        if (r->holder && r->delivery_count < 1)
            return false;
        next = r->end;
    }
    return next == f->end;
}

/* Ends a change: moves the start over finished records, and joins neighbours that are alike. */
static void settle(struct in_flight *f)
{
    int n = 0;

    advance_start(f);
    each (range, f->ranges) {
        if (n > 0 && are_alike(&f->ranges.v[n - 1], range))
            f->ranges.v[n - 1].end = range->end;
        else
            f->ranges.v[n++] = *range;
    }
    f->ranges.n = n;
    if (n == 0)
        vector_drop(f->heap, &f->ranges);
    ASSERT(invariants_hold(f));
}

/* ---- transitions ---- */

/* Gives a range a state that must be stored. The range loses its holder and its lock, and keeps its delivery
 * count. */
static void set_state(struct in_flight *f, struct record_range *r, enum delivery_state state)
{
    *r = (struct record_range){.first = r->first,
                               .end = r->end,
                               .delivery_count = r->delivery_count,
                               .state = (uint8_t)state,
                               .storage = RANGE_CHANGED};
    f->has_changes = true;
}

/* Ends the deliveries of these records. With a dead-letter topic, they wait as ARCHIVING for their
 * letters. */
static void give_up(struct in_flight *f, struct record_range *r, bool is_rejected)
{
    set_state(f, r, f->rules->has_dead_letters ? DELIVERY_ARCHIVING : DELIVERY_ARCHIVED);
    r->is_rejected = is_rejected && f->rules->has_dead_letters;
}

/* Ends a failed delivery: the records become available again, or are given up at the delivery limit.
 * `delivered_with` is the number of records in that delivery, for isolate_suspects(). */
static void release(struct in_flight *f, struct record_range *r, int64_t delivered_with)
{
    if (r->delivery_count >= f->rules->delivery_limit) {
        f->counts.exhausted += (uint64_t)range_len(r);
        give_up(f, r, false);
    } else {
        set_state(f, r, DELIVERY_AVAILABLE);
        r->failed_with = (int32_t)min(delivered_with, INT32_MAX);
    }
}

/* Undoes reserve(). The records were never sent, so the attempt doesn't count. */
static void unreserve(struct record_range *r)
{
    r->state = DELIVERY_AVAILABLE;
    r->holder = r->reservation = 0;
    r->delivery_count--;
}

/* Archives the records in state `from` among these offsets, and returns their number. */
static int64_t archive(struct in_flight *f, enum delivery_state from, int64_t first, int64_t end)
{
    int64_t n = 0;
    const int begin = split_at(f, first);
    const int after = split_at(f, end);

    for (int i = begin; i < after; i++) {
        if (f->ranges.v[i].state != from)
            continue;
        n += range_len(&f->ranges.v[i]);
        set_state(f, &f->ranges.v[i], DELIVERY_ARCHIVED);
    }
    advance_start(f);
    return n;
}

/* ---- delivering ---- */

/* Returns the offset from which no record gets its first delivery, if max_locks may be exceeded by
 * `extra`. */
static int64_t window_end(const struct in_flight *f, int64_t extra)
{
    return f->start + min(f->rules->max_locks + extra, INT64_MAX - f->start);
}

int64_t in_flight_next_available(const struct in_flight *f, int64_t from)
{
    int i = find_range(f, from);

    while (i < f->ranges.n && f->ranges.v[i].state != DELIVERY_AVAILABLE)
        i++;
    const bool is_in_flight = i < f->ranges.n;
    const int64_t offset = max(from, is_in_flight ? f->ranges.v[i].first : f->end);
    /* max_locks limits only first deliveries. */
    const bool is_redelivery = is_in_flight && f->ranges.v[i].delivery_count > 0;

    return offset < window_end(f, 0) || is_redelivery ? offset : INT64_MAX;
}

/* Lowers a->max_records if the range `r` has often failed. A record that crashes its consumers must not take
 * its neighbours to the delivery limit. So from half the limit on, each attempt has half as many records as
 * the one before, and the last attempt has one. Such records aren't added to a fetch that has others. */
static void isolate_suspects(const struct in_flight *f, struct acquisition *a, const struct record_range *r)
{
    int limit = f->rules->delivery_limit;
    int64_t allowed = r->delivery_count >= limit - 1 ? 1 : max(1, r->failed_with / 2);

    if (r->delivery_count < max(2, (limit + 1) / 2))
        return;
    if (a->n_records > 0 && a->ranges.v[0].delivery_count != r->delivery_count + 1)
        allowed = 0;
    a->max_records = min(a->max_records, allowed);
    a->is_exact = true;
}

/* Reserves the range for a fetch, and lists it in a->ranges, where it extends the last entry if possible. */
static void reserve(struct in_flight *f, struct acquisition *a, struct record_range *r)
{
    struct acquired_range *last = a->ranges.n > 0 ? &a->ranges.v[a->ranges.n - 1] : NULL;

    if (!a->reservation)
        a->reservation = ++f->last_reservation;
    r->state = DELIVERY_ACQUIRED;
    r->holder = a->holder;
    r->reservation = a->reservation;
    r->delivery_count++;
    a->n_records += range_len(r);
    const bool continues_last = last && last->end == r->first && last->delivery_count == r->delivery_count;
    /* batch_size splits only first deliveries of whole batches. */
    const bool ignores_batch_size = a->is_exact || r->delivery_count > 1;
    if (continues_last && (ignores_batch_size || last->end - last->first < a->batch_size))
        last->end = r->end;
    else
        *vector_add(a->arena, &a->ranges) = (struct acquired_range){r->first, r->end, r->delivery_count};
}

int64_t in_flight_acquire(struct in_flight *f, struct acquisition *a, int64_t first, int64_t end)
{
    int64_t before = a->n_records;

    ASSERT(first <= f->end);
    if (a->n_records >= a->max_records)
        return 0;
    while ((first = in_flight_next_available(f, first)) < end) {
        extend_to(f, end);
        const int i = split_at(f, first);
        isolate_suspects(f, a, &f->ranges.v[i]);

        /* Take this range, as far as the batch, max_locks and max_records allow. */
        int64_t until = min(end, f->ranges.v[i].end);
        if (f->ranges.v[i].delivery_count == 0)
            until = min(until, window_end(f, a->is_exact ? 0 : EXTRA_LOCKS_MAX));
        if (a->is_exact)
            until = first + min(until - first, a->max_records - a->n_records);
        if (until <= first)
            break;
        (void)split_at(f, until);
        reserve(f, a, &f->ranges.v[i]);
    }
    return a->n_records - before;
}

bool in_flight_deliver(struct in_flight *f, const struct acquisition *a, int64_t now_ms)
{
    bool is_reserved = false;

    ASSERT(a->reservation);
    each (r, f->ranges) {
        if (r->reservation != a->reservation)
            continue;
        is_reserved = true;
        r->reservation = 0;
        r->failed_with = 0;
        r->lock_ends_ms = now_ms + f->rules->lock_ms;
        f->counts.delivered += (uint64_t)range_len(r);
        if (r->delivery_count > 1)
            f->counts.redelivered += (uint64_t)range_len(r);
    }
    settle(f);
    return is_reserved;
}

void in_flight_cancel(struct in_flight *f, const struct acquisition *a)
{
    ASSERT(a->reservation);
    each (range, f->ranges)
        if (range->reservation == a->reservation)
            unreserve(range);
    settle(f);
}

void in_flight_skip(struct in_flight *f, int64_t first, int64_t end)
{
    ASSERT(first <= f->end);
    if (first >= end)
        return;
    extend_to(f, end);
    (void)archive(f, DELIVERY_AVAILABLE, first, end);
}

/* ---- acknowledging ---- */

bool acks_are_valid(const struct acks *acks, enum ack_type max_type)
{
    int64_t previous = -1;

    each (b, *acks) {
        if (b->first <= previous || b->last < b->first || b->n_types < 1)
            return false;
        if (b->n_types > 1 && b->last - b->first != b->n_types - 1)
            return false; /* several types, but not one for each record */
        for (int32_t k = 0; k < b->n_types; k++)
            if (b->types[k] < 0 || b->types[k] > (int)max_type)
                return false;
        previous = b->last;
    }
    return true;
}

/* Checks that the session `holder` may apply one batch of acknowledgements: all its records must have been
 * delivered to that session, and still be locked. */
static enum err check_ack(const struct in_flight *f, uint64_t holder, const struct ack_batch *b,
                          const char **why)
{
    if (b->first < f->start) {
        *why = "The record is finished already.";
        return E_INVALID_RECORD_STATE;
    }
    if (b->last >= f->end) {
        *why = "The record has not been delivered.";
        return f->ranges.n > 0 ? E_INVALID_REQUEST : E_INVALID_RECORD_STATE;
    }
    for (int i = find_range(f, b->first); i < f->ranges.n && f->ranges.v[i].first <= b->last; i++) {
        if (f->ranges.v[i].holder != holder || f->ranges.v[i].reservation) {
            *why = "The member does not hold the record. Its lock may have expired.";
            return E_INVALID_RECORD_STATE;
        }
    }
    if (!f->rules->may_renew && memchr(b->types, ACK_RENEW, (size_t)b->n_types)) {
        *why = "The group does not allow members to renew locks: see share.renew.acknowledge.enable.";
        return E_INVALID_RECORD_STATE;
    }
    return E_OK;
}

/* Shortens `r` to the records at its start for which `b` has the same type, and applies that type. */
static void apply_ack(struct in_flight *f, struct record_range *r, const struct ack_batch *b,
                      int64_t delivered_with, int64_t now_ms)
{
    const bool has_type_per_record = b->n_types > 1;
    const int8_t *type = has_type_per_record ? &b->types[r->first - b->first] : b->types;
    const int64_t most = min(r->end, b->last + 1) - r->first;
    int64_t n = has_type_per_record ? 1 : most;

    while (n < most && type[n] == *type)
        n++;
    r->end = r->first + n;
    switch ((enum ack_type)type[0]) {
    case ACK_GAP:
        set_state(f, r, DELIVERY_ARCHIVED);
        break;
    case ACK_ACCEPT:
        f->counts.accepted += (uint64_t)n;
        set_state(f, r, DELIVERY_ACKNOWLEDGED);
        break;
    case ACK_RELEASE:
        f->counts.released += (uint64_t)n;
        release(f, r, delivered_with);
        break;
    case ACK_REJECT:
        f->counts.rejected += (uint64_t)n;
        give_up(f, r, true);
        break;
    case ACK_RENEW:
        r->lock_ends_ms = now_ms + f->rules->lock_ms;
        break;
    }
}

/* The ranges are built anew, in one walk over the old ranges and the acknowledgements. Splitting the ranges
 * in place would take quadratic time if each record has another type. */
enum err in_flight_acknowledge(struct in_flight *f, uint64_t holder, const struct acks *acks, int64_t now_ms,
                               const char **why)
{
    struct record_ranges after = {0};

    each (ack, *acks) {
        const enum err err = check_ack(f, holder, ack, why);
        if (err)
            return err;
    }
    for (int i = 0, k = 0; i < f->ranges.n; i++) {
        struct record_range rest = f->ranges.v[i];

        /* Cut the range into pieces, each with one type of acknowledgement or with none. */
        while (rest.first < rest.end) {
            struct record_range piece = rest;

            while (k < acks->n && acks->v[k].last < piece.first)
                k++;
            if (k < acks->n && acks->v[k].first <= piece.first)
                apply_ack(f, &piece, &acks->v[k], range_len(&f->ranges.v[i]), now_ms);
            else if (k < acks->n)
                piece.end = min(piece.end, acks->v[k].first);
            append_range(f->heap, &after, piece);
            rest.first = piece.end;
        }
    }
    vector_drop(f->heap, &f->ranges);
    f->ranges = after;
    settle(f);
    return E_OK;
}

void in_flight_release_all(struct in_flight *f, uint64_t holder)
{
    each (r, f->ranges) {
        if (r->holder == holder && r->reservation)
            unreserve(r);
        else if (r->holder == holder)
            release(f, r, range_len(r));
    }
    settle(f);
}

int64_t in_flight_expire(struct in_flight *f, int64_t now_ms)
{
    int64_t next = INT64_MAX;

    each (r, f->ranges) {
        if (!r->holder || r->reservation)
            continue;
        if (r->lock_ends_ms > now_ms) {
            next = min(next, r->lock_ends_ms);
        } else {
            f->counts.expired += (uint64_t)range_len(r);
            release(f, r, range_len(r));
        }
    }
    settle(f);
    return next;
}

/* ---- storing ---- */

struct in_flight_write in_flight_begin_write(struct in_flight *f)
{
    int64_t n_finished = in_flight_count(f, DELIVERY_ACKNOWLEDGED) + in_flight_count(f, DELIVERY_ARCHIVED);
    struct in_flight_write w = {.n_finished = (int32_t)min(n_finished, INT32_MAX)};

    settle(f);
    each (range, f->ranges) {
        struct record_range r = *range;

        if (r.storage != RANGE_CHANGED)
            continue;
        if (r.holder) /* acquired again before its release was stored */
            unreserve(&r);
        *vector_add(f->heap, &w) =
            (struct share_batch){r.first, r.end - 1, (int8_t)r.state, r.delivery_count};
        range->storage = RANGE_WRITING;
    }
    f->has_changes = false;
    return w;
}

void in_flight_end_write(struct in_flight *f)
{
    each (range, f->ranges)
        if (range->storage == RANGE_WRITING)
            range->storage = RANGE_STORED;
    settle(f);
}

void in_flight_write_again(struct in_flight *f)
{
    each (range, f->ranges)
        if (range->state != DELIVERY_AVAILABLE || range->delivery_count > 0) {
            range->storage = RANGE_CHANGED;
            f->has_changes = true;
        }
}

/* ---- dead letters ---- */

const struct record_range *in_flight_next_dead_letters(const struct in_flight *f,
                                                       const struct record_range *after)
{
    for (int i = after ? (int)(after - f->ranges.v) + 1 : 0; i < f->ranges.n; i++)
        if (f->ranges.v[i].state == DELIVERY_ARCHIVING && f->ranges.v[i].storage == RANGE_STORED)
            return &f->ranges.v[i];
    return NULL;
}

void in_flight_end_archiving(struct in_flight *f, int64_t first, int64_t end, bool letters_written)
{
    int64_t n = archive(f, DELIVERY_ARCHIVING, first, end);

    if (letters_written)
        f->counts.dead_letters += (uint64_t)n;
    settle(f);
}

int64_t in_flight_count(const struct in_flight *f, enum delivery_state state)
{
    int64_t n = 0;

    each (range, f->ranges)
        if (range->state == state)
            n += range_len(range);
    return n;
}

/* ---- beginning and end ---- */

void in_flight_init(struct in_flight *f, struct heap *heap, const struct delivery_rules *rules)
{
    *f = (struct in_flight){.heap = heap, .rules = rules};
}

void in_flight_load(struct in_flight *f, int64_t start, const struct share_batch *batches, int n,
                    int64_t log_end)
{
    ASSERT(f->ranges.n == 0 && start >= 0);
    f->start = f->end = min(start, log_end);
    for (int i = 0; i < n; i++) {
        const struct share_batch *b = &batches[i];
        struct record_range r = {.first = max(b->first_offset, f->end),
                                 .end = min(b->last_offset, log_end - 1) + 1,
                                 .delivery_count = (int16_t)max(0, min(b->delivery_count, INT16_MAX - 1))};

        if (r.first >= r.end)
            continue;
        if (b->delivery_state >= DELIVERY_ACKNOWLEDGED && b->delivery_state <= DELIVERY_ARCHIVED)
            r.state = (uint8_t)b->delivery_state;
        else
            r.failed_with = (int32_t)min(range_len(&r), INT32_MAX);
        /* Why a record was given up isn't stored. Below the delivery limit, a member must have rejected
         * it. */
        r.is_rejected = r.state == DELIVERY_ARCHIVING && r.delivery_count < f->rules->delivery_limit;
        /* The records between two batches were never delivered. */
        extend_to(f, r.first);
        append_range(f->heap, &f->ranges, r);
        f->end = r.end;
    }
    settle(f);
}

void in_flight_drop(struct in_flight *f)
{
    vector_drop(f->heap, &f->ranges);
}
