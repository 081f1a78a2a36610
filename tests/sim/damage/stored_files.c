#include "stored_files.h"
#include "log/dir/reserve.h"
#include "tests/sim/io/disk.h"
#include <stdio.h>

struct listing {
    struct arena *arena;
    const char *part;
    struct stored_files files;
};

static void on_file_listed(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct listing *l = arg;

    if (strstr(path, l->part))
        *vector_add(l->arena, &l->files) =
            (struct stored_file){.path = arena_str(l->arena, SLICE(path)), .is_dir = is_dir};
}

struct stored_files stored_files_list(struct sim *s, struct arena *a, int node, const char *dir,
                                      const char *part)
{
    struct listing l = {.arena = a, .part = part};

    sim_files(s, node, dir, on_file_listed, &l);
    return l.files;
}

struct stored_files stored_files_copy(struct sim *s, struct arena *a, int node)
{
    static uint8_t reserve[LOG_RESERVE_BYTES]; /* it is most of a disk, and no node reads it */
    struct stored_files files = stored_files_list(s, a, node, DISKS_ROOT, "");

    for (int i = 0; i < files.n; i++) {
        struct stored_file *f = &files.v[i];

        if (path_ends_with(f->path, LOG_RESERVE_FILE) && sim_file_size(s, node, f->path) == sizeof(reserve))
            f->bytes = slice_of(reserve, sizeof(reserve));
        else
            f->bytes = stored_file_read(s, a, node, f->path);
    }
    return files;
}

struct slice stored_file_read_cached(struct sim *s, struct arena *a, int node, const char *path)
{
    int64_t size = sim_file_size(s, node, path);
    struct slice bytes = SLICE_NULL;

    if (size < 0)
        return bytes;
    bytes.p = arena_alloc(a, (size_t)size + 1);
    (void)sim_file_read(s, node, path, 0, bytes.p, (size_t)size, &bytes.len);
    return bytes;
}

struct slice stored_file_read(struct sim *s, struct arena *a, int node, const char *path)
{
    const struct slice bytes = stored_file_read_cached(s, a, node, path);
    const int64_t size = (int64_t)bytes.len;

    if (sim_file_is_spoiled(s, node, path, 0, bytes.len))
        for (int64_t at = 0; at < size; at += DISK_PAGE)
            if (sim_file_is_spoiled(s, node, path, at, 1))
                memset(bytes.p + at, 0, (size_t)min(size - at, DISK_PAGE));
    return bytes;
}

bool find_next_batch(struct slice *rest, struct batch_view *v)
{
    for (; rest->len >= BATCH_HEAD; rest->p++, rest->len--)
        if (rest->p[BATCH_MAGIC_AT] == 2 && batch_view(*rest, v) == E_OK && batch_crc_ok(v)) {
            *rest = slice_of(rest->p + v->len, rest->len - v->len);
            return true;
        }
    return false;
}

bool path_is_within(const char *path, const char *dir)
{
    size_t n = strlen(dir);

    return strncmp(path, dir, n) == 0 && (path[n] == '/' || !path[n]);
}

bool path_ends_with(const char *path, const char *ending)
{
    size_t len = strlen(path), n = strlen(ending);

    return len >= n && strcmp(path + len - n, ending) == 0;
}

bool stored_dir_names_topic(struct sim *s, int node, const char *dir)
{
    char path[400], text[sizeof("version: 0\ntopic_id: ") - 1 + UUID_TEXT_LEN];
    size_t got = 0;

    snprintf(path, sizeof(path), "%s/partition.metadata", dir);
    return sim_file_read(s, node, path, 0, text, sizeof(text), &got) == E_OK && got == sizeof(text) &&
           !memchr(text, 0, got);
}
