/* The checks of history.h. */
#include "history.h"
#include "base/check.h"
#include "tests/sim/tally.h"
#include <stdarg.h>
#include <stdio.h>

enum { ITEM_BYTES = 8 };

const char *history_topic_name(int topic)
{
    static const char *const names[] = {[KEYED] = "keyed", "trimmed", "switched",
                                        "recreated",       "risky",   "lone"};

    return topic < TOPICS ? topic_names[topic] : names[topic];
}

int history_partitions(int topic)
{
    return topic < TOPICS ? PARTS : 1;
}

struct known_log *history_add_log(struct bucket_history *h, int topic, int index, struct uuid id)
{
    struct known_log *log = arena_alloc(&h->arena, sizeof(*log));

    ASSERT(h->logs.n < LOGS_MAX);
    *log = (struct known_log){.number = h->logs.n,
                              .topic = topic,
                              .index = index,
                              .name = arena_printf(&h->arena, "%s-%d", history_topic_name(topic), index),
                              .is_compacted = topic == KEYED || (topic == COPIED && h->compacts_copies),
                              .id = id,
                              .created_ns = sim_now(h->s),
                              .deleted_ns = NEVER};
    *vector_add(&h->arena, &h->logs) = h->current[topic][index] = log;
    return log;
}

struct known_log *history_find_log(const struct bucket_history *h, struct uuid id, int index)
{
    for (int i = 0; i < h->logs.n; i++)
        if (uuid_eq(h->logs.v[i]->id, id) && h->logs.v[i]->index == index)
            return h->logs.v[i];
    return NULL;
}

bool history_may_lose(const struct bucket_history *h, const struct known_log *log)
{
    return log->topic == RISKY && !h->is_settled;
}

/* ---- the story ---- */

void history_tell(struct bucket_history *h, const char *about, const char *format, ...)
{
    char text[600];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    sim_note(h->s, "STORY %s %s", about, text);
    *vector_add(&h->arena, &h->story) =
        (struct story_line){about, arena_str(&h->arena, SLICE(text)), sim_now(h->s)};
}

void history_print(const struct bucket_history *h, const char *about)
{
    fflush(stdout);
    for (const struct story_line *l = h->story.v; l < h->story.v + h->story.n; l++)
        if (!*l->about || strcmp(l->about, about) == 0 || strstr(l->text, about))
            fprintf(stderr, "%9.3f  %s\n", (double)l->ns / NS_PER_S, l->text);
    fprintf(stderr, "%9.3f  the check fails\n", (double)sim_now(h->s) / NS_PER_S);
}

/* ---- records and transactions ---- */

struct transaction *history_add_transaction(struct bucket_history *h)
{
    struct transaction *t = arena_alloc(&h->arena, sizeof(*t));

    t->acked_ns = NEVER;
    return t;
}

struct sent_record *history_add_record(struct bucket_history *h, struct known_log *log, struct transaction *t)
{
    struct sent_record *r = arena_alloc(&h->arena, sizeof(*r));

    *r = (struct sent_record){
        .number = h->records.n, .log = log, .transaction = t, .offset = -1, .acked_ns = NEVER};
    if (t && !t->first)
        t->first = r;
    *vector_add(&h->arena, &h->records) = r;
    return r;
}

enum { OFFSET_MAX = 1 << 20 };

static struct known_offset *offset_of(struct bucket_history *h, struct known_log *log, int64_t offset)
{
    DEMAND(h, log->name, offset < OFFSET_MAX, "a reader gets offset %" PRId64 ", which nobody has written",
           offset);
    while (log->offsets.n <= offset)
        vector_add(&h->arena, &log->offsets)->epoch = -1;
    return &log->offsets.v[offset];
}

static bool may_start_at(const struct bucket_history *h, const struct known_log *log, int64_t start)
{
    int64_t bytes_left = 0;
    bool has_expired = start <= log->offsets.n + READ_MAX;

    if (start <= log->deletable_below || log->topic != TRIMMED)
        return start <= log->deletable_below;
    for (int i = 0; i < h->records.n; i++) {
        const struct sent_record *r = h->records.v[i];

        if (r->log == log && (r->offset < 0 || r->offset >= start))
            bytes_left += r->bytes;
        else if (r->log == log && r->offset >= log->deletable_below)
            has_expired &= r->timestamp < EXPIRED_BEFORE_MS;
    }
    return has_expired || (h->retention_bytes >= 0 && bytes_left >= h->retention_bytes);
}

void history_check_start(struct bucket_history *h, const struct known_log *log, int64_t start,
                         const char *source)
{
    DEMAND(h, log->name, may_start_at(h, log, start),
           "%s has nothing below %" PRId64 ", which no user and no retention allows", source, start);
}

