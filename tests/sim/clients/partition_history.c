#include "partition_history.h"
#include "proto/uuid.h"
#include "tests/sim/damage/stored_files.h"
#include "tests/sim/scenario.h"
#include <stdio.h>
#include <stdlib.h>

enum { OFFSETS_MAX = 1 << 18, DELETED_AFTER_MAX = 64 /* times 8 records */ };

/* ---- numbers and values ---- */

void history_init(struct history *b, const char *topic, int partition)
{
    *b = (struct history){.partition = partition};
    snprintf(b->topic, sizeof(b->topic), "%s", topic);
}

void history_drop(struct history *b)
{
    free(b->at);
    free(b->kept);
    free(b->where);
    free(b->when);
}

static void *grown(void *p, size_t from, size_t to)
{
    p = realloc(p, to);
    memset((char *)p + from, 0, to - from);
    return p;
}

uint32_t history_next_number(struct history *b)
{
    uint32_t number = ++b->numbers;

    if (number >= b->numbers_capacity) {
        uint32_t capacity = b->numbers_capacity ? 2 * b->numbers_capacity : 1024;
        b->where = grown(b->where, b->numbers_capacity * sizeof(*b->where), capacity * sizeof(*b->where));
        b->numbers_capacity = capacity;
    }
    return number;
}

size_t history_value(const struct history *b, uint32_t number, uint8_t *to, size_t capacity)
{
    uint32_t h = number * 2654435761u;
    size_t len = (size_t)snprintf((char *)to, capacity, "%s-%d:%u;", b->topic, b->partition, number);
    size_t fill = h >> 27 ? h >> 26 : h >> 20 & 0xfff; /* a few are large */

    if (fill > capacity - len)
        fill = capacity - len;
    for (size_t i = 0; i < fill; i++)
        to[len + i] = (uint8_t)(h >> (i % 4 * 8)) ^ (uint8_t)i;
    return len + fill;
}

uint32_t history_number_of(const struct history *b, const struct record *r)
{
    struct slice value = r->value, headers = r->headers, name;
    uint8_t want[HISTORY_VALUE_MAX];
    uint32_t number = 0;
    size_t at = 0;
    bool bad = false;

    if (!value.p)
        (void)record_header_next(&headers, &name, &value, &bad);
    while (at < value.len && value.p[at] != ':')
        at++;
    for (at++; at < value.len && value.p[at] != ';'; at++)
        number = 10 * number + (uint32_t)(value.p[at] - '0');
    SIM_CHECK(number >= 1 && number <= b->numbers &&
                  slice_eq(value, slice_of(want, history_value(b, number, want, sizeof(want)))),
              "%s-%d holds a value that is damaged, or wasn't sent there: %.*s", b->topic, b->partition,
              (int)min(at, value.len), (const char *)value.p);
    return number;
}

/* Of eight numbers, the first has a key that may be deleted, the second may be a tombstone, and the fifth is permanent. */
bool history_is_tombstone(const struct history *b, uint32_t number)
{
    return b->tombstones && number % 8 == 1 && number > 8 * (DELETED_AFTER_MAX + 1);
}

uint32_t history_key(const struct history *b, uint32_t number)
{
    if (history_is_tombstone(b, number))
        return number - 1 - 8 * (1 + (number * 2654435761u >> 16) % DELETED_AFTER_MAX);
    return number % 4 ? number % 16 : number;
}

bool history_is_permanent(const struct history *b, int64_t offset)
{
    return offset < b->promised_end && b->kept[offset] != NOT_PROMISED && b->at[offset] % 8 == 4;
}

