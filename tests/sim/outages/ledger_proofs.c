/* Exception 4: what a bad disk still has that leads to a batch, or could confirm it. */
#include "ledger_internal.h"
#include "log/manifest_file.h"
#include "proto/bigend.h"
#include <stdlib.h>

struct evidence {
    struct ledger *ledger;
    const struct viewed_partition *partition;
    int64_t base;
    struct slice file, index;
    VECTOR(struct manifest_row) rows; /* of this segment, from each valid manifest and checkpoint */
};

static void add_row(struct evidence *ev, const struct manifest_segment *s)
{
    if (s->row.base == ev->base && !s->unscanned)
        *vector_add(&ev->ledger->scratch, &ev->rows) = s->row;
}

static void add_tip(void *arg, struct uuid topic_id, int32_t index, const struct manifest_tip *tip)
{
    struct evidence *ev = arg;

    if (uuid_eq(topic_id, ev->partition->topic_id) && index == ev->partition->name.index)
        add_row(ev, &tip->active);
}

static void read_rows(struct evidence *ev, int node, const char *path)
{
    struct ledger *l = ev->ledger;
    const char *folder = arena_str(&l->scratch, slice_of(path, (size_t)(strrchr(path, '/') - path)));
    const char *tips =
        arena_printf(&l->scratch, "%.*s/" MANIFEST_CHECKPOINT, (int)(strrchr(folder, '/') - folder), folder);
    const struct stored_files files = stored_files_list(l->s, &l->scratch, node, folder, MANIFEST_PREFIX);

    (void)manifest_checkpoint_decode(stored_file_read(l->s, &l->scratch, node, tips), add_tip, ev);
    for (int i = 0; i < files.n; i++) {
        struct manifest m;

        if (manifest_decode(l->heap, stored_file_read(l->s, &l->scratch, node, files.v[i].path), &m) &&
            uuid_eq(m.topic_id, ev->partition->topic_id) && m.partition == ev->partition->name.index) {
            add_row(ev, &m.tip.active);
            for (int k = 0; k < m.closed.n; k++)
                add_row(ev, &m.closed.v[k]);
        }
        manifest_drop(&m);
    }
}

static bool is_last_of(const struct manifest_row *row, const struct batch_view *v)
{
    return v->last_offset + 1 == row->end && v->len == row->last_len && v->crc == row->last_crc;
}

/* True if a row or the index points to the batch. */
static bool is_pointed_to(const struct evidence *ev, const struct batch_view *v)
{
    enum { ROW_BYTES = 8 };
    const int64_t at = v->p - ev->file.p;

    for (int i = 0; i < ev->rows.n; i++)
        if (is_last_of(&ev->rows.v[i], v) ||
            (ev->rows.v[i].size == at && ev->rows.v[i].end == v->base_offset))
            return true;
    for (size_t row = 0; row + ROW_BYTES <= ev->index.len; row += ROW_BYTES)
        if (ev->base + get_be32(ev->index.p + row) == v->last_offset && get_be32(ev->index.p + row + 4) == at)
            return true;
    return false;
}

static bool do_lengths_lead(struct slice file, int64_t from, int64_t to)
{
    enum { LENGTH_AT = 8 };

    while (from < to && get_be32(file.p + from + LENGTH_AT) > 0)
        from += BATCH_PREFIX + (int64_t)get_be32(file.p + from + LENGTH_AT);
    return from == to;
}

/* Returns the fewest offsets that share a checksum with the batch. Empty: none covers it. */
static struct offset_range find_checksum(const struct evidence *ev, const struct batch_view *v)
{
    struct offset_range fewest = {0};

    for (int i = 0; i < ev->rows.n; i++) {
        const struct manifest_row *row = &ev->rows.v[i];

        if (is_last_of(row, v))
            return (struct offset_range){v->base_offset, row->end};
        if (row->end > v->last_offset && (range_is_empty(fewest) || row->end < fewest.end))
            fewest = (struct offset_range){row->base, row->end};
    }
    return fewest;
}

void ledger_see_evidence(struct ledger *l, struct account *a, int node, const char *path, int64_t end)
{
    const char *index_path = arena_printf(&l->scratch, "%.*s.index", (int)(strrchr(path, '.') - path), path);
    struct evidence ev = {.ledger = l,
                          .partition = a->partition,
                          .base = atoll(strrchr(path, '/') + 1),
                          .file = stored_file_read(l->s, &l->scratch, node, path),
                          .index = stored_file_read(l->s, &l->scratch, node, index_path)};
    int64_t reached = 0; /* the position of the last batch that needs no search */
    struct batch_view v;

    read_rows(&ev, node, path);
    for (struct slice rest = ev.file; find_next_batch(&rest, &v);) {
        const int64_t at = v.p - ev.file.p;

        if (ledger_is_smuggled(&v))
            continue;
        if (do_lengths_lead(ev.file, reached, at) || is_pointed_to(&ev, &v))
            reached = at;
        for (int64_t offset = max(v.base_offset, ev.base); offset <= min(v.last_offset, end - 1); offset++)
            for (struct entry *e = a->buckets[offset % BUCKETS]; e; e = e->next)
                if (e->offset == offset) {
                    e->hidden_on |= reached == at ? 0 : NODE_BIT(node);
                    e->checksummed = find_checksum(&ev, &v);
                }
    }
}

static bool is_lost(const struct entry *e)
{
    return e->destroyed_on && !e->forged_on && !e->keepers;
}

bool ledger_can_confirm(const struct account *a, const struct entry *e)
{
    for (int i = 0; i < a->entries.n; i++) {
        const struct entry *other = a->entries.v[i];

        if (is_lost(other) && other->destroyed_on & (e->holders | e->hidden_on) &&
            other->offset >= e->checksummed.first && other->offset < e->checksummed.end)
            return false;
    }
    return !range_is_empty(e->checksummed);
}

bool ledger_is_beyond_proof(const struct account *a, const struct entry *e, uint32_t bad_nodes)
{
    if (e->keepers & ~bad_nodes)
        return false;
    for (int i = 0; i < a->entries.n; i++) {
        const struct entry *displaced = a->entries.v[i];

        if (is_lost(displaced) &&
            displaced->destroyed_on & displaced->beside_misdirected & e->beside_misdirected & bad_nodes)
            return true;
    }
    return e->hidden_on & bad_nodes && !ledger_can_confirm(a, e);
}