/* As in Kafka, a log may forget a producer whose records are deleted, and then stores a repeated batch again. */
static void place_record(struct bucket_history *h, struct sent_record *r, int64_t offset, const char *source)
{
    struct known_offset *at = offset_of(h, r->log, offset);

    DEMAND(h, r->log->name, !at->record || at->record == r,
           "%s has record %d at %" PRId64 ", where record %d was", source, r->number, offset,
           at->record->number);
    DEMAND(h, r->log->name,
           r->offset < 0 || r->offset == offset || may_start_at(h, r->log, min(offset, r->offset) + 1),
           "%s has record %d at %" PRId64 ", but it is at %" PRId64, source, r->number, offset, r->offset);
    at->record = r;
    if (offset > r->offset) {
        r->offset = offset;
        r->acked_ns = NEVER;
    }
}

void history_note_ack(struct bucket_history *h, struct sent_record *r, int64_t offset)
{
    if (history_may_lose(h, r->log))
        return;
    place_record(h, r, offset, "an acknowledgement");
    if (offset == r->offset)
        r->acked_ns = min(r->acked_ns, sim_now(h->s));
}

void history_note_outcome(struct bucket_history *h, struct transaction *t, bool is_committed,
                          const char *source)
{
    const bool may_commit = t->outcome == OUTCOME_COMMIT_SENT || t->outcome == OUTCOME_COMMITTED;

    DEMAND(h, t->first->log->name, is_committed ? may_commit : t->outcome != OUTCOME_COMMITTED,
           "%s has the transaction that begins at %" PRId64 " as %s, but it isn't", source, t->first->offset,
           is_committed ? "committed" : "aborted");
    t->outcome = is_committed ? OUTCOME_COMMITTED : OUTCOME_ABORTED;
}

/* ---- batches ---- */

static struct sent_record *identify(struct bucket_history *h, const struct reading *r, struct record record)
{
    struct slice name, value = record.value;
    bool is_bad;

    if (!value.p)
        (void)record_header_next(&record.headers, &name, &value, &is_bad);
    uint32_t number = item_read(slice_of(value.p, min(value.len, ITEM_BYTES))).txn;

    DEMAND(h, r->log->name, number < (uint32_t)h->records.n && h->records.v[number]->log == r->log,
           "%s has a record of another partition at %" PRId64, r->source, record.offset);
    return h->records.v[number];
}

void history_read_batch(struct bucket_history *h, struct reading *r, const struct batch_view *v,
                        enum visibility how)
{
    struct record_iter it;
    struct record record;

    DEMAND(h, r->log->name, batch_crc_ok(v), "%s has a damaged batch at %" PRId64, r->source, r->next);
    if (v->last_offset < r->next)
        return;
    DEMAND(h, r->log->name,
           r->log->is_compacted || (v->base_offset <= r->next && v->count > v->last_offset_delta),
           "%s lacks offset %" PRId64 ", and goes on with %d records at %" PRId64, r->source, r->next,
           v->count, v->base_offset);
    record_iter_open(&it, NULL, NULL, v, v->len);
    while (!(v->attributes & BATCH_CONTROL) && record_next(&it, &record) == E_OK) {
        struct sent_record *sent = identify(h, r, record);
        struct known_offset *at = offset_of(h, r->log, record.offset);

        place_record(h, sent, record.offset, r->source);
        if (sent->transaction && (how == VISIBLE || (how == ABORTED && !r->is_restored)))
            history_note_outcome(h, sent->transaction, how == VISIBLE, r->source);
        if (r->cut && record.offset >= r->next)
            r->cut->records[sent->number] = (uint8_t)how;
        if (r->is_restored)
            continue;
        DEMAND(h, r->log->name, at->epoch < 0 || at->epoch == v->leader_epoch,
               "%s has epoch %d at %" PRId64 ", where it was %d", r->source, v->leader_epoch, record.offset,
               at->epoch);
        at->epoch = v->leader_epoch;
    }
    record_iter_close(&it);
    r->next = v->last_offset + 1;
}

/* ---- cuts ---- */

struct cut history_begin_cut(struct bucket_history *h, const char *name, int64_t began_ns)
{
    return (struct cut){
        .name = name, .began_ns = began_ns, .records = arena_alloc(&h->arena, (size_t)h->records.n + 1)};
}

static bool is_visible(const struct cut *cut, const struct sent_record *r)
{
    return cut->records[r->number] == VISIBLE;
}

/* Returns the first record of r's transaction that isn't in a stale partition. `r` must not be in one. */
static const struct sent_record *find_first_fresh(const struct bucket_history *h, const struct cut *cut,
                                                  const struct sent_record *r)
{
    struct sent_record *const *at = &h->records.v[r->transaction->first->number];

    while ((*at)->transaction != r->transaction || cut->logs[(*at)->log->number].is_stale)
        at++;
    return *at;
}

