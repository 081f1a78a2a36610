#include "tools/metadata/source.h"
#include "base/check.h"
#include "base/libc.h"
#include "quorum/metadata_snapshot.h"
#include "tools/dump/dump.h"
#include "tools/metadata/live.h"
#include <stdlib.h>

#define LOG_NAME "__cluster_metadata-0"

/* ---- listing the files ---- */

static bool ends_with(const char *name, const char *suffix)
{
    size_t len = strlen(name), n = strlen(suffix);

    return len > n && strcmp(name + len - n, suffix) == 0;
}

struct listing {
    struct tool *t;
    const char *dir;
    struct meta_location *place;
    int logs_capacity, checkpoints_capacity;
    bool nested; /* the directory contains __cluster_metadata-0 */
};

static void append_file(struct tool *t, struct meta_file **v, int *n, int *capacity, struct meta_file f)
{
    if (*n == *capacity) {
        *capacity = *capacity ? *capacity * 2 : 16;
        struct meta_file *more = arena_array(&t->arena, *more, *capacity);
        if (*n)
            memcpy(more, *v, (size_t)*n * sizeof(*more));
        *v = more;
    }
    (*v)[(*n)++] = f;
}

/* Adds a segment or a snapshot to the listing. Files are listed by name, so their offsets are in order,
 * too. */
static void on_directory_entry(void *arg, const char *name, bool is_dir)
{
    struct listing *l = arg;
    struct meta_location *p = l->place;
    struct snapshot_id id = {0};

    if (is_dir && strcmp(name, LOG_NAME) == 0)
        l->nested = true;
    if (is_dir)
        return;
    struct meta_file f = {.path = arena_printf(&l->t->arena, "%s/%s", l->dir, name)};
    if (metadata_snapshot_parse(name, &id)) {
        f.offset = id.offset;
        f.epoch = id.epoch;
        append_file(l->t, &p->checkpoints, &p->n_checkpoints, &l->checkpoints_capacity, f);
    } else if (ends_with(name, ".log") && strspn(name, "0123456789") == strlen(name) - 4) {
        f.offset = strtoll(name, NULL, 10);
        append_file(l->t, &p->logs, &p->n_logs, &l->logs_capacity, f);
    }
}

/* Lists the segments and snapshots in `dir`, or else those in its subdirectory __cluster_metadata-0. */
static bool list_metadata_files(struct tool *t, const char *dir, struct meta_location *out)
{
    struct listing l = {.t = t, .dir = dir, .place = out};
    enum err err = dir_list(t->io, dir, on_directory_entry, &l);

    if (!err && l.nested && out->n_logs == 0 && out->n_checkpoints == 0) {
        l.dir = arena_printf(&t->arena, "%s/" LOG_NAME, dir);
        err = dir_list(t->io, l.dir, on_directory_entry, &l);
    }
    if (err && strchr(dir, ':'))
        tool_fail(t,
                  "%s: no such directory; a running cluster is read with --bootstrap-controller HOST:PORT, "
                  "or from the "
                  "metadata.log.dir of one of its nodes",
                  dir);
    else if (err)
        tool_fail(t, "%s can't be read: %s", l.dir, err_text(err));
    else if (out->n_logs == 0 && out->n_checkpoints == 0)
        tool_fail(t, "%s holds no metadata: no segment (.log), no snapshot (.checkpoint), no " LOG_NAME, dir);
    out->path = l.dir;
    return !t->ended;
}

/* A segment that doesn't begin at 0 isn't enough for an image, so the checkpoints beside it are listed,
 * too. */
static void locate_segment_and_checkpoints(struct tool *t, const char *path, struct meta_location *out)
{
    struct meta_file f = {.path = path};
    const char *name = basename(path);
    struct listing l = {.t = t, .place = out, .dir = "."};

    if (strspn(name, "0123456789") == strlen(name) - 4)
        f.offset = strtoll(name, NULL, 10);
    if (f.offset > 0) {
        if (name != path)
            l.dir = arena_str(&t->arena, slice_of(path, (size_t)(name - path)));
        if (dir_list(t->io, l.dir, on_directory_entry, &l))
            out->n_checkpoints = 0;
    }
    /* The listing has found the directory's other segments too, but the user has asked only for this one. */
    out->logs = NULL;
    out->n_logs = l.logs_capacity = 0;
    append_file(t, &out->logs, &out->n_logs, &l.logs_capacity, f);
}

bool meta_location_find(struct tool *t, const char *path, struct meta_location *out)
{
    struct meta_file f = {.path = path};
    struct snapshot_id id;
    int capacity = 0;

    *out = (struct meta_location){.path = path};
    if (ends_with(path, ".checkpoint")) {
        if (metadata_snapshot_parse(basename(path), &id)) {
            f.offset = id.offset;
            f.epoch = id.epoch;
        }
        append_file(t, &out->checkpoints, &out->n_checkpoints, &capacity, f);
    } else if (ends_with(path, ".log")) {
        locate_segment_and_checkpoints(t, path, out);
    } else {
        out->directory = true;
        return list_metadata_files(t, path, out);
    }
    return true;
}

/* ---- reading the files in order ---- */

struct files {
    struct meta_source source;
    struct dump dump; /* for dump_reader */
    const struct meta_file *v;
    int n, at;
    int64_t from;
    bool open;
    struct dump_reader reader;
    int64_t position;
};

static enum err read_batch_from_file(struct files *f, struct meta_batch *out)
{
    enum err err = E_OK;

    out->where = f->v[f->at].path;
    out->position = f->position;
    out->file = f->at;
    if (!f->open) {
        f->open = true;
        err = dump_open(&f->dump, &f->reader, out->where, INT64_MAX);
        f->reader.batch_max = META_BATCH_MAX;
    }
    if (!err)
        err = dump_read_batch(&f->reader, f->position, &out->view);
    if (!err)
        f->position += (int64_t)out->view.len;
    return err;
}

static enum err next_batch_from_files(struct meta_source *s, struct meta_batch *out)
{
    struct files *f = container_of(s, struct files, source);

    while (f->at < f->n) {
        enum err err = read_batch_from_file(f, out);

        if (!err && out->view.last_offset < f->from)
            continue;
        if (err != E_EOF)
            return err;
        dump_close(&f->reader);
        f->open = false;
        f->position = 0;
        f->at++;
    }
    return E_EOF;
}

static void files_close(struct meta_source *s)
{
    struct files *f = container_of(s, struct files, source);

    if (f->open)
        dump_close(&f->reader);
    heap_free(f->dump.t->heap, f);
}

struct meta_source *meta_open_files(struct tool *t, const struct meta_file *v, int n, int64_t from)
{
    if (n > 0 && v[0].live)
        return meta_live_source(v, from);
    struct files *f = heap_alloc(t->heap, sizeof(*f));
    /* Skip the files that end before `from`. */
    while (n > 1 && v[1].offset <= from) {
        v++;
        n--;
    }
    *f = (struct files){.source = {.next = next_batch_from_files, .close = files_close},
                        .dump = {.t = t},
                        .v = v,
                        .n = n,
                        .from = from};
    return &f->source;
}
