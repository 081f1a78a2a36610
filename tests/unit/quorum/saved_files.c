#include "tests/unit/quorum/saved_files.h"
#include "tests/check.h"

struct listing {
    struct arena *arena;
    struct saved_files *files;
};

static void add_file(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct listing *l = arg;

    if (is_dir || strstr(path, "reserve")) /* which is large, and made again */
        return;
    CHECK(l->files->n < SAVED_FILES_MAX);
    l->files->v[l->files->n++] = (struct saved_file){
        arena_str(l->arena, SLICE(path)), slice_of(arena_alloc(l->arena, (size_t)size + 1), (size_t)size)};
}

const struct saved_files *saved_files_new(struct arena *a, struct sim *s, int node, const char *dir)
{
    struct saved_files *files = arena_alloc(a, sizeof(*files));

    files->dir = dir;
    sim_files(s, node, dir, add_file, &(struct listing){a, files});
    for (struct saved_file *f = files->v; f < files->v + files->n; f++)
        CHECK_OK(sim_file_read(s, node, f->path, 0, f->bytes.p, f->bytes.len, &f->bytes.len));
    return files;
}

void saved_files_restore(const struct saved_files *files, struct sim *s, int node)
{
    CHECK_OK(sim_file_remove(s, node, files->dir));
    for (const struct saved_file *f = files->v; f < files->v + files->n; f++)
        CHECK_OK(sim_file_put(s, node, f->path, f->bytes.p, f->bytes.len));
}
