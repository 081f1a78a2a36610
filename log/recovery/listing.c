/* Reads a partition's directory when its log is opened, and removes the files that don't belong to the
 * log. */
#include "base/whole_file.h"
#include "log/recovery/recovery.h"
#include <inttypes.h>
#include <stdlib.h>

#define LIMIT_SUFFIX ".recovery"

static bool ends_with(const char *name, const char *end)
{
    const size_t n = strlen(name);
    const size_t m = strlen(end);

    return n >= m && strcmp(name + n - m, end) == 0;
}

/* Adds a file whose name is the offset `base` followed by `suffix`. dir_list() sorts the names, so the files
 * of one segment come together. */
static void add_numbered_file(struct listing *l, int64_t base, const char *suffix)
{
    l->has_swap |= ends_with(suffix, ".cleaned") || ends_with(suffix, ".swap");
    if (strcmp(suffix, LIMIT_SUFFIX) == 0)
        l->limit = min(l->limit, base);
    for (int kind = 0; kind < SEGMENT_FILES; kind++) {
        if (strcmp(suffix, segment_file_endings[kind]) != 0)
            continue;
        if (l->segments.n == 0 || l->segments.v[l->segments.n - 1].base != base)
            vector_add(l->heap, &l->segments)->base = base;
        l->segments.v[l->segments.n - 1].kinds |= (uint8_t)(1 << kind);
    }
}

/* Adds one entry of the directory to the listing `arg`. A manifest's name ends in .deleted too, so manifests
 * are recognized first. Unknown files are ignored. */
static void add_name(void *arg, const char *name, bool is_dir)
{
    struct listing *l = arg;
    const int64_t generation = manifest_parse_name(name);
    const int64_t base = strtoll(name, NULL, 10);

    if (is_dir)
        return;
    if (generation > 0) {
        l->generation = max(generation, l->generation);
        l->n_manifests++;
    } else if (ends_with(name, ".deleted") || ends_with(name, ".tmp")) {
        bytes_add(&l->leftovers, name, strlen(name) + 1);
    } else if (strspn(name, "0123456789") == BASE_DIGITS && base <= OFFSET_MAX + OFFSET_MAX / 2) {
        add_numbered_file(l, base, name + BASE_DIGITS);
    }
}

enum err listing_read(struct io *io, const char *dir, struct listing *out)
{
    *out = (struct listing){.heap = io_heap(io), .limit = INT64_MAX};
    bytes_init(&out->leftovers, out->heap);
    return dir_list(io, dir, add_name, out);
}

void listing_drop(struct listing *l)
{
    vector_drop(l->heap, &l->segments);
    bytes_drop(&l->leftovers);
}

static int compare_base(const void *key, const void *element)
{
    const int64_t base = *(const int64_t *)key;
    const int64_t other = ((const struct listed_segment *)element)->base;

    return (base > other) - (base < other);
}

bool listing_has_file(const struct listing *l, int64_t base, enum segment_file kind)
{
    if (l->segments.n == 0)
        return false;

    const struct listed_segment *s =
        bsearch(&base, l->segments.v, (size_t)l->segments.n, sizeof(*s), compare_base);
    return s && s->kinds & 1 << kind;
}

/* Removes the *.deleted and *.tmp files that the last process has left. */
static enum err remove_leftovers(struct recovery *r)
{
    const struct bytes *names = &r->listing.leftovers;

    for (size_t at = 0; at < names->len;) {
        const char *name = (const char *)names->p + at;
        char *path = path_join(r->listing.heap, r->path, name);
        const enum err err = path_remove(r->log->env->io, path);

        heap_free(r->listing.heap, path);
        if (err && err != E_NOENT)
            return err;
        at += strlen(name) + 1;
    }
    return E_OK;
}

enum err listing_add_segments(struct recovery *r, int64_t from)
{
    const struct listing *l = &r->listing;
    struct log *log = r->log;
    enum err err = remove_leftovers(r);

    for (int i = 0; i < l->segments.n && !err; i++) {
        const int64_t base = l->segments.v[i].base;
        struct segment *s = log_segment_at(log, base);

        if (s && s->base == base) /* the manifest has this segment */
            continue;
        s = segment_new(log, base, "");
        if (base >= from && listing_has_file(l, base, SEGMENT_LOG)) {
            log_segment_push(log, s);
        } else {
            err = segment_remove_files(s);
            segment_free(s);
            log->dirty |= DIRTY_NAMES;
        }
    }
    /* The timestamps and the indexes of all segments are loaded when they are first needed. */
    for (uint32_t i = 0; i < log->segments_n; i++) {
        struct segment *s = log->segments[i];

        segment_indexes_forget(s);
        s->max_timestamp = INT64_MIN;
        s->no_index =
            !listing_has_file(l, s->base, SEGMENT_INDEX) || !listing_has_file(l, s->base, SEGMENT_TIME);
    }
    return err;
}

/* ---- the .recovery file ---- */

static char *make_limit_path(const struct recovery *r)
{
    struct bytes path;

    bytes_init(&path, r->listing.heap);
    bytes_printf(&path, "%s/%0*" PRId64 LIMIT_SUFFIX, r->path, BASE_DIGITS, r->listing.limit);
    return (char *)path.p;
}

enum err recovery_write_limit(struct recovery *r, int64_t offset)
{
    r->listing.limit = offset;

    char *path = make_limit_path(r);
    enum err err = whole_file_write(r->log->env->io, path, SLICE(""), false);
    heap_free(r->listing.heap, path);
    if (!err)
        err = log_names_sync(r->log);
    return err == E_FULL ? E_OK : err; /* a full disk must not prevent the start */
}

enum err recovery_remove_limit(struct recovery *r)
{
    char *path = make_limit_path(r);
    enum err err = E_OK;

    if (r->listing.limit < INT64_MAX)
        err = path_remove(r->log->env->io, path);
    heap_free(r->listing.heap, path);
    return err;
}
