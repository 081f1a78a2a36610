/* Finds the copies of records on the disks, also behind damage. */
#include "ledger_internal.h"
#include "log/manifest_file.h"
#include "proto/schema/Fetch.h"
#include <stdlib.h>

static uint64_t hash_of(struct slice bytes)
{
    return bytes.p ? sim_hash(bytes) : 0;
}

static struct entry **bucket_of(struct account *a, int64_t offset)
{
    return &a->buckets[(uint64_t)offset % BUCKETS];
}

/* True if a leader has written such a record into this partition, at whatever offset and epoch. */
static bool has_original(const struct account *a, uint64_t value, int64_t timestamp)
{
    for (int i = 0; i < a->entries.n; i++)
        if (!a->entries.v[i]->forged_on && a->entries.v[i]->value == value &&
            a->entries.v[i]->timestamp == timestamp)
            return true;
    return false;
}

void ledger_see_batch(struct ledger *l, struct account *a, const struct batch_view *v, uint32_t forged_on)
{
    struct record_iter it;
    struct record r;

    record_iter_open(&it, NULL, NULL, v, v->len);
    while (record_next(&it, &r) == E_OK) {
        struct entry **bucket = bucket_of(a, r.offset), *e = *bucket;
        uint64_t value = hash_of(r.value);

        while (e && (e->offset != r.offset || e->epoch != v->leader_epoch || e->value != value ||
                     e->timestamp != r.timestamp))
            e = e->next;
        if (!e) {
            e = arena_alloc(&l->arena, sizeof(*e));
            *e = (struct entry){.next = *bucket,
                                .offset = r.offset,
                                .timestamp = r.timestamp,
                                .epoch = v->leader_epoch,
                                .key = hash_of(r.key),
                                .value = value,
                                .forged_on = forged_on,
                                .is_misdirected = forged_on && !has_original(a, value, r.timestamp),
                                .is_marker = v->attributes & BATCH_CONTROL,
                                .follows_coordinator_loss = has_coordinator_loss(l)};
            *vector_add(l->heap, &a->entries) = *bucket = e;
        }
        if (e->forged_on)
            e->forged_on |= forged_on;
        e->seen = l->pass;
    }
    record_iter_close(&it);
}

bool ledger_is_smuggled(const struct batch_view *v)
{
    struct record_iter it;
    struct record r;
    bool is;

    record_iter_open(&it, NULL, NULL, v, v->len);
    is = record_next(&it, &r) == E_OK && slice_eq(r.key, SLICE(SMUGGLED_KEY));
    record_iter_close(&it);
    return is;
}

/* As a client decides it: a transaction that the response lists lasts until its producer's next marker. */
bool ledger_is_listed_as_aborted(const struct FetchResponse_PartitionData *p, const struct batch_view *batch)
{
    struct slice before = slice_of(p->records.p, (size_t)(batch->p - p->records.p));
    int64_t marker = -1;
    struct batch_view v;

    while (batch_next(&before, &v) == E_OK)
        if (v.attributes & BATCH_CONTROL && v.producer_id == batch->producer_id)
            marker = v.base_offset;
    for (int i = 0; i < p->aborted_transactions.n; i++)
        if (p->aborted_transactions.v[i].producer_id == batch->producer_id &&
            p->aborted_transactions.v[i].first_offset > marker &&
            p->aborted_transactions.v[i].first_offset <= batch->last_offset)
            return true;
    return false;
}

/* The pass has just seen a file of these nodes with the offsets from `first` to `last`. */
static void note_misdirected_neighbours(const struct ledger *l, struct account *a, uint32_t nodes,
                                        int64_t first, int64_t last)
{
    bool has_misdirected = false;

    for (int i = 0; i < a->entries.n; i++) {
        const struct entry *e = a->entries.v[i];

        has_misdirected |= e->is_misdirected && e->seen == l->pass && e->offset >= first && e->offset <= last;
    }
    for (int i = 0; i < a->entries.n; i++) {
        struct entry *e = a->entries.v[i];

        if (e->offset >= first && e->offset <= last)
            e->beside_misdirected =
                has_misdirected ? e->beside_misdirected | nodes : e->beside_misdirected & ~nodes;
    }
}

