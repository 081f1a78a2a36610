/* A copy of a directory on a simulated disk, like a snapshot of a volume. Its memory comes from an arena. */
#pragma once
#include "tests/sim/sim.h"

enum { SAVED_FILES_MAX = 64 };

struct saved_files {
    const char *dir;
    struct saved_file {
        const char *path;
        struct slice bytes;
    } v[SAVED_FILES_MAX]; /* in the order of their names */
    int n;
};

const struct saved_files *saved_files_new(struct arena *a, struct sim *s, int node, const char *dir);
void saved_files_restore(const struct saved_files *files, struct sim *s, int node); /* the node is down */
