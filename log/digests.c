#include "log/digests.h"
#include "base/check.h"
#include "log/log_internal.h"
#include "proto/bigend.h"

uint32_t batch_digest(const struct batch_view *header)
{
    uint8_t uncovered[12];

    put_be64(uncovered, (uint64_t)header->base_offset);
    put_be32(uncovered + 8, (uint32_t)header->leader_epoch);
    return crc32c(header->crc, uncovered, sizeof(uncovered));
}

void digests_add(struct bytes *digests, const struct batch_view *header)
{
    put_be32(bytes_more(digests, DIGEST_BYTES), batch_digest(header));
}

struct slice digests_confirm(struct slice digests, struct slice records)
{
    struct slice confirmed = slice_of(records.p, 0);
    struct batch_view v;

    for (size_t at = 0; at + DIGEST_BYTES <= digests.len && !batch_next(&records, &v); at += DIGEST_BYTES) {
        if (batch_digest(&v) != get_be32(digests.p + at))
            break;
        confirmed.len += v.len;
    }
    return confirmed;
}

/* ---- what a log remembers ---- */

static int count_batches_below(const struct log *log, int64_t offset)
{
    int low = 0, high = log->digests.n;

    while (low < high) {
        const int middle = (low + high) / 2;

        if (log->digests.v[middle].offsets.end <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static const struct remembered_batch *find_remembered(const struct log *log, int64_t offset)
{
    const int i = count_batches_below(log, offset);

    return i < log->digests.n && log->digests.v[i].offsets.first <= offset ? &log->digests.v[i] : NULL;
}

bool log_has_room_for_digest(const struct log *log)
{
    return log->digests.n < DIGESTS_MAX && log->env->digests_capacity < LOOP_DIGESTS_MAX;
}

void log_remember_digest(struct log *log, const struct batch_view *appended)
{
    ASSERT(log->digests.n == 0 || log->digests.v[log->digests.n - 1].offsets.end <= appended->base_offset);
    log->env->digests_capacity -= log->digests.capacity;
    *vector_add(log->env->heap, &log->digests) = (struct remembered_batch){
        {appended->base_offset, appended->last_offset + 1}, (uint32_t)appended->len, batch_digest(appended)};
    log->env->digests_capacity += log->digests.capacity;
}

void log_forget_digests(struct log *log, struct offset_range offsets)
{
    const int first = count_batches_below(log, offsets.first),
              n = count_batches_below(log, offsets.end) - first;

    if (n == log->digests.n) {
        log->env->digests_capacity -= log->digests.capacity;
        vector_drop(log->env->heap, &log->digests);
    } else if (n > 0) {
        vector_remove(&log->digests, first, n);
    }
}

bool log_remembers_digest(const struct log *log, int64_t offset)
{
    return find_remembered(log, offset);
}

bool log_contradicts_header(const struct log *log, const struct batch_view *header)
{
    const struct remembered_batch *b = find_remembered(log, header->base_offset);

    return b && (b->digest != batch_digest(header) || b->len != header->len);
}

int64_t log_list_digests(const struct log *log, int64_t offset, int64_t max_len, struct bytes *digests)
{
    int64_t len = 0;

    for (int i = count_batches_below(log, offset); i < log->digests.n; i++) {
        const struct remembered_batch *b = &log->digests.v[i];

        if (b->offsets.first > offset || len + b->len > max_len)
            break;
        put_be32(bytes_more(digests, DIGEST_BYTES), b->digest);
        offset = b->offsets.end;
        len += b->len;
    }
    return len;
}