static void see_file(struct ledger *l, struct account *a, int node, const char *path, int64_t end,
                     uint32_t forged_on)
{
    struct slice rest = stored_file_read(l->s, &l->scratch, node, path);
    int64_t first = INT64_MAX, last = -1;
    struct batch_view v;

    while (find_next_batch(&rest, &v))
        if (v.base_offset < end && !ledger_is_smuggled(&v)) {
            ledger_see_batch(l, a, &v, forged_on);
            first = min(first, v.base_offset);
            last = max(last, v.last_offset);
        }
    if (forged_on)
        note_misdirected_neighbours(l, a, forged_on, first, last);
}

bool ledger_is_segment(const char *path)
{
    return (path_ends_with(path, ".log") || path_ends_with(path, ".log.swap") ||
            path_ends_with(path, ".log.cleaned")) &&
           !strstr(path, "-delete/") && !strstr(path, "-stray/");
}

/* Returns where the next segment of that file's folder begins. */
static int64_t find_next_base(const struct stored_files *files, int i)
{
    const char *path = files->v[i].path;
    const size_t name_at = (size_t)(strrchr(path, '/') + 1 - path);

    while (++i < files->n && strncmp(files->v[i].path, path, name_at) == 0)
        if (path_ends_with(path, ".log") && path_ends_with(files->v[i].path, ".log"))
            return atoll(files->v[i].path + name_at);
    return INT64_MAX;
}

/* Compaction merges segments, so a file may reach beyond the next one. That is no part of the log if the manifest names the next one too. */
static bool ends_at_next_segment(struct ledger *l, int node, const struct stored_files *files, int i)
{
    const char *path = files->v[i].path;
    const size_t name_at = (size_t)(strrchr(path, '/') + 1 - path);
    const int64_t next = find_next_base(files, i);
    int n_manifests = 0;
    bool names_next = false;
    struct manifest m;

    while (next < INT64_MAX && ++i < files->n && strncmp(files->v[i].path, path, name_at) == 0) {
        if (manifest_parse_name(files->v[i].path + name_at) == 0)
            continue;
        n_manifests++;
        names_next = manifest_decode(l->scratch.heap,
                                     stored_file_read(l->s, &l->scratch, node, files->v[i].path), &m) &&
                     manifest_find_row(&m, next);
        manifest_drop(&m);
    }
    return n_manifests == 1 && names_next;
}

/* True for a segment of a log that was never synced, and whose topic id a power cut has taken. */
static bool is_of_unknown_topic(struct ledger *l, int node, const char *segment)
{
    const char *dir = arena_str(&l->scratch, slice_of(segment, (size_t)(strrchr(segment, '/') - segment)));

    return is_intact(l, node) && !stored_dir_names_topic(l->s, node, dir) &&
           stored_files_list(l->s, &l->scratch, node, dir, MANIFEST_PREFIX).n == 0;
}

/* True for a .log.swap file whose old segment is still there. A power cut may remove that file, and the log is as whole as before. */
static bool is_swap_beside_old_segment(const struct stored_files *files, const char *path)
{
    if (!path_ends_with(path, ".log.swap"))
        return false;

    const size_t old_len = strlen(path) - strlen(".swap");
    for (int i = 0; i < files->n; i++)
        if (strlen(files->v[i].path) == old_len && strncmp(files->v[i].path, path, old_len) == 0)
            return true;
    return false;
}

/* Call it after the node's other files. A copy from a less compacted replica brings records that the node's log no longer has. */
static void see_unfinished_file(struct ledger *l, struct account *a, int node, const char *path,
                                uint32_t forged_on)
{
    const int n_known = a->entries.n;
    bool *was_seen = arena_alloc(&l->scratch, (size_t)n_known + 1);

    for (int i = 0; i < n_known; i++)
        was_seen[i] = a->entries.v[i]->seen == l->pass;
    see_file(l, a, node, path, INT64_MAX, forged_on);
    for (int i = 0; !forged_on && i < n_known; i++)
        if (!was_seen[i] && a->entries.v[i]->seen == l->pass)
            a->entries.v[i]->outside_log_on |= NODE_BIT(node);
}

