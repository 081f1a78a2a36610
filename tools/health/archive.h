/* A tar archive, compressed with gzip, built in memory.
 * Loop: any. Memory: the archive's, until archive_drop(). */
#pragma once
#include "base/mem.h"

struct archive {
    struct bytes tar;
    int64_t now_s; /* the modification time of every file in the archive */
};

void archive_init(struct archive *a, struct heap *h, int64_t now_s);
/* Adds a file. `name` has at most 99 bytes. */
void archive_add(struct archive *a, const char *name, struct slice text);
void archive_finish(struct archive *a, struct bytes *gzip);
void archive_drop(struct archive *a);
