/* The offsets that a log has lost, and the file `weir-damage` that keeps them across restarts. Kafka ignores that file. It exists only from
 * the finding of damage until its repair is complete (in a compacted log, until the stop after the next compaction), and is replaced as a whole. It is text:
 *
 *     0                   version
 *     1470 1470           reindex_from and compact_from of struct log_damage
 *     1470 1500           a line for each range: its first offset, and the offset after its last
 *     0 0                 only if log_may_lack_epochs(). Version 0.1.0 ignores this empty range */
#include "base/text.h"
#include "log/log_internal.h"
#include "log/whole_file.h"

#define DAMAGE_FILE "weir-damage"
enum { DAMAGE_FILE_MAX = 16 << 20 };

static const struct log_damage NO_DAMAGE = {.reindex_from = INT64_MAX, .compact_from = INT64_MAX};

const struct log_damage *log_damage_state(const struct log *log)
{
    return log->damage ? log->damage : &NO_DAMAGE;
}

const struct ranges *log_damage(const struct log *log)
{
    return &log_damage_state(log)->ranges;
}

bool log_may_lack_epochs(const struct log *log)
{
    return log_damage_state(log)->hides_epochs;
}

struct log_damage *log_damage_edit(struct log *log)
{
    if (!log->damage) {
        log->damage = heap_alloc(log->env->heap, sizeof(*log->damage));
        *log->damage = NO_DAMAGE;
    }
    log->damage->unsaved = true;
    return log->damage;
}

void log_note_damage(struct log *log, struct offset_range r)
{
    const struct log_env_config *config = &log->env->config;
    struct offset_range known;

    if (log->promised)
        TRACE(log->env->io, metadata_log_damaged, (long long)r.first);
    r.first = r.first > log->start ? r.first : log->start;
    r.end = r.end < log->end ? r.end : log->end;
    known = ranges_next(log_damage(log), r.first);
    if (log->promised || log_is_lent(log) || r.first >= r.end ||
        (known.first <= r.first && r.end <= known.end))
        return;
    ranges_add(&log_damage_edit(log)->ranges, log->env->heap, r);
    if (config->damaged && log->loaded)
        config->damaged(config->arg, log);
}

void log_note_missing(struct log *log, struct offset_range r)
{
    struct offset_range known;

    r.first = r.first > log->start ? r.first : log->start;
    known = ranges_next(log_damage(log), r.first);
    if (r.first < r.end && (known.first > r.first || known.end < r.end))
        TRACE(log->env->io, log_offsets_missing, log->name, (long long)r.first, (long long)r.end - 1);
    log_note_damage(log, r);
}

void log_damage_trim(struct log *log)
{
    const struct ranges *set = log_damage(log);

    if (set->n == 0 || (set->v[0].first >= log->start && set->v[set->n - 1].end <= log->end))
        return;
    ranges_remove(&log_damage_edit(log)->ranges, log->env->heap, (struct offset_range){0, log->start});
    ranges_remove(&log->damage->ranges, log->env->heap, (struct offset_range){log->end, INT64_MAX});
}

void log_damage_clear(struct log *log)
{
    if (log->damage) {
        vector_drop(log->env->heap, &log->damage->ranges);
        vector_drop(log->env->heap, &log->damage->gaps);
    }
    heap_free(log->env->heap, log->damage);
    log->damage = NULL;
}

/* ---- the file ---- */

static bool take_pair(struct slice *text, int64_t *a, int64_t *b)
{
    struct slice line, first;

    return slice_cut(text, '\n', &line) && slice_cut(&line, ' ', &first) &&
           slice_int(first, 0, INT64_MAX, a) && slice_int(line, 0, INT64_MAX, b);
}

static bool parse_damage(struct log *log, struct slice text)
{
    struct log_damage *d = log_damage_edit(log);
    struct slice version;
    struct offset_range r;

    if (!slice_cut(&text, '\n', &version) || !slice_eq(version, SLICE("0")) ||
        !take_pair(&text, &d->reindex_from, &d->compact_from))
        return false;
    while (text.len > 0) {
        if (!take_pair(&text, &r.first, &r.end))
            return false;
        ranges_add(&d->ranges, log->env->heap, r);
        d->hides_epochs |= r.end == 0;
    }
    d->unsaved = false;
    return true;
}

enum err log_damage_load(struct log *log, const char *dir)
{
    char *path = path_join(log->env->heap, dir, DAMAGE_FILE);
    struct bytes text;
    enum err err;

    bytes_init(&text, log->env->heap);
    err = whole_file_read(log->env->io, path, DAMAGE_FILE_MAX, &text);
    if (err == E_MALFORMED || (!err && !parse_damage(log, bytes_slice(&text)))) {
        TRACE(log->env->io, log_damage_file_invalid, path);
        log_damage_edit(log)->reindex_from = 0;
    }
    bytes_drop(&text);
    heap_free(log->env->heap, path);
    return err == E_NOENT || err == E_MALFORMED ? E_OK : err;
}

static enum err write_damage_file(struct log *log, const char *dir)
{
    const struct log_damage *d = log->damage;
    struct bytes text;
    enum err err;

    bytes_init(&text, log->env->heap);
    bytes_printf(&text, "0\n%lld %lld\n", (long long)d->reindex_from, (long long)d->compact_from);
    for (int i = 0; i < d->ranges.n; i++)
        bytes_printf(&text, "%lld %lld\n", (long long)d->ranges.v[i].first, (long long)d->ranges.v[i].end);
    if (d->hides_epochs)
        bytes_printf(&text, "0 0\n");
    err = whole_file_replace(log->env->io, dir, DAMAGE_FILE, bytes_slice(&text));
    bytes_drop(&text);
    return err;
}

static enum err remove_damage_file(struct log *log, const char *dir)
{
    char *path = path_join(log->env->heap, dir, DAMAGE_FILE);
    enum err err = path_remove(log->env->io, path);

    heap_free(log->env->heap, path);
    return err == E_NOENT ? E_OK : err ? err : log_names_sync(log);
}

enum err log_damage_save(struct log *log)
{
    struct log_damage *d = log->damage;
    char *dir;
    enum err err;

    if (!d || !d->unsaved || !log->dir_exists)
        return E_OK;
    d->hides_epochs &= d->ranges.n > 0;
    dir = log_path(log);
    err = d->ranges.n > 0 || d->reindex_from < INT64_MAX || d->compact_from < INT64_MAX
              ? write_damage_file(log, dir)
              : remove_damage_file(log, dir);
    heap_free(log->env->heap, dir);
    d->unsaved = err != E_OK;
    return err;
}