void ledger_see_replica(struct ledger *l, struct account *a, int node, bool after_fault)
{
    struct stored_files files;
    const char *copy_dir = NULL; /* the log directory to which it moves */
    const uint32_t forged_on = after_fault ? NODE_BIT(node) : 0;
    VECTOR(const char *) unfinished = {0};
    int folders = 0;

    arena_reset(&l->scratch);
    files = stored_files_list(l->s, &l->scratch, node, DISKS_ROOT, a->partition->folder);
    l->pass++;
    for (int i = 0; after_fault && i < a->entries.n; i++)
        a->entries.v[i]->hidden_on &= ~NODE_BIT(node);
    for (int i = 0; i < files.n; i++) {
        const char *path = files.v[i].path;

        folders += path_ends_with(path, a->partition->folder);
        if (path_ends_with(path, "-future"))
            copy_dir = arena_str(&l->scratch, slice_of(path, (size_t)(strrchr(path, '/') - path)));
    }
    a->replicas[node].has_two_logs = folders > 1 && copy_dir;
    for (int i = 0; i < files.n; i++) {
        const char *path = files.v[i].path;

        /* An unfinished copy counts only while it takes the place of the original. */
        if (strstr(path, "-future/") && (folders > 0 || !is_intact(l, node)))
            continue;
        if (folders > 1 && copy_dir && path_is_within(path, copy_dir))
            continue;
        if (ledger_is_segment(path) && is_of_unknown_topic(l, node, path))
            continue;
        /* What a fault has left in an older segment is no copy. */
        const bool may_have_strays = !is_intact(l, node) && (!a->partition->name.compacted ||
                                                             ends_at_next_segment(l, node, &files, i));

        if (path_ends_with(path, ".cleaned")) {
            if (ledger_is_segment(path) && is_intact(l, node))
                *vector_add(&l->scratch, &unfinished) = path;
        } else if (ledger_is_segment(path) && is_intact(l, node) &&
                   is_swap_beside_old_segment(&files, path)) {
            *vector_add(&l->scratch, &unfinished) = path;
        } else if (ledger_is_segment(path)) {
            see_file(l, a, node, path, may_have_strays ? find_next_base(&files, i) : INT64_MAX, forged_on);
        }
        if (after_fault && !is_intact(l, node) && path_ends_with(path, ".log"))
            ledger_see_evidence(l, a, node, path, find_next_base(&files, i));
    }
    for (int i = 0; !after_fault && i < a->entries.n; i++)
        a->entries.v[i]->outside_log_on &= ~NODE_BIT(node);
    for (int i = 0; i < unfinished.n; i++)
        see_unfinished_file(l, a, node, unfinished.v[i], forged_on);
}

bool ledger_is_in_copy(struct ledger *l, struct account *a, const struct entry *e, int node, const char *part)
{
    struct stored_files files;

    if (e->seen == l->pass)
        return true;
    files = stored_files_list(l->s, &l->scratch, node, DISKS_ROOT, part);
    for (int i = 0; i < files.n; i++)
        if (strstr(files.v[i].path, a->partition->folder + 1) && path_ends_with(files.v[i].path, ".log"))
            see_file(l, a, node, files.v[i].path, INT64_MAX, NODE_BIT(node));
    return e->seen == l->pass;
}

/* Of the replica's files whose names begin with `prefix`. 0: there is none. */
static uint64_t hash_files(struct ledger *l, const struct account *a, int node, const char *prefix)
{
    const char *part = arena_printf(&l->scratch, "%s/%s", a->partition->folder, prefix);
    const struct stored_files files = stored_files_list(l->s, &l->scratch, node, DISKS_ROOT, part);
    uint64_t hash = 0;

    for (int i = 0; i < files.n; i++)
        hash += hash_of(stored_file_read(l->s, &l->scratch, node, files.v[i].path));
    return hash;
}

