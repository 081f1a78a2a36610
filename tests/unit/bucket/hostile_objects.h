/* Stores changed objects with valid checksums, and uses them as the product does. What a decoder accepts must keep its promises. */
#pragma once
#include "bucket/sweep/damage.h"
#include "bucket/sweep/state.h"
#include "tests/unit/bucket/sample_bucket.h"

enum hostile_kind {
    HOSTILE_INDEX,
    HOSTILE_PAGE,
    HOSTILE_CATALOG,
    HOSTILE_SNAPSHOT,
    HOSTILE_POINT,
    HOSTILE_STATE,
    HOSTILE_PARTIAL_POINT,
    HOSTILE_RECEIPT,
    HOSTILE_DAMAGE,
    HOSTILE_KINDS
};

static inline struct slice copy_of(const struct object_ref *ref)
{
    return arena_copy(&w.arena, slice_of(stored(&ref->id).p + ref->at, ref->len));
}

/* Without the header, the document's version and codec, and the seal. */
static inline struct slice fields_of(const char *key)
{
    const struct slice all = s3_server_find(w.server, key)->content;

    return arena_copy(&w.arena, slice_of(all.p + 10, all.len - 18));
}

static inline void make_originals(const struct sample *s, struct slice out[HOSTILE_KINDS])
{
    struct sweep_state state = {.candidates = {.v = (uint64_t[]){0x11, 0x22}, .n = 2}};

    history_add(&state.history, &w.arena, span_of_stamp(stamp()));
    ASSERT(!point_write(&w.call, &s->point, INT64_MAX) && !sweep_state_write(&w.call, &state));
    out[HOSTILE_INDEX] = copy_of(&s->runs[0].index);
    out[HOSTILE_PAGE] = copy_of(&s->catalog.pages.v[0].ref);
    out[HOSTILE_CATALOG] = copy_of(&s->catalog_ref);
    out[HOSTILE_SNAPSHOT] = copy_of(s->point.snapshot.v);
    out[HOSTILE_POINT] = fields_of(key_of(&s->point.id));
    out[HOSTILE_STATE] = fields_of(CLUSTER "/sweep/state");

    struct restore_point partial = s->point;
    const struct object_id receipt = point_receipt(&partial.id);
    const struct backup_damage damage = {1,
                                         {&(uint64_t){9}, 1, 1},
                                         {&partial.id, 1, 1},
                                         {&(struct lost_tier){TOPIC_ID, 0, 4}, 1, 1},
                                         SLICE("w")};
    partial.partial_why = SLICE("w");
    partial.receipt.names = (struct topic_names){{&(struct topic_name){1, 2, 1}, 1, 1}, 1};
    ASSERT(!point_write(&w.call, &partial, INT64_MAX) && !damage_write(&w.call, FOUND_BY_AUDIT, 0, &damage));
    out[HOSTILE_PARTIAL_POINT] = fields_of(key_of(&partial.id));
    out[HOSTILE_RECEIPT] = fields_of(key_of(&receipt));
    out[HOSTILE_DAMAGE] = fields_of(CLUSTER "/sweep/damage");
}

/* Returns a copy of the object with other bytes in the place of those of `ref`. */
static inline struct object_ref replace_content(struct object_ref ref, struct slice content)
{
    w.bytes.len = 0;
    bytes_add(&w.bytes, stored(&ref.id).p, ref.at);
    bytes_add(&w.bytes, content.p, content.len);
    ref.id.random++;
    s3_server_put(w.server, key_of(&ref.id), bytes_slice(&w.bytes));
    return (struct object_ref){ref.id, ref.at, (uint32_t)content.len, xxh3_64(content)};
}

static inline bool use_run(const struct run *run)
{
    struct run_index index;
    struct slice batches;
    const bool is_intact = !run_read_index(&w.call, run, &w.arena, &index) &&
                           !run_read_blocks(&w.call, index.blocks.v, index.blocks.n, &w.bytes);

    ASSERT(!is_intact || w.bytes.len == run->bytes);
    ASSERT(is_intact == !runs_read(&w.call, run, 1, &w.bytes, &batches));
    return is_intact;
}

static inline bool follow_run(void *arg, const struct run *run)
{
    int64_t *next = arg;

    ASSERT(run->first <= *next && run->end >= *next);
    *next = run->end;
    use_run(run);
    return true;
}

static inline bool use_catalog(struct tier_catalog *x)
{
    int64_t next = x->start;

    if (tier_catalog_walk(&w.call, x, x->start, follow_run, &next))
        return false;
    ASSERT(next == x->end && tier_catalog_bytes(x) >= 0);
    return true;
}