static void check_record(struct bucket_history *h, const struct cut *cut, const struct sent_record *r)
{
    const struct cut_log *in = &cut->logs[r->log->number];
    const struct transaction *t = r->transaction;

    DEMAND(h, r->log->name, r->acked_ns >= cut->began_ns || r->offset < in->end || in->is_stale,
           "%s ends at %" PRId64 ", but offset %" PRId64 " was acknowledged before it began, at %.3f",
           cut->name, in->end, r->offset, (double)r->acked_ns / NS_PER_S);
    DEMAND(h, r->log->name,
           r->offset < in->start || r->offset >= in->end || cut->records[r->number] || r->log->is_compacted,
           "%s lacks the record at %" PRId64, cut->name, r->offset);
    if (!t || cut->is_partial || in->is_stale)
        return;
    const struct sent_record *first = find_first_fresh(h, cut, r);

    DEMAND(h, r->log->name, is_visible(cut, r) == is_visible(cut, first),
           "%s has half a transaction: it %s offset %" PRId64 ", unlike offset %" PRId64 " of %s", cut->name,
           is_visible(cut, r) ? "has" : "lacks", r->offset, first->offset, first->log->name);
    DEMAND(h, r->log->name, t->acked_ns >= cut->began_ns || is_visible(cut, r),
           "%s lacks the transaction at %" PRId64 ", whose commit was acknowledged before it began, at %.3f",
           cut->name, r->offset, (double)t->acked_ns / NS_PER_S);
}

static void check_keys(struct bucket_history *h, const struct cut *cut, const struct known_log *log)
{
    const struct sent_record *written[KEYS] = {0}, *seen[KEYS] = {0};

    for (int i = 0; i < min(log->offsets.n, cut->logs[log->number].end); i++) {
        const struct sent_record *r = log->offsets.v[i].record;

        if (r)
            written[r->key] = r;
        if (r && is_visible(cut, r))
            seen[r->key] = r;
    }
    for (int key = 0; key < KEYS; key++) {
        const bool is_gone = !seen[key] || seen[key]->is_tombstone;

        DEMAND(h, log->name, seen[key] == written[key] || (written[key]->is_tombstone && is_gone),
               "%s has key %d as of offset %" PRId64 ", but its last %s is at %" PRId64, cut->name, key,
               seen[key] ? seen[key]->offset : -1, written[key]->is_tombstone ? "tombstone" : "value",
               written[key]->offset);
        tally_add(TALLY_bucket_cuts_with_a_purged_tombstone, seen[key] != written[key]);
    }
}

static void check_copier(struct bucket_history *h, const struct cut *cut, const struct known_log *input)
{
    int64_t copied = 0;

    for (int i = 0; i < h->records.n; i++) {
        const struct sent_record *r = h->records.v[i];
        const struct transaction *t = r->transaction;

        if (!t || t->first != r || t->input != input || !is_visible(cut, r))
            continue;
        DEMAND(h, input->name, t->from == copied, "in %s, the copy goes on at %" PRId64 " after %" PRId64,
               cut->name, t->from, copied);
        copied = t->to;
    }
    DEMAND(h, input->name,
           cut->group_offsets[input->index] == copied && copied <= cut->logs[input->number].end,
           "%s has records up to %" PRId64 ", copies up to %" PRId64 ", and the copier's offset %" PRId64,
           cut->name, cut->logs[input->number].end, copied, cut->group_offsets[input->index]);
    for (int i = 0; i < min(copied, input->offsets.n); i++) {
        const struct sent_record *r = input->offsets.v[i].record;

        DEMAND(h, input->name, !r || r->transaction->outcome != OUTCOME_COMMITTED || is_visible(cut, r),
               "%s has the copy of offset %d, but not the record", cut->name, i);
    }
}

void history_check_cut(struct bucket_history *h, const struct cut *cut)
{
    bool is_copier_stale = false;

    for (int i = 0; i < h->logs.n; i++)
        is_copier_stale |= h->logs.v[i]->topic < TOPICS && cut->logs[i].is_stale;
    for (int i = 0; i < h->records.n; i++)
        if (cut->logs[h->records.v[i]->log->number].is_there)
            check_record(h, cut, h->records.v[i]);
    for (int i = 0; i < h->logs.n; i++) {
        const struct known_log *log = h->logs.v[i];

        if (!cut->logs[i].is_there)
            continue;
        if (!cut->logs[i].is_stale || cut->logs[i].start < cut->logs[i].end)
            history_check_start(h, log, cut->logs[i].start, cut->name);
        if (log->topic == KEYED && !cut->logs[i].is_stale)
            check_keys(h, cut, log);
        if (log->topic == MADE && cut->has_group && !cut->is_partial && !is_copier_stale)
            check_copier(h, cut, log);
    }
}