void ledger_see_topic_ids(struct ledger *l, struct account *a, int node, bool after_damage)
{
    struct replica *r = &a->replicas[node];
    const uint64_t id = hash_files(l, a, node, "partition.metadata");
    const uint64_t manifest = hash_files(l, a, node, "weir-manifest.");

    if (is_intact(l, node))
        r->has_lost_id = r->has_lost_manifest = false;
    r->has_lost_id |= after_damage && id != r->id_hash;
    r->has_lost_manifest |= after_damage && (manifest != r->manifest_hash || manifest == 0);
    r->id_hash = id;
    r->manifest_hash = manifest;
}

/* Returns the offset below which the node has deleted its segments. */
static int64_t find_deleted_end(struct ledger *l, const struct account *a, int node)
{
    const struct replica_files r = replica_files_read(l->s, &l->scratch, node, &a->partition->name);

    return r.segments.n > 0 ? min(r.segments.v[0].base, r.log_start) : 0;
}

/* Returns the offset at which the replica's unbroken run of batches ends, after ledger_see_replica(). */
static int64_t find_tear(struct ledger *l, struct account *a, int node)
{
    int64_t tear = INT64_MAX, deleted_end = a->partition->name.trimmed ? -1 : 0;

    for (int i = 0; i < a->entries.n; i++) {
        struct entry *e = a->entries.v[i];

        for (struct entry *same = *bucket_of(a, e->offset); same && e->torn & NODE_BIT(node);
             same = same->next)
            if (same->offset == e->offset && same->seen == l->pass && (!same->forged_on || e->forged_on))
                e->torn &= ~NODE_BIT(node);
        if (e->torn & NODE_BIT(node) && deleted_end < 0)
            deleted_end = find_deleted_end(l, a, node);
        if (e->offset < deleted_end)
            e->torn &= ~NODE_BIT(node);
        if (e->torn & NODE_BIT(node))
            tear = min(tear, e->offset);
    }
    return tear;
}

struct losses ledger_update_holders(struct ledger *l, struct account *a, int node, bool after_fault)
{
    struct losses lost = {.first = INT64_MAX};
    int64_t tear = find_tear(l, a, node);

    for (int i = 0; i < a->entries.n; i++) {
        struct entry *e = a->entries.v[i];

        if (e->seen == l->pass && e->offset < tear) {
            e->holders |= NODE_BIT(node);
            continue;
        }
        if (e->keepers & NODE_BIT(node)) {
            *vector_add(&l->scratch, &lost) = e;
            lost.first = min(lost.first, e->offset);
            lost.last = max(lost.last, e->offset);
        }
        if (after_fault)
            e->destroyed_on |= e->holders & NODE_BIT(node);
        e->holders &= ~NODE_BIT(node);
        e->keepers &= ~NODE_BIT(node);
    }
    return lost;
}

struct entry *ledger_find_record(struct account *a, const struct record *r)
{
    struct entry *e = *bucket_of(a, r->offset);

    while (e && (e->offset != r->offset || e->value != hash_of(r->value) || e->forged_on))
        e = e->next;
    return e;
}

bool ledger_has_unseen_offset(const struct ledger *l, struct account *a, int64_t first, int64_t last)
{
    int64_t last_seen = -1;

    for (int i = 0; i < a->entries.n; i++) {
        const struct entry *e = a->entries.v[i];

        if (e->holders & ~bad_disks_nodes(l->disks))
            first = max(first, e->offset + 1);
        else if (!e->forged_on)
            last_seen = max(last_seen, e->offset);
    }
    for (int64_t offset = first; offset <= min(last, last_seen); offset++) {
        const struct entry *e = *bucket_of(a, offset);

        while (e && e->offset != offset)
            e = e->next;
        if (!e)
            return true;
    }
    return false;
}
