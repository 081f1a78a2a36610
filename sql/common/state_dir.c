/* Creates the state directory and its parents, like `mkdir -p`. */
#include "sql/common/state_dir.h"
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

bool sql_make_state_dir(const char *directory, struct sql_error *e)
{
    char path[PATH_MAX];

    if (snprintf(path, sizeof(path), "%s/", directory) >= (int)sizeof(path))
        return sql_fail(e, "the path of the state directory is too long");
    for (char *slash = path; (slash = strchr(slash + 1, '/')); *slash = '/') {
        *slash = '\0';
        if (mkdir(path, 0700) != 0 && errno != EEXIST)
            return sql_fail(e, "can't create the state directory %s: %s", path, strerror(errno));
    }
    return access(path, W_OK) == 0 ||
           sql_fail(e, "can't write in the state directory %s: %s", directory, strerror(errno));
}
