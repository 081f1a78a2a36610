/* Reads a file with keys, certificates or logins. A client's dynamic setting may name any file, so the size is limited. */
#pragma once
#include "broker/config/config.h"

enum { KEY_FILE_MIB_MAX = 4 };

/* Like config_read_file(). E_INVALID_CONFIG: the file is too large, and nothing was read. */
enum err config_read_key_file(struct io *io, const char *path, struct bytes *to);
