/* Computes the paths of the directories that the settings name. Requests and other settings refer to a
 * directory by its path, so each path is brought into one spelling. */
#include "base/reason.h"
#include "config/rows.h"
#include <limits.h>

/* Makes the path absolute if the working directory is known, and removes "." and needless slashes. ".."
 * stays, because the name before it may be a symbolic link. */
static const char *normalize_path(const struct config *c, struct slice path, struct arena *a)
{
    const char *given = arena_str(a, path);
    const char *whole =
        given[0] != '/' && c->working_dir ? arena_printf(a, "%s/%s", c->working_dir, given) : given;
    const bool is_absolute = whole[0] == '/';
    char *normal = arena_alloc(a, strlen(whole) + 1);
    char *end = normal;

    for (struct slice rest = SLICE(whole), name; slice_cut(&rest, '/', &name);) {
        if (name.len == 0 || slice_is(name, "."))
            continue;
        if (is_absolute || end > normal)
            *end++ = '/';
        memcpy(end, name.p, name.len);
        end += name.len;
    }
    *end = '\0';
    if (end > normal)
        return normal;
    return is_absolute ? "/" : ".";
}

void config_resolve_directories(struct config *c)
{
    const struct config_list given = config_list(c, config_is_null(c, C_log_dirs) ? C_log_dir : C_log_dirs);
    const char *metadata = config_str(c, C_metadata_log_dir);
    const char **v = arena_array(&c->arena, const char *, given.n + 1);

    for (int i = 0; i < given.n; i++)
        v[i] = normalize_path(c, SLICE(given.v[i]), &c->arena);
    c->log_dirs = (struct config_list){given.n, v};
    c->metadata_dir = metadata ? normalize_path(c, SLICE(metadata), &c->arena) : v[0];
}

struct config_list config_log_dirs(const struct config *c)
{
    return c->log_dirs;
}

const char *config_metadata_dir(const struct config *c)
{
    return c->metadata_dir;
}

int config_find_log_dir(const struct config *c, struct slice path)
{
    int at = c->log_dirs.n - 1;
    struct arena a;

    if (path.len == 0 || path.len >= PATH_MAX || memchr(path.p, 0, path.len))
        return -1;
    arena_init(&a, c->heap, SIZE_MAX);
    const char *normal = normalize_path(c, path, &a);
    while (at >= 0 && strcmp(c->log_dirs.v[at], normal) != 0)
        at--;
    arena_drop(&a);
    return at;
}

bool config_is_cordoned(const struct config *c, int dir)
{
    const struct config_list cordoned = config_list(c, C_cordoned_log_dirs);

    each_value (path, cordoned)
        if (strcmp(path, "*") == 0 || config_find_log_dir(c, SLICE(path)) == dir)
            return true;
    return false;
}

bool config_check_cordoned_dirs(const struct config *c, struct slice value, char *why, size_t why_size)
{
    if (value.len == 0 || slice_is(value, "*"))
        return true;
    for (struct slice rest = value, one; slice_cut(&rest, ',', &one);) {
        one = slice_trim(one);
        if (config_find_log_dir(c, one) < 0)
            return fail_because(why, why_size,
                                "cordoned.log.dirs: %.*s isn't in log.dirs; use * alone for all of them",
                                STR(one));
    }
    return true;
}