void history_record_seen(struct history *b, int64_t offset, uint32_t number, enum promise how)
{
    SIM_CHECK(offset >= 0 && offset < OFFSETS_MAX, "offset %lld", (long long)offset);
    if (offset >= b->offsets_capacity) {
        int64_t capacity = b->offsets_capacity ? b->offsets_capacity : 1024;
        while (capacity <= offset)
            capacity *= 2;
        b->at = grown(b->at, (size_t)b->offsets_capacity * sizeof(*b->at), (size_t)capacity * sizeof(*b->at));
        b->kept = grown(b->kept, (size_t)b->offsets_capacity, (size_t)capacity);
        b->when = grown(b->when, (size_t)b->offsets_capacity * sizeof(*b->when),
                        (size_t)capacity * sizeof(*b->when));
        b->offsets_capacity = capacity;
    }
    SIM_CHECK(b->at[offset] == 0 || b->at[offset] == number, "%s-%d: offset %lld held number %u, now %u",
              b->topic, b->partition, (long long)offset, b->at[offset], number);
    SIM_CHECK(b->where[number] == 0 || b->where[number] == offset + 1,
              "%s-%d: number %u is at %lld and at %lld", b->topic, b->partition, number,
              (long long)b->where[number] - 1, (long long)offset);
    b->at[offset] = number;
    b->where[number] = offset + 1;
    if (b->kept[offset] < how)
        b->kept[offset] = (uint8_t)how;
    if (how != NOT_PROMISED && offset >= b->promised_end)
        b->promised_end = offset + 1;
}

/* ---- times ---- */

static void check_claim(const struct history *b, const struct claim *c, int64_t offset)
{
    SIM_CHECK(
        offset >= c->below || history_timestamp(b, offset) < c->time,
        "%s-%d: offset %lld has timestamp %lld, but ListOffsets implied that all below %lld are older than "
        "%lld",
        b->topic, b->partition, (long long)offset, (long long)history_timestamp(b, offset),
        (long long)c->below, (long long)c->time);
}

int64_t history_timestamp(const struct history *b, int64_t offset)
{
    return offset < b->offsets_capacity ? b->when[offset] - 1 : -1;
}

void history_timestamp_seen(struct history *b, int64_t offset, int64_t timestamp)
{
    int n = min(b->n_claims, CLAIMS_MAX);

    SIM_CHECK(b->when[offset] == 0 || b->when[offset] == timestamp + 1,
              "%s-%d: offset %lld had timestamp %lld, now %lld", b->topic, b->partition, (long long)offset,
              (long long)b->when[offset] - 1, (long long)timestamp);
    if (b->when[offset])
        return;
    b->when[offset] = timestamp + 1;
    for (int i = 0; i < n; i++)
        check_claim(b, &b->claims[i], offset);
}

void history_add_claim(struct history *b, int64_t time, int64_t below)
{
    struct claim *c = &b->claims[b->n_claims++ % CLAIMS_MAX];

    *c = (struct claim){time, below};
    for (int64_t o = 0; o < below && o < b->offsets_capacity; o++)
        check_claim(b, c, o);
}

/* ---- leader epochs ---- */

static void check_ends(const struct history *b, int32_t earlier, int32_t later)
{
    const struct epoch_offsets *e = &b->epochs[earlier], *l = &b->epochs[later];

    SIM_CHECK(
        !l->end || e->committed < l->end,
        "%s-%d: %lld had committed in epoch %d, and the leader of epoch %d said that the log ends at %lld",
        b->topic, b->partition, (long long)e->committed - 1, earlier, later, (long long)l->end - 1);
}

void history_high_watermark_seen(struct history *b, int32_t leader_epoch, int64_t high_watermark)
{
    SIM_CHECK(leader_epoch >= 0 && leader_epoch < LEADER_EPOCHS_MAX, "leader epoch %d", leader_epoch);
    if (high_watermark <= b->epochs[leader_epoch].committed)
        return;
    b->epochs[leader_epoch].committed = high_watermark;
    for (int32_t later = leader_epoch + 1; later < LEADER_EPOCHS_MAX; later++)
        check_ends(b, leader_epoch, later);
}

void history_log_end_seen(struct history *b, int32_t leader_epoch, int64_t end)
{
    struct epoch_offsets *session_position = &b->epochs[leader_epoch];

    SIM_CHECK(end >= session_position->committed,
              "%s-%d: the high watermark of epoch %d was %lld, now it is %lld", b->topic, b->partition,
              leader_epoch, (long long)session_position->committed, (long long)end);
    if (!session_position->end || end + 1 < session_position->end)
        session_position->end = end + 1;
    for (int32_t earlier = 0; earlier < leader_epoch; earlier++)
        check_ends(b, earlier, leader_epoch);
    history_high_watermark_seen(b, leader_epoch, end);
}

/* ---- the disk ---- */

