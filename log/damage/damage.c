#include "log/damage/damage.h"
#include "base/check.h"
#include "log/log_internal.h"
#include "proto/bigend.h"

enum { READ_BYTES = 65536 };

const struct damage *damage_at_position(const struct segment *s, int64_t at)
{
    const struct damage *d = s->damage;

    while (d && d->at != at)
        d = d->next;
    return d;
}

const struct damage *damage_with_offset(const struct segment *s, int64_t offset)
{
    const struct damage *d = s->damage;

    while (d && (offset < d->first || offset > d->last))
        d = d->next;
    return d;
}

int64_t damage_next(const struct segment *s, int64_t at)
{
    int64_t first = s->size;

    for (const struct damage *d = s->damage; d; d = d->next)
        if (d->at > at && d->at < first)
            first = d->at;
    return first;
}

void damage_forget(struct segment *s)
{
    while (s->damage) {
        struct damage *d = s->damage;

        s->damage = d->next;
        heap_free(s->log->env->heap, d);
    }
}

void damage_learn_from(struct segment *s, const struct segment *copy)
{
    for (const struct damage *known = copy->damage; known; known = known->next) {
        struct damage *d;

        if (damage_at_position(s, known->at))
            continue;
        d = heap_alloc(s->log->env->heap, sizeof *d);
        *d = *known;
        d->next = s->damage;
        s->damage = d;
    }
}

/* Reads in pieces, because a damaged length may be a gigabyte. */
enum err segment_batch_check_crc(const struct segment_walk *w, int64_t at, const struct batch_view *v,
                                 bool *whole)
{
    int64_t end = at + (int64_t)v->len;
    uint8_t *buf = heap_alloc(w->s->log->env->heap, READ_BYTES);
    uint32_t crc = 0;
    size_t got = 1;
    enum err err = cold_check_scan(w->s, (int64_t)v->len);

    for (at += BATCH_CRC_FROM; at < end && got > 0 && !err; at += (int64_t)got) {
        err = cold_read(w->s, SEGMENT_LOG, w->file, at, buf,
                        end - at < READ_BYTES ? (size_t)(end - at) : READ_BYTES, &got);
        if (!err)
            crc = crc32c(crc, buf, got);
    }
    heap_free(w->s->log->env->heap, buf);
    *whole = !err && at == end && crc == v->crc;
    return err;
}

/* True if these bytes could be the header of a later batch of this segment. */
static bool is_plausible_later_header(const struct segment_walk *w, struct slice bytes, int64_t at,
                                      struct batch_view *v)
{
    return bytes.len >= BATCH_HEAD && bytes.p[BATCH_MAGIC_AT] == 2 && !batch_head(bytes, v) &&
           v->base_offset >= w->next && v->last_offset < w->end && (int64_t)v->len <= w->s->size - at;
}

static enum err peek_header(const struct segment_walk *w, int64_t at, struct batch_view *v, bool *exists)
{
    uint8_t head[BATCH_HEAD];
    size_t got = 0;
    enum err err =
        at < w->s->size ? cold_read(w->s, SEGMENT_LOG, w->file, at, head, sizeof(head), &got) : E_OK;

    *exists = !err && !batch_head(slice_of(head, got), v);
    return err;
}

/* True if the offset of `v`, which no CRC covers, may be damaged too: it leaves no offsets for the damaged bytes before it, or it doesn't
 * continue the header of the damaged batch. `damaged` is NULL unless that batch ends where `v` begins. */
static bool is_offset_suspect(const struct segment_walk *w, const struct batch_view *damaged,
                              const struct batch_view *v)
{
    if (v->base_offset == w->next)
        return true;
    return damaged && (w->s->log->config->cleanup_compact ? v->base_offset <= damaged->last_offset
                                                          : v->base_offset != damaged->last_offset + 1);
}

/* True if the batch after `v`, which begins at offset `following`, puts `v` at another offset. Either they overlap, or the log isn't
 * compacted and a single bit makes the gap between them. */
static bool is_offset_contradicted(const struct segment_walk *w, const struct batch_view *v,
                                   int64_t following)
{
    int64_t implied;

    if (following <= w->next + v->last_offset_delta)
        return false; /* it is unknown, or wrong itself */
    implied = following - v->last_offset_delta - 1;
    return implied < v->base_offset || (!w->s->log->config->cleanup_compact &&
                                        __builtin_popcountll((uint64_t)(implied ^ v->base_offset)) == 1);
}

/* Clears *valid if the neighbours of `v`, which is at position `at`, leave its offset in doubt. */
static enum err confirm_offset(const struct segment_walk *w, int64_t at, const struct batch_view *v,
                               bool *valid)
{
    const int64_t end = at + (int64_t)v->len;
    struct batch_view before, after;
    bool has_before, has_after;
    int64_t following;
    enum err err = peek_header(w, w->at, &before, &has_before);

    if (err || (err = peek_header(w, end, &after, &has_after)))
        return err;
    has_before = has_before && w->at + (int64_t)before.len == at;
    following = has_after ? after.base_offset : w->next_base;
    if (is_offset_suspect(w, has_before ? &before : NULL, v))
        *valid = following == v->last_offset + 1 || (!has_after && w->next_base < 0);
    else if (!has_before && (has_after || end == w->s->size))
        *valid = !is_offset_contradicted(w, v, following);
    return E_OK;
}

