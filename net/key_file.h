/* Reads a file with keys, certificates or logins. The file's size is limited, because a client that changes a
 * dynamic setting can make the broker read any file. */
#pragma once
#include "base/whole_file.h"

enum { KEY_FILE_MIB_MAX = 4 };

/* Appends the file's content to `to`. Returns E_INVALID_CONFIG, without reading anything, if the file is
 * larger than KEY_FILE_MIB_MAX MiB. */
static inline enum err key_file_read(struct io *io, const char *path, struct bytes *to)
{
    enum err err = whole_file_read(io, path, KEY_FILE_MIB_MAX << 20, to);

    return err == E_MALFORMED ? E_INVALID_CONFIG : err;
}