struct reading {
    struct history *b;
    struct sim *s;
    int node;
    char dir[64];
    struct heap *heap;
    int64_t first; /* the first segment's base offset; -1: no segment yet */
    int64_t end;   /* the offset after the last valid batch; -1: nothing yet */
    bool over;     /* a torn batch was found, so the rest is ignored */
    bool *torn;
    uint8_t *on_disk; /* by offset */
};

static void check_batch(struct reading *r, const struct batch_view *v)
{
    struct record_iter it;
    struct record rec;

    record_iter_open(&it, r->heap, NULL, v, 1 << 20);
    while (record_next(&it, &rec) == E_OK) {
        history_record_seen(r->b, rec.offset, history_number_of(r->b, &rec), NOT_PROMISED);
        history_timestamp_seen(r->b, rec.offset, rec.timestamp);
        r->on_disk[rec.offset] = 1;
    }
    record_iter_close(&it);
}

static void check_segment(struct reading *r, const char *path, int64_t size)
{
    uint8_t *p = calloc(1, (size_t)size + 1);
    struct slice rest = slice_of(p, (size_t)size);
    struct batch_view v;
    size_t got;

    SIM_CHECK(sim_file_read(r->s, r->node, path, 0, p, (size_t)size, &got) == E_OK, "%s is unreadable", path);
    while (!r->over && rest.len > 0) {
        struct batch_view ahead = {.base_offset = -1};
        if (batch_view(rest, &ahead) != E_OK || !batch_crc_ok(&ahead) ||
            (r->end >= 0 && ahead.base_offset != r->end)) {
            sim_note(r->s, "torn at %lld of %lld in %s: found offset %lld, expected %lld",
                     (long long)(size - (int64_t)rest.len), (long long)size, path,
                     (long long)ahead.base_offset, (long long)r->end);
            r->over = true;
            *r->torn = true;
            break;
        }
        SIM_CHECK(batch_next(&rest, &v) == E_OK && v.last_offset < OFFSETS_MAX, "%s", path);
        check_batch(r, &v);
        r->end = v.last_offset + 1;
    }
    free(p);
}

static void found(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct reading *r = arg;
    size_t len = strlen(path);

    if (is_dir || len < 24 || strcmp(path + len - 4, ".log") != 0)
        return;
    if (r->first < 0) /* even an empty segment marks the log's start */
        r->first = r->end = strtoll(path + len - 24, NULL, 10);
    check_segment(r, path, size);
}

static void lost(struct history *b, int64_t offset, bool power)
{
    enum promise least = power ? PROMISED_DURABLE : PROMISED;

    SIM_CHECK(b->kept[offset] < least,
              "%s-%d: offset %lld (number %u) was %s and is lost in a crash of the %s", b->topic,
              b->partition, (long long)offset, b->at[offset], power ? "durable" : "promised",
              power ? "power" : "process");
    b->where[b->at[offset]] = 0;
    b->at[offset] = 0;
    b->kept[offset] = 0;
    b->when[offset] = 0;
}

int64_t history_check_disk(struct history *b, struct sim *s, int node, int n_dirs, bool power, bool *torn)
{
    struct reading r = {.b = b, .s = s, .node = node, .first = -1, .end = -1, .torn = torn};

    *torn = false;
    b->n_claims = 0; /* unacknowledged offsets may hold other records now */
    r.heap = heap_new(false);
    r.on_disk = calloc(1, OFFSETS_MAX);
    for (int i = 0; i < n_dirs; i++) {
        snprintf(r.dir, sizeof(r.dir), "/data/%d/%s-%d", i, b->topic, b->partition);
        if (stored_dir_names_topic(s, node, r.dir))
            sim_files(s, node, r.dir, found, &r);
    }
    for (int64_t o = 0; o < b->offsets_capacity; o++)
        if (b->at[o] && !r.on_disk[o] && !(b->trimmed && o < r.first))
            lost(b, o, power);
    b->promised_end = 0;
    for (int64_t o = 0; o < b->offsets_capacity; o++)
        if (b->kept[o] != NOT_PROMISED)
            b->promised_end = o + 1;
    if (power)
        b->power_losses++;
    free(r.on_disk);
    heap_drop(r.heap);
    return max(r.end, 0);
}
