/* Reads a file with keys, certificates or logins. A client's dynamic setting may name any file, so the size is limited. */
#pragma once
#include "base/whole_file.h"

enum { KEY_FILE_MIB_MAX = 4 };

/* E_INVALID_CONFIG: the file is too large, and nothing was read. */
static inline enum err key_file_read(struct io *io, const char *path, struct bytes *to)
{
    enum err err = whole_file_read(io, path, KEY_FILE_MIB_MAX << 20, to);

    return err == E_MALFORMED ? E_INVALID_CONFIG : err;
}
