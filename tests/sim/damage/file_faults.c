#include "file_faults.h"
#include "proto/bigend.h"
#include "tests/sim/io/disk.h"
#include "tests/sim/tally.h"
#include <stdlib.h>

enum { MISDIRECTED_MARK = '!' }; /* the first byte of the keys and values in misdirected batches */

static const char *const kind_names[] = {
#define FILE_FAULT(name) #name,
#include "file_faults.def"
#undef FILE_FAULT
};

static int64_t below(const struct file_fault *f, int64_t n)
{
    return (int64_t)sim_below(f->s, (uint64_t)n);
}

static bool is_misdirected(const struct file_fault *f)
{
    return f->kind == FILE_FAULT_misdirected_batches || f->kind == FILE_FAULT_misdirected_tail;
}

static struct stored_files list_files(const struct file_fault *f, const char *part)
{
    return stored_files_list(f->s, f->arena, f->node, DISKS_ROOT, part);
}

static struct slice read_file(const struct file_fault *f, const char *path)
{
    return stored_file_read(f->s, f->arena, f->node, path);
}

/* ---- aiming ---- */

static const char *parent_of(const struct file_fault *f, const char *path)
{
    return arena_str(f->arena, slice_of(path, (size_t)(strrchr(path, '/') - path)));
}

/* A file's type is its name without a leading number. */
static const char *type_of(const char *path)
{
    const char *name = strrchr(path, '/') + 1;

    return name + strspn(name, "0123456789");
}

static struct stored_files list_targets(const struct file_fault *f, const char *part)
{
    return f->near ? stored_files_list(f->s, f->arena, f->node, parent_of(f, f->near), part)
                   : list_files(f, part);
}

/* Each type has the same chance, however many files it has. But half of all faults go to the records. */
static const char *draw_type(const struct file_fault *f)
{
    struct stored_files all = list_targets(f, "");
    VECTOR(const char *) types = {0};

    for (int i = 0; i < all.n; i++) {
        int k = 0;

        while (k < types.n && strcmp(types.v[k], type_of(all.v[i].path)) != 0)
            k++;
        if (k == types.n && !all.v[i].is_dir)
            *vector_add(f->arena, &types) = type_of(all.v[i].path);
    }
    return types.n > 0 && below(f, 2) ? types.v[below(f, types.n)] : ".log";
}

/* Often returns the newest such file of a directory. NULL: there is none. */
static const char *draw_file(const struct file_fault *f, const char *type)
{
    struct stored_files all = list_targets(f, type);
    int n = 0, i;

    for (i = 0; i < all.n; i++)
        if (!all.v[i].is_dir && strcmp(type_of(all.v[i].path), type) == 0)
            all.v[n++] = all.v[i];
    if (n == 0)
        return NULL;
    i = (int)below(f, n);
    if (below(f, 3) < (is_misdirected(f) ? 2 : 1))
        while (i + 1 < n && path_is_within(all.v[i + 1].path, parent_of(f, all.v[i].path)))
            i++;
    return all.v[i].path;
}

/* `bytes` isn't empty. */
static int64_t draw_position(const struct file_fault *f, struct slice bytes)
{
    int64_t at = !f->aims_at_end && below(f, 4) ? below(f, (int64_t)bytes.len) : (int64_t)bytes.len - 1,
            batch = -1;
    struct batch_view v;

    for (struct slice rest = bytes; batch_next(&rest, &v) == E_OK && v.p - bytes.p <= at;)
        batch = v.p - bytes.p;
    if (batch < 0 || below(f, 3) == 0)
        return below(f, 4) ? at : at / DISK_SECTOR * DISK_SECTOR;
    switch (below(f, f->kind == FILE_FAULT_flipped_bit ? 2 : 4)) {
    case 0:
        return batch + below(f, BATCH_HEAD);
    case 1:
        return batch + 7 +
               4 * below(f, 3); /* the lowest byte of its offset, its length or its leader epoch */
    default:
        return batch;
    }
}

