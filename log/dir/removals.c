#include "log/dir/removals.h"
#include "base/check.h"
#include "base/crowded_disk.h"
#include "base/whole_file.h"
#include "log/log_internal.h"

/* A file or a directory that waits to be removed. */
struct removal {
    struct list link;
    int64_t due_ms;
    char *path;
    bool has_files; /* the path is a directory whose files have yet to be listed and deleted */
};

static struct removal *removal_of(struct list *link)
{
    return container_of(link, struct removal, link);
}

static struct removal *removal_new(struct heap *heap, char *path, bool has_files, int64_t due_ms)
{
    struct removal *r = heap_alloc(heap, sizeof *r);

    *r = (struct removal){.due_ms = due_ms, .path = path, .has_files = has_files};
    return r;
}

static void removal_free(struct heap *heap, struct removal *r)
{
    list_remove(&r->link);
    heap_free(heap, r->path);
    heap_free(heap, r);
}

/* ---- scheduling ---- */

/* True if the log's disk needs the space of deleted files now. That is so if the disk is nearly full. For a
 * whole log, it is enough that the disk is crowded (base/crowded_disk.h). */
static bool needs_space_now(const struct log *log, bool is_whole_log)
{
    const int64_t keep_free = log->env->config.keep_free;
    int64_t bytes_free, all;

    if (log->dir->full)
        return true;
    if (keep_free <= 0 || path_space(log->env->io, log->dir->path, &bytes_free, &all))
        return false;
    if (bytes_free < 2 * keep_free)
        return true;
    return is_whole_log && all - bytes_free > all / 100 * CROWDED_DISK_PERCENT;
}

static int64_t removal_time_ms(const struct log *log, int64_t now_ms, bool is_whole_log)
{
    return needs_space_now(log, is_whole_log) ? now_ms : now_ms + log->config->file_delete_delay_ms;
}

/* Inserts the removal into the directory's list, which is sorted by due time. If too many removals are
 * waiting already, this one is due at once, so that their memory stays limited. */
static void schedule_removal(struct log_env *env, struct log_dir *dir, struct removal *r)
{
    /* The removal goes in front of `at`. Its place is usually near the list's end, so the search begins
     * there. */
    struct list *at = &dir->removals;

    if (env->removals_n >= REMOVALS_MAX) {
        r->due_ms = 0;
        at = dir->removals.next;
    }
    env->removals_n++;
    while (at->prev != &dir->removals && removal_of(at->prev)->due_ms > r->due_ms)
        at = at->prev;
    list_add(at, &r->link);
}

void log_remove_segment_later(struct log *log, const struct segment *s, int64_t now_ms)
{
    int64_t due_ms = removal_time_ms(log, now_ms, false);

    for (int kind = 0; kind < SEGMENT_FILES; kind++) {
        char *path = segment_path(s, (enum segment_file)kind, s->suffix);

        schedule_removal(log->env, log->dir, removal_new(log->env->heap, path, false, due_ms));
    }
}

void log_remove_directory_later(struct log *log, char *path, int64_t now_ms)
{
    schedule_removal(log->env, log->dir,
                     removal_new(log->env->heap, path, true, removal_time_ms(log, now_ms, true)));
}

void log_removals_add_found(struct log_env *env, struct log_dir *dir, const char *name)
{
    schedule_removal(env, dir, removal_new(env->heap, path_join(env->heap, dir->path, name), true, 0));
}

void log_removals_move_home(struct log_env *fork, struct log_dir *dir)
{
    struct log_dir *home_dir = log_env_dir(fork->home, dir->path);

    list_each_safe (it, &dir->removals) {
        list_remove(it);
        fork->removals_n--;
        schedule_removal(fork->home, home_dir, removal_of(it));
    }
}

int64_t log_removals_take_due(struct log_env *env, struct log_dir *dir, int64_t now_ms, struct list *due)
{
    list_init(due);
    list_each_safe (it, &dir->removals) {
        if (removal_of(it)->due_ms > now_ms)
            return removal_of(it)->due_ms;
        list_remove(it);
        list_add(due, it);
        env->removals_n--;
    }
    return INT64_MAX;
}

/* ---- deleting ---- */

/* A directory whose files are being listed for removal. */
struct emptying {
    struct heap *heap;
    struct removal *dir;
};

/* Puts the removal of one file in front of the removal of its directory. */
static void queue_file_removal(void *arg, const char *name, bool is_dir)
{
    const struct emptying *e = arg;
    struct removal *file = removal_new(e->heap, path_join(e->heap, e->dir->path, name), false, 0);

    list_add(&e->dir->link, &file->link);
}

void log_removals_step(struct io *io, struct list *due)
{
    ASSERT(!list_empty(due));

    struct removal *r = removal_of(due->next);
    if (r->has_files) { /* later steps remove the files one by one, and then the empty directory */
        r->has_files = false;
        (void)dir_list(io, r->path, queue_file_removal, &(struct emptying){io_heap(io), r});
        return;
    }

    const enum err err = path_remove(io, r->path);
    if (err && err != E_NOENT)
        TRACE(io, log_dir_failed, r->path, err_text(err), "removing");
    removal_free(io_heap(io), r);
}

void log_removals_drop(struct heap *heap, struct list *removals)
{
    list_each_safe (it, removals)
        removal_free(heap, removal_of(it));
}

/* ---- renaming ---- */

struct deleted_log {
    struct io *io;
    const char *path;
};

/* Removes a file of a deleted log if that file has records, in order to free space. The other files stay, so
 * that the next start still recognizes the directory after a crash. */
static void remove_records(void *arg, const char *name, bool is_dir)
{
    const struct deleted_log *log = arg;
    char *path = path_join(io_heap(log->io), log->path, name);

    if (strstr(name, ".log"))
        (void)path_remove(log->io, path);
    heap_free(io_heap(log->io), path);
}

enum err log_removals_rename_directory(struct io *io, const char *from, const char *to)
{
    enum err err = path_move(io, from, to);

    if (err != E_FULL)
        return err;
    err = dir_list(io, from, remove_records, &(struct deleted_log){io, from});
    return err ? err : path_move(io, from, to);
}