/* Searches for the first valid batch after w->at. If there is none, *at is the segment's size. */
static enum err find_valid_batch(const struct segment_walk *w, int64_t *at, struct batch_view *v, bool *found)
{
    uint8_t *buf = heap_alloc(w->s->log->env->heap, READ_BYTES);
    size_t got = READ_BYTES;
    enum err err = E_OK;

    *found = false;
    for (int64_t from = w->at + 1; !err && !*found && got == READ_BYTES;
         from += READ_BYTES - BATCH_HEAD + 1) {
        err = cold_check_scan(w->s, from - w->at);
        if (!err)
            err = cold_read(w->s, SEGMENT_LOG, w->file, from, buf, READ_BYTES, &got);
        for (size_t i = 0; !err && !*found && i + BATCH_HEAD <= got; i++) {
            *at = from + (int64_t)i;
            if (is_plausible_later_header(w, slice_of(buf + i, got - i), *at, v))
                err = segment_batch_check_crc(w, *at, v, found);
            if (!err && *found)
                err = confirm_offset(w, *at, v, found);
        }
    }
    heap_free(w->s->log->env->heap, buf);
    if (!*found)
        *at = w->s->size;
    return err;
}

/* Counts the offsets of the damaged batches at the end of a log, as far as their headers can be believed: the count of records agrees with the
 * last offset delta. A header follows if the length fits. */
static enum err count_tail_offsets(const struct segment_walk *w, int64_t *n)
{
    enum { LENGTH_AT = 8, DELTA_AT = 23, COUNT_AT = 57 };
    uint8_t head[BATCH_HEAD];
    size_t got;

    *n = 0;
    for (int64_t at = w->at; at + BATCH_HEAD <= w->s->size;
         at += BATCH_PREFIX + (int64_t)get_be32(head + LENGTH_AT)) {
        enum err err = file_read(w->file, at, head, sizeof(head), &got);
        int64_t count = got == sizeof(head) ? get_be32(head + COUNT_AT) : 0;

        if (err)
            return err;
        if (count == 0 || count != get_be32(head + DELTA_AT) + (int64_t)1 || w->next + *n + count > w->end) {
            ++*n; /* this batch had at least one */
            break;
        }
        *n += count;
        if (get_be32(head + LENGTH_AT) + (int64_t)BATCH_PREFIX < BATCH_HEAD)
            break;
    }
    return E_OK;
}

/* Finds the end offset of a damaged part that extends to the end of the segment. */
static enum err find_tail_end(const struct segment_walk *w, int64_t *end)
{
    const struct log *log = w->s->log;
    int64_t known = w->next_base >= 0 ? w->next_base : log->opening->recovery_point, n = 0;
    enum err err = E_OK;

    if (w->next_base < 0 && !log->promised) {
        err = count_tail_offsets(w, &n);
        n = n > 0 ? n : 1;
    }
    *end = known > w->next + n ? known : w->next + n;
    return err;
}

static struct damage *add_part(const struct segment_walk *w, int64_t end, int64_t end_offset)
{
    struct damage *d = heap_alloc(w->s->log->env->heap, sizeof *d);

    *d = (struct damage){
        .next = w->s->damage, .at = w->at, .end = end, .first = w->next, .last = end_offset - 1};
    w->s->damage = d;
    return d;
}

void damage_add_missing_end(const struct segment_walk *w)
{
    if (damage_at_position(w->s, w->at))
        return;
    add_part(w, w->at, w->next_base);
    log_note_missing(w->s->log, (struct offset_range){w->next, w->next_base});
}

enum err damage_find(const struct segment_walk *w, const struct damage **out)
{
    struct segment *s = w->s;
    struct damage *d;
    struct batch_view v;
    int64_t end;
    bool found;
    char *path;
    enum err err;

    *out = damage_at_position(s, w->at);
    if (*out)
        return E_OK;
    err = find_valid_batch(w, &end, &v, &found);
    if (!err && !found)
        err = find_tail_end(w, &v.base_offset);
    if (err)
        return err;
    *out = d = add_part(w, end, v.base_offset);
    path = segment_path(s, SEGMENT_LOG, s->suffix);
    if (d->first > d->last)
        TRACE(s->log->env->io, log_junk, s->log->name, path, (long long)d->at, (long long)d->end);
    else if (!s->log->promised) /* nothing repairs the metadata log, so log_note_damage() has other advice */
        TRACE(s->log->env->io, log_damaged, s->log->name, path, (long long)d->at, (long long)d->end,
              (long long)d->first, (long long)d->last);
    heap_free(s->log->env->heap, path);
    log_note_damage(s->log, (struct offset_range){d->first, d->last + 1});
    return E_OK;
}