static bool aim_at_bytes(struct file_fault *f)
{
    struct slice bytes = read_file(f, f->first);

    if (bytes.len == 0)
        return false;
    f->from = draw_position(f, bytes);
    f->to = below(f, 3) ? 0 : draw_position(f, bytes);
    if (f->to <= f->from)
        f->to = f->from + 1 + below(f, INT64_C(1) << below(f, 14));
    if (f->kind == FILE_FAULT_flipped_bit)
        f->to = f->from + 1;
    if (f->kind == FILE_FAULT_bad_sectors) {
        f->from -= f->from % DISK_PAGE;
        f->to = divide_rounding_up(f->to, DISK_PAGE) * DISK_PAGE;
    }
    f->to = f->kind == FILE_FAULT_cut ? (int64_t)bytes.len : min(f->to, (int64_t)bytes.len);
    return true;
}

/* Hits whole batches: the one at `from`, and those that begin before `to`. */
static bool aim_at_batches(struct file_fault *f)
{
    struct slice bytes = read_file(f, f->first), rest = bytes;
    int64_t first = 0, end = 0;
    struct batch_view v;

    if (!aim_at_bytes(f))
        return false;
    for (; end < f->to && batch_next(&rest, &v) == E_OK; end += (int64_t)v.len)
        first = end <= f->from ? end : first;
    f->from = first;
    f->to = end;
    return first < end;
}

static void widen_to_disks(struct file_fault *f)
{
    while (strcmp(parent_of(f, f->first), DISKS_ROOT) != 0)
        f->first = parent_of(f, f->first);
    f->first = f->last = below(f, 2) ? f->first : DISKS_ROOT;
}

/* In the order of names, ':' follows the digits, and '~' the letters. */
static void widen(struct file_fault *f)
{
    const char *dir = parent_of(f, f->first), *type = type_of(f->first);
    const char *stem = arena_str(f->arena, slice_of(f->first, (size_t)(type - f->first)));
    int64_t choice = below(f, 9);

    if (choice < 3 &&
        type[-1] != '/') { /* the files with this number, and perhaps all older or all newer ones */
        f->first = choice == 0 ? arena_printf(f->arena, "%s/0", dir) : stem;
        f->last = choice == 1 ? arena_printf(f->arena, "%s/:", dir) : arena_printf(f->arena, "%s~", stem);
    } else if (choice == 3 || choice == 7) { /* all files of the directory, or most */
        f->spared = choice == 7 ? sim_random(f->s) : 0;
        f->first = arena_printf(f->arena, "%s/", dir);
        f->last = arena_printf(f->arena, "%s/~", dir);
    } else if (choice == 4) {
        f->first = f->last = dir;
    } else if (choice == 5 || (choice == 6 && f->kind == FILE_FAULT_put_back)) {
        widen_to_disks(f);
    }
}

static bool choose_place(struct file_fault *f)
{
    if (f->aims_at_end && sim_file_size(f->s, f->node, f->near) >= 0)
        f->first = f->last = arena_str(f->arena, SLICE(f->near));
    else
        f->first = f->last = draw_file(f, is_misdirected(f) ? ".log" : draw_type(f));
    f->from = 0;
    f->to = INT64_MAX;
    if (!f->first || (f->kind == FILE_FAULT_put_back && f->earlier->n == 0))
        return false;
    if (f->kind == FILE_FAULT_misdirected_batches)
        return aim_at_batches(f);
    if (f->kind == FILE_FAULT_new_disk)
        widen_to_disks(f);
    else if (f->kind >= FILE_FAULT_emptied)
        widen(f);
    return f->kind > FILE_FAULT_cut || aim_at_bytes(f);
}

bool file_fault_aim_at_directory(struct file_fault *f)
{
    const char *segment = draw_file(f, ".log");

    if (!segment)
        return false;
    f->first = f->last = parent_of(f, segment);
    if (f->kind == FILE_FAULT_new_disk || below(f, 4))
        widen_to_disks(f);
    return true;
}

void file_fault_aim_at_checksums(struct file_fault *f, const char *dir)
{
    f->first = arena_printf(f->arena, "%s/weir-", dir);
    f->last = arena_printf(f->arena, "%s/weir-~", dir);
    f->to = INT64_MAX;
}

bool file_fault_hits(const struct file_fault *f, const char *path)
{
    if (f->first == f->last)
        return path_is_within(path, f->first);
    return strcmp(path, f->first) >= 0 && strcmp(path, f->last) <= 0;
}