static inline void store_document(const struct object_id *id, int version, struct slice fields)
{
    w.bytes.len = 0;
    encode_header(&w.bytes, id->kind);
    document_encode(version, fields, &w.bytes);
    ASSERT(!put_sealed(&w.call, object_name(id, (char[BUCKET_NAME_MAX]){0}), &w.bytes));
}

static inline bool use_receipt(struct restore_point *point, struct slice fields)
{
    const struct object_id receipt = point_receipt(&point->id);
    struct topic_search found;
    struct runs *runs;

    store_document(&receipt, 2, fields);
    ASSERT(!point_read_receipt(&w.call, &w.arena, point));
    (void)point_read_runs(&w.call, point, NULL, 0, &w.arena, &runs);
    ASSERT(!points_find_topic(&w.call, &(struct point_ids){.v = &point->id, .n = 1}, SLICE("t"), &found) &&
           found.newest < 1);
    topic_names_settle(&point->receipt.names, 2);
    point->pages.v[0].scope = (struct page_scope){0};
    return point->receipt.summary.is_known;
}

static inline bool use_damage(struct slice fields)
{
    struct backup_damage damage;

    ASSERT(!sealed_write(&w.call, "sweep/damage", 0, fields) &&
           !damage_read(&w.call, FOUND_BY_AUDIT, 0, &w.arena, &damage));
    (void)damage_has_chain(&damage, 9);
    return damage.why.len > 0;
}

static inline bool use_point(const struct object_id *id, int version, struct slice fields)
{
    struct restore_point point;
    struct audit audit;
    struct runs *runs;

    store_document(id, version, fields);
    if (point_read(&w.call, id, &w.arena, &point) ||
        audit_point(&w.call, NULL, &point, NULL, 0, &w.arena, &audit) ||
        point_read_runs(&w.call, &point, NULL, 0, &w.arena, &runs))
        return false;
    for (int i = 0; i < point.partitions.n; i++) {
        const struct point_partition *p = &point.partitions.v[i];
        int64_t next = p->runs_from;

        for (int k = 0; k < runs[i].n; k++)
            follow_run(&next, &runs[i].v[k]);
        ASSERT(next == p->end && p->start >= 0 && p->start <= p->end &&
               point_find_partition(&point, p->topic, p->index) == p);
    }
    return true;
}

static inline bool use_state(struct slice fields)
{
    struct sweep_state state;

    ASSERT(!sealed_write(&w.call, "sweep/state", 0, fields) &&
           !sweep_state_read(&w.call, 0, &w.arena, &state));
    history_find_break(&state.history, &w.arena);
    candidates_count(&state.candidates, w.call.heap, 0x20, true);
    candidates_end_sweep(&state.candidates);
    ASSERT(state.candidates.n <= 1);
    vector_drop(w.call.heap, &state.candidates);
    return state.version != 0;
}

/* Returns true if the content was accepted. */
static inline bool use_hostile(struct sample s, enum hostile_kind kind, struct slice content)
{
    struct run_page page = s.catalog.pages.v[0];
    struct object_ref ref;
    struct image *image;

    switch (kind) {
    case HOSTILE_INDEX:
        s.runs[0].index = replace_content(s.runs[0].index, content);
        return use_run(&s.runs[0]);
    case HOSTILE_PAGE:
        page.ref = replace_content(page.ref, content);
        s.catalog.pages.v = &page;
        return use_catalog(&s.catalog);
    case HOSTILE_CATALOG:
        ref = replace_content(s.catalog_ref, content);
        return !tier_catalog_read(&w.call, &ref, &w.arena, &s.catalog) && use_catalog(&s.catalog) &&
               !tier_catalog_trim(&w.call, stamp(), &w.arena, &s.catalog, 1);
    case HOSTILE_SNAPSHOT:
        ref = replace_content(s.point.snapshot.v[0], content);
        if (bucket_snapshot_read(&w.call, &(struct snapshot_parts){{&ref, 1, 1}}, &w.free_list, &image))
            return false;
        image_unref(image, &w.free_list);
        return true;
    case HOSTILE_POINT:
        return use_point(&s.point.id, 1, content);
    case HOSTILE_PARTIAL_POINT:
        return use_point(&s.point.id, 2, content);
    case HOSTILE_RECEIPT:
        return use_receipt(&s.point, content);
    case HOSTILE_DAMAGE:
        return use_damage(content);
    default:
        return use_state(content);
    }
}
