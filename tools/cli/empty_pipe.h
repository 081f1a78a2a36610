/* A program behind <(...) that fails leaves an empty pipe, and a command would go on without its login, and
 * without saying why. An empty regular file gets no warning, because scripts often pass one on purpose. */
#pragma once
#include <sys/stat.h>

#define EMPTY_PIPE_WARNING "warning: %s was empty; has the program that writes these settings failed?"

static inline bool path_is_pipe(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && S_ISFIFO(st.st_mode);
}