/* ---- the new content ---- */

static struct slice read_similar_file(struct file_fault *f)
{
    f->source = draw_file(f, type_of(f->first));
    return read_file(f, f->source);
}

/* Returns `len` bytes: zeros, garbage, or those of another place. */
static uint8_t *draw_bytes(struct file_fault *f, enum file_fault_kind kind, size_t len)
{
    struct slice other = kind == FILE_FAULT_misdirected_write ? read_similar_file(f) : SLICE_NULL;
    uint8_t *bytes = arena_alloc(f->arena, len);

    if (other.len > 0) {
        size_t at = (size_t)draw_position(f, other);

        memcpy(bytes, other.p + at, min(len, other.len - at));
    }
    for (size_t i = 0; kind == FILE_FAULT_garbage && i < len; i++)
        bytes[i] = (uint8_t)sim_random(f->s);
    return bytes;
}

/* Gives the batches other keys and values, and valid CRCs. */
static void make_misdirected(struct slice batches)
{
    struct batch_view v;

    for (struct slice rest = batches; batch_next(&rest, &v) == E_OK;) {
        struct record_iter it;
        struct record r;

        if (!batch_crc_ok(&v) || v.attributes & (BATCH_CODEC | BATCH_CONTROL))
            continue;
        record_iter_open(&it, NULL, NULL, &v, v.len);
        while (record_next(&it, &r) == E_OK) {
            if (r.key.len > 0)
                r.key.p[0] = MISDIRECTED_MARK;
            if (r.value.len > 0)
                r.value.p[0] = MISDIRECTED_MARK;
        }
        record_iter_close(&it);
        put_be32(v.p + BATCH_CRC_FROM - 4, crc32c(0, v.p + BATCH_CRC_FROM, v.len - BATCH_CRC_FROM));
    }
}

static struct slice extend(struct file_fault *f)
{
    struct slice old = read_file(f, f->first);
    size_t more = 1 + (size_t)below(f, DISK_PAGE);
    uint8_t *bytes = arena_alloc(f->arena, old.len + more);

    memcpy(bytes, old.p, old.len);
    memcpy(bytes + old.len, draw_bytes(f, FILE_FAULT_zeros + below(f, 3), more), more);
    return slice_of(bytes, old.len + more);
}

static struct slice add_misdirected_tail(const struct file_fault *f)
{
    struct slice old = read_file(f, f->first), mark = slice_of(&(uint8_t){MISDIRECTED_MARK}, 1);
    struct batch_record record = {.key = mark, .value = mark};
    struct batch_spec spec;
    struct batch_view v;
    struct bytes file;

    batch_spec_init(&spec);
    spec.base_offset = atoll(strrchr(f->first, '/') + 1);
    spec.leader_epoch = 0;
    spec.v = &record;
    spec.n = 1;
    for (struct slice rest = old; batch_next(&rest, &v) == E_OK;) {
        spec.base_offset = v.last_offset + 1;
        spec.leader_epoch = min(v.leader_epoch, INT32_MAX - 2);
        record.timestamp = v.max_timestamp;
    }
    spec.leader_epoch += below(f, 3) ? 0 : 1 + (int32_t)below(f, 2);
    bytes_init(&file, f->arena->heap);
    bytes_add(&file, old.p, old.len);
    for (int64_t n = 1 + below(f, 4); n > 0; n--, spec.base_offset++)
        batch_build(NULL, &spec, &file);
    const struct slice content = arena_copy(f->arena, bytes_slice(&file));

    bytes_drop(&file);
    return content;
}

bool file_fault_aim(struct file_fault *f)
{
    if (!choose_place(f))
        return false;
    const size_t len = (size_t)(f->to - f->from);

    if (f->kind >= FILE_FAULT_zeros && f->kind <= FILE_FAULT_misdirected_write) {
        f->content = read_file(f, f->first);
        memcpy(f->content.p + f->from, draw_bytes(f, f->kind, len), len);
    } else if (f->kind == FILE_FAULT_misdirected_batches) {
        f->content = read_file(f, f->first);
        make_misdirected(slice_of(f->content.p + f->from, len));
    } else if (f->kind == FILE_FAULT_misdirected_tail) {
        f->content = add_misdirected_tail(f);
    } else if (f->kind == FILE_FAULT_extended) {
        f->content = extend(f);
    } else if (f->kind == FILE_FAULT_replaced) {
        f->content = read_similar_file(f);
    }
    return true;
}

/* ---- applying ---- */

static void overwrite(const struct file_fault *f)
{
    const uint8_t *old = read_file(f, f->first).p;

    for (int64_t at = f->from; at < f->to; at++)
        (void)sim_file_flip(f->s, f->node, f->first, at, old[at] ^ f->content.p[at]);
}

static void put_file(const struct file_fault *f, const char *path, struct slice bytes)
{
    (void)sim_file_put(f->s, f->node, path, bytes.p, bytes.len);
}

static bool has_path(const struct stored_files *files, const char *path)
{
    for (int i = 0; i < files->n; i++)
        if (strcmp(files->v[i].path, path) == 0)
            return true;
    return false;
}

static bool is_victim(const struct file_fault *f, const char *path)
{
    return file_fault_hits(f, path) && (!f->spared || (sim_hash(SLICE(path)) ^ f->spared) % 3 != 0);
}

/* A process that has a file open sees the earlier state only if it is put back in place. */
static void apply_to_files(const struct file_fault *f)
{
    struct stored_files now = list_files(f, "");
    bool puts_back = f->kind == FILE_FAULT_put_back, in_place = puts_back && below(f, 2);

    for (int i = 0; i < now.n; i++) {
        if (!is_victim(f, now.v[i].path))
            continue;
        if (f->kind == FILE_FAULT_emptied)
            (void)sim_file_cut(f->s, f->node, now.v[i].path, 0);
        else if (!in_place || !has_path(f->earlier, now.v[i].path))
            (void)sim_file_remove(f->s, f->node, now.v[i].path);
    }
    for (int i = 0; puts_back && i < f->earlier->n; i++)
        if (!f->earlier->v[i].is_dir && is_victim(f, f->earlier->v[i].path))
            put_file(f, f->earlier->v[i].path, f->earlier->v[i].bytes);
}

static const char *describe(const struct file_fault *f)
{
    const char *where = f->first == f->last ? ""
                                            : arena_printf(f->arena, " to %s%s", strrchr(f->last, '/') + 1,
                                                           f->spared ? ", most files" : "");

    if (f->to != INT64_MAX)
        where = arena_printf(f->arena, ", bytes %lld to %lld of %lld", (long long)f->from,
                             (long long)f->to - 1, (long long)sim_file_size(f->s, f->node, f->first));
    return arena_printf(f->arena, "%s while %s: %s%s", kind_names[f->kind],
                        sim_up(f->s, f->node) ? "running" : "down", f->first, where);
}

void file_fault_apply(const struct file_fault *f)
{
    const char *description = describe(f);
    const size_t len = (size_t)(f->to - f->from);

    tally_add(TALLY_damage_flipped_bit + f->kind, 1);
    tally_add(sim_up(f->s, f->node) ? TALLY_damage_on_running_nodes : TALLY_damage_on_stopped_nodes, 1);
    sim_damage_begin(f->s, f->node);
    switch (f->kind) {
    case FILE_FAULT_flipped_bit:
        (void)sim_file_flip(f->s, f->node, f->first, f->from, (uint8_t)(1 << below(f, below(f, 2) ? 8 : 2)));
        break;
    case FILE_FAULT_zeros:
    case FILE_FAULT_garbage:
    case FILE_FAULT_misdirected_write:
    case FILE_FAULT_misdirected_batches:
        overwrite(f);
        break;
    case FILE_FAULT_bad_sectors:
        (void)sim_file_spoil(f->s, f->node, f->first, f->from, len);
        break;
    case FILE_FAULT_cut:
        (void)sim_file_cut(f->s, f->node, f->first, f->from);
        break;
    case FILE_FAULT_extended:
    case FILE_FAULT_misdirected_tail:
    case FILE_FAULT_replaced:
        put_file(f, f->first, f->content);
        break;
    default:
        apply_to_files(f);
    }
    sim_damage_end(f->s, f->node, description);
}
